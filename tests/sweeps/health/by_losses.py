"""Records are acknowledged, and never reach a reader. Each happening waits until its reader has gone past them."""

import signal
import time

from lib import records, wire
from lib.case import equal, frozen
from sweeps.health.clients import PARTITIONS
from sweeps.health.happening import WITH_OFFSETS, Event, happening
from sweeps.health.services import CountedSink, Jobs, Query

LOSS = Event(is_loss=True, seconds=20)
LATEST = {"auto.offset.reset": "latest"}


def await_loss(world):
    """Until the consumer has got a new record of each partition."""
    since = time.monotonic()
    world.wait_for(lambda: all(world.consumer.newest_done(partition) > since for partition in PARTITIONS), "the consumer to go on")
    world.wait_for(lambda: world.consumer.lost().records, "the consumer to lose records")


def purge(world, topic, partitions):
    def has_deleted(partition):
        asked = [{"name": topic, "partitions": [{"partitionIndex": partition, "offset": -1}]}]
        answers = [node.ask("DeleteRecords", 2, topics=asked, timeoutMs=10000) for node in world.nodes.all]
        return any(answer and wire.errors_in(answer) == {0} for answer in answers)

    for partition in partitions:
        world.wait_for(lambda partition=partition: has_deleted(partition), "the purge")


def expire(world):
    """Retention deletes whole segments, so they are closed often."""
    ends = [done[-1][1] for done in world.producer.done]

    def is_gone(partition):
        asked = [{"name": "orders", "partitions": [{"partitionIndex": partition, "timestamp": -2}]}]
        answers = filter(None, (node.ask("ListOffsets", 6, replicaId=-1, topics=asked) for node in world.nodes.all))
        return any(answer["topics"][0]["partitions"][0]["offset"] > ends[partition] for answer in answers)

    world.ottla("config", "set", "topic", "orders", "retention.ms=1000", "segment.ms=1000", "--force")
    world.wait_for(lambda: all(map(is_gone, PARTITIONS)), "retention")
    world.ottla("config", "unset", "topic", "orders", "retention.ms", "segment.ms")


# ---- consumers ----


@happening(weight=3)
def unread_records_deleted(world):
    """With auto.offset.reset=latest, the consumer also skips those that are left."""
    world.consumer.rest()
    world.await_records(5)
    if world.dice.pick("by", ["purge", "retention"]) == "purge":
        purge(world, "orders", PARTITIONS)
    else:
        expire(world)
    world.await_records(4)

    resets_to_end = world.consumer.kind in WITH_OFFSETS and world.dice.pick("reset", ["earliest", "latest"]) == "latest"
    world.consumer.start(LATEST if resets_to_end else None)
    await_loss(world)
    yield LOSS


@happening(consumers=WITH_OFFSETS, producers=("plain", "idempotent"))
def new_partition_under_latest(world):
    """The consumer is frozen for a moment, so that it cannot be there before the first records. It must read them all the same."""

    def write():
        record = time.monotonic()
        data = [{"name": "orders", "partitionData": [{"index": len(PARTITIONS), "records": records.batch([b"%-20.6f" % record])}]}]
        answers = filter(None, (node.ask("Produce", 9, acks=-1, timeoutMs=5000, topicData=data) for node in world.nodes.all))
        for answer in (answer for answer in answers if wire.errors_in(answer) == {0}):
            world.producer.done_later.append((float(f"{record:.6f}"), answer["responses"][0]["partitionResponses"][0]["baseOffset"], record))
        return len(world.producer.done_later)

    world.consumer.restart({**LATEST, "topic.metadata.refresh.interval.ms": 5000})
    world.await_records(5)
    with frozen(world.consumer.process):
        world.ottla("topic", "alter", "orders", "-p", len(PARTITIONS) + 1, "--force")
        world.wait_for(lambda: write() >= 5, "records in the new partition")

    world.wait_for(lambda: write() and world.consumer.done_later, "the consumer to read the new partition")
    equal(world.consumer.done_later[0][1], 0, "the first offset that the consumer has read in the new partition")
    yield Event(seconds=20)


