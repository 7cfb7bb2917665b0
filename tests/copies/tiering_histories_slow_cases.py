#!/usr/bin/env python3
"""Tiered storage has two histories of a partition with the same leader epochs, because the controller has come back from a snapshot."""

import contextlib
import json
import os
import pathlib
import shutil
import tempfile

from lib import records, tiering
from lib.case import case, check, equal, main, wait_for
from lib.nodes import Nodes
from lib.tiering import METADATA, Partition, configure, objects, restore_snapshot, start, stop, take_snapshot, tiered, value_of
from link_cli import command

FORK = 3  # the first offset that the histories do not share
ONE_SHARD = {"rlmm_config_remote_log_metadata_topic_num_partitions": 1}
DAY_MS = 86_400_000


def live_value(offset):
    return value_of(offset) if offset < FORK else b"%-400s" % (b"live %d" % offset)


def write_live(p, end):
    for offset in range(p.offset(-1), end):
        p.produce(records.batch([live_value(offset)]))


def check_live(p, end, node=None):
    wait_for(lambda: p.offset(-1) >= 0, "the leader to serve", 60)
    equal({o: v.strip() for o, v in p.read(node).items()}, {o: live_value(o).strip() for o in range(end)}, f"the records of {p.topic}")


def restart(node):
    stop(node)
    start(node)


@contextlib.contextmanager
def store_away(nodes):
    """A leader then takes writes without knowing of the store's records."""
    os.rename(nodes.store, f"{nodes.store}-away")
    yield
    os.rename(f"{nodes.store}-away", nodes.store)


def begin(nodes, **options):
    """Returns a partition with the records that both histories share."""
    p = Partition(nodes, **options)
    p.write(FORK)
    for number in options.get("replicas", (1,)):
        p.wait_until(nodes[number], localStartOffset=FORK - 1, problem=None)
    return p


def fork(nodes, dead_end, live_end, restarts=0, dead_ms=None, **options):
    """Returns the partition, and a snapshot of the dead history. The node is stopped, and has not copied its live records yet."""
    node, p = nodes[1], begin(nodes, **options)
    stop(node)
    shared = take_snapshot(node)
    start(node)
    for _ in range(restarts):
        wait_for(p.leader, "the leader to serve", 60)
        p.write(1)
        restart(node)
    wait_for(p.leader, "the leader to serve", 60)
    p.write(dead_end - FORK - restarts, now=dead_ms)
    p.wait_until(localStartOffset=dead_end - 1, problem=None)
    stop(node)
    dead = take_snapshot(node)

    restore_snapshot(node, shared)
    with store_away(nodes):
        start(node)
        wait_for(p.leader, "the leader to serve", 60)
        write_live(p, live_end)
        stop(node)
    return p, dead


def take_metadata(node, snapshot):
    """As if a replica that was not restored had become the leader of __remote_log_metadata."""
    shutil.rmtree(os.path.join(node.data, f"{METADATA}-0"))
    shutil.copytree(os.path.join(snapshot, f"{METADATA}-0"), os.path.join(node.data, f"{METADATA}-0"))


def await_report(node):
    def is_reported():
        said = command(node, "cluster", "health", "--json", status=None).stdout
        return any("other records than t:0" in finding["problem"] for finding in json.loads(said or "[]"))

    wait_for(is_reported, "health to name the other history", 60, 0.3)


@contextlib.contextmanager
def two_brokers(**more):
    """Node 3 is the controller."""
    with tempfile.TemporaryDirectory(prefix="ottla-store-") as folder:
        store = os.path.join(folder, "store")
        settings = tiering.settings(f"file://{store}", **ONE_SHARD, broker_heartbeat_interval_ms=300, **more)
        with Nodes("broker", "broker", "controller", **settings) as nodes:
            nodes.store = store
            yield nodes


@case(needs=(), seconds=400)
def a_returning_follower_lists_no_segment_of_its_dead_history():
    """Its log relies on segments that the restored metadata does not list."""
    with two_brokers() as nodes:
        leader, follower, controller = nodes.all
        p = begin(nodes, replicas=(1, 2))
        nodes.in_sync(leader, METADATA, 2)
        for node in (follower, leader, controller):
            stop(node)
        snapshots = {node: take_snapshot(node) for node in (controller, leader)}

        for node in (controller, leader):
            start(node)
        wait_for(p.leader, "the leader to serve", 60)
        p.write(8)
        start(follower)
        nodes.in_sync(leader, "t", 2)
        p.wait_until(follower, localStartOffset=10, problem=None)
        for node in (follower, leader, controller):
            stop(node)

        with store_away(nodes):
            for node, snapshot in snapshots.items():
                restore_snapshot(node, snapshot)
                start(node)
            wait_for(p.leader, "the leader to serve", 60)
            equal(configure(leader, "t", remote_log_copy_disable="true", local_retention_bytes=-2), 0, "keeping the records local")
            write_live(p, 11)

        shutil.rmtree(os.path.join(follower.data, "__cluster_metadata-0"))
        start(follower)
        nodes.in_sync(leader, "t", 2)
        equal(configure(leader, "t", remote_log_copy_disable="false", local_retention_bytes=1), 0, "copying again")
        for node in (leader, follower):
            p.wait_until(node, localStartOffset=10, problem=None)
            check_live(p, 11, node)


