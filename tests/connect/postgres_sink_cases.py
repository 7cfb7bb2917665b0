"""The sink for PostgreSQL, with a real one.

RECORD=1 makes like-debezium ask Debezium's sink instead, and write the tables that it makes to postgres_sink/debezium.json."""

import hashlib
import json
import os
import pathlib
import tempfile
import uuid

from lib import pgwire
from lib.case import case, check, equal, main, wait_for
from lib.dead_port import dead
from lib.connect import TIMEOUT, ConnectNode
from lib.postgres import Postgres

from postgres_sink.plain import Sink, changed, deleted, row
from postgres_sink.scenarios import DIFFERENCES, SCENARIOS, SETUP
from postgres_sink.tools import EVOLVE, PLACEHOLDER, UPSERT, b64, debezium_jars, debezium_worker, event, produce, sink_config, unscaled

RECORDED = pathlib.Path(__file__).parent / "postgres_sink" / "debezium.json"
TABLES = "select oid::regclass from pg_class where relkind = 'r' and relnamespace::regnamespace::text like 'public%'"
COLUMNS = """
select quote_ident(attname), concat_ws(' ', format_type(atttypid, atttypmod), case when attnotnull then 'not null' end,
                                       'default ' || pg_get_expr(adbin, adrelid))
from pg_attribute left join pg_attrdef on (adrelid, adnum) = (attrelid, attnum) where attrelid = '{}'::regclass and attnum > 0 order by attnum"""


# ---- beside the original ----


def facts_of(database):
    """{table: its columns and key, table.column: its definition and values}"""
    facts = {}
    with pgwire.Connection(database.port) as connection:
        for (table,) in connection.rows(TABLES):
            columns = connection.rows(COLUMNS.format(table))
            key = connection.rows(f"select pg_get_constraintdef(oid) from pg_constraint where conrelid = '{table}'::regclass and contype = 'p'")
            rows = connection.rows(f"select * from {table} t order by t::text")
            facts[table] = ", ".join([name for name, _ in columns] + [text for (text,) in key])
            facts |= {f"{table}.{name}": [definition, *(row[i] for row in rows)] for i, (name, definition) in enumerate(columns)}
    return facts


def play_scenarios(ask, port):
    """Returns how each task has ended."""

    def outcome(name, records_n):
        if any(task["state"] == "FAILED" for task in (ask("GET", f"/connectors/{name}/status") or {}).get("tasks", [])):
            return "failed"
        offsets = (ask("GET", f"/connectors/{name}/offsets") or {}).get("offsets", [])
        return [entry["offset"]["kafka_offset"] for entry in offsets] == [records_n] and "done"

    pool = {"connection.pool.min_size": "1", "connection.pool.max_size": "2", "connection.pool.acquire_increment": "1"}  # not 32 each
    for name, scenario in SCENARIOS.items():
        config = sink_config(port, name, scenario.settings, pool)
        wait_for(lambda name=name, config=config: ask("PUT", f"/connectors/{name}/config", config), f"{name} to be taken", TIMEOUT)
    return {f"task of {name}": wait_for(lambda name=name, n=len(scenario.records): outcome(name, n), f"{name} to end", 600, 0.5)
            for name, scenario in SCENARIOS.items()}  # fmt: skip


def record_debezium(node, database):
    with tempfile.TemporaryDirectory() as folder, debezium_worker(folder, node.bootstrap, "original", debezium_jars()) as worker:
        facts = play_scenarios(worker.ready().ask, database.port) | facts_of(database)
    lines = [f"{json.dumps(name)}: {json.dumps(facts[name], ensure_ascii=False)}" for name in sorted(facts)]
    RECORDED.write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")


