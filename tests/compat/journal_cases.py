"""Apache Kafka goes on in a directory that ottla has written through its journal."""

import glob
import os

from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run


@case(seconds=120, needs=["reference"])
def kafka_opens_it_after_a_clean_stop():
    with Broker("ottla", extra={"log.flush.interval.messages": 1}) as broker:
        to = ["-b", broker.start().bootstrap]
        journals = os.path.join(broker.data, ".ottla-journal-*")
        values = [str(number) for number in range(100)]
        run([ottla_binary(), "topic", "create", "t", "-p", "1", *to])
        for half in (values[:50], values[50:]):
            run([ottla_binary(), "produce", "t", *to], stdin="\n".join(half).encode())
        check(glob.glob(journals), "there is no journal")

        check(broker.stop(), "ottla did not stop by itself")
        equal(glob.glob(journals), [], "what is left of the journal")
        broker.start("kafka")
        equal(run([ottla_binary(), "consume", "t", "-e", *to]).split(), values, "what Kafka serves")


@case(seconds=120, needs=["reference"])
def a_journal_that_kafka_has_passed_over_gets_a_warning():
    with Broker("ottla", extra={"log.flush.interval.messages": 1}) as broker:
        to = ["-b", broker.start().bootstrap]
        run([ottla_binary(), "topic", "create", "t", "-p", "1", *to])
        for value in b"first", b"second":
            run([ottla_binary(), "produce", "t", *to], stdin=value)
        broker.kill()
        check(glob.glob(os.path.join(broker.data, ".ottla-journal-*")), "there is no journal")

        broker.start("kafka")
        check(broker.stop(), "Kafka did not stop by itself")
        broker.start("ottla").wait_for_log("was used by another program after ottla crashed, so its journal is discarded")


if __name__ == "__main__":
    main()
