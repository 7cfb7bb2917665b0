"""The chart's alerts and dashboard, in a real Prometheus that scrapes three nodes as the chart's PodMonitor would."""
import contextlib
import http.client
import json
import math
import re
import time
import urllib.request
from pathlib import Path

from dashboards.prometheus import SECONDS, Server
from lib.broker import Broker, free_port
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.disks import metric
from lib.grants import ottla
from lib.nodes import BOTH, Nodes
from lib.web import Web
from programs import NAMESPACE, Json, render

MONITORED = {"monitoring": {"podMonitor": True, "rules": True, "dashboard": True, "labels": {"release": "prometheus"}}}


def scraping(ports: list[int]) -> Json:
    targets = [{"targets": [f"127.0.0.1:{port}"], "labels": {"pod": f"kafka-{i}"}} for i, port in enumerate(ports)]
    return {"global": {"scrape_interval": "1s"}, "scrape_configs": [{"job_name": f"{NAMESPACE}/kafka", "static_configs": targets}]}


@case(seconds=120, needs=())
def the_objects_fit_together() -> None:
    check(not any(name.startswith(("PodMonitor", "PrometheusRule")) for name in render({})), "the default needs the Prometheus operator")
    check(render({"monitoring": None}), "an upgrade that reuses older values fails")

    objects = render(MONITORED)
    for name in ("PodMonitor/kafka", "PodMonitor/kafka-console", "PrometheusRule/kafka", "ConfigMap/kafka-dashboard"):
        equal(objects[name]["metadata"]["labels"]["release"], "prometheus", f"the label of {name}")

    for name, owner in (("kafka", "StatefulSet"), ("kafka-console", "Deployment")):
        monitor, pod = objects[f"PodMonitor/{name}"]["spec"], objects[f"{owner}/{name}"]["spec"]["template"]
        equal(monitor["selector"]["matchLabels"], pod["metadata"]["labels"], "the monitor's selector")
        check(monitor["podMetricsEndpoints"][0]["port"] in [port["name"] for port in pod["spec"]["containers"][0]["ports"]], "no such port")

    rules = Path(case_folder(), "rules.json")
    rules.write_text(json.dumps(objects["PrometheusRule/kafka"]["spec"]), "utf-8")
    with Server({"rule_files": [str(rules)]}) as prometheus, urllib.request.urlopen(f"http://{prometheus.address}/api/v1/rules") as answer:
        check(json.load(answer)["data"]["groups"][0]["rules"], "Prometheus has loaded no rule")  # it does not start with a wrong one


@case(seconds=120, needs=())
def the_console_is_scraped_and_stays_closed() -> None:
    console = render(MONITORED)["Deployment/kafka-console"]["spec"]["template"]["spec"]["containers"][0]
    (option,) = (word for word in console["command"] if word.startswith("--metrics="))
    equal(option, f"--metrics=:{console['ports'][0]['containerPort']}", "the console's option")

    port = free_port()
    with Broker("ottla").start() as node, Web(node.bootstrap, f"--metrics=127.0.0.1:{port}"):
        check(metric(port, "ottla_web_memory_bytes") > 0, "the console's memory is not reported")
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
            connection.request("GET", "/subjects")
            equal(connection.getresponse().status, 404, "the registry on that port")


@case(seconds=600, needs=())
def panels_have_figures_and_alerts_follow_an_outage() -> None:
    objects, ports = render(MONITORED), [free_port() for _ in range(3)]
    rules = {rule["alert"]: rule["expr"] for rule in objects["PrometheusRule/kafka"]["spec"]["groups"][0]["rules"]}
    (dashboard,) = map(json.loads, objects["ConfigMap/kafka-dashboard"]["data"].values())
    listeners = tuple(f"HTTP://127.0.0.1:{port}" for port in ports)

    with Nodes(BOTH, BOTH, BOTH, ottla_http_listeners=listeners, min_insync_replicas=2) as nodes, Server(scraping(ports)) as prometheus:
        for topic, replicas in (("single", 1), ("pair", 2)):
            equal(nodes.create(nodes[1], topic, 3, replicas), 0, f"the creation of {topic}")
            nodes.in_sync(nodes[1], topic, replicas)

        def has_figure(query: str) -> bool:
            ottla(nodes[1], "produce", "pair", stdin="one\n")
            return any(map(math.isfinite, prometheus.ask(query.replace("$__rate_interval", "1m"), time.time()).values()))

        ottla(nodes[1], "produce", "pair", stdin="one\n")
        ottla(nodes[1], "consume", "pair", "-e", "-g", "readers")
        for panel in dashboard["panels"]:
            wait_for(lambda query=panel["targets"][0]["expr"]: has_figure(query), f"a figure for: {panel['title']}", SECONDS, pause=0.5)

        # The story does not cause every alert, so at least their metrics must exist.
        with urllib.request.urlopen(f"http://127.0.0.1:{ports[0]}/metrics", timeout=SECONDS) as page:
            families = set(re.findall(r"^# TYPE (\w+)", page.read().decode(), re.MULTILINE))
        equal(set(re.findall(r"\b(?:kafka|ottla)_\w+", " ".join(rules.values()))) - families, set(), "the metrics that no node has")

        def holding() -> set[str]:
            return {name.removeprefix("Ottla") for name, query in rules.items() if prometheus.ask(query, time.time())} - {"VolumeNearlyFull"}

        wait_for(lambda: not holding(), "no alert", SECONDS, pause=0.5)
        nodes[3].kill()
        of_one_broker = {"BrokerDown", "BrokersFenced", "PartitionsOffline", "PartitionsUnderMinIsr", "PartitionsUnderReplicated"}
        wait_for(lambda: holding() == of_one_broker, "the alerts for one broker", SECONDS, pause=0.5)
        for node in (nodes[2], nodes[1]):
            node.kill()
            wait_for(lambda: "NoActiveController" in holding(), f"the alert for the quorum, without node {node.id}", SECONDS, pause=0.5)


if __name__ == "__main__":
    main()
