#!/usr/bin/env python3
"""clients.py KIND NAME LIFE BOOTSTRAP FOLDER SEED: one client of the cluster test, librdkafka's; KINDS says which there are.

It writes what it sends and sees into FOLDER/history-NAME, a JSON object a line, as checker.py wants it. FOLDER/phase says how far the
test is, as a digit; the client ends when it has nothing more to do:

    0  work
    1  finish   nothing new is sent: producers wait for their last answers, transactions end
    2  drain    readers and groups read to the end of everything
    3  leave    groups have nobody any more; all partitions are read once more then, from their first record

librdkafka's calls may hang when coordinators move (docs/reference/client-faults.md), and some of confluent_kafka's keep the whole interpreter from
running meanwhile. A client that is in one call for HANGS seconds says where, and is ended by SIGALRM; LIFE counts how often that was,
and another process goes on."""

import collections
import faulthandler
import functools
import itertools
import json
import os
import pathlib
import random
import signal
import sys
import time
import traceback
import zlib

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

TOPICS = {"records": 3, "transactions": 3, "copies": 2}  # and their partitions
WORK, FINISH, DRAIN, LEAVE = range(4)
LIMIT = 90  # seconds that any of them may take when there is no trouble any more
HANGS = DOUBTS = 30
RELEASE = os.environ.get("KAFKA_RELEASE", "")  # of Apache Kafka, in a migration
TRANSACTION_MS = int(os.environ.get("TRANSACTION_TIMEOUT_MS", 20000))
UNACKNOWLEDGED = 100
PAUSE = 0.02
LIVES = 10, 60  # seconds that a member of a group stays
# Errors after which an application asks the same again. Java's client does it by itself where librdkafka leaves it to others.
ASKED_AGAIN = (KafkaError.COORDINATOR_LOAD_IN_PROGRESS, KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_NOT_AVAILABLE,
               KafkaError.REBALANCE_IN_PROGRESS, KafkaError.ILLEGAL_GENERATION, KafkaError.UNKNOWN_MEMBER_ID,
               KafkaError.STALE_MEMBER_EPOCH)  # fmt: skip


def payload(name):
    """The bytes of a record: its name, and more bytes that follow from the name."""
    raw = name.encode()
    return raw + b" " + raw * (zlib.crc32(raw) % 40)


def name_of(value):
    """The name in a record's bytes; None if they are not what was sent."""
    raw = value.split(b" ", 1)[0]
    return raw.decode() if value in (raw, payload(raw.decode("latin-1"))) else None


