"""What a cluster costs while only the steady work goes on, as the kernel and the files tell it."""

import collections
import contextlib
import os
import pathlib
import re
import signal
import time
import urllib.request
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from installation import SECONDS, Installation
from lib import records, wire
from lib.case import equal, processor_seconds, wait_for
from lib.family import family, family_seconds, memory
from lives import CROWDED, SHARED, TIERED

MIB = 1 << 20
ROUNDS = 6
MEASURED_BATCHES = 70_000  # enough for two snapshots of the producers
KEPT_BY_COUNT = b"history/", b"silence/"  # the last 5,000 alerts and 1,000 silences stay; unit/test_alerts has those limits
FILLING_MIB = 8  # in each process: tables with a limit that N does not reach, and pages that are only partly free


class Cost(NamedTuple):
    """`noise` is the growth that two runs with the same history may differ by. `replays`: it may grow linearly.
    `parts` split the value, to show what has grown. `by_parts`: the noise is that of each part."""

    value: float
    noise: float
    replays: bool = False
    parts: collections.Counter[str] | None = None
    by_parts: bool = False

    def allows(self, later: "Cost", times: int) -> bool:
        if self.by_parts and self.parts is not None and later.parts is not None:
            return max((later.parts - self.parts).values(), default=0) <= self.noise
        return later.value <= self.value * (times if self.replays else 1) + self.noise


Costs = dict[str, Cost]


def count_kinds(names: Iterable[str], noise: float) -> Cost:
    """Names that differ only in numbers and ids are of one kind."""
    parts = collections.Counter(re.sub(r"[\w-]{22}(?![\w-])|[0-9a-f]{16,}|\d+", "#", name) for name in names)
    return Cost(parts.total(), noise, parts=parts, by_parts=True)


def node_ids(at: Installation) -> list[int]:
    return [node.process.pid for node in at.all]


def descriptors(pid: int) -> Iterator[str]:
    for path in pathlib.Path(f"/proc/{pid}/fd").glob("*"):
        with contextlib.suppress(FileNotFoundError):
            yield os.readlink(path)


def of_processes(at: Installation) -> Costs:
    costs = {}
    for name, pids in ("nodes", node_ids(at)), ("services", family(at.services.pid)):
        files = [target for pid in pids for target in descriptors(pid)]
        parts: collections.Counter[str] = collections.Counter()
        for pid in pids:
            parts[pathlib.Path(f"/proc/{pid}/cmdline").read_text(encoding="utf-8").replace("\0", " ")[:100]] += memory(pid)
        used = parts.total() / MIB
        costs[f"memory of the {name}, MiB"] = Cost(used, FILLING_MIB * len(pids), parts=parts)
        costs[f"descriptors of the {name}"] = count_kinds(files, 20)
        costs[f"deleted files that the {name} hold"] = Cost(sum(f.startswith(str(at.root)) and f.endswith("(deleted)") for f in files), 0)
    return costs


def of_files(at: Installation) -> Costs:
    def paths(*folders: str | pathlib.Path) -> list[str]:
        return [str(path.relative_to(folder)) for folder in folders for path in pathlib.Path(folder).rglob("*")]

    snapshot = max(pathlib.Path(at[1].data).glob("__cluster_metadata-0/*.checkpoint"))
    return {
        "files in the log directories": count_kinds(paths(*(node.data for node in at.all)), 4 * len(at.all)),
        "files in the store": count_kinds(paths(at.root / "store"), 5),
        "files in the backup": count_kinds(paths(at.root / "backup"), 10),
        "snapshot of the metadata, bytes": Cost(snapshot.stat().st_size, 500),
    }


def live_keys(at: Installation, topic: str, partition: int, leader: int) -> set[bytes]:
    """The keys that compaction would keep."""
    asked = [{"name": topic, "partitions": [{"partitionIndex": partition, "timestamp": -2}]}]
    offset = at.insist(lambda: leader, "ListOffsets", 9, replicaId=-1, topics=asked)["topics"][0]["partitions"][0]["offset"]
    keys = set()
    while batches := at.read(topic, offset, partition, leader):
        for header, raw in records.headers_of(batches):
            offset = header["baseOffset"] + header["lastOffsetDelta"] + 1
            for _, key, value, *_ in [] if header["attributes"] & 0x20 else records.records_of(raw):
                if value is None:
                    keys.discard(key)
                else:
                    keys.add(key)
    return keys


def of_internal_topics(at: Installation) -> Costs:
    """The topics are the cluster's, so that a new one is measured too."""
    topics = at.admin("Metadata", 9, topics=None)["topics"]
    costs = {"topics": Cost(len(topics), 0), "groups": Cost(len(at.insist(at.coordinator, "ListGroups", 2)["groups"]), 0)}
    for topic in topics:
        if topic["name"].startswith("_") and topic["name"] != "__remote_log_metadata":  # that one has no keys, and is replayed
            keys = [live_keys(at, topic["name"], p["partitionIndex"], p["leaderId"]) for p in topic["partitions"]]
            if topic["name"] == "__share_group_state":  # an update has no tombstone, and ends with its snapshot
                keys = [{key for key in some if key.startswith(b"\0\0")} for some in keys]
            names = (repr(key)[2:40] for some in keys for key in some if not key.startswith(KEPT_BY_COUNT))

            # The registry never forgets that a subject was deleted, as Confluent's does not.
            is_registry = topic["name"] == "_schemas"
            costs[f"keys in {topic['name']}"] = count_kinds(names, 2)._replace(replays=is_registry, by_parts=not is_registry)
    return costs


