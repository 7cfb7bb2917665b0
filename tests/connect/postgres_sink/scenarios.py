"""Records that go to Debezium's sink and to ours, and where the results are meant to differ."""

import typing

from postgres_sink.tools import EVOLVE, PLACEHOLDER, UPSERT, Table, b64, schema, struct, unscaled

SETUP = """
create extension hstore; create extension ltree; create extension citext; create schema public_copy;
create table updated (id int primary key, v text, other text default 'kept');
insert into updated values (1, 'old'), (2, 'old');
create table existing (id bigint primary key, u uuid, j jsonb, n numeric(8, 2), v varchar(10) default 'default', other int default 7);
create table refused (id int primary key, v text check (v <> 'bad'));
"""


class Scenario(typing.NamedTuple):
    """Its name is that of its topic, and usually that of its table."""

    settings: dict
    records: list


def debezium(kind, name, **more):
    return schema(kind, f"io.debezium.{name}", **more)


def connect(kind, name, **more):
    return schema(kind, f"org.apache.kafka.connect.data.{name}", **more)


def decimal(scale, digits=None, **more):
    precision = {"connect.decimal.precision": str(digits)} if digits else {}
    return connect("bytes", "Decimal", parameters={"scale": str(scale), **precision}, **more)


def propagated(about, source_type, **sizes):
    parameters = {f"__debezium.source.column.{name}": str(value) for name, value in {"type": source_type, **sizes}.items()}
    return {**about, "parameters": {**about.get("parameters", {}), **parameters}}


def array(items):
    return schema("array", items=items)


def of_columns(columns):
    """{name: (schema, first value, second value)}: two rows, and one of nulls."""
    table = Table({name: about for name, (about, *_) in columns.items()})
    rows = [{name: column[i] for name, column in columns.items()} for i in (1, 2)]
    records = [table.change("c", id=i, **row) for i, row in enumerate([*rows, dict.fromkeys(columns)])]
    return Scenario(UPSERT | EVOLVE, records)


TEXT, INT = schema("string"), schema("int32")
JSON_TEXT = debezium("string", "data.Json")
VARIABLE = struct({"scale": INT, "value": schema("bytes")}, "io.debezium.data.VariableScaleDecimal")
POINT = struct({"x": schema("double"), "y": schema("double"), "wkb": schema("bytes"), "srid": INT}, "io.debezium.data.geometry.Point")
UUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
LEAP_DAY_US = 1709212455123456

