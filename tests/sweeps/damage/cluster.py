"""Three real nodes on 127.0.0.1, each a broker and a controller, and the ways in which they stop.

A node's folder has server.properties, server.log, and `disks` with its log directories. Node 3 has two of them."""

import contextlib
import functools
import os
import pathlib
import re
import signal
import subprocess
import time

from lib import bound, wire
from lib.broker import free_port, ottla_binary, reference
from lib.case import freeze, run

TIMEOUT = float(os.environ.get("TEST_TIMEOUT", 60))  # seconds for anything that must happen; only a case that fails waits so long
FOR_EVER = 2_000_000_000  # ms

SETTINGS = {
    "process.roles": "broker,controller",
    "controller.listener.names": "CONTROLLER",
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "auto.create.topics.enable": "false",
    "auto.leader.rebalance.enable": "false",
    "num.network.threads": 1,
    # Little data makes several segments, index entries and snapshots.
    "log.index.interval.bytes": 200,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
    "internal.metadata.log.segment.bytes": 8192,
    "metadata.log.max.record.bytes.between.snapshots": 6000,
    "metadata.max.retention.bytes": 40000,
    "log.cleaner.min.cleanable.ratio": 0.01,
    "log.cleaner.dedupe.buffer.size": 2 << 20,
    # Nothing expires unless a story says so.
    "log.retention.ms": -1,
    "producer.id.expiration.ms": FOR_EVER,
    "transaction.max.timeout.ms": FOR_EVER,
    # Whatever a node does from time to time happens within a case.
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 500,
    "log.cleaner.backoff.ms": 200,
    "log.segment.delete.delay.ms": 500,
    "internal.metadata.delete.delay.millis": 500,
    "producer.id.expiration.check.interval.ms": 500,
    "remote.log.storage.system.enable": "true",
    "remote.log.manager.task.interval.ms": 300,
    # Failures are noticed soon.
    "broker.heartbeat.interval.ms": 300,
    "broker.session.timeout.ms": 4000,
    "controller.quorum.election.timeout.ms": 600,
    "controller.quorum.election.backoff.max.ms": 300,
    "replica.lag.time.max.ms": 4000,
    "replica.fetch.backoff.ms": 100,
}


class Stuck(Exception):
    """Something that must happen has not."""


def pauses(seconds=TIMEOUT):
    """For a loop that tries again: sleeps longer and longer between its rounds, and ends after `seconds`."""
    end, pause = time.monotonic() + seconds, 0.01
    yield
    while time.monotonic() < end:
        time.sleep(pause)
        pause = min(pause * 1.5, 1)
        yield


@functools.cache
def ports_of(number):
    """Of a node's broker and controller. The cases of one process follow each other, so they can share them."""
    del number
    return free_port(), free_port()


def build_library(folder):
    library = os.path.join(folder, "synced.so")
    run(["cc", "-shared", "-fPIC", "-O1", "-o", library, os.path.join(os.path.dirname(__file__), "synced.c")])
    return library


def copy_tree(source, target):
    run(["cp", "--archive", "--sparse=always", source, target])


def files_below(folder):
    """[(path, its stat)]. The node may be running, and deleting files."""
    found = []
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                found.append((os.path.join(parent, name), os.stat(os.path.join(parent, name))))
    return found


