"""Random Protobuf schemas that evolve, and an encoder that follows the specification. Types are made as in avro.py."""

import datetime
import random
import typing
from decimal import Decimal

from lib.records import plain_varint, varint
from sweeps.values import drawing
from sweeps.values.judge import DAY, EPOCH, SECOND, Binary, Duration, Either, Exact, Plain, Sent, Time, in_milliseconds, number_in

VARINT, EIGHT_BYTES, SIZED, FOUR_BYTES = 0, 1, 2, 5
INTEGERS = [f"{kind}{bits}" for kind in ("int", "sint", "uint", "fixed", "sfixed") for bits in (32, 64)]
PRIMITIVES = [*INTEGERS, "bool", "float", "double", "string", "bytes", "Letter"]
IMPORTS = {"google.protobuf.Timestamp": "google/protobuf/timestamp", "google.protobuf.Duration": "google/protobuf/duration",
           "google.protobuf.Int64Value": "google/protobuf/wrappers", "google.type.Date": "google/type/date",
           "google.type.TimeOfDay": "google/type/timeofday", "confluent.type.Decimal": "confluent/type/decimal"}  # fmt: skip
WIDER = {"int32": "int64", "sint32": "sint64", "uint32": "uint64"}


class Type(typing.NamedTuple):
    """draw: makes a value, its wire type and its bytes with a random.Random."""

    name: str
    draw: typing.Callable


class Seconds(Exact):
    """A duration as Protobuf's JSON has it: "1.500s"."""

    def is_shown_by(self, shown):
        return isinstance(shown, str) and shown.endswith("s") and number_in(shown[:-1]) == self.number


def tagged(number, wire_type, data):
    return plain_varint(number << 3 | wire_type) + (plain_varint(len(data)) if wire_type == SIZED else b"") + data


def message_of(*forms, **integers):
    """A message of integers, which a reader may also show field by field."""
    data = b"".join(tagged(i + 1, VARINT, plain_varint(number % 2**64)) for i, number in enumerate(integers.values()))
    return Either(*forms, {name: Decimal(number) for name, number in integers.items()}), SIZED, data


