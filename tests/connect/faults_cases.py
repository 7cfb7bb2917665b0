"""Connectors while their workers are killed and frozen, and at other limits. Sources must store each line once, and sinks lose none."""

import contextlib
import json
import os
import pathlib
import signal
import tempfile
import threading

from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, PLAIN_JSON, STRINGS, Connect, ConnectNode, ConnectWeb, route
from lib.family import frozen_family
from lib.nodes import BOTH, Nodes, NodeWithClock
from lib.proxy import Proxy
from lib.web import NodeWeb
from lib.wire import Connection
from postgres_source.tools import config_of, logical_postgres, values_of, wait_streaming

SOURCES = 4
GROUP = "ottla-connect"


class Load(threading.Thread):
    """Appends numbered lines to some files, for as long as it is a context."""

    def __init__(self, folder):
        super().__init__(daemon=True)
        self.paths = [os.path.join(folder, f"in-{i}") for i in range(SOURCES)]
        self.copy, self.count, self.end = os.path.join(folder, "copy"), 0, threading.Event()
        self.append()

    def append(self):
        for i, path in enumerate(self.paths):
            with open(path, "a", encoding="ascii") as file:
                file.write("".join(f"{i} {n}\n" for n in range(self.count, self.count + 25)))
        self.count += 25

    def run(self):
        while not self.end.wait(0.05):
            self.append()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.end.set()
        self.join()

    def create_connectors(self, connect, replicas):
        creation = {"topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": str(replicas)}
        for i, path in enumerate(self.paths):
            connect.create(f"in-{i}", {"connector.class": "FileStreamSource", "file": path, "topic": f"t{i}", **STRINGS, **creation})
        connect.create("out", {"connector.class": "FileStreamSink", "file": self.copy, "topics.regex": r"t\d", "tasks.max": "3", **STRINGS})

    def wait_stored(self, connect):
        """Until each source has stored what its file has now."""
        sizes = [os.path.getsize(path) for path in self.paths]
        for i, size in enumerate(sizes):

            def is_stored(i=i, size=size):
                status, answer = connect.ask("GET", route(f"in-{i}", "/offsets"))
                return status == 200 and any(o["offset"]["position"] >= size for o in answer["offsets"])

            wait_for(is_stored, f"in-{i} to store {size} bytes", TIMEOUT, 0.2)

    def check_lines(self, connect):
        self.wait_stored(connect)
        wanted = [[f"{i} {n}" for n in range(self.count)] for i in range(SOURCES)]
        for i, lines in enumerate(wanted):
            equal([r["value"] for r in connect.wait_records(f"t{i}", self.count)], lines, f"the lines of t{i}")

        everything = {line for lines in wanted for line in lines}
        copy = pathlib.Path(self.copy)
        wait_for(lambda: everything <= set(copy.read_text(encoding="ascii").splitlines()), "every line in the sink", TIMEOUT, 0.5)


def workers_of(connect):
    """The worker of each source; None unless all of them are running without a cause to wait."""
    status, answer = connect.ask("GET", "/connectors?expand=status")
    if status != 200:
        return None
    tasks = {name: one["status"]["tasks"] for name, one in answer.items()}
    failed = [t for some in tasks.values() for t in some if t["state"] == "FAILED"]
    check(not failed, failed)
    sources = {name: some[0] for name, some in tasks.items() if name != "out"}
    if any(task["state"] != "RUNNING" or "trace" in task for task in sources.values()):
        return None
    return {name: task["worker_id"] for name, task in sources.items()}


def wait_workers(connect, without=None):
    def placed():
        workers = workers_of(connect)
        return workers and without not in workers.values() and workers

    return wait_for(placed, f"all sources to run, and none on {without}", TIMEOUT, 0.3)


def wait_members(connect, count):
    def have_joined():
        with Connection(connect.bootstrap) as connection:
            [found] = connection.call("FindCoordinator", 4, keyType=0, coordinatorKeys=[GROUP])["coordinators"]
        if found["errorCode"]:
            return False
        with Connection(f"{found['host']}:{found['port']}") as connection:
            [group] = connection.call("DescribeGroups", 5, groups=[GROUP])["groups"]
        return group["groupState"] == "Stable" and len(group["members"]) == count

    wait_for(have_joined, f"{count} workers in the group", TIMEOUT, 0.3)


