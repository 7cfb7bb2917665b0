"""ottla find."""

import json
import os
import signal
import subprocess

from lib import wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.keys import create, fill, find, locate, produce, unindexed, values
from lib.nodes import BOTH, Nodes

NOW = 1_700_000_000_000


def on_both(nodes, *replicas):
    """Creates the topic, with a list of replicas for each partition. Returns the first node's address."""
    placed = [{"partitionIndex": p, "brokerIds": ids} for p, ids in enumerate(replicas)]
    topic = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": placed}
    with wire.Connection(nodes[1].bootstrap, seconds=30) as c:
        equal(wire.errors_in(c.call("CreateTopics", 7, topics=[topic], timeoutMs=25000)), {0}, "create")
    wait_for(lambda: all(n.partitions("t") for n in nodes.all), "the topic")
    return nodes[1].bootstrap


@case(needs=())
def a_key_in_any_partition():
    """Clients with different partitioners have written it. The answers are the same with and without the index."""
    with Broker("ottla") as broker:
        to = broker.start().bootstrap
        create(to, partitions=3)
        for age, partition in enumerate((2, 0, 1, 0)):
            produce(to, [(b"4711", b"v%d" % age, ())], partition, now=NOW + age, codec="gzip")
            fill(to, range(1200), partition, prefix=b"p%d-" % age, now=NOW + age)
        for _ in ("scanned", "by the index"):
            equal(values(to, "--key", "4711"), ["v3"], "the newest")
            equal(values(to, "--key", "4711", "--history"), ["v3", "v2", "v1", "v0"], "the history")
            equal(values(to, "--key", "4711", "-n", "2"), ["v3", "v2"], "the last two")
            equal(values(to, "--key-base64", "NDcxMQ==", "-p", "2"), ["v0"], "in one partition")
            equal(values(to, "--key", "p1-1199"), ["1199"], "another key")
            wait_for(lambda: not any(unindexed(to, p) > 1 << 18 for p in range(3)), "the index")
        never = "ottla: t has no record with this key; the topic is not compacted, and retention has deleted nothing\n"
        equal(find(to, "--key", "471"), (1, "", never), "a part of a key")
        consumed = run([ottla_binary(), "consume", "t", "-p", "2", "-e", "-n", "1", "--json", "-b", to])
        equal(find(to, "--key", "4711", "-p", "2", "--json")[1], consumed, "JSON as that of ottla consume")


