"""IcebergSink with the records that users have: any JSON without a setting, and PostgreSQL's change events with upserts."""

import contextlib
import datetime
import json

from lib import lake
from lib.backups import Cluster
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, PLAIN_JSON, ConnectNode
from lib.lake_tables import UPSERTS, check_snapshots, check_unique_keys
from lib.postgres import Postgres
from lib.sinks import DEAD_LETTERS, struct

TOPIC, TABLE = "db.public.t", "db_public_t"
NO_CONVERTER = {"value.converter": None, "value.converter.schemas.enable": None}
UNWRAP = {"transforms": "row", "transforms.row.type": "ExtractNewRecordState"}
MODE = "transforms.row.delete.tombstone.handling.mode"


class Pipeline:
    """From the table t to sinks, each of which has the namespace of its name."""

    def __init__(self, node, server):
        self.node, self.server = node, server

    def add_sink(self, name, more=None):
        self.node.create(name, lake.sink(self.node, TOPIC, {**NO_CONVERTER, **UPSERTS, "iceberg.namespace": name, **(more or {})}))

    def change(self, statements, events):
        """Waits until the topic has so many more records."""
        before = len(self.node.records(TOPIC))
        self.server.rows(statements)
        self.node.wait_records(TOPIC, before + events)

    def rows(self, sink):
        end = self.node.records(TOPIC)[-1]["offset"] + 1
        return sorted([str(row["id"]), row["v"]] for row in lake.wait_rows(self.node, TABLE, end, sink, sink))

    def check_equal(self, *sinks):
        for sink in sinks:
            equal(self.rows(sink), sorted(self.server.rows("SELECT id, v FROM t")), f"the rows of {sink}")


@contextlib.contextmanager
def pipeline(source=None):
    with Postgres(wal_level="logical") as server, ConnectNode() as node:
        server.rows("CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')")
        node.create("db", {"connector.class": "PostgresConnector", "database.hostname": "127.0.0.1", "database.port": server.port,
                           "database.user": "ottla", "database.dbname": "ottla", "topic.prefix": "db", "skipped.operations": "none",
                           "tombstones.on.delete": "false", **(source or {})})  # fmt: skip
        node.wait_records(TOPIC, 3)
        yield Pipeline(node, server)


@case(seconds=300, needs=())
def a_first_try():
    with ConnectNode() as node:
        values = [{"n": 1}, {"schema": struct(n="int64"), "payload": {"n": 2}}, {"payload": {"n": 3}, "schema": None},
                  {"schema": "v1", "payload": "p"}, {"schema": "v2", "payload": "q", "n": 4}]  # fmt: skip
        node.produce("t", map(json.dumps, values))
        node.create("lake", lake.sink(node, "t", NO_CONVERTER))
        rows = lake.wait_rows(node, "t", 5)
        equal([(row["n"], row["schema"]) for row in rows], [(1, None), (2, None), (3, None), (None, "v1"), (4, "v2")], "the rows")

        node.create("strict", lake.sink(node, "t", {"iceberg.namespace": "strict", "value.converter.schemas.enable": "true"}))
        check("For plain JSON" in node.wait_failed("strict"), "the advice")

        _, answer = node.ask("PUT", "/connectors/apache/config", {"connector.class": "org.apache.iceberg.connect.IcebergSinkConnector"})
        check("ottla.connect.IcebergSink" in answer["message"], f"the built-in class is not suggested: {answer}")


