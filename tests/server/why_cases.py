"""Causes: `ottla why` and `ottla doctor` (docs/reference/operate/why.md)."""

import contextlib
import functools
import os
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import types
import urllib.request

from lib import bound, certificates, sasl, wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import Skip, case, check, equal, main, run, unique, wait_for
from lib.dead_port import DeadPort
from lib.health import check_healthy
from lib.nodes import Nodes, NodeWithClock
from lib.records import batch
from lib.why import HOUR_MS, LONG_SESSIONS, Classic, Modern
from lib.why import ask_for_leaders, causes, commit, coordinated, create, fill, produce, start_astray, why

FEW = {"offsets.topic.num.partitions": 1}
HASTY = {**FEW, **LONG_SESSIONS, "ottla.group.patience.ms": 200, "group.min.session.timeout.ms": 1, "group.consumer.assignment.interval.ms": 0}
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


def ottla(at, *words, status=0):
    return run([ottla_binary(), *words, "-b", at.bootstrap], status=status)


def wait_for_cause(broker, group, cause):
    return wait_for(lambda: (x := why(broker, "group", group))["cause"] == cause and x, f"{group} to be {cause}", 40)


def story(x):
    """Of each rebalance: who did what."""
    return [[(e["client"], e["cause"]) for e in r["events"]] for r in x["rebalances"]]


