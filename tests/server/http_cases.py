"""Metrics and health by HTTP. Prometheus' own parser must accept every line, and the values must match what was
done. Hostile clients of this port must not affect others."""

import io
import json
import os
import socket
import statistics
import struct
import subprocess
import tempfile
import threading
import time
import urllib.error
import urllib.request

from lib import wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import Failure, Skip, case, check, equal, main, wait_for
from lib.dead_port import dead
from lib.records import batch


def now_ms():
    return int(time.time() * 1000)


class Observed:
    """A broker with an HTTP listener."""

    def __init__(self, **extra):
        ours = extra.get("ottla.http.listeners")
        self.http = int(ours.rsplit(":", 1)[1]) if ours else free_port()
        listeners = {"ottla.http.listeners": f"HTTP://127.0.0.1:{self.http}"}
        self.broker = Broker("ottla", extra={**listeners, **extra})

    def __enter__(self):
        self.broker.start()
        wait_for(lambda: self.status("/health/live") == 200, "the HTTP listener")
        return self

    def __exit__(self, *_):
        self.broker.stop()
        self.broker.close()

    def get(self, path, method="GET"):
        request = urllib.request.Request(f"http://127.0.0.1:{self.http}{path}", method=method)
        try:
            with urllib.request.urlopen(request, timeout=20) as answer:
                return answer.status, dict(answer.headers), answer.read().decode()
        except urllib.error.HTTPError as e:
            return e.code, dict(e.headers), e.read().decode()

    def status(self, path, method="GET"):
        try:
            return self.get(path, method)[0]
        except (urllib.error.URLError, ConnectionError):
            return None

    def metrics(self):
        """{(name, ((label, value), …)): number} of all samples, and the families."""
        try:
            from prometheus_client.parser import text_string_to_metric_families  # pylint: disable=import-outside-toplevel
        except ImportError:
            raise Skip("prometheus-client is not installed") from None
        status, headers, text = self.get("/metrics")
        equal(status, 200, "status")
        check("version=0.0.4" in headers["Content-Type"], f"headers {headers}")
        families = list(text_string_to_metric_families(text))
        samples = {}
        for family in families:
            check(family.documentation, f"{family.name} has no help")
            for s in family.samples:
                key = (s.name, tuple(sorted(s.labels.items())))
                check(key not in samples, f"{key} is there twice")
                samples[key] = s.value
        return samples, {f.name: f for f in families}


def value(samples, name, **labels):
    return samples.get((name, tuple(sorted(labels.items()))))


def create(connection, name, partitions=1):
    topics = [{"name": name, "numPartitions": partitions, "replicationFactor": 1}]
    answer = connection.call("CreateTopics", 7, topics=topics, timeoutMs=30000)
    equal(answer["topics"][0]["errorCode"], 0, name)


def produce(connection, topic, values, partition=0, when=None):
    records = batch(values, now=when or now_ms())
    data = [{"name": topic, "partitionData": [{"index": partition, "records": records}]}]
    answer = connection.call("Produce", 9, acks=-1, timeoutMs=5000, topicData=data)
    return answer["responses"][0]["partitionResponses"][0]["errorCode"], len(records)


