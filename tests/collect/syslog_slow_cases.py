"""What the agent's next start says about the syslog messages of the last run, and senders that stay silent."""

import contextlib
import select
import socket

from lib.case import case, equal, main, wait_for
from lib.collect import Host

from syslog_cases import LOOPBACK, listen, messages

WARNING = "had received and not yet committed may be lost"


@case(seconds=180, needs=())
def a_kill_is_reported_once():
    def start_and_count_warnings():
        before = len(host.said())
        host.start("--syslog", "udp://127.0.0.1:0")
        host.wait(lambda: "receiving syslog at" in host.said()[before:], "the agent to listen")
        return host.said()[before:].count(WARNING)

    with Host() as host:
        equal(start_and_count_warnings(), 0, "the warnings of the first start")
        for _ in range(2):
            host.kill()
            equal(start_and_count_warnings(), 1, "the warnings after a kill")
        host.stop()
        equal(start_and_count_warnings(), 0, "the warnings after a stop")

        host.kill()
        host.write("a.log", [b"one"])
        equal([WARNING in host.once("a.log") for _ in range(2)], [True, False], "the warnings of two runs without syslog")


@case(seconds=180, needs=())
def silent_connections_make_way() -> None:
    """It has room for 32 connections. The first keeps sending."""
    with Host() as host, contextlib.ExitStack() as stack:
        (tcp,) = listen(host, "tcp", prefix=("prlimit", "--nofile=128", "--"))
        connections = [stack.enter_context(socket.create_connection((LOOPBACK, tcp))) for _ in range(33)]
        connections[-1].sendall(b"<13>late\n")

        def has_late_message() -> bool:
            connections[0].sendall(b"<13>busy\n")
            return "late" in messages(host, 1)

        wait_for(has_late_message, "the message of the connection that has waited", 90, 1)
        closed = select.select(connections, [], [], 0)[0]
        equal((len(closed), connections[0] in closed), (1, False), "the closed connections")


if __name__ == "__main__":
    main()
