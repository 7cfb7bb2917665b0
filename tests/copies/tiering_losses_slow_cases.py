#!/usr/bin/env python3
"""Tiered storage after a disk was lost or has come back from a snapshot: the controller's, a broker's, or all."""

import contextlib
import glob
import json
import os
import pathlib
import re
import shlex
import shutil
import sys
import tempfile
from unittest import mock

from lib import records, tiering, wire
from lib.broker import free_port
from lib.case import ROOT, case, check, equal, main, run, wait_for
from lib.mirrors import Side, history_of
from lib.nodes import BOTH, Nodes
from lib.tiering import BATCH_BYTES, Partition, configure, objects, restore_snapshot, start, stop, take_snapshot, tiered, value_of
from link_cli import command

sys.path.insert(0, os.path.join(ROOT, "tests", "cluster"))
import released  # noqa: E402

NOT_LEADER, REQUEST_TIMED_OUT, INVALID_CONFIG = 6, 7, 40
QUICK_ELECTIONS = {"broker_session_timeout_ms": 6000, "broker_heartbeat_interval_ms": 300}
OFF = {"remote_storage_enable": "false", "remote_log_delete_on_disable": "true"}


@contextlib.contextmanager
def with_controller(brokers=1, **more):
    """The last node is the only controller."""
    with tempfile.TemporaryDirectory(prefix="ottla-store-") as folder:
        store = os.path.join(folder, "store")
        with Nodes(*["broker"] * brokers, "controller", **tiering.settings(f"file://{store}", **QUICK_ELECTIONS, **more)) as nodes:
            nodes.store = store
            yield nodes


@contextlib.contextmanager
def stopped(nodes, *some):
    """Stops these nodes, or all, for a while."""
    some = some or nodes.all
    for node in some:
        stop(node)
    yield
    for node in some:
        start(node)
    nodes.complete(120)


@contextlib.contextmanager
def store_away(nodes):
    """As a disk that is not mounted."""
    os.rename(nodes.store, f"{nodes.store}-away")
    yield
    check(not os.path.exists(nodes.store), "a new store was made in the place of the missing one")
    os.rename(f"{nodes.store}-away", nodes.store)


def snapshot_of_controller(nodes):
    with stopped(nodes):
        return take_snapshot(nodes.all[-1])


def restore_controller(nodes, snapshot):
    """As the manual says: the brokers fetch the metadata anew."""
    with stopped(nodes):
        restore_snapshot(nodes.all[-1], snapshot)
        for broker in nodes.all[:-1]:
            shutil.rmtree(os.path.join(broker.data, "__cluster_metadata-0"))


def findings(nodes, cause):
    said = command(nodes[1], "cluster", "health", "--json", status=None).stdout
    return [finding for finding in json.loads(said or "[]") if finding["cause"] == cause]


def await_finding(nodes, cause, saying):
    return wait_for(lambda: next((f for f in findings(nodes, cause) if saying in f["problem"]), None), f"{cause}: {saying}", 60, 0.3)


def await_no_finding(nodes, cause):
    wait_for(lambda: not findings(nodes, cause), f"{cause} to end", 60, 0.3)


def follow(nodes, finding):
    command(nodes[1], *shlex.split(finding["mend"], comments=True)[1:])


def filled(nodes, topic="t", count=9, **options):
    """All but its last record are only in the store."""
    p = Partition(nodes, topic, **options)
    p.write(count)
    for number in options.get("replicas", (1,)):
        p.wait_until(nodes[number], localStartOffset=count - 1, problem=None)
    return p


def await_deletions(nodes):
    """Waits until the cluster has deleted what it is going to: it has then deleted the objects of a later topic."""
    filled(nodes, "later", 3)
    tiering.delete_topic(nodes[1], "later")
    wait_for(lambda: not objects(nodes.store, "later"), "the objects of a deleted topic to go", 60)


def has_records(p, offsets):
    wait_for(lambda: (p.start(), p.offset(-1)) == (offsets.start, offsets.stop), f"{p.topic} to have {offsets}", 60)
    equal(p.read(), {offset: value_of(offset) for offset in offsets}, f"the records of {p.topic}")


def try_write(node, topic="t", index=0):
    data = [{"name": topic, "partitionData": [{"index": index, "records": records.batch([b"%-400s" % b"other"])}]}]
    return node.ask("Produce", 9, transactionalId=None, acks=-1, timeoutMs=10000, topicData=data)["responses"][0]["partitionResponses"][0]


# ---- the controller has gone back ----


@case(needs=(), seconds=300)
def a_restored_controller_has_forgotten_a_topic():
    with with_controller() as nodes:
        filled(nodes, "old", 3)
        snapshot = snapshot_of_controller(nodes)
        folder = filled(nodes).folder()
        before = objects(nodes.store, "t")

        restore_controller(nodes, snapshot)
        await_deletions(nodes)
        equal(objects(nodes.store, "t"), before, "the objects")

        # The broker has put the local part aside, and takes it back.
        follow(nodes, await_finding(nodes, "TierForgotten", "a topic t that the cluster has forgotten"))
        p = Partition.existing(nodes)
        has_records(p, range(9))
        await_no_finding(nodes, "TierForgotten")

        recover = ("topic", "create", "again", "-c", "remote.storage.enable=true", "-c")
        check("exists" in command(nodes[1], *recover, f"ottla.remote.storage.recover={folder}", status=1).stderr, "a second topic got the id")
        check("expects" in command(nodes[1], *recover, "ottla.remote.storage.recover=../t", status=1).stderr, "any folder is taken")
        equal(configure(nodes[1], "old", ottla_remote_storage_recover=folder), INVALID_CONFIG, "the key for a topic that exists")

        tiering.delete_topic(nodes[1], "t")
        wait_for(lambda: not glob.glob(f"{nodes.store}/**/{folder}", recursive=True), "its objects and stamps to go", 60)
        check("deleted" in command(nodes[1], *recover, f"ottla.remote.storage.recover={folder}", status=1).stderr, "a deleted topic is back")


