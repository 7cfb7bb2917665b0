"""REST v2 as Confluent's clients know it: paths, fields, formats and codes; and the schemas of v3's produce."""

import base64
import json
import re
import struct
import uuid

from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.rest import QUICK, V2, Consumer, ask, code, media, places, produce
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, Web, allow

AVRO = json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long"}, {"name": "note", "type": ["null", "string"]}, {"name": "raw", "type": "bytes"}]})  # fmt: skip
ORDER = {"id": 2**62 + 1, "note": {"string": "é"}, "raw": "\0\xff"}
SCHEMAS = {
    "avro": (AVRO, ORDER),
    "jsonschema": (json.dumps({"title": "Order", "type": "object", "properties": {"id": {"type": "integer"}}}), {"id": 2**70}),
    "protobuf": ('syntax = "proto3"; package shop; message Order { int32 id = 1; repeated string tags = 2; }', {"id": 7, "tags": ["a"]}),
}


def b64(data):
    return base64.b64encode(data).decode()


def topics_and_partitions(web):
    web.create("t", partitions_count=2)
    equal(ask(web, "/brokers"), (200, {"brokers": [1]}), "brokers")
    check("t" in ask(web, "/topics")[1], "no topic")
    second = {"partition": 1, "leader": 1, "replicas": [{"broker": 1, "leader": True, "in_sync": True}]}
    topic = ask(web, "/topics/t")[1]
    equal((topic["name"], topic["configs"]["cleanup.policy"], topic["partitions"][1]), ("t", "delete", second), "topic")
    equal((ask(web, "/topics/t/partitions")[1][1], ask(web, "/topics/t/partitions/1/")[1]), (second, second), "partitions")
    written = {"partition": 1, "offset": 0, "error_code": None, "error": None}
    answer = ask(web, "/topics/t/partitions/1", "POST", {"records": [{"key": b64(b"\xff"), "value": None}]}, "binary")
    equal(answer, (200, {"offsets": [written], "key_schema_id": None, "value_schema_id": None}), "produce")
    equal(ask(web, "/topics/t/partitions/1/offsets")[1], {"beginning_offset": 0, "end_offset": 1}, "offsets")
    record = {"topic": "t", "key": b64(b"\xff"), "value": None, "partition": 1, "offset": 0}
    equal(Consumer(web, "binary", "binary").subscribe("t").read(1), [record], "record")


def formats(web):
    """Each is written with its schema and with its id, to a topic that the cluster creates."""
    produce(web, "json", [{"n": 2**70}, "\0", 0.1])
    equal([r["value"] for r in Consumer(web, "g").assign("json", 0).read(3)], [{"n": 2**70}, "\0", 0.1], "JSON")
    for form, (schema, value) in SCHEMAS.items():
        first = ask(web, f"/topics/{form}", "POST", {"key_schema": schema, "value_schema": schema,
                                                      "records": [{"key": value, "value": value, "partition": 0}]}, form)[1]  # fmt: skip
        equal(web.ask(f"/subjects/{form}-value/versions/1")[1]["id"], first.get("value_schema_id"), f"{form}: {first}")
        produce(web, form, [value, None], form, value_schema_id=first["value_schema_id"])
        records = Consumer(web, "g", form).assign(form, 0).read(3)
        equal([(r["key"], r["value"]) for r in records], [(value, value), (None, value), (None, None)], form)
    stored = base64.b64decode(Consumer(web, "other", "binary").assign("protobuf", 0).read(1)[0]["value"])
    equal(stored, struct.pack(">bi", 0, first["value_schema_id"]) + b"\0\x08\x07\x12\x01a", "the bytes of a Protobuf record")


