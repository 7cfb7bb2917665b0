"""Delayed records, as applications and operators meet them. scheduler_faults_slow_cases.py has the kills."""

import contextlib
import datetime
import json
import os
import subprocess
import time

from lib.broker import ottla_binary
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode, route
from lib.disks import write_marks_of
from lib.records import batch
from lib.scheduler import HOUR, INPUT, LETTERS, SCHEDULER, STATE, TARGET, Application, now_ms, wait_figures
from lib.wire import Connection, errors_in

story = case(seconds=300, needs=["python"])
SMALL = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
         "log.cleaner.backoff.ms": 100}  # fmt: skip


@contextlib.contextmanager
def scheduler(settings=None, target=None, broker=None):
    """The connector `later` is running. target: the configuration of that topic."""
    with ConnectNode({**SMALL, **(broker or {})}) as node:
        node.web.create(TARGET, partitions_count=1, configs=[{"name": name, "value": value} for name, value in (target or {}).items()])
        node.create("later", {**SCHEDULER, **(settings or {})})
        node.wait_running("later")
        yield node, Application(node.bootstrap)


@contextlib.contextmanager
def paused(node):
    node.pause("later")
    node.wait_tasks("later", "PAUSED")
    yield
    node.resume("later")


def header(letter, name):
    [value] = [value for key, value in letter.headers() if key == f"ottla.dlq.{name}"]
    return value.decode()


def fails(node, words, name="later"):
    equal(node.wait_trace(name, words)["state"], "FAILED", f"the task that says {words!r}")


def config_of(node, topic, name):
    return node.web.v3(f"topics/{topic}/configs/{name}")[1]["value"]


