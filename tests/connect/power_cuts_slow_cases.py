"""The services of a single node with default settings, through power cuts. Each log keeps what was synced, and the kernel may have
written back any part of the rest."""

import contextlib
import itertools
import json
import os
import pathlib
import random
import signal
from unittest import mock

from lib import sql, wire
from lib.broker import NO_RETENTION, Broker
from lib.case import ROOT, case, case_folder, check, equal, main, run, wait_for
from lib.collect import SMALL, Host
from lib.connect import TIMEOUT, STRINGS, ConnectWeb
from lib.disks import write_marks_of
from lib.incidents import again_and_again
from lib.queues import ACCEPT, AGREES, LETTERS, REJECT, Queue
from lib.queues import Worker as Member
from lib.records import batch
from lib.scheduler import INPUT, SCHEDULER, TARGET, Application, wait_figures
from postgres_source.tools import logical_postgres, start, values_of
from sweeps.damage.cluster import build_library, files_below

story = case(seconds=600, needs=["python"])
DICE = random.Random(int(os.environ.get("SEED", 1)))
TRANSACTIONS = "__transaction_state"


class PoweredBroker(Broker):
    def __init__(self):
        super().__init__("ottla", extra={**SMALL, **NO_RETENTION, "group.min.session.timeout.ms": 1000})
        self.synced, slow = pathlib.Path(self.folder, "synced"), os.path.join(self.folder, "slow.so")
        run(["cc", "-shared", "-fPIC", "-o", slow, os.path.join(ROOT, "tests", "connect", "slow_sync.c")])
        self.preload = {"LD_PRELOAD": f"{slow} {build_library(self.folder)}", "SYNCED_LIST": str(self.synced), "SYNCED_FOLDER": self.data}

    def start_ottla(self):
        self.synced.write_text("".join(f"{stat.st_ino} {stat.st_size}\n" for _, stat in files_below(self.data)), encoding="ascii")
        with mock.patch.dict(os.environ, self.preload):
            super().start_ottla()

    def cut_power(self, written_back=None, meanwhile=lambda: None):
        """written_back: the topics that lose nothing; the others lose all that was not synced. None: each file by chance."""
        marks = write_marks_of(self)
        self.kill()
        meanwhile()
        for mark in marks:
            pathlib.Path(mark).unlink(missing_ok=True)

        synced = dict(map(int, line.split()) for line in self.synced.read_text("ascii").splitlines())
        for path, stat in sorted(files_below(self.data)):
            safe, topic = min(synced.get(stat.st_ino, 0), stat.st_size), pathlib.Path(path).parent.name.rpartition("-")[0]
            if written_back is None:
                os.truncate(path, DICE.choice([safe, stat.st_size, DICE.randint(safe, stat.st_size)]))
            elif topic not in written_back:
                os.truncate(path, safe)
        self.start()


class Worker:
    """A web process, which loses power with every second cut."""

    def __init__(self, broker, stack):
        self.broker, self.stack, self.cuts = broker, stack, itertools.count()
        self.api = self.start()

    def start(self):
        settings = {"ottla.connect.allowed.paths": case_folder(), "ottla.connect.session.timeout.ms": 3000}
        return self.stack.enter_context(ConnectWeb(self.broker.bootstrap, settings))

    def kill(self):
        self.api.web.process.send_signal(signal.SIGKILL)
        self.api.web.process.wait()

    def cut_power(self, written_back):
        if next(self.cuts) % 2:
            self.broker.cut_power(written_back)
        else:
            self.broker.cut_power(written_back, self.kill)
            self.api = self.start()


@contextlib.contextmanager
def powered():
    with PoweredBroker() as broker, contextlib.ExitStack() as stack:
        yield broker.start(), Worker(broker, stack), Application(broker.bootstrap)


def cut_under_load(cut_power, app, topic, write):
    """write() adds input, and returns how much there is. Returns that number."""
    counts = [0]
    with again_and_again(lambda: counts.append(write())):
        for written_back in [], [topic], ["__ottla_connect_offsets", "__consumer_offsets", TRANSACTIONS], [topic], None, None:
            app.wait(counts[-1] + 10, topic)
            cut_power(written_back)
    return counts[-1]


def expect_once(app, topic, count, number_of=lambda message: int(message.value())):
    """The records are numbered from 0, and the last one is written after all cuts."""

    def numbers():
        found = sorted(map(number_of, app.read(topic)))
        return count - 1 in found and found

    found = wait_for(numbers, f"the last record of {topic}", TIMEOUT, 0.3)
    equal((sorted(set(range(count)) - set(found)), len(found) - len(set(found))), ([], 0), "the lost records, and the number of repeats")


