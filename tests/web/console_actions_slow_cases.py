"""Disabled actions, topics' contents, purge, validation, transactions and the incident card: their routes, and browser/actions.js."""

import base64
import subprocess
import time

from lib import queues, wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.incidents import Scene
from lib.messages import write
from lib.nodes import BOTH, Nodes
from lib.records import batch
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, Web, allow
from lib.why import HOUR_MS, commit, coordinated, fill

HOSTILE = '<img src=x onerror="document.title=1">'
BOB = "Basic " + base64.b64encode(b"bob:b").decode()
ABORT = "/api/transactions/abort"
UNVERIFIED = {"transaction.partition.verification.enable": "false"}  # lets a transaction hang
story = case(seconds=240, needs=("browser",))


def begin(c, name, topic, hangs=False, age_ms=HOUR_MS, coordinator=None):
    """Writes a record in a transaction. Before version 12, Produce does not tell the coordinator of the partition."""

    def settled(*words, **fields):
        answer = (coordinator or c).call(*words, **fields)
        return not answer["errorCode"] and answer

    wait_for(lambda: settled("FindCoordinator", 3, keyType=1, key=name), "a coordinator", 60)
    made = wait_for(lambda: settled("InitProducerId", 4, transactionalId=name, transactionTimeoutMs=900000), "a producer", 60)
    producer = {key: made[key] for key in ("producerId", "producerEpoch")}

    records = batch([b"x"], now=int(time.time() * 1000) - age_ms, attributes=0x10, baseSequence=0, **producer)
    data = [{"name": topic, "partitionData": [{"index": 0, "records": records}]}]
    answer = c.call("Produce", 9 if hangs else 12, acks=-1, timeoutMs=20000, transactionalId=name, topicData=data)
    equal(answer["responses"][0]["partitionResponses"][0]["errorCode"], 0, "produce")


