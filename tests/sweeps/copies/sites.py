"""A cluster of one real node, the requests to it, and the commands that an operator types.

A site's folder has server.properties, server.log, and two disks: `data` for the logs and `metadata` for the controller."""

import base64
import functools
import hashlib
import os
import pathlib
import shlex
import subprocess
import typing

from lib import bound, wire
from lib.broker import free_port, ottla_binary, reference
from sweeps.copies.gate import Gate
from sweeps.damage.cluster import FOR_EVER, TIMEOUT, Stuck, pauses

DAY = 24 * 3600 * 1000
ERRORS = wire.errors()
RETRIED = {"UNKNOWN_TOPIC_OR_PARTITION", "LEADER_NOT_AVAILABLE", "NOT_LEADER_OR_FOLLOWER", "COORDINATOR_LOAD_IN_PROGRESS", "NOT_COORDINATOR",
           "COORDINATOR_NOT_AVAILABLE", "NOT_ENOUGH_REPLICAS", "CONCURRENT_TRANSACTIONS", "KAFKA_STORAGE_ERROR", "OFFSET_NOT_AVAILABLE",
           "UNSTABLE_OFFSET_COMMIT", "UNKNOWN_TOPIC_ID", "REPLICA_NOT_AVAILABLE"}  # fmt: skip

