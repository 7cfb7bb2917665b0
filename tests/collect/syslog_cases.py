"""`ottla collect --syslog`, over sockets on loopback. tests/unit/services/test_syslog.c has the shapes of messages."""

import contextlib
import datetime
import json
import logging.handlers
import re
import shutil
import signal
import socket
import subprocess

from lib.case import Skip, case, check, equal, frozen, main, run
from lib.collect import TIMEOUT, Host

LOOPBACK = "127.0.0.1"


def listen(host, *schemes, prefix=()):
    """Starts the agent, and returns the ports that it has got."""
    before = len(host.said())
    host.start(*(word for scheme in schemes for word in ("--syslog", f"{scheme}://{LOOPBACK}:0")), prefix=prefix)

    def ports():
        found = re.findall(r"receiving syslog at \w+://[\d.]+:(\d+)", host.said()[before:])
        return len(found) == len(schemes) and [int(port) for port in found]

    return host.wait(ports, "the agent to listen")


def events(host, count):
    host.wait(lambda: host.reader.read() and len(host.reader.records) >= count, f"{count} records")
    return [json.loads(record.value) for record in host.reader.records]


def messages(host, count):
    return [event["message"] for event in events(host, count)]


def row(host):
    return (host.status().get("logs") or [{}])[0]


@case(seconds=180, needs=())
def real_senders():
    if not shutil.which("logger"):
        raise Skip("logger is not installed")
    with Host() as host:
        udp, tcp = listen(host, "udp", "tcp", prefix=("env", "TZ=EAST-5:30"))
        began = datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0)
        ways = {
            "udp, 3164": ("-d", "-P", udp, "--rfc3164"),
            "udp, 5424": ("-d", "-P", udp, "--msgid", "M", "--sd-id", "a@1", "--sd-param", 'x="\\]"'),
            "tcp, line": ("-T", "-P", tcp, "--rfc3164"),
            "tcp, counted\nin two lines": ("-T", "-P", tcp, "--octet-count"),
        }
        for text, way in ways.items():
            run(["logger", "-n", LOOPBACK, "-p", "local3.err", "-t", "shop", "--id=42", *way, text], env={"TZ": "EAST-5:30"})
        python = logging.handlers.SysLogHandler((LOOPBACK, tcp), socktype=socket.SOCK_STREAM)
        python.emit(logging.makeLogRecord({"msg": "Python says hello", "levelname": "WARNING"}))

        got = {event["message"]: event for event in events(host, len(ways) + 1)}
        python.close()
        equal(set(got), {*ways, "Python says hello"}, "the messages")
        for text, event in got.items():
            at = datetime.datetime.fromisoformat(event["timestamp"].replace("Z", "+00:00"))
            check(began <= at <= datetime.datetime.now(datetime.timezone.utc), f"the time of {event}")
            fields = [event.get(name) for name in ("facility", "severity", "appname", "procid", "sender")]
            equal(fields, ["local3", "err", "shop", "42", LOOPBACK] if text in ways else ["user", "warning", None, None, LOOPBACK], text)
            equal(event["hostname"].split(".")[0], socket.gethostname().split(".")[0] if text in ways else "127", f"the host of {text}")
        equal((got["udp, 5424"]["msgid"], got["udp, 5424"]["data"]["a@1"]), ("M", {"x": "]"}), "the structured data")
        equal(len({(record.key, record.partition) for record in host.records()}), 1, "the keys and partitions of one sender")


@case(seconds=180, needs=())
def odd_frames_and_a_stop():
    with Host() as host:
        udp, tcp = listen(host, "udp", "tcp")
        with socket.create_connection((LOOPBACK, tcp)) as connection:
            connection.sendall(b"<13>1 1993-01-01T00:00:00Z h - - - - caf\xe9\n<13>" + b"x" * 100_000 + b"\n<13>ends with the close")
        first, *parts, last = events(host, 4)
        equal((first["timestamp"], first["message"], last["message"]), ("1993-01-01T00:00:00Z", "caf\ufffd", "ends with the close"), "texts")
        check(host.records()[0].timestamp > 10**12, "a record has the time of its arrival")
        equal(([part["part"] for part in parts], "".join(part["message"] for part in parts)), ([1, 2], "x" * 100_000), "the parts")

        # The agent has not even accepted this connection when it is told to stop.
        with socket.socket(type=socket.SOCK_DGRAM) as sender, socket.socket() as connection:
            with frozen(host.agent):
                sender.sendto(b"<13>" + b"d" * 65_000, (LOOPBACK, udp))
                connection.connect((LOOPBACK, tcp))
                connection.sendall(b"<13>whole\n<13>unfinished")
                host.agent.send_signal(signal.SIGTERM)
            equal(host.agent.wait(TIMEOUT), 0, "the status")
        equal(sorted(messages(host, 7)[4:]), ["d" * 65_000, "unfinished", "whole"], "what the sockets held")