@case(needs=(), seconds=300)
def a_restored_controller_has_forgotten_a_longer_retention():
    with with_controller() as nodes:
        p = filled(nodes, count=3, retention_bytes=4 * BATCH_BYTES)
        snapshot = snapshot_of_controller(nodes)
        equal(configure(nodes[1], "t", retention_bytes=100 * BATCH_BYTES), 0, "raising the retention")
        p.write(8)
        p.wait_until(localStartOffset=10, problem=None)

        restore_controller(nodes, snapshot)
        await_deletions(nodes)
        has_records(p, range(11))

        follow(nodes, await_finding(nodes, "TierForgotten", "t has a shorter retention"))
        await_no_finding(nodes, "TierForgotten")
        equal(configure(nodes[1], "t", retention_bytes=4 * BATCH_BYTES), 0, "shortening it on purpose")
        p.wait_until(remoteSegments=2, problem=None)
        equal((p.start(), findings(nodes, "TierForgotten")), (6, []), "the start and the findings")


@case(needs=(), seconds=300)
def a_default_retention_is_shortened_on_purpose():
    """In the metadata or in the file, and in either case just before a restart."""
    with tiered() as nodes:
        node, p = nodes[1], filled(nodes)
        with stopped(nodes), open(node.properties, "a", encoding="utf-8") as out:
            out.write(f"\nlog.retention.bytes={7 * BATCH_BYTES}\n")
        wait_for(lambda: p.start() == 2, "the file's retention to apply", 60)

        with store_away(nodes):
            equal(configure(node, "", kind=4, log_retention_bytes=3 * BATCH_BYTES), 0, "a default for all brokers")
            node.kill()
        start(node)
        p.wait_until(remoteSegments=1, problem=None)
        equal((p.start(), findings(nodes, "TierForgotten")), (6, []), "the start and the findings")
        check("decided" not in command(node, "config", "describe", "broker", "default").stdout, "a decision is shown as a setting")


@case(needs=(), seconds=300)
def a_broker_shortens_the_default_retention_for_itself():
    with tiered() as nodes:
        equal(configure(nodes[1], "", kind=4, log_retention_bytes=100 * BATCH_BYTES), 0, "a default for all brokers")
        p = filled(nodes)
        equal(configure(nodes[1], "1", kind=4, log_retention_bytes=3 * BATCH_BYTES), 0, "the broker's own")
        wait_for(lambda: p.start() == 6 or findings(nodes, "TierForgotten"), "the broker to act", 60, 0.3)
        equal((p.start(), findings(nodes, "TierForgotten")), (6, []), "the start and the findings")


def check_shorter_retention_applies(nodes, p):
    equal(configure(nodes[1], p.topic, remote_storage_enable="true"), 0, "turning on")
    p.write(8)
    wait_for(lambda: p.start() == 8 or findings(nodes, "TierForgotten"), "the broker to act", 60, 0.3)
    equal((p.start(), findings(nodes, "TierForgotten")), (8, []), "the start and the findings")


@case(needs=(), seconds=300)
def the_retention_is_shortened_while_tiering_is_off():
    with tiered() as nodes:
        p = filled(nodes, count=3)
        equal(configure(nodes[1], "t", retention_bytes=3 * BATCH_BYTES, **OFF), 0, "turning off")
        wait_for(lambda: not objects(nodes.store), "the objects to go", 60)
        check_shorter_retention_applies(nodes, p)


@case(needs=(), seconds=300)
def tiering_is_turned_on_when_the_controller_no_longer_knows_why_it_was_off():
    """A snapshot stands in for the two weeks after which it drops that note."""
    with tiered() as nodes:
        p = Partition(nodes, remote_storage_enable="false", retention_bytes=3 * BATCH_BYTES)
        p.write(3)
        with stopped(nodes):
            snapshot = take_snapshot(nodes[1])
        equal(configure(nodes[1], "t", remote_storage_enable="true", retention_bytes=-1), 0, "turning on")
        p.wait_until(localStartOffset=2, problem=None)
        equal(configure(nodes[1], "t", **OFF), 0, "turning off")
        wait_for(lambda: not objects(nodes.store), "the objects to go", 60)

        with stopped(nodes):
            restore_snapshot(nodes[1], snapshot)
        check_shorter_retention_applies(nodes, p)


def forget_that_tiering_is_on_again(nodes):
    """Returns a partition with nine records on two brokers, and its objects."""
    p = Partition(nodes, replicas=(1, 2))
    equal(configure(nodes[1], "t", **OFF), 0, "turning off")
    snapshot = snapshot_of_controller(nodes)
    nodes.in_sync(nodes[1], "t", 2)
    equal(configure(nodes[1], "t", remote_storage_enable="true"), 0, "turning on")
    p.write(9)
    for node in nodes.all[:2]:
        p.wait_until(node, localStartOffset=8, problem=None)
    before = objects(nodes.store, "t")

    restore_controller(nodes, snapshot)
    return p, before


