#!/usr/bin/env python3
"""Copying to tiered storage when things go wrong: kills, stores that fail, lost metadata, damage, changes of the leader."""

import contextlib
import json
import os
import signal
import tempfile
import threading

from lib import records, s3, tiering, wire
from lib.broker import free_port, ottla_binary
from lib.case import case, check, equal, frozen, main, run, wait_for
from lib.http_mock import response
from lib.line import Line
from lib.nodes import Nodes
from lib.tiering import BATCH_BYTES, Partition, configure, events, objects, read_folder, start, stop, tiered, value_of
from remote_reading import Log, create, patch, tiered_nodes, write_transactions

os.environ.update(AWS_ACCESS_KEY_ID=s3.KEY_ID, AWS_SECRET_ACCESS_KEY=s3.SECRET, AWS_REGION=s3.REGION, AWS_EC2_METADATA_DISABLED="true")
NO_PRODUCERS_BYTES = 10  # of a snapshot
QUICK_ELECTIONS = {"broker_session_timeout_ms": 3000, "broker_heartbeat_interval_ms": 300, "replica_lag_time_max_ms": 3000}


def segment_objects(mock):
    """Without the brokers' heartbeats and the partitions' stamps."""
    return {name: data for name, data in dict(mock.objects).items() if "/tiering/" not in f"/{name}"}


@contextlib.contextmanager
def tiered_on_mock(count=1, **more):
    """Gives the nodes and the mock. mock.meddle(request, serve) answers in its place."""
    with s3.S3Mock() as mock:
        serve = mock.answer
        mock.meddle = None
        mock.answer = lambda request: (mock.meddle or (lambda _, usual: usual()))(request, lambda: serve(request))
        with tiered(count, f"s3://{s3.BUCKET}/tier", ottla_remote_storage_s3_endpoint=mock.url, **more) as nodes:
            yield nodes, mock


def kill_at(mock, node, method, suffix, done):
    """Kills the node at its next such request, which is carried out or not."""

    def meddle(request, serve):
        if request.method != method or not request.target.endswith(suffix):
            return serve()
        mock.meddle = None
        node.signal(signal.SIGKILL)
        return serve() if done else response(500)

    mock.meddle = meddle


@case(needs=(), seconds=300)
def kills_at_every_step():
    with tiered_on_mock() as (nodes, mock):
        node, p = nodes[1], Partition(nodes)
        p.write(1)
        steps = [(suffix, done) for suffix in (".log", ".indexes", ".rsm-manifest") for done in (False, True)]

        for n, (suffix, done) in enumerate(steps, 1):
            equal(configure(node, "t", remote_log_copy_disable="true", local_retention_bytes=-2), 0, "pausing")
            p.write(2)
            kill_at(mock, node, "PUT", suffix, done)
            with contextlib.suppress(TypeError):  # the answer may not come
                configure(node, "t", remote_log_copy_disable="false", local_retention_bytes=1)
            node.ended()
            p.check_nothing_lost(node, lambda: segment_objects(mock), 2 * n + 1)
            start(node)
            p.wait_until(localStartOffset=2 * n, remoteSegments=n)
            equal((p.start(), len(segment_objects(mock))), (0, 3 * n), f"the start and the objects after a kill at {suffix}")

        for n, (suffix, done) in enumerate(steps, 1):
            kill_at(mock, node, "DELETE", suffix, done)
            with contextlib.suppress(TypeError, AttributeError):
                p.delete_records(2 * n)
            node.ended()
            start(node)
            p.wait_until(remoteSegments=6 - n, problem=None)
            wait_for(lambda n=n: p.start() == 2 * n, "the start to be where it was")
            equal(len(segment_objects(mock)), 3 * (6 - n), f"the objects after a kill at {suffix}")
            p.check_nothing_lost(node, lambda: segment_objects(mock), 13, 2 * n)


