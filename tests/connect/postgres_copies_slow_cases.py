"""What happens between PostgreSQL's source and its sink does not make a copy differ in silence."""

import json

from lib.case import case, check, equal, main, wait_for
from lib.connect import JSON, PLAIN_JSON, TIMEOUT, ConnectNode
from postgres_sink.tools import UPSERT
from postgres_source.tools import config_of, logical_postgres, set_offset, start, stop, values_of

PLAIN_VALUES = {"value.converter": JSON, "value.converter.schemas.enable": "false"}


def create_sink(node, database, topic, more=None):
    node.create("sink", {"connector.class": "JdbcSinkConnector", "connection.url": f"jdbc:postgresql://127.0.0.1:{database.port}/ottla",
                         "connection.username": "ottla", "topics": topic, "collection.name.format": "copy", **PLAIN_VALUES,
                         "key.converter": "org.apache.kafka.connect.storage.StringConverter", **(more or {})})  # fmt: skip


@case(seconds=600, needs=())
def a_warning_outlives_the_run_of_its_task():
    with logical_postgres() as database, ConnectNode({"group.initial.rebalance.delay.ms": "0"}) as node:
        database.rows("create table items (id int primary key); create table copy (id int primary key)")
        start(node, database, "one", {"table.include.list": "public.items", "skipped.operations": "none", **PLAIN_VALUES})
        database.rows("truncate items")
        node.wait_records("one.public.items", 1)
        create_sink(node, database, "one.public.items")
        node.wait_trace("sink", "TRUNCATE")

        node.stop("sink")
        wait_for(lambda: not node.status("sink")["tasks"], "the sink to stop", TIMEOUT, 0.1)
        node.broker.stop()
        node.start()
        node.resume("sink")
        node.wait_trace("sink", "TRUNCATE")

        database.rows("insert into copy values (1); insert into items values (1)")
        node.wait_failed("sink")
        database.rows("delete from copy")
        node.restart("sink")
        node.wait_trace("sink", "TRUNCATE")

        node.restart("sink")
        wait_for(lambda: "trace" not in node.wait_running("sink")[0], "a restart to clear the warning", TIMEOUT, 0.1)


@case(seconds=600, needs=())
def a_changed_field_wins_over_its_header():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, term interval, price numeric(5,2), prices numeric(5,2)[], sizes real[]);"
                      "create table copy (like items including all);"
                      "insert into items values (1, '1 month', 'NaN', '{1.10,NaN}', '[0:1]={0.1,NaN}')")  # fmt: skip
        start(node, database, "one", {"table.include.list": "public.items", "value.converter.decimal.format": "NUMERIC", **PLAIN_VALUES})
        [record] = node.wait_records("one.public.items", 1)

        row = json.loads(record["value"])["after"]
        changed = {"id": 2, "term": None, "price": 0, "prices": [1.11, None], "sizes": [0.5]}
        node.produce("edited", [json.dumps({"value": json.dumps(value), "headers": record["headers"]}) for value in (row, changed)], "-f", "json")
        create_sink(node, database, "edited")

        wait_for(lambda: node.wait_running("sink") and len(database.rows("table copy")) == 2, "both rows", TIMEOUT, 0.1)
        expected = [*database.rows("table items"), ["2", None, "0.00", "{1.11,NULL}", "{0.5}"]]
        equal(database.rows("table copy order by id"), expected, "the copy")


@case(seconds=600, needs=())
def the_sink_learns_the_placeholder_of_its_source():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, n int, v text); alter table items alter v set storage external;"
                      "create table copy (like items including all); insert into items values (1, 0, repeat('x', 9000))")  # fmt: skip
        start(node, database, "one", {"table.include.list": "public.items", "unavailable.value.placeholder": "__unchanged__", **PLAIN_VALUES})
        database.rows("update items set n = 1")
        create_sink(node, database, "one.public.items", {"insert.mode": "upsert", "primary.key.mode": "record_value", "primary.key.fields": "id"})

        wait_for(lambda: node.wait_running("sink") and database.rows("select from copy where n = 1"), "the update", TIMEOUT, 0.1)
        equal(database.rows("select length(v) from copy"), [["9000"]], "the large value")


