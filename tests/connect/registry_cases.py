"""The converters for Avro, Protobuf and JSON Schema, with a node's registry. Confluent's own converters are not in Maven's
central repository, so its Python client and `ottla consume` read what ours write, and ours read what that
client writes."""

import datetime
import decimal as exact
import importlib
import json
import os
import sys

from lib.case import case, check, equal, main, wait_for
from lib.dead_port import dead
from lib.connect import TIMEOUT, STRING, ConnectNode
from lib.postgres import Postgres

from conversions import (
    BOOLEAN, BYTES, DATE, DOUBLE, FLOAT, INT8, INT16, INT32, INT64, PLAIN, TEXT, TIME, TIMESTAMP, WITH_SCHEMAS,
    array, decimal, mapping, optional, pipeline, record, run_ours, scalar, struct, typed,
)  # fmt: skip

AVRO = {"class": "io.confluent.connect.avro.AvroConverter", "schema.registry.url": f"http://{dead().address}"}
PROTOBUF = {"class": "io.confluent.connect.protobuf.ProtobufConverter"}
JSON_SCHEMA = {"class": "io.confluent.connect.json.JsonSchemaConverter"}

PLACE = struct("shop.Place", city=TEXT)
ORDER = struct("shop.Order", tiny=INT8, small=INT16, id=INT32, big=INT64, part=FLOAT, real=DOUBLE, paid=BOOLEAN, blob=BYTES,
               note=optional(TEXT), count=optional(INT32), price=decimal(2), day=DATE, at=TIME, stamp=TIMESTAMP,
               home=PLACE, work=optional(PLACE), sizes=array(INT32), stops=array(struct(n=INT64)),
               labels=mapping(TEXT, TEXT), by_number=mapping(INT32, TEXT))  # fmt: skip
FULL = {"tiny": -128, "small": 300, "id": 7, "big": -(2**63), "part": 0.5, "real": -12.75, "paid": True, "blob": "AAH/",
        "note": "žába", "count": 0, "price": "z8c=", "day": 19782, "at": 47055123, "stamp": -1,
        "home": {"city": "Brno"}, "work": {"city": ""}, "sizes": [0, -1], "stops": [{"n": 0}, {"n": 5}],
        "labels": {"a": ""}, "by_number": [[0, "zero"]]}  # fmt: skip
EMPTY = {**FULL, "note": None, "count": None, "work": None, "sizes": [], "stops": [], "labels": {}, "by_number": []}


def convert(node, values, topic, read=WITH_SCHEMAS, write=WITH_SCHEMAS):
    """The values that result, or the errors."""
    [answer] = run_ours([pipeline([record(value, topic=topic) for value in values], read=read, write=write)], node.bootstrap)
    check(isinstance(answer, list), answer)
    return [result.get("value", result) for result in answer]


def read_plainly(node, values, topic, converter, write=PLAIN):
    return [json.loads(v) if isinstance(v, bytes) else v for v in convert(node, values, topic, converter, write)]


def says(result, kind, words):
    check(isinstance(result, dict) and words in result.get(kind, ""), f"wanted the {kind} {words!r}, got {result}")


def registered(node, topic):
    return node.expect(200, "GET", f"/subjects/{topic}-value/versions/latest")["schema"]


def python_clients():
    """Gives conversions/clients.py. The case starts again in the Python that has its packages."""
    python = os.environ.get("TEST_PYTHON", sys.executable)
    if python != sys.executable:
        os.execv(python, [python, *sys.argv])
    return importlib.import_module("conversions.clients")


def write_orders(node, topic, converter):
    """Returns the two orders in the converter's format, once they have come back unchanged."""
    values = convert(node, [typed(ORDER, FULL), typed(ORDER, EMPTY), None, typed(optional(ORDER), None)], topic, write=converter)
    equal(values[2:], [None, None], "tombstones")
    equal(read_plainly(node, values[:3], topic, converter), [FULL, EMPTY, None], "read again")

    [back] = read_plainly(node, values[:1], topic, converter, WITH_SCHEMAS)
    kinds = [[(f["field"], f["type"], f.get("parameters")) for f in schema["fields"]] for schema in (back["schema"], ORDER)]
    equal(kinds[0], kinds[1], "the fields that are read again")
    equal([f["name"] for f in back["schema"]["fields"][10:14]], [f["name"] for f in ORDER["fields"][10:14]], "logical types")

    for number, (schema, value) in enumerate([(TEXT, "line"), (optional(INT64), 0), (BYTES, "AP8=")]):
        whole = convert(node, [typed(schema, value)], f"{topic}-{number}", write=converter)
        equal(read_plainly(node, whole, f"{topic}-{number}", converter), [value], "a value that is no struct")
    return values[:2]


