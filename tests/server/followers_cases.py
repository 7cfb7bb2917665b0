"""Replicas that were away, are slow or hold another history, in a cluster of real nodes: they end up equal to their leader."""

import contextlib
import glob
import json
import os
import pathlib
import shutil
import signal
import time
import urllib.request

from lib import wire
from lib.broker import free_port, ottla_binary
from lib.broker_rights import AUTHORIZER, keep_only_broker_rights
from lib.case import Skip, case, check, equal, main, run, wait_for
from lib.nodes import Nodes
from lib.records import batch, headers_of, records_of

TRANSACTIONAL, CONTROL = 0x10, 0x20
COMPACTED = {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0, "delete.retention.ms": 0}
DAY_MS = 86400000
NOT_LEADER_OR_FOLLOWER = 6
REBUILDS = "rebuilding the log"


@contextlib.contextmanager
def cluster(kafka=None, later=None, **more):
    """The controller is apart, so that any broker can be away. Tests write transaction markers themselves."""
    settings = {
        "broker_heartbeat_interval_ms": 200,
        "log_cleaner_backoff_ms": 50,
        "auto_leader_rebalance_enable": "false",
        "transaction_partition_verification_enable": "false",
    }
    with Nodes("broker", "broker", "broker", "controller", later=later or kafka, kafka=kafka, **settings, **more) as nodes:
        if kafka:
            nodes[kafka].start()  # it serves only once the controller runs
            nodes.complete()
        yield nodes


def ottla(node, *words, status=0):
    return run([ottla_binary(), *words, "-b", node.bootstrap], status=status)


def create(nodes, replicas, configs):
    topic = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": replicas}]}
    topic["configs"] = [{"name": name, "value": str(value)} for name, value in configs.items()]
    equal(wire.errors_in(nodes[1].ask("CreateTopics", 7, topics=[topic], timeoutMs=10000)), {0}, "the creation")
    nodes.in_sync(nodes[1], "t", len(replicas))


def configure(node, name, value, kind=2, resource="t"):
    changed = {"resourceType": kind, "resourceName": resource, "configs": [{"name": name, "value": str(value)}]}
    equal(wire.errors_in(node.ask("IncrementalAlterConfigs", 1, resources=[changed])), {0}, f"setting {name}")


def stop(node):
    node.signal(signal.SIGTERM)
    check(node.ended() in (0, 143), f"the status of broker {node.id}")


def await_leader(node):
    wait_for(lambda: node.leads("t", [0]), f"broker {node.id} to lead", 60)


def await_isr(node, ids):
    def isr():
        partitions = node.partitions("t")
        return partitions and set(partitions[0]["isrNodes"])

    wait_for(lambda: isr() == set(ids), f"the ISR {ids}", 60)


def elect(node, unclean=False):
    def is_elected():
        node.ask("ElectLeaders", 2, electionType=int(unclean), topicPartitions=[{"topic": "t", "partitions": [0]}], timeoutMs=5000)
        return node.leads("t", [0])

    wait_for(is_elected, f"broker {node.id} to be elected", 60, pause=0.2)


def write(node, pairs, acks=-1, **header):
    """One batch of (key, value). Returns its first offset."""
    records = batch([(key, value, ()) for key, value in pairs], **header)
    data = [{"name": "t", "partitionData": [{"index": 0, "records": records}]}]
    named = "test" if header.get("attributes") == TRANSACTIONAL else None
    answer = node.ask("Produce", 9, acks=acks, transactionalId=named, timeoutMs=10000, topicData=data)
    equal(wire.errors_in(answer), {0}, "produce")
    return answer["responses"][0]["partitionResponses"][0]["baseOffset"]


def end_transaction(node, producer, commits=False):
    marker = {"producerId": producer, "transactionResult": commits, "topics": [{"name": "t", "partitionIndexes": [0]}]}
    equal(wire.errors_in(node.ask("WriteTxnMarkers", 1, markers=[marker])), {0}, "the marker")


def offset_at(node, timestamp, isolation=0):
    asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": timestamp}]}]
    return node.ask("ListOffsets", 5, replicaId=-1, isolationLevel=isolation, topics=asked)["topics"][0]["partitions"][0]["offset"]


