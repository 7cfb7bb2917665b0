"""An exhibit for each type: its values alone, in an array, a domain, a composite and a range, and as a key."""

from sweeps.postgres.exhibits import Exhibit, Step, choose_page
from sweeps.postgres.tables import literal
from sweeps.postgres.values import EXTENSION_OF, LARGE, NOT_NUMBERS, VALUES

# Debezium's schemas do not tell these from json, boolean and bit(5), so the manual leaves their tables to the operator.
NEED_OWN_TABLES = ("hstore", "bit(1)", "varbit(1)", "varbit(5)")
# A key has no header with its exact value.
INEXACT_KEYS = ("numeric", "interval", "timetz", "varbit", "int[]", "text[]")


def can_be_sorted(connection, kind):
    extension = EXTENSION_OF.get(kind)
    connection.rows(f"begin; set local search_path = public{extension and f'; create extension {extension} cascade' or ''}")
    error = connection.query(f"create table sorted (k {kind} primary key); create type span as range (subtype = {kind})").error
    connection.rows("rollback")
    return not error


def forms_of(kind, is_sortable):
    """{column: (its type, the expression that makes it of the value v)}"""
    forms = {"plain": (kind, "v"), "wrapped": ("wrapper", "v"), "nested": ("holder", "row(v)::holder")}
    if not kind.endswith("[]"):
        forms |= {"list": (f"{kind}[]", f"array_fill(v, '{{2}}')::{kind}[]"), "wrapped_list": ("wrapper[]", "array[v::wrapper]")}
    if kind.endswith("vector") and kind != "tsvector":  # PostgreSQL's functions take these for arrays
        forms["list"] = (f"{kind}[]", "array[v, v]")
    if is_sortable and kind not in ("earth", "information_schema.yes_or_no", "information_schema.cardinal_number"):
        forms |= {"span": ("span", "span(v, v, '[]')"), "spans": ("span_multirange", "span_multirange(span(v, null))")}
    return forms


def makes_null_item(kind, text):
    """A decimal's field is null for NaN."""
    return (kind.endswith("[]") and "{NULL}" in text) or (kind.startswith("numeric") and text in NOT_NUMBERS)


def exhibit_of(connection, kind, is_left_to_sink=False, allows_null_items=True, is_key=True):
    is_sortable = can_be_sorted(connection, kind)
    is_key = is_key and is_sortable
    forms = forms_of(kind, is_sortable)
    ordinary, *others = [f"{literal(text)}::{kind}" for text in VALUES[kind] if allows_null_items or not makes_null_item(kind, text)]

    def insert(row, value):
        made = ", ".join(expression for _, expression in forms.values())
        fits_key = is_key and not value.startswith("null") and LARGE not in value
        keyed = f"; insert into keyed values ({value}, {row}) on conflict do nothing" * fits_key
        return f"insert into t select {row}, 0, {made} from (select {value}) given (v){keyed}"

    types = f"create domain wrapper as {kind}; create type holder as (v {kind})" + f"; create type span as range (subtype = {kind})" * is_sortable
    tables = f"create table t (id int primary key, n int, {', '.join(f'{name} {column}' for name, (column, _) in forms.items())})"
    tables += f"; create table keyed (k {kind} primary key, n int)" * is_key
    is_left_to_sink = is_left_to_sink and kind not in NEED_OWN_TABLES
    start = Step(f"{types}; {tables}; {insert(1, ordinary)}", types if is_left_to_sink else f"{types}; {tables}")

    changes = [insert(row, value) for row, value in enumerate([ordinary, *others, *[f"null::{kind}"] * allows_null_items], 2)]
    changes.append("insert into t values (0)")
    if "array_fill" in forms.get("list", ("", ""))[1]:  # PostgreSQL does not log this array again while it stays the same
        changes.append(f"alter table t alter list set storage external; update t set list = array_fill({ordinary}, '{{2100}}') where id = 1")

    later = ["update t set n = 1", "delete from t where id = 2", *["update keyed set n = -n", "delete from keyed where n = -1"] * is_key]
    return Exhibit(kind.replace(" ", "-"), start, Step("; ".join(changes)), Step("\n".join(later)), EXTENSION_OF.get(kind, ""),
                   sink_says="SQLSTATE 22P02" * (kind == "money"),  # within a composite it is text, which another lc_monetary refuses
                   source_says="keyed.*cannot express" * kind.startswith(INEXACT_KEYS))  # fmt: skip


def choose(world):
    """Protobuf cannot express a null in an array, and the source would stop and say so."""
    kinds = choose_page(world, "type", list(VALUES), 10)

    # An excuse for the key must not cover the other columns.
    variants = [(kind, True) for kind in kinds] + [(kind, False) for kind in kinds if kind.startswith(INEXACT_KEYS)]
    return [exhibit_of(world.source, kind, world.creator == "sink", world.converter != "protobuf", is_key) for kind, is_key in variants]
