"""Transactions over several partitions for the tests of copies: on the raw wire, where a test decides when each marker is written, and
with librdkafka at full speed. Each transaction writes its number to all partitions of `out`, and commits that number for `in`."""

import contextlib
import struct
import threading

from lib import records, wire
from lib.broker import free_port
from lib.case import equal, wait_for
from lib.disks import create
from lib.links import Cluster
from lib.nodes import BOTH
from sweeps.copies.gate import Gate, join_response, split_response

TRANSACTIONAL, CONTROL = 0x10, 0x20
PARTITIONS = 2
FETCH = 1


def create_topics_with_follower(source):
    with wire.Connection(source[1].bootstrap) as c:
        create(c, "out", [[1, 2]] * PARTITIONS)
        create(c, "in")
        for topic in "__consumer_offsets", "__transaction_state":
            create(c, topic, cleanup_policy="compact")


@contextlib.contextmanager
def gated_source(has_follower=False):
    """Node 1 leads everything, and copies reach it through its `gate`. Node 2 is a follower of `out`."""
    source = Cluster(BOTH, "broker") if has_follower else Cluster()
    node, behind = source[1], f"127.0.0.1:{free_port()}"
    source.gate = Gate(behind)
    with open(node.properties, "a", encoding="utf-8") as properties:
        properties.write(f"listeners=PLAINTEXT://{node.bootstrap},GATED://{behind},CONTROLLER://{node.controller}\n"
                         f"advertised.listeners=PLAINTEXT://{node.bootstrap},GATED://{source.gate.address}\n"
                         "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,GATED:PLAINTEXT,CONTROLLER:PLAINTEXT\n")  # fmt: skip
    with source, contextlib.closing(source.gate):
        if has_follower:
            create_topics_with_follower(source)
        else:
            source.create_topic("out", PARTITIONS)
            source.create_topic("in")
        source.produce("in", [b"input"] * 100)
        yield source


def slow_down(source, topic, partition=0):
    """From now on, no record of this partition gets through the gate."""
    described = source.ask("Metadata", 12, topics=[{"name": topic}])["topics"][0]
    source.gate.slow |= {(topic, partition), (described["topicId"], partition)}


def rewrite_answers(source, api, key, change):
    """From now on, change(body) may alter each answer of this API that passes the gate."""

    def rewriting(request, node, answer=source.gate.answer):
        response = answer(request, node)
        asked, version = struct.unpack_from(">hh", request)
        if asked != key:
            return response
        header, body = split_response(api, version, response)
        change(body)
        return join_response(api, version, header, body)

    source.gate.answer = rewriting


def skew_clock(source, partition, skew_ms):
    """The markers in the partitions of this index look as if their leader's clock were wrong."""

    def shifted(header, raw):
        if not header["attributes"] & CONTROL:
            return raw
        fields = {name: header[name] for name in records.NAMES if name not in ("crc", "baseTimestamp", "maxTimestamp")}
        return records.batch([], now=header["maxTimestamp"] + skew_ms, payload=raw[records.HEADER.size :], **fields)

    def shift(body):
        for one in (one for topic in body["responses"] for one in topic["partitions"]):
            if one["partitionIndex"] == partition and one["records"]:
                one["records"] = b"".join(shifted(*batch) for batch in records.headers_of(one["records"]))

    rewrite_answers(source, "Fetch", FETCH, shift)