def fetch(node, offset):
    asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]
    return node.ask("Fetch", 12, replicaId=-1, maxWaitMs=500, minBytes=1, topics=asked)["responses"][0]["partitions"][0]


def read(node):
    """(offset, key, value) of all that the leader serves. A marker has the key "marker"."""
    found, offset, end = [], offset_at(node, -2), offset_at(node, -1)
    while offset < end:
        for fields, raw in headers_of(fetch(node, offset)["records"] or b""):
            found += [(at, "marker" if fields["attributes"] & CONTROL else key, value) for at, key, value, _ in records_of(raw)]
            offset = fields["baseOffset"] + fields["lastOffsetDelta"] + 1
    return found


def keys(node):
    return {key for _, key, _ in read(node)}


def clean_until(node, condition, what):
    """Each write closes a segment, so that the cleaner has a reason to run again."""

    def is_done():
        write(node, [(b"filler", b"x")])
        return condition()

    wait_for(is_done, what, 60, pause=0.1)


# ---- tombstones and markers ----


def away_during_a_purge(nodes, retention_ms=0, restarts_leader=False):
    """Broker 3 has a key and an open transaction when it stops. Both end, and no trace of that is left when it returns."""
    create(nodes, [3, 1, 2], {**COMPACTED, "delete.retention.ms": retention_ms})
    write(nodes[3], [(b"kept", b"1"), (b"deleted", b"1")])
    write(nodes[3], [(b"aborted", b"1")], attributes=TRANSACTIONAL, producerId=7, producerEpoch=0, baseSequence=0)
    stop(nodes[3])
    await_leader(nodes[1])

    configure(nodes[1], "delete.retention.ms", 0)
    write(nodes[1], [(b"deleted", None)])
    end_transaction(nodes[1], 7)
    write(nodes[1], [(b"filler", b"x")], producerId=7, producerEpoch=0, baseSequence=1)  # a producer's last batch would stay
    clean_until(nodes[1], lambda: keys(nodes[1]) == {b"kept", b"filler"}, "the tombstone and the marker to go")
    configure(nodes[1], "delete.retention.ms", retention_ms)
    if restarts_leader:
        stop(nodes[2])
        stop(nodes[1])
        nodes[1].start()
        await_leader(nodes[1])
        nodes[2].start()

    nodes[3].start()
    await_isr(nodes[1], [1, 2, 3])
    elect(nodes[3])
    write(nodes[3], [(b"filler", b"x")])
    equal(keys(nodes[3]), {b"kept", b"filler"}, "the keys that the returned replica serves")
    equal(offset_at(nodes[3], -1, isolation=1), offset_at(nodes[3], -1), "its last stable offset")
    equal(offset_at(nodes[3], -2), 0, "its log start")


@case(needs=(), seconds=120)
def a_replica_that_was_away_misses_no_tombstone_or_marker():
    with cluster() as nodes:
        away_during_a_purge(nodes)


@case(needs=(), seconds=120)
def neither_a_raised_retention_nor_a_restart_hides_a_purge():
    with cluster() as nodes:
        away_during_a_purge(nodes, retention_ms=DAY_MS, restarts_leader=True)


def lacks_text(node, text):
    with contextlib.suppress(FileNotFoundError):  # the cleaner renames the files
        return not any(text in path.read_bytes() for path in pathlib.Path(node.data, "t-0").glob("*.log*") if path.suffix != ".deleted")
    return False


def repair_from_a_cleaned_copy(nodes, lost_key, leads):
    """Broker 3 never cleans. It loses the segment with the last record of a key, and the others have purged a tombstone."""
    create(nodes, [3, 1, 2], COMPACTED)
    if not leads:
        stop(nodes[3])
        await_leader(nodes[1])
        nodes[3].start()
        await_isr(nodes[1], [1, 2, 3])
    leader = nodes[3 if leads else 1]

    write(leader, [(b"kept", b"1"), (b"deleted", b"1")])
    offsets = {}
    for key, value in (b"deleted", None), (b"filler", b"x"):
        time.sleep(0.01)  # longer than segment.ms
        offsets[key] = write(leader, [(key, value)])

    clean_until(leader, lambda: lacks_text(nodes[1], b"deleted") and lacks_text(nodes[2], b"deleted"), "the tombstone to go")
    segment = f"{nodes[3].data}/t-0/{offsets[lost_key]:020}.log"
    if leads:
        with open(segment, "r+b") as file:
            file.write(bytes(os.path.getsize(segment)))
        run([ottla_binary(), "log", "scrub", "--node", "3", "-b", nodes[3].bootstrap], status=None)
    else:
        stop(nodes[3])
        os.remove(segment)
        nodes[3].start()


