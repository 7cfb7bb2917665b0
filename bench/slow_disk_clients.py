"""The clients of bench/slow-disk: those whose latency is judged, and the writers of the slow directory, which have a process of their own."""

import collections
import contextlib
import functools
import heapq
import multiprocessing
import multiprocessing.connection
import selectors
import ssl
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from lib import certificates, records, wire
from lib.case import Failure, check

Fields = dict[str, Any]

TOPIC = "events"
SEGMENT_MS = 1000
FIRST_TIMESTAMP = int(time.time() * 1000)
ANSWER_S = 60  # how long the last answers may take


class Timing(NamedTuple):
    sent: float  # on the monotonic clock, which all processes share
    ms: float


class Request(NamedTuple):
    api: str
    version: int  # one without tagged fields
    frame: bytes


def encode(api: str, version: int, **fields: Any) -> Request:
    schema = wire.api_named(api)
    header = wire.request_header(schema.key, version, 0, "slow-disk", False)
    return Request(api, version, wire.frame(header + wire.encode(schema.request, version, fields)))


@functools.cache
def batch(rolls: int = 0) -> bytes:
    """One record. Its timestamp makes the log roll if `rolls` is higher than in the batches before."""
    return records.batch([b"x" * 50], now=FIRST_TIMESTAMP + 2 * SEGMENT_MS * rolls)


def produce_fields(partition: int, rolls: int = 0) -> Fields:
    topics = [{"name": TOPIC, "partitionData": [{"index": partition, "records": batch(rolls)}]}]
    return {"acks": -1, "timeoutMs": ANSWER_S * 1000, "topicData": topics}


def commit_fields(group: str) -> Fields:
    topics = [{"name": TOPIC, "partitions": [{"partitionIndex": 0, "committedOffset": 0}]}]
    return {"groupId": group, "generationIdOrMemberEpoch": -1, "topics": topics}


@functools.cache
def tls_context(certificate: str) -> ssl.SSLContext:
    return ssl.create_default_context(cafile=certificate)


def connect(address: str, certificate: str | None) -> wire.Connection:
    """certificate: of the authority, or None without TLS."""
    connection: wire.Connection
    if certificate:
        connection = certificates.Connection(address, tls_context(certificate), seconds=ANSWER_S)
    else:
        connection = wire.Connection(address, seconds=ANSWER_S)
    connection.call("Metadata", 4, topics=[])  # this also reads TLS's session tickets, which would look like an answer
    return connection


# ---- clients ----


class Client:
    """Sends a request whenever it is due, without waiting for earlier answers, and times each."""

    def __init__(self, connection: wire.Connection, request: Request) -> None:
        self.connection, self.request = connection, request
        self.unanswered: collections.deque[float] = collections.deque()
        self.sent: list[float] = []
        self.timings: list[Timing] = []

    def send(self) -> None:
        self.sent.append(time.monotonic())
        self.unanswered.append(self.sent[-1])
        self.connection.send_raw(self.request.frame)

    def read_answer(self) -> tuple[Fields, float]:
        """Also returns when it came."""
        data, now = self.connection.receive_raw(), time.monotonic()
        answer = wire.decode(wire.api_named(self.request.api).response, self.request.version, data[4:])[0]
        if errors := wire.errors_in(answer) - {0}:
            raise Failure(f"{self.request.api} failed with {wire.errors()[min(errors)]}")
        return answer, now

    def receive(self) -> None:
        now, sent = self.read_answer()[1], self.unanswered.popleft()
        self.timings.append(Timing(sent, (now - sent) * 1000))

    def is_waiting(self) -> bool:
        return bool(self.unanswered)


class Consumer(Client):
    """Times the records of `producer` in the first partition of `offsets`, and also reads the other partitions."""

    def __init__(self, connection: wire.Connection, producer: Client, offsets: dict[int, int]) -> None:
        self.producer, self.offsets, self.timed_partition = producer, dict(offsets), next(iter(offsets))
        super().__init__(connection, self.next_fetch())
        self.send()

    def next_fetch(self) -> Request:
        partitions = [{"partition": index, "fetchOffset": offset, "partitionMaxBytes": 1 << 20} for index, offset in self.offsets.items()]
        return encode("Fetch", 4, replicaId=-1, maxWaitMs=500, minBytes=1, topics=[{"topic": TOPIC, "partitions": partitions}])

    def send(self) -> None:
        self.request = self.next_fetch()
        self.connection.send_raw(self.request.frame)

    def receive(self) -> None:
        answer, now = self.read_answer()
        for partition in answer["responses"][0]["partitions"]:
            count = len(partition["records"] or b"") // len(batch())
            self.offsets[partition["partitionIndex"]] += count
            if partition["partitionIndex"] == self.timed_partition:
                first = len(self.timings)
                self.timings += [Timing(sent, (now - sent) * 1000) for sent in self.producer.sent[first : first + count]]
        self.send()

    def is_waiting(self) -> bool:
        return len(self.timings) < len(self.producer.sent)


