"""Everything that writes to a store, under Google's retention policy and Azure's immutability policy (lib/clouds.py)."""

import contextlib
import json
import os
import re
import tempfile
import unittest.mock
from collections.abc import Callable, Iterator

from lib import clouds, lake, records, s3, tiering
from lib.backups import Backup, cluster
from lib.case import case, check, equal, main, wait_for
from lib.clouds import AzureMock, CloudMock, GoogleMock
from lib.connect import PLAIN_JSON, ConnectNode
from lib.nodes import BOTH, Nodes
from lib.sinks import KEEP, produce, wait_committed
from lib.tiering import Partition, tiered
from link_cli import TARGET_ID, command

HINT = "kafka/t/metadata/version-hint.text"
EXPIRING = {"iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms": 1, "iceberg.maintenance.interval-ms": 200}


def in_both_clouds(story: Callable[[CloudMock], None]) -> None:
    for kind in (GoogleMock, AzureMock):
        with kind() as mock:
            mock.is_locked = lambda _: True
            story(mock)


def names(mock: CloudMock, pattern: str) -> list[str]:
    return sorted(name for name in list(mock.objects) if re.search(pattern, name))


# ---- backups ----


def prune_as_locks_end(mock: CloudMock) -> None:
    backup = Backup(mock.store_url, mock.env)
    with cluster() as source:
        for value in (b"first", b"second", b"last"):
            source.create("orders")
            source.produce("orders", value)
            backup.create(source)
            source.delete("orders")

        def prune(*wanted: int) -> None:
            pruned = backup.run("prune", "--keep", 1)
            got = tuple(pruned[key] for key in ("deleted_points", "locked_points", "deleted_objects", "locked_objects"))
            equal((got, backup.warnings), (wanted, ""), "the points and the objects that are deleted and locked")
            check(backup.run("verify")["ok"], "the backup")

        prune(0, 2, 0, 0)

        # A point that a hold keeps needs its objects, although their own locks have ended.
        held = names(mock, "/points/")[0]
        mock.is_locked = lambda name: name == held
        prune(1, 1, 1, 0)
        backup.restore(source, "--point", backup.run("list")[0]["time_ms"], "--prefix", "held.")
        equal(source.values("held.orders"), [b"first"], "the records of the point that is held")

        # No point says any longer whose this object is.
        mock.is_locked = lambda name: name.endswith(".log")
        prune(1, 0, 0, 1)
        prune(0, 0, 0, 1)
        mock.is_locked = lambda _: False
        prune(0, 0, 1, 0)
        equal(len(mock.objects), 2, f"the last point and its object, in {list(mock.objects)}")


@case(needs=())
def prune_deletes_what_the_lock_has_released() -> None:
    in_both_clouds(prune_as_locks_end)


@case(needs=())
def a_run_that_cannot_be_revoked_keeps_its_base() -> None:
    """Its marker is from another machine, and from 1970."""
    with s3.S3Mock() as mock, cluster() as source:
        backup = Backup(f"s3://{s3.BUCKET}/p", mock.env)
        base = backup.create(source)["time_ms"]
        backup.create(source)
        mock.objects[f"p/runs/1-{base}"] = b"elsewhere 1"

        mock.faults_of["delete"] = [lambda _: s3.error(403, "RetentionPolicyNotMet")]
        pruned = backup.run("prune", "--keep", 1)
        equal((pruned["deleted_points"], pruned["locked_points"]), (0, 1), "the points that go and stay while the run may continue")
        equal(backup.run("prune", "--keep", 1)["deleted_points"], 1, "the points that go once it is revoked")


# ---- tiered storage ----


@contextlib.contextmanager
def tiered_in(mock: CloudMock) -> Iterator[tuple[Nodes, Partition]]:
    with unittest.mock.patch.dict(os.environ, mock.env), tiered(1, mock.store_url) as nodes:
        partition = Partition(nodes)
        partition.write(5)
        partition.wait_until(localStartOffset=4, remoteSegments=2, problem=None)
        yield nodes, partition


def await_refusal(mock: CloudMock, pattern: str) -> None:
    mock.refused.clear()
    wait_for(lambda: any(re.search(pattern, name) for name in mock.refused), f"an attempt to delete {pattern}", 60)


def tier_under_a_lock(mock: CloudMock) -> None:
    with tiered_in(mock) as (nodes, partition):
        equal(tiering.configure(nodes[1], "t", retention_bytes=1 << 30), 0, "the error of a new retention")
        await_refusal(mock, "/topics/")
        partition.delete_records(2)
        await_refusal(mock, "rsm-manifest")

        # A copy fails after its first object, which cannot be taken back.
        def refuse_indexes(work: Callable[[], bytes]) -> bytes:
            call = mock.calls[-1]
            if call.action != "put" or ".indexes" not in f"{call.name}{call.body[:400]}":
                return work()
            mock.outage = None
            return mock.error(403, "forbidden")

        mock.outage = refuse_indexes
        partition.write(4)
        partition.wait_until(localStartOffset=8, problem=None)
        equal((mock.outage, partition.read()), (None, {n: tiering.value_of(n) for n in range(2, 9)}), "the fault, and the records")

        tiering.stop(nodes[1])
        tiering.start(nodes[1])
        partition.write(2)
        partition.wait_until(localStartOffset=10, problem=None)

        tiering.delete_topic(nodes[1], "t")
        await_refusal(mock, "rsm-manifest")
        mock.is_locked = lambda _: False
        wait_for(lambda: not names(mock, "/t-") and len(names(mock, "/brokers/")) == 1, "the objects to go when their locks end", 60)