def a_repair_brings_no_key_back(leads):
    with cluster(log_cleaner_enable=("true", "true", "false", "true")) as nodes:
        repair_from_a_cleaned_copy(nodes, b"deleted", leads)
        wait_for(lambda: "is complete again" in pathlib.Path(nodes[3].log).read_text().partition("its keys differ")[2], "the rebuild", 60)
        await_isr(nodes[1], [1, 2, 3])
        elect(nodes[3])
        equal(keys(nodes[3]), {b"kept", b"filler"}, "the keys that the repaired replica serves")


@case(needs=(), seconds=120)
def a_repair_brings_no_key_back_to_a_follower():
    a_repair_brings_no_key_back(leads=False)


@case(needs=(), seconds=120)
def a_repair_brings_no_key_back_to_a_leader():
    a_repair_brings_no_key_back(leads=True)


@case(needs=(), seconds=120)
def a_loss_passes_for_no_gap_without_the_checksums():
    with cluster() as nodes:
        create(nodes, [3, 1, 2], COMPACTED)
        write(nodes[3], [(b"kept", b"1"), (b"filler", b"x")])
        clean_until(nodes[3], lambda: all(offset != 1 for offset, _, _ in read(nodes[3])), "a gap")
        stop(nodes[3])
        for path in [*pathlib.Path(nodes[3].data, "t-0").glob(".ottla-checksums-*"), pathlib.Path(nodes[3].data, f"t-0/{0:020}.log")]:
            path.write_bytes(b"")

        nodes[3].start()
        wait_for(lambda: nodes[3].says("its keys differ"), "the comparison", 60)
        elect(nodes[3])
        equal(keys(nodes[3]), {b"kept", b"filler"}, "the keys that the replica serves")


@case(needs=(), seconds=120)
def equal_keys_do_not_vouch_for_transactions():
    """Broker 3 never cleans. Without the marker, its aborted record would share the outcome of the producer's next transaction."""
    with cluster(log_cleaner_enable=("true", "true", "false", "true")) as nodes:
        create(nodes, [3, 1, 2], COMPACTED)
        write(nodes[3], [(b"k", b"aborted")], attributes=TRANSACTIONAL, producerId=7, producerEpoch=0, baseSequence=0)
        time.sleep(0.01)  # longer than segment.ms
        end_transaction(nodes[3], 7)
        time.sleep(0.01)
        write(nodes[3], [(b"k", b"committed")], attributes=TRANSACTIONAL, producerId=7, producerEpoch=0, baseSequence=1)
        end_transaction(nodes[3], 7, commits=True)
        stop(nodes[3])
        await_leader(nodes[1])
        clean_until(nodes[1], lambda: read(nodes[1])[0][0] == 2 and lacks_text(nodes[2], b"aborted"), "the first transaction to go")

        os.remove(f"{nodes[3].data}/t-0/{1:020}.log")
        nodes[3].start()
        wait_for(lambda: nodes[3].says("after its repair, it may lack the markers of transactions"), "the comparison", 60)
        await_isr(nodes[1], [1, 2, 3])
        elect(nodes[3])
        equal([value for _, key, value in read(nodes[3]) if key == b"k"], [b"committed"], "what the replica serves")


def empty_checksums(node):
    for path in pathlib.Path(node.data, "t-0").glob(".ottla-checksums-*"):
        path.write_bytes(b"")


def start_leader_that_lacks_a_key(nodes):
    """Broker 3 leads alone, and nothing in its files shows the loss."""
    create(nodes, [3, 1, 2], COMPACTED)
    write(nodes[3], [(b"kept", b"1"), (b"filler", b"x")])
    clean_until(nodes[3], lambda: all(offset != 1 for offset, _, _ in read(nodes[3])), "a gap")
    for node in nodes[1], nodes[2], nodes[3]:
        stop(node)
    empty_checksums(nodes[3])
    pathlib.Path(nodes[3].data, f"t-0/{0:020}.log").write_bytes(b"")

    nodes[3].start()
    await_leader(nodes[3])
    wait_for(lambda: nodes[3].says("t-0 cannot be read: after its repair"), "the warning", 60)


