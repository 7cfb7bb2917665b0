"""A restore tiers what was tiered, and needs no disk for the whole archive."""

import contextlib
import os
import pathlib
import tempfile

from lib import records, tiering
from lib.backups import cluster, folder_backup, now_ms
from lib.case import case, check, equal, main, wait_for
from lib.disks import Disk

MIB = 1 << 20
TIERED = {"remote_storage_enable": "true", "retention_ms": -1}


@contextlib.contextmanager
def tiering_cluster(brokers=1, **more):
    """Its rounds of tiering are an hour apart, so whatever is uploaded, the restore has caused."""
    with tempfile.TemporaryDirectory(prefix="ottla-store-") as folder:
        settings = {**tiering.settings(f"file://{folder}/store"), "remote.log.manager.task.interval.ms": 3600000}
        with cluster(brokers, **settings, **more) as made:
            made.store = pathlib.Path(folder, "store")
            yield made


def fill(source, topic, mib, partition=0):
    value = os.urandom(MIB // 2)
    batch = records.batch([value], now=now_ms())
    for _ in range(2 * mib):
        source.append(topic, batch, partition)


def local_mib(node, topic):
    return sum(path.stat().st_size for path in pathlib.Path(node.data).glob(f"{topic}-*/*.log")) / MIB


@case(seconds=600, needs=())
def an_archive_that_is_larger_than_the_disk():
    with tiering_cluster() as source, folder_backup() as backup:
        source.create("archive", 8, local_retention_ms=86400000, **TIERED)
        source.create("users", cleanup_policy="compact")
        for partition in range(8):
            fill(source, "archive", 12, partition)
        source.delete_records("archive", 3)
        backup.create(source)

        with Disk(48, tmpfs=True) as disk, tiering_cluster(log_dirs=f"{disk.at}/data") as target:
            backup.restore(target)
            equal(backup.warnings, "", "the warnings")
            equal([target.config("archive", key) for key in ("remote.storage.enable", "local.retention.ms")], ["true", "86400000"], "the settings")
            for partition in (0, 7):
                check(target.log("archive", partition) == source.log("archive", partition), f"partition {partition} differs")
            equal(target.produce("archive", b"new"), 24, "the next offset")


@case(seconds=600, needs=())
def followers_free_their_disks_too_and_old_points_can_be_tiered():
    """Slow uploads make the restore outlast several rounds of the follower, which deletes only while the topic is being restored."""
    slow = {"remote.log.manager.copy.max.bytes.per.second": 2 * MIB}
    with cluster() as source, tiering_cluster(2, **slow) as target, folder_backup() as backup:
        source.create("archive", segment_bytes=MIB)
        source.create("users", cleanup_policy="compact")
        fill(source, "archive", 40)
        backup.create(source)

        backup.restore(target, "--replicas", 2, "--config", "remote.storage.enable=true")
        backup.said("because they are compacted: 'users'")
        check(len(tiering.objects(target.store, "archive")) >= 3 * 20, "the restore has not waited for its uploads")
        for node in target.nodes.all:
            wait_for(lambda n=node: local_mib(n, "archive") < 30, f"node {node.id} to delete what is uploaded", 120)
        check(target.log("archive") == source.log("archive"), "the log differs")


@case(seconds=600, needs=())
def a_long_transaction_does_not_stall_the_restore():
    with tiering_cluster() as source, tiering_cluster() as target, folder_backup() as backup:
        source.create("archive", segment_bytes=MIB, **TIERED)
        source.transact("open", "archive", b"maybe", None)
        fill(source, "archive", 24)
        backup.create(source)
        backup.restore(target)
        check(target.log("archive")[2][:-1] == source.log("archive")[2], "the log differs")


@case(seconds=600, needs=())
def a_target_that_cannot_tier_or_cannot_upload():
    with tiering_cluster() as source, folder_backup() as backup:
        source.create("archive", segment_bytes=MIB, **TIERED)
        fill(source, "archive", 24)
        backup.create(source)

        with cluster() as target:
            backup.fails("Tiered Storage functionality is disabled", "restore", "-b", target.bootstrap, "--config", "remote.storage.enable=true")
            backup.restore(target)
            backup.said("this cluster cannot tier")
            backup.said("'archive' (25 MiB")
            equal((target.config("archive", "remote.storage.enable"), target.offset("archive")), ("false", 48), "the topic")

        with tiering_cluster() as target:
            target.store.write_text("a file is in the way")
            backup.fails("its segments cannot be uploaded", "restore", "-b", target.bootstrap, "--timeout-ms", 5000)
            wait_for(lambda: not target.topics(), "the unfinished topic to go", 60)

            process = backup.start("restore", "-b", target.bootstrap)
            line = process.stderr.readline()
            check("its uploads fail" in line, line)
            check(local_mib(target.nodes[1], "archive") < 22, "the restore has not waited")

            target.store.unlink()
            backup.finish(process)
            equal(target.offset("archive"), 48, "the end")


if __name__ == "__main__":
    main()
