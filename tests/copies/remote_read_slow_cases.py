#!/usr/bin/env python3
"""Reading from tiered storage: large segments, many readers, and the comparison with Apache Kafka."""

import concurrent.futures
import json
import os
import struct
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib import records
from lib.broker import Broker, reference
from lib.case import Skip, case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes
from remote_reading import (
    EARLIEST,
    EARLIEST_LOCAL,
    LATEST,
    LATEST_TIERED,
    PENDING_UPLOAD,
    SETTINGS,
    STORAGE_ERROR,
    T0,
    batches,
    create,
    move,
    offsets,
    patch,
    tiered_broker,
    write_transactions,
)

import tiered_plugin  # isort: skip  pylint: disable=wrong-import-order

SIZE = 100_000
BATCH = len(records.batch([b"v" * SIZE]))
PER_SEGMENT = 150  # four chunks


def write_large(log, segments):
    for offset in range(segments * PER_SEGMENT + 1):
        log.write(time=T0 + offset, size=SIZE)
    log.wait_until_remote(segments * PER_SEGMENT)


def index_of(log, store, base, name):
    """Its file, position and size."""
    with open(log.object(store, base, "rsm-manifest"), encoding="utf-8") as f:
        place = json.load(f)["segmentIndexes"][name]
    return log.object(store, base, "indexes"), place["position"], place["size"]


def rewrite_index(log, store, base, name, form, change):
    path, position, size = index_of(log, store, base, name)
    with open(path, "rb") as f:
        entries = struct.iter_unpack(form, f.read()[position : position + size])
    patch(path, position, b"".join(struct.pack(form, *change(*entry)) for entry in entries))


@case(seconds=240, needs=())
def damaged_indexes_skip_nothing():
    with tiered_broker() as broker:
        (log,) = create(broker, "t", internal_segment_bytes=PER_SEGMENT * BATCH)
        write_large(log, 6)
        bases = range(0, 6 * PER_SEGMENT, PER_SEGMENT)

        # The first stays as it is. Most of these still look like an index.
        rewrite_index(log, broker.store, bases[1], "offset", ">II", lambda offset, at: (offset - 1, at))
        rewrite_index(log, broker.store, bases[2], "offset", ">II", lambda offset, at: (offset, at + 3))
        rewrite_index(log, broker.store, bases[3], "offset", ">II", lambda offset, at: (0, 0))
        rewrite_index(log, broker.store, bases[4], "timestamp", ">qI", lambda time, offset: (time - 50, offset))
        patch(log.object(broker.store, bases[5], "log"), 60 * BATCH + 8, b"\xff" * 4)

        for base in bases[:5]:
            for offset in (base + 149, base + 83, base + 84, base + 42, base + 41, base):
                equal(offsets(log.fetch(offset, limit=1)), [offset], "the batch at an offset")
                equal(log.offset(T0 + offset), offset, "the offset for a time")

        # Damaged records cost the rest of their chunk, and no more.
        equal(offsets(log.fetch(bases[5] + 59)), [bases[5] + 59], "the batch before the damage")
        for offset in (bases[5] + 60, bases[5] + 61):
            equal(log.wait_for_answer(offset)["errorCode"], STORAGE_ERROR, "the error at the damage")
        equal(log.read(bases[5] + 84), list(range(bases[5] + 84, 901)), "the later chunks")


@case(seconds=120, needs=())
def a_damaged_transaction_index_shows_no_aborted_record():
    with tiered_broker() as broker:
        (log,) = create(broker, "t")
        log.wait_until_remote(write_transactions(log)[1])
        path, position, _ = index_of(log, broker.store, 0, "transaction")
        patch(path, position + 18, b"\x7f")

        equal(log.wait_for_answer(0, isolationLevel=1)["errorCode"], STORAGE_ERROR, "the error of read_committed")
        equal(offsets(log.fetch(0))[0], 0, "the first record of read_uncommitted")


@case(seconds=600, needs=())
def readers_take_turns_in_bounded_memory():
    """Together they need more chunks at once than the cache holds."""
    with tiered_broker() as broker:
        logs = create(broker, "t", 64, internal_segment_bytes=8 << 20)
        batch = records.batch([b"v" * 1_000_000])
        for log in logs:
            for _ in range(9):
                log.produce(batch)
        for log in logs:
            log.wait_until_remote(8)

        before, most = broker.memory(), 0

        def read(log):
            nonlocal most
            got = []
            for offset in range(8):
                got += offsets(log.wait_for_answer(offset))
                most = max(most, broker.memory())
            return got

        with concurrent.futures.ThreadPoolExecutor(len(logs)) as pool:
            equal(list(pool.map(read, logs)), [list(range(8))] * len(logs), "the records of each reader")
        check(most - before < 400 << 20, f"reading 512 MB took {most - before >> 20} MiB of memory")


