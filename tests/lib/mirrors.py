"""Writes logs at a link's source and compares them with their mirrors, batch by batch, over the wire."""

import glob
import os
import re
import shutil
import struct
import urllib.request

from lib import records, wire
from lib.broker import free_port
from lib.case import check, equal, wait_for
from lib.nodes import BOTH, Nodes

LINK = "dr"
HISTORY_ALWAYS = 2
SOURCE_ID, TARGET_ID, STRANGER_ID = "c291cmNlLWNsdXN0ZXItMQ", "dGFyZ2V0LWNsdXN0ZXItMQ", "c3RyYW5nZXItY2x1c3Rlcg"
CREATE, ALTER, PAUSE, RESUME, PROMOTE, FAILOVER, REVERSE = range(7)


def cluster(cluster_id, size=1, line=None, **settings):
    """Nodes of that id. With a line, the first has one more listener, which is reached over it."""
    nodes = Nodes(*[BOTH] * size, cluster_id=cluster_id)
    for node in nodes.all:
        values = {key.replace("_", "."): value for key, value in settings.items()}
        node.http = f"127.0.0.1:{free_port()}"
        values["ottla.http.listeners"] = f"HTTP://{node.http}"
        if line and node.id == 1:
            values |= far_listener(node.bootstrap, node.controller, line)
        shutil.rmtree(node.data)
        node.format(values, cluster_id)
    return nodes


def far_listener(bootstrap, controller, line):
    return {
        "listeners": f"PLAINTEXT://{bootstrap},FAR://127.0.0.1:{line.behind},CONTROLLER://{controller}",
        "advertised.listeners": f"PLAINTEXT://{bootstrap},FAR://{line.address}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT,CONTROLLER:PLAINTEXT",
    }


class Side:
    """One cluster, through any of its brokers. The versions are those that Apache Kafka has from 2.1 to 4."""

    def __init__(self, *addresses):
        self.addresses = addresses

    def ask(self, api, version, at=None, **fields):
        """The response, or None."""
        for address in [at] if at else self.addresses:
            try:
                with wire.Connection(address, seconds=30) as connection:
                    return connection.call(api, version, **fields)
            except (OSError, wire.Closed):
                continue
        return None

    def leader(self, topic, partition=0):
        """Its address, or None."""
        answer = self.ask("Metadata", 7, topics=[{"name": topic}], allowAutoTopicCreation=False)
        partitions = answer["topics"][0]["partitions"] if answer else []
        leaders = [p["leaderId"] for p in partitions if p["partitionIndex"] == partition]
        return next((f"{b['host']}:{b['port']}" for b in answer["brokers"] if [b["nodeId"]] == leaders), None) if leaders else None

    def epoch(self, topic):
        """The leader epoch of partition 0."""
        return self.ask("Metadata", 7, topics=[{"name": topic}], allowAutoTopicCreation=False)["topics"][0]["partitions"][0]["leaderEpoch"]

    def keys(self, topic):
        return [key for _, key, _, _ in records.records_of(b"".join(self.batches(topic)))]

    def ask_leader(self, topic, partition, api, version, **fields):
        leader = self.leader(topic, partition)
        return leader and self.ask(api, version, at=leader, **fields)

    def create(self, topic, partitions=1, replicas=1, **configs):
        configs = [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]
        asked = {"name": topic, "numPartitions": partitions, "replicationFactor": replicas, "configs": configs}
        equal(self.ask("CreateTopics", 3, topics=[asked], timeoutMs=20000)["topics"][0]["errorCode"], 0, f"creating {topic}")

    def write(self, topic, values, partition=0, transaction=None, **header):
        """One batch, repeated until it is acknowledged."""
        data = [{"name": topic, "partitionData": [{"index": partition, "records": records.batch(values, **header)}]}]

        def written():
            answer = self.ask_leader(topic, partition, "Produce", 7, transactionalId=transaction, acks=-1, timeoutMs=20000, topicData=data)
            return answer and not answer["responses"][0]["partitionResponses"][0]["errorCode"]

        wait_for(written, f"a batch to be written to {topic}", 60)

    def transact(self, topic, values, commit):
        """commit None: the transaction stays open."""

        def until_done(api, version, **fields):
            def done():
                self.ask("FindCoordinator", 1, key=name, keyType=1)
                answer = self.ask(api, version, **fields)
                return answer if answer and not any(wire.errors_in(answer)) else None

            return wait_for(done, api, 60)

        name = f"transaction-{commit}"
        answer = until_done("InitProducerId", 1, transactionalId=name, transactionTimeoutMs=600000)
        who = {"producerId": answer["producerId"], "producerEpoch": answer["producerEpoch"]}
        added = {"TransactionalId": name, "ProducerId": who["producerId"], "ProducerEpoch": who["producerEpoch"]}
        added["Topics"] = [{"name": topic, "partitions": [0]}]
        until_done("AddPartitionsToTxn", 1, **{f"v3AndBelow{key}": value for key, value in added.items()})
        self.write(topic, values, transaction=name, attributes=0x10, baseSequence=0, **who)
        if commit is not None:
            until_done("EndTxn", 1, transactionalId=name, committed=commit, **who)

    def offset(self, topic, timestamp, partition=0):
        asked = [{"name": topic, "partitions": [{"partitionIndex": partition, "timestamp": timestamp}]}]
        answer = self.ask_leader(topic, partition, "ListOffsets", 2, replicaId=-1, topics=asked)
        found = answer and answer["topics"][0]["partitions"][0]
        return found["offset"] if found and not found["errorCode"] else None

    def ends(self, topic, partition=0):
        return self.offset(topic, -2, partition), self.offset(topic, -1, partition)

    def fetch(self, topic, offset, partition=0, isolation=0):
        asked = [{"topic": topic, "partitions": [{"partition": partition, "fetchOffset": offset, "partitionMaxBytes": 8 << 20}]}]
        answer = self.ask_leader(topic, partition, "Fetch", 10, isolationLevel=isolation, maxWaitMs=100, minBytes=1, topics=asked)
        return answer["responses"][0]["partitions"][0] if answer else {"records": b""}

    def batches(self, topic, partition=0):
        """The bytes of every batch from the log's start to its high watermark."""
        found = []
        at, end = wait_for(lambda: None not in (ends := self.ends(topic, partition)) and ends, f"a leader of {topic}", 60)
        while at < end:
            got = wait_for(lambda: list(records.headers_of(self.fetch(topic, at, partition)["records"] or b"")), f"offset {at} of {topic}", 60)
            found += [raw for _, raw in got]
            at = got[-1][0]["baseOffset"] + got[-1][0]["lastOffsetDelta"] + 1
        return found

    def delete_records(self, topic, offset):
        asked = [{"name": topic, "partitions": [{"partitionIndex": 0, "offset": offset}]}]
        wait_for(lambda: self.offset(topic, -1) is not None, f"a leader of {topic}", 60)
        answer = self.ask_leader(topic, 0, "DeleteRecords", 1, topics=asked, timeoutMs=20000)
        equal(answer["topics"][0]["partitions"][0]["errorCode"], 0, "DeleteRecords")

    def link(self, verb, **fields):
        answer = self.ask("AlterLink", 0, name=LINK, verb=verb, timeoutMs=25000, **fields)
        equal(answer["errorCode"], 0, f"verb {verb}: {answer['errorMessage']}")

    def mirror(self, topic):
        """What DescribeLinks says of it; {} if nothing."""
        answer = self.ask("DescribeLinks", 0, name=LINK, withPartitions=True)
        return next((t for link in (answer or {}).get("links", []) for t in link["topics"] if t["name"] == topic), {})


