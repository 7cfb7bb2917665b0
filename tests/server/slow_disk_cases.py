"""Disks that hang or are slow delay only the requests that need them."""

import contextlib
import os
import shutil
import subprocess
import threading
import urllib.request
from unittest import mock

from lib import wire
from lib.broker import Broker, free_port
from lib.case import Skip, case, check, equal, main, wait_for
from lib.disks import Disk
from lib.records import batch

MB = 1 << 20
NEWER = 20  # batches
STUCK = 12  # clients at once: more than Apache Kafka has threads for requests


def two_disks(disk):
    """A broker whose second directory is on that disk."""
    broker = Broker("ottla")
    with open(broker.properties, "a", encoding="utf-8") as f:
        f.write(f"\nlog.dirs={broker.data},{disk.at}/data\nmetadata.log.dir={broker.data}\n")
    return broker


def append(bootstrap, partition, value=b"x" * 100):
    with wire.Connection(bootstrap, seconds=40) as c:
        data = [{"name": "t", "partitionData": [{"index": partition, "records": batch([value], now=1_700_000_000_000)}]}]
        answer = c.call("Produce", 9, acks=-1, timeoutMs=30000, topicData=data)
        return answer["responses"][0]["partitionResponses"][0]


def produce(bootstrap, partition, value=b"x" * 100):
    return append(bootstrap, partition, value)["errorCode"]


def is_led(bootstrap, partition):
    with wire.Connection(bootstrap) as c:
        asked = [{"name": "t", "partitions": [{"partitionIndex": partition, "timestamp": -1}]}]
        return not c.call("ListOffsets", 5, replicaId=-1, topics=asked)["topics"][0]["partitions"][0]["errorCode"]


def create(bootstrap, partitions, configs=()):
    with wire.Connection(bootstrap) as c:
        topics = [{"name": "t", "numPartitions": partitions, "replicationFactor": 1, "configs": list(configs)}]
        equal(c.call("CreateTopics", 7, topics=topics, timeoutMs=10000)["topics"][0]["errorCode"], 0, "creation")


def partitions_below(bootstrap, folder, topic="t"):
    with wire.Connection(bootstrap) as c:
        found = c.call("DescribeLogDirs", 1, topics=None)["results"]
    return {p["partitionIndex"] for d in found if d["logDir"].startswith(folder) for t in d["topics"] if t["name"] == topic for p in t["partitions"]}


@case(seconds=60, needs=())
def writes_that_hang():
    """Many clients write to partitions on a disk that hangs, others to another one, and brokers to the controller's port."""
    with Disk() as disk:
        broker = two_disks(disk)
        with broker.start(), disk.thawed_at_the_end():
            create(broker.bootstrap, 4)
            for i in range(4):
                equal(produce(broker.bootstrap, i), 0, "produce")
            hanging = partitions_below(broker.bootstrap, disk.at)
            equal(len(hanging), 2, "partitions on that disk")
            answers = []
            clients = [
                threading.Thread(target=lambda i=i: answers.append(produce(broker.bootstrap, sorted(hanging)[i % 2])), daemon=True)
                for i in range(STUCK)
            ]
            disk.freeze(True)
            for t in clients:
                t.start()
            for i in range(50):
                equal(produce(broker.bootstrap, min({0, 1, 2, 3} - hanging)), 0, f"produce {i} to the other disk")
            with wire.Connection(f"127.0.0.1:{broker.controller_port}") as c:
                equal(c.call("DescribeCluster", 1, endpointType=2)["errorCode"], 0, "the controller's port")
            equal(answers, [], "answers for the disk that hangs")
            disk.freeze(False)
            for t in clients:
                t.join()
            equal(answers, [0] * STUCK, "answers when it goes on")


def delete(bootstrap):
    with wire.Connection(bootstrap) as c:
        equal(c.call("DeleteTopics", 6, topics=[{"name": "t"}], timeoutMs=5000)["responses"][0]["errorCode"], 0, "deletion")


def try_to_produce(bootstrap, partition):
    with contextlib.suppress(OSError, wire.Closed):
        produce(bootstrap, partition)


