"""What the cases about continuous queries share."""

import contextlib
import pathlib
import time

from lib import pgwire
from lib.case import Failure, equal, running, wait_for

from topics import lines, ottla

BROKER = {"transaction.state.log.num.partitions": 1, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
          "group.min.session.timeout.ms": 100}  # fmt: skip
WEB = ("-X", "ottla.sql.continuous.session.timeout.ms=1500", "-X", "ottla.sql.threads=1")
TOKENS = {"delegation.token.secret.key": "for tests"}
TIMEOUT = 40  # seconds


def now():
    return int(time.time() * 1000)


def shown(connection, name, columns):
    return lines(connection, f"select {columns} from ottla.queries where name = '{name}'")[0]


def wait_until(connection, name, columns, wanted):
    got = []
    with contextlib.suppress(Failure):  # the comparison below says more
        wait_for(lambda: got.append(shown(connection, name, columns)) or got[-1] == wanted, "", seconds=TIMEOUT, pause=0.2)
    equal(got[-1], wanted, f"{columns} of {lines(connection, 'select name, state, error from ottla.queries')}")


def wait_for_rows(connection, topic, count):
    """A transaction's markers may reach the group's partition before the topic's."""
    wait_for(lambda: int(connection.rows(f"select count(*) from {topic}")[0][0]) >= count, f"{count} records in {topic}", seconds=TIMEOUT, pause=0.1)


def log_in(service, user, password):
    connection = service.connect(user=user)
    equal(connection.ask(pgwire.message("p", pgwire.text(password))).status, "I", f"the status after the login of {user}")
    return connection


def allow(broker, user, *rules):
    for rule in rules:
        ottla(broker.bootstrap, "acl", "add", user, *rule.split())


def descendants_of(pid):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for path in pathlib.Path(f"/proc/{pid}/task").glob("*/children"):
            for child in map(int, path.read_text().split()):
                yield from (child, *descendants_of(child))


def workers_of(process):
    """process: a web process, or a node."""
    children = descendants_of(process.pid)
    return [pid for pid in children if running(pid) and b"--sql-worker" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()]
