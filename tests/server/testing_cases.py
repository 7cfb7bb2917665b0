"""`ottla server --test` (docs/guides/develop/testing.md): free ports, data that goes with it, its end with the test's process, and time that a test
moves."""

import glob
import json
import os
import signal
import subprocess
import sys
import tempfile
import types
import urllib.request
from typing import Any

from lib import sasl, wire
from lib.broker import ottla_binary
from lib.case import ROOT, Skip, case, check, equal, main, run, running, wait_for
from lib.records import batch

sys.path.insert(0, os.path.join(ROOT, "packages", "python"))
os.environ["OTTLA"] = ottla_binary()
sys.path.insert(0, os.path.join(ROOT, "tests", "compat"))
import share  # noqa: E402  pylint: disable=wrong-import-position
import ottla  # noqa: E402  pylint: disable=wrong-import-position

HOUR = 3600


class Client(wire.Connection):
    """What a client does, on one connection, which has to outlive all moves of the clock."""

    def create(self, name: str, **configs: int) -> str:
        listed = [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]
        topic = {"name": name, "numPartitions": 1, "replicationFactor": 1, "configs": listed}
        answer = self.call("CreateTopics", 7, topics=[topic], timeoutMs=10000)["topics"][0]
        equal(answer["errorCode"], 0, answer)
        return answer["topicId"]

    def produce(self, topic: str, records: bytes) -> int:
        data = [{"name": topic, "partitionData": [{"index": 0, "records": records}]}]
        answer = self.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)
        return answer["responses"][0]["partitionResponses"][0]["errorCode"]

    def offset(self, topic: str, timestamp: int) -> int:
        asked = [{"name": topic, "partitions": [{"partitionIndex": 0, "currentLeaderEpoch": -1, "timestamp": timestamp}]}]
        answer = self.call("ListOffsets", 5, replicaId=-1, isolationLevel=0, topics=asked)
        return answer["topics"][0]["partitions"][0]["offset"]

    def topics(self) -> list[str]:
        return [t["name"] for t in self.call("Metadata", 9, topics=None)["topics"] if not t["isInternal"]]

    def find(self, kind: int, key: str) -> None:
        """Waits for the coordinator."""

        def found() -> bool:
            answer = self.call("FindCoordinator", 6, keyType=kind, coordinatorKeys=[key])
            return answer["coordinators"][0]["errorCode"] == 0

        wait_for(found, "a coordinator")


def left(data: str) -> None:
    """Waits until the folder is gone."""
    wait_for(lambda: not os.path.exists(data), f"the end of {data}", 10, 0.005)


@case(needs=())
def lives_with_its_test() -> None:
    """The whole folder goes in every way to end, and so do the processes."""
    for way in ("stop", "term", "kill"):
        server = ottla.Server()
        check(os.path.isdir(server.data), "it has a folder")
        with urllib.request.urlopen(f"{server.http}/health/ready") as answer:
            equal(json.load(answer)["status"], "ready", "health")
        if way == "stop":
            server.stop()
        else:
            os.kill(server.pid, signal.SIGTERM if way == "term" else signal.SIGKILL)
        left(server.data)


@case(needs=())
def ends_with_a_killed_parent() -> None:
    """kill -9 of the process that has started a cluster."""
    program = f"import sys; sys.path.insert(0, {ROOT + '/packages/python'!r}); import ottla, signal\n"
    program += "c = ottla.Cluster(3); print(c.data, *[n.pid for n in c.nodes], flush=True); signal.pause()"
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, text=True) as parent:
        data, *pids = parent.stdout.readline().split()
        equal(len(pids), 3, "nodes")
        parent.kill()
    left(data)
    for pid in pids:
        wait_for(lambda pid=pid: not running(pid), f"the end of {pid}", 10)


@case(needs=())
def cleans_up_after_others() -> None:
    """What is left when nobody could clean up goes with the next start."""
    with ottla.Server() as first:
        base = os.path.dirname(first.data)
        made, forgotten = tempfile.mkdtemp(dir=base), os.path.join(base, f"test-ottla-forgotten-{os.getpid()}")
        os.makedirs(os.path.join(made, "1", "t-0"))
        os.rename(made, forgotten)  # as a whole, because any start may remove it
        with ottla.Server():
            left(forgotten)
        check(os.path.exists(first.data), "a running one keeps its folder")


@case(needs=())
def takes_a_folder_where_memory_is_scarce() -> None:
    """As in a container, whose /dev/shm has 64 MiB."""
    script = 'mount -t tmpfs -o size=64m tmpfs /dev/shm && exec "$OTTLA" server --test'
    with tempfile.TemporaryDirectory(prefix="ottla-scarce-") as folder:
        command = ["unshare", "--mount", "sh", "-c", script]
        env = {**os.environ, "TMPDIR": folder}
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env) as process:
            assert process.stdin and process.stdout
            line = process.stdout.readline()
            process.stdin.close()
        if not line:
            raise Skip("a mount of one's own is not allowed here")
        equal(os.path.dirname(json.loads(line)["data"]), folder, "its place")
        wait_for(lambda: not os.listdir(folder), "the end of its data", 10)


