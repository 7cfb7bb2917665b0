"""One damaged or removed file, in real nodes: what Kafka's checksums do not cover. tests/sweeps/damage generates many more
such cases, and repair_cases.py has damaged batches."""

import contextlib
import os
import pathlib
import shutil
import signal
import time

from lib import wire
from lib.broker import ottla_binary
from lib.case import case, check, equal, frozen, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import CRC_FROM, batch, crc32c, headers_of, records_of

TIMEOUT = 90
FAST = {"broker_session_timeout_ms": 6000, "broker_heartbeat_interval_ms": 200}
RECORDS = [(b"key %d" % n, b"<%d>" % n + b"." * 30000) for n in range(90)]  # three segments of 1 MiB
TRUSTED = 1.2  # seconds; for one second a node sends bytes that it has written or verified without reading them again
TRANSACTIONAL, CONTROL = 0x10, 0x20  # attributes of a batch


def brokers(nodes):
    return [node for node in nodes.all if node.is_broker]


def three_brokers():
    """The controller is node 4. It records each stop of a broker, so the order of the stops decides who leads next."""
    return Nodes("broker", "broker", "broker", "controller", min_insync_replicas=2, log_cleaner_backoff_ms=100,
                 log_cleaner_min_cleanable_ratio=0.01, transaction_state_log_num_partitions=1, **FAST)


def create(nodes, replicas=None, **configs):
    """The topic t, with one partition, by default on all brokers. Node 1 leads."""
    replicas = replicas or [node.id for node in brokers(nodes)]
    placed = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": replicas}],
              "configs": [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]}
    equal(wire.errors_in(nodes[1].ask("CreateTopics", 7, topics=[placed], timeoutMs=10000)), {0}, "the creation")
    nodes.in_sync(nodes[1], "t", len(replicas))


def ask_leader(nodes, api, version, **fields):
    """The answer, if there is a leader and it reports no error."""
    partitions = next(node for node in brokers(nodes) if node.alive()).partitions("t")
    answer = partitions and partitions[0]["leaderId"] > 0 and nodes[partitions[0]["leaderId"]].ask(api, version, **fields)
    return answer if answer and wire.errors_in(answer) == {0} else None


def ask_any(nodes, api, version, **fields):
    """The first answer without an error that any broker gives."""

    def accepted():
        answers = (node.ask(api, version, **fields) for node in brokers(nodes))
        return next((answer for answer in answers if answer and wire.errors_in(answer) == {0}), None)

    return wait_for(accepted, f"a broker to accept {api}", TIMEOUT)


def write(nodes, records, acks=-1, transactional_id=None, **header):
    """One batch for each. Returns the offset of the last one."""
    for key, value in records:
        data = [{"name": "t", "partitionData": [{"index": 0, "records": batch([(key, value, ())], **header)}]}]
        fields = {"transactionalId": transactional_id, "acks": acks, "timeoutMs": 10000, "topicData": data}
        answer = wait_for(lambda f=fields: ask_leader(nodes, "Produce", 9, **f), "a write", TIMEOUT)
    return answer["responses"][0]["partitionResponses"][0]["baseOffset"]


def offset_at(nodes, timestamp):
    asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": timestamp}]}]
    answer = wait_for(lambda: ask_leader(nodes, "ListOffsets", 7, replicaId=-1, topics=asked), "an offset", TIMEOUT)
    return answer["topics"][0]["partitions"][0]["offset"]


def batches(nodes, offset, end, isolation=0):
    """(header, bytes, the aborted transactions of its answer) of each batch. It checks the CRCs in every answer."""

    def fetched():
        asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]
        answer = ask_leader(nodes, "Fetch", 12, replicaId=-1, isolationLevel=isolation, topics=asked)
        partition = answer and answer["responses"][0]["partitions"][0]
        return partition and [(*found, partition["abortedTransactions"] or []) for found in headers_of(partition["records"] or b"")]

    while offset < end:
        for fields, raw, aborted in wait_for(fetched, f"the record at offset {offset}", TIMEOUT):
            equal(crc32c(raw[CRC_FROM:]), fields["crc"], f"the CRC of the batch at offset {fields['baseOffset']}")
            offset = fields["baseOffset"] + fields["lastOffsetDelta"] + 1
            yield fields, raw, aborted


def read(nodes, offset, count):
    """From a log without gaps."""
    got = [record for _, raw, _ in batches(nodes, offset, offset + count) for record in records_of(raw)][:count]
    equal([record[0] for record in got], list(range(offset, offset + count)), "the offsets")
    return [(key, value) for _, key, value, _ in got]


