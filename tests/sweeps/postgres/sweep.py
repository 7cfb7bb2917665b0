"""A copy of PostgreSQL's tables equals them, or a connector names the cause. The application's own statements never fail."""

import contextlib

from lib import postgres
from lib.broker import release_ports
from lib.case import check
from sweeps.postgres import by_table, by_type, exhibits, outside, sessions
from sweeps.postgres.hazards import HAZARDS
from sweeps.postgres.judge import demand_equal_copy, demand_stream
from sweeps.postgres.migrations import MIGRATIONS
from sweeps.postgres.world import LOCALES, Over, World


@contextlib.contextmanager
def prepare(_):
    postgres.locale_path(*LOCALES)
    for version in (15, 18):
        missing = outside.find_missing(version)
        check(not missing, "\n".join([f"The sweep lacks these of PostgreSQL {version}:", *missing]))
    yield None


def choose_migrations(world):
    names = [*MIGRATIONS, "add-with-default", "widen", "widen"]
    chosen = [world.dice.pick("migration", names), *world.dice.stream("migrations").sample(names, world.dice.pick("more-migrations", [0, 1, 3]))]
    tables = list(world.tables)
    return [MIGRATIONS[name](world, world.chance.choice(tables)) for name in dict.fromkeys(chosen)]


def start_connectors(world):
    world.start("source", world.source_config)
    world.change_rows()
    demand_stream(world)
    world.start("sink", world.sink_config)


def play_migrations(world):
    hazard = HAZARDS[world.dice.pick("hazard", [*HAZARDS, *["none"] * 20])](world)
    migrations = choose_migrations(world)
    for story in (hazard, *migrations):
        next(story)
    for table in world.tables:
        world.create(table)

    start_connectors(world)
    world.change_rows()
    demand_equal_copy(world)
    next(hazard, None)

    # A source that is behind finds a catalog that is newer than its changes.
    stopped = world.dice.pick("stopped", ["none", "none", "source", "sink"])
    if stopped != "none":
        world.stop(stopped)
    for migration in migrations:
        world.change_rows()
        next(migration, None)
        world.change_rows()
    if stopped != "none":
        world.node.resume(stopped)
    demand_equal_copy(world)

    world.change_rows()
    demand_equal_copy(world)


def play(world):
    part = world.dice.pick("part", ["migrations", "tables", "types"])
    with sessions.odd_settings(world):
        if part == "migrations":
            play_migrations(world)
        else:
            chosen = by_table.choose(world) if part == "tables" else by_type.choose(world)
            exhibits.play(world, chosen)


def run_case(_, trial):
    with contextlib.ExitStack() as stack, contextlib.suppress(Over):
        stack.callback(release_ports)
        play(World(trial, stack))
