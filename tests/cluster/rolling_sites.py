"""The clusters of a rolling upgrade (rolling_cases.py), on loopback, with every service turned on."""

import contextlib
import os
import pathlib
import urllib.request
from collections.abc import Iterator
from unittest import mock

import released
from lib import tiering
from lib.broker import free_port, ottla_binary
from lib.case import Skip, case_folder, check, run, wait_for
from lib.links import Cluster
from lib.nodes import BOTH, Node
from lib.postgres import Postgres
from lib.receiver import Receiver
from net import Unavailable

TIMEOUT = 180  # seconds for anything to happen
SMALL = {"share.coordinator.state.topic.num.partitions": 3, "log.retention.check.interval.ms": 500, "log.initial.task.delay.ms": 0,
         "num.network.threads": 1, "min.insync.replicas": 2}  # fmt: skip


def programs() -> tuple[str, str]:
    """The previous release, and this one."""
    try:
        released.build(released.COMMITS[-1])
    except Unavailable as e:
        raise Skip(str(e)) from None
    return released.program(released.COMMITS[-1]), ottla_binary()


@contextlib.contextmanager
def starting_with(program: str) -> Iterator[None]:
    """Meanwhile, nodes are formatted and started with this program."""
    with mock.patch("lib.nodes.ottla_binary", return_value=program):
        yield


class Sites:
    """Both clusters begin with the previous release. `main` has a node that is only a controller and one that is only a broker, so that
    requests must be passed on. `far` is the other end of its links. files: a folder that connectors may use."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack, self.files = stack, pathlib.Path(case_folder()).resolve()
        self.old_program, self.new_program = programs()
        os.environ.setdefault("OTTLA_SQL_LIBRARIES", os.path.join(os.path.dirname(os.path.abspath(self.new_program)), "sql"))

        roles = ("controller", BOTH, BOTH, "broker")
        self.receiver = stack.enter_context(Receiver())
        self.database = stack.enter_context(Postgres(wal_level="logical", fsync="off"))
        self.web_ports, self.sql_ports = [free_port() for _ in roles], [free_port() for _ in roles]
        services = {
            "ottla.web.listeners": tuple(f"HTTP://127.0.0.1:{port}" if "broker" in role else "" for role, port in zip(roles, self.web_ports)),
            "ottla.sql.listeners": tuple(f"PLAINTEXT://127.0.0.1:{port}" if "broker" in role else "" for role, port in zip(roles, self.sql_ports)),
            "ottla.connect.allowed.paths": self.files,
            "ottla.alerts.alertmanagers": self.receiver.url,
            "ottla.alerts.interval.ms": 500,
            "ottla.alerts.start.delay.ms": 5000,
            **tiering.settings(f"file://{self.files}/store", remote_log_manager_task_interval_ms=500),
        }
        with starting_with(self.old_program):
            self.main = stack.enter_context(Cluster(*roles, **SMALL, **services))
            self.far = stack.enter_context(Cluster(num_network_threads=1))

        self.brokers = [node for node in self.main.all if node.is_broker]
        self.bootstrap = ",".join(node.bootstrap for node in self.brokers)
        self.await_services()

    def web_url(self, node: Node) -> str:
        return f"http://127.0.0.1:{self.web_ports[node.id - 1]}"

    def sql_port(self, node: Node) -> int:
        return self.sql_ports[node.id - 1]

    def old(self, *words: str, to: str = "") -> str:
        """A command of the previous release, which must succeed."""
        return run([self.old_program, *words, "-b", to or self.bootstrap], seconds=2 * TIMEOUT)

    def new(self, *words: str, to: str = "") -> str:
        return run([self.new_program, *words, "-b", to or self.bootstrap], seconds=2 * TIMEOUT)

    def await_services(self) -> None:
        def answers(url: str) -> bool:
            with contextlib.suppress(OSError), urllib.request.urlopen(url, timeout=TIMEOUT):
                return True
            return False

        for url in (f"{self.web_url(node)}/{path}" for node in self.brokers for path in ("subjects", "connectors")):
            wait_for(lambda u=url: answers(u), f"an answer from {url}", TIMEOUT, 0.2)

    def restart(self, node: Node, program: str) -> None:
        """As docs/guides/operate/upgrades.md says."""
        cluster = node.cluster
        run([program, "storage", "info", "-c", node.properties])
        node.process.terminate()
        check(node.ended(TIMEOUT) == 0, f"node {node.id} did not stop cleanly")

        with starting_with(program):
            node.start()
        cluster.complete(TIMEOUT)
        self.new("cluster", "health", "--wait", str(TIMEOUT), to=cluster.bootstrap)
        self.await_services()