@case(seconds=600, needs=())
def bounds_of_money_get_a_warning():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, fees money[]); insert into items values (1, '[0:0]={1.50}')")
        start(node, database, "one")
        equal(node.wait_records("one.public.items", 1)[0]["headers"].get("__ottla.exact.fees"), None, "the header")
        node.wait_trace("one", "the bounds of an array")


def wait_equal(node, database, table="items", copy="copy", columns="*"):
    def are_equal():
        return node.wait_running("sink") and database.rows(f"select {columns} from {table} order by 1") == database.rows(
            f"select {columns} from {copy} order by 1"
        )

    wait_for(are_equal, f"{copy} to equal {table}", TIMEOUT, 0.1)


@case(seconds=600, needs=())
def plain_json_for_columns_with_another_scale_or_precision():
    source = "id numeric(6,1), made timestamp(3), price numeric(10,2), at timestamp(3), fine timestamp, day date, clock time(3), fees numeric(5,1)[]"
    target = "id numeric(8,3), made timestamp, price numeric(12,4), at timestamp, fine timestamp(3), day timestamp, clock time, fees numeric[]"
    compared = "id::float, made, price::float, at, fine, day::date, clock, fees::float[]"
    insert = "insert into items values ({}, '2026-01-02', 1299.99, '2026-03-04 05:06:07.089', '2026-03-04', '2026-03-04', '05:06', '{{1.5}}')".format
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f"create table items ({source}, primary key (id, made)); create table copy ({target}, primary key (id, made)); {insert(1.5)}")
        start(node, database, "one", {"table.include.list": "public.items"})
        create_sink(node, database, "one.public.items", PLAIN_JSON | UPSERT)
        wait_equal(node, database, columns=compared)
        database.rows(f"{insert(2.5)}; {insert(3.5)}; delete from items where id = 1.5; update items set id = 4.5 where id = 2.5")
        wait_equal(node, database, columns=compared)
        check("trace" not in node.wait_running("sink")[0], "a warning, although the records have their units")

        # Debezium's records have no units.
        stop(node, database, "one")
        node.change("one", {"extended.headers.enabled": "false"})
        node.resume("one")
        database.rows("insert into items (id, made, price) values (5, '2026-01-02', 1)")
        for column in ("price", "made"):
            node.wait_trace("sink", f"what the numbers for the column {column} of")


UNWRAP = {"transforms": "unwrap", "transforms.unwrap.type": "io.debezium.transforms.ExtractNewRecordState"}
REPLACE = {"transforms": "replace", "transforms.replace.type": "org.apache.kafka.connect.transforms.ReplaceField$Value"}


@case(seconds=600, needs=())
def a_converted_field_wins_over_the_header_with_its_unit():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, price numeric(10,2), at timestamp(3));"
                      "create table copy (id int primary key, price numeric(12,4), at timestamp);"
                      "insert into items values (1, 12999.99, '2026-03-04 05:06:07.089')")  # fmt: skip
        start(node, database, "one", {"table.include.list": "public.items"})
        [record] = node.wait_records("one.public.items", 1)
        equal(record["headers"]["__ottla.unit.price"], "scale=2 digits=7", "the header, which must not give the value away")

        # As base64, "1300" has seven digits too. The other price has the copy's scale.
        for mode, price, expected in ("string", "1300", "1300.0000"), ("precise", "B7+kHA==", "12999.9900"):
            value = json.dumps({"id": 1, "price": price, "at": 1772600767089000})
            node.produce(mode, [json.dumps({"value": value, "headers": record["headers"]})], "-f", "json")
            create_sink(node, database, mode, {"decimal.handling.mode": mode})
            wait_for(lambda: node.wait_running("sink") and database.rows("table copy"), "the row", TIMEOUT, 0.1)
            equal(database.rows("delete from copy returning price, at"), [[expected, "2026-03-04 05:06:07.089"]], f"the row for {mode}")
            node.delete("sink")

        node.produce("unknown", [json.dumps({"value": '{"id": 1, "price": "1300"}', "headers": record["headers"]})], "-f", "json")
        create_sink(node, database, "unknown")
        check("may be base64 or not" in node.wait_failed("sink"), "the refusal of a string that may be either")


