#!/usr/bin/env python3
"""Protobuf by example: the printed forms, imports, options, what is refused, compatibility, data, and limits."""

import base64
import json
import os
import re
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from formats.driver import Driver, Refused, refusal
from formats.protoc import MAIN, Official, compile_files, in_base64
from lib.case import ROOT, case, check, equal, main

P2, P3 = 'syntax = "proto2";', 'syntax = "proto3";'

OPTIONS = """syntax = "proto2"; package opt; import "google/protobuf/descriptor.proto";
message Rule {
  optional int32 min = 1; repeated string tags = 2; optional Rule inner = 3; optional double ratio = 4; optional Level level = 5;
  map<string, int32> limits = 6; repeated Rule any = 7; optional bytes salt = 8; extensions 100 to max;
}
enum Level { LOW = 1; HIGH = 2; }
extend Rule { optional sint64 more = 100; }
extend google.protobuf.FieldOptions { optional Rule rule = 5000; repeated int32 codes = 5001 [packed = true]; }
extend google.protobuf.MessageOptions { optional string owner = 5000; }
extend google.protobuf.MethodOptions { optional bool cached = 5000; }
extend google.protobuf.OneofOptions { optional bool needed = 5000; }
extend google.protobuf.EnumValueOptions { optional string label = 5000; }
"""

EVERYTHING = r"""
syntax = "proto2";
package shop.v1;
import public "google/protobuf/timestamp.proto";
import "options.proto";
option optimize_for = CODE_SIZE;
option java_package = "com." 'example';
service Shop {
  option deprecated = true;
  rpc Watch (stream Order) returns (stream .shop.v1.Order.Line) { option (opt.cached) = true; }
  rpc Get (Order) returns (v1.Order);
}
message Order {
  option (opt.owner) = "caf\u00e9 \ud83d\ude00\x07";
  enum State { option allow_alias = true; NEW = 1; OPEN = 1 [(opt.label) = "o"]; GONE = -0x2; reserved 5 to max, -9; reserved "OLD"; }
  message Line { required float price = 1 [default = 1e-1]; optional State state = 2 [default = OPEN]; }
  optional int64 id = 1 [(opt.rule).min = -1, (opt.rule).inner.ratio = 5e-1, (opt.codes) = 2, (opt.codes) = 1, default = 010];
  repeated Line lines = 2 [json_name = "rows", (opt.rule) = {
    tags: ["a", "b"] level: HIGH; any { min: 1 } any: < salt: "\377" >, [opt.more]: -3 limits { key: "k" value: 1 }
  }];
  oneof payment { option (opt.needed) = true; string card = 3; group Cash = 4 { optional bytes note = 1 [default = "\0'"]; } }
  map<sint32, google.protobuf.Timestamp> _seen_at = 5;
  reserved 9, 20 to 29; reserved "gone", "lost";
  extensions 100 to 199, 1000 to max;
  extend Order { optional Line best = 1000; };
}
extend Order { optional string note = 100; repeated group Mark = 101 { optional int32 x = 1; } }
"""

EDITION = """edition = "2024"; package e; option features.field_presence = IMPLICIT;
export message A { local enum E { option features.enum_type = CLOSED; X = 1; } reserved old; reserved 7;
  E e = 1 [features.field_presence = EXPLICIT]; A a = 2 [features = { message_encoding: DELIMITED }]; int32 n = 3; }"""

OPTIONALS = P3 + "message A { optional int32 a = 1; optional int32 _b = 2; oneof _a { int32 c = 3; } optional A message = 4; }"


def parse(driver, text, **references):
    return driver.parse("PROTOBUF", text, {f"{name}.proto": schema for name, schema in references.items()})


