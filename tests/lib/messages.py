"""Records for the tests of the console's Messages screen. They are written and read over the wire, so the console is not its own judge."""

from lib import wire
from lib.case import wait_for
from lib.records import batch, record, records_of

NOW = 1_700_000_000_000


def create(web, topic, partitions=1, configs=None):
    """Without retention, so that records of NOW stay."""
    settings = {"retention.ms": "-1", **(configs or {})}
    web.create(topic, partitions_count=partitions, configs=[{"name": name, "value": value} for name, value in settings.items()])


def write(web, topic, records, partition=0, times=None, transaction=None, **fields):
    """Appends one batch of (key, value, headers). times: of each, in ms after NOW."""
    times = times or [0] * len(records)
    payload = b"".join(record(value, key, headers, i, times[i]) for i, (key, value, headers) in enumerate(records))
    data = batch(records, now=NOW, payload=payload, maxTimestamp=NOW + max(times), **fields)
    request = {"transactionalId": transaction, "acks": -1, "timeoutMs": 30000,
               "topicData": [{"name": topic, "partitionData": [{"index": partition, "records": data}]}]}
    with wire.Connection(web.bootstrap, seconds=60) as c:
        wait_for(lambda: wire.errors_in(c.call("Produce", 9, **request)) == {0}, f"a write to {topic}", 60)


def stored(web, topic, partition=0):
    """All (key, value, headers) of a partition."""
    asked = [{"topic": topic, "partitions": [{"partition": partition, "fetchOffset": 0, "partitionMaxBytes": 1 << 26}]}]
    with wire.Connection(web.bootstrap, seconds=60) as c:
        answer = c.call("Fetch", 12, replicaId=-1, maxWaitMs=0, minBytes=0, maxBytes=1 << 26, topics=asked)
    return [(key, value, list(headers)) for _, key, value, headers in records_of(answer["responses"][0]["partitions"][0]["records"])]
