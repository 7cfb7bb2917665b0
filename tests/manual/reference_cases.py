"""The generated pages of docs/reference are current, and lack nothing that the source has."""

import pathlib
import re
import sys
import tempfile
from collections.abc import Iterator

from lib.broker import ottla_binary
from lib.case import ROOT, case, check, equal, main, run
from pages import text_of

SOURCES = pathlib.Path(ROOT, "src")

# Names that begin like settings: headers of records, features, tables of SQL, classes of connectors, an attribute of files,
# properties of Iceberg tables, and an argument of CreateTopics.
NOT_SETTINGS = re.compile(
    r"ottla\.(dlq\..*|delivery\.id|schedule\.(id|cancel)|writer|replay|links|replica\.reports|tiered\.mirrors|acl\.networks"
    r"|remote\.storage\.recover|queries|connect\.[A-Z]\w+|lines|position|maintenance|probe|leader\.ranking|slow(\.\w*)?)"
)


def source_of(path: str) -> str:
    return (SOURCES / path).read_text(encoding="utf-8")


@case(needs=())
def pages_are_current() -> None:
    with tempfile.TemporaryDirectory() as folder:
        run([sys.executable, "-B", "gen/reference_pages.py", ottla_binary(), folder], cwd=ROOT)
        pages = sorted(pathlib.Path(folder).iterdir())
        equal([page.stem for page in pages], ["alerts", "commands", "metrics", "routes", "settings"], "the pages")
        equal([page.name for page in pages if text_of(page) != text_of(f"reference/{page.name}")], [], "stale pages (run `make reference`)")


def keys_in_source() -> Iterator[str]:
    """Also those that begin with a macro, as in CONFIG_SQL "threads". A prefix alone, or a pattern for printf, is no key."""
    texts = [path.read_text(encoding="utf-8") for path in SOURCES.rglob("*.[ch]")]
    texts = [text for text in texts if "ottla." in text or "CONFIG_" in text]
    lines = [line for text in texts for line in text.splitlines() if '"' in line and ("ottla." in line or "CONFIG_" in line)]

    prefixes: dict[str, str] = {}
    for _ in range(2):  # a prefix may begin with another
        for name, first, rest in re.findall(r'#define (CONFIG_\w+) (\w*) ?"([a-z.]+\.)"', "\n".join(lines)):
            prefixes[name] = prefixes.get(first, "") + rest

    for line in lines:
        whole = re.sub(r'(" )?(CONFIG_\w+) "', lambda macro: ("" if macro[1] else '"') + prefixes.get(macro[2], ""), line)
        for literal in re.findall(r'"(?:[^"\\]|\\.)*"', whole):
            if not re.fullmatch(r'"[a-z.]+\."', literal):
                yield from re.findall(r"(?<![\w/.-])ottla\.[a-z][\w.]*\w(?![\w%]|\.[\w%…])", literal)


@case(needs=())
def every_key_is_documented() -> None:
    documented = set(re.findall(r"^\| `(ottla\.[^`]+)`", text_of("reference/settings.md"), re.M))
    families = tuple(key.removesuffix("*") for key in documented if key.endswith("*"))

    keys = set(keys_in_source())
    check({"ottla.web.listeners", "ottla.sql.statements.max"} <= keys, "the search finds too little")
    missing = {key for key in keys - documented if not key.startswith(families) and not NOT_SETTINGS.fullmatch(key)}
    equal(missing, set(), "keys that spec/configs/ottla lacks")


@case(needs=())
def every_route_is_documented() -> None:
    page = text_of("reference/routes.md")
    listed = sum(len(re.findall(r"^    ROUTE\(", path.read_text(encoding="utf-8"), re.M)) for path in (SOURCES / "services").rglob("*.h"))
    equal(len(re.findall(r"^\| [A-Z]+ \| `/", page, re.M)), listed, "the number of the web process's routes")

    of_node = re.findall(r'strcmp\(url, "(.*?)"', source_of("node/server/observe/endpoints/http.c"))
    check(of_node, "no path of the node was found")
    equal([path for path in of_node if f"| `{path}` |" not in page], [], "paths of the node that spec/reference/routes.md lacks")


@case(needs=())
def every_alert_rule_is_documented() -> None:
    count = re.search(r"\bRULES = (\d+)", source_of("services/health/rules/rules.h"))
    equal(len(re.findall(r"^\| [A-Z]", text_of("reference/alerts.md"), re.M)), int(count[1]), "the number of rules")


if __name__ == "__main__":
    main()
