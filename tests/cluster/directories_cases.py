"""An old release of Apache Kafka and ottla take turns on one directory. In each turn the program must find all that the earlier ones
have left, and adds its own: a topic with settings, records, transactions, a group with a member and offsets, an ACL and a quota."""

import glob
import os
import struct

from takeover import TIMEOUT, diagnose, insist, kafka_3, problems

from lib.case import case, check, equal, main, wait_for
from lib.disks import produce_fields
from lib.records import batch, headers_of, records_of

TOPIC, BROKER, TRANSACTIONAL, CONTROL = 2, 4, 0x10, 0x20
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "broker.session.timeout.ms": 4000,
    "broker.heartbeat.interval.ms": 500,
}
LONG_MS = 900000  # no session or transaction times out


class Turn:
    """Everything that one turn creates has its name."""

    def __init__(self, broker, number):
        self.broker, self.name, self.number = broker, f"turn-{number}", number
        self.producer = self.member = self.last_batch = None
        self.is_open = True  # its last transaction

    def ask(self, api, version, /, **fields):
        return insist(self.broker.bootstrap, api, version, **fields)

    def offsets(self, offset):
        return [{"name": self.name, "partitions": [{"partitionIndex": 0, "committedOffset": offset, "committedMetadata": self.name}]}]

    # ---- writing ----

    def write_metadata(self):
        configs = [{"name": "retention.bytes", "value": str(10**9 + self.number)}]
        self.ask("CreateTopics", 7, topics=[{"name": self.name, "numPartitions": 1, "replicationFactor": 1, "configs": configs}], timeoutMs=60000)

        configs = [{"name": "log.cleaner.backoff.ms", "value": str(20000 + self.number)}]
        self.ask("IncrementalAlterConfigs", 1, resources=[{"resourceType": BROKER, "resourceName": "", "configs": configs}])

        rule = {"resourceType": TOPIC, "resourceName": self.name, "principal": f"User:{self.name}", "host": "*", "operation": 3, "permissionType": 3}
        self.ask("CreateAcls", 3, creations=[rule])

        entity = [{"entityType": "user", "entityName": self.name}]
        self.ask("AlterClientQuotas", 1, entries=[{"entity": entity, "ops": [{"key": "producer_byte_rate", "value": 1000.0 + self.number}]}])

    def write_group(self):
        self.ask("FindCoordinator", 1, key=self.name)
        protocols = [{"name": "p", "metadata": b"data"}]
        timeouts = {"sessionTimeoutMs": LONG_MS, "rebalanceTimeoutMs": LONG_MS}
        joined = self.ask("JoinGroup", 3, groupId=self.name, **timeouts, protocolType="t", protocols=protocols)
        self.member = {"groupId": self.name, "memberId": joined["memberId"]}
        self.ask("SyncGroup", 3, **self.member, generationId=1, assignments=[{"memberId": joined["memberId"], "assignment": b"share"}])
        self.ask("OffsetCommit", 8, **self.member, generationIdOrMemberEpoch=1, topics=self.offsets(100 + self.number))

    def produce_last_batch(self):
        answer = self.ask("Produce", 9, transactionalId=self.name, **produce_fields(self.name, self.last_batch))
        return answer["responses"][0]["partitionResponses"][0]["baseOffset"]

    def write_transactions(self):
        """One is committed, one aborted, and one stays open. Each has a record and an offset."""
        self.ask("FindCoordinator", 1, key=self.name, keyType=1)
        answer = self.ask("InitProducerId", 4, transactionalId=self.name, transactionTimeoutMs=LONG_MS)
        ids = {"producerId": answer["producerId"], "producerEpoch": answer["producerEpoch"]}
        self.producer = {"transactionalId": self.name, **ids}
        older_names = {f"v3AndBelow{key[0].upper()}{key[1:]}": value for key, value in self.producer.items()}

        for sequence, value in enumerate((b"committed", b"aborted", b"open")):
            self.ask("AddPartitionsToTxn", 3, **older_names, v3AndBelowTopics=[{"name": self.name, "partitions": [0]}])
            self.last_batch = batch([value], attributes=TRANSACTIONAL, baseSequence=sequence, **ids)
            self.produce_last_batch()
            self.ask("AddOffsetsToTxn", 3, **self.producer, groupId=f"{self.name}-txn")
            self.ask("TxnOffsetCommit", 2, **self.producer, groupId=f"{self.name}-txn", topics=self.offsets(sequence))
            if value != b"open":
                self.ask("EndTxn", 3, **self.producer, committed=value == b"committed")

    def commit_open_transaction(self):
        equal(self.produce_last_batch(), 4, "the offset of a batch that is sent again")
        self.ask("EndTxn", 3, **self.producer, committed=True)
        self.is_open = False

        def state():
            return self.ask("DescribeTransactions", 0, transactionalIds=[self.name])["transactionStates"][0]["transactionState"]

        wait_for(lambda: state() == "CompleteCommit", "the commit", TIMEOUT)

    # ---- checking ----

    def setting(self, kind, name, key):
        answer = self.ask("DescribeConfigs", 4, resources=[{"resourceType": kind, "resourceName": name, "configurationKeys": [key]}])
        return int(answer["results"][0]["configs"][0]["value"])

    def check_metadata(self):
        equal(self.setting(TOPIC, self.name, "retention.bytes"), 10**9 + self.number, "the topic's setting")

        any_rule = {"principalFilter": None, "hostFilter": None, "operation": 1, "permissionType": 1}
        found = self.ask("DescribeAcls", 3, resourceTypeFilter=TOPIC, resourceNameFilter=self.name, **any_rule)["resources"]
        equal([rule["principal"] for resource in found for rule in resource["acls"]], [f"User:{self.name}"], "the ACLs")

        found = self.ask("DescribeClientQuotas", 1, components=[{"entityType": "user", "match": self.name}])["entries"]
        equal([value["value"] for entry in found for value in entry["values"]], [1000.0 + self.number], "the quota")

    def check_groups(self):
        for group, offset in ((self.name, 100 + self.number), (f"{self.name}-txn", 0 if self.is_open else 2)):
            found = self.ask("OffsetFetch", 6, groupId=group, topics=[{"name": self.name, "partitionIndexes": [0]}])["topics"][0]["partitions"][0]
            equal((found["committedOffset"], found["metadata"]), (offset, self.name), f"the offset of {group}")

        equal(self.ask("SyncGroup", 3, **self.member, generationId=1)["assignment"], b"share", "the member's assignment")

    def check_records(self):
        asked = [{"topic": self.name, "partitions": [{"partition": 0, "partitionMaxBytes": 1 << 20}]}]
        found = self.ask("Fetch", 11, maxBytes=1 << 20, isolationLevel=1, topics=asked)["responses"][0]["partitions"][0]
        equal([aborted["firstOffset"] for aborted in found["abortedTransactions"]], [2], "the aborted transactions")

        seen = [
            ("abort", "commit")[struct.unpack(">hh", key)[1]] if header["attributes"] & CONTROL else value
            for header, raw in headers_of(found["records"])
            for _, key, value, _ in records_of(raw)
        ]
        equal(seen, [b"committed", "commit", b"aborted", "abort", *([] if self.is_open else [b"open", "commit"])], "the stable records")

    def check(self):
        self.check_metadata()
        self.check_groups()
        self.check_records()


