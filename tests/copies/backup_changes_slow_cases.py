"""What `ottla backup create` saves of a cluster that changes during the run, or that compacts between two runs."""

import contextlib
import itertools
import json
import struct
import threading

from lib import records
from lib.backups import AUTHORIZER, SMALL, Cluster, cluster, folder_backup
from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.proxy import Proxy

FETCH, LIST_OFFSETS, LIST_GROUPS, DESCRIBE_CONFIGS = 1, 2, 16, 32
EAGER = {"cleanup_policy": "compact", "segment_ms": 1, "min_cleanable_dirty_ratio": 0}
KEYS = [b"%03d" % number for number in range(100)]


def api_of(request):
    """None for the survey's look at the first 64 KiB of a compacted topic: changes must come when its records are saved."""
    api = struct.unpack_from(">h", request, 4)[0]
    return None if api == FETCH and struct.pack(">qi", -1, 64 << 10) in request else api  # no log start, and that limit


class Source(Cluster):
    """Backups reach it through a proxy, which can change the cluster before it passes a request on."""

    def __init__(self, broker, proxy):
        super().__init__(broker.bootstrap)
        self.proxy, self.proxied = proxy, Cluster(proxy.address)

    def save(self, backup, api, change, about=b"", at=(0,)):
        """Makes the change before those of the requests that contain `about`, counted from 0."""
        numbers, done = itertools.count(), []

        def inspect(request):
            if api_of(request) == api and about in request and next(numbers) in at:
                change()
                done.append(True)

        self.proxy.inspect = inspect
        created = backup.create(self.proxied, "--timeout-ms", 200000)
        self.proxy.inspect = lambda request: None
        check(done, "the change was not made")
        return created

    def id_of(self, topic):
        return bytes.fromhex(self.ask("Metadata", 12, topics=[{"name": topic}])["topics"][0]["topicId"])

    def put(self, topic, keys, value):
        return self.produce(topic, *((key, value, []) for key in keys))

    def clean_until(self, topic, is_clean):
        """The cleaner leaves the active segment alone, so this keeps writing."""
        wait_for(lambda: self.put(topic, [b"clock"], b"") and is_clean(records_in(self, topic)), "the cleaner", 180, 0.05)

    def update(self, topic, keys, value):
        """Returns when the older values are gone."""
        first = self.put(topic, keys, value)
        self.clean_until(topic, lambda log: not any(offset < first and key in keys for offset, key, _, _ in log))


@contextlib.contextmanager
def source_cluster(kind="ottla"):
    settings = {key.replace("_", "."): value for key, value in SMALL.items()}
    broker = Broker(kind, extra={**settings, "log.cleaner.backoff.ms": 20})
    try:
        proxy = Proxy(broker)
        broker.format()
        broker.start()
        yield Source(broker, proxy)
    finally:
        broker.close()


def records_in(where, topic):
    return list(records.records_of(b"".join(batch for batch in where.log(topic)[2] if not batch[22] & 0x20)))


def table_of(where, topic):
    latest = {key: value for _, key, value, _ in records_in(where, topic)}
    return {key: value for key, value in latest.items() if value is not None and key != b"clock"}


def restore(backup, target, prefix=""):
    backup.restore(target, "--prefix", prefix, "--config", "min.compaction.lag.ms=1d")


def keys_are_updated_and_cleaned_during_a_run(kind):
    with source_cluster(kind) as source, cluster() as target, folder_backup() as backup:
        source.create("users", **EAGER)
        source.create("orders")
        source.put("users", KEYS, b"old")

        def change():
            source.produce("orders", b"before the update")
            source.update("users", KEYS[50:], b"new")

        source.save(backup, FETCH, change, source.id_of("users"))
        equal(backup.warnings, "", "the warnings")
        restore(backup, target)
        equal(table_of(target, "users"), table_of(source, "users"), "the keys")
        equal(target.values("orders"), [b"before the update"], "the other topic, at the same moment")

        # The same on top of a point, whose new keys are replaced before they are read.
        added = [b"added", b"too"]
        source.put("users", added, b"old")
        source.save(backup, FETCH, lambda: source.update("users", added, b"new"), source.id_of("users"))
        restore(backup, target, "second.")
        equal(table_of(target, "second.users"), table_of(source, "users"), "the keys of the second point")


