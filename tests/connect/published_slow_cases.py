"""Configurations as people write them for the originals: with leftovers, older spellings, and another vendor's class."""

import hashlib
import json
import pathlib
import subprocess

from lib import pgwire
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, wait_for
from lib.connect import JSON, TIMEOUT, ConnectNode, route
from lib.postgres import Postgres

from postgres_sink.tools import Table, produce, schema, sink_config
from postgres_source.tools import config_of, logical_postgres, values_of, wait_streaming

CONFLUENT = "io.confluent.connect.jdbc.JdbcSinkConnector"
UNWRAP = "io.debezium.transforms.ExtractNewRecordState"


def command(node, *words):
    """Returns its standard error."""
    done = subprocess.run([ottla_binary(), *words, "-b", node.bootstrap], capture_output=True, text=True, timeout=2 * TIMEOUT, check=False)
    equal(done.returncode, 0, f"the status of {words}, with {done.stderr}")
    return done.stderr


def check_refused(node, config, key, words):
    problems = node.problems(config)
    check(list(problems) == [key] and words in problems[key][0], f"{key} with {words!r}: {problems}")


def wait_rows(node, database, name, sql, wanted):
    def has_committed():
        node.wait_running(name)
        return any(entry["offset"]["kafka_offset"] > 0 for entry in node.offsets(name))

    wait_for(has_committed, f"a commit of {name}", TIMEOUT, 0.2)
    wait_for(lambda: has_committed() and database.rows(sql) == wanted, f"{wanted} from {sql}, at first {database.rows(sql)}", TIMEOUT, 0.2)


# ---- the rule for keys ----


@case(seconds=600, needs=())
def keys_without_effect():
    with ConnectNode() as node:
        pathlib.Path(node.path("in")).write_text("a\n", encoding="ascii")
        config = {"connector.class": "FileStreamSource", "file": node.path("in"), "topic": "lines", "transforms": "a",
                  "transforms.a.type": "HoistField$Value", "transforms.a.field": "line"}  # fmt: skip
        idle = {"_comment": "mine", "_topic": "off", "batch.size": "5", "value.converter.schemas.enable": "false",
                "transforms.b.type": "Filter", "transforms.a.colour": "red", "vault.token": "a-secret-of-mine"}  # fmt: skip
        equal(node.warnings(config), {}, "the warnings of a clean configuration")
        equal(sorted(node.warnings(config | idle)), sorted(idle), "the keys with warnings")

        created = command(node, "connector", "create", "in", *(f"{key}={value}" for key, value in (config | idle).items()))
        [record] = node.wait_records("lines", 1)
        equal(json.loads(record["value"])["payload"], {"line": "a"}, "the record, in the server's format")
        places = {
            "create": created,
            "describe": command(node, "connector", "describe", "in"),
            "PATCH": json.dumps(node.change("in", {})),
            "the status": json.dumps(node.expect(200, "GET", route("in", "/status?expand=warnings"))),
            "the log": node.broker.log_tail(1000),
        }
        for place, text in places.items():
            check(all(f"{key} has no effect" in text for key in idle) and "a-secret-of-mine" not in text, f"{place}: {text}")

        twice = json.dumps(config).replace("{", '{"_comment": "one", "_comment": "two", ')
        pathlib.Path(node.path("twice.json")).write_text(twice, encoding="ascii")
        equal(command(node, "connector", "update", "in", node.path("twice.json"), "--no-wait").count("_comment"), 1, "warnings for two comments")
        equal(node.expect(200, "PUT", route("in", "/config"), twice.encode())["config"]["_comment"], "two", "the comment that is stored")

        near_misses = {"TASKS_MAX": "tasks.max", "error.tolerance": "errors.tolerance", "transforms.a.feild": "transforms.a.field",
                       "errors.log.include": "errors.log.include.messages", "admin.overide.anything": "admin.override.*"}  # fmt: skip
        for typed, meant in near_misses.items():
            check_refused(node, config | {typed: "1"}, typed, f"Did you mean {meant}?")


# ---- the JDBC sinks ----


def confluent_config(database, topic, more=None):
    return {"connector.class": CONFLUENT, "topics": topic, "connection.url": f"jdbc:postgresql://127.0.0.1:{database.port}/ottla",
            "connection.user": "ottla", **(more or {})}  # fmt: skip


