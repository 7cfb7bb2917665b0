"""The readers that copy batches: mirrors, backups and tiered storage."""

from sweeps.copies.sites import Refused, Stuck
from sweeps.readers.reader import FORK, NEW_TOPIC, REWOUND, Copy
from sweeps.readers.world import EVENTS, TIERED


class Mirror(Copy):
    """It stops, because it may have the only copy of what the source has lost."""

    may_stop = FORK, REWOUND, NEW_TOPIC

    def __init__(self, world, name):
        super().__init__(world, name)
        self.link("create", "--from", world.home.address, "--topics", EVENTS, "--groups", "none")

    def link(self, verb, *words):
        self.world.ottla("link", verb, self.name, *words, at=self.world.standby)

    def differences(self):
        standby = self.world.standby
        return self.compare(EVENTS, standby.read(EVENTS) if standby.partition(EVENTS) else {})

    def failure(self):
        (link,) = self.world.standby.insist("DescribeLinks", 0, name=self.name)["links"]
        return next((f"{topic['name']}: {topic['reason']}" for topic in link["topics"] if topic["state"] == "stopped" and topic["reason"]), None)

    def pause(self):
        self.link("pause")

    def resume(self):
        self.link("resume")

    def stop(self):
        self.world.standby.stop()

    def start(self):
        self.world.standby.start()


class Backup(Copy):
    """Each look at new records is a run, and a restore of its point."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.url, self.judged, self.verdict, self.refusal = f"file://{world.folder}/backup", None, None, None

    def differences(self):
        world = self.world
        if self.judged != world.count:
            self.judged, prefix = world.count, f"restored{world.count}."
            try:
                world.ottla("backup", "create", "--to", self.url, "--topics", EVENTS, "--without", "services", "--without", "groups")
                world.ottla("backup", "restore", "--from", self.url, "--prefix", prefix, at=world.standby)
                self.verdict = self.compare(EVENTS, world.standby.read(prefix + EVENTS))
            except Refused as e:
                self.verdict = self.refusal = ": ".join(e.args)
        return self.verdict

    def failure(self):
        return self.refusal


class Tier(Copy):
    """Its records are read once the older ones are only in the store. It pauses while the store is unmounted."""

    def is_offloaded(self):
        return self.world.local_start() > max(self.world.acknowledged[TIERED]) - 20

    def differences(self):
        lag = None if self.is_offloaded() else "its closed segments stay on the disk"
        try:
            return self.compare(TIERED, self.world.leader(TIERED).read(TIERED)) or lag
        except Stuck as e:
            return f"it cannot be read: {e}"

    def pause(self):
        self.world.unmount_store()

    def resume(self):
        self.world.mount_store()

    stop, start = pause, resume
