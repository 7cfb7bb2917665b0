"""Cases of the sweep that have found faults, and the proof that its judge can fail."""

import contextlib
import tempfile

from lib.case import case, check, equal, main
from lib.grants import previous_release
from sweeps.dice import Dice
from sweeps.postgres.judge import demand_equal_copy, differences
from sweeps.postgres.sweep import run_case, start_connectors
from sweeps.postgres.world import CONVERTERS, Over, World
from sweeps.runner import Trial

USUAL = """version=15 converter=json part=migrations hazard=none migration=add-column more-migrations=0 stopped=none publication=all_tables
           partitions=1 pooler=no settings=usual"""
FLAG = "migration=add-with-default added=boolean required=yes"
FOUND = {
    "a_column_with_a_default": [f"{FLAG} creator=sink converter={converter}" for converter in ("json", "avro", "json-schema")],
    "other_defaults": ["creator=sink migration=add-and-drop-default required=no",
                       "creator=operator migration=add-with-computed-default computed=timestamptz required=no",
                       "creator=sink converter=avro migration=add-with-computed-default computed=uuid required=yes"],
    "a_widened_column": ["migration=widen widening=scale", "migration=widen widening=date", "migration=number-to-text",
                         "migration=widen widening=scale converter=plain-json decimals=precise"],
    "rows_that_change_without_wal": [f"migration={name} stopped=source"
                                     for name in ("convert", "rename-column", "replace-column", "rename-label", "rename-table")],
    "new_tables": ["migration=create-table publication=filtered", "migration=fill-and-rename-table stopped=source"],
    "keys_that_lose_rows": ["hazard=deferrable-key", "hazard=unique-with-nulls", "hazard=generated-key", "hazard=generated-key version=18",
                            "hazard=key-outside-identity"],
    "publications_that_lack_changes": ["hazard=second-connector include-list=yes", "hazard=second-connector include-list=no",
                                       "hazard=late-publication version=18"],
    "generated_columns": ["hazard=generated-column creator=sink", "hazard=generated-column version=18 storage=stored",
                          "hazard=generated-column version=18 storage=virtual"],
    "what_cannot_be_sent": ["hazard=truncate truncates-sent=no", "hazard=truncate truncates-sent=yes", "hazard=unlogged-table",
                            "hazard=moved-partition", "hazard=similar-names"],
    "tables_that_keep_something_else": [
        "part=tables interruption=none story=trigger-that-skips-inserts+trigger-that-skips-deletes+trigger-that-stamps+rule-that-skips+"
        "view-that-filters+partition-with-trigger+identity+generated-otherwise+enable-security+unlogged"],
    "keys_that_find_other_rows": [
        "part=tables pooler=yes interruption=none story=citext-key+caseless-key+key-that-is-not-unique+cascade+inherited+temp"],
    "harmless_tables_get_no_warning": [
        "part=tables interruption=redelivery story=trigger-that-audits+trigger-for-redundant-updates+policy-for-all+view+generated"],
    "migrations_that_alter_no_type": [
        "part=tables interruption=source-stopped story=unlogged-for-a-while+drop-expression-unseen+add-column-at-birth"],
    "old_records_for_a_column_with_a_zone": ["part=tables converter=plain-json interruption=redelivery story=add-zone"],
    "odd_keys": ["part=types creator=sink type=jsonb+interval+timetz+varbit"],
    "settings_that_change_values": ["part=types creator=sink settings=of-roles setting=array_nulls type=text",
                                    "part=types creator=sink settings=of-neighbour pooler=yes setting=xmloption type=xml",
                                    "hazard=currency-without-cents creator=operator digits-given=no",
                                    "hazard=currency-without-cents creator=operator digits-given=yes"],
}  # fmt: skip


@contextlib.contextmanager
def passing_trial(choices):
    with tempfile.TemporaryDirectory() as folder:
        trial = Trial(Dice(1, dict(choice.split("=") for choice in f"{USUAL} {choices}".split())), folder)
        with contextlib.suppress(Over):
            yield trial
        check(not trial.findings, "\n".join([choices, *trial.steps, *map(str, trial.findings)]))


