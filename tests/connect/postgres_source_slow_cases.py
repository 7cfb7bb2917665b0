"""The source for PostgreSQL through restarts and kills, with a server that goes away, and in turns with the real Debezium."""

import concurrent.futures
import contextlib
import json
import os
import random
import shutil
import signal
import tempfile
import threading
import time

from lib import pgwire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.certificates import Authority
from lib.connect import TIMEOUT, ConnectNode, ConnectWeb, route
from lib.family import children, frozen_family, memory
from lib.postgres import AS_NOBODY
from lib.receiver import Receiver
from postgres_source.tools import (
    NO_STOPPER,
    STOPPER,
    config_of,
    copy_around_stopper,
    debezium,
    logical_postgres,
    offset_of,
    set_offset,
    start,
    stop,
    values_of,
    wait_streaming,
)

ITEMS = "create table items (id int primary key, version int not null default 0); create table stopper (id int primary key)"
TOPIC = "one.public.items"
BROKER = {"group.min.session.timeout.ms": 3000}
WORKER = {"ottla.connect.session.timeout.ms": 3000}


@contextlib.contextmanager
def writers(database, rows):
    """Two sessions whose transactions overlap. Each update counts a row's version up, so a lost or repeated change shows."""
    ending = threading.Event()

    def write(parity):
        chance = random.Random(parity)
        with pgwire.Connection(database.port) as connection:
            while not ending.is_set():
                connection.rows("begin")
                for _ in range(chance.randint(1, 4)):
                    row = 2 * chance.randrange(rows // 2) + parity
                    upsert = f"insert into items values ({row}) on conflict (id) do update set version = items.version + 1"
                    connection.rows(upsert if chance.random() < 0.8 else f"delete from items where id = {row}")
                    time.sleep(0.002)
                connection.rows("commit" if chance.random() < 0.9 else "rollback")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = [pool.submit(write, parity) for parity in (0, 1)]
        try:
            yield
        finally:
            ending.set()
        for writer in running:
            writer.result()


def all_changes(node, database):
    database.rows("insert into stopper select count(*) - 1000000 from stopper")
    node.wait_records("one.public.stopper", int(database.rows("select count(*) from stopper")[0][0]))
    return values_of(node.records(TOPIC))


def check_replay(changes, database, exactly_once=True):
    table = {}
    for change in changes:
        row = change["after"] or change["before"]
        if exactly_once:
            follows = {"r": row["id"] not in table, "c": row["id"] not in table, "d": row["id"] in table,
                       "u": table.get(row["id"]) == row["version"] - 1}  # fmt: skip
            check(follows[change["op"]], lambda change=change, row=row: f"after version {table.get(row['id'])}: {change}")
        table.pop(row["id"], None)
        if change["after"]:
            table[row["id"]] = row["version"]
    equal(table, {int(row): int(version) for row, version in database.rows("select * from items")}, "the table")


def wait_for_progress(node):
    """Until two more batches of changes are committed."""
    for _ in range(2):
        before = offset_of(node, "one").get("txId")
        wait_for(lambda before=before: offset_of(node, "one").get("txId") != before, "a newer offset", TIMEOUT, 0.1)


@case(seconds=900, needs=())
def each_change_once_under_kills():
    with logical_postgres() as database, Broker("ottla", extra=BROKER) as broker:
        broker.start()
        database.rows(f"{ITEMS}; insert into items select generate_series(0, 19999)")

        with writers(database, 20000):
            for turn in range(4):
                with ConnectWeb(broker.bootstrap, WORKER) as node:
                    if turn == 0:
                        start(node, database, "one")
                    wait_for_progress(node)
                    time.sleep(random.random() / 2)
                    node.web.process.kill()
                    node.web.process.wait()

        with ConnectWeb(broker.bootstrap, WORKER) as node:
            changes = all_changes(node, database)
        equal({change["op"] for change in changes}, set("rcud"), "the operations")
        check_replay(changes, database)
        sequences = [[int(lsn or 0) for lsn in json.loads(change["source"]["sequence"])] for change in changes]
        check(sequences == sorted(sequences), "the sequences rise")


@case(seconds=900, needs=())
def interrupted_snapshot():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f"{ITEMS}; insert into items select generate_series(0, 19999); insert into stopper values (1)")

        # The slot waits for this transaction, and the status says so.
        with pgwire.Connection(database.port) as other:
            other.rows("begin; insert into items values (-1)")
            node.create("one", config_of(database, "one", STOPPER))
            node.wait_trace("one", "older transactions")
            other.rows("commit")

        node.wait_failed("one")
        equal(offset_of(node, "one")["snapshot_completed"], False, "the offset")
        sent = [value["after"]["id"] for value in values_of(node.records(TOPIC))]
        database.rows(f"delete from items where id = {sent[0]}")

        with writers(database, 200):
            node.change("one", NO_STOPPER)
            wait_streaming(database)
            wait_for_progress(node)
        changes = all_changes(node, database)
        check(("d", sent[0]) in [(c["op"], c["before"]["id"]) for c in changes if c["before"]], "the delete of a row that was sent")
        check_replay(changes, database, exactly_once=False)


