"""The parts of bench/copies that measure tiering, backups and restores.

The plain copy moves the same segment files, four at a time. To a folder it syncs them, as ottla does; from a store it writes them to the page
cache, as a broker does. With S3 it is curl, without a checksum. Whatever reads a folder finds none of it in the page cache.
"""

import contextlib
import functools
import glob
import os
import pathlib
import shutil
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from copies_nodes import MIB, RECORDS, Node, peak_mib, rounds
from lib import bound, s3
from lib.broker import ottla_binary
from lib.case import Skip, check, run, wait_for
from turns import show_pairs

PARTITIONS, SEGMENTS, AT_ONCE = 2, 2, 4  # SEGMENTS: closed ones in each partition
WRITING, READING = "to the store", "from the store"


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

    def leave_page_cache(self) -> None:
        """The server's cache is its own affair."""

    def clear(self) -> None:
        """It frees no space at once, and would compact during the next round."""


class Comparison:
    """One node with one store. Each round has a new topic."""

    def __init__(self, node: Node, store: Folder | Bucket, segment_mib: int) -> None:
        self.node, self.store, self.segment_mib, self.topic = node, store, segment_mib, ""
        self.speeds: dict[str, dict[str, list[float]]] = {WRITING: defaultdict(list), READING: defaultdict(list)}
        self.peaks: dict[str, tuple[float, float]] = {}  # what the node has grown by, and the command

    def measure(self, direction: str, name: str, size: int, work: Callable[[], float | None]) -> None:
        """work returns the peak memory of its command, if it has one."""
        os.sync()
        self.store.leave_page_cache()
        pathlib.Path(f"/proc/{self.node.process.pid}/clear_refs").write_text("5", encoding="ascii")  # forgets the peak
        resident_mib = self.node.memory() / MIB

        began = time.monotonic()
        command_mib = work() or 0
        self.speeds[direction][name].append(size / MIB / (time.monotonic() - began))

        node_before, command_before = self.peaks.get(name, (0, 0))
        self.peaks[name] = max(node_before, peak_mib(self.node.process.pid) - resident_mib), max(command_before, command_mib)

    def tiers(self, figure: str) -> list[int]:
        return [p[figure] for p in self.node.ask("DescribeTiers", 0, topics=[self.topic])["partitions"]]

    def fill(self) -> tuple[list[str], int]:
        """Returns the closed segments, and the size of all segments."""
        configs = {"remote.storage.enable": "true", "remote.log.copy.disable": "true", "segment.bytes": self.segment_mib * MIB}
        self.node.create(self.topic, PARTITIONS, configs=configs)
        self.node.load(self.topic, f"produce -n {PARTITIONS} -c 1 -S {RECORDS} -d 600 -m {PARTITIONS * SEGMENTS * self.segment_mib + 1}")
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

    def play_round(self, number: int) -> None:
        self.topic, url = f"round{number}", f"{self.store.url}/backup{number}"
        closed, size = self.fill()
        closed_size, names = sum(map(os.path.getsize, closed)), [f"{self.topic}-{n}.log" for n in range(len(closed))]

        self.measure(WRITING, "a plain copy", closed_size, lambda: side_by_side(self.store.put, closed, names))
        self.measure(WRITING, "tiering", closed_size, lambda: self.upload(closed_size))
        self.measure(WRITING, "backup", size, lambda: self.backup("create", "--to", url, "--topics", self.topic))

        self.node.configure(self.topic, {"local.retention.ms": 1})
        wait_for(lambda: not any(self.tiers("localBytes")), "the segments to leave the disk", 120)
        with tempfile.TemporaryDirectory(prefix="ottla-bench-") as to:
            self.measure(READING, "a plain copy", closed_size, lambda: side_by_side(self.store.get, names, [f"{to}/{name}" for name in names]))
        self.measure(READING, "a consumer", size, self.read_remote)

        for name, options in (("restore", ()), ("restore --single-pass", ("--single-pass",))):
            restore = functools.partial(self.backup, "restore", "--from", url, "--rename", f"{self.topic}=restored", *options)
            self.measure(READING, name, size, restore)
            self.delete("restored")

        self.delete(self.topic)
        self.store.clear()


def side_by_side(copy: Callable[[str, str], None], sources: Iterable[str], targets: Iterable[str]) -> None:
    with ThreadPoolExecutor(AT_ONCE) as pool:
        list(pool.map(copy, sources, targets))


def compare(what: str, store: Folder | Bucket, segment_mib: int, seconds: float) -> None:
    with Node() as node:
        tiering = {"remote.log.storage.system.enable": "true", "ottla.remote.storage.url": f"{store.url}/tier"}
        node.begin({**tiering, "remote.log.manager.task.interval.ms": 20, "rlmm.config.remote.log.metadata.topic.num.partitions": 1})
        Comparison(node, store, 1).play_round(0)  # only to warm up
        comparison = Comparison(node, store, segment_mib)
        for done in rounds(seconds, 9):
            comparison.play_round(done + 1)
        resident_mib = node.memory() / MIB

    for direction, variants in comparison.speeds.items():
        show_pairs(f"{what}, {PARTITIONS * SEGMENTS * segment_mib} MiB {direction}: MiB/s (goal: 0.8 of the plain copy)", variants)
    print(f"MiB at the peak: the most that the node has grown by in a turn (it has {resident_mib:.0f} at the end), and the command")
    for name, (node_mib, command_mib) in comparison.peaks.items():
        if name != "a plain copy":
            print(f"  {name:24}{node_mib:12.0f}{f'{command_mib:.0f}' if command_mib else '':>8}", flush=True)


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
