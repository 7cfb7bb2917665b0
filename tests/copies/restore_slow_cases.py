"""ottla backup restore gives a state that the source had, or says what is missing."""

import hashlib
import json
import struct

from lib import records, wire
from lib.backups import cluster, folder_backup, now_ms
from lib.case import case, check, equal, main, wait_for
from lib.grants import previous_release
from lib.old_kafka import OldKafka

HOUR = 3600000
EAGER = {"cleanup_policy": "compact", "segment_ms": 1, "min_cleanable_dirty_ratio": 0}


def moment():
    """A time after all that has happened, and before all that follows."""
    began = now_ms()
    wait_for(lambda: now_ms() > began + 2, "the clock", 60, 0.002)
    return began + 1


def configure(source, topic, **values):
    configs = [{"name": key.replace("_", "."), "configOperation": 0, "value": str(value)} for key, value in values.items()]
    source.insist("IncrementalAlterConfigs", 1, resources=[{"resourceType": 2, "resourceName": topic, "configs": configs}])
    for key, value in values.items():
        wait_for(lambda k=key, v=value: source.config(topic, k.replace("_", ".")) == str(v), key)


def table(source, topic):
    return {key: value for _, key, value, _ in records.records_of(b"".join(source.log(topic)[2])) if key != b"clock"}


def compact_away(source, topic, value):
    def is_gone():
        source.produce(topic, (b"clock", b"", []), now=now_ms())
        return value not in source.values(topic)

    wait_for(is_gone, f"the cleaner to remove {value}", 120)


def partitions(source, topic):
    return len(source.ask("Metadata", 9, topics=[{"name": topic}], allowAutoTopicCreation=False)["topics"][0]["partitions"])


def refused(backup, source, until, *texts):
    before = source.topics()
    backup.fails(texts[0], "restore", "-b", source.bootstrap, "--until", until, "--prefix", "refused.")
    for text in texts:
        backup.said(text)
    equal(source.topics(), before, "the topics after a refusal")


@case(seconds=300, needs=())
def values_that_were_compacted_away():
    with cluster(log_cleaner_backoff_ms=20) as source, folder_backup() as backup:
        for topic in ("spoiled", "intact", "settled"):
            source.create(topic, **EAGER)
            source.produce(topic, (b"alice", b"old", []), now=now_ms())
        first = backup.create(source)["point"]

        for topic in ("spoiled", "intact", "settled"):
            source.produce(topic, (b"alice", b"good", []), now=now_ms())
        source.produce("settled", (b"alice", b"better", []), now=now_ms())
        compact_away(source, "settled", b"good")
        until = moment()

        source.produce("spoiled", (b"alice", b"bad", []), now=now_ms())
        compact_away(source, "spoiled", b"good")
        for value in (b"one", b"two", b"three"):  # the first stays, so the gap is not at the cut
            source.produce("intact", (b"carol" if value == b"one" else b"bob", value, []), now=now_ms())
        compact_away(source, "intact", b"two")
        second = backup.create(source)["point"]

        refused(backup, source, until, "compaction removed values", "'spoiled'", f"`--point {first}` and `--point {second}`")
        check("intact" not in backup.warnings and "settled" not in backup.warnings, backup.warnings)

        restored = backup.restore(source, "--until", until, "--topics", "intact|settled", "--prefix", "a.")
        equal([table(source, "a.intact"), table(source, "a.settled")], [{b"alice": b"good"}, {b"alice": b"better"}], "the exact topics")
        equal(restored["inexact_topics_count"], 0, "inexact topics")

        equal(backup.restore(source, "--until", until, "--prefix", "b.", "--inexact")["inexact_topics_count"], 1, "inexact topics")
        backup.said("'spoiled'")
        equal(table(source, "b.spoiled"), {b"alice": b"old"}, "the inexact topic")


