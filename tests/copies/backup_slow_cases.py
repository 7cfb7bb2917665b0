"""ottla backup with Apache Kafka, S3, several brokers, kills, and sources that change under it."""

import contextlib
import hashlib
import json
import os
import pathlib
import shutil
import signal
import threading

from lib import records, s3, tiering, wire
from lib.aws import DatedBucket
from lib.backups import POLICY_VIOLATION, SECURED, SMALL, Backup, Cluster, cluster, folder_backup
from lib.case import case, check, equal, main, unique, wait_for
from lib.grants import previous_release
from lib.http_mock import response
from lib.nodes import BOTH, Nodes
from lib.old_kafka import OldKafka

URL = f"s3://{s3.BUCKET}/backups"
OFFSET_NOT_AVAILABLE = 78
LOCAL_START = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": -4}]}]


def fill(source, topic, mib, partition=0):
    batch = records.batch([os.urandom(256 << 10)])
    for _ in range(4 * mib):
        source.append(topic, batch, partition)


class Stall:
    """A fault of the mock: the request waits until it is released."""

    def __init__(self):
        self.reached, self.released = threading.Event(), threading.Event()

    def __call__(self, work):
        self.reached.set()
        self.released.wait()
        return work()

    def wait(self):
        check(self.reached.wait(120), "the request has not come")


def passes(work):
    return work()


@case(300, needs=())
def damage_to_saved_records_of_a_compacted_topic_stops_no_backup():
    with cluster(2) as source, folder_backup() as backup, folder_backup() as fresh:
        node = source.nodes[1]
        source.ottla("topic", "create", "t", "-r", "2", "-c", "cleanup.policy=compact")
        for key in b"first", b"second":
            source.append("t", records.batch([(key, os.urandom(200000), [])]))
        backup.create(source)

        # The damage waits for a repair while the other replica is down.
        for stopped in source.nodes[2], node:
            stopped.signal(signal.SIGTERM)
            stopped.ended()
        segment = pathlib.Path(node.data, "t-0", f"{0:020}.log")
        segment.write_bytes(segment.read_bytes().replace(b"first", b"worst"))
        node.start()
        source.nodes.in_sync(node, "t", 1)
        source.append("t", records.batch([(b"third", b"x", [])]))

        backup.create(source, "--timeout-ms", 5000)
        check(any(b"third" in path.read_bytes() for path in backup.files()), "the new record is not saved")
        backup.said("may be damaged")
        fresh.fails("its first records", "create", "-b", source.bootstrap, "--timeout-ms", 5000)


@case(1200, needs=("java",))
def apache_kafka_2_1_is_saved_though_its_last_batches_are_compacted_away():
    """It has no topic ids, and no request for quotas."""
    with OldKafka() as kafka, cluster() as target, folder_backup() as backup:

        def until_accepted(api, version, **fields):
            with wire.Connection(kafka.bootstrap, seconds=60) as c:
                wait_for(lambda: wire.errors_in(c.call(api, version, **fields)) == {0}, f"{api} to succeed", 120)

        def produce(key):
            data = [{"name": "t", "partitionData": [{"index": 0, "records": records.batch([(key, key, [])])}]}]
            until_accepted("Produce", 7, acks=-1, timeoutMs=30000, topicData=data)

        compacted = [{"name": "cleanup.policy", "value": "compact"}]
        until_accepted("CreateTopics", 3, topics=[{"name": "t", "numPartitions": 1, "replicationFactor": 1, "configs": compacted}], timeoutMs=30000)
        produce(b"a")
        backup.fails("--without quotas", "create", "-b", kafka.bootstrap)
        backup.create(kafka, "--without", "quotas")

        # What its cleaner leaves of a log whose last records were tombstones, and whose active segment is empty.
        kafka.stop()
        pathlib.Path(kafka.data, "t-0", f"{10:020}.log").touch()
        pathlib.Path(kafka.data, "replication-offset-checkpoint").write_text("0\n1\nt 0 10\n", encoding="ascii")
        kafka.start()
        for _ in range(2):
            backup.create(kafka, "--without", "quotas")
            check("lost" not in backup.warnings, backup.warnings)
        backup.restore(target)
        equal((target.values("t"), target.produce("t", (b"b", b"b", []))), ([b"a"], 10), "the records, and the next offset")

        produce(b"c")
        backup.create(kafka, "--without", "quotas")
        backup.restore(target, "--prefix", "later.")
        equal((target.values("later.t"), target.offset("later.t")), ([b"a", b"c"], 11), "the records, and the end")


