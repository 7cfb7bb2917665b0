"""What CI needs to know about the commit, to choose its share of the slow tests and checks."""
import hashlib
import os
import subprocess
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
DAY = 24 * 3600


def git(*words: str) -> str | None:
    """None: this is no repository, or git cannot say."""
    try:
        got = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return None
    return None if got.returncode else got.stdout.strip()


def commit_hash() -> str | None:
    return git("rev-parse", "HEAD")


def commit_time() -> int:
    """Seconds since 1970. The rotation follows this and not the clock, so a commit's run can be repeated."""
    return int(git("log", "-1", "--format=%ct") or time.time())


def changed_paths() -> set[str]:
    """What differs from the commit $BASE. By default that is the last one that is a day older than HEAD. Empty if the
    history is too short."""
    base = os.environ.get("BASE") or git("rev-list", "-1", f"--before={commit_time() - DAY}", "HEAD")
    return set((base and git("diff", "--name-only", base) or "").splitlines())


def place_of(name: str) -> int:
    return int.from_bytes(hashlib.sha256(name.encode()).digest()[:8], "big")


def rotation_days(costs: dict[str, float], budget: float) -> int:
    """The days in which a third of the budget goes through all names. It is a power of two: when it doubles, each name keeps
    every other one of its days."""
    days = 1
    while days * budget / 3 < sum(costs.values()):
        days *= 2
    return days


def todays_share(costs: dict[str, float], changed: set[str], budget: float) -> list[str]:
    """Chooses names whose costs fit the budget, unless those that are due exceed it.

    Each name is due on one day of the rotation. That day follows from the name alone, so that new names and new costs do not
    move it. What is left of the budget goes to the changed ones and then to the others, in another order each day."""
    today, days = commit_time() // DAY, rotation_days(costs, budget)
    chosen = [name for name in sorted(costs) if place_of(name) % days == today % days]

    left = budget - sum(costs[name] for name in chosen)
    for name in sorted(costs.keys() - chosen, key=lambda name: (name not in changed, place_of(f"{today} {name}"))):
        if costs[name] <= left:
            chosen.append(name)
            left -= costs[name]
    return chosen
