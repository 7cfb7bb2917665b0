"""Confluent's Python client and protoc, for registry_cases.py."""

import os
import pathlib
import tempfile

import confluent_kafka
import grpc_tools
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory
from grpc_tools import protoc
from lib.case import equal
from lib.connect import TIMEOUT

__all__ = ["AvroDeserializer", "AvroSerializer", "JSONDeserializer", "JSONSerializer", "ProtobufDeserializer", "ProtobufSerializer", "json_format"]


def registry_of(node):
    return SchemaRegistryClient({"url": node.address})


def context(topic):
    return SerializationContext(topic, MessageField.VALUE)


def consumed(node, topic, values):
    """As `ottla consume` shows them."""
    node.web.create(topic)
    producer = confluent_kafka.Producer({"bootstrap.servers": node.bootstrap})
    for value in values:
        producer.produce(topic, value, partition=0)
    equal(producer.flush(TIMEOUT), 0, "records that were not sent")
    return [r["value"] for r in node.records(topic)]


CONFLUENT_PROTOS = {
    "confluent/type/decimal.proto": """syntax = "proto3"; package confluent.type;
        message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }""",
    "confluent/meta.proto": """syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
        message Meta { map<string, string> params = 2; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }""",
}


def compile_proto(text):
    """The classes of a file's messages by their full names, as protoc reads it."""
    packages = os.path.dirname(os.path.dirname(grpc_tools.__file__))
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "confluent/type").mkdir(parents=True)
        for path, content in {"own.proto": text, **CONFLUENT_PROTOS}.items():
            (folder / path).write_text(content)

        includes = [f"-I{path}" for path in (folder, f"{packages}/grpc_tools/_proto", packages)]
        equal(protoc.main(["protoc", *includes, "--include_imports", f"-o{folder}/set", "own.proto"]), 0, "protoc")
        return message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString((folder / "set").read_bytes()).file)
