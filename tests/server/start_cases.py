"""Starts without a configuration file: the first start, a start that was interrupted by a kill, and the records in
the metadata log after a crash and with several directories."""

import json
import os
import shutil
import signal
import subprocess
import tempfile

from lib import wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, check, equal, main, wait_for
from lib.dead_port import dead
from lib.records import batch

NOT_LEADER_OR_FOLLOWER = 6


class Node:
    """`ottla server` on directories that it makes itself."""

    def __init__(self, directories=1, metadata=None):
        self.folder, self.port, self.metadata = tempfile.mkdtemp(prefix="ottla-start-"), free_port(), metadata
        self.dirs = [os.path.join(self.folder, "new", str(i)) for i in range(directories)]
        self.process = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end(signal.SIGKILL)
        shutil.rmtree(self.folder)

    def start(self, stderr=None):
        settings = [f"listeners=PLAINTEXT://127.0.0.1:{self.port}", "log.dirs=" + ",".join(self.dirs)]
        if self.metadata:
            settings.append("metadata.log.dir=" + os.path.join(self.folder, self.metadata))
        command = [ottla_binary(), "server"] + [x for s in settings for x in ("--override", s)]
        with open(os.path.join(self.folder, "log"), "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=stderr or log)
        wait_for(self.answers, "an answer", 10, pause=0.0005)

    def answers(self):
        try:
            with self.connection() as c:
                return c.call("ApiVersions", 0)["apiKeys"]
        except (OSError, wire.Closed):
            return None

    def connection(self):
        return wire.Connection(f"127.0.0.1:{self.port}")

    def end(self, number=signal.SIGTERM):
        if self.process and self.process.poll() is None:
            self.process.send_signal(number)
            self.process.wait(30)
        return self.process.returncode if self.process else 0

    def create(self, name, partitions):
        with self.connection() as c:
            topic = {"name": name, "numPartitions": partitions, "replicationFactor": 1}
            equal(c.call("CreateTopics", 7, topics=[topic], timeoutMs=10000)["topics"][0]["errorCode"], 0, name)

    def produce(self, topic, records):
        with self.connection() as c:
            data = [{"name": topic, "partitionData": [{"index": 0, "records": records}]}]
            answer = c.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)
            return answer["responses"][0]["partitionResponses"][0]["errorCode"]

    def end_offset(self, topic):
        with self.connection() as c:
            partitions = [{"partitionIndex": 0, "currentLeaderEpoch": -1, "timestamp": -1}]
            topics = [{"name": topic, "partitions": partitions}]
            answer = c.call("ListOffsets", 5, replicaId=-1, isolationLevel=0, topics=topics)
            found = answer["topics"][0]["partitions"][0]
            return found["errorCode"], found["offset"]

    def topics(self):
        with self.connection() as c:
            return [t["name"] for t in c.call("Metadata", 9, topics=None)["topics"]]

    def cluster(self):
        with self.connection() as c:
            return c.call("Metadata", 9, topics=[])["clusterId"]

    def records(self, kind):
        """The records of one type in the metadata log."""
        log = os.path.join(self.dirs[0], "__cluster_metadata-0", "0" * 20 + ".log")
        command = [ottla_binary(), "log", "dump", "--json", log]
        out = subprocess.run(command, check=True, capture_output=True, text=True, timeout=30).stdout
        found = []
        for line in out.splitlines():
            payload = json.loads(line).get("payload") or {}
            if payload.get("type") == kind:
                found.append(payload["data"])
        return found


@case(seconds=60, needs=())
def a_first_start_may_be_killed():
    """A node is killed as soon as it answers, and may be formatted or not. Everything that it promised before
    the kill is still there."""
    for i in range(10):
        with Node(metadata="metadata" if i % 2 else None) as node:
            node.start()
            node.end(signal.SIGKILL)
            node.start()
            node.create("kept", 1)
            cluster = node.cluster()
            node.end(signal.SIGKILL)
            node.start()
            equal((node.cluster(), node.topics()), (cluster, ["kept"]), "after the second kill")
            equal(node.end(), 0, "the stop")


