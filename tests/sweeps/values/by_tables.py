"""A value that has a type keeps it in a table, also when its schema changes. The types come from lists.py, or from PostgreSQL.

Only a cell counts here. A value that is null in its row, and can be found in _json, is lost to those who query the table."""

import collections
import datetime
import re
from decimal import Decimal

from lib import lake
from lib.connect import STRING
from lib.postgres import Postgres
from sweeps.copies.sites import wait_for
from sweeps.values import changes, drawing, kinds, lists, tables
from sweeps.values.judge import Either, Exact, Time, difference, parse
from sweeps.values.tables import JsonText

RECORDS = 4  # of each version
CUT = "only microseconds"


def paths_of(cells, path=()):
    for name, cell in cells.items():
        yield (*path, name), cell
        if isinstance(cell, dict):
            yield from paths_of(cell, (*path, name))


def holders(cells, value, said=""):
    """The paths of the cells that show the value, perhaps as JSON text."""
    forms = Either(value, JsonText(value), *([[JsonText(item) for item in value]] if isinstance(value, list) else []))
    return {path for path, cell in paths_of(cells) if cell is not None and not difference(forms, cell, said)}


# ---- the formats' types, and their compatible changes ----


def draw_versions(world, form):
    rng, level = world.dice.stream("changes"), world.dice.pick("compatibility", ["BACKWARD", "FORWARD"])
    maker = changes.Changes(form, rng)
    versions, frames = [maker.first_version()], []
    if form.SCHEMA_TYPE:
        world.api.expect(200, "PUT", "/config/source-value", {"compatibility": level})

    def is_compatible(fields):
        """JsonConverter's schemas have no registry, and may change in any way."""
        if not form.SCHEMA_TYPE:
            return True
        status, answer = world.api.ask("POST", "/compatibility/subjects/source-value/versions/latest", kinds.registered(form, fields))
        return status == 200 and answer["is_compatible"]

    for version in range(drawing.VERSIONS):
        if version:
            versions.append(maker.next_version(versions[-1], version, is_compatible, world.trial.step))
        frames.append(world.register("source", kinds.registered(form, versions[-1])) if form.SCHEMA_TYPE else b"")
    return list(zip(versions, frames))


def judge_types(world, target, fields, found):
    for field in fields:
        promised = lists.table().get((field.kind.source, field.kind.name), {}).get(target)
        if not field.shape and found.get(field.name) != promised:
            world.trial.find("sinks: a column lacks its type", target, f"{changes.describe(field)}: {found.get(field.name)}, not {promised}")


def judge_cells(world, target, sent, rows):
    """sent: the fields and the values of each record. rows: its cells, and its whole value where a row has that."""
    columns = collections.defaultdict(list)
    for (fields, values), (cells, whole) in zip(sent, rows, strict=True):
        for field in (field for field in fields if field.number in values):
            value, subject = values[field.number], f"{target}: {changes.describe(field)}"
            if not (paths := holders(cells, value, CUT)):
                world.trial.find("sinks: a value is in no column", subject, f"{value!r:.200}; the row has {cells.get(field.name)!r:.200}")
            elif target == "Iceberg" and not holders(cells, value) and not holders(whole, value):
                world.trial.find("sinks: a time loses digits", subject, repr(value))
            elif target == "Iceberg":
                columns[field.number, field.kind.name, field.shape == "repeated", field.shape == "union"].append((subject, paths))

    for places in columns.values():
        if not set.intersection(*(paths for _, paths in places)):
            world.trial.find("sinks: a field changes its column", places[0][0], str({subject: sorted(paths)[:2] for subject, paths in places}))


def judge_readers(world, folder, count):
    try:
        found = len(lake.rows_by_daft(folder, "source"))
    except RuntimeError as error:
        found = str(error)[-300:]
    if found != count:
        world.trial.find("sinks: Daft cannot read the table", "source", f"{count} rows: {found}")


def listed_types(world):
    world.start()
    world.create("source")
    form, rng = kinds.FORMATS[world.dice.pick("format", list(kinds.FORMATS))], world.dice.stream("values")
    versions, sent = draw_versions(world, form), []
    if world.dice.chance("newest-first", 3):
        versions.reverse()
    has_unlisted = form is kinds.JsonSchema and world.dice.chance("unlisted-member", 5)

    folder, objects = world.files / "lake", world.files / "objects"
    common = {"topics": "source", "key.converter": STRING, "value.converter": form.CONVERTER}
    world.api.create("lake", {**common, "connector.class": "IcebergSink", "directory": str(folder), "iceberg.control.commit.interval-ms": 300})
    world.api.create("objects", {**common, "connector.class": "ObjectSink", "directory": str(objects), "format.output.type": "parquet",
                                 "flush.size": RECORDS, "path.period": "none"})  # fmt: skip

    # At the end, a producer of the first version is still running.
    for fields, frame in [*versions, versions[0]]:
        records = [kinds.draw_record(form, fields, rng) for _ in range(RECORDS)]
        ends = b', "unlisted": 1}' if has_unlisted and not sent else None
        world.append("source", 0, [(None, frame + (data[:-1] + ends if ends else data), ()) for _, data in records])
        sent += [(fields, values) for values, _ in records]

        tables.wait_for_commits(world, "lake", len(sent))
        if len(sent) == RECORDS:
            judge_types(world, "Iceberg", fields, tables.iceberg_types(lake.load_from(folder, "source")))
            world.may_restart()

    rows = sorted(tables.read_lake(lake.load_from(folder, "source")), key=lambda row: row["_kafka_offset"])
    judge_cells(world, "Iceberg", sent, [(tables.value_cells(row), parse(row["_json"] or "{}")) for row in rows])
    if world.dice.chance("daft", 3):
        judge_readers(world, folder, len(sent))

    tables.wait_for_commits(world, "objects", len(sent))
    files = [tables.read_file(path) for path in sorted(objects.rglob("source+*.parquet"))]
    judge_cells(world, "Parquet", sent, [(tables.as_judged(row), {}) for file in files for row in file.to_pylist(maps_as_pydicts="strict")])
    if not has_unlisted:  # such a file infers its columns
        judge_types(world, "Parquet", versions[0][0], tables.parquet_types(files[0]))