@case(needs=("python",), seconds=240)
def avro():
    clients = python_clients()
    with ConnectNode() as node:
        values = write_orders(node, "orders", AVRO)
        full, empty = (clients.AvroDeserializer(clients.registry_of(node))(value, clients.context("orders")) for value in values)
        equal(full, {**FULL, "blob": b"\0\1\xff", "price": exact.Decimal("-123.45"), "day": datetime.date(2024, 2, 29),
                     "at": datetime.time(13, 4, 15, 123000), "by_number": [{"key": 0, "value": "zero"}],
                     "stamp": datetime.datetime(1969, 12, 31, 23, 59, 59, 999000, datetime.timezone.utc)}, "by Python")  # fmt: skip
        equal([empty[name] for name in ("note", "count", "work", "sizes")], [None, None, None, []], "nulls by Python")
        shown = clients.consumed(node, "orders", values)[0]
        equal([shown[name] for name in ("price", "day", "work")], [-123.45, "2024-02-29", {"city": ""}], "by ottla consume")

        row = struct("db.my-table.Value", **{"1st id": INT16, "state": scalar("string", optional=True, default="new")})
        given = [typed(row, {"1st id": 1, "state": None})]
        keeps_null = {**WITH_SCHEMAS, "replace.null.with.default": "false"}
        says(convert(node, given, "names", write=AVRO)[0], "failure", "scrub.invalid.names")
        scrubbed = convert(node, given, "names", keeps_null, {**AVRO, "scrub.invalid.names": "true"})
        equal(read_plainly(node, scrubbed, "names", AVRO), [{"x1st_id": 1, "state": None}], "a null beside a default")
        equal(registered(node, "names"),
              '{"type":"record","name":"Value","namespace":"db.my_table","fields":['
              '{"name":"x1st_id","type":{"type":"int","connect.type":"int16"}},'
              '{"name":"state","type":[{"type":"string","connect.default":"new"},"null"],"default":"new"}],'
              '"connect.name":"db.my-table.Value"}', "the schema")  # fmt: skip

        def from_python(topic, fields, value):
            schema = json.dumps({"type": "record", "name": "R", "fields": [{"name": n, "type": t} for n, t in fields.items()]})
            return clients.AvroSerializer(clients.registry_of(node), schema)(value, clients.context(topic))

        fields = {"color": {"type": "enum", "name": "Color", "symbols": ["RED", "BLUE"]}, "either": ["int", "null", "string"],
                  "hash": {"type": "fixed", "name": "Hash", "size": 2}, "maybe": ["long", "null"]}  # fmt: skip
        value = from_python("foreign", fields, {"color": "BLUE", "either": "s", "hash": b"\0\xff", "maybe": None})
        got, cut = read_plainly(node, [value, value[:-2]], "foreign", AVRO)
        equal(got, {"color": "BLUE", "either": {"int": None, "string": "s"}, "hash": "AP8=", "maybe": None}, "from Python")
        says(cut, "error", "does not fit")

        chain = {"n": 1, "next": {"n": 2, "next": None}}
        value = from_python("chain", {"n": "int", "next": ["null", "R"]}, chain)
        equal(read_plainly(node, [value], "chain", AVRO, WITH_SCHEMAS), [typed(None, chain)], "a recursive type")


FOREIGN_PROTO = """syntax = "proto3";
package shop;
import "google/protobuf/wrappers.proto";
message Chain { Chain next = 1; int32 n = 2; }
message Event {
  enum Color { RED = 0; BLUE = 1; }
  Color color = 5;
  oneof what { string text = 1; sint32 number = 2; }
  map<string, fixed32> counts = 3;
  google.protobuf.StringValue nick = 4;
  uint64 large = 6;
  optional double part = 7;
}"""


