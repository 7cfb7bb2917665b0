"""Several nodes of one cluster on 127.0.0.1, for cases that need neither a network of their own nor faults (tests/cluster
has those). Node n has the id n; roles as in process.roles."""

import json
import os
import shutil
import signal
import subprocess
import tempfile

from lib import bound, wire
from lib.broker import free_port, ottla_binary, reference
from lib.case import equal, freeze, wait_for
from lib.diagnostics import native_stacks, read_proc

BOTH = "broker,controller"


class Node:
    def __init__(self, cluster, number, roles):
        self.cluster, self.id, self.roles = cluster, number, roles
        self.port, self.controller_port = free_port(), free_port()
        self.folder = os.path.join(cluster.folder, str(number))
        self.data = os.path.join(self.folder, "data")
        self.log, self.process = os.path.join(self.folder, "server.log"), None
        self.prefix = []  # words before its command
        self.log_start = 0  # where the lines of the last start begin
        os.mkdir(self.folder)

    @property
    def is_broker(self):
        return "broker" in self.roles

    @property
    def bootstrap(self):
        return f"127.0.0.1:{self.port}"

    @property
    def controller(self):
        return f"127.0.0.1:{self.controller_port}"

    def format(self, extra, cluster=reference.CLUSTER_ID):
        listeners = [f"PLAINTEXT://{self.bootstrap}"] if self.is_broker else []
        listeners += [f"CONTROLLER://{self.controller}"] if "controller" in self.roles else []
        values = {
            "process.roles": self.roles,
            "node.id": self.id,
            **self.cluster.quorum(),
            "listeners": ",".join(listeners),
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "log.dirs": self.data,
            **extra,
        }
        self.properties = reference.write_properties(self.folder, values)
        command = [ottla_binary(), "storage", "format", "--cluster-id", cluster, "--config", self.properties]
        command += ["--release-version", self.cluster.release] if self.cluster.release else []
        if self.cluster.joins:
            command += ["--standalone"] if self.id == 1 else ["--no-initial-controllers"]
        command += [word for user in self.cluster.users for word in ("--add-scram", user)]
        subprocess.run(command, check=True, capture_output=True, timeout=30)

    def start(self):
        if self.id == self.cluster.kafka:
            self.process = reference.start(self.folder, self.port, popen=bound.popen, version=self.cluster.kafka_version)
            return
        with open(self.log, "ab") as log:
            self.log_start = log.tell()
            command = [*self.prefix, ottla_binary(), "server", self.properties]
            environment = {"MALLOC_PERTURB_": "165", **os.environ}  # what is read after it was freed is garbage
            self.process = bound.popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment)

    def says(self, text):
        with open(self.log, encoding="utf-8", errors="replace") as f:
            return text in f.read()

    def says_since_start(self, text):
        with open(self.log, "rb") as f:
            return text.encode() in f.read()[self.log_start :]

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def ask(self, name, version, **fields):
        """The response, or None if there is none."""
        try:
            seconds = 5 + min(fields.get("timeoutMs", 0), 10000) / 1000
            with self.cluster.connect(self.bootstrap, seconds=seconds) as connection:
                return connection.call(name, version, **fields)
        except (OSError, wire.Closed):
            return None

    def brokers(self):
        """The nodes that it knows to be alive."""
        answer = self.ask("Metadata", 9, topics=[], allowAutoTopicCreation=False)
        return answer and {b["nodeId"] for b in answer["brokers"]}

    def partitions(self, topic):
        answer = self.ask("Metadata", 9, topics=[{"name": topic}], allowAutoTopicCreation=False)
        return answer and answer["topics"][0]["partitions"]

    def leads(self, topic, partitions):
        """Does it answer as the leader of these partitions?"""
        asked = [{"name": topic, "partitions": [{"partitionIndex": p, "timestamp": -1} for p in partitions]}]
        answer = self.ask("ListOffsets", 5, replicaId=-1, topics=asked)
        return answer and not any(p["errorCode"] for p in answer["topics"][0]["partitions"])

    def signal(self, number):
        self.process.send_signal(number)

    def freeze(self):
        freeze(self.process)

    def ended(self, seconds=40):
        """Waits for its end; returns the exit status."""
        return self.process.wait(seconds)

    def kill(self):
        self.signal(signal.SIGKILL)
        self.ended()


