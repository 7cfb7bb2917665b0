"""The makers of a release refuse a part without a licence notice, a source that cannot be had, and a build that is not hardened."""
import json
import os
import sys
import tarfile
import tempfile
from collections.abc import Callable
from pathlib import Path
from unittest import mock

from lib.case import ROOT, Failure, case, check, equal, main

sys.path.insert(0, os.path.join(ROOT, "tools"))
from releasing import duckdb, hardening, notices, parts, sources  # noqa: E402


def refused(action: Callable[[], object], why: str) -> None:
    try:
        action()
    except SystemExit as refusal:
        check(why in str(refusal), f"another reason than {why!r}: {refusal}")
        return
    raise Failure(f"it went on, although {why}")


def write(root: str, files: dict[str, str]) -> None:
    for name, text in files.items():
        Path(root, name).parent.mkdir(parents=True, exist_ok=True)
        Path(root, name).write_text(text, encoding="utf-8")


@case(needs=())
def every_file_needs_a_package_with_a_notice() -> None:
    status = ("Package: libx\nStatus: install ok installed\nVersion: 1.0+b1\nSource: x (1.0)\nArchitecture: all\n"
              "Built-Using: y (= 2:3)\nMaintainer: -\nDescription: -\n\n")  # fmt: skip
    with tempfile.TemporaryDirectory() as root:
        write(root, {"var/lib/dpkg/status": status, "var/lib/dpkg/info/libx.list": "/usr/lib/libx.a\n", "usr/lib/libx.a": "",
                     "usr/lib/stray.a": ""})  # fmt: skip
        os.symlink("/usr/lib/libx.a", f"{root}/usr/lib/link.a")  # leads into root, not to this machine
        refused(lambda: parts.of_files([f"{root}/usr/lib/stray.a"], root), "stray.a is from no package")
        refused(lambda: parts.of_files([f"{root}/usr/lib/link.a"], root), "libx has no licence notice")

        for licence, needs_source in (("Expat", False), ("Expat or GPL-2", False), ("Unheard-of", True), ("Expat and GPL-2", True)):
            write(root, {"usr/share/doc/libx/copyright": f"Files: *\nCopyright: X\nLicense: {licence}\n"})
            (part,) = parts.of_files([f"{root}/usr/lib/link.a"], root)
            equal((part.needs_source(), part.sources), (needs_source, ("x=1.0", "y=2:3")), licence)

        check("GNU GENERAL PUBLIC LICENSE" in notices.of_parts([part]), "the notice comes without the licence that it names")
        with mock.patch.object(notices, "COMMON", root):
            refused(lambda: notices.of_parts([part]), "libx needs the text of its licence")


@case(needs=())
def every_library_in_duckdb_needs_a_notice() -> None:
    with tempfile.TemporaryDirectory() as folder:

        def collect(files: dict[str, str]) -> str:
            write(f"{folder}/tree", files)
            with tarfile.open(f"{folder}/sources.tar", "w") as tar:
                tar.add(f"{folder}/tree", "duckdb/external/duckdb")
            return duckdb.collect(f"{folder}/sources.tar")

        refused(lambda: collect({"LICENSE": "DuckDB's", "third_party/new/new.c": ""}), "third_party/new/ has no licence notice")
        text = collect({"third_party/new/LICENSE": "Somebody's", "src/hash.cpp": "int a;\n// Copyright 2020 Another\nint b;\n"})
        check("Somebody's" in text and "Copyright 2020 Another" in text and "int b" not in text, text)


@case(needs=())
def a_missing_source_stops_the_release() -> None:
    part = parts.Part("libx", "1.0", "GPL-2.0-only", "X", "Debian", sources=("x=1.0",))
    with tempfile.TemporaryDirectory() as folder, mock.patch.dict(os.environ, XDG_CACHE_HOME=folder):

        def write_archive(apt_says: str) -> None:
            files = sources.download_all(mock.Mock(**{"try_get.return_value": apt_says}), [part])
            sources.write(files, [part], f"{folder}/sources.tar", "1", with_ottla=False)

        refused(lambda: write_archive("E: Can not find version '1.0' of package 'x'"), "no longer has the source of x=1.0")
        refused(lambda: write_archive("E: Failed to fetch x_1.0.dsc  Connection timed out"), "cannot download the source package x=1.0")
        check(not os.path.exists(f"{folder}/sources.tar"), "there is an archive")


@case(needs=())
def a_build_without_hardening_is_not_released() -> None:
    with tempfile.TemporaryDirectory() as build:
        for command in ("cc -O2", "cc -O0 -fstack-protector-strong"):
            write(build, {"compile_commands.json": json.dumps([{"file": "../src/main.c", "command": command}])})
            refused(lambda: hardening.flags(build), "is not hardened")


if __name__ == "__main__":
    main()
