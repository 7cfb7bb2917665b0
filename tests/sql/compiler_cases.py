"""What the answers files cannot show of the compiler: the types of parameters, its bounds, and what a scan is told."""

from lib import pgwire, sql
from lib.case import case, check, equal, main

import sample

BOOL, NAME, INT8, INT4, TEXT, OID, FLOAT8, INT8_ARRAY, TEXT_ARRAY = 16, 19, 20, 23, 25, 26, 701, 1016, 1009
TIMESTAMPTZ, INTERVAL, NUMERIC, JSONB = 1184, 1186, 1700, 3802

# What PostgreSQL 15 infers, or its SQLSTATE.
INFERRED = {
    "select $1": [TEXT],
    "select $2::int + $1": [INT4, INT4],
    "select from orders where id = $1 and amount * $2 > 1 and product like $3 and $4": [INT8, FLOAT8, TEXT, BOOL],
    "select from orders where id = any ($1) and product like any ($2) and _offset in ($3, $4)": [INT8_ARRAY, TEXT_ARRAY, INT8, INT8],
    "select from orders where _timestamp between $1 and now() + $2 limit $3 offset $4": [TIMESTAMPTZ, INTERVAL, INT8, INT8],
    "select coalesce($1, 1.5), case when $2 then $3 else id end, tags @> $4, tags -> $5 from orders": [NUMERIC, BOOL, INT8, JSONB, TEXT],
    "select from pg_class where oid = $1 and relname = $2": [OID, NAME],
    "select $1 union select 1": [INT4],
    "values ($1), (1.5)": [NUMERIC],
    "select $2": "42P18",
    "select $1 is null": "42P18",
    "select $1 + $2": "42725",
    "select $1 = 1, $1 = now()": "42883",
}


@case(needs=())
def infers_the_types_of_parameters():
    with sql.alone() as service, service.connect() as connection:
        sample.produce(service)
        for text, wanted in INFERRED.items():
            answer = connection.ask(pgwire.parse(text), pgwire.describe("S"), pgwire.SYNC)
            equal(answer.state or list(answer.parameters), wanted, text)

        text = "select id from orders where id = any ($1) and id <> $2 order by id limit $3 offset $4"
        equal(connection.extended(text, [b"{1,2,3,4,null}", b"2", b"2", b"1"]).rows, [["3"], ["4"]], "the rows")
        equal(len(connection.extended(text, [b"{1,2,3}", b"0", None, None]).rows), 3, "the rows without a limit")
        equal(connection.extended(text, [b"{1}", b"0", b"-1", None]).state, "2201W", "a negative limit")

        text = "select _offset from orders where _partition = $1 order by _offset desc limit $2 offset $3"
        equal(connection.extended(text, [b"2", b"2", b"7"], [INT4, INT4]).rows, [["29"], ["28"]], "the newest rows")
        explained = connection.extended("explain " + text, [b"2", b"2", b"7"], [INT4, INT4]).rows
        equal(explained, connection.rows("explain " + text.replace("$1", "2").replace("$2", "2").replace("$3", "7")), "the plan")


@case(needs=())
def bounds_what_it_compiles():
    """Each of these would overflow a stack, or double with each level."""
    doubling = "1"
    for _ in range(40):
        doubling = f"(({doubling}, 1) < (1, 1))::int"
    too_complex = [
        "select 1" + "+1" * 200_000,
        "select 1" + " isnull" * 9_900,
        "select 1" + "+1" * 4_990,
        "select 1, 2" + " union select 1, 2" * 50_000,
        "select from pg_am a" + " join pg_am a on true and true" * 20_000,
        "select " + "(select " * 1_000 + "1" + ")" * 1_000,
        "select " + "not " * 1_000 + "true",
        "select " + doubling,
        "select " + "(" * 150 + "'{}'::jsonb" + (")" + "['a']" * 100) * 150,
        "select 1 group by " + ", ".join(["cube (1, 1, 1, 1)"] * 4),
    ]
    nested = "x"
    for _ in range(25):
        nested = f"nullif({nested} * x, 7)"
    large = {
        f"select {nested} from (values (1::float8)) v (x)": "1",
        f"select count(*) from generate_series(1, 9000) n where n in ({', '.join(map(str, range(0, 12000, 4)))})": "2250",
        "select count(*) from (select 1" + " union all select 1" * 149 + ") s": "150",
        "select length('" + "(+" * 100_000 + "')": "200000",
        "select * from generate_series(1, 100000000000) limit 1": "1",
        "select max(t) from (values " + ", ".join(f"({i}.5, 'row {i}')" for i in range(5000)) + ") v (n, t) where n < 9": "row 8",
    }

    with sql.alone() as service, service.connect() as connection:
        for text in too_complex:
            equal(connection.query(text).state, "54001", text[:60])
        equal(connection.query("select '" + "x" * (4 << 20) + "'").state, "54000", "a statement of 4 MB")
        for text, wanted in large.items():
            equal(connection.rows(text), [[wanted]], text[:60])


@case(needs=())
def tells_a_scan_what_is_wanted():
    """Each statement has the plan of the plain one that it is listed under, and that differs from a scan of all."""
    alike = {
        "* from orders where _offset >= 30": [
            "* from orders where _offset > 29.5",
            "* from orders where 30::int2 <= _offset",
            "* from (select * from orders) o where o._offset >= 10 * 3",
            "* from orders where _offset >= '30' and amount::numeric > 1",
        ],
        "* from orders where _partition in (0, 2)": [
            "* from orders where _partition = any ('{0,2}')",
            "* from orders where _partition = any (array[0, 2]::int8[])",
        ],
        "* from orders where _key = 'c1'": ["* from orders where _key = 'c1'::varchar", "* from orders where _key = 'c' || 1"],
        "* from orders where _timestamp >= '2024-03-31 00:00+00'": [
            "* from orders where _timestamp >= date '2024-03-31'",
            "* from orders where _timestamp >= date_trunc('day', timestamptz '2024-03-31 05:00+00')",
            "* from orders where _timestamp >= now() - (now() - timestamptz '2024-03-31')",
        ],
        "* from orders order by _offset desc limit 5": [
            "* from orders o order by o._offset desc limit 3 offset 2",
            "* from (select *, _offset as place from orders order by place desc fetch first 5 rows only) o",
        ],
    }

    with sql.alone() as service, service.connect() as connection:
        sample.produce(service)

        def plan(text):
            return [line for (line,) in connection.rows("explain select " + text)]

        for plain, others in alike.items():
            check(plan(plain) != plan("* from orders"), f"{plain} reads all")
            for text in others:
                equal(plan(text), plan(plain), text)


@case(needs=())
def hints_for_newcomers():
    hints = {
        "select key from orders": 'the column "_key".',
        "select contry from orders": 'the column "country".',
        "select o.amuont from orders o": 'the column "amount".',
        "select o.name from orders o, customers c": None,
        "select xyz from orders": None,
        'select user_id from (select 1 as "userId") t': 'the column "userId", with the quotes.',
        "select address.city from orders": "address ->> 'name'",
        "select _value ->> 'id' from orders": "_value::jsonb",
        "select round(sqrt(id), 2) from orders": "::numeric",
        "select (id, product) from orders": "cast it to text",
        "show tables": "pg_tables",
    }
    with sql.alone() as service, service.connect() as connection:
        sample.produce(service)
        for text, wanted in hints.items():
            error = connection.query(text).error
            check(wanted in error.get("H", "") if wanted else error and "H" not in error, f"{text}: {error}")


if __name__ == "__main__":
    main()
