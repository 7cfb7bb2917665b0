"""A schema and random values for each type of lists.py, and records whose fields have those types.

A type that is new in a list fails with a KeyError or an AssertionError, until it has values here."""

import base64
import datetime
import functools
import json
import math
import struct
import typing
from decimal import Decimal

from lib.records import plain_varint, sized, varint
from sweeps.values import avro, drawing, lists, protobuf
from sweeps.values.judge import DAY, Binary, Either, Exact, Time, parse
from sweeps.values.protobuf import EIGHT_BYTES, SIZED, VARINT, tagged

UUID = "123e4567-e89b-12d3-a456-426614174000"


class Kind(typing.NamedTuple):
    """draw: makes a value for the judge, and that value in its format, with a random.Random."""

    source: str
    name: str
    schema: object
    draw: typing.Callable


class Field(typing.NamedTuple):
    """number: stays the same in all versions. shape: one of its format's SHAPES, or "". oneof: the name of the one that it is in."""

    number: int
    name: str
    kind: Kind
    shape: str = ""
    aliases: tuple = ()
    oneof: str = ""


def draw_number(rng):
    """A whole one must not make its column one of integers."""
    return rng.choice([5, 5, 5.5, rng.randrange(4000) / 4])


def draw_object(rng):
    return {"n": draw_number(rng), "text": rng.choice(drawing.TEXTS)}


def as_json(value):
    return parse(json.dumps(value)), value


# ---- Kafka Connect and Debezium, with JsonConverter ----