@case(needs=())
def canonical_and_normalized_text():
    text = """// goes
    syntax = 'proto3'; import "google/protobuf/empty.proto"; import "confluent/meta.proto"; package p; option java_package = "j";
    enum E { B = 0; C = 2; A = 1; }
    message M { message N { int32 x = 1; enum F { Z = 0; } } oneof o { N b = 4; E a = 3; } /* goes */ reserved "z", "y"; reserved 9, 7 to 8;
      map<string,N> m = 2 [deprecated=true]; optional string s = 1 [json_name="t",
        (confluent.field_meta).doc = "it's", (confluent.field_meta).tags = "PII"]; }
    message Empty {} service S { rpc Do(M) returns (stream google.protobuf.Empty) {} }"""
    canonical = """syntax = "proto3";
package p;

import "google/protobuf/empty.proto";
import "confluent/meta.proto";

option java_package = "j";

message M {
  reserved "z", "y";
  reserved 9, 7 to 8;

  map<string, N> m = 2 [deprecated = true];
  optional string s = 1 [
    (confluent.field_meta).doc = "it\\'s",
    (confluent.field_meta).tags = "PII",
    json_name = "t"
  ];

  oneof o {
    N b = 4;
    E a = 3;
  }

  message N {
    int32 x = 1;
\x20\x20
    enum F {
      Z = 0;
    }
  }
}
message Empty {}
enum E {
  B = 0;
  C = 2;
  A = 1;
}

service S {
  rpc Do (M) returns (stream google.protobuf.Empty);
}
"""
    normalized_fields = """
  reserved 7 to 8;
  reserved 9;
  reserved "y";
  reserved "z";

  optional string s = 1 [
    (confluent.field_meta) = {
      doc: "it\\'s",
      tags: "PII"
    },
    json_name = "t"
  ];
  map<string, .p.M.N> m = 2 [deprecated = true];

  oneof o {
    .p.E a = 3;
    .p.M.N b = 4;
  }
"""
    with Driver() as driver:
        schema = parse(driver, text)
        equal(schema.print(), canonical, "the canonical text")
        equal(schema.print("resolved"), canonical, "the resolved text")
        for part in (normalized_fields, 'meta.proto";\nimport "google', "B = 0;\n  A = 1;\n  C = 2;"):
            check(part in schema.print("normalized"), f"{part} is not in {schema.print('normalized')}")
        one, other = (parse(driver, P3 + f"message A {{ {fields} }}") for fields in ("int32 a = 1; A b = 2;", "A b = 2; int32 a = 1;"))
        equal(one.print("normalized"), other.print("normalized"), "fields in another order, normalized")
        check(one.print("meaning") != other.print("meaning"), "without normalizing, the order of fields makes another schema")


@case(needs=("python",))
def every_construct_is_read_as_protoc_reads_it():
    with Driver() as driver:
        options = parse(driver, OPTIONS)
        for text in (OPTIONS, EVERYTHING, EDITION, OPTIONALS):
            official = Official(text, {"options.proto": OPTIONS})
            ours = parse(driver, text, options=options)
            theirs = parse(driver, in_base64(official.descriptor), options=options)
            for schema in (ours, theirs):
                equal(official.comparable(schema.print("serialized")), official.comparable(in_base64(official.descriptor)), "the descriptor")
                for form in ("canonical", "serialized"):
                    again = parse(driver, schema.print(form), options=options)
                    equal(again.print("meaning"), ours.print("meaning"), f"the meaning of the {form} form")
            for form in ("canonical", "normalized"):
                compiled = Official(ours.print(form), {"options.proto": OPTIONS}).descriptor
                equal(parse(driver, in_base64(compiled), options=options).print("normalized"), ours.print("normalized"), f"{form}, by protoc")


