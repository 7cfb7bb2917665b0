"""The metrics after a restart or in an outage, where tests/dashboards cannot tell: what stays closed, and what is left out."""

import json
import os
import pathlib
import time
from unittest import mock

from dashboards_cases import ONE_COORDINATOR, observed, scrape, up, values
from lib import records, wire
from lib.broker import ottla_binary
from lib.case import case, case_folder, check, equal, main, run, wait_for
from lib.nodes import BOTH
from lib.why import HOUR_MS, commit, coordinated, create, fill

TIMEOUT = 60
LATE = "kafka_server_replicamanager_partitionswithlatetransactionscount"

# The wall clock is ahead by a minute for each byte of the file MINUTES.
CLOCK = """
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *now) {
    struct stat file;
    int result = syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME && !stat(MINUTES, &file)) now->tv_sec += 60 * file.st_size;
    return result;
}
"""


def stop(node):
    node.process.terminate()
    node.ended()


def start(nodes, node):
    node.start()
    nodes.complete()


def figures(port, topic):
    samples = up([port])
    names = ["log_log_size", "log_log_numlogsegments", "log_log_logstartoffset", "log_log_logendoffset", "topic_partition_current_offset"]
    return [values(samples, f"kafka_{name}", topic=topic) for name in names]


def open_files(node, topic):
    folder, found = f"/proc/{node.process.pid}/fd", []
    for name in os.listdir(folder):
        try:
            found.append(os.readlink(f"{folder}/{name}"))
        except FileNotFoundError:
            continue
    return [path for path in found if f"/{topic}-" in path]


@case(needs=())
def idle_logs_are_measured_and_stay_closed():
    cluster, (port,) = observed(BOTH, log_initial_task_delay_ms=HOUR_MS)
    with cluster as nodes:
        with wire.Connection(nodes[1].bootstrap) as c:
            create(c, "idle", 2, configs=[{"name": "segment.ms", "value": "1"}])
            for age_ms in (3000, 2000, 1000):  # each batch begins a segment
                fill(c, "idle", 10, age_ms=age_ms)
            c.call("DeleteRecords", 1, topics=[{"name": "idle", "partitions": [{"partitionIndex": 0, "offset": 4}]}], timeoutMs=30000)
        wanted = [[0, 3 * len(records.batch([b"x"] * 10))], [0, 3], [0, 4], [0, 30], [0, 30]]
        equal(figures(port, "idle"), wanted, "before the restart")

        stop(nodes[1])
        start(nodes, nodes[1])
        equal(figures(port, "idle"), wanted, "after the restart")
        equal((open_files(nodes[1], "idle"), values(scrape(port), "ottla_metrics_missing")), ([], [0]), "open files, and missing values")

        with wire.Connection(nodes[1].bootstrap) as c:
            fill(c, "idle", 10)
        wanted = figures(port, "idle")
        equal(wanted[3:], [[0, 40], [0, 40]], "the ends after a write")
        nodes[1].kill()
        start(nodes, nodes[1])
        wait_for(lambda: figures(port, "idle") == wanted, "the same figures after a kill", TIMEOUT)


def hang_transaction(c, topic):
    batch = records.batch([b"x"] * 5, now=int(time.time() * 1000) - HOUR_MS, attributes=0x10, baseSequence=0, producerId=7, producerEpoch=0)
    data = [{"name": topic, "partitionData": [{"index": 0, "records": batch}]}]
    equal(wire.errors_in(c.call("Produce", 9, transactionalId="x", acks=-1, timeoutMs=30000, topicData=data)), {0}, "the write")


@case(needs=())
def a_hanging_transaction_shows_without_gaps():
    """A log is closed after ten idle minutes. A gap would resolve the alert."""
    minutes, library = pathlib.Path(case_folder(), "minutes"), f"{case_folder()}/clock.so"
    run(["cc", "-shared", "-fPIC", f'-DMINUTES="{minutes}"', "-o", library, "-x", "c", "-"], stdin=CLOCK.encode())
    cluster, ports = observed(
        BOTH, transaction_partition_verification_enable="false", log_initial_task_delay_ms=0, log_retention_check_interval_ms=100
    )
    with mock.patch.dict(os.environ, {"LD_PRELOAD": library}), cluster as nodes:
        with wire.Connection(nodes[1].bootstrap) as c:
            for topic in ("t", "idle"):
                create(c, topic)
                fill(c, topic, 1)
            hang_transaction(c, "t")
        check(open_files(nodes[1], "idle"), "the other log is not open")

        minutes.write_bytes(b"x" * 6)
        equal(values(up(ports), LATE), [1], "after six minutes")
        minutes.write_bytes(b"x" * 12)
        wait_for(lambda: not open_files(nodes[1], "idle"), "the other log to be closed", TIMEOUT)
        equal(values(scrape(*ports), LATE), [1], "after twelve minutes")


@case(needs=())
def a_hanging_transaction_shows_after_a_restart():
    cluster, ports = observed(BOTH, transaction_partition_verification_enable="false")
    with cluster as nodes:
        with wire.Connection(nodes[1].bootstrap) as c:
            create(c, "t")
            fill(c, "t", 1)
            equal(values(up(ports), LATE), [0], "without transactions")
            hang_transaction(c, "t")

        stop(nodes[1])
        start(nodes, nodes[1])
        equal(wait_for(lambda: values(up(ports), LATE), "a count", TIMEOUT), [1], "the first count")
        equal(values(scrape(*ports), "kafka_cluster_partition_laststableoffsetlag", topic="t"), [5], "the offsets that it holds back")


