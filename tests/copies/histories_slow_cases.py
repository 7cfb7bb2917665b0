"""Mirrors and backups carry a log's history, and use it where a restored source has equal batches."""

import itertools
import os
import shutil

from lib import backups
from lib.case import case, check, equal, main, wait_for
from lib.mirrors import CREATE, FAILOVER, PAUSE, RESUME, REVERSE, SOURCE_ID, TARGET_ID, Side
from lib.mirrors import becomes_equal, cluster, follows_again, history_of, rewinds, side_of, stops


def keep_disk(nodes):
    node = nodes[1]
    node.kill()
    shutil.copytree(node.data, f"{node.data}.old")
    node.start()
    nodes.complete()


def restore_disk(nodes):
    node = nodes[1]
    node.kill()
    shutil.rmtree(node.data)
    os.rename(f"{node.data}.old", node.data)
    node.start()
    nodes.complete()


def write_equal_tail(side, first):
    """Only the first batch tells two such tails apart, and it is further back than batches are compared."""
    for value in [first] + [b"=" * 50000] * 6:
        side.write("orders", [value], now=1)


@case(120, needs=())
def a_mirror_has_the_tags_of_its_source_and_a_failover_draws_its_own():
    with cluster(SOURCE_ID, transaction_state_log_replication_factor=1, transaction_state_log_min_isr=1) as there, cluster(TARGET_ID) as here:
        source, target = side_of(there), side_of(here)
        source.create("orders")
        source.write("orders", [b"before the link"])
        target.link(CREATE, source=there[1].bootstrap)
        becomes_equal(source, target, "orders")
        there[1].kill()
        there[1].start()
        source.transact("orders", [b"stays open"], None)
        becomes_equal(source, target, "orders")

        first, epochs = history_of(source, "orders")
        check(len(epochs) == 2 and all(tag for _, tag in epochs), f"the source has {epochs}")
        equal(history_of(target, "orders"), (first, epochs), "the mirror's history")

        there[1].kill()
        target.link(FAILOVER, force=True)
        target.write("orders", [b"after the abort marker"])
        *copied, (offset, tag) = history_of(target, "orders")[1]
        equal((copied, offset, bool(tag)), (epochs, 2, True), "the history after the failover")


@case(120, needs=())
def a_mirror_stops_when_a_restored_source_ends_in_equal_batches():
    with cluster(SOURCE_ID) as there, cluster(TARGET_ID) as here:
        source, target = side_of(there), side_of(here)
        source.create("orders")
        source.write("orders", [b"kept"])
        keep_disk(there)
        write_equal_tail(source, b"lost")
        target.link(CREATE, source=there[1].bootstrap)
        becomes_equal(source, target, "orders")

        target.link(PAUSE)
        restore_disk(there)
        write_equal_tail(source, b"else")
        target.link(RESUME)
        stops(target, "orders", "")
        rewinds(source, target, "orders")
        equal(history_of(target, "orders"), history_of(source, "orders"), "the mirror's history")


@case(120, needs=())
def a_backup_does_not_splice_histories_that_end_in_equal_batches():
    with backups.cluster() as source, backups.folder_backup() as backup:
        side = Side(source.bootstrap)
        side.create("orders")
        side.write("orders", [b"kept"])
        keep_disk(source.nodes)
        backup.create(source)
        write_equal_tail(side, b"lost")
        backup.create(source)

        restore_disk(source.nodes)
        write_equal_tail(side, b"else")
        side.write("orders", [b"more"])
        backup.create(source)
        backup.said("has lost records")

        side.write("orders", [b"continued"])
        equal(backup.create(source)["new_objects"], 1, "the objects of the next run")
        backup.restore(source, "--prefix", "new.")
        check(source.log("new.orders") == source.log("orders"), "the restored log has other batches")
        equal(history_of(side, "new.orders"), history_of(side, "orders"), "the restored history")


CLEANED = {"cleanup_policy": "compact", "segment_ms": 50, "min_cleanable_dirty_ratio": 0}


def compact_last_batch(side):
    """Overwrites the key `last`, and returns when the cleaner has removed its first value. It leaves no gap in what is written."""
    side.write("table", [(b"last", b"second", ())])
    numbers = itertools.count()

    def is_cleaned():
        side.write("table", [(b"filler %d" % next(numbers), b"x", ())])
        return b"first" not in b"".join(side.batches("table"))

    wait_for(is_cleaned, "the cleaner", 90, pause=0.1)


@case(120, needs=())
def a_backup_continues_when_its_last_batch_is_compacted_away():
    with backups.cluster(log_cleaner_backoff_ms=100) as source, backups.folder_backup() as backup:
        side = Side(source.bootstrap)
        side.create("table", **CLEANED)
        side.write("table", [(b"large", os.urandom(200000), ())])
        side.write("table", [(b"last", b"first", ())])
        backup.create(source)

        compact_last_batch(side)
        added = backup.create(source)["new_bytes"]
        check(added < 200000, f"the next run has saved {added} bytes")


@case(120, needs=())
def a_reversal_keeps_a_log_whose_last_batch_is_compacted_away():
    with cluster(SOURCE_ID, log_cleaner_enable="false") as there, cluster(TARGET_ID, log_cleaner_backoff_ms=100) as here:
        old, new = side_of(there), side_of(here)
        old.create("table", **CLEANED)
        old.write("table", [(b"last", b"first", ())])
        new.link(CREATE, source=there[1].bootstrap)
        becomes_equal(old, new, "table")
        new.link(FAILOVER, force=True)
        compact_last_batch(new)

        new.link(REVERSE, force=True)
        follows_again(old, "table")
        check(b"first" in b"".join(old.batches("table")), "the old source was truncated")


if __name__ == "__main__":
    main()