@case(needs=("python",))
def built_in_files_are_the_official_ones():
    """Clients may also register them, so the official descriptors must parse, too."""
    with open(os.path.join(ROOT, "src", "data", "formats", "protobuf", "builtin.c"), encoding="utf-8") as f:
        paths = re.findall(r'"(google/[\w/]+\.proto)\\0"', f.read())
    check(len(paths) > 25, f"too few paths: {paths}")
    imports = "".join(f'import "{path}";' for path in paths)
    official = Official(P2 + imports)
    with Driver() as driver:
        registered = {}
        for file in official.files[:-1]:
            registered[file.name] = driver.parse("PROTOBUF", in_base64(file), {name: registered[name] for name in file.dependency})
            stored = driver.parse("PROTOBUF", registered[file.name].print(), registered)
            equal(stored.print("meaning"), registered[file.name].print("meaning"), file.name)
        # Each message and enum becomes a field of one schema, with the built-in files and with the official ones.
        names = [f"{file.package}.{kind.name}" for file in official.files for kind in (*file.message_type, *file.enum_type)]
        text = P2 + imports + f"message All {{ {' '.join(f'optional {name} f{i} = {i};' for i, name in enumerate(names, 1))} }}"
        ours, theirs = driver.parse("PROTOBUF", text), driver.parse("PROTOBUF", text, registered)
        equal(theirs.conflicts(ours), [], "what the built-in files have and the official ones lack")
        for i, name in enumerate(names, 1):
            if name.startswith("google.type.") or "descriptor" not in official.pool.FindFileContainingSymbol(name).name:
                for value in ("{}", "1"):
                    outcomes = [outcome(s, f'{{"f{i}":{value}}}') for s in (ours, theirs)]
                    equal(*outcomes, f"the fields of {name}")
        # Real descriptors as data.
        number = names.index("google.protobuf.FileDescriptorProto") + 1
        for file in official.files:
            if "descriptor" not in file.name:  # that one grows with every release
                data = theirs.encode(json.dumps({f"f{number}": as_dict(file)}))
                equal(ours.decode(data), theirs.decode(data), f"the descriptor of {file.name}")


def as_dict(message):
    from google.protobuf import json_format

    return json_format.MessageToDict(message)


def outcome(schema, text):
    try:
        return json.loads(schema.decode(schema.encode(text)))
    except Refused as e:
        return e.why


@case(needs=())
def imports_come_from_references():
    with Driver() as driver:
        below = parse(driver, P3 + "package l0; message M { int32 n = 1; }")
        for level in range(1, 8):
            text = P3 + f'package l{level}; import "below{level}.proto"; message M {{ l{level - 1}.M m = 1; }}'
            below = parse(driver, text, **{f"below{level}": below})
        text = '{"m":' * 7 + '{"n":5}' + "}" * 7
        equal(below.decode(below.encode(text)), text, "data through seven imports")
        base = parse(driver, P3 + "message Base {}")
        user = P3 + 'import "middle.proto"; message User { Base b = 1; }'
        parse(driver, user, middle=parse(driver, P3 + 'import public "base.proto";', base=base))
        private = parse(driver, P3 + 'import "base.proto";', base=base)
        check('"Base" is not defined' in refusal(parse, driver, user, middle=private).why, "a private import is hidden")
        parse(driver, user + 'import "base.proto";', middle=private)
        check('the import "middle.proto" is missing' in refusal(parse, driver, user, other=base).why, "a missing import is named")
        # A reference goes before a built-in file, and what it declares is not taken for the well-known type.
        own = driver.parse("PROTOBUF", P3 + "package google.protobuf; message Timestamp { string text = 1; }")
        text = P3 + 'import "google/protobuf/timestamp.proto"; message A { google.protobuf.Timestamp t = 1; }'
        schema = driver.parse("PROTOBUF", text, {"google/protobuf/timestamp.proto": own})
        equal(schema.decode(b"\x0a\x03\x0a\x01x"), '{"t":{"text":"x"}}', "a Timestamp of one's own")
        parse(driver, P3 + 'import "confluent/type/decimal.proto"; message A { confluent.type.Decimal d = 1; }')
        unknown = parse(driver, P3 + "message A { int32 a = 1 [(no.such).thing = { a: [1, 2] }]; }")
        check("(no.such).thing = {" in unknown.print(), "an option that no import explains stays in the text")


