"""ottla schema, and produce and consume with schemas: through the topic _schemas, and through a registry's HTTP API."""

import base64
import json
import os
import subprocess
import tempfile
import uuid

from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, Web

own_broker = case(needs=(), seconds=120)
MONEY = {"type": "record", "name": "shop.Money", "fields": [
    {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}}]}  # fmt: skip
FIELDS = [{"name": "id", "type": "long"}, {"name": "price", "type": ["null", "Money"], "default": None}]
ORDER = {"type": "record", "name": "Order", "namespace": "shop", "fields": FIELDS}
LINE = '{"id":9007199254740993,"price":{"amount":12345678901234567890.10}}'
PROTO = 'syntax = "proto3"; package shop; message A { int32 a = 1; } message B { message C { string user_name = 1; } }'


class Commands:
    """Runs ottla with the same options at the end."""

    def __init__(self, *options, **env):
        self.options, self.env = options, env

    def both(self, *args, stdin="", status=0):
        text = stdin if isinstance(stdin, str) else json.dumps(stdin)
        got = subprocess.run([os.environ["OTTLA"], *args, *self.options], input=text, capture_output=True, timeout=90, check=False,
                             env={**os.environ, **self.env}, encoding="utf-8", errors="surrogateescape")  # fmt: skip
        check(status in (None, got.returncode), f"{args}: status {got.returncode}: {got.stderr}")
        return got.stdout, got.stderr

    def __call__(self, *args, **more):
        out, said = self.both(*args, **more)
        if args[0] == "produce":
            said = said.removeprefix(f"ottla: note: topic '{args[1]}' did not exist, and was created\n")
        equal(said, "", f"what {args} said")
        return out

    def json(self, *args, **more):
        return json.loads(self(*args, "--json", **more))

    def refused(self, words, *args, status=1, **more):
        said = self.both(*args, status=status, **more)[1]
        check(said.startswith("ottla: ") and words in said, f"{args} said {said!r}, not {words!r}")

    def records(self, topic, *args):
        return [json.loads(line) for line in self("consume", topic, "-e", "-f", "json", *args).splitlines()]


def register_order(ottla):
    ottla("schema", "register", "money/ é", stdin=MONEY)
    return ottla.json("schema", "register", "orders-value", "-r", "shop.Money=money/ é", stdin=ORDER)["id"]


def manage(ottla):
    equal(ottla("schema", "list"), "", "no subjects")
    equal(register_order(ottla), 2, "the id")
    uses = ("-r", "shop.Money=money/ é@1")
    equal(ottla.json("schema", "list"), ["money/ é", "orders-value"], "subjects")
    equal(json.loads(ottla("schema", "get", "orders-value")), ORDER, "the text")
    equal(ottla.json("schema", "get", "--id", "2")["references"], [{"name": "shop.Money", "subject": "money/ é", "version": 1}], "by id")
    check('"precision":30' in ottla("schema", "get", "orders-value", "--resolved"), "resolved")
    bad, good = ({**ORDER, "fields": [*FIELDS, {"name": "note", "type": "string", **more}]} for more in ({}, {"default": ""}))
    for verb in ("check", "register"):
        ottla.refused("version 1 (BACKWARD)\n  The field 'note' of shop.Order is missing", "schema", verb, "orders-value", *uses, stdin=bad)
        ottla.refused("'shop.Money' is not defined", "schema", verb, "orders-value", stdin=good)
    equal(ottla.json("schema", "check", "orders-value", *uses, stdin=bad, status=1)["is_compatible"], False, "the check")
    equal(ottla("schema", "check", "orders-value", *uses, stdin=good), "compatible\n", "the check")
    with tempfile.NamedTemporaryFile("w", suffix=".avsc", encoding="utf-8-sig") as f:
        f.write(json.dumps(good))
        f.flush()
        equal(ottla("schema", "register", "orders-value", f.name, *uses), "orders-value: id 3, version 2\n", "a file")
    ottla.refused("reference", "schema", "delete", "money/ é")
    equal(ottla.json("schema", "delete", "orders-value", "-v", "latest"), [2], "one version")
    rows = [line.split() for line in ottla("schema", "list", "orders-value", "--deleted").splitlines()[1:]]
    equal(rows, [["1", "2", "AVRO", "1", "active"], ["2", "3", "AVRO", "1", "deleted"]], "versions")
    equal(ottla.json("schema", "delete", "orders-value", "--permanent"), [1, 2], "all versions")
    ottla.refused("'orders-value' not found", "schema", "get", "orders-value")
    ottla.refused("\\x1b", "schema", "get", "a\x1b[2J")
    ottla.refused("--id", "schema", "get", status=2)
    ottla.refused("cannot be read", "schema", "check", "s", "/nonexistent")
    equal(ottla.both("schema", "check", "typo", stdin=MONEY), ("compatible\n", "ottla: 'typo' has no version to compare with\n"), "no subject")
    equal(json.loads(ottla("schema", "get", "money/ é@1"))["name"], "Money", "a version after the subject")