@case(needs=(), seconds=300)
def a_follower_says_that_it_waits_for_the_leader_to_list_segments():
    """The leader misses none, because it has all records on its disk."""
    with two_brokers(log_local_retention_bytes=(-2, 1, -2)) as nodes:
        leader, follower, _ = nodes.all
        p = Partition(nodes, replicas=(1, 2), local_retention_bytes=-2)
        command(leader, "config", "unset", "topic", "t", "local.retention.bytes")
        p.write(5)
        p.wait_until(follower, localStartOffset=4, problem=None)

        equal(configure(leader, "t", remote_log_copy_disable="true"), 0, "copying no more")
        tiering.delete_topic(leader, METADATA)
        p.wait_for_problem("until the leader has listed or copied those again", follower)
        equal(configure(leader, "t", remote_log_copy_disable="false"), 0, "copying again")
        p.wait_until(follower, remoteSegments=2, problem=None)
        equal(p.read(follower), {offset: value_of(offset) for offset in range(5)}, "the records")


@case(needs=(), seconds=300)
def listed_segments_of_a_dead_history_are_no_copies():
    with tiered(**ONE_SHARD) as nodes:
        node, (p, dead) = nodes[1], fork(nodes, dead_end=11, live_end=9)
        before = objects(nodes.store)
        take_metadata(node, dead)
        start(node)
        p.wait_until(localStartOffset=8, problem=None)
        check_live(p, 9)
        await_report(node)
        check(set(before) < set(objects(nodes.store)), "objects were deleted")


@case(needs=(), seconds=300)
def the_age_of_a_dead_history_expires_no_live_record():
    with tiered(**ONE_SHARD) as nodes:
        node, (p, dead) = nodes[1], fork(nodes, dead_end=11, live_end=11, dead_ms=1000)
        take_metadata(node, dead)
        start(node)
        p.wait_until(localStartOffset=10, problem=None)
        p.delete_records(4)
        equal(configure(node, "t", retention_ms=DAY_MS), 0, "a retention")
        write_live(p, 15)
        p.wait_until(localStartOffset=14, problem=None)
        equal(p.start(), 4, "the log start")


@case(needs=(), seconds=300)
def a_segment_that_is_listed_without_tags_is_judged_by_its_manifest():
    """Earlier versions list segments again in that way."""
    with tiered(**ONE_SHARD) as nodes:
        node, (p, dead) = nodes[1], fork(nodes, dead_end=11, live_end=11)
        live = take_snapshot(node)
        manifests = {path: path.read_text() for path in pathlib.Path(nodes.store).rglob("*.rsm-manifest")}
        for path, text in manifests.items():
            path.write_text(text.replace("ottlaHistory", "unknown"))

        # The dead log, with metadata that has lost its segments.
        restore_snapshot(node, live)
        shutil.rmtree(os.path.join(node.data, "t-0"))
        shutil.copytree(os.path.join(dead, "t-0"), os.path.join(node.data, "t-0"))
        start(node)
        p.wait_until(remoteSegments=5, problem=None)
        stop(node)
        relisted = take_snapshot(node)

        for path, text in manifests.items():
            path.write_text(text)
        restore_snapshot(node, live)
        take_metadata(node, relisted)
        start(node)
        wait_for(lambda: p.tier().get("localStartOffset") == 10 or "other records" in (p.tier().get("problem") or ""), "the broker to act", 60)
        check_live(p, 11)

        # The way out that the problem names.
        p.delete_records(10)
        write_live(p, 13)
        p.wait_until(localStartOffset=12, problem=None)


def fork_and_copy(nodes, dead_end, restarts):
    """The store has the live history up to offset 8. Returns the partition, and a snapshot in which it ends at offset 5."""
    node, (p, _) = nodes[1], fork(nodes, dead_end, live_end=5, restarts=restarts)
    snapshot = take_snapshot(node)
    start(node)
    wait_for(p.leader, "the leader to serve", 60)
    write_live(p, 9)
    p.wait_until(localStartOffset=8, problem=None)
    stop(node)
    return p, snapshot


@case(needs=(), seconds=300)
def a_log_goes_on_after_its_own_history_though_a_dead_one_has_later_epochs():
    with tiered(**ONE_SHARD) as nodes:
        p, snapshot = fork_and_copy(nodes, dead_end=7, restarts=3)
        restore_snapshot(nodes[1], snapshot)
        start(nodes[1])
        check_live(p, 8)


@case(needs=(), seconds=300)
def a_log_goes_on_after_its_own_history_though_a_dead_one_is_longer():
    with tiered(**ONE_SHARD) as nodes:
        p, snapshot = fork_and_copy(nodes, dead_end=13, restarts=0)
        restore_snapshot(nodes[1], snapshot)
        start(nodes[1])
        check_live(p, 8)
        await_report(nodes[1])


@case(needs=(), seconds=300)
def a_lost_log_goes_on_after_the_history_that_the_metadata_lists():
    with tiered(**ONE_SHARD) as nodes:
        node, (p, _) = nodes[1], fork_and_copy(nodes, dead_end=13, restarts=3)
        shutil.rmtree(os.path.join(node.data, "t-0"))
        start(node)
        wait_for(lambda: command(node, "cluster", "elect", "--unclean", "t:0", status=None).returncode == 0, "the loss to be accepted", 60, 0.5)
        wait_for(p.leader, "the leader to serve", 60)
        write_live(p, 10)
        equal(p.read(), {offset: live_value(offset) for offset in range(10) if offset != 8}, "the records")


main()