@case(seconds=300, needs=())
def tiering_deletes_later() -> None:
    in_both_clouds(tier_under_a_lock)


@case(seconds=200, needs=())
def a_broker_can_move_although_its_heartbeats_stay() -> None:
    with GoogleMock() as mock:
        mock.is_locked = lambda _: True
        with tiered_in(mock) as (nodes, partition):
            tiering.stop(nodes[1])
            folder, run = re.fullmatch(r"(.*/)\d+-(.*)", names(mock, "/brokers/")[-1]).groups()
            mock.objects |= {f"{folder}{count:020}-{run}": b"\nelsewhere:9092\n" for count in range(100, 3000)}
            tiering.start(nodes[1])
            partition.wait_for_problem("add an empty object")

            mock.objects[f"{folder}{3000:020}-{run}"] = b""
            partition.write(2)
            partition.wait_until(localStartOffset=6, problem=None)

            def requests_of_one_beat() -> list[str]:
                first = len(names(mock, "/brokers/"))
                wait_for(lambda: len(names(mock, "/brokers/")) > first + 1, "two heartbeats")
                about_beats = [call.action for call in mock.calls if "/brokers/" in f"{call.name}{call.query}{call.body[:400]}"]
                puts = [at for at, action in enumerate(about_beats) if action == "put"]
                return about_beats[puts[-2] : puts[-1]]

            requests_of_one_beat()
            equal(requests_of_one_beat(), ["put", "delete", "list"], "the requests of a heartbeat behind three pages of old ones")


@case(seconds=300, needs=())
def a_mirror_is_cut_although_its_segments_stay() -> None:
    def write(partition: Partition, tag: bytes, count: int) -> list[bytes]:
        values = [b"%-400s" % (b"%s %d" % (tag, n)) for n in range(count)]
        for value in values:
            partition.produce(records.batch([value]))
        return values

    def has_cut_records() -> bool:
        return any(b"lost" in body for body in list(mock.objects.values()))

    with GoogleMock() as mock, Nodes(BOTH, cluster_id=TARGET_ID) as standby:
        mock.is_locked = lambda _: True
        with tiered_in(mock) as (nodes, partition):
            command(standby[1], "link", "create", "dr", "--from", nodes[1].bootstrap)
            mirror = Partition.existing(standby)
            wait_for(lambda: mirror.offset(-1) == 5, "the first copy", 120)
            command(standby[1], "link", "failover", "dr")
            values = [tiering.value_of(n) for n in range(5)] + write(mirror, b"standby", 8)
            write(partition, b"lost", 6)
            partition.wait_until(localStartOffset=10)

            command(standby[1], "link", "reverse", "dr", "--yes")
            wait_for(lambda: partition.offset(-1) == len(values), "the old source to follow", 120)
            wait_for(lambda: partition.tier().get("localStartOffset", 0) >= 5, "a local start behind the cut", 60)
            equal((partition.read(), has_cut_records()), (dict(enumerate(values)), True), "the records, and whether the cut ones stay")

            mock.is_locked = lambda _: False
            wait_for(lambda: not has_cut_records(), "the cut records to go when their locks end", 60)


# ---- sinks ----


def settings_for(mock: CloudMock | s3.S3Mock, folder: str) -> dict[str, str]:
    if isinstance(mock, GoogleMock):
        return {"store.url": mock.url, "gcs.bucket.name": s3.BUCKET, "gcs.credentials.json": clouds.service_account_key(folder, mock.url)}
    return clouds.azure_settings(mock.url) if isinstance(mock, AzureMock) else mock.settings


def write_rows(node: ConnectNode, count: int) -> None:
    for n in range(1, count + 1):
        node.produce("t", [json.dumps({"n": n})])
        lake.wait_position(node, lambda: lake.metadata(node, "t"), n)


def sink_under_a_lock(mock: CloudMock) -> None:
    with tempfile.TemporaryDirectory() as folder, ConnectNode(KEEP) as node:
        settings = settings_for(mock, folder)
        produce(node, "lines", range(2))
        node.create("out", {"connector.class": "ObjectSink", "topics": "lines", **PLAIN_JSON, **settings, "flush.size": 1})
        wait_committed(node, "out", 2)

        node.web.create("t")
        node.create("lake", lake.sink(node, "t", {"directory": None, **settings, **EXPIRING}))
        write_rows(node, 4)
        wait_for(lambda: len({name for name in mock.refused if name.endswith(".avro")}) >= 3, "the files of all old snapshots to be tried", 60)
        node.wait_trace("lake", "the bucket locks")
        task = node.status("lake")["tasks"][0]
        check(task["state"] == "RUNNING" and "answers 40" not in task["trace"], task)


@case(seconds=300, needs=())
def sinks_keep_writing() -> None:
    in_both_clouds(sink_under_a_lock)


@case(seconds=300, needs=())
def the_version_hint_is_never_missing() -> None:
    for kind in (s3.S3Mock, GoogleMock, AzureMock):
        with kind() as mock, tempfile.TemporaryDirectory() as folder, ConnectNode() as node:
            node.web.create("t")
            node.create("lake", lake.sink(node, "t", {"directory": None, **settings_for(mock, folder)}))
            write_rows(node, 2)
            location = node.expect(200, "GET", "/iceberg/v1/namespaces/kafka/tables/t")["metadata-location"]
            wait_for(lambda: location.endswith(f"/v{mock.objects[HINT].decode()}.metadata.json"), "the hint")  # pylint: disable=cell-var-from-loop
            equal([call.name for call in mock.calls if call.action == "delete" and call.name == HINT], [], "the deletes of the hint")


if __name__ == "__main__":
    main()