# ---- PostgreSQL's types, and ALTER COLUMN ----

# A value of each category of pg_type, which all of its types take, and all that they can be cast to.
SAMPLES = {"B": "true", "N": "12", "S": "tea", "D": "2026-01-31 10:00:01"}
CASTS = """select s.typname, s.typcategory, t.typname from pg_type s, pg_type t
    where s.oid <> t.oid and s.oid = any(%(types)s) and t.oid = any(%(types)s) and s.typcategory <> 'S'
    and (t.typname = 'text' or (s.oid, t.oid) in (select castsource, casttarget from pg_cast where castcontext <> 'e')) order by 1, 3"""
# Left out: the catalog's own, money, whose text depends on the locale, and timetz, which the source moves to UTC.
TYPES = """array(select oid from pg_type where typtype = 'b' and typcategory in ('B', 'N', 'S', 'D') and typnamespace = 11
    and typname !~ '^(reg|oid|name|money|timetz)')"""


def value_of(shown):
    """What PostgreSQL shows as JSON, in the forms that a cell may have."""
    if isinstance(shown, Decimal):
        return Exact(shown)
    if isinstance(shown, str) and re.fullmatch(r"[\d:T+-]{8,}", shown):
        moment = datetime.datetime.fromisoformat(shown if "-" in shown else f"1970-01-01T{shown}").replace(tzinfo=datetime.timezone.utc)
        return Either(shown, Time(int(moment.timestamp()) * 10**9))
    return shown


def database(world):
    dice, server = world.dice, world.stack.enter_context(Postgres(wal_level="logical", fsync="off", timezone="UTC"))
    casts = dice.stream("casts").sample(server.rows(CASTS % {"types": TYPES}), 8)
    world.trial.step(", ".join(f"c{i}: {old} to {new}" for i, (old, _, new) in enumerate(casts)))
    columns = ", ".join(f"c{i} {old}" for i, (old, _, _) in enumerate(casts))
    server.rows(f"create table t (id int primary key, n int, large text, {columns}); alter table t alter large set storage external")
    server.rows(f"insert into t values (1, 0, null, {', '.join(repr(SAMPLES[category]) for _, category, _ in casts)})")

    world.start()
    folder, converter = world.files / "lake", {"value.converter": dice.pick("converter", ["JsonConverter", "AvroConverter"])}
    placeholder = dice.pick("placeholder", ["__debezium_unavailable_value", "__unchanged__", "?"])
    world.api.expect(200, "PUT", "/config", {"compatibility": "NONE"})
    world.api.create("db", {"connector.class": "PostgresConnector", "database.hostname": "127.0.0.1", "database.port": server.port,
                            "database.user": "ottla", "database.dbname": "ottla", "topic.prefix": "db", **converter,
                            "unavailable.value.placeholder": placeholder})  # fmt: skip
    world.api.create("lake", {"connector.class": "IcebergSink", "topics": "db.public.t", "directory": str(folder), **converter,
                              "iceberg.control.commit.interval-ms": 300, "iceberg.tables.upsert-mode-enabled": "true",
                              "errors.tolerance": "all", "consumer.override.metadata.max.age.ms": 500})  # fmt: skip

    def rows_with(n):
        """The table's rows by their id, once one of them has this n."""

        def arrived():
            rows = lake.rows(lake.load_from(folder, "db_public_t")) if lake.versions(folder, "db_public_t") else []
            return any(row.get("n") == n for row in rows) and {row["id"]: tables.value_cells(row) for row in rows}

        return wait_for(arrived, f"the row with n = {n}")

    rows_with(0)
    found = tables.iceberg_types(lake.load_from(folder, "db_public_t"))
    for i, (old, _, _) in enumerate(casts):
        if old in ("date", "timestamp", "timestamptz") and found[f"c{i}"] != old:
            world.trial.find("sinks: a column lacks its type", "Iceberg", f"{old} is {found[f'c{i}']}")

    server.rows(f"alter table t {', '.join(f'alter c{i} type {new}' for i, (_, _, new) in enumerate(casts))}")
    server.rows("update t set n = 1")
    cells, wanted = rows_with(1)[1], parse(server.rows("select to_jsonb(t) from t")[0][0])
    for i, (old, _, new) in enumerate(casts):
        own = {name: cell for name, cell in cells.items() if re.match(rf"c{i}\b|c{i}_", name)}
        if not holders(own, value_of(wanted[f"c{i}"])):
            world.trial.find("sinks: a value is in no column", f"{old} to {new}", f"{wanted[f'c{i}']!r}; the row has {own}")

    for statement in ("insert into t (id, n, large) values (2, 2, repeat('x', 9000))", "update t set n = 3 where id = 2",
                      "insert into t (id, n) values (3, 4)"):  # fmt: skip
        server.rows(statement)
    if (large := rows_with(4)[2]["large"]) != "x" * 9000:
        world.trial.find("sinks: a large value is overwritten", placeholder, repr(large)[:100])
