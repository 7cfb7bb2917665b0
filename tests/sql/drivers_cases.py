"""PostgreSQL's drivers, as their users use them. Each has a program in drivers/, which checks its own answers.
Its argument is the port. Given an authority's certificate too, it only logs in over TLS, as alice, and prints the user.

They find the tables of sample.py, and two to write to: `typed` is empty and has a column of each type, and `events` is plain JSON with
one row. With POSTGRES=1 they run against a real PostgreSQL: what fails there is the test's fault."""

import contextlib
import os
import pathlib
import re
import tempfile

from lib import pgwire, sasl, sql
from lib.case import ROOT, case, equal, main, run, unique
from lib.certificates import Authority
from lib.postgres import postgres

import sample
from front import own_listener, wait_for_listener
from schemas_cases import logical, record, register
from topics import expect, write

FOLDER = pathlib.Path(__file__).parent / "drivers"
JAVA = ["java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
# Each field of `typed`, with its type in Avro and in PostgreSQL.
TYPED = [
    ("flag", "boolean", "bool"),
    ("small", "int", "int4"),
    ("large", "long", "int8"),
    ("single", "float", "float4"),
    ("wide", "double", "float8"),
    ("word", ["null", "string"], "text"),
    ("raw", "bytes", "bytea"),
    ("price", logical("bytes", "decimal", precision=9, scale=2), "numeric(9,2)"),
    ("id", logical("string", "uuid"), "uuid"),
    ("born", logical("int", "date"), "date"),
    ("clock", logical("long", "time-micros"), "time"),
    ("seen", logical("long", "timestamp-millis"), "timestamptz"),
    ("wall", logical("long", "local-timestamp-micros"), "timestamp"),
    ("list", {"type": "array", "items": "string"}, "jsonb"),
]


@contextlib.contextmanager
def in_ottla():
    with sql.alone(**{"transaction.state.log.num.partitions": 1}) as service:
        sample.produce(service)
        service.create("typed")
        register(service, "typed-value", record(*(field[:2] for field in TYPED)))
        service.create("events")
        write(service, "events", [{"n": 0, "name": "first"}])
        yield service.port


@contextlib.contextmanager
def in_postgres():
    with postgres(fsync="off") as port, pgwire.Connection(port) as c:
        sample.load(c)
        c.rows(f"create table typed ({', '.join(f'{name} {kind}' for name, _, kind in TYPED)}, {sample.OWN_COLUMNS})")
        c.rows(f"create table events (n int8, name text, {sample.OWN_COLUMNS}); insert into events values (0, 'first')")
        yield port


def tables():
    """Gives the port."""
    return in_postgres() if os.environ.get("POSTGRES") else in_ottla()


def passes(*command):
    with tables() as port:
        equal(run([*command, port], seconds=150), "done\n", "what the program prints")


def passes_in_python(name):
    passes(os.environ["PG_PYTHON"], FOLDER / f"with_{name}.py")


def java_program():
    folder = os.environ["PGJDBC"]
    return [*JAVA, "-cp", f"{folder}/classes:{folder}/libs/*", "Application"]


@case(seconds=180, needs=["pgjdbc"])
def pgjdbc():
    passes(*java_program())


@case(seconds=180, needs=["pgjdbc"])
def jdbc_example_of_the_manual():
    (example,) = re.findall(r"```java\n(.*?)```", pathlib.Path(ROOT, "docs/reference/data/sql.md").read_text(encoding="utf-8"), re.DOTALL)
    sums = {}
    for order in (r.value for r in sample.orders() if isinstance(r.value, dict)):
        if (order["amount"] or 0) > 10:
            country = order.get("country", "null")
            sums[country] = sums.get(country, 0) + order["amount"]

    with tables() as port, tempfile.TemporaryDirectory() as folder:
        source = pathlib.Path(folder, "Example.java")
        body = example.replace(":5432/", f":{port}/")
        source.write_text(f"import java.sql.*; class Example {{ public static void main(String[] a) throws Exception {{ {body} }} }}", "utf-8")
        printed = run([*JAVA, "-cp", os.environ["PGJDBC"] + "/libs/*", source], seconds=150)
    equal(sorted(printed.splitlines()), sorted(f"{country} {total}" for country, total in sums.items()), "what it prints")


@case(seconds=180, needs=["pg_python"])
def psycopg2():
    passes_in_python("psycopg2")


@case(seconds=180, needs=["pg_python"])
def psycopg3():
    passes_in_python("psycopg")


@case(seconds=180, needs=["pg_python"])
def asyncpg():
    passes_in_python("asyncpg")


@case(seconds=180, needs=["pg_python"])
def sqlalchemy_and_pandas():
    passes_in_python("sqlalchemy")


@case(seconds=180, needs=["pgx"])
def pgx():
    passes(os.environ["PGX"])


@case(seconds=180, needs=["node_postgres"])
def node_postgres():
    passes("node", FOLDER / "client.js")


@case(seconds=180, needs=["pgjdbc", "pg_python", "pgx", "node_postgres"])
def scram_over_tls():
    programs = [java_program(), [os.environ["PG_PYTHON"], FOLDER / "login.py"], [os.environ["PGX"]], ["node", FOLDER / "client.js"]]
    port, listener = own_listener("SSL")
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(folder)
        with sasl.Guarded(**authority.settings(authority.sign("/CN=node")), **listener) as broker:
            wait_for_listener(broker.start())
            printed = "".join(run([*program, port, authority.certificate]) for program in programs)
    equal(printed, "alice\n" * 6, "who the six drivers are")


@case(seconds=180, needs=["reference"])
def apache_kafka():
    """It has no key index, and rows for several partitions take one of its transactions."""
    topic = unique("sql")
    table = f'"{topic}"'
    with sql.Sql(os.environ["REFERENCE"]) as service, service.connect() as c:
        service.create(topic, partitions_count=2)
        write(service, topic, [("a", {"n": 1}), ("b", {"n": 2})], partition=0)
        write(service, topic, [("c", {"n": 3})], partition=1)
        expect(c, f"select _partition, sum(n) from {table} group by 1 order by 1", "0|3", "1|3")

        c.rows(f"insert into {table} (_partition, _key, n) values (0, 'a', 4)")
        c.rows(f"insert into {table} (_partition, _key, n, _timestamp) values (0, 'd', 5, now()), (1, 'c', 6, now() + '10 min')")
        c.rows(f"begin; insert into {table} (n) values (7); rollback")
        c.rows(f"insert into {table} (_partition, _key) values (0, 'b')")

        expect(c, f"select n from {table} order by n", *"123456∅")
        expect(c, f"select n from {table} where _key = 'a' order by _offset", "1", "4")
        expect(c, f"select n from {table} where _timestamp > now() + '5 min'", "6")
        expect(c, f"select n from {table} where _partition = 1 order by _offset desc limit 1", "6")
        expect(c, f"select _key, n from latest.{table} order by 1", "a|4", "c|6", "d|5")
        expect(c, f"select count(*) from ottla.partitions where topic = '{topic}'", "2")
        expect(c, f"select data_type from information_schema.columns where table_name = '{topic}' and table_schema = 'public' "
                  "and column_name = 'n'", "bigint")  # fmt: skip


if __name__ == "__main__":
    main()
