"""ottla's own names, and hosts that are networks, beside programs that know neither: the previous release, Apache Kafka and Kafka Connect."""

import contextlib
import os
import sys
import tempfile
from pathlib import Path

from lib import sasl
from lib.broker import Broker, free_port, ottla_binary, reference
from lib.case import ROOT, case, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, STRINGS, ConnectWeb
from lib.grants import CONNECT_NAMES, EVERYTHING, SMALL, basic_of, grant, login_of, ottla, previous_release
from lib.http_mock import HttpMock, response
from lib.nodes import BOTH, Node, Nodes
from lib.web import AUTHORIZER, SCRAM
from own_names_cases import INVALID_REQUEST, deliver, sink_to

sys.path.insert(0, os.path.join(ROOT, "tests", "apps"))
from connect import Worker, append_lines, lines_of, sink, source  # noqa: E402  pylint: disable=wrong-import-position

# What the manual of the previous release tells each user to be given.
MANUAL = {
    "registry": ("read,write,create,describe-configs topic _schemas", "describe group schema-registry"),
    "alerts": ("describe cluster", "describe,describe-configs,read topic *", "describe group *", "create,read,write topic __ottla_alerts"),
    "tasks": ("all topic connect-configs", "all topic connect-offsets", "all topic connect-status", "all group connect-*",
              "all transactional-id connect-cluster-*", "read topic orders"),
    "backup": ("read,describe-configs topic *", "describe,describe-configs cluster", "describe group *", "create,write topic __ottla_backups"),
    "mirror": ("read,describe-configs topic *", "describe group *", "describe transactional-id *"),
    "collect": ("read,write,describe-configs topic logs", "read group ottla-collect-*", "write transactional-id ottla-collect-*"),
    "alice": ("all topic *", "all group *", "all cluster"),
    "bob": EVERYTHING,
}  # fmt: skip
WEB_LOGINS = {f"ottla.{service}.client.sasl.{key}": user for key in ("username", "password")
              for service, user in (("schemas", "registry"), ("alerts", "alerts"), ("connect", "tasks"))}  # fmt: skip
NETWORK_RULE = {"resourceType": 2, "resourceName": "t", "resourcePatternType": 3, "principal": "User:u", "host": "10.0.0.0/8",
                "operation": 3, "permissionType": 2}  # fmt: skip


def add_logins(node: Node) -> None:
    """As a sasl.Guarded broker has them."""
    node.guarded = f"127.0.0.1:{free_port()}"
    listeners = f"PLAINTEXT://{node.bootstrap},GUARDED://{node.guarded}"
    with open(node.properties, "a", encoding="utf-8") as out:
        out.write(f"listeners={listeners},CONTROLLER://{node.controller}\nadvertised.listeners={listeners}\n")
        out.write("listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,GUARDED:SASL_PLAINTEXT\n")
        out.write("inter.broker.listener.name=PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-256\n")
        out.write("listener.name.guarded.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;\n")


class Users:
    """The users of the manual, at work with the programs of the previous release."""

    def __init__(self, node: Node, api: ConnectWeb, target: HttpMock, standby: Broker, folder: str):
        self.node, self.api, self.target, self.standby, self.folder = node, api, target, standby, folder

    def work(self, word: str) -> None:
        deliver(self.node, self.target, word)
        wait_for(lambda: f"{word}1" in ottla(self.standby, "consume", "orders", "-e", status=None), "the mirror", TIMEOUT, 0.5)

        schema = {"schema": '"int"'}
        wait_for(lambda: self.api.ask("POST", f"/subjects/{word}-value/versions", schema)[0] == 200, "a new schema", TIMEOUT, 0.5)
        ottla(self.node, "alert", "silence", "GroupBehind", "--group", word)
        wait_for(lambda: word in str(self.api.ask("GET", "/api/alerts")[1]["silences"]), "the alerts to read a silence", TIMEOUT, 0.5)

        with previous_release():
            said = ottla(self.node, "backup", "create", f"file://{self.folder}/backup", user="backup")
            check("__ottla_backups" not in said, said)
            append_lines(f"{self.folder}/a.log", [word])
            ottla(self.node, "collect", f"{self.folder}/a.log", "-t", "logs", "--once", "--state", f"{self.folder}/state", user="collect")
        wait_for(lambda: word in ottla(self.node, "consume", "logs", "-e"), "the agent's line", TIMEOUT, 0.5)


def start_web(node: Node) -> ConnectWeb:
    api = ConnectWeb(node.guarded, {**CONNECT_NAMES, **WEB_LOGINS}, SCRAM)
    api.web.login = basic_of("alice")
    return api


def upgrade(nodes: Nodes, node: Node) -> None:
    node.process.terminate()
    equal(node.ended(TIMEOUT), 0, "the exit status")
    node.start()
    nodes.complete(TIMEOUT)
    ottla(node, "cluster", "health", "--wait", str(TIMEOUT))


