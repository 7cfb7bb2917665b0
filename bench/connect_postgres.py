"""The part of bench/connect about PostgreSQL: in and out, by `ottla web` and by the real Debezium in Kafka Connect.

In: inserts of five columns, in transactions of 1,000, become JSON without schemas. Both write exactly once.
Out: the change events of such inserts, as JSON with schemas, which Debezium's sink needs, are upserted. They wait in the topic.

Each contender runs alone in a process of its own, and has one round to warm up before those that count. The figures are that process's
median processor time for a round, and the most memory that it has held. The JVM has the options of Kafka's connect-distributed.sh."""

import contextlib
import json
import os
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), os.pardir, "tests")
sys.path[:0] = [TESTS, os.path.join(TESTS, "connect")]
from lib.broker import Broker, ottla_binary  # noqa: E402
from lib.case import equal, run, wait_for  # noqa: E402
from lib.connect import PLAIN_JSON, ConnectWeb  # noqa: E402
from lib.family import family, family_seconds, memory  # noqa: E402
from lib.postgres import Postgres  # noqa: E402

from postgres_sink import tools as sink_tools  # noqa: E402
from postgres_source import tools as source_tools  # noqa: E402

COLUMNS = "(id bigint primary key, customer text not null, amount numeric(10, 2), paid boolean, created timestamp)"
VALUES = "i, 'customer ' || i % 1000, i % 100000 / 100.0, i % 3 > 0, timestamp '2026-01-01' + i * interval '1 second'"
JVM_OPTIONS = ["-Xms256M", "-Xmx2G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]
TRANSACTION_ROWS, TIMEOUT = 1000, 900
# The most that ottla may take, as a part of what Debezium takes.
SECONDS_GOAL, MEMORY_GOAL = 1 / 5, 1 / 10


class Worker(NamedTuple):
    name: str
    pid: int
    ask: Callable[..., Any]  # (method, path, body): the answer, or None


class Figures(NamedTuple):
    seconds: float
    mebibytes: float


@contextlib.contextmanager
def ottla_worker(bootstrap: str, name: str, allowed_paths: str = "") -> Iterator[Worker]:
    settings = {f"ottla.connect.{topic}.storage.topic": f"{name}-{topic}" for topic in ("config", "offset", "status")}
    with ConnectWeb(bootstrap, {"ottla.connect.group.id": name, "ottla.connect.allowed.paths": allowed_paths, **settings}) as connect:

        def ask(method: str, path: str, body: Any = None) -> Any:
            status, answer = connect.ask(method, path, body)
            if status == 400:
                sys.exit(f"{method} {path}: {answer}")
            return answer if status < 300 else None

        yield Worker(name, connect.web.process.pid, ask)


@contextlib.contextmanager
def debezium_worker(bootstrap: str, name: str, jars: list[str]) -> Iterator[Worker]:
    with tempfile.TemporaryDirectory() as folder:
        worker = sink_tools.debezium_worker(folder, bootstrap, name, jars)
        # The tests' options make a JVM that starts fast and runs slowly.
        worker.command = ["java", *JVM_OPTIONS, *(word for word in worker.command[1:] if not word.startswith("-X"))]
        with worker:
            yield Worker(name, worker.process.pid, worker.ready().ask)


def create(worker: Worker, config: dict[str, str]) -> None:
    wait_for(lambda: worker.ask("PUT", f"/connectors/{worker.name}/config", config), f"{worker.name} to be created", TIMEOUT, 0.5)
    wait_for_state(worker, "RUNNING")


def wait_for_state(worker: Worker, state: str) -> None:
    def reached() -> bool:
        tasks = (worker.ask("GET", f"/connectors/{worker.name}/status") or {}).get("tasks", [])
        if tasks and tasks[0]["state"] == "FAILED":
            sys.exit(f"{worker.name} has failed: {tasks[0]['trace']}")
        return bool(tasks) and tasks[0]["state"] == state

    wait_for(reached, f"{worker.name} to be {state}", TIMEOUT, 0.2)


def figures_of(worker: Worker, seconds: list[float]) -> Figures:
    """The first round does not count."""
    most_bytes = sum(memory(process, "VmHWM") for process in family(worker.pid))
    return Figures(statistics.median(seconds[1:]), most_bytes / (1 << 20))


class Stream:
    """A source for a new table, which has the worker's name."""

    def __init__(self, worker: Worker, database: Postgres, bootstrap: str, converters: dict[str, str]) -> None:
        self.database, self.bootstrap, self.name = database, bootstrap, worker.name
        self.topic, self.rows = f"{self.name}.public.{self.name}", 0
        database.rows(f"create table {self.name} {COLUMNS}; create publication {self.name} for table {self.name}")
        run([ottla_binary(), "topic", "create", self.topic, "-p", "1", "-b", bootstrap])

        config = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
                  "database.hostname": "127.0.0.1", "database.port": str(database.port), "database.user": "ottla",
                  "database.password": "unused", "database.dbname": "ottla", "snapshot.mode": "no_data",
                  "table.include.list": f"public.{self.name}"}  # fmt: skip
        create(worker, config | dict.fromkeys(("topic.prefix", "slot.name", "publication.name"), self.name) | converters)
        streaming = f"select 1 from pg_replication_slots join pg_stat_replication on pid = active_pid where slot_name = '{self.name}'"
        wait_for(lambda: database.rows(f"{streaming} and state = 'streaming'"), f"{self.name} to stream", TIMEOUT, 0.2)

    def last_id(self) -> int:
        command = [ottla_binary(), "consume", self.topic, "-e", "--from", "-20", "--isolation", "read_committed", "-b", self.bootstrap]
        values = [json.loads(line) for line in run(command).splitlines()]
        return int(values[-1].get("payload", values[-1])["after"]["id"]) if values else 0

    def insert(self, rows: int) -> None:
        """Returns when the last of them is committed in the topic."""
        first, self.rows = self.rows + 1, self.rows + rows
        self.database.rows(f"""do $$ begin for start in {first}..{self.rows} by {TRANSACTION_ROWS} loop
            insert into {self.name} select {VALUES} from generate_series(start, least(start + {TRANSACTION_ROWS - 1}, {self.rows})) i;
            commit; end loop; end $$""")
        wait_for(lambda: self.last_id() == self.rows, f"{self.rows} rows in {self.topic}", TIMEOUT, 0.2)