class Client:
    """until: the phase in which this client ends. count: numbers that no other life of this client uses."""

    until = FINISH

    def __init__(self, name, life, bootstrap, folder, seed):
        self.name, self.bootstrap, self.random = name, bootstrap, random.Random(f"{seed}{name}{life}")
        self.count = itertools.count(1000 * int(life))
        self.phases = os.open(os.path.join(folder, "phase"), os.O_RDONLY)
        self.history = os.open(os.path.join(folder, f"history-{name}"), os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        login = pathlib.Path(folder, "client.json")  # a secured cluster has one
        self.login = json.loads(login.read_bytes()) if login.exists() else {}

    def work(self):
        raise NotImplementedError

    @staticmethod
    def is_before(end):
        """Call this before each call that may hang."""
        signal.alarm(HANGS)
        return time.monotonic() < end

    def phase(self):
        signal.alarm(HANGS)
        return int(os.pread(self.phases, 1, 0))

    def goes_on(self):
        return self.phase() < self.until

    def say(self, kind, **fields):
        os.write(self.history, json.dumps({"e": kind, **fields}, separators=(",", ":")).encode("ascii") + b"\n")

    def wrong(self, what, text):
        self.say("wrong", what=what, text=f"{self.name}: {text}")

    def refused(self, error):
        """Errors that the client's library neither repairs nor recommends to retry."""
        error = error.args[0] if isinstance(error, KafkaException) else error
        if not error.retriable() and error.code() not in ASKED_AGAIN:
            self.say("refused", text=f"{self.name} at {time.strftime('%T')}: {error}")

    def common(self):
        return {
            "bootstrap.servers": self.bootstrap,
            "client.id": self.name,
            "topic.metadata.refresh.interval.ms": 5000,
            "reconnect.backoff.max.ms": 1000,
            "socket.timeout.ms": 10000,
            "log_level": 0,
            **self.login,
        }

    def consumer(self, group, **more):
        return Consumer({**self.common(), "group.id": group, "enable.auto.commit": False, "fetch.wait.max.ms": 200,
                         "fetch.error.backoff.ms": 100, **more})  # fmt: skip

    @functools.cached_property
    def watcher(self):
        """A reader of committed records is told that a partition ends at the first open transaction. This one
        reads on."""
        return self.consumer("watcher", **{"isolation.level": "read_uncommitted"})

    def highs(self, topic):
        """(partition, offset after its last record); infinity if that is unknown."""
        for p in range(TOPICS[topic]):
            try:
                yield p, self.watcher.get_watermark_offsets(TopicPartition(topic, p), timeout=5)[1]
            except (KafkaException, TypeError):
                yield p, float("inf")

    def is_at_end(self, topic, ends):
        """ends: the offset of each partition at which its reader was told that there is no more."""
        return all(ends.get(p, -1) >= high for p, high in self.highs(topic))

    def received(self, messages):
        """(topic, partition): [[offset, name], …] of the records among them."""
        found = {}
        for m in messages:
            if m.error():
                if m.error().code() != KafkaError._PARTITION_EOF:
                    self.refused(m.error())
                continue
            name = name_of(m.value())
            if name is None:
                self.wrong("damaged", f"{m.topic()}-{m.partition()} at {m.offset()}: {m.value()[:80]}")
                name = "damaged"
            found.setdefault((m.topic(), m.partition()), []).append([m.offset(), name])
        return found


class Writer(Client):
    """An idempotent producer, and another one after a while; every record is sent once.

    It has one batch on its way at a time. With more, one that is refused for want of replicas leaves the next out of order.
    librdkafka begins a new epoch then, and writes what had no answer a second time, whether it is there or not."""

    def work(self):
        while self.goes_on():
            self.live(next(self.count))

    def live(self, session):
        acked = []

        def delivered(error, m):
            if error:
                self.refused(error)
            else:
                acked.append((m.partition(), m.offset(), name_of(m.value())))

        producer = Producer({
            **self.common(), "enable.idempotence": True, "linger.ms": 5, "message.timeout.ms": 1000 * LIMIT,
            "retry.backoff.ms": 50, "max.in.flight": 1,
        })  # fmt: skip
        numbers, end = [0] * TOPICS["records"], time.monotonic() + self.random.uniform(5, 40)
        while self.goes_on() and time.monotonic() < end:
            if len(producer) < UNACKNOWLEDGED:
                self.send(producer, session, numbers, delivered)
            producer.poll(PAUSE)
            self.note(acked)
        end = time.monotonic() + LIMIT
        while (left := producer.flush(1)) and self.is_before(end):
            pass
        self.note(acked)
        if left:
            self.wrong("stuck", f"{left} records have had no answer for {LIMIT} s")

    def send(self, producer, session, numbers, delivered):
        p = self.random.randrange(len(numbers))
        sender = f"{self.name}.{session}.{p}"
        for _ in range(self.random.randint(1, 8)):
            if numbers[p] % 100 == 0:
                self.say("sends", id=sender, n=numbers[p] + 100)
            try:
                producer.produce("records", payload(f"{sender}.{numbers[p]}"), partition=p, on_delivery=delivered)
            except KafkaException:
                return  # after a fatal error
            numbers[p] += 1

    def note(self, acked):
        for p in {a[0] for a in acked}:
            self.say("acked", t="records", p=p, at=[[o, v] for q, o, v in acked if q == p])
        acked.clear()


class Reader(Client):
    """Reads all partitions of a topic, and starts over somewhere now and then; in the end it reads to theirs."""

    until = DRAIN

    def __init__(self, *about, topic="records", isolation="read_uncommitted"):
        super().__init__(*about)
        self.topic, self.isolation, self.doubted = topic, isolation, {}
        self.flag = {"committed": True} if isolation == "read_committed" else {}

    def work(self):
        positions = [0] * TOPICS[self.topic]
        while self.live(positions):
            positions = [self.random.choice((0, p, self.random.randrange(p + 1))) for p in positions]

    def live(self, positions):
        """False: it has read everything, or cannot continue."""
        more = {"isolation.level": self.isolation, "auto.offset.reset": "error", "enable.partition.eof": True}
        consumer, who = self.consumer("readers", **more), f"{self.name}.{next(self.count)}"
        self.place(consumer, who, positions)
        ends, begin, limit = {}, time.monotonic() + self.random.uniform(5, 40), None
        while self.goes_on() and time.monotonic() < begin:
            self.read(consumer, who, positions, ends)
        if not self.goes_on():
            limit = time.monotonic() + LIMIT
            while not self.is_at_end(self.topic, ends) and self.is_before(limit):
                self.read(consumer, who, positions, ends)
            for p in range(len(positions)):
                if p in ends:
                    self.say("drained", r=who, t=self.topic, p=p, o=ends[p], **self.flag)
            if time.monotonic() > limit:
                self.wrong("stuck", f"{self.topic}: at {positions}, ends seen {ends}, and not at the end after {LIMIT} s")
        consumer.close()
        return limit is None

    def read(self, consumer, who, positions, ends):
        messages = consumer.consume(500, 0.2)
        for (_, p), at in self.received(messages).items():
            self.say("polled", r=who, t=self.topic, p=p, at=at, **self.flag)
            positions[p] = at[-1][0] + 1
            ends.pop(p, None)
        for m in messages:
            if m.error() and m.error().code() == KafkaError._PARTITION_EOF:
                ends[m.partition()] = m.offset()
            elif m.error() and m.error().code() in (KafkaError._AUTO_OFFSET_RESET, KafkaError._LOG_TRUNCATION):
                self.doubt(m, positions[m.partition()])
                self.place(consumer, who, positions)

    def place(self, consumer, who, positions):
        consumer.assign([TopicPartition(self.topic, p, o) for p, o in enumerate(positions)])
        for p, o in enumerate(positions):
            self.say("placed", r=who, t=self.topic, p=p, o=o)

    def doubt(self, m, position):
        """librdkafka sometimes reports a truncation although there was none: it compares the end of an epoch with the position that it
        has reached since its request, which may lie in a later epoch (`truncation` beside this file). And a leader that has been
        deposed, and has not heard of it, does not have the offset yet. So a report counts only if it is repeated for the same
        position for longer than any fault lasts."""
        if time.monotonic() > self.doubted.setdefault((m.partition(), position), time.monotonic()) + DOUBTS:
            self.wrong("reset", f"{m.topic()}-{m.partition()}: {m.error()}")


class Member(Client):
    """A member of a group, which comes and goes, and commits the records that it was given.

    It does so until the end: librdkafka never reads a partition of which it asked the committed offset while the coordinator was
    moving (its issue 5586). The next life does, or another member."""

    until = LEAVE

    def __init__(self, *about, group, protocol):
        super().__init__(*about)
        self.group, self.protocol = group, protocol
        self.read = {}  # (topic, partition): the offset that is not committed yet

    def settings(self):
        if self.protocol == "consumer":
            return {"group.protocol": "consumer", "auto.offset.reset": "earliest"}
        return {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000, "auto.offset.reset": "earliest"}

    def work(self):
        while self.goes_on():
            consumer = self.consumer(self.group, **self.settings())
            consumer.subscribe(["records"])
            self.read.clear()
            end = time.monotonic() + self.random.uniform(*LIVES)
            while self.goes_on() and time.monotonic() < end:
                self.step(consumer)
            consumer.close()

    def step(self, consumer):
        found = self.received(consumer.consume(200, 0.2))
        for (t, p), at in found.items():
            first = last = at[0][0]
            for offset, _ in at[1:]:
                if offset != last + 1:
                    self.say("given", g=self.group, t=t, p=p, first=first, last=last)
                    first = offset
                last = offset
            self.say("given", g=self.group, t=t, p=p, first=first, last=last)
            self.read[t, p] = last + 1
        if self.read:
            self.commit(consumer)

    def commit(self, consumer):
        """Commits again if there was no response, as long as it has the partition."""
        mine = {(tp.topic, tp.partition) for tp in consumer.assignment()}
        self.read = {tp: offset for tp, offset in self.read.items() if tp in mine}
        if not self.read:
            return
        try:
            done = consumer.commit(offsets=[TopicPartition(*tp, offset) for tp, offset in self.read.items()], asynchronous=False)
        except KafkaException as e:
            # librdkafka retries a commit in the version that it chose for the former coordinator, and Kafka 3.6 lacks version 9.
            if not (RELEASE.startswith("3.6.") and e.args[0].code() == KafkaError._UNSUPPORTED_FEATURE):
                self.refused(e)
            return
        for tp in done:
            if not tp.error:
                self.say("commits", g=self.group, t=tp.topic, p=tp.partition, o=tp.offset)
                self.read.pop((tp.topic, tp.partition))


class Transactional(Client):
    """What a transactional producer needs. It has one batch on its way at a time, for the reason that Writer has: it would have to abort."""

    def open(self):
        """Makes a producer like that of a former life, which has ended; this aborts that one's open
        transaction."""
        producer = Producer({**self.common(), "transactional.id": self.name, "transaction.timeout.ms": TRANSACTION_MS,
                             "retry.backoff.ms": 50, "linger.ms": 1, "max.in.flight": 1})  # fmt: skip
        end = time.monotonic() + 2 * LIMIT
        while self.is_before(end):
            try:
                producer.init_transactions(10)
                return producer
            except KafkaException as e:
                self.refused(e)
                if e.args[0].fatal():
                    return None
        raise TimeoutError(f"no producer id for {2 * LIMIT} s")

    def close_transaction(self, producer, commit):
        """Returns committed, aborted, or unknown. After unknown, another producer must continue."""
        asked, end = False, time.monotonic() + 2 * LIMIT
        while self.is_before(end):
            try:
                if commit:
                    asked = True
                    producer.commit_transaction(10)
                    return "committed"
                producer.abort_transaction(10)
                return "unknown" if asked else "aborted"
            except KafkaException as e:
                if commit or e.args[0].code() != KafkaError.INVALID_TXN_STATE:  # of a transaction that no coordinator has heard of yet
                    self.refused(e)
                if e.args[0].txn_requires_abort():
                    commit = False
                elif not e.args[0].retriable():
                    return "unknown"
        raise TimeoutError(f"a transaction does not end for {2 * LIMIT} s")


class Transactor(Transactional):
    """Transactions over some partitions, committed or aborted.

    librdkafka counts records that had no answer when their transaction is aborted as never sent, and gives their sequence numbers
    to the next ones. Where they had come to the log after all, Apache Kafka takes those for repetitions, says that they are written,
    and drops them. A new producer, which has a new epoch, is safe."""

    def work(self):
        producer = None
        while self.goes_on():
            producer = producer or self.open()
            if producer and not self.transact(producer, f"{self.name}.{next(self.count)}"):
                producer = None
            time.sleep(self.random.uniform(0, 0.1))
        if not producer:
            self.open()  # ends what was left open

    def transact(self, producer, name):
        """False: it needs another producer."""
        values = [[self.random.randrange(TOPICS["transactions"]), f"{name}.{i}"] for i in range(self.random.randint(1, 6))]
        self.say("transaction", id=name, outcome="unknown", values=values)
        answers = []
        try:
            producer.begin_transaction()
            for p, value in values:
                producer.produce("transactions", payload(value), partition=p, on_delivery=lambda e, _: answers.append(e is None))
                if self.random.random() < 0.2:
                    producer.flush(0.1)
            commit = self.random.random() < 0.7
            if not commit and self.random.random() < 0.7:
                producer.flush(1)
        except KafkaException as e:
            self.refused(e)
            commit = False
        outcome = self.close_transaction(producer, commit)
        self.say("transaction", id=name, outcome=outcome, values=values)
        return outcome == "committed" or (outcome == "aborted" and sum(answers) == len(values))


class Copier(Transactional):
    """Reads records and writes a copy of each, exactly once: the offsets are committed with the copies. Like
    other members, it comes and goes."""

    until = LEAVE

    def work(self):
        while self.goes_on():
            self.live()

    def live(self):
        producer = self.open()
        consumer = self.consumer("copiers", **{
            "auto.offset.reset": "earliest", "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000,
            "max.poll.interval.ms": 30000,
        })  # fmt: skip
        consumer.subscribe(["records"])
        copied = collections.defaultdict(int)  # (topic, partition): the offset behind what it has copied
        end = time.monotonic() + self.random.uniform(*LIVES)
        while producer and self.goes_on() and time.monotonic() < end and self.step(producer, consumer, copied):
            pass
        consumer.close()

    def step(self, producer, consumer, copied):
        """False: consumer and producer must restart from the committed offsets."""
        found = self.received(consumer.consume(500, 0.2))
        # A truncation that there was not (Reader.doubt) takes librdkafka back to what it has read.
        found = {tp: new for tp, at in found.items() if (new := [r for r in at if r[0] >= copied[tp]])}
        if not found:
            return True
        copied.update({tp: at[-1][0] + 1 for tp, at in found.items()})
        try:
            producer.begin_transaction()
            for (_, p), at in found.items():
                for offset, _ in at:
                    producer.produce("copies", f"{p}:{offset}".encode(), partition=p % TOPICS["copies"])
            offsets = [TopicPartition(t, p, at[-1][0] + 1) for (t, p), at in found.items()]
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 15)
        except KafkaException as e:
            # librdkafka gives the request up by itself if a stopping coordinator leaves the metadata first.
            if e.args[0].code() != KafkaError._DESTROY_BROKER:
                self.refused(e)
            self.close_transaction(producer, False)
            return False
        return self.close_transaction(producer, True) == "committed"