@case(seconds=900, needs=())
def like_debezium():
    with Postgres(fsync="off") as database, ConnectNode() as node:
        database.rows(SETUP)
        for name, scenario in SCENARIOS.items():
            node.web.create(name)
            produce(node.bootstrap, name, scenario.records)
        if os.environ.get("RECORD"):
            record_debezium(node, database)
            return
        ours = play_scenarios(lambda method, *request: node.expect(201 if method == "PUT" else 200, method, *request), database.port)
        ours |= facts_of(database)

    theirs = json.loads(RECORDED.read_text(encoding="utf-8"))
    intended = {name: fact for facts in DIFFERENCES.values() for name, fact in facts.items()}
    equal([name for name, fact in intended.items() if theirs.get(name) == fact], [], "differences that are none")
    wanted = theirs | intended
    wrong = [f"{name}: got {ours.get(name)}, wanted {wanted.get(name)}" for name in sorted(ours | wanted) if ours.get(name) != wanted.get(name)]
    check(not wrong, "\n".join(wrong))


# ---- plain JSON, and bad records ----


# A column's type, a value in a change event, and what the table has then.
FROM_THE_TABLE = [
    ("int", 1.0, "1"), ("int", "7", "7"), ("boolean", 1, "t"), ("real", "NaN", "NaN"), ("text", {"a": [1]}, '{"a":[1]}'),
    ("numeric", 10**30 + 1, str(10**30 + 1)), ("numeric", {"scale": 3, "value": unscaled(-1230)}, "-1.230"),
    ("numeric(5,2)", "MDk=", "123.45"), ("numeric(5,2)", "12.5", "12.50"), ("numeric(9,2)", "1234", "-26588.24"),
    ("numeric", "POSITIVE_INFINITY", "Infinity"), ("money", unscaled(123456), "$1,234.56"), ("price", unscaled(1500), "1.500"),
    ("date", 19782, "2024-02-29"), ("date", "2024-02-29", "2024-02-29"), ("date", -735160, "0044-03-15 BC"), ("date", 2146033979, "infinity"),
    ("time", 86400000000, "24:00:00"), ("time(3)", 1500, "00:00:01.5"), ("timetz", "11:14:15.5Z", "11:14:15.5+00"),
    ("timestamp", -1, "1969-12-31 23:59:59.999999"), ("timestamp(0)", 1000, "1970-01-01 00:00:01"), ("timestamp", -(2**63), "-infinity"),
    ("timestamp", "2024-02-29T01:14:15+02:00", "2024-02-28 23:14:15"), ("interval", 1e6, "00:00:01"),
    ("timestamptz", 1000, "1970-01-01 00:00:01+00"), ("timestamptz", "+12000-01-01T00:00:00Z", "12000-01-01 00:00:00+00"),
    ("timestamptz", "-0043-03-15T12:00:00.000000Z", "0044-03-15 12:00:00+00 BC"),
    ("interval", -90000001, "-00:01:30.000001"), ("interval", "P1Y2M3DT4H5M6.5S", "1 year 2 mons 3 days 04:05:06.5"),
    ("bytea", b64(b"\0\xff"), "\\x00ff"), ("bytea", "\\x01", "\\x01"), ("bit", True, "1"), ("bit(12)", b64(b"\5"), "000000000101"),
    ("bit(4)", "1010", "1010"), ("varbit", b64(b"\5\1"), "100000101"), ("mood", "ok", "ok"), ("point", {"x": 1.5, "y": -2}, "(1.5,-2)"),
    ("jsonb", '{"a":1}', '{"a": 1}'), ("jsonb", {"a": [None]}, '{"a": [null]}'), ("json", [1], "[1]"),
    ("hstore", '{"q\\"":"\\\\","n":null}', '"n"=>NULL, "q\\""=>"\\\\"'), ("hstore", {"a": 1}, '"a"=>"1"'),
    ("int[]", [[1, 2], [3, None]], "{{1,2},{3,NULL}}"), ("int[]", "{1}", "{1}"), ("mood[]", ["ok"], "{ok}"), ("price[]", [unscaled(1)], "{0.001}"),
    ("bytea[]", [b64(b"\1")], '{"\\\\x01"}'), ("jsonb[]", [[1], '"a"'], '{[1],"\\"a\\""}'),
    ("box[]", ["(1,1),(0,0)"] * 2, "{(1,1),(0,0);(1,1),(0,0)}"),
]  # fmt: skip