@case(needs=(), seconds=300)
def a_store_that_is_away():
    with tiered_on_mock() as (nodes, mock):
        node, p = nodes[1], Partition(nodes)
        p.write(3)
        p.wait_until(localStartOffset=2)

        mock.meddle = lambda request, serve: response(403) if request.method in ("PUT", "DELETE") else serve()
        p.write(6)
        p.wait_for_problem("403")
        p.wait_until(localStartOffset=2, copyLagSegments=3, copyLagBytes=6 * BATCH_BYTES)
        wait_for(lambda: sum(r.method == "DELETE" and "/tiering/" not in r.target for r in mock.requests) > 5, "more attempts", 60)
        equal([e.state for e in events(nodes, "t")], [0, 1, 0, 2], "the metadata while attempts fail")

        # KAFKA-19952: what has expired leaves the disk all the same. KAFKA-17062: the failed copy does not count.
        equal(configure(node, "t", retention_bytes=5 * BATCH_BYTES), 0, "a retention")
        wait_for(lambda: p.local_bases(node) == [4, 6, 8], "expired segments to go")
        equal(p.start(), 4, "the start")
        wait_for(lambda: node.says("some of them never reached the store"), "the warning")
        with open(node.log, encoding="utf-8", errors="replace") as log:
            check(any("WARN" in line and "some of them never reached the store" in line for line in log), "it is no warning")

        mock.meddle = None
        p.wait_until(localStartOffset=8, remoteSegments=2, problem=None)
        equal(len(segment_objects(mock)), 6, "the objects")
        p.check_nothing_lost(node, lambda: segment_objects(mock), 9, 4)


@case(needs=(), seconds=120)
def wrong_keys_show_before_a_segment_closes():
    with tiered_on_mock() as (nodes, mock):
        mock.token = "one that the node does not have"
        p = Partition(nodes)
        p.wait_for_problem("ExpiredToken")
        check(nodes[1].says("ExpiredToken"), "the log does not say so")

        stop(nodes[1])
        start(nodes[1])
        p.wait_for_problem("ExpiredToken")
        mock.token = None
        p.wait_until(problem=None)


@case(needs=(), seconds=300)
def an_upload_that_is_never_answered():
    over, held = threading.Event(), []

    def hold_first_topic(request, serve):
        if request.method != "PUT" or "/tier/stuck-" not in request.target:
            return serve()
        held.append(request)
        over.wait()
        return response(500)

    with tiered_on_mock() as (nodes, mock):
        node, stuck, other = nodes[1], Partition(nodes, "stuck"), Partition(nodes, "other")
        mock.meddle = hold_first_topic
        stuck.write(3)
        wait_for(lambda: held, "the upload")
        other.write(3)
        other.wait_until(localStartOffset=2)
        stuck.write(2)
        stop(node)

        start(node)
        wait_for(lambda: len(held) > 1, "the next upload")
        mock.meddle = None
        stuck.wait_until(localStartOffset=4, remoteSegments=2)
        over.set()


@case(needs=(), seconds=120)
def a_wrong_store_deletes_nothing():
    with tiered() as nodes:
        node, p = nodes[1], Partition(nodes, local_retention_bytes=-2)
        p.write(5)
        p.wait_until(remoteSegments=2, copyLagSegments=0)
        wrong = nodes.store + "-wrong"
        os.makedirs(os.path.join(wrong, "something"))

        for url in (wrong, wrong + "-missing"):
            stop(node)
            start(node, ottla_remote_storage_url=f"file://{url}")
            p.write(2)
            equal(configure(node, "t", local_retention_bytes=1), 0, "a short local retention")
            p.wait_for_problem("ottla.remote.storage.url" if url == wrong else "-missing")
            equal((p.start(), p.local_bases(node)[0], objects(url)), (0, 0, []), "the start, the first segment, the objects")

        stop(node)
        start(node, ottla_remote_storage_url=f"file://{nodes.store}")
        p.wait_until(localStartOffset=8, problem=None)
        p.check_nothing_lost(node, lambda: read_folder(nodes.store), 9)