def stable_offset(c, topic):
    asked = [{"name": topic, "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]
    return c.call("ListOffsets", 5, replicaId=-1, isolationLevel=1, topics=asked)["topics"][0]["partitions"][0]["offset"]


def starts(web, topic):
    return [p["start"] for p in web.ask(f"/api/topics/{topic}/partitions")[1]]


def grant(admin, operation, name, kind="TOPIC", **more):
    equal(admin.v3("acls", "POST", {**allow("User:bob", operation, name), "resource_type": kind, **more})[0], 201, "grant")


def part_at(web, offset):
    """The transaction that begins at this offset, or {}."""
    return next((p for p in web.ask("/api/transactions")[1].get("partitions", []) if p["start_offset"] == offset), {})


def refuses_abort(web, offset, why):
    wait_for(lambda: why in (part_at(web, offset).get("doubt") or ""), f"the doubt '{why}'", 60)
    status, answer = web.ask(ABORT, "POST", {"topic": "orders", "partition": 0, "start_offset": offset})
    check(status == 409 and why in answer["message"], f"offset {offset}: {status} {answer}")


def txn(bootstrap, words):
    """The exit status and the error output of `ottla txn`."""
    command = [ottla_binary(), "txn", *words.split(), "-b", bootstrap]
    ended = subprocess.run(command, input="", capture_output=True, text=True, timeout=100, check=False)
    return ended.returncode, ended.stderr


# ---- routes ----


@case(seconds=120, needs=())
def a_wrong_purge_deletes_nothing():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web, wire.Connection(broker.bootstrap) as c:
        web.create("orders", partitions_count=2)
        for topic in ("compacted", "_schemas"):
            web.create(topic, configs=[{"name": "cleanup.policy", "value": "compact"}])
        for partition in (0, 1):
            fill(c, "orders", 10, partition)

        def purge(topic, *partitions):
            return web.ask(f"/api/topics/{topic}/purge", "POST", {"partitions": partitions})

        good = {"partition": 0, "before": "4"}
        for wrong in (good, 7, {"partition": 1}, {"before": "1"}, {"partition": 2, "before": "1"}, {"partition": 1, "before": "-1"}):
            check(purge("orders", good, wrong)[0] in (400, 422), f"{wrong} is not refused")
        equal(purge("orders", good, {"partition": 1, "before": "11"})[0], 409, "beyond the end")
        equal(purge("orders", {**good, "from": "2"})[0], 400, "a range")
        equal(purge("orders")[0], 400, "no partitions")
        equal(web.ask("/api/topics/orders/purge", "POST", {"partitions": [good], "execute": False})[0], 400, "a member that means nothing here")
        equal(starts(web, "orders"), ["0", "0"], "the first offsets")

        nothing = {"partition": 0, "before": "0"}
        equal([purge(topic, nothing)[0] for topic in ("missing", "_schemas")], [404, 409], "a missing and an internal topic")
        check("cleanup.policy" in purge("compacted", nothing)[1]["message"], "the refusal of a compacted topic has no reason")

        equal(purge("orders", good)[0], 204, "a purge")
        equal(web.ask("/api/contents?topic=orders")[1][0]["records"], "16", "the records that are left")

        preview = {"topic_id": web.ask("/api/topics/orders/partitions")[1][0]["topic_id"], "partitions": [good]}
        equal(web.v3("topics/orders", "DELETE")[0], 204, "delete")
        web.create("orders")
        fill(c, "orders", 10)
        equal(web.ask("/api/topics/orders/purge", "POST", preview)[0], 409, "the preview of an earlier topic of that name")
        equal(starts(web, "orders"), ["0"], "the new topic's first offset")


@case(seconds=120, needs=())
def a_transaction_that_may_live_is_not_aborted_in_one_partition():
    with Guarded(**AUTHORIZER, **UNVERIFIED).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM) as web:
        with wire.Connection(broker.bootstrap) as c:
            admin.create("orders")
            fill(c, "orders", 1)
            begin(c, "living", "orders")
            begin(c, "recent", "orders", hangs=True, age_ms=0)
            grant(admin, "ALTER", "kafka-cluster", "CLUSTER")
            grant(admin, "READ", "orders")
            web.login = BOB

            seen = wait_for(lambda: web.ask("/api/transactions")[1]["partitions"], "bob's rights")
            equal([(p["id"], p["hanging"]) for p in seen], [(None, False)] * 2, "what bob sees, who may describe no transactional id")

            for who, offset, why in ((web, "1", "may not describe"), (admin, "1", "in all partitions"), (admin, "2", "15 minutes"),
                                     (admin, "0", "no open")):
                status, answer = who.ask(ABORT, "POST", {"topic": "orders", "partition": 0, "start_offset": offset})
                check(status == 409 and why in answer["message"], f"offset {offset}: {status} {answer}")

            (living,) = admin.ask("/api/transactions")[1]["transactions"]
            equal(admin.ask(ABORT, "POST", {"id": "living", "start_ms": living["start_ms"] - 1})[0], 409, "an earlier transaction of that id")
            equal(web.ask(ABORT, "POST", {"id": "living", "start_ms": living["start_ms"]})[0], 403, "bob's abort")
            equal(admin.ask(ABORT, "POST", {"id": "living"})[0], 400, "without its start")
            equal(admin.ask(ABORT, "POST", {"id": "living", "start_ms": living["start_ms"], "execute": False})[0], 400, "a stray member")
            equal(stable_offset(c, "orders"), 1, "the last stable offset")

        equal(txn(broker.bootstrap, "find-hanging --older-than 0"), (0, ""), "the command, which is told the age")
        equal(txn(broker.bootstrap, "abort orders -p 0 --start-offset 2"), (0, ""), "its abort of the hanging one")
        check("abort it in all partitions" in txn(broker.bootstrap, "abort orders -p 0 --start-offset 1")[1], "no warning of a living one")


@case(seconds=120, needs=())
def nothing_hangs_for_a_user_who_cannot_see_everything():
    with Guarded(**AUTHORIZER, **UNVERIFIED).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM) as web:
        with wire.Connection(broker.bootstrap) as c:
            admin.create("orders")
            fill(c, "orders", 1)
            begin(c, "pay-1", "orders")
            begin(c, "forgotten", "orders", hangs=True)
        web.login = BOB

        grant(admin, "DESCRIBE", "*", "TRANSACTIONAL_ID")
        grant(admin, "READ", "orders")
        refuses_abort(web, "2", "Describe on the cluster")
        grant(admin, "ALTER", "kafka-cluster", "CLUSTER")
        refuses_abort(web, "2", "Describe on __transaction_state")
        grant(admin, "DESCRIBE", "__transaction_state")
        wait_for(lambda: part_at(web, "2").get("hanging"), "bob to see that it hangs")

        grant(admin, "DESCRIBE", "pay-", "TRANSACTIONAL_ID", pattern_type="PREFIXED", permission="DENY")
        refuses_abort(web, "1", "may not describe")
        equal(admin.ask(ABORT, "POST", {"topic": "orders", "partition": 0, "start_offset": "2"})[0], 204, "an abort by one whom no Deny concerns")


