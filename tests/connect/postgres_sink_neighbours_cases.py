"""The sink for PostgreSQL changes only its own table, although others share its session or inherit from that table."""

from lib.case import case, check, equal, main
from lib.connect import ConnectNode
from lib.postgres import PgBouncer, Postgres

from postgres_sink.plain import Sink, changed, deleted, row
from postgres_sink.tools import EVOLVE, PLACEHOLDER, UPSERT, event

TRUNCATES = {"truncate.enabled": "true"}
TRUNCATE = (None, event("t"))
SETTINGS = "select name, setting from pg_settings where name <> 'application_name'"  # PgBouncer sets that for each client


# ---- a shared session ----


def check_the_pooled_session_is_left_alone(node, database, pooler):
    database.rows("""create schema staging; create table staging.orders (id int primary key, v text);
                     create table public.orders (id int primary key, v text); insert into public.orders values (1, 'live'), (2, 'live')""")
    before = pooler.rows(SETTINGS)
    sink = Sink(node, pooler, "orders", UPSERT, EVOLVE, {"connection.url": f"jdbc:postgresql://127.0.0.1:{pooler.port}/ottla?currentSchema=staging"})
    sink.write(row(1, v="copy"), row(2, v="copy"))
    equal([pair for pair in pooler.rows(SETTINGS) if pair not in before], [], "settings that the application inherits")

    pooler.rows("discard all")
    sink.write(row(1, v="changed"), deleted(2), row("bad"), row(3, v="new", added=1))
    sink.check_dead_letters({4: "column id"})
    equal(database.rows("table staging.orders order by id"), [["1", "changed", None], ["3", "new", "1"]], "the copy")
    equal(database.rows("table public.orders order by id"), [["1", "live"], ["2", "live"]], "the application's table")


def check_what_others_leave_in_the_session(node, database, pooler):
    database.rows("""create table public.visits (id int primary key, at timestamp); create table staging.visits (like public.visits including all)""")
    sink = Sink(node, pooler, "visits", UPSERT)
    sink.write(row(1, at="2024-01-02T03:00:00Z"))

    pooler.rows("set search_path = staging; create temporary table visits (like public.visits including all)")
    database.rows("alter table public.visits add n int")
    sink.write(row(2, at="2024-01-02T03:00:00Z", n=2))
    equal(database.rows("table public.visits order by id"), [["1", "2024-01-02 03:00:00", None], ["2", "2024-01-02 03:00:00", "2"]], "the copy")
    equal(pooler.rows("table visits union all table staging.visits"), [], "the application's tables")

    # A new connection cannot tell that search path from one that the pooler sets for all its clients.
    Sink(node, pooler, "unclear", UPSERT, {"collection.name.format": "visits"}).send(row(3))
    trace = node.wait_failed("unclear")
    check("currentSchema" in trace, trace)
    Sink(node, pooler, "qualified", UPSERT, {"collection.name.format": "public.visits"}).write(deleted(1))
    equal(database.rows("select id from public.visits"), [["2"]], "the copy, by its whole name")


@case(seconds=300, needs=())
def behind_pgbouncer():
    with Postgres(fsync="off") as database, PgBouncer(database) as pooler, ConnectNode() as node:
        check_the_pooled_session_is_left_alone(node, database, pooler)
        check_what_others_leave_in_the_session(node, database, pooler)


# ---- child tables ----


def check_a_child_keeps_its_rows(node, database):
    database.rows("""create table items (id int primary key, n int, t text not null); create table old_items () inherits (items);
                     insert into old_items select id, 0, 'old' from generate_series(1, 5) id""")
    sink = Sink(node, database, "items", UPSERT, TRUNCATES)
    sink.write(*[row(key, n=0, t="new") for key in (1, 2, 3)])
    sink.write(deleted(1), row(2, n=2), changed(3, n=3, t=PLACEHOLDER), changed(4, n=4, t=PLACEHOLDER), deleted(5))
    sink.check_dead_letters({6: "no row with this key"})

    updates = Sink(node, database, "updates", UPSERT, {"insert.mode": "update", "collection.name.format": "items"})
    updates.write(row(2, t="updated"), row(4, t="updated"))
    equal(database.rows("select * from only items order by id"), [["2", "2", "updated"], ["3", "3", "new"]], "the parent's rows")

    sink.write(TRUNCATE)
    equal(database.rows("select tableoid::regclass, n, t, count(*) from items group by 1, 2, 3"), [["old_items", "0", "old", "5"]], "what is left")


