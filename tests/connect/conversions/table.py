"""The pipelines whose results are compared with the originals'. SAME must give what those give. In DIFFERENT the
originals lose or change data, or fail for no reason; it lists the values that ours give."""

import json

from . import (
    BOOLEAN, BYTES, DATE, DOUBLE, FLOAT, INT8, INT16, INT32, INT64, KAFKA, PLAIN, STRING, TEXT, TIME, TIMESTAMP, WITH_SCHEMAS,
    array, decimal, mapping, optional, pipeline, record, scalar, struct, typed,
)  # fmt: skip

ERROR = "error"
NUMERIC = {**WITH_SCHEMAS, "decimal.format": "NUMERIC"}
NO_DEFAULTS = {**WITH_SCHEMAS, "replace.null.with.default": "false"}
NOON = 1709211855123  # 2024-02-29T13:04:15.123Z


def use(name, /, **config):
    """A transformation or a predicate. _ in a key stands for a dot."""
    return {"class": name if name.startswith("io.") else f"{KAFKA}transforms.{name}",
            **{key.replace("_", "."): value for key, value in config.items()}}  # fmt: skip


def converter(name):
    return {"class": f"{KAFKA}converters.{name}Converter"}


def raw(schema, payload):
    """With the payload as it is typed here."""
    return f'{{"schema":{json.dumps(schema)},"payload":{payload}}}'


EVERYTHING = typed(
    {**struct("shop.Order", tiny=INT8, small=INT16, id=INT32, big=INT64, part=FLOAT, real=DOUBLE, paid=BOOLEAN, note=TEXT,
              blob=BYTES, price=decimal(2), day=DATE, at=TIME, stamp=TIMESTAMP, gone=optional(TEXT)),
     "version": 3, "doc": "An order", "parameters": {"b": "1", "a": "2"}},
    {"tiny": -128, "small": 300, "id": 7, "big": 2**63 - 1, "part": 0.1, "real": -12.75, "paid": True, "note": "42",
     "blob": "AAH/", "price": "MDk=", "day": 19782, "at": 47055123, "stamp": NOON, "gone": None},
)  # fmt: skip
ADDRESS = struct("Address", city=TEXT, geo=optional(struct(lat=DOUBLE, lon=DOUBLE)))
PERSON = struct("Person", id=INT32, name=optional(TEXT), home=optional(ADDRESS), tags=array(TEXT))
ANN = {"id": 1, "name": "Ann", "home": {"city": "Brno", "geo": {"lat": 49.2, "lon": 16.6}}, "tags": ["a", 'b"\\']}
BO = {"id": 2, "name": None, "home": None, "tags": []}
PEOPLE = [record(typed(PERSON, ANN), typed(struct(id=INT32), {"id": 1})), typed(optional(PERSON), BO), None,
          typed(optional(PERSON), None), typed(TEXT, "x")]  # fmt: skip
PLAIN_PEOPLE = [record(ANN, {"id": 1}), BO, None, '"x"']
DEFAULTED = typed(struct(id=INT32, name=scalar("string", optional=True, default="nobody")), {"id": 1, "name": None})
REALS = "[0,-1,0.1,1.5,100,1234567.125,1e7,12345678.9,0.001,0.00099,1e-10,1e21,1.7976931348623157e308,4.9e-324,0.30000000000000004]"
DECIMALS = ["0.00", "0.01", "-0.01", "1.27", "1.28", "-1.28", "-1.29", "42949672.96", "-21474836.48", "9" * 200 + ".99"]

SAME = {}
DIFFERENT = {}

# ---- converters ----

