"""What happens to a node's disk while its process is down: nothing that was acknowledged is lost with it."""

import contextlib
import glob
import os
import shutil
import subprocess

from lib.case import Skip, case, check, equal, main, wait_for
from lib.nodes import Nodes
from lib.records import batch, records_of

DISK_MIB = 64


def write(node, topic, partition, values):
    data = [{"name": topic, "partitionData": [{"index": partition, "records": batch(values)}]}]
    answer = node.ask("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)
    return answer and not answer["responses"][0]["partitionResponses"][0]["errorCode"]


def read(node, topic, partition, end):
    """The first bytes of the values of all records below the end, as a consumer gets them."""
    values, offset = [], 0
    while offset < end:
        part = {"partition": partition, "fetchOffset": offset, "partitionMaxBytes": 4 << 20}
        answer = node.ask("Fetch", 12, maxWaitMs=100, topics=[{"topic": topic, "partitions": [part]}])
        found = answer["responses"][0]["partitions"][0]
        equal(found["errorCode"], 0, f"the answer at offset {offset} of {topic}-{partition}")
        got = [value[:8] for _, _, value, _ in records_of(found["records"] or b"")]
        check(got, f"{topic}-{partition} ends at offset {offset} of {end}")
        values += got
        offset += len(got)
    return values


def files(node, partition):
    return sorted(glob.glob(os.path.join(node.data, f"t-{partition}", "*.log")))


@case(needs=())
def what_was_taken_away_comes_from_the_others():
    """Somebody removes a partition, a segment, or a part of one. The node's replica is used again only when
    it is complete."""
    with Nodes("controller", "broker", "broker", log_segment_bytes=1 << 20, min_insync_replicas=1) as nodes:
        equal(nodes.create(nodes[2], "t", 4, 2), 0, "the creation")
        nodes.in_sync(nodes[2], "t", 2)
        wanted = [b"%08d" % i for i in range(5)]
        for p in nodes[2].partitions("t"):
            for value in wanted:  # two in a segment
                record = [value + bytes(400_000)]
                wait_for(lambda p=p, r=record: write(nodes[p["leaderId"]], "t", p["partitionIndex"], r), "it to be written")
        hurt, whole = nodes[2], nodes[3]
        hurt.kill()
        shutil.rmtree(os.path.join(hurt.data, "t-0"))
        os.unlink(files(hurt, 1)[0])
        os.unlink(files(hurt, 2)[1])
        os.truncate(files(hurt, 3)[1], 500_000)
        hurt.start()
        nodes.complete()
        nodes.in_sync(whole, "t", 2)
        whole.kill()
        wait_for(lambda: all(p["leaderId"] == hurt.id for p in hurt.partitions("t")), "it to lead")
        for partition in range(4):
            equal(read(hurt, "t", partition, 5), wanted, f"what partition {partition} has")


@case(needs=())
def a_replica_in_sync_keeps_what_it_has():
    """The only replica has lost a segment, and has led all the same. When it follows, it is in sync and may be
    elected at any moment: it must not empty its log."""
    with Nodes("controller", "broker", "broker", log_segment_bytes=1 << 20) as nodes:
        equal(nodes.create(nodes[2], "t", 1, 1), 0, "the creation")
        hurt = nodes[nodes.in_sync(nodes[2], "t", 1)[0]["leaderId"]]
        other = nodes[5 - hurt.id]
        for _ in range(5):  # two in a segment
            wait_for(lambda: write(hurt, "t", 0, [bytes(400_000)]), "it to be written")
        hurt.kill()
        os.unlink(files(hurt, 0)[0])
        hurt.start()
        nodes.complete()
        wait_for(lambda: write(hurt, "t", 0, [b"led"]), "it to lead")
        asked = [{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": [other.id, hurt.id]}]}]
        equal(hurt.ask("AlterPartitionReassignments", 0, topics=asked)["errorCode"], 0, "a second replica")
        nodes.in_sync(hurt, "t", 2)

        def other_leads():
            hurt.ask("ElectLeaders", 2, electionType=0, topicPartitions=[{"topic": "t", "partitions": [0]}])
            return write(other, "t", 0, [b"followed"])

        wait_for(other_leads, "both to have a record of the new leader")
        equal(glob.glob(os.path.join(hurt.data, "t-0", "*.deleted")), [], "what it has thrown away")


@case(needs=())
def a_controller_notices_that_its_files_are_gone():
    """`rm -r *` leaves the lock, whose name begins with a dot."""
    with Nodes("controller", "broker") as nodes:
        os.rename(os.path.join(nodes[1].data, "__cluster_metadata-0"), os.path.join(nodes[1].folder, "gone"))
        equal(nodes[1].ended(), 1, "its end")


class Disk:
    """An ext4 in a file of its own, mounted on a folder."""

    def __init__(self, folder, at):
        self.image, self.copy, self.at, self.mounted = os.path.join(folder, "disk"), os.path.join(folder, "copy"), at, False
        with open(self.image, "wb") as f:
            f.truncate(DISK_MIB << 20)
        for command in (["mkfs.ext4", "-q", self.image], ["mkdir", "-p", at]):
            subprocess.run(command, check=True, capture_output=True)
        self.mount()

    def mount(self):
        done = subprocess.run(["mount", "-o", "loop", self.image, self.at], capture_output=True, text=True, check=False)
        if done.returncode:
            raise Skip(f"no file system can be mounted here: {done.stderr.strip()}")
        self.mounted = True

    def unmount(self):
        if self.mounted:  # it may still be busy for a moment after the node has ended
            wait_for(lambda: not subprocess.run(["umount", self.at], check=False).returncode, "the disk to be unmounted")
        self.mounted = False

    def remember(self):
        """Copies what is on the disk now, without what is only in the page cache."""
        subprocess.run(["cp", "--sparse=always", self.image, self.copy], check=True)

    def go_back(self):
        """The disk drops out, and comes back as it was then."""
        self.unmount()
        os.rename(self.copy, self.image)
        subprocess.run(["e2fsck", "-fy", self.image], capture_output=True, check=False)
        self.mount()


@contextlib.contextmanager
def with_a_disk_of_its_own(nodes, node, settings):
    if shutil.which("mkfs.ext4") is None or os.geteuid():
        raise Skip("mounting a file system takes root and e2fsprogs")
    shutil.rmtree(node.data)
    disk = Disk(node.folder, node.data)
    try:
        node.format(settings)
        node.start()
        nodes.complete()
        yield disk
    finally:
        if node.alive():
            node.kill()
        disk.unmount()


def last_in_sync_is_on_a_disk_that(goes_back_to_before):
    """All replicas are killed. The one that had everything comes back first, but without some of its data."""
    settings = {"min.insync.replicas": 2, "log.flush.offset.checkpoint.interval.ms": 500}
    with Nodes("controller", "broker", "broker", "broker", later=2, min_insync_replicas=2) as nodes:
        with with_a_disk_of_its_own(nodes, nodes[2], settings) as disk:
            equal(nodes.create(nodes[2], "t", 1, 3), 0, "the creation")
            leader = nodes[nodes.in_sync(nodes[2], "t", 3)[0]["leaderId"]]
            wanted = [b"%08d" % i for i in range(1000)]
            wait_for(lambda: write(leader, "t", 0, wanted[:10]), "it to know that it leads")
            subprocess.run(["sync", "-f", nodes[2].data], check=True)
            if goes_back_to_before:
                disk.remember()
            check(write(leader, "t", 0, wanted[10:]), "not written")
            for number in (3, 4, 2):
                nodes[number].kill()
                wait_for(lambda n=number: nodes[1].says(f"broker {n} is fenced"), f"node {number} to be fenced")
            if not goes_back_to_before:
                disk.remember()
            disk.go_back()
            for number in (2, 3, 4):
                nodes[number].start()
                wait_for(lambda n=number: nodes[n].brokers(), f"node {number}")
            nodes.in_sync(nodes[2], "t", 3)
            leader = nodes[nodes[2].partitions("t")[0]["leaderId"]]
            equal(read(leader, "t", 0, 1000), wanted, "what is there")


@case(seconds=60, needs=())
def a_disk_that_dropped_out_has_lost_what_was_not_synced():
    last_in_sync_is_on_a_disk_that(goes_back_to_before=False)


@case(seconds=60, needs=())
def a_disk_that_is_put_back_is_older():
    last_in_sync_is_on_a_disk_that(goes_back_to_before=True)


@case(seconds=60, needs=())
def flushed_records_outlast_a_power_cut():
    """Only the journal is synced, and the page cache has the rest."""
    with Nodes("controller", "broker", later=2) as nodes:
        with with_a_disk_of_its_own(nodes, nodes[2], {"log.flush.interval.messages": 1}) as disk:
            equal(nodes.create(nodes[2], "t", 20, 1), 0, "the creation")
            wanted = [b"%08d" % i for i in range(30)]
            for partition in range(20):
                wait_for(lambda p=partition: write(nodes[2], "t", p, wanted[:10]), "it to know that it leads")
                check(write(nodes[2], "t", partition, wanted[10:]), "not written")

            nodes[2].kill()
            disk.remember()
            disk.go_back()
            nodes[2].start()
            wait_for(lambda: nodes[2].says("are restored from its journal"), "the replay")
            for partition in range(20):
                wait_for(lambda p=partition: write(nodes[2], "t", p, [b"later"]), "it to lead again")
                equal(read(nodes[2], "t", partition, 31), [*wanted, b"later"], f"partition {partition}")


if __name__ == "__main__":
    main()
