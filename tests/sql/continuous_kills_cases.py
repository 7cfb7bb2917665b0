"""Continuous queries under load, while processes and nodes are killed: the output must be that of the same SELECT, over the records
that were in time."""

import contextlib
import itertools
import os
import signal
import threading

from lib import pgwire, records, sasl, sql
from lib.broker import NO_RETENTION, Broker
from lib.case import Failure, case, equal, main, running, wait_for
from lib.nodes import BOTH, Nodes
from lib.validation import outcome
from lib.web import AUTHORIZER, SCRAM

from front import own_listener
from queries import BROKER, TOKENS, WEB, allow, log_in, now, shown, wait_for_rows, workers_of
from topics import expect, lines, write

BATCHES = itertools.count()
WINDOWS = {"tumbled": "date_bin('500 ms', _timestamp, 'epoch')", "hopped": "hop(_timestamp, '1 s', '500 ms')"}
WINDOWED = "select w, _partition as p, count(*), sum(n), max(_offset) as last from t, {window} w {where} group by 1, 2"
PLAIN = {
    "filtered": "select _key, n from t where n % 3 > 0",
    "joined": "select t._key, n, name from t join latest.names using (_key)",
}
WINDOWS_WAIT = 180  # seconds; after one outage upon another, windows stay open for up to 90
SHARED = "select count(*) from ottla.queries where node like '%, %'"


@contextlib.contextmanager
def traffic(service):
    """Each key stays in one partition."""
    done = threading.Event()

    def produce():
        while not done.wait(0.03):
            n = next(BATCHES)
            write(service, "t", [(str(n % 4), {"n": 5 * n + i}) for i in range(5)], partition=n % 4)

    thread = threading.Thread(target=produce)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def create_four_queries(service, c):
    service.create("t", partitions_count=4)
    service.create("names")
    write(service, "names", [(str(i), {"name": f"name {i}"}) for i in range(3)])
    write(service, "t", [("0", {"n": -1})], now=now() + 1000)
    for name, query in {**PLAIN, **{name: WINDOWED.format(window=window, where="") for name, window in WINDOWS.items()}}.items():
        service.create(name)
        c.rows(f"create continuous query {name} with (start = 'earliest', grace = '500 ms') as insert into {name} {query}")


def wait_for_progress(c):
    """All four have counted records that are written from now on, and have stored more results."""
    (written,) = lines(c, "select count(*) from t")
    before = dict(c.rows("select name, records_out from ottla.queries"))

    def have_moved():
        rows = c.rows("select name, records_in, records_out from ottla.queries")
        return all(int(n) > int(written) and out != before[name] for name, n, out in rows)

    wait_for(have_moved, "all queries to go on", seconds=WINDOWS_WAIT, pause=0.3)


def check_four_queries(c):
    (written,) = lines(c, "select count(*) from t")
    wait_for(lambda: lines(c, "select sum(lag) from ottla.lag") == ["0"], "all windows to close", seconds=WINDOWS_WAIT, pause=0.3)
    for name in (*PLAIN, *WINDOWS):
        wait_for_rows(c, name, int(shown(c, name, "records_out")))
        equal(shown(c, name, "records_in, records_out"), f"{written}|{lines(c, f'select count(*) from {name}')[0]}", f"the counts of {name}")

    for name, query in PLAIN.items():
        columns = "_key, n, name" if name == "joined" else "_key, n"
        expect(c, f"select {columns} from {name} order by _key, _offset", *lines(c, f"{query} order by 1, t._offset"))

    # A busy machine makes records late. A row's last offset says which were in time.
    for name, window in WINDOWS.items():
        in_time = f"exists (select from {name} o where o.w::timestamptz = w.w and o.p = t._partition and t._offset <= o.last)"
        wanted = lines(c, WINDOWED.format(window=window, where=f"where {in_time}") + " order by 1, 2")
        expect(c, f"select w::timestamptz, p, count, sum, last from {name} order by 1, 2", *wanted)
        expect(c, f"select count(distinct _offset * 4 + _partition) from t, {window} w where not {in_time}", shown(c, name, "late_records"))


def kill(service):
    workers = workers_of(service.process)
    service.process.kill()
    service.process.wait()
    wait_for(lambda: not any(map(running, workers)), "the workers to die with their web process")


@case(needs=(), seconds=240)
def killed_processes():
    with Broker("ottla", extra={**NO_RETENTION, **BROKER}) as broker:
        first = sql.Sql(broker.start().bootstrap, *WEB)
        try:
            with first.connect() as c:
                create_four_queries(first, c)
                with traffic(first):
                    wait_for_progress(c)
                    workers = workers_of(first.process)
                    equal(len(workers), 4, "the workers")
                    for pid in workers:
                        os.kill(pid, signal.SIGKILL)
                    wait_for_progress(c)
                    kill(first)
        finally:
            first.process.kill()

        with sql.Sql(broker.bootstrap, *WEB) as second, second.connect() as c:
            with traffic(second):
                wait_for_progress(c)
            check_four_queries(c)


