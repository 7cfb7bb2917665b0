"""Apache Kafka opens a directory that has key indexes, changes their segments, and hands it back."""

import glob
import os

from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.keys import create, fill, find, produce, unindexed, values
from lib.web import Web


def indexes(broker):
    found = {}
    for path in glob.glob(os.path.join(broker.data, "t-0", ".ottla-keys-*")):
        with open(path, "rb") as f:
            found[path[-20:]] = f.read()
    return found


@case(seconds=180, needs=("java",))
def kafka_keeps_the_index_and_cannot_make_it_lie():
    with Broker("ottla", extra={"log.cleaner.backoff.ms": "100"}) as broker:
        to = broker.start().bootstrap
        create(to, "cleanup.policy=compact", "min.cleanable.dirty.ratio=1")
        for numbers in (range(1000), range(1000), range(1000, 2000), range(2000, 2500)):  # a segment each
            fill(to, numbers)
        wait_for(lambda: not unindexed(to), "the index")
        broker.kill()  # so that Kafka recovers the log
        before = indexes(broker)
        equal(len(before), 4, "indexes")

        broker.start("kafka")
        produce(to, [(b"k2400", b"kafka's", ())])
        equal(values(to, "--key", "k2400", "--history"), ["kafka's", "2400"], "a scan on Kafka")
        equal(values(to, "--key", "k7"), ["7"], "the newest")
        check("the broker has no key index" in find(to, "--key", "k7")[2], "nothing is said of the scan")
        with Web(to) as web:
            end = web.messages("t", key="k7")[-1]
            equal((end["index"], end["compaction"]), ("none", True), "REST")
        run([ottla_binary(), "topic", "alter", "t", "-c", "min.cleanable.dirty.ratio=0", "-c", "segment.bytes=9000000", "-b", to])
        wait_for(lambda: values(to, "--key", "k7", "--history") == ["7"], "Kafka to compact", 90)
        broker.stop()
        equal(indexes(broker), before, "the indexes after Kafka")
        check(".ottla-keys" not in broker.log_tail(100000), "Kafka speaks of them")

        broker.start("ottla")
        for _ in ("with the old files", "with new ones"):
            for number in (7, 999, 1000, 1999, 2000):
                equal(values(to, "--key", f"k{number}", "--history"), [str(number)], "a key")
            equal(values(to, "--key", "k2400"), ["kafka's"], "a record that Kafka has appended")
            wait_for(lambda: unindexed(to) < 1 << 18, "the index")
        segments = {os.path.basename(p)[:20] for p in glob.glob(os.path.join(broker.data, "t-0", "*.log"))}
        check(len(segments) < 4, "Kafka has joined no segments")
        equal(set(indexes(broker)), segments, "indexes and segments")


if __name__ == "__main__":
    main()
