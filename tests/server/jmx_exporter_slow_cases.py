"""A node whose environment still has the -javaagent of Prometheus' JMX exporter serves its metrics on the exporter's port."""

import contextlib
import os
import pathlib
import socket
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any
from unittest import mock

from lib import wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, case_folder, check, equal, main, run, wait_for
from lib.web import Web

JAR = "/opt/agents/jmx_prometheus_javaagent-1.0.1.jar"
RULES = "# httpServer: none\nssl: false\nrules:\n- pattern: '(.+)-authentication-total'\n"


def agent(address: object, rules: str | None = RULES, jar: str = JAR) -> str:
    """rules None: the file is missing."""
    path = pathlib.Path(case_folder(), f"rules-{free_port()}.yml")
    if rules is not None:
        path.write_text(rules, "utf-8")
    return f"-javaagent:{jar}={address}:{path}"


@contextlib.contextmanager
def node(extra: dict[str, Any] | None = None, **environment: str) -> Iterator[Broker]:
    with mock.patch.dict(os.environ, environment), Broker("ottla", extra=extra) as broker:
        yield broker.start()


def get(port: int, path: str = "/metrics", host: str = "127.0.0.1") -> tuple[int, str]:
    """The status is 0 if nothing listens there."""
    try:
        with urllib.request.urlopen(f"http://{host}:{port}{path}", timeout=30) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as e:
        return e.code, ""
    except urllib.error.URLError:
        return 0, ""


@case(needs=())
def the_port_has_the_metrics_and_nothing_else() -> None:
    port = free_port()
    with node(KAFKA_OPTS=f"-Xmx1g {agent(port)}") as broker, wire.Connection(broker.bootstrap) as client:
        client.call("Metadata", 9, topics=[])
        page = wait_for(lambda: 'request="Metadata"' in (text := get(port)[1]) and text, "the request to be counted")
        check('quantile="0.99"' in page and "_bucket{request=" not in page, "request times do not have the exporter's form")
        check('quantile="0.99"' not in get(port, "/metrics?quantiles=false")[1], "the histograms")
        equal(["\nkafka_brokers " in text for text in (page, get(port, "/metrics?exporters=true")[1])], [False, True], "kafka_exporter's names")

        equal(get(port, "/", "127.0.0.2")[0], 200, "another address of the machine, and the path of old exporters")
        equal({get(port, path)[0] for path in ("/health/ready", "/health/live", "/cluster-id")}, {404}, "other paths")

        # Commands and a node for a test leave the port alone.
        equal(run([ottla_binary(), "topic", "list", "-b", broker.bootstrap]).strip(), "", "what a command prints")
        check("javaagent" not in run([ottla_binary(), "server", "--test"], stdin=b""), "a node for a test has tried the port")


@case(needs=())
def each_variable_counts_and_a_host_is_kept() -> None:
    for variable, jar in (("EXTRA_ARGS", "/jmx-exporter.jar"), ("KAFKA_JMX_OPTS", "/opt/jmx_exporter/agent.jar"), ("JAVA_TOOL_OPTIONS", JAR)):
        port = free_port()
        with node(None, **{variable: agent(f"127.0.0.1:{port}", jar=jar)}):
            equal((get(port)[0], get(port, host="127.0.0.2")[0]), (200, 0), f"{variable}: the host, and another address")


@case(needs=())
def a_port_that_was_protected_stays_closed() -> None:
    files = ("httpServer:\n  ssl:\n    keyStore:\n      filename: a.jks\n", None,
             '{"rules": [], "httpServer": {"authentication": {"basic": {"username": "u", "password": "hunter2"}}}}')  # fmt: skip
    ports = [free_port() for _ in files]
    with node(KAFKA_OPTS=" ".join(agent(f"127.0.0.1:{port}", rules) for port, rules in zip(ports, files))) as broker:
        for port in ports:
            check("hunter2" not in broker.wait_for_log(f"port {port} stays closed"), "a password in the log")
            equal(get(port)[0], 0, "the status")


@case(needs=())
def the_node_starts_whatever_the_agents_are() -> None:
    others = "-javaagent:/otel.jar=token=hunter2 -agentlib:jdwp=transport=dt_socket -agentpath:/yourkit.so"
    with socket.create_server(("127.0.0.1", 0)) as taken:
        options = f"{others} -javaagent:{JAR}=only-a-file.yml {agent(f'127.0.0.1:{taken.getsockname()[1]}')}"
        with node(KAFKA_OPTS=options) as broker:
            log = broker.wait_for_log("this node serves no metrics there")
            for option in ("-javaagent:/otel.jar", "-agentlib:jdwp", "-agentpath:/yourkit.so", f"-javaagent:{JAR}"):
                check(f"{option} in KAFKA_OPTS is ignored" in log, f"no warning of {option}: {log}")
            check("hunter2" not in log, "an agent's arguments in the log")

            path = pathlib.Path(case_folder(), "web.log")
            with path.open("w", encoding="utf-8") as web_log, Web(broker.bootstrap, log=web_log):
                check("only a node opens that port" in path.read_text("utf-8"), "`ottla web` drops the exporter in silence")


@case(needs=())
def ports_that_are_configured_keep_their_purpose() -> None:
    own, web, exporters = free_port(), free_port(), free_port()
    listeners = {"ottla.http.listeners": f"HTTP://127.0.0.1:{own}", "ottla.web.listeners": f"HTTP://127.0.0.1:{web}"}
    with node(listeners, KAFKA_OPTS=" ".join(agent(f"127.0.0.1:{port}") for port in (own, web, exporters))):
        equal(get(own, "/health/live")[0], 200, "health")
        wait_for(lambda: get(web, "/subjects")[0] == 200, "the web process")
        equal(get(exporters)[0], 200, "the exporter's port beside them")


if __name__ == "__main__":
    main()
