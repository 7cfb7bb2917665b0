"""Nodes of a cluster, each on a host of its own (net.py): ottla or Apache Kafka, as broker, controller or both, all with the
same server.properties; and the faults that can happen to them.

A node's data lies on a small file system of its own, in memory: which can be filled, and is never slow. After kill -9 the
kernel still has all that was written, as it has with a disk.

"""

import errno
import fcntl
import os
import shutil
import signal
import struct
import subprocess
import tempfile

import released
from lib import bound, wire
from lib.broker import ottla_binary, reference
from lib.case import freeze, wait_for
from net import call
from security import Security

FIRST_HOST = 10  # node 1 is 10.99.0.11
CLIENT_PORT, CONTROLLER_PORT = 9092, 9093
DISK = "256m"
SHUT_DOWN, NOW = 0x8004587D, struct.pack("I", 2)  # ioctl of ext4: from now on all that is asked of it fails with EIO
HEAP = "256m"
BOTH = "broker,controller"
# What a few minutes of trouble need: quick time-outs, small segments, and internal topics as a real cluster has them
SETTINGS = {
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "num.partitions": 3,
    "offsets.topic.num.partitions": 3,
    "offsets.topic.replication.factor": 3,
    "transaction.state.log.num.partitions": 3,
    "transaction.state.log.replication.factor": 3,
    "transaction.state.log.min.isr": 2,
    "share.coordinator.state.topic.num.partitions": 3,
    "share.coordinator.state.topic.replication.factor": 3,
    "share.coordinator.state.topic.min.isr": 2,
    "offsets.topic.segment.bytes": 1 << 20,
    "transaction.state.log.segment.bytes": 1 << 20,
    "log.segment.bytes": 1 << 20,
    "log.retention.ms": -1,
    "log.flush.offset.checkpoint.interval.ms": 5000,
    "log.cleaner.dedupe.buffer.size": 8 << 20,
    "log.cleaner.threads": 1,
    "replica.lag.time.max.ms": 4000,
    "replica.socket.timeout.ms": 5000,
    "broker.session.timeout.ms": 4000,
    "broker.heartbeat.interval.ms": 500,
    "controller.quorum.fetch.timeout.ms": 2000,
    "controller.quorum.election.timeout.ms": 1000,
    "controller.quorum.request.timeout.ms": 2000,
    "leader.imbalance.check.interval.seconds": 10,
    "group.initial.rebalance.delay.ms": 0,
    "group.consumer.min.session.timeout.ms": 3000,
    "group.consumer.session.timeout.ms": 6000,
    "group.consumer.min.heartbeat.interval.ms": 500,
    "group.consumer.heartbeat.interval.ms": 1000,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
    "num.network.threads": 2,
    "num.io.threads": 4,
    "background.threads": 2,
}


