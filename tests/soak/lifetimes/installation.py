"""Three nodes with every service and a store, whose clock can be moved, and requests that outlast a move."""

import contextlib
import mmap
import pathlib
import struct
import time
from collections.abc import Callable
from typing import Any

from lib import bound, pgwire, records, tiering, wire
from lib.broker import free_port, ottla_binary
from lib.case import check, run, wait_for
from lib.dead_port import DeadPort
from lib.nodes import BOTH, Node, Nodes
from lib.receiver import Receiver
from lib.web import NodeWeb

SECONDS = 180
JOBS_SECONDS = 3
DAY_MS = 24 * 3600 * 1000
ERRORS = {name: code for code, name in wire.errors().items()}

# glibc keeps up to 64 MiB free at the top of each heap, depending on the largest block that was ever freed. That would hide a leak, or feign one.
PLAIN_HEAP = "MALLOC_PERTURB_=0", "MALLOC_TRIM_THRESHOLD_=0", "MALLOC_TOP_PAD_=0", "MALLOC_MMAP_THRESHOLD_=1000000"

# Retention and expiry keep their defaults. Internal topics have one partition, so that a few records roll all their segments.
SETTINGS = {
    "default.replication.factor": 3,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
    "group.share.assignment.interval.ms": 0,
    "auto.create.topics.enable": "false",
    "log.initial.task.delay.ms": 0,
    "log.cleaner.min.cleanable.ratio": 0,
    "remote.log.manager.task.interval.ms": 1000,
    "delegation.token.secret.key": "of the soak",
    "sasl.enabled.mechanisms": "SCRAM-SHA-256",
    "listener.name.guarded.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
    "inter.broker.listener.name": "PLAINTEXT",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,GUARDED:SASL_PLAINTEXT,ASTRAY:PLAINTEXT",
    "ottla.arrival.timeout.ms": 300,
    "ottla.history.enable": "true",
}


