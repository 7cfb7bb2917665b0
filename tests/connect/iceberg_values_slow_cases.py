"""The way of values into the columns of an Iceberg table, as pyiceberg reads them, before and after their files are merged."""

import contextlib
import datetime
import json
import math
import uuid
from decimal import Decimal

from lib import lake
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode
from lib.sinks import DEAD_LETTERS, base64_of, logical, struct, unscaled

from postgres_sink.tools import produce

SCHEMAS = {"value.converter.schemas.enable": "true"}
PROTOBUF = {"value.converter": "ProtobufConverter", "value.converter.schemas.enable": None}
OWN = ["_kafka_partition", "_kafka_offset", "_kafka_timestamp", "_kafka_key", "_kafka_headers", "_json"]
MOMENT = datetime.datetime(2026, 1, 1, 10, 0, 0, 123456, datetime.timezone.utc)
FILES_MERGED = 10
NESTED = {"schema": struct(inner=struct(x="int32")), "payload": {"inner": {"x": 1}}}


class Table:
    """A topic, its sink and its table, all with one name."""

    def __init__(self, node, config=None, name="t"):
        self.node, self.name, self.sent, self.folder = node, name, 0, node.path(name)
        node.web.create(name)
        node.create(name, lake.sink(node, name, {"directory": self.folder, "path.period": "none", "iceberg.maintenance.interval-ms": 0,
                                                 **(config or {})}))  # fmt: skip

    def metadata(self):
        return lake.metadata_in(self.folder, self.name)

    def load(self):
        return lake.load_from(self.folder, self.name)

    def wait(self, more):
        self.sent += more
        lake.wait_position(self.node, self.metadata, self.sent, self.name)

    def change(self, changes):
        """Returns when the next task has started."""
        started = f"task 0 of {self.name} starts"
        before = self.node.broker.wait_for_log(started).count(started)
        self.node.change(self.name, changes)
        wait_for(lambda: self.node.broker.wait_for_log(started).count(started) > before, "the next task", TIMEOUT)

    def send(self, *values):
        """One batch, and so one file. A tuple is a whole record."""
        produce(self.node.bootstrap, self.name, [value if isinstance(value, tuple) else (None, value) for value in values])
        self.wait(len(values))

    def send_typed(self, schema, *payloads):
        self.send(*({"schema": schema, "payload": payload} for payload in payloads))

    def types(self):
        return {field.name: str(field.field_type) for field in self.load().schema().fields if field.name not in OWN}

    def cells(self):
        """Of each row, those that are not null."""
        return [{name: cell for name, cell in row.items() if cell is not None and name not in OWN[:-1]} for row in lake.rows(self.load())]

    def check_filters(self, *columns):
        """Each value is found by a filter for it, which bounds could prevent."""
        table, expressions = self.load(), lake.module("pyiceberg.expressions")
        rows = lake.rows(table)
        for column in columns:
            for value in {row[column] for row in rows}:
                wanted = [row["_kafka_offset"] for row in rows if row[column] is value or row[column] == value]
                if value is None:
                    condition = expressions.IsNull(column)
                else:
                    condition = expressions.IsNaN(column) if isinstance(value, float) and math.isnan(value) else expressions.EqualTo(column, value)
                found = lake.rows(table, row_filter=condition, selected_fields=("_kafka_offset",))
                equal([row["_kafka_offset"] for row in found], wanted, f"the rows where {column} is {value!r:.100}")

    def count_files(self):
        return int(self.metadata()["snapshots"][-1]["summary"]["total-data-files"])

    def check_merge(self, *filtered, files_left=1):
        """Tombstones make the files that are missing for a merge."""
        self.check_filters(*filtered)
        while self.count_files() < FILES_MERGED + files_left - 1:
            self.send(None)
        before = repr(self.cells())
        self.node.change(self.name, {"iceberg.maintenance.interval-ms": 200})
        wait_for(lambda: self.count_files() == files_left, "the merge", TIMEOUT, 0.2)
        equal(repr(self.cells()), before, "the rows after the merge")
        self.check_filters(*filtered)

    @contextlib.contextmanager
    def altered(self):
        """As another engine would do it. Yields the columns by name; new ids are from 100 to 199."""
        metadata, version = self.metadata(), len(lake.versions(self.folder, self.name)) + 1
        columns = {field["name"]: field for field in self.metadata()["schemas"][-1]["fields"]}
        yield columns
        metadata["schemas"].append({"type": "struct", "schema-id": len(metadata["schemas"]), "fields": list(columns.values())})
        metadata |= {"current-schema-id": len(metadata["schemas"]) - 1, "last-column-id": max(199, metadata["last-column-id"])}
        with open(f"{self.folder}/kafka/{self.name}/metadata/v{version}.metadata.json", "x", encoding="utf-8") as file:
            json.dump(metadata, file)


