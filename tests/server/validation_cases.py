"""Topics that keep bad records out, by raw requests. tests/clients/validation has real clients, and tests/unit/data/contracts the rules' language."""

import contextlib
import gzip
import re
import subprocess
import threading
import time
import urllib.request
import uuid

from lib import wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.receiver import Receiver, alert, options
from lib.records import CODECS, batch, headers_of, record, varint
from lib.sasl import Connection, Guarded
from lib.validation import COUNTED, INVALID_RECORD, NO_LEADER_YET, NOT_ENOUGH_REPLICAS, ORDER, OUT_OF_ORDER, Cluster
from lib.validation import conditions, framed, order, outcome, reasons, request
from lib.web import AUTHORIZER, Web, allow

IDS, SCHEMA, RULES = ({"ottla.value.validation": level} for level in ("id", "schema", "rules"))
LETTERS = {**SCHEMA, "ottla.invalid.records": "dead-letter"}
MESSAGE_TOO_LARGE, TOPIC_AUTHORIZATION_FAILED, INVALID_TIMESTAMP, INVALID_CONFIG = 10, 29, 32, 40
PROTO = 'syntax = "proto3"; package shop; message Order { string item = 1; int64 count = 2; } message Refund { int32 cents = 1; }'


@contextlib.contextmanager
def one_node(registry=True, **extra):
    """It must stop cleanly, whatever it was doing."""
    with Broker("ottla", extra=extra) as broker:
        cluster = Cluster(broker.start().bootstrap)
        cluster.broker = broker
        if registry:
            cluster.begin_registry()
        yield cluster
        check(broker.stop(), "the node has not stopped cleanly")


def passes(cluster, topic, *values, **fields):
    answer = cluster.produce(topic, values, **fields)
    equal((answer["errorCode"], answer["errorMessage"]), (0, None), f"the verdict on {values[:3]}")
    return answer


def fails(cluster, topic, value, reason):
    answer = cluster.produce(topic, [value])
    equal(answer["errorCode"], INVALID_RECORD, f"the verdict on {value}")
    check(reason in reasons(answer)[0] and reason in answer["errorMessage"], f"no '{reason}' in {answer}")


def producer(sequence, number=7):
    return {"producerId": number, "producerEpoch": 0, "baseSequence": sequence}


@case(needs=())
def the_keys_are_shown_only_where_they_are_set():
    def described(topic):
        answer = cluster.call("DescribeConfigs", 4, resources=[{"resourceType": 2, "resourceName": topic, "configurationKeys": None}])
        return {c["name"]: c["value"] for c in answer["results"][0]["configs"] if re.match("ottla|confluent|redpanda", c["name"])}

    with one_node(registry=False) as cluster:
        cluster.create("t")
        passes(cluster, "t", b"anything")
        equal(described("t"), {}, "the keys of a plain topic")
        cluster.configure("t", LETTERS)
        equal(described("t"), LETTERS, "the keys that were set")
        cluster.configure("t", {"ottla.invalid.records": None})
        fails(cluster, "t", b"anything", "there is no schema under the subject t-value")
        fails(cluster, "t", order(1), "no schema has the id 1")
        cluster.configure("t", {"ottla.value.validation": None})
        passes(cluster, "t", b"anything")
        strategies = {"confluent.key.subject.name.strategy": "TopicNameStrategy", "redpanda.key.subject.name.strategy": "RecordNameStrategy"}
        for wrong in ({"ottla.value.validation": "yes"}, {"confluent.value.subject.name.strategy": "com.acme.Mine"}, strategies):
            equal(cluster.try_to_create("u", wrong)["errorCode"], INVALID_CONFIG, f"the answer to {wrong}")


