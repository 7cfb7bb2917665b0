"""The cluster of one case, its clients, and the operator's commands.

Things happen to `checkout`, which writes to `orders`, and to `invoicer`, which reads them in the group `billing`. Two more clients
may work on `clicks`, and nobody uses `archive`. The clients log in on a listener of their own; the operator needs no login. All timeouts
and rules have their defaults. Only the console's alerts begin at once, and look four times as often."""

import functools
import json
import os
import shutil
import signal
import subprocess
import time

from lib.broker import free_port, ottla_binary
from lib.case import wait_for
from lib.nodes import BOTH, Nodes
from lib.receiver import Receiver, options
from lib.web import AUTHORIZER, Web
from sweeps.health.clients import PARTITIONS, PASSWORD, Consumer, Producer
from sweeps.health.judge import WELL

TIMEOUT = float(os.environ.get("TEST_TIMEOUT", 150))  # seconds for anything that must happen; only a case that fails waits so long
USERS = ["checkout", "invoicer", "tracker", "counter", "importer"]


class Refused(Exception):
    """A command has failed."""


def settings_for(count, protocol):
    return {
        "listener.security.protocol.map": f"CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,APPS:{protocol}",
        "sasl.enabled.mechanisms": "SCRAM-SHA-256",
        "max.connections.per.ip.overrides": "127.0.0.1:10000",
        "auto.create.topics.enable": "false",
        "default.replication.factor": count,
        "min.insync.replicas": min(count, 2),
        "num.partitions": len(PARTITIONS),
        "num.network.threads": 1,
        "log.segment.bytes": 4 << 20,  # a case may preallocate segments, in memory
        **{f"{topic}.{key}": value
           for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
           for key, value in (("num.partitions", 3), ("replication.factor", count), ("segment.bytes", 4 << 20))},
        "transaction.state.log.min.isr": min(count, 2),
        "share.coordinator.state.topic.min.isr": min(count, 2),
        # Retention acts within a case.
        "log.initial.task.delay.ms": 0,
        "log.retention.check.interval.ms": 10000,
    }  # fmt: skip


