"""ottla's own consumers never print or use a damaged batch, and say where it is. The broker is canned, because a node of ottla does not
send such a batch; Apache Kafka does."""
import json
import os
import struct
import subprocess
import tempfile

from canned import NODE, Canned
from lib.case import case, check, equal, main, run
from lib.records import batch
from lib.rest import Consumer
from lib.subjects import version_record
from lib.web import Web

TOPIC_ID = "d" * 32
GROUP_AUTHORIZATION_FAILED = 30
WHERE = "topic 't', partition 0: the batch at offset 2 is damaged"
BATCHES = [batch([b"a0", b"a1"]), batch([b"b2", b"b3"], baseOffset=2), batch([b"c4", b"c5"], baseOffset=4)]


def flipped(data, at, bits=1):
    return data[:at] + bytes([data[at] ^ bits]) + data[at + 1:]


# The second batch, damaged in each of its parts.
DAMAGES = {
    "a value": flipped(BATCHES[1], BATCHES[1].index(b"b2") + 1),
    "the control bit": flipped(BATCHES[1], 22, 0x20),
    "the last offset": flipped(BATCHES[1], 25),
    "the magic byte": flipped(BATCHES[1], 16, 0x04),
    "a shorter length": flipped(BATCHES[1], 11, 0x02),
    "a longer length": flipped(BATCHES[1], 9),
    "zeros": bytes(len(BATCHES[1])),
}


