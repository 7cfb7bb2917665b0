"""samples.py GOLDEN.XZ OUT: unpacks the reference's samples, and adds samples of ottla's own APIs, which the
reference does not know. The tests' encoder (tests/lib/wire.py) writes those; it shares only the schema with the
generated one. The format is that of GoldenBytes.java."""

import lzma
import os
import random
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from lib import wire  # noqa: E402

SAMPLES_OF_VERSION = 7  # the first has the defaults


def one(rng, field, version):
    if field.of:
        return fields(rng, field.of.fields, version)
    if field.type == "bool":
        return rng.random() < 0.5
    if field.type == "float64":
        return rng.uniform(-1e9, 1e9)
    if field.type in wire.NUMBERS:
        form = wire.NUMBERS[field.type]
        return struct.unpack(form, rng.randbytes(struct.calcsize(form)))[0]
    if field.type == "uuid":
        return rng.randbytes(16).hex()
    data = rng.randbytes(rng.choice((0, 3, 70)))
    return data.hex() if field.type == "string" else data


def fields(rng, of, version):
    values = {}
    for field in of:
        if wire.schema.within(field.nullable, version) and rng.random() < 0.3:
            values[field.name] = None
        elif field.array:
            values[field.name] = [one(rng, field, version) for _ in range(rng.randrange(3))]
        else:
            values[field.name] = one(rng, field, version)
    return values


def samples(message):
    rng, found = random.Random(message.name), []
    for version in range(message.versions[0], message.versions[1] + 1):
        for number in range(SAMPLES_OF_VERSION):
            data = wire.encode(message, version, fields(rng, message.fields, version) if number else {})
            found.append(struct.pack(">hIi", version, 0, len(data)) + data)
    name = message.name.encode()
    return struct.pack(">h", len(name)) + name + struct.pack(">h", len(found)) + b"".join(found)


def main(golden, output):
    with lzma.open(golden) as packed, open(output, "wb") as out:
        out.write(packed.read())
        for api in wire.OWN.values():
            out.write(samples(api.request) + samples(api.response))


main(*sys.argv[1:])
