"""CI's share of the slow tests: which ones a commit runs first, and what it has left out."""

import collections
import os
import sys

from lib.case import ROOT
from runner import lists, tiers

sys.path.insert(0, os.path.join(ROOT, "tools"))
import revision  # noqa: E402

NODE = ("src/node/", "src/kafka/", "src/base/")
# The paths that a group or program of tests is about, beside its own folder. The first entry that matches counts.
PATHS = {
    "packages": ("packages", "packaging/", "pyproject.toml", "package.json", "tools/releas", "meson.build", "src/cli/run/"),
    "deploy": ("packaging/", "src/cli/manage/", "src/cli/disk/", "src/cli/run/", "src/node/cluster/", "src/node/server/observe/endpoints/"),
    "formats": ("src/data/", "src/base/json/"),
    "web/keycloak_slow": ("src/services/host/oidc/", "src/kafka/security/", "docs/guides/security/keycloak.md", "tests/lib/keycloak.py"),
    "web": ("src/services/", "src/client/", "src/data/"),
    "sql": ("src/services/sql/", "src/client/", "src/data/"),
    "connect": ("src/services/connect/", "src/services/collect/", "src/client/"),
    "postgres18": ("src/services/connect/", "tests/lib/postgres.py"),
    "collect": ("src/services/collect/", "src/cli/collect/", "src/client/", "src/base/io/"),
    "copies": ("src/client/", "src/cli/", *NODE),
    "cli": ("src/cli/", "src/client/"),
    "incidents": ("src/services/alerts/", "src/services/health/", "src/client/", "src/cli/manage/"),
    "manual": ("docs/", "README.md", "src/cli/"),
    "sim": ("src/sim/", *NODE),
    "nodes": ("src/sim/", *NODE),
    "": (*NODE, "spec/", "gen/"),
}


def is_edited(test, changed):
    """Has the test's own file changed?"""
    return any(os.path.relpath(word, ROOT) in changed for word in test.command if word.startswith(ROOT))


def is_affected(test, changed):
    paths = next(paths for group, paths in PATHS.items() if not group or test.is_among([group]))
    own = "tests/" + test.name.split("/")[0] + "/"
    return any(path.startswith((own, *paths)) for path in changed)


class Share:
    """tests: the slow tests that CI does not run anyway, the most urgent first. The run starts as many as it has time for."""

    def __init__(self, tests, seconds):
        required = lists.read_names("required")
        slow = {t.name: t for t in tests if not tiers.is_quick(t) and not t.is_among(required)}
        changed = revision.changed_paths()
        edited = {name for name, test in slow.items() if is_edited(test, changed)}
        self.count, self.affected = len(slow), edited | {name for name, test in slow.items() if is_affected(test, changed)}

        cores = len(os.sched_getaffinity(0))
        costs, budget = {name: tiers.cost(test, cores) for name, test in slow.items()}, seconds * cores
        order = revision.by_priority(costs, [edited, self.affected], budget, revision.commit_number())

        # The run reserves time for each test that must run alone, so it gets only those whose turn would come.
        planned = set(revision.that_fit(order, costs, budget))
        self.tests = [slow[name] for name in order if name in planned or not slow[name].alone]
        self.unplanned = [name for name in order if name not in planned and slow[name].alone]

    def describe(self, without_time):
        """without_time: the names of the tests that the run has not started."""
        left_out = [*self.unplanned, *without_time]
        programs = collections.Counter("/".join(name.split("/")[:2]) for name in left_out)
        return (
            f"left out for lack of time: {len(left_out)} of {self.count} slow tests, among them "
            f"{len(self.affected.intersection(left_out))} of the {len(self.affected)} that changed paths concern. "
            f"`make test-all` runs them all.\n    {', '.join(f'{name} ({count})' for name, count in sorted(programs.items()))}"
        )