@case(needs=(), seconds=400)
def a_restored_controller_has_forgotten_that_tiering_is_on_again():
    """Its metadata says that the objects are to be deleted. Later each replica must start with the first of them."""
    with with_controller(2) as nodes:
        p, before = forget_that_tiering_is_on_again(nodes)
        await_deletions(nodes)
        equal(objects(nodes.store, "t"), before, "the objects")

        follow(nodes, await_finding(nodes, "TierForgotten", "t, which is no longer tiered"))
        has_records(p, range(9))
        leader = p.leader()
        wait_for(lambda: leader.says("If you have deleted records since then, delete them again"), "the warning", 60)
        nodes.in_sync(leader, "t", 2)
        with stopped(nodes, leader):
            has_records(p, range(9))
        await_deletions(nodes)
        equal(objects(nodes.store, "t"), before, "the objects at last")


def await_stamped_start(nodes, offset):
    def is_stamped():
        with contextlib.suppress(FileNotFoundError):  # the leader has just replaced it
            stamps = pathlib.Path(nodes.store).glob("tiering/*/topics/t-*/0/*.json")
            return [json.loads(path.read_bytes()).get("log_start") for path in stamps] == [offset]
        return False

    wait_for(is_stamped, f"a stamp with the log start {offset}", 60)


def await_start_on_both(nodes, offset):
    """A follower reports a start that has gone back only after the next write."""
    asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": -2}]}]

    def start_of(node):
        return node.ask("ListOffsets", 5, replicaId=-2, topics=asked)["topics"][0]["partitions"][0]["offset"]

    wait_for(lambda: start_of(nodes[1]) == start_of(nodes[2]) == offset, f"both logs to start at {offset}", 60)


@case(needs=(), seconds=400)
def a_replica_leads_before_its_start_has_gone_back():
    with with_controller(2) as nodes:
        p, before = forget_that_tiering_is_on_again(nodes)
        await_deletions(nodes)
        nodes.in_sync(nodes[1], "t", 2)
        stop(nodes[2])
        equal(configure(nodes[1], "t", remote_storage_enable="true"), 0, "turning on")
        has_records(p, range(9))

        with store_away(nodes):
            start(nodes[2])
            nodes.in_sync(nodes[1], "t", 2)
            wait_for(lambda: all(len(shard["isrNodes"]) == 2 for shard in nodes[1].partitions(tiering.METADATA)), "the metadata's replicas", 60)
            stop(nodes[1])
        wait_for(lambda: p.start() == 0 or objects(nodes.store, "t") != before, "the new leader to act", 60)
        equal(objects(nodes.store, "t"), before, "the objects")
        has_records(p, range(9))

        # What is deleted on purpose stays deleted, although its segment is still in the store.
        p.delete_records(3)
        await_stamped_start(nodes, 3)
        stop(nodes[2])
        start(nodes[2])
        start(nodes[1])
        nodes.complete(120)
        nodes.in_sync(nodes[1], "t", 2)
        await_start_on_both(nodes, 3)
        p.write(1)
        await_stamped_start(nodes, None)
        has_records(p, range(3, 10))


def restore_start_without_a_replica(nodes):
    p, _ = forget_that_tiering_is_on_again(nodes)
    await_deletions(nodes)
    nodes.in_sync(nodes[1], "t", 2)
    stop(nodes[2])
    equal(configure(nodes[1], "t", remote_storage_enable="true"), 0, "turning on")
    await_stamped_start(nodes, 0)
    return p


@case(needs=(), seconds=400)
def a_deletion_is_answered_only_when_no_leader_can_undo_it():
    """A replica is down, so the store keeps the log start, and the leader goes back to it after each restart."""
    with with_controller(2) as nodes:
        p = restore_start_without_a_replica(nodes)

        asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 1}]}]
        with store_away(nodes):
            equal(wire.errors_in(p.ask_leader("DeleteRecords", 2, topics=asked, timeoutMs=500)), {REQUEST_TIMED_OUT}, "without the store")
        await_stamped_start(nodes, 1)
        stop(nodes[1])

        # The deletion itself must start the round that notes it. A broker that finds an old heartbeat would watch that first.
        for heartbeat in pathlib.Path(nodes.store).glob("tiering/*/brokers/1/*"):
            heartbeat.unlink()
        start(nodes[1], remote_log_manager_task_interval_ms=3600_000)
        has_records(p, range(1, 9))
        p.delete_records(3)
        nodes[1].kill()

        start(nodes[1], remote_log_manager_task_interval_ms=50)
        start(nodes[2])
        nodes.complete(120)
        nodes.in_sync(nodes[1], "t", 2)
        await_start_on_both(nodes, 3)
        p.write(1)
        await_stamped_start(nodes, None)
        has_records(p, range(3, 10))


@case(needs=(), seconds=400)
def a_new_leader_learns_of_a_deletion_from_the_store():
    """The edited stamp stands for a leader that has answered DeleteRecords while this replica's start went back."""
    with with_controller(2) as nodes:
        p = restore_start_without_a_replica(nodes)
        stop(nodes[1])
        (stamp,) = pathlib.Path(nodes.store).glob("tiering/*/topics/t-*/0/*.json")
        stamp.write_text(json.dumps(json.loads(stamp.read_bytes()) | {"log_start": 3}))

        start(nodes[1])
        wait_for(lambda: p.start() == 3, "the deletion to apply", 60)
        has_records(p, range(3, 9))


