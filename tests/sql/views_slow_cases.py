"""Declared columns, views and schemas, their rights, and transactions that read several times."""

import contextlib
import json
import pathlib
import re
import shlex

from lib import records, sasl, sql, wire
from lib.broker import ottla_binary
from lib.case import ROOT, case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.sql import fails
from lib.validation import outcome, request
from lib.web import AUTHORIZER, SCRAM

from queries import BROKER, WEB, allow, log_in, wait_for_rows, wait_until
from schemas_cases import record, register
from topics import expect, fields, ottla, stored, write

CATALOG = "__ottla_catalog"
DENIED = 29
VIEWS = "select schemaname || '.' || viewname from pg_views where definition is not null order by 1"


@contextlib.contextmanager
def shop():
    """The service, and two sessions."""
    with sql.alone(*WEB, **BROKER) as service, service.connect() as first, service.connect(database="other") as second:
        service.create("orders")
        write(service, "orders", [("a", {"id": 1, "price": 10}), ("a", {"id": 2, "price": 5})])
        yield service, first, second


def notices(connection, statement):
    answer = connection.query(statement)
    check(not answer.error, answer.error)
    return " ".join(notice["M"] for notice in answer.notices)


def recreate(service, topic):
    ottla(service.bootstrap, "topic", "delete", topic)
    service.create(topic)


@case(needs=())
def declared_columns_replace_guessing():
    with shop() as (service, c, other):
        equal(fields(other, "orders"), "id int8, price int8", "the guess")
        check("already has records" in notices(c, "create table orders (price numeric(8,2), note text null)"), "the notice")
        equal(fields(other, "latest.orders"), "price numeric, note text", "what another session sees at once")
        expect(other, "select sum(price) = 15 from orders", "t")
        expect(other, "select format_type(atttypid, atttypmod) from pg_attribute where attrelid = 'orders'::regclass and attnum = 1", "numeric(8,2)")
        fails(c, "select id from orders", "42703")
        fails(c, "create table orders (a int)", "42P07")

        c.rows("create table if not exists orders (a int)")
        c.rows("alter table orders add id int, drop note, drop if exists gone, alter price type float8")
        equal(fields(other, "orders"), "price float8, id int4", "after ALTER")

        check("DROP FOREIGN TABLE" in fails(c, "drop table if exists orders cascade", "0A000")["H"], "the hint")
        fails(c, "drop schema public cascade", "2BP01")
        c.rows("drop foreign table orders; drop table if exists missing")
        equal((fields(other, "orders"), len(stored(service.bootstrap, "orders"))), ("id int8, price int8", 2), "the columns and records")

        c.rows("alter table orders alter price type numeric")
        equal(fields(other, "orders"), "id int8, price numeric", "ALTER starts from the guess")
        recreate(service, "orders")
        equal(fields(other, "orders"), "", "the columns of a new topic of that name")


@case(needs=())
def an_empty_topic_gets_columns():
    with shop() as (service, c, other):
        c.rows("begin; create table fresh (n int, word varchar(3)); insert into fresh values ('7', 'abc')")
        equal(fields(other, "fresh"), "", "the columns before the commit")
        c.rows("commit")
        equal([json.loads(value) for _, value, _ in stored(service.bootstrap, "fresh")], [{"n": 7, "word": "abc"}], "the records")
        fails(other, "insert into fresh values (1, 'long')", "22001")

        types = ["numeric(4,-1)", "character(2)", "timestamp(3) with time zone", "interval day to second(2)", "character varying(3)[]", "uuid"]
        c.rows(f"create table typed ({', '.join(f'c{i} {name}' for i, name in enumerate(types))})")
        expect(other, "select format_type(atttypid, atttypmod) from pg_attribute where attrelid = 'typed'::regclass and attname like 'c%' "
                      "order by attnum", *types)  # fmt: skip


