"""Links with several nodes, many topics and groups, and Apache Kafka as the source."""

import concurrent.futures
import contextlib
import importlib
import os
import signal

from lib import records, wire
from lib.backups import SECURED
from lib.broker import reference
from lib.case import case, check, equal, main, run, wait_for
from lib.links import POLICY_VIOLATION, VERBS, Cluster, clusters
from lib.nodes import BOTH
from lib.old_kafka import OldKafka

THREE = (BOTH,) * 3
QUICK_FENCING = {"broker_session_timeout_ms": 3000, "broker_heartbeat_interval_ms": 300}


def group_at(cluster, wanted):
    """A group whose coordinator is wanted(node)."""
    return next(group for group in (f"g{i}" for i in range(100)) if wanted(cluster.coordinator(group)))


@case(300, needs=())
def another_broker_drives_when_the_driver_dies():
    with clusters(target=THREE, **QUICK_FENCING) as (a, b):
        a.create_topic("t", 3)
        a.produce("t", [b"x"] * 10)
        groups = [f"g{i}" for i in range(9)]
        for group in groups:
            a.commit(group, "t", 5)
        b.do("create", source=a.bootstrap)
        equal([b.link(node=node)["state"] for node in b.all], ["running"] * 3, "what the brokers know at once")
        b.await_synced()
        equal([b.committed(group, "t") for group in groups], [5] * 9, "commits at all coordinators")
        b.in_sync(b[1], "__consumer_offsets", 3)

        driver = b[b.link()["driver"]]
        driver.kill()
        a.create_topic("later")
        for group in groups:
            a.commit(group, "t", 2)
        for group in groups:
            b.await_commit(group, "t", 2)
        check(b.link()["driver"] not in (-1, driver.id), "the driver is the dead broker")

        driver.start()
        b.complete()
        b.await_state("later", "following")
        b.await_synced()

        # A failover needs neither the source nor the driver.
        a[1].kill()
        driver = b[b.link()["driver"]]
        driver.kill()
        b.do("failover")
        equal(b.produce("t", [b"own"]), 10, "the first offset after the failover")


@case(300, needs=())
def a_silent_broker_of_the_source_holds_up_only_its_own_groups():
    with Cluster("controller", "broker", "broker", "broker", broker_session_timeout_ms=600000) as a, Cluster() as b:
        a.create_topic("t", 3)
        for partition in range(3):
            a.produce("t", [b"x"] * 10, partition)
        silent = a[2]
        partition = next(p for p in range(3) if a.leader("t", p) is not silent)
        theirs, other = group_at(a, lambda node: node is silent), group_at(a, lambda node: node is not silent)
        a.commit(theirs, "t", 4, partition)
        b.do("create", source=silent.bootstrap)
        b.await_synced()

        # A commit needs all replicas, so it is made first. The link must find the other brokers after a restart.
        b.do("pause")
        a.commit(other, "t", 7, partition)
        b[1].kill()
        silent.freeze()
        a.absent.add(silent.id)
        b[1].start()
        b.complete()
        b.do("resume")
        b.await_commit(other, "t", 7, partition)
        a.configure("t", retention_ms=987654321)
        wait_for(lambda: b.configs("t")["retention.ms"] == "987654321", "the configuration", 60)

        wait_for(lambda: "broker 2" in (b.link()["error"] or ""), "the link to name the silent broker", 60)
        equal(b.link()["syncedAgoMs"], -1, "the time of the last complete round")
        check(b.verb("promote", timeoutMs=3000)["errorCode"], "a promotion without one broker succeeds")

        # The driver waits for that broker, but the node does not.
        b[1].process.terminate()
        equal(b[1].ended(), 0, "the exit status of a stop")
        b[1].start()
        b.complete()
        silent.signal(signal.SIGCONT)
        b.await_synced()
        b.do("promote")
        equal(b.committed(theirs, "t", partition), 4, "the commit at the silent broker")


@case(600, needs=())
def thousands_of_topics_and_groups():
    topics, groups = [f"t{i}" for i in range(2000)], [f"g{i}" for i in range(5000)]
    with clusters() as (a, b):
        asked = [{"name": topic, "numPartitions": 1, "replicationFactor": 1} for topic in topics]
        equal(wire.errors_in(a.ask("CreateTopics", 7, topics=asked, timeoutMs=60000)), {0}, "creating topics")
        a.produce("t1999", [b"x"] * 3)
        for group in groups[:20]:
            a.coordinator(group)
        with wire.Connection(a.bootstrap, seconds=60) as c:
            commit = lambda topic, offset: {"name": topic, "partitions": [{"committedOffset": offset}]}
            for group in groups:
                equal(wire.errors_in(c.call("OffsetCommit", 8, groupId=group, topics=[commit("t1999", 2)])), {0}, "a commit")
            c.call("OffsetCommit", 8, groupId="wide", topics=[commit(topic, 0) for topic in topics])

        b.do("create", source=a.bootstrap)
        equal(len(b.do("promote", timeoutMs=80000)["topics"]), len(topics), "promoted topics")
        equal(len(b.commits("wide")), len(topics), "the commits of one group")
        answer = b.ask("OffsetFetch", 8, groups=[{"groupId": group, "topics": None} for group in groups])
        offsets = [p["committedOffset"] for g in answer["groups"] for t in g["topics"] for p in t["partitions"]]
        equal(offsets, [2] * len(groups), "the commits of all groups")