def fetch(connection, topic):
    part = {"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 20, "currentLeaderEpoch": -1}
    answer = connection.call(
        "Fetch", 11, replicaId=-1, maxWaitMs=100, minBytes=1, maxBytes=1 << 20, sessionId=0, sessionEpoch=-1,
        topics=[{"topic": topic, "partitions": [part]}],
    )  # fmt: skip
    return len(answer["responses"][0]["partitions"][0]["records"])


def commit(connection, group, topic, offset):
    connection.call("FindCoordinator", 2, key=group, keyType=0)

    def done():
        parts = [{"partitionIndex": 0, "committedOffset": offset, "committedLeaderEpoch": -1}]
        answer = connection.call(
            "OffsetCommit", 7, groupId=group, generationIdOrMemberEpoch=-1, memberId="",
            topics=[{"name": topic, "partitions": parts}],
        )  # fmt: skip
        return answer["topics"][0]["partitions"][0]["errorCode"] == 0

    wait_for(done, "the commit")


@case(seconds=60, needs=("python",))
def values():
    """The numbers match what was produced, read and committed."""
    with Observed() as o, wire.Connection(o.broker.bootstrap) as c:
        create(c, "t", 2)
        sent = sum(produce(c, "t", [b"x"] * 10, when=now_ms() - 60000)[1] for _ in range(5))
        equal(produce(c, "t", [b"x"], partition=7)[0], 3, "a partition that is not there")
        read = fetch(c, "t")
        commit(c, "g", "t", 20)
        commit(c, "done", "t", 50)
        loaded = "kafka_server_group_coordinator_metrics_num_partitions"
        wait_for(lambda: value(o.metrics()[0], loaded, state="active") == 50, "the other partitions of groups")
        samples, families = o.metrics()
        topic = "kafka_server_brokertopicmetrics_"
        equal(value(samples, topic + "bytesin_total"), sent, "bytes in")
        equal(value(samples, topic + "bytesin_total", topic="t"), sent, "bytes in of the topic")
        equal(value(samples, topic + "messagesin_total", topic="t"), 50, "records")
        equal(value(samples, topic + "bytesout_total", topic="t"), read, "bytes out")
        equal(value(samples, topic + "totalproducerequests_total"), 6, "partitions of Produce")
        equal(value(samples, topic + "failedproducerequests_total"), 1, "those that failed")
        for name in ("totaltimems", "localtimems", "requestqueuetimems", "remotetimems", "responsequeuetimems"):
            equal(value(samples, f"kafka_network_requestmetrics_{name}_count", request="Produce"), 6, name)
        equal(value(samples, "kafka_network_requestmetrics_requests_total", request="CreateTopics"), 1, "CreateTopics")
        total, parts = (
            value(samples, "kafka_network_requestmetrics_totaltimems_sum", request="Produce"),
            sum(
                value(samples, f"kafka_network_requestmetrics_{n}_sum", request="Produce")
                for n in ("requestqueuetimems", "localtimems", "remotetimems", "responsequeuetimems")
            ),
        )
        check(abs(total - parts) < 0.001 * total + 0.001, f"total {total} ms, its parts {parts} ms")
        equal(value(samples, "kafka_log_log_logendoffset", topic="t", partition="0"), 50, "log end")
        equal(value(samples, "kafka_log_log_logstartoffset", topic="t", partition="0"), 0, "log start")
        equal(value(samples, "kafka_log_log_size", topic="t", partition="0"), sent, "log size")
        equal(value(samples, "ottla_group_lag_records", group="g", topic="t", partition="0"), 30, "lag")
        behind = value(samples, "ottla_group_lag_seconds", group="g", topic="t", partition="0")
        check(60 <= behind < 120, f"{behind} s behind")
        equal(value(samples, "ottla_group_lag_records", group="done", topic="t", partition="0"), 0, "no lag")
        equal(value(samples, "ottla_group_lag_seconds", group="done", topic="t", partition="0"), 0, "no lag")
        equal(value(samples, "ottla_group_lag_committedoffset", group="g", topic="t", partition="0"), 20, "offset")
        # the names of kafka_exporter, which most dashboards and rules ask for
        place = {"topic": "t", "partition": "0"}
        for name, wanted in (("current_offset", 50), ("oldest_offset", 0), ("leader", 1), ("replicas", 1), ("in_sync_replica", 1),
                             ("leader_is_preferred", 1), ("under_replicated_partition", 0)):  # fmt: skip
            equal(value(samples, f"kafka_topic_partition_{name}", **place), wanted, name)
        equal(value(samples, "kafka_consumergroup_lag", consumergroup="g", **place), 30, "lag")
        equal(value(samples, "kafka_consumergroup_current_offset", consumergroup="g", **place), 20, "offset")
        equal(value(samples, "kafka_consumergroup_lag_sum", consumergroup="g", topic="t"), 30, "lag of the topic")
        equal((value(samples, "kafka_brokers"), value(samples, "kafka_topic_partitions", topic="t")), (1, 2), "brokers, partitions")
        equal(value(samples, "kafka_coordinator_group_groupmetadatamanager_numgroups"), 2, "groups")
        group = "kafka_server_group_coordinator_metrics_"
        equal(value(samples, group + "group_count", protocol="classic"), 2, "groups by protocol")
        equal(value(samples, "kafka_coordinator_group_groupmetadatamanager_numgroupsempty"), 2, "groups without members")
        equal(value(samples, group + "offset_commit_total"), 2, "commits")
        equal(value(samples, group + "num_partitions", state="active"), 50, "partitions that are loaded")
        check(value(samples, group + "event_processing_time_ms_count") >= 2, "steps of the coordinator")
        check(0 <= value(samples, group + "thread_idle_ratio_avg") <= 1, "idle")
        errors = "kafka_network_requestmetrics_errors_total"
        equal(value(samples, errors, request="Produce", error="NONE"), 5, "answers of Produce")
        equal(value(samples, errors, request="Produce", error="UNKNOWN_TOPIC_OR_PARTITION"), 1, "errors of Produce")
        equal(value(samples, errors, request="CreateTopics", error="NONE"), 1, "answers of CreateTopics")
        equal(value(samples, "kafka_server_replicamanager_partitioncount"), 52, "partitions")
        equal(value(samples, "kafka_server_replicamanager_leadercount"), 52, "leaders")
        for name in ("underreplicatedpartitions", "underminisrpartitioncount", "offlinereplicacount"):
            equal(value(samples, f"kafka_server_replicamanager_{name}"), 0, name)
        equal(value(samples, "kafka_controller_kafkacontroller_globaltopiccount"), 2, "topics")
        equal(value(samples, "kafka_controller_kafkacontroller_activebrokercount"), 1, "brokers")
        equal(value(samples, "kafka_cluster_partition_insyncreplicascount", topic="t", partition="1"), 1, "ISR")
        check(value(samples, "process_resident_memory_bytes") > 1 << 20, "memory")
        check(abs(value(samples, "process_start_time_seconds") - time.time()) < 60, "start")
        check(value(samples, "kafka_server_socket_server_metrics_connection_count", listener="PLAINTEXT") >= 1, "connections")
        equal(families["kafka_network_requestmetrics_totaltimems"].type, "histogram", "type")
        again, _ = o.metrics()
        smaller = [k for k in samples if k[0].endswith(("_total", "_count")) and again.get(k, 0) < samples[k]]
        equal(smaller, [], "counters that went back")


@case(seconds=60, needs=("python",))
def what_waited():
    """Nothing waits after the last answer, though a part of a request began to wait for the disk while another part
    waited for the transaction coordinator."""
    with Observed(**{"log.flush.interval.messages": "1"}) as o, wire.Connection(o.broker.bootstrap) as c:
        create(c, "t", 2)
        producer = {"errorCode": -1}

        def known():
            c.call("FindCoordinator", 2, key="x", keyType=1)
            producer.update(
                c.call("InitProducerId", 4, transactionalId="x", transactionTimeoutMs=60000, producerId=-1, producerEpoch=-1)
            )
            return producer["errorCode"] == 0

        def write(*sequences):
            parts = [
                {"index": i, "records": batch([b"x"], attributes=0x10, baseSequence=sequence,
                                              producerId=producer["producerId"], producerEpoch=producer["producerEpoch"])}
                for i, sequence in enumerate(sequences)
            ]  # fmt: skip
            answer = c.call("Produce", 12, transactionalId="x", acks=-1, timeoutMs=5000, topicData=[{"name": "t", "partitionData": parts}])
            equal([p["errorCode"] for p in answer["responses"][0]["partitionResponses"]], [0] * len(parts), "errors")

        wait_for(known, "the transaction coordinator")
        write(0)
        write(1, 0)
        samples, _ = o.metrics()
        for name in ("purgatorysize", "numdelayedoperations"):
            for what in ("Produce", "DeleteRecords", "Fetch", "ShareFetch"):
                equal(value(samples, f"kafka_server_delayedoperationpurgatory_{name}", delayedOperation=what), 0, f"{name} of {what}")


@case(seconds=60, needs=("python",))
def quotas():
    """Limits, how much of them is used, and which clients had to wait."""
    with Observed() as o, wire.Connection(o.broker.bootstrap, client_id='odd "name"\\') as c:
        create(c, "t")
        entity = [{"entityType": "client-id", "entityName": 'odd "name"\\'}]
        ops = [{"key": "producer_byte_rate", "value": 1000.0, "remove": False}]
        c.call("AlterClientQuotas", 1, entries=[{"entity": entity, "ops": ops}], validateOnly=False)
        produce(c, "t", [b"x" * 10500])
        samples, _ = o.metrics()
        who = {"quota": "producer_byte_rate", "user": "", "client_id": 'odd "name"\\'}
        equal(value(samples, "ottla_quota_limit_persecond", **who), 1000, "limit")
        check(value(samples, "ottla_quota_rate_persecond", **who) > 900, "rate")
        equal(value(samples, "ottla_quota_throttle_requests_total", **who), 1, "requests that made it wait")
        check(value(samples, "ottla_quota_throttle_timems_total", **who) > 0, "time")


def number_field(number, value):
    return bytes([number << 3 | 1]) + struct.pack("<d", value)


def field(number, data):
    data = data.encode() if isinstance(data, str) else data
    check(len(data) < 128, "one byte says the length")
    return bytes([number << 3 | 2, len(data)]) + data


def gauge(name, value, **labels):
    """OTLP: a metric with one number."""
    pairs = b"".join(field(7, field(1, k) + field(2, field(1, v))) for k, v in labels.items())
    return field(2, field(1, name) + field(5, field(1, pairs + number_field(4, value))))


@case(seconds=60, needs=("python",))
def client_metrics():
    """Metrics that a client pushes are shown. Its labels cannot replace ours. Clients push only while there
    is a subscription."""
    with Observed() as o, wire.Connection(o.broker.bootstrap, client_id="pushes") as c:

        def offered():
            telemetry = {wire.APIS[name].key for name in ("GetTelemetrySubscriptions", "PushTelemetry")}
            return telemetry & {a["apiKey"] for a in c.call("ApiVersions", 0)["apiKeys"]}

        equal(offered(), set(), "what is offered for nobody")
        configs = [{"name": n, "configOperation": 0, "value": v} for n, v in (("metrics", "*"), ("interval.ms", "1000"))]
        resource = {"resourceType": 16, "resourceName": "all", "configs": configs}
        answer = c.call("IncrementalAlterConfigs", 1, resources=[resource])
        equal(answer["responses"][0]["errorCode"], 0, "the subscription")
        equal(len(offered()), 2, "APIs that are offered")
        got = c.call("GetTelemetrySubscriptions", 0, clientInstanceId="00" * 16)
        equal(got["errorCode"], 0, "the subscription")
        metrics = field(1, field(2, gauge("a.rate", 2.5, node_id="1") + gauge("a.rate", 3.5, client="x", node_id="2")))
        pushed = c.call(
            "PushTelemetry", 0, clientInstanceId=got["clientInstanceId"], subscriptionId=got["subscriptionId"],
            terminating=False, compressionType=0, metrics=metrics,
        )  # fmt: skip
        equal(pushed["errorCode"], 0, "the push")
        samples, _ = o.metrics()
        found = {dict(k[1])["node_id"]: (v, dict(k[1])) for k, v in samples.items() if k[0] == "ottla_client_telemetry_value"}
        equal({n: v for n, (v, _) in found.items()}, {"1": 2.5, "2": 3.5}, "values")
        equal({labels["client"] for _, labels in found.values()}, {"pushes"}, "whose they are")
        equal({labels["metric"] for _, labels in found.values()}, {"a.rate"}, "what they are")


@case(seconds=60, needs=())
def health():
    """Live and ready; or not ready, with the reason; other paths and methods."""
    with Observed() as o:
        status, headers, text = o.get("/health/ready")
        report = json.loads(text)
        equal((status, report["status"], report["causes"]), (200, "ready", []), "ready")
        check(all(report["checks"].values()) and len(report["checks"]) >= 4, f"checks {report}")
        equal(headers["Content-Type"], "application/json", "type")
        equal(json.loads(o.get("/health/live")[2]), {"status": "live"}, "live")
        equal(o.get("/metrics", "HEAD")[0], 200, "HEAD")
        equal([o.status(p) for p in ("/", "/metric", "/metrics/", "/health")], [404] * 4, "other paths")
        equal([o.status("/metrics", m) for m in ("POST", "PUT", "DELETE")], [405] * 3, "other methods")


def open_files(broker, topic):
    """Of the topic's partitions."""
    folder = f"/proc/{broker.process.pid}/fd"
    found = []
    for name in os.listdir(folder):
        try:
            found.append(os.readlink(os.path.join(folder, name)))
        except OSError:
            pass
    return [f for f in found if f"/{topic}-" in f]


@case(seconds=90, needs=("python",))
def lags_of_closed_logs():
    """After a restart, nobody has used the partition yet. Its lag is known, and a scrape does not open the log
    for that. The age of the next record stays known once it was read."""
    with Observed() as o:
        with wire.Connection(o.broker.bootstrap) as c:
            create(c, "t")
            produce(c, "t", [b"x"] * 50)
            commit(c, "g", "t", 20)
        o.broker.stop()
        o.broker.start()
        lag = {"group": "g", "topic": "t", "partition": "0"}
        wait_for(lambda: value(o.metrics()[0], "ottla_group_lag_complete") == 1, "the groups to be loaded")
        samples, _ = o.metrics()
        equal(value(samples, "ottla_group_lag_records", **lag), 30, "lag")
        equal(open_files(o.broker, "t"), [], "open files")
        with wire.Connection(o.broker.bootstrap) as c:
            fetch(c, "t")
        check(value(o.metrics()[0], "ottla_group_lag_seconds", **lag) >= 0, "age")


@case(seconds=90, needs=())
def very_many_lags():
    """The lags of all partitions are shown."""
    groups, partitions = 26, 4000
    with Observed(**{"offsets.topic.num.partitions": "1"}) as o:
        with wire.Connection(o.broker.bootstrap, seconds=60) as c:
            create(c, "t", partitions)
            commit(c, "first", "t", 0)
            offset = {"committedOffset": 0, "committedLeaderEpoch": -1, "committedMetadata": ""}
            topics = [{"name": "t", "partitions": [{"partitionIndex": i, **offset} for i in range(partitions)]}]
            about = {"groupId": "group-00", "generationIdOrMemberEpoch": -1, "memberId": "", "groupInstanceId": None}
            body = wire.encode(wire.APIS["OffsetCommit"].request, 8, {**about, "topics": topics})
            head = wire.request_header(wire.APIS["OffsetCommit"].key, 8, 1, "c", True)
            for i in range(groups):
                c.send_raw(wire.frame(head + body.replace(b"group-00", b"group-%02d" % i)))
                c.receive_raw()
        equal(o.get("/metrics")[2].count("\nottla_group_lag_records{"), groups * partitions + 1, "lags")


@case(seconds=90, needs=("python",))
def the_oldest_idle_groups_are_only_counted():
    with Observed(**{"offsets.topic.num.partitions": "2", "ottla.metrics.idle.offsets.max": "200"}) as o:
        with wire.Connection(o.broker.bootstrap, seconds=60) as c:
            create(c, "t")
            commit(c, "live", "t", 0)
            joining = {"groupId": "live", "memberId": "m", "rebalanceTimeoutMs": 60000, "subscribedTopicNames": ["t"], "topicPartitions": []}
            equal(c.call("ConsumerGroupHeartbeat", 1, memberEpoch=0, **joining)["errorCode"], 0, "joining")
            for i in range(300):
                commit(c, f"job-{i}", "t", 0)

        samples = wait_for(lambda: value(found := o.metrics()[0], "ottla_group_lag_omittedgroups") == 200 and found, "200 groups to be omitted")
        lags = [value(samples, "ottla_group_lag_records", group=group, topic="t", partition="0") for group in ("live", "job-0", "job-299")]
        equal(lags, [0, None, 0], "the lags of a group with a member, of the oldest and of the newest")
        equal(value(samples, "kafka_coordinator_group_groupmetadatamanager_numoffsets"), 301, "the offsets")


@case(seconds=90, needs=())
def very_many_sums():
    """The sums of all groups and topics are shown, though their lines take more than 64 MiB. Long names stand for many groups."""
    groups = 560
    with Observed(**{"offsets.topic.num.partitions": "1"}) as o:
        with wire.Connection(o.broker.bootstrap, seconds=60) as c:
            create(c, "t")
            for i in range(groups):
                commit(c, str(i) + '"' * 32000, "t", 0)
        with urllib.request.urlopen(f"http://127.0.0.1:{o.http}/metrics", timeout=60) as answer:
            lines = io.BufferedReader(answer, 1 << 20)
            equal(sum(line.startswith(b"kafka_consumergroup_lag_sum{") and line.endswith(b"} 0\n") for line in lines), groups, "sums")


@case(seconds=60, needs=())
def values_beyond_a_limit_are_counted():
    """Each client id has a meter of its own, and 1,000 are shown."""
    with Observed() as o, wire.Connection(o.broker.bootstrap) as c:
        ops = [{"key": "request_percentage", "value": 100.0, "remove": False}]
        c.call("AlterClientQuotas", 1, entries=[{"entity": [{"entityType": "client-id", "entityName": None}], "ops": ops}], validateOnly=False)
        wait_for(lambda: "\nottla_quota_limit_persecond{" in (c.call("Metadata", 1, topics=[]) and o.get("/metrics")[2]), "the quota")
        wait_for(lambda: "\nottla_metrics_missing 0\n" in o.get("/metrics")[2], "all values")
        for i in range(1100):
            c.client_id = f"client-{i}"
            c.call("Metadata", 1, topics=[])
        check("\nottla_metrics_missing 0\n" not in o.get("/metrics")[2], "nothing says that meters are left out")
        check("\nottla_metrics_missing " in o.get("/metrics")[2], "the count")


@case(seconds=90, needs=())
def many_partitions():
    """With 4,000 partitions, the response is sent in pieces, memory does not grow, and no client has to
    wait."""
    with Observed() as o, wire.Connection(o.broker.bootstrap) as c:
        create(c, "probe")
        for i in range(40):
            create(c, f"t{i}", 100)
        lines = len(o.get("/metrics")[2].splitlines())
        check(lines > 4000, f"{lines} lines")

        def resident():
            with open(f"/proc/{o.broker.process.pid}/statm", encoding="ascii") as f:
                return int(f.read().split()[1]) * 4096

        before, stop, slowest = resident(), threading.Event(), [0.0]  # slowest: of each scrape

        def ask():
            with wire.Connection(o.broker.bootstrap) as probe:
                while not stop.is_set():
                    begin = time.monotonic()
                    produce(probe, "probe", [b"x"])
                    slowest[-1] = max(slowest[-1], time.monotonic() - begin)

        prober = threading.Thread(target=ask)
        prober.start()
        begin = time.monotonic()
        for _ in range(10):
            o.get("/metrics")
            slowest.append(0.0)
        scrape = (time.monotonic() - begin) / 10
        stop.set()
        prober.join()
        grown = resident() - before
        check(grown < 8 << 20, f"memory has grown by {grown >> 10} KiB")
        usual = statistics.median(slowest[:10])  # a scrape that holds clients up does so each time, a busy machine does not
        check(usual < max(0.25, 3 * scrape), f"a produce took {usual:.3f} s, a scrape {scrape:.3f} s")


def ended(connection):
    """The other side must close the connection, whatever it sends before."""
    with connection:
        try:
            connection.settimeout(25)
            while connection.recv(65536):
                pass
        except TimeoutError:
            raise Failure("a connection was kept") from None
        except OSError:
            pass


@case(seconds=60, needs=())
def hostile():
    """Garbage, endless headers, too many connections: the listener and the broker continue to work."""
    with Observed() as o, wire.Connection(o.broker.bootstrap) as c:
        rude = []
        for data in (b"\r\n" * 100, b"GET", b"\0" * 1000, b"GET /" + b"a" * 100000 + b" HTTP/1.1\r\n\r\n",
                     b"GET /metrics HTTP/1.1\r\n" + b"X: y\r\n" * 20000):
            rude.append(socket.create_connection(("127.0.0.1", o.http), 5))
            try:
                rude[-1].sendall(data)
            except OSError:
                pass  # it has heard enough
        for s in rude:
            ended(s)
        idle = [socket.create_connection(("127.0.0.1", o.http), 5) for _ in range(100)]
        equal(len(c.call("Metadata", 1, topics=[])["brokers"]), 1, "the broker")
        for s in idle:
            s.close()
        wait_for(lambda: o.status("/health/live") == 200, "an answer after all of that")
        slow = socket.create_connection(("127.0.0.1", o.http), 5)
        slow.sendall(b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n")
        equal(o.status("/metrics"), 200, "beside one that does not read")
        slow.close()


@case(seconds=30, needs=())
def listeners():
    """The listener is off unless it is configured. A bad value ends the start with one line. There may be
    several."""
    broker = Broker("ottla")
    with broker.start():
        with open(f"/proc/{broker.process.pid}/maps", encoding="utf-8") as f:
            check("microhttpd" not in f.read(), "the library is loaded though nothing is configured")
    for bad in ("127.0.0.1:80", "HTTPS://127.0.0.1:80", "HTTP://127.0.0.1", "HTTP://127.0.0.1:x", "HTTP://127.0.0.1:99999"):
        with tempfile.TemporaryDirectory() as folder:
            file = os.path.join(folder, "server.properties")
            port, controller_port = free_port(), free_port()
            with open(file, "w", encoding="utf-8") as f:
                f.write(f"process.roles=broker,controller\nnode.id=1\nlog.dirs={folder}/data\n"
                        f"listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}\n"
                        f"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@{dead().address}\n"
                        f"ottla.http.listeners={bad}\n")
            got = subprocess.run([ottla_binary(), "server", file], capture_output=True, text=True, timeout=20, check=False)
            equal(got.returncode, 1, f"status with {bad}")
            check("ottla.http.listeners" in got.stderr.splitlines()[-1], f"said {got.stderr!r}")
    first, second = free_port(), free_port()
    with Observed(**{"ottla.http.listeners": f"HTTP://127.0.0.1:{first}, http://127.0.0.1:{second}"}) as o:
        o.http = first
        equal(o.status("/health/ready"), 200, "the first listener")


if __name__ == "__main__":
    main()