@case(needs=(), seconds=120)
def continuous_queries_follow_declarations():
    def result(count):
        write(service, "source", [("a", {"n": 21})])
        wait_for_rows(c, "totals", count)
        return json.loads(stored(service.bootstrap, "totals")[-1][1])

    with shop() as (service, c, _):
        c.rows("create table source (n int); create table totals (n text); create table orders (id int, price int)")
        c.rows("""create continuous query q with (start = 'earliest') as
                  insert into totals select n + price / 2 as n from source join latest.orders using (_key)""")
        equal(result(1), {"n": "23"}, "the first record")
        c.rows("alter table orders drop id, add id int")
        equal(result(2), {"n": "23"}, "after the lookup's columns have changed places")
        c.rows("alter table orders alter price type float8; alter table totals alter n type numeric")
        equal(result(3), {"n": 23.5}, "after the types have changed")

        c.rows("alter table orders drop price")
        write(service, "source", [("a", {"n": 21})])
        wait_until(c, "q", "error like '%price%does not exist%'", "t")


@case(needs=(), seconds=120)
def a_lookup_keeps_declared_arrays():
    with shop() as (service, c, _):
        c.rows("create table labels (tags text[]); create table labelled (tags text[])")
        write(service, "labels", [("a", {"tags": ["x", None, ""]}), ("b", {"tags": ["other", "ones", "here"]})])
        c.rows("create continuous query q with (start = 'earliest') as insert into labelled select tags from orders join latest.labels using (_key)")
        wait_for_rows(c, "labelled", 2)
        expect(c, "select distinct tags from labelled", '{x,NULL,""}')


REFUSED = {
    "0A000": ["create table t (a int primary key)", "create table t (a int, unique (a))", "create table t (a int default 1)",
              "create temp table t (a int)", "create table t (a int) with (partitions = 3)", "create table s.t (a int)",
              "create table t as select 1", "create materialized view t as select 1", "alter table orders rename to t",
              "alter table orders rename id to n", "alter table orders alter id type text using 'x'", "drop index i",
              "alter view orders add a int", "alter type orders add attribute a int", "alter view v owner to x",
              "create view t with (security_invoker = false) as select 1", "create view t with (security_barrier) as select 1",
              "create recursive view t (n) as select 1", "create view nowhere.public.t as select 1", "subscribe select * from v",
              "create continuous query q as insert into typed select id from v",
              "create continuous query q as insert into v select id from orders"],
    "25006": ["set transaction read only; drop view v"],
    "3F000": ["create view missing.t as select 1", "drop schema missing"],
    "42501": ["create view latest.t as select 1", f"create table {CATALOG} (a int)", "create table __ottla_alerts (a int)",
              "create view t as select pg_terminate_backend(1)", "create view t as select set_config('search_path', 's', false)"],
    "42601": ["create view t (a, b) as select 1"],
    "42602": ['create table "no blanks" (a int)'],
    "42701": ["create table t (a int, a int)", "create table t (_key text)", "create view t as select 1 a, 2 a", "alter table orders add id int"],
    "42703": ["create view t as select missing from orders", "alter table orders drop missing"],
    "42704": ["create table t (a string)", "drop foreign table orders"],
    "42809": ["drop view orders", "drop table v", "insert into v values (1)", "copy v to stdout", "alter table latest.orders add a int"],
    "42939": ['create schema "$user"', "create schema pg_mine"],
    "42P01": ["drop view missing", "create view t as table missing"],
    "42P02": ["create view t as select $1"],
    "42P06": ["create schema s", "create schema latest"],
    "42P07": ["create or replace view orders as select 1", "create view v as select 1", "create table v (a int)", "alter view v rename to orders"],
    "42P16": ["create table typed (a int)", "create table t ()", "create table t (a regclass)", "create or replace view v as select 1 as n"],
    "42P17": ["create or replace view v as table v"],
}  # fmt: skip


@case(needs=())
def wrong_statements_change_nothing():
    with shop() as (service, c, _):
        service.create("typed")
        register(service, "typed-value", record(("id", "long")))
        c.rows("create schema s; create view v as select id from orders")

        wanted = {statement: state for state, statements in REFUSED.items() for statement in statements}
        equal({s: answer.error for s, state in wanted.items() if (answer := c.query(s)).state != state}, {}, "the unexpected answers")
        equal(len(stored(service.bootstrap, CATALOG)), 2, "the catalog's records")
        expect(c, "select tablename from pg_tables where schemaname = 'public' order by 1", "orders", "typed")


