"""Topics with a schema as tables. The records are spelled out byte by byte, so that reading and writing are each checked against the
format, and not against each other."""

import json
import struct
import uuid

from lib import sql
from lib.case import case, check, equal, main
from lib.records import plain_varint, sized, varint
from lib.subjects import Registry
from lib.validation import framed

from topics import expect, fields, lines, stored, write

ID = uuid.UUID("123e4567-e89b-12d3-a456-426614174000")
DAY, NOON_MS = 19782, 1709208000250  # 2024-02-29, and 12:00:00.250 on that day


def register(service, subject, schema, kind="AVRO"):
    text = schema if isinstance(schema, str) else json.dumps(schema)
    number = Registry(service.address).register(subject, text, schemaType=kind)
    check(number < 100, f"{subject} is refused with {number}")
    return number


def record(*members, name="R"):
    """members: a name, a type, and perhaps further attributes."""
    return {"type": "record", "name": name, "fields": [{"name": n, "type": t, **(more[0] if more else {})} for n, t, *more in members]}


def logical(kind, name, **more):
    return {"type": kind, "logicalType": name, **more}


def reads_and_writes(service, c, value, columns, row):
    """The topic t has no records yet. columns: as `fields` gives them; row: the texts of that value's fields."""
    write(service, "t", [value])
    equal(fields(c, "t"), columns, "the columns")
    names = [column.split()[0] for column in columns.split(", ")]
    equal(c.rows(f"select {', '.join(names)} from t"), [row], "the row")
    for name, text in zip(names, row):
        equal(c.rows(f"select {name} from t"), [[text]], f"{name} alone")

    c.rows("insert into t values (" + ", ".join("null" if text is None else f"'{text}'" for text in row) + ")")
    c.rows("insert into t select * from t where _offset = 0")
    equal([v for _, v, _ in stored(service.bootstrap, "t")], [value] * 3, "what INSERT has written")


@case(needs=())
def avro():
    members = [
        ("flag", "boolean", b"\1", "bool", "t"),
        ("small", "int", varint(-5), "int4", "-5"),
        ("large", "long", varint(2**63 - 1), "int8", "9223372036854775807"),
        ("single", "float", struct.pack("<f", 0.1), "float4", "0.1"),
        ("wide", "double", struct.pack("<d", float("-inf")), "float8", "-Infinity"),
        ("word", ["null", "string"], varint(1) + sized("é".encode()), "text", "é"),
        ("nothing", ["null", "long"], varint(0), "int8", None),
        ("raw", "bytes", sized(b"\0\xff\""), "bytea", "\\x00ff22"),
        ("color", {"type": "enum", "name": "C", "symbols": ["RED", "BLUE"]}, varint(1), "text", "BLUE"),
        ("price", logical("bytes", "decimal", precision=9, scale=2), sized(b"\xfb\x1e"), "numeric", "-12.50"),
        ("id", logical("string", "uuid"), sized(str(ID).encode()), "uuid", str(ID)),
        ("born", logical("int", "date"), varint(DAY), "date", "2024-02-29"),
        ("far", logical("int", "date"), varint(2932897), "date", "10000-01-01"),
        ("clock", logical("long", "time-micros"), varint(3600_000_001), "time", "01:00:00.000001"),
        ("seen", logical("long", "timestamp-millis"), varint(NOON_MS), "timestamptz", "2024-02-29 12:00:00.25+00"),
        ("wall", logical("long", "local-timestamp-nanos"), varint(-1000), "timestamp", "1969-12-31 23:59:59.999999"),
        ("clock_ms", logical("int", "time-millis"), varint(86399_999), "time", "23:59:59.999"),
        ("seen_us", logical("long", "timestamp-micros"), varint(NOON_MS * 1000 + 1), "timestamptz", "2024-02-29 12:00:00.250001+00"),
        ("seen_ns", logical("long", "timestamp-nanos"), varint(NOON_MS * 10**6), "timestamptz", "2024-02-29 12:00:00.25+00"),
        ("wall_ms", logical("long", "local-timestamp-millis"), varint(-1), "timestamp", "1969-12-31 23:59:59.999"),
        ("wall_us", ["null", logical("long", "local-timestamp-micros")], varint(1) + varint(1), "timestamp", "1970-01-01 00:00:00.000001"),
        ("fixed_price", {**logical("fixed", "decimal", size=3, precision=6, scale=2), "name": "P"}, b"\xff\xfb\x1e", "numeric", "-12.50"),
        ("any_price", logical("bytes", "big-decimal"), sized(sized(b"\xfb\x1e") + varint(3)), "numeric", "-1.250"),
        ("fixed_id", {**logical("fixed", "uuid", size=16), "name": "U"}, ID.bytes, "uuid", str(ID)),
        ("took", {**logical("fixed", "duration", size=12), "name": "D"}, struct.pack("<3I", 1, 2, 3), "jsonb",
         '{"days": 2, "months": 1, "milliseconds": 3}'),
        ("times", {"type": "array", "items": logical("long", "timestamp-nanos")}, varint(1) + varint(1) + b"\0", "jsonb",
         '["1970-01-01T00:00:00.000000001Z"]'),
        ("inner_", record(("x", "int"), name="Inner"), varint(1), "jsonb", '{"x": 1}'),
        ("list", {"type": "array", "items": "string"}, varint(1) + sized(b"a") + b"\0", "jsonb", '["a"]'),
        ("either", ["int", "string"], varint(1) + sized(b"s"), "jsonb", '"s"'),
    ]
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        number = register(service, "t-value", record(*(member[:2] for member in members)))
        columns = ", ".join(f"{name} {kind}" for name, _, _, kind, _ in members)
        reads_and_writes(service, c, framed(number, b"".join(m[2] for m in members)), columns, [m[4] for m in members])
        expect(c, "select format_type(atttypid, atttypmod) from pg_attribute where attrelid = 't'::regclass and attname = 'price'", "numeric(9,2)")

        sql.fails(c, "insert into t (small) values (1)", "23502")
        sql.fails(c, "insert into t (_value) select replace(_value, 'BLUE', 'GREEN') from t", "23514")