class Node:
    """disks: how many log directories it has, each on a file system of its own; `data` is the first, with the metadata log.
    kind: "ottla", "kafka", or the commit of a released ottla. process: None when it was ended by us."""

    def __init__(self, cluster, number, kind, roles, disks=1):
        self.cluster, self.id, self.kind, self.roles = cluster, number, kind, roles
        self.host = cluster.net.add(f"node-{number}", FIRST_HOST + number)
        self.folder = os.path.join(cluster.folder, str(number))
        self.disks = [os.path.join(self.folder, name) for name in ("data", *(f"data{i}" for i in range(2, disks + 1)))]
        self.data = self.disks[0]
        self.log = os.path.join(self.folder, "server.log")
        self.process, self.paused, self.full = None, False, None  # full: which of its disks takes nothing
        for disk in self.disks:
            os.makedirs(disk)
            self.mount(disk)

    def __str__(self):
        return f"node {self.id} ({self.kind}, {self.roles})"

    @property
    def is_broker(self):
        return "broker" in self.roles

    @property
    def is_controller(self):
        return "controller" in self.roles

    @property
    def port(self):
        return CLIENT_PORT if self.is_broker else CONTROLLER_PORT

    @property
    def bootstrap(self):
        return f"{self.host.address}:{self.port}"

    def properties(self):
        address = self.host.address
        listeners = {}
        if self.is_broker:
            listeners["PLAINTEXT"] = f"PLAINTEXT://{address}:{CLIENT_PORT}"
        if self.is_controller:
            listeners["CONTROLLER"] = f"CONTROLLER://{address}:{CONTROLLER_PORT}"
        return {
            "process.roles": self.roles,
            "node.id": self.id,
            "controller.quorum.voters": self.cluster.voters,
            "listeners": ",".join(listeners.values()),
            "advertised.listeners": listeners["PLAINTEXT"] if self.cluster.is_kafka_3 else ",".join(listeners.values()),
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "log.dirs": ",".join(self.disks),
            **{key: value for key, value in SETTINGS.items() if not (self.cluster.is_kafka_3 and key.startswith("share."))},
            **self.cluster.extra,
        }

    def mount(self, disk):
        """In memory; one that may be lost in ext4 where the machine allows it, as that can be made to fail."""
        if disk == self.data or not self.mount_ext4(disk):
            call("mount", "-t", "tmpfs", "-o", f"size={DISK}", "none", disk)

    @staticmethod
    def mount_ext4(disk):
        """In a file that no write waits for. False: it cannot be had. Apache Kafka does not start where there is a lost+found."""
        image = f"{disk}.image"
        try:
            call("mkfs.ext4", "-q", image, DISK)
            call("mount", "-o", "loop,nobarrier", image, disk)
            os.rmdir(os.path.join(disk, "lost+found"))
        except (RuntimeError, OSError):
            return False
        finally:
            if os.path.exists(image):
                os.remove(image)
        return True

    def ottla(self):
        return released.program(self.kind) if self.kind in released.COMMITS else ottla_binary()

    def format(self):
        """Formats the disks that need it, with ottla: the reference accepts its directories, and no JVM must start. A cluster
        of a chosen release is formatted by that release, so that it has the files and feature levels of a real one."""
        path = reference.write_properties(self.folder, self.properties())
        if self.cluster.release:
            reference.format_storage(self.folder, version=self.cluster.release)
            return

        users = self.cluster.security.format_words if self.cluster.security else []
        call(self.ottla(), "storage", "format", "-c", path, "-t", reference.CLUSTER_ID, "--no-initial-controllers", "--ignore-formatted", *users)

    def command(self):
        path = os.path.join(self.folder, "server.properties")
        if self.kind != "kafka":
            return [self.ottla(), "server", path]
        version = self.cluster.release or reference.VERSION
        return reference.java("kafka.Kafka", path, heap=HEAP, options=reference.quick("G1", version), version=version)

    def start(self):
        """Starts it without waiting."""
        with open(self.log, "ab") as log:
            self.process = bound.popen(
                self.host.inside(*self.command()), stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )

    def alive(self):
        process = self.process  # another thread may end it meanwhile
        return process is not None and process.poll() is None

    def check_alive(self):
        """It may not have ended by itself, unless it has lost the disk with its metadata."""
        if self.process and not self.alive() and self.full != self.data:
            raise RuntimeError(f"{self} has ended by itself with status {self.process.returncode}:\n{self.log_tail()}")

    def answers(self):
        try:
            with self.cluster.connect(self.bootstrap, seconds=2) as connection:
                return not connection.call("ApiVersions", 0)["errorCode"]
        except (OSError, wire.Closed):
            return False

    def signal(self, number):
        if self.alive():
            self.process.send_signal(number)

    def kill(self):
        if self.alive():
            self.process.kill()
            self.process.wait()
            self.process = None
        self.paused = False

    def pause(self):
        if self.alive():
            freeze(self.process)
        self.paused = True

    def go_on(self):
        self.signal(signal.SIGCONT)
        self.paused = False

    def stop(self, seconds=60):
        """A clean stop. False: it did not end by itself, or badly. A JVM ends by SIGTERM with status 143.

        Apache Kafka's has to be up first: a controller that is told to end while it starts dies of a NullPointerException."""
        if not self.process:
            return True
        if self.kind == "kafka":
            wait_for(lambda: self.answers() or not self.alive(), f"{self} to be up before it is stopped", seconds, 0.1)
        process, self.process = self.process, None
        return reference.stop(process, seconds) and process.returncode in ((0, 143) if self.kind == "kafka" else (0,))

    def fill(self, disk):
        """Fills one of its disks completely."""
        self.full = disk
        with open(os.path.join(disk, "ballast"), "wb", buffering=0) as f:
            for size in (1 << 20, 1 << 12):
                try:
                    while f.write(bytes(size)) == size:
                        pass
                except OSError as e:
                    if e.errno != errno.ENOSPC:
                        raise

    def make_room(self):
        try:
            os.remove(os.path.join(self.full, "ballast"))
        except FileNotFoundError:
            pass
        self.full = None

    def lose(self, disk):
        """Makes all reads and writes of a disk fail; if that is impossible, fills it."""
        self.full = disk
        folder = os.open(disk, os.O_RDONLY)
        try:
            fcntl.ioctl(folder, SHUT_DOWN, NOW)
        except OSError:
            self.fill(disk)
        finally:
            os.close(folder)

    def replace(self, disk):
        """Replaces a disk by an empty one, while the node is down."""
        call("umount", disk)
        self.mount(disk)
        self.full = None
        self.format()

    def replicas(self):
        """The (topic, partition)s on each disk, or None for a disk that has failed; None if the node does not
        answer."""
        answer = self.cluster.ask("DescribeLogDirs", 1, [self], topics=None)
        return answer and {
            d["logDir"]: None if d["errorCode"] else {(t["name"], p["partitionIndex"]) for t in d["topics"] for p in t["partitions"]}
            for d in answer["results"]
        }

    def log_tail(self, lines=20):
        try:
            with open(self.log, encoding="utf-8", errors="replace") as f:
                return "".join(f.readlines()[-lines:])
        except FileNotFoundError:
            return ""


