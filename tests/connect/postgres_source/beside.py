"""Debezium's connector and ours read the same databases, which the PostgreSQL sweep's generators fill and change."""

import collections
import dataclasses
import itertools
import json
import random

from lib import pgwire
from lib.case import wait_for
from lib.connect import TIMEOUT
from postgres_source.comparison import WITH_SCHEMAS
from postgres_source.tools import config_of, logical_postgres
from sweeps.postgres import by_table, by_type
from sweeps.postgres.exhibits import Exhibit, Step, enter, prepare_database, transactions_of
from sweeps.postgres.tables import ODD_NAMES, PLAIN_NAMES, Table
from sweeps.postgres.values import OWN_TYPES, VALUES

# All exhibits share one topic. Debezium skips a record that it cannot make, instead of stopping.
ONE_TOPIC = {"transforms": "one", "transforms.one.type": "org.apache.kafka.connect.transforms.RegexRouter",
             "transforms.one.regex": r"(\w+)\.x\d+\..*", "transforms.one.replacement": "$1.all"}  # fmt: skip
SETTINGS = {**WITH_SCHEMAS, **ONE_TOPIC, "publication.name": "whole", "skipped.operations": "none", "snapshot.after.migration": "false"}
LARGEST = str(64 << 20)  # of a record
TOLERANT = {"event.processing.failure.handling.mode": "warn", "errors.tolerance": "all", "producer.override.max.request.size": LARGEST}
ABSENT = "absent"


# ---- the databases ----


def all_types(connection, _):
    """Debezium's snapshot fails for a refcursor, because Java's driver tries to fetch from that cursor."""
    return [by_type.exhibit_of(connection, kind) for kind in VALUES if kind != "refcursor"]


def all_tables(_, version):
    return [by_table.exhibit_of(name, *variant) for name, variant in by_table.list_variants(version).items()
            if variant[1] == "source" or variant[0].sides == by_table.BOTH]  # fmt: skip


def random_tables(_, version):
    chance, numbers = random.Random(version), itertools.count()

    def exhibit_of(table):
        def changes():
            return Step("; ".join(table.random_change() for _ in range(8)))

        return Exhibit("random", Step("; ".join([table.create(), *(table.insert() for _ in range(5))])), changes(), changes())

    return [exhibit_of(Table(chance, lambda: f"{chance.choice(PLAIN_NAMES + ODD_NAMES)}_{next(numbers):03}")) for _ in range(15)]


def read_tables(node, prefix, names):
    """{(exhibit, table): [(key, value)]}, without tombstones."""
    tables = collections.defaultdict(list)
    for record in node.records(f"{prefix}.all"):
        if record["value"]:
            value = json.loads(record["value"])
            source = value["payload"]["source"]
            tables[names[source["schema"]], source["table"]].append((json.loads(record["key"] or "null"), value))
    return tables


def play(node, worker, version, generator):
    """Returns our records and Debezium's."""
    ours, theirs = (f"{who}_{generator.__name__}_{version}" for who in ("ours", "theirs"))
    with logical_postgres(version=version) as database, pgwire.Connection(database.port) as connection:

        def take_steps(steps):
            for exhibit, step in zip(exhibits, steps, strict=True):
                enter(connection, exhibit)
                for sql in transactions_of(step.source, exhibit, "source"):
                    connection.rows(sql)

        def wait_while_running(condition, what):
            wait_for(lambda: node.wait_running(ours) and worker.where(theirs) and condition(), what, 6 * TIMEOUT, 1)

        def catch_up():
            """Both read the catalog when a change arrives, so they must have had all changes before the next migration."""
            ((marks,),) = connection.rows("insert into public.marks default values returning id")
            wait_while_running(lambda: all(len(node.records(f"{name}.public.marks")) == int(marks) for name in (ours, theirs)), "the mark")

        connection.rows(f"create role reader; create role writer; {OWN_TYPES}")
        exhibits = generator(connection, version)
        prepare_database(connection, exhibits)
        connection.rows("create table public.marks (id serial primary key); create publication whole for all tables")
        take_steps(exhibit.start for exhibit in exhibits)

        node.create(ours, config_of(database, ours, SETTINGS))
        worker.connect(theirs, **config_of(database, theirs, SETTINGS | TOLERANT))
        wait_while_running(lambda: len(connection.rows("select from pg_stat_replication where state = 'streaming'")) == 2, "both streams")
        take_steps(exhibit.changes for exhibit in exhibits)
        catch_up()
        take_steps(exhibit.later for exhibit in exhibits)
        catch_up()
        catch_up()

        node.delete(ours)
        worker.ask("DELETE", f"/connectors/{theirs}")
    names = {exhibit.schema: f"{exhibit.name} {exhibit.schema}" for exhibit in exhibits}
    return read_tables(node, ours, names), read_tables(node, theirs, names)


# ---- their differences ----


@dataclasses.dataclass
class Difference:
    """Of one field, or of a whole table if `part` is "records". A side that lacks the field has ABSENT."""

    exhibit: str
    table: str
    part: str  # key, before, after or records
    field: str
    ours: object
    theirs: object
    our_schema: dict
    their_schema: dict


def fields_of(schema, payload):
    """{name: (value, schema)}"""
    return {field["field"]: (payload[field["field"]], field) for field in schema["fields"]} if payload else {}


def parts_of(key, value):
    schemas = {field["field"]: field for field in value["schema"]["fields"]}
    parts = {part: fields_of(schemas[part], value["payload"][part]) for part in ("before", "after")}
    return parts | {"key": fields_of(key["schema"], key["payload"]) if key else {}}


def compare(ours, theirs):
    """Returns how many fields were compared, and their differences."""
    count, found = 0, []
    for place in sorted(ours.keys() | theirs.keys()):
        operations = ["".join(value["payload"]["op"] for _, value in side.get(place, [])) for side in (ours, theirs)]
        if operations[0] != operations[1]:
            found.append(Difference(*place, "records", "", *operations, {}, {}))
            continue

        for our_record, their_record in zip(ours[place], theirs[place], strict=True):
            our_parts, their_parts = parts_of(*our_record), parts_of(*their_record)
            for part, fields in our_parts.items():
                for name in fields.keys() | their_parts[part].keys():
                    one, other = (side.get(name, (ABSENT, {})) for side in (fields, their_parts[part]))
                    count += 1
                    if json.dumps(one, sort_keys=True) != json.dumps(other, sort_keys=True):
                        found.append(Difference(*place, part, name, one[0], other[0], one[1], other[1]))
    return count, found
