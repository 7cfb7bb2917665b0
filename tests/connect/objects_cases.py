"""ObjectSink, with a folder, a mock of S3, and SeaweedFS."""

import datetime
import decimal
import gzip
import json
import math
import os
import pathlib
import shutil
import tempfile
import threading
import unittest.mock

from lib import s3, wire
from lib.backups import Cluster
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.connect import JSON, TIMEOUT, PLAIN_JSON, STRING, STRINGS, ConnectNode, ConnectWeb, route
from lib.http_mock import HttpMock, response
from lib.sinks import DAY, DEAD_LETTERS, KEEP, NOON, Hold, base64_of, kill, lines, logical, produce, struct, texts, typed, unscaled, wait_committed

NEVER = {"rotate.schedule.interval.ms": 3600000}


def sink(topic, target, more=None):
    """target: a folder, or the settings of S3."""
    target = target if isinstance(target, dict) else {"directory": target}
    return {"connector.class": "ObjectSink", "topics": topic, "rotate.schedule.interval.ms": 300, **PLAIN_JSON, **target, **(more or {})}


def read_commit(bootstrap, name):
    """Of the partition t-0: the offset, and its metadata without the position at the end."""
    with wire.Connection(bootstrap) as connection:
        answer = connection.call("OffsetFetch", 5, groupId=f"connect-{name}", topics=[{"name": "t", "partitionIndexes": [0]}])
    found = answer["topics"][0]["partitions"][0]
    return found["committedOffset"], found["metadata"].rpartition(" ")[0]


def read_folder(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in pathlib.Path(folder).rglob("*") if path.is_file()}


def name_at(offset, folder="t/dt=2024-02-29", extension="jsonl.gz"):
    return f"{folder}/t+0+{offset:010}.{extension}"


@case(seconds=240, needs=())
def a_folder():
    with ConnectNode(KEEP) as node:
        times = [NOON, NOON + DAY, NOON + 1, NOON + 3600000, NOON]
        node.produce("t", [json.dumps({"value": f'{{"n": {n}}}', "timestamp": time}) for n, time in enumerate(times)], "-f", "json")
        routed = {"transforms": "r", "transforms.r.type": "RegexRouter", "transforms.r.regex": ".*", "transforms.r.replacement": "a/ü"}
        sinks = {
            "clock": {},
            "count": {**NEVER, "flush.size": 2, "path.period": "hour", "file.compression.type": "none", "topics.dir": "x/y/"},
            "size": {**NEVER, **STRINGS, **routed, "file.max.bytes": 20, "path.period": "none", "format.output.type": "text"},
            "dropped": {"transforms": "f", "transforms.f.type": "Filter"},
            "escape": {**routed, "transforms.r.replacement": "../clock"},
        }
        for name, more in sinks.items():
            node.create(name, sink("t", node.path(name), more))

        def objects(name, committed):
            wait_committed(node, name, committed)
            return texts(read_folder(node.path(name)))

        def records(*numbers):
            return lines(f'{{"n": {n}}}' for n in numbers)

        # confluentinc/kafka-connect-storage-cloud #144: nothing follows, and the clock alone closes the range.
        equal(objects("clock", 5), {name_at(0): records(0, 2, 3, 4), name_at(0, "t/dt=2024-03-01"): records(1)}, "a folder for each day")
        hours = {("02-29/hour=12", 0): 0, ("03-01/hour=12", 0): 1, ("02-29/hour=12", 2): 2, ("02-29/hour=13", 2): 3}
        equal(objects("count", 4), {name_at(first, f"x/y/t/dt=2024-{hour}", "jsonl"): records(n) for (hour, first), n in hours.items()}, "by count")
        equal(objects("size", 4), {name_at(n, "a/ü", "txt.gz"): records(n, n + 1) for n in (0, 2)}, "by size")
        equal(objects("dropped", 5), {}, "of records that are all dropped")
        check("cannot name a folder" in node.wait_failed("escape"), "a topic that leads out")


