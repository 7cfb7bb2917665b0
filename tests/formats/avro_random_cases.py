"""Avro with random schemas, changes and data, against Apache's Python library: its bytes, its compatibility checker, and
its reader. AVRO_SEED and AVRO_ROUNDS give other and longer runs."""

import contextlib
import copy
import io
import json
import os
import random
import struct
import warnings

from formats.driver import Driver, Refused
from lib.case import case, check, equal, main

with contextlib.suppress(ImportError):  # listing the cases needs none of it
    import avro.compatibility
    import avro.errors
    import avro.io
    import avro.schema

PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
NAMED = ("record", "enum", "fixed")
ROUNDS = int(os.environ.get("AVRO_ROUNDS", 400))
with_library = case(needs=("python",), seconds=180)


class Type:
    """A node of a schema's graph. parts: a union's types, the one of an array or map, or those of a record's fields."""

    def __init__(self, kind, name=None, parts=()):
        self.kind, self.name, self.parts = kind, name or kind, list(parts)
        self.fields = []  # for each part of a record: its attributes, but for the type
        self.more = {}  # symbols, size, aliases, an enum's default

    def json(self, defined):
        if self.kind == "union":
            return [p.json(defined) for p in self.parts]
        if self.kind in PRIMITIVES or self.name in defined:
            return self.name
        if self.kind not in NAMED:
            return {"type": self.kind, "items" if self.kind == "array" else "values": self.parts[0].json(defined)}
        defined.add(self.name)
        fields = [{**f, "type": p.json(defined)} for f, p in zip(self.fields, self.parts)]
        return {"type": self.kind, "name": self.name, **self.more, **({"fields": fields} if self.kind == "record" else {})}

    def text(self):
        return json.dumps(self.json(set()))

    def all(self, found):
        if self not in found:
            found.append(self)
            for p in self.parts:
                p.all(found)
        return found


class Maker:
    def __init__(self, seed):
        self.random = random.Random(f"{os.environ.get('AVRO_SEED', '')}/{seed}")
        self.count, self.complete, self.open = 0, [], []

    def name(self, letter):
        self.count += 1
        return f"{letter}{self.count}"

    def type(self, depth=0, union=True):
        r = self.random
        kinds = ["record"] * 4 + ["enum", "fixed", "array", "map"] + ["union"] * 3 * union
        kind = r.choice(kinds if r.random() > depth / 4 else PRIMITIVES)
        if self.complete and r.random() < 0.1:
            return r.choice(self.complete)
        if kind in PRIMITIVES:
            return Type(kind)
        if kind == "union":  # a type refers to itself only where the value can end
            parts = [self.type(depth + 1, False) for _ in range(r.randint(1, 3))]
            parts = [Type("null"), r.choice(self.open), *parts] if self.open and r.random() < 0.3 else parts
            return Type(kind, parts={p.name: p for p in parts}.values())
        if kind not in NAMED:
            return Type(kind, parts=[self.type(depth + 1)])
        t = Type(kind, f"{r.choice(['a', 'b.c'])}.{self.name('T')}")
        t.more = {"enum": {"symbols": r.sample("ABCDE", r.randint(1, 4))}, "fixed": {"size": r.randint(1, 4)}}.get(kind, {})
        if kind == "record":
            self.open.append(t)
            for _ in range(r.randint(0, 4)):
                t.parts.append(self.type(depth + 1))
                t.fields.append({"name": self.name("f")})
            self.open.pop()
        self.complete.append(t)
        return t

    def value(self, t, depth=0):
        """As the library takes it, as the specification's JSON, and as JSON_PLAIN."""
        r = self.random
        if t.kind == "union":
            branch = t.parts[0] if depth > 5 else r.choice(t.parts)
            datum, standard, plain = self.value(branch, depth)
            return (t.parts.index(branch), datum), None if branch.kind == "null" else {branch.name: standard}, plain
        if t.parts or t.kind == "record":
            count = len(t.parts) if t.kind == "record" else r.choice([0, 1, 3]) * (depth < 5)
            values = [self.value(t.parts[i % len(t.parts)], depth + 1) for i in range(count)]
            if t.kind == "array":
                return tuple([v[k] for v in values] for k in range(3))
            keys = [f["name"] for f in t.fields] if t.kind == "record" else [f"{self.string()}{i}" for i in range(count)]
            return tuple({key: v[k] for key, v in zip(keys, values)} for k in range(3))
        if t.kind in ("bytes", "fixed"):
            raw = r.randbytes(t.more.get("size", r.randint(0, 9)))
            return raw, raw.decode("latin-1"), raw.decode("latin-1")
        return (self.scalar(t),) * 3

    def string(self):
        return "".join(self.random.choices('abc "\\\n\0é€😀' if self.random.random() < 0.5 else "abc", k=self.random.randint(0, 20)))

    def scalar(self, t):
        r = self.random
        if t.kind in ("int", "long"):
            bits = r.randint(0, 31 if t.kind == "int" else 63)
            return r.choice([r.randint(-(2**bits), 2**bits - 1), -(2**bits), 2**bits - 1])
        if t.kind in ("float", "double"):
            code = "<f" if t.kind == "float" else "<d"
            x = struct.unpack(code, r.randbytes(struct.calcsize(code)))[0]
            return x if x - x == 0 else 0.5
        return {"null": None, "boolean": r.random() < 0.5, "string": self.string(), "enum": r.choice(t.more.get("symbols", "A"))}[t.kind]

    def change(self, root):
        """One change, which a reader may or may not get away with."""
        r = self.random
        t = r.choice(root.all([]))
        at = r.randrange(len(t.parts)) if t.parts else None
        what = r.choice(["name", "part", "part", "grow", "shrink", "order", "alias"])
        if what == "name" and t.kind in NAMED:
            old, t.name = t.name, r.choice([f"z.{t.name.split('.')[-1]}", f"a.{self.name('T')}"])
            t.more.update({"aliases": [old]} if r.random() < 0.6 else {})
        elif t.kind == "enum":
            t.more["symbols"] = r.sample("ABCDE", r.randint(1, 5))
            t.more.pop("default", None)
            t.more.update({"default": t.more["symbols"][0]} if r.random() < 0.3 else {})
        elif t.kind == "fixed":
            t.more["size"] = r.randint(1, 4)
        elif what == "grow" and t.kind in ("record", "union"):
            t.parts.append(Type(r.choice(PRIMITIVES)))
            default = {"default": self.value(t.parts[-1])[1]} if r.random() < 0.7 else {}
            t.fields += [{"name": self.name("f"), **default}] * (t.kind == "record")
        elif at is None:
            return
        elif what == "shrink" and (t.kind == "record" or (t.kind == "union" and at)):
            del t.parts[at], t.fields[at : at + 1]
        elif what == "order" and t.kind == "record":
            t.parts.reverse()
            t.fields.reverse()
        elif what == "alias" and t.kind == "record":
            t.fields[at].update(name=self.name("f"), aliases=[t.fields[at]["name"]])
        else:
            old = t.parts[at]
            wider = [Type("union", parts=[Type("null"), old])] * ("union" not in (t.kind, old.kind) and old.kind != "null")
            t.parts[at] = r.choice([Type(r.choice(PRIMITIVES[2:])), *wider])
            for f in t.fields[at : at + 1]:
                f.pop("default", None)
        if t.kind == "union":
            t.parts = list({p.name: p for p in t.parts}.values())


