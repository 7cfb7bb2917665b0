"""Producers, consumers' commits and an administrator. They retry as real clients do, and note in a Told what they were answered."""

import itertools

from lib import records, wire
from sweeps.damage.cluster import FOR_EVER, Stuck
from sweeps.damage.told import ABORTED, COMMITTED, Log, Producer, Record, Transaction

OFFSETS, TRANSACTIONS = "__consumer_offsets", "__transaction_state"
ERRORS = wire.errors()
CODES = {name: code for code, name in ERRORS.items()}
IDEMPOTENT, TRANSACTIONAL = "idempotent", 0x10  # a kind of write; a batch's attribute
HOT_KEYS = 4


def error_names(answer):
    return "no answer" if answer is None else ", ".join(ERRORS[code] for code in wire.errors_in(answer) - {0})


def encode(batch, producer=None, sequence=-1):
    first = batch[0].time
    payload = b"".join(records.record(r.value, r.key, (), i, r.time - first) for i, r in enumerate(batch))
    fields = {"maxTimestamp": max(r.time for r in batch)}
    if producer:
        fields.update(producerId=producer.id, producerEpoch=producer.epoch, baseSequence=sequence)
        fields["attributes"] = TRANSACTIONAL if producer.transactional_id else 0
    return records.batch([b""] * len(batch), now=first, payload=payload, **fields)