@case(seconds=240, needs=())
def many_partitions_share_a_buffer():
    with ConnectNode(KEEP) as node:
        node.web.create("t", partitions_count=20)
        values = [f"{n:099}" for n in range(2000)]
        node.produce("t", [json.dumps({"value": value, "partition": n % 20}) for n, value in enumerate(values)], "-f", "json")
        node.create("out", sink("t", node.path("out"), {**NEVER, **STRINGS, "format.output.type": "text", "buffer.max.bytes": 25000}))

        def written():
            names = pathlib.Path(node.path("out")).rglob("*.gz")
            return sorted(line for name in names for line in gzip.decompress(name.read_bytes()).decode().split())

        wait_for(lambda: len(written()) >= 2000 - 250, "all but what fits into the buffer", TIMEOUT, 0.3)
        node.change("out", {"rotate.schedule.interval.ms": 300})
        wait_committed(node, "out", 2000)
        equal(written(), values, "the records")


@case(seconds=240, needs=())
def guards():
    with s3.S3Mock() as mock, HttpMock() as other, tempfile.TemporaryDirectory() as outside:
        with ConnectNode({**KEEP, "ottla.connect.allowed.hosts": f"127.0.0.1:{mock.port}"}) as node:
            folder, bucket = sink("t", node.path("out")), sink("t", mock.settings)
            for config, key, value, words in (
                (folder, "directory", outside, "allowed.paths"),
                (folder, "directory", "", "either"),
                (folder, "topics.dir", "a/../..", "relative path"),
                ({**folder, "format.output.fields": "key"}, "format.output.type", "text", "envelope"),
                (bucket, "store.url", other.url, "allowed.hosts"),
                (bucket, "store.url", mock.url + "/path", "no path"),
                (bucket, "s3.bucket.name", "a/b", "topics.dir"),
                (bucket, "s3.region", "a/#", "region"),
                (bucket, "aws.secret.access.key", "", "never used"),
                (bucket, "aws.session.token", "a\nb", "ASCII"),
            ):
                problems = node.problems({**config, key: value})
                check(list(problems) == [key] and words in problems[key][0], f"{key}={value!r}: {problems}")

            produce(node, "t", [1])
            os.mkdir(node.path("out"))
            os.symlink(outside, node.path("out/t"))
            node.create("link", folder)
            node.create("wrong-key", {**bucket, "aws.secret.access.key": "another"})

            check("allowed.paths" in node.wait_failed("link"), "the cause, for a link that leads out")
            equal((os.listdir(outside), read_folder(node.path("out/.partial"))), ([], {}), "what it has left")
            trace = node.wait_failed("wrong-key")
            check("answers 403" in trace and "Signature" not in trace and "another" not in trace, trace)
            equal((mock.objects, other.requests), ({}, []), "what has arrived")


@case(seconds=240, needs=())
def s3_that_is_away():
    with ConnectNode(KEEP) as node, s3.S3Mock(token="t0ken/+=") as mock:
        is_shown = threading.Event()
        mock.faults = [lambda _: response(429, Retry_After=2), lambda store: store() and b"", Hold(is_stored=False),
                       lambda _: response(400, b"<Error><Code>RequestTimeout</Code></Error>"), lambda _: response(500),
                       lambda store: is_shown.wait() and store()]  # fmt: skip
        produce(node, "t", range(3))
        node.create("out", sink("t", mock.settings, {"s3.request.timeout.ms": 5000, "topics.dir": "a b/ü", **DEAD_LETTERS}))

        node.wait_trace("out", "answers 500")
        offset, intent = read_commit(node.bootstrap, "out")
        wanted = {"first": 0, "last": 2, "records": 3, "type": "jsonl.gz", "period": "day", "epoch": 0, "tag": unittest.mock.ANY}
        equal((offset, json.loads(intent)), (0, wanted), "the intent")
        is_shown.set()
        wait_committed(node, "out", 3)

        equal(texts(mock.objects), {"a b/ü/" + name_at(0): lines(range(3))}, "the bucket")
        puts = [r for r in mock.requests if r.method == "PUT"]
        equal(len({(r.target, r.body) for r in puts}), 1, "different uploads")
        check(puts[1].time - puts[0].time >= 2, "Retry-After was not obeyed")
        equal((read_commit(node.bootstrap, "out"), node.records("dead")), ((3, ""), []), "the commit, and dead letters")


