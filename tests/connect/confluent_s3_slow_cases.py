"""S3SinkConnector, which has the keys of Confluent's S3 sink, and the machine's own credentials. S3 is a mock on loopback."""

import datetime
import gzip
import io
import json
import os
import time
from unittest.mock import patch

from lib import s3, wire
from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, PLAIN_JSON, STRING, ConnectNode, ConnectWeb
from lib.http_mock import HttpMock
from lib.sinks import DAY, DEAD_LETTERS, KEEP, NOON, Hold, kill, lines, logical, produce, struct, texts, typed, unscaled, wait_committed

HOUR = 3600000
JSON_LINES, AVRO, BYTES, PARQUET = (f"io.confluent.connect.s3.format.{n.lower()}.{n}Format" for n in ("Json", "Avro", "ByteArray", "Parquet"))


def sink(target, flush, more=None):
    return {"connector.class": "io.confluent.connect.s3.S3SinkConnector", "topics": "t", "format.class": JSON_LINES, "flush.size": flush,
            **PLAIN_JSON, "key.converter": STRING, **target, **(more or {})}  # fmt: skip


def by(partitioner, **keys):
    return {"partitioner.class": f"io.confluent.connect.storage.partitioner.{partitioner}Partitioner",
            **{key.replace("_", "."): value for key, value in keys.items()}}  # fmt: skip


def run_sink(node, mock, flush, more, committed=None):
    """The objects of a new connector, by their names beneath topics/."""
    name = f"sink-{len(mock.calls)}"
    mock.objects.clear()
    node.create(name, sink(mock.settings, flush, more))
    wait_committed(node, name, committed or flush)
    node.delete(name)
    check(all(name.startswith("topics/") for name in mock.objects), "the default topics.dir")
    return {name.removeprefix("topics/"): data for name, data in mock.objects.items()}


def numbers(objects):
    return {name: [json.loads(line)["n"] for line in text.splitlines()] for name, text in texts(objects).items()}


def named(*objects):
    """Each is a folder and its records, whose numbers are their offsets."""
    return {f"t/{folder}/t+0+{records[0]:010}.json": records for folder, *records in objects}


