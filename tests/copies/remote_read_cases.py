#!/usr/bin/env python3
"""Reading records that are only in tiered storage: Fetch, ShareFetch, ListOffsets, and followers."""

import glob
import json
import os
import struct
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib import records, wire
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH
from lib.tiering import stop
from remote_reading import (
    EARLIEST,
    EARLIEST_LOCAL,
    LATEST,
    LATEST_TIERED,
    MAX_TIMESTAMP,
    MOVED,
    NOT_LEADER,
    OUT_OF_RANGE,
    PENDING_UPLOAD,
    STORAGE_ERROR,
    T0,
    batches,
    call,
    configure,
    counted,
    create,
    fetch,
    in_sync,
    move,
    offsets,
    patch,
    tiered_broker,
    tiered_nodes,
    write_transactions,
)

BATCH = len(records.batch([b"v" * 400]))


@case(needs=())
def fetches_keep_their_limits():
    with tiered_broker(remote_fetch_max_wait_ms=30000) as broker:
        logs = create(broker, "t", 3)
        for log in logs:
            log.write(7)
        for log in logs:
            log.wait_until_remote(6)
        log = logs[0]

        answers = fetch(broker, dict.fromkeys(logs, 0), maxWaitMs=0)
        equal([offsets(a) for a in answers], [[0, 1]] * 3, "all partitions, though the client would not wait")
        marks = [answers[0][name] for name in ("logStartOffset", "highWatermark", "lastStableOffset")]
        equal(marks, [0, 7, 7], "the marks")
        equal(counted(broker.http, "remotefetchbytes"), 6 * BATCH, "the bytes that were sent from the store")

        # KAFKA-19795: only the first partition may exceed the limit.
        equal([offsets(a) for a in fetch(broker, dict.fromkeys(logs, 2), maxBytes=1)], [[2], [], []], "one batch")
        answers = fetch(broker, dict.fromkeys(logs, 4), maxBytes=3 * BATCH)
        equal([offsets(a) for a in answers], [[4, 5], [4], []], "as much as fits")
        for version in (4, 7, 11, 12):
            equal(log.read(version=version, limit=1), list(range(7)), f"all records with version {version}")

        # A session goes on from segment to segment.
        session = {"sessionId": 0}
        for epoch, offset in enumerate((0, 2, 4, 6)):
            topics = [{"topicId": log.topic_id, "partitions": [{"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 9999}]}]
            session = call(
                broker, "Fetch", 17, sessionId=session["sessionId"], sessionEpoch=epoch, topics=topics, maxWaitMs=30000, minBytes=1
            )
            equal(offsets(session["responses"][0]["partitions"][0])[0], offset, "the first record in a session")

        asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 3}]}]
        equal(wire.errors_in(call(broker, "DeleteRecords", 2, topics=asked, timeoutMs=30000)), {0}, "DeleteRecords")
        equal(log.fetch(2)["errorCode"], OUT_OF_RANGE, "the error below the log start")
        equal(log.read(3), [3, 4, 5, 6], "what is left")

        configure(broker, 4, "", remote_log_manager_fetch_max_bytes_per_second=1)
        wait_for(lambda: not log.fetch(4, maxWaitMs=0)["records"], "the quota to be used up")
        answers = fetch(broker, {log: 4, logs[1]: 6})
        equal([(a["errorCode"], offsets(a)) for a in answers], [(0, []), (0, [6])], "local records beyond the quota")


@case(needs=())
def aborted_transactions_are_found_in_later_segments():
    with tiered_broker() as broker:
        (log,) = create(broker, "t")
        committed, local_start = write_transactions(log)
        log.wait_until_remote(local_start)

        for limit in (1, 1 << 20):
            equal(log.read(committed=True, limit=limit), committed, f"the committed records, {limit} bytes at a time")
        equal(log.read(3, committed=True), committed, "the same from within a transaction")
        equal(len(log.read()), len(committed) + 3, "the number of all records")

        configure(broker, 32, "g", share_auto_offset_reset="earliest", share_isolation_level="read_committed")
        equal(log.share("g", len(committed)), committed, "the committed records for a share group")


