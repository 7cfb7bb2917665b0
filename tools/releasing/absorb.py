"""Makes an object file of a shared library, for libraries that distributions have in no other form: ISA-L, which is fast gzip, and
OpenSSL's module with old algorithms.

Its segments are taken as they are, each into a section of its own. Code finds its data by distance, so a linker script places the
sections as far from each other as they were, behind everything else. The relocations that the dynamic linker would apply
are left to the linker. This is right for a library in C and assembler without constructors and thread-local variables; a
relocation of another kind is an error here.

The dynamic linker makes only one range of a program read-only after relocating it (RELRO). The library's own range is noted in the
section absorbed_relro, and linked.c protects it at the start."""
import struct

from .tools import fail

PT_LOAD, PT_DYNAMIC, PT_GNU_RELRO = 1, 2, 0x6474E552
DT_STRTAB, DT_SYMTAB, DT_RELA, DT_RELASZ, DT_JMPREL, DT_PLTRELSZ = 5, 6, 7, 8, 23, 2
X86_64, AARCH64 = 62, 183
RELATIVE = {X86_64: {8}, AARCH64: {1027}}
SYMBOL = {X86_64: {1, 6, 7}, AARCH64: {257, 1025, 1026}}  # 64 bits, GLOB_DAT, JUMP_SLOT
# On arm64, ISA-L's erasure codes have addresses in their code. ottla does not call them.
NEVER_CALLED = "gf_"


class Library:
    def __init__(self, path: str):
        with open(path, "rb") as f:
            self.bytes = f.read()
        machine, start, size, count = (
            *struct.unpack_from("<H", self.bytes, 18),
            *struct.unpack_from("<Q", self.bytes, 32),
            *struct.unpack_from("<HH", self.bytes, 54),
        )
        self.machine, dynamic = machine, 0
        self.loads: list[tuple[int, int, int, int, int]] = []  # address, offset in the file, size there, size in memory, flags
        self.relro: list[tuple[int, int]] = []  # address, size
        for i in range(count):
            kind, flags, offset, address, _, in_file, in_memory, _ = struct.unpack_from("<IIQQQQQQ", self.bytes, start + i * size)
            if kind == PT_LOAD:
                self.loads.append((address, offset, in_file, in_memory, flags))
            elif kind == PT_DYNAMIC:
                dynamic = offset
            elif kind == PT_GNU_RELRO:
                self.relro.append((address, in_memory))
        self.dynamic: dict[int, int] = {}
        while True:
            tag, value = struct.unpack_from("<QQ", self.bytes, dynamic)
            if not tag:
                break
            self.dynamic[tag], dynamic = value, dynamic + 16

    def offset(self, address: int) -> int:
        return next(o + address - a for a, o, n, _, _ in self.loads if a <= address < a + n)

    def symbol(self, n: int) -> tuple[str, bool, int, int]:
        """name, whether it is weak, section (0: another library's), address"""
        name, info, _, section, value, _ = struct.unpack_from("<IBBHQQ", self.bytes, self.offset(self.dynamic[DT_SYMTAB]) + 24 * n)
        at = self.offset(self.dynamic[DT_STRTAB]) + name
        return self.bytes[at : self.bytes.index(b"\0", at)].decode(), info >> 4 == 2, section, value

    def place(self, address: int) -> str:
        """An address as an expression for the assembler."""
        for i, (start, _, _, size, _) in enumerate(self.loads):
            if start <= address < start + size:
                return f"segment{i} + {address - start}"
        fail(f"a relocation points outside the library: {address:#x}")

    def is_writable(self, address: int) -> bool:
        return any(flags & 2 and start <= address < start + size for start, _, _, size, flags in self.loads)

    def function_at(self, address: int) -> str:
        """The last exported symbol before the address. The table of symbols ends where that of their names begins."""
        symbols = map(self.symbol, range((self.dynamic[DT_STRTAB] - self.dynamic[DT_SYMTAB]) // 24))
        return max((value, name) for name, _, _, value in symbols if value <= address)[1]

    def relocations(self) -> dict[int, str]:
        """Those in code are left out. The dynamic linker would have to make the program's code writable for them, which systemd's
        MemoryDenyWriteExecute forbids."""
        found = {}
        for table, size in ((DT_RELA, DT_RELASZ), (DT_JMPREL, DT_PLTRELSZ)):
            at = self.offset(self.dynamic[table])
            for i in range(at, at + self.dynamic[size], 24):
                address, kind, n, addend = struct.unpack_from("<QIIq", self.bytes, i)
                if not self.is_writable(address):
                    if not self.function_at(address).startswith(NEVER_CALLED):
                        fail(f"{self.function_at(address)} of a shared library is not position-independent")
                    found[address] = "0"
                elif kind in RELATIVE[self.machine]:
                    found[address] = self.place(addend)
                elif kind in SYMBOL[self.machine]:
                    name, weak, section, value = self.symbol(n)
                    # What a library asks for weakly serves its constructors and the profiler.
                    found[address] = self.place(value + addend) if section else "0" if weak else f"{name} + {addend}"
                else:
                    fail(f"relocation {kind} of a shared library is unknown")
        return found


def absorb(name: str, path: str, functions: list[str]) -> tuple[str, str]:
    """Assembler text with these functions of the library, and what places it in the linker's script."""
    library, lines = Library(path), []
    # Without an empty page in between, the linker joins this code and the data before it into one segment, writable and executable.
    script = [f"  {name}_begin = ALIGN(CONSTANT(MAXPAGESIZE)) + CONSTANT(MAXPAGESIZE);"]
    relocations = library.relocations()
    for i, (address, offset, in_file, in_memory, flags) in enumerate(library.loads):
        section = f".{name}.{i}"
        letters = "a" + ("w" if flags & 2 else "") + ("x" if flags & 1 else "")
        lines += [f'.section {section},"{letters}",%progbits', f"segment{i}:"]
        at = address
        for where in sorted(r for r in relocations if address <= r < address + in_file):
            if where > at:
                lines.append(f'.incbin "{path}", {offset + at - address}, {where - at}')
            lines.append(f".quad {relocations[where]}")
            at = where + 8
        if address + in_file > at:
            lines.append(f'.incbin "{path}", {offset + at - address}, {address + in_file - at}')
        if in_memory > in_file:
            lines.append(f".zero {in_memory - in_file}")
        script.append(f"  {section} {name}_begin + {address:#x} : {{ KEEP(*({section})) }}")
    n = 1
    wanted = set(functions)
    while wanted:
        function, _, defined, value = library.symbol(n)
        if defined and function in wanted:
            lines += [f".globl {function}", f".hidden {function}", f".type {function}, %function",
                      f".set {function}, {library.place(value)}"]
            wanted.remove(function)
        n += 1
    lines += ['.section absorbed_relro,"aw",%progbits', ".balign 8"]
    lines += [f".quad {library.place(address)}, {size}" for address, size in library.relro]
    lines.append('.section .note.GNU-stack,"",%progbits')
    return "\n".join(lines) + "\n", "\n".join(script) + "\n"
