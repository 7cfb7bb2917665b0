"""IcebergSink on a node whose disk is restored. The topic keeps its id and its epochs, and new records get offsets that the table has passed."""

import json
import shutil

from lib import lake
from lib.case import case, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, ConnectNode, route
from lib.lake_tables import UPSERTS, Topic, summary, wait_metadata
from lib.sinks import DAY, NOON

EARLIER, LATER = NOON - 3 * DAY, NOON + DAY


def save_disk(node, settings=None):
    """On that disk the sink is stopped, so that a test can write before it reads."""
    node.create("lake", lake.sink(node, "t", settings or {}), initial_state="STOPPED")
    node.broker.stop()
    run(["cp", "-a", node.broker.data, node.path("older")])
    node.start()


def restore_disk(node):
    node.broker.stop()
    shutil.rmtree(node.broker.data)
    run(["cp", "-a", node.path("older"), node.broker.data])
    node.start()


def resume(node):
    wait_for(lambda: node.ask("PUT", route("lake", "/resume"))[0] == 202, "the connector", TIMEOUT)


def wait_records(node, count):
    wait_metadata(node.path("lake"), lambda metadata: summary(metadata).get("total-records", 0) >= count, f"{count} rows")


def check_table(node, topic, upserts=False):
    """Waits until the table has read all."""
    ends = [topic.cluster.offset("t", partition) for partition in range(topic.partitions)]
    wait_records(node, len(topic.latest if upserts else topic.appended))
    wait_metadata(node.path("lake"), lambda metadata: lake.position(metadata)["offsets"] == ends, f"the offsets {ends}")
    topic.check_rows(lake.rows(lake.load_from(node.path("lake"), "t")), upserts)


def keys(prefix, count):
    return [f"{prefix}{number}" for number in range(count)]


@case(seconds=300, needs=())
def the_same_disk_again_and_again():
    """Whether or not the log has grown past the table's position again, no record is skipped."""
    with ConnectNode() as node:
        topic = Topic(node.bootstrap)
        topic.write("a")
        save_disk(node)

        for written, now in (("bcd", NOON + 1), ("e", NOON + 2), ("fghij", NOON + 3)):
            topic.write(written, now=now)
            resume(node)
            check_table(node, topic)
            restore_disk(node)

        # Only the tag shows that this is another log: its last record is the one that the table has read last.
        topic.count -= 5
        topic.write("fghij", now=NOON + 3)
        resume(node)
        check_table(node, topic)
        node.wait_trace("lake", "was truncated at offset 1: the records that were read at offsets 1 to 5 no longer exist")
        wait_for(lambda: '"truncated": 5' in json.dumps(node.ask("GET", route("lake", "/status?expand=progress"))[1]), "their count", TIMEOUT)


def check_old_timestamps(settings):
    # For each partition: the time of the records that stay, the number of lost ones, and the new batches as (records, time).
    histories = [
        (NOON, 5, [(2, EARLIER)]),
        (NOON, 5, [(2, EARLIER), (9, LATER)]),
        (NOON, 5, []),
        (NOON, 2500, [(1200, EARLIER), (1, LATER)]),
        (-1, 5, [(3, EARLIER)]),
    ]
    if "transforms" not in settings:
        histories += [(NOON, 5, [(3, NOON)]), (-1, 5, [(3, -1)])]  # only their keys differ
    upserts = UPSERTS.items() <= settings.items()

    with ConnectNode() as node:
        topic = Topic(node.bootstrap, len(histories))
        for partition, (now, _, _) in enumerate(histories):
            topic.write(keys(f"kept-{partition}-", 3), partition=partition, now=now)
        save_disk(node, settings)

        for partition, (now, lost, _) in enumerate(histories):
            topic.write(keys(f"lost-{partition}-", lost), partition=partition, now=now)
        resume(node)
        check_table(node, topic, upserts)

        restore_disk(node)
        for partition, (_, _, batches) in enumerate(histories):
            for count, now in batches:
                topic.write(keys(f"new-{topic.count}-", count), partition=partition, now=now)
        resume(node)
        check_table(node, topic, upserts)


@case(seconds=300, needs=())
def old_timestamps_hide_no_record():
    check_old_timestamps({})


@case(seconds=300, needs=())
def old_timestamps_hide_no_upsert():
    check_old_timestamps(UPSERTS)


@case(seconds=300, needs=())
def old_timestamps_with_transformed_keys():
    check_old_timestamps({"transforms": "key", "transforms.key.type": "ValueToKey", "transforms.key.fields": "n"})


@case(seconds=300, needs=())
def an_epoch_that_is_used_again_hides_no_record():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap)
        topic.write("a")
        save_disk(node)
        topic.write("bcde")
        resume(node)
        check_table(node, topic)

        restore_disk(node)
        topic.write("f")
        node.broker.stop()
        node.start()
        topic.write("ghijk")
        resume(node)
        check_table(node, topic)


@case(seconds=300, needs=())
def a_tombstone_before_the_cut_is_not_applied_again():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap)
        topic.write("ab", deleted="b")
        save_disk(node, UPSERTS)
        topic.write("bcd")
        resume(node)
        check_table(node, topic, upserts=True)

        restore_disk(node)
        topic.write("e", now=LATER)
        resume(node)
        check_table(node, topic, upserts=True)


@case(seconds=300, needs=())
def a_log_that_was_empty_is_read_again():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap)
        save_disk(node)
        topic.write("abc")
        resume(node)
        check_table(node, topic)

        restore_disk(node)
        topic.write("d", now=EARLIER)
        resume(node)
        check_table(node, topic)


@case(seconds=300, needs=())
def before_the_oldest_known_epoch_the_user_decides():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap)
        topic.write("a")
        save_disk(node)
        for key in "bcdefghij":  # a position knows eight epochs
            topic.write(key)
            node.broker.stop()
            node.start()
        resume(node)
        check_table(node, topic)

        restore_disk(node)
        topic.write(keys("new", 20))
        resume(node)
        check("iceberg.on-new-topic=restart" in node.wait_failed("lake"), "the advice")
        equal(lake.position(lake.metadata_in(node.path("lake"), "t"))["offsets"], [10], "the position of the failed task")
        node.change("lake", {"iceberg.on-new-topic": "restart"})
        topic.appended.append(1)
        check_table(node, topic)


@case(seconds=300, needs=())
def an_open_transaction_holds_up_only_its_partition():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap, 2)
        topic.write("a")
        save_disk(node)
        topic.write(keys("lost", 9))
        resume(node)
        check_table(node, topic)

        restore_disk(node)
        topic.cluster.transact("open", "t", b'{"n": -1}', None)
        topic.write("cde")
        topic.write("f", partition=1)
        resume(node)
        wait_records(node, 11)

        topic.cluster.insist("InitProducerId", 2, transactionalId="open", transactionTimeoutMs=600000)  # aborts it
        check_table(node, topic)


if __name__ == "__main__":
    main()
