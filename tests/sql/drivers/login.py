"""Python's three drivers log in."""

import asyncio
import sys

import asyncpg
import psycopg
import psycopg2

from shared import fails


def address(password):
    return f"postgresql://alice:{password}@127.0.0.1:{sys.argv[1]}/ottla?sslmode=verify-full&sslrootcert={sys.argv[2]}"


async def main():
    for driver in (psycopg2, psycopg):
        connection = driver.connect(address("secret"))
        cursor = connection.cursor()
        cursor.execute("select current_user")
        print(cursor.fetchone()[0])
        connection.close()
        with fails(driver.OperationalError) as caught:
            driver.connect(address("wrong"))
        assert "password authentication failed" in str(caught[0]), caught

    connection = await asyncpg.connect(address("secret"))
    print(await connection.fetchval("select current_user"))
    await connection.close()
    with fails(asyncpg.InvalidPasswordError):
        await asyncpg.connect(address("wrong"))


asyncio.run(main())
