"""What the sweep `postgres` cannot see in a copy: which records a migration causes, and what exactly the sink refuses."""

import contextlib

from lib import pgwire
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode
from lib.grants import previous_release
from postgres_sink.tools import EVOLVE, UPSERT, Table, event, produce, schema, sink_config
from postgres_sink_cases import Sink, row
from postgres_source.tools import config_of, logical_postgres, start, stop, values_of, wait_streaming

TABLES = "create table items (id int primary key); create table marks (id int primary key, a int); insert into marks values (1)"


def operations(node, table, count):
    return "".join(value["payload"]["op"] for value in values_of(node.wait_records(f"one.public.{table}", count)))


@case(seconds=600, needs=())
def only_changed_rows_are_sent_again():
    with logical_postgres(version=18) as database, ConnectNode() as node:
        database.rows(f"{TABLES}; insert into items values (1)")
        start(node, database, "one", {"value.converter.schemas.enable": "true"})

        # When `marks` comes again, the connector has seen the harmless changes before it too.
        database.rows("""alter table items add active boolean not null default true, add note text default 'it''s', add v varchar(5);
                         alter table items alter v type text; create index on items (v); insert into items (id, note) values (2, null)""")
        database.rows("alter table marks rename a to b")
        equal(operations(node, "marks", 2), "rr", "the table with a renamed column")

        value = values_of(node.records("one.public.items"))[-1]
        equal([field.get("default") for field in value["schema"]["fields"][1]["fields"]], [None, True, None, None], "the defaults")
        equal(value["payload"]["after"], {"id": 2, "active": True, "note": None, "v": None}, "the row")
        equal(len(node.offsets("one")), 1, "the offsets that the API lists")

        stop(node, database, "one")
        node.change("one", {"snapshot.after.migration": "false"})
        node.resume("one")
        database.rows("alter table marks rename b to c")
        equal(node.wait_trace("one", "Copies of public.marks may differ")["state"], "RUNNING", "the task that warns")

        # Listing the publication's tables needs a lock on each of them, which must not stop the stream.
        with pgwire.Connection(database.port) as migration:
            migration.rows("begin; lock marks")
            database.rows("create table keyless (v int)")
            wait_for(lambda: migration.rows("select from pg_locks where not granted"), "the connector to meet the lock", TIMEOUT, 0.01)
            database.rows("insert into items values (3)")
            equal(operations(node, "items", 3), "rcc", "the table with harmless changes")
        node.wait_trace("one", "public.keyless")
        equal(operations(node, "marks", 2), "rr", "without snapshots after migrations")


@case(seconds=600, needs=())
def exact_values_do_not_bypass_a_transformation():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key, term interval); insert into items values (1, '1 month')")
        start(node, database, "one")
        equal(node.wait_records("one.public.items", 1)[0]["headers"]["__ottla.exact.term"].split()[0], "text=P1M", "the header")

        stop(node, database, "one")
        node.change("one", {"transforms": "hide", "transforms.hide.type": "ReplaceField$Value", "transforms.hide.exclude": "after"})
        node.resume("one")
        database.rows("insert into items values (2, '1 month')")
        check("P1M" not in str(node.wait_records("one.public.items", 2)[1]), "the hidden value is in the record")
        node.wait_trace("one", "cannot express months and days")

        database.rows("create table copied (id int primary key, n numeric)")
        rename = {"transforms": "name", "transforms.name.type": "ReplaceField$Value", "transforms.name.renames": "amount:n"}
        sink = Sink(node, database, "copied", UPSERT, rename)
        sink.send(row(1, amount=1), (*row(2, amount=None), [("__ottla.exact.amount", b"text=NaN 00000000 00000000")]))
        node.wait_trace("copied", "amount may arrive changed, first at offset 1 of copied-0")


@case(seconds=600, needs=())
def maintenance_sends_nothing_again():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f"{TABLES}; create table quiet (id int primary key); insert into items values (1); insert into quiet values (1)")
        start(node, database, "one", {"value.converter.schemas.enable": "true"})
        database.rows("""alter table items add n int default 7; insert into items values (2); alter table quiet add n int default 7;
                         alter table marks rename a to b""")
        equal(operations(node, "marks", 2), "rr", "the sign that the connector has seen the new columns")

        stop(node, database, "one")
        for statement in ("alter table items alter n set not null", "vacuum full items, quiet", "cluster items using items_pkey"):
            database.rows(statement)
        node.resume("one")
        equal(operations(node, "quiet", 2), "rr", "the table whose new column no record had announced")
        database.rows("insert into items values (3)")
        equal(operations(node, "items", 3), "rcc", "after VACUUM FULL and CLUSTER")

        database.rows("alter table items alter n type int using n + 1")
        equal(operations(node, "items", 6), "rccrrr", "after a rewrite that changes values")
        check("trace" not in node.status("one")["tasks"][0], "a warning, although no key has changed")
        database.rows("alter table items alter id type int using id + 10")
        node.wait_trace("one", "altered the key of public.items")