@case(needs=("python",), seconds=240)
def protobuf():
    clients = python_clients()
    with ConnectNode() as node:
        values = write_orders(node, "orders", PROTOBUF)
        shown = clients.consumed(node, "orders", values)
        equal([shown[0]["price"], shown[0]["count"], "count" in shown[1]], [{"value": "z8c=", "precision": 5, "scale": 2}, 0, False],
              "by ottla consume")  # fmt: skip

        order = clients.compile_proto(registered(node, "orders"))["shop.Order"]
        message = clients.ProtobufDeserializer(order, {})(values[0], clients.context("orders"))
        full = clients.json_format.MessageToDict(message, preserving_proto_field_name=True)
        equal(full, {**FULL, "big": str(FULL["big"]), "price": {"value": "z8c=", "precision": 5, "scale": 2}, "work": {},
                     "day": {"year": 2024, "month": 2, "day": 29}, "at": {"hours": 13, "minutes": 4, "seconds": 15, "nanos": 123000000},
                     "stamp": "1969-12-31T23:59:59.999Z", "stops": [{}, {"n": "5"}], "labels": [{"key": "a"}],
                     "by_number": [{"value": "zero"}]}, "by Python")  # fmt: skip

        write_orders(node, "wrapped", {**PROTOBUF, "wrapper.for.nullables": "true"})
        check("google.protobuf.Int32Value count" in registered(node, "wrapped"), "no wrapper")
        says(convert(node, [typed(struct(a=array(optional(TEXT))), {"a": [None]})], "nulls", write=PROTOBUF)[0], "error", "null")
        says(convert(node, [typed(struct(**{"a = 1; b": TEXT}), {"a = 1; b": ""})], "names", write=PROTOBUF)[0], "failure", "scrub")

        classes = clients.compile_proto(FOREIGN_PROTO)
        event, chain = classes["shop.Event"], classes["shop.Chain"]

        def from_python(message):
            return clients.ProtobufSerializer(type(message), clients.registry_of(node), {})(message, clients.context("foreign"))

        events = [from_python(event(color=1, number=-3, counts={"a": 2**32 - 1}, nick={"value": "x"}, part=0)),
                  from_python(event()), from_python(event(large=2**63))]  # fmt: skip
        first, second, third = read_plainly(node, events, "foreign", PROTOBUF)
        equal(first, {"what_0": {"text": None, "number": -3}, "color": "BLUE", "counts": {"a": 2**32 - 1}, "nick": {"value": "x"},
                      "large": 0, "part": 0}, "from Python")  # fmt: skip
        equal(second, {"what_0": None, "color": "RED", "counts": {}, "nick": None, "large": 0, "part": None}, "an empty message")
        says(third, "error", "'large'")

        flat = {**PROTOBUF, "flatten.unions": "true", "int.for.enums": "true", "wrapper.for.nullables": "true"}
        equal(read_plainly(node, events[:1], "foreign", flat),
              [{"text": None, "number": -3, "color": 1, "counts": {"a": 2**32 - 1}, "nick": "x", "large": 0, "part": 0}], "flat")  # fmt: skip
        equal(read_plainly(node, [from_python(chain(next={"n": 2}))], "foreign", PROTOBUF), [{"next": {"n": 2}, "n": 0}],
              "a recursive type")  # fmt: skip


