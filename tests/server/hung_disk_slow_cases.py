"""A share consumer whose leader's disk hangs; hung_disk_cases.py has the other clients."""

from lib.case import case, equal, main, wait_for
from lib.disks import TIMEOUT, Disk, await_produce, create
from lib.grants import ottla
from lib.nodes import BOTH, Nodes
from server.full_disk_cases import connect
from server.hung_disk_cases import SETTINGS


@case(seconds=400, needs=("python",))
def an_idle_share_consumer_finds_the_new_leader() -> None:
    """The disk has the metadata too, so its broker never learns that it has been replaced."""
    from confluent_kafka import ShareConsumer  # pylint: disable=import-outside-toplevel

    def read() -> list[bytes]:
        return [record.value() for record in consumer.poll(0.2) if not record.error()]

    with Disk() as disk:
        nodes = Nodes(BOTH, BOTH, BOTH, **SETTINGS)
        nodes[1].format({"log.dirs": f"{disk.at}/data", **SETTINGS})
        with nodes, disk.thawed_at_the_end(), connect(nodes[1]) as one, connect(nodes[2]) as two:
            # A coordinator on broker 1 would send the consumer to look for metadata.
            for topic in ("__consumer_offsets", "__share_group_state"):
                ottla(nodes[2], "topic", "create", topic, "--assignment", "2:3")
            ottla(nodes[2], "config", "set", "group", "g", "share.auto.offset.reset=earliest")
            create(one, "t", [[1, 2, 3]])
            await_produce(one, "t", b"before")

            consumer = ShareConsumer({"bootstrap.servers": nodes[2].bootstrap, "group.id": "g"})
            consumer.subscribe(["t"])
            equal(wait_for(read, "the first record", TIMEOUT), [b"before"], "the first records")
            consumer.commit_sync(TIMEOUT)

            disk.freeze(True)
            await_produce(two, "t", b"after")
            wait_for(lambda: b"after" in read(), "the record of the new leader", 60)


if __name__ == "__main__":
    main()
