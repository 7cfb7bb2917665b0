"""A log directory on a file system whose syncfs flushes nothing. like_fuse.c plays it, and sweeps/damage/synced.c notes what is synced."""

import fcntl
import os
import pathlib
from unittest import mock

from lib import wire
from lib.broker import Broker
from lib.case import ROOT, case, check, equal, main, run
from lib.disks import await_produce, create, values
from sweeps.damage.cluster import build_library, files_below

TOPICS = [f"t{number}" for number in range(20)]


def is_locked(directory):
    with open(os.path.join(directory, ".lock"), "a", encoding="ascii") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


@case(seconds=120, needs=())
def records_outlive_a_power_cut_after_their_journal_is_gone():
    with Broker("ottla", extra={"log.flush.interval.messages": 1}) as node:
        synced, like_fuse = pathlib.Path(node.folder, "synced"), os.path.join(node.folder, "like_fuse.so")
        run(["cc", "-shared", "-fPIC", "-o", like_fuse, os.path.join(ROOT, "tests", "server", "like_fuse.c")])
        synced.touch()

        with mock.patch.dict(os.environ, LD_PRELOAD=f"{like_fuse} {build_library(node.folder)}", SYNCED_LIST=str(synced)):
            with wire.Connection(node.start().bootstrap) as client:
                for topic in TOPICS:
                    create(client, topic)
                    await_produce(client, topic, b"kept")

            # The start replays the journal, and deletes it.
            node.kill()
            node.start()
            check(is_locked(node.data), "the sync has cost the node its lock")
            node.kill()

        sizes = dict(map(int, line.split()) for line in synced.read_text("ascii").splitlines())
        segments = [(path, stat) for path, stat in files_below(node.data) if path.endswith(".log") and "__cluster_metadata" not in path]
        check(len(segments) >= len(TOPICS), "the segments were not found")
        equal([path for path, stat in segments if sizes.get(stat.st_ino, 0) < stat.st_size], [], "the segments that a power cut would shorten")

        with wire.Connection(node.start().bootstrap) as client:
            equal([values(client, topic) for topic in TOPICS], [[b"kept"]] * len(TOPICS), "the records")


if __name__ == "__main__":
    main()