def appender(path):
    numbers = itertools.count()

    def append():
        with open(path, "a", encoding="ascii") as file:
            file.write(f"{(number := next(numbers))}\n")
        return number + 1

    return append


@story
def a_file_source_neither_loses_nor_repeats():
    with powered() as (_, worker, app):
        path = os.path.join(case_folder(), "lines")
        append = appender(path)
        app.ottla("topic", "create", "lines", "-p", 3)
        worker.api.create("in", {"connector.class": "FileStreamSource", "file": path, "topic": "lines", **STRINGS})
        cut_under_load(worker.cut_power, app, "lines", append)
        expect_once(app, "lines", append())


@story
def the_postgres_source_advances_its_slot_only_past_durable_rows():
    with powered() as (_, worker, app), logical_postgres() as database:
        topic, numbers = "one.public.items", itertools.count()

        def insert():
            database.rows(f"insert into items values ({(number := next(numbers))})")
            return number + 1

        database.rows("create table items (id int primary key)")
        app.ottla("topic", "create", topic, "-p", 3)
        start(worker.api, database, "one")
        cut_under_load(worker.cut_power, app, topic, insert)
        expect_once(app, topic, insert(), lambda message: values_of([{"value": message.value()}])[0]["after"]["id"])


@story
def the_agent_neither_loses_nor_repeats():
    with PoweredBroker() as broker, Host(broker.start()) as host:
        app, append, cuts = Application(broker.bootstrap), appender(host.path("a.log")), itertools.count()

        def cut_power(written_back):
            if next(cuts) % 2:
                broker.cut_power(written_back)
            else:
                broker.cut_power(written_back, host.kill)
                host.start("a.log")

        host.start("a.log")
        cut_under_load(cut_power, app, host.topic, append)
        expect_once(app, host.topic, append())


def producer_of_durable_input(broker, topic, headers=()):
    """Writes the numbers from 0 on, each once, to a topic with flush.messages=1."""
    acknowledged = [0]

    def try_to_write():
        number = acknowledged[0]
        records = batch([(None, b"%d" % number, headers)], producerId=1 << 40, producerEpoch=0, baseSequence=number)
        with contextlib.suppress(OSError, wire.Closed), wire.Connection(broker.bootstrap) as connection:
            data = [{"name": topic, "partitionData": [{"index": 0, "records": records}]}]
            return wire.errors_in(connection.call("Produce", 9, acks=-1, timeoutMs=20000, topicData=data)) == {0}
        return False

    def write():
        wait_for(try_to_write, f"a write to {topic}", TIMEOUT)
        acknowledged[0] += 1
        return acknowledged[0]

    return write


@story
def the_scheduler_delivers_once_what_was_on_the_disk():
    with powered() as (broker, worker, app):
        app.ottla("topic", "create", TARGET, "-p", 3)
        app.ottla("topic", "create", INPUT, "-c", "flush.messages=1")
        worker.api.create("later", {**SCHEDULER, "delay.ms": "0"})
        write = producer_of_durable_input(broker, INPUT)
        cut_under_load(worker.cut_power, app, TARGET, write)
        expect_once(app, TARGET, write())
        wait_figures(worker.api, waiting=0, lag=0)


@story
def a_continuous_query_neither_loses_nor_repeats():
    with PoweredBroker() as broker, sql.Sql(broker.start().bootstrap, "-X", "ottla.sql.continuous.session.timeout.ms=3000") as service:
        app = Application(broker.bootstrap)
        app.ottla("topic", "create", "t", "-c", "flush.messages=1")
        app.ottla("topic", "create", "out", "-p", 3)
        write = producer_of_durable_input(broker, "t")
        write()
        with service.connect() as connection:
            connection.rows("create continuous query q with (start = 'earliest') as insert into out select _offset as n from t")

        cut_under_load(broker.cut_power, app, "out", write)
        expect_once(app, "out", write(), lambda message: json.loads(message.value())["n"])


