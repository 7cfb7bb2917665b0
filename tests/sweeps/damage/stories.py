"""The faults. Each story gets a used cluster that is running, and leaves all its nodes started for the judge.

No story takes more than the promises allow: every acknowledged record keeps an intact copy, and only the victim's files are
damaged. A power cut takes unsynced bytes from other nodes only if every acknowledgement was flushed."""

import itertools
import pathlib
import time

from lib.case import run
from sweeps.damage import history
from sweeps.damage.cluster import copy_tree
from sweeps.damage.harm import Harm, recovery_point
from sweeps.damage.supervisor import serve

ORDERS = ["".join(order) for order in itertools.permutations("123")]
TRUSTED = 1.2  # seconds; for one second a node sends bytes that it has written or verified without reading them again
GLANCE = 1.5  # seconds for which clients try a cluster that need not serve them


class Stage:
    """What the stories share. used: what prepare() has made. older: earlier copies of the victim's disks."""

    def __init__(self, trial, judge, supervisor, victim, used):
        self.trial, self.dice, self.judge, self.supervisor = trial, trial.dice, judge, supervisor
        self.clients, self.cluster, self.logs = judge.clients, judge.cluster, judge.told.logs
        self.victim, self.older_program = victim, used.older_program
        self.older = [pathlib.Path(used.folder, str(victim.id), "disks")]
        self.is_flushed, self.is_mixed = self.dice.made["flushed"] == "yes", self.dice.made["upgrading"] == "yes"

    def warm_up(self, leader=None):
        """The running processes write, so that their files differ from those of the last clean stop."""
        history.work(self.clients, 1)
        self.victim.freeze()
        self.older.append(self.victim.folder / "older")
        copy_tree(self.victim.disks, self.older[-1])
        self.victim.thaw()

        if not leader:
            leader = self.victim if self.dice.chance("victim-leads", 6) else self.cluster.others(self.victim)[0]
        self.clients.move_leaders(leader)
        history.work(self.clients, 2)
        self.clients.begin("recent", history.transactional_logs(self.clients))
        self.judge.read_from_leaders()
        self.clients.wait_until_in_sync()

    def halt(self, nodes, how):
        self.trial.step(f"{how}: {', '.join(map(str, nodes))}")
        self.cluster.halt(nodes, how)
        for node in nodes:
            if how == "cut" and (self.is_flushed or node is self.victim) and self.dice.chance("tails-lost", 7):
                self.trial.step(f"{node}: {node.lose_unsynced_tails(self.dice.stream('tails'))} files lose unsynced bytes")

    def halt_all(self, how):
        """The node that halts last is the last leader, and may be alone in the ISR."""
        if self.dice.chance("victim-last", 5):
            for node in [node for node in self.cluster.others(self.victim) if node.process]:
                self.halt([node], how)
                time.sleep(0.3)
        self.halt([node for node in self.cluster.nodes if node.process], how)

    def start(self, node):
        if not node.process and node is not self.supervisor.refused:
            self.trial.step(f"start: {node}")
            node.start()

    def down_in_order(self):
        return [node for node in (self.cluster[int(n)] for n in self.dice.pick("order", ORDERS)) if not node.process]

    def start_all(self, nodes, two_must_serve):
        """Together, one after another, or with the last one late. two_must_serve(late): must the others serve without it?"""
        pace = self.dice.pick("pace", ["together", "apart", "late", "late"])
        for node in nodes:
            if node is nodes[-1] and pace == "late":
                self.use_two_nodes(two_must_serve(node))
            self.start(node)
            if pace == "apart":
                time.sleep(0.5)

    def use_two_nodes(self, must_serve):
        if must_serve:
            self.judge.read_from_leaders()
        else:
            self.judge.read_from_leaders(self.dice.pick("glance", [GLANCE, GLANCE, 5 * GLANCE]), must_answer=False)
        self.judge.write_everywhere(must_succeed=must_serve)

    def diverge(self, node):
        """The node leads, takes records that nobody copies, and is killed. The others write at the same offsets."""
        self.clients.move_leaders(node, self.victim)
        self.judge.read_from_leaders()
        self.clients.leaders = dict.fromkeys(self.logs, node)
        for other in self.cluster.others(node):
            other.freeze()
        for log in 2 * history.busy_logs(self.clients):  # the first batch answers a fetch that was waiting
            if self.clients.leaders.get(log.name):
                self.clients.try_write(log, acks=1)
        self.halt([node], "kill")
        for other in self.cluster.others(node):
            other.thaw()

        self.clients.wait_until_in_sync()
        history.work(self.clients, 2)
        self.clients.write(self.clients.create("latest", {}))
        self.judge.read_from_leaders()


