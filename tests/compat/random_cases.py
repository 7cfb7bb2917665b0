"""Random lives (twins.py): records of every kind written and read at any place, fetch sessions,
transactions."""

import time

from lib.case import main, wait_for
from lib.records import CODECS, batch, headers_of
from lib.wire import versions
from twins import BUSY, Own, lives

PAST = 1_700_000_000_000
LEADER_MISSING = {19}


def versions_of(name, least=0):
    return [v for v in versions(name) if v >= least]


def topic_of(twins, topic, version, first_with_ids=13):
    """A topic in the form that Produce and Fetch use in this version."""
    name = "topic" if first_with_ids == 13 else "name"
    if version < 13:
        return {name: topic}
    return {"topicId": lambda side: twins.peers[side].topic_id(topic)}


def headers_only(*left_out):
    """The headers of batches, without fields that differ between brokers; and how many bytes follow the last
    whole batch."""

    def edit(answer):
        for topic in answer["responses"]:
            for p in topic["partitions"]:
                said, size = [], 0
                for header, raw in headers_of(p["records"] or b""):
                    size += len(raw)
                    header["producerId"] = min(header["producerId"], 0)
                    said.append(" ".join(str(v) for k, v in header.items() if k not in ("crc", *left_out)))
                p["records"] = {"batches": ", ".join(said), "rest": len(p["records"] or b"") - size}

    return edit


def read(twins, topics, edit, version, **fields):
    """topics: {name: [(partition, offset, most bytes)]}"""
    listed = [
        {
            **topic_of(twins, topic, version),
            "partitions": [{"partition": p, "fetchOffset": o, "partitionMaxBytes": m} for p, o, m in places],
        }
        for topic, places in topics.items()
    ]
    fields = {"maxWaitMs": 0, "sessionEpoch": -1, "isolationLevel": twins.rng.choice([0, 1]), **fields}
    return twins.ask("Fetch", version, edit, topics=listed, **fields)


def any_batch(rng, now):
    """Of 1 to 10 records, now and then with a header that is wrong: (how many, batch(values, codec, time, **header) arguments)."""
    n, size = rng.choice([1, 1, 2, 3, 10]), rng.choice([1, 10, 100, 700, 3000, 30000])
    headers = rng.choice([(), (("h", b"v"), ("h", None))])
    values = [(b"k%d" % rng.randrange(5), None if rng.random() < 0.1 else b"x" * size, headers) for _ in range(n)]
    codec = rng.choice(["none", "none", "gzip", "lz4", "snappy", "zstd"])
    at = rng.choice([PAST + rng.randrange(100_000), now, now, 0, -1])
    wrong = {}
    if rng.random() < 0.15:
        wrong = rng.choice(
            [
                {"count": n + 1},
                {"lastOffsetDelta": n + 2},
                {"crc": 5},
                {"attributes": CODECS[codec] | rng.choice([8, 16, 32, 64, 48])},
                {"baseOffset": 77},
                {"maxTimestamp": at + 5},
                {"partitionLeaderEpoch": 9},
            ]
        )
    return n, (values, codec, at), wrong


class Producer:
    """An idempotent producer that sometimes uses a wrong sequence number or epoch."""

    def __init__(self, twins, name):
        self.rng, self.name, self.next = twins.rng, name, {}
        wait_for(lambda: not any(a["errorCode"] for a in self.begin(twins)), "a producer id")
        twins.keep(name, "producerId")

    def begin(self, twins):
        fields = {"transactionalId": None, "transactionTimeoutMs": 1}
        twins.answers = [p.must("InitProducerId", 4, **fields) for p in twins.peers]
        return twins.answers

    def header(self, partition):
        expected = self.next.get(partition, 0)
        sequence = expected if self.rng.random() < 0.8 else self.rng.choice([0, expected + 1, max(0, expected - 1)])
        return {"producerEpoch": 0 if self.rng.random() < 0.95 else 1, "baseSequence": sequence}


