"""Libraries that stand for an older glibc when a program is linked: a program asks at its start for the newest version of each
symbol that it was linked with, so one that was linked on a new system does not start on an old one.

A glibc keeps the old versions of its symbols forever. The stand-in of libc.so.6 has the symbols of this system's, each with the
newest version that the older glibc had, and none that came later: what is missing is found when the program is linked, and
old_glibc.c has it. Before 2.34, threads and dlopen() were in libraries of their own; the stand-ins of these are empty, so that the
program asks for the library, and the dynamic linker finds the symbol wherever it is."""
import re
from typing import NamedTuple

from .tools import Tools, fail

OLDEST = "2.28"  # released in 2018
FULL = ["libc.so.6", "libm.so.6"]
LINKERS = ["ld-linux-x86-64.so.2", "ld-linux-aarch64.so.1"]  # each has a few symbols, too
APART = ["libpthread.so.0", "libdl.so.2"]  # not librt: nothing of it is used, and each library delays the start
LINE = re.compile(r"^([0-9a-f]+) (?:([0-9a-f]+) )?(\w) ([\w.]+)@@?GLIBC_([0-9.]+)$")


class Symbol(NamedTuple):
    version: str
    address: str
    size: int
    kind: str  # as nm has it


def number(version: str) -> tuple[int, ...]:
    return tuple(int(n) for n in version.split("."))


def symbols(tools: Tools, library: str, glibc: str) -> dict[str, Symbol]:
    """The newest version of each that is not newer than glibc."""
    found: dict[str, Symbol] = {}
    for line in tools.run("nm", "-D", "-S", library).splitlines():
        got = LINE.match(line)
        if not got or number(got[5]) > number(glibc):
            continue
        name, symbol = got[4], Symbol(got[5], got[1], int(got[2] or "0", 16), got[3])
        if name not in found or number(symbol.version) > number(found[name].version):
            found[name] = symbol
    return found


def assembler(found: dict[str, Symbol]) -> str:
    """Functions are empty. Data has its size, and the names that it shares: the program gets a copy under all of them."""
    lines = [".text"]
    data: dict[str, list[tuple[str, Symbol]]] = {}
    for name, symbol in found.items():
        if symbol.kind in "TWi":
            lines += [f".globl {name}", f".type {name}, %function", f"{name}:"]
        elif symbol.kind in "BDRVG":
            data.setdefault(symbol.address, []).append((name, symbol))
    lines += [".byte 0", ".data"]
    for names in data.values():
        lines.append(".balign 64")
        for name, symbol in names:
            lines += [f".{'weak' if symbol.kind == 'V' else 'globl'} {name}", f".type {name}, %object",
                      f".size {name}, {symbol.size}", f"{name}:"]
        lines.append(f".zero {max(1, *(symbol.size for _, symbol in names))}")
    return "\n".join(lines) + '\n.section .note.GNU-stack,"",%progbits\n'


def versions(found: dict[str, Symbol]) -> str:
    nodes: dict[str, list[str]] = {}
    for name, symbol in found.items():
        nodes.setdefault(symbol.version, []).append(name)
    return "".join(f"GLIBC_{version} {{ {'; '.join(names)}; }};\n" for version, names in nodes.items())


def build(tools: Tools, glibc: str) -> list[str]:
    """Makes the stand-ins; the linker's arguments for them."""

    def link(soname: str, text: str, script: str) -> str:
        tools.write(f"{soname}.s", text)
        tools.write(f"{soname}.map", script)
        script_argument = [f"-Wl,--version-script={soname}.map"] if script else []
        tools.run("gcc", "-shared", "-nostdlib", f"-Wl,-soname,{soname}", *script_argument, "-o", soname, f"{soname}.s")
        return soname

    def stand_in(soname: str) -> str:
        found = symbols(tools, tools.find(soname) or fail(f"there is no {soname}"), glibc)
        return link(soname, assembler(found), versions(found))

    linkers = [stand_in(soname) for soname in LINKERS if tools.find(soname)]
    return [*map(stand_in, FULL), "-Wl,--as-needed", *linkers, "-Wl,--no-as-needed", *(link(soname, "", "") for soname in APART)]
