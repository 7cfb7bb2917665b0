"""A private network for one test: hosts are network namespaces with one interface each, all on one bridge in a namespace of
its own. Nothing leaves it, and it disappears with the process, however that ends: the namespaces have no names but files in
a mount namespace that ends with it.

What one host sends to another is cut by giving it a hardware address for the other that nobody has: packets are lost
silently, one way, also of connections that stand, and no firewall is needed.

"""

import collections
import os
import shutil
import subprocess
import sys
import tempfile
import threading

INSIDE = "OTTLA_CLUSTER_NET"  # set in the environment of the process that is inside
PREFIX = "10.99.0."
SWITCH = 1  # the test itself, on the bridge
NOBODY = "02:00:00:00:ff:ff"


class Unavailable(Exception):
    """This machine cannot do it; the text says why."""


def unshare():
    """The command that makes the namespaces. Users other than root need an additional user namespace."""
    return ["unshare", "--net", "--mount", *(["--user", "--map-root-user"] if os.geteuid() else [])]


def why_not():
    """Why there cannot be such a network here; None: there can."""
    for program in ("unshare", "nsenter", "ip", "mount"):
        if not shutil.which(program):
            return f"{program} is not installed"
    trial = "ip link add name x0 type bridge && ip link add name x1 type veth peer name x2 && mount -t tmpfs none /mnt"
    got = subprocess.run([*unshare(), "sh", "-c", trial], capture_output=True, text=True, check=False)
    if got.returncode:
        return f"network namespaces are not allowed: {(got.stderr.strip().splitlines() or ['no reason'])[-1]}"
    return None


def enter():
    """Starts the same program again inside new namespaces. Returns there."""
    if os.environ.get(INSIDE):
        return
    reason = why_not()
    if reason:
        raise Unavailable(reason)
    os.environ[INSIDE] = "1"
    sys.stdout.flush()
    os.execvp("unshare", [*unshare(), sys.executable, *sys.argv])


def call(*command, **options):
    got = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    if got.returncode:
        raise RuntimeError(f"{' '.join(command)}: {got.stderr.strip()}")
    return got.stdout


def hardware(number):
    return f"02:00:00:00:00:{number:02x}"


class Host:
    """A machine on the network. Its address ends with its number."""

    def __init__(self, net, name, number):
        self.net, self.name, self.number = net, name, number
        self.address = f"{PREFIX}{number}"
        self.file = os.path.join(net.folder, name)
        with open(self.file, "w", encoding="ascii"):
            pass
        call("unshare", f"--net={self.file}", "true")
        outside = f"to-{number}"
        self.ip(f"link add name eth0 address {hardware(number)} type veth peer name {outside} netns {os.getpid()}",
                "link set lo up", f"addr add {self.address}/24 dev eth0", "link set eth0 up")  # fmt: skip
        batch(f"link set {outside} master switch", f"link set {outside} up")

    def inside(self, *command):
        """The command, run on this host."""
        return ["nsenter", f"--net={self.file}", "--", *command]

    def ip(self, *lines):
        batch(*lines, within=self.inside())

    def knows(self, other, reaches=True):
        address = hardware(other.number) if reaches else NOBODY
        self.ip(f"neigh replace {other.address} lladdr {address} dev eth0 nud permanent")


def batch(*lines, within=()):
    call(*within, "ip", "-batch", "-", input="\n".join(lines) + "\n")


class Net:
    """Make this once, after enter()."""

    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="ottla-net-")
        call("mount", "-t", "tmpfs", "none", self.folder)
        self.hosts, self.slow = [], set()
        self.blocked, self.lock = collections.Counter(), threading.Lock()  # (sender, receiver): how many faults block it
        self.netem = None  # does the kernel have it?
        batch("link set lo up", "link add name switch type bridge", f"addr add {PREFIX}{SWITCH}/24 dev switch", "link set switch up")

    def close(self):
        """Removes what was made outside of the namespaces."""
        subprocess.run(["umount", "-l", self.folder], check=False, capture_output=True)
        shutil.rmtree(self.folder, ignore_errors=True)

    def add(self, name, number):
        host = Host(self, name, number)
        for other in self.hosts:
            host.knows(other)
            other.knows(host)
        self.hosts.append(host)
        return host

    def block(self, sender, receiver):
        """Drops everything that sender sends to receiver."""
        with self.lock:
            self.blocked[sender, receiver] += 1
            sender.knows(receiver, False)

    def unblock(self, sender, receiver):
        """Undoes one call of block."""
        with self.lock:
            self.blocked[sender, receiver] -= 1
            sender.knows(receiver, not self.blocked[sender, receiver])

    def split(self, some, others):
        """Drops packets in both directions."""
        for a in some:
            for b in others:
                self.block(a, b)
                self.block(b, a)

    def heal(self):
        for sender, receiver in +self.blocked:
            sender.knows(receiver)
        self.blocked.clear()
        for host in list(self.slow):
            self.heal_host(host)

    def heal_host(self, host):
        """Undoes worsen."""
        with self.lock:
            self.slow.discard(host)
            subprocess.run(host.inside("tc", "qdisc", "del", "dev", "eth0", "root"), capture_output=True, check=False)
            subprocess.run(host.inside("tc", "qdisc", "del", "dev", "eth0", "clsact"), capture_output=True, check=False)

    def worsen(self, host, delay_ms, loss):
        """What the host sends takes its time, and a part of it (0 to 1) is lost. A kernel without netem has a narrow line
        instead, which delays as its queue fills, and a packet filter that draws lots."""
        with self.lock:
            self.slow.add(host)
            self.add_queue(host, delay_ms, loss)

    def add_queue(self, host, delay_ms, loss):
        if self.netem is not False:
            words = f"qdisc replace dev eth0 root netem delay {delay_ms}ms {delay_ms // 2}ms loss {loss * 100:.2f}%"
            got = subprocess.run(host.inside("tc", *words.split()), capture_output=True, check=False)
            self.netem = got.returncode == 0
            if self.netem:
                return
        line = f"qdisc replace dev eth0 root tbf rate 4mbit burst 16kb latency {2 * delay_ms}ms"
        call(*host.inside("tc", *line.split()))
        # load a random number; below the threshold: drop it (2), else go on (-1)
        program = f"4,32 0 0 4294963256,53 0 1 {int(loss * 0xFFFFFFFF)},6 0 0 4294967295,6 0 0 2"
        call(*host.inside("tc", "qdisc", "replace", "dev", "eth0", "clsact"))
        call(*host.inside("tc", "filter", "replace", "dev", "eth0", "egress", "prio", "1", "handle", "1", "bpf", "da",
                          "bytecode", program))  # fmt: skip
