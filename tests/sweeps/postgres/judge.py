"""The copy has the source's rows. PostgreSQL's own catalog and texts decide, so the judge needs no model of the tables."""

import collections
import os
import time

from sweeps.postgres.tables import literal, quote

TIMEOUT = float(os.environ.get("TEST_TIMEOUT") or 120)
COLUMNS = """select attname, format_type(atttypid, -1) from pg_attribute
             where attrelid = {}::regclass and attnum > 0 and not attisdropped order by attnum"""


def compare_table(source, copy, table):
    """How the copy differs, or None. A sink may choose other types, so its values are cast to the source's, without rounding."""
    columns = source.rows(COLUMNS.format(literal(quote(table))))
    casts = [f"{quote(name)}::text::{kind}" for name, kind in columns]
    casts = [f"trim_scale({cast})" if cast.endswith("::numeric") else cast for cast in casts]
    casts = [f"{cast}::text" for cast in casts]  # without the padding of char(n), which does not count
    select = f"select {', '.join(casts)} from {quote(table)}"

    answer = copy.query(select)
    if answer.error:
        return answer.error["M"]
    wanted, got = source.rows(select), answer.rows
    if len(wanted) != len(got):
        return f"{len(got)} rows instead of {len(wanted)}"

    for i, (name, kind) in enumerate(columns):
        ours, theirs = (collections.Counter(tuple(row[: i + 1]) for row in rows) for rows in (wanted, got))
        if ours != theirs:
            return f"{name} {kind} has {[row[i] for row in theirs - ours]!s:.200} instead of {[row[i] for row in ours - theirs]!s:.200}"
    return None


def differences(source, copy):
    tables = [name for (name,) in source.rows("select tablename from pg_tables where schemaname = 'public'")]
    return {table: found for table in tables if (found := compare_table(source, copy, table))}


def wait_until(world, is_done):
    """Meanwhile the operator looks after the connectors. False: the time is up."""
    end = time.monotonic() + TIMEOUT
    while not is_done():
        if time.monotonic() > end:
            return False
        world.look_after_connectors()
        time.sleep(0.25)
    return True


def demand_equal_copy(world):
    if not wait_until(world, lambda: not differences(world.source, world.copy)):
        world.trial.step(str(world.node.expect(200, "GET", "/connectors?expand=status")))
        world.end("the copy differs in silence", world.converter, str(differences(world.source, world.copy)))
    world.trial.step("the copy is equal")
