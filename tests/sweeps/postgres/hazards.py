"""Set-ups for which a connector may name the cause instead of copying. Each is a generator, with its `yield` where the connectors start."""

from lib.case import wait_for
from lib.connect import TIMEOUT

REFUSED = "configuration is invalid"  # a warning would come too late


def odd_table(world, columns, columns_of_copy):
    world.prepare_copy(f"create table odd ({columns_of_copy})")
    world.migrate(f"create table odd ({columns}); alter table odd replica identity full; insert into odd (a, b) values (1, 1), (2, 2), (3, 3)")


def none(_):
    yield


def deferrable_key(world):
    odd_table(world, "a int primary key deferrable, b int", "a int primary key, b int")
    world.causes.append(["deferrable", "public.odd", REFUSED])
    yield
    world.migrate("update odd set a = a + 1")


def unique_with_nulls(world):
    odd_table(world, "a int unique, b int", "a int unique, b int")
    world.causes.append(["allows nulls", "public.odd", REFUSED])
    yield
    world.migrate("insert into odd values (null, 4), (null, 5); delete from odd where b = 4")


def generated_key(world):
    odd_table(world, "a int, b int, g int generated always as (b * 2) stored, primary key (a, g)", "a int, b int, g int, primary key (a, g)")
    world.migrate("alter table odd replica identity default")
    if world.version < 18:
        world.causes.append(["has a generated column", "public.odd", REFUSED])
    yield
    world.migrate("insert into odd values (1, 4); delete from odd where b = 1")


def generated_column(world):
    storage = world.dice.pick("storage", ["stored", "stored", "virtual"] if world.version >= 18 else ["stored"])
    columns = f"a int primary key, b int, g int generated always as (b * 2) {storage}"
    odd_table(world, columns, columns)
    if storage == "virtual":
        world.causes.append(["virtual", "public.odd", REFUSED])
    elif world.version < 18 and world.creator == "sink":
        world.causes.append(["lack the generated column", "public.odd"])
    yield
    world.migrate("update odd set b = b + 1")


def second_connector(world):
    world.migrate("create schema other; create table other.first (id int primary key)")
    own = {"topic.prefix": "first", "slot.name": "first", "publication.autocreate.mode": "filtered", "schema.include.list": "other"}
    world.start("first", world.source_config | own)

    # PostgreSQL may be unable to decode a table that is created while the slot is: "could not map filenode".
    slot = "select from pg_replication_slots where slot_name = 'first' and confirmed_flush_lsn is not null"
    wait_for(lambda: world.source.rows(slot) and world.source.rows("select from pg_publication"), "the first connector's slot", TIMEOUT)

    if world.dice.chance("include-list", 5):
        world.source_config["table.include.list"] = r"public\..*"
    if world.source_config["publication.autocreate.mode"] != "filtered":
        world.causes.append(["lacks tables", "dbz_publication", "public."])
    yield


def late_publication(world):
    yield
    world.stop("source")
    world.change_rows()
    world.write(world.tables[0].insert())
    world.node.change("source", {"publication.name": "later"})
    world.node.resume("source")
    world.causes.append(["not exist", "publication", "later"])


def similar_names(world):
    for row, name in enumerate(["twin é", "twin è"]):
        world.migrate(f'create table "{name}" (id int primary key); insert into "{name}" values ({row})')
        world.prepare_copy(f'create table "{name}" (id int primary key)')
    world.causes.append(["would share", "twin é"])
    yield


def truncate(world):
    odd_table(world, "a int primary key, b int", "a int primary key, b int")
    if world.dice.chance("truncates-sent", 5):
        world.source_config["skipped.operations"] = "none"
    yield
    world.causes.append(["TRUNCATE", "public.odd"])
    world.migrate("truncate odd")


def unlogged_table(world):
    world.migrate("create unlogged table odd (id int primary key); insert into odd values (1)")
    world.causes.append(["unlogged", "public.odd"])
    yield


def key_outside_identity(world):
    odd_table(world, "a int primary key, b int not null", "a int, b int primary key")
    world.migrate("alter table odd replica identity default")
    world.source_config["message.key.columns"] = "public.odd:b"
    world.causes.append(["message.key.columns", "public.odd"])
    yield
    world.migrate("update odd set b = 9 where a = 1")


def moved_partition(world):
    world.prepare_copy("create table odd (a int primary key)")
    world.migrate("""create schema parts; create table odd (a int primary key) partition by list (a);
        create table parts.one partition of odd for values in (1); create table parts.two (like odd including all);
        insert into odd values (1); insert into parts.two values (2)""")
    world.source_config |= {"publish.via.partition.root": "true", "schema.include.list": "public"}
    yield
    world.causes.append(["attached, detached", "public.odd"])
    world.migrate(world.chance.choice(["drop table parts.one", "alter table odd attach partition parts.two for values in (2)"]))


def currency_without_cents(world):
    """PostgreSQL stores money as an integer, and lc_monetary says where its point is."""
    odd_table(world, "a int primary key, b int, m money", "a int primary key, b int, m money")
    world.migrate("alter role reader set lc_monetary = 'ja_JP.utf8'; alter role writer set lc_monetary = 'ja_JP.utf8'; update odd set m = 12")
    if world.pooler:
        world.migrate("select pg_terminate_backend(pid, 60000) from pg_stat_activity where usename = 'writer'")
    if world.creator == "operator" and world.dice.chance("digits-given", 5):
        world.source_config["money.fraction.digits"] = "0"
    else:
        world.causes.append(["money.fraction.digits"])
    yield


def read_only_copy(world):
    world.migrate("alter role writer set default_transaction_read_only = on")
    world.causes.append(["read-only"])
    yield


def rows_hidden_from_the_source(world):
    odd_table(world, "a int primary key, b int", "a int primary key, b int")
    world.migrate("""alter table odd enable row level security; create policy few on odd using (a > 1); create publication whole for all tables;
                     alter role reader nosuperuser replication; grant pg_read_all_data to reader""")
    world.source_config |= {"publication.name": "whole", "publication.autocreate.mode": "disabled"}
    world.causes.append(["row-level security", "odd"])
    yield


HAZARDS = {function.__name__.replace("_", "-"): function for function in (
    none, deferrable_key, unique_with_nulls, generated_key, generated_column, second_connector, late_publication, similar_names, truncate,
    unlogged_table, key_outside_identity, moved_partition, currency_without_cents, read_only_copy, rows_hidden_from_the_source,
)}  # fmt: skip
