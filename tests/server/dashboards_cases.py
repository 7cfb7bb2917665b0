"""Dashboards and alerting rules that were written for Apache Kafka and its exporters find their metrics in a cluster."""

import contextlib
import os
import re
import subprocess
import urllib.request

from lib import wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes

HERE = os.path.dirname(os.path.abspath(__file__))


def asked_for():
    """(set, name, labels, is it served) of each line of `dashboards`."""
    title = None
    with open(os.path.join(HERE, "dashboards"), encoding="utf-8") as f:
        for line in f:
            if line.startswith("["):
                title = line.strip("[]\n")
            elif line.strip() and not line.startswith("#"):
                name, *labels = line.removeprefix("- ").split(":")[0].split()
                yield title, name, set(labels), not line.startswith("-")


def scrape(*ports):
    """(name, labels, value) of every sample of these nodes."""
    samples = []
    for port in ports:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as answer:
            text = answer.read().decode()
        families = re.findall(r"^# TYPE (\S+)", text, re.M)
        equal(len(families), len(set(families)), "families, of which none may be there twice")
        for name, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", text, re.M):
            samples.append((name, dict(re.findall(r'(\w+)="((?:[^"\\]|\\.)*)"', labels)), float(value)))
    return samples


def values(samples, name, **labels):
    return sorted(v for n, found, v in samples if n == name and labels.items() <= found.items())


def observed(*roles, **settings):
    ports = [free_port() for _ in roles]
    return Nodes(*roles, ottla_http_listeners=tuple(f"HTTP://127.0.0.1:{p}" for p in ports), **settings), ports


def up(ports):
    def answers():
        try:
            return scrape(*ports)
        except OSError:
            return None

    return wait_for(answers, "the HTTP listeners")


def ottla(node, *words, stdin=None):
    return run([ottla_binary(), *words, "-b", node.bootstrap], stdin=stdin)


def write(node, topic, partition, count):
    ottla(node, "produce", topic, "-p", str(partition), stdin=b"x\n" * count)


@case(needs=(), seconds=120)
def every_name_has_a_sample():
    """Each partition has one replica, so the coordinator has to ask other brokers how far its group is behind."""
    cluster, ports = observed(BOTH, BOTH, BOTH, offsets_topic_num_partitions=1, group_initial_rebalance_delay_ms=0)
    with cluster as nodes:
        ottla(nodes[1], "topic", "create", "orders", "-p", "3", "-r", "1")
        for partition in range(3):
            write(nodes[1], "orders", partition, 10)
        ottla(nodes[1], "consume", "orders", "-g", "readers", "-e")
        for partition in range(3):
            write(nodes[1], "orders", partition, partition + 1)
        up(ports)

        def with_lags():
            found = scrape(*ports)
            timed = len(values(found, "kafka_consumergroup_group_lag_seconds", group="readers")) == 3
            left = values(found, "kafka_consumergroup_members", consumergroup="readers") == [0]
            return found if timed and left and values(found, "kafka_consumergroup_lag", consumergroup="readers") == [1, 2, 3] else None

        samples = wait_for(with_lags, "the lag in every partition, once", seconds=60)
    for title, name, labels, served in asked_for():
        there = any(n == name and labels <= set(found) for n, found, _ in samples)
        equal(there, served, f"{title}: is there a sample of {name} with the labels {sorted(labels)}")
    for name, labels, wanted in [
        ("kafka_consumergroup_lag_sum", {"topic": "orders"}, [6]),
        ("kafka_consumergroup_group_max_lag", {"group": "readers"}, [3]),
        ("kafka_consumergroup_group_offset", {"group": "readers"}, [10, 10, 10]),
        ("kafka_partition_latest_offset", {"topic": "orders"}, [11, 12, 13]),
        ("kafka_server_brokertopicmetrics_messagesinpersec", {"topic": "orders"}, [11, 12, 13]),
        ("kafka_cluster_partition_atminisr", {"topic": "orders"}, [1, 1, 1]),
        ("kafka_cluster_partition_underminisr", {"topic": "orders"}, [0, 0, 0]),
        ("kafka_controller_controllerstats_uncleanleaderelections_total", {}, [0, 0, 0]),
        ("kafka_broker_info", {"id": "2", "address": nodes[2].bootstrap}, [1]),
    ]:
        equal(values(samples, name, **labels), wanted, name)
    for name in ("totalproducerequests", "totalfetchrequests"):
        check(min(values(samples, f"kafka_server_brokertopicmetrics_{name}_total", topic="orders")) > 0, f"{name} by topic")
    for name in ("request", "response", "incoming_byte", "outgoing_byte"):
        check(max(values(samples, f"kafka_server_raftchannelmetrics_{name}_total")) > 0, f"the quorum's {name}s")