def without_kind(series: str) -> str:
    """A kind of request gets 10 KiB of series when a node first sees it, which depends on the roles that the node has had. The protocol
    bounds the kinds, so the series that differ only in them are one."""
    return re.sub(r'(?<=[{,]request=")\w+', lambda name: "" if name[0] in wire.ALL else name[0], series)


def measure_scrapes(addresses: list[str], noise_kib: int) -> Cost:
    sizes: collections.Counter[str] = collections.Counter()
    for address in addresses:
        with urllib.request.urlopen(f"{address}/metrics", timeout=SECONDS) as answer:
            lines = {without_kind(line.rpartition(" ")[0]): line for line in answer.read().decode().splitlines(keepends=True)}
        for line in lines.values():
            sizes[re.split(r"[{ ]", line, maxsplit=1)[0]] += len(line)
    return Cost(sizes.total() / 1024, noise_kib, parts=sizes)


def of_scrape(at: Installation, when: str, noise_kib: int) -> Costs:
    return {
        f"scrape of the nodes {when}, KiB": measure_scrapes([f"http://{at.address(node, 'http')}" for node in at.all], noise_kib),
        f"scrape of the services {when}, KiB": measure_scrapes([at.web.address], 5),
    }


def of_writing(at: Installation, when: str) -> Costs:
    def written() -> int:
        return sum(int(pathlib.Path(f"/proc/{pid}/io").read_text(encoding="ascii").split()[3]) for pid in node_ids(at))

    before = written()
    at.write_singly(CROWDED, MEASURED_BATCHES)
    at.write(CROWDED, [b"last"])
    each = (written() - before) / MEASURED_BATCHES / len(at.all)
    return {f"bytes written for a small batch {when}": Cost(each, each / 4)}


def thread_times(pids: list[int]) -> dict[tuple[str, str], int]:
    """Nanoseconds on a processor, by a thread's name without its number, and its id."""
    times = {}
    for thread in (thread for pid in pids for thread in pathlib.Path(f"/proc/{pid}/task").glob("*")):
        with contextlib.suppress(OSError):
            name = (thread / "comm").read_text(encoding="ascii").strip().rstrip("-0123456789")
            times[name, thread.name] = int((thread / "schedstat").read_text(encoding="ascii").split()[0])
    return times


def of_periodic_jobs(at: Installation) -> Costs:
    """After a move of the clock by hours, each job is due once. A job counts for the thread that runs it."""
    before, services_before = thread_times(node_ids(at)), family_seconds(at.services.pid)
    for _ in range(ROUNDS):
        at.let_pass(2 * 3600 * 1000)

    used: collections.Counter[str] = collections.Counter()
    for (name, thread), ns in thread_times(node_ids(at)).items():
        used[f"thread {name}"] += ns - before.get((name, thread), 0)
    services = family_seconds(at.services.pid) - services_before
    ms = {name: ns / 1e6 / ROUNDS for name, ns in sorted(used.items())} | {"the services": services * 1000 / ROUNDS}
    return {f"periodic jobs of {name}, CPU ms": Cost(value, 10 + value) for name, value in ms.items()}


def of_start(at: Installation) -> Costs:
    """Until a tiered record is read, and a group has its offsets."""
    at.stop_services()
    for node in at.all:
        node.signal(signal.SIGTERM)
    for node in at.all:
        equal(node.ended(SECONDS), 0, f"the exit status of node {node.id}")
    for node in at.all:
        node.start()

    wait_for(lambda: at.read(TIERED, 0), "a tiered record", SECONDS)
    at.insist(at.coordinator, "OffsetFetch", 5, groupId="any", topics=[{"name": SHARED, "partitionIndexes": [0]}])
    at.await_sync()
    nodes_ms = 1000 * sum(map(processor_seconds, node_ids(at)))

    at.start_services()
    for path in "/subjects", "/connectors", "/api/health":
        wait_for(lambda: at.web.ask(path)[0] == 200, path, SECONDS)  # noqa: B023
    return {
        "start of the nodes, CPU ms": Cost(nodes_ms, 200, replays=True),
        "start of the services, CPU ms": Cost(1000 * family_seconds(at.services.pid), 200),
    }


# ---- tables with a limit ----


def reports_wrong_address(at: Installation, host: str) -> bool:
    end = time.monotonic() + 20
    with wire.Connection(at.address(at[1], "ASTRAY"), source=host) as lost:
        while time.monotonic() < end and not at[1].says(f"at {host} was sent to"):
            lost.call("Metadata", 9, topics=[{"name": "astray"}], allowAutoTopicCreation=True)
            time.sleep(0.1)
    return at[1].says(f"at {host} was sent to")


def gives_fetch_session(at: Installation) -> bool:
    asked = [{"topic": SHARED, "partitions": [{"fetchOffset": at.offset(SHARED, -1), "partitionMaxBytes": 1}]}]
    return at.insist(lambda: at.leader(SHARED), "Fetch", 11, replicaId=-1, sessionEpoch=0, topics=asked)["sessionId"] != 0


def of_full_tables(at: Installation, stage: int) -> Costs:
    return {
        "wrong addresses that go unreported": Cost(not reports_wrong_address(at, f"127.2.0.{stage}"), 0),
        "clients that get no fetch session": Cost(not gives_fetch_session(at), 0),
    }