@case(seconds=300, needs=["reference"])
def apache_kafka_is_saved_but_not_restored_into():
    source, topic, group = Cluster(os.environ["REFERENCE"]), unique("orders"), unique("billing")
    with cluster() as target, folder_backup() as backup:
        source.create(topic, 2, retention_ms=-1)
        source.produce(topic, b"a", b"b")
        source.delete_records(topic, 1)
        backup.create(source, "--topics", topic)
        source.transact(unique("aborted"), topic, b"no", False)
        fill(source, topic, 10)
        source.commit(group, topic, 2, "note")
        created = backup.create(source, "--topics", topic)
        check(created["new_bytes"] < created["bytes"], "everything was saved again")
        equal(json.loads(source.values("__ottla_backups")[-1])["time_ms"], created["time_ms"], "the cluster's note")

        backup.fails("Apache Kafka", "restore", "-b", source.bootstrap, "--prefix", "new.")
        backup.restore(target, "--topics", topic)
        check(target.log(topic) == source.log(topic), "the logs differ")
        equal(target.commits(group), {topic: (2, "note")}, "the commits")


@case(seconds=300, needs=())
def three_brokers_and_large_logs():
    with cluster(3, offsets_topic_num_partitions=6) as source, cluster(3) as target, folder_backup() as backup:
        source.create("orders", 40, 3)
        fill(source, "orders", 30)
        for partition in range(1, 40):
            source.produce("orders", b"%d" % partition, partition=partition)
        for group in range(12):
            source.commit(f"group-{group}", "orders", group)
        equal(backup.create(source)["groups"], 12, "the groups of all brokers")

        point = backup.files("points/*")[0].read_text()
        check(all(hashlib.sha256(log.read_bytes()).hexdigest() in point for log in backup.files()), "a SHA-256 is wrong")

        backup.restore(target, "--replicas", 3)
        for partition in range(40):
            check(target.log("orders", partition) == source.log("orders", partition), f"partition {partition} differs")
        equal([target.commits(f"group-{group}")["orders"][0] for group in range(12)], list(range(12)), "the commits")

        # A restored cluster can be saved and restored in turn.
        target.produce("orders", b"in the new era")
        with folder_backup() as again:
            again.create(target)
            again.restore(source, "--prefix", "again.", "--without", "groups")
        check(source.log("again.orders") == target.log("orders"), "the logs differ")

        target.insist("FindCoordinator", 3, key="group-1")
        protocols = [{"name": "range", "metadata": b""}]
        target.insist("JoinGroup", 3, groupId="group-1", sessionTimeoutMs=300000, rebalanceTimeoutMs=1000, memberId="",
                      protocolType="other", protocols=protocols)  # fmt: skip
        backup.fails("has members", "restore", "-b", target.bootstrap, "--prefix", "new.")
        equal(target.topics(), ["orders"], "the topics")


@case(seconds=120, needs=())
def a_lost_tail_and_another_cluster():
    with cluster() as source, folder_backup() as backup:
        node = source.nodes[1]
        source.create("orders")
        source.produce("orders", b"kept")
        node.freeze()
        shutil.copytree(node.data, f"{node.data}.old")
        node.signal(signal.SIGCONT)
        source.produce("orders", b"lost")
        first = backup.create(source)["time_ms"]

        node.kill()
        shutil.rmtree(node.data)
        os.rename(f"{node.data}.old", node.data)
        node.start()
        source.nodes.complete()
        source.produce("orders", b"else", now=first)
        backup.create(source)
        backup.said("has lost records")

        backup.fails("does not continue", "restore", "-b", source.bootstrap, "--until", first + 1, "--prefix", "old.")
        backup.restore(source, "--until", first + 1, "--prefix", "old.", "--inexact")
        backup.restore(source, "--prefix", "new.")
        equal([source.values(f"{age}.orders") for age in ("old", "new")], [[b"kept", b"lost"], [b"kept", b"else"]], "both histories")

        other = Nodes(BOTH, **SMALL)
        shutil.rmtree(other[1].data)
        other[1].format({}, cluster="AnotherClusterIdAAAAAA")
        with other:
            backup.fails("a separate URL", "create", "-b", other[1].bootstrap)


