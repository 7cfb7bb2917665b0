"""Dynamic quorums (KIP-853) with controllers of both kinds: how they begin, and how nodes join, are added and
are removed, with any leader."""

import base64
import json
import os
import shutil

from lib import bound, tools, wire
from lib.broker import Broker, reference
from lib.case import Failure, case, check, equal, main, run, wait_for

DIRECTORIES = {i: f"QAAAAAAAQACAAAAAAAAAA{'AQgw'[i]}" for i in (1, 2, 3)}
TIMEOUT = 60  # seconds: JVMs are among them


class Quorum:
    """Nodes 1, 2, …, broker and controller each, of these kinds. how(quorum, node): the words with which each is formatted, by its own kind's
    tool. settings: more of server.properties; voters: controller.quorum.voters, not bootstrap servers."""

    def __init__(self, *kinds, how, voters=False, **settings):
        self.nodes = {i: Broker(kind) for i, kind in enumerate(kinds, 1)}
        at = {i: f"127.0.0.1:{n.controller_port}" for i, n in self.nodes.items()}
        key = "voters" if voters else "bootstrap.servers"
        value = ",".join(f"{i}@{a}" if voters else a for i, a in at.items())
        for i, node in self.nodes.items():
            more = {"node.id": i, f"controller.quorum.{key}": value, "controller.quorum.fetch.timeout.ms": 4000}
            more.update({k.replace("_", "."): v for k, v in settings.items()})
            values = reference.properties(node.folder, node.port, node.controller_port, more)
            if not voters:
                del values["controller.quorum.voters"]
            values["advertised.listeners"] = values["listeners"]
            reference.write_properties(node.folder, values)
            node.format(None, *how(self, i))

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        for i, node in self.nodes.items():
            if kind:
                print(f"node {i} ({node.kind}):", node.log_tail(12), sep="\n")
            node.close()

    def start(self, *ids):
        """Starts the nodes. JVMs last, because starting one waits until it answers, and it answers only when
        there is a quorum."""
        for i in sorted(ids or self.nodes, key=lambda i: self.nodes[i].kind == "kafka"):
            node = self.nodes[i]
            if node.kind == "ottla":
                node.start_ottla()
            else:
                node.process = reference.start(node.folder, node.port, popen=bound.popen)

    def stop(self, i):
        check(self.nodes[i].stop(), f"node {i} did not stop by itself")

    def lose_disk(self, i):
        """The node comes back with an empty disk, as another replica, and replaces its old self among the
        voters."""
        node, before = self.nodes[i], self.directory(i)
        node.kill()
        shutil.rmtree(node.data)
        node.format(None, "--no-initial-controllers")
        self.start(i)
        wait_for(lambda: self.voters() == set(self.nodes) and self.directory(i) != before, f"node {i} to join again", TIMEOUT, 0.3)

    def ottla(self, *words, status=0):
        servers = ",".join(n.bootstrap for n in self.nodes.values() if n.alive())
        return run([os.environ["OTTLA"], *map(str, words)], env={"OTTLA_BOOTSTRAP": servers}, status=status)

    def roles(self):
        """{node: leader, voter or observer}, of those that fetch; nothing while the quorum does not answer. A lost disk is an observer for
        minutes: voters, who are named first, count."""
        return {n["node"]: n["role"] for n in reversed(self.described())}

    def described(self):
        try:
            return json.loads(self.ottla("cluster", "quorum", "--json"))["nodes"]
        except Failure:
            return []

    def directory(self, i):
        return next((n["directory"] for n in self.described() if n["node"] == i), None)

    def voters(self):
        return {i for i, role in self.roles().items() if role != "observer"}

    def leader(self):
        return next((i for i, role in self.roles().items() if role == "leader"), None)

    def wait_voters(self, *ids):
        wait_for(lambda: self.voters() == set(ids), f"the voters to be {ids}", TIMEOUT, 0.3)

    def add(self, i):
        """Waits until the node has caught up with the quorum."""
        wait_for(lambda: i in self.roles(), f"node {i} to follow", TIMEOUT, 0.3)
        self.ottla("cluster", "add-voter", i, f"127.0.0.1:{self.nodes[i].controller_port}")

    def ask(self, at, name, i, **fields):
        """Sends AddRaftVoter or RemoveRaftVoter to this node, once."""
        directory = base64.urlsafe_b64decode(self.directory(i) + "==").hex()
        with wire.Connection(self.nodes[at].bootstrap, seconds=TIMEOUT) as client:
            answer = client.call(name, 0, clusterId=None, voterId=i, voterDirectoryId=directory, **fields)
        equal(answer["errorCode"], 0, f"{name} by {self.nodes[at].kind}: {answer['errorMessage']}")

    def reference_tool(self, i, *words):
        """Runs kafka-metadata-quorum with the address and the configuration of node i."""
        tools.tool("metadata-quorum", "--bootstrap-server", self.nodes[i].bootstrap, "--command-config", self.nodes[i].properties, *words)

    def make_lead(self, i):
        """Of the two other voters, one misses a change, and the other is stopped. So only node i can be
        elected."""
        late, other = (n for n in self.nodes if n != i)
        self.nodes[late].kill()
        self.changes(f"before-{i}-leads")
        self.stop(other)
        self.start(late)
        wait_for(lambda: self.leader() == i, f"node {i} to lead", TIMEOUT, 0.3)
        self.start(other)
        self.wait_voters(*self.nodes)

    def upgraded(self):
        try:
            return [self.ottla("feature", "upgrade", "kraft.version=1")]
        except Failure:
            return None

    def changes(self, topic):
        """The active controller accepts a change, and all brokers learn of it."""
        self.ottla("topic", "create", topic, "-p", 1, "-r", 1)
        for node in self.nodes.values():
            if node.alive():
                at = ["-b", node.bootstrap]
                wait_for(lambda at=at: topic in self.ottla("topic", "list", *at, status=None).split(), f"{topic} at {node.kind}", TIMEOUT, 0.3)