def register(name, variants):
    def replay():
        for choices in variants:
            with passing_trial(choices) as trial:
                run_case(None, trial)

    replay.__name__ = name
    case(seconds=900, needs=())(replay)


for each in FOUND.items():
    register(*each)


@case(seconds=1800, needs=())
def connectors_of_the_previous_release_continue():
    """Their schemas get defaults, which the registry must accept. Their keys stay as they are, and no row is sent again."""
    for converter in CONVERTERS:
        with passing_trial(f"converter={converter}") as trial, contextlib.ExitStack() as stack:
            with previous_release():
                world = World(trial, stack)
            table = """create table t (id serial primary key, n numeric(5, 2) not null default 1.5, v text default 'v');
                       alter table t add active boolean not null default true, add note text default 'none'"""
            world.prepare_copy(table)
            world.write(f"{table}; insert into t default values")
            world.tables = []
            start_connectors(world)
            demand_equal_copy(world)

            world.node.broker.stop()
            world.write("update t set v = null, note = null")
            world.node.start()
            demand_equal_copy(world)
            first, second = world.node.records("db.public.t")
            equal(second["key"], first["key"], f"the key with {converter}")


INEXACT = {
    "numeric(5,2) not null default 1": "NaN", "numeric": "Infinity", "interval": "1 month", "timetz": "10:00+02", "varbit": "000",
    "varbit[]": "{001,0}", "int2[]": "[0:1]={0,-1}", "int8[]": "[0:0]={9223372036854775807}", "real[]": "[0:1]={0.1,1e30}",
    "float8[]": "[0:1]={0.1,1e300}", "bool[]": "[0:1]={t,f}", "text[]": '[0:1]={é,""}', "bytea[]": "[0:0]={ab}", "numeric[]": "[0:1]={0,1.5}",
    "numeric(30,2)[]": "[0:1]={0,-123456789012345678901.28}", "date[]": "[0:0]={2026-01-01}",
    "timestamp[]": "[0:0]={2026-01-01}", "point[]": '[0:0]={"(0,1.5)"}',
}  # fmt: skip


@case(seconds=1800, needs=())
def exact_values_pass_every_converter():
    """The sink ignores a header if the field's checksum has changed on the way."""
    table = "create table t (id int primary key" + "".join(f", c{i} {kind}" for i, kind in enumerate(INEXACT)) + ")"
    values = ", ".join(f"'{value}'" for value in INEXACT.values())
    for converter in CONVERTERS:
        with passing_trial(f"converter={converter} creator=operator decimals=precise") as trial, contextlib.ExitStack() as stack:
            world = World(trial, stack)
            world.prepare_copy(table)
            world.write(f"{table}; insert into t values (1, {values}); insert into t values (2)")
            world.has_incompatible_schema = True  # NaN makes a required field optional for one record
            world.tables = []
            start_connectors(world)
            demand_equal_copy(world)


@case(seconds=300, needs=())
def the_judge_finds_differences():
    with passing_trial("") as trial, contextlib.ExitStack() as stack:
        world = World(trial, stack)
        for database in (world.source, world.copy):
            database.rows("create table t (id int, n numeric(5, 2), i interval); insert into t values (1, 1.25, '1 month'), (2, null, null)")
        equal(differences(world.source, world.copy), {}, "equal tables")

        for harm in ("delete from t where id = 2", "insert into t values (2)", "update t set id = 3 - id", "alter table t drop i", "drop table t",
                     "alter table t alter n type numeric using n + 0.001", "update t set i = '30 days' where id = 1"):  # fmt: skip
            world.copy.rows(f"begin; {harm}")
            for has_schemas in (True, False):
                world.copy.rows("savepoint s")
                equal(list(differences(world.source, world.copy, has_schemas=has_schemas)), ["t"], harm)
                world.copy.rows("rollback to s")
            world.copy.rows("rollback")


if __name__ == "__main__":
    main()