def check_types_from_the_table(node, database):
    columns = ", ".join(f"c{i} {kind}" for i, (kind, _, _) in enumerate(FROM_THE_TABLE))
    database.rows(f"""create extension hstore; create type mood as enum ('ok'); create domain price as numeric(7, 3);
                      create table typed (id int generated always as identity primary key,
                                          twice int generated always as (id * 2) stored, {columns})""")
    sink = Sink(node, database, "typed", UPSERT)
    sink.write(changed(5, twice=0, **{f"c{i}": value for i, (_, value, _) in enumerate(FROM_THE_TABLE)}))
    sink.check_dead_letters({})
    (got,) = database.rows("table typed")
    equal(got[:2], ["5", "10"], "the columns that PostgreSQL generates")
    equal([(*about, text) for about, text in zip(FROM_THE_TABLE, got[2:]) if text != about[2]], [], "values that differ")


def check_kept_values(node, database):
    """Columns that a record lacks, or has the placeholder for, keep their values: from the table, and from the same batch."""
    database.rows("""create table kept (id int primary key, n int default 7, t text not null check (t not like '\\_%'),
                                        b bytea, j jsonb, a int[], u uuid[], h hstore)""")
    large = {"t": "large", "b": b64(b"b"), "j": "[1]", "a": [1], "u": [], "h": '{"k":"v"}'}
    unchanged = {"t": PLACEHOLDER, "b": b64(PLACEHOLDER.encode()), "j": PLACEHOLDER, "a": list(PLACEHOLDER.encode()),
                 "u": ["b68a35a7-17ad-35b3-af2a-ae46edb4545a"], "h": json.dumps({PLACEHOLDER: PLACEHOLDER}, separators=(",", ":"))}  # fmt: skip
    sink = Sink(node, database, "kept", UPSERT)
    sink.write(*[changed(key, n=0, **large) for key in (1, 2, 3, 4)])
    sink.write(
        changed(1, n=1, **unchanged), row(2, n=None), changed(3, n=3, t="new"), changed(3, **unchanged),
        deleted(4), row(4, t="again"), changed(5, n=0, **large), changed(5, n=5, **unchanged),
    )  # fmt: skip
    sink.check_dead_letters({})

    rest = ["\\x62", "[1]", "{1}", "{}", '"k"=>"v"']
    wanted = [["1", "1", "large", *rest], ["2", None, "large", *rest], ["3", "3", "new", *rest], ["4", "7", "again", *[None] * 5],
              ["5", "5", "large", *rest]]  # fmt: skip
    equal(database.rows("table kept order by id"), wanted, "rows; null is null")


def check_placeholder_is_never_stored(node, database):
    """With a placeholder of the user's own, which has another UUID too."""
    database.rows("create table moved (id int primary key, n int, t text, u uuid[]); create table history (id int, t text)")
    own = {"unavailable.value.placeholder": "same"}
    same_uuids = [str(uuid.UUID(bytes=hashlib.md5(b"same").digest(), version=3))]
    old_key = [("__debezium.oldkey", b'{"id":1}')]

    sink = Sink(node, database, "moved", UPSERT, own)
    sink.write(*[row(key, n=0, t="large", u=[]) for key in (1, 2, 3)])
    sink.write(
        changed(2, n=2, t="same", u=same_uuids), deleted(1), ({"id": 4}, event("c", {"id": 4, "t": "same"}), old_key),
        (*row(5, t="same"), old_key), changed(6, n=6, t="same"), row("same"), changed(3, n=3, t="same"),
    )  # fmt: skip
    sink.check_dead_letters(dict.fromkeys([5, 6, 7, 8], "REPLICA IDENTITY FULL"))
    equal(database.rows("table moved order by id"), [["2", "2", "large", "{}"], ["3", "3", "large", "{}"]], "rows")

    # Without deletes, the row 2 may be another one, which the source has deleted.
    undeleted = Sink(node, database, "undeleted", UPSERT, own, {"delete.enabled": "false", "collection.name.format": "moved"})
    undeleted.write(({"id": 2}, event("c", {"id": 2, "t": "same"})), changed(3, t="same"))
    undeleted.check_dead_letters({0: "placeholder"})

    history = Sink(node, database, "history", own)
    history.write(changed(1, t="same"), changed(2, t=PLACEHOLDER))
    history.check_dead_letters({0: "placeholder"})
    equal(database.rows("table history"), [["2", PLACEHOLDER]], "inserts")


