"""Migrations. Each is a generator: up to its `yield` it adds to a table that is not created yet, and then it migrates."""

from sweeps.postgres.tables import Column, Table, literal, quote
from sweeps.postgres.values import COMMON

WIDENINGS = {"scale": ("numeric(10,2)", "numeric(12,4)"), "any-scale": ("numeric(10,2)", "numeric"), "date": ("date", "timestamp"),
             "timestamp": ("timestamp(3)", "timestamp"), "time": ("time(0)", "time"), "real": ("real", "float8")}  # fmt: skip
WIDENINGS |= {"int": ("int", "bigint"), "int-to-numeric": ("smallint", "numeric(12,4)"), "varchar": ("varchar(5)", "text")}
COMPUTED = {"timestamptz": "now()", "uuid": "gen_random_uuid()", "float8": "random()"}
USUAL_TYPES = ["boolean", "int", "bigint", "text", "varchar(5)", "numeric(10,2)", "date", "timestamp", "timestamptz", "jsonb", "mood", "uuid"]


def new_column(world, table, kind, is_required=False):
    table.columns.append(Column(world.new_name(), kind, is_required))
    return table.columns[-1]


def add(world, table, kind, default, afterwards=""):
    column = new_column(world, table, kind, bool(default) and world.dice.chance("required", 6))
    column.default = default
    world.prepare_copy(table.alter(f"add {column.definition()}"))
    world.migrate(table.alter(f"add {column.definition()}") + (afterwards and "; " + table.alter(f"alter {quote(column.name)} {afterwards}")))


def add_column(world, table):
    yield
    add(world, table, world.chance.choice(list(COMMON)), "")


def add_with_default(world, table):
    yield
    kind = world.dice.pick("added", USUAL_TYPES * 3 + list(COMMON))
    world.has_incompatible_schema |= kind not in USUAL_TYPES  # Avro gets no default for an array or a struct
    add(world, table, kind, literal(COMMON[kind][0]))


def add_and_drop_default(world, table):
    """As Django does it."""
    yield
    kind = world.chance.choice(USUAL_TYPES)
    world.has_incompatible_schema |= world.dice.made["more-migrations"] > 0  # after a rewrite, the catalog has no trace of the default
    add(world, table, kind, literal(COMMON[kind][0]), "drop default")


def add_with_computed_default(world, table):
    yield
    kind = world.dice.pick("computed", list(COMPUTED))
    add(world, table, kind, COMPUTED[kind])


def widen(world, table):
    narrow, wide = WIDENINGS[world.dice.pick("widening", list(WIDENINGS))]
    column = new_column(world, table, narrow)
    yield
    column.kind, world.has_incompatible_schema = wide, True
    statement = world.repairs[column.name] = table.alter(f"alter {quote(column.name)} type {wide}")
    if wide == "numeric" and world.converter == "plain-json":  # another partition may still have numbers whose scale only the old column knew
        world.causes.append(["the source's scale", column.name])
    world.migrate(statement)
    world.write(f"update {quote(table.name)} set {quote(column.name)} = {literal(COMMON[wide][0])} where {table.key_is(table.rows[0])}")


def number_to_text(world, table):
    column = new_column(world, table, "smallint")
    yield
    table.columns.remove(column)
    world.has_incompatible_schema = True
    statement = world.repairs[column.name] = table.alter(f"alter {quote(column.name)} type text")
    world.migrate(statement)
    world.write(f"update {quote(table.name)} set {quote(column.name)} = '007' where {table.key_is(table.rows[0])}")


def convert(world, table):
    column = quote(new_column(world, table, "int", True).name)
    yield
    world.migrate(table.alter(f"alter {column} type int using {column} / 2 + 7"))


def allow_null_in_copy(world, table, column):
    world.has_incompatible_schema = True
    world.repairs[column.name] = table.alter(f"alter {quote(column.name)} drop not null")


def rename_column(world, table):
    column = new_column(world, table, world.chance.choice(USUAL_TYPES), world.chance.random() < 0.5)
    yield
    allow_null_in_copy(world, table, column)
    old_name, column.name = column.name, world.new_name()
    world.prepare_copy(table.alter(f"add {quote(column.name)} {column.kind}"))
    world.migrate(table.alter(f"rename {quote(old_name)} to {quote(column.name)}"))


def drop_column(world, table):
    column = new_column(world, table, "int", world.chance.random() < 0.5)
    yield
    allow_null_in_copy(world, table, column)
    table.columns.remove(column)
    world.migrate(table.alter(f"drop {quote(column.name)}"))


def replace_column(world, table):
    column = new_column(world, table, "int")
    yield
    world.has_incompatible_schema = True
    world.migrate(table.alter(f"drop {quote(column.name)}"))
    world.migrate(table.alter(f"add {column.definition()}"))


def drop_not_null(world, table):
    column = new_column(world, table, "int", True)
    column.default = "5"
    yield
    allow_null_in_copy(world, table, column)
    column.is_required = False
    world.migrate(table.alter(f"alter {quote(column.name)} drop not null"))


def rename_label(world, _):
    world.copy.rows("create domain size as text")
    world.prepare_copy("create table labelled (id int primary key, size text not null)")
    world.write("create type size as enum ('S'); create table labelled (id int primary key, size size not null)")
    world.write("insert into labelled values (1, 'S')")
    yield
    world.migrate("alter type size rename value 'S' to 'small'")


def rename_table(world, _):
    table = Table(world.chance, world.new_name)
    world.tables.append(table)
    yield
    old_name, table.name = table.name, world.new_name()
    world.prepare_copy(table.create())
    world.migrate(f"alter table {quote(old_name)} rename to {quote(table.name)}")


def create_table(world, _):
    yield
    world.tables.append(Table(world.chance, world.new_name))
    world.create(world.tables[-1])


def fill_and_rename_table(world, _):
    yield
    world.prepare_copy("create table draft (id int primary key); create table final (id int primary key)")
    world.migrate("create table draft (id int primary key); insert into draft values (1)")
    world.migrate("alter table draft rename to final")


MIGRATIONS = {function.__name__.replace("_", "-"): function for function in (
    add_column, add_with_default, add_and_drop_default, add_with_computed_default, widen, convert, rename_column, drop_column, replace_column,
    drop_not_null, rename_label, rename_table, create_table, fill_and_rename_table, number_to_text,
)}  # fmt: skip
