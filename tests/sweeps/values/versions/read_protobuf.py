"""Writes random messages with each schema, and reads them with the last one. story.py describes the arguments and the output."""

import json
import os
import random
import sys

sys.path[0] = os.path.normpath(os.path.join(os.path.dirname(__file__), "../../.."))
from formats.protoc import Official  # noqa: E402

ANY, PACKED = "google.protobuf.Any", "M4"

# By the types' numbers in descriptor.proto. No value is a default, whose presence a change of the schema may alter.
VALUES = {1: [0.1, 1e20], 2: [0.1, -2.5], 3: [5, -(2**60)], 4: [2**40], 5: [1, 2, 9], 8: [True], 9: ["tea", "crème"], 12: ["crème".encode()],
          13: [2**32 - 1], 14: [1, 2], 17: [-3], 18: [-(2**40)]}  # fmt: skip
MARKS = {1: "$double", 2: "$float"}


def is_map(field):
    return bool(field.message_type) and field.message_type.GetOptions().map_entry


def item_of(field):
    return field.message_type.fields_by_name["value"] if is_map(field) else field


def fill(message, schema, rng, depth):
    message.SetInParent()
    if message.DESCRIPTOR.full_name == ANY:
        message.Pack(fill(schema.type(PACKED)(), schema, rng, depth - 1))
        return message

    for field in message.DESCRIPTOR.fields:
        item, held = item_of(field), getattr(message, field.name)
        if (item.message_type and depth <= 0) or ((field.is_repeated or field.has_presence) and rng.random() < 0.3):
            continue
        for key in ("a", "b")[: 1 + field.is_repeated]:
            if item.message_type:
                fill(held[key] if is_map(field) else held.add() if field.is_repeated else held, schema, rng, depth - 1)
            elif is_map(field):
                held[key] = rng.choice(VALUES[item.type])
            elif field.is_repeated:
                held.append(rng.choice(VALUES[item.type]))
            else:
                setattr(message, field.name, rng.choice(VALUES[item.type]))
    return message


def plain_value(field, value, schema):
    if field.message_type:
        return plain(value, schema)
    if field.enum_type and value in field.enum_type.values_by_number:
        return field.enum_type.values_by_number[value].name
    if isinstance(value, bytes):
        return {"$bytes": value.decode("latin-1")}
    return {MARKS[field.type]: value} if field.type in MARKS else value


def plain(message, schema):
    if message.DESCRIPTOR.full_name == ANY:
        return {"@type": message.type_url, **plain(schema.type(PACKED).FromString(message.value), schema)}

    shown = {}
    for field in message.DESCRIPTOR.fields:
        value = getattr(message, field.name)
        if is_map(field):
            shown[field.name] = {key: plain_value(item_of(field), value[key], schema) for key in value}
        elif field.is_repeated:
            shown[field.name] = [plain_value(field, item, schema) for item in value]
        elif not field.has_presence or message.HasField(field.name):
            shown[field.name] = plain_value(field, value, schema)
    return shown


def main():
    rng, schemas = random.Random(sys.argv[1]), [Official(text) for text in sys.argv[3:]]
    for version, writer in enumerate(schemas):
        for _ in range(int(sys.argv[2])):
            data = fill(writer.type("M0")(), writer, rng, 3).SerializeToString()
            print(json.dumps([version, data.hex(), plain(schemas[-1].type("M0").FromString(data), schemas[-1])]))


if __name__ == "__main__":
    main()
