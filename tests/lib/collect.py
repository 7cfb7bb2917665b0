"""`ottla collect` with a broker, a folder of logs, and a reader of what has been committed."""

import collections
import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile

from lib import bound, wire
from lib.broker import Broker, ottla_binary
from lib.case import Failure, check, equal, run, unique, wait_for
from lib.records import headers_of, records_of

TIMEOUT = 90  # seconds
TRANSACTIONAL, CONTROL = 16, 32  # attributes of a batch
SMALL = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}

Record = collections.namedtuple("Record", "partition key value headers timestamp")


class Reader:
    """Reads a topic as a consumer with isolation.level=read_committed does, each time from where it was."""

    def __init__(self, bootstrap, topic, partitions):
        self.bootstrap, self.topic = bootstrap, topic
        self.offsets = [0] * partitions
        self.records = []

    def take(self, answer):
        partition = answer["partitionIndex"]
        aborted = [(a["producerId"], a["firstOffset"]) for a in answer["abortedTransactions"] or []]
        for fields, raw in headers_of(answer["records"] or b""):
            mine = [a for a in aborted if a[0] == fields["producerId"] and a[1] <= fields["baseOffset"]]
            self.offsets[partition] = fields["baseOffset"] + fields["lastOffsetDelta"] + 1
            if fields["attributes"] & CONTROL:
                aborted = [a for a in aborted if a not in mine]
            elif not mine:
                check(fields["attributes"] & TRANSACTIONAL, "a batch is outside of a transaction")
                self.records += [Record(partition, key, value, dict(headers), fields["baseTimestamp"])
                                 for _, key, value, headers in records_of(raw)]

    def read(self):
        """True if it has come to the end, and no transaction is open."""
        asked = [{"partition": p, "fetchOffset": offset, "partitionMaxBytes": 16 << 20} for p, offset in enumerate(self.offsets)]
        try:
            with wire.Connection(self.bootstrap, seconds=TIMEOUT) as connection:
                answers = connection.call("Fetch", 12, maxWaitMs=0, minBytes=1, maxBytes=48 << 20, isolationLevel=1, sessionEpoch=-1,
                                          topics=[{"topic": self.topic, "partitions": asked}])["responses"][0]["partitions"]
        except (OSError, wire.Closed):
            return False

        for answer in answers:
            self.take(answer)
        return all(not a["errorCode"] and self.offsets[a["partitionIndex"]] >= a["highWatermark"] for a in answers)


class Host:
    """A folder with logs and an agent's state. broker: one that runs; otherwise it has one of its own, with these settings."""

    def __init__(self, broker=None, partitions=3, settings=None):
        self.folder = os.path.realpath(tempfile.mkdtemp(prefix="collect-"))
        self.own_broker = None if broker else Broker("ottla", extra={**SMALL, **(settings or {})}).start()
        self.broker = broker or self.own_broker
        self.address = self.broker.bootstrap  # as the agent has it
        self.partitions, self.agent = partitions, None
        self.start_over()

    def start_over(self, *topic_options):
        """With another topic, and folders for the logs and the state that are empty."""
        self.kill()
        self.topic = unique("logs")
        self.logs, self.state, self.output = (os.path.join(self.folder, self.topic, name) for name in ("logs", "state", "output"))
        os.makedirs(self.logs)
        self.create_topic(*topic_options)

    def create_topic(self, *options):
        self.ottla("topic", "create", self.topic, "-p", self.partitions, *options)
        self.reader = Reader(self.broker.bootstrap, self.topic, self.partitions)

    def ottla(self, *words, **more):
        return run([ottla_binary(), *words, "-b", self.broker.bootstrap], **more)

    def path(self, name):
        return os.path.join(self.logs, name)

    def write(self, name, data, mode="ab"):
        os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
        with open(self.path(name), mode) as file:
            file.write(data if isinstance(data, bytes) else b"".join(line + b"\n" for line in data))

    def rename(self, name, to):
        os.rename(self.path(name), self.path(to))

    # ---- the agent ----

    def command(self, *words):
        return [ottla_binary(), "collect", "-b", self.address, "--topic", self.topic, "--state", self.state, *map(str, words)]

    def start(self, *words, prefix=()):
        """Patterns are relative to the folder of the logs."""
        with open(self.output, "ab") as output:
            self.agent = bound.popen([*prefix, *self.command(*words)], stdin=subprocess.DEVNULL, stdout=output, stderr=output, cwd=self.logs)

    def once(self, *words, status=0):
        """Returns what it has said."""
        got = subprocess.run(self.command("--once", *words), capture_output=True, timeout=TIMEOUT, check=False, cwd=self.logs)
        said = got.stderr.decode(errors="replace")
        equal(got.returncode, status, f"the status of a run that said {said!r}")
        return said

    def stop(self):
        self.agent.send_signal(signal.SIGTERM)
        equal(self.agent.wait(TIMEOUT), 0, f"the status after SIGTERM; it said {self.said()!r}")

    def kill(self):
        if self.agent:
            self.agent.kill()
            self.agent.wait()

    def said(self):
        with contextlib.suppress(FileNotFoundError), open(self.output, encoding="utf-8", errors="replace") as output:
            return output.read()
        return ""

    def wait(self, condition, what):
        try:
            return wait_for(condition, what, TIMEOUT)
        except Failure as e:
            raise Failure(f"{e}; the agent said:\n{self.said()[-2000:]}") from None

    def wait_until_said(self, text):
        self.wait(lambda: text in self.said(), f"{text!r} in the agent's log")

    def status(self):
        """What the agent has last written of itself; {} before that."""
        with contextlib.suppress(FileNotFoundError), open(os.path.join(self.state, "status.json"), encoding="utf-8") as file:
            return json.load(file)
        return {}

    def open_files(self):
        paths = []
        for fd in os.listdir(f"/proc/{self.agent.pid}/fd"):
            with contextlib.suppress(FileNotFoundError):
                paths.append(os.readlink(f"/proc/{self.agent.pid}/fd/{fd}"))
        return paths

    # ---- the topic ----

    def records(self):
        self.wait(self.reader.read, "the end of the topic")
        return self.reader.records

    def values(self, by_key=False):
        """{header `path`, or the key: values}; checks that each key stays in one partition."""
        values, partitions = collections.defaultdict(list), {}
        for record in self.reader.records:
            equal(partitions.setdefault(record.key, record.partition), record.partition, f"the partition of {record.key}")
            values[os.fsdecode(record.key if by_key else record.headers["path"])].append(record.value)
        return dict(values)

    def expect(self, wanted, by_key=False):
        """Waits until the topic has as many records as {path: values}, and compares them."""
        count = sum(map(len, wanted.values()))

        def has_all():
            is_running = self.agent and self.agent.poll() is None
            return self.reader.read() and (len(self.reader.records) >= count or not is_running)

        with contextlib.suppress(Failure):
            wait_for(has_all, "", TIMEOUT)

        got = self.values(by_key)
        for path in sorted({*got, *wanted}):
            ours, theirs = got.get(path, []), wanted.get(path, [])
            at = next((i for i, (a, b) in enumerate(zip(ours, theirs)) if a != b), min(len(ours), len(theirs)))
            equal(ours[at:at + 3], theirs[at:at + 3], f"the agent said {self.said()[-1500:]!r}; {path} has {len(ours)} records of "
                  f"{len(theirs)}, from number {at} on")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
        if self.own_broker:
            self.own_broker.close()
        shutil.rmtree(self.folder, ignore_errors=True)


def numbered(name, first, last):
    return [f"{name} {n}".encode() for n in range(first, last + 1)]
