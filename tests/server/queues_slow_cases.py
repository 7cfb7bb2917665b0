"""Dead letters and back-off of share groups, by raw requests. clients/java and manual/examples_slow have real share consumers."""

import contextlib
import os
import subprocess

from lib import wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.disks import write_marks_of
from lib.nodes import BOTH, Nodes, NodeWithClock
from lib.queues import ACCEPT, AGREES, BACKOFF, BROKER, DLQ, LETTERS, REJECT, RELEASE, TOPIC, Queue, Worker
from lib.records import batch

HOUR = 3600000
POLICY_VIOLATION = 44
TWO_DELIVERIES = {"share.delivery.count.limit": "2"}
UNREPLICATED = {"offsets.topic.replication.factor": 1, "share.coordinator.state.topic.replication.factor": 1,
                "share.coordinator.state.topic.min.isr": 1}
own_node = case(needs=(), seconds=300)


@contextlib.contextmanager
def one_node(settings, topic_settings=None, kind="ottla", release="4.4", start=0):
    """It must stop cleanly, whatever it was doing."""
    with Broker(kind) as broker:
        broker.format(None, "--release-version", release)
        queue = Queue(broker.start().bootstrap, settings, topic_settings)
        queue.reset(start)
        yield broker, queue
        check(broker.stop() or kind == "kafka", "the node has not stopped cleanly")


def start_coordinators(node):
    """While it is the only broker. The group gets an offset in the topic `other`."""
    for words in "topic create other -p 1", "share reset workers -t other --to earliest -x":
        run([ottla_binary(), *words.split(), "-b", node.bootstrap])


def reject_all(queue, values, **fields):
    equal(queue.produce("jobs", values, **fields)["errorCode"], 0, "the error of the jobs")
    with Worker(queue) as worker:
        worker.settle(len(values), REJECT)


def contents(queue):
    """The value of each letter, or why it has none."""
    return [(offset, value or dict(headers)["ottla.dlq.omitted"].decode()) for offset, _, value, headers in queue.letters()]


@case(needs=("java",), seconds=400)
def letters_equal_those_of_kafka():
    def play(kind):
        with one_node({DLQ + "topic.name": "dlq.jobs", **TWO_DELIVERIES}, kind=kind) as (_, queue), Worker(queue) as worker:
            queue.create("dlq.jobs", AGREES)
            queue.fetch("dlq.jobs")
            for first in (0, 3):
                queue.produce("jobs", [(b"k", b"v%d" % n, ()) for n in range(3)])
                worker.take()
                worker.acknowledge(first, [REJECT, ACCEPT, RELEASE])
                worker.settle(1, RELEASE)
                letters = sorted(queue.letters())
                queue.set(LETTERS)
            return letters

    ours = play("ottla")
    equal([letter[:3] for letter in ours], [(0, None, None), (2, None, None), (3, b"k", b"v0"), (5, b"k", b"v2")], "the letters")
    equal(ours, play("kafka"), "the letters of both")


@own_node
def a_copy_keeps_its_headers_but_no_earlier_failure():
    with one_node(LETTERS) as (_, queue):
        queue.create("dlq.jobs", AGREES)
        reject_all(queue, [(b"", None, [("a", b"1"), ("__dlq.errors.group", b"old"), ("a", None), ("ottla.dlq.omitted", b"old")])])

        added = {"topic": b"jobs", "partition": b"0", "offset": b"0", "group": b"workers", "delivery.count": b"1",
                 "message": b"Offset rejected by client."}
        equal(queue.letters(), [(0, b"", None, [("a", b"1"), ("a", None), *((f"__dlq.errors.{k}", v) for k, v in added.items())])], "it")