@story
def records_come_unchanged_in_order_and_never_early():
    with scheduler(target={"flush.messages": "1"}) as (node, app):
        equal([config_of(node, topic, "flush.messages") for topic in (INPUT, STATE, LETTERS)], ["1"] * 3, "the topics' durability")
        own = [("twice", b"1"), ("key", None), ("twice", b"\xff"), ("null", b"")]
        with paused(node):
            due = now_ms() + 3000
            zone = datetime.timezone(datetime.timedelta(hours=5, minutes=30))
            app.send(b"far", at=due + 50 * 24 * HOUR)
            app.send(b"dated", b"k", at=datetime.datetime.fromtimestamp(due // 1000 + 1, zone).isoformat())
            app.send(None, b"k", own, at=due)
            app.send(b"", None, at=due, id="a")
            app.write(b"\x00past", b"", at=10**11)

        found = app.expect(b"\x00past", None, b"", b"dated")
        wanted = [(b"", []), (b"k", own), (None, [("ottla.schedule.id", b"a")]), (b"k", [])]
        equal([(one.key(), one.headers()[:-1]) for one in found], wanted, "the keys and headers")
        equal(len({dict(one.headers())["ottla.delivery.id"] for one in found}), len(found), "the different ids")
        for one, least in zip(found, (due - 3000, due, due, due // 1000 * 1000 + 1000)):
            check(least <= one.timestamp()[1] <= now_ms(), f"{one.value()} has the timestamp {one.timestamp()}, and was due at {least}")

        wait_figures(node, waiting=1, next_at=due + 50 * 24 * HOUR, late_ms=0, dead_letters=0, lag=0)
        check("waiting: 1 record\nnext: 20" in (said := app.ottla("connector", "describe", "later")), said)
        equal(json.loads(app.ottla("connector", "describe", "later", "--json"))["waiting"], 1, "the number in JSON")

        before = len(app.read(STATE, "read_uncommitted"))
        node.restart("later")
        wait_figures(node, records=0, waiting=1)
        equal(len(app.read(STATE, "read_uncommitted")), before, "the state's records, after idling and a restart")


@story
def records_are_moved_and_cancelled():
    with scheduler({"max.waiting": "3", "delay.ms": str(HOUR)}) as (node, app):
        for name in "abcd":
            app.write(name.encode(), id=name)
        equal(header(app.expect(b"d", topic=LETTERS)[0], "cause"), "too-many", "the cause")

        app.write(b"a moved", id="a", after=0)
        app.expect(b"a moved")
        with paused(node):
            app.send(b"b moved", id="b", after=0)
            for _ in range(25_000):  # more than two rounds lie between the record and its cancellation
                app.send(b"", cancel="unknown")
            app.send(b"not delivered", cancel="b", after=0)
            app.write(b"a again", id="a", after=0)
            wait_figures(node, waiting=2, lag=25_003)
            check("late by: not known" in (said := app.ottla("connector", "describe", "later")), said)
        app.expect(b"a moved", b"a again")
        wait_figures(node, waiting=1, dead_letters=1)


@story
def bad_records_become_letters_that_can_be_replayed():
    with scheduler({"max.delay.ms": str(HOUR)}, {"cleanup.policy": "compact"}) as (node, app):
        app.ottla("config", "set", "topic", TARGET, "max.message.bytes=2000")
        large = os.urandom(3000)
        with paused(node):
            app.send(b"first", b"1", after=0)
            app.send(b"no time", b"2", [("ottla.dlq.reason", b"an earlier one")])
            app.send(b"seconds", b"3", at=int(time.time()))
            app.send(b"far", b"4", after=2 * HOUR)
            app.send(b"no key", after=0)
            app.write(large, b"5", after=0)
            app.write(b"last", b"7", after=0)

        app.expect(b"first", b"last")
        equal(len(app.read(TARGET, "read_uncommitted")), 2, "the records that any consumer sees")
        letters = app.expect(b"no time", b"seconds", b"far", b"no key", large, topic=LETTERS)
        reasons = ["no time", "not seconds", "max.delay.ms", "needs a key", "max.message.bytes"]
        for letter, words in zip(letters, reasons):
            check(words in header(letter, "reason"), header(letter, "reason"))
        equal([header(letter, "topic") for letter in letters], [INPUT] * 3 + [TARGET] * 2, "where a replay goes")
        wait_figures(node, dead_letters=5, waiting=0)
        command = app.ottla("connector", "describe", "later").split("`")[1]
        check("not seconds" in app.ottla(*command.split()[1:]), command)

        app.ottla("config", "set", "topic", TARGET, "max.message.bytes=9000", "cleanup.policy=delete")
        with paused(node):
            node.change("later", {"max.delay.ms": None, "delay.ms": "0"})
            node.expect(200, "POST", f"/api/topics/{LETTERS}/replay", {"execute": True, "topics": [INPUT, TARGET]})
        app.expect(b"first", b"last", b"no key", large, b"no time")
        wait_figures(node, dead_letters=6, waiting=1)


@story
def a_record_is_too_large_even_for_a_letter():
    with scheduler({"delay.ms": "0"}) as (node, app):
        Application(node.bootstrap, {"compression.type": "zstd"}).write(bytes(9 << 20), b"k")
        [letter] = app.expect(None, topic=LETTERS)
        check(header(letter, "omitted") and header(letter, "offset") == "0" and STATE in header(letter, "reason"), letter.headers())

        node.expect(200, "POST", f"/api/topics/{LETTERS}/replay", {"execute": True, "topics": [INPUT]})  # it must not become a tombstone
        app.write(b"next")
        app.expect(b"next")


@story
def the_target_validates_grows_and_is_deleted():
    with scheduler() as (node, app):
        node.expect(200, "POST", "/subjects/jobs-value/versions", {"schemaType": "JSON", "schema": '{"type": "integer"}'})
        app.ottla("config", "set", "topic", TARGET, "ottla.value.validation=schema")
        for value in b"1", b'"two"', b"3":
            app.send(value, after=0)
        app.expect(b"1", b"3")
        app.expect(b'"two"', topic=LETTERS)

        app.ottla("topic", "alter", TARGET, "-p", 5)
        node.web.create("direct", partitions_count=5)
        for n in range(30):
            app.send(b"4", b"key %d" % n, after=0)
            app.send(b"4", b"key %d" % n, topic="direct")
        got, wanted = ({one.key(): one.partition() for one in found if one.key()} for found in (app.wait(32), app.wait(30, "direct")))
        equal(got, wanted, "the keys' partitions")

        due = now_ms() + 1000
        for _ in range(1000):
            app.send(b"5" + b" " * 500, at=due)
        equal({one.partition() for one in app.wait(1032) if len(one) > 1}, set(range(5)), "the partitions of a burst without keys")

        app.ottla("topic", "delete", TARGET)
        app.write(b"6", after=0)
        app.expect(b"6")


@story
def only_committed_input_counts():
    with scheduler() as (node, app):
        other = Application(node.bootstrap, {"transactional.id": "shop", "transaction.timeout.ms": 600_000})
        other.producer.init_transactions(TIMEOUT)
        with paused(node):
            app.write(b"before", id="a", after=0)
            other.producer.begin_transaction()
            other.write(b"aborted", id="a", after=0)
            app.write(b"behind", after=0)
        node.wait_trace("later", "A transaction is open at offset 1")
        app.expect(b"before")

        other.producer.abort_transaction(TIMEOUT)
        other.producer.begin_transaction()
        other.write(b"committed", after=0)
        other.producer.commit_transaction(TIMEOUT)
        app.expect(b"before", b"behind", b"committed")
        wait_for(lambda: "trace" not in node.status("later")["tasks"][0], "the cause to be gone", TIMEOUT)


@story
def the_input_expires_and_the_state_is_compacted():
    with scheduler() as (node, app):
        app.ottla("config", "set", "topic", STATE, "segment.ms=1", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0",
                  "min.compaction.lag.ms=0")
        app.write(b"delivered", after=0)
        app.expect(b"delivered")
        app.write(None, after=HOUR)

        def is_compacted():
            app.write(b"moved", id="a", after=HOUR)
            return all(one.key() != b"n:0" for one in app.read(STATE))

        wait_for(is_compacted, "the delivered record and its tombstone to be gone", TIMEOUT, 0.3)
        app.write(b"kept", id="a", after=5000)
        wait_for(lambda: b"kept" in [one.value() for one in app.read(STATE)], "the record to be taken in", TIMEOUT)
        with paused(node):
            app.write(b"unread", after=0)
            with Connection(node.bootstrap) as connection:
                connection.call("DeleteRecords", 2, topics=[{"name": INPUT, "partitions": [{"partitionIndex": 0, "offset": -1}]}], timeoutMs=9000)

        node.wait_trace("later", "deleted or damaged before they were read")
        app.expect(b"delivered", b"kept")
        check("skipped_at" in wait_figures(node, waiting=1, skipped=1), "the alerts do not learn of the loss")


@story
def the_input_and_the_state_are_deleted():
    with scheduler() as (node, app):
        app.send(b"waits", after=HOUR)
        app.write(b"0", after=0)
        app.expect(b"0")

        app.ottla("topic", "delete", INPUT)
        fails(node, "set on-new-topic=restart")
        wait_figures(node, waiting=1)
        Application(node.bootstrap).write(b"1", after=0)
        node.change("later", {"on-new-topic": "restart"})
        app.expect(b"0", b"1")

        with paused(node):  # `continue`, left over from a restore, must not skip the start of a new topic
            app.ottla("topic", "delete", INPUT)
            node.produce(INPUT, "23", "-H", "ottla.deliver.after.ms=0")
            node.change("later", {"on-new-topic": "continue"})
        app.expect(b"0", b"1", b"2", b"3")
        wait_figures(node, waiting=1)

        app.ottla("topic", "delete", STATE)
        fails(node, "also what it has delivered before")
        app.expect(b"0", b"1", b"2", b"3")
        node.change("later", {"on-new-topic": "restart"})
        app.expect(b"0", b"1", b"2", b"3", b"2", b"3")


@story
def a_deleted_input_raises_no_doubt_about_a_busy_target():
    with scheduler({"on-new-topic": "restart"}) as (node, app):
        app.write(b"1", after=0)
        app.expect(b"1")
        with paused(node):
            node.produce(TARGET, "x" * 110_000)  # more than the check of a copy would read
            app.ottla("topic", "delete", INPUT)
            node.produce(INPUT, "2", "-H", f"ottla.deliver.after.ms={HOUR}")

        wait_figures(node, waiting=1)
        check("copied" not in (said := str(node.status("later"))), said)


@story
def a_state_that_is_deleted_in_a_pause_needs_consent():
    with scheduler() as (node, app):
        app.write(b"1", after=0)
        app.expect(b"1")
        with paused(node):
            app.ottla("topic", "delete", STATE)
        fails(node, "seems to have been deleted")

        node.delete("later")
        node.create("other", SCHEDULER)
        fails(node, "seems to have been deleted", "other")
        app.expect(b"1")

        node.change("other", {"on-new-topic": "restart"})
        node.wait_trace("other", "may come twice")
        app.expect(b"1", b"1")


@story
def an_input_that_is_cut_and_filled_with_equal_records_is_read_again():
    """Only the input loses its tail. The deliveries of equal records at equal offsets have different ids."""
    with scheduler({"delay.ms": "0"}) as (node, app):
        segment, stamp = os.path.join(node.broker.data, f"{INPUT}-0", f"{0:020}.log"), now_ms()

        def write(count):
            writer = Application(node.bootstrap)
            for _ in range(count):
                writer.producer.produce(INPUT, b"x", timestamp=stamp)
                writer.flush()

        write(1)
        kept = os.path.getsize(segment)
        write(2)
        app.wait(3)
        node.pause("later")
        node.wait_tasks("later", "PAUSED")
        marks = write_marks_of(node.broker)
        node.broker.kill()
        for mark in marks:
            os.unlink(mark)
        os.truncate(segment, kept)

        node.start()
        write(3)
        node.resume("later")
        node.wait_trace("later", "truncated at offset 1")
        equal(len({one.headers()[-1] for one in app.expect(*[b"x"] * 6)}), 6, "the different ids")


@story
def a_copy_that_cannot_be_checked_is_named():
    """An earlier version's position has neither tags nor a checksum."""
    with scheduler({"delay.ms": "0", "on-new-topic": "continue"}) as (node, app):
        with paused(node):
            position = {"topic_id": "AAAAAAAAAAAAAAAAAAAAAg", "offset": 2, "epoch": -1, "timestamp": 0, "counter": 0, "letters": 0}
            app.write(json.dumps(position).encode(), b"position", topic=STATE)
            node.produce(INPUT, "123")
        app.expect(b"3")
        node.wait_trace("later", "its records before offset 2 are skipped")


@story
def a_forgotten_transaction_in_the_state_is_aborted():
    """It has the running task's own epoch, so only another epoch ends it."""
    with scheduler({"delay.ms": "0"}, broker={"transaction.partition.verification.enable": "false"}) as (node, app):
        app.write(b"before")
        app.expect(b"before")

        def forget_transaction():
            with Connection(node.bootstrap) as connection:
                answer = connection.call("DescribeProducers", 0, topics=[{"name": STATE, "partitionIndexes": [0]}])
                [own] = answer["topics"][0]["partitions"][0]["activeProducers"]
                if own["currentTxnStartOffset"] >= 0:
                    return False
                ids = {"producerId": own["producerId"], "producerEpoch": own["producerEpoch"], "baseSequence": own["lastSequence"] + 1}
                data = [{"name": STATE, "partitionData": [{"index": 0, "records": batch([(b"n:9", b"x", ())], attributes=0x10, **ids)}]}]
                return errors_in(connection.call("Produce", 9, acks=-1, timeoutMs=20000, transactionalId="lost", topicData=data)) == {0}

        wait_for(forget_transaction, "an open transaction", TIMEOUT)
        app.write(None, b"behind", topic=STATE)
        wait_for(lambda: b"behind" in [one.key() for one in app.read(STATE)], "the abort", TIMEOUT, 0.5)
        app.write(b"after")
        app.expect(b"before", b"after")


@story
def a_new_input_is_not_taken_for_a_copy():
    """Its history tells, whatever the timestamps. The new input is first longer than the old one, and then shorter."""
    with scheduler({"delay.ms": "0"}) as (node, app):
        wanted = []
        for values in "123", "45":
            node.change("later", {"on-new-topic": "continue"})
            app = Application(node.bootstrap)
            app.producer.produce(INPUT, b"0", timestamp=now_ms() + HOUR // 2, headers={"ottla.deliver.at": str(now_ms())})
            wanted.append(b"0")
            app.expect(*wanted)

            with paused(node):
                app.ottla("topic", "delete", INPUT)
                node.produce(INPUT, values)
            wanted += [value.encode() for value in values]
            app.expect(*wanted)


@story
def waiting_records_do_not_change_their_target_in_silence():
    with scheduler() as (node, app):
        app.write(b"waits", after=HOUR)
        wait_figures(node, waiting=1)
        node.create("second", {**SCHEDULER, "topic": "other", "input.topic": INPUT})
        fails(node, "wait for the topic jobs, by the connector later", "second")
        app.write(b"1", after=0)
        app.expect(b"1")

        def update(setting):
            words = [ottla_binary(), "connector", "update", "later", setting, "-b", node.bootstrap]
            return subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT, check=True).stderr

        check(STATE not in (said := update("delay.ms=1")), said)
        check(f"stay in the topic {STATE}" in (said := update("topic=other")), said)
        update(f"input.topic={INPUT}")
        node.wait_trace("later", "waited for the topic jobs now go to other")
        wait_figures(node, waiting=1)


@story
def letters_wait_while_their_topic_refuses_them():
    with scheduler(target={"cleanup.policy": "compact"}) as (node, app):
        app.ottla("config", "set", "topic", LETTERS, "ottla.value.validation=id", "max.message.bytes=100")
        app.send(b"no time", b"1")
        app.send(b"no key", after=0)
        app.write(b"behind", b"2", after=0)
        app.expect(b"behind")

        app.ottla(*node.wait_trace("later", "Dead letters wait")["trace"].partition("Run: ottla ")[2].split()[:5])
        node.restart("later")
        node.wait_trace("later", f"Cannot write to the topic {LETTERS}")
        app.write(b"later", b"3", after=0)
        app.expect(b"behind", b"later")
        wait_figures(node, waiting=0, lag=0, dead_letters=0)

        app.ottla("config", "set", "topic", LETTERS, "max.message.bytes=9000")
        app.expect(b"no time", b"no key", topic=LETTERS)
        equal(len(app.read(TARGET, "read_uncommitted")), 2, "the records that any consumer sees")
        wait_for(lambda: "trace" not in node.status("later")["tasks"][0], "the cause to be gone", TIMEOUT)


@story
def a_letter_that_can_neither_wait_nor_be_written_is_not_lost():
    """The state has room for the record, but not for its letter."""
    with scheduler(target={"cleanup.policy": "compact"}) as (node, app):
        with paused(node):
            app.ottla("config", "set", "topic", STATE, "max.message.bytes=1000")
            app.ottla("config", "set", "topic", LETTERS, "max.message.bytes=100")
            app.send(b"before", b"1", after=0)
            app.send(bytes(620), after=0)
            app.write(b"behind", b"2", after=0)

        app.expect(b"before")
        wait_for(lambda: [one.key() for one in app.read(STATE, "read_uncommitted")].count(b"n:1") > 4, "some retries", TIMEOUT, 0.2)
        equal([one.value() for one in app.read(TARGET, "read_uncommitted")], [b"before", b"behind", b"before"], "what any consumer sees")

        app.ottla("config", "set", "topic", LETTERS, "max.message.bytes=9000")
        app.expect(b"before", b"behind")
        wait_figures(node, waiting=0, dead_letters=1)
        app.expect(bytes(620), topic=LETTERS)


@story
def figures_are_shown_while_the_input_is_stuck_or_unsuitable():
    with scheduler() as (node, app):
        app.write(b"waits", after=HOUR)
        wait_figures(node, waiting=1, lag=0)
        with paused(node):
            app.ottla("config", "set", "topic", STATE, "max.message.bytes=1000")
            app.ottla("config", "set", "topic", LETTERS, "max.message.bytes=100")
            app.write(bytes(800))  # its letter fits into neither
        node.wait_trace("later", f"Cannot write to the topic {LETTERS}")
        wait_figures(node, lag=1)

        app.ottla("topic", "alter", INPUT, "-p", 2)
        fails(node, "has 2 partitions")
        wait_for(lambda: wait_figures(node, waiting=1).get("lag") is None, "figures without a lag", TIMEOUT, 0.2)


@story
def a_misspelled_header_does_not_get_the_default_delay():
    with scheduler({"delay.ms": "0"}) as (_, app):
        app.write(b"early", headers=[("ottla.deliver.after", str(HOUR))])
        equal(header(app.expect(b"early", topic=LETTERS)[0], "cause"), "bad-time", "the cause")


@story
def records_that_compress_well():
    with scheduler({"delay.ms": "0"}) as (node, app):
        packing = Application(node.bootstrap, {"compression.type": "zstd", "message.max.bytes": 400 << 20})
        with paused(node):
            app.write(b"before")
            packing.write(bytes(257 << 20))
            packing.write(bytes(2 << 20))
            app.write(b"behind")

        check([one.value() for one in app.wait(3)] == [b"before", bytes(2 << 20), b"behind"], "other records have come")
        [letter] = app.expect(None, topic=LETTERS)
        check(header(letter, "omitted") and (header(letter, "cause"), header(letter, "offset")) == ("too-large", "1"), letter.headers())


@story
def wrong_settings_and_topics_are_refused():
    with ConnectNode(SMALL) as node:
        app = Application(node.bootstrap)
        router = {"transforms": "a", "transforms.a.type": "TimestampRouter"}
        for key, wrong in (("input.topic", {"input.topic": TARGET}), ("input.topic", {"topic": "a.dlq", "input.topic": "a"}),
                           ("input.topic", {"topic": "t" * 240}), ("input.topic", {"input.topic": "__ottla_connect_configs"}),
                           ("delay.ms", {"delay.ms": "2", "max.delay.ms": "1"}), ("topic", {"topic": ""}), ("transforms", router)):  # fmt: skip
            equal(list(node.problems({**SCHEDULER, **wrong})), [key], f"the problems of {wrong}")
        equal(list(node.warnings({**SCHEDULER, "value.converter": "StringConverter"})), ["value.converter"], "the warnings")

        node.web.create(INPUT, partitions_count=3)
        node.produce(STATE, ["somebody else's"])
        node.create("later", SCHEDULER)
        app.ottla(*node.wait_failed("later").partition("Run: ottla ")[2].split())
        node.restart("later")
        fails(node, "has 3 partitions")

        app.ottla("topic", "delete", INPUT)
        node.restart("later")
        fails(node, "Choose another input.topic")
        app.expect(b"somebody else's", topic=STATE)

        app.ottla("topic", "delete", STATE)
        node.change("later", {"on-new-topic": "restart"})
        app.write(b"1", after=0)
        app.expect(b"1")
        app.write(b"stray", b"k", topic=STATE)
        node.wait_trace("later", "which are ignored")
        app.write(b"2", after=0)
        app.expect(b"1", b"2")

        node.stop("later")
        check("has no offsets" in node.expect(400, "DELETE", route("later", "/offsets"))["message"], "a reset that would do nothing")


@case(seconds=300, needs=["python", "browser"])
def the_console_shows_what_waits_and_what_has_failed():
    with scheduler() as (node, app):
        app.send(b"one", after=HOUR)
        app.send(b"two", after=HOUR)
        app.write(b"no time")
        node.web.browse("connectors", "scheduler")


if __name__ == "__main__":
    main()