@case(200, needs=())
def commits_follow_a_mirror_that_catches_up_and_one_that_starts_over():
    with clusters() as (a, b):
        a.create_topic("t")
        for _ in range(40):
            a.produce("t", [bytes(500000)])
        a.commit("g", "t", 40, epoch=0)
        b.do("create", source=a.bootstrap, throttle=1000)
        wait_for(lambda: b.committed("g", "t") is not None, "a commit", 60)
        check(b.committed("g", "t") <= b.offset("t") < 40, "the commit is beyond the mirror, or nothing is held back")
        answer = b.verb("promote", timeoutMs=1000)
        check(answer["errorCode"] and b.link()["state"] == "running", f"a promotion of a mirror that is behind: {answer}")
        b.do("alter", throttle=0)
        b.await_commit("g", "t", 40)

        # The source forgets the group together with the topic.
        a.delete_topic("t")
        b.await_state("t", "stopped")
        equal(b.verb("resume", force=True)["errorCode"], POLICY_VIOLATION, "resuming without a topic")
        equal(b.verb("promote")["errorCode"], POLICY_VIOLATION, "promoting a stopped mirror")
        a.create_topic("t")
        a.produce("t", [b"new"] * 50)
        a.commit("new", "t", 30)
        answer = b.verb("resume")
        equal((answer["needsForce"], answer["topics"][0]["cutRecords"], b.commits("new")), (True, 40, {}), "the preview")
        b.do("resume", force=True)
        b.await_commit("new", "t", 30)
        equal((b.values("t"), b.committed("g", "t")), ([b"new"] * 50, None), "the mirror, and the forgotten group")


@case(200, needs=())
def a_commit_that_was_held_back_ends_where_the_mirror_ends():
    with clusters() as (a, b):
        a.create_topic("t")
        for _ in range(80):
            a.produce("t", [bytes(500000)])
        a.commit("g", "t", 80)
        b.do("create", source=a.bootstrap, throttle=2000000)
        first = wait_for(lambda: b.committed("g", "t"), "a commit", 60)
        wait_for(lambda: b.offset("t") > first, "the mirror to grow", 60)
        a[1].kill()
        wait_for(lambda: b.link()["error"] and b.committed("g", "t") == b.offset("t"), "the commit to be at the end", 60)


@case(200, needs=())
def a_node_stops_while_verbs_wait():
    with clusters() as (a, b), contextlib.ExitStack() as connections:
        a.create_topic("t")
        b.do("create", source=a.bootstrap)
        b.await_synced()
        a[1].freeze()
        for verb in "promote", "reverse", "promote":
            connections.enter_context(wire.Connection(b.bootstrap)).send("AlterLink", 0, name="dr", verb=VERBS.index(verb))
        equal(b.link()["state"], "running", "the link while they wait")

        b[1].process.terminate()
        equal(b[1].ended(), 0, "the exit status of a stop")
        b[1].start()
        b.complete()
        equal(b.link()["state"], "running", "the link afterwards")


def librdkafka():
    """Only cases that need "python" have it."""
    return importlib.import_module("confluent_kafka")


def transactional_producer(bootstrap, name):
    producer = librdkafka().Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "transaction.timeout.ms": 600000, "log_level": 0})
    producer.init_transactions(60)
    return producer


@case(300, needs=["python"])
def a_reversal_waits_for_transactions_and_undoes_itself():
    with clusters(THREE, THREE) as (a, b):
        a.create_topic("t", 3)
        b.do("create", source=a.bootstrap)
        producer = transactional_producer(a.bootstrap, "open")
        producer.begin_transaction()
        producer.produce("t", b"kept", partition=0)
        producer.flush(60)
        b.await_synced()

        check(b.verb("reverse", timeoutMs=3000)["errorCode"], "a reversal with an open transaction succeeds")
        equal((b.link()["state"], a.link()), ("running", None), "the links")
        wait_for(lambda: not a.try_produce("t", [b"again"], 1)["errorCode"], "the source to take records again")

        with concurrent.futures.ThreadPoolExecutor() as pool:
            reversal = pool.submit(b.do, "reverse")
            acknowledged = [b"again"]
            while not a.try_produce("t", [b"%d" % len(acknowledged)], 1)["errorCode"]:
                acknowledged.append(b"%d" % len(acknowledged))
            producer.commit_transaction(60)
            reversal.result()
        equal(b.values("t", 1)[: len(acknowledged)], acknowledged, "what the source had acknowledged")
        equal(read_committed(b.bootstrap, "t", 0), [b"kept"], "the transaction")
        b.produce("t", [b"own"], 2)
        a.await_end("t", 1, 2)


