"""DuckDB attaches the tables of tools_slow_cases.py. The arguments are the port and the extension's file, so it downloads nothing."""

import sys

import duckdb

db = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})
db.execute(f"load '{sys.argv[2]}'")
db.execute(f"attach 'host=127.0.0.1 port={sys.argv[1]} user=ottla dbname=ottla' as topics (type postgres)")


def expect(statement, *wanted):
    got = db.execute(statement).fetchall()
    assert got == list(wanted), (statement, got)


expect("select name from (show all tables) where schema = 'public' order by 1", ("customers",), ("dear",), ("orders",))
expect("select name, sum(amount) from topics.orders o join topics.customers c on c.id = o.customer group by 1 order by 1", ("ann", 15), ("bo", 7))

db.execute("begin")
expect("select count(*) from topics.orders", (3,))
db.cursor().execute("insert into topics.orders (id, amount) values (4, 9)")
expect("select * from topics.dear order by 1", (1, 10), (3, 7))
expect("select id from topics.customers where name = 'bo'", (2,))
db.execute("commit")

db.execute("create table copied as select * from topics.orders")
expect("select count(_timestamp) from copied", (4,))
print("done")
