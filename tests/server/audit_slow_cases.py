"""Each change leaves one entry in the audit log, whichever way it came; nothing else does."""

import glob
import json
import os
from typing import Any

from lib import sasl, wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.web import AUTHORIZER, Web

TOPIC, BROKER, LOGGER = 2, 4, 8
CLUSTER, CREATE, DESCRIBE_CONFIGS = 4, 5, 10  # of ACLs
STRANGER = "127.0.0.9"
Json = dict[str, Any]


class Trail:
    """Runs commands against a cluster, and follows its audit log."""

    def __init__(self, bootstrap: str) -> None:
        self.bootstrap = bootstrap
        self.seen: list[Json] = []

    def ottla(self, *words: str, **more: Any) -> str:
        return run([ottla_binary(), *words, "-b", self.bootstrap], **more)

    def read(self, *words: str, status: int = 0) -> Json:
        return json.loads(self.ottla("audit", "--json", *words, status=status))

    def news(self, *fields: str) -> list[str]:
        """These fields of the entries since the last call, the oldest first, without internal topics."""
        entries = [e for e in reversed(self.read()["entries"]) if e not in self.seen and not e["resource"].startswith("__")]
        self.seen += entries
        return [" ".join(str(e[f]) for f in fields or ("action", "resource", "detail")).strip() for e in entries]

    def expect(self, command: str, *entries: str, **more: Any) -> None:
        self.ottla(*command.split(), **more)
        equal(self.news(), list(entries), command)


def create(c: wire.Connection, name: str, **more: Any) -> int:
    topics = [{"name": name, "numPartitions": 1, "replicationFactor": 1}]
    return c.call("CreateTopics", 7, topics=topics, **more)["topics"][0]["errorCode"]


def configure(c: wire.Connection, kind: int, name: str, key: str, value: str, **more: Any) -> None:
    resources = [{"resourceType": kind, "resourceName": name, "configs": [{"name": key, "value": value}]}]
    answer = c.call("IncrementalAlterConfigs", 1, resources=resources, **more)["responses"][0]
    equal(answer["errorCode"], 0, answer["errorMessage"])


def commit(c: wire.Connection, offset: int, epoch: int = -1, group: str = "g") -> None:
    topics = [{"name": "t", "partitions": [{"committedOffset": offset, "committedLeaderEpoch": epoch}]}]
    c.call("FindCoordinator", 3, key=group)
    wait_for(lambda: not c.call("OffsetCommit", 8, groupId=group, topics=topics)["topics"][0]["partitions"][0]["errorCode"], "the commit")


def written(broker: Broker) -> str:
    """The node's log and its audit files."""
    return run(["cat", *glob.glob(os.path.join(broker.data, ".ottla-audit*")), broker.log])


