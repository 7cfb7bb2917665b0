"""What can be checked on every page of the manual without a cluster."""

import pathlib
import re
import subprocess
from collections import Counter

from inventory import PAGES, REASONS, beginning_of, read_rows
from lib.broker import ottla_binary
from lib.case import ROOT, case, check, equal, main
from pages import DOCS, FENCED, all_pages, blocks_of, commands_of, is_settings, text_of


def no_problems(problems):
    check(not problems, lambda: "\n" + "\n".join(problems))


def refusal_of(words):
    """--help ends a command after the options before it were parsed. A sentence may name an option without its value."""
    got = subprocess.run([ottla_binary(), *words, "--help", "--help"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    return got.stderr.strip() if got.returncode and "--help:" not in got.stderr else None


@case(needs=())
def commands_and_options_exist():
    check(refusal_of(("topic", "create", "--partition-count", "3")), "a wrong option is not noticed")
    commands = {words: page for page in all_pages() for words in commands_of(page) if "--" not in words}
    check(len(commands) > 200, f"only {len(commands)} commands were found")

    no_problems([f"{page.name}: ottla {' '.join(words)}: {why}" for words, page in commands.items() if (why := refusal_of(words))])


@case(needs=())
def settings_can_be_pasted():
    """In a properties file, a # after a value belongs to the value."""
    lines = [(page, line) for page in all_pages() for text in blocks_of(page) if is_settings(text) for line in text.splitlines()]
    check(len(lines) > 50, f"only {len(lines)} settings were found")
    no_problems([f"{page.name}: {line}" for page, line in lines if re.search(r"\S\s+#", line)])


def is_a_test(name):
    program, _, function = name.rpartition("/")
    source = pathlib.Path(ROOT, "tests", f"{program}_cases.py")
    return source.exists() and f"\ndef {function.replace('-', '_')}()" in source.read_text(encoding="utf-8")


@case(needs=())
def every_block_has_a_test_or_a_reason():
    rows = read_rows()
    listed = Counter((row.page, row.beginning) for row in rows)
    printed = Counter((page, beginning_of(text)) for page in PAGES for text in blocks_of(page))

    problems = [f"under [{page}], add: TEST OR REASON | {beginning}" for page, beginning in printed - listed]
    problems += [f"under [{page}], remove: {beginning}" for page, beginning in listed - printed]
    problems += [f"{name} is neither a test nor a reason" for name in {row.test for row in rows} - REASONS if not is_a_test(name)]
    no_problems([f"tests/manual/blocks.txt: {problem}" for problem in problems])


def anchors_of(page):
    headings = re.findall(r"^#+ (.*)", re.sub(FENCED, "", text_of(page), flags=re.M | re.S), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links_of(page):
    """(file, anchor) of each link within the project."""
    prose = re.sub(f"{FENCED}|`[^`]*`", "", text_of(page), flags=re.M | re.S)
    for path, anchor in re.findall(r"\]\(([\w./-]*)(?:#([^)]*))?\)", prose):
        yield (page.parent / path).resolve() if path else page, anchor


@case(needs=())
def links_lead_somewhere():
    pages = all_pages() + sorted(pathlib.Path(ROOT, "src").rglob("*.md"))
    no_problems([f"{page}: {to.name}#{anchor}" for page in pages for to, anchor in links_of(page)
                 if not to.exists() or (anchor and anchor not in anchors_of(to))])


@case(needs=())
def the_index_has_every_page():
    index = DOCS / "README.md"
    equal({page.resolve() for page in DOCS.rglob("*.md") if page != index} - {to for to, _ in links_of(index)}, set(), "pages that it lacks")


if __name__ == "__main__":
    main()