class Nodes:
    """with Nodes(BOTH, BOTH, "broker") as nodes: …; settings as more of server.properties, with _ for a dot; a tuple has one for each
    node. release: whose features the cluster starts with; users: of SCRAM, as --add-scram has them; later: the node that the case
    starts itself; kafka: the one that is Apache Kafka, of kafka_version; joins: the first node begins the quorum, and the others join it;
    connect: how the listeners are reached; parent: the folder for the nodes' files."""

    def __init__(
        self, *roles, release=None, users=(), later=None, kafka=None, joins=False, connect=wire.Connection,
        cluster_id=reference.CLUSTER_ID, parent=None, kafka_version=reference.VERSION, **settings
    ):
        self.kafka_version = kafka_version
        self.connect, self.users, self.kafka, self.joins = connect, users, kafka, joins
        self.folder, self.release, self.later = tempfile.mkdtemp(prefix="ottla-nodes-", dir=parent), release, later
        self.all = [Node(self, i, r) for i, r in enumerate(roles, 1)]
        self.voters = ",".join(f"{n.id}@{n.controller}" for n in self.all if "controller" in n.roles)
        for node in self.all:
            own = {k: v[node.id - 1] if isinstance(v, tuple) else v for k, v in settings.items()}
            node.format({k.replace("_", "."): v for k, v in own.items()}, cluster_id)

    def __enter__(self):
        for node in self.all:
            if node.id != self.later:
                node.start()
        self.complete()
        return self

    def __exit__(self, kind, *_):
        for node in self.all:
            if kind and node.process:
                with open(node.log, encoding="utf-8", errors="replace") as f:
                    print(f"node {node.id}:", *f.readlines()[-15:], sep="\n  ")
            if kind and node.alive() and node.is_broker and not node.ask("ApiVersions", 0):
                print(f"node {node.id} does not answer:", read_proc(f"{node.process.pid}/stat")[:40], native_stacks(node.process.pid), sep="\n")
            if node.alive():
                node.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    def quorum(self):
        """The keys that say who the controllers are."""
        if not self.joins:
            return {"controller.quorum.voters": self.voters}
        controllers = ",".join(n.controller for n in self.all if "controller" in n.roles)
        return {"controller.quorum.bootstrap.servers": controllers, "controller.quorum.auto.join.enable": "true"}

    def __getitem__(self, number):
        return self.all[number - 1]

    def complete(self, seconds=30):
        """Waits until each running broker knows exactly the running brokers."""

        def known():
            brokers = [n for n in self.all if n.is_broker and n.alive()]
            return all(n.brokers() == {b.id for b in brokers} for n in brokers)

        wait_for(known, "all brokers to know each other", seconds)

    def in_sync(self, node, topic, replicas):
        """Waits until all replicas of the topic are in sync, according to the node, and until the leaders know that
        they lead. Returns its partitions."""

        def all_are():
            partitions = node.partitions(topic)
            if not partitions or any(len(p["isrNodes"]) != replicas or p["leaderId"] < 0 for p in partitions):
                return None
            led = {}
            for p in partitions:
                led.setdefault(p["leaderId"], []).append(p["partitionIndex"])
            return all(self[leader].leads(topic, indexes) for leader, indexes in led.items()) and partitions

        return wait_for(all_are, f"{topic} to be in sync")

    def create(self, node, topic, partitions, replicas):
        asked = {"name": topic, "numPartitions": partitions, "replicationFactor": replicas}
        return node.ask("CreateTopics", 7, topics=[asked], timeoutMs=10000)["topics"][0]["errorCode"]


class NodeWithClock(Nodes):
    """`ottla server --test`, whose clock a case can advance."""

    def __init__(self, settings):
        super().__init__(BOTH)
        self.overrides = [word for key, value in settings.items() for word in ("--override", f"{key}={value}")]

    def __enter__(self):
        node = self[1]
        with open(node.log, "wb") as log:
            command = [ottla_binary(), "server", "--test", *self.overrides]
            node.process = bound.popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        node.port = int(json.loads(node.process.stdout.readline())["bootstrap"].rpartition(":")[2])
        return self

    def advance(self, ms):
        print("advance", ms, file=self[1].process.stdin, flush=True)
        equal(json.loads(self[1].process.stdout.readline()).get("error"), None, "the error of advance")