@case(seconds=180, needs=())
def each_kind_of_change() -> None:
    with Broker("ottla", extra=AUTHORIZER).start() as broker, wire.Connection(broker.bootstrap) as c:
        trail = Trail(broker.bootstrap)
        trail.expect("topic create t -p 2 -c retention.ms=70000", "topic.create t retention.ms=70000; partitions=2; replicas=1")
        trail.expect("config set topic t retention.ms=80000", "topic.config t retention.ms=80000 (was 70000)")
        trail.expect("config unset topic t retention.ms", "topic.config t retention.ms removed (was 80000)")
        trail.expect("produce t -p 0", stdin=b"a\nb\nc\n")

        rule = {"resourceType": TOPIC, "resourceName": "t", "principal": "User:bob", "host": "*", "operation": 3, "permissionType": 3}
        every = {"resourceTypeFilter": 1, "resourceNameFilter": None, "principalFilter": None, "hostFilter": None,
                 "operation": 1, "permissionType": 1}
        quota = {"entity": [{"entityType": "user", "entityName": None}], "ops": [{"key": "producer_byte_rate", "value": 12345678}]}
        user = {"name": "bob", "mechanism": 2}
        requests: list[tuple[str, int, Json, str]] = [
            ("CreatePartitions", 3, {"topics": [{"name": "t", "count": 3, "assignments": None}]}, "partitions.add t partitions=3 (was 2)"),
            ("DeleteRecords", 2, {"topics": [{"name": "t", "partitions": [{"offset": 2}]}]}, "records.delete t partition 0: offsets 0 to 1"),
            ("CreateAcls", 3, {"creations": [rule]}, "acl.create t ALLOW READ on TOPIC (LITERAL) for User:bob from *"),
            ("DeleteAcls", 3, {"filters": [every]}, "acl.delete t ALLOW READ on TOPIC (LITERAL) for User:bob from *"),
            ("AlterClientQuotas", 1, {"entries": [quota]}, "quota.alter user=<default> producer_byte_rate=12345678"),
            ("AlterConfigs", 2, {"resources": [{"resourceType": TOPIC, "resourceName": "t", "configs": [{"name": "flush.ms", "value": "9"}]}]},
             "topic.config t flush.ms=9"),
            ("UpdateFeatures", 1, {"featureUpdates": [{"feature": "group.version", "upgradeType": 2}]},
             "feature.alter group.version level=0 (was 1)"),
        ]
        for name, version, fields, entry in requests:
            c.call(name, version, **fields)
            c.call(name, version, **fields)
            equal(trail.news(), [entry], f"{name}, sent twice")

        for _ in range(2):
            c.call("AlterUserScramCredentials", 0, upsertions=[{**user, "iterations": 4096, "salt": b"s", "saltedPassword": b"p" * 64}])
        c.call("AlterUserScramCredentials", 0, deletions=[user])
        equal(trail.news(), [f"user.{what} bob SCRAM-SHA-512" for what in ("create", "password", "delete")], "a user's life")

        c.call("AlterReplicaLogDirs", 2, dirs=[{"path": broker.data, "topics": [{"name": "t", "partitions": [0, 7]}]}])
        equal(trail.news(), [f"partitions.reassign t partition 0: directory={broker.data}"], "a log directory")
        configure(c, LOGGER, "1", "kafka.network", "WARN")
        equal(trail.news(), ["logger.config 1 kafka.network=WARN"], "a logger")
        c.call("Metadata", 9, topics=[{"name": "auto"}], allowAutoTopicCreation=True)
        equal(wait_for(lambda: trail.news("resource", "client_id"), "the topic"), ["auto ottla-compat"], "a topic created automatically")

        c.call("DeleteTopics", 5, topicNames=["t", "missing"], timeoutMs=10000)
        equal(trail.news("action", "resource"), ["topic.delete t"], "a request that half succeeds")
        broker.wait_for_log("topic.delete")
        equal(run(["cat", broker.log]).count(" audit: "), len(trail.read()["entries"]), "lines in the node's log")


@case(seconds=180, needs=())
def rights_and_secrets() -> None:
    with sasl.Guarded(**{**AUTHORIZER, "super.users": "User:ANONYMOUS;User:alice", "delegation.token.secret.key": "k"}).start() as broker:
        trail = Trail(broker.bootstrap)
        with sasl.Connection(broker.guarded, "PLAIN", "bob", "b") as bob:
            check(create(bob, "denied"), "bob has created a topic")
            answer = bob.call("DescribeAudit", 0, limit=10, toMs=1 << 60)
            equal((answer["errorCode"], answer["entries"]), (31, []), "the answer to bob")

        with sasl.Connection(broker.guarded, "PLAIN", "alice", "secret", client_id='x"\n\x1b[2J') as alice:
            equal(create(alice, "tried", validateOnly=True), 0, "the validation")
            configure(alice, LOGGER, "1", "kafka", "WARN", validateOnly=True)
            equal(trail.news(), [], "what has not happened")

            for key in ("listener.name.other.ssl.key.password", "my.plugin.token"):
                configure(alice, BROKER, "1", key, "hunter2")
                configure(alice, BROKER, "1", key, "hunter3")
                equal(trail.news("principal", "detail"), [f"User:alice {key}=(hidden){was}" for was in ("", " (was (hidden))")], key)

            token = alice.call("CreateDelegationToken", 2, maxLifetimeMs=-1)
            alice.call("ExpireDelegationToken", 2, hmac=token["hmac"], expiryTimePeriodMs=-1)
            equal(trail.news("action", "client_id"), ['token.create x"\n\x1b[2J', 'token.delete x"\n\x1b[2J'], "a token")

        equal(len(trail.read('X"', "TOKEN.create")["entries"]), 1, "a word that is escaped in the file")
        broker.wait_for_log("token.delete")
        shown = written(broker) + trail.ottla("audit")
        check("hunter" not in shown and "\x1b" not in shown, shown)
        for wrong in (["--since", "soon"], ["--limit", "0"], ["--since", "1h", "--until", "2h"]):
            trail.ottla("audit", *wrong, status=2)


