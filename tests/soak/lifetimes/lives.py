"""Everything that has a name, from its beginning to its end. Each function gets the numbers of its lifetimes, and no number comes twice.

Whatever expires is left to expire, as applications leave it. The rest is deleted."""

import json
import random
import socket
import struct
import subprocess
from collections.abc import Callable
from typing import Any, NamedTuple

from installation import SECONDS, Installation
from lib import bound, rest, sasl, tiering, wire
from lib.broker import ottla_binary
from lib.case import equal, wait_for
from lib.connect import STRINGS, Connect
from lib.subjects import Registry

SHARED, CROWDED, TIERED = "shared", "crowded", "tiered"
PARTITIONS = 8  # of SHARED

Life = Callable[[Installation, range], None]


class Kind(NamedTuple):
    live: Life
    count: int  # N
    commands: tuple[str, ...]


KINDS: dict[str, Kind] = {}

# Every other command of `ottla --help` needs a kind below, so that a new feature cannot be forgotten.
COMMANDS_WITHOUT_LIFETIMES = {
    *("server", "storage", "log", "sim", "bench", "completion", "version", "secure", "web"),  # they leave nothing in a cluster
    *("find", "why", "doctor", "audit", "cluster", "feature", "reassign"),  # they show or change what the kinds create
    "acl",  # needs an authorizer, with which SQL needs logins; a rule is one record that its deletion removes
}


def kind(count: int, *commands: str) -> Callable[[Life], Life]:
    def register(live: Life) -> Life:
        KINDS[live.__name__] = Kind(live, count, commands)
        return live

    return register


def prepare(at: Installation) -> None:
    """The topics that outlast the lifetimes."""
    at.create_topic(SHARED, PARTITIONS)
    for partition in range(PARTITIONS):
        at.ottla(f"produce {SHARED} -p {partition}", stdin=b"so that its files exist\n")
    at.create_topic(CROWDED)
    at.ottla("topic create astray --assignment 1")
    at.create_topic(TIERED, **tiering.TIERED)
    for number in range(6):
        at.write(TIERED, [tiering.value_of(number)] * 2)
    wait_for(lambda: at.offset(TIERED, -4) > 0, "a segment to have left the disk", SECONDS)


def work_steadily(at: Installation) -> None:
    """What the live applications do. It also lets the logs roll."""
    for topic in SHARED, CROWDED:
        at.write(topic, [b"steady"])
    commit(at, "steady")
    ask_transactions(at, "EndTxn", committed=True, **begin_transaction(at, "steady", SHARED))


# ---- topics and records ----


@kind(30, "topic", "config", "produce")
def topics(at: Installation, numbers: range) -> None:
    for number in numbers:
        name = f"topic-{number}"
        at.create_topic(name, 2, **(tiering.TIERED if number % 2 else {"cleanup_policy": "compact"}))
        for _ in range(3):
            at.write(name, [(b"key", tiering.value_of(number), ())] * 2)
    for number in numbers:
        if number % 2:
            wait_for(lambda: at.offset(f"topic-{number}", -5) >= 0, "a segment to be copied", SECONDS)  # noqa: B023
        at.delete_topic(f"topic-{number}")


@kind(20_000)
def producers(at: Installation, numbers: range) -> None:
    at.write_singly(CROWDED, len(numbers), (1 << 62) + numbers[0])


def ask_transactions(at: Installation, api: str, **fields: Any) -> Any:
    return at.insist(lambda: at.coordinator(1), api, 3, **fields)


def begin_transaction(at: Installation, name: str, topic: str) -> dict[str, Any]:
    """Returns the fields that end it."""
    given = ask_transactions(at, "InitProducerId", transactionalId=name, transactionTimeoutMs=900_000, producerId=-1, producerEpoch=-1)
    producer = {key: given[key] for key in ("producerId", "producerEpoch")}
    fields = {"transactionalId": name, **producer}

    renamed = {f"v3AndBelow{key[0].upper()}{key[1:]}": value for key, value in fields.items()}
    ask_transactions(at, "AddPartitionsToTxn", v3AndBelowTopics=[{"name": topic, "partitions": [0]}], **renamed)
    at.write(topic, [b"x"], name, attributes=0x10, baseSequence=0, **producer)
    return fields


@kind(200, "txn")
def transactions(at: Installation, numbers: range) -> None:
    """Committed, aborted, or left open."""
    for number in numbers:
        fields = begin_transaction(at, f"transaction-{number}", SHARED)
        if number % 10:
            ask_transactions(at, "EndTxn", committed=number % 2 == 0, **fields)