@case(needs=(), seconds=400)
def a_leader_that_may_be_replaced_confirms_no_deletion():
    """Its successor may have read the former stamp, and would go back to that start."""
    with with_controller(2) as nodes:
        p = restore_start_without_a_replica(nodes)
        asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 3}]}]
        stop(nodes[3])
        answer = nodes[1].ask("DeleteRecords", 2, topics=asked, timeoutMs=2000)
        equal(wire.errors_in(answer), {REQUEST_TIMED_OUT}, "without the controller")

        start(nodes[3])
        p.delete_records(3)
        has_records(p, range(3, 9))


@case(needs=(), seconds=300)
def a_single_node_comes_back_from_a_snapshot():
    """Only the store knows of a topic, a partition, a retention and later records."""
    with tiered() as nodes:
        node, p = nodes[1], filled(nodes, count=3, retention_bytes=4 * BATCH_BYTES)
        filled(nodes, "grown", 3)
        with stopped(nodes):
            snapshot = take_snapshot(node)

        equal(configure(node, "t", retention_bytes=-1), 0, "raising the retention")
        p.write(8)
        p.wait_until(localStartOffset=10)
        filled(nodes, "new")
        command(node, "topic", "alter", "grown", "--partitions", "2")
        wait_for(lambda: try_write(node, "grown", 1)["baseOffset"] >= 4, "records in the new partition", 60)
        wait_for(lambda: len(glob.glob(f"{nodes.store}/grown-*/1/*.rsm-manifest")) == 2, "their segments", 60)
        before = objects(nodes.store)

        with stopped(nodes):
            restore_snapshot(node, snapshot)
        has_records(p, range(10))
        await_finding(nodes, "RecordsLost", "t:0 has lost the records that it had from offset 10 on")

        Partition(nodes, "new")  # as a producer would create it
        await_deletions(nodes)
        for saying in ("t has a shorter retention", "a topic new that", "partitions that grown no longer has"):
            follow(nodes, await_finding(nodes, "TierForgotten", saying))
        recovered = Partition.existing(nodes, "new-recovered")
        has_records(recovered, range(8))
        equal(wait_for(lambda: (a := try_write(node, "grown", 1))["errorCode"] == 0 and a, "a write", 60)["baseOffset"], 4, "the next offset")
        await_no_finding(nodes, "TierForgotten")
        check(set(before) <= set(objects(nodes.store)), "objects were deleted")

        # The recovered topic goes on in the folder that it had.
        equal(configure(node, recovered.topic, **tiering.TIERED), 0, "small segments")
        recovered.write(3)
        recovered.wait_until(localStartOffset=10, problem=None)
        has_records(recovered, range(11))


@case(needs=(), seconds=300)
def a_deleted_topic_goes_after_a_crash():
    with tiered() as nodes:
        node = nodes[1]
        filled(nodes, "gone")
        filled(nodes, "off")
        with store_away(nodes):
            tiering.delete_topic(node, "gone")
            equal(configure(node, "off", **OFF), 0, "turning off")
            tiering.delete_topic(node, tiering.METADATA)
            node.kill()

        start(node)
        nodes.complete()
        Partition(nodes)
        wait_for(lambda: not objects(nodes.store), "the objects to go", 60)
        equal(findings(nodes, "TierForgotten"), [], "the findings")


@case(needs=(), seconds=300)
def a_clone_deletes_nothing():
    with tiered(remote_log_manager_task_interval_ms=2000) as nodes:
        p = filled(nodes, count=5)
        with stopped(nodes):
            snapshot = take_snapshot(nodes[1])
        p.write(2)
        p.wait_until(localStartOffset=6)
        before = objects(nodes.store)

        with Nodes(BOTH, later=1, **tiering.settings(f"file://{nodes.store}", remote_log_manager_task_interval_ms=2000)) as clone:
            restore_snapshot(clone[1], snapshot)
            start(clone[1])
            clone.complete()
            tiering.delete_topic(clone[1], "t")
            wait_for(lambda: findings(clone, "TierShared") or objects(nodes.store) != before, "the clone to act", 120, 0.5)
            equal(objects(nodes.store), before, "the objects")

            p.write(2)
            p.wait_until(localStartOffset=8, problem=None)
            has_records(p, range(9))
            equal(findings(nodes, "TierShared"), [], "the original's findings")


@case(needs=(), seconds=300)
def a_clone_deletes_nothing_while_its_original_is_down():
    with tiered() as nodes, Nodes(BOTH, later=1, **tiering.settings(f"file://{nodes.store}")) as clone:
        filled(nodes, count=5)
        stop(nodes[1])
        before = objects(nodes.store)

        restore_snapshot(clone[1], take_snapshot(nodes[1]))
        start(clone[1])
        clone.complete()
        tiering.delete_topic(clone[1], "t")
        wait_for(lambda: findings(clone, "TierShared") or objects(nodes.store) != before, "the clone to act", 120, 0.5)
        equal(objects(nodes.store), before, "the objects")
        check(clone[1].says("ran elsewhere"), "nothing is logged")

        # The operator says that the broker has moved.
        (folder,) = (word for word in await_finding(clone, "TierShared", "ran elsewhere")["mend"].split() if word.startswith("tiering/"))
        shutil.rmtree(os.path.join(nodes.store, folder))
        wait_for(lambda: not objects(nodes.store), "the objects to go", 60)
        await_no_finding(clone, "TierShared")