class Pace(NamedTuple):
    client: Client
    first: float  # when its first request is due
    period_s: float


def serve(clients: list[Client], paces: list[Pace], end: float) -> None:
    """Sends what is due before `end`, and returns when all of it is answered."""
    due = [(pace.first, number) for number, pace in enumerate(paces) if pace.first < end]
    heapq.heapify(due)
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client.connection.socket, selectors.EVENT_READ, client)

        while due or any(client.is_waiting() for client in clients):
            check(time.monotonic() < end + ANSWER_S, f"some requests have no answer after {ANSWER_S} s")
            for key, _ in selector.select(due[0][0] - time.monotonic() if due else 1):
                key.data.receive()
                while isinstance(key.fileobj, ssl.SSLSocket) and key.fileobj.pending():
                    key.data.receive()

            while due and due[0][0] <= time.monotonic():
                when, number = heapq.heappop(due)
                paces[number].client.send()
                if when + paces[number].period_s < end:
                    heapq.heappush(due, (when + paces[number].period_s, number))


# ---- the writers of the slow directory ----


class Target(NamedTuple):
    """A partition to write to, or a group to commit for."""

    address: str
    partition: int = -1
    group: str = ""


class Writer(Client):
    """Has one request in flight at most. rolls: by partition, how often it has rolled; None for a writer that does not roll."""

    def __init__(self, connection: wire.Connection, target: Target, rolls: collections.Counter[int] | None) -> None:
        if target.group:
            request = encode("OffsetCommit", 7, **commit_fields(target.group))
        else:
            request = encode("Produce", 8, **produce_fields(target.partition))
        super().__init__(connection, request)
        self.partition, self.rolls = target.partition, rolls

    def send(self) -> None:
        if self.is_waiting():
            return
        if self.rolls is not None:
            self.rolls[self.partition] += 1
            self.request = encode("Produce", 8, **produce_fields(self.partition, self.rolls[self.partition]))
        super().send()


def run_writers(pipe: multiprocessing.connection.Connection, certificate: str | None) -> None:
    connections: dict[tuple[int, str], wire.Connection] = {}
    rolls: collections.Counter[int] = collections.Counter()
    while True:
        targets, is_rolling = pipe.recv()
        writers: list[Client] = []
        for number, target in enumerate(targets):
            if (number, target.address) not in connections:
                connections[number, target.address] = connect(target.address, certificate)
            writers.append(Writer(connections[number, target.address], target, rolls if is_rolling else None))
        pipe.send(None)

        begin, end, period_s = pipe.recv()
        serve(writers, [Pace(writer, begin + period_s * number / len(writers), period_s) for number, writer in enumerate(writers)], end)
        pipe.send([timing for writer in writers for timing in writer.timings])


class Writers:
    """Their process, so that a thousand of them do not hold up the clients that are judged."""

    def __init__(self, pipe: multiprocessing.connection.Connection) -> None:
        self.pipe = pipe

    def reply(self) -> Any:
        try:
            return self.pipe.recv()
        except EOFError:
            raise Failure("the writers of the slow directory have failed") from None

    def prepare(self, targets: list[Target], is_rolling: bool) -> None:
        self.pipe.send((targets, is_rolling))
        self.reply()

    def start(self, begin: float, end: float, period_s: float) -> None:
        self.pipe.send((begin, end, period_s))

    def finish(self, grace_s: float, release_disk: Callable[[], None]) -> list[Timing]:
        """A queue that is not empty after `grace_s` gets a quick disk."""
        self.pipe.poll(grace_s)
        release_disk()
        return self.reply()


@contextlib.contextmanager
def running_writers(certificate: str | None) -> Iterator[Writers]:
    ours, theirs = multiprocessing.Pipe()

    def child() -> None:
        ours.close()
        with contextlib.suppress(EOFError, KeyboardInterrupt):
            run_writers(theirs, certificate)

    process = multiprocessing.get_context("fork").Process(target=child)
    process.start()
    theirs.close()
    try:
        yield Writers(ours)
    finally:
        process.kill()
        process.join()