SAME |= {
    "json: all types": pipeline([EVERYTHING, EVERYTHING, *PEOPLE]),
    "json: without the schema": pipeline([EVERYTHING, *PEOPLE], write=PLAIN),
    "json: a schema of null": pipeline([{"id": 1}, None, "[1,null]"], read=PLAIN, write=WITH_SCHEMAS),
    "json: strings": pipeline([typed(TEXT, t) for t in ["", 'a"b\\c/', "\b\f\n\r\t\0\x1f\x7f", "žluťoučký kůň", "😀", "x" * 23 + '"']]),
    "json: reals": pipeline([raw(array(DOUBLE), REALS), raw(array(FLOAT), "[0.1,3.4e38,1.5e-38,16777216,1234.5677,0.3,9999999]")]),
    "json: decimals to bytes": pipeline([raw(decimal(2), d) for d in DECIMALS]),
    "json: decimals to numbers": pipeline([raw(decimal(2), d) for d in DECIMALS] + [typed(decimal(s), "MDk=") for s in (-2, 0, 5, 10, 12)],
                                          write=NUMERIC),
    "json: maps": pipeline([typed(mapping(TEXT, optional(INT32)), {"a": None}), typed(mapping(INT32, TEXT), [[1, "a"]]),
                            typed(mapping(INT32, TEXT), {"1": "a"}), typed(mapping(INT32, TEXT), [[1]]), typed(struct(), {})]),
    "json: defaults": pipeline([DEFAULTED, typed(struct(n=scalar("int32", default=5)), {}), typed({**decimal(2), "default": "AQ=="}, None)]),
    "json: defaults only written": pipeline([DEFAULTED], read=NO_DEFAULTS, write=PLAIN),
    "json: no defaults": pipeline([DEFAULTED, typed(struct(n=scalar("int32", default=5)), {})], read=NO_DEFAULTS),
    "json: envelopes": pipeline([
        typed(INT32, 1), typed(INT32, 2), {**typed(INT32, 3), "more": 1}, {"payload": 4, "schema": INT32}, typed(INT32, None),
        typed(None, [1]), {"id": 1}, "{", "", typed(scalar("int"), 1), typed(scalar("array"), []), typed(BYTES, "*"),
        typed(PERSON, {"id": 1, "tags": [], "unknown": 2}), typed(PERSON, {"tags": []}), typed(PERSON, []), raw(INT32, "2.0"),
        typed(scalar("struct", fields=[{**TEXT, "field": "a"}] * 2), {"a": ""}), typed(scalar("int8", parameters={"a": 1}), 1),
    ]),
    "json: a given schema": pipeline([ANN, {"id": 3}], read={**WITH_SCHEMAS, "schema.content": json.dumps(PERSON)}, write=WITH_SCHEMAS),
    "json: a given schema is broken": pipeline([], read={**WITH_SCHEMAS, "schema.content": "{"}),
    "json: plain": pipeline([ANN, "null", "", "7", "1.50", '"a"', "true", "{", ' {"a":\n1}', "[1e2,0.1]"], read=PLAIN),
    "json: plain, as values": pipeline([ANN, f'{{"a":{REALS}}}'], use("DropHeaders", headers="a"), read=PLAIN),
    "string: read": pipeline(["žába", "", None], read=STRING, write=WITH_SCHEMAS),
    "string: write": pipeline([*PEOPLE, typed(decimal(2), "MDk="), typed(FLOAT, 0.1), typed(mapping(TEXT, INT8), {"a": 1})], write=STRING),
    "string: from Latin-1": pipeline([b"caf\xe9"], read={**STRING, "converter.encoding": "ISO-8859-1"}, write=STRING),
    "string: to Latin-1": pipeline(["café"], read=STRING, write={**STRING, "converter.encoding": "ISO-8859-1"}),
    "bytes: read": pipeline([b"\0\xff", b"", None], read=converter("ByteArray"), write=WITH_SCHEMAS),
    "bytes: write": pipeline([typed(BYTES, "AP8="), typed(TEXT, "a"), None], write=converter("ByteArray")),
    "headers: types": pipeline([record(None, headers=[("h", h) for h in [
        "", "text", "true", "-128", "300", "70000", "5000000000", "1.5", "2024-02-29", "13:04:15.123Z", "2024-02-29T13:04:15.123Z",
        "12abc", "a:b", None]])], write_headers=WITH_SCHEMAS),
    "headers: as they were": pipeline([record(None, headers=[("h", h) for h in ['{"id":1}', '["a","b"]', "[", "2024-02-29", "1.5"]])]),
}  # fmt: skip

