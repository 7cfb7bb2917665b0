"""How `tests/run --all` is split into parts, and how it continues after an interruption."""

import collections
import os
import sys

from lib.case import ROOT
from runner import tiers

sys.path.insert(0, os.path.join(ROOT, "tools"))
import revision  # noqa: E402


def part_of(tests, number, count):
    """One of `count` parts that take about equally long; number counts from 1. A program's tests stay together, since they share
    their set-up. The parts follow from tests/times, so each machine computes the same ones."""
    programs = collections.defaultdict(list)
    for test in tests:
        programs["/".join(test.name.split("/")[:2])].append(test)

    parts, costs = [[] for _ in range(count)], [0.0] * count
    for cost, name in sorted(((sum(map(tiers.cost, some)), name) for name, some in programs.items()), reverse=True):
        cheapest = costs.index(min(costs))
        parts[cheapest] += programs[name]
        costs[cheapest] += cost
    return parts[number - 1]


class Progress:
    """The file build/test-progress. A line is appended when a test ends: its result, the commit, and its name."""

    def __init__(self, build):
        self.path = os.path.join(build, "test-progress")
        self.commit = revision.git("describe", "--always", "--dirty", "--exclude=*") or "unknown"

    def append(self, result, names):
        with open(self.path, "a", encoding="utf-8") as file:
            file.writelines(f"{result}\t{self.commit}\t{name}\n" for name in names)

    def forget(self, tests):
        self.append("due", (test.name for test in tests))

    def passed(self, tests):
        """{name: commit} of those whose latest run has passed."""
        if not os.path.exists(self.path):
            return {}
        with open(self.path, encoding="utf-8") as file:
            rows = [row for line in file if len(row := line.rstrip("\n").split("\t")) == 3]
        latest = {name: commit if result == "ok" else None for result, commit, name in rows}
        return {test.name: latest[test.name] for test in tests if latest.get(test.name)}
