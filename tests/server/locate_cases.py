"""LocateKey, and the key index behind it, on a running node. tests/unit/node/storage/test_keys.c has the index alone."""

import glob
import os

from lib import wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.keys import create, fill, locate, unindexed

UNKNOWN_TOPIC_OR_PARTITION, INVALID_REQUEST = 3, 42


def files(broker):
    return glob.glob(os.path.join(broker.data, "t-0", ".ottla-keys*"))


@case(needs=())
def the_first_question_makes_an_index():
    with Broker("ottla") as broker:
        broker.start()
        create(broker.bootstrap)
        fill(broker.bootstrap, range(2500))
        equal(files(broker), [], "files before anybody has asked")
        check(unindexed(broker.bootstrap) > 2_500_000, "there is an index")
        wait_for(lambda: not unindexed(broker.bootstrap), "the index")
        fill(broker.bootstrap, range(2500, 5000))
        wait_for(lambda: not unindexed(broker.bootstrap), "the index of later records")
        broker.kill()
        broker.start()
        wait_for(lambda: unindexed(broker.bootstrap) < 1 << 18, "the index after a crash")
        for number in (0, 1234, 2500, 4000):
            ranges = [r for r in locate(broker.bootstrap, b"k%d" % number)["ranges"] if r["indexed"]]
            check(any(r["fromOffset"] <= number < r["toOffset"] for r in ranges), f"{number} is not in {ranges}")
            check(sum(r["bytes"] for r in ranges) < 700_000, f"{ranges} is more than its block and a few false ones")
        broker.stop()


@case(needs=())
def wrong_questions():
    with Broker("ottla") as broker:
        broker.start()
        create(broker.bootstrap)
        fill(broker.bootstrap, range(3))
        asked = [{"partitionIndex": 1}, {"fromOffset": -1}, {"fromOffset": 2, "toOffset": 1}, {"fromOffset": 9, "toOffset": 99}]
        asked += [{"toOffset": 3}]  # the same partition again
        with wire.Connection(broker.bootstrap) as c:
            answer = c.call("LocateKey", 0, topic="t", key=b"", partitions=asked)["partitions"]
            wanted = [UNKNOWN_TOPIC_OR_PARTITION, INVALID_REQUEST, INVALID_REQUEST, 0, INVALID_REQUEST]
            equal([(p["errorCode"], p["ranges"]) for p in answer], [(code, []) for code in wanted], "answers")
            equal(c.call("LocateKey", 0, topic="t", partitions=[{}] * 1025)["errorCode"], INVALID_REQUEST, "too many")
            equal(c.call("LocateKey", 0, topic="t")["partitions"], [], "none")


@case(needs=())
def an_operator_can_turn_it_off():
    with Broker("ottla") as broker:
        broker.start()
        create(broker.bootstrap)
        fill(broker.bootstrap, range(1500))
        wait_for(lambda: not unindexed(broker.bootstrap), "the index")
        broker.stop()
        with open(broker.properties, "a", encoding="utf-8") as f:
            f.write("ottla.key.index.retention.ms=0\nlog.retention.check.interval.ms=50\nlog.initial.task.delay.ms=0\n")
        broker.start()
        wait_for(lambda: unindexed(broker.bootstrap) > 1_500_000 and not files(broker), "the index to be deleted")
        broker.stop()
        equal(files(broker), [], "files after another question")
        run([ottla_binary(), "server", broker.properties, "-e", "ottla.key.index.retention.ms=7d"], status=2)


if __name__ == "__main__":
    main()