@case(seconds=60, needs=())
def a_directory_has_two_names():
    """metadata.log.dir is one of log.dirs under another name: it is opened only once."""
    with tempfile.TemporaryDirectory() as folder:
        with Broker("ottla", folder, {"metadata.log.dir": f"{folder}/./data/"}).start() as broker:
            broker.stop()
            broker.start()
            broker.stop()  # its log is complete then
            equal(broker.log_tail(1000).count("1 partitions, stopped cleanly"), 1, "directories that were opened")


@case(seconds=60, needs=())
def partitions_are_never_formatted_over():
    """If there are partitions, a missing meta.properties does not make it a first start."""
    with Node() as node:
        node.start()
        node.end()
        os.mkdir(os.path.join(node.dirs[0], "orders-0"))
        os.unlink(os.path.join(node.dirs[0], "meta.properties"))
        got = subprocess.run(
            [ottla_binary(), "server", "--override", "log.dirs=" + node.dirs[0], "--override",
             f"listeners=PLAINTEXT://127.0.0.1:{node.port}"],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=30, check=False,
        )  # fmt: skip
        equal(got.returncode, 1, "status")
        check("is not formatted" in got.stderr, got.stderr)
        check(os.path.isdir(os.path.join(node.dirs[0], "orders-0")), "the partition is left alone")


@case(seconds=60, needs=())
def after_a_power_cut_logs_are_read():
    """After a power cut a worker recovers each log. Meanwhile its clients are told to try again, and others
    are served. Nothing is lost. (Without .ottla-boot a kill counts as a power cut.)"""
    with Node() as node:
        node.start()
        node.create("large", 1)
        records = batch([b"x" * 900_000], now=1_700_000_000_000)
        for _ in range(60):
            equal(node.produce("large", records), 0, "produce")
        node.end(signal.SIGKILL)
        os.unlink(os.path.join(node.dirs[0], ".ottla-boot"))
        node.start()
        seen = set()

        def end_offset():
            code, offset = node.end_offset("large")
            seen.add(code)
            return offset if not code else None

        equal(wait_for(end_offset, "the log's end", 20, pause=0.001), 60, "the end after recovery")
        check(seen <= {0, NOT_LEADER_OR_FOLLOWER}, f"answers meanwhile: {seen}")
        equal(node.produce("large", records), 0, "produce")
        equal(node.end_offset("large"), (0, 61), "the end")
        equal(node.end(), 0, "the stop")


@case(seconds=60, needs=())
def the_metadata_log_says_where_and_how():
    """Each start registers the controller; several directories are reported; after a crash RECOVERING ends. A killed
    process has lost nothing, so there is no warning about elections that may lose records."""
    with Node(directories=2) as node:
        node.start()
        node.create("spread", 4)

        def placed():
            changes = [r for r in node.records("PARTITION_CHANGE_RECORD") if r.get("directories")]
            return changes if len(changes) == 4 else None

        directories = {tuple(r["directories"]) for r in wait_for(placed, "four directories", 10)}
        equal(len(directories), 2, "directories in use")

        def states():
            return [r.get("leaderRecoveryState") for r in node.records("PARTITION_CHANGE_RECORD")]

        node.end(signal.SIGKILL)
        node.start()
        equal(states().count(1), 0, "unclean elections after a kill")
        node.end(signal.SIGKILL)
        for directory in node.dirs:  # as after a power cut
            os.unlink(os.path.join(directory, ".ottla-boot"))
        node.start()
        wait_for(lambda: states().count(1) == 4 and states().count(0) == 4, "RECOVERED after RECOVERING", 10)
        equal(len(node.records("REGISTER_CONTROLLER_RECORD")), 3, "registrations of the controller")
        with open(os.path.join(node.folder, "log"), encoding="utf-8") as f:
            check("unclean election" not in f.read(), "a warning, though there is one replica")
        equal(node.end(), 0, "the stop")