def last_values(nodes, end):
    """{key: (offset, the start of its value)}, as a read_committed consumer sees them. A producer has one transaction at most."""
    last = {}
    for fields, raw, aborted in batches(nodes, 0, end, isolation=1):
        if not fields["attributes"] & CONTROL and fields["producerId"] not in [entry["producerId"] for entry in aborted]:
            last.update({key: (offset, value[:20]) for offset, key, value, _ in records_of(raw)})
    return last


def assign(nodes, replicas):
    asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": replicas}]}]
    ask_any(nodes, "AlterPartitionReassignments", 0, topics=asked, timeoutMs=10000)


def each_leader(nodes, order=(1, 2, 3)):
    """Makes each of these nodes lead in turn, and yields its id."""

    def leads(number):
        nodes[1].ask("ElectLeaders", 2, electionType=0, topicPartitions=[{"topic": "t", "partitions": [0]}], timeoutMs=10000)
        return all((node.partitions("t") or [{}])[0].get("leaderId") == number for node in brokers(nodes))

    for number in order:
        assign(nodes, [number, *(other for other in order if other != number)])
        wait_for(lambda n=number: leads(n), f"node {number} to lead", TIMEOUT)
        yield number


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
    nodes.complete(TIMEOUT)


def ottla(node, *words, status=0):
    return run([ottla_binary(), *words, "-b", node.bootstrap], status=status)


def start_in_turn(nodes, *numbers):
    for number in numbers:
        nodes[number].start()
        nodes.complete(TIMEOUT)


@contextlib.contextmanager
def stopped(nodes, leader=1):
    """Stops three_brokers() cleanly, and starts them again. The leader stops last and starts first, so it is elected again."""
    others = [node.id for node in brokers(nodes) if node.id != leader]
    for number in (*others, leader, 4):
        stop(nodes[number])
    yield
    start_in_turn(nodes, 4, leader, *others)


def flip_bit(path, position, bit=0):
    """As rot does: the file keeps its time, and the bad bytes are only on the disk."""
    before = path.stat()
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, position)[0] ^ 1 << bit]), position)
        os.fdatasync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def await_compaction(nodes, replicas, replaced):
    for number in replicas:
        wait_for(lambda n=number: replaced not in (stored(nodes[n]) or replaced), f"node {number} to compact", TIMEOUT)


def create_with_gaps(nodes, replicas):
    """Compaction leaves only the odd offsets in the two closed segments. Returns the last values."""
    create(nodes, replicas, segment_bytes=1 << 20, cleanup_policy="compact")
    for key, value in RECORDS:
        write(nodes, [(key, b"(old %s)" % key), (key, value)])
    await_compaction(nodes, replicas, b"(old key 50)")
    return {key: (2 * n + 1, value[:20]) for n, (key, value) in enumerate(RECORDS)}


@case(seconds=240, needs=())
def a_bit_flips_in_the_topic_id():
    with three_brokers() as nodes:
        create(nodes)
        write(nodes, RECORDS[:10])
        path = folder(nodes[1]) / "partition.metadata"
        intact = path.read_bytes()
        with stopped(nodes):
            at = next(at for at in range(intact.index(b"topic_id: ") + 10, len(intact)) if bytes([intact[at] ^ 1]).isalnum())
            flip_bit(path, at)  # it is still a valid id

        equal(write(nodes, RECORDS[10:11]), 10, "the next offset")
        for leader in each_leader(nodes):
            check(read(nodes, 0, 11) == RECORDS[:11], f"node {leader} serves other records")
        equal(path.read_bytes(), intact, "the file")


def a_replica_with_other_records_returns(damage):
    """Node 1 has records at offsets 5 to 7 that nobody has copied. Node 3 writes others there, and then loses its epochs."""
    with three_brokers() as nodes:
        create(nodes)
        write(nodes, RECORDS[:5])
        stop(nodes[2])
        stop(nodes[3])
        equal(write(nodes, RECORDS[20:23], acks=1), 7, "the last offset of node 1")
        stop(nodes[1])
        start_in_turn(nodes, 3, 2)
        equal(write(nodes, RECORDS[5:10]), 9, "the last offset of node 3")

        stop(nodes[2])
        stop(nodes[3])
        check(RECORDS[20][1] in stored(nodes[1]), "node 1 has no records of its own")
        damage(folder(nodes[3]) / "leader-epoch-checkpoint")
        start_in_turn(nodes, 3, 2)
        write(nodes, RECORDS[10:11])
        start_in_turn(nodes, 1)

        for leader in each_leader(nodes):
            check(read(nodes, 0, 11) == RECORDS[:11], f"node {leader} serves other records")
        check(stored(nodes[1]) == stored(nodes[2]) == stored(nodes[3]), "the replicas differ")


