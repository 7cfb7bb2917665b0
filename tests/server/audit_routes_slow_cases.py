"""The audit log has each change that comes by HTTP, by SQL or straight into a state topic, in the name of the real user.

The routes come from the product. A new one that is not a GET fails every_changing_route until it is called there, or is listed
as changing nothing."""

import base64
import contextlib
import json
import os
import re
import tempfile
from typing import Any

from lib import records, sasl, wire
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.connect import STRINGS, ConnectNode
from lib.dead_port import dead
from lib.nodes import BOTH, Nodes
from lib.receiver import Receiver
from lib.subjects import avro
from lib.web import AUTHORIZER, SCRAM, Web

from audit_slow_cases import written

Json = dict[str, Any]
SECRET = "hunter2"
SETTINGS = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:alice;User:bob", "delegation.token.secret.key": "k",
            "transaction.state.log.num.partitions": 1, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0}  # fmt: skip
ALICE = "Basic " + base64.b64encode(b"alice:secret").decode()

NOT_RECORDED = {
    "they change nothing": {"api_plan_moves", "api_preview_configs", "sr_look_up", "sr_check", "sr_check_all", "sr_get_associations", "kc_validate"},
    "they are logins": {"web_log_in", "web_log_out", "web_begin_oidc", "web_finish_oidc", "catalog_issue_token"},
    "they end a statement, and store nothing": {"api_cancel_sql"},
    "they write records, as any producer does": {"v2_produce", "v2_produce_to_partition", "v3_produce", "v3_produce_batch", "api_copy_messages"},
    "they are a consumer's": {"v2_create_consumer", "v2_delete_consumer", "v2_subscribe", "v2_unsubscribe", "v2_assign", "v2_unassign",
                              "v2_seek", "v2_seek_beginning", "v2_seek_end", "v2_commit"},
}  # fmt: skip


def entries_of(*bootstraps: str) -> list[Json]:
    found = []
    for bootstrap in bootstraps:
        with wire.Connection(bootstrap) as c:
            found += c.call("DescribeAudit", 0, limit=10000, toMs=1 << 60)["entries"]
    return found


class Trail:
    """Follows the audit log of one node."""

    def __init__(self, bootstrap: str) -> None:
        self.bootstrap, self.seen = bootstrap, entries_of(bootstrap)

    def expect(self, principal: str, wanted: str, what: str) -> Json:
        """wanted: the beginning of "ACTION RESOURCE DETAIL" of a new entry, which is returned."""
        before, self.seen = self.seen, entries_of(self.bootstrap)
        news = [e for e in self.seen if self.seen.count(e) > before.count(e)]
        found = [e for e in news if e["principal"] == principal and f"{e['action']} {e['resource']} {e['detail']}".startswith(wanted)]
        check(found, f"{what} has left no `{wanted}` by {principal}, but {news}")
        return found[0]