@case(seconds=120, needs=())
def nothing_hangs_while_a_coordinator_is_away():
    with Nodes(BOTH, "broker") as nodes, Web(nodes[1].bootstrap) as web, wire.Connection(nodes[1].bootstrap) as c:
        for topic, node in (("orders", 1), ("__transaction_state", 2)):
            partitions = range(1 if topic == "orders" else 50)
            placed = [{"partitionIndex": p, "brokerIds": [node]} for p in partitions]
            wanted = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": placed}
            equal(c.call("CreateTopics", 5, topics=[wanted], timeoutMs=20000)["topics"][0]["errorCode"], 0, f"create {topic}")
        fill(c, "orders", 1)
        with wire.Connection(nodes[2].bootstrap) as coordinator:
            begin(c, "living", "orders", coordinator=coordinator)

        nodes[2].kill()
        refuses_abort(web, "1", "coordinator is offline")
        status, error = txn(nodes[1].bootstrap, "find-hanging --topic orders")
        check(status == 1 and "coordinator is offline" in error, f"find-hanging: {status} {error}")
        equal(stable_offset(c, "orders"), 1, "the last stable offset")


@case(seconds=120, needs=())
def rights_and_figures_of_a_reader():
    with Guarded(**AUTHORIZER).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM) as web:
        for topic in ("orders", "secret"):
            admin.create(topic)
        with wire.Connection(broker.bootstrap) as c:
            fill(c, "orders", 3)
            coordinated(c, "readers")
        grant(admin, "READ", "readers", "GROUP")
        grant(admin, "READ", "orders")
        web.login = BOB

        def denied(who, what):
            return set(who.ask(f"/api/rights/{what}")[1]["denied"]) & {"Read", "Write", "Delete", "Alter"}

        wait_for(lambda: "Read" not in denied(web, "topic?name=orders"), "bob's rights")
        changes = {"Write", "Delete", "Alter"}
        for what, wanted in {"topic?name=orders": changes, "subject?name=orders-value": changes, "topic?name=missing": {"Read", *changes},
                             "group?name=readers": {"Delete"}, "group?name=others": {"Read", "Delete"}, "cluster": {"Alter"}}.items():  # fmt: skip
            equal((denied(web, what), denied(admin, what)), (wanted, set()), what)
        equal([web.ask(f"/api/rights/{what}")[0] for what in ("topic", "thing?name=x")], [400, 400], "wrong questions")
        equal(admin.v3("topics/missing")[0], 404, "a topic whose rights were asked for")

        equal(web.ask("/api/contents")[1], [{"topic": "orders", "records": "3", "configs": {}}], "the contents")
        equal([t["size"] for t in web.ask("/api/topics")[1]], [-1], "a size that bob may not know")
        equal(web.ask("/api/topics/orders/purge", "POST", {"partitions": [{"partition": 0, "before": "3"}]})[0], 403, "bob's purge")


# ---- stories ----


