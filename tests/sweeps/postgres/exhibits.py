"""Many small copies in one case. Each exhibit has its own schema and its own sink, and is judged by itself.

It passes if its copy becomes equal, or if a connector gives one of its excuses. A sink that has no excuse must not even warn."""

import dataclasses
import re
import time

from lib.case import wait_for
from lib.connect import TIMEOUT as API_TIMEOUT
from sweeps.postgres.judge import TIMEOUT, demand_stream, differences
from sweeps.postgres.tables import quote

# A sink that loses its search path finds these.
DECOYS = "create table t (id int primary key, n int, v text); insert into t select id, 0, 'decoy' from generate_series(1, 30) id"
NEW_COLUMN = "in the new column"  # this warning is true whenever the sink adds one, and excuses nothing


@dataclasses.dataclass
class Step:
    """SQL for the source's database and the copy's."""

    source: str = ""
    copy: str = ""
    beside_sink: str = ""  # see World.beside_sink


@dataclasses.dataclass
class Exhibit:
    name: str
    start: Step  # before the connectors
    changes: Step
    later: Step  # perhaps while the source is stopped
    extension: str = ""
    sink: dict = dataclasses.field(default_factory=dict)
    sink_says: str = ""  # excuses, as regular expressions
    source_says: str = ""  # it must also name the exhibit's schema
    schema: str = ""


def enter(connection, exhibit):
    connection.rows(f"set search_path = {exhibit.schema}, shared")


def transactions_of(sql, exhibit, side):
    """A line that begins with a letter begins a transaction."""
    return [one.replace("$schema", exhibit.schema).replace("$side", side) for one in re.split(r"\n(?=[a-z])", sql) if one.strip()]


def take_step(world, exhibit, step):
    """The copy comes first, as with an operator who knows of a migration."""
    enter(world.copy, exhibit)
    for sql in transactions_of(step.copy, exhibit, "copy"):
        world.copy.rows(sql.replace("$port", str(world.server.port)))
    if step.beside_sink:
        world.beside_sink(step.beside_sink)

    enter(world.source, exhibit)
    for sql in transactions_of(step.source, exhibit, "source"):
        world.write(sql)


def prepare_database(connection, exhibits):
    """The schema `shared` has the types and extensions."""
    connection.rows("alter schema public rename to shared; create schema public")
    for number, exhibit in enumerate(exhibits):
        exhibit.schema = f"x{number:03}"
        connection.rows(f"create schema {exhibit.schema}")
    for extension in {exhibit.extension for exhibit in exhibits} - {""}:
        connection.rows(f"create extension if not exists {quote(extension)} schema shared cascade")


def start_sink(world, exhibit):
    own = {"topics.regex": rf"db\.{exhibit.schema}\..*", "connection.url": world.sink_url(f"{exhibit.schema},shared")}
    world.start(exhibit.schema, world.sink_config | own | exhibit.sink)


