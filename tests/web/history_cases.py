"""The history that nodes keep, as the console asks for it. Steps are short here, so that no case waits for long."""

import contextlib
import os
import subprocess
import threading
import time

from lib import wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import Nodes
from lib.records import batch
from lib.sasl import Connection, Guarded
from lib.web import Web

STEP = 200  # ms
FAST = {"ottla.history.step.ms": STEP, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0}
MINUTE = "span=60000&points=300"  # a point for each step
FILE = ".ottla-history"


def ottla(node, *words, stdin=None):
    return run([ottla_binary(), *words, "-b", node.bootstrap], stdin=stdin)


def history(web, of="", query=MINUTE):
    status, found = web.ask(f"/api/{of}history?{query}")
    return found if status == 200 else None


def known(found, name):
    return [v for v in (found or {"series": {}})["series"].get(name, []) if v is not None]


def states(found):
    return {node["id"]: node["state"] for node in found["nodes"]} if found else {}


def await_history(web, of, holds, what):
    """The first answer for which `holds` is true."""
    return wait_for(lambda: (found := history(web, of)) and holds(found) and found, what, seconds=60, pause=0.1)


@contextlib.contextmanager
def traffic(nodes, **sizes):
    """Writes records of these sizes to partition 0 of each topic, at every broker: the leader takes them."""
    stop = threading.Event()

    def write():
        while not stop.wait(0.05):
            now = int(time.time() * 1000)
            data = [{"name": t, "partitionData": [{"index": 0, "records": batch([b"x" * n], now=now)}]} for t, n in sizes.items()]
            for node in nodes:
                with contextlib.suppress(OSError, wire.Closed), wire.Connection(node.bootstrap) as c:
                    c.call("Produce", 9, acks=1, timeoutMs=5000, topicData=data)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        stop.set()
        writer.join()


def fall_behind(node, *lags):
    """The group "readers" has read all of the new topic "orders" but that many records in each partition."""
    ottla(node, "topic", "create", "orders", "-p", str(len(lags)), "-r", "1")
    for partition in range(len(lags)):
        ottla(node, "produce", "orders", "-p", str(partition), stdin=b"x\n")
    ottla(node, "consume", "orders", "-g", "readers", "-e")
    for partition, lag in enumerate(lags):
        ottla(node, "produce", "orders", "-p", str(partition), stdin=b"x\n" * lag)


def has_both_topics(found):
    sizes = [(t["name"], round(t["bytes_in"] / t["records_in"], -3)) for t in found["topics"] if t["records_in"]]
    return sizes == [("large", 50000), ("small", 1000)]


@case(needs=(), seconds=150)
def any_node_shows_the_whole_cluster():
    with Nodes("controller", "broker", "broker", "broker", **FAST) as nodes, Web(nodes[2].bootstrap) as web:
        for topic, broker in (("small", 3), ("large", 4)):
            wanted = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": [broker]}]}
            equal(wire.errors_in(nodes[2].ask("CreateTopics", 7, topics=[wanted], timeoutMs=30000)), {0}, topic)
        fall_behind(nodes[2], 70, 5, 2)
        with traffic([nodes[3], nodes[4]], small=1000, large=50000):
            await_history(web, "", has_both_topics, "the top talkers, with the size of their records")
            await_history(web, "topics/small/", lambda f: any(known(f, "records_in")), "the traffic of a topic")
            await_history(web, "nodes/4/", lambda f: known(f, "produce_p99_ms"), "latencies")
        idle = await_history(web, "nodes/2/", lambda f: known(f, "bytes_in"), "a broker without traffic")
        equal(set(known(idle, "bytes_in")), {0}, "its traffic")

        found = await_history(web, "groups/readers/", lambda f: known(f, "lag_seconds"), "the lag of the group")
        equal(set(known(found, "lag_records")), {77}, "its lag in partitions on three brokers")
        await_history(web, "", lambda f: known(f, "lag_records")[-1:] == [77], "the lag of all groups")
        await_history(web, "", lambda f: sum(bool(known(n, "disk_percent")) for n in f["nodes"]) == 4, "every node's disk")
        await_history(web, "nodes/1/", lambda f: any(known(f, "memory")), "the node that is only a controller")

        killed_ms = int(time.time() * 1000)
        nodes[4].kill()
        await_history(web, "", lambda f: states(f) == {1: "ok", 2: "ok", 3: "ok", 4: "away"}, "the others to go on")
        found = await_history(web, "", lambda f: f["series"].get("lag_records", [0])[-5:] == [None] * 5, "a gap in the lag")
        equal(set(known(found, "lag_records")) - {0, 77}, set(), "lags without the partition of that node")

        # Its past is gone with it, so the others' sums are whole only since it was fenced.
        found = await_history(web, "topics/large/", lambda f: known(f, "bytes_in"), "sums after it was fenced")
        before = (killed_ms - found["start"]) // found["step"]
        equal(set(found["series"]["bytes_in"][:before]), {None}, "the past of a topic that was on that node")
        check(0 in found["at_least"]["bytes_in"][:before], "what the others know is missing")
        check("at_least" not in history(web, "nodes/3/"), "the past of another node is whole")

        for node in (nodes[2], nodes[3], nodes[1]):
            node.process.terminate()
            equal(node.ended(), 0, f"the exit status of node {node.id}")


