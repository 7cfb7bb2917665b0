"""What the runtime does for every task: bad records, waiting, pausing, offsets, and where it runs."""

import base64
import json
import pathlib
import subprocess

from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, PLAIN_JSON, STRINGS, ConnectNode, ConnectWeb, route
from lib.http_mock import HttpMock, response
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, allow
from lib.wire import Connection, errors_in

CONTEXT = "__connect.errors."
DEAD_LETTERS = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead",
                "errors.deadletterqueue.context.headers.enable": "true"}  # fmt: skip


def append(path, *lines):
    with open(path, "a", encoding="utf-8") as file:
        file.writelines(f"{line}\n" for line in lines)


def wait_lines(path, wanted):
    def lines():
        return pathlib.Path(path).read_text(encoding="utf-8").splitlines() if pathlib.Path(path).exists() else []

    wait_for(lambda: len(lines()) >= len(wanted), f"{len(wanted)} lines in {path}", TIMEOUT)
    equal(lines(), wanted, path)


def values(records):
    return [r["value"] for r in records]


def committed(node, name):
    return [o["offset"]["kafka_offset"] for o in node.offsets(name)]


def wait_progress(node, name, **wanted):
    def reached():
        [task] = node.expect(200, "GET", route(name, "/status?expand=progress"))["tasks"]
        return all(task.get("progress", {}).get(key) == value for key, value in wanted.items())

    wait_for(reached, f"the progress {wanted} of {name}", TIMEOUT, 0.2)


@case(seconds=300, needs=())
def bad_records_of_a_sink():
    """Without tolerance the offset stops at the bad record. With it, each stage makes dead letters."""
    with ConnectNode() as node, HttpMock(lambda request: response(422 if request.body == b'"refused"' else 200)) as target:
        node.produce("t", ['{"a":"one"}', "{broken", "7", '{"a":"refused"}', '{"a":"two"}'])
        extract = {"transforms": "x", "transforms.x.type": "ExtractField$Value", "transforms.x.field": "a"}
        node.create("out", {"connector.class": "HttpSink", "http.api.url": target.url, "topics": "t", **PLAIN_JSON, **extract})

        for _ in range(2):
            trace = node.wait_failed("out")
            check("offset 1 of t, partition 0" in trace and "VALUE_CONVERTER" in trace, trace)
            equal((committed(node, "out"), [r.body for r in target.requests]), ([1], [b'"one"']), "before the bad record")
            equal(node.status("out")["connector"]["state"], "RUNNING", "the connector of a failed task")
            wait_progress(node, "out", lag=4)
            equal(node.restart("out")["tasks"][0]["state"], "RESTARTING", "the answer to a restart")

        node.change("out", {**DEAD_LETTERS, "errors.log.enable": "true", "errors.log.include.messages": "true"})
        wait_for(lambda: committed(node, "out") == [5], "all offsets to be committed", TIMEOUT)
        letters = [(r["value"], r["headers"][CONTEXT + "offset"], r["headers"][CONTEXT + "stage"]) for r in node.records("dead")]
        wanted = [("{broken", "1", "VALUE_CONVERTER"), ("7", "2", "TRANSFORMATION"), ('{"a":"refused"}', "3", "TASK_PUT")]
        equal(letters, wanted, "the dead letters")
        equal([r.body for r in target.requests], [b'"one"', b'"refused"', b'"two"'], "what the target has seen")
        node.broker.wait_for_log("The record at offset 2 of t, partition 0, failed at TRANSFORMATION")
        wait_progress(node, "out", records=1, skipped=3, lag=0)

        # A dead letter that cannot be stored would be a lost record.
        node.web.create("tiny", configs=[{"name": "max.message.bytes", "value": "100"}])
        node.change("out", {"errors.deadletterqueue.topic.name": "tiny"})
        node.wait_running("out")
        node.produce("t", ["{broken again"])
        check("tiny rejects a dead letter" in node.wait_failed("out"), "the cause")
        equal(committed(node, "out"), [5], "the offset before the record without a dead letter")


