"""A node from `ottla secure`, and the clients with which its users reach it. Everything listens on loopback."""

import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import shlex
import socket
import ssl
import subprocess
from base64 import b64encode

from lib import bound, pgwire, records, sasl, wire
from lib.broker import free_port, is_held, ottla_binary
from lib.case import check, run, wait_for

TIMEOUT = float(os.environ.get("TEST_TIMEOUT") or 60)
MECHANISM = "SCRAM-SHA-512"
FEW_PARTITIONS = {f"{topic}.num.partitions": 1 for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")}


@functools.cache
def port_for(purpose):  # pylint: disable=unused-argument
    """The first of three in a row. A worker keeps its ports, so all of its cases use the same ones."""
    while True:
        port = free_port()
        if not is_held(port + 1) and not is_held(port + 2):
            return port


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def write_private(path, text):
    path.touch(0o600)
    with open(path, "a", encoding="utf-8") as out:
        out.write(text)
    return path


def properties(settings):
    return "".join(f"{key}={value}\n" for key, value in settings.items())


@contextlib.contextmanager
def started(words, log, ports, env=None):
    """A process of ottla that serves these ports."""
    with open(log, "ab") as out:
        command = [ottla_binary(), *map(str, words)]
        process = bound.popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, env={**os.environ, **(env or {})})
    try:
        wait_for(lambda: process.poll() is not None or all(map(listens, ports)), f"ottla {words[0]} to listen", TIMEOUT)
        check(process.poll() is None, lambda: f"ottla {words[0]} has ended: {log.read_text()[-2000:]}")
        yield process
    finally:
        process.terminate()
        try:
            process.wait(TIMEOUT)
        finally:
            process.kill()


class Node:
    """Its own files are in `security`, as are its data. The sweep's files for it are beside that."""

    def __init__(self, folder, secrets):
        self.folder, self.secrets, self.port = pathlib.Path(folder), secrets, port_for(os.path.basename(folder))
        self.folder.mkdir()
        self.security, self.log, self.bootstrap = self.folder / "security", self.folder / "node.log", f"127.0.0.1:{self.port}"
        steps = run([ottla_binary(), "secure", "127.0.0.1,localhost", "-d", self.security, "--port", self.port])
        self.format_command = next(shlex.split(line)[1:] for line in steps.splitlines() if "storage format" in line)

        self.home, self.authority = self.security / "127.0.0.1", self.security / "authority.pem"
        self.context = ssl.create_default_context(cafile=self.authority)
        password = re.search(r'password="(.*?)"', (self.security / "clients" / "admin.properties").read_text())[1]
        secrets.adopt(f"the password of admin at the {self.folder.name}", password)
        secrets.adopt(f"the private key of the {self.folder.name}", re.search(r"PRIVATE KEY-+\n.*\n(.{40})", (self.home / "node.pem").read_text())[1])
        self.admin = Account(self, "admin", password)

    def start(self, stack, settings, ports=(), env=None):
        file = self.home / "server.properties"
        loopback = re.search(r"advertised\.(listeners=.*\n)", file.read_text())[1]
        write_private(file, loopback + properties({**FEW_PARTITIONS, "group.initial.rebalance.delay.ms": 0, **settings}))
        run([ottla_binary(), *self.format_command])

        process = stack.enter_context(started(["server", file], self.log, [self.port, *ports], env))
        stack.callback(self.admin.close)
        wait_for(lambda: "Kafka Server started" in self.log.read_text(), "the node to start", TIMEOUT)
        return process

    def add_user(self, name, rules=()):
        account = Account(self, name, self.secrets.make(f"the password of {name}"))
        self.admin.must("user", "add", name, "-m", MECHANISM, stdin=account.password)
        for rule in rules:
            self.grant(name, rule)
        return account

    def grant(self, name, rule):
        """False: it is refused. A cluster may do that only to a rule with a host."""
        words = rule.split()
        status, said = self.admin.command("acl", "add", *(["*", *words[1:]] if words[0] == "everybody" else [name, *words]))
        check(status == 0 or "--host" in words, f"cannot give {name} the rule {rule}: {said}")
        return status == 0


class Kafka(sasl.Connection):
    """`received` has the bytes of the last answer."""

    received = b""

    def receive_raw(self):
        self.received = super().receive_raw()
        return self.received