def check_that_the_key_returns(nodes):
    wait_for(lambda: "is complete again" in pathlib.Path(nodes[3].log).read_text().partition("its keys differ")[2], "the rebuild", 60)
    await_isr(nodes[1], [1, 2, 3])
    elect(nodes[3])
    equal(keys(nodes[3]), {b"kept", b"filler"}, "the keys that the replica serves")


@case(needs=(), seconds=120)
def a_leader_serves_no_keys_before_they_are_compared():
    with cluster() as nodes:
        start_leader_that_lacks_a_key(nodes)
        equal(fetch(nodes[3], 0)["errorCode"], NOT_LEADER_OR_FOLLOWER, "the answer of the leader, which lacks a key")
        nodes[1].start()
        nodes[2].start()
        check_that_the_key_returns(nodes)


def await_scrub(node):
    """A pass saves its state when it begins and when it ends. The first state may be of an earlier process."""
    path, states = pathlib.Path(node.data, ".ottla-scrub"), set()

    def has_passed():
        states.add(path.read_bytes() if path.exists() else None)
        return len(states) > 3

    wait_for(has_passed, "a whole pass of the scrubber", 60)


@case(needs=(), seconds=180)
def a_comparison_of_keys_is_taken_up_after_a_crash():
    """The scrubber opens the log, and so learns that a comparison is due, while the broker still waits for its controller."""
    with cluster(ottla_scrub_interval_ms=1000) as nodes:
        start_leader_that_lacks_a_key(nodes)
        nodes[3].kill()
        nodes[4].freeze()
        nodes[3].start()
        await_scrub(nodes[3])
        nodes[4].signal(signal.SIGCONT)
        wait_for(lambda: nodes[3].says_since_start("t-0 cannot be read: after its repair"), "the warning to come again", 60)
        nodes[1].start()
        nodes[2].start()
        check_that_the_key_returns(nodes)


@case(needs=(), seconds=120)
def intact_replicas_are_not_rebuilt_from_an_unchecked_leader():
    with cluster() as nodes:
        start_leader_that_lacks_a_key(nodes)
        for node in nodes[1], nodes[2]:
            empty_checksums(node)
            node.start()
        check_that_the_key_returns(nodes)


@case(needs=(), seconds=120)
def an_empty_replica_does_not_confirm_an_unchecked_leader():
    with cluster() as nodes:
        start_leader_that_lacks_a_key(nodes)
        shutil.rmtree(pathlib.Path(nodes[1].data, "t-0"))
        nodes[1].start()
        said = ottla(nodes[3], "cluster", "health", status=1)
        check("t:0 was damaged, and is not served" in said, f"what health says: {said}")
        equal(nodes[3].partitions("t")[0]["isrNodes"], [3], "the ISR")

        nodes[2].start()
        check_that_the_key_returns(nodes)


@case(needs=(), seconds=120)
def a_harmless_repair_from_a_cleaned_copy_needs_no_rebuild():
    with cluster(log_cleaner_enable=("true", "true", "false", "true"), **AUTHORIZER) as nodes:
        keep_only_broker_rights(nodes[1])
        repair_from_a_cleaned_copy(nodes, b"filler", leads=False)
        wait_for(lambda: nodes[3].says("it has the same keys as broker 1"), "the comparison", 60)
        check(not nodes[3].says("lacks records"), "the log was fetched again")


@case(needs=("java",), seconds=240)
def a_repair_that_apache_kafka_cannot_check_gets_a_warning():
    with cluster(kafka=1, log_cleaner_enable=("true", "true", "false", "true")) as nodes:
        create(nodes, [1, 3], COMPACTED)
        write(nodes[1], [(b"kept", b"1"), (b"filler", b"x")])
        clean_until(nodes[1], lambda: all(offset != 1 for offset, _, _ in read(nodes[1])), "a gap")
        stop(nodes[3])
        os.remove(f"{nodes[3].data}/t-0/{0:020}.log")

        nodes[3].start()
        wait_for(lambda: nodes[3].says("keys may be missing or deleted ones may be back. Broker 1 cannot check"), "the warning", 60)


