"""One damaged or removed file, in real nodes: what Kafka's checksums do not cover. tests/sweeps/damage generates many more
such cases, and repair_cases.py has damaged batches."""

import os
import pathlib
import shutil
import signal

from lib import wire
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import CRC_FROM, batch, crc32c, headers_of, records_of

PATIENCE = 90
FAST = {"broker_session_timeout_ms": 6000, "broker_heartbeat_interval_ms": 200}
RECORDS = [(b"key %d" % n, b"<%d>" % n + b"." * 30000) for n in range(90)]  # three segments of 1 MiB


def create(nodes, **configs):
    """The topic t, with one partition on all nodes. Node 1 leads."""
    placed = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": [n.id for n in nodes.all]}],
              "configs": [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]}
    equal(wire.errors_in(nodes[1].ask("CreateTopics", 7, topics=[placed], timeoutMs=10000)), {0}, "the creation")
    nodes.in_sync(nodes[1], "t", len(nodes.all))


def ask_leader(nodes, api, version, **fields):
    """The answer, if there is a leader and it reports no error."""
    partitions = next(node for node in nodes.all if node.alive()).partitions("t")
    answer = partitions and partitions[0]["leaderId"] > 0 and nodes[partitions[0]["leaderId"]].ask(api, version, **fields)
    return answer if answer and wire.errors_in(answer) == {0} else None


def write(nodes, records):
    """One batch for each. Returns the offset of the last one."""
    for key, value in records:
        data = [{"name": "t", "partitionData": [{"index": 0, "records": batch([(key, value, ())])}]}]
        answer = wait_for(lambda d=data: ask_leader(nodes, "Produce", 9, acks=-1, timeoutMs=10000, topicData=d), "a write", PATIENCE)
    return answer["responses"][0]["partitionResponses"][0]["baseOffset"]


def offset_at(nodes, timestamp):
    asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": timestamp}]}]
    answer = wait_for(lambda: ask_leader(nodes, "ListOffsets", 7, replicaId=-1, topics=asked), "an offset", PATIENCE)
    return answer["topics"][0]["partitions"][0]["offset"]


def read(nodes, offset, count):
    """As a consumer that checks CRCs."""

    def fetched():
        asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": offset + len(got), "partitionMaxBytes": 1 << 20}]}]
        answer = ask_leader(nodes, "Fetch", 12, replicaId=-1, topics=asked)
        return answer and list(headers_of(answer["responses"][0]["partitions"][0]["records"] or b""))

    got = []
    while len(got) < count:
        for fields, raw in wait_for(fetched, f"the record at offset {offset + len(got)}", PATIENCE):
            equal((fields["baseOffset"], crc32c(raw[CRC_FROM:])), (offset + len(got), fields["crc"]), "a batch's offset and CRC")
            got += [(key, value) for _, key, value, _ in records_of(raw)]
    return got[:count]


def folder(node):
    return pathlib.Path(node.data, "t-0")


def stored(node):
    try:
        return b"".join(path.read_bytes() for path in sorted(folder(node).glob("*.log")))
    except FileNotFoundError:
        return None


def stop(*nodes):
    for node in nodes:
        node.signal(signal.SIGTERM)
    for node in nodes:
        equal(node.ended(), 0, f"the status of node {node.id}")


def start(nodes):
    for node in nodes.all:
        node.start()
    nodes.complete(PATIENCE)


def ottla(node, *words, status=0):
    return run([ottla_binary(), *words, "-b", node.bootstrap], status=status)


def heals_after_a_stop(damage, **configs):
    """The damage is done to all that node 1 has of t, and returns a test of whether it is undone."""
    with Nodes(BOTH, BOTH, BOTH, min_insync_replicas=2, **FAST) as nodes:
        create(nodes, segment_bytes=1 << 20, **configs)
        write(nodes, RECORDS)
        whole = stored(nodes[1])
        stop(*nodes.all)
        is_undone = damage(folder(nodes[1]))

        start(nodes)
        equal(read(nodes, 0, len(RECORDS)) == RECORDS, True, "whether the records are those that were written")
        equal(write(nodes, RECORDS[:1]), len(RECORDS), "the next offset")
        for node in nodes.all:
            wait_for(lambda n=node: (stored(n) or b"").startswith(whole), f"node {node.id} to have all records", PATIENCE)
        stop(*nodes.all)
        check(is_undone(), "the file is still damaged")


def restored(path, damage):
    before = path.read_bytes()
    damage(path)
    return lambda: path.exists() and path.read_bytes()[len("0\n1\n"):].startswith(before[len("0\n1\n"):])