@case(seconds=240, needs=())
def an_interrupted_range_outlives_changes():
    """The settings change, and then retention takes records of the range."""
    with ConnectNode(KEEP) as node, s3.S3Mock() as mock:
        mock.faults = [hold := Hold(is_stored=False)]
        produce(node, "t", range(4))
        node.create("out", sink("t", mock.settings))
        hold.wait()
        node.change("out", {"flush.size": 3, "path.period": "none", "file.compression.type": "none", **NEVER})
        wait_committed(node, "out", 4)
        expected = {name_at(0): lines(range(4))}
        equal(texts(mock.objects), expected, "after the change")

        for first, deleted_before in ((4, 5), (7, 10)):
            mock.faults = [hold := Hold(is_stored=True)]
            produce(node, "t", range(first, first + 3))
            hold.wait()
            node.stop("out")
            wait_for(lambda: not node.status("out")["tasks"], "the task to end", TIMEOUT)
            with wire.Connection(node.bootstrap) as connection:
                asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": deleted_before}]}]
                equal(wire.errors_in(connection.call("DeleteRecords", 2, topics=asked, timeoutMs=20000)), {0}, "DeleteRecords")

            node.resume("out")
            wait_committed(node, "out", first + 3)
            expected[name_at(first, "t", "jsonl")] = lines(range(first, first + 3))
            equal(texts(mock.objects), expected, f"without the records before {deleted_before}")


@case(seconds=240, needs=())
def a_log_that_is_cut_within_an_interrupted_range():
    """The commit survives, as it would on another node. The stored object must not pass for that of the new records."""
    with ConnectNode(KEEP) as node, s3.S3Mock() as mock:
        produce(node, "t", "0")
        node.create("out", sink("t", mock.settings, {**NEVER, "flush.size": 3}), initial_state="STOPPED")
        node.broker.stop()
        run(["cp", "-a", node.broker.data, node.path("older")])
        node.start()

        def resume():
            wait_for(lambda: node.ask("PUT", route("out", "/resume"))[0] == 202, "the connector", TIMEOUT)

        mock.faults = [hold := Hold(is_stored=True)]
        produce(node, "t", "12")
        resume()
        hold.wait()
        asked = [{"name": "t", "partitionIndexes": [0]}]
        (commit,) = Cluster(node.bootstrap).insist("OffsetFetch", 5, groupId="connect-out", topics=asked)["topics"][0]["partitions"]
        stored = texts(mock.objects)

        node.broker.stop()
        shutil.rmtree(node.broker.data)
        os.rename(node.path("older"), node.broker.data)
        node.start()
        produce(node, "t", "34")
        Cluster(node.bootstrap).commit("connect-out", "t", commit["committedOffset"], commit["metadata"])
        resume()
        check("never replaced" in node.wait_failed("out"), "the cause")
        equal(texts(mock.objects), stored, "the objects")


@case(seconds=300, needs=())
def no_object_is_replaced():
    with ConnectNode(KEEP) as node, s3.S3Mock() as obeys, s3.S3Mock(conditions="ignored") as ignores, s3.S3Mock(conditions="refused") as refuses:
        mocks = {"obeys": obeys, "ignores": ignores, "refuses": refuses}
        targets = {"folder": node.path("out"), **{name: mock.settings for name, mock in mocks.items()}}

        def objects(name):
            return texts(mocks[name].objects if name in mocks else read_folder(node.path("out")))

        produce(node, "t", range(3))
        for name, target in targets.items():
            node.create(name, sink("t", target, {**NEVER, "flush.size": 3}))
        for name in targets:
            wait_committed(node, name, 3)
            node.stop(name)
        for name in targets:
            node.expect(200, "DELETE", route(name, "/offsets"))
            node.change(name, {"flush.size": 1})
            node.resume(name)

        for name in targets:
            check("never replaced" in node.wait_failed(name), f"the cause of {name}")
            equal(read_commit(node.bootstrap, name), (0, ""), f"the commit of {name}")
            equal(objects(name), {name_at(0): lines(range(3))}, f"the objects of {name}")

        # The advice works.
        node.change("folder", {"topics.dir": "again", "flush.size": 3})
        wait_for(lambda: "again/" + name_at(0) in objects("folder"), "the object under the new prefix", TIMEOUT, 0.2)

        # Another writer takes the name between the check and the upload.
        taken = "raced/" + name_at(0)
        obeys.faults = [lambda store: obeys.objects.update({taken: b"another's"}) or store()]
        node.create("raced", sink("t", obeys.settings, {"topics.dir": "raced"}))
        check("never replaced" in node.wait_failed("raced"), "the cause after a race")
        equal((obeys.objects[taken], read_commit(node.bootstrap, "raced")), (b"another's", (0, "")), "the object and the commit")


