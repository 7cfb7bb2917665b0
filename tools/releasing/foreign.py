"""Builds ottla for another architecture: with Debian's cross compiler, and with the libraries of packages.txt for that architecture.
They are unpacked into a folder of the build, so the system's own packages stay as they are."""
import os
import shutil

from .debian import NAMES, download_system
from .tools import command, fail


def wanted() -> list[str]:
    """The libraries of [build] and [sql] in packages.txt. The compiler brings its own."""
    with open("packages.txt", encoding="utf-8") as f:
        text = f.read()
    lines = [line for group in ("build", "sql") for line in text.split(f"\n[{group}]\n")[1].split("\n[")[0].splitlines()]
    names = [line.split("#")[0].strip() for line in lines]
    return [name for name in names if name.startswith(("lib", "zlib")) and name not in ("libc6-dev", "libcmocka-dev")]


def system(machine: str, folder: str) -> str:
    """The root of a system of that architecture with the libraries, and with dpkg's list of what they are."""
    root = os.path.join(folder, "system")
    status = f"{root}/var/lib/dpkg/status"
    if not os.path.exists(status) or os.path.getmtime(status) <= os.path.getmtime("packages.txt"):
        download_system(machine, wanted(), root)
    return root


def build(machine: str, folder: str) -> str:
    """Builds ottla for that architecture in folder. Returns the root of its system."""
    prefix = NAMES[machine][1]
    if not shutil.which(f"{prefix}-g++"):
        fail(f"there is no compiler for {machine}; Debian has it in g++-{prefix}")
    root = system(machine, folder)
    if not os.path.exists(f"{folder}/build.ninja"):
        cache = ["ccache"] if shutil.which("ccache") else []
        with open(f"{folder}/cross", "w", encoding="utf-8") as f:
            f.write(f"""[binaries]
c = {[*cache, prefix + "-gcc"]}
cpp = {[*cache, prefix + "-g++"]}
ar = '{prefix}-ar'
strip = '{prefix}-strip'
pkgconfig = 'pkg-config'
[built-in options]
c_args = ['--sysroot={root}']
cpp_args = ['--sysroot={root}']
c_link_args = ['--sysroot={root}']
cpp_link_args = ['--sysroot={root}']
[properties]
sys_root = '{root}'
pkg_config_libdir = ['{root}/usr/lib/{prefix}/pkgconfig', '{root}/usr/share/pkgconfig']
[host_machine]
system = 'linux'
cpu_family = '{machine}'
cpu = '{machine}'
endian = 'little'
""")
        command("meson", "setup", folder, "--cross-file", f"{folder}/cross", "--buildtype=debugoptimized", "-Dwerror=false")
    command("ninja", "-C", folder, "ottla")
    return root
