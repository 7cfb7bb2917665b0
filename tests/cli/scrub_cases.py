"""How people learn of damage on a node's disk: ottla log scrub, health, why, the metrics and the alerts. And what ottla's own readers
make of records that are lost."""

import glob
import json
import os
import pathlib
import shutil
import signal
import subprocess
import urllib.request
from unittest import mock

from cli.canned import NODE, Canned
from lib import keys, wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import Skip, case, check, equal, main, run, wait_for
from lib.health import check_healthy, without_low_disk
from lib.nodes import Nodes
from lib.receiver import Receiver, alert, options
from lib.records import batch
from lib.rest import Consumer
from lib.web import Web

CLUSTER_AUTHORIZATION_FAILED = 31


def ottla(to, *words, status=0):
    return run([ottla_binary(), *words, "-b", to], status=status)


def complaint(to, *words):
    """What a command that must fail writes to stderr."""
    got = subprocess.run([ottla_binary(), *words, "-b", to], capture_output=True, text=True, timeout=30, check=False)
    equal(got.returncode, 1, f"the status of {words}, which said {got.stdout} {got.stderr}")
    return got.stderr


def has(text, *parts):
    for part in parts:
        check(part in text, f"{part!r} is not in: {text}")


def write_batches(to, count, size=10):
    """Batches of ten records in t. The record at offset 7 has the key k7, and a value that begins with <7>."""
    with wire.Connection(to) as c:
        for first in range(0, 10 * count, 10):
            records = batch([(b"k%d" % n, (b"<%d>" % n).ljust(size, b"."), ()) for n in range(first, first + 10)])
            data = [{"name": "t", "partitionData": [{"index": 0, "records": records}]}]
            equal(wire.errors_in(c.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)), {0}, "produce")


def flip_bit(data, text, partition="t-0"):
    """At the last place that has the text. Returns the path of that segment."""
    (path,) = [p for p in pathlib.Path(data, partition).glob("*.log") if text in p.read_bytes()]
    with open(path, "r+b") as segment:
        segment.seek(segment.read().rindex(text))
        segment.write(bytes([text[0] ^ 1]))
    return str(path)


