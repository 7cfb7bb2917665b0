"""Consumers of many partitions, most of them idle (src/node/server/partitions/fetch/fetch_watch.h). Kafka's debugging consumer
gets no watch, so its responses show what an ordinary consumer must get."""

import contextlib
import glob
import os
import random
import time
import urllib.request

from lib import wire
from lib.broker import free_port
from lib.case import case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import batch, headers_of

CONSUMER, DEBUGGING = -1, -2
FOR_EVER_MS = 600000
WIDE = 24
DENY_READ = {"resourceType": 2, "principal": "User:*", "host": "*", "operation": 3, "permissionType": 2}


class Server:
    def __init__(self, node, http):
        self.node, self.http, self.ids = node, http, {}

    def call(self, api, version, **fields):
        answer = self.node.ask(api, version, **fields)
        equal(wire.errors_in(answer), {0}, f"the errors of {api}")
        return answer

    def create(self, *names, partitions=WIDE):
        topics = [{"name": name, "numPartitions": partitions, "replicationFactor": 1} for name in names]
        for topic in self.call("CreateTopics", 7, topics=topics, timeoutMs=10000)["topics"]:
            self.ids[topic["name"]] = topic["topicId"]
        wait_for(lambda: all(self.node.leads(name, range(partitions)) for name in names), "the leaders")

    def delete(self, name):
        self.call("DeleteTopics", 5, topicNames=[name], timeoutMs=10000)
        wait_for(lambda: not self.node.partitions(name), "the topic to go")

    def produce(self, topic, partition):
        data = [{"name": topic, "partitionData": [{"index": partition, "records": batch([b"x"])}]}]
        self.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)

    def metric(self, name, label=""):
        with urllib.request.urlopen(f"http://{self.http}/metrics", timeout=10) as page:
            lines = page.read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if name in line and label in line and line[0] != "#")

    def wait_for_fetch(self, partitions):
        wait_for(lambda: self.metric("purgatorysize", '"Fetch"') == partitions, "the fetch to wait")


def open_files(node, topic):
    paths = []
    for link in glob.glob(f"/proc/{node.process.pid}/fd/*"):
        with contextlib.suppress(FileNotFoundError):
            paths.append(os.readlink(link))
    return [path for path in paths if f"/{topic}-" in path]


@contextlib.contextmanager
def running(**settings):
    http = f"127.0.0.1:{free_port()}"
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    with Nodes(BOTH, ottla_http_listeners=f"HTTP://{http}", authorizer_class_name=authorizer,
               allow_everyone_if_no_acl_found="true", **settings) as nodes:  # fmt: skip
        yield Server(nodes[1], http)
        nodes[1].process.terminate()
        equal(nodes[1].ended(), 0, "the exit status")


class Consumer:
    def __init__(self, server, session, version=11, replica=CONSUMER):
        self.server, self.version, self.replica = server, version, replica
        self.connections = [wire.Connection(server.node.bootstrap) for _ in range(2)]
        self.session, self.epoch, self.told = 0, 0 if session else -1, {}

    def topic(self, name):
        return {"topicId": self.server.ids[name]} if self.version >= 13 else {"topic": name}

    def send(self, positions, repeated=(), **fields):
        """positions: {(topic, partition): offset}"""
        named = [*repeated, *(key for key, offset in positions.items() if self.told.get(key) != offset)]
        topics = [{**self.topic(t), "partitions": [{"partition": p, "fetchOffset": positions[t, p], "partitionMaxBytes": 1000}]}
                  for t, p in named]  # fmt: skip
        forgotten = [{**self.topic(t), "partitions": [p]} for t, p in self.told if (t, p) not in positions]
        self.connections[0].send("Fetch", self.version, replicaId=self.replica, sessionId=self.session, sessionEpoch=self.epoch,
                                 topics=topics, forgottenTopicsData=forgotten, **{"minBytes": 1, **fields})  # fmt: skip
        if self.epoch >= 0:
            self.told = dict(positions)

    def receive(self):
        """[(topic, the response for a partition)]"""
        answer = self.connections[0].receive()
        equal(answer["errorCode"], 0, "the error of a fetch")
        if self.epoch >= 0:
            self.session, self.epoch = answer["sessionId"], self.epoch + 1
        names = {topic_id: name for name, topic_id in self.server.ids.items()}
        return [(t.get("topic") or names[t["topicId"]], p) for t in answer["responses"] for p in t["partitions"]]

    def fetch(self, positions, **fields):
        self.send(positions, **fields)
        return self.receive()

    def settle(self, positions):
        """After this, idle partitions rest."""
        for _ in range(3):
            self.fetch(positions)
        return self


