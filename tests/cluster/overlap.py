"""Faults that overlap: of processes, of the network, and what an operator does meanwhile.

A seed gives a series of episodes. Each has one or two faults of each family, which begin within a few seconds of each other, and
each fault ends by itself. After an episode the cluster is left alone for a moment, so that clients make progress.

Every fault has dice of its own. So a seed draws the same kinds, times and targets however the threads run, and also when --only
leaves some faults out. Only a target such as "the active controller" is looked up when the fault begins."""

import collections
import concurrent.futures
import contextlib
import itertools
import random
import threading
import time
from typing import NamedTuple

from lib import wire
from lib.case import wait_for
from trouble import TIMEOUT, Trouble

# The names of methods of Overlap. A name that stands twice is drawn twice as often.
FAMILIES = {
    "process": ("kill", "kill", "kill_twice", "pause", "pause", "fill_disk"),
    "network": ("isolate", "isolate", "halve", "mute", "cut_pair", "cut_clients", "slow_down"),
    "operator": ("restart", "reassign", "reassign", "cancel_reassignment", "elect", "move_to_disk", "reconfigure", "recreate_topic",
                 "fence_producer", "replace_disk"),
}  # fmt: skip
KINDS = list(dict.fromkeys(itertools.chain(*FAMILIES.values())))
STARTS_WITHIN = 6  # seconds after the episode's start
TOPICS = {"records": 3, "transactions": 3, "copies": 2, "__consumer_offsets": 3, "__transaction_state": 3}  # and their partitions
# None of these allows the cluster to lose or to repeat a record.
TOPIC_SETTINGS = (("min.insync.replicas", "3"), ("compression.type", "lz4"), ("flush.messages", "1"), ("segment.ms", "2000"),
                  ("message.timestamp.type", "LogAppendTime"))  # fmt: skip
TOPIC, SET, DELETE, PREFERRED = 2, 0, 1, 0  # codes of the protocol


class Fault(NamedTuple):
    start: float  # seconds after the episode's start
    seconds: float
    kind: str
    seed: int  # of its own dice


def draw_episode(seed, number):
    """The faults of one episode, in the order of their starts."""
    dice = random.Random(f"{seed}/{number}")
    kinds = [dice.choice(family) for family in FAMILIES.values() for _ in range(dice.randint(1, 2))]
    return sorted(Fault(round(dice.uniform(0, STARTS_WITHIN), 1), round(dice.uniform(2, 9), 1), kind, dice.getrandbits(32)) for kind in kinds)


def accepted(answer):
    """What became of an operator's request, for the log. Amid faults it may well fail."""
    if not answer:
        return "no answer"
    return f"errors {sorted(errors)}" if (errors := wire.errors_in(answer) - {0}) else "accepted"