@case(needs=("python",), seconds=240)
def json_schema():
    clients = python_clients()
    with ConnectNode() as node:
        values = write_orders(node, "orders", JSON_SCHEMA)
        wanted = [{**FULL, "by_number": [{"key": 0, "value": "zero"}]}, EMPTY]
        read = clients.JSONDeserializer(None, schema_registry_client=clients.registry_of(node))
        equal([read(value, clients.context("orders")) for value in values], wanted, "by Python, which validates")
        equal(clients.consumed(node, "orders", values), wanted, "by ottla consume")
        write_orders(node, "numeric", {**JSON_SCHEMA, "decimal.format": "NUMERIC", "object.additional.properties": "false"})

        schema = {"title": "T", "type": "object", "required": ["id"], "definitions": {"tag": {"enum": ["a", "b"]}},
                  "properties": {"id": {"type": "integer", "minimum": 1}, "tags": {"type": "array", "items": {"$ref": "#/definitions/tag"}},
                                 "part": {"type": ["number", "null"]}}}  # fmt: skip
        value = clients.JSONSerializer(json.dumps(schema), clients.registry_of(node))({"id": 1, "tags": ["a"]}, clients.context("foreign"))
        more = [value[:5] + text for text in (b'{"id":1,"extra":2}', b'{"id":"1"}', b'{"id":0}')]
        known, unknown, wrong, small = read_plainly(node, [value, *more], "foreign", JSON_SCHEMA, WITH_SCHEMAS)
        equal(known, typed(struct("T", id=INT64, tags=optional(array(TEXT)), part=optional(DOUBLE)), {"id": 1, "tags": ["a"], "part": None}),
              "from Python")  # fmt: skip
        equal(unknown, typed(None, {"id": 1, "extra": 2}), "a member that the schema does not list")
        says(wrong, "error", "does not fit")
        equal(small["payload"]["id"], 0, "a rule that is not checked")
        says(convert(node, more[2:], "foreign", {**JSON_SCHEMA, "json.fail.invalid.schema": "true"})[0], "error", "does not fit")


@case(needs=(), seconds=240)
def subjects_and_ids():
    with ConnectNode() as node:
        given = [typed(struct("shop.Item", id=INT32), {"id": 1})]
        manual = {**AVRO, "auto.register.schemas": "false"}

        says(convert(node, given, "a", write=manual)[0], "failure", "auto.register.schemas")
        [first] = convert(node, given, "a", write=AVRO)
        equal(convert(node, given, "a", write=manual), [first], "with a schema that is registered")
        says(convert(node, [typed(struct("shop.Item", id=TEXT), {"id": ""})], "a", write=AVRO)[0], "failure", "not compatible")

        for strategy in ("RecordNameStrategy", "TopicRecordNameStrategy"):
            convert(node, given, "b", write={**AVRO, "value.subject.name.strategy": f"io.confluent.kafka.serializers.subject.{strategy}"})
        run_ours([pipeline([record(None, given[0], "c")], write=AVRO)], node.bootstrap)
        equal(sorted(node.expect(200, "GET", "/subjects")), ["a-value", "b-shop.Item", "c-key", "shop.Item"], "subjects")

        fields = [{"name": "more", "type": "string", "default": "x"}, {"name": "id", "type": "long"}]
        schema = json.dumps({"type": "record", "name": "shop.Item", "fields": fields})
        later = node.expect(200, "POST", "/subjects/a-value/versions", {"schema": schema})["id"]
        for choice in ({"use.latest.version": "true"}, {"use.schema.id": str(later)}):
            good, bad = convert(node, [*given, typed(struct(other=INT32), {"other": 1})], "a", write={**manual, **choice})
            equal(read_plainly(node, [good], "a", AVRO), [{"more": "x", "id": 1}], f"with {choice}")
            says(bad, "error", f"does not fit the schema {later}")
        says(convert(node, given, "a", write={**manual, "use.schema.id": "99"})[0], "failure", "no schema 99")

        plain, unknown = convert(node, [b'{"id":1}', b"\0\0\0\0\x63\2"], "a", AVRO)
        says(plain, "error", "magic byte")
        says(unknown, "error", "id 99")
        says(convert(node, [first], "a", JSON_SCHEMA)[0], "error", "is AVRO")


