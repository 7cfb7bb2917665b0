"""Random Protobuf schemas, changes to them, and data for them."""

import copy
import dataclasses
import struct

KEYS = "int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string".split()
SCALARS = [*KEYS, "bytes", "float", "double"]
WRAPPERS = [f"{name}Value" for name in "Double Float Int64 UInt64 Int32 UInt32 Bool String Bytes".split()]
WELL_KNOWN = [f"google.protobuf.{name}" for name in ["Timestamp", "Duration", "FieldMask", "Struct", "Value", "ListValue", "Any", *WRAPPERS]]
IMPORTS = "".join(f'import "google/protobuf/{name}.proto";\n' for name in "any duration field_mask struct timestamp wrappers".split())
DEFAULTS = {"string": r'"é\n\"" "x"', "bytes": r"'\0\xff'", "bool": "true", "float": "1.1", "double": "-inf", "sint64": "-0x10", "uint32": "017"}
FEATURES = {"string": "utf8_validation = NONE", "int32": "field_presence = IMPLICIT", "bool": "field_presence = LEGACY_REQUIRED"}


@dataclasses.dataclass
class Field:
    """label: "", optional, required, repeated, map, or the name of its oneof. extra: has what its syntax offers for its type."""

    name: str
    number: int
    type: str
    label: str
    key: str
    extra: bool


