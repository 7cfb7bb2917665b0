"""A wildcard neither shows a secret nor steers a service, and a rule's host may be a network. The rule's details are in
tests/unit/kafka/security/test_authorizer.c, and brokers that lack it in own_names_slow_cases.py."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from lib import sasl, wire
from lib.broker import Broker, free_port
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, STRINGS, Connect, ConnectNode, ConnectWeb
from lib.grants import CONNECT_NAMES, EVERYTHING, SMALL, basic_of, grant, login_of, ottla
from lib.http_mock import HttpMock, response
from lib.records import batch
from lib.web import AUTHORIZER, SCRAM, NodeWeb

TOPIC_DENIED, GROUP_DENIED, INVALID_REQUEST, ID_DENIED = 29, 30, 42, 53
TOPIC, GROUP = 2, 32  # as resources of configurations
PASSWORD = "the-sinks-password"


def topic_requests(name: str) -> dict[str, tuple[int, dict]]:
    """None of them does harm where it is allowed."""
    retention = [{"name": "retention.ms", "value": "1"}]
    return {
        "Fetch": (12, {"maxBytes": 1, "sessionEpoch": -1, "topics": [{"topic": name, "partitions": [{"partition": 0}]}]}),
        "Produce": (9, {"acks": 1, "timeoutMs": 5000, "topicData": [{"name": name, "partitionData": [{"index": 9, "records": batch([b"x"])}]}]}),
        "CreateTopics": (7, {"validateOnly": True, "timeoutMs": 5000, "topics": [{"name": name, "numPartitions": 1, "replicationFactor": 1}]}),
        "CreatePartitions": (3, {"validateOnly": True, "timeoutMs": 5000, "topics": [{"name": name, "count": 9, "assignments": None}]}),
        "DeleteRecords": (2, {"timeoutMs": 5000, "topics": [{"name": name, "partitions": [{"partitionIndex": 0, "offset": 0}]}]}),
        "IncrementalAlterConfigs": (1, {"validateOnly": True, "resources": [{"resourceType": TOPIC, "resourceName": name, "configs": retention}]}),
        "DeleteTopics": (5, {"timeoutMs": 5000, "topicNames": [name]}),
    }


def group_requests(name: str) -> dict[str, tuple[int, dict]]:
    commit = [{"name": "orders", "partitions": [{"partitionIndex": 0, "committedOffset": 0}]}]
    return {
        "JoinGroup": (7, {"groupId": name, "sessionTimeoutMs": 1, "protocolType": "consumer", "protocols": [{"name": "range", "metadata": b""}]}),
        "LeaveGroup": (4, {"groupId": name, "members": [{"memberId": "somebody"}]}),
        "ConsumerGroupHeartbeat": (1, {"groupId": name, "memberId": "m", "memberEpoch": -1}),
        "ShareGroupHeartbeat": (1, {"groupId": name, "memberId": "m", "memberEpoch": -1}),
        "OffsetCommit": (8, {"groupId": name, "generationIdOrMemberEpoch": -1, "topics": commit}),
        "IncrementalAlterConfigs": (1, {"validateOnly": True, "resources": [{"resourceType": GROUP, "resourceName": name, "configs": []}]}),
        "DeleteGroups": (2, {"groupsNames": [name]}),
    }


def allowed(connection: wire.Connection, requests: dict[str, tuple[int, dict]], denial: int) -> list[str]:
    return [api for api, (version, fields) in requests.items() if denial not in wire.errors_in(connection.call(api, version, **fields))]


def may_fence(connection: wire.Connection, transactional_id: str) -> bool:
    return connection.call("InitProducerId", 4, transactionalId=transactional_id, transactionTimeoutMs=9000)["errorCode"] != ID_DENIED


def sink_to(target: HttpMock) -> dict[str, str]:
    login = {"auth.type": "BASIC", "connection.user": "u", "connection.password": PASSWORD}
    return {"connector.class": "HttpSink", "http.api.url": target.url, "topics": "orders", "tasks.max": "2", **login, **STRINGS}


def deliver(broker: sasl.Guarded, target: HttpMock, word: str) -> None:
    """One record through each partition, and so through each task."""
    for partition in "01":
        ottla(broker, "produce", "orders", "-p", partition, stdin=f"{word}{partition}\n")
        wait_for(lambda p=partition: any(f"{word}{p}".encode() in r.body for r in target.requests), f"the record {word}", TIMEOUT)


def check_wildcards(settings: dict[str, str], connect_topics: list[str], workers: str, strangers: list[str]) -> None:
    address = f"127.0.0.1:{free_port()}"
    with (sasl.Guarded(**AUTHORIZER, **SMALL, **settings, **{"ottla.web.listeners": f"HTTP://{address}"}).start() as broker,
          HttpMock(lambda _: response(200)) as target):  # fmt: skip
        ottla(broker, "topic", "create", "orders", "_schemas", "__remote_log_metadata", "__ottla_queries", *strangers, "-p", "2")
        grant(broker, "bob", *EVERYTHING, "all topic _*", "create,describe cluster")
        grant(broker, "alice", "alter cluster", "read topic orders")
        api = Connect(NodeWeb(f"http://{address}", basic_of("alice")), broker.bootstrap)
        api.create("out", sink_to(target))
        deliver(broker, target, "before")

        with sasl.Connection(broker.guarded, "PLAIN", "bob", "b") as bob:
            for topic in (*connect_topics, "__ottla_queries", "__ottla_alerts"):
                equal(allowed(bob, topic_requests(topic), TOPIC_DENIED), [], f"what * allows on {topic}")
            for topic in ("_schemas", "__remote_log_metadata", "__consumer_offsets"):
                equal(allowed(bob, topic_requests(topic), TOPIC_DENIED), ["Fetch"], f"what * allows on {topic}")
            check("CreateTopics" not in allowed(bob, topic_requests("__ottla.alerts"), TOPIC_DENIED), "a name that collides is free")

            query, agent = "ottla-sql-totals-0123", "ottla-collect-h1-0123"
            for group in (workers, "connect-out", "ottla-balance", "__ottla_doors", "schema-registry", query, agent):
                equal(allowed(bob, group_requests(group), GROUP_DENIED), [], f"what * allows on {group}")
            equal([each for each in (f"{workers}-in-0", f"{query}-0", agent) if may_fence(bob, each)], [], "the ids that * can fence")

            # A subscription by a pattern, a backup and a link take what is listed.
            listed = {topic["name"] for topic in bob.call("Metadata", 9, topics=None)["topics"]}
            equal(listed - {"__consumer_offsets", "__transaction_state"}, {"orders", "_schemas", "__remote_log_metadata", *strangers}, "listed")

            # Kafka Connect's own names, and transactions in SQL, are anybody's.
            for topic in strangers:
                equal(allowed(bob, topic_requests(topic), TOPIC_DENIED), list(topic_requests(topic)), f"what * allows on {topic}")
            equal(allowed(bob, group_requests("connect-other"), GROUP_DENIED), list(group_requests("")), "what * allows on another sink's group")
            check(may_fence(bob, "ottla-sql-0123") and may_fence(bob, "connect-other-0"), "an ordinary transactional id is refused")

        configs = connect_topics[0]
        if settings:
            broker.wait_for_log(f"take over again with a rule for *, run: ottla acl remove Ottla:{configs}")
        check(f"ottla acl why bob read topic {configs}" in ottla(broker, "consume", configs, "-e", user="bob", status=1), "no advice")
        check(f"ottla acl add bob read topic {configs}" in ottla(broker, "acl", "why", "bob", "read", "topic", configs, status=1), "no grant")
        check("DELETE by a rule that names it" in ottla(broker, "topic", "delete", configs, "--force", user="bob", status=1), "no reason")
        check("READ by a rule that names it" in ottla(broker, "why", "client", "bob", status=None), "the administrator is not told")
        grant(broker, "bob", f"read topic {configs}")
        check(PASSWORD in ottla(broker, "consume", configs, "-e", user="bob"), "a rule that names the topic does not show it")

        deliver(broker, target, "after")
        api.delete("out")
        wait_for(lambda: "connect-out" not in ottla(broker, "acl", "list"), "the sink's claim to go with it")


@case(seconds=300, needs=())
def wildcards_reach_no_own_name() -> None:
    topics = ["__ottla_connect_configs", "__ottla_connect_offsets", "__ottla_connect_status"]
    check_wildcards({}, topics, "ottla-connect", ["connect-configs"])


@case(seconds=300, needs=())
def wildcards_reach_no_chosen_name() -> None:
    check_wildcards(CONNECT_NAMES, ["connect-configs", "connect-offsets", "connect-status"], "connect-cluster", ["connect-logs"])


@case(seconds=300, needs=())
def chosen_names_are_claimed_before_the_first_connector() -> None:
    """The tasks' own login may not add ACLs, but the node's may."""
    login = {f"ottla.connect.client.{key}": value for key, value in (word.split("=") for word in login_of("alice")[1::2])}
    with sasl.Guarded(**AUTHORIZER, **SMALL).start() as broker:
        grant(broker, "alice", "all topic connect-*", "all group connect-*")
        grant(broker, "bob", *EVERYTHING)
        with ConnectWeb(broker.bootstrap, {**CONNECT_NAMES, **login, "ottla.connect.client.bootstrap.servers": broker.guarded}):
            wait_for(lambda: ottla(broker, "acl", "list").count("Ottla:connect-configs") == 5, "the claims", TIMEOUT)
        ottla(broker, "topic", "create", "connect-configs", user="bob", status=1)
        ottla(broker, "topic", "create", "connect-configs", user="alice")


@case(seconds=300, needs=())
def a_claim_does_not_shut_the_tasks_out() -> None:
    login = {"ottla.connect.client.sasl.username": "bob", "ottla.connect.client.sasl.password": "b"}
    with sasl.Guarded(**AUTHORIZER, **SMALL).start() as broker, HttpMock(lambda _: response(200)) as target:
        ottla(broker, "topic", "create", "orders", "-p", "2")
        grant(broker, "alice", "alter cluster", "read topic orders")
        grant(broker, "bob", *EVERYTHING)

        with ConnectWeb(broker.guarded, {**CONNECT_NAMES, **login}, SCRAM) as api:
            api.web.login = basic_of("alice")

            def save(name: str = "out") -> str:
                with api.web.open(f"/connectors/{name}/config", "PUT", sink_to(target), {"Content-Type": "application/json"}) as answer:
                    return answer.headers.get("Ottla-Note", "")

            check("ottla acl add USER all topic connect-configs" in save(), "the creator is not warned")
            deliver(broker, target, "by a wildcard")

            grant(broker, "bob", "all topic connect-*")
            equal(save(), "", "the warning")
            wait_for(lambda: "connect-out" in ottla(broker, "acl", "list"), "the claims")
            deliver(broker, target, "by name")

            ottla(broker, "group", "reset", "connect-late", "--topic", "orders", "--to", "latest", "--execute")
            note = save("late")
            check("already has committed offsets" in note and "ottla connector offsets late --reset" in note, note)
            equal(save("late"), "", "the warning for a sink that exists")


@case(seconds=300, needs=())
def a_refused_sink_leaves_no_claim() -> None:
    with sasl.Guarded(**AUTHORIZER, **SMALL).start() as broker, HttpMock(lambda _: response(200)) as target:
        ottla(broker, "topic", "create", "__ottla_connect_offsets", "--config", "cleanup.policy=delete")
        with ConnectWeb(broker.bootstrap) as api:
            status, answer = api.ask("PUT", "/connectors/refused/config", sink_to(target))
            check(status >= 400 and "cleanup.policy" in answer["message"], answer)

        grant(broker, "bob", "read topic later")  # once this is listed, so is every earlier rule
        listed = wait_for(lambda: "later" in (rules := ottla(broker, "acl", "list")) and rules, "the rule")
        check("connect-refused" not in listed, listed)


@case(seconds=300, needs=())
def a_sinks_pattern_passes_the_state_over() -> None:
    """Tasks have the node's login, which may read everything."""
    with ConnectNode(SMALL | CONNECT_NAMES) as node:
        node.produce("__ottla_replays", ["state"], "--force")
        node.produce("orders", ["one"])
        node.create("all", {"connector.class": "FileStreamSink", "file": node.path("out"), "topics.regex": ".*", **STRINGS})

        offsets = wait_for(lambda: node.offsets("all"), "a commit", TIMEOUT, 0.2)
        equal([each["partition"]["kafka_topic"] for each in offsets], ["orders"], "the topics that it has read")


