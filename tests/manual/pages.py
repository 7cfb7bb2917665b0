"""What the manual prints: its pages, their blocks of code, and the commands in them."""

import pathlib
import re
import shlex
import textwrap

from lib.case import ROOT, check

DOCS = pathlib.Path(ROOT, "docs")
FENCED = r"^ *```\w*\n(.*?)^ *```"
INDENTED = r"(?<=\n\n)((?: {4}[^\n]*\n)+)"
SETTING = re.compile(r"[a-z][\w.-]*=")


def all_pages():
    return sorted(DOCS.rglob("*.md")) + sorted(pathlib.Path(ROOT).glob("*.md"))


def text_of(page):
    """page: a path, or a name below docs/."""
    return (DOCS / page).read_text(encoding="utf-8")


def blocks_of(page):
    """An empty line ends an indented block."""
    return [textwrap.dedent(fenced or indented) for fenced, indented in re.findall(f"{FENCED}|{INDENTED}", text_of(page), re.M | re.S)]


def block(page, words):
    """The first block that has these words."""
    found = [text for text in blocks_of(page) if words in text]
    check(found, f"{page} has no example with {words!r}")
    return found[0]


def is_settings(text):
    lines = [line for line in text.splitlines() if line and not line.startswith("#")]
    return bool(lines) and all(SETTING.match(line) for line in lines)


def commands_of(page):
    """The words after `ottla` of each command, in blocks and in sentences, up to the shell's next operator."""
    lines = [line for text in blocks_of(page) for line in text.replace("\\\n", " ").splitlines()]
    lines += [span.replace("\n", " ") for span in re.findall(r"`([^`]+)`", re.sub(FENCED, "", text_of(page), flags=re.M | re.S))]

    for line in lines:
        for start in re.finditer(r"(?:^|[$|;&] |-- |build/)ottla (?=[a-z])", line):
            yield words_of(line[start.end():].replace("$(", "("))


def words_of(line):
    lexer = shlex.shlex(line, posix=True, punctuation_chars="|;&<>")
    lexer.whitespace_split = True
    words = []
    try:
        for word in lexer:
            if word and word[0] in "|;&<>":
                break
            words.append(word)
    except ValueError:
        words.append("a text that goes on in the next line")
    return tuple(words)