@own_broker
def without_a_web_process():
    with Broker("ottla").start() as broker:
        manage(Commands("-b", broker.bootstrap))


@own_broker
def through_a_web_process():
    with Broker("ottla").start() as broker, Web(broker.bootstrap) as web:
        manage(Commands("--registry", web.address + "/"))
        Commands("-b", broker.bootstrap).refused("does not respond like a schema registry", "schema", "list", "--registry", web.address + "/ui")
        lax = {**MONEY, "namespace": "x", "name": "my-db.Money"}
        ottla = Commands("-b", broker.bootstrap)
        ottla.refused("not a valid name", "schema", "register", "lax", stdin=lax)
        status, _ = web.ask("/config/lax", "PUT", {"validateNewSchemas": False}, {"Content-Type": "application/json"})
        equal(status, 200, "no validation")
        ottla("schema", "register", "lax", stdin=lax)
        ottla("schema", "register", "strict", "-r", "m=lax", stdin=["null", "my-db.Money"])  # what is stored stays usable
        ottla.refused("HOST:PORT", "schema", "list", "--registry", "http://:" + web.address.rsplit(":", 1)[1], status=2)
        Commands().refused("OTTLA_REGISTRY_LOGIN", "schema", "list", "--registry", web.address.replace("//", "//a:b@"), status=2)


def in_base64(data):
    return base64.b64encode(data).decode()


@own_broker
def records():
    with Broker("ottla").start() as broker:
        ottla = Commands("-b", broker.bootstrap)
        numbers = [{"valueBase64": in_base64((i << 28).to_bytes(8, "big"))} for i in range(300)]
        ottla("produce", "numbers", "-f", "json", stdin="\n".join(map(json.dumps, numbers)))
        equal(ottla.records("numbers"), ottla.records("numbers", "--raw"), "numbers that look like prefixes")
        check("_schemas" not in ottla("topic", "list"), "reading has created the topic")
        register_order(ottla)
        ottla("schema", "register", "orders-key", stdin='"string"')
        ottla.refused("line 2: the value does not match schema 2: id: expected long", "produce", "orders", "-s", "latest", "--key-schema", "3",
                      "-k", "|", stdin=f'"k"|{LINE}\n"k"|{{"id":"1"}}\n')  # fmt: skip
        decoded = ottla("consume", "orders", "-e", "-f", "json")
        check(f'"key":"k","keySchemaId":3,"keyBase64":"AAAAAAMCaw==","value":{LINE},"valueSchemaId":2,"valueBase64"' in decoded, decoded)
        equal(ottla("consume", "orders", "-e", "--json", "--decode"), decoded, "--json --decode")
        plain = ottla.json("consume", "orders", "-e")
        equal((list(plain)[4:], plain["key"]), (["key", "valueBase64", "headers"], "\0\0\0\0\3\2k"), "--json decodes nothing")
        equal(ottla("consume", "orders", "-e", "-f", "key-value", "--decode"), f'"k"\t{LINE}\n', "--decode")
        check(ottla("consume", "orders", "-e").startswith("\0\0\0\0\2"), "other formats print the bytes")

        equal(ottla.json("schema", "register", "people", stdin={"type": "object", "required": ["name"]})["id"], 4, "JSON Schema")
        ottla("produce", "orders", "-s", "people@1", "-f", "json", stdin='{"value":{"name":"é"}}\n{"value":null}\n')
        ottla.refused("name", "produce", "orders", "-s", "people", stdin="{}\n")
        ottla.refused("'nobody' not found", "produce", "orders", "-s", "nobody")
        guid = uuid.UUID(ottla.json("schema", "get", "orders-value")["guid"]).bytes
        more = [{"value": "text"}, {"valueBase64": in_base64(b'\0\0\0\0\4{"name": 1}')}, {"value": "\0\0\0\0\x09?"},
                {"value": "\2\0", "headers": {"__value_schema_id": {"base64": in_base64(b"\1" + guid)}}}, {"value": "\0\0\0\0\2\2"}]  # fmt: skip
        ottla("produce", "orders", "-f", "json", stdin="".join(json.dumps(r) + "\n" for r in more))
        dump, said = ottla.both("consume", "orders", "-e", "-f", "json")
        check("does not match schema 2: price: the data ends too early" in said, said)
        values = [json.loads(line)["value"] for line in dump.splitlines()[1:]]
        equal(values, [{"name": "é"}, None, "text", {"name": 1}, "\0\0\0\0\x09?", {"id": 1, "price": None}, "\0\0\0\0\2\2"], "values")
        ottla("produce", "copy", "-f", "json", stdin=dump)
        equal([{**r, "topic": "orders"} for r in ottla.records("copy", "--raw")], ottla.records("orders", "--raw"), "the copy")
        ottla.refused("does not return schema 99", "produce", "copy", "-f", "json", stdin='{"value":1,"valueSchemaId":99}\n')
        n = ottla.json("schema", "register", "bare-value", stdin='syntax = "proto3"; message M { string s = 1; }')["id"]
        ottla("produce", "bare", "-f", "json", stdin=json.dumps({"valueBase64": in_base64(n.to_bytes(5, "big") + b"\x0a\2hi")}))
        equal(ottla("consume", "bare", "-e", "--decode"), '{"s":"hi"}\n', "Protobuf without message indexes")


