"""The work that goes on during a rolling upgrade (rolling_cases.py): one class for each client or service, except for the
connectors (rolling_connectors.py).

A flow is fed numbered records all the time. What it delivers is read at its target, never from what it says of itself. A chore is
done once between two restarts. Every flow and chore must work in each mixture of releases."""

import collections
import importlib
import itertools
import json
import pathlib
import re
import threading
import urllib.request
from collections.abc import Callable, Iterable
from typing import Any

from lib import bound, pgwire, tiering
from lib.case import check, equal, wait_for
from lib.links import Cluster
from lib.subjects import Registry, avro
from rolling_sites import TIMEOUT, Sites

PAUSE = 0.02  # seconds between two records of a flow
EARLIEST_LOCAL = -4
# Of the console and the REST proxy, each with a word that it must show.
PAGES = {
    "/": "<title>",
    "/api/overview": '"stale":false',
    "/api/links": "depot",
    "/api/clients": "rdkafka",
    "/api/audit?limit=1000": "ledger",
    "/api/topics/orders/messages": "record-",
    "/api/history": "bytes_in",
    "/api/why/groups/billing": "billing",
    "/topics": "orders",
}


def kafka() -> Any:
    return importlib.import_module("confluent_kafka")


def value_of(number: int) -> bytes:
    return b'{"id":"record-%d","note":"%s"}' % (number, b"x" * 200)


def numbers_in(texts: Iterable[bytes]) -> list[int]:
    return [int(number) for text in texts for number in re.findall(rb"record-(\d+)", text)]


def read_topic(cluster: Cluster, topic: str) -> list[int]:
    """The committed records, from the start."""
    settings = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 10}
    consumer = kafka().Consumer({"bootstrap.servers": cluster.bootstrap, "log_level": 0, **settings})
    try:
        unread, values = set(consumer.list_topics(topic, TIMEOUT).topics[topic].partitions), []
        consumer.assign([kafka().TopicPartition(topic, partition, kafka().OFFSET_BEGINNING) for partition in unread])
        while unread:
            message = consumer.poll(TIMEOUT)
            check(message is not None, f"{topic} cannot be read to its end")
            if not message.error():
                values.append(message.value())
            elif message.error().name() == "_PARTITION_EOF":
                unread.discard(message.partition())
        return numbers_in(values)
    finally:
        consumer.close()


class Repeater:
    """Calls a function on a thread of its own, until stop(). An exception ends it, and is raised again by check()."""

    def __init__(self, step: Callable[[], object], pause: float = 0) -> None:
        self.stopping, self.error = threading.Event(), None
        self.thread = threading.Thread(target=self.run, args=(step, pause), daemon=True)
        self.thread.start()

    def run(self, step: Callable[[], object], pause: float) -> None:
        try:
            while not self.stopping.wait(pause):
                step()
        except Exception as error:  # pylint: disable=broad-except
            self.error = error

    def check(self) -> None:
        if self.error:
            raise self.error

    def stop(self) -> None:
        self.stopping.set()
        self.thread.join(TIMEOUT)


# ---- what feeds the flows ----


class Feeder:
    """Writes the records 0, 1, 2 and so on."""

    def __init__(self, sites: Sites) -> None:
        self.sent = 0
        self.repeater = Repeater(self.feed, PAUSE)
        sites.stack.callback(self.repeater.stop)

    def feed(self) -> None:
        self.write(self.sent)
        self.sent += 1

    def write(self, number: int) -> None:
        raise NotImplementedError

    def finish(self) -> None:
        self.repeater.stop()
        self.repeater.check()


class TopicFeeder(Feeder):
    """An idempotent producer. It must not see any error."""

    def __init__(self, sites: Sites, cluster: Cluster, topic: str) -> None:
        servers = ",".join(node.bootstrap for node in cluster.all if node.is_broker)
        settings = {"enable.idempotence": True, "allow.auto.create.topics": False, "reconnect.backoff.max.ms": 500, "log_level": 0}
        self.producer, self.topic = kafka().Producer({"bootstrap.servers": servers, **settings}), topic
        self.errors: list[object] = []
        super().__init__(sites)

    def write(self, number: int) -> None:
        self.producer.produce(self.topic, value_of(number), f"key-{number}", on_delivery=lambda error, _: error and self.errors.append(error))
        self.producer.poll(0)

    def finish(self) -> None:
        super().finish()
        equal((self.producer.flush(TIMEOUT), self.errors), (0, []), f"the records that {self.topic} has not taken, and the errors")


