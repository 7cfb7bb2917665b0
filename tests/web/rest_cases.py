"""REST v3 as Confluent's clients know it: paths, fields and codes. The same requests go to Apache Kafka."""

import base64
import json
import pathlib
import re

from lib.broker import Broker, ottla_binary
from lib.case import ROOT, case, check, equal, main, run, wait_for
from lib.sasl import Guarded
from lib.web import AUTHORIZER, Web


def routes():
    """Method and path of each row of the services' tables."""
    text = "".join(path.read_text(encoding="utf-8") for path in sorted(pathlib.Path(ROOT, "src", "services").rglob("*.h")))
    for name, prefix in re.findall(r'^#define (\w+) ("/[^"]*")$', text, re.M):
        text = text.replace(f", {name}", f", {prefix}")
    text = re.sub(r'"\s*"', "", text.replace("\\\n", ""))  # a long path stands on two lines
    return re.findall(r'\bROUTE\((\w+),\s*"([^"]+)"', text)


def a_day(web, bootstrap):
    """What a program does with topics, configurations, records and groups."""
    equal(web.v3("topics", "POST", {"topic_name": "orders", "partitions_count": 3})[0], 201, "create")
    status, topic = web.v3("topics/orders")
    equal((status, topic["kind"], topic["partitions_count"], topic["replication_factor"]), (200, "KafkaTopic", 3, 1), "topic")
    check(topic["metadata"]["resource_name"].endswith("/topic=orders"), f"{topic['metadata']}")
    path = topic["configs"]["related"].removeprefix(web.address)
    equal(web.ask(f"{path}/retention.ms", "PUT", {"value": "1000000"})[0], 204, "set")
    wait_for(lambda: web.ask(f"{path}/retention.ms")[1]["value"] == "1000000", "the new value")
    value = web.ask(f"{path}/retention.ms")[1]
    equal((value["value"], value["source"], value["is_default"]), ("1000000", "DYNAMIC_TOPIC_CONFIG", False), "value")
    equal(web.ask(f"{path}/retention.ms", "DELETE")[0], 204, "reset")
    wait_for(lambda: web.ask(f"{path}/retention.ms")[1]["is_default"], "the default")
    changes = {"data": [{"name": "retention.ms", "value": "5"}, {"name": "cleanup.policy", "value": "nonsense"}]}
    equal(web.ask(f"{path}:alter", "POST", changes)[0], 400, "a wrong value")
    equal(web.ask(f"{path}/retention.ms")[1]["is_default"], True, "nothing was changed")

    sent = {"key": {"type": "STRING", "data": "k"}, "value": {"type": "JSON", "data": {"price": 0.1}}, "partition_id": 1}
    status, answer = web.v3("topics/orders/records", "POST", sent)
    equal((status, answer["error_code"], answer["partition_id"], answer["offset"]), (200, 200, 1, 0), "produce")
    equal(web.v3("topics/orders/partitions/1/offset")[1]["latest_offset"], 1, "next offset")
    replica = web.v3("topics/orders/partitions/1/replicas/1")[1]
    equal((replica["is_leader"], replica["is_in_sync"]), (True, True), "replica")

    run([ottla_binary(), "consume", "orders", "-g", "readers", "-e", "-b", bootstrap])
    equal(web.v3("topics/orders/records", "POST", sent)[0], 200, "produce")
    summary = web.v3("consumer-groups/readers/lag-summary")[1]
    equal((summary["total_lag"], summary["max_lag_topic_name"]), (1, "orders"), "lag")
    group = web.v3("consumer-groups/readers")[1]
    equal((group["state"], group["type"]), ("EMPTY", "CLASSIC"), "group")
    equal(web.v3("topics/orders", "PATCH", {"partitions_count": 5})[1]["partitions_count"], 5, "partitions")
    equal(web.v3("topics/orders", "PATCH", {"partitions_count": 2})[0], 400, "fewer partitions")
    equal(web.v3("topics/orders", "DELETE")[0], 204, "delete")
    wait_for(lambda: web.v3("topics/orders")[0] == 404, "that it is gone")


@case(needs=())
def a_day_with_ottla():
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            a_day(web, broker.bootstrap)


@case(seconds=120, needs=("java",))
def a_day_with_apache_kafka():
    with Broker("kafka") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            a_day(web, broker.bootstrap)