class Node:
    """process: None while the node is meant to be down."""

    def __init__(self, cluster, number):
        self.cluster, self.id, self.program = cluster, number, ottla_binary()
        self.port, self.controller_port = ports_of(number)
        self.folder = pathlib.Path(cluster.folder, str(number))
        self.disks, self.log, self.synced = self.folder / "disks", self.folder / "server.log", self.folder / "synced"
        self.directories = [self.disks / name for name in ("ab" if number == 3 else "a")]
        self.process, self.connection, self.log_start = None, None, 0
        self.write_marks = set()  # the files in /dev/shm that its processes have left

    def __str__(self):
        return f"node {self.id}"

    @property
    def bootstrap(self):
        return f"127.0.0.1:{self.port}"

    def configure(self, settings):
        own = {
            "node.id": self.id,
            "listeners": f"PLAINTEXT://{self.bootstrap},CONTROLLER://127.0.0.1:{self.controller_port}",
            "controller.quorum.voters": ",".join(f"{n.id}@127.0.0.1:{n.controller_port}" for n in self.cluster.nodes),
            "log.dirs": ",".join(map(str, self.directories)),
            "ottla.remote.storage.url": f"file://{self.cluster.folder}/store",
        }
        self.properties = reference.write_properties(self.folder, {**SETTINGS, **own, **settings})

    def format(self):
        release = ["--release-version", "4.3"]  # the newest that the previous release can open
        run([self.program, "storage", "format", "--cluster-id", reference.CLUSTER_ID, "--config", self.properties, "--ignore-formatted", *release])

    def start(self):
        self.synced.write_text("".join(f"{stat.st_ino} {stat.st_size}\n" for _, stat in files_below(self.disks)))
        preload = [f"LD_PRELOAD={self.cluster.library}", f"SYNCED_LIST={self.synced}", f"SYNCED_FOLDER={self.disks}"]
        with open(self.log, "ab") as log:
            self.log_start = log.tell()
            command = ["env", *preload, self.program, "server", self.properties]
            self.process = bound.popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def lines_since_start(self):
        return self.log.read_bytes()[self.log_start :].decode(errors="replace").splitlines()

    def ask(self, api, version, **fields):
        """The response, or None if there is none."""
        try:
            if not self.connection:
                # A node that waits for a controller takes connections, and answers nothing.
                self.connection = wire.Connection(self.bootstrap, seconds=1)
                self.connection.call("Metadata", 12, topics=[])
                self.connection.socket.settimeout(15)
            return self.connection.call(api, version, **fields)
        except (OSError, wire.Closed):
            self.disconnect()
            return None

    def disconnect(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    # ---- ways to stop ----

    def freeze(self):
        if self.is_running():
            freeze(self.process)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)

    def note_write_marks(self):
        with contextlib.suppress(OSError):
            maps = pathlib.Path(f"/proc/{self.process.pid}/maps").read_text()
            self.write_marks.update(re.findall(r"/dev/shm/ottla-[\w-]+$", maps, re.MULTILINE))

    def forget_write_marks(self):
        while self.write_marks:
            pathlib.Path(self.write_marks.pop()).unlink(missing_ok=True)

    def signal(self, number):
        self.note_write_marks()
        self.process.send_signal(number)

    def wait_for_end(self):
        try:
            status = self.process.wait(2 * TIMEOUT)
        except subprocess.TimeoutExpired:
            raise Stuck(f"{self} does not stop") from None
        self.process = None
        self.disconnect()
        return status

    def lose_unsynced_tails(self, random):
        """Shortens each file that has grown since its last sync, as a power cut may. Returns how many."""
        synced = dict(map(int, line.split()) for line in self.synced.read_text().splitlines())
        count = 0
        for path, stat in sorted(files_below(self.disks)):
            safe = synced.get(stat.st_ino, 0)
            if safe < stat.st_size:
                os.truncate(path, random.choice([safe, safe, random.randint(safe, stat.st_size)]))
                count += 1
        return count


class Cluster:
    """library: from build_library(). supervisor: is told of nodes that end by themselves, and of long waits."""

    def __init__(self, folder, library, supervisor, count=3):
        self.folder, self.library, self.supervisor = folder, library, supervisor
        self.nodes = [Node(self, number) for number in range(1, count + 1)]

    def __getitem__(self, number):
        return self.nodes[number - 1]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.nodes:
            if node.process:
                node.signal(signal.SIGKILL)
                node.wait_for_end()
            node.forget_write_marks()

    def running(self):
        return [node for node in self.nodes if node.is_running()]

    def others(self, *nodes):
        return [node for node in self.nodes if node not in nodes]

    def attempts(self, seconds=TIMEOUT):
        """Like pauses(). Meanwhile it watches for nodes that end."""
        for count, _ in enumerate(pauses(seconds)):
            for node in self.nodes:
                if node.process and not node.is_running():
                    self.supervisor.on_exit(node, node.wait_for_end())
            if count > 12:  # about three seconds
                self.supervisor.on_long_wait()
            yield

    def wait_for(self, condition, what):
        for _ in self.attempts():
            if got := condition():
                return got
        raise Stuck(what)

    def halt(self, nodes, how):
        """Ends these nodes at the same moment. how: stop, kill, or cut, which also takes the write marks away."""
        nodes = [node for node in nodes if node.process]
        if how != "stop":
            for node in nodes:
                node.freeze()
        for node in nodes:
            node.signal(signal.SIGTERM if how == "stop" else signal.SIGKILL)

        for node in nodes:
            status = node.wait_for_end()
            if status < 0 and -status not in (signal.SIGKILL, signal.SIGTERM):
                self.supervisor.on_exit(node, status)
            if how == "cut":
                node.forget_write_marks()
