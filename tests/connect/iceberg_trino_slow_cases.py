"""IcebergSink's tables in Trino, with the catalogs of the guide. One server serves all parts."""

import base64
import contextlib
import json
import pathlib
from collections.abc import Callable, Iterator

from lib import lake, s3, store_servers, trino
from lib.backups import Cluster
from lib.broker import free_port
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode, ConnectWeb
from lib.lake_tables import MAINTAINED, UPSERTS, Topic, summary
from lib.sasl import Guarded
from lib.sinks import KEEP, struct
from lib.web import AUTHORIZER, SCRAM, Web
from manual.pages import block

from iceberg_spark_slow_cases import KINDS, commit, start_sink

Sql = Callable[[str], trino.Rows]
PAGE = "guides/data/iceberg.md"
TOKEN_MS = 20000

# Trino's name for each type of KINDS, and literals of its low and its high value.
LITERALS = {
    "flag": ("boolean", "false", "true"),
    "tiny": ("integer", "-128", "127"),
    "whole": ("integer", "-2147483648", "2147483647"),
    "wide": ("bigint", "-9223372036854775808", "9223372036854775807"),
    "single": ("real", "REAL '-1.5'", "REAL '2.25'"),
    "real": ("double", "-1e-1", "1e300"),
    "price": ("decimal(38,2)", "-1.29", "123456789012345678901.28"),
    "text": ("varchar", "''", f"'{'é😀' * 200}'"),
    "raw": ("varbinary", "X'0080'", f"X'{'ff' * 300}'"),
    "day": ("date", "DATE '1500-03-01'", "DATE '2024-02-29'"),
    "instant": ("timestamp(6) with time zone", "TIMESTAMP '1969-12-31 23:59:59.999 UTC'", "TIMESTAMP '2300-01-01 00:00:00 UTC'"),
    "local": ("timestamp(6)", "TIMESTAMP '1969-01-01 00:00:00.000001'", "TIMESTAMP '2024-02-29 01:02:03.456789'"),
    "1.st": ("integer", "1", "2"),
    "a b-é": ("varchar", "'a'", "'b'"),
}


def catalog(address: str) -> str:
    return block(PAGE, "connector.name=iceberg").replace("http://127.0.0.1:8080", address)


def with_token(address: str, credential: str) -> str:
    return catalog(address) + block(PAGE, "oauth2.token").replace("BASE64", base64.b64encode(credential.encode()).decode())


def with_credential(address: str, credential: str) -> str:
    """Trino asks the catalog's token endpoint."""
    return catalog(address) + block(PAGE, "oauth2.token").replace("token=ottla-basic-BASE64", f"credential={credential}")


def with_bucket(address: str, endpoint: str) -> str:
    keys = block(PAGE, "s3.endpoint").replace("https://minio.example.com", endpoint)
    keys = keys.replace("REGION", s3.REGION).replace("KEY_ID", s3.KEY_ID).replace("SECRET", s3.SECRET)
    return "".join(catalog(address).splitlines(keepends=True)[:-1]) + keys


def check_refused(sql: Sql, statement: str, words: str) -> None:
    try:
        said = f"the rows {sql(statement)}"
    except trino.Refusal as refusal:
        said = str(refusal)
    check(words in said, f"wanted {words!r}, got {said}")


def all_types(node: ConnectNode, sql: Sql) -> None:
    """Trino skips files and row groups by their bounds, so a filter checks those too."""
    flat = {name: kind.schema for name, kind in KINDS.items()}
    item = struct(**flat) | {"optional": True}
    schema = struct(**flat, one=item, many={"type": "array", "items": item}, named={"type": "map", "keys": {"type": "string"}, "values": item})

    start_sink(node, "types")
    for end in ("low", "high"):
        fields = {name: kind.encode(getattr(kind, end)) for name, kind in KINDS.items()}
        commit(node, "types", schema, {**fields, "one": fields, "many": [fields, None], "named": {"x": fields}})
    commit(node, "types", schema, {})

    described = {name: kind for name, kind, *_ in sql("DESCRIBE ottla.kafka.types")}
    equal([described[name] for name in KINDS], [LITERALS[name][0] for name in KINDS], "the types")

    for prefix in ("", "one.", "many[1].", "named['x']."):
        for offset in (0, 1):
            condition = " AND ".join(f'{prefix}"{name}" = {LITERALS[name][1 + offset]}' for name in KINDS)
            equal(sql(f"SELECT _kafka_offset FROM ottla.kafka.types WHERE {condition}"), [[offset]], f"the rows where {condition}")
    nulls = " AND ".join(f'"{name}" IS NULL' for name in (*KINDS, "one", "many", "named"))
    own = "_kafka_offset, _kafka_timestamp, from_utf8(_kafka_key), from_utf8(_kafka_headers[1].value)"
    equal(sql(f"SELECT {own} FROM ottla.kafka.types WHERE {nulls}"), [[2, "2024-02-29 12:00:00.000000 UTC", "k", "v"]], "the row without values")