class Clients:
    def __init__(self, cluster, told, random):
        self.cluster, self.told, self.random = cluster, told, random
        self.leaders = {}  # node by topic, as last seen
        self.turn = itertools.count()

    # ---- finding the node to ask ----

    def any_node(self):
        """Another one each time, because one may know nothing."""
        nodes = self.cluster.running() or self.cluster.nodes
        return nodes[next(self.turn) % len(nodes)]

    def topics(self, node=None):
        """{name: the topic in a Metadata response}; empty if the node does not answer."""
        answer = (node or self.any_node()).ask("Metadata", 12, topics=None, allowAutoTopicCreation=False)
        return {topic["name"]: topic for topic in answer["topics"]} if answer else {}

    def partitions(self, node=None):
        return {name: topic["partitions"][0] for name, topic in self.topics(node).items() if topic["partitions"]}

    def leader_of(self, topic):
        if topic not in self.leaders:
            self.leaders = {name: self.cluster[p["leaderId"]] for name, p in self.partitions().items() if p["leaderId"] > 0}
        return self.leaders.get(topic)

    def ask_leader(self, topic, api, version, /, **fields):
        """One attempt. topic None: any node will do."""
        node = self.leader_of(topic) if topic else self.any_node()
        answer = node.ask(api, version, **fields) if node else None
        if answer is None or wire.errors_in(answer) - {0}:
            self.leaders.pop(topic, None)
        return answer

    def insist(self, topic, api, version, accepted=(), /, **fields):
        """Asks until the answer has no error, except those `accepted`."""
        answer = None
        for _ in self.cluster.attempts():
            answer = self.ask_leader(topic, api, version, **fields)
            if answer and wire.errors_in(answer) <= {0, *(CODES[name] for name in accepted)}:
                return answer
        raise Stuck(f"{api} to the leader of {topic or 'the metadata'}: {error_names(answer)}")

    # ---- topics and leaders ----

    def create(self, name, configs):
        listed = [{"name": key, "value": str(value)} for key, value in configs.items()]
        asked = {"name": name, "numPartitions": -1, "replicationFactor": -1, "configs": listed}
        asked["assignments"] = [{"partitionIndex": 0, "brokerIds": [node.id for node in self.cluster.nodes]}]
        answer = self.insist(None, "CreateTopics", 7, ["TOPIC_ALREADY_EXISTS"], topics=[asked], timeoutMs=10000)["topics"][0]
        if answer["errorCode"]:  # an earlier attempt has succeeded
            answer = self.cluster.wait_for(lambda: self.topics().get(name), f"{name} to be listed")
        self.told.logs[name] = Log(name, answer["topicId"], dict(configs))
        return self.told.logs[name]

    def delete(self, name):
        self.insist(None, "DeleteTopics", 5, ["UNKNOWN_TOPIC_OR_PARTITION"], topicNames=[name], timeoutMs=10000)
        del self.told.logs[name]
        self.cluster.wait_for(lambda: all(name not in self.topics(node) for node in self.cluster.running()), f"{name} to be gone")

    def configure(self, name, configs, resource_type=2):
        """Of a topic. Type 4 with the name "": of all brokers."""
        listed = [{"name": key, "configOperation": 0, "value": str(value)} for key, value in configs.items()]
        resources = [{"resourceType": resource_type, "resourceName": name, "configs": listed}]
        self.insist(None, "IncrementalAlterConfigs", 1, resources=resources)
        if name in self.told.logs:
            self.told.logs[name].configs.update(configs)

    def ask_for_leader(self, order, partitions):
        """One attempt to have the first of these nodes lead. partitions: as partitions() returns them."""
        replicas, node = [node.id for node in order], self.any_node()
        unordered = [name for name, p in partitions.items() if p["replicaNodes"] != replicas]
        if unordered:
            topics = [{"name": name, "partitions": [{"partitionIndex": 0, "replicas": replicas}]} for name in unordered]
            node.ask("AlterPartitionReassignments", 0, timeoutMs=5000, topics=topics)

        ready = [name for name, p in partitions.items() if p["leaderId"] != replicas[0] and replicas[0] in p["isrNodes"]]
        if ready:
            node.ask("ElectLeaders", 2, electionType=0, topicPartitions=[{"topic": n, "partitions": [0]} for n in ready], timeoutMs=5000)
        self.leaders = {}

    def move_leaders(self, *order):
        """The first node leads all partitions afterwards. The replicas are in this order."""
        order = [*order, *self.cluster.others(*order)]
        for _ in self.cluster.attempts():
            partitions = self.partitions(order[0])
            wanted = (order[0].id, [node.id for node in order])
            if partitions and all((p["leaderId"], p["replicaNodes"]) == wanted for p in partitions.values()):
                return
            self.ask_for_leader(order, partitions)
        raise Stuck(f"{order[0]} to lead everything")

    def wait_until_in_sync(self):
        """Until each running node lists all topics, and has all running nodes in their ISRs."""

        def in_sync(node):
            partitions, ids = self.partitions(node), {n.id for n in self.cluster.running()}
            return partitions.keys() >= self.told.logs.keys() and all(set(p["isrNodes"]) == ids for p in partitions.values())

        self.cluster.wait_for(lambda: all(map(in_sync, self.cluster.running())), "all replicas to be in sync")

    # ---- records ----

    def new_record(self, key, is_tombstone=False):
        """Some are a little older than the one before, as with several producers."""
        self.told.clock += 10
        time = self.told.clock - self.random.choice([0, 0, 0, 0, 35])
        return Record(key, None if is_tombstone else (b"%d " % time).ljust(self.random.randint(20, 90), b"."), time)

    def fresh_records(self):
        """With keys of their own, so that it harms no other record if they are stored or not."""
        return [self.new_record(b"key-%d" % self.told.clock) for _ in range(2)]

    def mixed_records(self, log):
        """Keys that are written again and again, new keys, and new values or tombstones for keys that have rested."""
        batch = []
        for what in self.random.choices(["hot", "new", "again", "delete"], [6, 2, 1, 1], k=self.random.randint(1, 4)):
            if what == "hot" or not log.records:
                key = b"hot-%d" % self.random.randrange(HOT_KEYS)
            elif what == "new":
                key = b"key-%d" % self.told.clock
            else:
                key = self.random.choice(list(log.records.values())).key
            batch.append(self.new_record(key, what == "delete"))
        return batch

    def produce(self, log, data, acks=-1, transactional_id=None, timeout_ms=5000):
        """One attempt. Returns the offset or None, and the whole answer."""
        topics = [{"name": log.name, "partitionData": [{"index": 0, "records": data}]}]
        answer = self.ask_leader(log.name, "Produce", 9, transactionalId=transactional_id, acks=acks, timeoutMs=timeout_ms, topicData=topics)
        if answer is None or wire.errors_in(answer) != {0}:
            return None, answer
        return answer["responses"][0]["partitionResponses"][0]["baseOffset"], answer

    def acknowledge(self, log, offset, batch, transaction=None):
        if offset < log.end:
            raise Overwritten(log.name, f"a write is acknowledged at offset {offset}, but the log had reached {log.end}")
        for i, record in enumerate(batch):
            log.add(offset + i, record, transaction)

    def write(self, log, batch=None, how=None):
        """how: None, IDEMPOTENT or a Transaction."""
        batch = batch or self.mixed_records(log)
        transaction = how if isinstance(how, Transaction) else None
        producer = transaction.producer if transaction else how and self.producer(None)
        data = encode(batch, producer, producer.sequences.get(log.id, 0)) if producer else encode(batch)

        for _ in self.cluster.attempts():
            offset, answer = self.produce(log, data, transactional_id=producer and producer.transactional_id)
            if offset is not None:
                break
            if not producer:
                log.doubtful.update(batch)
        else:
            raise Stuck(f"a write to {log.name}: {error_names(answer)}")

        if producer:
            producer.sequences[log.id] = producer.sequences.get(log.id, 0) + len(batch)
        self.acknowledge(log, offset, batch, transaction)
        if how == IDEMPOTENT:
            log.last_batch = (offset, data)

    def try_write(self, log, acks=-1):
        """One attempt, which may fail. With acks=1, even a success promises nothing."""
        batch = self.fresh_records()
        offset, _ = self.produce(log, encode(batch), acks, timeout_ms=300)
        if offset is not None and acks == -1:
            self.acknowledge(log, offset, batch)
        else:
            log.doubtful.update(batch)

    def delete_records(self, log, count):
        offset = min(log.start + count, log.end)
        self.insist(log.name, "DeleteRecords", 2, topics=[{"name": log.name, "partitions": [{"offset": offset}]}], timeoutMs=5000)
        log.start = offset

    # ---- transactions and groups ----

    def producer(self, transactional_id):
        if transactional_id not in self.told.producers:
            fields = {"transactionalId": transactional_id, "transactionTimeoutMs": FOR_EVER, "producerId": -1, "producerEpoch": -1}
            answer = self.insist(transactional_id and TRANSACTIONS, "InitProducerId", 4, **fields)
            self.told.producers[transactional_id] = Producer(answer["producerId"], answer["producerEpoch"], transactional_id)
        return self.told.producers[transactional_id]

    def begin(self, transactional_id, logs):
        """Leaves the transaction open, with a batch in each log."""
        producer = self.producer(transactional_id)
        self.insist(
            TRANSACTIONS, "AddPartitionsToTxn", 3, v3AndBelowTransactionalId=transactional_id, v3AndBelowProducerId=producer.id,
            v3AndBelowProducerEpoch=producer.epoch, v3AndBelowTopics=[{"name": log.name, "partitions": [0]} for log in logs],
        )  # fmt: skip
        transaction = self.told.open[transactional_id] = Transaction(producer)
        for log in logs:
            self.write(log, how=transaction)
        return transaction

    def finish(self, transaction, commit):
        self.insist(TRANSACTIONS, "EndTxn", 3, committed=commit, **self.identity(transaction))
        transaction.state = COMMITTED if commit else ABORTED
        del self.told.open[transaction.producer.transactional_id]
        if commit:
            self.told.offsets.update(transaction.offsets)

    @staticmethod
    def identity(transaction):
        producer = transaction.producer
        return {"transactionalId": producer.transactional_id, "producerId": producer.id, "producerEpoch": producer.epoch}

    def commit_offset(self, group, log, transaction=None):
        offset = self.random.randrange(1 << 30)
        topics = [{"name": log.name, "partitions": [{"committedOffset": offset}]}]
        if transaction:
            self.insist(TRANSACTIONS, "AddOffsetsToTxn", 3, groupId=group, **self.identity(transaction))
            self.insist(OFFSETS, "TxnOffsetCommit", 3, groupId=group, topics=topics, **self.identity(transaction))
            transaction.offsets[group, log.name] = offset
        else:
            self.insist(OFFSETS, "OffsetCommit", 8, groupId=group, topics=topics)
            self.told.offsets[group, log.name] = offset

    def delete_offset(self, group, log):
        self.insist(OFFSETS, "OffsetDelete", 0, groupId=group, topics=[{"name": log.name, "partitions": [{"partitionIndex": 0}]}])
        self.told.offsets[group, log.name] = -1


class Overwritten(Exception):
    """args: the topic, and what happened."""