@case(seconds=120, needs=())
def other_records_in_the_same_epoch():
    with cluster() as source, folder_backup() as backup:
        source.create("orders")
        source.produce("orders", b"lost", now=1)
        backup.create(source)

        segment = next(pathlib.Path(source.nodes[1].data).glob("orders-0/*.log"))
        with open(segment, "r+b") as file:
            file.write(records.batch([b"else"], now=1, partitionLeaderEpoch=0))
        backup.create(source)
        backup.said("has lost records")


@case(seconds=180, needs=())
def a_missed_tombstone_brings_no_key_back():
    with cluster(log_cleaner_backoff_ms=20) as source, folder_backup() as backup:
        source.create("users", cleanup_policy="compact", delete_retention_ms=1, segment_ms=1, min_cleanable_dirty_ratio=0)
        source.produce("users", (b"alice", b"here", []))
        source.produce("users", (b"bob", b"here", []))
        backup.create(source)

        def keys(topic):
            return [key for _, key, _, _ in records.records_of(b"".join(source.log(topic)[2]))]

        source.produce("users", (b"alice", None, []))
        wait_for(lambda: source.produce("users", (b"clock", b"", [])) and b"alice" not in keys("users"), "the tombstone to go", 120)
        backup.create(source)
        backup.restore(source, "--prefix", "new.", "--config", "min.compaction.lag.ms=1d")
        equal(set(keys("new.users")), {b"bob", b"clock"}, "the keys")
        equal(source.offset("new.users"), source.offset("users"), "the end")


@case(seconds=120, needs=())
def small_objects_are_merged_and_old_ones_dropped():
    with cluster() as source, folder_backup() as backup:
        source.create("orders")
        for number in range(20):
            source.produce("orders", b"%02d" % number)
            backup.create(source)
        backup.run("prune", "--keep", 1)
        equal(len(backup.files()), 4, "the objects")

        source.delete_records("orders", 18)
        backup.create(source)
        backup.run("prune", "--keep", 1)
        equal(len(backup.files()), 2, "the objects after the start has moved")
        backup.restore(source, "--prefix", "new.")
        equal(source.log("new.orders"), source.log("orders"), "the log")


@case(seconds=300, needs=())
def prune_and_other_runs_during_a_run():
    mock = DatedBucket()
    backup = Backup(URL, mock.env)

    def stalled_run(source, value):
        """Its marker and its object are stored, and its point is not."""
        source.produce("orders", value)
        stall = Stall()
        mock.faults = [passes, passes, stall]
        process = backup.start("create", "-b", source.bootstrap)
        stall.wait()
        return process, stall

    with cluster() as source:
        source.create("orders")
        source.produce("orders", b"first")
        backup.create(source)

        # The newest point needs none of the stalled run's objects.
        process, stall = stalled_run(source, b"second")
        source.delete_records("orders", 2)
        backup.create(source)
        equal(backup.run("prune", "--keep", 1)["deleted_objects"], 0, "what prune takes from a running backup")
        stall.released.set()
        backup.finish(process)
        equal(backup.run("verify")["points"], 3, "the points")

        # A run that looks dead, but is not.
        process, stall = stalled_run(source, b"third")
        mock.modified.update(dict.fromkeys(mock.modified, 0))
        equal(backup.run("prune", "--keep", 1)["deleted_objects"], 3, "the deleted objects")
        stall.released.set()
        backup.finish(process, status=1)
        equal(backup.run("verify")["points"], 1, "the points")

        process, stall = stalled_run(source, b"fourth")
        process.kill()
        process.wait()
        equal(backup.run("prune", "--keep", 1)["deleted_objects"], 1, "what a killed run has left")
        backup.create(source)
        backup.restore(source, "--prefix", "new.")
        equal(source.values("new.orders"), [b"third", b"fourth"], "the records")


