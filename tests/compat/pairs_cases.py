"""Clusters of two brokers of each kind, one of which has died. Compares the responses of the other one when too few replicas are in sync,
and what it knows when it takes over."""

from exchange import Peer, agree, side_by_side
from lib import bound
from lib.broker import reference
from lib.case import case, check, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import batch
from lib.wire import versions

TWO, ONE = "two", "one"  # topics: with min.insync.replicas 2 and 1
MEMBER = "AAAAAAAAAAAAAAAAAAAAAQ"
STATES = ("__consumer_offsets", "__transaction_state", "__share_group_state")


class Pair:
    """Two brokers of one kind. The first leads everything until one of them dies."""

    def __init__(self, kind, roles, first, second, least):
        states = ("offsets_topic", "transaction_state_log", "share_coordinator_state_topic")
        settings = {f"{s}_{k}": n for s in states for k, n in (("num_partitions", 1), ("replication_factor", 2))}
        settings |= {"transaction_state_log_min_isr": least, "offsets_commit_timeout_ms": 1000, "auto_create_topics_enable": "false"}
        self.kind, self.nodes = kind, Nodes(*roles, **settings)
        self.first, self.second = self.nodes[first], self.nodes[second]
        for node in self.nodes.all:
            if kind == "ottla":
                node.start()
            else:
                port = node.port if node.is_broker else node.controller_port
                node.process = reference.start(node.folder, port, popen=bound.popen)
        self.nodes.complete(60)
        for name, wanted in ((TWO, 2), (ONE, 1), *((s, least) for s in STATES)):
            self.create(name, str(wanted))
        for name in (TWO, ONE, *STATES):
            self.nodes.in_sync(self.first, name, 2)

    def create(self, name, least):
        configs = [{"name": "min.insync.replicas", "value": least}] + [{"name": "cleanup.policy", "value": "compact"}] * (name in STATES)
        topic = {"name": name, "numPartitions": -1, "replicationFactor": -1, "configs": configs}
        topic["assignments"] = [{"partitionIndex": 0, "brokerIds": [self.first.id, self.second.id]}]
        made = self.first.ask("CreateTopics", 7, topics=[topic], timeoutMs=10000)["topics"][0]
        check(not made["errorCode"], f"{name}: {made}")

    def leave_alone(self, dies, lives):
        dies.kill()

        def alone():
            parts = [lives.partitions(t)[0] for t in (TWO, ONE, *STATES)]
            return all(p["isrNodes"] == [lives.id] == [p["leaderId"]] for p in parts)

        wait_for(alone, f"{self.kind}: the other one to be alone")


def peer_of(pair, node):
    return Peer(pair.kind, node.bootstrap, "x")


def compare_pairs(scenario, before, dies, *pair):
    """For both kinds: runs `before` while both brokers live, and then the scenario."""
    pairs = []
    try:
        for kind in ("kafka", "ottla"):
            pairs.append(Pair(kind, *pair))
        peers = []
        for p in pairs:
            known = before(peer_of(p, p.first))
            gone, left = (p.first, p.second) if dies == "first" else (p.second, p.first)
            p.leave_alone(gone, left)
            peers.append(peer_of(p, left))
            peers[-1].before = known
        agree(*side_by_side(scenario, peers))
    finally:
        for p in pairs:
            p.nodes.__exit__(None)


# ---- too few are in sync ----


def prepare(peer):
    """Prepares the cluster while both brokers live."""
    peer.must("Metadata", 12, topics=[{"name": TWO}, {"name": ONE}])
    for name in (TWO, ONE):
        peer.produce(name, batch([b"a", b"b"]))
    wait_for(lambda: peer.must("FindCoordinator", 1, key="g")["errorCode"] == 0, "a coordinator")
    wait_for(lambda: not commit(peer)["topics"][0]["partitions"][0]["errorCode"], "a commit")
    wait_for(lambda: not peer.must("InitProducerId", 4, transactionalId="x", transactionTimeoutMs=60000)["errorCode"], "a producer")
    return peer.must("InitProducerId", 4, transactionalId="x", transactionTimeoutMs=60000)


