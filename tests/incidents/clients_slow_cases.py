"""Trouble of clients that no error code explains: a blocked route, a failing remote store, refusals over HTTP."""

import json
import os
from contextlib import suppress

from lib import tiering, wire
from lib.broker import free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.incidents import TIMEOUT, Finding, again_and_again
from lib.nodes import BOTH, Nodes
from lib.web import NodeWeb
from lib.why import ask_for_leaders, create, fill, produce


def ottla(nodes: Nodes, *words: str) -> str:
    return run([ottla_binary(), *words, "-b", nodes[1].bootstrap], status=None)


def findings_of(nodes: Nodes, cause: str) -> list[Finding]:
    return [f for f in json.loads(ottla(nodes, "cluster", "health", "--json")) if f["cause"] == cause]


def await_finding(nodes: Nodes, cause: str, *saying: str) -> Finding:
    (found,) = wait_for(lambda: findings_of(nodes, cause), cause, TIMEOUT, 1)
    equal([part for part in saying if part not in found["problem"]], [], f"what is missing in: {found['problem']}")
    return found


@case(needs=(), seconds=300)
def a_client_no_longer_reaches_one_broker() -> None:
    """The client behaves as it would behind a firewall. Another one has always refreshed its metadata all the time."""
    nodes = Nodes(BOTH, BOTH, BOTH)
    outside = {node.id: f"127.0.0.1:{free_port()}" for node in nodes.all}
    for node in nodes.all:
        listeners = f"PLAINTEXT://{node.bootstrap},OUTSIDE://{outside[node.id]}"
        with open(node.properties, "a", encoding="utf-8") as settings:
            print(f"listeners={listeners},CONTROLLER://{node.controller}", f"advertised.listeners={listeners}",
                  "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT", sep="\n", file=settings)  # fmt: skip

    with (nodes, wire.Connection(outside[1], "shop") as first, wire.Connection(outside[2], "shop") as second,
          wire.Connection(outside[3], "shop") as third, wire.Connection(outside[1], "eager") as eager):  # fmt: skip
        create(first, "t", -1, replicationFactor=-1, assignments=[{"partitionIndex": n - 1, "brokerIds": [n]} for n in outside])
        fill(first, "t", 1)
        third.call("ListGroups", 0)

        def node_time() -> int:
            return int(nodes[1].ask("DescribeCauses", 0)["nowMs"])

        with again_and_again(lambda: second.call("ListGroups", 0)), again_and_again(lambda: ask_for_leaders(eager, "t")):
            began = node_time()
            wait_for(lambda: node_time() > began + 17000, "the client to have worked for a while", TIMEOUT, 0.5)

            with again_and_again(lambda: ask_for_leaders(first, "t")):
                await_finding(nodes, "WrongAddress", "does not reach broker 3", "shop at", outside[3], "OUTSIDE")
                check("WrongAddress" in ottla(nodes, "why", "node", "3"), "`why node` does not tell it")
                check("WrongAddress" not in ottla(nodes, "why", "client", "eager"), "a client that only refreshes is named")

                with again_and_again(lambda: third.call("ListGroups", 0)):
                    wait_for(lambda: not findings_of(nodes, "WrongAddress"), "its end", TIMEOUT, 1)


@case(needs=(), seconds=300)
def a_failing_remote_store_is_no_disk_error() -> None:
    with tiering.tiered() as nodes, wire.Connection(nodes[1].bootstrap, seconds=TIMEOUT) as c:
        partition = tiering.Partition(nodes, local_retention_ms=1)
        partition.write(5)
        wait_for(lambda: partition.local_bases(nodes[1])[0] > 0, "records that are only in the store", TIMEOUT)
        os.rename(nodes.store, f"{nodes.store}.away")

        asked = [{"topic": "t", "partitions": [{"partitionMaxBytes": 1000}]}]
        with again_and_again(lambda: c.call("Fetch", 12, maxWaitMs=500, minBytes=1, maxBytes=1000, topics=asked)):
            await_finding(nodes, "ReadsRefused", "remote store")
            said = ottla(nodes, "why", "topic", "t")
            check("Disk error" not in said and "credentials" in said, said)


@case(needs=(), seconds=300)
def the_registry_and_the_rest_api_keep_refusing_a_client() -> None:
    address = f"http://127.0.0.1:{free_port()}"
    with Nodes(BOTH, ottla_web_listeners=address, ottla_alerts_enable="false") as nodes:
        web = NodeWeb(address)
        ottla(nodes, "topic", "create", "t")
        as_json = {"Content-Type": "application/json"}
        wait_for(lambda: web.ask("/mode", "PUT", {"mode": "READONLY"}, as_json)[0] == 200, "the mode", TIMEOUT)

        def ask() -> None:
            web.ask("/subjects/secret/versions", "POST", {"schema": '"string"'}, as_json)
            web.ask("/subjects/optional/versions")
            web.ask("/topics/t", "POST", {"records": []}, {"Content-Type": "application/vnd.kafka.json.v2+json"})

        with again_and_again(ask):
            wait_for(lambda: "the rest service has refused" in str(findings_of(nodes, "ServiceFailing")), "the REST API", TIMEOUT, 1)
            wait_for(lambda: "READONLY" in str(findings_of(nodes, "ServiceFailing")), "the registry's reason", TIMEOUT, 1)
            await_finding(nodes, "ServiceFailing", "a client at 127.0.0.1", "42205", "subject secret", "the mode was changed", "topic t")
            wait_for(lambda: nodes[1].says("42205 for the subject secret"), "the log to name the subject", TIMEOUT)


@case(needs=(), seconds=300)
def requests_are_counted_and_named_truly() -> None:
    with Nodes(BOTH) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        c.call("Fetch", 12, topics=[{"topic": "missing", "partitions": [{"partition": n} for n in range(3)]}])
        c.call("ListOffsets", 5, replicaId=-1, topics=[{"name": "missing", "partitions": [{}]}])
        symptoms = c.call("DescribeCauses", 0, wantsSymptoms=True)["symptoms"]
        equal([(s["request"], s["count"]) for s in symptoms], [("ListOffsets and other requests", 2)], "the symptoms")

        with wire.Connection(nodes[1].bootstrap) as probe, suppress(ConnectionError):
            probe.socket.sendall(b"GET /health HTTP/1.0\r\n\r\n")
            probe.socket.recv(1)
        said = ottla(nodes, "why", "client")
        check("such as HTTP" in said and "max.request.size" not in said, said)

        create(c, "keyed", configs=[{"name": "cleanup.policy", "value": "compact"}])
        with again_and_again(lambda: produce(c, "keyed", [b"x"])):
            equal(await_finding(nodes, "WritesRefused", "1 record for")["command"], "ottla why topic keyed", "the advice")
            check("$ ottla why topic keyed\n" not in ottla(nodes, "why", "topic", "keyed"), "`why` advises itself")


if __name__ == "__main__":
    main()