@contextlib.contextmanager
def stderr_to(path: Path) -> Iterator[None]:
    """For the processes that are started meanwhile."""
    usual = os.dup(2)
    with open(path, "ab") as log:
        os.dup2(log.fileno(), 2)
    try:
        yield
    finally:
        os.dup2(usual, 2)
        os.close(usual)


@case(seconds=300, needs=())
def a_consumers_web_process_gets_no_tasks() -> None:
    """Not even where it may read the configurations and join the group, as on Apache Kafka."""
    with sasl.Guarded(**AUTHORIZER, **SMALL).start() as broker, HttpMock(lambda _: response(200)) as target:
        ottla(broker, "topic", "create", "orders", "-p", "2")
        grant(broker, "bob", "read topic *", "read group *", "read topic __ottla_*", "read group ottla-connect")

        with ConnectWeb(broker.bootstrap) as api:
            api.create("out", sink_to(target))
            api.wait_running("out", 2)

            own = {"ottla.connect.run.tasks": "always", "ottla.connect.client.sasl.username": "bob", "ottla.connect.client.sasl.password": "b"}
            log = Path(broker.folder, "web.log")
            with stderr_to(log):
                stranger = ConnectWeb(broker.guarded, own, SCRAM)
            with stranger:
                wait_for(lambda: "this process runs no tasks" in log.read_text(), "the consumer's process to stand back", TIMEOUT)
                deliver(broker, target, "beside it")
                with wire.Connection(broker.bootstrap) as admin:
                    equal(len(admin.call("DescribeGroups", 5, groups=["ottla-connect"])["groups"][0]["members"]), 1, "the workers")