class World:
    """victim: the node to which things happen. disk: the victim's, if the happening needs one.
    service: the happening's, or None. A cluster with a service has no logins and no authorizer.
    receiver: gets the console's alerts during an ordinary operation. console_since: when the console has started, or None."""

    def __init__(self, trial, stack, prepared, happening):
        self.trial, self.dice, self.stack, self.prepared = trial, trial.dice, stack, prepared
        count = self.dice.pick("nodes", happening.nodes)
        users = [f"SCRAM-SHA-256=[name={user},password={PASSWORD}]" for user in USERS]
        self.service = happening.service(self) if happening.service else None
        self.protocol = "PLAINTEXT" if self.service else "SASL_PLAINTEXT"  # of the clients' listener
        settings = {**settings_for(count, self.protocol), **(self.service.settings if self.service else AUTHORIZER)}
        self.nodes = Nodes(*[BOTH] * count, users=users, parent=trial.folder, **settings)
        self.victim = self.nodes[self.dice.pick("victim", range(1, count + 1))]
        self.addresses = {node: f"127.0.0.1:{free_port()}" for node in self.nodes.all}  # of the clients' listener
        self.probes = {node: f"127.0.0.1:{free_port()}" for node in self.nodes.all}
        self.bootstrap = ",".join(node.bootstrap for node in self.nodes.all)
        self.bootstrap_of_clients = ",".join(self.addresses.values())

        self.producer = Producer(self, "checkout", self.dice.pick("producer", happening.producers), "orders")
        self.consumer = Consumer(self, "invoicer", self.dice.pick("consumer", happening.consumers), "billing", self.producer)
        self.clients = [self.producer, self.consumer]
        if self.dice.chance("neighbours", 4):
            tracker = Producer(self, "tracker", "idempotent", "clicks")
            self.clients += [tracker, Consumer(self, "counter", "classic", "statistics", tracker)]

        self.receiver = stack.enter_context(Receiver()) if happening.is_ordinary else None
        self.console_since = None
        self.disk = stack.enter_context(happening.disk()) if happening.disk else None
        stack.callback(self.close)

    def listeners_of(self, node):
        return f"PLAINTEXT://{node.bootstrap},APPS://{self.addresses[node]},CONTROLLER://{node.controller}"

    def arrange(self, node):
        """Completes its settings before its first start."""
        self.configure(node, f"listeners={self.listeners_of(node)}")
        self.configure(node, f"ottla.http.listeners=HTTP://{self.probes[node]}")

    def start(self):
        if self.service and self.service.listener:
            self.configure(self.victim, f"{self.service.listener}://127.0.0.1:{free_port()}")
        if self.disk:
            self.configure(self.victim, f"log.dirs={shutil.move(self.victim.data, self.disk.at)}")
        for node in self.nodes.all:
            self.arrange(node)
            node.start()
        self.nodes.complete(TIMEOUT)

        self.ottla("topic", "create", "orders", "clicks", "archive")
        if self.service:
            self.service.start()
        else:
            for resource in ("topic", "group", "transactional-id"):
                self.ottla("acl", "add", "*", "all", resource, "*")
        if self.consumer.kind == "share":
            self.ottla("config", "set", "group", "billing", "share.auto.offset.reset=earliest")

        for client in self.clients:
            client.start()
        self.wait_for(lambda: all(all(client.done) and client.delay() < 3 for client in self.clients), "the clients to begin")

    def close(self):
        for client in self.clients:
            client.kill()
        if self.disk:
            self.disk.freeze(False)  # a process that waits for it cannot be killed
        for node in self.nodes.all:
            if node.alive():
                node.kill()

    @functools.cached_property
    def console(self):
        """Starts with its first use."""
        # A busy machine may hold up a probe. That must not become an alert before the clients are in the grey zone.
        sending = {"alertmanagers": self.receiver.url, "timeout_ms": 1000 * WELL} if self.receiver else {}

        # It takes over the connectors of a web process that hangs, so it needs their settings.
        settings = self.service.settings if self.service else {}
        of_workers = [f"-X{key}={value}" for key, value in settings.items() if key.startswith("ottla.connect.")]
        with open(os.path.join(self.trial.folder, "web.log"), "ab") as log:
            web = Web(self.bootstrap, *options(interval_ms=500, **sending), *of_workers, log=log)
        self.console_since = time.monotonic()
        self.stack.enter_context(web.process)
        self.stack.callback(web.process.kill)
        return web

    def wait_for(self, condition, what):
        return wait_for(condition, what, TIMEOUT, 0.5)

    def await_records(self, count):
        """Until so many more records are acknowledged in each partition of `orders`."""
        since = time.monotonic()
        self.wait_for(lambda: all(sum(record > since for record, _, _ in done) >= count for done in self.producer.done), "more records")

    # ---- the operator ----

    def run(self, *words, stdin=""):
        command = [ottla_binary(), *map(str, words), "-b", self.bootstrap]
        return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=2 * TIMEOUT, check=False)

    def ottla(self, *words, stdin=""):
        got = self.run(*words, stdin=stdin)
        if got.returncode:
            raise Refused(f"ottla {' '.join(map(str, words))}: {got.stderr.strip() or got.stdout}")
        return got.stdout

    def insist(self, *words):
        """For a command that is refused until the cluster has noticed something."""
        self.wait_for(lambda: self.run(*words).returncode == 0, f"ottla {' '.join(words)}")

    def ask(self, *words):
        """What the command prints with --json, whatever its exit status; None if it prints nothing."""
        return json.loads(self.run(*words, "--json").stdout or "null")

    def configure(self, node, line):
        """For the node's next start."""
        with open(node.properties, "a", encoding="utf-8") as settings:
            print(line, file=settings)

    def stop(self, node):
        node.signal(signal.SIGTERM)
        node.ended(TIMEOUT)

    def restart(self, node):
        if node.alive():
            self.stop(node)
        node.start()
        self.nodes.complete(TIMEOUT)
        self.ottla("cluster", "health", "--wait", int(TIMEOUT))