@case(needs=())
def records_arrive_as_they_were_typed():
    """A number keeps its digits, and each record of a stream has its answer, whatever the others are."""
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            web.v3("topics", "POST", {"topic_name": "t", "partitions_count": 1})
            typed = b'{"value":{"type":"JSON","data":{"n" : 12345678901234567890, "x": [0.1, 1E2]}}}'
            bytes_ = json.dumps({"value": {"type": "BINARY", "data": base64.b64encode(b"\x00\xff").decode()}}).encode()
            stream = typed + b" " + b'{"value":{"type":"BINARY","data":"?"}}\n' + bytes_ + b'{"key":{"type":"STRING","data":"k"},"value":null}'
            with web.open(f"/v3/clusters/{web.id}/topics/t/records", "POST", stream) as answer:
                lines = [json.loads(line) for line in answer.read().splitlines()]
            equal([line["error_code"] for line in lines], [200, 400, 200, 200], "codes")
            equal([line["offset"] for line in lines if line["error_code"] == 200], [0, 1, 2], "offsets")
            got = web.messages("t", **{"from": "start"})[:-1]
            equal(got[0]["value"], {"text": '{"n":12345678901234567890,"x":[0.1,1E2]}'}, "JSON")
            equal(got[1]["value"], {"base64": "AP8="}, "bytes")
            equal((got[2]["key"], got[2]["value"]), ({"text": "k"}, None), "tombstone")
            entries = {"entries": [{"id": "a", "value": {"data": 1}}, {"id": "b", "partition_id": 7, "value": {"data": 2}}]}
            status, answer = web.v3("topics/t/records:batch", "POST", entries)
            equal((status, [e["id"] for e in answer["successes"]], [e["id"] for e in answer["failures"]]), (207, ["a"], ["b"]), "batch")
            answer = web.v3("topics/t/records:batch", "POST", {"entries": ["text", None]})[1]
            equal((answer["successes"], [e["error_code"] for e in answer["failures"]]), ([], [400, 400]), "entries that are no records")


@case(needs=())
def a_wrong_record_costs_only_itself():
    """A batch that is too large for its topic is sent in parts; what the topic refuses leaves the others alone."""
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            small = [{"name": "max.message.bytes", "value": "5000"}, {"name": "cleanup.policy", "value": "compact"}]
            web.v3("topics", "POST", {"topic_name": "t", "partitions_count": 1, "configs": small})

            def send(sizes, key):
                keys = [key(i) and {"type": "STRING", "data": key(i)} for i in range(len(sizes))]
                records = [{"key": k, "value": {"type": "STRING", "data": "x" * n}} for k, n in zip(keys, sizes)]
                with web.open(f"/v3/clusters/{web.id}/topics/t/records", "POST", "".join(map(json.dumps, records)).encode()) as answer:
                    return [json.loads(line) for line in answer]

            codes = [line["error_code"] for line in send([1000] * 20 + [9000] + [1000] * 20, str)]
            equal(codes, [200] * 20 + [413] + [200] * 20, "one record is too large")
            answers = send([10] * 6, lambda i: None if i == 2 else str(i))
            equal([line["error_code"] for line in answers], [200, 200, 400, 200, 200, 200], "one has no key")
            equal([line["offset"] for line in answers if "offset" in line], [40, 41, 42, 43, 44], "offsets")