class Cluster:
    """nodes: kind, roles and, where it is not one, number of disks of each; they are numbered from 1 on. extra: more of server.properties.
    release: of Apache Kafka, if it is chosen."""

    def __init__(self, net, nodes, extra=None, secured=False, release=None):
        self.net, self.extra, self.release = net, extra or {}, release
        self.is_kafka_3 = bool(release) and release.startswith("3.")
        self.folder = tempfile.mkdtemp(prefix="ottla-cluster-")
        self.voters = ",".join(
            f"{i}@10.99.0.{FIRST_HOST + i}:{CONTROLLER_PORT}" for i, (_, roles, *_) in enumerate(nodes, 1) if "controller" in roles
        )
        self.nodes = [Node(self, i, *about) for i, about in enumerate(nodes, 1)]
        self.brokers = [n for n in self.nodes if n.is_broker]
        self.controllers = [n for n in self.nodes if n.is_controller]

        self.security = Security(self.folder, [n.host.address for n in self.nodes]) if secured else None
        self.connect = self.security.connect if secured else wire.Connection
        if secured:
            self.extra = self.extra | self.security.settings

    @property
    def bootstrap(self):
        return ",".join(n.bootstrap for n in self.brokers)

    def start(self, seconds=180):
        for node in self.nodes:
            node.format()
            node.start()
        wait_for(self.complete, "all brokers in the metadata of all brokers", seconds, 0.3)
        if self.security:
            self.security.grant_rights(self)

    def ask(self, name, version, among=None, **fields):
        """The response of the first broker that has one, or None."""
        for node in among or self.brokers:
            if not node.alive() or node.paused:
                continue
            try:
                with self.connect(node.bootstrap, seconds=5) as connection:
                    return connection.call(name, version, **fields)
            except (OSError, wire.Closed):
                continue
        return None

    def complete(self):
        """Does each broker know all brokers?"""
        self.check_alive()
        wanted = {n.id for n in self.brokers}
        answers = (self.ask("Metadata", 9, [n], topics=[], allowAutoTopicCreation=False) for n in self.brokers)
        return all(a and {b["nodeId"] for b in a["brokers"]} == wanted for a in answers)

    def check_alive(self):
        for node in self.nodes:
            node.check_alive()

    def active_controller(self):
        """The leader of the quorum, if any node knows it; otherwise None."""
        topics = [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]
        answer = self.ask("DescribeQuorum", 1, topics=topics)
        if not answer or answer["errorCode"] or answer["topics"][0]["partitions"][0]["errorCode"]:
            return None
        leader = answer["topics"][0]["partitions"][0]["leaderId"]
        return next((n for n in self.nodes if n.id == leader), None)

    def partitions(self, among=None):
        """(topic, metadata of a partition) for all partitions; None if no node answers."""
        answer = self.ask("Metadata", 9, among, topics=None, allowAutoTopicCreation=False)
        return answer and [(t["name"], p) for t in answer["topics"] for p in t["partitions"]]

    def has_all_replicas(self):
        """As in_sync, by the word of every broker: one alone may not have heard yet that a replica has fallen behind."""
        self.check_alive()
        return self.complete() and all(self.out_of_sync([node]) == [] for node in self.brokers)

    def out_of_sync(self, among=None):
        """A text that lists partitions without a leader or with a replica that is not in sync; None if no
        node answers."""
        found = self.partitions(among)
        return found and [
            f"{topic}-{p['partitionIndex']} (leader {p['leaderId']}, in sync {p['isrNodes']} of {p['replicaNodes']})"
            for topic, p in found
            if p["leaderId"] < 0 or set(p["isrNodes"]) != set(p["replicaNodes"])
        ]

    def in_sync(self):
        return self.out_of_sync() == []

    def goes_on_without(self, node, disk):
        """The node has taken this disk offline and no other, its replicas on the others are in sync, and
        every partition has a leader."""
        self.check_alive()
        there, found = node.replicas(), self.partitions()
        if not there or not found or there.pop(disk) is not None or None in there.values():
            return False
        kept = set().union(*there.values())
        return all(p["leaderId"] >= 0 and (node.id in p["isrNodes"]) == ((topic, p["partitionIndex"]) in kept) for topic, p in found)

    def create(self, topic, partitions, **configs):
        values = [{"name": k.replace("_", "."), "value": str(v)} for k, v in configs.items()]
        wanted = {"name": topic, "numPartitions": partitions, "replicationFactor": 3, "configs": values}

        def made():
            answer = self.ask("CreateTopics", 5, topics=[wanted], timeoutMs=10000)
            return answer and answer["topics"][0]["errorCode"] in (0, 36)  # or it exists

        wait_for(made, f"the creation of {topic}", 30, 0.5)

    def heal(self):
        """Restarts every node, and removes all faults."""
        self.net.heal()
        for node in self.nodes:
            if node.full:
                node.make_room()
                node.kill()  # it may have given its disk up
            if node.paused:
                node.go_on()
            if not node.alive():
                node.start()

    def stop(self):
        """One after the other, cleanly, brokers before controllers. What went wrong. The reference waits minutes for a
        controller when most of them are gone; it is killed then. The active controller is the last: if it resigned, it
        could keep an uncommitted record that the others do not have, and their logs would differ."""
        wrong, majority, active = [], len(self.controllers) // 2 + 1, self.active_controller()
        for node in sorted(self.nodes, key=lambda n: (n.is_controller, n is active)):
            if node.kind == "kafka" and node.is_broker and sum(n.alive() for n in self.controllers) <= majority:
                node.kill()
            elif not node.stop():
                wrong.append(f"{node} did not stop cleanly")
        return wrong

    def close(self, keep=None):
        for node in self.nodes:
            node.kill()
        if keep:
            shutil.copytree(self.folder, keep, dirs_exist_ok=True)
        for node in self.nodes:
            for disk in node.disks:
                subprocess.run(["umount", "-l", disk], check=False)
        shutil.rmtree(self.folder, ignore_errors=True)


