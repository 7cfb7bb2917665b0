"""Has each replica lead in turn, asks it everything, and writes to it. In the end it reads the files of all replicas.

It judges each topic apart. After a finding it leaves that topic alone, and goes on with the others."""

import re
import time

from lib import wire
from sweeps.damage.clients import IDEMPOTENT, OFFSETS, TRANSACTIONS, Overwritten, error_names
from sweeps.damage.cluster import TIMEOUT, Stuck
from sweeps.damage.harm import METADATA, topic_of
from sweeps.damage.reading import NotYet, Reader, Wrong, batches_of

FEW_LOOKUPS, MANY_LOOKUPS = 2, 30
# The checkpoint of high watermarks is not synced, so a power cut may really damage it.
ALARM = r"(?<!replication-offset-checkpoint) (is|are) (damaged|missing|lost)\b"


class Judge:
    """suspects: {(node, topic)} that get many lookups. failed: the topics with a finding."""

    def __init__(self, trial, clients):
        self.trial, self.clients, self.cluster, self.told = trial, clients, clients.cluster, clients.told
        self.random, self.suspects, self.failed = trial.dice.stream("judge"), set(), set()

    def fail(self, topic, symptom, detail):
        self.failed.add(topic)
        self.trial.find(symptom, topic, detail)

    def settle(self, topics, check, prepare=None, seconds=TIMEOUT, must_answer=True):
        """Calls check(topic) until it raises NotYet no more. prepare(topics) comes before each round."""
        waiting = dict.fromkeys(topic for topic in topics if topic not in self.failed)
        for _ in self.cluster.attempts(seconds):
            if prepare:
                prepare(waiting)
            for topic in list(waiting):
                try:
                    check(topic)
                except NotYet as delay:
                    waiting[topic] = delay
                    continue
                except Wrong as wrong:
                    self.fail(topic, *wrong.args)
                del waiting[topic]
            if not waiting:
                return

        for topic, delay in waiting.items() if must_answer else ():
            self.fail(topic, *delay.args)

    # ---- what one node answers ----

    def examine(self, node, topic, with_lookups=True):
        try:
            if topic == OFFSETS:
                self.check_offsets(node)
            elif topic == TRANSACTIONS:
                self.check_transactions(node)
            elif topic in self.told.logs:
                Reader(node, self.told.logs[topic]).check_all_records()
                if with_lookups:
                    reader = Reader(node, self.told.logs[topic])  # a new one, which knows the doubtful records that were read
                    reader.check_lookups(self.random, MANY_LOOKUPS if (node, topic) in self.suspects else FEW_LOOKUPS)
                    self.check_retry(node, self.told.logs[topic])
        except (Wrong, NotYet) as problem:
            raise type(problem)(problem.args[0], f"{node}: {problem.args[1]}") from None

    def check_offsets(self, node):
        for group in sorted({group for group, _ in self.told.offsets}):
            answer = node.ask("OffsetFetch", 7, groupId=group, topics=None, requireStable=True)
            if not answer or wire.errors_in(answer) != {0}:
                raise NotYet("an error that lasts", f"OffsetFetch: {error_names(answer)}")

            got = {topic["name"]: topic["partitions"][0]["committedOffset"] for topic in answer["topics"]}
            wanted = {topic: offset for (owner, topic), offset in self.told.offsets.items() if owner == group and offset >= 0}
            if got != wanted:
                raise Wrong("committed offsets are wrong", f"{group} has {got}, not {wanted}")

    def check_transactions(self, node):
        answer = node.ask("DescribeTransactions", 0, transactionalIds=[name for name in self.told.producers if name])
        if not answer or wire.errors_in(answer) != {0}:
            raise NotYet("an error that lasts", f"DescribeTransactions: {error_names(answer)}")

        for state in answer["transactionStates"]:
            name = state["transactionalId"]
            is_same = state["producerId"] == self.told.producers[name].id
            if not is_same or (state["transactionState"] == "Ongoing") != (name in self.told.open):
                raise Wrong("the state of a transaction is wrong", str(state))

    def check_retry(self, node, log):
        """The idempotent producer sends its last batch again, as if the answer had been lost."""
        if not log.last_batch or log.last_batch[0] < log.start or self.told.producers_expire:
            return

        self.clients.leaders[log.name] = node
        offset, answer = self.clients.produce(log, log.last_batch[1])
        if offset is None:
            raise NotYet("an error that lasts", f"a repeated batch: {error_names(answer)}")
        if offset >= log.end:
            raise Wrong("a repeated batch is stored twice", f"at {log.last_batch[0]} and at {offset}")

    def check_topics(self, node):
        """A node may be behind, so only a difference that lasts is wrong."""
        topics = self.clients.topics(node)
        if not topics:
            raise NotYet("a node does not serve", f"{node} lists no topics")
        got = {(name, topic["topicId"]) for name, topic in topics.items() if not name.startswith("_")}
        wanted = {(log.name, log.id) for log in self.told.logs.values()}
        if got != wanted:
            raise NotYet("the list of topics is wrong", f"{node} lacks {sorted(wanted - got)}, and has {sorted(got - wanted)}")

    # ---- the cluster as it is ----

    def read_from_leaders(self, seconds=TIMEOUT, must_answer=True):
        """Whoever leads must answer right. Unless must_answer, it is no failure if nobody does."""

        def check(topic):
            leader = self.clients.leader_of(topic)
            if not leader or not leader.is_running():
                raise NotYet("no leader", f"with the nodes {[node.id for node in self.cluster.running()]}")
            self.examine(leader, topic, with_lookups=False)

        def look_for_leaders(_):
            self.clients.leaders = {name: self.cluster[p["leaderId"]] if p["leaderId"] > 0 else None
                                    for name, p in self.clients.partitions().items()}  # fmt: skip

        self.settle([*self.told.logs, OFFSETS, TRANSACTIONS], check, look_for_leaders, seconds, must_answer)
        self.clients.leaders = {}

    def write_everywhere(self, must_succeed=True):
        led = () if must_succeed else [name for name, p in self.clients.partitions().items() if p["leaderId"] > 0]
        for log in [log for log in self.told.logs.values() if log.name not in self.failed]:
            try:
                if must_succeed:
                    self.clients.write(log, how=self.random.choice([None, IDEMPOTENT]))
                elif log.name in led:
                    self.clients.try_write(log)
            except Overwritten as e:
                self.fail(log.name, "an offset is given out twice", e.args[1])
            except Stuck as e:
                self.fail(log.name, "writes fail", str(e))

        if must_succeed and OFFSETS not in self.failed:
            self.clients.commit_offset("group-0", self.told.logs["plain"])

    # ---- each replica in turn ----

    def examine_as_leader(self, node):
        order, partitions = [node, *self.cluster.others(node)], {}

        def elect(topics):
            partitions.update(self.clients.partitions(node))
            self.clients.ask_for_leader(order, {name: partitions[name] for name in topics if name in partitions})

        def check(topic):
            if partitions.get(topic, {}).get("leaderId") != node.id:
                state = {key: partitions.get(topic, {}).get(key) for key in ("leaderId", "isrNodes", "offlineReplicas")}
                raise NotYet("a replica does not heal", f"{node} cannot lead: {state}")
            self.examine(node, topic)

        self.settle({*self.told.logs, *self.clients.partitions(node)}, check, elect)

    def scrub(self, node):
        """Stands for the pass that a node makes by itself within two weeks."""
        asked_at = time.time() * 1000 - 1
        self.cluster.wait_for(lambda: node.ask("ScrubLogs", 0, start=True), f"{node} to begin a scrub")

        def check(_):
            answer = node.ask("ScrubLogs", 0)
            if not answer or any(d["running"] or d["endedMs"] < asked_at for d in answer["directories"]):
                node.ask("ScrubLogs", 0, start=True)  # it may have been restarted
                raise NotYet("a scrub does not end", f"{node}: {answer}")
            if ranges := [r for r in answer["ranges"] if r["topic"] not in self.failed]:
                raise NotYet("a replica does not heal", f"{node} reports {ranges}")

        self.settle(["the scrub"], check)

    def check_files(self, node, topic):
        """The segments are intact, and hold what the node serves. It may be changing them, so only what lasts is wrong."""
        folders = [path for path in node.disks.glob(f"*/{topic}-0") if topic_of(path) == topic]
        paths = sorted(path for folder in folders for path in folder.glob("*.log"))
        if len(folders) != 1 or not paths:
            raise NotYet("a replica's files do not heal", f"{node} has {len(folders)} folders and {len(paths)} segments")

        stored = {}
        for path in paths:
            try:
                batches, rest = batches_of(path.read_bytes())
            except (Wrong, FileNotFoundError) as e:
                raise NotYet("a replica's files do not heal", f"{node}: {path.name}: {e.args[1]}") from None
            if rest:
                raise NotYet("a replica's files do not heal", f"{node}: {path.name} ends with {rest} bytes that are no batch")
            stored.update(pair for batch in batches for pair in batch.records)

        if log := self.told.logs.get(topic):
            first = int(paths[0].stem) if log.is_tiered else 0
            if missing := [at for at in log.required(False) if at >= first and stored.get(at) != log.records[at]]:
                raise NotYet("a replica's files do not heal", f"{node} lacks {len(missing)} records, from {missing[0]} to {missing[-1]}")

    def check_no_damage_reported(self, node):
        """For a node whose files nobody has harmed. A false alarm sends its operator to replace a good disk."""
        lines = node.log.read_text(errors="replace").splitlines()
        if alarms := [line for line in lines if re.search(ALARM, line)]:
            self.trial.find("damage is reported, but there is none", str(node), " | ".join(alarms[:3]))

    def check_in_sync(self, topic):
        partition = self.clients.partitions().get(topic, {})
        if len(partition.get("isrNodes", ())) != 3:
            raise NotYet("a replica does not heal", f"the ISR is {partition.get('isrNodes')}")

    def verdict(self, victim):
        """All nodes have been started. The victim leads first, before its scrub, and once more at the end."""
        self.settle([METADATA], lambda _: [self.check_topics(node) for node in self.cluster.nodes])
        if METADATA in self.failed:
            return
        self.read_from_leaders()

        for node in [victim, *self.cluster.others(victim)]:
            self.examine_as_leader(node)
            self.write_everywhere()
            if node is victim:
                self.scrub(victim)

        # What waited for open transactions can be read and compacted now.
        self.suspects.clear()
        if not self.failed:
            for transaction in list(self.told.open.values()):
                self.clients.finish(transaction, commit=self.random.random() < 0.5)
            self.clients.write(self.clients.create("new", {}))
        self.examine_as_leader(victim)

        topics = [*self.clients.partitions(victim)]
        self.settle(topics, self.check_in_sync)
        self.settle([*topics, METADATA], lambda topic: [self.check_files(node, topic) for node in self.cluster.nodes])
