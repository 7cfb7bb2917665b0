"""Starts `ottla server --test` and talks with it: commands to its standard input, a line of JSON for each from its standard output.

The program ends when this process does, even if it is killed, because then the pipe to its standard input is closed."""

from __future__ import annotations

import json
import os
import select
import shutil
import subprocess
import sysconfig
import tempfile
import weakref
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import timedelta
from types import TracebackType
from typing import IO, Any, TypeVar

SECONDS = 60.0  # for an answer; a start takes milliseconds
Self = TypeVar("Self", bound="Server")
live: weakref.WeakSet[Server] = weakref.WeakSet()  # those whose log may explain why a test has failed


class ServerError(Exception):
    """The server does not start, has ended, or refuses a command; the text ends with its log."""


def program() -> str:
    """The path of the program: $OTTLA, the one that was installed with this package, or the first in $PATH."""
    own = os.path.join(sysconfig.get_path("scripts"), "ottla")
    found = os.environ.get("OTTLA") or (own if os.access(own, os.X_OK) else shutil.which("ottla"))
    if not found:
        raise ServerError("the program `ottla` is neither installed with this package nor in $PATH; $OTTLA may name it")
    return found


def as_text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


@dataclass(frozen=True)
class Node:
    id: int
    pid: int
    bootstrap: str
    http: str | None  # metrics and health


class Server:
    """A running Kafka of one node, which ends with the `with` block, by stop(), or with this process.

    settings are those of server.properties: {"message.max.bytes": 1000}."""

    def __init__(self, settings: Mapping[str, object] | None = None, *, _nodes: int = 1) -> None:
        command = [program(), "server", "--test", "--nodes", str(_nodes)]
        for key, value in (settings or {}).items():
            command += ["--override", f"{key}={as_text(value)}"]
        self._log: IO[bytes] = tempfile.TemporaryFile()  # pylint: disable=consider-using-with
        self._process = subprocess.Popen(  # pylint: disable=consider-using-with
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log, bufsize=0
        )
        self.bootstrap = ""
        live.add(self)
        try:
            about = self._answer()
        except ServerError:
            self.stop()
            raise
        self.bootstrap = about["bootstrap"]
        self.http: str | None = about["http"]
        self.pid: int = about["pid"]
        self.data: str = about["data"]
        self.nodes = [Node(**node) for node in about["nodes"]]

    def registry(self) -> str:
        """The URL of the schema registry. The first call starts it."""
        return str(self._command("registry")["registry"])

    def advance(self, time: timedelta | float) -> None:
        """Moves the server's time forward, in seconds. What is over by then has ended when this returns: retention, members of groups,
        transactions, offsets, tokens. Connections stay."""
        seconds = time.total_seconds() if isinstance(time, timedelta) else time
        self._command(f"advance {round(seconds * 1000)}")

    def clear(self) -> None:
        """Deletes all topics, schemas and groups, and returns to the real time."""
        self._command("clear")

    def log(self, since: int = 0) -> str:
        """What the server has logged, from a byte on; also after its end."""
        size = os.fstat(self._log.fileno()).st_size
        return os.pread(self._log.fileno(), max(size - since, 0), since).decode(errors="replace")

    def stop(self) -> None:
        """Ends it. Its data is gone."""
        assert self._process.stdin and self._process.stdout
        self._process.stdin.close()
        self._process.wait()
        self._process.stdout.close()

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.stop()

    def _command(self, line: str) -> dict[str, Any]:
        assert self._process.stdin
        try:
            self._process.stdin.write(line.encode() + b"\n")
        except (BrokenPipeError, ValueError):
            raise self._error("it has ended") from None
        return self._answer()

    def _answer(self) -> dict[str, Any]:
        assert self._process.stdout
        line = b""
        while not line.endswith(b"\n"):
            if not select.select([self._process.stdout], [], [], SECONDS)[0]:
                raise self._error(f"no answer within {SECONDS:g} s")
            piece = self._process.stdout.read(1 << 16)
            if not piece:
                raise self._error("it has ended")
            line += piece
        answer: dict[str, Any] = json.loads(line)
        if "error" in answer:
            raise self._error(answer["error"])
        return answer

    def _error(self, why: str) -> ServerError:
        return ServerError(f"ottla: {why}\n" + "\n".join(self.log().splitlines()[-20:]))


class Cluster(Server):
    """Several nodes, each broker and controller, numbered from 1."""

    def __init__(self, nodes: int = 3, settings: Mapping[str, object] | None = None) -> None:
        super().__init__(settings, _nodes=nodes)
        self._down: set[int] = set()

    def stop_node(self, number: int) -> None:
        """A controlled shutdown: the others take over what it leads."""
        self._command(f"stop {number}")
        self._down.add(number)

    def kill_node(self, number: int) -> None:
        """As by kill -9."""
        self._command(f"kill {number}")
        self._down.add(number)

    def start_node(self, number: int) -> None:
        """Starts a node again that was stopped or killed, with its data and at its address."""
        self._command(f"start {number}")
        self._down.discard(number)

    def start_all(self) -> None:
        """Starts those that were stopped or killed."""
        for number in sorted(self._down):
            self.start_node(number)
