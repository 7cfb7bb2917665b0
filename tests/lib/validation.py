"""Topics that validate their records, and schemas for them. Schemas are written straight to `_schemas`, as any registry would."""

import json
import struct

from lib import wire
from lib.case import check, wait_for
from lib.records import batch, records_of, varint

NOT_ENOUGH_REPLICAS, OUT_OF_ORDER, INVALID_RECORD = 19, 45, 87
NO_LEADER_YET = (3, 5, 6)
ORDER = {"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": "item", "type": "string"}, {"name": "count", "type": "int"}]}
COUNTED = {"type": "object", "properties": {"count": {"type": "integer"}}, "required": ["count"]}


def framed(number, data):
    return struct.pack(">bi", 0, number) + data


def order(number, item="tea", count=1):
    """A value of ORDER."""
    return framed(number, varint(len(item)) + item.encode() + varint(count))


def conditions(**expressions):
    rules = [{"name": name, "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": e} for name, e in expressions.items()]
    return {"domainRules": rules}


def request(topic, records, partition=0, transaction=None, acks=-1, timeout_ms=20000):
    data = [{"name": topic, "partitionData": [{"index": partition, "records": records}]}]
    return {"transactionalId": transaction, "acks": acks, "timeoutMs": timeout_ms, "topicData": data}


def outcome(response):
    return response["responses"][0]["partitionResponses"][0]


def reasons(answer):
    return {e["batchIndex"]: e["batchIndexErrorMessage"] for e in answer["recordErrors"]}


class Cluster:
    """bootstrap: a broker that stays."""

    def __init__(self, bootstrap):
        self.bootstrap, self.ids, self.versions = bootstrap, 0, {}

    def call(self, name, version, at=None, **fields):
        with wire.Connection(at or self.bootstrap, seconds=60) as connection:
            return connection.call(name, version, **fields)

    def try_to_create(self, topic, configs=None, on=None):
        """on: the brokers of its partition, the leader first."""
        place = {"assignments": [{"partitionIndex": 0, "brokerIds": on}]} if on else {}
        sizes = {"numPartitions": -1 if on else 1, "replicationFactor": -1 if on else 1}
        asked = {"name": topic, "configs": [{"name": k, "value": v} for k, v in (configs or {}).items()], **sizes, **place}
        return self.call("CreateTopics", 7, topics=[asked], timeoutMs=20000)["topics"][0]

    def create(self, topic, configs=None, on=None):
        answer = self.try_to_create(topic, configs, on)
        check(not answer["errorCode"], f"{topic} is not created: {answer}")

    def configure(self, topic, configs):
        """None deletes a key."""
        changes = [{"name": k, "configOperation": int(v is None), "value": v} for k, v in configs.items()]
        answer = self.call("IncrementalAlterConfigs", 1, resources=[{"resourceType": 2, "resourceName": topic, "configs": changes}])
        check(wire.errors_in(answer) == {0}, f"{topic} is not changed: {answer}")

    def leader(self, topic):
        """Its address."""

        def known():
            answer = self.call("Metadata", 9, topics=[{"name": topic}], allowAutoTopicCreation=False)
            leaders = [p["leaderId"] for p in answer["topics"][0]["partitions"] if p["partitionIndex"] == 0]
            return [f"{b['host']}:{b['port']}" for b in answer["brokers"] if b["nodeId"] in leaders]

        return wait_for(known, f"a leader of {topic}", 40)[0]

    def at_leader(self, topic, ask, again=NO_LEADER_YET):
        """Repeats ask(address) until its answer has none of these errors."""

        def answered():
            try:
                answer = ask(self.leader(topic))
            except ConnectionRefusedError:
                return None
            return answer["errorCode"] not in again and answer

        return wait_for(answered, f"an answer for {topic}", 40)

    def send(self, topic, records, again=NO_LEADER_YET, **options):
        """The answer to a batch."""
        return self.at_leader(topic, lambda at: outcome(self.call("Produce", 9, at, **request(topic, records, **options))), again)

    def produce(self, topic, values, **fields):
        """The verdict: it tries again as a producer would."""
        return self.send(topic, batch(values, **fields), again=(*NO_LEADER_YET, NOT_ENOUGH_REPLICAS))

    def fetch(self, topic, isolation=0):
        asked = [{"topic": topic, "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 26}]}]
        fields = {"topics": asked, "isolationLevel": isolation, "maxBytes": 1 << 26}
        return self.at_leader(topic, lambda at: self.call("Fetch", 10, at, **fields)["responses"][0]["partitions"][0])

    def read(self, topic):
        """(offset, key, value, headers) of all its records."""
        return list(records_of(self.fetch(topic)["records"] or b""))

    def values(self, topic):
        return [value for _, _, value, _ in self.read(topic)]

    def begin_registry(self, on=None):
        self.create("_schemas", {"cleanup.policy": "compact"}, on)

    def write(self, key, value):
        answer = self.produce("_schemas", [(json.dumps(key).encode(), value and json.dumps(value).encode(), ())])
        check(not answer["errorCode"], f"_schemas: {answer}")

    def register(self, subject, schema, kind="AVRO", **more):
        """Its id."""
        self.ids += 1
        version = self.versions[subject] = self.versions.get(subject, 0) + 1
        text = schema if isinstance(schema, str) else json.dumps(schema)
        value = {"subject": subject, "version": version, "id": self.ids, "schemaType": kind, "schema": text, "deleted": False, **more}
        self.write({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}, value)
        return value["id"]
