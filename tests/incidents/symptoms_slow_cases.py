"""Incidents that are known by what clients experience. A symptom has to last for 10 or 15 s, so each case plays several at once."""

import json
import signal
import socket
import ssl
import uuid
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

from lib import certificates, records, sasl, wire
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.incidents import TIMEOUT, Finding, Scene, again_and_again, incident
from lib.nodes import BOTH, Nodes
from lib.web import AUTHORIZER
from lib.why import Classic, ask_for_leaders, commit, coordinated, create, fill, produce

Action = Callable[[wire.Connection], Any]
HOUR_MS = 3600_000
SCRAM = "SCRAM-SHA-256"


@contextmanager
def clients(to: str, **actions: Action) -> Iterator[None]:
    """Each repeats its action, on a new connection each time. Its key is its client id."""

    def client(name: str, action: Action) -> Callable[[], None]:
        def once() -> None:
            with suppress(wire.Closed, ConnectionError), wire.Connection(to, client_id=name, seconds=TIMEOUT) as c:
                action(c)

        return once

    with ExitStack() as stack:
        for name, action in actions.items():
            stack.enter_context(again_and_again(client(name, action)))
        yield


def fetch(c: wire.Connection, topic: str, offset: int = 0) -> None:
    c.call("Fetch", 12, maxBytes=1000, topics=[{"topic": topic, "partitions": [{"fetchOffset": offset, "partitionMaxBytes": 1000}]}])


def send(c: wire.Connection, topic: str, acks: int) -> None:
    """Does not wait for an answer."""
    data = [{"name": topic, "partitionData": [{"index": 0, "records": records.batch([b"x"])}]}]
    c.send("Produce", 9, acks=acks, timeoutMs=HOUR_MS, topicData=data)


def await_producer_id(c: wire.Connection, name: str) -> dict:
    """The coordinator gives one only after the last transaction has ended."""

    def ask() -> dict | None:
        answer = c.call("InitProducerId", 4, transactionalId=name, transactionTimeoutMs=600_000)
        return None if answer["errorCode"] else answer

    return wait_for(ask, "a producer id")


def adding_partition(name: str, ids: dict, topic: str) -> dict:
    return {"v3AndBelowTransactionalId": name, "v3AndBelowProducerId": ids["producerId"], "v3AndBelowProducerEpoch": ids["producerEpoch"],
            "v3AndBelowTopics": [{"name": topic, "partitions": [0]}]}  # fmt: skip


def check_says(finding: Finding, *parts: str) -> None:
    equal([part for part in parts if part not in finding["problem"]], [], f"what is missing in: {finding['problem']}")


@incident("WritesRefused")
def max_message_bytes_is_lowered() -> None:
    """Another producer of the topic succeeds all the time, and a stray request to another topic fails."""
    with Scene() as scene, wire.Connection(scene.bootstrap) as c:
        create(c, "orders")
        check(produce(c, "stray", [b"x"]), "a write to a missing topic")

        with clients(scene.bootstrap, shop=lambda c: produce(c, "orders", [b"x" * 2000]), small=lambda c: produce(c, "orders", [b"x"])):
            scene.ottla("config", "set", "topic", "orders", "max.message.bytes=1000")
            scene.ottla("config", "set", "topic", "orders", "retention.ms=99999999")
            for why in (["topic", "orders"], ["client", "shop"], ["node", "1"]):
                found = scene.all_name("WritesRefused", why, saying="max.message.bytes of topic orders", topic="orders")
            check_says(found, "shop at 127.0.0.1", "MESSAGE_TOO_LARGE", "was set to 1000")

            said = scene.ottla("cluster", "health", status=1)
            check("stray" not in said and "small" not in said, said)
            equal(json.loads(scene.ottla("why", "client", "small", "--json"))["findings"], [], "the findings of the other producer")
            check("set to 1000" not in str(scene.web.ask("/api/alerts")), "an alert shows a value, which needs DescribeConfigs")

            scene.follow(found)
            scene.all_clear()