@happening(consumers=WITH_OFFSETS)
def offsets_lost(world):
    """Without offsets the group is a new one, and nobody knows where it had stopped."""
    world.consumer.rest()
    world.await_records(5)
    world.insist("group", "delete", "billing")
    world.consumer.start(LATEST)
    await_loss(world)
    yield LOSS._replace(is_counted=False)


@happening(consumers=WITH_OFFSETS)
def topic_recreated(world):
    """The group's offsets go with the old topic, so it misses the first records of the new one."""
    for client in (world.producer, world.consumer):
        client.rest()
    world.ottla("topic", "delete", "orders", "--force")
    world.insist("topic", "create", "orders")
    for client in (world.producer, world.consumer):
        client.done = [[(time.monotonic(), -1, time.monotonic())] if client is world.consumer else [] for _ in PARTITIONS]

    world.producer.start()
    world.await_records(5)
    world.consumer.start(LATEST)
    await_loss(world)
    yield LOSS._replace(is_counted=False, is_foreseen=True)


# ---- services ----


@happening(service=CountedSink)
def sink_skips_bad_records(world):
    world.service.spoil(3)
    yield LOSS._replace(is_foreseen=world.service.has_letters())


@happening(service=CountedSink)
def paused_sink_overtaken(world):
    sink = world.service
    sink.due_since = None
    world.ottla("connector", "pause", sink.name)
    world.wait_for(lambda: len(sink.waiting()) > 5, "records to wait")
    purge(world, sink.topic, [0])

    world.ottla("connector", "resume", sink.name)
    sink.due_since = time.monotonic()
    world.wait_for(lambda: sink.lost().records, "the sink to go on")
    yield LOSS


@happening(service=Query)
def query_skips_bad_records(world):
    world.service.spoil(3)
    yield LOSS


@happening(service=Jobs)
def jobs_given_up(world):
    world.service.spoil(3)
    yield LOSS._replace(is_foreseen=world.service.loses_on_purpose)


# ---- changes of leader ----


@happening(nodes=(3,), producers=("plain",), consumers=WITH_OFFSETS)
def leader_crashes_with_acks_1(world):
    """Its follower is frozen for too short a time to leave the ISR."""
    leader, follower = world.victim, world.nodes[world.victim.id % 3 + 1]
    world.ottla("reassign", "apply", "--watch", *(f"orders:{partition}={leader.id},{follower.id}" for partition in PARTITIONS))
    world.wait_for(lambda: world.run("cluster", "elect") and leader.leads("orders", PARTITIONS), "the preferred leader")
    world.await_records(2)

    follower.freeze()
    world.await_records(4)
    leader.kill()
    follower.signal(signal.SIGCONT)
    world.wait_for(lambda: follower.leads("orders", PARTITIONS), "the election")

    leader.start()
    world.await_records(6)
    yield LOSS._replace(is_cut=True, is_damage=True)


@happening(nodes=(3,), producers=("plain", "idempotent"))
def unclean_election(world):
    leader, follower = world.victim, world.nodes[world.victim.id % 3 + 1]
    partitions = [f"orders:{partition}" for partition in PARTITIONS]
    is_automatic = world.dice.chance("automatic", 5)
    world.ottla("config", "set", "topic", "orders", "min.insync.replicas=1", f"unclean.leader.election.enable={str(is_automatic).lower()}", "--force")
    world.ottla("reassign", "apply", "--watch", *(f"{partition}={leader.id},{follower.id}" for partition in partitions))
    world.stop(follower)
    world.await_records(10)

    def has_taken_over():
        if not is_automatic:
            world.run("cluster", "elect", "--unclean", *partitions)
        return follower.leads("orders", PARTITIONS)

    leader.kill()
    follower.start()
    world.wait_for(has_taken_over, "the unclean election")
    if world.dice.chance("leader-returns", 5):
        leader.start()
    yield Event(is_loss=True, is_counted=False, is_damage=True, seconds=80)