class Visitor:
    """Makes changes by HTTP, and notes the routes that it has used."""

    def __init__(self, web: Web, trail: Trail, principal: str) -> None:
        self.web, self.trail, self.principal = web, trail, principal
        self.cluster = "/v3/clusters/" + web.ask("/v3/clusters")[1]["data"][0]["cluster_id"]
        self.routes = [(method.upper(), path, about["operationId"])
                       for path, methods in web.ask("/openapi.json")[1]["paths"].items() for method, about in methods.items()]  # fmt: skip
        self.used: set[str] = set()

    def route_of(self, method: str, path: str) -> str:
        fitting = [(template.count("{"), name) for other, template, name in self.routes
                   if other == method and re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", template), path.split("?")[0])]  # fmt: skip
        return min(fitting)[1]

    def change(self, request: str, body: object, wanted: str) -> Any:
        """A path that begins with ~ is below the cluster's in REST v3. Returns the answer."""
        method, path = request.replace("~", self.cluster).split()
        status, answer = self.web.ask(path, method, body, {"Content-Type": "application/json"})
        check(200 <= status < 300, f"{request}: {status} {answer}")

        entry = self.trail.expect(self.principal, wanted, request)
        check(wanted.startswith("query.") or "@127.0.0.1" in entry["clientId"], f"{request} does not tell the visitor's address: {entry}")
        self.used.add(self.route_of(method, path))
        return answer

    def wait_for(self, path: str, condition: Any = bool) -> Any:
        return wait_for(lambda: (got := self.web.ask(path.replace("~", self.cluster)))[0] == 200 and condition(got[1]) and got[1], path, 60)


def ottla(bootstrap: str, *words: str, **more: Any) -> str:
    return run([ottla_binary(), *words, "-b", bootstrap], **more)


# ---- the routes, by area ----


def change_topics_and_configs(v: Visitor) -> None:
    for name in ("t", "u", "letters", "gone"):
        v.change("POST ~/topics", {"topic_name": name, "partitions_count": 1}, f"topic.create {name}")
        v.wait_for(f"~/topics/{name}")
    v.change("PATCH ~/topics/gone", {"partitions_count": 2}, "partitions.add gone")
    v.change("DELETE ~/topics/gone", None, "topic.delete gone")

    for configs, entry, key in (("topics/t/configs", "topic.config t", "flush.ms"), ("brokers/1/configs", "broker.config 1", "max.connections"),
                                ("broker-configs", "broker.config <default>", "max.connections")):  # fmt: skip
        v.change(f"POST ~/{configs}:alter", {"data": [{"name": key, "value": "5000"}]}, f"{entry} {key}=5000")
        v.change(f"PUT ~/{configs}/{key}", {"value": "6000"}, f"{entry} {key}=6000")
        v.change(f"DELETE ~/{configs}/{key}", None, f"{entry} {key} removed")


def change_access(v: Visitor) -> None:
    rule = {"resource_type": "TOPIC", "resource_name": "t", "pattern_type": "LITERAL", "principal": "User:carol", "host": "*",
            "operation": "READ", "permission": "ALLOW"}  # fmt: skip
    v.change("POST ~/acls", rule, "acl.create t")
    v.change("POST ~/acls:batch", {"data": [{**rule, "resource_name": "u"}]}, "acl.create u")
    v.change("DELETE ~/acls?" + "&".join(f"{name}={value}" for name, value in rule.items()), None, "acl.delete t")

    v.change("POST /api/users", {"user": "carol", "password": SECRET}, "user.create carol")
    v.change("DELETE /api/users/carol/SCRAM-SHA-256", None, "user.delete carol")
    v.change("DELETE /api/users/carol", None, "user.delete carol")
    v.change("POST /api/quotas", {"entity": {"user": "carol"}, "quotas": {"producer_byte_rate": 1000}}, "quota.alter user=carol")


def open_transaction(bootstrap: str, name: str, topic: str) -> None:
    with wire.Connection(bootstrap) as c:
        wait_for(lambda: not c.call("FindCoordinator", 3, keyType=1, key=name)["errorCode"], "a coordinator", 60)
        made = wait_for(lambda: not (got := c.call("InitProducerId", 4, transactionalId=name, transactionTimeoutMs=900000))["errorCode"] and got,
                        "a producer", 60)  # fmt: skip
        batch = records.batch([b"x"], attributes=0x10, baseSequence=0, producerId=made["producerId"], producerEpoch=made["producerEpoch"])
        c.call("Produce", 12, acks=-1, timeoutMs=20000, transactionalId=name, topicData=[{"name": topic, "partitionData": [{"records": batch}]}])


def change_records_and_groups(v: Visitor, bootstrap: str) -> None:
    ottla(bootstrap, "produce", "letters", "-H", "ottla.dlq.topic=u", stdin=b"a\nb\n")
    ottla(bootstrap, "consume", "letters", "-g", "g", "--from", "start", "-e")
    v.change("POST /api/groups/g/reset", {"to": "start", "execute": True}, "offsets.set g")
    v.change("DELETE /api/groups/g", None, "group.delete g")
    v.change("POST /api/topics/letters/replay", {"execute": True, "topics": ["u"]}, "records.replay letters partition 0: offsets 0-1")
    v.change("POST /api/topics/letters/purge", {"partitions": [{"partition": 0, "before": "1"}]}, "records.delete letters")

    open_transaction(bootstrap, "app", "letters")
    with wire.Connection(bootstrap) as c:
        start_ms = c.call("DescribeTransactions", 0, transactionalIds=["app"])["transactionStates"][0]["transactionStartTimeMs"]
    v.change("POST /api/transactions/abort", {"id": "app", "start_ms": start_ms}, "txn.fence app")


def change_schemas(v: Visitor) -> None:
    v.change("POST /subjects/s/versions", {"schema": avro("R", "a")}, "schema.register s version=1; id=1")
    tags = [{"schemaEntity": {"entityPath": "R.a", "entityType": "sr_field"}, "tags": ["PII"]}]
    v.change("POST /subjects/s/versions/1/tags", {"tagsToAdd": tags}, "schema.register s version=2")

    for where, subject in (("", "<default>"), ("/s", "s")):
        v.change(f"PUT /config{where}", {"compatibility": "NONE"}, f"schema.config {subject} compatibilityLevel=NONE")
        v.change(f"DELETE /config{where}", None, f"schema.config {subject} removed")
        v.change(f"PUT /mode{where}", {"mode": "READONLY"}, f"schema.mode {subject} mode=READONLY")
        v.change(f"DELETE /mode{where}", None, f"schema.mode {subject} removed")

    def association(topic: str, **more: str) -> Json:
        return {"resourceName": topic, "resourceNamespace": "eu", "resourceId": topic, "associations": [{"subject": "s", **more}]}

    v.change("POST /associations", association("a"), "schema.associate s resourceName=a")
    v.change("PUT /associations/resources/b", association("b"), "schema.associate s resourceName=b")
    v.change("POST /associations:batchMutate", {"requests": [association("c", opType="CREATE")]}, "schema.associate s resourceName=c")
    for topic in "abc":
        v.change(f"DELETE /associations/resources/{topic}", None, f"schema.dissociate s resourceName={topic}")

    v.change("DELETE /subjects/s/versions/2", None, "schema.delete s version=2")
    v.change("POST /subjects/:.eu:s/versions", {"schema": avro("R", "a")}, "context.create .eu")
    v.change("DELETE /subjects/:.eu:s", None, "schema.delete :.eu:s all versions")
    v.change("DELETE /subjects/:.eu:s?permanent=true", None, "schema.delete :.eu:s")
    v.change("DELETE /contexts/.eu", None, "context.delete .eu")


def change_connectors(v: Visitor, folder: str) -> None:
    with open(os.path.join(folder, "in"), "w", encoding="ascii") as lines:
        lines.write("a\n")
    source = {"connector.class": "FileStreamSource", "file": lines.name, "topic": "t", **STRINGS}
    v.change("POST /connectors", {"name": "in", "config": source}, "connector.create in connector.class=FileStreamSource; topic=t")
    v.wait_for("/connectors/in/topics", lambda answer: answer["in"]["topics"])
    v.change("POST /connectors/in/restart?includeTasks=true", None, "connector.restart in")
    v.change("POST /connectors/in/tasks/0/restart", None, "connector.restart in")
    for verb in ("pause", "resume", "stop"):
        v.change(f"PUT /connectors/in/{verb}", None, f"connector.{verb} in")
    v.change("PUT /connectors/in/topics/reset", None, "connector.topics.reset in t")
    offset = {"partition": {"filename": f"{lines.name}.{SECRET}"}, "offset": {"position": 1}}
    v.change("PATCH /connectors/in/offsets", {"offsets": [offset]}, "connector.offsets.set in")
    v.change("DELETE /connectors/in/offsets", None, "connector.offsets.delete in")
    v.change("DELETE /connectors/in", None, "connector.delete in")

    sink = {"connector.class": "HttpSink", "http.api.url": f"http://{dead().address}/?key={SECRET}", "topics": "t", **STRINGS}
    v.change("PUT /connectors/out/config", sink, "connector.create out")
    v.change("PUT /connectors/out/config", {**sink, "tasks.max": "1"}, "connector.config out")
    v.change("PATCH /connectors/out/config", {"topics": "t,u"}, "connector.config out connector.class=HttpSink; topics=t,u")
    v.change("PUT /connectors/out/stop", None, "connector.stop out")
    for position in (1, 2):
        offset = {"partition": {"kafka_topic": "t", "kafka_partition": 0}, "offset": {"kafka_offset": position}}
        v.change("PATCH /connectors/out/offsets", {"offsets": [offset]}, f"offsets.set connect-out t:0={position}")
    v.change("DELETE /connectors/out/offsets", None, "group.delete connect-out")


def change_alerts(v: Visitor) -> None:
    v.change("PATCH /api/alerts/rules/NodeDown", {"for": "2m"}, "alert.rule NodeDown for=2m")
    silence = v.change("POST /api/alerts/silences", {"rule": "NodeDown", "labels": {"node": "2"}, "duration": "1h"}, "alert.silence")["id"]
    v.change(f"DELETE /api/alerts/silences/{silence}", None, f"alert.unsilence {silence}")
    v.change("POST /api/alerts/test", {}, "alert.test")


def change_queries(v: Visitor) -> None:
    body = f"continuous query q as insert into u (_value) select _value from t where _key <> '{SECRET}'"
    for statement, action in ((f"create {body}", "create"), (f"create or replace {body}", "replace"), ("alter continuous query q pause", "pause"),
                              ("alter continuous query q resume", "resume")):  # fmt: skip
        v.change("POST /api/sql", {"sql": statement}, f"query.{action} q owner=alice; source=t; target=u")
    v.change("POST /api/sql", {"sql": "drop continuous query q"}, "query.drop q")


def change_links(v: Visitor, source: Nodes) -> None:
    source.create(source[1], "far", 1, 1)
    v.change("POST /api/links", {"name": "east", "from": source[1].bootstrap, "topics": "far"}, "link.create east")
    v.wait_for("~/topics/far")
    v.change("POST /api/links/east/pause", {"execute": True}, "link.pause east")
    check(any(e["action"] == "topic.mirror" and e["resource"] == "far" for e in v.trail.seen), "the new mirror is not recorded")


def change_replicas(v: Visitor, nodes: Nodes) -> None:
    """The first node is the controller, and the second is lost."""
    nodes.create(nodes[1], "m", 1, 2)
    first, second = nodes.in_sync(nodes[1], "m", 2)[0]["replicaNodes"]
    move = {"topic": "m", "partition": 0, "from": [first, second], "to": [second, first]}
    v.change("POST /api/moves", {"moves": [move]}, "partitions.reassign m")
    wait_for(lambda: nodes[1].partitions("m")[0]["replicaNodes"] == [second, first], "the new order")
    v.change("POST /api/elections", {}, "leader.elect m")
    v.change("PUT /api/nodes/2/maintenance", {"force": True}, "broker.config")
    v.change("DELETE /api/nodes/2/maintenance", None, "broker.config")

    nodes[1].ask("CreateTopics", 7, topics=[{"name": "n", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": [1]}]}])
    nodes[2].kill()
    wait_for(lambda: nodes[1].brokers() == {1}, "the broker to be fenced", 60)
    for rate, request in ((1000000, "DELETE /api/moves/n/0"), (2000000, "DELETE /api/moves")):
        nodes[1].ask("AlterPartitionReassignments", 0, topics=[{"name": "n", "partitions": [{"replicas": [1, 2]}]}])
        v.change("PUT /api/moves/throttle", {"throttle": rate}, "broker.config")
        v.change(request, None, "partitions.reassign n partition 0: replicas=1 (was moving to")

    nodes[1].ask("DeleteTopics", 5, topicNames=["m", "far"], timeoutMs=10000)
    wait_for(lambda: not nodes[1].partitions("m"), "the deletion")
    v.change("DELETE /api/nodes/2", None, "broker.unregister 2")


@case(seconds=400, needs=())
def every_changing_route() -> None:
    with contextlib.ExitStack() as stack:
        broker = stack.enter_context(sasl.Guarded(**SETTINGS).start())
        nodes = stack.enter_context(Nodes(BOTH, "broker", cluster_id="q1Sh-9_ISia_zwGINzRvyQ", broker_session_timeout_ms=4000))
        folder = os.path.realpath(stack.enter_context(tempfile.TemporaryDirectory()))

        # The services log in as bob, and the connectors' topics have names that no node is told of.
        settings = {"alerts.client.sasl.username": "bob", "alerts.client.sasl.password": "b", "alerts.webhooks": stack.enter_context(Receiver()).url,
                    "sql.continuous.username": "bob", "connect.allowed.paths": folder,
                    **{f"connect.{kind}.storage.topic": f"my-{kind}" for kind in ("config", "offset", "status")}}  # fmt: skip
        web = stack.enter_context(Web(broker.guarded, *SCRAM, *(f"-Xottla.{name}={value}" for name, value in settings.items())))
        web.login = ALICE

        alice = Visitor(web, Trail(broker.bootstrap), "User:alice")
        for area in (change_topics_and_configs, change_access, change_schemas, change_alerts, change_queries):
            area(alice)
        change_records_and_groups(alice, broker.bootstrap)
        change_connectors(alice, folder)
        change_links(alice, nodes)
        check(SECRET not in written(broker), "the audit log or the node's log has a secret")

        ottla(broker.bootstrap, "produce", "my-config", "--key", "connector-x", stdin=b"{}\n")
        alice.trail.expect("User:ANONYMOUS", "connector.config x", "a write straight into a topic that the workers have claimed")

        anybody = Visitor(stack.enter_context(Web(nodes[1].bootstrap, "-Xottla.alerts.enable=false")), Trail(nodes[1].bootstrap), "User:ANONYMOUS")
        change_replicas(anybody, nodes)

    changing = {name for method, _, name in alice.routes if method != "GET"}
    exempt = set().union(*NOT_RECORDED.values())
    equal(changing - alice.used - anybody.used - exempt, set(), "routes that may change something, and are not shown to leave an entry")
    equal(exempt - changing, set(), "exemptions without a route")


# ---- other ways ----


def produce(c: wire.Connection, topic: str, key: str, value: str | None, **more: Any) -> int:
    batch = records.batch([(key.encode(), value and value.encode(), ())], **more)
    answer = c.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=[{"name": topic, "partitionData": [{"records": batch}]}])
    return answer["responses"][0]["partitionResponses"][0]["errorCode"]


@case(seconds=180, needs=())
def writes_straight_into_state_topics() -> None:
    with sasl.Guarded(**{**AUTHORIZER, "super.users": "User:ANONYMOUS;User:alice"}).start() as broker, contextlib.ExitStack() as stack:

        def connect(user: str, password: str, client_id: str = "app") -> wire.Connection:
            return stack.enter_context(sasl.Connection(broker.guarded, "PLAIN", user, password, client_id=client_id))

        topics = ["_schemas", "__ottla_connect_configs", "__ottla_connect_offsets", "__ottla_connect_status", "__ottla_queries",
                  "__ottla_alerts", "__ottla_backups", "__ottla_replays", "__ottla_future", "__remote_log_metadata"]  # fmt: skip
        ottla(broker.bootstrap, "topic", "create", *topics, "t", "-p", "1", "-c", "cleanup.policy=compact")
        trail, alice = Trail(broker.bootstrap), connect("alice", "secret")
        wait_for(lambda: not produce(alice, "t", "k", "v"), "the topics")

        for topic in topics:
            equal(produce(alice, topic, f"junk {SECRET}", SECRET, codec="gzip"), 0, topic)
            trail.expect("User:alice", "backup.create" if topic == "__ottla_backups" else f"state.write {topic} partition=0; records=1", topic)

        config = json.dumps({"properties": {"connector.class": "X", "connection.password": SECRET}})
        for topic, key, value, wanted in (
            ("__ottla_connect_configs", "connector-c", config, "connector.config c connector.class=X"),
            ("__ottla_connect_offsets", '["c",{"file":"a"}]', '{"position":1}', "connector.offsets.set c"),
            ("__ottla_queries", "query/0123456789abcdef", None, "query.drop 0123456789abcdef"),
            ("__ottla_backups", f"s3://key:{SECRET}@bucket", "{}", "backup.create (hidden)"),
            ("_schemas", '{"keytype":"SCHEMA","subject":"s","version":3}', None, "schema.delete s version=3; permanently"),
        ):
            equal(produce(alice, topic, key, value), 0, key)
            trail.expect("User:alice", wanted, key)

        # What is refused, or is an ordinary record, leaves no entry.
        equal([produce(connect("bob", "b"), "_schemas", "k", "v"), produce(alice, "_schemas", "k", "v", crc=1), produce(alice, "t", "k", "v")],
              [29, 2, 0], "the error codes")  # fmt: skip
        equal(entries_of(broker.bootstrap), trail.seen, "the entries")

        # A service's client id hides only the bookkeeping that follows the first write.
        worker = connect("alice", "secret", "ottla-connect")
        for key in ("status-task-c-0", "status-task-c-1"):
            produce(worker, "__ottla_connect_status", key, "{}")
        equal([e["action"] for e in entries_of(broker.bootstrap) if e not in trail.seen], ["state.write"], "a service's bookkeeping")
        produce(worker, "__ottla_connect_configs", "connector-c", None)
        trail.expect("User:alice", "connector.delete c", "a change under a service's client id")
        for _ in range(2):
            equal(produce(worker, "__ottla_connect_configs", "connector-c", config + " " * (9 << 20), codec="gzip"), 0, "a padded change")
            trail.expect("User:alice", "state.write __ottla_connect_configs partition=0; records=1; too large", "a padded change")
            produce(worker, "_schemas", '{"keytype":"MODE","padding":' + "[" * 9999 + "]" * 9999 + "}", "{}")
            trail.expect("User:alice", "state.write _schemas partition=0; records=1; too large", "a key that is hard to read")

        # A visitor is believed only where a service stores for visitors, and the sender is always named.
        liar = connect("alice", "secret", "ottla-connect@10.0.0.7 for carol")
        produce(liar, "__ottla_connect_configs", "connector-c", config)
        equal(trail.expect("User:carol", "connector.config c", "a visitor")["clientId"], "ottla-connect@10.0.0.7 (as User:alice)", "the sender")
        produce(liar, "__ottla_alerts", "rule/NodeDown/for", "1h")
        trail.expect("User:alice", "alert.rule NodeDown for=1h", "a visitor in another topic")
        liar.call("DeleteTopics", 5, topicNames=["t"], timeoutMs=10000)
        trail.expect("User:alice", "topic.delete t", "a visitor in another request")

        # What an entry quotes from a state topic needs the right to read that topic.
        def shown_to_bob() -> set[str]:
            entries = connect("bob", "b").call("DescribeAudit", 0, limit=10000, toMs=1 << 60)["entries"]
            shown = {e["action"] for e in entries if e["detail"] != "(not authorized)"}
            return shown & {"alert.rule", "connector.config", "query.drop", "schema.delete"}

        ottla(broker.bootstrap, "acl", "add", "bob", "read", "topic", "*")
        ottla(broker.bootstrap, "acl", "add", "bob", "describe", "cluster")
        equal(wait_for(shown_to_bob, "his ACLs"), {"schema.delete"}, "the details that he sees")
        for topic, action in (("__ottla_alerts", "alert.rule"), ("__ottla_queries", "query.drop"), ("__ottla_connect_configs", "connector.config")):
            check(action not in shown_to_bob(), f"{action} is shown without Read on {topic}")
            ottla(broker.bootstrap, "acl", "add", "bob", "read", "topic", topic)
            wait_for(lambda action=action: action in shown_to_bob(), f"the details of {action}")


@case(seconds=180, needs=())
def connectors_in_renamed_topics_without_an_authorizer() -> None:
    with ConnectNode({"ottla.connect.config.storage.topic": "connect-configs"}) as node:
        trail = Trail(node.bootstrap)
        node.create("c", {"connector.class": "FileStreamSource", "file": node.path("a"), "topic": "t", **STRINGS}, initial_state="STOPPED")
        trail.expect("User:ANONYMOUS", "connector.create c", "the API")
        with wire.Connection(node.bootstrap) as c:
            equal(produce(c, "connect-configs", "connector-c", None), 0, "the tombstone")
        trail.expect("User:ANONYMOUS", "connector.delete c", "a producer")


@case(seconds=180, needs=())
def commands_that_write_state_topics_themselves() -> None:
    with sasl.Guarded(**SETTINGS).start() as broker, tempfile.TemporaryDirectory() as folder:
        trail = Trail(broker.bootstrap)

        def expect(command: str, wanted: str, **more: Any) -> None:
            ottla(broker.guarded, *command.split(), *SCRAM, "-Xsasl.username=alice", "-Xsasl.password=secret", **more)
            trail.expect("User:alice", wanted, command)

        expect("topic create t -p 1", "topic.create t")
        expect("schema register t-value", "schema.register t-value version=1", stdin=b'"string"')
        expect("alert silence NodeDown --for 1h", "alert.silence")
        expect(f"backup create file://{folder} --topics t", f"backup.create file://{folder}")
        expect("topic delete t", "topic.delete t")
        expect(f"backup restore file://{folder} --topics t", "topic.restore t finished")
        expect(f"backup forget file://{folder}", f"backup.forget file://{folder}")

        open_transaction(broker.bootstrap, "app", "t")
        with wire.Connection(broker.bootstrap) as c:
            partitions = [{"name": "t", "partitionIndexes": [0]}]
            (producer,) = c.call("DescribeProducers", 0, topics=partitions)["topics"][0]["partitions"][0]["activeProducers"]
            marker = {"producerId": producer["producerId"], "producerEpoch": producer["producerEpoch"], "topics": partitions}
            c.call("WriteTxnMarkers", 1, markers=[marker])
        trail.expect("User:ANONYMOUS", f"txn.abort t partition 0: producer={producer['producerId']}", "a marker")


if __name__ == "__main__":
    main()
