"""Clusters of one node that run connectors, continuous queries and alerts, for the cases about copying those."""

import contextlib
import os

from lib.broker import Broker, free_port
from lib.case import case_folder, equal, wait_for
from lib.connect import TIMEOUT, STRINGS, Connect
from lib.http_mock import HttpMock, response
from lib.web import NodeWeb
from link_cli import as_json, call, command, create, running, write

CLUSTER_IDS = ("bWFpbi1jbHVzdGVyLW9uZQ", "dGFyZ2V0LWNsdXN0ZXItMQ", "dGhpcmQtY2x1c3Rlci0xMQ")
SMALL = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
         "share.coordinator.state.topic.num.partitions": 1, "share.coordinator.state.topic.replication.factor": 1,
         "share.coordinator.state.topic.min.isr": 1}  # fmt: skip
RENAMED = {f"ottla.connect.{kind}.storage.topic": f"connect-{kind}" for kind in ("config", "offset", "status")}
SECRET = "a-marked-password"
RESUME = "ottla cluster resume"


class Site(Broker):
    """files: the folder that its connectors may use."""

    def __init__(self, number, files, settings):
        address = f"127.0.0.1:{free_port()}"
        super().__init__("ottla", extra={**SMALL, "ottla.web.listeners": f"HTTP://{address}", "ottla.connect.allowed.paths": files,
                                         "ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{free_port()}", **settings})  # fmt: skip
        self.format(None, "--cluster-id", CLUSTER_IDS[number])
        self.address, self.files, self.api = f"http://{address}", files, None

    def start(self, kind=None):
        super().start(kind)
        self.api = Connect(NodeWeb(self.address), self.bootstrap)
        return self

    def values(self, topic):
        """The committed ones."""
        return command(self, "consume", topic, "-e", "--isolation", "read_committed", status=None).stdout.splitlines()

    def comes_to_have(self, topic, *values):
        wait_for(lambda: len(self.values(topic)) >= len(values), f"{topic} to have {values}", TIMEOUT, 0.3)
        equal(self.values(topic), list(values), f"the records of {topic}")

    def connectors(self):
        return sorted(self.api.expect(200, "GET", "/connectors"))

    def comes_to_state(self, name, state):
        wait_for(lambda: self.api.status(name)["connector"]["state"] == state, f"{name} to be {state}", TIMEOUT, 0.2)

    def has_members(self, group):
        return bool(call(self, "DescribeGroups", 5, groups=[group])["groups"][0]["members"])

    def committed(self, group):
        answer = call(self, "OffsetFetch", 7, groupId=group, topics=None)
        return sum(partition["committedOffset"] for topic in answer["topics"] for partition in topic["partitions"])

    def share_start(self, group="workers"):
        return {p["topic"]: p["start"] for p in as_json(self, "share", "describe", group)[0]["partitions"]}

    def resume(self, *options, status=0):
        """{name: result}"""
        return {row["name"]: row["result"] for row in as_json(self, "cluster", "resume", *options, status=status)}

    def append_lines(self, *lines):
        with open(os.path.join(self.files, "in.log"), "a", encoding="utf-8") as file:
            file.writelines(f"{line}\n" for line in lines)


class Hook(HttpMock):
    def __init__(self):
        super().__init__(lambda _: response(200))

    def calls(self, word):
        return sum(request.body.count(word.encode()) for request in self.requests)

    def comes_to_get(self, word):
        wait_for(lambda: self.calls(word), f"the webhook to get {word}", TIMEOUT)

    def sink(self, topic="orders", **more):
        return {"connector.class": "HttpSink", "http.api.url": self.url, "topics": topic, **STRINGS, **more}


@contextlib.contextmanager
def sites(*settings):
    """One running site for each dictionary, and a webhook."""
    files = os.path.realpath(case_folder())
    with running(*(Site(number, files, own) for number, own in enumerate(settings))) as started, Hook() as hook:
        yield *started, hook


def add_source(site):
    """The connector `in` copies the lines of a file to the topic `lines`."""
    create(site, "lines")
    site.append_lines("one")
    site.api.create("in", {"connector.class": "FileStreamSource", "file": os.path.join(site.files, "in.log"), "topic": "lines", **STRINGS})
    site.comes_to_have("lines", "one")


def add_services(site, hook):
    """One of each kind, which has done its work and is idle. `out` and `copier` read `orders`."""
    for topic in "orders", "copies":
        create(site, topic)
    site.api.create("out", hook.sink())
    site.api.create("idle", hook.sink(), initial_state="PAUSED")
    command(site, "sql", "CREATE CONTINUOUS QUERY copier AS INSERT INTO copies (_value) SELECT _value FROM orders")
    command(site, "alert", "set", "LinkBehind", "for=7m")
    command(site, "alert", "silence", "BackupOld")
    add_source(site)

    write(site, "orders", "first")
    command(site, "share", "reset", "workers", "--topic", "orders", "--to", "latest", "--execute")
    site.comes_to_have("copies", "first")
    wait_for(lambda: site.committed("connect-out") == 1, "the sink's commit", TIMEOUT)


def silenced_rules(site):
    return [silence["rule"] for silence in as_json(site, "alert", "silences")]


def check_paused(site, hook, word):
    """The services of add_services are here, and leave a new record alone."""
    write(site, "orders", word)
    for name in "in", "out", "idle":
        site.comes_to_state(name, "PAUSED")
    equal(command(site, "sql", "--format", "csv", "SELECT name, state FROM ottla.queries").stdout.split()[1:], ["copier,paused"], "the queries")
    equal((hook.calls(word), word in site.values("copies")), (0, False), "the work of paused services")


def check_resumed(results):
    waiting = {name: result for name, result in results.items() if "/" not in name}
    equal(waiting, {"in": "resumed", "out": "resumed", "copier": "resumed", "idle": "stays paused"}, "what has been resumed")