def offsets_and_positions(web):
    web.create("p", partitions_count=2)
    produce(web, "p", range(10), partitions=2)
    consumer = Consumer(web, "a b/c", name="one two", auto_commit_enable="false").assign("p", 0, 1)
    equal((consumer.path, consumer.partitions()), ("/consumers/a%20b%2Fc/instances/one%20two", [0, 1]), "instance")
    equal(len(consumer.read(1, "max_bytes=1")), 1, "one record, however little is asked for")
    equal((len(consumer.read(9)), consumer.committed("p", 0, 1)), (9, []), "the rest")
    equal(consumer.do("/offsets", None).committed("p", 0, 1), [5, 5], "all that was read")
    consumer.do("/offsets", {"offsets": [{"topic": "p", "partition": 0, "offset": 2, "metadata": "m"}]})
    equal(consumer.ask("/offsets", "GET", places("p", 0))[1], {"offsets": [{"topic": "p", "partition": 0, "offset": 3, "metadata": "m"}]}, "named")
    equal(consumer.do("/positions", {"offsets": [{"topic": "p", "partition": 1, "offset": 3}]}).values(2), [7, 9], "from an offset")
    equal(consumer.do("/positions/beginning", places("p", 0)).values(5), [0, 2, 4, 6, 8], "from the beginning")
    at = {"topic": "p", "partition": 1, "timestamp": "2001-01-01T00:00:00Z"}
    equal(consumer.do("/positions", {"timestamps": [at]}).values(5), [1, 3, 5, 7, 9], "from a time")
    consumer.do("/positions/beginning", places("p")).do("/positions/end", places("p", 0, 1))
    produce(web, "p", [10])
    equal(consumer.values(1), [10], "from the end")
    equal(consumer.do("/positions", {"offsets": [{"topic": "p", "partition": 0, "offset": 99}]}).values(6), [0, 2, 4, 6, 8, 10], "out of range")
    equal((code(consumer.ask("/assignments", "DELETE")), consumer.partitions()), (204, []), "no assignment")

    consumer.do("/subscription", {"topic_pattern": "p|q.*"})
    equal(consumer.values(3), [6, 8, 10], "from the committed offsets")
    equal(consumer.ask("/subscription")[1], {"topics": ["p"]}, "subscription")
    equal((code(consumer.ask("/subscription", "DELETE")), consumer.ask("/subscription")[1]), (204, {"topics": []}), "none")
    consumer.delete()
    equal(code(consumer.ask("/subscription")), 40403, "deleted")


def a_day(kind):
    with Broker(kind, extra={**QUICK, "num.partitions": "1"}) as broker, Web(broker.start().bootstrap) as web:
        topics_and_partitions(web)
        formats(web)
        offsets_and_positions(web)


@case(seconds=180, needs=())
def a_day_with_ottla():
    a_day("ottla")


@case(seconds=300, needs=("java",))
def a_day_with_apache_kafka():
    a_day("kafka")


@case(needs=())
def the_end_of_a_partition_that_does_not_exist_yet():
    """There is no leader to wait for, and all that will be written lies behind that end."""
    with Broker("ottla", extra=QUICK) as broker, Web(broker.start().bootstrap) as web:
        web.create("t")
        later = {"partitions": [{"topic": "later", "partition": 0}, {"topic": "t", "partition": 1}]}
        consumer = Consumer(web, "g").do("/assignments", later).do("/positions/end", later)
        consumer.do("/positions", {"timestamps": [{"topic": "t", "partition": 1, "timestamp": "2001-01-01T00:00:00Z"}]})

        web.create("later")
        produce(web, "later", [1])
        equal(consumer.values(1), [1], "what was written after the request")