def check_update_of_a_missing_row(node, database):
    """It is harmless if a later record replaces it, as when records come again after a crash. Otherwise it is a bad record."""
    database.rows("create table again (id int primary key, t text)")
    sink = Sink(node, database, "again", UPSERT, {"errors.tolerance": "none", "consumer.override.max.poll.records": "1"})

    # Each record is a put of its own.
    sink.write(changed(1, t=PLACEHOLDER), row(2, t=PLACEHOLDER), changed(2, t=PLACEHOLDER), deleted(1), changed(2, t="whole"))
    equal(database.rows("table again"), [["2", "whole"]], "rows")

    # None of these brings the value of the row 3.
    sink.send(changed(3, t=PLACEHOLDER), changed(3, t=PLACEHOLDER), row(3), deleted(2))
    trace = node.wait_failed("again")
    check("offset 5" in trace and "column t" in trace, trace)
    equal([entry["offset"] for entry in node.offsets("again")], [{"kafka_offset": 5}], "offsets")
    equal(database.rows("table again"), [["2", "whole"]], "rows after the failure")
    sink.check_dead_letters({})

    # Its delete is further on than one poll reads.
    for _ in range(20):
        sink.send((b'{"id": 4}' + b" " * 900_000, None))
    sink.send(deleted(3))
    node.restart("again")
    wait_for(lambda: database.rows("table again") == [], "the deletes", TIMEOUT)
    sink.wait()
    sink.check_dead_letters({})


def check_refused_rows(node, database):
    database.rows("""create domain code as varchar(3);
                     create table strict (id int primary key, v varchar(5) check (v <> 'bad'), c code, n numeric(6), w tsvector, i interval)""")
    bad = {
        3: (row(3, v="bad"), "check constraint"), 4: (row(4, v="too long"), "too long"), 5: (row(5, c="long"), "too long"),
        20: (row(20, v="a\0b"), "NUL"), 21: (row(21, other=1), "no column other"), 22: ((None, {"id": 22}), "no key"),
        23: (({"id": 23}, "text"), "neither a struct"), 24: (row("x"), "invalid input syntax"), 25: (row(25, n="1234"), "decimal.handling.mode"),
        26: (row(26, v="a", V="b"), "two fields"), 27: (row(27, **{"x" * 64: 1}), "63 bytes"), 28: (row(28, w="'open"), "tsvector"),
        29: (row(29, i=1.5), "must be an integer"), 30: (({"id": 30, "ID": 31}, {}), "two fields"),
        150: (row(1, v="bad"), "check constraint"), 199: (row(199, n=10**7), "overflow"),
    }  # fmt: skip
    sink = Sink(node, database, "strict", UPSERT)
    sink.write(*[bad[i][0] if i in bad else row(i, v="good") for i in range(200)])
    sink.check_dead_letters({offset: words for offset, (_, words) in bad.items()})
    equal(database.rows("select id, v from strict order by id"), [[str(i), "good"] for i in range(200) if i not in bad], "the other rows")

    node.change("strict", {"errors.tolerance": "none"})
    node.stop("strict")
    wait_for(lambda: not node.status("strict")["tasks"], "the task to stop", TIMEOUT)
    sink.send(row(200, v="good"), row(201, v="bad"), row(202, v="good"))
    node.resume("strict")
    trace = node.wait_failed("strict")
    check("offset 201" in trace and "check constraint" in trace, trace)
    equal(database.rows("select id from strict where id >= 200"), [["200"]], "rows around the one that has failed the task")


