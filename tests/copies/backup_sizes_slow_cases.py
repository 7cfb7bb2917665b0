"""Each thing that a backup saves, at ten times its usual size, there and back."""

import base64
import collections
import json
import os
import struct
from collections.abc import Iterable
from typing import Any

from lib import records, wire
from lib.backups import SECURED, SMALL, Backup, Cluster, cluster, folder_backup
from lib.broker import Broker
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.proxy import Proxy
from link_cli import command
from sites import sites

Offsets = dict[tuple[str, int], tuple[int, str]]


def noise(characters: int) -> str:
    """No codec makes it much smaller."""
    return base64.b64encode(os.urandom(characters)).decode()[:characters]


def ask(connection: wire.Connection, name: str, version: int, **fields: Any) -> dict[str, Any]:
    answer = connection.call(name, version, **fields)
    equal(wire.errors_in(answer) - {0}, set(), f"the errors of {name}")
    return answer


def create_topics(source: Cluster, names: Iterable[str], partitions: int, configs: dict[str, str] | None = None) -> None:
    settings = [{"name": name, "value": value} for name, value in (configs or {}).items()]
    topics = [{"name": name, "numPartitions": partitions, "replicationFactor": 1, "configs": settings} for name in names]
    for first in range(0, len(topics), 300):
        source.insist("CreateTopics", 7, topics=topics[first : first + 300], timeoutMs=60000)


def commit(connection: wire.Connection, group: str, topic: str, partitions: Iterable[int], metadata: int = 0) -> None:
    offsets = [{"partitionIndex": n, "committedOffset": 0, "committedMetadata": noise(metadata)} for n in partitions]
    ask(connection, "OffsetCommit", 8, groupId=group, topics=[{"name": topic, "partitions": offsets}])


def offsets_of(at: Cluster, *groups: str) -> dict[str, Offsets]:
    answer = at.insist("OffsetFetch", 8, groups=[{"groupId": group, "topics": None} for group in groups])
    return {g["groupId"]: {(t["name"], p["partitionIndex"]): (p["committedOffset"], p["metadata"]) for t in g["topics"] for p in t["partitions"]}
            for g in answer["groups"]}  # fmt: skip


def there_and_back(backup: Backup, source: Cluster, target: Cluster) -> dict[str, Any]:
    backup.create(source)
    return backup.restore(target)


# ---- groups ----


@case(seconds=300, needs=())
def offsets_of_more_than_a_batch() -> None:
    """The target's batches are smaller than the source's."""
    with cluster() as source, cluster(message_max_bytes=200000) as target, folder_backup() as backup:
        create_topics(source, ["a", "b"], 200)
        source.commit("wide", "a", 0)
        with wire.Connection(source.bootstrap) as connection:
            for topic in "ab":
                commit(connection, "wide", topic, range(200), metadata=4000)

        there_and_back(backup, source, target)
        equal(offsets_of(target, "wide"), offsets_of(source, "wide"), "the offsets")
        equal(backup.run("drill")["commits"], 400, "the offsets of a drill")


@case(seconds=300, needs=())
def offsets_of_many_partitions() -> None:
    """Long names make 2,400 offsets as large as 24,000 usual ones. A reset commits them all, too."""
    group, topics = "g" * 250, [f"{n}{'t' * 240}" for n in range(4)]
    with cluster() as source, cluster() as target, folder_backup() as backup:
        create_topics(source, topics, 600)
        source.commit(group, topics[0], 0)
        with wire.Connection(source.bootstrap) as connection:
            for topic in topics:
                commit(connection, group, topic, range(600))

        there_and_back(backup, source, target)
        equal(offsets_of(target, group), offsets_of(source, group), "the offsets")
        target.ottla("group", "reset", group, "--all-topics", "--to", "latest", "--execute")


@case(needs=())
def metadata_that_the_target_would_refuse() -> None:
    with cluster(offset_metadata_max_bytes=30000) as source, cluster() as target, folder_backup() as backup:
        source.create("orders")
        source.commit("billing", "orders", 0, noise(30000))
        backup.create(source)
        backup.fails("raise offset.metadata.max.bytes", "restore", "-b", target.bootstrap, "--dry-run")
        equal(backup.run("drill")["commits"], 1, "the offsets of a drill")


