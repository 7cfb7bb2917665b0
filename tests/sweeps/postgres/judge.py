"""The copy has the source's rows. PostgreSQL's own catalog and texts decide, so the judge needs no model of the tables."""

import collections
import os
import time

from sweeps.postgres.tables import literal, quote

TIMEOUT = float(os.environ.get("TEST_TIMEOUT") or 120)
STREAMING = "select from pg_stat_replication join pg_replication_slots on pid = active_pid where slot_name = 'debezium' and state = 'streaming'"
UNDEFINED_TABLE = "42P01"
COLUMNS = """select attname, format_type(atttypid, -1) from pg_attribute
             where attrelid = {}::regclass and attnum > 0 and not attisdropped order by attnum"""


def compare_table(source, copy, table, has_schemas):
    """How the copy differs, or None. A sink may choose other types, so its values are cast to the source's, without rounding."""
    # Children that only the copy has hold a part of its rows.
    has_children = source.rows(f"select from pg_class where oid = {literal(quote(table))}::regclass and relkind = 'r' and relhassubclass")
    columns = source.rows(COLUMNS.format(literal(quote(table))))
    if not has_schemas:
        # A null in plain JSON has no type, so the sink adds its column only with the first value.
        existing = {name for name, _ in copy.query(COLUMNS.format(literal(quote(table)))).rows}
        columns = [(name, kind) for name, kind in columns
                   if name in existing or source.rows(f"select from {quote(table)} where {quote(name)}::text is not null limit 1")]  # fmt: skip

    casts = [f"{quote(name)}::text::{kind}" for name, kind in columns]
    casts = [f"trim_scale({cast})" if cast.endswith("::numeric") else cast for cast in casts]
    casts = [f"{cast}::text" for cast in casts]  # without the padding of char(n), which does not count
    select = f"select {', '.join(casts)} from {'only ' if has_children else ''}{quote(table)}"

    answer = copy.query(select)
    wanted, got = source.rows(select), answer.rows
    if answer.error and (wanted or answer.state != UNDEFINED_TABLE):  # a sink creates a table for its first row
        return answer.error["M"]
    if len(wanted) != len(got):
        return f"{len(got)} rows instead of {len(wanted)}"

    for i, (name, kind) in enumerate(columns):
        ours, theirs = (collections.Counter(tuple(row[: i + 1]) for row in rows) for rows in (wanted, got))
        if ours != theirs:
            return f"{name} {kind} has {[row[i] for row in theirs - ours]!s:.200} instead of {[row[i] for row in ours - theirs]!s:.200}"
    return None


def differences(source, copy, by_root=False, has_schemas=True):
    """Of the tables in the sessions' current schema. by_root: partitions are sent under the name of their root."""
    sent = "relkind in ('r', 'p') and not relispartition" if by_root else "relkind = 'r'"
    tables = [name for (name,) in source.rows(f"select relname from pg_class where relnamespace = current_schema()::regnamespace and {sent}")]
    return {table: found for table in tables if (found := compare_table(source, copy, table, has_schemas))}


def wait_until(world, is_done):
    """Meanwhile the operator looks after the connectors. False: the time is up."""
    end = time.monotonic() + TIMEOUT
    while not is_done():
        if time.monotonic() > end:
            return False
        world.look_after_connectors()
        time.sleep(0.25)
    return True


def demand_stream(world):
    if not wait_until(world, lambda: world.source.rows(STREAMING)):
        world.end("no progress", "source", str(world.node.status("source")))


def demand_equal_copy(world):
    if not wait_until(world, lambda: not differences(world.source, world.copy)):
        world.trial.step(str(world.node.expect(200, "GET", "/connectors?expand=status")))
        world.end("the copy differs in silence", world.converter, str(differences(world.source, world.copy)))
    world.trial.step("the copy is equal")
