"""Writes random queries over the rows of sample.py, whose types are right and whose answers are determined.

    python3 tests/sql/generate_queries.py > tests/sql/answers/generated.sql    the file that the tests use
    python3 tests/sql/generate_queries.py SEED COUNT                           others; record and compare them in the same way

PostgreSQL and the engine evaluate in different orders, so no expression can fail: a divisor is never zero, and numbers stay
small. Floats are only added and compared, so that they remain quarters, whose sums do not depend on their order."""

import random
import sys

TYPES = ["int", "numeric", "float", "text", "bool", "time", "jsonb", "array"]
ORDERED = ["int", "numeric", "float", "text", "time", "array"]  # they have min and max

TABLES = {
    "orders": {"int": ["id", "customer", "quantity", "_partition", "_offset"], "float": ["amount"], "bool": ["paid"],
               "text": ["product", "country", "_key"], "time": ["_timestamp"], "jsonb": ["tags", "address"]},
    "customers": {"int": ["id", "level", "_offset"], "text": ["name", "country", "_key"], "time": ["_timestamp"]},
    "latest.customers": {"int": ["id", "level"], "text": ["name", "country"], "time": ["_timestamp"]},
}  # fmt: skip

CONSTANTS = {
    "int": ["0", "1", "2", "3", "7", "(-4)", "20", "5::int2", "11::int8", "null::int"],
    "numeric": ["0.50", "2.50", "(-1.25)", "10.00", "null::numeric"],
    "float": ["0.25::float8", "30::float8", "(-2.5)::float8"],
    "text": ["'NO'::text", "'tea'::text", "''::text", "'c1'::text", "'é'::text", "null::text"],
    "bool": ["true", "false", "null::bool"],
    "time": ["timestamptz '2024-03-31 01:00+00'", "timestamptz '2024-03-30 12:10+00'"],
    "jsonb": ["""'["gift"]'::jsonb""", "'[]'::jsonb", """'{"a": 1}'::jsonb"""],
    "array": ["array[1, 2]::int8[]", "'{}'::int8[]", "'{3,null}'::int8[]"],
}

# <type> is an expression of that type, and <T> one of any type, the same throughout the form. All numerics have two
# decimals, since it is open which of 1.0 and 1.00 stands for both in a group.
FORMS = {
    "int": ["(<int> + <int>)", "(<int> - <int>)", "(<int> % 5 * <int>)", "(<int> / nullif(<int>, 0))", "abs(<int>)",
            "length(<text>)", "(<bool>)::int", "(<numeric>)::int", "(<array>)[<int>]", "cardinality(<array>)"],
    "numeric": ["round(<int> / 3.0, 2)", "(<numeric> + <numeric>)", "(<numeric> - <int>)", "round((<float>)::numeric, 2)"],
    "float": ["(<float> + <float>)", "(<float> - <int>)", "(<int>)::float8", "abs(<float>)"],
    "text": ["(<text> || <int>)", "upper(<text>)", "left(<text>, 2)", "(<numeric>)::text", "concat(<text>, <bool>)",
             "(<jsonb> ->> 0)", "(<jsonb> ->> 'city')", "to_char(<time>, 'DD HH24')"],
    "bool": ["(<T> = <T>)", "(<T> < <T>)", "(<T> >= <T>)", "(<T> is distinct from <T>)", "(<T> is null)", "(not <bool>)",
             "(<T> in (<T>, <T>))", "(<T> not in (<T>, <T>))", "(<T> between <T> and <T>)", "(<bool> and <bool>)",
             "(<bool> or <bool>)", "(<int> < <numeric>)", "(<float> > <numeric>)", "(<text> like '%e%')", "(<bool> is not true)",
             "(<int> = any ((<array>)::int8[]))", "(<int> > all ((<array>)::int8[]))", "((<int>, <text>) <= (<int>, <text>))"],
    "time": ["date_trunc('hour', <time>)", "(<time> + <int> * interval '1 minute')"],
    "jsonb": ["to_jsonb(<int>)", "(<jsonb> -> 'geo')", "jsonb_build_array(<text>, <numeric>)"],
    "array": ["array[<int>, <int>]::int8[]", "(<array> || (<int>)::int8)", "(<array>)[2:]"],
}  # fmt: skip
CHOICES = ["coalesce(<R>, <R>)", "nullif(<R>, <R>)", "greatest(<R>, <R>)", "least(<R>, <R>)", "case when <bool> then <R> end",
           "case when <bool> then <R> else <R> end", "case <T> when <T> then <R> else <R> end"]  # fmt: skip