@case(needs=(), seconds=240)
def two_web_processes():
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        other = sql.Sql(service.bootstrap, *WEB)
        try:
            create_four_queries(service, c)
            with traffic(service):
                wait_for(lambda: lines(c, SHARED) == ["2"], "the partitions to be shared", pause=0.3)
                wait_for_progress(c)

                # Workers that have been replaced wake up, in the middle of whatever they did.
                sleepers = workers_of(other.process)
                for pid in sleepers:
                    os.kill(pid, signal.SIGSTOP)
                taken = f"select count(*) from ottla.queries where node ~ '^[^,]*:{service.port}$'"
                wait_for(lambda: lines(c, taken) == ["4"], "the takeover", pause=0.3)
                wait_for_progress(c)
                for pid in sleepers:
                    os.kill(pid, signal.SIGCONT)
                wait_for(lambda: lines(c, SHARED) == ["2"], "the partitions to be shared again", pause=0.3)
                wait_for_progress(c)

                kill(other)
                wait_for_progress(c)
            check_four_queries(c)
        finally:
            other.process.kill()


class Cluster:
    """Has what `write` and create_four_queries need of a service."""

    def __init__(self, nodes):
        self.nodes = nodes

    def create(self, topic, partitions_count=1):
        equal(self.nodes.create(self.nodes[1], topic, partitions_count, 3), 0, f"create {topic}")
        for node in self.nodes.all:
            self.nodes.in_sync(node, topic, 3)

    def append(self, topic, partition, values, time):
        """The batch keeps its time while it waits for a leader, and may be stored twice."""
        data = [{"name": topic, "partitionData": [{"index": partition, "records": records.batch(values, now=time)}]}]
        answers = (node.ask("Produce", 9, acks=-1, timeoutMs=5000, topicData=data) for node in itertools.cycle(self.nodes.all))
        wait_for(lambda: any(a and not outcome(a)["errorCode"] for a in itertools.islice(answers, 3)), "a leader", seconds=90, pause=0.2)


def despite_failures(action, what):
    """While a node dies or starts, a statement may fail."""

    def has_succeeded():
        with contextlib.suppress(AssertionError, Failure, OSError):
            return action() is not False

    wait_for(has_succeeded, what, seconds=90, pause=0.5)


@case(needs=(), seconds=600)
def three_nodes():
    """Each node dies in its turn: with its broker, its web process and its workers."""
    ports, listeners = zip(*(own_listener() for _ in range(3)))
    settings = {**BROKER, "ottla.sql.listeners": tuple(one["ottla.sql.listeners"] for one in listeners), "ottla.sql.threads": 1,
                "ottla.sql.continuous.session.timeout.ms": 3000, "broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500,
                "min.insync.replicas": 2}  # fmt: skip

    def wait_until_shared(port):
        def is_shared():
            with pgwire.Connection(port) as c:
                return lines(c, "select count(*) from ottla.queries where node like '%, %, %'") == ["2"]

        despite_failures(is_shared, "the partitions to be shared among three nodes")

    with Nodes(BOTH, BOTH, BOTH, **settings) as nodes:
        wait_for(lambda: all(node.says("connect with: psql") for node in nodes.all), "the listeners")
        cluster = Cluster(nodes)
        with pgwire.Connection(ports[0]) as c:
            create_four_queries(cluster, c)

        with traffic(cluster):
            for node, other_port in zip(nodes.all, ports[1:] + ports[:1]):
                wait_until_shared(other_port)
                workers = workers_of(node.process)
                equal(len(workers), 4, f"the workers of node {node.id}")
                node.kill()
                wait_for(lambda pids=workers: not any(map(running, pids)), "the workers to die with their node")

                with pgwire.Connection(other_port) as c:
                    despite_failures(lambda c=c: wait_for_progress(c), "the other nodes to take over")
                node.start()
                nodes.complete()
                for topic in ("t", "names", *PLAIN, *WINDOWS, "__consumer_offsets", "__transaction_state", "__ottla_queries"):
                    nodes.in_sync(node, topic, 3)
            wait_until_shared(ports[0])

        with pgwire.Connection(ports[0]) as c:
            check_four_queries(c)


@case(needs=("java",), seconds=900)
def apache_kafka():
    """With its transactions, groups and delegation tokens. The queries outlive a web process, and their first tokens."""
    settings = {**AUTHORIZER, **BROKER, **TOKENS, "super.users": "User:ANONYMOUS;User:alice", "delegation.token.max.lifetime.ms": 60000}
    options = (*SCRAM, *WEB, "-X", "ottla.sql.continuous.username=bob", "-X", "ottla.sql.continuous.password=b")
    with sasl.Guarded("kafka", **settings) as broker, sql.Sql(broker.start().bootstrap) as admin:
        allow(broker, "bob", "read,write topic __ottla_queries", "create-tokens user User:alice")
        with sql.Sql(broker.guarded, *options) as service, log_in(service, "alice", "secret") as c:
            other = sql.Sql(broker.guarded, *options)
            try:
                create_four_queries(admin, c)
                (first_end,) = lines(c, "select max(expires) from ottla.queries")
                with traffic(admin):
                    wait_for(lambda: lines(c, SHARED) == ["2"], "the partitions to be shared", seconds=60, pause=0.3)
                    wait_for_progress(c)
                    kill(other)
                    wait_for_progress(c)

                wait_for(lambda: lines(c, f"select now() > '{first_end}'") == ["t"], "the first tokens to end", seconds=90, pause=1)
                with traffic(admin):
                    wait_for_progress(c)
                check_four_queries(c)
            finally:
                other.process.kill()


if __name__ == "__main__":
    main()
