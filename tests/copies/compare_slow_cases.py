"""ottla cluster compare, between clusters that are filled alike, restored, or linked."""

import contextlib
import json
import os
import signal
import threading

from lib import records
from lib.backups import AUTHORIZER, SECURED, Cluster, cluster, folder_backup
from lib.broker import free_port
from lib.case import case, case_folder, check, equal, main, unique, wait_for
from lib.connect import TIMEOUT, STRINGS, ConnectNode
from lib.dead_port import dead
from link_acls import PASSWORDS, grant, secured
from link_cli import TARGET_ID, command

FOREVER = {"retention_ms": -1}
SHARES = {f"share_coordinator_state_topic_{key}": 1 for key in ("num_partitions", "replication_factor", "min_isr")}
TIME = 1700000000000
TOPIC, LITERAL, PREFIXED, READ, ALLOW = 2, 3, 4, 3, 3  # in an ACL


def compare(a, b, *words, status=0, env=None):
    said = command(a, "cluster", "compare", "--with", b.bootstrap, "--json", *words, status=status, env=env)
    check(said.stdout, said)
    return json.loads(said.stdout)


def findings(report, kind="differences"):
    """{"part topic:partition name": message}"""

    def subject(f):
        place = f["topic"] if f["partition"] is None else f"{f['topic']}:{f['partition']}"
        return " ".join(word for word in (f["part"], place, f["name"]) if word)

    return {subject(f): f["message"] for f in report[kind]}


def differences(a, b, *words):
    report = compare(a, b, *words, status=1)
    equal((report["equal"], report["unchecked"]), (False, []), "the verdict, and what could not be read")
    return findings(report)


def are_equal(a, b, *words):
    """In both directions. Returns what was found equal."""
    for first, second in (b, a), (a, b):
        report = compare(first, second, *words)
        equal((report["equal"], report["differences"], report["unchecked"]), (True, [], []), "the report")
    return report["found_equal"]


@contextlib.contextmanager
def two_clusters(first=None, second=None):
    with cluster(**(first or {})) as a, cluster(cluster_id=TARGET_ID, **(second or {})) as b:
        yield a, b


@contextlib.contextmanager
def repeating(step):
    """Calls step(0), step(1), … in a thread."""
    ended, errors = threading.Event(), []

    def run():
        try:
            count = 0
            while not ended.wait(0.01):
                step(count)
                count += 1
        except Exception as error:  # noqa: BLE001
            errors.append(error)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
    equal(errors, [], "the errors of the clients")


def register(on, subject, kind):
    path = os.path.join(case_folder(), "schema.avsc")
    with open(path, "w", encoding="utf-8") as out:
        json.dump({"type": kind}, out)
    on.ottla("schema", "register", subject, path)


@case(300, needs=())
def each_part_of_a_record_counts_but_not_its_batch():
    plain = (b"k", b"v", [("h", b"1")])
    others = {"key": (b"K", b"v", [("h", b"1")]), "null-key": (None, b"v", [("h", b"1")]), "value": (b"k", b"V", [("h", b"1")]),
              "null-header": (b"k", b"v", [("h", None)]), "no-header": (b"k", b"v", [])}  # fmt: skip

    with two_clusters() as (a, b):
        for side in a, b:
            for topic in "alike", "empty-value", "time", "longer", "start", "outcome", *others:
                side.create(topic, **FOREVER)

        a.produce("alike", plain, b"", (None, None, []), now=TIME, codec="gzip")
        for record in plain, b"", (None, None, []):
            b.produce("alike", record, now=TIME)
        a.transact("t", "alike", b"aborted here", False)
        b.transact("t", "alike", b"aborted there", False)
        equal(are_equal(a, b)["records"], 3, "the records that were compared")

        for topic, other in others.items():
            a.produce(topic, plain, plain, plain, now=TIME)
            b.produce(topic, plain, other, other, now=TIME)
        for side, value, time, commits in (a, None, TIME, True), (b, b"", TIME + 1, False):
            side.produce("empty-value", (b"k", value, []), now=TIME)
            side.produce("time", plain, now=time)
            side.produce("start", plain, plain, now=TIME)
            side.transact("t", "outcome", b"x", commits)
        b.produce("longer", plain)
        b.delete_records("start", 1)

        equal(differences(a, b), {
            "records empty-value:0": "1 different record: the first, at offset 0, has another value",
            "records key:0": "2 different records: the first, at offset 1, has another key",
            "records longer:0 log end": "offset 0 in A, offset 1 in B",
            "records no-header:0": "2 different records: the first, at offset 1, has other headers",
            "records null-header:0": "2 different records: the first, at offset 1, has other headers",
            "records null-key:0": "2 different records: the first, at offset 1, has another key",
            "records outcome:0": "1 different record: the first, at offset 0, is only in A",
            "records start:0 log start": "offset 0 in A, offset 1 in B",
            "records time:0": "1 different record: the first, at offset 0, has another timestamp",
            "records value:0": "2 different records: the first, at offset 1, has another value",
        }, "the differences")  # fmt: skip
        are_equal(a, b, "--topics", "alike")
        are_equal(a, b, "--without", "records")


