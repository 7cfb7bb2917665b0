"""Random Protobuf schemas, and the changes that "Updating a Message Type" in the language guide allows. Google's library reads the data."""

import dataclasses
import itertools
import pathlib
import re

from lib import conda
from lib.case import ROOT

SCALARS = ["int32", "int64", "uint32", "sint32", "bool", "string", "bytes", "float", "double", "Kind"]
COMPATIBLE = {"int32": ["int64", "bool", "Kind"], "uint32": ["uint64"], "sint32": ["sint64"], "bool": ["int32", "Kind"], "Kind": ["int32"],
              "string": ["bytes"], "bytes": ["string"]}  # fmt: skip
MESSAGES = 5


@dataclasses.dataclass
class Field:
    """shape: "single", "optional", "repeated", "map" or "oneof"."""

    number: int
    name: str
    type: str
    shape: str

    def text(self):
        plain = f"{self.type} {self.name} = {self.number};"
        return {"single": plain, "map": f"map<string, {self.type}> {self.name} = {self.number};",
                "oneof": f"oneof choice{self.number} {{ {plain} }}"}.get(self.shape, f"{self.shape} {plain}")  # fmt: skip


class Protobuf:
    """The records are of M0. A message may hold itself, or any later one, also within an Any."""

    kind = "PROTOBUF"

    def __init__(self, rng):
        self.rng, self.numbers, self.constants = rng, itertools.count(1), ["NONE", "A", "B"]
        self.messages = [[self.field(index) for _ in range(4 if index else 8)] for index in range(MESSAGES)]

    def text(self):
        constants = " ".join(f"{name} = {number};" for number, name in enumerate(self.constants))
        messages = (f"message M{index} {{ {' '.join(map(Field.text, fields))} }}" for index, fields in enumerate(self.messages))
        return "\n".join(['syntax = "proto3"; import "google/protobuf/any.proto";', *messages, f"enum Kind {{ {constants} }}"])

    def field(self, index):
        number, message = next(self.numbers), f"M{self.rng.randrange(max(index, 1), MESSAGES)}"
        kind = self.rng.choice([message] * 6 + ["google.protobuf.Any"] * (index < 2) + SCALARS)
        return Field(number, f"f{number}", kind, self.rng.choice(["single", "single", "optional", "repeated", "map", "oneof"]))

    def change_field(self, fields, field):
        change = self.rng.choice(["rename", "rename", "swap names", "remove", "type", "type", "shape"])
        is_sized = field.type not in (*SCALARS, "uint64", "sint64") or field.type in ("string", "bytes")
        if change == "rename":
            field.name = f"g{next(self.numbers)}"
        elif change == "swap names":
            other = self.rng.choice(fields)
            field.name, other.name = other.name, field.name
        elif change == "remove" and field.shape not in ("oneof", "optional") and len(fields) > 3:
            fields.remove(field)
        elif change == "type":
            field.type = self.rng.choice(COMPATIBLE.get(field.type, [field.type]))
        elif change == "shape" and field.shape == "single":
            field.shape = self.rng.choice(["oneof", "optional", *["repeated"] * 2 * is_sized])
        elif change == "shape" and field.shape == "repeated" and field.type in ("string", "bytes"):
            field.shape = "single"

    def evolve(self):
        self.constants[self.rng.randrange(len(self.constants))] = f"K{next(self.numbers)}"
        self.constants.append(f"K{next(self.numbers)}")
        for index, fields in enumerate(self.messages):
            for field in [field for field in fields if self.rng.random() < 0.5]:
                self.change_field(fields, field)
            fields.insert(self.rng.randint(0, len(fields)), self.field(index))

    @staticmethod
    def reader():
        """The command that story.py describes."""
        pinned = re.search(r"grpcio-tools==\S+", pathlib.Path(ROOT, "tests/clients/requirements.txt").read_text(encoding="utf-8"))[0]
        return [conda.python_with(pinned), str(pathlib.Path(__file__).with_name("read_protobuf.py"))]
