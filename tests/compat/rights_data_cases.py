"""The rights for records, metadata, transactions and share sessions, as rights.py says it."""

from exchange import Peer
from lib.case import case, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import batch, headers_of
from lib.wire import versions
from rights import SECURED, compare_rights, make_rules, need, rule
from share import ack, coordinator, group_coordinator, initialize
from transactions_cases import NOW, Producer

CLUSTER = "CLUSTER kafka-cluster"
NOWHERE = "11" * 16


def named(s, v, since, field="name", **more):
    """Both topics, by their ids from version `since` on."""
    return s.each_id(**more) if v >= since else s.each(field, **more)


# ---- records ----


def produce(s, v, **fields):
    partitions = [{"index": 0, "records": batch([b"x"], now=NOW)}]
    return {"acks": -1, "timeoutMs": 10000, "topicData": named(s, v, 13, partitionData=partitions), **fields}


def produce_in_transaction(s, v, **fields):
    partitions = [{"index": 0, "records": s.txn.batch(b"x")}]
    return produce(s, v, **{"transactionalId": s.txn.id, "topicData": named(s, v, 13, partitionData=partitions), **fields})


def fetch(s, v, replica=-1, **fields):
    places = [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 20}]
    who = {"replicaState": {"replicaId": replica, "replicaEpoch": -1}} if v >= 15 else {"replicaId": replica}
    topics = named(s, v, 13, "topic", partitions=places)
    return {"maxWaitMs": 0, "maxBytes": 1 << 20, "sessionEpoch": -1, "topics": topics, **who, **fields}


def only_offsets(answer):
    for topic in answer["responses"]:
        for p in topic["partitions"]:
            p["records"] = [h["baseOffset"] for h, _ in headers_of(p["records"] or b"")]


def unknown_topic(s, v):
    places = [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 20}]
    return fetch(s, v, topics=[{"topicId": NOWHERE, "partitions": places}])


def epochs(s, v):
    return {"replicaId": -2, "topics": s.each("topic", partitions=[{"partition": 0, "leaderEpoch": 0}])}


RECORDS = [
    need("Produce", ["WRITE TOPIC mine"], produce),
    need("Produce", ["WRITE TOPIC mine"], lambda s, v: produce(s, v, acks=0), "without an answer", only=(9,)),
    need("Fetch", ["READ TOPIC mine"], fetch, edit=only_offsets),
    need("Fetch", ["READ TOPIC mine"], unknown_topic, "of an unknown id", only=range(13, versions("Fetch").stop)),
    need(
        "Fetch",
        ["READ TOPIC mine", f"CLUSTER_ACTION {CLUSTER}"],
        lambda s, v: fetch(s, v, replica=7),
        "as a replica",
        edit=only_offsets,
    ),
    need(
        "ListOffsets",
        ["DESCRIBE TOPIC mine"],
        lambda s, v: {"replicaId": -1, "topics": s.each(partitions=[{"partitionIndex": 0, "timestamp": -2}])},
    ),
    need("OffsetForLeaderEpoch", ["DESCRIBE TOPIC mine"], epochs),
    need("OffsetForLeaderEpoch", [f"CLUSTER_ACTION {CLUSTER}"], epochs, "of a broker"),
    need(
        "DeleteRecords",
        ["DELETE TOPIC mine"],
        lambda s, v: {"timeoutMs": 10000, "topics": s.each(partitions=[{"partitionIndex": 0, "offset": 1}])},
    ),
    need(
        "DescribeProducers",
        ["READ TOPIC mine"],
        lambda s, v: {"topics": s.each(partitionIndexes=[0]) + [{"name": "a/b", "partitionIndexes": [0]}]},
    ),
]


# ---- metadata ----


def metadata(s, v, topics, create=False):
    more = {"includeTopicAuthorizedOperations": True} if v >= 8 else {}
    if 8 <= v <= 10:
        more["includeClusterAuthorizedOperations"] = True
    if v >= 4:
        more["allowAutoTopicCreation"] = create
    return {"topics": topics, **more}


def own_topics(answer):
    """Without the topics that other requests make."""
    answer["topics"] = [t for t in answer["topics"] if (t["name"] or "-mine").endswith(("-mine", "-other"))]


def missing(name):
    return lambda s, v: metadata(s, v, [{"name": s.name(name)}], create=True)


def one_of(s, cursor=None, topics=None):
    return {"topics": s.each() if topics is None else topics, "responsePartitionLimit": 100, "cursor": cursor}


