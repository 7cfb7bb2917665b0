"""Three nodes of ottla or of Apache Kafka on this machine, with TLS on every connection, and what they use."""

import collections
import os
import re
import subprocess
from pathlib import Path
from typing import Any

from lib import bound, certificates
from lib.broker import ottla_binary, reference
from lib.nodes import BOTH, Node, Nodes
from processes import processor_time, thread_times

Result = dict[str, Any]

TOPIC, REPLICAS = "orders", 3
NAMES = {"ottla": "ottla", "kafka": f"Apache Kafka {reference.VERSION}", "before": "ottla before"}
# The defaults of kafka-server-start.sh, and what the chapter on operations in Kafka's documentation adds.
KAFKA_JVM = ["-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
             "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-XX:MetaspaceSize=96m", "-XX:G1HeapRegionSize=16M",
             "-XX:MinMetaspaceFreeRatio=50", "-XX:MaxMetaspaceFreeRatio=80"]  # fmt: skip


class Cluster(Nodes):
    """Starts the nodes as an operator would: without the tests' checks of memory, and with both of the JVM's compilers.
    before: the program of the system "before"."""

    def __init__(self, system: str, authority: certificates.Authority, settings: Result, before: str | None = None, heap: str = "1g"):
        self.system, self.before, self.heap = system, before, heap
        self.settings = {
            **authority.settings(authority.sign("/CN=broker")),
            "listener.security.protocol.map": "CONTROLLER:SSL,PLAINTEXT:SSL",
            "inter.broker.listener.name": "PLAINTEXT",  # only its name
            "min.insync.replicas": 2,
            "offsets.topic.replication.factor": REPLICAS,
            **settings,
        }

        def connect(address: str, seconds: float) -> certificates.Connection:
            return certificates.Connection(address, authority.client(), seconds=seconds)

        release = "4.3" if before else None  # an earlier ottla may know no later one
        super().__init__(*[BOTH] * REPLICAS, release=release, connect=connect, parent=authority.folder, **self.settings)

    def launch(self, node: Node) -> None:
        if self.system == "kafka":
            command = reference.java("kafka.Kafka", node.properties, heap=self.heap, options=[f"-Xms{self.heap}", *KAFKA_JVM])
        else:
            command = [self.before if self.system == "before" else ottla_binary(), "server", node.properties]
        with open(node.log, "ab") as log:
            node.process = bound.popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def __enter__(self) -> "Cluster":
        for node in self.all:
            self.launch(node)
        return self


class Sample:
    """The counters at one end of the measured time."""

    def __init__(self, cluster: Cluster, clients_pid: int, partitions: int):
        pids = [node.process.pid for node in cluster.all]
        self.brokers_s, self.clients_s = sum(map(processor_time, pids)), processor_time(clients_pid)
        self.threads = {thread: used for pid in pids for thread, used in thread_times(pid).items()}

        ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
        self.ticks, self.idle_ticks, self.stolen_ticks = sum(ticks), ticks[3] + ticks[4], ticks[7]

        folders = [f"{node.data}/{TOPIC}-{partition}" for node in cluster.all for partition in range(partitions)]
        self.segments = {folder: [int(path.stem) for path in Path(folder).glob("*.log")] or [0] for folder in folders}


def usage_between(begin: Sample, end: Sample) -> Result:
    by_name = collections.defaultdict(list)
    for thread, (name, seconds) in end.threads.items():
        _, before = begin.threads.get(thread, (name, 0))
        by_name[re.sub(r"[-#\d ]+$", "", name)].append(round(seconds - before, 2))

    return {
        "brokers_cpu_s": round(end.brokers_s - begin.brokers_s, 2),  # includes threads that have ended
        "threads_cpu_s": dict(sorted(by_name.items(), key=lambda item: -sum(item[1]))),
        "clients_cpu_s": round(end.clients_s - begin.clients_s, 2),
        "machine_busy": round(1 - (end.idle_ticks - begin.idle_ticks) / (end.ticks - begin.ticks), 3),
        "stolen_s": (end.stolen_ticks - begin.stolen_ticks) / os.sysconf("SC_CLK_TCK"),  # by the host of a virtual machine
    }