@dataclasses.dataclass
class File:
    """messages: fields by name; "M0.N" is nested. enums: numbers by name."""

    syntax: str
    package: str
    messages: dict
    enums: dict
    others: list

    def types(self):
        return [*SCALARS, *self.messages, *self.messages, *self.enums, *self.enums, *self.others]

    def labels(self):
        singular = {"proto2": ["optional", "optional", "required"], "proto3": ["", "", "optional"], "2023": [""]}
        return [*singular[self.syntax], "repeated", "map", "one_a", "one_b"]

    def field_text(self, f):
        label, options = "" if f.label.startswith("one_") else f.label, []
        if label == "required" and f.type in self.messages:
            label = "optional"  # a message that requires itself has no data
        if f.extra and label == "repeated" and f.type in SCALARS and f.type not in ("string", "bytes"):
            options += [{"proto2": "packed = true", "proto3": "packed = false", "2023": "features.repeated_field_encoding = EXPANDED"}[self.syntax]]
        elif f.extra and self.syntax == "proto2" and label == "optional" and f.type in DEFAULTS:
            options += [f"default = {DEFAULTS[f.type]}"]
        elif f.extra and self.syntax == "2023" and not f.label and f.type in (*FEATURES, *self.messages):
            options += [f"features.{FEATURES.get(f.type, 'message_encoding = DELIMITED')}"]
        elif f.extra and self.syntax == "proto2" and label != "map" and f.type in self.messages:
            return f"{label} group G{f.name} = {f.number} {{ optional {f.type} inner = 1; }}"
        elif f.extra:
            options += [f'json_name = "j {f.name}"', "deprecated = true"]
        kind = f"map<{f.key}, {f.type}>" if label == "map" else f"{label} {f.type}"
        return f"{kind} {f.name} = {f.number}{f' [{chr(44).join(options)}]' if options else ''};"

    def message_text(self, name):
        fields = self.messages[name]
        parts = [self.field_text(f) for f in fields if not f.label.startswith("one_")]
        for oneof in sorted({f.label for f in fields if f.label.startswith("one_")}):
            parts.insert(len(parts) // 2, f"oneof {oneof} {{ {' '.join(self.field_text(f) for f in fields if f.label == oneof)} }}")
        parts += [self.message_text(nested) for nested in self.messages if nested.rpartition(".")[0] == name]
        return f"message {name.rpartition('.')[2]} {{ // a comment\n  " + "\n  ".join(parts) + "\n  reserved 50, 60 to 70;\n}\n"

    def text(self):
        heading = f'{"edition" if self.syntax == "2023" else "syntax"} = "{self.syntax}";\n'
        heading += f"package {self.package};\n" if self.package else ""
        enums = [f"enum {name} {{ {' '.join(f'{name}_{i} = {n};' for i, n in enumerate(numbers))} }}\n" for name, numbers in self.enums.items()]
        messages = [self.message_text(name) for name in self.messages if "." not in name]
        return heading + (IMPORTS if self.others else "") + "".join(enums + messages)

    def first(self):
        return f"{self.package}.M0".lstrip(".")


def free_number(rng, fields):
    return rng.choice([n for n in (*range(1, 18), 2047, 2048, 536870911) if all(f.number != n for f in fields)])


def add_field(rng, file, fields):
    name = f"{rng.choice(['f', 'foo_bar', 'a_b_'])}{rng.randrange(10**9)}"
    fields.append(Field(name, free_number(rng, fields), rng.choice(file.types()), rng.choice(file.labels()), rng.choice(KEYS), rng.random() < 0.4))


def random_file(rng, others=()):
    names = ["M0", *rng.sample(["M1", "M2", "M0.N", "M0.O"], rng.randrange(4))]
    enums = {name: [0, *rng.sample([1, 2, -1, 2**31 - 1], rng.randrange(4))] for name in ("E0", "E1")}
    file = File(rng.choice(["proto2", "proto3", "2023"]), rng.choice(["", "p", "p.q"]), {name: [] for name in names}, enums, list(others))
    for name, fields in file.messages.items():
        for _ in range(rng.randrange(4, 12) if name == "M0" else rng.randrange(5)):
            add_field(rng, file, fields)
    return file


def changed(rng, original):
    """A copy with one or two changes."""
    file = copy.deepcopy(original)
    for _ in range(rng.randrange(1, 3)):
        fields = file.messages[rng.choice(["M0", *file.messages])]
        what = rng.choice(["add", "remove", "type", "type", "label", "label", "key", "extra", "number", "enum"]) if fields else "add"
        f = rng.choice(fields) if fields else None
        if what == "add":
            add_field(rng, file, fields)
        elif what == "remove":
            fields.remove(f)
        elif what == "enum":
            file.enums["E0"] = [0, *rng.sample([1, 2, -1, 7], 2)]
        else:
            choices = {"type": file.types(), "label": file.labels(), "key": KEYS, "extra": [not f.extra], "number": [free_number(rng, fields)]}
            setattr(f, what, rng.choice(choices[what]))
    return file


def random_scalar(rng, f, tame):
    if f.enum_type:
        return rng.choice([v.number for v in f.enum_type.values] + ([] if tame or f.enum_type.is_closed else [99]))
    if f.type == f.TYPE_STRING:
        return rng.choice(["", "a", 'é"\\\n\0', "😀" * 40])
    if f.type == f.TYPE_BYTES:
        return rng.choice([b"", b"abc"]) if tame else rng.randbytes(rng.choice([0, 1, 2, 3, 200]))
    if f.type == f.TYPE_BOOL:
        return rng.random() < 0.5
    if f.type in (f.TYPE_FLOAT, f.TYPE_DOUBLE):
        any_bits = struct.unpack(*(("f", rng.randbytes(4)) if f.type == f.TYPE_FLOAT else ("d", rng.randbytes(8))))[0]
        return rng.choice([0.0, 0.1, 1e20, float("-inf"), any_bits if any_bits == any_bits else float("nan")])  # noqa: PLR0124
    bits = 64 if f.cpp_type in (f.CPPTYPE_INT64, f.CPPTYPE_UINT64) else 32
    least = 0 if f.cpp_type in (f.CPPTYPE_UINT32, f.CPPTYPE_UINT64) else -(2 ** (bits - 1))
    return rng.choice([0, 1] if tame else [0, 1, least, least + 2**bits - 1, least + rng.getrandbits(bits)])


def fill_well_known(rng, m, make):
    name, nanos = m.DESCRIPTOR.name, rng.choice([0, 1, 5000, 20_000_000, 999_999_999])
    if name == "Timestamp":
        m.seconds, m.nanos = rng.choice([0, -62135596800, 253402300799, rng.randrange(-(10**10), 10**11)]), nanos
    elif name == "Duration":
        sign = rng.choice([-1, 1])
        m.seconds, m.nanos = sign * rng.choice([0, 3, 315576000000]), sign * nanos
    elif name == "FieldMask":
        m.paths.extend(rng.sample(["a", "foo_bar.b_c", "x.y"], rng.randrange(3)))
    elif name == "Struct":
        m.update({"a": None, "": [1.5, {"b": True}, [], "s"]})
    elif name == "ListValue":
        m.extend([None, {}, -3])
    elif name == "Value":
        setattr(m, *rng.choice([("null_value", 0), ("number_value", 0.0), ("string_value", "1"), ("bool_value", False)]))
    elif name == "Any" and rng.random() < 0.8:
        m.Pack(make(), deterministic=True)


def fill(rng, m, official, tame=False, depth=0):
    """Gives the message random values, and returns it. tame: only values that every compatible type can hold."""
    m.SetInParent()
    if m.DESCRIPTOR.full_name in WELL_KNOWN and m.DESCRIPTOR.name not in WRAPPERS:
        fill_well_known(rng, m, lambda: fill(rng, official.type(rng.choice([*WELL_KNOWN[:6], "google.protobuf.Int64Value"]))(), official))
        return m
    for f in m.DESCRIPTOR.fields:
        if not f.is_required and (rng.random() < 0.3 or (f.message_type and depth > 2)):
            continue
        value = getattr(m, f.name)
        for _ in range(rng.randrange(4) if f.is_repeated else 1):
            if f.message_type and f.message_type.GetOptions().map_entry:
                key, item = random_scalar(rng, f.message_type.fields[0], tame), f.message_type.fields[1]
                if item.message_type:
                    value[key].Clear()
                    fill(rng, value[key], official, tame, depth + 1)
                else:
                    value[key] = random_scalar(rng, item, tame)
            elif f.message_type:
                fill(rng, value.add() if f.is_repeated else value, official, tame, depth + 1)
            elif f.is_repeated:
                value.append(random_scalar(rng, f, tame))
            else:
                setattr(m, f.name, random_scalar(rng, f, tame))
    return m