@kind(6_000)
def remote_segments(at: Installation, numbers: range) -> None:
    """Only their metadata, as a partition of a former topic has left it. `topics` has real ones, which take too long for this many."""
    partition = b"\x07former" + random.Random(numbers[0]).randbytes(16) + struct.pack(">ib", 0, 0)

    def event(number: int, state: int) -> bytes:
        segment = partition + struct.pack(">qqb", 1, number, 0)
        if state != tiering.COPY_STARTED:
            return b"\x01\x01\x00" + segment + struct.pack(">iqbbb", 1, at.now_ms(), 0, state, 0)
        offsets = struct.pack(">qqiqq", number * 10, number * 10 + 9, 1, at.now_ms(), at.now_ms())
        return b"\x01\x00\x00" + segment + offsets + struct.pack(">biqb", 2, 0, number * 10, 0) + struct.pack(">ibbb", 1000, 0, state, 0)

    for states in (tiering.COPY_STARTED, tiering.COPY_FINISHED), (tiering.DELETE_STARTED, tiering.DELETE_FINISHED):
        for start in range(0, len(numbers), 2000):
            at.write(tiering.METADATA, [event(number, state) for number in numbers[start : start + 2000] for state in states])


# ---- groups; every other member vanishes without leaving ----


def ask_group(at: Installation, api: str, version: int, accepted: tuple[str, ...] = (), **fields: Any) -> Any:
    return at.insist(at.coordinator, api, version, accepted, **fields)


def commit(at: Installation, group: str, member: str = "", epoch: int = -1) -> None:
    partitions = [{"partitionIndex": index, "committedOffset": 0} for index in range(PARTITIONS)]
    offsets = [{"name": SHARED, "partitions": partitions}]
    ask_group(at, "OffsetCommit", 9, groupId=group, memberId=member, generationIdOrMemberEpoch=epoch, topics=offsets)


@kind(1_000, "group", "consume")
def groups_without_members(at: Installation, numbers: range) -> None:
    for number in numbers:
        commit(at, f"job-{number}")


@kind(100)
def classic_groups(at: Installation, numbers: range) -> None:
    subscription = struct.pack(">hih", 0, 1, len(SHARED)) + SHARED.encode() + struct.pack(">i", -1)
    protocol = {"protocolType": "consumer", "protocols": [{"name": "range", "metadata": subscription}]}
    for number in numbers:
        group = {"groupId": f"classic-{number}"}
        joined = ask_group(at, "JoinGroup", 3, memberId="", sessionTimeoutMs=45000, rebalanceTimeoutMs=45000, **group, **protocol)
        member, generation = joined["memberId"], joined["generationId"]
        ask_group(at, "SyncGroup", 2, generationId=generation, memberId=member, assignments=[{"memberId": member, "assignment": b""}], **group)
        commit(at, group["groupId"], member, generation)
        if number % 2:
            ask_group(at, "LeaveGroup", 2, memberId=member, **group)


def join_and_commit(at: Installation, api: str, version: int, number: int, **joining: Any) -> None:
    who = {"groupId": f"{api.removesuffix('GroupHeartbeat').lower()}-{number}", "memberId": f"member-{number}"}
    epoch = ask_group(at, api, version, memberEpoch=0, rebalanceTimeoutMs=45000, **who, **joining)["memberEpoch"]
    commit(at, who["groupId"], who["memberId"], epoch)
    if number % 2:
        ask_group(at, api, version, memberEpoch=-1, **who)


@kind(100)
def consumer_groups(at: Installation, numbers: range) -> None:
    for number in numbers:
        join_and_commit(at, "ConsumerGroupHeartbeat", 1, number, subscribedTopicRegex=f"{SHARED}|{number}", topicPartitions=[])


@kind(100)
def streams_groups(at: Installation, numbers: range) -> None:
    topology = {"epoch": 0, "subtopologies": [{"subtopologyId": "0", "sourceTopics": [SHARED]}]}
    for number in numbers:
        tasks: dict[str, Any] = {"activeTasks": [], "standbyTasks": [], "warmupTasks": []}
        join_and_commit(at, "StreamsGroupHeartbeat", 0, number, processId=f"process-{number}", topology=topology, **tasks)


