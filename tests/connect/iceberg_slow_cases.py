"""IcebergSink: positions, upserts and maintenance, as pyiceberg sees them."""

import json
import os
import pathlib
import time

from lib import lake, s3
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode, route
from lib.lake_tables import EXPIRING, MAINTAINED, UPSERTS, Topic, check_snapshots, check_unique_keys, stored_files, summary, wait_metadata
from lib.sinks import DAY, DEAD_LETTERS, NOON, wait_committed

HOURLY = {"iceberg.control.commit.interval-ms": 3600000}


def catch_up(node, topic, connector="lake"):
    return lake.wait_position(node, lambda: lake.metadata_in(node.path("lake"), "t"), topic.end(), connector)


def read(node, **scan):
    return lake.rows(lake.load_from(node.path("lake"), "t"), **scan)


def wait_records(node, count):
    return wait_metadata(node.path("lake"), lambda m: summary(m).get("total-records", 0) >= count, f"{count} rows")


def stop(node):
    node.stop("lake")
    wait_for(lambda: node.status("lake")["connector"]["state"] == "STOPPED", "the connector to stop", TIMEOUT)


@case(seconds=400, needs=())
def committed_records_become_rows():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap, 2)
        topic.write("ab", deleted="a")
        topic.write("c", partition=1, now=NOON + DAY)
        topic.write("d", partition=1, now=-1)
        topic.cluster.transact("aborted", "t", b'{"n": 100}', commit=False)
        topic.cluster.transact("committed", "t", b'{"n": 200}', commit=True)
        topic.appended.append(200)
        node.create("lake", lake.sink(node, "t", MAINTAINED))
        catch_up(node, topic)
        topic.check_rows(read(node))

        table = lake.load_from(node.path("lake"), "t")
        one_day = "_kafka_timestamp >= '2024-03-01T00:00:00+00:00' and _kafka_timestamp < '2024-03-02T00:00:00+00:00'"
        for row_filter, key in ((one_day, b"c"), ("_kafka_timestamp is null", b"d"), ("n = 3", b"c")):
            equal([row["_kafka_key"] for row in read(node, row_filter=row_filter)], [key], row_filter)
            equal(len(table.scan(row_filter).plan_files()), 1, f"the files for {row_filter}")
        equal(check_snapshots(table), stored_files(node.path("lake")), "the files")

        # The position is the table's: neither the group's offsets nor the connector's name count.
        wait_committed(node, "lake", topic.end())
        versions = lake.versions(node.path("lake"), "t")
        stop(node)
        wait_for(lambda: node.ask("DELETE", route("lake", "/offsets"))[0] == 200, "the reset", TIMEOUT)
        node.resume("lake")
        wait_committed(node, "lake", topic.end())
        node.delete("lake")
        node.create("renamed", lake.sink(node, "t", {"directory": node.path("lake") + "//./"}))
        wait_committed(node, "renamed", topic.end())
        equal(lake.versions(node.path("lake"), "t"), versions, "the versions of an idle table")

        topic.cluster.insist("CreatePartitions", 1, topics=[{"name": "t", "count": 3, "assignments": None}], timeoutMs=30000)
        topic.partitions = 3
        topic.write("e", partition=2)
        catch_up(node, topic, "renamed")
        topic.check_rows(read(node))


@case(seconds=300, needs=())
def tasks_share_whole_topics():
    with ConnectNode() as node:
        names = {"x.A-1": "x_a_1", "x.b": "x_b", "x.c": "x_c"}
        for name in names:
            node.web.create(name, partitions_count=3)
            node.produce(name, [json.dumps({"value": f'{{"n": {n}}}', "partition": n % 3}) for n in range(6)], "-f", "json")
        node.create("lake", lake.sink(node, None, {"topics.regex": "x.*", "tasks.max": 2, "path.period": "hour"}))
        for table in names.values():
            equal(sorted(row["n"] for row in lake.wait_rows_in(node, node.path("lake"), table, 6)), list(range(6)), table)

        node.web.create("x-B")
        equal(node.wait_trace("lake", "belongs to the topic x.b")["state"], "FAILED", "the task with a clash")


@case(seconds=300, needs=())
def bad_records_and_full_buffers():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap)
        topic.write("ab")
        topic.cluster.produce("t", b'{"no": "key"}', (b"c", b"{no JSON", ()))
        node.create("lake", lake.sink(node, "t", UPSERTS | HOURLY))
        check("has no key" in node.wait_failed("lake"), "the reason")
        topic.check_rows(read(node), upserts=True)

        topic.write("ad")
        node.change("lake", DEAD_LETTERS | {"buffer.max.bytes": 1})
        wait_records(node, 4)
        topic.check_rows(read(node), upserts=True)
        equal(len(node.records("dead")), 2, "the dead letters")

        node.change("lake", {"iceberg.tables.upsert-mode-enabled": "false"})
        node.wait_trace("lake", "was written with iceberg.tables.upsert-mode-enabled=true")


