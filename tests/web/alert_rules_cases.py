"""Each rule fires and clears, in a real cluster and at a stand-in for Alertmanager. NoController is in alert_delivery_cases.py.
tests/unit/services/test_alerts.c has the rules' default times and thresholds."""

import json
import os
import re
import signal
import struct
import time

from cli.canned import Canned
from lib import certificates, wire
from lib.broker import Broker, ottla_binary
from lib.case import ROOT, case, check, equal, main, run, wait_for
from lib.nodes import Nodes
from lib.receiver import Receiver, alert, options
from lib.records import batch
from lib.web import Web


def ottla(bootstrap, *words, status=0):
    return run([ottla_binary(), *words, "-b", bootstrap], status=status)


def write(bootstrap, topic, count=1, age=0):
    records = batch([b"x"] * count, now=int((time.time() - age) * 1000))
    data = [{"name": topic, "partitionData": [{"index": 0, "records": records}]}]
    with wire.Connection(bootstrap) as c:
        return not c.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)["responses"][0]["partitionResponses"][0]["errorCode"]


def join(bootstrap, group, topic):
    """The only member of a group, which gets partition 0 and then does nothing. Returns what its commits need."""
    name = struct.pack(">hih", 0, 1, len(topic)) + topic.encode()
    asked = {"groupId": group, "sessionTimeoutMs": 600000, "rebalanceTimeoutMs": 10000, "protocolType": "consumer"}
    with wire.Connection(bootstrap) as c:
        joined = c.call("JoinGroup", 3, protocols=[{"name": "range", "metadata": name + struct.pack(">i", -1)}], **asked)
        if joined["errorCode"]:
            return None
        member, generation = joined["memberId"], joined["generationId"]
        assignments = [{"memberId": member, "assignment": name + struct.pack(">iii", 1, 0, -1)}]
        equal(c.call("SyncGroup", 2, groupId=group, generationId=generation, memberId=member, assignments=assignments)["errorCode"], 0, "sync")
        return {"memberId": member, "generationIdOrMemberEpoch": generation}