@case(seconds=120, needs=())
def a_host_may_be_a_network() -> None:
    with sasl.Guarded(**AUTHORIZER).start() as broker:
        ottla(broker, "topic", "create", "orders")
        grant(broker, "bob", "read topic orders --host 127.1.0.0/16", "read topic orders --deny --host 127.1.2.128/25")

        for source, wanted in (("127.1.2.127", True), ("127.1.2.128", False), ("127.2.0.1", False)):
            with wire.Connection(broker.guarded, source=source) as bob:
                sasl.Connection.log_in(bob, "PLAIN", "bob", "b")
                equal("Fetch" in allowed(bob, {"Fetch": topic_requests("orders")["Fetch"]}, TOPIC_DENIED), wanted, f"a read from {source}")
            ottla(broker, "acl", "why", "bob", "read", "topic", "orders", "--host", source, status=0 if wanted else 1)


@case(seconds=120, needs=())
def a_host_that_nobody_has_is_stored_with_a_warning() -> None:
    rule = {"resourceType": TOPIC, "resourceName": "t", "resourcePatternType": 3, "principal": "User:u", "operation": 3, "permissionType": 2}
    stored, malformed = ["app.example.org", "10.0.0.*", "0.0.0.0", "0.0.0.0/32"], ["10.0.0.0/33", "example.org/8", ""]
    with Broker("ottla", extra=AUTHORIZER).start() as broker, wire.Connection(broker.bootstrap) as admin:
        results = admin.call("CreateAcls", 3, creations=[{**rule, "host": host} for host in stored + malformed])["results"]
        equal([r["errorCode"] for r in results], [0] * len(stored) + [INVALID_REQUEST] * len(malformed), "the errors")

        for command in (["add", "u", "read", "topic", "t"], ["grant", "u", "producer", "t"]):
            check("matches nobody" in ottla(broker, "acl", *command, "--host", "localhost"), f"the warning of {command[0]}")
        check("no client can have" in ottla(broker, "acl", "add", "u", "read", "topic", "t", "--host", "10/8", status=1), "no network")

        described = admin.call("DescribeAcls", 3, resourceTypeFilter=1, patternTypeFilter=1, operation=1, permissionType=1,
                               resourceNameFilter=None, principalFilter=None, hostFilter=None)  # fmt: skip
        equal({acl["host"] for resource in described["resources"] for acl in resource["acls"]}, {*stored, "localhost"}, "the hosts")


if __name__ == "__main__":
    main()