@story
def a_sink_commits_only_behind_durable_dead_letters():
    with powered() as (broker, worker, app):
        for topic in "in", "dead":
            app.ottla("topic", "create", topic)
        app.write(b"no JSON", topic="in")
        sink = {"connector.class": "FileStreamSink", "file": os.path.join(case_folder(), "out"), "topics": "in", "errors.tolerance": "all"}
        sink |= {"value.converter": "org.apache.kafka.connect.json.JsonConverter", "errors.deadletterqueue.topic.name": "dead"}
        worker.api.create("out", sink)
        wait_for(lambda: [one["offset"] for one in worker.api.offsets("out")] == [{"kafka_offset": 1}], "the commit", TIMEOUT)

        broker.cut_power(["in", "__consumer_offsets"], worker.kill)
        equal([letter.value() for letter in app.read("dead")], [b"no JSON"], "the letters")


@story
def a_share_group_archives_only_behind_durable_dead_letters():
    with PoweredBroker() as broker:
        broker.format(None, "--release-version", "4.4")
        queue = Queue(broker.start().bootstrap, LETTERS)
        queue.create("dlq.jobs", AGREES)
        queue.reset(0)
        queue.produce("jobs", [b"fails"])
        with Member(queue) as member:
            member.settle(1, REJECT)
        queue.letters()

        broker.cut_power(["jobs", "__consumer_offsets", "__share_group_state"])
        equal([value for _, _, value, _ in queue.letters()], [b"fails"], "the letters")


@story
def a_share_group_that_has_forgotten_its_partition_keeps_its_place():
    """Only its coordinator's log is lost. The second time, its epoch also falls below that of the state."""

    def join(queue, member):
        fields = {"groupId": "workers", "memberId": member}
        epoch = queue.ask_coordinator("ShareGroupHeartbeat", 1, **fields, memberEpoch=0, subscribedTopicNames=["jobs"])["memberEpoch"]

        def is_assigned():
            nonlocal epoch
            answer = queue.ask_coordinator("ShareGroupHeartbeat", 1, **fields, memberEpoch=epoch)
            epoch = answer["memberEpoch"]
            return (answer["assignment"] or {}).get("topicPartitions")

        wait_for(is_assigned, "an assignment", 60, 0.1)

    for early_members in 0, 5:
        with PoweredBroker() as broker:
            queue = Queue(broker.start().bootstrap, {"share.auto.offset.reset": "latest"})
            for number in range(early_members):
                queue.ask_coordinator("ShareGroupHeartbeat", 1, groupId="workers", memberId=f"{number}", memberEpoch=0, subscribedTopicNames=["no"])
            join(queue, "first")
            with Member(queue) as member:
                wait_for(lambda queue=queue, member=member: queue.produce("jobs", [b"done"]) and (got := member.poll()) and
                         not member.acknowledge(got[0][0], [ACCEPT] * (got[0][1] - got[0][0] + 1)), "a first record", 60)  # fmt: skip
            waiting = queue.produce("jobs", [b"waits"])["baseOffset"]

            broker.cut_power(["jobs", "__share_group_state"])
            join(queue, "second")
            with Member(queue) as member:
                equal(member.take()[-1][1], waiting, "the last offset that the group gets")

            # The state has kept an epoch that the group has not reached again.
            queue.ask_coordinator("ShareGroupHeartbeat", 1, groupId="workers", memberId="second", memberEpoch=-1)
            queue.reset(0)


# ---- the request itself ----


class Transactor:
    def __init__(self, broker):
        self.broker, self.ids = broker, {}
        wait_for(lambda: not self.call("FindCoordinator", 3, keyType=1, key="mine")["errorCode"], "a coordinator")

    def call(self, *request, **fields):
        with wire.Connection(self.broker.bootstrap) as connection:
            return connection.call(*request, **fields)

    def insist(self, *request, **fields):
        return wait_for(lambda: wire.errors_in(answer := self.call(*request, **fields)) <= {0} and answer, request[0], TIMEOUT)

    def fence(self):
        answer = self.insist("InitProducerId", 4, transactionalId="mine", transactionTimeoutMs=600000)
        self.ids = {key: answer[key] for key in ("producerId", "producerEpoch")}

    def write(self, topic, sequence=0):
        """Returns the partition as FlushTransaction names it."""
        added = {f"v3AndBelow{key[0].upper()}{key[1:]}": value for key, value in {"transactionalId": "mine", **self.ids}.items()}
        self.insist("AddPartitionsToTxn", 3, v3AndBelowTopics=[{"name": topic, "partitions": [0]}], **added)
        data = [{"name": topic, "partitionData": [{"index": 0, "records": batch([b"x"], attributes=0x10, baseSequence=sequence, **self.ids)}]}]
        answer = self.insist("Produce", 9, acks=-1, timeoutMs=20000, transactionalId="mine", topicData=data)
        return {"topic": topic, "firstOffset": answer["responses"][0]["partitionResponses"][0]["baseOffset"], "nextSequence": sequence + 1}

    def flush(self, *partitions):
        """Returns the error, once it is not one of a node that starts."""

        def answer():
            got = self.call("FlushTransaction", 0, transactionalId="mine", groupId=None, partitions=list(partitions), **self.ids)
            return got["errorCode"] not in (6, 14, 15, 16) and (got["errorCode"] or len(got["hasPartitions"]) == len(partitions)) and got

        return wait_for(answer, "a flush", TIMEOUT)["errorCode"]