def measure_in(worker: Worker, database: Postgres, bootstrap: str, rows: int, rounds: int) -> Figures:
    stream, seconds = Stream(worker, database, bootstrap, PLAIN_JSON), []
    for _ in range(1 + rounds):
        before = family_seconds(worker.pid)
        stream.insert(rows)
        seconds.append(family_seconds(worker.pid) - before)
    return figures_of(worker, seconds)


def measure_out(worker: Worker, database: Postgres, bootstrap: str, rows: int, rounds: int) -> Figures:
    with ottla_worker(bootstrap, f"for_{worker.name}") as feeder:
        stream, seconds = Stream(feeder, database, bootstrap, {}), []
        database.rows(f"create table {worker.name} {COLUMNS}")
        create(worker, sink_tools.sink_config(database.port, stream.topic, sink_tools.UPSERT, {"collection.name.format": worker.name}))

        for _ in range(1 + rounds):
            worker.ask("PUT", f"/connectors/{worker.name}/pause")
            wait_for_state(worker, "PAUSED")
            stream.insert(rows)

            before = family_seconds(worker.pid)
            worker.ask("PUT", f"/connectors/{worker.name}/resume")
            wait_for(lambda: database.rows(f"select 1 from {worker.name} where id = {stream.rows}"), "the last row", TIMEOUT, 0.2)
            seconds.append(family_seconds(worker.pid) - before)

    equal(database.rows(f"select count(*) from (table {stream.name} except table {worker.name}) missing"), [["0"]], "rows that differ")
    return figures_of(worker, seconds)


def compare(rows: int, rounds: int) -> None:
    """Prints the figures."""
    directions = [("in", measure_in, source_tools.debezium_jars()), ("out", measure_out, sink_tools.debezium_jars())]
    with Postgres(wal_level="logical") as database, Broker("ottla") as broker:
        broker.start()
        for direction, measure, jars in directions:
            with ottla_worker(broker.bootstrap, f"ottla_{direction}") as worker:
                ours = measure(worker, database, broker.bootstrap, rows, rounds)
            with debezium_worker(broker.bootstrap, f"debezium_{direction}", jars) as worker:
                theirs = measure(worker, database, broker.bootstrap, rows, rounds)

            print(f"PostgreSQL {direction}, {rows:,} rows")
            for name, figures in (("ottla", ours), ("Debezium", theirs)):
                print(f"  {name:<10}{figures.seconds:8.2f} s of a processor{figures.mebibytes:8.0f} MiB")
            seconds, bytes_ratio = ours.seconds / theirs.seconds, ours.mebibytes / theirs.mebibytes
            print(f"  ottla takes {seconds:.1%} of the time (goal: {SECONDS_GOAL:.0%})",
                  f"and {bytes_ratio:.1%} of the memory (goal: {MEMORY_GOAL:.0%})", flush=True)  # fmt: skip