def evolved_schemas(node: ConnectNode, sql: Sql) -> None:
    start_sink(node, "evolved")
    commit(node, "evolved", struct(n="int32", x="float", s=struct(a="int32")), {"n": -1, "x": 0.5, "s": {"a": 1}})
    commit(node, "evolved", struct(more="string", n="int64", x="double", s=struct(b="string", a="int64")),
           {"more": "m", "n": 2**40, "x": 0.1, "s": {"a": 2**41, "b": "b"}})  # fmt: skip
    equal(sql("SELECT n, x, s.a, s.b, more FROM ottla.kafka.evolved ORDER BY n"),
          [[-1, 0.5, 1, None, None], [2**40, 0.1, 2**41, "b", "m"]], "the rows")  # fmt: skip
    equal(sql("SELECT _kafka_offset FROM ottla.kafka.evolved WHERE n = -1 AND s.a = 1"), [[0]], "a filter on widened columns")

    # Trino's own fault, and the way around it, as reference/client-faults.md has them.
    check_refused(sql, "SELECT n FROM ottla.kafka.evolved WHERE x = 0.5", "Float cannot be cast to class java.lang.Double")
    equal(sql("SELECT n FROM ottla.kafka.evolved WHERE x + 0 = 0.5"), [[-1]], "a filter that Trino does not push down")


def many_rows(node: ConnectNode, sql: Sql) -> None:
    """With enough rows, the sink's files have dictionaries and other encodings."""
    start_sink(node, "bulk", {"value.converter.schemas.enable": "false"})
    rows = [[n, n % 3 or None, n / 4, n % 2 + 0.5, f"text {n}", f"kind {n % 5}", n % 7 == 0] for n in range(5000)]
    Cluster(node.bootstrap).produce("bulk", *(json.dumps(dict(zip("abcdefg", row, strict=True))).encode() for row in rows))
    lake.wait_position(node, lambda: lake.metadata(node, "bulk"), len(rows), "bulk")
    equal(sql("SELECT a, b, c, d, e, f, g FROM ottla.kafka.bulk ORDER BY a"), rows, "the rows")


def appends_and_upserts(node: ConnectNode, sql: Sql, bucket: dict[str, str]) -> None:
    topic = Topic(node.bootstrap)
    sinks = {"appended": {}, "upserted": UPSERTS, "stored": UPSERTS | bucket}

    def wait_all() -> None:
        for name in sinks:
            lake.wait_position(node, lambda name=name: lake.metadata(node, "t", name), topic.end(), name)

    def check_rows() -> None:
        for table in ("ottla.appended.t", "ottla.upserted.t", "bucket.stored.t"):
            topic.check_rows([{"n": n} for (n,) in sql(f"SELECT n FROM {table}")], upserts="appended" not in table)

    topic.write_days(120)
    for name, more in sinks.items():
        node.create(name, lake.sink(node, "t", {"iceberg.namespace": name, **more}))
    wait_all()
    first = lake.metadata(node, "t", "upserted")["current-snapshot-id"]
    for key in range(11):
        topic.write([key, f"new {key}"], [key + 50])
        wait_all()

    check(summary(lake.metadata(node, "t", "upserted"))["total-delete-files"] > 0, "the table has no deletes")
    check_rows()
    equal(sql("SELECT count(*) FROM ottla.upserted.t"), [[120]], "the count")
    equal(sql(f"SELECT count(*), max(n) FROM ottla.upserted.t FOR VERSION AS OF {first}"), [[120, 120]], "the first snapshot")
    equal(sql("SELECT n FROM ottla.appended.t WHERE _kafka_timestamp < TIMESTAMP '2023-11-04 00:00 UTC' ORDER BY n"), [[119], [120]], "old rows")
    equal(sql('SELECT sum(record_count) FROM ottla.appended."t$files"'), [[topic.end()]], "the rows of its files")

    node.change("upserted", MAINTAINED)
    wait_for(lambda: summary(lake.metadata(node, "t", "upserted"))["total-data-files"] < 10, "files to be merged", TIMEOUT)
    check_rows()


