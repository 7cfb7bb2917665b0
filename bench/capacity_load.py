"""The load of bench/capacity on one cluster: bringing it into a steady state, and measuring one rate, with or without a disturbance."""

import argparse
import contextlib
import itertools
import json
import math
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from lib import bound, certificates
from lib.broker import ottla_binary, reference
from lib.case import check, equal, run, wait_for
from page_cache import fill_page_cache
from slow_calls import SlowFolder
from three_nodes import REPLICAS, TOPIC, Cluster, Result, Sample, usage_between

RECORD_BYTES = 1024
BACKLOG, BACKLOG_PARTITIONS = "backlog", 6
BEHIND_MAX_S = 3  # a rate at which the groups fall so far behind is given up
RECOVERY_S = 1800  # the longest that a node may take to be in sync again
SLOW_CALL_MS, STALL_S = 2, 0.2


class Load:
    """A cluster, and the program bench/traffic as its clients. disks: one for each node, or none if they are not to be slow."""

    def __init__(self, cluster: Cluster, authority: certificates.Authority, partitions: int, options: argparse.Namespace, disks: list[SlowFolder]):
        self.cluster, self.partitions, self.options = cluster, partitions, options
        self.disks, self.stalling_disks = disks, itertools.cycle(disks)
        self.restart_stalls()
        tls = ["security.protocol=SSL", "ssl.truststore.type=PEM", f"ssl.truststore.location={authority.certificate}"]
        self.access = ["-p", str(cluster[1].port), *(word for setting in tls for word in ("-X", setting))]

        # A log holds between two and three segments.
        self.segment_bytes = max(1 << 20, int(options.disk_gib * 2**30 / (REPLICAS * partitions * 2.5)))
        limits = f"segment.bytes={self.segment_bytes}", f"retention.bytes={2 * self.segment_bytes}"
        self.run_load("create", TOPIC, partitions, "-R", str(REPLICAS), "-k", limits[0], "-k", limits[1])
        self.wait_in_sync()

        command = [options.build / "bench" / "traffic", *self.access, "-t", TOPIC, "-n", str(partitions), "-s", str(RECORD_BYTES),
                   "-l", str(options.linger_ms), "-b", str(options.batch_bytes), "-c", str(options.producers), "-m", str(options.members),
                   *(["-k"] if options.keys else [])]  # fmt: skip
        self.clients = bound.popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        check(self.clients.stdout.readline() == "ready\n", "the clients did not start")

    def close(self) -> None:
        self.clients.kill()
        self.clients.wait()

    def run_load(self, mode: str, topic: str, partitions: int, *more: str) -> dict[str, float]:
        command = [self.options.build / "bench" / "load", mode, *self.access, "-t", topic, "-n", str(partitions), *more]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
        equal(done.returncode, 0, f"the exit status of load {mode}")
        return {key: float(value) for key, value in (word.split("=") for word in done.stdout.split())}

    def ask(self, command: str) -> Result:
        print(command, file=self.clients.stdin, flush=True)
        line = self.clients.stdout.readline()
        check(line, "the clients have failed")
        return json.loads(line)

    def wait_in_sync(self) -> None:
        def is_in_sync() -> bool:
            check(all(node.alive() for node in self.cluster.all), "a node has exited")
            views = [node.partitions(TOPIC) for node in self.cluster.all]
            return all(view and all(len(partition["isrNodes"]) == REPLICAS for partition in view) for view in views)

        wait_for(is_in_sync, "all replicas to be in sync", RECOVERY_S, pause=1)

    # ---- the steady state ----

    def warm_up(self) -> float:
        """Writes as fast as it can, until retention is under way and the warm-up has passed. Returns the highest rate that it saw."""
        records_per_round = self.segment_bytes * self.partitions // RECORD_BYTES // 4  # the groups stay within what retention keeps
        began, highest = time.monotonic(), 0.0
        commands = ["skew"] * 2 + ["flood"] * 10
        while commands or time.monotonic() - began < self.options.warm_up:
            highest = max(highest, self.write_unpaced(commands.pop(0) if commands else "flood", records_per_round))
        if not self.disks:
            return highest

        self.slow_down_disks()
        return self.write_unpaced("flood", min(records_per_round, round(highest)))

    def write_unpaced(self, command: str, records: int) -> float:
        """Returns the rate."""
        began = time.monotonic()
        self.ask(f"{command} {records}")
        return records / (time.monotonic() - began)

    def slow_down_disks(self) -> None:
        for disk in self.disks:
            disk.set_delay(SLOW_CALL_MS)

    # ---- one rate ----

    def restart_stalls(self) -> None:
        """Stalls go by measured time, so each rate gets as many if it begins with this."""
        self.until_stall_s = self.options.stall_every * 2 / 3 if self.disks else math.inf

    def keep_up_for(self, seconds: float) -> Result:
        """Ends early if the groups fall too far behind."""
        stalls, now = 0, time.monotonic()
        end, next_stall = now + seconds, now + self.until_stall_s
        while (now := time.monotonic()) < end and self.ask("status")["behind_s"] < BEHIND_MAX_S:
            if now >= next_stall:
                next(self.stalling_disks).stall(STALL_S)
                stalls, next_stall = stalls + 1, next_stall + self.options.stall_every
            time.sleep(max(0, min(end - now, next_stall - now, 0.5)))

        self.until_stall_s = next_stall - now
        return {"stalls": stalls, "fell_behind": now < end}

    def measure(self, rate: int) -> Result:
        if self.options.fill_cache:
            fill_page_cache(self.cluster.folder)
        begin, began = Sample(self.cluster, self.clients.pid, self.partitions), time.monotonic()
        self.ask(f"rate {rate}")
        figures = self.keep_up_for(self.options.seconds) | self.ask("stop")
        seconds, end = time.monotonic() - began, Sample(self.cluster, self.clients.pid, self.partitions)

        rolled = sum(len(set(end.segments[folder]) - set(bases)) for folder, bases in begin.segments.items())
        deleted = sum(len(set(bases) - set(end.segments[folder])) for folder, bases in begin.segments.items())
        return {"rate": rate, "seconds": round(seconds, 1), "rolled": rolled, "deleted": deleted, **usage_between(begin, end), **figures}

    def measure_during(self, rate: int, disturb: Callable[[], Result]) -> Result:
        began = time.monotonic()
        self.ask(f"rate {rate}")
        figures = disturb() | self.ask("stop")
        del figures["consumed_histogram"]
        return {"rate": rate, **figures, "seconds": round(time.monotonic() - began, 1)}

    # ---- disturbances ----

    def elect_preferred_leaders(self) -> None:
        def are_preferred() -> bool:
            self.cluster[1].ask("ElectLeaders", 2, electionType=0, topicPartitions=None, timeoutMs=10000)
            view = self.cluster[1].partitions(TOPIC)
            return bool(view) and all(partition["leaderId"] == partition["replicaNodes"][0] for partition in view)

        wait_for(are_preferred, "the preferred leaders", RECOVERY_S, pause=1)

    def restart(self, number: int, empties_disk: bool = False) -> None:
        """Without the disk, the node keeps its metadata log, or the quorum would have lost a voter."""
        node = self.cluster[number]
        node.signal(signal.SIGTERM)
        node.ended(RECOVERY_S)
        if empties_disk:
            os.rename(node.data, f"{node.data}.former")
            run([ottla_binary(), "storage", "format", "--cluster-id", reference.CLUSTER_ID, "--config", node.properties, "--ignore-formatted"])

        self.cluster.launch(node)
        self.wait_in_sync()
        self.elect_preferred_leaders()

    def restart_all(self) -> Result:
        for node in self.cluster.all:
            self.restart(node.id)
        return {}

    def replace_disk(self) -> Result:
        self.restart(REPLICAS, empties_disk=True)
        return {}

    def write_backlog(self) -> None:
        """The page cache keeps none of it, as if it were larger than memory."""
        self.run_load("create", BACKLOG, BACKLOG_PARTITIONS, "-R", "1", "-k", "min.insync.replicas=1")
        self.run_load("produce", BACKLOG, BACKLOG_PARTITIONS, "-c", str(BACKLOG_PARTITIONS), "-s", str(RECORD_BYTES), "-a", "-1",
                      "-m", str(self.options.backlog_gib * 1024), "-d", str(RECOVERY_S))  # fmt: skip
        for path in Path(self.cluster.folder).glob(f"*/data/{BACKLOG}-*/*.log"):
            with open(path, "rb") as file:
                os.fdatasync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def delete_backlog(self) -> None:
        self.run_load("delete", BACKLOG, BACKLOG_PARTITIONS)

    def drain_backlog(self) -> Result:
        figures = self.run_load("fetch", BACKLOG, BACKLOG_PARTITIONS, "-c", str(BACKLOG_PARTITIONS), "-v", "-d", str(RECOVERY_S))
        return {"drained_mib_s": figures["mib_s"]}


