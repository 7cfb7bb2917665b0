"""Records, waits and faults for the tests of the sinks for objects and for HTTP."""

import base64
import gzip
import json
import threading

from lib.case import check, wait_for
from lib.connect import TIMEOUT

DAY, NOON = 86400000, 1709208000000  # 2024-02-29T12:00Z
KEEP = {"log.retention.ms": -1}  # the records have old timestamps
DEAD_LETTERS = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": 1}


def produce(node, topic, values, **fields):
    node.produce(topic, [json.dumps({"value": str(value), "timestamp": NOON, **fields}) for value in values], "-f", "json")


def wait_committed(node, name, total):
    def has_committed():
        failed = [task for task in node.status(name)["tasks"] if task["state"] == "FAILED"]
        check(not failed, f"{name} has failed: {failed}")
        return sum(o["offset"]["kafka_offset"] for o in node.offsets(name)) == total

    wait_for(has_committed, f"{name} to commit {total} records", TIMEOUT, 0.2)


def texts(objects):
    return {name: (gzip.decompress(data) if name.endswith(".gz") else data).decode() for name, data in dict(objects).items()}


def lines(values):
    return "".join(f"{value}\n" for value in values)


class Hold:
    """A fault of S3Mock that never answers. is_stored: it has the object by then."""

    def __init__(self, is_stored):
        self.is_stored, self.is_reached = is_stored, threading.Event()

    def __call__(self, store):
        if self.is_stored:
            store()
        self.is_reached.set()
        threading.Event().wait()

    def wait(self):
        check(self.is_reached.wait(TIMEOUT), "no upload has come")


def kill(node):
    node.web.process.kill()
    node.web.process.wait()


def typed(schema, payload):
    return json.dumps({"value": json.dumps({"schema": schema, "payload": payload}), "timestamp": NOON, "key": "k", "headers": {"h": "v"}})


def struct(**fields):
    schemas = [{"type": s} if isinstance(s, str) else s for s in fields.values()]
    return {"type": "struct", "fields": [{**s, "field": name, "optional": True} for name, s in zip(fields, schemas, strict=True)]}


def logical(plain, name, **parameters):
    return {"type": plain, "name": name if "." in name else f"org.apache.kafka.connect.data.{name}", "parameters": parameters}


def base64_of(data):
    return base64.b64encode(data).decode()


def unscaled(number):
    return base64_of(number.to_bytes(number.bit_length() // 8 + 1, "big", signed=True))
