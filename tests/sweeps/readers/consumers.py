"""The readers that a user's program drives: REST consumers, share groups and `ottla consume`."""

import base64
import contextlib
import itertools
import threading
import uuid

from lib import records, rest, wire
from lib.case import Failure
from lib.queues import ACCEPT
from sweeps.copies.dump import read_commits
from sweeps.readers.cluster import Process
from sweeps.readers.reader import NEW_TOPIC, Reader, names_in
from sweeps.readers.world import EVENTS


class Polled(Reader):
    """A thread calls `poll`. `session` is None until that has opened one."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.names, self.session, self.is_polled = [], None, True
        self.lock, ended = threading.Lock(), threading.Event()
        self.thread = threading.Thread(target=self.run, args=(ended,), daemon=True)
        self.thread.start()
        world.stack.callback(self.thread.join)
        world.stack.callback(ended.set)

    def run(self, ended):
        while not ended.wait(0.2):
            with self.lock, contextlib.suppress(OSError, wire.Closed):
                if self.is_polled:
                    self.poll()

    def poll(self):
        raise NotImplementedError

    def close(self):
        raise NotImplementedError

    def delivered(self):
        assert self.thread.is_alive(), f"{self.name} is no longer polled"
        return list(self.names)

    def pause(self):
        self.is_polled = False
        with self.lock:
            pass

    def resume(self):
        self.is_polled = True

    def stop(self):
        self.pause()
        if self.session:
            self.close()

    start = resume


class RestConsumer(Polled):
    def poll(self):
        if not self.session:
            with contextlib.suppress(Failure):
                self.session = rest.Consumer(self.world.api.web, self.name, "binary", auto_commit_enable="false").subscribe(EVENTS)
            return

        status, answer = self.session.ask("/records?timeout=100")
        if status == 404:
            self.session = None
        if status == 200:
            self.names += [name for record in answer for name in names_in(base64.b64decode(record["value"]))]
            self.session.ask("/offsets", "POST")

    def close(self):
        self.session.ask(method="DELETE")
        self.session = None

    def has_committed(self, end):
        return read_commits(self.world.home, self.name).get((EVENTS, 0), (-1,))[0] == end


class ShareGroup(Polled):
    def __init__(self, world, name):
        world.home.insist("FindCoordinator", 3, key=name)
        world.ottla("config", "set", "group", name, "share.auto.offset.reset=earliest")
        self.topic = self.member = self.epochs = self.accepted_to = None
        self.last_kept = []  # the names of the last acknowledgement before the fork
        super().__init__(world, name)

    def may_repeat(self):
        """A link copies the stored start offset. As in Kafka, that lies before the last acknowledgement."""
        return self.last_kept if self.world.home is self.world.standby else ()

    def open(self):
        """A member's heartbeat makes the coordinator initialize the state of a new topic."""
        with wire.Connection(self.world.home.address) as connection:
            for epoch in 0, -1:
                connection.call("ShareGroupHeartbeat", 1, groupId=self.name, memberId="joiner", memberEpoch=epoch, subscribedTopicNames=[EVENTS])
            answer = connection.call("Metadata", 12, topics=[{"name": EVENTS}], allowAutoTopicCreation=False)
        leaders = [partition["leaderId"] for partition in answer["topics"][0]["partitions"]]
        for broker in answer["brokers"]:
            if broker["nodeId"] in leaders:
                self.topic, self.member, self.epochs = answer["topics"][0]["topicId"], str(uuid.uuid4()), itertools.count()
                self.session = wire.Connection(f"{broker['host']}:{broker['port']}")

    def call(self, api, acknowledgements, **fields):
        """The answer's partitions. Any error ends the session."""
        topics = [{"topicId": self.topic, "partitions": [{"partitionIndex": 0, "acknowledgementBatches": acknowledgements}]}]
        answer = None
        with contextlib.suppress(OSError, wire.Closed):
            answer = self.session.call(api, 1, groupId=self.name, memberId=self.member, shareSessionEpoch=next(self.epochs), topics=topics, **fields)
        if not answer or wire.errors_in(answer) - {0}:
            self.close()
            return []
        return [partition for topic in answer["responses"] for partition in topic["partitions"]]

    def poll(self):
        if not self.session:
            self.open()
            return

        for partition in self.call("ShareFetch", [], maxWaitMs=100, minBytes=1, maxBytes=1 << 20, maxRecords=500, batchSize=500):
            acquired = [(one["firstOffset"], one["lastOffset"]) for one in partition["acquiredRecords"]]
            names = []
            for offset, _, value, _ in records.records_of(partition["records"] or b""):
                if any(first <= offset <= last for first, last in acquired):
                    names += names_in(value)
            self.names += names
            if names and names[-1].startswith("kept") and self.world.home is not self.world.standby:
                self.last_kept = names

            batches = [{"firstOffset": first, "lastOffset": last, "acknowledgeTypes": [ACCEPT]} for first, last in acquired]
            if batches and self.call("ShareAcknowledge", batches):
                self.accepted_to = acquired[-1][1] + 1

    def close(self):
        self.session.close()
        self.session = None

    def has_committed(self, end):
        with self.lock:
            return self.accepted_to == end


class Consume(Reader):
    """Without a group it has no position to start from, so it is only ever frozen."""

    may_stop, survives_failover = (NEW_TOPIC,), False

    def __init__(self, world, name):
        super().__init__(world, name)
        self.command = Process(world, name)
        self.spawn("--from", "start")

    def spawn(self, *options):
        quick = "-Xreconnect.backoff.max.ms=500", "-Xtopic.metadata.refresh.interval.ms=2000"
        self.command.spawn("consume", EVENTS, "-b", self.world.home.address, *quick, *options)

    def upgrade(self):
        if self.command.process:
            self.command.stop()
            self.command.output.write_bytes(b"")
            self.spawn("--from", "start")

    def delivered(self):
        return names_in(self.command.output.read_bytes())

    def failure(self):
        return None if self.command.status() is None else self.command.last_words()

    def pause(self):
        self.command.freeze()

    def resume(self):
        self.command.thaw()

    stop, start = pause, resume


class ConsumeGroup(Consume):
    survives_failover = True

    def spawn(self, *_):
        super().spawn("--group", self.name, "-Xauto.commit.interval.ms=200", "-Xsession.timeout.ms=10000", "-Xheartbeat.interval.ms=500")

    def has_committed(self, end):
        return read_commits(self.world.home, self.name).get((EVENTS, 0), (-1,))[0] == end

    def stop(self):
        self.command.stop()

    def start(self):
        self.spawn()