for kind, schema, value, width in [("Boolean", BOOLEAN, True, 1), ("Short", INT16, -2, 2), ("Integer", INT32, -70000, 4),
                                   ("Long", INT64, -(2**40), 8), ("Float", FLOAT, 0.1, 4), ("Double", DOUBLE, -0.1, 8)]:  # fmt: skip
    SAME[f"{kind}: write"] = pipeline([typed(schema, value), typed(TEXT, "1"), None], write=converter(kind))
    SAME[f"{kind}: read"] = pipeline([b"\1" * width, b"\xc1" * width, b"\1" * 3, None], read=converter(kind), write=WITH_SCHEMAS)

DIFFERENT |= {
    "json: values of the wrong kind": (
        pipeline([typed(INT8, 300), typed(INT32, "7"), typed(INT32, 1.5), typed(BOOLEAN, 1), typed(optional(TEXT), 5),
                  typed(DOUBLE, "NaN"), raw(decimal(2), "1.5")], write=PLAIN),
        [ERROR, ERROR, ERROR, ERROR, ERROR, '"NaN"', '"AJY="'],
    ),
    "json: long numbers": (
        pipeline(["[12345678901234567890123]", "[0.12345678901234567890123]", "[1] 2"], use("DropHeaders", headers="a"), read=PLAIN),
        ["[12345678901234567890123]", "[0.12345678901234567890123]", ERROR],
    ),
    "string: times": (pipeline([typed(DATE, -1), typed(TIMESTAMP, NOON)], write=STRING), ["1969-12-31", "2024-02-29T13:04:15.123Z"]),
}  # fmt: skip

# Java changes each of these headers on its way through a sink.
LOSSY_HEADERS = ["007", "12:30", "1.10", "+1", "0.123456789012", "1e3", "1960-01-01", "2024-02-30", "[1, 2]"]

# ---- Kafka's transformations ----

for name, transforms in {
    "ReplaceField": [use("ReplaceField$Value", exclude="tags", renames="name:who,absent:x")],
    "ReplaceField include": [use("ReplaceField$Value", include="id,name", exclude="name"), use("ReplaceField$Key", renames="id:k")],
    "InsertField": [use("InsertField$Value", topic_field="t!", partition_field="p?", offset_field="o", timestamp_field="at",
                        static_field="s", static_value="here")],
    "InsertField twice": [use("InsertField$Value", static_field="name", static_value="x")],
    "ExtractField": [use("ExtractField$Value", field="name"), use("ExtractField$Key", field="id")],
    "ExtractField unknown": [use("ExtractField$Value", field="home.city")],
    "ExtractField V2": [use("ExtractField$Value", field="home.`geo`", field_syntax_version="V2")],
    "HoistField": [use("HoistField$Value", field="line"), use("HoistField$Key", field="k")],
    "ValueToKey": [use("ValueToKey", fields="name,id")],
    "ValueToKey unknown": [use("ValueToKey", fields="absent")],
    "Flatten": [use("Flatten$Value", delimiter="_")],
    "MaskField": [use("MaskField$Value", fields="id,name,tags,absent")],
    "MaskField replacement": [use("MaskField$Value", fields="id,name", replacement="-1")],
    "MaskField no number": [use("MaskField$Value", fields="id", replacement="***")],
    "MaskField struct": [use("MaskField$Value", fields="home")],
    "HeaderFrom move": [use("HeaderFrom$Value", fields="id,name,tags", headers="a,b,c", operation="move")],
    "HeaderFrom unknown": [use("HeaderFrom$Value", fields="absent", headers="a", operation="copy")],
    "Cast": [use("Cast$Value", spec="id:string,absent:int8"), use("Cast$Key", spec="id:float64")],
    "Cast array": [use("Cast$Value", spec="tags:string")],
}.items():  # fmt: skip
    SAME[name] = pipeline(PEOPLE, *transforms)
    SAME[f"{name}, plain"] = pipeline(PLAIN_PEOPLE, *transforms, read=PLAIN)