@case(seconds=300, needs=())
def a_topic_is_created_again():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap)

        def create_again():
            topic.cluster.delete("t")
            topic.cluster.create("t", retention_ms=-1)

        topic.write("ab")
        node.create("lake", lake.sink(node, "t"))
        catch_up(node, topic)
        create_again()
        topic.write("cde", now=NOON + 1)
        check("iceberg.on-new-topic" in node.wait_failed("lake"), "the advice")
        equal(len(read(node)), 2, "the rows of a failed task")

        node.change("lake", {"iceberg.on-new-topic": "restart"})
        wait_records(node, 5)
        topic.check_rows(read(node))

        # Another tool has copied these three records. Nothing proves that, so the task says what it skips.
        stop(node)
        create_again()
        topic.cluster.produce("t", *[b'{"n": 0}'] * 3, now=NOON + 1)
        topic.write("fghi", now=NOON + 2)
        node.change("lake", {"iceberg.on-new-topic": "continue"})
        node.resume("lake")
        wait_records(node, 9)
        topic.check_rows(read(node))
        node.wait_trace("lake", "is read from offset 3. The records before that are skipped")

        # A topic that ends before the table's offset is no such copy.
        stop(node)
        create_again()
        topic.write("jk", now=NOON + 4)
        node.resume("lake")
        wait_records(node, 11)
        topic.check_rows(read(node))


@case(seconds=300, needs=())
def timestamps_in_the_future_repeat_nothing():
    """Records that are no rows, because they are bad or before the table's start, must not look like those of another log."""
    with ConnectNode() as node:
        topic, soon = Topic(node.bootstrap, 2), int(time.time() + 1800) * 1000
        topic.cluster.produce("t", b'{"n": -1}', now=soon)
        node.create("lake", lake.sink(node, "t", DEAD_LETTERS | HOURLY | {"consumer.override.auto.offset.reset": "latest"}))
        wait_committed(node, "lake", 1)
        topic.write("ab")
        topic.write("c", partition=1)
        topic.cluster.produce("t", b"{no JSON", partition=1, now=soon)
        node.wait_records("dead", 1)

        # A new partition makes the task commit what it has.
        topic.cluster.insist("CreatePartitions", 1, topics=[{"name": "t", "count": 3, "assignments": None}], timeoutMs=30000)
        wait_records(node, 1)
        node.change("lake", {"iceberg.control.commit.interval-ms": 100})
        topic.write("d")
        topic.write("e", partition=1)
        catch_up(node, topic)
        stop(node)
        node.resume("lake")
        topic.write("f", partition=1)
        catch_up(node, topic)
        topic.check_rows(read(node))
        equal(len(node.records("dead")), 1, "the dead letters")


@case(seconds=400, needs=())
def upserts():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap, 2)
        node.create("lake", lake.sink(node, "t", UPSERTS))

        def commit(keys, deleted=(), **where):
            topic.write(keys, deleted, **where)
            catch_up(node, topic)
            topic.check_rows(read(node), upserts=True)

        commit("", deleted="z")
        commit(["a", "b", "a", "c", "", "d"], deleted="d")
        commit("ad", deleted=["b", ""])
        commit("", deleted="a")
        commit(range(25000))  # enough to fold the key index
        commit(["a", 7], deleted=[8])
        node.restart("lake")
        commit(["b", 7, 8, 9], deleted="c")

        # Between partitions the later timestamp wins, in whatever order they are read.
        commit("b", partition=1, now=NOON + 5)
        topic.cluster.produce("t", (b"b", b'{"n": -1}', ()), now=NOON + 1)
        commit("x")
        commit("b", partition=1, now=NOON)
        commit(range(30000, 51000), deleted="q", partition=1, now=NOON + 5)
        topic.cluster.produce("t", (b"q", b'{"n": -1}', ()), now=NOON + 1)
        commit("x")

        table = lake.load_from(node.path("lake"), "t")
        check_unique_keys(table)
        check_snapshots(table)