@story
def a_flush_refuses_what_a_power_cut_has_changed():
    invalid_state, fenced = 48, 90
    with PoweredBroker() as broker:
        app, mine = Application(broker.start().bootstrap), Transactor(broker)
        app.ottla("topic", "create", "t")

        # The log loses the records.
        mine.fence()
        equal(mine.flush(), 0, "the flush of a new epoch")
        written = mine.write("t")
        broker.cut_power([TRANSACTIONS])
        equal(mine.flush(written), invalid_state, "the flush of lost records")

        # The coordinator forgets the transaction.
        mine.fence()
        mine.flush()
        written = mine.write("t")
        broker.cut_power(["t"])
        equal(mine.flush(written), invalid_state, "the flush of a forgotten transaction")

        # The next transaction would commit the forgotten one too.
        mine.fence()
        equal(mine.flush(mine.write("t")), invalid_state, "the flush of a transaction behind a forgotten one")

        # A new epoch aborts it, and an old one cannot.
        mine.fence()
        mine.flush()
        mine.write("t")
        broker.cut_power(["t"])
        app.write(b"behind", topic="t")
        old = mine.ids
        mine.fence()
        new, mine.ids = mine.ids, old
        equal((mine.flush(), app.read("t")), (fenced, []), "the flush of an old epoch, and the committed records")
        mine.ids = new
        equal(mine.flush(), 0, "the flush of a new epoch")
        app.expect(b"behind", topic="t")
        check("which its coordinator has forgotten" in broker.wait_for_log("aborting the transaction"), "the node's log")


@story
def a_new_epoch_finds_a_forgotten_transaction_after_further_restarts():
    """Nothing has opened the log since the last start."""
    with PoweredBroker() as broker:
        app, mine = Application(broker.start().bootstrap), Transactor(broker)
        for topic, ends in ("stopped", [broker.stop] * 2), ("killed", [broker.kill]), ("both", [broker.stop, broker.kill]):
            app.ottla("topic", "create", topic)
            mine.fence()
            mine.flush()
            mine.write(topic)
            broker.cut_power([topic])
            Application(broker.bootstrap).write(b"behind", topic=topic)
            for end in ends:
                end()
                broker.start()

            mine.fence()
            equal(mine.flush(), 0, "the flush of a new epoch")
            equal([one.value() for one in app.read(topic)], [b"behind"], f"the committed records of {topic}")


@story
def a_busy_log_does_not_hide_its_open_transaction():
    """Otherwise TransactionHanging would end, and begin again."""
    with PoweredBroker() as broker:
        broker.preload["SLOW_WRITES"] = "1"
        app, mine = Application(broker.start().bootstrap), Transactor(broker)
        app.ottla("topic", "create", "t")
        mine.fence()
        mine.write("t")
        writes = []

        def is_still_listed():
            listed = mine.call("DescribeProducers", 0, topics=[], listsOpenTransactions=True)["topics"]
            check("t" in [topic["name"] for topic in listed], f"the open transactions: {listed}")
            return len(writes) >= 10

        with again_and_again(lambda: writes.append(app.write(b"x", topic="t"))):
            wait_for(is_still_listed, "ten writes", TIMEOUT, 0.01)


@story
def a_flush_accepts_what_a_clean_restart_has_kept():
    with PoweredBroker() as broker:
        app, mine = Application(broker.start().bootstrap), Transactor(broker)
        app.ottla("topic", "create", "t")
        app.write(b"before", topic="t")
        mine.fence()
        written = {**mine.write("t"), "nextSequence": mine.write("t", 1)["nextSequence"]}
        broker.stop()
        broker.start()

        equal(mine.flush(written), 0, "the flush of two batches")
        equal(mine.flush({**written, "firstOffset": 0}), 0, "the flush of a producer that does not know the offset")
        equal(mine.flush({**written, "firstSequence": 7}), 48, "the flush of other records")


if __name__ == "__main__":
    main()
