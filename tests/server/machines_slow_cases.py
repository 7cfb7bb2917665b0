"""A node on other kernels and file systems. odd_machine.c plays the answers that src/base/io/system_calls.md lists."""

import contextlib
import glob
import os
import pathlib
import re
import zlib
from collections.abc import Iterator
from typing import Any
from unittest import mock

from lib import wire
from lib.broker import Broker, ottla_binary
from lib.case import ROOT, case, case_folder, check, equal, main, run, wait_for
from lib.collect import Host
from lib.disks import STORAGE_ERROR, TIMEOUT, await_produce, create, produce, values
from server.full_disk_cases import await_reserve, delete_topic

CEPH, FUSE, NFS, TMPFS, XFS, ZFS = 0x00C36400, 0x65735546, 0x6969, 0x01021994, 0x58465342, 0x2FC12FC1  # see statfs(2)
ENDED_WITH_ALL_WRITES = "the process had ended early"
RECORDS = [bytes([number]) * 100_000 for number in range(25)]


@contextlib.contextmanager
def machine(*answers: str, file_system: int = XFS, release: str = "6.1.0") -> Iterator[None]:
    """The programs that start meanwhile run on it."""
    library = os.path.join(case_folder(), "odd_machine.so")
    if not os.path.exists(library):
        run(["cc", "-shared", "-fPIC", "-o", library, os.path.join(ROOT, "tests", "server", "odd_machine.c")])
    with mock.patch.dict(os.environ, LD_PRELOAD=library, ODD=",".join(answers), ODD_TYPE=str(file_system), ODD_RELEASE=release):
        yield


def complaints(node: Broker) -> list[str]:
    return [line for line in node.log_tail(100000).splitlines() if re.search(" (WARN|ERROR) ", line) and "is not supported" not in line]


def check_played(said: str, answers: tuple[str, ...]) -> None:
    equal([answer for answer in answers if f"odd answer: {answer}\n" not in said], [], "the answers that the program has not met")


def forget_cached_pages(node: Broker) -> None:
    for path in glob.glob(f"{node.data}/t-0/*.log"):
        with open(path, "rb") as f:
            os.fdatasync(f.fileno())
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def node_lives_through(*answers: str, **where: Any) -> str:
    """A node takes records, keeps them through a kill and a stop, verifies and deletes them, and complains of nothing. Returns its log."""
    settings = {"log.segment.delete.delay.ms": 0, "ottla.history.enable": "true"}
    with machine(*answers, **where), Broker("ottla", extra=settings).start() as node:
        with wire.Connection(node.bootstrap) as c:
            create(c, "t", [[1]] * 3, segment_bytes=1 << 20, preallocate="true")
            create(c, "flushed", flush_messages=1)
            for topic, partition in (("t", 1), ("t", 2), ("flushed", 0)):
                await_produce(c, topic, b"one" * (partition + 1), partition)
            await_produce(c, "t", RECORDS[0])
            equal({produce(c, "t", record) for record in RECORDS[1:]}, {0}, "the answers to a producer")
        await_reserve(node.data)

        for end in (node.kill, node.kill, node.stop):
            end()
            node.start()
            for _ in range(3):
                forget_cached_pages(node)
                with wire.Connection(node.bootstrap) as c:
                    equal((values(c, "t"), values(c, "flushed")), (RECORDS, [b"one"]), "the records")

        run([ottla_binary(), "log", "scrub", "-b", node.bootstrap])
        with wire.Connection(node.bootstrap) as c:
            delete_topic(c, "t")
        wait_for(lambda: not glob.glob(f"{node.data}/t-*"), "the topic's folders to be deleted", TIMEOUT)

        check(node.stop(), "no clean stop")
        equal(complaints(node), [], "the node's complaints")
        check_played(said := node.log_tail(100000), answers)
        return said


# ---- statvfs ----


@case(needs=())
def free_inodes_are_undefined() -> None:
    node_lives_through("free-inodes-undefined", file_system=CEPH)


@case(needs=())
def free_inodes_are_left_at_zero() -> None:
    node_lives_through("free-inodes-zero", file_system=FUSE)


@case(needs=())
def the_disk_has_no_size() -> None:
    node_lives_through("no-size", file_system=FUSE)


@case(needs=())
def the_disk_has_no_end() -> None:
    node_lives_through("endless-size", file_system=FUSE)


@case(needs=())
def less_than_no_room_is_full() -> None:
    with machine("overdrawn", file_system=NFS), Broker("ottla").start() as node:
        node.wait_for_log("is on a full disk")
        with wire.Connection(node.bootstrap) as c:
            create(c, "t")
            wait_for(lambda: produce(c, "t") == STORAGE_ERROR, "a refusal")
        check(node.stop(), "no clean stop")


# ---- reading and writing ----


@case(needs=())
def a_read_that_must_not_wait_returns_nothing() -> None:
    node_lives_through("nowait-returns-zero", release="5.10.0")


@case(needs=())
def the_kernel_lacks_new_calls() -> None:
    node_lives_through("lacks-new-calls", "no-nowait", release="4.18.0")


@case(needs=())
def a_sandbox_forbids_new_calls() -> None:
    node_lives_through("forbids-new-calls")

    with machine("forbids-new-calls"), Host() as host:
        host.write("app.log", b"line\n")
        host.once("app.log")
        equal([record.value for record in host.records()], [b"line"], "what the agent has sent")


@case(needs=())
def there_is_no_sendfile() -> None:
    node_lives_through("no-sendfile")


