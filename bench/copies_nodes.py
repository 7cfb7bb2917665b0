"""What the parts of bench/copies share: nodes, load, and rounds."""

import contextlib
import os
import re
import time
from collections.abc import Iterator
from typing import Any
from unittest import mock

from lib import wire
from lib.broker import Broker, ottla_binary, reference
from lib.case import equal, run, wait_for

MIB = 1 << 20
LOAD = os.path.join(os.path.dirname(ottla_binary()), "bench", "load")
RECORDS = "-b 16384 -s 1000"  # for `load produce`
SETTINGS = {"log.segment.delete.delay.ms": 0, "offsets.topic.num.partitions": 1}


def rounds(seconds: float, most: int) -> Iterator[int]:
    """At least two, and then as many as fit into the time."""
    began = time.monotonic()
    for done in range(most):
        if done >= 2 and (time.monotonic() - began) * (done + 1) / done > seconds:
            return
        yield done


class Node(Broker):
    """It starts with `begin`, so that its settings can name its ports."""

    def __init__(self) -> None:
        super().__init__("ottla", extra=SETTINGS)

    def begin(self, settings: dict[str, Any] | None = None, cluster_id: str = reference.CLUSTER_ID) -> "Node":
        with open(self.properties, "a", encoding="utf-8") as out:
            out.writelines(f"{key}={value}\n" for key, value in (settings or {}).items())
        with mock.patch.object(reference, "CLUSTER_ID", cluster_id):
            return self.start()

    def ask(self, api: str, version: int, **fields: Any) -> dict:
        with wire.Connection(self.bootstrap, seconds=60) as connection:
            return connection.call(api, version, **fields)

    def change(self, api: str, version: int, **fields: Any) -> None:
        equal(wire.errors_in(self.ask(api, version, **fields)), {0}, f"the errors of {api}")

    def create(self, topic: str, partitions: int, replicas: tuple[int, ...] = (1,), configs: dict[str, Any] | None = None) -> None:
        asked = {
            "name": topic,
            "numPartitions": -1,
            "replicationFactor": -1,
            "assignments": [{"partitionIndex": p, "brokerIds": list(replicas)} for p in range(partitions)],
            "configs": [{"name": key, "value": str(value)} for key, value in (configs or {}).items()],
        }
        self.change("CreateTopics", 7, topics=[asked], timeoutMs=30000)
        wait_for(lambda: self.records(topic, partitions) is not None, f"the leaders of {topic}")

    def configure(self, topic: str, values: dict[str, Any]) -> None:
        configs = [{"name": key, "configOperation": 0, "value": str(value)} for key, value in values.items()]
        self.change("IncrementalAlterConfigs", 1, resources=[{"resourceType": 2, "resourceName": topic, "configs": configs}])

    def records(self, topic: str, partitions: int) -> int | None:
        """The sum of the high watermarks; None: it does not lead all these partitions."""
        asked = [{"name": topic, "partitions": [{"partitionIndex": p, "timestamp": -1} for p in range(partitions)]}]
        answers = self.ask("ListOffsets", 5, replicaId=-1, topics=asked)["topics"][0]["partitions"]
        return None if any(p["errorCode"] for p in answers) else sum(p["offset"] for p in answers)

    def load(self, topic: str, words: str) -> dict[str, float]:
        said = run([LOAD, *words.split(), "-p", self.port, "-t", topic], seconds=300)
        return {name: float(value) for name, value in re.findall(r"(\w+)=(-?[\d.]+)", said)}


def peak_mib(pid: int) -> float:
    """0: the process has ended."""
    with contextlib.suppress(OSError, StopIteration), open(f"/proc/{pid}/status", encoding="ascii") as status:
        return next(int(line.split()[1]) / 1024 for line in status if line.startswith("VmHWM"))
    return 0
