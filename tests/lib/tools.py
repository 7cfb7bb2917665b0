"""Kafka's own tools, all of them in one JVM (tests/reference/KafkaTools.java), which tests/run starts for tests that need
`java`, and names in KAFKA_TOOLS. Otherwise each process starts its own.

"""

import base64
import glob
import hashlib
import os
import shutil
import socket
import subprocess
import tempfile
import time

from lib.case import ROOT, Failure, shown
from lib.broker import Broker, reference

SOURCE = os.path.join(ROOT, "tests", "reference", "KafkaTools.java")
OWN = []  # the server of this process


def classes(source=SOURCE):
    """The folder of a program that is compiled against the reference's jars."""
    if not shutil.which("javac"):
        raise reference.Unavailable("javac is not installed")
    with open(source, "rb") as f:
        digest = hashlib.sha256(f.read() + reference.VERSION.encode()).hexdigest()[:16]
    folder = os.path.join(reference.HOME, f"tools-{digest}")
    if not os.path.exists(folder):
        with tempfile.TemporaryDirectory(dir=reference.HOME) as work:
            libraries = os.path.join(reference.LIBS, "*")
            got = subprocess.run(
                ["javac", "-cp", libraries, "-d", os.path.join(work, "made"), source],
                capture_output=True,
                text=True,
                check=False,
            )
            if got.returncode:
                raise RuntimeError(f"javac: {got.stdout}{got.stderr}")
            try:
                os.rename(os.path.join(work, "made"), folder)
            except OSError:
                pass  # another process made it at the same time
    return folder


class Server:
    """The JVM. It ends with the process that started it."""

    def __init__(self, options=()):
        reference.install()
        self.folder = tempfile.mkdtemp(prefix="kafka-tools-")
        self.path, self.log = os.path.join(self.folder, "socket"), os.path.join(self.folder, "log")
        opened = ["--add-opens=java.base/java.lang=ALL-UNNAMED", "-Dlog.target=SYSTEM_ERR"]  # as Kafka's scripts do
        self.command = reference.java(
            "KafkaTools", self.path, heap="384m", options=[*reference.quick(), *opened, *options]
        )
        self.command[self.command.index("-cp") + 1] += os.pathsep + classes()
        self.process = None

    @property
    def environment(self):
        return {"KAFKA_TOOLS": self.path}

    def start(self, seconds=60):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=log, stderr=log)
        end = time.monotonic() + seconds
        while time.monotonic() < end and self.alive():
            try:
                self.connect().close()
                return self
            except OSError:
                time.sleep(0.02)
        self.kill()
        with open(self.log, encoding="utf-8", errors="replace") as f:
            raise RuntimeError(f"the JVM of Kafka's tools did not start:\n{f.read()[-2000:]}")

    def connect(self):
        connection = socket.socket(socket.AF_UNIX)
        connection.connect(self.path)
        return connection

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def end(self):
        """Behaves as after the end of the process that started it."""
        self.process.stdin.close()
        self.process.wait(30)

    def stop(self):
        return reference.stop(self.process)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def close(self):
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)


def path():
    if os.environ.get("KAFKA_TOOLS"):
        return os.environ["KAFKA_TOOLS"]
    if not OWN:
        OWN.append(Server().start())
    return OWN[0].path


def call(name, args, stdin=b"", seconds=60, server=None):
    """Runs a tool to its end; returns exit status, standard output and standard error."""
    words = [w if isinstance(w, bytes) else str(w).encode() for w in (reference.TOOLS[name], stdin, *args)]
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(seconds)
        connection.connect(server.path if server else path())
        connection.sendall(b" ".join(map(base64.b64encode, words)) + b"\n")
        answer = b""
        try:
            while not answer.endswith(b"\n"):
                got = connection.recv(1 << 20)
                if not got:
                    raise Failure(f"{shown([name, *args])}: the JVM of Kafka's tools ended")
                answer += got
        except TimeoutError:
            raise Failure(f"{shown([name, *args])}: no end after {seconds} s") from None
    status, out, err = answer.rstrip(b"\n").split(b" ")
    return int(status), base64.b64decode(out), base64.b64decode(err)


def tool(name, *args, stdin=b"", seconds=60, status=0):
    """Runs a tool and returns its standard output. Fails if the exit status is another one (None: any)."""
    got, out, err = call(name, args, stdin, seconds)
    if status not in (None, got):
        printed = (out + err).decode(errors="replace")[-3000:]
        raise Failure(f"{shown([name, *args])}: status {got}, wanted {status}\n{printed}")
    return out.decode(errors="surrogateescape")


def prepare():
    """Makes the archive of classes (tests/reference/archive.py) from a life of a broker and one of its tools."""
    reference.install()
    reference.archive.make(reference.LIBS, lives)


def lives(option):
    server = Server(option("tools"))
    with Broker("kafka", options=option("broker")) as broker:
        try:
            server.start()
            broker.start()
            to = ["--bootstrap-server", broker.bootstrap]
            topic, group = [*to, "--topic", "t"], ["--group", "g"]
            records = b"".join(b"%d\n" % i for i in range(100))
            for name, args, stdin in (
                ("topics", [*topic, "--create", "--partitions", 3], b""),
                ("topics", [*to, "--describe"], b""),
                ("console-producer", topic, records),
                ("console-consumer", [*topic, *group, "--from-beginning", "--max-messages", 100], b""),
                ("consumer-groups", [*to, *group, "--describe"], b""),
                ("configs", [*to, "--describe", "--entity-type", "brokers", "--entity-name", 1, "--all"], b""),
                ("producer-perf-test", [*topic, "--num-records", 100, "--record-size", 10, "--throughput", -1,
                                        "--transactional-id", "x", "--transaction-duration-ms", 10], b""),
                ("verifiable-producer", [*topic, "--max-messages", 100, "--acks", -1], b""),
                ("verifiable-consumer", [*topic, "--group-id", "h", "--max-messages", 100, "--reset-policy", "earliest",
                                         "--group-protocol", "consumer", "--group-remote-assignor", "uniform"], b""),
                ("storage", ["info", "-c", broker.properties], b""),
                ("dump-log", ["--deep-iteration", "--files", ",".join(glob.glob(f"{broker.data}/t-0/*.log"))], b""),
            ):  # fmt: skip
                call(name, args, stdin, server=server)
            broker.stop()
            server.end()
        finally:
            server.close()
