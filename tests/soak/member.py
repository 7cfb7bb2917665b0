#!/usr/bin/env python3
"""A member of a consumer group (KIP-848) with librdkafka, a process of its own so that it can be killed or stopped.

    member.py read BOOTSTRAP GROUP TOPIC [INSTANCE]      reads, commits by and by; a TOPIC ^… is a regular expression
    member.py copy BOOTSTRAP GROUP FROM TO NAME          copies to the same partition of TO in transactions of the producer NAME

Lines on standard output, with the time of the monotonic clock in ms:

    assigned TIME PARTITION...      before anything of them is fetched
    revoked TIME                    or lost
    read TIME PARTITION OFFSET VALUE
    committed TIME PARTITION OFFSET    the node has said so
    copied N, aborted N
    failed REASON                   what a member may do that was fenced; it ends then, with status 3

It leaves on SIGTERM, with status 0.
"""

import os
import random
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

COMMIT_SECONDS = 0.3


def say(what, *words):
    print(what, int(time.monotonic() * 1000), *words)


class Member:
    def __init__(self, bootstrap, group, topic, **more):
        self.ending, self.next = False, {}  # partition: the offset after what was read and is not committed
        signal.signal(signal.SIGTERM, self.end)
        self.consumer = Consumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": group,
                "group.protocol": "consumer",
                "enable.auto.commit": False,
                "auto.offset.reset": "earliest",
                "topic.metadata.refresh.interval.ms": 2000,
                **more,
            }
        )
        self.topic = topic
        self.consumer.subscribe([topic], on_assign=self.assigned, on_revoke=self.revoked, on_lost=self.lost)

    def end(self, *_):
        self.ending = True

    def assigned(self, _, places):
        say("assigned", *(p.partition for p in places))
        sys.stdout.flush()

    def revoked(self, _, places):
        self.commit()
        self.lost(None, places)

    def lost(self, _, places):
        for p in places:
            self.next.pop(p.partition, None)
        say("revoked")
        sys.stdout.flush()

    def commit(self):
        """Of read: what it has read."""

    def take(self, most):
        """Some records of what is assigned; not those that came before a partition was taken away."""
        messages = [m for m in self.consumer.consume(most, 0.1) if not m.error()]
        mine = {p.partition for p in self.consumer.assignment()} if messages else ()
        return [m for m in messages if m.partition() in mine]


class Reader(Member):
    def commit(self):
        sys.stdout.flush()
        if not self.next:
            return
        places = [TopicPartition(t, p, o) for p, (t, o) in self.next.items()]
        try:
            done = self.consumer.commit(offsets=places, asynchronous=False)
        except KafkaException:
            return  # tried again, or the partition is another's
        for place in done:
            if not place.error:
                say("committed", place.partition, place.offset)
                if self.next.get(place.partition, (0, -1))[1] == place.offset:
                    del self.next[place.partition]

    def run(self):
        at = time.monotonic()
        while not self.ending:
            for message in self.take(200):
                say("read", message.partition(), message.offset(), message.value().decode())
                self.next[message.partition()] = (message.topic(), message.offset() + 1)
            if time.monotonic() - at > COMMIT_SECONDS:
                self.commit()
                at = time.monotonic()
        self.commit()
        self.consumer.close()


class Copier(Member):
    def __init__(self, bootstrap, group, topic, to, name):
        self.to, self.counts = to, {"copied": 0, "aborted": 0}
        self.producer = Producer(
            {
                "bootstrap.servers": bootstrap,
                "transactional.id": name,
                "transaction.timeout.ms": 5000,
                "linger.ms": 1,
            }
        )
        self.producer.init_transactions(60)
        super().__init__(bootstrap, group, topic, **{"isolation.level": "read_committed"})

    def produce(self, message):
        """If the transaction has failed meanwhile, librdkafka only refuses. The next call on the transaction raises the real error."""
        try:
            self.producer.produce(self.to, message.value(), partition=message.partition())
        except KafkaException as e:
            if e.args[0].code() != KafkaError._STATE:
                raise

    def transaction(self, messages):
        self.producer.begin_transaction()
        ends = {}
        for m in messages:
            self.produce(m)
            ends[m.partition()] = m.offset() + 1
        if random.random() < 0.1:
            self.producer.abort_transaction(60)
            return False
        places = [TopicPartition(self.topic, p, o) for p, o in ends.items()]
        self.producer.send_offsets_to_transaction(places, self.consumer.consumer_group_metadata(), 60)
        self.producer.commit_transaction(60)
        return True

    def back(self, messages):
        """Back to where the aborted transaction began, for partitions that are still assigned."""
        first = {}
        for m in messages:
            first.setdefault(m.partition(), m.offset())
        mine = {p.partition for p in self.consumer.assignment()}
        for p, offset in first.items():
            if p in mine:
                self.consumer.seek(TopicPartition(self.topic, p, offset))

    def run(self):
        while not self.ending:
            messages = self.take(100)
            if not messages:
                continue
            try:
                done = self.transaction(messages)
            except KafkaException as e:
                if not e.args[0].txn_requires_abort():
                    raise
                self.producer.abort_transaction(60)
                done = False
            if done:
                self.counts["copied"] += len(messages)
            else:
                self.counts["aborted"] += 1
                self.back(messages)
        self.consumer.close()
        print("copied", self.counts["copied"], "aborted", self.counts["aborted"])


def main():
    verb, *args = sys.argv[1:]
    try:
        if verb == "copy":
            Copier(*args).run()
        else:
            more = {"group.instance.id": args.pop()} if len(args) > 3 else {}
            Reader(*args, **more).run()
    except KafkaException as e:
        print("failed", e)
        sys.stdout.flush()
        os._exit(3)
    sys.stdout.flush()
    os._exit(0)


if __name__ == "__main__":
    main()
