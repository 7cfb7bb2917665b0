"""The connectors that work during a rolling upgrade, as flows (rolling_work.py). The previous release creates them all."""

import gzip

from lib import lake, pgwire
from lib.http_mock import HttpMock, response
from rolling_sites import Sites
from rolling_work import Feeder, FileFeeder, Flow, TopicFeeder, TopicFlow, numbers_in

STRINGS = ("key.converter=StringConverter", "value.converter=StringConverter")
PLAIN_JSON = ("key.converter=StringConverter", "value.converter=JsonConverter", "value.converter.schemas.enable=false")


class HttpSink(Flow):
    may_repeat = True

    def __init__(self, sites: Sites, orders: Feeder) -> None:
        self.feeder, self.target = orders, sites.stack.enter_context(HttpMock(lambda _: response(200)))
        settings = ("connector.class=HttpSink", "topics=orders", f"http.api.url={self.target.url}/", "batch.max.size=500", *STRINGS)
        sites.old("connector", "create", "courier", *settings)

    def delivered(self) -> list[int]:
        return numbers_in(request.body for request in list(self.target.requests))


class FileSource(TopicFlow):
    def __init__(self, sites: Sites) -> None:
        path = sites.files / "lines"
        sites.main.create_topic("lines")
        super().__init__(FileFeeder(sites, path), sites.main, "lines")
        sites.old("connector", "create", "scanner", "connector.class=FileStreamSource", "topic=lines", f"file={path}", *STRINGS)


class Scheduler(TopicFlow):
    def __init__(self, sites: Sites) -> None:
        sites.main.create_topic("jobs")
        sites.old("connector", "create", "reminder", "connector.class=Scheduler", "topic=jobs", "delay.ms=1000")
        sites.main.leader("jobs.later")
        super().__init__(TopicFeeder(sites, sites.main, "jobs.later"), sites.main, "jobs")


class ObjectSink(Flow):
    def __init__(self, sites: Sites, orders: Feeder) -> None:
        self.feeder, self.folder = orders, sites.files / "objects"
        settings = ("topics=orders", f"directory={self.folder}", "rotate.schedule.interval.ms=2000", *PLAIN_JSON)
        sites.old("connector", "create", "archivist", "connector.class=ObjectSink", *settings)

    def delivered(self) -> list[int]:
        return numbers_in(gzip.decompress(path.read_bytes()) for path in self.folder.rglob("orders+*.gz"))


class IcebergSink(Flow):
    def __init__(self, sites: Sites, orders: Feeder) -> None:
        lake.install()
        self.feeder, self.folder = orders, sites.files / "lake"
        settings = ("topics=orders", f"directory={self.folder}", "iceberg.control.commit.interval-ms=2000", *PLAIN_JSON)
        sites.old("connector", "create", "lake", "connector.class=IcebergSink", *settings)

    def delivered(self) -> list[int]:
        if not lake.versions(self.folder, "orders"):
            return []
        return numbers_in(row["id"].encode() for row in lake.rows(lake.load_from(self.folder, "orders"), selected_fields=("id",)))


class PostgresSink(Flow):
    """The table has no key, so that it shows repeats."""

    may_repeat = True

    def __init__(self, sites: Sites, orders: Feeder) -> None:
        self.feeder, self.database = orders, sites.database
        self.database.rows("create table orders (id text, note text)")
        login = (f"connection.url=jdbc:postgresql://127.0.0.1:{self.database.port}/ottla", "connection.username=ottla", "connection.password=unused")
        sites.old("connector", "create", "clerk", "connector.class=JdbcSinkConnector", "topics=orders", *login, *PLAIN_JSON)

    def delivered(self) -> list[int]:
        return numbers_in(name.encode() for (name,) in self.database.rows("select id from orders"))


class TableFeeder(Feeder):
    def __init__(self, sites: Sites, table: str) -> None:
        self.connection, self.table = sites.stack.enter_context(pgwire.Connection(sites.database.port)), table
        self.connection.rows(f"create table {table} (id text primary key)")
        super().__init__(sites)

    def write(self, number: int) -> None:
        self.connection.rows(f"insert into {self.table} values ('record-{number}')")


class PostgresSource(TopicFlow):
    def __init__(self, sites: Sites) -> None:
        sites.main.create_topic("shop.public.sales")
        super().__init__(TableFeeder(sites, "sales"), sites.main, "shop.public.sales")

        login = {"hostname": "127.0.0.1", "port": sites.database.port, "user": "ottla", "password": "unused", "dbname": "ottla"}
        settings = [f"database.{name}={value}" for name, value in login.items()]
        settings += ["topic.prefix=shop", "table.include.list=public.sales", "publication.autocreate.mode=filtered"]
        sites.old("connector", "create", "shop", "connector.class=PostgresConnector", *settings, *PLAIN_JSON[1:])
