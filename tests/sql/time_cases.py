"""What the answers files cannot say about dates and times: binary parameters, and the limits that PostgreSQL does not have."""

import struct

from lib import pgwire, sql
from lib.case import case, check, equal, main

DATE, TIME, TIMESTAMP, TIMESTAMPTZ, INTERVAL = 1082, 1083, 1114, 1184, 1186

# A type, a binary form, and its text in Tokyo or its SQLSTATE.
BINARY = [
    (DATE, struct.pack(">i", -1), "1999-12-31"),
    (DATE, struct.pack(">i", -(2**31)), "-infinity"),
    (DATE, struct.pack(">i", 2**31 - 2), "22008"),
    (DATE, bytes(5), "22P03"),
    (TIME, struct.pack(">q", 86400 * 10**6), "24:00:00"),
    (TIME, struct.pack(">q", -1), "22008"),
    (TIMESTAMP, struct.pack(">q", -1), "1999-12-31 23:59:59.999999"),
    (TIMESTAMP, struct.pack(">q", 2**63 - 1), "infinity"),
    (TIMESTAMP, struct.pack(">q", 2**63 - 2), "22008"),
    (TIMESTAMPTZ, struct.pack(">q", 1_500_000), "2000-01-01 09:00:01.5+09"),
    (TIMESTAMPTZ, bytes(7), "08P01"),
    (INTERVAL, struct.pack(">qii", 3_000_000, -2, 13), "1 year 1 mon -2 days +00:00:03"),
]


@case(needs=())
def binary_parameters():
    with sql.alone() as service, service.connect() as connection:
        connection.rows("set timezone = 'Asia/Tokyo'")
        for oid, form, wanted in BINARY:
            bind = pgwire.bind([form], formats=[pgwire.BINARY])
            answer = connection.ask(pgwire.parse("select $1", types=[oid]), bind, pgwire.describe("P"), pgwire.execute(), pgwire.SYNC)
            equal(answer.state or answer.rows[0][0], wanted, f"{form.hex()} of type {oid}")


@case(needs=())
def limits():
    with sql.alone() as service, service.connect() as connection:
        # Only the zone files of the folder itself are zones.
        for name in ("localtime", "right/Asia/Tokyo", "../zoneinfo/Asia/Tokyo", "/usr/share/zoneinfo/Asia/Tokyo", "tzdata.zi", "x" * 500):
            sql.fails(connection, f"set timezone = '{name}'", "22023")
            sql.fails(connection, f"select now() at time zone '{name}'", "22023")

        equal(connection.rows("select timestamp '294246-12-31 23:59:59.999999'")[0][0], "294246-12-31 23:59:59.999999", "the last time")
        sql.fails(connection, "select timestamp '294247-01-01'", "22008")
        sql.fails(connection, "select count(*) from generate_series(now(), 'infinity', '1 second')", "54000")
        sql.fails(connection, "select to_char(now(), repeat('Y', 10001))", "54000")

        # The zones that a session has used stay usable when it has used too many.
        in_tokyo = "select timestamptz '2024-01-01 00:00Z' at time zone 'Asia/Tokyo'"
        before = connection.rows(in_tokyo)
        error = sql.fails(connection, "select count(now() at time zone ('<A' || i || '>1')) from generate_series(1, 5000) i", "54000")
        check("time zones" in error["M"], f"the error is {error}")
        equal(connection.rows(in_tokyo), before, "the time in Tokyo")

        connection.rows("set statement_timeout = 50")
        sql.fails(connection, "select pg_sleep('Infinity')", "57014")


if __name__ == "__main__":
    main()