@story
def a_topic_is_purged_and_validated():
    name = ("-X", f"ottla.alerts.cluster.name={HOSTILE}")
    with Broker("ottla") as broker, Web(broker.start().bootstrap, *name) as web, wire.Connection(broker.bootstrap) as c:
        web.create("orders", configs=[{"name": "retention.ms", "value": str(72 * HOUR_MS)}])
        web.create("compacted", configs=[{"name": "cleanup.policy", "value": "compact"}])
        equal(web.ask("/subjects/orders-value/versions", "POST", {"schema": '"string"'}, {"Content-Type": "application/json"})[0], 200, "register")
        fill(c, "orders", 10)
        coordinated(c, "readers")
        commit(c, "readers", "orders", {0: 4})

        web.browse("actions", "topic", run([ottla_binary(), "--version"]).strip(), write=lambda: fill(c, "orders", 2))
        equal(starts(web, "orders"), ["10"], "the first offset")
        equal(web.v3("topics/orders/configs/ottla.value.validation")[1]["value"], "schema", "the validation")


@story
def transactions_are_aborted():
    with Broker("ottla", extra=UNVERIFIED) as broker, Web(broker.start().bootstrap) as web, wire.Connection(broker.bootstrap) as c:
        web.create("orders")
        fill(c, "orders", 1)
        begin(c, "forgotten", "orders", hangs=True)
        begin(c, HOSTILE, "orders")
        fill(c, "orders", 5)

        web.browse("actions", "transactions")
        wait_for(lambda: stable_offset(c, "orders") == 10, "8 records and 2 markers to be stable")


@story
def a_read_only_console_offers_no_change():
    with Broker("ottla", extra=AUTHORIZER) as broker, Web(broker.start().bootstrap) as admin, Web(broker.bootstrap, "--read-only") as web:
        admin.create("orders")
        grant(admin, "READ", "orders")
        with wire.Connection(broker.bootstrap) as c:
            fill(c, "orders", 1)
            coordinated(c, "readers")
            commit(c, "readers", "orders", {0: 0})
            begin(c, "open", "orders")
        web.browse("actions", "readOnly")


@story
def advice_is_followed_and_a_node_dies():
    with Nodes(BOTH, "broker") as nodes, Web(nodes[1].bootstrap) as web:
        for topic in ("a", "b", "c"):
            web.create(topic, partitions_count=None, replicas_assignments=[{"partition_id": 0, "broker_ids": [2]}])

        equal(web.v3("broker-configs/leader.replication.throttled.rate", "PUT", {"value": "1024"})[0], 204, "throttle")
        web.browse("actions", "incident", kill=nodes[2].kill)


@story
def a_lost_quorum_is_the_cause():
    with Nodes(BOTH, BOTH, BOTH) as nodes, Web(nodes[1].bootstrap) as web:
        web.create("orders", replication_factor=3)
        web.browse("actions", "quorum", kill=lambda: [nodes[n].kill() for n in (2, 3)])


@story
def a_screen_that_cannot_be_loaded_says_so():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.browse("actions", "notLoaded")


@story
def the_card_has_the_colour_of_the_alert():
    with Scene(nodes=3) as scene:
        scene.web.browse("actions", "colour", kill=scene.nodes[2].kill)


@story
def events_are_marked_and_folded():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.browse("actions", "marks")


@story
def a_queue_shows_what_waits_and_replays_what_has_failed():
    with Broker("ottla", extra={"ottla.history.enable": "true", "ottla.history.step.ms": 1000}) as broker, Web(broker.start().bootstrap) as web:
        queue = queues.Queue(broker.bootstrap, {**queues.LETTERS, queues.BACKOFF: str(HOUR_MS)})
        queue.create("dlq.jobs", queues.AGREES)
        queue.reset(0)
        queue.produce("jobs", [b"later", b"poison"])
        with queues.Worker(queue) as worker:
            worker.take()
            worker.acknowledge(0, [queues.RELEASE, queues.REJECT])
        wait_for(lambda: queue.read("dlq.jobs"), "the letter")

        write(web, "dlq.jobs", [(None, b"of another group", [("__dlq.errors.topic", b"jobs"), ("__dlq.errors.group", b"others")])])
        web.browse("actions", "queue")
        equal(queue.values("jobs"), [b"later", b"poison", b"poison"], "the jobs")


if __name__ == "__main__":
    main()
