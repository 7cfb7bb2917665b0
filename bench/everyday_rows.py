"""The rows of bench/everyday. An instance belongs to one broker: it is prepared once, and measured in each round."""

import argparse
import functools
import json
import os
import random
import shlex
import shutil
from collections.abc import Callable
from typing import Any, NamedTuple

from everyday_nodes import LONG_S, Node, in_background, shell
from lib.case import Failure, processor_seconds, wait_for
from page_cache import fill_page_cache

RATE = 1000  # records a second in the stream
PROMPT_CHORES = {"log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 200, "log.segment.delete.delay.ms": 0,
                 "log.cleaner.backoff.ms": 100}


class Result(NamedTuple):
    figure: float
    work: float  # what was done meanwhile, in the row's unit


@functools.cache
def json_events(count: int) -> str:
    """Lines of about 200 bytes, which compress as an application's events do."""
    rng = random.Random(7)
    states, cities = ("placed", "paid", "packed", "shipped", "returned"), ("Lagos", "Lima", "Osaka", "Oslo", "Perth", "Pune")
    return "".join(json.dumps({
        "order": rng.randbytes(8).hex(), "time": 1_800_000_000_000 + 3 * number, "customer": rng.randrange(200_000), "state": rng.choice(states),
        "article": f"catalogue/item-{rng.randrange(8000)}", "cents": rng.randrange(20_000), "city": rng.choice(cities),
        "source": f"checkout-service/4.{rng.randrange(16)} (linux; amd64)"}) + "\n" for number in range(count))


class Row:
    without: tuple[str, ...] = ("floor",)  # the brokers that cannot take part
    settings: dict[str, Any] = {}
    has_tls = False
    unit = "MiB"

    def __init__(self, node: Node, args: argparse.Namespace) -> None:
        self.node, self.args = node, args
        self.events = os.path.join(node.folder, "events")
        self.output = os.path.join(node.folder, "output")

    def prepare(self) -> None:
        pass

    def measure(self, number: int) -> Result:
        raise NotImplementedError

    def scaled(self, size: int) -> int:
        return max(1, round(size * self.args.scale))

    def stream(self, topic: str) -> dict[str, float]:
        return self.node.load(f"e2e -t {topic} -s 100 -r {RATE} -d {self.args.seconds}")

    def write_events(self) -> None:
        with open(self.events, "w", encoding="ascii") as file:
            file.write(json_events(self.scaled(400_000)))

    def send_events(self, topic: str, codec: str = "none", batch: int = 1_000_000, options: str = "") -> str:
        """The command that does it."""
        return (f"kcat -P -b {self.node.bootstrap} -t {topic} -z {codec} -X batch.size={batch} -X linger.ms=50 -X enable.idempotence=true "
                f"{options} -l {shlex.quote(self.events)}")

    def output_size(self) -> int:
        return os.path.getsize(self.output) if os.path.exists(self.output) else 0


# ---- processor time ----

class Compressed(Row):
    def __init__(self, codec: str, batch: int, node: Node, args: argparse.Namespace) -> None:
        super().__init__(node, args)
        self.command = self.send_events("json", codec, batch)

    def prepare(self) -> None:
        self.write_events()
        self.node.create("json")

    def measure(self, number: int) -> Result:
        stored, used = self.node.stored_mib("json"), processor_seconds(self.node.process.pid)
        shell(self.command)
        used = processor_seconds(self.node.process.pid) - used
        return Result(used * 2**30 / os.path.getsize(self.events), self.node.stored_mib("json") - stored)


class Watched(Row):
    """The stream goes to one partition of a topic, and a second consumer reads all partitions."""
    unit = "records"

    def __init__(self, partitions: int, reader: str, node: Node, args: argparse.Namespace) -> None:
        super().__init__(node, args)
        self.partitions = self.scaled(partitions)
        self.command = {"unread": "",
                        "kcat": f"kcat -C -b {node.bootstrap} -t wide -o 0 -q -u -f .",
                        "session": node.load_command(f"watch -t wide -n {self.partitions} -d {LONG_S}")}[reader]

    def prepare(self) -> None:
        self.node.create("wide", self.partitions)

    def trickle_until_read(self, records: int) -> None:
        """Sends a few records at a time, until the second consumer has read so many in all."""
        wait_for(lambda: self.output_size() >= records or not self.node.load("e2e -t wide -r 100 -d 0.2"), "the second consumer to read", 90)

    def measure(self, number: int) -> Result:
        if not self.command:
            return Result(self.stream("wide")["cpu_us_per_request"], 0)

        # A reader that is starved of processor time would fetch less often, and make a record look cheap.
        with in_background(f"{self.command} >> {shlex.quote(self.output)}", niceness=0):
            self.trickle_until_read(self.output_size() + 1)
            self.trickle_until_read(self.output_size() + 100)  # by then it has added all partitions
            before = self.output_size()
            cost = self.stream("wide")["cpu_us_per_request"]
            read = self.output_size() - before

            # kcat can take seconds for one response, so it may finish late.
            wait_for(lambda: self.output_size() - before >= int(RATE * self.args.seconds), "the second consumer to read the whole stream", 90)
        if not read:
            raise Failure("the second consumer read nothing during the measurement")
        return Result(cost, read)