@case(seconds=600, needs=())
def keys_that_are_updated_during_a_run_are_saved():
    keys_are_updated_and_cleaned_during_a_run("ottla")


@case(seconds=900, needs=("java",))
def keys_that_apache_kafka_cleans_during_a_run_are_saved():
    keys_are_updated_and_cleaned_during_a_run("kafka")


@case(seconds=600, needs=())
def a_cleaner_that_overtakes_every_survey_costs_no_key():
    with source_cluster() as source, folder_backup() as backup:
        source.create("users", **EAGER)
        source.put("users", KEYS, b"first")
        source.transact("writer", "users", (b"paid", b"yes", []), True)
        is_surveying, rounds = threading.Event(), itertools.count()

        def inspect(request):
            api = api_of(request)
            if api == DESCRIBE_CONFIGS:
                is_surveying.set()
            elif api == FETCH and topic_id in request and is_surveying.is_set():
                is_surveying.clear()
                source.transact("writer", "users", (b"paid", b"again", []), True)
                source.update("users", KEYS, b"%d" % next(rounds))

        topic_id, source.proxy.inspect = source.id_of("users"), inspect
        backup.create(source.proxied, "--timeout-ms", 200000)
        check(next(rounds) > 2, "the run has not surveyed the cluster again")
        backup.said("'users' is saved up to a later moment than the rest of the cluster, which may tear transactions")
        check("atomic" not in json.loads(backup.files("points/*")[0].read_text()), "the point claims to tear no transaction")
        restore(backup, source, "new.")
        equal(table_of(source, "new.users"), table_of(source, "users"), "the keys")


@case(seconds=1800, needs=())
def a_cleaner_that_overtakes_every_fetch_fails_the_run_and_costs_no_earlier_point():
    with source_cluster() as source, folder_backup() as backup:
        source.create("users", **EAGER)
        source.put("users", KEYS[:2], b"first")
        exact = backup.create(source)["point"]

        def inspect(request):
            if api_of(request) == FETCH and topic_id in request:
                source.update("users", KEYS[:2], b"later")

        source.put("users", KEYS[:2], b"second")
        topic_id, source.proxy.inspect = source.id_of("users"), inspect
        process = backup.start("create", "-b", source.proxied.bootstrap, "--timeout-ms", 200000)
        process.wait(1500)
        backup.finish(process, 1)
        backup.said("may lack keys of topic 'users'")
        restore(backup, source, "new.")
        backup.said("so it may lack keys")

        equal(backup.run("prune", "--keep", 1)["deleted_points"], 0, "the deleted points")
        backup.said(f"{exact} is kept, because it is the last backup of keys")
        backup.create(source)
        equal(backup.run("prune", "--keep", 1)["deleted_points"], 2, "the deleted points after a successful run")


@case(seconds=600, needs=())
def a_key_that_is_deleted_while_its_log_is_read_stays_deleted():
    with source_cluster() as source, folder_backup() as backup:
        source.create("users", cleanup_policy="compact", delete_retention_ms=1, segment_ms=1, min_compaction_lag_ms=10**9)
        source.put("users", [b"alice", b"bob"], b"here")
        for number in range(10):  # more than one fetch
            source.put("users", [b"%d" % number], bytes(1000000))
        source.put("users", [b"alice"], None)

        def change():
            source.ottla("config", "set", "topic", "users", "min.compaction.lag.ms=0", "min.cleanable.dirty.ratio=0")
            source.clean_until("users", lambda log: all(key != b"alice" for _, key, _, _ in log))

        source.save(backup, FETCH, change, source.id_of("users"), at=(1,))
        restore(backup, source, "new.")
        equal(sorted(table_of(source, "new.users")), sorted(table_of(source, "users")), "the keys")