def consumer_of(bootstrap, group, **more):
    settings = {"bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    return librdkafka().Consumer({**settings, "isolation.level": "read_committed", **more})


def read_committed(bootstrap, topic, partition=0):
    consumer = consumer_of(bootstrap, "reader", **{"enable.partition.eof": True})
    consumer.assign([librdkafka().TopicPartition(topic, partition, librdkafka().OFFSET_BEGINNING)])
    values = []
    while not (record := wait_for(lambda: [r for r in [consumer.poll(1)] if r is not None], "a record", 60, 0)[0]).error():
        values.append(record.value())
    consumer.close()
    return values


def move_with_librdkafka(bootstrap, count):
    """As Mover.java."""
    consumer, producer = consumer_of(bootstrap, "librdkafka"), transactional_producer(bootstrap, "librdkafka")
    consumer.subscribe(["in"])
    for _ in range(count):
        record = wait_for(lambda: consumer.poll(1), "a record", 120, 0)
        check(not record.error(), f"consuming: {record.error()}")
        position = librdkafka().TopicPartition("in", record.partition(), record.offset() + 1, leader_epoch=record.leader_epoch())
        producer.begin_transaction()
        producer.produce("librdkafka-out", record.value())
        producer.send_offsets_to_transaction([position], consumer.consumer_group_metadata(), 60)
        producer.commit_transaction(60)
    consumer.close()


def move_with_both(bootstrap, count):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        moved = pool.submit(move_with_librdkafka, bootstrap, count)
        run(reference.java(os.path.join(os.path.dirname(__file__), "Mover.java"), bootstrap, str(count)), seconds=240)
        moved.result()


@case(600, needs=["reference", "python"])
def applications_move_over_from_apache_kafka_exactly_once():
    with Cluster(kafka=1, log_retention_hours=999) as kafka, Cluster(*THREE) as here:
        kafka.create_topic("in", 2)
        for topic in "java-out", "librdkafka-out", "open":
            kafka.create_topic(topic)
        values = [b"%d" % i for i in range(80)]
        for partition in range(2):
            kafka.produce("in", values[partition::2], partition)
        here.do("create", source=kafka.bootstrap)
        answer = here.verb("reverse")
        check("not ottla" in answer["errorMessage"], f"reversing to Apache Kafka: {answer}")

        abandoned = transactional_producer(kafka.bootstrap, "abandoned")
        abandoned.begin_transaction()
        abandoned.produce("open", b"never committed")
        abandoned.flush(60)
        kafka.produce("open", [b"behind it"])
        move_with_both(kafka.bootstrap, 45)

        warnings = here.do("promote")["warnings"]
        check(any("'open'" in warning for warning in warnings), f"the warnings: {warnings}")
        for topic in "java-out", "librdkafka-out":
            equal(here.batches(topic), kafka.batches(topic), f"the bytes of {topic}")
        for group in "java", "librdkafka":
            equal(here.commits(group), kafka.commits(group), f"the commits of {group}")
        equal(here.configs("in")["retention.ms"], str(999 * 3600000), "a default of the source's brokers")
        kafka[1].kill()

        move_with_both(here.bootstrap, 35)
        for topic in "java-out", "librdkafka-out":
            equal(sorted(read_committed(here.bootstrap, topic)), sorted(values), f"the records of {topic}")
        equal(read_committed(here.bootstrap, "open"), [b"behind it"], "the records around an open transaction")


@case(1200, needs=("java",))
def a_link_from_apache_kafka_2_1_is_promoted():
    """It has no topic ids, tells the commits of one group at a time, and has other configurations."""
    groups = [f"g{i}" for i in range(600)]
    with OldKafka() as kafka, wire.Connection(kafka.bootstrap, seconds=60) as c, Cluster(**SECURED) as here:

        def until_accepted(api, version, **fields):
            wait_for(lambda: wire.errors_in(c.call(api, version, **fields)) == {0}, f"{api} to succeed", 120)

        configs = [{"name": "segment.bytes", "value": "1000"}, {"name": "message.timestamp.difference.max.ms", "value": "86400000"}]
        until_accepted("CreateTopics", 3, topics=[{"name": "t", "numPartitions": 1, "replicationFactor": 1, "configs": configs}], timeoutMs=30000)
        data = [{"name": "t", "partitionData": [{"index": 0, "records": records.batch([b"a", b"b", b"c"])}]}]
        until_accepted("Produce", 7, acks=-1, timeoutMs=30000, topicData=data)
        until_accepted("FindCoordinator", 2, key="g0")
        for group in groups:
            commit = {"committedOffset": 2, "committedLeaderEpoch": 0, "committedMetadata": group}
            until_accepted("OffsetCommit", 6, groupId=group, topics=[{"name": "t", "partitions": [commit]}])

        here.do("create", source=kafka.bootstrap, acls=1)
        here.await_synced()
        here.do("promote")
        equal(here.values("t"), [b"a", b"b", b"c"], "the records")
        equal([here.commits(group) for group in groups], [{("t", 0): (2, 0, group)} for group in groups], "the commits")
        equal(here.configs("t")["message.timestamp.after.max.ms"], "86400000", "the bound on timestamps")


if __name__ == "__main__":
    main()