@case(seconds=300, needs=())
def names_and_rotation():
    with ConnectNode(KEEP) as node, s3.S3Mock() as mock:
        # The 30th of December 2024 is in the first week of 2025, and Oslo's clocks go forward at 01:00 UTC on the 31st of March.
        rows = [(NOON, "NO", "2024-12-30T10:20:00Z"), (NOON + HOUR, "SE", 1711846799999), (NOON + DAY, "NO", "1711846800000"),
                (NOON + 1, None, "2024-12-30T12:29:59.999999+02:00")]  # fmt: skip
        values = [{"timestamp": stamp, "value": json.dumps({"n": n, "to": {"land": land}, "at": at})} for n, (stamp, land, at) in enumerate(rows)]
        node.produce("t", map(json.dumps, values), "-f", "json")

        def expect(flush, more, *objects):
            equal(numbers(run_sink(node, mock, flush, more, sum(len(one) - 1 for one in objects))), named(*objects), str(more))

        expect(2, {}, ("partition=0", 0, 1), ("partition=0", 2, 3))
        expect(4, by("Field", partition_field_name="to.land"), ("to.land=NO", 0, 2), ("to.land=SE", 1), ("to.land=null", 3))

        daily, first, second = by("Daily", timestamp_extractor="Record"), "year=2024/month=02/day=29", "year=2024/month=03/day=01"
        expect(4, daily, (first, 0, 1, 3), (second, 2))
        expect(4, {**daily, "timezone": "+11:30"}, (first, 0, 3), (second, 1, 2))
        expect(9, {**daily, "rotate.interval.ms": HOUR}, (first, 0), (first, 1), (second, 2))
        expect(9, {**daily, "partitioner.max.open.files": 1}, (first, 0, 1), (second, 2))
        expect(2, by("Hourly", timestamp_extractor="Record"),
               (f"{first}/hour=12", 0), (f"{first}/hour=13", 1), (f"{second}/hour=12", 2), (f"{first}/hour=12", 3))  # fmt: skip

        quarters = by("TimeBased", timestamp_extractor="RecordField", timestamp_field="at", timezone="Europe/Oslo", locale="en-US",
                      partition_duration_ms=HOUR // 4, path_format="YYYY-MMM/xxxx'w'ww/HHmm'/")  # fmt: skip
        expect(4, quarters, ("2024-Dec/2025w01/1115", 0, 3), ("2024-Mar/2024w13/0145", 1), ("2024-Mar/2024w13/0300", 2))

        # Nothing follows the records, so only the clock closes these.
        for more in ({"rotate.schedule.interval.ms": 300}, by("Daily", rotate_interval_ms=300)):
            equal(sorted(n for some in numbers(run_sink(node, mock, 9, more, 4)).values() for n in some), [0, 1, 2, 3], str(more))

        node.produce("odd", ['{"n":0,"f":"a/../../b"}', '{"n":1}', '{"n":2,"f":"a\\u0000b"}', '{"n":3,"f":7}'])
        odd = {"topics": "odd", "file.delim": "-", "filename.offset.zero.pad.width": 3, **by("Field", partition_field_name="f,n"), **DEAD_LETTERS}
        equal(numbers(run_sink(node, mock, 1, odd, 4)), {"odd/f=7/n=3/odd-0-003.json": [3]}, "beside records that cannot name a folder")
        equal(len(node.records("dead")), 3, "dead letters")


@case(seconds=300, needs=())
def json_bytes_keys_and_tags():
    with ConnectNode(KEEP) as node, s3.S3Mock() as mock:
        node.produce("t", map(json.dumps, [{"key": "a", "value": '{"n": 1}', "headers": {"h": "5"}}, {"key": "b", "value": None}]), "-f", "json")
        stem = "t/partition=0/t+0+0000000000"
        node.create("strict", sink(mock.settings, 9))
        check("behavior.on.null.values is fail" in node.wait_failed("strict"), "a tombstone, by default")

        whole = {"behavior.on.null.values": "write", "store.kafka.keys": True, "keys.format.class": JSON_LINES,
                 "store.kafka.headers": True, "headers.format.class": JSON_LINES}  # fmt: skip
        equal(texts(run_sink(node, mock, 2, whole)),
              {f"{stem}.json": '{"n":1}\n', f"{stem}.keys.json": '"a"\n', f"{stem}.headers.json": '{"headers":[{"key":"h","value":"5"}]}\n',
               "t/tombstone/t+0+0000000001.keys.json": '"b"\n', "t/tombstone/t+0+0000000001.headers.json": '{"headers":[]}\n'},
              "all parts")  # fmt: skip

        raw = {"format.class": BYTES, "value.converter": "ByteArrayConverter", "format.bytearray.separator": "\r\n", "s3.compression.type": "gzip",
               "behavior.on.null.values": "ignore", "s3.acl.canned": "bucket-owner-full-control", "s3.object.tagging": True,
               "s3.object.tagging.key.value.pairs": "team:a&b"}  # fmt: skip
        mock.faults = [lambda _: s3.error(403, "AccessDenied")]
        equal(gzip.decompress(run_sink(node, mock, 1, raw, 2)[f"{stem}.bin.gz"]), b'{"n": 1}\r\n', "bytes")
        puts = [(call.headers["x-amz-acl"], call.headers["x-amz-tagging"]) for call in mock.calls if call.action == "put"]
        equal(puts[-2:], [("bucket-owner-full-control", tags) for tags in ("startOffset=0&endOffset=0&recordCount=1&team=a%26b", None)], "tags")

        priced = struct(price=logical("bytes", "org.apache.kafka.connect.data.Decimal", scale="2"))
        node.produce("typed", [typed(priced, {"price": unscaled(1999)}), typed(struct(a="int8"), {"a": 1})], "-f", "json")
        for more, price in (({}, f'"{unscaled(1999)}"'), ({"json.decimal.format": "NUMERIC"}, "19.99")):
            objects = run_sink(node, mock, 9, {"topics": "typed", "value.converter.schemas.enable": True, **more}, 1)
            equal(list(texts(objects).values()), [f'{{"price":{price}}}\n'], "an object that another schema has closed")


@case(seconds=400, needs=["python"])
def avro_and_parquet():
    import fastavro  # pylint: disable=import-outside-toplevel
    import zstandard  # pylint: disable=import-outside-toplevel
    from pyarrow.parquet import ParquetFile  # pylint: disable=import-outside-toplevel

    # fastavro would need another package for this codec.
    fastavro.read.BLOCK_READERS["zstandard"] = lambda file: io.BytesIO(zstandard.decompress(fastavro.schemaless_reader(file, "bytes")))

    types = {"n": "long", "text": "string", "either": ["null", "long", "string"], "other": ["boolean", "bytes"],
             "at": {"type": "long", "logicalType": "timestamp-micros"},
             "size": ["string", {"type": "enum", "name": "Size", "symbols": ["S"]}]}  # fmt: skip
    schema = {"type": "record", "name": "shop.Order", "fields": [{"name": name, "type": kind} for name, kind in types.items()]}
    at = datetime.datetime(2024, 2, 29, 12, 0, 0, 7, datetime.timezone.utc)
    rows = [{"n": n, "text": "x" * 40000, "either": either, "other": n > 0 or b"b", "at": at, "size": "huge"}
            for n, either in enumerate((None, 5, "five"))]  # fmt: skip
    stored = [{**row, "size": {"string": "huge", "Size": None}} for row in rows]

    with ConnectNode(KEEP) as node, s3.S3Mock() as mock:
        schema_id = node.expect(200, "POST", "/subjects/order/versions", {"schema": json.dumps(schema)})["id"]
        send_avro(node, schema_id, schema, rows)
        common = {"value.converter": "AvroConverter", **by("Daily", timestamp_extractor="RecordField", timestamp_field="at")}
        stem = "t/year=2024/month=02/day=29/t+0+0000000000"

        for codec in ("null", "deflate", "snappy", "zstandard"):
            reader = fastavro.reader(io.BytesIO(run_sink(node, mock, 3, {**common, "format.class": AVRO, "avro.codec": codec})[f"{stem}.avro"]))
            check((reader.codec, reader.writer_schema["name"], list(reader)) == (codec, "shop.Order", stored), f"Avro with {codec}")

        for codec, extension in (("snappy", ".snappy"), ("gzip", ".gz"), ("zstd", ".zstd"), ("brotli", ".br"), ("uncompressed", "")):
            objects = run_sink(node, mock, 3, {**common, "format.class": PARQUET, "parquet.codec": codec})
            file = ParquetFile(io.BytesIO(objects[f"{stem}{extension}.parquet"]))
            equal((file.metadata.row_group(0).column(0).compression, file.read()["at"].to_pylist()), (codec.upper(), [at] * 3), "Parquet")

        def without_nulls(value):
            if isinstance(value, dict):
                return {name: without_nulls(inner) for name, inner in value.items() if inner is not None}
            return [without_nulls(item) for item in value] if isinstance(value, list) else value

        produce(node, "plain", ['{"a": [1, 2.5, null]}'], key="k", headers={"h": "v", "none": None})
        parts = {"topics": "plain", "format.class": AVRO, "store.kafka.keys": True, "keys.format.class": PARQUET, "store.kafka.headers": True}
        objects = {name.partition(".")[2]: io.BytesIO(data) for name, data in run_sink(node, mock, 1, parts).items()}
        equal(without_nulls(list(fastavro.reader(objects["avro"]))),
              [{"map": [{"key": {"string": "a"}, "value": {"array": [{"long": 1}, {"double": 2.5}, {}]}}]}], "Avro without a schema")  # fmt: skip
        equal(list(fastavro.reader(objects["headers.avro"])), [[{"key": "h", "value": "v"}, {"key": "none", "value": None}]], "headers")
        equal(ParquetFile(objects["keys.snappy.parquet"]).read().to_pylist(), [{"key": "k"}], "keys")


def send_avro(node, schema_id, schema, rows):
    import fastavro  # pylint: disable=import-outside-toplevel
    from confluent_kafka import Producer  # pylint: disable=import-outside-toplevel

    node.web.create("t")
    producer = Producer({"bootstrap.servers": node.bootstrap, "enable.idempotence": True})
    for row in rows:
        fastavro.schemaless_writer(datum := io.BytesIO(), schema, row)
        producer.produce("t", schema_id.to_bytes(5, "big") + datum.getvalue())
    equal(producer.flush(TIMEOUT), 0, "unsent records")


@case(seconds=300, needs=())
def an_interrupted_range_keeps_its_names():
    """One of two objects is stored. Then retention takes its first record, and the format changes."""
    with ConnectNode(KEEP) as node, s3.S3Mock() as mock:
        mock.faults = [hold := Hold(is_stored=True)]
        produce(node, "t", [json.dumps({"n": n, "odd": n % 2}) for n in range(4)])
        node.create("out", sink(mock.settings, 4, {"topics.dir": "", **by("Field", partition_field_name="odd")}))
        hold.wait()
        node.change("out", {"s3.compression.type": "gzip"})
        check("other names" in node.wait_failed("out"), "the cause")

        with wire.Connection(node.bootstrap) as connection:
            asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 1}]}]
            equal(wire.errors_in(connection.call("DeleteRecords", 2, topics=asked, timeoutMs=20000)), {0}, "DeleteRecords")
        node.change("out", {"s3.compression.type": None, "flush.size": 1})
        wait_for(lambda: [o["offset"]["kafka_offset"] for o in node.offsets("out")] == [4], "the commit", TIMEOUT, 0.2)
        equal(numbers(mock.objects), named(("odd=0", 0, 2), ("odd=1", 1, 3)), "the bucket")