@contextlib.contextmanager
def running_load(system: str, partitions: int, options: argparse.Namespace, prefix: Sequence[str] = ()) -> Iterator[Load]:
    """prefix: words to put before each node's command."""
    with tempfile.TemporaryDirectory(prefix="ottla-capacity-", dir=options.dir) as folder, contextlib.ExitStack() as stack:
        needed_gib = options.disk_gib * 1.6 + options.backlog_gib
        check(shutil.disk_usage(folder).free > needed_gib * 2**30, f"{folder} needs {needed_gib:.0f} GiB. Lower --disk-gib, or pass --dir")

        settings = {
            "metadata.log.dir": tuple(f"{folder}/metadata-{number}" for number in range(REPLICAS)),
            "log.retention.check.interval.ms": 2000,
            "log.initial.task.delay.ms": 2000,
            "log.segment.delete.delay.ms": 1000,
            **dict(setting.split("=", 1) for setting in options.override),
        }
        authority = certificates.Authority(folder)
        cluster = Cluster(system, authority, settings, options.before, options.heap)
        cluster.prefixes = {node.id: list(prefix) for node in cluster.all}
        disks = [SlowFolder(node.data, options.build, folder) for node in cluster.all] if options.slow_disk else []
        for node, disk in zip(cluster.all, disks):
            cluster.prefixes[node.id] += disk.prefix
        if options.memory_mib:
            cluster.limit_memory(options.memory_mib, stack)
        if options.delay_ms:
            cluster.delay_replication(options.delay_ms, options.build / "bench" / "delay", stack)

        with cluster:
            cluster.complete(seconds=300)
            with contextlib.closing(Load(cluster, authority, partitions, options, disks)) as load:
                yield load
