"""Apache Kafka or the previous release takes back a directory that this version has stopped cleanly, changes it, and hands it over again.

The other program knows nothing of this version's own files, and leaves them as they were. This version must neither take the changes
for damage nor lose anything. The node is alone, so no replica can hide a mistake. The clients and the judge are those of tests/sweeps."""

import contextlib
import os
import random
import tempfile
import time

import released
from net import Unavailable

from lib import bound
from lib.broker import ottla_binary, reference
from lib.case import Skip, case, check, equal, main, run
from sweeps.damage import history
from sweeps.damage.clients import OFFSETS, TRANSACTIONS, Clients
from sweeps.damage.cluster import Cluster, build_library
from sweeps.damage.judge import Judge
from sweeps.damage.supervisor import Supervisor
from sweeps.damage.told import Told
from sweeps.dice import Dice
from sweeps.runner import Trial

ALONE = {
    "default.replication.factor": 1,
    "min.insync.replicas": 1,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "remote.log.storage.system.enable": "false",  # Apache Kafka would need a plugin
    "broker.session.timeout.ms": 9000,
    "log.flush.start.offset.checkpoint.interval.ms": 500,
}
TOPICS = {name: configs for name, configs in history.TOPICS.items() if name != "tiered"}


def change(judge, node):
    """Appends, rolls, compacts, deletes by retention and by request, and deletes and creates a topic."""
    clients, logs, directory = judge.clients, judge.told.logs, node.directories[0]
    expiring, compacted = (directory / f"{topic}-0" / f"{0:020}.log" for topic in ("plain", "compacted"))
    before = compacted.read_bytes()
    judge.read_from_leaders()
    history.work(clients, 3)
    clients.write(logs["resting"])
    history.outlast_retention(clients)

    def is_on_disk():
        # Neither program has made DeleteRecords durable when it answers.
        starts = (directory / "log-start-offset-checkpoint").read_text().splitlines()
        with contextlib.suppress(FileNotFoundError):  # the cleaner is replacing it
            return f"trimmed 0 {logs['trimmed'].start}" in starts and compacted.read_bytes() != before and not expiring.exists()
        return False

    node.cluster.wait_for(is_on_disk, "retention, compaction and a checkpoint")
    clients.begin("handed-over", history.transactional_logs(clients))
    judge.read_from_leaders()


def check_whole(judge, node):
    judge.suspects = {(node, name) for name in judge.told.logs}
    judge.settle([OFFSETS], lambda _: judge.check_topics(node))
    judge.settle([*judge.told.logs, OFFSETS, TRANSACTIONS], lambda topic: judge.examine(node, topic))
    judge.write_everywhere()
    judge.scrub(node)
    judge.check_no_damage_reported(node)
    check(not judge.trial.findings, f"the judge has found {judge.trial.findings}")

    counts = [(d["rangesFound"], d["filesRepaired"]) for d in node.ask("ScrubLogs", 0)["directories"]]
    equal(counts, [(0, 0)], "damaged ranges and repaired files")
    equal(list(node.disks.glob("*/.ottla-lost-*")), [], "records that were given up")
    run([ottla_binary(), "cluster", "health", "--wait", 60, "-b", node.bootstrap], seconds=90)


def hand_over(start_other, how):
    """how: the way in which the other program ends."""
    with tempfile.TemporaryDirectory(prefix="ottla-handover-") as folder:
        trial = Trial(Dice(1), folder)
        with Cluster(folder, build_library(folder), Supervisor(trial), count=1) as cluster:
            node = cluster[1]
            judge = Judge(trial, Clients(cluster, Told(clock=int(time.time() * 1000) - 3 * history.DAY), random.Random(1)))
            node.configure(ALONE)
            node.format()
            node.start()
            history.use_new_cluster(judge.clients, TOPICS)
            cluster.halt([node], "stop")

            start_other(node)
            change(judge, node)
            equal(trial.findings, [], "what the judge has found in the other program")
            cluster.halt([node], how)
            is_clean = os.path.exists(node.directories[0] / ".kafka_cleanshutdown")
            check(is_clean == (how == "stop"), f"the marker of a clean stop after a {how}")

            node.program = ottla_binary()
            node.log.unlink()
            for end in ("kill", "stop", "stop"):
                node.start()
                check_whole(judge, node)
                cluster.halt([node], end)


def start_kafka(node):
    node.process = reference.start(node.folder, node.port, popen=bound.popen)


def start_previous_release(node):
    node.program = released.program(released.COMMITS[-1])
    node.start()


def hand_over_to_previous_release(how):
    try:
        released.build(released.COMMITS[-1])
    except Unavailable as e:
        raise Skip(str(e)) from None
    hand_over(start_previous_release, how)


@case(seconds=400, needs=("java",))
def kafka_stops():
    hand_over(start_kafka, "stop")


@case(seconds=400, needs=("java",))
def kafka_is_killed():
    hand_over(start_kafka, "kill")


@case(seconds=1800, needs=())
def the_previous_release_stops():
    hand_over_to_previous_release("stop")


@case(seconds=1800, needs=())
def the_previous_release_is_killed():
    hand_over_to_previous_release("kill")


if __name__ == "__main__":
    main()
