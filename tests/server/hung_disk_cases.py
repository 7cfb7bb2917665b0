"""A disk that hangs for long: other brokers take over its partitions, the other disks keep serving, and health names it."""

import contextlib
import os
import signal
import time
from collections.abc import Iterator
from typing import Any

from lib import wire
from lib.broker import free_port
from lib.case import case, check, equal, main, wait_for
from lib.disks import TIMEOUT, STORAGE_ERROR, Disk, await_produce, create, error_of, health, metric, produce, produce_fields, readiness, values
from lib.nodes import BOTH, Nodes
from lib.records import batch
from server.full_disk_cases import connect, state
from server.slow_disk_cases import MARKER, partitions_below, waits_for_a_disk

# No follower leaves an ISR for lagging, and no leader moves back, while a case runs.
SETTINGS = {"replica.lag.time.max.ms": 3600000, "auto.leader.rebalance.enable": "false"}


@contextlib.contextmanager
def cluster(disk: Disk, size: int, metadata_on_disk: bool = False, **more: Any) -> Iterator[Nodes]:
    """Node 1 has a second log directory on that disk."""
    nodes = Nodes(*[BOTH] * size, **SETTINGS)
    folders = [f"{nodes[1].folder}/own", f"{disk.at}/data"]
    nodes[1].format({"log.dirs": ",".join(folders), "metadata.log.dir": folders[metadata_on_disk], **SETTINGS, **more})
    with nodes, disk.thawed_at_the_end():
        yield nodes


def create_on_each_disk(nodes: Nodes, disk: Disk, name: str, replicas: list[int]) -> tuple[str, str]:
    """Two topics with a record each: the one that node 1 has on that disk, and the other."""
    topics = [f"{name}-a", f"{name}-b"]
    with connect(nodes[replicas[0]]) as c:
        for topic in topics:
            create(c, topic, [replicas])
            await_produce(c, topic, b"before")

    topics.sort(key=lambda topic: not partitions_below(nodes[1].bootstrap, disk.at, topic))
    equal([partitions_below(nodes[1].bootstrap, disk.at, topic) for topic in topics], [{0}, set()], "partitions on that disk")
    return topics[0], topics[1]


def await_finding(bootstrap: str, text: str) -> None:
    wait_for(lambda: text in health(bootstrap, status=None), f"health to say: {text}", TIMEOUT)


def send_record(c: wire.Connection, topic: str, acks: int = -1) -> None:
    c.send("Produce", 9, **produce_fields(topic, batch([b"stuck"]), acks=acks))


def is_closed_or_refused(c: wire.Connection) -> bool:
    try:
        return error_of(c.receive()) == STORAGE_ERROR
    except (wire.Closed, ConnectionError):
        return True


@case(seconds=400, needs=())
def its_partitions_move_and_come_back() -> None:
    with Disk() as disk, cluster(disk, 3) as nodes, connect(nodes[1]) as stuck, connect(nodes[2]) as two:
        led, led_elsewhere = create_on_each_disk(nodes, disk, "led", [1, 2, 3])
        followed, followed_elsewhere = create_on_each_disk(nodes, disk, "followed", [2, 1, 3])

        disk.freeze(True)
        send_record(stuck, led, acks=1)
        await_produce(two, followed, b"after")
        await_produce(two, led, b"after")
        check(is_closed_or_refused(stuck), "the write that hangs is acknowledged")
        for topic in led, followed:
            wait_for(lambda topic=topic: state(nodes, topic) == (2, {2, 3}), f"broker 1 to leave {topic}", TIMEOUT)

        # Each acknowledgement needs all three replicas, so the fetchers and sessions of the other disk work.
        with connect(nodes[1]) as one:
            equal(produce(one, led), STORAGE_ERROR, "the answer of the former leader")
            equal(produce(one, led_elsewhere), 0, "the other disk, on the same connection")
        equal(produce(two, followed_elsewhere), 0, "a partition that the other disk follows")
        equal([state(nodes, led_elsewhere), state(nodes, followed_elsewhere)], [(1, {1, 2, 3}), (2, {1, 2, 3})], "the other disk")
        check(f"{disk.at}/data of broker 1 hangs" in health(nodes[2].bootstrap, status=1), "health does not name the disk")

        def count_waits() -> int:
            return sum(s["count"] for s in nodes[1].ask("DescribeCauses", 0, wantsSymptoms=True)["symptoms"] if s["cause"] == "slow")

        wait_for(lambda: count_waits() == count_waits(), "the client whose connection was closed to count no more as waiting", TIMEOUT)

        disk.freeze(False)
        for topic in led, followed:
            wait_for(lambda topic=topic: state(nodes, topic)[1] == {1, 2, 3}, f"broker 1 to rejoin {topic}", TIMEOUT)
        two.call("ElectLeaders", 2, electionType=0, topicPartitions=[{"topic": led, "partitions": [0]}], timeoutMs=30000)
        with connect(nodes[1]) as one:
            await_produce(one, led, b"back")
            equal(values(one, led), [b"before", b"after", b"back"], "the records on the disk that hung")


