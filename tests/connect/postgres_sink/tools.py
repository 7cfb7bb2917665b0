"""What the tests of the sink for PostgreSQL share: records as Debezium writes them, and the real Debezium."""

import base64
import glob
import json
import os
import shutil
import sys
import tempfile

from lib import wire
from lib.case import ROOT, Skip, run, wait_for
from lib.records import batch

CLASS = "io.debezium.connector.jdbc.JdbcSinkConnector"
JSON = "org.apache.kafka.connect.json.JsonConverter"
UPSERT = {"insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true"}
EVOLVE = {"schema.evolution": "basic"}
PLACEHOLDER = "__debezium_unavailable_value"


def sink_config(port, topics, *more, schemas=True):
    config = {"connector.class": CLASS, "topics": topics, "connection.username": "ottla",
              "connection.url": f"jdbc:postgresql://127.0.0.1:{port}/ottla"}  # fmt: skip
    for part in ("key", "value"):
        config |= {f"{part}.converter": JSON, f"{part}.converter.schemas.enable": str(schemas).lower()}
    for settings in more:
        config |= settings
    return config


def b64(data):
    return base64.b64encode(data).decode()


def unscaled(number):
    """A decimal's digits, as JsonConverter writes them."""
    return b64(number.to_bytes((number if number >= 0 else ~number).bit_length() // 8 + 1, "big", signed=True))


def schema(kind, name=None, optional=True, **more):
    return {"type": kind, "optional": optional, **({"name": name} if name else {}), **more}


def struct(fields, name=None, optional=True):
    return schema("struct", name, optional, fields=[{**about, "field": field} for field, about in fields.items()])


def event(op, after=None):
    return {"before": None, "after": after, "source": {"schema": "public", "table": "Shop"}, "op": op}


class Table:
    """Makes (key, value) for rows of these fields, with schemas."""

    def __init__(self, fields, key=("id",)):
        self.fields = {"id": schema("int32", optional=False), **fields}
        self.key_fields = key

    def key(self, row):
        fields = {name: self.fields[name] for name in self.key_fields}
        return {"schema": struct(fields, "t.Key", False), "payload": {name: row[name] for name in fields}}

    def flat(self, **row):
        return self.key(row), {"schema": struct(self.fields, "t.Value", False), "payload": row}

    def change(self, op, **row):
        """A delete has only the key."""
        value = struct(self.fields, "t.Value")
        source = struct({"schema": schema("string"), "table": schema("string")})
        envelope = struct({"before": value, "after": value, "source": source, "op": schema("string")}, "t.Envelope", False)
        payload = event(op, row) if op in "cru" else {**event(op), "before": row or None}
        return self.key(row) if row else None, {"schema": envelope, "payload": payload}

    def tombstone(self, **row):
        return self.key(row), None


def produce(bootstrap, topic, records, partition=0):
    """Appends (key, value) or (key, value, headers) in one batch. Anything but bytes and None becomes JSON."""

    def encode(part):
        return part if part is None or isinstance(part, bytes) else json.dumps(part).encode()

    data = batch([(encode(key), encode(value), headers[0] if headers else ()) for key, value, *headers in records])
    topics = [{"name": topic, "partitionData": [{"index": partition, "records": data}]}]
    with wire.Connection(bootstrap, seconds=60) as connection:
        request = {"transactionalId": None, "acks": -1, "timeoutMs": 30000, "topicData": topics}
        wait_for(lambda: wire.errors_in(connection.call("Produce", 9, **request)) == {0}, "a leader", 60)


def debezium_jars():
    """Those of Debezium's sink that Kafka Connect does not have. Maven fetches them once."""
    folder = os.path.expanduser("~/.cache/ottla/debezium-jdbc-3.5.0")
    if not os.path.exists(folder):
        if not shutil.which("mvn"):
            raise Skip("mvn is not installed")
        os.makedirs(os.path.dirname(folder), exist_ok=True)
        fetched = tempfile.mkdtemp(dir=os.path.dirname(folder))
        pom = os.path.join(os.path.dirname(__file__), "pom.xml")
        run(["mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", "-DincludeScope=runtime", f"-DoutputDirectory={fetched}"], seconds=900)
        os.rename(fetched, folder)

    shared = ("connect-api", "kafka-clients", "jackson-", "slf4j-", "jakarta.ws", "lz4-", "snappy-", "zstd-")
    return [jar for jar in sorted(glob.glob(f"{folder}/*.jar")) if not os.path.basename(jar).startswith(shared)]


def debezium_worker(folder, bootstrap, group, jars):
    """A worker of the real Kafka Connect (tests/apps/connect.py) with these jars on its class path. It is not started yet."""
    sys.path.insert(0, os.path.join(ROOT, "tests", "apps"))
    from connect import Worker  # pylint: disable=import-outside-toplevel

    worker = Worker(folder, bootstrap, group)
    class_path = worker.command.index("-cp") + 1
    worker.command[class_path] = os.pathsep.join([worker.command[class_path], *jars])
    return worker
