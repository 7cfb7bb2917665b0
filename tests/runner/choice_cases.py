"""Which tests a commit, a part and a resumed run choose."""

import os
import sys
import tempfile

from lib.case import ROOT, case, check, equal, main
from runner import tiers
from runner.catalog import Test
from runner.progress import Progress, part_of

sys.path.insert(0, os.path.join(ROOT, "tools"))
import revision  # noqa: E402

COSTS = {f"group/program{n // 10}/test{n}": 10.0 for n in range(500)} | {"group/long/test": 900.0}
BUDGET = 1000


def share(number, *changed):
    return revision.that_fit(revision.by_priority(COSTS, changed, BUDGET, number), COSTS, BUDGET)


@case(needs=())
def consecutive_commits_visit_every_test():
    """Even the one that takes nearly all of the budget, and even if each commit changes the same half of the tests."""
    changed = set(list(COSTS)[:250])
    for first in (0, 77, 5000):
        equal(COSTS.keys() - {name for number in range(first, first + 34) for name in share(number, changed)}, set(), "never run")


@case(needs=())
def changed_tests_come_first():
    edited, affected = {"group/program7/test70"}, {name for name in COSTS if "program3/" in name}
    for number in range(20):
        chosen = share(number, edited, affected)
        if chosen[0] != "group/long/test":
            equal(set(chosen[:12]) & (edited | affected), edited | affected, f"the first tests of commit {number}")


@case(needs=())
def parts_have_each_test_once():
    tests = [Test(name, [], 60) for name in tiers.TIMES]
    parts = [part_of(tests, number, 4) for number in (1, 2, 3, 4)]
    equal(sorted(test.name for part in parts for test in part), sorted(tiers.TIMES), "the tests of all parts")

    costs = [sum(map(tiers.cost, part)) for part in parts]
    check(max(costs) < 1.1 * min(costs), f"the parts cost {costs}")


@case(needs=())
def only_a_latest_pass_is_not_run_again():
    names = ("passes", "fails", "is-skipped", "is-interrupted", "fails-later")
    tests = [Test(name, [], 60) for name in names]
    with tempfile.TemporaryDirectory() as build:
        progress = Progress(build)
        progress.append("ok", names)  # in an earlier run
        progress.forget(tests)
        progress.append("ok", ["passes", "fails-later"])
        progress.append("FAIL", ["fails", "fails-later"])
        progress.append("skip", ["is-skipped"])
        equal(list(Progress(build).passed(tests)), ["passes"], "what has passed")


main()