def start_sink(node, config, records):
    """The connector is named after its topic."""
    node.web.create(config["topics"])
    produce(node.bootstrap, config["topics"], records)
    return node.create(config["topics"], config)


def check_create_and_evolve(node, database):
    narrow, wide = Table({"Item": schema("string")}), Table({"Item": schema("string"), "size": schema("int32")})
    config = confluent_config(database, "Orders", {"insert.mode": "UPSERT", "pk.mode": "record_key", "delete.enabled": "true", "auto.evolve": "true"})
    start_sink(node, config, [narrow.flat(id=1, Item="tea"), narrow.flat(id=2, Item="jam"), narrow.flat(id=1, Item="oil"), narrow.tombstone(id=2)])
    node.wait_trace("Orders", "set auto.create=true")

    node.change("Orders", {"auto.create": "true", "auto.evolve": None})
    wait_rows(node, database, "Orders", 'select id, "Item" from "Orders"', [["1", "oil"]])
    produce(node.bootstrap, "Orders", [wide.flat(id=1, Item="oil", size=3)])
    node.wait_trace("Orders", "set auto.evolve=true")

    node.change("Orders", {"auto.evolve": "true"})
    wait_rows(node, database, "Orders", 'table "Orders"', [["1", "oil", "3"]])

    produce(node.bootstrap, "Orders", [wide.change("t")])
    node.wait_trace("Orders", "set truncate.enabled=true")


def check_truncate(node, database):
    table = Table({})
    config = confluent_config(database, "emptied", {"auto.create": "true", "truncate.enabled": "true"})
    start_sink(node, config, [table.change("c", id=1), table.change("t"), table.change("c", id=2)])
    wait_rows(node, database, "emptied", "table emptied", [["2"]])


def check_names(node, database):
    database.rows("create schema shop")
    records = [Table({"Item": schema("string"), "note": schema("string")}).flat(id=1, Item="tea", note="x")]
    sinks = [
        ("shop.a", {"pk.mode": "record_key", "fields.whitelist": "Item"}, "table shop.a", ["1", "tea"]),
        ("ottla.shop.B", {"quote.sql.identifiers": "never"}, "select item from shop.b", ["tea"]),
        ("c", {"pk.mode": "kafka", "pk.fields": "t,p,o", "table.name.format": "shop.of_${topic}"}, "select t, p, o from shop.of_c", ["c", "0", "0"]),
    ]
    for topic, more, _, _ in sinks:
        start_sink(node, confluent_config(database, topic, {"auto.create": "true", **more}), records)
    for topic, _, sql, row in sinks:
        wait_rows(node, database, topic, sql, [row])

    start_sink(node, confluent_config(database, "other.shop.a", {"errors.tolerance": "all"}), records)
    check("is not in this database" in node.wait_failed("other.shop.a"), "a topic that names another database")


def check_time_zone(node, database):
    database.rows("create table times (id int, local timestamp, instant timestamptz, naive timestamp)")
    instant = schema("int64", "org.apache.kafka.connect.data.Timestamp")
    table = Table({"local": instant, "instant": instant, "naive": schema("int64", "io.debezium.time.Timestamp")})
    july = 1719792000000
    start_sink(node, confluent_config(database, "times", {"db.timezone": "Europe/Oslo"}), [table.flat(id=1, local=july, instant=july, naive=july)])
    wait_rows(node, database, "times", "table times", [["1", "2024-07-01 02:00:00", "2024-07-01 00:00:00+00", "2024-07-01 00:00:00"]])
    check_refused(node, confluent_config(database, "t", {"db.timezone": "GMT+8"}), "db.timezone", "name of a time zone")


@case(seconds=600, needs=())
def confluent_jdbc_sink():
    with Postgres(fsync="off") as database, ConnectNode() as node:
        check_create_and_evolve(node, database)
        check_truncate(node, database)
        check_names(node, database)
        check_time_zone(node, database)

        for more, words in [({"delete.enabled": "true"}, "pk.mode=record_key"), ({"pk.fields": "a", "pk.mode": "kafka"}, "three columns"),
                            ({"dialect.name": "OracleDatabaseDialect"}, "PostgreSql"), ({"pk.field": "id"}, "pk.fields?"),
                            ({"table.name.format": "other.public.t"}, "different database"),
                            ({"connection.channelBinding": "require"}, "verify-full"),
                            ({"timestamp.fields.list": "at"}, "TimestampConverter")]:  # fmt: skip
            check_refused(node, confluent_config(database, "t", more), next(iter(more)), words)
        mixed = {"primary.key.mode": "record_key", "pk.fields": "id"}
        equal(sorted(node.warnings(confluent_config(database, "t", mixed))), sorted(mixed), "the warnings")


