"""What happens to a cluster while it is scraped: load, a hanging transaction, outages and a restart. Every replica has a fixed place,
and every batch a fixed size, so that Apache Kafka and ottla are in the same state after each step."""

import contextlib
import time

from lib import records, wire
from lib.case import equal, wait_for

ROLES = ("controller", "broker", "broker", "broker")
CONTROLLER, BROKERS = 1, (2, 3, 4)
SETTINGS = {
    "min_insync_replicas": 2,
    "auto_leader_rebalance_enable": "false",
    "offsets_topic_num_partitions": 1,
    "transaction_state_log_num_partitions": 1,
    "broker_session_timeout_ms": 60000,  # only the story stops a broker, however busy the machine is
}
INTERNAL = {"cleanup.policy": "compact", "min.insync.replicas": "1"}
TOPICS = {  # the replicas of each partition, and the settings
    "__consumer_offsets": ([[2, 3, 4]], INTERNAL),
    "__transaction_state": ([[2, 3, 4]], INTERNAL),
    "orders": ([[2, 3, 4], [3, 4, 2], [4, 2, 3]], {}),
    "pair": ([[3, 4]], {}),
    "risky": ([[4, 3]], {"unclean.leader.election.enable": "true", "min.insync.replicas": "1"}),
    "lonely": ([[4], [2]], {}),
    "idle": ([[3]], {}),
    "unused": ([[2]], {}),
    "flushed": ([[2]], {"flush.messages": "1"}),
    "payments": ([[2, 3]], {"min.insync.replicas": "1"}),
}
GROUP = "readers"
CLIENT = "metered"
SECONDS = 180  # for each change of the cluster
HOUR_MS = 3600_000


