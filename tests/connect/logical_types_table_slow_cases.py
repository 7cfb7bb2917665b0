"""The manual's table of types has a row for each type of the formats' own libraries, and the product does what each row says."""

import itertools
import json
import pathlib
import random

from lib import lake, pgwire
from lib.backups import Cluster
from lib.broker import free_port
from lib.case import case, check, equal, main
from lib.connect import STRING, ConnectNode
from lib.postgres import Postgres
from lib.sinks import wait_committed
from sweeps.values import kinds, lists, tables

KAFKAS = {"Decimal": "decimal", "Date": "date", "Time": "time-millis", "Timestamp": "timestamp-millis"}
# The PostgreSQL sink takes a record with one of these as plain JSON, so they have a topic of their own.
FREE = ["null", "oneOf", "recursive", "Struct", "Value", "ListValue", '{"type": "object"}', "{}"]


def as_avro(schema, name):
    """What AvroConverter registers for a schema of Connect's."""
    kind, logical = schema["type"], schema.get("name", "").removeprefix("org.apache.kafka.connect.data.")
    if kind == "struct":
        fields = [{"name": field["field"], "type": as_avro(field, f"{name}_{field['field']}")} for field in schema["fields"]]
        return {"type": "record", "name": name, "fields": fields}
    if kind in ("array", "map"):
        return {"type": kind, "items" if kind == "array" else "values": as_avro(schema.get("items") or schema["values"], name)}

    avro = {"type": {"int8": "int", "int16": "int", "int32": "int", "int64": "long"}.get(kind, kind)}
    avro |= {"connect.type": kind} if kind in ("int8", "int16") else {}
    avro |= {"connect.name": schema["name"]} if logical else {}
    avro |= {"logicalType": KAFKAS[logical]} if logical in KAFKAS else {}
    return avro | ({"precision": 64, "scale": int(schema["parameters"]["scale"])} if logical == "Decimal" else {})


def postgres_types(server, oids):
    """{name: type} of {name: oid}"""
    names = dict(server.rows("select oid, case when typcategory = 'A' then 'array' else typname end from pg_type"))
    return {name: names[str(oid)] for name, oid in oids}


def deliver(node, server, topic, form, fields):
    """Sends one record, and returns when all sinks have it."""
    schema = kinds.registered(form, fields) if form.SCHEMA_TYPE else {"schema": json.dumps(as_avro(form.schema(fields), "Event"))}
    frame = b"\0" + node.expect(200, "POST", f"/subjects/{topic}-value/versions", schema)["id"].to_bytes(4, "big")
    cluster = Cluster(node.bootstrap)
    cluster.create(topic)
    cluster.produce(topic, (frame if form.SCHEMA_TYPE else b"") + kinds.draw_record(form, fields, random.Random(1))[1])

    sinks = {
        "lake": {"connector.class": "IcebergSink", "directory": node.path("lake"), "iceberg.control.commit.interval-ms": 100},
        "objects": {"connector.class": "ObjectSink", "directory": node.path("objects"), "format.output.type": "parquet", "flush.size": 1},
        "table": {"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "connection.username": "ottla", "schema.evolution": "basic",
                  "connection.url": f"jdbc:postgresql://127.0.0.1:{server.port}/ottla", "connection.password": "unused"},
    }  # fmt: skip
    for name, config in sinks.items():
        node.create(f"{topic}-{name}", {"topics": topic, "key.converter": STRING, "value.converter": form.CONVERTER, **config})
    for name in sinks:
        wait_committed(node, f"{topic}-{name}", 1)
        node.delete(f"{topic}-{name}")


def columns_of(node, server, sql, topic):
    """{target: {name: type}}"""
    (parquet,) = pathlib.Path(node.path("objects"), topic).rglob("*.parquet")
    in_table = server.rows(f"select attname, atttypid from pg_attribute where attrelid = '{topic}'::regclass")
    in_sql = [(name, oid) for name, oid, _ in sql.query(f"select * from {topic} limit 0").columns]
    return {"Iceberg": tables.iceberg_types(lake.load_from(node.path("lake"), topic)), "Parquet": tables.parquet_types(tables.read_file(parquet)),
            "PostgreSQL": postgres_types(server, in_table), "SQL": postgres_types(server, in_sql)}  # fmt: skip


@case(seconds=900, needs=())
def each_type_has_a_row():
    listed = {(source, name) for source, names in lists.types().items() for name in names}
    tried = {(kind.source, kind.name) for form in kinds.FORMATS.values() for kind in form.kinds()}
    equal(sorted(listed - set(lists.table())), [], f"the types without a row in {lists.TABLE.name}")
    equal(sorted(tried ^ set(lists.table())), [], "the types that have either a row or values in sweeps/values/kinds.py")


@case(seconds=900, needs=())
def each_row_is_true():
    port, wrong = free_port(), []
    with Postgres(fsync="off") as server, ConnectNode({"ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{port}"}) as node:
        server.rows("create extension hstore; create extension ltree")
        for number, (form, is_free) in enumerate(itertools.product(kinds.FORMATS.values(), [False, True])):
            fields = [kinds.Field(at, f"f{at}", kind) for at, kind in enumerate(form.kinds(), 1) if (kind.name in FREE) == is_free]
            if not fields:
                continue

            deliver(node, server, topic := f"t{number}", form, fields)
            with pgwire.Connection(port) as sql:
                columns = columns_of(node, server, sql, topic)

            for field in fields:
                found = {target: columns[target].get(field.name, "none") for target in lists.TARGETS}
                if field.kind.name in ("null", "oneOf"):
                    found["PostgreSQL"] = "by value"
                if found != lists.table().get((field.kind.source, field.kind.name)):
                    wrong.append(f"| {field.kind.source} | `{field.kind.name}` | {' | '.join(found.values())} |")
    check(not wrong, "\n".join([f"{lists.TABLE.name} says something else than the product does:", *wrong]))


if __name__ == "__main__":
    main()