@case(seconds=300, needs=())
def topics_of_a_source():
    """They are created as configured. A record that one rejects fails the task, or is left out."""
    with ConnectNode() as node:
        append(node.path("a"), "one", "two")
        creation = {"topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1"}
        config = {"connector.class": "FileStreamSource", "file": node.path("a"), "topic": "t", **STRINGS, **creation}
        node.create("in", {**config, "topic.creation.default.replication.factor": "2"})
        check("INVALID_REPLICATION_FACTOR" in node.wait_failed("in"), "a topic that cannot be created")

        # A compacted topic rejects records without a key.
        node.change("in", {**creation, "topic.creation.default.cleanup.policy": "compact"})
        check("KAFKA_PRODUCE" in node.wait_failed("in"), "a record that is rejected")
        equal((node.web.v3("topics/t")[1]["partitions_count"], node.offsets("in")), (3, []), "the new topic, and the offsets")

        node.change("in", {"errors.tolerance": "all"})
        wait_progress(node, "in", records=0, skipped=2)
        wait_for(lambda: [o["offset"]["position"] for o in node.offsets("in")] == [8], "the offset after both", TIMEOUT)

        # A topic that is deleted is created again, and the batch that has met the gap is stored once.
        node.change("in", {"topic": "u", "topic.creation.default.cleanup.policy": None})
        node.wait_running("in")
        append(node.path("a"), "three")
        equal(values(node.wait_records("u", 1)), ["three"], "the next line")
        equal(node.web.v3("topics/u", "DELETE")[0], 204, "deleting the topic")
        append(node.path("a"), "four")
        equal(values(node.wait_records("u", 1)), ["four"], "the line after the deletion")


@case(seconds=300, needs=())
def a_record_that_fits_only_with_compression():
    line = "abc " * 5000
    with ConnectNode() as node:
        node.web.create("t", configs=[{"name": "max.message.bytes", "value": "10000"}])
        append(node.path("a"), line)
        node.create("in", {"connector.class": "FileStreamSource", "file": node.path("a"), "topic": "t", **STRINGS})
        trace = node.wait_failed("in")
        for advice in ("ottla config set topic t max.message.bytes=", "producer.override.compression.type=zstd"):
            check(advice in trace, f"the trace lacks {advice!r}: {trace}")

        node.change("in", {"producer.override.compression.type": "zstd"})
        equal(values(node.wait_records("t", 1)), [line], "the compressed line")


@case(seconds=300, needs=())
def a_target_that_is_away():
    """Another web process shows the cause and the lag. Nothing becomes a dead letter."""
    status = [503]
    with ConnectNode() as node, ConnectWeb(node.bootstrap) as other, HttpMock(lambda _: response(status[0])) as target:
        node.produce("t", ["1", "2", "3"])
        other.create("out", {"connector.class": "HttpSink", "http.api.url": target.url, "topics": "t", **PLAIN_JSON, **DEAD_LETTERS})
        equal(other.wait_trace("out", "503")["state"], "RUNNING", "a task that waits")
        wait_progress(other, "out", records=0, lag=3)

        # A web process without settings for connectors leaves the tasks to the nodes.
        wait_for(lambda: other.status("out")["tasks"][0]["worker_id"] in node.address, "the node to run it", TIMEOUT)
        status[0] = 200
        wait_progress(other, "out", records=3, lag=0)
        check("trace" not in other.status("out")["tasks"][0], "the cause is still shown")
        equal(node.records("dead"), [], "the dead letters")


