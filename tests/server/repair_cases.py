"""Damaged replicas in a cluster of real nodes: while another copy exists, no record is lost, and the damaged bytes are
replaced. tests/cli/scrub_cases.py has what people are told, and single nodes."""

import pathlib
import re
import shutil
import signal

from lib import wire
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import CRC_FROM, batch, crc32c, headers_of, records_of

BATCHES, RECORDS = 120, 10  # records in each batch
VALUES = [(b"<%d>" % n).ljust(2000, b".") for n in range(BATCHES * RECORDS)]
ONE_SEGMENT, THREE_SEGMENTS = 1 << 30, 1 << 20
# Bytes of a batch. The checksum covers only the last of them.
IN_OFFSET, IN_LENGTH, IN_RECORDS = 7, 9, 100


def cluster(segment_bytes):
    """The controller is apart, so that a broker that returns alone can be elected."""
    settings = {"min_insync_replicas": 2, "broker_session_timeout_ms": 3000, "broker_heartbeat_interval_ms": 200}
    return Nodes("broker", "broker", "broker", "controller", log_segment_bytes=segment_bytes, **settings)


def segments(node):
    return sorted(pathlib.Path(node.data, "t-0").glob("*.log"))


def stored(node):
    """The bytes of all its segments; None: one was replaced meanwhile."""
    try:
        return b"".join(path.read_bytes() for path in segments(node))
    except FileNotFoundError:
        return None


def fill(nodes, replicas=(1, 2, 3)):
    """Writes VALUES to the topic t, which broker 1 leads. Returns the bytes that each replica has then."""
    placed = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": list(replicas)}]}
    equal(wire.errors_in(nodes[1].ask("CreateTopics", 7, topics=[placed], timeoutMs=10000)), {0}, "the creation")
    equal(nodes.in_sync(nodes[1], "t", len(replicas))[0]["leaderId"], 1, "the leader")

    with wire.Connection(nodes[1].bootstrap) as c:
        for first in range(0, len(VALUES), RECORDS):
            data = [{"name": "t", "partitionData": [{"index": 0, "records": batch(VALUES[first : first + RECORDS])}]}]
            equal(wire.errors_in(c.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)), {0}, "produce")

    whole = stored(nodes[1])
    wait_until_stored(nodes, whole, replicas)
    return whole


def flip_bit(node, number, byte):
    """In a byte of the batch with this number, which counts from 0. Returns the path of its segment."""
    for path in segments(node):
        position = 0
        for fields, raw in headers_of(path.read_bytes()):
            if fields["baseOffset"] == number * RECORDS:
                with open(path, "r+b") as segment:
                    segment.seek(position + byte)
                    segment.write(bytes([raw[byte] ^ 0x40]))
                return path
            position += len(raw)
    raise LookupError(f"broker {node.id} has no batch {number}")


def stop(node):
    node.signal(signal.SIGTERM)
    equal(node.ended(), 0, f"the status of broker {node.id}")


def fetch(nodes, offset):
    """From the leader, as broker 1 knows it; nothing if there is an error."""
    partitions = nodes[1].partitions("t")
    if not partitions or partitions[0]["leaderId"] < 0:
        return b""
    asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]
    answer = nodes[partitions[0]["leaderId"]].ask("Fetch", 12, replicaId=-1, topics=asked)
    return (answer and answer["responses"] and answer["responses"][0]["partitions"][0]["records"]) or b""


def read_all(nodes):
    """Like a consumer that checks CRCs, and asks again after an error. It must get VALUES, at their offsets."""
    offset = 0
    while offset < len(VALUES):
        batches = wait_for(lambda at=offset: list(headers_of(fetch(nodes, at))), f"the record at offset {offset}", 40)
        for fields, raw in batches:
            equal(crc32c(raw[CRC_FROM:]), fields["crc"], f"the CRC of the batch at offset {offset}")
            got = [(at, value) for at, _, value, _ in records_of(raw)]
            equal(got, list(enumerate(VALUES[offset : offset + RECORDS], offset)), "the records")
            offset += RECORDS