def library_bytes(schema, datum):
    """The library's own choice of a union's branch is replaced by the one that was drawn."""

    class Writer(avro.io.DatumWriter):
        def write_union(self, writers_schema, datum, encoder):
            encoder.write_long(datum[0])
            self.write_data(writers_schema.schemas[datum[0]], datum[1], encoder)

    out = io.BytesIO()
    Writer(schema).write_data(schema, datum, avro.io.BinaryEncoder(out))
    return out.getvalue()


def library_read(writer, reader, data):
    source = io.BytesIO(data)
    value = avro.io.DatumReader(writer, reader).read(avro.io.BinaryDecoder(source))
    equal(source.tell(), len(data), "bytes read")
    return value


def same(got, wanted):
    """A float is printed with the digits that a float needs."""
    if isinstance(wanted, float):
        return got == wanted or (abs(got) < 3.5e38 and struct.unpack("f", struct.pack("f", got))[0] == wanted)
    if isinstance(wanted, dict):
        return list(got) == list(wanted) and all(same(got[k], v) for k, v in wanted.items())
    if isinstance(wanted, list):
        return len(got) == len(wanted) and all(map(same, got, wanted))
    return got == wanted and type(got) is type(wanted)


@with_library
def data():
    """Our bytes and JSON are the library's, and what we accept of damaged bytes, it can read."""
    accepted = refused = 0
    with Driver() as d:
        for seed in range(ROUNDS):
            m = Maker(seed)
            root = m.type()
            ours, theirs = d.parse("AVRO", root.text()), avro.schema.parse(root.text())
            for form in ("canonical", "normalized"):
                equal(avro.schema.parse(ours.print(form)).canonical_form, theirs.canonical_form, f"{form} of {root.text()}")
            for _ in range(3):
                datum, standard, plain = m.value(root)
                binary, about = library_bytes(theirs, datum), f"{standard} as {root.text()}"
                equal(ours.encode(json.dumps(standard)), binary, about)
                shown = ours.decode(binary)
                check(same(json.loads(shown), standard), f"{shown} for {about}")
                equal(ours.encode(shown), binary, f"{shown} taken back")
                shown = ours.decode(binary, plain=True)
                check(same(json.loads(shown), plain), f"{shown} for {about}")
                library_read(theirs, theirs, ours.encode(shown, plain=True))
                damaged = bytearray(binary)
                at = m.random.randint(0, len(binary))
                damaged[at : at + m.random.randint(0, 1)] = m.random.randbytes(m.random.randint(0, 1))
                try:
                    ours.check(damaged)
                except Refused:
                    refused += 1
                else:
                    accepted += 1
                    library_read(theirs, theirs, bytes(damaged))
    check(min(accepted, refused) > ROUNDS // 2, f"{accepted} accepted and {refused} refused")


def without_aliases(reader, writer):
    """The library's reader knows no aliases, and wants whole names to match. The specification lets a reader rewrite the
    writer's schema instead, which this does. The data stays as it is."""
    types = reader.all([])
    by_alias = {a: t.name for t in types for a in t.more.get("aliases", [])}
    by_short = {t.name.split(".")[-1]: t.name for t in types}
    by_name = {t.name: t for t in types}
    for t in writer.all([]):
        if t.kind in NAMED and t.name not in by_name:
            t.name = by_alias.get(t.name) or by_short.get(t.name.split(".")[-1], t.name)
        renamed = {a: f["name"] for f in by_name.get(t.name, t).fields for a in f.get("aliases", [])}
        for f in t.fields:
            f["name"] = renamed.get(f["name"], f["name"])


def read_by_specification(writer, reader, data):
    """With the rules that the library's reader lacks: strings as bytes and the reverse, items of another type, a
    union read by one of its types, and an enum's default."""
    texts = {"bytes", "string"}

    class Reader(avro.io.DatumReader):
        def read_data(self, writers_schema, readers_schema, decoder):
            if writers_schema.type == "union":
                return self.read_union(writers_schema, readers_schema, decoder)
            branches = readers_schema.schemas if readers_schema.type == "union" else [readers_schema]
            if writers_schema.type in texts and any(b.type in texts for b in branches):
                return decoder.read_bytes()
            for b in branches:
                if b.type == writers_schema.type and b.type in ("array", "map"):
                    return getattr(self, f"read_{b.type}")(writers_schema, b, decoder)
            return super().read_data(writers_schema, readers_schema, decoder)

        def read_enum(self, writers_schema, readers_schema, decoder):
            symbol = super().read_enum(writers_schema, writers_schema, decoder)
            if symbol in readers_schema.symbols or "default" in readers_schema.props:
                return symbol
            raise avro.errors.SchemaResolutionException(f"no symbol {symbol}", writers_schema, readers_schema)

    source = io.BytesIO(data)
    Reader(writer, reader).read(avro.io.BinaryDecoder(source))
    equal(source.tell(), len(data), "bytes read")


@with_library
def compatibility():
    """We agree with the library's checker, and its reader reads whatever we call compatible."""
    warnings.simplefilter("ignore")
    verdicts, rules = [0, 0], set()
    with Driver() as d:
        for seed in range(2 * ROUNDS):
            m = Maker(seed)
            old = Type("record", "a.Top", [m.type(1), m.type(1)])
            old.fields = [{"name": "x"}, {"name": "y"}]
            new = copy.deepcopy(old)
            while new.text() == old.text() or m.random.random() < 0.4:
                m.change(new)
            for reader, writer in ((new, old), (old, new)):
                about = f"seed {seed}: {reader.text()} reads {writer.text()}"
                conflicts = d.parse("AVRO", reader.text()).conflicts(d.parse("AVRO", writer.text()))
                theirs = avro.schema.parse(reader.text())
                result = avro.compatibility.ReaderWriterCompatibilityChecker().get_compatibility(theirs, avro.schema.parse(writer.text()))
                wanted = {kind.name.upper() for kind in result.incompatibilities}
                got = {c.rule for c in conflicts}
                check(bool(got) == bool(wanted), f"{conflicts}, but the library says {wanted}; {about}")
                check(got == wanted or "MISSING_UNION_BRANCH" in got & wanted, f"{got}, not {wanted}; {about}")
                verdicts[bool(got)] += 1
                rules |= got
                if not conflicts:
                    renamed = copy.deepcopy(writer)
                    without_aliases(reader, renamed)
                    written = avro.schema.parse(renamed.text())
                    for _ in range(4):
                        try:
                            read_by_specification(written, theirs, library_bytes(written, m.value(renamed)[0]))
                        except avro.errors.AvroException as e:
                            check(False, f"{str(e)[:200]}; {about}")
    check(min(verdicts) > ROUNDS and len(rules) == 6, f"{verdicts} compatible and not, by the rules {rules}")


main()
