"""Which tests run when.

    quick     `make test`: everything that is not slow
    slow      CI runs a share of fixed size: tests whose paths have changed, and the others in rotation
    by hand   only `make test-all`, or when they are named: they take hours together

The cases of a program named *_slow_cases.py are always slow.

Both loops keep their length as tests are added: the share has a budget, and so has the quick tier (check_budget)."""

import os
import sys

from lib.case import ROOT
from runner import times

sys.path.insert(0, os.path.join(ROOT, "tools"))
import revision  # noqa: E402

QUICK_BUDGET = 780  # seconds of processor time, by tests/times; two cores have 1,200 in ten minutes
QUICK_CPU, QUICK_WALL = 3.7, 40  # seconds; a test that takes more is slow
QUICK_FIXTURES = {"broker", "python", "librdkafka"}  # the others start a JVM, or build a client in another language

NODE = ("src/node/", "src/kafka/", "src/base/")
# The paths that a group or program of tests is about, beside its own folder. The first entry that matches counts.
PATHS = {
    "packages": ("packages", "packaging/", "pyproject.toml", "package.json", "tools/releas", "meson.build", "src/cli/run/"),
    "deploy": ("packaging/", "src/cli/manage/", "src/cli/disk/", "src/cli/run/", "src/node/cluster/", "src/node/server/observe/endpoints/"),
    "formats": ("src/data/", "src/base/json/"),
    "web": ("src/services/", "src/client/", "src/data/"),
    "sql": ("src/services/sql/", "src/client/", "src/data/"),
    "connect": ("src/services/connect/", "src/services/collect/", "src/client/"),
    "collect": ("src/services/collect/", "src/cli/collect/", "src/client/", "src/base/io/"),
    "copies": ("src/client/", "src/cli/", *NODE),
    "cli": ("src/cli/", "src/client/"),
    "incidents": ("src/services/alerts/", "src/services/health/", "src/client/admin/", "src/client/diagnosis/", "src/cli/manage/"),
    "manual": ("docs/", "README.md", "src/cli/"),
    "sim": ("src/sim/", *NODE),
    "nodes": ("src/sim/", *NODE),
    "": (*NODE, "spec/", "gen/"),
}
ALWAYS_QUICK = ("sim/nodes", "sim/nodes-clusters", "nodes/planted/texts")
ALWAYS_QUICK += tuple(f"crash/crash-{fault}" for fault in ("clean-cut", "clean-kill", "eio", "nospc", "short", "unplug"))
ALWAYS_SLOW = ("collect/slow", "packages", "connect/faults", "cluster/mixtures", "nodes", "sim/more-nodes", "sim/more-clusters")
ALWAYS_SLOW += ("sim/more-tiering", "sim/more-links")
ALWAYS_SLOW += ("copies/people/a-preview-asks-the-source", "copies/people/routes-need-rights-and-keep-secrets")
ALWAYS_SLOW += tuple(f"connect/{name}" for name in (
    "http/a-server-that-is-away", "objects/s3-that-is-away", "objects/kills-around-the-upload", "objects/kills-under-load", "objects/seaweedfs",
    "people/alerts-for-a-slot", "postgres_copy", "postgres_sink/database-changes-or-is-away",
))  # fmt: skip
ALWAYS_SLOW += ("connect/file/kills-lose-and-cut-nothing",)
ALWAYS_SLOW += ("connect/registry/from-postgresql-to-postgresql",)
ALWAYS_SLOW += ("copies/remote_read_s3",)
LOSSES = tuple(f"server/{name}" for name in ("damaged_files", "election", "followers", "full_disk", "hung_disk", "voter"))
ALWAYS_SLOW += ("server/loops", "sweeps", *LOSSES)
IN_EVERY_SHARE = ("nodes/commit", "server/released", "sweeps/damage/forty-cases", *LOSSES)
BY_HAND = ("apps", "cluster/coordinators", "cluster/migration", "cluster/secured", "sql/engine/declarations-are-those-of-the-header")
BY_HAND += ("cluster/handover/the-previous-release-stops", "cluster/handover/the-previous-release-is-killed")  # they build it

TIMES = times.read(times.RECORDED)


def is_quick(test):
    """A new test is quick until its times are recorded. So is the failure of a program that cannot list its cases."""
    if test.is_among(ALWAYS_QUICK) or test.command[-1] == "--list":
        return True
    if "_slow/" in test.name or test.is_among(ALWAYS_SLOW + BY_HAND) or not QUICK_FIXTURES.issuperset(test.needs):
        return False
    took = TIMES.get(test.name)
    return not took or (took.cpu <= QUICK_CPU and took.wall <= (QUICK_CPU if test.alone else QUICK_WALL))


def cost(test):
    """The seconds of processor time that it takes from a run on two cores."""
    took = TIMES.get(test.name)
    if not took:
        return test.seconds / 6  # a guess from its limit
    if test.alone:
        return 2 * took.wall
    shares_a_jvm = {"reference", "java"}.intersection(test.needs)
    return max(took.cpu, took.wall / (2 if shares_a_jvm else 4), 0.1)


def is_affected(test, changed):
    paths = next(paths for group, paths in PATHS.items() if not group or test.is_among([group]))
    own = "tests/" + test.name.split("/")[0] + "/"
    return any(path.startswith((own, *paths)) for path in changed)


def share_of_slow(tests, seconds):
    """About as many slow tests as two cores run in that time. Says what it leaves out."""
    slow = {t.name: t for t in tests if not is_quick(t) and not t.is_among(BY_HAND + IN_EVERY_SHARE)}
    changed = revision.changed_paths()
    affected = {name for name, test in slow.items() if is_affected(test, changed)}
    chosen = revision.todays_share({name: cost(test) for name, test in slow.items()}, affected, 2 * seconds)

    print(f"{len(chosen)} of {len(slow)} slow tests; changed paths concern {len(affected)}, of which "
          f"{len(affected - set(chosen))} do not fit. `make test-all` runs them all.")
    return [slow[name] for name in chosen] + [t for t in tests if t.is_among(IN_EVERY_SHARE)]


def check_budget(quick):
    """What is wrong with the size of the quick tier, or None."""
    cpu = sum(TIMES[t.name].cpu for t in quick if t.name in TIMES)
    unknown = [t.name for t in quick if t.name not in TIMES]
    if cpu > QUICK_BUDGET:
        return f"the quick tests take {cpu:.0f} s of a processor, more than {QUICK_BUDGET}: make some faster, or lower QUICK_CPU"
    if len(unknown) > len(quick) / 20:
        return f"tests/times lacks {len(unknown)} tests, such as {unknown[0]}: record them with `tests/run --save-times`"
    return None


def longest_first(tests):
    """So that no long test begins when the others have ended."""
    return sorted(tests, key=lambda t: -TIMES[t.name].wall if t.name in TIMES else -t.seconds / 4)