@own_node
def a_refused_letter_waits_across_a_kill_while_work_goes_on():
    with one_node(LETTERS) as (broker, queue):
        reject_all(queue, [b"poison"])
        broker.wait_for_log("cannot be written to dlq.jobs: it does not exist")
        for _ in range(10):
            queue.produce("jobs", [b"job"] * 500)
        with Worker(queue) as worker:
            worker.settle(5000, ACCEPT)

        broker.kill()
        broker.start()
        queue.create("dlq.jobs")
        queue.produce("jobs", [b"job"])
        with Worker(queue) as worker:
            equal(worker.take(), [(5001, 5001, 1)], "what is left")
            worker.acknowledge(5001, [ACCEPT])
        broker.wait_for_log("does not have errors.deadletterqueue.group.enable=true")
        equal((queue.read("dlq.jobs"), queue.lag()), ([], 1), "the letters and the lag")

        queue.set(AGREES, TOPIC, "dlq.jobs")  # no member is left
        equal(contents(queue), [(0, b"poison")], "the letters")


@own_node
def each_offset_has_a_letter_whatever_its_size():
    too_large = "The record is too large for the dead-letter topic."
    with one_node(LETTERS) as (_, queue):
        queue.create("dlq.jobs", {**AGREES, "max.message.bytes": "2000"})
        reject_all(queue, [b"a", os.urandom(3000), b"b" * 9000, *[b"c"] * 40], codec="gzip")
        equal(contents(queue), [(0, b"a"), (1, too_large), (2, b"b" * 9000), *((n, b"c") for n in range(3, 43))], "the letters")

        queue.set({"compression.type": "uncompressed"}, TOPIC, "dlq.jobs")  # only the append finds this out
        reject_all(queue, [b"b" * 9000, b"d"], codec="gzip")
        equal(contents(queue)[43:], [(43, too_large), (44, b"d")], "the later letters")


@own_node
def a_deleted_record_leaves_a_letter():
    with one_node(LETTERS) as (_, queue):
        reject_all(queue, [b"a"])
        queue.produce("jobs", [b"unread"])
        queue.call("DeleteRecords", 2, topics=[{"name": "jobs", "partitions": [{"partitionIndex": 0, "offset": 2}]}], timeoutMs=20000)
        reject_all(queue, [b"b"])

        queue.set({DLQ + "auto.create.topics.enable": "true"}, BROKER, "")
        equal(contents(queue), [(0, "The record was deleted before it could be copied."), (2, b"b")], "the letters")


