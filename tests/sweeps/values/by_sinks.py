"""Each sink that the node lists gets the same topic. What it does not deliver must be among its dead letters.

The story's other parts, which are about the columns of tables, are in by_tables.py."""

import dataclasses
import gzip
import os
import re
import subprocess
import typing
from decimal import Decimal

from lib import lake
from lib.connect import STRING
from lib.http_mock import HttpMock, response
from lib.s3 import S3Mock
from sweeps.copies.sites import TIMEOUT, happens
from sweeps.values import by_tables, drawing
from sweeps.values.judge import AS_CONVERTER, DAY, Either, Plain, Time, in_milliseconds, judge, parse
from sweeps.values.tables import JsonText, read_lake, value_cells, wait_for_commits

CONVERTERS = {
    "json": {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"},
    "avro": {"value.converter": "AvroConverter"},
    "protobuf": {"value.converter": "ProtobufConverter"},
}
DEAD_LETTERS = {"errors.tolerance": "all", "errors.deadletterqueue.context.headers.enable": "true"}


class Target(typing.NamedTuple):
    """read: returns the objects that have arrived. expect: what a sent record may look like there. manual: what the user knows beforehand."""

    config: dict
    read: typing.Callable
    expect: typing.Callable = lambda record: record
    manual: str = ""


def lines_of(data):
    return [parse(line) for line in data.splitlines()]


def has_schemas(world, history):
    """For a sink without columns, a converter reads a recursive type as plain JSON."""
    return history.schemas and world.dice.made.get("recursive") != "yes"


def to_file(world, name, _):
    path = world.files / name
    return Target({"file": str(path)}, lambda: lines_of(path.read_bytes()))


def to_http(world, *_):
    hook = world.stack.enter_context(HttpMock(lambda _: response(200)))

    def read():
        """A kill may cut a request off."""
        whole = [request.body for request in hook.requests if len(request.body) == int(request.headers.get("Content-Length", -1))]
        return [fields for body in whole for fields in parse(body)]

    return Target({"http.api.url": hook.url, "request.body.format": "json", "batch.max.size": 5, "batch.json.as.array": "true"}, read)


def to_confluent_http(world, *_):
    return to_http(world)._replace(manual=AS_CONVERTER)


def read_parquet(world, paths):
    command = [world.prepared.arrow_python, "-I", os.path.join(os.path.dirname(__file__), "read_parquet.py"), *paths]
    return lines_of(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)


def as_inferred(record):
    """Without a schema, Parquet has JSON text for whatever fits no column type."""
    return dataclasses.replace(record, fields={name: Either(value, JsonText(value)) for name, value in record.fields.items()})


def to_objects(world, name, history):
    folder, kind = world.files / name, world.dice.pick("objects", ["jsonl", "parquet", "parquet"])
    config = {"directory": str(folder), "format.output.type": kind, "rotate.schedule.interval.ms": 300, "path.period": "none"}
    if kind == "jsonl":
        return Target(config, lambda: lines_of(b"".join(gzip.decompress(path.read_bytes()) for path in folder.rglob("source+*.gz"))))

    target = Target(config, lambda: read_parquet(world, folder.rglob("source+*.parquet")))
    return target if has_schemas(world, history) else target._replace(expect=as_inferred)


def fill_in(cells, whole):
    """Takes from a misfit's whole value only what its cells lack, so that the cells are judged too."""
    if isinstance(cells, dict) and isinstance(whole, dict):
        return {name: fill_in(cells.get(name), whole.get(name)) for name in {**cells, **whole}}
    if isinstance(cells, list) and isinstance(whole, list) and len(cells) == len(whole):
        if all(isinstance(cell, dict) and isinstance(pair, list) for cell, pair in zip(cells, whole)):
            whole = [{"key": key, "value": value} for key, value in whole]
        return list(map(fill_in, cells, whole))
    has_nanoseconds = isinstance(whole, str) and re.search(r":\d\d\.\d{9}Z?$", whole)
    return whole if cells is None or has_nanoseconds else cells


def join_siblings(cells):
    """A field's values of another type are in a column such as price__double."""
    if isinstance(cells, list):
        return list(map(join_siblings, cells))
    if not isinstance(cells, dict):
        return cells
    return {name.partition("__")[0]: join_siblings(cells[name]) for name in sorted(cells) if "__" not in name or cells[name] is not None}


def to_lake(world, name, history):
    folder = world.files / name
    config = {"directory": str(folder), "iceberg.control.commit.interval-ms": 300, "path.period": world.dice.pick("period", ["none", "hour"]),
              "iceberg.maintenance.interval-ms": 300}  # fmt: skip
    if config["path.period"] == "none":
        config["iceberg.tables.upsert-mode-enabled"] = world.dice.pick("upserts", ["false", "true"])
        config["file.max.bytes"] = world.dice.pick("batch", [1 << 20, 1000])  # small files get merged

    def read():
        rows = read_lake(lake.load_from(folder, "source"))
        return [fill_in(join_siblings(value_cells(row)), parse(row["_json"] or "null")) for row in rows]

    return Target(config, read) if has_schemas(world, history) else Target(config, read, as_inferred)


def to_confluent_s3(world, name, history):
    store, kind = world.stack.enter_context(S3Mock()), world.dice.pick("s3-format", ["json.Json", "parquet.Parquet"])
    config = {**store.settings, "format.class": f"io.confluent.connect.s3.format.{kind}Format", "flush.size": 99, "rotate.schedule.interval.ms": 500}
    if kind == "json.Json":
        return Target(config, lambda: lines_of(b"".join(store.objects.values())), manual=AS_CONVERTER)

    def read():
        for i, data in enumerate(store.objects.values()):
            (world.files / f"{name}-{i}").write_bytes(data)
        return read_parquet(world, world.files.glob(f"{name}-*"))

    return Target(config, read) if has_schemas(world, history) else Target(config, read, as_inferred)


def drops_required_field(history):
    if history.format != "avro":
        return False
    first, last = ({field["name"]: field["type"] for field in parse(history.schemas[at]["schema"])["fields"]} for at in (0, -1))
    return any(name not in last and not isinstance(kind, list) for name, kind in first.items())


def to_table(world, name, history, config):
    world.postgres.rows("create extension if not exists hstore")
    if table_exists := world.dice.chance("table-exists", 5):
        columns = "".join(f", {field} timestamptz" for field in timestamp_fields(history))
        world.postgres.rows(f"create table {name} (id int8 primary key{columns})")
    url = f"jdbc:postgresql://127.0.0.1:{world.prepared.postgres_port}/{world.database}"

    def expect(record):
        """The sink changes no column: it neither widens one, nor takes back its NOT NULL."""
        needs_change = world.dice.made.get("widens") == "yes" or (not table_exists and drops_required_field(history))
        is_last = record.number in drawing.numbers_of(len(history.versions) - 1)
        return dataclasses.replace(record, is_odd=record.is_odd or (needs_change and is_last))

    def read():
        return [parse(row) for (row,) in world.postgres.query(f"select to_jsonb(t) from {name} t").rows]

    return Target({"connection.url": url, "connection.password": "unused", "insert.mode": "upsert", **config}, read, expect)


def to_debezium_table(world, name, history):
    return to_table(world, name, history, {"connection.username": "ottla", "collection.name.format": name, "schema.evolution": "basic",
                                           "primary.key.mode": "record_value", "primary.key.fields": "id"})  # fmt: skip


def to_confluent_table(world, name, history):
    return to_table(world, name, history, {"connection.user": "ottla", "table.name.format": name, "auto.create": "true", "auto.evolve": "true",
                                           "pk.mode": "record_value", "pk.fields": "id"})  # fmt: skip


SINKS = {
    "org.apache.kafka.connect.file.FileStreamSinkConnector": to_file,
    "ottla.connect.HttpSink": to_http,
    "ottla.connect.ObjectSink": to_objects,
    "ottla.connect.IcebergSink": to_lake,
    "io.debezium.connector.jdbc.JdbcSinkConnector": to_debezium_table,
    "io.confluent.connect.jdbc.JdbcSinkConnector": to_confluent_table,
    "io.confluent.connect.http.HttpSinkConnector": to_confluent_http,
    "io.confluent.connect.s3.S3SinkConnector": to_confluent_s3,
}


def time_in(value):
    value = value.forms[0] if isinstance(value, Either) else value
    return value if isinstance(value, Time) else None


def timestamp_fields(history):
    def has_timestamp(record, name):
        time = time_in(record.fields.get(name))
        return time and time.nanos > DAY

    return [name for name in history.columns if any(has_timestamp(record, name) for record in history.versions[0])]


def add_transformation(world, history):
    """Converts a field that has timestamps, if there is one. Returns the connector's keys, and changes what the records expect."""
    names = timestamp_fields(history)
    if not names or not has_schemas(world, history):
        return {}
    if (target := world.dice.pick("transformation", ["none", "cast", "string", "unix", "Timestamp", "Date"])) == "none":
        return {}

    name = world.dice.pick("field", names)
    for record in history.records:
        if time := time_in(record.fields.get(name)):
            days = time.nanos // DAY
            record.fields[name] = {"unix": Decimal(time.nanos // 1000), "Date": Either(Time(days * DAY), Plain(Decimal(days))),
                                   "Timestamp": Either(time, in_milliseconds(time))}.get(target, time)  # fmt: skip

    keys = {"type": "TimestampConverter$Value", "field": name, "target.type": target, "format": "yyyy-MM-dd HH:mm:ss.SSSSSSSSS"}
    if target == "unix":
        keys["unix.precision"] = "microseconds"
    if target == "cast":
        keys = {"type": "Cast$Value", "spec": f"{name}:string"}
    return {"transforms": "time"} | {f"transforms.time.{key}": value for key, value in keys.items()}


def judge_sink(world, name, target, records):
    sent, arrived = [target.expect(record) for record in records], target.read()
    refused = {int(letter.key): [text for key, text in letter.headers if "message" in str(key)] for letter in world.read(f"{name}-dead")}

    def warnings():
        log = world.site.log.read_text(encoding="utf-8", errors="replace")
        return " ".join([target.manual, *re.findall(rf"WARN.*\b{name}\b.*(only m\w+seconds)", log)])

    # Another thread writes the log, so a warning that would explain all differences may still come.
    if not any(judge(sent, arrived, f"{target.manual} only milliseconds only microseconds", refused)):
        happens(lambda: not any(judge(sent, arrived, warnings(), refused)), TIMEOUT)
    world.judge(name, sent, arrived, warnings(), refused)


def all_sinks(world):
    world.start()
    history, targets = world.draw_history(), {}
    common = {"topics": "source", "key.converter": STRING, **CONVERTERS[history.format], **DEAD_LETTERS, **add_transformation(world, history)}
    world.create("source")
    world.send("source", history, 0)

    for plugin in (one["class"] for one in world.api.expect(200, "GET", "/connector-plugins") if one["type"] == "sink"):
        make = SINKS.get(plugin)
        if not make:
            world.trial.find("a sink is not swept", plugin, "give it a row in SINKS, in values/by_sinks.py")
            continue

        name = f"{make.__name__}{len(targets)}"
        targets[name] = make(world, name, history)
        world.create(f"{name}-dead")
        world.api.create(name, {"connector.class": plugin, **common, "errors.deadletterqueue.topic.name": f"{name}-dead", **targets[name].config})
    assert targets, "the node lists no sink"

    for name in targets:
        wait_for_commits(world, name, len(history.versions[0]))
    world.send("source", history, 1)
    world.may_restart()
    for version in range(2, drawing.VERSIONS):
        world.send("source", history, version)

    for name, target in targets.items():
        wait_for_commits(world, name, len(history.records))
        judge_sink(world, name, target, history.records)


def sinks(world):
    parts = {"all-sinks": all_sinks, "listed-types": by_tables.listed_types, "database": by_tables.database}
    parts[world.dice.pick("part", ["all-sinks", "all-sinks", "listed-types", "listed-types", "listed-types", "database"])](world)
