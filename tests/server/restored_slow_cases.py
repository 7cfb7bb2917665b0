"""The node with the controller comes back from an older copy of its disk, and hands out leader epochs again."""

import glob
import os
import pathlib
import shutil
import signal

from lib.backups import Cluster
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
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
    nodes[2].start()
    wait_for(lambda: len((nodes[1].partitions("t") or [{"isrNodes": ()}])[0]["isrNodes"]) == 2, "node 2 to be in sync", TIMEOUT)


def write(nodes, word, count):
    values = [f"{word} {number}".encode() for number in range(count)]
    for first in range(0, count, 10):
        Cluster(nodes[1].bootstrap).produce("t", *((None, value, ()) for value in values[first : first + 10]))
    return values


def stored_values(node):
    segments = sorted(glob.glob(os.path.join(node.data, "t-0", "*.log")))
    data = b"".join(pathlib.Path(path).read_bytes() for path in segments)
    return [value for _, raw in headers_of(data) for _, _, value, _ in records_of(raw)]


def check_returning_follower(restarts, new):
    """restarts: how often the cluster has begun an epoch with records since the copy. new: records after the restore."""
    with Nodes(BOTH, "broker", **FAST) as nodes:
        placed = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": [1, 2]}]}
        nodes[1].ask("CreateTopics", 7, topics=[placed], timeoutMs=10000)
        nodes.in_sync(nodes[1], "t", 2)
        kept = write(nodes, "kept", 50)
        stop(nodes[2], nodes[1])
        run(["cp", "-a", nodes[1].data, nodes[1].data + ".copy"])

        for _ in range(restarts):
            start_alone(nodes)
            start_follower(nodes)
            write(nodes, "dead", 100 // restarts)
            stop(nodes[2], nodes[1])

        shutil.rmtree(nodes[1].data)
        os.rename(nodes[1].data + ".copy", nodes[1].data)
        start_alone(nodes)
        kept += write(nodes, "new", new)

        if restarts > 1:  # it knows a later epoch of the quorum than the controller, and would follow nobody
            shutil.rmtree(os.path.join(nodes[2].data, "__cluster_metadata-0"))
            os.unlink(os.path.join(nodes[2].data, ".ottla-quorum"))
        start_follower(nodes)
        equal(stored_values(nodes[2]), kept, "the follower's records")
        saved = b"".join(pathlib.Path(path).read_bytes() for path in glob.glob(os.path.join(nodes[2].data, ".ottla-*-0-t.log")))
        check(saved.count(b"dead ") == 100, f"{saved.count(b'dead ')} of the 100 cut records are saved: {os.listdir(nodes[2].data)}")


@case(seconds=240, needs=())
def the_same_epoch_and_the_same_end():
    check_returning_follower(1, 100)


@case(seconds=240, needs=())
def the_follower_has_later_epochs():
    check_returning_follower(2, 150)


if __name__ == "__main__":
    main()