@case(seconds=90, needs=())
def a_topic_is_deleted_while_its_disk_hangs():
    """The node goes on, and the next topic of that name has none of the records, also if the node is killed before the disk
    goes on."""
    with Disk() as disk:
        broker = two_disks(disk)
        with broker.start(), disk.thawed_at_the_end():
            for killed in (False, True):
                create(broker.bootstrap, 4)
                equal([append(broker.bootstrap, i)["baseOffset"] for i in range(4)], [0] * 4, "first offsets")
                stuck = threading.Thread(target=try_to_produce, args=(broker.bootstrap, min(partitions_below(broker.bootstrap, disk.at))))
                disk.freeze(True)
                stuck.start()
                wait_for(lambda: waits_for_a_disk(broker.process.pid), "a write that hangs")
                for _ in range(2):
                    delete(broker.bootstrap)
                    create(broker.bootstrap, 4)
                with wire.Connection(broker.bootstrap, seconds=5) as c:
                    topics = [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]
                    equal(c.call("DescribeQuorum", 1, topics=topics)["errorCode"], 0, "DescribeQuorum")
                if killed:
                    broker.process.kill()
                disk.freeze(False)
                stuck.join()
                if killed:
                    broker.process.wait()
                    broker.start()
                equal([append(broker.bootstrap, i)["baseOffset"] for i in range(4)], [0] * 4, "first offsets of the next topic")
                delete(broker.bootstrap)


def describe_while_frozen(bootstrap, disk):
    """A request is held up only if it comes after the write that hangs."""
    with contextlib.suppress(OSError, wire.Closed):
        while disk.frozen:
            partitions_below(bootstrap, "")


def workers(pid):
    """How many threads there are for what blocks."""
    found = 0
    for task in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{task}/comm", encoding="utf-8") as f:
            found += f.read() == "worker\n"
    return found


def committed(broker, partition):
    """The high watermark in the file of the first directory."""
    try:
        with open(os.path.join(broker.data, "replication-offset-checkpoint"), encoding="ascii") as f:
            return next((int(line.split()[2]) for line in f if line.startswith(f"t {partition} ")), 0)
    except FileNotFoundError:
        return 0


@case(seconds=60, needs=())
def work_on_other_disks():
    """Flushes and checkpoints of one disk do not wait for another one, however many clients ask about that."""
    with Disk() as disk:
        broker = two_disks(disk)
        with open(broker.properties, "a", encoding="utf-8") as f:
            f.write("log.flush.interval.messages=1\nreplica.high.watermark.checkpoint.interval.ms=100\n")
        with broker.start(), disk.thawed_at_the_end():
            create(broker.bootstrap, 2)
            equal([produce(broker.bootstrap, i) for i in range(2)], [0, 0], "produce")
            (hanging,) = partitions_below(broker.bootstrap, disk.at)
            clients = [threading.Thread(target=try_to_produce, args=(broker.bootstrap, hanging))]
            clients += [threading.Thread(target=describe_while_frozen, args=(broker.bootstrap, disk)) for _ in range(STUCK)]
            disk.freeze(True)
            for t in clients:
                t.start()
            wait_for(lambda: workers(broker.process.pid) >= 8, "workers that wait for the disk")
            for i in range(5):
                equal(append(broker.bootstrap, 1 - hanging)["baseOffset"], i + 1, "offset on the other disk")
            wait_for(lambda: committed(broker, 1 - hanging) == 6, "the checkpoint")
            disk.freeze(False)
            for t in clients:
                t.join()


def coordinator_of(group):
    """The partition of __consumer_offsets: Java's hash of the name."""
    found = 0
    for letter in group:
        found = (31 * found + ord(letter)) & 0xFFFFFFFF
    return (found & 0x7FFFFFFF) % 50


def commit(bootstrap, group, offset):
    with wire.Connection(bootstrap, seconds=20) as c:
        topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": offset, "committedMetadata": ""}]}]
        answer = c.call("OffsetCommit", 7, groupId=group, generationIdOrMemberEpoch=-1, memberId="", groupInstanceId=None, topics=topics)
        return answer["topics"][0]["partitions"][0]["errorCode"]


def committed_by(bootstrap, group):
    with wire.Connection(bootstrap) as c:
        topics = [{"name": "t", "partitionIndexes": [0]}]
        return c.call("OffsetFetch", 5, groupId=group, topics=topics)["topics"][0]["partitions"][0]["committedOffset"]


