"""Requests to a web process's schema registry, and the topic in which it keeps the subjects."""

import base64
import contextlib
import http.client
import json
import threading
from urllib.parse import quote

from lib import records, wire
from lib.broker import Broker, ottla_binary
from lib.case import equal, run, wait_for
from lib.web import Web

TYPE = "application/vnd.schemaregistry.v1+json"
NOOP = '{"keytype":"NOOP","magic":0}'


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def avro(name, *fields, **typed):
    """The canonical text of a record. fields: optional ones; typed: required ones, with their types."""
    optional = [{"name": field, "type": ["null", "int"], "default": None} for field in fields]
    return compact({"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in typed.items()] + optional})


def reference(name, subject=None, version=1):
    return {"name": name, "subject": subject or name, "version": version}


class Registry:
    """A client of the web process at that address. Each thread keeps a connection of its own."""

    def __init__(self, address, login=None):
        self.host, self.login, self.own = address.split("://")[1], login, threading.local()

    def send(self, method, path, body=None, headers=None):
        """The response, which has been read, and its bytes. body: bytes, or anything that becomes JSON."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        sent = {"Content-Type": TYPE, **({"Authorization": self.login} if self.login else {}), **(headers or {})}
        if not getattr(self.own, "connection", None):
            self.own.connection = http.client.HTTPConnection(self.host, timeout=60)
        try:
            self.own.connection.request(method, path, data, sent)
            response = self.own.connection.getresponse()
            return response, response.read()
        except (OSError, http.client.HTTPException):
            self.own.connection.close()
            raise

    def ask(self, method, path, body=None):
        """The answer; of a refusal only its error code. Its message is then in self.own.message."""
        response, data = self.send(method, path, body)
        answer = json.loads(data) if data else None
        if response.status < 400:
            return answer
        self.own.message, code = answer["message"], answer["error_code"]
        equal(code // 100 if code > 999 else code, response.status, f"the status of {method} {path}")
        return code

    def get(self, path):
        return self.ask("GET", path)

    def register(self, subject, schema, query="", **more):
        """The id, or the error code."""
        answer = self.ask("POST", f"/subjects/{quote(subject, safe='')}/versions{query}", {"schema": schema, **more})
        return answer["id"] if isinstance(answer, dict) else answer

    def expect(self, *steps):
        """Each step is "METHOD path", perhaps a body, and the answer. Of an object, only the members that it names count."""
        for line, *body, wanted in steps:
            got = self.ask(*line.split(" ", 1), *body)
            if isinstance(got, dict) and isinstance(wanted, dict):
                got = {name: got.get(name) for name in wanted}
            equal(got, wanted, f"{line} {body!r:.200} ({getattr(self.own, 'message', '') if isinstance(got, int) else ''})")


@contextlib.contextmanager
def registry():
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            yield Registry(web.address), web


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def version_record(subject, version, number, schema, deleted=False, **more):
    """Key and value of a version with the id `number`."""
    key = {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}
    return compact(key), compact({"subject": subject, "version": version, "id": number, **more, "schema": schema, "deleted": deleted})


def create_topic(bootstrap, *configs, partitions=1):
    options = [word for config in ("cleanup.policy=compact", *configs) for word in ("-c", config)]
    run([ottla_binary(), "topic", "create", "_schemas", "-p", partitions, *options, "-b", bootstrap])


def write_topic(bootstrap, pairs):
    """Appends keys and values as another registry would, to a single broker."""
    with wire.Connection(bootstrap, seconds=60) as c:
        for at in range(0, len(pairs), 500):
            batch = records.batch([(key.encode(), value and value.encode(), ()) for key, value in pairs[at : at + 500]])
            data = [{"name": "_schemas", "partitionData": [{"index": 0, "records": batch}]}]
            wait_for(lambda d=data: wire.errors_in(c.call("Produce", 9, acks=-1, timeoutMs=30000, topicData=d)) == {0}, "a leader")


def read_topic(bootstrap):
    """Its keys and values, without the plain NOOPs."""
    lines = run([ottla_binary(), "consume", "_schemas", "-e", "-f", "json", "-b", bootstrap]).splitlines()
    return [(r["key"], r["value"]) for r in map(json.loads, lines) if r["key"] != NOOP]