@case(needs=(), seconds=240)
def through_connectors():
    with ConnectNode() as node:
        with open(node.path("in"), "wb") as out:
            out.write(b"one\ncaf\xe9\n")
        converters = {"key.converter": STRING, "value.converter": AVRO["class"],
                      "value.converter.schema.registry.url": AVRO["schema.registry.url"]}  # fmt: skip
        node.create("in", {
            "connector.class": "FileStreamSource", "file": node.path("in"), "topic": "raw", **converters, "transforms": "wrap,route",
            "transforms.wrap.type": "org.apache.kafka.connect.transforms.HoistField$Value", "transforms.wrap.field": "line",
            "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
            "transforms.route.regex": "(.*)", "transforms.route.replacement": "$1-lines"})  # fmt: skip
        node.wait_running("in")
        equal([r["value"] for r in node.wait_records("raw-lines", 2)], [{"line": "one"}, {"line": "caf\ufffd"}], "the topic")

        node.create("out", {
            "connector.class": "FileStreamSink", "file": node.path("out"), "topics": "raw-lines", **converters, "transforms": "add",
            "transforms.add.type": "org.apache.kafka.connect.transforms.InsertField$Value", "transforms.add.topic.field": "from"})  # fmt: skip
        node.wait_running("out")

        def written():
            if not os.path.exists(node.path("out")):
                return None
            with open(node.path("out"), encoding="utf-8") as lines:
                text = lines.read()
            return text.count("\n") == 2 and [json.loads(line) for line in text.splitlines()]

        equal(wait_for(written, "two lines", TIMEOUT), [{"line": line, "from": "raw-lines"} for line in ("one", "caf\ufffd")], "the file")


COLUMNS = {
    "smallint": "-3", "bigint": "2^40", "boolean": "true", "real": "0.1", "float8": "-1e300", "numeric(12, 2)": "-123.45",
    "numeric": "1 / 7.0", "text": "'žába'", "bytea": "'\\x00ff'", "uuid": "md5('')", "jsonb": "'[1]'", "int[]": "'{0,1}'",
    "date": "'2024-02-29'", "time(3)": "'13:04:15.123'", "timestamp(3)": "'1969-12-31 23:59:59.999'", "timestamptz": "now()",
}  # fmt: skip


@case(needs=(), seconds=400)
def from_postgresql_to_postgresql():
    """A row of values, one of nulls and a delete, by each format. The sinks take the rows out of their envelopes first."""
    formats = {"avro": AVRO, "protobuf": {**PROTOBUF, "enhanced.protobuf.schema.support": "true"}, "json": JSON_SCHEMA}
    with Postgres(wal_level="logical", fsync="off") as database, ConnectNode() as node:
        values = ", ".join(f"({value})::{kind}" for kind, value in COLUMNS.items())
        database.rows(f"create table t (id int primary key, {', '.join(f'c{i} {kind}' for i, kind in enumerate(COLUMNS))});"
                      f"insert into t values (1, {values}), (2, {values}); create publication dbz_publication for table t")  # fmt: skip

        for name, converter in formats.items():
            database.rows(f"create table by_{name} (like t including all)")
            common = {f"{part}.converter{'' if key == 'class' else '.' + key}": value
                      for part in ("key", "value") for key, value in converter.items()}  # fmt: skip
            node.create(f"{name}-in", {
                "connector.class": "PostgresConnector", "topic.prefix": name, "slot.name": name, "plugin.name": "pgoutput",
                "database.hostname": "127.0.0.1", "database.port": str(database.port), "database.user": "ottla",
                "database.dbname": "ottla", "table.include.list": "public.t", "time.precision.mode": "connect", **common})  # fmt: skip
            node.wait_running(f"{name}-in")
            node.wait_records(f"{name}.public.t", 2)
            node.create(f"{name}-out", {
                "connector.class": "JdbcSinkConnector", "topics": f"{name}.public.t", "collection.name.format": f"by_{name}",
                "connection.url": f"jdbc:postgresql://127.0.0.1:{database.port}/ottla", "connection.username": "ottla",
                "insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true", **common,
                "transforms": "row", "transforms.row.type": "ExtractNewRecordState"})  # fmt: skip

        database.rows("insert into t values (3); delete from t where id = 2; insert into t values (4)")
        wanted = database.rows("select * from t order by id")
        for name in formats:

            def has_last_row(name=name):
                node.wait_running(f"{name}-in")
                node.wait_running(f"{name}-out")
                return database.rows(f"select 1 from by_{name} where id = 4")

            wait_for(has_last_row, f"the last row by {name}", TIMEOUT, 0.3)
            if name == "protobuf":  # it cannot tell a null array from an empty one
                database.rows("update by_protobuf set c11 = null where c11 = '{}'")
            equal(database.rows(f"select * from by_{name} order by id"), wanted, f"the copy by {name}")


main()
