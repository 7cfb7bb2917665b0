"""The manual's table of differences from Debezium is the only list of them. This says which records each of its rows is about."""

import base64
import json
import pathlib
import re

from lib.case import ROOT
from postgres_source.beside import ABSENT
from postgres_sink.tools import PLACEHOLDER

PAGE = pathlib.Path(ROOT, "docs/reference/data/connectors/postgres-source.md")
RULES = {}  # words of a row: a function that recognizes such a Difference

# The rows for the differences of comparison.py.
RECORDED = {
    "a_change_says_that_it_is_no_snapshot": "has a `txId` in the snapshot",
    "a_snapshot_has_no_transaction_id": "has a `txId` in the snapshot",
    "keys_and_optional_fields_have_no_defaults": "puts defaults into schemas",
    "the_snapshot_and_the_changes_have_the_same_columns": "has generated columns",
    "no_column_is_left_out_or_emptied": "leaves out columns of unknown types",
    "the_type_name_is_streamed_too": "garbles",
    "an_array_of_enums_may_have_nulls": "allows no null items",
    "unchanged_bytes_are_not_null": "sends null for",
    "a_key_keeps_a_column_that_values_lack": "sends a key of zeros",
}
NOT_ABOUT_RECORDS = ["drops other tables from the publication"]


def rows_of_manual():
    """What each row says of Debezium."""
    table = PAGE.read_text(encoding="utf-8").split("| Debezium | ottla |\n|---|---|\n")[1].split("\n\n")[0]
    return [row.split("|")[1].strip() for row in table.splitlines()]


def row(words):
    return lambda function: RULES.setdefault(words, function)


def explain(difference):
    """The words of its row, or None."""
    return next((words for words, matches in RULES.items() if matches(difference)), None)


def name_of(difference):
    """Of its type or its story."""
    return difference.exhibit.split()[0]


def without_defaults(schema):
    parameters = {name: value for name, value in schema.get("parameters", {}).items() if name != "__ottla.initial.value"}
    return {**schema, "default": None, "parameters": parameters}


def has_same_schema(d):
    return without_defaults(d.our_schema) == without_defaults(d.their_schema)


def is_text(schema):
    return schema.get("items", schema).get("type") == "string" and "name" not in schema.get("items", schema)


@row("puts defaults into schemas")
def defaults(d):
    """In a delete, Debezium also has the default for a column that the old row lacks."""
    is_filled = d.part == "before" and d.theirs == d.their_schema.get("default") and not d.our_schema.get("optional")
    return d.part != "records" and has_same_schema(d) and (d.ours == d.theirs or is_filled)


@row("has generated columns")
def generated_columns(d):
    return d.ours == ABSENT and "expression" in name_of(d)


@row("leaves out columns of unknown types")
def unknown_types(d):
    """Debezium knows no arrays of intervals, of money, of points, of xml or of domains."""
    is_unknown_array = d.our_schema.get("type") == "array" and re.search("MicroDuration|Decimal|Point|Xml", str(d.our_schema))
    is_of_domain = d.field == "wrapped_list" or (d.field == "list" and re.match("information_schema|lo$", name_of(d)))
    return d.theirs == ABSENT and (is_text(d.our_schema) or is_unknown_array or is_of_domain)


@row("has structs or arrays for")
def shapes_and_vectors(d):
    return name_of(d) in ("box", "circle", "line", "lseg", "path", "polygon", "int2vector", "oidvector") and is_text(d.our_schema)


def placeholder_of_array(items):
    """As the manual describes it for items of this schema, in Connect's JSON. None: they can hold the text."""
    data = PLACEHOLDER.encode()
    if items.get("type") == "boolean":
        return [bit == "1" for byte in data for bit in f"{byte:08b}"]
    if items.get("name") == "org.apache.kafka.connect.data.Decimal":
        return [base64.b64encode(bytes([byte])).decode() for byte in data]
    if items.get("name") == "io.debezium.data.VariableScaleDecimal":
        return [{"scale": 0, "value": base64.b64encode(data).decode()}]
    return None if items.get("type", "string") == "string" else list(data)


@row("sends null for")
def unchanged_arrays(d):
    spelled = placeholder_of_array(d.our_schema.get("items", {}))
    return d.theirs is None and (d.ours == spelled if spelled else PLACEHOLDER in str(d.ours))


@row("does not fit its column's schema")
def unfit_values(d):
    """The comparison lets Debezium skip the records that it would fail on."""
    name = name_of(d)
    if d.part == "records":
        return name in ("numeric", "numeric(10,2)", "interval", "int2vector", "varbit(1)") and len(d.theirs) < len(d.ours)
    if d.theirs is None and (name, d.ours) in (("numeric", [None, None]), ("numeric(10,2)", [None, None]), ("varbit(1)", False)):
        return True
    return name in ("int[]", "text[]", "timestamp") and d.our_schema.get("type") == "string" and d.their_schema.get("type") != "string"


@row("garbles")
def garbled_types(d):
    name = name_of(d)
    if name in ("name", "information_schema.sql_identifier"):
        return d.theirs in (None, "")
    return name == "numeric(4,-2)" or (name.startswith(("bit", "varbit")) and d.field == "list")


@row("allows no null items")
def null_items(d):
    return d.their_schema.get("items", {}).get("optional") is False and d.theirs == (None if None in (d.ours or []) else d.ours)


@row("orders the keys of `hstore`")
def order_of_hstore(d):
    def parsed(value):
        return [json.loads(item) for item in value] if isinstance(value, list) else json.loads(value)

    return name_of(d) == "hstore" and has_same_schema(d) and parsed(d.ours) == parsed(d.theirs)


@row("takes a snapshot of tables that are not published")
def rows_of_children(d):
    return d.part == "records" and d.theirs.endswith(d.ours) and set(d.theirs[: len(d.theirs) - len(d.ours)]) == {"r"}
