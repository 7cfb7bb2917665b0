"""One case's node, with its registry, SQL and connectors, and the case's own database in PostgreSQL."""

import contextlib
import functools
import pathlib
import signal
import socket
import time
from decimal import Decimal

from lib import pgwire, records
from lib.connect import Connect
from lib.web import NodeWeb
from sweeps.copies.dump import read_log
from sweeps.copies.sites import TIMEOUT, Site, port_of, wait_for
from sweeps.values import avro, drifting, protobuf
from sweeps.values.judge import judge, parse

FORMATS = {"json": drifting.history, "avro": avro.history, "protobuf": protobuf.history}
BOOL, JSONB, NUMBERS = 16, 3802, (20, 21, 23, 700, 701, 1700)  # PostgreSQL's types
HOUR_MS = 3600_000


class Failed(Exception):
    """A statement that has to work has failed. args: the statement, and the error."""


def now_ms():
    return int(time.time() * 1000)


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def quoted(*names):
    return ", ".join(f'"{name}"' for name in names)


def literal(text):
    return "'" + text.replace("'", "''") + "'"


def must(connection, statement):
    answer = connection.query(statement)
    if answer.error or not answer.status:
        raise Failed(statement, f"{answer.state} {answer.error.get('M')} {answer.error.get('D', '')}")
    return answer


def warnings_of(answer):
    return " ".join(notice.get(part, "") for notice in answer.notices for part in "MDH")


def objects_of(answer):
    """The rows, without the columns that every topic has."""

    def value_of(text, kind):
        if text is None:
            return None
        if kind == BOOL:
            return text == "t"
        if kind == JSONB:
            return parse(text)
        return Decimal(text) if kind in NUMBERS else text

    return [{name: value_of(text, kind) for (name, kind, _), text in zip(answer.columns, row) if name[0] != "_"} for row in answer.rows]


class World:
    def __init__(self, trial, stack, prepared):
        self.trial, self.dice, self.stack, self.prepared = trial, trial.dice, stack, prepared
        self.folder = pathlib.Path(trial.folder).resolve()
        self.files, self.partitions = self.folder / "files", {}
        self.site = self.api = None

    def start(self, settings=None):
        self.files.mkdir()
        own = {
            "authorizer.class.name": "",
            "log.retention.ms": -1,
            "log.cleaner.enable": "false",
            "ottla.web.listeners": f"HTTP://127.0.0.1:{port_of('web')}",
            "ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{port_of('sql')}",
            "ottla.sql.spill.dir": self.folder,
            "ottla.connect.allowed.paths": self.files,
        }
        self.site = Site(self.folder, "node", {**own, **(settings or {})})
        self.stack.callback(self.close)
        self.site.start()
        self.wait_for_services()

    def close(self):
        """A clean stop waits for the node's other processes, whose ports the next case needs."""
        try:
            self.site.stop()
        finally:
            self.site.close()

    def wait_for_services(self):
        self.api = Connect(NodeWeb(f"http://127.0.0.1:{port_of('web')}"), self.site.address)

    def halt(self, how):
        self.trial.step(f"the node halts: {how}")
        if how == "freeze":  # only the broker: the services' processes go on, as if they were on another node
            self.site.process.send_signal(signal.SIGSTOP)
            return
        if how == "kill":
            self.site.process.kill()
        self.site.stop()
        wait_for(lambda: not is_open(port_of("sql")) and not is_open(port_of("web")), "the node's web process to end")

    def resume(self):
        if self.site.process:
            self.site.process.send_signal(signal.SIGCONT)
        else:
            self.site.start()

    def may_restart(self):
        if (how := self.dice.pick("outage", ["none"] * 4 + ["stop", "kill"])) != "none":
            self.halt(how)
            self.resume()
            self.wait_for_services()

    def session(self):
        def connect():
            with contextlib.suppress(ConnectionError):
                return pgwire.Connection(port_of("sql"), seconds=3 * TIMEOUT, timezone="UTC")

        return self.stack.enter_context(wait_for(connect, "SQL's listener"))

    @property
    def database(self):
        return f"case{self.dice.seed}"

    @functools.cached_property
    def postgres(self):
        owner = self.stack.enter_context(pgwire.Connection(self.prepared.postgres_port))
        owner.rows(f"create database {self.database}")
        self.stack.callback(owner.rows, f"drop database {self.database} with (force)")
        return self.stack.enter_context(pgwire.Connection(self.prepared.postgres_port, database=self.database))

    def create(self, topic, partitions_count=1, settings=None):
        configs = [{"name": name, "value": str(value)} for name, value in (settings or {}).items()]
        asked = {"name": topic, "numPartitions": partitions_count, "replicationFactor": 1, "configs": configs}
        self.site.insist("CreateTopics", 7, topics=[asked], timeoutMs=30000)
        self.site.offsets([(topic, index) for index in range(partitions_count)])
        self.partitions[topic] = partitions_count

    def register(self, topic, schema):
        """Returns the bytes with which a value of that schema begins."""
        return b"\0" + self.api.expect(200, "POST", f"/subjects/{topic}-value/versions", schema)["id"].to_bytes(4, "big")

    def append(self, topic, partition, values, now=None, codec="none"):
        """One batch. Returns its first offset."""
        data = [{"name": topic, "partitionData": [{"index": partition, "records": records.batch(values, codec, now)}]}]
        return self.site.insist("Produce", 9, acks=-1, timeoutMs=30000, topicData=data)["responses"][0]["partitionResponses"][0]["baseOffset"]

    def draw_history(self):
        return FORMATS[self.dice.pick("format", ["json", *FORMATS])](self)

    def send(self, topic, history, version):
        """The producers' clocks differ by hours. A record's key is its number."""
        frame = self.register(topic, history.schemas[version]) if history.schemas else b""
        rng = self.dice.stream(f"clocks {version}")
        for record in history.versions[version]:
            partition, stamp = record.number % self.partitions[topic], now_ms() + rng.choice([0, 0, -5 * HOUR_MS, HOUR_MS // 2])
            record.place = partition, self.append(topic, partition, [(b"%d" % record.number, frame + record.data, ())], stamp)
        self.trial.step(f"version {version} is in {topic}")

    def read(self, topic):
        """The committed records."""
        ends = self.site.offsets([(topic, index) for index in range(self.partitions[topic])], isolation=1)
        return [record for place, end in ends.items() for record in read_log(self.site, place, 0, end, end).visible().values()]

    def judge(self, subject, sent, arrived, said="", refused=()):
        for symptom, detail in judge(sent, arrived, said, refused):
            self.trial.find(f"{self.dice.made['story']}: {symptom}", subject, detail)

    def judge_select(self, connection, statement, sent, said=""):
        answer = must(connection, statement)
        self.judge(statement[:60], sent, objects_of(answer), said + warnings_of(answer))