@case(needs=())
def a_view_means_the_same_to_every_reader():
    with shop() as (service, c, other):
        c.rows("create view every (n) as select * from orders; create schema s; create view s.orders as select -1 as id")
        c.rows('create view s."Dear ones" as /* as */ select n, price from ottla.public.every where price > 7 -- the end')
        other.rows("set search_path = missing, s, latest, public")
        expect(other, "select current_schema(), id from orders", "s|-1")
        expect(other, "with orders as (select 9 as id) select public.every.n from every order by 1", "1", "2")
        expect(other, 'select a.n, (select count(*) from "Dear ones" d where d.n = a.n) from every a join every b using (n) order by 1', "1|1", "2|0")

        write(service, "orders", [{"later": True, "id": 3, "price": 7.5}])
        with service.connect() as new:
            expect(new, 'table s."Dear ones" order by n', "1|10", "3|7.5")
            equal(fields(new, "every"), "n int8, price float8", "the columns of * after the topic has changed")
            expect(new, "select udt_name from information_schema.columns where table_name = 'Dear ones' order by ordinal_position", "int8", "float8")
            expect(new, "select oid::regclass, relkind, pg_get_viewdef(oid) from pg_class where relnamespace = 's'::regnamespace and relnatts = 1",
                   "s.orders|v|select -1 as id")  # fmt: skip

        shown = run(["psql", "-X", "-h", "127.0.0.1", "-p", service.port,
                     "-c", r"\dn", "-c", r"\dv s.*", "-c", r"\d+ s.orders", "-c", r"\sv every"])  # fmt: skip
        check(all(text in shown for text in ("Dear ones", "select -1 as id", "select * from orders")), shown)
        shown = run([ottla_binary(), "sql", "-b", service.bootstrap], stdin=b'\\d\n\\d s."Dear ones"\n')
        check("Dear ones" in shown and "price" in shown, shown)

        c.rows("create view ids as select id from orders; create table orders (price float8)")
        statement = "select (select max(id) from ids) from s.orders"
        error = fails(c, statement, "42703")
        equal((int(error["P"]), "public.ids" in error["D"]), (statement.index("ids") + 1, True), f"the place of {error}")
        expect(c, "select column_name from information_schema.columns where table_name = 'ids'", "id")

        service.create("ids")
        fails(c, "table ids", "42P09")
        c.rows("drop view ids")
        expect(c, "table ids")


@case(needs=())
def new_moved_and_lost_fields_do_not_change_a_view():
    views = {
        "first": ("select id from (select * from orders order by 1 limit 1) t", "1"),
        "renamed": ("select sum(a) from orders t (a)", "3"),
        "joined": ("select count(*) from orders natural join (select 1 id, 0 later) t", "1"),
        "outer_name": ("select (select count(*) from orders where id = later) from (select 1 later) t", "1"),
        "inner_name": ("select (select count(*) from orders where id = 1) from (select 1 id) t", "1"),
        "stacked": ("select sum(id) from (table orders union all table extra) t", "10"),
    }
    with shop() as (_, c, other):
        c.rows("create table extra (id int8, price int8); insert into extra values (7, 100)")
        c.rows("; ".join(f"create view {name} as {query}" for name, (query, _) in views.items()))
        c.rows("create view prices as with t as (select * from orders) select sum(price) from t order by 1")
        c.rows("create view qualified as select sum(ottla.public.orders.price) from orders")

        c.rows("create table orders (price int8, later int8, id int8)")
        for name, (_, row) in views.items():
            expect(other, f"table {name}", row)

        c.rows("alter table orders drop id")
        for name in views:
            fails(other, f"table {name}", "42703")
        expect(other, "select * from prices, qualified", "15|15")


