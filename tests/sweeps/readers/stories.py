"""What happens to the log. Each story begins when the readers have delivered and committed the first records."""

import time

from sweeps.copies.sites import wait_for
from sweeps.readers.cluster import Snapshot
from sweeps.readers.reader import FORK, HARMLESS, NEW_TOPIC, REWOUND
from sweeps.readers.world import BATCH, EVENTS, TIERED

LOST, SHORTER, LONGER = 20, 10, 40  # records
MANY_EPOCHS = 10  # more than a position remembers


class Cut:
    """The steps that all cuts share."""

    def __init__(self, world, readers):
        self.world, self.readers, self.fork, self.lost = world, readers, world.end(), []

    def write_lost(self):
        """The readers deliver records that the log is going to lose, and then go into the case's mode."""
        self.lost = self.world.new_names("lost", LOST)
        self.world.write(self.lost)
        self.readers.catch_up()
        self.readers.hold()

    def refill(self):
        """With `equal`, the batch before the readers' position is the same as the one that was lost."""
        world = self.world
        world.forget_from(self.fork)
        is_longer = world.dice.pick("refill", ["shorter", "longer", "longer"]) == "longer"
        names = world.new_names("new", LONGER if is_longer else SHORTER)
        if is_longer and self.fork and world.dice.chance("equal", 6):
            names[LOST - BATCH : LOST] = self.lost[-BATCH:]
        world.write(names)

    def finish(self, event):
        self.readers.release()
        self.readers.catch_up(event)
        self.world.write(self.world.new_names("new", LONGER))
        self.readers.catch_up(event)


def unclean_election(world, readers):
    world.move(world.first, world.second)
    cut = Cut(world, readers)
    world.second.stop()
    world.wait_in_sync(world.first)
    cut.write_lost()

    world.first.stop()
    world.second.start()
    for topic in world.acknowledged:
        wait_for(lambda t=topic: not world.operator.run("cluster", "elect", "--unclean", f"{t}:0", "-b", world.home.address).status, "an election")
    cut.refill()
    world.first.start()
    cut.finish(FORK)


def power_cut(world, readers):
    """Nothing that the only replica has written since the snapshot has reached its disk."""
    world.move(world.first)
    cut = Cut(world, readers)
    world.first.freeze()
    disk = Snapshot(world.first.data)
    world.first.thaw()
    cut.write_lost()

    world.first.kill()
    disk.restore()
    world.first.start()
    cut.refill()
    cut.finish(FORK)


def move_store_on(world, fork):
    """The store gets later records, and deletes those around the fork. Returns the records that only the store has."""
    world.mount_store()
    world.write(world.new_names("stored", 3 * LONGER), topics=[TIERED])
    wait_for(lambda: world.local_start() > max(world.acknowledged[TIERED]) - LOST, "the uploads")
    world.delete_before(TIERED, fork + LONGER)
    wait_for(lambda: all(int(path.name.split("-")[0]) > fork for path in world.store.rglob("*.log")), "the store to delete")
    return {offset: value for offset, value in world.acknowledged[TIERED].items() if offset < world.local_start()}


def restore(world, readers, replicas, is_old=False):
    """The controller and the first broker go back, so the new records get the epochs of the lost ones. Returns the cut and its event."""
    world.move(*replicas)
    cut, has_positions = Cut(world, readers), world.dice.pick("positions", ["kept", "kept", "restored"]) == "kept"
    nodes = world.stop_cluster()
    folders = [world.first.data, *(node.metadata for node in nodes)]  # a broker refuses a controller whose metadata is older
    disks = Snapshot(*folders, *([] if has_positions else [world.keeper.data]))
    for node in nodes:
        node.start()
    world.wait_in_sync(*replicas)
    cut.write_lost()
    stored = move_store_on(world, cut.fork) if is_old else {}

    world.stop_cluster()
    disks.restore(keeps_times=world.dice.pick("file-times", ["kept", "new", "new"]) == "kept")
    for node in world.controller, world.keeper, world.first:
        node.start()
    cut.refill()
    world.acknowledged[TIERED].update(stored)
    return cut, FORK if has_positions else REWOUND


def restored_disk(world, readers):
    cut, event = restore(world, readers, [world.first])
    cut.finish(event)