@incident("ReadsRefused", "MetadataRefused", "TopicMissing", "MembersRefused", "RequestsRefused")
def every_kind_of_request_is_refused() -> None:
    with Scene(settings={"auto.create.topics.enable": "false"}) as scene, wire.Connection(scene.bootstrap) as c:
        for topic in ("t", "gone", "keyed"):
            create(c, topic)
        coordinated(c, "g")
        c.call("FindCoordinator", 3, key="tx", keyType=1)
        by_id = [{"topicId": c.call("Metadata", 12, topics=[{"name": "gone"}])["topics"][0]["topicId"], "partitions": [{}]}]
        c.call("DeleteTopics", 5, topicNames=["gone"], timeoutMs=HOUR_MS)
        scene.ottla("config", "set", "topic", "keyed", "cleanup.policy=compact")
        wordy = [{"name": "t", "partitions": [{"committedMetadata": "x" * 5000}]}]

        with clients(scene.bootstrap,
                     reader=lambda c: c.call("Fetch", 13, topics=by_id),
                     astray=lambda c: fetch(c, "t", 99),
                     careless=lambda c: send(c, "keyed", acks=0),
                     typo=lambda c: ask_for_leaders(c, "ordres"),
                     early=lambda c: ask_for_leaders(c, "later", allow=False),
                     wordy=lambda c: c.call("OffsetCommit", 9, groupId="g", topics=wordy),
                     lengthy=lambda c: c.call("InitProducerId", 4, transactionalId="tx", transactionTimeoutMs=HOUR_MS)):  # fmt: skip
            scene.all_name("ReadsRefused", ["topic", "gone"], saying="the topic was deleted", topic="gone")
            scene.all_name("ReadsRefused", saying="OFFSET_OUT_OF_RANGE", topic="t")
            scene.all_name("WritesRefused", saying="cleanup.policy", topic="keyed")
            scene.all_name("MembersRefused", saying="OFFSET_METADATA_TOO_LARGE", group="g")
            check_says(scene.all_name("RequestsRefused", saying="INVALID_TRANSACTION_TIMEOUT"), "transactional id tx")
            equal(scene.all_name("TopicMissing", topic="later")["severity"], "warning", "a consumer that waits for its topic")

            found = scene.all_name("MetadataRefused", ["topic", "ordres"], topic="ordres")
            check_says(found, "typo at")
            check("typo at" not in str(scene.web.ask("/api/alerts")), "a topic's alert shows a client, which needs Describe on the cluster")
            scene.follow(found)
            scene.await_end("MetadataRefused")
        scene.all_clear("InvalidRecords")


@incident("WritesSlow", "CoordinatorSlow", "RequestsSlow")
def a_follower_stays_in_sync_but_fetches_nothing() -> None:
    """No request ends, so there is no error and no answer that could be timed."""
    settings: dict[str, Any] = {"replica.lag.time.max.ms": HOUR_MS, "broker.session.timeout.ms": HOUR_MS, "offsets.commit.timeout.ms": HOUR_MS}
    with Scene(Nodes(BOTH, "broker", **settings)) as scene, wire.Connection(scene.nodes[1].bootstrap) as c:
        for topic in ("t", "__consumer_offsets", "__transaction_state"):
            create(c, topic, -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [1, 2]}])
        coordinated(c, "g")

        def begin(c: wire.Connection) -> int:
            return c.call("InitProducerId", 4, transactionalId=str(uuid.uuid4()), transactionTimeoutMs=60000)["errorCode"]

        wait_for(lambda: not begin(c), "the coordinator of transactions")
        scene.nodes[2].freeze()
        send(c, "t", acks=-1)
        with clients(scene.nodes[1].bootstrap, billing=lambda c: commit(c, "g", "t", {0: 1}), payments=begin):
            try:
                found = scene.all_name("WritesSlow", saying="its follower, broker 2", topic="t")
                check(found["effect_of"], f"it is not shown as an effect of the broker's silence: {found}")
                scene.await_all(lambda findings: {"CoordinatorSlow", "RequestsSlow"} <= {f["cause"] for f in findings}, "slow coordinators")
            finally:
                scene.nodes[2].signal(signal.SIGCONT)
        scene.all_clear("SingleReplica", "NoSpareReplica")


