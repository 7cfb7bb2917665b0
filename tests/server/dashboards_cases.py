"""Dashboards and alerting rules that were written for Apache Kafka and its exporters find their metrics in a cluster."""

import contextlib
import functools
import os
import re
import select
import socket
import subprocess
import tempfile
import urllib.request

from lib import sasl, wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.certificates import Authority
from lib.nodes import BOTH, Nodes
from lib.why import commit, create, fill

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


def scrape(*ports, query=""):
    """(name, labels, value) of every sample of these nodes."""
    samples = []
    for port in ports:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics{query}", timeout=30) as answer:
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
        summaries = scrape(*ports, query="?quantiles=true")
    for title, name, labels, served in asked_for():
        there = any(n == name and labels <= set(found) for n, found, _ in (summaries if "quantile" in labels else samples))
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


@case(needs=(), seconds=120)
def quantiles_fetchers_and_software():
    """The consumer's only fetch waits for 300 ms, which is in the bucket from 250 ms to a second."""
    cluster, ports = observed(BOTH, "broker", num_network_threads=1)
    with cluster as nodes, wire.Connection(nodes[1].bootstrap) as c:
        create(c, "t", -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [1, 2]}])
        nodes.in_sync(nodes[1], "t", 2)
        asked = [{"topic": "t", "partitions": [{"partitionMaxBytes": 100}]}]
        c.call("Fetch", 11, replicaId=-1, sessionEpoch=-1, maxWaitMs=300, minBytes=1, topics=asked)
        total, count = "kafka_network_requestmetrics_totaltimems", "kafka_network_requestmetrics_requestspersec"
        wait_for(lambda: values(up(ports[:1]), count, request="FetchFollower"), "a follower's fetch")
        plain, summaries = scrape(ports[0]), scrape(ports[0], query="?quantiles=true")
        times = values(summaries, total, request="FetchConsumer")
        check(len(times) == 6 and times[0] > 250, f"the consumer's quantiles: {times}")
        equal(values(summaries, total, request="FetchConsumer", quantile="0.999"), times[-1:], "the highest")
        equal(values(summaries, f"{total}_count", request="FetchConsumer"), [1], "the consumer's fetches")
        check(values(summaries, f"{total}_count", request="Fetch") > [1] and values(summaries, total, request="FetchFollower"), "the others")
        equal(values(summaries, f"{total}_bucket") + values(plain, total), [], "a histogram that is a summary, too")
        twice = [n for n, labels, _ in plain if labels.get("request") == "FetchConsumer" and not n.endswith("timems_count_total")]
        equal(twice, [count], "families that count fetches twice, which only aliases may")

        def software(**labels):
            return sum(values(scrape(ports[0]), "kafka_server_socketservermetrics_connections", **labels))

        with contextlib.ExitStack() as clients:
            for version in [1, 1, *range(2, 100)]:
                one = clients.enter_context(wire.Connection(nodes[1].bootstrap))
                one.call("ApiVersions", 3, clientSoftwareName="app", clientSoftwareVersion=str(version))
            equal(software(client_software_name="app", client_software_version="1"), 2, "connections of one version")
            check(software(client_software_name="unknown") > 30 and software() >= 100, "connections beyond the 64 names of a loop")
        wait_for(lambda: not software(client_software_name="app"), "the connections to be gone")

        def both_rates():
            wire.Connection(nodes[1].bootstrap).close()
            found = scrape(ports[0])
            return all(values(found, f"kafka_server_socketservermetrics_connection_{kind}_rate") > [0] for kind in ("creation", "close"))

        wait_for(both_rates, "the rates of connections")


def lags_elsewhere(nodes, connect):
    """A group that is 7 records behind in a partition of each broker. Returns its coordinator."""
    with connect(nodes[1].bootstrap) as c:
        create(c, "t", -1, replicationFactor=-1, assignments=[{"partitionIndex": p, "brokerIds": [p + 1]} for p in (0, 1)])
        coordinator = nodes[wait_for(lambda: max(c.call("FindCoordinator", 3, key="g")["nodeId"], 0), "a coordinator")]
    for p in (0, 1):
        with connect(nodes[p + 1].bootstrap) as c:
            fill(c, "t", 10, p)
    with connect(coordinator.bootstrap) as c:
        wait_for(lambda: not commit(c, "g", "t", {0: 3, 1: 3}), "the commit")
    return coordinator


ONE_COORDINATOR = {"offsets_topic_num_partitions": 1, "offsets_topic_replication_factor": 1}


@case(needs=(), seconds=120)
def nodes_ask_each_other_over_tls_and_sasl():
    """A coordinator asks a leader for a lag, and a broker asks a controller for its history."""
    with tempfile.TemporaryDirectory() as work:
        authority = Authority(work)
        settings = {key.replace(".", "_"): value for key, value in authority.settings(authority.sign("/CN=node")).items()}
        settings |= {
            "listener_security_protocol_map": "CONTROLLER:SASL_SSL,PLAINTEXT:SASL_SSL",
            "inter_broker_listener_name": "PLAINTEXT",
            "sasl_enabled_mechanisms": "PLAIN",
            "sasl_mechanism_inter_broker_protocol": "PLAIN",
            "sasl_mechanism_controller_protocol": "PLAIN",
            "authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super_users": "User:node",
            "ottla_history_step_ms": 100,
        }
        for listener in ("controller", "plaintext"):
            settings[f"listener_name_{listener}_plain_sasl_jaas_config"] = f'{sasl.MODULE} required username="node" password="n" user_node="n";'
        connect = functools.partial(log_in, authority.client())
        cluster, ports = observed("broker", "broker", "controller", connect=connect, **ONE_COORDINATOR, **settings)
        with cluster as nodes:
            port = ports[lags_elsewhere(nodes, connect).id - 1]
            wait_for(lambda: values(up([port]), "kafka_consumergroup_lag") == [7, 7], "both lags", seconds=60)

            def memory_of_controller():
                found = nodes[1].ask("DescribeHistory", 0, spanMs=30000, points=10, controllerId=3)
                return found and not found["errorCode"] and [s for s in found["series"] if s["name"] == "memory"]

            wait_for(memory_of_controller, "the controller's history", seconds=60)


def log_in(context, address, **more):
    return sasl.Connection(address, "PLAIN", "node", "n", context=context, **more)


@case(needs=(), seconds=120)
def health_does_not_wait_for_a_scrape():
    """Each scrape waits a second for the frozen leader, so some of them are still waiting when the check has been answered."""
    cluster, ports = observed("broker", "broker", "controller", broker_session_timeout_ms=600000, **ONE_COORDINATOR)
    with cluster as nodes, contextlib.ExitStack() as stack:
        coordinator = lags_elsewhere(nodes, wire.Connection)
        port = ports[coordinator.id - 1]
        wait_for(lambda: values(up([port]), "kafka_consumergroup_lag") == [7, 7], "both lags", seconds=60)
        nodes[3 - coordinator.id].freeze()
        samples = scrape(port)
        equal((values(samples, "kafka_consumergroup_lag"), values(samples, "ottla_group_lag_complete")), ([7], [0]), "without the leader")
        scrapers = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 30)) for _ in range(20)]
        for scraper in scrapers:
            scraper.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
        for _ in range(40):
            urllib.request.urlopen(f"http://127.0.0.1:{port}/health/ready", timeout=30).close()
        check(not all(map(has_ended, scrapers)), "the checks have waited for all scrapes")


def has_ended(connection):
    """Has all of its answer arrived?"""
    while select.select([connection], [], [], 0)[0]:
        if not connection.recv(1 << 20):
            return True
    return False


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
