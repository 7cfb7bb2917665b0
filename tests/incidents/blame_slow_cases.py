"""Incidents in which the broker that clients complain about is not the one at fault."""

import pathlib
import signal
import threading

from incidents.clients_slow_cases import await_finding, findings_of, ottla
from lib import wire
from lib.broker import free_port
from lib.case import case, check, equal, main, wait_for
from lib.incidents import TIMEOUT, again_and_again
from lib.line import Line
from lib.nodes import BOTH, Nodes
from lib.web import NodeWeb
from lib.why import create, produce


@case(needs=(), seconds=300)
def an_address_leads_to_another_broker() -> None:
    line, nodes = Line(), Nodes(BOTH, "broker")

    def lead_to(address: str) -> None:
        line.behind = int(address.rsplit(":", 1)[1])

    lead_to(nodes[2].bootstrap)
    with open(nodes[2].properties, "a", encoding="utf-8") as settings:
        print(f"advertised.listeners=PLAINTEXT://{line.address}", file=settings)

    with nodes, wire.Connection(nodes[1].bootstrap) as c:
        ottla(nodes, "topic", "create", "t", "--assignment", "2")
        lead_to(nodes[1].bootstrap)
        cause = await_finding(nodes, "WrongAddress", f"broker 2 advertises {line.address}, where broker 1 answers")
        equal(findings_of(nodes, "NodeDown") + findings_of(nodes, "PartitionOffline"), [], "what is said to be down")

        with again_and_again(lambda: produce(c, "t", [b"x"])):
            effect = await_finding(nodes, "WritesRefused", "from broker 1")
        check("from broker 2" not in effect["problem"] and cause["id"] in effect.values(), effect)

        lead_to(nodes[2].bootstrap)
        own = c.call("Metadata", 9, topics=[])["clusterId"].encode()
        line.damage = {own: own[::-1]}
        await_finding(nodes, "WrongAddress", "a broker of another cluster answers")
        check("a broker of another cluster answers" in ottla(nodes, "doctor"), "doctor does not say so")


@case(needs=(), seconds=300)
def a_leader_remembers_which_follower_it_has_waited_for() -> None:
    """Nobody looks while a write is waiting."""
    with Nodes(BOTH, "broker", broker_session_timeout_ms=60000) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        ottla(nodes, "topic", "create", "t", "--assignment", "1:2")
        nodes.in_sync(nodes[1], "t", 2)

        def pause_and_look() -> list:
            nodes[2].freeze()
            waking = threading.Timer(3, nodes[2].signal, [signal.SIGCONT])
            waking.start()
            produce(c, "t", [b"x"], acks=-1)
            waking.join()
            return findings_of(nodes, "WritesSlow")

        (found,) = wait_for(pause_and_look, "writes to count as slow", TIMEOUT)
        check("held up waiting for broker 2" in found["problem"] and found["command"] == "ottla why node 2", found)


@case(needs=(), seconds=300)
def a_producers_clock_is_ahead() -> None:
    with Nodes(BOTH) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        create(c, "t")
        with again_and_again(lambda: produce(c, "t", [b"x"], age_ms=-3 * 3600 * 1000)):
            await_finding(nodes, "WritesRefused", "3 h ahead of the broker's clock")
            check("not within" not in ottla(nodes, "why", "topic", "t"), "an event has raw timestamps")


@case(needs=(), seconds=300)
def a_deleted_subject_is_named_only_to_those_who_may_see_it() -> None:
    address, as_json = f"http://127.0.0.1:{free_port()}", {"Content-Type": "application/json"}
    topic, describe, deny = 2, 8, 2
    nodes = Nodes(BOTH, authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", allow_everyone_if_no_acl_found="true",
                  ottla_web_listeners=address, ottla_alerts_start_delay_ms=0, ottla_alerts_interval_ms=200)  # fmt: skip

    def saved_alerts() -> bytes:
        return b"".join(log.read_bytes() for log in pathlib.Path(nodes[1].data).glob("__ottla_alerts-*/*.log"))

    with nodes, wire.Connection(nodes[1].bootstrap) as c:
        web, subject = NodeWeb(address), "/subjects/secret-value"
        create(c, "secret")
        ottla(nodes, "alert", "set", "ServiceFailing", "window=10m")
        wait_for(lambda: web.ask(f"{subject}/versions", "POST", {"schema": '"string"'}, as_json)[0] == 200, "the schema", TIMEOUT)
        equal(web.ask(subject, "DELETE", None, as_json)[0], 200, "the deletion")

        with again_and_again(lambda: web.ask(f"{subject}/versions/latest")):
            await_finding(nodes, "ServiceFailing", "subject secret-value", "does not exist", "the subject was deleted")
        check("secret-value" in ottla(nodes, "why", "topic", "secret"), "the topic is not tied to its subject")

        wait_for(lambda: b"40401" in saved_alerts(), "the alert", TIMEOUT, 0.5)
        check(b"secret-value" not in saved_alerts(), "the alert names the subject")

        c.call("CreateAcls", 3, creations=[{"resourceType": topic, "resourceName": "secret", "resourcePatternType": 3, "host": "*",
                                            "principal": "User:ANONYMOUS", "operation": describe, "permissionType": deny}])  # fmt: skip
        wait_for(lambda: "secret" not in str(c.call("ScrubLogs", 0, controllerId=-1)), "the broker to hide the subject", TIMEOUT)
        found = str(await_finding(nodes, "ServiceFailing", "40401"))
        check("secret" not in found and "deleted" not in found, found)


if __name__ == "__main__":
    main()
