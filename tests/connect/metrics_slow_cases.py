"""Kafka Connect's metrics: they have its names and labels, and the published alerts fire and end in a real Prometheus."""

import collections
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from unittest import mock

from lib import bound, conda
from lib.broker import Broker, free_port
from lib.case import Timeout, case, case_folder, check, equal, main, wait_for
from lib.connect import PLAIN_JSON, STRINGS, TIMEOUT, Connect, ConnectNode, ConnectWeb
from lib.family import children
from lib.sasl import Guarded
from lib.web import SCRAM

PROMETHEUS = "2.34.0"
ALERTS = {  # Strimzi's two, and Confluent's
    "FailedConnector": 'sum(kafka_connect_connector_status{status="failed"}) by (namespace, pod) > 0',
    "FailedTask": "sum(kafka_connect_worker_connector_failed_task_count) by (namespace, pod) > 0",
    "FailedConnectorTask": "sum(kafka_connect_connect_worker_metrics_connector_failed_task_count) > 0",
}
ODD_NAME = 'in "é" \\'
Samples = list[tuple[dict[str, str], float]]


def scrape(address: str) -> dict[str, Samples]:
    """Connect's samples, by their names without kafka_connect_."""
    found: dict[str, Samples] = collections.defaultdict(list)
    with urllib.request.urlopen(f"{address}/metrics", timeout=TIMEOUT) as answer:
        for name, labels, value in re.findall(r"^kafka_connect_(\w+)(\{.*\})? (\S+)$", answer.read().decode(), re.M):
            found[name].append(({key: json.loads(text) for key, text in re.findall(r'(\w+)=("(?:\\.|[^"\\])*")', labels)}, float(value)))
    return found


def values(name: str, *addresses: str) -> list[tuple[str | float, ...]]:
    """The labels' values and the value of each sample, from all of these processes."""
    return sorted((*labels.values(), value) for address in addresses for labels, value in scrape(address)[name])


def await_values(name: str, wanted: list[tuple[str | float, ...]], *addresses: str) -> None:
    try:
        wait_for(lambda: values(name, *addresses) == wanted, f"{name} to be {wanted}", TIMEOUT, 0.3)
    except Timeout:
        print(f"{name} is {values(name, *addresses)}")
        raise


def file_sink(folder: str, **more: str) -> dict[str, str]:
    return {"connector.class": "FileStreamSink", "file": f"{folder}/out", "topics": "t", **PLAIN_JSON, **more}


def store_foreign(connect: Connect, name: str) -> None:
    """As Kafka Connect leaves a connector whose class ottla lacks."""
    settings = {"connector.class": "com.example.QueueSource", "name": name}
    connect.produce("__ottla_connect_configs", [f"connector-{name}|{json.dumps({'properties': settings})}"], "-k", "|")


