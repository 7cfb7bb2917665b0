"""What happens between PostgreSQL's source and its sink does not make a copy differ in silence."""

import json

from lib.case import case, equal, main, wait_for
from lib.connect import JSON, TIMEOUT, ConnectNode
from postgres_source.tools import logical_postgres, start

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


if __name__ == "__main__":
    main()
