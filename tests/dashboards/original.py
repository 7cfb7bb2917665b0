"""Apache Kafka's side: plays the story on Kafka, and keeps the pages of /metrics after each step. It does so once with the JMX
exporter, which gives every naming because it reads its rules again when their file changes. It does so again with Strimzi's metrics
reporter, whose classes clash with the exporter's."""

import json
import lzma
import os
import pathlib
import re
import time
import types
import urllib.request

import exporter
import story
from lib import bound, conda
from lib.broker import free_port, reference
from lib.nodes import Nodes

HERE = pathlib.Path(__file__).resolve().parent
RECORDING = HERE / "kafka-pages.json.xz"
AGENT = "jmx_prometheus_javaagent-1.0.1.jar"
REPORTER = "io.strimzi.kafka.metrics.prometheus"
SETTLE_SECONDS = 5  # for what no request shows, such as the high watermark of a follower
KEPT_REQUESTS = {"Produce", "Fetch", "FetchConsumer", "FetchFollower", "Metadata", "OffsetCommit"}  # Kafka has 70 series for each of 90


# ---- rules for the JMX exporter ----


def rule(pattern, name, kind="GAUGE", **labels):
    return {"pattern": pattern, "name": name, "type": kind, "labels": labels}


def yammer_rules(bean, attribute, name, kind="GAUGE"):
    """For the MBeans that have a `name`, and up to two more properties, which become labels."""
    for count in (2, 1, 0):
        found = rule(rf"kafka\.([\w.]+)<type=([\w-]+), name={bean}" + r", (\w+)=([^,]+)" * count + f"><>{attribute}:", name, kind)
        found["labels"] = {f"${4 + 2 * i}": f"${5 + 2 * i}" for i in range(count)}
        if "Percentile" in attribute:
            found["labels"]["quantile"] = f"0.${4 + 2 * count}"
        yield found


PLAIN = "kafka_$1_$2_$3"
ANY = r"([\w-]+)"
FETCHER = r"kafka\.server<type=(\w+), name=(\w+), clientId=([^,]+), "
SOCKETS = r"kafka\.server<type=socket-server-metrics, "
SOFTWARE = SOCKETS + r"clientSoftwareName=(.+), clientSoftwareVersion=(.+), listener=(.+), networkProcessor=(\d+)><>connections:"
LISTENER = SOCKETS + r"listener=(.+), networkProcessor=(\d+)><>"
FETCHERS = [
    rule(FETCHER + r"topic=(.+), partition=(\d+)><>Value:", "kafka_server_$1_$2", clientId="$3", topic="$4", partition="$5"),
    rule(FETCHER + r"brokerHost=(.+), brokerPort=(\d+)><>Value:", "kafka_server_$1_$2", clientId="$3", broker="$4:$5"),
]


def strimzi_rules():
    """Meters end with _total instead of PerSec, and labels keep their capitals."""
    sockets = "kafka_server_socket_server_metrics"
    rules = [
        *FETCHERS,
        rule(SOFTWARE, f"{sockets}_connections_software", clientSoftwareName="$1", clientSoftwareVersion="$2", listener="$3", networkProcessor="$4"),
        rule(LISTENER + r"([\w-]+-total):", f"{sockets}_$3", "COUNTER", listener="$1", networkProcessor="$2"),
        rule(LISTENER + ANY + ":", f"{sockets}_$3", listener="$1", networkProcessor="$2"),
        *yammer_rules(r"(\w+)Percent\w*", "(?:MeanRate|Value)", f"{PLAIN}_percent"),
        *yammer_rules(r"(\w+)PerSec\w*", "Count", f"{PLAIN}_total", "COUNTER"),
        *yammer_rules(ANY, "Value", PLAIN),
        *yammer_rules(ANY, "Count", f"{PLAIN}_count", "COUNTER"),
        *yammer_rules(ANY, r"(\d+)thPercentile", PLAIN),
        rule(r"kafka\.server<type=raft-metrics><>current-state: (.+)", "kafka_server_raftmetrics_current_state", current_state="$1") | {"value": 1},
    ]
    for kind in ("raft-metrics", "raft-channel-metrics", "broker-metadata-metrics"):
        name = f"kafka_server_{kind.replace('-', '')}_$1"
        rules.append(rule(rf"kafka\.server<type={kind}><>([\w-]+-(?:total|max)):", name, "COUNTER"))
        rules.append(rule(rf"kafka\.server<type={kind}><>{ANY}:", name))
    return {"rules": [r | {"pattern": r["pattern"].replace(r"([\w.]+)<", r"(\w+)<")} for r in rules]}  # no kafka.coordinator.group


