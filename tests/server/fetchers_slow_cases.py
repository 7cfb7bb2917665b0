"""A follower copies on several threads: a write that stalls holds up only its own connection."""

import contextlib
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

from lib.case import Skip, case, check, equal, main, wait_for
from lib.disks import TIMEOUT, await_produce, create, error_of, produce_fields
from lib.nodes import BOTH, Nodes
from lib.records import batch
from server.full_disk_cases import connect, state
from server.watch_slow_cases import open_files

# Node 1 follows, and stays in every ISR. So each acknowledgement shows that it has written the record.
SETTINGS = {"replica.lag.time.max.ms": 3600000, "broker.session.timeout.ms": 600000, "auto.leader.rebalance.enable": "false"}

# A write to a segment waits while $STALLS has a file with its partition's name, and puts its thread's name there.
# No thread starts while it has the file no-threads.
STALLED_WRITES = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <libgen.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <unistd.h>

static void stall(int fd) {
    char name[64], path[4096] = "", flag[4096], thread[16];
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    if (readlink(name, path, sizeof path - 1) < 0 || !strstr(path, ".log")) return;
    snprintf(flag, sizeof flag, "%s/%s", getenv("STALLS"), basename(dirname(path)));
    FILE *f = fopen(flag, "r+");
    if (!f) return;

    prctl(PR_GET_NAME, thread);
    fputs(thread, f);
    fclose(f);
    while (!access(flag, F_OK)) usleep(10000);
}

ssize_t pwritev64(int fd, const struct iovec *v, int count, off_t at) {
    stall(fd);
    return ((ssize_t(*)(int, const struct iovec *, int, off_t))dlsym(RTLD_NEXT, "pwritev64"))(fd, v, count, at);
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*run)(void *), void *arg) {
    char flag[4096];
    snprintf(flag, sizeof flag, "%s/no-threads", getenv("STALLS"));
    if (!access(flag, F_OK)) return EAGAIN;
    return ((typeof(pthread_create) *)dlsym(RTLD_NEXT, "pthread_create"))(thread, attr, run, arg);
}
"""


@contextlib.contextmanager
def cluster(leaders: dict[str, int], **settings: Any) -> Iterator[Nodes]:
    """leaders: of each topic, 2 or 3."""
    if not shutil.which("cc"):
        raise Skip("cc is not installed")
    with Nodes(BOTH, BOTH, BOTH, later=1, **SETTINGS, **settings) as nodes:
        library = f"{nodes.folder}/stall.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-xc", "-", "-ldl"], input=STALLED_WRITES, text=True, check=True)
        with mock.patch.dict(os.environ, {"LD_PRELOAD": library, "STALLS": nodes.folder}):
            nodes[1].start()
        nodes.complete()

        for topic, leader in leaders.items():
            with connect(nodes[leader]) as c:
                create(c, topic, [[leader, 5 - leader, 1]])
            replicate(nodes, topic)
        yield nodes


def replicate(nodes: Nodes, topic: str) -> None:
    with connect(nodes[nodes.in_sync(nodes[3], topic, 3)[0]["leaderId"]]) as c:
        await_produce(c, topic)
    equal(state(nodes, topic)[1], {1, 2, 3}, f"the ISR of {topic}")


@contextlib.contextmanager
def stalled(nodes: Nodes, topic: str, leader: int) -> Iterator[str]:
    """Node 1 is in the middle of a write to the topic. Yields the name of that thread."""
    flag = Path(nodes.folder, f"{topic}-0")
    flag.touch()
    with connect(nodes[leader]) as c:
        equal(error_of(c.call("Produce", 9, **produce_fields(topic, batch([b"stalls"]), acks=1))), 0, "the leader's write")
    yield wait_for(flag.read_text, f"node 1 to write to {topic}", TIMEOUT)
    flag.unlink()


def set_fetchers(nodes: Nodes, count: int) -> None:
    configs = [{"name": "num.replica.fetchers", "configOperation": 0, "value": str(count)}]
    answer = nodes[1].ask("IncrementalAlterConfigs", 1, resources=[{"resourceType": 4, "resourceName": "1", "configs": configs}])
    equal(answer["responses"][0]["errorCode"], 0, "the change of num.replica.fetchers")

    # A node applies the metadata in order.
    with connect(nodes[1]) as c:
        create(c, f"after-{count}")
        await_produce(c, f"after-{count}")


def check_copies(nodes: Nodes, topics: str) -> None:
    for topic in topics:
        replicate(nodes, topic)
        equal(len({Path(n.data, f"{topic}-0", f"{0:020}.log").read_bytes() for n in nodes.all}), 1, f"different logs of {topic}")
    nodes[1].signal(signal.SIGTERM)
    equal(nodes[1].ended(), 0, "the exit status")


@case(seconds=200, needs=())
def a_stalled_write_delays_no_other_leader() -> None:
    with cluster({"a": 2, "b": 3, "c": 2}) as nodes:
        with stalled(nodes, "a", 2):
            replicate(nodes, "b")

            # A partition with a new leader does not wait for the thread that it leaves.
            topics = [{"name": "c", "partitions": [{"partitionIndex": 0, "replicas": [3, 2, 1]}]}]
            nodes[3].ask("AlterPartitionReassignments", 0, topics=topics, timeoutMs=30000)
            nodes[3].ask("ElectLeaders", 2, electionType=0, topicPartitions=[{"topic": "c", "partitions": [0]}], timeoutMs=30000)
            wait_for(lambda: nodes[3].leads("c", [0]) and nodes[3].partitions("c")[0]["leaderId"] == 3, "node 3 to lead", TIMEOUT)
            replicate(nodes, "c")
        check_copies(nodes, "abc")


@case(seconds=200, needs=())
def the_setting_counts_for_each_leader() -> None:
    leaders = {"a": 2, "b": 2, "c": 3, "d": 3}
    with cluster(leaders) as nodes:
        set_fetchers(nodes, 2)
        for topic in leaders:
            replicate(nodes, topic)

        with contextlib.ExitStack() as stalls:
            threads = {stalls.enter_context(stalled(nodes, topic, leader)) for topic, leader in leaders.items()}
            equal(len(threads), 4, "threads that write at the same time")
            set_fetchers(nodes, 1)
        check_copies(nodes, "abcd")


@case(seconds=200, needs=())
def fetchers_share_a_thread_at_the_limit_of_threads() -> None:
    with cluster({"a": 2}, num_replica_fetchers=2) as nodes:
        flag = Path(nodes.folder, "no-threads")
        flag.touch()
        for topic, leader in {"b": 3, "c": 2}.items():
            with connect(nodes[leader]) as c:
                create(c, topic, [[leader, 5 - leader, 1]])
            replicate(nodes, topic)

        flag.unlink()
        set_fetchers(nodes, 1)
        check_copies(nodes, "abc")


@case(seconds=200, needs=())
def a_fetcher_lets_go_of_a_replica_that_has_moved_away() -> None:
    """No later record of the metadata comes to its help."""
    with cluster({"a": 2}, metadata_max_idle_interval_ms=0, log_segment_delete_delay_ms=0) as nodes:
        check(open_files(nodes[1], "a"), "no file is open")
        topics = [{"name": "a", "partitions": [{"partitionIndex": 0, "replicas": [2, 3]}]}]
        nodes[3].ask("AlterPartitionReassignments", 0, topics=topics, timeoutMs=30000)
        wait_for(lambda: not open_files(nodes[1], "a"), "the files to be closed")


if __name__ == "__main__":
    main()
