"""The parts of bench/copies that measure links. Records have 1,000 bytes, in batches of 16 KiB."""

import contextlib
import os
import random
import socket
import statistics
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from copies_nodes import MIB, RECORDS, Node, peak_mib, rounds
from lib import bound, records, wire
from lib.broker import ottla_binary, reference
from lib.case import check, equal, processor_seconds, run, wait_for
from lib.line import Line
from lib.mirrors import STRANGER_ID, TARGET_ID, far_listener
from lib.web import Web
from turns import show_pairs

PARTITIONS, ROUND_TRIP = 4, 0.1
STEADY_MIB_S = 50
# Those of connect-mirror-maker.sh.
JVM_OPTIONS = ["-Xms256M", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]


def link(target: Node, address: str, *options: str) -> None:
    run([ottla_binary(), "link", "create", "bench", "--from", address, *options, "-b", target.bootstrap])


def wait_for_topic(target: Node, topic: str, partitions: int) -> None:
    wait_for(lambda: target.records(topic, partitions) is not None, f"the copy of {topic}", 120)


# ---- processor time ----


class Copy(NamedTuple):
    topic: str
    reader: Node  # where its end can be seen
    pids: list[int]  # the processes of the receiving side


@contextlib.contextmanager
def mirror_maker(source: Node, target: Node, topic: str) -> Iterator[int]:
    """With its defaults, so at least once. Gives its process id."""
    values = {
        "clusters": "a, b",
        "a.bootstrap.servers": source.bootstrap,
        "b.bootstrap.servers": target.bootstrap,
        "a->b.enabled": "true",
        "a->b.topics": topic,
        "b->a.emit.heartbeats.enabled": "false",
        "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
        "plugin.discovery": "service_load",
        "replication.factor": 1,
        **{f"{own}.topic.replication.factor": 1 for own in ("offset-syncs", "checkpoints", "heartbeats")},
        **{f"{own}.storage.replication.factor": 1 for own in ("offset", "config", "status")},
    }
    path = reference.write_properties(os.path.join(target.folder, "mirror-maker"), values)
    command = reference.java("org.apache.kafka.connect.mirror.MirrorMaker", path, options=JVM_OPTIONS, heap="2g", version=reference.PREVIOUS)
    process = bound.popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        yield process.pid
    finally:
        process.kill()
        process.wait()


def start_copies(stack: contextlib.ExitStack, source: Node) -> dict[str, Copy]:
    follower, target, other = (stack.enter_context(Node()) for _ in range(3))
    voters = f"1@127.0.0.1:{source.controller_port}"
    follower.begin({"node.id": 2, "process.roles": "broker", "listeners": f"PLAINTEXT://{follower.bootstrap}", "controller.quorum.voters": voters})
    wait_for(lambda: len(source.registered()) == 2, "the follower")

    source.create("followed", PARTITIONS, (1, 2))
    for topic in ("alone", "linked", "made"):
        source.create(topic, PARTITIONS)
    link(target.begin(cluster_id=TARGET_ID), source.bootstrap, "--topics", "linked")
    copies = {"a follower": Copy("followed", source, [follower.process.pid]), "a link": Copy("linked", target, [target.process.pid])}

    try:
        pid = stack.enter_context(mirror_maker(source, other.begin(cluster_id=STRANGER_ID), "made"))
        copies["MirrorMaker 2"] = Copy("made", other, [pid, other.process.pid])
    except reference.Unavailable as why:
        print(f"MirrorMaker 2 is left out: {why}")

    for copy in copies.values():
        wait_for_topic(copy.reader, copy.topic, PARTITIONS)
    return copies


def produce_and_copy(source: Node, copy: Copy, words: str) -> tuple[float, float]:
    """Processor ms for each GiB: of the source, and of the receiving side."""
    pids = [source.process.pid, *copy.pids]
    before = [processor_seconds(pid) for pid in pids]

    produced = source.load(copy.topic, f"produce -n {PARTITIONS} -c {PARTITIONS} {RECORDS} -a 1 {words}")
    end = source.records(copy.topic, PARTITIONS)
    wait_for(lambda: copy.reader.records(copy.topic, PARTITIONS) == end, f"the copy of {copy.topic}", 120)

    gib = produced["mib_s"] * produced["elapsed_s"] / 1024
    spent = [(processor_seconds(pid) - then) * 1000 / gib for pid, then in zip(pids, before, strict=True)]
    return spent[0], sum(spent[1:])


