"""What users of asyncpg do. It uses only binary forms, and asks the catalog about types that it does not know."""

import asyncio
import io
import json
import os

import asyncpg

from shared import ADDRESS, ENDLESS, FIELDS, NOON, OTHER_VALUES, ROW, equal, fails


async def types(c):
    marks = ", ".join(f"${i + 1}" for i in range(len(ROW)))
    equal(await c.execute(f"insert into typed ({FIELDS}) values ({marks})", *{**ROW, "list": '["a"]'}.values()), "INSERT 0 1")
    await c.set_type_codec("jsonb", schema="pg_catalog", encoder=json.dumps, decoder=json.loads)
    equal(dict(await c.fetchrow(f"select {FIELDS} from typed")), ROW)

    for kind, value in zip(("interval", "int8[]", "text[]", "timestamptz[]", "numeric", "numeric", "int2"), OTHER_VALUES):
        equal(await c.fetchval(f"select $1::{kind}", value), value)

    query = await c.prepare("select id, amount * $1 from orders where id = any($2) and _timestamp > $3 order by id limit $4")
    equal([kind.name for kind in query.get_parameters()], ["float8", "int8[]", "timestamptz", "int8"])
    equal([tuple(row) for row in await query.fetch(2, [5, 1], NOON, 1)], [(1, 8.5)])
    equal("Plan" in (await query.explain(2, [5, 1], NOON, 1))[0], True)


async def cursors(c):
    async with c.transaction(readonly=True):
        equal(len([row async for row in c.cursor("select * from orders", prefetch=50)]), 120)
        cursor = await c.cursor("select id from orders order by id")
        equal(await cursor.forward(10), 10)
        equal([row["id"] for row in await cursor.fetch(2)], [10, 11])


async def batches(c):
    await c.executemany("insert into events (n) values ($1)", [(n,) for n in range(1, 8)])
    with fails(asyncpg.DivisionByZeroError):
        await c.executemany("insert into events (n) values (8 / $1)", [(1,), (0,)])
    equal(await c.fetchval("select sum(n) from events"), 28)

    equal(await c.copy_records_to_table("events", records=[(10, "a,b"), (11, None)], columns=["n", "name"]), "COPY 2")
    out = io.BytesIO()
    await c.copy_from_query("select n, name from events where n >= $1 order by n", 10, output=out, format="csv")
    equal(out.getvalue(), b'10,"a,b"\n11,\n')


async def transactions(c):
    async with c.transaction():
        await c.execute("insert into events (n) values (20)")
        with fails(asyncpg.UndefinedColumnError) as caught:
            async with c.transaction():
                await c.execute("insert into events (n) values (21)")
                await c.fetch("select nothing from orders")
    equal(caught[0].position, "8")
    equal(await c.fetchval("select array_agg(n) from events where n >= 20"), [20])


async def fractions(c):
    """A column of plain JSON takes a fraction among its integers. PostgreSQL's int8 does not."""
    await c.execute("insert into events (n) values ($1)", -19.99)
    equal(await c.fetchval("select min(n)::text from events"), "-19" if os.environ.get("POSTGRES") else "-19.99")


async def cancel(c):
    with fails(asyncio.TimeoutError):
        await c.fetch(ENDLESS, timeout=1)
    equal(await c.fetchval("select count(*) from orders"), 120)


async def main():
    async with asyncpg.create_pool(ADDRESS, min_size=1, max_size=1, target_session_attrs="primary") as pool:
        for story in (types, cursors, batches, transactions, fractions, cancel):
            async with pool.acquire() as c:  # the pool resets the session after each
                await story(c)
    print("done")


asyncio.run(main())
