"""The real psql's commands that describe things, over the rows of sample.py. Queries of other tools: answers/catalog_tools.sql."""

from lib import pgwire, sasl, sql
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.web import AUTHORIZER, SCRAM

import sample
from tables_cases import FEW_PARTITIONS
from topics import ottla

CUSTOMERS = [["id", "bigint"], ["name", "text"], ["level", "bigint"], ["country", "text"], ["_partition", "integer"], ["_offset", "bigint"],
             ["_timestamp", "timestamp with time zone"], ["_key", "text"], ["_value", "text"], ["_headers", "jsonb"]]  # fmt: skip
TOPICS = ["Odd-Names", "customers", "orders"]
# There is none of what these list.
EMPTY = r"\dv \di \ds \dm \dE \df \df+ \da \dT \dT+ \dD \do \dO \dc \dx \dy \ddp \des \dew \det \deu \dRp \dX \dP \drds".split()
EMPTY += r"\dAc \dAf \dAp \dC \dc+ \dd \dD+ \des+ \dew+ \dF \dFd \dFp \dFt \dl \dL \dP+ \dRs".split()
UNQUOTED = [
    ("select * from Order-Lines x", "42601", ': "Order-Lines".'),
    ("table latest.a-1.b", "42601", 'latest."a-1.b"'),
    ("table db.shop.orders", "0A000", '"db.shop.orders"'),
    ("insert into a.2024 values (1)", "42601", '"a.2024"'),
    ("select 1 a-b", "42601", ""),
]


def psql(service, *commands):
    """Its rows. An error of a statement fails it."""
    options = ["-X", "-b", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p", service.port, "-U", "ann", "-d", "shop"]
    return [line.split("|") for line in run(["psql", *options, *(f"--command={command}" for command in commands)]).splitlines()]


def cut(rows, columns):
    return [row[:columns] for row in rows]


@case(needs=())
def psql_describes_topics():
    with sql.alone() as service:
        sample.produce(service)
        tables = [["public", name, "table", "ann"] for name in TOPICS]
        for command in (r"\d", r"\dt", r"\dt+"):
            equal(cut(psql(service, command), 4), tables, command)
        equal(cut(psql(service, r"\dt latest.*"), 2), [["latest", name] for name in TOPICS], "the tables of a schema")

        for command in (r"\d customers", r"\d+ customers", r"\d latest.cust*"):
            equal(cut(psql(service, command), 2), CUSTOMERS, command)
        equal([row[0] for row in psql(service, r'\d "Odd-Names"')][:5], ["id", "ID", "with space", 'a"b', "select"], "odd names")
        equal(cut(psql(service, r"\d pg_namespace"), 2)[:2], [["oid", "oid"], ["nspname", "name"]], "a table of the catalog")
        equal(cut(psql(service, r"\d+ pg_tables"), 2)[0], ["schemaname", "name"], "a view of the catalog")
        equal(cut(psql(service, r"\dp"), 3), cut(tables, 3), "privileges")


@case(needs=())
def psql_describes_the_rest():
    with sql.alone() as service:
        for command in (r"\dn", r"\dn+"):
            equal(cut(psql(service, command), 2), [["latest", "ann"], ["ottla", "ann"], ["public", "ann"]], command)
        for command in (r"\l", r"\l+"):
            equal(cut(psql(service, command), 5), [["shop", "ann", "UTF8", "C", "C.UTF-8"]], command)
        for command in (r"\du", r"\du+"):
            equal(cut(psql(service, command), 2), [["ann", ""]], command)

        equal(psql(service, r"\df initcap"), [["pg_catalog", "initcap", "text", "text", "func"]], "a function")
        equal(cut(psql(service, r"\dT int8"), 2), [["pg_catalog", "bigint"]], "a type")
        equal(cut(psql(service, r"\db"), 2), [["pg_default", "ann"]], "tablespaces")
        equal(psql(service, r"\dconfig work_mem"), [["work_mem", "4MB"]], "a setting")
        equal(cut(psql(service, r"\dconfig+ work_mem"), 2), [["work_mem", "4MB"]], "more of a setting")
        equal(psql(service, *EMPTY), [], "what there is none of")


@case(needs=())
def privileges_and_wrong_names():
    with sql.alone() as service, service.connect() as connection:
        service.create("Shop.Orders")
        asked = [("public", "insert"), ("public", "update, delete"), ("public", "select with grant option"), ("latest", "insert")]
        calls = (f"""has_table_privilege('{schema}."Shop.Orders"', '{privileges}')""" for schema, privileges in asked)
        equal(connection.rows(f"select {', '.join(calls)}, has_schema_privilege('public', 'create')"), [list("tffff")], "privileges")

        for name in ("int from orders", "int, 1", "int as x", "int; select 1", "int::text"):
            sql.fails(connection, f"select to_regtype('{name}')", "42601")

        hint = sql.fails(connection, "select * from Shop.Orders", "42P01").get("H", "")
        check('"Shop.Orders"' in hint, f"the hint names the topic in quotes: {hint}")
        for statement, state, quoted in UNQUOTED:
            hint = sql.fails(connection, statement, state).get("H", "")
            check(quoted in hint if quoted else not hint, f"the hint for {statement}: {hint}")

        # A tool takes "$user" for the schema of that name, whose tables are not found without it.
        equal(connection.rows("select current_user, current_setting('search_path')"), [["ottla", "public"]], "the path of the user ottla")
        with service.connect(user="ann") as other:
            equal(other.rows("show search_path"), [['"$user", public']], "the path of others")


@case(needs=())
def hides_what_rights_hide():
    with sasl.Guarded(**AUTHORIZER, **FEW_PARTITIONS) as broker:
        admin = broker.start().bootstrap
        ottla(admin, "topic", "create", "hers", "seen", "Secret", "-p", "1")
        for topic, field in (("hers", "open"), ("seen", "secret_a"), ("Secret", "secret_b")):
            run([ottla_binary(), "produce", topic, "-b", admin], stdin=f'{{"{field}": 1}}\n'.encode())
        for group, topic in (("her-group", "hers"), ("her-group", "Secret"), ("secret-group", "hers")):
            ottla(admin, "group", "reset", group, "--topic", topic, "--to", "earliest", "--execute")
        for rights in (("describe", "group", "her-group"), ("describe", "topic", "seen"), ("read", "topic", "hers")):
            ottla(admin, "acl", "add", "alice", *rights)

        with sql.Sql(broker.guarded, *SCRAM) as service, service.connect(user="alice") as c:
            c.ask(pgwire.message("p", b"secret\0"))
            wait_for(lambda: not c.query("table hers").error, "her rights")
            relations = c.rows("select oid::regclass::text from pg_class where relnamespace::regnamespace::text not in ('public', 'latest')")
            answers = [c.query(f"table {name}") for (name,) in relations]
            equal([answer.error for answer in answers if answer.error and answer.state != "42501"], [], "the errors")
            shown = str([answer.rows for answer in answers]).lower()
            allowed = ["hers", "seen", "open", "her-group"]
            equal([word for word in [*allowed, "secret"] if f"'{word}" in shown], allowed, "the names that are shown")

            equal(c.rows("""select to_regclass('"Secret"'), has_table_privilege('seen', 'select')"""), [[None, "f"]], "functions")
            equal(*(sql.fails(c, f'table "{name}"', "42501")["M"].replace(name, "") for name in ("Secret", "None")), "whether it exists")


if __name__ == "__main__":
    main()