def kill_with_web_process(node):
    """The web process would otherwise notice its node's end, and stop its tasks in good order."""
    tasks = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
    node.freeze()
    [web_process] = [int(child) for task in tasks for child in (task / "children").read_text().split()]
    os.kill(web_process, signal.SIGKILL)
    node.kill()


@case(seconds=900, needs=())
def nodes_are_killed_under_load():
    """Three times the node that runs one of the sources, with its web process."""
    with tempfile.TemporaryDirectory() as temporary:
        files, workers = os.path.realpath(temporary), [f"127.0.0.1:{free_port()}" for _ in range(3)]
        settings = {"ottla_web_listeners": tuple(f"HTTP://{worker}" for worker in workers), "ottla_connect_allowed_paths": files,
                    "offsets_topic_num_partitions": 3, "transaction_state_log_num_partitions": 3}  # fmt: skip
        with Nodes(BOTH, BOTH, BOTH, **settings) as nodes:
            connects = [Connect(NodeWeb(f"http://{worker}"), node.bootstrap) for worker, node in zip(workers, nodes.all)]
            with Load(files) as load:
                load.create_connectors(connects[0], 3)
                for source in range(3):
                    wait_members(connects[0], 3)
                    load.wait_stored(connects[0])
                    victim = workers.index(wait_workers(connects[0])[f"in-{source}"])
                    node, other = nodes.all[victim], connects[victim - 1]

                    kill_with_web_process(node)
                    wait_workers(other, without=workers[victim])
                    load.wait_stored(other)

                    node.start()
                    nodes.complete()
                    NodeWeb(f"http://{workers[victim]}")
                    for topic in ("t0", "__transaction_state", "__consumer_offsets", "__ottla_connect_offsets"):
                        nodes.in_sync(node, topic, 3)
            load.check_lines(connects[0])


@case(seconds=600, needs=())
def a_frozen_worker_wakes_up():
    """It has lost its tasks meanwhile, and what it still has in hand is fenced. If it were frozen just before it fences, it
    would hit its successor: the case does that for it."""
    with tempfile.TemporaryDirectory() as temporary, contextlib.ExitStack() as stack:
        files = os.path.realpath(temporary)
        broker = stack.enter_context(Broker("ottla", extra={"group.min.session.timeout.ms": 1000}).start())
        settings = {"ottla.connect.allowed.paths": files, "ottla.connect.session.timeout.ms": 3000}
        webs = [stack.enter_context(ConnectWeb(broker.bootstrap, settings)) for _ in range(2)]

        with Load(files) as load:
            load.create_connectors(webs[0], 1)
            for source in range(3):
                wait_members(webs[0], 2)
                load.wait_stored(webs[0])
                worker = wait_workers(webs[0])[f"in-{source}"]
                zombie, other = webs if webs[0].web.address.endswith(worker) else webs[::-1]
                with frozen_family(zombie.web.process.pid):
                    wait_workers(other, without=worker)
                    load.wait_stored(other)
                    wait_for(lambda source=source: fence(broker, f"{GROUP}-in-{source}-0"), "the successor to be fenced")
                    load.wait_stored(other)
        load.check_lines(webs[0])