@case(seconds=300, needs=())
def a_missed_tombstone_brings_no_key_back():
    with cluster(log_cleaner_backoff_ms=20) as source, folder_backup() as backup:
        source.create("users", delete_retention_ms=1, **EAGER)
        source.produce("users", (b"alice", b"here", []), (b"bob", b"here", []), now=now_ms())
        backup.create(source)

        source.produce("users", (b"alice", None, []), now=now_ms())
        compact_away(source, "users", None)
        until = moment()
        backup.create(source)

        backup.restore(source, "--until", until, "--prefix", "a.", "--single-pass")
        equal((table(source, "a.users"), source.offset("a.users")), ({b"bob": b"here"}, source.offset("users")), "the keys and the end")
        equal(backup.warnings, "", "the warnings")


@case(seconds=300, needs=())
def a_compacted_log_that_starts_as_in_the_next_point_is_named():
    with cluster(log_cleaner_backoff_ms=20) as source, folder_backup() as backup:
        source.create("users", **{**EAGER, "cleanup_policy": "compact,delete"})
        for key in (b"alice", b"bob"):
            source.produce("users", (key, b"here", []), now=now_ms())
        backup.create(source)

        for value in (b"old", b"new"):
            source.produce("users", (b"carol", value, []), now=now_ms())
        compact_away(source, "users", b"old")
        until = moment()
        source.delete_records("users", 1)
        backup.create(source)

        backup.restore(source, "--until", until, "--prefix", "a.")
        backup.said("deleted only after that time: 'users' partition 0 at offset 1")


@case(seconds=300, needs=())
def records_and_topics_that_went_between_two_points():
    with cluster() as source, folder_backup() as backup:
        for topic in ("deleted", "again", "missed", "trimmed"):
            source.create(topic)
            source.produce(topic, b"saved", now=now_ms())
        backup.create(source)
        source.create("young")
        for topic in ("deleted", "again", "missed", "trimmed", "young"):
            source.produce(topic, b"good", now=now_ms())
        until = moment()

        source.delete("deleted")
        source.delete("again")
        source.create("again")
        source.delete_records("missed", 2)
        source.delete_records("young", 1)
        source.delete_records("trimmed", 1)
        backup.create(source)

        refused(backup, source, until, "are missing: 'deleted'", "can be restored: 'again'", "saved them: 'missed', 'young'")
        equal(backup.restore(source, "--until", until, "--prefix", "a.", "--inexact")["inexact_topics_count"], 4, "inexact topics")
        equal([source.values(f"a.{topic}") for topic in ("deleted", "again", "missed")], [[b"saved"]] * 3, "the inexact topics")
        equal(source.values("a.trimmed"), [b"saved", b"good"], "the topic whose records were all saved")
        backup.said("may have been deleted by that time: 'trimmed'")


@case(seconds=300, needs=())
def topics_and_partitions_since_the_point_before():
    with cluster() as source, folder_backup() as backup:

        def grow(topic):
            source.insist("CreatePartitions", 2, topics=[{"name": topic, "count": 3, "assignments": None}], timeoutMs=30000)

        source.create("grown", max_message_bytes=1000)
        source.create("later-grown", retention_ms=HOUR)
        source.commit("old", "grown", 0)
        backup.create(source)

        grow("grown")
        configure(source, "grown", max_message_bytes=9000)
        source.create("new", 2)
        source.produce("grown", b"x" * 5000, partition=1, now=now_ms())
        source.produce("new", b"good", now=now_ms())
        source.commit("young", "new", 1)
        until = moment()

        grow("later-grown")
        configure(source, "later-grown", retention_ms=2 * HOUR)
        source.create("later")
        for topic, partition in (("later-grown", 2), ("later", 0), ("new", 0)):
            source.produce(topic, b"bad", partition=partition, now=now_ms())
        backup.create(source)

        backup.restore(source, "--until", until, "--prefix", "a.")
        equal({t: partitions(source, t) for t in source.topics() if t.startswith("a.")}, {"a.grown": 3, "a.later-grown": 1, "a.new": 2}, "the topics")
        equal((source.log("a.grown", 1), source.values("a.new")), (source.log("grown", 1), [b"good"]), "the new logs")
        equal(source.config("a.grown", "max.message.bytes"), "9000", "the limit that a restored batch needs")
        for text in ("that time: 'later'", "1 to 2 of 'later-grown'", "'young' in 'new'", "retention.ms of 'later-grown' (from 3600000 to 7200000)"):
            backup.said(text)
        check("'old'" not in backup.warnings and "max.message.bytes" not in backup.warnings, backup.warnings)


