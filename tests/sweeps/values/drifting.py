"""JSON whose producers change their minds: fields come and go, numbers grow, and a few records are odd."""

import math
from decimal import Decimal

from lib.records import varint
from sweeps.values import drawing
from sweeps.values.judge import Either, Real, Sent, to_json

NUMBERS = ["19.99", "0.1", "-2.5", "1E+21", "1.5E-7", "9007199254740993", "-9223372036854775808", "18446744073709551616",
           "0.1234567890123456789012", "123456789012345678.25"]  # fmt: skip
ODDITIES = ["none", "none", "quoted-number", "other-kind", "nan", "byte-order-mark", "avro", "cut-off", "nul"]
STRAY_SCHEMA = {"schema": '{"type": "record", "name": "Stray", "fields": [{"name": "id", "type": "long"}, {"name": "price", "type": "long"}]}'}


def number(rng, version):
    """The first version has only small integers."""
    return Decimal(rng.choice(NUMBERS) if version and rng.random() < 0.4 else rng.randrange(1000))


def text(rng, _):
    return rng.choice(drawing.TEXTS)


def boolean(rng, _):
    return rng.random() < 0.5


def nested(rng, version, depth=drawing.DEPTH):
    def item():
        if depth and rng.random() < 0.3:
            return nested(rng, version, depth - 1)
        return rng.choice([number, text, boolean, lambda *_: None])(rng, version)

    members = {key: item() for key in rng.sample(drawing.KEYS, rng.randrange(4))}
    return members if rng.random() < 0.6 else list(members.values())


def make_odd(record, oddity, rng, stray_frame):
    record.is_odd, fields = True, record.fields
    if oddity == "quoted-number":
        record.data = to_json({**fields, "price": "30"}).encode()
        fields["price"] = Either("30", Decimal(30))
    elif oddity == "other-kind":
        fields["price"] = rng.choice(["n/a", True, [Decimal(1)], {"net": Decimal(5)}])
        record.data = to_json(fields).encode()
    elif oddity == "nan":
        record.data = to_json({**fields, "price": Decimal("NaN")}).encode()
        fields["price"] = Real(math.nan, "<d")
    elif oddity == "nul":
        fields["note"] = "a\0b"
        record.data = to_json(fields).encode()
    elif oddity == "byte-order-mark":
        record.data = b"\xef\xbb\xbf" + record.data
    elif oddity == "avro":
        record.fields = {"id": fields["id"], "price": Decimal(7)}
        record.data = stray_frame + varint(record.number) + varint(7)
    else:
        record.data = record.data[:-1]


def history(world):
    rng, oddity = world.dice.stream("json"), world.dice.pick("oddity", ODDITIES)
    kinds = {name: rng.choice([number, number, text, boolean, nested]) for name in ("f1", "f2", "f3", "f4", "größe", "with space")}
    since = {name: rng.choice([0, 0, 1, 2]) for name in kinds}

    def draw(version, at):
        fields = {name: kind(rng, version) for name, kind in kinds.items() if since[name] <= version}
        if at != drawing.numbers_of(version)[0]:
            fields = {name: None if rng.random() < 0.1 else fields[name] for name in rng.sample(list(fields), len(fields)) if rng.random() < 0.9}
        fields = {"id": Decimal(at), "price": number(rng, version), "note": text(rng, version), **fields}
        return Sent(at, fields, to_json(fields).encode())

    versions = [[draw(version, at) for at in drawing.numbers_of(version)] for version in range(drawing.VERSIONS)]
    if oddity != "none":
        stray_frame = world.register("stray", STRAY_SCHEMA)
        for records in versions[1:]:
            make_odd(rng.choice(records[1:]), oddity, rng, stray_frame)
    return drawing.History("json", versions, ["id", "price", "note", *kinds])