@case(seconds=600, needs=())
def a_commit_without_an_answer():
    """It may have happened or not. If not, its open transaction hides the newer offsets of another source, which must wait."""
    never_aborts = {"transaction.abort.timed.out.transaction.cleanup.interval.ms": 3600000}
    lines = {"near": [], "far": []}

    def append(name, line):
        lines[name].append(line)
        with open(os.path.join(files, name), "a", encoding="ascii") as file:
            file.write(f"{line}\n")

    def check_lines(name):
        equal([r["value"] for r in near.wait_records(name, len(lines[name]))], lines[name], f"the lines of {name}")

    with tempfile.TemporaryDirectory() as temporary, Broker("ottla", extra=never_aborts) as broker, contextlib.ExitStack() as stack:
        files, proxy = os.path.realpath(temporary), Proxy(broker)
        broker.start()
        near, far = (
            stack.enter_context(ConnectWeb(address, {"ottla.connect.host.name": host, "ottla.connect.allowed.paths": files}))
            for host, address in (("near", broker.bootstrap), ("far", proxy.address))
        )
        for name, connect in (("near", near), ("far", far)):
            append(name, "first")
            connect.create(name, {"connector.class": "FileStreamSource", "file": os.path.join(files, name), "topic": name, **STRINGS})
            check_lines(name)

        for loses in ("answer", "request"):
            proxy.loses = loses
            append("far", loses)
            wait_for(lambda: proxy.is_down, "the commit to be lost", TIMEOUT)
            append("near", loses)
            check_lines("near")
            near.restart("near")
            if loses == "request":
                check("left a transaction open" in near.expect(503, "GET", route("near", "/offsets"))["message"], "hidden offsets")
                near.wait_trace("near", "left a transaction open")

            proxy.is_down = False
            for name in lines:
                append(name, "next")
                check_lines(name)


@case(seconds=600, needs=())
def offsets_outlast_their_retention():
    """Those of a deleted sink, which has left its group after the others, show when it is over."""
    retention = {"offsets.retention.minutes": 1, "offsets.retention.check.interval.ms": 500}
    with NodeWithClock(retention) as cluster, tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        bootstrap, files = cluster[1].bootstrap, os.path.realpath(folder)
        settings = {"ottla.connect.allowed.paths": files, "ottla.connect.session.timeout.ms": 600_000}  # it outlasts the clock's jumps
        worker = stack.enter_context(ConnectWeb(bootstrap, settings))

        def create(connect, name):
            connect.create(name, {"connector.class": "FileStreamSink", "file": f"{files}/{name}", "topics": "t", **PLAIN_JSON})
            wait_for(lambda: committed(name) == 1, f"the offset of {name}", TIMEOUT, 0.2)

        def committed(name):
            with Connection(bootstrap) as connection:
                asked = [{"name": "t", "partitionIndexes": [0]}]
                topics = connection.call("OffsetFetch", 5, groupId=f"connect-{name}", topics=asked)["topics"]
            return topics[0]["partitions"][0]["committedOffset"] if topics else None

        def is_empty(name):
            return not cluster[1].ask("DescribeGroups", 5, groups=[f"connect-{name}"])["groups"][0]["members"]

        def mentions(name):
            """In the coordinator's log, which gets a record whenever the group becomes empty."""
            return run([ottla_binary(), "consume", "__consumer_offsets", "-e", "-f", "key-value", "-b", bootstrap]).count(f"connect-{name}")

        def has_expired():
            cluster.advance(2000)
            return committed("deleted") == -1

        worker.produce("t", ["1"])
        with ConnectWeb(bootstrap, {**settings, "ottla.connect.host.name": "away"}) as other:
            create(other, "homeless")
        for name in ("paused", "stopped", "failed"):
            create(worker, name)
        worker.pause("paused")
        worker.stop("stopped")
        worker.wait_tasks("paused", "PAUSED")
        worker.wait_tasks("stopped", "STOPPED", 0)
        worker.produce("t", ["{broken"])
        worker.wait_failed("failed")

        create(worker, "deleted")
        worker.delete("deleted")
        idle = ("homeless", "stopped", "failed")
        wait_for(lambda: all(map(is_empty, (*idle, "deleted"))), "the tasks to leave their groups", TIMEOUT)

        # The worker keeps real time. So it gets to renew the groups once between the node's jumps.
        before = {name: mentions(name) for name in idle}
        cluster.advance(15_000)
        wait_for(lambda: all(mentions(name) > before[name] for name in idle), "the worker to renew the groups", TIMEOUT, 1)
        wait_for(has_expired, "the deleted sink's offset to expire", TIMEOUT)
        names = ("homeless", "paused", "stopped", "failed")
        equal({name: committed(name) for name in names}, dict.fromkeys(names, 1), "the offsets")


