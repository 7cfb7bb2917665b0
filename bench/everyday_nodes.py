"""The brokers of bench/everyday, and the programs that run beside them."""

import contextlib
import glob
import os
import re
import shlex
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

from lib import bound, certificates, wire
from lib.broker import free_port, ottla_binary, reference
from lib.case import Failure, run, wait_for

OTTLA = os.path.abspath(ottla_binary())
LOAD, FLOOR = (os.path.join(os.path.dirname(OTTLA), "bench", name) for name in ("load", "floor"))
PRODUCTION_JVM = ["-Xms1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
PARTITIONS_AT_ONCE = 9000  # a controller refuses a request that takes 10,000 records
LONG_S = 1800


def figures_of(output: str) -> dict[str, float]:
    return {name: float(value) for name, value in re.findall(r"(\w+)=(-?[\d.]+)", output)}


class Node:
    """A broker that runs until `stack` is closed. name: ottla, kafka, floor, or the path of a build of ottla. joins: its controller.
    has_tls: bench/load uses a second listener, with TLS. parent: the folder for its files."""

    def __init__(self, stack: contextlib.ExitStack, name: str, settings: dict[str, Any], joins: "Node | None" = None, has_tls: bool = False,
                 parent: str | None = None) -> None:
        self.stack, self.name = stack, name
        self.folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="ottla-everyday.", dir=parent))
        self.data = os.path.join(self.folder, "data")
        self.port: int = free_port()
        self.controller_port: int = joins.controller_port if joins else free_port()
        self.bootstrap = f"127.0.0.1:{self.port}"
        self.load_access = f"-p {self.port}"
        if has_tls:
            settings = {**settings, **self.add_tls()}
        if joins:
            settings = {**settings, "node.id": 2, "process.roles": "broker", "listeners": f"PLAINTEXT://{self.bootstrap}"}

        command = [*(["nice", "-n", "19"] if joins else []), *self.install(settings)]
        with open(os.path.join(self.folder, "log"), "wb") as log:
            self.process = bound.popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        stack.callback(self.process.wait)
        stack.callback(self.process.kill)
        wait_for(lambda: self.is_ready(2 if joins else 1), f"{name} to start", 120)

    def add_tls(self) -> dict[str, Any]:
        """Returns the settings for that listener."""
        authority, port = certificates.Authority(self.folder), free_port()
        trust = shlex.quote(f"ssl.truststore.location={authority.certificate}")
        self.load_access = f"-p {port} -X security.protocol=SSL -X ssl.truststore.type=PEM -X {trust}"

        listeners = f"PLAINTEXT://{self.bootstrap},SSL://127.0.0.1:{port}"
        return {"listeners": f"{listeners},CONTROLLER://127.0.0.1:{self.controller_port}", "advertised.listeners": listeners,
                "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
                **authority.settings(authority.sign("/CN=broker"))}

    def install(self, settings: dict[str, Any]) -> list[str]:
        """Creates the data directory, and returns the command that serves it."""
        os.mkdir(self.data)
        if self.name == "floor":
            return [FLOOR, "-p", str(self.port), "-d", self.data]

        path = reference.write_properties(self.folder, reference.properties(self.folder, self.port, self.controller_port, settings))
        if self.name == "kafka":
            reference.format_storage(self.folder)
            return reference.java("kafka.Kafka", path, heap="1g", options=PRODUCTION_JVM)

        program = OTTLA if self.name == "ottla" else os.path.abspath(self.name)
        run([program, "storage", "format", "--cluster-id", reference.CLUSTER_ID, "--config", path])
        return [program, "server", path]

    def is_ready(self, brokers: int) -> bool:
        if self.process.poll() is not None:
            with open(os.path.join(self.folder, "log"), encoding="utf-8", errors="replace") as log:
                raise Failure(f"{self.name} did not start: {log.read()[-500:]}")
        try:
            socket.create_connection(("127.0.0.1", self.port), 1).close()
            return self.name == "floor" or len(self.call("Metadata", 1, topics=[])["brokers"]) == brokers
        except (OSError, wire.Closed):
            return False

    def call(self, api: str, version: int, **fields: Any) -> Any:
        with wire.Connection(self.bootstrap, seconds=120) as connection:
            answer = connection.call(api, version, **fields)
        if any(wire.errors_in(answer)):
            raise Failure(f"{api} failed: {answer}")
        return answer

    def load_command(self, words: str) -> str:
        return f"{shlex.quote(LOAD)} {words} {self.load_access} -P {self.process.pid}"

    def ottla_command(self, words: str) -> str:
        return f"{shlex.quote(OTTLA)} {words} -b {self.bootstrap}"

    def load(self, words: str) -> dict[str, float]:
        return figures_of(shell(self.load_command(words)))

    def create(self, topic: str, partitions: int = 1, *configs: str) -> None:
        count = min(partitions, PARTITIONS_AT_ONCE)
        self.load(f"create -t {topic} -n {count}" + "".join(f" -k {config}" for config in configs))
        while count < partitions:
            count = min(partitions, count + PARTITIONS_AT_ONCE)
            self.call("CreatePartitions", 3, topics=[{"name": topic, "count": count, "assignments": None}], timeoutMs=60000)
            self.load(f"offsets -t {topic} -n {count}")

    def fill(self, topic: str, mib: float, *configs: str) -> None:
        """Creates a topic of four partitions that hold so much together."""
        self.create(topic, 4, *configs)
        self.load(f"produce -t {topic} -n 4 -c 4 -b 16384 -s 1000 -m {mib} -d {LONG_S}")

    def segments(self, topic: str) -> list[str]:
        """Includes those that wait for their deletion."""
        return glob.glob(f"{topic}-*" if self.name == "floor" else f"{topic}-*/*.log*", root_dir=self.data)

    def stored_mib(self, topic: str) -> float:
        total = 0
        for path in self.segments(topic):
            with contextlib.suppress(FileNotFoundError):
                total += os.path.getsize(os.path.join(self.data, path))
        return total / 2**20

    def write_out(self, topic: str, evict: bool = False) -> None:
        """Syncs the topic's segments. evict: also drops them from the page cache."""
        for path in self.segments(topic):
            with open(os.path.join(self.data, path), "rb") as file:
                os.fdatasync(file)
                if evict:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def io_mib(self, counter: str) -> float:
        """rchar: what the broker has read from files or sent from them. read_bytes: what came from the disk."""
        with open(f"/proc/{self.process.pid}/io", encoding="ascii") as lines:
            return next(int(line.split()[1]) for line in lines if line.startswith(f"{counter}:")) / 2**20


def shell(command: str) -> str:
    return run(["sh", "-ec", command], seconds=LONG_S)


@contextlib.contextmanager
def in_background(command: str, niceness: int = 19) -> Iterator[None]:
    """Runs a shell command until the block ends. The command may end earlier, but must not fail."""
    with tempfile.TemporaryFile() as errors:
        process = bound.popen(["nice", "-n", str(niceness), "sh", "-ec", command], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                              stderr=errors, process_group=0)
        try:
            yield
        finally:
            status = process.poll()
            if status is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
            elif status:
                errors.seek(0)
                raise Failure(f"status {status} from {command}: {errors.read()[-500:].decode(errors='replace')}")