@case(seconds=600, needs=())
def a_flat_record_without_its_unit_gets_a_warning():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, at timestamp(3), note text); create table copy (id int primary key, at timestamp);"
                      "insert into items values (1, '2026-03-04 05:06:07.089')")  # fmt: skip
        start(node, database, "one", {"table.include.list": "public.items", **UNWRAP})
        create_sink(node, database, "one.public.items", REPLACE | {"transforms.replace.exclude": "note"})
        node.wait_trace("sink", "what the numbers for the column at of")


@case(seconds=600, needs=())
def units_for_columns_of_money_and_text():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, cash money, fee numeric(10,4), price numeric(10,2), at timestamp(3));"
                      "create table copy (id int primary key, cash numeric(12,4), fee money, price text, at text);"
                      "insert into items values (1, '12.50', 1.25, 1299.99, '2026-03-04')")  # fmt: skip
        start(node, database, "one", {"table.include.list": "public.items"})
        create_sink(node, database, "one.public.items")
        wait_equal(node, database, columns="cash::numeric::float, fee::numeric::float")
        for column in ("price", "at"):
            node.wait_trace("sink", f"The column {column} of public.copy gets a decimal as base64, or a time as a count")

        stop(node, database, "one")
        node.change("one", {"extended.headers.enabled": "false"})
        node.resume("one")
        database.rows("insert into items (id, fee) values (2, 1.25)")
        node.wait_trace("sink", "what the numbers for the column fee of")


@case(seconds=600, needs=())
def a_truncate_through_several_partitions_is_refused():
    with logical_postgres() as database, ConnectNode() as node:
        load = "insert into items select generate_series(1, 9)"
        database.rows(f"create table items (id int primary key); create table copy (id int primary key); {load}")
        start(node, database, "one", {"table.include.list": "public.items", "skipped.operations": "none", "topic.creation.default.partitions": "3",
                                      "topic.creation.default.replication.factor": "1"})  # fmt: skip
        create_sink(node, database, "one.public.items", PLAIN_JSON | UPSERT | {"truncate.enabled": "true"})
        wait_equal(node, database)
        node.wait_trace("sink", "will refuse a TRUNCATE in the topic one.public.items")

        database.rows(f"truncate items; {load}")
        check("one.public.items has 3 partitions" in node.wait_failed("sink"), "the refusal")
        equal(len(database.rows("table copy")), 9, "the rows of the copy")

        node.change("sink", {"errors.tolerance": "all"})
        equal(node.wait_trace("sink", "errors.tolerance has skipped a TRUNCATE")["state"], "RUNNING", "the task that skips it")


ITEMS = {"numeric": "1.5", "numeric(10,2)": "1.25", "numeric(5,-2)": "1200", "money": "1.25", "timestamp": "2026-01-02", "timestamp(3)": "2026-01-02",
         "timestamptz": "2026-01-02", "date": "2026-01-02", "time": "10:00", "time(3)": "10:00", "timetz": "10:00+00", "interval": "1 hour",
         "boolean": "t", "bit(1)": "1", "bit(3)": "101", "varbit": "101", "point": "(1,2)", "smallint": "1", "int": "1", "bigint": "1", "oid": "1",
         "real": "1.5", "float8": "1.5", "text": "a", "bytea": "a", "uuid": "0" * 32, "jsonb": "1", "inet": "1.1.1.1", "mood": "ok",
         "hstore": "a=>b", "circle": "<(1,2),3>", "int4range": "[1,2)"}  # fmt: skip
