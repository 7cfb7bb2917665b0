"""Flink SQL (job.sql) joins two topics, sums by windows of the records' own times, and writes a topic exactly once, although it fails in
the middle. docs/reference/data/continuous-queries.md sends its readers here for what ottla's own SQL refuses."""

import collections
import datetime
import json
import os
import pathlib
import string
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from exactly_once import PARTITIONS, check_written, flink, ottla, values  # noqa: E402
from lib import bound  # noqa: E402
from lib.case import bootstrap, case, check, main, unique, wait_for  # noqa: E402

COUNTRIES = ("DE", "FR", "JP", "NO", "US")  # of two tasks, one has at least three: fail_once() needs two
MINUTES, FAILING_MINUTE, FIRST_PART_SECONDS = 20, 15, 600
IN_TIME_SECONDS = 300


def time_at(second):
    return str(datetime.datetime(2026, 1, 1) + datetime.timedelta(seconds=second))


def story():
    """An order each second. Returns the records of orders and payments, each with its second, and the rows that the job must write."""
    orders, payments, amounts = [], [], collections.defaultdict(list)
    for second in range(MINUTES * 60):
        country, delay, amount = COUNTRIES[second % len(COUNTRIES)], second * 37 % 400, second + 1
        orders.append((second, {"id": second, "country": country}))
        if second % 7 == 0:  # never paid
            continue
        payments.append((second + delay, {"order_id": second, "amount": amount}))
        if delay <= IN_TIME_SECONDS:
            amounts[time_at(second // 60 * 60), country].append(amount)

    rows = [{"window_start": start, "country": country, "orders": len(paid), "amount": sum(paid)} for (start, country), paid in amounts.items()]
    return orders, payments, [json.dumps(row, separators=(",", ":")) for row in rows]


def produce(topic, records):
    """In the order of their times, to the partitions in turn."""
    lines = [json.dumps({**fields, "ts": time_at(second)}) + "\n" for second, fields in sorted(records, key=lambda record: record[0])]
    for partition in range(PARTITIONS):
        ottla("produce", topic, "-p", str(partition), stdin="".join(lines[partition::PARTITIONS]).encode())


@case(seconds=300, needs=["flink_sql", "broker"])
def join_and_windows():
    topics = {name: unique(name) for name in ("orders", "payments", "revenue")}
    for topic in topics.values():
        ottla("topic", "create", topic, "-p", str(PARTITIONS))
    orders, payments, wanted = story()
    inputs = {topics["orders"]: orders, topics["payments"]: payments}

    script = string.Template(pathlib.Path(__file__).with_name("job.sql").read_text(encoding="utf-8"))
    job = bound.popen(flink(os.environ["FLINK_SQL"], script.substitute(topics, bootstrap=bootstrap(), failing_minute=FAILING_MINUTE)))

    def committed():
        check(job.poll() is None, "the job has ended")
        return len(values(topics["revenue"], "read_committed"))

    def has_closed_all_windows():
        """That takes a later record in every partition, and again after the failure: a checkpoint has no watermarks."""
        produce(topics["orders"], [(7200, {"id": -1, "country": "NO"})] * PARTITIONS)
        produce(topics["payments"], [(7200, {"order_id": -2, "amount": 1})] * PARTITIONS)
        return committed() >= len(wanted)

    try:
        # Some results are committed first, so the job comes back from a checkpoint that has open windows and waiting orders.
        for topic, records in inputs.items():
            produce(topic, [record for record in records if record[0] < FIRST_PART_SECONDS])
        wait_for(committed, "the first results", 180, pause=1)

        for topic, records in inputs.items():
            produce(topic, [record for record in records if record[0] >= FIRST_PART_SECONDS])
        wait_for(has_closed_all_windows, f"all {len(wanted)} results", 100, pause=2)
        check_written(topics["revenue"], wanted)
    finally:
        job.kill()
        job.wait()


if __name__ == "__main__":
    main()