@case(seconds=240, needs=())
def the_leader_epochs_are_removed():
    a_replica_with_other_records_returns(os.unlink)


@case(seconds=240, needs=())
def the_leader_epochs_are_emptied():
    a_replica_with_other_records_returns(lambda path: os.truncate(path, 0))


@case(seconds=240, needs=())
def a_closed_segment_of_a_compacted_topic_is_emptied():
    with three_brokers() as nodes:
        wanted = create_with_gaps(nodes, [1, 2, 3])
        with stopped(nodes):
            _, closed, _ = sorted(folder(nodes[1]).glob("*.log"))
            os.truncate(closed, 0)

        for leader in each_leader(nodes):
            equal(wanted.items() - last_values(nodes, 2 * len(RECORDS)).items(), set(), f"the records that node {leader} lacks")


@case(seconds=240, needs=())
def a_new_replica_copies_no_flipped_base_offset():
    """The record moves into the gap before it, so the offsets still rise."""
    with three_brokers() as nodes:
        wanted = create_with_gaps(nodes, [1, 2])
        with stopped(nodes):
            path = min(folder(nodes[1]).glob("*.log"))
            data = path.read_bytes()
            flip_bit(path, data.index(next(raw for fields, raw in headers_of(data) if fields["baseOffset"] == 21)) + 7)

        next(each_leader(nodes, (1, 2)))
        assign(nodes, [1, 2, 3])
        for leader in each_leader(nodes, (3, 1, 2)):
            equal(last_values(nodes, 2 * len(RECORDS)).items() ^ wanted.items(), set(), f"the records that differ on node {leader}")


def write_and_abort(nodes, key, value):
    ask_any(nodes, "FindCoordinator", 3, key="x", keyType=1)
    given = ask_any(nodes, "InitProducerId", 4, transactionalId="x", transactionTimeoutMs=600000, producerId=-1, producerEpoch=-1)
    producer = {"producerId": given["producerId"], "producerEpoch": given["producerEpoch"]}
    ask_any(nodes, "AddPartitionsToTxn", 3, v3AndBelowTransactionalId="x", v3AndBelowProducerId=given["producerId"],
            v3AndBelowProducerEpoch=given["producerEpoch"], v3AndBelowTopics=[{"name": "t", "partitions": [0]}])
    offset = write(nodes, [(key, value)], transactional_id="x", attributes=TRANSACTIONAL, baseSequence=0, **producer)
    ask_any(nodes, "EndTxn", 3, transactionalId="x", committed=False, **producer)
    wait_for(lambda: offset_at(nodes, -1) == offset + 2, "the marker", TIMEOUT)


@case(seconds=240, needs=())
def compaction_follows_a_flipped_bit_in_a_transaction_index():
    """No consumer reads before the compaction, so the cleaner is the first to use the index."""
    with three_brokers() as nodes:
        create(nodes, segment_bytes=1 << 20)
        write(nodes, [(b"key", b"committed"), (RECORDS[0][0], b"(old)")])
        write_and_abort(nodes, b"key", b"aborted")
        end = write(nodes, RECORDS[:40]) + 1
        with stopped(nodes):
            flip_bit(min(folder(nodes[1]).glob("*.txnindex")), 9)  # in the producer id

        compact = [{"name": "cleanup.policy", "configOperation": 0, "value": "compact"}]
        ask_any(nodes, "IncrementalAlterConfigs", 1, resources=[{"resourceType": 2, "resourceName": "t", "configs": compact}])
        await_compaction(nodes, [1, 2, 3], b"(old)")
        for leader in each_leader(nodes):
            equal(last_values(nodes, end).get(b"key"), (0, b"committed"), f"the last value on node {leader}")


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
        equal(offset_at(nodes, -2), 7, "the log start on the first leader")
        for leader in each_leader(nodes):
            equal(offset_at(nodes, -2), 7, f"the log start on node {leader}")
            check(read(nodes, 7, 3) == RECORDS[7:10], f"node {leader} serves other records")


