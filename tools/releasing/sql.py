"""The release's second file: the libraries of SQL and their licence notices, as an archive.

DuckDB is its makers' build, which is for old systems already. The distribution's libpg_query.so asks for this system's glibc, so its
objects are linked a second time, as the program's are."""
import glob
import os
import shutil
import subprocess

from . import duckdb, hardening, notices, parts
from .tools import ROOT, Tools, pack


def archive_name(machine: str) -> str:
    return f"ottla-{machine}-sql.tar.gz"


def add_engine(machine: str, folder: str) -> parts.Part | None:
    """None: DuckDB or its notices cannot be had."""
    if subprocess.run([os.path.join(ROOT, "tools", "sql-libraries"), folder, machine], check=False).returncode:
        return None
    with open(os.path.join(folder, "libduckdb.version"), encoding="ascii") as f:
        return duckdb.part(f.read().strip())


def gather(tools: Tools, machine: str, stand_ins: list[str], folder: str) -> list[parts.Part]:
    """Fills the folder, and returns the two libraries. Empty: one cannot be had, and there is no folder."""
    archive = tools.find("libpg_query.a")
    engine = add_engine(machine, folder) if archive else None
    if not archive or not engine:
        shutil.rmtree(folder, ignore_errors=True)
        return []

    tools.run("gcc", "-shared", "-s", "-nodefaultlibs", "-o", "libpg_query.so", "-Wl,--whole-archive", archive, "-Wl,--no-whole-archive",
              "-Wl,--as-needed", *stand_ins, "-lgcc", hardening.LINKER, "-Wl,-soname,libpg_query.so,-z,defs,--build-id=sha1")
    parser = parts.of_files([archive], tools.root)
    tools.write("libpg_query.license", notices.of_parts(parser))
    tools.write("libduckdb.license", engine.notice)
    for name in ("libpg_query.so", "libpg_query.license", "libduckdb.license"):
        subprocess.run(["install", "-m", "644", os.path.join(tools.folder, name), folder], check=True)
    return [engine, *parser]


def write_archive(folder: str, archive: str) -> None:
    """The archive has no entry for the folder, which keeps its owner and mode."""
    pack(folder, glob.glob("lib*", root_dir=folder), archive)
