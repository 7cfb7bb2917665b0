"""Clients that send requests and leave: by a close, a half-close or a reset, while their connection waits for something.
Every request that has arrived is served. Those that cannot be are in the log."""

import fcntl
import socket
import ssl
import struct
import termios

from lib import wire
from lib.broker import NO_RETENTION, Broker
from lib.case import case, check, equal, frozen, main, wait_for
from lib.certificates import Secured
from lib.records import batch

NOW = 1_700_000_000_000
ENDS = ("close", "half-close", "reset")
SHORT_WINDOW = {"quota.window.num": "2"}
DAY_MS = 24 * 3600 * 1000


def create(connection, name, **configs):
    given = [{"name": key.replace("_", "."), "value": value} for key, value in configs.items()]
    topics = [{"name": name, "numPartitions": 1, "replicationFactor": 1, "configs": given}]
    equal(wire.errors_in(connection.call("CreateTopics", 7, topics=topics, timeoutMs=10000)), {0}, f"creation of {name}")


def limit(connection, rate):
    """For each client id, in bytes per second."""
    entry = {"entity": [{"entityType": "client-id", "entityName": None}], "ops": [{"key": "producer_byte_rate", "value": rate}]}
    equal(wire.errors_in(connection.call("AlterClientQuotas", 1, entries=[entry])), {0}, "the quota")


def produce(topic, acks=0, size=100):
    data = [{"name": topic, "partitionData": [{"index": 0, "records": batch([b"x" * size], now=NOW)}]}]
    return "Produce", 9, {"acks": acks, "timeoutMs": 30000, "topicData": data}


