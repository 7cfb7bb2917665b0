"""The lines of tests/open-failures. Whatever fails by chance prints its line, so that it can be kept until it is fixed."""

import fcntl
import os
import re
import subprocess

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PATH = os.path.join(ROOT, "tests", "open-failures")
HEADING = "for tests/open-failures: "
SYMPTOM_WIDTH = 200


def commit() -> str:
    """The checkout's commit. A + after it says that sources or tests have changed since."""

    def git(*words: str) -> str:
        try:
            return subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()
        except FileNotFoundError:
            return ""

    changes = git("status", "--porcelain", "--", "src", "spec", "gen", "tests", ":!tests/open-failures")
    return (git("rev-parse", "--short=9", "HEAD") or "unknown") + ("+" if changes else "")


def line(command: str, symptom: str, at: str | None = None) -> str:
    """at: the commit, if it is not the checkout's."""
    return f"{at or commit()}  {command}  # {' '.join(symptom.split())[:SYMPTOM_WIDTH]}"


def printed_in(output: str) -> list[str]:
    """The lines that a run has printed after HEADING."""
    return list(dict.fromkeys(re.findall(f"{re.escape(HEADING)}(.*)", output)))


def add(new: str, path: str = PATH) -> None:
    with open(path, "a+", encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.seek(0)
        if new not in file.read().splitlines():
            print(new, file=file)