@kind(30, "share")
def share_groups(at: Installation, numbers: range) -> None:
    """They never expire. The share session is left open."""
    topic_id = at.admin("Metadata", 12, topics=[{"name": SHARED}])["topics"][0]["topicId"]
    for number in numbers:
        who = {"groupId": f"share-{number}", "memberId": wire_uuid(number)}
        answer = ask_group(at, "ShareGroupHeartbeat", 1, memberEpoch=0, subscribedTopicNames=[SHARED], **who)
        while sum(len(topic["partitions"]) for topic in (answer["assignment"] or {}).get("topicPartitions", ())) < PARTITIONS:
            answer = ask_group(at, "ShareGroupHeartbeat", 1, memberEpoch=answer["memberEpoch"], **who)

        asked = [{"topicId": topic_id, "partitions": [{"partitionIndex": 0}]}]
        at.insist(lambda: at.leader(SHARED), "ShareFetch", 1, shareSessionEpoch=0, maxWaitMs=10, maxRecords=10, batchSize=10, topics=asked, **who)
        ask_group(at, "ShareGroupHeartbeat", 1, memberEpoch=-1, **who)
        ask_group(at, "DeleteGroups", 2, groupsNames=[who["groupId"]])


def wire_uuid(number: int) -> str:
    return f"{number:021}A"


# ---- clients ----


@kind(500, "client-metrics")
def addresses(at: Installation, numbers: range) -> None:
    """Each has a client id, a fetch session and an id for metrics of its own, and is refused once."""
    asked = [{"topic": SHARED, "partitions": [{"fetchOffset": at.offset(SHARED, -1), "partitionMaxBytes": 1}]}]
    for number in numbers:
        source = f"127.1.{number // 250 % 250}.{1 + number % 250}"
        for node in at.all:
            with wire.Connection(node.bootstrap, f"client-{number}", source=source) as connection:
                connection.send("ApiVersions", 3, clientSoftwareName="soak", clientSoftwareVersion=f"1.{number}")
                connection.send("GetTelemetrySubscriptions", 0)
                connection.send("Metadata", 9, topics=[{"name": f"missing-{number}"}], allowAutoTopicCreation=False)
                connection.send("Fetch", 11, replicaId=-1, sessionEpoch=0, topics=asked)
                for _ in range(4):
                    connection.receive_raw()


def fill_tables_of_addresses(at: Installation) -> None:
    """A node remembers up to 4,096 clients in each. They are full before the first measure, so that filling them is not counted."""
    addresses(at, range(50_000, 54_500))


@kind(10, "user", "quota")
def users(at: Installation, numbers: range) -> None:
    """Each has a quota and a token, and mistypes its password once."""
    for number in numbers:
        name, guarded = f"user-{number}", at.address(at[1], "GUARDED")
        at.ottla(f"user add {name}", stdin=b"a long secret\n")
        at.ottla(f"quota set --user {name} producer_byte_rate=10m")
        with sasl.Connection(guarded, "SCRAM-SHA-256", name, "a long secret") as connection:
            equal(connection.call("CreateDelegationToken", 2, renewers=[], maxLifetimeMs=-1)["errorCode"], 0, "creating a token")
        with wire.Connection(guarded) as connection:
            connection.call("SaslHandshake", 1, mechanism="SCRAM-SHA-256")
            sasl.exchange(connection, "SCRAM-SHA-256", name, "wrong")
        at.ottla(f"quota delete --user {name} producer_byte_rate")
        at.ottla(f"user delete {name}")


@kind(8)  # as many as a network thread keeps spare buffers
def stalled_clients(at: Installation, numbers: range) -> None:
    """They stay connected to the end, in the middle of a request or of an answer whose topic is deleted."""
    for number in numbers:
        name = f"unread-{number}"
        at.create_topic(name)
        at.write(name, [b"x" * 1000])
        at.write_singly(name, 10_000)
        reader = at.ends.enter_context(wire.Connection(at[at.leader(name)].bootstrap))
        for _ in range(10):
            reader.send("Fetch", 11, replicaId=-1, sessionEpoch=-1, topics=[{"topic": name, "partitions": [{"partitionMaxBytes": 1 << 24}]}])

        scrapes, half = b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n" * 100, struct.pack(">i", 1 << 20) + bytes(1 << 16)
        upload = b"POST /subjects/s/versions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 900000\r\n\r\n" + b" " * 800_000
        for port, sent in (at[1].port, half), (at.ports[1]["http"], scrapes), (at.web_port, upload), (at.sql_port, b"\0\0\1\0"):
            at.ends.enter_context(socket.create_connection(("127.0.0.1", port))).sendall(sent)
        at.delete_topic(name)


# ---- services ----