@case(seconds=60, needs=())
def groups_on_another_disk():
    """Groups whose offsets are on a disk that hangs hold up no others."""
    with Disk() as disk:
        broker = two_disks(disk)
        with broker.start(), disk.thawed_at_the_end():
            create(broker.bootstrap, 1)
            groups = [f"group-{i}" for i in range(20)]
            with wire.Connection(broker.bootstrap) as c:
                c.call("FindCoordinator", 2, key=groups[0], keyType=0)  # makes the topic
            for group in groups:
                wait_for(lambda group=group: commit(broker.bootstrap, group, 1) == 0, "a first commit")
            below = partitions_below(broker.bootstrap, disk.at, "__consumer_offsets")
            slow = [group for group in groups if coordinator_of(group) in below]
            check(0 < len(slow) < len(groups), f"groups on that disk: {slow}")
            answers = []
            clients = [threading.Thread(target=lambda group=group: answers.append(commit(broker.bootstrap, group, 2))) for group in slow]
            disk.freeze(True)
            for t in clients:
                t.start()
            for offset in range(2, 5):
                for group in set(groups) - set(slow):
                    equal(commit(broker.bootstrap, group, offset), 0, "a commit on the other disk")
            equal(answers, [], "answers for the disk that hangs")
            disk.freeze(False)
            for t in clients:
                t.join()
            equal(answers, [0] * len(slow), "answers when it goes on")
            equal([committed_by(broker.bootstrap, group) for group in slow], [2] * len(slow), "offsets")


@case(seconds=90, needs=())
def members_leave_a_coordinator_whose_disk_hangs():
    """A client looks for the next coordinator only after an error, or when its connection closes."""
    with Disk() as disk:
        broker = Broker("ottla")
        with open(broker.properties, "a", encoding="utf-8") as settings:
            settings.write(f"\nlog.dirs={disk.at}/data\nmetadata.log.dir={broker.data}\nbroker.session.timeout.ms=4000\n")
        with broker.start(), disk.thawed_at_the_end():
            create(broker.bootstrap, 1)
            with wire.Connection(broker.bootstrap) as c:
                c.call("FindCoordinator", 2, key="billing", keyType=0)
            wait_for(lambda: commit(broker.bootstrap, "billing", 1) == 0, "a first commit")

            disk.freeze(True)
            with contextlib.suppress(wire.Closed, ConnectionResetError):
                check(commit(broker.bootstrap, "billing", 2), "a commit to a frozen disk has succeeded")
            equal(commit(broker.bootstrap, "billing", 3), 16, "the next commit (NOT_COORDINATOR)")

            disk.freeze(False)
            wait_for(lambda: commit(broker.bootstrap, "billing", 4) == 0, "a commit after the hang", 60)
            equal(committed_by(broker.bootstrap, "billing"), 4, "the offset")


def read_by_workers(pid):
    """How many bytes worker threads have read from files."""
    found = 0
    for task in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError):
            with open(f"/proc/{pid}/task/{task}/comm", encoding="utf-8") as f:
                name = f.read().strip()
            with open(f"/proc/{pid}/task/{task}/io", encoding="ascii") as f:
                found += (name == "worker") * next(int(line.split()[1]) for line in f if line.startswith("rchar"))
    return found


def forget(folder):
    """Removes these files from the page cache."""
    for name in os.listdir(folder):
        try:
            fd = os.open(os.path.join(folder, name), os.O_RDONLY)
        except FileNotFoundError:
            continue  # a temporary file of the node
        os.fsync(fd)
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        os.close(fd)


