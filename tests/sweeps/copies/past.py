"""Every state that a cluster has had, from what its clients were told. Time is counted in ticks: each change takes one."""

import dataclasses
import math

NEVER = math.inf


class Timeline:
    """The values that one thing has had. None: it did not exist."""

    def __init__(self, tick=0, value=None):
        self.changes = [(-1, None), (tick, value)]

    def set(self, tick, value):
        self.changes.append((tick, value))

    def at(self, tick):
        return next(value for changed, value in reversed(self.changes) if changed <= tick)

    def between(self, first, last):
        return [self.at(first), *(value for changed, value in self.changes if first < changed <= last)]

    @property
    def latest(self):
        return self.changes[-1][1]


@dataclasses.dataclass(eq=False)
class Transaction:
    """committed: the tick. offsets: {(Topic, key of Topic.positions): value}. markers: {Log: offset}."""

    name: str
    producer_id: int
    committed: float = NEVER
    logs: list = dataclasses.field(default_factory=list)
    offsets: dict = dataclasses.field(default_factory=dict)
    markers: dict = dataclasses.field(default_factory=dict)


@dataclasses.dataclass
class Written:
    record: tuple  # a batches.Record
    tick: int
    transaction: Transaction | None = None

    def is_committed(self, tick):
        return not self.transaction or self.transaction.committed <= tick


class Log:
    """written: by offset, whatever has been deleted or compacted since. Below `known_from`, it may lack what was compacted before."""

    def __init__(self, topic, index, created, start=0):
        self.topic, self.index, self.created = topic, index, created
        self.written, self.starts, self.end, self.known_from = {}, Timeline(0, start), start, 0

    @property
    def place(self):
        return self.topic.name, self.index

    def __str__(self):
        return f"{self.topic.name}/{self.index}"


class Topic:
    """A topic that is created again is another Topic. positions: a Timeline by ("commit" or "share position", group, partition)."""

    def __init__(self, name, topic_id, created, settings):
        self.name, self.id, self.created, self.deleted = name, topic_id, created, NEVER
        self.settings, self.logs, self.positions = Timeline(created, settings), [], {}

    @property
    def kind(self):
        """A name is [PREFIX.]KIND-NUMBER."""
        return self.name.rpartition(".")[2].rpartition("-")[0]

    @property
    def is_compacted(self):
        return "compact" in self.settings.latest["cleanup.policy"]

    @property
    def is_tiered(self):
        return self.settings.latest["remote.storage.enable"] == "true"


class Past:
    """facts: a Timeline by ("ACL", "quota" or "user", a user's name)."""

    def __init__(self):
        self.now, self.topics, self.transactions, self.facts = 0, [], [], {}

    @classmethod
    def beginning_with(cls, dump):
        """For a history that goes on in a copy."""
        past, aborted = cls(), Transaction("an earlier transaction", -1)
        past.facts = {key: Timeline(0, value) for key, value in dump.facts.items()}
        for name, seen in dump.topics.items():
            topic = Topic(name, seen.id, 0, seen.settings)
            topic.positions = {key: Timeline(0, value) for key, value in seen.positions.items()}
            for index, one in enumerate(seen.logs):
                log = Log(topic, index, 0, one.start)
                log.written = {offset: Written(record, 0, aborted if offset in one.hidden else None) for offset, record in one.records.items()}
                log.end = log.known_from = one.end
                topic.logs.append(log)
            past.topics.append(topic)
        return past

    def tick(self):
        self.now += 1
        return self.now

    def live_topics(self):
        return [topic for topic in self.topics if topic.deleted == NEVER]

    def live_topic(self, name):
        return next((topic for topic in self.live_topics() if topic.name == name), None)

    def note(self, timelines, key, value):
        timelines.setdefault(key, Timeline()).set(self.tick(), value)
