"""The released versions of ottla, built from this repository's history into build/released."""

import os
import subprocess
import tempfile

from lib.broker import ottla_binary
from lib.case import ROOT, run
from net import Unavailable

COMMITS = ("4d15055", "4f8fa60", "68f5cccf")  # of the formats 1, 2 and 3 (docs/reference/compatibility.md)


def program(commit):
    return os.path.join(os.path.dirname(os.path.abspath(ottla_binary())), "released", f"ottla-{commit}")


def build(commit):
    """Takes a few minutes the first time."""
    if os.path.exists(program(commit)):
        return

    sources = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=False)
    if sources.returncode:
        raise Unavailable(f"this clone lacks commit {commit}: run `git fetch --unshallow`")

    folder = os.path.dirname(program(commit))
    os.makedirs(folder, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder) as tree:
        run(["tar", "x"], stdin=sources.stdout, cwd=tree)
        run(["meson", "setup", "build", "--buildtype=plain", "-Dwerror=false"], cwd=tree, seconds=300)
        run(["ninja", "-C", "build", "ottla"], cwd=tree, seconds=1200)
        os.rename(os.path.join(tree, "build", "ottla"), program(commit))
