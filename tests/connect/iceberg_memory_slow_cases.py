"""What keeps IcebergSink's memory and time low: rows wait in files, joins spill early, and headers need no tree of JSON."""

import contextlib
import glob
import os
import tempfile
from unittest import mock

from lib import lake
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode
from lib.disks import Disk
from lib.lake_tables import MAINTAINED, UPSERTS, Topic, check_unique_keys, summary, wait_metadata
from lib.sinks import struct

from iceberg_slow_cases import catch_up, read
from iceberg_values_slow_cases import NESTED, SCHEMAS, Table

FLAT = {"schema": struct(n="int32"), "payload": {"n": 1}}
LITTLE = f"SET max_memory = '{96 << 20}B'"


@contextlib.contextmanager
def traced_node(spill_mib):
    """Its $TMPDIR has this much room, however full the machine's disk is."""
    with Disk(spill_mib, tmpfs=True) as disk, mock.patch.dict(os.environ, TMPDIR=disk.at, OTTLA_SQL_TRACE="1"), ConnectNode() as node:
        yield node


def statements(node):
    """What DuckDB has been given so far, if OTTLA_SQL_TRACE was set before the node started."""
    with open(node.broker.log, encoding="utf-8", errors="replace") as log:
        return [line.partition("plan: ")[2].strip() for line in log if "plan: " in line]


@case(seconds=300, needs=())
def upserts_wait_in_a_file_and_replace_each_other_there():
    with tempfile.TemporaryDirectory() as folder:
        os.environ["TMPDIR"] = folder
        with ConnectNode() as node:
            topic = Topic(node.bootstrap)
            node.create("lake", lake.sink(node, "t", UPSERTS | {"iceberg.control.commit.interval-ms": 3600000}))

            topic.write(range(9000), deleted=range(0, 9000, 7))
            topic.write(range(0, 9000, 3), deleted=["never"])
            topic.write(["hot"] * 9000)
            topic.write(["last"])
            wait_for(lambda: sum(map(os.path.getsize, glob.glob(f"{folder}/**/kept-*", recursive=True))) > 1 << 20, "rows in a file", TIMEOUT)

            # A record without a key fails the task, which commits the rows before it.
            topic.cluster.produce("t", b"{}")
            node.wait_failed("lake")
            topic.check_rows(read(node), upserts=True)

            # No row of this batch stays.
            topic.write(range(9000), deleted=range(9000))
            node.change("lake", {"errors.tolerance": "all", "iceberg.control.commit.interval-ms": 1000})
            catch_up(node, topic)
            topic.check_rows(read(node), upserts=True)
            check_unique_keys(lake.load_from(node.path("lake"), "t"))


@case(seconds=300, needs=())
def commits_and_merges_join_only_with_little_memory():
    with traced_node(spill_mib=8000) as node:
        topic = Topic(node.bootstrap)
        node.create("lake", lake.sink(node, "t", UPSERTS | MAINTAINED))
        for keys in "abc", "ac":
            topic.write(keys)
            catch_up(node, topic)
        wait_metadata(node.path("lake"), lambda metadata: summary(metadata)["total-records"] == 3, "the merge")
        topic.check_rows(read(node), upserts=True)

        limit, limits = None, set()
        for statement in statements(node):
            if statement.startswith("SET max_memory"):
                limit = statement
            elif " JOIN " in statement or " IN (SELECT" in statement:
                limits.add(limit)
        equal(limits, {LITTLE}, "the limits for joins")


@case(seconds=300, needs=())
def joins_keep_their_memory_if_the_disk_has_little_room():
    with traced_node(spill_mib=300) as node:
        topic = Topic(node.bootstrap)
        node.create("lake", lake.sink(node, "t", UPSERTS))
        for keys in "abc", "ac":
            topic.write(keys)
            catch_up(node, topic)
        topic.check_rows(read(node), upserts=True)

        check(any(" JOIN " in statement for statement in statements(node)), "no join has run")
        check(LITTLE not in statements(node), "a join was made to spill")


@case(seconds=400, needs=())
def the_key_index_gets_more_memory_only_if_it_needs_it():
    with traced_node(spill_mib=8000) as node:
        topic = Topic(node.bootstrap)
        node.create("lake", lake.sink(node, "t", UPSERTS))

        # These keys take 45 MB, and DuckDB cannot spill the rows that it has in hand.
        keys = [f"{number:02}" * 450000 for number in range(50)]
        for key in keys:
            topic.write([key])
        catch_up(node, topic)
        earlier = len(statements(node))
        topic.write([keys[0]])
        catch_up(node, topic)
        topic.check_rows(read(node, selected_fields=("n",)), upserts=True)

        given = statements(node)[earlier:]
        repeated = [first for first, between, second in zip(given, given[1:], given[2:], strict=False) if first == second and "max_memory" in between]
        check(repeated, "no statement has run again with more memory")


@case(seconds=300, needs=())
def headers_are_the_same_by_either_parser():
    os.environ["OTTLA_SQL_TRACE"] = "1"
    odd = [('q"uote\\', b'12345678"\\\\x41'), ("nul\0é\n", bytes(range(256))), ('},{"key":"', b'"}]'), ("none", None), ("", b""), ("\\", b"\\")]
    lists = [[], odd, [("long", b"plain text, " * 9)], [], [("many", b"%d" % n) for n in range(3000)], *([("n", b"%d" % n)] for n in range(2500))]

    with ConnectNode() as node:
        table = Table(node, SCHEMAS)

        def send(value):
            first = table.sent
            table.send(*((None, value, headers) for headers in lists))
            rows = [row for row in lake.rows(table.load()) if row["_kafka_offset"] >= first]
            equal([[(one["key"], one["value"]) for one in row["_kafka_headers"]] for row in rows], lists, f"the headers beside {value}")
            return sum("read_json" in statement for statement in statements(node))

        equal(send(FLAT), 0, "files that DuckDB has parsed itself")
        check(send(NESTED), "DuckDB has not parsed the nested rows")

        with table.altered() as columns:
            columns["_kafka_headers"]["type"]["element"]["fields"].reverse()
        send(FLAT)


if __name__ == "__main__":
    main()
