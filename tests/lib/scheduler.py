"""An application of a Scheduler, with librdkafka. Its cases need "python"."""

import importlib
import time

from lib.broker import ottla_binary
from lib.case import check, equal, run, wait_for
from lib.connect import TIMEOUT, route

SCHEDULER = {"connector.class": "Scheduler", "topic": "jobs"}
TARGET, INPUT, STATE, LETTERS = "jobs", "jobs.later", "jobs.later.state", "jobs.later.dlq"
HEADERS = {"at": "ottla.deliver.at", "after": "ottla.deliver.after.ms", "id": "ottla.schedule.id", "cancel": "ottla.schedule.cancel"}
HOUR = 3600_000


def now_ms():
    return time.time_ns() // 1_000_000


def progress_of(connect, name="later"):
    return connect.expect(200, "GET", route(name, "/status?expand=progress"))["tasks"][0]["progress"]


def wait_figures(connect, name="later", **wanted):
    """Returns all of the task's figures."""
    return wait_for(lambda: wanted.items() <= (got := progress_of(connect, name)).items() and got, f"the figures {wanted}", TIMEOUT, 0.2)


class Application:
    """settings: more for its producer."""

    def __init__(self, bootstrap, settings=None):
        self.kafka, self.bootstrap, self.errors = importlib.import_module("confluent_kafka"), bootstrap, []
        self.common = {"bootstrap.servers": bootstrap, "log_level": 0, "allow.auto.create.topics": False}
        own = {"enable.idempotence": True, "message.max.bytes": 50 << 20, "partitioner": "murmur2_random"}
        self.producer = self.kafka.Producer({**self.common, **own, **(settings or {})})

    def ottla(self, *words):
        return run([ottla_binary(), *map(str, words), "-b", self.bootstrap], seconds=TIMEOUT)

    def send(self, value, key=None, headers=(), topic=INPUT, **asked):
        """asked: by the short names of HEADERS."""
        headers = [*headers, *((HEADERS[name], str(text)) for name, text in asked.items())]
        self.producer.produce(topic, value, key, headers=headers, on_delivery=lambda error, _: error and self.errors.append(error))

    def flush(self):
        equal((self.producer.flush(TIMEOUT), self.errors), (0, []), "the records that are not stored, and the errors")

    def write(self, *record, **more):
        self.send(*record, **more)
        self.flush()

    def read(self, topic=TARGET, isolation="read_committed"):
        """All of its messages."""
        own = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 10}
        consumer = self.kafka.Consumer({**self.common, **own, "isolation.level": isolation})
        try:
            unread, found = set(consumer.list_topics(topic, TIMEOUT).topics[topic].partitions), []
            consumer.assign([self.kafka.TopicPartition(topic, partition, self.kafka.OFFSET_BEGINNING) for partition in unread])
            while unread:
                message = consumer.poll(TIMEOUT)
                check(message is not None, f"{topic} cannot be read to its end")
                if not message.error():
                    found.append(message)
                elif message.error().name() == "_PARTITION_EOF":
                    unread.discard(message.partition())
            return found
        finally:
            consumer.close()

    def wait(self, count, topic=TARGET):
        return wait_for(lambda: len(found := self.read(topic)) >= count and found, f"{count} records in {topic}", TIMEOUT, 0.2)

    def expect(self, *values, topic=TARGET):
        """Waits for as many messages, which must have these values. Returns them."""
        found = self.wait(len(values), topic)
        equal([message.value() for message in found], list(values), f"the values of {topic}")
        return found