def metrics(port):
    """Those of damage and scrubbing, by their names and labels."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=20) as answer:
        lines = [line.rsplit(" ", 1) for line in answer.read().decode().splitlines() if line.startswith("ottla_log_")]
    return {name: float(value) for name, value in lines}


def ranges(to, *words):
    nodes = json.loads(ottla(to, "log", "scrub", "--json", *words, status=None))
    return [(n["node"], r["state"], r.get("first_offset"), r.get("last_offset")) for n in nodes for r in n["ranges"]]


def give_up(to):
    """Has a single node find the damage, and waits until it has given up the records."""
    ottla(to, "log", "scrub", status=1)
    wait_for(lambda: {r[1] for r in ranges(to, "--status")} == {"lost"}, "the loss")


@case(needs=())
def a_loss_is_told_until_it_is_acknowledged():
    port = free_port()
    with Broker("ottla", extra={"ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}) as broker, Receiver() as receiver:
        to = broker.start().bootstrap
        ottla(to, "topic", "create", "t", "-c", f"segment.bytes={1 << 20}")
        write_batches(to, 12, size=10000)
        has(ottla(to, "log", "scrub", "--status"), "broker 1: no pass has ended yet")
        has(ottla(to, "log", "scrub"), " MiB read, no new damage found")

        check(flip_bit(broker.data, b"<25>") != max(glob.glob(f"{broker.data}/t-0/*.log")), "the damaged segment is the active one")
        has(ottla(to, "log", "scrub", status=1), "1 damaged range found", "t:0 on broker 1: offsets 20 to 29 are ")
        wait_for(lambda: ranges(to, "--status") == [(1, "lost", 20, 29)], "the loss")
        (file,) = glob.glob(f"{broker.data}/.ottla-lost-*")
        sample = 'ottla_log_lost_records{topic="t",partition="0",first_offset="20",last_offset="29"}'
        directory = f'{{logDirectory="{broker.data}"}}'
        equal(metrics(port)[f"ottla_log_damage_found_total{directory}"], 1, "ranges found")
        check(metrics(port)[f"ottla_log_scrubbed_bytes_total{directory}"] > 2_400_000, "two passes")

        # A pass that ends before the repair is not saved, so that the next process looks for the damage again.
        has(ottla(to, "log", "scrub", status=1), "no new damage found")
        ended = metrics(port)[f"ottla_log_last_scrub_timestamp_seconds{directory}"]
        broker.stop()
        broker.start()
        check(0 < ended == metrics(port)[f"ottla_log_last_scrub_timestamp_seconds{directory}"], "the last pass is forgotten")
        equal({k: v for k, v in metrics(port).items() if "_records{" in k}, {sample: 10}, "the ranges in the metrics")
        for words, status in ((["cluster", "health"], 1), (["doctor"], 1), (["why", "topic", "t"], 0)):
            has(ottla(to, *words, status=status), "offsets 20-29 of t:0 are lost on broker 1", file)
        has(ottla(to, "log", "scrub", "--status", status=1), "t:0 on broker 1: offsets 20 to 29 are lost", file)

        with Web(to, *options(alertmanagers=receiver.url)):
            labels = {"node": 1, "topic": "t", "partition": 0, "offsets": "20-29"}
            equal(receiver.fires("RecordsLost", **labels)["summary"], "offsets 20-29 of t:0 are lost on broker 1", "the alert")
            has(alert(to, "list", status=None), "offsets 20-29 of t:0 are lost")
            os.remove(file)
            receiver.clears("RecordsLost", **labels)
        check_healthy(ottla(to, "cluster", "health"))
        check(sample not in metrics(port), "the metric stays")
        has(ottla(to, "log", "scrub"), "no new damage found")


@case(needs=())
def a_loss_ends_with_its_records():
    with Broker("ottla") as broker:
        to = broker.start().bootstrap
        ottla(to, "topic", "create", "t")
        write_batches(to, 5)
        flip_bit(broker.data, b"<15>")
        flip_bit(broker.data, b"<35>")
        give_up(to)

        for start, left in ((19, [10, 30]), (20, [30])):
            with wire.Connection(to) as c:
                c.call("DeleteRecords", 2, topics=[{"name": "t", "partitions": [{"offset": start}]}], timeoutMs=10000)
            equal([r[2] for r in ranges(to, "--status")], left, f"losses in a log that starts at {start}")
        ottla(to, "topic", "delete", "t")
        ottla(to, "topic", "create", "t")
        equal(ranges(to, "--status"), [], "losses of a deleted topic")


# Reads fail that touch the third block of the file to which $BAD is a link, as they do at a bad sector.
BAD_SECTOR = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

ssize_t pread64(int fd, void *to, size_t n, off_t at) {
    ssize_t (*real)(int, void *, size_t, off_t) = dlsym(RTLD_NEXT, "pread64");
    struct stat bad, file;
    int touches = at < 3 * 4096 && at + n > 2 * 4096 && !stat(getenv("BAD"), &bad) && !fstat(fd, &file);
    if (!touches || bad.st_ino != file.st_ino) return real(fd, to, n, at);
    errno = EIO;
    return -1;
}
"""