# ---- latency beside a neighbour ----

class Alone(Row):
    without = ()

    def measure(self, number: int) -> Result:
        return Result(self.stream("quiet")["p99_ms"], 0)


class Neighbour(Row):
    topic = ""  # for a neighbour that needs a new one in each round
    figure = "p99_ms"

    def begin_round(self) -> str:
        """Returns the shell command that does the work, or makes the broker do it."""
        raise NotImplementedError

    def progress(self) -> float:
        """A number that grows with the work."""
        return self.node.io_mib("rchar")

    def least_work(self) -> float:
        return self.args.seconds / 2  # the stream itself moves a sixth of a MiB a second

    def end_round(self) -> None:
        """Leaves no work for the next broker's turn."""

    def measure(self, number: int) -> Result:
        self.topic = f"round{number}"
        command = self.begin_round()
        if self.args.fill_cache:
            fill_page_cache(self.node.folder)
        before = self.progress()
        with in_background(f"sleep 0.1; {command}"):  # the stream starts first
            latency = self.stream("quiet")[self.figure]
            work = self.progress() - before

        if work < self.least_work():
            raise Failure(f"the neighbour did too little during the measurement: {work:.1f} {self.unit}")
        self.end_round()
        return Result(latency, work)


def repeated(command: str) -> str:
    return f"while true; do {command}; done"


class Unrelated(Neighbour):
    """A program that never talks to the broker. It shows what the machine adds to the other rows."""
    without = ()
    unit = "rounds"

    def __init__(self, work: str, node: Node, args: argparse.Namespace) -> None:
        super().__init__(node, args)
        self.work = work.format(file=shlex.quote(self.events))

    def begin_round(self) -> str:
        return repeated(f"{self.work}; echo >> {shlex.quote(self.output)}")

    def progress(self) -> float:
        return self.output_size()


class OldReader(Neighbour):
    without = ()
    unit = "MiB from the disk"

    def prepare(self) -> None:
        self.node.fill("old", self.scaled(3000))

    def begin_round(self) -> str:
        self.node.write_out("old", evict=True)
        return self.node.load_command(f"fetch -t old -n 4 -c 4 -d {LONG_S}")

    def progress(self) -> float:
        return self.node.io_mib("read_bytes")


class TlsReaders(Neighbour):
    """They read old records from the page cache again and again, so the broker's work is to verify and to encrypt them."""
    has_tls = True

    def __init__(self, figure: str, node: Node, args: argparse.Namespace) -> None:
        super().__init__(node, args)
        self.figure = figure

    def prepare(self) -> None:
        self.node.fill("old", self.scaled(1000))
        self.node.write_out("old")

    def begin_round(self) -> str:
        return self.node.load_command(f"fetch -t old -n 4 -c 24 -l -d {LONG_S}")


class BulkWriter(Neighbour):
    without = ()

    def prepare(self) -> None:
        self.node.create("bulk", 4)

    def begin_round(self) -> str:
        return self.node.load_command(f"produce -t bulk -n 4 -c 4 -b 65536 -s 1000 -r {self.scaled(3200)} -d {LONG_S}")

    def progress(self) -> float:
        return self.node.stored_mib("bulk")

    def least_work(self) -> float:
        return self.scaled(200) * self.args.seconds / 2

    def end_round(self) -> None:
        self.node.write_out("bulk")


class GzipWriter(Neighbour):
    unit = "records"

    def prepare(self) -> None:
        self.write_events()
        self.node.create("json")

    def begin_round(self) -> str:
        return repeated(self.send_events("json", "gzip"))

    def progress(self) -> float:
        return self.node.load("offsets -t json")["end"]


class FirstWriter(Neighbour):
    unit = "partitions"

    def begin_round(self) -> str:
        self.node.create(self.topic, self.scaled(1000))
        return f"seq {self.scaled(100_000)} | kcat -P -b {self.node.bootstrap} -t {self.topic} -X sticky.partitioning.linger.ms=0"

    def progress(self) -> float:
        return sum(os.path.getsize(os.path.join(self.node.data, path)) > 0 for path in self.node.segments(self.topic))

    def least_work(self) -> float:
        return self.scaled(1000) / 2


class Lister(Neighbour):
    without = ("floor", "kafka")  # Kafka needs minutes to create the partitions
    unit = "listings"

    def prepare(self) -> None:
        for number in range(10):
            self.node.create(f"listed{number}", self.scaled(9000))

    def begin_round(self) -> str:
        return repeated(f"kcat -L -b {self.node.bootstrap}; echo >> {shlex.quote(self.output)}; sleep 0.3")

    def progress(self) -> float:
        return self.output_size()