def confluent_rules():
    """Names are those of the MBeans, and labels are in small letters. Grafana's mixin has the same names."""
    sockets = "kafka_server_socketservermetrics"
    idle = r"kafka\.server<type=KafkaRequestHandlerPool, name=RequestHandlerAvgIdlePercent><>OneMinuteRate:"
    rules = [
        *FETCHERS,
        rule(idle, "kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_oneminuterate"),
        rule(SOFTWARE, f"{sockets}_connections", client_software_name="$1", client_software_version="$2", listener="$3", network_processor="$4"),
        rule(LISTENER + r"(connection-[\w-]+):", f"{sockets}_$3", listener="$1", network_processor="$2"),
        *yammer_rules(ANY, "(?:Count|Value)", PLAIN, "UNTYPED"),
        *yammer_rules(ANY, r"(\d+)thPercentile", PLAIN, "UNTYPED"),
        rule(rf"kafka\.server<type=(Produce|Fetch|Request), client-id=(.+)><>{ANY}:", "kafka_server_$1_$3", client_id="$2"),
        rule(rf"kafka\.server<type=(raft-metrics|transaction-coordinator-metrics)><>{ANY}:", "kafka_server_$1_$2"),
    ]
    return {"rules": rules, "lowercaseOutputLabelNames": True}


RULES = {"strimzi": strimzi_rules, "confluent": confluent_rules}


# ---- the nodes ----


def jars():
    folder = os.path.join(conda.CACHE, "dashboards-jars-1")
    fetch = ["mvn", "-q", "-B", "-f", str(HERE / "pom.xml"), "dependency:copy-dependencies", "-DincludeScope=runtime"]
    conda.install_once(folder, [*fetch, f"-DoutputDirectory={folder}"])
    return folder


def write_rules(path, naming):
    """JSON is YAML. The file's time must rise, for the exporter to read it again."""
    before = os.stat(path).st_mtime if os.path.exists(path) else 0
    pathlib.Path(path).write_text(json.dumps({"lowercaseOutputName": True, "includeObjectNames": ["kafka.*:*"], **RULES[naming]()}), "utf-8")
    os.utime(path, (max(time.time(), before + 1),) * 2)


def start(node):
    options = [f"-javaagent:{jars()}/{AGENT}=127.0.0.1:{node.metrics_port}:{node.cluster.folder}/rules.yaml"] if node.has_agent else []
    port = node.port if node.is_broker else node.controller_port
    node.process = reference.start(node.folder, port, seconds=story.SECONDS, options=options, popen=bound.popen)


def kafka_nodes(has_agent):
    ports = [free_port() for _ in story.ROLES]
    reporter = {
        "metric_reporters": f"{REPORTER}.ServerKafkaMetricsReporter",
        "kafka_metrics_reporters": f"{REPORTER}.ServerYammerMetricsReporter",
        "prometheus_metrics_reporter_listener": tuple(f"http://127.0.0.1:{port}" for port in ports),
    }
    others = [str(jar) for jar in pathlib.Path(jars()).glob("*.jar") if jar.name != AGENT]
    os.environ["KAFKA_REFERENCE_MORE"] = "" if has_agent else os.pathsep.join(others)

    nodes = Nodes(*story.ROLES, **story.SETTINGS, **({} if has_agent else reporter))
    write_rules(f"{nodes.folder}/rules.yaml", "strimzi")
    for node, port in zip(nodes.all, ports, strict=True):
        node.metrics_port, node.has_agent = port, has_agent
        node.start = types.MethodType(start, node)
    nodes.complete = lambda seconds=story.SECONDS: Nodes.complete(nodes, seconds)
    return nodes


# ---- the pages ----


def page(port):
    """Kafka's own samples, without comments."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=story.SECONDS) as answer:
        lines = answer.read().decode().splitlines(keepends=True)
    return "".join(line for line in lines if line.startswith("kafka_") and set(re.findall(r'request="(\w+)"', line)) <= KEPT_REQUESTS)


def pages(nodes):
    """{naming: {instance: page}} of the nodes that run."""
    running = [node for node in nodes.all if node.alive()]
    if not running[0].has_agent:
        return {"reporter": {str(node.id): page(node.metrics_port) for node in running}}

    found = {"exporter": {"exporter": exporter.page(nodes, [node for node in running if node.is_broker])}}
    for naming in RULES:
        write_rules(f"{nodes.folder}/rules.yaml", naming)
        found[naming] = {str(node.id): page(node.metrics_port) for node in running}
    return found


def play():
    """{step: pages}"""
    found = {step: {} for step in story.STEPS}
    for has_agent in (True, False):
        with kafka_nodes(has_agent) as nodes:
            played = story.Story(nodes)
            for step in story.STEPS:
                getattr(played, step)()
                time.sleep(SETTLE_SECONDS)
                found[step] |= pages(nodes)
                print(f"Apache Kafka: {step}", flush=True)
    return found


def record(found):
    RECORDING.write_bytes(lzma.compress(json.dumps(found, sort_keys=True).encode(), preset=9))


def recorded():
    return json.loads(lzma.decompress(RECORDING.read_bytes()))