def wait_until_stored(nodes, whole, replicas=(1, 2, 3)):
    for number in replicas:
        wait_for(lambda n=number: stored(nodes[n]) == whole, f"broker {number} to have the bytes that were written", 40)


def damaged_leader_returns_first(number, byte):
    with cluster(ONE_SEGMENT) as nodes:
        whole = fill(nodes)
        for broker in (2, 3, 1):
            nodes[broker].kill()
        flip_bit(nodes[1], number, byte)

        nodes[1].start()
        nodes.complete()
        nodes[2].start()
        nodes[3].start()
        read_all(nodes)
        nodes.in_sync(nodes[1], "t", 3)
        wait_until_stored(nodes, whole)


@case(seconds=120, needs=())
def a_wrong_length_makes_nobody_cut():
    damaged_leader_returns_first(10, IN_LENGTH)


@case(seconds=120, needs=())
def a_damaged_last_batch_is_no_torn_write():
    damaged_leader_returns_first(BATCHES - 1, IN_RECORDS)


@case(seconds=120, needs=())
def replicas_that_are_all_damaged_repair_each_other():
    """The batches are neighbours, so that no replica has the whole stretch."""
    with cluster(ONE_SEGMENT) as nodes:
        whole = fill(nodes)
        for broker in (2, 3, 1):
            nodes[broker].kill()
        for broker, byte in ((1, IN_LENGTH), (2, IN_RECORDS), (3, IN_OFFSET)):
            flip_bit(nodes[broker], 50 + broker, byte)
            nodes[broker].start()

        read_all(nodes)
        nodes.in_sync(nodes[1], "t", 3)
        wait_until_stored(nodes, whole)


@case(seconds=120, needs=())
def only_what_every_replica_lacks_is_lost():
    """The damaged stretches overlap in the batches 48 to 50."""
    with cluster(ONE_SEGMENT) as nodes:
        whole = [raw for _, raw in headers_of(fill(nodes))]
        for broker in (2, 3, 1):
            nodes[broker].kill()
        for broker, (first, last) in {1: (30, 70), 2: (20, 50), 3: (48, 90)}.items():
            with open(segments(nodes[broker])[0], "r+b") as segment:
                segment.seek(sum(map(len, whole[:first])))
                segment.write(bytes(sum(map(len, whole[first : last + 1]))))
            nodes[broker].start()

        def with_records(broker):
            data = stored(nodes[broker]) or b""
            return data.startswith(b"".join(whole[:48])) and data.endswith(b"".join(whole[51:])) and len(data) < sum(map(len, whole))

        for broker in (1, 2, 3):
            wait_for(lambda n=broker: with_records(n), f"broker {broker} to have all the other batches", 60)
        nodes.in_sync(nodes[1], "t", 3)


@case(seconds=120, needs=())
def a_follower_is_rebuilt_from_a_damaged_leader():
    """Nothing but the follower's fetch reads the old segment. Broker 2 has the only whole copy."""
    with cluster(THREE_SEGMENTS) as nodes:
        whole = fill(nodes)
        stop(nodes[3])
        shutil.rmtree(pathlib.Path(nodes[3].data, "t-0"))
        equal(nodes.in_sync(nodes[1], "t", 2)[0]["leaderId"], 1, "the leader")
        check(flip_bit(nodes[1], 10, IN_RECORDS) != segments(nodes[1])[-1], "the damaged segment is the active one")

        nodes[3].start()
        wait_until_stored(nodes, whole, (3, 2, 1))
        nodes.in_sync(nodes[1], "t", 3)
        read_all(nodes)


@case(seconds=180, needs=("java",))
def apache_kafka_has_the_only_whole_copy():
    with Nodes(BOTH, "broker", kafka=2, log_segment_bytes=THREE_SEGMENTS) as nodes:
        whole = fill(nodes, (1, 2))
        flip_bit(nodes[1], 10, IN_RECORDS)
        run([ottla_binary(), "log", "scrub", "--node", "1", "-b", nodes[1].bootstrap], status=None)

        wait_until_stored(nodes, whole, (1, 2))
        wait_for(lambda: nodes[1].says("offsets 100 to 109 are repaired from broker 2"), "the log to name the repair")
        read_all(nodes)