@case(seconds=400, needs=())
def deletes_and_truncates():
    with pipeline() as db:
        sinks = {"bare": {}, "unwrapped": UNWRAP, "dropping": UNWRAP | {MODE: "drop"}, "marking": UNWRAP | {MODE: "rewrite"}}
        for name, more in sinks.items():
            db.add_sink(name, more)
        db.check_equal(*sinks)

        db.change("UPDATE t SET v = 'A' WHERE id = 1; DELETE FROM t WHERE id = 2; UPDATE t SET id = 30 WHERE id = 3", 4)
        db.check_equal("bare", "unwrapped")
        for name, warning in ("dropping", "drops deletes"), ("marking", "__deleted=true"):
            db.node.wait_trace(name, warning)
            db.node.delete(name)

        for statements, events in (("INSERT INTO t VALUES (4, 'd'); TRUNCATE t; INSERT INTO t VALUES (1, 'e'), (5, 'f')", 4),
                                   ("UPDATE t SET v = 'F' WHERE id = 5; INSERT INTO t VALUES (30, 'g')", 2),
                                   ("TRUNCATE t", 1), ("TRUNCATE t", 1), ("INSERT INTO t VALUES (5, 'h')", 1)):  # fmt: skip
            db.change(statements, events)
            db.check_equal("bare", "unwrapped")

        db.add_sink("late")
        db.check_equal("late")
        check_unique_keys(table := lake.load(db.node, TABLE, "bare"))
        check_snapshots(table)
        equal([db.node.status(name)["tasks"][0].get("trace") for name in ("bare", "unwrapped")], [None, None], "the warnings")


@case(seconds=400, needs=())
def unwrapped_at_the_source():
    """A delete is then a null with a schema, which not every converter writes as a tombstone."""
    for converter in ({}, PLAIN_JSON, {"value.converter": "AvroConverter"}):
        with pipeline(UNWRAP | converter) as db:
            db.add_sink("lake", converter)
            db.change("DELETE FROM t WHERE id = 2; UPDATE t SET id = 30 WHERE id = 3", 3)
            db.check_equal("lake")


@case(seconds=400, needs=())
def large_values_and_defaults():
    with pipeline() as db:
        db.add_sink("lake")
        db.change("ALTER TABLE t ADD n int DEFAULT 5, ALTER v SET STORAGE EXTERNAL; INSERT INTO t VALUES (4, repeat('x', 9000))", 1)
        db.node.wait_trace("lake", "The column n of db.public.t was added with a default")

        db.change("UPDATE t SET n = 6 WHERE id = 4", 1)
        check("REPLICA IDENTITY FULL" in db.node.wait_failed("lake"), "the advice")

        # The advice of both messages repairs the table.
        db.change("ALTER TABLE t REPLICA IDENTITY FULL; UPDATE t SET n = n", 4)
        db.node.change("lake", {"errors.tolerance": "all"})
        wait_for(lambda: [task["state"] for task in db.node.status("lake")["tasks"]] == ["RUNNING"], "the task to run again", TIMEOUT)
        db.check_equal("lake")
        equal({row["id"]: row["n"] for row in lake.rows(lake.load(db.node, TABLE, "lake"))}, {1: 5, 2: 5, 3: 5, 4: 6}, "the new column")


@case(seconds=400, needs=())
def another_placeholder():
    """The source names it in a header. Debezium does not, so its sink needs the setting."""
    setting = {"unavailable.value.placeholder": "__unchanged__"}
    with pipeline(setting | {"header.converter": "JsonConverter"}) as db:
        no_header = {"transforms": "drop", "transforms.drop.type": "DropHeaders", "transforms.drop.headers": "__ottla.placeholder.__unchanged__"}
        sinks = {"untold": {}, "told": setting | no_header}
        for name, more in sinks.items():
            db.add_sink(name, more)
        db.change("ALTER TABLE t ADD n int, ALTER v SET STORAGE EXTERNAL; UPDATE t SET v = repeat('x', 9000) WHERE id = 1", 1)
        db.check_equal(*sinks)

        db.change("UPDATE t SET n = 6 WHERE id = 1", 1)
        for name in sinks:
            check("REPLICA IDENTITY FULL" in db.node.wait_failed(name), f"the advice of {name}")
            equal({row["id"]: len(row["v"]) for row in lake.rows(lake.load(db.node, TABLE, name))}, {1: 9000, 2: 1, 3: 1}, "the lengths")