def commit(peer, v=8, offset=1):
    partition = {"partitionIndex": 0, "committedOffset": offset}
    return peer.must("OffsetCommit", v, groupId="g", topics=[{"name": ONE, "partitions": [partition]}])


def marks(answer):
    """The response to a Fetch of one partition, without the records."""
    p = answer["responses"][0]["partitions"][0]
    return {k: p[k] for k in ("errorCode", "highWatermark", "lastStableOffset", "logStartOffset", "abortedTransactions")}


def left(peer):
    for name in (TWO, ONE):
        for v in versions("Produce"):
            if v < 13:
                for acks in (-1, 1):
                    yield f"Produce v{v} {name} {acks}", peer.produce(name, batch([b"c"]), version=v, acks=acks)
        part = {"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 100000}
        for level in (0, 1):
            asked = [{"topic": name, "partitions": [part]}]
            answer = peer.call("Fetch", 12, replicaId=-1, maxWaitMs=0, minBytes=0, isolationLevel=level, topics=asked)
            yield f"Fetch {name} {level}", marks(answer)
        for timestamp in (-1, -2, 5):
            for replica in (-1, -2):
                asked = [{"name": name, "partitions": [{"partitionIndex": 0, "timestamp": timestamp}]}]
                answer = peer.call("ListOffsets", 7, replicaId=replica, topics=asked)
                yield f"ListOffsets {name} {timestamp} {replica}", answer["topics"][0]["partitions"][0]["offset"]
        for offset in (1, -1, 9, 999):
            asked = [{"name": name, "partitions": [{"partitionIndex": 0, "offset": offset}]}]
            yield f"DeleteRecords {name} {offset}", peer.call("DeleteRecords", 2, topics=asked, timeoutMs=500)
    for v in range(2, 10):
        yield f"OffsetCommit v{v}", commit(peer, v, 5)
    yield "OffsetFetch", peer.call("OffsetFetch", 7, groupId="g", topics=[{"name": ONE, "partitionIndexes": [0]}])
    yield "OffsetDelete", peer.call("OffsetDelete", 0, groupId="g", topics=[{"name": ONE, "partitions": [{"partitionIndex": 0}]}])
    yield "DeleteGroups", peer.call("DeleteGroups", 2, groupsNames=["g"])
    protocols = [{"name": "range", "metadata": b""}]
    joins = {"sessionTimeoutMs": 10000, "rebalanceTimeoutMs": 1000, "memberId": "", "protocolType": "consumer", "protocols": protocols}
    joined = peer.call("JoinGroup", 3, groupId="j", **joins)
    yield "JoinGroup", {"errorCode": joined["errorCode"]}
    assignments = [{"memberId": joined["memberId"], "assignment": b"x"}]
    member = {"groupId": "j", "generationId": joined["generationId"], "memberId": joined["memberId"]}
    yield "SyncGroup", peer.call("SyncGroup", 3, **member, assignments=assignments)
    yield "Heartbeat", peer.call("Heartbeat", 3, **member)
    member = {"groupId": "n", "memberId": "AAAAAAAAAAAAAAAAAAAAAQ", "memberEpoch": 0, "rebalanceTimeoutMs": 1000}
    yield "ConsumerGroupHeartbeat", peer.call("ConsumerGroupHeartbeat", 1, **member, subscribedTopicNames=[ONE], topicPartitions=[])
    for v in versions("InitProducerId"):
        yield f"InitProducerId v{v}", peer.call("InitProducerId", v, transactionalId="y", transactionTimeoutMs=60000)
    producer = {k: peer.before[k] for k in ("producerId", "producerEpoch")}
    for v in range(0, 4):
        fields = {"v3AndBelowTransactionalId": "x", "v3AndBelowProducerId": producer["producerId"]}
        fields |= {"v3AndBelowProducerEpoch": producer["producerEpoch"], "v3AndBelowTopics": [{"name": ONE, "partitions": [0]}]}
        yield f"AddPartitionsToTxn v{v}", peer.call("AddPartitionsToTxn", v, **fields)
    yield "AddOffsetsToTxn", peer.call("AddOffsetsToTxn", 3, transactionalId="x", **producer, groupId="g")
    yield "EndTxn", peer.call("EndTxn", 3, transactionalId="x", **producer, committed=True)
    partition = {"partitionIndex": 0, "committedOffset": 1}
    offsets = [{"name": ONE, "partitions": [partition]}]
    yield "TxnOffsetCommit", peer.call("TxnOffsetCommit", 3, transactionalId="x", **producer, groupId="g", topics=offsets)
    marker = {**producer, "transactionResult": True, "coordinatorEpoch": 0, "topics": [{"name": TWO, "partitionIndexes": [0]}]}
    yield "WriteTxnMarkers", peer.call("WriteTxnMarkers", 1, markers=[marker])
    yield "CreateTopics", peer.call("CreateTopics", 7, topics=[{"name": "new", "numPartitions": 1, "replicationFactor": 2}], timeoutMs=5000)
    yield "ElectLeaders", peer.call("ElectLeaders", 2, electionType=0, topicPartitions=None, timeoutMs=5000)
    yield "ElectLeaders unclean", peer.call("ElectLeaders", 2, electionType=1, topicPartitions=None, timeoutMs=5000)
    for replicas in ([2], [1], [2, 1], [1, 3], None):
        asked = [{"name": ONE, "partitions": [{"partitionIndex": 0, "replicas": replicas}]}]
        yield f"AlterPartitionReassignments {replicas}", peer.call("AlterPartitionReassignments", 0, topics=asked, timeoutMs=5000)
        yield f"ListPartitionReassignments {replicas}", peer.call("ListPartitionReassignments", 0, topics=None, timeoutMs=5000)


@case(seconds=240, needs=["reference"])
def too_few_in_sync():
    compare_pairs(left, prepare, "second", (BOTH, "broker"), 1, 2, 2)


# ---- a follower takes over ----


def write(peer, producer, sequence, values=(b"v",), version=9, **fields):
    """A batch of an idempotent producer; with a transactionalId, in its transaction."""
    attributes = 0x10 if "transactionalId" in fields else 0
    stamped = batch(list(values), **producer, baseSequence=sequence, attributes=attributes)
    return peer.produce(ONE, stamped, version=version, **fields)


def add(peer, producer, name):
    fields = {"v3AndBelowTransactionalId": name, "v3AndBelowTopics": [{"name": ONE, "partitions": [0]}]}
    fields |= {f"v3AndBelow{k[0].upper()}{k[1:]}": v for k, v in producer.items()}
    answer = peer.must("AddPartitionsToTxn", 3, **fields)["resultsByTopicV3AndBelow"][0]["resultsByPartition"][0]
    return not answer["partitionErrorCode"]


def producer_of(peer, name):
    def given():
        answer = peer.must("InitProducerId", 4, transactionalId=name, transactionTimeoutMs=600000)
        return not answer["errorCode"] and answer["producerId"] > 0 and answer

    answer = wait_for(given, "a producer")
    return {k: answer[k] for k in ("producerId", "producerEpoch")}


def join(peer, **who):
    """A member of a classic group, which joins."""
    times = {"sessionTimeoutMs": 60000, "rebalanceTimeoutMs": 60000}
    protocols = [{"name": "range", "metadata": b"m"}]
    return peer.must("JoinGroup", 5, groupId="c", **times, protocolType="consumer", protocols=protocols, **who)


def heartbeat(peer, name, epoch, member, **more):
    """A heartbeat of a member of one of the newer protocols."""
    first = {"subscribedTopicNames": [ONE], **({"rebalanceTimeoutMs": 60000, "topicPartitions": []} if name == "Consumer" else {})}
    fields = first if epoch == 0 else more
    return peer.must(f"{name}GroupHeartbeat", 1, groupId=name, memberId=member, memberEpoch=epoch, **fields)


def assigned(answer):
    return not answer["errorCode"] and answer["assignment"] and answer["assignment"]["topicPartitions"]


def have_members(peer):
    """One member in a group of each protocol."""
    asked = join(peer, memberId="")
    joined = join(peer, memberId=asked["memberId"])
    classic = {"groupId": "c", "generationId": joined["generationId"], "memberId": joined["memberId"]}
    synced = peer.must("SyncGroup", 3, **classic, assignments=[{"memberId": joined["memberId"], "assignment": b"all"}])
    check(not synced["errorCode"], f"{peer.kind}: {synced}")
    for name in ("Consumer", "Share"):
        wait_for(lambda n=name: assigned(heartbeat(peer, n, 0, MEMBER)), f"{peer.kind}: a member with a partition")
    return classic


def members(peer):
    """The members continue with the new coordinator."""
    *_, classic = peer.before
    yield "Heartbeat", peer.call("Heartbeat", 3, **classic)
    yield "SyncGroup", peer.call("SyncGroup", 3, **classic, assignments=[])
    partition = {"partitionIndex": 0, "committedOffset": 3}
    commits = {"groupId": "c", "memberId": classic["memberId"], "topics": [{"name": ONE, "partitions": [partition]}]}
    for generation in (1, 2):
        yield f"OffsetCommit {generation}", peer.call("OffsetCommit", 8, generationIdOrMemberEpoch=generation, **commits)
    yield "DescribeGroups", peer.call("DescribeGroups", 5, groups=["c"])
    for name in ("Consumer", "Share"):
        for epoch in (1, 2, 3, 7, 0):
            yield f"{name}GroupHeartbeat {epoch}", heartbeat(peer, name, epoch, MEMBER)
        yield f"{name}GroupDescribe", peer.call(f"{name}GroupDescribe", 1, groupIds=[name])
    yield "JoinGroup", {k: v for k, v in join(peer, memberId=classic["memberId"]).items() if k in ("errorCode", "generationId")}


def live(peer):
    """The state that the second broker must know: members, producers, transactions, offsets, and a log that
    does not begin at 0."""
    prepare(peer)
    classic = have_members(peer)
    idempotent, x, open_one = producer_of(peer, None), producer_of(peer, "t"), producer_of(peer, "open")
    for sequence in range(7):
        write(peer, idempotent, sequence)
    for i, committed in enumerate((True, False)):
        wait_for(lambda: add(peer, x, "t"), "the partition in the transaction")
        answer = write(peer, x, 2 * i, (b"x", b"y"), transactionalId="t")
        check(not answer["responses"][0]["partitionResponses"][0]["errorCode"], f"{answer}")
        peer.must("EndTxn", 3, transactionalId="t", **x, committed=committed)
    wait_for(lambda: add(peer, open_one, "open"), "the partition in the open transaction")
    write(peer, open_one, 0, transactionalId="open")
    wait_for(lambda: not peer.must("AddOffsetsToTxn", 3, transactionalId="open", **open_one, groupId="g")["errorCode"], "the group in it")
    offsets = [{"name": ONE, "partitions": [{"partitionIndex": 0, "committedOffset": 7}]}]
    peer.must("TxnOffsetCommit", 3, transactionalId="open", **open_one, groupId="g", topics=offsets)
    peer.must("DeleteRecords", 2, topics=[{"name": ONE, "partitions": [{"partitionIndex": 0, "offset": 1}]}], timeoutMs=10000)
    return idempotent, x, open_one, classic


def taken_over(peer):
    idempotent, x, open_one, _ = peer.before
    part = {"partition": 0, "fetchOffset": 1, "partitionMaxBytes": 100000}

    def read(level):
        asked = [{"topic": ONE, "partitions": [part]}]
        return marks(peer.must("Fetch", 12, replicaId=-1, maxWaitMs=0, minBytes=0, isolationLevel=level, topics=asked))

    def committed(stable):
        topics = [{"name": ONE, "partitionIndexes": [0]}]
        return peer.must("OffsetFetch", 7, groupId="g", topics=topics, requireStable=stable)

    wait_for(lambda: peer.must("OffsetFetch", 7, groupId="g", topics=None)["errorCode"] == 0, "the group to be loaded")
    wait_for(lambda: peer.must("DescribeTransactions", 0, transactionalIds=["t"])["transactionStates"][0]["errorCode"] == 0, "the other, too")
    yield from members(peer)
    for level in (0, 1):
        yield f"Fetch {level}", read(level)
    for epoch in (-1, 0, 1, 2, 3):
        asked = [{"topic": ONE, "partitions": [{"partition": 0, "leaderEpoch": epoch}]}]
        yield f"OffsetForLeaderEpoch {epoch}", peer.call("OffsetForLeaderEpoch", 4, topics=asked)
    for timestamp in (-1, -2, 5):
        asked = [{"name": ONE, "partitions": [{"partitionIndex": 0, "timestamp": timestamp}]}]
        answer = peer.call("ListOffsets", 7, replicaId=-1, topics=asked)["topics"][0]["partitions"][0]
        yield f"ListOffsets {timestamp}", {k: answer[k] for k in ("errorCode", "offset", "leaderEpoch")}
    yield "DescribeProducers", peer.call("DescribeProducers", 0, topics=[{"name": ONE, "partitionIndexes": [0]}])
    yield "DescribeTransactions", peer.call("DescribeTransactions", 0, transactionalIds=["t", "open"])
    yield "ListTransactions", peer.call("ListTransactions", 1)
    for stable in (False, True):
        yield f"OffsetFetch {stable}", committed(stable)
    yield "DescribeGroups", peer.call("DescribeGroups", 5, groups=["g"])
    yield "ListGroups", peer.call("ListGroups", 5)
    for sequence in (6, 2, 8, 7, 7):
        answer = write(peer, idempotent, sequence)["responses"][0]["partitionResponses"][0]
        yield f"sequence {sequence}", {k: answer[k] for k in ("errorCode", "baseOffset")}
    for sequence in (0, 1):
        answer = write(peer, open_one, sequence, transactionalId="open")["responses"][0]["partitionResponses"][0]
        yield f"in the transaction: {sequence}", {k: answer[k] for k in ("errorCode", "baseOffset")}
    yield "an old producer", write(peer, {**x, "producerEpoch": 0}, 9, transactionalId="t")["responses"][0]["partitionResponses"][0]["errorCode"]
    wait_for(lambda: peer.must("EndTxn", 3, transactionalId="open", **open_one, committed=True)["errorCode"] == 0, "the end")
    wait_for(lambda: read(0)["lastStableOffset"] == read(0)["highWatermark"], "its markers")
    wait_for(lambda: committed(True)["topics"][0]["partitions"][0]["errorCode"] == 0, "its offsets")
    wait_for(lambda: not peer.must("ListTransactions", 1, stateFilters=["PrepareCommit"])["transactionStates"], "its coordinator to note that")
    yield "the transaction's offsets", committed(True)
    yield "Fetch at last", read(1)
    yield "DescribeProducers at last", peer.call("DescribeProducers", 0, topics=[{"name": ONE, "partitionIndexes": [0]}])
    yield "DescribeTransactions at last", peer.call("DescribeTransactions", 0, transactionalIds=["t", "open"])


@case(seconds=240, needs=["reference"])
def a_follower_takes_over():
    compare_pairs(taken_over, live, "first", ("controller", "broker", "broker"), 2, 3, 1)


if __name__ == "__main__":
    main()