@case(needs=("java",), seconds=240)
def no_tombstone_is_missed_under_apache_kafka():
    with cluster(kafka=1) as nodes:
        away_during_a_purge(nodes)


@case(needs=(), seconds=120)
def a_short_absence_costs_no_new_copy():
    with cluster() as nodes:
        create(nodes, [1, 2, 3], COMPACTED)
        write(nodes[1], [(b"kept", b"1"), (b"deleted earlier", None), (b"deleted", b"1")])
        clean_until(nodes[1], lambda: b"deleted earlier" not in keys(nodes[1]), "an earlier tombstone to go")
        configure(nodes[1], "delete.retention.ms", DAY_MS)
        stop(nodes[3])

        replaced = write(nodes[1], [(b"filler", b"x")])
        write(nodes[1], [(b"deleted", None)])
        clean_until(nodes[1], lambda: replaced not in [at for at, _, _ in read(nodes[1])], "a gap after the replica's end")
        nodes[3].start()
        await_isr(nodes[1], [1, 2, 3])
        check(not nodes[3].says(REBUILDS), "the log was fetched again")


def slow_first_copy(nodes):
    """A throttle holds broker 3 in the middle of its first copy, while a key that it has is deleted."""
    create(nodes, [1, 2], {**COMPACTED, "follower.replication.throttled.replicas": "0:3"})
    write(nodes[1], [(b"deleted", b"." * 50000)])
    clean_until(nodes[1], lambda: len(glob.glob(f"{nodes[1].data}/t-0/*.log")) > 1, "a second segment")
    configure(nodes[3], "follower.replication.throttled.rate", 1, kind=4, resource="3")
    moved = [{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": [3, 1, 2]}]}]
    nodes[1].ask("AlterPartitionReassignments", 0, topics=moved, timeoutMs=10000)
    wait_for(lambda: any(os.path.getsize(path) for path in glob.glob(f"{nodes[3].data}/t-0/*.log")), "the first records")
    write(nodes[1], [(b"deleted", None)])


def finish_first_copy(nodes):
    configure(nodes[3], "follower.replication.throttled.rate", 1 << 30, kind=4, resource="3")
    await_isr(nodes[1], [1, 2, 3])
    elect(nodes[3])
    clean_until(nodes[3], lambda: keys(nodes[3]) == {b"filler"}, "the new replica to be without the deleted key")


@case(needs=(), seconds=120)
def the_leader_keeps_tombstones_for_a_slow_first_copy():
    with cluster() as nodes:
        slow_first_copy(nodes)
        clean_until(nodes[1], lambda: not any(b"deleted" in raw for raw in stored(nodes[2])), "broker 2 to purge the tombstone")
        finish_first_copy(nodes)
        check(not nodes[3].says(REBUILDS), "the log was fetched again")


@case(needs=("java",), seconds=240)
def a_slow_first_copy_from_apache_kafka_is_read_again():
    with cluster(kafka=1) as nodes:
        slow_first_copy(nodes)
        clean_until(nodes[1], lambda: b"deleted" not in keys(nodes[1]), "the tombstone to go")
        finish_first_copy(nodes)
        check(nodes[3].says("may have outlasted delete.retention.ms"), "the reason is not in the log")


def stored(node):
    """The bytes of its segments. One that is being replaced is waited for."""

    def try_to_read():
        try:
            return [path.read_bytes() for path in sorted(pathlib.Path(node.data, "t-0").glob("*.log"))]
        except FileNotFoundError:
            return None

    return wait_for(try_to_read, f"the segments of broker {node.id}")


@case(needs=(), seconds=120)
def a_compacted_log_keeps_its_start():
    """In a new replica, in another directory, and after a restart."""
    with cluster(later=3) as nodes:
        other = os.path.join(nodes[3].folder, "other")
        settings = pathlib.Path(nodes[3].properties)
        settings.write_text(settings.read_text().replace(f"log.dirs={nodes[3].data}", f"log.dirs={nodes[3].data},{other}"))
        cluster_id = nodes[1].ask("Metadata", 9, topics=[])["clusterId"]
        run([ottla_binary(), "storage", "format", "--cluster-id", cluster_id, "--config", str(settings), "--ignore-formatted"])
        nodes[3].start()
        nodes.complete()

        create(nodes, [1], COMPACTED)
        clean_until(nodes[1], lambda: read(nodes[1])[0][0] > 2, "a gap at the log start")
        moved = [{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": [3]}]}]
        nodes[1].ask("AlterPartitionReassignments", 0, topics=moved, timeoutMs=10000)
        await_leader(nodes[3])
        equal(offset_at(nodes[3], -2), 0, "the log start of a new replica")

        target = nodes[3].data if os.path.isdir(f"{other}/t-0") else other
        nodes[3].ask("AlterReplicaLogDirs", 2, dirs=[{"path": target, "topics": [{"name": "t", "partitions": [0]}]}])
        wait_for(lambda: nodes[3].says("t-0 has moved"), "the move", 60)
        equal(offset_at(nodes[3], -2), 0, "the log start after the move")

        stop(nodes[3])
        nodes[3].start()
        await_leader(nodes[3])
        equal(offset_at(nodes[3], -2), 0, "the log start after a restart")


# ---- other histories ----


def replace_value(node, old, new):
    """Leaves a batch that is intact, in the same epoch, and has other records. The node is stopped."""
    (path,) = [path for path in pathlib.Path(node.data, "t-0").glob("*.log") if old in path.read_bytes()]
    rewritten = b""
    for fields, raw in headers_of(path.read_bytes()):
        if old in raw:
            kept = {name: fields[name] for name in ("baseOffset", "partitionLeaderEpoch")}
            records = [(key, new if value == old else value, ()) for _, key, value, _ in records_of(raw)]
            raw = batch(records, now=fields["baseTimestamp"], **kept)
        rewritten += raw
    path.write_bytes(rewritten)


@case(needs=(), seconds=120)
def a_follower_compares_before_it_joins():
    """Only its last record is not committed, but the difference begins far below."""
    with cluster() as nodes:
        create(nodes, [1, 2, 3], {"min.insync.replicas": 3})
        for n in range(39):
            write(nodes[1], [(b"k", b"<%d>" % n + b"." * 100)])
        stop(nodes[2])
        write(nodes[1], [(b"k", b"<39>" + b"." * 100)], acks=1)
        wait_for(lambda: stored(nodes[3]) == stored(nodes[1]), "broker 3 to have the last record", 30)
        stop(nodes[3])
        for n in range(10, 40):
            replace_value(nodes[3], b"<%d>" % n + b"." * 100, b"[%d]" % n + b"." * 100)
        write(nodes[1], [(b"k", b"later")], acks=1)

        nodes[2].start()
        nodes[3].start()
        await_isr(nodes[1], [1, 2, 3])
        wait_for(lambda: stored(nodes[3]) == stored(nodes[1]), "broker 3 to have the leader's bytes", 30)


@case(needs=(), seconds=120)
def a_follower_with_only_committed_records_joins_without_reading_any():
    port = free_port()
    listeners = tuple(f"HTTP://127.0.0.1:{port if number == 1 else free_port()}" for number in range(1, 5))

    def bytes_replicated():
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=20) as answer:
            lines = answer.read().decode().splitlines()
        (sample,) = [line for line in lines if line.startswith("kafka_server_brokertopicmetrics_replicationbytesout")]
        return int(sample.split()[-1])

    with cluster(ottla_http_listeners=listeners) as nodes:
        create(nodes, [1, 3], {})
        write(nodes[1], [(b"k", b"." * 100000)])
        asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 20}]}]
        wait_for(
            lambda: nodes[3].ask("Fetch", 12, replicaId=-1, topics=asked)["responses"][0]["partitions"][0]["records"],
            "broker 3 to know that the record is committed",
        )
        stop(nodes[3])
        await_isr(nodes[1], [1])
        before = bytes_replicated()

        nodes[3].start()
        await_isr(nodes[1], [1, 3])
        check(bytes_replicated() - before < 100000, "the leader has sent the record again")


