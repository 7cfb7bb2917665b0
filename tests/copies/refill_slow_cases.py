"""A compacted mirror that is truncated keeps its log until a copy from the source can take its place."""

import glob
import os
import pathlib
import time

from lib import records
from lib.case import case, check, equal, main, wait_for
from lib.mirrors import ALTER, CREATE, FAILOVER, LINK, PAUSE, PROMOTE, RESUME, REVERSE, SOURCE_ID, TARGET_ID
from lib.mirrors import becomes_equal, cluster, compact, follows, follows_again, side_of, stops

KEYS = [b"key %d" % number for number in range(3000)]
SLOW, FAST = 20000, 1 << 30  # bytes a second


def values_in(batches):
    return {key: value for _, key, value, _ in records.records_of(batches) if key != b"filler"}


def table_of(side):
    return values_in(b"".join(side.batches("table")))


def bytes_on_disk(node):
    """None: the cleaner or the copy has just replaced a file."""
    try:
        return b"".join(path.read_bytes() for path in sorted(pathlib.Path(node.data).glob("table-0/*.log"))) or None
    except FileNotFoundError:
        return None


def table_on_disk(node):
    return values_in(bytes_on_disk(node) or b"")


def reverse_slowly(there, here, **configs):
    """The old source has overwritten the first key, and has lost its earlier value to the cleaner. Returns the true table."""
    old, new = side_of(there), side_of(here)
    old.create("table", 1, len(there.all), cleanup_policy="compact", segment_ms=50, min_cleanable_dirty_ratio=0, **configs)
    for first in range(0, len(KEYS), 50):
        old.write("table", [(key, os.urandom(300), ()) for key in KEYS[first : first + 50]])
    new.link(CREATE, source=there[1].bootstrap)
    follows(old, new, "table")
    table = table_of(new)
    new.link(ALTER, throttle=SLOW)
    new.link(FAILOVER, force=True)

    def is_cleaned():
        old.write("table", [(b"filler", b"x", ())])
        return all((log := bytes_on_disk(node)) and table[KEYS[0]] not in log for node in there.all)

    old.write("table", [(KEYS[0], b"stranded", ())])
    wait_for(is_cleaned, "the cleaner to remove the earlier value", 90, pause=0.1)

    new.link(REVERSE, force=True)
    wait_for(lambda: old.mirror("table").get("state") == "following", "the old source to follow", 60)
    return table


@case(200, needs=())
def a_failover_during_the_copy_keeps_the_other_keys():
    with cluster(SOURCE_ID, log_cleaner_backoff_ms=100) as there, cluster(TARGET_ID) as here:
        table, old = reverse_slowly(there, here), side_of(there)
        here[1].kill()
        answer = old.ask("AlterLink", 0, name=LINK, verb=FAILOVER, force=True, timeoutMs=25000)
        equal(answer["errorCode"], 0, "the failover")

        kept = table_of(old)
        equal(sum(kept.get(key) != table[key] for key in KEYS[1:]), 0, "the keys that are lost")
        check("has not been copied again yet" in str(answer["warnings"]), f"the failover answers {answer}")
        wait_for(lambda: not glob.glob(os.path.join(there[1].data, "*-future")), "the side log to be deleted", 60)


@case(200, needs=())
def a_failover_warns_of_the_missing_copy_when_the_mirror_has_stopped():
    with cluster(SOURCE_ID, log_cleaner_backoff_ms=100) as there, cluster(TARGET_ID) as here:
        reverse_slowly(there, here)
        old = side_of(there)
        equal(side_of(here).ask("DeleteTopics", 5, topicNames=["table"], timeoutMs=25000)["responses"][0]["errorCode"], 0, "the deletion")
        wait_for(lambda: old.mirror("table").get("state") == "stopped", "the mirror to stop", 60)

        answer = old.ask("AlterLink", 0, name=LINK, verb=FAILOVER, force=True, timeoutMs=25000)
        check("deleted keys may remain" in str(answer["warnings"]), f"the failover answers {answer}")