@case(needs=())
def the_fields_of_each_kind():
    """Those that Confluent's description of the API requires."""
    wanted = {
        "KafkaCluster": "acls brokers broker_configs consumer_groups topics partition_reassignments",
        "KafkaBroker": "broker_id host port rack configs partition_replicas",
        "KafkaBrokerConfig": "name value is_default is_read_only is_sensitive source synonyms broker_id",
        "KafkaClusterConfig": "name value is_default is_read_only is_sensitive source synonyms config_type",
        "KafkaTopicConfig": "name value is_default is_read_only is_sensitive source synonyms topic_name",
        "KafkaTopic": "topic_name is_internal replication_factor partitions_count partitions configs partition_reassignments",
        "KafkaPartition": "topic_name partition_id leader replicas reassignment",
        "KafkaPartitionWithOffsets": "topic_name partition_id earliest_offset latest_offset",
        "KafkaReplica": "topic_name partition_id broker_id is_leader is_in_sync broker",
        "KafkaConsumerGroup": "consumer_group_id is_simple partition_assignor state type is_mixed_consumer_group coordinator consumers "
        "lag_summary",
        "KafkaConsumerGroupLagSummary": "consumer_group_id max_lag_consumer_id max_lag_instance_id max_lag_client_id max_lag_topic_name "
        "max_lag_partition_id max_lag total_lag max_lag_consumer max_lag_partition",
        "KafkaConsumerLag": "consumer_group_id topic_name partition_id current_offset log_end_offset lag consumer_id instance_id client_id",
    }
    paths = ["", "brokers", "brokers/1", "brokers/1/configs", "brokers/-/configs", "brokers/1/partition-replicas", "broker-configs", "topics",
             "topics/t", "topics/t/configs", "topics/-/configs", "topics/t/configs/retention.ms", "topics/t/partitions", "topics/t/partitions/0",
             "topics/t/partitions/0/offset", "topics/t/partitions/0/replicas", "consumer-groups", "consumer-groups/g",
             "consumer-groups/g/lag-summary", "consumer-groups/g/lags", "consumer-groups/g/consumers",
             "topics/-/partitions/-/reassignment"]  # fmt: skip
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            web.v3("topics", "POST", {"topic_name": "t", "partitions_count": 1})
            web.v3("broker-configs/log.retention.ms", "PUT", {"value": "1000000000"})
            web.v3("topics/t/records", "POST", {"value": {"data": 1}})
            run([ottla_binary(), "consume", "t", "-g", "g", "-e", "-b", broker.bootstrap])
            seen = set()
            for path in paths:
                status, answer = web.v3(path) if path else web.ask(f"/v3/clusters/{web.v3('topics')[1]['data'][0]['cluster_id']}")
                equal(status, 200, path)
                is_list = answer["kind"].endswith("List")
                check(not is_list or "next" in answer["metadata"], f"{path}: {answer['metadata']}")
                for one in answer["data"] if is_list else [answer]:
                    equal(is_list and answer["kind"], is_list and f"{one['kind']}List", path)
                    missing = {"metadata", "cluster_id", *wanted[one["kind"]].split()} - set(one)
                    equal(missing, set(), f"{path}: what {one['kind']} lacks")
                    seen.add(one["kind"])
            equal(seen, set(wanted), "kinds")


@case(needs=())
def new_offsets_for_some_partitions():
    """Of every topic, if none is named."""
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            for topic in ("a", "b"):
                web.v3("topics", "POST", {"topic_name": topic, "partitions_count": 2})
                for partition in (0, 1):
                    web.v3(f"topics/{topic}/records", "POST", {"partition_id": partition, "value": {"data": 1}})
                run([ottla_binary(), "consume", topic, "-g", "g", "-e", "-b", broker.bootstrap])
            status, answer = web.ask("/api/groups/g/reset", "POST", {"to": "start", "partitions": [1], "execute": True})
            equal((status, [(p["topic"], p["partition"]) for p in answer["partitions"]]), (200, [("a", 1), ("b", 1)]), "changed")
            equal([p["lag"] for p in web.ask("/api/groups/g")[1]["partitions"]], [0, 1, 0, 1], "lags")
            readers = web.ask("/api/topics/a/groups")[1]
            equal(readers, {"groups": [{"name": "g", "state": "Empty", "partitions": 2, "lag": 1}], "left": 0}, "the topic's groups")
            ends = [(p["leader"], p["start"], p["end"]) for p in web.ask("/api/topics/a/partitions")[1]]
            equal(ends, [(1, "0", "1"), (1, "0", "1")], "partitions")


