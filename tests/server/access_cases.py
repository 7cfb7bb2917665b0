"""The authorizer of a node: its log as JSON, what it is configured with, and a controller that does not know the rules yet."""

import json
import os
import urllib.request

from lib import sasl, wire
from lib.broker import Broker, free_port
from lib.case import case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
EVERY = {"resourceTypeFilter": 1, "resourceNameFilter": None, "patternTypeFilter": 1, "principalFilter": None, "hostFilter": None,
         "operation": 1, "permissionType": 1}  # fmt: skip
UNKNOWN_TOPIC, TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED = 3, 29, 30, 31
RIGHT = {"resourceType": 2, "resourceName": "secret", "resourcePatternType": 3, "principal": "User:alice", "host": "*",
         "operation": 8, "permissionType": 3}  # fmt: skip
IT = {**EVERY, "resourceNameFilter": "secret", "principalFilter": "User:alice"}
UNKNOWN_SERVER_ERROR = -1


def lines(path):
    if not os.path.exists(path):
        return []
    with open(path, encoding="utf-8") as f:
        return [json.loads(line) for line in f]


def reached(address):
    """A connection, or None: the listener is not there yet."""
    try:
        return wire.Connection(address)
    except ConnectionRefusedError:
        return None


@case(needs=())
def decisions_go_to_a_file():
    with Broker("ottla") as broker:
        path = os.path.join(broker.folder, "decisions")
        with open(broker.properties, "a", encoding="utf-8") as f:
            f.writelines(f"{k}={v}\n" for k, v in {**AUTHORIZER, "ottla.authorizer.log": path}.items())
        broker.start()
        with wire.Connection(broker.bootstrap) as c:
            for at in range(2):
                answer = c.call("DescribeAcls", 3, **EVERY)
                equal(answer["errorCode"], CLUSTER_AUTHORIZATION_FAILED, "error")
                wait_for(lambda: lines(path), "a line")
                line = lines(path)[-1]
                check(line.pop("time_ms") > 0, "no time")
                line.pop("client_id")
                wanted = {"allowed": False, "principal": "User:ANONYMOUS", "host": "127.0.0.1", "request": "DescribeAcls",
                          "operation": "DESCRIBE", "type": "CLUSTER", "resource": "kafka-cluster", "uses": 1, "by": "default"}  # fmt: skip
                equal(line, wanted, "line")
                os.rename(path, f"{path}.{at}")  # the next line begins a new file
        check("Denied" not in broker.log_tail(), "they are in the log, too")


@case(needs=())
def rules_name_addresses_as_java_writes_them():
    """InetAddress.getHostAddress leaves out no zeros: so do the rules of clusters that exist."""
    with Broker("ottla", extra={**AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}) as broker:
        port = free_port()
        with open(broker.properties, "a", encoding="utf-8") as f:
            places = f"PLAINTEXT://127.0.0.1:{broker.port},SIX://[::1]:{port}"
            f.write(f"listeners={places},CONTROLLER://127.0.0.1:{broker.controller_port}\nadvertised.listeners={places}\n")
            f.write("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SIX:PLAINTEXT,CONTROLLER:PLAINTEXT\n")
        broker.start()
        rule = {"resourceType": 4, "resourceName": "kafka-cluster", "resourcePatternType": 3, "principal": "User:*",
                "host": "0:0:0:0:0:0:0:1", "operation": 8, "permissionType": 3}  # fmt: skip
        with wire.Connection(broker.bootstrap) as four, wire.Connection(f"::1:{port}") as six:
            equal(four.call("CreateAcls", 3, creations=[rule])["results"][0]["errorCode"], 0, "error")
            wait_for(lambda: four.call("DescribeAcls", 3, **EVERY)["errorCode"], "the rule to count")
            equal(six.call("DescribeAcls", 3, **EVERY)["errorCode"], 0, "the error for whom it names")


@case(needs=())
def a_name_counts_as_a_whole():
    """What has no rule is open to everybody here. A name that goes on behind a NUL has none, and is another one."""
    group = {"resourceType": 32, "resourceName": "secret"}
    with Broker("ottla", extra={**AUTHORIZER, "allow.everyone.if.no.acl.found": "True "}).start() as broker:
        with wire.Connection(broker.bootstrap) as c:

            def described(name):
                asked = [{**group, "resourceName": name, "configurationKeys": ["consumer.session.timeout.ms"]}]
                result = c.call("DescribeConfigs", 4, resources=asked)["results"][0]
                return result["errorCode"] or result["configs"][0]["value"]

            change = [{**group, "configs": [{"name": "consumer.session.timeout.ms", "value": "54321", "configOperation": 0}]}]
            equal(c.call("IncrementalAlterConfigs", 1, resources=change)["responses"][0]["errorCode"], 0, "the change")
            equal(c.call("CreateAcls", 3, creations=[{**RIGHT, "resourceType": 3}])["results"][0]["errorCode"], 0, "the rule")
            wait_for(lambda: described("secret") == GROUP_AUTHORIZATION_FAILED, "the rule to count")
            equal(described("secret\0"), described("other"), "what is shown")