@case(seconds=240, needs=())
def a_bit_flips_in_the_topic_id():
    def flip(path):
        text = path.read_bytes()
        path.write_bytes(text[:-5] + (b"A" if text[-5:-4] != b"A" else b"C") + text[-4:])

    heals_after_a_stop(lambda at: restored(at / "partition.metadata", flip))


@case(seconds=240, needs=())
def the_leader_epochs_are_removed():
    heals_after_a_stop(lambda at: restored(at / "leader-epoch-checkpoint", os.unlink))


@case(seconds=240, needs=())
def a_closed_segment_of_a_compacted_topic_is_emptied():
    heals_after_a_stop(lambda at: restored(sorted(at.glob("*.log"))[1], lambda path: os.truncate(path, 0)), cleanup_policy="compact")


@case(seconds=240, needs=())
def deleted_records_stay_deleted_when_all_nodes_are_killed():
    with Nodes(BOTH, BOTH, BOTH, min_insync_replicas=2, **FAST) as nodes:
        create(nodes)
        write(nodes, RECORDS[:10])
        asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 7}]}]
        check(ask_leader(nodes, "DeleteRecords", 2, topics=asked, timeoutMs=30000), "DeleteRecords has failed")
        for node in nodes.all:
            node.freeze()
        for node in nodes.all:
            node.kill()

        start(nodes)
        equal(offset_at(nodes, -2), 7, "the log start")


@case(seconds=240, needs=())
def bytes_that_rot_in_the_page_cache_are_not_sent():
    """The leader has written and sent them. Once its trust in them has ended, any read finds the damage."""
    with Nodes(BOTH, BOTH, BOTH, min_insync_replicas=2, **FAST) as nodes:
        create(nodes)
        write(nodes, RECORDS[:20])
        equal(read(nodes, 0, 20) == RECORDS[:20], True, "whether the records are those that were written")
        whole = stored(nodes[1])
        with open(next(folder(nodes[1]).glob("*.log")), "r+b") as segment:
            segment.seek(whole.index(b"<19>"))
            segment.write(b"[")

        asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": 19, "partitionMaxBytes": 1 << 20}]}]
        wait_for(lambda: nodes[1].ask("Fetch", 12, replicaId=-1, topics=asked) and nodes[1].says("offsets 19 to 19 are damaged"),
                 "a read of the newest batch to find its damage", PATIENCE)
        equal(read(nodes, 0, 20) == RECORDS[:20], True, "whether the records are those that were written")
        wait_for(lambda: stored(nodes[1]) == whole, "the repair", PATIENCE)


@case(seconds=240, needs=())
def a_folder_is_removed_under_a_running_node():
    for victim in (1, 2):
        with Nodes(BOTH, BOTH, BOTH, min_insync_replicas=2, replica_high_watermark_checkpoint_interval_ms=100, **FAST) as nodes:
            create(nodes, segment_bytes=1 << 20)
            write(nodes, RECORDS[:-1])
            shutil.rmtree(folder(nodes[victim]), ignore_errors=True)  # the node may add a file meanwhile
            write(nodes, RECORDS[-1:])

            wait_for(lambda n=nodes, v=victim: n[v].says("t-0 is complete again"), "the rebuilding", PATIENCE)
            equal(read(nodes, 0, len(RECORDS)) == RECORDS, True, "whether the records are those that were written")
            wait_for(lambda n=nodes, v=victim: stored(n[v]) == stored(n[3]), "equal replicas", PATIENCE)
            nodes.in_sync(nodes[3], "t", 3)


def a_single_node_loses_a_folder(end):
    with Nodes(BOTH, **FAST) as nodes:
        node = nodes[1]
        create(nodes)
        write(nodes, RECORDS[:5])
        if end:
            end(node)
        shutil.rmtree(folder(node), ignore_errors=not end)
        if end:
            start(nodes)

        for _ in range(2):  # a restart accepts nothing
            wait_for(lambda: (node.partitions("t") or [{"leaderId": 1}])[0]["leaderId"] < 0, "the partition to be offline", PATIENCE)
            check("cluster elect --unclean" in ottla(node, "cluster", "health", status=1), "health does not name the command")
            stop(node)
            start(nodes)

        ottla(node, "cluster", "elect", "--unclean", "t:0")
        equal(write(nodes, RECORDS[:1]), 5, "the next offset")
        equal(read(nodes, 5, 1) == RECORDS[:1], True, "whether the record is the one that was written")
        wait_for(lambda: "healthy" in ottla(node, "cluster", "health", status=None), "health", PATIENCE)


@case(seconds=240, needs=())
def a_single_node_keeps_a_lost_partition_offline():
    for end in (stop, lambda node: node.kill(), None):
        a_single_node_loses_a_folder(end)


if __name__ == "__main__":
    main()