@case(seconds=120, needs=())
def wrong_input():
    one, here = {"records": [{"value": 1}]}, places("t", 0)
    with Broker("ottla", extra={**QUICK, "auto.create.topics.enable": "false"}) as broker, Web(broker.start().bootstrap) as web:
        web.create("t")
        web.create("other")
        foreign = produce(web, "other", ["a"], "avro", value_schema='"string"')["value_schema_id"]
        produce(web, "t", [1], "avro", value_schema='"int"')
        idle, assigned = Consumer(web, "g", name="idle").path, Consumer(web, "g").assign("t", 0).path
        member = Consumer(web, "h").subscribe("t")
        member.read(1)
        strict, outsider = (Consumer(web, group, auto_offset_reset="none").assign("t", 0) for group in ("i", "h"))
        for path, method, body, form, wanted in [
            *((f"/topics/none{rest}", "GET", None, None, 40403) for rest in ("", "/partitions", "/partitions/0", "/partitions/0/offsets")),
            ("/topics/t/partitions/1", "GET", None, None, 40402),
            ("/topics/t/partitions/1/offsets", "GET", None, None, 40402),
            ("/topics/t/partitions/x", "GET", None, None, 404),
            ("/topics/none", "POST", one, "json", 40403),
            ("/topics/t/partitions/1", "POST", one, "json", 40402),
            *(("/topics/t", "POST", body, "json", 422) for body in (None, {}, {"records": []}, {**one, "x": 1}, {"records": [{"valu": 1}]})),
            *(("/topics/t", "POST", body, "json", 400) for body in (b"{", b'{"a":' * 3000, [], {"records": 1}, {"records": [1]})),
            ("/topics/t", "POST", {"records": [{"value": "AA=="}, {"value": "?"}]}, "binary", 400),
            ("/topics/t", "POST", {"records": [{"key": 1}]}, "avro", 42201),
            ("/topics/t", "POST", one, "protobuf", 42202),
            ("/topics/t", "POST", {"records": [{"value": 1}, {"value": "x"}], "value_schema": '"int"'}, "avro", 400),
            ("/topics/t", "POST", {**one, "value_schema": "{"}, "avro", 42205),
            ("/topics/t", "POST", {**one, "value_schema": '"int"', "value_message": "M"}, "avro", 400),
            *(("/topics/t", "POST", {**one, **how}, "avro", 42207)
              for how in ({"value_schema_id": 99}, {"value_schema_id": foreign}, {"value_schema": '"string"'})),
            ("/consumers/g", "POST", {"name": "idle"}, None, 40902),
            *(("/consumers/g", "POST", body, None, 422) for body in ({"group.id": "x"}, {"format": "xml"})),
            *(("/consumers/g", "POST", body, None, 42204) for body in ({"auto.offset.reset": "x"}, {"name": "x" * 256},
                                                                       {"auto.commit.enable": 7}, {"fetch.min.bytes": -2})),
            ("/consumers/g/instances/none/records", "GET", None, "json", 40403),
            (f"{assigned}/records", "GET", None, "binary", 40601),
            (f"{assigned}/records?timeout=x", "GET", None, "json", 400),
            (f"{idle}/records", "GET", None, "json", 40903),
            (f"{strict.path}/records?timeout=30000", "GET", None, "json", 40903),
            (f"{assigned}/subscription", "POST", {"topics": ["t"]}, None, 40903),
            (f"{idle}/subscription", "POST", {"topics": ["t"], "topic_pattern": "t"}, None, 40903),
            (f"{member.path}/subscription", "POST", {"topic_pattern": "t"}, None, 40903),
            (f"{member.path}/assignments", "POST", here, None, 40903),
            (f"{member.path}/assignments", "DELETE", None, None, 40903),
            *((f"{idle}/subscription", "POST", body, None, 422) for body in ({}, {"topics": [1]}, {"topic_pattern": "("})),
            *((f"{idle}/assignments", "POST", body, None, 422) for body in ({}, places("t", -1), {"partitions": [{"topic": "t"}]})),
            *((f"{idle}/positions/{edge}", "POST", here, None, 40903) for edge in ("beginning", "end")),
            (f"{assigned}/positions", "POST", {"offsets": [{"topic": "t", "partition": 1, "offset": 0}]}, None, 40903),
            (f"{assigned}/positions", "POST", {"timestamps": [{**here["partitions"][0], "timestamp": "x"}]}, None, 422),
            (f"{assigned}/offsets", "POST", {"offsets": here["partitions"]}, None, 422),
            (f"{assigned}/offsets", "POST", {"offsets": [{"topic": "none", "partition": 0, "offset": 0}]}, None, 40403),
            (f"{outsider.path}/offsets", "POST", {"offsets": [{"topic": "t", "partition": 0, "offset": 0}]}, None, 40903),
            (f"{assigned}/offsets", "GET", None, None, 40402),
        ]:  # fmt: skip
            answer = ask(web, path, method, body, form)
            equal((code(answer), answer[0]), (wanted, int(str(wanted)[:3])), f"{method} {path} {body!r:.100}: {answer}")
        equal(web.ask("/topics/t", "POST", one, {"Content-Type": "application/json"})[0], 415, "another type")
        equal(web.ask("/topics", headers={"Accept": "text/xml"})[0], 406, "another Accept")
        equal(ask(web, "/topics/t/partitions/0/offsets")[1]["end_offset"], 1, "what was written")
        mixed = {"records": [{"value": "x" * (2 << 20)}, {"value": 1, "partition": 7}, {"value": 1}]}
        with web.open("/topics/t", "POST", mixed, {"Content-Type": media("json") + "; charset=utf-8"}) as answer:
            equal(answer.headers["Content-Type"], V2, "type")
            equal([(o["offset"], o["error_code"]) for o in json.load(answer)["offsets"]], [(None, 50002), (None, 50003), (1, None)], "each record")


