"""What the cases about topics as tables share."""

import json

from lib import records, wire
from lib.broker import ottla_binary
from lib.case import equal, run, wait_for
from lib.validation import outcome, request

OWN = ["_partition", "_offset", "_timestamp", "_key", "_value", "_headers"]
TYPES = {16: "bool", 17: "bytea", 20: "int8", 21: "int2", 23: "int4", 25: "text", 700: "float4", 701: "float8", 1082: "date",
         1083: "time", 1114: "timestamp", 1184: "timestamptz", 1186: "interval", 1700: "numeric", 2950: "uuid", 3802: "jsonb"}  # fmt: skip
TRANSACTIONAL = 0x10  # among a batch's attributes


def ottla(bootstrap, *words):
    return run([ottla_binary(), *words, "-b", bootstrap])


def encoded(value):
    if value is None or isinstance(value, bytes):
        return value
    return (value if isinstance(value, str) else json.dumps(value)).encode()


def write(service, topic, values, partition=0, now=None):
    """One batch. Each is a value, or a key and a value, perhaps with headers. Texts become UTF-8, and objects JSON."""
    parts = [v if isinstance(v, tuple) else (None, v) for v in values]
    service.append(topic, partition, [(encoded(key), encoded(value), rest[0] if rest else ()) for key, value, *rest in parts], now)


def write_many(service, topic, value, count):
    """So many equal records, by ten thousands, to partition 0."""
    batch = records.batch([encoded(value)] * 10000)
    with wire.Connection(service.bootstrap) as broker:
        for _ in range(count // 10000):
            wait_for(lambda: outcome(broker.call("Produce", 9, **request(topic, batch)))["errorCode"] == 0, "the produce")


def fields(connection, table):
    """The columns before our own, as "name type, name type"."""
    answer = connection.query(f"select * from {table} limit 0")
    equal([name for name, _, _ in answer.columns[-6:]], OWN, f"the last columns of {table} ({answer.error})")
    return ", ".join(f"{name} {TYPES[oid]}" for name, oid, _ in answer.columns[:-6])


def lines(connection, statement):
    """The rows as psql -At shows them, with NULL as ∅."""
    return ["|".join("∅" if value is None else value for value in row) for row in connection.rows(statement)]


def expect(connection, statement, *wanted):
    equal(lines(connection, statement), list(wanted), statement)


def log_of(bootstrap, topic, partition=0):
    """The bytes of a partition, with what is not committed."""
    asked = [{"topic": topic, "partitions": [{"partition": partition, "fetchOffset": 0, "partitionMaxBytes": 1 << 24}]}]
    with wire.Connection(bootstrap) as connection:
        return connection.call("Fetch", 11, topics=asked)["responses"][0]["partitions"][0]["records"] or b""


def stored(bootstrap, topic, partition=0):
    """Key, value and headers of each record, without the markers of transactions."""
    batches = [raw for head, raw in records.headers_of(log_of(bootstrap, topic, partition)) if not head["attributes"] & 0x20]
    return [(key, value, headers) for _, key, value, headers in records.records_of(b"".join(batches))]


class Transaction:
    """Another producer's, which has written these values to partition 0 and is still open."""

    def __init__(self, bootstrap, name, topic, values):
        self.connection, self.name = wire.Connection(bootstrap), name
        self.connection.call("FindCoordinator", 3, key=name, keyType=1)
        got = self.insist("InitProducerId", 4, transactionalId=name, transactionTimeoutMs=600_000, producerId=-1, producerEpoch=-1)
        self.who = {"producerId": got["producerId"], "producerEpoch": got["producerEpoch"]}
        self.insist("AddPartitionsToTxn", 3, v3AndBelowTransactionalId=name, v3AndBelowProducerId=got["producerId"],
                    v3AndBelowProducerEpoch=got["producerEpoch"], v3AndBelowTopics=[{"name": topic, "partitions": [0]}])  # fmt: skip
        batch = records.batch([encoded(v) for v in values], attributes=TRANSACTIONAL, baseSequence=0, **self.who)
        equal(outcome(self.connection.call("Produce", 9, **request(topic, batch, transaction=name)))["errorCode"], 0, "the produce")

    def insist(self, api, version, **asked):
        def answered():
            answer = self.connection.call(api, version, **asked)
            return wire.errors_in(answer) <= {0} and answer

        return wait_for(answered, api)

    def end(self, commits):
        self.insist("EndTxn", 3, transactionalId=self.name, committed=commits, **self.who)
        self.connection.close()