@case(seconds=300, needs=())
def pausing_stopping_and_offsets():
    with ConnectNode() as node:
        source, sink = node.path("in"), node.path("out")
        append(source, "a", "b")
        node.create("in", {"connector.class": "FileStreamSource", "file": source, "topic": "t", **STRINGS})
        node.wait_records("t", 2)
        node.create("out", {"connector.class": "FileStreamSink", "file": sink, "topics.regex": "t|u", **STRINGS})
        wait_lines(sink, ["a", "b"])

        # The source's line goes after one that is produced during its pause.
        node.pause("in")
        node.wait_tasks("in", "PAUSED")
        append(source, "c")
        node.produce("t", ["direct"])
        wait_lines(sink, ["a", "b", "direct"])
        node.resume("in")
        wait_lines(sink, ["a", "b", "direct", "c"])

        equal(node.expect(200, "GET", route("out", "/topics")), {"out": {"topics": ["t"]}}, "the sink's topics")
        node.expect(202, "PUT", route("out", "/topics/reset"))
        node.produce("u", ["new topic"])
        wait_for(lambda: node.expect(200, "GET", route("out", "/topics"))["out"]["topics"] == ["u"], "the new topic alone", TIMEOUT)
        seen = ["a", "b", "direct", "c", "new topic"]
        wait_lines(sink, seen)

        def alter(name, partition, offset, status=200):
            node.expect(status, "PATCH", route(name, "/offsets"), {"offsets": [{"partition": partition, "offset": offset}]})

        alter("in", {"filename": source}, {"position": 4}, 400)
        node.stop("in")
        node.stop("out")
        alter("in", {"filename": source}, {"position": {"nested": 1}}, 400)
        alter("in", {"filename": source}, {"position": 4})
        before = node.offsets("out")
        half = [{"partition": {"kafka_topic": topic, "kafka_partition": 0}, "offset": {"kafka_offset": 0}} for topic in ("t", "none")]
        node.expect(400, "PATCH", route("out", "/offsets"), {"offsets": half})
        equal(node.offsets("out"), before, "the offsets after a request that is half wrong")
        alter("out", {"kafka_topic": "u", "kafka_partition": 0}, None)
        equal([node.status(name)["tasks"] for name in ("in", "out")], [[], []], "the tasks of stopped connectors")
        node.resume("out")
        wait_lines(sink, [*seen, "new topic"])
        node.resume("in")
        wait_lines(sink, [*seen, "new topic", "c"])

        # An offset that the partition does not have is not passed in silence.
        node.stop("out")
        alter("out", {"kafka_topic": "u", "kafka_partition": 0}, {"kafka_offset": 99})
        node.resume("out")
        check("does not have what was read below offset 99" in node.wait_failed("out"), "the cause")
        node.change("out", {"consumer.override.auto.offset.reset": "earliest"})
        wait_lines(sink, [*seen, "new topic", "c", "new topic"])
        node.wait_trace("out", "reads on from offset 0")


@case(seconds=300, needs=())
def a_rebalance_takes_a_waiting_batch_away():
    """A task that waits for its target must not write old records once their partition is another member's."""
    status = [503]
    with ConnectNode() as node, HttpMock(lambda _: response(status[0])) as target:
        node.produce("t", ["old"])
        node.create("out", {"connector.class": "HttpSink", "http.api.url": target.url, "topics": "t", **STRINGS})
        node.wait_trace("out", "503")

        # Its id sorts first, so it gets the one partition.
        command = [ottla_binary(), "consume", "t", "-g", "connect-out", "-X", "client.id=a", "-X", "auto.offset.reset=earliest"]
        with subprocess.Popen([*command, "-b", node.bootstrap], stdout=subprocess.PIPE, text=True) as rival:
            try:
                equal(rival.stdout.readline(), "old\n", "what the other member reads")
                wait_for(lambda: "trace" not in node.status("out")["tasks"][0], "the task to give its batch up", TIMEOUT)
                status[0], attempts = 200, len(target.requests)
                wait_for(lambda: committed(node, "out") == [1], "the other member's commit", TIMEOUT, 0.2)
            finally:
                rival.terminate()

        node.produce("t", ["new"])
        wait_for(lambda: committed(node, "out") == [2], "the task to have the partition again", TIMEOUT, 0.2)
        equal([b"new" in r.body for r in target.requests[attempts:]], [True], "what the target has taken")