class FileFeeder(Feeder):
    def __init__(self, sites: Sites, path: pathlib.Path) -> None:
        self.file = sites.stack.enter_context(path.open("ab", buffering=0))
        super().__init__(sites)

    def write(self, number: int) -> None:
        self.file.write(value_of(number) + b"\n")


# ---- flows ----


class Flow:
    feeder: Feeder
    may_repeat = False  # it promises at least once

    def delivered(self) -> list[int]:
        raise NotImplementedError

    def catch_up(self) -> None:
        """Waits until all that has been fed by now is delivered."""
        due = set(range(self.feeder.sent))

        def has_all() -> bool:
            self.feeder.repeater.check()
            return due <= set(self.delivered())

        wait_for(has_all, f"{type(self).__name__} to deliver {len(due)} records", TIMEOUT, 0.3)

    def judge(self) -> str:
        """The feeder has finished. Returns a line for the log."""
        self.catch_up()
        counts = collections.Counter(self.delivered())
        equal(counts.keys() - range(self.feeder.sent), set(), f"what {type(self).__name__} has delivered, although nobody fed it")
        repeated = sorted(number for number, count in counts.items() if count > 1)
        check(self.may_repeat or not repeated, f"{type(self).__name__} has repeated {repeated[:20]}")
        return f"{type(self).__name__}: {len(counts)} records, {len(repeated)} repeated"


class TopicFlow(Flow):
    def __init__(self, feeder: Feeder, cluster: Cluster, target: str) -> None:
        self.feeder, self.cluster, self.target = feeder, cluster, target

    def delivered(self) -> list[int]:
        return read_topic(self.cluster, self.target)


class Replication(TopicFlow):
    """Several other flows read its topic, with its feeder."""

    def __init__(self, sites: Sites) -> None:
        sites.main.create_topic("orders", 3)
        super().__init__(TopicFeeder(sites, sites.main, "orders"), sites.main, "orders")


class Reader(Flow):
    """A consumer of `orders` that keeps polling."""

    may_repeat = True

    def __init__(self, sites: Sites, orders: Feeder, consumer: Any) -> None:
        self.feeder, self.consumer = orders, consumer
        self.numbers: list[int] = []
        consumer.subscribe(["orders"])
        self.repeater = Repeater(lambda: self.numbers.extend(numbers_in(m.value() for m in self.poll() if not m.error())))
        sites.stack.callback(consumer.close)
        sites.stack.callback(self.repeater.stop)

    def poll(self) -> Any:
        raise NotImplementedError

    def delivered(self) -> list[int]:
        self.repeater.check()
        return list(self.numbers)


class ConsumerGroup(Reader):
    def __init__(self, sites: Sites, orders: Feeder) -> None:
        settings = {"group.id": "billing", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 200, "log_level": 0}
        super().__init__(sites, orders, kafka().Consumer({"bootstrap.servers": sites.bootstrap, **settings}))

    def poll(self) -> Any:
        return self.consumer.consume(500, 0.2)


class ShareGroup(Reader):
    def __init__(self, sites: Sites, orders: Feeder) -> None:
        sites.old("config", "set", "group", "workers", "share.auto.offset.reset=earliest", "share.record.lock.duration.ms=15000")
        super().__init__(sites, orders, kafka().ShareConsumer({"bootstrap.servers": sites.bootstrap, "group.id": "workers", "log_level": 0}))

    def poll(self) -> Any:
        return self.consumer.poll(0.2)


