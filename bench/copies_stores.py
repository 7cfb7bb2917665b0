"""The parts of bench/copies that measure tiering, backups and restores.

The plain copy moves the same segment files, four at a time. To a folder it syncs them, as ottla does; from a store it writes them to the page
cache, as a broker does. With S3 it is curl, without a checksum. Whatever reads a folder finds none of it in the page cache.

A restore reads everything twice, and finds it in the page cache the second time. So its floor is the time of that same plain copy plus the time of
reading the files once more, which cannot come out faster than one read.
"""

import contextlib
import functools
import glob
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from copies_nodes import MIB, RECORDS, Node, peak_mib, rounds
from lib import bound, s3
from lib.broker import ottla_binary
from lib.case import Skip, check, run, wait_for
from turns import ratio

PARTITIONS, SEGMENTS, AT_ONCE = 2, 2, 4  # SEGMENTS: closed ones in each partition
COPY_TO, COPY_FROM, TWO_READS = "a plain copy to the store", "a plain copy from it", "that, and a second read"
FLOORS = {"tiering": COPY_TO, "backup": COPY_TO, "a consumer": COPY_FROM, "restore --single-pass": COPY_FROM, "restore": TWO_READS}
RESTORES = {"restore": (), "restore --single-pass": ("--single-pass",)}