for uses in ("true", "false"):
    for transform in [use("ExtractField$Value", field="name"), use("ReplaceField$Value", exclude="id"), use("ValueToKey", fields="name"),
                      use("Cast$Value", spec="name:boolean"), use("MaskField$Value", fields="name")]:  # fmt: skip
        SAME[f"{transform['class'].split('.')[-1]}, defaults {uses}"] = pipeline(
            [DEFAULTED], {**transform, "replace.null.with.default": uses}, read=NO_DEFAULTS
        )

SCALARS = [typed(INT32, 100), typed(INT8, 0), typed(DOUBLE, -2.9), typed(FLOAT, 0.1), typed(BOOLEAN, True), typed(TEXT, "+12"),
           typed(TEXT, "TRUE"), typed(TEXT, "1.5e3"), typed(TEXT, ""), typed(BYTES, "AP8="), typed(scalar("int16", name="n", default=1), 2),
           typed(struct(), {})]  # fmt: skip
for target in ["int8", "int64", "float32", "float64", "boolean", "string"]:
    SAME[f"Cast whole to {target}"] = pipeline(SCALARS, use("Cast$Value", spec=target))
for target in ["int64", "float64", "string"]:
    SAME[f"Cast logical to {target}"] = pipeline(
        [EVERYTHING], use("Cast$Value", spec=",".join(f"{field}:{target}" for field in ["price", "day", "at", "stamp", "gone", "note"]))
    )

HEADED = [record(None, headers=[("a", "1"), ("b", "x"), ("a", "2")]), record(typed(INT8, 1), topic="db.public.users", timestamp=-1)]
SAME |= {
    "MaskField all types": pipeline([EVERYTHING], use("MaskField$Value", fields="tiny,big,part,real,paid,note,day,at,stamp,gone")),
    "MaskField decimal": pipeline([EVERYTHING], use("MaskField$Value", fields="price,real", replacement="9.99")),
    "MaskField bytes": pipeline([EVERYTHING], use("MaskField$Value", fields="blob")),
    "HeaderFrom all types": pipeline([EVERYTHING], use("HeaderFrom$Value", fields="part,blob,price,day,at,stamp", headers="a,b,c,d,e,f",
                                                       operation="copy")),
    "HeaderFrom struct": pipeline(PEOPLE[:1], use("HeaderFrom$Value", fields="home", headers="h", operation="copy")),
    "SetSchemaMetadata": pipeline([*PEOPLE[:4], typed(None, 1)], use("SetSchemaMetadata$Value", schema_name="a.B", schema_version="9")),
    "Flatten defaults": pipeline([typed(struct(a=optional(struct(b=scalar("int8", default=4)))), {"a": None}),
                                  typed(struct(m=mapping(TEXT, TEXT)), {"m": {}})], use("Flatten$Value")),
    "ExtractField escapes": pipeline([{"a.b": {"c`.d": 1}}], use("ExtractField$Value", field="`a.b`.`c\\`.d`", field_syntax_version="v2"),
                                     read=PLAIN),
    "InsertField no time": pipeline([record(typed(PERSON, BO), timestamp=-1)], use("InsertField$Value", timestamp_field="at")),
    "InsertHeader": pipeline(HEADED, use("InsertHeader", header="a", value_literal="17"), write_headers=WITH_SCHEMAS),
    "DropHeaders": pipeline(HEADED, use("DropHeaders", headers="a,c")),
    "RegexRouter": pipeline(HEADED * 2, use("RegexRouter", regex=r"(?<db>\w+)\.public\.(.*)", replacement="$2-${db}\\$")),
    "RegexRouter part": pipeline(HEADED, use("RegexRouter", regex="order", replacement="x")),
    "TimestampRouter": pipeline(HEADED, use("TimestampRouter")),
    "TimestampRouter format": pipeline(HEADED, use("TimestampRouter", topic_format="${timestamp}.${topic}", timestamp_format="YYYY-'W'ww")),
    "Filter": pipeline(HEADED, use("Filter")),
    "TopicNameMatches": pipeline(HEADED * 2, use("Filter"), predicate=use("predicates.TopicNameMatches", pattern="db.*|order")),
    "HasHeaderKey": pipeline(HEADED, use("Filter"), predicate=use("predicates.HasHeaderKey", name="b")),
    "RecordIsTombstone": pipeline(PEOPLE, use("Filter"), predicate=use("predicates.RecordIsTombstone")),
}  # fmt: skip