def decimal(scale):
    return logical("bytes", "Decimal", scale=str(scale))


@case(seconds=300, needs=())
def plain_json_and_its_misfits():
    misfits = ['"n":5.5', '"x":9007199254740993', '"x":0.1234567890123456789', '"x":1e999', '"s":"\\ud800"', '"s":7', '"s":{}', '"n":1,"n":2',
               '"N":1', '"É":1', '"_pos":1', '"_json":"a"', '"_KAFKA_key":1', '"":1', '"a\\u0000":1', f'"{"a" * 1001}":1']  # fmt: skip
    with ConnectNode() as node:
        table = Table(node)
        table.send({"n": 1, "x": 2, "s": "a\0\n", "é": True, "deep": {"a": [1]}, "none": None}, {"x": 2.5})
        table.send(b'{ "n" : 5.0,\n "x":9007199254740992, "deep":"text"}', b'{"deep":[1.50,{"a":1,"a":2}]}', None, b"7")
        table.send(*(f'{{{text},"é":false}}'.encode() for text in misfits))

        equal(table.types(), {"n": "long", "x": "double", "s": "string", "é": "boolean", "deep": "string", "value": "long"}, "the columns")
        equal([field.name for field in table.load().schema().fields][6:], OWN, "the last columns")
        equal(table.cells(), [{"n": 1, "x": 2, "s": "a\0\n", "é": True, "deep": '{"a":[1]}'}, {"x": 2.5}, {"n": 5, "x": 2**53, "deep": '"text"'},
                              {"deep": '[1.50,{"a":1,"a":2}]'}, {}, {"value": 7},
                              *({"é": False, "_json": f'{{{text},"é":false}}'} for text in misfits)], "the rows")  # fmt: skip
        equal(lake.position(table.metadata())["misfits"], len(misfits), "the count")
        table.check_merge("n", "x", "s")


@case(seconds=300, needs=())
def flat_and_nested_files_have_the_same_values():
    """DuckDB parses a file's lines only if they have nested values other than headers. Otherwise ottla does."""
    columns = {
        "n": ("int64", [-2**63, 2**63 - 1, 10**18 - 1]), "i": ("int32", [-2**31, 2**31 - 1]), "b": ("boolean", [True, False]),
        "x": ("double", [-0.0, 5e-324, 1.7976931348623157e308, 0.1 + 0.2, 1e22, 123456.789, "NaN", "Infinity", "-Infinity"]),
        "f": ("float", [0.1, 1e-45, 3.4028234e38, "NaN", "-Infinity"]), "d": (decimal(2), [-0.01, 10**35]),
        "s": ("string", ["", "NaN", "null", "\0\n\\\"", "é\U0010ffff", "long" * 200000]), "y": ("bytes", ["", "AP8="]),
        "day": (logical("int32", "Date"), [-719162, 2932896]), "time": (logical("int32", "Time"), [0, 86399999]),
        "at": (logical("int64", "Timestamp"), [-1, 253402300799999]),
    }  # fmt: skip
    schema = struct(**{name: kind for name, (kind, _) in columns.items()})
    payloads = [{name: value} for name, (_, values) in columns.items() for value in values]
    with ConnectNode() as node:
        table = Table(node, SCHEMAS)
        table.send_typed(schema, *payloads)
        table.send(*({"schema": schema, "payload": payload} for payload in payloads), NESTED)

        cells = table.cells()[:-1]
        equal([list(row) for row in cells], [list(payload) for payload in payloads] * 2, "the columns that have values")
        equal(repr(cells[: len(payloads)]), repr(cells[len(payloads) :]), "the values")


