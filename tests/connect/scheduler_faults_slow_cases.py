"""A Scheduler while its workers and nodes are killed, frozen and cut off, and beside a second one. Each record must come once."""

import contextlib
import os
import random
import signal

from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectWeb
from lib.disks import create
from lib.family import children, frozen_family
from lib.incidents import again_and_again
from lib.nodes import BOTH, Nodes
from lib.proxy import Proxy
from lib.scheduler import HOUR, INPUT, LETTERS, SCHEDULER, STATE, TARGET, Application, now_ms, wait_figures
from lib.wire import Connection

story = case(seconds=600, needs=["python"])
SMALL = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
         "group.min.session.timeout.ms": 1000}  # fmt: skip


class Load:
    """Writes plain, moved, cancelled and bad records. A value has a number and the time."""

    def __init__(self, connect):
        connect.create("later", SCHEDULER)
        connect.wait_running("later")
        self.app, self.random, self.wanted, self.bad = Application(connect.bootstrap), random.Random(1), [], []

    def write(self):
        number = len(self.bad)
        self.bad.append(b"%d" % number)
        self.app.send(self.bad[-1])
        self.app.send(b"to be moved", id=f"m{number}", after=HOUR)
        self.app.write(b"to be cancelled", id=f"c{number}", after=HOUR)

        self.app.send(None, cancel=f"c{number}")
        for named in [{"id": f"m{number}"}] + [{}] * 10:
            due = now_ms() + self.random.randrange(3000)
            self.wanted.append(b"%d %d" % (len(self.wanted), due))
            self.app.send(self.wanted[-1], at=due, **named)
        self.app.flush()

    def advances(self):
        self.app.wait(len(self.wanted) + 1)

    def check(self, connect, name="later"):
        self.app.wait(len(self.wanted))
        wait_figures(connect, name, waiting=0, lag=0, dead_letters=len(self.bad))
        found = self.app.read()
        equal(sorted(one.value() for one in found), sorted(self.wanted), "the delivered records")
        check(all(one.timestamp()[1] >= int(one.value().split()[1]) for one in found), "a record has come early")
        self.app.expect(*self.bad, topic=LETTERS)


@story
def workers_are_killed_and_frozen():
    with Broker("ottla", extra=SMALL).start() as broker, contextlib.ExitStack() as stack:
        webs = [stack.enter_context(ConnectWeb(broker.bootstrap, {"ottla.connect.session.timeout.ms": 3000})) for _ in range(2)]
        load = Load(webs[0])
        with again_and_again(load.write):
            for _ in range(2):
                load.advances()
                for process in wait_for(lambda: [child for web in webs for child in children(web.web.process.pid)], "a task's process"):
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(process, signal.SIGKILL)

                load.advances()
                worker = webs[0].wait_running("later")[0]["worker_id"]
                with frozen_family(next(web for web in webs if web.web.address.endswith(worker)).web.process.pid):
                    load.advances()
        load.check(webs[0])


@story
def a_second_connector_takes_over():
    """It has another transactional id, and the second time the first connector wakes up as a zombie."""
    apart = {f"ottla.connect.{kind}.storage.topic": f"b-{kind}" for kind in ("config", "offset", "status")} | {"ottla.connect.group.id": "b"}
    with Broker("ottla", extra=SMALL).start() as broker, ConnectWeb(broker.bootstrap) as first, ConnectWeb(broker.bootstrap, apart) as second:
        load = Load(first)
        with again_and_again(load.write):
            load.advances()
            second.create("other", SCHEDULER)
            check("The connector other has taken over" in (trace := first.wait_failed("later")), trace)
            load.advances()

            with frozen_family(second.web.process.pid):
                first.restart("later")
                load.advances()
            load.advances()
            second.delete("other")
            first.restart("later")
        load.check(first)


@story
def commits_go_unanswered():
    with Broker("ottla", extra=SMALL) as broker:
        proxy = Proxy(broker)
        broker.start()
        with ConnectWeb(proxy.address) as worker:
            worker.bootstrap = broker.bootstrap
            load = Load(worker)
            with again_and_again(load.write):
                for loses in ("answer", "request") * 2:
                    proxy.loses = loses
                    wait_for(lambda: proxy.is_down, "a commit to be lost", TIMEOUT)
                    written = len(load.bad)
                    wait_for(lambda written=written: len(load.bad) > written + 60, "the outage to outlast the commit's retries", TIMEOUT)
                    proxy.is_down = False
                    load.advances()
            load.check(worker)


@story
def leaders_are_killed():
    with Nodes(BOTH, BOTH, BOTH, **SMALL) as nodes, ConnectWeb(",".join(node.bootstrap for node in nodes.all)) as worker:
        worker.web.create(TARGET, partitions_count=3, replication_factor=3, configs=[{"name": "min.insync.replicas", "value": "2"}])
        load = Load(worker)
        equal(worker.web.v3(f"topics/{STATE}/configs/min.insync.replicas")[1]["value"], "2", "min.insync.replicas of the state")
        with again_and_again(load.write):
            for topic in STATE, INPUT:
                load.advances()
                node = nodes[nodes[1].partitions(topic)[0]["leaderId"]]
                node.kill()
                load.advances()

                node.start()
                nodes.complete()
                for name in TARGET, INPUT, STATE, LETTERS, "__transaction_state":
                    nodes.in_sync(node, name, 3)
        load.check(worker)


@story
def input_is_taken_in_while_the_target_is_down():
    settings = {**SMALL, "offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1}
    with Nodes(BOTH, "broker", later=2, **settings) as nodes, ConnectWeb(nodes[1].bootstrap) as worker:
        app = Load(worker).app
        nodes[2].start()
        nodes.complete()
        with Connection(nodes[1].bootstrap) as connection:
            create(connection, "far", [[2]])
        nodes[2].signal(signal.SIGTERM)
        nodes[2].ended()
        worker.change("later", {"topic": "far", "input.topic": INPUT})
        worker.wait_running("later")

        app.write(b"cancelled", id="a", after=0)
        worker.wait_trace("later", "Cannot write to the topic far")
        app.send(None, cancel="a")
        app.send(b"1", after=0)
        app.write(b"2", after=0)
        wait_for(lambda: wait_figures(worker, waiting=2, lag=0)["late_ms"] > 1000, "the lateness to show", TIMEOUT)

        nodes[2].start()
        app.expect(b"1", b"2", topic="far")
        wait_figures(worker, waiting=0, late_ms=0, dead_letters=0)


@story
def records_are_delivered_while_the_leader_of_the_letters_is_dead():
    settings = {**SMALL, "offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1}
    with Nodes(BOTH, "broker", later=2, **settings) as nodes, ConnectWeb(nodes[1].bootstrap) as worker:
        app = Load(worker).app
        nodes[2].start()
        nodes.complete()
        worker.stop("later")
        wait_for(lambda: not worker.status("later")["tasks"], "the task to stop", TIMEOUT)
        app.ottla("topic", "delete", LETTERS)
        with Connection(nodes[1].bootstrap) as connection:
            create(connection, LETTERS, [[2]])
        worker.resume("later")
        worker.wait_running("later")
        nodes[2].kill()

        app.write(b"no time")
        worker.wait_trace("later", LETTERS)
        app.write(b"behind", after=0)
        app.expect(b"behind")
        nodes[2].start()
        app.expect(b"no time", topic=LETTERS)


if __name__ == "__main__":
    main()