@case(needs=(), seconds=120)
def it_begins_when_asked_and_outlives_a_kill():
    with Broker("ottla", extra=FAST) as broker, Web(broker.start().bootstrap) as web:
        path = os.path.join(broker.data, FILE)
        ottla(broker, "topic", "create", "orders", "-p", "1")
        check(not os.path.exists(path), "a node that nobody has asked keeps a history")
        with traffic([broker], orders=100):
            before = await_history(web, "topics/orders/", lambda f: any(known(f, "bytes_in")), "traffic")
        index = next(i for i, v in enumerate(before["series"]["bytes_in"]) if v)
        query = f"span={STEP}&points=1&end={before['start'] + (index + 1) * STEP}"
        broker.kill()
        time.sleep(3 * STEP / 1000)  # at least one step without the node
        away = int(time.time() * 1000) - STEP
        written = os.stat(path).st_mtime_ns
        broker.start()
        wait_for(lambda: os.stat(path).st_mtime_ns != written, "the history to go on without being asked")
        after = wait_for(lambda: known(history(web, "topics/orders/", query), "bytes_in"), "the step from before")
        check(after[0] >= before["series"]["bytes_in"][index] / 2, f"{after} after the kill")
        equal(known(history(web, "", f"span={STEP}&points=1&end={away}"), "memory"), [], "while the node was away")
        check(os.path.getsize(path) < 6 << 20, "the file is larger than a few MB")

        check(broker.stop(), "the node does not stop cleanly")
        with open(path, "wb") as f:
            f.write(b"something else")
        broker.start()
        await_history(web, "", lambda f: known(f, "memory"), "a new history")
        equal(known(history(web, "topics/orders/", query), "bytes_in"), [], "the old one")
        wait_for(lambda: "the history starts over" in broker.log_tail(), "a line in the log")


@case(needs=())
def a_node_without_it_serves_all_the_same():
    for state, extra in (("disabled", {"ottla.history.enable": "false"}), ("no_file", FAST)):
        with Broker("ottla", extra=extra) as broker, Web(broker.start().bootstrap) as web:
            path = os.path.join(broker.data, FILE)
            if state == "no_file":
                os.mkdir(path)
            found = await_history(web, "", lambda f, s=state: set(states(f).values()) == {s}, state)
            equal(found["series"], {}, "its series")
            ottla(broker, "topic", "create", "orders", "-p", "1")
            ottla(broker, "produce", "orders", stdin=b"x\n")
            if state == "no_file":
                os.rmdir(path)
                await_history(web, "", lambda f: known(f, "memory"), "the history to begin when it can")
            equal(os.path.exists(path), state == "no_file", "is there a file")
            check(broker.stop(), "the node does not stop cleanly")


@case(needs=())
def wrong_input_is_refused():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        for path, status in [
            ("history?span=0", 400),
            ("history?points=2001", 400),
            ("history?end=yesterday", 400),
            (f"history?span={1 << 50}&end=1&points=1", 200),
            (f"history?span=1&end={1 << 50}&points=2000", 200),
            ("nodes/first/history", 404),
            ("topics/missing/history", 404),
            ("groups/%3Cnone%3E%2F/history", 200),
        ]:
            wait_for(lambda p=path, s=status: web.ask(f"/api/{p}")[0] == s, f"status {status} for {path}")
        equal(states(history(web, "nodes/77/")), {77: "away"}, "a node that does not exist")
        for setting in ("ottla.history.enable=perhaps", "ottla.history.step.ms=1", "ottla.metrics.aliases=1"):
            command = [ottla_binary(), "server", broker.properties, "--override", setting]
            got = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=30, check=False)
            check(got.returncode and f"{setting}: expected" in got.stderr, f"{setting}: {got.stderr}")


@case(needs=(), seconds=120)
def acls_decide_what_a_user_sees():
    rules = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    login = ("-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-256")
    with Guarded(**rules, **FAST).start() as broker, Web(broker.guarded, *login) as web:
        web.login = "Basic Ym9iOmI="  # bob
        ottla(broker, "topic", "create", "open", "secret", "-p", "1")
        allow = {"resourceName": "open", "resourcePatternType": 3, "principal": "User:bob", "host": "*"}
        acls = [{**allow, "resourceType": kind, "operation": 8, "permissionType": 3} for kind in (2, 3)]  # Describe
        with wire.Connection(broker.bootstrap) as c:
            equal(wire.errors_in(c.call("CreateAcls", 3, creations=acls)), {0}, "the ACLs")
            asked = {"spanMs": 1000, "points": 1, "top": 1}
            with Connection(broker.guarded, "PLAIN", "alice", "secret") as alice:
                equal(alice.call("DescribeHistory", 0, **asked)["enabled"], False, "recording for a user without rights")
            equal(c.call("DescribeHistory", 0, **asked)["enabled"], True, "recording for a super user")
        with traffic([broker], open=10, secret=10000):
            found = await_history(web, "", lambda f: f["topics"], "the topics that bob may see")
        equal(([t["name"] for t in found["topics"]], found["allowed"], found["series"]), (["open"], False, {}), "the cluster")
        for of, status in [("topics/open", 200), ("groups/open", 200), ("topics/secret", 403), ("topics/missing", 403),
                           ("groups/secret", 403), ("nodes/1", 403), ("nodes/77", 403)]:  # fmt: skip
            wait_for(lambda o=of, s=status: web.ask(f"/api/{o}/history")[0] == s, f"status {status} for {of}")


@case(seconds=170, needs=("browser",))
def charts():
    with Broker("ottla", extra={**FAST, "ottla.history.enable": "true"}) as broker, Web(broker.start().bootstrap) as web:
        fall_behind(broker, 77)
        with traffic([broker], orders=1000):
            web.browse("history", "charts")


if __name__ == "__main__":
    main()