@case(needs=())
def refuses_a_real_node() -> None:
    """A cluster's configuration is never a test's, and without --test nobody moves a clock."""
    command = [ottla_binary(), "server", "--test"]
    for key in ("log.dirs=/tmp/x", "node.id=1", "controller.quorum.voters=1@localhost:9093"):
        got = subprocess.run([*command, "--override", key], capture_output=True, text=True, stdin=subprocess.PIPE, timeout=20)
        equal((got.returncode, got.stdout, got.stderr.count("\n")), (2, "", 1), got.stderr)
        check(key.split("=", maxsplit=1)[0] in got.stderr, got.stderr)
    run([ottla_binary(), "server", "--nodes", "2"], status=2)


@case(needs=())
def settings_hold() -> None:
    """Those of the user, also of a file."""
    with ottla.Server({"auto.create.topics.enable": False, "message.max.bytes": 1000}) as kafka, Client(kafka.bootstrap) as c:
        c.create("small")
        equal(c.produce("small", batch([b"x" * 2000])), 10, "MESSAGE_TOO_LARGE")
        equal(c.produce("small", batch([b"x"])), 0, "a small one")


@case(needs=())
def moves_retention() -> None:
    with ottla.Server() as kafka, Client(kafka.bootstrap) as c:
        c.create("hour", retention_ms=HOUR * 1000)
        c.create("ever", retention_ms=-1)
        for topic in ("hour", "ever"):
            equal(c.produce(topic, batch([b"x"])), 0, topic)
        kafka.advance(HOUR / 2)
        equal(c.offset("hour", -2), 0, "after half an hour")
        kafka.advance(HOUR / 2 + 1)
        equal((c.offset("hour", -2), c.offset("ever", -2)), (1, 0), "after an hour")
        equal(c.produce("hour", batch([b"new"])), 0, "a new record")
        kafka.advance(HOUR / 2)
        equal((c.offset("hour", -2), c.offset("hour", -1)), (1, 2), "a record that was written after the move")
        kafka.clear()
        equal(c.topics(), [], "topics")


@case(needs=())
def moves_sessions() -> None:
    """A member that is silent has left; the connection, idle for hours, stays."""
    with ottla.Server() as kafka, Client(kafka.bootstrap) as c:
        c.create("t")
        c.find(0, "g")

        def beat(epoch: int, **fields: Any) -> int:
            who = {"groupId": "g", "memberId": "m" * 22, "memberEpoch": epoch}
            return c.call("ConsumerGroupHeartbeat", 1, **who, **fields)["errorCode"]

        def members() -> int:
            return len(c.call("ConsumerGroupDescribe", 1, groupIds=["g"])["groups"][0]["members"])

        wait_for(lambda: beat(0, subscribedTopicNames=["t"], topicPartitions=[], rebalanceTimeoutMs=60000) == 0, "a member")
        kafka.advance(40)
        equal(members(), 1, "before its 45 s are over")
        kafka.advance(10)
        equal(members(), 0, "afterwards")
        kafka.advance(5 * HOUR)
        equal(c.topics(), ["t"], "the connection")


@case(needs=())
def moves_transactions() -> None:
    with ottla.Server() as kafka, Client(kafka.bootstrap) as c:
        c.create("t")
        c.find(1, "x")
        asked = {"transactionalId": "x", "transactionTimeoutMs": 60000}

        def state() -> str:
            return c.call("DescribeTransactions", 0, transactionalIds=["x"])["transactionStates"][0]["transactionState"]

        made = wait_for(lambda: (a := c.call("InitProducerId", 4, **asked))["errorCode"] == 0 and a, "a producer")
        topics = [{"name": "t", "partitions": [0]}]
        who = {"v3AndBelowTransactionalId": "x", "v3AndBelowProducerId": made["producerId"]}
        answer = c.call("AddPartitionsToTxn", 3, **who, v3AndBelowProducerEpoch=made["producerEpoch"], v3AndBelowTopics=topics)
        equal(answer["resultsByTopicV3AndBelow"][0]["resultsByPartition"][0]["partitionErrorCode"], 0, "the partition")
        kafka.advance(50)
        equal(state(), "Ongoing", "before its minute is over")
        kafka.advance(20)
        wait_for(lambda: state() == "CompleteAbort", "its abort")


@case(needs=())
def moves_acquired_records() -> None:
    """What a member of a share group keeps for too long goes to another one."""
    with ottla.Server({"group.share.record.lock.duration.ms": 60000}) as kafka, Client(kafka.bootstrap) as c:
        peer = types.SimpleNamespace(kind="ottla", connect=lambda: Client(kafka.bootstrap), call=c.call, must=c.call)
        topic_id = c.create("t")
        share.coordinator(peer, "s", topic_id)
        share.initialize(peer, "s", topic_id)
        equal(c.produce("t", batch([b"x"])), 0, "a record")
        slow, other = (share.Member(peer, "s", topic_id, 1, name * 22) for name in "ab")

        def acquired(member: share.Member) -> list[int]:
            answer = member.fetch(wait=100)
            return [a["deliveryCount"] for t in answer["responses"] for p in t["partitions"] for a in p["acquiredRecords"]]

        equal(wait_for(lambda: acquired(slow), "a record", 10), [1], "its first delivery")
        equal(acquired(other), [], "while they are locked")
        kafka.advance(50)
        equal(acquired(other), [], "after 50 s")
        kafka.advance(11)
        equal(wait_for(lambda: acquired(other), "the record", 10), [2], "its second delivery")