@case(needs=(), seconds=120)
def a_follower_that_asks_again_hears_the_high_watermark_again():
    """It may have discarded the first answer. The test plays broker 3, which is stopped."""
    with cluster() as nodes, wire.Connection(nodes[1].bootstrap) as leader:
        create(nodes, [1, 3], {})
        write(nodes[1], [(b"k", b"v")])
        stop(nodes[3])
        topic_id = nodes[1].ask("Metadata", 12, topics=[{"name": "t"}])["topics"][0]["topicId"]
        asked = [{"topicId": topic_id, "partitions": [{"partition": 0, "fetchOffset": 1, "logStartOffset": 0, "partitionMaxBytes": 1000}]}]

        session = 0
        for epoch, (topics, wanted) in enumerate([(asked, [1]), ([], []), (asked, [1])]):
            answer = leader.call("Fetch", 15, replicaState={"replicaId": 3}, sessionId=session, sessionEpoch=epoch, topics=topics)
            session = answer["sessionId"]
            equal(wire.errors_in(answer), {0}, "the errors")
            equal([p["highWatermark"] for t in answer["responses"] for p in t["partitions"]], wanted, f"the answer to fetch {epoch}")


@case(needs=("java",), seconds=240)
def a_follower_compares_with_apache_kafka():
    with cluster(kafka=1) as nodes:
        create(nodes, [1, 2, 3], {})
        for n in range(40):
            write(nodes[1], [(b"k", b"<%d>" % n + b"." * 100)])
        for number in (2, 3):
            stop(nodes[number])
        for n in range(10, 40):
            replace_value(nodes[3], b"<%d>" % n + b"." * 100, b"[%d]" % n + b"." * 100)

        for number in (2, 3):
            nodes[number].start()
        await_isr(nodes[1], [1, 2, 3])
        wait_for(lambda: stored(nodes[3]) == stored(nodes[1]), "broker 3 to have the leader's bytes", 30)
        check(not nodes[2].says("truncated"), "an equal replica was cut")


