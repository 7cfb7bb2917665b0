"""Connections with unusual behaviour: many requests at once, unread responses, frames in pieces, an end in
the middle of a frame. Each case has a broker of its own, with flush.messages=1 if responses should come
later than the burst of requests."""

import concurrent.futures
import glob
import os
import signal
import socket
import struct
import time

from lib import wire
from lib.broker import Broker
from lib.case import case, check, equal, freeze, main, wait_for
from lib.records import batch

NOW = 1_700_000_000_000


def own_broker(**extra):
    return Broker("ottla", extra={key.replace("_", "."): value for key, value in extra.items()})


def create(connection, *names, partitions=1, **configs):
    topics = [
        {
            "name": name,
            "numPartitions": partitions,
            "replicationFactor": 1,
            "configs": [{"name": key.replace("_", "."), "value": value} for key, value in configs.items()],
        }
        for name in names
    ]
    for topic in connection.call("CreateTopics", 7, topics=topics, timeoutMs=10000)["topics"]:
        equal(topic["errorCode"], 0, f"creation of {topic['name']}")


def produce_fields(*topics, acks=1, data=b"x", partition=0):
    records = batch([data], now=NOW)
    return {
        "acks": acks,
        "timeoutMs": 5000,
        "topicData": [
            {"name": name, "partitionData": [{"index": partition, "records": records}]} for name in topics
        ],
    }


def names_of(answer):
    return [topic["name"] for topic in answer["responses"]]


@case(seconds=30, needs=())
def names_after_the_burst():
    """Responses that wait for the disk, or behind one that does, have the right names, even if the buffer was
    reused since."""
    with own_broker().start() as broker, wire.Connection(broker.bootstrap) as c:
        flushed, plain = [f"flushed-{i}" for i in range(6)], [f"plain-{i}" for i in range(6)]
        create(c, *flushed, flush_messages="1")
        create(c, *plain)
        for _ in range(20):
            c.send("Produce", 9, **produce_fields(*flushed))
            c.send("Produce", 9, **produce_fields(*plain))
            with wire.Connection(broker.bootstrap) as other:
                other.call("Produce", 9, **produce_fields("plain-0", data=b"#" * 5000))
            equal(names_of(c.receive()), flushed, "names of the flushed topics")
            equal(names_of(c.receive()), plain, "names of those that waited behind them")


@case(seconds=30, needs=())
def answers_before_a_bad_frame():
    """A frame that closes the connection does not drop the responses to earlier requests."""
    with own_broker().start() as broker:
        with wire.Connection(broker.bootstrap) as c:
            create(c, "t")
            equal(
                c.call("Produce", 9, **produce_fields("t"))["responses"][0]["partitionResponses"][0][
                    "errorCode"
                ],
                0,
                "produce",
            )
        for _ in range(50):
            with wire.Connection(broker.bootstrap) as c:
                held = []
                c.send_raw, send = held.append, c.send_raw
                c.send(
                    "Fetch",
                    12,
                    maxWaitMs=0,
                    minBytes=1,
                    maxBytes=1 << 20,
                    sessionEpoch=-1,
                    topics=[
                        {
                            "topic": "t",
                            "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 20}],
                        }
                    ],
                )
                send(b"".join(held) + struct.pack(">i", -5))
                check(
                    len(c.receive()["responses"][0]["partitions"][0]["records"]) > 60,
                    "the fetch has its records",
                )
        with wire.Connection(broker.bootstrap) as c:
            equal(
                c.call("DeleteTopics", 3, topicNames=["t"], timeoutMs=5000)["responses"][0]["errorCode"],
                0,
                "deletion",
            )

        def open_files():
            for path in glob.glob(f"/proc/{broker.process.pid}/fd/*"):
                try:
                    leads_to = os.readlink(path)
                except FileNotFoundError:
                    continue  # closed meanwhile
                if "/t-0" in leads_to and leads_to.endswith(".log"):
                    return True
            return False

        wait_for(lambda: not open_files(), "the deleted segment is closed")


