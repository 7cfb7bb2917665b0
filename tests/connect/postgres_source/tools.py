"""What the cases of the source for PostgreSQL share."""

import contextlib
import glob
import json
import os
import shutil
import sys
import tempfile

from lib import pgwire
from lib.case import ROOT, Skip, check, equal, run, wait_for
from lib.connect import TIMEOUT, PLAIN_JSON, route
from lib.postgres import Postgres

HERE = os.path.dirname(os.path.abspath(__file__))
CLASS = "io.debezium.connector.postgresql.PostgresConnector"
# Fails the task at a change of the table `stopper`, and so leaves an offset in the middle of a transaction.
STOPPER = {"transforms": "stop", "transforms.stop.type": "org.apache.kafka.connect.transforms.ValueToKey",
           "transforms.stop.fields": "missing", "transforms.stop.predicate": "stopper", "predicates": "stopper",
           "predicates.stopper.type": "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
           "predicates.stopper.pattern": ".*stopper"}  # fmt: skip
NO_STOPPER = dict.fromkeys(STOPPER)


def logical_postgres(**settings):
    return Postgres(**{"wal_level": "logical", "fsync": "off", "autovacuum": "off", **settings})


def config_of(database, name, more=None):
    """Its topics, slot and publication are named after it."""
    return {"connector.class": CLASS, "database.hostname": "127.0.0.1", "database.port": str(database.port), "database.user": "ottla",
            "database.password": "unused", "database.dbname": "ottla", "plugin.name": "pgoutput", "topic.prefix": name,
            "slot.name": name, "publication.name": name, **PLAIN_JSON, **(more or {})}  # fmt: skip


def wait_streaming(database, connectors=1):
    sql = "select count(*) from pg_stat_replication where state = 'streaming'"
    wait_for(lambda: database.rows(sql) == [[str(connectors)]], f"{connectors} stream(s)", 3 * TIMEOUT, 0.2)


def start(node, database, name, more=None):
    """Returns after the snapshot. It must be the database's only connector."""
    node.create(name, config_of(database, name, more))
    node.wait_running(name)
    wait_streaming(database)


def stop(node, database, name):
    """Returns once its slot is free."""
    node.stop(name)
    wait_for(lambda: node.status(name)["connector"]["state"] == "STOPPED", f"{name} to stop", TIMEOUT)
    wait_for(lambda: not database.rows("select from pg_replication_slots where active"), "a free slot", TIMEOUT)


def offset_of(node, name):
    return next((o["offset"] for o in node.offsets(name)), {})


def set_offset(node, name, offset):
    node.expect(200, "PATCH", route(name, "/offsets"), {"offsets": [{"partition": {"server": name}, "offset": offset}]})


def values_of(records):
    """Without the tombstones."""
    return [json.loads(r["value"]) for r in records if r["value"] is not None]


def copy_around_stopper(database, first, count):
    """One transaction: COPY into `items`, a change of `stopper`, and one more item. Returns the ids."""
    ids = list(range(first, first + count))
    with pgwire.Connection(database.port) as connection:
        connection.rows("begin")
        connection.query("copy items (id) from stdin")
        answer = connection.ask(pgwire.message("d", "".join(f"{i}\n" for i in ids[:-1]).encode()), pgwire.message("c"))
        equal(answer.tags, [f"COPY {count - 1}"], "the COPY")
        connection.rows(f"insert into stopper values ({first}); insert into items (id) values ({ids[-1]}); commit")
    return ids


def debezium_jars():
    """Fetches them once. Kafka's own classes are left to the worker."""
    folder = os.path.expanduser("~/.cache/ottla/debezium-postgres-3.7.1")
    if not os.path.exists(folder):
        if not shutil.which("mvn"):
            raise Skip("mvn is not installed")
        os.makedirs(os.path.dirname(folder), exist_ok=True)
        fetched = tempfile.mkdtemp(dir=os.path.dirname(folder))
        run(["mvn", "-q", "-B", "-f", os.path.join(HERE, "pom.xml"), "dependency:copy-dependencies", f"-DoutputDirectory={fetched}"],
            seconds=600)  # fmt: skip
        os.rename(fetched, folder)

    jars = [jar for name in ("debezium", "postgresql", "protobuf", "sketches", "jackson-datatype") for jar in glob.glob(f"{folder}/{name}*")]
    check(jars, f"{folder} is empty")
    return jars


@contextlib.contextmanager
def debezium(bootstrap, group):
    """A worker of the real Kafka Connect (tests/apps/connect.py) that has Debezium."""
    sys.path.insert(0, os.path.join(ROOT, "tests", "apps"))
    from connect import Worker  # pylint: disable=import-outside-toplevel

    with tempfile.TemporaryDirectory() as folder:
        os.makedirs(f"{folder}/plugins/debezium")
        for jar in debezium_jars():
            shutil.copy(jar, f"{folder}/plugins/debezium")
        with Worker(folder, bootstrap, group, plugin_path=f"{folder}/plugins") as worker:
            yield worker.ready()