@case(needs=())
def moves_offsets_and_tokens() -> None:
    users = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="a" user_alice="a";'
    settings = {
        "listeners": "SASL_PLAINTEXT://127.0.0.1:0",
        "security.inter.broker.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": users,
        "delegation.token.secret.key": "k",
    }
    with ottla.Server(settings) as kafka, sasl.Connection(kafka.bootstrap, "PLAIN", "alice", "a") as c:

        def tokens() -> int:
            return len(c.call("DescribeDelegationToken", 3, owners=None)["tokens"])

        def committed() -> int:
            asked = [{"groupId": "g", "topics": [{"name": "t", "partitionIndexes": [0]}]}]
            answer = c.call("OffsetFetch", 8, groups=asked, requireStable=False)["groups"][0]
            return answer["topics"][0]["partitions"][0]["committedOffset"]

        def commit() -> bool:
            topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": 5, "committedMetadata": ""}]}]
            answer = c.call("OffsetCommit", 7, groupId="g", generationIdOrMemberEpoch=-1, memberId="", topics=topics)
            return answer["topics"][0]["partitions"][0]["errorCode"] == 0

        c.call("CreateTopics", 7, topics=[{"name": "t", "numPartitions": 1, "replicationFactor": 1}], timeoutMs=10000)
        wait_for(lambda: c.call("FindCoordinator", 6, keyType=0, coordinatorKeys=["g"])["coordinators"][0]["errorCode"] == 0, "a coordinator")
        wait_for(commit, "a commit")
        equal(c.call("CreateDelegationToken", 3, renewers=[], maxLifetimeMs=-1)["errorCode"], 0, "a token")
        kafka.advance(23 * HOUR)
        equal((tokens(), committed()), (1, 5), "within a day")
        kafka.advance(2 * HOUR)
        wait_for(lambda: tokens() == 0, "the end of a token that nobody has renewed")
        kafka.advance(7 * 24 * HOUR)
        equal(committed(), -1, "after a week")
        try:
            kafka.clear()
            check(False, "it cannot log in")
        except ottla.ServerError as e:
            check("127.0.0.1" in str(e).splitlines()[0], str(e))


@case(needs=())
def moves_a_cluster() -> None:
    """Time moves for three nodes at once, and none of them takes another one for dead."""
    with ottla.Cluster(3) as kafka, Client(kafka.nodes[0].bootstrap) as c:
        topic = {"name": "t", "numPartitions": 3, "replicationFactor": 3, "configs": [{"name": "retention.ms", "value": "1000"}]}
        equal(c.call("CreateTopics", 7, topics=[topic], timeoutMs=10000)["topics"][0]["errorCode"], 0, "the topic")

        def partitions() -> list[tuple[int, int, int, int]]:
            found = c.call("Metadata", 9, topics=[{"name": "t"}])["topics"][0]["partitions"]
            return sorted((p["partitionIndex"], p["leaderId"], p["leaderEpoch"], len(p["isrNodes"])) for p in found)

        before = wait_for(lambda: all(p[3] == 3 for p in partitions()) and partitions(), "replicas in sync")
        kafka.advance(24 * HOUR)
        equal(partitions(), before, "leaders and replicas after a day")
        kafka.kill_node(3)
        wait_for(lambda: all(p[1] in (1, 2) for p in partitions()), "other leaders")
        kafka.start_node(3)
        wait_for(lambda: all(p[3] == 3 for p in partitions()), "replicas in sync again")


@case(needs=())
def history_follows_the_time() -> None:
    """The history begins when it is asked for, lies in the folder that goes, and goes on after each jump of the clock."""
    with ottla.Server({"ottla.history.step.ms": 100}) as kafka, Client(kafka.bootstrap) as c:
        file = os.path.join(kafka.data, "**", ".ottla-history")
        equal(glob.glob(file, recursive=True), [], "a history that nobody has asked for")

        def newest() -> int:
            found = c.call("DescribeHistory", 0, spanMs=30000, points=300)
            points = next((s["points"] for s in found["series"] if s["name"] == "memory"), [])
            return max((found["startMs"] + i * found["stepMs"] for i, p in enumerate(points) if p["value"] > 0), default=0)

        first = wait_for(newest, "a history")
        equal(len(glob.glob(file, recursive=True)), 1, "its file")
        kafka.advance(HOUR)
        later = wait_for(lambda: (at := newest()) > first + HOUR * 900 and at, "the history an hour later")
        kafka.clear()
        wait_for(lambda: first < newest() < later, "the history in the real time")
    left(kafka.data)


if __name__ == "__main__":
    main()
