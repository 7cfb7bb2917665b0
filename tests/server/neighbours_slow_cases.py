"""A partition that waits for its disk holds up neither its network loop nor the flushes of other partitions."""

import contextlib
import os
import re
import shutil
import subprocess
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

from lib import wire
from lib.broker import Broker, free_port
from lib.case import Skip, case, check, equal, main, wait_for
from lib.disks import STORAGE_ERROR, TIMEOUT, await_produce, create, error_of, produce, produce_fields, values
from lib.records import batch
from stress_cases import ALLOWED

MB = 1 << 20
LARGE = bytes(600_000)  # two of them do not fit into 1 MiB

# A call on a segment waits while $STALLS has the file <call>-<partition>, and says so in that file.
SLOW_DISK = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((typeof(name) *)dlsym(RTLD_NEXT, #name))

static int stall(const char *call, int fd) {
    char name[64], path[4096] = "", flag[4096];
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    if (readlink(name, path, sizeof path - 1) < 0 || !strstr(path, ".log")) return 0;
    snprintf(flag, sizeof flag, "%s/%s-%s", getenv("STALLS"), call, basename(dirname(path)));
    FILE *f = fopen(flag, "r+");
    if (!f) return 0;

    fputs("waits", f);
    fclose(f);
    while (!access(flag, F_OK)) usleep(10000);
    return 1;
}

int open64(const char *path, int how, ...) {
    va_list more;
    va_start(more, how);
    int fd = REAL(open64)(path, how, va_arg(more, int));
    va_end(more);
    if (fd >= 0 && how & O_CREAT) stall("create", fd);
    return fd;
}

int fdatasync(int fd) {
    stall("sync", fd);
    return REAL(fdatasync)(fd);
}

static void note(const char *name, long long number) {
    char path[4096];
    snprintf(path, sizeof path, "%s/%s", getenv("STALLS"), name);
    int fd = REAL(open64)(path, O_WRONLY | O_APPEND);
    if (fd < 0) return;
    dprintf(fd, "%lld\\n", number);
    close(fd);
}

FILE *fopen64(const char *path, const char *how) {
    char own[4096];
    snprintf(own, sizeof own, "%s/vmstat", getenv("STALLS"));
    if (strcmp(path, "/proc/vmstat")) return REAL(fopen64)(path, how);
    FILE *f = REAL(fopen64)(own, how);
    note("looks", 1);
    return f;
}

int sync_file_range(int fd, off64_t at, off64_t n, unsigned how) {
    if (how == SYNC_FILE_RANGE_WRITE) note("written-back", at);
    if (how != SYNC_FILE_RANGE_WAIT_AFTER || !stall("fail", fd)) return REAL(sync_file_range)(fd, at, n, how);
    errno = EINVAL;
    return -1;
}

ssize_t pwritev64(int fd, const struct iovec *parts, int n, off64_t at) {
    char thread[16] = "";
    prctl(PR_GET_NAME, thread);
    if (parts->iov_len > 100000) note("written-by-loop", !strncmp(thread, "net-", 4));
    stall("write", fd);
    return REAL(pwritev64)(fd, parts, n, at);
}
"""


@contextlib.contextmanager
def node(**settings: str) -> Iterator[tuple[Broker, wire.Connection]]:
    """It has one network loop."""
    if not shutil.which("cc"):
        raise Skip("cc is not installed")
    broker = Broker("ottla", extra={"num.network.threads": 1, "broker.session.timeout.ms": 600000, **settings})
    library = f"{broker.folder}/slow.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-xc", "-", "-ldl"], input=SLOW_DISK, text=True, check=True)
    with mock.patch.dict(os.environ, {"LD_PRELOAD": library, "STALLS": broker.folder}):
        broker.start()
    with broker, wire.Connection(broker.bootstrap, seconds=TIMEOUT) as c:
        yield broker, c


@contextlib.contextmanager
def stalled(broker: Broker, call: str, topic: str) -> Iterator[Path]:
    flag = Path(broker.folder, f"{call}-{topic}-0")
    flag.touch()
    try:
        yield flag
    finally:
        flag.unlink()


@case(seconds=200, needs=())
def first_writes_and_rolls() -> None:
    port = free_port()
    with node(**{"ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}) as (broker, neighbour):
        create(neighbour, "slow", segment_bytes=MB)
        create(neighbour, "quiet")
        await_produce(neighbour, "quiet")

        for what in "the first write", "a roll":
            with wire.Connection(broker.bootstrap, seconds=TIMEOUT) as writer, wire.Connection(broker.bootstrap, seconds=TIMEOUT) as second:
                with stalled(broker, "create", "slow") as flag:
                    writer.send("Produce", 9, **produce_fields("slow", batch([LARGE])))
                    wait_for(flag.read_text, f"{what} to wait for the disk", TIMEOUT)
                    second.send("Produce", 9, **produce_fields("slow", batch([b"waits for the lock"])))

                    equal(produce(neighbour, "quiet", what.encode()), 0, f"the neighbour's write during {what}")
                    equal(values(neighbour, "quiet")[-1], what.encode(), f"the neighbour's read during {what}")
                equal([error_of(writer.receive()), error_of(second.receive())], [0, 0], f"the answers after {what}")
        check(values(neighbour, "slow") == [LARGE, b"waits for the lock"] * 2, "the records that have waited differ")

        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=TIMEOUT) as answer:
            (stall,) = re.findall(r"^ottla_network_longest_stall_seconds\S* (\S+)$", answer.read().decode(), re.M)
        check(float(stall) > 0, f"the longest stall is {stall}")


@case(seconds=200, needs=())
def a_deletion_overtakes_a_first_write() -> None:
    """The write waits for the name of its directory, which a deleted topic still has, until its own topic is deleted too."""
    with node() as (broker, c), contextlib.ExitStack() as stack:
        old, new = (stack.enter_context(wire.Connection(broker.bootstrap, seconds=TIMEOUT)) for _ in range(2))

        def delete() -> None:
            equal(c.call("DeleteTopics", 3, topicNames=["t"], timeoutMs=60000)["responses"][0]["errorCode"], 0, "the deletion")

        create(c, "t")
        with stalled(broker, "create", "t") as flag:
            old.send("Produce", 9, **produce_fields("t", batch([b"keeps the name taken"])))
            wait_for(flag.read_text, "the old topic's write to wait for the disk", TIMEOUT)
            delete()
            create(new, "t")

            new.send("Produce", 9, **produce_fields("t", batch([b"overtaken"])))
            create(c, "later")  # the only loop has read the write by now
            delete()
            error = error_of(new.receive())
        check(error in ALLOWED - {0, STORAGE_ERROR}, f"the overtaken write has got the error {error}")


@case(seconds=200, needs=())
def one_log_takes_one_flush_job() -> None:
    """Each write makes the slow log due again."""
    with node() as (broker, c), stalled(broker, "sync", "slow") as slow:
        create(c, "slow", flush_ms=0)
        await_produce(c, "slow")
        wait_for(slow.read_text, "the slow flush", TIMEOUT)

        for topic in (f"other-{i}" for i in range(8)):
            equal(produce(c, "slow"), 0, "a write during the slow flush")
            create(c, topic, flush_ms=0)
            with stalled(broker, "sync", topic) as other:
                await_produce(c, topic)
                wait_for(other.read_text, f"the flush of {topic}", TIMEOUT)


@case(seconds=200, needs=())
def an_error_of_the_write_back_fails_the_directory() -> None:
    """Linux reports it only once, and its code may be one that also means "not supported"."""
    with node() as (broker, c):
        create(c, "t", segment_bytes=10 * MB)
        with stalled(broker, "fail", "t") as flag:
            for _ in range(20):
                await_produce(c, "t", LARGE)
            wait_for(flag.read_text, "the write-back of the rolled segment", TIMEOUT)
        wait_for(lambda: broker.process.poll() is not None, "the node to stop without its only directory", TIMEOUT)


@case(seconds=200, needs=())
def only_many_dirty_pages_start_the_write_back() -> None:
    with node() as (broker, c):
        vmstat, looks, written_back = (Path(broker.folder, name) for name in ("vmstat", "looks", "written-back"))
        looks.touch()
        written_back.touch()
        create(c, "t")

        def write_piece() -> None:
            before = looks.read_text()
            for _ in range(16 * MB // len(LARGE) + 1):
                await_produce(c, "t", LARGE)
            wait_for(lambda: looks.read_text() != before, "the node to look at the dirty pages", TIMEOUT)

        vmstat.write_text("nr_dirty 500\nnr_dirty_threshold 2000\nnr_dirty_background_threshold 1000\n")
        for _ in range(3):
            write_piece()
        equal(written_back.read_text(), "", "what was written back during a burst")

        vmstat.write_text("nr_dirty 501\nnr_dirty_threshold 2000\nnr_dirty_background_threshold 1000\n")
        write_piece()
        oldest_first = [str(16 * MB * piece) for piece in range(4)]
        wait_for(lambda: written_back.read_text().split() == oldest_first, "the write-back of all pieces", TIMEOUT)


@case(seconds=200, needs=())
def only_long_batches_go_to_a_worker() -> None:
    with node() as (broker, c):
        create(c, "t", max_message_bytes=8 * MB)
        await_produce(c, "t")
        by_loop = Path(broker.folder, "written-by-loop")
        by_loop.touch()

        def stays_on_the_loop(records: bytes) -> bool:
            equal(error_of(c.call("Produce", 9, **produce_fields("t", records))), 0, "a large write")
            return by_loop.read_text().split()[-1] == "1"

        # On a busy machine the directory may count as slow for a while.
        plain = batch([bytes(1000)] * 1000)
        long_ones = {
            "a large compressed batch": batch([os.urandom(200_000)], codec="gzip"),
            "a batch of many records": batch([b""] * 50_000),
            "an uncompressed batch of 4 MiB": batch([bytes(4 * MB)]),
        }
        for what, records in long_ones.items():
            wait_for(lambda: stays_on_the_loop(plain), "the loop to write an uncompressed batch of 1 MB", TIMEOUT)
            check(not stays_on_the_loop(records), f"{what} is written by the loop")


@case(seconds=200, needs=())
def a_write_that_hangs_holds_up_only_its_producers() -> None:
    """There are more of them than their directory has threads. The partition's consumers and the node's other clients continue."""
    with node() as (broker, c), contextlib.ExitStack() as stack:
        create(c, "slow")
        await_produce(c, "slow", b"before")
        writers = [stack.enter_context(wire.Connection(broker.bootstrap, seconds=TIMEOUT)) for _ in range(300)]

        with stalled(broker, "write", "slow") as flag:
            for writer in writers:
                for value in b"first", b"second":
                    writer.send("Produce", 9, **produce_fields("slow", batch([value])))
            wait_for(flag.read_text, "a write to wait for the disk", TIMEOUT)
            create(c, "other")
            equal(values(c, "slow"), [b"before"], "what a consumer reads meanwhile")

        for writer in writers:
            first, second = (writer.receive()["responses"][0]["partitionResponses"][0] for _ in range(2))
            equal([first["errorCode"], second["errorCode"]], [0, 0], "a producer's answers")
            check(first["baseOffset"] < second["baseOffset"], "a producer's batches have changed places")


@case(seconds=200, needs=())
def large_requests_are_answered_off_the_loop() -> None:
    """They are above the sizes from which a request is decoded, handled and encoded by jobs."""
    count = 20_000
    with node() as (_broker, c):
        create(c, "t")
        await_produce(c, "t")
        expected = [0] + [3] * (count - 1)  # UNKNOWN_TOPIC_OR_PARTITION

        names = ["t"] + [f"missing-topic-{i}" for i in range(1, count)]
        topics = c.call("Metadata", 9, topics=[{"name": name} for name in names], allowAutoTopicCreation=False)["topics"]
        check([t["errorCode"] for t in topics] == expected and len(topics[0]["partitions"]) == 1, "Metadata differs")

        asked = [{"name": "t", "partitions": [{"partitionIndex": i, "timestamp": -1} for i in range(count)]}]
        partitions = c.call("ListOffsets", 5, replicaId=-1, topics=asked)["topics"][0]["partitions"]
        check([p["errorCode"] for p in partitions] == expected and partitions[0]["offset"] == 1, "ListOffsets differs")

        resources = [{"resourceType": 2, "resourceName": name, "configurationKeys": None} for name in names]
        results = c.call("DescribeConfigs", 4, resources=resources)["results"]
        check([r["errorCode"] for r in results] == expected and results[0]["configs"], "DescribeConfigs differs")


if __name__ == "__main__":
    main()
