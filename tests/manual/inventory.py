"""Reads blocks.txt, which says for each block of the manual which test runs it, or why none does."""

import pathlib
import re
import sys
from typing import NamedTuple

from pages import DOCS, blocks_of

FILE = pathlib.Path(__file__).with_name("blocks.txt")
PAGES = ["../README.md", *sorted(str(page.relative_to(DOCS)) for page in DOCS.rglob("*.md"))]
REASONS = {"output", "syntax", "excerpt", "needs-docker", "needs-kubernetes", "needs-systemd", "needs-release"}


class Row(NamedTuple):
    page: str
    beginning: str
    test: str  # or one of REASONS
    left_out: str  # a command of the block that the test does not run; may be empty


def beginning_of(block: str) -> str:
    """What names a block. Its comments may change."""
    return " ".join(re.sub(r"\s# .*", "", block).split())[:80].rstrip()


def read_rows() -> list[Row]:
    rows, page = [], ""
    for line in FILE.read_text(encoding="utf-8").splitlines():
        if line.startswith("["):
            page = line.strip("[]")
        elif line and not line.startswith("#"):
            who, _, beginning = line.partition(" | ")
            test, _, left_out = who.strip().partition(" without ")
            rows.append(Row(page, beginning, test, left_out))
    return rows


def lines_due() -> list[str]:
    """The lines of all blocks that are listed for the running case."""
    program = pathlib.Path(sys.argv[0]).name.removesuffix("_cases.py")
    lines = []
    for row in read_rows():
        if row.test == f"manual/{program}/{sys.argv[1]}":
            text = "".join(block for block in blocks_of(row.page) if beginning_of(block) == row.beginning)
            lines += [line for line in text.splitlines() if line.strip() and line.split()[0] != row.left_out]
    return lines
