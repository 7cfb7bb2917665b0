"""Logical types that Kafka Connect lacks, from a topic into the sinks. The sweep `values` tries them at random."""

import json
import pathlib

from lib.case import case, equal, main, wait_for
from lib.connect import TIMEOUT, STRING, ConnectNode
from lib.http_mock import HttpMock, response
from lib.postgres import Postgres

from conversions import PLAIN, pipeline, run_ours, scalar, typed
from conversions.table import convert_time

ID = "123e4567-e89b-12d3-a456-426614174000"
MOMENT = "2026-01-01T10:00:00.123456"
# The type, the value as it is produced, and as PostgreSQL shows it.
AVRO = {
    "micros": ({"type": "long", "logicalType": "timestamp-micros"}, f"{MOMENT}Z", "2026-01-01 10:00:00.123456+00"),
    "nanos": ({"type": "long", "logicalType": "timestamp-nanos"}, f"{MOMENT}001Z", "2026-01-01 10:00:00.123456+00"),
    "local": ({"type": "long", "logicalType": "local-timestamp-millis"}, MOMENT[:-3], "2026-01-01 10:00:00.123"),
    "clock": ({"type": "long", "logicalType": "time-micros"}, "10:00:00.000001", "10:00:00.000001"),
    "amount": ({"type": "bytes", "logicalType": "big-decimal"}, 19.99, "19.99"),
    "id": ({"type": "fixed", "name": "Id", "size": 16, "logicalType": "uuid"}, ID, ID),
    "took": ({"type": "fixed", "name": "Took", "size": 12, "logicalType": "duration"}, {"months": 1, "days": 2, "milliseconds": 3},
             "1 mon 2 days 00:00:00.003"),
}  # fmt: skip
PROTOBUF = 'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message Event { google.protobuf.Timestamp at = 1; }'


def produce(node, topic, schema, *values):
    node.expect(200, "POST", f"/subjects/{topic}-value/versions", schema)
    node.produce(topic, map(json.dumps, values), "--value-schema", "latest")


def avro_record(**types):
    return {"schema": json.dumps({"type": "record", "name": "Event", "fields": [{"name": name, "type": kind} for name, kind in types.items()]})}


def create_sink(node, name, topic, converter, config):
    node.create(name, {"topics": topic, "key.converter": STRING, "value.converter": converter, "value.converter.schemas.enable": "false", **config})
    node.wait_running(name)
    wait_for(lambda: any(one["offset"]["kafka_offset"] for one in node.offsets(name)), f"{name} to commit", TIMEOUT)


def into_table(node, server, table, topic, converter):
    create_sink(node, table, topic, converter, {
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "connection.url": f"jdbc:postgresql://127.0.0.1:{server.port}/ottla",
        "connection.username": "ottla", "connection.password": "unused", "collection.name.format": table, "schema.evolution": "basic"})  # fmt: skip


def into_file(node, topic, converter):
    create_sink(node, "file", topic, converter, {"connector.class": "FileStreamSink", "file": node.path("out")})
    return json.loads(pathlib.Path(node.path("out")).read_bytes())


@case(seconds=300, needs=())
def avro():
    with ConnectNode() as node, Postgres(fsync="off") as server:
        types, value, stored = ({name: row[i] for name, row in AVRO.items()} for i in range(3))
        produce(node, "events", avro_record(**types), value)
        equal(into_file(node, "events", "AvroConverter"), {**value, "took": "P1M2DT0.003S"}, "the line")

        server.rows("create table given (micros timestamptz, local timestamp)")
        for table in ("given", "made"):
            into_table(node, server, table, "events", "AvroConverter")
            equal(server.rows(f"select {', '.join(AVRO)} from {table}"), [list(stored.values())], table)
        node.wait_trace("made", "The column nanos of public.made holds only microseconds")

        # Earlier releases made these columns, and their connectors must continue.
        server.rows("create table earlier (micros bigint, id bytea)")
        into_table(node, server, "earlier", "events", "AvroConverter")
        equal(server.rows("select micros, id from earlier"), [["1767261600123456", "\\x" + ID.replace("-", "")]], "plain columns")


@case(seconds=300, needs=())
def protobuf():
    with ConnectNode() as node, Postgres(fsync="off") as server:
        value = {"at": "0001-01-01T00:00:00.123456789Z"}  # its nanoseconds since 1970 need more than 64 bits
        produce(node, "events", {"schemaType": "PROTOBUF", "schema": PROTOBUF}, value)
        equal(into_file(node, "events", "ProtobufConverter"), value, "the line")

        into_table(node, server, "made", "events", "ProtobufConverter")
        equal(server.rows("table made"), [["0001-01-01 00:00:00.123456"]], "the row")
        parquet = {"connector.class": "ObjectSink", "directory": node.path("lake"), "format.output.type": "parquet", "flush.size": 1}
        create_sink(node, "lake", "events", "ProtobufConverter", parquet)
        with HttpMock(lambda _: response(200)) as mock:
            http = {"connector.class": "io.confluent.connect.http.HttpSinkConnector", "http.api.url": mock.url, "request.body.format": "json"}
            create_sink(node, "http", "events", "ProtobufConverter", http)
            for name in ("made", "lake", "http"):
                node.wait_trace(name, "events-0 at offset 0")


@case(seconds=300, needs=())
def without_a_schema():
    with ConnectNode() as node, Postgres(fsync="off") as server:
        produce(node, "tree", avro_record(blob="bytes", parent=["null", "Event"]), {"blob": "abcd", "parent": None})
        server.rows("create table tree (blob bytea)")
        into_table(node, server, "tree", "tree", "AvroConverter")
        equal(server.rows("select blob from tree"), [["\\x61626364"]], "the bytes of a recursive type")

        node.produce("plain", ['{"paid": true}', '{"paid": 0}'])
        into_table(node, server, "plain", "plain", "JsonConverter")
        node.wait_trace("plain", "of another type, which PostgreSQL converts if it can. One such record is in plain-0 at offset 1")


@case(needs=())
def timestamp_converter_reads_each_unit():
    counts = {"io.debezium.time.MicroTimestamp": -1, "avro.timestamp-nanos": 1000000001, "avro.local-timestamp-millis": 1}
    records = [typed(scalar("int64", name=name), count) for name, count in counts.items()]
    [answer] = run_ours([pipeline(records, convert_time("string", format="yyyy ss.SSSSSSSSS"), write=PLAIN)])
    equal([json.loads(one["value"]) for one in answer], ["1969 59.999999000", "1970 01.000000001", "1970 00.001000000"], "the texts")


if __name__ == "__main__":
    main()