@case(needs=())
def by_value_header_or_condition():
    with Broker("ottla") as broker:
        to = broker.start().bootstrap
        create(to, partitions=2)
        for n in range(6):
            value = json.dumps({"n": n, "tags": ["odd" if n % 2 else "even"]}, separators=(",", ":")).encode()
            produce(to, [(b"k%d" % n, value, [("trace", b"t%d" % (n // 2))] if n else ())], n % 2, now=NOW + n)

        def numbers(*words):
            return sorted(json.loads(v)["n"] for v in values(to, *words))

        equal(numbers("--value", "odd"), [1, 3, 5], "by value")
        equal(numbers("--value", "k1"), [], "a key is no value")
        equal(numbers("--text", "t1"), [2, 3], "by text")
        equal(numbers("--header", "trace"), [1, 2, 3, 4, 5], "by a header's name")
        equal(numbers("--header", "trace=t1", "--value", "even"), [2], "by both")
        equal(numbers("--where", "value.n >= 2 and value.tags[0] = 'even' or header.trace is null"), [0, 2, 4], "by a condition")
        equal(numbers("--text", "k", "-n", "1"), [5], "the newest of all partitions")
        typo = "ottla: --where: expected a number, true, false, or a text in single quotes at character 10\n"
        equal(find(to, "--where", "value.n >> 2"), (2, "", typo), "a typo")
        equal([find(to, *words)[0] for words in ((), ("--key-base64", "*"), ("--key", "k1", "-p", "2"))], [2, 2, 1], "wrong usage")
        produce(to, [(b"\xff", "a\x1b[2J\x9b\u00e9\n".encode(), [("h", None)])], now=NOW)
        shown = "2023-11-14T22:13:20.000Z  partition 0  offset 3\n  key     \\xff\n  header  h=(null)\n  value   a\\x1b[2J\\xc2\\x9b\u00e9\\n\n"
        equal(find(to, "--key-base64", "/w==")[1], shown, "a record for a terminal")


@case(needs=())
def a_tombstone_is_not_compaction():
    with Broker("ottla", extra={"log.cleaner.backoff.ms": "50"}) as broker:
        to = broker.start().bootstrap
        create(to, "cleanup.policy=compact", "min.cleanable.dirty.ratio=1")
        produce(to, [(b"gone", b"old", ()), (b"kept", b"old", ()), (b"gone", None, ()), (b"kept", b"", ())])
        fill(to, range(1500))
        wait_for(lambda: not unindexed(to), "the index")
        equal(values(to, "--key", "gone", "--history"), [None, "old"], "before compaction")
        check("tombstone: the key was deleted" in find(to, "--key", "gone")[1], "a tombstone is not named")
        check("tombstone" not in find(to, "--key", "kept")[1], "an empty value is taken for a tombstone")
        run([ottla_binary(), "topic", "alter", "t", "-c", "min.cleanable.dirty.ratio=0", "-c", "delete.retention.ms=0", "-b", to])
        wait_for(lambda: not values(to, "--key", "gone") or fill(to, range(1100)), "the tombstone to be removed", 40)
        check("compaction removes a tombstone" in find(to, "--key", "gone")[2], "compaction is not named")
        status, out, err = find(to, "--key", "kept", "--history")
        equal((status, out.count("offset"), err), (0, 1, "ottla: compaction may have removed older records of this key\n"), "history")
        wait_for(lambda: locate(to, b"")["cleanOffset"] > 0 and unindexed(to) < 1 << 18, "the index of what is left")


@case(needs=())
def only_what_is_committed():
    """The index knows every key that was written, but a search shows what a consumer would get."""
    with Broker("ottla") as broker, wire.Connection(broker.start().bootstrap) as c:
        to = broker.bootstrap
        create(to)
        fill(to, range(300))
        wait_for(lambda: not unindexed(to), "the index")
        produce(to, [(b"4711", b"plain", ())])

        def begun():
            c.call("FindCoordinator", 2, key="x", keyType=1)
            who = c.call("InitProducerId", 4, transactionalId="x", transactionTimeoutMs=600000, producerId=-1, producerEpoch=-1)
            return not who["errorCode"] and {"producerId": who["producerId"], "producerEpoch": who["producerEpoch"]}

        for value, commits, seen in ((b"aborted", False, ["plain"]), (b"committed", True, ["committed", "plain"])):
            ids = wait_for(begun, "the coordinator")
            added = {"v3AndBelowTransactionalId": "x", "v3AndBelowProducerId": ids["producerId"],
                     "v3AndBelowProducerEpoch": ids["producerEpoch"], "v3AndBelowTopics": [{"name": "t", "partitions": [0]}]}  # fmt: skip
            wait_for(lambda fields=added: wire.errors_in(c.call("AddPartitionsToTxn", 3, **fields)) == {0}, "the partition to be added")
            produce(to, [(b"4711", value, ())], transaction="x", attributes=0x10, baseSequence=0, **ids)
            fill(to, range(1100))  # its marker is in another segment
            equal(values(to, "--key", "4711", "--history"), ["plain"], "while it is open")
            equal(c.call("EndTxn", 3, transactionalId="x", **ids, committed=commits)["errorCode"], 0, "end")
            produce(to, [(value, b"after", ())])
            wait_for(lambda key=value.decode(): values(to, "--key", key), "the transaction to end")
            equal(values(to, "--key", "4711", "--history"), seen, "after its end")


@case(needs=())
def nothing_above_the_high_watermark():
    with Nodes(BOTH, "broker", broker_session_timeout_ms=600000, replica_lag_time_max_ms=600000) as nodes:
        to = on_both(nodes, [1, 2])
        produce(to, [(b"4711", b"replicated", ())])
        nodes[2].freeze()
        produce(to, [(b"4711", b"alone", ())], acks=1)
        equal(locate(to, b"4711")["ranges"][-1]["toOffset"], 2, "what the index speaks of")
        equal(values(to, "--key", "4711", "--history"), ["replicated"], "what is found")
        nodes[2].signal(signal.SIGCONT)
        wait_for(lambda: values(to, "--key", "4711") == ["alone"], "the follower")


@case(needs=())
def damage_is_not_taken_for_absence():
    with Broker("ottla") as broker:
        to = broker.start().bootstrap
        create(to)
        fill(to, range(300))
        with open(os.path.join(broker.data, "t-0", f"{0:020}.log"), "r+b") as segment:
            segment.seek(500)
            segment.write(b"!")
        for _ in ("scanned", "by the index"):
            said = ("ottla: topic 't', partition 0: the batch at offset 0 is damaged; unreadable records were skipped "
                    "(ottla cluster health, ottla log verify)\n"
                    "ottla: t has no record that matches\n")
            equal(find(to, "--key", "k7"), (1, "", said), "a key in the damaged batch")
            wait_for(lambda: not unindexed(to), "the index")


@case(needs=())
def a_scan_can_be_stopped():
    with Broker("ottla") as broker:
        to = broker.start().bootstrap
        create(to)
        fill(to, range(2500))
        command = [ottla_binary(), "find", "t", "--value", "...", "--json", "-b", to]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as search:
            equal(json.loads(search.stdout.readline())["offset"], 2499, "the first record")
            search.send_signal(signal.SIGINT)  # while it waits for us to read on
            rest = [json.loads(line)["offset"] for line in search.stdout]
            equal((search.wait(), search.stderr.read()), (130, "ottla: stopped: 1000 records were read, and at most 1500 are left\n"), "its end")
        equal(rest, list(range(2498, 1499, -1)), "the records so far")
        screen, terminal = os.openpty()
        subprocess.run(command, stdout=subprocess.DEVNULL, stderr=terminal, timeout=50, check=True)
        os.close(terminal)
        check(b"left; Ctrl-C stops" in os.read(screen, 4096), "a terminal shows no progress")


@case(seconds=120, needs=())
def a_new_leader_makes_its_own_index():
    with Nodes(BOTH, "broker") as nodes:
        to = on_both(nodes, [2, 1], [1, 2])
        fill(nodes[2].bootstrap, range(600), 0, now=NOW)
        produce(to, [(b"k7", b"newer", ())], 1, now=NOW + 1)
        wait_for(lambda: not unindexed(nodes[2].bootstrap), "the index")
        equal(values(to, "--key", "k7", "--history"), ["newer", "7"], "from two leaders")
        nodes[2].kill()
        wait_for(lambda: values(to, "--key", "k7", "--history") == ["newer", "7"], "the same from one", 60)
        wait_for(lambda: not unindexed(to), "its index")


if __name__ == "__main__":
    main()
