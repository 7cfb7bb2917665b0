"""What real producers are told of each record when a topic validates, and what real consumers make of the gaps."""

import contextlib
import os

from lib.broker import Broker, reference
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.tools import tool
from lib.validation import ORDER, Cluster, order

HERE = os.path.dirname(os.path.abspath(__file__))
STRICT = {"ottla.value.validation": "schema"}
LENIENT = {**STRICT, "ottla.invalid.records": "dead-letter"}
# The schemas have the ids 1 and 2.
BATCHES = [
    ("strict", [order(1), order(9), order(1)[:-1]]),
    ("strict", [order(1, "next")]),
    ("lenient", [order(9), order(2, "first"), order(9)]),
    ("lenient", [order(9)]),
    ("lenient", [order(2, "last")]),
]


@contextlib.contextmanager
def topics():
    with Broker("ottla") as broker:
        cluster = Cluster(broker.start().bootstrap)
        cluster.begin_registry()
        for topic, configs in (("strict", STRICT), ("lenient", LENIENT)):
            cluster.create(topic, configs)
            cluster.register(f"{topic}-value", {**ORDER, "doc": topic})
        yield cluster


def check_told(told, wanted):
    equal(len(told), len(wanted) + 6, "callbacks")
    for got, text in zip(told, wanted):
        check(text in got, f"a record was told {got!r}, not {text!r}")
    equal(told[len(wanted) :], ["0", "0", "1", "2", "3", "4"], "the offsets of the later records")


def consume(bootstrap, topic):
    """With librdkafka, up to the end."""
    from confluent_kafka import Consumer, TopicPartition  # pylint: disable=import-outside-toplevel

    settings = {"bootstrap.servers": bootstrap, "group.id": "g", "enable.partition.eof": True, "enable.auto.commit": False}
    with contextlib.closing(Consumer(settings)) as c:
        c.assign([TopicPartition(topic, 0, 0)])
        read = []
        while not (message := wait_for(lambda: [m for m in [c.poll(1)] if m is not None], "a record", 40)[0]).error():
            read.append((message.offset(), message.value()))
        return read


@case(seconds=180, needs=["java"])
def java():
    with topics() as cluster:
        words = [",".join([topic, *(value.hex() for value in values)]) for topic, values in BATCHES]
        printed = run(reference.java(os.path.join(HERE, "Callbacks.java"), cluster.bootstrap, *words), seconds=150)
        told = [line.removeprefix("told ") for line in printed.splitlines() if line.startswith("told ")]
        invalid = "InvalidRecordException: invalid value: "
        check_told(told, ["it was part of a batch", invalid + "no schema has the id 9", invalid + "it does not fit schema 1"])
        words = ["--topic", "lenient", "--partition", 0, "--offset", 0, "--max-messages", 2]
        shown = ["--formatter-property", "print.offset=true", "--formatter-property", "print.value=false"]
        printed = tool("console-consumer", "--bootstrap-server", cluster.bootstrap, *words, *shown)
        equal([word for word in printed.split() if word.startswith("Offset:")], ["Offset:1", "Offset:4"], "what a consumer reads")


@case(seconds=90, needs=["python"])
def librdkafka():
    from confluent_kafka import Producer  # pylint: disable=import-outside-toplevel

    with topics() as cluster:
        told = []
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "linger.ms": 60000, "compression.type": "zstd"})
        for topic, values in BATCHES:
            producer.list_topics(topic, 30)
            for value in values:
                producer.produce(topic, value, partition=0, on_delivery=lambda e, m: told.append(e.name() if e else str(m.offset())))
            equal(producer.flush(30), 0, "records without a callback")
        check_told(told, ["_INVALID_DIFFERENT_RECORD", "INVALID_RECORD", "INVALID_RECORD"])  # the binding does not pass on the reasons
        equal(consume(cluster.bootstrap, "lenient"), [(1, order(2, "first")), (4, order(2, "last"))], "what a consumer reads")


@case(seconds=120, needs=["python"])
def librdkafka_passes_fetches_of_only_dead_letters():
    """Given empty batches, it would commit none of their offsets, and report an error from the eleventh fetch on."""
    from confluent_kafka import Consumer, TopicPartition  # pylint: disable=import-outside-toplevel

    with topics() as cluster:
        settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "g", "check.crcs": True, "enable.auto.commit": False}
        with contextlib.closing(Consumer(settings)) as c:
            partition = TopicPartition("lenient", 0, 0)
            c.assign([partition])

            def is_at(offset):
                message = c.poll(0.01)
                check(message is None, "the application got a record or an error")
                return c.position([partition])[0].offset == offset

            for end in range(2, 32, 2):
                cluster.produce("lenient", [order(9), order(9)])
                wait_for(lambda end=end: is_at(end), "the consumer to pass the gap", 40)
            equal(c.commit(asynchronous=False)[0].offset, 30, "the committed offset")

        equal(len(cluster.fetch("lenient")["records"]), 15 * 61, "the bytes of the empty batches that other clients get")

        # More than one marker stands for, and then a record in the same fetch as empty batches.
        for _ in range(260):
            cluster.produce("lenient", [order(9)])
        cluster.produce("lenient", [order(2)])
        equal(consume(cluster.bootstrap, "lenient"), [(290, order(2))], "what follows the gap")


@case(seconds=180, needs=["python"])
def transactions_go_on_when_the_leader_dies():
    """The same node leads the topic and its dead letters, and dies with batches on their way."""
    from confluent_kafka import Producer  # pylint: disable=import-outside-toplevel

    with Nodes(BOTH, "broker", "broker", transaction_state_log_num_partitions=1) as nodes:
        cluster = Cluster(nodes[1].bootstrap)
        cluster.begin_registry(on=[2, 3, 1])
        cluster.create("t", LENIENT, on=[2, 1, 3])
        cluster.create("t.dlq", on=[2, 3, 1])
        n = cluster.register("t-value", ORDER)
        values = [order(n, count=i) if i % 7 else b"bad %d" % i for i in range(600)]
        settings = {"transactional.id": "tx", "transaction.timeout.ms": 170000, "batch.num.messages": 5}
        producer = Producer({"bootstrap.servers": cluster.bootstrap, **settings})
        producer.init_transactions(60)
        producer.begin_transaction()
        for i, value in enumerate(values):
            producer.produce("t", value, partition=0)
            if i == 200:
                producer.flush(60)
            if i == 400:
                nodes[2].kill()
        producer.commit_transaction(90)
        good = [value for i, value in enumerate(values) if i % 7]
        wait_for(lambda: cluster.fetch("t", isolation=1)["lastStableOffset"] > len(values), "the commit", 40)
        equal([value for _, value in consume(cluster.bootstrap, "t")], good, "the topic")
        equal(list(dict.fromkeys(cluster.values("t.dlq"))), values[::7], "the dead letters")


if __name__ == "__main__":
    main()
