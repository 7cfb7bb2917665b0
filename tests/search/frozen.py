"""A copy of the program and of the tests that stays as it is while somebody works on the checkout."""

import glob
import hashlib
import os
import shutil
import subprocess

from lib.open_failures import ROOT


def git(*words: str) -> str:
    return subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=True).stdout


def folder_for(build: str) -> str:
    """The same program with the same sweeps has the same folder, and so continues its search after a commit that changes neither."""
    digest = hashlib.sha256()
    sweeps = git("ls-files", "-z", "--cached", "--others", "--exclude-standard", "tests/sweeps", "tests/lib", "spec").split("\0")
    for path in os.path.join(build, "ottla"), *(os.path.join(ROOT, name) for name in sorted(sweeps)):
        if os.path.isfile(path):
            with open(path, "rb") as file:
                digest.update(file.read())
    return os.path.join(build, "search", digest.hexdigest()[:12])


def freeze(build: str, tree: str) -> None:
    """Makes `tree` a clone with the checkout's changes, and with the program in its folder build."""
    unfinished = f"{tree}.new"
    shutil.rmtree(unfinished, ignore_errors=True)
    git("clone", "--quiet", "--shared", "--no-checkout", ROOT, unfinished)
    git("-C", unfinished, "reset", "--quiet", git("rev-parse", "HEAD").strip())
    for path in git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0"):
        if os.path.isfile(os.path.join(ROOT, path)):
            os.makedirs(os.path.dirname(os.path.join(unfinished, path)), exist_ok=True)
            shutil.copy(os.path.join(ROOT, path), os.path.join(unfinished, path), follow_symlinks=False)

    os.mkdir(os.path.join(unfinished, "build"))
    for path in glob.glob(os.path.join(glob.escape(build), "ottla")) + glob.glob(os.path.join(glob.escape(build), "ottla.debug")):
        shutil.copy(path, os.path.join(unfinished, "build"))
    if os.path.isdir(os.path.join(build, "sql")):
        os.symlink(os.path.join(build, "sql"), os.path.join(unfinished, "build", "sql"))
    os.rename(unfinished, tree)