class Story:
    """Each method in STEPS returns when the cluster has reached the step's state."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.client = None  # a connection that stays open, so that its software is counted

    # ---- requests ----

    def running(self):
        return [self.nodes[n] for n in BROKERS if self.nodes[n].alive()]

    def call(self, node, name, version, **fields):
        with wire.Connection(self.nodes[node].bootstrap, client_id=CLIENT, seconds=SECONDS) as connection:
            return connection.call(name, version, **fields)

    def insist(self, node, name, version, **fields):
        """Repeats a request until it succeeds, and returns the answer."""

        def attempt():
            answer = self.call(node, name, version, **fields)
            return wire.errors_in(answer) <= {0} and answer

        return wait_for(attempt, f"{name} to succeed", SECONDS, pause=0.2)

    def leader(self, topic, partition):
        return next(p["leaderId"] for p in self.running()[0].partitions(topic) if p["partitionIndex"] == partition)

    def send(self, topic, partition, batch, **fields):
        data = [{"name": topic, "partitionData": [{"index": partition, "records": batch}]}]
        return wire.errors_in(self.call(self.leader(topic, partition), "Produce", 9, acks=-1, timeoutMs=60000, topicData=data, **fields))

    def write(self, topic, partition, count):
        equal(self.send(topic, partition, records.batch([b"x"] * count)), {0}, f"writing to {topic}-{partition}")

    def read(self, topic, partition, offset):
        asked = [{"topic": topic, "partitions": [{"partition": partition, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]
        return wire.errors_in(self.call(self.leader(topic, partition), "Fetch", 11, replicaId=-1, sessionEpoch=-1, topics=asked))

    def commit(self, offset):
        topics = [
            {"name": name, "partitions": [{"partitionIndex": p, "committedOffset": offset} for p in range(len(TOPICS[name][0]))]}
            for name in ("orders", "lonely")
        ]
        self.insist(2, "OffsetCommit", 8, groupId=GROUP, generationIdOrMemberEpoch=-1, topics=topics)

    def traffic(self):
        """Some of each kind of request, including a write and a read that fail."""
        for topic, (partitions, _) in TOPICS.items():
            for partition in range(len(partitions)) if topic in ("orders", "pair", "risky", "lonely", "flushed") else ():
                self.write(topic, partition, 10)
                equal(self.read(topic, partition, 0), {0}, f"reading {topic}-{partition}")
        equal(self.send("orders", 0, records.batch([b"x"], crc=1)), {2}, "writing a damaged batch")
        equal(self.read("orders", 0, 10**9), {0, 1}, "reading beyond the end")

    # ---- nodes ----

    def settle(self, leaderless=()):
        """Waits until the running brokers agree that all their replicas are in sync, and the leaders serve."""
        up = {node.id for node in self.running()}

        def is_settled(node, topic):
            partitions = node.partitions(topic)
            for p in partitions or ():
                if (topic, p["partitionIndex"]) in leaderless:
                    is_right = p["leaderId"] < 0
                else:
                    is_right = set(p["isrNodes"]) == up & set(p["replicaNodes"]) and p["leaderId"] in up
                    is_right = is_right and self.nodes[p["leaderId"]].leads(topic, [p["partitionIndex"]])
                if not is_right:
                    return False
            return bool(partitions)

        self.nodes.complete(SECONDS)
        for node in self.running():
            for topic in TOPICS:
                wait_for(lambda n=node, t=topic: is_settled(n, t), f"{topic} to settle on broker {node.id}", SECONDS, pause=0.2)

    def await_watermarks(self):
        """A follower that takes over with an old high watermark cannot raise it while the partition is under its minimum ISR."""

        def watermark(node, topic, partition):
            asked = [{"topic": topic, "partitions": [{"partition": partition, "partitionMaxBytes": 1}]}]
            answer = self.call(node, "Fetch", 11, replicaId=-1, sessionEpoch=-1, topics=asked)
            return answer["responses"][0]["partitions"][0]["highWatermark"]

        for topic in ("orders", "pair", "risky", "payments"):
            for partition, replicas in enumerate(TOPICS[topic][0]):
                wait_for(lambda t=topic, p=partition, r=replicas: len({watermark(n, t, p) for n in r}) == 1, "equal watermarks", SECONDS)

    def stop(self, number):
        self.nodes[number].process.terminate()
        self.nodes[number].ended(SECONDS)

    def elect_preferred(self):
        asked = [{"topic": topic, "partitions": list(range(len(partitions)))} for topic, (partitions, _) in TOPICS.items()]

        def all_lead():
            self.call(2, "ElectLeaders", 2, electionType=0, topicPartitions=asked, timeoutMs=60000)
            found = [p for node in self.running() for topic in TOPICS for p in node.partitions(topic)]
            return all(p["leaderId"] == p["replicaNodes"][0] for p in found)

        wait_for(all_lead, "the preferred leaders", SECONDS, pause=0.2)

    # ---- steps ----

    def started(self):
        self.nodes.complete(SECONDS)
        for topic, (partitions, settings) in TOPICS.items():
            asked = {"name": topic, "numPartitions": -1, "replicationFactor": -1}
            asked["assignments"] = [{"partitionIndex": p, "brokerIds": replicas} for p, replicas in enumerate(partitions)]
            asked["configs"] = [{"name": key, "value": value} for key, value in settings.items()]
            self.insist(2, "CreateTopics", 7, topics=[asked], timeoutMs=60000)
        limits = {"producer_byte_rate": 1e9, "consumer_byte_rate": 1e9, "request_percentage": 1e6}
        entry = {"entity": [{"entityType": "client-id", "entityName": CLIENT}], "ops": [{"key": k, "value": v} for k, v in limits.items()]}
        self.insist(2, "AlterClientQuotas", 1, entries=[entry])
        self.settle()

        self.client = wire.Connection(self.nodes[2].bootstrap)
        self.client.call("ApiVersions", 3, clientSoftwareName="story", clientSoftwareVersion="1")
        self.write("idle", 0, 100)
        self.traffic()
        self.commit(10)

    def lagging_group(self):
        self.traffic()
        self.write("orders", 1, 12000)
        self.commit(15)
        trimmed = [{"name": "idle", "partitions": [{"partitionIndex": 0, "offset": 30}]}]
        self.insist(3, "DeleteRecords", 1, topics=trimmed, timeoutMs=60000)

    def hanging_transaction(self):
        """A broker judges a transaction's age by the timestamp of its last batch."""
        producer = self.insist(2, "InitProducerId", 1, transactionalId="t", transactionTimeoutMs=900_000)
        who = {"producerId": producer["producerId"], "producerEpoch": producer["producerEpoch"]}
        added = {"TransactionalId": "t", "ProducerId": who["producerId"], "ProducerEpoch": who["producerEpoch"]}
        added["Topics"] = [{"name": "payments", "partitions": [0]}]
        self.insist(2, "AddPartitionsToTxn", 1, **{f"v3AndBelow{key}": value for key, value in added.items()})
        batch = records.batch([b"x"] * 5, now=int(time.time() * 1000) - HOUR_MS, attributes=0x10, baseSequence=0, **who)
        equal(self.send("payments", 0, batch, transactionalId="t"), {0}, "writing in the transaction")
        self.await_watermarks()

    def one_broker_down(self):
        self.stop(4)
        self.settle(leaderless={("lonely", 0)})

    def two_brokers_down(self):
        self.stop(3)
        self.settle(leaderless={("lonely", 0), ("pair", 0), ("risky", 0), ("idle", 0)})

    def unclean_election(self):
        """Broker 4 has left the ISR of `risky` before broker 3, and comes back first."""
        self.nodes[4].start()
        self.settle(leaderless={("idle", 0)})

    def all_back(self):
        self.nodes[3].start()
        self.settle()

    def restarted(self):
        """No client reads or writes afterwards. Broker 4 stops first and starts last, so that no election is unclean."""
        with contextlib.suppress(OSError):
            self.client.close()
        for number in reversed(BROKERS):
            self.stop(number)
        for number in BROKERS:
            self.nodes[number].start()
            self.nodes.complete(SECONDS)
        self.settle()
        self.elect_preferred()

    def no_controller(self):
        self.stop(CONTROLLER)


STEPS = ["started", "lagging_group", "hanging_transaction", "one_broker_down", "two_brokers_down", "unclean_election", "all_back",
         "restarted", "no_controller"]  # fmt: skip
