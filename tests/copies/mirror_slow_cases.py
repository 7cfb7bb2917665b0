"""Mirrors under faults, and what Apache Kafka makes of one that has ended."""

import random
import signal

import mirroring
from lib import wire
from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes
from mirroring import ERA, SOURCE_EPOCH, Topic, batch


@case(seconds=300, needs=())
def replicas_stay_the_same_through_kills():
    """In each round a node is killed or stopped while feeds are in flight. All are then sent again."""
    dice = random.Random(27)
    with Nodes(BOTH, BOTH, BOTH) as nodes:
        topic = Topic(nodes.all, "t").create(min_insync_replicas=2)
        whole, end = b"", 0

        for turn in range(12):
            feeds = []
            for _ in range(30):
                base, values = end + dice.choice((0, 0, 0, 7)), [dice.randbytes(2000) for _ in range(dice.randint(1, 9))]
                feeds.append((end, batch(base, values, epoch=SOURCE_EPOCH + turn // 4)))
                end = base + len(values)

            victim = topic.leader() if turn % 3 else dice.choice(nodes.all)
            with wire.Connection(topic.leader().bootstrap) as connection:
                for after, data in feeds:
                    connection.send("FeedMirror", 0, **topic.feed_request(after, data))
                victim.signal(signal.SIGKILL if turn % 4 else signal.SIGTERM)
                victim.ended()

            for after, data in feeds:
                topic.feed(after, data)
                whole += data
            victim.start()
            topic.wait_until_all_hold(whole)

        for node in nodes.all:
            node.kill()
        for node in nodes.all:
            node.start()
        topic.end()
        equal(topic.produce_first_batch(0), end, "the first offset of its own")
        topic.wait_until_all_hold()
        check(topic.bytes_on(nodes[1]).startswith(whole), "the mirrored bytes have changed")


def leave_other_records_on_one_node(nodes, topic):
    """Its leader alone takes a feed and is killed. The others get other records for the same offsets and epoch."""
    common = batch(0, [b"common"])
    topic.feed(0, common)
    topic.wait_until_all_hold(common)

    # Followers that only stood still would find the records in their sockets. With min.insync.replicas=2 one stays eligible.
    stale = topic.leader()
    others = [node for node in nodes.all[:3] if node is not stale]
    for node in others:
        node.freeze()
    lost = b"".join(batch(offset, [b"lost" * 100]) for offset in range(1, 500))
    mirroring.ask(stale, "FeedMirror", 0, **topic.feed_request(1, lost, timeout_ms=1))
    equal(topic.bytes_on(stale), common + lost, "the leader's log")
    for node in others + [stale]:
        node.kill()
    for node in others:
        node.start()

    kept = b"".join(batch(offset, [b"kept" * 100]) for offset in range(1, 600))
    topic.feed(1, kept)
    return stale, common + kept


@case(seconds=300, needs=())
def a_replica_returns_with_other_records_in_the_same_epoch():
    with Nodes("broker", "broker", "broker", "controller", broker_session_timeout_ms=60000) as nodes:
        mirror = Topic(nodes.all[:3], "mirror").create(min_insync_replicas=2)
        stale, wanted = leave_other_records_on_one_node(nodes, mirror)
        stale.start()
        mirror.wait_until_all_hold(wanted)
        wait_for(lambda: stale.says("the leader has other records there"), "the reason in its log")

        ended = Topic(nodes.all[:3], "ended").create(min_insync_replicas=2)
        stale, wanted = leave_other_records_on_one_node(nodes, ended)
        ended.end()
        equal(ended.produce_first_batch(0), 600, "the first offset of its own")
        stale.start()
        ended.wait_until_all_hold()
        check(ended.bytes_on(stale).startswith(wanted), "it has kept the lost records")


@case(seconds=400, needs=["reference"])
def apache_kafka_goes_on_after_the_end():
    """Nobody uses `idle` between its end and Kafka's start, so no record tells of its new era."""
    with Broker("ottla") as broker:
        broker.start()
        used, idle = Topic([broker], "used").create(), Topic([broker], "idle").create()
        mirroring.feed_producers(used)
        idle.feed(100, batch(100, [b"a"]) + batch(101, [b"b"], **mirroring.of_producer(0)), start=101)
        check(broker.stop(), "ottla did not stop")  # the snapshots have the mirrored producers

        broker.start()
        used.end()
        equal(used.produce_first_batch(0), 6, "the first offset of its own")
        idle.alter(mirroring.END)
        wait_for(lambda: idle.partition()["leaderEpoch"] >= ERA, "the new era")
        before = used.bytes_on(broker)
        check(broker.stop(), "ottla did not stop")

        for kind, producer, offset in (("kafka", 1, 7), ("ottla", 3, 8)):
            broker.start(kind)
            check(wait_for(lambda: used.fetch(0)["records"], "records").startswith(before), f"{kind} has other bytes")
            mirroring.check_transaction_is_aborted(used)
            equal(used.epoch_end(SOURCE_EPOCH), (SOURCE_EPOCH, 5), f"{kind}: the end of the source's epoch")
            equal(used.produce_first_batch(0), 6, f"{kind}: a repeat")
            equal(used.produce_first_batch(producer), offset, f"{kind}: a producer with a mirrored id")
            equal((idle.produce_first_batch(0), idle.bounds()), (102, (101, 103)), f"{kind}: the idle topic")
            check(broker.stop(), f"{kind} did not stop")


if __name__ == "__main__":
    main()