@case(seconds=600, needs=())
def logins_in_jdbc_urls():
    with Postgres(fsync="off") as database, ConnectNode() as node:
        database.rows("create role writer login password 'sesame&1'; create schema mine authorization writer")
        rules = "host all ottla 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n"
        pathlib.Path(database.folder, "pg_hba.conf").write_text(rules, encoding="ascii")
        database.kill()
        database.start()

        server = f"jdbc:postgresql://127.0.0.1:{database.port}/ottla"
        url = f"{server}?user=writer&password=sesame%261"
        configs = [{"connector.class": CONFLUENT, "topics": "a", "connection.url": f"{url}&currentSchema=mine", "auto.create": "true"},
                   sink_config(database.port, "b", {"connection.url": f"{url}&options=-c%20search_path=mine",
                                                    "schema.evolution": "basic"})]  # fmt: skip
        shown = [start_sink(node, config, [Table({}).flat(id=1)]) for config in configs]
        for name in "ab":
            wait_rows(node, database, name, f"table mine.{name}", [["1"]])
        equal(database.rows("select distinct tableowner from pg_tables where schemaname = 'mine'"), [["writer"]], "who has logged in")

        wrong = {"?user=writer&password=sesame2": "authentication failed", ";password=sesame": "question mark",
                 "?user=writer;password=sesame": "separated by &", "?user=writer&password=sesame%": "%25",
                 "?user=ottla&amp;sslmode=require": "not supported", "?user=ottla&password=a&sesame!": "%26",
                 "?user=ottla&currentschema=mine": "Did you mean currentSchema?", "?user=ottla&ssl=true": "does not support SSL",
                 f"?user=ottla&sslrootcert={database.folder}/PG_VERSION": "allowed.paths", "": "connection.user"}  # fmt: skip
        for rest, words in wrong.items():
            shown.append(node.expect(400, "PATCH", route("a", "/config"), {"connection.url": server + rest}))
            check(words in shown[-1]["message"], f"{rest}: {shown[-1]}")

        shown.append(node.warnings(configs[0] | {"connection.url": f"{server}?useSSL=false&user=ottla&password=a&sesame"}))
        check("useSSL has no effect" in str(shown[-1]) and "%26" in str(shown[-1]), f"the warnings: {shown[-1]}")
        shown += [node.change("a", {"tasks.max": "1"}), node.expect(200, "GET", route("a", "/tasks")), node.broker.log_tail(1000),
                  node.expect(200, "GET", "/connectors?expand=info&expand=status&expand=warnings")]  # fmt: skip
        check("sesame" not in str(shown), f"the password is in {shown}")

        command(node, "backup", "create", node.path("backup"))
        with ConnectNode() as restored:
            command(restored, "backup", "restore", node.path("backup"))
            stored = str(restored.records("__ottla_connect_configs"))
            check("connection.url" in stored and "sesame" not in stored, f"the restored configurations: {stored}")


# ---- Debezium's source ----


@case(seconds=600, needs=())
def source_with_the_keys_of_debezium_1():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("""create table items (id int primary key, "the name" text, pin text); insert into items values (1, 'tea', '7');
                         create table hidden (id int primary key); insert into hidden values (1)""")
        old = {"database.server.name": "old", "table.whitelist": "public.items", "column.blacklist": "public.items.pin",
               "plugin.name": "wal2json", "database.history.kafka.topic": "history", "slot.drop.on.stop": "true"}  # fmt: skip
        config = config_of(database, "s", {**old, "sanitize.field.names": "true", "truncate.handling.mode": "include"})
        check("has no effect" in node.warnings(config)["database.server.name"][0], "the old name beside the new one")
        check_refused(node, config | {"signal.enabled.channels": "kafka"}, "signal.enabled.channels", "only from the table")

        del config["topic.prefix"]
        equal(sorted(node.warnings(config)), sorted([*old, "database.password", "publication.autocreate.mode"]), "the keys with warnings")
        node.create("s", config)
        wait_streaming(database)
        database.rows("truncate items")
        changes = [(value["op"], value["after"]) for value in values_of(node.wait_records("old.public.items", 2))]
        equal(changes, [("r", {"id": 1, "the_name": "tea"}), ("t", None)], "the changes")
        equal(node.records("old.public.hidden"), [], "the table that is not listed")