for number, transform in enumerate([
    use("Cast$Value", spec="a:bytes"), use("Cast$Value", spec="int8,a:int8"), use("Cast$Value", spec="a:b:int8"), use("Cast$Value"),
    use("ReplaceField$Value", renames="a"), use("InsertField$Value"), use("InsertField$Value", static_field="a"),
    use("SetSchemaMetadata$Key"), use("HeaderFrom$Key", fields="a,b", headers="a", operation="copy"), use("MaskField$Key", fields=""),
    use("RegexRouter", regex="(", replacement=""), use("ExtractField$Key", field="`a", field_syntax_version="V2"),
    use("TimestampConverter$Key", target_type="string"), use("TimestampConverter$Key", target_type="unix", format="yyyy-MM-ddTHH"),
    use("TimestampConverter$Key", target_type="unix", format="'a"), use("TimestampConverter$Key", target_type="year"),
]):  # fmt: skip
    SAME[f"refused {number}"] = pipeline([], transform)

# ---- times ----


def convert_time(target, **config):
    return use("TimestampConverter$Value", target_type=target, **config)


TIMES = [typed(INT64, NOON), typed(INT64, -1500), typed(TIMESTAMP, NOON), typed(DATE, 19782), typed(TIME, 47055123),
         typed(optional(INT64), None), typed(TEXT, "2024-02-29 13:04"), typed(TEXT, "soon"), typed(INT32, 5)]  # fmt: skip
for target in ["string", "unix", "Date", "Time", "Timestamp"]:
    SAME[f"TimestampConverter to {target}"] = pipeline(TIMES, convert_time(target, format="yyyy-MM-dd HH:mm"))
for unit in ["seconds", "microseconds", "nanoseconds"]:
    SAME[f"TimestampConverter in {unit}"] = pipeline([typed(INT64, 1709211855), *TIMES[1:3]], convert_time("unix", unix_precision=unit))

NEW_YEARS = [(day + 365 * year) * 86400000 + hour * 3600000 for year in (0, 50, 51, 56) for day, hour in ((-3, 0), (11, 12), (13, 23))]
SAME |= {
    "TimestampConverter field": pipeline([EVERYTHING, typed(optional(struct(stamp=INT64)), None), None, PEOPLE[1]],
                                         convert_time("string", field="stamp", format="yyyy-MM-dd'T'HH:mm:ss.SSSXXX")),
    "TimestampConverter field, plain": pipeline([{"at": NOON}, {}, {"at": 1.5}, None],
                                                convert_time("string", field="at", format="yyyy"), read=PLAIN),
    "format: all letters": pipeline([typed(INT64, t) for t in [NOON, *NEW_YEARS]], convert_time(
        "string", format="G y yy yyyyy Y YY M MM MMM MMMM L w W D d F E EEEE u a H k K h m s S SSSS z zzzz Z X 'o''clock' '' é")),
}  # fmt: skip