@case(seconds=300, needs=())
def a_topic_that_is_created_again():
    with ConnectNode(KEEP) as node:
        produce(node, "t", range(3))
        node.create("out", sink("t", node.path("out"), {**NEVER, "flush.size": 2}))
        wait_committed(node, "out", 2)

        equal(node.web.v3("topics/t", "DELETE")[0], 204, "deleting the topic")
        wait_for(lambda: node.web.v3("topics/t")[0] == 404, "the topic to be gone", TIMEOUT)
        produce(node, "t", "78")
        check("never replaced" in node.wait_failed("out"), "the cause")
        equal(texts(read_folder(node.path("out"))), {name_at(0): lines(range(2))}, "the objects")


@case(seconds=300, needs=())
def a_sink_begins_at_the_end_only_once():
    """It commits that end before it has read anything, so a restart skips nothing."""
    with ConnectNode(KEEP) as node:
        produce(node, "t", range(3))
        node.create("out", sink("t", node.path("out"), {**NEVER, "flush.size": 2, "consumer.override.auto.offset.reset": "latest"}))
        wait_committed(node, "out", 3)

        node.stop("out")
        node.wait_tasks("out", "STOPPED", 0)
        produce(node, "t", [3, 4])
        node.resume("out")
        wait_committed(node, "out", 5)
        equal(texts(read_folder(node.path("out"))), {name_at(3): lines([3, 4])}, "the objects")


UTC_NOON = datetime.datetime(2024, 2, 29, 12, tzinfo=datetime.UTC)
# A column's name, its schema, a value as JsonConverter has it, and Arrow's type and value.
COLUMNS = [
    ("tiny", "int8", -128, "int8", -128),
    ("big", "int64", 2**63 - 1, "int64", 2**63 - 1),
    ("single", "float", 0.1, "float", 0.10000000149011612),
    ("double", "double", "-Infinity", "double", -math.inf),
    ("flag", "boolean", True, "bool", True),
    ("it's \"odd\", ü", "string", "2024-01-01\0\n😀", "string", "2024-01-01\0\n😀"),
    ("bytes", "bytes", base64_of(bytes(range(256)) + b"\\x41"), "binary", bytes(range(256)) + b"\\x41"),
    ("price", logical("bytes", "Decimal", scale="2"), unscaled(1 - 10**38), "decimal128(38, 2)", decimal.Decimal("-" + "9" * 36 + ".99")),
    ("wide", logical("bytes", "Decimal", scale="1", **{"connect.decimal.precision": "50"}), unscaled(10**45), "string", f"{10**44}.0"),
    ("day", logical("int32", "Date"), -719162, "date32[day]", datetime.date(1, 1, 1)),
    ("time", logical("int32", "Time"), 3723004, "time64[us]", datetime.time(1, 2, 3, 4000)),
    ("at", logical("int64", "Timestamp"), NOON, "timestamp[us, tz=UTC]", UTC_NOON),
    ("local", logical("int64", "io.debezium.time.MicroTimestamp"), NOON * 1000 + 1, "timestamp[us]", UTC_NOON.replace(microsecond=1, tzinfo=None)),
    ("list", {"type": "array", "items": struct(b="bytes")}, [{"b": "AP8="}, {"b": None}], "list<element: struct<b: binary>>",
     [{"b": b"\0\xff"}, {"b": None}]),
    ("map", {"type": "map", "keys": {"type": "string"}, "values": {"type": "bytes"}}, {"a": "/w==", "": ""},
     "map<string, binary ('map')>", [("a", b"\xff"), ("", b"")]),
    ("pairs", {"type": "map", "keys": {"type": "int32"}, "values": {"type": "string"}}, [[1, "a"], [2, "b"]],
     "list<element: struct<key: int32, value: string>>", [{"key": 1, "value": "a"}, {"key": 2, "value": "b"}]),
    ("empty", struct(), {}, "string", "{}"),
]  # fmt: skip


