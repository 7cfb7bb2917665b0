"""The clients of one cluster. They use its features at random, and note in a Past what they were told.

Each act returns only when all its effects can be seen, so that the Past is exact between two acts."""

import dataclasses
import itertools
import json
import time

from lib import records
from sweeps.copies import batches, dump, groups
from sweeps.copies.batches import Record
from sweeps.copies.dump import ACL, COMMIT, QUOTA, SCHEMAS, SHARE_POSITION, USER
from sweeps.copies.past import NEVER, Log, Topic, Transaction, Written
from sweeps.copies.settings import KINDS, random_settings
from sweeps.copies.sites import happens, wait_for
from sweeps.damage.cluster import FOR_EVER

MINUTE = 60 * 1000
KEYS = 6  # of a partition
TIMEOUT = {"timeoutMs": 30000}
# How often each act is chosen.
ACTS = {"write": 12, "transact": 6, "end_transaction": 3, "commit": 5, "move_share_group": 1, "delete_commit": 1, "create_topic": 1,
        "add_partition": 1, "configure": 1, "trim": 2, "clean": 1, "offload": 1, "evolve_schema": 1, "change_rights": 2,
        "delete_topic": 0.4, "recreate_topic": 0.6}  # fmt: skip


def now_ms():
    return time.time_ns() // 1_000_000


@dataclasses.dataclass
class Producer:
    """name: its transactional id. bumps: it uses version 2 of the protocol, in which each transaction has an epoch of its own."""

    name: str | None
    id: int
    epoch: int
    bumps: bool
    sequences: dict = dataclasses.field(default_factory=dict)
    transaction: Transaction | None = None

    @property
    def identity(self):
        return {"transactionalId": self.name, "producerId": self.id, "producerEpoch": self.epoch}