def damage(stage):
    """Files of the victim are damaged while it runs or while it is down. Another node may be behind, or fail during the repair."""
    dice, cluster, victim = stage.dice, stage.cluster, stage.victim
    harm = stage.supervisor.harm = Harm(stage.trial, victim, stage.older, stage.logs)
    stage.warm_up()
    behind = cluster.others(victim)[1] if dice.chance("one-behind", 3) else None
    if behind:
        stage.diverge(behind)

    is_running = dice.pick("when", ["running", "down", "down", "down"]) == "running"
    how = dice.pick("halt", ["stop", "kill", "cut"] + 3 * ["none"] * is_running)
    # An older controller elects the last leader after a power cut of all, whatever it holds.
    halts_all = how != "none" and not (stage.is_mixed and how == "cut") and dice.chance("all-halt", 6)
    if is_running:
        harm.strike()
        time.sleep(TRUSTED)
    if halts_all:
        stage.halt_all(how)
    elif how != "none":
        stage.halt([victim], how)
    if not is_running:
        harm.strike()
    stage.judge.suspects = {(victim, name) for name in stage.logs if harm.places & {name, "top"}}

    # After a power cut, a batch beyond the recovery point is the only source for its epoch (src/node/storage/README.md). If all nodes
    # have lost power, the victim may win the election with a flipped one, and each replica then has either. docs/reference/known-risks.md
    # promises no more. The batch's records must still be there.
    if halts_all and how == "cut" and not stage.is_flushed:
        for log, folder, offset, epoch in harm.flipped_epochs:
            if offset >= recovery_point(folder):
                log.flipped_epochs[offset] = epoch

    # Nothing shows that a whole directory is old. Together with a voter that is behind, it would be a majority for old metadata.
    waits = [behind] if behind and "top/" in harm.kinds else []
    # A node that was the last to halt, or any node after a power cut without flushes, may have records that the others lack.
    is_equal = not halts_all or (dice.made["victim-last"] == "no" and (stage.is_flushed or how != "cut"))
    intact_serve = is_equal and not behind
    stage.start_all([node for node in stage.down_in_order() if node not in waits], lambda late: late is victim and intact_serve)
    for node in waits:
        stage.judge.read_from_leaders(5 * GLANCE, must_answer=False)
        stage.start(node)

    if dice.chance("second-fault", 2):
        second_fault(stage, harm)


def second_fault(stage, harm):
    time.sleep(stage.dice.stream("second fault").choice([0.02, 0.1, 0.3, 0.6, 1.2]))
    node = stage.cluster[stage.dice.pick("second-node", [1, 2, 3, stage.victim.id, stage.victim.id])]
    stage.halt([node], stage.dice.pick("second-halt", ["kill"] if stage.is_mixed else ["kill", "cut"]))
    if node is stage.victim and stage.dice.chance("second-damage", 5):
        harm.strike("second")
    stage.start(node)


def outage(stage):
    """No damage. All nodes halt, perhaps right after DeleteRecords, and one may stay down."""
    stage.warm_up()
    how = stage.dice.pick("halt", ["stop", "kill"] if stage.is_mixed else ["stop", "kill", "cut", "cut"])
    is_durable = stage.is_flushed or how != "cut"
    if is_durable and not stage.is_mixed and stage.dice.chance("delete-records", 6):
        for name in ("trimmed", "tiered", "flushed"):
            stage.clients.delete_records(stage.logs[name], stage.dice.stream(name).randint(1, 30))

    stage.halt(stage.cluster.nodes, how)
    stage.start_all(stage.down_in_order(), lambda _: is_durable)