class Retention(Neighbour):
    settings = PROMPT_CHORES

    def begin_round(self) -> str:
        self.node.fill(self.topic, self.args.retention_gb * 1e9 / 2**20 * self.args.scale)
        self.node.write_out(self.topic)
        return self.node.ottla_command(f"topic alter {self.topic} --force -c retention.ms=1")

    def progress(self) -> float:
        return -self.node.stored_mib(self.topic)

    def end_round(self) -> None:
        wait_for(lambda: not self.node.stored_mib(self.topic), "retention to delete everything", 300)


class Cleaner(Neighbour):
    settings = PROMPT_CHORES
    dirty_mib = 0.0

    def prepare(self) -> None:
        self.write_events()

    def begin_round(self) -> str:
        self.node.create(self.topic, 1, f"segment.bytes={self.scaled(32) << 20}")
        for _ in range(6):  # the text before the first comma is the key
            shell(self.send_events(self.topic, batch=65536, options="-K ,"))
        self.node.write_out(self.topic)
        self.dirty_mib = self.node.stored_mib(self.topic)
        return self.node.ottla_command(f"topic alter {self.topic} --force -c cleanup.policy=compact")

    def end_round(self) -> None:
        wait_for(lambda: self.node.stored_mib(self.topic) < self.dirty_mib / 2, "the cleaner to finish", 300)


class Follower(Neighbour):
    """A second broker gets replicas of a topic that is not in the page cache."""
    settings = PROMPT_CHORES

    def prepare(self) -> None:
        self.node.fill("old", self.scaled(3000))
        self.follower = Node(self.node.stack, self.node.name, self.settings, joins=self.node)

    def assign(self, replicas: list[int]) -> None:
        partitions = [{"partitionIndex": index, "replicas": replicas} for index in range(4)]
        self.node.call("AlterPartitionReassignments", 0, topics=[{"name": "old", "partitions": partitions}])

    def begin_round(self) -> str:
        self.node.write_out("old", evict=True)
        return "true"

    def stream(self, topic: str) -> dict[str, float]:
        self.assign([1, 2])
        return super().stream(topic)

    def progress(self) -> float:
        return self.follower.stored_mib("old")

    def end_round(self) -> None:
        self.assign([1])
        wait_for(lambda: not self.follower.segments("old"), "the follower to delete its replicas", 300)


class Backup(Neighbour):
    def prepare(self) -> None:
        self.node.fill("old", self.scaled(3000))

    def begin_round(self) -> str:
        self.node.write_out("old", evict=True)
        os.makedirs(store := os.path.join(self.output, self.topic))
        return self.node.ottla_command(f"backup create --topics old --to {shlex.quote(store)}")

    def end_round(self) -> None:
        shutil.rmtree(self.output, ignore_errors=True)


class SqlScan(Neighbour):
    def prepare(self) -> None:
        self.write_events()
        self.node.create("json", 4)
        for _ in range(10):
            shell(self.send_events("json"))

    def begin_round(self) -> str:
        self.node.write_out("json", evict=True)
        return repeated(self.node.ottla_command("sql 'SELECT city, sum(cents) FROM \"json\" GROUP BY 1'"))


class Entry(NamedTuple):
    kind: type[Row]
    make: Callable[[Node, argparse.Namespace], Row]


def entry(kind: type[Row], *parameters: Any) -> Entry:
    return Entry(kind, functools.partial(kind, *parameters))


ROWS = {
    **{f"cpu {codec}, batches of {batch}": entry(Compressed, codec, batch)
       for codec in ("none", "lz4", "snappy", "zstd", "gzip") for batch in (16_384, 1_000_000)},
    "idle 2,000 partitions, unread": entry(Watched, 2000, "unread"),
    **{f"idle {count:,} partition{'s' * (count > 1)}, {reader}": entry(Watched, count, reader)
       for reader in ("session", "kcat") for count in (1, 2000, 20_000)},
    "p99 alone": entry(Alone),
    "p99 unrelated computing": entry(Unrelated, "head -c 8M /dev/urandom | gzip | wc -c"),
    "p99 unrelated writes to the disk": entry(Unrelated, "dd if=/dev/zero of={file} bs=1M count=128 conv=fdatasync"),
    "p99 a reader of old data": entry(OldReader),
    **{f"{figure} 24 readers of old data with TLS": entry(TlsReaders, f"{figure}_ms") for figure in ("p50", "p99")},
    "p99 a writer of 200 MiB/s": entry(BulkWriter),
    "p99 large gzip batches": entry(GzipWriter),
    "p99 first writes to 1,000 partitions": entry(FirstWriter),
    "p99 listing 90,000 partitions": entry(Lister),
    "p99 retention": entry(Retention),
    "p99 the cleaner": entry(Cleaner),
    "p99 a follower catching up": entry(Follower),
    "p99 a backup": entry(Backup),
    "p99 a scan by SQL": entry(SqlScan),
}