@case(needs=())
def definitions_are_part_of_transactions():
    with shop() as (_, c, other):
        c.rows("begin; create view a as select 1 n; savepoint p; create view undone as table a; rollback to p; create view b as table a")
        expect(other, VIEWS)
        c.rows("commit")
        fails(c, "drop view b; select 1 / 0", "22012")
        expect(other, VIEWS, "public.a", "public.b")

        fails(c, "drop view a", "2BP01")
        fails(c, "alter view a rename to old", "2BP01")
        c.rows("create view new as select 2 n; alter table a rename to old; alter table new rename to a; drop view old")
        expect(other, "table b", "2")

        c.rows("begin; create or replace view a as select 3 n; insert into orders (id) values (3)")
        other.rows("create or replace view a as select 4 n")
        fails(c, "commit", "40001")
        expect(c, "select n, (select count(*) from orders) from b", "4|2")

        c.rows("create schema s")
        c.rows("begin; drop schema s")
        other.rows("create view s.late as table b")
        fails(c, "commit", "2BP01")
        check("s.late" in notices(c, "drop view a cascade"), "the notices")
        expect(other, VIEWS)


@case(needs=())
def deep_views_are_refused_and_leave_the_catalog_readable():
    with shop() as (_, c, _):
        c.rows("begin; create view v0 as select id from orders")
        depth = 0
        while not (answer := c.query(f"savepoint p; create view v{depth + 1} as table v{depth}")).error:
            depth += 1
        check(answer.state == "54001" and depth > 30, f"{answer.error} after {depth} views")
        c.rows("rollback to p")
        expect(c, f"select data_type from information_schema.columns where table_name = 'v{depth}'", "bigint")
        expect(c, "select sum(id) from v30", "3")


@case(needs=(), seconds=300)
def an_offline_catalog_is_an_error_and_no_guess():
    with Nodes(BOTH, "broker") as nodes, sql.Sql(nodes[1].bootstrap) as service, service.connect() as c:
        ottla(service.bootstrap, "topic", "create", "orders", "--assignment", "1")
        ottla(service.bootstrap, "topic", "create", CATALOG, "--assignment", "2", "-c", "cleanup.policy=compact")
        write(service, "orders", [{"n": 5}])
        c.rows("create table orders (n float8)")

        nodes[2].kill()
        check(CATALOG in fails(c, "select n / 2 from orders", "58030")["M"], "the error does not name the topic")
        nodes[2].start()
        wait_for(lambda: c.query("select n / 2 from orders").rows == c.rows("select 2.5"), "the declared column")


@case(needs=())
def forged_records_do_no_harm():
    def view(text, **more):
        return {"owner": "x", "origin": "x", "changed_ms": 1, "text": text, "columns": [{"name": "n", "type": 25, "modifier": -1}], **more}

    with shop() as (service, c, _):
        c.rows("create table orders (id int)")
        c.rows("create schema s")
        write(service, CATALOG, [
            (stored(service.bootstrap, CATALOG)[0][0], view("", columns=[{"name": "id", "type": 1184, "modifier": 99999}])),
            ("view/s.trap", view("select set_config('search_path', 's', false) n")), ("view/s.loop", view("table s.loop")),
            ("view/s.writes", view("insert into orders values (9)")), ("view/$user.orders", view("select 1 n")),
            ("view/s.odd", view("select 1 n", columns=[{"name": "n", "type": 1, "modifier": -1}])), ("view/s.junk", "{"), ("table/", "{}"),
        ])  # fmt: skip
        with service.connect() as reader:
            for name, state in {"trap": "42501", "loop": "42P17", "writes": "42P17", "odd": "42P01", "junk": "42P01"}.items():
                fails(reader, f"table s.{name}", state)
            expect(reader, "select sum(id) from orders", "3")
            expect(reader, "select count(*) from information_schema.columns where table_schema = 's'", "3")