@case(seconds=60, needs=())
def a_log_that_nobody_reads_stops_nothing():
    """stderr is a pipe that is full from the beginning. The node still starts, serves and stops."""
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    try:
        while os.write(writer, b"x" * 4096):
            pass
    except BlockingIOError:
        os.set_blocking(writer, True)
    with Node() as node:
        node.start(stderr=writer)
        node.create("orders", 1)
        equal(node.produce("orders", batch([b"x"], now=1_700_000_000_000)), 0, "produce")
        equal(node.end(), 0, "the stop")
    os.close(reader)
    os.close(writer)


def server(*args, stdin=None, folder=None):
    """Runs an `ottla server` that must not start; returns its error."""
    got = subprocess.run([ottla_binary(), "server", *args], input=stdin, capture_output=True, text=True, timeout=30, cwd=folder, check=False)
    equal(got.returncode, 1, f"status; it said {got.stderr}")
    return got.stderr


def settings(folder, port, **more):
    keys = {"process.roles": "broker,controller", "node.id": 1, "controller.listener.names": "CONTROLLER", "log.dirs": f"{folder}/my data",
            "listeners": f"PLAINTEXT://localhost:{port},CONTROLLER://localhost:{free_port()}",
            "controller.quorum.bootstrap.servers": dead().address, **more}
    return "".join(f"{key}={value}\n" for key, value in keys.items())


@case(seconds=60, needs=())
def the_command_that_formats_is_said():
    """A configuration from a pipe; an unformatted directory, for which the node's advice must work. When the
    terminal is closed (SIGHUP), the node stops cleanly."""
    with tempfile.TemporaryDirectory() as folder:
        port = free_port()
        with open(f"{folder}/server.properties", "w", encoding="ascii") as f:
            f.write(settings(folder, port))
        check("/dev/stdin -t" in server("/dev/stdin", stdin=settings(folder, port)), "from standard input")
        said = server("server.properties", "--override", "broker.rack=it's me", folder=folder)
        command = said[said.index("`") + 1:said.rindex("`")].replace("ottla storage", f"{ottla_binary()} storage")
        subprocess.run(["bash", "-c", command], cwd=folder, check=True, capture_output=True, timeout=30)
        process = subprocess.Popen([ottla_binary(), "server", "server.properties"], cwd=folder, stderr=subprocess.PIPE, text=True)
        said = iter(process.stderr.readline, "")
        check(any("Kafka Server started" in line for line in said), "it starts")
        with wire.Connection(f"127.0.0.1:{port}") as c:
            equal(c.call("Metadata", 9, topics=[])["brokers"][0]["host"], "localhost", "where it is")
        process.send_signal(signal.SIGHUP)
        check("stopped" in process.stderr.read(), "the end")
        equal(process.wait(30), 0, "status")


@case(seconds=60, needs=())
def nohup_is_meant():
    """If SIGHUP is ignored, as with nohup, the node continues."""
    with tempfile.TemporaryDirectory() as folder:
        listeners = f"listeners=PLAINTEXT://127.0.0.1:{free_port()}"
        command = ["nohup", ottla_binary(), "server", "--override", f"log.dirs={folder}", "--override", listeners]
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        check(any("Kafka Server started" in line for line in iter(process.stderr.readline, "")), "it starts")
        process.send_signal(signal.SIGHUP)
        process.send_signal(signal.SIGTERM)
        check("stopping (Terminated)" in process.stderr.read(), "the end")
        equal(process.wait(30), 0, "status")


@case(needs=())
def the_first_group_finds_its_coordinator():
    """At once, though its topic has to be made for it: a client would ask again only after a second. The
    broker waits half a second for the topic, and a busy disk can take longer, so the data is in memory."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder, Broker("ottla", folder) as broker:
        broker.start()
        with wire.Connection(broker.bootstrap) as c:
            for kind in (0, 1):
                answer = c.call("FindCoordinator", 4, keyType=kind, coordinatorKeys=["x"])
                equal(answer["coordinators"][0]["errorCode"], 0, f"coordinator of kind {kind}")
                listed = c.call("ListTransactions", 0) if kind else c.call("ListGroups", 0)
                equal(listed["errorCode"], 0, f"coordinator of kind {kind}, right after it was named")


if __name__ == "__main__":
    main()
