"""Transactions that are open while a directory changes hands."""

from lib.case import check, equal, wait_for
from swap_data import group_state, led, ok, same, settled, topic_state
from transactions_cases import Producer


class Open:
    """Transactions of both versions, with records in two partitions and offsets of a group, that are open while
    the directory changes hands."""

    def __init__(self):
        self.producers, self.sequence, self.before = {}, 0, None

    def of(self, peer, version):
        """The producer continues with the other broker as if nothing had happened."""
        made = Producer(peer, f"open-v{version}", timeout=600000)
        wait_for(lambda: made.state()["errorCode"] not in (14, 15, 16), "the state to be loaded")
        if version in self.producers:
            made.pid, made.epoch = self.producers[version]
        else:
            made.init()
        return made

    def turn(self, number, peer):
        if number == 0:
            self.before = self.begin(peer)
            equal([s["transactionState"] for s in self.before["states"]], ["Ongoing", "Ongoing"], "states")
            equal(self.before["unstable"], {1: 88, 2: 88}, "offsets are pending")
        elif number == 1:
            after = self.go_on(peer, self.before, True)
            equal([s["transactionState"] for s in after["states"]], ["CompleteCommit"] * 2, "states")
            check(all(o["offsets"] for o in after["offsets"].values()), f"offsets are there: {after}")
            self.before = self.begin(peer)
        elif number == 2:
            self.before = self.go_on(peer, self.before, False)
            equal([s["transactionState"] for s in self.before["states"]], ["CompleteAbort"] * 2, "states")
        else:
            same(self.before, self.seen(peer), f"{peer.kind} opens it last")

    def begin(self, peer):
        topic = "open-transactions"
        if not self.producers:
            peer.create(topic, 2, retention_ms=-1)
        for version in (1, 2):
            p = self.of(peer, version)
            group = f"open-group-{version}"
            if version == 1:
                wait_for(lambda p=p: settled(p.add(topic, 0, 1)), "partitions in the transaction")
                wait_for(
                    lambda p=p, g=group: peer.must("AddOffsetsToTxn", 3, groupId=g, **p.me())["errorCode"] == 0,
                    "offsets in the transaction",
                )
            self.write(peer, p, version, 0)
            group_ready(peer, group)
            place = {"partitionIndex": 0, "committedOffset": 7 + self.sequence, "committedMetadata": "open"}
            ok(
                peer.must(
                    "TxnOffsetCommit",
                    3 if version == 1 else 5,
                    groupId=group,
                    topics=[{"name": topic, "partitions": [place]}],
                    **p.me(),
                ),
                "offsets",
            )
            self.producers[version] = p.pid, p.epoch
        return self.seen(peer)

    def write(self, peer, p, version, sequence):
        for partition in (0, 1):
            answer = wait_for(
                lambda i=partition: p.unless_retriable(
                    p.produce(
                        "open-transactions",
                        b"sequence %d of %d" % (sequence, version),
                        v=9 if version == 1 else 12,
                        sequence=self.first(version) + sequence,
                        partition=i,
                    )["responses"][0]["partitionResponses"][0]
                ),
                "the last transaction's markers",
            )
            ok(answer, f"{peer.kind}: produce of version {version}")

    def first(self, version):
        """Sequence numbers continue within an epoch."""
        return self.sequence if version == 1 else 0

    def go_on(self, peer, before, committed):
        """With the other broker, everything is unchanged. More is written in the transactions, and they
        end."""
        same(before, self.seen(peer), f"{peer.kind} opens open transactions")
        for version in (1, 2):
            p = self.of(peer, version)
            self.write(peer, p, version, 1)
            ended = wait_for(
                lambda p=p, v=version: p.unless_retriable(p.end(committed, v=4 if v == 1 else 5)), "the end"
            )
            equal(ended["errorCode"], 0, f"EndTxn {version}")
            p.settle()
            if version == 2:
                p.pid, p.epoch = ended["producerId"], ended["producerEpoch"]
            self.producers[version] = p.pid, p.epoch
        self.sequence += 2
        return self.seen(peer)

    def seen(self, peer):
        wait_for(lambda: led(peer, "open-transactions"), "leaders")
        states = [self.of(peer, v).state() for v in (1, 2)]
        for v in (1, 2):
            group_ready(peer, f"open-group-{v}")
        return {
            "topic": topic_state(peer, "open-transactions"),
            "states": [
                {k: s[k] for k in ("transactionState", "producerId", "producerEpoch", "topics")} for s in states
            ],
            "offsets": {v: group_state(peer, f"open-group-{v}") for v in (1, 2)},
            "unstable": {v: unstable(peer, f"open-group-{v}") for v in (1, 2)},
        }


def group_ready(peer, group):
    wait_for(
        lambda: peer.must("FindCoordinator", 1, key=group)["errorCode"] == 0
        and peer.must("OffsetFetch", 5, groupId=group, topics=[])["errorCode"] == 0,
        "the group's coordinator",
    )


def unstable(peer, group):
    asked = [{"name": "open-transactions", "partitionIndexes": [0]}]
    answer = peer.must("OffsetFetch", 7, groupId=group, topics=asked, requireStable=True)
    return answer["topics"][0]["partitions"][0]["errorCode"]