class Account:
    """A user's login at a node. `file` has it for the commands."""

    def __init__(self, node, name, password):
        self.node, self.name, self.password, self.connection = node, name, password, None
        self.login = {"sasl.mechanism": MECHANISM, "sasl.username": name, "sasl.password": password}
        self.tls = {"security.protocol": "SASL_SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": node.authority}
        self.file = write_private(node.folder / f"{name}.properties", properties({**self.tls, **self.login}))

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    # ---- Kafka's protocol ----

    def call(self, api, version, /, **fields):
        """After an error of the connection, the next call makes a new one."""
        node = self.node
        self.connection = self.connection or Kafka(
            node.bootstrap, MECHANISM, self.name, self.password, context=node.context, client_id=self.name, seconds=TIMEOUT
        )
        try:
            return self.connection.call(api, version, **fields)
        except (wire.Closed, OSError):
            self.close()
            raise

    def succeed(self, api, version, /, **fields):
        """Repeats the request until its answer has no error, since a new topic or coordinator takes a moment."""

        def answered():
            answer = self.call(api, version, **fields)
            return wire.errors_in(answer) <= {0} and answer

        return wait_for(answered, f"{api} by {self.name} to succeed", TIMEOUT)

    def write(self, topic, value, partition=0, headers=()):
        batch = records.batch([(b"key", json.dumps({"text": value}).encode(), headers)])
        self.succeed("Produce", 9, acks=-1, timeoutMs=20000, topicData=[{"name": topic, "partitionData": [{"index": partition, "records": batch}]}])

    def read(self, topic, partitions=1):
        """The bytes of its first batches; none after an error."""
        wanted = [{"partition": index, "fetchOffset": 0, "partitionMaxBytes": 1 << 22} for index in range(partitions)]
        answer = self.call("Fetch", 12, replicaId=-1, maxWaitMs=1000, maxBytes=1 << 24, topics=[{"topic": topic, "partitions": wanted}])
        return b"".join(part["records"] or b"" for one in answer["responses"] for part in one["partitions"])

    # ---- commands ----

    def command(self, *words, stdin="", seconds=TIMEOUT):
        """The exit status, and all that it has printed."""
        command = [ottla_binary(), *map(str, words), "-b", self.node.bootstrap, "--config-file", str(self.file)]
        command += ["--timeout-ms", str(int(seconds * 1000))]
        env = {**os.environ, "HOME": str(self.node.folder)}
        ended = subprocess.run(command, input=stdin.encode(), capture_output=True, timeout=3 * TIMEOUT, env=env, cwd=self.node.folder, check=False)
        return ended.returncode, ended.stdout + ended.stderr

    def must(self, *words, stdin=""):
        status, said = self.command(*words, stdin=stdin)
        check(status == 0, lambda: f"ottla {shlex.join(map(str, words))}: {said.decode(errors='replace')}")
        return said.decode()


class Http:
    """One user's connection to a web process. account None: without a login."""

    def __init__(self, port, account=None):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)
        self.login = {"Authorization": "Basic " + b64encode(f"{account.name}:{account.password}".encode()).decode()} if account else {}

    def close(self):
        self.connection.close()

    def ask(self, method, path, body=None, media="application/json"):
        """The status, and the body's bytes."""
        request = (method, path, None if body is None else json.dumps(body), {**self.login, "Content-Type": media})
        try:
            self.connection.request(*request)
            answer = self.connection.getresponse()
        except ConnectionError:  # the server may have closed the connection after its last answer
            self.close()
            self.connection.request(*request)
            answer = self.connection.getresponse()
        return answer.status, answer.read()

    def must(self, method, path, body=None, media="application/json"):
        """The answer as JSON. It waits for a service that is not ready yet."""

        def answered():
            status, text = self.ask(method, path, body, media)
            check(status < 300 or status >= 500, f"{method} {path}: {status} {text}")
            return status < 300 and [json.loads(text or "null")]

        return wait_for(answered, f"an answer to {method} {path}", TIMEOUT, 0.2)[0]


def connect_sql(port, account):
    connection = pgwire.Connection(port, seconds=TIMEOUT, user=account.name)
    answer = connection.ask(pgwire.message("p", pgwire.text(account.password)))
    check(answer.status, f"{account.name} cannot log in to SQL: {answer.error}")
    return connection
