#!/usr/bin/env python3
"""Mirrors with tiered storage: a standby that tiers, the way back, and truncations that reach into the store."""

import contextlib
import glob
import os
import pathlib
import re
import tempfile

from lib import records, tiering
from lib.case import case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.tiering import Partition, configure, start, stop, value_of
from link_cli import TARGET_ID, as_json, command, states

QUICK_ELECTIONS = {"broker_session_timeout_ms": 6000, "broker_heartbeat_interval_ms": 300}


@contextlib.contextmanager
def two_clusters(main_nodes=1):
    """Both use one store."""
    with tempfile.TemporaryDirectory(prefix="ottla-store-") as store:
        values = tiering.settings(f"file://{store}", **QUICK_ELECTIONS)
        with Nodes(*[BOTH] * main_nodes, **values) as source, Nodes(BOTH, cluster_id=TARGET_ID, **values) as target:
            source.store = target.store = store
            yield source, target


def link(source, target, end):
    """Returns the mirror of t, once it has that end."""
    command(target[1], "link", "create", "dr", "--from", source[1].bootstrap)
    mirror = Partition.existing(target)
    wait_for(lambda: mirror.offset(-1) == end, "the first copy", 120)
    return mirror


def write(partition, tag, count):
    values = [b"%-400s" % (b"%s %d" % (tag, i)) for i in range(count)]
    for value in values:
        partition.produce(records.batch([value]))
    return values


def comes_to_have(partition, values):
    wait_for(lambda: partition.offset(-1) == len(values), f"the end {len(values)}", 120)
    equal(partition.read(), dict(enumerate(values)), "what a consumer reads")


def stored_bytes(partition):
    """Of all segments of this cluster's topic."""
    found = b""
    for path in glob.glob(os.path.join(partition.nodes.store, partition.folder(), "0", "*.log")):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:
            found += f.read()
    return found


@case(needs=(), seconds=300)
def a_standby_tiers_its_mirrors():
    with two_clusters() as (source, target):
        original = Partition(source)
        equal(source.create(source[1], "plain", 1, 1), 0, "creating a plain topic")
        mirror = link(source, target, 0)
        equal(configure(target[1], "t", internal_segment_bytes=1024), 0, "small segments")
        for end in range(1, 10):
            original.write(1)
            wait_for(lambda end=end: mirror.offset(-1) == end, "the record", 60)
        mirror.wait_until(localStartOffset=8, problem=None)
        comes_to_have(mirror, [value_of(offset) for offset in range(9)])
        equal(Partition.existing(target, "plain").tier(), {}, "the tier of a plain topic's mirror")

        # Its start follows the source's, and its local retention gives way to a shorter total one.
        equal(configure(target[1], "t", local_retention_ms=10**9), 0, "a local retention")
        equal(configure(source[1], "t", retention_ms=10**8), 0, "a shorter total one")
        wait_for(lambda: re.search(r"\b100000000\b", command(target[1], "config", "describe", "topic", "t").stdout), "it to arrive", 60)
        original.delete_records(4)
        mirror.wait_until(remoteSegments=2, problem=None)
        equal(mirror.start(), 4, "the mirror's start")

        command(target[1], "link", "promote", "dr")
        mirror.write(4)
        mirror.wait_until(localStartOffset=12, problem=None)
        equal(mirror.read(), {offset: value_of(offset) for offset in range(4, 13)}, "the promoted topic")


@case(needs=(), seconds=300)
def a_running_link_with_a_tiered_topic_is_reversed():
    with two_clusters() as (source, target):
        original = Partition(source)
        values = write(original, b"common", 7)
        original.wait_until(localStartOffset=6)
        mirror = link(source, target, 7)

        command(target[1], "link", "reverse", "dr")
        values += write(mirror, b"standby", 3)
        comes_to_have(original, values)

        command(source[1], "link", "reverse", "dr")
        values += write(original, b"back", 3)
        for partition in (mirror, original):
            comes_to_have(partition, values)


@case(needs=(), seconds=400)
def the_cut_of_a_fail_back_lies_in_the_store():
    with two_clusters(3) as (source, target):
        original = Partition(source, replicas=(1, 2, 3))
        values = write(original, b"common", 7)
        mirror = link(source, target, 7)
        command(target[1], "link", "failover", "dr")
        values += write(mirror, b"standby", 8)

        write(original, b"lost", 6)
        for node in source.all:
            original.wait_until(node, localStartOffset=12)
        kept = tiering.objects(source.store, original.folder().rpartition("-")[0])
        kept = [path for path in kept if original.folder() in path and int(os.path.basename(path)[:20]) < 6]
        equal(len(kept), 9, "the objects below the cut")

        # This replica misses the truncation.
        absent = next(node for node in source.all[1:] if node is not original.leader())
        stop(absent)
        equal(as_json(target[1], "link", "reverse", "dr", "--yes")["topics"][0]["cut"], 6, "the records that are cut")
        wait_for(lambda: states(source[1]) == {"t": "following"}, "the old source to follow", 120)
        comes_to_have(original, values)
        check(b"lost" not in stored_bytes(original), "the store still has records that were cut")
        check(all(map(os.path.exists, kept)), "segments below the cut were deleted")
        cuts = [path for node in source.all for path in pathlib.Path(node.data).glob(".ottla-cut-*")]
        saved = b"".join(path.read_bytes() for path in cuts)
        equal([i for i in range(6) if b"lost %d" % i not in saved], [], "the cut records that are not put aside")

        start(absent)
        source.in_sync(source[1], "t", 3)
        for node in source.all:
            wait_for(lambda node=node: original.read(node) == dict(enumerate(values)), f"node {node.id} to serve the new records", 60)


@case(needs=(), seconds=300)
def the_source_writes_other_records_in_the_same_epoch():
    """No epoch tells the mirror's remote records from the source's, and the difference begins far below its local start."""
    with tempfile.TemporaryDirectory(prefix="ottla-store-") as store, Nodes(BOTH) as source:
        with Nodes(BOTH, cluster_id=TARGET_ID, **tiering.settings(f"file://{store}")) as target:
            target.store, node = store, source[1]
            equal(source.create(node, "t", 1, 1), 0, "creating the topic")
            original = Partition.existing(source)
            values = write(original, b"common", 3)
            stop(node)
            snapshot = tiering.take_snapshot(node)
            start(node)
            source.complete()

            mirror = link(source, target, 3)
            equal(configure(target[1], "t", **{**tiering.TIERED, "retention.ms": 604800000}), 0, "tiering the mirror")
            for end in range(4, 13):
                write(original, b"lost", 1)
                wait_for(lambda end=end: mirror.offset(-1) == end, "the record", 60)
            wait_for(lambda: mirror.tier().get("localStartOffset", 0) >= 10, "the records to leave the disk", 60)

            command(target[1], "link", "pause", "dr")
            stop(node)
            tiering.restore_snapshot(node, snapshot)
            start(node)
            source.complete()
            values += write(original, b"other", 12)
            command(target[1], "link", "resume", "dr")
            wait_for(lambda: states(target[1]) == {"t": "stopped"}, "the mirror to stop", 60)

            command(target[1], "link", "resume", "dr", "--yes")
            comes_to_have(mirror, values)
            check(b"lost" not in stored_bytes(mirror), "the store still has records that were cut")


main()