@case(seconds=600, needs=())
def a_column_gets_another_type():
    moment = datetime.datetime(2026, 1, 1, 10, tzinfo=datetime.timezone.utc)
    for converter, new_cells in ({}, {"n__string": "5", "at__timestamptz": moment}), (PLAIN_JSON, {"n__string": "5"}):
        with pipeline(converter) as db:
            db.change("ALTER TABLE t ADD n int, ADD at timestamp; UPDATE t SET n = 5, at = '2026-01-01 10:00'", 3)
            db.add_sink("lake")
            db.check_equal("lake")

            db.server.rows("ALTER TABLE t ALTER n TYPE text, ALTER at TYPE timestamptz USING at AT TIME ZONE 'UTC'; UPDATE t SET v = 'new'")
            wait_for(lambda: [v for _, v in db.rows("lake")] == ["new"] * 3, "the changed rows", TIMEOUT, 0.2)
            equal([{name: row.get(name) for name in new_cells} for row in lake.rows(lake.load(db.node, TABLE, "lake"))], [new_cells] * 3, "cells")
            db.node.broker.wait_for_log("new column n__string")


@case(seconds=400, needs=())
def a_dropped_column_renumbers_protobufs_fields():
    converter = {"value.converter": "ProtobufConverter"}
    with pipeline(converter) as db:
        db.add_sink("lake", converter)
        db.change("ALTER TABLE t ADD w text; UPDATE t SET w = 'w'", 3)
        db.change("ALTER TABLE t DROP v; INSERT INTO t VALUES (4, 'new')", 1)
        row = lake.wait_rows(db.node, TABLE, db.node.records(TOPIC)[-1]["offset"] + 1, "lake", "lake")[-1]
        equal((row["v"], row["w"]), (None, "new"), "the cells")


@case(seconds=600, needs=())
def keys_with_a_new_schema():
    for converter in ("JsonConverter", "AvroConverter", "ProtobufConverter"):
        with pipeline({"key.converter": converter, "value.converter": converter}) as db:
            db.add_sink("lake", {"value.converter": converter})
            db.change("DELETE FROM t WHERE id = 2", 1)
            db.check_equal("lake")
            equal(db.node.status("lake")["tasks"][0].get("trace"), None, "the warnings")

            db.node.restart("lake")
            db.change("ALTER TABLE t ALTER id TYPE bigint; UPDATE t SET v = 'new'; DELETE FROM t WHERE id = 3", 3)
            db.check_equal("lake")
            equal(db.node.status("lake")["tasks"][0].get("trace"), None, "the warnings after a wider key")

            db.node.expect(200, "PUT", "/config", {"compatibility": "NONE"})
            db.change("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, v); INSERT INTO t VALUES (1, 'z')", 1)
            db.node.wait_trace("lake", "have a new schema")


@case(seconds=400, needs=())
def plain_json():
    with pipeline(PLAIN_JSON) as db:
        db.add_sink("lake")
        db.change("DELETE FROM t WHERE id = 2", 1)
        db.change("ALTER TABLE t ALTER id TYPE bigint", 2)
        db.check_equal("lake")
        check("new schema" not in db.node.wait_trace("lake", "have no schemas")["trace"], "a warning about keys whose bytes are the same")

        db.change("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, v); INSERT INTO t VALUES (1, 'z')", 1)
        db.node.wait_trace("lake", "have a new schema")


@case(seconds=300, needs=())
def events_that_cannot_be_applied():
    def event(key, op, table="t", **more):
        return key, json.dumps({"op": op, "source": {"connector": "postgresql", "schema": "public", "table": table}, **more}).encode(), ()

    with ConnectNode() as node:
        cluster = Cluster(node.bootstrap)
        cluster.create(TOPIC)
        cluster.produce(TOPIC, event(b"1", "c", after={"n": 1}), (b"2", b'{"n": 2, "op": "d", "source": "connector"}', ()),
                        event(None, "c", after={"n": 3}), event(b"1", "u"), event(None, "t", "other"))  # fmt: skip
        cluster.create("db.public.wide", 2)
        with_reasons = DEAD_LETTERS | {"errors.deadletterqueue.context.headers.enable": "true"}
        node.create("lake", lake.sink(node, f"{TOPIC},db.public.wide", UPSERTS | with_reasons))
        equal([row["n"] for row in lake.wait_rows(node, TABLE, 5)], [1, 2], "the rows")

        cluster.produce("db.public.wide", event(None, "t", "wide"))
        for letter, reason in zip(node.wait_records("dead", 4), ("primary key", "has no row", "not named after", "several partitions"), strict=True):
            check(reason in str(letter["headers"]), f"{reason!r} is not in {letter}")


if __name__ == "__main__":
    main()