def check_reduction(node, database):
    """The last change of each key wins, also where only PostgreSQL knows that keys are equal, or that the order matters."""
    database.rows("""
        create table many (id int primary key, n int); create table statements (action text);
        create function note() returns trigger language plpgsql as $$ begin insert into statements values (tg_op); return null; end $$;
        create trigger note after insert or delete on many execute function note();
        create extension citext; create table tree (id citext primary key, up citext references tree on delete cascade, place int unique);
        create table log (number serial, id int unique, v text default 'none')""")
    Sink(node, database, "many", UPSERT).write(*[deleted(i % 100) if i % 7 == 0 else row(i % 100, n=i) for i in range(500)])
    equal(database.rows("table many order by id"), [[str(i % 100), str(i)] for i in range(400, 500) if i % 7], "the last of each key")
    equal(database.rows("table statements"), [["DELETE"], ["INSERT"]], "statements for 500 changes")

    tree = Sink(node, database, "tree", UPSERT)
    tree.write(row("a", place=1), row("b", place=2), row("child", up="a"), row("grandchild", up="child"))
    tree.write(row("child", up="b"), deleted("a"), row("x"), deleted("X"))
    tree.write(row("b", place=3), row("child", place=2), row("b", place=4), row("grandchild", place=3), row("GRANDCHILD", place=5))
    tree.check_dead_letters({})
    equal(database.rows("table tree order by id"), [["b", None, "4"], ["child", "b", "2"], ["grandchild", "child", "5"]], "the tree")

    database.rows("create table amounts (id numeric primary key, n numeric)")
    amounts = Sink(node, database, "amounts", UPSERT, {"decimal.handling.mode": "precise"})
    amounts.write(row("10"), deleted("10.0"), row("1.50"), deleted("1.5"), row("1"), row("2", n="1234"))
    amounts.check_dead_letters({5: "scale"})
    equal(database.rows("select id from amounts"), [["1"]], "numbers as keys")

    log = Sink(node, database, "log", UPSERT, {"insert.mode": "insert"})
    log.write(row(1, v="a"), row(2), row(3, v=None), deleted(1), row(1, v="b"), row(2, v="twice"))
    log.check_dead_letters({5: "duplicate key"})
    equal(database.rows("select id, v from log order by number"), [["2", "none"], ["3", None], ["1", "b"]], "inserts, in their order")


def check_topics_into_one_table(node, database):
    """Also truncates among other changes, and a foreign key that is added while the sink runs."""
    database.rows("create table joined (id int primary key, up int)")
    node.web.create("joined-too")
    settings = {"topics": "joined,joined-too", "collection.name.format": "joined", "truncate.enabled": "true"}
    sink = Sink(node, database, "joined", UPSERT, settings)
    sink.write(row(1), row(9), (None, event("t")), deleted(1), row(1), row(2), row(3, up=1), row(4, up=3))
    equal(database.rows("select id from joined order by id"), [["1"], ["2"], ["3"], ["4"]], "rows after the truncate")

    database.rows("alter table joined add foreign key (up) references joined on delete cascade")
    produce(node.bootstrap, "joined-too", [row(3, up=2), deleted(1), row(5)])
    wait_for(lambda: database.rows("select 1 from joined where id = 5"), "the second topic", TIMEOUT)
    equal(database.rows("select id from joined order by id"), [["2"], ["3"], ["4"], ["5"]], "rows that the delete must not reach")


def check_password(node, database):
    password = "it's \\ secret é"
    database.rows(f"create user writer password $${password}$$; create table guarded (v int); grant insert on guarded to writer")
    rules = pathlib.Path(database.folder, "pg_hba.conf")
    rules.write_text("host all writer 127.0.0.1/32 scram-sha-256\n" + rules.read_text(encoding="utf-8"), encoding="utf-8")
    database.rows("select pg_reload_conf()")

    def problems(more):
        return node.problems(sink_config(database.port, "t", {"connection.username": "writer"}, more))

    wrong = wait_for(lambda: problems({"connection.password": "mistaken"}), "PostgreSQL to ask for the password", TIMEOUT)
    check(list(wrong) == ["connection.password"] and "mistaken" not in str(wrong), str(wrong))
    equal(list(problems({})), ["connection.password"], "without a password")

    sink = Sink(node, database, "guarded", {"connection.username": "writer", "connection.password": password})
    sink.write((None, {"v": 1}))
    equal(database.rows("table guarded"), [["1"]], "rows")
    check("secret" not in str(node.expect(200, "GET", "/connectors?expand=info&expand=status")), "the password is shown")