class ContinuousQuery(TopicFlow):
    def __init__(self, sites: Sites, orders: Feeder) -> None:
        sites.main.create_topic("copies")
        sites.old("sql", "CREATE CONTINUOUS QUERY copier WITH (start = 'earliest') AS INSERT INTO copies (_value) SELECT _value FROM orders")
        super().__init__(orders, sites.main, "copies")


class OutgoingLink(TopicFlow):
    def __init__(self, sites: Sites, orders: Feeder) -> None:
        sites.old("link", "create", "standby", "--from", sites.bootstrap, "--topics", "orders", to=sites.far.bootstrap)
        sites.far.leader("orders")
        super().__init__(orders, sites.far, "orders")


class IncomingLink(TopicFlow):
    def __init__(self, sites: Sites) -> None:
        sites.far.create_topic("arrivals", 3)
        sites.old("link", "create", "depot", "--from", sites.far.bootstrap, "--topics", "arrivals")
        sites.main.leader("arrivals")
        super().__init__(TopicFeeder(sites, sites.far, "arrivals"), sites.main, "arrivals")


class TieredStorage(TopicFlow):
    """The brokers keep almost nothing, so most of what is read comes from the store."""

    def __init__(self, sites: Sites) -> None:
        sites.main.create_topic("archive", **{**tiering.TIERED, "internal.segment.bytes": 32768})
        super().__init__(TopicFeeder(sites, sites.main, "archive"), sites.main, "archive")

    def catch_up(self) -> None:
        super().catch_up()
        if not self.feeder.repeater.stopping.is_set():
            end = self.cluster.offset("archive")
            wait_for(lambda: self.local_start() >= end, "the records to leave the leader's disk", TIMEOUT, 0.3)

    def local_start(self) -> int:
        asked = [{"name": "archive", "partitions": [{"partitionIndex": 0, "timestamp": EARLIEST_LOCAL}]}]
        answer = self.cluster.ask("ListOffsets", 8, self.cluster.leader("archive"), replicaId=-1, topics=asked)
        return answer["topics"][0]["partitions"][0]["offset"]


class Collector(TopicFlow):
    """Each round the agent is replaced by that of the other release, which continues from the same state."""

    def __init__(self, sites: Sites) -> None:
        path = sites.files / "application.log"
        sites.main.create_topic("logs")
        super().__init__(FileFeeder(sites, path), sites.main, "logs")

        self.words = ["collect", "--topic", "logs", "--state", str(sites.files / "collector"), "-b", sites.bootstrap, str(path)]
        self.programs = itertools.cycle((sites.old_program, sites.new_program))
        self.agent = bound.popen([next(self.programs), *self.words])
        sites.stack.callback(lambda: self.agent.kill())

    def catch_up(self) -> None:
        super().catch_up()
        self.agent.terminate()
        equal(self.agent.wait(TIMEOUT), 0, "the exit status of the collector")
        self.agent = bound.popen([next(self.programs), *self.words])


# ---- chores ----