@case(needs=(), seconds=300)
def a_rebalance_waits_for_replication() -> None:
    """The member that the group waits for is itself waiting for its commit."""
    settings: dict[str, Any] = {"replica.lag.time.max.ms": HOUR_MS, "broker.session.timeout.ms": HOUR_MS, "offsets.commit.timeout.ms": HOUR_MS}
    with Scene(Nodes(BOTH, "broker", **settings)) as scene, wire.Connection(scene.nodes[1].bootstrap) as c:
        for topic in ("t", "__consumer_offsets"):
            create(c, topic, -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [1, 2]}])
        first, second = Classic(scene.nodes[1], "g", "t", "first").join(), Classic(scene.nodes[1], "g", "t", "second")
        second.begin_join()

        def advice() -> str:
            return run([ottla_binary(), "why", "group", "g", "-b", scene.nodes[1].bootstrap], status=None)

        wait_for(lambda: "must poll" in advice(), "the member to be blamed", TIMEOUT)
        scene.nodes[2].freeze()
        with clients(scene.nodes[1].bootstrap, first=lambda c: commit(c, "g", "t", {0: 0}, first.id, first.generation)):
            try:
                wait_for(lambda: "its coordinator is slow" in advice(), "the coordinator to be blamed", TIMEOUT, 1)
                check("must poll" not in advice(), "the member is still blamed")
            finally:
                scene.nodes[2].signal(signal.SIGCONT)


@incident("ClientThrottled", "QuotaReached")
def quotas_hold_clients_back() -> None:
    """The broker restarts after the first quota is set, so that one is not new."""
    with Scene() as scene:
        scene.ottla("topic", "create", "t")
        scene.ottla("quota", "set", "--client-id", "bulk", "producer_byte_rate=10000")
        scene.restart(1)
        scene.nodes.complete()
        scene.ottla("quota", "set", "--client-id", "shop", "producer_byte_rate=1000")
        scene.ottla("quota", "set", "--client-id", "reader", "consumer_byte_rate=1000")

        with ExitStack() as stack:
            bulk, shop, reader = (stack.enter_context(wire.Connection(scene.bootstrap, name, TIMEOUT)) for name in ("bulk", "shop", "reader"))
            fill(bulk, "t", 300)
            stack.enter_context(again_and_again(lambda: produce(bulk, "t", [b"x" * 3000])))
            stack.enter_context(again_and_again(lambda: produce(shop, "t", [b"x" * 2000])))
            stack.enter_context(again_and_again(lambda: fetch(reader, "t")))

            scene.follow(scene.all_name("WritesSlow", ["client", "shop"], saying="the quota was", topic="t"))
            scene.follow(scene.all_name("ClientThrottled", saying="consumer_byte_rate"))
            equal(scene.all_name("QuotaReached", saying="bulk at")["severity"], "warning", "a client that is held to its quota")
            scene.all_clear("QuotaReached")
        scene.all_clear()


@incident("ConnectionsRefused", "NewClientsRefused")
def connections_are_closed() -> None:
    with Scene(settings={"socket.request.max.bytes": 50000}) as scene:
        scene.ottla("topic", "create", "t")
        with clients(scene.bootstrap, tls=lambda c: c.socket.sendall(b"\x16\x03\x01\x02\x00"), scan=lambda c: c.socket.sendall(b"GET /\r\n")):
            scene.all_name("NewClientsRefused", saying="speaks TLS")
            check("frame" not in scene.ottla("cluster", "health"), "a port scan is a finding")

        scene.ottla("config", "set", "broker", "default", "plugin.token=hunter2")
        with clients(scene.bootstrap, shop=lambda c: (ask_for_leaders(c, "t"), produce(c, "t", [b"x" * 60000]))):
            scene.all_name("ConnectionsRefused", ["client", "shop"], saying="socket.request.max.bytes")
            told = str(scene.nodes[1].ask("DescribeCauses", 0, wantsSymptoms=True))
            check("plugin.token" in told and "hunter2" not in told, f"a setting that may be secret: {told}")
        scene.all_clear()