@case(seconds=300, needs=())
def odd_names():
    names = ["a.b", ".", "a b", "it's", 'say "a"', "`", "\\", "1", "größe", "a\u00a0b", "$1", "*", "select", "filename", "file_index",
             "file_row_number", "__duckdb_field_id", "__filename", "input", "pos", "d", "x" * 600]  # fmt: skip
    inner, values = dict.fromkeys(names, "int32"), {name: i for i, name in enumerate(names)}
    with ConnectNode() as node:
        table = Table(node, SCHEMAS)
        table.send_typed(struct(**inner, s=struct(**inner)), {**values, "s": values})
        table.send_typed(struct(a=struct(b="int32"), **{"s.1": "int32"}), {"a": {"b": 1}}, {"s.1": 1})
        equal(table.cells(), [{**values, "s": values}, {"_json": '{"a":{"b":1},"s.1":null}'}, {"_json": '{"a":null,"s.1":1}'}], "the rows")
        table.check_merge(*names)

        upserted = Table(node, {"iceberg.tables.upsert-mode-enabled": "true", "iceberg.maintenance.interval-ms": 200}, "u")
        upserted.send(*((key, values) for key in range(3)))
        upserted.send((0, None), (2, None))
        wait_for(lambda: upserted.metadata()["snapshots"][-1]["summary"]["total-records"] == "1", "the merge", TIMEOUT, 0.2)
        equal((upserted.cells(), lake.rows(upserted.load())[0]["_kafka_key"]), ([values], b"1"), "the row that is left")


@case(seconds=300, needs=())
def schemas_evolve():
    def nest(item):
        return struct(s=item, l={"type": "array", "items": item}, m={"type": "map", "keys": {"type": "string"}, "values": item},
                      p={"type": "map", "keys": {"type": "int8"}, "values": item})  # fmt: skip

    def sent(item):
        return {"s": item, "l": [item], "m": {"k": item}, "p": [[1, item]]}

    def read(**fields):
        item = dict.fromkeys(["n", "x", "d", "b", "new", "d__decimal3"]) | fields
        return {"s": item, "l": [item], "m": [("k", item)], "p": [{"key": 1, "value": item}]}

    old = nest(struct(n="int16", x="float", d=decimal(2), b="bytes"))
    new = nest(struct(new=struct(a="string"), x="double", n="int64", d=decimal(3)))
    with ConnectNode() as node:
        table = Table(node, SCHEMAS)
        table.send_typed(old, sent({"n": 1, "x": 0.1, "d": unscaled(-5), "b": base64_of(b"\xff\\x00")}))
        table.send_typed(new, {})
        schema = table.load().schema()
        equal([str(schema.find_type(f"l.element.{name}")) for name in ("n", "x", "new.a")], ["long", "double", "string"], "types after a null")

        table.send_typed(new, sent({"n": 2**62, "x": 0.1, "d": unscaled(1250), "new": {"a": "b"}}), sent({"n": 3, "d": unscaled(1251)}))
        table.send_typed(old, sent({"n": 4}))
        cells = table.cells()
        del cells[1]  # pyiceberg shows a null list of structs as an empty one, so Arrow reads that row
        (task,) = table.load().scan(row_filter="_kafka_offset = 1").plan_files()
        nulls = lake.module("pyarrow.parquet").read_table(task.file.file_path, columns=list("slmp"))
        equal(nulls.to_pylist(), [dict.fromkeys("slmp")], "nulls")
        equal(cells, [read(n=1, x=0.10000000149011612, d=Decimal("-0.05"), b=b"\xff\\x00"),
                      read(n=2**62, x=0.1, d=Decimal("1.25"), d__decimal3=Decimal("1.25"), new={"a": "b"}),
                      read(n=3, d__decimal3=Decimal("1.251")), read(n=4)], "the rows")  # fmt: skip
        equal([len(lake.rows(table.load(), row_filter=text)) for text in ("s.n = 1", "s.n > 4", "s.n is null")], [1, 1, 1], "filters")
        table.check_merge()


