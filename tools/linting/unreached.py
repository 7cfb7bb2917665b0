"""Finds the functions and tables of src/ that the program never reaches from main(), also those that only tests use.

The linker cannot tell: it sees no trace of a call that was inlined. So the sources say which definition uses which name, and the objects
confirm the uses that cross files, since a field or a variable may be named like another file's function. Where neither can tell, a name
counts as used: the check misses some dead code, and accuses none that lives."""
import os
import pathlib
import re
import subprocess
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from .tree import Problem, Tree, check

DIRECTIVE = re.compile(r"^[ \t]*#(?:.*\\\n)*.*", re.M)
NAME = re.compile(r"(?<![\w.])(?<!->)(?<!struct )(?<!enum )[A-Za-z_]\w*")
# What begins in the first column reaches to the next such line: clang-format indents everything inside a definition.
DEFINITION = re.compile(r"^[A-Za-z_].*(?:\n(?![A-Za-z_]).*)*", re.M)
DEFINED_NAME = re.compile(r"(?:[^;{=(\[]|\{[^{}]*\})*?(\w+)\s*[(\[=]")
INLINE = re.compile(r"^static inline [^(]*?(\w+)\(", re.M)
WHOLE_FILE = ""  # stands for everything in a file that has no name here, such as its macros

@dataclass
class Unit:
    """One object of the library."""
    exports: set[str] = field(default_factory=set)
    imports: set[str] = field(default_factory=set)
    path: str = ""  # "" if it is generated, or C++
    uses: dict[str, set[str]] = field(default_factory=dict)  # the names in each definition
    lines: dict[str, int] = field(default_factory=dict)  # where each begins

def read_symbols(listing: str) -> dict[str, Unit]:
    """The objects by their names, from the output of nm -A."""
    units: dict[str, Unit] = {}
    for name, kind, symbol in re.findall(r"([^:/\n]+\.o):[0-9a-f ]+ (\w) (\S+)$", listing, re.M):
        unit = units.setdefault(name, Unit())
        (unit.imports if kind in "Uw" else unit.exports).add(symbol)
    return units

def read_source(unit: Unit, code: str) -> None:
    """Fills in `uses` and `lines`."""
    rest = set(NAME.findall(" ".join(DIRECTIVE.findall(code))))
    code = DIRECTIVE.sub(lambda directive: "\n" * directive.group().count("\n"), code)

    line, counted = 1, 0
    for definition in DEFINITION.finditer(code):
        text = definition.group()
        line, counted = line + code.count("\n", counted, definition.start()), definition.start()
        named = DEFINED_NAME.match(text)
        if not named or not (named[1] in unit.exports or text.startswith("static ")):
            rest.update(NAME.findall(text))
        elif "{" in text or "=" in text:  # otherwise a declaration, which uses nothing
            unit.uses.setdefault(named[1], set()).update(set(NAME.findall(text)) - {named[1]})
            unit.lines[named[1]] = line

    # A macro has made the names that the text lacks. The compiler itself refuses a static function that nothing uses.
    mentioned = rest.union(*unit.uses.values())
    unit.uses[WHOLE_FILE] = rest | ((unit.imports | unit.uses.keys() - unit.exports) - mentioned)

def reach(units: list[Unit], roots: set[str]) -> set[str]:
    """The exported names that the roots lead to."""
    home = {name: unit for unit in units for name in unit.exports}
    todo = [(home[name], name) for name in roots if name in home]
    seen: set[tuple[int, str]] = set()
    while todo:
        unit, name = todo.pop()
        if (id(unit), name) in seen:
            continue
        seen.add((id(unit), name))

        todo.append((unit, WHOLE_FILE))
        for used in unit.uses.get(name, ()):
            if used in unit.uses:
                todo.append((unit, used))
            elif used in unit.imports and used in home:
                todo.append((home[used], used))
    return {name for name, unit in home.items() if (id(unit), name) in seen}

def unused_inlines(tree: Tree) -> Iterator[tuple[str, int, str]]:
    """Functions in headers leave no symbols. One is unused if its name occurs only once in src/ and in the generated code."""
    texts = [tree.code(path) for path in tree.c_files("src/")] + [path.read_text() for path in pathlib.Path(tree.build, "gen").rglob("*.[ch]")]
    counts = Counter(re.findall(r"\w+", "\n".join(texts)))
    for path in tree.named(".h", under="src/"):
        code = tree.code(path)
        for found in INLINE.finditer(code):
            if counts[found[1]] == 1:
                yield path, code.count("\n", 0, found.start()) + 1, found[1]

@check("unreached", "the program reaches every function and table of src/; one that only tests use belongs to them", slow=True)
def unreached(tree: Tree) -> Iterator[Problem]:
    library = os.path.join(tree.build, "libottla.a")
    got = subprocess.run(["nm", "-A", "--extern-only", library], capture_output=True, text=True, check=False)
    if got.returncode:
        yield Problem(library, 0, got.stderr.strip() or "nm failed")
        return

    units = read_symbols(got.stdout)
    source_of = {path.replace("/", "_") + ".o": path for path in tree.named(".c", under="src/")}
    for name, unit in units.items():
        unit.path = source_of.get(name, "")
        read_source(unit, tree.code(unit.path) if unit.path else "")

    # main.c is not in the library. The linker calls what it wraps.
    roots = set(NAME.findall(tree.code("src/main.c")))
    roots.update(name for unit in units.values() for name in unit.exports if name.startswith("__wrap_"))
    defined = [(unit.path, line, name) for unit in units.values() for name, line in unit.lines.items() if name in unit.exports]

    # What an excepted function uses needs no exception of its own.
    reached = reach(list(units.values()), roots)
    roots.update(name for path, _, name in defined if name not in reached and tree.excepted("unreached", f"{path}:{name}"))
    reached = reach(list(units.values()), roots)

    dead = [(path, line, name) for path, line, name in defined if name not in reached]
    dead += [(path, line, name) for path, line, name in unused_inlines(tree) if not tree.excepted("unreached", f"{path}:{name}")]
    for path, line, name in sorted(dead):
        yield Problem(path, line, f"the program never reaches {name}: delete it, or move it to the tests that use it")
