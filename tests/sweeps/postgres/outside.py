"""PostgreSQL's own lists, and what the sweep lacks of them."""

import pathlib
import re

from lib import conda, pgwire
from lib.case import run
from lib.postgres import Postgres, kept_files
from sweeps.postgres import by_table, sessions
from sweeps.postgres.tables import literal, quote
from sweeps.postgres.values import OWN_TYPES, VALUES

# Without arrays, which by_type.py makes of each type, and without the types of tables' rows.
TYPES = """select oid, oid::regtype from pg_type t where typtype <> 'p' and not exists (select from pg_type where typarray = t.oid)
           and (typrelid = 0 or (select relkind from pg_class where oid = typrelid) = 'c')"""
TAKES_NO_TEXT = ("0A000", "XX000")  # the errors of types that only indexes and statistics use


def missing_types(connection):
    for (extension,) in connection.rows("select name from pg_available_extensions"):
        connection.rows(f"create extension if not exists {quote(extension)} cascade")
    connection.rows(OWN_TYPES)

    known = {connection.rows(f"select {literal(kind)}::regtype::oid")[0][0] for kind in VALUES}
    return [f"values of the type {name}" for oid, name in connection.rows(TYPES)
            if oid not in known and connection.query(f"select ''::{name}").state not in TAKES_NO_TEXT]  # fmt: skip


def missing_relations():
    """No table lists the values of relkind and relpersistence, so they come from the newest version's header."""
    header = pathlib.Path(conda.programs_of("postgresql", "18", kept_files()), "../include/server/catalog/pg_class.h").read_text(encoding="utf-8")
    kinds = re.findall(r"#define\s+REL(?:KIND|PERSISTENCE)_(\w+)\s+'", header)
    assert kinds, "pg_class.h has changed"

    stories = {name.replace("-", "_").upper() for name in by_table.STORIES}
    return [f"a story named after the kind {kind}" for kind in kinds if kind not in stories]


def syntax_of(server, command):
    """From psql's help."""
    text = run([f"{server.programs}/psql", "-X", "-h", "127.0.0.1", "-p", str(server.port), "-U", "ottla", "-c", f"\\h {command}", "ottla"])
    return text[text.index("Syntax:") : text.index("URL:")]


def forms_of(line):
    """Regular expressions for a line of syntax: one for each alternative, without what is optional."""
    while (shorter := re.sub(r"\[[^][]*\]", "", line)) != line:
        line = shorter
    if choice := re.search(r"\{([^{}]*)\}", line):
        return [form for one in choice[1].split("|") for form in forms_of(line[: choice.start()] + one + line[choice.end() :])]
    return [r"\b" + r"\s*".join(re.escape(word.lower()) if not word.islower() else "[^;]+" for word in re.findall(r"\w+|[()]", line))]


def missing_syntax(server):
    """Each action of ALTER TABLE needs a story, and so does each keyword of that command and of CREATE TABLE."""
    create, alter = syntax_of(server, "CREATE TABLE"), syntax_of(server, "ALTER TABLE")
    told = "; ".join(f"{story.create}; {story.later}; {story.beside_sink}" for story in by_table.STORIES.values())

    actions = re.findall(r"^    (\w.*)", alter[: alter.index("and partition_bound_spec")], re.M)
    assert len(actions) > 40, "the help of ALTER TABLE has changed"
    forms = [(action, form) for action in actions for form in forms_of(action)]
    missing = [f"a story for ALTER TABLE {action}" for action, form in forms if not re.search(f"alter table[^;]*{form}", told)]

    words = set(re.findall(r"\b[A-Z_]{2,}\b", create + alter)) - by_table.UNTOLD_WORDS
    return missing + [f"a story with the keyword {word}" for word in sorted(words) if not re.search(rf"\b{word.lower()}\b", told)]


def find_missing(version):
    with Postgres(version, fsync="off") as server, pgwire.Connection(server.port) as connection:
        settings = [f"a value for the setting {name}" for name, values in sessions.list_settings(connection).items() if not values]
        return settings + missing_types(connection) + missing_relations() + missing_syntax(server)
