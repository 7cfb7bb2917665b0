"""Links copy records: a mirror has the bytes of its source, and never repeats a loss."""

import signal

from lib import records
from lib.case import case, check, equal, main, wait_for
from lib.mirrors import CREATE, FAILOVER, PAUSE, RESUME, SOURCE_ID, TARGET_ID
from lib.mirrors import becomes_equal, cluster, follows, lose_tail, metric, rewinds, side_of, stops

ONE_COORDINATOR = {"transaction_state_log_replication_factor": 1, "transaction_state_log_min_isr": 1, "transaction_state_log_num_partitions": 1}


@case(120, needs=())
def a_mirror_has_the_batches_transactions_and_start_of_its_source():
    with cluster(SOURCE_ID, **ONE_COORDINATOR) as there, cluster(TARGET_ID) as here:
        source, target = side_of(there), side_of(here)
        source.create("orders", 2)
        for codec in "none", "gzip", "zstd":
            source.write("orders", [b"a", b"b", b"c"], codec=codec)
        source.delete_records("orders", 1)

        target.link(CREATE, source=there[1].bootstrap)
        becomes_equal(source, target, "orders")
        equal(target.mirror("orders")["lostRecords"], 0, "records that were lost before the link began")

        for commit in True, False, None:
            source.transact("orders", [b"t"], commit)
        source.write("orders", [bytes(900000)], partition=1)
        wait_for(lambda: source.ends("orders") == (1, 14), "both markers")
        for partition in 0, 1:
            becomes_equal(source, target, "orders", partition)
        ours, theirs = (side.fetch("orders", 9, isolation=1) for side in (target, source))
        for field in "lastStableOffset", "abortedTransactions":
            equal(ours[field], theirs[field], field)

        # Within a batch, and with no record after it.
        source.delete_records("orders", 4)
        follows(source, target, "orders")
        wait_for(lambda: target.mirror("orders")["lagRecords"] == 0, "a lag of 0")
        wait_for(lambda: metric(here[1], "lag_records", "orders") == metric(here[1], "lag_seconds", "orders") == 0, "the metrics")
        check(metric(here[1], "copied_bytes_total", "orders") > 900000, "the bytes are not counted")

        # A source that is gone must not look like a lag of 0.
        there[1].kill()
        wait_for(lambda: metric(here[1], "lag_records", "orders") is None, "the lag to be unknown")
        check(metric(here[1], "lag_seconds", "orders") > 0, "the mirror is said to be up to date")
        here[1].signal(signal.SIGTERM)
        equal(here[1].ended(), 0, "the exit status")


@case(120, needs=())
def a_paused_mirror_that_its_source_has_passed_starts_over_and_counts_the_loss():
    with cluster(SOURCE_ID) as there, cluster(TARGET_ID) as here:
        source, target = side_of(there), side_of(here)
        source.create("orders")
        source.create("empty")
        source.write("orders", [b"a", b"b"])
        target.link(CREATE, source=there[1].bootstrap)
        follows(source, target, "orders")
        wait_for(lambda: target.mirror("empty").get("lagRecords") == 0, "the empty topic to follow")

        target.link(PAUSE)
        wait_for(lambda: target.mirror("orders")["partitions"][0]["completeTo"] == -1, "the copier to pause")
        source.write("orders", [b"c", b"d", b"e"])
        source.write("orders", [b"f", b"g", b"h"])
        source.delete_records("orders", 6)
        source.write("empty", [b"a", b"b"])
        source.delete_records("empty", 1)
        equal(target.ends("orders"), (0, 2), "the paused mirror")

        target.link(RESUME)
        becomes_equal(source, target, "orders")
        becomes_equal(source, target, "empty")
        equal(target.mirror("empty")["lostRecords"], 1, "the lost record of a mirror that had none")

        here[1].kill()
        here[1].start()
        wait_for(lambda: here[1].says_since_start("metrics and health"), "the node to serve metrics")
        wait_for(lambda: metric(here[1], "lost_records_total", "orders") == 4, "the metric of lost records")
        mirror = target.mirror("orders")
        equal((mirror["lostRecords"], mirror["partitions"][0]["lostRecords"]), (4, 4), "lost records")
        target.link(FAILOVER)
        equal(target.mirror("orders")["lostRecords"], 4, "lost records after the failover")


@case(120, needs=())
def a_source_that_loses_its_tail_stops_only_those_mirrors():
    topics = "shorter", "rewritten", "whole"
    with cluster(SOURCE_ID) as there, cluster(TARGET_ID) as here:
        source, target = side_of(there), side_of(here)
        for topic in topics:
            source.create(topic)
            for i in range(5):
                source.write(topic, [b"old %d" % i])
        target.link(CREATE, source=there[1].bootstrap)
        for topic in topics:
            follows(source, target, topic)
        kept = {topic: target.batches(topic) for topic in topics}

        here[1].kill()
        there[1].kill()
        for topic in topics[:2]:
            lose_tail(there[1].data, topic, 2)
        there[1].start()
        for i in range(4):
            source.write("rewritten", [b"new %d" % i])
        source.write("whole", [b"more"])
        here[1].start()

        for topic in topics[:2]:
            stops(target, topic, "source")
            check(target.batches(topic) == kept[topic], f"the stopped mirror of {topic} has changed")
            wait_for(lambda t=topic: metric(here[1], "mirror_stopped", t) == 1, "the metric")
        becomes_equal(source, target, "whole")
        newest, _ = next(records.headers_of(target.batches("whole")[-1]))
        check(target.epoch("whole") >= newest["partitionLeaderEpoch"] > 0, "the mirror's epoch has not followed the source's")
        for topic in topics[:2]:
            rewinds(source, target, topic)


if __name__ == "__main__":
    main()