@own_broker
def as_new_users_type_and_save_them():
    with Broker("ottla").start() as broker, tempfile.NamedTemporaryFile("w", suffix=".avsc") as f:
        ottla = Commands("-b", broker.bootstrap)
        for n, (kind, schema) in enumerate((("JSON", {"type": "string", "maxLength": 3}), ("JSON", {"type": "array", "items": {"type": "object"}}),
                                            ("AVRO", {"type": "array", "items": "int"}), ("AVRO", {**MONEY, "properties": {}}))):  # fmt: skip
            ottla("schema", "register", f"s{n}", stdin=schema)
            equal(ottla.json("schema", "get", f"s{n}")["schemaType"], kind, f"the type of {schema}")
        ottla.refused("of type AVRO", "schema", "register", "s", stdin={"name": "R", "fields": []})
        ottla.refused("line 2, column 15: nothing follows this comma", "schema", "register", "s0", stdin='{"type": "string",\n"maxLength": 3,}')
        ottla.refused("JSON has no comments", "schema", "register", "s0", stdin='// short\n{"type": "string", "maxLength": 3}')
        ottla("schema", "register", "commented", stdin='/* counts */ {"type": "array", "items": "int"}')
        ottla.refused("put the subject first", "schema", "register", f.name, "s", status=2)
        ottla.refused(f"{f.name} is empty", "schema", "register", "s", f.name)
        ottla("schema", "register", "t-value", stdin=MONEY)
        ottla("schema", "register", "t-key", stdin='"string"')
        ottla.refused("add -value", "schema", "get", "t")
        ottla.refused("That is a file", "produce", "t", "-s", f.name)
        send = ("produce", "t", "-s", "latest")
        ottla(*send, stdin='\ufeff{"amount":1}\r\n \r\n{"amount":"2"}\r\n\r\n')
        ottla(*send, "-f", "whole", stdin='\ufeff{\n  "amount": 3\n}\n')
        ottla(*send, "--empty-is-null", stdin="\r\n")
        ottla(*send, stdin='[\r\n{"amount":4},\r\n{\r\n"amount":5}]')
        ottla(*send, stdin='{\n  "amount": 6\n}\n'.encode("utf-16").decode(errors="surrogateescape"))
        ottla.refused("expected a decimal", *send, stdin='{"amount":"n/a"}')
        ottla.refused("double quotes", *send, "--key-schema", "latest", "--key", "abc", stdin='{"amount":5}')
        equal([r["value"] and r["value"]["amount"] for r in ottla.records("t")], [1, 2, 3, None, 4, 5, 6], "the records")
        ottla("schema", "register", "lists-value", stdin='{"type":"array","items":"int"}'.encode("utf-16").decode(errors="surrogateescape"))
        ottla("produce", "lists", "-s", "latest", stdin="[1,2]\n")
        ottla.refused("-f whole", "produce", "lists", "-s", "latest", stdin="[\n1,\n2\n]")
        equal([r["value"] for r in ottla.records("lists")], [[1, 2]], "an array as one value")