def deny(c: wire.Connection, kind: int, name: str, operation: int) -> None:
    """Allows everything on the resource, except this operation from the address STRANGER."""
    rule = {"resourceType": kind, "resourceName": name, "principal": "User:*"}
    rules = [{**rule, "host": "*", "operation": 2, "permissionType": 3}, {**rule, "host": STRANGER, "operation": operation, "permissionType": 2}]
    equal([r["errorCode"] for r in c.call("CreateAcls", 3, creations=rules)["results"]], [0, 0], "the ACLs")


@case(seconds=180, needs=())
def values_need_the_right_to_describe_them() -> None:
    for roles, controller in (((BOTH,), -1), (("controller", "broker"), 1)):
        with Nodes(*roles, authorizer_class_name=AUTHORIZER["authorizer.class.name"], allow_everyone_if_no_acl_found="true") as nodes:
            bootstrap = nodes[len(roles)].bootstrap
            with wire.Connection(bootstrap) as c, wire.Connection(bootstrap, source=STRANGER) as stranger:
                for name in ("open", "closed"):
                    create(c, name)
                    configure(c, TOPIC, name, "retention.ms", "77777")
                configure(c, BROKER, "", "log.retention.ms", "77777")
                deny(c, TOPIC, "closed", DESCRIBE_CONFIGS)
                deny(c, CLUSTER, "kafka-cluster", DESCRIBE_CONFIGS)

                hidden, shown = "(not authorized)", "retention.ms=77777"
                for who, word, details in ((c, ".config", [f"log.{shown}", shown, shown]),
                                           (stranger, ".config", [hidden, hidden, shown]), (stranger, "77777", [shown])):
                    answer = who.call("DescribeAudit", 0, controllerId=controller, words=[word], limit=len(details), toMs=1 << 60)
                    equal(([e["detail"] for e in answer["entries"]], answer["moreMs"]), (details, -1), f"{word} on {roles}")


@case(seconds=180, needs=())
def a_broker_without_an_authorizer_creates_topics_for_anybody() -> None:
    authorizer = AUTHORIZER["authorizer.class.name"]
    with Nodes("controller", "broker", authorizer_class_name=(authorizer, ""), allow_everyone_if_no_acl_found="true") as nodes:
        with wire.Connection(nodes[1].controller) as c, wire.Connection(nodes[2].bootstrap, source=STRANGER) as stranger:
            deny(c, TOPIC, "auto", CREATE)
            deny(c, CLUSTER, "kafka-cluster", CREATE)
            equal(create(stranger, "auto"), 29, "the controller's answer to that client")
            stranger.call("Metadata", 9, topics=[{"name": "auto"}], allowAutoTopicCreation=True)
            wait_for(lambda: nodes[2].partitions("auto"), "the topic", 60)


@case(seconds=180, needs=())
def all_visitors_share_the_quota_of_the_console() -> None:
    with Nodes("controller", "broker") as nodes:
        quota = {"entity": [{"entityType": "client-id", "entityName": "ottla-web"}], "ops": [{"key": "controller_mutation_rate", "value": 0.001}]}
        with wire.Connection(nodes[2].bootstrap) as c:
            c.call("AlterClientQuotas", 1, entries=[quota])

        for name, client_id, error in (("a", "ottla-web@10.0.0.7", 0), ("b", "ottla-web@10.0.0.8", 89), ("c", "ottla-webshop", 0)):
            with wire.Connection(nodes[2].bootstrap, client_id=client_id) as c:
                equal(create(c, name), error, client_id)


@case(seconds=180, needs=())
def resets_but_no_commits() -> None:
    with Broker("ottla").start() as broker, wire.Connection(broker.bootstrap) as c:
        trail = Trail(broker.bootstrap)
        trail.expect("topic create t -p 1", "topic.create t partitions=1; replicas=1")
        trail.expect("produce t", stdin=b"a\nb\nc\n")
        trail.expect("consume t -g g --from start -n 3")
        trail.expect("group reset g -a --to earliest")
        trail.expect("group reset g -a --to earliest --execute", "offsets.set g t:0=0 (was 3)")
        trail.expect("group reset g -a --to latest --execute", "offsets.set g t:0=3 (was 0)")

        for offset in (1, 2):
            commit(c, offset, epoch=0, group="assigned")
        equal(trail.news(), [], "a consumer with assign()")
        with wire.Connection(broker.bootstrap) as tool:
            commit(tool, 4, epoch=0)
        equal(trail.news("detail"), ["t:0=4 (was 3)"], "a tool that sends leader epochs, in a group that has had members")
        for offset in (5, 6, 6, 7, 2):
            commit(c, offset)
        equal(trail.news("detail"), ["t:0=5 (was 4)", "t:0=2 (was 7)"], "one without leader epochs, which goes back at last")
        with wire.Connection(broker.bootstrap, client_id="adminclient-1") as admin:
            commit(admin, 8)
            commit(admin, 9)
        equal(trail.news("detail"), ["t:0=8 (was 2)", "t:0=9 (was 8)"], "Java's admin client")

        c.call("OffsetDelete", 0, groupId="g", topics=[{"name": "t", "partitions": [{"partitionIndex": 0}, {"partitionIndex": 7}]}])
        c.call("DeleteGroups", 2, groupsNames=["g", "missing"])
        equal(trail.news(), ["offsets.delete g t:0", "group.delete g"], "deletions")

        starts = [{"topicName": name, "partitions": [{"startOffset": 1}]} for name in ("t", "missing")]
        c.call("AlterShareGroupOffsets", 0, groupId="s", topics=starts)
        c.call("DeleteShareGroupOffsets", 0, groupId="s", topics=[{"topicName": "t"}])
        equal(trail.news(), ["offsets.set s t:0=1", "offsets.delete s t"], "a share group")