@case(needs=())
def a_replica_that_is_behind_does_not_shrink_a_lag():
    """The coordinator has the only running replica, which lacks the last records and so may not lead."""
    cluster, ports = observed("broker", "broker", "controller", **ONE_COORDINATOR)
    with cluster as nodes:
        with wire.Connection(nodes[2].bootstrap) as c:
            for topic, replicas in (("__consumer_offsets", [1]), ("t", [2, 1])):
                create(c, topic, -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": replicas}])
            with wire.Connection(nodes[1].bootstrap) as coordinator:
                wait_for(lambda: not commit(coordinator, "g", "t", {0: 0}), "the commit")
            stop(nodes[1])
            fill(c, "t", 10)
        stop(nodes[2])
        start(nodes, nodes[1])

        wait_for(lambda: values(up(ports[:1]), "kafka_consumergroup_current_offset"), "the group to be loaded", TIMEOUT)
        samples = scrape(ports[0])
        equal((values(samples, "kafka_consumergroup_lag"), values(samples, "ottla_group_lag_complete")), ([], [0]), "without a leader")

        stop(nodes[1])
        equal(values(scrape(ports[2]), "kafka_topic_partition_in_sync_replica", topic="t"), [0], "from the controller, without any broker")


@case(needs=())
def a_job_without_the_controllers_has_the_clusters_counts():
    def counts(port, query=""):
        samples = scrape(port, query=query)
        return [values(samples, f"kafka_controller_kafkacontroller_{name}count") for name in ("offlinepartitions", "fencedbroker")]

    cluster, ports = observed("broker", "broker", "controller")
    with cluster as nodes:
        with wire.Connection(nodes[2].bootstrap) as c:
            create(c, "t", -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [2]}])
        up(ports)
        stop(nodes[2])

        wait_for(lambda: counts(ports[0]) == counts(ports[2]) == [[1], [1]], "the counts of the broker and the controller", TIMEOUT)
        equal([counts(port, "?repeats=false") for port in (ports[0], ports[2])], [[[], []], [[1], [1]]], "as in Apache Kafka")


@case(needs=())
def a_parameter_is_understood_or_named_in_the_log():
    cluster, (port,) = observed(BOTH)
    with cluster as nodes:
        up([port])
        equal(values(scrape(port, query="?exporters=False"), "kafka_brokers"), [], "with a capital")
        equal(values(scrape(port, query="?exporters=no"), "kafka_brokers"), [1], "with another word")
        wait_for(lambda: nodes[1].says("parameter 'exporters' is ignored"), "a warning")


@case(needs=())
def doctor_names_an_exporter_that_counts_twice():
    def advice():
        report = json.loads(run([ottla_binary(), "doctor", "--json", "-b", nodes[1].bootstrap], status=None))
        return [finding for finding in report["findings"] if finding["cause"] == "ExporterDuplicated"]

    cluster, (port,) = observed(BOTH, **ONE_COORDINATOR)
    with cluster as nodes, wire.Connection(nodes[1].bootstrap, client_id="kafka_exporter") as c:
        create(c, "t")
        coordinated(c, "g")
        equal(commit(c, "g", "t", {0: 0}), set(), "the commit")
        c.call("ListGroups", 0)

        wait_for(lambda: nodes[1].says("metrics and health on"), "the HTTP listener")
        names = {name for name, _, _ in scrape(port, query="?exporters=false")}
        equal([name for name in names if name.startswith(("kafka_topic_", "kafka_consumergroup_", "kafka_broker", "kafka_partition_"))], [], "names")
        check("ottla_group_lag_records" in names, "ottla's own lag is missing")
        equal(advice(), [], "while the node leaves those names out")

        equal(values(scrape(port), "kafka_consumergroup_lag"), [0], "the lag")
        check(len(advice()) == 1 and "127.0.0.1" in str(advice()), f"the advice: {advice()}")
        check(nodes[1].says("dashboards count lag twice"), "the node has not warned")


@case(needs=())
def a_throttled_client_shows_by_kafkas_names():
    cluster, ports = observed(BOTH)
    with cluster as nodes, wire.Connection(nodes[1].bootstrap) as admin:
        create(admin, "t")
        entry = {"entity": [{"entityType": "client-id", "entityName": "hasty"}], "ops": [{"key": "producer_byte_rate", "value": 100.0}]}
        equal(wire.errors_in(admin.call("AlterClientQuotas", 1, entries=[entry])), {0}, "the quota")

        def delay():
            with wire.Connection(nodes[1].bootstrap, client_id="hasty") as c:
                fill(c, "t", 500)
            return max(values(up(ports), "kafka_server_produce_throttle_time", client_id="hasty"), default=0)

        wait_for(delay, "a delay")
        samples = scrape(*ports)
        sent = len(records.batch([b"x"] * 500))
        check(values(samples, "kafka_server_socket_server_metrics_incoming_byte_total", listener="PLAINTEXT") > [sent], "the listener's bytes")
        equal(values(samples, "kafka_server_fetch_throttle_time"), [], "delays of fetches")


if __name__ == "__main__":
    main()