@case(needs=())
def rights_on_the_cluster_do_not_reach_ottlas_own_topics():
    """Alice is an application. Bob has what Confluent's registry is given, and restores `_schemas` without creating it first."""
    write, create, delete, describe = 4, 5, 6, 8
    on_cluster = {"resourceType": 4, "resourceName": "kafka-cluster", "principal": "User:*"}
    rights = [{**on_cluster, "operation": create}, {**on_cluster, "operation": delete}, {"resourceName": "*", "operation": write},
              {"resourceName": "_schemas", "principal": "User:bob", "operation": write},
              {"principal": "User:bob", "operation": describe}]  # fmt: skip
    settings = {**AUTHORIZER, "super.users": "User:ANONYMOUS", "num.partitions": 3, "auto.create.topics.enable": "true"}

    def look(c, topic):
        return c.call("Metadata", 9, topics=[{"name": topic}], allowAutoTopicCreation=True)["topics"][0]

    def created(c, topic):
        topics = [{"name": topic, "numPartitions": 1, "replicationFactor": 1}]
        return c.call("CreateTopics", 7, topics=topics, timeoutMs=20000)["topics"][0]["errorCode"]

    def deleted(c, topic):
        return c.call("DeleteTopics", 5, topicNames=[topic], timeoutMs=20000)["responses"][0]["errorCode"]

    with sasl.Guarded(**settings).start() as broker, wire.Connection(broker.bootstrap) as admin:
        equal(wire.errors_in(admin.call("CreateAcls", 3, creations=[{**RIGHT, **right} for right in rights])), {0}, "the errors")
        with sasl.Connection(broker.guarded, "PLAIN", "alice", "secret") as alice, sasl.Connection(broker.guarded, "PLAIN", "bob", "b") as bob:
            wait_for(lambda: look(bob, "secret")["errorCode"] != TOPIC_AUTHORIZATION_FAILED, "the rules to count")
            equal((created(alice, "orders"), deleted(alice, "orders")), (0, 0), "the answers about an ordinary topic")
            for topic in ("_schemas", "__ottla_alerts"):
                equal((created(alice, topic), look(alice, topic)["errorCode"]), (TOPIC_AUTHORIZATION_FAILED,) * 2, f"the answers about {topic}")
            equal(created(bob, "__ottla_alerts"), TOPIC_AUTHORIZATION_FAILED, "the answer about a topic that the registry may not write")

            equal(len(wait_for(lambda: look(bob, "_schemas")["partitions"], "_schemas")), 1, "its partitions")
            asked = [{"resourceType": 2, "resourceName": "_schemas", "configurationKeys": ["cleanup.policy"]}]
            equal(admin.call("DescribeConfigs", 4, resources=asked)["results"][0]["configs"][0]["value"], "compact", "its policy")
            equal((deleted(alice, "_schemas"), deleted(bob, "_schemas")), (TOPIC_AUTHORIZATION_FAILED,) * 2, "the answers to its deletion")
            equal((deleted(admin, "_schemas"), created(bob, "_schemas")), (0, 0), "the answers when the registry creates it itself")


@case(needs=())
def super_users_without_a_type_are_refused():
    with Broker("ottla", extra={**AUTHORIZER, "super.users": "User:a;bob"}) as broker:
        broker.format()
        try:
            broker.start_ottla()
        except RuntimeError as e:
            check("super.users" in str(e) and "User:bob" in str(e), f"said {e}")
            return
        check(False, "it has started")


@case(needs=())
def a_controller_without_a_majority_answers_super_users():
    """Its rules may be old: one that was deleted since must let nobody in."""
    for super_users, wanted in (("User:ANONYMOUS", 0), ("User:admin", UNKNOWN_SERVER_ERROR)):
        with Broker("ottla", extra={**AUTHORIZER, "super.users": super_users}) as broker:
            other = free_port()
            with open(broker.properties, "a", encoding="utf-8") as f:
                f.write(f"controller.quorum.voters=1@127.0.0.1:{broker.controller_port},2@127.0.0.1:{other}\n")
            broker.format()
            broker.start_ottla()
            with wait_for(lambda at=f"127.0.0.1:{broker.controller_port}": reached(at), "the controller's port") as c:
                equal(c.call("ApiVersions", 0)["errorCode"], 0, "ApiVersions")
                equal(c.call("DescribeAcls", 3, **EVERY)["errorCode"], wanted, super_users)


