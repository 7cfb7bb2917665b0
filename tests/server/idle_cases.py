"""Followers with nothing to fetch (R-253, R-254), or with nothing until their flush is over. An idle fetch waits longer
than any case does, so a case fails if something has to wait for the end of one."""

import select
import time

from dashboards_cases import observed, up, values
from lib import wire
from lib.case import case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import batch

LONG = 600000  # ms
WAIT_MS = 5
SETTINGS = {
    "replica_fetch_wait_max_ms": WAIT_MS,
    "replica_lag_time_max_ms": LONG,
    "replica_socket_timeout_ms": LONG,
    "broker_session_timeout_ms": LONG,
}
IDLE_S = 10 * WAIT_MS / 1000  # by then a link without news is idle


def produce(node, topic, acks=-1):
    """Waits until the node leads. The record must be acknowledged at the first attempt after that."""
    wait_for(lambda: node.leads(topic, [0]), f"{node.id} to lead {topic}")
    data = [{"name": topic, "partitionData": [{"index": 0, "records": batch([b"x"])}]}]
    equal(wire.errors_in(node.ask("Produce", 9, acks=acks, timeoutMs=10000, topicData=data)), {0}, f"errors of {topic}")


def create(node, topic, replicas, configs=()):
    assignments = [{"partitionIndex": 0, "brokerIds": replicas}]
    asked = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": assignments, "configs": list(configs)}
    return node.ask("CreateTopics", 7, topics=[asked], timeoutMs=10000)["topics"][0]["topicId"]


class Follower:
    """The case plays a broker that fetches partition 0 of a topic from node 1."""

    def __init__(self, nodes, broker, topic_id, wakes):
        self.connection = wire.Connection(nodes[1].bootstrap)
        self.broker, self.topic_id, self.session, self.epoch = broker, topic_id, 0, 0
        if wakes:
            self.connection.call("WakeFetch", 0, idleWaitMs=LONG)
        self.send(offset=0)
        self.receive()

    def send(self, offset=None, **fields):
        named = [{"topicId": self.topic_id, "partitions": [{"fetchOffset": offset, "logStartOffset": 0, "partitionMaxBytes": 1000}]}]
        state = {"replicaId": self.broker, "replicaEpoch": -1}
        self.connection.send("Fetch", 15, replicaState=state, maxWaitMs=WAIT_MS, minBytes=1, sessionId=self.session,
                             sessionEpoch=self.epoch, topics=[] if offset is None else named, **fields)  # fmt: skip

    def receive(self):
        """The partitions that the answer names."""
        answer = self.connection.receive()
        equal(wire.errors_in(answer), {0}, "errors of a fetch")
        self.session, self.epoch = answer["sessionId"], self.epoch + 1
        return [p for topic in answer["responses"] for p in topic["partitions"]]

    def go_idle(self):
        self.send()
        check(not select.select([self.connection.socket], [], [], IDLE_S)[0], "an idle fetch was answered")


@case(needs=())
def an_idle_fetch_ends_when_either_side_has_news():
    with Nodes(BOTH, "broker", "broker", **SETTINGS) as nodes:
        nodes[2].freeze()
        nodes[3].freeze()
        topic_id = create(nodes[1], "t", [1, 2, 3])
        wait_for(lambda: nodes[1].leads("t", [0]), "the leader")
        ottla, kafka = Follower(nodes, 2, topic_id, wakes=True), Follower(nodes, 3, topic_id, wakes=False)

        kafka.send()
        equal(kafka.receive(), [], "the answer to a follower that cannot wake its fetches")

        ottla.go_idle()
        ottla.connection.send("WakeFetch", 0, idleWaitMs=LONG)
        equal(ottla.receive(), [], "the answer to a fetch that was woken")
        ottla.connection.receive()

        ottla.go_idle()
        produce(nodes[1], "t", acks=1)
        check(ottla.receive()[0]["records"], "no records")
        ottla.send(offset=1)
        ottla.receive()

        ottla.go_idle()
        kafka.send(offset=1)
        equal([p["highWatermark"] for p in ottla.receive()], [1], "the high watermark that the other follower has moved")


@case(needs=())
def a_follower_does_not_sit_out_its_idle_fetch():
    with Nodes(BOTH, "broker", **SETTINGS) as nodes:
        one, two = nodes[1], nodes[2]
        for topic, replicas in ("led-by-one", [1, 2]), ("led-by-two", [2, 1]):
            create(one, topic, replicas)
            produce(nodes[replicas[0]], topic)

        # A new partition, which the follower has to flush before it reports its progress.
        time.sleep(IDLE_S)
        create(one, "new", [1, 2], [{"name": "flush.messages", "value": "1"}])
        time.sleep(IDLE_S)
        produce(one, "new")

        # A new leader.
        time.sleep(IDLE_S)
        order = [{"name": "led-by-one", "partitions": [{"partitionIndex": 0, "replicas": [2, 1]}]}]
        one.ask("AlterPartitionReassignments", 0, topics=order)
        one.ask("ElectLeaders", 2, electionType=0, topicPartitions=[{"topic": "led-by-one", "partitions": [0]}])
        produce(two, "led-by-one")


@case(needs=())
def a_follower_hears_that_its_empty_session_has_ended():
    """Otherwise its next fetch would fail with FETCH_SESSION_ID_NOT_FOUND."""
    with Nodes(BOTH, "broker", **SETTINGS) as nodes:
        nodes[2].freeze()
        topic_id = create(nodes[1], "t", [1, 2])
        wait_for(lambda: nodes[1].leads("t", [0]), "the leader")
        follower = Follower(nodes, 2, topic_id, wakes=False)
        check(follower.session, "there is no session")

        follower.send(forgottenTopicsData=[{"topicId": topic_id, "partitions": [0]}])
        follower.receive()
        equal(follower.session, 0, "the session's id")


@case(needs=())
def a_flushed_write_costs_one_fetch():
    writes = 20
    cluster, ports = observed(BOTH, "broker", **{**SETTINGS, "replica_fetch_wait_max_ms": LONG})
    with cluster as nodes:
        create(nodes[1], "t", [2, 1], [{"name": "flush.messages", "value": "1"}])

        def count(name, **labels):
            return sum(values(up(ports[1:]), f"kafka_network_requestmetrics_{name}_total", request="Fetch", **labels))

        produce(nodes[2], "t")
        before = count("requests")
        for _ in range(writes):
            produce(nodes[2], "t")
        equal(count("errors", error="FETCH_SESSION_ID_NOT_FOUND"), 0, "lost sessions")
        equal(count("requests") - before, writes, "fetches")


if __name__ == "__main__":
    main()
