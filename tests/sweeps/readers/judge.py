"""Each record of the surviving log is delivered, or the reader has stopped and named the cause. It is pure."""

import collections
import re

from sweeps.readers.reader import FORK, NEW_TOPIC, REWOUND

CUT = r"truncated|no longer exist|has lost|(other|different) records"
# A reader whose position has gone back with the log sees only that its target is ahead.
CAUSES = {FORK: CUT, REWOUND: rf"{CUT}|exists", NEW_TOPIC: rf"{CUT}|created again|(another|the) id|[Uu]nknown topic"}


def judge_stop(failure, event, may_stop):
    """(symptom, detail) of each fault."""
    if event not in may_stop:
        yield "stops although it could go on", failure
    elif not re.search(CAUSES[event], failure):
        yield "stops without naming the cause", failure


def judge_deliveries(delivered, wanted, once, has_stopped, before_commit=None):
    """wanted: the names of the surviving records, in their order. once: those that must not come twice.
    A reader that has stopped may lack the last records, but none before one that it has delivered.
    before_commit: {name: how often it had come when it was committed}. Only later deliveries of those are repeats."""
    counts = collections.Counter(delivered)
    missing = [name for name in wanted if not counts[name]]
    passed = [name for name in missing if any(counts[later] and later.startswith("new") for later in wanted[wanted.index(name) :])]
    if missing and not has_stopped:
        yield "skips records" if counts[wanted[-1]] else "makes no progress", f"{len(missing)} of {len(wanted)} are missing, from {missing[0]} on"
    elif passed:
        yield "skips records before it stops", f"{len(passed)} of {len(wanted)}, from {passed[0]} on"

    if repeated := [name for name in once if counts[name] > (before_commit or {}).get(name, 1)]:
        yield "repeats records", f"{len(repeated)}, from {repeated[0]} on"
