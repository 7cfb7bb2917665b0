"""Schemas in the console (browser/schemas.js), and records that a search decodes."""

import base64
import json
import struct
import uuid

from lib.broker import Broker, ottla_binary
from lib.case import case, equal, main, run, wait_for
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, Web, allow

HOSTILE = '<img src=x onerror="document.title=1">'
story = case(seconds=240, needs=("browser",))

ORDER = {"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long", "doc": HOSTILE},
    {"name": "note", "type": ["null", "string"], "default": None},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}, "default": "PAID"},
    {"name": "lines", "type": {"type": "array", "items": {"type": "record", "name": "Line", "fields": [{"name": "sku", "type": "string"}]}}},
    {"name": "before", "type": ["null", "Order"], "default": None},
]}  # fmt: skip
USER = {"type": "object", "required": ["age"], "properties": {
    "age": {"type": "integer", "minimum": 0},
    HOSTILE: {"type": "boolean"},
    "labels": {"type": "object", "additionalProperties": {"type": "string"}},
    "friend": {"$ref": "#"},
}}  # fmt: skip
CLICK = """syntax = "proto3"; package web;
message Click { string page = 1; repeated Point path = 2; Kind kind = 3; message Point { int32 x = 1; } enum Kind { TAP = 0; HOLD = 1; } }
message Scroll { int32 by = 1; }"""
BILL = {"type": "record", "name": "Bill", "fields": [
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": 2}},
    {"name": "tax", "type": {"type": "fixed", "name": "Tax", "size": 2, "logicalType": "decimal", "precision": 4, "scale": 1}, "default": "\0\7"},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}},
    {"name": "most", "type": "long", "default": 2**63 - 1},
    {"name": "tags", "type": {"type": "array", "items": "string"}, "default": ["a"]},
]}  # fmt: skip


def register(web, subject, schema, kind="AVRO"):
    body = {"schema": schema if isinstance(schema, str) else json.dumps(schema), "schemaType": kind}
    status, answer = web.ask(f"/subjects/{subject}/versions", "POST", body, {"Content-Type": "application/json"})
    equal(status, 200, f"register {subject}: {answer}")
    return answer


def write(web, topic, value, key=None, headers=()):
    def binary(data):
        return data and {"type": "BINARY", "data": base64.b64encode(data).decode()}

    record = {"key": binary(key), "value": binary(value), "headers": [{"name": n, "value": binary(v)["data"]} for n, v in headers]}
    equal(web.v3(f"topics/{topic}/records", "POST", record)[1]["error_code"], 200, "produce")


def framed(schema, data):
    return struct.pack(">bi", 0, schema["id"]) + data


def values(web, topic, **query):
    return [line["value"] for line in web.messages(topic, **{"from": "start"}, **query)[:-1]]


@case(needs=())
def a_search_sees_decoded_records():
    record = {"type": "record", "name": "R", "fields": [{"name": "total", "type": ["null", "long"]}]}
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.create("t")
        value, key = register(web, "t-value", record), register(web, "t-key", '"int"')
        write(web, "t", framed(value, b"\x02\xf6\x01"), key=framed(key, b"\x9a\x01"))
        write(web, "t", b"\x02\x0e", headers=[("__value_schema_id", b"\x01" + uuid.UUID(value["guid"]).bytes)])
        write(web, "t", framed(value, b"\x08"))
        write(web, "t", framed({"id": 999}, b"\x00"))
        write(web, "t", b'{"total":500}')
        found = values(web, "t")
        equal([v.get("decoded") for v in found], ['{"total":123}', '{"total":7}', None, None, None], "decoded")
        equal([v.get("schema") for v in found], [{"id": value["id"], "subject": "t-value", "version": 1}] * 3 + [None] * 2, "schemas")
        equal(["undecoded" in v for v in found], [False, False, True, True, False], "reasons")
        equal(base64.b64decode(found[0]["base64"]), framed(value, b"\x02\xf6\x01"), "the bytes, for an export")
        equal(values(web, "t", value="123"), found[:1], "by a text in the value")
        equal(values(web, "t", find="77"), found[:1], "by a text in the key")
        equal(values(web, "t", where="value.total > 100"), [found[0], found[4]], "by a condition")
        equal(values(web, "t", key_base64=base64.b64encode(framed(key, b"\x9a\x01")).decode(), value="total"), found[:1], "by the key's bytes")


