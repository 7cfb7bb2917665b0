"""Random Avro schemas that evolve, and an encoder that follows the specification.

A type is made for one version. The same seed makes the same type for every version, apart from the changes."""

import json
import pathlib
import random
import re
import struct
import typing
import uuid
from decimal import Decimal

from lib.case import ROOT
from lib.records import sized, varint
from sweeps.values import drawing
from sweeps.values.judge import DAY, Binary, Duration, Either, Exact, Plain, Sent, Time

PRIMITIVES = ["boolean", "int", "long", "float", "double", "string", "bytes", "enum", "fixed"]
# The registry takes each of these changes as compatible.
WIDER = {"int": "long", "float": "double", "long timestamp-millis": "long timestamp-micros", "int time-millis": "long time-micros"}
SHAPES = ["scalar"] * 6 + ["optional", "optional", "array", "map", "record"]
DIGITS = {"millis": 3, "micros": 6, "nanos": 9}


class Type(typing.NamedTuple):
    """draw: makes a value and its bytes with a random.Random."""

    schema: object
    draw: typing.Callable


def logical_types():
    """Those that the product knows, such as "long timestamp-micros"."""
    table = pathlib.Path(ROOT, "src/data/formats/avro/logical.c").read_text(encoding="utf-8")
    found = [f"{base.lower()} {name}" for name, base in re.findall(r'\{"([\w-]+)", AVRO_(\w+), LOGICAL_', table)]
    assert found, "the table of logical types has moved"
    return found


def draw_primitive(rng, base):
    if base == "boolean":
        return (value := rng.random() < 0.5), bytes([value])
    if base in ("int", "long"):
        return Decimal(number := drawing.signed(rng, 32 if base == "int" else 64)), varint(number)
    if base in ("float", "double"):
        return drawing.real(rng, f"<{base[0]}")
    if base == "string":
        return (text := rng.choice(drawing.TEXTS)), sized(text.encode())
    if base == "enum":
        return "ABC"[index := rng.randrange(3)], varint(index)

    data = rng.randbytes(16 if base == "fixed" else rng.randrange(6))
    return Binary(data), data if base == "fixed" else sized(data)


def draw_meaning(rng, schema):
    """A value of a logical type, and the number or the bytes that stand for it."""
    name = schema["logicalType"]
    if name == "decimal":
        unscaled = drawing.integer(rng, 1 - 10 ** schema["precision"], 10 ** schema["precision"] - 1)
        return Exact(Decimal(f"{unscaled}E-{schema['scale']}")), drawing.twos_complement(unscaled, schema.get("size"))
    if name == "big-decimal":
        unscaled, scale = drawing.signed(rng, 140), rng.randint(-3, 20)
        return Exact(Decimal(f"{unscaled}E{-scale}")), sized(drawing.twos_complement(unscaled)) + varint(scale)
    if name == "uuid":
        value = uuid.UUID(bytes=rng.randbytes(16))
        return str(value), value.bytes if schema["type"] == "fixed" else str(value).encode()
    if name == "duration":
        months, days, ms = rng.randrange(30), rng.randrange(400), drawing.integer(rng, 0, 2**32 - 1)
        return Duration(months, days, Decimal(ms) / 1000), struct.pack("<III", months, days, ms)
    if name == "date":
        return Time((days := drawing.day(rng)) * DAY), days

    assert "time" in name, f"draw_meaning lacks the logical type {name}"
    digits, days = DIGITS[name.rpartition("-")[2]], drawing.day(rng) if "timestamp" in name else 0
    time = drawing.time_on(rng, max(-100000, min(days, 100000)) if digits == 9 else days, digits)
    return time, time.nanos // 10 ** (9 - digits)


def draw_logical(rng, schema):
    value, plain = draw_meaning(rng, schema)
    if isinstance(plain, int):
        return Either(value, Plain(Decimal(plain))), varint(plain)
    return Either(value, Plain(Binary(plain))), plain if schema["type"] == "fixed" else sized(plain)


