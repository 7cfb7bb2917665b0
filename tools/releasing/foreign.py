"""Builds ottla for another architecture: with Debian's cross compiler, and with the libraries of packages.txt for that architecture.
They are unpacked into a folder of the build, so the system's own packages stay as they are."""
import os
import shutil
import subprocess

from .tools import fail

# What Debian, Linux and the compiler call it.
NAMES = {"aarch64": ("arm64", "aarch64-linux-gnu"), "x86_64": ("amd64", "x86_64-linux-gnu")}


def wanted() -> list[str]:
    """The libraries of [build] and [sql] in packages.txt. The compiler brings its own."""
    with open("packages.txt", encoding="utf-8") as f:
        text = f.read()
    lines = [line for group in ("build", "sql") for line in text.split(f"\n[{group}]\n")[1].split("\n[")[0].splitlines()]
    names = [line.split("#")[0].strip() for line in lines]
    return [name for name in names if name.startswith(("lib", "zlib")) and name not in ("libc6-dev", "libcmocka-dev")]


def command(*words: str, **more: str) -> str:
    got = subprocess.run(words, capture_output=True, text=True, check=False, env={**os.environ, **more})
    if got.returncode:
        last = "\n".join((got.stdout + got.stderr).splitlines()[-20:])
        fail(f"{' '.join(words[:3])}: {last}")
    return got.stdout


def unpack(package: str, root: str) -> str:
    """Unpacks a package without running its scripts, and notes its files. Returns its paragraph for the list of packages."""
    command("dpkg-deb", "-x", package, root)
    fields = command("dpkg-deb", "-f", package)
    name = next(line.split()[1] for line in fields.splitlines() if line.startswith("Package:"))
    same = "Multi-Arch: same" in fields
    architecture = next(line.split()[1] for line in fields.splitlines() if line.startswith("Architecture:"))
    files = [line.split(None, 5)[5].split(" -> ")[0].lstrip(".") for line in command("dpkg-deb", "-c", package).splitlines()]
    with open(f"{root}/var/lib/dpkg/info/{name}{f':{architecture}' if same else ''}.list", "w", encoding="utf-8") as f:
        f.write("".join(f"{file.rstrip('/') or '/.'}\n" for file in files))
    return f"{fields.strip()}\nStatus: install ok installed\n\n"


def system(machine: str, folder: str) -> str:
    """The root of a system of that architecture with the libraries, and with dpkg's list of what they are."""
    root, apt, names = os.path.join(folder, "system"), os.path.join(folder, "apt"), wanted()
    status = f"{root}/var/lib/dpkg/status"
    if os.path.exists(status) and os.path.getmtime(status) > os.path.getmtime("packages.txt"):
        return root
    shutil.rmtree(root, ignore_errors=True)
    for path in (f"{root}/var/lib/dpkg/info", f"{apt}/state/lists/partial", f"{apt}/cache/archives/partial"):
        os.makedirs(path, exist_ok=True)
    with open(f"{root}/var/lib/dpkg/info/format", "w", encoding="utf-8") as f:
        f.write("1\n")
    with open(f"{apt}/status", "w", encoding="utf-8"):
        pass
    with open(f"{apt}/apt.conf", "w", encoding="utf-8") as f:
        f.write(f'''APT {{ Architecture "{NAMES[machine][0]}"; Architectures {{ "{NAMES[machine][0]}"; }};
  Install-Recommends "false"; Sandbox::User ""; }};
Dir {{ State "{apt}/state"; State::status "{apt}/status"; Cache "{apt}/cache"; }};
''')
    command("apt-get", "-q", "update", APT_CONFIG=f"{apt}/apt.conf")
    command("apt-get", "-q", "install", "-y", "--download-only", *names, APT_CONFIG=f"{apt}/apt.conf")
    packages = sorted(name for name in os.listdir(f"{apt}/cache/archives") if name.endswith(".deb"))
    paragraphs = [unpack(f"{apt}/cache/archives/{name}", root) for name in packages]
    with open(status, "w", encoding="utf-8") as f:
        f.write("".join(paragraphs))
    shutil.rmtree(apt)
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
