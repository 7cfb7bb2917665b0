"""`ottla server --test` (docs/guides/develop/testing.md): its schema registry, and topics that outlive a node."""

import os
import signal
import socket
import sys
from unittest.mock import patch
from urllib.parse import urlsplit

from lib.broker import free_port, ottla_binary
from lib.case import ROOT, Failure, case, check, equal, main, run, wait_for
from lib.web import NodeWeb

sys.path.insert(0, os.path.join(ROOT, "packages", "python"))
os.environ["OTTLA"] = ottla_binary()
import ottla  # noqa: E402  pylint: disable=wrong-import-position


def register(registry: NodeWeb, kind: str) -> int:
    status, answer = registry.ask(f"/subjects/{kind}/versions", "POST", {"schema": f'"{kind}"'}, {"Content-Type": "application/json"})
    equal(status, 200, f"the registration of {kind} ({answer})")
    return answer["id"]


def is_listening(url: str) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", urlsplit(url).port)) == 0


@case(needs=())
def the_registry_starts_on_request_and_is_cleared() -> None:
    of_a_developer = {"OTTLA_BOOTSTRAP": f"127.0.0.1:{free_port()}", "OTTLA_CONFIG": "/nonexistent"}
    with patch.dict(os.environ, of_a_developer), ottla.Server() as kafka:
        check("console and REST" not in kafka.log(), "it runs before anybody has asked")
        registry = NodeWeb(kafka.registry())
        wait_for(lambda: "console and REST" in kafka.log(), "its line in the log")
        equal(registry.ask("/topics")[1], [], "topics")

        equal(register(registry, "string"), 1, "the first id")
        kafka.advance(30 * 24 * 3600)
        equal((register(registry, "long"), registry.ask("/schemas/ids/1")[0]), (2, 200), "after a month")

        kafka.clear()
        equal((registry.ask("/schemas/ids/1")[0], registry.ask("/subjects")[1]), (404, []), "after clear")
        equal((register(registry, "int"), kafka.registry()), (1, registry.address), "the next test's first id, and its URL")
    check(not is_listening(registry.address), "it has outlived its server")


@case(needs=())
def the_registry_says_that_it_cannot_log_in() -> None:
    settings = {"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
                "sasl.mechanism.inter.broker.protocol": "PLAIN", "listener.name.plaintext.plain.sasl.jaas.config":
                'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";'}  # fmt: skip
    with ottla.Server(settings) as single, ottla.Cluster(2, settings) as cluster:
        for kafka in (single, cluster):
            try:
                raise Failure(f"a registry at {kafka.registry()}, for {kafka.bootstrap}")
            except ottla.ServerError as error:
                check("ottla.web.listeners" in str(error), str(error))


@case(seconds=240, needs=())
def topics_and_schemas_outlive_each_node() -> None:
    with ottla.Cluster(3) as kafka:
        registry = NodeWeb(kafka.registry())
        register(registry, "string")
        run([ottla_binary(), "produce", "auto", "-b", kafka.bootstrap], stdin=b"0\n")

        for node, end, kind in ((1, kafka.kill_node, "int"), (2, kafka.stop_node, "long"), (3, kafka.kill_node, "float")):
            end(node)
            for topic in ("auto", f"created-without-{node}"):
                run([ottla_binary(), "produce", topic, "-b", kafka.bootstrap], stdin=b"%d\n" % node)
            equal(register(registry, kind), node + 1, f"the id without node {node}")
            kafka.start_node(node)
        equal(run([ottla_binary(), "consume", "auto", "--from", "start", "-e", "-b", kafka.bootstrap]).split(), list("0123"), "the records")

        kafka.clear()
        equal((registry.ask("/subjects")[1], register(registry, "bytes")), ([], 1), "after clear")
        os.kill(kafka.pid, signal.SIGKILL)
        wait_for(lambda: not is_listening(registry.address), "the registry's end", 60)


if __name__ == "__main__":
    main()