@case(seconds=300, needs=["python"])
def parquet():
    """Apache Arrow reads what DuckDB has written."""
    from pyarrow.parquet import ParquetFile  # pylint: disable=import-outside-toplevel

    with ConnectNode(KEEP) as node:
        schema = struct(**{column[0]: column[1] for column in COLUMNS})
        records = [typed(schema, {column[0]: column[2] for column in COLUMNS}), typed(schema, {"price": unscaled(10**38)}),
                   typed(schema, {"day": 3000000}), json.dumps({"value": None, "timestamp": NOON}), typed(struct(a="int8", A="int8"), {}),
                   typed({"type": "string"}, "another schema")]  # fmt: skip
        node.produce("t", records, "-f", "json")
        node.produce("plain", [json.dumps({"value": '{"n": 1e400}', "timestamp": NOON, "key": "k", "headers": {"h": "v", "n": None}})], "-f", "json")

        common = {"format.output.type": "parquet", "path.period": "none", "key.converter": STRING, "value.converter": JSON}
        for name, topic, more in (("typed", "t", {"value.converter.schemas.enable": True, **DEAD_LETTERS}),
                                  ("plain", "plain", {"format.output.fields": "topic,partition,offset,timestamp,key,value,headers"})):  # fmt: skip
            node.create(name, sink(topic, node.path("out"), {**common, **more}))
        wait_committed(node, "typed", 6)
        wait_committed(node, "plain", 1)

        tables = {name: ParquetFile(node.path(f"out/{name}")).read() for name in read_folder(node.path("out"))}
        equal(sorted(tables), ["plain/plain+0+0000000000.parquet", name_at(0, "t", "parquet"), name_at(5, "t", "parquet")], "the files")
        first = tables[name_at(0, "t", "parquet")]
        for name, _, _, kind, value in COLUMNS:
            equal((str(first.schema.field(name).type), first[name].to_pylist()), (kind, [value, None]), f"the column {name}")
        equal(tables[name_at(5, "t", "parquet")].to_pylist(), [{"value": "another schema"}], "after the schema has changed")
        equal(tables["plain/plain+0+0000000000.parquet"].to_pylist(),
              [{"topic": "plain", "partition": 0, "offset": 0, "timestamp": UTC_NOON, "key": "k", "value": {"n": "1e400"},
                "headers": [{"key": "h", "value": "v"}, {"key": "n", "value": None}]}], "an envelope")  # fmt: skip
        equal(len(node.records("dead")), 3, "dead letters: 39 digits, the year 10183, and the fields a and A")


# A member's values in three records, and Arrow's type and values.
INFERRED = [
    ("id", ("1", "-9223372036854775808", "3"), "int64", [1, -(2**63), 3]),
    ("price", ("19.90", "2", "1e-3"), "double", [19.9, 2.0, 0.001]),
    ("ok", ("true", "null", "false"), "bool", [True, None, False]),
    ("it's \"ü\"", ('"2024-01-01"', '"\\u0000\\n\\ud83d\\ude00"', '""'), "string", ["2024-01-01", "\0\n😀", ""]),
    ("mixed", ("1", '"1"', "true"), "string", ["1", '"1"', "true"]),
    ("rounded", ("9007199254740993", "0.5", "null"), "string", ["9007199254740993", "0.5", None]),
    ("long", ("0.12345678901234567890", "1", "18446744073709551616"), "string", ["0.12345678901234567890", "1", "18446744073709551616"]),
    ("nested", ('{"b": [1.0], "a": null}', "[]", "null"), "string", ['{"b":[1.0],"a":null}', "[]", None]),
    ("half", ('"\\ud800"', '"a"', "null"), "string", ['"\\uD800"', '"a"', None]),
    ("value", ("null", "null", "null"), "string", [None] * 3),
]
WHOLE = ["[1]", '"text"', '{"ID":4}', '{"id":1,"id":2}', '{"":1}', '{"_json":1}']


@case(seconds=300, needs=["python"])
def parquet_of_json_without_a_schema():
    from pyarrow.parquet import ParquetFile  # pylint: disable=import-outside-toplevel

    with ConnectNode(KEEP) as node:
        values = ["{" + ",".join(f"{json.dumps(column[0])}:{column[1][row]}" for column in INFERRED) + "}" for row in range(3)]
        node.produce("t", [json.dumps({"value": value}) for value in (*values, *WHOLE, None)], "-f", "json")
        common = {**NEVER, "format.output.type": "parquet", "path.period": "none", "flush.size": 4 + len(WHOLE)}
        node.create("columns", sink("t", node.path("columns"), common))
        node.create("text", sink("t", node.path("text"), {**common, "parquet.infer.columns": False}))

        def read(name):
            wait_committed(node, name, common["flush.size"])
            return ParquetFile(node.path(f"{name}/{name_at(0, 't', 'parquet')}")).read()

        table = read("columns")
        equal(table.column_names, [*(column[0] for column in INFERRED), "_json"], "the columns")
        for name, _, kind, expected in INFERRED:
            equal((str(table.schema.field(name).type), table[name].to_pylist()), (kind, expected + [None] * (len(WHOLE) + 1)), name)
        equal(table["_json"].to_pylist(), [None] * 3 + WHOLE + [None], "values that are kept whole")
        equal(read("text").to_pydict(), {"value": [*values, *WHOLE, None]}, "without inference")


