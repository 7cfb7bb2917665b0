"""Failures that a client meets only once, and those that leave no error code: timeouts, cut connections, blocked routes."""

import itertools
import json
import signal
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

from lib import certificates, records, wire
from lib.broker import free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.incidents import TIMEOUT, Finding, Scene, again_and_again, incident
from lib.nodes import BOTH, Nodes
from lib.why import create, fill, produce

DAY_MS = 86400_000
LOOPBACK = "127.0.0.1"
NAMED = "127.1"  # ottla takes it for a host name, but it leads to loopback without a name server


def findings_of(to: str) -> list[Finding]:
    return list(json.loads(run([ottla_binary(), "cluster", "health", "--json", "-b", to], status=None)))


def await_finding(to: str, cause: str, saying: str) -> Finding:
    return wait_for(lambda: next((f for f in findings_of(to) if f["cause"] == cause and saying in f["problem"]), None), saying, TIMEOUT, 1)


def topics_with(scene: Scene, cause: str) -> set[str]:
    return {f["labels"]["topic"] for f in findings_of(scene.bootstrap) if f["cause"] == cause}


def begin_transaction(c: wire.Connection, name: str, topic: str, timeout_ms: int) -> dict:
    """Returns the fields of its EndTxn."""

    def ask() -> dict | None:
        c.call("FindCoordinator", 3, key=name, keyType=1)
        answer = c.call("InitProducerId", 4, transactionalId=name, transactionTimeoutMs=timeout_ms)
        return None if answer["errorCode"] else answer

    ids = wait_for(ask, "a producer id", TIMEOUT)
    c.call("AddPartitionsToTxn", 3, v3AndBelowTransactionalId=name, v3AndBelowProducerId=ids["producerId"],
           v3AndBelowProducerEpoch=ids["producerEpoch"], v3AndBelowTopics=[{"name": topic, "partitions": [0]}])  # fmt: skip
    return {"transactionalId": name, "producerId": ids["producerId"], "producerEpoch": ids["producerEpoch"], "committed": True}


@incident("TransactionsTimingOut", "ProducerRejected")
def transactions_time_out_and_a_producer_is_fenced() -> None:
    with Scene(settings={"transaction.abort.timed.out.transaction.cleanup.interval.ms": 100}) as scene, wire.Connection(scene.bootstrap) as c:
        create(c, "t")
        old = begin_transaction(c, "twin", "t", 600_000)
        create(c, "other")
        batch = records.batch([b"x"], attributes=0x10, baseSequence=0, producerId=old["producerId"], producerEpoch=old["producerEpoch"])
        data = [{"name": "t", "partitionData": [{"records": batch}]}]
        wait_for(lambda: wire.errors_in(c.call("Produce", 9, acks=-1, timeoutMs=20000, transactionalId="twin", topicData=data)) <= {0}, "a record")
        said = scene.ottla("why", "topic", "t")
        check("transaction 'twin'" in said and "terminate" not in said, f"about a new transaction: {said}")

        c.call("EndTxn", 3, **begin_transaction(c, "twin", "t", 600_000))
        c.call("EndTxn", 3, **old)

        begin_transaction(c, "payments", "t", 100)
        scene.all_name("ProducerFailed", saying="transaction.timeout.ms=100", topic="t")
        begin_transaction(c, "payments", "t", 100)
        check("payments" in scene.all_name("TransactionsTimingOut", ["topic", "t"], topic="t")["problem"], "the producer is not named")
        check("payments" not in str(scene.web.ask("/api/alerts")), "an alert shows a transactional id")

        scene.all_name("ProducerRejected", ["topic", "t"], saying="a transactional producer was fenced")
        check("fenced" not in scene.ottla("why", "topic", "other"), "another topic is said to have that producer")
        scene.await_window("ProducerRejected")
        scene.ottla("alert", "set", "TransactionsTimingOut", "window=10m")
        c.call("EndTxn", 3, **begin_transaction(c, "payments", "t", 600_000))
        scene.all_clear()


