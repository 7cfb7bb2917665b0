"""The judgement where it cannot see everything, and what `ottla cluster health --wait` must wait for."""

import contextlib
import json
import os
import re
import socket
import struct
import threading

from lib import sasl, wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.health import check_healthy
from lib.nodes import BOTH, Nodes
from lib.proxy import Proxy
from lib.web import AUTHORIZER
from lib.why import commit, coordinated, create, fill

API_VERSIONS, NEWEST_OF_KAFKA_2_1, UNKNOWN_API = 18, 42, 999
METADATA, DESCRIBE_LOG_DIRS = 3, 35


class OldApis(Proxy):
    """Lets a broker offer only the APIs that Apache Kafka 2.1 has."""

    def relay(self, client: socket.socket, port: int) -> None:
        def frame(source: socket.socket) -> bytearray:
            size = source.recv(4, socket.MSG_WAITALL)
            return bytearray(size + source.recv(struct.unpack(">i", size)[0], socket.MSG_WAITALL))

        with client, contextlib.suppress(OSError, struct.error), socket.create_connection(("127.0.0.1", port)) as broker:
            while request := frame(client):
                broker.sendall(request)
                answer = frame(broker)
                key, version = struct.unpack_from(">hh", request, 4)
                if key == API_VERSIONS and version >= 3:
                    self.hide_newer(answer)
                client.sendall(answer)

    @staticmethod
    def hide_newer(answer: bytearray) -> None:
        first, size = 11, 7  # of the entries, whose count is the byte before them
        for at in range(first, first + size * (answer[first - 1] - 1), size):
            if struct.unpack_from(">h", answer, at)[0] > NEWEST_OF_KAFKA_2_1:
                struct.pack_into(">h", answer, at, UNKNOWN_API)


def ottla(to: str, *words: str, status: int | None = 0) -> str:
    return run([ottla_binary(), *words, "-b", to], status=status, seconds=120)


def add_reader(to: str) -> None:
    """The group g is two records behind in the topic t."""
    with wire.Connection(to) as c:
        create(c, "t")
        fill(c, "t", 3)
        coordinated(c, "g")
        commit(c, "g", "t", {0: 1})


def check_why_answers(to: str) -> None:
    for subject in (["topic", "t"], ["node", "1"], ["cluster"], ["group", "g"]):
        said = json.loads(ottla(to, "why", *subject, "--json"))
        equal([f for f in said["findings"] if f["severity"] != "advice" and f["cause"] != "DiskLow"], [], f"findings of {subject}")
    equal(said["lag"], 2, "the group's lag")


def check_is_unknown(to: str, rule: str) -> None:
    """No command calls the cluster healthy, and only --strict fails."""
    for command in (["cluster", "health"], ["why", "cluster"], ["why", "node", "1"], ["doctor"]):
        said = ottla(to, *command)
        check("healthy" not in said and re.search(r"^unknown .*\[Unchecked\]$", said, re.M), f"{command} says: {said}")
    ottla(to, "doctor", "--strict", status=1)

    findings = json.loads(ottla(to, "cluster", "health", "--strict", "--json", status=1))
    equal([(f["cause"], f["severity"], f["unknown"]) for f in findings if rule in f.get("rules", ())], [("Unchecked", "advice", True)], rule)


@case(seconds=120, needs=())
def a_bootstrap_server_that_closes_when_asked_for_metadata() -> None:
    """A broker does that while the disk of its metadata hangs."""

    def close(request: bytes) -> None:
        if struct.unpack_from(">h", request, 4)[0] == METADATA:
            raise ConnectionResetError

    with Broker("ottla") as broker:
        proxy = Proxy(broker)
        proxy.inspect = close
        add_reader(broker.start().bootstrap)
        check("t" in ottla(f"{proxy.address},{broker.bootstrap}", "topic", "list").split(), "the topic is not listed")