@case(needs=())
def older_and_foreign_records():
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        old = register(service, "t-value", record(("n", "int"), ("dropped", "string"), ("was", "float"), ("at", "long")))
        write(service, "t", [framed(old, varint(1) + sized(b"x") + struct.pack("<f", 0.1) + varint(NOON_MS))])
        equal(fields(c, "t"), "n int4, dropped text, was float4, at int8", "the first columns")

        new = register(service, "t-value", record(
            ("cost", logical("bytes", "decimal", precision=4, scale=1), {"default": "\u007f"}), ("n", "long"),
            ("now", "double", {"aliases": ["was"], "default": 0}), ("at", logical("long", "timestamp-millis")),
            ("note", ["null", "string"], {"default": None})))  # fmt: skip
        equal(fields(c, "t"), "cost numeric, n int8, now float8, at timestamptz, note text", "the newest version's columns")
        c.rows("insert into t (n, at) values (2, '2024-02-29 12:00:00.2504Z')")
        data = sized(b"\x7f") + varint(2) + bytes(8) + varint(NOON_MS) + varint(0)
        equal(stored(service.bootstrap, "t")[1][1], framed(new, data), "a row with defaults")

        guid = uuid.UUID(Registry(service.address).get("/subjects/t-value/versions/latest")["guid"])
        write(service, "t", [(None, data, [("__value_schema_id", b"\1" + guid.bytes)]), {"n": 3}, None, framed(99, b"?"), framed(new, b"\2")])
        noon = "2024-02-29 12:00:00.25+00"
        check("id 99 at offset 5" in sql.fails(c, "select sum(n) from t", "22000")["D"], "the error names the record")
        expect(c, "select cost, n, now, at, note from t where _offset in (0, 1, 2, 3, 4, 6)", f"12.7|1|0.10000000149011612|{noon}|∅",
               *[f"12.7|2|0|{noon}|∅"] * 2, "∅|3|∅|∅|∅", *["∅|∅|∅|∅|∅"] * 2)  # fmt: skip
        expect(c, "select _value from t where _offset in (0, 5)", f'{{"n":1,"dropped":"x","was":0.1,"at":{NOON_MS}}}', "\\x00000000633f")

        write(service, "t", [{"n": "three"}])
        check("offset 7" in sql.fails(c, "select n from t where _offset > 5", "22000")["D"], "the error names the record")