@case(seconds=300, needs=())
def many_groups_take_few_requests() -> None:
    groups, requests = [f"g{n}" for n in range(2000)], collections.Counter()
    broker = Broker("ottla", extra={key.replace("_", "."): value for key, value in SMALL.items()})
    proxy = Proxy(broker)
    proxy.inspect = lambda request: requests.update(struct.unpack_from(">h", request, 4))

    one_replica = {"share_coordinator_state_topic_replication_factor": 1, "share_coordinator_state_topic_min_isr": 1}
    with broker.start(), cluster(**one_replica) as target, folder_backup() as backup:
        source = Cluster(broker.bootstrap)
        source.create("orders")
        source.produce("orders", b"first", b"second")
        source.commit(groups[0], "orders", 1)
        source.ottla("share", "reset", "s0", "--topic", "orders", "--to", "earliest", "--execute")
        with wire.Connection(source.bootstrap) as connection:
            for group in groups:
                commit(connection, group, "orders", [0], metadata=9)
            for n in range(500):
                start = [{"topicName": "orders", "partitions": [{"partitionIndex": 0, "startOffset": n % 3}]}]
                ask(connection, "AlterShareGroupOffsets", 0, groupId=f"s{n}", topics=start)
        source.ottla("config", "set", "group", "s499", "share.record.lock.duration.ms=20000")

        backup.create(Cluster(proxy.address))
        check(requests.total() < 200, f"the requests, by their keys: {requests}")
        equal(backup.restore(target)["share_positions"], 500, "the share groups")
        equal(offsets_of(target, *groups), offsets_of(source, *groups), "the offsets")
        for words in (("share", "describe", "s1", "s200", "s498", "--json"), ("config", "describe", "group", "s499")):
            equal(target.ottla(*words), source.ottla(*words), words)


def join_and_leave_streams_group(connection: wire.Connection, group: str) -> None:
    topology = {"epoch": 0, "subtopologies": [{"subtopologyId": "0", "sourceTopics": ["orders"]}]}
    member = {"groupId": group, "memberId": "m", "endpointInformationEpoch": 0}
    first = {"rebalanceTimeoutMs": 1000, "topology": topology, "processId": "p", "activeTasks": [], "standbyTasks": [], "warmupTasks": []}
    ask(connection, "StreamsGroupHeartbeat", 0, memberEpoch=0, **member, **first)
    ask(connection, "StreamsGroupHeartbeat", 0, memberEpoch=-1, rebalanceTimeoutMs=-1, topology=None, **member)


@case(seconds=300, needs=())
def streams_groups() -> None:
    groups = [f"app{n}" for n in range(500)]
    with cluster() as source, cluster() as target, folder_backup() as backup:
        create_topics(source, ["orders"], 10)
        source.commit("first", "orders", 0)
        with wire.Connection(source.bootstrap) as connection:
            for group in groups:
                join_and_leave_streams_group(connection, group)
                commit(connection, group, "orders", range(10), metadata=40)

        there_and_back(backup, source, target)
        with wire.Connection(target.bootstrap) as connection:
            join_and_leave_streams_group(connection, groups[0])
        equal(offsets_of(target, *groups), offsets_of(source, *groups), "the offsets")


# ---- what the controller keeps ----


@case(seconds=300, needs=())
def acls_quotas_and_users() -> None:
    with cluster(**SECURED) as source, cluster(**SECURED) as target, folder_backup() as backup:
        source.create("orders")
        with wire.Connection(source.bootstrap, seconds=60) as connection:
            for part in range(20):
                names = [f"{part}-{n}-{'x' * 200}" for n in range(1000)]
                rule = {"resourcePatternType": 3, "host": "*", "operation": 3, "permissionType": 2 + part % 2}
                about = {"resourceType": 2, "resourceName": f"t{part}"}
                if part < 2:
                    about = {"resourceType": 4, "resourceName": "kafka-cluster", "operation": 8}
                ask(connection, "CreateAcls", 3, creations=[{**rule, **about, "principal": f"User:{name}"} for name in names])
                if part >= 3:
                    continue

                limits = [{"key": "producer_byte_rate", "value": 1000.0 + part}, {"key": "request_percentage", "value": 50.5}]
                ask(connection, "AlterClientQuotas", 1, entries=[{"entity": [{"entityType": "user", "entityName": n}], "ops": limits} for n in names])
                secret = {"mechanism": 1, "iterations": 4096, "salt": b"salt", "saltedPassword": bytes(32)}
                ask(connection, "AlterUserScramCredentials", 0, deletions=[], upsertions=[{"name": name, **secret} for name in names])

        restored = there_and_back(backup, source, target)
        equal((restored["acls"], restored["quotas"]), (20000, 6000), "the ACLs and the quotas")
        backup.said("more. Add them to the copy")
        for listing in (("acl", "list"), ("quota", "describe")):
            wait_for(lambda words=listing: target.ottla(*words) == source.ottla(*words), f"the same {listing}")