@case(seconds=300, needs=())
def a_tombstone_outlives_a_restart():
    """An open transaction keeps the key's older value from being read, as a backlog would."""
    with ConnectNode() as node:
        topic = Topic(node.bootstrap, 2)
        topic.cluster.transact("open", "t", b"{}", None)
        topic.write(["moved", "stays"])
        topic.write(["new"], deleted=["moved"], partition=1, now=NOON + 1)
        node.create("lake", lake.sink(node, "t", UPSERTS))
        wait_metadata(node.path("lake"), lambda metadata: lake.position(metadata)["offsets"] == [0, 2], "the tombstone")
        stop(node)

        topic.cluster.insist("InitProducerId", 2, transactionalId="open", transactionTimeoutMs=600000)  # aborts it
        node.resume("lake")
        catch_up(node, topic)
        topic.write(["last"])
        catch_up(node, topic)
        topic.check_rows(read(node), upserts=True)
        wait_for(lambda: not list(pathlib.Path(node.path("lake")).rglob("*.tombstones")), "the file of tombstones to go", TIMEOUT)


@case(seconds=300, needs=())
def a_deleted_file_of_tombstones_gets_a_warning():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap, 2)
        topic.cluster.transact("open", "t", b"{}", None)
        topic.write(["moved"])
        topic.write(["new"], deleted=["moved"], partition=1, now=NOON + 1)
        node.create("lake", lake.sink(node, "t", UPSERTS))
        wait_metadata(node.path("lake"), lambda metadata: lake.position(metadata)["offsets"] == [0, 2], "the tombstone")
        stop(node)

        for file in pathlib.Path(node.path("lake")).rglob("*.tombstones"):
            file.unlink()
        topic.cluster.insist("InitProducerId", 2, transactionalId="open", transactionTimeoutMs=600000)  # aborts it
        node.resume("lake")
        node.wait_trace("lake", "keys that were deleted lately may return")


def maintain(upserts):
    with ConnectNode() as node:
        directory, topic = node.path("lake"), Topic(node.bootstrap)
        node.create("lake", lake.sink(node, "t", {"iceberg.maintenance.interval-ms": 0, "buffer.max.bytes": 1, **EXPIRING, **upserts}))
        topic.write(n % 17 for n in range(105))
        topic.write("z", deleted=[3], now=NOON + DAY)
        equal(len(catch_up(node, topic)["snapshots"]), 107, "the snapshots without maintenance")
        wait_committed(node, "lake", 107)
        table = lake.load_from(directory, "t")
        check(len(table.current_snapshot().manifests(table.io)) <= 40, "the manifests pile up")
        equal(len(lake.versions(directory, "t")), 100, "the versions")

        # All files are old now, and only one of them is an orphan of the sink's.
        stop(node)
        some = next(pathlib.Path(directory, "kafka/t/data").iterdir())
        orphan, young, foreign = (some.with_name(name) for name in (some.stem + "0.parquet", some.stem + "1.parquet", "spark.parquet"))
        orphan.touch()
        foreign.touch()
        for url in stored_files(directory):
            os.utime(url.removeprefix("file://"), (0, time.time() - 4 * 86400))
        young.touch()

        node.change("lake", MAINTAINED | {"buffer.max.bytes": None})
        node.resume("lake")
        wait_for(lambda: not orphan.exists(), "the orphan to be deleted", TIMEOUT)
        tidy = wait_metadata(directory, lambda m: len(m["snapshots"]) == 1, "snapshots to expire")
        equal((summary(tidy)["total-data-files"], summary(tidy)["total-delete-files"]), (1 if upserts else 3, 0), "the files")
        topic.check_rows(read(node), upserts)
        wanted = check_snapshots(lake.load_from(directory, "t")) | {f"file://{young}", f"file://{foreign}"}
        wait_for(lambda: stored_files(directory) == wanted, "only the files of the last snapshot to be left", TIMEOUT)
        equal(node.status("lake")["tasks"][0].get("trace"), None, "the warnings")


@case(seconds=400, needs=())
def appends_are_maintained():
    maintain({})


@case(seconds=400, needs=())
def upserts_are_maintained():
    maintain(UPSERTS)