@case(seconds=600, needs=())
def masks_identities_and_heartbeats():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("""create table people (id int primary key, pin text default 'sesame', bio text, mail varchar(20), mood text, town varchar(9));
                         insert into people values (1, default, 'ünïque', 'sesame', 'a😀', 'Oslo'); create table beats (id serial primary key)""")
        config = config_of(database, "s", {
            "column.mask.with.3.chars": "public.people.pin", "column.truncate.to.3.chars": ".*bio,.*pin",
            "column.mask.hash.v2.SHA-256.with.salt.NaCl": ".*mail", "column.mask.hash.MD5.with.salt.NaCl": ".*mood",
            "replica.identity.autoset.values": "public.peo.*:FULL", "datatype.propagate.source.type": ".+[.]varchar",
            "heartbeat.interval.ms": "200", "heartbeat.action.query": "insert into beats default values",
            "value.converter.schemas.enable": "true"})  # fmt: skip
        check("not text" in str(node.problems(config | {"column.mask.with.1.chars": ".*id"})), "a mask for a number")
        check_refused(node, config | {"column.mask.with.chars": "x"}, "column.mask.with.chars", "Expected")
        database.rows("create publication narrow for table people (id)")
        check_refused(node, config, "replica.identity.autoset.values", "a column list")
        database.rows("drop publication narrow")

        node.create("s", config)
        node.wait_records("s.public.beats", 2)
        database.rows("delete from people")
        records = node.wait_records("s.public.people", 2)
        check("sesame" not in str(records), f"a masked value is in {records}")

        serialized = bytes.fromhex("aced0005 74 0007 61 eda0bd edb880")  # Java's serialization of the mood
        row = {"id": 1, "pin": "***", "bio": "ünï", "mail": hashlib.sha256(b"NaClsesame").hexdigest()[:20],
               "mood": hashlib.md5(b"NaCl" + serialized).hexdigest(), "town": "Oslo"}  # fmt: skip
        read, deleted = values_of(records)
        equal([read["payload"]["after"], deleted["payload"]["before"]], [row, row], "the row in the snapshot and in the delete")
        about = {f"__debezium.source.column.{name}": text for name, text in {"type": "VARCHAR", "length": "9", "name": "town"}.items()}
        equal(deleted["schema"]["fields"][0]["fields"][-1]["parameters"], about, "the propagated type")

        refusal = node.expect(400, "PATCH", route("s", "/config"), {"heartbeat.action.query": "drop table people"})
        check("Give the secret itself" in refusal["message"], f"other SQL with the stored password: {refusal}")
        database.rows("drop table beats")
        equal(node.wait_trace("s", "heartbeat.action.query has failed")["state"], "RUNNING", "the task")


@case(seconds=600, needs=())
def a_signal_asks_for_a_snapshot():
    with logical_postgres() as database, ConnectNode() as node:

        def signal(name, tables, more=None):
            data = json.dumps({"data-collections": tables, **(more or {})})
            database.rows(f"insert into signals values ('{name}', 'execute-snapshot', '{data}')")

        def operations(count):
            return [value["op"] for value in values_of(node.wait_records("s.public.items", count))]

        database.rows("create table items (id int primary key); insert into items values (1)")
        database.rows("create table signals (id text primary key, type text, data text)")
        node.create("s", config_of(database, "s", {"snapshot.mode": "no_data", "table.include.list": "public.items",
                                                   "signal.data.collection": "public.signals"}))  # fmt: skip
        wait_streaming(database)
        signal("filtered", ["public.items"], {"additional-conditions": [{"data-collection": "public.items", "filter": "id > 5"}]})
        node.wait_trace("s", "additional-conditions is not supported")
        signal("mistyped", ["public.itmes"])
        node.wait_trace("s", "matches no table")

        with pgwire.Connection(database.port) as holder:  # the node dies after the signal is committed, and before its snapshot
            holder.rows("begin; lock table items")
            signal("good", ["public.it.*"])
            node.wait_records("s.public.signals", 3)
            node.broker.kill()
        node.start()
        equal(operations(1), ["r"], "the requested snapshot")

        for number in (2, 3):
            node.restart("s")
            database.rows(f"insert into items values ({number})")
            equal(operations(number), ["r", "c", "c"][:number], "the records after a restart")


