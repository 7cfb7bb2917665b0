"""The notices of DuckDB and of the libraries inside it. Its makers' build comes with only their own licence, so the others are taken from
their source release of the same version. pip fetches that once, and it is kept in ~/.cache/ottla."""
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile

from .notices import paragraphs, section
from .parts import Part
from .tools import cache_folder, checksum, fail

# A new version in tools/sql-libraries needs a new one here, and a look at whether LICENCE still covers the notices.
VERSION, CHECKSUM = "2.0.0", "09de511ef0dc76a5213e8d3d87a8b89bb4d3e8a6fe73a9f60dc001269946b44f"
LICENCE = "MIT AND Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND BSL-1.0 AND Unicode-DFS-2015 AND Zlib"
# The library is built from these folders. Catch and IMDb's data serve only its tests and benchmarks.
BUILT = re.compile(r"LICENSE$|src/|third_party/(?!catch/|imdb/)|extension/(autocomplete|core_functions|icu|json|parquet)/")
NOTICE_FILE = re.compile(r"(.*/)?(LICENSE|NOTICES?|COPYING)[^/]*$")
# Lines of // comments that say whose the code is, for code that was copied into DuckDB's own files.
COMMENT = re.compile(r"(?:^[ \t]*//.*\n)+", re.M)
CLAIM = re.compile(r"Copyright (\(c\)|\d)|Licensed to the Apache", re.I)


def fetch() -> str | None:
    """The path of the source release. None: it cannot be had, and stderr says why."""
    archive = os.path.join(cache_folder(), f"duckdb-{VERSION}.tar.gz")
    if os.path.exists(archive) and checksum(archive) == CHECKSUM:
        return archive

    print(f"fetching the sources of DuckDB {VERSION} (17 MB), for their licences", file=sys.stderr)
    with tempfile.TemporaryDirectory(dir=cache_folder()) as folder:
        with open(f"{folder}/wanted.txt", "w", encoding="ascii") as f:
            f.write(f"duckdb=={VERSION} --hash=sha256:{CHECKSUM}\n")
        pip = ["pip3"] if shutil.which("pip3") else [sys.executable, "-m", "pip"]
        got = subprocess.run([*pip, "download", "-q", "--no-deps", "--no-binary", "duckdb", "-r", f.name, "-d", folder],
                             capture_output=True, text=True, check=False)  # fmt: skip
        if got.returncode:
            print(f"{got.stderr[-1000:]}pip cannot fetch them; try again, or put them at {archive}", file=sys.stderr)
            return None
        os.replace(os.path.join(folder, os.path.basename(archive)), archive)
    return archive


def collect(archive: str) -> str:
    """All notices in the source release that concern the library. Fails if a bundled library has none."""
    notices: dict[str, str] = {}
    bundled = set()
    with tarfile.open(archive) as tar:
        for member in tar:
            path = member.name.partition("/external/duckdb/")[2]
            file = tar.extractfile(member) if member.isfile() and BUILT.match(path) else None
            if not file:
                continue

            bundled.update(re.findall(r"^third_party/[^/]+/", path))
            if NOTICE_FILE.match(path):
                notices[path] = file.read().decode(errors="replace")
            elif not path.startswith("third_party/") and CLAIM.search(text := file.read().decode(errors="replace")):
                claims = [comment for comment in COMMENT.findall(text) if CLAIM.search(comment)]
                if claims:
                    notices[path] = "\n".join(dict.fromkeys(claims))

    if "LICENSE" not in notices:
        fail(f"{archive} has no licence of DuckDB")
    for folder in sorted(bundled):
        if not any(path.startswith(folder) for path in notices):
            fail(f"DuckDB's {folder} has no licence notice")

    head = paragraphs(f"DuckDB {VERSION} contains code and data of others. These are the notices in its sources, by file. Its collations "
                      "and time zones are made from Unicode's data, whose notice is part of third_party/utf8proc/LICENSE.")  # fmt: skip
    return head + "".join(section(path, text) for path, text in sorted(notices.items()))


def part(build: str) -> Part | None:
    """build: the version of the makers' package, such as 2.0.0-r.1. None: the notices cannot be had."""
    if build.partition("-")[0] != VERSION:
        fail(f"the library is DuckDB {build}, but tools/releasing/duckdb.py has the notices of {VERSION}")
    archive = fetch()
    return Part("duckdb", build, LICENCE, collect(archive), "Stichting DuckDB Foundation") if archive else None
