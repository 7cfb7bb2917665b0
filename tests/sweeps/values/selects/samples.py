"""The types that generated expressions have, and values of them."""

import typing


class Type(typing.NamedTuple):
    """samples: ordinary values; # stands for an int4 from -6 to 6, by which they differ from row to row. extremes: only for single calls.
    canonical: for a type whose equal values may look different, such as 1.0 and 1.00. It is open which of them stands for a group, or
    is the least, so wherever a query chooses, # is made the same for all."""

    samples: list
    extremes: list = []
    canonical: str = "#"


def literals(kind, *texts):
    return [f"'{text}'::{kind}" for text in texts]


def integer(kind, bits):
    """The least integer is left out: PostgreSQL's right() overflows when it negates that."""
    return Type([f"#::{kind}", *literals(kind, 0, 1, 2, 3, 7, -4)], literals(kind, 2 ** (bits - 1) - 1, 1 - 2 ** (bits - 1)))


def real(kind):
    return Type([f"(# / 4.0)::{kind}", *literals(kind, 0, 0.5, 1, 2.5, -1.25, 30)], literals(kind, "NaN", "Infinity", "-0", "1e30"), "(# + '0')")


def timestamp(kind):
    values = literals(kind, "2024-03-31 01:00", "2024-03-30 12:10:05.25", "2024-02-29", "1969-12-31 23:59:59.5")
    return Type([f"({values[0]} + # * interval '7 hours')", *values], literals(kind, "infinity", "0001-01-01 BC"))


def json(kind, canonical="#"):
    built = [f"{kind}_build_array(#, 4, 5)", f"{kind}_build_object('a', #, 'b', 'tea')", f"to_{kind}(#)"]
    texts = ["[3, 4, 5]", "[]", '["a", null, [1.5]]', '{"a": {"b": [1, 2]}, "tea": null}', '[{"a": 1}, {"a": 2, "b": "x"}]', '"tea"']
    return Type([*built, *literals(kind, *texts)], literals(kind, "null", "{}", "1e3"), canonical)


def array(kind):
    return Type([f"array[#, 2]::{kind}", f"('{{5,1,5}}'::{kind})[:#]", *literals(kind, "{1,2,3}", "{}", "{3,null}")])


WORDS = ["tea", "", "a", "NO", "é", "crème brûlée", "c1", " a,b,,c ", "%e%", "(.)e", "12.5"]
ARGUMENTS = ["hour", "month", "Europe/Oslo", "hex", "g", "YYYY-MM-DD HH24", "990D99"]  # what some functions insist on

TYPES = {
    "int8": integer("int8", 64),
    "int4": integer("int4", 32),
    "int2": integer("int2", 16),
    "bool": Type(["(# > 2)", *literals("bool", "t", "f")]),
    "text": Type(["('c' || #)", *literals("text", *WORDS, *ARGUMENTS)]),
    "numeric": Type(["(# * 0.75)", *literals("numeric", 0, "0.50", 2, "2.5", "-1.25", "10.00")], literals("numeric", "NaN", "Infinity", "1e30"),
                    "trim_scale(#)"),
    "float8": real("float8"),
    "float4": real("float4"),
    "date": Type(["('2024-02-27'::date + #)", *literals("date", "2024-03-31", "1969-12-31")], literals("date", "infinity", "0001-01-01 BC")),
    "time": Type(["('22:30'::time + # * interval '1 hour')", *literals("time", "00:00", "12:10:05.25")], literals("time", "24:00")),
    "timestamp": timestamp("timestamp"),
    "timestamptz": timestamp("timestamptz"),
    "interval": Type(["(# * interval '9 hours')", *literals("interval", "1 day", "24 hours", "1 mon -2 days", "-1.5 s", "0")], [],
                     "justify_interval(#)"),
    "bytea": Type(["('c' || #)::bytea", *literals("bytea", "", "tea", r"\x00ff41")]),
    "uuid": Type(["md5(#::text)::uuid", *literals("uuid", "123e4567-e89b-12d3-a456-426614174000")]),
    "jsonb": json("jsonb", "translate(#::text, '0', '7')::jsonb"),
    "json": json("json"),
    "_int8": array("_int8"),
    "_int4": array("_int4"),
    "_text": Type(["array['a', #::text]", *literals("_text", "{a}", "{a,b}", "{0}", "{}", "{tea,null}")]),
    "jsonpath": Type(["'$[*]'", "'$.a'", "'$.*'", "'$[*] ? (@ > 3)'", "'strict $.a.b[last]'", "'$.size() > 1'"]),
}  # fmt: skip

# The types of a query's columns, the usual ones several times. json has no order, and ottla takes a path only as text.
COLUMN_TYPES = [*["int8", "text", "jsonb"] * 4, "int4", "numeric", "bool", *(kind for kind in TYPES if kind not in ("json", "jsonpath"))]
ELEMENTS = [kind[1:] for kind in TYPES if kind[0] == "_"]


def canonical(kind, text):
    return TYPES[kind].canonical.replace("#", f"({text})") if TYPES[kind].canonical != "#" else text