@case(seconds=500, needs=())
def kills_with_folders_by_the_clock():
    """Each successor runs in another period than its predecessor, where the original would store records twice."""
    clock = by("TimeBased", partition_duration_ms=10, path_format="YYYYMMddHHmmssSSS", rotate_schedule_interval_ms=300)
    began = time.strftime("%Y%m%d%H%M%S", time.gmtime(time.time() - 1))
    with Broker("ottla", extra=KEEP).start() as broker, s3.S3Mock() as mock:
        for life, is_stored in enumerate((True, False, True)):
            mock.faults = [lambda store: store(), hold := Hold(is_stored)]
            with ConnectWeb(broker.bootstrap) as node:
                if not life:
                    produce(node, "t", range(200))
                    node.create("out", sink(mock.settings, 15, clock))
                hold.wait()
                kill(node)

        with ConnectWeb(broker.bootstrap) as node:
            wait_committed(node, "out", 200)
        equal("".join(text for _, text in sorted(texts(mock.objects).items())), lines(range(200)), "the records")
        check(all(name.split("/")[2] >= began for name in mock.objects), "the folders have the clock's time")


@case(seconds=240, needs=())
def a_proxy():
    def forward(request):
        return mock.answer(request._replace(target=request.target.removeprefix(mock.url)))

    with ConnectNode(KEEP) as node, s3.S3Mock() as mock, HttpMock(forward) as proxy:
        produce(node, "t", [7])
        equal(list(run_sink(node, mock, 1, {"s3.proxy.url": proxy.url}).values()), [b"7\n"], "the object")
        equal(mock.requests, [], "requests that bypass the proxy")

        exposed = {"s3.proxy.url": proxy.url.replace("http", "https"), "s3.proxy.user": "u"}
        check("without TLS" in str(node.problems(sink(mock.settings, 1, exposed))), "a login that only seems to be encrypted")


