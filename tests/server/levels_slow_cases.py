"""What a node writes must be readable by the oldest release of Apache Kafka that its cluster's metadata.version allows."""

from lib import wire
from lib.broker import Broker
from lib.case import case, equal, main, wait_for
from lib.disks import create
from lib.records import records_of

LEVEL_3_4, LEVEL_3_5 = 8, 9


def commit(c, offset):
    topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": offset}]}]
    wait_for(lambda: wire.errors_in(c.call("OffsetCommit", 8, groupId="g", topics=topics)) <= {0}, "the commit")


def newest_commit(c):
    """The version and the offset in the last record of __consumer_offsets."""
    topics = [{"topic": "__consumer_offsets", "partitions": [{"partition": 0, "partitionMaxBytes": 1 << 20}]}]
    records = c.call("Fetch", 11, maxBytes=1 << 20, topics=topics)["responses"][0]["partitions"][0]["records"]
    *_, (_, _, value, _) = records_of(records)
    return int.from_bytes(value[:2], "big"), int.from_bytes(value[2:10], "big")


def upgrade(c, level):
    answer = c.call("UpdateFeatures", 1, featureUpdates=[{"feature": "metadata.version", "maxVersionLevel": level, "upgradeType": 1}])
    equal(wire.errors_in(answer) - {0}, set(), "the errors of the upgrade")

    def levels():
        features = c.call("ApiVersions", 3, clientSoftwareName="test", clientSoftwareVersion="1")["finalizedFeatures"]
        return {feature["name"]: feature["maxVersionLevel"] for feature in features}

    wait_for(lambda: levels()["metadata.version"] == level, "the new level")


@case(seconds=60, needs=())
def offsets_have_the_version_of_the_level():
    broker = Broker("ottla", extra={"offsets.topic.num.partitions": 1})
    broker.format("ottla", "--release-version", "3.3")
    with broker.start(), wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        wait_for(lambda: c.call("FindCoordinator", 1, key="g")["errorCode"] == 0, "the coordinator")
        commit(c, 33)
        equal(newest_commit(c), (3, 33), "at 3.3")

        upgrade(c, LEVEL_3_4)
        commit(c, 34)
        equal(newest_commit(c), (3, 34), "at 3.4")

        upgrade(c, LEVEL_3_5)
        wait_for(lambda: commit(c, 35) or newest_commit(c) == (4, 35), "version 4 at 3.5")


if __name__ == "__main__":
    main()
