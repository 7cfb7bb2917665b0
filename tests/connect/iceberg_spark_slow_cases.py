"""IcebergSink's tables in Spark, which uses Iceberg's own Java library. One session serves all parts."""

import datetime
import decimal
import json
import typing

from lib import lake, spark
from lib.backups import Cluster
from lib.case import Failure, case, check, equal, main
from lib.connect import ConnectNode
from lib.lake_tables import MAINTAINED, UPSERTS, Topic, summary, wait_metadata
from lib.sinks import DAY, KEEP, NOON, base64_of, logical, struct, unscaled

HOUR = DAY // 24
EPOCH = datetime.datetime(1970, 1, 1)
WITH_SCHEMAS = {"value.converter.schemas.enable": "true"}


class Kind(typing.NamedTuple):
    """low, high: as Spark returns them. encode: makes such a value JsonConverter's."""

    schema: object
    spark_type: str
    low: object
    high: object
    encode: typing.Callable = lambda value: value

    def literal(self, value):
        return f"X'{value.hex()}'" if isinstance(value, bytes) else f"CAST('{value}' AS {self.spark_type})"


def micros(time):
    return (time - EPOCH) // datetime.timedelta(microseconds=1)


KINDS = {
    "flag": Kind("boolean", "boolean", False, True),
    "tiny": Kind("int8", "int", -128, 127),
    "whole": Kind("int32", "int", -(2**31), 2**31 - 1),
    "wide": Kind("int64", "bigint", -(2**63), 2**63 - 1),
    "single": Kind("float", "float", -1.5, 2.25),
    "real": Kind("double", "double", -0.1, 1e300),
    "price": Kind(logical("bytes", "Decimal", scale="2"), "decimal(38,2)", decimal.Decimal("-1.29"), decimal.Decimal("123456789012345678901.28"),
                  lambda value: unscaled(int(value * 100))),
    "text": Kind("string", "string", "", "é😀" * 200),
    "raw": Kind("bytes", "binary", b"\0\x80", b"\xff" * 300, base64_of),
    "day": Kind(logical("int32", "Date"), "date", datetime.date(1500, 3, 1), datetime.date(2024, 2, 29), lambda value: (value - EPOCH.date()).days),
    "instant": Kind(logical("int64", "Timestamp"), "timestamp", datetime.datetime(1969, 12, 31, 23, 59, 59, 999000), datetime.datetime(2300, 1, 1),
                    lambda value: micros(value) // 1000),
    "local": Kind(logical("int64", "io.debezium.time.MicroTimestamp"), "timestamp_ntz", datetime.datetime(1969, 1, 1, 0, 0, 0, 1),
                  datetime.datetime(2024, 2, 29, 1, 2, 3, 456789), micros),
    "1.st": Kind("int32", "int", 1, 2),
    "a b-é": Kind("string", "string", "a", "b"),
}  # fmt: skip


def commit(node, topic, schema, *payloads, now=NOON):
    """Returns the table's metadata once it has these records."""
    cluster = Cluster(node.bootstrap)
    values = [json.dumps({"schema": schema, "payload": payload}).encode() for payload in payloads]
    cluster.produce(topic, *((b"k", value, [("h", b"v")]) for value in values), now=now)
    return lake.wait_position(node, lambda: lake.metadata(node, topic), cluster.offset(topic), topic)


def start_sink(node, topic, more=None):
    Cluster(node.bootstrap).create(topic)
    node.create(topic, lake.sink(node, topic, WITH_SCHEMAS | (more or {})))


def check_filters(sql, table, wanted):
    """wanted: the offsets of the rows that each filter matches."""
    scans = [f"SELECT {number}, _kafka_offset FROM ottla.kafka.{table} WHERE {condition}" for number, condition in enumerate(wanted)]
    found = sorted(sql(" UNION ALL ".join(scans)))
    for number, (condition, offsets) in enumerate(wanted.items()):
        equal([offset for scan, offset in found if scan == number], offsets, f"the rows of {table} where {condition}")


def wait_merged(node, table):
    node.change(table, MAINTAINED)
    wait_metadata(node.path("lake"), lambda metadata: summary(metadata)["total-data-files"] < 10, f"{table} to be merged", table)


def all_types(node, sql):
    flat = {name: kind.schema for name, kind in KINDS.items()}
    item = struct(**flat) | {"optional": True}
    schema = struct(**flat, one=item, many={"type": "array", "items": item}, named={"type": "map", "keys": {"type": "string"}, "values": item})

    start_sink(node, "types")
    wanted = []
    for end in ("low", "high"):
        row = tuple(getattr(kind, end) for kind in KINDS.values())
        fields = {name: kind.encode(getattr(kind, end)) for name, kind in KINDS.items()}
        commit(node, "types", schema, {**fields, "one": fields, "many": [fields, None], "named": {"x": fields}})
        wanted.append((*row, row, [row, None], {"x": row}))
    commit(node, "types", schema, {})
    wanted.append((None,) * len(wanted[0]))

    described = {name.strip("`"): spark_type for name, spark_type, _ in sql("DESCRIBE ottla.kafka.types")}
    equal([described[name] for name in KINDS], [kind.spark_type for kind in KINDS.values()], "the types")

    def check_values():
        """Spark has one reader for flat columns, and another for nested ones."""
        source, columns = "FROM ottla.kafka.types WHERE _kafka_offset < 3 ORDER BY _kafka_offset", ", ".join(f"`{name}`" for name in KINDS)
        equal(sql(f"SELECT {columns} {source}"), [row[: len(KINDS)] for row in wanted], "the flat columns")
        own = (datetime.datetime(2024, 2, 29, 12), b"k", [("h", b"v")], None)
        equal(sql(f"SELECT * {source}"), [(*row, 0, offset, *own) for offset, row in enumerate(wanted)], "all columns")

        filters = {}
        for end, offset in ("low", 0), ("high", 1):
            for prefix in ("", "one."):
                filters[" AND ".join(f"{prefix}`{name}` = {kind.literal(getattr(kind, end))}" for name, kind in KINDS.items())] = [offset]
        filters[" AND ".join(f"`{name}` > {kind.literal(kind.low)}" for name, kind in KINDS.items())] = [1]
        filters[" AND ".join(f"`{name}` < {kind.literal(kind.high)}" for name, kind in KINDS.items())] = [0]
        filters[" AND ".join(f"`{name}` IS NULL AND one.`{name}` IS NULL" for name in KINDS) + " AND _kafka_offset < 3"] = [2]
        filters |= {"text LIKE 'é😀é%' AND _kafka_key = X'6b'": [1], "many[0].tiny = 127 AND named['x'].flag": [1], "one IS NOT NULL": [0, 1]}
        check_filters(sql, "types", filters)

        # Spark answers from the bounds in the manifests where it can, so a cut bound would be a wrong answer.
        for names in (["whole", "wide", "price", "day", "instant", "local"], ["single", "real"], ["text"], ["raw"]):
            ends = ", ".join(f"min(`{name}`), max(`{name}`), count(`{name}`)" for name in names)
            equal(sql(f"SELECT {ends} FROM ottla.kafka.types"), [sum(((KINDS[name].low, KINDS[name].high, 2) for name in names), ())], ends)

    check_values()
    plan = sql("EXPLAIN SELECT count(*), min(wide), max(_kafka_timestamp) FROM ottla.kafka.types")[0][0]
    check("LocalTableScan" in plan, f"the manifests do not answer: {plan}")

    for _ in range(7):
        commit(node, "types", schema, {})
    wait_merged(node, "types")
    check_values()


def many_rows(node, sql):
    """With enough rows, DuckDB chooses dictionaries and other encodings."""
    start_sink(node, "bulk", {"value.converter.schemas.enable": "false"})
    rows = [(n, n % 3 or None, n / 4, n % 2 + 0.5, f"text {n}", f"kind {n % 5}", n % 7 == 0) for n in range(5000)]
    Cluster(node.bootstrap).produce("bulk", *(json.dumps(dict(zip("abcdefg", row, strict=True))).encode() for row in rows))
    lake.wait_position(node, lambda: lake.metadata(node, "bulk"), len(rows), "bulk")

    equal(sql("SELECT a, b, c, d, e, f, g FROM ottla.kafka.bulk ORDER BY a"), rows, "the rows")
    check_filters(sql, "bulk", {"a < 30 AND b = 1 AND d = 0.5 AND f = 'kind 4'": [4], "e IN ('text 4999', 'none')": [4999]})


def times_of_day(node, sql):
    start_sink(node, "clock")
    commit(node, "clock", struct(n="int32", at=logical("int64", "io.debezium.time.MicroTime")), {"n": 1, "at": 3723000004})
    equal(sql("SELECT n, at FROM ottla.kafka.clock WHERE at > '01:00'"), [(1, "01:02:03.000004")], "the rows")

    # A table that has a time keeps it, and its sink warns.
    node.change("clock", {"iceberg.namespace": "timed", "iceberg.time-of-day": "time"})
    lake.wait_position(node, lambda: lake.metadata(node, "clock", "timed"), 1, "clock")
    node.change("clock", {"iceberg.time-of-day": None})
    node.wait_trace("clock", "Spark cannot open the table timed.clock")
    try:
        answer = sql("SELECT n FROM ottla.timed.clock")
    except Failure as e:
        answer = str(e)
    check("Spark does not support time fields" in answer, f"the warning is out of date: {answer}")
    node.delete("clock")


def evolved_schemas(node, sql):
    start_sink(node, "evolved")
    old, new = struct(n="int32", x="float", s=struct(a="int32")), struct(more="string", n="int64", x="double", s=struct(b="string", a="int64"))
    first = commit(node, "evolved", old, {"n": -1, "x": 0.5, "s": {"a": 1}})["snapshots"][0]
    commit(node, "evolved", new, {"more": "m", "n": 2**40, "x": 0.1, "s": {"a": 2**41, "b": "b"}}, {"x": "NaN"})
    commit(node, "evolved", struct(n="string"), {"n": "text"})

    equal(sql("SELECT n, CAST(x AS string), s, more, n__string FROM ottla.kafka.evolved ORDER BY _kafka_offset"),
          [(-1, "0.5", (1, None), None, None), (2**40, "0.1", (2**41, "b"), "m", None), (None, "NaN", None, None, None),
           (None, None, None, None, "text")], "the rows")  # fmt: skip
    check_filters(sql, "evolved", {"n = -1 AND x = 0.5 AND more IS NULL": [0], "s.a = 1 AND s.b IS NULL": [0], "n > 0 AND s.b = 'b' AND x < 0.2": [1],
                                   "x = double('NaN')": [2], "x > 1": [2]})  # fmt: skip
    equal(sql("SELECT min(n), max(n) FROM ottla.kafka.evolved"), [(-1, 2**40)], "the ends of a widened column")
    equal(sql("SELECT isnan(max(x)) FROM ottla.kafka.evolved"), [(True,)], "the highest double")

    for moment in (f"VERSION AS OF {first['snapshot-id']}", f"TIMESTAMP AS OF timestamp_millis({first['timestamp-ms']})"):
        equal([row[:5] for row in sql(f"SELECT * FROM ottla.kafka.evolved {moment}")], [(-1, 0.5, (1,), 0, 0)], moment)


def partitions(node, sql):
    midnight = NOON + DAY // 2
    days = [(datetime.date(2024, 2, 29), 1), (datetime.date(2024, 3, 1), 2)]
    for period, counts in ("day", days), ("hour", [(midnight // HOUR + n, 1) for n in (-1, 0, 1)]):
        start_sink(node, table := f"by_{period}", {"path.period": period})
        for now in (midnight - 1, midnight, midnight + HOUR, -1):
            commit(node, table, struct(n="int32"), {"n": 1}, now=now)

        check_filters(sql, table, {"_kafka_timestamp < '2024-03-01'": [0], "_kafka_timestamp >= '2024-03-01'": [1, 2],
                                   "_kafka_timestamp = '2024-03-01 01:00:00'": [2], "_kafka_timestamp IS NULL": [3]})  # fmt: skip
        equal(sql(f"SELECT partition.*, record_count FROM ottla.kafka.{table}.partitions ORDER BY 1"), [(None, 1), *counts], "the partitions")

    equal(sql("SHOW NAMESPACES IN ottla"), [("kafka",)], "the namespaces")
    equal(sorted(row[1] for row in sql("SHOW TABLES IN ottla.kafka LIKE 'by*'")), ["by_day", "by_hour"], "the tables")
    equal(sql("SELECT readable_metrics._kafka_offset.upper_bound FROM ottla.kafka.by_day.files ORDER BY 1"), [(0,), (1,), (2,), (3,)], "the files")
    equal(sql("SELECT operation FROM ottla.kafka.by_day.snapshots"), [("append",)] * 4, "the snapshots")

    # The sink merges a partition in which Spark has rewritten files and manifests.
    sql("UPDATE direct.kafka.by_day SET n = 2 WHERE _kafka_offset = 1")
    sql("CALL direct.system.rewrite_manifests('kafka.by_day')")
    for _ in range(8):
        commit(node, "by_day", struct(n="int32"), {"n": 1}, now=midnight)
    wait_merged(node, "by_day")
    check_filters(sql, "by_day", {"_kafka_timestamp >= '2024-03-01'": [1, 2, *range(4, 12)], "n = 2": [1], "_kafka_timestamp IS NULL": [3]})


def upserts(node, sql):
    topic = Topic(node.bootstrap)
    node.create("t", lake.sink(node, "t", UPSERTS))

    def write(keys, deleted=()):
        topic.write(keys, deleted)
        return lake.wait_position(node, lambda: lake.metadata(node, "t"), topic.end(), "t")

    def check_rows():
        topic.check_rows([{"n": n} for (n,) in sql("SELECT n FROM ottla.kafka.t")], upserts=True)

    def delete_in_spark(mode, *keys):
        sql(f"ALTER TABLE direct.kafka.t SET TBLPROPERTIES ('write.delete.mode' = '{mode}')")
        sql(f"DELETE FROM direct.kafka.t WHERE n IN ({', '.join(str(topic.latest.pop(key)) for key in keys)})")

    first = write(range(40))["current-snapshot-id"]
    write([0, 1], deleted=[2])
    write([], deleted=[1])
    check_rows()
    equal(sql("SELECT count(*), min(n), max(n) FROM ottla.kafka.t"), [(38, 4, 41)], "the aggregates")
    equal(sql("SELECT n FROM ottla.kafka.t WHERE _kafka_key = CAST('0' AS binary)"), [(41,)], "one key")
    equal(sql(f"SELECT count(*), min(n) FROM ottla.kafka.t VERSION AS OF {first}"), [(40, 1)], "the first snapshot")
    equal(sql("SELECT pos FROM ottla.kafka.t.position_deletes ORDER BY pos"), [(0,), (1,), (1,), (2,)], "the deletes")

    # After each of Spark's changes, the sink must find its rows in Java's files.
    delete_in_spark("merge-on-read", 3, 4)
    write([4, 5], deleted=[6])
    check_rows()
    delete_in_spark("copy-on-write", 7, 8)
    write([8, 9], deleted=[10])
    check_rows()
    check(sql("CALL direct.system.rewrite_data_files('kafka.t', options => map('rewrite-all', 'true'))")[0][0], "no file was rewritten")
    write([0, 11], deleted=[12])
    delete_in_spark("merge-on-read", 13, 14)
    check(sql("CALL direct.system.rewrite_manifests('kafka.t')")[0][0], "no manifest was rewritten")
    for key in range(14, 24):
        write([key])
    check_rows()

    sql("ALTER TABLE direct.kafka.t SET TBLPROPERTIES ('history.expire.max-snapshot-age-ms' = '1')")
    wait_merged(node, "t")
    write([0, 30], deleted=[31])
    wait_metadata(node.path("lake"), lambda metadata: len(metadata["snapshots"]) == 1, "snapshots to expire")
    check_rows()
    equal(sql("SELECT count(*) FROM ottla.kafka.t.history"), [(1,)], "the history")
    equal(node.status("t")["tasks"][0].get("trace"), None, "the warnings")


@case(seconds=1200, needs=())
def reads_and_changes_tables():
    with ConnectNode(KEEP) as node, spark.session(node) as sql:
        for part in (all_types, many_rows, times_of_day, evolved_schemas, partitions, upserts):
            part(node, sql)


if __name__ == "__main__":
    main()