@own_node
def a_compacted_record_leaves_a_letter():
    with NodeWithClock({"log.cleaner.backoff.ms": 200}) as node:
        compacted = {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0.01"}
        queue = Queue(node[1].bootstrap, {**LETTERS, **TWO_DELIVERIES}, compacted)
        queue.reset(0)
        queue.create("dlq.jobs", {**AGREES, "cleanup.policy": "compact"})
        queue.produce("jobs", [(b"k", b"poison", ())])

        def is_compacted():
            queue.produce("jobs", [(b"k", b"newer", ())])
            worker.settle(1, ACCEPT)
            return b"poison" not in queue.values("jobs")

        with Worker(queue) as worker:
            worker.settle(2, RELEASE)
            wait_for(lambda: node[1].says("compaction would erase them"), "a warning", 60)
            wait_for(is_compacted, "the cleaner", 90, 0.3)
        queue.set({"cleanup.policy": "delete"}, TOPIC, "dlq.jobs")
        equal(contents(queue), [(0, "The record was deleted before it could be copied.")], "the letters")


@own_node
def commands_keep_the_letters_of_a_restarted_leader():
    with one_node(LETTERS) as (broker, queue):
        def ottla(words, status=0):
            return run([ottla_binary(), *words.split(), "-b", broker.bootstrap], status=status)

        reject_all(queue, [b"a"])
        broker.kill()
        broker.start()
        wait_for(lambda: "1 dead letter cannot" in ottla("share describe workers", None), "the letter to be known", 60)
        for words in ("share reset workers -t jobs --to latest -x", "share delete workers -t jobs", "group delete workers"):
            said = subprocess.run([ottla_binary(), *words.split(), "-b", broker.bootstrap], capture_output=True, text=True, timeout=60, check=False)
            check(said.returncode == 1 and f"unset the group's {DLQ}topic.name" in said.stderr, said)

        queue.create("dlq.jobs", AGREES)
        equal(contents(queue), [(0, b"a")], "the letters, without any member")
        ottla("group delete workers")


@own_node
def no_request_forgets_waiting_letters_even_without_their_leader():
    with Nodes(BOTH, "broker", later=2, release="4.4", **UNREPLICATED) as nodes:
        start_coordinators(nodes[1])
        nodes[2].start()
        nodes.complete()
        queue = Queue(nodes[1].bootstrap, LETTERS, on=[2])
        queue.reset(0)
        reject_all(queue, [b"a"])
        topic_id = queue.call("Metadata", 12, topics=[{"name": "jobs"}])["topics"][0]["topicId"]
        nodes[2].kill()

        starts = [{"topicName": name, "partitions": [{"partitionIndex": 0, "startOffset": 1}]} for name in ("other", "jobs")]
        for api, fields in (("AlterShareGroupOffsets", {"topics": starts}),
                            ("DeleteShareGroupOffsets", {"topics": [{"topicName": "other"}, {"topicName": "jobs"}]}),
                            ("InitializeShareGroupState", {"topics": [{"topicId": topic_id, "partitions": [{"partition": 0, "stateEpoch": 9}]}]}),
                            ("DeleteShareGroupState", {"topics": [{"topicId": topic_id, "partitions": [{"partition": 0}]}]})):
            equal(wire.errors_in(queue.call(api, 0, groupId="workers", **fields)), {POLICY_VIOLATION}, f"the errors of {api}")
        results = queue.call("DeleteGroups", 2, groupsNames=["unknown", "workers"])["results"]
        equal({one["groupId"]: one["errorCode"] for one in results}, {"unknown": 69, "workers": POLICY_VIOLATION}, "the deletions")

        nodes[2].start()
        [group] = queue.ask_coordinator("DescribeShareGroupOffsets", 1, groups=[{"groupId": "workers", "topics": None}])["groups"]
        equal([topic["partitions"][0]["startOffset"] for topic in group["topics"]], [0, 0], "the offsets")
        queue.ask_coordinator("DeleteShareGroupOffsets", 0, groupId="workers", topics=[{"topicName": "other"}])
        queue.create("dlq.jobs", AGREES)
        run([ottla_binary(), "why", "group", "workers", "-b", nodes[1].bootstrap], status=None)  # as the refusal advises
        equal(contents(queue), [(0, b"a")], "the letters")


@own_node
def waiting_letters_are_given_up_with_their_setting_or_their_source():
    with one_node(LETTERS) as (broker, queue):
        reject_all(queue, [b"a"])
        broker.kill()
        broker.start()
        queue.set({DLQ + "topic.name": None})
        queue.reset(1)

        queue.set(LETTERS)
        reject_all(queue, [b"b"])
        queue.call("DeleteTopics", 5, topicNames=["jobs"], timeoutMs=20000)
        broker.wait_for_log("the topic was deleted, with records that waited for a retry (0) or for their dead letter (1)")
        queue.ask_coordinator("DeleteGroups", 2, groupsNames=["workers"])


@own_node
def letters_of_a_group_without_members_need_no_share_coordinator():
    with Nodes("controller", "broker", "broker", later=3, release="4.4", **UNREPLICATED) as nodes:
        start_coordinators(nodes[2])
        nodes[3].start()
        nodes.complete()
        queue = Queue(nodes[3].bootstrap, LETTERS, on=[3])
        queue.create("dlq.jobs", on=[3])
        queue.reset(0)
        reject_all(queue, [b"a"])
        nodes[2].kill()

        queue.set(AGREES, TOPIC, "dlq.jobs")
        wait_for(lambda: queue.values("dlq.jobs") == [b"a"], "the letter", 120, 0.2)


@own_node
def a_letter_that_fails_in_its_own_topic_makes_no_other():
    with one_node({DLQ + "topic.name": "jobs"}, AGREES) as (_, queue):
        queue.set({DLQ + "topic.name.prefix": "j"}, BROKER, "")
        reject_all(queue, [b"a"])
        wait_for(lambda: queue.lag() == 0, "the record to be done")
        equal(queue.values("jobs"), [b"a"], "the topic")


@own_node
def a_retry_that_is_deleted_is_reported_and_stops_nothing():
    with one_node({BACKOFF: str(HOUR)}) as (broker, queue), Worker(queue) as worker:
        queue.produce("jobs", [b"a"])
        worker.settle(1, RELEASE)
        queue.produce("jobs", [b"b"] * 9001)
        queue.call("DeleteRecords", 2, topics=[{"name": "jobs", "partitions": [{"partitionIndex": 0, "offset": 9000}]}], timeoutMs=20000)

        equal(worker.take(), [(9000, 9001, 1)], "the records that are left")
        broker.wait_for_log("(1, up to offset 0). They were deleted while they waited")


@own_node
def markers_and_aborted_records_make_no_letters():
    with one_node({**LETTERS, **TWO_DELIVERIES, "share.isolation.level": "read_committed"}) as (_, queue):
        def insist(api, version, **fields):
            return wait_for(lambda: wire.errors_in(r := queue.call(api, version, **fields)) <= {0} and r, api, 60)

        queue.create("dlq.jobs", AGREES)
        insist("FindCoordinator", 3, keyType=1, key="t")
        made = insist("InitProducerId", 4, transactionalId="t", transactionTimeoutMs=600000)
        me = {"producerId": made["producerId"], "producerEpoch": made["producerEpoch"]}
        for commits in (False, True):
            data = [{"name": "jobs", "partitionData": [{"index": 0, "records": batch([b"a"], attributes=0x10, baseSequence=0, **me)}]}]
            insist("Produce", 12, acks=-1, timeoutMs=20000, transactionalId="t", topicData=data)
            me["producerEpoch"] = insist("EndTxn", 5, transactionalId="t", committed=commits, **me)["producerEpoch"]

        with Worker(queue) as worker:
            worker.settle(2 * 3, RELEASE)
        equal(contents(queue), [(2, b"a")], "the letters")


@own_node
def letters_need_the_feature_the_prefix_and_a_topic():
    with one_node({**LETTERS, **TWO_DELIVERIES}, release="4.3") as (broker, queue), Worker(queue) as worker:
        for topic in ("dlq.jobs", "other"):
            queue.create(topic, AGREES)
        queue.produce("jobs", [b"a"])
        worker.settle(2, RELEASE)
        broker.wait_for_log("failed records are dropped (1, up to offset 0)")

        run([ottla_binary(), "feature", "upgrade", "share.version=2", "-b", broker.bootstrap])
        queue.set({DLQ + "topic.name": "other"})
        reject_all(queue, [b"b"])
        broker.wait_for_log("does not begin with")
        queue.set({DLQ + "topic.name": None})
        equal(queue.letters() + queue.read("other"), [], "the letters")

        queue.set(LETTERS)
        reject_all(queue, [b"c"])
        equal(contents(queue), [(2, b"c")], "the letters")


@own_node
def a_new_leader_writes_the_letters_to_another_broker():
    with Nodes(BOTH, BOTH, BOTH, release="4.4") as nodes:
        queue = Queue(nodes[3].bootstrap, LETTERS, on=[1, 2])
        queue.reset(0)
        reject_all(queue, [b"a", b"b"])
        nodes[1].kill()
        nodes.complete(90)

        queue.create("dlq.jobs", AGREES, on=[3])
        reject_all(queue, [b"c"])
        equal(contents(queue), [(0, b"a"), (1, b"b"), (2, b"c")], "the letters")


@own_node
def back_off_follows_its_entries_and_outlives_the_members():
    with NodeWithClock({}) as node:
        queue = Queue(node[1].bootstrap, {BACKOFF: f"{HOUR},{HOUR},{4 * HOUR}", "share.delivery.count.limit": "9"})
        queue.reset(0)
        queue.produce("jobs", [b"a"])

        for delivery, hours in enumerate((1, 1, 4, 4), 1):
            with Worker(queue) as worker:
                equal(worker.take(), [(0, 0, delivery)], "the delivery")
                worker.acknowledge(0, [RELEASE])
                node.advance(hours * HOUR - HOUR // 2)
                equal(worker.poll(), [], "an early delivery")
            node.advance(HOUR // 2)

        with Worker(queue) as worker:
            equal(worker.take(), [(0, 0, 5)], "the delivery to a member that leaves")
        with Worker(queue) as worker:
            equal(worker.take(), [(0, 0, 6)], "the delivery after that")
            node.advance(60000)
            equal(worker.poll(), [], "a delivery just after the lock has ended")
            queue.set({BACKOFF: "0"})
            equal(worker.take(), [(0, 0, 7)], "the delivery after the change")


@own_node
def a_reset_reaches_a_partition_with_waiting_records():
    with one_node({BACKOFF: str(HOUR)}) as (_, queue):
        queue.produce("jobs", [b"a", b"b"])
        with Worker(queue) as worker:
            worker.take()
            worker.acknowledge(0, [ACCEPT, RELEASE])

        queue.reset(0)
        with Worker(queue) as worker:
            equal(worker.take(), [(0, 1, 1)], "the records after the reset")


def write_singly(queue, count):
    for _ in range(count):
        equal(queue.produce("jobs", [b"x"])["errorCode"], 0, "the error of a job")


def cut_jobs(broker, size):
    """As a power cut does. Only the jobs lose their tail."""
    marks = write_marks_of(broker)
    broker.kill()
    for mark in marks:
        os.unlink(mark)
    os.truncate(os.path.join(broker.data, "jobs-0", f"{0:020}.log"), size)
    broker.start()


def size_of_jobs(broker):
    return os.path.getsize(os.path.join(broker.data, "jobs-0", f"{0:020}.log"))


@own_node
def a_group_that_has_acknowledged_nothing_goes_back_to_a_cut():
    """It has begun at offset 3: after a reset, or because that was the end of the log."""
    for start in 3, -1:
        with one_node({"share.auto.offset.reset": "latest"}, start=start) as (broker, queue):
            write_singly(queue, 1)
            kept = size_of_jobs(broker)
            write_singly(queue, 2)
            with Worker(queue) as worker:
                wait_for(lambda: write_singly(queue, 1) or worker.poll(), "the group to begin", 60)
                cut_jobs(broker, kept)  # a session that ends would release its records, and so write the state

            with Worker(queue) as worker:
                write_singly(queue, 4)
                equal(worker.take()[0][0], 1, "the first record after the cut")


@own_node
def a_group_that_began_at_the_end_stays_there_until_it_acknowledges():
    """Apache Kafka skips to the new end instead. Its start offset is unknown meanwhile in both."""
    with one_node({"share.auto.offset.reset": "latest"}, start=-1) as (broker, queue):
        write_singly(queue, 2)
        with Worker(queue) as worker:
            first = wait_for(lambda: write_singly(queue, 1) or worker.poll(), "the group to begin", 60)[0][0]
            check(first >= 2 and queue.lag() == -1, f"it has begun at {first}, with the lag {queue.lag()}")
            broker.kill()

        for setting, wanted in ("latest", first), ("earliest", 0):
            broker.start()
            queue.fetch("jobs")  # waits for the leader
            queue.set({"share.auto.offset.reset": setting})
            with Worker(queue) as worker:
                write_singly(queue, 1)
                equal(worker.take()[0][0], wanted, f"the first record after a restart, with {setting}")
                broker.kill()
        broker.start()


@own_node
def a_reset_outlives_a_restart_but_not_a_cut():
    """The group does not fetch in between."""
    for kept in 3, 1:
        with one_node({}) as (broker, queue):
            write_singly(queue, kept)
            size = size_of_jobs(broker)
            write_singly(queue, 3 - kept)
            queue.reset(3)

            cut_jobs(broker, size)
            with Worker(queue) as worker:
                write_singly(queue, 4)
                equal(worker.take()[0][0], kept, "the first record")


@own_node
def a_reset_beyond_the_end_is_not_taken_for_lost_records():
    with one_node({}) as (broker, queue):
        write_singly(queue, 2)
        queue.reset(10)
        broker.kill()
        broker.start()
        queue.fetch("jobs")  # waits for the leader

        with Worker(queue) as worker:
            write_singly(queue, 1)
            equal(worker.take()[0][0], 2, "the first record")
            said = broker.wait_for_log("was reset to offset 10, but the log ended at offset 2")
            check("the log was truncated" not in said, said)


if __name__ == "__main__":
    main()