@case(seconds=900, needs=())
def idle_slot_and_large_transaction():
    with logical_postgres() as database, Broker("ottla", extra=BROKER) as broker:
        broker.start()
        with ConnectWeb(broker.bootstrap, WORKER) as node:
            database.rows("create table wide (id int primary key, v text); create table stopper (id int primary key)")
            start(node, database, "one", {"snapshot.mode": "no_data"})

            def held():
                database.rows("checkpoint")  # it logs the running transactions, and only there can a slot restart
                return node.expect(200, "GET", route("one", "/status?expand=progress"))["tasks"][0]["progress"].get("slot_bytes")

            # An open transaction holds the slot back, whichever database it is in.
            with pgwire.Connection(database.port, database="postgres") as other:
                other.rows("begin; create table elsewhere as select repeat('x', 1000) from generate_series(1, 20000)")
                wait_for(lambda: (held() or 0) > 16 << 20, "the slot's bytes in the status", TIMEOUT, 1)
                other.rows("commit")
            wait_for(lambda: held() < 1 << 20, "the idle slot to move on", TIMEOUT, 1)
            equal(node.records("one.public.wide"), [], "the records")

            database.rows("insert into wide select i, repeat('x', 1500) from generate_series(1, 100000) i; insert into stopper values (1)")
            node.wait_records("one.public.stopper", 1)
            most = max(memory(process, "VmHWM") for process in children(node.web.process.pid))
            check(most < 100 << 20, f"{most >> 20} MiB for a transaction of 150")

            # The server gives the slot up.
            stop(node, database, "one")
            database.rows("alter system set max_slot_wal_keep_size = 0")
            database.rows("select pg_reload_conf()")

            def is_lost():
                database.rows("update stopper set id = id + 1; select pg_switch_wal(); checkpoint")
                return database.rows("select wal_status from pg_replication_slots") == [["lost"]]

            wait_for(is_lost, "the slot to be lost", TIMEOUT)
            node.resume("one")
            check("max_slot_wal_keep_size" in node.wait_failed("one"), "the cause")


@case(seconds=900, needs=())
def slot_that_nobody_reads():
    os.environ["OTTLA_TEST_FAST_GAUGES"] = "1"
    with logical_postgres() as database, Receiver() as receiver:
        alerts = {"ottla.alerts.alertmanagers": receiver.url, "ottla.alerts.start.delay.ms": "0", "ottla.alerts.interval.ms": "300"}
        with ConnectNode(alerts) as node:
            database.rows(ITEMS)
            start(node, database, "one", STOPPER)

            def ottla(*words):
                return run([ottla_binary(), *words, "-b", node.bootstrap])

            def held():
                return json.loads(ottla("connector", "list", "--json"))[0]["slot_bytes"]

            def write():
                database.rows("select pg_logical_emit_message(true, 'filler', repeat('x', 100000))")

            def check_measured(what):
                write()
                exact = int(database.rows("select pg_current_wal_lsn() - restart_lsn from pg_replication_slots")[0][0])
                wait_for(lambda: exact <= (held() or 0) < exact + 50000, f"the slot of a {what} connector", TIMEOUT, 0.5)

            node.pause("one")
            node.wait_tasks("one", "PAUSED")
            check_measured("paused")

            database.rows("insert into stopper values (1)")
            node.resume("one")
            node.wait_failed("one")
            check_measured("failed")

            stop(node, database, "one")
            check_measured("stopped")
            check("its replication slot holds" in ottla("connector", "describe", "one"), "the description")

            def has_alert():
                write()
                return [a for a in receiver.posted if a["labels"]["alertname"] == "SlotGrowing"]

            ottla("alert", "set", "SlotGrowing", "window=16s", "threshold=0")
            alert = wait_for(has_alert, "SlotGrowing", 400, 0.5)[0]
            check("paused, stopped" in alert["annotations"]["description"], f"the cause: {alert}")

            database.rows("select pg_drop_replication_slot('one')")
            wait_for(lambda: held() == 0, "no bytes without a slot", TIMEOUT, 2)
            database.kill()
            wait_for(lambda: held() is None, "no figure without a server", TIMEOUT, 2)


