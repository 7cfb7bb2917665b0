"""PostgreSQL to topics to a second PostgreSQL, under writes and kill -9 of each of the four processes, ends with equal tables.

There are two copies. One goes as plain JSON into tables that are like the first's, and one with schemas into tables that the sink makes."""

import concurrent.futures
import contextlib
import random
import threading
import time

from lib import pgwire
from lib.broker import Broker
from lib.case import Failure, case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectWeb
from lib.postgres import Postgres

from postgres_sink.tools import EVOLVE, JSON, UPSERT, sink_config

TYPES = """create extension hstore; create extension citext; create extension ltree;
           create type mood as enum ('sad', 'ok', 'very, happy'); create domain price as numeric(7, 3);"""

# Each type, and a value of it for the number n, which may be negative. The values are those that Debezium's format can carry.
MOMENT = "timestamp '2000-01-01' + n * interval '17 hours 0.123457 seconds'"
ENDLESS = "case n % 50 when 1 then 'infinity' when -1 then '-infinity' else {} end"
WORDS = "concat(n, e' \\'quoted\\' \"twice\" \\\\ {a,b}\\t\\n é 😀')"
VALUES = {
    "smallint": "n % 32768", "int": "n", "bigint": "n::bigint * 9000000000000", "oid": "abs(n)", "boolean": "n > 0",
    "real": "n / 7.0", "float8": "case n % 50 when 1 then 'NaN' when -1 then '-Infinity' else n / 7e-200::float8 end",
    "numeric(12, 2)": "n / 100.0", "numeric(60, 0)": "n * 1e50 + 1", "numeric": "trim_scale(n / 7.0)", "money": "n / 100.0", "price": "n / 1000.0",
    "date": ENDLESS.format("date '2000-01-01' + n"), "time": MOMENT, "time(3)": MOMENT, "timetz": f"({MOMENT})::timestamptz",
    "timestamp": ENDLESS.format(MOMENT), "timestamp(0)": ENDLESS.format(MOMENT), "timestamptz": ENDLESS.format(MOMENT),
    "interval": "n * interval '61.000001 seconds'",
    "text": WORDS, "varchar(60)": WORDS, "char(9)": "n", "citext": WORDS, "uuid": "md5(n::text)",
    "mood": "(enum_range(null::mood))[abs(n) % 3 + 1]", "json": f"json_build_object('a', {WORDS})", "jsonb": f"jsonb_build_array(n, {WORDS})",
    "xml": "xmlelement(name a, n)", "inet": "inet '10.0.0.0' + abs(n)", "cidr": "inet '10.0.0.0' + abs(n)", "macaddr": "left(md5(n::text), 12)",
    "int4range": "int4range(n, n + 5)", "tstzrange": f"tstzrange({MOMENT}, null)", "ltree": "'top.n' || abs(n)",
    "hstore": f"hstore(array['a', {WORDS}], array[null, {WORDS}])", "tsvector": f"to_tsvector('simple', {WORDS})", "point": "point(n / 4.0, n)",
    "bytea": "decode('00' || md5(n::text), 'hex')", "bit(1)": "n", "bit(20)": "n", "varbit": "b'1' || n::bit(10)",
    "int[]": "array[n, null]", "text[]": f"array[{WORDS}, 'NULL', '', null]", "numeric(12, 2)[]": "array[n / 100.0]", "float8[]": "array[n / 7.0]",
    "uuid[]": "array[md5(n::text)]", "timestamp[]": f"array[{MOMENT}]", "timestamptz[]": f"array[{MOMENT}]", "date[]": "array[date '2000-01-01' + n]",
    "bytea[]": "array[decode(md5(n::text), 'hex')]", "jsonb[]": "array[to_jsonb(n)]", "mood[]": "'{\"very, happy\"}'", "boolean[]": "'{}'",
}  # fmt: skip
EVERYTHING = {"id": "int", **{f"c{i}": kind for i, kind in enumerate(VALUES)}}
LARGE = {"part": "text", "id": "int", "n": "int", "t": "text", "b": "bytea", "j": "jsonb", "a": "int[]", "ns": "numeric[]"}
COLUMNS = {"everything": EVERYTHING, "large": LARGE}
TABLES = f"""
create table everything ({", ".join(f"{name} {kind}" for name, kind in EVERYTHING.items())}, primary key (id));
create table large (part text, id int, n int, t text not null, b bytea, j jsonb, a int[], ns numeric[], primary key (part, id));"""

# The values of `large` are kept outside their rows, so an update of n alone does not log them.
WRITES = f"""
alter table large alter t set storage external, alter b set storage external, alter j set storage external, alter a set storage external,
    alter ns set storage external;
create function change(key int, n int, kind int) returns void language plpgsql as $$
#variable_conflict use_variable
begin
    if kind < 5 then delete from everything where id = key; end if;
    if kind < 3 then insert into everything select key, {", ".join(f"({value})::{kind}" for kind, value in VALUES.items())}; end if;
    if kind = 3 then insert into everything (id) values (key); end if;
    if kind = 5 then update everything set id = key + 1 where id = key and not exists (select from everything where id = key + 1); end if;
    if kind > 5 then update everything set c1 = n where id = key; end if;

    if kind = 0 then delete from large where id = key; end if;
    if kind = 1 then
        insert into large values ('p' || key % 3, key, n, repeat(n::text, 2100), repeat('b', 2100 + key)::bytea, to_jsonb(repeat(n::text, 2100)),
                                  array_fill(n, array[600]), array_fill(1.5, array[300]))
        on conflict on constraint large_pkey do update set t = excluded.t;
    end if;
    if kind > 1 then update large set n = n where id = key; end if;
end $$"""
KEYS = 300
COPIES = {"plain": False, "made": True}  # its schema in the second database, and whether records have schemas
WORKER = {"ottla.connect.session.timeout.ms": 3000}