@case(needs=())
def rounded_times_are_reported():
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        number = register(service, "t-value", record(("ms", logical("long", "timestamp-millis")), ("ns", logical("long", "timestamp-nanos"))))
        write(service, "t", [framed(number, varint(0) + varint(nanos)) for nanos in (1_000_000, 1_400)])
        equal(c.query("insert into t (ms, ns) select ns, ms from t where _offset = 0").notices, [], "the warnings about exact times")

        read, written = (notice["M"] for notice in c.query("insert into t (ms, ns) select ns, ms from t").notices)
        check("microseconds" in read and "offset 1" in read and "milliseconds" in written, (read, written))


@case(needs=())
def default_is_the_schemas():
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        number = register(service, "t-value", record(("n", "int", {"default": 7})))
        c.rows("insert into t (_key, n) values ('k', default); insert into t default values")
        equal([value for _, value, _ in stored(service.bootstrap, "t")], [framed(number, varint(7))] * 2, "the values")


@case(needs=())
def keys_and_other_subjects():
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        key, value = register(service, "t-key", '"string"'), register(service, "shop.Order", record(("n", "int")))
        write(service, "t", [(framed(key, sized(b"a")), framed(value, varint(1)))])
        c.rows("insert into t (_key, n) values ('a', 2)")
        equal(stored(service.bootstrap, "t")[1], (framed(key, sized(b"a")), framed(value, varint(2)), []), "the inserted record")
        expect(c, "select _key, n from latest.t where _key = 'a'", "a|2")

        # A key is the same under each version of its schema.
        newer = register(service, "t-key", {"type": "string", "avro.java.string": "String"})
        check(newer != key, "the new version has the old id")
        write(service, "t", [(framed(key, sized(b"b")), framed(value, varint(3))), (b"a", framed(value, varint(4)))])
        c.rows("begin; insert into t (_key, n) values ('a', 5); insert into t (_key) values ('b')")
        expect(c, "select _key, n from latest.t", "a|5")
        c.rows("commit")
        expect(c, "select _key, n from latest.t", "a|5")
        expect(c, "select n from latest.t where _key in ('a', 'b')", "5")
        expect(c, "select n from t where _key = 'a'", "1", "2", "4", "5")

        def uses_index():
            return any("key index" in line for line in lines(c, "explain select n from t where _key = 'a'"))

        check(uses_index(), "the key index is not used")
        number = register(service, "other-key", '"int"')
        write(service, "t", [(framed(number, varint(8)), framed(value, varint(6)))])
        check(not uses_index(), "the key index is used although a key is no string")
        expect(c, "select n from t where _key = '8'", "6")


def tagged(number, value):
    """One field of Protobuf: an integer, or bytes."""
    if isinstance(value, int):
        return plain_varint(number << 3) + plain_varint(value % 2**64)
    return plain_varint(number << 3 | 2) + plain_varint(len(value)) + value


PROTO = """syntax = "proto3";
import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto"; import "google/protobuf/wrappers.proto";
import "google/type/date.proto"; import "google/type/timeofday.proto"; import "confluent/type/decimal.proto";
message Inner { int32 x = 1; }
message Row {
  enum Color { RED = 0; BLUE = 1; }
  int32 small = 1; uint32 unsigned = 2; uint64 huge = 3; bytes raw = 4; Color color = 5; google.protobuf.Timestamp seen = 6;
  google.protobuf.Duration took = 7; google.protobuf.Int64Value wrapped = 8; google.type.Date born = 9;
  confluent.type.Decimal price = 10; Inner inner_ = 11; repeated string list = 12; optional bool flag = 13; string empty = 14;
  google.type.TimeOfDay clock = 15; repeated google.protobuf.Timestamp times = 16; MORE
}"""


