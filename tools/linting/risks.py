"""Two lists that must get shorter: the manual's known risks, and the failures that are not fixed yet."""
import os
import re
import subprocess
from collections.abc import Iterator

from .tree import Problem, Tree, check

RISKS, FAILURES = "docs/reference/known-risks.md", "tests/open-failures"

# The rows under each heading of the page. These numbers may only fall.
OWN = "ottla's own"
ROWS = {"Shared with Apache Kafka": 32, OWN: 38, "Mixed clusters": 15}


def rows_by_part(page: str) -> dict[str, list[tuple[int, list[str]]]]:
    """{heading: [(line number, cells)]} of the tables of risks."""
    parts: dict[str, list[tuple[int, list[str]]]] = {}
    rows = None
    for number, line in enumerate(page.splitlines(), 1):
        if line.startswith("## "):
            rows = parts.setdefault(line[3:], [])
        elif rows is not None and line.startswith("|") and not line.startswith(("| when |", "|-")):
            rows.append((number, [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]))
    return parts


@check("risks", "the page of known risks gains no row, and each of ottla's own says why no program could know")
def risks(tree: Tree) -> Iterator[Problem]:
    for part, rows in rows_by_part(tree.text(RISKS)).items() if RISKS in tree.files else ():
        allowed = ROWS.get(part, 0)
        if len(rows) > allowed:
            yield Problem(RISKS, 0, f'"{part}" has gained a row: make the product do the right thing, refuse or warn')
        if len(rows) < allowed:
            yield Problem(RISKS, 0, f'"{part}" has only {len(rows)} rows: lower its number in tools/linting/risks.py')
        for number, cells in rows:
            if part == OWN and (len(cells) != 4 or not cells[3]):
                yield Problem(RISKS, number, "the fourth cell must say why no program could know")


def unexplained_removals(tree: Tree) -> Iterator[str]:
    """The commands of the lines that have left the list without a cause and a test. A later commit may supply these, if it quotes the command."""

    def git(*words: str) -> str:
        return subprocess.run(["git", *words], cwd=tree.root, capture_output=True, text=True, errors="replace", check=False).stdout

    explaining = git("log", "--format=%H %B%x00", "--all-match", "--grep=^Cause: .", "--grep=^Test: .").split("\0")
    for commit in git("log", "--format=%x00%H", "--patch", "--", FAILURES).split("\0")[1:]:
        for command in re.findall(r"(?m)^-\w+  (.*?)  # ", commit):
            is_kept = f"  {command}  # " in tree.text(FAILURES)
            quoted = re.compile(re.escape(command) + r"(?!\w| -)")
            if not is_kept and not any(commit[:40] in message or quoted.search(message) for message in explaining):
                yield command


@check("failures", "each open failure can be replayed, and none has left the list without its cause and a test")
def failures(tree: Tree) -> Iterator[Problem]:
    if FAILURES not in tree.files:
        return

    for number, line in enumerate(tree.text(FAILURES).splitlines(), 1):
        if not line.startswith("#") and not re.fullmatch(r"[0-9a-f]{7,40}  \S.*  # \S.*", line):
            yield Problem(FAILURES, number, "expected `COMMIT  COMMAND  # what fails`, with a commit that has the failing code")
    for command in unexplained_removals(tree) if os.path.exists(os.path.join(tree.root, ".git")) else ():
        yield Problem(FAILURES, 0, f"`{command}` has left the list, and no commit has lines with its `Cause:` and `Test:`")