class Transactor:
    """version: of the transaction protocol. Its name is also that of its group."""

    def __init__(self, cluster, version):
        self.cluster, self.version, self.name, self.number = cluster, version, f"processor-{version}", 0
        self.insist("FindCoordinator", 3, key=self.name, keyType=1)
        self.cluster.coordinator(self.name)
        answer = self.insist("InitProducerId", 4, transactionalId=self.name, transactionTimeoutMs=600000, producerId=-1, producerEpoch=-1)
        self.id, self.epoch, self.sequence = answer["producerId"], answer["producerEpoch"], 0

    def insist(self, api, version, **fields):
        def accepted():
            answer = self.cluster.ask(api, version, **fields)
            return wire.errors_in(answer) <= {0} and answer

        return wait_for(accepted, f"{api} to be accepted", 60, 0.005)

    @property
    def identity(self):
        return {"transactionalId": self.name, "producerId": self.id, "producerEpoch": self.epoch}

    def begin(self):
        """Writes all of the next transaction but its end."""
        self.number += 1
        if self.version == 1:
            self.insist("AddPartitionsToTxn", 3, v3AndBelowTransactionalId=self.name, v3AndBelowProducerId=self.id,
                        v3AndBelowProducerEpoch=self.epoch, v3AndBelowTopics=[{"name": "out", "partitions": list(range(PARTITIONS))}])  # fmt: skip
            self.insist("AddOffsetsToTxn", 3, groupId=self.name, **self.identity)

        batch = records.batch([f"{self.name} {self.number}".encode()], attributes=TRANSACTIONAL, producerId=self.id, producerEpoch=self.epoch,
                              baseSequence=self.sequence)  # fmt: skip
        for partition in range(PARTITIONS):
            data = [{"name": "out", "partitionData": [{"index": partition, "records": batch}]}]
            self.insist("Produce", 9 if self.version == 1 else 12, transactionalId=self.name, acks=-1, timeoutMs=30000, topicData=data)
        self.sequence += 1

        offsets = [{"name": "in", "partitions": [{"partitionIndex": 0, "committedOffset": self.number}]}]
        self.insist("TxnOffsetCommit", 3 if self.version == 1 else 5, groupId=self.name, topics=offsets, **self.identity)

    def commit(self):
        """Returns when all markers are written."""
        answer = self.insist("EndTxn", 3 if self.version == 1 else 5, committed=True, **self.identity)
        if self.version == 2:
            self.epoch, self.sequence = answer["producerEpoch"], 0

        def state():
            return self.cluster.ask("DescribeTransactions", 0, transactionalIds=[self.name])["transactionStates"][0]["transactionState"]

        wait_for(lambda: state() == "CompleteCommit", "the markers", 60, 0.005)

    def transact(self):
        self.begin()
        self.commit()

    def mark(self, partition):
        """Commits in one partition, as a coordinator does that is slow to reach the others."""
        marker = {"producerId": self.id, "producerEpoch": self.epoch + self.version - 1, "transactionResult": True,
                  "topics": [{"name": "out", "partitionIndexes": [partition]}]}  # fmt: skip
        self.insist("WriteTxnMarkers", 1, markers=[marker])


def committed_numbers(batches, name):
    """Of that producer's transactions, in the bytes of a log."""
    numbers, undecided = [], {}
    for header, raw in records.headers_of(batches):
        found = list(records.records_of(raw))
        if not header["attributes"] & CONTROL:
            undecided.setdefault(header["producerId"], []).extend(value.decode().split() for _, _, value, _ in found)
            continue
        ended = undecided.pop(header["producerId"], [])
        numbers += [int(number) for writer, number in ended if writer == name and found[0][1][3] == 1]
    return numbers


def transactions_in(cluster, name, prefix="", partitions=PARTITIONS):
    """For each partition of `out`, how many of that producer's transactions are committed. They must be its first ones."""
    counts = []
    for partition in range(partitions):
        numbers = committed_numbers(cluster.batches(prefix + "out", partition), name)
        equal(numbers, list(range(1, len(numbers) + 1)), f"the transactions of {name} in {prefix}out-{partition}")
        counts.append(len(numbers))
    return counts


@contextlib.contextmanager
def busy_processors(bootstrap, names, partitions):
    """librdkafka, which has version 1 of the protocol. Yields how many transactions each has committed so far."""
    from confluent_kafka import Consumer, Producer, TopicPartition  # pylint: disable=import-outside-toplevel

    stop, counts, errors = threading.Event(), dict.fromkeys(names, 0), []

    def process(name):
        try:
            consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": name})
            producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "linger.ms": 0, "retry.backoff.ms": 1})
            producer.init_transactions(120)
            while not stop.is_set():
                number = counts[name] + 1
                producer.begin_transaction()
                for partition in range(partitions):
                    producer.produce("out", f"{name} {number}".encode(), partition=partition)
                producer.send_offsets_to_transaction([TopicPartition("in", 0, number)], consumer.consumer_group_metadata(), 120)
                producer.commit_transaction(120)
                counts[name] = number
            consumer.close()
        except Exception as e:  # pylint: disable=broad-except
            errors.append(e)

    threads = [threading.Thread(target=process, args=(name,), daemon=True) for name in names]
    for thread in threads:
        thread.start()
    try:
        wait_for(lambda: errors or min(counts.values()) > 3, "the first transactions", 120)
        yield counts
    finally:
        stop.set()
        for thread in threads:
            thread.join(120)
    equal(errors, [], "errors of the producers")