# ---- the metadata log ----


def ottla(node, *words, status=0):
    return run([ottla_binary(), *words, "-b", node.bootstrap], status=status)


def damage_while_repairs_are_off(nodes, replicas):
    """Damages broker 1, and waits until it has declined to repair that. Returns the bytes that were written."""
    whole = fill(nodes, replicas)
    ottla(nodes[1], "config", "set", "broker", "default", "ottla.repair.enable=maybe", status=1)
    ottla(nodes[1], "config", "set", "broker", "default", "ottla.repair.enable=false")
    wait_for(lambda: re.search(r"ottla.repair.enable\W+false", ottla(nodes[1], "config", "describe", "broker", "1")), "the setting")

    flip_bit(nodes[1], 10, IN_RECORDS)
    damaged = stored(nodes[1])
    ottla(nodes[1], "log", "scrub", "--node", "1", "--no-wait")
    wait_for(lambda: nodes[1].says("not repaired, because ottla.repair.enable is false"), "the line in the log")
    check("100 to 109" in ottla(nodes[1], "log", "scrub", "--node", "1", status=1), "log scrub names the range")
    check("100-109" in ottla(nodes[1], "cluster", "health", status=1), "cluster health names the range")
    equal(stored(nodes[1]) == damaged, True, "the segment is as it was")
    return whole


@case(seconds=120, needs=())
def damage_is_only_reported_while_repairs_are_off():
    with cluster(ONE_SEGMENT) as nodes:
        whole = damage_while_repairs_are_off(nodes, (1, 2, 3))
        read_all(nodes)
        check(stored(nodes[1]) != whole, "the damage is still there")

        ottla(nodes[1], "config", "unset", "broker", "default", "ottla.repair.enable")
        wait_until_stored(nodes, whole)


@case(seconds=120, needs=())
def the_only_copy_is_not_given_up_while_repairs_are_off():
    with Nodes(BOTH) as nodes:
        damage_while_repairs_are_off(nodes, (1,))
        equal(fetch(nodes, 100), b"", "the damaged batch")
        equal(list(pathlib.Path(nodes[1].data).glob(".ottla-lost-*")), [], "what is given up")

        ottla(nodes[1], "config", "set", "broker", "1", "ottla.repair.enable=true")
        wait_for(lambda: list(pathlib.Path(nodes[1].data).glob(".ottla-lost-*")), "the loss")


@case(seconds=120, needs=())
def a_lost_folder_is_not_rebuilt_while_repairs_are_off():
    with cluster(ONE_SEGMENT) as nodes:
        whole = fill(nodes)
        ottla(nodes[1], "config", "set", "broker", "default", "ottla.repair.enable=false")
        stop(nodes[2])
        shutil.rmtree(pathlib.Path(nodes[2].data, "t-0"))

        nodes[2].start()
        wait_for(lambda: nodes[2].says("t-0 is not rebuilt, because ottla.repair.enable is false"), "the line in the log", 40)
        equal(stored(nodes[2]), b"", "what broker 2 has")

        ottla(nodes[1], "config", "unset", "broker", "default", "ottla.repair.enable")
        wait_until_stored(nodes, whole)


def damage_metadata(node, text):
    (path,) = pathlib.Path(node.data, "__cluster_metadata-0").glob("*.log")
    with open(path, "r+b") as segment:
        segment.seek(segment.read().index(text))
        segment.write(b"?")


def with_topics(nodes):
    names = ["before", "damaged", "after"]
    for name in names:
        equal(nodes.create(nodes[1], name, 1, 1), 0, f"the creation of {name}")
    for node in nodes.all:
        wait_for(lambda n=node: n.partitions("after"), f"node {node.id} to know the topics")
    return names