def check_partitions_and_views_are_reached(node, database):
    database.rows("""create table parted (id int primary key, n int) partition by hash (id);
                     create table part0 partition of parted for values with (modulus 2, remainder 0);
                     create table part1 partition of parted for values with (modulus 2, remainder 1);
                     create view seen as table parted""")
    sink = Sink(node, database, "parted", UPSERT, TRUNCATES)
    sink.write(*[row(key, n=0) for key in (1, 2, 3)])
    sink.write(row(1, n=1), deleted(2))
    Sink(node, database, "seen", UPSERT).write(deleted(3))
    equal(database.rows("table parted"), [["1", "1"]], "rows")

    sink.write(TRUNCATE)
    equal(database.rows("table parted"), [], "rows after the truncate")


def check_the_user_decides_about_moved_rows(node, database):
    database.rows("""
        create table routed (id int); create table routed_2024 () inherits (routed);
        create function route() returns trigger language plpgsql as $$ begin insert into routed_2024 values (new.*); return null; end $$;
        create trigger route before insert on routed for each row execute function route()""")
    inserts = {"insert.mode": "insert", "collection.name.format": "routed"}
    Sink(node, database, "undisputed", UPSERT, inserts).write(row(1), row(2), deleted(3))

    for name, record in (("deletes", deleted(1)), ("truncates", TRUNCATE)):
        Sink(node, database, name, UPSERT, TRUNCATES, inserts).send(record)
        trace = node.wait_failed(name)
        check("child.tables=include" in trace, trace)

    Sink(node, database, "excludes", UPSERT, TRUNCATES, inserts, {"child.tables": "exclude"}).write(deleted(1), TRUNCATE)
    equal(database.rows("table routed order by id"), [["1"], ["2"]], "rows that are the child's own")
    Sink(node, database, "includes", UPSERT, inserts, {"child.tables": "include"}).write(deleted(1))
    equal(database.rows("table routed"), [["2"]], "rows that are the parent's")


def check_a_trigger_alone_needs_no_further_right(node, database):
    database.rows("""create table audited (id int primary key, secret text); insert into audited values (1), (2);
                     create trigger audit after insert on audited execute function route();
                     create user narrow; grant select (id), delete, truncate on audited to narrow""")
    sink = Sink(node, database, "audited", UPSERT, TRUNCATES, {"connection.username": "narrow"})
    sink.write(deleted(1))
    equal(database.rows("select id from audited"), [["2"]], "rows")
    sink.write(TRUNCATE)
    equal(database.rows("table audited"), [], "rows after the truncate")


def check_the_chunks_of_a_hypertable_are_reached(node, database):
    """With a stand-in for TimescaleDB's catalog."""
    database.rows("""create schema _timescaledb_catalog; create table _timescaledb_catalog.hypertable (schema_name name, table_name name);
                     insert into _timescaledb_catalog.hypertable values ('public', 'Readings');
                     create table "Readings" (id int); create table chunk () inherits ("Readings"); insert into chunk values (1), (2)""")
    Sink(node, database, "Readings", UPSERT, {"quote.identifiers": "true"}).write(deleted(1))
    equal(database.rows("table chunk"), [["2"]], "rows")


@case(seconds=300, needs=())
def child_tables():
    with Postgres(fsync="off") as database, ConnectNode() as node:
        check_a_child_keeps_its_rows(node, database)
        check_partitions_and_views_are_reached(node, database)
        check_the_user_decides_about_moved_rows(node, database)
        check_a_trigger_alone_needs_no_further_right(node, database)
        check_the_chunks_of_a_hypertable_are_reached(node, database)


if __name__ == "__main__":
    main()
