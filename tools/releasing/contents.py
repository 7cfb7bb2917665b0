"""The list of what is in the release, in SPDX 2.3: of every file that the linker took something from, the package, its version and
its licence, as the distribution's package manager has them. The licences' texts are with them, as most of them demand. The libraries
of SQL, in the second file, are listed as optional."""
import json
import os
import platform
import re
import subprocess
import time
import uuid

INLINED = ["/usr/include/xxhash.h"]  # libraries that are headers only
# Debian's names for what SPDX calls otherwise.
LICENCES = {
    "bsd-2-clause": "BSD-2-Clause",
    "bsd-3-clause": "BSD-3-Clause",
    "3-bsd": "BSD-3-Clause",
    "bsd-3-google": "BSD-3-Clause",
    "bsd-3-clause-cambridge with binary library-like packages exception": "BSD-3-Clause",
    "apache-2.0": "Apache-2.0",
    "curl": "curl",
    "expat": "MIT",
    "zlib": "Zlib",
    "gpl-2": "GPL-2.0-only",
    "lgpl-2.1+": "LGPL-2.1-or-later",
}
# Packages whose licences are not in a form for machines.
OTHERS = {"gcc": "GPL-3.0-or-later WITH GCC-exception-3.1", "glibc": "LGPL-2.1-or-later", "cross-toolchain-base": "LGPL-2.1-or-later"}


def ask(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def owner(path: str, root: str) -> tuple[str, str]:
    """The package that a file is of, and the root of the system that has it: root, or this machine's (empty)."""
    where = root if root and path.startswith(root) else ""
    found = ask("dpkg-query", f"--admindir={where}/var/lib/dpkg", "-S", path.removeprefix(where))
    return found.split(": ")[0].split(",")[0], where


def licence(source: str, text: str) -> str:
    """What the paragraph about all files says."""
    for beginning, name in OTHERS.items():
        if source == beginning or source.startswith(f"{beginning}-"):
            return name
    found = re.search(r"^Files: \*\n(?:.*\n)*?License: *(.*)", text, re.M)
    parts = re.split(r" (or|and) ", found[1].strip()) if found else []
    names = [part.upper() if i % 2 else LICENCES.get(part.lower(), "") for i, part in enumerate(parts)]
    return " ".join(names) if names and all(names) else "NOASSERTION"


def package(name: str, root: str) -> dict[str, object]:
    form = "${Package} ${Version} ${Architecture} ${source:Package} ${source:Version}"
    name, version, architecture, source, source_version = ask(
        "dpkg-query", f"--admindir={root}/var/lib/dpkg", "-W", "-f", form, name).split()
    with open(f"{root}/usr/share/doc/{name}/copyright", encoding="utf-8", errors="replace") as f:
        text = f.read()
    system = platform.freedesktop_os_release()
    declared = licence(source, text)
    return {
        "SPDXID": "SPDXRef-" + re.sub("[^A-Za-z0-9.-]", "-", name),
        "name": name,
        "versionInfo": version,
        "sourceInfo": f"built from source package {source} {source_version}",
        "supplier": f"Organization: {system['NAME']}",
        "downloadLocation": "NOASSERTION",
        "filesAnalyzed": False,
        "licenseConcluded": declared,
        "licenseDeclared": declared,
        "copyrightText": "NOASSERTION",
        "attributionTexts": [text],
        "externalRefs": [{
            "referenceCategory": "PACKAGE-MANAGER",
            "referenceType": "purl",
            "referenceLocator": f"pkg:deb/{system['ID']}/{name}@{version.replace('+', '%2B')}"
                                f"?arch={architecture}&distro={system['ID']}-{system.get('VERSION_ID', '')}&upstream={source}",
        }],
    }


def duckdb(version: str) -> dict[str, object]:
    return {
        "SPDXID": "SPDXRef-duckdb",
        "name": "duckdb",
        "versionInfo": version,
        "supplier": "Organization: Stichting DuckDB Foundation",
        "downloadLocation": "NOASSERTION",
        "filesAnalyzed": False,
        "licenseConcluded": "NOASSERTION",  # it contains libraries of others
        "licenseDeclared": "MIT",
        "copyrightText": "NOASSERTION",
    }


def write(path: str, version: str, checksum: str, files: list[str], root: str, sql: tuple[str, str] | None) -> dict[str, str]:
    """files: what the linker took something from. root: of the system that some of them are from, if it is not this one.
    sql: DuckDB's version, and the file that the parser is from. Returns the versions of the linked packages, by name."""
    optional = [duckdb(sql[0]), package(*owner(sql[1], root))] if sql else []
    packages = [package(*which) for which in sorted({owner(f, root) for f in [*files, *(root + f for f in INLINED)]})]
    ottla = {
        "SPDXID": "SPDXRef-ottla",
        "name": "ottla",
        "versionInfo": version,
        "packageFileName": os.path.basename(path).removesuffix(".spdx.json"),
        "downloadLocation": "NOASSERTION",
        "filesAnalyzed": False,
        "checksums": [{"algorithm": "SHA256", "checksumValue": checksum}],
        "licenseConcluded": "Apache-2.0",
        "licenseDeclared": "Apache-2.0",
        "copyrightText": "NOASSERTION",
    }
    contains = [{"spdxElementId": "SPDXRef-ottla", "relationshipType": "STATIC_LINK", "relatedSpdxElement": p["SPDXID"]} for p in packages]
    contains += [{"spdxElementId": p["SPDXID"], "relationshipType": "OPTIONAL_DEPENDENCY_OF", "relatedSpdxElement": "SPDXRef-ottla"}
                 for p in optional]
    created = int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))
    document = {
        "spdxVersion": "SPDX-2.3",
        "dataLicense": "CC0-1.0",
        "SPDXID": "SPDXRef-DOCUMENT",
        "name": f"ottla-{version}",
        "documentNamespace": uuid.uuid5(uuid.NAMESPACE_OID, checksum).urn,
        "creationInfo": {"created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(created)), "creators": ["Tool: ottla-tools-release"]},
        "packages": [ottla, *packages, *optional],
        "relationships": [
            {"spdxElementId": "SPDXRef-DOCUMENT", "relationshipType": "DESCRIBES", "relatedSpdxElement": "SPDXRef-ottla"}, *contains],
    }
    with open(path, "w", encoding="utf-8") as f:
        json.dump(document, f, indent=1)
        f.write("\n")
    return {str(p["name"]): str(p["versionInfo"]) for p in packages}