@case(needs=())
def reads_and_writes_are_short() -> None:
    node_lives_through("short-reads-and-writes")


@case(needs=())
def calls_are_interrupted() -> None:
    node_lives_through("eintr", file_system=FUSE)


@case(needs=())
def directories_cannot_be_synced() -> None:
    node_lives_through("no-sync-of-directories", file_system=FUSE)


# ---- the reserve ----


def reserve_takes_room(node: Broker) -> bool:
    """Even if the disk compresses."""
    reserve = pathlib.Path(node.data, ".ottla-reserve")
    return reserve.exists() and len(zlib.compress(reserve.read_bytes(), 1)) > 7 << 20


@case(needs=())
def there_is_no_fallocate() -> None:
    node_lives_through("no-fallocate", file_system=NFS)
    with machine("no-fallocate"), Broker("ottla").start() as node:
        wait_for(lambda: reserve_takes_room(node), "a reserve that takes room")


@case(needs=())
def fallocate_sets_nothing_aside() -> None:
    with machine("fallocate-makes-holes", file_system=ZFS), Broker("ottla").start() as node:
        wait_for(lambda: reserve_takes_room(node), "a reserve that takes room")
        node.stop()

        with open(f"{node.data}/.ottla-reserve", "wb") as of_earlier_version:
            of_earlier_version.truncate(8 << 20)
        node.start()
        wait_for(lambda: reserve_takes_room(node), "the hole to be filled")


# ---- names ----


@case(needs=())
def listings_have_no_types() -> None:
    """Still it knows after a kill that nothing is missing."""
    equal(node_lives_through("no-types-in-listings").count(ENDED_WITH_ALL_WRITES), 2, "the starts that trusted the logs")


@case(needs=())
def listings_have_no_inodes() -> None:
    """All folders look alike, so what it has noted of one must not vouch for another."""
    equal(node_lives_through("no-inodes-in-listings", file_system=FUSE).count(ENDED_WITH_ALL_WRITES), 0, "the starts that trusted the logs")


@case(needs=())
def two_topics_differ_only_in_case() -> None:
    with machine("ignores-case", file_system=FUSE), Broker("ottla").start() as node:
        with wire.Connection(node.bootstrap) as c:
            create(c, "orders")
            create(c, "Orders")
            await_produce(c, "orders", b"first")

        for end in (node.kill, node.stop, node.stop):
            with wire.Connection(node.bootstrap) as c:
                equal(values(c, "Orders"), [], "the second topic")
                equal(produce(c, "Orders", b"second"), STORAGE_ERROR, "the answer to its producer")
                equal(values(c, "orders"), [b"first"], "the first topic")
            node.wait_for_log("ignores the case of letters")
            end()
            os.unlink(f"{node.data}/Orders-0")  # only the library's means
            node.start()

        with wire.Connection(node.bootstrap) as c:
            delete_topic(c, "Orders")
            await_produce(c, "orders", b"later")
            equal(values(c, "orders"), [b"first", b"later"], "the first topic")


@case(needs=())
def a_deleted_file_stays_while_it_is_open() -> None:
    with machine("keeps-open-files", file_system=NFS), Broker("ottla", extra={"log.segment.delete.delay.ms": 0}).start() as node:
        with wire.Connection(node.bootstrap) as c:
            for topic in ("doomed", "t"):
                create(c, topic)
                await_produce(c, topic)
            pathlib.Path(node.data, "doomed-0", ".nfs000000000000002a00000001").touch()
            delete_topic(c, "doomed")

            node.wait_for_log("odd answer: keeps-open-files")
            node.wait_for_log("delete it by hand")
            equal(produce(c, "t"), 0, "the answer to a producer of another topic")


@case(needs=())
def a_backup_takes_names_without_the_usual_rename() -> None:
    with Broker("ottla").start() as node, wire.Connection(node.bootstrap) as c:
        create(c, "t")
        await_produce(c, "t")
        for answer in ("link-is-repeated", "forbids-new-calls"):
            store = os.path.join(case_folder(), answer)
            with machine(answer):
                said = run(["sh", "-c", '"$@" 2>&1', "sh", ottla_binary(), "backup", "create", store, "-b", node.bootstrap])
            check_played(said, (answer,))
            run([ottla_binary(), "backup", "verify", store])


# ---- what a node says of its machine ----


@case(needs=())
def a_node_warns_of_what_is_not_supported() -> None:
    def warnings_on(**where: Any) -> list[str]:
        with machine(**where), Broker("ottla").start() as node:
            node.stop()
            lines = [line for line in node.log_tail(1000).splitlines() if " WARN " in line]
            return [re.sub(r".*(Linux \S+ is|is on .*, which is) not supported.*", r"\1", line) for line in lines]

    for supported in (0xEF53, XFS, 0x9123683E):
        equal(warnings_on(file_system=supported, release="5.8.0-63-generic"), [], f"the warnings on {supported:#x}")
    for file_system, name in ((CEPH, "CephFS"), (TMPFS, "tmpfs"), (ZFS, "ZFS"), (0x1234, "an unknown file system")):
        equal(warnings_on(file_system=file_system), [f"is on {name}, which is"], f"the warnings on {name}")
    equal(warnings_on(release="5.4.0-216-generic"), ["Linux 5.4 is"], "the warnings on Ubuntu 20.04")
    equal(warnings_on(release="4.18.0-553.el8_10.x86_64"), ["Linux 4.18 is"], "the warnings on RHEL 8")


if __name__ == "__main__":
    main()
