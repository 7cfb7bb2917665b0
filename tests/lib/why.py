"""For tests of causes: `ottla why`, and members of groups that do only what a case tells them to."""

import json
import struct
import time

from lib import records, wire
from lib.broker import ottla_binary
from lib.case import equal, run, wait_for

HOUR_MS = 3600_000
# For members that send no heartbeats.
LONG_SESSIONS = {f"group.{kind}.{key}session.timeout.ms": HOUR_MS for kind in ("consumer", "streams") for key in ("", "max.")}


def why(at, *words):
    """What `ottla why … --json` prints. at: a broker or a node."""
    return json.loads(run([ottla_binary(), "why", *words, "--json", "-b", at.bootstrap]))


def causes(events):
    return [e["cause"] for e in events]


def create(c, topic, partitions=1, **more):
    asked = {"name": topic, "numPartitions": partitions, "replicationFactor": 1, **more}
    equal(c.call("CreateTopics", 7, topics=[asked], timeoutMs=20000)["topics"][0]["errorCode"], 0, f"creating {topic}")


def produce(c, topic, values, partition=0, age_ms=0, acks=1):
    """Returns the error code."""
    batch = records.batch(values, now=int(time.time() * 1000) - age_ms)
    data = [{"name": topic, "partitionData": [{"index": partition, "records": batch}]}]
    return c.call("Produce", 9, acks=acks, timeoutMs=20000, topicData=data)["responses"][0]["partitionResponses"][0]["errorCode"]


def fill(c, topic, count, partition=0, age_ms=0):
    wait_for(lambda: not produce(c, topic, [b"x"] * count, partition, age_ms), f"{topic} to take records")


def coordinated(c, group):
    """Waits until the only broker coordinates the group."""
    wait_for(lambda: not c.call("FindCoordinator", 3, key=group)["errorCode"], "a coordinator")
    wait_for(lambda: not c.call("OffsetFetch", 7, groupId=group, topics=[])["errorCode"], "the coordinator to load")


def commit(c, group, topic, offsets, member="", generation=-1):
    """offsets: by partition. Returns the errors."""
    partitions = [{"partitionIndex": p, "committedOffset": o} for p, o in offsets.items()]
    topics = [{"name": topic, "partitions": partitions}]
    return wire.errors_in(c.call("OffsetCommit", 9, groupId=group, memberId=member, generationIdOrMemberEpoch=generation, topics=topics)) - {0}


class Classic:
    """A member of a classic group. As the leader it takes all of `partitions`."""

    def __init__(self, broker, group, topic, client, partitions=(0,), session_ms=300_000, rebalance_ms=300_000):
        self.c = wire.Connection(broker.bootstrap, client_id=client, seconds=60)
        self.group, self.topic, self.id, self.generation = group, topic, "", -1
        name = struct.pack(">hih", 0, 1, len(topic)) + topic.encode()
        self.assignment = name + struct.pack(f">i{len(partitions)}ii", len(partitions), *partitions, -1)
        self.fields = {"groupId": group, "sessionTimeoutMs": session_ms, "rebalanceTimeoutMs": rebalance_ms, "protocolType": "consumer",
                       "protocols": [{"name": "range", "metadata": name + struct.pack(">i", -1)}]}  # fmt: skip
        coordinated(self.c, group)

    def begin_join(self):
        """Version 3 needs no member id first."""
        self.c.send("JoinGroup", 3, memberId=self.id, **self.fields)
        return self

    def end_join(self):
        answer = self.c.receive()
        equal(answer["errorCode"], 0, "JoinGroup")
        self.id, self.generation = answer["memberId"], answer["generationId"]
        mine = [{"memberId": self.id, "assignment": self.assignment}]
        self.c.call("SyncGroup", 3, groupId=self.group, generationId=self.generation, memberId=self.id, assignments=mine)
        return self

    def join(self):
        return self.begin_join().end_join()

    def commit(self, offsets):
        return commit(self.c, self.group, self.topic, offsets, self.id, self.generation)

    def leave(self, reason=None):
        self.c.call("LeaveGroup", 5, groupId=self.group, members=[{"memberId": self.id, "reason": reason}])


class Modern:
    """A member of a consumer group (KIP-848)."""

    def __init__(self, broker, group, topic, client, rebalance_ms=300_000, **fields):
        self.c = wire.Connection(broker.bootstrap, client_id=client, seconds=60)
        self.group, self.id, self.epoch, self.owned = group, f"{client}-id", 0, []
        coordinated(self.c, group)
        self.beat(rebalanceTimeoutMs=rebalance_ms, subscribedTopicNames=[topic], **fields)

    def beat(self, **fields):
        """Reports the partitions that it was last told to have, and returns those that it is told now."""
        answer = self.c.call("ConsumerGroupHeartbeat", 1, groupId=self.group, memberId=self.id, memberEpoch=self.epoch,
                             topicPartitions=self.owned, **fields)  # fmt: skip
        equal(answer["errorCode"], 0, "ConsumerGroupHeartbeat")
        self.epoch = answer["memberEpoch"]
        if answer["assignment"]:
            self.owned = answer["assignment"]["topicPartitions"]
        return [p for topic in self.owned for p in topic["partitions"]]

    def leave(self):
        self.c.call("ConsumerGroupHeartbeat", 1, groupId=self.group, memberId=self.id, memberEpoch=-1)


def ask_for_leaders(c, topic, allow=True):
    """As a producer does; with allow=False as an admin client."""
    return c.call("Metadata", 9, topics=[{"name": topic}], allowAutoTopicCreation=allow)


def start_astray(broker, dead):
    """Starts it with a wrong address, and returns a connection that has made the topic t."""
    with open(broker.properties, "a", encoding="utf-8") as out:
        out.write(f"advertised.listeners=PLAINTEXT://{dead.address}\nottla.arrival.timeout.ms=300\n")
    c = wire.Connection(broker.start().bootstrap, source="127.0.0.9")
    create(c, "t")
    return c
