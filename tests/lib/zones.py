"""Three nodes in the racks a, b and c, which count the bytes of records that they send and get."""

import re
import urllib.request
from typing import Any

from lib.broker import free_port, ottla_binary
from lib.case import run
from lib.links import Cluster
from lib.nodes import BOTH

SELECTOR = {"replica_selector_class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}


class Zones(Cluster):
    def __init__(self, racks: str = "abc", **settings: Any) -> None:
        self.metrics = {number: f"127.0.0.1:{free_port()}" for number in range(1, len(racks) + 1)}
        listeners = tuple(f"HTTP://{address}" for address in self.metrics.values())
        super().__init__(*[BOTH] * len(racks), broker_rack=tuple(racks), ottla_http_listeners=listeners, **settings)

    def ottla(self, *words: str, **options: Any) -> str:
        return str(run([ottla_binary(), *words, "-b", self.bootstrap], seconds=300, **options))

    def counted(self, number: int, name: str, topic: str | None = None) -> int:
        """name: bytesin or bytesout, of clients; or replicationbytesout, which has no topic."""
        with urllib.request.urlopen(f"http://{self.metrics[number]}/metrics", timeout=30) as answer:
            labels = re.escape(f'{{topic="{topic}"}}') if topic else ""
            found = re.search(rf"^kafka_server_brokertopicmetrics_{name}_total{labels} (\S+)$", answer.read().decode(), re.MULTILINE)
        return round(float(found[1])) if found else 0