def take_turn(broker, kind, turns):
    print(f"turn {len(turns)}: {kind}", flush=True)
    broker.start(kind)
    for turn in turns:
        turn.check()
    for last in turns[-1:]:
        equal(last.setting(BROKER, "", "log.cleaner.backoff.ms"), 20000 + last.number, "the cluster's setting")
        last.commit_open_transaction()
        last.check()

    turn = Turn(broker, len(turns))
    turn.write_metadata()
    turn.write_group()
    turn.write_transactions()
    check(all(turn.producer["producerId"] != other.producer["producerId"] for other in turns), "a producer id is given twice")
    turns.append(turn)


def snapshots(broker):
    return set(glob.glob(os.path.join(broker.data, "__cluster_metadata-0", "*.checkpoint")))


def take_turns(release, level):
    """First each program reads the other's metadata log after a clean stop; then its snapshot, after a kill."""
    with kafka_3(release, SETTINGS) as broker:
        turns = []
        take_turn(broker, "kafka", turns)
        report = diagnose(broker.bootstrap)
        equal((report["way"], report["ready"], report["metadata_version"]), ("node-by-node", True, level), f"{report}")
        equal(problems(report, "SettingIgnored"), "", "ignored settings")
        check(broker.stop(), "a clean stop")

        take_turn(broker, "ottla", turns)
        check(broker.stop(), "a clean stop")
        equal(snapshots(broker), set(), "the snapshots so far")

        with open(broker.properties, "a", encoding="utf-8") as properties:
            properties.write("metadata.log.max.record.bytes.between.snapshots=500\n")
        for kind in ("kafka", "ottla"):
            before = snapshots(broker)
            take_turn(broker, kind, turns)
            wait_for(lambda before=before: snapshots(broker) - before, f"a snapshot by {kind}", TIMEOUT)
            broker.kill()

        take_turn(broker, "kafka", turns)
        equal(diagnose(broker.bootstrap)["metadata_version"], level, "the level in the end")
        broker.kill()


@case(seconds=900, needs=())
def kafka_3_3():
    take_turns("3.3.2", "3.3-IV3")


@case(seconds=900, needs=())
def kafka_3_6():
    take_turns("3.6.2", "3.6-IV2")


if __name__ == "__main__":
    main()