@case(needs=(), seconds=300)
def a_broker_with_another_port_or_disk_is_no_clone():
    with tiered() as nodes:
        node = nodes[1]
        filled(nodes, count=3)
        properties = pathlib.Path(node.properties)

        with stopped(nodes):
            old, node.port = node.bootstrap, free_port()
            properties.write_text(properties.read_text("utf-8").replace(old, node.bootstrap), "utf-8")
        filled(nodes, "after-the-port", 3)

        with stopped(nodes):
            old, node.data = node.data, shutil.move(node.data, f"{node.data}-moved")
            properties.write_text(properties.read_text("utf-8").replace(old, node.data), "utf-8")
        filled(nodes, "after-the-disk", 3)
        check(not node.says("ran elsewhere"), "the broker takes itself for a clone")


# ---- a restart while the store is away ----


@case(needs=(), seconds=300)
def retention_that_waits_for_the_store_is_reported_and_can_be_set_anew():
    with tiered() as nodes:
        node, p = nodes[1], filled(nodes, count=3, retention_bytes=4 * BATCH_BYTES)
        stop(node)
        with store_away(nodes):
            start(node)
            nodes.complete(120)
            p.write(8)
            await_finding(nodes, "TierAwaited", "t:0 keeps expired records")
            check(node.says("t-0: keeps expired records"), "nothing is logged")
            equal(p.start(), 0, "the start")

            equal(configure(node, "t", retention_bytes=3 * BATCH_BYTES), 0, "a new retention")
            wait_for(lambda: p.local_bases(node) == [8, 10], "expired segments to leave the disk", 60)
            await_no_finding(nodes, "TierAwaited")
        p.wait_until(localStartOffset=10, remoteSegments=1, problem=None)
        has_records(p, range(8, 11))


@case(needs=(), seconds=300)
def a_node_restarts_before_it_has_created_the_store():
    with tiered() as nodes:
        node = nodes[1]
        with open(nodes.store, "w", encoding="ascii"):  # no folder can be made in the place of a file
            p = Partition(nodes)
        p.wait_for_problem(nodes.store)
        with stopped(nodes):
            os.remove(os.path.join(node.data, "t-0", ".ottla-remote"))  # as if it had stopped before it noted that the log is empty
            os.remove(nodes.store)

        wait_for(lambda: os.path.isdir(nodes.store) or findings(nodes, "TierAwaited"), "the node to act", 60, 0.3)
        check(os.path.isdir(nodes.store), "it waits for the operator")
        p.write(3)
        p.wait_until(localStartOffset=2, problem=None)
        equal(glob.glob(f"{node.data}/.ottla-new-store"), [], "the notes that the store is new")


# ---- logs are lost, or have gone back ----


@case(needs=(), seconds=300)
def the_only_replica_loses_its_disk():
    """With __remote_log_metadata, while the store is away, and within a transaction."""
    with with_controller(transaction_partition_verification_enable="false") as nodes:
        node, p = nodes[1], Partition(nodes)
        p.write(7)
        p.produce(records.batch([value_of(7)], producerId=7, producerEpoch=0, baseSequence=0, attributes=0x10), "txn")
        p.write(1)
        marker = {"producerId": 7, "producerEpoch": 0, "transactionResult": True, "topics": [{"name": "t", "partitionIndexes": [0]}]}
        node.ask("WriteTxnMarkers", 1, markers=[marker])
        p.wait_until(localStartOffset=8)

        node.kill()
        with store_away(nodes):
            for _ in range(2):  # its directory is new only at the first start
                if node.alive():
                    stop(node)
                else:
                    tiering.replace_disk(node)
                start(node)
                nodes.complete(120)
                wait_for(lambda: findings(nodes, "TierAwaited") or try_write(node)["errorCode"] == 0, "the leader to act", 60, 0.3)
                equal(try_write(node)["errorCode"], NOT_LEADER, "the error of a write")

        wait_for(p.leader, "the leader to serve", 60)
        equal([value for offset, value in p.read().items() if offset < 8], [value_of(offset) for offset in range(8)], "the records")
        asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": 7, "partitionMaxBytes": 1 << 20}]}]

        def read_committed():
            answer = node.ask("Fetch", 12, replicaId=-1, isolationLevel=1, topics=asked)["responses"][0]["partitions"][0]
            return answer["records"] and (answer["lastStableOffset"], answer["abortedTransactions"])

        equal(wait_for(read_committed, "a fetch"), (9, [{"producerId": 7, "firstOffset": 7}]), "the transaction whose end is lost")
        p.write(4)
        wait_for(lambda: p.tier()["localStartOffset"] > 9, "copies to go on", 60)

        await_finding(nodes, "RecordsLost", "t:0 has lost the records that it had from offset 8 on")
        check(node.says("which end before offset 8; any that it had from there on are lost"), "the loss is not logged")
        (note,) = glob.glob(f"{node.data}/.ottla-tail-*")
        check(note in command(node, "log", "scrub", "--status", status=1).stdout, "nothing names the file that acknowledges the loss")
        os.remove(note)
        await_no_finding(nodes, "RecordsLost")


@case(needs=(), seconds=300)
def the_folder_of_the_only_replica_is_lost():
    """The broker knows how far the log had come, so no offset is used again."""
    with tiered() as nodes:
        node, p = nodes[1], filled(nodes)
        with stopped(nodes):
            shutil.rmtree(os.path.join(node.data, "t-0"))
        wait_for(lambda: command(node, "cluster", "elect", "--unclean", "t:0", status=None).returncode == 0, "the loss to be accepted", 60, 0.5)

        wait_for(p.leader, "the leader to serve", 60)
        p.write(4)
        await_deletions(nodes)
        equal(p.read(), {offset: value_of(offset) for offset in range(13) if offset != 8}, "the records")
        await_finding(nodes, "RecordsLost", "from offset 8 on")