# ---- Debezium's transformations ----


def transformed_by(class_name, keys):
    return {"transforms": "t", "transforms.t.type": class_name, **{f"transforms.t.{key}": value for key, value in keys.items()}}


@case(seconds=600, needs=())
def older_keys_for_deletes():
    kept, rewritten = [{"id": 1}], [{"id": 1, "__deleted": "false"}, {"id": 1, "__deleted": "true"}]
    variants = [
        ({"drop.tombstones": "true"}, kept),
        ({"drop.tombstones": "false"}, [*kept, None]),
        ({"drop.tombstones": "false", "delete.handling.mode": "none"}, [*kept, None, None]),
        ({"delete.handling.mode": "rewrite"}, rewritten),
        ({"drop.tombstones": "false", "delete.handling.mode": "rewrite"}, [*rewritten, None]),
        ({"drop.tombstones": "false", "delete.tombstone.handling.mode": "drop"}, kept),
    ]
    with ConnectNode() as node:
        table = Table({})
        node.web.create("changes")
        produce(node.bootstrap, "changes", [table.change("c", id=1), table.change("d", id=1), table.tombstone(id=1), table.flat(id=99)])

        for i, (keys, wanted) in enumerate(variants):
            file = pathlib.Path(node.path(f"out{i}"))
            sink = {"connector.class": "FileStreamSink", "topics": "changes", "file": str(file)}
            answer = node.create(file.name, sink | transformed_by(UNWRAP, keys))
            equal("warnings" in answer, "delete.tombstone.handling.mode" in keys, f"whether {keys} has a warning")
            wait_for(lambda file=file: file.exists() and "99" in file.read_text(), "the last record", TIMEOUT)
            equal([json.loads(line) for line in file.read_text().splitlines()[:-1]], wanted, f"the records with {keys}")


@case(seconds=600, needs=())
def several_tables_in_one_topic():
    with logical_postgres() as database, ConnectNode() as node:
        for table in ("part_a", "part_b", "other"):
            database.rows(f"create table {table} (id int primary key); insert into {table} values (1)")
        keys = {"topic.regex": "(.*)_.", "topic.replacement": "$1s", "key.field.name": "shard",
                "key.field.regex": ".*_(.)", "key.field.replacement": "$1"}  # fmt: skip
        router = transformed_by("io.debezium.transforms.ByLogicalTableRouter", keys)
        node.create("s", config_of(database, "s", {**router, "value.converter.schemas.enable": "true"}))
        wait_streaming(database)
        database.rows("delete from part_a")

        records = node.wait_records("s.public.parts", 4)
        equal([json.loads(record["key"]) for record in records], [{"id": 1, "shard": shard} for shard in "abaa"], "the keys")
        names = {(value["schema"]["name"], value["schema"]["fields"][1]["name"]) for value in values_of(records)}
        equal(names, {("s.public.parts.Envelope", "s.public.parts.Value")}, "the names of the schemas")
        equal(node.wait_records("s.public.other", 1)[0]["key"], '{"id":1}', "the key of a table that does not match")


@case(seconds=600, needs=())
def an_outbox_of_bytes():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table outbox (id int primary key, aggregatetype text, owner text, payload bytea)")
        router = transformed_by("io.debezium.transforms.outbox.EventRouter", {"table.field.event.payload.id": "owner"})
        converter = {"value.converter": "io.debezium.converters.ByteBufferConverter", "value.converter.delegate.converter.type": JSON,
                     "value.converter.delegate.converter.type.schemas.enable": "false"}  # fmt: skip
        node.create("s", config_of(database, "s", {**router, **converter, "provide.transaction.metadata": "true"}))
        wait_streaming(database)
        database.rows("insert into outbox values (1, 'order', 'ann', 'as it is')")

        [event] = node.wait_records("outbox.event.order", 1)
        equal((event["key"], event["value"]), ('"ann"', "as it is"), "the event")
        equal(values_of(node.wait_records("s.transaction", 1))[0]["status"], "BEGIN", "what the delegate has written")


if __name__ == "__main__":
    main()