@case(seconds=600, needs=())
def topics_with_many_settings() -> None:
    """The settings of 500 of them are more records than the controller writes at once."""
    configs = {"retention.ms": "-1", "retention.bytes": "1000000000", "cleanup.policy": "compact,delete", "segment.ms": "86400000",
               "max.message.bytes": "20000000", "compression.type": "producer", "min.compaction.lag.ms": "1000",
               **dict.fromkeys(("max.compaction.lag.ms", "delete.retention.ms", "file.delete.delay.ms", "flush.ms", "flush.messages",
                                "index.interval.bytes", "segment.bytes", "segment.index.bytes", "segment.jitter.ms",
                                "message.timestamp.after.max.ms", "message.timestamp.before.max.ms"), "50000000"),
               "compression.gzip.level": "3", "compression.lz4.level": "3", "min.cleanable.dirty.ratio": "0.25", "preallocate": "false"}  # fmt: skip
    with cluster() as source, cluster() as target, folder_backup() as backup:
        names = [f"{n:04}{'t' * 245}" for n in range(1000)]
        create_topics(source, names, 1, configs)
        source.produce(names[-1], (b"key", os.urandom(15 << 20), []))

        equal(there_and_back(backup, source, target)["topics"], len(names), "the topics")
        equal({key: target.config(names[-1], key) for key in configs}, configs, "the settings")
        check(target.log(names[-1]) == source.log(names[-1]), "the batch that is larger than an object")


# ---- schemas and services ----


@case(seconds=300, needs=())
def schemas() -> None:
    with cluster() as source, folder_backup() as backup:
        source.create("_schemas", cleanup_policy="compact")
        for first in range(1, 10001, 500):
            versions = []
            for n in range(first, first + 500):
                name = {"subject": f"s{n // 10}", "version": n % 10 + 1}
                schema = {"type": "enum", "name": f"E{n}", "symbols": ["A"], "doc": noise(1000)}
                value = {**name, "id": n, "schema": json.dumps(schema), "deleted": False}
                versions.append((json.dumps({"keytype": "SCHEMA", **name, "magic": 1}).encode(), json.dumps(value).encode(), []))
            source.append("_schemas", records.batch(versions))

        backup.create(source)
        equal(backup.run("drill")["schemas"], 10000, "the schemas that a registry reads")


@case(seconds=600, needs=())
def connectors_alerts_and_views() -> None:
    """A source has an offset for each of 6,000 files, which are more than one batch of their topic takes."""
    with sites({}, {}) as (source, target, hook):
        at = Cluster(source.bootstrap)
        at.create("orders")
        for n in range(100):
            source.api.create(f"out{n}", hook.sink(headers=f"X-Long:{noise(20000)}"), initial_state="STOPPED")
        source.api.create("in", {"connector.class": "FileStreamSource", "file": f"{source.files}/in.log", "topic": "orders"}, initial_state="STOPPED")

        for _ in range(12):
            offsets = [(json.dumps(["in", {"filename": noise(1000)}]).encode(), b'{"position":1}', []) for _ in range(500)]
            at.append("__ottla_connect_offsets", records.batch(offsets))
        for n in range(200):
            command(source, "alert", "silence", "GroupBehind", "--group", f"g{n}", "--reason", "r" * 200)
        command(source, "sql", ";".join(f"CREATE VIEW v{n} AS SELECT '{noise(400)}' AS c" for n in range(200)))

        backup = Backup(f"{case_folder()}/backup")
        restored = there_and_back(backup, at, Cluster(target.bootstrap))
        equal([restored[key] for key in ("connectors", "alert_settings", "sql_definitions")], [101, 200, 200], "the services")
        equal(len(Cluster(target.bootstrap).values("__ottla_connect_offsets")), 6000, "the source's offsets")


if __name__ == "__main__":
    main()