def fetch_errors(target, topic):
    """Of a consumer, and of a share consumer."""
    asked = [{"topic": topic, "partitions": [{"partition": 0, "partitionMaxBytes": 1 << 20}]}]
    plain = target.ask("Fetch", 12, topics=asked)

    member = {"groupId": "sharing", "memberId": "m" * 22}
    target.insist("FindCoordinator", 3, key="sharing")
    target.insist("ShareGroupHeartbeat", 1, **member, memberEpoch=0, subscribedTopicNames=[topic])
    topic_id = target.ask("Metadata", 12, topics=[{"name": topic}])["topics"][0]["topicId"]
    asked = [{"topicId": topic_id, "partitions": [{"partitionIndex": 0}]}]
    limits = {"maxWaitMs": 50, "minBytes": 1, "maxBytes": 1 << 20, "maxRecords": 100, "batchSize": 100}
    shared = target.ask("ShareFetch", 1, **member, shareSessionEpoch=0, topics=asked, **limits)
    return [part["errorCode"] for answer in (plain, shared) for each in answer["responses"] for part in each["partitions"]]


@case(seconds=300, needs=())
def a_killed_restore_is_run_again():
    mock = s3.S3Mock()
    backup = Backup(URL, mock.env)
    shares = {"share_coordinator_state_topic_" + key: 1 for key in ("num_partitions", "replication_factor", "min_isr")}
    with cluster() as source, cluster(**shares) as target:
        source.create("orders")
        source.commit("billing", "orders", 0)
        for value in (b"one", b"two"):
            source.produce("orders", value)
            mock.faults = [lambda work: response(503), lambda work: work()[:0]]
            backup.create(source)

        # The point and both objects have been checked.
        stall = Stall()
        mock.faults_of["get"] = [passes, passes, passes, passes, stall]
        process = backup.start("restore", "-b", target.bootstrap)
        stall.wait()
        process.kill()
        process.wait()

        data = [{"name": "orders", "partitionData": [{"index": 0, "records": records.batch([b"early"])}]}]
        target.offset("orders")
        answer = target.ask("Produce", 9, acks=-1, timeoutMs=30000, topicData=data)
        equal(answer["responses"][0]["partitionResponses"][0]["errorCode"], POLICY_VIOLATION, "an unfinished topic's answer")

        # The Denies that guard its records do not exist yet.
        wait_for(lambda: fetch_errors(target, "orders") == [OFFSET_NOT_AVAILABLE] * 2, "both kinds of consumer to be refused", 60, 0.2)
        with folder_backup() as another:
            another.create(target, "--without", "groups")
            another.said("'orders' is not saved, because its restore has not finished")
        backup.fails("Finish the restore first", "create", "-b", target.bootstrap, "--without", "groups", "--accept-smaller")

        # An object that changes between the passes: in its record, and in the header before that.
        for problem, at in (("CORRUPT_MESSAGE", -2), ("has changed", -12)):
            mock.faults_of["get"] = [passes, passes, passes, lambda work, at=at: work()[:at] + b"X" + work()[at + 1 :]]
            backup.fails(problem, "restore", "-b", target.bootstrap)
            wait_for(lambda: not target.topics(), "the unfinished topic to be deleted")

        backup.restore(target)
        equal((target.log("orders"), target.commits("billing")), (source.log("orders"), {"orders": (0, "")}), "the second restore")

        mock.outage = lambda work: response(503)
        backup.fails("503", "create", "-b", source.bootstrap, "--retry-ms", 0)


@case(seconds=1800, needs=())
def a_rule_for_a_host_name_is_restored():
    """It matches nobody. But under allow.everyone.if.no.acl.found, a topic that loses its only rule is open to all."""
    with cluster(**SECURED) as source, cluster(**SECURED) as target, folder_backup() as backup:
        source.create("pay")
        source.ottla("acl", "add", "bob", "read", "topic", "pay", "--host", "app.example.org")
        wait_for(lambda: "bob" in source.ottla("acl", "list"), "the rule")
        backup.create(source)

        backup.restore(target)
        wait_for(lambda: "app.example.org" in target.ottla("acl", "list"), "the restored rule")


