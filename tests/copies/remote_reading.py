"""What the tests of reading from tiered storage share: brokers with a store, and one partition as a client sees it."""

import contextlib
import glob
import os
import tempfile
import urllib.request

from lib import records, wire
from lib.broker import Broker, free_port
from lib.case import check, equal, wait_for
from lib.nodes import Nodes

LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD = range(-1, -7, -1)
OUT_OF_RANGE, UNKNOWN_TOPIC, NOT_LEADER, TIMED_OUT, STORAGE_ERROR, MOVED = 1, 3, 6, 7, 56, 109
TRANSACTIONAL, CONTROL = 0x10, 0x20
T0 = 1_700_000_000_000

# Both Apache Kafka and ottla take these. The tests write transactions without a coordinator.
SETTINGS = {
    "remote.log.storage.system.enable": "true",
    "remote.log.manager.task.interval.ms": 20,
    "remote.log.metadata.manager.listener.name": "PLAINTEXT",
    "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
    "rlmm.config.remote.log.metadata.topic.min.isr": 1,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
    "log.retention.check.interval.ms": 20,
    "log.initial.task.delay.ms": 0,
    "log.roll.ms": 2**62,  # markers are years younger than the tests' records
    "transaction.partition.verification.enable": "false",
    "producer.id.expiration.ms": 2**31 - 1,
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
}
# Each closed segment leaves the disk when it is copied. One of 1024 bytes has two batches of Log.write.
TIERED = {"remote.storage.enable": "true", "retention.ms": -1, "local.retention.bytes": 1, "internal.segment.bytes": 1024}


@contextlib.contextmanager
def tiered_broker(**settings):
    """A running broker. Its `store` is a folder, unless the settings name another; they have _ for a dot."""
    with tempfile.TemporaryDirectory(prefix="ottla-store-") as store:
        http = f"127.0.0.1:{free_port()}"
        own = {"ottla.remote.storage.url": f"file://{store}", "ottla.http.listeners": f"HTTP://{http}"}
        own.update((key.replace("_", "."), value) for key, value in settings.items())
        with Broker("ottla", extra={**SETTINGS, **own}) as broker:
            broker.store, broker.http = store, http
            try:
                yield broker.start()
            except Exception:
                print(broker.log_tail())
                raise
            check(broker.stop(), lambda: f"the broker did not stop cleanly:\n{broker.log_tail()}")


@contextlib.contextmanager
def tiered_nodes(*roles, more=lambda store: {}, **options):
    """Running nodes with one folder, their `store`. more: gives further settings for that folder."""
    with tempfile.TemporaryDirectory(prefix="ottla-store-") as store:
        own = {"ottla.remote.storage.url": f"file://{store}", "replica.fetch.backoff.ms": 50, **more(store)}
        with Nodes(*roles, **{**SETTINGS, **own}, **options) as nodes:
            nodes.store = store
            yield nodes


def measured(http, family, label):
    """The sum of the series whose name begins so, and that have the label."""
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{http}/metrics") as answer:
        lines = answer.read().decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith(family) and label in line)


def counted(http, name):
    """A counter of BrokerTopicMetrics, for the topic t."""
    return measured(http, f"kafka_server_brokertopicmetrics_{name}", 'topic="t"')


def call(node, name, version, **fields):
    with wire.Connection(node.bootstrap, seconds=60) as connection:
        return connection.call(name, version, **fields)


def create(node, topic, partitions=1, replicas=None, **configs):
    """Returns its logs. replicas: the brokers of each partition."""
    configs = {**TIERED, **{key.replace("_", "."): value for key, value in configs.items()}}
    asked = {
        "name": topic,
        "numPartitions": -1,
        "replicationFactor": -1,
        "assignments": [{"partitionIndex": p, "brokerIds": replicas or [1]} for p in range(partitions)],
        "configs": [{"name": key, "value": str(value)} for key, value in configs.items()],
    }
    answer = call(node, "CreateTopics", 7, topics=[asked], timeoutMs=30000)["topics"][0]
    check(answer["errorCode"] == 0, answer)
    return [Log(node, topic, p, answer["topicId"]).wait_until_led() for p in range(partitions)]


