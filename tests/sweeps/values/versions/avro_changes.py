"""Random Avro schemas, and the changes that "Schema Resolution" in Avro's specification allows. Apache's Java library reads the data."""

import hashlib
import itertools
import json
import os
import pathlib

from lib import conda
from lib.case import ROOT

POM, SOURCE = pathlib.Path(ROOT, "tests/clients/schemas/pom.xml"), pathlib.Path(__file__).with_name("ReadAvro.java")
PROMOTIONS = {"int": ["long", "float", "double"], "long": ["float", "double"], "float": ["double"], "string": ["bytes"], "bytes": ["string"]}
DEFAULTS = {"null": None, "boolean": True, "int": 7, "long": 2**40, "float": 0.5, "double": 0.1, "string": "active", "bytes": "\u00ff", "fixed": "ab"}
PRIMITIVES = ["int", "long", "float", "double", "string", "bytes", "boolean"]


def kind_of(schema):
    return "union" if isinstance(schema, list) else schema["type"] if isinstance(schema, dict) else schema


def default_of(schema):
    kind = kind_of(schema)
    if kind == "union":
        return default_of(schema[0])
    if kind == "record":
        return {field["name"]: default_of(field["type"]) for field in schema["fields"]}
    if kind in ("array", "map"):
        return [default_of(schema["items"])] if kind == "array" else {"k": default_of(schema["values"])}
    return schema["symbols"][-1] if kind == "enum" else DEFAULTS[kind]


def places_in(holder, key):
    """Each type within holder[key], as its holder and its key there."""
    yield holder, key
    schema = holder[key]
    if isinstance(schema, list):
        inner = [(schema, i) for i in range(len(schema))]
    elif isinstance(schema, dict):
        inner = [(field, "type") for field in schema.get("fields", ())] + [(schema, name) for name in ("items", "values") if name in schema]
    else:
        inner = []
    for place in inner:
        yield from places_in(*place)


class Avro:
    kind = "AVRO"

    def __init__(self, rng):
        self.rng, self.numbers = rng, itertools.count()
        self.root = {"type": self.record(3, 6)}

    def text(self):
        """Defaults follow their types, which may have changed."""
        for holder, key in places_in(self.root, "type"):
            if key == "type" and "default" in holder:
                holder["default"] = default_of(holder["type"])
        return json.dumps(self.root["type"])

    def name(self, letter):
        return f"{letter}{next(self.numbers)}"

    def record(self, depth, count=3):
        fields = [{"name": self.name("f"), "type": self.type(depth - 1)} for _ in range(count)]
        return {"type": "record", "name": self.name("shop.R"), "fields": fields}

    def type(self, depth, may_be_union=True):
        kind = self.rng.choice(["primitive"] * 3 + ["enum", "fixed"] + ["record", "record", "array", "map", "union", "union"] * (depth > 0))
        if kind == "record":
            return self.record(depth)
        if kind in ("array", "map"):
            return {"type": kind, "items" if kind == "array" else "values": self.type(depth)}
        if kind == "enum":
            return {"type": kind, "name": self.name("shop.E"), "symbols": ["OTHER", "A", "B", "C"], "default": "OTHER"}
        if kind == "fixed":
            return {"type": kind, "name": self.name("shop.F"), "size": 2}
        if kind == "union" and may_be_union:
            return self.widened(self.widened([self.type(depth, False)]))
        return self.rng.choice(PRIMITIVES)

    def widened(self, union):
        branch = self.rng.choice(["null", "null", self.type(1, False)])
        is_new = kind_of(branch) in ("record", "enum", "fixed") or kind_of(branch) not in map(kind_of, union)
        return self.rng.sample(union + [branch] * is_new, len(union) + is_new)

    def rename(self, named, name):
        """It keeps all its aliases, so that it reads every earlier version."""
        named.update(aliases=[*named.get("aliases", ()), named["name"]], name=name)

    def change_record(self, record):
        fields, change = record["fields"], self.rng.choice(["add", "add", "remove", "rename", "reorder"])
        if change == "add":
            fields.insert(self.rng.randint(0, len(fields)), {"name": self.name("f"), "type": self.type(1), "default": None})
        elif change == "remove" and len(fields) > 2:
            fields.remove(self.rng.choice(fields))
        elif change == "rename":
            self.rename(self.rng.choice(fields), self.name("f"))
        else:
            self.rng.shuffle(fields)

    def change_type(self, holder, key):
        schema, is_branch = holder[key], isinstance(holder, list)
        kind = kind_of(schema)
        if kind in ("record", "enum", "fixed") and self.rng.random() < 0.15:
            self.rename(schema, self.name(self.rng.choice(["shop.N", "store.N"])))
        elif kind == "record":
            self.change_record(schema)
        elif kind == "enum":
            schema["symbols"] = self.rng.sample(["A", "B", "C", "D"], 2) + ["OTHER"]
        elif kind == "union":
            holder[key] = self.widened(schema)
        elif kind in PROMOTIONS and self.rng.random() < 0.7:
            wider = self.rng.choice(PROMOTIONS[kind])
            holder[key] = schema if is_branch and wider in holder else wider
        elif not is_branch:
            holder[key] = self.widened([schema])

    def evolve(self):
        """Inner types change first, since a change may replace what holds them."""
        for holder, key in reversed(list(places_in(self.root, "type"))):
            if self.rng.random() < (0.8 if kind_of(holder[key]) == "record" else 0.4):
                self.change_type(holder, key)

    @staticmethod
    def reader():
        """The command that story.py describes. The first call fetches and compiles it."""
        folder = os.path.join(conda.CACHE, "read-avro-" + hashlib.sha256(POM.read_bytes() + SOURCE.read_bytes()).hexdigest()[:12])
        conda.install_once(folder, ["mvn", "-q", "-B", "-f", str(POM), "dependency:copy-dependencies", f"-DoutputDirectory={folder}"],
                           ["javac", "-proc:none", "-cp", f"{folder}/*", "-d", folder, str(SOURCE)])  # fmt: skip
        return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", f"{folder}:{folder}/*", "ReadAvro"]