INVALID = [
    ("message A { int32 a = 1; }", "line 1, column 13: expected 'optional', 'required' or 'repeated'"),
    ('syntax = "proto4";', "the syntax must be"),
    ('{"type":"string"}', "found '{'"),
    (P3 + "message A {\n int32 a = 1 }", "line 2, column 14: expected ';', found '}'"),
    (P3 + "message A {", "expected '}', found the end"),
    (P3 + "/* message A {}", "the comment never ends"),
    (P3 + 'option java_package = "a\\q";', "invalid escape"),
    (P3 + "option java_package = 5;", "needs a value of the type string"),
    (P3 + "package a; package b;", "found 'package'"),
    (P3 + "message A { B b = 1; }", "in 'A.b': \"B\" is not defined"),
    (P3 + "message A {} enum A { X = 0; }", "'A' is defined twice"),
    (P3 + "message A {} message A {} message B {}", "'A' is defined twice"),
    (P3 + "message A { int32 a = 1; int32 b = 1; }", "both have the number 1"),
    (P3 + "message A { int32 a = 1; oneof a { int32 b = 2; } }", "'a' is used twice"),
    (P3 + "message A { int32 a = 0; }", "a field number from 1 to 536870911"),
    (P3 + "message A { int32 a = 536870912; }", "a field number from 1 to 536870911"),
    (P3 + "message A { int32 a = 19000; }", "from 19000 to 19999"),
    (P3 + "message A { reserved 1 to 5; int32 a = 3; }", "the number 3, which is reserved"),
    (P3 + 'message A { reserved "a"; int32 a = 3; }', "the name 'a' is reserved"),
    (P3 + "message A { reserved 1 to 5, 5; }", "in two ranges"),
    (P3 + "message A { required int32 a = 1; }", "only proto2"),
    (P3 + "message A { int32 a = 1 [default = 1]; }", "cannot have a default"),
    (P3 + "message A { repeated string a = 1 [packed = true]; }", "cannot be packed"),
    (P3 + "message A { map<float, A> a = 1; }", "the key of the map"),
    (P3 + "message A { repeated map<int32, A> a = 1; }", "a map cannot"),
    (P3 + "message A { oneof o { repeated A a = 1; } }", "is in a oneof"),
    (P3 + "message A { oneof o {} }", "has no fields"),
    (P3 + "message A { extensions 1; }", "proto3 does not allow"),
    (P3 + "enum E {}", "has no constants"),
    (P3 + "enum E { X = 0; Y = 0; }", "allow_alias"),
    (P3 + "enum E { X = 0; } service S { rpc F(E) returns (E); }", "not a message"),
    (P2 + "message A { optional uint32 a = 1 [default = -1]; }", "does not fit its type"),
    (P2 + "message A { extensions 5; } extend A { optional int32 b = 6; }", "outside the `extensions`"),
    (P2 + "message A { extensions 5; } extend A { optional int32 b = 5; optional int32 c = 5; }", "same number as another extension"),
]


@case(needs=("python",))
def what_protoc_refuses_is_refused_with_the_place():
    with Driver() as driver:
        for text, why in INVALID:
            equal(compile_files({MAIN: text}), None, f"protoc's verdict on {text}")
            got = refusal(parse, driver, text)
            check(got.error == "MALFORMED" and why in got.why, f"{text}: {got}")
        # A name in a descriptor must not smuggle declarations into the stored text.
        descriptor = Official(P3 + "message A {}").descriptor
        descriptor.message_type[0].name = "A {} message B"
        check("not a valid name" in refusal(parse, driver, in_base64(descriptor)).why, "a name with blanks")
        check("FileDescriptorProto" in refusal(parse, driver, base64.b64encode(b"\x0a\x7fcut")).why, "a descriptor that is cut short")
        # Another registry may have accepted more.
        driver.parse("PROTOBUF", P3 + "message A { reserved 1; google.type.Date a = 1; }", stored=True)