@case(seconds=1800, needs=())
def a_deny_is_named_and_checked_before_the_records():
    with cluster(**SECURED) as source, folder_backup() as backup:
        source.create("pay")
        source.ottla("acl", "add", "bob", "read", "topic", "p*", "--deny", "--host", "10.0.0.0/8")
        wait_for(lambda: "bob" in source.ottla("acl", "list"), "the rule")
        backup.create(source)

        backup.restore(source, "--prefix", "old-", "--dry-run")
        backup.said("`bob read topic old-pay --host 10.0.0.0/8 --deny` comes back")

        with contextlib.ExitStack() as stack:
            with previous_release():
                older = stack.enter_context(cluster(**SECURED))
            backup.fails("would ignore a rule for the host 10.0.0.0/8", "restore", "-b", older.bootstrap, "--dry-run")


@case(seconds=300, needs=())
def runs_that_begin_during_a_prune():
    mock = s3.S3Mock()
    backup = Backup(URL, mock.env)
    with cluster() as source:
        source.create("orders")
        source.produce("orders", b"old")
        backup.create(source)

        # Prune has seen no marker. One run then builds on the first point, and a later one needs nothing of it.
        listing, publishing = Stall(), Stall()
        mock.faults_of["list"] = [passes, passes, passes, listing]
        prune = backup.start("prune", "--keep", 1)
        listing.wait()
        mock.faults = [passes, publishing]
        run = backup.start("create", "-b", source.bootstrap)
        publishing.wait()
        source.delete_records("orders", 1)
        backup.create(source)

        listing.released.set()
        equal(backup.finish(prune)["deleted_objects"], 0, "the deleted objects")
        publishing.released.set()
        backup.finish(run)
        equal(backup.run("verify")["points"], 3, "the points")

        # What a prune takes away during a verify is no damage.
        reading = Stall()
        mock.faults_of["get"] = [passes, reading]
        verify = backup.start("verify")
        reading.wait()
        backup.run("prune", "--keep", 1)
        reading.released.set()
        equal(backup.finish(verify)["points"], 1, "the points that are left")


@contextlib.contextmanager
def after_the_survey(mock, backup, source):
    """Starts a backup, and holds it up once it knows the offsets of the cluster. Gives its process."""
    stall = Stall()
    mock.faults_of["list"] = [passes, passes, passes, stall]
    process = backup.start("create", "-b", source.bootstrap)
    stall.wait()
    yield process
    stall.released.set()


@case(seconds=300, needs=())
def records_are_deleted_during_a_run():
    mock = s3.S3Mock()
    backup = Backup(URL, mock.env)
    with cluster() as source:
        for topic in ("some", "all"):
            source.create(topic)
            source.produce(topic, b"saved")
        first = backup.create(source)["time_ms"]
        for topic in ("some", "all"):
            for value in (b"missed", b"kept"):
                source.produce(topic, value)

        with after_the_survey(mock, backup, source) as process:
            source.delete_records("some", 2)
            source.produce("all", b"later")
            source.delete_records("all", 4)
        backup.finish(process)
        backup.said("topic 'some', partition 0: the records before offset 2 were deleted during the backup")
        backup.said("topic 'all', partition 0: the records before offset 4 were deleted during the backup")

        backup.restore(source, "--prefix", "new.")
        for topic in ("some", "all"):
            equal(source.log(f"new.{topic}"), source.log(topic), f"the log of {topic}")
        backup.restore(source, "--until", first, "--prefix", "old.")
        equal(source.values("old.some"), [b"saved"], "the records of the earlier point")


@case(seconds=300, needs=())
def a_tail_is_lost_during_a_run():
    mock = s3.S3Mock()
    backup = Backup(URL, mock.env)
    with cluster() as source:
        node = source.nodes[1]
        source.create("orders")
        backup.create(source)
        node.freeze()
        shutil.copytree(node.data, f"{node.data}.old")
        node.signal(signal.SIGCONT)
        source.produce("orders", b"deleted", b"lost")
        source.delete_records("orders", 1)  # so the backup asks for an offset beyond the new end

        with after_the_survey(mock, backup, source) as process:
            node.kill()
            shutil.rmtree(node.data)
            os.rename(f"{node.data}.old", node.data)
            node.start()
            source.nodes.complete()
        backup.finish(process, 1)
        backup.said("the cluster has lost these records during the backup")
        equal(len(backup.run("list")), 1, "the restore points")