@case(needs=(), seconds=120)
def a_new_topic_does_not_go_to_a_wrong_store():
    """Its broker has never read the metadata of the other topic."""
    with tiered(3, rlmm_config_remote_log_metadata_topic_num_partitions=50, **QUICK_ELECTIONS) as nodes:
        old = Partition(nodes, "old")
        old.write(3)
        old.wait_until(localStartOffset=2)
        node, unmounted, wrong = nodes[2], nodes.store + "-unmounted", nodes.store + "-wrong"
        os.makedirs(os.path.join(wrong, "something"))

        for topic, folder, saying in (("a", unmounted, "does not exist"), ("b", wrong, "check ottla.remote.storage.url")):
            stop(node)
            start(node, ottla_remote_storage_url=f"file://{folder}")
            nodes.complete()
            new = Partition(nodes, topic, replicas=(2,))
            new.write(3)
            new.wait_for_problem(saying)
            equal((new.local_bases(node), objects(folder)), ([0, 2], []), "the segments and the objects")

        stop(node)
        start(node, ottla_remote_storage_url=f"file://{nodes.store}")
        new.wait_until(localStartOffset=2, problem=None)


@case(needs=(), seconds=300)
def lost_metadata_is_rebuilt_from_the_store():
    with tiered(3, **QUICK_ELECTIONS) as nodes:
        p = Partition(nodes, replicas=(1, 2, 3))
        p.write(5)
        stop(nodes[1])
        p.write(4)
        start(nodes[1])
        for node in nodes.all:
            p.wait_until(node, localStartOffset=8)
        before = objects(nodes.store)

        tiering.delete_topic(nodes[2], tiering.METADATA)
        wait_for(lambda: any(node.says("it lists them again") for node in nodes.all), "the rebuilding", 120)
        p.write(2)
        for node in nodes.all:
            p.wait_until(node, localStartOffset=10, problem=None)
        check(set(before) < set(objects(nodes.store)), "objects were deleted")
        equal(Log(p.leader(), "t", 0, None).read(), list(range(11)), "what a consumer reads")

        p.delete_records(10)
        wait_for(lambda: not objects(nodes.store), "the objects to go", 60)


def cut_metadata(node, batches):
    """Leaves so many batches in its only partition, as a power cut does if the topic is not flushed."""
    path = os.path.join(node.data, f"{tiering.METADATA}-0", f"{0:020}.log")
    with open(path, "rb") as f:
        kept = sum(len(raw) for _, raw in list(records.headers_of(f.read()))[:batches])
    os.truncate(path, kept)


@case(needs=(), seconds=120)
def the_end_of_a_copy_is_lost():
    """A segment that has left the disk then looks like a failed copy, in a gap at the start of the log."""
    with tiered(rlmm_config_remote_log_metadata_topic_num_partitions=1) as nodes:
        node, p = nodes[1], Partition(nodes)
        p.write(3)
        p.wait_until(localStartOffset=2)
        node.kill()
        cut_metadata(node, 1)

        start(node)
        p.wait_until(remoteBytes=2 * BATCH_BYTES, problem=None)
        equal(Log(node, "t", 0, None).read(), [0, 1, 2], "what a consumer reads")


@case(needs=(), seconds=120)
def the_first_records_of_the_metadata_are_deleted():
    with tiered(rlmm_config_remote_log_metadata_topic_num_partitions=1) as nodes:
        node, p = nodes[1], Partition(nodes)
        p.write(5)
        p.wait_until(localStartOffset=4)
        before = objects(nodes.store)
        first_segment = [{"name": tiering.METADATA, "partitions": [{"partitionIndex": 0, "offset": 2}]}]
        equal(wire.errors_in(node.ask("DeleteRecords", 2, topics=first_segment, timeoutMs=10000)), {0}, "DeleteRecords")
        stop(node)

        start(node)
        p.wait_until(remoteBytes=4 * BATCH_BYTES, problem=None)
        check(node.says("has lost records from its beginning to offset 2"), "the loss is not logged")
        equal(objects(nodes.store), before, "the objects")
        equal(Log(node, "t", 0, None).read(), list(range(5)), "what a consumer reads")