def check_changes_behind_the_catalog(node, database):
    """The connector reads these changes only when their tables look different, or are gone."""
    database.rows("""create type mood as enum ('ok');
        create table odd (id int primary key, n numeric(3, 1) not null, a int[], t text, e mood);
        create table gone (a int, b int, primary key (b, a));
        create table indexed (id int primary key, u int not null unique);
        alter table indexed replica identity using index indexed_u_key;
        create table renamed (id int primary key); alter table renamed replica identity full""")
    database.rows("insert into odd values (1, 'NaN', '{{1},{2}}', null, 'ok'), (2, 1, '{1}', 't', 'ok'); update odd set t = 't' where id = 1")
    database.rows("alter table odd alter t set not null; alter type mood add value 'new'")
    database.rows("insert into gone values (1, 2); drop table gone")
    database.rows("insert into indexed values (1, 2); delete from indexed")
    database.rows("insert into renamed values (1); alter table renamed rename id to other")
    database.rows("create table filled (id int primary key, v int); alter table filled replica identity full; insert into filled values (1)")
    database.rows("update filled set v = 7; alter table filled alter v set not null")
    database.rows("insert into odd values (3, 1, '{}', 't', 'new')")
    node.change("one", {"value.converter.schemas.enable": "true"})
    node.resume("one")

    def shape(value):
        return [(f["type"], f["optional"], value["payload"]["after"][f["field"]]) for f in value["schema"]["fields"][1]["fields"][1:4]]

    odd = values_of(node.wait_records("one.public.odd", 4))
    equal(shape(odd[0]), [("bytes", True, None), ("string", True, "{{1},{2}}"), ("string", True, None)], "values that fit no column")
    equal(shape(odd[1]), [("bytes", False, "Cg=="), ("array", True, [1]), ("string", False, "t")], "the next row")

    equal(values_of(node.records("one.public.filled"))[1]["payload"]["before"], {"id": 1, "v": None}, "a null from before NOT NULL")

    def keys(table):
        return [json.loads(r["key"]) for r in node.records(f"one.public.{table}")]

    equal(keys("gone"), [{"a": 1, "b": 2}], "the key of a dropped table")
    equal(keys("indexed"), [{"u": 2}] * 3, "keys where a delete lacks the primary key")
    equal(keys("renamed"), [{"id": 1}], "the key of a renamed column")

    database.rows("alter type mood add value 'newer'")
    database.rows("insert into odd values (4, 1, '{}', 't', 'newer')")
    newest = values_of(node.wait_records("one.public.odd", 5))[-1]
    equal(newest["schema"]["fields"][1]["fields"][4]["parameters"], {"allowed": "ok,new,newer"}, "the labels")

    database.rows("""select pg_replication_origin_create('far'); select pg_replication_origin_session_setup('far');
        select pg_replication_origin_xact_setup('0/10', now()); insert into odd values (5, 1, '{}', 't', 'ok')""")
    source = values_of(node.wait_records("one.public.odd", 6))[-1]["payload"]["source"]
    equal((source["origin"], source["origin_lsn"]), ("far", 16), "the origin")


