"""IcebergSink under kills, with two writers, and with a store that loses answers. SEED repeats the choices of a run."""

import json
import os
import random
import signal
import threading
import time

from lib import family, lake, s3
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode, ConnectWeb
from lib.lake_tables import EXPIRING, MAINTAINED, UPSERTS, Topic, check_snapshots, check_unique_keys
from lib.nodes import BOTH, Nodes
from lib.sinks import DAY, NOON, wait_committed

FAST = {"iceberg.control.commit.interval-ms": 100}


def signal_writer(node, chance, number):
    """Sends it to the process of one connector, and returns that; None: there is none right now."""
    writers = [pid for web in family.children(node.broker.process.pid) for pid in family.children(web)]
    try:
        os.kill(pid := chance.choice(writers), number)
    except (IndexError, ProcessLookupError):
        return None
    return pid


def stop_all(node, names):
    """Afterwards no file expires under a reader."""
    for name in names:
        node.wait_running(name)
        node.delete(name)
    wait_for(lambda: not any(family.children(web) for web in family.children(node.broker.process.pid)), "the writers to end", TIMEOUT)


def race(settings):
    seed = int(os.environ.get("SEED") or random.randrange(1 << 30))
    print(f"SEED={seed}")
    chance, upserts = random.Random(seed), UPSERTS.keys() <= settings.keys()

    with ConnectNode({"group.min.session.timeout.ms": 1000, "ottla.connect.session.timeout.ms": 4000}) as node:
        directory, topic, frozen = node.path("lake"), Topic(node.bootstrap, 3), None
        for name, buffer in (("one", 1 << 20), ("two", 3000)):
            node.create(name, lake.sink(node, "t", FAST | MAINTAINED | settings | {"buffer.max.bytes": buffer}))

        for step in range(1, 37):
            for partition in range(3):
                keys = range(partition, 120, 3)
                written, deleted = chance.choices(keys, k=chance.randint(1, 8)), chance.choices(keys, k=chance.randrange(3))
                topic.write(written, deleted, partition, NOON + step // 30 * DAY)
            time.sleep(chance.random() / 2)  # so that the fault meets any part of a commit

            if step % 12 == 4:
                frozen = signal_writer(node, chance, signal.SIGSTOP)
            elif step % 12 == 7 and frozen:
                os.kill(frozen, signal.SIGCONT)
            elif step == 20:
                node.broker.kill()
                node.start()
            elif step % 12 == 10:
                signal_writer(node, chance, signal.SIGKILL)
            end = topic.end()
            wait_for(lambda end=end: sum(lake.position(lake.metadata_in(directory, "t"))["offsets"]) == end, f"step {step}", TIMEOUT, 0.1)

        for name in ("one", "two"):
            wait_committed(node, name, topic.end())
        stop_all(node, ("one", "two"))
        table = lake.load_from(directory, "t")
        topic.check_rows(lake.rows(table), upserts)
        check_snapshots(table)
        check(int(table.current_snapshot().summary["total-data-files"]) < 36, "no files were merged")
        if upserts:
            check_unique_keys(table)


@case(seconds=600, needs=())
def two_writers_append_under_kills():
    race(EXPIRING)


@case(seconds=600, needs=())
def two_writers_upsert_under_kills():
    race(UPSERTS)


class Delay:
    """A trick of TrickyStore: the put waits until `end`."""

    def __init__(self):
        self.has_begun, self.has_ended = threading.Event(), threading.Event()

    def __call__(self, serve):
        self.has_begun.set()
        self.has_ended.wait()
        return serve()

    def wait(self):
        check(self.has_begun.wait(TIMEOUT), "no commit has come")

    def end(self):
        self.has_ended.set()


class TrickyStore(s3.S3Mock):
    """Each of the next puts of a table's version gets one of `tricks`, with the function that serves it."""

    def __init__(self):
        self.tricks = []
        super().__init__()

    def serve(self, request):
        serve = super().serve
        if request.method == "PUT" and request.target.endswith(".metadata.json") and self.tricks:
            return self.tricks.pop(0)(lambda: serve(request))
        return serve(request)

    def newest(self):
        names = [name for name in list(self.objects) if name.endswith(".metadata.json")]
        return max(names, key=lambda name: (len(name), name), default=None)

    def metadata(self):
        return self.newest() and json.loads(self.objects[self.newest()])

    def table(self):
        return lake.module("pyiceberg.table").StaticTable.from_metadata(f"s3://{s3.BUCKET}/{self.newest()}", lake.s3_properties(self.settings))


@case(seconds=600, needs=())
def answers_are_lost_and_a_version_comes_late():
    def lose_answer(serve):
        serve()
        return s3.error(500, "InternalError")

    def deny_success(serve):
        serve()
        return s3.error(412, "PreconditionFailed")

    with ConnectNode() as node, TrickyStore() as store:
        topic = Topic(node.bootstrap)
        store.tricks = [lose_answer, lose_answer, lose_answer, deny_success]
        node.create("lake", lake.sink(node, "t", store.settings | {"s3.request.timeout.ms": 3600000}))
        while store.tricks:
            topic.write("ab")
            lake.wait_position(node, store.metadata, topic.end())

        # The other writer has deleted the held version's number by the time that it lands.
        wait_committed(node, "lake", topic.end())
        store.tricks = [delay := Delay()]
        topic.write("c")
        delay.wait()
        topic.write(range(102))
        node.create("other", lake.sink(node, "t", store.settings | {"buffer.max.bytes": 1}))
        wait_committed(node, "other", topic.end())
        node.delete("other")
        delay.end()

        topic.write("d")
        wait_committed(node, "lake", topic.end())
        topic.check_rows(lake.rows(store.table()))

        # A store that stops taking the condition gets no version without it.
        newest, store.conditions = store.newest(), "refused"
        topic.write("e")
        check("answers 501" in node.wait_failed("lake") and store.newest() == newest, "a version was put without its condition")

        # A late version does not bring a deleted table back.
        store.conditions, store.tricks = "obeyed", [lambda serve: store.objects.clear() or serve()]
        node.restart("lake")
        node.wait_trace("lake", "is gone")
        check(not store.newest(), "the late version has stayed")


@case(seconds=600, needs=())
def an_unclean_election_cuts_the_log_under_a_busy_task():
    """By the task's next fetch the log has grown past its offset again, with the same timestamps. Only the leader epoch tells it."""
    with Nodes(BOTH, "broker", "broker", offsets_topic_replication_factor=3) as nodes, TrickyStore() as store:
        topic = Topic(nodes[1].bootstrap)

        def wait_leader(number):
            wait_for(lambda: nodes[number].leads("t", [0]), f"node {number} to lead", TIMEOUT)

        topic.cluster.insist("AlterPartitionReassignments", 0, topics=[{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": [2, 3]}]}])
        wait_for(lambda: sorted(nodes[1].partitions("t")[0]["isrNodes"]) == [2, 3], "the replicas", TIMEOUT)
        with ConnectWeb(nodes[1].bootstrap) as web:
            web.create("lake", lake.sink(web, "t", store.settings | {"s3.request.timeout.ms": 3600000}))
            topic.write("a")
            wait_committed(web, "lake", 1)

            nodes[3].kill()
            wait_for(lambda: nodes[1].partitions("t")[0]["isrNodes"] == [2], "node 3 to fall behind", TIMEOUT)
            wait_leader(2)
            store.tricks = [delay := Delay()]
            topic.write("bc")
            delay.wait()

            nodes[2].kill()
            nodes[3].start()
            nodes.complete(TIMEOUT)
            topic.cluster.ask("ElectLeaders", 2, electionType=1, topicPartitions=[{"topic": "t", "partitions": [0]}], timeoutMs=30000)
            wait_leader(3)
            topic.write("defg")
            equal(topic.end(), 5, "the end of the log")
            nodes[2].start()
            delay.end()

            wait_for(lambda: lake.position(store.metadata())["offsets"] == [5], "the last records", TIMEOUT)
            topic.check_rows(lake.rows(store.table()))


if __name__ == "__main__":
    main()