def random_changes(chance, n):
    return "; ".join(f"select change({chance.randrange(KEYS)}, {chance.randint(-(10**6), 10**6)}, {chance.randrange(8)})" for _ in range(n))


@contextlib.contextmanager
def writer(database):
    """Writes all the time, whenever the database is there."""
    ending = threading.Event()

    def write():
        chance = random.Random(1)
        while not ending.wait(0.1):
            with contextlib.suppress(OSError), pgwire.Connection(database.port) as connection:
                while connection.greeting.status and not ending.wait(0.05):
                    answer = connection.query(random_changes(chance, chance.randint(1, 6)))
                    if not answer.status:
                        break
                    check(not answer.error, f"the writer: {answer.error}")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writing = pool.submit(write)
        try:
            yield
        finally:
            ending.set()
        writing.result()


def create_connectors(connect, first, second):
    for copy, schemas in COPIES.items():
        source = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "topic.prefix": copy, "slot.name": copy,
                  "plugin.name": "pgoutput", "database.hostname": "127.0.0.1", "database.port": str(first.port),
                  "database.user": "ottla", "database.dbname": "ottla",
                  "topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1"}  # fmt: skip
        for part in ("key", "value"):
            source |= {f"{part}.converter": JSON, f"{part}.converter.schemas.enable": str(schemas).lower()}
        connect.create(f"{copy}-in", source)

        topics = ",".join(f"{copy}.public.{table}" for table in [*COLUMNS, "marks"])
        names = {"collection.name.format": f"{copy}.${{source.table}}", "tasks.max": "2"}
        connect.create(f"{copy}-out", sink_config(second.port, topics, UPSERT, EVOLVE if schemas else {}, names, schemas=schemas))


def check_not_failed(connect):
    for name, about in connect.expect(200, "GET", "/connectors?expand=status").items():
        for part in (about["status"]["connector"], *about["status"]["tasks"]):
            check(part["state"] != "FAILED", f"{name}: {part.get('trace')}")


def wait_for_flow(connect, first, second):
    """Until a new row has come through both copies."""
    ((mark,),) = first.rows("insert into marks select count(*) from marks returning id")

    def has_come():
        if connect.ask("GET", "/health")[0] == 200:
            check_not_failed(connect)
        with pgwire.Connection(second.port) as connection:
            return all(connection.query(f"select 1 from {copy}.marks where id = {mark}").rows for copy in COPIES)

    try:
        wait_for(has_come, f"the mark {mark}", TIMEOUT, 0.3)
    except Failure:
        print(*connect.expect(200, "GET", "/connectors?expand=status&expand=progress").values(), sep="\n")
        raise


def cells_of(database, schema, table):
    """{(id, column): text}. The sink makes other types for some columns, such as text for an enum, so all are cast to the first's."""
    columns = COLUMNS[table]
    casts = [f"{name}::int::bit" if kind == "bit(1)" else f"{name}::text::{kind}" for name, kind in columns.items()]
    if schema == "made":  # there hstore is JSON, as in the records
        casts = [f"(select hstore(array_agg(key), array_agg(value)) from json_each_text({name}))" if kind == "hstore" else cast
                 for cast, (name, kind) in zip(casts, columns.items())]  # fmt: skip
    rows = database.rows(f"select id, {', '.join(casts)} from {schema}.{table}")
    return {(row[0], f"{name} {kind}"): text for row in rows for (name, kind), text in zip(columns.items(), row[1:])}


def check_equal_tables(connect, first, second):
    for table in COLUMNS:
        wanted = cells_of(first, "public", table)
        check(len({key for key, _ in wanted}) > KEYS // 10, f"{table} has few rows")
        for copy in COPIES:
            # The partitions of a table may be behind the last mark.
            end = time.monotonic() + TIMEOUT / 3
            while (got := cells_of(second, copy, table)) != wanted and time.monotonic() < end:
                check_not_failed(connect)
                time.sleep(2)
            different = [(cell, got.get(cell), wanted.get(cell)) for cell in sorted(got | wanted) if got.get(cell, 0) != wanted.get(cell, 0)]
            equal(different, [], f"the cells of {copy}.{table} that differ")


@case(seconds=1800, needs=())
def equal_tables_after_kills():
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(Postgres(wal_level="logical", fsync="off"))
        second = stack.enter_context(Postgres(fsync="off"))
        node = stack.enter_context(Broker("ottla", extra={"group.min.session.timeout.ms": "1000"}))
        node.start()
        marks = "create table marks (id int primary key)"
        first.rows(f"{TYPES} {TABLES} {marks}; {WRITES}")
        first.rows(random_changes(random.Random(0), 3 * KEYS))
        second.rows(f"{TYPES} create schema made; create schema plain; set search_path = plain, public; {TABLES} {marks}")
        connect = stack.enter_context(ConnectWeb(node.bootstrap, WORKER))

        def kill(victim):
            nonlocal connect
            if victim:
                victim.kill()
                time.sleep(random.random())
                victim.start()
                return
            connect.web.process.kill()
            connect.web.process.wait()
            connect = stack.enter_context(ConnectWeb(node.bootstrap, WORKER))

        with writer(first):
            create_connectors(connect, first, second)
            kill(None)  # perhaps within the snapshots
            for victim in [None, node, first, second] * 2:
                wait_for_flow(connect, first, second)
                time.sleep(random.random())
                kill(victim)

        wait_for_flow(connect, first, second)
        check_equal_tables(connect, first, second)


if __name__ == "__main__":
    main()