def check_mixed(node: Node) -> None:
    check("older ottla" in ottla(node, "acl", "add", "u", "read", "topic", "t", "--host", "10.0.0.0/8", status=1), "a new network")
    check("ignores the rules whose host is a network" in ottla(node, "acl", "list"), "a stored network")
    check("older ottla" in ottla(node, "acl", "why", "bob", "read", "topic", "__ottla_alerts"), "what a wildcard can still read")
    check("ottla acl add --deny eve all topic __ottla_" in ottla(node, "acl", "grant", "eve", "consumer", "*"), "a new wildcard")
    check(node.says("ignores the ACLs whose host is a network"), "the node's log is silent")


@case(seconds=2400, needs=())
def a_cluster_of_the_previous_release_is_upgraded() -> None:
    with contextlib.ExitStack() as stack:
        folder, target = stack.enter_context(tempfile.TemporaryDirectory()), stack.enter_context(HttpMock(lambda _: response(200)))
        with previous_release():
            logins = ["SCRAM-SHA-256=[name=alice,password=secret]", "SCRAM-SHA-256=[name=bob,password=b]"]
            nodes = Nodes(BOTH, BOTH, BOTH, users=logins, cluster_id="dXBncmFkZWQtY2x1c3Rlcg", **AUTHORIZER, **SMALL)
            for node in nodes.all:
                add_logins(node)
            first = stack.enter_context(nodes)[1]
            ottla(first, "topic", "create", "orders", "logs", "-p", "2", "-r", "3")
            for user, rules in MANUAL.items():
                grant(first, user, *rules)
            grant(first, "bob", "read topic logs --deny --host 127.0.0.0/8", "read topic orders --deny --host bob.example.org")

            api = stack.enter_context(start_web(first))
            wait_for(lambda: api.ask("PUT", "/connectors/out/config", sink_to(target))[0] in (200, 201), "a connector", TIMEOUT, 0.5)
            standby = stack.enter_context(Broker("ottla").start())
            Path(folder, "link.properties").write_text("\n".join(login_of("mirror")[1::2]) + "\n", encoding="utf-8")
            ottla(standby, "link", "create", "dr", "--from", first.guarded, "--source-config", f"{folder}/link.properties")

        users = Users(first, api, target, standby, folder)
        users.work("old")
        upgrade(nodes, first)
        check_mixed(first)
        users.work("mixed")
        upgrade(nodes, nodes[2])
        upgrade(nodes, nodes[3])
        users.work("new")

        ottla(first, "consume", "logs", "-e", user="bob", status=1)
        check(first.says("no client has the host 'bob.example.org'") and "has no effect" in ottla(first, "acl", "list"), "a host name")

        # A new web process beside the old one. The tasks' login may add no ACL, so the claims come with a change.
        with start_web(first) as new:
            new.change("out", {})
            wait_for(lambda: "connect-out" in ottla(first, "acl", "list"), "the claims")
            ottla(first, "consume", "connect-configs", "-e", user="bob", status=1)
            users.work("claimed")
        check("connect-configs" in ottla(standby, "topic", "list"), "the link has deleted the mirror of a topic that it does not see")
        said = ottla(first, "backup", "create", f"file://{folder}/backup", user="backup")
        check("the topic 'connect-configs' is not saved" in said, said)
        with Broker("ottla", extra=AUTHORIZER).start() as empty:
            ottla(empty, "backup", "restore", f"file://{folder}/backup")
            check("bob.example.org" in (acls := ottla(empty, "acl", "list")), acls)


@case(seconds=600, needs=("java",))
def apache_kafka_is_said_to_lack_the_rule() -> None:
    with sasl.Guarded("kafka", **AUTHORIZER, **SMALL).start() as broker, HttpMock(lambda _: response(200)) as target:
        ottla(broker, "topic", "create", "orders", "-p", "2")
        grant(broker, "bob", "read topic *", "read group *")
        add = ("acl", "add", "u", "read", "topic", "t", "--host")
        ottla(broker, *add, "10.0.0.0/8")
        check("Apache Kafka" in ottla(broker, *add, "::ffff:10.0.0.0/104", status=1), "a network in a spelling that it ignores")
        check("ottla acl add --deny bob all topic __ottla_alerts" in ottla(broker, "alert", "silence", "NodeDown"), "a new state topic")

        with ConnectWeb(broker.bootstrap) as api:
            settings = [f"{key}={value}" for key, value in sink_to(target).items()]
            command = f"{ottla_binary()} connector create out \"$@\" --web {api.web.address} 2>&1"
            check("ottla acl add --deny bob all topic __ottla_connect_configs" in run(["sh", "-c", command, "sh", *settings]), "a connector")
            check("Ottla:" not in ottla(broker, "acl", "list"), "Apache Kafka was given a claim")

            why = ("acl", "why", "bob", "read", "topic", "__ottla_connect_configs")
            check("runs Apache Kafka" in ottla(broker, *why), "the reason")
            grant(broker, "bob", "all topic __ottla_connect_configs --deny")
            ottla(broker, *why, status=1)
            said = run(["sh", "-c", command.replace("create", "update"), "sh", *settings])
            warnings = [line for line in said.splitlines() if "warning" in line]
            check(len(warnings) == 1 and "connection.password is stored" in warnings[0], f"the advice does not help: {said}")