@case(seconds=600, needs=())
def statuses_that_cannot_be_written():
    """A task fails meanwhile. Its own process says so, and the others cease to say RUNNING."""
    with ConnectNode() as node, ConnectWeb(node.bootstrap, {"ottla.connect.run.tasks": "never"}) as other:

        def limit_statuses(size):
            command = ["config", "set", "topic", "__ottla_connect_status", f"max.message.bytes={size}"]
            run([ottla_binary(), *command, "-b", node.bootstrap])

        for name in ("idle", "out"):
            node.produce(name, ["1"])
            node.create(name, {"connector.class": "FileStreamSink", "file": node.path(name), "topics": name, **PLAIN_JSON})
            other.wait_running(name)

        limit_statuses(10)
        node.broker.wait_for_log("Cannot write to the topic __ottla_connect_status")
        node.produce("out", ["{broken"])
        node.broker.wait_for_log("task 0 of out has failed")
        check("VALUE_CONVERTER" in node.wait_failed("out"), "the cause")
        equal(other.wait_trace("out", "Its state is not known")["state"], "UNASSIGNED", "in another process")
        with ConnectWeb(node.bootstrap, {"ottla.connect.run.tasks": "never"}) as late:
            equal(late.status("out")["tasks"][0]["state"], "UNASSIGNED", "in a process that reads it for the first time")

        limit_statuses(1000000)
        other.wait_failed("out")
        other.wait_running("idle")
        node.change("out", {"errors.tolerance": "all"})
        node.wait_running("out")


@case(seconds=600, needs=())
def a_batch_with_more_schemas_than_a_pool_holds():
    """Each event of an outbox has its own, in a snapshot that must not start over."""
    events, fields = 1200, 100
    with logical_postgres() as database, ConnectNode() as node:
        # A nested object's schema is named by its path, so one long name makes all of them large.
        database.rows(f"""create table outbox (id int primary key, aggregatetype text, aggregateid text, payload text);
            insert into outbox select i, 'a', i, json_build_object(repeat('n', 500) || i,
                (select json_object_agg('f' || f, '{{}}'::json) from generate_series(1, {fields}) f))
            from generate_series(1, {events}) i""")
        outbox = {"transforms": "o", "transforms.o.type": "EventRouter", "transforms.o.table.expand.json.payload": "true"}
        node.create("shop", config_of(database, "shop", outbox))
        node.broker.wait_for_log("the snapshot has ended")
        wait_streaming(database)

        records = node.wait_records("outbox.event.a", events)
        inner = {f"f{f + 1}": {} for f in range(fields)}
        wrong = [i for i, value in enumerate(values_of(records), 1) if value != {"n" * 500 + str(i): inner}]
        equal((len(records), len(wrong)), (events, 0), "how many events there are, and how many are not the row's JSON")


@case(seconds=600, needs=())
def an_object_with_more_schemas_than_a_pool_holds():
    """It is closed early. Otherwise each new instance would read the same records, and give them up."""
    with ConnectNode() as node:
        node.produce("t", [json.dumps({"schema": {"type": "int32", "doc": f"{i:100000}"}, "payload": i}) for i in range(250)])
        config = {"connector.class": "ObjectSink", "topics": "t", "directory": node.path("out"), "file.compression.type": "none"}
        node.create("out", {**config, "rotate.schedule.interval.ms": 3600000})

        [path] = wait_for(lambda: list(pathlib.Path(node.path("out")).rglob("*.jsonl")), "an object", TIMEOUT)
        numbers = [int(line) for line in path.read_text(encoding="ascii").split()]
        check(numbers and numbers == list(range(len(numbers))), f"the object has {numbers}")


def fence(broker, transactional_id):
    with Connection(broker.bootstrap) as connection:
        return not connection.call("InitProducerId", 1, transactionalId=transactional_id, transactionTimeoutMs=1000)["errorCode"]


main()