def a_rotten_record_is_read_back(read_back):
    """A consumer reads again and again until the record is repaired. Each answer must be right."""
    with three_brokers() as nodes:
        create(nodes)
        now = int(time.time() * 1000)
        for n in range(20):
            write(nodes, RECORDS[n : n + 1], now=now + n)
        path, whole = next(folder(nodes[1]).glob("*.log")), stored(nodes[1])
        with frozen(nodes[1].process):  # so it verifies nothing meanwhile
            time.sleep(TRUSTED)
            flip_bit(path, whole.index(b"<10>"))

        def is_repaired():
            check(read(nodes, 10, 1) == RECORDS[10:11] and read(nodes, 0, 20) == RECORDS[:20], "other records are served")
            return stored(nodes[1]) == whole

        read_back(nodes, now)
        wait_for(is_repaired, "the repair", TIMEOUT)
        for leader in each_leader(nodes):
            check(read(nodes, 0, 20) == RECORDS[:20], f"node {leader} serves other records")


@case(seconds=240, needs=())
def a_lookup_by_time_reads_a_rotten_record_back():
    """The lookups are for its neighbors, which share pages with it. One for the record itself would check its CRC."""

    def look_up(nodes, first_timestamp):
        for offset in (*range(10), *range(11, 20)):
            equal(offset_at(nodes, first_timestamp + offset), offset, "the offset for a time")

    a_rotten_record_is_read_back(look_up)


@case(seconds=240, needs=())
def another_program_reads_a_rotten_record_back():
    a_rotten_record_is_read_back(lambda nodes, _: stored(nodes[1]))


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
                 "a read of the newest batch to find its damage", TIMEOUT)
        equal(read(nodes, 0, 20) == RECORDS[:20], True, "whether the records are those that were written")
        wait_for(lambda: stored(nodes[1]) == whole, "the repair", TIMEOUT)


@case(seconds=240, needs=())
def a_folder_is_removed_under_a_running_node():
    for victim in (1, 2):
        with Nodes(BOTH, BOTH, BOTH, min_insync_replicas=2, replica_high_watermark_checkpoint_interval_ms=100, **FAST) as nodes:
            create(nodes, segment_bytes=1 << 20)
            write(nodes, RECORDS[:-1])
            # In one step: closed segments that go after the node has looked are missed only when they are read.
            os.rename(folder(nodes[victim]), f"{nodes[victim].folder}/removed")
            write(nodes, RECORDS[-1:])

            wait_for(lambda n=nodes, v=victim: n[v].says("t-0 is complete again"), "the rebuilding", TIMEOUT)
            equal(read(nodes, 0, len(RECORDS)) == RECORDS, True, "whether the records are those that were written")
            wait_for(lambda n=nodes, v=victim: stored(n[v]) == stored(n[3]), "equal replicas", TIMEOUT)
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
            wait_for(lambda: (node.partitions("t") or [{"leaderId": 1}])[0]["leaderId"] < 0, "the partition to be offline", TIMEOUT)
            check("cluster elect --unclean" in ottla(node, "cluster", "health", status=1), "health does not name the command")
            stop(node)
            start(nodes)

        ottla(node, "cluster", "elect", "--unclean", "t:0")
        equal(write(nodes, RECORDS[:1]), 5, "the next offset")
        equal(read(nodes, 5, 1) == RECORDS[:1], True, "whether the record is the one that was written")
        wait_for(lambda: "healthy" in ottla(node, "cluster", "health", status=None), "health", TIMEOUT)


@case(seconds=240, needs=())
def a_single_node_keeps_a_lost_partition_offline():
    for end in (stop, lambda node: node.kill(), None):
        a_single_node_loses_a_folder(end)


@case(seconds=240, needs=())
def an_empty_segment_of_a_failed_roll_hides_nothing():
    """One lies within the first segment's offsets, and one within the last's. Apache Kafka leaves no files of ottla's."""
    for end, is_from_kafka in (stop, False), (lambda node: node.kill(), False), (stop, True), (lambda node: node.kill(), True):
        with Nodes(BOTH, **FAST) as nodes:
            create(nodes, segment_bytes=1 << 20)
            write(nodes, RECORDS)
            end(nodes[1])

            partition = pathlib.Path(folder(nodes[1]))
            for offset in 20, len(RECORDS) - 1:
                (partition / f"{offset:020}.log").touch(exist_ok=False)
            for own in [*partition.glob(".ottla-*"), *partition.parent.glob(".ottla-*")] if is_from_kafka else []:
                if own.is_file():
                    own.unlink()

            start(nodes)
            equal(read(nodes, 0, len(RECORDS)) == RECORDS, True, "whether the records are those that were written")
            equal(write(nodes, RECORDS[:1]), len(RECORDS), "the next offset")


if __name__ == "__main__":
    main()