@contextlib.contextmanager
def prometheus(target: str) -> Iterator[Callable[[str], list[dict[str, dict[str, str]]]]]:
    """It scrapes the target and evaluates ALERTS. Yields a function that answers a query."""
    folder, address = pathlib.Path(case_folder()), f"127.0.0.1:{free_port()}"
    rules = {"groups": [{"name": "connect", "rules": [{"alert": name, "expr": query} for name, query in ALERTS.items()]}]}
    settings = {"global": {"scrape_interval": "2s", "evaluation_interval": "500ms"}, "rule_files": ["rules.yml"],
                "scrape_configs": [{"job_name": "connect", "static_configs": [{"targets": [target]}]}]}  # fmt: skip
    (folder / "rules.yml").write_text(json.dumps(rules), "utf-8")
    (folder / "prometheus.yml").write_text(json.dumps(settings), "utf-8")

    def ask(query: str) -> list[dict[str, dict[str, str]]]:
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{address}/api/v1/query?query={urllib.parse.quote(query)}") as answer:
            return list(json.load(answer)["data"]["result"])
        return []

    words = [f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/tsdb", f"--web.listen-address={address}", "--log.level=error"]
    with bound.popen([f"{conda.programs_of('prometheus', PROMETHEUS)}/prometheus", *words], stdin=subprocess.DEVNULL) as process:
        try:
            yield ask
        finally:
            process.kill()


@case(seconds=900, needs=())
def alerts_fire_and_end() -> None:
    target, rules = f"127.0.0.1:{free_port()}", pathlib.Path(case_folder(), "exporter.yml")
    rules.write_text("rules: []\n", "utf-8")
    agent = f"-javaagent:/jmx_prometheus_javaagent.jar={target}:{rules}"
    with mock.patch.dict(os.environ, KAFKA_OPTS=agent), ConnectNode() as node, prometheus(target) as ask:

        def await_alerts(*names: str) -> None:
            """The figures must be there as well: without them no alert fires either."""

            def are_firing() -> bool:
                firing = {row["metric"]["alertname"] for row in ask('ALERTS{alertstate="firing"}')}
                return firing == set(names) and bool(ask("kafka_connect_connector_task_status"))

            wait_for(are_firing, f"exactly {names} to fire", TIMEOUT, 0.3)

        node.produce("t", ["1"])
        node.create(ODD_NAME, file_sink(node.files))
        await_alerts()

        node.produce("t", ["no JSON"])
        await_alerts("FailedTask", "FailedConnectorTask")
        store_foreign(node, "queue")
        await_alerts("FailedTask", "FailedConnectorTask", "FailedConnector")

        node.change(ODD_NAME, {"errors.tolerance": "all"})
        await_alerts("FailedConnector")
        node.delete("queue")
        await_alerts()

        # A table of Strimzi's dashboard
        joined = "kafka_connect_task_error_total_record_failures * on(connector, task) group_left(status) kafka_connect_connector_task_status"
        row = wait_for(lambda: ask(f"{joined} == 1"), "the skipped record", TIMEOUT, 0.3)[0]["metric"]
        equal((row["connector"], row["task"], row["status"]), (ODD_NAME, "0", "running"), "its task")


@case(seconds=300, needs=())
def names_and_labels_are_kafka_connects() -> None:
    port = free_port()
    own = f"http://127.0.0.1:{port}"
    with ConnectNode({"ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}) as node:
        pathlib.Path(node.path("in")).write_text("1\n2\n3\n", "utf-8")
        node.create("in", {"connector.class": "FileStreamSource", "file": node.path("in"), "topic": "t", **STRINGS})
        node.create("out", file_sink(node.files))
        node.wait_running("out")
        equal(values("worker_connector_count", own), [(2,)], "the first scrape")
        await_values("source_task_source_record_write_total", [("in", "0", 3)], own)
        await_values("sink_task_sink_record_send_total", [("out", "0", 3)], node.address)

        served = scrape(own)
        lines = pathlib.Path(__file__).with_name("metric_names").read_text("utf-8").splitlines()
        for name, *theirs in (line.split() for line in lines if not line.startswith("#")):
            ours = {",".join(sorted(labels)) or "-" for labels, _ in served[name.removeprefix("kafka_connect_")]}
            equal(ours, set(theirs) - {"client_id,commit_id", "client_id,start_time_ms"}, f"the labels of {name}")

        node.pause("out")
        node.stop("in")
        await_values("connector_status", [("in", "stopped", 1), ("out", "paused", 1)], own)
        await_values("connector_task_status", [("out", "0", "paused", 1)], own)
        await_values("worker_connector_paused_task_count", [("in", 0), ("out", 1)], own)

        # A web process that is frozen cannot report a failure.
        (web,) = children(node.broker.process.pid)
        os.kill(web, signal.SIGSTOP)
        try:
            wait_for(lambda: not scrape(own), "the figures to vanish", TIMEOUT, 0.5)
        finally:
            os.kill(web, signal.SIGCONT)


@case(seconds=300, needs=())
def each_task_is_reported_by_one_process() -> None:
    settings = {"ottla.connect.allowed.paths": os.path.realpath(case_folder())}
    with Broker("ottla").start() as broker, ConnectWeb(broker.bootstrap, settings) as first:
        first.produce("t", ["1"])
        first.create("out", file_sink(os.path.realpath(case_folder()), **{"tasks.max": "6"}))
        store_foreign(first, "queue")
        tasks: list[tuple[str | float, ...]] = [("out", str(task), "running", 1) for task in range(6)]
        connectors: list[tuple[str | float, ...]] = [("out", "running", 1), ("queue", "failed", 1)]

        with ConnectWeb(broker.bootstrap, settings) as second:
            both = first.web.address, second.web.address
            wait_for(lambda: scrape(second.web.address), "the second process", TIMEOUT, 0.3)
            await_values("connector_task_status", tasks, *both)
            await_values("connector_status", connectors, *both)
        await_values("connector_task_status", tasks, first.web.address)

        # Without a connector that it can run, a process is in no group.
        first.delete("out")
        await_values("connector_status", connectors[1:], first.web.address)


@case(seconds=300, needs=())
def visitors_who_have_not_logged_in_learn_no_names() -> None:
    login = {"ottla.connect.client.sasl.username": "alice", "ottla.connect.client.sasl.password": "secret"}
    with Guarded().start() as broker:
        with ConnectWeb(broker.bootstrap, {"ottla.connect.allowed.paths": os.path.realpath(case_folder())}) as plain:
            plain.create("payroll", file_sink(os.path.realpath(case_folder())))

        with ConnectWeb(broker.guarded, login, SCRAM) as guarded:  # which may not use that file
            await_values("worker_connector_failed_task_count", [("hidden-1", 1)], guarded.web.address)
            check(not re.search("payroll|FileStream", str(scrape(guarded.web.address))), "a name")


if __name__ == "__main__":
    main()