@case(seconds=180, needs=())
def every_route_once() -> None:
    with Nodes("controller", "broker", "broker") as nodes, Web(nodes[2].bootstrap) as web:
        trail = Trail(nodes[2].bootstrap)
        who = ("resource", "node", "address", "client_id")
        for name, address in (("forwarded", nodes[3].bootstrap), ("direct", nodes[1].controller)):
            with wire.Connection(address, client_id="app", source="127.0.0.9") as c:
                equal(create(c, name), 0, name)
            equal(trail.news(*who), [f"{name} 1 127.0.0.9 app"], name)

        nodes[3].ask("Metadata", 9, topics=[{"name": "auto"}], allowAutoTopicCreation=True)
        equal(wait_for(lambda: trail.news(*who), "the topic"), ["auto 1 127.0.0.1 ottla-compat"], "a topic created automatically")
        web.create("t", replication_factor=2)
        equal(trail.news(*who), ["t 1 127.0.0.1 ottla-web@127.0.0.1"], "REST")

        first, second = nodes.in_sync(nodes[2], "t", 2)[0]["replicaNodes"]
        nodes[2].ask("AlterPartitionReassignments", 0, topics=[{"name": "t", "partitions": [{"replicas": [second, first]}]}])
        nodes[2].ask("ElectLeaders", 2, topicPartitions=[{"topic": "t", "partitions": [0]}])
        moved = f"partitions.reassign t partition 0: replicas={second},{first} (was {first},{second})"
        equal(trail.news(), [moved, f"leader.elect t partition 0: leader={second} (was {first})"], "replicas and leaders")

        equal(web.ask("/api/audit?q=APP%20create&limit=1")[1], {**trail.read("direct"), "more": True}, "a search by the console")
        equal([web.ask(f"/api/audit?{wrong}")[0] for wrong in ("limit=0", "from=soon", "from=2&to=1")], [400] * 3, "wrong queries")

        nodes[3].kill()
        wait_for(lambda: nodes[2].brokers() == {2}, "the broker to be fenced", 60)
        nodes[1].kill()
        equal(trail.read(status=1)["missing"], [{"node": n, "reason": "it does not answer"} for n in (3, 1)], "nodes that are down")
        nodes[1].start()
        wait_for(lambda: trail.read(status=1)["entries"] == trail.seen[::-1], "the entries from before the kill", 60)


@case(seconds=180, needs=())
def a_change_without_a_quorum_is_unconfirmed() -> None:
    with Nodes(BOTH, BOTH) as nodes:
        leader = nodes[json.loads(Trail(nodes[1].bootstrap).ottla("cluster", "quorum", "--json"))["leader"]]
        with wire.Connection(leader.controller, seconds=60) as c:
            nodes[3 - leader.id].freeze()
            check(create(c, "t"), "a topic was created without a quorum")
            entries = c.call("DescribeAudit", 0, limit=10, toMs=1 << 60)["entries"]
        equal([(e["resource"], e["unconfirmed"]) for e in entries], [("t", True)], "the entries")