@case(needs=())
def holes_are_passed():
    """KAFKA-15388: a topic that was compacted before it was tiered."""
    with tiered_broker(log_cleaner_backoff_ms=10) as broker:
        (log,) = create(
            broker, "t", remote_storage_enable="false", local_retention_bytes=-2, cleanup_policy="compact", min_cleanable_dirty_ratio=0
        )
        for key in (b"a", b"x", b"b", b"x", b"c", b"x", b"d"):
            log.write(key=key, size=420 if key != b"x" else 100)
            if key == b"x":
                log.write(key=b"x", size=100)
        log.write(key=b"e", size=900)
        wait_for(lambda: log.read() == [0, 3, 6, 8, 9, 10], "the compaction")

        configure(broker, 2, "t", cleanup_policy="delete")
        configure(broker, 2, "t", remote_storage_enable="true", local_retention_bytes=1)
        log.wait_until_remote(10)
        equal([offsets(log.fetch(at))[0] for at in range(11)], [0, 3, 3, 3, 6, 6, 6, 8, 8, 9, 10], "the next records")


@case(needs=())
def list_offsets_looks_into_the_store():
    with tiered_broker() as broker:
        (log,) = create(broker, "t")
        wait_for(lambda: log.ask(LATEST_TIERED)["errorCode"] == 0, "the metadata")
        equal([log.offset(t) for t in (EARLIEST_LOCAL, LATEST_TIERED, MAX_TIMESTAMP)], [0, -1, -1], "an empty log")

        for time in (10, 20, 15, 90, 30, 40, 50):
            log.write(time=T0 + time)
        log.wait_until_remote(6)

        special = (LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD)
        equal([log.offset(t) for t in special], [7, 0, 3, 6, 5, 6], "the offsets for -1 to -6")
        equal([log.ask(t)["leaderEpoch"] for t in special], [0] * 6, "their epochs")
        for version in wire.versions("ListOffsets"):
            found = [log.offset(T0 + time, version=version) for time in (0, 11, 21, 45, 90, 91)]
            equal(found, [0, 1, 3, 3, 3, -1], f"the offsets by time with version {version}")

        log.write(time=T0 + 100)
        equal([log.offset(T0 + 91), log.offset(MAX_TIMESTAMP)], [7, 7], "a later record on the disk")


@case(needs=())
def damage_is_an_error_that_clients_retry():
    with tiered_broker() as broker:
        (log,) = create(broker, "t")
        for offset in range(15):
            log.write(time=T0 + offset)
        log.wait_until_remote(14)

        gone = log.object(broker.store, 0, "log")
        os.rename(gone, gone + "-away")
        patch(log.object(broker.store, 2, "log"), BATCH + 100, b"!")
        patch(log.object(broker.store, 4, "log"), 0, struct.pack(">q", 5))
        patch(log.object(broker.store, 6, "log"), 12, struct.pack(">i", 77))
        os.truncate(log.object(broker.store, 8, "log"), BATCH)
        with open(log.object(broker.store, 10, "rsm-manifest"), "r+", encoding="utf-8") as f:
            manifest = {**json.load(f), "compression": True}
            f.seek(0)
            f.truncate()
            json.dump(manifest, f)

        harm = {0: "is missing", 3: "has a wrong CRC", 4: "has a wrong offset", 6: "has a wrong epoch", 9: "is cut", 10: "is compressed"}
        for offset, what in harm.items():
            answer = log.wait_for_answer(offset, limit=2000)
            equal((answer["errorCode"], offsets(answer)), (STORAGE_ERROR, []), f"the answer if the object {what}")
            equal(log.ask(T0 + offset)["errorCode"], STORAGE_ERROR, f"a search if the object {what}")
        equal(offsets(log.fetch(2)), [2], "the batch before the damage")
        equal(log.read(12), [12, 13, 14], "the records after it")
        equal(log.fetch(0, maxWaitMs=3600_000)["errorCode"], STORAGE_ERROR, "the answer to a client that waits long")
        equal(log.wait_for_answer(0, version=5)["errorCode"], NOT_LEADER, "the answer to one that is too old for that error")
        check(counted(broker.http, "remotefetcherrors") >= 6, "the errors are counted")
        broker.wait_for_log("is damaged at byte")

        os.rename(gone + "-away", gone)
        wait_for(lambda: offsets(log.wait_for_answer(0)) == [0, 1], "the object that is back")


