"""What CI needs to know about the commit, to choose its share of the slow tests and checks."""
import hashlib
import itertools
import math
import os
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
DAY = 24 * 3600
GOLDEN_RATIO = (math.sqrt(5) - 1) / 2
CHANGED_PART = 2 / 3  # the share of a budget for what has changed; the rotation comes after it


def git(*words: str) -> str | None:
    """None: this is no repository, or git cannot say."""
    try:
        got = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return None
    return None if got.returncode else got.stdout.strip()


def commit_hash() -> str | None:
    return git("rev-parse", "HEAD")


def commit_seed() -> int:
    """A seed that no other commit uses, and that stays the same when the commit is tested again. 1 outside a repository."""
    return int((commit_hash() or "1")[:7], 16)


def commit_number() -> int:
    """Counts up by one with each commit. A shallow clone cannot count, and takes the seed."""
    is_whole = git("rev-parse", "--is-shallow-repository") == "false"
    return int(git("rev-list", "--count", "HEAD") or 0) if is_whole else commit_seed()


def changed_paths() -> set[str]:
    """What differs from the commit $BASE. By default that is the last one that is a day older than HEAD. Empty if the
    history is too short."""
    committed = int(git("log", "-1", "--format=%ct") or 0)
    base = os.environ.get("BASE") or git("rev-list", "-1", f"--before={committed - DAY}", "HEAD")
    changed = git("diff", "--name-only", base, "--") if base else None
    if changed is None and os.environ.get("BASE"):
        sys.exit(f"BASE={base} names no commit of this clone")
    return set((changed or "").splitlines())


def rotation(costs: dict[str, float], number: int) -> list[str]:
    """All names, in the order of the commit with this number.

    The names lie on a circle, on which each has an arc as long as its cost. Names with the same first two parts are neighbours,
    because they share their set-up. Each commit starts a golden angle after the one before it. The starts of consecutive commits
    thus spread evenly over the circle, however far each of them gets."""
    circle = sorted(costs, key=lambda name: (hashlib.sha256("/".join(name.split("/")[:2]).encode()).digest(), name))
    start = number * GOLDEN_RATIO % 1 * sum(costs.values())
    before = sum(end <= start for end in itertools.accumulate(costs[name] for name in circle))
    return circle[before:] + circle[:before]


def that_fit(names: list[str], costs: dict[str, float], budget: float) -> list[str]:
    """Takes the names in their order, and passes over each that costs more than is left."""
    taken = []
    for name in names:
        if costs[name] <= budget:
            taken.append(name)
            budget -= costs[name]
    return taken


def by_priority(costs: dict[str, float], changed: list[set[str]], budget: float, number: int) -> list[str]:
    """All names: the changed ones while they fit into their part of the budget, then the others in rotation.
    changed: sets of names, the most urgent one first.

    The name at which the rotation starts comes before all others. Otherwise one that needs most of a budget would never run."""
    circle = rotation(costs, number)
    urgent = list(dict.fromkeys([*circle[:1], *(name for names in changed for name in circle if name in names)]))
    return list(dict.fromkeys([*circle[:1], *that_fit(urgent, costs, CHANGED_PART * budget), *circle]))