@case(seconds=180, needs=())
def a_node_joins_and_leaves() -> None:
    with Nodes(BOTH, BOTH, joins=True) as nodes:
        trail = Trail(nodes[1].bootstrap)
        equal(wait_for(trail.news, "the second voter", 60), ["voter.add 2"], "the join")

        nodes[2].kill()
        with open(nodes[2].properties, "a", encoding="utf-8") as f:
            f.write("controller.quorum.auto.join.enable=false\n")
        nodes[2].start()
        wait_for(lambda: nodes[2].says_since_start("Kafka Server started"), "the restart", 60)
        nodes.complete()
        trail.expect("cluster remove-voter 2", "voter.remove 2")

        wait_for(lambda: json.loads(trail.ottla("cluster", "quorum", "--json"))["leader"] == 1, "the last voter to lead", 60)
        nodes[2].kill()
        nodes[1].ask("UnregisterBroker", 0, brokerId=2)
        equal([e["resource"] for e in trail.read("broker.unregister", status=1)["entries"]], ["2"], "the unregistration")


@case(seconds=180, needs=())
def a_link() -> None:
    with sasl.Guarded().start() as source, Nodes(BOTH, cluster_id="q1Sh-9_ISia_zwGINzRvyQ") as target:
        trail = Trail(target[1].bootstrap)
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                 "sasl.jaas.config": f'{sasl.MODULE} required username="alice" password="secret";'}
        link = {"name": "l", "source": source.guarded, "properties": [{"name": k, "value": v} for k, v in login.items()]}
        for only_validates in (True, False):
            with wire.Connection(trail.bootstrap) as c:
                answer = c.call("AlterLink", 0, **link, validateOnly=only_validates, timeoutMs=10000)
            equal(answer["errorCode"], 0, answer["errorMessage"])

        equal(trail.news(), [f"link.create l source={source.guarded}; client settings=(hidden)"], "the new link")
        trail.expect("link pause l", "link.pause l")
        trail.expect("link pause missing", status=1)


@case(seconds=180, needs=())
def it_is_bounded_and_survives_a_torn_line() -> None:
    with Broker("ottla", extra={"ottla.audit.max.bytes": 65536}).start() as broker:
        trail = Trail(broker.bootstrap)
        with wire.Connection(broker.bootstrap) as c:
            create(c, "t")
            for offset in range(500, 0, -1):
                commit(c, offset)

        found = trail.read("offsets.set", "--limit", "1000")
        kept = [e["detail"] for e in found["entries"]]
        equal(kept, [f"t:0={n} (was {n + 1})" for n in range(1, len(kept) + 1)], "the newest entries")
        check(80 < len(kept) < 250 and found["kept_since"] == found["entries"][-1]["time"], f"{len(kept)} since {found['kept_since']}")
        check(all(os.path.getsize(f) <= 16384 for f in glob.glob(os.path.join(broker.data, ".ottla-audit*"))), "a file is too large")

        broker.stop()
        equal(run(["cat", broker.log]).count("offsets.set"), 500, "lines in the node's log")
        with open(os.path.join(broker.data, ".ottla-audit"), "ab") as f:
            f.write(b'{"time":17\0\0')
        broker.start()
        trail.ottla("topic", "create", "after")
        equal([e["resource"] for e in trail.read("topic.create")["entries"]], ["after", "__consumer_offsets", "t"], "the rare entries")


@case(seconds=120, needs=())
def entries_wait_for_a_file_that_cannot_be_written() -> None:
    with Broker("ottla").start() as broker:
        trail, file = Trail(broker.bootstrap), os.path.join(broker.data, ".ottla-audit")
        os.symlink(os.path.join(broker.folder, "missing", "file"), file)
        trail.expect("topic create t -p 1", "topic.create t partitions=1; replicas=1")
        broker.wait_for_log("entries wait in memory")

        os.unlink(file)
        broker.stop()
        equal(json.loads(run(["cat", file]))["resource"], "t", "the file's only line")


@case(seconds=180, needs=())
def too_many_waiting_entries_leave_a_note() -> None:
    with Broker("ottla").start() as broker, wire.Connection(broker.bootstrap, client_id="\x01" * 300, seconds=60) as c:
        file = os.path.join(broker.data, ".ottla-audit")
        os.symlink(os.path.join(broker.folder, "missing", "file"), file)
        configure(c, LOGGER, "1", "root", "WARN")
        quotas = [{"entity": [{"entityType": "user", "entityName": f"u{n}"}], "ops": [{"key": "producer_byte_rate", "value": 1}]}
                  for n in range(9000)]  # 2 KB each, with that client id
        c.call("AlterClientQuotas", 1, entries=quotas)

        os.unlink(file)
        broker.stop()
        last, gap = map(json.loads, run(["tail", "-qn2", file + ".1", file]).splitlines()[-2:])
        equal(gap["action"], "audit.gap", "the last line")
        equal(last["resource"], f"user=u{8999 - int(gap['detail'].split()[0])}", "the last entry that was kept")


if __name__ == "__main__":
    main()
