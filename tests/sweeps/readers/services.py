"""The readers of the web process that work by themselves: connectors and continuous queries."""

import gzip

from lib import lake, pgwire
from lib.connect import STRING
from lib.http_mock import HttpMock, response
from lib.s3 import S3Mock
from sweeps.copies.dump import read_commits
from sweeps.copies.sites import wait_for
from sweeps.readers.reader import FORK, NEW_TOPIC, REWOUND, Reader, names_in
from sweeps.readers.world import EVENTS


class Connector(Reader):
    def __init__(self, world, name, plugin):
        super().__init__(world, name)
        config = {"connector.class": plugin, **self.config()}
        self.secrets = {key: value for key, value in config.items() if key.endswith(("password", "secret.access.key"))}
        world.api.create(name, config)

    def config(self):
        raise NotImplementedError

    def failure(self):
        status, answer = self.world.api.ask("GET", f"/connectors/{self.name}/status")
        parts = [answer["connector"], *answer["tasks"]] if status == 200 else []
        return next((part.get("trace") or "no trace" for part in parts if part["state"] == "FAILED"), None)

    def pause(self):
        self.world.api.pause(self.name)
        wait_for(lambda: all(task["state"] in ("PAUSED", "FAILED") for task in self.world.api.status(self.name)["tasks"]), f"{self.name} to pause")

    def resume(self):
        wait_for(lambda: self.world.api.ask("PUT", f"/connectors/{self.name}/resume")[0] == 202, f"{self.name} to be resumed")

    def arrive(self):
        if self.secrets:
            path = f"/connectors/{self.name}/config"
            wait_for(lambda: self.world.api.ask("PATCH", path, self.secrets)[0] == 200, f"{self.name} to take its secrets")


class Sink(Connector):
    def config(self):
        json = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}
        return {"topics": EVENTS, "key.converter": STRING, **json, **self.target()}

    def target(self):
        raise NotImplementedError

    @property
    def path(self):
        return self.world.files / self.name

    def has_committed(self, end):
        return read_commits(self.world.home, f"connect-{self.name}").get((EVENTS, 0), (-1,))[0] == end


class File(Sink):
    def target(self):
        return {"file": str(self.path)}

    def delivered(self):
        return names_in(self.path.read_bytes()) if self.path.exists() else []


class Http(Sink):
    """The receiver drops a request whose Idempotency-Key it has seen."""

    def target(self):
        self.hook = self.world.stack.enter_context(HttpMock(lambda _: response(200)))
        return {"http.api.url": self.hook.url, "request.body.format": "json", "batch.max.size": 1}

    def delivered(self):
        accepted = {}
        for number, request in enumerate(list(self.hook.requests)):
            accepted.setdefault(request.headers.get("Idempotency-Key", number), request.body)
        return names_in(b" ".join(accepted.values()))


class Objects(Sink):
    """An object is never replaced, and its name is an offset."""

    may_stop, is_exact = (FORK, REWOUND, NEW_TOPIC), True

    def target(self):
        return {"directory": str(self.path), "rotate.schedule.interval.ms": 300, "path.period": "none"}

    def delivered(self):
        return names_in(b"".join(gzip.decompress(path.read_bytes()) for path in self.path.rglob(f"{EVENTS}+*.gz")))


class ConfluentS3(Objects):
    def target(self):
        self.store = self.world.stack.enter_context(S3Mock())
        return {**self.store.settings, "format.class": "io.confluent.connect.s3.format.json.JsonFormat", "flush.size": 99,
                "rotate.schedule.interval.ms": 500}  # fmt: skip

    def delivered(self):
        return names_in(b"".join(list(self.store.objects.values())))


class Iceberg(Sink):
    may_stop, is_exact = (NEW_TOPIC,), True

    def target(self):
        self.version, self.names = None, []
        return {"directory": str(self.path), "iceberg.control.commit.interval-ms": 300, "path.period": "none"}

    def delivered(self):
        if (versions := lake.versions(self.path, EVENTS)) and versions[-1] != self.version:
            self.version, self.names = versions[-1], [row["id"] for row in lake.rows(lake.load_from(self.path, EVENTS))]
        return self.names

    def has_committed(self, end):
        return lake.position(lake.metadata_in(self.path, EVENTS))["offsets"] == [end]


class DebeziumTable(Sink):
    """The table has no key, so that it shows repeats."""

    def keys(self, table):
        return {"connection.username": "ottla", "collection.name.format": table}

    def target(self):
        port, self.table = self.world.postgres_port, f"{self.name}_{self.world.dice.seed}"
        self.database = self.world.stack.enter_context(pgwire.Connection(port))
        self.database.rows(f"create table {self.table} (id text)")
        return {"connection.url": f"jdbc:postgresql://127.0.0.1:{port}/ottla", "connection.password": "unused", **self.keys(self.table)}

    def delivered(self):
        return [name for (name,) in self.database.rows(f"select id from {self.table}")]


class ConfluentTable(DebeziumTable):
    def keys(self, table):
        return {"connection.user": "ottla", "table.name.format": table}


class Scheduler(Connector):
    may_stop, is_exact = (NEW_TOPIC,), True

    def config(self):
        self.world.home.create("jobs")
        return {"topic": "jobs", "input.topic": EVENTS, "delay.ms": 0}

    def delivered(self):
        return names_in(b" ".join(self.world.home.read("jobs").values()))


# None: it reads no topic.
CONNECTORS = {
    "org.apache.kafka.connect.file.FileStreamSinkConnector": File,
    "ottla.connect.HttpSink": Http,
    "ottla.connect.ObjectSink": Objects,
    "ottla.connect.IcebergSink": Iceberg,
    "io.debezium.connector.jdbc.JdbcSinkConnector": DebeziumTable,
    "io.confluent.connect.jdbc.JdbcSinkConnector": ConfluentTable,
    "io.confluent.connect.http.HttpSinkConnector": type("ConfluentHttp", (Http,), {}),
    "io.confluent.connect.s3.S3SinkConnector": ConfluentS3,
    "ottla.connect.Scheduler": Scheduler,
    "org.apache.kafka.connect.file.FileStreamSourceConnector": None,
    "io.debezium.connector.postgresql.PostgresConnector": None,
}


class Query(Reader):
    """It cannot take back what it has written."""

    may_stop, is_exact = (FORK, NEW_TOPIC), True

    def __init__(self, world, name):
        super().__init__(world, name)
        world.home.create("copies")
        world.sql(f"CREATE CONTINUOUS QUERY {name} AS INSERT INTO copies (_value) SELECT _value FROM {EVENTS}")

    def delivered(self):
        return names_in(b" ".join(self.world.home.read("copies").values()))

    def failure(self):
        return next((error for state, error in self.world.sql("SELECT state, error FROM ottla.queries") if state == "failed"), None)

    def pause(self):
        self.world.sql(f"ALTER CONTINUOUS QUERY {self.name} PAUSE")

    def resume(self):
        self.world.sql(f"ALTER CONTINUOUS QUERY {self.name} RESUME")