def commit(bootstrap, group, topic, offset, **member):
    topics = [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": offset}]}]

    def is_done():
        with wire.Connection(bootstrap) as c:
            c.call("FindCoordinator", 2, key=group)
            return not c.call("OffsetCommit", 7, groupId=group, topics=topics, **member)["topics"][0]["partitions"][0]["errorCode"]

    wait_for(is_done, "the commit")


def place(node, topic, brokers, **configs):
    asked = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": [{"partitionIndex": 0, "brokerIds": brokers}]}
    asked["configs"] = [{"name": name.replace("_", "."), "value": value} for name, value in configs.items()]
    equal(node.ask("CreateTopics", 7, topics=[asked], timeoutMs=10000)["topics"][0]["errorCode"], 0, f"the creation of {topic}")


def at_once(bootstrap, *rules):
    for rule in rules:
        alert(bootstrap, "set", rule, "for=0s")


@case(seconds=180, needs=())
def partitions():
    """Broker 3 goes and comes back, and then broker 2, which has written on alone, and is all that the web process was told of."""
    with Nodes("broker,controller", "broker", "broker", auto_leader_rebalance_enable="false") as nodes, Receiver() as receiver:
        to = nodes[1].bootstrap
        place(nodes[1], "lonely", [3])
        place(nodes[1], "strict", [3, 1], min_insync_replicas="2")
        place(nodes[1], "risky", [2, 3])
        nodes.in_sync(nodes[1], "strict", 2)
        at_once(to, "NodeDown", "PartitionOffline", "UnderMinIsr", "UnderReplicated", "LeadersUnbalanced")
        with Web(nodes[2].bootstrap, *options(alertmanagers=receiver.url)):
            nodes[3].signal(signal.SIGTERM)
            nodes[3].ended()
            wait_for(lambda: write(nodes[2].bootstrap, "risky", 7), "records that only broker 2 has")
            check("start" in receiver.fires("PartitionOffline", topic="lonely")["mend"], "no command")
            check("broker 3" in receiver.fires("UnderMinIsr", topic="strict")["description"], "it does not name the broker")
            receiver.fires("UnderReplicated", node=3)
            receiver.fires("NodeDown", node=3)
            found = {(a["rule"], *a["labels"].values()) for a in json.loads(alert(to, "list", "--json"))["alerts"]}
            check(found >= {("NodeDown", "3"), ("PartitionOffline", "lonely"), ("UnderMinIsr", "strict")}, f"the command: {found}")

            for threshold in (100, 0):  # after these surveys, the web process has seen the records
                alert(to, "set", "DiskLow", f"threshold={threshold}", "for=0s")
                receiver.becomes("firing" if threshold else "resolved", "DiskLow", node=1)
            nodes[2].kill()
            nodes[3].start()
            for rule, labels in (("PartitionOffline", {"topic": "lonely"}), ("UnderMinIsr", {"topic": "strict"}), ("NodeDown", {"node": 3})):
                receiver.clears(rule, **labels)
            receiver.fires("LeadersUnbalanced", node=3)
            receiver.fires("PartitionOffline", topic="risky")
            ottla(to, "cluster", "elect", "--unclean", "risky:0")
            equal(receiver.fires("UncleanElection", topic="risky")["summary"], "risky has lost at least 7 records", "the loss")
            nodes.in_sync(nodes[1], "__ottla_alerts", 2)
            ottla(to, "cluster", "elect", status=None)  # not all preferred leaders are there
            alert(to, "set", "UncleanElection", "window=1ms")
            for rule in ("UncleanElection", "LeadersUnbalanced", "UnderReplicated"):
                receiver.clears(rule, **({} if rule == "UncleanElection" else {"node": 3}))
            lost = {a["labels"]["topic"] for a in receiver.posted if a["labels"]["alertname"] == "UncleanElection"}
            equal(lost, {"risky"}, "topics whose elections were unclean")


@case(seconds=120, needs=())
def a_replica_that_falls_behind():
    """The follower waits for more bytes than ever come, and for longer than its leader allows."""
    slow = {"replica_lag_time_max_ms": (300, 30000), "replica_fetch_wait_max_ms": (100, 1000), "replica_fetch_min_bytes": 1 << 20}
    with Nodes("broker,controller", "broker", **slow) as nodes, Receiver() as receiver:
        to = nodes[1].bootstrap
        place(nodes[1], "t", [1, 2])
        alert(to, "set", "IsrFlapping", "threshold=2")
        with Web(to, *options(alertmanagers=receiver.url, interval_ms=10)):
            wait_for(lambda: write(to, "t") and receiver.has("IsrFlapping"), "the alert", 40)
            receiver.fires("IsrFlapping", node=2)
            alert(to, "set", "IsrFlapping", "window=1ms")
            receiver.clears("IsrFlapping", node=2)


@case(seconds=120, needs=())
def disks():
    with Broker("ottla") as broker, Receiver() as receiver:
        folders = [os.path.join(broker.folder, name) for name in ("one", "two")]
        with open(broker.properties, "a", encoding="utf-8") as f:
            f.write(f"metadata.log.dir={broker.data}\nlog.dirs={','.join(folders)}\n")
        to = broker.start().bootstrap
        alert(to, "set", "DiskLow", "threshold=100", "for=0s")
        second = next(folder for folder in folders if not os.path.exists(f"{folder}/__ottla_alerts-0"))
        with Web(to, *options(alertmanagers=receiver.url)):
            check(second in receiver.fires("DiskLow", node=1, directory=second)["description"], "it does not name the directory")
            alert(to, "set", "DiskLow", "threshold=0")
            receiver.clears("DiskLow", directory=second)
            os.rename(second, f"{second}-gone")
            receiver.fires("LogDirectoryFailed", node=1, directory=second)
            broker.stop()
            receiver.fires("ClusterUnreachable")
            os.rename(f"{second}-gone", second)
            broker.start()
            receiver.clears("ClusterUnreachable")
            receiver.clears("LogDirectoryFailed", directory=second)


def groups_on(kind):
    name = "it's a \"group\" $(true)"
    with Broker(kind) as broker, Receiver() as receiver:
        to = broker.start().bootstrap
        ottla(to, "topic", "create", "orders", "-p", "1")
        wait_for(lambda: write(to, "orders", 5, age=3600), "old records")
        commit(to, "abandoned", "orders", 1)
        member = wait_for(lambda: join(to, name, "orders"), "the member")
        commit(to, name, "orders", 1, **member)
        alert(to, "set", "GroupBehind", "for=0s", *(["threshold=0"] if kind == "ottla" else []))
        alert(to, "set", "GroupLagGrowing", "window=100ms", "threshold=10")
        alert(to, "set", "GroupStuck", "window=100ms")
        alert(to, "set", "TopicSilent", "window=100ms", "threshold=1")
        with Web(to, *options(alertmanagers=receiver.url, interval_ms=10)):
            written = [5]

            def all_fire():
                written[0] += 3 * write(to, "orders", 3)
                return receiver.has("GroupLagGrowing") and receiver.has("GroupStuck")

            wait_for(all_fire, "the lag to grow", 60, 0.01)
            texts = receiver.fires("GroupBehind", group=name, topic="orders")
            by_timestamps = bool(re.search(r"is (6\d min|1(\.\d)? h) behind", texts["summary"]))  # only Apache Kafka has no better clock
            check("behind in orders" in texts["summary"] and by_timestamps == (kind != "ottla"), texts["summary"])
            words = run(["sh", "-c", f"printf '%s\\n' {texts['mend']}"]).splitlines()
            equal(words, ["ottla", "why", "group", name], "what a shell makes of the command")
            check("offset 1 of orders:0" in receiver.fires("GroupStuck", group=name)["summary"], "it does not name the record")
            listed = {a["rule"]: a["state"] for a in json.loads(alert(to, "list", "--json"))["alerts"] if "group" in a["labels"]}
            equal([listed.get(rule) for rule in ("GroupBehind", "GroupStuck")], ["firing", "firing"], "the command's list")
            check(not any(a["labels"].get("group") == "abandoned" for a in receiver.posted), "an alert about a group without members")
            commit(to, name, "orders", written[0], **member)
            for rule in ("GroupBehind", "GroupLagGrowing", "GroupStuck"):
                receiver.clears(rule, group=name)

            def falls_silent():
                """A busy machine may leave a gap in the writing, so it begins again."""
                for action in (lambda: write(to, "orders"), lambda: None):
                    end = time.monotonic() + 1
                    while time.monotonic() < end and not receiver.has("TopicSilent"):
                        action()
                        time.sleep(0.01)
                return receiver.has("TopicSilent")

            wait_for(falls_silent, "the topic to fall silent", 60)
            # one record is not enough: if the web process has not seen the pause before it, the topic falls silent again
            receiver.becomes("resolved", "TopicSilent", lambda: write(to, "orders"), topic="orders")


@case(seconds=180, needs=())
def groups():
    groups_on("ottla")


@case(seconds=240, needs=("java",))
def groups_of_apache_kafka():
    groups_on("kafka")


@case(seconds=120, needs=())
def a_certificate_that_expires():
    """The tests' certificates are valid for 30 days."""
    with certificates.Secured().start() as broker, Receiver() as receiver:
        alert(broker.bootstrap, "set", "CertificateExpiring", "threshold=40")
        with Web(broker.secure, "--ca", broker.authority.certificate, *options(alertmanagers=receiver.url)):
            receiver.fires("CertificateExpiring", node=1)
            broker.authority.sign("/O=Tests/CN=broker", to=broker.store, days=100)
            receiver.clears("CertificateExpiring", node=1)


@case(seconds=120, needs=())
def a_certificate_of_another_listener():
    """Alerts connect in the clear. Of the two listeners with TLS, the second one's certificate expires first."""
    with certificates.Secured(inner=True) as broker, Receiver() as receiver:
        soon = broker.authority.sign("/O=Tests/CN=broker", to=broker.authority.path("soon.pem"), days=5)
        broker.configure({"listener.name.inner.ssl.keystore.location": soon})
        with Web(broker.start().bootstrap, *options(alertmanagers=receiver.url)):
            check("listener INNER" in receiver.fires("CertificateExpiring", node=1)["description"], "it does not name the listener")
            check("listener INNER" in alert(broker.bootstrap, "list"), "the command does not find it")
            broker.authority.sign("/O=Tests/CN=broker", to=soon, days=100)
            receiver.clears("CertificateExpiring", node=1)


@case(needs=())
def the_command_has_the_notices():
    with Broker("ottla") as broker:
        to = broker.start().bootstrap
        equal(json.loads(alert(to, "list", "--json"))["notice"], None, "the notice")
        ottla(to, "topic", "create", "__ottla_alerts", "-p", "1")
        wait_for(lambda: "cleanup.policy=compact" in (json.loads(alert(to, "list", "--json"))["notice"] or ""), "the notice")
        said = run(["sh", "-c", '"$0" alert list -b "$1" 2>&1', ottla_binary(), to])
        check("Silences and changed rules will be lost" in said, said)


@case(seconds=120, needs=())
def faults_that_only_a_fake_broker_has():
    """Raft keeps a real controller from answering for long after it was replaced, and a real disk is shared with other tests."""
    now = {"epoch": 7, "leader": 2, "fetched": 9000, "free": 1 << 40, "loss": 0}

    def cluster(_):
        return {"clusterId": "canned", "brokers": [{"brokerId": 1, "host": "127.0.0.1", "port": broker.server_address[1]}]}

    def quorum(_):
        at = dict(now)
        voters = [{"replicaId": i, "lastFetchTimestamp": at["fetched"] if i == 4 else 9000, "lastCaughtUpTimestamp": 9000} for i in (2, 3, 4)]
        return {"topics": [{"partitions": [{"leaderId": at["leader"], "leaderEpoch": at["epoch"], "currentVoters": voters}]}]}

    def directories(_):
        now["free"] -= now["loss"]
        return {"results": [{"logDir": "/data", "totalBytes": 1 << 41, "usableBytes": now["free"]}]}

    def topics(request):
        named = [{"name": t["name"], "partitions": [{"leaderId": 1}]} for t in request["topics"] or []]
        return {**broker.metadata(request), "topics": named}

    settings = {b"rule/%s/for" % rule: b"0s" for rule in (b"TwoControllers", b"NodeDown", b"DiskFilling")}
    settings[b"rule/DiskFilling/window"] = b"1ms"

    def offsets(request):
        def end_of(partition):
            return {"partitionIndex": partition["partitionIndex"], "offset": 0 if partition["timestamp"] == -2 else len(settings)}

        return {"topics": [{"name": t["name"], "partitions": [end_of(p) for p in t["partitions"]]} for t in request["topics"]]}

    def fetch(request):
        records = b"" if request["topics"][0]["partitions"][0]["fetchOffset"] else batch([(*pair, ()) for pair in settings.items()])
        return {"responses": [{"partitions": [{"lastStableOffset": len(settings), "records": records}]}]}

    answers = {"DescribeCluster": cluster, "DescribeQuorum": quorum, "DescribeLogDirs": directories, "Metadata": topics, "Fetch": fetch}
    with Canned(**answers, ListOffsets=offsets) as broker, Receiver() as receiver:
        with Web(broker.bootstrap, *options(alertmanagers=receiver.url, interval_ms=10, topic_timeout_ms=0)):
            now.update(fetched=0, loss=1 << 30)
            equal(receiver.fires("NodeDown", node=4)["summary"], "controller 4 is down", "a node that is no broker")
            receiver.fires("DiskFilling", node=1, directory="/data")
            now.update(epoch=6, leader=3, loss=0)
            check("follows controller 3" in receiver.fires("TwoControllers")["description"], "it does not name the old one")
            now.update(epoch=7, leader=2, fetched=9000)
            for rule in ("TwoControllers", "DiskFilling", "NodeDown"):
                receiver.clears(rule)


@case(needs=())
def the_manual_has_the_defaults():
    with Broker("ottla") as broker, open(os.path.join(ROOT, "docs/reference/alerts.md"), encoding="utf-8") as f:
        section = f.read().split("\n## Rules\n")[1].split("\n## ")[0].splitlines()
        rows = [[cell.strip() for cell in line.split("|")[1:7]] for line in section if re.match(r"\| [A-Z]", line)]
        rules = json.loads(alert(broker.start().bootstrap, "rules", "--json"))
    names = ("severity", "for", "window", "threshold")
    equal(rows, [[r["rule"], r["when"], *(r["defaults"].get(name, "") for name in names)] for r in rules], "its table")


@case(seconds=170, needs=("browser",))
def in_the_console():
    with Broker("ottla") as broker, Receiver() as receiver:
        to = broker.start().bootstrap
        alert(to, "set", "DiskLow", "threshold=0")

        def fall_behind():
            ottla(to, "topic", "create", "orders", "-p", "1")
            wait_for(lambda: write(to, "orders", 5, age=3600), "old records")
            commit(to, '<img src=x onerror="document.title=1">', "orders", 1)
            alert(to, "set", "GroupBehind", "for=0s", "all=true", "threshold=0")
            receiver.fires("GroupBehind")
            receiver.fires("DiskLow")

        with Web(to, *options(alertmanagers=receiver.url)) as web:
            web.browse("alerts", "alerts", fall_behind=fall_behind)


if __name__ == "__main__":
    main()