@case(needs=(), seconds=120)
def lost_metadata_and_a_damaged_manifest():
    with tiered() as nodes:
        node, p = nodes[1], Partition(nodes)
        p.write(5)
        p.wait_until(localStartOffset=4)
        before = objects(nodes.store)
        os.truncate(before[2], 10)

        tiering.delete_topic(node, tiering.METADATA)
        p.wait_for_problem("whose manifest cannot be read")
        equal(configure(node, "t", retention_bytes=1), 0, "a short retention")
        p.write(4)
        stop(node)
        start(node)
        p.wait_for_problem(os.path.basename(before[2]))
        equal((p.start(), p.local_bases(node), objects(nodes.store)), (0, [4, 6, 8], before), "the log and the store")

        equal(configure(node, "t", retention_bytes=-1), 0, "no retention")
        os.remove(before[2])
        p.wait_until(localStartOffset=8, remoteSegments=3)
        p.wait_for_problem("offsets 0 to 1 of this log are neither here nor in remote storage")
        equal(p.start(), 0, "the start while nobody has given the records up")
        p.delete_records(2)
        p.wait_until(problem=None)


@case(needs=(), seconds=120)
def lost_metadata_and_a_wrong_store():
    with tiered() as nodes:
        node, p = nodes[1], Partition(nodes)
        p.write(5)
        p.wait_until(localStartOffset=4)
        wrong, unmounted = nodes.store + "-wrong", nodes.store + "-unmounted"
        os.makedirs(os.path.join(wrong, "something"))

        for url, saying in ((wrong, "offsets 0 to 3 of this log are neither here"), (unmounted, "does not exist")):
            stop(node)
            start(node, ottla_remote_storage_url=f"file://{url}")
            wait_for(p.leader, "the leader", 60)
            tiering.delete_topic(node, tiering.METADATA)
            p.wait_for_problem(saying)
            p.write(2)
            equal((p.start(), p.local_bases(node)[0], objects(url)), (0, 4, []), "the start, the first segment, the objects")

        stop(node)
        start(node, ottla_remote_storage_url=f"file://{nodes.store}")
        p.wait_until(localStartOffset=8, problem=None)
        equal(Log(node, "t", 0, None).read(), list(range(9)), "what a consumer reads")


OFF = {"remote_storage_enable": "false", "remote_log_delete_on_disable": "true"}
ON = {"remote_storage_enable": "true", "local_retention_bytes": 1}


@case(needs=(), seconds=300)
def tiering_is_turned_on_while_the_deletion_waits_for_its_commit():
    long_timeouts = {"broker_session_timeout_ms": 600_000, "replica_lag_time_max_ms": 600_000}
    with tempfile.TemporaryDirectory() as store:
        values = tiering.settings(f"file://{store}", rlmm_config_remote_log_metadata_topic_num_partitions=1, **long_timeouts)
        with Nodes("broker", "broker", "controller", **values) as nodes:
            Partition(nodes, "first")
            node = nodes[nodes.in_sync(nodes[1], tiering.METADATA, 2)[0]["leaderId"]]
            p = Partition(nodes, replicas=(node.id,), local_retention_bytes=-2)
            p.leader = lambda: node
            p.write(5)
            p.wait_until(remoteSegments=2, copyLagSegments=0)
            shard = os.path.join(node.data, f"{tiering.METADATA}-0", f"{0:020}.log")
            size = os.path.getsize(shard)

            with frozen(nodes[3 - node.id].process):
                equal(configure(node, "t", **OFF), 0, "turning off")
                wait_for(lambda: os.path.getsize(shard) > size, "the sweep's first record", 60)
                equal(configure(node, "t", **ON), 0, "turning on")
                p.wait_until(localStartOffset=4)

            wait_for(lambda: tiering.DELETE_FINISHED in [e.state for e in events(nodes, "t")], "the sweep's last record", 60)
            p.check_nothing_lost(node, lambda: read_folder(store), 5)
            p.write(2)
            p.wait_until(localStartOffset=6, problem=None)