@case(needs=())
def the_id_is_registered_under_the_subject():
    with one_node() as cluster:
        other = cluster.register("other-value", '"string"')
        ways = {"a": {"confluent.value.schema.validation": "true"}, "b": {"redpanda.value.schema.id.validation": "true"}, "c": IDS}
        for topic, configs in ways.items():
            cluster.create(topic, configs)
            own = cluster.register(f"{topic}-value", {**ORDER, "doc": topic})
            for codec in CODECS:
                passes(cluster, topic, order(own), None, framed(own, b"not looked at" * 3000), codec=codec)
                answer = cluster.produce(topic, [order(own), order(99), order(own), order(other), b"{}", b""], codec=codec)
                wanted = {
                    1: "invalid value: no schema has the id 99",
                    3: f"invalid value: schema {other} is not registered under the subject {topic}-value",
                    **dict.fromkeys((4, 5), "invalid value: it does not begin with the id of a schema"),
                }
                equal((answer["errorCode"], reasons(answer)), (INVALID_RECORD, wanted), f"the verdict with {codec}")
            equal(cluster.fetch(topic)["highWatermark"], 3 * len(CODECS), "records in the log")
        cluster.create("k", {"confluent.key.schema.validation": "true"})
        passes(cluster, "k", (framed(cluster.register("k-key", '"int"'), b"\0"), b"anything", ()), b"no key")
        fails(cluster, "k", (b"raw", b"anything", ()), "invalid key")
        cluster.write({"keytype": "DELETE_SUBJECT", "subject": "c-value", "magic": 0}, {"subject": "c-value", "version": 1})
        passes(cluster, "c", order(own))
        cluster.write({"keytype": "SCHEMA", "subject": "c-value", "version": 1, "magic": 1}, None)
        wait_for(lambda: cluster.produce("c", [order(own)])["errorCode"] == INVALID_RECORD, "the permanent deletion to count")
        cluster.write({"keytype": "CONFIG", "subject": "c-value", "magic": 0}, {"subject": "c-value", "alias": "other-value"})
        passes(cluster, "c", order(other))


@case(needs=())
def subjects_by_the_name_of_the_record():
    package = "io.confluent.kafka.serializers.subject."
    with one_node() as cluster:
        cluster.create("r", {**IDS, "confluent.value.subject.name.strategy": package + "RecordNameStrategy"})
        cluster.create("tr", {**SCHEMA, "redpanda.value.subject.name.strategy": "TopicRecordNameStrategy"})
        avro, nameless = cluster.register("shop.Order", ORDER), cluster.register("r-value", '"string"')
        passes(cluster, "r", order(avro))
        fails(cluster, "r", order(nameless), "has no record name")
        fails(cluster, "tr", order(avro), "is not registered under the subject tr-shop.Order")
        proto = cluster.register("tr-shop.Refund", PROTO, "PROTOBUF")
        refund, first = framed(proto, b"\2\2\x08\5"), framed(proto, b"\0")
        equal(list(reasons(cluster.produce("tr", [refund, first, refund]))), [1], "the message that is not registered")


@case(needs=())
def a_registry_gives_ids_and_guids():
    with one_node(registry=False) as cluster, Web(cluster.bootstrap) as web:
        cluster.create("t", SCHEMA)
        fails(cluster, "t", order(1), "no schema has the id 1")
        for count in range(1, 11):
            body = {"schema": f'{{"type":"enum","name":"E","doc":"{count}","symbols":["A"]}}'}
            status, given = web.ask("/subjects/t-value/versions", "POST", body, {"Content-Type": "application/json"})
            equal(status, 200, "the registration")
            equal(cluster.send("t", batch([framed(given["id"], b"\0")]))["errorCode"], 0, "the first answer for a new schema")
        guid = b"\1" + uuid.UUID(given["guid"]).bytes
        passes(cluster, "t", guid + b"\0", *((None, b"\0", [("a", b"b"), ("__value_schema_id", h)]) for h in (guid, framed(given["id"], b""))))
        fails(cluster, "t", (None, b"\2", [("__value_schema_id", guid)]), "does not fit")
        fails(cluster, "t", (None, b"\0", [("__value_schema_id", guid), ("__value_schema_id", b"\1" * 17)]), "no schema has the guid 01010101-")
        fails(cluster, "t", (None, framed(given["id"], b"\0"), [("__value_schema_id", b"?")]), "neither an id nor a guid")


