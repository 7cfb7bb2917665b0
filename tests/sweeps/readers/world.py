"""One case's clusters, its web process, and the records that it has written."""

import contextlib
import pathlib
import time

from lib import pgwire, records, wire
from lib.broker import ottla_binary
from lib.connect import Connect
from lib.web import NodeWeb
from sweeps.copies.sites import Operator, happens, port_of, tiering_settings, wait_for
from sweeps.readers.cluster import Node, Process

EVENTS, TIERED = "events", "tiered"  # the same records go to both
SMALL_SEGMENTS = {"internal.segment.bytes": 1024}
TOPICS = {EVENTS: SMALL_SEGMENTS, TIERED: {**SMALL_SEGMENTS, "remote.storage.enable": "true", "local.retention.bytes": 1}}
BATCH = 5  # records


def value_of(name):
    return b'{"id":"%s"}' % name.encode()


class World:
    """home: the node that clients are given. acknowledged: {topic: {offset: value}} of what the log must have.
    program: the one that processes are started with."""

    def __init__(self, trial, stack, postgres_port, program):
        self.trial, self.dice, self.stack, self.postgres_port, self.program = trial, trial.dice, stack, postgres_port, program
        self.folder, self.processes, self.operator = pathlib.Path(trial.folder).resolve(), [], Operator(trial)
        self.files, self.store = self.folder / "files", self.folder / "store"
        self.files.mkdir()

        tiering = tiering_settings(self.store / "tier")
        self.controller, self.keeper, self.first, self.second = (Node(self, name, tiering) for name in ("controller", "keeper", "first", "second"))
        self.standby, self.web, self.api = Node(self, "standby"), Process(self, "web"), None
        stack.callback(self.web.stop)  # a clean stop waits for its children, whose ports the next case needs
        self.home, self.acknowledged, self.count = self.keeper, {}, 0
        self.timestamp = int(time.time() * 1000) - 60_000 if self.dice.chance("constant-time", 8) else None

    def ottla(self, *words, at=None):
        return self.operator.must(*words, "-b", (at or self.home).address, is_quiet=True).out

    # ---- processes ----

    def start(self):
        """The keeper is the only broker until the readers have created their topics."""
        for node in self.controller, self.keeper, self.standby:
            node.start()
        self.create(EVENTS, [self.keeper])
        self.start_web()

    def start_web(self):
        settings = {"ottla.connect.allowed.paths": self.files, "ottla.sql.threads": 1, "ottla.sql.spill.dir": self.folder}
        self.web.spawn("web", "-b", self.home.address, "--listen", f"HTTP://127.0.0.1:{port_of('web')}",
                       "--sql", f"PLAINTEXT://127.0.0.1:{port_of('sql')}", *(f"-X{key}={value}" for key, value in settings.items()))  # fmt: skip
        self.api = Connect(NodeWeb(f"http://127.0.0.1:{port_of('web')}"), self.home.address)

    def stop_cluster(self):
        """Returns the nodes that ran, in the order in which to start them. The first broker is the last replica in sync."""
        running = [node for node in (self.controller, self.keeper, self.first, self.second) if node.process]
        for node in reversed(running):
            node.stop()
        return running

    def upgrade(self):
        self.program = ottla_binary()
        for node in [*self.stop_cluster(), *([self.standby] if self.standby.process else [])]:
            node.stop()
            node.start()

    def sql(self, statement):
        def connect():
            with contextlib.suppress(ConnectionError):
                return pgwire.Connection(port_of("sql"))

        with wait_for(connect, "SQL's listener") as connection:
            return connection.rows(statement)

    # ---- topics ----

    def create(self, topic, replicas):
        self.home.create(topic, TOPICS[topic], replicas)
        self.acknowledged[topic] = {}

    def leader(self, topic):
        nodes = [self.standby] if self.home is self.standby else [self.keeper, self.first, self.second]

        def running_leader():
            number = (self.home.partition(topic) or {}).get("leaderId")
            return next((node for node in nodes if node.id == number and node.process), None)

        return wait_for(running_leader, f"a leader of {topic}")

    def wait_in_sync(self, *replicas):
        for topic in self.acknowledged:
            wait_for(lambda t=topic: sorted(self.home.partition(t)["isrNodes"]) == sorted(node.id for node in replicas), f"the ISR of {topic}")

    def move(self, *replicas):
        """The first one leads afterwards."""
        asked = [{"name": topic, "partitions": [{"partitionIndex": 0, "replicas": [node.id for node in replicas]}]} for topic in self.acknowledged]
        self.home.insist("AlterPartitionReassignments", 0, topics=asked, timeoutMs=30000)
        self.wait_in_sync(*replicas)

        def leads():
            self.home.ask("ElectLeaders", 2, topicPartitions=[{"topic": topic, "partitions": [0]} for topic in self.acknowledged], timeoutMs=30000)
            return all(self.leader(topic) is replicas[0] for topic in self.acknowledged)

        wait_for(leads, f"{replicas[0].name} to lead")

    def unmount_store(self):
        self.store.rename(self.store.with_name("unmounted"))
        self.store.touch()

    def mount_store(self):
        if self.store.is_file():
            self.store.unlink()
            self.store.with_name("unmounted").rename(self.store)

    def await_tiered_leader(self):
        """A leader that knows of a loss waits for the store. Any other serves after a few seconds."""
        asked = [{"name": TIERED, "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]
        if not happens(lambda: wire.errors_in(self.leader(TIERED).ask("ListOffsets", 5, replicaId=-1, topics=asked)) == {0}, 7):
            self.mount_store()

    # ---- records ----

    def new_names(self, kind, count):
        self.count += count
        return [f"{kind}-{number:04}" for number in range(self.count - count, self.count)]

    def write(self, names, keys=None, topics=None):
        """A record's key is its name, unless `keys` has others. It goes to all topics, unless `topics` names some."""
        for topic in topics or self.acknowledged:
            acknowledged = self.acknowledged[topic]
            if topic == TIERED:
                self.await_tiered_leader()
            leader = self.leader(topic)
            for at in range(0, len(names), BATCH):
                part = [(key.encode(), value_of(name), ()) for key, name in zip((keys or names)[at:], names[at : at + BATCH])]
                data = [{"name": topic, "partitionData": [{"index": 0, "records": records.batch(part, now=self.timestamp)}]}]
                answer = leader.insist("Produce", 9, acks=-1, timeoutMs=30000, topicData=data)
                acknowledged.update(enumerate((value for _, value, _ in part), answer["responses"][0]["partitionResponses"][0]["baseOffset"]))
        self.trial.step(f"written: {names[0]} and {len(names) - 1} more, up to offset {self.end()}")

    def delete_before(self, topic, offset):
        asked = [{"name": topic, "partitions": [{"partitionIndex": 0, "offset": offset}]}]
        self.leader(topic).insist("DeleteRecords", 2, topics=asked, timeoutMs=30000)
        self.acknowledged[topic] = {at: value for at, value in self.acknowledged[topic].items() if at >= offset}

    def local_start(self):
        """The records of the tiered topic before this offset are only in the store."""
        return self.leader(TIERED).offsets([(TIERED, 0)], -4)[TIERED, 0]

    def end(self):
        return max(self.acknowledged[EVENTS], default=-1) + 1

    def forget_from(self, offset):
        for topic, acknowledged in self.acknowledged.items():
            self.acknowledged[topic] = {at: value for at, value in acknowledged.items() if at < offset}