def findings_of(to: str) -> dict[str, Finding]:
    return {f["cause"]: f for f in json.loads(run([ottla_binary(), "cluster", "health", "--json", "-b", to], status=None))}


def await_finding(to: str, cause: str) -> Finding:
    return wait_for(lambda: findings_of(to).get(cause), cause, TIMEOUT, 0.5)


@case(needs=(), seconds=300)
def a_guessed_password_is_no_error_but_a_deleted_user_is() -> None:
    with sasl.Guarded().start() as broker:

        def log_in(name: str, mechanism: str, user: str, password: str) -> None:
            with suppress(sasl.Refused, wire.Closed), sasl.Connection(broker.guarded, mechanism, user, password, client_id=name) as c:
                c.call("Metadata", 9, topics=[])

        with (again_and_again(lambda: log_in("shop", SCRAM, "alice", "secret")), again_and_again(lambda: log_in("guess", SCRAM, "alice", "123")),
              again_and_again(lambda: log_in("shop", "PLAIN", "hunter2", "x"))):  # fmt: skip
            await_finding(broker.bootstrap, "NewClientsRefused")
            check("hunter2" not in run([ottla_binary(), "cluster", "health", "-b", broker.bootstrap]), "a claimed name is shown")

        with wire.Connection(broker.bootstrap) as c, again_and_again(lambda: log_in("shop", SCRAM, "alice", "secret")):
            c.call("AlterUserScramCredentials", 0, deletions=[{"name": "alice", "mechanism": 1}])
            check_says(await_finding(broker.bootstrap, "ConnectionsRefused"), "shop at 127.0.0.1 (user alice)", "the user was deleted")


@case(needs=(), seconds=300)
def a_deleted_acl_is_shown_only_to_those_who_may_see_it() -> None:
    topic, write, describe = 2, 4, 8
    rule = {"resourceType": topic, "resourceName": "t", "resourcePatternType": 3, "host": "*", "permissionType": 3}

    with sasl.Guarded(**AUTHORIZER).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        c.call("CreateAcls", 3, creations=[{**rule, "principal": "User:alice", "operation": write}])
        alice = sasl.Connection(broker.guarded, "PLAIN", "alice", "secret", client_id="shop")
        fill(alice, "t", 1)
        c.call("DeleteAcls", 3, filters=[{"resourceTypeFilter": topic, "resourceNameFilter": "t", "principalFilter": None, "hostFilter": None,
                                          "operation": write, "permissionType": 3}])  # fmt: skip

        with alice, sasl.Connection(broker.guarded, "PLAIN", "bob", "b") as bob, again_and_again(lambda: produce(alice, "t", [b"x"])):
            found = await_finding(broker.bootstrap, "WritesRefused")
            check_says(found, "TOPIC_AUTHORIZATION_FAILED", 'for User:alice" was deleted')
            check("ottla acl" in run([ottla_binary(), *found["command"].split()[1:], "-b", broker.bootstrap], status=1), "no way to allow it")

            def bob_sees() -> list[tuple]:
                return [(s["resource"], s["user"], s["clients"], s["change"]) for s in bob.call("DescribeCauses", 0, wantsSymptoms=True)["symptoms"]]

            equal(bob_sees(), [], "without any right")
            c.call("CreateAcls", 3, creations=[{**rule, "principal": "User:bob", "operation": describe}])
            equal(wait_for(bob_sees, "his ACL"), [("t", "", [], None)], "with Describe on the topic")


