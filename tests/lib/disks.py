"""Disks that a case makes for itself, to fill or to freeze, and a client's view of the nodes on them. A case is skipped where they
cannot be mounted."""

import contextlib
import errno
import itertools
import json
import os
import re
import subprocess
import tempfile
import urllib.error
import urllib.request
from collections.abc import Iterator, Sequence
from typing import Any

from lib import wire
from lib.broker import ottla_binary
from lib.case import Skip, check, equal, run, wait_for
from lib.records import batch, records_of

TIMEOUT = 90  # seconds
STORAGE_ERROR = 56  # KAFKA_STORAGE_ERROR, which clients retry


def system(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


def write_marks_of(broker: Any) -> set[str]:
    """The files in shared memory by which a running node would later know that its machine has not lost power."""
    with open(f"/proc/{broker.process.pid}/maps", encoding="utf-8") as maps:
        return set(re.findall(r"/dev/shm/ottla-[\w-]+$", maps.read(), re.MULTILINE))


class Disk:
    """A file system of that kind on a loop device, or with `tmpfs` one in memory. Each write to a frozen one hangs in the kernel."""

    def __init__(self, megabytes: int = 64, tmpfs: bool = False, inodes: int = 0, kind: str = "ext4", options: str = "defaults") -> None:
        if kind == "xfs":
            options += ",nouuid"  # a mount namespace that is made meanwhile keeps the disk from before a power cut mounted
        self.megabytes, self.tmpfs, self.inodes, self.kind, self.options = megabytes, tmpfs, inodes, kind, options
        self.folder = tempfile.mkdtemp(prefix="ottla-disk-")
        self.image, self.at = os.path.join(self.folder, "image"), os.path.join(self.folder, "disk")
        self.device, self.frozen = "", False
        self.thawer: subprocess.Popen[bytes] | None = None
        self.fillers = itertools.count()

    def __enter__(self) -> "Disk":
        os.mkdir(self.at)
        try:
            self.mount()
        except (OSError, subprocess.CalledProcessError) as e:
            self.__exit__()
            raise Skip(f"no file system can be mounted here: {e}") from e
        self.check_mounted()
        return self

    def mount(self) -> None:
        if self.tmpfs:
            options = f"size={self.megabytes}m" + (f",nr_inodes={self.inodes}" if self.inodes else "")
            system("mount", "-t", "tmpfs", "-o", options, "ottla-test", self.at)
            return

        system("truncate", "-s", f"{self.megabytes}M", self.image)
        self.device = system("losetup", "--find", "--show", self.image)
        system(f"mkfs.{self.kind}", "-q", self.device)
        system("mount", "-o", self.options, self.device, self.at)

        # Its input ends with this process, so the disk is thawed even if the case is killed.
        script = 'read -r _; mountpoint -q "$0" && fsfreeze --unfreeze "$0"'
        self.thawer = subprocess.Popen(["sh", "-c", script, self.at], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                       stderr=subprocess.DEVNULL, start_new_session=True)  # fmt: skip

    def check_mounted(self) -> None:
        check(os.path.ismount(self.at), f"{self.at} is not a disk of its own")

    def __exit__(self, *_: Any) -> None:
        self.freeze(False)
        if self.thawer:
            self.thawer.communicate()
        if os.path.ismount(self.at):
            system("umount", "--lazy", self.at)
        if self.device:
            system("losetup", "--detach", self.device)
        with contextlib.suppress(OSError):
            os.unlink(self.image)
        os.rmdir(self.at)
        os.rmdir(self.folder)

    def freeze(self, on: bool) -> None:
        if on != self.frozen:
            self.check_mounted()
            system("fsfreeze", "--freeze" if on else "--unfreeze", self.at)
            self.frozen = on

    @contextlib.contextmanager
    def thawed_at_the_end(self) -> Iterator[None]:
        """Inside the `with` of the nodes: a process that waits for a frozen disk cannot be killed."""
        try:
            yield
        finally:
            self.freeze(False)

    def lose_power(self) -> None:
        """The disk comes back with only what has reached its device. Its users must have been killed."""
        self.check_mounted()
        survivor = self.image + "-after"

        def is_copied() -> bool:
            """A copy during which the kernel has written is no state that the disk ever had."""
            before = self.activity()
            system("cp", "--sparse=always", self.image, survivor)
            return before == self.activity() and not before[1]

        wait_for(is_copied, "a moment without writes", TIMEOUT)
        wait_for(lambda: not subprocess.run(["umount", self.at], check=False).returncode, "the disk to be unmounted")
        system("losetup", "--detach", self.device)
        self.device = ""

        os.rename(survivor, self.image)
        self.device = system("losetup", "--find", "--show", self.image)
        system("mount", "-o", self.options, self.device, self.at)

    def activity(self) -> tuple[int, int]:
        """How many writes and discards its device has completed, and how many requests are in flight."""
        with open(f"/sys/block/{os.path.basename(self.device)}/stat", encoding="ascii") as f:
            fields = [int(field) for field in f.read().split()]
        return fields[4] + fields[11], fields[8]

    def new_filler(self) -> str:
        self.check_mounted()
        return os.path.join(self.at, f"filler-{next(self.fillers)}")

    def fill(self) -> None:
        """As another program would, to the last byte."""
        with until_full(), open(self.new_filler(), "wb", buffering=0) as f:
            for size in (1 << 20, 1 << 10):
                with until_full():
                    while f.write(os.urandom(size) if "compress" in self.options else bytes(size)):
                        pass

    def fill_inodes(self) -> None:
        with until_full():
            while True:
                open(self.new_filler(), "wb").close()

    def remove_fillers(self) -> None:
        for name in os.listdir(self.at):
            if name.startswith("filler-"):
                os.unlink(os.path.join(self.at, name))


@contextlib.contextmanager
def until_full() -> Iterator[None]:
    try:
        yield
    except OSError as e:
        if e.errno != errno.ENOSPC:
            raise


# ---- what clients do ----


def create(c: wire.Connection, topic: str, replicas: Sequence[Sequence[int]] = ((1,),), **configs: Any) -> None:
    """replicas: of each partition. configs: with _ for a dot."""
    assignments = [{"partitionIndex": i, "brokerIds": list(ids)} for i, ids in enumerate(replicas)]
    settings = [{"name": name.replace("_", "."), "value": str(value)} for name, value in configs.items()]
    asked = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": assignments, "configs": settings}
    equal(c.call("CreateTopics", 7, topics=[asked], timeoutMs=30000)["topics"][0]["errorCode"], 0, f"the creation of {topic}")


def produce_fields(topic: str, records: bytes, partition: int = 0, acks: int = -1) -> dict[str, Any]:
    return {"acks": acks, "timeoutMs": 60000, "topicData": [{"name": topic, "partitionData": [{"index": partition, "records": records}]}]}


def error_of(answer: dict[str, Any]) -> int:
    return answer["responses"][0]["partitionResponses"][0]["errorCode"]


def produce(c: wire.Connection, topic: str, value: Any = b"x", partition: int = 0, **header: Any) -> int:
    """The error code."""
    return error_of(c.call("Produce", 9, **produce_fields(topic, batch([value], **header), partition)))


def await_produce(c: wire.Connection, topic: str, value: Any = b"x", partition: int = 0, **header: Any) -> None:
    wait_for(lambda: not produce(c, topic, value, partition, **header), f"{topic}:{partition} to take a record", TIMEOUT)


def values(c: wire.Connection, topic: str, partition: int = 0) -> list[bytes]:
    """All that a consumer reads from a log that begins at offset 0 and has no gaps."""

    def fetch(offset: int) -> dict[str, Any] | None:
        asked = [{"topic": topic, "partitions": [{"partition": partition, "fetchOffset": offset, "partitionMaxBytes": 1 << 30}]}]
        answer = c.call("Fetch", 11, replicaId=-1, maxBytes=1 << 30, sessionEpoch=-1, topics=asked)["responses"][0]["partitions"][0]
        return None if answer["errorCode"] or (not answer["records"] and offset < answer["highWatermark"]) else answer

    found: list[bytes] = []
    while True:
        more = list(records_of(wait_for(lambda: fetch(len(found)), f"records of {topic}:{partition}", TIMEOUT)["records"] or b""))
        if not more:
            return found
        found += [value for _offset, _key, value, _headers in more]


def health(bootstrap: str, status: int | None) -> str:
    return run([ottla_binary(), "cluster", "health", "-b", bootstrap], status=status, seconds=TIMEOUT)


def readiness(port: int, question: str = "ready") -> tuple[int, list[str]]:
    """The status and the causes."""
    try:
        answer = urllib.request.urlopen(f"http://127.0.0.1:{port}/health/{question}", timeout=TIMEOUT)
    except urllib.error.HTTPError as e:
        answer = e
    with answer:
        return answer.status, json.load(answer)["causes"]


def metric(port: int, name: str) -> float:
    """The sum of its values."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=TIMEOUT) as answer:
        lines = answer.read().decode().splitlines()
    return sum(float(line.rpartition(" ")[2]) for line in lines if line.startswith(name + "{"))