@case(needs=())
def protobuf():
    """The records are of the file's second message."""
    second = varint(1) + varint(1)
    members = [
        (-5, "small int4", "-5"),
        (2**32 - 1, "unsigned int8", "4294967295"),
        (2**64 - 1, "huge numeric", "18446744073709551615"),
        (b"\0\xff", "raw bytea", "\\x00ff"),
        (1, "color text", "BLUE"),
        (tagged(1, NOON_MS // 1000) + tagged(2, 250_000_000), "seen timestamptz", "2024-02-29 12:00:00.25+00"),
        (tagged(1, -90000) + tagged(2, -500_000_000), "took interval", "-25:00:00.5"),
        (tagged(1, 7), "wrapped int8", "7"),
        (tagged(1, 2024) + tagged(2, 2) + tagged(3, 29), "born date", "2024-02-29"),
        (tagged(1, b"\xfb\x1e") + tagged(2, 4) + tagged(3, 2), "price numeric", "-12.50"),
        (tagged(1, 1), "inner_ jsonb", '{"x": 1}'),
        (b"a", "list jsonb", '["a"]'),
        (None, "flag bool", None),
        (None, "empty text", ""),
        (tagged(1, 1) + tagged(2, 2) + tagged(3, 3) + tagged(4, 4), "clock jsonb", '{"hours": 1, "nanos": 4, "minutes": 2, "seconds": 3}'),
        (tagged(2, 1), "times jsonb", '["1970-01-01T00:00:00.000000001Z"]'),
    ]
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        number = register(service, "t-value", PROTO.replace("MORE", ""), "PROTOBUF")
        data = b"".join(tagged(i, value) for i, (value, _, _) in enumerate(members, 1) if value is not None)
        reads_and_writes(service, c, framed(number, second + data), ", ".join(m[1] for m in members), [m[2] for m in members])
        sql.fails(c, "insert into t (took) values ('1 month')", "22003")
        sql.fails(c, "insert into t (unsigned) values (-1)", "23514")

        register(service, "t-value", PROTO.replace("MORE", "int32 added = 17;").replace("small", "renamed"), "PROTOBUF")
        write(service, "t", [framed(number, b"\0" + tagged(1, 9))])
        expect(c, "select renamed, added from t where _offset >= 2", "-5|0", "∅|∅")


@case(needs=())
def protobuf_fields_go_by_number():
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        old = register(service, "t-value", 'syntax = "proto3"; message R { int64 price = 1; int64 count = 3; }', "PROTOBUF")
        write(service, "t", [framed(old, b"\0" + tagged(1, 500) + tagged(3, 7))])
        register(service, "t-value", 'syntax = "proto3"; message R { reserved 3; int64 was = 1; int64 price = 2; int64 count = 4; }', "PROTOBUF")
        expect(c, "select was, price, count from t", "500|0|0")
        expect(c, "select price, _value is null from t", "0|f")


@case(needs=())
def avro_is_resolved_at_every_depth():
    """Also where the official readers would cut a value or fail, which the sweep `values` cannot judge."""

    def version(*members):
        return record(("after", ["null", {"type": "array", "items": record(*members, name="Row")}]), ("last", members[-1][1]))

    def color(*symbols):
        return {"type": "enum", "name": "Color", "symbols": symbols, "default": symbols[0]}

    far = 253402300800000  # the year 10000, in ms
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        old = register(service, "t-value", version(
            ("was", "float"), ("gone", "int"), ("color", color("OTHER", "RED")), ("raw", "bytes"),
            ("price", logical("bytes", "decimal", precision=4, scale=2)), ("at", logical("long", "timestamp-millis"))))  # fmt: skip
        row = struct.pack("<f", 0.1) + varint(1) + varint(1) + sized(b"\xff") + sized(b"\x7d") + varint(NOON_MS)
        write(service, "t", [framed(old, varint(1) + varint(1) + row + b"\0" + varint(far))])

        register(service, "t-value", version(
            ("status", "string", {"default": "active"}), ("now", ["null", "double"], {"aliases": ["was"]}), ("color", color("OTHER")),
            ("raw", "string"), ("price", logical("bytes", "decimal", precision=6, scale=3)),
            ("at", logical("long", "timestamp-micros"))))  # fmt: skip
        ((after, last, value),) = c.rows("select after -> 0, last, _value from t")
        equal(json.loads(after), {"status": "active", "now": 0.10000000149011612, "color": "OTHER", "raw": "\\xff", "price": 1.25,
                                  "at": "2024-02-29T12:00:00.250Z"}, "the nested record")  # fmt: skip
        equal(last, "10000-01-01 00:00:00+00", "a time that is a number in another unit")
        check('"was":0.1,"gone":1,"color":"RED"' in value, f"_value is not as it was written: {value}")


@case(needs=())
def protobuf_is_resolved_at_every_depth():
    """The second record has no message indexes, as kafkajs writes it."""
    text = 'syntax = "proto3"; message R {{ repeated Item items = 1; }} message Item {{ {} }} enum Color {{ NONE = 0; {} = 1; }}'
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        old = register(service, "t-value", text.format("string sku = 1; int64 count = 2; Color color = 3; bool gone = 4;", "RED"), "PROTOBUF")
        data = tagged(1, tagged(1, b"tea") + tagged(2, 2**40) + tagged(3, 1) + tagged(4, 1))
        write(service, "t", [framed(old, b"\0" + data), framed(old, data)])

        register(service, "t-value", text.format("string code = 1; int32 count = 2; Color color = 3; string sku = 5;", "CRIMSON"), "PROTOBUF")
        item = {"code": "tea", "count": 2**40, "color": "CRIMSON", "sku": ""}
        equal([json.loads(items) for (items,) in c.rows("select items from t")], [[item]] * 2, "the nested messages")


@case(needs=())
def a_new_schema_hides_no_old_value():
    text = 'syntax = "proto2"; message R {{ optional State state = 1; }} enum State {{ NEW = 0; {} }}'
    with sql.alone() as service, service.connect() as c:
        service.create("p")
        write(service, "p", [framed(register(service, "p-value", text.format("GONE = 1;"), "PROTOBUF"), b"\0" + tagged(1, 1))])
        register(service, "p-value", text.format(""), "PROTOBUF")
        expect(c, "select state from p", "GONE")

        service.create("a")
        write(service, "a", [framed(register(service, "a-value", record(("name", "string"))), sized(b"tea"))])
        register(service, "a-value", record(("name", "string"), ("title", "string", {"aliases": ["name"]})))
        expect(c, "select name from a", "tea")


@case(needs=())
def json_schema():
    members = [
        ("n", {"type": "integer"}, "int8", 5, "5"),
        ("small", {"type": "integer", "connect.type": "int16"}, "int2", 7, "7"),
        ("price", {"type": "number"}, "float8", 2.0, "2"),
        ("word", {"type": ["string", "null"]}, "text", None, None),
        ("seen", {"oneOf": [{"type": "null"}, {"$ref": "#/$defs/time"}]}, "timestamptz", "2024-02-29T12:00:00.25Z", "2024-02-29 12:00:00.25+00"),
        ("born", {"type": "string", "format": "date"}, "date", "2024-02-29", "2024-02-29"),
        ("id", {"type": "string", "format": "uuid"}, "uuid", str(ID), str(ID)),
        ("anything", {}, "jsonb", [1], "[1]"),
    ]
    schema = {"type": "object", "properties": {m[0]: m[1] for m in members}, "required": ["n"],
              "$defs": {"time": {"type": "string", "format": "date-time"}}}  # fmt: skip
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        number = register(service, "t-value", schema, "JSON")
        value = framed(number, json.dumps({m[0]: m[3] for m in members}, separators=(",", ":")).encode())
        reads_and_writes(service, c, value, ", ".join(f"{m[0]} {m[2]}" for m in members), [m[4] for m in members])
        sql.fails(c, "insert into t (price) values (1)", "23514")

        write(service, "t", [framed(number, b'{"n": 1e3}'), framed(number, b'{"n": 1, "born": "today", "small": 40000}')])
        expect(c, "select n from t where _offset >= 3", "1000", "1")
        sql.fails(c, "select born from t", "22000")
        sql.fails(c, "select small from t", "22000")


if __name__ == "__main__":
    main()