@kind(30, "schema")
def schemas(at: Installation, numbers: range) -> None:
    for number in numbers:
        schema = {"type": "record", "name": f"R{number}", "fields": [{"name": "a", "type": "int"}]}
        Registry(at.web.address).register(f"subject-{number}", json.dumps(schema))
        for query in "", "?permanent=true":
            equal(at.web.ask(f"/subjects/subject-{number}{query}", "DELETE")[0], 200, "deleting a subject")


@kind(3)
def rest_consumers(at: Installation, numbers: range) -> None:
    for number in numbers:
        consumer = rest.Consumer(at.web, f"rest-{number}", "binary").subscribe(SHARED)
        consumer.poll()
        if number % 2:
            consumer.delete()


@kind(2, "connector")
def connectors(at: Installation, numbers: range) -> None:
    connect = Connect(at.web, at[1].bootstrap)
    for number in numbers:
        topic, source, sink = f"lines-{number}", at.files / f"in-{number}", at.files / f"out-{number}"
        source.write_text("line\n", encoding="ascii")
        at.create_topic(topic)
        connect.create(source.name, {"connector.class": "FileStreamSource", "file": str(source), "topic": topic, **STRINGS})
        connect.create(sink.name, {"connector.class": "FileStreamSink", "file": str(sink), "topics": topic, **STRINGS})
        wait_for(lambda: sink.exists() and sink.stat().st_size, "the line to have passed", SECONDS)  # noqa: B023

        # As in Kafka Connect, a source's offsets outlive it unless they are reset.
        connect.stop(source.name)
        wait_for(lambda: connect.ask("DELETE", f"/connectors/{source.name}/offsets")[0] == 200, "a reset of offsets", SECONDS)  # noqa: B023
        connect.delete(source.name)
        connect.delete(sink.name)
        at.delete_topic(topic)


@kind(2, "sql")
def queries(at: Installation, numbers: range) -> None:
    for number in numbers:
        source, target = f"source_{number}", f"target_{number}"
        at.create_topic(source)
        at.create_topic(target)
        at.write(source, [b'{"a": 1}'])
        at.sql(f"CREATE VIEW view_{number} AS SELECT a FROM {source}")
        at.sql(f"CREATE CONTINUOUS QUERY query_{number} WITH (start = 'earliest') AS INSERT INTO {target} SELECT a FROM {source}")
        wait_for(lambda: at.offset(target, -1) > 0, "the query's result", SECONDS)  # noqa: B023

        at.sql(f"DROP CONTINUOUS QUERY query_{number}")
        at.sql(f"DROP VIEW view_{number}")
        at.delete_topic(source)
        at.delete_topic(target)


@kind(2, "collect")
def collected_files(at: Installation, numbers: range) -> None:
    for number in numbers:
        path = at.files / f"{number}.log"
        path.write_text("line\n", encoding="ascii")
        at.ottla(f"collect --topic {SHARED} --once", str(at.files / "*.log"))
        path.unlink()


@kind(5, "alert")
def alerts(at: Installation, numbers: range) -> None:
    """Each has a silence that expires, and fires for a topic of its own."""
    for number in numbers:
        at.ottla(f"alert silence GroupBehind --group job-{number} --for 1h")
        at.create_topic(f"blocked-{number}")
        begin_transaction(at, f"blocker-{number}", f"blocked-{number}")

    at.let_pass(6 * 60 * 1000)
    for number in numbers:
        wait_for(lambda: at.receiver.hooked("TransactionOpen", topic=f"blocked-{number}"), "the alert", SECONDS)  # noqa: B023
    for number in numbers:
        at.delete_topic(f"blocked-{number}")


@kind(1, "backup")
def restore_points(at: Installation, numbers: range) -> None:
    url = f"file://{at.root}/backup"
    for _ in numbers:
        at.write(SHARED, [b"new"])
        at.ottla(f"backup create {url} --topics {SHARED}")
    at.ottla(f"backup prune {url} --keep 1 --report")


@kind(1, "link")
def links(at: Installation, numbers: range) -> None:
    command = [*at.prefix, ottla_binary(), "server", "--test"]
    with bound.popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as other:
        source = json.loads(other.stdout.readline())["bootstrap"]
        for number in numbers:
            name = f"mirror-{number}"
            at.ottla(f"produce {name}", stdin=b"record\n", bootstrap=source)
            at.ottla(f"link create link-{number} --from {source} --topics {name}")
            wait_for(lambda: at.leader(name) > 0 and at.offset(name, -1) > 0, "the mirror", SECONDS)  # noqa: B023
            at.ottla(f"link failover link-{number} --yes")
            at.ottla(f"link delete link-{number} --yes")
            at.delete_topic(name)