@case(seconds=300, needs=())
def a_topic_is_deleted_during_a_run():
    mock = s3.S3Mock()
    backup = Backup(URL, mock.env)
    with cluster() as source:
        for topic in ("brief", "orders"):
            source.create(topic)
        backup.create(source)
        for topic in ("brief", "orders"):
            source.produce(topic, b"one")
            source.commit("billing", topic, 1)

        with after_the_survey(mock, backup, source) as process:
            source.delete("brief")
        equal(backup.finish(process)["topics"], 1, "the topics")
        backup.said("deleted during the backup")
        backup.restore(source, "--prefix", "new.")
        equal(source.commits("billing"), {"orders": (1, ""), "new.orders": (1, "")}, "the commits")


@case(seconds=300, needs=())
def remote_records_are_saved():
    with tiering.tiered() as nodes, cluster() as target, folder_backup() as backup:
        partition = tiering.Partition(nodes)
        partition.write(21)
        wait_for(lambda: partition.ask_leader("ListOffsets", 8, replicaId=-1, topics=LOCAL_START)["topics"][0]["partitions"][0]["offset"] >= 18,
                 "the records to leave the disk", 120)  # fmt: skip
        backup.create(nodes[1])
        partition.write(1)
        equal(backup.create(nodes[1])["new_objects"], 1, "what is new")

        backup.restore(target)
        equal(target.values("t"), [tiering.value_of(offset) for offset in range(22)], "the records")


@case(seconds=600, needs=())
def many_partitions_and_large_batches():
    def peak_mib(verb, *words):
        process = backup.start(verb, "-b", source.bootstrap, *words)
        _, status, usage = os.wait4(process.pid, 0)
        equal(status, 0, f"the status of {verb}, which said {process.stderr.read()!r}")
        return usage.ru_maxrss >> 10

    with cluster() as source, folder_backup() as backup:
        source.create("wide", 300)
        source.create("large", max_message_bytes=16 << 20)
        batch = records.batch([os.urandom(900 << 10)])
        for partition in range(300):
            source.append("wide", batch, partition)
        source.produce("large", os.urandom(10 << 20))

        peaks = [peak_mib("create"), peak_mib("restore", "--prefix", "new.")]
        check(max(peaks) < 200, f"280 MiB of records took {peaks} MiB of memory")
        for log in (("large", 0), ("wide", 0), ("wide", 299)):
            check(source.log(f"new.{log[0]}", log[1]) == source.log(*log), f"{log} differs")


@case(seconds=120, needs=())
def followers_learn_where_a_restored_log_ends():
    with cluster() as source, cluster(3) as target, folder_backup() as backup:
        source.create("orders")
        fill(source, "orders", 10)
        backup.create(source)
        backup.restore(target, "--replicas", 3)

        asked = [{"topic": "orders", "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1}]}]
        for node in target.nodes.all:
            wait_for(lambda n=node: n.ask("Fetch", 12, topics=asked)["responses"][0]["partitions"][0]["highWatermark"] == 40, "the end", 60)


@case(seconds=120, needs=())
def schemas_keep_their_ids():
    with cluster() as source, cluster() as target, folder_backup() as backup:

        def register(where, subject, kind):
            file = backup.folder.with_name(f"{subject}.avsc")
            file.write_text(f'{{"type": "{kind}"}}')
            return json.loads(where.ottla("schema", "register", subject, str(file), "--json"))["id"]

        ids = [register(source, "a", "string"), register(source, "b", "int")]
        backup.create(source)
        backup.restore(target)
        equal(target.ottla("schema", "get", "b", "--json"), source.ottla("schema", "get", "b", "--json"), "the schema")
        check(register(target, "c", "long") > max(ids), "an id is used again")
        check("long" in target.ottla("schema", "get", "c"), "the new schema is lost")


@case(seconds=400, needs=())
def seaweedfs():
    with s3.seaweedfs() as url, cluster() as source:
        backup = Backup(URL, s3.environment(url))
        source.create("orders")
        for _ in range(2):
            fill(source, "orders", 9)
            backup.create(source)
        equal(backup.run("prune", "--keep", 1)["deleted_points"], 1, "the pruned points")
        check(backup.run("verify")["ok"], "the backup")
        backup.restore(source, "--prefix", "new.")
        check(source.log("new.orders") == source.log("orders"), "the logs differ")


if __name__ == "__main__":
    main()