@case(seconds=300, needs=())
def wrong_clocks():
    with cluster() as source, folder_backup() as backup:
        for topic in ("fast", "slow", "slightly", "right", "replayed"):
            source.create(topic)
        backup.create(source)

        good = moment()
        until, bad = moment(), moment()
        times = {"fast": [good, good + HOUR // 2, good, bad], "slow": [good, bad, good - HOUR], "slightly": [bad, good, good, bad, bad, good],
                 "right": [good, bad], "replayed": [good - HOUR, good - HOUR]}  # fmt: skip
        for topic, stamps in times.items():
            for stamp in stamps:
                source.produce(topic, b"v", now=stamp)
        backup.create(source)

        backup.restore(source, "--until", until, "--prefix", "a.")
        equal({topic: source.offset(f"a.{topic}") for topic in times}, {"fast": 3, "slow": 1, "slightly": 3, "right": 1, "replayed": 2}, "the ends")
        for topic in times:
            equal(f"'{topic}'" in backup.warnings, topic != "right", f"whether {topic} is named in {backup.warnings!r}")
        backup.said("'slow' partition 0 at offset 1 (0 later records kept, 1 earlier ones left out)")


@case(seconds=300, needs=())
def implausible_times():
    with cluster() as source, folder_backup() as backup:
        source.create("orders")
        source.produce("orders", b"v", now=now_ms())
        point = backup.create(source)["point"]

        for number in (1769860800, 1769860800000000, 1769860800000000000):
            refused(backup, source, number, "`--until 2026-01-31T12:00:00.000Z`")
        refused(backup, source, 20260131, "`--until 2026-01-31T00:00:00.000Z`")
        refused(backup, source, "2016-01-31Z", "before all records", f"`--point {point}`")
        refused(backup, source, now_ms() + 48 * HOUR, "in the future", point)

        backup.restore(source, "--until", moment(), "--prefix", "a.")
        backup.said("nothing later has been backed up")


@case(seconds=300, needs=())
def restored_records_keep_their_schemas():
    with cluster() as source, cluster() as target, folder_backup() as backup:

        def register(subject, kind):
            file = backup.folder.with_name(f"{subject}.avsc")
            file.write_text(f'{{"type": "{kind}"}}')
            return json.loads(source.ottla("schema", "register", subject, str(file), "--json"))["id"]

        source.create("orders")
        backup.create(source)

        # The producer's clock is behind the registry's.
        until = moment()
        used = register("orders-value", "string")
        source.produce("orders", struct.pack(">bi", 0, used) + b"\x0ahello", now=until, codec="gzip")
        register("unused", "int")
        backup.create(source)

        backup.restore(target, "--until", until)
        backup.said(f"up to the schema with the id {used}")
        equal(json.loads(target.ottla("consume", "orders", "-e", "-f", "json"))["value"], "hello", "the decoded record")
        check("unused" not in target.ottla("schema", "list"), "a later schema is restored")

        backup.restore(source, "--topics", "orders", "--prefix", "a.")
        backup.said("no schemas are restored, because --topics")
        backup.restore(source, "--prefix", "b.")
        backup.said("no schemas are restored, because '_schemas' gets another name")
        backup.restore(source, "--prefix", "c.", "--without", "schemas")
        equal(backup.warnings, "", "the warnings")
        with cluster() as other:
            other.create("_schemas", cleanup_policy="compact")
            backup.restore(other, "--without", "schemas", "--dry-run")
            backup.said("the schema ids in the restored records may name other schemas here")


def rewrite_configs(backup, topic, configs):
    """As a source that is not ottla would have had them."""
    path = backup.files("points/*")[-1]
    point = json.loads(path.read_text())
    next(t for t in point["topics"] if t["name"] == topic)["configs"].update(configs)
    text = json.dumps(point, separators=(",", ":"))
    head, rest = text.split(point["sha256"])
    path.write_text(head + hashlib.sha256(rest.encode()).hexdigest() + rest)


@case(seconds=300, needs=())
def every_setting_is_restored_or_named():
    own = {"segment_index_bytes": 4096, "flush_messages": 5, "index_interval_bytes": 100, "ottla_key_validation": "id",
           "ottla_invalid_records": "dead-letter", "internal_segment_bytes": 1024, "local_retention_ms": 5}  # fmt: skip
    with cluster() as source, cluster(log_segment_bytes=1 << 20) as target, folder_backup() as backup:
        source.create("own", min_insync_replicas=1, **own)
        for topic in ("lowered", "foreign"):
            source.create(topic, max_message_bytes=8 << 20)
            for _ in range(2):
                source.produce(topic, bytes(3 << 19), now=now_ms())
        configure(source, "lowered", segment_bytes=1 << 20)
        backup.create(source)
        rewrite_configs(backup, "foreign", {"segment.bytes": "14", "segment.ms": "-1", "retention.ms": "-5", "message.format.version": "2.8"})

        backup.restore(target)
        for text in ("min.insync.replicas=1 of 'own'", "segment.bytes=14 of 'foreign' becomes 1048576", "segment.ms=-1 of 'foreign'",
                     "retention.ms=-5 of 'foreign' becomes -1", "message.format.version=2.8 of 'foreign'"):  # fmt: skip
            backup.said(text)
        equal({key: target.config("own", key.replace("_", ".")) for key in own}, {k: str(v) for k, v in own.items()}, "the settings")
        for topic in ("lowered", "foreign"):
            check(target.log(topic) == source.log(topic), f"{topic} differs")

        rewrite_configs(backup, "foreign", {"cleanup.policy": "none"})
        backup.fails("--config KEY=VALUE", "restore", "-b", target.bootstrap, "--prefix", "a.")
        backup.restore(target, "--prefix", "a.", "--config", "cleanup.policy=delete", "--config", "retention.bytes=1m")
        backup.said("larger than its retention.bytes")


@case(1200, needs=("java",))
def the_small_segments_of_apache_kafka_2_1():
    with OldKafka() as kafka, cluster() as target, folder_backup() as backup:

        def until_accepted(api, version, **fields):
            with wire.Connection(kafka.bootstrap, seconds=60) as c:
                wait_for(lambda: wire.errors_in(c.call(api, version, **fields)) == {0}, f"{api} to succeed", 120)

        configs = [{"name": "segment.bytes", "value": "1024"}, {"name": "message.timestamp.difference.max.ms", "value": "86400000"}]
        until_accepted("CreateTopics", 3, topics=[{"name": "t", "numPartitions": 1, "replicationFactor": 1, "configs": configs}], timeoutMs=30000)
        values = [bytes([n]) * 600 for n in range(3)]
        for value in values:
            data = [{"name": "t", "partitionData": [{"index": 0, "records": records.batch([value], now=now_ms())}]}]
            until_accepted("Produce", 7, acks=-1, timeoutMs=30000, topicData=data)
        backup.create(kafka, "--without", "quotas")

        backup.restore(target)
        backup.said("segment.bytes=1024 of 't' becomes 1048576")
        backup.said("message.timestamp.difference.max.ms=86400000 of 't'")
        equal(target.values("t"), values, "the records")


@case(seconds=1200, needs=())
def points_of_the_previous_release():
    with cluster(log_cleaner_backoff_ms=20) as source, folder_backup() as backup:
        source.create("users", min_insync_replicas=1, **EAGER)
        with previous_release():
            backup.create(source)
            source.create("orders")
            source.produce("orders", b"good", now=now_ms())
            source.produce("users", (b"alice", b"good", []), now=now_ms())
            until = moment()
            source.produce("orders", b"bad", now=now_ms())
            source.produce("users", (b"alice", b"bad", []), now=now_ms())
            compact_away(source, "users", b"good")
            backup.create(source)

        refused(backup, source, until, "compaction removed values", "'users'")
        backup.restore(source, "--until", until, "--topics", "orders", "--prefix", "a.")
        equal(source.values("a.orders"), [b"good"], "the records")

        backup.create(source)
        with previous_release():
            backup.restore(source, "--topics", "users", "--prefix", "b.")
        equal(table(source, "b.users"), {b"alice": b"bad"}, "a new point, restored by the previous release")


if __name__ == "__main__":
    main()
