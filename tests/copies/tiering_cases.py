#!/usr/bin/env python3
"""Copying to tiered storage, and deleting there and here: one node with a folder. remote_read_cases.py reads."""

import glob
import json
import os
import pathlib
import re
import shutil
import subprocess
import time
import urllib.request

from lib import tiering
from lib.broker import free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import Nodes
from lib.tiering import BATCH_BYTES, Partition, configure, events, objects, read_folder, start, stop, tiered

INVALID_CONFIG = 40


def metrics(port):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/metrics") as answer:
        return dict(line.rsplit(" ", 1) for line in answer.read().decode().splitlines() if not line.startswith("#"))


@case(needs=())
def segments_are_copied_and_leave_the_disk():
    port = free_port()
    with tiered(ottla_http_listeners=f"HTTP://127.0.0.1:{port}") as nodes:
        p = Partition(nodes)
        p.write(7)
        p.wait_until(localStartOffset=6, remoteSegments=3, remoteBytes=6 * BATCH_BYTES, copyLagBytes=0, problem=None)
        equal((p.start(), p.local_bases(nodes[1])), (0, [6]), "the log start and the local segments")
        p.check_nothing_lost(nodes[1], lambda: read_folder(nodes.store), 7)

        stored = read_folder(nodes.store)
        names = [re.fullmatch(r"t-[\w-]{22}/0/(\d{20})-[\w-]{22}\.(.*)", name).groups() for name in stored]
        equal(names, [(f"{base:020}", kind) for base in (0, 2, 4) for kind in ("indexes", "log", "rsm-manifest")], "the objects")
        segment = json.loads(list(stored.values())[5])["remoteLogSegmentMetadata"]
        equal((segment["startOffset"], segment["endOffset"], segment["segmentLeaderEpochs"]), (2, 3, {"0": 2}), "a manifest")
        equal([(e.state, e.start, e.end) for e in events(nodes, "t")][:3], [(0, 0, 1), (1, None, None), (0, 2, 3)], "the metadata")

        got = metrics(port)
        for name, value in (("remotecopybytes_total", 6 * BATCH_BYTES), ("remotecopyrequests_total", 3), ("remotecopyerrors_total", 0),
                            ("remotelogsizebytes", 6 * BATCH_BYTES), ("remotecopylagsegments", 0), ("remotelogmetadatacount", 3)):  # fmt: skip
            equal(got[f'kafka_server_brokertopicmetrics_{name}{{topic="t"}}'], str(value), name)

        describe = [ottla_binary(), "topic", "describe", "t", "-b", nodes[1].bootstrap]
        tier = json.loads(run([*describe, "--json"]))[0]["partitions"][0]["tier"]
        equal((tier["localStart"], tier["remoteBytes"], tier["problems"]), (6, 6 * BATCH_BYTES, []), "topic describe")
        check("LOCAL START" in run(describe), "topic describe has no table of tiered storage")


@case(needs=())
def the_log_start_outlives_the_process():
    with tiered() as nodes:
        node, p = nodes[1], Partition(nodes)
        p.write(9)
        p.wait_until(localStartOffset=8)
        node.kill()
        start(node)
        equal(p.start(), 0, "the start after a kill")

        p.delete_records(3)
        p.wait_until(remoteSegments=3)
        stop(node)
        start(node)
        equal(p.start(), 3, "the start after a stop")

        stop(node)
        for name in ("log-start-offset-checkpoint", "t-0/leader-epoch-checkpoint"):
            os.remove(os.path.join(node.data, name))
        start(node)
        equal(p.start(), 3, "the start that only the manifest has")

        stop(node)
        for name in ("log-start-offset-checkpoint", "t-0/leader-epoch-checkpoint", ".ottla-manifest-*"):
            for path in glob.glob(os.path.join(node.data, name)):
                os.remove(path)
        start(node)
        wait_for(lambda: p.start() == 2, "the log to start with its first remote segment")
        p.write(2)
        p.wait_until(localStartOffset=10, problem=None)
        p.check_nothing_lost(node, lambda: read_folder(nodes.store), 11, 2)

        stop(node)
        for path in glob.glob(os.path.join(node.data, ".ottla-manifest-*")):
            os.remove(path)
        with open(os.path.join(node.data, "log-start-offset-checkpoint"), "w", encoding="ascii") as checkpoint:
            checkpoint.write("0\n1\nt 0 90\n")
        start(node)
        p.write(2)
        p.wait_until(localStartOffset=12, problem=None)
        wait_for(lambda: p.start() == 2, "the log to keep its remote segments after a start beyond the end")
        p.check_nothing_lost(node, lambda: read_folder(nodes.store), 13, 2)


@case(needs=())
def retention_counts_each_record_once():
    with tiered() as nodes:
        # KAFKA-20732: all of it is both here and there.
        p = Partition(nodes, retention_bytes=9 * BATCH_BYTES, local_retention_bytes=-2)
        p.write(9)
        p.wait_until(remoteSegments=4, copyLagSegments=0)  # the first also counts a copy that is under way
        stop(nodes[1])
        start(nodes[1])
        p.write(2)
        p.wait_until(remoteSegments=4, localStartOffset=2, copyLagSegments=0)
        equal(p.start(), 2, "the start after two records too many")
        equal([e.state for e in events(nodes, "t") if e.state > 1], [2, 3], "the deletion in the metadata")

        # The active segment expires, too.
        equal(configure(nodes[1], "t", retention_ms=1), 0, "a short retention")
        p.wait_until(remoteSegments=0, localBytes=0)
        equal((p.start(), objects(nodes.store)), (11, []), "the start and the objects")

        # KAFKA-20609
        future = Partition(nodes, "future", local_retention_ms=1, local_retention_bytes=-2)
        future.write(1, now=int(time.time() * 1000) + 1_800_000)
        future.wait_until(localStartOffset=1, remoteSegments=1)