def from_start(*topics, partitions=WIDE):
    return {(topic, p): 0 for topic in topics for p in range(partitions)}


def with_records(answers):
    return [(topic, p["partitionIndex"]) for topic, p in answers if p["records"]]


def play_history(server, session, version):
    rng = random.Random(version + session)
    topics = [f"{letter}{version}{session}" for letter in "ab"]
    server.create(*topics)
    watched, plain = (Consumer(server, session, version, replica) for replica in (CONSUMER, DEBUGGING))
    offsets = {**from_start(*topics), (topics[0], WIDE): 0}  # the last one does not exist
    paused, isolation = set(), 0

    for step in range(150):
        key, chance = (rng.choice(topics), rng.randrange(6)), rng.random()
        for _ in range(rng.randrange(3)):
            server.produce(rng.choice(topics), rng.randrange(6))
        if chance < 0.3:
            paused ^= {key}
        elif chance < 0.4:
            offsets[key] = rng.randrange(offsets[key] + 3)
        elif chance < 0.45:
            partitions = [{"partitionIndex": key[1], "offset": -1}]
            server.call("DeleteRecords", 2, topics=[{"name": key[0], "partitions": partitions}], timeoutMs=10000)
        elif chance < 0.5:
            watched.connections.reverse()
        elif chance < 0.53:
            isolation = 1 - isolation
        elif chance < 0.55 and version < 13:
            server.delete(key[0])
            server.create(key[0])

        keys = [k for k in offsets if k not in paused]
        turn = step % len(keys)
        positions = {k: offsets[k] for k in keys[turn:] + keys[:turn]}
        fields = {"isolationLevel": isolation, "maxBytes": rng.choice((1, 200, 10000)), "repeated": rng.sample(keys, step % 2)}
        answers = plain.fetch(positions, **fields)
        equal(watched.fetch(positions, **fields), answers, f"response {step} (session: {session}, version {version})")

        for topic, p in answers:
            if p["errorCode"]:
                offsets[topic, p["partitionIndex"]] = rng.randrange(10)
            offsets[topic, p["partitionIndex"]] += len(list(headers_of(p["records"] or b"")))


@case(needs=())
def a_watch_changes_no_response():
    with running() as server:
        for session in False, True:
            for version in 11, 13:
                play_history(server, session, version)


def count_visits(session):
    """Each partition is a topic, so the authorizer counts the visits. In a node's first 30 s, its rate is twice the count."""
    names, fetches = [f"t{n}" for n in range(100)], 60
    with running() as server:
        server.create(*names, partitions=1)
        positions = from_start(*names, partitions=1)
        began = time.monotonic()
        consumer = Consumer(server, session).settle(positions)
        before = server.metric("authorization_allowed_rate")
        for _ in range(fetches):
            server.produce("t7", 0)
            equal(with_records(consumer.fetch(positions)), [("t7", 0)], "the partitions with records")
            positions["t7", 0] += 1

        visits = (server.metric("authorization_allowed_rate") - before) / 2
        regular_turns = len(names) * (time.monotonic() - began + 1)
        check(before and visits <= 3 * fetches + regular_turns, f"{visits} visits in {fetches} fetches")

        def counted():
            return server.metric("totalfetchrequests_total", '"t50"')

        # Only its regular turn adds the skipped fetches to an idle partition's count.
        sent, seen = fetches + 3, counted()
        while counted() == seen:
            consumer.fetch(positions, maxWaitMs=100)
            sent += 1
        consumer.connections[0].close()
        wait_for(lambda: counted() == sent, "the metric to count an idle partition in every fetch")