@case(seconds=60, needs=())
def old_records_from_the_disk():
    """Data that is not in the page cache is read by workers, not by network threads."""
    with Broker("ottla").start() as broker:
        create(broker.bootstrap, 1)
        for _ in range(20):
            equal(produce(broker.bootstrap, 0, os.urandom(900_000)), 0, "produce")
        for _ in range(NEWER):  # else the old ones were written a moment ago
            equal(produce(broker.bootstrap, 0), 0, "produce")
        forget(os.path.join(broker.data, "t-0"))
        before, got, offset = read_by_workers(broker.process.pid), 0, 0
        with wire.Connection(broker.bootstrap, seconds=30) as c:
            while offset < 19:
                partitions = [{"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 4 * MB}]
                answer = c.call("Fetch", 11, replicaId=-1, maxWaitMs=500, minBytes=1, maxBytes=4 * MB, isolationLevel=0,
                                sessionId=0, sessionEpoch=-1, topics=[{"topic": "t", "partitions": partitions}],
                                forgottenTopicsData=[], rackId="")  # fmt: skip
                records = answer["responses"][0]["partitions"][0]["records"]
                got += len(records)
                offset += len(records) // 900_000
        check(got > 15 * MB, f"{got} bytes were fetched")
        read = read_by_workers(broker.process.pid) - before
        check(read > got // 3, f"of {got} old bytes workers have read {read}")  # the system reads ahead by itself, too


@case(seconds=60, needs=())
def the_middle_of_an_answer_from_the_disk():
    """Both ends of the records are in the page cache, so the gap is only noticed while the answer is sent."""
    with Broker("ottla").start() as broker:
        create(broker.bootstrap, 1)
        for value in [os.urandom(900_000) for _ in range(16)] + [b"new"] * NEWER:
            equal(produce(broker.bootstrap, 0, value), 0, "produce")

        asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 20 * MB}]}]
        with wire.Connection(broker.bootstrap, seconds=30) as c, open(f"{broker.data}/t-0/{0:020}.log", "rb") as segment:
            def fetch():
                return c.call("Fetch", 11, replicaId=-1, maxBytes=20 * MB, topics=asked)["responses"][0]["partitions"][0]["records"]

            def workers_fill_the_gap():
                os.posix_fadvise(segment.fileno(), 2 * MB, 10 * MB, os.POSIX_FADV_DONTNEED)
                before = read_by_workers(broker.process.pid)
                check(fetch() == records, "the records differ from those in the page cache")
                return read_by_workers(broker.process.pid) - before >= MB // 2

            records = fetch()
            check(len(records) > 14_000_000 and segment.read(len(records)) == records, "the records differ from the file")
            os.fsync(segment.fileno())
            wait_for(workers_fill_the_gap, "a worker to read the gap")  # the system may keep the pages, or read them ahead


MARKER = ".kafka_cleanshutdown"


@case(seconds=90, needs=())
def a_stop_while_a_disk_hangs():
    """The directories on other disks are closed as after a clean stop, and nothing is lost on this one."""
    with Disk() as disk:
        broker = two_disks(disk)
        with broker.start(), disk.thawed_at_the_end():
            create(broker.bootstrap, 2)
            equal([produce(broker.bootstrap, i) for i in range(2)], [0, 0], "produce")
            (hanging,) = partitions_below(broker.bootstrap, disk.at)
            stuck = threading.Thread(target=try_to_produce, args=(broker.bootstrap, hanging))
            disk.freeze(True)
            stuck.start()
            wait_for(lambda: waits_for_a_disk(broker.process.pid), "a write that hangs")
            broker.process.terminate()
            wait_for(lambda: os.path.exists(os.path.join(broker.data, MARKER)), "the other directory to be closed", 40)
            disk.freeze(False)
            broker.process.wait()
            stuck.join()
            broker.start()
            wait_for(lambda: is_led(broker.bootstrap, hanging), "the log on the disk that hung to be recovered")
            equal(append(broker.bootstrap, 1 - hanging)["baseOffset"], 1, "offset on the other disk")
            check(append(broker.bootstrap, hanging)["baseOffset"] >= 1, "the record on the disk that hung is lost")


@case(seconds=60, needs=())
def metrics_while_a_disk_hangs():
    """/metrics leaves out what it cannot read and says so; the checks of health, which share its thread, are answered."""
    with Disk() as disk:
        broker, port = two_disks(disk), free_port()
        with open(broker.properties, "a", encoding="utf-8") as f:
            f.write(f"ottla.http.listeners=HTTP://127.0.0.1:{port}\n")

        def get(path):
            with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=20) as answer:
                return answer.read().decode()

        def is_complete():
            return "\nottla_metrics_missing 0\n" in get("/metrics")

        with broker.start(), disk.thawed_at_the_end():
            create(broker.bootstrap, 2)
            equal([produce(broker.bootstrap, i) for i in range(2)], [0, 0], "produce")
            (hanging,) = partitions_below(broker.bootstrap, disk.at)
            wait_for(is_complete, "all values")
            stuck = threading.Thread(target=try_to_produce, args=(broker.bootstrap, hanging))
            disk.freeze(True)
            stuck.start()
            wait_for(lambda: waits_for_a_disk(broker.process.pid), "a write that hangs")
            values = [f'\nkafka_topic_partition_current_offset{{topic="t",partition="{i}"}} 1\n' for i in range(2)]
            wait_for(lambda: all(map(get("/metrics").__contains__, values)), "the values of both disks")
            check("live" in get("/health/live"), "the check of health")
            disk.freeze(False)
            stuck.join()
            wait_for(is_complete, "all values again")