class Judge:
    def __init__(self, world, exhibits):
        self.world, self.open = world, list(exhibits)  # those that have neither failed nor been excused
        self.said = {}  # by each connector, at any time

    def listen(self):
        """Returns the sinks that have stopped."""
        stopped = set()
        for name, about in self.world.node.expect(200, "GET", "/connectors?expand=status").items():
            for task in about["status"]["tasks"]:
                self.said.setdefault(name, set()).update(task.get("trace", "").splitlines())
                if task["state"] == "FAILED" and name != "source":
                    stopped.add(name)
                elif task["state"] == "FAILED" and task["trace"] not in self.world.repaired:
                    self.world.repaired.add(task["trace"])
                    self.world.repair(name, task["trace"])
        return stopped

    def sink_lines(self, exhibit):
        return sorted(self.said.get(exhibit.schema, ()))

    def is_excused(self, exhibit):
        by_source = [line for line in self.said.get("source", ()) if f"{exhibit.schema}." in line]
        excuses = ((exhibit.sink_says, self.sink_lines(exhibit)), (exhibit.source_says, by_source))
        return any(pattern and re.search(pattern, line) for pattern, lines in excuses for line in lines)

    def compare(self, exhibit):
        enter(self.world.source, exhibit)
        enter(self.world.copy, exhibit)
        by_root = self.world.source_config.get("publish.via.partition.root") == "true"
        return differences(self.world.source, self.world.copy, by_root, has_schemas=self.world.converter != "plain-json")

    def fail(self, exhibit, symptom, detail):
        self.world.trial.find(symptom, exhibit.name, f"{detail} {self.sink_lines(exhibit)}")
        self.open.remove(exhibit)

    def is_settled(self, exhibit, has_stopped):
        if self.is_excused(exhibit):
            self.world.trial.apart.add(f"a connector names the cause: {exhibit.name.split()[0]}")
            self.open.remove(exhibit)
        elif has_stopped:
            self.fail(exhibit, "a connector stops without a reason", "")
        elif self.compare(exhibit):
            return False
        elif any(line.startswith("Warning") and NEW_COLUMN not in line for line in self.sink_lines(exhibit)):
            self.fail(exhibit, "a sink warns without a reason", "")
        return True

    def demand_equal_copies(self):
        waiting, end = list(self.open), time.monotonic() + TIMEOUT
        while waiting and time.monotonic() < end:
            time.sleep(0.3)
            stopped = self.listen()
            waiting = [exhibit for exhibit in waiting if not self.is_settled(exhibit, exhibit.schema in stopped)]
        for exhibit in waiting:
            self.world.trial.step(f"the source has said {[line for line in self.said.get('source', ()) if exhibit.schema in line]}")
            self.fail(exhibit, "the copy differs in silence", self.compare(exhibit))


def deliver_again(world, exhibits):
    """As after a crash, but from the first record on. With insert.mode=insert, the manual says that rows repeat."""
    names = [exhibit.schema for exhibit in exhibits if exhibit.sink.get("insert.mode") != "insert"]
    for name in names:
        world.node.stop(name)
    for name in names:
        wait_for(lambda name=name: world.node.ask("DELETE", f"/connectors/{name}/offsets")[0] == 200, f"{name} to stop", API_TIMEOUT, 0.1)
        world.node.resume(name)


def play(world, exhibits):
    world.trial.step(", ".join(exhibit.name for exhibit in exhibits))
    world.has_incompatible_schema = True
    for connection in (world.source, world.copy):
        prepare_database(connection, exhibits)
    world.copy.rows(DECOYS)
    decoys = world.copy.rows("table public.t")

    for exhibit in exhibits:
        take_step(world, exhibit, exhibit.start)
    world.start("source", world.source_config)
    demand_stream(world)
    for exhibit in exhibits:
        start_sink(world, exhibit)
    judge = Judge(world, exhibits)
    judge.demand_equal_copies()

    for exhibit in judge.open:
        take_step(world, exhibit, exhibit.changes)
    judge.demand_equal_copies()

    interruption = world.dice.pick("interruption", ["none", "source-stopped", "redelivery"])
    if interruption == "redelivery":
        deliver_again(world, judge.open)
    if interruption == "source-stopped":
        world.stop("source")
    for exhibit in judge.open:
        take_step(world, exhibit, exhibit.later)
    if interruption == "source-stopped":
        world.node.resume("source")
    judge.demand_equal_copies()

    if world.copy.rows("table public.t") != decoys:
        world.trial.find("a sink changes another table", "public.t", str(world.copy.rows("table public.t")))


def choose_page(world, choice, names, size):
    """Some of the names, or those that `choice` is fixed to. Seeds in a row take the pages in a row."""
    if choice in world.dice.fixed:
        return [name for name in names if name in world.dice.fixed[choice].split("+")]
    pages = -(-len(names) // size)
    pages += pages % 5 == 0  # so that each page meets each converter
    return names[world.dice.take_turns("page", range(pages)) :: pages]