def absence(stage):
    """No damage. The victim is away for longer than every retention and expiry time."""
    stage.warm_up()
    stage.halt([stage.victim], stage.dice.pick("halt", ["stop", "kill", "cut"]))
    stage.clients.wait_until_in_sync()
    history.outlast_retention(stage.clients)
    if stage.dice.chance("others-restart", 3):
        # An older program that is killed forgets the last DeleteRecords.
        stage.halt(stage.cluster.running(), stage.dice.pick("second-halt", ["stop"] if stage.is_mixed else ["stop", "kill"]))
    for node in stage.down_in_order():
        stage.start(node)


def downgrade(stage):
    """No damage. The previous release takes the victim's directories back, changes them, and hands them over again."""
    node, program = stage.victim, stage.victim.program
    stage.warm_up()
    stage.halt([node], "stop")
    node.program = stage.older_program
    stage.start(node)
    stage.clients.wait_until_in_sync()
    if stage.dice.chance("older-leads", 5):
        stage.clients.move_leaders(node)
    history.outlast_retention(stage.clients)

    stage.halt([node], stage.dice.pick("halt", ["stop", "kill"]))
    node.program = program
    stage.start(node)
    stage.judge.suspects = {(node, name) for name in stage.logs}


def move(stage):
    """No damage. Each log of the victim moves to its other directory, and the victim may halt meanwhile."""
    node = stage.victim
    stage.warm_up()
    names = stage.clients.partitions(node)
    targets = {name: next(d for d in node.directories if not (d / f"{name}-0").exists()) for name in names}

    def have_moved():
        waiting = {name: d for name, d in targets.items() if [path.parent for path in node.disks.glob(f"*/{name}-0")] != [d]}
        if waiting:
            node.ask("AlterReplicaLogDirs", 2, dirs=[
                {"path": str(d), "topics": [{"name": name, "partitions": [0]} for name in waiting if waiting[name] == d]}
                for d in node.directories
            ])  # fmt: skip
        return not waiting

    have_moved()
    history.work(stage.clients, stage.dice.pick("rounds-meanwhile", [0, 1]))
    how = stage.dice.pick("halt", ["none", "none", "stop", "kill", "cut"])
    if how != "none":
        stage.halt([node], how)
        stage.start(node)
    stage.cluster.wait_for(have_moved, "the logs to move")


def unclean_election(stage):
    """After a power cut the last leader stays down. The victim is behind, and comes before the intact replica in the assignment."""
    intact, leader = stage.cluster.others(stage.victim)
    stage.warm_up(leader)
    stage.clients.move_leaders(leader, stage.victim)
    stage.halt([stage.victim], "kill")
    stage.clients.wait_until_in_sync()
    history.work(stage.clients, 2)
    stage.halt([intact, leader], "cut")
    for node in stage.down_in_order():
        if node is not leader:
            stage.start(node)

    def all_have_leaders():
        if not serve([intact, stage.victim]):
            return False
        leaderless = [f"{name}:0" for name, p in stage.clients.partitions(intact).items() if p["leaderId"] in (-1, leader.id)]
        if leaderless:
            run([intact.program, "cluster", "elect", "--unclean", *leaderless, "-b", intact.bootstrap], status=None)
        return not leaderless

    stage.cluster.wait_for(all_have_leaders, "an unclean election")
    stage.use_two_nodes(must_serve=True)
    stage.start(leader)


STORIES = {story.__name__.replace("_", "-"): story for story in (damage, outage, absence, downgrade, move, unclean_election)}
WEIGHTED = ["damage"] * 20 + ["outage"] * 3 + ["absence", "downgrade", "move", "unclean-election"]