@case(seconds=300, needs=())
def times():
    kinds = {"day": logical("int32", "Date"), "clock": logical("int64", "io.debezium.time.MicroTime"),
             "local": logical("int64", "io.debezium.time.MicroTimestamp"), "at": logical("int64", "Timestamp")}  # fmt: skip
    first = {"day": -719162, "clock": 0, "local": -1, "at": -62135596800000}
    last = {"day": 2932896, "clock": 86399999999, "local": 253402300799999999, "at": 1767261600120}
    beyond = {"day": 2**31 - 1, "clock": 86400000000, "local": -(2**63), "at": 2**63 - 1}
    shown = [["0001-01-01", "00:00:00", "1969-12-31 23:59:59.999999", "0001-01-01 00:00:00+00:00"],
             ["9999-12-31", "23:59:59.999999", "9999-12-31 23:59:59.999999", "2026-01-01 10:00:00.120000+00:00"], ["None"] * 4]  # fmt: skip
    with ConnectNode() as node:
        table = Table(node, SCHEMAS | {"iceberg.time-of-day": "time"})
        for value in (first, last, beyond):
            table.send_typed(struct(**kinds, s=struct(**kinds)), {**value, "s": value})
        cells = table.cells()
        equal([[str(row.get(name)) for name in kinds] for row in cells], shown, "columns")
        equal([[str(row["s"][name]) for name in kinds] for row in cells], shown, "fields of a struct")
        equal(json.loads(cells[2]["_json"])["clock"], "24:00:00.000000", "the misfit")
        table.check_merge(*kinds)


@case(seconds=300, needs=())
def bounds_hide_no_row():
    texts = ["", "a" * 39 + "é" + "z", "a" + "€" * 200, "\U0010ffff" * 100, "\ud7ff" * 100, "\x7f" * 300, "a" * 300 + "b"]
    reals, numbers = [-0.0, 0.0, "NaN", "-Infinity", 5e-324, 1e300, 0.1], [0, -1, 127, 128, -129, 10**38 - 1, 1 - 10**38]
    schema = struct(s="string", x="double", d=decimal(38), b="bytes")
    with ConnectNode() as node:
        table = Table(node, SCHEMAS)
        for text, real, number in zip(texts, reals, numbers):
            table.send_typed(schema, {"s": text, "x": real, "d": unscaled(number), "b": base64_of(b"\xff" * len(text))})
        table.send_typed(schema, *[{"x": 0.0}, {"x": -0.0}] * 100)
        equal([repr(row["x"]) for row in table.cells()], [repr(float(x)) for x in reals + [0.0, -0.0] * 100], "the doubles")
        for condition, files in (("_kafka_offset = 3", 1), ("d < 0." + "0" * 38, 3)):
            equal(len(list(table.load().scan(row_filter=condition).plan_files())), files, f"the files to read for {condition}")
        table.check_merge("s", "x", "d", "b")


@case(seconds=300, needs=())
def bounds_of_several_row_groups():
    """Two hundred columns make the groups short. Only the second has extreme values, and the third has none."""
    fields = {"n": "int64", "x": "double", "y": "double", "d": decimal(2), "at": logical("int64", "Timestamp"), "s": "string", "t": "string"}
    schema = struct(**fields, **{f"c{i}": "int8" for i in range(200)})
    usual = {"n": 9, "x": 9, "y": 1, "d": 9, "at": 9, "s": "m", "t": "m"}
    low = {"n": -300, "x": -300, "y": "NaN", "d": -300, "at": -300, "s": "a" + "€" * 200}
    high = {"n": 256, "x": 256, "y": 2, "d": 256, "at": 256, "s": "é", "t": "\U0010ffff" * 100}
    with ConnectNode() as node:
        table = Table(node, {**SCHEMAS, "value.converter.schema.content": json.dumps(schema), "iceberg.control.commit.interval-ms": 10000})
        table.send(usual, *[{}] * 13000, low, high, *[{}] * 13000)
        for condition in ("n = -300", "n > 9", "x < 9", "x > 9", "y is nan", "y = 2", "d = -300.00", "d = 256.00", "s < 'b'", "s = 'é'", "t > 'n'",
                          "at < '1970-01-01T00:00:00+00:00'", "at > '1970-01-01T00:00:00.1+00:00'"):  # fmt: skip
            equal(len(lake.rows(table.load(), row_filter=condition, selected_fields=("n",))), 1, condition)


@case(seconds=300, needs=())
def keys_headers_and_bytes_that_are_no_text():
    headers = [("h", b"\xff\\x"), ("h", None), ("", b""), ("\udcff", b"1")]
    with ConnectNode() as node:
        table = Table(node, {"value.converter": "StringConverter", "value.converter.schemas.enable": None, "transforms": "add",
                             "transforms.add.type": "InsertHeader", "transforms.add.header": "n", "transforms.add.value.literal": "5"})  # fmt: skip
        table.send((b"\0\xff", b"text", headers), (b"", "é".encode() + b"\xe9\xed\xffA"), (None, None))
        rows = lake.rows(table.load())
        equal([row["_kafka_key"] for row in rows], [b"\0\xff", b"", None], "keys")
        equal([tuple(one.values()) for one in rows[0]["_kafka_headers"]], [*headers[:3], ("ÿ", b"1"), ("n", b"5")], "headers")
        equal(table.cells(), [{"value": "text"}, {"_json": '"é\\u00E9\\u00ED\\u00FFA"'}, {}], "values")


