"""Gives one server.properties to `ottla storage info` and to `ottla server`, and many to Apache Kafka's own parsers."""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import time
import typing

from lib.broker import free_port, ottla_binary
from lib.case import ROOT, Skip, case_folder, check, run

sys.path.insert(0, os.path.join(ROOT, "tests", "reference"))
import reference  # noqa: E402

START_SECONDS = 60
HANGS = "neither starts nor ends"


class Outcome(typing.NamedTuple):
    """status: the exit status; 0 for a server that has started, or HANGS."""

    status: int | str
    said: str


def lines(settings):
    """A value of None leaves its key out."""
    return "".join(f"{key}={value}\n" for key, value in settings.items() if value is not None)


def files_below(folder):
    """What any change would alter."""
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in [folder, *folder.rglob("*")]}


class Site:
    """A formatted directory and free ports for one combined node. Each try begins with the directory as it was last kept."""

    def __init__(self):
        self.folder = pathlib.Path(case_folder())
        self.data, self.kept, self.file = self.folder / "data", self.folder / "kept", self.folder / "server.properties"
        self.address, self.controller, self.spare = (f"127.0.0.1:{free_port()}" for _ in range(3))
        self.settings = {
            "process.roles": "broker,controller",
            "node.id": "1",
            "controller.quorum.voters": f"1@{self.controller}",
            "controller.listener.names": "CONTROLLER",
            "listeners": f"PLAINTEXT://{self.address},CONTROLLER://{self.controller}",
            "log.dirs": self.data,
            "ottla.journal.bytes": "0",
        }
        self.write(lines(self.settings))
        run([ottla_binary(), "storage", "format", "-t", reference.CLUSTER_ID, "-c", self.file])
        self.keep()

    def secured(self, protocol, **more):
        """The settings with a further listener, SECURE, at the spare address."""
        return self.settings | more | {
            "listeners": f"{self.settings['listeners']},SECURE://{self.spare}",
            "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:{protocol}",
        }  # fmt: skip

    def write(self, text):
        self.file.write_bytes(text if isinstance(text, bytes) else text.encode())

    def keep(self):
        shutil.rmtree(self.kept, ignore_errors=True)
        shutil.copytree(self.data, self.kept)

    def reset(self):
        shutil.rmtree(self.data)
        shutil.copytree(self.kept, self.data)

    def environment(self, more):
        return {**os.environ, "HOME": str(self.folder), "AWS_EC2_METADATA_DISABLED": "true", **(more or {})}

    def dry_run(self, env=None):
        got = subprocess.run([ottla_binary(), "storage", "info", "-c", self.file], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, cwd=self.folder, env=self.environment(env), timeout=START_SECONDS, check=False)  # fmt: skip
        return Outcome(got.returncode, got.stdout.decode(errors="replace"))

    @contextlib.contextmanager
    def server(self, env=None):
        """Yields the Outcome of its start, and kills it afterwards."""
        log = self.folder / "server.log"
        with log.open("wb") as out, subprocess.Popen([ottla_binary(), "server", self.file], stdin=subprocess.DEVNULL, stdout=out,
                                                     stderr=out, cwd=self.folder, env=self.environment(env)) as process:  # fmt: skip
            try:
                deadline, status = time.monotonic() + START_SECONDS, HANGS
                while status == HANGS and time.monotonic() < deadline:
                    time.sleep(0.003)
                    if process.poll() is not None:
                        status = process.returncode
                    elif b"Kafka Server started" in log.read_bytes():
                        status = 0
                yield Outcome(status, log.read_text(errors="replace"))
            finally:
                process.kill()

    def both(self, text, env=None):
        """The Outcomes of the dry run and of the start. Fails if the dry run changes a file."""
        self.write(text)
        self.reset()
        before = files_below(self.data)
        dry = self.dry_run(env)
        check(files_below(self.data) == before, f"the dry run has changed the directory:\n{text}")
        with self.server(env) as started:
            return dry, started


def kafka_reads(what, texts):
    """what: "settings" for KafkaConfig, "properties" for java.util.Properties alone. One JVM judges all texts. The result for each is None
    if it is refused, and otherwise a dict, which for "properties" has its keys and values."""
    folder = pathlib.Path(case_folder()) / "for-kafka"
    folder.mkdir(exist_ok=True)
    for number, text in enumerate(texts):
        (folder / str(number)).write_bytes(text if isinstance(text, bytes) else text.encode())

    try:
        command = reference.java(os.path.join(reference.HERE, "ReadSettings.java"), what)
    except reference.Unavailable as e:
        raise Skip(str(e)) from None
    said = run(command, stdin="".join(f"{folder / str(number)}\n" for number in range(len(texts))).encode(), seconds=600,
               env={"KAFKA_REF_LOG": "off"})  # fmt: skip

    answers = [line.split() for line in said.splitlines() if line.startswith(("=accepted", "=refused"))]
    check(len(answers) == len(texts), f"Kafka has judged {len(answers)} of {len(texts)} files")
    return [
        None if verdict == "=refused" else dict([bytes.fromhex(part).decode() for part in pair.split(":")] for pair in pairs)
        for verdict, *pairs in answers
    ]
