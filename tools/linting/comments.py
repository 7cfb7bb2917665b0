"""Checks of comments and prose: section comments on one line, indented lists, head comments, plain English."""
import re
from collections.abc import Iterator

from .text import is_text
from .tree import Problem, Tree, check

SECTION = re.compile(r"/\* ---- \S(.*\S)? ---- \*/")
ITEM = re.compile(r" \* *(?:\d{1,2}[.)]|-|•) +(?=\S)")
TEXT = re.compile(r" \*( *)(\S+)")
FULL = 108  # where a formatter that reflows comments has cut a line


def broken_list(line: str, below: str) -> bool:
    """Does `below` continue the list item or table row in `line`, but without its indentation?"""
    row, rest = TEXT.match(line), TEXT.match(below)
    if not row or not rest or below == " */" or ITEM.match(below):
        return False
    item = ITEM.match(line)
    if item:
        return rest.start(2) < item.end()
    return len(row.group(1)) > 1 >= len(rest.group(1)) and len(line) + 1 + len(rest.group(2)) > FULL


@check("comments", "section comments are /* ---- name ---- */; the later lines of a list item are indented like its text")
def comments(tree: Tree) -> Iterator[Problem]:
    for path in tree.c_files():
        above = ""
        for number, line in enumerate(tree.text(path).splitlines(), 1):
            if line.startswith("/* ---") and not SECTION.fullmatch(line) or re.fullmatch(r" \* -{4,}( \*/)?", line):
                yield Problem(path, number, "a section comment is one line: /* ---- name ---- */")
            elif broken_list(above, line):
                yield Problem(path, number, "indent this line as the text of its list item, or put an empty line before it")
            above = line


@check("heads", "a source file begins with a comment that says what it holds, or its header does")
def heads(tree: Tree) -> Iterator[Problem]:
    headed = {path for path in tree.c_files("src/") if tree.text(path).startswith("/*")}
    for path in tree.c_files("src/"):
        if path not in headed and path[:-1] + "h" not in headed:
            yield Problem(path, 1, "begin with a comment that says what this file holds")


WORDING = [
    (re.compile(r"""(?:^|[.:;"]|/\*|[#*|])\s*Who (?:has|asks|is|does|wants|may|gives|waits|needs)\b(?![^.]*\?)"""),
     'begin with the subject: "A client that has…", not "Who has…"'),
    (re.compile(r"\b(?:[Hh]e|[Ss]he|him|[Hh]is|[Hh]er)\b"), 'nodes and clients are "it"; for a person, repeat the noun'),
    (re.compile(r"\banew\b"), 'write "again", "rebuilt" or "starts over", not "anew"'),
    (re.compile(r"\bfor ever\b"), 'write "forever"'),
    (re.compile(r"\ban own\b"), 'write "its own"'),
]

# In all C files of src/: comments, messages and names.
SOURCE_WORDING = [
    (re.compile(r"(?<![a-z])(?:is|are|was|were)[ _]away\b"), 'write "is unreachable" or "is down", not "is away"'),
    (re.compile(r"\b(?:[Gg]o(?:es|ing)?|went) on\b"), 'write "continues", not "goes on"'),
    (re.compile(r"(?<![a-z])(?:is|are|not)[ _]whole\b"), 'write "is intact" or "is complete", not "is whole"'),
    (re.compile(r"LOOK_MS\b"), "write POLL_MS or CHECK_MS, not LOOK_MS"),
]

# Only in the comments of src/. Users' scripts and the tests look for some messages that have these words.
COMMENT = re.compile(r""""(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|(/\*.*?\*/)""", re.S)
COMMENT_WORDING = [
    (re.compile(r"\A/\* [Oo]f\b"), 'a comment names its subject, and does not begin with "of"'),
    (re.compile(r"\bis made\b(?! of| from| up)"), 'write "is created", not "is made"'),
]

# Matched inside identifiers too. "Amend", "recommend" and "repetition" are other words.
INVENTED = [
    (re.compile(r"patien(?:ce|t)", re.I), "timeout, max_wait, fail_fast or stall_threshold"),
    (re.compile(r"(?:(?<![A-Za-z])(?:mend|MEND)|Mend)(?i:s|ed|ing|able)?(?![a-z])"), "fix, repair or heal"),
    (re.compile(r"wish", re.I), "request, goal or options"),
    (re.compile(r"(?<!re)(?<!com)petition", re.I), "request"),
    (re.compile(r"(?<![a-z])asker|Asker|ASKER"), "caller, client or requester"),
]
# Users know these: a configuration key, with the constant that is generated from it, and a member of JSON answers.
PROMISED = re.compile(r"""ottla[._]group[._]patience[._]ms|OWN_GROUP_PATIENCE_MS|(["'`])mend\1""")
PROMISED_IN_JS = re.compile(r"\.mend\b|\bmend:|\} mend\b")  # that member: read, set, and in a @property
QUOTES_THE_WORDS = ("tools/linting/comments.py", "tools/linting/selftest.py")


def invented_words(path: str, text: str) -> Iterator[Problem]:
    lower = text.lower()
    if not any(stem in lower for stem in ("patien", "mend", "wish", "petition", "asker")):  # much faster than the patterns
        return
    text = PROMISED.sub("", text)
    if path.endswith(".js"):
        text = PROMISED_IN_JS.sub("", text)
    for pattern, better in INVENTED:
        for found in pattern.finditer(text):
            yield Problem(path, text.count("\n", 0, found.start()) + 1, f'write {better}, not "{found.group()}"')


def awkward_wording(path: str, text: str) -> Iterator[Problem]:
    for pattern, advice in SOURCE_WORDING:
        for match in pattern.finditer(text):
            yield Problem(path, text.count("\n", 0, match.start()) + 1, advice)

    for comment in COMMENT.finditer(text):
        for pattern, advice in COMMENT_WORDING if comment[1] else ():
            if found := pattern.search(comment[1]):
                yield Problem(path, text.count("\n", 0, comment.start() + found.start()) + 1, advice)


@check("english", "none of the phrases that read like a translation, and no invented words")
def english(tree: Tree) -> Iterator[Problem]:
    for path in tree.files:
        if not is_text(path) or path.startswith("tests/fuzz/corpus/"):
            continue
        is_prose = path.startswith(("src/", "gen/")) or path.endswith(".md")
        if (is_prose or path.startswith(("tests/", "bench/", "tools/"))) and path not in QUOTES_THE_WORDS:
            yield from invented_words(path, tree.text(path))
        if path.startswith("src/") and path.endswith((".c", ".h")):
            yield from awkward_wording(path, tree.text(path))
        if not is_prose:
            continue
        for number, line in enumerate(tree.text(path).splitlines(), 1):
            for pattern, advice in WORDING:
                if pattern.search(line):
                    yield Problem(path, number, advice)