@case(seconds=600, needs=())
def migrations_of_unseen_tables():
    with logical_postgres(version=18) as database, ConnectNode() as node:
        database.rows(TABLES)
        filtered = config_of(database, "one", {"publication.autocreate.mode": "filtered"})
        equal(list(node.warnings(filtered)), ["database.password"], "the warnings with filtered")
        check("without a primary key" in str(node.create("one", config_of(database, "one"))["warnings"]), "the warning for all tables")
        wait_streaming(database)

        stop(node, database, "one")
        create = "create table {0} (id serial primary key, a int default 1); insert into {0} values (1)".format
        for statement in (create("intact"), create("later"), "alter table later rename a to b", create("moved"),
                          "alter table moved alter id type int using -id", create("at_once") + "; alter table at_once rename a to b"):  # fmt: skip
            database.rows(statement)
        node.resume("one")

        for table in ("later", "at_once"):
            node.wait_trace("one", f"public.{table} was altered before")
        check("intact" not in node.wait_trace("one", "altered the key of public.moved")["trace"], "a warning for a table without a migration")


@case(seconds=600, needs=())
def an_outbox_is_not_sent_again():
    with logical_postgres() as database, ConnectNode() as node:
        insert = "insert into outbox values ({0}, 'order', {0}, 'text')".format
        database.rows(f"create table outbox (id int primary key, aggregatetype text, aggregateid text, payload text, a int); {insert(1)}")
        start(node, database, "one", {"transforms": "route", "transforms.route.type": "io.debezium.transforms.outbox.EventRouter"})
        database.rows("alter table outbox alter a type bigint")
        node.wait_trace("one", "events would repeat")
        database.rows(insert(2))
        equal([record["headers"]["id"] for record in node.wait_records("outbox.event.order", 2)], ["1", "2"], "the events")


@case(seconds=1800, needs=())
def an_older_connector_sends_again_only_if_asked():
    with logical_postgres() as database, contextlib.ExitStack() as stack:
        with previous_release():
            node = stack.enter_context(ConnectNode())
        database.rows(TABLES)
        start(node, database, "one", {"value.converter.schemas.enable": "true"})
        node.wait_records("one.public.marks", 1)

        node.broker.stop()
        database.rows("insert into marks values (2); alter table marks rename a to b")
        node.start()
        node.wait_trace("one", "column a of public.marks has been renamed")
        equal(operations(node, "marks", 2), "rc", "after the upgrade")

        stop(node, database, "one")
        database.rows("alter table marks rename b to c; insert into marks values (3)")
        node.resume("one")
        node.wait_trace("one", "needs snapshot.after.migration=true")
        equal(operations(node, "marks", 3), "rcc", "by default")

        stop(node, database, "one")
        node.change("one", {"snapshot.after.migration": "true"})
        database.rows("alter table marks rename c to d")
        node.resume("one")
        equal(operations(node, "marks", 6), "rccrrr", "when asked")


# A column's type, a value that it keeps, and one that it would change or cannot hold.
ROUNDED = [
    ("numeric(10,2)", "1.2300", 1.234), ("numeric(10,2)", 1.5e7, 1e-7), ("numeric(5,-2)", 1200, 1230), ("money", 0.05, 0.051),
    ("numeric(5,1)[]", [1.5, None], [1.5, 1.25]), ("real", 0.1, 0.123456789), ("real", 1.2621775e-29, 16777217), ("float8", 0.1 + 0.2, 2**53 + 1),
    ("int", "0", "007"), ("date", "2026-01-02T00:00:00Z", "2026-01-02 10:00"), ("time", "10:00:00+00:00", "10:00:00+02"),
    ("time(0)", "10:00:00.000", "10:00:00.5"), ("timestamptz(3)", "2026-01-02T10:00:00.123000Z", "2026-01-02T10:00:00.1234Z"),
    ("interval(0)", 2000000, 2500000), ("int", 1, 2**40), ("int", 1, 1.5), ("varchar(3)", "abc", "abcd"), ("numeric(3)", 999, 1000),
]  # fmt: skip


@case(seconds=600, needs=())
def the_sink_changes_nothing_in_silence():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f"create table narrow (id int unique, {', '.join(f'c{i} {kind}' for i, (kind, *_) in enumerate(ROUNDED))})")
        sink = Sink(node, database, "narrow", UPSERT)
        sink.write(*[row(i, **{f"c{i}": value}) for i, (_, *values) in enumerate(ROUNDED) for value in values], ({"id": None}, None))
        sink.check_dead_letters({2 * i + 1: f"column c{i} of" for i in range(len(ROUNDED))} | {2 * len(ROUNDED): "null identifies no row"})
        sink.send(({"c0": 1}, {"id": 99}))
        check("key (c0)" in node.wait_failed("narrow"), "the key that has no index")

        twins = Sink(node, database, "twins", UPSERT, EVOLVE, {"collection.name.format": "${source.table}"})
        twins.write(*[({"id": 1}, {**event("c", {"id": 1}), "source": {"table": name}}) for name in ("Orders", "orders")])
        twins.check_dead_letters({1: "would share"})

        database.rows("create table single (id int primary key, r real)")
        node.web.create("single")
        produce(node.bootstrap, "single", [Table({"r": schema("double")}).change("c", id=1, r=number) for number in (0.5, 0.1)])
        node.create("single", sink_config(database.port, "single", UPSERT))
        check("offset 1 of" in node.wait_failed("single"), "the double that a real cannot hold")

        node.web.create("grown")
        produce(node.bootstrap, "grown", [Table({}).flat(id=1), Table({"w": schema("int32", optional=False)}).flat(id=2, w=2)])
        node.create("grown", sink_config(database.port, "grown", UPSERT, EVOLVE))
        node.wait_trace("grown", "null in the new column w")


if __name__ == "__main__":
    main()