@case(300, needs=())
def everything_besides_records_is_listed():
    escape = "bil\x1b[2J\nling"
    with two_clusters({**SECURED, **SHARES}, {**SECURED, **SHARES}) as (a, b):
        for side, mark in (a, 1), (b, 2):
            side.create("orders", mark, retention_ms=mark * 10**9, min_insync_replicas=mark, segment_index_bytes=mark << 20)
            side.create("plain", **FOREVER)
            side.create(f"only-{mark}")
            side.produce("plain", b"a", b"b", now=TIME)
            side.commit("same", "plain", 1, "note")
            side.commit("offset", "plain", mark)
            side.commit("metadata", "plain", 1, f"secret {mark}")
            side.ottla("share", "reset", "workers", "--topic", "plain", "--to", ("earliest", "latest")[mark - 1], "--execute")
            side.ottla("acl", "add", "alice", "read", "topic", "plain", *["--deny"] * (mark - 1))
            side.ottla("quota", "set", "--user", "alice", f"producer_byte_rate={mark}000000")
            register(side, "same-value", "string")
            register(side, "other-value", ("int", "long")[mark - 1])
        a.commit(escape, "plain", 1)
        b.ottla("config", "set", "topic", "plain", "segment.ms=3600000")
        command(a, "user", "add", "carol", "--password-file", password_file("hunter2"))

        equal(differences(a, b), {
            "topics only-1": "only in A (1 partition)",
            "topics only-2": "only in B (1 partition)",
            "topics orders": "1 partition in A, 2 partitions in B",
            "settings orders retention.ms": "1000000000 in A, 2000000000 in B",
            "settings plain segment.ms": "604800000 in A, 3600000 in B",
            f"groups plain:0 group {escape}": "only in A (offset 1)",
            "groups plain:0 group metadata": "the metadata differs",
            "groups plain:0 group offset": "offset 1 in A, offset 2 in B",
            "groups plain:0 share group workers": "offset 0 in A, offset 2 in B",
            "schemas subject other-value, version 1": "the schema differs",
            "acls alice read topic plain": "only in A",
            "acls alice read topic plain --deny": "only in B",
            "users carol": "only in A (SCRAM-SHA-256)",
            "quotas user 'alice', producer_byte_rate": "1000000.0 in A, 2000000.0 in B",
        }, "the differences")  # fmt: skip

        said = command(a, "cluster", "compare", "--with", b.bootstrap, status=1)
        check("  topics    only-1: only in A (1 partition)\n" in said.stdout and said.stderr == "ottla: found 14 differences\n", said)
        check(not any(text in said.stdout for text in ("\x1b", "\nling", "secret")), said.stdout)
        equal(sorted(differences(a, b, "--topics", "only-.*")), ["topics only-1", "topics only-2"], "with --topics")


def password_file(password):
    path = os.path.join(case_folder(), unique("password"))
    with open(path, "w", encoding="utf-8") as out:
        out.write(password + "\n")
    return path