@case(seconds=300, needs=())
def null_stays_null_and_microseconds_stay():
    avro = {"type": "record", "name": "E", "fields": [{"name": "n", "type": ["int", "null"], "default": 7},
                                                      {"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}}]}  # fmt: skip
    protobuf = ('syntax = "proto2"; import "google/protobuf/timestamp.proto"; '
                "message E { optional int32 n = 1 [default = 7]; optional google.protobuf.Timestamp at = 2; }")  # fmt: skip
    json_schema = {"type": "object", "properties": {"n": {"oneOf": [{"type": "null"}, {"type": "integer", "default": 7}]}}}
    cast = {"transforms": "cast", "transforms.cast.type": "Cast$Value", "transforms.cast.spec": "n:int64"}
    exact, finer = {"n": None, "at": "2026-01-01T10:00:00.123456Z"}, '{"n":null,"at":"2026-01-01T10:00:00.123456789Z"}'

    with ConnectNode() as node:
        for name, more, cells in (("plain", {}, {}), ("cast", cast, {}), ("asked", {"value.converter.replace.null.with.default": "true"}, {"n": 7})):
            table = Table(node, SCHEMAS | more, name)
            table.send_typed(struct(n={"type": "int32", "default": 7}), {"n": None}, {})
            equal(table.cells(), [cells, {"n": 7}], f"{name}: a null, and a missing field")

        for name, converter, schema, lines, cells in (
            ("avro", "AvroConverter", json.dumps(avro), [json.dumps(exact)], [{"at": MOMENT}]),
            ("protobuf", "ProtobufConverter", protobuf, [json.dumps(exact), finer], [{"at": MOMENT}, {"at": MOMENT, "_json": finer}]),
            ("json", "JsonSchemaConverter", json.dumps(json_schema), ['{"n":null}'], [{}]),
        ):
            table = Table(node, {"value.converter": converter, "value.converter.schemas.enable": None, **cast}, name)
            node.expect(200, "POST", f"/subjects/{name}-value/versions", {"schemaType": name.upper(), "schema": schema})
            node.produce(name, lines, "--value-schema", "latest")
            table.wait(len(lines))
            equal(table.cells(), cells, name)


@case(seconds=300, needs=())
def zoned_timestamps():
    zoned = logical("string", "io.debezium.time.ZonedTimestamp")
    texts = ["2026-01-01T10:00:00.123456Z", "2026-01-01T11:30:00.123456+01:30", "2026-01-01T10:00:00.123456001Z", "infinity"]
    with ConnectNode() as node:
        table = Table(node, SCHEMAS)
        table.send_typed(struct(old="string"), {"old": texts[0]})  # the column that earlier releases made
        table.send_typed(struct(old=zoned, new=zoned, s=struct(at=zoned)), *({"old": text, "new": text, "s": {"at": text}} for text in texts))

        equal([table.types()[name] for name in ("old", "new")], ["string", "timestamptz"], "the columns")
        equal([(row["old"], row.get("new"), row["s"]["at"], "_json" in row) for row in table.cells()[1:]],
              [(texts[0], MOMENT, MOMENT, False), (texts[1], MOMENT, MOMENT, False), (texts[2], MOMENT, MOMENT, True),
               ("infinity", None, None, True)], "the rows")  # fmt: skip
        table.check_merge("new")
        equal(len(lake.rows_by_daft(table.folder, "t")), table.sent, "the rows that Daft reads in a merged file")


def send_protobuf(table, body, *values):
    imports = "".join(f'import "google/protobuf/{name}.proto"; ' for name in ("timestamp", "struct", "wrappers"))
    schema = {"schemaType": "PROTOBUF", "schema": f'syntax = "proto3"; {imports} {body}'}
    table.node.expect(200, "POST", f"/subjects/{table.name}-value/versions", schema)
    table.node.produce(table.name, map(json.dumps, values), "--value-schema", "latest")
    table.wait(len(values))


@case(seconds=300, needs=())
def only_a_free_field_is_json():
    body = """message E { double price = 1; google.protobuf.Timestamp created = 2; google.protobuf.Struct extra = 3; Part part = 4;
                          google.protobuf.Int64Value n = 5; }
              message Part { float weight = 1; repeated google.protobuf.Value notes = 2; }"""
    values = [{"price": 5, "created": "2026-01-01T10:00:00.123456Z", "extra": {"a": [1]}, "part": {"weight": 2, "notes": ["a"]}},
              {"price": 5.5, "n": 7}]  # fmt: skip
    with ConnectNode() as node:
        table = Table(node, PROTOBUF)
        send_protobuf(table, body, values[0])
        send_protobuf(table, body, values[1])
        equal(table.cells(), [{"price": 5, "created": MOMENT, "extra": '{"a":[1]}', "part": {"weight": 2, "notes": ['"a"']}},
                              {"price": 5.5, "n": {"value": 7}}], "the rows")  # fmt: skip

        # Earlier releases read such records as plain JSON. The columns that they made are still filled.
        earlier = Table(node, name="earlier")
        earlier.send(values[0] | {"n": 1})
        earlier.change(PROTOBUF)
        send_protobuf(earlier, body, values[0] | {"n": 1}, values[1])
        first, second, third = earlier.cells()
        equal(second, first | {"price__double": 5, "n__struct": {"value": 1}, "part": '{"weight":2.0,"notes":["a"]}'}, "the same record again")
        equal(third, {"price__double": 5.5, "n": 7, "n__struct": {"value": 7}}, "a fraction")

        masks = {"transforms": "mask", "transforms.mask.type": "MaskField$Value", "transforms.mask.fields": "extra"}
        masked = Table(node, PROTOBUF | masks, "masked")
        send_protobuf(masked, body, {"extra": {"a": 1}})
        equal(masked.cells(), [{"price": 0, "extra": '""'}], "a masked free field")

        large = Table(node, PROTOBUF, "large")
        send_protobuf(large, "message E { uint64 hash = 1; google.protobuf.Struct extra = 2; }", {"hash": str(2**63), "extra": {}})
        equal(large.cells(), [{"hash": str(2**63), "extra": "{}"}], "a record that only JSON holds")


@case(seconds=300, needs=())
def a_field_keeps_its_column():
    with ConnectNode() as node:
        table = Table(node, PROTOBUF)
        send_protobuf(table, "message E { string a = 1; string b = 2; oneof pay { string card = 3; } }", {"a": "1", "b": "2", "card": "3"})
        table.change({"iceberg.control.commit.interval-ms": 201})  # only the table remembers the numbers
        send_protobuf(table, "message E { oneof new { string b = 1; } string c = 2; oneof pay { string visa = 3; } string a = 4; }",
                      {"b": "1", "c": "2", "visa": "3", "a": "4"})  # fmt: skip
        row = {"a": "1", "b": "2", "pay_0": {"card": "3"}}
        equal(table.cells(), [row, row | {"a__2": "4"}], "the rows")
        node.broker.wait_for_log("the field visa is in the column card")

        # Numbers mean nothing to another message, or after a transformation has renamed the field.
        node.expect(200, "PUT", "/config", {"compatibility": "NONE"})
        send_protobuf(table, "message Other { string x = 1; }", {"x": "5"})
        table.change({"transforms": "name", "transforms.name.type": "ReplaceField$Value", "transforms.name.renames": "x:y"})
        send_protobuf(table, "message Other { string x = 1; }", {"x": "6"})
        equal(table.cells()[2:], [{"x": "5"}, {"y": "6"}], "the later rows")

        by_name = Table(node, PROTOBUF | {"value.converter.match.fields.by.number": "false"}, "named")
        send_protobuf(by_name, "message E { string a = 1; string b = 2; }", {"a": "1", "b": "2"})
        send_protobuf(by_name, "message E { string b = 1; }", {"b": "3"})
        equal(by_name.cells(), [{"a": "1", "b": "2"}, {"b": "3"}], "without numbers")


@case(seconds=300, needs=())
def fields_that_are_numbered_by_their_order():
    def message(names):
        return "message orders { " + "".join(f"string {name} = {number}; " for number, name in enumerate(names, 1)) + "}"

    with ConnectNode() as node:
        table = Table(node, PROTOBUF)
        versions = ("abcd", "acd", "acde", "abcd", "ade")
        node.expect(200, "PUT", "/config", {"compatibility": "NONE"})
        for count, names in enumerate(versions):
            send_protobuf(table, f"{message(names)} message Unused{count} {{}}", {name: name for name in names})
        equal(table.cells(), [{name: name for name in names} for names in versions], "the rows")

        # A table from before the tags has a column for each name of a renamed field.
        earlier = Table(node, name="earlier")
        earlier.send({"price": "1", "total": "2"})
        earlier.change(PROTOBUF)
        send_protobuf(earlier, "message E { string price = 5; }", {"price": "3"})
        send_protobuf(earlier, "message E { string total = 5; }", {"total": "4"})
        equal(earlier.cells()[1:], [{"price": "3"}, {"total": "4"}], "the rows of the earlier table")


@case(seconds=300, needs=())
def a_record_becomes_a_branch_of_a_union():
    address = {"type": "record", "name": "Address", "fields": [{"name": "street", "type": "string"}]}
    with ConnectNode() as node:
        table = Table(node, {"value.converter": "AvroConverter", "value.converter.schemas.enable": None})
        for kind, value in (address, {"street": "High"}), ([address, "long"], {"Address": {"street": "Low"}}):
            schema = {"type": "record", "name": "R", "fields": [{"name": "to", "type": kind}]}
            node.expect(200, "POST", "/subjects/t-value/versions", {"schema": json.dumps(schema)})
            node.produce("t", [json.dumps({"to": value})], "--value-schema", "latest")
            table.wait(1)
        equal(table.cells()[1]["to__struct"]["Address"], {"street": "Low"}, "the sibling")
        node.wait_trace("t", "new column to__struct")


@case(seconds=300, needs=())
def a_union_keeps_its_column_in_lower_case():
    pets = [{"type": "record", "name": name, "fields": [{"name": "age", "type": "int"}]} for name in ("Cat", "Dog")]
    schema = {"type": "record", "name": "R", "fields": [{"name": "pet", "type": pets}]}
    with ConnectNode() as node:
        table = Table(node, {"value.converter": "AvroConverter", "value.converter.schemas.enable": None, "iceberg.column-names": "lower"})
        node.expect(200, "POST", "/subjects/t-value/versions", {"schema": json.dumps(schema)})
        for age in range(3):
            node.produce("t", [json.dumps({"pet": {"Cat": {"age": age}}})], "--value-schema", "latest")
            table.wait(1)
        equal(table.cells(), [{"pet": {"cat": {"age": age}, "dog": None}} for age in range(3)], "the cells")


@case(seconds=300, needs=())
def a_schema_rounds_no_number():
    fitting = ["2", "9007199254740992", "0.1", "0.10000000000000001", "5.684341886080802e-14"]
    rounded = ["9007199254740993", "9007199254740993.0", "0.1234567890123456789", "1e-999", "1e999"]
    lines = [f'{{"x":{number},"n":1}}' for number in rounded + fitting]
    cells = [{"n": 1, "_json": line} for line in lines[: len(rounded)]] + [{"x": float(number), "n": 1} for number in fitting]
    connect_schema = {**SCHEMAS, "value.converter.schema.content": json.dumps(struct(x="double", n="int64"))}
    json_schema = {"type": "object", "properties": {"x": {"type": "number"}, "n": {"type": "integer"}}}

    with ConnectNode() as node:
        table = Table(node, connect_schema)
        table.send(*(line.encode() for line in lines))
        equal(table.cells(), cells, "with JsonConverter")

        table = Table(node, {"value.converter": "JsonSchemaConverter", "value.converter.schemas.enable": None}, "registered")
        node.expect(200, "POST", "/subjects/registered-value/versions", {"schemaType": "JSON", "schema": json.dumps(json_schema)})
        node.produce("registered", lines, "--value-schema", "latest")
        table.wait(len(lines))
        equal(table.cells(), cells, "with JsonSchemaConverter")

        cast = {"transforms": "cast", "transforms.cast.type": "Cast$Value", "transforms.cast.spec": "x:float64"}
        table = Table(node, connect_schema | cast, "cast")
        table.send(lines[0].encode())
        equal(table.cells(), [{"x": 2**53, "n": 1}], "rounded on request")

        table = Table(node, SCHEMAS, "more")
        table.send(json.dumps({"schema": struct(n="int64"), "payload": {"n": 1, "more": "kept"}}).encode())
        equal(table.cells(), [{"n": 1, "more": "kept"}], "a member that the schema lacks")


@case(seconds=300, needs=())
def names_that_java_confuses_with_the_parts_of_a_map_or_list():
    item, value = struct(key="int32", Value="int32", Element="int32"), {"key": 1, "Value": 2, "Element": 3}
    schema = struct(l={"type": "array", "items": item}, m={"type": "map", "keys": {"type": "string"}, "values": item})
    payload = {"l": [value], "m": {"k": value}}
    with ConnectNode() as node:
        table = Table(node, SCHEMAS)
        table.send_typed(schema, payload)
        (cells,) = table.cells()
        equal(json.loads(cells.pop("_json")), payload, "the misfit")
        equal(cells, {"l": [{"key": 1, "Value": 2}], "m": [("k", {"key": 1, "Element": 3})]}, "the other fields")


@case(seconds=300, needs=())
def a_placeholder_replaces_no_row():
    text = "__debezium_unavailable_value"
    forms = [text, base64_of(text.encode()), text.encode().hex(), json.dumps({text: text}, separators=(",", ":")), list(text.encode()), {"b": text}]
    with ConnectNode() as node:
        table = Table(node, {"iceberg.tables.upsert-mode-enabled": "true", **DEAD_LETTERS})
        table.send((1, {"a": f"{text}!"}), *((1, {"a": form}) for form in forms))
        equal((table.cells(), len(node.records("dead"))), ([{"a": f"{text}!"}], len(forms)), "rows and dead letters")


@case(seconds=600, needs=())
def wide_tables_and_huge_values():
    with ConnectNode({"message.max.bytes": 30 << 20}) as node:
        wide = Table(node, {"iceberg.control.commit.interval-ms": 2000}, "wide")
        wide.send(*({f"c{i % 2100}": "x"} for i in range(6300)))
        rows = lake.rows(wide.load(), selected_fields=("c0", "_json"))
        equal([sum(bool(row[name]) for row in rows) for name in ("c0", "_json")], [3, 3 * (2100 - len(wide.types()))], "cells and misfits")

        huge = Table(node, {"value.converter": "StringConverter", "value.converter.schemas.enable": None, "errors.tolerance": "all"}, "huge")
        huge.send(b"\1" * (11 << 20), b"a" * (18 << 20))  # the first takes 66 MiB as JSON
        check(huge.cells() == [{"value": "a" * (18 << 20)}], "the huge value has changed")

        grown = Table(node, {**SCHEMAS, "iceberg.control.commit.interval-ms": 3000}, "grown")
        narrow, broad = ({"type": "array", "items": struct(**{f"f{i}": "string" for i in range(n)})} for n in (1, 1500))
        grown.send({"schema": narrow, "payload": [{}] * 200000}, {"schema": broad, "payload": [{}]})
        equal(len(lake.rows(grown.load(), selected_fields=("_kafka_offset",))), 2, "rows whose list has grown much")


@case(seconds=300, needs=())
def another_engine_alters_the_table():
    schema, some_id = struct(a="int32", gone="int32", s=struct(x="int32")), uuid.UUID(int=2**127 + 1)
    with ConnectNode() as node:
        table = Table(node, SCHEMAS)
        table.send_typed(struct(a="int32", gone=struct(x="int32")), {"a": 1, "gone": {"x": 1}})
        table.send_typed(struct(s=struct(x="int32")), {"s": {"x": 2}})
        with table.altered() as columns:
            del columns["gone"]
            columns["a"] |= {"name": "b", "doc": "theirs"}
            columns["s"]["type"]["fields"][0]["name"] = "y"
            for number, (name, kind) in enumerate([("id", "uuid"), ("price", "decimal(3,2)")], 100):
                columns[name] = {"id": number, "name": name, "type": kind, "required": False}

        table.send_typed(schema, {"a": 3, "gone": 3, "s": {"x": 3}})
        table.send_typed(None, {"id": str(some_id), "price": 1.5}, {"id": "none", "price": 10})
        table.send_typed(struct(price=decimal(2)), {"price": 10**30})
        equal(table.cells(), [{"b": 1}, {"s": {"x": None, "y": 2}}, {"a": 3, "gone": 3, "s": {"x": 3, "y": None}}, {"id": some_id, "price": 1.5},
                              {"_json": '{"id":"none","price":10}'}, {"price": 10**30}], "the rows")  # fmt: skip
        equal(table.load().schema().find_field("b").doc, "theirs", "the comment")
        table.check_merge("a", "b", files_left=2)


if __name__ == "__main__":
    main()
