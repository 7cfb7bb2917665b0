"""The node with the controller comes back from an older copy of its disk, and hands out leader epochs again."""

import glob
import itertools
import os
import pathlib
import shutil
import signal

from lib.backups import Cluster
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.queues import ACCEPT, Queue, Worker
from lib.records import headers_of, records_of

TIMEOUT = 90
FAST = {"broker_session_timeout_ms": 3000, "broker_heartbeat_interval_ms": 200, "min_insync_replicas": 1}


def stop(*nodes):
    for node in nodes:
        node.signal(signal.SIGTERM)
        node.ended()


def start_alone(nodes):
    nodes[1].start()
    wait_for(lambda: nodes[1].leads("t", [0]) and nodes[1].partitions("t")[0]["isrNodes"] == [1], "node 1 to lead alone", TIMEOUT)


def start_follower(nodes):
    def is_in_sync():
        check(nodes[2].alive(), "node 2 has ended")
        return len((nodes[1].partitions("t") or [{"isrNodes": ()}])[0]["isrNodes"]) == 2

    nodes[2].start()
    wait_for(is_in_sync, "node 2 to be in sync", TIMEOUT)


def write(nodes, word, count):
    values = [f"{word} {number}".encode() for number in range(count)]
    for first in range(0, count, 10):
        Cluster(nodes[1].bootstrap).produce("t", *((None, value, ()) for value in values[first : first + 10]))
    return values


def stored_values(node):
    segments = sorted(glob.glob(os.path.join(node.data, "t-0", "*.log")))
    data = b"".join(pathlib.Path(path).read_bytes() for path in segments)
    return [value for _, raw in headers_of(data) for _, _, value, _ in records_of(raw)]


def create(nodes, topic):
    placed = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": [1, 2]}]}
    equal(nodes[1].ask("CreateTopics", 7, topics=[placed], timeoutMs=10000)["topics"][0]["errorCode"], 0, f"create {topic}")


def topics_of(node):
    answer = node.ask("Metadata", 9, topics=None, allowAutoTopicCreation=False)
    return answer and sorted(topic["name"] for topic in answer["topics"])


def high_watermark(node):
    asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1}]}]
    return node.ask("Fetch", 12, replicaId=-1, topics=asked)["responses"][0]["partitions"][0]["highWatermark"]


def metadata_end(node):
    asked = [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]
    return node.ask("DescribeQuorum", 1, topics=asked)["topics"][0]["partitions"][0]["highWatermark"]


def outgrow(nodes, end):
    """The controller's metadata log gets longer than the one that the broker has."""
    for number in itertools.count():
        if metadata_end(nodes[1]) > end + 10:
            return
        change = {"name": "retention.bytes", "configOperation": 0, "value": str(10**12 + number)}
        nodes[1].ask("IncrementalAlterConfigs", 1, resources=[{"resourceType": 2, "resourceName": "t", "configs": [change]}])