@case(seconds=300, needs=("java",))
def the_controller_refuses_a_network_beside_apache_kafka() -> None:
    with Nodes(BOTH, "broker", kafka=2, kafka_version=reference.PREVIOUS, release="4.3", **AUTHORIZER) as nodes:
        (result,) = nodes[1].ask("CreateAcls", 3, creations=[NETWORK_RULE])["results"]
        check(result["errorCode"] == INVALID_REQUEST and "Node 2 runs Apache Kafka" in result["errorMessage"], result)
        check("Apache Kafka" in ottla(nodes[1], "acl", "add", "u", "read", "topic", "t", "--host", "10.0.0.0/8", status=1), "the command")


@case(seconds=300, needs=("java",))
def a_network_holds_beside_apache_kafka_4_4() -> None:
    """Also before metadata.version is raised."""
    with Nodes(BOTH, "broker", kafka=2, release="4.3", **{**AUTHORIZER, "super.users": "", "allow.everyone.if.no.acl.found": "true"}) as nodes:
        (result,) = nodes[1].ask("CreateAcls", 3, creations=[{**NETWORK_RULE, "host": "::1"}])["results"]
        check("Node 2 runs Apache Kafka" in result["errorMessage"], result)

        def errors() -> set[int]:
            return {n.ask("Metadata", 9, topics=[{"name": "t"}], allowAutoTopicCreation=False)["topics"][0]["errorCode"] for n in nodes.all}

        ottla(nodes[1], "topic", "create", "t")
        for network, error in ("10.0.0.0/8", 29), ("127.0.0.0/8", 0):
            ottla(nodes[1], "acl", "add", "ANONYMOUS", "read", "topic", "t", "--host", network)
            wait_for(lambda e=error: errors() == {e}, f"both nodes to apply {network}", TIMEOUT)
        check("ignores" not in ottla(nodes[1], "acl", "list") and not nodes[1].says("ignores the ACLs"), "a false warning")


@case(seconds=900, needs=("java",))
def kafka_connect_keeps_working_with_wildcards() -> None:
    """Until ottla takes its topics over, and again once the claims are removed."""
    jaas = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="bob" password="b";'
    own = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": jaas}
    login = {f"{client}{key}": value for key, value in own.items() for client in ("", "producer.", "consumer.", "admin.")}
    names = {"ottla.connect.group.id": "connect", **{f"ottla.connect.{k}.storage.topic": f"connect-{k}" for k in ("config", "offset", "status")},
             **{f"ottla.connect.{key}": value for key, value in STRINGS.items()}}  # fmt: skip

    with tempfile.TemporaryDirectory() as temporary, sasl.Guarded(**AUTHORIZER, **SMALL).start() as broker:
        folder = os.path.realpath(temporary)
        grant(broker, "bob", *EVERYTHING)

        def copy(word: str) -> None:
            append_lines(f"{folder}/in.txt", [word])
            wait_for(lambda: word in lines_of(f"{folder}/out.txt"), f"the line {word}", 180, 0.3)

        with Worker(folder, broker.guarded, "connect", **login) as worker:
            append_lines(f"{folder}/in.txt", ["first"])
            source(worker.ready(), "in", f"{folder}/in.txt", "lines")
            with ConnectWeb(broker.bootstrap, {**names, "ottla.connect.allowed.paths": folder}) as api:
                equal(api.expect(200, "GET", "/connectors"), ["in"], "what ottla sees")
                sink(worker, "out", "lines", f"{folder}/out.txt")
                copy("by Kafka Connect")
                check("Ottla:" not in ottla(broker, "acl", "list"), "the topics of a running worker are claimed")

                worker.stop()
                copy("by ottla")
                wait_for(lambda: "connect-out" in ottla(broker, "acl", "list"), "the claims", TIMEOUT)
                ottla(broker, "consume", "connect-config", "-e", user="bob", status=1)

        ottla(broker, "acl", "remove", "Ottla:connect-config")
        with Worker(folder, broker.guarded, "connect", **login):
            copy("by Kafka Connect again")


if __name__ == "__main__":
    main()