@case(seconds=900, needs=())
def keys_that_are_deleted_during_every_reading_are_warned_of():
    with source_cluster() as source, folder_backup() as backup:
        source.create("users", delete_retention_ms=1, **EAGER)
        source.put("users", KEYS, b"here")
        for number in range(10):  # more than one fetch
            source.put("users", [b"large %d" % number], bytes(1000000))
        source.update("users", KEYS[-1:], b"behind a gap")
        keys = iter(KEYS)

        def inspect(request):
            asked = request.partition(topic_id)[2]  # the count of partitions, the index, the epoch and the offset
            if api_of(request) == FETCH and asked and struct.unpack_from(">biiq", asked)[3] == 0:
                key = next(keys)
                source.put("users", [key], None)
                wait_for(lambda: source.put("users", [b"clock"], b"") and key not in first_keys(), "the cleaner", 180, 0.2)

        def first_keys():
            batch = next(iter(records.headers_of(source.fetch("users", 0, 0)["records"])))[1]
            return [key for _, key, _, _ in records.records_of(bytes(batch))]

        topic_id, source.proxy.inspect = source.id_of("users"), inspect
        backup.create(source.proxied, "--timeout-ms", 200000)
        backup.said("may have keys that were deleted or aborted")
        backup.restore(source, "--prefix", "new.", "--dry-run")
        backup.said("so it may have keys that were deleted or aborted")


@case(seconds=600, needs=())
def what_is_purged_between_two_runs_stays_purged():
    """Both runs see a delete.retention.ms of a day."""
    with source_cluster() as source, folder_backup() as backup:
        source.create("users", **EAGER)
        source.put("users", [b"alice", b"bob"], b"here")
        large = [b"large %d" % number for number in range(10)]  # more than one object
        for key in large:
            source.put("users", [key], bytes(1000000))
        source.transact("writer", "users", (b"aborted", b"here", []), None)
        source.put("users", [b"carol"], b"here")  # the last batch, by which the next run recognizes the log
        backup.create(source)

        source.transact("writer", "users", (b"committed", b"here", []), True)  # aborts the open transaction first
        source.put("users", [b"alice"], None)
        source.ottla("config", "set", "topic", "users", "delete.retention.ms=1")
        source.clean_until("users", lambda log: not {b"alice", b"aborted"} & {key for _, key, _, _ in log})
        source.ottla("config", "set", "topic", "users", "delete.retention.ms=86400000")

        backup.create(source)
        restore(backup, source, "new.")
        equal(sorted(table_of(source, "new.users")), [b"bob", b"carol", b"committed", *large], "the keys")


@case(seconds=300, needs=())
def a_short_timeout_meets_an_open_transaction_that_the_user_may_not_see():
    with cluster(**AUTHORIZER, allow_everyone_if_no_acl_found="true") as source, folder_backup() as backup:
        source.create("orders")
        source.transact("writer", "orders", b"open", None)
        source.ottla("acl", "add", "alice", "describe", "transactional-id", "writer")
        wait_for(lambda: not source.ask("ListTransactions", 0)["transactionStates"], "the ACL")

        def is_saved():
            process = backup.start("create", "-b", source.bootstrap, "--timeout-ms", 300)
            said = process.communicate(timeout=240)[1]
            check(process.returncode in (0, 1), f"the status {process.returncode}, after {said!r}")
            return process.returncode == 0

        wait_for(is_saved, "a run without a timeout", 240)


@case(seconds=300, needs=())
def topics_change_during_the_survey():
    with source_cluster() as source:
        source.create("orders")

        for api in (DESCRIBE_CONFIGS, LIST_OFFSETS):
            source.create("brief")
            with folder_backup() as backup:
                equal(source.save(backup, api, lambda: source.delete("brief"), b"brief")["topics"], 1, "the topics")

        def grow():
            source.insist("CreatePartitions", 2, topics=[{"name": "orders", "count": 2, "assignments": None}], timeoutMs=30000)
            source.produce("orders", b"first", partition=1)
            source.produce("orders", b"second")

        with folder_backup() as backup:
            source.save(backup, LIST_OFFSETS, grow, b"orders")
            backup.restore(source, "--prefix", "new.")
        for partition in (0, 1):
            equal(source.log("new.orders", partition), source.log("orders", partition), f"partition {partition}")