# The fields of the old and of the new message, and the conflict when the new one reads, and when the old one does.
CHANGES = [
    (P3, "int32 a = 1;", "int32 renamed = 1; string b = 2;", None, None),
    (P3, "int32 a = 1;", "int32 a = 2;", None, None),
    (P3, "int32 a = 1; bool b = 2; sint32 c = 3;", "uint64 a = 1; E b = 2; sint64 c = 3;", None, None),
    (P3, "string a = 1; fixed32 b = 2; fixed64 c = 3;", "bytes a = 1; sfixed32 b = 2; sfixed64 c = 3;", None, None),
    (P3, "int32 a = 1; string b = 2; M c = 3;", "repeated int32 a = 1; repeated string b = 2; repeated M c = 3;", None, None),
    (P3, "int32 a = 1;", "oneof o { int32 a = 1; string b = 2; }", None, "ONEOF_FIELD_REMOVED #/M/o/2"),
    (P3, "oneof o { int32 a = 1; }", "", None, None),
    (P3, "map<int32, M> a = 1;", "map<int64, M> renamed = 1;", None, None),
    (P3, "int32 a = 1;", "sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED #/M/1", "FIELD_SCALAR_KIND_CHANGED #/M/1"),
    (P3, "float a = 1;", "double a = 1;", "FIELD_SCALAR_KIND_CHANGED #/M/1", "FIELD_SCALAR_KIND_CHANGED #/M/1"),
    (P3, "map<int32, M> a = 1;", "map<string, M> a = 1;", "FIELD_SCALAR_KIND_CHANGED #/M/1", "FIELD_SCALAR_KIND_CHANGED #/M/1"),
    (P3, "bytes a = 1;", "M a = 1;", "FIELD_KIND_CHANGED #/M/1", "FIELD_KIND_CHANGED #/M/1"),
    (P3, "M a = 1; message N {}", "N a = 1; message N {}", "FIELD_NAMED_TYPE_CHANGED #/M/1", "FIELD_NAMED_TYPE_CHANGED #/M/1"),
    (P3, "message N {}", "", "MESSAGE_REMOVED #/M/N", None),
    (P3, "int32 a = 1; int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }", "MULTIPLE_FIELDS_MOVED_TO_ONEOF #/M/o", None),
    (P3, "int32 a = 1; oneof o { int32 b = 2; }", "oneof o { int32 a = 1; int32 b = 2; }", "FIELD_MOVED_TO_EXISTING_ONEOF #/M/o", None),
    (P3, "oneof o { int32 a = 1; int32 b = 2; }", "oneof o { int32 a = 1; }", "ONEOF_FIELD_REMOVED #/M/o/2", None),
    (P2, "", "required int32 a = 1;", "REQUIRED_FIELD_ADDED #/M/1", "REQUIRED_FIELD_REMOVED #/M/1"),
    (P2, "optional string a = 1;", "required string a = 1;", "REQUIRED_FIELD_ADDED #/M/1", None),
    (P2, "optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED #/M/1", "FIELD_NUMERIC_LABEL_CHANGED #/M/1"),
    (P2, "required F a = 1; enum F { A = 1; B = 2; }", "required F a = 1; enum F { A = 1; }", "ENUM_CONST_REMOVED #/M/1", None),
    (P2, "optional G g = 1; message G {}", "optional group G = 1 {}", "FIELD_KIND_CHANGED #/M/1", "FIELD_KIND_CHANGED #/M/1"),
    (P2, "extensions 1; extend M { optional bool x = 1; }", "optional float x = 1;", *["FIELD_SCALAR_KIND_CHANGED #/M/1"] * 2),
]


def conflicts(reader, writer):
    return " ".join(f"{c.rule} {c.path}" for c in reader.conflicts(writer)) or None