def processor_time(quick: bool) -> None:
    mib = 8 if quick else 128
    loads = {"at full speed": f"-d 600 -m {mib}", f"at {STEADY_MIB_S} MiB/s": f"-r {STEADY_MIB_S * 64} -d {mib / 2 / STEADY_MIB_S}"}
    figures: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))

    with contextlib.ExitStack() as stack:
        source = stack.enter_context(Node()).begin()
        copies = start_copies(stack, source)
        for copy in copies.values():  # above all for the JVM's compiler
            produce_and_copy(source, copy, f"-d 600 -m {2 * mib}")

        for _ in rounds(45, 2 if quick else 7):
            for pace, words in loads.items():
                alone, _ = produce_and_copy(source, Copy("alone", source, []), words)
                for name, copy in copies.items():
                    sending, receiving = produce_and_copy(source, copy, words)
                    figures[f"{pace}: the receiving side"][name].append(receiving)
                    figures[f"{pace}: with what the source takes more than without a copy"][name].append(receiving + max(sending - alone, 0))
        memory = {name: sum(map(peak_mib, copy.pids)) for name, copy in copies.items()}

    for what, variants in figures.items():
        show_pairs(f"ms of a processor per GiB, {what}", variants)
        if "MirrorMaker 2" in variants:
            print(f"  a link takes {statistics.median(variants['a link']) / statistics.median(variants['MirrorMaker 2']):.1%} of MirrorMaker 2's")
    print("  goals: at most 1.3 times a follower's, and 10% of MirrorMaker 2's")
    print("MiB at the peak on the receiving side:", ", ".join(f"{name} {mib:.0f}" for name, mib in memory.items()), flush=True)


# ---- lag ----


def send_times(source: Node, topic: str, count: int) -> None:
    """About 100 records a second, at random moments. Each has the time at which it was sent."""
    with wire.Connection(source.bootstrap) as connection:
        for _ in range(count):
            time.sleep(random.expovariate(100))
            data = [{"name": topic, "partitionData": [{"index": 0, "records": records.batch([b"%f" % time.monotonic()])}]}]
            equal(wire.errors_in(connection.call("Produce", 7, transactionalId=None, acks=-1, timeoutMs=9000, topicData=data)), {0}, "a produce")


def show_delays(what: str, source: Node, reader: Node, count: int) -> None:
    start = source.records("ticks", 1) or 0
    delays: list[float] = []
    wait_for(lambda: reader.records("ticks", 1) == start, "the mirror to catch up", 60)

    with ThreadPoolExecutor(1) as pool, wire.Connection(reader.bootstrap, seconds=60) as connection:
        sender = pool.submit(send_times, source, "ticks", count)
        while len(delays) < count:
            asked = [{"topic": "ticks", "partitions": [{"partition": 0, "fetchOffset": start + len(delays), "partitionMaxBytes": MIB}]}]
            answer = connection.call("Fetch", 10, maxWaitMs=30000, minBytes=1, topics=asked)["responses"][0]["partitions"][0]
            now = time.monotonic()
            check(answer["records"], f"no record has come: {answer}")
            delays += [(now - float(value)) * 1000 for _, _, value, *_ in records.records_of(answer["records"])]
        sender.result()

    print(f"  {what:44}{statistics.median(delays):8.1f}{statistics.quantiles(delays, n=100)[98]:8.1f}", flush=True)


def plain_transfer(mib: int) -> float:
    """MiB/s of one connection that never waits for an answer: the limit of the program that plays the line."""
    line, piece = Line(ROUND_TRIP), bytearray(MIB)

    def send() -> None:
        with server.accept()[0] as connection:
            for _ in range(mib):
                connection.sendall(piece)

    with socket.create_server(("127.0.0.1", line.behind)) as server, ThreadPoolExecutor(1) as pool:
        pool.submit(send)
        with socket.create_connection(line.listener.getsockname()) as connection:
            connection.recv(1)
            began, buffer = time.monotonic(), bytearray(MIB)
            while connection.recv_into(buffer):
                pass
            return mib / (time.monotonic() - began)


def backlog(source: Node, line: Line, topic: str, partitions: int, mib: int) -> float:
    """MiB/s, from the first records that arrive to the last."""
    source.create(topic, partitions)
    source.load(topic, f"produce -n {partitions} -c {partitions} {RECORDS} -d 600 -m {mib}")
    end = source.records(topic, partitions)

    with Node() as target:
        link(target.begin(cluster_id=TARGET_ID), line.address, "--topics", topic)
        wait_for(lambda: target.records(topic, partitions), "the first records", 60, 0.01)
        began = time.monotonic() - ROUND_TRIP  # when they were asked for
        wait_for(lambda: target.records(topic, partitions) == end, "the last records", 120, 0.02)
        return mib / (time.monotonic() - began)