def sync(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


class Folder:
    def __init__(self, path: str) -> None:
        self.path, self.url = path, f"file://{path}"

    def put(self, path: str, name: str) -> None:
        os.makedirs(f"{self.path}/plain", exist_ok=True)
        sync(shutil.copyfile(path, f"{self.path}/plain/{name}"))
        sync(f"{self.path}/plain")

    def get(self, name: str, path: str) -> None:
        shutil.copyfile(f"{self.path}/plain/{name}", path)

    def read(self, name: str) -> None:
        buffer = bytearray(MIB)
        with open(f"{self.path}/plain/{name}", "rb", buffering=0) as f:
            while f.readinto(buffer):
                continue

    def leave_page_cache(self) -> None:
        for path in glob.glob(f"{self.path}/**/*.log", recursive=True):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:  # the last round's are being deleted
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def clear(self) -> None:
        for name in set(os.listdir(self.path)) - {"tier"}:
            shutil.rmtree(f"{self.path}/{name}")


class Bucket:
    def __init__(self, endpoint: str) -> None:
        self.endpoint, self.url = endpoint, f"s3://{s3.BUCKET}"

    def curl(self, method: str, name: str, *options: str) -> None:
        target, headers = s3.signed_headers(self.endpoint, method, f"plain/{name}", body_hash="UNSIGNED-PAYLOAD")
        lines = [f"-H{key}: {value}" for key, value in {**headers, "Content-Type": "application/octet-stream"}.items()]
        # SeaweedFS may answer 500 while it makes its first volumes, which is during the warm-up.
        run(["curl", "-fsS", "--retry", "9", "--noproxy", "*", *lines, *options, self.endpoint + target], seconds=300)

    def put(self, path: str, name: str) -> None:
        self.curl("PUT", name, "-T", path)

    def get(self, name: str, path: str) -> None:
        self.curl("GET", name, "-o", path)

    def read(self, name: str) -> None:
        self.get(name, os.devnull)

    def leave_page_cache(self) -> None:
        """The server's cache is its own affair."""

    def clear(self) -> None:
        """It frees no space at once, and would compact during the next round."""


class Comparison:
    """One node with one store. Each round has a new topic."""

    def __init__(self, node: Node, store: Folder | Bucket, segment_mib: int, segments: int = SEGMENTS) -> None:
        self.node, self.store, self.segment_mib, self.segments, self.topic = node, store, segment_mib, segments, ""
        self.mib = PARTITIONS * segments * segment_mib
        self.speeds: dict[str, list[float]] = defaultdict(list)
        self.peaks: dict[str, tuple[float, float]] = {}  # what the node has grown by, and the command

    def measure(self, name: str, size: int, work: Callable[[], float | None]) -> None:
        """work returns the peak memory of its command, if it has one."""
        os.sync()
        self.store.leave_page_cache()
        pathlib.Path(f"/proc/{self.node.process.pid}/clear_refs").write_text("5", encoding="ascii")  # forgets the peak
        resident_mib = self.node.memory() / MIB

        began = time.monotonic()
        command_mib = work() or 0
        self.speeds[name].append(size / MIB / (time.monotonic() - began))

        node_before, command_before = self.peaks.get(name, (0, 0))
        self.peaks[name] = max(node_before, peak_mib(self.node.process.pid) - resident_mib), max(command_before, command_mib)

    def tiers(self, figure: str) -> list[int]:
        return [p[figure] for p in self.node.ask("DescribeTiers", 0, topics=[self.topic])["partitions"]]

    def fill(self) -> tuple[list[str], int]:
        """Returns the closed segments, and the size of all segments."""
        configs = {"remote.storage.enable": "true", "remote.log.copy.disable": "true", "segment.bytes": self.segment_mib * MIB}
        self.node.create(self.topic, PARTITIONS, configs=configs)
        self.node.load(self.topic, f"produce -n {PARTITIONS} -c 1 -S {RECORDS} -d 600 -m {self.mib + 1}")
        wait_for(lambda: self.tiers("remoteSegments") == [0] * PARTITIONS, "the metadata of tiered storage")

        logs = [sorted(glob.glob(f"{self.node.data}/{self.topic}-{p}/*.log")) for p in range(PARTITIONS)]
        return [path for paths in logs for path in paths[:-1]], sum(os.path.getsize(path) for paths in logs for path in paths)

    def upload(self, size: int) -> None:
        self.node.configure(self.topic, {"remote.log.copy.disable": "false"})
        wait_for(lambda: sum(self.tiers("remoteBytes")) >= size, "the copies", 300, 0.01)

    def read_remote(self) -> None:
        self.node.load(self.topic, f"fetch -n {PARTITIONS} -c {PARTITIONS} -d 600")

    def backup(self, *words: str) -> float:
        process, peak = bound.popen([ottla_binary(), "backup", *words, "-b", self.node.bootstrap], stdout=subprocess.DEVNULL), 0.0
        while process.poll() is None:
            peak = peak_mib(process.pid) or peak
            time.sleep(0.005)
        check(not process.returncode, f"ottla backup {words[0]} has failed")
        return peak

    def delete(self, topic: str) -> None:
        self.node.change("DeleteTopics", 5, topicNames=[topic], timeoutMs=30000)
        wait_for(lambda: not glob.glob(f"{self.node.data}/{topic}-*") or not self.node.alive(), f"the files of {topic} to go", 60)
        check(self.node.alive(), lambda: f"the node has ended:\n{self.node.log_tail()}")

    def copy_back(self, names: list[str], size: int) -> None:
        with tempfile.TemporaryDirectory(prefix="ottla-bench-") as to:
            self.measure(COPY_FROM, size, lambda: side_by_side(self.store.get, names, [f"{to}/{name}" for name in names]))
            began = time.monotonic()
            side_by_side(self.store.read, names)
            self.speeds[TWO_READS].append(1 / (1 / self.speeds[COPY_FROM][-1] + (time.monotonic() - began) / (size / MIB)))

    def restore(self, name: str, url: str, size: int) -> None:
        """Like the plain copy, it writes to the disk alone."""
        local = ("--config", "remote.storage.enable=false", "--config", "remote.log.copy.disable=false")
        words = ("--from", url, "--topics", self.topic, "--rename", f"{self.topic}=restored", "--without", "schemas", *local, *RESTORES[name])
        self.measure(name, size, lambda: self.backup("restore", *words))
        self.delete("restored")

    def play_round(self, number: int, with_floors: bool = True) -> None:
        self.topic, url = f"round{number}", f"{self.store.url}/backup{number}"
        closed, size = self.fill()
        closed_size, names = sum(map(os.path.getsize, closed)), [f"{self.topic}-{n}.log" for n in range(len(closed))]

        writers = {"tiering": (closed_size, lambda: self.upload(closed_size)),
                   "backup": (size, lambda: self.backup("create", "--to", url, "--topics", self.topic))}  # fmt: skip
        if with_floors:
            writers[COPY_TO] = closed_size, lambda: side_by_side(self.store.put, closed, names)
        in_turn(number, [functools.partial(self.measure, name, *writer) for name, writer in writers.items()])

        self.node.configure(self.topic, {"local.retention.ms": 1})
        wait_for(lambda: not any(self.tiers("localBytes")), "the segments to leave the disk", 120)
        readers = [functools.partial(self.measure, "a consumer", size, self.read_remote)]
        readers += [functools.partial(self.restore, name, url, size) for name in RESTORES]
        if with_floors:
            readers.append(functools.partial(self.copy_back, names, closed_size))
        in_turn(number, readers)

        self.delete(self.topic)
        self.store.clear()


def in_turn(number: int, steps: list[functools.partial[None]]) -> None:
    """Each round begins with another step: the first to touch fresh memory pays for it, most of all in a virtual machine."""
    for index in range(len(steps)):
        steps[(number + index) % len(steps)]()


def side_by_side(work: Callable[..., None], *arguments: Iterable[str]) -> None:
    with ThreadPoolExecutor(AT_ONCE) as pool:
        list(pool.map(work, *arguments))


@contextlib.contextmanager
def tiering_node(store: Folder | Bucket) -> Iterator[Node]:
    with Node() as node:
        tiering = {"remote.log.storage.system.enable": "true", "ottla.remote.storage.url": f"{store.url}/tier"}
        node.begin({**tiering, "remote.log.manager.task.interval.ms": 20, "rlmm.config.remote.log.metadata.topic.num.partitions": 1})
        Comparison(node, store, 1).play_round(0)  # only to warm up
        yield node


def compare(what: str, store: Folder | Bucket, segment_mib: int, seconds: float) -> None:
    with tiering_node(store) as node:
        comparison = Comparison(node, store, segment_mib)
        for done in rounds(seconds, 9):
            comparison.play_round(done + 1)

    print(f"{what}, {comparison.mib} MiB: MiB/s, and the share of the floor above it (goal: 0.8)")
    for floor in dict.fromkeys(FLOORS.values()):
        print(f"  {floor:28}{statistics.median(comparison.speeds[floor]):8.0f}")
        for name in (name for name, its_floor in FLOORS.items() if its_floor == floor):
            share, error = ratio(comparison.speeds[name], comparison.speeds[floor])
            print(f"    {name:26}{statistics.median(comparison.speeds[name]):8.0f}  {share:5.2f} ± {share * error:.2f}", flush=True)


def folder(quick: bool) -> None:
    with tempfile.TemporaryDirectory(prefix="ottla-bench-") as path:
        compare("a folder", Folder(path), 2 if quick else 192, 0 if quick else 50)


def seaweedfs(quick: bool) -> None:
    """A segment of more than 64 MiB is uploaded in parts, as usual ones are."""
    try:
        with s3.seaweedfs(volume_mib=1024) as endpoint, mock.patch.dict(os.environ, s3.environment(endpoint)):
            compare("SeaweedFS", Bucket(endpoint), 2 if quick else 80, 0 if quick else 65)
    except Skip as why:
        print(f"S3 is left out: {why}")


def memory(quick: bool) -> None:
    """The smaller size already fills every buffer and cache. Each size has a node of its own, which has not grown yet."""
    comparisons = []
    for segments in (SEGMENTS, 10 * SEGMENTS):
        with tempfile.TemporaryDirectory(prefix="ottla-bench-") as path, tiering_node(Folder(path)) as node:
            comparisons.append(Comparison(node, Folder(path), 1 if quick else 64, segments))
            comparisons[-1].play_round(1, with_floors=False)

    sizes = " and ".join(f"{comparison.mib} MiB" for comparison in comparisons)
    print(f"peak memory in MiB with {sizes}: what the node grows by, and the command")
    for name in FLOORS:
        nodes, commands = zip(*(comparison.peaks[name] for comparison in comparisons), strict=True)
        print(f"  {name:24}" + "".join(f"{mib:8.0f}" for mib in nodes + (commands if any(commands) else ())), flush=True)