METADATA = [
    need("Metadata", ["DESCRIBE TOPIC mine", f"DESCRIBE {CLUSTER}"], lambda s, v: metadata(s, v, s.each())),
    need("Metadata", ["READ TOPIC mine"], lambda s, v: metadata(s, v, s.each_id(name=None)), "by id", only=(12, 13)),
    need("Metadata", ["DESCRIBE TOPIC mine"], lambda s, v: metadata(s, v, None if v else []), "of all", edit=own_topics),
    need("Metadata", ["DESCRIBE TOPIC new", "CREATE TOPIC new"], missing("new"), "that creates", only=(12,)),
    need("Metadata", [f"CREATE {CLUSTER}", "DESCRIBE TOPIC newer"], missing("newer"), "that creates any", only=(12,)),
    need("DescribeTopicPartitions", ["DESCRIBE TOPIC mine"], lambda s, v: one_of(s)),
    need("DescribeTopicPartitions", ["WRITE TOPIC mine"], lambda s, v: one_of(s, topics=[]), "of all", edit=own_topics),
    need(
        "DescribeTopicPartitions",
        ["DESCRIBE TOPIC mine"],
        lambda s, v: one_of(s, {"topicName": s.name("other"), "partitionIndex": 0}),
        "from a cursor on",
    ),
    need("DescribeCluster", [f"DESCRIBE {CLUSTER}"], lambda s, v: {"includeClusterAuthorizedOperations": True}),
]


def only_names(answer):
    for directory in answer["results"]:
        for topic in directory["topics"]:
            topic["partitions"] = [p["partitionIndex"] for p in topic["partitions"]]


def elsewhere(s, v):
    return {"dirs": [{"path": "/nowhere", "topics": s.each(partitions=[0])}]}


DIRECTORIES = [
    need(
        "DescribeLogDirs",
        [f"DESCRIBE {CLUSTER}"],
        lambda s, v: {"topics": s.each("topic", partitions=[0])},
        edit=only_names,
    ),
    need("AlterReplicaLogDirs", [f"ALTER {CLUSTER}"], elsewhere),
]


# ---- transactions ----


def begin(s):
    """A new epoch of the producer `txn`, whose transaction has both topics."""
    s.txn = Producer(s.peer, "txn")
    s.txn.init()
    for topic in s.topics:
        s.txn.add(topic)


def begin_empty(s):
    s.txn = Producer(s.peer, "txn")
    s.txn.init()


def begin_with_group(s):
    group_coordinator(s.peer, s.name("g"))
    begin_empty(s)


def add(s, v, *more):
    topics = [*s.each(partitions=[0]), *more]
    if v >= 4:
        return {"transactions": [{**s.txn.me(), "verifyOnly": True, "topics": topics}]}
    return {
        "v3AndBelowTransactionalId": s.txn.id,
        "v3AndBelowProducerId": s.txn.pid,
        "v3AndBelowProducerEpoch": s.txn.epoch,
        "v3AndBelowTopics": topics,
    }


def offsets(s, v):
    places = [{"partitionIndex": 0, "committedOffset": 1, "committedMetadata": None}]
    return {**s.txn.me(), "groupId": s.name("g"), "topics": (s.each_id if v >= 6 else s.each)(partitions=places)}


def markers(s, v):
    marker = {"producerId": 123456, "producerEpoch": 0, "transactionResult": False, "coordinatorEpoch": 0}
    return {"markers": [{**marker, "topics": s.each(partitionIndexes=[0])}]}


TXN = "TRANSACTIONAL_ID txn"
CLIENTS, BROKERS = range(0, 4), range(4, versions("AddPartitionsToTxn").stop)
TRANSACTIONS = [
    need("Produce", [f"WRITE {TXN}", "WRITE TOPIC mine"], produce_in_transaction, "in a transaction", before=begin),
    need(
        "Produce",
        [f"WRITE {TXN}", "WRITE TOPIC mine"],
        lambda s, v: produce_in_transaction(s, v, transactionalId=None),
        "in a transaction without an id",
        before=begin,
    ),
    need(
        "InitProducerId",
        [f"WRITE {TXN}"],
        lambda s, v: {"transactionalId": s.txn.id, "transactionTimeoutMs": 60000},
        before=begin_empty,
    ),
    need("InitProducerId", ["WRITE TOPIC any"], lambda s, v: {"transactionalId": None}, "of a writer"),
    need("InitProducerId", [f"IDEMPOTENT_WRITE {CLUSTER}"], lambda s, v: {"transactionalId": None}, "with the old right"),
    need("AddPartitionsToTxn", [f"WRITE {TXN}", "WRITE TOPIC mine", "WRITE TOPIC other"], add, only=CLIENTS, before=begin_empty),
    need(
        "AddPartitionsToTxn",
        [f"WRITE {TXN}", "WRITE TOPIC mine", "WRITE TOPIC other", "WRITE TOPIC *"],
        lambda s, v: add(s, v, {"name": "__consumer_offsets", "partitions": [0]}),
        "of an internal topic",
        only=CLIENTS,
        before=begin_empty,
    ),
    need("AddPartitionsToTxn", [f"CLUSTER_ACTION {CLUSTER}"], add, "of a broker", only=BROKERS, before=begin),
    need(
        "AddOffsetsToTxn",
        [f"WRITE {TXN}", "READ GROUP g"],
        lambda s, v: {**s.txn.me(), "groupId": s.name("g")},
        before=begin_empty,
    ),
    need("TxnOffsetCommit", [f"WRITE {TXN}", "READ GROUP g", "READ TOPIC mine"], offsets, before=begin_with_group),
    need("EndTxn", [f"WRITE {TXN}"], lambda s, v: {**s.txn.me(), "committed": False}, before=begin),
    need("WriteTxnMarkers", [f"CLUSTER_ACTION {CLUSTER}"], markers),
    need("WriteTxnMarkers", [f"ALTER {CLUSTER}"], markers, "of an administrator"),
    need(
        "DescribeTransactions",
        [f"DESCRIBE {TXN}", "DESCRIBE TOPIC mine"],
        lambda s, v: {"transactionalIds": [s.txn.id, s.name("nobody")]},
        before=begin,
    ),
    need("ListTransactions", [f"DESCRIBE {TXN}"], before=begin),
]