@incident("WritesStopped", "ProducerFailed")
def producers_give_up_after_one_error() -> None:
    """`job` ends without an error, `idle` gets a stray request, and the producer of `tough` continues."""
    with Scene() as scene, ExitStack() as stack:
        producers = {topic: stack.enter_context(wire.Connection(scene.bootstrap, topic)) for topic in ("silent", "shared", "job", "tough")}
        c = producers["tough"]
        for topic in (*producers, "idle"):
            create(c, topic, configs=[{"name": "max.message.bytes", "value": "1000"}])
            fill(c, topic, 1)

        for _ in range(60):
            for topic, producer in producers.items():
                produce(producer, topic, [b"x"])
            time.sleep(0.2)
        for topic in ("idle", "tough", "shared", "silent"):
            produce(producers.get(topic, c), topic, [b"x" * 2000])
        producers["shared"].socket.close()
        producers["job"].socket.close()

        with again_and_again(lambda: (produce(c, "tough", [b"x"]), produce(c, "shared", [b"x"]))):
            scene.all_name("ProducerFailed", ["client", "shared"], saying="and then disconnected", topic="shared")
            scene.all_name("WritesStopped", ["topic", "silent"], saying="MESSAGE_TOO_LARGE", topic="silent")
            equal((topics_with(scene, "WritesStopped"), topics_with(scene, "ProducerFailed")), ({"silent"}, {"shared"}), "the topics")

            produce(producers["silent"], "silent", [b"x"])
            scene.await_window("ProducerFailed")
            scene.all_clear()


@case(needs=(), seconds=300)
def a_job_ends_between_two_stray_requests() -> None:
    """The writes to `victim` end with the second one."""
    with Nodes(BOTH) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        both = ("job", "victim")
        for topic in both:
            create(c, topic, configs=[{"name": "max.message.bytes", "value": "1000"}])

        for topics, rounds, size in ((both, 65, 1), (both, 1, 2000), (both, 30, 1), (("victim",), 30, 1), (both, 1, 2000)):
            for _ in range(rounds):
                for topic in topics:
                    produce(c, topic, [b"x" * size])
                time.sleep(0.2)

        await_finding(nodes[1].bootstrap, "WritesStopped", "victim")
        equal(topics_with(Scene(nodes), "WritesStopped"), {"victim"}, "the topics")


@incident("TimestampsTooOld")
def records_expire_on_arrival() -> None:
    with Scene(settings={"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0}) as scene, wire.Connection(scene.bootstrap) as c:
        for topic, setting in {"brief": "retention.ms", "small": "retention.bytes"}.items():
            create(c, topic, configs=[{"name": setting, "value": "0"}])
            fill(c, topic, 1)
        create(c, "old")
        fill(c, "old", 1, age_ms=30 * DAY_MS)

        scene.all_name("TimestampsTooOld", ["topic", "old"], topic="old")
        equal(topics_with(scene, "TimestampsTooOld"), {"old"}, "the topics")
        scene.await_window("TimestampsTooOld")


@incident("ConnectionsCut")
def connections_keep_ending() -> None:
    """`shop` is one process, whose correlation ids continue. `cron` is a new process each time."""
    with Scene(settings={"connections.max.idle.ms": 2000}) as scene:
        scene.ottla("topic", "create", "t")
        numbers = itertools.count(1)

        def visit(name: str) -> None:
            with suppress(wire.Closed, ConnectionError), wire.Connection(scene.bootstrap, name) as c:
                if name == "shop":
                    c.numbers = numbers
                c.call("ApiVersions", 0)
                produce(c, "t", [b"x"])
                if name == "sleepy":
                    c.socket.recv(1)

        with again_and_again(lambda: visit("cron")):
            with again_and_again(lambda: visit("shop")), again_and_again(lambda: visit("sleepy")):
                scene.all_name("ConnectionsCut", ["client", "shop"], saying="shop at 127.0.0.1 kept reconnecting")
                scene.all_name("ConnectionsCut", saying="connections.max.idle.ms")
            scene.all_clear()


@case(needs=(), seconds=300)
def a_producer_times_out_before_a_write_counts_as_slow() -> None:
    settings: dict[str, Any] = {"replica.lag.time.max.ms": DAY_MS, "broker.session.timeout.ms": DAY_MS}
    with Nodes(BOTH, "broker", **settings) as nodes, wire.Connection(to := nodes[1].bootstrap) as c:
        create(c, "t", -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [1, 2]}])
        data = [{"name": "t", "partitionData": [{"records": records.batch([b"x"])}]}]

        def give_up() -> None:
            with suppress(TimeoutError), wire.Connection(to, "hasty", 0.3) as own:
                own.call("Produce", 9, acks=-1, timeoutMs=900, topicData=data)

        nodes[2].freeze()
        with again_and_again(give_up):
            await_finding(to, "ConnectionsCut", "for the answer to Produce")
        nodes[2].signal(signal.SIGCONT)