@case(needs=(), seconds=300)
def one_long_throttle_ends_with_its_client() -> None:
    with Nodes(BOTH) as nodes:
        to = nodes[1].bootstrap
        run([ottla_binary(), "quota", "set", "--client-id", "shop", "producer_byte_rate=1", "-b", to])
        with wire.Connection(to, "shop") as c:
            create(c, "t")
            produce(c, "t", [b"x" * 5000])
            send(c, "t", acks=1)
            check_says(await_finding(to, "WritesSlow"), "shop at", "the quota was set to 1")
        wait_for(lambda: "WritesSlow" not in findings_of(to), "its end", TIMEOUT, 0.5)


@case(needs=(), seconds=300)
def a_listener_is_full() -> None:
    with sasl.Guarded().start() as broker, ExitStack() as stack:
        run([ottla_binary(), "config", "set", "broker", "1", "listener.name.guarded.max.connections=1", "-b", broker.bootstrap])
        for _ in range(2):
            stack.enter_context(socket.create_connection(("127.0.0.1", int(broker.guarded.split(":")[1]))))

        found = await_finding(broker.bootstrap, "ConnectionsRefused")
        run([ottla_binary(), *found["command"].split()[1:], "-b", broker.bootstrap])
        wait_for(lambda: "ConnectionsRefused" not in findings_of(broker.bootstrap), "its end", TIMEOUT, 0.5)


@case(needs=(), seconds=300)
def a_transaction_that_cannot_end_is_told_from_busy_ones() -> None:
    """Both producers begin a transaction right behind the end of the last. Markers never reach the topic whose broker is frozen."""
    settings: dict[str, Any] = {"broker.session.timeout.ms": HOUR_MS, "auto.create.topics.enable": "false"}
    with Nodes(BOTH, "broker", "broker", **settings) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        for topic, leader in {"__transaction_state": 1, "busy": 2, "stuck": 3}.items():
            create(c, topic, -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [leader]}])

        def producer(name: str) -> Action:
            ids = await_producer_id(c, name)
            add = adding_partition(name, ids, name)

            def transact(own: wire.Connection) -> None:
                if own.call("AddPartitionsToTxn", 3, **add)["resultsByTopicV3AndBelow"][0]["resultsByPartition"][0]["partitionErrorCode"]:
                    return
                own.send("EndTxn", 3, transactionalId=name, producerId=ids["producerId"], producerEpoch=ids["producerEpoch"], committed=True)
                own.send("AddPartitionsToTxn", 3, **add)
                own.receive()
                own.receive()

            return transact

        def ask(own: wire.Connection) -> None:
            ask_for_leaders(own, "ordres")

        nodes[3].freeze()
        with clients(nodes[1].bootstrap, busy=producer("busy"), stuck=producer("stuck"), typo=ask), clients(nodes[2].bootstrap, typo=ask):
            check_says(await_finding(nodes[1].bootstrap, "MetadataRefused"), "from brokers 1,2")
            found = await_finding(nodes[1].bootstrap, "RequestsRefused")
            check_says(found, "transactional id stuck got CONCURRENT_TRANSACTIONS")
            check("busy" not in found["problem"], found["problem"])


@case(needs=(), seconds=300)
def a_deleted_topic_is_an_error_only_if_it_is_in_use() -> None:
    settings: dict[str, Any] = {"auto.create.topics.enable": "false"}
    with Nodes(BOTH, **settings) as nodes, wire.Connection(to := nodes[1].bootstrap) as c:
        for topic in ("busy", "idle", "wanted"):
            create(c, topic)
            fill(c, topic, 1)
        c.call("DeleteTopics", 5, topicNames=["busy", "idle", "wanted"], timeoutMs=HOUR_MS)

        def is_long_ago() -> bool:
            return any(s["change"]["agoMs"] > 16000 for s in nodes[1].ask("DescribeCauses", 0, wantsSymptoms=True)["symptoms"])

        with again_and_again(lambda: ask_for_leaders(c, "busy")):
            check_says(await_finding(to, "MetadataRefused"), "busy")
            wait_for(is_long_ago, "the deletion to be past", TIMEOUT, 0.5)

        with again_and_again(lambda: ask_for_leaders(c, "idle")), clients(to, **{"`reboot`\x1b": lambda c: ask_for_leaders(c, "wanted")}):
            check_says(await_finding(to, "TopicMissing"), "idle", "the topic was deleted")
            check_says(await_finding(to, "MetadataRefused"), "wanted", "'reboot'? at")


