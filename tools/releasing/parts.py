"""The parts of others that an artefact contains: each with its version, its licence and its notice. The list of contents (contents.py),
the notices (notices.py) and the archives of sources (sources.py) are all made from these."""
import os
import platform
import re
from dataclasses import dataclass

from .debian import System
from .tools import fail

UNKNOWN = "NOASSERTION"
PUBLIC_DOMAIN = "LicenseRef-public-domain"
# Debian's names for what SPDX calls otherwise.
LICENCES = {
    "0bsd": "0BSD",
    "3-bsd": "BSD-3-Clause",
    "apache-2.0": "Apache-2.0",
    "bsd-2-clause": "BSD-2-Clause",
    "bsd-3-clause": "BSD-3-Clause",
    "bsd-3-clause-cambridge with binary library-like packages exception": "BSD-3-Clause",
    "bsd-3-google": "BSD-3-Clause",
    "bsd-4-clause": "BSD-4-Clause",
    "curl": "curl",
    "expat": "MIT",
    "gpl-2": "GPL-2.0-only",
    "gpl-2+": "GPL-2.0-or-later",
    "gpl-3+": "GPL-3.0-or-later",
    "lgpl-2.1+": "LGPL-2.1-or-later",
    "lgpl-3+": "LGPL-3.0-or-later",
    "mit/x11": "X11",
    "openldap-2.8": "OLDAP-2.8",
    "pd": PUBLIC_DOMAIN,
    "postgresql": "PostgreSQL",
    "public-domain": PUBLIC_DOMAIN,
    "zlib": "Zlib",
}
# Source packages whose copyright file has no form for machines, or whose library has another licence than most of their files.
BY_SOURCE = {
    "busybox": "GPL-2.0-only",
    "bzip2": "bzip2-1.0.6",
    "ca-certificates": "MPL-2.0",
    "cross-toolchain-base": "LGPL-2.1-or-later",
    "e2fsprogs": "MIT",  # libcom_err
    "gcc": "GPL-3.0-or-later WITH GCC-exception-3.1",
    "glibc": "LGPL-2.1-or-later",
    "gnutls28": "LGPL-2.1-or-later",
    "keyutils": "LGPL-2.0-or-later",
    "krb5": "MIT",
    "libidn2": "LGPL-3.0-or-later OR GPL-2.0-or-later",
    "libpg-query": "BSD-3-Clause AND PostgreSQL AND BSD-2-Clause",
    "libtasn1": "LGPL-2.1-or-later",
}
# What these put into every program has an exception, which lets a program be distributed without their sources.
TOOLCHAIN = ("gcc", "glibc", "cross-toolchain-base")


@dataclass(frozen=True, order=True)
class Part:
    name: str
    version: str
    licence: str  # an expression of SPDX
    notice: str
    supplier: str
    purl: str = ""
    sources: tuple[str, ...] = ()  # source packages, as NAME=VERSION: its own, then those that are linked into it

    def needs_source(self) -> bool:
        """Whether its source must be distributed with it. An unknown licence may demand that."""
        return all(re.search(f"GPL|MPL|{UNKNOWN}", choice) for choice in self.licence.split(" OR "))

    def source_name(self) -> str:
        return self.sources[0].partition("=")[0] if self.sources else self.name


def family(source: str) -> str:
    """gcc for gcc-12 and gcc-12-cross"""
    return re.sub(r"-\d.*", "", source)


def declared_licence(source: str, notice: str) -> str:
    """What the paragraph about all files says."""
    if family(source) in BY_SOURCE:
        return BY_SOURCE[family(source)]
    found = re.search(r"^Files: \*\n(?:.*\n)*?License: *(.*)", notice, re.M)
    words = re.split(r" (or|and) ", found[1].strip()) if found else []
    names = [word.upper() if i % 2 else LICENCES.get(word.lower(), "") for i, word in enumerate(words)]
    return " ".join(names) if names and all(names) else UNKNOWN


def of_package(system: System, package: str) -> Part:
    form = "${Package} ${Version} ${Architecture} ${source:Package} ${source:Version} ${Built-Using}"
    name, version, architecture, source, source_version, *built_using = system.query("-W", "-f", form, package).split(None, 5)
    linked = [f"{other}={its_version}" for other, its_version in re.findall(r"(\S+) \(= (\S+)\)", "".join(built_using))]

    path = system.real_path(f"/usr/share/doc/{name}/copyright")
    if not os.path.isfile(path) or not os.path.getsize(path):
        fail(f"{name} has no licence notice: {path} is missing or empty. Install the package again, with its copyright file")
    with open(path, encoding="utf-8", errors="replace") as f:
        notice = f.read()

    distribution = platform.freedesktop_os_release()
    purl = (f"pkg:deb/{distribution['ID']}/{name}@{version.replace('+', '%2B')}"
            f"?arch={architecture}&distro={distribution['ID']}-{distribution.get('VERSION_ID', '')}&upstream={source}")  # fmt: skip
    return Part(name, version, declared_licence(source, notice), notice, distribution["NAME"], purl, (f"{source}={source_version}", *linked))


def of_files(paths: list[str], root: str = "") -> list[Part]:
    """The packages that these files of this machine are from. Those below root belong to the system that is unpacked there."""
    inside = [path for path in paths if root and path.startswith(f"{root}/")]
    systems = [(System(root), [path.removeprefix(root) for path in inside]), (System(), [path for path in paths if path not in inside])]
    return sorted(of_package(system, package) for system, files in systems if files for package in system.owners(files))


def to_accompany(linked: list[Part]) -> list[Part]:
    """Those of the parts linked into a program whose source must be distributed with it."""
    return [part for part in linked if part.needs_source() and family(part.source_name()) not in TOOLCHAIN]
