"""Inspects the files that ship for what Debian's hardening flags leave in them."""
import re

from lib.case import check, run

OWN_FUNCTION = "sql_libraries_fail"  # any of ottla's would do that formats a text into a buffer on its stack


def check_linked(path: str) -> None:
    """A program or a library: position-independent, full RELRO, nothing both writable and executable, and fit for glibc 2.28."""
    said = run(["readelf", "-W", "--file-header", "--segments", "--dynamic", "--version-info", path], env={"LC_ALL": "C"})
    check(re.search(r"Type: +DYN", said) and "TEXTREL" not in said, f"{path} is not position-independent")
    check("GNU_RELRO" in said and "BIND_NOW" in said, f"{path} has no full RELRO")
    check(re.search(r"GNU_STACK .* RW +0x", said), f"{path} has an executable stack")
    check(" RWE " not in said, f"{path} has a segment that is writable and executable")
    check(max(int(minor) for minor in re.findall(r"GLIBC_2\.(\d+)", said)) <= 28, f"{path} needs a newer glibc than 2.28")


def check_compiled(program: str, tools: str = "") -> None:
    """A release with its symbols beside it. The distribution's libraries in it are hardened anyway, so this looks at ottla's own code.
    tools: the prefix of binutils for another architecture."""
    symbols = f"{program}.debug"
    compilations = set(re.findall(r"GNU C\S* \d.*", run(["strings", symbols])))
    check(compilations, f"{symbols} does not say how its files were compiled")
    for line in compilations:
        for flag in ("-fstack-protector-strong", "-fstack-clash-protection", "-fcf-protection|-mbranch-protection"):
            check(re.search(flag, line), f"a file was compiled without {flag}: {line}")

    start, size = (int(n, 16) for n in re.findall(rf"^(\w+) (\w+) \w {OWN_FUNCTION}$", run([f"{tools}nm", "-S", symbols]), re.M)[0])
    code = run([f"{tools}objdump", "-d", f"--start-address={start}", f"--stop-address={start + size}", program])
    for called in ("__stack_chk_fail", "__vsnprintf_chk"):
        check(called in code, f"{OWN_FUNCTION} does not call {called}")