def check_all_go_on(nodes, p, end):
    has_records(p, range(end))
    nodes.in_sync(nodes[1], "t", 2)
    p.write(3)
    for node in nodes.all[:2]:
        p.wait_until(node, localStartOffset=end + 2, problem=None)
        equal(p.read(node), {offset: value_of(offset) for offset in range(end + 3)}, f"the records on node {node.id}")
    await_finding(nodes, "RecordsLost", f"from offset {end} on")


@case(needs=(), seconds=400)
def all_replicas_lose_their_disks():
    with with_controller(2) as nodes:
        p = filled(nodes, replicas=(1, 2))
        with stopped(nodes, *nodes.all[:2]):
            for node in nodes.all[:2]:
                tiering.replace_disk(node)

        def are_led():
            for topic in ("t", tiering.METADATA):
                leaderless = [f"{topic}:{one['partitionIndex']}" for one in nodes[1].partitions(topic) if one["leaderId"] < 0]
                if leaderless:
                    command(nodes[1], "cluster", "elect", "--unclean", *leaderless, status=None)
            return p.leader()

        wait_for(are_led, "a leader that serves", 120, 0.5)
        check_all_go_on(nodes, p, 8)


@case(needs=(), seconds=400)
def all_replicas_come_back_from_snapshots():
    with with_controller(2) as nodes:
        p, brokers = filled(nodes, count=3, replicas=(1, 2)), nodes.all[:2]
        with stopped(nodes, *brokers):
            snapshots = [take_snapshot(node) for node in brokers]
        nodes.in_sync(nodes[1], "t", 2)
        p.write(6)
        p.wait_until(localStartOffset=8)

        with stopped(nodes, *brokers):
            for node, snapshot in zip(brokers, snapshots):
                restore_snapshot(node, snapshot)
        check_all_go_on(nodes, p, 8)


@case(needs=(), seconds=300)
def without_a_sign_of_a_loss_nothing_waits_for_the_store():
    with tiered() as nodes:
        node, p, idle = nodes[1], filled(nodes, count=3), filled(nodes, "idle", 3)
        with stopped(nodes):
            snapshot = take_snapshot(node)
        for partition in (p, idle):
            partition.write(4)
            partition.wait_until(localStartOffset=6)
        before = objects(nodes.store)

        with store_away(nodes):
            with stopped(nodes):
                restore_snapshot(node, snapshot)
            wait_for(lambda: try_write(node)["baseOffset"] == 3, "a write", 60)
            Partition(nodes, "new").write(1)
            empty = Partition(nodes, "empty")
            wait_for(lambda: empty.tier().get("localBytes") == 0, "a round of tiering", 60)
            with stopped(nodes):
                pass
            empty.write(1)

        # It was a snapshot after all. The log that has taken no write can still go on after the store.
        has_records(idle, range(6))
        await_finding(nodes, "TierForgotten", "other records than t:0 at the same offsets")
        equal(p.read()[3], b"%-400s" % b"other", "the record that was acknowledged last")
        check(set(before) <= set(objects(nodes.store)), "objects were deleted")

        for path in before:
            if "/t-" in path and int(os.path.basename(path)[:20]) >= 2:
                os.remove(path)
        await_no_finding(nodes, "TierForgotten")


@case(needs=(), seconds=400)
def both_histories_stay_after_offsets_were_used_again():
    """The store has nothing left at those offsets; or the new records have left the disk, and end before or after the old ones."""
    ends = {"expired": 4, "shorter": 6, "longer": 14}
    with tiered() as nodes:
        node, logs = nodes[1], {topic: filled(nodes, topic, 3) for topic in ends}
        with stopped(nodes):
            snapshot = take_snapshot(node)
        for p in logs.values():
            p.write(8)
            p.wait_until(localStartOffset=10)
        logs["expired"].delete_records(6)
        logs["expired"].wait_until(remoteSegments=2)
        before = objects(nodes.store)

        stop(node)
        with store_away(nodes):
            restore_snapshot(node, snapshot)
            start(node)
            nodes.complete(120)
            for topic, end in ends.items():
                for _ in range(3, end):
                    logs[topic].produce(records.batch([b"%-400s" % b"other"]))
            logs["expired"].delete_records(3)

        def check_both_stay():
            for topic, end in ends.items():
                equal(logs[topic].offset(-1), end, f"the end of {topic}")
                await_finding(nodes, "TierForgotten", f"other records than {topic}:0")
                written = [offset for offset, value in logs[topic].read().items() if value.startswith(b"other")]
                equal(written, list(range(3, end)), f"the new records of {topic}")
            check(set(before) <= set(objects(nodes.store)), "objects were deleted")

        for topic in ("shorter", "longer"):
            equal(configure(node, topic, local_retention_ms=1), 0, "a short local retention")
            logs[topic].wait_until(localStartOffset=ends[topic])
        check_both_stay()
        with stopped(nodes):
            pass
        check_both_stay()


def leave_only_later_records(p):
    """The log has three records. Afterwards the store has offsets 6 to 9."""
    p.write(8)
    p.wait_until(localStartOffset=10)
    p.delete_records(6)
    p.wait_until(remoteSegments=2)


def check_keeps_new_records(nodes, p, end):
    def has_compared():
        return p.offset(-1) > end or any(f"than {p.topic}:0" in f["problem"] for f in findings(nodes, "TierForgotten"))

    wait_for(has_compared, "the leader to compare its log with the store", 60, 0.3)
    equal((p.start(), p.offset(-1)), (3, end), f"the offsets of {p.topic}")
    equal(p.read(), dict.fromkeys(range(3, end), b"%-400s" % b"other"), f"the records of {p.topic}")