@case(seconds=400, needs=())
def kills_around_the_upload():
    """confluentinc/kafka-connect-storage-cloud #341: the clock closes objects, and each record is still in just one."""
    with Broker("ottla", extra=KEEP).start() as broker, s3.S3Mock() as mock:
        # Before each kill the range is committed. Its object is not stored at the first, and is at the second.
        holds = [Hold(is_stored=False), Hold(is_stored=True)]
        mock.faults = [holds[0], lambda store: store(), holds[1]]

        with ConnectWeb(broker.bootstrap) as node:
            produce(node, "t", range(3))
            node.create("out", sink("t", mock.settings))
            holds[0].wait()
            produce(node, "t", range(3, 5))
            kill(node)
        equal(mock.objects, {}, "the bucket at the first kill")

        with ConnectWeb(broker.bootstrap) as node:
            holds[1].wait()
            produce(node, "t", range(5, 9))
            kill(node)
        equal(read_commit(broker.bootstrap, "out")[0], 3, "the offset at the second kill")

        with ConnectWeb(broker.bootstrap) as node:
            wait_committed(node, "out", 9)
        equal(texts(mock.objects), {name_at(0): lines(range(3)), name_at(3): lines(range(3, 5)), name_at(5): lines(range(5, 9))}, "the bucket")


@case(seconds=600, needs=())
def kills_under_load():
    """Two tasks write small objects of six partitions, and are killed four times."""
    count = 30000
    with Broker("ottla", extra=KEEP).start() as broker, tempfile.TemporaryDirectory() as folder:
        run([ottla_binary(), "topic", "create", "t", "-p", "6", "-b", broker.bootstrap])
        records = (json.dumps({"value": str(n), "partition": n % 6, "timestamp": NOON + n % 7 // 6 * DAY}) for n in range(count))
        run([ottla_binary(), "produce", "t", "-f", "json", "-b", broker.bootstrap], stdin=lines(records).encode())

        def objects():
            return sum(1 for _ in pathlib.Path(folder).rglob("*.gz"))

        for life in range(5):
            with ConnectWeb(broker.bootstrap, {"ottla.connect.allowed.paths": folder}) as node:
                if not life:
                    node.create("out", sink("t", folder, {"tasks.max": 2}) | {"flush.size": 50})
                if life == 4:
                    wait_committed(node, "out", count)
                    break
                enough = objects() + 40
                wait_for(lambda enough=enough: objects() >= enough, "more objects", TIMEOUT)
                node.change("out", {"flush.size": 37 + life})
                kill(node)

        found = texts(read_folder(folder))
        equal([name for name in found if not name.endswith(".jsonl.gz")], [], "what the kills have left")
        equal(sorted(int(line) for text in found.values() for line in text.split()), list(range(count)), "the records")


@case(seconds=400, needs=())
def seaweedfs():
    with s3.seaweedfs() as url, ConnectNode(KEEP) as node:
        produce(node, "t", range(1000))
        node.create("out", sink("t", s3.settings(url), {"topics.dir": "a b/ü+&", "flush.size": 500, **NEVER}))
        node.create("wrong-key", sink("t", {**s3.settings(url), "aws.secret.access.key": "another"}))

        wait_committed(node, "out", 1000)
        for first in (0, 500):
            equal(gzip.decompress(s3.ask(url, "GET", "a b/ü+&/" + name_at(first))).decode(), lines(range(first, first + 500)), "an object")
        check("answers 403" in node.wait_failed("wrong-key"), "the cause")

        node.create("again", sink("t", s3.settings(url), {"topics.dir": "a b/ü+&"}))
        check("never replaced" in node.wait_failed("again"), "the cause, for a name that is taken")


if __name__ == "__main__":
    main()
