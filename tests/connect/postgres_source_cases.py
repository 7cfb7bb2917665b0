"""The source for PostgreSQL. postgres_source_slow_cases.py has the restarts, the waits and the real Debezium.

RECORD=1 makes like-debezium run Debezium instead, and write its records to postgres_source/debezium.jsonl."""

import os

from lib.case import case, check, equal, main
from lib.connect import ConnectNode, route
from postgres_source import comparison
from postgres_source.tools import config_of, debezium, logical_postgres, start, values_of


@case(seconds=900, needs=())
def like_debezium():
    with logical_postgres() as database, ConnectNode() as node:
        if os.environ.get("RECORD"):
            with debezium(node.bootstrap, "original") as worker:
                comparison.save(comparison.play(node, database, lambda name, config: worker.connect(name, **config)))
            return
        ours = comparison.play(node, database, node.create)

    theirs = comparison.intended(comparison.load())
    equal(sorted(ours), sorted(theirs), "the topics")
    found = comparison.differences(ours, theirs)
    check(not found, lambda: "\n".join([f"{len(found)} differences:", *found[:40]]))


def check_problem(node, config, key, words):
    problems = node.problems(config)
    check(list(problems) == [key] and words in problems[key][0], f"{key} with {words!r}: {problems}")


@case(seconds=600, needs=())
def validation():
    with logical_postgres(wal_level="replica", max_replication_slots=2) as database, ConnectNode() as node:

        def refused(more, key, words):
            check_problem(node, config_of(database, "one", more), key, words)

        refused({}, "database.hostname", "wal_level is replica")
        database.kill()
        refused({}, "database.hostname", "Connection refused")
        database.settings["wal_level"] = "logical"
        with open(f"{database.folder}/pg_hba.conf", "w", encoding="ascii") as rules:
            rules.write("host all ottla 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n")
        database.start()

        refused({"topic.prefix": 'a"b'}, "topic.prefix", "only letters")
        refused({"slot.name": "One"}, "slot.name", "lower-case")
        refused({"table.include.list": "public.("}, "table.include.list", "not a regular expression")
        refused({"table.include.list": "a", "table.exclude.list": "b"}, "table.exclude.list", "not both")
        refused({"message.key.columns": "public.a"}, "message.key.columns", "TABLE:COLUMN")
        refused({"snapshot.mode": "custom"}, "snapshot.mode", "no_data")
        refused({"database.dbname": "none"}, "database.dbname", "does not exist")
        refused({"database.sslmode": "require"}, "database.hostname", "does not support SSL")
        refused({"database.sslrootcert": f"{database.folder}/PG_VERSION"}, "database.hostname", "ottla.connect.allowed.paths")

        database.rows(r"""create role reader login password 'it''s \ secret'; create table bare (v int);
            create table items (id int primary key, v text, hidden text); insert into items values (1, 'a', 'h'), (2, 'b', 'h');
            create table parts (id int primary key) partition by hash (id);
            create table part partition of parts for values with (modulus 1, remainder 0)""")
        filtered = {"publication.autocreate.mode": "filtered"}
        refused({}, "publication.autocreate.mode", ": public.bare")
        refused(filtered, "publication.autocreate.mode", ": public.bare")
        refused({**filtered, "table.include.list": "items"}, "table.include.list", "No table matches")
        refused({**filtered, "table.include.list": "public.parts"}, "table.include.list", "publish.via.partition.root")
        refused({"publication.autocreate.mode": "disabled"}, "publication.autocreate.mode", "does not exist")
        equal(node.problems(config_of(database, "one", {**filtered, "table.exclude.list": "public.bare"})), {}, "a good one")
        equal(database.rows("select pubname::text from pg_publication union select slot_name from pg_replication_slots"), [], "what is left")

        reader = {"database.user": "reader", "database.password": "it's \\ secret", "table.include.list": "public.items"}
        refused({**reader, "database.password": "wrong"}, "database.password", "password authentication failed")
        refused(reader, "database.user", "ALTER ROLE reader REPLICATION")
        database.rows("alter role reader replication")
        refused({**reader, **filtered}, "publication.autocreate.mode", "let an administrator")
        database.rows("""create publication "One's" for table items (id, v) where (id > 1)""")
        reader["publication.name"] = "One's"
        refused(reader, "database.user", "SELECT on: public.items")
        database.rows("grant select (id, v) on items to reader")

        database.rows("select pg_create_physical_replication_slot('standby'), pg_create_physical_replication_slot('other')")
        refused(reader, "slot.name", "max_replication_slots")
        refused({**reader, "slot.name": "standby"}, "slot.name", "does not use pgoutput")
        database.rows("select pg_drop_replication_slot('other')")

        # The least rights do, and the snapshot has what the publication has.
        start(node, database, "one", reader)
        database.rows("insert into items values (0, 'c', 'h'), (3, 'd', 'h')")
        equal([v["after"] for v in values_of(node.wait_records("one.public.items", 2))], [{"id": 2, "v": "b"}, {"id": 3, "v": "d"}], "rows")
        with node.web.open(route("one"), "DELETE") as answer:
            check("pg_drop_replication_slot('one')" in answer.headers["Ottla-Note"], "the note about the slot")


if __name__ == "__main__":
    main()