@case(seconds=120, needs=())
def a_controller_fetches_damaged_metadata_again():
    """It returns first, and must not make the others forget what lies behind the damage."""
    with Nodes(BOTH, BOTH, BOTH) as nodes:
        names = with_topics(nodes)
        for node in nodes.all:
            node.kill()
        damage_metadata(nodes[1], b"damaged")

        nodes[1].start()
        wait_for(lambda: nodes[1].says_since_start("cannot lead until it has fetched the metadata"), "the damage to be found")
        nodes[2].start()
        nodes[3].start()
        nodes.complete()
        for node in nodes.all:
            equal([name for name in names if node.partitions(name)], names, f"the topics of node {node.id}")


@case(seconds=120, needs=())
def the_only_controller_repairs_its_metadata_while_it_runs():
    with Nodes(BOTH) as nodes:
        names = with_topics(nodes)
        damage_metadata(nodes[1], b"damaged")
        run([ottla_binary(), "log", "scrub", "-b", nodes[1].bootstrap], status=None)
        wait_for(lambda: nodes[1].says("is repaired: a new snapshot"), "the repair")

        nodes[1].kill()
        nodes[1].start()
        nodes.complete()
        equal([name for name in names if nodes[1].partitions(name)], names, "the topics")


def begin_transaction(c, name, value):
    """Writes the value to t. Returns what names the transaction in requests."""
    wait_for(lambda: not c.call("FindCoordinator", 3, keyType=1, key=name)["errorCode"], "a coordinator")
    init = {"transactionalId": name, "transactionTimeoutMs": 600000}
    made = wait_for(lambda: not (r := c.call("InitProducerId", 4, **init))["errorCode"] and r, "an id")
    producer = {"producerId": made["producerId"], "producerEpoch": made["producerEpoch"]}
    data = [{"name": "t", "partitionData": [{"index": 0, "records": batch([value], attributes=0x10, baseSequence=0, **producer)}]}]
    equal(wire.errors_in(c.call("Produce", 12, acks=-1, timeoutMs=20000, transactionalId=name, topicData=data)), {0}, "produce")
    return {"transactionalId": name, **producer}


@case(seconds=120, needs=())
def the_coordinator_knows_a_commit_that_the_only_copy_has_lost():
    """An older transaction is open at the kill, so the log alone cannot tell that the newer one had ended."""
    one_copy = {"transaction_state_log_replication_factor": 1, "transaction_state_log_min_isr": 1, "transaction_state_log_num_partitions": 2}
    with Nodes(BOTH, **one_copy) as nodes:
        nodes[1].ask("CreateTopics", 7, topics=[{"name": "t", "numPartitions": 1, "replicationFactor": 1}], timeoutMs=10000)
        nodes.in_sync(nodes[1], "t", 1)
        with wire.Connection(nodes[1].bootstrap) as c:
            older, newer = begin_transaction(c, "older", b"aborted"), begin_transaction(c, "newer", b"committed")
            equal(c.call("EndTxn", 5, committed=True, **newer)["errorCode"], 0, "the commit")
            state = {"transactionalIds": ["newer"]}
            wait_for(lambda: "CompleteCommit" in str(c.call("DescribeTransactions", 0, **state)), "the marker")

        nodes[1].kill()
        (path,) = segments(nodes[1])
        path.write_bytes(path.read_bytes()[:-40] + bytes(40))
        nodes[1].start()
        nodes.complete()
        wait_for(lambda: (nodes[1].ask("EndTxn", 5, committed=False, **older) or {}).get("errorCode") == 0, "the abort")

        asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]

        def stable_offset():
            answer = nodes[1].ask("ListOffsets", 7, replicaId=-1, isolationLevel=1, topics=asked)
            return answer and answer["topics"][0]["partitions"][0]["offset"]

        wait_for(lambda: stable_offset() == 4, "both transactions to have ended", 40)
        read = run([ottla_binary(), "consume", "t", "-e", "--isolation", "read_committed", "-b", nodes[1].bootstrap])
        equal(read, "committed\n", "the records")
        check(not nodes[1].says(f"producer {newer['producerId']} stays open"), "a warning of the commit that is known")


