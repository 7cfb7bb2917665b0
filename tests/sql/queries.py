"""What the cases about continuous queries share."""

import contextlib
import pathlib
import time

from lib.case import Failure, equal, running, wait_for

from topics import lines

BROKER = {"transaction.state.log.num.partitions": 1, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
          "group.min.session.timeout.ms": 100}  # fmt: skip
WEB = ("-X", "ottla.sql.continuous.session.timeout.ms=1500", "-X", "ottla.sql.threads=1")
PATIENCE = 40  # seconds


def now():
    return int(time.time() * 1000)


def shown(connection, name, columns):
    return lines(connection, f"select {columns} from ottla.queries where name = '{name}'")[0]


def wait_until(connection, name, columns, wanted):
    got = []
    with contextlib.suppress(Failure):  # the comparison below says more
        wait_for(lambda: got.append(shown(connection, name, columns)) or got[-1] == wanted, "", seconds=PATIENCE, pause=0.2)
    equal(got[-1], wanted, f"{columns} of {lines(connection, 'select name, state, error from ottla.queries')}")


def workers_of(process):
    children = [int(pid) for path in pathlib.Path(f"/proc/{process.pid}/task").glob("*/children") for pid in path.read_text().split()]
    return [pid for pid in children if running(pid) and b"--sql-worker" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()]
