"""Three nodes of ottla or of Apache Kafka on this machine, with TLS on every connection, and what they use."""

import collections
import contextlib
import os
import re
import subprocess
from pathlib import Path
from typing import Any

from lib import bound, certificates, wire
from lib.broker import free_port, ottla_binary, reference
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
    before: the program of the system "before". prefixes: by node id, the words that come before its command.
    size: the number of nodes."""

    def __init__(self, system: str, authority: certificates.Authority, settings: Result, before: str | None = None, heap: str = "1g",
                 size: int = REPLICAS, has_tls: bool = True):  # fmt: skip
        self.system, self.before, self.heap = system, before, heap
        self.prefixes: dict[int, list[str]] = collections.defaultdict(list)
        tls = {**authority.settings(authority.sign("/CN=broker")), "listener.security.protocol.map": "CONTROLLER:SSL,PLAINTEXT:SSL"}
        self.settings = {
            **(tls if has_tls else {}),
            "inter.broker.listener.name": "PLAINTEXT",  # only its name
            "min.insync.replicas": min(2, size),
            "offsets.topic.replication.factor": size,
            **settings,
        }

        def connect(address: str, seconds: float) -> certificates.Connection:
            return certificates.Connection(address, authority.client(), seconds=seconds)

        release = "4.3" if before else None  # an earlier ottla may know no later one
        super().__init__(*[BOTH] * size, release=release, connect=connect if has_tls else wire.Connection, parent=authority.folder, **self.settings)

    def launch(self, node: Node) -> None:
        if self.system == "kafka":
            command = reference.java("kafka.Kafka", node.properties, heap=self.heap, options=[f"-Xms{self.heap}", *KAFKA_JVM])
        else:
            command = [self.before if self.system == "before" else ottla_binary(), "server", node.properties]
        with open(node.log, "ab") as log:
            node.process = bound.popen([*self.prefixes[node.id], *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def limit_memory(self, mib: int, stack: contextlib.ExitStack) -> None:
        """Before the start: gives each node a cgroup, whose limit includes its page cache. `stack` removes them after the nodes' end."""
        own = re.search(r"^\d+:memory:(.*)$", Path("/proc/self/cgroup").read_text(), re.MULTILINE)
        for node in self.all:
            if not own:  # with cgroup v2, only a group without processes may limit its children
                scope = ["systemd-run", "--quiet", "--scope", *(["--user"] if os.getuid() else [])]
                self.prefixes[node.id] += [*scope, f"--property=MemoryMax={mib}M", "--property=MemorySwapMax=0"]
                continue

            group = Path(f"/sys/fs/cgroup/memory{own[1]}", f"ottla-{os.getpid()}-{node.id}")
            group.mkdir()
            stack.callback(group.rmdir)
            (group / "memory.limit_in_bytes").write_text(str(mib << 20))
            self.prefixes[node.id] += ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]

    def delay_replication(self, ms: float, program: Path, stack: contextlib.ExitStack) -> None:
        """Before the start: brokers reach each other through bench/delay, with this delay in each direction. `stack` ends those."""
        for node in self.all:
            port = free_port()
            line = stack.enter_context(bound.popen([program, str(round(ms * 1000)), str(port)], stdout=subprocess.PIPE, text=True))
            stack.callback(line.kill)
            direct = f"PLAINTEXT://{node.bootstrap},CONTROLLER://{node.controller}"
            with open(node.properties, "a", encoding="utf-8") as properties:
                print(f"listeners={direct},BROKERS://127.0.0.1:{port}",
                      f"advertised.listeners={direct},BROKERS://127.0.0.1:{int(line.stdout.readline())}",
                      "listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:SSL,BROKERS:SSL",
                      "inter.broker.listener.name=BROKERS", sep="\n", file=properties)  # fmt: skip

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
