"""The real psql's commands that describe things, over the rows of sample.py. Queries of other tools: answers/catalog_tools.sql."""

from lib import sql
from lib.case import case, check, equal, main, run

import sample

CUSTOMERS = [["id", "bigint"], ["name", "text"], ["level", "bigint"], ["country", "text"], ["_partition", "integer"], ["_offset", "bigint"],
             ["_timestamp", "timestamp with time zone"], ["_key", "text"], ["_value", "text"], ["_headers", "jsonb"]]  # fmt: skip
TOPICS = ["Odd-Names", "customers", "orders"]
# There is none of what these list.
EMPTY = r"\dv \di \ds \dm \dE \df \df+ \da \dT \dT+ \dD \do \dO \dc \dx \dy \ddp \des \dew \det \deu \dRp \dX \dP \drds".split()


def psql(service, command):
    """Its rows. An error of a statement fails it."""
    options = ["-X", "-b", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p", service.port, "-U", "ann", "-d", "shop"]
    return [line.split("|") for line in run(["psql", *options, "-c", command]).splitlines()]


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
        for command in EMPTY:
            equal(psql(service, command), [], command)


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


if __name__ == "__main__":
    main()
