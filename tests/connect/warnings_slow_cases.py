"""A configuration or a conversion that loses, repeats or exposes data says so."""

import json
import pathlib

from lib.case import case, check, equal, main, wait_for
from lib.connect import JSON, PLAIN_JSON, STRINGS, TIMEOUT, ConnectNode, route
from lib.http_mock import HttpMock
from postgres_source.tools import logical_postgres, start

SCHEMA = {"type": "struct", "fields": [{"field": "a", "type": "double", "optional": True}]}
TWINS = "has a member twice"


def file_sink(node, topic, more):
    return {"connector.class": "FileStreamSink", "file": node.path(topic), "topics": topic, **STRINGS, **more}


@case(seconds=300, needs=())
def json_that_loses_something():
    given = {"value.converter": JSON, "value.converter.schema.content": json.dumps(SCHEMA)}
    transformed = {**PLAIN_JSON, "transforms": "t", "transforms.t.type": "ReplaceField$Value", "transforms.t.exclude": "b"}
    stories = {"dropped": (given, '{"a": 1, "b": 2}', "members that its schema lacks, and they are dropped. Add them to schema.content"),
               "rounded": (given, '{"a": 1234567.12345678901234}', "they are rounded"),
               "twice": (given, '{"a": 1, "a": 2}', TWINS),
               "transformed": (transformed, '{"a": 1, "a": 2}', TWINS)}  # fmt: skip
    with ConnectNode() as node:
        for name, (settings, line, words) in stories.items():
            node.produce(name, ['{"a": 0.10000000000000001}'])
            node.create(name, file_sink(node, name, settings))
            wait_for(lambda name=name: node.offsets(name), f"{name} to commit", TIMEOUT, 0.1)
            check("trace" not in node.wait_running(name)[0], f"{name} warns of a harmless record")

            node.produce(name, [line])
            equal(node.wait_trace(name, words)["state"], "RUNNING", f"the task of {name}")

        registered = {"schemaType": "JSON", "schema": json.dumps({"type": "object", "properties": {"a": {"type": "integer"}}})}
        equal(node.expect(200, "POST", "/subjects/framed-value/versions", registered)["id"], 1, "the id of the schema")
        node.produce("framed", ['\0\0\0\0\1{"a": 1, "a": 2}'])
        node.create("framed", file_sink(node, "framed", {"value.converter": "JsonSchemaConverter"}))
        node.wait_trace("framed", TWINS)


@case(seconds=300, needs=())
def the_payload_of_an_outbox():
    insert = "insert into outbox values ({0}, 'order', {0}, '{1}')".format
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table outbox (id int primary key, aggregatetype text, aggregateid text, payload text)")
        start(node, database, "one", {"transforms": "route", "transforms.route.type": "io.debezium.transforms.outbox.EventRouter",
                                      "transforms.route.table.expand.json.payload": "true"})  # fmt: skip
        database.rows(insert(1, '{"price": 1299.99}'))
        node.wait_records("outbox.event.order", 1)
        check("trace" not in node.wait_running("one")[0], "a warning for a harmless payload")

        for number, (payload, words) in enumerate({'{"price": 1234567.12345678901234}': "so it is rounded", '{"a": 1, "a": 2}': TWINS}.items(), 2):
            database.rows(insert(number, payload))
            node.wait_trace("one", words)


@case(seconds=300, needs=())
def a_position_in_characters():
    with ConnectNode() as node:
        path = node.path("in")
        pathlib.Path(path).write_text("\u00e4\u00e4\n\u00f6\nb\n", encoding="utf-8")
        node.create("in", {"connector.class": "FileStreamSource", "file": path, "topic": "lines", **STRINGS}, initial_state="STOPPED")
        node.expect(200, "PATCH", route("in", "/offsets"), {"offsets": [{"partition": {"filename": path}, "offset": {"position": 5}}]})
        node.resume("in")
        node.wait_trace("in", "its last lines may repeat")


@case(seconds=300, needs=())
def risky_settings():
    with ConnectNode() as node, HttpMock() as mock:
        http = {"connector.class": "io.confluent.connect.http.HttpSinkConnector", "topics": "t", "http.api.url": mock.url}
        s3 = {"connector.class": "io.confluent.connect.s3.S3SinkConnector", "topics": "t", "s3.bucket.name": "bucket", "store.url": mock.url,
              "format.class": "io.confluent.connect.s3.format.json.JsonFormat", "flush.size": 1, "aws.access.key.id": "id",
              "aws.secret.access.key": "secret"}  # fmt: skip
        source = {"connector.class": "FileStreamSource", "file": node.path("in"), "topic": "lines"}
        proxy, login = {"http.proxy.host": "localhost", "http.proxy.port": mock.port}, {"auth.type": "BASIC", "connection.user": "u"}

        # A configuration, a key that makes it risky, and what takes the risk away again.
        for config, (key, value), words, remedy in (
            (http, ("behavior.on.error", "log"), "even if the server is only down", {"reporter.error.topic.name": "failed"}),
            (http, ("errors.tolerance", "all"), "bad records are dropped", {"errors.deadletterqueue.topic.name": "dead"}),
            (source, ("errors.tolerance", "all"), "bad records are dropped", None),
            (http | proxy, ("http.proxy.user", "u"), "without TLS", None),
            (s3 | {"s3.proxy.url": f"http://localhost:{mock.port}"}, ("s3.proxy.user", "u"), "without TLS", None),
            (http | login, ("connection.password", "sesame"), "stored in the config topic", None),
        ):
            check(key not in node.warnings(config), f"a warning without {key}")
            check(words in str(node.warnings(config | {key: value}).get(key)), f"no warning for {key}")
            check(not remedy or key not in node.warnings(config | {key: value} | remedy), f"a warning for {key} despite {remedy}")


if __name__ == "__main__":
    main()
