"""R-163: two replicas of three are enough for an election only if they have flushed the writes of the past. Node 1 is the
controller. A power cut is played by putting back an earlier copy of the data directory."""

import pathlib
import shutil
import signal
import time

from lib.case import case, equal, main, wait_for
from lib.nodes import Nodes
from election_cases import FAST, TIMEOUT, VALUES, create, cut_power, leader_of, ottla, read, stop, wait_for_flush_notes, write

GRACE = 2  # seconds after the last report in which the controller would elect


def cluster():
    return Nodes("controller", "broker", "broker", "broker", min_insync_replicas=2, **FAST)


def lose_unflushed_records(nodes, before_writing=lambda: None):
    """Brokers 2 and 3 are left with six records, and are down. Broker 4 has all."""
    write(nodes, nodes[4], VALUES[:5])
    before_writing()
    for node in nodes[2], nodes[3]:
        stop(node)
        node.start()
        nodes.complete(TIMEOUT)
        nodes.in_sync(nodes[4], "t", 3)
    write(nodes, nodes[4], VALUES[5:6])
    for node in nodes[2], nodes[3]:
        node.freeze()
        shutil.copytree(node.data, f"{node.data}.flushed")
        node.signal(signal.SIGCONT)

    write(nodes, nodes[4], VALUES[6:])
    cut_power(nodes[2], nodes[3])
    for node in nodes[2], nodes[3]:
        shutil.rmtree(node.data)
        pathlib.Path(f"{node.data}.flushed").rename(node.data)
    wait_for(lambda: nodes[4].partitions("t")[0]["isrNodes"] == [4], "brokers 2 and 3 to be fenced", TIMEOUT)


def third_broker_is_awaited(nodes):
    nodes[2].start()
    nodes[3].start()
    wait_for(lambda: {2, 3} <= set(nodes[2].brokers() or ()), "brokers 2 and 3 to serve", TIMEOUT)
    time.sleep(3 * GRACE)
    equal(leader_of(nodes[2]), None, "the leader while the only complete log is away")

    nodes[4].start()
    equal(read(nodes, nodes[2]), VALUES, "the records")


@case(seconds=240, needs=())
def a_setting_from_after_the_power_cut_proves_nothing():
    with cluster() as nodes:
        create(nodes, (4, 2, 3))
        lose_unflushed_records(nodes)
        stop(nodes[4])
        for node in nodes[2], nodes[3]:
            with open(node.properties, "a", encoding="ascii") as f:
                f.write("log.flush.interval.messages=1\n")
        third_broker_is_awaited(nodes)


@case(seconds=240, needs=())
def nor_does_one_that_the_topic_had_before_and_has_again():
    with cluster() as nodes:
        create(nodes, (4, 2, 3), flush_messages=1)
        lose_unflushed_records(nodes, lambda: ottla(nodes[4], "topic", "alter", "t", "-c", "flush.messages=1000"))
        ottla(nodes[4], "topic", "alter", "t", "-c", "flush.messages=1")
        stop(nodes[4])
        third_broker_is_awaited(nodes)


def two_brokers_are_enough(nodes, values):
    wait_for_flush_notes(nodes[2], nodes[3])
    cut_power(nodes[2], nodes[3], nodes[4])
    nodes[2].start()
    nodes[3].start()
    equal(read(nodes, nodes[2]), values, "the records")


@case(seconds=240, needs=())
def a_setting_counts_from_when_the_replicas_are_in_sync():
    with cluster() as nodes:
        create(nodes, (4, 2, 3))
        write(nodes, nodes[4], VALUES[:5])
        ottla(nodes[4], "topic", "alter", "t", "-c", "flush.messages=1")
        write(nodes, nodes[4], VALUES[5:])
        two_brokers_are_enough(nodes, VALUES)


@case(seconds=240, needs=())
def it_counts_for_a_partition_without_records():
    with cluster() as nodes:
        create(nodes, (4, 2, 3), flush_messages=1)
        two_brokers_are_enough(nodes, [])


if __name__ == "__main__":
    main()