@case(seconds=120, needs=())
def a_marker_that_nothing_can_prove_gets_a_warning():
    """Bytes are missing, so the transaction index may lack an abort too."""
    one_copy = {"transaction_state_log_replication_factor": 1, "transaction_state_log_min_isr": 1, "transaction_state_log_num_partitions": 2}
    with Nodes(BOTH, **one_copy) as nodes:
        nodes[1].ask("CreateTopics", 7, topics=[{"name": "t", "numPartitions": 1, "replicationFactor": 1}], timeoutMs=10000)
        nodes.in_sync(nodes[1], "t", 1)
        with wire.Connection(nodes[1].bootstrap) as c:
            transaction = begin_transaction(c, "only", b"committed")
            equal(c.call("EndTxn", 5, committed=True, **transaction)["errorCode"], 0, "the commit")
            wait_for(lambda: "CompleteCommit" in str(c.call("DescribeTransactions", 0, transactionalIds=["only"])), "the marker")

        nodes[1].kill()
        (path,) = segments(nodes[1])
        (_, records), _ = headers_of(path.read_bytes())
        path.write_bytes(records)
        nodes[1].start()
        wait_for(lambda: nodes[1].says("offsets 1 to 1 are lost"), "the repair")
        wait_for(lambda: nodes[1].says(f"the transaction of producer {transaction['producerId']} stays open"), "the warning")


@case(seconds=120, needs=())
def a_coordinator_forgets_a_record_that_a_repair_gave_up():
    """Only the leader has the record, so it is not committed. The empty batch that replaces it will be."""
    state = "__transaction_state"
    two_copies = {"transaction_state_log_replication_factor": 2, "transaction_state_log_min_isr": 2, "transaction_state_log_num_partitions": 1}
    with Nodes("broker", "broker", "controller", broker_session_timeout_ms=3000, broker_heartbeat_interval_ms=200, **two_copies) as nodes:
        nodes.create(nodes[1], "t", 1, 2)
        wait_for(lambda: not nodes[1].ask("FindCoordinator", 3, keyType=1, key="id")["errorCode"], "a coordinator")
        leader = nodes[nodes.in_sync(nodes[1], state, 2)[0]["leaderId"]]
        follower = nodes[3 - leader.id]

        def ask_coordinator(name, version, **fields):
            """Returns the first answer without an error."""
            answers = (node.ask(name, version, **fields) for node in (leader, follower))
            return next((answer for answer in answers if answer and wire.errors_in(answer) == {0}), None)

        made = wait_for(lambda: ask_coordinator("InitProducerId", 4, transactionalId="id", transactionTimeoutMs=600000), "an id")
        add = {f"v3AndBelow{field[0].upper()}{field[1:]}": made[field] for field in ("producerId", "producerEpoch")}
        add |= {"v3AndBelowTransactionalId": "id", "v3AndBelowTopics": [{"name": "t", "partitions": [0]}]}

        (path,) = pathlib.Path(leader.data, f"{state}-0").glob("*.log")
        committed = path.read_bytes()
        follower.freeze()
        with wire.Connection(leader.bootstrap) as c:
            c.send("AddPartitionsToTxn", 3, **add)
            wait_for(lambda: len(list(headers_of(path.read_bytes()))) > len(list(headers_of(committed))), "the record")
        follower.kill()
        nodes.in_sync(leader, state, 1)

        with open(path, "r+b") as segment:
            segment.seek(sum(len(raw) for _, raw in headers_of(committed)) + IN_RECORDS)
            segment.write(b"damage")
        ottla(leader, "log", "scrub", "--node", str(leader.id), status=1)
        follower.start()
        wait_for(lambda: leader.says("are lost"), "the repair")
        wait_for(lambda: ask_coordinator("InitProducerId", 4, transactionalId="other", transactionTimeoutMs=600000), "a later commit")
        wait_for(lambda: ask_coordinator("AddPartitionsToTxn", 3, **add), "the partition to be added")

        for node in leader, follower:
            stop(node)
        for node in leader, follower:
            node.start()
        described = wait_for(lambda: ask_coordinator("DescribeTransactions", 0, transactionalIds=["id"]), "the transaction")
        equal(described["transactionStates"][0]["topics"], [{"topic": "t", "partitions": [0]}], "what was acknowledged")


main()