@case(seconds=300, needs=())
def records_go_while_they_are_read():
    with source_cluster() as source:

        def create_again():
            source.delete("orders")
            source.create("orders")
            source.produce("orders", b"of the new topic")

        def expire():
            source.delete_records("orders", source.produce("orders", b"expired") + 1)
            source.produce("orders", b"kept")

        source.create("orders")
        source.produce("orders", b"of the old topic")
        for change, value in ((create_again, b"of the new topic"), (expire, b"kept")):
            with folder_backup() as backup:
                source.save(backup, FETCH, change, source.id_of("orders"))
                backup.said("deleted during the backup")
                backup.restore(source, "--topics", "orders", "--prefix", f"{change.__name__}.")
            equal(source.values(f"{change.__name__}.orders"), [value], "the records")


@case(seconds=300, needs=())
def schemas_are_saved_up_to_a_later_moment_than_records():
    with source_cluster() as source, folder_backup() as backup, folder_backup() as chosen:
        source.create("_schemas", cleanup_policy="compact")
        source.create("orders")
        source.put("_schemas", [b"first"], b"schema")

        source.save(backup, FETCH, lambda: source.put("_schemas", [b"second"], b"schema"), source.id_of("_schemas"))
        backup.restore(source, "--prefix", "new.")
        equal(sorted(table_of(source, "new._schemas")), [b"first", b"second"], "the schemas")

        chosen.create(source, "--topics", "orders")
        chosen.said("--topics leaves out _schemas")
        chosen.create(source, "--topics", "orders", "--without", "schemas")
        equal(chosen.warnings, "", "the warnings")


@contextlib.contextmanager
def two_brokers_with_a_group(before_listing):
    """Calls before_listing(cluster, id) before a backup asks that broker for its groups. Yields the cluster as backups reach it."""
    nodes = Nodes(BOTH, BOTH, "controller", **{**SMALL, "offsets_topic_num_partitions": 1})
    proxies = {number: Proxy(nodes[number]) for number in (1, 2)}
    with nodes:
        source = Cluster(nodes[1].bootstrap, nodes)
        source.create("orders")
        move(source, "orders", 1)
        source.commit("billing", "orders", 0)
        move_coordinator(source, 1)

        for number, proxy in proxies.items():
            proxy.inspect = lambda request, n=number: api_of(request) == LIST_GROUPS and before_listing(source, n)
        yield Cluster(proxies[1].address)


def move(source, topic, to):
    asked = [{"name": topic, "partitions": [{"partitionIndex": 0, "replicas": [to]}]}]
    source.insist("AlterPartitionReassignments", 0, timeoutMs=30000, topics=asked)
    wait_for(lambda: source.ask("Metadata", 9, topics=[{"name": topic}])["topics"][0]["partitions"][0]["replicaNodes"] == [to], "the move", 60)


def move_coordinator(source, to):
    move(source, "__consumer_offsets", to)
    wait_for(lambda: [n for n in (1, 2) if source.nodes[n].ask("ListGroups", 4)["groups"]] == [to], "the coordinator", 60)


@case(seconds=300, needs=())
def a_group_whose_coordinator_moves_during_the_survey_is_saved():
    requests = itertools.count()

    def evade(source, asked):
        if next(requests) < 4:  # each broker is asked for its share groups, and then for the others
            move_coordinator(source, 3 - asked)

    with two_brokers_with_a_group(evade) as source, folder_backup() as backup:
        equal(backup.create(source, "--timeout-ms", 200000)["groups"], 1, "the saved groups")


@case(seconds=300, needs=())
def a_broker_that_dies_during_the_survey_does_not_fail_the_run():
    def kill(source, asked):
        if asked == 2 and len(source.nodes[1].brokers()) == 2:
            source.nodes[2].kill()
            wait_for(lambda: len(source.nodes[1].brokers()) == 1, "the broker to be fenced", 60)

    with two_brokers_with_a_group(kill) as source, folder_backup() as backup:
        equal(backup.create(source)["groups"], 1, "the saved groups")


if __name__ == "__main__":
    main()
