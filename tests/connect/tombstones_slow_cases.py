"""Readers whose logs lose records on purpose: by compaction, which may remove a tombstone while they are away, or by deletion."""

import time

from lib import lake, pgwire
from lib.backups import Cluster, now_ms
from lib.broker import free_port
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, STRINGS, ConnectNode, route
from lib.http_mock import HttpMock, response
from lib.lake_tables import UPSERTS
from lib.sinks import wait_committed

CLEANER = {"log.cleaner.backoff.ms": 100, "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1}
CAUSE = "was not read for longer than its delete.retention.ms"


def create(node, retention_ms):
    cluster = Cluster(node.bootstrap)
    cluster.create("t", cleanup_policy="compact", delete_retention_ms=retention_ms, segment_ms=1, min_cleanable_dirty_ratio=0)
    cluster.produce("t", (b"gone", b'{"n": 1}', ()), (b"stays", b'{"n": 2}', ()), now=now_ms())
    return cluster


def compact_meanwhile(cluster):
    """Deletes a key, and writes another one until offset 2 has no record any more, and for longer than a fetch may wait."""
    began = time.monotonic()
    cluster.produce("t", (b"gone", None, ()), now=now_ms())
    cluster.produce("t", (b"gone", None, ()), now=now_ms())

    def is_compacted():
        cluster.produce("t", (b"filler", b'{"n": 3}', ()), now=now_ms())
        return cluster.values("t").count(None) < 2 and time.monotonic() - began > 2

    wait_for(is_compacted, "the compaction", TIMEOUT, 0.2)


def stop(node, name):
    node.stop(name)
    wait_for(lambda: not node.status(name)["tasks"], f"{name} to stop", TIMEOUT)


def http_sink(mock):
    url = f"http://127.0.0.1:{mock.port}/"
    return {"connector.class": "io.confluent.connect.http.HttpSinkConnector", "topics": "t", "http.api.url": url, **STRINGS}


def check_sinks(retention_ms):
    with HttpMock(lambda _: response(204)) as mock, ConnectNode({**CLEANER, "ottla.connect.allowed.hosts": f"127.0.0.1:{mock.port}"}) as node:
        cluster = create(node, retention_ms)
        http = http_sink(mock)
        sinks = {"deletes": {**http, "behavior.on.null.values": "delete"}, "appends": http, "lake": lake.sink(node, "t", UPSERTS)}
        for name, config in sinks.items():
            node.create(name, config)
            wait_committed(node, name, 2)
            stop(node, name)

        compact_meanwhile(cluster)
        for name in sinks:
            node.resume(name)
        wait_committed(node, "appends", cluster.offset("t"))

        if retention_ms == 1:
            for name in ("deletes", "lake"):
                check(CAUSE in node.wait_failed(name), f"the cause of {name}")
                stop(node, name)

            # As the messages advise.
            offset = {"partition": {"kafka_topic": "t", "kafka_partition": 0}, "offset": {"kafka_offset": 2}}
            wait_for(lambda: node.ask("PATCH", route("deletes", "/offsets"), {"offsets": [offset]})[0] == 200, "the offset", TIMEOUT)
            wait_for(lambda: node.ask("DELETE", route("lake", "/offsets"))[0] == 200, "the reset", TIMEOUT)
            for name in ("deletes", "lake"):
                node.resume(name)
        for name in ("deletes", "lake"):
            wait_committed(node, name, cluster.offset("t"))


@case(seconds=300, needs=())
def a_sink_that_may_have_missed_one_fails():
    check_sinks(1)


@case(seconds=300, needs=())
def compaction_within_the_retention_stops_no_sink():
    check_sinks(3600000)


@case(seconds=600, needs=())
def a_sink_on_a_quiet_topic_renews_its_commit():
    """Otherwise its next start would take the quiet time for an absence. It does so every five minutes."""
    with HttpMock(lambda _: response(204)) as mock, ConnectNode({"ottla.connect.allowed.hosts": f"127.0.0.1:{mock.port}"}) as node:
        cluster = create(node, 3600000)
        node.create("deletes", {**http_sink(mock), "behavior.on.null.values": "delete"})
        wait_committed(node, "deletes", 2)

        def read_commit():
            answer = cluster.insist("OffsetFetch", 5, groupId="connect-deletes", topics=[{"name": "t", "partitionIndexes": [0]}])
            time_word, position = answer["topics"][0]["partitions"][0]["metadata"].split()
            return int(time_word.removeprefix("touched=")), position

        touched_ms, position = read_commit()
        wait_for(lambda: read_commit()[0] > touched_ms, "a later time in the commit", 540, 5)
        equal(read_commit()[1], position, "the position")


@case(seconds=300, needs=())
def a_query_that_may_have_missed_one_fails():
    port = free_port()
    with ConnectNode({**CLEANER, "ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{port}"}) as node:
        cluster = create(node, 1)
        for target in ("keyed", "plain"):
            cluster.create(target)
        wait_for(lambda: "connect with: psql" in node.broker.log_tail(200), "the listener", TIMEOUT)

        with pgwire.Connection(port) as sql:
            def wait_query(name, condition):
                query = f"select name from ottla.queries where name = '{name}' and {condition}"
                wait_for(lambda: sql.rows(query), query, TIMEOUT, 0.2)

            for name, columns in (("keyed", "_key, n"), ("plain", "n")):
                sql.rows(f"create continuous query {name} with (start = 'earliest') as insert into {name} select {columns} from t")
                wait_query(name, "records_in = 2")
                sql.rows(f"alter continuous query {name} pause")

            def have_stopped():
                groups = cluster.ask("ListGroups", 4)["groups"]
                return all(group["groupState"] == "Empty" for group in groups if group["protocolType"] == "consumer")

            wait_for(have_stopped, "the queries to stop", TIMEOUT)
            compact_meanwhile(cluster)
            for name in ("keyed", "plain"):
                sql.rows(f"alter continuous query {name} resume")
            wait_query("keyed", f"state = 'failed' and error like '%{CAUSE}%'")
            wait_query("plain", "records_in > 2")
            equal(len(node.records("keyed")), 2, "the rows of the failed query")


@case(seconds=300, needs=())
def a_log_that_was_emptied_is_not_cut():
    """All records go, as by retention on a quiet topic, and the same leader takes new ones."""
    with HttpMock(lambda _: response(204)) as mock, ConnectNode({"ottla.connect.allowed.hosts": f"127.0.0.1:{mock.port}"}) as node:
        cluster = Cluster(node.bootstrap)
        cluster.create("t")
        node.create("out", {"connector.class": "HttpSink", "topics": "t", "http.api.url": f"http://127.0.0.1:{mock.port}/", **STRINGS})
        for number in range(6):
            cluster.produce("t", str(number).encode(), now=now_ms())
            wait_committed(node, "out", number + 1)
            if number % 3 == 0:
                cluster.delete_records("t", number + 1)

        equal([request.body for request in mock.requests], [f'"{number}"'.encode() for number in range(6)], "the requests")
        equal(node.status("out")["tasks"][0].get("trace"), None, "the trace")


if __name__ == "__main__":
    main()