@case(seconds=400, needs=())
def large_files_are_merged_only_for_their_deletes():
    with ConnectNode() as node:
        directory, topic = node.path("lake"), Topic(node.bootstrap)
        topic.write(range(20000))
        node.create("lake", lake.sink(node, "t", UPSERTS | MAINTAINED | {"iceberg.tables.auto-create-props.write.target-file-size-bytes": 100000}))
        catch_up(node, topic)

        def data_files():
            return {task.file.file_path for task in lake.load_from(directory, "t").scan().plan_files()}

        large = data_files()
        topic.write([], deleted=range(1000, 2000))
        catch_up(node, topic)
        for key in range(12):
            topic.write([key, "again"])
            catch_up(node, topic)
        wait_metadata(directory, lambda m: any(s["summary"]["operation"] == "replace" for s in m["snapshots"]), "a merge")
        deletes = {file.record_count for task in lake.load_from(directory, "t").scan().plan_files() for file in task.delete_files}
        check(1000 in deletes, f"the large delete file was rewritten: {deletes}")
        check(large <= data_files(), "the large file was rewritten")
        topic.check_rows(read(node), upserts=True)

        topic.write([5], deleted=range(10000, 20000))
        wait_metadata(directory, lambda m: summary(m)["total-records"] < 11000, "deleted rows to be removed")
        topic.write([6, 9999, "again"])
        catch_up(node, topic)
        topic.check_rows(read(node), upserts=True)
        check_snapshots(lake.load_from(directory, "t"))


@case(seconds=300, needs=())
def a_damaged_table_is_not_built_on():
    with ConnectNode() as node:
        directory, topic = node.path("lake"), Topic(node.bootstrap)
        node.create("lake", lake.sink(node, "t"))
        topic.write("a")
        listed = pathlib.Path(catch_up(node, topic)["snapshots"][0]["manifest-list"].removeprefix("file://"))

        # Cut after its header, a manifest list is a valid Avro file.
        whole = listed.read_bytes()
        listed.write_bytes(whole[: whole.index(whole[-16:]) + 16])
        topic.write("b")
        check(str(listed) in node.wait_failed("lake"), "the damaged file is not named")
        listed.unlink()
        node.restart("lake")
        node.wait_trace("lake", f"{listed} does not exist")
        listed.write_bytes(whole)
        node.restart("lake")
        wait_records(node, 2)

        newest = lake.versions(directory, "t")[-1]
        os.truncate(newest, 100)
        topic.write("c")
        node.wait_trace("lake", "move it away")
        os.unlink(newest)
        node.restart("lake")
        wait_records(node, 3)
        topic.check_rows(read(node))

        wait_committed(node, "lake", 3)
        os.rename(f"{directory}/kafka", f"{directory}/moved")
        topic.write("d")
        node.wait_trace("lake", "is gone")
        node.change("lake", {"iceberg.namespace": "moved"})
        node.wait_trace("lake", "cannot be moved")
        node.change("lake", {"iceberg.namespace": None})
        node.wait_trace("lake", "has started a new one")
        wait_records(node, 4)
        topic.check_rows(read(node))


@case(seconds=300, needs=())
def the_first_rows_do_not_wait_for_the_interval():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap)
        topic.write("a")
        node.create("lake", lake.sink(node, "t", {"iceberg.control.commit.interval-ms": None}))
        wait_for(lambda: any(lake.position(lake.metadata_in(node.path("lake"), "t"))["offsets"]), "a commit within the first minute", 45)
        topic.check_rows(read(node))


@case(seconds=300, needs=())
def wrong_settings_and_stores():
    with ConnectNode() as node:
        properties = "iceberg.tables.auto-create-props."
        wrong = {"iceberg.namespace": "a/b", "iceberg.control.commit.interval-ms": 99, "iceberg.on-new-topic": "skip", "path.period": "week",
                 "iceberg.tables": "db.t", "directory": node.path("a#b"), f"{properties}format-version": 3, f"{properties}ottla.position": "{}",
                 f"{properties}history.expire.max-snapshot-age-ms": "1d", f"{properties}write.parquet.compression-codec": "lzo",
                 "consumer.override.isolation.level": "read_uncommitted"}  # fmt: skip
        for key, value in wrong.items():
            equal(list(node.problems(lake.sink(node, "t", {key: value}))), [key], f"the problems of {key}={value}")

        Topic(node.bootstrap).write("a")
        for conditions in ("ignored", "refused"):
            with s3.S3Mock(conditions=conditions) as mock:
                node.create(conditions, lake.sink(node, "t", mock.settings))
                check("conditional writes" in node.wait_failed(conditions), "the advice")
                equal(mock.objects, {}, "the bucket")

        outside = pathlib.Path(node.broker.folder, "outside")
        (outside / "t/metadata").mkdir(parents=True)
        os.mkdir(node.path("lake"))
        os.symlink(outside, node.path("lake/kafka"))
        node.create("lake", lake.sink(node, "t"))
        check("ottla.connect.allowed.paths" in node.wait_failed("lake"), "the link is followed")
        equal(list((outside / "t/metadata").iterdir()), [], "the files outside")


if __name__ == "__main__":
    main()