@case(needs=())
def share_groups_and_tools_reach_remote_records():
    with tiered_broker() as broker:
        (log,) = create(broker, "t")
        for offset in range(7):
            log.write(key=b"wanted" if offset in (1, 6) else b"other", time=T0 + offset)
        log.wait_until_remote(6)

        found = run([ottla_binary(), "find", "t", "--key", "wanted", "--history", "--json", "-b", broker.bootstrap])
        equal(sorted(json.loads(line)["offset"] for line in found.splitlines()), [1, 6], "what `ottla find` finds")

        def age():
            positions = [{"topicId": log.topic_id, "partitionIndex": 0, "offset": 2}]
            return call(broker, "MeasureLags", 0, positions=positions)["lags"][0]["timestamp"]

        wait_for(lambda: age() == T0 + 2, "the time of a remote record")

        configure(broker, 32, "g", share_auto_offset_reset="earliest")
        equal(log.share("g", 7), list(range(7)), "what a share group gets")


@case(needs=())
def a_new_replica_copies_only_the_local_part():
    with tiered_nodes(BOTH, "broker") as nodes:
        (log,) = create(nodes[1], "t")
        repeated = records.batch([b"once"], producerId=7, producerEpoch=0, baseSequence=0)
        equal(log.produce(repeated), 0, "the offset of an idempotent batch")
        log.write(2)
        stop(nodes[1])  # for a second leader epoch
        nodes[1].start()
        nodes.complete()
        log.wait_until_led()

        # The transaction begins in the remote part, and ends in the local one.
        aborted = log.write(producer=8)
        log.write(size=900)
        local_start = log.write()
        log.end(8, False)
        log.wait_until_remote(local_start)
        epochs = [h["partitionLeaderEpoch"] for at in (0, aborted) for h, _ in batches(log.fetch(at, limit=1))]

        # Without the remote segment it must stay out of the ISR.
        indexes = log.object(nodes.store, local_start - 1, "indexes")
        os.rename(indexes, indexes + "-away")
        move(nodes[1], [1, 2])
        wait_for(lambda: nodes[2].says("cannot start over"), "the follower to say what it lacks")
        equal(in_sync(nodes[1]), [1], "the ISR meanwhile")
        answer = log.fetch(0, replicaId=2)
        equal((answer["errorCode"], answer["logStartOffset"]), (MOVED, 0), "the answer to a follower")

        os.rename(indexes + "-away", indexes)
        wait_for(lambda: in_sync(nodes[1]) == [1, 2], "the follower to join")
        copied = sorted(glob.glob(os.path.join(nodes[2].data, "t-0", "*.log")))
        equal([int(os.path.basename(path)[:20]) for path in copied], [local_start], "its segments")
        log.node = nodes[2]
        wait_for(lambda: offsets(log.wait_for_answer(0))[:1] == [0], "a fetch from the follower")

        # What it has taken from the store outlasts a restart. Apache Kafka 4.3.1 forgets the producers.
        stop(nodes[2])
        nodes[2].start()
        nodes.complete()
        move(nodes[1], [2])
        log.wait_until_led()
        equal(log.produce(repeated), 0, "the offset of the batch when it is sent again")
        equal([log.offset(EARLIEST), log.ask(EARLIEST)["leaderEpoch"]], [0, epochs[0]], "the start and its epoch")
        check(epochs[0] < epochs[1], f"the remote part has two epochs: {epochs}")
        wait_for(lambda: log.ask(LATEST_TIERED)["errorCode"] == 0, "the metadata")
        equal(log.read(committed=True), [0, 1, 2, 4, 5], "the committed records")


if __name__ == "__main__":
    main()