@case(needs=())
def a_record_that_cannot_be_decoded():
    """It is given as it is, with the reason, among the others."""
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.create("t")
        known = produce(web, "t", [ORDER], "avro", value_schema=AVRO)["value_schema_id"]
        bad = [b64(data) for data in (b"", b"text", b"\0\0\0\0\x63x", struct.pack(">bi", 0, known) + b"\x80")]
        produce(web, "t", bad, "binary")
        produce(web, "t", [ORDER], "avro", value_schema_id=known)
        records = Consumer(web, "g", "avro").assign("t", 0).read(6)
        equal([(r["value"], r.get("error_code")) for r in records], [(ORDER, None), *((v, 42203) for v in bad), (ORDER, None)], "Avro")
        produce(web, "t", [1])
        equal([r["value"] for r in Consumer(web, "h").assign("t", 0).read(7) if "error" not in r], [1], "JSON")


@case(needs=())
def protobuf_in_all_its_frames():
    """Any message of a file is written. It is read with and without indexes, after an id or with a guid in a header."""
    schema = 'syntax = "proto3"; package p; message A { int32 a = 1; } message B { message AB {} message C { string c = 1; } }'
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.create("t")
        known = produce(web, "t", [{"c": "x"}], "protobuf", value_schema=schema, value_message="p.B.C")["value_schema_id"]
        produce(web, "t", [{"a": 1}], "avro", value_schema_id=known)
        named = {"schema_id": known, "message": "p.B.C", "data": {"c": "y"}}
        for message, wanted in (("p.B.C", 200), ("p.B.A", 400), ("p", 400), ("p.B.C.", 400), ("", 400), (1, 400)):
            equal(web.v3("topics/t/records", "POST", {"value": {**named, "message": message}})[1]["error_code"], wanted, f"the message {message}")
        by_name = {"type": "PROTOBUF", "schema": schema, "message": "p.B", "subject_name_strategy": "RECORD_NAME", "data": {}}
        equal(web.v3("topics/t/records", "POST", {"value": by_name})[1]["value"]["subject"], "p.B", "the subject")
        front, guid = struct.pack(">bi", 0, known), b"\1" + uuid.UUID(web.ask("/subjects/t-value/versions/1")[1]["guid"]).bytes
        for data, header in ((front + b"\x08\2", None), (front, None), (b"\x0a\1z", guid + b"\4\2\2"), (b"\x08\3", guid), (front + b"\x08", None)):
            headers = [{"name": "__value_schema_id", "value": b64(header)}] if header else []
            web.v3("topics/t/records", "POST", {"value": {"type": "BINARY", "data": b64(data)}, "headers": headers})
        wanted = [{"c": "x"}, {"a": 1}, {"c": "y"}, {}, {"a": 2}, {"a": 0}, {"c": "z"}, {"a": 3}, b64(front + b"\x08")]
        equal([r["value"] for r in Consumer(web, "g", "protobuf").assign("t", 0).read(9)], wanted, "a consumer")
        messages = [line["value"]["schema"].get("message") for line in web.messages("t", **{"from": "start"})[:-1]]
        equal(messages, ["p.B.C", "p.A", "p.B.C", "p.B", "p.A", "p.A", "p.B.C", "p.A", None], "a search")


