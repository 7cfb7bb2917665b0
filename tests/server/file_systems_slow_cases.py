"""Power cuts and full disks on each file system that the manual supports, on a loop device."""

import random
import threading
from collections.abc import Callable

from lib import wire
from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.disks import TIMEOUT, Disk, await_produce, create, produce, values
from server.full_disk_cases import another_program_fills, node_on, restart_while_full

MEGABYTES = 320  # mkfs.xfs refuses less than 300
PARTITIONS, CUTS = 4, 6


def write_until_killed(node: Broker, topic: str, partition: int, sent: list[bytes], confirm: Callable[[], None]) -> None:
    try:
        with wire.Connection(node.bootstrap) as c:
            while True:
                sent.append(random.randbytes(random.choice((10, 3000, 60000))))
                if produce(c, topic, sent[-1], partition):
                    sent.pop()
                else:
                    confirm()
    except (OSError, wire.Closed):
        pass


def cut_power_under_load(disk: Disk, node: Broker, sent: dict[tuple[str, int], list[bytes]]) -> dict[tuple[str, int], int]:
    """Returns how many records of each log were acknowledged."""
    confirmed = {log: len(records) for log, records in sent.items()}
    wanted = {log: count + random.randint(5, 25) for log, count in confirmed.items()}

    def write(log: tuple[str, int]) -> None:
        write_until_killed(node, *log, sent[log], lambda: confirmed.update({log: len(sent[log])}))

    writers = [threading.Thread(target=write, args=(log,)) for log in sent]
    for writer in writers:
        writer.start()
    wait_for(lambda: sum(confirmed.values()) >= sum(wanted.values()), "some records", TIMEOUT, pause=0.002)

    node.kill()
    for writer in writers:
        writer.join()
    disk.lose_power()
    return confirmed


def read_to_the_end(c: wire.Connection, topic: str, partition: int = 0) -> list[bytes]:
    """With a new last record, because after a start the high watermark of a log that flushes waits for the disk."""
    await_produce(c, topic, b"last", partition)
    return values(c, topic, partition)


def power_is_cut(disk: Disk) -> None:
    """Segments roll, topics come and go, and the journal is trimmed meanwhile. A log that flushes keeps all that it has acknowledged. Any
    other keeps a beginning of its records."""
    settings = {"log.dirs": f"{disk.at}/data", "log.segment.bytes": 1 << 20, "ottla.journal.bytes": 4 << 20}
    with Broker("ottla", extra=settings).start() as node:
        with wire.Connection(node.bootstrap) as c:
            create(c, "flushed", [[1]] * PARTITIONS, flush_messages=1)
            create(c, "cached")
        sent: dict[tuple[str, int], list[bytes]] = {("flushed", partition): [] for partition in range(PARTITIONS)} | {("cached", 0): []}

        for cut in range(CUTS):
            with wire.Connection(node.bootstrap) as c:
                create(c, f"new-{cut}", flush_messages=1)
                await_produce(c, f"new-{cut}", b"first")
            confirmed = cut_power_under_load(disk, node, sent)

            with wire.Connection(node.start().bootstrap) as c:
                equal(read_to_the_end(c, f"new-{cut}"), [b"first", b"last"], "the topic that was created just before")
                for log, records in sent.items():
                    *kept, last = read_to_the_end(c, *log)
                    check(kept == records[: len(kept)], f"{log} has records that were not sent, after cut {cut}")
                    check(log[0] == "cached" or len(kept) >= confirmed[log], f"{log} has lost acknowledged records in cut {cut}")
                    sent[log] = [*kept, last]

        check(node.stop(), "no clean stop")
        said = node.log_tail(100000)
        check("are restored from its journal" in said, "no cut has taken anything")
        equal([line for line in said.splitlines() if " ERROR " in line or "damaged" in line], [], "the node's complaints")


@case(seconds=300, needs=())
def power_is_cut_on_ext4() -> None:
    with Disk(MEGABYTES) as disk:
        power_is_cut(disk)


@case(seconds=300, needs=())
def power_is_cut_on_xfs() -> None:
    with Disk(MEGABYTES, kind="xfs") as disk:
        power_is_cut(disk)


@case(seconds=300, needs=())
def power_is_cut_on_btrfs() -> None:
    with Disk(MEGABYTES, kind="btrfs") as disk:
        power_is_cut(disk)


@case(seconds=300, needs=())
def another_program_fills_xfs() -> None:
    with Disk(MEGABYTES, kind="xfs") as disk:
        another_program_fills(disk)


@case(seconds=300, needs=())
def another_program_fills_btrfs() -> None:
    with Disk(MEGABYTES, kind="btrfs") as disk:
        another_program_fills(disk)


@case(seconds=300, needs=())
def another_program_fills_btrfs_that_compresses() -> None:
    with Disk(MEGABYTES, kind="btrfs", options="compress-force=zstd:1") as disk:
        another_program_fills(disk)


@case(seconds=300, needs=())
def many_starts_on_a_full_xfs() -> None:
    with Disk(MEGABYTES, kind="xfs") as disk, node_on(disk) as node:
        restart_while_full(disk, node, disk.fill)


@case(seconds=300, needs=())
def many_starts_on_a_full_btrfs() -> None:
    with Disk(MEGABYTES, kind="btrfs") as disk, node_on(disk) as node:
        restart_while_full(disk, node, disk.fill)


if __name__ == "__main__":
    main()