class Gate:
    """Forwards a port. Its mode is "open", "slow", "narrow", "drops" or "closes"."""

    def __init__(self) -> None:
        self.port, self.behind, self.mode = free_port(), free_port(), "open"
        self.connections = 0
        self.listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        with suppress(OSError):
            while True:
                ends = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.behind))
                self.connections += 1
                for pair in (ends, ends[::-1]):
                    threading.Thread(target=self.relay, args=pair, daemon=True).start()

    def relay(self, source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError):
            while (data := source.recv(65536)) and self.mode != "closes":
                if self.mode == "slow":
                    time.sleep(0.4)
                if self.mode != "drops" and (self.mode != "narrow" or len(data) <= 1400):
                    target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def refuse(self) -> None:
        """The port stays bound."""
        self.listener.shutdown(socket.SHUT_RDWR)


def add_gates(nodes: Nodes, own_host: str = LOOPBACK, gate_host: str = LOOPBACK) -> list[Gate]:
    gates = [Gate() for _ in nodes.all]
    for node, gate in zip(nodes.all, gates):
        with open(node.properties, "a", encoding="utf-8") as settings:
            print(f"listeners=PLAINTEXT://{node.bootstrap},OUTSIDE://{LOOPBACK}:{gate.behind},CONTROLLER://{node.controller}",
                  f"advertised.listeners=PLAINTEXT://{node.bootstrap.replace(LOOPBACK, own_host)},OUTSIDE://{gate_host}:{gate.port}",
                  "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT", sep="\n", file=settings)  # fmt: skip
    return gates


@incident("ListenerBlocked")
def a_proxy_fails_in_front_of_one_broker() -> None:
    nodes = Nodes(BOTH, BOTH, BOTH)
    gates = add_gates(nodes)
    with Scene(nodes) as scene:
        for gate in gates:
            with wire.Connection(f"127.0.0.1:{gate.port}") as c:
                c.call("ListGroups", 0)

        for mode, words in {"slow": "is slow: it takes", "narrow": "MTU", "drops": "does not answer", "closes": "closes a new connection"}.items():
            gates[0].mode = mode
            scene.all_name("ListenerBlocked", ["node", "1"], saying=words, node=1)
        gates[0].mode = "open"
        scene.await_end("ListenerBlocked")

        gates[0].refuse()
        scene.all_name("ListenerBlocked", saying="cannot be reached", node=1)

        # This looks the same as a listener that only other networks reach.
        for gate in gates[1:]:
            gate.refuse()
        scene.await_end("ListenerBlocked")


@case(needs=(), seconds=300)
def a_broker_starts_with_an_address_that_no_client_reaches() -> None:
    nodes = Nodes(BOTH, BOTH)
    gates = add_gates(nodes)
    gates[0].refuse()
    with nodes:

        def is_long_unused() -> bool:
            return any(one.get("unusedMs", 0) > 15000 for one in nodes[1].ask("DescribeCauses", 0, wantsSymptoms=True)["usedListeners"])

        wait_for(is_long_unused, "an unused listener", TIMEOUT, 1)
        check("ListenerBlocked" not in str(findings_of(nodes[1].bootstrap)), "a listener that nobody uses is reported")
        equal(gates[1].connections, 0, "the connections")

        with wire.Connection(f"{LOOPBACK}:{gates[1].port}") as c:
            c.call("ListGroups", 0)
        await_finding(nodes[1].bootstrap, "ListenerBlocked", "broker 1")