@lives(steps=150)
def records(twins, steps):
    rng, now, topic, ends, cut = twins.rng, int(time.time() * 1000), twins.name("t"), [0, 0], set()
    rolls = rng.random() < 0.5
    configs = {"retention_ms": -1, "segment_bytes": 1 << (20 if rolls else 30), "segment_ms": 10**15}
    for key, value in (("max_message_bytes", 5000), ("index_interval_bytes", 1), ("message_timestamp_after_max_ms", 1000)):
        if rng.random() < 0.3:
            configs[key] = value
    for peer in twins.peers:
        peer.create(topic, 2, **configs)
    twins.note(f"{configs}")
    producers = [Producer(twins, f"producer {i}") for i in range(3)]

    def produce(partition):
        n, words, header = any_batch(rng, now)
        by = rng.choice([None, *producers])
        header.update(by.header(partition) if by else {})
        made = lambda side: batch(*words, **header, **({"producerId": twins.own[side][by.name]} if by else {}))  # noqa: E731
        version = rng.choice(versions_of("Produce"))
        data = [{**topic_of(twins, topic, version, 0), "partitionData": [{"index": partition, "records": made}]}]
        twins.note(f"{n} records, {words[1]}, at {words[2]}, {header}")
        answer = twins.ask("Produce", version, acks=-1, timeoutMs=10000, topicData=data)
        got = answer["responses"][0]["partitionResponses"][0]
        if got["errorCode"]:
            return
        ends[partition] = max(ends[partition], got["baseOffset"] + n)
        if by:
            by.next[partition] = header["baseSequence"] + n

    def fetch(partition):
        offset = rng.choice([0, -1, ends[partition], rng.randrange(ends[partition] + 2)])
        most = lambda: rng.choice([0, 1, 100, 1000, 10000, 1 << 20])  # noqa: E731
        places = [(partition, offset, most()), (1 - partition, ends[1 - partition] // 2, most())]
        read(twins, {topic: places}, headers_only(), rng.choice(versions_of("Fetch")), maxBytes=rng.choice([1, 5000, 1 << 20]))

    def look_up(partition):
        # Segments before the log's start hide later ones, until retention takes them: at each broker in its own time.
        at = rng.choice([-1, -2, -4, -5, -6, -7] + ([] if rolls and partition in cut else [-3, -3, 0, PAST, PAST + rng.randrange(100_000), now + 10]))
        version = rng.choice(versions_of("ListOffsets"))
        place = {"partitionIndex": partition, "timestamp": at}
        if version >= 4:
            place["currentLeaderEpoch"] = rng.choice([-1, 0, 5])
        isolation = {"isolationLevel": rng.choice([0, 1])} if version >= 2 else {}
        twins.ask("ListOffsets", version, replicaId=-1, topics=[{"name": topic, "partitions": [place]}], **isolation)

    def delete(partition):
        cut.add(partition)
        offset = rng.choice([-1, 0, -2, ends[partition] + 5, rng.randrange(ends[partition] + 1)])
        wanted = [{"name": topic, "partitions": [{"partitionIndex": partition, "offset": offset}]}]
        twins.ask("DeleteRecords", rng.choice(versions_of("DeleteRecords")), timeoutMs=10000, topics=wanted)

    for _ in range(steps):
        rng.choices([produce, fetch, look_up, delete], [45, 25, 25, 5])[0](rng.randrange(2))


@lives(steps=80)
def sessions(twins, steps):
    """Responses of a fetch session while partitions are added, moved and removed, with limits that are too
    small."""
    rng, topics = twins.rng, [twins.name("a"), twins.name("b")]
    ends = {(t, p): 0 for t in topics for p in (0, 1)}
    for peer in twins.peers:
        for topic in topics:
            peer.create(topic, 2)

    def produce():
        place, n = rng.choice(list(ends)), rng.choice([1, 3])
        made = batch([b"x" * rng.choice([10, 2000])] * n, now=PAST)
        for peer in twins.peers:
            peer.produce(place[0], made, place[1])
        ends[place] += n
        twins.note(f"{n} records to {place}")

    def ask(session, epoch, version, places, forgotten):
        asked = {}
        for topic, partition in places:
            end = ends[topic, partition]
            asked.setdefault(topic, []).append((partition, rng.choice([0, end, end, end + 1]), rng.choice([1, 100, 1 << 20])))
        gone = [{**topic_of(twins, t, version), "partitions": [p for name, p in forgotten if name == t]} for t in topics]
        limits = {"minBytes": rng.choice([1, 50, 100_000]), "maxBytes": rng.choice([1, 3000, 1 << 20]), "maxWaitMs": rng.choice([0, 50])}
        return read(
            twins,
            asked,
            headers_only(),
            version,
            sessionId=session,
            sessionEpoch=epoch,
            forgottenTopicsData=[g for g in gone if g["partitions"]],
            **limits,
        )

    epoch = version = 0
    for _ in range(steps):
        if rng.random() < 0.3:
            produce()
        elif not epoch or rng.random() < 0.07:
            version = rng.choice(versions_of("Fetch", 7))
            answer = ask(0, 0, version, [p for p in ends if rng.random() < 0.9], [])
            epoch = 1 if answer["sessionId"] else 0
            twins.keep("session", "sessionId")
        else:
            wrong = rng.random() < 0.03
            moved = [p for p in ends if rng.random() < 0.25]
            left = [p for p in ends if p not in moved and rng.random() < 0.05]
            answer = ask(Own("session"), epoch + 1 if wrong else epoch, version, moved, left)
            epoch = 0 if answer["errorCode"] else epoch + 1


class Transactional:
    """A transactional producer of either version, which sometimes uses a wrong epoch."""

    def __init__(self, twins, name, second):
        self.twins, self.rng, self.id, self.second = twins, twins.rng, twins.name(name), second
        self.begin(0)
        self.init()

    def init(self, **fields):
        wanted = {"transactionalId": self.id, "transactionTimeoutMs": 600_000, **fields}
        version = self.rng.choice(versions_of("InitProducerId", 3))
        self.twins.ask("InitProducerId", version, lambda a: a.update(hasId=a.pop("producerId") >= 0), BUSY, **wanted)
        if not self.twins.answers[0]["errorCode"]:
            self.twins.keep(self.id, "producerId")
            self.begin(self.twins.answers[0]["producerEpoch"])

    def begin(self, epoch):
        self.epoch, self.next = epoch, {}
        self.used, self.over = {}, {}  # sequences below it were sent in any transaction, or in one that has ended

    def who(self):
        epoch = self.epoch if self.rng.random() < 0.95 else max(0, self.epoch + self.rng.choice([-1, 1]))
        return {"producerId": Own(self.id), "producerEpoch": epoch}

    def add(self, topic):
        if self.second:
            return
        words = {f"v3AndBelow{k[0].upper()}{k[1:]}": v for k, v in {"transactionalId": self.id, **self.who()}.items()}
        listed = [{"name": topic, "partitions": self.rng.choice([[0], [1], [0, 1], [5]])}]
        self.twins.ask("AddPartitionsToTxn", self.rng.choice([0, 1, 2, 3]), None, BUSY, v3AndBelowTopics=listed, **words)

    def produce(self, topic):
        partition, n, who = self.rng.randrange(2), self.rng.choice([1, 2]), self.who()
        sequence = self.next.get(partition, 0) if self.rng.random() < 0.9 else self.rng.randrange(4)
        sequence = max(sequence, self.over.get(partition, 0))  # below it the reference takes new records for old ones
        made = lambda side: batch(  # noqa: E731
            [b"x"] * n,
            now=PAST,
            attributes=16,
            producerId=self.twins.own[side][self.id],
            producerEpoch=who["producerEpoch"],
            baseSequence=sequence,
        )
        data = [{"name": topic, "partitionData": [{"index": partition, "records": made}]}]
        version = 12 if self.second else self.rng.choice([8, 9, 10, 11])
        fields = {"acks": -1, "timeoutMs": 10000, "transactionalId": self.id, "topicData": data}
        answer = self.twins.ask("Produce", version, None, BUSY | LEADER_MISSING, **fields)
        if not answer["responses"][0]["partitionResponses"][0]["errorCode"]:
            self.next[partition] = sequence + n
            self.used[partition] = max(self.used.get(partition, 0), sequence + n)

    def commit_offsets(self, topic):
        place = {"partitionIndex": self.rng.randrange(3), "committedOffset": self.rng.randrange(99), "committedMetadata": "m"}
        fields = {"transactionalId": self.id, "groupId": self.twins.name("g"), **self.who()}
        if not self.second and self.rng.random() < 0.5:
            self.twins.ask("AddOffsetsToTxn", self.rng.choice(versions_of("AddOffsetsToTxn")), None, BUSY, **fields)
        version = 5 if self.second else self.rng.choice([0, 2, 3, 4])
        self.twins.ask("TxnOffsetCommit", version, None, BUSY, topics=[{"name": topic, "partitions": [place]}], **fields)

    def end(self, _):
        version = 5 if self.second else self.rng.choice([0, 1, 2, 3, 4])
        fields = {"transactionalId": self.id, "committed": self.rng.random() < 0.6, **self.who()}
        answer = self.twins.ask("EndTxn", version, None, BUSY, **fields)
        if not answer["errorCode"]:
            self.settle()
            self.over = dict(self.used)
            if self.second:
                self.begin(answer["producerEpoch"])

    def settle(self):
        """Waits until the markers are written."""

        def is_settled(peer):
            states = peer.must("DescribeTransactions", 0, transactionalIds=[self.id])["transactionStates"]
            return not states[0]["transactionState"].startswith("Prepare")

        wait_for(lambda: all(is_settled(p) for p in self.twins.peers), "the markers", pause=0.01)

    def begin_again(self, _):
        self.init(**(self.who() if self.rng.random() < 0.5 else {}))
        self.settle()


@lives(steps=120)
def transactions(twins, steps):
    rng, topic, group = twins.rng, twins.name("t"), twins.name("g")
    for peer in twins.peers:
        peer.create(topic, 2, retention_ms=-1)
        for kind, key in ((0, group), (1, twins.name("x")), (1, twins.name("y"))):
            found = lambda p=peer, k=kind, n=key: p.must("FindCoordinator", 1, key=n, keyType=k)["errorCode"] == 0  # noqa: E731
            wait_for(found, f"{peer.kind}: a coordinator")
        wait_for(lambda p=peer: p.must("OffsetFetch", 5, groupId=group, topics=[])["errorCode"] == 0, f"{peer.kind}: the group's")
    second = rng.random() < 0.5
    twins.note(f"transaction version {2 if second else 1}")
    producers = [Transactional(twins, name, second) for name in ("x", "y")]

    def look(_):
        for producer in producers:
            producer.settle()
        read(twins, {topic: [(0, 0, 1 << 20), (1, 0, 1 << 20)]}, headers_only("baseTimestamp", "maxTimestamp"), 12)
        asked = [{"groupId": group, "topics": [{"name": topic, "partitionIndexes": [0, 1, 2]}]}]
        twins.ask("OffsetFetch", 8, groups=asked, requireStable=rng.random() < 0.7)

        def without_clocks(answer):
            for p in answer["topics"][0]["partitions"]:
                for producer in p["activeProducers"]:
                    producer["coordinatorEpoch"] = min(0, producer["coordinatorEpoch"])

        twins.ask("DescribeProducers", 0, without_clocks, topics=[{"name": topic, "partitionIndexes": [0, 1]}])

    for _ in range(steps):
        p = rng.choice(producers)
        rng.choices([p.add, p.produce, p.commit_offsets, p.end, p.begin_again, look], [15, 35, 12, 18, 8, 12])[0](topic)


if __name__ == "__main__":
    main()
