"""What pip calls to build ottla: meson-python. If the build fails, this adds the command that installs the missing system packages.

The build is tried first, because a library may be there without its package."""

from __future__ import annotations

import importlib
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

PACKAGES = Path(__file__).resolve().parents[3] / "packages.txt"
NOT_FOR_WHEELS = {"meson", "ninja-build", "python3", "libcmocka-dev"}  # pip brings the first three, and builds no unit tests


def needed_packages() -> list[str]:
    section = PACKAGES.read_text(encoding="utf-8").partition("\n[build]\n")[2].partition("\n[")[0]
    names = (line.partition("#")[0].strip() for line in section.splitlines())
    return [name for name in names if name and name not in NOT_FOR_WHEELS]


def advice() -> str:
    """What to install; empty if nothing is missing."""
    needed = needed_packages()
    if not shutil.which("dpkg-query"):
        return f"pip builds ottla on Debian and Ubuntu, where it needs these packages:\n\n    {' '.join(needed)}\n"

    query = ["dpkg-query", "-W", "-f", "${Package} ${db:Status-Status}\n", *needed]
    states = subprocess.run(query, capture_output=True, text=True, check=False).stdout.splitlines()
    missing = [name for name in needed if f"{name} installed" not in states]
    if not missing:
        return ""

    apt = "sudo apt-get" if os.geteuid() else "apt-get"
    return f"ottla's build needs packages that are missing. Run this, then pip again:\n\n    {apt} update && {apt} install -y {' '.join(missing)}\n"


def build_wheel(*args: Any, **kwargs: Any) -> str:
    try:
        return str(importlib.import_module("mesonpy").build_wheel(*args, **kwargs))
    except SystemExit:  # how meson-python reports a failed build
        sys.stdout.flush()  # the advice must come last
        print(f"\n{advice()}", file=sys.stderr)
        raise


def __getattr__(name: str) -> Any:
    """The other hooks of PEP 517 are meson-python's own."""
    return getattr(importlib.import_module("mesonpy"), name)
