"""What the tests of a run share: brokers, the JVM of Kafka's tools, clients' programs, the sanitizers' reports."""

import os
import pathlib
import sys
import tempfile
import threading

from lib import tools
from lib.broker import NO_RETENTION, Broker, reference
from lib.case import ROOT

TAIL = 60  # lines shown of a failed test, and half as many of its broker's log


class Unavailable(Exception):
    """A fixture is not available on this machine."""


class Fixtures:
    """What tests need, made when the first one asks: each gives environment variables, or raises
    Unavailable."""

    def __init__(self, args, processes):
        self.args, self.processes = args, processes
        self.lock, self.locks, self.made, self.broken = threading.Lock(), {}, {}, {}
        self.brokers = {}

    def get(self, name):
        with self.lock:
            lock = self.locks.setdefault(name, threading.Lock())
        with lock:
            if name in self.broken:
                raise self.broken[name]
            if name in self.brokers and not self.brokers[name].alive():
                self.made.pop(
                    name, None
                )  # it died under a test, which failed for it; the next ones get a new one
            if name not in self.made:
                try:
                    self.made[name] = self.make(name)
                except reference.Unavailable as e:
                    self.broken[name] = Unavailable(str(e))
                    raise self.broken[name] from None
                except Exception as e:
                    self.broken[name] = (
                        e  # once is enough: the next test fails, or is skipped, for the same reason
                    )
                    raise
            return self.made[name]

    def make(self, name):
        if name == "broker":
            if os.environ.get("BOOTSTRAP"):
                return {}
            broker = self.start(name, self.args.broker)
            return {
                "BOOTSTRAP": broker.bootstrap,
                "BROKER_KIND": broker.kind,
                "BROKER_PID": str(broker.process.pid),
            }
        if name == "reference":
            tools.prepare()
            broker = self.start(name, "kafka")
            return {"REFERENCE": broker.bootstrap, "REFERENCE_DATA": broker.data}
        if name == "java":
            tools.prepare()
            return self.begin(name, tools.Server()).environment
        return self.setup(name)

    def start(self, name, kind):
        # A shared broker outlives the ten minutes after which it would delete some case's empty group.
        return self.begin(name, Broker(kind, extra={**NO_RETENTION, "offsets.retention.check.interval.ms": 24 * 3600 * 1000}))

    def begin(self, name, server):
        if name in self.brokers:
            self.brokers[name].close()
        self.brokers[name] = server
        return server.start()

    def setup(self, name):
        """Asks tests/clients/setup for a client's program or packages; its last line has VARIABLE=VALUE."""
        with tempfile.TemporaryFile("w+", encoding="utf-8") as output:
            status = self.processes.run([sys.executable, os.path.join(ROOT, "tests", "clients", "setup"), name], 600, output, {}).status
            output.seek(0)
            lines = [line.strip() for line in output if line.strip()] or ["no output"]
        if status == 3:
            raise Unavailable(lines[-1])
        if status != 0:
            raise RuntimeError(
                f"tests/clients/setup {name} failed with status {status}:\n" + "\n".join(lines[-TAIL:])
            )
        return dict([lines[-1].split("=", 1)])

    def died(self, needs):
        """If a broker that a test uses has ended, says how."""
        for name in needs:
            broker = self.brokers.get(name)
            if broker and not broker.alive():
                what = "the JVM of Kafka's tools" if name == "java" else "the broker"
                return f"{what} died with status {broker.process.returncode}"
        return None

    def marks(self):
        """The present length of each broker's log."""
        return {name: os.path.getsize(b.log) for name, b in self.brokers.items() if os.path.exists(b.log)}

    def logs(self, needs, marks):
        """What brokers have logged since then, without routine lines; everything if a broker died."""
        for name in needs:
            broker = self.brokers.get(name)
            if not broker or not os.path.exists(broker.log) or (name != "broker" and broker.alive()):
                continue
            with open(broker.log, encoding="utf-8", errors="replace") as f:
                f.seek(marks.get(name, 0))
                lines = [s for s in f if not broker.alive() or " INFO " not in s][-TAIL // 2 :]
            if lines:
                yield f"--- log of {name} during the test:\n{''.join(lines)}"


class SanitizerReports:
    """Sanitizers write their reports into one folder. So none is overlooked because a test kills its node, or expects
    a command to fail."""

    def __init__(self):
        self.folder = tempfile.TemporaryDirectory(prefix="ottla-sanitizers-")
        self.used = [name for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS") if name in os.environ]
        for name in self.used:
            os.environ[name] += f":log_path={self.folder.name}/report"

    def texts(self):
        return [path.read_text(errors="replace") for path in sorted(pathlib.Path(self.folder.name).iterdir())]