def configure(node, kind, name, **values):
    """kind: 2 for a topic, 4 for a broker."""
    configs = [{"name": k.replace("_", "."), "configOperation": 0, "value": str(v)} for k, v in values.items()]
    resources = [{"resourceType": kind, "resourceName": name, "configs": configs}]
    answer = call(node, "IncrementalAlterConfigs", 1, resources=resources)["responses"][0]
    check(answer["errorCode"] == 0, answer)


def move(node, replicas):
    topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": replicas}]}]
    answer = call(node, "AlterPartitionReassignments", 0, timeoutMs=30000, topics=topics)
    equal(wire.errors_in(answer), {0}, "the errors of a reassignment")


def in_sync(node):
    return sorted(node.partitions("t")[0]["isrNodes"])


def fetch(node, positions, limit=1 << 20, version=12, **fields):
    """positions: {log: offset}. Returns the answers for them, in that order."""
    topics = [
        {"topic": log.topic, "partitions": [{"partition": log.index, "fetchOffset": at, "partitionMaxBytes": limit}]}
        for log, at in positions.items()
    ]
    fields = {"replicaId": -1, "maxWaitMs": 30000, "minBytes": 1, "maxBytes": 50 << 20, **fields}
    answer = call(node, "Fetch", version, topics=topics, **fields)
    found = {(t["topic"], p["partitionIndex"]): p for t in answer["responses"] for p in t["partitions"]}
    return [found[log.topic, log.index] for log in positions]


def batches(answer):
    return list(records.headers_of(answer["records"] or b""))


def offsets(answer):
    return [offset for offset, *_ in records.records_of(answer["records"] or b"")]


