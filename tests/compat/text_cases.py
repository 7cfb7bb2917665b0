"""Strings that are not UTF-8, and patterns in the syntax of RE2/J."""

import itertools

from consumer_groups_cases import beat, enter, prepare, settled
from exchange import exchange
from lib import wire
from lib.case import main, wait_for

# One byte of each kind that Java's decoder tells apart.
EDGES = bytes.fromhex("41 80 8f 90 9f a0 bf c0 c2 e0 e1 ed f0 f1 f4 f5 ff")
GROWS = b"\xff" * 11000  # to 33,000 bytes


def latin(peer, text):
    return peer.name(text).encode("latin-1")


@exchange()
def malformed_sequences(peer):
    """A topic's name comes back in the error."""
    short = [bytes(s) for n in (1, 2, 3) for s in itertools.product(EDGES, repeat=n)]
    long = [bytes((first, *s)) for first in b"\xf0\xf1\xf4" for s in itertools.product(b"\x41\x80\x90\xbf\xc2", repeat=3)]
    padded = [b"a" * before + b"\xe9" + b"a" * after for before in range(18) for after in range(18)]
    names = [b"%d %s" % (n, s) for n, s in enumerate(short + long)] + padded
    answer = peer.call("Metadata", 9, topics=[{"name": name} for name in names], allowAutoTopicCreation=False)
    yield "names", [topic["name"] for topic in answer["topics"]]


@exchange(seconds=90)
def latin_1(peer):
    topic = settled(peer, peer.create(peer.name("t")))
    group = latin(peer, "grüne")
    prepare(peer, group)
    peer.connection = peer.connect(client_id="café".encode("latin-1"))

    protocols = [{"name": b"r\xe4nge", "metadata": b"\xe4"}]
    member = {"groupId": group, "groupInstanceId": b"n\xf8de"}
    joined = peer.call("JoinGroup", 9, **member, sessionTimeoutMs=30000, rebalanceTimeoutMs=30000, protocolType=b"t\xffpe",
                       protocols=protocols, reason=b"d\xe9but")  # fmt: skip
    yield "joins", joined
    yield "its id", joined["memberId"][:-36]
    member["memberId"] = joined["memberId"]
    yield "syncs", peer.call("SyncGroup", 4, **member, generationId=1)
    offsets = [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": 5, "committedMetadata": b"\xe0 bient\xf4t"}]}]
    yield "commits", peer.call("OffsetCommit", 8, **member, generationIdOrMemberEpoch=1, topics=offsets)
    yield "listed", peer.own(peer.call("ListGroups", 4)["groups"])
    yield "described", peer.call("DescribeGroups", 5, groups=[group])
    yield "offsets under another spelling", peer.call("OffsetFetch", 7, groupId=latin(peer, "gräne"), topics=None)

    modern = latin(peer, "modérne")
    prepare(peer, modern)
    yield "a consumer joins", enter(peer, modern, b"m\xe9", [topic], rackId=b"z\xfcrich", instanceId=b"\xed\xa0\x80")["errorCode"]
    described = peer.call("ConsumerGroupDescribe", 0, groupIds=[modern])["groups"][0]
    yield "a consumer", [described["groupId"], *(described["members"][0][f] for f in ("memberId", "instanceId", "rackId", "clientId"))]

    writer = latin(peer, "écrit")
    peer.must("FindCoordinator", 3, key=writer, keyType=1)
    wait_for(lambda: not peer.must("InitProducerId", 2, transactionalId=writer, transactionTimeoutMs=10000)["errorCode"], "a producer id")
    for pattern in (peer.name(".crit"), latin(peer, "ècrit|(a{40}){40}"), r"\C", "a++"):
        found = peer.call("ListTransactions", 2, transactionalIdPattern=pattern, durationFilter=-1)
        yield "transactional ids", [found["errorCode"], *(state["transactionalId"] for state in found["transactionStates"])]

    entity = [{"entityType": "client-id", "entityName": latin(peer, "café")}]
    yield "a quota", peer.call("AlterClientQuotas", 1, entries=[{"entity": entity, "ops": [{"key": "producer_byte_rate", "value": 1e9}]}])


@exchange()
def strings_that_grow(peer):
    """Where Kafka does not have to write them again, it does not mind their length."""
    topic = settled(peer, peer.create(peer.name("t")))
    group = prepare(peer, peer.name("g"))
    peer.connection = peer.connect(client_id=GROWS)
    offsets = [{"name": topic, "partitions": [{"partitionIndex": 0, "committedMetadata": GROWS}]}]
    yield "metadata", peer.call("OffsetCommit", 8, groupId=group, generationIdOrMemberEpoch=-1, topics=offsets)
    yield "rack", peer.call("Fetch", 12, rackId=GROWS, maxWaitMs=0, sessionEpoch=-1)
    yield "reason", peer.call("LeaveGroup", 5, groupId=group, members=[{"memberId": "m", "reason": GROWS}])
    yield "software", wire.errors_in(peer.call("ApiVersions", 3, clientSoftwareName=GROWS, clientSoftwareVersion="1"))


@exchange(seconds=90, texts=True)
def patterns(peer):
    topic = settled(peer, peer.create(peer.name("aa.bb.cc"), 3))
    taken = [r"(\pL{1,63}\.?){1,127}", "((a|b|c|[.]){0,40}){40}", r"(a{1000}){1000}|\é?\p{Unknown}?aa.*"]
    for n, pattern in enumerate(taken):
        group = prepare(peer, peer.name(f"g{n}"))
        joined = enter(peer, group, "m", subscribedTopicRegex=peer.name(f"({pattern})"))
        yield f"joins with {pattern}", joined["errorCode"]

        def assigned(group=group, epoch=joined["memberEpoch"]):
            return (beat(peer, group, "m", epoch, topicPartitions=[])["assignment"] or {}).get("topicPartitions")

        yield f"has {topic}", wait_for(assigned, "the topic that matches")

    for pattern in (r"\C", "a)", "{*", r"\p{Adlam}", "(?P<é>a)", "a{1000000000}"):
        yield f"refuses {pattern}", enter(peer, group, "other", subscribedTopicRegex=pattern)


if __name__ == "__main__":
    main()