@case(needs=())
def the_data_fits_its_schema():
    with one_node() as cluster:
        cluster.create("t", SCHEMA)
        avro, proto = cluster.register("t-value", ORDER), cluster.register("t-value", PROTO, "PROTOBUF")
        broken = cluster.register("t-value", '{"type":"nothing"}')
        fails(cluster, "t", b'{"count":1}', "is not a JSON schema")
        json = cluster.register("t-value", COUNTED, "JSON")
        good = [order(avro), framed(proto, b"\0\x0a\3tea"), framed(json, b'{"count":1}'), b'{"count":2}', order(avro, "x" * 100_000)]
        bad = [order(avro)[:-1], order(avro) + b"\0", framed(proto, b"\0\x0a\4tea"), framed(json, b"{}"), b'{"count":"2"}', b"{", good[-1][:-1]]
        for codec in ("none", "zstd"):
            passes(cluster, "t", *good, codec=codec)
            found = reasons(cluster.produce("t", good + bad, codec=codec))
            equal(list(found), list(range(len(good), len(good + bad))), "the records that are refused")
            check(all("does not fit schema" in text for text in found.values()), f"the reasons: {found}")
        fails(cluster, "t", order(broken), f"schema {broken} cannot be used")
        cluster.register("t-value", {**COUNTED, "properties": {}}, "JSON")
        passes(cluster, "t", b'{"count":"2"}')
        cluster.configure("t", {"confluent.value.schema.validation": "true"})
        fails(cluster, "t", b'{"count":2}', "does not begin with the id")
        equal(cluster.produce("t", good[:1], now=1 << 60)["errorCode"], INVALID_TIMESTAMP, "Kafka's own check")


@case(needs=())
def one_bad_record_is_found_among_many_like_it():
    """Records that begin as the one before are checked on a shorter way."""
    with one_node() as cluster:
        for level in ("id", "schema"):
            cluster.create(level, {"ottla.key.validation": level, "ottla.value.validation": level})
            k, n, other = (cluster.register(f"{level}-{part}", {**ORDER, "doc": doc}) for part, doc in (("key", "k"), *(("value", d) for d in "ab")))
            good = [(order(k), order(other if i % 500 == 7 else n, "x" * 60), [("_trace", b"1")] * (i % 2)) for i in range(1500)]
            bad = [(order(n), order(n), ()), (order(k), order(k), ()), (order(k), order(n)[:4], ())]
            bad += [(order(k), order(n), [("a", b""), (name, framed(99, b""))]) for name in ("__key_schema_id", "__value_schema_id")]
            if level == "schema":
                bad += [(order(k)[:-1], order(n), ()), (order(k), order(n) + b"\0", ()), (None, framed(n, b"\2\xff\0"), ())]
            for codec in ("none", "zstd"):
                passes(cluster, level, *good, codec=codec)
                for one in bad:
                    found = reasons(cluster.produce(level, [*good[:3], one, *good, one, *good[:3]], codec=codec))
                    equal(list(found), [3, len(good) + 4], f"the places of {one}")