@case(needs=())
def idle_partitions_are_visited_only_in_their_turn():
    count_visits(session=False)
    count_visits(session=True)


@case(needs=())
def resting_partitions_wake_a_fetch():
    with running() as server:
        for session in False, True:
            server.create("t")
            positions = from_start("t")
            consumer = Consumer(server, session).settle(positions)

            consumer.send(positions, maxWaitMs=FOR_EVER_MS, minBytes=5 * len(batch([b"x"])))
            server.wait_for_fetch(WIDE)
            for partition in 20, 3, 11, 23, 7:
                server.produce("t", partition)
                positions["t", partition] += 1
            equal([p for _, p in with_records(consumer.receive())], [3, 7, 11, 20, 23], "the order of the response")

            for n in range(200):  # the record races with the beginning of the wait
                key = ("t", n * 7 % WIDE)
                consumer.send(positions, maxWaitMs=FOR_EVER_MS)
                server.produce(*key)
                equal(with_records(consumer.receive()), [key], "the partitions with records")
                positions[key] += 1

            consumer.settle(positions).send(positions, maxWaitMs=FOR_EVER_MS)
            server.wait_for_fetch(WIDE)
            server.delete("t")
            check(any(p["errorCode"] for _, p in consumer.receive()), "no error for a deleted topic")


@case(needs=())
def a_new_acl_applies_to_resting_partitions():
    with running() as server:
        server.create("open", "secret")
        positions = from_start("open", "secret")
        consumers = [Consumer(server, session).settle(positions) for session in (False, True)]
        server.call("CreateAcls", 2, creations=[{**DENY_READ, "resourceName": "secret"}])
        wait_for(lambda: not server.node.partitions("secret"), "the ACL to apply")

        for consumer in consumers:
            equal([topic for topic, p in consumer.fetch(positions) if p["errorCode"]], ["secret"] * WIDE, "the denied partitions")
            consumer.send(positions, maxWaitMs=FOR_EVER_MS)  # the node stops while these wait


@case(needs=())
def retention_is_reported_for_a_resting_partition():
    with running(log_initial_task_delay_ms=0, log_retention_check_interval_ms=50) as server:
        server.create("t", "other")
        server.produce("t", WIDE - 1)
        positions = {**from_start("other", "t"), ("t", WIDE - 1): 1}
        consumer = Consumer(server, session=True).settle(positions)
        consumer.send(positions, maxWaitMs=FOR_EVER_MS)
        server.wait_for_fetch(2 * WIDE)

        # One job deletes the records and then their files, so the replica has been woken once they are gone.
        configs = [{"name": name, "value": "1"} for name in ("retention.ms", "file.delete.delay.ms")]
        server.call("IncrementalAlterConfigs", 1, resources=[{"resourceType": 2, "resourceName": "t", "configs": configs}])
        wait_for(lambda: not glob.glob(f"{server.node.data}/t-{WIDE - 1}/{0:020}.log*"), "retention")
        server.produce("other", 0)
        equal([p["logStartOffset"] for topic, p in consumer.receive() if topic == "t"], [1], "the new log start")


@case(needs=())
def a_silent_consumer_keeps_no_deleted_file_open():
    with running() as server:
        server.create("doomed")
        server.produce("doomed", 0)
        positions = {**from_start("doomed"), ("doomed", 0): 1}
        consumers = [Consumer(server, session).settle(positions) for session in (False, True)]
        check(open_files(server.node, "doomed"), "no file is open")

        server.delete("doomed")
        wait_for(lambda: not open_files(server.node, "doomed"), "the files to be closed")
        for consumer in consumers:
            equal([p["errorCode"] for _, p in consumer.fetch(positions)], [3] * WIDE, "the errors")


if __name__ == "__main__":
    main()