class Scraped(Broker):
    """A broker with /metrics."""

    def __init__(self, extra):
        self.http = free_port()
        super().__init__("ottla", extra={**extra, "ottla.http.listeners": f"HTTP://127.0.0.1:{self.http}"})

    def samples(self, family):
        """The lines of a family, without its name."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http}/metrics", timeout=30) as answer:
                return [line[len(family):] for line in answer.read().decode().splitlines() if line.startswith(family + "{")]
        except OSError:
            return []

    def has(self, family, sample):
        wait_for(lambda: any(sample in line for line in self.samples(family)), f"{sample} in {family}")


class ScrapedWithClock(NodeWithClock):
    samples, has = Scraped.samples, Scraped.has

    def __init__(self):
        self.http = free_port()
        super().__init__({"ottla.http.listeners": f"HTTP://127.0.0.1:{self.http}"})

    @property
    def bootstrap(self):
        return self[1].bootstrap


# ---- groups ----


@case(needs=())
def slow_gone_and_keeping_up():
    with ScrapedWithClock() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t", 2)
        fill(c, "t", 10)
        broker.advance(HOUR_MS)
        member = Classic(broker, "g", "t", "reader", (0, 1)).join()
        member.commit({0: 4, 1: 0})
        x = why(broker, "group", "g")
        equal((x["cause"], x["lag"], [p["cause"] for p in x["partitions"]]), ("slow", 6, ["slow", "none"]), "a group in old records")
        check(3600 <= x["lag_seconds"] < 3700 and "t:0, read by reader at 127.0.0.1" in x["why"], x)
        broker.has("ottla_group_lag_cause", '{group="g",cause="slow"} 1')
        member.leave("consumer poll timeout has expired.")
        x = why(broker, "group", "g")
        equal((x["cause"], story(x)), ("gone", [[("reader", "joined")], [("reader", "left")]]), "after it has left")
        check("poll timeout has expired" in ottla(broker, "why", "group", "g"), "the client's own reason is missing")
        broker.has("ottla_group_lag_cause", '{group="g",cause="gone"} 1')
        c.call("DeleteRecords", 2, topics=[{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 7}]}], timeoutMs=20000)
        broker.has("ottla_group_lag_cause", '{group="g",cause="lost"} 1')
        commit(c, "g", "t", {0: 10})
        equal([(g["name"], g["cause"], g["lag"]) for g in why(broker, "group")], [("g", "none", 0)], "all groups")
        ottla(broker, "why", "group", "nobody", status=1)


@case(needs=())
def stuck_and_never_committed():
    with Scraped(HASTY).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        fill(c, "t", 10)
        member = Classic(broker, "g", "t", "reader").join()
        equal(wait_for_cause(broker, "g", "never-committed")["lag"], 10, "records of a group without offsets")
        broker.has("ottla_group_lag_cause", '{group="g",cause="never-committed"} 1')
        x = wait_for(lambda: not member.commit({0: 7}) and (x := why(broker, "group", "g"))["cause"] == "stuck" and x, "commits of one offset")
        check("stayed at 7 of t:0" in x["why"] and "--from 7" in x["mend"], x)
        broker.has("ottla_group_lag_cause", '{group="g",cause="stuck"} 1')
        member.leave()
        for command in x["mend"].split("`")[1::2]:
            ottla(broker, *command.split()[1:])
        equal(why(broker, "group", "g")["lag"], 2, "after the advice was followed")


@case(needs=())
def transactions():
    with Scraped(HASTY).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        wait_for(lambda: not c.call("FindCoordinator", 3, keyType=1, key="w")["errorCode"], "a coordinator")
        made = wait_for(lambda: not (r := c.call("InitProducerId", 4, transactionalId="w", transactionTimeoutMs=600000))["errorCode"] and r, "an id")
        me = {"producerId": made["producerId"], "producerEpoch": made["producerEpoch"]}
        data = [{"name": "t", "partitionData": [{"index": 0, "records": batch([b"a", b"b"], attributes=0x10, baseSequence=0, **me)}]}]
        wait_for(lambda: wire.errors_in(c.call("Produce", 12, acks=-1, timeoutMs=20000, transactionalId="w", topicData=data)) <= {0}, "records")
        Classic(broker, "blocked", "t", "reader").join().commit({0: 0})
        check("a transaction is still open" in wait_for_cause(broker, "blocked", "stuck")["why"], "a group before an open transaction")
        me["producerEpoch"] = c.call("EndTxn", 5, transactionalId="w", committed=True, **me)["producerEpoch"]
        Classic(broker, "done", "t", "reader").join().commit({0: 2})
        Classic(broker, "not-done", "t", "reader").join().commit({0: 1})
        wait_for(lambda: why(broker, "group", "done")["lag"] == 1, "the marker")
        wait_for_cause(broker, "not-done", "stuck")
        equal(why(broker, "group", "done")["cause"], "none", "a group before a marker")
        broker.has("ottla_group_lag_cause", '{group="done",cause="none"} 1')

        def write_another(committed, lag):
            data[0]["partitionData"][0]["records"] = batch([b"c"], attributes=0x10, baseSequence=0, **me)
            wait_for(lambda: wire.errors_in(c.call("Produce", 12, acks=-1, timeoutMs=20000, transactionalId="w", topicData=data)) <= {0}, "a record")
            me["producerEpoch"] = c.call("EndTxn", 5, transactionalId="w", committed=committed, **me)["producerEpoch"]
            return wait_for(lambda: (x := why(broker, "group", "done"))["lag"] == lag and x, "the marker")["cause"]

        equal(write_another(False, 3), "none", "a group before aborted records")
        broker.has("ottla_group_lag_cause", '{group="done",cause="none"} 1')
        write_another(True, 5)
        wait_for_cause(broker, "done", "stuck")  # a committed record is behind them


@case(needs=())
def time_outs_of_classic_members():
    with Broker("ottla", extra=HASTY).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        Classic(broker, "silent", "t", "a", session_ms=300).join()
        x = wait_for(lambda: (x := why(broker, "group", "silent"))["state"] == "Empty" and x, "the session to end")
        last = x["rebalances"][-1]["events"][-1]
        check(last["cause"] == "session-timeout" and "a at 127.0.0.1" in last["text"] and "(300 ms)" in last["text"], last)

        first = Classic(broker, "waiting", "t", "a").join()
        second = Classic(broker, "waiting", "t", "b").begin_join()
        check("waits for a at 127.0.0.1" in wait_for_cause(broker, "waiting", "rebalancing")["why"], "whom it waits for")
        first.leave()
        second.end_join()
        equal(story(why(broker, "group", "waiting")), [[("a", "joined")], [("b", "joined"), ("a", "left")]], "rebalances")

        late = Classic(broker, "late", "t", "a", rebalance_ms=2000).join()  # its SyncGroup must come within this time, too
        Classic(broker, "late", "t", "b", rebalance_ms=2000).join()
        late.commit({0: 0})
        x = why(broker, "group", "late")
        check(("a", "rebalance-timeout") in sum(story(x), []), x)
        check(("a", "OffsetCommit", "UNKNOWN_MEMBER_ID") in [(e["client"], e["request"], e["cause"]) for e in x["events"]], x)


@case(needs=())
def rebalances_of_consumer_groups():
    with Broker("ottla", extra=HASTY).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t", 2)
        fill(c, "t", 1)
        first = Modern(broker, "g", "t", "a", rebalance_ms=300)
        wait_for(lambda: len(first.beat()) == 2, "both partitions")
        second = Modern(broker, "g", "t", "b")
        check("waits for a at 127.0.0.1" in wait_for_cause(broker, "g", "rebalancing")["why"], "whom it waits for")
        wait_for(lambda: len(first.beat()) == 1, "the request to give up a partition")  # which it never answers
        wait_for(lambda: len(second.beat()) == 2, "the other's partitions")
        second.leave()
        x = why(broker, "group", "g")
        equal(story(x), [[("a", "joined")], [("b", "joined"), ("a", "rebalance-timeout")], [("b", "left")]], "rebalances")
        equal([r["result"].split(" has ")[1] for r in x["rebalances"]], ["1 member", "1 member", "0 members"], "their results")


def told(broker, group):
    return [cause for rebalance in story(why(broker, "group", group)) for _, cause in rebalance]


@case(needs=())
def static_members_and_changes():
    with Scraped(HASTY).start() as broker, wire.Connection(broker.bootstrap, client_id="a") as c:
        for topic in ("t", "u"):
            create(c, topic)
        coordinated(c, "g")

        def beat(member, epoch, **fields):
            answer = c.call("ConsumerGroupHeartbeat", 1, groupId="g", memberId=member, memberEpoch=epoch, instanceId="one", **fields)
            equal(answer["errorCode"], 0, "the heartbeat")
            return answer["memberEpoch"]

        join = {"rebalanceTimeoutMs": 300000, "subscribedTopicNames": ["t"], "topicPartitions": []}
        beat("first", 0, **join)
        beat("first", -2)
        epoch = beat("second", 0, **join)
        equal(story(why(broker, "group", "g")), [[("a", "joined")], [("a", "paused")], [("a", "returned")]], "a restart of a static member")
        broker.has("ottla_group_rebalances_total", '{group="g"} 1')
        beat("second", epoch, subscribedTopicNames=["t", "u"])
        c.call("LeaveGroup", 5, groupId="g", members=[{"memberId": "", "groupInstanceId": "one"}])
        equal(told(broker, "g")[3:], ["changed", "removed"], "a new subscription, and an administrator")
        broker.has("ottla_events_total", '{kind="group",cause="paused"} 1')

        member = Modern(broker, "grows", "u", "b")
        wait_for(member.beat, "the partition")
        c.call("CreatePartitions", 3, topics=[{"name": "u", "count": 2, "assignments": None}], timeoutMs=20000)
        wait_for(lambda: len(member.beat()) == 2, "the new partition")
        check("its topics, or their partitions, changed" in ottla(broker, "why", "group", "grows"), told(broker, "grows"))

        wait_for(lambda: not c.call("ShareGroupHeartbeat", 1, groupId="share", memberId="m", subscribedTopicNames=["t"])["errorCode"], "a member")
        c.call("ShareGroupHeartbeat", 1, groupId="share", memberId="m", memberEpoch=-1)
        equal(told(broker, "share"), ["joined", "left"], "a share group")

        idle = Classic(broker, "idle", "t", "c", rebalance_ms=300).begin_join()
        idle.c.receive()
        wait_for(lambda: "did not ask for its assignment" in ottla(broker, "why", "group", "idle"), "a member that sends no SyncGroup")

        fill(c, "u", 5)
        moved = Classic(broker, "moved", "t", "d").join()
        commit(c, "moved", "u", {0: 1}, moved.id, moved.generation)
        wait_for_cause(broker, "moved", "unsubscribed")
        broker.has("ottla_group_lag_cause", '{group="moved",cause="unsubscribed"} 1')


@case(needs=())
def doctor_compares_the_bootstrap_addresses():
    """Nodes that were meant as one cluster, and formatted each for itself: with another id, or with the same one."""
    with Broker("ottla").start() as one, Broker("ottla") as other_id, Broker("ottla", extra={"node.id": 2}) as same_id:
        run([ottla_binary(), "storage", "format", "-t", "b3RoZXItY2x1c3Rlci0wMA", "-c", other_id.properties])
        other_id.formatted_by = "ottla"
        with open(same_id.properties, "a", encoding="utf-8") as out:
            out.write(f"controller.quorum.voters=2@127.0.0.1:{same_id.controller_port}\n")

        def doctor(*addresses, status):
            return run([ottla_binary(), "doctor", "-b", ",".join(addresses), "--timeout-ms", "2000"], status=status)

        check_healthy(doctor(one.bootstrap, f"localhost:{one.port}", status=0), "two addresses of one node",
                      "This machine reaches every broker, and the cluster is healthy.\n")
        said = doctor(one.bootstrap, other_id.bootstrap, status=0)
        check(f"{other_id.bootstrap} does not answer" in said, said)
        said = doctor(one.bootstrap, other_id.start().bootstrap, status=1)
        check(f"{other_id.bootstrap} is in cluster b3RoZXItY2x1c3Rlci0wMA" in said, said)
        check("different clusters" in doctor(one.bootstrap, same_id.start().bootstrap, status=1), "the same id, but not one cluster")


@case(needs=())
def names_stay_text():
    name = "it's\x1b[2J\n$(x)\x9b"
    with Broker("ottla", extra=FEW).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        fill(c, "t", 2)
        member = Classic(broker, name, "t", name).join()
        member.commit({0: 1})
        member.leave(name)
        for words in (["group", name], ["group"]):
            said = ottla(broker, "why", *words)
            check("it's?[2J?$(x)??" in said and not any(ch in said for ch in "\x1b\x9b"), repr(said))
        command = why(broker, "group", name)["mend"].split("`")[1]
        run(["sh", "-c", f'ottla() {{ "$0" "$@" -b {broker.bootstrap}; }}; {command}', ottla_binary()])
        equal(why(broker, "group"), [], "groups, after the advice was pasted into a shell")


@case(needs=(), seconds=120)
def a_lag_that_is_not_known():
    with Nodes("broker,controller", "broker", later=2, offsets_topic_num_partitions=1, offsets_topic_replication_factor=1) as nodes:
        one, two = nodes.all
        with wire.Connection(one.bootstrap) as c:
            coordinated(c, "g")
            two.start()
            nodes.complete()
            create(c, "t", -1, replicationFactor=-1, assignments=[{"partitionIndex": p, "brokerIds": [p + 1]} for p in (0, 1)])
            wait_for(lambda: not commit(c, "g", "t", {0: 0, 1: 0}), "the commit")
        two.kill()
        wait_for(lambda: one.brokers() == {1}, "broker 2 to be fenced", 60)

        x = why(one, "group", "g")
        equal((x["cause"], x["lag"], x["lag_seconds"], x["lost"]), ("unknown", None, None, None), "a group without one of its leaders")
        check("lag unknown" in ottla(one, "group", "describe", "g"), "group describe has a figure")


# ---- replicas ----


@case(needs=(), seconds=240)
def replicas_that_leave_the_isr():
    settings = {"replica_lag_time_max_ms": 1000, "replica_fetch_wait_max_ms": 100, "broker_session_timeout_ms": 60000}
    with Nodes("broker,controller", "broker", **settings) as nodes, wire.Connection(nodes[1].bootstrap, client_id="writer") as c:
        leader, follower = nodes[1], nodes[2]
        create(c, "t", -1, replicationFactor=-1, assignments=[{"partitionIndex": p, "brokerIds": [1, 2]} for p in (0, 1)])

        def absent():
            return {r["partition"]: r["cause"] for r in why(leader, "topic", "t")["out_of_sync"]}

        for partition in (0, 1):
            wait_for(lambda p=partition: not produce(c, "t", [b"x"], p, acks=-1), "both replicas to have a record", 60)
        nodes.in_sync(leader, "t", 2)
        follower.freeze()
        fill(c, "t", 1)
        wait_for(lambda: leader.partitions("t")[0]["isrNodes"] == [1], "the follower to leave the ISR", 60)
        wait_for(lambda: absent().get(0) in ("not-fetching", "stalled"), "the cause of a follower that hangs", 40)
        follower.signal(signal.SIGCONT)
        nodes.in_sync(leader, "t", 2)
        x = why(leader, "topic", "t")
        check("in-sync" in causes(x["events"]), x)

        follower.kill()
        wait_for(lambda: absent() == {0: "fenced", 1: "fenced"}, "the cause of a broker that was killed", 90)
        said = ottla(leader, "why", "node", "2")
        check("broker 2 was fenced" in said and "broker 2 is out of the ISR of 2 partitions (t:0, t:1)" in said, said)
        ottla(leader, "why", "node", "7", status=1)


@case(needs=(), seconds=240)
def replicas_that_the_controller_takes_out():
    """Broker 1 tells it all: it leads `t`, and has the lowest id when `risky` has no leader."""
    http = free_port()
    settings = {"ottla_http_listeners": (f"HTTP://127.0.0.1:{http}", "", ""), "broker_session_timeout_ms": 600000}
    with Nodes("broker,controller", "broker", "broker", later=3, **settings) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        one, two, three = nodes.all
        second = os.path.join(three.folder, "second")
        shutil.rmtree(three.data)
        three.format({"log.dirs": f"{three.data},{second}", "cordoned.log.dirs": three.data})
        three.start()
        nodes.complete()

        def place(topic, *brokers):
            create(c, topic, -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": list(brokers)}])
            nodes.in_sync(one, topic, len(brokers))

        def has_left(topic, broker, cause):
            def is_told():
                return any((r["broker"], r["cause"]) == (broker, cause) for r in why(one, "topic", topic)["out_of_sync"])

            wait_for(is_told, f"broker {broker} to be out of {topic}: {cause}", 60)

        def stop(node):
            node.signal(signal.SIGTERM)
            node.ended()

        place("t", 1, 2)
        place("risky", 3, 2)
        place("led", 2, 1)  # a broker that leads nothing stops without a trace in the metadata
        stop(two)
        has_left("t", 2, "shut-down")
        stop(three)
        two.start()
        nodes.in_sync(one, "t", 2)
        ottla(one, "cluster", "elect", "--unclean", "risky:0")
        has_left("risky", 3, "unclean-election")
        check("broker 2 joined the ISR: it won an unclean election" in ottla(one, "why", "topic", "risky"), "the new leader has caught up")
        three.start()
        nodes.complete()

        place("disk", 1, 3)
        wait_for(lambda: not produce(c, "disk", [b"x"], acks=-1), "both replicas to have a record", 60)
        check(os.path.isdir(f"{second}/disk-0"), "the log is in the other directory")
        os.rename(second, f"{second}-gone")
        has_left("disk", 3, "disk-failed")
        check("broker 3 has lost a log directory" in ottla(one, "why", "node", "3"), "the node's event")

        moves = [{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": [1]}]}]
        place("last", 1, 2)
        c.call("AlterPartitionReassignments", 0, timeoutMs=20000, topics=moves)
        wait_for(lambda: "reassigned" in causes(why(one, "topic", "t")["events"]), "the reassignment")
        equal(why(one, "topic", "t")["out_of_sync"], [], "replicas that are missed after it")
        two.freeze()
        c.call("UnregisterBroker", 0, brokerId=2)
        wait_for(lambda: one.brokers() == three.brokers() == {1, 3}, "the brokers to know")
        has_left("last", 2, "unregistered")
        with urllib.request.urlopen(f"http://127.0.0.1:{http}/metrics", timeout=30) as answer:
            text = answer.read().decode()
        for topic, cause in (("t", "shut-down"), ("t", "in-sync"), ("t", "reassigned"), ("last", "unregistered")):
            check(f'ottla_replica_isr_changes_total{{topic="{topic}",partition="0",broker="2",cause="{cause}"}} 1' in text, f"no metric: {cause}")


# ---- clients ----


@case(needs=())
def connections_that_are_refused():
    """Each comes from an address of its own."""
    limits = {"max.connections.per.ip.overrides": "127.0.0.7:0", "socket.request.max.bytes": 100000}
    with certificates.Secured() as broker:
        broker.configure(limits)
        broker.start()

        def refused(host, cause, port, data=b"", wrap=None):
            def is_told():
                with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 30, (f"127.0.0.{host}", 0)) as s:
                    with wrap(s) if wrap else s as peer:
                        peer.sendall(data)
                        peer.recv(100)
                return causes(why(broker, "client", f"127.0.0.{host}")["events"])

            equal(set(wait_for(is_told, cause)), {cause}, "the cause")

        request = struct.pack(">ihhih", 10, 18, 0, 1, -1)
        distrusting = functools.partial(ssl.create_default_context().wrap_socket, server_hostname="localhost")
        refused(2, "too-large", broker.port, struct.pack(">i", 200000))
        refused(3, "bad-request", broker.port, struct.pack(">ihhih", 10, 999, 0, 1, -1))
        refused(4, "wrong-protocol", broker.port, wrap=distrusting)
        refused(5, "wrong-protocol", broker.tls_port, request)
        refused(6, "tls-failed", broker.tls_port, wrap=distrusting)
        refused(7, "too-many-connections", broker.port, request)

        entries = [{"entity": [{"entityType": "ip", "entityName": "127.0.0.8"}], "ops": [{"key": "connection_creation_rate", "value": 1.0}]}]
        with wire.Connection(broker.bootstrap) as c:
            c.call("AlterClientQuotas", 1, entries=entries)

        def too_fast():
            for _ in range(20):
                socket.create_connection(("127.0.0.1", broker.port), 30, ("127.0.0.8", 0)).close()
            return causes(why(broker, "client", "127.0.0.8")["events"])

        equal(set(wait_for(too_fast, "the rate's limit")), {"connection_creation_rate"}, "the cause")


@case(needs=())
def a_login_that_expires():
    with sasl.Guarded(**{"connections.max.reauth.ms": 1000}).start() as broker:

        def is_told():
            with contextlib.suppress(OSError, wire.Closed), sasl.Connection(broker.guarded, "PLAIN", "alice", "secret") as alice:
                wait_for(lambda: not ask_for_leaders(alice, "t", allow=False), "the end of the session")
            return "session-expired" in causes(why(broker, "client")["events"])

        wait_for(is_told, "the event")


@case(needs=())
def refusals_and_throttles():
    with Scraped(FEW).start() as broker, wire.Connection(broker.bootstrap, client_id="writer") as c:
        create(c, "t", configs=[{"name": "max.message.bytes", "value": "2000"}])
        fill(c, "t", 1)
        for _ in range(3):
            equal(produce(c, "t", [b"x" * 3000]), 10, "MESSAGE_TOO_LARGE")
        c.call("Fetch", 12, topics=[{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": 99, "partitionMaxBytes": 1}]}])
        events = [e for e in why(broker, "client", "writer")["events"] if e["cause"] != "UNKNOWN_TOPIC_OR_PARTITION"]
        equal([(e["request"], e["cause"], e["resource"], e["partition"], e["count"]) for e in events],
              [("Produce", "MESSAGE_TOO_LARGE", "t", 0, 3), ("Fetch", "OFFSET_OUT_OF_RANGE", "t", 0, 1)], "refusals")  # fmt: skip
        broker.has("ottla_client_refusals_total", 'client="writer",user="",address="127.0.0.1",cause="MESSAGE_TOO_LARGE"')
        equal(why(broker, "client", "t")["events"], [], "a topic is no client")

        with wire.Connection(broker.bootstrap, client_id="flood", source="127.0.0.2") as flood:
            for i in range(1000):
                flood.client_id = f"flood-{i}"
                ask_for_leaders(flood, f"missing-{i}", allow=False)
        check("MESSAGE_TOO_LARGE" in causes(why(broker, "client", "writer")["events"]), "another client's flood has pushed it out")
        equal(len(why(broker, "client", "127.0.0.2")["events"]), 32, "what is kept of a flood")

        entity = [{"entityType": "client-id", "entityName": "greedy"}]
        c.call("AlterClientQuotas", 1, entries=[{"entity": entity, "ops": [{"key": "producer_byte_rate", "value": 1.0}]}])

        def throttled():
            with wire.Connection(broker.bootstrap, client_id="greedy") as greedy:
                produce(greedy, "t", [b"x" * 1000])
            return why(broker, "client", "greedy")["events"]

        event = wait_for(throttled, "a throttle")[0]
        check(event["cause"] == "producer_byte_rate" and event["throttled_ms"] > 0, event)
        broker.has("ottla_client_throttled_seconds_total", 'client="greedy",user="",address="127.0.0.1",cause="producer_byte_rate"')


@case(needs=())
def users_see_only_what_their_acls_allow():
    settings = {**FEW, "authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"}
    with sasl.Guarded(**settings).start() as broker, wire.Connection(broker.bootstrap) as c:
        for topic in ("open", "secret"):
            create(c, topic)
            fill(c, topic, 2)
        Classic(broker, "hidden", "secret", "spy").join().commit({0: 1})
        coordinated(c, "shared")
        for topic in ("open", "secret"):
            commit(c, "shared", topic, {0: 1})
        rules = [{"resourceType": kind, "resourceName": name, "resourcePatternType": 3, "principal": "User:alice", "host": "*",
                  "operation": 8, "permissionType": 3} for kind, name in ((2, "open"), (3, "shared"))]  # fmt: skip
        c.call("CreateAcls", 3, creations=rules)
        with sasl.Connection(broker.guarded, "PLAIN", "bob", "b", client_id="bobs") as bob:
            produce(bob, "open", [b"x"])
        try:
            sasl.Connection(broker.guarded, "PLAIN", "bob", "wrong").close()
        except sasl.Refused:
            pass
        with sasl.Connection(broker.guarded, "PLAIN", "alice", "secret", client_id="hers") as alice:
            wait_for(lambda: not ask_for_leaders(alice, "open")["topics"][0]["errorCode"], "her ACLs")
            for topic in ("open", "secret"):
                produce(alice, topic, [b"x"])
            positions = [{"topic": topic, "partition": 0, "offset": 0} for topic in ("open", "secret")]
            seen = alice.call("DescribeCauses", 0, chapters=-1, groupId="shared", positions=positions, visitor={"listener": "GUARDED", "host": "::1"})
            check(not any(word in str(seen) for word in ("secret", "hidden", "spy", "bob", "login")), seen)
            equal({e["resource"] for e in seen["events"] if e["request"] == "Produce"}, {"open", None}, "her own refusals")
            equal(([t["name"] for t in seen["progress"]["topics"]], [r["errorCode"] for r in seen["records"]], seen["arrived"]),
                  (["open"], [0, 29], -1), "progress, records and visitors")  # fmt: skip
            equal(alice.call("DescribeCauses", 0, chapters=-1, about="secret")["events"], [], "a search for a hidden name")
            equal(alice.call("DescribeCauses", 0, groupId="hidden")["progress"]["errorCode"], 30, "a hidden group")
        with sasl.Connection(broker.guarded, "PLAIN", "alice", "secret", client_id="secret") as alice:

            def refusals(about):
                return [e["request"] for e in alice.call("DescribeCauses", 0, chapters=-1, about=about)["events"] if e["client"] == "secret"]

            alice.call("DescribeTopicPartitions", 0, topics=[], responsePartitionLimit=100)
            equal(refusals(None), [], "refusals of topics that she did not name")
            produce(alice, "secret", [b"x"])
            equal((refusals(None), refusals("secret")), (["Produce"], ["Produce"]), "refusals of a client that is named like the topic")
        said = ottla(broker, "why", "client")
        check("bobs at 127.0.0.1 (user bob): Produce on topic open was refused: the ACLs do not allow WRITE" in said, said)
        check("could not log in on listener GUARDED" in said, said)


# ---- advertised addresses ----


def absentees(at):
    return {e["host"]: e for e in why(at, "client")["events"] if e["cause"] == "never-arrived"}


@case(needs=())
def a_wrong_address_is_reported_after_thousands_of_hosts():
    with DeadPort() as dead, Scraped(FEW) as broker, start_astray(broker, dead) as staying:
        produce(staying, "t", [b"x"])
        for number in range(4200):
            with wire.Connection(broker.bootstrap, source=f"127.1.{number // 250}.{1 + number % 250}") as visitor:
                visitor.call("ListOffsets", 1, replicaId=-1, topics=[])

        with wire.Connection(broker.bootstrap, source="127.0.0.2") as lost, wire.Connection(broker.bootstrap, source="127.0.0.9") as second:
            wait_for(lambda: ask_for_leaders(second, "t") and ask_for_leaders(lost, "t") and absentees(broker), "a client that keeps asking", 40)
        equal(set(absentees(broker)), {"127.0.0.2"}, "the clients that are missed, while the first host is still connected")


@case(needs=())
def a_client_that_never_arrives():
    with DeadPort() as dead, Scraped(FEW) as broker, start_astray(broker, dead):
        lost, admin, reusing, java = (wire.Connection(broker.bootstrap, client_id="app", source=f"127.0.0.{i}") for i in (2, 3, 4, 5))
        java.call("ApiVersions", 3, clientSoftwareName="apache-kafka-java", clientSoftwareVersion="3.9.0")
        wait_for(lambda: not wire.errors_in(ask_for_leaders(java, "t")) - {0}, "a leader")
        wait_for(lambda: "127.0.0.5" in absentees(broker), "an old Java client, which asks only once")

        def all_ask():
            ask_for_leaders(admin, "t", allow=False)
            admin.call("Metadata", 9, topics=None)
            ask_for_leaders(reusing, "t")
            produce(reusing, "t", [b"x"])
            with wire.Connection(broker.bootstrap, source="127.0.0.6") as probe:
                ask_for_leaders(probe, "t")
            ask_for_leaders(lost, "t")
            return absentees(broker).get("127.0.0.2", {}).get("count", 0) >= 2

        wait_for(all_ask, "a client that keeps asking", 40)
        equal(set(absentees(broker)), {"127.0.0.2", "127.0.0.5"}, "clients that are missed")
        line = f"advertised.listeners=PLAINTEXT://{broker.bootstrap}"
        wait_for(lambda: line in broker.log_tail(100), "the line in the log")
        broker.has("ottla_client_never_arrived", 'listener="PLAINTEXT",broker="1",client="app",address="127.0.0.2"')
        said = ottla(broker, "doctor", status=1)
        check(f"listener PLAINTEXT of broker 1 answers at {broker.bootstrap}, but advertises {dead.address}" in said, said)
        check(f"set `{line}` for broker 1" in said and f"app at 127.0.0.2 was sent to {dead.address}" in said, said)
        produce(lost, "t", [b"x"])
        equal(set(absentees(broker)), {"127.0.0.5"}, "after one has arrived")
        broker.stop()
        with open(broker.properties, "a", encoding="utf-8") as out:
            out.write(line + "\n")
        broker.start()
        wait_for(lambda: (said := ottla(broker, "doctor", "--json", status=None)) and '"error"' not in said, "no error with that line", 40)


@case(needs=())
def a_real_client_that_never_arrives():
    if not shutil.which("kcat"):
        raise Skip("needs kcat")
    with DeadPort() as dead, Broker("ottla", extra=FEW) as broker, start_astray(broker, dead):
        with bound.popen(["kcat", "-b", broker.bootstrap, "-t", "t", "-C", "-q"], stderr=subprocess.DEVNULL) as kcat:
            try:
                wait_for(lambda: "127.0.0.1" in absentees(broker), "kcat to be missed", 40, pause=0.2)
            finally:
                kcat.kill()


@case(needs=())
def both_loopbacks_are_one_client():
    with DeadPort() as dead, Broker("ottla", extra=FEW) as broker:
        with open(broker.properties, encoding="utf-8") as f:
            settings = f.read().replace(f"PLAINTEXT://{broker.bootstrap}", f"PLAINTEXT://localhost:{broker.port}")
        with open(broker.properties, "w", encoding="utf-8") as f:
            f.write(settings)

        with start_astray(broker, dead), wire.Connection(f"::1:{broker.port}") as six, wire.Connection(broker.bootstrap) as four:
            wait_for(lambda: ask_for_leaders(six, "t") and "127.0.0.1" in absentees(broker), "a client that keeps asking", 40)
            produce(four, "t", [b"x"])
            equal(absentees(broker), {}, "after it has arrived from the other address")


@case(needs=(), seconds=120)
def other_brokers_are_asked():
    with Nodes("broker,controller", "broker", ottla_arrival_timeout_ms=300) as nodes:
        lost, served = (wire.Connection(nodes[1].bootstrap, source=f"127.0.0.{i}") for i in (2, 3))
        create(lost, "t", -1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [2]}])
        with wire.Connection(nodes[2].bootstrap, source="127.0.0.3") as there:
            fill(there, "t", 1)

        def both_ask():
            ask_for_leaders(served, "t")
            ask_for_leaders(lost, "t")
            return absentees(nodes[1]).get("127.0.0.2", {}).get("count", 0) >= 2

        wait_for(both_ask, "a client that never goes to the other broker", 60)
        equal({host: e["broker"] for host, e in absentees(nodes[1]).items()}, {"127.0.0.2": 2}, "clients that are missed")


# ---- Apache Kafka ----


@case(needs=("reference",), seconds=180)
def what_apache_kafka_can_tell():
    kafka, topic, group = types.SimpleNamespace(bootstrap=os.environ["REFERENCE"]), unique("why"), unique("why")
    with wire.Connection(kafka.bootstrap, seconds=60) as c:
        create(c, topic)
        fill(c, topic, 10, age_ms=HOUR_MS)
        member = Classic(kafka, group, topic, "reader").join()
        member.commit({0: 4})
        x = why(kafka, "group", group)
        check((x["cause"], x["lag"]) == ("behind", 6) and x["lag_seconds"] >= 3600 and "do not record events" in x["notes"][0], x)
        equal(why(kafka, "group", group, "--watch", "1")["cause"], "stuck", "after a second look")
        member.leave()
        equal(why(kafka, "group", group)["cause"], "gone", "without members")
        equal(why(kafka, "topic", topic)["out_of_sync"], [], "replicas")
        for said in ottla(kafka, "why", "client"), ottla(kafka, "doctor", status=None):
            check("do not record events" in said, f"what is missing: {said}")
        for words in (["why", "cluster"], ["why", "node", "1"], ["cluster", "health", "--wait", "50"]):
            check("[NodeDown]" not in ottla(kafka, *words), f"{words} misses a node")


if __name__ == "__main__":
    main()
