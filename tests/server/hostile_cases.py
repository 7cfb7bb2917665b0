"""Requests of every API and version that no client would send: their fields have values from the edges of their types, or names
that mean something elsewhere; some are cut short, changed, or come in envelopes. A node may refuse them in any way, but must
keep running. The numbers are the same in each run; SEED=n gives others."""

import os
import random

from lib import wire
from lib.broker import reference
from lib.case import case, check, equal, main
from lib.nodes import BOTH, Nodes
from lib.wire import schema

REQUESTS = 5000
EDGES = {
    "bool": (0, 1),
    "int8": (-128, -1, 0, 1, 127),
    "int16": (-(1 << 15), -1, 0, 1, (1 << 15) - 1),
    "int32": (-(1 << 31), -1, 0, 1, 2, 3, 1000, (1 << 31) - 1),
    "int64": (-(1 << 63), -1, 0, 1, 20, (1 << 63) - 1),
    "uint16": (0, 1, 65535),
    "uint32": (0, 1, (1 << 32) - 1),
    "float64": (0.0, -1.0, float("nan"), 1e308),
    "uuid": ("00" * 16, "00" * 15 + "01", "12" * 16),
}
TEXTS = ("", "a", "__cluster_metadata", "CONTROLLER", "127.0.0.1", "x" * 300, "retention.ms", "\0", "kraft.version", "metadata.version")
ELECTIONS = ("Vote", "BeginQuorumEpoch", "EndQuorumEpoch")
LAST_EPOCH = b"\x7f\xff\xff\xff"  # after it there is no other: nobody could be elected any more, in the reference neither


class Requests:
    def __init__(self, names):
        self.names, self.random = names, random.Random(int(os.environ.get("SEED", "4")))

    def one(self, field, version):
        r = self.random
        if schema.within(field.nullable, version) and not field.array and r.random() < 0.1:
            return None
        if field.of:
            return self.fields(field.of.fields, version)
        if field.type in EDGES:
            return r.choice(EDGES[field.type])
        if field.type == "string":
            return reference.CLUSTER_ID if "luster" in field.name else r.choice(TEXTS)
        return r.randbytes(r.choice((0, 9, 70)))

    def fields(self, fields, version):
        values = {}
        for field in fields:
            if schema.within(field.versions, version):
                many = [self.one(field, version) for _ in range(self.random.choice((0, 1, 1, 1, 2, 3)))] if field.array else None
                values[field.name] = many if field.array else self.one(field, version)
        return values

    def damaged(self, data):
        kind, at = self.random.random(), self.random.randrange(8, len(data))
        if kind < 0.1:
            return data[:at]
        return data[:at] + self.random.randbytes(1) + data[at + 1 :] if kind < 0.25 else data

    def next(self):
        """The name, version and bytes of a random request."""
        name = self.random.choice(self.names)
        api, version = wire.ALL[name], self.random.choice(wire.versions(name))
        body = wire.encode(api.request, version, self.fields(api.request.fields, version))
        if name in ELECTIONS and LAST_EPOCH in body:
            return self.next()
        data = self.damaged(wire.request_header(api.key, version, 7, "c", schema.within(api.request.flexible, version)) + body)
        if self.random.random() < 0.2:
            inner = {"requestData": data, "requestPrincipal": b"\0\0\x05User\x02x\0\0", "clientHostAddress": b"\x7f\0\0\1"}
            envelope = wire.APIS["Envelope"]
            data = wire.request_header(envelope.key, 0, 7, "c", True) + wire.encode(envelope.request, 0, inner)
        return name, version, data


def send_all(node, address, names):
    requests, connection, answered = Requests(names), None, 0
    for _ in range(REQUESTS):
        name, version, data = requests.next()
        try:
            connection = connection or wire.Connection(address, seconds=1)
            connection.send_raw(wire.frame(data))
            connection.receive_raw()
            answered += 1
        except (OSError, wire.Closed, wire.Malformed):
            if connection:
                connection.close()
            connection = None
            check(node.alive(), f"{name} v{version}, or what came before it, ended the node: {data[:200]!r}")
    with wire.Connection(address) as after:
        equal(after.call("ApiVersions", 3, clientSoftwareName="c", clientSoftwareVersion="1")["errorCode"], 0, "ApiVersions")
    check(answered > REQUESTS / 10, f"only {answered} of {REQUESTS} were answered")
    print(f"{answered} of {REQUESTS} were answered")


def served():
    return [name for name in wire.ALL if wire.versions(name)]


@case(needs=(), seconds=120)
def to_the_listener_of_controllers():
    with Nodes("controller", "broker") as nodes:
        send_all(nodes[1], nodes[1].controller, served())


@case(needs=(), seconds=120)
def to_the_listener_of_brokers():
    with Nodes(BOTH, "broker") as nodes:
        send_all(nodes[1], nodes[1].bootstrap, served())


def very_many(n):
    """Requests with this many names, some of which are repeated or do not exist."""
    partition = [{"partitionIndex": 0, "committedOffset": 1, "committedLeaderEpoch": -1, "committedMetadata": ""}]
    topics = [{"name": name, "partitions": partition} for name in ["there"] * n + ["missing"] * n]
    yield "OffsetCommit", 8, {"groupId": "g", "memberId": "", "generationIdOrMemberEpoch": -1, "topics": topics}
    marker = {"producerEpoch": 0, "transactionResult": True, "coordinatorEpoch": 0}
    topics = [{"name": "missing", "partitionIndexes": [0]}]
    yield "WriteTxnMarkers", 1, {"markers": [{**marker, "producerId": i, "topics": topics} for i in range(n)]}
    topics = [{"name": f"{n - i:08}", "partitions": [0]} for i in range(n)]
    who = {"v3AndBelowTransactionalId": "t", "v3AndBelowProducerId": 1, "v3AndBelowProducerEpoch": 1}
    yield "AddPartitionsToTxn", 3, {**who, "v3AndBelowTopics": topics}
    topics = [{"topicId": f"{i:032x}", "partitions": [{"partitionIndex": 0, "acknowledgementBatches": []}]} for i in range(5, n + 5)]
    who = {"groupId": "g", "memberId": "m"}
    yield "ShareFetch", 1, {**who, "maxBytes": 1000, "maxRecords": 1, "batchSize": 1, "topics": topics}
    parts = [{"subtopologyId": "0", "sourceTopics": [f"!{i}" for i in range(n)]}]
    yield "StreamsGroupHeartbeat", 0, {**who, "memberEpoch": 0, "topology": {"epoch": 0, "subtopologies": parts}}


@case(needs=(), seconds=240)  # Python needs half a minute to encode the requests
def very_many_names():
    """The time for these requests must grow linearly. Quadratic time would be minutes, for all clients of the
    thread."""
    with Nodes(BOTH) as nodes:
        nodes.create(nodes[1], "there", 1, 1)
        for name, version, fields in very_many(150000):
            with wire.Connection(nodes[1].bootstrap, seconds=60) as connection:
                connection.send(name, version, **fields)
                try:
                    connection.receive_raw()
                except wire.Closed:
                    equal(name, "StreamsGroupHeartbeat", "whose answer may be too long")


if __name__ == "__main__":
    main()
