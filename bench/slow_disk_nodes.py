"""The nodes of bench/slow-disk. Node 1 has a quick and a slow log directory, and any other node has only a quick one."""

import argparse
import contextlib
import itertools
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from lib import certificates, wire
from lib.case import check, wait_for
from slow_calls import SlowFolder
from slow_disk_clients import SEGMENT_MS, TOPIC, Fields, Target, Writers, commit_fields, connect, produce_fields, running_writers
from three_nodes import REPLICAS, Cluster

OFFSETS, OFFSETS_PARTITIONS = "__consumer_offsets", 50
SMALL_TOPIC = "small"  # what Metadata asks for
SPARE_PARTITIONS = 20  # a node spreads partitions evenly over its directories, but not exactly
SET_UP_S = 120


def offsets_partition(group: str) -> int:
    """By Java's hash of a string. That stays positive for up to five characters."""
    assert len(group) <= 5
    return sum(ord(character) * 31**power for power, character in enumerate(reversed(group))) % OFFSETS_PARTITIONS


def interleave(first: list[Target], second: list[Target]) -> list[Target]:
    return [target for pair in itertools.zip_longest(first, second) for target in pair if target]


class Site:
    """A running cluster with its topics and groups.

    slow_partitions, slow_groups: node 1 keeps these in its slow directory. In a cluster, it leads the first and every second one.
    quiet: it leads this partition, in its quick directory. followed: the same, but another node leads it; None without a cluster."""

    def __init__(self, cluster: Cluster, disk: SlowFolder, writers: Writers, certificate: str | None, slow_partitions: int) -> None:
        self.cluster, self.disk, self.writers, self.certificate = cluster, disk, writers, certificate
        self.home, self.folder = cluster[1].bootstrap, Path(cluster.folder).parent
        self.connections = {node.bootstrap: self.connect(node.bootstrap) for node in cluster.all}

        self.create(SMALL_TOPIC, 1)
        self.create(TOPIC, 2 * slow_partitions + SPARE_PARTITIONS)
        partitions = self.leaders(TOPIC)
        for target in partitions:  # a partition may have no folder before its first record
            self.append(target)
        self.slow_partitions = interleave(*self.find(TOPIC, partitions, "slow"))
        led, followed = self.find(TOPIC, partitions, "quick-1")
        check(len(self.slow_partitions) >= slow_partitions and led, "node 1 has not spread the partitions over its two directories")
        self.quiet, self.followed = led[0], next(iter(followed), None)

        self.insist(self.home, "FindCoordinator", 1, key="any")
        names = {offsets_partition(f"g{number}"): f"g{number}" for number in range(1000)}
        groups = [target._replace(group=names[target.partition]) for target in self.leaders(OFFSETS)]
        for target in groups:
            self.insist(target.address, "OffsetCommit", 7, **commit_fields(target.group))
        self.slow_groups = interleave(*self.find(OFFSETS, groups, "slow"))
        quick_groups = self.find(OFFSETS, groups, "quick-1")[0]
        check(self.slow_groups and quick_groups, f"node 1 has not spread {OFFSETS} over its two directories")
        self.member = self.join(quick_groups[0].group)

    def connect(self, address: str) -> wire.Connection:
        return connect(address, self.certificate)

    def insist(self, address: str, api: str, version: int, **fields: Any) -> Fields:
        def succeeds() -> Fields | None:
            answer = self.connections[address].call(api, version, **fields)
            return None if wire.errors_in(answer) - {0} else answer

        return wait_for(succeeds, f"{api} to succeed", SET_UP_S)

    def create(self, topic: str, partitions: int) -> None:
        """Partitions lie on all nodes. Leaders come in pairs, so that node 1 leads half of the partitions in each of its directories."""
        ids = [node.id for node in self.cluster.all]
        firsts = itertools.cycle(number % len(ids) for number in (0, 0, 0, 0, 1, 1, 2, 2))
        replicas = [{"partitionIndex": index, "brokerIds": ids[first:] + ids[:first]} for index, first in zip(range(partitions), firsts)]
        configs = [{"name": "segment.ms", "value": str(SEGMENT_MS)}, {"name": "message.timestamp.after.max.ms", "value": str(1 << 40)}]
        asked = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": replicas, "configs": configs}
        self.insist(self.home, "CreateTopics", 4, topics=[asked], timeoutMs=60000)

    def leaders(self, topic: str) -> list[Target]:
        """By partition, once all replicas are in sync."""
        partitions = self.cluster.in_sync(self.cluster[1], topic, len(self.cluster.all))
        by_index = {partition["partitionIndex"]: self.cluster[partition["leaderId"]].bootstrap for partition in partitions}
        return [Target(address, index) for index, address in sorted(by_index.items())]

    def find(self, topic: str, leaders: list[Target], directory: str) -> tuple[list[Target], list[Target]]:
        """The partitions in this directory of node 1: those that it leads, and those that it follows."""

        def stored_in(name: str) -> list[int]:
            return sorted(int(path.name.rpartition("-")[2]) for path in (self.folder / name).glob(f"{topic}-*"))

        wait_for(lambda: len(stored_in("slow") + stored_in("quick-1")) == len(leaders), f"the folders of {topic}", SET_UP_S)
        targets = [leaders[index] for index in stored_in(directory)]
        return [target for target in targets if target.address == self.home], [target for target in targets if target.address != self.home]

    def append(self, target: Target) -> int:
        """Writes a record, and returns the offset behind it."""
        answer = self.insist(target.address, "Produce", 8, **produce_fields(target.partition))
        return answer["responses"][0]["partitionResponses"][0]["baseOffset"] + 1

    def join(self, group: str) -> Fields:
        """Returns the fields of the member's Heartbeat."""
        joined = self.insist(self.home, "JoinGroup", 3, groupId=group, sessionTimeoutMs=1_800_000, rebalanceTimeoutMs=10000, protocolType="bench",
                             protocols=[{"name": "any"}])  # fmt: skip
        member = {"groupId": group, "generationId": joined["generationId"], "memberId": joined["memberId"]}
        self.insist(self.home, "SyncGroup", 2, **member)
        return member

    def count_slow_segments(self) -> int:
        return sum(1 for _ in (self.folder / "slow").glob(f"{TOPIC}-*/*.log"))


@contextlib.contextmanager
def running_site(system: str, slow_partitions: int, options: argparse.Namespace) -> Iterator[Site]:
    size = REPLICAS if options.cluster else 1
    with tempfile.TemporaryDirectory(prefix="ottla-slow-disk-", dir=options.dir) as made:
        folder = os.path.realpath(made)
        settings = {
            "log.dirs": (f"{folder}/quick-1,{folder}/slow", f"{folder}/quick-2", f"{folder}/quick-3"),
            "offsets.topic.num.partitions": OFFSETS_PARTITIONS,
            "group.initial.rebalance.delay.ms": 0,
            **({} if system == "kafka" else {"num.network.threads": 1}),  # so that all clients share a loop on any machine
            **dict(setting.split("=", 1) for setting in options.override),
        }
        authority = certificates.Authority(folder)
        certificate = authority.certificate if options.tls else None
        disk = SlowFolder(f"{folder}/slow", options.build, folder)
        cluster = Cluster(system, authority, settings, options.before, size=size, has_tls=options.tls)
        cluster.prefixes[1] = disk.prefix

        with running_writers(certificate) as writers, cluster:
            cluster.complete(SET_UP_S)
            yield Site(cluster, disk, writers, certificate, slow_partitions)
