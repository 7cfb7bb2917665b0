"""The proof that the sweep's judge can fail, and the stories that need the previous release."""

import copy
import os
import sys
import tempfile
import types

from lib.case import ROOT, Skip, case, check, equal, main
from sweeps import runner
from sweeps.damage import sweep
from sweeps.damage.reading import Reader, Wrong
from sweeps.damage.told import ABORTED, COMMITTED, Log, Record, Transaction
from sweeps.dice import Dice

sys.path += [os.path.join(ROOT, "tests", "cluster"), os.path.join(ROOT, "tools")]
import released  # noqa: E402
import revision  # noqa: E402


def mislead(told):
    """Changes what the clients believe, in one way for each topic. Returns the symptoms that must follow."""
    logs = told.logs
    logs["plain"].records[5] = logs["plain"].records[5]._replace(value=b"never written")
    logs["trimmed"].start += 1
    logs["flushed"].epochs[0] = 99
    told.offsets["retired", "plain"] += 1

    committed = next(at for at in logs["txn"].transactions if logs["txn"].state_at(at) == COMMITTED)
    logs["txn"].transactions[committed] = Transaction(None, ABORTED)
    replaced = min(logs["compacted"].records.keys() - logs["compacted"].last_offsets().values())
    logs["compacted"].records[replaced] = logs["compacted"].records[replaced]._replace(key=b"unique", value=b"needed")
    return {
        "plain": "another record is at an offset",
        "trimmed": "deleted records are back",
        "flushed": "a record has another leader epoch",
        "__consumer_offsets": "committed offsets are wrong",
        "txn": "an aborted or open record is served",
        "compacted": "records are missing",
    }


@case(seconds=600, needs=())
def the_judge_finds_wrong_answers():
    with tempfile.TemporaryDirectory(prefix="sweep-ottla-") as folder, sweep.prepare(folder) as used:
        told = copy.deepcopy(used.told)
        wanted = mislead(told)
        dice = Dice(1, {"story": "outage", "halt": "stop", "delete-records": "no", "upgrading": "no"})
        trial = runner.run_trial("damage", used._replace(told=told), dice, os.path.join(folder, "case"), keep=None)
        equal({finding.subject: finding.symptom for finding in trial.findings}, wanted, "the findings")


@case(needs=())
def replicas_may_have_the_true_or_the_flipped_epoch():
    log, record = Log("plain", "", {}, epochs={7: 11}, flipped_epochs={7: 9}), Record(b"key", b"value", 1)
    log.add(7, record)

    def is_accepted(epoch):
        try:
            Reader.check_record(types.SimpleNamespace(log=log), 7, record, epoch, False, "a fetch")
        except Wrong:
            return False
        return True

    equal([is_accepted(epoch) for epoch in (9, 11, 9, 10)], [True, True, True, False], "the epochs that are accepted")


@case(seconds=2400, needs=())
def with_the_previous_release():
    """A new clone has not built it, so the sweep of each commit goes without."""
    try:
        released.build(sweep.PREVIOUS_RELEASE)
    except released.Unavailable as e:
        raise Skip(str(e)) from None
    for fixed in ({"story": "downgrade"}, {"upgrading": "yes"}):
        check(runner.sweep("damage", revision.commit_seed(), minutes=5, cases=12, fixed=fixed), "the sweep has found a fault")


if __name__ == "__main__":
    main()
