"""The binary wheel: the release, the libraries of SQL and the package for Python, with nothing to compile.

pip puts the program into the environment's bin/, and the libraries into its lib/ottla/, where a program in bin/ looks for them."""
import base64
import glob
import hashlib
import os
import tarfile
import tomllib
import zipfile

from . import contents
from .old_glibc import OLDEST
from .tools import ROOT


def read(path: str) -> bytes:
    with open(path, "rb") as f:
        return f.read()


def sql_files(archive: str) -> dict[str, bytes]:
    with tarfile.open(archive) as tar:
        return {member.name: file.read() for member in tar if (file := tar.extractfile(member))}


def description(listed: contents.Contents, tag: str, licences: list[str]) -> dict[str, str]:
    """The files of .dist-info that say what pyproject.toml says."""
    project = tomllib.loads(read(f"{ROOT}/pyproject.toml").decode())["project"]
    licence = contents.licence_of_all(listed.parts[contents.LINKED] + listed.parts[contents.FOR_SQL])
    fields = ["Metadata-Version: 2.4", f"Name: {project['name']}", f"Version: {listed.version}", f"Summary: {project['description']}",
              f"License-Expression: {licence}", *(f"License-File: {name}" for name in licences),
              f"Requires-Python: {project['requires-python']}", "Description-Content-Type: text/markdown"]  # fmt: skip
    groups = [f"[{group}]\n" + "".join(f"{name} = {target}\n" for name, target in points.items())
              for group, points in project["entry-points"].items()]  # fmt: skip
    return {
        "METADATA": "\n".join(fields) + "\n\n" + read(f"{ROOT}/{project['readme']}").decode(),
        "WHEEL": f"Wheel-Version: 1.0\nGenerator: ottla-tools-dist\nRoot-Is-Purelib: false\nTag: {tag}\n",
        "entry_points.txt": "\n".join(groups),
    }


def record(files: dict[str, bytes], own_name: str) -> bytes:
    def digest(content: bytes) -> str:
        return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")

    lines = [f"{name},sha256={digest(content)},{len(content)}\n" for name, content in files.items()]
    return "".join([*lines, f"{own_name},,\n"]).encode()


def write(program: str, machine: str, folder: str) -> None:
    """program: the release, with its other files beside it."""
    listed = contents.read(program)
    name, tag = f"ottla-{listed.version}", f"py3-none-manylinux_{OLDEST.replace('.', '_')}_{machine}"
    script, info = f"{name}.data/scripts/ottla", f"{name}.dist-info"
    sql = sql_files(f"{program}-sql.tar.gz")

    package = os.path.join(ROOT, "packages", "python")
    files = {path: read(f"{package}/{path}") for path in [*sorted(glob.glob("ottla/*.py", root_dir=package)), "ottla/py.typed"]}
    files[script] = read(program)
    files |= {f"{name}.data/data/lib/ottla/{file}": content for file, content in sql.items()}

    licences = {"LICENSE": read(f"{ROOT}/LICENSE"), "licenses.txt": read(f"{program}.licenses.txt")}
    licences |= {file: content for file, content in sql.items() if file.endswith(".license")}
    files |= {f"{info}/licenses/{file}": content for file, content in licences.items()}
    files[f"{info}/sboms/ottla.spdx.json"] = read(contents.path_of(program))
    files |= {f"{info}/{file}": text.encode() for file, text in description(listed, tag, list(licences)).items()}
    files[f"{info}/RECORD"] = record(files, f"{info}/RECORD")

    with zipfile.ZipFile(os.path.join(folder, f"{name}-{tag}.whl"), "w") as wheel:
        for path, content in files.items():
            entry = zipfile.ZipInfo(path)  # dated 1980, so the same files give the same bytes
            entry.external_attr = (0o100755 if path == script else 0o100644) << 16
            wheel.writestr(entry, content, zipfile.ZIP_DEFLATED)