@case(seconds=600, needs=())
def resuming():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key); create table stopper (id int primary key)")
        start(node, database, "one", {**STOPPER, "extended.headers.enabled": "false", "provide.transaction.metadata": "true"})

        # The rows of a page share their LSN, and the task fails after a batch that ends among them.
        ids = copy_around_stopper(database, 1, 11000)
        node.wait_failed("one")
        offset = offset_of(node, "one")
        check(offset["messageType"] == "INSERT", f"an offset within the transaction: {offset}")
        node.change("one", NO_STOPPER)

        end = values_of(node.wait_records("one.transaction", 2))
        equal([(v["status"], v["event_count"]) for v in end], [("BEGIN", None), ("END", len(ids) + 1)], "the transaction")
        changes = values_of(node.records("one.public.items"))
        equal([(c["after"]["id"], c["transaction"]["data_collection_order"]) for c in changes], [(i, i) for i in ids], "the rows")
        check(len({c["source"]["lsn"] for c in changes}) < len(ids) / 100, "the rows share LSNs")

        stop(node, database, "one")
        check_changes_behind_the_catalog(node, database)

        # Offsets that the slot cannot serve.
        stop(node, database, "one")
        node.expect(400, "PATCH", route("one", "/offsets"), {"offsets": [{"partition": {"server": "one"}, "offset": {"lsn": "x"}}]})
        for bad, words in ((offset, "is beyond the connector's offset"), ({"lsn_commit": 1 << 50}, "beyond the end of the WAL")):
            set_offset(node, "one", bad)
            node.resume("one")
            equal(node.wait_trace("one", words)["state"], "FAILED", words)
            stop(node, database, "one")

        database.rows("select pg_drop_replication_slot('one')")
        node.resume("one")
        equal(node.wait_trace("one", "slot one is gone")["state"], "FAILED", "without a slot")
        equal(database.rows("select slot_name from pg_replication_slots"), [], "the slots")


def ids_of(records):
    return [value["after"]["id"] for value in values_of(records)]


@case(seconds=900, needs=())
def restored_database():
    """The copy of the folder has the slot, and the restored server writes past the offset before the connector sees it."""
    with logical_postgres() as database, ConnectNode() as node, tempfile.TemporaryDirectory() as backups:
        database.rows(ITEMS)
        start(node, database, "one", {"provide.transaction.metadata": "true"})

        def copy_folder(source, target):
            stop(node, database, "one")
            database.rows("checkpoint")
            database.kill()
            shutil.rmtree(target, ignore_errors=True)
            run(["cp", "-a", source, target])
            database.start()

        def pass_time():
            return int(database.rows("select pg_logical_emit_message(true, 'filler', repeat('x', 100000)) - '0/0'")[0][0])

        def back_up():
            copy_folder(database.folder, f"{backups}/copy")
            node.resume("one")

        def restore(sql):
            copy_folder(f"{backups}/copy", database.folder)
            database.rows(sql)
            while pass_time() <= offset_of(node, "one")["lsn_commit"]:
                pass
            node.resume("one")

        # The database loses nothing that was sent: before the connector's first transaction, and after one.
        for row in (1, 2):
            back_up()
            passed = pass_time()
            wait_for(lambda passed=passed: offset_of(node, "one")["lsn_commit"] >= passed, "an offset from a keep-alive", TIMEOUT, 0.5)
            restore(f"insert into items values ({row})")
            equal(ids_of(node.wait_records(TOPIC, row)), list(range(1, row + 1)), "the rows")

        # Its slot is from before the last transaction, which the database has.
        stop(node, database, "one")
        database.rows("insert into items values (3)")
        back_up()
        node.wait_records(TOPIC, 3)
        restore("insert into items values (4)")
        equal(ids_of(node.wait_records(TOPIC, 4)), [1, 2, 3, 4], "the rows")
        equal([value["status"] for value in values_of(node.records("one.transaction"))], ["BEGIN", "END"] * 4, "the transactions")

        # It has lost that of row 4, and has another transaction in its place, or none.
        for sql in ("insert into items values (5)", "select"):
            restore(sql)
            equal(node.wait_trace("one", "does not have the last transaction")["state"], "FAILED", sql)
        check("That sends no deletes" in node.wait_failed("one"), "the advice lacks what a new snapshot misses")
        equal(ids_of(node.records(TOPIC)), [1, 2, 3, 4], "the rows")