@case(300, needs=())
def compacted_topics_count_by_what_a_reader_ends_up_with():
    settings = {"cleanup_policy": "compact", "segment_ms": 1000, "min_cleanable_dirty_ratio": 0, "delete_retention_ms": 0}
    history = [(b"a", b"1"), (b"b", b"1"), (b"gone", b"1"), (b"a", b"2"), (b"gone", None), (b"b", b"2"), (b"last", b"1")]

    with two_clusters({"log_cleaner_backoff_ms": 100}, {"log_cleaner_enable": "false"}) as (a, b):
        for side in a, b:
            for topic in "alike", "unlike":
                side.create(topic, **settings)
                for offset, (key, value) in enumerate(history):
                    differs = side is b and topic == "unlike" and offset == 4
                    side.produce(topic, (key, b"" if differs else value, []), now=TIME + 2000 * offset)

        def is_cleaned(topic):
            """A tombstone goes only when the cleaner has new records to clean."""
            time = TIME + 2000 * a.offset(topic)
            for side in a, b:
                side.produce(topic, (b"last", b"2", []), now=time)
            return b"gone" not in [key for _, key, _, _ in records.records_of(b"".join(a.log(topic)[2]))]

        for topic in "alike", "unlike":
            wait_for(lambda t=topic: is_cleaned(t), "the cleaner", 60, 0.2)
        equal(len(b.values("alike")), b.offset("alike"), "the records without a cleaner")
        equal(are_equal(a, b, "--topics", "alike")["records"], 3, "the keys")
        equal(differences(a, b), {"records unlike:0": "a reader ends up with other records for 1 key, the first at offset 4"}, "the differences")


@case(300, needs=())
def no_cleaner_explains_two_different_records_at_one_offset():
    with two_clusters() as (a, b):
        for side, value in (a, b"1"), (b, b"2"):
            for topic, key in ("keyless", None), ("replaced", b"k"):
                side.create(topic, **FOREVER)
                side.produce(topic, (key, value, []), (b"k", b"last", []), now=TIME)
                side.ottla("config", "set", "topic", topic, "cleanup.policy=compact")
        equal(differences(a, b), dict.fromkeys(("records keyless:0", "records replaced:0"),
                                               "1 different record: the first, at offset 0, has another value"), "the differences")  # fmt: skip


@case(300, needs=())
def acls_that_read_the_same_are_told_apart():
    with two_clusters(SECURED, SECURED) as (a, b):
        for side, patterns in (a, (LITERAL, PREFIXED)), (b, (PREFIXED,)):
            rule = {"resourceType": TOPIC, "principal": "User:alice", "host": "*", "operation": READ, "permissionType": ALLOW}
            names = {LITERAL: "pay*", PREFIXED: "pay"}
            side.insist("CreateAcls", 2, creations=[{**rule, "resourceName": names[kind], "resourcePatternType": kind} for kind in patterns])
            wait_for(lambda on=side, count=len(patterns): on.ottla("acl", "list").count("alice") == count, "the rules", 60)
        equal(differences(a, b), {"acls alice read topic 'pay*'": "only in A (a name, not a prefix)"}, "the differences")


@case(300, needs=())
def a_topic_with_two_underscores_is_not_left_out_in_silence():
    with two_clusters() as (a, b):
        a.create("__heartbeats")
        a.commit("billing", "__heartbeats", 0)
        said = command(a, "cluster", "compare", "--with", b.bootstrap)
        check("'__heartbeats' is left out" in said.stderr and "__consumer_offsets" not in said.stderr, said)
        equal(differences(a, b, "--topics", "__.*"), {"topics __heartbeats": "only in A (1 partition)"}, "the differences")