class Overlap:
    """clients: the hosts of clients. transactional_ids: those that the clients use."""

    def __init__(self, cluster, clients, transactional_ids, seed, say):
        self.cluster, self.net, self.clients, self.transactional_ids = cluster, cluster.net, clients, transactional_ids
        self.seed, self.say, self.counts = seed, say, collections.Counter()
        self.begin = time.monotonic()
        self.node_locks = {node: threading.Lock() for node in cluster.nodes}
        self.may_lose_disk = threading.Semaphore(0)  # released once in an episode that began with all replicas in sync

    # ---- targets

    def choose_node(self, dice):
        """The active controller, the leader of a partition, or any node. The last stands in if the others are unknown."""
        role, partition, anyone = dice.choice(("controller", "leader", "any")), self.choose_partition(dice), dice.choice(self.cluster.nodes)
        if role == "controller":
            return self.cluster.active_controller() or anyone
        if role == "leader":
            leaders = {(topic, p["partitionIndex"]): p["leaderId"] for topic, p in self.cluster.partitions() or ()}
            return next((node for node in self.cluster.nodes if node.id == leaders.get(partition)), anyone)
        return anyone

    @staticmethod
    def choose_partition(dice):
        topic = dice.choice(list(TOPICS))
        return topic, dice.randrange(TOPICS[topic])

    def ask(self, dice, name, version, **fields):
        """Tries the brokers in a drawn order."""
        return self.cluster.ask(name, version, dice.sample(self.cluster.brokers, len(self.cluster.brokers)), **fields)

    @contextlib.contextmanager
    def holding(self, node):
        """One fault at a time stops and starts a node. A start must not hide that the node has crashed."""
        with self.node_locks[node]:
            node.check_alive()
            yield

    def stop_cleanly(self, node):
        """A node that is signalled in its first instant has no handler yet."""
        Trouble.wait(node.answers, 20)
        node.check_alive()
        Trouble.stop(node)

    def block(self, pairs, seconds):
        """pairs: (sender, receiver)."""
        for pair in pairs:
            self.net.block(*pair)
        time.sleep(seconds)
        for pair in pairs:
            self.net.unblock(*pair)

    def split(self, some, others, seconds):
        self.block([*itertools.product(some, others), *itertools.product(others, some)], seconds)

    def other_hosts(self, *nodes):
        return [node.host for node in self.cluster.nodes if node not in nodes]

    # ---- processes. Each fault returns what it has hit.

    def kill(self, dice, seconds):
        with self.holding(node := self.choose_node(dice)):
            node.kill()
            time.sleep(seconds)
            node.start()
        return node

    def kill_twice(self, dice, seconds):
        """The second time while it recovers, or catches up."""
        with self.holding(node := self.choose_node(dice)):
            node.kill()
            time.sleep(seconds / 2)
            node.start()
            time.sleep(dice.choice((0.02, 0.1, 0.5, 2)))
            node.check_alive()
            node.kill()
            node.start()
        return node

    def pause(self, dice, seconds):
        with self.holding(node := self.choose_node(dice)):
            node.pause()
            time.sleep(seconds)
            node.go_on()
        return node

    def fill_disk(self, dice, seconds):
        with self.holding(node := self.choose_node(dice)):
            node.fill(node.data)
            time.sleep(seconds)
            node.kill()  # it may have given its disk up
            node.make_room()
            node.start()
        return node

    # ---- the network

    def isolate(self, dice, seconds):
        """Clients still reach the node."""
        node = self.choose_node(dice)
        self.split([node.host], self.other_hosts(node), seconds)
        return node

    def halve(self, dice, seconds):
        """Each side keeps some nodes and some clients."""
        nodes, clients = dice.sample(self.cluster.nodes, len(self.cluster.nodes) // 2), dice.sample(self.clients, len(self.clients))
        self.split([*(node.host for node in nodes), clients[0]], [*self.other_hosts(*nodes), *clients[1:]], seconds)
        return f"nodes {[node.id for node in nodes]} with {clients[0].name}"

    def mute(self, dice, seconds):
        is_unheard, node = dice.random() < 0.5, self.choose_node(dice)
        self.block([(node.host, other) if is_unheard else (other, node.host) for other in self.other_hosts(node)], seconds)
        return f"{node} {'is not heard' if is_unheard else 'hears nobody'}"

    def cut_pair(self, dice, seconds):
        a, b = dice.sample(self.cluster.nodes, 2)
        self.split([a.host], [b.host], seconds)
        return f"{a}, {b}"

    def cut_clients(self, dice, seconds):
        """Requests arrive and their answers do not, so clients send again what has been done."""
        node = self.choose_node(dice)
        self.block([(node.host, client) for client in self.clients], seconds)
        return node

    def slow_down(self, dice, seconds):
        delay, loss, node = dice.choice((20, 100, 300)), dice.choice((0, 0.05, 0.2)), self.choose_node(dice)
        self.net.worsen(node.host, delay, loss)
        time.sleep(seconds)
        self.net.heal_host(node.host)
        return f"{node}, {delay} ms, {loss:.0%} lost"

    # ---- an operator who does not know of the other faults

    def restart(self, dice, _):
        with self.holding(node := self.choose_node(dice)):
            self.stop_cleanly(node)
            node.start()
        return node

    def request_replicas(self, dice, topic, replicas):
        """replicas: for each partition's index; None cancels."""
        partitions = [{"partitionIndex": index, "replicas": ids} for index, ids in replicas.items()]
        return accepted(self.ask(dice, "AlterPartitionReassignments", 0, timeoutMs=4000, topics=[{"name": topic, "partitions": partitions}]))

    def draw_replicas(self, dice):
        topic = dice.choice(list(TOPICS))
        return topic, {index: [node.id for node in dice.sample(self.cluster.brokers, 3)] for index in range(TOPICS[topic])}

    def reassign(self, dice, _):
        topic, replicas = self.draw_replicas(dice)
        return f"{topic} to {list(replicas.values())}: {self.request_replicas(dice, topic, replicas)}"

    def cancel_reassignment(self, dice, seconds):
        topic, replicas = self.draw_replicas(dice)
        begun = self.request_replicas(dice, topic, replicas)
        time.sleep(dice.choice((0, 0.1, seconds)))
        return f"{topic} to {list(replicas.values())}: {begun}, then {self.request_replicas(dice, topic, dict.fromkeys(replicas))}"

    def elect(self, dice, _):
        return accepted(self.ask(dice, "ElectLeaders", 2, electionType=PREFERRED, topicPartitions=None, timeoutMs=4000))

    def move_to_disk(self, dice, _):
        node, topic = dice.choice(self.cluster.brokers), dice.choice(list(TOPICS))
        disk = dice.randrange(len(node.disks))
        wanted = [{"path": node.disks[disk], "topics": [{"name": topic, "partitions": list(range(TOPICS[topic]))}]}]
        return f"{topic} to disk {disk + 1} of {node}: {accepted(self.cluster.ask('AlterReplicaLogDirs', 2, [node], dirs=wanted))}"

    def reconfigure(self, dice, seconds):
        topic, (key, value) = dice.choice(("records", "transactions", "copies")), dice.choice(TOPIC_SETTINGS)

        def alter(operation):
            change = {"name": key, "configOperation": operation, "value": value}
            resource = {"resourceType": TOPIC, "resourceName": topic, "configs": [change]}
            return accepted(self.ask(dice, "IncrementalAlterConfigs", 1, resources=[resource]))

        result = alter(SET)
        time.sleep(seconds)
        wait_for(lambda: alter(DELETE) == "accepted", f"{key} of {topic} to be reset", TIMEOUT, 0.5)
        return f"{topic} {key}={value}: {result}"

    def recreate_topic(self, dice, seconds):
        """Nodes that miss this still have the directories of the former topic."""
        deleted = accepted(self.ask(dice, "DeleteTopics", 4, topicNames=["scratch"], timeoutMs=4000))
        time.sleep(dice.choice((0, seconds)))
        topic = {"name": "scratch", "numPartitions": dice.randint(1, 4), "replicationFactor": 3}
        return f"{deleted}, then {accepted(self.ask(dice, 'CreateTopics', 5, topics=[topic], timeoutMs=4000))}"

    def fence_producer(self, dice, _):
        """As `kafka-transactions.sh forceTerminateTransaction`. Only the coordinator accepts it."""
        name = dice.choice(self.transactional_ids)
        answers = [self.cluster.ask("InitProducerId", 4, [node], transactionalId=name, transactionTimeoutMs=10000) for node in self.cluster.brokers]
        return f"{name}: {', '.join(map(accepted, answers))}"

    def replace_disk(self, dice, seconds):
        """A node comes back with an empty second disk. Two replicas have each acknowledged record, so one may be lost at a time.
        Only on ottla's nodes, for the reason that Trouble.lose_disk gives."""
        nodes = [node for node in self.cluster.brokers if len(node.disks) > 1 and node.kind == "ottla"]
        if not nodes or not self.may_lose_disk.acquire(blocking=False):  # pylint: disable=consider-using-with
            return "left out"
        with self.holding(node := dice.choice(nodes)):
            self.stop_cleanly(node)
            node.replace(node.disks[-1])
            time.sleep(seconds / 2)
            node.start()
        return node

    # ---- episodes

    def cause(self, fault):
        time.sleep(fault.start)
        begin = time.monotonic()
        hit = getattr(self, fault.kind)(random.Random(fault.seed), fault.seconds)
        return f"{begin - self.begin:6.1f} s: {fault.kind.replace('_', ' ')}, {time.monotonic() - begin:.1f} s: {hit}"

    def play(self, faults):
        with concurrent.futures.ThreadPoolExecutor(len(faults) or 1) as threads:
            running = [threads.submit(self.cause, fault) for fault in faults]

        for fault, future in zip(faults, running):
            self.say(f"failed: {fault}" if future.exception() else future.result())
            self.counts[fault.kind] += 1
        for future in running:
            future.result()
        self.cluster.check_alive()

    def run(self, seconds, only=None):
        """Plays episodes until the time is over. Then every node runs, or is starting."""
        end = time.monotonic() + seconds
        for number in itertools.count(1):
            if time.monotonic() >= end:
                return
            is_whole = self.cluster.has_all_replicas()
            self.may_lose_disk = threading.Semaphore(int(is_whole))
            self.say(f"episode {number} at {time.strftime('%T')}{'' if is_whole else ', with replicas that are behind'}")
            self.play([fault for fault in draw_episode(self.seed, number) if not only or fault.kind in only])
            self.counts["episodes"] += 1

            # Clients give up after a while, so at least every other episode is followed by a full recovery.
            if number % 2 == 0:
                wait_for(self.cluster.has_all_replicas, f"all replicas to be in sync after episode {number}", TIMEOUT, 0.3)
            time.sleep(3)