PLACEHOLDER_IS_TEXT = {"numeric", "numeric(10,2)", "numeric(5,-2)", "money", "timestamp", "timestamp(3)", "time", "time(3)", "interval", "boolean",
                       "bit(1)", "point"}  # fmt: skip
AVRO = {"value.converter": "io.confluent.connect.avro.AvroConverter"}
FORMATS = {
    "avro": AVRO,
    "avro_texts": AVRO | {"decimal.handling.mode": "string", "interval.handling.mode": "string", "time.precision.mode": "connect"},
    "avro_doubles": AVRO | {"decimal.handling.mode": "double"},
    "protobuf": {"value.converter": "io.confluent.connect.protobuf.ProtobufConverter", "value.converter.enhanced.protobuf.schema.support": "true"},
    "plain": PLAIN_VALUES,
    "plain_numbers": PLAIN_VALUES | {"value.converter.decimal.format": "NUMERIC"},
}


@case(seconds=900, needs=())
def large_arrays_of_every_type_that_have_not_changed():
    columns = ", ".join(f"c{i} {kind}[] not null" for i, kind in enumerate(ITEMS))
    external = ", ".join(f"alter c{i} set storage external" for i in range(len(ITEMS)))
    values = ", ".join(f"array_fill('{item}'::{kind}, '{{2100}}')" for kind, item in ITEMS.items())
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f"create extension hstore; create type mood as enum ('ok'); create table items (id int primary key, n int, {columns},"
                      f"long numeric); alter table items {external}, alter long set storage external; create table copy (like items including all);"
                      f"insert into items values (1, 0, {values}, repeat('7', 9000)::numeric)")  # fmt: skip

        for name, settings in FORMATS.items():
            unsent = {"column.exclude.list": "public.items.long"} if "doubles" in name else {}  # no double holds it
            start(node, database, name, {"table.include.list": "public.items", **settings, **unsent})
            converter = {key: value for key, value in settings.items() if key.startswith("value.")}
            create_sink(node, database, f"{name}.public.items", PLAIN_JSON | UPSERT | converter)
            wait_equal(node, database, columns="n")

            database.rows("update items set n = n + 1")
            wait_for(lambda name=name: node.wait_running(name) and len(node.records(f"{name}.public.items")) == 2, "the update", TIMEOUT, 0.1)
            wait_equal(node, database)
            if "plain" in name:
                after = values_of(node.records(f"{name}.public.items"))[1]["after"]
                as_text = {kind for i, kind in enumerate(ITEMS) if after[f"c{i}"] == after["long"] == "__debezium_unavailable_value"}
                equal(as_text, PLACEHOLDER_IS_TEXT, "the arrays whose placeholder is a text")
            stop(node, database, name)
            node.delete("sink")


@case(seconds=600, needs=())
def the_full_identity_of_a_partitioned_table():
    partition = "create table items_{0} partition of items_low for values in ({0})".format
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, v text) partition by range (id); alter table items replica identity full;"
                      f"create table items_low partition of items for values from (0) to (9) partition by list (id); {partition(1)}")  # fmt: skip
        warnings = node.warnings(config_of(database, "one"))
        check("FULL for public.items_1." in str(warnings), f"the validation's warnings: {warnings}")
        start(node, database, "one")
        node.wait_trace("one", "REPLICA IDENTITY FULL for public.items_1.")

        stop(node, database, "one")
        database.rows("alter table items replica identity default")
        node.change("one", {"replica.identity.autoset.values": "public.items:FULL"})
        node.resume("one")
        for number in (1, 2):
            sql = f"select from pg_class where relname = 'items_{number}' and relreplident = 'f'"
            wait_for(lambda sql=sql: database.rows(sql), "the partition's identity", TIMEOUT, 0.1)
            database.rows(f"insert into items values ({number}, 'old'); update items set v = 'new' where id = {number}; {partition(number + 1)}")
            equal(values_of(node.wait_records(f"one.public.items_{number}", 2))[1]["before"]["v"], "old", "the old row")


