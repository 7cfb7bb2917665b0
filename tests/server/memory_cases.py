"""How much memory requests may use, one alone and all together. Hostile clients use as much as they can, and keep it.
The others are still served, and in the end all memory is free again."""

import concurrent.futures
import contextlib
import os
import socket
import struct
import tempfile
import time
import urllib.request

from lib import wire
from lib.broker import Broker, free_port
from lib.case import Skip, case, check, equal, main, processor_seconds, wait_for
from lib.records import batch, varint

MB = 1 << 20
SLOWER = int(os.environ.get("SLOWER", "1"))  # than a release build
METADATA, CREATE_TOPICS, PRODUCE = 3, 19, 0
TOPIC = 2  # a resource
UNKNOWN_SERVER_ERROR = -1


def memory_of(broker, field="VmRSS"):
    """In bytes; VmHWM is the most that there ever was."""
    with open(f"/proc/{broker.process.pid}/status", encoding="ascii") as f:
        return next(int(line.split()[1]) << 10 for line in f if line.startswith(field))


def metric(port, name):
    """The value of the first line that has this text, in lower case."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=20) as answer:
        lines = answer.read().decode().lower().splitlines()
    return next(float(line.split()[-1]) for line in lines if name in line and line[0] != "#")


def header(key, version):
    return struct.pack(">hhi", key, version, 1) + struct.pack(">h", -1)


def frame(body):
    return struct.pack(">i", len(body)) + body


def many_names(size):
    """A Metadata v1 request for very many topics with empty names: two bytes each."""
    return frame(header(METADATA, 1) + struct.pack(">i", size // 2) + bytes(size // 2 * 2))


def many_topics(size):
    """CreateTopics v0, which waits for another thread: 14 bytes a topic."""
    n = size // 14
    return frame(header(CREATE_TOPICS, 0) + struct.pack(">i", n) + bytes(14 * n) + struct.pack(">i", 1000))


def produce_fields(topic, size):
    records = batch([b"x" * size], now=1_700_000_000_000)
    return {
        "acks": 1,
        "timeoutMs": 5000,
        "topicData": [{"name": topic, "partitionData": [{"index": 0, "records": records}]}],
    }


def create(broker, name, **configs):
    with wire.Connection(broker.bootstrap) as c:
        given = [{"name": key.replace("_", "."), "value": value} for key, value in configs.items()]
        topics = [{"name": name, "numPartitions": 1, "replicationFactor": 1, "configs": given}]
        for topic in c.call("CreateTopics", 7, topics=topics, timeoutMs=10000)["topics"]:
            equal(topic["errorCode"], 0, f"creation of {topic['name']}")


def send_quietly(connection, data):
    try:
        connection.send_raw(data)
    except (OSError, wire.Closed):
        pass  # it was closed, which is what such a client must expect


def ends(connection):
    """Was the request answered, or the connection closed?"""
    try:
        connection.receive_raw()
        return "answered"
    except (wire.Closed, OSError):
        return "closed"


def is_closed(connection):
    connection.socket.settimeout(0)
    try:
        return connection.socket.recv(1) == b""
    except BlockingIOError:
        return False
    except ConnectionError:
        return True


@case(seconds=90, needs=())
def one_request_is_bounded():
    """A request of a hundred megabytes with tiny elements may use a few times its size, but not sixteen
    times."""
    with Broker("ottla").start() as broker:
        for make in (many_names, many_topics):
            with wire.Connection(broker.bootstrap, seconds=60) as c:
                send_quietly(c, make(99 * MB))
                equal(ends(c), "closed", "a request that needs too much")
        with wire.Connection(broker.bootstrap) as c:
            check(c.call("Metadata", 1, topics=[])["brokers"], "the broker goes on")
        most = memory_of(broker, "VmHWM")
        check(most < 700 * MB, f"{most / MB:.0f} MiB at the most")


@case(seconds=120, needs=())
def all_requests_are_bounded():
    """Forty clients send large hostile requests at the same time. Their memory is bounded, and other clients
    notice nothing."""
    extra = {"queued.max.request.bytes": str(64 * MB), "socket.request.max.bytes": str(16 * MB)}
    with Broker("ottla", extra=extra).start() as broker, wire.Connection(broker.bootstrap) as innocent:
        create(broker, "t")
        data = many_topics(3 * MB)
        hostile = [wire.Connection(broker.bootstrap, seconds=60) for _ in range(40)]
        with concurrent.futures.ThreadPoolExecutor(40) as pool:
            sent = [pool.submit(send_quietly, c, data) for c in hostile]
            slowest = 0
            while not all(s.done() for s in sent):
                start = processor_seconds(broker.process.pid)
                check(innocent.call("Metadata", 1, topics=[])["brokers"], "metadata")
                slowest = max(slowest, processor_seconds(broker.process.pid) - start)
            equal({ends(c) for c in hostile} <= {"answered", "closed"}, True, "all come to an end")
        check(slowest < 10, f"an innocent waited for {slowest:.1f} s of the broker's work")
        most = memory_of(broker, "VmHWM")
        check(most < 700 * MB, f"{most / MB:.0f} MiB at the most")
        equal(
            innocent.call("Produce", 9, **produce_fields("t", 900000))["responses"][0]["name"],
            "t",
            "a large request afterwards",
        )


def metadata_fetch():
    """A request for the metadata log after its first record, as much as there is."""
    partition = {"partition": 0, "currentLeaderEpoch": 1, "fetchOffset": 1, "lastFetchedEpoch": 1, "logStartOffset": 0}
    partition |= {"partitionMaxBytes": 8 * MB, "replicaDirectoryId": "00" * 16, "highWatermark": -1}
    fields = {"clusterId": None, "replicaState": {"replicaId": -1, "replicaEpoch": -1}, "maxWaitMs": 0, "minBytes": 0}
    fields |= {"maxBytes": 8 * MB, "isolationLevel": 0, "sessionId": 0, "sessionEpoch": -1, "forgottenTopicsData": [], "rackId": ""}
    return fields | {"topics": [{"topicId": "00" * 15 + "01", "partitions": [partition]}]}


@case(seconds=90, needs=())
def the_metadata_that_nobody_reads():
    """Any client that can reach a controller may fetch its log. Here many do so at once, and do not read the
    responses."""
    if "build-" in os.environ.get("OTTLA", ""):
        raise Skip("a sanitizer keeps memory")
    extra = {"queued.max.request.bytes": str(32 * MB), "socket.request.max.bytes": str(4 * MB)}
    with Broker("ottla", extra=extra).start() as broker:
        for i in range(100):
            with wire.Connection(broker.bootstrap, seconds=60) as c:
                topics = [{"name": f"t{i}", "numPartitions": 400, "replicationFactor": 1}]
                c.call("CreateTopics", 7, topics=topics, timeoutMs=30000)
        before = memory_of(broker)
        at = f"127.0.0.1:{broker.controller_port}"
        with wire.Connection(at) as c:
            records = c.call("Fetch", 17, **metadata_fetch())["responses"][0]["partitions"][0]["records"]
            check(len(records) > 2 * MB, f"the log has {len(records)} bytes")
        hostile = [wire.Connection(at, seconds=60) for _ in range(150)]
        for c in hostile * 5:  # the system takes some megabytes for each
            c.send("Fetch", 17, **metadata_fetch())
        time.sleep(2)
        with wire.Connection(at, seconds=60) as c:
            equal(c.call("Fetch", 17, **metadata_fetch())["responses"][0]["partitions"][0]["errorCode"], 0, "one who reads")
        grown = memory_of(broker, "VmHWM") - before
        check(grown < 200 * MB, f"{grown / MB:.0f} MiB more for the answers")


def pages_taken(broker):
    """Bytes of memory that the process has touched since it began."""
    with open(f"/proc/{broker.process.pid}/stat", encoding="ascii") as f:
        return int(f.read().rsplit(")", 1)[1].split()[7]) * os.sysconf("SC_PAGESIZE")


@case(seconds=60, needs=())
def the_last_bytes_come_slowly():
    """The received part of a large request is not copied, even if the rest arrives in many pieces."""
    with Broker("ottla").start() as broker, wire.Connection(broker.bootstrap, seconds=30) as c:
        request, before = frame(header(999, 0) + bytes(40 * MB)), pages_taken(broker)
        c.send_raw(request[:-10])
        for _ in range(10):
            time.sleep(0.05)
            c.send_raw(b"\0")
        equal(ends(c), "closed", "a request that nobody knows, once it is whole")
        taken = pages_taken(broker) - before
        check(taken < 2 * len(request), lambda: f"{taken / MB:.0f} MiB were written to for a request of 40")


@case(seconds=90, needs=())
def parts_that_never_end():
    """Clients that send a part of a large request and then stop hold twice the available memory. All others
    take turns. After a while the stopped ones are closed, and everything is normal again."""
    port = free_port()
    extra = {"queued.max.request.bytes": str(4 * MB), "socket.request.max.bytes": str(4 * MB),
             "ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}
    with Broker("ottla", extra=extra).start() as broker:
        create(broker, "t", max_message_bytes=str(4 * MB))
        stopped = [wire.Connection(broker.bootstrap, seconds=60) for _ in range(10)]
        for c in stopped:
            c.send_raw(struct.pack(">i", 3 * MB) + bytes(MB))
        time.sleep(0.3)

        def closed():
            return sum(is_closed(c) for c in stopped)

        def innocent(size, count):
            """Returns how many of the stopped ones were closed when its first answer came."""
            with wire.Connection(broker.bootstrap, seconds=15 * SLOWER) as own:
                own.call("Produce", 9, **produce_fields("t", size))
                at_first = closed()
                for _ in range(count - 1):
                    own.call("Produce", 9, **produce_fields("t", size))
                return at_first

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            small = [pool.submit(innocent, 1000, 50) for _ in range(4)]
            large = [pool.submit(innocent, 2 * MB, 3) for _ in range(4)]
            at_first = [f.result() for f in small + large]
        check(max(at_first[:4]) < 6, f"small requests had no turn until the stopped ones were closed: {at_first}")

        wait_for(lambda: closed() >= 6, "those who stopped are closed", 20)
        innocent(1 * MB, 5)
        wait_for(lambda: metric(port, "memorypoolused") < 4 * MB, "memory is below its limit, so that nobody waits for a turn")


@case(seconds=90, needs=())
def a_whole_request_waits_for_its_turn():
    """It was read while there was memory, and may begin only when there is none. Nothing more arrives that would wake it."""
    port = free_port()
    extra = {"queued.max.request.bytes": str(4 * MB), "socket.request.max.bytes": str(4 * MB), "num.network.threads": "1",
             "ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}
    large = 20_000  # bytes: such a request needs the turn while memory is scarce

    def fetch(topic):
        partitions = [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 20 * MB}]
        return {"replicaId": -1, "maxWaitMs": 60_000, "minBytes": 1, "maxBytes": 20 * MB, "topics": [{"topic": topic, "partitions": partitions}]}

    def offset_of(answer):
        return answer["responses"][0]["partitionResponses"][0]["baseOffset"]

    with Broker("ottla", extra=extra).start() as broker, contextlib.ExitStack() as stack:
        def connect():
            return stack.enter_context(wire.Connection(broker.bootstrap, seconds=60))

        waiter, holder, small = connect(), connect(), connect()
        create(broker, "full")
        create(broker, "t")
        for _ in range(10):
            wait_for(lambda: offset_of(small.call("Produce", 9, **produce_fields("full", 900_000))) >= 0, "a leader")
        wait_for(lambda: not small.call("Fetch", 11, **{**fetch("t"), "maxWaitMs": 0})["responses"][0]["partitions"][0]["errorCode"], "a leader")

        # The two requests arrive together. The second stays in the buffer until the long answer to the first has been read.
        waiter.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        waiter.send("Fetch", 11, **fetch("full"))
        waiter.send("Produce", 9, **produce_fields("t", large))
        waiter.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        waiter.socket.recv(1, socket.MSG_PEEK)

        # Incomplete requests use up the memory, and a fetch that waits keeps the turn.
        for _ in range(3):
            connect().send_raw(struct.pack(">i", 3 * MB // 2) + bytes(3 * MB // 2 - 1))
        wait_for(lambda: metric(port, "memorypoolused") >= 4 * MB, "memory to be scarce")
        holder.send("Fetch", 11, **fetch("t"), rackId="x" * large)
        wait_for(lambda: metric(port, 'numdelayedoperations{delayedoperation="fetch"') == 1, "the fetch to wait")

        waiter.receive()
        equal(offset_of(small.call("Produce", 9, **produce_fields("t", 1))), 0, "the offset of a small record, which needs no turn")
        holder.receive()
        equal(offset_of(waiter.receive()), 1, "the offset of the record that has waited")


@case(seconds=90, needs=())
def answers_that_nobody_reads():
    """Clients that request large responses and do not read them: memory does not depend on their number."""
    if "build-" in os.environ.get("OTTLA", ""):
        raise Skip("a sanitizer keeps memory")
    extra = {"queued.max.request.bytes": str(8 * MB), "socket.request.max.bytes": str(4 * MB)}
    with Broker("ottla", extra=extra).start() as broker, wire.Connection(broker.bootstrap) as innocent:
        names = [{"name": f"no-such-topic-{'x' * 200}-{i}"} for i in range(10000)]
        greedy = []
        for _ in range(60):
            c = wire.Connection(broker.bootstrap, seconds=60)
            c.send("Metadata", 4, topics=names, allowAutoTopicCreation=False)
            greedy.append(c)
        for _ in range(20):
            check(innocent.call("Metadata", 1, topics=[])["brokers"], "metadata")
            time.sleep(0.05)
        most = memory_of(broker, "VmHWM")
        check(most < 150 * MB, f"{most / MB:.0f} MiB at the most")
        for c in greedy:
            c.close()
        with wire.Connection(broker.bootstrap, seconds=30) as c:
            answer = c.call("Metadata", 4, topics=names, allowAutoTopicCreation=False)
            equal(len(answer["topics"]), len(names), "topics of a large answer afterwards")


@case(seconds=60, needs=())
def configurations_of_20000_topics():
    """A request that describes one topic 20,000 times is answered, with and without overrides. (It takes as
    much as 20,000 topics.)"""
    little = {key: str(16 * MB) for key in ("queued.max.request.bytes", "socket.request.max.bytes")}
    with Broker("ottla", extra=little).start() as broker:
        create(broker, "plain")
        create(broker, "own", cleanup_policy="compact", retention_ms="123456")
        for name in ("plain", "own"):
            resource = {"resourceType": TOPIC, "resourceName": name, "configurationKeys": None}
            with wire.Connection(broker.bootstrap, seconds=30) as c:
                c.send("DescribeConfigs", 4, resources=[resource] * 20000, includeSynonyms=True, includeDocumentation=False)
                answer = c.receive_raw()
            check(answer.count(b"retention.ms") >= 20000, f"{len(answer)} bytes for {name}")


def zeros_in_zstd(value):
    """A record whose value is this many zeros, in blocks with one repeated byte."""
    size, block = varint(value), 128 << 10
    head = varint(value + len(size) + 5) + b"\0\0\0" + varint(-1) + size
    out = b"\x28\xb5\x2f\xfd\x00\x38" + struct.pack("<I", len(head) << 3)[:3] + head
    for left in range(value + 1, 0, -block):  # 1: it has no headers
        out += struct.pack("<I", min(left, block) << 3 | 2 | (left <= block))[:3] + b"\0"
    return out


@case(seconds=60, needs=())
def a_record_that_nobody_unpacks():
    """The record fits into a batch, but not into memory. A search for its time is refused, and the log
    directory stays online."""
    with Broker("ottla").start() as broker, wire.Connection(broker.bootstrap) as c:
        create(broker, "zeros")
        records = batch([b""], codec="zstd", payload=zeros_in_zstd(257 * MB))
        data = [{"name": "zeros", "partitionData": [{"index": 0, "records": records}]}]
        for base in range(2):
            answer = c.call("Produce", 9, acks=1, timeoutMs=5000, topicData=data)["responses"][0]["partitionResponses"][0]
            equal((answer["errorCode"], answer["baseOffset"]), (0, base), "a batch of zeros")
            asked = [{"name": "zeros", "partitions": [{"partitionIndex": 0, "currentLeaderEpoch": -1, "timestamp": 1}]}]
            found = c.call("ListOffsets", 7, replicaId=-1, isolationLevel=0, topics=asked)["topics"][0]["partitions"][0]
            equal(found["errorCode"], UNKNOWN_SERVER_ERROR, "the first offset since 1970")


@case(seconds=60, needs=())
def many_topics_in_two_directories():
    """One request tells the controller in which directory each partition is. It must take linear time."""
    if "build-" in os.environ.get("OTTLA", ""):
        raise Skip("a sanitizer keeps memory")
    with tempfile.TemporaryDirectory() as second, Broker("ottla") as broker:
        with open(broker.properties, "a", encoding="utf-8") as f:
            f.write(f"log.dirs={broker.data},{second}/data\n")
        broker.start()
        topics = [{"name": f"t{i}", "numPartitions": 1, "replicationFactor": 1} for i in range(4900)]
        with wire.Connection(broker.bootstrap, seconds=60) as c:
            equal({t["errorCode"] for t in c.call("CreateTopics", 7, topics=topics, timeoutMs=50000)["topics"]}, {0}, "the creation")
            c.call("ListPartitionReassignments", 0, topics=None)  # by the same thread, after that request was made
        most = memory_of(broker)
        check(most < 45 * MB, f"{most / MB:.0f} MiB")


@case(seconds=30, needs=())
def many_topics_that_move():
    """Each partition has a result in the response, which must take linear time."""
    with Broker("ottla").start() as broker, wire.Connection(broker.bootstrap) as c:
        topics = [{"name": f"t{i}", "partitions": [0]} for i in range(8000)]
        answer = c.call("AlterReplicaLogDirs", 2, dirs=[{"path": broker.data, "topics": topics}])
        equal(sum(len(t["partitions"]) for t in answer["results"]), len(topics), "partitions in the answer")


@case(seconds=60, needs=())
def offsets_that_are_gone():
    """When the node is idle, the memory is returned to the system."""
    if "build-" in os.environ.get("OTTLA", ""):
        raise Skip("a sanitizer keeps memory")
    extra = {"log.retention.check.interval.ms": "500", "log.initial.task.delay.ms": "500"}
    with Broker("ottla", extra=extra).start() as broker:
        with wire.Connection(broker.bootstrap, seconds=30) as c:
            topics = [{"name": "t", "numPartitions": 200, "replicationFactor": 1}]
            equal(c.call("CreateTopics", 7, topics=topics, timeoutMs=10000)["topics"][0]["errorCode"], 0, "the creation")
            wait_for(lambda: not c.call("FindCoordinator", 3, key="g", keyType=0)["errorCode"], "a coordinator", 20)
            groups, before = [f"g{i}" for i in range(60)], memory_of(broker)
            none = {"committedOffset": 1, "committedLeaderEpoch": -1, "committedMetadata": "m" * 4000}
            partitions = [{"partitionIndex": i, **none} for i in range(200)]
            for group in groups:
                asked = {"groupId": group, "generationIdOrMemberEpoch": -1, "memberId": "", "groupInstanceId": None}
                wait_for(
                    lambda a=asked: not c.call("OffsetCommit", 8, **a, topics=[{"name": "t", "partitions": partitions}])["topics"][0][
                        "partitions"
                    ][0]["errorCode"],
                    "a commit",
                    20,
                )
            full = memory_of(broker)
            check(full - before > 45 * MB, f"{before / MB:.0f}, then {full / MB:.0f} MiB")
            answer = c.call("DeleteGroups", 2, groupsNames=groups)
            equal({r["errorCode"] for r in answer["results"]}, {0}, "the deletion of groups")
        wait_for(lambda: memory_of(broker) < before + (full - before) // 3, "the memory to be given back", 20)


if __name__ == "__main__":
    main()
