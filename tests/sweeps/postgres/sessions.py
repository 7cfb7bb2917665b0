"""Settings that the connectors' sessions get from their roles, or from another client of the pooler. The list is pg_settings."""

import contextlib

from sweeps.postgres.tables import literal

# The planner's settings change only the speed, and half of them at once make a query take minutes.
SETTINGS = """select name, vartype, setting, min_val, array_to_string(enumvals, ',') from pg_settings where context in ('user', 'superuser')
              and category !~ 'Query Tuning|Developer Options|Shared Library Preloading|File Locations' order by name"""
CHANGED = "select name, setting from pg_settings where source = 'session' and name <> 'application_name'"  # PgBouncer sets that one

# A boolean gets its other value, an enum each of its values, and a number its minimum, unless they are listed here.
GIVEN = {
    "DateStyle": ["German", "SQL, DMY", "Postgres, YMD"], "TimeZone": ["Asia/Kathmandu", "America/St_Johns"], "client_encoding": ["LATIN1", "SJIS"],
    "timezone_abbreviations": ["Australia", "India"], "default_text_search_config": ["german"], "search_path": ["public, pg_catalog"],
    "application_name": ["other"], "default_table_access_method": ["heap"], "default_tablespace": ["pg_default"], "temp_tablespaces": ["pg_default"],
    "restrict_nonsystem_relation_kind": ["foreign-table"], "max_stack_depth": ["512kB"], "output_plugin_libraries": ["pgoutput"],
    **dict.fromkeys(["lc_messages", "lc_monetary", "lc_numeric", "lc_time"], ["de_DE.utf8"]),
    **dict.fromkeys(["statement_timeout", "lock_timeout", "idle_in_transaction_session_timeout", "transaction_timeout"], ["20s"]),
    "idle_session_timeout": ["3s"],
}  # fmt: skip
LEFT_OUT = {
    "transaction_isolation", "transaction_read_only", "transaction_deferrable",  # each transaction takes them from their defaults
    "default_transaction_read_only",  # a hazard
    "dynamic_library_path", "extension_control_path", "createrole_self_grant",  # they are about the server's installation
    "debug_print_parse", "debug_print_plan", "debug_print_rewritten",  # they too are only slow
    "log_statement_stats",  # it excludes the other statistics
}  # fmt: skip
# With these PostgreSQL refuses foreign tables and tables with policies, or the judge would not understand the messages. If an error
# ends the session, the sink cannot ask which column it was about.
ONLY_FOR_TYPES = {"restrict_nonsystem_relation_kind", "row_security", "lc_messages", "exit_on_error"}


def other_values(kind, setting, least, labels):
    if kind == "bool":
        return ["off" if setting == "on" else "on"]
    if kind == "enum":
        return [label for label in labels.split(",") if label != setting] or [setting]
    return [least] if least else []


def list_settings(connection):
    """{name: the values to try}"""
    return {name: GIVEN.get(name) or other_values(*about) for name, *about in connection.rows(SETTINGS) if name not in LEFT_OUT}


def draw(world, role):
    """Statements for half of the settings."""
    chance = world.dice.stream(f"settings of {role}")
    listed = {name: chance.choice(values) for name, values in list_settings(world.copy).items()}
    if world.dice.made["part"] != "types":
        listed = {name: value for name, value in listed.items() if name not in ONLY_FOR_TYPES}

    if "setting" in world.dice.fixed:
        chosen = [world.dice.pick("setting", list(listed))]
    else:
        chosen = chance.sample(list(listed), len(listed) // 2)
    return {name: f"set {name} = {listed[name] if name == 'search_path' else literal(listed[name])}" for name in chosen}


def leave_in_pooled_session(world, statements):
    """The session must last, and its role is no superuser. The pooler itself gives each client its encoding."""
    allowed = {name for (name,) in world.copy.rows("select name from pg_settings where context = 'user'")}
    allowed -= {"idle_session_timeout", "client_encoding"}
    world.beside_sink("; ".join(["select", *(statement for name, statement in statements.items() if name in allowed)]))


@contextlib.contextmanager
def odd_settings(world):
    """Afterwards, the pooler's other clients must have inherited nothing from the sink."""
    origin = world.dice.pick("settings", ["usual", "of-roles", *["of-neighbour"] * bool(world.pooler)])
    for role in {"usual": [], "of-roles": ["reader", "writer"], "of-neighbour": ["reader"]}[origin]:
        world.source.rows("; ".join(f"alter role {role} {statement}" for statement in draw(world, role).values()))
    if origin == "of-neighbour":
        leave_in_pooled_session(world, draw(world, "writer"))

    # PgBouncer itself sets a client's encoding and date style back after another client's. Only another value would be inherited, and
    # docs/reference/data/connectors/postgres-sink.md promises no more.
    before = world.beside_sink("select name, setting from pg_settings") if world.pooler else []
    yield
    if world.pooler and (inherited := [pair for pair in world.beside_sink(CHANGED) if pair not in before]):
        world.trial.find("the sink changes a shared session", "pooler", str(inherited))