@case(needs=(), seconds=120)
def an_unclean_election_is_counted():
    cluster, ports = observed(BOTH, "broker", "broker")
    with cluster as nodes:
        wanted = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": [2, 3]}]}
        wanted["configs"] = [{"name": "unclean.leader.election.enable", "value": "true"}]
        equal(wire.errors_in(nodes[1].ask("CreateTopics", 7, topics=[wanted], timeoutMs=30000)), {0}, "the creation")
        nodes.in_sync(nodes[1], "t", 2)
        for node in (nodes[2], nodes[3]):  # the first hands over cleanly, and the second leaves no leader
            node.process.terminate()
            node.ended()
        name = "kafka_controller_controllerstats_uncleanleaderelections_total"
        equal(values(up(ports[:1]), name), [0], "clean elections")
        nodes[2].start()
        wait_for(lambda: nodes[1].partitions("t")[0]["leaderId"] == 2, "the replica that was not in sync to lead", seconds=60)
        equal(values(scrape(ports[0]), name), [1], "unclean elections")


@case(needs=())
def members_and_failures_are_counted():
    port = free_port()
    settings = {"ottla.http.listeners": f"HTTP://127.0.0.1:{port}", "offsets.topic.num.partitions": 1}
    with Broker("ottla", extra=settings) as broker, contextlib.ExitStack() as readers:
        ottla(broker.start(), "topic", "create", "orders", "-p", "1")
        write(broker, "orders", 0, 1)
        command = [ottla_binary(), "consume", "orders", "-g", "classic", "-b", broker.bootstrap]
        readers.callback(readers.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
        with wire.Connection(broker.bootstrap) as c:
            join = {"groupId": "modern", "rebalanceTimeoutMs": 60000, "subscribedTopicNames": ["orders"], "topicPartitions": []}
            for member in ("a", "b"):
                wait_for(lambda m=member: not c.call("ConsumerGroupHeartbeat", 1, memberId=m, **join)["errorCode"], "a member")
        wait_for(lambda: values(up([port]), "kafka_consumergroup_members") == [1, 2], "the members of both protocols", seconds=40)

        names = [f"kafka_server_brokertopicmetrics_failed{kind}requests_total" for kind in ("produce", "fetch")]
        before = [values(scrape(port), name, topic="orders")[0] for name in names]
        with wire.Connection(broker.bootstrap) as c:
            c.call("Produce", 9, acks=1, topicData=[{"name": "orders", "partitionData": [{"index": 0, "records": b"x" * 80}]}])
            beyond = [{"topic": "orders", "partitions": [{"fetchOffset": 99, "partitionMaxBytes": 100}]}]
            c.call("Fetch", 11, replicaId=-1, sessionEpoch=-1, topics=beyond)
        equal([values(scrape(port), name, topic="orders")[0] for name in names], [n + 1 for n in before], "failures of the topic")


@case(needs=())
def aliases_can_be_left_out():
    port = free_port()
    with Broker("ottla", extra={"ottla.http.listeners": f"HTTP://127.0.0.1:{port}", "ottla.metrics.aliases": "false"}) as broker:
        ottla(broker.start(), "topic", "create", "orders", "-p", "1")
        wait_for(lambda: values(up([port]), "kafka_topic_partition_current_offset"), "kafka_exporter's names, which stay")
        names = {name for name, _, _ in scrape(port)}
        equal([n for n in names if re.search("persec|raftmetrics|kafka_partition_", n)], [], "aliases")
        check("is not a known configuration" not in broker.log_tail(), broker.log_tail())


if __name__ == "__main__":
    main()