# ---- share sessions ----

MEMBER = "m" * 22


def share(s):
    """A share group that may begin with both topics."""
    if not hasattr(s, "group"):
        s.group = s.name("shares")
        for topic in ("mine", "other"):
            coordinator(s.peer, s.group, s.id(topic))
            initialize(s.peer, s.group, s.id(topic))

        # Until the reference has read a partition's state, it leaves that partition out of its answers.
        wait_for(lambda: len(s.peer.must("ShareFetch", 1, **share_fetch(s, 1))["responses"]) == 2, "both partitions' state")


def session(s):
    """A member that has begun its session, which the next request goes on with."""
    share(s)
    s.peer.must("ShareFetch", 1, **share_fetch(s, 1))


def partitions_to_share(s, epoch, *acks):
    topics = s.each_id(partitions=[{"partitionIndex": 0, "acknowledgementBatches": list(acks)}])
    return {"groupId": s.group, "memberId": MEMBER, "shareSessionEpoch": epoch, "topics": topics}


def share_fetch(s, v):
    return {**partitions_to_share(s, 0), "maxWaitMs": 200, "maxRecords": 10, "batchSize": 10}


def acknowledge(s, v):
    return partitions_to_share(s, 1, ack(1000, 1000, 1))  # a record that it does not have


def fetch_and_acknowledge(s, v):
    return {**share_fetch(s, v), **acknowledge(s, v)}


def only_errors(answer):
    """Under load, the reference may leave out a partition that has neither an error nor records."""
    answer["responses"] = [t for t in answer["responses"] if any(p["errorCode"] or p["acknowledgeErrorCode"] for p in t["partitions"])]
    for topic in answer["responses"]:
        for p in topic["partitions"]:
            p["records"], p["acquiredRecords"] = None, None


SHARING = ["READ GROUP shares", "READ TOPIC mine"]
SHARES = [
    need("ShareFetch", SHARING, share_fetch, before=share, edit=only_errors),
    need("ShareFetch", SHARING, fetch_and_acknowledge, "that acknowledges", before=session, edit=only_errors),
    need("ShareAcknowledge", SHARING, acknowledge, before=session),
]


@case(seconds=120, needs=("java",))
def rights_for_records():
    compare_rights(RECORDS + METADATA + DIRECTORIES)


@case(seconds=400, needs=("java",))
def rights_for_transactions():
    compare_rights(TRANSACTIONS + SHARES)


@case(seconds=60, needs=("java",))
def who_needs_a_topic_creates_it():
    """The controller judges the client whose request creates a topic, not the broker that sends it on."""
    secured = {key.replace(".", "_"): value for key, value in SECURED.items()}
    with Nodes(BOTH, "broker", kafka=1, **secured) as nodes:
        peer, topic = Peer("ottla", nodes[2].bootstrap, "rights"), "new"
        rules = [rule(peer, "127.0.0.1", may, *CLUSTER.split()) for may in ("CLUSTER_ACTION", "ALTER", "DESCRIBE")]
        make_rules(peer, rules + [rule(peer, "127.1.0.1", may, "TOPIC", topic) for may in ("DESCRIBE", "CREATE")])
        client = peer.connect(source="127.1.0.1")

        def there():
            asked = [{"name": peer.name(topic)}]
            return not client.call("Metadata", 12, topics=asked, allowAutoTopicCreation=True)["topics"][0]["errorCode"]

        wait_for(there, "the topic")


if __name__ == "__main__":
    main()