@case(needs=(), seconds=120)
def nobody_gains_a_right():
    def grant(user, connection, statement, *rules):
        fails(connection, statement, "42501")
        allow(broker, user, *rules)
        wait_for(lambda: not connection.query(statement).error, f"{user} to be allowed: {statement}")

    with sasl.Guarded(**AUTHORIZER, **BROKER) as broker, sql.Sql(broker.start().bootstrap) as admin, admin.connect() as root:
        admin.create("pay")
        write(admin, "pay", [{"n": 1}])
        allow(broker, "alice", "read,write,create topic *")
        with sql.Sql(broker.guarded, *SCRAM) as service, log_in(service, "alice", "secret") as alice, log_in(service, "bob", "b") as bob:
            root.rows("create view total as select sum(n) from pay")
            expect(alice, "table total", "1")
            grant("alice", alice, "create schema hers; create view hers.pay as table pay; create view one as select 1", f"write topic {CATALOG}",
                  f"write topic {CATALOG}/hers.*", f"write topic {CATALOG}/public.one")  # fmt: skip
            grant("alice", alice, "create table pay (n int)", "alter-configs topic pay")

            check(CATALOG in fails(bob, "table hers.pay", "42P01")["H"], "the hint for a reader without the catalog")
            grant("bob", bob, "table one", f"read,write topic {CATALOG}")
            fails(bob, "create view pay as select 0 n", "42501")
            fails(bob, "create table his (n int)", "42501")
            grant("bob", bob, "table hers.pay", "read topic pay")

            for statement in ("create or replace view one as select 2", "drop view hers.pay", "alter view hers.pay rename to his",
                              "create view hers.more as select 1", "drop schema hers cascade", "alter table pay alter n type text",
                              "drop foreign table pay"):  # fmt: skip
                check("must be owner" in fails(bob, statement, "42501")["M"], statement)

            root.rows("create or replace view one as select 3")
            expect(alice, "select viewowner from pg_views where viewname = 'one'", "alice")
            wait_for(lambda: re.search(r"alice.*catalog\.define.*view/hers\.pay", ottla(broker.bootstrap, "audit")), "the audit log")


def produce_as_bob(broker, *pairs):
    """The error code for one batch of keys and values."""
    batch = records.batch([(key, value, ()) for key, value in pairs])
    with wire.Connection(broker.guarded) as connection:
        connection.call("SaslHandshake", 1, mechanism="PLAIN")
        sasl.exchange(connection, "PLAIN", "bob", "b")
        return outcome(connection.call("Produce", 9, **request(CATALOG, batch)))["errorCode"]


@case(needs=(), seconds=120)
def the_brokers_keep_writers_to_their_own_definitions():
    def follow_hint(connection, statement):
        ottla(broker.bootstrap, *shlex.split(fails(connection, statement, "42501")["H"].partition("run: ottla ")[2]))
        wait_for(lambda: not connection.query(statement).error, f"the hint to allow: {statement}")

    with sasl.Guarded(**AUTHORIZER, **BROKER).start() as broker:
        for user in "alice", "bob":
            allow(broker, user, "read,write,create topic *", f"read,write,create topic {CATALOG}")
        allow(broker, "bob", f"write topic {CATALOG}/public.p*")
        with sql.Sql(broker.guarded, *SCRAM) as service, log_in(service, "alice", "secret") as alice, log_in(service, "bob", "b") as bob:
            for statement in "create table pay (n int)", "create schema hers; create view hers.v as select 1 n", "create view one as table hers.v":
                follow_hint(alice, statement)
            follow_hint(bob, "create schema her; create view her.v as select n + 1 n from hers.v")

            *hers, _, (own, value, _) = before = stored(broker.bootstrap, CATALOG)
            for key in [key for key, _, _ in hers] + [b"view/hers.new", b"view/her.v\0", b"view/her." + b"v" * 1000, b"other"]:
                codes = [produce_as_bob(broker, (own, value), (key, new)) for new in (value, None)]
                equal(codes, [DENIED, DENIED], f"writing and removing {key}")
            equal(produce_as_bob(broker, (b"view/public.pay", value)), DENIED, "a view with the name of her topic")
            equal(stored(broker.bootstrap, CATALOG), before, "the catalog")
            equal(produce_as_bob(broker, (own, value), (b"view/public.plan", value)), 0, "his own views")

            said = notices(alice, "drop view hers.v cascade")
            check("her.v stays" in said and "cascades to view public.one" in said, said)
            fails(bob, "table her.v", "42P01")
            fails(bob, "create view one as select 0 n", "42501")
            equal(notices(alice, "create view hers.v as select 5 n"), "", "the warnings")
            expect(bob, "table her.v", "6")

            ottla(broker.bootstrap, "config", "set", "topic", CATALOG, "cleanup.policy=delete", "--force")
            wait_for(lambda: produce_as_bob(broker, (own, value)), "the broker to refuse what retention would delete")
            check("cleanup.policy=compact" in fails(alice, "create view hers.w as select 1", "55000")["H"], "the hint")