@case(needs=())
def a_schema_that_the_user_may_not_see_decodes_nothing():
    own = ("-X", "ottla.schemas.client.sasl.username=alice", "-X", "ottla.schemas.client.sasl.password=secret")
    with Guarded(**AUTHORIZER).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM, *own) as web:
        admin.create("t")
        for subject, schema in [("t-value", '"int"'), ("secret-value", '"long"')]:
            write(admin, "t", framed(register(admin, subject, schema), b"\x02"))
        for user, topic in [("User:alice", "_schemas"), ("User:bob", "t")]:
            equal(admin.v3("acls", "POST", allow(user, "READ", topic))[0], 201, "grant")
        web.login = "Basic " + base64.b64encode(b"bob:b").decode()
        row = {"subject": "t-value", "type": "AVRO", "version": 1, "id": 1}
        wait_for(lambda: web.ask("/api/subjects") == (200, [row]), "bob's subjects")
        seen, other = values(web, "t")
        equal((seen["decoded"], sorted(other)), ("1", ["text", "undecoded"]), "what bob sees")


@story
def subjects():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.browse("schemas", "subjects")
        equal(web.ask("/subjects?deleted=true")[1], ["..", "money"], "the subjects that are left")


@story
def fifty_thousand_subjects():
    with Broker("ottla") as broker:
        to = ["-b", broker.start().bootstrap]
        run([ottla_binary(), "topic", "create", "_schemas", "-p", "1", "--config", "cleanup.policy=compact", *to])
        names = [f"subject-{i:05}" for i in range(50000)]
        records = [{"key": {"keytype": "SCHEMA", "subject": s, "version": 1, "magic": 1},
                    "value": {"subject": s, "version": 1, "id": 1, "schema": '"int"', "deleted": False}} for s in names]  # fmt: skip
        run([ottla_binary(), "produce", "_schemas", "-f", "json", *to], stdin="\n".join(map(json.dumps, records)).encode())
        with Web(broker.bootstrap) as web:
            wait_for(lambda: web.ask("/subjects/subject-49999/versions")[0] == 200, "the registry", seconds=120)
            web.browse("schemas", "many")


@story
def forms():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        for topic, schema, kind in [("orders", ORDER, "AVRO"), ("users", USER, "JSON"), ("clicks", CLICK, "PROTOBUF"), ("bills", BILL, "AVRO")]:
            web.create(topic)
            register(web, f"{topic}-value", schema, kind)
        register(web, "orders-key", '"long"')
        web.create("odd")
        write(web, "odd", b"[" * 50000 + b"]" * 50000)
        write(web, "odd", framed({"id": 99}, b"\2"))
        for subject in ("%20", "%E2%80%AEa"):
            register(web, subject, '"int"')
        web.browse("schemas", "forms")
        written = {topic: [v and json.loads(v["decoded"]) for v in values(web, topic)] for topic in ("orders", "users", "clicks", "bills")}
        order = {"id": 2**63 - 1, "note": HOSTILE, "state": "PAID", "lines": [{"sku": "b"}], "before": None}
        equal(written["orders"], [order, order, None], "Avro, the same sent again, and a tombstone")
        equal(written["users"], [{"age": 36, HOSTILE: True, "labels": {"a": "b"}, "friend": {"age": 1}}, {"age": 2}], "JSON")
        equal(written["clicks"], [{"page": "/", "path": [{"x": 3}], "kind": "HOLD"}, {"by": 4}, {"by": 5}], "Protobuf, two messages")
        equal(written["bills"], [{"price": 12.5, "tax": 0.7, "day": "2026-01-31", "most": 2**63 - 1, "tags": ["a"]}], "logical types and defaults")


main()