def draw_integer(rng, name):
    kind, bits = name[:-2], int(name[-2:])
    # Connect has no type for 2^63 or more, and says so.
    number = drawing.integer(rng, 0, 2 ** min(bits, 63) - 1) if kind in ("uint", "fixed") else drawing.signed(rng, bits)
    if "fixed" in kind:
        return Decimal(number), FOUR_BYTES if bits == 32 else EIGHT_BYTES, (number % 2**bits).to_bytes(bits // 8, "little")
    return Decimal(number), VARINT, varint(number) if kind == "sint" else plain_varint(number % 2**64)


def draw_primitive(rng, name):
    if name in INTEGERS:
        return draw_integer(rng, name)
    if name == "bool":
        return (value := rng.random() < 0.5), VARINT, bytes([value])
    if name == "Letter":
        return "ABC"[index := rng.randrange(3)], VARINT, bytes([index])
    if name == "string":
        return (text := rng.choice(drawing.TEXTS)), SIZED, text.encode()
    if name == "bytes":
        return Binary(data := rng.randbytes(rng.randrange(6))), SIZED, data

    value, data = drawing.real(rng, f"<{name[0]}")
    return value, FOUR_BYTES if name == "float" else EIGHT_BYTES, data


def draw_well_known(rng, name, digits):
    days = drawing.day(rng)
    time = drawing.time_on(rng, days if name == "Timestamp" else 0, digits)
    seconds, nanos = divmod(time.nanos, SECOND)
    if name == "Timestamp":
        return message_of(time, in_milliseconds(time), seconds=seconds, nanos=nanos)
    if name == "TimeOfDay":
        return message_of(time, in_milliseconds(time), hours=seconds // 3600, minutes=seconds // 60 % 60, seconds=seconds % 60, nanos=nanos)
    if name == "Duration":
        length = Decimal(time.nanos // 1000) / 10**6
        return message_of(Duration(0, 0, length), Seconds(length), seconds=seconds, nanos=nanos // 1000 * 1000)
    if name == "Date":
        date = EPOCH + datetime.timedelta(days)
        return message_of(Time(days * DAY), Plain(Decimal(days)), year=date.year, month=date.month, day=date.day)
    if name == "Int64Value":
        return message_of(Decimal(number := drawing.signed(rng, 64)), value=number)

    unscaled, scale = drawing.signed(rng, 100), rng.randrange(12)
    data = drawing.twos_complement(unscaled)
    parts = {"value": Binary(data), "precision": Either(Decimal(0), None), "scale": Decimal(scale)}
    return Either(Exact(Decimal(f"{unscaled}E-{scale}")), parts), SIZED, tagged(1, SIZED, data) + tagged(3, VARINT, bytes([scale]))


def draw_field(rng, number, label, inner):
    """The value and its bytes."""
    if label in ("", "optional"):
        value, *encoded = inner.draw(rng)
        return (None, b"") if label and rng.random() < 0.2 else (value, tagged(number, *encoded))

    items = {key: inner.draw(rng) for key in rng.sample(drawing.KEYS, rng.randrange(3))}
    if label == "repeated":
        return [item[0] for item in items.values()], b"".join(tagged(number, *item[1:]) for item in items.values())
    entries = (tagged(1, SIZED, key.encode()) + tagged(2, *item[1:]) for key, item in items.items())
    return {key: item[0] for key, item in items.items()}, b"".join(tagged(number, SIZED, entry) for entry in entries)


class Maker:
    """messages: the declarations of each message's fields. The outermost message comes first."""

    def __init__(self, seed, version, digits, widens):
        self.rng, self.version, self.digits, self.messages = random.Random(seed), version, digits, {}
        self.is_wide = widens and version == drawing.VERSIONS - 1

    def any_type(self, depth):
        if depth and self.rng.random() < 0.2:
            return self.message(3, depth - 1)

        name = self.rng.choice(PRIMITIVES + 2 * list(IMPORTS))
        if name in IMPORTS:
            return Type(name, lambda rng: draw_well_known(rng, name.rpartition(".")[2], self.digits))
        name = WIDER.get(name, name) if self.is_wide else name
        return Type(name, lambda rng: draw_primitive(rng, name))

    def message(self, width, depth):
        name, fields = f"M{len(self.messages)}", []
        lines = self.messages[name] = []
        for number in range(2, 2 + width):
            inner, label = self.any_type(depth), self.rng.choice(["", "", "", "optional", "optional", "repeated", "map"])
            since = self.rng.randrange(drawing.VERSIONS) if label == "optional" and fields else 0
            is_dropped = depth == drawing.DEPTH and number == 3 and self.version == drawing.VERSIONS - 1
            if since <= self.version and not is_dropped:
                fields.append((number, label, inner))
                lines.append((f"map<string, {inner.name}>" if label == "map" else f"{label} {inner.name}") + f" f{number} = {number};")

        def draw(rng):
            drawn = {f"f{field[0]}": draw_field(rng, *field) for field in fields}
            return {name: value for name, (value, _) in drawn.items()}, SIZED, b"".join(data for _, data in drawn.values())

        return Type(name, draw)

    def text(self):
        imports = [f'import "{path}.proto";' for path in IMPORTS.values()]
        messages = [f"message {name} {{ {' '.join(lines)} }}" for name, lines in self.messages.items()]
        return "\n".join(['syntax = "proto3";', *imports, *messages, "enum Letter { A = 0; B = 1; C = 2; }"])


def history(world):
    dice, versions, schemas = world.dice, [], []
    rng, widens, digits = dice.stream("protobuf"), dice.chance("widens", 4), 9 if dice.chance("nanos", 3) else 6

    for version in range(drawing.VERSIONS):
        maker = Maker(dice.number("schema"), version, digits, widens)
        root = maker.message(16, drawing.DEPTH)
        maker.messages[root.name].insert(0, "int64 id = 1;")
        schemas.append({"schemaType": "PROTOBUF", "schema": maker.text()})

        versions.append([])
        for at in drawing.numbers_of(version):
            fields, _, data = root.draw(rng)
            first_message = b"\0"
            versions[-1].append(Sent(at, {"id": Decimal(at), **fields}, first_message + tagged(1, VARINT, plain_varint(at)) + data))
    return drawing.History("protobuf", versions, list(versions[-1][0].fields), schemas)