@case(needs=("java",), seconds=300)
def apache_kafka_is_said_not_to_guard_definitions():
    with sasl.Guarded("kafka", **AUTHORIZER).start() as broker:
        allow(broker, "bob", f"read,write,create topic {CATALOG}")
        with sql.Sql(broker.guarded, *SCRAM) as service, log_in(service, "bob", "b") as bob:
            said = notices(bob, "create schema s")
            check("runs Apache Kafka, so whoever may write" in said, said)
            equal(notices(bob, "create view s.v as select 1"), "", "the session's further warnings")


@case(needs=(), seconds=120)
def a_user_without_the_catalog_is_warned_once_it_exists():
    with sasl.Guarded(**AUTHORIZER, **BROKER) as broker, sql.Sql(broker.start().bootstrap) as admin, admin.connect() as root:
        admin.create("pay")
        write(admin, "pay", [{"n": 1}])
        allow(broker, "bob", "read,write topic pay")
        with sql.Sql(broker.guarded, *SCRAM) as service, log_in(service, "bob", "b") as bob:
            equal(notices(bob, "table pay"), "", "the warnings while nothing is declared")

            root.rows("create table pay (n float8)")
            for statement in "table pay", "insert into pay values (2)":
                check(CATALOG in notices(bob, statement), f"no warning for: {statement}")
            ended = bob.query("subscribe with (start = 'earliest') select 1 / (n - n) from pay")
            check(ended.state == "22012" and any(CATALOG in notice["M"] for notice in ended.notices), f"{ended.error}, {ended.notices}")
            equal(notices(bob, "select 1"), "", "the warnings without a topic")

            allow(broker, "bob", f"read topic {CATALOG}")
            wait_for(lambda: not notices(bob, "table pay"), "the warning to end")
            equal(fields(bob, "pay"), "n float8", "the columns with the right")


@case(needs=())
def repeatable_read_keeps_the_ends_of_all_topics():
    with shop() as (service, c, other):
        service.create("unread")
        c.rows("begin isolation level repeatable read")
        expect(c, "select count(*) from orders", "2")

        service.create("new")
        ottla(service.bootstrap, "topic", "alter", "orders", "--partitions", "2")
        for topic, partition in ("orders", 0), ("orders", 1), ("unread", 0), ("new", 0):
            write(service, topic, [("a", {"id": 3})], partition)
        c.rows("insert into orders (_key, id) values ('own', 4)")
        expect(c, "select id from orders order by 1", "1", "2", "4")
        expect(c, "select id from latest.orders where _key = 'a'", "2")
        expect(c, "select id from orders where _key = 'a' order by _offset desc limit 1", "2")
        expect(c, "select _offset from unread union all select _offset from new")

        c.rows("commit and chain")
        expect(c, "select count(*) from orders", "5")
        recreate(service, "unread")
        fails(c, "table unread", "40001")

        other.rows("begin isolation level serializable; table orders")
        with wire.Connection(service.bootstrap) as broker:
            broker.call("DeleteRecords", 1, topics=[{"name": "orders", "partitions": [{"partitionIndex": 0, "offset": 1}]}], timeoutMs=30000)
        fails(other, "table orders", "72000")

        other.rows("rollback")
        other.rows("begin; table new")
        write(service, "new", [{"id": 5}])
        expect(other, "select count(*) from new", "2")


@case(needs=())
def examples_of_the_manual():
    page = pathlib.Path(ROOT, "docs/reference/data/views.md").read_text(encoding="utf-8")
    with sql.alone() as service, service.connect() as c:
        for block in re.findall(r"```sql\n(.*?)```", page, re.DOTALL):
            c.rows(block)
        write(service, "orders", [{"country": "NO", "amount": 12.25}])
        expect(c, "table reports.revenue", "NO|12.25")


if __name__ == "__main__":
    main()
