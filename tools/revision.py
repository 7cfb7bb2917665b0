"""What CI needs to know about the commit, to choose its share of the slow tests and checks."""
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


def todays_share(costs: dict[str, float], changed: set[str], budget: float) -> list[str]:
    """Chooses names whose costs fit the budget.

    All names form a ring, and each day takes the next third of a budget from it, so each has its turn. What is left of
    the budget goes to the changed ones, and then to those that follow in the ring."""
    ring, place = [], 0.0
    for name in sorted(costs):
        ring.append((place, name))
        place += costs[name]
    start = commit_time() // DAY * (budget / 3) % (place or 1)
    ahead = sorted(((at - start) % place, name) for at, name in ring)

    chosen = [name for distance, name in ahead if distance < budget / 3]
    left = budget - sum(costs[name] for name in chosen)
    for _, name in sorted(ahead[len(chosen):], key=lambda entry: entry[1] not in changed):
        if costs[name] <= left:
            chosen.append(name)
            left -= costs[name]
    return chosen
