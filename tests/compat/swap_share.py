"""Share groups in the middle of their work, while the directory moves to the other kind of broker: records that were
accepted, released, rejected, or never acknowledged. A killed broker releases nothing, so records that a member had
acquired keep their earlier state."""

from lib.case import check, equal, wait_for
from share import Member, ack, coordinator, initialize, produce, read, summary

GROUP = "swap-share"
TOPIC = "swap-share-topic"


class Share:
    def __init__(self, kill):
        self.kill, self.before = kill, None

    def turn(self, number, peer):
        member = go_on(peer, self.before, number) if number else begin(peer)
        if not self.kill:
            member.connection.close()
            wait_for(lambda: released(known(peer)[1], number + 1), "what the member had is given back")
        self.before = known(peer)[1]


def released(now, deliveries):
    """Is this delivery written for the last record of both partitions, which a member had acquired?"""
    return all(p["startOffset"] > 29 or deliveries_before(p, 29) == deliveries for p, _ in now)


def known(peer):
    """The state of the share partitions in the coordinator, and what is needed to continue."""
    described = wait_for(lambda: there(peer), "the topic")
    coordinator(peer, GROUP, described["topicId"], 2)
    return described["topicId"], [
        [part(read(peer, GROUP, described["topicId"], p)), part(summary(peer, GROUP, described["topicId"], p))]
        for p in (0, 1)
    ]


def there(peer):
    found = peer.must("Metadata", 12, topics=[{"name": TOPIC}], allowAutoTopicCreation=False)["topics"][0]
    asked = [{"partitionIndex": p, "timestamp": -1} for p in (0, 1)]
    ends = peer.must("ListOffsets", 5, replicaId=-1, topics=[{"name": TOPIC, "partitions": asked}])
    led = not found["errorCode"] and all(p["errorCode"] == 0 for p in ends["topics"][0]["partitions"])
    return found if led else None


def part(answer):
    found = answer["results"][0]["partitions"][0]
    check(found["errorCode"] == 0, f"{found}")
    return {k: v for k, v in found.items() if k not in ("leaderEpoch", "logPosition")}  # only ottla has the second


def held(answer):
    return {
        p["partitionIndex"]: [(a["firstOffset"], a["lastOffset"], a["deliveryCount"]) for a in p["acquiredRecords"]]
        for t in answer["responses"]
        for p in t["partitions"]
        if p["acquiredRecords"]
    }


def begin(peer):
    """Two partitions of 30 records. Of the first: 0-4 are accepted, 5-9 released, 10-14 rejected, and 15-19
    have different outcomes. A member that never acknowledges anything holds the rest, and all of the
    second partition."""
    topic = peer.create(TOPIC, 2)
    topic_id = peer.topic_id(topic)
    coordinator(peer, GROUP, topic_id, 2)
    for p in (0, 1):
        initialize(peer, GROUP, topic_id, p)
        for _ in range(6):
            produce(peer, topic, 5, p)
    m = Member(peer, GROUP, topic_id, 2, "first")
    m.first_records()
    acks = [ack(0, 4, 1), ack(5, 9, 2), ack(10, 14, 3), ack(15, 19, 1, 2, 1, 3, 2)]
    answer = m.acknowledge({0: acks})
    equal([p["errorCode"] for t in answer["responses"] for p in t["partitions"]], [0], "acknowledgements")
    return m


def by_offset(states):
    """Apache Kafka 4.4 joins some equal neighbouring ranges that ottla and 4.3 keep apart."""

    def each(batches):
        return [(at, b["deliveryState"], b["deliveryCount"]) for b in batches for at in range(b["firstOffset"], b["lastOffset"] + 1)]

    return [({**state, "stateBatches": each(state["stateBatches"])}, brief) for state, brief in states]


def go_on(peer, before, count):
    """Written states are still there. Records that were released or never acknowledged are delivered again,
    and some of them are accepted."""
    topic_id, now = known(peer)
    equal(by_offset(now), by_offset(before), f"{peer.kind}: the states")
    m = Member(peer, GROUP, topic_id, 2, f"member-{peer.kind}-{count}")
    got = {}

    def all_held():
        for p, ranges in held(m.fetch(wait=300)).items():
            got.setdefault(p, []).extend(ranges)
        return sum(last - first + 1 for ranges in got.values() for first, last, _ in ranges) == expected(before)

    wait_for(all_held, f"{peer.kind}: all that is to be delivered")
    for p, ranges in got.items():
        for first, last, deliveries in ranges:
            for offset in range(first, last + 1):
                equal(deliveries, deliveries_before(before[p][0], offset) + 1, f"deliveries of {p}:{offset}")
    first, last, _ = got[0][0]
    m.acknowledge({0: [ack(first, last, 1)], 1: [ack(got[1][0][0], got[1][0][0], 2)]})
    return m


def deliveries_before(partition, offset):
    for b in partition["stateBatches"]:
        if b["firstOffset"] <= offset <= b["lastOffset"]:
            return b["deliveryCount"]
    return 0


def expected(before):
    """How many offsets have no final state yet."""
    n = 0
    for partition, _ in before:
        done = sum(
            b["lastOffset"] - b["firstOffset"] + 1 for b in partition["stateBatches"] if b["deliveryState"] in (2, 4)
        )
        n += 30 - partition["startOffset"] - done
    return n