def restore_controller(nodes, restarts, new):
    """Node 2 is left stopped, with a dead history. Returns the records that node 1 has, and where the dead metadata has ended.

    restarts: how often the cluster has begun an epoch with records since the copy. new: records after the restore."""
    create(nodes, "t")
    nodes.in_sync(nodes[1], "t", 2)
    kept = write(nodes, "kept", 50)
    stop(nodes[2], nodes[1])
    run(["cp", "-a", nodes[1].data, nodes[1].data + ".copy"])

    for restart in range(restarts):
        start_alone(nodes)
        start_follower(nodes)
        create(nodes, f"dead{restart}")
        Cluster(nodes[1].bootstrap).produce(f"dead{restart}", (None, b"forgotten", ()))
        write(nodes, "dead", 100 // restarts)
        wait_for(lambda: high_watermark(nodes[2]) == high_watermark(nodes[1]), "node 2 to know what is committed", TIMEOUT)
        dead_end = metadata_end(nodes[1])
        stop(nodes[2], nodes[1])

    shutil.rmtree(nodes[1].data)
    os.rename(nodes[1].data + ".copy", nodes[1].data)
    start_alone(nodes)
    create(nodes, "new")
    return kept + write(nodes, "new", new), dead_end


def check_rejoins(nodes, kept):
    start_follower(nodes)
    equal(stored_values(nodes[2]), kept, "the follower's records")
    saved = b"".join(pathlib.Path(path).read_bytes() for path in glob.glob(os.path.join(nodes[2].data, ".ottla-*-0-t.log")))
    check(saved.count(b"dead ") == 100, f"{saved.count(b'dead ')} of the 100 cut records are saved: {os.listdir(nodes[2].data)}")
    equal(wait_for(lambda: topics_of(nodes[2]), "node 2 to serve", TIMEOUT), ["new", "t"], "the topics that node 2 knows")

    stop(nodes[2])
    start_follower(nodes)
    check(not nodes[2].says_since_start("ERROR") and not nodes[2].says_since_start("WARN storage"), "the next start is an ordinary one")


def strays_of(node):
    return sorted(name.split(".")[0] for name in os.listdir(node.data) if name.endswith("-stray"))


@case(seconds=240, needs=())
def the_same_epoch_and_the_same_end():
    with Nodes(BOTH, "broker", **FAST) as nodes:
        kept, dead_end = restore_controller(nodes, 1, 100)
        outgrow(nodes, dead_end)
        check_rejoins(nodes, kept)
        equal(strays_of(nodes[2]), ["__cluster_metadata-0", "dead0-0"], "what node 2 has put aside")



@case(seconds=240, needs=())
def the_follower_has_the_longer_metadata_log():
    with Nodes(BOTH, "broker", metadata_max_idle_interval_ms=0, **FAST) as nodes:
        kept, dead_end = restore_controller(nodes, 1, 150)
        check(metadata_end(nodes[1]) < dead_end, "the controller's log is the shorter one")
        check_rejoins(nodes, kept)


@case(seconds=240, needs=())
def the_follower_has_later_epochs():
    with Nodes(BOTH, "broker", **FAST) as nodes:
        kept, _ = restore_controller(nodes, 2, 150)
        nodes[2].start()
        folder, promises = (os.path.join(nodes[2].data, name) for name in ("__cluster_metadata-0", ".ottla-quorum"))
        wait_for(lambda: nodes[2].says_since_start(f"stop this node, move {folder} and {promises} away"), "the advice", TIMEOUT)

        stop(nodes[2])
        shutil.rmtree(folder)
        os.unlink(promises)
        check_rejoins(nodes, kept)


@case(seconds=240, needs=())
def a_controller_that_was_formatted_again_is_not_followed():
    """It has the same cluster id and epoch, and a longer log."""
    with Nodes(BOTH, "broker", **FAST) as nodes:
        create(nodes, "t")
        nodes.in_sync(nodes[1], "t", 2)
        kept, end = write(nodes, "kept", 50), metadata_end(nodes[1])
        stop(nodes[2], nodes[1])

        shutil.rmtree(nodes[1].data)
        nodes[1].format({key.replace("_", "."): value for key, value in FAST.items()})
        nodes[1].start()
        wait_for(lambda: nodes[1].brokers(), "node 1 to serve", TIMEOUT)
        nodes.create(nodes[1], "t", 1, 1)
        outgrow(nodes, end)

        nodes[2].start()
        wait_for(lambda: nodes[2].says_since_start("leads without metadata that was committed"), "a refusal", TIMEOUT)
        stop(nodes[2])
        equal((strays_of(nodes[2]), stored_values(nodes[2])), ([], kept), "node 2's directory")


@case(seconds=240, needs=())
def a_share_group_is_not_fenced_by_the_dead_history():
    """Its state is on node 2, which is not restored."""
    unreplicated = {"offsets.topic.replication.factor": 1, "share.coordinator.state.topic.replication.factor": 1,
                    "share.coordinator.state.topic.min.isr": 1}  # fmt: skip

    def start(*numbers):
        for number in numbers:
            nodes[number].start()
        wait_for(lambda: nodes[3].leads("jobs", [0]), "node 3 to lead", TIMEOUT)

    def work(count):
        queue.produce("jobs", [b"x"] * count)
        with Worker(queue) as worker:
            [(first, last, _)] = worker.take()
            worker.acknowledge(first, [ACCEPT] * (last - first + 1))
        return first, last

    with Nodes("controller", "broker", "broker", later=3, **FAST, **unreplicated) as nodes:
        for words in "topic create other -p 1", "share reset workers -t other --to earliest -x":
            run([ottla_binary(), *words.split(), "-b", nodes[2].bootstrap])
        nodes[3].start()
        nodes.complete()
        queue = Queue(nodes[2].bootstrap, {}, on=[3])
        queue.reset(0)
        equal(work(5), (0, 4), "the records that stay")
        stop(nodes[3], nodes[2], nodes[1])
        for node in nodes[1], nodes[3]:
            run(["cp", "-a", node.data, node.data + ".copy"])

        start(1, 2, 3)
        for _ in range(3):
            stop(nodes[3])
            start(3)
        equal(work(10), (5, 14), "the records that get lost")
        stop(nodes[3], nodes[2], nodes[1])

        for node in nodes[1], nodes[3]:
            shutil.rmtree(node.data)
            os.rename(node.data + ".copy", node.data)
        shutil.rmtree(os.path.join(nodes[2].data, "__cluster_metadata-0"))
        os.unlink(os.path.join(nodes[2].data, ".ottla-quorum"))
        start(1, 2, 3)
        equal(work(20), (5, 24), "the new records")

        stop(nodes[2])
        start(2)
        equal(work(1), (25, 25), "a record after the coordinator has loaded again")


if __name__ == "__main__":
    main()
