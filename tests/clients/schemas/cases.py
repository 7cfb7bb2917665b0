"""Clients of the schema registry, unchanged. confluent-kafka's serializers register an order, which refers to a customer,
in each format, under the subjects avro-value, json-value and protobuf-value. Every other client is a program that
reads lines "FORMAT HEX", each with such a record, and answers each with a line "HEX": the same order, with an id that is one higher.
"""

import base64
import contextlib
import json
import os

from formats.protoc import Official
from lib.broker import Broker
from lib.case import case, check, equal, main, run, wait_for
from lib.web import Web

HERE = os.path.dirname(os.path.abspath(__file__))
FORMATS = ("avro", "json", "protobuf")
ORDER = {"id": 7, "customer": {"name": "Zoë"}}
TEXTS = {
    "AVRO": (
        "people.Customer",
        {"type": "record", "name": "Customer", "namespace": "people", "fields": [{"name": "name", "type": "string"}]},
        {"type": "record", "name": "shop.Order", "fields": [{"name": "id", "type": "int"}, {"name": "customer", "type": "people.Customer"}]},
    ),
    "JSON": (
        "customer.json",
        {"$id": "customer.json", "type": "object", "properties": {"name": {"type": "string"}}, "required": ["name"]},
        {"title": "Order", "type": "object", "properties": {"id": {"type": "integer"}, "customer": {"$ref": "customer.json"}}},
    ),
}


def read(name):
    with open(os.path.join(HERE, name), encoding="utf-8") as f:
        return f.read()


def new_client(web):
    """One that has cached nothing."""
    from confluent_kafka.schema_registry import SchemaRegistryClient

    return SchemaRegistryClient({"url": web.address, "timeout": 60})


def context(topic):
    from confluent_kafka.serialization import MessageField, SerializationContext

    return SerializationContext(topic, MessageField.VALUE)


class Python:
    """The serializers of confluent-kafka. A format's name is also its topic."""

    def __init__(self, web):
        self.web = web
        self.order = Official(read("order.proto"), {"customer.proto": read("customer.proto")}).type("shop.Order")

    def write(self, name, **settings):
        from confluent_kafka.schema_registry import Schema, SchemaReference, avro, json_schema, protobuf

        client = new_client(self.web)
        if name == "protobuf":
            return protobuf.ProtobufSerializer(self.order, client, settings)(self.order(**ORDER), context(name))
        reference, customer, order = TEXTS[name.upper()]
        client.register_schema(f"customer-{name}", Schema(json.dumps(customer), name.upper()))
        schema = Schema(json.dumps(order), name.upper(), [SchemaReference(reference, f"customer-{name}", 1)])
        if name == "avro":
            return avro.AvroSerializer(client, schema, conf=settings)(ORDER, context(name))
        return json_schema.JSONSerializer(schema, client, conf=settings)(ORDER, context(name))

    def read(self, name, record):
        from confluent_kafka.schema_registry import avro, json_schema, protobuf
        from google.protobuf.json_format import MessageToDict

        client = new_client(self.web)
        if name == "protobuf":
            return MessageToDict(protobuf.ProtobufDeserializer(self.order, {}, client)(record, context(name)))
        deserializer = avro.AvroDeserializer(client) if name == "avro" else json_schema.JSONDeserializer(None, schema_registry_client=client)
        return deserializer(record, context(name))


@contextlib.contextmanager
def registry():
    with Broker("ottla").start() as broker, Web(broker.bootstrap) as web:
        yield web


def converse(command, formats=FORMATS, **more):
    """more: fields that the client adds, in a version of its own."""
    with registry() as web:
        python = Python(web)
        records = {name: python.write(name) for name in FORMATS}
        lines = "".join(f"{name} {records[name].hex()}\n" for name in formats)
        answers = [bytes.fromhex(line) for line in run([*command, web.address, HERE], stdin=lines.encode(), seconds=100).split()]
        equal(len(answers), len(formats), "answers")
        for name, answer in zip(formats, answers):
            equal(python.read(name, answer), {**ORDER, "id": 8, **more}, f"the answer in {name}")
            equal(answer[:5] == records[name][:5], not more, f"the answer in {name} has the same schema")


