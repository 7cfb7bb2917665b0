"""Two clusters of one broker each, and `ottla link` as a user runs it."""

import contextlib
import json
import os
import subprocess

from lib import records, wire
from lib.broker import Broker, ottla_binary
from lib.case import check, equal, wait_for

TARGET_ID = "dGFyZ2V0LWNsdXN0ZXItMQ"
INVALID_CONFIG, POLICY_VIOLATION = 40, 44


def command(broker, *words, status=0, env=None):
    """Runs ottla against the broker, as a script would."""
    got = subprocess.run([ottla_binary(), *map(str, words), "-b", broker.bootstrap], stdin=subprocess.DEVNULL, capture_output=True,
                         text=True, errors="replace", timeout=100, check=False, env={**os.environ, **(env or {})})  # fmt: skip
    if status is not None:
        equal(got.returncode, status, f"status of {words}, which said {got.stdout + got.stderr!r}")
    return got


def as_json(broker, *words, **options):
    return json.loads(command(broker, *words, "--json", **options).stdout)


def refused(broker, *words, says, status=1, env=None):
    """The command fails, and its last line has these words. Returns all that it has said."""
    got = command(broker, *words, status=status, env=env)
    last = got.stderr.splitlines()[-1]
    check(last.startswith("ottla: ") and says in last and not got.stdout, f"{words} said {got.stdout + got.stderr!r}, not {says!r}")
    return got.stderr


def new_target(**settings):
    """A broker of another cluster than those of lib/broker.py; not started."""
    broker = Broker("ottla", extra=settings)
    broker.format(None, "--cluster-id", TARGET_ID)
    return broker


@contextlib.contextmanager
def running(*brokers):
    """Starts them. If the case fails, it shows the ends of their logs."""
    try:
        yield [broker.start() for broker in brokers]
    except Exception:
        for broker in brokers:
            print(f"{broker.bootstrap}:\n{broker.log_tail(12)}")
        raise
    finally:
        for broker in brokers:
            broker.close()


def call(broker, api, version, **fields):
    with wire.Connection(broker.bootstrap, seconds=60) as connection:
        return connection.call(api, version, **fields)


def create(broker, topic, *values):
    """A topic with one partition, and a batch for each value."""
    answer = call(broker, "CreateTopics", 5, topics=[{"name": topic, "numPartitions": 1, "replicationFactor": 1}], timeoutMs=30000)
    equal(answer["topics"][0]["errorCode"], 0, f"creating {topic}")
    wait_for(lambda: read(broker, topic) is not None, f"a leader of {topic}")
    write(broker, topic, *values)


def try_write(broker, topic, value="x"):
    """The error code."""
    data = [{"name": topic, "partitionData": [{"index": 0, "records": records.batch([value.encode()])}]}]
    return call(broker, "Produce", 9, acks=-1, timeoutMs=30000, topicData=data)["responses"][0]["partitionResponses"][0]["errorCode"]


def write(broker, topic, *values):
    """Each must be taken at the first try."""
    for value in values:
        equal(try_write(broker, topic, value), 0, f"writing {value} to {topic}")


def read(broker, topic):
    """All values; None if the broker does not serve the topic."""
    asked = [{"topic": topic, "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 20}]}]
    answer = call(broker, "Fetch", 10, maxWaitMs=0, topics=asked)["responses"][0]["partitions"][0]
    return None if answer["errorCode"] else [value.decode() for _, _, value, _ in records.records_of(answer["records"] or b"")]


def comes_to_have(broker, topic, *values):
    wait_for(lambda: read(broker, topic) == list(values), f"{topic} to have {values}", 60)


def states(broker, link="dr"):
    """{topic: state}"""
    return {topic["name"]: topic["state"] for topic in as_json(broker, "link", "describe", link)["topics"]}


def link(source, target, *options, **topics):
    """Creates the topics, each with its values, and the link `dr`. Waits until they are copied."""
    for topic, values in topics.items():
        create(source, topic, *values)
    command(target, "link", "create", "dr", "--from", source.bootstrap, *options)
    for topic, values in topics.items():
        comes_to_have(target, topic, *values)