class Maker:
    """widens: the last version has wider types."""

    def __init__(self, seed, version, scalars, shapes, widens):
        self.rng, self.version, self.scalars, self.shapes, self.names = random.Random(seed), version, scalars, shapes, 0
        self.is_wide = widens and version == drawing.VERSIONS - 1

    def new_name(self):
        self.names += 1
        return f"T{self.names}"

    def scalar(self):
        kind = self.rng.choice(self.scalars)
        base, _, logical = (WIDER.get(kind, kind) if self.is_wide else kind).partition(" ")
        schema = {"type": base}
        if base == "enum":
            schema |= {"name": self.new_name(), "symbols": list("ABC")}
        if base == "fixed":
            schema |= {"name": self.new_name(), "size": 12 if logical == "duration" else 16}
        if not logical:
            return Type(schema, lambda rng: draw_primitive(rng, base))

        schema["logicalType"] = logical
        if logical == "decimal":
            precision, scale = self.rng.choice([(4, 0), (10, 2), (18, 18), (36, 9)])
            schema |= {"precision": precision + 2 * self.is_wide, "scale": scale + 2 * self.is_wide}
        return Type(schema, lambda rng: draw_logical(rng, schema))

    @staticmethod
    def optional(inner):
        def draw(rng):
            value, data = inner.draw(rng)
            return (None, varint(0)) if rng.random() < 0.2 else (value, varint(1) + data)

        return inner if isinstance(inner.schema, list) else Type(["null", inner.schema], draw)

    @staticmethod
    def union():
        branches = ["null", "long", "string", "boolean"]

        def draw(rng):
            index = rng.randrange(1, len(branches))
            value, data = draw_primitive(rng, branches[index])
            return Either(value, {branches[index]: value}), varint(index) + data

        return Type(branches, draw)

    @staticmethod
    def collection(inner, is_map):
        def draw(rng):
            items = {key: inner.draw(rng) for key in rng.sample(drawing.KEYS, rng.randrange(3))}
            blocks = b"".join(varint(1) + (sized(key.encode()) if is_map else b"") + data for key, (_, data) in items.items())
            values = {key: value for key, (value, _) in items.items()}
            return values if is_map else list(values.values()), blocks + varint(0)

        return Type({"type": "map", "values": inner.schema} if is_map else {"type": "array", "items": inner.schema}, draw)

    def record(self, width, depth):
        """Later versions add fields, one of them with a default, and change the order. The last one drops a column."""
        fields, defaults = {}, {}
        for i in range(width):
            inner, since = self.any_type(depth), self.rng.choice([0, 0, 0, 1, 2]) if i else 0
            is_dropped = depth == drawing.DEPTH and i == 1 and self.version == drawing.VERSIONS - 1
            if since <= self.version and not is_dropped:
                fields[f"f{i}"] = self.optional(inner) if since else inner
                defaults[f"f{i}"] = {"default": None} if since else {}
        if self.version:
            fields = {"level": Type("int", lambda rng: draw_primitive(rng, "int")), **dict(reversed(fields.items()))}
            defaults["level"] = {"default": 5}

        def draw(rng):
            drawn = {name: inner.draw(rng) for name, inner in fields.items()}
            values = {"level": Either(None, Decimal(5))} | {name: value for name, (value, _) in drawn.items()}
            return values, b"".join(data for _, data in drawn.values())

        listed = [{"name": name, "type": inner.schema, **defaults[name]} for name, inner in fields.items()]
        return Type({"type": "record", "name": self.new_name(), "fields": listed}, draw)

    def any_type(self, depth):
        shape = self.rng.choice(self.shapes) if depth else "scalar"
        if shape == "scalar":
            return self.scalar()
        if shape == "union":
            return self.union()
        if shape == "record":
            return self.record(3, depth - 1)

        inner = self.any_type(depth - 1)
        return self.optional(inner) if shape == "optional" else self.collection(inner, shape == "map")


def history(world):
    dice, versions, schemas = world.dice, [], []
    rng, widens, has_nanos = dice.stream("avro"), dice.chance("widens", 4), dice.chance("nanos", 3)
    scalars = [kind for kind in PRIMITIVES + logical_types() if has_nanos or "nanos" not in kind]
    # A converter reads a recursive type as plain JSON. A union would then be a field of mixed types, which drifting.py covers.
    is_recursive = dice.chance("recursive", 2)
    shapes, no_parent = (SHAPES, varint(0)) if is_recursive else ([*SHAPES, "union"], b"")

    for version in range(drawing.VERSIONS):
        root = Maker(dice.number("schema"), version, scalars, shapes, widens).record(16, drawing.DEPTH)
        root.schema["fields"].insert(0, {"name": "id", "type": "long"})
        if is_recursive:
            root.schema["fields"].append({"name": "parent", "type": ["null", root.schema["name"]]})
        schemas.append({"schema": json.dumps(root.schema)})
        drawn = {at: root.draw(rng) for at in drawing.numbers_of(version)}
        versions.append([Sent(at, {"id": Decimal(at), **fields}, varint(at) + data + no_parent) for at, (fields, data) in drawn.items()])
    return drawing.History("avro", versions, [field["name"] for field in root.schema["fields"]], schemas)
