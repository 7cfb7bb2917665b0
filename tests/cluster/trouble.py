"""The faults of a cluster: one after another, each for some seconds, in an order that the seed decides."""

import random
import time

from lib.case import wait_for

TIMEOUT = 90  # seconds until a cluster is as it must be after some time


class Trouble:
    """clients: hosts of clients, which network faults may affect, too."""

    def __init__(self, cluster, clients, seed, say):
        self.cluster, self.net, self.clients, self.say = cluster, cluster.net, clients, say
        self.random, self.counts = random.Random(seed), {}
        self.begin = time.monotonic()

    def some(self):
        return self.random.choice(self.cluster.nodes)

    def leader(self):
        return self.cluster.active_controller() or self.random.choice(self.cluster.controllers)

    def others(self, node):
        return [n.host for n in self.cluster.nodes if n is not node]

    def hold(self, least, most):
        time.sleep(self.random.uniform(least, most))

    @staticmethod
    def stop(node):
        if not node.stop():
            raise RuntimeError(f"{node} did not stop cleanly")

    # ---- each: what it does; all of it is healed behind it

    def kill_one(self):
        node = self.some()
        node.kill()
        self.hold(1, 6)
        return node

    def kill_controller(self):
        node = self.leader()
        node.kill()
        self.hold(1, 6)
        return node

    def kill_all(self):
        for node in self.cluster.nodes:
            node.kill()
        return "all"

    def kill_two(self):
        nodes = self.random.sample(self.cluster.nodes, 2)
        for node in nodes:
            node.kill()
            self.hold(0, 1)
        self.hold(0, 2)
        return nodes

    def pause_one(self):
        node = self.some()
        node.pause()
        self.hold(1, 9)
        return node

    def pause_controller(self):
        node = self.leader()
        node.pause()
        self.hold(3, 9)
        return node

    def cut_one(self):
        """Cuts it off from the other nodes; clients can still reach it."""
        node = self.some()
        self.net.split([node.host], self.others(node))
        self.hold(3, 9)
        return node

    def cut_off(self):
        """Cuts it off together with some clients."""
        node = self.leader()
        self.net.split([node.host, *self.clients[:1]], [*self.others(node), *self.clients[1:]])
        self.hold(3, 9)
        return node

    def cut_one_way(self):
        node, speaks = self.some(), self.random.random() < 0.5
        for other in self.others(node):
            self.net.block(*((node.host, other) if speaks else (other, node.host)))
        self.hold(3, 9)
        return f"{node} {'is not heard' if speaks else 'hears nobody'}"

    def cut_a_pair(self):
        """Two nodes cannot reach each other, but both reach the others."""
        a, b = self.random.sample(self.cluster.nodes, 2)
        self.net.split([a.host], [b.host])
        self.hold(3, 9)
        return [a, b]

    def slow_network(self):
        delay, loss = self.random.choice((20, 50, 100)), self.random.choice((0, 0.01, 0.05))
        for node in self.cluster.nodes:
            self.net.worsen(node.host, delay, loss)
        self.hold(4, 8)
        return f"{delay} ms, {loss:.0%} lost"

    def full_disk(self):
        node = self.some()
        node.fill(node.data)
        self.hold(2, 6)
        return node

    def lose_disk(self):
        """One of several that a node has fails, and is replaced as docs/guides/operate/disks.md says. Nothing else is wrong meanwhile:
        with two replicas that must be in sync, the loss of one alone is promised to be harmless.

        Only ottla's: an Apache Kafka broker answers producers UNKNOWN_SERVER_ERROR, upon which librdkafka gives the records up,
        begins a new epoch, and writes others a second time that have had no answer."""
        nodes = [n for n in self.cluster.nodes if len(n.disks) > 1 and n.kind == "ottla"]
        if not nodes:
            return "nobody"
        node = self.random.choice(nodes)
        disk = node.disks[-1]
        wait_for(self.cluster.in_sync, "all replicas to be in sync", TIMEOUT, 0.2)
        node.lose(disk)
        wait_for(lambda: self.cluster.goes_on_without(node, disk), f"all to go on but for {disk}", TIMEOUT, 0.2)
        self.hold(0, 4)
        if self.random.random() < 0.5:
            self.stop(node)
            node.start()
            wait_for(lambda: self.cluster.goes_on_without(node, disk), f"{node} to start without {disk}", TIMEOUT, 0.2)
        self.stop(node)
        node.replace(disk)
        node.start()
        wait_for(self.cluster.in_sync, f"{disk} to have everything again", TIMEOUT, 0.2)
        return node

    def restart_one(self):
        node = self.some()
        self.stop(node)
        return node

    def rolling_restart(self):
        for node in self.cluster.nodes:
            self.stop(node)
            node.start()
            self.wait(lambda n=node: n.answers(), 60)
            self.wait(self.cluster.in_sync, 30)
        return "all"

    KINDS = (kill_one, kill_controller, kill_two, kill_all, pause_one, pause_controller, cut_one, cut_off, cut_one_way,
             cut_a_pair, slow_network, full_disk, lose_disk, restart_one, rolling_restart)  # fmt: skip

    @staticmethod
    def wait(condition, seconds):
        end = time.monotonic() + seconds
        while not condition() and time.monotonic() < end:
            time.sleep(0.2)

    def run(self, seconds, only=None):
        """Causes faults until the time is over. Then every node runs, or is starting."""
        kinds = [k for k in self.KINDS if not only or k.__name__ in only]
        deck, end = [], time.monotonic() + seconds
        while time.monotonic() < end:
            if not deck:
                deck = self.random.sample(kinds, len(kinds))
            kind = deck.pop()
            begin = time.monotonic()
            whom = kind(self)
            self.cluster.check_alive()
            self.say(f"{begin - self.begin:6.1f} s: {kind.__name__.replace('_', ' ')}, {time.monotonic() - begin:.1f} s: "
                     f"{', '.join(map(str, whom)) if isinstance(whom, list) else whom}")  # fmt: skip
            self.counts[kind.__name__] = self.counts.get(kind.__name__, 0) + 1
            self.cluster.heal()
            self.hold(1, 6)
            if self.random.random() < 0.5:
                self.wait(self.cluster.in_sync, 20)