@case(needs=(), seconds=120)
def committed_records_that_are_cut_are_saved_and_reported():
    port = free_port()
    listeners = tuple(f"HTTP://127.0.0.1:{port if number == 2 else free_port()}" for number in range(1, 5))
    with cluster(ottla_http_listeners=listeners) as nodes:
        create(nodes, [2, 1], {})
        write(nodes[2], [(b"k", b"on both")])
        stop(nodes[1])
        for n in range(3):
            write(nodes[2], [(b"k", b"committed %d" % n)])
        stop(nodes[2])
        nodes[1].start()
        nodes.complete()
        elect(nodes[1], unclean=True)
        write(nodes[1], [(b"k", b"in their place")])

        nodes[2].start()
        await_isr(nodes[1], [1, 2])
        (file,) = glob.glob(f"{nodes[2].data}/.ottla-dropped-*")
        equal([value for _, _, value, _ in records_of(pathlib.Path(file).read_bytes())], [b"committed %d" % n for n in range(3)], file)

        stop(nodes[2])
        nodes[2].start()
        await_isr(nodes[1], [1, 2])
        health = ottla(nodes[1], "cluster", "health", status=1)
        check("offsets 1-3 of t:0 are lost on broker 2" in health and file in health, health)
        report = json.loads(ottla(nodes[1], "log", "scrub", "--status", "--json", status=1))
        equal([(r["state"], r["file"]) for node in report for r in node["ranges"]], [("dropped", file)], "the ranges")
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=20) as answer:
            sample = 'ottla_log_lost_records{topic="t",partition="0",first_offset="1",last_offset="3"} 3'
            check(sample in answer.read().decode(), "the metric is missing")

        os.remove(file)
        ottla(nodes[1], "log", "scrub", "--status")