class Follower(Client):
    """Waits until every group has committed the last offset of each partition. A slow group is not stuck."""

    def work(self):
        for group in ("classics", "moderns", "copiers"):
            consumer = self.consumer(group)
            end, behind, before = time.monotonic() + LIMIT, True, None
            while behind and self.is_before(end):
                try:
                    done = consumer.committed([TopicPartition("records", p) for p in range(TOPICS["records"])], timeout=10)
                except KafkaException:
                    continue
                behind = [f"records-{p}: {done[p].offset} of {high}" for p, high in self.highs("records") if done[p].offset < high]
                if before != (offsets := [tp.offset for tp in done]):
                    before, end = offsets, time.monotonic() + LIMIT
                time.sleep(0.2)
            if behind:
                self.wrong("stuck", f"group {group} does not come to the end: {behind}")
            consumer.close()


class Auditor(Client):
    """Reads every partition completely, at both isolation levels."""

    def work(self):
        for isolation in ("read_uncommitted", "read_committed"):
            for topic, partitions in TOPICS.items():
                self.read(topic, partitions, isolation)

    def read(self, topic, partitions, isolation):
        flag = {"committed": True} if isolation == "read_committed" else {}
        consumer = self.consumer("auditors", **{"isolation.level": isolation, "enable.partition.eof": True})
        consumer.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in range(partitions)])
        ends, limit = {}, time.monotonic() + LIMIT
        while not (whole := self.is_at_end(topic, ends)) and self.is_before(limit):
            messages = consumer.consume(2000, 0.5)
            for (t, p), at in self.received(messages).items():
                self.say("final", t=t, p=p, at=at, **flag)
            ends.update({m.partition(): m.offset() for m in messages if m.error() and m.error().code() == KafkaError._PARTITION_EOF})
        if not whole:
            self.wrong("stuck", f"{topic}: read to {ends}, which is not the end, in {LIMIT} s")
        consumer.close()


KINDS = {
    "v": Writer,
    "w": Writer,
    "r": Reader,
    "s": functools.partial(Reader, topic="transactions", isolation="read_committed"),
    "m": functools.partial(Member, group="classics", protocol="classic"),
    "n": functools.partial(Member, group="moderns", protocol="classic" if RELEASE.startswith("3.") else "consumer"),
    "x": Transactor,
    "c": Copier,
    "f": Follower,
    "a": Auditor,
}


def main():
    kind, *about = sys.argv[1:]
    faulthandler.register(signal.SIGALRM, chain=True)
    signal.alarm(HANGS)
    client = KINDS[kind](*about)
    try:
        client.work()
    except Exception:  # pylint: disable=broad-except
        client.wrong("client failed", traceback.format_exc())
    os._exit(0)  # without waiting for what its library still does


main()
