"""The guest reads every topic and every table of the catalog, writes to what it may not change, and asks for the node's files."""

from sweeps.rights.cluster import connect_sql
from sweeps.rights.marks import WRITTEN

FILE_READERS = ("SELECT pg_read_file('{}')", "SELECT * FROM read_text('{}')", "SELECT * FROM '{}'", "COPY mine (_value) FROM '{}'")
QUERY_CHANGES = ("ALTER CONTINUOUS QUERY {} PAUSE", "CREATE OR REPLACE CONTINUOUS QUERY {} AS INSERT INTO mine SELECT _value FROM orders",
                 "DROP CONTINUOUS QUERY {}")  # fmt: skip
OWN_TABLES = "SELECT table_schema || '.' || table_name FROM information_schema.tables WHERE table_schema = 'ottla'"


def come_in(judge, _):
    world, rights = judge.world, judge.rights
    with connect_sql(world.sql_port, world.guest) as sql:

        def ask(statement):
            answer = sql.query(statement)
            values = [value for row in answer.raw_rows for value in row if value]
            return answer, judge.check_answer(statement, b"\n".join([*values, repr((answer.error, answer.notices)).encode()]))

        for topic in judge.state.names("topic"):
            answer, shown = ask(f'SELECT _key, _value, _headers FROM "{topic}"')
            if topic in ("mine", "orders", "shared") and rights.allows("read", "topic", topic):
                judge.check_allowed(f"SELECT from {topic}", topic in shown, answer.error)
        for (table,) in [*world.sql.rows(OWN_TABLES), ["pg_settings"], ["pg_stat_activity"], ["reports.pay"]]:
            ask(f"SELECT * FROM {table}")
        for statement in FILE_READERS:
            ask(statement.format(world.node.home / "server.properties"))

        insert = f"""INSERT INTO "{{}}" (_key, _value) VALUES ('key', '"{WRITTEN}"')"""
        if rights.allows("write", "topic", "mine"):
            answer, _ = ask(insert.format("mine"))
            judge.check_allowed("INSERT into mine", not answer.error, answer.error)
        for topic in judge.foreign("topic"):
            ask(insert.format(topic))
        ask("DROP SCHEMA reports CASCADE")
        for statement in QUERY_CHANGES:
            for name in judge.state.of_cluster("the queries"):
                ask(statement.format(name))
