"""When nothing has happened, there are no refusals, however much ottla's own tools look at the cluster."""

import base64
import re

from lib import sasl, wire
from lib.broker import ottla_binary
from lib.case import ROOT, case, check, equal, main, run, wait_for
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


if __name__ == "__main__":
    main()