@case(needs=())
def users_and_quotas():
    with Guarded().start() as broker, Web(broker.bootstrap) as web:
        asked = {"user": "carol", "password": "c 1", "mechanism": "SCRAM-SHA-256"}
        equal(web.ask("/api/users", "POST", asked)[0], 204, "add")
        wait_for(lambda: "carol" in [u["user"] for u in web.ask("/api/users")[1]], "the user")
        with Web(broker.guarded, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-256") as guarded:
            guarded.login = "Basic " + base64.b64encode(b"carol:c 1").decode()
            equal(guarded.ask("/v3/clusters")[0], 200, "the new user")
        equal(web.ask("/api/users/carol/SCRAM-SHA-256", "DELETE")[0], 204, "delete")
        wait_for(lambda: "carol" not in [u["user"] for u in web.ask("/api/users")[1]], "the end of the user")
        equal(web.ask("/api/users/carol/SCRAM-SHA-256", "DELETE")[0], 404, "delete again")
        limits = {"entity": {"user": "alice", "client-id": None}, "quotas": {"producer_byte_rate": 1024, "consumer_byte_rate": 7}}
        equal(web.ask("/api/quotas", "POST", limits)[0], 204, "set")
        wait_for(lambda: web.ask("/api/quotas")[1] == [limits], "the quotas")
        equal(web.ask("/api/quotas", "POST", {**limits, "quotas": {"producer_byte_rate": None}})[0], 204, "take one away")
        wait_for(lambda: [q["quotas"] for q in web.ask("/api/quotas")[1]] == [{"consumer_byte_rate": 7}], "the other one")
        equal(web.ask("/api/quorum")[1]["nodes"][0]["role"], "leader", "the quorum")


@case(needs=())
def rights():
    rule = {"resource_type": "TOPIC", "resource_name": "a b/c", "pattern_type": "PREFIXED", "principal": "User:alice",
            "host": "*", "operation": "READ", "permission": "ALLOW"}  # fmt: skip
    with Broker("ottla", extra=AUTHORIZER) as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            equal(web.v3("acls", "POST", rule)[0], 201, "grant")
            equal(web.v3("acls:batch", "POST", {"data": [{**rule, "operation": "WRITE"}, {**rule, "operation": "ALTER"}]})[0], 201, "more")
            status, found = web.v3("acls?operation=READ")
            equal((status, [{k: r[k] for k in rule} for r in found["data"]]), (200, [rule]), "found")
            path = found["data"][0]["metadata"]["self"].removeprefix(web.address)
            equal([r["operation"] for r in web.ask(path, "DELETE")[1]["data"]], ["READ"], "taken away")
            equal(len(web.v3("acls")[1]["data"]), 2, "left")
            equal(web.v3("acls", "DELETE")[0], 400, "a filter that names nothing deletes nothing")


@case(needs=())
def the_list_of_routes():
    """OpenAPI names what the table has, and each path without a name in it answers."""
    wanted = {(method.lower(), path) for method, path in routes()}
    queries = {"/api/acl/test": "?principal=alice&operation=READ&resource_type=TOPIC&resource_name=t"}
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            told = web.ask("/openapi.json")[1]["paths"]
            equal({(method, path) for path, methods in told.items() for method in methods}, wanted, "routes")
            for path, methods in told.items():
                if "get" in methods and "{" not in path:
                    equal(web.ask(path + queries.get(path, ""))[0], 200, path)
            check(web.ask("/")[1]["kafka_cluster_id"], "no cluster")


@case(needs=())
def wrong_input_gets_a_reason():
    """Every route, with names and bodies that make no sense: a reason as JSON, and the web process keeps serving."""
    check(len(routes()) > 50, f"only {len(routes())} routes were found")
    bodies = [None, b"", b"{", b"[]", b"null", b'{"a":' * 3000, b'{"data":[1]}', b'{"to":[]}', b'{"topic_name":7,"entries":{}}', b"\xff\xfe"]
    names = ["nothing", "%00", "%2e%2e%2f", "9" * 40, "%F0%9F%98%80", "x" * 3000]
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            cluster = web.ask("/v3/clusters")[1]["data"][0]["cluster_id"]
            for method, path in routes():
                for name in names:
                    for body in bodies if method in ("POST", "PUT", "PATCH") and name == "nothing" else (None,):
                        asked = re.sub(r"\{\w+\}", name, path.replace("{cluster}", cluster))
                        status, answer = web.ask(asked, method, body)
                        if path.endswith("/oauth/tokens"):  # RFC 6749 prescribes its errors
                            good = status == 400 and answer["error"] == "invalid_request" and answer["error_description"]
                        else:
                            good = status < 300 or (400 <= status < 500 and "message" in answer.get("error", answer))
                        check(good, f"{method} {asked[:200]} {body!r:.80}: {status} {answer!r:.300}")
            equal(web.ask("/v3/clusters")[0], 200, "status")


if __name__ == "__main__":
    main()