def history_of(side, topic, partition=0):
    """The first tag, and the offset and the tag of each epoch."""
    wanted = {"partition": partition, "fetchOffset": side.ends(topic, partition)[1] or 0, "wantsHistory": HISTORY_ALWAYS}
    asked = [{"topic": topic, "partitions": [wanted]}]

    def answered():
        answer = side.ask_leader(topic, partition, "Fetch", 12, topics=asked)
        return answer and answer["responses"][0]["partitions"][0].get("history")

    history = wait_for(answered, f"the history of {topic}")
    return history[:8], [(offset, tag) for _, offset, tag in struct.iter_unpack(">iqQ", history[24:])]


def side_of(nodes):
    return Side(*[node.bootstrap for node in nodes.all])


def metric(node, name, topic):
    """The value of ottla_link_NAME; None if it has no sample."""
    with urllib.request.urlopen(f"http://{node.http}/metrics", timeout=30) as answer:
        found = re.search(rf'^ottla_link_{name}{{link="{LINK}",topic="{topic}"}} (\S+)$', answer.read().decode(), re.M)
    return found and float(found[1])


def follows(source, target, topic, partition=0, seconds=60):
    """Waits until the mirror has the start and the end of its source."""

    def has_all():
        ends = source.ends(topic, partition)
        return None not in ends and ends == target.ends(topic, partition)

    try:
        wait_for(has_all, f"the mirror of {topic}-{partition} to follow", seconds)
    except Exception:
        print(source.ends(topic, partition), target.ends(topic, partition), target.mirror(topic))
        raise


def becomes_equal(source, target, topic, partition=0, seconds=60):
    follows(source, target, topic, partition, seconds)
    check(target.batches(topic, partition) == source.batches(topic, partition), f"the mirror of {topic}-{partition} has other bytes")


def stops(target, topic, words):
    mirror = wait_for(lambda: (m := target.mirror(topic)).get("state") == "stopped" and m, f"the mirror of {topic} to stop", 60)
    check(words in mirror["reason"], f"the reason is: {mirror['reason']}")


def follows_again(target, topic):
    """After a rewind. A compacted mirror has been copied again by then."""

    def is_complete():
        mirror = target.mirror(topic)
        return mirror.get("state") == "following" and not any(p.get("refills") for p in mirror["partitions"])

    wait_for(is_complete, f"the mirror of {topic} to follow again", 60)


def rewinds(source, target, topic):
    target.link(RESUME, topics=[topic], force=True)
    follows_again(target, topic)
    becomes_equal(source, target, topic)


def lose_tail(data, topic, batches):
    """As a power cut would: the last batches of partition 0 are gone from the folder of a stopped broker."""
    path = max(glob.glob(os.path.join(data, f"{topic}-0", "*.log")))
    with open(path, "r+b") as segment:
        sizes = [len(raw) for _, raw in records.headers_of(segment.read())]
        segment.truncate(sum(sizes[:-batches]))


def compact(source, topic):
    """Writes until the cleaner has removed the tombstone of the key `gone`."""

    def is_gone():
        source.write(topic, [(b"filler", b"x", ())])
        return b"gone" not in source.keys(topic)

    wait_for(is_gone, f"{topic} to be compacted", 90, pause=0.1)
