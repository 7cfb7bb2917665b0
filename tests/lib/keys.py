"""Records with keys in the topic t, and what its key index says."""

import json
import subprocess

from lib import wire
from lib.broker import ottla_binary
from lib.case import run, wait_for
from lib.records import batch

BATCH = 25  # records


def create(bootstrap, *configs, partitions=1):
    """With segments of 1 MiB, and no retention."""
    options = [word for c in ("segment.bytes=1048576", "retention.ms=-1", *configs) for word in ("-c", c)]
    run([ottla_binary(), "topic", "create", "t", "-p", partitions, *options, "-b", bootstrap])


def produce(bootstrap, records, partition=0, transaction=None, acks=-1, **fields):
    """Appends one batch of (key, value, headers), as soon as the partition has its leader."""
    data = [{"name": "t", "partitionData": [{"index": partition, "records": batch(records, **fields)}]}]
    request = {"transactionalId": transaction, "acks": acks, "timeoutMs": 20000, "topicData": data}
    with wire.Connection(bootstrap, seconds=30) as c:
        wait_for(lambda: wire.errors_in(c.call("Produce", 9, **request)) == {0}, "a leader")


def fill(bootstrap, numbers, partition=0, prefix=b"k", **fields):
    """A record of about 1,000 bytes for each number: the key k7 has the value "7 ....."."""
    for at in range(0, len(numbers), BATCH):
        records = [(prefix + b"%d" % n, (b"%d " % n).ljust(1000, b"."), ()) for n in numbers[at : at + BATCH]]
        produce(bootstrap, records, partition, **fields)


def locate(bootstrap, key, partition=0):
    """The partition's part of the answer, as soon as it has no error."""
    asked = [{"partitionIndex": partition, "toOffset": 1 << 62}]

    def answer():
        found = c.call("LocateKey", 0, topic="t", key=key, partitions=asked)["partitions"][0]
        return not found["errorCode"] and found

    with wire.Connection(bootstrap) as c:
        return wait_for(answer, "a leader")


def unindexed(bootstrap, partition=0):
    """Bytes that no index covers. Asking makes the leader index them."""
    return sum(r["bytes"] for r in locate(bootstrap, b"none", partition)["ranges"] if not r["indexed"])


def find(bootstrap, *words):
    """`ottla find t`: exit status, standard output, standard error."""
    got = subprocess.run([ottla_binary(), "find", "t", *words, "-b", bootstrap], capture_output=True, text=True, timeout=90, check=False)
    return got.returncode, got.stdout, got.stderr


def values(bootstrap, *words):
    """What it finds: the first word of each value, None for a tombstone."""
    records = [json.loads(line) for line in find(bootstrap, "--json", *words)[1].splitlines()]
    return [r["value"] and r["value"].split()[0] for r in records]