def waits_for_a_disk(pid):
    for task in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{task}/stat", encoding="utf-8") as f:
            if f.read().rpartition(") ")[2][0] == "D":
                return True
    return False


def move(bootstrap, partition, folder):
    with wire.Connection(bootstrap) as c:
        topics = [{"name": "t", "partitions": [partition]}]
        answer = c.call("AlterReplicaLogDirs", 2, dirs=[{"path": folder, "topics": topics}])
        return answer["results"][0]["partitions"][0]["errorCode"]


@case(seconds=60, needs=())
def moves_between_other_disks():
    """A partition moves to a disk that hangs; another one that moves elsewhere arrives."""
    with Disk() as disk:
        broker = two_disks(disk)
        third = os.path.join(broker.folder, "third")
        with open(broker.properties, "a", encoding="utf-8") as f:
            f.write(f"log.dirs={broker.data},{third},{disk.at}/data\n")
        with broker.start(), disk.thawed_at_the_end():
            create(broker.bootstrap, 6)
            equal([produce(broker.bootstrap, i) for i in range(6)], [0] * 6, "produce")
            stuck, moves = sorted(partitions_below(broker.bootstrap, broker.data))
            disk.freeze(True)
            equal(move(broker.bootstrap, stuck, f"{disk.at}/data"), 0, "the move to the disk that hangs")
            wait_for(lambda: waits_for_a_disk(broker.process.pid), "a write that hangs")
            equal(move(broker.bootstrap, moves, third), 0, "the move to the other one")
            wait_for(lambda: os.path.exists(f"{third}/t-{moves}"), "the partition in its new directory")
            disk.freeze(False)
            wait_for(lambda: os.path.exists(f"{disk.at}/data/t-{stuck}"), "the other one")


# While the file $SLOW/hangs is there, workers' reads of records below $SLOW hang. The page cache has what a lookup needs, but
# not what is to be sent, of which the server asks for single bytes.
SLOW_READS = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <unistd.h>

static int hangs(int fd) {
    char name[64], path[4096], flag[4096];
    const char *slow = getenv("SLOW");
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    ssize_t n = readlink(name, path, sizeof path - 1);
    if (n < 0) return 0;
    path[n] = 0;
    snprintf(flag, sizeof flag, "%s/hangs", slow);
    return !strncmp(path, slow, strlen(slow)) && strstr(path, ".log") && !access(flag, F_OK);
}

ssize_t pread64(int fd, void *to, size_t n, off_t at) {
    static ssize_t (*real)(int, void *, size_t, off_t);
    if (!real) real = (ssize_t(*)(int, void *, size_t, off_t))dlsym(RTLD_NEXT, "pread64");
    char thread[16] = "";
    prctl(PR_GET_NAME, thread);
    while (!strcmp(thread, "worker") && n > 16384 /* no lookup */ && hangs(fd)) usleep(10000);
    return real(fd, to, n, at);
}