@case(needs=(), seconds=300)
def tiering_is_turned_off_and_on_while_a_replica_looks_at_the_store():
    over, held = threading.Event(), []

    def hold_last_look(request, serve):
        answer = serve()
        if request.method != "PUT" and request.target.endswith(".indexes") and not held:
            held.append(request)
            over.wait()
        return answer

    with tiered_on_mock() as (nodes, mock):
        node, p = nodes[1], Partition(nodes, local_retention_bytes=-2)
        p.write(3)
        p.wait_until(remoteSegments=1, copyLagSegments=0)
        mock.meddle = hold_last_look
        equal(configure(node, "t", local_retention_bytes=1), 0, "a short local retention")
        wait_for(lambda: held, "the look at the objects", 60)

        equal(configure(node, "t", **OFF), 0, "turning off")
        wait_for(lambda: not segment_objects(mock), "the objects to go", 60)
        equal(configure(node, "t", remote_storage_enable="true", remote_log_copy_disable="true", local_retention_bytes=-2), 0, "turning on")
        p.wait_until(remoteSegments=0)
        over.set()

        # The next job of that kind runs only after the one that was held.
        equal(configure(node, "t", remote_log_copy_disable="false", local_retention_bytes=1), 0, "copying")
        p.write(2)
        p.wait_until(localStartOffset=4)
        p.check_nothing_lost(node, lambda: segment_objects(mock), 5)


@case(needs=(), seconds=300)
def tiering_is_turned_off_and_on_while_a_broker_is_cut_off():
    """When it hears that tiering was off, its log starts at its local start. So that must not have moved since."""
    with tempfile.TemporaryDirectory() as store:
        with Nodes("broker", "controller", **tiering.settings(f"file://{store}", broker_session_timeout_ms=600_000)) as nodes:
            node, line = nodes[1], Line()
            line.behind = nodes[2].controller_port
            stop(node)
            start(node, controller_quorum_voters=f"2@{line.address}")
            nodes.complete()
            p = Partition(nodes)
            p.write(3)
            p.wait_until(localStartOffset=2)

            def configure_at_controller(**values):
                configs = [{"name": k.replace("_", "."), "configOperation": 0, "value": str(v)} for k, v in values.items()]
                with wire.Connection(nodes[2].controller) as connection:
                    resources = [{"resourceType": 2, "resourceName": "t", "configs": configs}]
                    equal(wire.errors_in(connection.call("IncrementalAlterConfigs", 1, resources=resources)), {0}, "the errors")

            line.cut()
            configure_at_controller(**OFF)
            p.write(4)
            wait_for(lambda: p.tier()["localStartOffset"] > 2 or p.tier()["problem"], "an attempt to delete local segments", 60)

            line.heal()
            wait_for(lambda: not p.tier(), "the broker to hear that tiering is off", 120)
            equal(p.start(), 2, "the start")

            configure_at_controller(**ON)
            p.wait_until(localStartOffset=6, problem=None)
            equal(p.start(), 2, "the start once tiering is on again")
            p.check_nothing_lost(node, lambda: read_folder(store), 7, 2)


