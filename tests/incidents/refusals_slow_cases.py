"""When nothing has happened, there are no refusals, however much ottla's own tools look at the cluster."""

import base64
import pathlib
import re
import sys
import urllib.request

from lib import sasl, wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import ROOT, case, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, STRINGS, ConnectNode
from lib.grants import basic_of, grant
from lib.messages import write
from lib.nodes import Nodes
from lib.web import AUTHORIZER, SCRAM, Web, allow
from lib.why import Classic, Modern, create, fill, produce, why

sys.path.insert(0, f"{ROOT}/tests/copies")
from link_cli import command, new_target, states  # noqa: E402  pylint: disable=wrong-import-position

COMMANDS = ("doctor", "cluster health", "alert list", "topic describe t", "group describe g", "find t --key x", "schema list", "why topic t")
NAMES = {"{topic}": "t", "{group}": "g"}
READ, ALLOW, LITERAL = 3, 3, 3
PROBE_TAG = b"\x01\x90\x4e\x00"  # the tagged fields of a header: one, number 10000, empty


def console_views() -> list[str]:
    with open(f"{ROOT}/src/services/console/routes.h", encoding="utf-8") as routes:
        paths = re.findall(r'GET, "(.*?)"', routes.read())
    return [re.sub("{.*?}", lambda name: NAMES.get(name[0], "1"), path) for path in paths] + ["/subjects", "/connectors"]