class Generator:
    """A scope is a list of (type, column)."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.aliases = 0

    def pick(self, items):
        return items[int(self.random.random() * len(items))]

    def chance(self, share):
        return self.random.random() < share

    def alias(self):
        self.aliases += 1
        return f"t{self.aliases}"

    def expression(self, kind, scope, depth):
        columns = [column for its_kind, column in scope if its_kind == kind]
        if depth <= 0 and columns and self.chance(0.8):
            return self.pick(columns)
        if depth < 0 or (depth == 0 and columns):
            return self.pick(CONSTANTS[kind])

        first, *rest = self.pick(CHOICES if self.chance(0.2) else FORMS[kind]).split("<")
        kinds, text = {"T": self.pick(TYPES), "R": kind}, first
        for piece in rest:
            name, _, after = piece.partition(">")
            if name in kinds or name in TYPES:
                text += self.expression(kinds.get(name, name), scope, depth - 1) + after
            else:
                text += "<" + piece
        return text

    def condition(self, scope, depth):
        if depth <= 0 or self.chance(0.6):
            return self.expression("bool", scope, 2)

        source, inner = self.table()
        kind = self.pick(TYPES)
        body = f"from {source} where {self.expression('bool', inner + scope, 1)}"
        value, outer = self.expression(kind, inner, 0), self.expression(kind, scope, 0)
        return self.pick([f"exists (select {body})", f"{outer} in (select {value} {body})", f"not exists (select {body})",
                          f"{outer} >= all (select {value} {body})", f"(select count(*) {body}) > 3"])  # fmt: skip

    def table(self):
        name, alias = self.pick(["orders", *TABLES]), self.alias()
        return f"{name} {alias}", [(kind, f"{alias}.{column}") for kind, columns in TABLES[name].items() for column in columns]

    def source(self, depth):
        if depth <= 0 or self.chance(0.4):
            return self.table()
        if self.chance(0.5):
            kinds, alias = [self.pick(TYPES) for _ in range(3)], self.alias()
            return f"({self.query(kinds, depth - 1)}) {alias} (a, b, c)", [(k, f"{alias}.{c}") for k, c in zip(kinds, "abc")]

        (left, on_left), (right, on_right) = self.source(depth - 1), self.table()
        kind = self.pick(["int", "text", "numeric"])
        equal = f"{self.expression(kind, on_left, 0)} = {self.expression(kind, on_right, 0)}"
        return f"{left} {self.pick(['join', 'left join', 'right join'])} {right} on {equal}", on_left + on_right

    def aggregate(self, kind, scope):
        value = self.expression(kind, scope, 1)
        calls = [f"min({value})", f"max({value})"] if kind in ORDERED else []
        if kind in ("numeric", "float"):
            calls += [f"sum({value})"]
        if kind == "int":
            calls += ["count(*)", f"count({self.expression(self.pick(TYPES), scope, 1)})"]
        if kind == "bool":
            calls += [f"bool_and({value})", f"bool_or({value})"]
        if not calls:
            return None
        return self.pick(calls) + (f" filter (where {self.expression('bool', scope, 1)})" if self.chance(0.3) else "")

    def window(self, kind, scope):
        """Peers get the same value, since their order is open."""
        call = self.pick(["rank()", "dense_rank()"]) if kind == "int" and self.chance(0.5) else self.aggregate(kind, scope)
        partition, order = (self.expression(self.pick(TYPES), scope, 0) for _ in range(2))
        frame = self.pick(["", " desc", " nulls first groups between 1 preceding and 1 following"])
        return call and f"{call} over (partition by {partition} order by {order}{frame})"

    def grouped(self, kinds, scope):
        """Returns the select list and GROUP BY."""
        key = self.expression(kinds[0], scope, 1)
        targets = [key] + [self.aggregate(kind, scope) or self.pick(CONSTANTS[kind]) for kind in kinds[1:]]
        if kinds[-1] == "int" and self.chance(0.5):
            targets[-1] = f"count(distinct {self.expression(self.pick(TYPES), scope, 1)})"
        return targets, self.pick([" group by 1", " group by 1", " group by 1 having count(*) > 2"])

    def query(self, kinds, depth):
        if depth > 0 and self.chance(0.15):
            operation = self.pick(["union", "union", "intersect", "except"]) + self.pick(["", " all"])
            return f"({self.query(kinds, depth - 1)}) {operation} ({self.query(kinds, depth - 1)})"

        source, scope = self.source(depth)
        where = f" where {self.condition(scope, depth)}" if self.chance(0.6) else ""
        if where and self.chance(0.7):  # most conditions hold for no row
            where += f" or {self.pick(scope)[1]} is not null and {self.expression('bool', scope, 1)} is not false"
        if self.chance(0.35):
            targets, group = self.grouped(kinds, scope)
            return f"select {', '.join(targets)} from {source}{where}{group}"

        targets = [(self.chance(0.15) and self.window(kind, scope)) or self.expression(kind, scope, 2) for kind in kinds]
        return f"select {'distinct ' if self.chance(0.4) else ''}{', '.join(targets)} from {source}{where}"

    def statement(self):
        """It is sorted by all its columns, so that LIMIT has one answer."""
        self.aliases = 0
        kinds = [self.pick(TYPES) for _ in range(3)]
        order = ", ".join(f"{i + 1}{self.pick(['', ' desc', ' nulls first', ' desc nulls last'])}" for i in range(len(kinds)))
        return f"{self.query(kinds, 2)} order by {order} limit 3 offset {self.pick([0, 0, 0, 1])};"


def main():
    seed, count = map(int, sys.argv[1:]) if sys.argv[1:] else (1, 40)
    generator = Generator(seed)
    print(f"-- Written by tests/sql/generate_queries.py {seed} {count}.")
    for _ in range(count):
        print(generator.statement())


if __name__ == "__main__":
    main()