@case(seconds=300, needs=())
def a_batch_that_is_read_again_has_no_second_dead_letter():
    status = [503]
    with ConnectNode() as node, HttpMock(lambda _: response(status[0])) as target:
        node.produce("t", ["{broken", "1"])
        node.create("out", {"connector.class": "HttpSink", "http.api.url": target.url, "topics.regex": "t|u", **PLAIN_JSON, **DEAD_LETTERS})
        node.wait_trace("out", "503")

        node.produce("u", ["2"])  # a new topic is a rebalance
        wait_progress(node, "out", lag=3)
        status[0] = 200
        wait_progress(node, "out", records=2, skipped=1, lag=0)
        equal(values(node.records("dead")), ["{broken"], "the dead letters")


@case(seconds=300, needs=())
def records_that_are_gone_are_told():
    """A paused sink shows its lag, and stays in its group. Of what it then finds, some is deleted, and some damaged for good."""
    with ConnectNode() as node:
        sink = node.path("out")
        node.produce("t", ["read"])
        node.create("out", {"connector.class": "FileStreamSink", "file": sink, "topics": "t", **STRINGS})
        wait_lines(sink, ["read"])
        node.pause("out")
        node.wait_tasks("out", "PAUSED")
        for line in ("deleted", "kept", "damaged", "last"):
            node.produce("t", [line])
        wait_progress(node, "out", lag=4)

        with Connection(node.bootstrap) as connection:
            [group] = connection.call("DescribeGroups", 5, groups=["connect-out"])["groups"]
            equal(group["groupState"], "Stable", "the group, whose offsets would expire if it were empty")
            first = [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 2}]}]
            equal(errors_in(connection.call("DeleteRecords", 2, topics=first, timeoutMs=20000)), {0}, "DeleteRecords")

        [path] = pathlib.Path(node.broker.data, "t-0").glob("*.log")
        with open(path, "r+b") as segment:
            segment.seek(segment.read().index(b"damaged"))
            segment.write(b"D")
        scrub = [ottla_binary(), "log", "scrub", "-b", node.bootstrap]
        run(scrub, status=1)
        wait_for(lambda: "lost" in run([*scrub, "--status", "--json"], status=None), "the node to give the record up", TIMEOUT, 0.2)

        node.resume("out")
        wait_lines(sink, ["read", "kept", "last"])
        wait_progress(node, "out", skipped=2, lag=0)
        node.broker.wait_for_log("without the offsets 1 to 1 of t, partition 0: they were deleted")
        node.broker.wait_for_log("without the offsets 3 to 3 of t, partition 0: they were damaged")


@case(seconds=300, needs=())
def a_topic_is_created_again_while_its_sink_waits():
    """The new topic has the old one's next offset, but that is not its first record."""
    status = [503]
    with ConnectNode() as node, HttpMock(lambda _: response(status[0])) as target:
        node.produce("t", ["old"])
        no_rebalance = {"consumer.override.metadata.max.age.ms": "3600000"}
        node.create("out", {"connector.class": "HttpSink", "http.api.url": target.url, "topics": "t", **STRINGS, **no_rebalance})
        node.wait_trace("out", "503")

        equal(node.web.v3("topics/t", "DELETE")[0], 204, "deleting the topic")
        wait_for(lambda: node.web.v3("topics/t")[0] == 404, "the topic to be gone")
        node.produce("t", ["first", "second"])
        status[0] = 200
        wait_for(lambda: committed(node, "out") == [2], "the new topic to be read", TIMEOUT, 0.2)
        equal([r.body for r in target.requests if b"old" not in r.body], [b'"first"', b'"second"'], "what the target has seen of it")