@case(needs=(), seconds=180)
def only_what_clients_did() -> None:
    settings = {**AUTHORIZER, "offsets.topic.num.partitions": 1}
    with sasl.Guarded(**settings).start() as broker, wire.Connection(broker.bootstrap, client_id="setup") as c:

        def refusals(*words: str) -> set[tuple[str, str]]:
            return {(e["client"], e["request"]) for e in why(broker, "client", *words)["events"] if e["client"] != "setup"}

        reads = {"resourcePatternType": LITERAL, "principal": "User:alice", "host": "*", "operation": READ, "permissionType": ALLOW}
        c.call("CreateAcls", 3, creations=[{"resourceType": kind, "resourceName": name, **reads} for kind, name in ((2, "t"), (3, "g"))])
        create(c, "t")
        fill(c, "t", 3)
        Classic(broker, "g", "t", "setup").join().commit({0: 1})

        with Web(broker.bootstrap) as admins, Web(broker.guarded, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN") as hers:
            hers.login = "Basic " + base64.b64encode(b"alice:secret").decode()
            for path in console_views():
                admins.ask(path)
                hers.ask(path)
            for words in COMMANDS:
                run([ottla_binary(), *words.split(), "-b", broker.bootstrap], status=None)
            wait_for(lambda: ("ottla-alerts", "Metadata") in refusals("--probes"), "the alerts to look for their topic")

            equal(refusals(), set(), "refusals when nothing has happened")
            check(("ottla-web", "DescribeLogDirs") in refusals("alice", "--probes"), "a denied view has left no trace")

            # A change in the console, and a program that uses the REST API.
            hers.ask("/api/groups/g", "DELETE")
            hers.v3("acls")
            equal(refusals(), {("ottla-web@127.0.0.1", "DeleteGroups"), ("ottla-web", "DescribeAcls")}, "what she has tried herself")

        with sasl.Connection(broker.guarded, "PLAIN", "bob", "b", client_id="ottla-web") as bob:
            produce(bob, "t", [b"x"])
            bob.call("DescribeLogDirs", 4, topics=None)
        equal(refusals("bob"), {("ottla-web", "Produce"), ("ottla-web", "DescribeLogDirs")}, "a client with the console's id")


def use_registry(node: ConnectNode) -> None:
    node.expect(200, "POST", "/subjects/stock-value/versions", {"schema": '"string"'})
    node.expect(200, "PUT", "/config/stock-value", {"compatibility": "NONE"})


def use_sql(node: ConnectNode) -> None:
    node.web.create("copies")
    for statement in ("SELECT * FROM ottla.queries", "SELECT count(*) FROM orders", "INSERT INTO orders (_value) VALUES ('x')",
                      "CREATE CONTINUOUS QUERY copier AS INSERT INTO copies (_value) SELECT _value FROM orders"):  # fmt: skip
        run([ottla_binary(), "sql", statement, "-b", node.bootstrap])

    def has_copied() -> list:
        node.produce("orders", ["y"])
        return node.records("copies")

    wait_for(has_copied, "the query to run", TIMEOUT, 0.5)
    node.expect(200, "POST", "/api/sql", {"sql": "SELECT * FROM ottla.queries"})
    run([ottla_binary(), "sql", "DROP CONTINUOUS QUERY copier", "-b", node.bootstrap])


def use_connectors(node: ConnectNode) -> None:
    """The source has to create its topic, and the sink the one for its dead letters."""
    source, sink = pathlib.Path(node.path("in")), pathlib.Path(node.path("out"))
    source.write_bytes(b"line\n")
    node.create("in", {"connector.class": "FileStreamSource", "file": str(source), "topic": "lines", **STRINGS})
    wait_for(lambda: "lines" in str(node.expect(200, "GET", "/api/topics")), "the source's topic", TIMEOUT)

    tolerant = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": "1"}
    node.create("out", {"connector.class": "FileStreamSink", "file": str(sink), "topics": "lines", **STRINGS, **tolerant})
    wait_for(lambda: sink.exists() and sink.read_bytes(), "the line to pass both connectors", TIMEOUT)
    node.offsets("out")
    node.delete("in")


def use_replay(node: ConnectNode) -> None:
    node.web.create("dlq")
    write(node, "dlq", [(b"k", b"v", [("ottla.dlq.topic", b"orders")])])
    answers = [node.expect(200, "POST", "/api/topics/dlq/replay", {"execute": True, "topics": ["orders"]}) for _ in range(2)]
    equal([answer["replayed"] for answer in answers], [0, 1], "two replays")


def use_forms(node: ConnectNode) -> None:
    for path, body in {"/api/users": {"user": "carol", "password": "a long password"},
                       "/api/alerts/silences": {"rule": "NodeDown", "duration": "1h"}}.items():  # fmt: skip
        equal(node.ask("POST", path, body)[0] // 100, 2, path)


def use_backup(node: ConnectNode) -> None:
    run([ottla_binary(), "backup", "create", "--to", node.path("backup"), "-b", node.bootstrap])


SERVICES = (use_registry, use_sql, use_connectors, use_replay, use_forms, use_backup)


def fresh_node(**settings: str) -> ConnectNode:
    return ConnectNode({"ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{free_port()}", **settings})


def all_refusals(node: ConnectNode | Broker) -> list[str]:
    return [event["text"] for event in why(node, "client")["events"]]


@case(needs=(), seconds=300)
def first_use_of_each_service() -> None:
    """Each has a fresh cluster, so that it finds none of the internal topics."""
    found = {}
    for use in SERVICES:
        with fresh_node() as node:
            node.web.create("orders")
            use(node)
            found[use.__name__] = all_refusals(node)
    check(not any(found.values()), f"refusals: {found}")


@case(needs=(), seconds=300)
def copies_of_a_cluster_without_an_authorizer() -> None:
    """They look for ACLs, share groups and the topics of services, and go on without them."""
    with fresh_node() as source, new_target().start() as restored, new_target().start() as standby:
        source.web.create("orders")
        source.produce("orders", ["x"])
        Classic(source.broker, "readers", "orders", "setup").join().commit({0: 1})

        command(source, "backup", "create", "--to", source.path("backup"))
        command(restored, "backup", "restore", "--from", source.path("backup"))
        command(standby, "link", "create", "dr", "--from", source.bootstrap)
        wait_for(lambda: states(standby) == {"orders": "following"}, "the mirror", TIMEOUT)
        command(standby, "link", "promote", "dr")
        equal([all_refusals(node) for node in (source, restored, standby)], [[], [], []], "refusals")


@case(needs=(), seconds=300)
def services_with_an_authorizer() -> None:
    with fresh_node(**AUTHORIZER) as node:
        node.web.create("orders")
        for use in SERVICES:
            if use is not use_sql:  # a continuous query would need a login and delegation tokens
                use(node)
        equal(all_refusals(node), [], "refusals")

        node.create("typo", {"connector.class": "FileStreamSink", "file": node.path("typo"), "topics": "ordres", **STRINGS})
        wait_for(lambda: "ordres" in str(all_refusals(node)), "a sink's missing topic to be a refusal", TIMEOUT, 0.3)


@case(needs=("browser",), seconds=400)
def every_screen() -> None:
    with fresh_node() as node:
        node.web.create("orders")
        Classic(node.broker, "readers", "orders", "setup").join().commit({0: 0})
        node.web.browse("screens", "tour")
        equal(all_refusals(node), [], "refusals in a fresh cluster")

        for use in SERVICES:
            use(node)
        node.web.browse("screens", "tour", "schemas/stock-value", "connectors/out", "topics/dlq/messages")
        equal(all_refusals(node), [], "refusals once the services are in use")


def denials(broker: sasl.Guarded, marker: str) -> set[tuple[str, str]]:
    """What bob was denied, apart from the cluster. Last he asks for the topic `marker`, with the console's client id and its tag for probes."""
    with sasl.Connection(broker.guarded, "PLAIN", "bob", "b") as bob:
        api = wire.api_named("Metadata")
        header = wire.request_header(api.key, 9, 1, "ottla-web", True)[:-1] + PROBE_TAG
        bob.send_raw(wire.frame(header + wire.encode(api.request, 9, {"topics": [{"name": marker}]})))
        bob.receive_raw()
    return set(re.findall(r"User:bob is Denied .* resource = (?!Cluster)\w+:LITERAL:(\S+) for request = (\w+)", broker.wait_for_log(marker)))


def furnish_for_bob(broker: sasl.Guarded, admins: Web) -> None:
    """He may read one topic and its group. Another topic has a schema, a silence and offsets in that group."""
    for topic in ("orders", "secret"):
        admins.create(topic)
        Classic(broker, f"{topic}-only", topic, "setup").join().commit({0: 0})
        run([ottla_binary(), "group", "reset", "readers", "--topic", topic, "--to", "earliest", "--execute", "-b", broker.bootstrap])
        run([ottla_binary(), "alert", "silence", "all", "--topic", topic, "--group", f"{topic}-only", "-b", broker.bootstrap])
    for topic in ("orders", "secret", *(f"secret-{i}" for i in range(40))):  # a long list is checked in another way
        status, _ = admins.ask(f"/subjects/{topic}-value/versions", "POST", {"schema": '"string"'}, {"Content-Type": "application/json"})
        equal(status, 200, "a schema")
    for rule in (allow("User:bob", "READ", "orders"), {**allow("User:bob", "READ", "readers"), "resource_type": "GROUP"}):
        equal(admins.v3("acls", "POST", rule)[0], 201, "a grant")


@case(needs=("browser",), seconds=400)
def a_user_is_denied_only_the_topics_that_they_name() -> None:
    metrics = f"127.0.0.1:{free_port()}"
    settings = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:alice", "offsets.topic.num.partitions": 1}
    settings["ottla.http.listeners"] = f"HTTP://{metrics}"
    own_login = ("-X", "ottla.alerts.client.sasl.username=alice", "-X", "ottla.alerts.client.sasl.password=secret")

    def denied_rate() -> float:
        with urllib.request.urlopen(f"http://{metrics}/metrics", timeout=30) as answer:
            return float(re.search(r"^\w+authorization_denied_rate\S+ (.*)", answer.read().decode(), re.M)[1])

    with sasl.Guarded(**settings).start() as broker, Web(broker.bootstrap) as admins:
        furnish_for_bob(broker, admins)
        with sasl.Connection(broker.guarded, "PLAIN", "bob", "b") as bob:
            wait_for(lambda: bob.call("Metadata", 9, topics=None)["topics"], "his topic")
        equal(denied_rate(), 0, "the metric after a list was filtered")
        named = {("__ottla_first", "Metadata")}
        equal(denials(broker, "__ottla_first"), named, "the denials of a client that poses as the console")
        check(denied_rate() > 0, "the metric lacks that denial")

        for login in ((), own_login):
            with Web(broker.guarded, *SCRAM, *login) as web:
                web.login = "Basic " + base64.b64encode(b"bob:b").decode()
                for path in console_views():
                    web.ask(re.sub(r"/g\b", "/readers", re.sub(r"/t\b", "/orders", path)))
                if login:
                    web.browse("screens", "tourOfBob")
                    equal(web.ask("/subjects")[1], ["orders-value"], "his subjects")
                equal(web.ask("/api/topics/typed/partitions")[0], 403, "a topic that he names in the console")

        named.add(("orders", "DescribeConfigs"))  # he has opened its tab Configuration
        named |= {("typed", "Metadata"), ("__ottla_last", "Metadata")}
        equal(denials(broker, "__ottla_last"), named, "the denials after every screen")
        told = str([why(broker, "client", "bob", *words)["events"] for words in ((), ("--probes",))]) + str(admins.ask("/api/audit?q=bob")[1])
        check("typed" in told and not re.search("secret|_schemas|__ottla_(alerts|queries)", told), f"his refusals and audit log: {told}")


@case(needs=("browser",), seconds=400)
def the_cluster_is_denied_only_to_a_request_that_fails() -> None:
    settings = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:alice", "offsets.topic.num.partitions": 1}
    own_login = ("-X", "ottla.alerts.client.sasl.username=alice", "-X", "ottla.alerts.client.sasl.password=secret")
    refused = {"/api/quorum": "DescribeQuorum", "/api/nodes/1/logs": "DescribeLogDirs", "/api/moves": "ListPartitionReassignments",
               "/api/users": "DescribeUserScramCredentials", "/api/quotas": "DescribeClientQuotas", "/api/audit": "DescribeAudit",
               "/api/clients": "DescribeClients", "/connectors": "DescribeCluster"}  # fmt: skip

    def denied_on_cluster(marker: str) -> set[str]:
        denials(broker, marker)
        return set(re.findall(r"is Denied .* resource = Cluster\S+ for request = (\w+)", broker.wait_for_log(marker)))

    with sasl.Guarded(**settings).start() as broker, Web(broker.bootstrap) as admins, Web(broker.guarded, *SCRAM, *own_login) as web:
        furnish_for_bob(broker, admins)
        grant(broker, "carol", "describe cluster", "describe topic *", "describe group *")
        for user, left_out in ("carol", {"/api/quotas"}), ("bob", set(refused)):
            web.login = basic_of(user)
            for path in sorted(set(console_views()) - left_out):
                web.ask(re.sub(r"/g\b", "/readers", re.sub(r"/t\b", "/orders", path)))
        web.browse("screens", "strollOfBob")
        equal(denied_on_cluster("after-pages"), set(), "the denials after pages that have worked")

        equal({web.ask(path)[0] for path in refused}, {403}, "the statuses")
        equal(denied_on_cluster("after-refusals"), set(refused.values()), "the denials of what he has asked for")


@case(needs=(), seconds=300)
def a_user_without_rights_still_sees_that_no_controller_answers() -> None:
    nodes = Nodes("controller", "broker", users=["SCRAM-SHA-256=[name=bob,password=b]"], **AUTHORIZER, super_users="User:ANONYMOUS")
    guarded = f"127.0.0.1:{free_port()}"
    listeners = f"PLAINTEXT://{nodes[2].bootstrap},GUARDED://{guarded}"
    with open(nodes[2].properties, "a", encoding="utf-8") as file:
        file.write(f"listeners={listeners}\nadvertised.listeners={listeners}\nsasl.enabled.mechanisms=SCRAM-SHA-256\n")
        file.write("listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,GUARDED:SASL_PLAINTEXT\n")

    with nodes, Web(guarded, *SCRAM) as web:
        web.login = basic_of("bob")
        wait_for(lambda: web.ask("/api/overview")[1].get("stale") is False, "a fresh overview", TIMEOUT)
        nodes[1].kill()
        wait_for(lambda: web.ask("/api/overview")[1].get("stale"), "a stale overview", TIMEOUT)


@case(needs=(), seconds=300)
def a_denial_that_fails_the_work_is_logged() -> None:
    """Also if the user has not named the resource."""
    settings = {**AUTHORIZER, "super.users": "User:ANONYMOUS", "offsets.topic.num.partitions": 1}
    with sasl.Guarded(**settings).start() as broker, Web(broker.bootstrap) as admins:
        equal(admins.v3("acls", "POST", {**allow("User:bob", "READ", "readers"), "resource_type": "GROUP"})[0], 201, "a grant")
        admins.create("secret")
        wait_for(Modern(broker, "readers", "secret", "member").beat, "an assignment", TIMEOUT)

        with sasl.Connection(broker.guarded, "PLAIN", "bob", "b") as bob:
            bob.call("ConsumerGroupDescribe", 0, groupIds=["readers"])
            bob.call("InitProducerId", 1, transactionalId=None, transactionTimeoutMs=1000)

        def as_bob(*words: str, status: int | None = 1) -> None:
            run(["env", "OTTLA_PASSWORD=b", ottla_binary(), *words, "-b", broker.guarded, *SCRAM, "--login", "bob"], status=status)

        as_bob("schema", "list")
        as_bob("sql", "create view v as select 1 as a")
        as_bob("sql", "drop continuous query q")
        as_bob("doctor", "--bundle", f"{broker.folder}/bundle.json", status=None)

        topics = {(name, "Metadata") for name in ("_schemas", "__ottla_catalog", "__ottla_queries", "the-end")}
        equal(denials(broker, "the-end"), topics | {("secret", "ConsumerGroupDescribe")}, "the denials on topics")
        on_cluster = set(re.findall(r"User:bob is Denied .* resource = Cluster\S+ for request = (\w+)", broker.wait_for_log("the-end")))
        check({"InitProducerId", "DescribeHistory"} <= on_cluster, f"the denials on the cluster: {on_cluster}")

        own_login = ("-X", "ottla.connect.client.sasl.username=bob", "-X", "ottla.connect.client.sasl.password=b")
        with Web(broker.guarded, *SCRAM, *own_login) as web:
            web.login = "Basic " + base64.b64encode(b"bob:b").decode()
            web.ask("/connectors")
            broker.wait_for_log("resource = Topic:LITERAL:__ottla_connect")


if __name__ == "__main__":
    main()