@case(needs=())
def rules_hold():
    rules = conditions(positive="message.count > 0", known="message.item in ['tea', 'rice'] || message.item.matches('^sku-[0-9]+$')")
    rules["domainRules"] += [
        {"name": "off", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": "false", "disabled": True},
        {"name": "reading", "kind": "CONDITION", "mode": "READ", "type": "CEL", "expr": "false"},
        {"name": "clients", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT"},
    ]
    with one_node() as cluster:
        cluster.create("t", RULES)
        avro, proto = cluster.register("t-value", ORDER, ruleSet=rules), cluster.register("t-value", PROTO, "PROTOBUF", ruleSet=rules)
        unclear = cluster.register("t-value", ORDER, ruleSet=conditions(mail="message.item.isEmail()"))
        cluster.register("t-value", {"type": "object"}, "JSON", ruleSet=rules)
        passes(cluster, "t", order(avro), order(avro, "sku-7"), framed(proto, b"\0\x0a\3tea\x10\1"), b'{"item":"rice","count":1.5}')
        fails(cluster, "t", order(avro, count=0), "rule positive does not hold: message.count > 0")
        fails(cluster, "t", order(avro, "sku-"), "rule known does not hold")
        fails(cluster, "t", framed(proto, b"\0\x0a\3tea"), "rule positive does not hold")
        fails(cluster, "t", b'{"item":"tea"}', "rule positive cannot be evaluated: there is no field count")
        cluster.configure("t", {"ottla.invalid.records": "dead-letter"})
        fails(cluster, "t", order(unclear), "rule mail is not understood: the unknown function isEmail")
        cluster.configure("t", SCHEMA)
        passes(cluster, "t", order(unclear), order(avro, count=0))
        equal(cluster.values("t")[-2:], [order(unclear), order(avro, count=0)], "records whose rules are not asked for")


@case(needs=())
def bad_records_become_dead_letters():
    port = free_port()
    with one_node(**{"ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}) as cluster:
        cluster.create("t", {**LETTERS, "retention.ms": "-1"})
        n = cluster.register("t-value", ORDER)
        sent = int(time.time() - 60) * 1000
        first = [(b"k", b"junk", [("own", b"1")]), order(n, "a"), order(99), order(n, "b"), order(n)[:-1]]
        equal(passes(cluster, "t", *first, now=sent, **producer(0))["baseOffset"], 0, "the first batch's offset")
        equal(passes(cluster, "t", b"x", b"y", codec="gzip", **producer(5))["baseOffset"], 5, "the offset of a batch without a valid record")
        equal(passes(cluster, "t", order(n, "c"), b"z", codec="gzip", **producer(7))["baseOffset"], 7, "the next offset")
        for restarted in (False, True):
            equal(passes(cluster, "t", *first, now=sent, **producer(0))["baseOffset"], 0, "the offset of a repetition")
            equal(cluster.produce("t", [b"early"], **producer(20))["errorCode"], OUT_OF_ORDER, "a batch after a gap")
            equal([(o, v) for o, _, v, _ in cluster.read("t")], [(1, order(n, "a")), (3, order(n, "b")), (7, order(n, "c"))], "the topic")
            equal(cluster.values("t.dlq"), [b"junk", order(99), order(n)[:-1], b"x", b"y", b"z"], "the dead letters")
            if not restarted:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as page:
                    counts = dict(re.findall(r'ottla_validation_records_total\{topic="t",outcome="(.*)"\} (\d+)', page.read().decode()))
                equal(counts, {"valid": "3", "rejected": "0", "dead-letter": "6", "postponed": "0"}, "the counters")
                cluster.broker.kill()
                cluster.broker.start()
        letters = cluster.read("t.dlq")
        reason = b"invalid value: it does not begin with the id of a schema, and the newest schema of the subject t-value is not a JSON schema"
        added = {"cause": b"no-id", "reason": reason, "part": b"value", "topic": b"t", "partition": b"0", "timestamp": b"%d" % sent}
        added["producer"] = b"7:0:0"
        equal(letters[0], (0, b"k", b"junk", [("own", b"1"), *((f"ottla.dlq.{k}", v) for k, v in added.items())]), "the first letter")
        equal([dict(h)["ottla.dlq.cause"] for *_, h in letters[1:3]], [b"unknown-id", b"bad-data"], "the other causes")
        equal(passes(cluster, "t", order(n), **producer(9))["baseOffset"], 9, "the offset after the restart")


@case(needs=())
def no_record_is_dropped_for_want_of_a_dead_letter():
    with one_node() as cluster:
        obstacles = {
            "small": ({"max.message.bytes": "200"}, "its max.message.bytes"),
            "compact": ({"cleanup.policy": "compact"}, "check whether it is compacted"),
            "chain": (LETTERS, "it has validation itself"),
            "n" * 246: (None, "its name would be too long"),
        }
        for topic, (configs, reason) in obstacles.items():
            cluster.create(topic, LETTERS)
            if configs:
                cluster.create(f"{topic}.dlq", configs)
            fails(cluster, topic, b"junk", reason)
            equal(cluster.fetch(topic)["highWatermark"], 0, "the end of the topic")
        cluster.create("t", LETTERS)
        passes(cluster, "t", b"?" * 1_048_400)
        passes(cluster, "t", *[b"?"] * 5000)
        equal(len(cluster.read("t.dlq")), 5001, "the letters of the largest record, and of a batch that needs several")
        flood = gzip.compress(record(b"?") * 150_000)
        answer = cluster.produce("t", [b""], codec="gzip", payload=flood, count=150_000, lastOffsetDelta=149_999)
        equal(answer["errorCode"], MESSAGE_TOO_LARGE, "the answer to a flood")
        bomb = gzip.compress(varint(1 << 30) + bytes(1 << 20))
        equal(cluster.produce("t", [b""], codec="gzip", payload=bomb)["errorCode"], MESSAGE_TOO_LARGE, "a record of a gigabyte")


@case(needs=())
def pipelined_batches_keep_their_order():
    with one_node() as cluster, wire.Connection(cluster.bootstrap, seconds=60) as c:
        cluster.create("t", LETTERS)
        n = cluster.register("t-value", ORDER)
        cluster.fetch("t")
        for i in range(60):
            values = [order(n, count=i), b"bad %d" % i if i % 3 == 1 else None]
            c.send("Produce", 9, **request("t", batch(values, **producer(2 * i))))
        equal([outcome(c.receive())["baseOffset"] for _ in range(60)], list(range(0, 120, 2)), "the offsets")
        equal([v for v in cluster.values("t") if v], [order(n, count=i) for i in range(60)], "the topic")
        equal(cluster.values("t.dlq"), [b"bad %d" % i for i in range(1, 60, 3)], "the dead letters")


@case(needs=())
def a_producer_without_acks_may_leave_at_once():
    with one_node() as cluster:
        cluster.create("t", LETTERS)
        n = cluster.register("t-value", ORDER)
        cluster.fetch("t")
        with wire.Connection(cluster.bootstrap) as c:
            for i in range(20):
                c.send("Produce", 9, **request("t", batch([order(n, count=i), b"bad"]), acks=0))
        wait_for(lambda: cluster.values("t") == [order(n, count=i) for i in range(20)], "all its records")


@case(needs=())
def a_transaction_begins_with_a_bad_record():
    def ready(name, version, **fields):
        return wait_for(lambda: wire.errors_in(answer := cluster.call(name, version, **fields)) == {0} and answer, name, 40)

    with one_node(**{"transaction.state.log.num.partitions": 1}) as cluster:
        cluster.create("t", LETTERS)
        n = cluster.register("t-value", ORDER)
        ready("FindCoordinator", 3, key="tx", keyType=1)
        given = ready("InitProducerId", 4, transactionalId="tx", transactionTimeoutMs=600_000, producerId=-1, producerEpoch=-1)
        for values, commits in (([b"bad"], False), ([b"worse", order(n)], True)):
            who = {"producerId": given["producerId"], "producerEpoch": given["producerEpoch"]}
            ready("Produce", 12, **request("t", batch(values, attributes=16, baseSequence=0, **who), transaction="tx"))
            given = ready("EndTxn", 5, transactionalId="tx", committed=commits, **who)
        wait_for(lambda: cluster.fetch("t", isolation=1)["lastStableOffset"] == 5, "both markers")
        fetched = cluster.fetch("t", isolation=1)
        equal([(h["baseOffset"], h["count"]) for h, _ in headers_of(fetched["records"])], [(0, 0), (1, 1), (2, 1), (4, 1)], "the batches")
        equal([t["firstOffset"] for t in fetched["abortedTransactions"]], [0], "the aborted transaction")
        equal(set(cluster.values("t.dlq")), {b"bad", b"worse"}, "the dead letters, which belong to no transaction")


@case(needs=())
def a_record_that_is_too_costly_for_the_loop_is_still_valid():
    rule = conditions(costly="message.all(a, message.all(b, a == b))")
    texts = {"type": "array", "items": {"allOf": [{"pattern": f"^a{{{i},}}$"} for i in range(3)]}}
    with one_node() as cluster:
        cluster.create("t", RULES)
        n, json = cluster.register("t-value", {"type": "array", "items": "int"}, ruleSet=rule), cluster.register("t-value", texts, "JSON")
        for _ in range(2):  # the first time its schemas are parsed, on a worker
            passes(cluster, "t", framed(n, varint(400) + bytes(400) + b"\0"))
            passes(cluster, "t", framed(json, b'["aaa"' + b',"aaa"' * 9000 + b"]"))


@case(needs=())
def a_producer_needs_no_right_on_schemas_or_dead_letters():
    with Guarded(**AUTHORIZER).start() as broker, Web(broker.bootstrap) as web:
        cluster = Cluster(broker.bootstrap)
        cluster.begin_registry()
        cluster.create("t", LETTERS)
        n = cluster.register("t-value", ORDER)
        equal(web.v3("acls", "POST", allow("User:alice", "WRITE", "t"))[0], 201, "an ACL")

        def send(user, password, *values):
            with Connection(broker.guarded, "PLAIN", user, password) as c:
                return outcome(c.call("Produce", 9, **request("t", batch(values))))["errorCode"]

        wait_for(lambda: send("alice", "secret", None) == 0, "the ACL")
        equal(send("bob", "b", b"of bob"), TOPIC_AUTHORIZATION_FAILED, "the answer to a stranger")
        equal(send("alice", "secret", order(n), b"of alice"), 0, "the answer")
        equal((cluster.values("t")[-1], cluster.values("t.dlq")), (order(n), [b"of alice"]), "the topic and its dead letters")


@case(needs=())
def a_reason_quotes_only_a_schema_that_the_producer_may_read():
    """A producer can claim any id. Each of these reasons would have the word "hidden" from its schema."""
    schema = {"type": "record", "name": "Hidden", "fields": [{"name": "hidden", "type": "int"}]}
    by_record, by_both = ({**RULES, "confluent.value.subject.name.strategy": f"{name}NameStrategy"} for name in ("Record", "TopicRecord"))
    with Guarded(**AUTHORIZER).start() as broker, Web(broker.bootstrap) as web:
        cluster = Cluster(broker.bootstrap)
        cluster.begin_registry()
        for topic, configs in {"r": by_record, "tr": by_both, "alias": RULES}.items():
            cluster.create(topic, configs)
            equal(web.v3("acls", "POST", allow("User:*", "WRITE", topic))[0], 201, "an ACL")
        ruled = cluster.register("Hidden", schema, ruleSet=conditions(positive="message.hidden > 0"))
        unusable = cluster.register("Hidden", schema, ruleSet=conditions(hidden="("))
        cluster.write({"keytype": "CONFIG", "subject": "alias-value", "magic": 0}, {"subject": "alias-value", "alias": "Hidden"})
        equal(web.v3("acls", "POST", allow("User:bob", "DESCRIBE", "Hidden"))[0], 201, "the last ACL")

        def reason(user, password, topic, value):
            def ask(_):
                with Connection(broker.guarded, "PLAIN", user, password) as c:
                    return outcome(c.call("Produce", 9, **request(topic, batch([value]))))

            answer = cluster.at_leader(topic, ask, again=(*NO_LEADER_YET, NOT_ENOUGH_REPLICAS, TOPIC_AUTHORIZATION_FAILED))
            return f"{answer['errorMessage']} {reasons(answer)}".lower()

        wait_for(lambda: "hidden" in reason("bob", "b", "tr", framed(ruled, b"\2")), "the last ACL to count")
        equal(reason("alice", "secret", "r", framed(ruled, b"\2")), "none {}", "the answer to a valid record")
        for topic, value, cause in (
            ("tr", framed(ruled, b"\2"), f"does not admit schema {ruled};"),
            ("r", framed(ruled, b""), f"it does not fit schema {ruled};"),
            ("r", framed(ruled, b"\0"), f"it breaks a rule of schema {ruled};"),
            ("r", framed(unusable, b"\2"), f"cannot use schema {unusable};"),
            ("alias", framed(ruled, b""), f"it does not fit schema {ruled};"),
        ):
            told = reason("alice", "secret", topic, value)
            check(cause in told and "hidden" not in told, f"alice is told: {told}")
            check("hidden" in reason("bob", "b", topic, value), f"bob is not told why {topic} refuses {value}")


@case(needs=())
def a_slow_batch_holds_up_no_other_client():
    """One loop serves both. The rule takes as long as any may for each record, so that the batch would take hours."""
    items = varint(100) + bytes(100) + b"\0"
    slow = conditions(slow="message.all(a, message.all(b, message.all(c, a == c)))")
    with one_node(**{"num.network.threads": 1}) as cluster, wire.Connection(cluster.bootstrap, seconds=60) as c:
        cluster.create("t", RULES)
        n, quick = cluster.register("t-value", {"type": "array", "items": "int"}, ruleSet=slow), cluster.register("t-value", ORDER)
        passes(cluster, "t", framed(n, b"\0"))
        records = gzip.compress(record(framed(n, items)) * 200_000)
        endless = batch([b""], codec="gzip", payload=records, count=200_000, lastOffsetDelta=199_999)
        c.send("Produce", 9, **request("t", endless, timeout_ms=1000))
        passes(cluster, "t", order(quick))
        answer = outcome(c.receive())
        equal((answer["errorCode"], answer["errorMessage"]), (NOT_ENOUGH_REPLICAS, "the records could not be checked in time"), "its answer")
        c.send("Produce", 9, **request("t", endless, timeout_ms=30000))  # the node stops in the middle of it
        passes(cluster, "t", order(quick))


@case(seconds=180, needs=())
def an_alert_fires_and_why_has_the_reason():
    with Receiver() as receiver, one_node() as cluster, Web(cluster.bootstrap, *options(alertmanagers=receiver.url)):
        for topic, configs, fate in (("strict", IDS, "rejected"), ("lenient", LETTERS, "moved to the dead-letter topic")):
            cluster.create(topic, configs)
            cluster.produce(topic, [order(9)])
            cause = receiver.fires("InvalidRecords", topic=topic)["description"]
            check("ottla-compat" in cause and fate in cause, cause)
            told = subprocess.run([ottla_binary(), "why", "topic", topic, "-b", cluster.bootstrap], capture_output=True, text=True, check=False)
            check("no schema has the id 9" in " ".join(told.stdout.split()), told.stdout)
        alert(cluster.bootstrap, "set", "InvalidRecords", "window=1ms")
        receiver.clears("InvalidRecords", topic="strict")


# ---- several nodes ----


@case(needs=(), seconds=120)
def without_the_registry_or_the_dead_letters_producers_try_again():
    with Nodes(BOTH, "broker") as nodes:
        cluster = Cluster(nodes[1].bootstrap)
        cluster.begin_registry(on=[2])
        cluster.create("t", LETTERS, on=[1])
        cluster.create("t.dlq", on=[2])
        cluster.create("ids", {**IDS, "ottla.invalid.records": "dead-letter"}, on=[1])
        cluster.create("ids.dlq", on=[2])
        known = cluster.register("t-value", ORDER)
        passes(cluster, "t", order(known))
        nodes[2].kill()
        with wire.Connection(cluster.bootstrap, seconds=60) as c:
            c.send("Produce", 9, **request("t", batch([order(known + 1)], **producer(0))))
            c.send("Produce", 9, **request("t", batch([order(known)], **producer(1))))
            unsure = cluster.send("ids", batch([b"bad", None]), timeout_ms=3000)
            first, second = outcome(c.receive()), outcome(c.receive())
        equal([a["errorCode"] for a in (first, second, unsure)], [NOT_ENOUGH_REPLICAS, OUT_OF_ORDER, NOT_ENOUGH_REPLICAS], "the answers")
        check("_schemas cannot be read" in first["errorMessage"], first["errorMessage"])
        check("cannot be written to ids.dlq" in unsure["errorMessage"], unsure["errorMessage"])
        equal(cluster.fetch("ids")["highWatermark"], 0, "the end of a topic whose letters are not safe")
        equal(cluster.send("t", batch([order(known)]))["errorCode"], 0, "the answer for an id that is known")
        nodes[2].start()
        nodes.complete()
        cluster.register("t-value", {**ORDER, "doc": "new"})
        equal(passes(cluster, "t", order(known + 1), **producer(0))["baseOffset"], 2, "the offset of the retry")
        equal(cluster.values("t.dlq"), [], "dead letters")


@case(seconds=120, needs=("java",))
def apache_kafka_leads_the_registry_and_the_dead_letters():
    with Nodes(BOTH, "broker", kafka=2) as nodes:
        cluster = Cluster(nodes[1].bootstrap)
        cluster.begin_registry(on=[2])
        cluster.create("t", LETTERS, on=[1])
        cluster.create("t.dlq", on=[2])
        good = []
        for i in range(3):
            good.append(order(cluster.register("t-value", {**ORDER, "doc": str(i)})))
            passes(cluster, "t", good[-1], order(90 + i))
        equal(cluster.values("t"), good, "the topic")
        equal(cluster.values("t.dlq"), [order(90 + i) for i in range(3)], "the dead letters")


@case(needs=(), seconds=180)
def nothing_acknowledged_is_lost_when_leaders_die():
    """Each batch has a schema that was registered just before it. First the leader of the registry and the letters dies, then the topic's."""

    def write():
        while not enough.is_set():
            i = len(acknowledged)
            try:
                n = cluster.register("t-value", {**ORDER, "doc": str(cluster.ids)})
            except (wire.Closed, OSError):
                continue
            records = batch([order(n, count=i), b"bad %d" % i], **producer(2 * i))
            while len(acknowledged) == i:
                with contextlib.suppress(wire.Closed, OSError):
                    answer = cluster.send("t", records, again=(3, 5, 6, 7, 19, 20))
                    acknowledged.append((answer["errorCode"], answer["baseOffset"], order(n, count=i)))

    def some_more():
        wanted = len(acknowledged) + 10
        wait_for(lambda: len(acknowledged) >= wanted, "acknowledgements", 60)

    with Nodes(BOTH, "broker", "broker") as nodes:
        cluster, acknowledged, enough = Cluster(nodes[1].bootstrap), [], threading.Event()
        cluster.begin_registry(on=[3, 2, 1])
        cluster.create("t", LETTERS, on=[2, 1, 3])
        cluster.create("t.dlq", on=[3, 2, 1])
        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        for victim in (3, 2):
            some_more()
            nodes[victim].kill()
        some_more()
        enough.set()
        writer.join()
        equal({code for code, *_ in acknowledged}, {0}, "the answers")
        equal([(o, v) for o, _, v, _ in cluster.read("t")], [(o, v) for _, o, v in acknowledged], "the topic")
        equal(list(dict.fromkeys(cluster.values("t.dlq"))), [b"bad %d" % i for i in range(len(acknowledged))], "the dead letters")


if __name__ == "__main__":
    main()