@case(needs=(), seconds=400)
def the_next_leader_keeps_what_was_acknowledged_while_the_store_was_away():
    """The store has nothing left at those offsets, and its epochs are higher. The new records have old timestamps."""
    with with_controller(2) as nodes:
        p = filled(nodes, count=3, replicas=(2, 1))
        with stopped(nodes):
            snapshots = [take_snapshot(node) for node in nodes.all]
        for node in nodes.all[:2] * 2:
            nodes.in_sync(nodes[1], "t", 2)
            with stopped(nodes, node):
                pass
        nodes.in_sync(nodes[1], "t", 2)
        leave_only_later_records(p)
        before = objects(nodes.store)

        with store_away(nodes):
            with stopped(nodes):
                for node, snapshot in zip(nodes.all, snapshots):
                    restore_snapshot(node, snapshot)
            nodes.in_sync(nodes[1], "t", 2)
            equal(p.produce(records.batch([b"%-400s" % b"other"], now=1000)), 3, "the offset of the write")
            p.delete_records(3)

            first = p.leader()
            with stopped(nodes, first):
                wait_for(p.leader, "the follower to take over", 60)
        check_keeps_new_records(nodes, p, 4)

        # Now the record is only in the store, beside those of the other history.
        equal(configure(nodes[1], "t", local_retention_ms=1), 0, "a short local retention")
        for node in nodes.all[:2]:
            p.wait_until(node, localStartOffset=4)
        with stopped(nodes, first, nodes[3 - first.id]):
            pass
        check_keeps_new_records(nodes, p, 4)
        check(set(before) <= set(objects(nodes.store)), "objects were deleted")


@case(needs=(), seconds=300)
def a_snapshot_is_older_than_all_that_the_store_has():
    """A log goes on after the store, unless it has taken writes. One that was not tiered yet takes them without any check."""
    with tiered() as nodes:
        node, idle = nodes[1], filled(nodes, "idle", 3)
        written, expired = (Partition(nodes, topic, remote_storage_enable="false", segment_ms=1 << 60) for topic in ("written", "expired"))
        written.write(3)
        expired.write(3, now=1000)
        with stopped(nodes):
            snapshot = take_snapshot(node)
        for p in (idle, written, expired):
            equal(configure(node, p.topic, remote_storage_enable="true"), 0, "turning on")
            leave_only_later_records(p)

        with stopped(nodes):
            restore_snapshot(node, snapshot)
            for path in expired.files(node):
                os.utime(path)  # as `cp -r` does
        has_records(idle, range(6, 10))

        written.produce(records.batch([b"%-400s" % b"other"]))
        written.delete_records(3)
        equal(configure(node, "written", remote_storage_enable="true"), 0, "turning on")
        check_keeps_new_records(nodes, written, 4)

        equal(configure(node, "expired", remote_storage_enable="true", retention_ms=86400000), 0, "turning on")
        has_records(expired, range(6, 10))


@case(needs=(), seconds=300)
def wrong_times_destroy_neither_history():
    """After a snapshot, `slow` takes a write by clocks that are behind, and the files of `copied` look new."""
    with tiered() as nodes:
        node, copied = nodes[1], filled(nodes, "copied", 3)
        slow = Partition(nodes, "slow", remote_storage_enable="false", segment_ms=1 << 60)
        slow.write(3)
        with stopped(nodes):
            snapshot = take_snapshot(node)
        equal(configure(node, "slow", remote_storage_enable="true"), 0, "turning on")
        for p in (slow, copied):
            leave_only_later_records(p)
        before, history = objects(nodes.store), history_of(Side(node.bootstrap), "copied")

        with stopped(nodes):
            restore_snapshot(node, snapshot)
            for path in copied.files(node):
                os.utime(path)
        has_records(copied, range(6, 10))
        equal(history_of(Side(node.bootstrap), "copied"), history, "the history that the store has given back")

        slow.produce(records.batch([b"%-400s" % b"other"], now=1000))
        slow.delete_records(3)
        for path in slow.files(node):
            os.utime(path, (1, 1))
        equal(configure(node, "slow", remote_storage_enable="true"), 0, "turning on")
        check_keeps_new_records(nodes, slow, 4)
        check(set(before) <= set(objects(nodes.store)), "objects were deleted")


@case(needs=(), seconds=300)
def without_a_proof_the_operator_chooses_between_the_log_and_the_store():
    """The manifests have no tags, as those of earlier versions, and the store has deleted where the logs end."""
    with tiered() as nodes:
        node, partitions = nodes[1], [filled(nodes, topic, 3) for topic in ("store", "log")]
        with stopped(nodes):
            snapshot = take_snapshot(node)
        for p in partitions:
            leave_only_later_records(p)
        before = objects(nodes.store)

        with stopped(nodes):
            restore_snapshot(node, snapshot)
            for path in pathlib.Path(nodes.store).rglob("*.rsm-manifest"):
                path.write_text(path.read_text().replace("ottlaHistory", "unknown"))
        for p in partitions:
            await_finding(nodes, "TierAwaited", f"{p.topic}:0 serves no client until you choose")
            equal(try_write(node, p.topic)["errorCode"], NOT_LEADER, "a write")

        def advice(topic, pattern):
            found = wait_for(lambda: re.search(pattern, command(node, "topic", "describe", topic).stdout), "the advice", 60, 0.5)
            return found[0].split()

        run(advice("store", r"touch \S+"))
        has_records(partitions[0], range(6, 10))
        saved = await_finding(nodes, "RecordsLost", "store:0")["mend"].split()[-1]
        check(value_of(2) in pathlib.Path(saved).read_bytes(), "the log's last record is not put aside")

        command(node, *advice("log", r"config set .*=true"))
        wait_for(lambda: try_write(node, "log")["baseOffset"] == 3, "a write", 60)
        check(set(before) <= set(objects(nodes.store)), "objects were deleted")