def check_names_stay_names(node, database):
    name, text = 'x"; drop table many; --', "'); drop table many; -- \\ $1"
    sink = Sink(node, database, "names", UPSERT, EVOLVE, {"collection.name.format": "${source.table}"})

    def into(table, **values):
        return {"id": 1}, {**event("c", values), "source": {"table": table}}

    sink.write(into(f"a.{name}", **{name: text, "later": None}), into("pg_class", relname="x"), into("", a=1), row(1))
    sink.write(into(f"a.{name}", later=1, flag=True, more={"a": 1}))
    sink.check_dead_letters({1: "catalog", 2: "empty", 3: "source.table"})
    with pgwire.Connection(database.port) as connection:
        answer = connection.query('table public."a.' + name.replace('"', '""') + '"')
    equal([column[:2] for column in answer.columns], [["id", 20], [name, 25], ["later", 1700], ["flag", 16], ["more", 3802]], "columns")
    equal(answer.rows, [["1", text, "1", "t", '{"a": 1}']], "the row")


def check_validation(node, database):
    url = f"jdbc:postgresql://127.0.0.1:{database.port}"
    wrong = [
        ("connection.url", "jdbc:mysql://127.0.0.1/a", "Other databases"),
        ("connection.url", f"{url},{dead().address}/ottla", "one host"),
        ("connection.url", f"{url}/ottla?socketFactory=secret", "parameter socketFactory"),
        ("connection.url", f"{url}/ottla?sslmode=secret", "sslmode must be"),
        ("connection.url", f"{url}/no%20such", '"no such" does not exist'),
        ("delete.enabled", "true", "record_key"),
        ("collection.name.format", "${table}", "${topic}"),
        ("collection.name.format", "a..b", "SCHEMA.TABLE"),
        ("unavailable.value.placeholder", "hex:00", "hex:"),
        ("use.time.zone", "Europe/Zurich", ""),
    ]
    for key, value, words in wrong:
        problems = node.problems(sink_config(database.port, "t", {key: value}))
        check(list(problems) == [key] and words in problems[key][0] and "secret" not in problems[key][0], f"{key}={value}: {problems}")
    equal(list(node.problems(sink_config(database.port, "t", {"insert.mode": "update"}))), ["primary.key.mode"], "updates without a key")
    tuned = {"connection.url": f"{url}/ottla?sslmode=disable&stringtype=unspecified", "batch.size": "9", "table.name.format": '"A.b".c'}
    equal(node.problems(sink_config(database.port, "t", tuned)), {}, "what only tunes")


@case(seconds=600, needs=())
def plain_json_and_bad_records():
    with Postgres(fsync="off") as database, ConnectNode() as node:
        check_validation(node, database)
        check_types_from_the_table(node, database)
        check_kept_values(node, database)
        check_placeholder_is_never_stored(node, database)
        check_update_of_a_missing_row(node, database)
        check_refused_rows(node, database)
        check_reduction(node, database)
        check_topics_into_one_table(node, database)
        check_names_stay_names(node, database)
        check_password(node, database)


# ---- a database that changes, or is away ----


def wait_for_lock(database):
    waiting = "select 1 from pg_stat_activity where application_name = 'ottla sink' and wait_event_type = 'Lock'"
    wait_for(lambda: database.rows(waiting), "the sink to wait for a lock", TIMEOUT)


def check_altered_table(node, database):
    sink = Sink(node, database, "altered", UPSERT, EVOLVE, {"rounding.enabled": "true"})
    database.rows("create table altered (id int primary key, r real, gone text)")
    sink.write(row(1, r=0.5, gone="a"))

    # As a real, the number would be rounded without an error.
    with pgwire.Connection(database.port) as other:
        other.rows("begin; alter table altered alter r type double precision")
        sink.send(row(2, r=0.1234567890123))
        wait_for_lock(database)
        other.rows("commit")
    sink.wait()

    database.rows("alter table altered drop gone, alter id type bigint")
    sink.write(row(2**40, gone="b"))
    equal(database.rows("table altered order by id"), [["1", "0.5", None], ["2", "0.1234567890123", None], [str(2**40), None, "b"]], "rows")

    database.rows("drop table altered")
    sink.write(deleted(1), row(3, r=1))
    equal(database.rows("table altered"), [["3", "1"]], "the table that is made again")
    sink.check_dead_letters({})


