"""Topics of many segments, as clients see them."""

import os
import resource
import time

from lib import wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.records import batch

NOW = 1_700_000_000_000


def create(c, topic, partitions=1, **configs):
    given = [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]
    wanted = [{"name": topic, "numPartitions": partitions, "replicationFactor": 1, "configs": given}]
    equal(c.call("CreateTopics", 5, timeoutMs=10000, topics=wanted)["topics"][0]["errorCode"], 0, "the creation")


def produce(c, topic, value, now):
    data = [{"name": topic, "partitionData": [{"index": 0, "records": batch([value], now=now)}]}]
    answer = c.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)
    equal(answer["responses"][0]["partitionResponses"][0]["errorCode"], 0, "produce")


@case(needs=())
def a_fetch_waits_for_no_segment():
    """A fetch that asks for more bytes than a segment has left is answered, although the other bytes are in
    the next segment."""
    with Broker("ottla").start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t", segment_ms=1000, retention_ms=-1)
        for i in range(3):
            produce(c, "t", b"%d" % i, NOW + 10000 * i)
        for offset in range(2):
            wanted = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]
            answer = c.call(  # the connection gives up long before
                "Fetch", 11, replicaId=-1, maxWaitMs=600000, minBytes=1 << 19, maxBytes=1 << 20, sessionEpoch=-1, topics=wanted
            )
            check(answer["responses"][0]["partitions"][0]["records"], f"the record at {offset}")


def segment_lengths(broker, topic):
    """In records, of all but the active one."""
    bases = sorted(int(name[:20]) for name in os.listdir(f"{broker.data}/{topic}-0") if name.endswith(".log"))
    return [after - base for base, after in zip(bases, bases[1:])]


@case(needs=())
def each_segment_has_its_own_jitter_below_its_age_limit():
    """The records are 100 ms apart, so a segment of 2 s has 1 to 21 of them."""
    week = 7 * 86400000
    with Broker("ottla").start() as broker, wire.Connection(broker.bootstrap) as c:
        limits = {"lowered": "segment.ms", "compacted": "max.compaction.lag.ms"}
        create(c, "steady", segment_ms=2000, segment_jitter_ms=2000, retention_ms=-1)
        create(c, "lowered", segment_jitter_ms=week, retention_ms=-1)
        create(c, "compacted", segment_jitter_ms=week, cleanup_policy="compact", min_compaction_lag_ms=2000)

        for topic in ("steady", *limits):
            start = int(time.time() * 1000)
            for i in range(250):
                produce(c, topic, (b"%d" % i, b"x", ()), start + 100 * i)
                if i == 0 and topic in limits:
                    run([ottla_binary(), "config", "set", "topic", topic, f"{limits[topic]}=2000", "-b", broker.bootstrap])

            lengths = segment_lengths(broker, topic)
            check(len(set(lengths[1:])) > 3, f"the segments of {topic} have {lengths} records")


def read(c, partition, offset=0):
    wanted = [{"topic": "many", "partitions": [{"partition": partition, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]
    answer = c.call("Fetch", 11, replicaId=-1, maxWaitMs=0, maxBytes=1 << 20, sessionEpoch=-1, topics=wanted)
    return answer["responses"][0]["partitions"][0]["records"]


@case(seconds=60, needs=())
def more_partitions_than_descriptors():
    """Each is written, shortened by retention, and read, without an error."""
    many, few = 250, 150
    rounds = {"log.retention.check.interval.ms": "200", "log.initial.task.delay.ms": "0"}
    with Broker("ottla", extra=rounds).start() as broker, wire.Connection(broker.bootstrap) as c:
        resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE, (few, few))
        create(c, "many", many, retention_ms=-1, retention_bytes=1 << 30)
        records = batch([b"x"], now=NOW)
        for _ in range(3):
            parts = [{"index": i, "records": records} for i in range(many)]
            answer = c.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=[{"name": "many", "partitionData": parts}])
            equal({p["errorCode"] for p in answer["responses"][0]["partitionResponses"]}, {0}, "produce")
        check(all(read(c, i) for i in range(many)), "the first record of each partition")
        wanted = [{"name": "many", "partitions": [{"partitionIndex": i, "timestamp": NOW} for i in range(many)]}]
        answer = c.call("ListOffsets", 7, replicaId=-1, topics=wanted)
        equal({(p["errorCode"], p["offset"]) for p in answer["topics"][0]["partitions"]}, {(0, 0)}, "offsets by time")
        wait_for(lambda: len(os.listdir(f"/proc/{broker.process.pid}/fd")) < few - 10, "some descriptors to be left")
        with open(os.path.join(broker.folder, "server.log"), encoding="utf-8") as log:
            check(" ERROR " not in log.read(), "no error")


if __name__ == "__main__":
    main()
