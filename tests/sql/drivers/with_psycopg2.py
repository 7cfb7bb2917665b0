"""What users of psycopg 2 do. It writes parameters into the statement's text, and reads only text."""

import io

import psycopg2
from psycopg2 import errors, extras

from shared import ADDRESS, FIELDS, NOON, OTHER_VALUES, ROW, equal, fails, run_and_cancel


def rows(cursor, query, *values):
    cursor.execute(query, values or None)
    return cursor.fetchall()


def types(_, cursor):
    cursor.execute(f"insert into typed ({FIELDS}) values %s", [tuple({**ROW, "list": extras.Json(["a"])}.values())])
    (row,) = rows(cursor, f"select {FIELDS} from typed")
    equal([bytes(v) if isinstance(v, memoryview) else v for v in row], list(ROW.values()))
    equal(cursor.description[7][:6], ("price", 1700, None, 9, 9, 2))

    for value in OTHER_VALUES:
        equal(rows(cursor, "select %s", value), [(value,)])
    equal(rows(cursor, "select id from orders where id in %s and _timestamp > %s order by id", (5, 3), NOON), [(3,), (5,)])
    equal(rows(cursor, "select count(*) from orders where id = any(%s)", []), [(0,)])


def cursors(connection, _):
    with connection.cursor("named") as cursor:
        cursor.itersize = 50
        cursor.execute("select * from orders")
        equal(len(list(cursor)), 120)
    with connection.cursor("held", scrollable=True, withhold=True) as cursor:
        cursor.execute("select id from orders order by id")
        connection.commit()
        cursor.scroll(10)
        equal(cursor.fetchmany(2), [(10,), (11,)])
        cursor.scroll(3, mode="absolute")
        equal(cursor.fetchone(), (3,))


def batches(_, cursor):
    cursor.executemany("insert into events (n) values (%s)", [(1,), (2,)])
    extras.execute_batch(cursor, "insert into events (n) values (%s)", [(3,), (4,)])
    extras.execute_values(cursor, "insert into events (n, name) values %s", [(5, None), (6, "six")])
    equal(rows(cursor, "select sum(n), count(name) from events where n > 0"), [(21, 1)])

    cursor.copy_from(io.StringIO("10\ta,b\n11\t\\N\n"), "events", columns=("n", "name"))
    out = io.StringIO()
    cursor.copy_expert("copy (select n, name from events where n >= 10 order by n) to stdout with csv header", out)
    equal(out.getvalue(), 'n,name\n10,"a,b"\n11,\n')


def transactions(connection, cursor):
    cursor.execute("insert into events (n) values (20); savepoint s; insert into events (n) values (21)")
    with fails(errors.UndefinedColumn) as caught:
        cursor.execute("select nothing from orders")
    equal(caught[0].diag.statement_position, "8")
    cursor.execute("rollback to s")
    connection.commit()

    connection.set_session(isolation_level="READ COMMITTED", readonly=True)
    equal(rows(cursor, "select n from events where n >= 20"), [(20,)])
    with fails(errors.ReadOnlySqlTransaction):
        cursor.execute("insert into events (n) values (22)")
    connection.reset()


def cancel(connection, cursor):
    with fails(errors.QueryCanceled):
        run_and_cancel(cursor.execute, connection.cancel)
    connection.rollback()
    equal(rows(cursor, "select count(*) from orders"), [(120,)])


def main():
    extras.register_uuid()
    connection = psycopg2.connect(ADDRESS, options="-c timezone=Europe/Oslo")
    for story in (types, cursors, batches, transactions, cancel):
        story(connection, connection.cursor())
        connection.commit()
    print("done")


main()