class Chores:
    """Commands come from both releases. Where two belong together, the releases swap their parts each round."""

    LEDGER_BATCHES = 8

    def __init__(self, sites: Sites, orders: Feeder) -> None:
        self.sites, self.orders, self.round = sites, orders, 0
        self.one, self.other = sites.old, sites.new
        self.schemas: dict[int, str] = {}
        self.backups = sites.files / "backups"

        sites.main.create_topic("ledger", **{"internal.segment.bytes": 1024})
        for number in range(self.LEDGER_BATCHES):
            sites.main.produce("ledger", [b"entry-%d" % number + b"." * 800])

    def do_all(self) -> None:
        self.round += 1
        self.one, self.other = self.other, self.one
        for chore in self.repair_a_log, self.register_schemas, self.open_consoles, self.query, self.raise_an_alert, self.steer_a_link, self.back_up:
            chore()
        for ottla in self.one, self.other:
            self.inspect(ottla)

    def repair_a_log(self) -> None:
        """Each broker in turn, so that each release repairs from the other."""
        for node in self.sites.brokers:
            segment = pathlib.Path(node.data, "ledger-0", f"{self.round % (self.LEDGER_BATCHES - 1):020}.log")
            intact = segment.read_bytes()
            with segment.open("r+b") as file:
                file.seek(intact.index(b"entry"))
                file.write(b"E")

            self.one("log", "scrub", "--node", str(node.id), "--no-wait")
            wait_for(lambda s=segment, i=intact: s.read_bytes() == i, f"node {node.id} to repair {segment.name}", TIMEOUT, 0.1)

    def register_schemas(self) -> None:
        registries = [Registry(self.sites.web_url(node)) for node in self.sites.brokers]
        for number, registry in enumerate(registries):
            name = f"Round{self.round}Node{number}"
            schema_id = wait_for(lambda r=registry, n=name: (got := r.register(n, avro(n, "a"))) < 50000 and got, f"{name} to get an id", TIMEOUT)
            equal(self.schemas.setdefault(schema_id, name), name, f"the schema with the id {schema_id}")

        for registry in registries:
            for schema_id, name in self.schemas.items():
                check(name in str(registry.get(f"/schemas/ids/{schema_id}")), f"{registry.host} lacks the schema {name}")

    def open_consoles(self) -> None:
        for node in self.sites.brokers:
            for path, word in PAGES.items():
                request = urllib.request.Request(self.sites.web_url(node) + path, headers={"Accept": "text/html, */*"})
                with urllib.request.urlopen(request, timeout=TIMEOUT) as answer:
                    check(word in answer.read().decode(), f"{path} of node {node.id} lacks '{word}'")

    def query(self) -> None:
        for node in self.sites.brokers:
            with pgwire.Connection(self.sites.sql_port(node), seconds=TIMEOUT) as connection:
                equal(connection.rows("SELECT count(*) FROM ledger"), [[str(self.LEDGER_BATCHES)]], f"a count on node {node.id}")
                equal(connection.rows("SELECT id FROM orders WHERE _key = 'key-0'"), [["record-0"]], f"a lookup on node {node.id}")

    def raise_an_alert(self) -> None:
        name = f"doomed-{self.round}"
        settings = ["connector.class=HttpSink", f"topics={name}", f"http.api.url={self.sites.receiver.url}/", "value.converter=JsonConverter"]
        self.sites.main.create_topic(name)
        self.one("connector", "create", name, *settings)
        self.sites.main.produce(name, [b"not JSON"])
        self.sites.receiver.fires("ConnectorFailed", connector=name)
        self.other("connector", "delete", name)
        self.sites.receiver.clears("ConnectorFailed", connector=name)

    def steer_a_link(self) -> None:
        """Through each broker, which passes the change on to the active controller."""
        for node in self.sites.brokers:
            self.one("link", "pause", "depot", to=node.bootstrap)
            check("paused" in self.other("link", "describe", "depot", to=node.bootstrap), "the link is not paused")
            self.other("link", "resume", "depot", to=node.bootstrap)

    def back_up(self) -> None:
        self.one("backup", "create", "--to", str(self.backups), "--topics", "orders|ledger")

    def inspect(self, ottla: Callable[..., str]) -> None:
        """`audit` and `log scrub` fail if any node does not answer, also the one that is only a controller."""
        check("ledger" in ottla("audit", "topic.create", "--limit", "1000"), "the audit log lacks a topic's creation")
        equal({node["node"] for node in json.loads(ottla("log", "scrub", "--json"))}, {n.id for n in self.sites.main.all}, "the scrubbed nodes")
        check("rdkafka" in ottla("cluster", "clients"), "no client is listed")
        equal(numbers_in([ottla("find", "orders", "--key", "key-0").encode()]), [0], "the record with a key")

    def judge(self) -> None:
        """The feeders have finished. Both releases have added to the backup, and each must restore all of it."""
        self.back_up()
        for prefix, ottla in ("old.", self.sites.old), ("new.", self.sites.new):
            ottla("backup", "restore", "--from", str(self.backups), "--topics", "orders", "--prefix", prefix, "--without", "groups")
            equal(sorted(read_topic(self.sites.main, f"{prefix}orders")), list(range(self.orders.sent)), f"the records of {prefix}orders")