@case(needs=(), seconds=120)
def a_broker_with_another_number_of_metadata_partitions():
    with tiered(rlmm_config_remote_log_metadata_topic_num_partitions=50) as nodes:
        node, p = nodes[1], Partition(nodes)
        p.write(5)
        p.wait_until(localStartOffset=4)

        for count, end in ((7, 7), (50, 9)):
            stop(node)
            start(node, rlmm_config_remote_log_metadata_topic_num_partitions=count)
            p.write(2)
            p.wait_until(localStartOffset=end - 1, remoteSegments=end // 2, problem=None)
            equal(Log(node, "t", 0, None).read(), list(range(end)), f"what a consumer reads with {count}")


@case(needs=(), seconds=120)
def a_broker_without_tiered_storage_says_so():
    with tiered(3, remote_log_storage_system_enable=("true", "true", "false"), later=3) as nodes:
        start(nodes[3])
        nodes.complete()
        Partition(nodes, replicas=(1, 3))
        wait_for(lambda: nodes[3].says("topic t has remote.storage.enable=true, so this broker needs"), "the error", 60)


@case(needs=(), seconds=120)
def a_log_moves_to_another_directory():
    with tempfile.TemporaryDirectory() as disks, tiered(log_dirs=f"{disks}/a,{disks}/b") as nodes:
        node, p = nodes[1], Partition(nodes)
        p.write(7)
        p.delete_records(1)
        p.wait_until(localStartOffset=6)

        other = f"{disks}/b" if os.path.exists(f"{disks}/a/t-0") else f"{disks}/a"
        answer = node.ask("AlterReplicaLogDirs", 2, dirs=[{"path": other, "topics": [{"name": "t", "partitions": [0]}]}])
        equal(wire.errors_in(answer), {0}, "the errors of the move")
        wait_for(lambda: os.path.exists(f"{other}/t-0"), "the move", 60)
        equal(p.start(), 1, "the start after the move")

        node.kill()
        start(node)
        p.write(2)
        p.wait_until(localStartOffset=8, remoteSegments=4, problem=None)
        equal(Log(node, "t", 0, None).read(1), list(range(1, 9)), "what a consumer reads")


@case(needs=(), seconds=300)
def damage_is_repaired_before_it_is_copied():
    with tiered(3, **QUICK_ELECTIONS) as nodes:
        p = Partition(nodes, replicas=(1, 2), remote_log_copy_disable="true", local_retention_bytes=-2)
        p.write(7)
        with open(p.files(nodes[1])[1], "r+b") as f:
            f.seek(200)
            f.write(b"rot")
        os.remove(p.files(nodes[1], "snapshot")[0])

        equal(configure(nodes[1], "t", remote_log_copy_disable="false", local_retention_bytes=1), 0, "copying")
        for node in (nodes[1], nodes[2]):
            p.wait_until(node, localStartOffset=6)
        equal(tiering.stored_values(read_folder(nodes.store)), {o: value_of(o) for o in range(6)}, "the records in the store")


@case(needs=(), seconds=300)
def damage_after_the_verification_is_not_copied():
    def damage_and_refuse(request, serve):
        if request.method != "PUT":
            return serve()
        mock.meddle = None
        with open(p.files(nodes[1])[0], "r+b") as f:
            f.seek(200)
            f.write(b"rot")
        return response(501)  # so the upload begins again, without If-None-Match

    with tiered_on_mock(3, **QUICK_ELECTIONS) as (nodes, mock):
        p = Partition(nodes, replicas=(1, 2))
        mock.meddle = damage_and_refuse
        p.write(3)
        for node in (nodes[1], nodes[2]):
            p.wait_until(node, localStartOffset=2)
        equal([name for name, data in segment_objects(mock).items() if b"rot" in data], [], "damaged objects")
        p.check_nothing_lost(nodes[1], lambda: segment_objects(mock), 3)


@case(needs=(), seconds=120)
def the_store_stands_in_for_a_damaged_segment():
    with tiered() as nodes:
        node, p = nodes[1], Partition(nodes, local_retention_bytes=-2, file_delete_delay_ms=0)
        p.write(7)
        p.wait_until(remoteSegments=3, copyLagSegments=0)
        with open(p.files(node)[1], "r+b") as f:
            f.seek(200)
            f.write(b"rot")
        snapshot = p.files(node, "snapshot")[1]  # at that segment's end, so it cannot be made again
        os.truncate(snapshot, 3)

        node.ask("ScrubLogs", 0, start=True)
        p.wait_until(localStartOffset=4)
        equal(os.path.getsize(snapshot), NO_PRODUCERS_BYTES, "the snapshot at the local start")
        equal(node.ask("ScrubLogs", 0, start=False)["ranges"], [], "damage and losses")
        p.check_nothing_lost(node, lambda: read_folder(nodes.store), 7)

        def is_restored():
            node.ask("ScrubLogs", 0, start=True)
            with contextlib.suppress(FileNotFoundError):
                return os.path.getsize(snapshot) == NO_PRODUCERS_BYTES
            return False

        os.truncate(snapshot, 3)
        wait_for(is_restored, "the snapshot at the local start to come from the store", 60)

        wait_for(lambda: not p.files(node, "deleted"), "the files to be deleted", 60)
        stop(node)
        run([ottla_binary(), "log", "verify", os.path.join(node.data, "t-0")])


@case(needs=(), seconds=120)
def a_recovery_without_the_first_snapshot_shows_no_aborted_record():
    with tiered_nodes(tiering.BOTH) as nodes:
        node = nodes[1]
        (log,) = create(node, "t")
        committed, local_start = write_transactions(log)
        log.wait_until_remote(local_start)

        def lose_snapshot():
            node.kill()
            os.remove(os.path.join(node.data, ".ottla-boot"))  # as after a power cut
            os.truncate(os.path.join(node.data, "t-0", f"{local_start:020}.snapshot"), 3)
            node.start()

        lose_snapshot()
        equal(log.wait_until_led().read(committed=True), committed, "the records with the store's snapshot")

        # The last segment's own is damaged, so its records are replayed.
        last = [path for path in objects(nodes.store) if path.endswith(".indexes")][-1]
        with open(last.replace(".indexes", ".rsm-manifest"), encoding="utf-8") as f:
            position = json.load(f)["segmentIndexes"]["producerSnapshot"]["position"]
        patch(last, position, b"rot")
        lose_snapshot()
        equal(log.wait_until_led().read(committed=True), committed, "the records with a snapshot that was made again")

        patch(last.replace(".indexes", ".log"), 70, b"rot")
        lose_snapshot()
        wait_for(lambda: node.says_since_start("=true for the topic, which may expose aborted records"), "the advice", 60)
        check(not node.leads("t", [0]), "a log without its producers is served")
        equal(configure(node, "t", unclean_leader_election_enable="true"), 0, "taking the risk")
        log.wait_until_led()
        wait_for(lambda: node.says_since_start("are forgotten, so consumers may get aborted records"), "the loss to be logged")


@case(needs=(), seconds=300)
def leaders_change():
    with tiered(3, **QUICK_ELECTIONS) as nodes:
        p = Partition(nodes, replicas=(1, 2, 3), local_retention_bytes=8 * BATCH_BYTES)
        shards = wait_for(lambda: nodes[1].partitions(tiering.METADATA), "the metadata topic")
        equal([len(shard["replicaNodes"]) for shard in shards], [3, 3, 3], "its replicas")

        for _ in range(3):
            p.write(5)
            leader = p.leader()
            leader.kill()
            p.write(2)
            start(leader)
            nodes.in_sync(leader, "t", 3)
            nodes.in_sync(leader, tiering.METADATA, 3)

        equal(configure(nodes[1], "t", local_retention_bytes=1), 0, "a short local retention")
        for node in nodes.all:
            p.wait_until(node, localStartOffset=20, problem=None)
            p.check_nothing_lost(node, lambda: read_folder(nodes.store), 21)
        equal(p.start(), 0, "the start")

        # Nobody who leads the partition hears of the deletion.
        alone = Partition(nodes, "alone", replicas=(3,))
        alone.write(3)
        alone.wait_until(localStartOffset=2)
        stop(nodes[3])
        tiering.delete_topic(nodes[1], "alone")
        wait_for(lambda: not objects(nodes.store, "alone"), "the sweep", 60)


@case(needs=(), seconds=300)
def an_unclean_election():
    with tiered(3, **QUICK_ELECTIONS) as nodes:
        p = Partition(nodes, replicas=(1, 2), unclean_leader_election_enable="true", local_retention_bytes=-2)
        p.write(3)
        stop(nodes[2])
        for _ in range(6):
            p.produce(records.batch([b"%-400s" % b"lost"]))
        p.wait_until(remoteSegments=4, copyLagSegments=0)

        nodes[1].freeze()
        start(nodes[2])
        wait_for(lambda: nodes[2].leads("t", [0]), "the unclean election", 120)
        nodes[1].kill()
        p.write(6)
        equal(configure(nodes[2], "t", local_retention_bytes=1), 0, "a short local retention")
        p.wait_until(localStartOffset=8)
        stored = {name: data for name, data in read_folder(nodes.store).items() if name.endswith(".log") and b"lost" not in data}
        offsets = {offset for data in stored.values() for offset, *_ in records.records_of(data)}
        equal(sorted(offsets), list(range(8)), "the new leader's records in the store")

        # KAFKA-16511: retention goes on, and takes the other history with it.
        p.delete_records(8)
        wait_for(lambda: not objects(nodes.store), "all objects to go", 60)


@case(needs=(), seconds=300)
def nothing_expires_without_the_controller():
    with tempfile.TemporaryDirectory() as store, Nodes("broker", "controller", **tiering.settings(f"file://{store}")) as nodes:
        p = Partition(nodes, retention_bytes=4 * BATCH_BYTES)
        p.write(3)
        p.wait_until(localStartOffset=2)

        with frozen(nodes[2].process):
            p.write(4)
            p.wait_for_problem("nothing is deleted until")
            equal(p.start(), 0, "the start")
            p.check_nothing_lost(nodes[1], lambda: read_folder(store), 7)
        p.wait_until(localStartOffset=6, remoteSegments=2, problem=None)
        equal(p.start(), 2, "the start with the controller")


@case(needs=(), seconds=120)
def the_quota_delays_copies():
    with tiered(remote_log_manager_copy_max_bytes_per_second=1) as nodes:
        p = Partition(nodes)
        p.write(7)
        p.wait_until(remoteSegments=1, copyLagSegments=2, localStartOffset=2)
        equal(configure(nodes[1], "", 4, remote_log_manager_copy_max_bytes_per_second=1 << 30), 0, "raising the quota")
        p.wait_until(localStartOffset=6)


@case(needs=(), seconds=120)
def brokers_with_logins_and_acls():
    login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="broker" password="secret" user_broker="secret";'
    ports = [free_port() for _ in range(2)]
    with tempfile.TemporaryDirectory() as store:
        nodes = Nodes(tiering.BOTH, "broker")
        for node, port in zip(nodes.all, ports):
            controller = f",CONTROLLER://{node.controller}" if "controller" in node.roles else ""
            values = {
                **tiering.settings(f"file://{store}/s"),
                "listeners": f"PLAINTEXT://{node.bootstrap},INSIDE://127.0.0.1:{port}{controller}",
                "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,INSIDE:SASL_PLAINTEXT",
                "inter.broker.listener.name": "INSIDE",
                "sasl.enabled.mechanisms": "PLAIN",
                "sasl.mechanism.inter.broker.protocol": "PLAIN",
                "listener.name.inside.plain.sasl.jaas.config": login,
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users": "User:broker;User:ANONYMOUS",
            }
            with open(node.properties, "a", encoding="utf-8") as out:
                out.writelines(f"\n{key}={value}" for key, value in values.items())

        with nodes:
            p = Partition(nodes, replicas=(2, 1))
            p.write(5)
            for node in nodes.all:
                p.wait_until(node, localStartOffset=4)
            p.delete_records(2)
            p.wait_until(remoteSegments=1, problem=None)


@case(needs=(), seconds=400)
def seaweedfs():
    with s3.seaweedfs() as url, tiered(1, f"s3://{s3.BUCKET}/a/b", ottla_remote_storage_s3_endpoint=url) as nodes:
        p = Partition(nodes)
        p.write(5)
        p.wait_until(localStartOffset=4, remoteSegments=2, problem=None)
        equal(s3.ask(url, "GET").count(b"<Key>a/b/t-"), 6, "the objects")
        tiering.delete_topic(nodes[1], "t")
        wait_for(lambda: b".log<" not in s3.ask(url, "GET"), "the objects to go", 60)


main()