class Damaged(Canned):
    """One partition with three batches of two offsets each, and a coordinator for groups of one member."""

    def __init__(self, second=DAMAGES["a value"], topic="t", batches=BATCHES):
        self.log, self.topic, self.committed = [batches[0], second, batches[2]], topic, []
        partition = {"partitionIndex": 0, "leaderId": NODE, "replicaNodes": [NODE], "isrNodes": [NODE]}
        assignment = struct.pack(">hih", 0, 1, len(topic)) + topic.encode() + struct.pack(">iii", 1, 0, 0)
        shared = {"memberEpoch": 1, "heartbeatIntervalMs": 5000, "assignment": {"topicPartitions": [{"topicId": TOPIC_ID, "partitions": [0]}]}}
        nothing = dict.fromkeys(["Produce", "Heartbeat", "LeaveGroup", "ShareAcknowledge", "DescribeConfigs"], lambda _: {})
        super().__init__([{"name": topic, "topicId": TOPIC_ID, "partitions": [partition]}], **nothing,
                         Fetch=self.fetch, ListOffsets=self.offsets, OffsetCommit=self.commit, ShareFetch=self.share_fetch,
                         JoinGroup=self.join, SyncGroup=lambda _: {"assignment": assignment}, ShareGroupHeartbeat=lambda _: shared,
                         OffsetFetch=lambda _: {"topics": [{"name": topic, "partitions": [{"committedOffset": -1}]}]})

    def coordinator(self, request):
        host, port = self.server_address
        return {**super().coordinator({"coordinatorKeys": request.get("coordinatorKeys") or []}), "nodeId": NODE, "host": host, "port": port}

    def join(self, request):
        if request["protocolType"] != "consumer":  # the web processes' own group, which a web process can do without
            return {"errorCode": GROUP_AUTHORIZATION_FAILED}
        return {"generationId": 1, "protocolName": "range", "leader": "another", "memberId": "m"}

    def fetch(self, request):
        records = b"".join(self.log[request["topics"][0]["partitions"][0]["fetchOffset"] // 2:])
        partition = {"highWatermark": 6, "lastStableOffset": 6, "logStartOffset": 0, "records": records}
        return {"responses": [{"topic": self.topic, "topicId": TOPIC_ID, "partitions": [partition]}]}

    def share_fetch(self, _):
        partition = {"records": b"".join(self.log), "acquiredRecords": [{"firstOffset": 0, "lastOffset": 5, "deliveryCount": 1}]}
        return {"responses": [{"topicId": TOPIC_ID, "partitions": [partition]}]}

    def offsets(self, request):
        is_earliest = request["topics"][0]["partitions"][0]["timestamp"] == -2
        return {"topics": [{"name": self.topic, "partitions": [{"offset": 0 if is_earliest else 6}]}]}

    def commit(self, request):
        self.committed.append(request["topics"][0]["partitions"][0]["committedOffset"])
        return {"topics": [{"name": self.topic, "partitions": [{}]}]}


def fails(command, what, where=WHERE):
    """The output of a command that must name the damage."""
    got = subprocess.run(command, capture_output=True, timeout=20, check=False)
    check(got.returncode == 1 and where in got.stderr.decode(), f"{what}: status {got.returncode}, {got.stderr.decode()}")
    return got.stdout.decode()


def ottla(broker, *args):
    return [os.environ["OTTLA"], *args, "-b", broker.bootstrap]


@case(needs=())
def consume_stops_at_the_damage():
    with Damaged(BATCHES[1]) as broker:
        equal(run(ottla(broker, "consume", "t", "-e")).split(), ["a0", "a1", "b2", "b3", "c4", "c5"], "without damage")
    for what in DAMAGES.keys() - {"a longer length", "zeros"}:
        with Damaged(DAMAGES[what]) as broker:
            equal(fails(ottla(broker, "consume", "t", "-e"), what), "a0\na1\n", what)


@case(needs=())
def damage_that_librdkafka_does_not_report():
    """It waits for the rest of a batch that is too long, and aborts at zeros. `ottla find` names the place."""
    with Damaged(DAMAGES["a longer length"]) as broker:
        check("b2" not in fails(ottla(broker, "consume", "t", "-e", "--timeout-ms", "2000"), "too long", "the end was not reached"), "printed")
    with Damaged(DAMAGES["zeros"]) as broker:
        check("a0\na1\n".startswith(fails(ottla(broker, "consume", "t", "-e"), "zeros", "damaged")), "printed")
        fails(ottla(broker, "find", "t", "--where", "offset < 0"), "the advice")


@case(needs=())
def a_group_commits_nothing_behind_the_damage():
    with Damaged() as broker:
        equal(fails(ottla(broker, "consume", "t", "-g", "g"), "a group"), "a0\na1\n", "printed")
        equal(set(broker.committed), {2}, "committed")


@case(needs=())
def the_check_can_be_turned_off_to_see_what_is_left():
    with Damaged() as broker:
        equal(run(ottla(broker, "consume", "t", "-e", "-X", "check.crcs=false")).split()[2], "b3", "the damaged value")


@case(needs=())
def tools_by_kafkas_names():
    with Damaged() as broker, tempfile.TemporaryDirectory() as folder:
        run([os.environ["OTTLA"], "install-kafka-names", folder])

        def tool(name, *args):
            return fails([f"{folder}/kafka-{name}.sh", "--bootstrap-server", broker.bootstrap, "--topic", "t", *args], name)

        equal(tool("console-consumer", "--from-beginning", "--group", "g"), "a0\na1\n", "the console consumer")
        equal(set(broker.committed), {2}, "committed")
        check("b3" not in tool("console-share-consumer"), "the share consumer has printed it")
        check("b3" not in tool("verifiable-consumer", "--group-id", "g", "--verbose"), "the verifiable consumer has printed it")
        tool("consumer-perf-test", "--num-records", "6")
        tool("share-consumer-perf-test", "--num-records", "6")
        fails([f"{folder}/kafka-replica-verification.sh", "--broker-list", broker.bootstrap, "--time", "-2"], "replica-verification")


@case(needs=())
def find_and_the_console_leave_it_out():
    """They read on behind a batch whose size is known."""
    for what, second in {**DAMAGES, "the base offset": flipped(BATCHES[1], 3)}.items():
        wanted = ["a0", "a1"] if what in ("the magic byte", "a longer length", "zeros") else ["a0", "a1", "c4", "c5"]
        with Damaged(second) as broker, Web(broker.bootstrap) as web:
            found = fails(ottla(broker, "find", "t", "--where", "offset >= 0", "--json"), what)
            equal(sorted(json.loads(line)["value"] for line in found.splitlines()), wanted, f"{what}: found")
            *records, end = web.messages("t", **{"from": "start"})
            equal([r["value"]["text"] for r in records], wanted, f"{what}: shown")
            equal((end["damaged"], end["damaged_at"]), (True, {"partition": 0, "offset": "2"}), f"{what}: the end")


@case(needs=())
def rest_gives_an_error_in_its_place():
    for what in ("a value", "the control bit", "the last offset"):
        with Damaged(DAMAGES[what]) as broker, Web(broker.bootstrap) as web:
            got = Consumer(web, "g", "binary").assign("t", 0).read(5)
            equal([(r["offset"], r["value"]) for r in got], [(0, "YTA="), (1, "YTE="), (3, None), (4, "YzQ="), (5, "YzU=")], what)
            check(WHERE in got[2]["error"], got[2])


@case(needs=())
def schemas_are_not_answered_from_a_part():
    """The latest version may be in the damaged batch. An id that is known still means what it did."""
    pairs = [version_record(subject, version, number, '"int"') for number, (subject, version) in
             enumerate([("t-value", 1), ("a", 1), ("t-value", 2), ("b", 1), ("c", 1), ("d", 1)], 1)]
    batches = [batch([(key.encode(), value.encode(), ()) for key, value in pairs[at:at + 2]], baseOffset=at) for at in (0, 2, 4)]
    with Damaged(flipped(batches[1], 100), "_schemas", batches) as broker:
        for args in (["list"], ["get", "t-value"], ["get", "--id", "3"]):
            equal(fails(ottla(broker, "schema", *args), args, WHERE.replace("'t'", "'_schemas'")), "", "printed")
        equal(run(ottla(broker, "schema", "get", "--id", "6")).strip(), '"int"', "an id behind the damage")


main()
