"""Runs `ottla backup`, and fills and reads the clusters around it."""

import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import time

from lib import bound, records, wire
from lib.broker import ottla_binary
from lib.case import check, equal, run, wait_for
from lib.nodes import BOTH, Nodes

SMALL = {"offsets_topic_num_partitions": 3, "offsets_topic_replication_factor": 1, "transaction_state_log_num_partitions": 1,
         "transaction_state_log_replication_factor": 1, "transaction_state_log_min_isr": 1}  # fmt: skip
AUTHORIZER = {"authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
SECURED = {**AUTHORIZER, "super_users": "User:ANONYMOUS"}
POLICY_VIOLATION = 44


def now_ms():
    return time.time_ns() // 1000000


class Backup:
    """One URL. warnings: the standard error of the last command."""

    def __init__(self, url, env=None):
        self.url, self.warnings = url, ""
        self.env = {**os.environ, "AWS_EC2_METADATA_DISABLED": "true", **(env or {})}
        self.folder = pathlib.Path(url.removeprefix("file://"))

    def start(self, verb, *words):
        command = [ottla_binary(), "backup", verb, self.url, "--json", *map(str, words)]
        return bound.popen(command, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def finish(self, process, status=0):
        out, self.warnings = process.communicate(timeout=240)
        equal(process.returncode, status, f"the status of {process.args[2:]}, which said {self.warnings!r}")
        return json.loads(out) if out else None

    def run(self, verb, *words):
        return self.finish(self.start(verb, *words))

    def create(self, cluster, *words):
        return self.run("create", "-b", cluster.bootstrap, *words)

    def restore(self, cluster, *words):
        return self.run("restore", "-b", cluster.bootstrap, *words)

    def fails(self, text, verb, *words, status=1):
        self.finish(self.start(verb, *words), status)
        self.said(text)

    def said(self, text):
        check(text in self.warnings, f"{text!r} is not in {self.warnings!r}")

    def files(self, pattern="*/*/*.log"):
        return sorted(self.folder.glob(pattern))


@contextlib.contextmanager
def folder_backup():
    with tempfile.TemporaryDirectory(prefix="ottla-backup-") as folder:
        yield Backup(f"file://{folder}/backup")


class Cluster:
    """Requests are repeated until the broker that is in charge takes them."""

    def __init__(self, bootstrap, nodes=None):
        self.bootstrap, self.nodes = bootstrap, nodes

    def ottla(self, *words):
        return run([ottla_binary(), *words, "-b", self.bootstrap])

    def ask(self, name, version, **fields):
        with wire.Connection(self.bootstrap, seconds=60) as connection:
            return connection.call(name, version, **fields)

    def insist(self, name, version, **fields):
        def accepted():
            for broker in self.ask("Metadata", 9, topics=[])["brokers"]:
                with contextlib.suppress(OSError, wire.Closed):
                    answer = Cluster(f"{broker['host']}:{broker['port']}").ask(name, version, **fields)
                    last[:] = [answer]
                    if not has_error(answer):
                        return answer
            return None

        last = []
        try:
            return wait_for(accepted, f"{name} to be accepted", 60, 0.02)
        except Exception:
            print(str(last)[:1000])
            raise

    def topics(self):
        return sorted(t["name"] for t in self.ask("Metadata", 9, topics=None)["topics"] if not t["name"].startswith("__"))

    def create(self, topic, partitions=1, replicas=1, **configs):
        configs = [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]
        asked = {"name": topic, "numPartitions": partitions, "replicationFactor": replicas, "configs": configs}
        self.insist("CreateTopics", 7, topics=[asked], timeoutMs=30000)
        for partition in range(partitions):
            self.offset(topic, partition)

    def delete(self, topic):
        self.insist("DeleteTopics", 5, topicNames=[topic], timeoutMs=30000)
        wait_for(lambda: topic not in self.topics(), f"{topic} to be gone")

    def offset(self, topic, partition=0, which=-1, isolation=0):
        asked = [{"name": topic, "partitions": [{"partitionIndex": partition, "timestamp": which}]}]
        return self.insist("ListOffsets", 5, replicaId=-1, isolationLevel=isolation, topics=asked)["topics"][0]["partitions"][0]["offset"]

    def append(self, topic, batch, partition=0, transaction=None):
        data = [{"name": topic, "partitionData": [{"index": partition, "records": batch}]}]
        answer = self.insist("Produce", 9, transactionalId=transaction, acks=-1, timeoutMs=30000, topicData=data)
        return answer["responses"][0]["partitionResponses"][0]["baseOffset"]

    def produce(self, topic, *values, partition=0, **fields):
        return self.append(topic, records.batch(values, **fields), partition)

    def transact(self, name, topic, value, commit):
        """commit None: it stays open. Returns the producer's id."""
        self.insist("FindCoordinator", 3, key=name, keyType=1)
        producer = self.insist("InitProducerId", 2, transactionalId=name, transactionTimeoutMs=600000)
        who = {"producerId": producer["producerId"], "producerEpoch": producer["producerEpoch"]}
        self.insist("AddPartitionsToTxn", 3, v3AndBelowTransactionalId=name, v3AndBelowProducerId=who["producerId"],
                    v3AndBelowProducerEpoch=who["producerEpoch"], v3AndBelowTopics=[{"name": topic, "partitions": [0]}])  # fmt: skip
        offset = self.append(topic, records.batch([value], attributes=0x10, baseSequence=0, **who), transaction=name)
        if commit is not None:
            self.insist("EndTxn", 3, transactionalId=name, committed=commit, **who)
            wait_for(lambda: self.offset(topic) == offset + 2, "the marker")
        return who["producerId"]

    def delete_records(self, topic, offset, partition=0):
        asked = [{"name": topic, "partitions": [{"partitionIndex": partition, "offset": offset}]}]
        self.insist("DeleteRecords", 2, topics=asked, timeoutMs=30000)

    def fetch(self, topic, partition, offset, isolation=0):
        asked = [{"topic": topic, "partitions": [{"partition": partition, "fetchOffset": offset, "partitionMaxBytes": 16 << 20}]}]
        return self.insist("Fetch", 12, isolationLevel=isolation, topics=asked)["responses"][0]["partitions"][0]

    def log(self, topic, partition=0):
        """Its start, its end, and the bytes of its batches."""
        start, end, batches = self.offset(topic, partition, -2), self.offset(topic, partition), []
        offset = start

        # The broker that answers may be a follower.
        wait_for(lambda: self.fetch(topic, partition, end)["highWatermark"] >= end, "the high watermark", 60, 0.02)
        while offset < end:
            for fields, raw in records.headers_of(self.fetch(topic, partition, offset)["records"] or b""):
                batches.append(bytes(raw))
                offset = fields["baseOffset"] + fields["lastOffsetDelta"] + 1
        return start, end, batches

    def values(self, topic):
        return [value for _, _, value, _ in records.records_of(b"".join(self.log(topic)[2]))]

    def commit(self, group, topic, offset, metadata=""):
        self.insist("FindCoordinator", 3, key=group)
        asked = [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": offset, "committedMetadata": metadata}]}]
        self.insist("OffsetCommit", 8, groupId=group, topics=asked)

    def commits(self, group):
        self.insist("FindCoordinator", 3, key=group)
        topics = self.insist("OffsetFetch", 7, groupId=group, topics=None)["topics"]
        return {t["name"]: (p["committedOffset"], p["metadata"]) for t in topics for p in t["partitions"]}

    def config(self, topic, key):
        asked = [{"resourceType": 2, "resourceName": topic, "configurationKeys": [key]}]
        return self.insist("DescribeConfigs", 4, resources=asked)["results"][0]["configs"][0]["value"]


def has_error(value):
    if isinstance(value, dict):
        return any(v != 0 if k.lower().endswith("errorcode") else has_error(v) for k, v in value.items())
    return isinstance(value, list) and any(map(has_error, value))


@contextlib.contextmanager
def cluster(brokers=1, **settings):
    with Nodes(BOTH, *["broker"] * (brokers - 1), **{**SMALL, **settings}) as nodes:
        yield Cluster(nodes[1].bootstrap, nodes)