@case(needs=(), seconds=300)
def more_than_a_gibibyte_of_committed_records_is_saved():
    with cluster(log_segment_bytes=1 << 28) as nodes:
        if shutil.disk_usage(nodes.folder).free < 8 << 30:
            raise Skip("it needs 8 GiB of free space")
        create(nodes, [2, 1], {})
        stop(nodes[1])
        data = [{"name": "t", "partitionData": [{"index": 0, "records": batch([bytes(1000000)])}]}]
        with wire.Connection(nodes[2].bootstrap, seconds=60) as connection:
            for _ in range(1100):
                equal(wire.errors_in(connection.call("Produce", 9, acks=-1, timeoutMs=60000, topicData=data)), {0}, "produce")
        size = sum(os.path.getsize(path) for path in glob.glob(f"{nodes[2].data}/t-0/*.log"))
        stop(nodes[2])

        nodes[1].start()
        nodes.complete()
        elect(nodes[1], unclean=True)
        nodes[2].start()
        await_isr(nodes[1], [1, 2])
        equal(sum(os.path.getsize(path) for path in glob.glob(f"{nodes[2].data}/.ottla-dropped-*")), size, "the bytes that are saved")


# ---- the scrub's comparison ----


def compared(node, status):
    """For each broker: how many replicas are equal, and the first offsets of those that differ."""
    report = json.loads(ottla(node, "log", "scrub", "--json", status=status))
    brokers = {n["node"]: n["comparison"] for n in report if "comparison" in n}
    return {number: (c["equal"], [d["first_offset"] for d in c["different"]]) for number, c in brokers.items()}


def hide_a_difference(nodes):
    """Offset 1 of broker 3 gets another value, too far back for the comparison before it joins."""
    stop(nodes[3])
    replace_value(nodes[3], b"right", b"wrong")
    nodes[3].start()
    await_isr(nodes[1], [1, 2, 3])


def fill_32_offsets(nodes, configs):
    create(nodes, [1, 2, 3], configs)
    for n in range(32):
        write(nodes[1], [(b"k%d" % n, b"right" if n == 1 else b"." * 500)])


@case(needs=(), seconds=120)
def a_scrub_reports_replicas_that_differ():
    with cluster() as nodes:
        fill_32_offsets(nodes, {})
        equal(compared(nodes[1], 0), {1: (1, []), 2: (1, []), 3: (1, [])}, "equal replicas")

        hide_a_difference(nodes)
        before = stored(nodes[3])
        equal(compared(nodes[1], 1), {1: (1, []), 2: (1, []), 3: (0, [1])}, "a difference")
        said = ottla(nodes[1], "log", "scrub", status=1)
        check("t:0 on broker 3 differs from other replicas, first within offsets 1 to 1" in said, said)
        equal(stored(nodes[3]), before, "the replica that differs")

        # The advice works.
        stop(nodes[3])
        said = ottla(nodes[1], "log", "scrub", status=1)
        check("those of broker 3 were not compared" in said, said)
        os.rename(f"{nodes[3].data}/t-0", f"{nodes[3].folder}/t-0")
        nodes[3].start()
        await_isr(nodes[1], [1, 2, 3])
        equal(compared(nodes[1], 0), {1: (1, []), 2: (1, []), 3: (1, [])}, "after a new copy")


@case(needs=(), seconds=120)
def a_scrub_compares_compacted_logs_by_what_readers_get():
    """Broker 3 never cleans, so it has replaced values, aborted records, tombstones and markers that the others lack."""
    with cluster(log_cleaner_enable=("true", "true", "false", "true")) as nodes:
        fill_32_offsets(nodes, COMPACTED)
        write(nodes[1], [(b"k2", b"aborted")], attributes=TRANSACTIONAL, producerId=7, producerEpoch=0, baseSequence=0)
        end_transaction(nodes[1], 7)
        write(nodes[1], [(b"k3", b"replaced"), (b"k4", None)], producerId=7, producerEpoch=0, baseSequence=1)
        clean_until(nodes[1], lambda: not keys(nodes[1]) & {b"k4", "marker"}, "the tombstone and the marker to go")
        write(nodes[1], [(b"k5", b"open")], attributes=TRANSACTIONAL, producerId=8, producerEpoch=0, baseSequence=0)
        equal(compared(nodes[1], 0), {1: (1, []), 2: (1, []), 3: (1, [])}, "replicas that are compacted differently")

        hide_a_difference(nodes)
        equal([len(different) for _, different in compared(nodes[1], 1).values()], [0, 0, 1], "the differences")

        configure(nodes[1], "cleanup.policy", "delete")
        equal([len(different) for _, different in compared(nodes[1], 1).values()], [0, 0, 1], "the differences of a formerly compacted log")


if __name__ == "__main__":
    main()