@case(seconds=60, needs=())
def order_of_answers():
    """Produce requests that wait for the disk, with requests between them that must run alone: the responses
    have the order of the requests."""
    with own_broker().start() as broker, wire.Connection(broker.bootstrap, seconds=30) as c:
        create(c, "slow", flush_messages="1")
        for _ in range(10):
            for _ in range(8):
                c.send("Produce", 9, **produce_fields("slow"))
                c.send("Metadata", 9, topics=[{"name": "slow"}])
            for _ in range(8):
                equal(names_of(c.receive()), ["slow"], "the answer to a produce")
                equal(c.receive()["topics"][0]["errorCode"], 0, "the answer to a metadata request")


def send_together(connection, *requests):
    """Sends everything in one segment, as far as it fits, so that the broker finds it in one buffer."""
    parts = []
    connection.send_raw = parts.append
    for name, version, fields in requests:
        connection.send(name, version, **fields)
    del connection.send_raw
    connection.send_raw(b"".join(parts))


@case(seconds=60, needs=())
def nothing_begins_behind_an_unread_answer():
    """If a client does not read a response, its further requests are not run, not even those that came with
    the first."""
    with own_broker().start() as broker, wire.Connection(broker.bootstrap, seconds=30) as c:
        create(c, "t")
        for _ in range(16):
            c.call("Produce", 9, **produce_fields("t", data=b"x" * 900_000))
        most = 32 << 20
        partitions = [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": most}]
        fetch = {"maxWaitMs": 0, "minBytes": 1, "maxBytes": most, "topics": [{"topic": "t", "partitions": partitions}]}
        later = {"topics": [{"name": "later", "numPartitions": 1, "replicationFactor": 1}], "timeoutMs": 10000}
        send_together(c, ("Fetch", 11, fetch), ("CreateTopics", 7, later))
        with wire.Connection(broker.bootstrap) as other:
            for _ in range(30):
                names = [t["name"] for t in other.call("Metadata", 9, topics=None)["topics"]]
                equal(names, ["t"], "topics while the answer is not read")
                time.sleep(0.01)
        c.receive()
        equal(c.receive()["topics"][0]["errorCode"], 0, "creation afterwards")


@case(seconds=60, needs=())
def queued_bytes_are_bounded():
    """queued.max.request.bytes: while incomplete requests use all of it, no new request begins, and those
    that have begun are answered. When the incomplete ones are gone, everything continues."""
    limit = 1 << 20
    broker = own_broker(queued_max_request_bytes=str(limit), socket_request_max_bytes=str(limit))
    with broker.start(), wire.Connection(broker.bootstrap) as c:
        create(c, "t", flush_messages="1")

        def produce(count):
            with wire.Connection(broker.bootstrap, seconds=30) as own:
                for n in range(count):
                    own.send("Produce", 9, **produce_fields("t"))
                    if n >= 4:
                        equal(names_of(own.receive()), ["t"], "the answer")

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            running = [pool.submit(produce, 300) for _ in range(4)]
            while not all(r.done() for r in running):
                parts = [wire.Connection(broker.bootstrap) for _ in range(5)]
                for p in parts:
                    p.send_raw(struct.pack(">i", limit) + b"\0" * 70000)
                time.sleep(0.03)
                for p in parts:
                    p.close()
                time.sleep(0.02)
            check(broker.alive(), lambda: f"the broker died with status {broker.process.returncode}")
            for r in running:
                r.result()


@case(seconds=60, needs=())
def stop_with_requests_that_wait():
    """A stop while produce, fetch and create requests are running is a clean one."""
    for _ in range(3):
        with own_broker().start() as broker:
            c = wire.Connection(broker.bootstrap)
            create(c, *[f"t{i}" for i in range(8)], flush_messages="1")
            others = [wire.Connection(broker.bootstrap) for _ in range(12)]
            for n, other in enumerate(others):
                for _ in range(20):
                    other.send("Produce", 9, **produce_fields(*[f"t{(i + n) % 8}" for i in range(8)]))
            waiting = wire.Connection(broker.bootstrap)
            waiting.send(
                "Fetch",
                12,
                maxWaitMs=20000,
                minBytes=1 << 20,
                maxBytes=1 << 20,
                sessionEpoch=-1,
                topics=[
                    {
                        "topic": "t0",
                        "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 20}],
                    }
                ],
            )
            c.send("DeleteTopics", 3, topicNames=["t7"], timeoutMs=5000)
            c.send("DescribeLogDirs", 1, topics=None)
            time.sleep(0.01)
            check(broker.stop(), lambda b=broker: f"status {b.process.returncode}\n{b.log_tail()}")
            for connection in (c, waiting, *others):
                connection.close()


@case(seconds=30, needs=())
def unknown_topic_does_not_end_a_wait():
    """A fetch of an existing and a missing topic waits for records of the first one, like the reference's,
    and then reports both."""
    with own_broker().start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "there")
        topics = [
            {"topic": name, "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 20}]}
            for name in ("missing", "there")
        ]
        for wanted, wait, least in ((topics, 400, 0.3), (topics[:1], 600000, 0)):
            start = time.monotonic()
            answer = c.call(
                "Fetch", 12, maxWaitMs=wait, minBytes=1, maxBytes=1 << 20, sessionEpoch=-1, topics=wanted
            )
            took = time.monotonic() - start
            check(took >= least, f"{len(wanted)} topics took {took:.3f} s")
            equal(
                sorted((t["topic"], t["partitions"][0]["errorCode"]) for t in answer["responses"]),
                sorted((t["topic"], 3 if t["topic"] == "missing" else 0) for t in wanted),
                "topics and errors",
            )


@case(seconds=30, needs=())
def many_keys_and_one_topic():
    """The coordinator's topic cannot be created here. A request with many keys tries that only once."""
    with own_broker(transaction_state_log_replication_factor="2").start() as broker, wire.Connection(broker.bootstrap) as c:

        def lines():
            with open(os.path.join(broker.folder, "server.log"), encoding="utf-8") as log:
                return sum("topic __transaction_state was not auto-created" in line for line in log)

        found = c.call("FindCoordinator", 4, keyType=1, coordinatorKeys=[f"x{i}" for i in range(1000)])["coordinators"]
        equal({f["errorCode"] for f in found}, {15}, "errors")
        wait_for(lines, "the log to say so")
        c.call("ListPartitionReassignments", 0, topics=None)  # by the thread that asks for topics
        equal(lines(), 1, "lines of the log")


@case(seconds=30, needs=())
def what_came_before_the_end():
    """A client wants no responses, and disconnects while one to another request is unread, which resets the
    connection. Records that arrived before that are kept."""
    with own_broker().start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        with wire.Connection(broker.bootstrap) as hasty:
            hasty.call("Metadata", 1, topics=[])
            hasty.send("Metadata", 1, topics=[])
            hasty.socket.recv(1, socket.MSG_PEEK)
            freeze(broker.process)  # so that it sees both at once
            hasty.send("Produce", 9, **produce_fields("t", acks=0))
        broker.process.send_signal(signal.SIGCONT)

        def end():
            topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]
            return c.call("ListOffsets", 1, replicaId=-1, topics=topics)["topics"][0]["partitions"][0]["offset"]

        wait_for(lambda: end() == 1, "the record", 5)


@case(seconds=30, needs=())
def markers_that_were_given_up():
    """R-304: a coordinator that has closed its connection sends its markers again, perhaps elsewhere, whether
    or not they had arrived."""
    with own_broker(num_network_threads=1).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        markers = [{"producerId": 7, "producerEpoch": 0, "transactionResult": True, "coordinatorEpoch": 0}]
        markers[0]["topics"] = [{"name": "t", "partitionIndexes": [0]}]
        wanted = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]
        for reset in (False, True):
            with wire.Connection(broker.bootstrap) as coordinator:
                coordinator.call("ApiVersions", 0)
                if reset:
                    coordinator.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                freeze(broker.process)  # so that it sees both at once
                coordinator.send("WriteTxnMarkers", 1, markers=markers)
                coordinator.send("ApiVersions", 0)
            broker.process.send_signal(signal.SIGCONT)
            answer = c.call("ListOffsets", 1, replicaId=-1, topics=wanted)  # from the thread that had the markers first
            equal(answer["topics"][0]["partitions"][0]["offset"], 0, "end of the log")


if __name__ == "__main__":
    main()
