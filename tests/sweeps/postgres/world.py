"""One case: a server with the source's database and the copy's, a node, the two connectors, and their operator."""

import itertools

from lib import pgwire
from lib.case import wait_for
from lib.connect import JSON, TIMEOUT, ConnectNode
from lib.postgres import PgBouncer, Postgres
from sweeps.postgres.tables import ODD_NAMES, PLAIN_NAMES, Table
from sweeps.postgres.values import OWN_TYPES

CONVERTERS = {
    "json": {"": JSON, ".schemas.enable": "true"},
    "plain-json": {"": JSON, ".schemas.enable": "false"},
    "avro": {"": "io.confluent.connect.avro.AvroConverter"},
    "protobuf": {"": "io.confluent.connect.protobuf.ProtobufConverter"},
    "json-schema": {"": "io.confluent.connect.json.JsonSchemaConverter", ".object.additional.properties": "false"},
}
LOCALES = ("de_DE", "ja_JP")

# The source's role, and the sink's. That one has the rights of the tables' owner, but is no superuser.
ROLES = "create role reader login superuser; create role writer login in role ottla"


class Over(Exception):
    """The case has been judged."""


class World:
    def __init__(self, trial, stack):
        self.trial, self.dice = trial, trial.dice
        self.chance, self.numbers = self.dice.stream("rows"), itertools.count()
        self.version = self.dice.pick("version", [15, 18])
        self.converter = self.dice.take_turns("converter", list(CONVERTERS))

        # Plain JSON and Protobuf do not say what their numbers and strings mean, so the manual asks for tables with the source's types.
        self.creator = self.dice.pick("creator", ["operator"] if self.converter in ("plain-json", "protobuf") else ["sink", "sink", "operator"])
        self.names = PLAIN_NAMES if self.converter in ("avro", "protobuf") else PLAIN_NAMES + ODD_NAMES
        self.tables = [Table(self.chance, self.new_name) for _ in range(2)]

        self.repairs = {}  # if the sink stops and names this column, the operator runs that statement on the copy
        self.causes = []  # a connector may refuse, stop or warn instead of copying, if it says all the words of one of these
        self.has_incompatible_schema = False
        self.repaired = set()  # traces, which a status may still show for a moment

        self.server = stack.enter_context(Postgres(self.version, LOCALES, wal_level="logical", fsync="off", autovacuum="off"))
        self.source = stack.enter_context(pgwire.Connection(self.server.port))
        self.copy = stack.enter_context(pgwire.Connection(self.server.port, database="postgres"))
        self.node = stack.enter_context(ConnectNode({"group.initial.rebalance.delay.ms": "0"}))
        self.source.rows(f"{ROLES}; {OWN_TYPES}")
        self.copy.rows(OWN_TYPES)

        self.pooler = stack.enter_context(PgBouncer(self.server, "writer")) if self.dice.chance("pooler", 3) else None
        self.sink_port = (self.pooler or self.server).port
        self.source_config, self.sink_config = self.configs()

    def sink_url(self, path):
        return f"jdbc:postgresql://127.0.0.1:{self.sink_port}/postgres{path and '?currentSchema=' + path}"

    def beside_sink(self, sql):
        """Another program of the sink's role. Behind the pooler, it has the sink's session."""
        with pgwire.Connection(self.sink_port, user="writer", database="postgres") as connection:
            return connection.rows(sql)

    def new_name(self):
        return f"{self.chance.choice(self.names)}_{next(self.numbers):03}"

    def configs(self):
        shared = {f"{part}.converter{key}": value for part in ("key", "value") for key, value in CONVERTERS[self.converter].items()}
        shared["decimal.handling.mode"] = self.dice.pick("decimals", ["precise"] if self.creator == "sink" else ["precise", "precise", "string"])
        if self.converter == "protobuf":  # it must keep the name by which a sink knows a change event
            shared["value.converter.enhanced.protobuf.schema.support"] = "true"

        source = {"connector.class": "PostgresConnector", "database.hostname": "127.0.0.1", "database.port": str(self.server.port),
                  "database.user": "reader", "database.dbname": "ottla", "topic.prefix": "db",
                  "publication.autocreate.mode": self.dice.pick("publication", ["all_tables", "filtered"]),
                  "topic.creation.default.partitions": self.dice.pick("partitions", ["1", "3"]),
                  "topic.creation.default.replication.factor": "1"}  # fmt: skip
        sink = {"connector.class": "JdbcSinkConnector", "connection.url": self.sink_url("public" if self.pooler else ""),
                "connection.username": "writer", "topics.regex": r"db\.public\..*", "collection.name.format": "${source.table}",
                "insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true", "quote.identifiers": "true",
                "schema.evolution": "basic" if self.creator == "sink" else "none"}  # fmt: skip
        return source | shared, sink | shared

    def end(self, symptom, subject, detail):
        self.trial.find(symptom, subject, detail)
        raise Over

    def write(self, sql):
        """A statement of the application."""
        answer = self.source.query(sql)
        if answer.error or not answer.status:
            self.end("the application's statement fails", sql[:200], str(answer.error))

    def migrate(self, sql):
        self.trial.step(sql[:600])
        self.write(sql)

    def prepare_copy(self, sql):
        """What the operator does beforehand, unless that is left to the sink."""
        if self.creator == "operator":
            self.copy.rows(sql)

    def create(self, table):
        self.prepare_copy(table.create())
        self.migrate(table.create())
        self.write("; ".join(table.insert() for _ in range(8)))

    def change_rows(self):
        for table in self.tables:
            for _ in range(3):
                self.write("; ".join(table.random_change() for _ in range(self.chance.randint(1, 4))))

    def accept_if_explained(self, message):
        for words in self.causes:
            if all(word in message for word in words):
                self.trial.step(message)
                self.trial.apart.add(f"a connector names the cause: {words[0]}")
                raise Over

    def start(self, name, config):
        status, answer = self.node.ask("POST", "/connectors", {"name": name, "config": config})
        if status != 201:
            self.accept_if_explained(answer["message"])
            self.end("a connector is refused without a reason", name, answer["message"])

    def look_after_connectors(self):
        """Repairs what a failed task names, as far as the history allows it to fail. Each repair is made once."""
        for name, about in self.node.expect(200, "GET", "/connectors?expand=status").items():
            for task in about["status"]["tasks"]:
                self.accept_if_explained(task.get("trace", ""))
                if task["state"] == "FAILED" and task["trace"] not in self.repaired:
                    self.repaired.add(task["trace"])
                    self.repair(name, task["trace"])

    def repair(self, name, trace):
        self.trial.step(f"{name} has stopped: {trace}")
        column = next((column for column in self.repairs if column in trace), None)
        if name == "sink" and column:
            self.copy.rows(self.repairs.pop(column))
        elif name == "source" and self.has_incompatible_schema and "compatib" in trace:
            self.has_incompatible_schema = False
            self.node.expect(200, "PUT", "/config", {"compatibility": "NONE"})
        else:
            self.end("a connector stops without a reason", name, trace)
        self.stop(name)
        self.node.resume(name)

    def stop(self, name):
        self.node.stop(name)
        wait_for(lambda: not self.node.status(name)["tasks"], f"{name} to stop", TIMEOUT, 0.1)