@case(seconds=180, needs=())
def a_broker_that_hangs_after_the_probe() -> None:
    hangs, released = threading.Event(), threading.Event()
    held: list[bytes] = []

    def hold(request: bytes) -> None:
        if struct.unpack_from(">h", request, 4)[0] == DESCRIBE_LOG_DIRS:
            hangs.set()
        if hangs.is_set():
            held.append(request)
            released.wait()

    with Broker("ottla") as broker:
        proxy = Proxy(broker)
        proxy.inspect = hold
        add_reader(broker.start().bootstrap)

        findings = json.loads(ottla(proxy.address, "cluster", "health", "--json"))
        released.set()
        check(len(held) <= 5, f"it has waited for {len(held)} requests")
        unknown = {rule for f in findings for rule in f.get("rules", ())}
        check({"DiskFull", "GroupStuck"} <= unknown, findings)
        check("only a part of this check" in str(findings) and "intact" not in str(findings), findings)


@case(seconds=120, needs=())
def a_broker_without_describe_cluster() -> None:
    with Broker("ottla") as broker:
        proxy = OldApis(broker)
        add_reader(broker.start().bootstrap)

        ottla(proxy.address, "cluster", "quorum", status=1)
        check_why_answers(proxy.address)
        check_is_unknown(proxy.address, "RecordsDamaged")

        ottla(broker.bootstrap, "alert", "set", "DiskLow", "threshold=100")
        said = ottla(proxy.address, "cluster", "health", "--wait", "60")
        check("[DiskLow]" in said, said)
        check(said.startswith("nodes and replicas are ready"), said)

        ottla(broker.bootstrap, "cluster", "health", "--strict", status=1)
        ottla(broker.bootstrap, "alert", "set", "DiskLow", "threshold=0")
        equal(ottla(broker.bootstrap, "cluster", "health", "--strict"), "healthy\n", "with all APIs, and without a warning")


@case(seconds=120, needs=())
def a_user_who_may_describe_one_topic_and_one_group() -> None:
    with sasl.Guarded(**AUTHORIZER).start() as broker:
        add_reader(broker.bootstrap)
        with wire.Connection(broker.bootstrap) as c:
            c.call("CreateAcls", 3, creations=[
                {"resourceType": kind, "resourceName": name, "resourcePatternType": 3, "principal": "User:alice", "host": "*",
                 "operation": 8, "permissionType": 3} for kind, name in ((2, "t"), (3, "g"))])

        os.environ["OTTLA_CONFIG"] = os.path.join(broker.folder, "alice.properties")
        with open(os.environ["OTTLA_CONFIG"], "w", encoding="ascii") as login:
            login.write("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=alice\nsasl.password=secret\n")
        wait_for(lambda: "t" in ottla(broker.guarded, "topic", "list").split(), "her ACLs")

        check_why_answers(broker.guarded)
        check_is_unknown(broker.guarded, "DiskFull")


@case(seconds=180, needs=())
def a_restart_waits_for_a_replica_that_is_being_added() -> None:
    """The topic lists two replicas, but would be offline without the first."""
    with Nodes(BOTH, "broker") as nodes:
        to = nodes[1].bootstrap
        ottla(to, "topic", "create", "t", "--assignment", "1")
        run([ottla_binary(), "produce", "t", "-b", to], stdin=b"".join(os.urandom(5000).hex().encode() + b"\n" for _ in range(3000)))
        ottla(to, "reassign", "apply", "--throttle", "1k", "t:0=1,2")
        wait_for(lambda: 2 in nodes[1].partitions("t")[0]["replicaNodes"], "the move to begin")

        check("UnderReplicated" not in ottla(to, "cluster", "health"), "a move is taken for an incident")
        check("ottla reassign watch" in ottla(to, "cluster", "health", "--wait", "3", status=1), "it does not say what it waits for")
        ottla(to, "reassign", "throttle", "off")
        check_healthy(ottla(to, "cluster", "health", "--wait", "100"))


if __name__ == "__main__":
    main()