@case(seconds=240, needs=())
def what_is_refused_or_has_no_effect():
    with ConnectNode() as node, s3.S3Mock() as mock:
        timed = sink(mock.settings, 1, by("TimeBased", partition_duration_ms=HOUR, path_format="MMM"))
        for key, value, words in (
            ("path.format", "year=YYYY", "quotes"), ("path.format", "'..'/YYYY", "dot"), ("partition.duration.ms", 0, "covers"),
            ("timezone", "UTC+3", "Unknown time zone"), ("timezone", "Europe/Olso", "Unknown time zone"), ("locale", "fr", "English"),
            ("partitioner.class", "com.example.Own", "HourlyPartitioner"), ("file.delim", "/", "slash"), ("topics.dir", "a/../b", "dot"),
            ("behavior.on.null.values", "write", "store.kafka.keys"), ("s3.proxy.url", "3128", "a URL"), ("avro.codec", "bzip2", "deflate"),
        ):  # fmt: skip
            problems = node.problems({**timed, key: value})
            check(list(problems) == [key] and words in problems[key][0], f"{key}={value}: {problems}")

        for key, more in (("partition.field.name", by("Field", partition_field_name=".a")),
                          ("timestamp.field", by("Daily", timestamp_extractor="RecordField", timestamp_field=""))):  # fmt: skip
            equal(list(node.problems(sink(mock.settings, 1, more))), [key], "a setting that would make every record a bad one")

        provider = "s3.credentials.provider.class"
        own = sink(mock.settings, 1, {provider: "com.example.Own"})
        equal((node.problems(own), provider in node.warnings(own)), ({}, True), "the problems and the warning for a provider beside keys")
        without_keys = {key: value for key, value in own.items() if not key.startswith("aws.")}
        for config in (without_keys, own | {"s3.credentials.provider.sts.role.arn": "arn:aws:iam::1:role/r"}):
            check("lacks" in str(node.problems(config).get(provider)), f"an unknown provider is accepted in {config}")

        unused = {"rotate.interval.ms": 5, "path.format": "YYYY", "avro.codec": "snappy", "schema.compatibility": "FULL", "s3.part.size": 5242880}
        equal(set(node.warnings(sink(mock.settings, 1, unused))) - set(node.warnings(sink(mock.settings, 1))), set(unused), "warnings")