class Connect:
    CONVERTER, SCHEMA_TYPE, SHAPES = "JsonConverter", None, ["repeated"]
    TEXTS = {"Enum": "B", "EnumSet": "A,C", "Json": '{"a": 1}', "Ltree": "a.b", "Tsvector": "'a' 'b'", "Uuid": UUID, "Xml": "<a/>",
             "Interval": "P1Y2M3DT4H5M6.5S", "IsoTime": "10:00:00.25Z", "ZonedTime": "10:00:00.25Z"}  # fmt: skip
    CONTAINERS = {"array": {"items": {"type": "int32"}}, "map": {"keys": {"type": "string"}, "values": {"type": "string"}},
                  "struct": {"fields": [{"field": "n", "type": "int32"}]}}  # fmt: skip

    @classmethod
    def kinds(cls):
        plain = {name: {"type": {"float32": "float", "float64": "double"}.get(name, name), **cls.CONTAINERS.get(name, {})}
                 for name in lists.from_java()["connect"]}  # fmt: skip
        for name, schema in (plain | lists.from_java()["logical"]).items():
            source = "Debezium" if name.startswith("io.debezium.") else "Connect"
            short = name.removeprefix("io.debezium.").removeprefix("org.apache.kafka.connect.data.")
            yield Kind(source, short, schema, functools.partial(cls.draw, schema))

    @staticmethod
    def draw_time(name, is_text, rng):
        digits = 9 if "Nano" in name else 6 if "Micro" in name or is_text else 3
        days = 0 if name.endswith("Time") else rng.randint(-90000, 90000)
        time = Time(days * DAY) if name.endswith("Date") else drawing.time_on(rng, days, digits)
        if not is_text:
            return time, days if name.endswith("Date") else time.nanos // 10 ** (9 - digits)

        moment = datetime.datetime(1970, 1, 1) + datetime.timedelta(microseconds=time.nanos // 1000)
        text = f"{(moment.date() if name.endswith('Date') else moment).isoformat()}Z"
        return time, text

    @classmethod
    def draw(cls, schema, rng):
        kind, name = schema["type"], schema.get("name", "").rpartition(".")[2]
        if name in cls.TEXTS:
            return cls.TEXTS[name], cls.TEXTS[name]
        if name.endswith(("Date", "Time", "Timestamp")) and kind != "struct":
            return cls.draw_time(name, kind == "string", rng)
        if name.endswith("Decimal"):
            unscaled, scale = drawing.signed(rng, 64), int(schema.get("parameters", {}).get("scale", 3))
            data = base64.b64encode(drawing.twos_complement(unscaled)).decode()
            return Exact(Decimal(unscaled).scaleb(-scale)), data if kind == "bytes" else {"scale": scale, "value": data}
        return cls.draw_parts(schema, rng) if kind in cls.CONTAINERS else cls.draw_scalar(kind, bool(name), rng)

    @staticmethod
    def draw_scalar(kind, is_named, rng):
        if kind.startswith("int"):
            return as_json(rng.randrange(3000) if is_named else drawing.signed(rng, int(kind[3:])))
        if kind == "bytes":
            return Binary(data := rng.randbytes(1)), base64.b64encode(data).decode()

        assert kind != "string" or not is_named, "a logical type needs a row in Connect.TEXTS"
        value = avro.draw_primitive(rng, kind)[0]
        number = getattr(value, "number", 0)
        return value, getattr(value, "number", value) if math.isfinite(number) else json.dumps(number)

    @classmethod
    def draw_parts(cls, schema, rng):
        if schema["type"] == "struct":
            drawn = {field["field"]: cls.draw(field, rng) for field in schema["fields"]}
            return {name: one[0] for name, one in drawn.items()}, {name: one[1] for name, one in drawn.items()}

        value, payload = cls.draw(schema.get("items") or schema["values"], rng)
        if schema["type"] == "array":
            return [value], [payload]
        if schema["keys"]["type"] == "string":
            return {"k": value}, {"k": payload}
        return Either([{"key": Decimal(1), "value": value}], [[Decimal(1), value]]), [[1, payload]]

    @staticmethod
    def schema(fields):
        def shaped(field):
            return {"type": "array", "items": field.kind.schema} if field.shape else field.kind.schema

        return {"type": "struct", "fields": [{**shaped(field), "field": field.name, "optional": True} for field in fields]}

    @classmethod
    def encode(cls, fields, payloads):
        payload = {field.name: [one] if field.shape else one for field, one in payloads}
        return json.dumps({"schema": cls.schema(fields), "payload": payload}).encode()


# ---- Avro. An @ in a name stands for its field's number ----


class Avro:
    CONVERTER, SCHEMA_TYPE, SHAPES = "AvroConverter", "AVRO", ["optional", "union", "repeated"]
    BASES = {"decimal": {"type": "bytes", "precision": 20, "scale": 2}, "big-decimal": {"type": "bytes"}, "uuid": {"type": "string"},
             "duration": {"type": "fixed", "name": "D@", "size": 12}, "date": {"type": "int"}, "time-millis": {"type": "int"}}  # fmt: skip
    NAMED = {"enum": {"name": "E@", "symbols": list("ABC")}, "fixed": {"name": "F@", "size": 16}}

    @classmethod
    def kinds(cls):
        def around(shape, before, after):
            def draw(rng):
                value, data = avro.draw_primitive(rng, "int")
                return shape(value), before + data + after

            return draw

        def draw_branch(rng):
            value, data = avro.draw_primitive(rng, "string")
            return value, varint(1) + data

        number = {"name": "n", "type": "int"}
        others = {
            "null": ("null", lambda _: (None, b"")),
            "record": ({"type": "record", "name": "R@", "fields": [number]}, around(lambda n: {"n": n}, b"", b"")),
            "array": ({"type": "array", "items": "int"}, around(lambda n: [n], varint(1), varint(0))),
            "map": ({"type": "map", "values": "int"}, around(lambda n: {"k": n}, varint(1) + sized(b"k"), varint(0))),
            "union": (["long", "string"], draw_branch),
            "recursive": ({"type": "record", "name": "L@", "fields": [number, {"name": "next", "type": ["null", "L@"]}]},
                          around(lambda n: {"n": n, "next": {"n": Decimal(1)}}, b"", varint(1) + varint(1) + varint(0))),
        }  # fmt: skip
        for name in [*lists.from_java()["avro"], "recursive"]:
            primitive = {"type": name, **cls.NAMED.get(name, {})}, functools.partial(avro.draw_primitive, base=name)
            assert name in others or name in avro.PRIMITIVES, name
            yield Kind("Avro", name, *others.get(name, primitive))

        for name in lists.from_java()["avro-logical"]:
            schema = {**cls.BASES.get(name, {"type": "long"}), "logicalType": name}
            yield Kind("Avro", name, schema, functools.partial(avro.draw_logical, schema=schema))
        schema = {"type": "fixed", "name": "U@", "size": 16, "logicalType": "uuid"}
        yield Kind("Avro", "fixed uuid", schema, functools.partial(avro.draw_logical, schema=schema))

    @staticmethod
    def schema(fields):
        def declare(field):
            inner = json.loads(json.dumps(field.kind.schema).replace("@", str(field.number)))
            other = {"type": "enum", "name": f"Other{field.number}", "symbols": ["A"]}
            shapes = {"": inner, "optional": ["null", inner], "union": ["null", inner, other], "repeated": {"type": "array", "items": inner}}
            default = {"default": None} if field.shape in ("optional", "union") else {}
            return {"name": field.name, "type": shapes[field.shape], "aliases": list(field.aliases), **default}

        return json.dumps({"type": "record", "name": "Event", "fields": list(map(declare, fields))})

    @staticmethod
    def encode(_, payloads):
        return b"".join((varint(1) if field.shape else b"") + data + (varint(0) if field.shape == "repeated" else b"") for field, data in payloads)


# ---- Protobuf ----


class Protobuf:
    CONVERTER, SCHEMA_TYPE, SHAPES = "ProtobufConverter", "PROTOBUF", ["repeated"]
    START_GROUP, END_GROUP = 3, 4
    OWN_TYPES = """message Inner { optional int32 n = 1; } message Chain { optional int32 n = 1; optional Chain next = 2; }
                   enum Letter { A = 0; B = 1; C = 2; }"""
    CONFLUENTS = ["google.type.Date", "google.type.TimeOfDay", "confluent.type.Decimal"]  # which its converter knows besides

    @classmethod
    def kinds(cls):
        names = {"message": "Inner", "recursive": "Chain", "enum": "Letter", "map": "map<string, int32>"}
        for name in [*lists.from_java()["protobuf"], "recursive", "map"]:
            yield Kind("Protobuf", name, names.get(name, name), functools.partial(cls.draw, name))
        for name in lists.well_known_files():
            yield Kind("Protobuf", name, f"google.protobuf.{name}", functools.partial(cls.draw, name))
        for name in cls.CONFLUENTS:
            yield Kind("Protobuf", name, name, functools.partial(cls.draw, name))

    @classmethod
    def encode_value(cls, value):
        """As a google.protobuf.Value."""
        if isinstance(value, dict):
            return tagged(5, SIZED, cls.encode_struct(value))
        return tagged(3, SIZED, value.encode()) if isinstance(value, str) else tagged(2, EIGHT_BYTES, struct.pack("<d", value))

    @classmethod
    def encode_struct(cls, members):
        entries = (tagged(1, SIZED, name.encode()) + tagged(2, SIZED, cls.encode_value(value)) for name, value in members.items())
        return b"".join(tagged(1, SIZED, entry) for entry in entries)

    @classmethod
    def draw(cls, name, rng):
        """A value in this format is its wire type and its bytes."""
        n, members = rng.randrange(1, 1000), draw_object(rng)
        inner, shown, text = tagged(1, VARINT, plain_varint(n)), as_json(members)[0], f"f{n}"
        messages = {
            "message": ({"n": Decimal(n)}, inner),
            "recursive": ({"n": Decimal(n), "next": {"n": Decimal(n)}}, inner + tagged(2, SIZED, inner)),
            "map": ({"k": Decimal(n)}, tagged(1, SIZED, b"k") + tagged(2, VARINT, plain_varint(n))),
            "Any": ({"type_url": text, "value": Binary(inner)}, tagged(1, SIZED, text.encode()) + tagged(2, SIZED, inner)),
            "Empty": ({}, b""),
            "FieldMask": ({"paths": [text]}, tagged(1, SIZED, text.encode())),
            "Struct": (shown, cls.encode_struct(members)),
            "Value": (shown, cls.encode_value(members)),
            "ListValue": ([shown], tagged(1, SIZED, cls.encode_value(members))),
        }
        if name in messages:
            return messages[name][0], (SIZED, messages[name][1])
        if name == "group":
            return {"n": Decimal(n)}, (cls.START_GROUP, inner)
        if name in ("Timestamp", "Duration", *cls.CONFLUENTS):
            value, *encoded = protobuf.draw_well_known(rng, name.rpartition(".")[2], rng.choice([6, 9]))
            return value, encoded

        scalar = "Letter" if name == "enum" else name.removesuffix("Value").lower()
        assert scalar in protobuf.PRIMITIVES, name
        value, *encoded = protobuf.draw_primitive(rng, scalar)
        return (Either(value, {"value": value}), (SIZED, tagged(1, *encoded))) if name.endswith("Value") else (value, encoded)

    @classmethod
    def schema(cls, fields):
        def declare(field):
            label = "" if field.oneof or field.kind.name == "map" else "optional"
            if field.kind.name == "group":
                return f"{field.shape or label} group {field.name.capitalize()} = {field.number} {{ optional int32 n = 1; }}"
            return f"{field.shape or label} {field.kind.schema} {field.name} = {field.number};"

        lines = [declare(field) for field in fields if not field.oneof]
        for oneof in dict.fromkeys(field.oneof for field in fields if field.oneof):
            lines.append(f"oneof {oneof} {{ {' '.join(declare(field) for field in fields if field.oneof == oneof)} }}")

        files = {*lists.well_known_files().values(), *(f"{protobuf.IMPORTS[name]}.proto" for name in cls.CONFLUENTS)}
        syntax = "proto2" if any(field.kind.name == "group" for field in fields) else "proto3"
        return "\n".join([f'syntax = "{syntax}";', *(f'import "{file}";' for file in sorted(files)), "message Event {", *lines, "}", cls.OWN_TYPES])

    @classmethod
    def encode(cls, _, payloads):
        def encode_field(field, wire_type, data):
            return tagged(field.number, wire_type, data) + (tagged(field.number, cls.END_GROUP, b"") if wire_type == cls.START_GROUP else b"")

        first_message = b"\0"
        return first_message + b"".join(encode_field(field, *payload) for field, payload in payloads)


# ---- JSON Schema ----


class JsonSchema:
    CONVERTER, SCHEMA_TYPE, SHAPES = "JsonSchemaConverter", "JSON", ["optional", "union", "repeated"]
    TEXTS = {"date": "2026-01-31", "date-time": "2026-01-31T10:00:00+01:00", "uuid": UUID}

    @classmethod
    def kinds(cls):
        others = {
            "null": ({"type": "null"}, lambda _: None),
            "boolean": ({"type": "boolean"}, lambda rng: rng.random() < 0.5),
            "integer": ({"type": "integer"}, lambda rng: drawing.signed(rng, 53)),
            "number": ({"type": "number"}, draw_number),
            "string": ({"type": "string"}, lambda rng: rng.choice(drawing.TEXTS)),
            "array": ({"type": "array", "items": {"type": "number"}}, lambda rng: [draw_number(rng)]),
            "object": ({"type": "object", "properties": {"n": {"type": "number"}, "text": {"type": "string"}}}, draw_object),
            '{"type": "object"}': ({"type": "object"}, draw_object),
            "{}": ({}, draw_object),
            "oneOf": ({"oneOf": [{"type": "string"}, {"type": "number"}]}, lambda rng: rng.choice([draw_number(rng), "tea"])),
        }
        for name in dict.fromkeys([*lists.types()["JSON Schema"], *others]):
            schema, draw = others.get(name) or ({"type": "string", "format": name}, lambda _, name=name: cls.TEXTS.get(name, "a"))
            yield Kind("JSON Schema", name, schema, lambda rng, draw=draw: as_json(draw(rng)))

    @staticmethod
    def schema(fields):
        def declare(field):
            inner, null = field.kind.schema, {"type": "null"}
            return {"": inner, "optional": {"oneOf": [null, inner]}, "union": {"anyOf": [inner, {"type": "boolean"}, null]},
                    "repeated": {"type": "array", "items": inner}}[field.shape]  # fmt: skip

        return json.dumps({"type": "object", "properties": {field.name: declare(field) for field in fields}})

    @staticmethod
    def encode(_, payloads):
        return json.dumps({field.name: [one] if field.shape == "repeated" else one for field, one in payloads}).encode()


FORMATS = {"connect": Connect, "avro": Avro, "protobuf": Protobuf, "json-schema": JsonSchema}


def registered(form, fields):
    """As the registry takes it."""
    return {"schemaType": form.SCHEMA_TYPE, "schema": form.schema(fields)}


def draw_record(form, fields, rng):
    """Returns {number of a field: value} and the record's bytes, without a schema's id. One field of each oneof is set."""
    chosen = {field.oneof: field for field in rng.sample(fields, len(fields))}
    drawn = [(field, *field.kind.draw(rng)) for field in fields if not field.oneof or chosen[field.oneof] is field]
    values = {field.number: [value] if field.shape == "repeated" else value for field, value, _ in drawn}
    return values, form.encode(fields, [(field, payload) for field, _, payload in drawn])
