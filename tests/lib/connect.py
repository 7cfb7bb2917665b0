"""A node that runs connectors, and requests to Kafka Connect's API.

    with ConnectNode() as node:
        node.create("in", {"connector.class": "FileStreamSource", "file": node.path("a.log"), "topic": "lines", **STRINGS})
        node.wait_running("in")
        node.wait_records("lines", 3)
"""

import json
import os
import shutil
import tempfile
from urllib.parse import quote

from lib.broker import Broker, free_port, ottla_binary
from lib.case import check, equal, run, wait_for
from lib.web import NodeWeb, Web

STRING = "org.apache.kafka.connect.storage.StringConverter"
JSON = "org.apache.kafka.connect.json.JsonConverter"
STRINGS = {"key.converter": STRING, "value.converter": STRING}
PLAIN_JSON = {"key.converter": JSON, "key.converter.schemas.enable": "false",
              "value.converter": JSON, "value.converter.schemas.enable": "false"}  # fmt: skip
TIMEOUT = 90  # seconds; never a measure


def route(name, rest=""):
    return f"/connectors/{quote(name, safe='')}{rest}"


class Connect:
    """The API of one web process. Its helpers fail unless the answer is the usual one; `ask` takes any."""

    def __init__(self, web, bootstrap):
        self.web, self.bootstrap = web, bootstrap

    def ask(self, method, path, body=None):
        """The status, and the answer as JSON."""
        return self.web.ask(path, method, body, {"Content-Type": "application/json"})

    def expect(self, status, method, path, body=None):
        got, answer = self.ask(method, path, body)
        equal(got, status, f"{method} {path}, answered with {answer}")
        return answer

    def create(self, name, config, **more):
        """more: initial_state."""
        return self.expect(201, "POST", "/connectors", {"name": name, "config": config, **more})

    def change(self, name, changes):
        """None removes a key."""
        return self.expect(200, "PATCH", route(name, "/config"), changes)

    def delete(self, name):
        self.expect(204, "DELETE", route(name))

    def pause(self, name):
        self.expect(202, "PUT", route(name, "/pause"))

    def resume(self, name):
        self.expect(202, "PUT", route(name, "/resume"))

    def stop(self, name):
        self.expect(204, "PUT", route(name, "/stop"))

    def restart(self, name):
        """With its tasks."""
        return self.expect(202, "POST", route(name, "/restart?includeTasks=true"))

    def status(self, name):
        return self.expect(200, "GET", route(name, "/status"))

    def offsets(self, name):
        return self.expect(200, "GET", route(name, "/offsets"))["offsets"]

    def problems(self, config, kind="errors"):
        """What validation finds: {key: [message]}."""
        path = f"/connector-plugins/{quote(config['connector.class'])}/config/validate"
        values = [c["value"] for c in self.expect(200, "PUT", path, {"name": "validated", **config})["configs"]]
        return {v["name"]: v[kind] for v in values if v.get(kind)}

    def warnings(self, config):
        return self.problems(config, "warnings")

    def wait_tasks(self, name, state, tasks=1):
        """Returns the tasks' statuses. A task that fails unexpectedly ends the wait, with its trace."""

        def reached():
            status = self.status(name)
            failed = [s for s in (status["connector"], *status["tasks"]) if s["state"] == "FAILED"]
            check(state == "FAILED" or not failed, lambda: f"{name} has failed: {failed[0].get('trace')}")
            return [t["state"] for t in status["tasks"]] == [state] * tasks and status

        return wait_for(reached, f"{tasks} task(s) of {name} to be {state}", TIMEOUT, 0.1)["tasks"]

    def wait_running(self, name, tasks=1):
        return self.wait_tasks(name, "RUNNING", tasks)

    def wait_failed(self, name):
        """Returns the trace of its one task."""
        return self.wait_tasks(name, "FAILED")[0]["trace"]

    def wait_trace(self, name, words):
        """Until a task says why it waits, or has failed. Returns that task's status."""

        def said():
            return next((t for t in self.status(name)["tasks"] if words in t.get("trace", "")), None)

        return wait_for(said, f"{words!r} in the status of {name}", TIMEOUT, 0.1)

    def records(self, topic, *options):
        """The committed ones, as objects of `ottla consume --format json`; none if there is no such topic."""
        if self.web.v3(f"topics/{topic}")[0] != 200:
            return []
        command = [ottla_binary(), "consume", topic, "-e", "-f", "json", "--isolation", "read_committed"]
        return [json.loads(line) for line in run([*command, "-b", self.bootstrap, *options]).splitlines()]

    def wait_records(self, topic, count, *options):
        """Returns them all, once there are at least that many."""

        def enough():
            records = self.records(topic, *options)
            return len(records) >= count and records

        return wait_for(enough, f"{count} records in {topic}", TIMEOUT, 0.3)

    def produce(self, topic, lines, *options):
        """Each line is a value, unless options of `ottla produce` say otherwise. Creates the topic if need be."""
        if self.web.v3(f"topics/{topic}")[0] != 200:
            self.web.create(topic)
        run([ottla_binary(), "produce", topic, "-b", self.bootstrap, *options], stdin="".join(f"{line}\n" for line in lines).encode())


class ConnectNode(Connect):
    """One node with its web process. Connectors may use the files of `files`, and loopback. extra: more of
    server.properties."""

    def __init__(self, extra=None):
        self.files = os.path.realpath(tempfile.mkdtemp(prefix="connect-files-"))
        listener = f"127.0.0.1:{free_port()}"
        self.address = f"http://{listener}"
        own = {"ottla.web.listeners": f"HTTP://{listener}", "ottla.connect.allowed.paths": self.files}
        self.broker = Broker("ottla", extra={**own, **(extra or {})})
        super().__init__(None, self.broker.bootstrap)

    def path(self, name):
        return os.path.join(self.files, name)

    def start(self):
        """Also after broker.kill() or broker.stop()."""
        self.broker.start()
        self.web = NodeWeb(self.address)
        return self

    def __enter__(self):
        return self.start()

    def __exit__(self, kind, *_):
        if kind:
            print(f"--- the node's log:\n{self.broker.log_tail()}")
        self.broker.__exit__()
        shutil.rmtree(self.files, ignore_errors=True)


class ConnectWeb(Connect):
    """A separate `ottla web`, which a case may kill: web.process. settings: {key: value}."""

    def __init__(self, bootstrap, settings=None, options=()):
        words = [word for key, value in (settings or {}).items() for word in ("-X", f"{key}={value}")]
        super().__init__(Web(bootstrap, *words, *options), bootstrap)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.web.process.poll() is None:
            self.web.__exit__()