for pattern, texts in {
    "yyyy-MM-dd'T'HH:mm:ss.SSSXXX": ["2024-02-29T13:04:15.123Z", "2024-02-29T13:04:15.123-05:30", "2024-02-29T13:04:15Z", ""],
    "yyyyMMddHHmmssSSS": ["20240229130415123", "2024"],
    "yyyy-MM-dd": ["2024-2-9", "2024-02-29T13:04:15Z", " 1969-12-31", "2024/02/29"],
    "EEE, d MMM yyyy HH:mm:ss Z": ["Thu, 29 Feb 2024 13:04:15 +0100", "thursday, 29 FEBRUARY 2024 13:04:15 GMT"],
    "MM/dd/yy h:mm a z": ["02/29/24 12:04 AM UTC", "12/31/99 1:04 pm GMT-08:00", "01/01/2001 12:00 PM UTC"],
    "yyyy DDD kk": ["2024 060 24"],
}.items():
    SAME[f"parse: {pattern}"] = pipeline([typed(TEXT, text) for text in texts], convert_time("unix", format=pattern))

DIFFERENT |= {
    "Cast: too large": (pipeline(["300", "1e30"], use("Cast$Value", spec="int8"), read=PLAIN), [ERROR, ERROR]),
    "Cast: before 1970": (pipeline([typed(struct(d=DATE), {"d": -1})], use("Cast$Value", spec="d:string"), write=PLAIN),
                          ['{"d":"1969-12-31"}']),
    "Flatten: one name twice": (pipeline([{"a": {"b": 1}, "a.b": 2}], use("Flatten$Value"), read=PLAIN), [ERROR]),
    "Flatten: null stays": (pipeline([DEFAULTED], use("Flatten$Value"), read=NO_DEFAULTS, write={**NO_DEFAULTS, **PLAIN}),
                            ['{"id":1,"name":null}']),
    "SetSchemaMetadata: a scalar": (pipeline([typed(INT8, 1)], use("SetSchemaMetadata$Value", schema_name="n")),
                                    ['{"schema":{"type":"int8","optional":false,"name":"n"},"payload":1}']),
    "MaskField: a decimal": (pipeline([typed(struct(p=decimal(2)), {"p": "MDk="})], use("MaskField$Value", fields="p"), write=PLAIN),
                             ['{"p":"AA=="}']),
    "parse: fractions and ranges": (
        pipeline(['"1970-01-01 00:00:01.5"', '"1970-01-01 00:00:01.123456"', '"1970-02-30 00:00:00.000"'],
                 convert_time("unix", format="yyyy-MM-dd HH:mm:ss.SSSSSS"), read=PLAIN),
        ["1500", "1123", ERROR],
    ),
    "format: fractions": (pipeline(["1120"], convert_time("string", format="s.SSSSSS"), read=PLAIN), ['"1.120000"']),
    "TimestampConverter: no schema": (pipeline([str(NOON)], convert_time("Timestamp"), read=PLAIN), ['"2024-02-29T13:04:15.123Z"']),
}  # fmt: skip

# ---- Debezium ----

SOURCE = struct("io.debezium.connector.postgresql.Source", connector=TEXT, ts_ms=INT64, table=TEXT, lsn=optional(INT64),
                snapshot=scalar("string", optional=True, name="io.debezium.data.Enum", version=1, default="false"))  # fmt: skip


def change(row, op, before, after, key=None):
    schema = struct("db.public.t.Envelope", before=optional(row), after=optional(row), source=SOURCE, op=TEXT, ts_ms=optional(INT64),
                    transaction=optional(struct("event.block", id=TEXT, total_order=INT64)))  # fmt: skip
    source = {"connector": "postgresql", "ts_ms": 5, "table": "t", "lsn": 99, "snapshot": "true"}
    return record(typed(schema, {"before": before, "after": after, "source": source, "op": op, "ts_ms": 6, "transaction": None}), key)


ROW = struct("db.public.t.Value", id=INT32, to=optional(TEXT))
OLD, NEW = {"id": 1, "to": "old"}, {"id": 1, "to": None}
CHANGES = [change(ROW, "c", None, OLD, typed(INT32, 1)), change(ROW, "u", OLD, NEW), change(ROW, "d", OLD, None), None,
           change(ROW, "t", None, None), typed(PERSON, BO)]  # fmt: skip
