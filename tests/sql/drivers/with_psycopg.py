"""What users of psycopg 3 do."""

import psycopg
from psycopg import errors
from psycopg.types import TypeInfo
from psycopg.types.json import Jsonb

from shared import ADDRESS, FIELDS, NOON, OTHER_VALUES, ROW, equal, fails, run_and_cancel

WRITTEN = list({**ROW, "list": Jsonb(["a"])}.values())


def types(c):
    for mark, binary in (("%t", False), ("%b", True)):
        with c.transaction(force_rollback=True):
            c.execute(f"insert into typed ({FIELDS}) values ({', '.join([mark] * len(ROW))})", WRITTEN)
            equal(c.execute(f"select {FIELDS} from typed", binary=binary).fetchall(), [tuple(ROW.values())])
        for value in OTHER_VALUES:
            cast = "::text[]" if value == ["a b", '"'] else ""  # the driver leaves the type of strings to the server
            equal(c.execute(f"select {mark}{cast}", [value], binary=binary).fetchone(), (value,))

    for n in range(8):  # the sixth run prepares it
        query = "select id from orders where id = any(%s) and _timestamp > %s and product like %s order by id limit %s"
        equal(c.execute(query, [[n, 100], NOON, "%", 1]).fetchall(), [(n,)])
    equal(c.execute("select price from typed").description[0].type_display, "numeric(9,2)")
    info = TypeInfo.fetch(c, "jsonb")
    equal((info.oid, info.array_oid, TypeInfo.fetch(c, "hstore")), (3802, 3807, None))


def cursors(c):
    for binary in (False, True):
        with c.transaction(), c.cursor("named", binary=binary, scrollable=True) as cursor:
            cursor.execute("select id from orders where id >= %s order by id", [10])
            equal(cursor.fetchmany(2), [(10,), (11,)])
            cursor.scroll(-2)
            equal(len(list(cursor)), 107)
    equal(len(list(c.cursor().stream("select * from orders", size=7))), 120)


def pipelines(c):
    c.cursor().executemany("insert into events (n) values (%s)", [(n,) for n in range(1, 8)])
    with c.pipeline():
        results = [c.execute("select count(*) from events where n > %s", [n]) for n in (0, 5)]
    equal([result.fetchone() for result in results], [(7,), (2,)])

    with fails(errors.DivisionByZero), c.pipeline():
        c.execute("insert into events (n) values (8)")
        c.execute("select 1 / (id - 5) from orders")
    equal(c.execute("select max(n) from events").fetchone(), (7,))


def copies(c):
    with c.cursor().copy(f"copy typed ({FIELDS}) from stdin") as copy:
        copy.write_row(WRITTEN)
    with fails(KeyError), c.cursor().copy(f"copy typed ({FIELDS}) from stdin") as copy:
        copy.write_row(WRITTEN)
        raise KeyError("the application fails in the middle")

    oids = [column.type_code for column in c.execute(f"select {FIELDS} from typed").description]
    with c.cursor().copy(f"copy typed ({FIELDS}) from stdin (format binary)") as copy:
        copy.set_types(oids)
        copy.write_row(WRITTEN)
    with c.cursor().copy(f"copy typed ({FIELDS}) to stdout (format binary)") as copy:
        copy.set_types(oids)
        equal(list(copy.rows()), [tuple(ROW.values())] * 2)


def transactions(c):
    with c.transaction():
        c.execute("insert into events (n) values (20)")
        with fails(errors.UndefinedColumn) as caught, c.transaction():
            c.execute("insert into events (n) values (21)")
            c.execute("select nothing from orders")
    equal(caught[0].diag.statement_position, "8")
    equal(c.execute("select n from events where n >= 20").fetchall(), [(20,)])


def cancel(c):
    with fails(errors.QueryCanceled):
        run_and_cancel(c.execute, c.cancel_safe)
    equal(c.execute("select count(*) from orders").fetchone(), (120,))


def main():
    with psycopg.connect(ADDRESS, autocommit=True, target_session_attrs="read-write") as c:
        for story in (types, cursors, pipelines, copies, transactions, cancel):
            story(c)
    print("done")


main()