@case(needs=())
def a_bad_sector_costs_only_its_batch():
    if not shutil.which("cc"):
        raise Skip("cc is not installed")
    with Broker("ottla") as broker:
        bad, library = os.path.join(broker.folder, "bad"), os.path.join(broker.folder, "bad.so")
        run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-", "-ldl"], stdin=BAD_SECTOR.encode())
        with mock.patch.dict(os.environ, {"LD_PRELOAD": library, "BAD": bad}):
            to = broker.start().bootstrap
        ottla(to, "topic", "create", "t")
        write_batches(to, 4, size=700)  # so that the block lies within the second batch
        os.link(*glob.glob(f"{broker.data}/t-0/*.log"), bad)
        give_up(to)

        equal(ranges(to, "--status"), [(1, "lost", 10, 19)], "the loss")
        equal([json.loads(line)["offset"] for line in ottla(to, "consume", "t", "-e", "--json").splitlines()], [*range(10), *range(20, 40)], "read")
        kept = pathlib.Path(*glob.glob(f"{broker.data}/.ottla-lost-*")).read_bytes()
        check(b"<10>" in kept and b"<19>" in kept and bytes(4096) in kept, "what could be read is not put aside")


@case(seconds=120, needs=())
def damage_waits_for_the_only_whole_copy():
    """Broker 1 leads, and is damaged. Broker 3 has the records, but is down. Broker 2 needs them."""
    port = free_port()
    http = tuple(f"HTTP://127.0.0.1:{p}" for p in (port, free_port(), free_port(), free_port()))
    with Nodes("broker", "broker", "broker", "controller", ottla_http_listeners=http) as nodes, Receiver() as receiver:
        to = nodes[1].bootstrap
        placed = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": [1, 2, 3]}]}
        nodes[1].ask("CreateTopics", 7, topics=[placed], timeoutMs=10000)
        nodes.in_sync(nodes[1], "t", 3)
        alert(to, "set", "RecordsDamaged", "for=0s")
        subjects = [line.split(":")[0] for line in ottla(to, "log", "scrub").splitlines()]
        equal(subjects, ["broker 1", "broker 2", "broker 3", "controller 4", "replicas"], "the lines")
        has(ottla(to, "log", "scrub", "--node", "4"), "controller 4: ", "no new damage found")
        has(complaint(to, "log", "scrub", "--node", "5"), "there is no node 5")

        nodes[2].signal(signal.SIGTERM)
        nodes[2].ended()
        nodes.in_sync(nodes[1], "t", 2)
        write_batches(to, 3)
        nodes[3].signal(signal.SIGTERM)
        nodes[3].ended()
        nodes.in_sync(nodes[1], "t", 1)
        flip_bit(nodes[1].data, b"<15>")
        has(ottla(to, "log", "scrub", "--no-wait", status=1), "broker 1: a pass has started", "broker 3: not scrubbed: no answer")
        wait_for(lambda: ranges(to, "--status", "--node", "1") == [(1, "damaged", 10, 19)], "the damage")
        nodes[2].start()
        nodes.complete()

        where = "offsets 10-19 of t:0 are damaged on broker 1"
        has(ottla(to, "cluster", "health", status=1), where, "ottla cluster unregister")
        for words in (["topic", "t"], ["node", "2"]):
            said = ottla(to, "why", *words)
            has(said, where, "(t:0): the leader's log is damaged")
            check("catching up" not in said, said)
        equal(metrics(port)['ottla_log_damaged_records{topic="t",partition="0",first_offset="10",last_offset="19"}'], 10, "the metric")
        has(complaint(to, "find", "t", "--key", "k15"), "the batch at offset 10 is damaged")

        with Web(to, *options(alertmanagers=receiver.url)):
            receiver.fires("RecordsDamaged", node=1, offsets="10-19")
            nodes[3].start()
            receiver.clears("RecordsDamaged", node=1, offsets="10-19")
        nodes.in_sync(nodes[1], "t", 3)
        equal(ranges(to, "--status"), [], "after the repair")
        check(metrics(port)[f'ottla_log_repaired_bytes_total{{logDirectory="{nodes[1].data}"}}'] > 0, "no bytes were repaired")


