"""Steady writes with acks=all to each partition of a topic, which follow its leaders, and note how each has fared."""

import threading
import time
from collections import Counter
from typing import Any, NamedTuple

from lib import records, wire
from lib.nodes import Nodes

TIMEOUT_S = 30
NO_ANSWER = -2


class Write(NamedTuple):
    partition: int
    began: float  # monotonic seconds
    seconds: float  # with all its attempts
    value: bytes


class SteadyWrites:
    """A context manager. Each partition has a thread, with one write at a time. errors: how often each code was answered."""

    def __init__(self, nodes: Nodes, topic: str, partitions: int, pause: float = 0.02, acks: int = -1) -> None:
        self.nodes, self.topic, self.pause, self.acks = nodes, topic, pause, acks
        self.acknowledged: list[Write] = []
        self.errors: Counter[int] = Counter()
        self.done = threading.Event()
        self.threads = [threading.Thread(target=self.write_to, args=(partition,), daemon=True) for partition in range(partitions)]

    def __enter__(self) -> "SteadyWrites":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: Any) -> None:
        self.done.set()
        for thread in self.threads:
            thread.join(2 * TIMEOUT_S)

    def connect_to_leader(self, partition: int, turn: int) -> wire.Connection | None:
        brokers = [node for node in self.nodes.all if node.is_broker]
        known = brokers[turn % len(brokers)].partitions(self.topic) or []
        leader = next((p["leaderId"] for p in known if p["partitionIndex"] == partition), -1)
        try:
            return wire.Connection(self.nodes[leader].bootstrap, seconds=TIMEOUT_S + 5) if leader > 0 else None
        except OSError:
            return None

    def send(self, connection: wire.Connection, partition: int, value: bytes) -> int:
        data = [{"name": self.topic, "partitionData": [{"index": partition, "records": records.batch([value])}]}]
        try:
            answer = connection.call("Produce", 9, acks=self.acks, timeoutMs=TIMEOUT_S * 1000, topicData=data)
        except (OSError, wire.Closed):
            return NO_ANSWER
        return int(answer["responses"][0]["partitionResponses"][0]["errorCode"])

    def write_to(self, partition: int) -> None:
        connection, turn, number, began = None, partition, 0, None
        while not self.done.wait(self.pause):
            began, value, turn = began or time.monotonic(), f"{self.acks}-{partition}-{number}".encode(), turn + 1
            connection = connection or self.connect_to_leader(partition, turn)
            if not connection:
                continue

            code = self.send(connection, partition, value)
            if code:
                self.errors[code] += 1
                connection.close()
                connection = None
            else:
                self.acknowledged.append(Write(partition, began, time.monotonic() - began, value))
                number, began = number + 1, None
        if connection:
            connection.close()
