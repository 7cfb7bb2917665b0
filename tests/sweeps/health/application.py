"""One slow client on librdkafka: `python application.py KIND TOPIC SETTINGS`, with the settings as JSON.

Each line of its input is a JSON object that replaces its habits. It closes the client when its input ends. Each line of its output is
["done", PARTITION, RECORD, OFFSET], ["error", TEXT] or ["slow"]. A record is named by the monotonic time of its creation. A producer
is done with it once it is acknowledged and its transaction committed, and a consumer once its offset is committed."""

import contextlib
import json
import os
import sys
import threading
import time

import confluent_kafka as kafka

PARTITIONS = 3
TIMEOUT = 20  # seconds for one step of a transaction
SLOW = 0.8  # seconds for one call


def report(*event):
    print(json.dumps(event), flush=True)


def report_error(error):
    report("error", str(error))


def report_done(message):
    report("done", message.partition(), float(message.value()[:20]), message.offset())


@contextlib.contextmanager
def timed():
    start = time.monotonic()
    yield
    if time.monotonic() - start > SLOW:
        report("slow")


class Application:
    def __init__(self, kind, topic, settings):
        self.kind, self.topic = kind, topic
        self.settings = {**settings, "error_cb": report_error, "throttle_cb": lambda _: report_error("it is throttled")}
        self.habits = json.loads(sys.stdin.readline())
        self.stopping = threading.Event()
        threading.Thread(target=self.read_habits, daemon=True).start()

    def read_habits(self):
        for line in sys.stdin:
            self.habits = json.loads(line)
        self.stopping.set()

    def run(self):
        """After a failure it starts again with a new client, as it would under a service manager."""
        work = {"classic": self.consume, "consumer": self.consume, "share": self.consume_shared}.get(self.kind, self.produce)
        while not self.stopping.is_set():
            try:
                work()
            except (kafka.KafkaException, SystemError) as e:  # a fatal error in a callback arrives as a SystemError
                report_error(e)
            self.stopping.wait(3)

    # ---- producers ----

    def send_round(self, producer, on_delivery):
        for partition in range(PARTITIONS):
            value = f"{time.monotonic():<20.6f}{os.urandom(self.habits.get('bytes', 400) // 2).hex()}"
            timestamp = int((time.time() + self.habits.get("clock_ahead", 0)) * 1000)
            producer.produce(self.topic, value, partition=partition, timestamp=timestamp, on_delivery=on_delivery)

    def produce(self):
        producer, acknowledged = kafka.Producer(self.settings), []
        is_transactional = self.kind == "transactional"

        def on_delivery(error, message):
            if error:
                report_error(error)
            else:
                acknowledged.append(message)

        if is_transactional:
            producer.init_transactions(TIMEOUT)

        while not self.stopping.wait(self.habits.get("pause", 1)):
            if is_transactional:
                producer.begin_transaction()
            self.send_round(producer, on_delivery)
            with timed():
                producer.flush(1)
            if is_transactional and not self.end_transaction(producer):
                acknowledged.clear()

            while acknowledged:
                report_done(acknowledged.pop(0))

    def end_transaction(self, producer):
        """Returns whether it was committed."""
        while self.habits.get("hangs") and not self.stopping.is_set():
            time.sleep(1)

        if self.habits.get("aborts"):
            producer.abort_transaction(TIMEOUT)
            return False
        with timed():
            producer.commit_transaction(TIMEOUT)
        return True

    # ---- consumers ----

    def consume(self):
        consumer = kafka.Consumer(self.settings)
        try:
            consumer.subscribe([self.topic])
            while not self.stopping.wait(self.habits.get("pause", 1)):
                if not self.habits.get("hangs"):
                    self.handle(consumer, consumer.consume(self.habits.get("batch", 500), 0.05))
        finally:
            consumer.close()

    def handle(self, consumer, messages):
        for error in filter(None, (message.error() for message in messages)):
            if error.name() == "_FATAL":
                raise kafka.KafkaException(error)
            report_error(error)

        records = [message for message in messages if not message.error()]
        good = [record for record in records if record.partition() != self.habits.get("fails_at")]
        if good:
            ends = {record.partition(): record.offset() + 1 for record in good}
            with timed():
                answers = consumer.commit(offsets=[kafka.TopicPartition(self.topic, *end) for end in ends.items()], asynchronous=False)
            if error := next((answer.error for answer in answers if answer.error), None):
                raise kafka.KafkaException(error)
            for record in good:
                report_done(record)

        if bad := next((record for record in records if record.partition() == self.habits.get("fails_at")), None):
            self.fail_at(consumer, kafka.TopicPartition(self.topic, bad.partition(), bad.offset()))

    def fail_at(self, consumer, place):
        reaction = self.habits.get("reaction")
        if reaction == "pause":
            consumer.pause([place])
        elif reaction == "retry":
            consumer.seek(place)
        else:
            raise kafka.KafkaException(f"cannot handle the record at {place.offset}")

    def consume_shared(self):
        consumer = kafka.ShareConsumer(self.settings)
        try:
            consumer.subscribe([self.topic])
            while not self.stopping.is_set():
                if self.habits.get("hangs"):
                    time.sleep(1)
                else:
                    self.accept(consumer, consumer.poll(1))
        finally:
            consumer.close()

    def accept(self, consumer, messages):
        errors = [message.error() for message in messages if message.error()]
        if messages and not errors:
            with timed():
                errors = [error for error in consumer.commit_sync(TIMEOUT).values() if error]

        if errors:
            raise kafka.KafkaException(errors[0])
        for message in messages:
            report_done(message)


if __name__ == "__main__":
    Application(sys.argv[1], sys.argv[2], json.loads(sys.argv[3])).run()