@case(needs=())
def compatibility_has_the_verdicts_of_the_original():
    with Driver() as driver:
        for syntax, before, after, backward, forward in CHANGES:
            old, new = (parse(driver, f"{syntax} package p; message M {{ {fields} }} enum E {{ X = 0; }}") for fields in (before, after))
            equal((conflicts(new, old), conflicts(old, new)), (backward, forward), f"from {before} to {after}")
        old, new = (parse(driver, f"{P3} package {name}; message M {{}}") for name in "ab")
        equal(conflicts(new, old), "PACKAGE_CHANGED #/", "another package")
        text = P3 + 'import "item.proto"; message Order { shop.Item item = 1; }'
        items = [parse(driver, f"{P3} package shop; message Item {{ Item next = 1; {kind} price = 2; }}") for kind in ("float", "string")]
        old, new = (parse(driver, text, item=item) for item in items)
        wanted = "The field 'price' (number 2) of shop.Item has the type float in the old schema, but string in the new schema"
        equal([c.text for c in old.conflicts(new, reader_is_new=False)], [wanted], "a change in an import")


@case(needs=())
def records_are_checked_and_shown():
    text = P2 + """package p; import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto";
    message A { required E e = 1; optional uint64 big_one = 2; optional google.protobuf.Any any = 3; optional google.protobuf.Timestamp at = 4;
      oneof o { bytes x = 5; float y = 6; } map<int32, A> m = 7; message B { optional int64 n = 1; } extensions 9; }
    message C {} enum E { ONE = 1; } extend A { optional string note = 9; }"""
    with Driver() as driver:
        a = parse(driver, text)
        equal([a.name(at) for at in ([], [1], [0, 0], [0, 1], [2], [0, 2])], ["p.A", "p.C", "p.A.B", "p.A.B", None, None], "names by index")
        check("indexes" in refusal(a.check, b"", [5]).why, "an index without a message")
        a.check(b"\x08\x01\xa0\x06\x01\xab\x06\x08\x01\xac\x06")  # unknown fields
        for data, why in [
            (b"", "the field 'e' of p.A is required"),
            (b"\x08\x02", "the field 'e' of p.A is required"),
            (b"\x08\x01\x3a\x02\x12\x00", "is required, but missing (at byte 6)"),
            (b"\x08\x01\x12\x00", "'big_one' of p.A is encoded as another type"),
            (b"\x08\x01\x2a\x05x", "'x' of p.A is invalid or cut short (at byte 2)"),
            (b"\x08\x01\x1a\x03\x0a\x01\xff", "'type_url' of google.protobuf.Any is not valid UTF-8"),
            (b"\x08\x01\x00", "invalid tag"),
            (b"\x08\x01\xab\x06\xb4\x06", "unknown field that is invalid"),
        ]:
            check(why in refusal(a.check, data).why, f"{data}: {refusal(a.check, data)}")
        for given, shown in [
            ('"big_one":18446744073709551615', '"bigOne":"18446744073709551615"'),
            ('"bigOne":"1.50e2","x":null', '"bigOne":"150"'),
            ('"any":{"n":1,"@type":"x/p.A.B"}', '"any":{"@type":"x/p.A.B","n":"1"}'),
            ('"any":{"@type":"x/Other","value":"CAE"}', '"any":{"@type":"x/Other","value":"CAE="}'),
            ('"at":"2024-03-01T00:30:00.25+01:00"', '"at":"2024-02-29T23:30:00.250Z"'),
            ('"x":"-_8"', '"x":"+/8="'),
            ('"y":-0.0', '"y":-0.0'),
        ]:
            equal(a.decode(a.encode(f'{{"e":1,{given}}}')), f'{{"e":"ONE",{shown},"m":{{}}}}', given)
        plain = '{"e":"ONE","big_one":9007199254740993,"m":{},"[p.note]":"n"}'
        equal(a.decode(a.encode(plain), plain=True), plain, "the plain style")
        for given, why in [
            ('"typo":1', "at /typo: there is no such field in p.A"),
            ('"m":{"1":{}}', "at /m/1: a required field is missing: e"),
            ('"m":{"one":{"e":1}}', "at /m/one: expected a value of the type int32"),
            ('"m":{"1":{"e":2}}', "expected a constant of p.E"),
            ('"bigOne":-1', "uint64"),
            ('"bigOne":1.5', "uint64"),
            ('"bigOne":1e999999999', "uint64"),
            ('"bigOne":1,"big_one":1', "both of its names"),
            ('"x":"","y":1', "only one field may be set"),
            ('"y":1e39', "float"),
            ('"at":"2023-02-29T00:00:00Z"', "expected a time"),
            ('"any":{"@type":"x/Other","n":1}', "have the type x/Other"),
        ]:
            got = refusal(a.encode, f'{{"e":1,{given}}}')
            check(why in got.why, f"{given}: {got}")


