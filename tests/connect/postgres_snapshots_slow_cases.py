"""The values of snapshot.mode that postgres_source_slow_cases.py does not use."""

from lib.case import case, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode
from postgres_source.tools import config_of, logical_postgres, offset_of, set_offset, start, stop, values_of, wait_streaming

ITEMS = "create table items (id int primary key); insert into items values (1)"


def check_events(node, wanted):
    records = node.wait_records("one.public.items", len(wanted.split()))
    equal(" ".join(f"{value['op']}{value['after']['id']}" for value in values_of(records)), wanted, "the events")


@case(seconds=600, needs=())
def always():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(ITEMS)
        start(node, database, "one", {"snapshot.mode": "always"})
        stop(node, database, "one")
        node.resume("one")
        wait_streaming(database)
        database.rows("insert into items values (2)")
        check_events(node, "r1 r1 c2")


@case(seconds=600, needs=())
def when_needed():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(ITEMS)
        start(node, database, "one", {"snapshot.mode": "when_needed"})
        events = ["r1"]

        def restart_after(accident, more_events):
            wait_streaming(database)
            stop(node, database, "one")
            accident()
            node.resume("one")
            events.append(more_events)
            check_events(node, " ".join(events))

        def is_lost():
            database.rows("select pg_logical_emit_message(true, 'filler', 'x'); select pg_switch_wal(); checkpoint")
            return database.rows("select wal_status from pg_replication_slots") == [["lost"]]

        def lose_wal():
            database.rows("alter system set max_slot_wal_keep_size = 0")
            database.rows("select pg_reload_conf()")
            wait_for(is_lost, "the slot to be lost", TIMEOUT)

        def lose_transaction():
            """The offset names a transaction that the database does not have, as after a restore."""
            lsn = int(database.rows("select pg_logical_emit_message(true, 'filler', 'x') - '0/0'")[0][0])
            database.rows("checkpoint")
            set_offset(node, "one", {**offset_of(node, "one"), "ottla_commit_lsn": lsn, "lsn_commit": lsn + 1})

        restart_after(lambda: database.rows("insert into items values (2)"), "c2")
        restart_after(lambda: database.rows("select pg_drop_replication_slot('one')"), "r1 r2")
        equal(node.wait_trace("one", "has lost changes")["state"], "RUNNING", "the task that warns")
        restart_after(lose_transaction, "r1 r2")
        restart_after(lose_wal, "r1 r2")


@case(seconds=600, needs=())
def initial_only():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(ITEMS)
        node.create("one", config_of(database, "one", {"snapshot.mode": "initial_only"}))
        check_events(node, "r1")

        stop(node, database, "one")
        database.rows("insert into items values (2)")
        node.resume("one")
        node.wait_running("one")
        sessions = "select from pg_stat_activity where application_name like 'ottla source%'"
        wait_for(lambda: not database.rows(sessions), "the task to log out", TIMEOUT)
        check_events(node, "r1")
        equal(database.rows("select pubname from pg_publication union select slot_name from pg_replication_slots"), [], "what is left")
        node.delete("one")


if __name__ == "__main__":
    main()