@case(seconds=600, needs=())
def changing_the_tables():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f"{ITEMS}; create table early (id int primary key); create publication narrow for table items")

        # Two connectors share a publication.
        shared = {"publication.autocreate.mode": "filtered", "publication.name": "shared"}
        start(node, database, "one", {**shared, **STOPPER, "table.include.list": "public.items,public.stopper"})
        node.create("two", config_of(database, "two", {**shared, "table.include.list": "public.early"}))
        wait_streaming(database, 2)
        node.delete("two")

        # The rest of a transaction comes by a publication that lacks its beginning.
        database.rows("""insert into early select generate_series(1, 500); insert into items select generate_series(1, 12000);
            insert into stopper values (1); insert into items values (12001)""")
        node.wait_failed("one")
        equal(offset_of(node, "one")["messageType"], "INSERT", "an offset within the transaction")
        node.change("one", {"publication.autocreate.mode": "disabled", "publication.name": "narrow"})
        wait_for(lambda: offset_of(node, "one")["messageType"] == "COMMIT", "the transaction's end", TIMEOUT, 0.2)
        check(ids_of(node.records(TOPIC)) == list(range(1, 12002)), "each row once")

        # The manual's ways to pass over changes, and to get the rows of a table that is added.
        stop(node, database, "one")
        database.rows("insert into items values (-1)")
        set_offset(node, "one", {"lsn_commit": int(database.rows("select pg_current_wal_lsn() - '0/0'")[0][0])})
        database.rows("insert into items values (-2)")
        node.resume("one")
        node.wait_records(TOPIC, 12002)

        stop(node, database, "one")
        database.rows("insert into items values (-3)")
        node.expect(200, "DELETE", route("one", "/offsets"))
        node.change("one", {"publication.autocreate.mode": "filtered", "table.include.list": "public.items,public.early",
                            "snapshot.include.collection.list": "public.early"})  # fmt: skip
        node.resume("one")
        equal(ids_of(node.wait_records(TOPIC, 12003))[12001:], [-2, -3], "the later rows")
        equal(len(node.records("one.public.early")), 500, "the rows of the added table")

        # Without our own fields, an offset within a transaction is like Debezium's.
        stop(node, database, "one")
        node.change("one", {"table.include.list": "public.items,public.stopper"})
        node.resume("one")
        wait_streaming(database)
        ids = copy_around_stopper(database, 20000, 12000)
        node.wait_failed("one")
        stop(node, database, "one")
        offset = offset_of(node, "one")
        equal(offset["messageType"], "INSERT", "an offset within the transaction")
        set_offset(node, "one", {name: value for name, value in offset.items() if not name.startswith("ottla_")})
        node.change("one", NO_STOPPER)
        node.resume("one")
        node.wait_records("one.public.stopper", 1)
        check(ids_of(node.records(TOPIC))[12003:] == ids, "each row once")


@case(seconds=900, needs=())
def frozen_worker():
    """It wakes up with changes in hand that its successor has sent. PostgreSQL would let it keep the slot for ever."""
    with logical_postgres(wal_sender_timeout="0") as database, Broker("ottla", extra=BROKER) as broker:
        broker.start()
        database.rows(f"{ITEMS}; create table wide (id int primary key, v text)")
        with ConnectWeb(broker.bootstrap, WORKER) as first, contextlib.ExitStack() as stack:
            start(first, database, "one")
            with writers(database, 50):
                wait_for_progress(first)
                with frozen_family(first.web.process.pid):
                    # More than the sockets hold, so that the server's process is stuck in a write.
                    database.rows("insert into wide select n, repeat('x', 100000) from generate_series(1, 200) n")
                    second = stack.enter_context(ConnectWeb(broker.bootstrap, WORKER))
                    wait_for_progress(second)
                wait_for_progress(first)
            check_replay(all_changes(second, database), database)
            second.wait_running("one")


@case(seconds=900, needs=())
def slot_of_another_connector():
    """One of the same cluster, and one with the same name in another cluster, wait for it."""
    with logical_postgres() as database, ConnectNode() as node, ConnectNode() as other:
        database.rows(ITEMS)
        start(node, database, "one")
        holder = database.rows("select active_pid from pg_replication_slots")

        for where, name in ((node, "two"), (other, "one")):
            where.create(name, config_of(database, "one"))
            check("its own slot.name" in where.wait_trace(name, "is in use by")["trace"], f"the status of {name}")
        database.rows("insert into items values (1)")
        node.wait_records(TOPIC, 1)
        equal(database.rows("select active_pid from pg_replication_slots"), holder, "the session that has the slot")


@case(seconds=300, needs=())
def another_creates_the_publication_at_the_same_moment():
    with logical_postgres() as database, ConnectNode() as node, concurrent.futures.ThreadPoolExecutor() as pool:
        database.rows(f"{ITEMS}; insert into items values (1)")

        with pgwire.Connection(database.port) as other:
            other.rows("begin; create publication one for all tables")
            starting = pool.submit(start, node, database, "one")
            wait_for(lambda: database.rows("select 1 from pg_locks where not granted"), "the connector to wait for the other", TIMEOUT)
            other.rows("commit")

        starting.result()
        check_replay(all_changes(node, database), database)