TYPES = {
    "i8": (schema("int8"), -128, 127),
    "i16": (schema("int16"), -32768, 32767),
    "i32": (INT, -(2**31), 2**31 - 1),
    "i64": (schema("int64"), -(2**63), 2**63 - 1),
    "f32": (schema("float"), 1.5, 0.1),
    "f64": (schema("double"), 0.1, -1.7976931348623157e308),
    "yes": (schema("boolean"), True, False),
    "words": (TEXT, "it's \"a\" \\ \t\n é 😀 $1 {,}", ""),
    "data": (schema("bytes"), b64(b"\0\xff\\'"), ""),
    "price": (decimal(2, 5), unscaled(12345), unscaled(-1)),
    "no_precision": (decimal(3), unscaled(1500), unscaled(0)),
    "no_scale": (decimal(0), unscaled(10**20), unscaled(-256)),
    "wide": (decimal(0, 50), unscaled(10**37), unscaled(1)),
    "variable": (VARIABLE, {"scale": 20, "value": unscaled(123456789012345678901234)}, {"scale": -2, "value": unscaled(-5)}),
    "connect_date": (connect("int32", "Date"), 19782, -1),
    "connect_time": (connect("int32", "Time"), 47655123, 0),
    "connect_timestamp": (connect("int64", "Timestamp"), LEAP_DAY_US // 1000, -1),
    "day": (debezium("int32", "time.Date"), 19782, -25567),
    "time_ms": (debezium("int32", "time.Time"), 47655123, 0),
    "time_us": (debezium("int64", "time.MicroTime"), 47655123456, 86399999999),
    "time_ns": (debezium("int64", "time.NanoTime"), 47655123456000, 1000),
    "stamp_ms": (debezium("int64", "time.Timestamp"), LEAP_DAY_US // 1000, -1),
    "stamp_us": (debezium("int64", "time.MicroTimestamp"), LEAP_DAY_US, -1),
    "stamp_ns": (debezium("int64", "time.NanoTimestamp"), LEAP_DAY_US * 1000, -1000),
    "zoned": (debezium("string", "time.ZonedTimestamp"), "2024-02-29T13:14:15.123456+02:00", "1969-12-31T23:59:59Z"),
    "zoned_time": (debezium("string", "time.ZonedTime"), "11:14:15.5Z", "00:00:00Z"),
    "duration": (debezium("int64", "time.MicroDuration"), 37091106000000, -1250000),
    "iso_interval": (debezium("string", "time.Interval"), "P1Y2M3DT4H5M6.5S", "P0Y0M0DT0H0M0S"),
    "year_number": (debezium("int32", "time.Year"), 2024, 1),
    "document": (JSON_TEXT, '{"b": 1,  "a": [true]}', '"a"'),
    "uuid": (debezium("string", "data.Uuid"), UUID, UUID.upper()),
    "markup": (debezium("string", "data.Xml"), "<a>1</a>", "plain"),
    "path": (debezium("string", "data.Ltree"), "top.science", "a"),
    "mood": (debezium("string", "data.Enum", parameters={"allowed": "sad,ok"}), "ok", "sad"),
    "pairs": (schema("map", keys=TEXT, values=TEXT), {"a": "1", "b c": "2"}, {}),
    "numbers": (array(INT), [1, None, 3], []),
    "texts": (array(TEXT), ['a "b"', "c,\\", "NULL", None], [""]),
}
PROPAGATED = {
    "short": (propagated(TEXT, "VARCHAR", length=10), "abc", ""),
    "padded": (propagated(TEXT, "BPCHAR", length=4), "ab", "abcd"),
    "stamp": (propagated(debezium("int64", "time.Timestamp"), "TIMESTAMP", length=26, scale=3), LEAP_DAY_US // 1000, 0),
    "binary_json": (propagated(JSON_TEXT, "JSONB"), '{"b": 1,  "a": 2}', "[]"),
    "pairs": (propagated(JSON_TEXT, "HSTORE"), '{"a":"1"}', "{}"),
    "address": (propagated(TEXT, "INET"), "192.168.0.1/24", "::1"),
    "span": (propagated(TEXT, "INT4RANGE"), "[1,11)", "empty"),
    "any_case": (propagated(TEXT, "CITEXT"), "MiXed", ""),
    "cash": (propagated(decimal(2), "MONEY"), unscaled(123456), unscaled(-5)),
    "renamed": (propagated(INT, "INT4", name="first_name"), 1, 2),
}
DEFAULTS = Table({
    "n": schema("int32", optional=False, default=5),
    "t": schema("string", optional=False, default="it's"),
    "b": schema("boolean", default=True),
    "d": debezium("int32", "time.Date", default=19782),
    "required": schema("string", optional=False),
})  # fmt: skip

ONE, TWO = Table({"v": TEXT}), Table({"v": TEXT, "w": INT})
PAIR = Table({"part": schema("string", optional=False), "v": TEXT}, key=("part", "id"))
MIXED = Table({"Name": TEXT})
EXISTING = Table({"u": TEXT, "j": TEXT, "n": decimal(3, 9), "v": TEXT})
REQUIRED = Table({"v": TEXT, "w": schema("int32", optional=False)})
CHANGES = [
    ONE.change("r", id=1, v="read"), ONE.change("c", id=2, v="a"), ONE.change("u", id=2, v="b"), ONE.change("u", id=2, v=None),
    ONE.change("c", id=3, v="gone"), ONE.change("d", id=3), ONE.tombstone(id=3),
    ONE.change("c", id=4, v="first"), ONE.change("d", id=4), ONE.change("c", id=4, v="again"), ONE.change("d", id=5),
]  # fmt: skip
TRUNCATED = [ONE.change("c", id=1, v="before"), ONE.change("t"), ONE.change("c", id=2, v="after")]
FLAT = [TWO.flat(id=1, v="a", w=1), TWO.flat(id=1, v="b", w=2), TWO.flat(id=2, v="b", w=3)]

SCENARIOS = {
    "types": of_columns(TYPES),
    "propagated": of_columns(PROPAGATED),
    "bits": of_columns({"twelve": (debezium("bytes", "data.Bits", parameters={"length": "12"}), b64(b"\x05\x08"), b64(b"\x01"))}),
    "endless": of_columns({"zoned": (debezium("string", "time.ZonedTimestamp"), "2024-02-29T13:14:15Z", "infinity")}),
    "nested": of_columns({"inner": (struct({"a": INT, "at": connect("int32", "Date")}), {"a": 1, "at": 0}, {"a": None, "at": None})}),
    "points": of_columns({"at": (POINT, {"x": 1.5, "y": -2.0, "wkb": b64(b"\1\1" + bytes(19))}, None)}),
    "lists": of_columns({
        "days": (array(debezium("int32", "time.Date")), [0, None], []),
        "prices": (array(decimal(2, 5)), [unscaled(150)], []),
    }),
    "defaults": Scenario(UPSERT | EVOLVE, [DEFAULTS.flat(id=1, n=1, t="a", b=False, d=0, required="r")]),
    "changes": Scenario(UPSERT | EVOLVE, CHANGES),
    "no_deletes": Scenario(UPSERT | EVOLVE | {"delete.enabled": "false"}, CHANGES + TRUNCATED[1:2]),
    "truncated": Scenario(UPSERT | EVOLVE | {"truncate.enabled": "true"}, TRUNCATED),
    "appended": Scenario(EVOLVE, FLAT),
    "by_offset": Scenario(EVOLVE | {"primary.key.mode": "kafka"}, FLAT),
    "by_value": Scenario(EVOLVE | {"insert.mode": "upsert", "primary.key.mode": "record_value", "primary.key.fields": "v"}, FLAT),
    "by_header": Scenario(EVOLVE | {"insert.mode": "upsert", "primary.key.mode": "record_header"},
                          [(*record, [("tenant", b"acme")]) for record in FLAT]),
    "two_keys": Scenario(UPSERT | EVOLVE, [PAIR.flat(id=1, part="a", v="1"), PAIR.flat(id=1, part="b", v="2"), PAIR.tombstone(id=1, part="a")]),
    "updated": Scenario({"insert.mode": "update", "primary.key.mode": "record_key"}, [ONE.flat(id=1, v="new"), ONE.flat(id=9, v="none")]),
    "existing": Scenario(UPSERT | {"rounding.enabled": "true"}, [EXISTING.flat(id=1, u=UUID, j='{"a":1}', n=unscaled(1235), v=None)]),
    "grown": Scenario(UPSERT | EVOLVE, [ONE.flat(id=1, v="a"), TWO.flat(id=2, v="b", w=2)]),
    "grown_required": Scenario(UPSERT | EVOLVE, [ONE.flat(id=1, v="a"), REQUIRED.flat(id=2, v="b", w=2)]),
    "filtered": Scenario(UPSERT | EVOLVE | {"field.exclude.list": "filtered:w,other:v"}, FLAT),
    "Folded.Name": Scenario(UPSERT | EVOLVE, [MIXED.flat(id=1, Name="a")]),
    "Quoted.Name": Scenario(UPSERT | EVOLVE | {"quote.identifiers": "true"}, [MIXED.flat(id=1, Name="a")]),
    "routed": Scenario(UPSERT | EVOLVE | {"collection.name.format": "${source.schema}_copy.${source.table}"}, CHANGES),
    "missing": Scenario(UPSERT, FLAT),
    "toasted": Scenario(UPSERT | EVOLVE, [TWO.change("c", id=1, v="large", w=1), TWO.change("u", id=1, v=PLACEHOLDER, w=2)]),
    "refused": Scenario(UPSERT | {"errors.tolerance": "all"}, [ONE.flat(id=1, v="a"), ONE.flat(id=2, v="bad"), ONE.flat(id=3, v="c")]),
}  # fmt: skip

KEY = "integer not null"
# Why we differ, and what we have instead: a column's definition, and its values.
DIFFERENCES: dict[str, dict] = {
    "the original rounds decimals, or has no room for them": {
        "types.variable": ["numeric", "1234.56789012345678901234", "-500", None],
        "types.no_scale": ["numeric", "100000000000000000000", "-256", None],
        "types.wide": ["numeric(50,0)", str(10**37), "1", None],
    },
    "its version 3.5 cuts a duration to whole seconds": {"types.duration": ["interval", "10303:05:06", "-00:00:01.25", None]},
    "its version 3.5 swaps the bytes of a bit string": {"bits.twelve": ["bit(12)", "100000000101", "000000000001", None]},
    "it fails at an infinite time among others": {
        "task of endless": "done",
        "endless.id": [KEY, "0", "1", "2"],
        "endless.zoned": ["timestamp(6) with time zone", "2024-02-29 13:14:15+00", "infinity", None],
    },
    "it fails at a struct": {
        "task of nested": "done",
        "nested": 'id, "inner", PRIMARY KEY (id)',
        "nested.id": [KEY, "0", "1", "2"],
        'nested."inner"': ["jsonb", '{"a": 1, "at": "1970-01-01"}', '{"a": null, "at": null}', None],
    },
    "it needs PostGIS for a point": {
        "task of points": "done",
        "points.id": [KEY, "0", "1", "2"],
        "points.at": ["point", "(1.5,-2)", None, None],
    },
    "it fails at arrays of logical types": {
        "task of lists": "done",
        "lists.id": [KEY, "0", "1", "2"],
        "lists.days": ["date[]", "{1970-01-01,NULL}", "{}", None],
        "lists.prices": ["numeric(5,2)[]", "{1.50}", "{}", None],
    },
    "it cannot add a required field without a default": {
        "task of grown_required": "done",
        "grown_required": "id, v, w, PRIMARY KEY (id)",
        "grown_required.id": [KEY, "1", "2"],
        "grown_required.v": ["text", "a", "b"],
        "grown_required.w": ["integer", None, "2"],
    },
    "it writes the TOAST placeholder over the value": {"toasted.v": ["text", "large"]},
    "it fails at a refused row, in spite of errors.tolerance": {
        "task of refused": "done",
        "refused.id": [KEY, "1", "3"],
        "refused.v": ["text", "a", "c"],
    },
}
