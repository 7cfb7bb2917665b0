"""The proof that the sweep's judge can fail, and a race that few of its seeds meet."""

import contextlib
import copy
import dataclasses
import tempfile

from lib.backups import Cluster, folder_backup
from lib.case import case, equal, main
from sweeps.copies.batches import Record
from sweeps.copies.dump import ACL, COMMIT, SCHEMAS, Dump, dump, read_share_positions
from sweeps.copies.groups import move_share_group
from sweeps.copies.history import now_ms
from sweeps.copies.judge import Claim, Moment, judge
from sweeps.copies.past import Transaction
from sweeps.copies.world import World
from sweeps.dice import Dice
from sweeps.runner import Trial

PLAIN, COMPACTED, TYPED = "plain-1", "compacted-2", "typed-3"


def use(history):
    """Returns the tick from which the window of a backup begins."""
    plain, compacted = history.create_with(PLAIN, 2, {}), history.create_with(COMPACTED, 1, {"cleanup.policy": "compact"})
    history.write(history.create(TYPED, "typed").logs[0], keys=[1])
    for log in (*plain.logs, *compacted.logs):
        history.append(log, [Record(key, b"old", (), now_ms()) for key in (b"a", b"b", b"c")])

    producer = history.producer("payments")
    producer.bumps = True
    for commits in (False, True):  # at the offsets 3 and 5
        producer.transaction = Transaction(producer.name, producer.id, logs=plain.logs)
        history.past.transactions.append(producer.transaction)
        for log in plain.logs:
            history.write(log, producer, keys=[1])
        history.end(producer, commits)

    history.commit()
    while not any(kind == ACL for kind, _ in history.past.facts):
        history.change_rights()
    first = history.past.now
    history.append(compacted.logs[0], [Record(b"a", b"new", (), now_ms() + 1000)])
    return first


def cut(log, offset):
    log.records = {at: record for at, record in log.records.items() if at < offset}
    log.stable = log.end = log.reach = offset


def move_commits(seen):
    for topic in seen.topics.values():
        topic.positions = {key: (offset, "another") for key, (offset, _) in topic.positions.items() if key[0] == COMMIT}


def log_of(seen, name):
    return seen.topics[name].logs[0]


def compact_behind_the_end(seen):
    cut(log_of(seen, COMPACTED), 3)
    del log_of(seen, COMPACTED).records[0]


# Each spoils a true dump. The second is what the command may have said to be excused, if anything.
LIES = {
    "a topic is missing": (lambda seen: seen.topics.pop(COMPACTED), COMPACTED),
    "records are missing": (lambda seen: cut(log_of(seen, COMPACTED), 2), COMPACTED),
    "another record is at an offset": (lambda seen: log_of(seen, PLAIN).records.update({1: Record(b"b", b"other", (), 0)}), None),
    "a log has holes": (lambda seen: log_of(seen, PLAIN).records.pop(1), None),
    "keys are in a state that the source never had": (compact_behind_the_end, None),
    "an aborted or open transaction is served": (lambda seen: log_of(seen, PLAIN).hidden.clear(), None),
    "a transaction is torn": (lambda seen: log_of(seen, PLAIN).hidden.add(5), None),
    "a committed transaction is missing": (lambda seen: [log.hidden.add(5) for log in seen.topics[PLAIN].logs], "payments"),
    "a transaction stays open": (lambda seen: setattr(log_of(seen, PLAIN), "stable", 5), None),
    "a setting differs": (lambda seen: seen.topics[PLAIN].settings.update({"retention.ms": "1"}), "retention.ms"),
    "a commit is wrong": (move_commits, None),
    "an ACL is missing": (lambda seen: [seen.facts.pop(key) for key in list(seen.facts) if key[0] == ACL], None),
    "a topic is there that nobody asked for": (lambda seen: seen.topics.update({"extra": seen.topics[PLAIN]}), None),
}


def symptoms(claim, seen):
    return {one.symptom for one in judge(claim, seen)[0]}


@case(seconds=300, needs=())
def the_judge_finds_wrong_answers():
    with tempfile.TemporaryDirectory(prefix="sweep-ottla-") as folder, contextlib.ExitStack() as stack:
        world = World(Trial(Dice(1), folder), stack, set())
        history = world.history_of(world.start_site("main"), "m")
        first = use(history)
        truth, claim = dump(history.site), Claim(history.past, first, history.past.now)
    equal(symptoms(claim, truth), set(), "the differences of a true dump")

    for symptom, (spoil, excuse) in LIES.items():
        spoil(seen := copy.deepcopy(truth))
        equal(symptoms(claim, seen) - {"a commit is beyond the end"}, {symptom}, "the differences")
        said = excuse or f"{PLAIN} {COMPACTED} payments"
        equal(symptom in symptoms(dataclasses.replace(claim, said=said), seen), not excuse, f"whether {symptom!r} fails after {said!r}")

    without_schemas = Dump({name: topic for name, topic in truth.topics.items() if name != SCHEMAS}, truth.facts)
    some_topics = dataclasses.replace(claim, name_of=lambda name: None if name == SCHEMAS else name)
    equal(symptoms(some_topics, without_schemas), {"a value's schema is missing"}, "the differences without the schemas")
    earlier = dataclasses.replace(claim, until=Moment(first, log_of(truth, COMPACTED).records[3].time - 1))
    equal(symptoms(earlier, truth), {"records from after --until are there"}, "the differences at an earlier time")


@case(seconds=300, needs=())
def a_new_topic_does_not_get_the_share_positions_of_its_predecessor():
    """The topic is created again just after the backup has read the share group's position."""
    with tempfile.TemporaryDirectory(prefix="sweep-ottla-") as folder, contextlib.ExitStack() as stack:
        world = World(Trial(Dice(1), folder), stack, set())
        site, target, backup = world.start_site("main"), world.start_site("target"), stack.enter_context(folder_backup())
        source = Cluster(site.address)

        def create_topics(*names):
            for name in names:
                source.create(name)
                source.produce(name, b"1", b"2", b"3")

        def create_again():
            source.delete("jobs")
            create_topics("jobs")

        create_topics("jobs", "kept")
        for name in "jobs", "kept":
            move_share_group(site, "workers", (name, 0), 2)
        with site.gate.interrupting("DescribeConfigs", 0, create_again):
            backup.run("create", "-b", site.gate.address)
        backup.run("restore", "-b", target.address)
        equal({place: offset for place, (offset, _) in read_share_positions(target, "workers").items() if offset >= 0}, {("kept", 0): 2}, "positions")


if __name__ == "__main__":
    main()