class History:
    """label: a letter that makes this history's names and values its own. skews: what the producers' clocks may be ahead by, in ms.
    common_settings: for every new topic."""

    def __init__(self, site, past, random, label):
        self.site, self.past, self.random, self.label = site, past, random, label
        self.numbers, self.producers, self.skews, self.common_settings = itertools.count(1), {}, [0], {}
        self.done = []  # the acts so far, for the report

    def unique(self, word):
        return f"{word}-{self.label}{next(self.numbers)}"

    def run(self, count, acts=None):
        acts = acts or ACTS
        for name in self.random.choices(list(acts), list(acts.values()), k=count):
            self.act(name)

    def act(self, name):
        self.done.append(name)
        getattr(self, name)()

    def topics(self, wanted=lambda topic: True):
        return [topic for topic in self.past.live_topics() if topic.kind in KINDS and wanted(topic)]

    def some_topics(self, wanted=lambda topic: True):
        """One, or none if there is none."""
        topics = self.topics(wanted)
        return self.random.sample(topics, min(1, len(topics)))

    def any_log(self):
        return self.random.choice([log for topic in self.topics() for log in topic.logs])

    # ---- topics ----

    def create_topic(self, kind=None):
        kind = kind or self.random.choice([kind for kind in KINDS if kind != "bulky" and (kind != "tiered" or self.site.can_tier)])
        return self.create(self.unique(kind), kind)

    def create(self, name, kind):
        settings = {**random_settings(kind, self.random, self.random.randint(0, 4)), **self.common_settings, **KINDS[kind]}
        if kind == "typed":
            self.register(f"{name}-key")
            self.register(f"{name}-value")
        topic = self.create_with(name, self.random.randint(1, 2), settings)

        for _ in range(3 if kind == "bulky" else 0):
            self.append(topic.logs[0], [Record(None, self.random.randbytes(450_000), (), now_ms())])
        for log in topic.logs:
            for _ in range(self.random.choice([0, 2, 3])):
                self.write(log)
        return topic

    def create_with(self, name, partitions, settings):
        configs = [{"name": key, "value": str(value)} for key, value in settings.items()]
        asked = {"name": name, "numPartitions": partitions, "replicationFactor": 1, "configs": configs}
        topic_id = self.site.insist("CreateTopics", 7, topics=[asked], **TIMEOUT)["topics"][0]["topicId"]
        self.site.offsets([(name, index) for index in range(partitions)])

        topic = Topic(name, topic_id, self.past.tick(), self.site.topic_settings([name])[name])
        topic.logs = [Log(topic, index, topic.created) for index in range(partitions)]
        self.past.topics.append(topic)
        return topic

    def add_partition(self, topic=None):
        topic = topic or self.random.choice(self.topics())
        index = len(topic.logs)
        self.site.insist("CreatePartitions", 3, topics=[{"name": topic.name, "count": index + 1, "assignments": None}], **TIMEOUT)
        self.site.offsets([(topic.name, index)])
        topic.logs.append(Log(topic, index, self.past.tick()))
        self.write(topic.logs[index])

    def configure(self):
        for topic in self.some_topics():
            self.set(topic, random_settings(topic.kind, self.random, 2))

    def set(self, topic, settings):
        def in_force():
            found = self.site.topic_settings([topic.name])[topic.name]
            return all(found.get(key) == str(value) for key, value in settings.items()) and found

        configs = [{"name": key, "configOperation": 0, "value": str(value)} for key, value in settings.items()]
        self.site.insist("IncrementalAlterConfigs", 1, resources=[{"resourceType": 2, "resourceName": topic.name, "configs": configs}])
        topic.settings.set(self.past.tick(), wait_for(in_force, f"{topic.name} to have {settings}"))

    def delete_topic(self):
        """Returns the topics that it has deleted."""
        doomed = self.some_topics() if len(self.topics()) > 2 else []
        for topic in doomed:
            self.end_transactions()
            self.site.insist("DeleteTopics", 5, topicNames=[topic.name], **TIMEOUT)
            topic.deleted = self.past.tick()
            wait_for(lambda t=topic: self.is_gone(t), f"{topic.name} and its commits to be gone")
        return doomed

    def is_gone(self, topic):
        readers = {group for kind, group, _ in topic.positions if kind == COMMIT}
        return topic.name not in self.site.topics() and all(name != topic.name for one in readers for name, _ in dump.read_commits(self.site, one))

    def recreate_topic(self):
        for topic in self.delete_topic():
            self.create(topic.name, "plain" if topic.kind == "tiered" and not self.site.can_tier else topic.kind)

    # ---- records ----

    def new_record(self, log, key, skew=0):
        key, value = b"key-%d" % key, self.unique("value").encode().ljust(self.random.randint(10, 60), b".")
        if log.topic.kind == "typed":
            key, value = (batches.encode(self.schema_id(f"{log.topic.name}-{part}"), text) for part, text in (("key", key), ("value", value)))
        if self.random.random() < 0.12:
            value = None
        return Record(key, value, self.random.choice([(), (), (("trace", b"1"), ("empty", b""), ("null", None))]), now_ms() + skew)

    def write(self, log=None, producer=None, keys=None):
        log = log or self.any_log()
        if not producer and self.random.random() < 0.3:
            producer = self.producer(None)
        skew = 0 if keys else self.random.choice(self.skews)
        keys = keys or self.random.sample(range(KEYS), self.random.randint(1, 3))
        self.append(log, [self.new_record(log, key, skew) for key in keys], producer)

    def append(self, log, batch, producer=None):
        fields, transaction = {}, producer and producer.transaction
        codec = self.random.choice(["none", *records.CODECS])
        if producer:
            fields = {"producerId": producer.id, "producerEpoch": producer.epoch, "baseSequence": producer.sequences.get(log, 0)}
            producer.sequences[log] = fields["baseSequence"] + len(batch)
        if transaction:
            fields["attributes"] = batches.TRANSACTIONAL | records.CODECS[codec]

        data = records.batch([record[:3] for record in batch], codec, batch[0].time, **fields)
        topics = [{"name": log.topic.name, "partitionData": [{"index": log.index, "records": data}]}]
        version = 12 if transaction and producer.bumps else 9
        answer = self.site.insist("Produce", version, transactionalId=producer and producer.name, acks=-1, topicData=topics, **TIMEOUT)
        answer = answer["responses"][0]["partitionResponses"][0]

        stamp, tick = answer["logAppendTimeMs"] if answer["logAppendTimeMs"] >= 0 else batch[0].time, self.past.tick()
        for offset, record in enumerate(batch, log.end):  # where they belong, whatever the answer says
            log.written[offset] = Written(record._replace(time=stamp), tick, transaction)
        log.end += len(batch)

    def trim(self):
        for topic in self.some_topics(lambda topic: "delete" in topic.settings.latest["cleanup.policy"]):
            log = self.random.choice(topic.logs)
            if not any(producer.transaction and log in producer.transaction.logs for producer in self.producers.values()):
                offset = min(log.end, log.starts.latest + self.random.choice([1, 2, 5, 1000]))
                asked = [{"name": topic.name, "partitions": [{"partitionIndex": log.index, "offset": offset}]}]
                self.site.insist("DeleteRecords", 2, topics=asked, **TIMEOUT)
                log.starts.set(self.past.tick(), offset)

    def roll(self, topic):
        """Closes the active segments, unless a fast clock has written their first records."""
        usual = topic.settings.latest["segment.ms"]
        self.set(topic, {"segment.ms": 1})
        time.sleep(0.003)
        for log in topic.logs:
            self.write(log, keys=[KEYS])
        self.set(topic, {"segment.ms": usual})

    def clean(self):
        """Half of the keys get new values, and the cleaner removes the old ones."""
        self.end_transactions()
        for topic in self.some_topics(lambda topic: topic.is_compacted):
            log, keys = topic.logs[0], self.random.sample(range(KEYS), KEYS // 2)
            replaced = log.end
            for one in (log, *topic.logs):
                self.write(one, keys=keys)
            self.roll(topic)
            happens(lambda t=log, at=replaced: at not in dump.read_log(self.site, t.place, at, t.end, t.end).records, 1.5)

    def offload(self):
        """The records of a tiered topic leave the disk."""
        self.end_transactions()
        for topic in self.some_topics(lambda topic: topic.is_tiered):
            self.offload_topic(topic)

    def offload_topic(self, topic):
        ends = {log.place: log.end for log in topic.logs}
        self.roll(topic)
        return happens(lambda: all(offset >= ends[place] for place, offset in self.site.offsets(ends, -4).items()))

    # ---- schemas ----

    def schemas(self):
        topic = self.past.live_topic(SCHEMAS)
        return batches.schemas_in(one.record for one in topic.logs[0].written.values()) if topic else {}

    def schema_id(self, subject):
        return max((number for number, one in self.schemas().items() if one["subject"] == subject), default=0) or self.register(subject)

    def register(self, subject):
        """Writes to `_schemas`, as any registry does. Returns the id."""
        topic, known = self.past.live_topic(SCHEMAS) or self.create_with(SCHEMAS, 1, KINDS["compacted"]), self.schemas()
        name = {"subject": subject, "version": 1 + sum(one["subject"] == subject for one in known.values())}
        value = {**name, "id": max(known, default=0) + 1, "schema": batches.schema_text(self.unique("field").replace("-", "_")), "deleted": False}
        key = {"keytype": "SCHEMA", **name, "magic": 1}
        self.append(topic.logs[0], [Record(json.dumps(key).encode(), json.dumps(value).encode(), (), now_ms())])
        return value["id"]

    def evolve_schema(self):
        for topic in self.some_topics(lambda topic: topic.kind == "typed"):
            self.register(f"{topic.name}-value")
            for log in topic.logs:
                self.write(log)

    # ---- transactions ----

    def producer(self, name):
        if name not in self.producers:
            if name:
                self.site.insist("FindCoordinator", 3, key=name, keyType=1)
            answer = self.site.insist("InitProducerId", 4, transactionalId=name, transactionTimeoutMs=FOR_EVER, producerId=-1, producerEpoch=-1)
            self.producers[name] = Producer(name, answer["producerId"], answer["producerEpoch"], self.random.random() < 0.5)
        return self.producers[name]

    def transact(self):
        """Writes to some partitions, perhaps commits an offset, and leaves the transaction open."""
        producer = self.producer(f"payments-{self.label}{self.random.randrange(3)}")
        if not producer.transaction:
            producer.transaction = Transaction(producer.name, producer.id)
            self.past.transactions.append(producer.transaction)

        transaction = producer.transaction
        for log in [self.any_log() for _ in range(self.random.randint(2, 4))]:
            if log not in transaction.logs and not producer.bumps:
                self.site.insist(
                    "AddPartitionsToTxn", 3, v3AndBelowTransactionalId=producer.name, v3AndBelowProducerId=producer.id,
                    v3AndBelowProducerEpoch=producer.epoch, v3AndBelowTopics=[{"name": log.topic.name, "partitions": [log.index]}],
                )  # fmt: skip
            if log not in transaction.logs:
                transaction.logs.append(log)
            self.write(log, producer)

        if self.random.random() < 0.4:
            log, group = self.any_log(), producer.name.replace("payments", groups.TRANSACTIONAL)
            value = self.new_position(log)
            groups.commit_in_transaction(self.site, group, log.place, value, producer)
            transaction.offsets[log.topic, (COMMIT, group, log.index)] = value

    def end_transaction(self):
        busy = [producer for producer in self.producers.values() if producer.transaction]
        if busy:
            self.end(self.random.choice(busy), self.random.random() < 0.7)

    def end_transactions(self):
        for producer in self.producers.values():
            if producer.transaction:
                self.end(producer, self.random.random() < 0.8)

    def end(self, producer, commits):
        transaction, producer.transaction = producer.transaction, None
        answer = self.site.insist("EndTxn", 5 if producer.bumps else 3, committed=commits, **producer.identity)
        if producer.bumps:
            producer.epoch, producer.sequences = answer["producerEpoch"], {}

        for log in transaction.logs:
            transaction.markers[log] = log.end
            log.end += 1
        ends = {log.place: log.end for log in transaction.logs}
        wait_for(lambda: self.site.offsets(ends) == ends, f"the markers of {producer.name} to end the logs at {ends}")
        for _, (_, group, _) in transaction.offsets:
            dump.read_commits(self.site, group, is_stable=True)

        for (topic, key), value in transaction.offsets.items() if commits else ():
            self.past.note(topic.positions, key, value)
        transaction.committed = self.past.tick() if commits else NEVER

    # ---- groups ----

    def new_position(self, log):
        """The metadata tells one commit from all others."""
        return self.random.choice([log.end, self.random.randint(log.starts.latest, log.end)]), self.unique("commit")

    def commit(self):
        log, kind = self.any_log(), self.random.choice(list(groups.MEMBERS))
        value = self.new_position(log)
        group = f"streams-{log.topic.name}-readers" if kind == "streams" else f"{kind}-readers"  # a topology does not change
        groups.commit(self.site, kind, group, log.place, value)
        self.past.note(log.topic.positions, (COMMIT, group, log.index), value)

    def delete_commit(self):
        commits = [(topic, key) for topic in self.topics() for key, line in topic.positions.items() if line.latest and key[1].endswith("-readers")]
        for topic, key in self.random.sample(commits, min(1, len(commits))):
            self.site.insist("OffsetDelete", 0, groupId=key[1], topics=[{"name": topic.name, "partitions": [{"partitionIndex": key[2]}]}])
            self.past.note(topic.positions, key, None)

    def move_share_group(self):
        log = self.any_log()
        offset = self.new_position(log)[0]
        groups.move_share_group(self.site, "workers", log.place, offset)
        self.past.note(log.topic.positions, (SHARE_POSITION, "workers", log.index), (offset, ""))

    # ---- rights ----

    def change_rights(self, kind=None):
        """Each ACL, quota and password has a user of its own, so that a command can name it."""
        user, kind = self.unique("user"), kind or self.random.choice([QUOTA, USER, *([ACL, ACL, ACL, "revoke"] if self.site.has_acls else [])])
        granted = [key for key, line in self.past.facts.items() if key[0] == ACL and line.latest]
        if kind == "revoke" and granted:
            (kind, user), value = self.random.choice(granted), None
            anything = {"resourceTypeFilter": 1, "resourceNameFilter": None, "patternTypeFilter": 1, "hostFilter": None}
            self.site.insist("DeleteAcls", 3, filters=[{"principalFilter": f"User:{user}", "operation": 1, "permissionType": 1, **anything}])
        elif kind == QUOTA:
            value = {"producer_byte_rate": float(self.random.randrange(1 << 20, 1 << 30))}
            changes = [{"key": key, "value": rate} for key, rate in value.items()]
            self.site.insist("AlterClientQuotas", 1, entries=[{"entity": [{"entityType": "user", "entityName": user}], "ops": changes}])
        elif kind == USER:
            value, password = True, {"mechanism": 1, "iterations": 4096, "salt": b"salt", "saltedPassword": bytes(32)}
            self.site.insist("AlterUserScramCredentials", 0, upsertions=[{"name": user, **password}])
        else:
            rule = (2, self.any_log().topic.name, 3, "*", self.random.choice([3, 4]), self.random.choice([2, 3, 3]))  # read or write a topic
            kind, value = ACL, frozenset([rule])
            fields = {name.replace("patternType", "resourcePatternType"): part for name, part in zip(dump.ACL_FIELDS, rule)}
            self.site.insist("CreateAcls", 3, creations=[{"principal": f"User:{user}", **fields}])

        wait_for(lambda: dump.read_facts(self.site).get((kind, user)) == value, f"the {kind} of {user}")
        self.past.note(self.past.facts, (kind, user), value)