@case(300, needs=())
def a_restore_equals_its_source_until_a_transaction_commits():
    with cluster(2, **SECURED) as source, cluster(cluster_id=TARGET_ID, **SECURED) as target, folder_backup() as backup:
        source.create("orders", 3, 2, min_insync_replicas=2)
        source.transact("committed", "orders", b"yes", True)
        producer = source.transact("open", "orders", b"maybe", None)
        source.transact("aborted", "orders", b"no", False)
        source.transact("behind", "orders", b"behind the open one", True)
        for _ in range(12):
            source.produce("orders", os.urandom(400_000), partition=1)
        source.commit("beyond", "orders", 1, "note")
        source.ottla("acl", "add", "alice", "read", "topic", "orders")
        source.ottla("quota", "set", "--user", "alice", "producer_byte_rate=1000000")
        register(source, "orders-value", "string")

        backup.create(source)
        backup.restore(target)
        equal(target.offset("orders"), source.offset("orders") + 1, "the end with the abort marker")
        found = are_equal(source, target)
        equal([found[part] for part in ("topics", "records", "groups", "schemas", "acls", "quotas")], [1, 14, 1, 1, 1, 1], "what is equal")

        source.insist("EndTxn", 3, transactionalId="open", committed=True, producerId=producer, producerEpoch=0)
        wait_for(lambda: source.offset("orders", isolation=1) == target.offset("orders"), "the marker", 60)
        equal(differences(source, target), {"records orders:0": "1 different record: the first, at offset 2, is only in A"}, "the differences")


@case(600, needs=())
def a_running_link_may_lag_but_a_paused_one_may_not():
    with two_clusters({"log_cleaner_backoff_ms": 50}) as (source, target):
        source.create("orders")
        source.create("state", cleanup_policy="compact", segment_ms=100, min_cleanable_dirty_ratio=0)
        source.produce("orders", b"first")
        target.ottla("link", "create", "dr", "--from", source.bootstrap)

        def work(count):
            source.produce("state", (b"%d" % (count % 5), b"%d" % count, []))
            source.transact("t", "orders", b"%d" % count, count % 3 != 0)
            source.commit("billing", "orders", count, f"note {count}")

        with repeating(work):
            wait_for(lambda: source.offset("state") > 30, "records", 120)
            for _ in range(2):
                source.create(unique("new"))
                check(are_equal(source, target, "--wait", 120)["records"] > 20, "hardly any record was compared")

        are_equal(source, target, "--wait", 120)
        target.ottla("link", "pause", "dr")
        are_equal(source, target)

        # The leader learns of the pause a moment later.
        wait_for(lambda: source.produce("orders", b"late") > target.offset("orders"), "the pause", 60, 0.5)
        said = command(source, "cluster", "compare", "--with", target.bootstrap, status=1)
        check("orders:0, log end: offset" in said.stdout and "the link dr into B is paused" in said.stderr, said)

        target.ottla("link", "resume", "dr")
        are_equal(source, target, "--wait", 120)
        target.commit("stranger", "orders", 1)
        equal(differences(source, target, "--wait", 1),
              {"groups orders:0 group stranger": "only in B (offset 1); the link has not made them equal"}, "the differences")  # fmt: skip


@case(600, needs=())
def services_count_although_a_copy_pauses_them():
    runs_queries = {"ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{free_port()}"}
    other = {"cluster_id": TARGET_ID, **SHARES}
    with ConnectNode(runs_queries) as node, cluster(**other) as standby, cluster(**other) as restored, folder_backup() as backup:
        source = Cluster(node.bootstrap)
        for topic in "lines", "copies":
            source.create(topic)

        def add_line(text):
            with open(node.path("a.log"), "a", encoding="utf-8") as out:
                out.write(text + "\n")
            wait_for(lambda: text.encode() in source.values("copies"), "the query", TIMEOUT)
            wait_for(lambda: source.offset("copies", isolation=1) == source.offset("copies"), "its commit", TIMEOUT)

        source.ottla("sql", "CREATE CONTINUOUS QUERY copier WITH (start = 'earliest') AS INSERT INTO copies (_value) SELECT _value FROM lines")
        node.create("in", {"connector.class": "FileStreamSource", "file": node.path("a.log"), "topic": "lines", **STRINGS})
        add_line("one")
        source.ottla("alert", "set", "DiskLow", "for=7m")
        source.ottla("share", "reset", "workers", "--topic", "lines", "--to", "earliest", "--execute")

        standby.ottla("link", "create", "dr", "--from", source.bootstrap)
        backup.create(source)
        backup.restore(restored)
        for copy in standby, restored:
            found = are_equal(source, copy, "--wait", 120)
            equal((found["services"], found["groups"]), (4, 2), "the services, and the positions of the query and the share group")

        add_line("two")
        source.ottla("alert", "set", "DiskLow", "for=8m")
        source.ottla("sql", "ALTER CONTINUOUS QUERY copier PAUSE")
        node.create("out", {"connector.class": "HttpSink", "http.api.url": f"http://{dead().address}", "topics": "lines",
                            "auth.type": "BASIC", "connection.user": "u", "connection.password": "hunter2", **STRINGS},
                    initial_state="STOPPED")  # fmt: skip
        are_equal(source, standby, "--wait", 120)
        equal(differences(source, restored, "--without", "records", "--without", "groups"), {
            "services alert rule/DiskLow/for": "the definition differs",
            "services connector in, position": "its value differs",
            "services connector out": "only in A (stopped)",
            "services query copier": "paused in A, running in B",
        }, "the differences")  # fmt: skip


