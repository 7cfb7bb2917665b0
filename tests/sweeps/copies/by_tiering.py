"""The story of a store that has the only copy of old records, while something happens to the node's disks or to the store."""

import base64
import shutil

from lib import records, wire
from sweeps.copies import stores
from sweeps.copies.dump import dump, read_log
from sweeps.copies.judge import Claim
from sweeps.copies.sites import Stuck, happens, pauses, tiering_settings, wait_for
from sweeps.damage.cluster import copy_tree

ACTS = {"write": 8, "transact": 4, "end_transaction": 3, "offload": 2, "trim": 1, "add_partition": 1, "commit": 1, "configure": 1}


class TieringStory:
    def __init__(self, world):
        self.world, self.dice, self.trial = world, world.dice, world.trial
        self.store = world.store("tier-store", "mnt")
        self.site = world.start_site("main", tiering_settings(self.store.url))
        self.history = world.use_main(self.site)
        world.run(self.history, 10, ACTS)
        self.offload(self.history.topics(lambda topic: topic.is_tiered) or [self.history.create_topic("tiered")])

    def offload(self, topics):
        self.history.end_transactions()
        for topic in topics:
            for log in topic.logs:
                self.history.write(log)
            self.history.offload_topic(topic)

    def segments_of(self, topic):
        """{name: (log, end offset)} of the segments in the store that reach beyond their log's start."""
        found, topic_id = {}, base64.urlsafe_b64encode(bytes.fromhex(topic.id)).decode().rstrip("=")
        for manifest in self.store.names():
            folder, _, rest = manifest.partition("/")
            if folder != f"{topic.name}-{topic_id}" or not manifest.endswith(".rsm-manifest"):
                continue
            log, name = topic.logs[int(rest.partition("/")[0])], manifest.removesuffix(".rsm-manifest") + ".log"
            if batches := self.store.read(name):  # unless it is being deleted
                last, _ = list(records.headers_of(batches))[-1]
                if (end := last["baseOffset"] + last["lastOffsetDelta"] + 1) > log.starts.latest:
                    found[name] = log, end
        return found

    def await_health(self, name, what, is_too_late=lambda: False):
        for _ in pauses():
            report = self.world.operator.run("cluster", "health", "--json", "-b", self.site.address, is_quiet=True).out
            if name in report or is_too_late():
                return
        raise Stuck(f"health to report {what}; it says {report[:1500]}")

    def snapshot(self):
        """The controller's disk comes back from before a topic was created."""
        self.site.stop()
        copy_tree(self.site.metadata, snapshot := self.site.folder / "snapshot")
        self.site.start()
        older = list(self.history.past.live_topics())
        self.history.skews = [0]  # a fast clock keeps a segment open
        newer = self.history.create_topic("tiered")
        self.offload([newer])
        objects = wait_for(lambda: self.segments_of(newer), f"{newer.name} to reach the store")

        self.site.stop()
        shutil.rmtree(self.site.metadata)
        snapshot.rename(self.site.metadata)
        self.trial.step(f"the controller's disk is from before {newer.name}, which has {len(objects)} segments in the store")
        self.site.start()

        def deleted():
            return [name for name in objects if self.store.read(name) is None]

        self.await_health(newer.name, "the objects of a topic that the controller does not know", deleted)
        if happens(deleted, 1):
            self.trial.find("the objects of a topic that nobody has deleted are deleted", newer.name, deleted()[0])
        self.history.past.topics = [topic for topic in self.history.past.topics if topic in older]
        self.judge_and_go_on("after a snapshot")

    def lost_disk(self):
        """The only replica of a tiered partition is gone. It must serve what the store has, and health must name it if that is not all."""
        topic = self.history.some_topics(lambda topic: topic.is_tiered)[0]
        if self.dice.chance("tail", 7):
            self.history.write(topic.logs[0])
        self.site.stop()
        stored = {log: max((end for one, end in self.segments_of(topic).values() if one is log), default=0) for log in topic.logs}
        loss = self.dice.pick("loss", ["folders", "disk"])
        for folder in [self.site.data] if loss == "disk" else self.site.data.glob(f"{topic.name}-[0-9]*"):
            shutil.rmtree(folder)
        self.trial.step(f"lost: the {loss} of {topic.name}, whose store reaches {list(stored.values())} of {[log.end for log in stored]}")
        self.site.start()

        for log, end in stored.items():
            if loss == "folders":
                self.accept_loss(log)
            self.check_served(log, end)
        if any(0 < end < log.end for log, end in stored.items()) and not self.trial.findings:
            self.await_health(topic.name, "the lost tail of a tiered partition")
        if not self.trial.findings:
            self.world.go_on_in(self.site, dump(self.site), "d")

    def accept_loss(self, log):
        """A broker that knows that a log is missing waits for the operator."""
        words = ["cluster", "elect", "--unclean", f"{log.topic.name}:{log.index}", "-b", self.site.address]
        wait_for(lambda: self.is_served(log) or not self.world.operator.run(*words).status, f"the loss of {log} to be accepted")

    def is_served(self, log):
        asked = [{"name": log.topic.name, "partitions": [{"partitionIndex": log.index, "timestamp": -1}]}]
        return wire.errors_in(self.site.ask("ListOffsets", 5, replicaId=-1, topics=asked)) == {0}

    def check_served(self, log, stored_end):
        if not stored_end:
            return
        start, stable, end = (self.site.offsets([log.place], *how)[log.place] for how in ((-2,), (-1, 1), (-1,)))
        seen = read_log(self.site, log.place, start, stable, end).visible()

        def is_committed(one):
            """A transaction whose marker was lost with the disk must be aborted."""
            return one.is_committed(self.history.past.now) and (not one.transaction or one.transaction.markers[log] < stored_end)

        wanted = {at: one.record for at, one in log.written.items() if log.starts.latest <= at < stored_end and is_committed(one)}
        if end < stored_end or {at: record for at, record in seen.items() if at >= log.starts.latest} != wanted:
            detail = f"it has {start} to {end}; the store reaches {stored_end}"
            self.trial.find("after a lost disk, the records in the store are not served", str(log), detail)

    def strangers(self):
        """Somebody copies a folder within the store. Then records and topics are deleted."""
        copies = stores.copy_a_folder(self.store, self.dice.stream("copy"))
        self.world.run(self.history, 12, {**ACTS, "trim": 4, "recreate_topic": 2})
        if self.dice.chance("restart", 5):
            self.history.end_transactions()
            self.site.stop()
            self.site.start()
        self.judge_and_go_on("tiering")
        if lost := copies - self.store.names():
            self.trial.find("tiering deletes what is not its own", min(lost), f"and {len(lost) - 1} more")

    def judge_and_go_on(self, what):
        self.history.end_transactions()
        if self.world.judge(what, Claim.of_now(self.history.past), copy := dump(self.site)):
            self.world.go_on_in(self.site, copy, "g")


def play(world):
    mishap = world.dice.pick("accident", ["snapshot", "lost-disk", "strangers"])
    getattr(TieringStory(world), mishap.replace("-", "_"))()