def lag(quick: bool) -> None:
    count, mib, line = 50 if quick else 400, 8 if quick else 384, Line(ROUND_TRIP)
    with Node() as source:
        source.begin(far_listener(source.bootstrap, f"127.0.0.1:{source.controller_port}", line)).create("ticks", 1)

        print("ms from a produce to a consumer, at 100 records a second: median and p99 (goal: a median below 10 ms plus the line's)")
        show_delays("of the source itself", source, source, count)
        for what, address in (("of a mirror", source.bootstrap), (f"of a mirror, with a round trip of {ROUND_TRIP * 1000:.0f} ms", line.address)):
            with Node() as target:
                link(target.begin(cluster_id=TARGET_ID), address)
                show_delays(what, source, target, count)

        print(f"MiB/s of a backlog of {mib} MiB over that line, which limits no TCP window")
        print(f"  {'a plain stream of bytes':44}{plain_transfer(mib):8.0f}")
        for partitions in (1, 16):
            print(f"  {f'a link, partitions: {partitions}':44}{backlog(source, line, f'backlog-{partitions}', partitions, mib):8.0f}", flush=True)


# ---- what else follows ----


def committed(node: Node) -> int | None:
    node.ask("FindCoordinator", 1, key="readers", keyType=0)
    topics = node.ask("OffsetFetch", 5, groupId="readers", topics=[{"name": "orders", "partitionIndexes": [0]}])["topics"]
    return topics[0]["partitions"][0]["committedOffset"] if topics and topics[0]["partitions"] else None


def commit(node: Node, offset: int) -> bool:
    node.ask("FindCoordinator", 1, key="readers", keyType=0)
    topics = [{"name": "orders", "partitions": [{"partitionIndex": 0, "committedOffset": offset}]}]
    return wire.errors_in(node.ask("OffsetCommit", 5, groupId="readers", generationIdOrMemberEpoch=-1, memberId="", topics=topics)) == {0}


def message_limit(node: Node) -> int:
    asked = [{"resourceType": 2, "resourceName": "orders", "configurationKeys": ["max.message.bytes"]}]
    return int(node.ask("DescribeConfigs", 4, resources=asked)["results"][0]["configs"][0]["value"])


def register(registry: Web, number: int) -> int:
    schema = f'{{"type": "record", "name": "R{number}", "fields": []}}'
    status, answer = registry.ask(f"/subjects/s{number}/versions", "POST", {"schema": schema}, {"Content-Type": "application/json"})
    equal(status, 200, f"registering a schema: {answer}")
    return answer["id"]


def make_changes(number: int, source: Node, target: Node, there: Web, here: Web) -> Iterator[tuple[str, Callable[[], bool]]]:
    """Makes one at a time, and gives its name and how to see it at the target."""
    source.create(f"new-{number}", 1)
    yield "a new topic", lambda: target.records(f"new-{number}", 1) is not None

    source.change("CreatePartitions", 3, topics=[{"name": "orders", "count": number + 1, "assignments": None}], timeoutMs=30000)
    yield "a new partition", lambda: target.records("orders", number + 1) is not None

    source.configure("orders", {"max.message.bytes": MIB + number})
    yield "a configuration", lambda: message_limit(target) == MIB + number

    check(commit(source, number), "a commit has failed")
    yield "a commit", lambda: committed(target) == number

    schema_id = register(there, number)
    yield "a schema", lambda: here.ask(f"/schemas/ids/{schema_id}")[0] == 200


def following(quick: bool) -> None:
    delays, quiet = defaultdict(list), ("-X", "ottla.alerts.enable=false")

    def seconds_until(has_arrived: Callable[[], bool], what: str, began: float) -> float:
        wait_for(has_arrived, f"{what} to follow", 60, 0.02)
        return time.monotonic() - began

    with Node() as source, Node() as target, Web(source.begin().bootstrap, *quiet) as there:
        source.create("orders", 1)
        source.load("orders", f"produce -n 1 {RECORDS} -d 600 -m 1")
        wait_for(lambda: commit(source, 0), "the first commit")
        register(there, 0)
        link(target.begin(cluster_id=TARGET_ID), source.bootstrap)
        wait_for(lambda: committed(target) == 0 and target.records("_schemas", 1), "the first copies", 60)

        with Web(target.bootstrap, *quiet) as here, ThreadPoolExecutor(5) as pool:
            for done in rounds(20, 2 if quick else 12):
                time.sleep(random.random() * 2)  # so that changes come at any moment of the link's own rounds
                changes = make_changes(done + 1, source, target, there, here)
                waits = {what: pool.submit(seconds_until, has_arrived, what, time.monotonic()) for what, has_arrived in changes}
                for what, wait in waits.items():
                    delays[what].append(wait.result())

    print("seconds until the target has it: median and most (goal: 5)")
    for what, seconds in delays.items():
        print(f"  {what:24}{statistics.median(seconds):8.2f}{max(seconds):8.2f}", flush=True)