@case(needs=())
def local_retention_does_not_count_deleted_segments():
    """Deleted segments stay on the disk until the next round, which is an hour away here. A failed copy is tried again sooner."""
    with tiered(remote_log_manager_task_interval_ms=3_600_000) as nodes:
        # A file in place of the store keeps the first process from writing to it.
        shutil.rmtree(nodes.store, ignore_errors=True)
        pathlib.Path(nodes.store).touch()
        node, p = nodes[1], Partition(nodes, local_retention_bytes=5 * BATCH_BYTES)
        p.write(9)
        in_the_way = pathlib.Path(nodes.store, p.folder())
        stop(node)

        os.remove(nodes.store)
        os.mkdir(nodes.store)
        in_the_way.touch()
        start(node)
        p.wait_for_problem(nodes.store)
        p.delete_records(2)

        in_the_way.unlink()
        p.wait_until(remoteSegments=3, copyLagSegments=0, localStartOffset=4)
        stop(node)
        equal(p.local_bases(node), [4, 6, 8], "the local segments, which have the five batches of local.retention.bytes")


@case(needs=())
def turning_off_and_deleting():
    with tiered() as nodes:
        node, off, gone = nodes[1], Partition(nodes, "off"), Partition(nodes, "gone")
        for p in (off, gone):
            p.write(5)
            p.wait_until(localStartOffset=4)

        # Another cluster's topic of the same name.
        foreign = os.path.join(nodes.store, "gone-" + "A" * 22, "0", f"{0:020}-{'A' * 22}.rsm-manifest")
        os.makedirs(os.path.dirname(foreign))
        with open(foreign, "w", encoding="ascii") as out:
            out.write("{}")
        tiering.delete_topic(node, "gone")
        wait_for(lambda: objects(nodes.store, "gone") == [foreign], "the objects of the deleted topic to go")

        equal(configure(node, "off", remote_storage_enable="false"), INVALID_CONFIG, "turning off without deleting")
        equal(configure(node, "off", remote_log_copy_disable="true", local_retention_bytes=-2), 0, "turning copies off")
        off.write(2)
        off.wait_until(localBytes=3 * BATCH_BYTES, remoteSegments=2, copyLagSegments=0)

        equal(configure(node, "off", remote_storage_enable="false", remote_log_delete_on_disable="true"), 0, "turning off")
        wait_for(lambda: not objects(nodes.store, "off"), "the objects to go")
        equal(off.start(), 4, "the start without tiering")

        equal(configure(node, "off", remote_storage_enable="true", remote_log_copy_disable="false", local_retention_bytes=1), 0, "on")
        off.wait_until(localStartOffset=6, remoteSegments=1, problem=None)
        equal(off.start(), 4, "the start with tiering again")


@case(needs=())
def odd_topics():
    with tiered(rlmm_config_remote_log_metadata_topic_num_partitions=1) as nodes:
        node, dotted = nodes[1], Partition(nodes, ".dotted", remote_storage_enable=" true")
        equal(configure(node, ".dotted", remote_storage_enable="false"), INVALID_CONFIG, "turning off without deleting")

        # Nothing could find the segments of this one in the store.
        wait_for(lambda: node.partitions(tiering.METADATA), "the metadata topic")
        equal(configure(node, tiering.METADATA, **tiering.TIERED), 0, "tiering the metadata")

        for p in (dotted, Partition(nodes, "x" * 249)):
            p.write(11)
            p.wait_until(localStartOffset=10, problem=None)
        equal(node.ask("DescribeTiers", 0, topics=[tiering.METADATA])["partitions"], [], "the tiers of the metadata")
        equal((len(objects(nodes.store)), len(objects(nodes.store, "_dotted"))), (30, 15), "the objects")


@case(needs=())
def what_a_node_does_not_start_with():
    def refusal(node, *overrides):
        command = [ottla_binary(), "server", node.properties, *(word for o in overrides for word in ("--override", o))]
        got = subprocess.run(command, capture_output=True, timeout=30, check=False)
        check(got.returncode, f"it has started with {overrides}")
        return (got.stdout + got.stderr).decode()

    with tiered() as nodes:
        node, p = nodes[1], Partition(nodes)
        p.write(5)
        p.wait_until(localStartOffset=4)
        node.kill()

        for override, words in (
            ("remote.log.storage.system.enable=false", "topic t has remote.storage.enable=true"),
            ("ottla.remote.storage.url=", "needs ottla.remote.storage.url"),
            ("ottla.remote.storage.url=ftp://x", "ottla.remote.storage.url: "),
            (f"ottla.remote.storage.url=file://{node.data}/remote-1", "is inside a log directory"),
            ("remote.log.metadata.manager.class.name=a.B", "is a Java class"),
            ("rlmm.config.remote.log.metadata.topic.num.partitions=0", "expected a number from 1"),
        ):
            said = refusal(node, override)
            check(words in said, f"{override}: {said}")

        start(node, ottla_remote_storage_url=f"file://{nodes.store} ")
        p.write(2)
        p.wait_until(remoteSegments=3, problem=None)
        equal(p.start(), 0, "the start after all that")

    with Nodes(tiering.BOTH) as nodes:
        equal(nodes[1].ask("DescribeTiers", 0, topics=None)["partitions"], [], "tiers without tiered storage")
        equal(nodes[1].partitions(tiering.METADATA), [], "the metadata topic without tiered storage")


main()