@case(seconds=400, needs=())
def it_holds_the_only_replica() -> None:
    """A hundred clients wait for it."""
    port = free_port()
    with Disk() as disk, cluster(disk, 1, **{"ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}) as nodes, contextlib.ExitStack() as stack:
        hanging, other = create_on_each_disk(nodes, disk, "t", [1])
        clients = [stack.enter_context(connect(nodes[1])) for _ in range(100)]
        disk.freeze(True)
        for c in clients:
            send_record(c, hanging)
        check(all(is_closed_or_refused(c) for c in clients), "a write that hangs is acknowledged")

        with connect(nodes[1]) as c:
            equal([produce(c, hanging), produce(c, other)], [STORAGE_ERROR, 0], "the answers on one connection")
            equal(nodes[1].partitions(hanging)[0]["leaderId"], 1, "the leader")
            equal(metric(port, "ottla_log_directory_hanging"), 1, "the metric")
            equal(readiness(port), (503, [f"log directory hangs: {disk.at}/data"]), "/health/ready")

            disk.freeze(False)
            await_produce(c, hanging, b"after")
            equal([value for value in values(c, hanging) if value != b"stuck"], [b"before", b"after"], "the acknowledged records")


@case(seconds=400, needs=())
def a_short_freeze_moves_nothing() -> None:
    """It is short beside a session, however slow this machine is."""
    with Disk() as disk, cluster(disk, 2, **{"broker.session.timeout.ms": 600000}) as nodes, connect(nodes[1]) as c:
        topic, _ = create_on_each_disk(nodes, disk, "t", [1, 2])
        for _ in range(3):
            disk.freeze(True)
            wait_for(lambda: waits_for_a_disk(nodes[1].process.pid), "a probe that hangs", TIMEOUT)
            send_record(c, topic)
            disk.freeze(False)
            equal(error_of(c.receive()), 0, "the write that has waited")
        equal(nodes[2].partitions(topic)[0]["leaderEpoch"], 0, "the leader epoch")


def keep_device_writing(disk: Disk, seconds: float) -> None:
    """Linux counts a flush of the device's cache as a write, and it needs nothing of the frozen file system."""
    disk.check_mounted()
    with open(disk.device, "rb") as device:
        for _ in range(int(seconds / 0.05)):
            os.fsync(device.fileno())
            time.sleep(0.05)


@case(seconds=400, needs=())
def a_busy_disk_moves_nothing() -> None:
    """The node sees what it would behind a long queue: its own writes wait, while the device completes those of others."""
    limit = 6  # seconds until a disk hangs: half a session
    with Disk() as disk, cluster(disk, 2, **{"broker.session.timeout.ms": 2000 * limit}) as nodes, connect(nodes[1]) as c:
        topic, _ = create_on_each_disk(nodes, disk, "t", [1, 2])
        disk.freeze(True)
        send_record(c, topic)
        keep_device_writing(disk, 2 * limit)
        disk.freeze(False)
        check(not nodes[1].says("hangs"), "the busy disk is said to hang")
        equal(error_of(c.receive()), 0, "the write that has waited")
        equal((nodes[2].partitions(topic)[0]["leaderEpoch"], state(nodes, topic)), (0, (1, {1, 2})), "the epoch, leader and ISR")

        disk.freeze(True)
        wait_for(lambda: state(nodes, topic) == (2, {2}), "the partition to move when the device writes nothing", TIMEOUT)


@case(seconds=400, needs=())
def it_holds_the_metadata_log() -> None:
    """The broker is fenced, so all its partitions move. A stop still closes the other directory."""
    port = free_port()
    http = {"ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}
    with Disk() as disk, cluster(disk, 3, metadata_on_disk=True, **http) as nodes, connect(nodes[2]) as two:
        topics = ["a", "b", "c"]  # the third goes to the directory that holds the metadata log
        with connect(nodes[1]) as one:
            for topic in topics:
                create(one, topic, [[1, 2, 3]])
                await_produce(one, topic, b"before")

        disk.freeze(True)
        for topic in topics:
            await_produce(two, topic, b"after")
        wait_for(lambda: nodes[1].brokers() is None, "broker 1 to stop giving out its stale metadata", TIMEOUT)
        await_finding(nodes[2].bootstrap, f"{disk.at}/data of broker 1 hangs")
        for doubt in "may be fenced", "cannot tell whether it is in sync":
            wait_for(lambda doubt=doubt: doubt in str(readiness(port, "in-sync")), f"the probe to say: {doubt}", TIMEOUT)

        nodes[1].signal(signal.SIGTERM)
        wait_for(lambda: os.path.exists(f"{nodes[1].folder}/own/{MARKER}"), "the other directory to be closed", TIMEOUT)
        disk.freeze(False)
        nodes[1].ended()
        nodes[1].start()
        for topic in topics:
            wait_for(lambda topic=topic: state(nodes, topic)[1] == {1, 2, 3}, f"broker 1 to rejoin {topic}", TIMEOUT)


@case(seconds=400, needs=())
def it_holds_only_metadata_logs() -> None:
    """Of a broker that is no controller, and of a controller that is no broker. DescribeLogDirs tells of neither."""
    with Disk() as disk:
        nodes = Nodes(BOTH, BOTH, "controller", "broker")
        for node in 3, 4:
            nodes[node].format({"log.dirs": f"{nodes[node].folder}/own", "metadata.log.dir": f"{disk.at}/{node}"})

        with nodes, disk.thawed_at_the_end():
            await_finding(nodes[1].bootstrap, "healthy")
            disk.freeze(True)
            create_until_fenced(nodes, 4)
            await_finding(nodes[1].bootstrap, f"{disk.at}/3 of controller 3 hangs")
            await_finding(nodes[1].bootstrap, f"{disk.at}/4 of broker 4 hangs")

            disk.freeze(False)
            wait_for(lambda: "hangs" not in health(nodes[1].bootstrap, status=None), "the disk to answer", TIMEOUT)
            disk.fill()
            await_finding(nodes[1].bootstrap, f"{disk.at}/3 of controller 3 is full")
            await_finding(nodes[1].bootstrap, f"{disk.at}/4 of broker 4 is full")


def create_until_fenced(nodes: Nodes, broker: int) -> None:
    """A broker waits for the disk only when the metadata changes."""

    def is_fenced() -> bool:
        nodes[1].ask("CreateTopics", 7, topics=[{"name": "t", "numPartitions": 1, "replicationFactor": 1}], timeoutMs=1000)
        return broker not in (nodes[1].brokers() or {broker})

    wait_for(is_fenced, f"broker {broker} to be fenced", TIMEOUT)


@case(seconds=400, needs=())
def it_holds_every_replica() -> None:
    """As when a storage network stalls. The brokers make way for each other, and the partition comes back unaided."""
    with Disk() as disk:
        nodes = Nodes(BOTH, BOTH, BOTH, min_insync_replicas=2, **SETTINGS)
        for node in nodes.all:
            node.format({"log.dirs": f"{disk.at}/{node.id}", "metadata.log.dir": f"{node.folder}/own", "min.insync.replicas": 2, **SETTINGS})

        with nodes, disk.thawed_at_the_end():
            with connect(nodes[1]) as one:
                create(one, "t", [[1, 2, 3]])
                await_produce(one, "t", b"before")

            disk.freeze(True)
            wait_for(lambda: all(node.says("hangs") for node in nodes.all) and len(state(nodes, "t")[1]) < 2, "the hang", TIMEOUT)
            disk.freeze(False)
            wait_for(lambda: state(nodes, "t")[1] == {1, 2, 3}, "all to be in sync", TIMEOUT)
            with connect(nodes[state(nodes, "t")[0]]) as leader:
                await_produce(leader, "t", b"after")
                equal(values(leader, "t"), [b"before", b"after"], "the records")


if __name__ == "__main__":
    main()