@case(seconds=60, needs=())
def a_controllers_listener_may_wait_for_the_rules():
    """One that is not in early.start.listeners answers nobody before there is a majority."""
    for alone in (True, False):
        with Broker("ottla", extra={**AUTHORIZER, "early.start.listeners": "PLAINTEXT"}) as broker:
            with open(broker.properties, "a", encoding="utf-8") as f:
                others = "" if alone else f",2@127.0.0.1:{free_port()}"
                f.write(f"controller.quorum.voters=1@127.0.0.1:{broker.controller_port}{others}\n")
            broker.format()
            broker.start_ottla()
            with wait_for(lambda at=f"127.0.0.1:{broker.controller_port}": reached(at), "the controller's port") as c:
                c.socket.settimeout(20 if alone else 2)
                try:
                    answered = c.call("ApiVersions", 0)["errorCode"] == 0
                except TimeoutError:
                    answered = False
            equal(answered, alone, "does it answer?")


@case(seconds=60, needs=())
def decisions_are_counted():
    port = free_port()
    extra = {**AUTHORIZER, "super.users": "User:ANONYMOUS", "ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}
    with Broker("ottla", extra=extra).start() as broker, wire.Connection(broker.bootstrap) as c:
        equal(c.call("CreateAcls", 3, creations=[RIGHT])["results"][0]["errorCode"], 0, "error")

        def told():
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as answer:
                lines_of = (line.rsplit(" ", 1) for line in answer.read().decode().splitlines())
                found = {name: float(value) for name, value in lines_of if name.startswith("kafka_server_plugins_")}
            return {name.partition("{")[0][21:]: value for name, value in found.items()}

        wait_for(lambda: told()["acls_total_count"] == 1, "the rule")
        now = told()
        check(now["authorization_allowed_rate_per_minute"] > 0, f"nothing is allowed: {now}")
        equal(now["authorization_denied_rate_per_minute"], 0, "what is denied")
        equal(now["authorization_request_rate_per_minute"], now["authorization_allowed_rate_per_minute"], "all")


def log_in(user, bootstrap, **more):
    return sasl.Connection(bootstrap, "PLAIN", user, user, **more)


def may(connection):
    """What the node lets alice see, who asks on a connection that is open already."""
    asked = [{"name": "secret"}]
    code = connection.call("Metadata", 9, topics=asked, allowAutoTopicCreation=False)["topics"][0]["errorCode"]
    check(code in (UNKNOWN_TOPIC, TOPIC_AUTHORIZATION_FAILED), f"error {code}")
    return code == UNKNOWN_TOPIC


def until_done(nodes, name, **fields):
    """By any node, while some are down; it may be carried out twice."""

    def answered():
        for node in nodes.all:
            answer = node.alive() and node.ask(name, 3, **fields)
            results = answer and (answer.get("results") or answer.get("filterResults"))
            if results and not results[0]["errorCode"]:
                return True
        return False

    wait_for(answered, name, 60)


@case(seconds=180, needs=())
def rights_come_and_go_while_nodes_die():
    """A node that shows a rule, or does not any more, decides by that from the next request on."""
    module = f'{sasl.MODULE} required username="admin" password="admin" user_admin="admin" user_alice="alice";'
    settings = {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
        "inter.broker.listener.name": "PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.plaintext.plain.sasl.jaas.config": module,
        **AUTHORIZER,
        "super.users": "User:admin;User:ANONYMOUS",  # controllers are among themselves
    }
    with Nodes(BOTH, BOTH, BOTH, connect=lambda at, **more: log_in("admin", at, **more), **settings) as nodes:
        for turn in range(6):
            victim = nodes[turn % 3 + 1]
            others = [n for n in nodes.all if n is not victim]
            alice = [(n, log_in("alice", n.bootstrap)) for n in others]
            victim.kill()
            if turn % 2:
                until_done(nodes, "DeleteAcls", filters=[IT])
            else:
                until_done(nodes, "CreateAcls", creations=[RIGHT])
            for node, connection in alice:
                wait_for(lambda node=node: bool(node.ask("DescribeAcls", 3, **IT)["resources"]) != bool(turn % 2), "the rule")
                equal(may(connection), not turn % 2, f"turn {turn}: what node {node.id} allows")
                connection.close()
            victim.start()
            nodes.complete()
            with log_in("alice", victim.bootstrap) as connection:
                equal(may(connection), not turn % 2, f"turn {turn}: what node {victim.id} allows after its start")


main()