def fetch(topic, wait_ms):
    topics = [{"topic": topic, "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 64 << 20}]}]
    return "Fetch", 11, {"maxWaitMs": wait_ms, "minBytes": 1, "maxBytes": 64 << 20, "topics": topics}


def send(connection, requests):
    """Returns when the broker's socket has them all."""
    parts = []
    connection.send_raw = parts.append
    for name, version, fields in requests:
        connection.send(name, version, **fields)
        if fields.get("acks") == 0:
            connection.waiting.pop()
    del connection.send_raw
    connection.send_raw(b"".join(parts))
    unsent = bytes(4)
    wait_for(lambda: fcntl.ioctl(connection.socket, termios.TIOCOUTQ, unsent) == bytes(4), "the bytes to arrive", pause=0.005)


def leave(connection, end):
    if end == "half-close":
        socket.socket.shutdown(connection.socket, socket.SHUT_WR)  # below TLS, which then still reads
        return
    if end == "reset":
        connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def expect_records(connection, topic, count):
    def end_offset():
        topics = [{"name": topic, "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]
        return connection.call("ListOffsets", 5, replicaId=-1, topics=topics)["topics"][0]["partitions"][0]["offset"]

    wait_for(lambda: end_offset() == count, f"{count} records in {topic}")


def expect_answers_and_end(connection):
    while connection.waiting:
        check(wire.errors_in(connection.receive()) <= {0}, "an answer has an error")
    try:
        connection.receive_raw()
    except wire.Closed:
        connection.close()
        return
    check(False, "an answer too many")


def each_end(broker, connect, name, requests, **configs):
    """For each way to leave, a client sends requests(topic) and leaves before the broker looks."""
    with wire.Connection(broker.bootstrap) as c:
        clients = {end: connect(f"{name}-{end}") for end in ENDS}
        for end in ENDS:
            create(c, f"{name}-{end}", **configs)
            clients[end].call("ApiVersions", 0)
        with frozen(broker.process):
            for end in ENDS:
                send(clients[end], requests(f"{name}-{end}"))
                leave(clients[end], end)
        for end in ENDS:
            expect_records(c, f"{name}-{end}", sum(api == "Produce" for api, _, _ in requests("")))
        expect_answers_and_end(clients["half-close"])


def plain(broker):
    return lambda client_id: wire.Connection(broker.bootstrap, client_id, seconds=30)


def above_the_quota(broker, connect):
    with wire.Connection(broker.bootstrap) as c:
        limit(c, 20_000.0)
    each_end(broker, connect, "quota", lambda topic: [produce(topic, size=1000)] * 30)
    equal(broker.log_tail(1000).count(": dropped "), 0, "lines about dropped requests")


def behind_other_requests(broker, connect):
    with wire.Connection(broker.bootstrap) as c:
        create(c, "empty")
    metadata = ("Metadata", 9, {"topics": []})
    each_end(broker, connect, "poll", lambda topic: [fetch("empty", DAY_MS), produce(topic), fetch("empty", DAY_MS), produce(topic)])
    each_end(broker, connect, "mixed", lambda topic: [produce(topic, acks=-1), metadata, produce(topic)] * 5, flush_messages="1")
    each_end(broker, connect, "many", lambda topic: [produce(topic, acks=-1, size=1)] * 300, flush_messages="1")


@case(seconds=90, needs=())
def throttled():
    with Broker("ottla", extra=SHORT_WINDOW | NO_RETENTION).start() as broker:
        above_the_quota(broker, plain(broker))


@case(seconds=120, needs=())
def pipelined():
    """The records wait behind a fetch, behind requests that run alone, and behind as many as may be in flight."""
    with Broker("ottla", extra=NO_RETENTION).start() as broker:
        behind_other_requests(broker, plain(broker))


@case(seconds=180, needs=())
def over_tls():
    with Secured() as broker:
        broker.configure(SHORT_WINDOW | NO_RETENTION)
        broker.start()

        def connect(client_id):
            connection = broker.connect()
            connection.client_id = client_id
            return connection

        behind_other_requests(broker, connect)
        above_the_quota(broker, connect)


@case(seconds=60, needs=())
def with_the_end_of_the_handshake():
    """In TLS 1.3 a client's first request can travel with its last message of the handshake."""
    with Secured().start() as broker, wire.Connection(broker.bootstrap) as c, wire.Connection(broker.secure) as hasty:
        create(c, "t")
        received, to_send = ssl.MemoryBIO(), ssl.MemoryBIO()
        tls = broker.authority.client().wrap_bio(received, to_send, server_hostname="localhost")
        while True:
            try:
                tls.do_handshake()
                break
            except ssl.SSLWantReadError:
                hasty.socket.sendall(to_send.read())
                received.write(hasty.socket.recv(1 << 16))

        name, version, fields = produce("t")
        hasty.send_raw = tls.write
        hasty.send(name, version, **fields)
        with frozen(broker.process):
            hasty.socket.sendall(to_send.read())
            leave(hasty, "reset")
        expect_records(c, "t", 1)


@case(seconds=90, needs=())
def behind_an_unread_answer():
    """The client closes with bytes unread, which resets the connection."""
    with Broker("ottla", extra=NO_RETENTION).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "large")
        create(c, "t")
        name, version, fields = produce("large", acks=1, size=500_000)
        for _ in range(30):
            c.call(name, version, **fields)
        with wire.Connection(broker.bootstrap) as hasty:
            send(hasty, [fetch("large", 0), produce("t"), fetch("large", 0), produce("t")])
            hasty.socket.recv(1, socket.MSG_PEEK)
        expect_records(c, "t", 2)


@case(seconds=120, needs=())
def while_memory_is_short():
    """Incomplete requests hold all the memory, so every connection waits for its turn."""
    most = 1 << 20
    settings = {"queued.max.request.bytes": most, "socket.request.max.bytes": most, "num.network.threads": 1}
    with Broker("ottla", extra=settings | NO_RETENTION).start() as broker:
        holders = [wire.Connection(broker.bootstrap) for _ in range(3)]
        for holder in holders:
            holder.send_raw(struct.pack(">i", most) + bytes(400_000))

        def requests(topic):
            for holder in holders:  # one of them takes the turn first
                holder.send_raw(b"\0")
            return [produce(topic, size=20_000)] * 2

        each_end(broker, plain(broker), "memory", requests)


@case(seconds=60, needs=())
def what_is_dropped_is_logged():
    with Broker("ottla", extra=NO_RETENTION).start() as broker, wire.Connection(broker.bootstrap) as c:
        with wire.Connection(broker.bootstrap) as hasty:
            hasty.send_raw(struct.pack(">i", 100) + bytes(20))
        broker.wait_for_log("dropped an incomplete request, of which 24 bytes had arrived")

        create(c, "t")
        create(c, "empty")
        send(c, [produce("t"), fetch("empty", DAY_MS), produce("t"), produce("t")])
        with wire.Connection(broker.bootstrap) as other:
            expect_records(other, "t", 1)
        check(broker.stop(), "a clean stop")
        broker.wait_for_log("dropped 2 whole requests")


if __name__ == "__main__":
    main()
