"""When nothing has happened, there are no refusals, however much ottla's own tools look at the cluster."""

import base64
import pathlib
import re

from lib import sasl, wire
from lib.broker import free_port, ottla_binary
from lib.case import ROOT, case, check, equal, main, run, wait_for
from lib.connect import PATIENCE, STRINGS, ConnectNode
from lib.messages import write
from lib.web import AUTHORIZER, Web
from lib.why import Classic, create, fill, produce, why

COMMANDS = ("doctor", "cluster health", "alert list", "topic describe t", "group describe g", "find t --key x", "schema list", "why topic t")
NAMES = {"{topic}": "t", "{group}": "g"}
READ, ALLOW, LITERAL = 3, 3, 3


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
            for command in COMMANDS:
                run([ottla_binary(), *command.split(), "-b", broker.bootstrap], status=None)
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

    wait_for(has_copied, "the query to run", PATIENCE, 0.5)
    node.expect(200, "POST", "/api/sql", {"sql": "SELECT * FROM ottla.queries"})
    run([ottla_binary(), "sql", "DROP CONTINUOUS QUERY copier", "-b", node.bootstrap])


def use_connectors(node: ConnectNode) -> None:
    """The source has to create its topic, and the sink the one for its dead letters."""
    source, sink = pathlib.Path(node.path("in")), pathlib.Path(node.path("out"))
    source.write_bytes(b"line\n")
    node.create("in", {"connector.class": "FileStreamSource", "file": str(source), "topic": "lines", **STRINGS})
    wait_for(lambda: "lines" in str(node.expect(200, "GET", "/api/topics")), "the source's topic", PATIENCE)

    tolerant = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": "1"}
    node.create("out", {"connector.class": "FileStreamSink", "file": str(sink), "topics": "lines", **STRINGS, **tolerant})
    wait_for(lambda: sink.exists() and sink.read_bytes(), "the line to pass both connectors", PATIENCE)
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


def all_refusals(node: ConnectNode) -> list[str]:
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
def services_with_an_authorizer() -> None:
    with fresh_node(**AUTHORIZER) as node:
        node.web.create("orders")
        for use in SERVICES:
            if use is not use_sql:  # a continuous query would need a login and delegation tokens
                use(node)
        equal(all_refusals(node), [], "refusals")

        node.create("typo", {"connector.class": "FileStreamSink", "file": node.path("typo"), "topics": "ordres", **STRINGS})
        wait_for(lambda: "ordres" in str(all_refusals(node)), "a sink's missing topic to be a refusal", PATIENCE, 0.3)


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


if __name__ == "__main__":
    main()
