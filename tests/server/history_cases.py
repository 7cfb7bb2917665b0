"""A node's history on a disk that is full or hangs. tests/web/history_cases.py has the rest."""

import os

from directories_cases import disk
from lib import wire
from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.disks import Disk
from lib.records import batch

KAFKA_STORAGE_ERROR = 56


def recording(metadata):
    """A broker whose metadata log, and so its history, is in that directory."""
    return Broker("ottla", extra={"metadata.log.dir": metadata, "ottla.history.enable": "true", "ottla.history.step.ms": 100})


def describe(broker):
    with wire.Connection(broker.bootstrap) as c:
        return c.call("DescribeHistory", 0, spanMs=30000, points=300)


def newest(broker):
    """The time of the last step that has figures; 0: none has."""
    found = describe(broker)
    points = next((s["points"] for s in found["series"] if s["name"] == "memory"), [])
    return max((found["startMs"] + i * found["stepMs"] for i, p in enumerate(points) if p["value"] > 0), default=0)


def goes_on(broker):
    before = wait_for(lambda: newest(broker), "a history")
    wait_for(lambda: newest(broker) > before + 200, "more of it")


def produce(connection):
    data = [{"name": "t", "partitionData": [{"index": 0, "records": batch([b"x"])}]}]
    return wire.errors_in(connection.call("Produce", 9, acks=1, timeoutMs=5000, topicData=data)) == {0}


@case(needs=())
def a_full_disk():
    """The history leaves the last room to others. Once it has its file, it needs no more."""
    with Broker("ottla") as place, disk(os.path.join(place.folder, "disk"), 64):
        ballast = os.path.join(place.folder, "disk", "ballast")
        with open(ballast, "wb") as f:
            os.posix_fallocate(f.fileno(), 0, 44 << 20)
        with recording(os.path.join(place.folder, "disk", "metadata")) as broker:
            equal(describe(broker.start())["errorCode"], KAFKA_STORAGE_ERROR, "with little room")
            wait_for(lambda: "no history is kept for now" in broker.log_tail(), "a warning")
            os.unlink(ballast)
            goes_on(broker)
            file = os.stat(os.path.join(place.folder, "disk", "metadata", ".ottla-history"))
            check(file.st_blocks * 512 >= file.st_size > 4 << 20, "the file has not reserved its room")
            check(broker.stop(), "the node does not stop cleanly")


@case(needs=())
def a_disk_that_hangs():
    """The thread that writes the history hangs, and so do those who ask for it. Producers do not."""
    with Disk() as slow, recording(os.path.join(slow.at, "metadata")) as broker, slow.thawed_at_the_end():
        with wire.Connection(broker.start().bootstrap) as c:
            c.call("CreateTopics", 7, topics=[{"name": "t", "numPartitions": 1, "replicationFactor": 1}], timeoutMs=30000)
            wait_for(lambda: produce(c), "the topic")
            goes_on(broker)
            slow.freeze(True)
            wait_for(lambda: "D" in states_of_history(broker), "the history's thread to hang")
            waiting = [wire.Connection(broker.bootstrap) for _ in range(20)]
            for requester in waiting:
                requester.send("DescribeHistory", 0, spanMs=30000, points=10)
            check(all(produce(c) for _ in range(20)), "a producer is refused")
            slow.freeze(False)
            for requester in waiting:
                with requester:
                    equal(requester.receive()["errorCode"], 0, "when the disk is back")
        goes_on(broker)


def states_of_history(broker):
    tasks, found = f"/proc/{broker.process.pid}/task", []
    for task in os.listdir(tasks):
        try:
            with open(f"{tasks}/{task}/stat", encoding="ascii") as f:
                words = f.read().split()
        except OSError:  # it has ended
            continue
        found += words[2:3] if words[1:2] == ["(history)"] else []
    return found


if __name__ == "__main__":
    main()