def check_missing_table(node, database):
    """All records would be refused, so this fails the task although it tolerates errors."""
    sink = Sink(node, database, "absent", {"primary.key.mode": "kafka"})
    sink.send((None, {"v": 1}), (None, {"v": 2}))
    check("schema.evolution=basic" in node.wait_failed("absent"), "the advice")

    # The first record is there already, as after a crash before the commit of its offset.
    key = "__connect_topic, __connect_partition, __connect_offset"
    database.rows(f"""create table absent (__connect_topic text, __connect_partition int, __connect_offset bigint, v int, primary key ({key}));
                      insert into absent values ('absent', 0, 0, 1)""")
    node.restart("absent")
    wait_for(lambda: database.rows("select v from absent order by v") == [["1"], ["2"]], "each record once", TIMEOUT)
    sink.check_dead_letters({})


def check_deadlocks(node, database):
    """Two tasks take the rows 1 and 2 in opposite orders. A trigger holds each back at its second row, until both have their first."""
    database.rows("""
        create table crossed (id int primary key, v int, waits boolean);
        create function hold() returns trigger language plpgsql as $$
            begin if new.waits then perform pg_advisory_xact_lock_shared(1); end if; return new; end $$;
        create trigger hold before insert on crossed for each row execute function hold()""")
    node.web.create("crossed", partitions_count=2)
    node.create("crossed", sink_config(database.port, "crossed", UPSERT, {"tasks.max": "2"}, schemas=False))

    def is_shared():
        members = node.web.v3("consumer-groups/connect-crossed/consumers")[1].get("data", [])
        return len(members) == 2 and node.web.v3("consumer-groups/connect-crossed")[1].get("state") == "STABLE"

    wait_for(is_shared, "a partition for each task", TIMEOUT)
    with pgwire.Connection(database.port) as other:
        other.rows("select pg_advisory_lock(1)")
        for partition, (first, second) in enumerate([(1, 2), (2, 1)]):
            rows = [row(first, v=0, waits=False), row(second, v=0, waits=True), row(3 + partition, v=0, waits=False)]
            produce(node.bootstrap, "crossed", rows, partition)
        wait_for(lambda: other.rows("select count(*) from pg_locks where locktype = 'advisory' and not granted") == [["2"]], "both tasks", TIMEOUT)

    wait_for(lambda: [entry["offset"]["kafka_offset"] for entry in node.offsets("crossed")] == [3, 3], "both to commit", TIMEOUT)
    equal(database.rows("select id from crossed order by id"), [["1"], ["2"], ["3"], ["4"]], "rows")
    wait_for(lambda: database.rows("select 1 from pg_stat_database where deadlocks > 0"), "PostgreSQL to count the deadlock", TIMEOUT)
    node.delete("crossed")


def check_database_away(node, database):
    database.rows("create table delayed (v int)")
    sink = Sink(node, database, "delayed")
    sink.write((None, {"v": 1}))

    database.kill()
    sink.send((None, {"v": 2}))
    equal(node.wait_trace("delayed", "PostgreSQL")["state"], "RUNNING", "the task that waits")
    database.start()
    sink.wait()
    equal(database.rows("table delayed order by v"), [["1"], ["2"]], "rows, although the server does not wait for its log by default")
    sink.check_dead_letters({})
    wait_for(lambda: not node.status("delayed")["tasks"][0].get("trace"), "the cause to leave the status", TIMEOUT)


@case(seconds=600, needs=())
def database_changes_or_is_away():
    settings = {"fsync": "off", "deadlock_timeout": "100ms", "synchronous_commit": "off", "wal_writer_delay": "10s"}
    with Postgres(**settings) as database, ConnectNode() as node:
        check_altered_table(node, database)
        check_missing_table(node, database)
        check_deadlocks(node, database)
        check_database_away(node, database)


if __name__ == "__main__":
    main()