@case(seconds=900, needs=())
def server_goes_away():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(ITEMS)
        start(node, database, "one", {"database.query.timeout.ms": "3000"})

        def write():
            with writers(database, 50):
                wait_for_progress(node)

        # After a crash the slot is where the last checkpoint saw it.
        write()
        database.kill()
        equal(node.wait_trace("one", "PostgreSQL")["state"] == "FAILED", False, "failed while the server is down")
        database.start()
        write()

        # A clean shutdown waits until the connector has confirmed everything.
        database.process.send_signal(signal.SIGINT)
        equal(database.process.wait(TIMEOUT), 0, "the shutdown")
        database.start()
        write()

        # Each of its two sessions goes silent. These are children of the case's own server.
        for backend, words in (("client backend", "has not answered"), ("walsender", "is in use by")):
            wait_for(lambda: "trace" not in node.status("one")["tasks"][0], "the task to run", TIMEOUT)
            sql = f"select pid from pg_stat_activity where application_name like 'ottla source %' and backend_type = '{backend}'"
            wait_for(lambda sql=sql: len(database.rows(f"{sql} and wait_event_type = 'Client'")) == len(database.rows(sql)) == 1, "a session")
            with frozen_family(int(database.rows(sql)[0][0])):
                node.wait_trace("one", words)
            write()

        check_replay(all_changes(node, database), database)


@case(seconds=600, needs=())
def logins():
    """With TLS, and with a process whose environment and home would log in."""
    with logical_postgres() as database, contextlib.ExitStack() as stack:
        home = os.path.join(database.folder, "home")
        os.makedirs(os.path.join(home, ".postgresql"))
        authority, stranger = Authority(home), Authority(home, "stranger")
        server = authority.sign("/CN=server", ["DNS:localhost"], to=f"{database.folder}/server.pem")
        client = authority.sign("/CN=certified")
        with open(f"{home}/.pgpass", "w", encoding="ascii") as passwords:
            passwords.write("*:*:*:*:secret\n")
        for secret in (server, client, f"{home}/.pgpass"):
            os.chmod(secret, 0o600)
        for name in ("postgresql.crt", "postgresql.key"):
            shutil.copy(client, f"{home}/.postgresql/{name}")
        if AS_NOBODY:
            shutil.chown(server, 65534, 65534)

        database.rows(f"{ITEMS}; create role certified superuser login; create role known superuser login password 'secret'")
        database.rows("create table times (id int primary key, t timestamptz); insert into times values (1, '2024-01-02 03:04Z')")
        database.kill()
        with open(f"{database.folder}/pg_hba.conf", "w", encoding="ascii") as rules:
            rules.write("host all ottla all trust\nhostssl all certified all cert\nhost all all all scram-sha-256\n")
        database.settings.update(ssl="on", ssl_cert_file=server, ssl_key_file=server, ssl_ca_file=authority.certificate)
        database.start()

        os.environ.update(HOME=home, PGPASSWORD="secret", PGPASSFILE=f"{home}/.pgpass", PGSSLCERT=client, PGSSLKEY=client, PGPORT="none",
                          PGSSLROOTCERT=stranger.certificate, PGOPTIONS="-c none=1", PGTZ="Asia/Tokyo", PGDATESTYLE="German")  # fmt: skip
        node = stack.enter_context(ConnectNode({"ottla.connect.allowed.paths": home}))

        def problem(more):
            return " ".join(text for texts in node.problems(config_of(database, "one", more)).values() for text in texts)

        verified = {"database.hostname": "localhost", "database.sslmode": "verify-full", "database.sslrootcert": authority.certificate}
        for more, words in (
            ({"database.user": "known", "database.password": ""}, "no password supplied"),
            ({"database.user": "certified", "database.password": "", "database.sslmode": "require"}, "valid client certificate"),
            ({**verified, "database.hostname": "127.0.0.1"}, "does not match host name"),
            ({**verified, "database.sslrootcert": stranger.certificate}, "certificate verify failed"),
            ({"database.sslmode": "verify-ca"}, "certificate"),
        ):
            check(words in problem(more), f"{more}: {problem(more)!r}")
        equal(problem({"database.user": "known", "database.password": "secret", "database.sslmode": "require"}), "", "with a password")

        start(node, database, "one", {**verified, "database.user": "certified", "database.sslcert": client, "database.sslkey": client})
        equal(values_of(node.wait_records("one.public.times", 1))[0]["after"]["t"], "2024-01-02T03:04:00.000000Z", "a time")
        database.rows("insert into items select generate_series(1, 3000)")
        check_replay(all_changes(node, database), database)