class Log:
    """One partition, at the node that is asked."""

    def __init__(self, node, topic, index, topic_id):
        self.node, self.topic, self.index, self.topic_id = node, topic, index, topic_id
        self.sequences = {}

    def wait_until_led(self):
        def leads():
            with contextlib.suppress(ConnectionError):  # the node is starting
                return self.ask(LATEST)["errorCode"] == 0
            return False

        wait_for(leads, f"a leader of {self.topic}", 120)
        return self

    def produce(self, batch, transactional=False):
        data = [{"name": self.topic, "partitionData": [{"index": self.index, "records": batch}]}]
        fields = {"transactionalId": "t" if transactional else None, "acks": -1, "timeoutMs": 30000}
        answer = call(self.node, "Produce", 9, topicData=data, **fields)["responses"][0]["partitionResponses"][0]
        equal(answer["errorCode"], 0, "the error of a produce")
        return answer["baseOffset"]

    def write(self, count=1, time=T0, size=400, key=None, producer=None):
        """Batches of one record; with a producer, in its transaction. Returns the offset of the last."""
        for _ in range(count):
            fields = {}
            if producer is not None:
                sequence = self.sequences[producer] = self.sequences.get(producer, -1) + 1
                fields = {"producerId": producer, "producerEpoch": 0, "baseSequence": sequence, "attributes": TRANSACTIONAL}
            offset = self.produce(records.batch([(key, b"v" * size, ())], now=time, **fields), producer is not None)
        return offset

    def end(self, producer, commit):
        marker = {
            "producerId": producer,
            "producerEpoch": 0,
            "transactionResult": commit,
            "topics": [{"name": self.topic, "partitionIndexes": [self.index]}],
        }
        equal(wire.errors_in(call(self.node, "WriteTxnMarkers", 1, markers=[marker])), {0}, "the errors of a marker")

    def ask(self, timestamp, version=11, **fields):
        topics = [{"name": self.topic, "partitions": [{"partitionIndex": self.index, "timestamp": timestamp}]}]
        answer = call(self.node, "ListOffsets", version, **{"replicaId": -1, "topics": topics, **fields})
        return answer["topics"][0]["partitions"][0]

    def offset(self, timestamp, **fields):
        answer = self.ask(timestamp, **fields)
        equal(answer["errorCode"], 0, f"the error of ListOffsets for {timestamp}")
        return answer["offset"]

    def wait_until_remote(self, offset):
        """Until the records below the offset are only in the store."""
        wait_for(lambda: self.ask(EARLIEST_LOCAL)["offset"] >= offset, f"{self.topic} to leave the disk up to {offset}", 120)
        wait_for(lambda: self.ask(LATEST_TIERED)["offset"] >= offset - 1, "the metadata of the copies", 120)

    def fetch(self, offset, **fields):
        return fetch(self.node, {self: offset}, **fields)[0]

    def wait_for_answer(self, offset, **fields):
        """Fetches as a client with a short wait does, until there are records or an error."""

        def answered():
            answer = self.fetch(offset, maxWaitMs=10, **fields)
            return (answer["errorCode"] or answer["records"]) and answer

        return wait_for(answered, f"an answer at offset {offset}", 60, 0)

    def read(self, start=0, committed=False, at_node=None, **fields):
        """The offsets of the records that a consumer gets from there to the end; at_node: from a follower."""
        got, at, end = [], start, self.offset(LATEST, isolationLevel=int(committed))
        while at < end:
            (answer,) = fetch(at_node or self.node, {self: at}, isolationLevel=int(committed), **fields)
            equal(answer["errorCode"], 0, f"the error of a fetch at {at}")
            coming = sorted((t["firstOffset"], t["producerId"]) for t in answer["abortedTransactions"] or [])
            aborted = set()
            for header, raw in batches(answer):
                last = header["baseOffset"] + header["lastOffsetDelta"]
                while coming and coming[0][0] <= last:
                    aborted.add(coming.pop(0)[1])
                if header["attributes"] & CONTROL:
                    if next(records.records_of(raw))[1][3] == 0:
                        aborted.discard(header["producerId"])
                elif header["producerId"] not in aborted:
                    got += [offset for offset, *_ in records.records_of(raw) if offset >= at]
                at = last + 1
        return got

    def share(self, group, count):
        """The offsets that a new share group acquires, until they are so many."""
        member, got = {"groupId": group, "memberId": "m" * 22}, set()
        topics = [{"topicId": self.topic_id, "partitions": [{"partitionIndex": self.index}]}]
        limits = {"maxWaitMs": 50, "minBytes": 1, "maxBytes": 1 << 20, "maxRecords": 100, "batchSize": 100}

        def has_all():
            call(self.node, "FindCoordinator", 6, keyType=0, coordinatorKeys=[group])
            call(self.node, "ShareGroupHeartbeat", 1, **member, memberEpoch=0, subscribedTopicNames=[self.topic])
            with wire.Connection(self.node.bootstrap) as connection:
                for epoch in range(20):
                    answer = connection.call("ShareFetch", 1, **member, shareSessionEpoch=epoch, topics=topics, **limits)
                    for part in (p for t in answer["responses"] for p in t["partitions"]):
                        taken = [range(r["firstOffset"], r["lastOffset"] + 1) for r in part["acquiredRecords"]]
                        data = (raw for header, raw in batches(part) if not header["attributes"] & CONTROL)
                        got.update(o for raw in data for o, *_ in records.records_of(raw) if any(o in r for r in taken))
                    if len(got) >= count:
                        return True
            return False

        wait_for(has_all, f"a share group to get {count} records", 60)
        return sorted(got)

    def object(self, store, base, suffix):
        (path,) = glob.glob(os.path.join(store, f"{self.topic}-*", str(self.index), f"{base:020}-*.{suffix}"))
        return path


def patch(path, at, data):
    """Returns the bytes that were there."""
    with open(path, "r+b") as f:
        f.seek(at)
        before = f.read(len(data))
        f.seek(at)
        f.write(data)
    return before


def write_transactions(log):
    """Aborts whose markers lie in the same segment, in a later remote one, and on the disk. Returns the offsets
    that read_committed must get, and where the local part will start."""
    committed = []
    log.write(producer=1)
    log.end(1, False)
    log.write(producer=2)
    log.write(producer=3)
    committed += [log.write(producer=4)] + [log.write() for _ in range(6)]
    log.end(2, False)
    committed += [log.write(producer=2), log.write(), log.write()]
    log.end(2, True)
    log.end(4, True)
    committed += [log.write(size=900), log.write()]
    log.end(3, False)
    return committed, committed[-1]