@case(300, needs=())
def each_cluster_has_its_login_and_what_it_hides_is_never_equal():
    with secured() as (second, first):
        a, b = Cluster(first.bootstrap), Cluster(second.bootstrap)
        for side in a, b:
            side.create("orders", **FOREVER)
            side.create("hidden", **FOREVER)
            side.produce("orders", b"one", now=TIME)
            side.commit("billing", "orders", 1)
            grant(side, "bob read,describe-configs topic orders")

        guarded, env = Cluster(second.guarded), {"OTTLA_WITH_PASSWORD": PASSWORDS["bob"]}
        report = compare(a, guarded, "--with-login", "bob", status=1, env=env)
        equal(report["differences"], [], "the differences")
        unread = findings(report, "unchecked")
        check({"topics hidden", "topics hidden topics", "groups", "schemas", "acls", "users", "quotas", "services"} <= set(unread), unread)
        check(all(message.startswith("in B, ") for message in unread.values()), unread)

        few = ("--with-login", "bob", "--with-login-file", password_file(PASSWORDS["bob"]), "--without", "acls")
        equal(list(findings(compare(a, guarded, *few, "--topics", "orders", status=1), "unchecked")), ["groups"], "without the groups")
        grant(b, "bob describe group *", "bob describe,describe-configs topic hidden")
        equal(compare(a, guarded, *few, "--topics", "orders")["found_equal"]["groups"], 1, "the commits")
        check("topics hidden topics" in findings(compare(a, guarded, *few, "--topics", "o.*", status=1), "unchecked"), "an expression")
        for side in a, b:
            side.produce("hidden", b"one", now=TIME)
        equal(list(findings(compare(a, guarded, *few, "--topics", "hidden", status=1), "unchecked")), ["records hidden:0"], "without Read")

        properties = os.path.join(case_folder(), "client.properties")
        with open(properties, "w", encoding="utf-8") as out:
            out.write(f"bootstrap.servers={second.guarded}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                      f"sasl.username=bob\nsasl.password={PASSWORDS['bob']}\n")  # fmt: skip
        command(a, "cluster", "compare", "--with-config", properties, "--topics", "orders", "--without", "acls")

        # The first cluster's password never goes to the second.
        said = command(a, "cluster", "compare", "--with", second.guarded, "--with-login", "bob", status=2, env={"OTTLA_PASSWORD": "b"})
        check("OTTLA_WITH_PASSWORD" in said.stderr, said)


@case(300, needs=())
def acls_that_a_link_has_narrowed_are_equal():
    with two_clusters(SECURED, SECURED) as (source, target):
        for topic in "orders", "payments":
            source.create(topic)
        source.commit("billing", "orders", 0)
        grant(source, "alice read topic *", "alice read group *", "bob write topic pay*", "bob read topic orders --deny")
        target.ottla("link", "create", "dr", "--from", source.bootstrap, "--acls")
        are_equal(source, target, "--wait", 120)
        check("topic *" not in target.ottla("acl", "list"), "nothing was narrowed")

        target.ottla("link", "promote", "dr")
        target.ottla("acl", "remove", "alice", "read", "topic", "orders")
        grant(target, "bob write topic orders")
        equal(differences(source, target), {"acls alice read topic '*'": "only in A", "acls bob write topic orders": "only in B"}, "the ACLs")


@case(300, needs=())
def a_partition_without_a_leader_is_never_equal():
    with cluster(2) as a, cluster(cluster_id=TARGET_ID) as b:
        for side in a, b:
            side.create("orders", 2)
        are_equal(a, b)

        lost = next(p["partitionIndex"] for p in a.nodes[1].partitions("orders") if p["leaderId"] == 2)
        a.nodes[2].signal(signal.SIGTERM)
        a.nodes[2].ended()
        wait_for(lambda: len(a.nodes[1].brokers()) == 1, "the broker to be fenced", 60)
        report = compare(a, b, "--timeout-ms", 3000, status=1)
        equal(report["differences"], [], "the differences")
        check("LEADER_NOT_AVAILABLE" in findings(report, "unchecked")[f"records orders:{lost}"], report)


@case(needs=())
def wrong_input_is_refused():
    with cluster(**AUTHORIZER, allow_everyone_if_no_acl_found="true") as a, cluster() as b:
        other = ("--with", b.bootstrap)
        for words, status, text in (
            ((), 2, "--with HOST:PORT"),
            (("--with", "host:port"), 2, "--with: "),
            ((*other, "--topics", "("), 2, "not a regular expression"),
            ((*other, "--without", "topics"), 2, "--without"),
            ((*other, "--wait", "-1"), 2, "--wait"),
            ((*other, "--with-login-file", "x"), 2, "needs --with-login"),
            ((*other, "--with-config", os.path.join(case_folder(), "none")), 1, "--with-config"),
            ((*other, "--topics", "none"), 1, "no topic matches"),
            (("--with", a.bootstrap), 1, f"both have a broker at {a.bootstrap}"),
            (("--with", dead().address, "--timeout-ms", 500), 1, f"cannot read the cluster at {dead().address}"),
        ):
            said = command(a, "cluster", "compare", *words, status=status)
            check(text in said.stderr and not said.stdout, said)
        check("the same cluster id" in command(a, "cluster", "compare", *other).stderr, "no warning of the same id")


@case(600, needs=["reference"])
def apache_kafka_is_compared_with_its_mirror():
    kafka, topic, group = Cluster(os.environ["REFERENCE"]), unique("orders"), unique("billing")
    with cluster(cluster_id=TARGET_ID) as target:
        kafka.create(topic, 2, max_message_bytes=2000000, **FOREVER)
        kafka.append(topic, records.batch([b"a", (b"k", None, [("h", None)]), b"c"], codec="gzip"))
        kafka.delete_records(topic, 1)
        kafka.transact(unique("aborted"), topic, b"no", False)
        kafka.transact(unique("open"), topic, b"maybe", None)
        kafka.transact(unique("committed"), topic, b"yes", True)
        kafka.commit(group, topic, 2, "note")

        target.ottla("link", "create", "dr", "--from", kafka.bootstrap, "--topics", topic)
        found = are_equal(kafka, target, "--topics", topic, "--wait", 120)
        equal([found[part] for part in ("topics", "records", "groups")], [1, 3, 1], "what is equal")

        target.ottla("link", "failover", "dr", "--yes")
        wait_for(lambda: target.offset(topic) == 9, "the abort marker", 60)
        are_equal(kafka, target, "--topics", topic)
        kafka.commit(group, topic, 3, "note")

        # Other cases share this Kafka, so it may have anything else.
        report = compare(kafka, target, status=1)
        own = {subject: message for subject, message in findings(report).items() if topic in subject}
        equal((own, report["unchecked"]), ({f"groups {topic}:0 group {group}": "offset 3 in A, offset 2 in B"}, []), "the whole clusters")


if __name__ == "__main__":
    main()