@case(seconds=120, needs=["python"])
def confluent_kafka():
    """Through topics; and every way in which a serializer can find its schema gives the same record."""
    from confluent_kafka import Consumer, Producer, TopicPartition

    with registry() as web:
        python, producer = Python(web), Producer({"bootstrap.servers": web.bootstrap})
        for name in FORMATS:
            record = python.write(name)
            known = {"auto.register.schemas": False}
            for settings in ({}, known, {**known, "use.latest.version": True}, {**known, "normalize.schemas": True}):
                equal(python.write(name, **settings), record, f"{name} with {settings}")
            web.create(name)
            producer.produce(name, record)
        equal(producer.flush(60), 0, "records that were not sent")
        consumer = Consumer({"bootstrap.servers": web.bootstrap, "group.id": "readers", "enable.auto.commit": False})
        consumer.assign([TopicPartition(name, 0, 0) for name in FORMATS])
        for _ in FORMATS:
            message = wait_for(lambda: [m for m in consumer.consume(1, 1) if not m.error()], "a record", seconds=60)[0]
            equal(python.read(message.topic(), message.value()), ORDER, message.topic())
        consumer.close()


@case(seconds=120, needs=["python"])
def confluent_kafka_protobuf_with_imports():
    """A nested message after a map, imports over six levels, well-known types and options; then a change that is refused."""
    from confluent_kafka.schema_registry import SchemaRegistryError, protobuf
    from google.protobuf.descriptor_pb2 import FileDescriptorProto

    files = {"l0.proto": 'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message L0 { google.protobuf.Timestamp at = 1; }'}
    for n in range(1, 6):
        files[f"l{n}.proto"] = f'syntax = "proto3"; import "l{n - 1}.proto"; message L{n} {{ L{n - 1} below = 1; }}'
    text = """syntax = "proto3"; import "l5.proto"; import "google/protobuf/descriptor.proto";
        extend google.protobuf.FieldOptions { bool private = 5000; }
        message First {}
        message Outer { map<string, int32> counts = 1; message Other {} message Inner { L5 deep = 1; %s n = 2 [(private) = true]; } }"""
    kind = Official(text % "int32", files).type("Outer.Inner")
    message = kind(n=1)
    message.deep.below.below.below.below.below.at.seconds = 5
    with registry() as web:
        for topic, skip in (("skipped", True), ("registered", False)):
            record = protobuf.ProtobufSerializer(kind, new_client(web), {"skip.known.types": skip})(message, context(topic))
            equal(protobuf.ProtobufDeserializer(kind, {}, new_client(web))(record, context(topic)), message, f"known types {topic}")
            served = new_client(web).get_latest_version(f"{topic}-value", fmt="serialized").schema.schema_str
            outer = FileDescriptorProto.FromString(base64.b64decode(served)).message_type[1]
            equal((record[5:8], outer.nested_type[2].name), (b"\x04\x02\x04", "Inner"), "the record's indexes, and where they lead")
        changed = Official(text % "string", files).type("Outer.Inner")
        try:
            protobuf.ProtobufSerializer(changed, new_client(web))(changed(), context("skipped"))
            check(False, "the change was accepted")
        except SchemaRegistryError as e:
            check(e.http_status_code == 409 and "#/Outer/Inner/2" in e.error_message, e.error_message)


@case(seconds=120, needs=["python", "sr"])
def franz_go():
    converse([os.environ["SR"]], ["json"])


@case(seconds=120, needs=["python", "kafkajs_registry"])
def kafkajs():
    converse(["node", os.path.join(HERE, "client.js")])


@case(seconds=120, needs=["python", "avro"])
def java():
    folder = os.environ["AVRO"]
    converse(["java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-cp", f"{folder}/classes:{folder}/libs/*", "Application"], ["avro"], note="none")


if __name__ == "__main__":
    main()
