"""IcebergSink across a link's failover and fail-back. Both clusters have the same table."""

import contextlib

from lib import lake
from lib.backups import Cluster
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, ConnectNode, route
from lib.lake_tables import Topic, summary, wait_metadata
from lib.sinks import NOON, wait_committed

CONTINUE = {"iceberg.on-new-topic": "continue"}


@contextlib.contextmanager
def two_clusters():
    with ConnectNode() as first:
        second = ConnectNode({"ottla.connect.allowed.paths": first.files})
        run([ottla_binary(), "storage", "format", "--cluster-id", "b3R0bGEtdGVzdHMtMDAwMQ", "--config", second.broker.properties])
        second.broker.formatted_by = "ottla"
        with second:
            yield first, second


def write_at(node, topic, keys, directory):
    """Checks that the table then has each record of both clusters once."""
    topic.cluster = Cluster(node.bootstrap)
    topic.write(keys)
    wait_metadata(directory, lambda metadata: summary(metadata).get("total-records", 0) >= topic.count, f"{topic.count} rows")
    wait_committed(node, "lake", topic.end())
    topic.check_rows(lake.rows(lake.load_from(directory, "t")))


@case(seconds=600, needs=())
def failover_and_back():
    """All records have the same timestamp, so only the logs' histories tell the new ones. No setting lets the sink continue."""
    with two_clusters() as (first, second):
        directory, topic = first.path("lake"), Topic(first.bootstrap)
        original, standby = topic.cluster, Cluster(second.bootstrap)
        first.create("lake", lake.sink(first, "t", {}))
        write_at(first, topic, "ab", directory)
        standby.ottla("link", "create", "dr", "--from", first.bootstrap)
        second.wait_records("t", 2)
        wait_for(lambda: "IcebergSink" in str(second.records("__ottla_services")), "the link to copy the connector", TIMEOUT, 0.5)

        # The table gets two records that the standby lacks, and the standby gives their offsets to new ones.
        standby.ottla("link", "failover", "dr", "--yes")
        write_at(first, topic, "cd", directory)
        topic.cluster = standby
        topic.write("efg")
        standby.ottla("cluster", "resume")
        write_at(second, topic, "h", directory)

        original.produce("t", b'{"n": -1}')
        check("but that topic now has the id" in first.wait_failed("lake"), "the reason why the old cluster may not write")

        standby.ottla("link", "reverse", "dr", "--yes")
        write_at(second, topic, "i", directory)
        original.ottla("link", "reverse", "dr", "--yes")
        original.ottla("cluster", "resume")
        write_at(first, topic, "j", directory)

        # There and back without a record, so that only the commit's metadata tells the clusters apart.
        for cluster in (standby, original):
            before = lake.versions(directory, "t")
            cluster.ottla("link", "reverse", "dr", "--yes")
            cluster.ottla("cluster", "resume")
            wait_for(lambda old=before: lake.versions(directory, "t") != old, "the sink to take the table over", TIMEOUT)
            owner = lake.position(lake.metadata_in(directory, "t"))["topic-id"]
            wait_for(lambda c=cluster, o=owner: o in str(c.commits("connect-lake")), "the sink's commit", TIMEOUT)
        write_at(first, topic, "k", directory)


@case(seconds=400, needs=())
def taking_a_table_back_by_hand():
    with two_clusters() as (first, second):
        directory, topic, copy = first.path("lake"), Topic(first.bootstrap), Topic(second.bootstrap)
        topic.write("ab")
        first.create("lake", lake.sink(first, "t", CONTINUE))
        wait_committed(first, "lake", 2)

        # Nothing tells which of the copy's records are the original's.
        copy.write("ax", now=NOON - 1)
        second.create("lake", lake.sink(first, "t", CONTINUE))
        equal(second.wait_trace("lake", "read from offset 2. The records before that are skipped")["state"], "RUNNING", "the task")
        wait_committed(second, "lake", 2)

        topic.write("c")
        check("reset its offsets" in first.wait_failed("lake"), "the advice")
        first.stop("lake")
        wait_for(lambda: first.ask("DELETE", route("lake", "/offsets"))[0] == 200, "the reset", TIMEOUT)
        first.resume("lake")
        write_at(first, topic, "d", directory)


if __name__ == "__main__":
    main()