SETTINGS = {
    "process.roles": "broker,controller",
    "node.id": 1,
    "controller.listener.names": "CONTROLLER",
    "inter.broker.listener.name": "PLAINTEXT",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,GATED:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "auto.create.topics.enable": "false",
    "num.network.threads": 1,
    "group.initial.rebalance.delay.ms": 0,
    "transaction.max.timeout.ms": FOR_EVER,
    **{f"{topic}.num.partitions": 1 for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")},
    **{f"{topic}.replication.factor": 1 for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")},
    **{f"{topic}.min.isr": 1 for topic in ("transaction.state.log", "share.coordinator.state.topic")},
    # Whatever a node does from time to time happens within a case.
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 500,
    "log.cleaner.backoff.ms": 100,
    "log.cleaner.min.cleanable.ratio": 0.01,
    "log.cleaner.dedupe.buffer.size": 2 << 20,
}
# The main site has other defaults than the rest, so a copy must carry the values in force.
MAIN_DEFAULTS = {"log.retention.ms": 30 * DAY, "message.max.bytes": 2 << 20, "log.cleaner.delete.retention.ms": 2 * DAY}


class Outcome(typing.NamedTuple):
    """Of a command."""

    status: int
    out: str
    warnings: str


class Refused(Stuck):
    """A command that has to work has failed. args: the command's first words, and what it said."""


@functools.cache
def port_of(*_):
    """The cases of one process follow each other, so they can share their ports."""
    return free_port()


def wait_for(condition, what):
    for _ in pauses():
        if found := condition():
            return found
    raise Stuck(what)


def happens(condition, seconds=3):
    """For an event that only makes a case more interesting. The case goes on without it."""
    return any(condition() for _ in pauses(seconds))


def tiering_settings(store):
    """store: a URL, or the path of a folder."""
    return {
        "remote.log.storage.system.enable": "true",
        "ottla.remote.storage.url": store if "://" in str(store) else f"file://{store}",
        "remote.log.manager.task.interval.ms": 100,
        "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
    }


class Operator:
    """Runs commands, and notes them among the steps of the case."""

    def __init__(self, trial):
        self.trial, self.env = trial, {**os.environ, "AWS_EC2_METADATA_DISABLED": "true"}

    def run(self, *words, is_quiet=False):
        words = [str(word) for word in words]
        done = subprocess.run([ottla_binary(), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace",
                              env=self.env, timeout=5 * TIMEOUT, check=False)  # fmt: skip
        if not is_quiet:
            lines = [f"$ ottla {shlex.join(words)}: status {done.returncode}", *done.stderr.splitlines()[:12]]
            self.trial.step("\n               ".join(lines).replace(f"{self.trial.folder}/", ""))
        if done.returncode < 0:
            self.trial.find("a command crashes", " ".join(words[:2]), done.stderr[-1000:])
        return Outcome(done.returncode, done.stdout, done.stderr)

    def must(self, *words, is_quiet=False):
        outcome = self.run(*words, is_quiet=is_quiet)
        if outcome.status:
            raise Refused(" ".join(words[:2]), outcome.warnings.strip()[-600:])
        return outcome


class Site:
    """Commands and links that use `gate.address` can be held up. The history and the judge use `address`.
    cluster: the name from which the cluster's id is made, if not the site's own."""

    def __init__(self, folder, name, settings, cluster=None):
        self.name, self.folder = name, pathlib.Path(folder, name)
        self.data, self.metadata, self.log = self.folder / "data", self.folder / "metadata", self.folder / "server.log"
        self.cluster_id = base64.urlsafe_b64encode(b"\0" + hashlib.sha256((cluster or name).encode()).digest()[:15]).decode().rstrip("=")
        self.address, gated, controller = (f"127.0.0.1:{port_of(name, listener)}" for listener in range(3))
        self.gate, self.process, self.connection = Gate(gated), None, None
        self.env = None  # of its node; None: this process's

        self.settings = {
            **SETTINGS,
            "controller.quorum.voters": f"1@{controller}",
            "listeners": f"PLAINTEXT://{self.address},GATED://{gated},CONTROLLER://{controller}",
            "advertised.listeners": f"PLAINTEXT://{self.address},GATED://{self.gate.address}",
            "log.dirs": self.data,
            "metadata.log.dir": self.metadata,
            **settings,
        }
        self.properties = reference.write_properties(self.folder, self.settings)

    @property
    def can_tier(self):
        return "ottla.remote.storage.url" in self.settings

    @property
    def has_acls(self):
        return bool(self.settings["authorizer.class.name"])

    def start(self):
        """Formats the disks that are empty."""
        words = ["storage", "format", "--cluster-id", self.cluster_id, "--config", self.properties, "--ignore-formatted"]
        subprocess.run([ottla_binary(), *words], check=True, capture_output=True, timeout=TIMEOUT)
        with open(self.log, "ab") as log:
            self.process = bound.popen([ottla_binary(), "server", self.properties], stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.env)

        def serves():
            if self.has_crashed():
                raise Stuck(f"{self.name} to start: {self.last_lines()}")
            try:
                return self.ask("Metadata", 9, topics=[])["brokers"]
            except (OSError, wire.Closed):
                self.disconnect()
                return False

        wait_for(serves, f"{self.name} to start")

    def stop(self):
        self.disconnect()
        if self.process:
            self.process.terminate()
            self.process.wait(TIMEOUT)
            self.process = None

    def close(self):
        self.disconnect()
        if self.process:
            self.process.kill()
            self.process.wait()
        self.gate.close()

    def has_crashed(self):
        return self.process is not None and self.process.poll() is not None

    def last_lines(self):
        return "\n".join(self.log.read_text(encoding="utf-8", errors="replace").splitlines()[-6:])

    def disconnect(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def ask(self, api, version, /, **fields):
        self.connection = self.connection or wire.Connection(self.address, "sweep", TIMEOUT)
        return self.connection.call(api, version, **fields)

    def insist(self, api, version, accepted=(), /, **fields):
        """Asks again after the errors that clients retry. accepted: the names of errors that count as an answer."""
        for _ in pauses():
            answer = self.ask(api, version, **fields)
            errors = {ERRORS[code] for code in wire.errors_in(answer) - {0}} - set(accepted)
            if not errors:
                return answer
            if errors - RETRIED:
                break
        raise Stuck(f"{api} at {self.name}: {', '.join(errors)}: {str(answer)[:400]}, for {str(fields)[:300]}")

    def offsets(self, partitions, timestamp=-1, isolation=0):
        """{(topic, partition): offset}. The timestamp -1 asks for the end, -2 for the start, and -4 for the first local offset."""
        topics = {}
        for topic, index in partitions:
            topics.setdefault(topic, []).append({"partitionIndex": index, "timestamp": timestamp})
        asked = [{"name": name, "partitions": indexes} for name, indexes in topics.items()]
        answer = self.insist("ListOffsets", 8, replicaId=-1, isolationLevel=isolation, topics=asked)
        return {(topic["name"], one["partitionIndex"]): one["offset"] for topic in answer["topics"] for one in topic["partitions"]}

    def topics(self):
        """{name: the topic in a Metadata response}"""
        return {topic["name"]: topic for topic in self.ask("Metadata", 12, topics=None, allowAutoTopicCreation=False)["topics"]}

    def topic_settings(self, names):
        """{topic: {key: the value in force}}"""
        resources = [{"resourceType": 2, "resourceName": name, "configurationKeys": None} for name in names]
        results = self.insist("DescribeConfigs", 1, resources=resources)["results"]
        return {result["resourceName"]: {one["name"]: one["value"] for one in result["configs"]} for result in results}