@case(seconds=300, needs=())
def the_machines_own_credentials():
    with s3.S3Mock() as own, s3.S3Mock() as other, patch.dict(os.environ, own.env):
        keyless = {"s3.bucket.name": s3.BUCKET, "s3.region": s3.REGION, "topics.dir": "open/a"}
        config = sink(keyless, 1)
        with ConnectNode() as node:
            check("ottla.connect.allowed.buckets" in node.problems(config)["aws.access.key.id"][0], "they are off by default")

        with ConnectNode({**KEEP, "ottla.connect.allowed.buckets": f"{s3.BUCKET}/open"}) as node:
            role = {"s3.credentials.provider.class": "io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider",
                    "s3.credentials.provider.sts.role.arn": "arn:aws:iam::1:role/r", "aws.sts.config.endpoint": other.url}  # fmt: skip
            for more, words in (({"store.url": other.url}, "own endpoint"), (role, "A role"), ({"ssl.truststore.certificates": "x"}, "system's"),
                                ({"s3.proxy.url": other.url}, "connector's proxy"), ({"s3.acl.canned": "Public-Read"}, "objects public"),
                                ({"topics.dir": "opened"}, "allowed.buckets"), ({"topics.dir": ""}, "allowed.buckets"),
                                ({"topics.dir": "open/../backups"}, "dot"), ({"s3.bucket.name": "backups"}, "allowed.buckets")):  # fmt: skip
                answer = node.expect(400, "POST", "/connectors", {"name": "refused", "config": {**config, **more}})
                check(words in answer["message"], f"{more}: {answer}")

            produce(node, "t", [7])
            node.create("theirs", config)
            ours = {"connector.class": "ObjectSink", "topics": "t", "flush.size": 1, **PLAIN_JSON, **keyless}
            node.create("ours", {**ours, "store.url": own.url + "/"})
            for name in ("theirs", "ours"):
                wait_committed(node, name, 1)

        with patch.dict(os.environ, AWS_ENDPOINT_URL=own.url.replace("http", "https")), ConnectNode({"ottla.connect.allowed.buckets": "*"}) as node:
            equal(node.problems({**config, "s3.proxy.url": other.url}), {}, "a proxy that would see only TLS")
        equal((list(texts(own.objects).values()), other.requests), (["7\n", "7\n"], []), "the objects, and requests to the other server")


if __name__ == "__main__":
    main()