@case(seconds=300, needs=())
def a_clean_restart_repeats_nothing():
    with ConnectNode() as node:
        source, sink = node.path("in"), node.path("out")
        append(source, "a")
        node.create("in", {"connector.class": "FileStreamSource", "file": source, "topic": "t", **STRINGS})
        node.wait_records("t", 1)
        node.create("out", {"connector.class": "FileStreamSink", "file": sink, "topics": "t", **STRINGS})
        wait_lines(sink, ["a"])

        check(node.broker.stop(), "the node has not ended in good order")
        append(source, "b")
        node.start()
        wait_lines(sink, ["a", "b"])
        states = [json.loads(r["value"])["state"] for r in node.records("__ottla_connect_status") if r["key"] == "status-task-out-0"]
        check("UNASSIGNED" in states, f"the task has not ended before its node: {states}")


@case(seconds=300, needs=())
def tasks_have_the_login_of_their_process():
    """With its rights, and not with those of whoever has created them."""
    with Guarded(**{**AUTHORIZER, "super.users": "User:ANONYMOUS;User:alice"}).start() as broker, HttpMock(lambda _: response(200)) as target:

        def as_alice(settings):
            web = ConnectWeb(broker.guarded, settings, SCRAM)
            web.web.login = "Basic " + base64.b64encode(b"alice:secret").decode()
            return web

        with as_alice({}) as web:
            check("ottla.connect.client.sasl.username" in web.expect(503, "GET", "/connectors")["message"], "without a login")

        with as_alice({"ottla.connect.client.sasl.username": "bob", "ottla.connect.client.sasl.password": "b"}) as web:

            def let_bob(kind, prefix, operation="ALL"):
                acl = {**allow("User:bob", operation, prefix), "resource_type": kind, "pattern_type": "PREFIXED"}
                equal(web.web.v3("acls", "POST", acl)[0], 201, "an ACL")

            check("TOPIC_AUTHORIZATION_FAILED" in web.expect(503, "GET", "/connectors")["message"], "without rights")
            for kind, prefix in (("GROUP", "ottla-connect"), ("GROUP", "connect-"), ("TOPIC", "__ottla_connect_")):
                let_bob(kind, prefix)
            wait_for(lambda: web.ask("GET", "/connectors")[0] == 200, "the rights to hold", TIMEOUT)

            web.bootstrap = broker.bootstrap
            web.produce("private", ["1"])
            web.create("out", {"connector.class": "HttpSink", "http.api.url": target.url, "topics": "private", **STRINGS})
            check("TOPIC_AUTHORIZATION_FAILED" in web.wait_failed("out"), "a topic that only the creator may read")
            let_bob("TOPIC", "private", "READ")
            web.restart("out")
            wait_for(lambda: target.requests, "the record", TIMEOUT)


@case(seconds=300, needs=())
def files_stay_on_their_host():
    with ConnectNode({"ottla.connect.host.name": "here"}) as node:
        there = {"ottla.connect.host.name": "there", "ottla.connect.allowed.paths": node.files}
        append(node.path("a"), "one")
        with ConnectWeb(node.bootstrap, there) as other:
            other.create("in", {"connector.class": "FileStreamSource", "file": node.path("a"), "topic": "t", **STRINGS})
            node.wait_records("t", 1)
            node.change("in", {"batch.size": "10"})
            check(node.wait_running("in")[0]["worker_id"] in other.web.address, "a change has moved it")

        equal(node.wait_trace("in", "files of the host there")["state"], "UNASSIGNED", "without its host")
        append(node.path("a"), "two")
        with ConnectWeb(node.bootstrap, there) as other:
            check(node.wait_running("in")[0]["worker_id"] in other.web.address, "it has not gone back to its host")
            equal(values(node.wait_records("t", 2)), ["one", "two"], "the lines")


main()