def the_catalog(sql: Sql) -> None:
    equal(sorted(sql("SHOW SCHEMAS FROM ottla")), [["appended"], ["information_schema"], ["kafka"], ["stored"], ["upserted"]], "the schemas")
    equal(sorted(sql("SHOW TABLES FROM ottla.kafka")), [["bulk"], ["evolved"], ["types"]], "the tables")
    check_refused(sql, "SELECT * FROM ottla.kafka.none", "does not exist")
    check_refused(sql, "INSERT INTO ottla.kafka.bulk (a) VALUES (1)", "read-only")
    check_refused(sql, "DROP TABLE ottla.kafka.bulk", "read-only")
    equal(sql("SELECT count(*), sum(a) FROM ottla.kafka.bulk"), [[5000, sum(range(5000))]], "the table that Trino could not change")


@contextlib.contextmanager
def with_passwords(address: str) -> Iterator[Callable[[], Web]]:
    """A cluster on which bob may read one of two tables. Yields a function that starts its web process."""
    files = pathlib.Path(case_folder())
    allowed = {"ottla.connect.allowed.paths": files}
    with Guarded(**AUTHORIZER).start() as broker, ConnectWeb(broker.bootstrap, allowed) as admin:
        for topic in ("orders", "payroll"):
            admin.produce(topic, ['{"n": 1}'])
        admin.create("lake", lake.sink(admin, "orders,payroll", {"directory": f"{files}/lake"}))
        Cluster(broker.bootstrap).ottla("acl", "add", "bob", "read", "topic", "orders")
        for table in ("orders", "payroll"):
            lake.wait_position(admin, lambda table=table: lake.metadata(admin, table), 1)

        own = allowed | {"ottla.connect.run.tasks": "never", "ottla.rest.login.max.age.ms": TOKEN_MS}
        own |= {"ottla.schemas.client.bootstrap.servers": broker.bootstrap, "ottla.schemas.client.security.protocol": "PLAINTEXT"}
        options = [word for key, value in own.items() for word in ("-X", f"{key}={value}")]
        yield lambda: Web(broker.guarded, *SCRAM, *options, listen=address.upper())


def reads_orders(sql: Sql) -> bool:
    try:
        return sql("SELECT n FROM credential.kafka.orders") == [[1]]
    except trino.Refusal as refusal:
        check("request a new one" in str(refusal), str(refusal))
        return False


def logins(start_web: Callable[[], Web], sql: Sql) -> None:
    """On a busy machine, Trino may renew such a short token too late for a query. So those queries are repeated."""
    with start_web() as web:
        wait_for(lambda: reads_orders(sql), "the rows", TIMEOUT, 1)
        form = b"grant_type=client_credentials&client_id=alice&client_secret=secret"
        younger = {"Authorization": f"Bearer {web.ask('/iceberg/v1/oauth/tokens', 'POST', form)[1]['access_token']}"}
        equal(web.ask("/iceberg/v1/config", headers=younger)[0], 200, "the status with a new token")

        equal(sql("SHOW TABLES FROM token.kafka"), [["orders"]], "bob's tables")
        check_refused(sql, "SELECT n FROM token.kafka.payroll", "does not exist")
        for name in ("wrong_token", "wrong_credential"):
            check_refused(sql, f"SELECT n FROM {name}.kafka.orders", "invalid credentials")
        check_refused(sql, "SELECT n FROM anonymous.kafka.orders", "log in first")

        wait_for(lambda: web.ask("/iceberg/v1/config", headers=younger)[0] == 401, "a token to expire", TIMEOUT, 1)
        wait_for(lambda: reads_orders(sql), "the rows, after the time of Trino's first token", TIMEOUT, 1)

    with start_web():
        equal(sql("SELECT n FROM token.kafka.orders"), [[1]], "the rows, after a restart of the web process")


@case(seconds=1800, needs=())
def reads_tables() -> None:
    secured = f"http://127.0.0.1:{free_port()}"
    with store_servers.minio() as store, ConnectNode(KEEP) as node, with_passwords(secured) as start_web:
        catalogs = {"ottla": catalog(node.address), "bucket": with_bucket(node.address, store.endpoint), "anonymous": catalog(secured),
                    "token": with_token(secured, "bob:b"), "credential": with_credential(secured, "bob:b"),
                    "wrong_token": with_token(secured, "carol:wrong"), "wrong_credential": with_credential(secured, "bob:wrong")}  # fmt: skip
        with trino.server(catalogs) as sql:
            for part in (all_types, evolved_schemas, many_rows):
                part(node, sql)
            appends_and_upserts(node, sql, store.settings)
            the_catalog(sql)
            logins(start_web, sql)


if __name__ == "__main__":
    main()