@own_broker
def find_sees_decoded_records():
    with Broker("ottla").start() as broker:
        ottla = Commands("-b", broker.bootstrap)
        register_order(ottla)
        ottla("schema", "register", "orders-key", stdin='"long"')
        ottla("produce", "orders", "-s", "latest", "--key-schema", "latest", "-k", "|", stdin=f'4711|{LINE}\n12|{{"id":5}}\n')
        for words in (("-w", "value.price.amount > 100"), ("--value", "740993"), ("--text", "4711"), ("--key", "4711", "--key-schema", "latest")):
            equal(ottla("find", "orders", *words).splitlines()[1:], ["  key     4711", f"  value   {LINE}"], f"by {words}")
        first = ("find", "orders", "-w", "key = 4711 AND value.id > 5", "--json")
        equal(json.loads(ottla(*first)), ottla.records("orders", "--raw")[0], "--json")
        equal(json.loads(ottla(*first, "--decode")), ottla.records("orders")[0], "--json --decode")
        ottla.refused("no record", *first, "--raw")
        ottla.refused("does not match schema 3", "find", "orders", "--key", "1.5", "--key-schema", "latest")


@own_broker
def dump_for_another_cluster():
    with Broker("ottla").start() as source, Broker("ottla").start() as target:
        here, there = Commands("-b", source.bootstrap), Commands("-b", target.bootstrap)
        here("schema", "register", "counts-value", stdin={"type": "map", "values": "int"})
        maps = [b"\2\2a\2\0", b"\4\2a\2\2a\4\0", b"\2\2\0\2\0"]  # an ordinary one, a key twice, a NUL as a key
        here("produce", "counts", "-f", "json", stdin="".join(json.dumps({"valueBase64": in_base64(b"\0\0\0\0\1" + m)}) + "\n" for m in maps))
        dump = here("consume", "counts", "-e", "-f", "json")
        check('"value":{"a":1}' in dump, dump)
        there("produce", "no-registry", "-f", "json", stdin=dump)
        there("schema", "register", "other", stdin={"type": "map", "values": "double"})
        there("produce", "same-id", "-f", "json", stdin=dump)
        for topic in "no-registry", "same-id":
            equal([{**r, "topic": "counts"} for r in there.records(topic, "--raw")], here.records("counts", "--raw"), topic)


@own_broker
def protobuf():
    with Broker("ottla").start() as broker:
        ottla = Commands("-b", broker.bootstrap)
        ottla("schema", "register", "users-value", stdin=PROTO)
        ottla("produce", "users", "-s", "latest", stdin='{"a":1}\n')
        ottla("produce", "users", "-s", "latest", "--value-message", "shop.B.C", stdin='{"user_name":"x"}\n')
        ottla.refused("no Protobuf message", "produce", "users", "-s", "latest", "--value-message", "shop.C")
        got = ottla.records("users")
        equal([(r["value"], r["valueMessage"]) for r in got], [({"a": 1}, "shop.A"), ({"user_name": "x"}, "shop.B.C")], "decoded")
        ottla("produce", "users", "-f", "json", stdin=json.dumps({k: v for k, v in got[1].items() if k != "valueBase64"}))
        equal([r["value"] for r in ottla.records("users", "--raw")], ["\0\0\0\0\1\0\x08\1", *["\0\0\0\0\1\4\2\0\n\1x"] * 2], "bytes")


@own_broker
def without_rights_on_the_topic():
    own_login = ("-X", "ottla.schemas.client.sasl.username=bob", "-X", "ottla.schemas.client.sasl.password=b",
                 "-X", "ottla.schemas.client.sasl.mechanism=PLAIN")  # fmt: skip
    rights = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:bob"}
    with Guarded(**rights).start() as broker, Web(broker.guarded, *SCRAM, *own_login) as web:
        admin = Commands("-b", broker.bootstrap)
        alice = Commands("-b", broker.guarded, *SCRAM, "-X", "sasl.username=alice", "-X", "sasl.password=secret")
        register_order(admin)
        admin("produce", "orders", "-s", "latest", stdin=LINE)
        admin("acl", "add", "alice", "read", "topic", "orders")
        dump = ("consume", "orders", "-e", "-f", "json")
        wait_for(lambda: not alice.both(*dump, "--raw", status=None)[1], "the rights")
        out, said = alice.both(*dump)
        check('"valueBase64"' in out and said.count("\n") == 1 and "--registry" in said, f"{out}{said}")
        alice.refused("--registry", *dump, "--decode")
        alice.refused("not authorized to read as group 'g'", *dump, "-g", "g")
        alice.refused("--registry", "find", "orders", "--value", "id", "--decode")
        alice.refused("--registry", "schema", "list")
        check(f'"value":{LINE}' in alice(*dump, "--registry", web.address), "through the web process, with the cluster's login")
        Commands("--registry", web.address).refused("requires a login", "schema", "list")
        equal(Commands(OTTLA_REGISTRY=web.address, OTTLA_REGISTRY_LOGIN="alice:secret")("schema", "list"), "orders-value\n", "subjects")


main()