ssize_t preadv64v2(int fd, const struct iovec *v, int count, off_t at, int flags) {
    static ssize_t (*real)(int, const struct iovec *, int, off_t, int);
    if (!real) real = (ssize_t(*)(int, const struct iovec *, int, off_t, int))dlsym(RTLD_NEXT, "preadv64v2");
    if (flags && v->iov_len == 1 && hangs(fd)) {
        errno = EAGAIN;
        return -1;
    }
    return real(fd, v, count, at, flags);
}
"""


def fetch(bootstrap, partitions):
    """The first records of each."""
    with wire.Connection(bootstrap, seconds=40) as c:
        topics = [{"topic": "t", "partitions": [{"partition": p, "fetchOffset": 0, "partitionMaxBytes": MB} for p in partitions]}]
        answer = c.call("Fetch", 11, replicaId=-1, maxWaitMs=500, minBytes=1, maxBytes=4 * MB, isolationLevel=0,
                        sessionId=0, sessionEpoch=-1, topics=topics, forgottenTopicsData=[], rackId="")  # fmt: skip
        return [len(p["records"]) for p in answer["responses"][0]["partitions"]]


def latest_offset(bootstrap):
    with wire.Connection(bootstrap) as c:
        asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]
        return c.call("ListOffsets", 5, replicaId=-1, topics=asked)["topics"][0]["partitions"][0]["offset"]


@case(seconds=90, needs=())
def readers_pass_a_roll_that_hangs():
    """A partition's first write hangs, and later its roll. Fetch and ListOffsets for that partition are answered meanwhile."""
    with Disk() as disk:
        broker = Broker("ottla")
        with open(broker.properties, "a", encoding="utf-8") as settings:
            settings.write(f"\nlog.dirs={disk.at}/data\nmetadata.log.dir={broker.data}\nbroker.session.timeout.ms=120000\n")
        with broker.start(), disk.thawed_at_the_end():
            create(broker.bootstrap, 1, [{"name": "segment.bytes", "value": str(MB)}])
            wait_for(lambda: is_led(broker.bootstrap, 0), "a leader")
            folder, value = f"{disk.at}/data/t-0", os.urandom(600_000)  # a segment has room for one

            for written, step in enumerate(("the first write", "the roll")):
                answers = []
                writer = threading.Thread(target=lambda to=answers: to.append(produce(broker.bootstrap, 0, value)), daemon=True)
                disk.freeze(True)
                writer.start()
                wait_for(lambda: waits_for_a_disk(broker.process.pid), f"{step} to hang")

                equal(latest_offset(broker.bootstrap), written, f"the latest offset during {step}")
                equal(fetch(broker.bootstrap, [0])[0] // len(value), written, f"records fetched during {step}")
                equal(answers, [], f"answers to the producer during {step}")

                disk.freeze(False)
                writer.join()
                equal(answers, [0], f"answers to the producer after {step}")
                equal(sum(name.endswith(".log") for name in os.listdir(folder)), written + 1, f"segments after {step}")
                forget(folder)  # so the next fetch needs a worker, which verifies the records


@case(seconds=60, needs=())
def reads_that_hang():
    """Many clients read old records from a disk that hangs, some of them also from another one. That one's are read."""
    if not shutil.which("cc"):
        raise Skip("cc is not installed")
    broker = Broker("ottla")
    slow, source, library = (os.path.join(broker.folder, name) for name in ("slow", "slow.c", "slow.so"))
    with open(source, "w", encoding="utf-8") as f:
        f.write(SLOW_READS)
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    with open(broker.properties, "a", encoding="utf-8") as f:
        f.write(f"\nlog.dirs={broker.data},{slow}\nmetadata.log.dir={broker.data}\n")
    with mock.patch.dict(os.environ, {"LD_PRELOAD": library, "SLOW": slow}):
        broker.start()
    with broker:
        create(broker.bootstrap, 2)
        for i in range(2):
            equal(produce(broker.bootstrap, i, os.urandom(900_000)), 0, "produce")
            for _ in range(NEWER):
                equal(produce(broker.bootstrap, i), 0, "produce")
        (hanging,) = partitions_below(broker.bootstrap, slow)
        flag = os.path.join(slow, "hangs")
        forget(os.path.join(broker.data, f"t-{1 - hanging}"))
        open(flag, "w", encoding="utf-8").close()
        answers = []
        wanted = ([hanging], [1 - hanging, hanging], [hanging, 1 - hanging])
        clients = [threading.Thread(target=lambda i=i: answers.append(fetch(broker.bootstrap, wanted[i % 3]))) for i in range(3 * STUCK)]
        try:
            for t in clients:
                t.start()
            wait_for(lambda: workers(broker.process.pid) >= 8, "workers that wait for the disk")
            for _ in range(5):
                forget(os.path.join(broker.data, f"t-{1 - hanging}"))
                check(fetch(broker.bootstrap, [1 - hanging])[0] > 900_000, "records from the other disk")
            equal(answers, [], "answers for the disk that hangs")
        finally:
            os.unlink(flag)
            for t in clients:
                t.join()
        check(all(sum(sizes) > 900_000 for sizes in answers), f"answers when it goes on: {answers}")


if __name__ == "__main__":
    main()