@case(seconds=180, needs=())
def tcp_waits_and_udp_counts_what_it_drops():
    padding = "x" * 8000
    with Host(partitions=1) as host:
        (tcp,) = listen(host, "tcp")
        sent = 0
        with socket.create_connection((LOOPBACK, tcp)) as connection:
            with frozen(host.broker.process), contextlib.suppress(TimeoutError):
                connection.settimeout(1)
                while True:
                    rest = f"<13>{sent} {padding}\n".encode()
                    while rest:
                        rest = rest[connection.send(rest):]
                    sent += 1
                    check(sent < 10_000, "the agent takes 80 MB that it cannot deliver")
            connection.settimeout(TIMEOUT)
            connection.sendall(rest)
        equal(messages(host, sent + 1), [f"{n} {padding}" for n in range(sent + 1)], "the messages")
        equal(row(host)["lost"], 0, "those lost over TCP")

        host.start_over()
        (udp,) = listen(host, "udp")
        with frozen(host.agent), socket.socket(type=socket.SOCK_DGRAM) as sender:
            for n in range(3000):
                sender.sendto(f"<13>{n} {padding}".encode(), (LOOPBACK, udp))
        host.wait_until_said("has dropped")
        host.stop()
        lost = row(host)["lost"]
        check(0 < lost < 3000, f"{lost} are lost")
        equal(messages(host, 3000 - lost), [f"{n} {padding}" for n in range(3000 - lost)], "the others")


@case(seconds=180, needs=())
def connections_beyond_the_limit_wait():
    with Host() as host, contextlib.ExitStack() as connections:
        (tcp,) = listen(host, "tcp", prefix=("prlimit", "--nofile=128", "--"))
        for n in range(40):
            connections.enter_context(socket.create_connection((LOOPBACK, tcp))).sendall(f"<13>{n}\n".encode())
        host.wait(lambda: "too many connections" in (row(host).get("problem") or ""), "the status to tell")
        equal(len(events(host, 32)), 32, "the messages of a quarter as many connections as descriptors")

        connections.close()
        equal(sorted(map(int, messages(host, 40))), list(range(40)), "the messages")
        host.wait(lambda: not row(host)["problem"], "the status to be clear")


@case(seconds=180, needs=())
def what_cannot_work_is_said():
    def refused(status, *words):
        got = subprocess.run(host.command(*words), capture_output=True, text=True, timeout=TIMEOUT, check=False)
        equal(got.returncode, status, got.stderr)
        return got.stderr

    with Host() as host:
        for address in ("514", f"{LOOPBACK}:514", f"tls://{LOOPBACK}:514", f"udp://{LOOPBACK}", f"tcp://{LOOPBACK}:65536"):
            check("udp://HOST:PORT" in refused(2, "--syslog", address), address)
        check("--once" in refused(2, "--once", "--syslog", f"udp://{LOOPBACK}:0"), "--once")
        with socket.socket(type=socket.SOCK_DGRAM) as other:
            other.bind((LOOPBACK, 0))
            check("already in use" in refused(1, "--syslog", f"udp://{LOOPBACK}:{other.getsockname()[1]}"), "a port in use")

        host.broker.kill()
        (tcp,) = listen(host, "tcp")
        with socket.create_connection((LOOPBACK, tcp)) as connection:
            connection.sendall(b"<13>one\n<13>two\n")
        host.agent.send_signal(signal.SIGTERM)
        equal(host.agent.wait(TIMEOUT), 1, "the status of a stop without a cluster")
        check("2 records that cannot be read again" in host.said() and "no login" not in host.said(), host.said())

        # The agent has a network of its own, so nothing can reach the port.
        isolated = ["unshare", "--user", "--map-root-user", "--net"]
        if subprocess.run([*isolated, "true"], capture_output=True, check=False).returncode:
            raise Skip("user namespaces are not allowed here")
        host.start("--syslog", "udp://:0", prefix=isolated)
        host.wait_until_said("syslog has no TLS and no login")


if __name__ == "__main__":
    main()