@case(seconds=300, needs=())
def a_new_replica_takes_no_record_that_an_unclean_election_has_lost():
    """The only segment with the offset before the leader's local start goes on with records of the former leader."""
    with tempfile.TemporaryDirectory(prefix="ottla-store-") as store:
        settings = {**SETTINGS, "ottla.remote.storage.url": f"file://{store}", "replica.fetch.backoff.ms": 50}
        with Nodes(BOTH, "broker", "broker", later=2, **settings) as nodes:
            # The metadata of the store must outlast brokers 2 and 3.
            nodes[3].signal(15)
            nodes[3].ended()
            create(nodes[1], "first")[0].write(3)
            wait_for(lambda: nodes[1].partitions("__remote_log_metadata"), "the topic of the metadata")
            nodes[2].start()
            nodes[3].start()
            nodes.complete()

            (log,) = create(nodes[2], "t", replicas=[2, 3], unclean_leader_election_enable="true")
            once = records.batch([b"v" * 400], producerId=7, producerEpoch=0, baseSequence=0)
            log.write(2)
            equal(log.produce(once), 2, "the offset of an idempotent batch")
            nodes[3].signal(15)
            nodes[3].ended()
            log.write(2, key=b"lost")
            log.wait_until_remote(4)
            nodes[2].signal(15)
            nodes[2].ended()

            nodes[3].start()
            log.node = nodes[3]
            log.wait_until_led()
            equal(log.write(size=900, key=b"kept"), 3, "the offset of the new leader's first record")
            log.wait_until_remote(3)

            move(nodes[1], [1])
            log.node = nodes[1]
            log.wait_until_led()
            wait_for(lambda: log.ask(LATEST_TIERED)["errorCode"] == 0, "the metadata")
            keys = [next(records.records_of(log.fetch(at)["records"]))[:2] for at in (0, 2, 3)]
            equal(keys, [(0, None), (2, None), (3, b"kept")], "the records")
            equal(log.produce(once), 2, "the offset of the batch when it is sent again")
            check(nodes[1].says("starts over at offset 4") and nodes[1].says("starts over at offset 2"), "it took both ways")


def answers(log):
    """What clients see of the log, without what depends on the clock."""
    end = log.offset(LATEST)
    seen = {"committed": log.read(committed=True), "all": log.read()}
    for timestamp in (LATEST, EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD, T0, T0 + 1, 2 * T0):
        answer = log.ask(timestamp)
        seen[timestamp] = (answer["errorCode"], answer["offset"], answer["leaderEpoch"] >= 0)

    for offset in range(end + 2):
        answer = log.fetch(offset, limit=1, maxWaitMs=30000 if offset < end else 0)
        marks = [answer[name] for name in ("errorCode", "highWatermark", "lastStableOffset", "logStartOffset")]
        seen[f"fetch at {offset}"] = (marks, [(h["baseOffset"], h["length"], h["producerId"]) for h, _ in batches(answer)])
    return seen


@case(seconds=600, needs=("java",))
def kafka_answers_alike_and_takes_the_store_back():
    with tiered_broker() as ours:
        (log,) = create(ours, "t")
        committed, local_start = write_transactions(log)
        log.wait_until_remote(local_start)
        expected = answers(log)

    with tempfile.TemporaryDirectory(prefix="ottla-store-") as store:
        try:
            plugin = tiered_plugin.settings(store)
        except reference.Unavailable as e:
            raise Skip(str(e)) from None
        paced = {"remote.log.manager.task.interval.ms": 200, "log.retention.check.interval.ms": 200, "remote.fetch.max.wait.ms": 30000}
        with Broker("kafka", extra={**SETTINGS, **plugin, **paced, "ottla.remote.storage.url": f"file://{store}"}) as broker:

            def switch(kind):
                check(broker.stop(), broker.log_tail)
                broker.start(kind)
                log.wait_until_led()
                wait_for(lambda: offsets(log.fetch(0, maxWaitMs=100)), f"{kind} to read the store", 120)

            (log,) = create(broker.start(), "t")
            write_transactions(log)
            log.wait_until_remote(local_start)
            for name, theirs in answers(log).items():
                equal(expected[name], theirs, f"ottla's answer for {name}")

            switch("ottla")
            equal(answers(log), expected, "ottla's answers from Kafka's directory and store")
            log.write(producer=5)
            log.write(size=900)
            log.end(5, False)
            log.write(size=900)
            log.wait_until_remote(log.write(size=900))
            expected = answers(log)
            equal(len(expected["committed"]), len(committed) + 3, "the number of committed records")

            switch("kafka")
            log.wait_until_remote(expected[EARLIEST_LOCAL][1])
            equal(answers(log), expected, "Kafka's answers from what ottla has added")


if __name__ == "__main__":
    main()