@case(seconds=120, needs=())
def an_incomplete_replica_is_not_taken_for_a_failed_disk():
    with Nodes("broker", "broker", "controller") as nodes:
        to = nodes[1].bootstrap
        placed = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": [1, 2]}]}
        nodes[1].ask("CreateTopics", 7, topics=[placed], timeoutMs=10000)
        nodes.in_sync(nodes[1], "t", 2)
        write_batches(to, 3)
        nodes[2].signal(signal.SIGTERM)
        nodes[2].ended()
        nodes.in_sync(nodes[1], "t", 1)
        nodes[1].kill()
        flip_bit(nodes[1].data, b"<25>")
        nodes[1].start()
        nodes.complete()
        wait_for(lambda: ranges(to, "--status", "--node", "1") == [(1, "incomplete", 20, 29)], "the damage")
        wait_for(lambda: nodes[1].partitions("t")[0]["leaderId"] < 0, "broker 1 to step aside")

        where = "offsets 20-29 of t:0 are damaged on broker 1: that replica is not served"
        health, why = ottla(to, "cluster", "health", status=1), ottla(to, "why", "topic", "t")
        has(health, where, "without a leader: it waits until damaged records are repaired or given up: t:0")
        check("disk" not in without_low_disk(health), health)
        has(why, where, "broker 1 is out of the ISR of 1 partition (t:0): its log is damaged")


@case(needs=())
def looking_needs_describe_and_starting_needs_alter():
    extra = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}
    with Broker("ottla", extra=extra) as broker, wire.Connection(broker.start().bootstrap) as c:
        to = broker.bootstrap

        def may(start):
            return c.call("ScrubLogs", 0, start=start)["errorCode"] != CLUSTER_AUTHORIZATION_FAILED

        def allow(operation):
            return {"resourceType": 4, "resourceName": "kafka-cluster", "resourcePatternType": 3, "principal": "User:ANONYMOUS",
                    "host": "*", "operation": operation, "permissionType": 3}

        cluster_action, describe = 9, 8
        equal(wire.errors_in(c.call("CreateAcls", 3, creations=[allow(describe), allow(cluster_action)])), {0}, "the ACLs")
        wait_for(lambda: not may(True), "the ACLs")
        check(may(False), "Describe is not enough to look")
        has(ottla(to, "log", "scrub", status=1), "broker 1: not scrubbed: you need Alter on the cluster")
        has(ottla(to, "log", "scrub", "--status"), "broker 1: ")


@case(needs=())
def apache_kafka_is_not_passed_over_in_silence():
    def cluster(_):
        return {"brokers": [{"brokerId": NODE, "host": "127.0.0.1", "port": broker.server_address[1]}]}

    with Canned([], DescribeCluster=cluster) as broker:
        has(ottla(broker.bootstrap, "log", "scrub", status=1), "not scrubbed: it does not support scrubbing: it runs Apache Kafka")


# ---- readers at a hole ----


@case(needs=())
def consumers_pass_a_hole_and_find_names_it():
    with Broker("ottla") as broker:
        to = broker.start().bootstrap
        ottla(to, "topic", "create", "t")
        write_batches(to, 4, size=20000)  # so that what is left is worth an index
        flip_bit(broker.data, b"<15>")
        flip_bit(broker.data, b"<35>")
        give_up(to)

        left = [*range(10), *range(20, 30)]
        equal([json.loads(line)["offset"] for line in ottla(to, "consume", "t", "-e", "--json").splitlines()], left, "consumed")
        run([ottla_binary(), "log", "verify", f"{broker.data}/t-0"])
        with Web(to) as web:
            equal([r["offset"] for r in Consumer(web, "g", "binary").assign("t", 0).read(20)], left, "by REST")

        keys.fill(to, range(1200), prefix=b"other")
        for _ in ("scanned", "by the index"):
            has(complaint(to, "find", "t", "--key", "k15"), "is damaged; unreadable records were skipped")
            wait_for(lambda: not keys.unindexed(to), "the index")


if __name__ == "__main__":
    main()