@case(needs=(), seconds=300)
def a_snapshot_is_older_than_tiering():
    with tiered() as nodes:
        node, p = nodes[1], Partition(nodes, remote_storage_enable="false")
        p.write(3)
        with stopped(nodes):
            snapshot = take_snapshot(node)
        equal(configure(node, "t", remote_storage_enable="true"), 0, "turning on")
        p.write(6)
        p.wait_until(localStartOffset=8, problem=None)
        before = objects(nodes.store)

        with stopped(nodes):
            restore_snapshot(node, snapshot)
        wait_for(lambda: try_write(node)["baseOffset"] == 3, "a write", 60)
        follow(nodes, await_finding(nodes, "TierForgotten", "t, which is no longer tiered"))
        await_finding(nodes, "TierForgotten", "other records than t:0 at the same offsets")
        await_deletions(nodes)
        equal(p.read()[3], b"%-400s" % b"other", "the record that was acknowledged last")
        check(set(before) <= set(objects(nodes.store)), "objects were deleted")


def elect_lagging_replica(nodes, write_more):
    """Broker 2 takes over from broker 1, and lacks what write_more has written."""
    stop(nodes[2])
    write_more()
    nodes[1].kill()
    start(nodes[2])
    wait_for(lambda: nodes[2].leads("t", [0]), "the unclean election", 120)


@case(needs=(), seconds=400)
def an_unclean_election_names_the_objects_with_the_lost_records():
    with with_controller(2) as nodes:
        p = filled(nodes, count=3, replicas=(1, 2), unclean_leader_election_enable="true")
        elect_lagging_replica(nodes, lambda: (p.write(6), p.wait_until(localStartOffset=8)))
        before = objects(nodes.store)

        equal(try_write(nodes[2])["baseOffset"], 3, "the next offset")
        start(nodes[1])
        wait_for(lambda: nodes[2].says(f"lost records up to offset 7 that the store has, in {p.folder()}/0/"), "the report", 120)
        await_deletions(nodes)
        check(set(before) <= set(objects(nodes.store)), "objects were deleted")


@case(needs=(), seconds=300)
def turning_tiering_off_ends_the_wait_for_the_store():
    """For a producer, although nobody has read the partition."""
    with with_controller() as nodes:
        node, p = nodes[1], filled(nodes, count=3)
        filled(nodes, "waits", 3)
        node.kill()
        with store_away(nodes):
            tiering.replace_disk(node)
            start(node)
            nodes.complete(120)
            await_finding(nodes, "TierAwaited", "t:0 serves")
            equal(configure(node, "t", **OFF), 0, "turning off")
            wait_for(lambda: not p.tier(node), "the broker to see that", 60)
            equal(try_write(node)["errorCode"], 0, "the error of a write")


@case(needs=(), seconds=400)
def a_log_that_is_not_tiered_never_waits_for_a_store():
    """Not even after it was truncated to below its start."""
    with Nodes("broker", "broker", "controller", **{k.replace("_", "."): v for k, v in QUICK_ELECTIONS.items()}) as nodes:
        p = Partition(nodes, replicas=(1, 2), remote_storage_enable="false", unclean_leader_election_enable="true")
        p.write(1)
        elect_lagging_replica(nodes, lambda: (p.write(4), p.delete_records(4)))
        start(nodes[1])
        nodes.in_sync(nodes[2], "t", 2)

        stop(nodes[2])
        wait_for(lambda: nodes[1].partitions("t")[0]["leaderId"] == 1, "broker 1 to take over", 60)
        equal(try_write(nodes[1])["errorCode"], 0, "the error of a write")


# ---- an earlier release ----


@case(needs=(), seconds=1800)
def an_earlier_release_shares_the_cluster_and_the_store():
    released.build("68f5cccf")
    earlier = mock.patch("lib.nodes.ottla_binary", return_value=released.program("68f5cccf"))
    with contextlib.ExitStack() as stack:
        with earlier:
            nodes = stack.enter_context(with_controller())
        node, p = nodes[1], filled(nodes)
        filled(nodes, "gone")
        filled(nodes, "off")

        # Its controller notes no decisions, and raises no epoch.
        node.kill()
        tiering.replace_disk(node)
        start(node)
        nodes.complete(120)
        has_records(p, range(8))
        p.write(3)
        p.wait_until(localStartOffset=10, problem=None)
        tiering.delete_topic(node, "gone")
        equal(configure(node, "off", **OFF), 0, "turning off")
        equal(configure(node, "t", retention_bytes=7 * BATCH_BYTES), 0, "a shorter retention")
        wait_for(lambda: len(objects(nodes.store)) == 9, "the objects to go", 60)

        # It takes back a cluster with decisions and stamps.
        with stopped(nodes):
            pass
        equal(configure(node, "t", retention_bytes=100 * BATCH_BYTES), 0, "a decision")
        with earlier, stopped(nodes):
            pass
        p.write(2)
        p.wait_until(localStartOffset=12, problem=None)
        has_records(p, range(4, 13))
        check(not node.says_since_start("decided"), "it complains of a decision")


main()