def joins_one(_, i):
    return ["--standalone"] if i == 1 else ["--no-initial-controllers"]


def join_by_themselves(*kinds):
    """A node of each kind leads in turn, while the other one loses its disk."""
    with Quorum(*kinds, how=joins_one, controller_quorum_auto_join_enable="true") as quorum:
        quorum.start()
        quorum.wait_voters(1, 2, 3)
        for i, other in ((1, 2), (2, 1)):
            quorum.make_lead(i)
            quorum.lose_disk(other)
            equal(quorum.leader(), i, "who leads")
            quorum.changes(f"by-{i}")


@case(seconds=400, needs=["java"])
def a_kafka_controller_joins_ottlas():
    join_by_themselves("ottla", "kafka", "ottla")


@case(seconds=400, needs=["java"])
def ottlas_join_a_kafka_controller():
    join_by_themselves("kafka", "ottla", "ottla")


@case(seconds=400, needs=["java"])
def voters_are_added_and_removed():
    """The operator adds and removes voters, with leaders of both kinds. Even the leader is removed, and
    continues as an observer."""
    with Quorum("ottla", "kafka", "ottla", how=joins_one) as quorum:
        quorum.start()
        quorum.add(2)
        quorum.ottla("cluster", "remove-voter", 1)
        quorum.wait_voters(2)
        quorum.changes("by-kafka")
        quorum.add(1)
        quorum.add(3)
        # Kafka's broker still thinks that node 1 is the active controller
        quorum.ask(2, "RemoveRaftVoter", 1)
        quorum.wait_voters(2, 3)
        quorum.add(1)
        three = quorum.directory(3)
        quorum.reference_tool(3, "remove-controller", "--controller-id", 3, "--controller-directory-id", three)
        quorum.wait_voters(1, 2)
        wait_for(lambda: quorum.directory(3) == three, "node 3 to follow", TIMEOUT, 0.3)
        quorum.reference_tool(3, "add-controller")
        equal(quorum.leader(), 2, "who leads")
        quorum.ottla("cluster", "remove-voter", 2)
        quorum.wait_voters(1, 3)
        quorum.changes("by-ottla")
        for i in quorum.nodes:
            quorum.stop(i)
            quorum.start(i)
        quorum.wait_voters(1, 3)
        quorum.add(2)
        quorum.changes("at-last")


def initial(quorum, _):
    voters = (f"{i}@127.0.0.1:{n.controller_port}:{DIRECTORIES[i]}" for i, n in quorum.nodes.items())
    return ["--initial-controllers", ",".join(voters)]


@case(seconds=400, needs=["java"])
def a_quorum_of_both_begins():
    """--initial-controllers: each node is formatted by its own tool. The quorum survives the loss of any of
    them."""
    with Quorum("ottla", "kafka", "ottla", how=initial) as quorum:
        quorum.start()
        quorum.wait_voters(1, 2, 3)
        equal({i: quorum.directory(i) for i in quorum.nodes}, DIRECTORIES, "the voters' directories")
        for i in quorum.nodes:
            quorum.nodes[i].kill()
            quorum.changes(f"without-{i}")
            quorum.start(i)


@case(seconds=600, needs=["java"])
def configured_voters_are_set_free():
    """A quorum of both kinds is upgraded from kraft.version 0 to 1, with a leader of each kind."""
    for kinds in (("ottla", "kafka", "ottla"), ("kafka", "ottla", "ottla")):
        with Quorum(*kinds, how=lambda *_: [], voters=True) as quorum:
            quorum.start()
            quorum.make_lead(1)
            wait_for(lambda q=quorum: q.upgraded(), "all voters to have told their directories", TIMEOUT, 0.5)
            equal(quorum.leader(), 1, "who leads")
            quorum.ottla("cluster", "remove-voter", 3)
            quorum.wait_voters(1, 2)
            quorum.add(3)
            quorum.changes("free")


if __name__ == "__main__":
    main()