def old_snapshot(world, readers):
    """The store has nothing left where the restored log ends. Its later records are of the same history, and must stay."""
    world.move(world.first)
    world.write(world.new_names("kept", BATCH))  # after an upgrade, the log's last epoch would have no tag
    readers.catch_up()
    cut, event = restore(world, readers, [world.first], is_old=True)
    cut.finish(event)


def returning_follower(world, readers):
    """The second broker still has the lost records. It returns, and then leads."""
    cut, event = restore(world, readers, [world.first, world.second])
    world.mount_store()  # a follower that starts over needs it
    world.second.start()
    world.wait_in_sync(world.first, world.second)
    world.move(world.second, world.first)
    cut.finish(event)


def failover(world, readers):
    """The readers move to a standby that lacks the last records."""
    world.write(world.new_names("kept", BATCH))  # a share group may repeat these, but no earlier ones
    readers.catch_up()
    cut, standby = Cut(world, readers), world.standby

    def link(*words):
        world.operator.must("link", words[0], "dr", *words[1:], "-b", standby.address)

    def is_synced_since(began):
        (found,) = standby.insist("DescribeLinks", 0, name="dr")["links"]
        return 0 <= found["syncedAgoMs"] < (time.monotonic() - began) * 1000 - 100 and not any(topic["lagRecords"] for topic in found["topics"])

    link("create", "--from", world.home.address)
    for _ in range(2):  # commits follow their records
        wait_for(lambda began=time.monotonic(): is_synced_since(began), "the link to be in sync")
    link("pause")
    readers.mode = "stopped"
    cut.write_lost()

    world.stop_cluster()
    link("failover", "--yes")
    world.home = standby
    cut.refill()
    readers.release()
    for reader in readers.active:
        reader.arrive()
    world.operator.must("cluster", "resume", "-b", standby.address)
    cut.finish(REWOUND)


def new_topic(world, readers):
    world.move(world.first)
    cut = Cut(world, readers)
    cut.write_lost()

    world.home.insist("DeleteTopics", 5, topicNames=list(world.acknowledged), timeoutMs=30000)
    for topic in world.acknowledged:
        wait_for(lambda t=topic: not world.first.partition(t), f"{topic} to be gone")
        world.create(topic, [world.first])
    cut.fork = 0
    cut.refill()
    cut.finish(NEW_TOPIC)


# ---- events after which nothing may stop ----


def restart(world):
    for node in world.stop_cluster():
        node.start()


def crash(world):
    """The other replica has every record."""
    world.wait_in_sync(world.first, world.second)
    leader = world.leader(EVENTS)
    leader.kill()
    leader.start()


def elections(world):
    for number in range(MANY_EPOCHS):
        world.move(*[world.second, world.first][:: -1 if number % 2 else 1])
        world.write(world.new_names("kept", BATCH))


def compaction(world):
    """The last records that the readers have delivered are replaced. Then the other replica leads."""
    acknowledged = world.acknowledged[EVENTS]
    replaced = sorted(acknowledged)[-2 * BATCH :]
    world.ottla("config", "set", "topic", EVENTS, "cleanup.policy=compact")
    world.write(world.new_names("kept", len(replaced)), keys=[acknowledged.pop(offset).decode().split('"')[3] for offset in replaced])
    world.write(world.new_names("kept", LONGER))
    leader = world.leader(EVENTS)
    wait_for(lambda: replaced[-1] not in leader.read(EVENTS), "the cleaner")
    world.move(*sorted([world.first, world.second], key=lambda node: node is leader))
    world.ottla("config", "set", "topic", EVENTS, "cleanup.policy=delete")


def retention(world):
    """All that the readers have delivered goes."""
    world.delete_before(EVENTS, world.end())


EVENTS_WITHOUT_LOSS = [restart, crash, elections, compaction, retention]


def harmless(world, readers):
    world.move(world.first, world.second)
    for turn in "event", "next-event":
        name = world.dice.pick(turn, [event.__name__ for event in EVENTS_WITHOUT_LOSS])
        readers.hold()
        world.trial.step(name)
        next(event for event in EVENTS_WITHOUT_LOSS if event.__name__ == name)(world)
        world.write(world.new_names("kept", LOST))
        readers.release()
        readers.catch_up(HARMLESS)


STORIES = [unclean_election, restored_disk, harmless, power_cut, returning_follower, failover, new_topic, old_snapshot]
