"""No value of a hidden column reaches a topic, and ordinary migrations do not stop the source."""

import contextlib
import os
import re
import time

from lib import pgwire, postgres
from lib.broker import release_ports
from lib.case import wait_for
from lib.connect import JSON, ConnectNode
from sweeps.hidden.history import HIDDEN_NAMES, ORDINARY, RISKY, WRITES, Table

TIMEOUT = float(os.environ.get("TEST_TIMEOUT") or 120)
TABLES = 6
PARTS = ("key", "value", "headers")
PATTERNS = {"exact": "public.{table}.{column}", "for-the-table": r"public\.{table}\.{column}.*", "for-all": r".*\.{column}", "suffix": ".*{column}"}
EXPOSED = re.compile(r"under the name public\.((?:t|zz)\d+)(_\d+)?\.(\w+)\.")
OTHERS = re.compile(r"about its columns ([\w, ]+)\.")
IN_KEY = re.compile(r"The column (\w+) of public\.(t\d+)")


@contextlib.contextmanager
def prepare(_):
    for version in (15, 18):
        postgres.empty_cluster(postgres.find_programs(version))
    yield None


class Case:
    """A database, a source that hides columns, and an operator who knows which columns are secret."""

    def __init__(self, trial, stack):
        self.trial, self.dice, self.chance = trial, trial.dice, trial.dice.stream("history")
        self.pattern = self.dice.take_turns("pattern", list(PATTERNS))
        self.is_ordinary = self.dice.chance("ordinary", 2)
        kinds = ["plain", "plain", "keyless", "partitioned", "inherited"]
        self.names_tables = self.pattern in ("exact", "for-the-table")
        self.tables = {f"t{i}": Table(self.chance, f"t{i}", self.dice.pick("kind", kinds, place=i), self.names_tables) for i in range(TABLES)}

        server = stack.enter_context(postgres.Postgres(self.dice.pick("version", [15, 18]), wal_level="logical", fsync="off", autovacuum="off"))
        self.database = stack.enter_context(pgwire.Connection(server.port))
        self.node = stack.enter_context(ConnectNode({"group.initial.rebalance.delay.ms": "0"}))

        patterns = dict.fromkeys(PATTERNS[self.pattern].format(table=table, column=column) for table in self.tables
                                 for column in HIDDEN_NAMES[: 1 if self.is_ordinary else 2])  # fmt: skip
        self.config = {"connector.class": "PostgresConnector", "database.hostname": "127.0.0.1", "database.port": str(server.port),
                       "database.user": "ottla", "database.dbname": "ottla", "topic.prefix": "db", "key.converter": JSON, "value.converter": JSON,
                       "transforms": "one", "transforms.one.type": "RegexRouter", "transforms.one.regex": ".*", "transforms.one.replacement": "all",
                       "value.converter.schemas.enable": self.dice.pick("schemas", ["true", "false"]),
                       self.dice.pick("hiding", ["column.exclude.list", "column.mask.with.3.chars"]): ",".join(patterns)}  # fmt: skip
        self.handled, self.rounds, self.sent = set(), 0, dict.fromkeys(PARTS, "")

    def execute(self, statements):
        """In one transaction, or each in its own."""
        for sql in ["; ".join(statements)] if self.chance.random() < 0.4 else statements:
            if sql:
                self.trial.step(sql)
                self.database.rows(sql)

    # ---- the operator ----

    def extend(self, key, item, separator=","):
        self.config[key] = separator.join(filter(None, [self.config.get(key), item]))

    def handle_stop(self, trace):
        """Does what the message advises. False: it is not about a column."""
        self.trial.step(f"the source has stopped: {trace}")
        if self.is_ordinary:
            self.trial.find("an ordinary migration stops the source", self.pattern, trace)

        if exposed := EXPOSED.search(trace):
            table, child, likeliest = exposed.groups("")
            others = OTHERS.search(trace)
            for column in [likeliest, *(others[1].split(", ") if others else ())]:
                is_secret = table in self.tables and column in self.tables[table].names_of_secrets  # those of catch_up have none
                self.extend("column.exclude.list" if is_secret else "column.safe.list", rf"public\.{table}{child}\.{column}")
                if not is_secret:
                    self.trial.apart.add("the source asks about a public column")
        elif in_key := IN_KEY.search(trace):
            self.extend("message.key.columns", f"public.{in_key[2]}:id", ";")
        self.node.change("source", self.config)
        return bool(exposed or in_key)

    def catch_up(self):
        """Until the source has sent all that has happened, and has read the catalog. A new table with a filled column shows both."""
        self.rounds += 1
        name, words = f"zz{self.rounds}", f"round {self.rounds}"
        self.database.rows(f"create table {name} (id text primary key, note text); insert into {name} values (1, '{words}')")
        self.database.rows(f"alter table {name} add filled float default random()")

        end = time.monotonic() + TIMEOUT
        while self.sent["value"].count(words) < 2:
            tasks = self.node.status("source")["tasks"]
            trace = next((task["trace"] for task in tasks if task["state"] == "FAILED" and task["trace"] not in self.handled), None)
            self.handled.add(trace)
            if (trace and not self.handle_stop(trace)) or time.monotonic() > end:
                self.trial.find("no progress", self.pattern, str(tasks))
                return False
            time.sleep(0.4)
            records = self.node.records("all")
            self.sent = {part: str([record[part] for record in records]) for part in PARTS}

        for table in self.tables.values():
            table.note_shown()
            table.is_known_to_hide |= any(column.is_secret for column in table.columns)
        return True

    # ---- the judge ----

    def judge(self, table):
        for column in table.columns + table.dropped:
            for part in PARTS:
                if column.is_secret and column.marker in self.sent[part]:
                    self.trial.find("a hidden value is sent", f"{table.kind} table", f"{column.marker} of {column.name} in the {part}")

        for column in table.columns:
            if column.name not in table.names_of_secrets and f"{column.marker}{table.last_row}" not in self.sent["value"]:
                self.trial.find("a public value is missing", f"{table.kind} table", f"{column.marker} in {column.name}")


def migrate(case, table):
    actions = (*WRITES, *ORDINARY, *(() if case.is_ordinary else RISKY))
    statements = [sql for _ in range(case.chance.randint(2, 6)) for sql in case.chance.choice(actions)(table)]
    is_dropped = not case.is_ordinary and case.chance.random() < 0.1
    case.execute(statements + table.insert() + [f"drop table {table.name} cascade"] * is_dropped)


def play(case):
    *early, late = case.tables.values()
    has_secret = case.is_ordinary and case.names_tables  # an obsolete pattern is a reason to ask
    for table in early:
        case.execute(table.create(has_secret or case.chance.random() < 0.7))
    case.node.create("source", case.config)
    wait_for(lambda: case.database.rows("select from pg_stat_replication where state = 'streaming'"), "the stream", TIMEOUT, 0.1)
    if not case.catch_up():
        return

    is_stopped = case.dice.chance("stopped", 7)
    if is_stopped:
        case.node.stop("source")
        wait_for(lambda: not case.database.rows("select from pg_replication_slots where active"), "a free slot", TIMEOUT, 0.1)
    case.execute(late.create(has_secret or case.chance.random() < 0.7))
    for table in case.tables.values():
        migrate(case, table)
    if is_stopped:
        case.node.resume("source")

    if case.catch_up():
        for table in case.tables.values():
            case.judge(table)


def run_case(_, trial):
    with contextlib.ExitStack() as stack:
        stack.callback(release_ports)
        play(Case(trial, stack))