UNWRAP = "io.debezium.transforms.ExtractNewRecordState"
for mode in ["drop", "tombstone", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"]:
    SAME[f"unwrap {mode}"] = pipeline(CHANGES, use(UNWRAP, delete_tombstone_handling_mode=mode, add_headers="op", route_by_field="to"))
SAME |= {
    "unwrap": pipeline(CHANGES, use(UNWRAP)),
    "unwrap additions": pipeline(CHANGES, use(
        UNWRAP, delete_tombstone_handling_mode="rewrite", add_fields="op, table,source.ts_ms,ts_ms,lsn:at,snapshot,id,absent",
        add_headers="source.table,lsn:at,total_order", add_headers_prefix="h.")),
    "unwrap plain": pipeline([{"before": None, "after": OLD, "op": "c"}], use(UNWRAP), read=PLAIN),
    "unwrap by a number": pipeline(CHANGES[:1], use(UNWRAP, route_by_field="id")),
}  # fmt: skip

OUTBOX = struct("db.public.outbox.Value", id=TEXT, aggregatetype=optional(TEXT), aggregateid=TEXT, type=TEXT, payload=optional(TEXT),
                n=INT32, at=optional(scalar("int64", name="io.debezium.time.MicroTimestamp", version=1)))  # fmt: skip
ROUTER = "io.debezium.transforms.outbox.EventRouter"


def event(payload, op="c", **more):
    row = {"id": "e1", "aggregatetype": "order", "aggregateid": "o1", "type": "Paid", "payload": payload, "n": 3, "at": NOON * 1000 + 9}
    return change(OUTBOX, op, row if op == "d" else None, None if op == "d" else {**row, **more})


EVENTS = [event('{"a":1}'), event(" ", "r", at=None), event(None), event("x", "u"), event("x", "d"), None, typed(PERSON, BO)]
PAYLOADS = [event(json.dumps(p)) for p in [
    {"s": "x", "i": 1, "l": 2**40, "d": 1.5, "b": True, "null": None, "empty": [], "o": {"list": [1, None], "rows": [{"a": 1}, {"a": 2}]}},
    {"mixed": [1, "a"]}, "text",
]] + [event("{"), event(None)]  # fmt: skip
SAME |= {
    "outbox": pipeline([*EVENTS, event("x", aggregatetype=None)], use(ROUTER)),
    "outbox columns": pipeline(EVENTS, use(
        ROUTER, table_field_event_id="n", table_field_event_key="id", table_field_event_timestamp="at", route_by_field="type",
        route_topic_regex="P(.*)", route_topic_replacement="events.$1", route_tombstone_on_empty_payload="true",
        table_op_invalid_behavior="fatal", table_fields_additional_placement="type:header:kind,n:partition,aggregateid:header")),
    "outbox envelope": pipeline(EVENTS, use(ROUTER, table_fields_additional_placement="type:envelope:kind,n:envelope",
                                            table_field_event_schema_version="n")),
    "outbox missing column": pipeline(EVENTS[:1], use(ROUTER, table_fields_additional_placement="absent:header")),
    "outbox missing payload": pipeline(EVENTS[:1], use(ROUTER, table_field_event_payload="absent")),
    "outbox ignored column": pipeline(EVENTS[:1], use(ROUTER, table_fields_additional_placement="absent:envelope",
                                                      table_field_additional_missing="ignore")),
    "outbox bad placement": pipeline([], use(ROUTER, table_fields_additional_placement="type")),
    "outbox expanded": pipeline(PAYLOADS, use(ROUTER, table_expand_json_payload="true")),
    "outbox expanded fully": pipeline(PAYLOADS, use(ROUTER, table_expand_json_payload="true", table_json_payload_null_behavior="optional_bytes",
                                                    table_json_payload_empty_array_behavior="optional_string")),
}  # fmt: skip

DIFFERENT["outbox: an array"] = (
    pipeline([event('[{"a":1},{"b":{"c":2}}]')], use(ROUTER, table_expand_json_payload="true"), write=PLAIN),
    ['[{"a":1,"b":null},{"a":null,"b":{"c":2}}]'],
)