@case(seconds=1500, needs=())
def taking_over_and_handing_back():
    """Each turn ends between transactions or within one, and the next worker finds the connector in Connect's topics."""
    taken = {"ottla.connect.group.id": "shared", **WORKER}
    taken |= {f"ottla.connect.{kind}.storage.topic": f"shared-{kind}" for kind in ("config", "offset", "status")}

    def wait_for_offset(worker, condition, name="one"):
        def reached():
            offsets = (worker.ask("GET", route(name, "/offsets")) or {}).get("offsets", [])
            return any(condition(entry["offset"]) for entry in offsets if entry["partition"] == {"server": name})

        wait_for(reached, "Debezium's offset", 4 * TIMEOUT, 0.5)

    with logical_postgres() as database, Broker("ottla", extra=BROKER) as broker:
        broker.start()
        database.rows(f"{ITEMS}; insert into items select generate_series(0, 99)")
        with debezium(broker.bootstrap, "shared") as worker:
            worker.connect("one", **config_of(database, "one"))
            wait_streaming(database)
            with writers(database, 100):
                wait_for_offset(worker, lambda offset: "lsn_commit" in offset)
            ids = copy_around_stopper(database, 1000, 500)
            last = int(database.rows(f"select xmin from items where id = {ids[-1]}")[0][0])
            wait_for_offset(worker, lambda offset: offset["txId"] == last)
            worker.stop()

        with ConnectWeb(broker.bootstrap, taken) as node:
            with writers(database, 100):
                wait_for(lambda: "ottla_commit_lsn" in offset_of(node, "one"), "our offset", TIMEOUT, 0.2)
            check_replay(all_changes(node, database), database)

            node.change("one", STOPPER)
            stop(node, database, "one")
            copy_around_stopper(database, 10000, 12000)
            node.resume("one")
            node.wait_failed("one")
            check(offset_of(node, "one")["messageType"] == "INSERT", "an offset within the transaction")
            stop(node, database, "one")
            node.change("one", NO_STOPPER)

            # Another connector stops between transactions, and after the first change of one that commits later.
            start(node, database, "two", {"snapshot.mode": "no_data"})
            with pgwire.Connection(database.port) as early:
                early.rows("begin; insert into items values (-2)")
                database.rows("insert into items values (-3)")
                node.wait_records("two.public.items", 1)
                stop(node, database, "two")
                early.rows("commit")

        with debezium(broker.bootstrap, "shared") as worker:
            last = int(database.rows("insert into items values (-1) returning xmin")[0][0])
            for name in ("one", "two"):
                wait_for(lambda name=name: worker.ask("PUT", route(name, "/resume")) is not None, "Debezium to resume", TIMEOUT, 0.5)
                wait_for_offset(worker, lambda offset: offset["txId"] == last, name)
            worker.stop()

        with ConnectWeb(broker.bootstrap, taken) as node:
            check_replay(all_changes(node, database), database)
            equal([value["after"]["id"] for value in values_of(node.records("two.public.items"))], [-3, -2, -1], "the other's rows")


@case(seconds=900, needs=())
def dropped_tables_are_forgotten() -> None:
    """Only a new session does that. It must not begin again and again because of one large transaction."""
    with logical_postgres(max_locks_per_transaction="1024") as database, ConnectNode() as node:
        database.rows(ITEMS)
        start(node, database, "one", {"table.include.list": "public.items"})
        first = database.rows("select pid from pg_stat_replication")

        scratch = "".join(f"create table t{n} as select 1; drop table t{n}; " for n in range(1100))
        database.rows(f"{scratch}insert into items values (1)")
        wait_for(lambda: database.rows("select pid from pg_stat_replication") not in ([], first), "a new session", TIMEOUT, 0.2)
        second = database.rows("select pid from pg_stat_replication")

        database.rows("insert into items values (2)")
        equal([change["after"]["id"] for change in values_of(node.wait_records(TOPIC, 2))], [1, 2], "the rows")
        equal(database.rows("select pid from pg_stat_replication"), second, "the session")


if __name__ == "__main__":
    main()
