"""The release's second file: the libraries of SQL and their licences, as an archive.

DuckDB is its makers' build, which is for old systems already. The distribution's libpg_query.so asks for this system's glibc, so its
objects are linked a second time, as the program's are."""
import glob
import os
import shutil
import subprocess

from .tools import Tools

FETCH = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "sql-libraries")


def archive_name(machine: str) -> str:
    return f"ottla-{machine}-sql.tar.gz"


def gather(tools: Tools, machine: str, stand_ins: list[str], folder: str) -> str | None:
    """Fills the folder, and returns the system's file that the parser is from. None: a library cannot be had, and there is no folder."""
    parser = tools.find("libpg_query.a")
    if not parser or subprocess.run([FETCH, folder, machine], check=False).returncode:
        shutil.rmtree(folder, ignore_errors=True)
        return None

    tools.run("gcc", "-shared", "-s", "-nodefaultlibs", "-o", "libpg_query.so", "-Wl,--whole-archive", parser, "-Wl,--no-whole-archive",
              "-Wl,--as-needed", *stand_ins, "-lgcc", "-Wl,-soname,libpg_query.so,-z,defs,-z,relro,-z,now,-z,noexecstack,--build-id=sha1")
    notice = f"{tools.root}/usr/share/doc/libpg-query-dev/copyright"
    for source, name in ((os.path.join(tools.folder, "libpg_query.so"), "libpg_query.so"), (notice, "libpg_query.license")):
        subprocess.run(["install", "-m", "644", source, os.path.join(folder, name)], check=True)
    return parser


def pack(folder: str, archive: str) -> None:
    """The same libraries give the same bytes. The archive has no entry for the folder, which keeps its owner and mode."""
    names = sorted(glob.glob("lib*", root_dir=folder))
    subprocess.run(["tar", "-C", folder, "--owner=0", "--group=0", "--numeric-owner", "--mtime=2026-01-01 00:00Z", "-I", "gzip -n",
                    "-cf", archive, *names], check=True)
