"""The functions, aggregates, operators and casts of a running PostgreSQL, as far as they take and return the types of samples.py."""

import dataclasses

from sweeps.values.selects.samples import COLUMN_TYPES, ELEMENTS, TYPES

NAMES = "(select string_agg(typname, ' ' order by n) from unnest({}) with ordinality u (type, n) join pg_type t on t.oid = type)"

# Left out: what depends on the server, the session or the time, and what only serves an operator or an aggregate.
FUNCTIONS = f"""
select case when proretset then 'set' when prokind = 'f' then 'function' when prokind = 'w' then 'window'
            when aggkind = 'n' then 'aggregate' else 'ordered-set' end,
       proname, {NAMES.format("proargtypes::oid[]")}, {NAMES.format("array[prorettype]")}, provariadic <> 0, coalesce(aggnumdirectargs, 0),
       (select string_agg(name || ' ' || typname, ',' order by n)
        from unnest(proargnames, proargmodes, proallargtypes) with ordinality u (name, mode, type, n) join pg_type t on t.oid = type
        where mode = 'o')
from pg_proc p left join pg_aggregate on aggfnoid = p.oid left join pg_description on objoid = p.oid
where pronamespace = 'pg_catalog'::regnamespace and provolatile <> 'v' and (pronargs > 0 or provolatile = 'i')
  and proname !~ '^(pg_|has_|current_|txid_|binary_upgrade_)' and (proname, pronargs) <> ('age', 1)
  and coalesce(description, '') !~ '^(implementation of|aggregate (trans|final|comb|inverse)|I/O|hash|less-equal-gr)'
order by p.oid"""
OPERATORS = f"""select 'operator', oprname, {NAMES.format("array[oprleft, oprright]")}, {NAMES.format("array[oprresult]")}, false, 0, null
from pg_operator order by oid"""
CASTS = f"""select 'cast', '', {NAMES.format("array[castsource]")}, {NAMES.format("array[casttarget]")}, false, 0, null
from pg_cast where castsource <> casttarget order by oid"""


@dataclasses.dataclass
class Routine:
    """direct: how many arguments of an ordered-set aggregate come before WITHIN GROUP. columns: the names and types of a record.
    examples: lists of samples with which both servers have answered. is_total: no samples have made it fail."""

    kind: str
    name: str
    arguments: list
    result: str
    direct: int = 0
    columns: list = ()
    examples: list = ()
    is_total: bool = False

    def __str__(self):
        return f"{self.name or self.result}({', '.join(self.arguments)})"

    def call(self, arguments, before="", after=""):
        """before, after: what an aggregate has around its arguments."""
        if self.kind == "operator":
            return f"({' '.join([*arguments[:-1], self.name, arguments[-1]])})"
        if self.kind == "cast":
            return f"({arguments[0]})::{self.result}"
        if self.kind == "ordered-set":
            return f"{self.name}({', '.join(arguments[: self.direct])}) within group (order by {', '.join(arguments[self.direct :])}{after})"

        listed = ", ".join(arguments) or "*" * (self.kind == "aggregate")
        return f'"{self.name}"({before}{listed}{after})'


def instantiate(row, rng):
    """Chooses types for a row's polymorphic ones. Returns None if it has a type that is not generated."""
    kind, name, arguments, result, is_variadic, direct, columns = row
    arguments, columns = (arguments or "").split(), [column.split() for column in columns.split(",")] if columns else []
    if is_variadic == "t":
        arguments[-1:] = [arguments[-1].lstrip("_")] * (2 if kind == "ordered-set" else rng.randint(1, 4))

    has_array = any(declared in ("anyarray", "anycompatiblearray") for declared in (*arguments, result))
    element = rng.choice(ELEMENTS if has_array else COLUMN_TYPES)
    chosen = {"anyarray": f"_{element}", "anycompatiblearray": f"_{element}", "anyelement": element, "anycompatible": element,
              "anynonarray": element.lstrip("_")}  # fmt: skip
    arguments = [rng.choice(COLUMN_TYPES) if declared == "any" else chosen.get(declared, declared) for declared in arguments]
    result = chosen.get(result, result)

    results = [its_type for _, its_type in columns] or [result] * (result != "record")
    if not {*arguments, *results} <= TYPES.keys() or result == "jsonpath":
        return None
    return Routine(kind, name, arguments, result, 1 if is_variadic == "t" and direct != "0" else int(direct), columns)


def read_routines(connection, rng):
    rows = [row for query in (FUNCTIONS, OPERATORS, CASTS) for row in connection.rows(query)]
    rows += [["cast", "", kind, "text", "f", "0", None] for kind in TYPES if kind != "jsonpath"]  # pg_cast has no rows for these
    return [routine for row in rows if (routine := instantiate(row, rng))]