@case(needs=(), seconds=300)
def a_new_quota_that_works_as_intended_is_no_error() -> None:
    with Nodes(BOTH) as nodes, wire.Connection(to := nodes[1].bootstrap, "bulk", TIMEOUT) as c:
        run([ottla_binary(), "quota", "set", "--client-id", "bulk", "producer_byte_rate=100000", "-b", to])
        create(c, "t")
        with again_and_again(lambda: produce(c, "t", [b"x" * 200_000])):
            await_finding(to, "QuotaReached")
            run([ottla_binary(), "cluster", "health", "-b", to])


@case(needs=(), seconds=300)
def a_tls_scan_is_no_error_but_a_rejected_certificate_is() -> None:
    with certificates.Secured() as broker:
        broker.start()
        findings_of(broker.bootstrap)  # now it has served this address

        def shake_hands(context: ssl.SSLContext) -> None:
            with suppress(OSError), socket.create_connection(("127.0.0.1", broker.tls_port)) as s:
                context.wrap_socket(s, server_hostname="localhost").close()

        scanning, distrusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        scanning.maximum_version = ssl.TLSVersion.TLSv1_2
        scanning.set_ciphers("aNULL:@SECLEVEL=0")
        with again_and_again(lambda: shake_hands(scanning)), again_and_again(lambda: shake_hands(distrusting)):
            check_says(await_finding(broker.bootstrap, "NewClientsRefused"), "no shared cipher")
            check_says(await_finding(broker.bootstrap, "ConnectionsRefused"), "unknown ca")


@case(needs=(), seconds=300)
def the_waits_of_a_client_that_gives_up_add_up() -> None:
    settings: dict[str, Any] = {"replica.lag.time.max.ms": HOUR_MS, "broker.session.timeout.ms": HOUR_MS, "offsets.commit.timeout.ms": HOUR_MS}
    with Nodes(BOTH, "broker", **settings) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        for topic in ("t", "__consumer_offsets"):
            create(c, topic, -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [1, 2]}])
        coordinated(c, "g")
        nodes[2].freeze()

        def give_up_and_look() -> bool:
            with suppress(TimeoutError), wire.Connection(nodes[1].bootstrap, "billing", 3) as own:
                commit(own, "g", "t", {0: 1})
            symptoms = nodes[1].ask("DescribeCauses", 0, wantsSymptoms=True)["symptoms"]
            return any(s["resource"] == "g" and s["firstAgoMs"] > 8000 for s in symptoms)

        wait_for(give_up_and_look, "one streak of several waits", TIMEOUT)


@case(needs=(), seconds=300)
def a_transaction_ends_although_no_marker_fits_the_topic() -> None:
    with Nodes(BOTH) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        create(c, "__transaction_state")
        create(c, "t", configs=[{"name": "max.message.bytes", "value": "1"}])

        ids = await_producer_id(c, "tx")
        c.call("AddPartitionsToTxn", 3, **adding_partition("tx", ids, "t"))
        ended = c.call("EndTxn", 3, transactionalId="tx", producerId=ids["producerId"], producerEpoch=ids["producerEpoch"], committed=False)
        equal(ended["errorCode"], 0, "the abort")
        await_producer_id(c, "tx")


@case(needs=(), seconds=300)
def the_advice_restores_a_negative_value() -> None:
    with Nodes(BOTH) as nodes, wire.Connection(to := nodes[1].bootstrap) as c:
        create(c, "t", configs=[{"name": "retention.ms", "value": "-1"}])
        run([ottla_binary(), "config", "set", "topic", "t", "retention.ms=99999999", "-b", to])
        with again_and_again(lambda: fetch(c, "t", 99)):
            equal(await_finding(to, "ReadsRefused")["command"], "ottla config set topic t retention.ms=-1", "the advice")


if __name__ == "__main__":
    main()