@case(needs=(), seconds=300)
def one_client_still_uses_the_former_address() -> None:
    nodes = Nodes(BOTH, BOTH)
    gates = add_gates(nodes)
    gates[0].refuse()
    with nodes, wire.Connection(f"{LOOPBACK}:{gates[0].behind}") as c, again_and_again(lambda: c.call("ListGroups", 0)):
        await_finding(nodes[1].bootstrap, "ListenerBlocked", "broker 1")


@contextmanager
def idle_gates(own_host: str, gate_host: str) -> Iterator[tuple[str, list[Gate]]]:
    """Each of two brokers has had one client through its gate, a while ago. Also yields the bootstrap address."""
    nodes = Nodes(BOTH, BOTH)
    gates = add_gates(nodes, own_host, gate_host)
    with nodes:
        for gate in gates:
            with wire.Connection(f"{LOOPBACK}:{gate.port}") as c:
                c.call("ListGroups", 0)

        def is_idle() -> bool:
            return any(used["silentMs"] > 15000 for used in nodes[2].ask("DescribeCauses", 0, wantsSymptoms=True)["usedListeners"])

        wait_for(is_idle, "idle listeners", TIMEOUT, 1)
        yield nodes[1].bootstrap, gates


@case(needs=(), seconds=300)
def the_listeners_of_another_network_are_not_tried() -> None:
    """In a broker's container, `localhost` leads only to that broker. On the host, the containers' names lead nowhere."""
    for hosts in ((NAMED, LOOPBACK), (LOOPBACK, NAMED)):
        with idle_gates(*hosts) as (to, gates):
            gates[1].refuse()
            equal([f["problem"] for f in findings_of(to) if "ListenerBlocked" in str(f)], [], "the findings")
            equal(gates[0].connections, 1, "the connections")


@case(needs=(), seconds=300)
def a_service_mesh_accepts_connections_that_lead_nowhere() -> None:
    with idle_gates(NAMED, NAMED) as (to, gates):
        for mode in ("closes", "drops"):
            gates[0].mode = gates[1].mode = mode
            equal([f["problem"] for f in findings_of(to) if "ListenerBlocked" in str(f)], [], f"the findings while it {mode}")

        gates[1].mode = "open"
        await_finding(to, "ListenerBlocked", "broker 1")


@case(needs=(), seconds=300)
def a_broker_starts_with_a_certificate_for_another_host() -> None:
    with certificates.Secured() as broker:
        broker.authority.sign("/CN=broker", hosts=["DNS:other.invalid"], to=broker.store)
        broker.start()
        lenient = broker.authority.client()
        lenient.check_hostname = False
        with certificates.Connection(broker.secure, lenient) as c:
            c.call("ListGroups", 0)

        def describe() -> dict:
            with wire.Connection(broker.bootstrap) as c:
                return dict(c.call("DescribeCauses", 0, wantsSymptoms=True))

        wait_for(lambda: any(used["silentMs"] > 15000 for used in describe()["usedListeners"]), "an idle listener", TIMEOUT, 1)
        check("ListenerBlocked" not in str(findings_of(broker.bootstrap)), "an idle listener is reported")
        equal(describe()["symptoms"], [], "the symptoms after that listener was tried")

        def connect() -> None:
            with suppress(ssl.SSLError):
                broker.connect()

        with again_and_again(connect):
            await_finding(broker.bootstrap, "ConnectionsRefused", "not valid for its advertised host name 127.0.0.1")


@case(needs=(), seconds=300)
def a_rejected_certificate_is_named_and_an_http_check_is_no_client() -> None:
    with certificates.Secured(ssl_client_auth="required").start() as broker, wire.Connection(broker.bootstrap) as c:
        with suppress(OSError), wire.Connection(broker.secure) as probe:
            probe.socket.sendall(b"GET /health HTTP/1.0\r\n\r\n")
            while probe.socket.recv(100):
                pass
        equal(c.call("DescribeCauses", 0, wantsSymptoms=True)["symptoms"], [], "the symptoms of a health check")

        with suppress(OSError, wire.Closed), broker.connect(broker.authority.sign("/CN=checkout", days=-1)) as expired:
            expired.call("ApiVersions", 0)
        wait_for(lambda: "CN=checkout" in str(c.call("DescribeCauses", 0, wantsSymptoms=True)["symptoms"]), "the subject")


if __name__ == "__main__":
    main()
