"""Ties the list of what ottla assumes of the operating system to the code, and to the tests that play its odd answers.

Every function of the C library counts as a system call unless it is known to need no kernel. So one that nobody has thought of is found."""
import ctypes
import re
from collections.abc import Iterator

from .borders import SYSTEM_CALLERS
from .tree import Problem, Tree, check

CALLS, PLAYER, CASES = "src/base/io/system_calls.md", "tests/server/odd_machine.c", "tests/server/machines_slow_cases.py"

NEEDS_NO_KERNEL = re.compile(
    r"(mem(?!fd)|str|is(?!atty)|to[lu]|inet_|hton|ntoh|posix_spawn(attr|_file)|pthread_(cond)?attr|sig(add|empty|ismember|abbrev))\w*"
    r"|\w*(printf|scanf|locale|context|env|jmp|abs)|f?(get|put)(c|s|char|line)|f(read|write|eof|error|flush|seeko?|tello?|ileno|dopen|close)"
    r"|clearerr|setvbuf|fopencookie|open_memstream|dirfd|dirname|(aligned_|c|m|re)alloc|free\w*|mallopt|malloc_\w+|explicit_bzero|qsort|bsearch"
    r"|gmtime_r|timegm|gai_strerror|dlerror|gnu_get_libc_version"
)
OWN_FUNCTION = re.compile(r"^static [^(;=]*?(\w+)\(|\(\*(\w+)\)\(", re.M)


def calls_in(code: str, libc: ctypes.CDLL) -> Iterator[tuple[int, str]]:
    """(line, name)"""
    own = {name for pair in OWN_FUNCTION.findall(code) for name in pair}
    found = [(match.start(), match[1]) for match in re.finditer(r"(?<![\w.>])([a-z_]\w*)\(", code) if hasattr(libc, match[1])]
    found += [(match.start(), match[1].lower()) for match in re.finditer(r"\bsyscall\((?:SYS|CALL)_(\w+)", code)]
    for at, name in found:
        if name not in own and not NEEDS_NO_KERNEL.fullmatch(name):
            yield code.count("\n", 0, at) + 1, name


def names_in_column(page: str, column: int) -> Iterator[tuple[int, str]]:
    """(line, name) of the words in backquotes."""
    for number, line in enumerate(page.splitlines(), 1):
        if line.startswith("|"):
            yield from ((number, name) for name in re.findall(r"`([\w-]+)`", line.split("|")[1:-1][column]))


@check("calls", "each system call is in the list of what ottla assumes, and a test plays each odd answer that the list names")
def calls(tree: Tree) -> Iterator[Problem]:
    page, player, cases = (tree.text(path) if path in tree.files else "" for path in (CALLS, PLAYER, CASES))
    listed = {name: line for line, name in names_in_column(page, 0)}
    libc = ctypes.CDLL("libc.so.6")

    used = set()
    for path in (path for path in tree.c_files("src/") if path.startswith(SYSTEM_CALLERS)):
        for line, name in calls_in(tree.code(path), libc):
            used.add(name)
            if name not in listed:
                yield Problem(path, line, f"{name} is not in {CALLS}: read its manual page, and add what the code assumes of it")

    for name in listed.keys() - used:
        yield Problem(CALLS, listed[name], f"the code does not call {name}: remove it")
    for line, answer in names_in_column(page, -1):
        if f'"{answer}"' not in player or f'"{answer}"' not in cases:
            yield Problem(CALLS, line, f"no test plays {answer}: add it to {PLAYER} and {CASES}")