@case(needs=())
def schemas_in_v3():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:

        def send(topic, *values):
            with web.open(f"/v3/clusters/{web.id}/topics/{topic}/records", "POST", "".join(json.dumps({"value": v}) for v in values).encode()) as f:
                return [line["value"] if line["error_code"] == 200 else line["error_code"] for line in map(json.loads, f)]

        for form, (schema, data) in SCHEMAS.items():
            web.create(form)
            full = {"type": form.upper(), "schema": schema, "data": data}
            (first,) = send(form, full)
            known = web.ask(f"/subjects/{form}-value/versions/1")[1]["id"]
            equal({**first, "size": 0}, {"type": form.upper(), "subject": f"{form}-value", "schema_id": known, "schema_version": 1, "size": 0}, form)
            ways = ({"schema_id": known}, {"schema_version": 1}, {"subject": f"{form}-value"}, {"subject_name_strategy": "TOPIC_NAME"}, {})
            equal(send(form, *({**way, "data": data} for way in ways)), [first] * 5, "each way to name it")
            equal([r["value"] for r in Consumer(web, "g", form).assign(form, 0).read(6)], [data] * 6, "what has arrived")
        order = {"type": "AVRO", "schema": AVRO, "data": ORDER}
        named = send("avro", {**order, "subject_name_strategy": "RECORD_NAME"}, {**order, "subject_name_strategy": "TOPIC_RECORD_NAME"},
                     {**order, "subject": "mine"})  # fmt: skip
        equal([value["subject"] for value in named], ["shop.Order", "avro-shop.Order", "mine"], "subjects")
        by_id = {"schema_id": named[0]["schema_id"], "subject_name_strategy": "RECORD_NAME", "data": ORDER}
        equal(send("avro", by_id), named[:1], "a record's name by its id")
        wrong = [({**order, "data": {"id": "x"}}, 400), ({**order, "schema": "{"}, 42205), ({**order, "schema": '"int"'}, 42207),
                 ({**order, "schema_id": 1}, 400), ({**order, "type": "JSON"}, 400), ({"schema": AVRO}, 400), ({"schema_id": 99}, 42207),
                 ({"schema_version": 9}, 42207), ({"subject": "none"}, 42207), ({"subject_name_strategy": "RECORD_NAME"}, 400),
                 ({"subject_name_strategy": "x"}, 400), ({"type": "PROTOBUF", "data": {}}, 42205), ({"type": "XML"}, 400)]  # fmt: skip
        equal(send("avro", *(value for value, _ in wrong), order)[:-1], [wanted for _, wanted in wrong], "codes")


@case(seconds=120, needs=())
def each_route_by_its_user():
    """alice may use the topic and the group. bob may use the group, which gives him neither her instance nor her records."""
    with Guarded(**AUTHORIZER, **QUICK).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM) as web:
        admin.create("t")
        produce(admin, "t", ["confidential"])
        rules = [allow("User:alice", "ALL", "t"), *({**allow(f"User:{name}", "READ", "g"), "resource_type": "GROUP"} for name in ("alice", "bob"))]
        equal(admin.v3("acls:batch", "POST", {"data": rules})[0], 201, "grant")
        wait_for(lambda: len(admin.v3("acls")[1]["data"]) == 3, "the ACLs")
        alice, bob = ("Basic " + b64(login) for login in (b"alice:secret", b"bob:b"))
        web.login = alice
        equal(Consumer(web, "g", name="1").subscribe("t").values(1), ["confidential"], "alice")

        web.login = bob
        routes = [(method.upper(), path) for path, methods in web.ask("/openapi.json")[1]["paths"].items() for method in methods
                  if re.match("/(topics/|consumers/.*/)", path)]  # fmt: skip
        equal(len(routes), 19, "routes")
        for method, route in routes:
            path = re.sub(r"\{\w+\}", "1", route.replace("{topic}", "t").replace("{group}", "g"))
            wanted = 40301 if path.startswith("/topics") else 40403
            equal(code(ask(web, path, method, {"records": [{"value": 1}]} if method == "POST" else None, "json")), wanted, f"{method} {route}")
        equal((ask(web, "/topics")[1], code(ask(web, "/consumers/other", "POST"))), ([], 40301), "other names")
        for consumer in (Consumer(web, "g", name="1").assign("t", 0), Consumer(web, "g").subscribe("t")):
            equal(code(consumer.ask("/records?timeout=30000")), 40301, "his own instance")
            equal(code(consumer.ask("/offsets", "POST", {"offsets": [{"topic": "t", "partition": 0, "offset": 0}]})), 40301, "commit")


if __name__ == "__main__":
    main()