@case(seconds=600, needs=())
def a_skipped_record_without_its_large_value_gets_a_warning():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, v text); alter table items alter v set storage external;"
                      "create table copy (like items including all); insert into items values (1, repeat('x', 9000))")  # fmt: skip
        start(node, database, "one", {"table.include.list": "public.items"})
        create_sink(node, database, "one.public.items", PLAIN_JSON | UPSERT | {"errors.tolerance": "all"})
        wait_equal(node, database)

        database.rows("update items set id = 2")
        equal(node.wait_trace("sink", "lacks a row, because errors.tolerance has skipped")["state"], "RUNNING", "the task that warns")


@case(seconds=600, needs=())
def a_table_that_joins_the_lists_gets_a_warning():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key); create table late (id int primary key); insert into items values (1)")
        start(node, database, "one", {"table.include.list": "public.items"})
        check("trace" not in node.wait_running("one")[0], "a warning for the first tables")
        node.wait_records("one.public.items", 1)

        node.change("one", {"table.include.list": "public.late"})
        node.wait_trace("one", "public.late has joined the connector's lists")
        database.rows("insert into late values (1)")
        node.wait_records("one.public.late", 1)

        node.change("one", {"table.include.list": "public.late,public.items"})
        node.wait_trace("one", "public.items is back in the connector's lists")


@case(seconds=600, needs=())
def records_that_may_repeat_get_a_warning():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key)")
        start(node, database, "one")
        lsn = int(database.rows("select pg_current_wal_lsn() - '0/0'")[0][0])

        offsets = {"snapshot was interrupted": {"lsn": lsn, "snapshot": True, "last_snapshot_record": False},
                   "an offset of Debezium": {"lsn": lsn, "lsn_commit": lsn, "lsn_proc": lsn, "txId": 700, "messageType": "UPDATE"}}  # fmt: skip
        for words, offset in offsets.items():
            stop(node, database, "one")
            set_offset(node, "one", offset)
            node.resume("one")
            equal(node.wait_trace("one", words)["state"], "RUNNING", "the task that warns")


@case(seconds=600, needs=())
def rows_that_get_no_deletes_get_a_warning():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key); create table swapped (id int primary key)")
        start(node, database, "one", {"snapshot.mode": "when_needed"})
        database.rows("truncate items; drop table swapped; create table swapped (id int primary key)")
        for words in ("A TRUNCATE of public.items was not sent", "public.swapped was replaced"):
            node.wait_trace("one", words)

        stop(node, database, "one")
        database.rows("select pg_drop_replication_slot('one')")
        node.resume("one")
        node.wait_trace("one", "takes a new snapshot. That sends no deletes")


@case(seconds=600, needs=())
def a_value_without_its_header_gets_a_warning():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, price numeric(5,2)); insert into items values (1, 'NaN')")
        start(node, database, "one", {"extended.headers.enabled": "false"})
        node.wait_trace("one", "price of public.items arrive changed")


@case(seconds=600, needs=())
def a_generated_copy_of_a_hidden_column_gets_a_warning():
    with logical_postgres(version=18) as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, pin text, shout text generated always as (upper(pin)) stored,"
                      "twice int generated always as (2 * id) stored)")  # fmt: skip
        start(node, database, "one", {"column.exclude.list": "public.items.pin"})
        check("twice" not in node.wait_trace("one", "shout of public.items is sent, and is generated from the hidden")["trace"], "a harmless column")


if __name__ == "__main__":
    main()