@case(200, needs=())
def an_old_source_that_has_missed_tombstones_keeps_its_keys_until_it_is_copied():
    with cluster(SOURCE_ID, log_cleaner_enable="false") as there, cluster(TARGET_ID, log_cleaner_backoff_ms=100) as here:
        old, new = side_of(there), side_of(here)
        old.create("table", cleanup_policy="compact", segment_ms=50, min_cleanable_dirty_ratio=0, delete_retention_ms=1000)
        for first in range(0, len(KEYS), 50):
            old.write("table", [(key, os.urandom(300), ()) for key in [*KEYS[first : first + 50], b"gone"]])
        old.write("table", [(b"filler", b"x", ())])
        new.link(CREATE, source=there[1].bootstrap)
        follows(old, new, "table")
        new.link(ALTER, throttle=SLOW)
        new.link(FAILOVER, force=True)
        new.write("table", [(b"gone", None, ())])
        compact(new, "table")

        new.link(REVERSE, force=True)
        follows(new, old, "table")
        check(set(KEYS) <= set(table_of(old)), "keys are missing during the copy")

        # A follower may have finished its copy by now, so only another rewind would tell it of this tombstone.
        old.link(PAUSE)
        wait_for(lambda: old.mirror("table")["lagRecords"] == -1, "the copying to stop", 60)
        paused = time.monotonic()
        new.write("table", [(b"gone", None, ())])
        compact(new, "table")
        wait_for(lambda: time.monotonic() - paused > 1.5, "delete.retention.ms to pass")
        old.link(RESUME)
        stops(old, "table", "delete.retention.ms")
        old.link(RESUME, topics=["table"], force=True)

        old.link(ALTER, throttle=FAST)
        follows_again(old, "table")
        check(table_of(old) == table_of(new), "the tables differ")


@case(200, needs=())
def topics_with_the_longest_names_are_copied_again():
    topics = ["t" * length for length in (214, 244, 245, 249)]
    with cluster(SOURCE_ID) as there, cluster(TARGET_ID) as here:
        old, new = side_of(there), side_of(here)
        for topic in topics:
            old.create(topic, cleanup_policy="compact")
            old.write(topic, [(b"key", b"earlier", ())])
        new.link(CREATE, source=there[1].bootstrap)
        for topic in topics:
            follows(old, new, topic)
        new.link(FAILOVER, force=True)
        for topic in topics:
            old.write(topic, [(b"key", b"stranded", ())])

        new.link(REVERSE, force=True)
        for topic in topics:
            follows_again(old, topic)
        old.link(PROMOTE)

        there[1].kill()
        there[1].start()
        for topic in topics:
            becomes_equal(new, old, topic)


@case(300, needs=())
def every_replica_gets_the_earlier_value_back_before_a_promotion():
    with cluster(SOURCE_ID, 3, log_cleaner_backoff_ms=100) as there, cluster(TARGET_ID, default_replication_factor=1) as here:
        table, old, new = reverse_slowly(there, here), side_of(there), side_of(here)
        for node in there.all:
            wait_for(lambda n=node: len(table_on_disk(n)) == len(KEYS) - 1, f"node {node.id} to have the other keys", 60)

        answer = old.ask("AlterLink", 0, name=LINK, verb=PROMOTE, timeoutMs=2000)
        check("copies the compacted log again" in (answer["errorMessage"] or ""), f"the promotion answers {answer}")

        there[1].kill()
        there[1].start()
        there.complete()
        new.write("table", [(b"later", b"x", ())])
        there.in_sync(there[2], "table", 3)
        old.link(ALTER, throttle=FAST)
        old.link(PROMOTE)

        for node in there.all:
            wait_for(lambda n=node: table_on_disk(n) == table | {b"later": b"x"}, f"node {node.id} to have the table", 60)
        for node in there.all:
            node.kill()
        for node in there.all:
            node.start()
        old.write("table", [(b"filler", b"x", ())])
        check(table_of(old) == table | {b"later": b"x"}, "the table differs after a restart")


@case(300, needs=())
def a_copy_waits_until_the_records_that_explain_its_gaps_are_committed():
    with cluster(SOURCE_ID, 3, log_cleaner_backoff_ms=100) as there, cluster(TARGET_ID, log_cleaner_backoff_ms=100) as here:
        table, old, new = reverse_slowly(there, here, min_insync_replicas=3), side_of(there), side_of(here)
        there.in_sync(there[1], "table", 3)
        leader = next(node for node in there.all if node.bootstrap == old.leader("table"))
        away = next(node for node in there.all if node is not leader)
        away.kill()
        there.in_sync(leader, "table", 2)

        def is_cleaned():
            new.write("table", [(b"filler", b"x", ())])
            return (log := bytes_on_disk(here[1])) and table[KEYS[-1]] not in log

        new.write("table", [(KEYS[-1], b"not committed", ())])
        wait_for(is_cleaned, "the source's cleaner to remove the earlier value", 90, pause=0.1)
        old.link(ALTER, throttle=FAST)
        wait_for(lambda: leader.says("has replaced the truncated log") or leader.says("are not committed"), "the copy to end or wait", 90)
        equal(table_of(old).get(KEYS[-1]), table[KEYS[-1]], "the committed value")

        away.start()
        follows_again(old, "table")
        wait_for(lambda: table_of(old) == table | {KEYS[-1]: b"not committed"}, "the mirror to have the source's table", 60)


if __name__ == "__main__":
    main()