class Installation(Nodes):
    """Each node also has the listeners GUARDED, with logins, and ASTRAY, which advertises a dead port."""

    def __init__(self) -> None:
        super().__init__(BOTH, BOTH, BOTH)
        self.ends = contextlib.ExitStack()
        self.root = pathlib.Path(self.folder).resolve()
        self.files = self.root / "files"
        self.files.mkdir()
        self.receiver = self.ends.enter_context(Receiver())
        self.coordinators: dict[int, int] = {}
        self.connections: dict[int, wire.Connection] = {}
        self.ports = {node.id: {name: free_port() for name in ("GUARDED", "ASTRAY", "http")} for node in self.all}
        self.web_port, self.sql_port = free_port(), free_port()

        self.ahead_ms = 0
        self.prefix = self.prepare_clock()
        for node in self.all:
            node.prefix = self.prefix
            with open(node.properties, "a", encoding="utf-8") as out:
                out.writelines(f"\n{key}={value}" for key, value in self.settings_of(node).items())

    def __enter__(self) -> "Installation":
        super().__enter__()
        self.start_services()
        return self

    def __exit__(self, kind: Any, *more: Any) -> None:
        self.stop_services()
        if kind:
            print("the web process:", *(self.root / "web.log").read_text(encoding="utf-8").splitlines()[-15:], sep="\n  ")
        self.ends.close()
        super().__exit__(kind, *more)

    def address(self, node: Node, name: str) -> str:
        return f"127.0.0.1:{self.ports[node.id][name]}"

    def settings_of(self, node: Node) -> dict[str, Any]:
        both = f"PLAINTEXT://{node.bootstrap},GUARDED://{self.address(node, 'GUARDED')}"
        return {
            **tiering.settings(f"file://{self.root}/store"),
            **SETTINGS,
            "listeners": f"{both},ASTRAY://{self.address(node, 'ASTRAY')},CONTROLLER://{node.controller}",
            "advertised.listeners": f"{both},ASTRAY://{self.ends.enter_context(DeadPort()).address}",
            "ottla.http.listeners": f"HTTP://{self.address(node, 'http')}",
        }

    def start_services(self) -> None:
        """In a web process of its own, because that of a node would ask for the logins of GUARDED."""
        settings = {
            "ottla.alerts.start.delay.ms": 0,
            "ottla.sql.readable.paths": self.root / "clock",
            "ottla.connect.allowed.paths": f"{self.files},{self.root / 'clock'}",
            "ottla.alerts.webhooks": self.receiver.url,
        }
        command = [*self.prefix, ottla_binary(), "web", "-b", ",".join(node.bootstrap for node in self.all)]
        command += ["--listen", f"HTTP://127.0.0.1:{self.web_port}", "--sql", f"PLAINTEXT://127.0.0.1:{self.sql_port}"]
        command += [word for key, value in settings.items() for word in ("-X", f"{key}={value}")]
        with open(self.root / "web.log", "ab") as log:
            self.services = bound.popen(command, stdout=log, stderr=log)
        self.web = NodeWeb(f"http://127.0.0.1:{self.web_port}")

    def stop_services(self) -> None:
        self.services.terminate()
        self.services.wait(SECONDS)

    # ---- the clock ----

    def prepare_clock(self) -> list[str]:
        """Returns the words that give a command this clock."""
        folder = self.root / "clock"
        folder.mkdir()
        run(["cc", "-O2", "-shared", "-fPIC", "-o", folder / "moved.so", pathlib.Path(__file__).with_name("moved_clock.c")])
        (folder / "ahead").write_bytes(bytes(8))
        with open(folder / "ahead", "r+b") as f:
            self.ahead_ns = memoryview(mmap.mmap(f.fileno(), 8)).cast("q")
        return ["env", *PLAIN_HEAP, f"LD_PRELOAD={folder / 'moved.so'}", f"MOVED_CLOCK={folder / 'ahead'}"]

    def now_ms(self) -> int:
        return int(time.time() * 1000) + self.ahead_ms

    def let_pass(self, ms: int) -> None:
        """Moves the clock, and gives the jobs that are due some seconds."""
        self.ahead_ms += ms
        self.ahead_ns[0] = self.ahead_ms * 1_000_000
        time.sleep(JOBS_SECONDS)
        self.await_sync()

    # ---- requests ----

    def ottla(self, line: str, *words: str, bootstrap: str | None = None, **options: Any) -> str:
        return run([*self.prefix, ottla_binary(), *line.split(), *words, "-b", bootstrap or self[1].bootstrap], seconds=SECONDS, **options)

    def sql(self, statement: str) -> list[Any]:
        with pgwire.Connection(self.sql_port) as connection:
            return connection.rows(statement)

    def call(self, broker: int, api: str, version: int, **fields: Any) -> Any:
        """None if the connection has ended, as idle ones do when the clock moves."""
        try:
            if broker not in self.connections:
                self.connections[broker] = wire.Connection(self[broker].bootstrap, seconds=SECONDS)
            return self.connections[broker].call(api, version, **fields)
        except (OSError, wire.Closed):
            self.connections.pop(broker, None)
            return None

    def insist(self, find: Callable[[], int], api: str, version: int, accepted: tuple[str, ...] = (), **fields: Any) -> Any:
        """Repeats a request to the broker that `find` names, until it has no error but the accepted ones."""
        end, fine = time.monotonic() + SECONDS, {0, *(ERRORS[name] for name in accepted)}
        while True:
            broker = find()
            answer = self.call(broker, api, version, **fields) if broker > 0 else None
            if answer and wire.errors_in(answer) <= fine:
                return answer
            check(time.monotonic() < end, f"{api} keeps failing: {answer}")
            self.coordinators.clear()
            time.sleep(0.02)

    def admin(self, api: str, version: int, accepted: tuple[str, ...] = (), **fields: Any) -> Any:
        return self.insist(lambda: 1, api, version, accepted, **fields)

    def leader(self, topic: str) -> int:
        answer = self.call(1, "Metadata", 9, topics=[{"name": topic}], allowAutoTopicCreation=False)
        return next((p["leaderId"] for p in answer["topics"][0]["partitions"] if p["partitionIndex"] == 0), -1) if answer else -1

    def coordinator(self, key_type: int = 0) -> int:
        """Of all groups; key type 1: of all transactions."""
        if key_type not in self.coordinators:
            self.coordinators[key_type] = self.admin("FindCoordinator", 3, key="any", keyType=key_type)["nodeId"]
        return self.coordinators[key_type]

    def create_topic(self, name: str, partitions: int = 1, **configs: Any) -> None:
        entries = [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]
        topic = {"name": name, "numPartitions": partitions, "replicationFactor": 3, "configs": entries}
        self.admin("CreateTopics", 7, ("TOPIC_ALREADY_EXISTS",), timeoutMs=30000, topics=[topic])

    def delete_topic(self, name: str) -> None:
        self.admin("DeleteTopics", 5, ("UNKNOWN_TOPIC_OR_PARTITION",), timeoutMs=30000, topicNames=[name])

    def write(self, topic: str, values: list[Any], transaction: str | None = None, **header: Any) -> int:
        """To partition 0. Returns the first offset."""
        data = [{"name": topic, "partitionData": [{"index": 0, "records": records.batch(values, now=self.now_ms(), **header)}]}]
        answer = self.insist(lambda: self.leader(topic), "Produce", 9, transactionalId=transaction, acks=-1, timeoutMs=30000, topicData=data)
        return answer["responses"][0]["partitionResponses"][0]["baseOffset"]

    def offset(self, topic: str, which: int) -> int:
        asked = [{"name": topic, "partitions": [{"partitionIndex": 0, "timestamp": which}]}]
        return self.insist(lambda: self.leader(topic), "ListOffsets", 9, replicaId=-1, topics=asked)["topics"][0]["partitions"][0]["offset"]

    def read(self, topic: str, offset: int, partition: int = 0, broker: int | None = None) -> bytes:
        """Whole batches from the offset on."""
        asked = [{"topic": topic, "partitions": [{"partition": partition, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]
        answer = self.insist(lambda: broker or self.leader(topic), "Fetch", 11, replicaId=-1, sessionEpoch=-1, topics=asked)
        return b"".join(raw for _, raw in records.headers_of(answer["responses"][0]["partitions"][0]["records"] or b""))

    def write_singly(self, topic: str, count: int, first_producer: int | None = None) -> None:
        """So many small batches, each from a producer of its own if `first_producer` is given. Faster than `write`."""
        self.write(topic, [b"first"])
        with wire.Connection(self[self.leader(topic)].bootstrap, seconds=SECONDS) as connection:
            batch = records.batch([b"x" * 100], now=self.now_ms())
            data = [{"name": topic, "partitionData": [{"index": 0, "records": batch}]}]
            body = wire.encode(wire.api_named("Produce").request, 7, {"acks": 0, "timeoutMs": 30000, "topicData": data})
            front = wire.frame(wire.request_header(0, 7, 0, "soak", False) + body).removesuffix(batch)

            end = self.offset(topic, -1) + count
            for start in range(0, count, 1000):
                numbers = range(start, min(count, start + 1000))
                connection.send_raw(b"".join(front + (batch if first_producer is None else as_from(batch, first_producer + i)) for i in numbers))
            wait_for(lambda: self.offset(topic, -1) >= end, f"the batches in {topic}", SECONDS)

    def await_sync(self) -> None:
        def is_in_sync() -> bool:
            answers = [self.call(node.id, "Metadata", 9, topics=None) for node in self.all]
            partitions = [p for answer in answers if answer for topic in answer["topics"] for p in topic["partitions"]]
            return all(answers) and all(p["leaderId"] > 0 and len(p["isrNodes"]) == len(p["replicaNodes"]) for p in partitions)

        wait_for(is_in_sync, "all partitions to be in sync", SECONDS, 0.1)


def as_from(batch: bytes, producer: int) -> bytes:
    """The batch as the first one of this producer."""
    checked = batch[21:43] + struct.pack(">qhi", producer, 0, 0) + batch[57:]
    return batch[:17] + struct.pack(">I", records.crc32c(checked)) + checked