def nested(levels, inner=b""):
    """A message in the field 1 of a message, and so on."""
    for _ in range(levels):
        size, length = len(inner), b""
        while size >= 128:
            size, length = size >> 7, length + bytes([size & 127 | 128])
        inner = b"\x0a" + length + bytes([size]) + inner
    return inner


@case(needs=(), seconds=180)
def large_input_works_and_hostile_input_is_bounded():
    with Driver(memory=600 << 20, seconds=60) as driver:
        fields = "".join(f"optional string field_{n} = {n};" for n in range(20000, 50000))
        large = parse(driver, P3 + f"message A {{ {fields} }}")
        check(len(large.print()) > 1 << 20, "the schema has a megabyte")
        again = parse(driver, large.print("serialized"))
        equal((again.print("meaning") == large.print("meaning"), again.conflicts(large)), (True, []), "a megabyte, as a descriptor")
        chain = P3 + "".join(f"message M{n} {{ M{n + 1} a = 1; M{n + 1} b = 2; }}" for n in range(10000)) + "message M10000 { M0 a = 1; }"
        equal(parse(driver, chain).conflicts(parse(driver, chain)), [], "a long chain with two ways at each step")
        parse(driver, P3 + "message A {" * 200 + "}" * 200)
        far_types = "".join(f"google.protobuf.Any f{n} = {n};" for n in range(1, 9000))
        for text in (
            P3 + "message A {" * 100000,
            P2 + "message A {" + "optional group G = 1 {" * 100000,
            P3 + "option (a) = " + "{a:" * 100000,
            P3 + "option (a) = {a:[" + "1," * 4000000 + "1]};",
            P3 + "package " + "a." * 100000 + "a;",
            P3 + f'import "google/protobuf/any.proto"; package {"a." * 1999}a; message A {{ {far_types} }}',
        ):
            equal(refusal(parse, driver, text).error, "LIMIT", text[:60])
        ranges = parse(driver, P2 + f"message A {{ extensions {', '.join(map(str, range(1, 100000)))} [(a) = {'1' * 1000000}]; }}")
        equal(refusal(ranges.print, "normalized").error, "LIMIT", "an option that each of many ranges repeats")
        tree = parse(driver, P2 + "message T { optional T t = 1; }")
        equal(tree.encode(tree.decode(nested(499))), nested(499), "500 levels")
        for call in (tree.check, tree.decode):
            equal(refusal(call, nested(500)).error, "LIMIT", "501 levels")
            refusal(call, b"\x13" * 1000000)
        equal(refusal(tree.encode, '{"t":' * 100000).error, "LIMIT", "deep JSON")
        wide = parse(driver, P3 + f"message A {{ repeated A a = 1; {''.join(f'int32 f{n}_{chr(120) * 1000} = {n};' for n in range(2, 100))} }}")
        equal(refusal(wide.decode, b"\x0a\x00" * 100000).error, "LIMIT", "a small record with a huge JSON form")


main()
