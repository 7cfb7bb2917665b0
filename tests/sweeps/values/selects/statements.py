"""SELECTs with any combination of the synopsis's clauses, nested in each other.

Each has one right answer, up to the order of its rows. Whatever chooses among rows, as LIMIT and DISTINCT ON do, sorts them until only
rows that give the same result are tied. A clause or a form that the synopsis gains fails here until it has a row in the tables below."""

import re
import typing

from sweeps.values.selects.choices import production
from sweeps.values.selects.expressions import Expressions, Level, Scope
from sweeps.values.selects.samples import COLUMN_TYPES, TYPES, canonical
from sweeps.values.selects.synopsis import spell, words_of

# How many of 100 queries have a clause.
CLAUSES = {"WITH": 15, "SELECT": 100, "*": 100, "FROM": 95, "WHERE": 45, "GROUP": 25, "HAVING": 10, "WINDOW": 30, "UNION": 12, "ORDER": 40,
           "LIMIT": 15, "OFFSET": 10, "FETCH": 12, "FOR": 1, "TABLE": 2}  # fmt: skip

# The method that makes each form, and how often.
FROM_ITEMS = {
    "table_name": ("table", 8),
    "(select) alias": ("derived_table", 7),
    "with_query_name": ("common_table", 8),
    "function_name ()": ("function_item", 3),
    "function_name () alias (column_definition)": ("record_item", 1),
    "function_name () AS (column_definition)": ("record_item", 1),
    "ROWS FROM (function_name ())": ("rows_from", 1),
    "from_item join_type from_item ON join_condition": ("join", 5),
    "from_item NATURAL join_type from_item": ("join_by_name", 1),
    "from_item CROSS JOIN from_item": ("join", 1),
}
JOIN_TYPES = ["join", "left join", "right join", "full join", "left outer join"]
SEARCH = {"SEARCH": True, "search_seq_col_name": "place"}
CYCLE = {"CYCLE": True, "cycle_mark_col_name": "mark", "cycle_mark_value": "1", "cycle_mark_default": "0", "cycle_path_col_name": "path"}

# The topics of tests/sql/sample.py.
OWN_COLUMNS = {"int4": ["_partition"], "int8": ["_offset"], "timestamptz": ["_timestamp"], "text": ["_key"]}
CUSTOMERS = {"int8": ["id", "level"], "text": ["name", "country"]}
TABLES = {
    "latest.customers": CUSTOMERS,
    "customers": CUSTOMERS,
    "orders": {"int8": ["id", "customer", "quantity"], "float8": ["amount"], "bool": ["paid"], "text": ["product", "country"],
               "jsonb": ["tags", "address"]},
}  # fmt: skip

# Conditions that narrow what a scan reads.
NARROWING = {"_offset": ["< 9", ">= 12", "between 3 and 20", "in (0, 5, 30)"], "_partition": ["= 1", "<> 0", "in (0, 2)"],
             "_key": ["= 'c7'", "in ('c1', 'c14')", "is null"], "_timestamp": [">= '2024-03-31 01:00+00'", "< '2024-03-30 12:20+00'"]}  # fmt: skip


class Query(typing.NamedTuple):
    """sorted_by: the indexes of the columns whose values come in a defined order."""

    text: str
    sorted_by: tuple = ()


def names(count):
    return [f"c{i + 1}" for i in range(count)]


def scope_of(alias, kinds, its_names=None):
    """For rows without a key. Values that are equal but look different are told apart by their texts."""
    columns = tuple((kind, f"{alias}.{name}") for kind, name in zip(kinds, its_names or names(len(kinds))))
    identity = tuple(f"{text}::text" if kind == "json" or TYPES[kind].canonical != "#" else text for kind, text in columns)
    return Scope(columns, identity=identity, is_unique=False)


def side_by_side(left, right):
    return Scope(left.columns + right.columns, identity=left.identity + right.identity, is_unique=left.is_unique and right.is_unique)


class Statements(Expressions):
    """nesting: how many more levels of queries and joins there may be. depth: that of expressions."""

    nesting = depth = aliases = 0

    def alias(self, letter="t"):
        self.aliases += 1
        return f"{letter}{self.aliases}"

    def kinds(self, counts=(1, 2, 2, 3)):
        return [self.pick(COLUMN_TYPES) for _ in range(self.pick(counts))]

    def nested(self, make, *args):
        self.nesting -= 1
        made = make(*args)
        self.nesting += 1
        return made

    # ---- FROM; an item is a text and its scope. `around` is what it may use, and `left` what LATERAL adds ----

    @production
    def table(self, form, around, _):
        name, alias = self.pick([*TABLES, "orders"]), self.alias()
        columns = tuple((kind, f"{alias}.{column}") for part in (TABLES[name], OWN_COLUMNS) for kind in part for column in part[kind])
        sample = {}
        if self.chance(4):
            sample = {"sampling_method": self.pick(["system", "bernoulli"]), "argument": "100", "seed": self.chance(20) and "1"}
        text = spell(form, self, table_name=name, alias=alias, **sample, **{self.pick(["ONLY", "*"]): False})
        return text, Scope(columns, identity=(f"{alias}._partition", f"{alias}._offset"))

    @production
    def derived_table(self, form, around, left):
        is_lateral, kinds, alias = bool(left.columns) and self.chance(60), self.kinds(), self.alias()
        query = self.nested(self.query, kinds, around.but(outer=around.outer + left.plain_columns() * is_lateral))
        text = spell(form, self, LATERAL=is_lateral, select=query.text, alias=alias, column_alias=", ".join(names(len(kinds))))
        return text, scope_of(alias, kinds)

    @production
    def common_table(self, form, around, _):
        (name, kinds), alias = self.pick(around.common_tables), self.alias()
        return spell(form, self, with_query_name=name, alias=alias), scope_of(alias, kinds)

    def function_call(self, routines, around, left):
        """Returns a routine, its arguments, and the types of its columns."""
        routine = self.pick(routines)
        arguments = ", ".join(self.arguments(routine, around.but(columns=left.columns), self.depth))
        return routine, arguments, [kind for _, kind in routine.columns] or [routine.result]

    def set_functions(self):
        return [routine for routine in self.routines["set"] if routine.columns or routine.result != "record"]

    def numbered(self, form, kinds, **given):
        """Spells a form that may have WITH ORDINALITY."""
        is_numbered, alias = self.chance(40), self.alias()
        scope = scope_of(alias, kinds + ["int8"] * is_numbered)
        if is_numbered:
            scope = scope.but(identity=scope.identity[-1:], is_unique=True)
        text = spell(form, self, WITH=is_numbered, alias=alias, column_alias=", ".join(names(len(scope.columns))), **given)
        return text, scope.but(columns=tuple((kind, canonical(kind, column)) for kind, column in scope.columns))

    @production
    def function_item(self, form, around, left):
        scalars = [routine for routine in self.routines["function"] if routine.kind == "function" and routine.result != "record"]
        routine, arguments, kinds = self.function_call(scalars if self.chance(10) else self.set_functions(), around, left)
        return self.numbered(form, kinds, function_name=f'"{routine.name}"', argument=arguments)

    @production
    def rows_from(self, form, around, left):
        (first, arguments, kinds), (second, others, more) = (self.function_call(self.set_functions(), around, left) for _ in range(2))
        return self.numbered(form, kinds + more, function_name=f"{first.name}({arguments}), {second.name}", argument=others)

    @production
    def record_item(self, form, around, left):
        """Without an alias, its columns go by the function's name."""
        routines = [routine for kind in ("set", "function") for routine in self.routines[kind, "record"] if not routine.columns]
        if not routines:
            return self.table(self.synopsis.from_items["table_name"], around, left)

        routine, arguments, _ = self.function_call(routines, around, left)
        kinds, alias = [self.pick(["int8", "text", "numeric", "jsonb"]), self.pick(["text", "jsonb"])], self.alias()
        text = spell(form, self, function_name=routine.name, argument=arguments, alias=alias, column_definition="a {}, b {}".format(*kinds))
        return text, scope_of(alias if f" {alias} " in text else routine.name, kinds, "ab")

    @production
    def join(self, form, around, left):
        if "USING" in words_of(form) and self.chance(20):
            return self.join_by_name(form, around, left)

        join_type = self.pick(JOIN_TYPES)
        first, on_left = self.nested(self.from_item, around, Scope())
        second, on_right = self.nested(self.from_item, around, Scope() if join_type[0] in "rf" else on_left)
        both, kind = side_by_side(on_left, on_right), self.pick(["int8", "text", *COLUMN_TYPES])
        condition = f"{self.leaf(kind, on_left)} = {self.leaf(kind, on_right)}"
        if self.chance(40):
            other = self.condition(around.but(columns=both.columns))
            condition = self.pick([f"{condition} and {other}", "true", *[other] * (join_type != "full join")])
        return f"({spell(form, self, from_item=[first, second], join_type=join_type, join_condition=condition)})", both

    @production
    def join_by_name(self, form, around, _):
        kind, key, sides, scope = self.pick(COLUMN_TYPES), self.alias("k"), [], Scope()
        for _ in range(2):
            kinds, alias, its_names = [kind, self.pick(COLUMN_TYPES)], self.alias(), [key, self.alias("v")]
            sides.append(f"({self.nested(self.query, kinds, around).text}) {alias} ({', '.join(its_names)})")
            scope = side_by_side(scope, scope_of(alias, kinds, its_names))

        using_alias = self.chance(30) and self.alias()
        text = spell(form, self, from_item=sides, join_type=self.pick(JOIN_TYPES), join_column=key, join_using_alias=using_alias)
        return f"({text})", scope.but(columns=((kind, key), *scope.columns))

    @production
    def from_item(self, around, left):
        def is_possible(method):
            if method == "common_table":
                return around.common_tables
            return self.nesting > 0 or method not in ("derived_table", "join", "join_by_name")

        outlines = [one for one in self.synopsis.from_items if is_possible(FROM_ITEMS[one][0]) for _ in range(FROM_ITEMS[one][1])]
        outline = self.pick(outlines)
        return getattr(self, FROM_ITEMS[outline][0])(self.synopsis.from_items[outline], around, left)

    @production
    def from_clause(self, around):
        texts, scope = [], Scope()
        for _ in range(self.pick([1, 1, 1, 1, 2])):
            text, its_scope = self.from_item(around, scope)
            texts.append(text)
            scope = side_by_side(scope, its_scope)
        return self.clause("FROM", from_item=", ".join(texts)), scope.but(outer=around.outer, common_tables=around.common_tables)

    # ---- conditions and subqueries ----

    @production
    def condition(self, scope):
        """Most random conditions hold for no row, so many are turned round."""
        usual = self.expression("bool", scope, max(self.depth, 1)) + self.pick(["", " is not true", " is not false"])
        narrowing = [f"{column} {test}" for _, column in scope.columns for test in NARROWING.get(column.partition(".")[2], ())]
        if not narrowing or not self.chance(40):
            return usual
        return self.pick([self.pick(narrowing), f"({self.pick(narrowing)} {self.pick(['and', 'or'])} {self.pick([usual, *narrowing])})"])

    @production
    def subquery(self, kind, scope):
        if self.nesting <= 0:
            return self.leaf(kind, scope)

        def query(*kinds):
            return self.nested(self.query, list(kinds), scope.inside()).text

        way = self.pick(["value", *(["exists", "any", "any", "row"] if kind == "bool" else ["array"] * (kind[0] == "_"))])
        if way == "value":
            return f"({self.nested(self.query, [kind], scope.inside(), True).text})"
        if way == "array":
            return f"array(select * from ({query(kind[1:])}) {self.alias()}{self.order_by(['1'])})"
        if way == "exists":
            return f"exists ({query(*self.kinds())})"

        kinds = self.kinds([2] if way == "row" else [1])
        test = self.pick(["in", "not in"] + ["= any", "< any", ">= all", "<> all"] * (way == "any"))
        return f"(({', '.join(self.leaf(one, scope) for one in kinds)}) {test} ({query(*kinds)}))"

    # ---- GROUP BY ----

    @production
    def grouping_element(self, keys, outlines):
        outline, listed = self.pick(outlines), ", ".join(dict.fromkeys(self.pick(keys) for _ in range(2)))
        if "grouping_element" in outline:
            inner = ", ".join(self.grouping_element(keys, outlines[:-1]) for _ in range(self.pick([1, 2, 3])))
            return spell(self.synopsis.grouping_elements[outline], self, grouping_element=inner)
        return spell(self.synopsis.grouping_elements[outline], self, expression=listed)

    @production
    def group_by(self, rows):
        """Returns the clause, and the scope of the groups. Grouping sets get only columns: before version 18, PostgreSQL may compute an
        expression again from columns that the set has made null."""
        groups = Scope(outer=rows.outer, common_tables=rows.common_tables, rows=rows)
        if rows.plain_columns() and self.chance(35):
            candidates, outlines = [self.pick(rows.plain_columns()) for _ in range(3)], list(self.synopsis.grouping_elements)
            elements = ", ".join(self.grouping_element([text for _, text in candidates], outlines) for _ in range(self.pick([1, 1, 2])))
            keys = tuple(dict.fromkeys(column for column in candidates if column[1] in re.findall(r"[\w.]+", elements)))
            keys += (("int4", f"grouping({', '.join(text for _, text in keys)})"),) * bool(keys)
            groups = groups.but(is_unique=False)
        else:
            level = Level()
            keyed = rows.but(level=level, takes_sets=self.chance(15))
            keys = tuple((kind, canonical(kind, self.expression(kind, keyed, self.depth - 1))) for kind in self.kinds([1, 1, 2]))
            elements = ", ".join(text for _, text in keys)
            groups = groups.but(level=level)
        return self.clause("GROUP", grouping_element=elements), groups.but(columns=keys, identity=tuple(text for _, text in keys))

    # ---- the end of a query ----

    @production
    def limits(self, clauses, is_single):
        """Returns LIMIT, OFFSET and FETCH, and whether they need all rows in one order."""
        count, start = self.pick(["1", "2", "5", "0", "(1 + 2)"]), "OFFSET" in clauses and self.pick(["1", "0", "3"])
        offset = [self.clause("OFFSET", start=start)] if start else []
        if is_single:
            return [self.clause("LIMIT", count="1"), *offset], True
        if "FETCH" in clauses:
            has_ties = self.chance(50)
            return [*offset, self.clause("FETCH", count=self.chance(80) and count, WITH=has_ties)], bool(start) or not has_ties
        if "LIMIT" in clauses:
            return [self.clause("LIMIT", count=not self.chance(10) and count), *offset], True
        return offset, bool(start)

    @production
    def sort(self, leading, ties, count):
        """Returns ORDER BY, and the indexes of the columns that it begins with."""
        keys, positions = list(dict.fromkeys([*leading, *ties])), [str(i + 1) for i in range(count)]
        prefix = next((i for i, key in enumerate(keys) if key not in positions), len(keys))
        return self.order_by(keys).strip(), tuple(int(key) - 1 for key in keys[:prefix])

    def sorted_result(self, text, count, clauses, is_single):
        """For a query that can be sorted only by its columns."""
        limits, needs_order = self.limits(clauses, is_single)
        positions = [str(i + 1) for i in range(count)]
        leading = [self.pick(positions)] if "ORDER" in clauses or limits else []
        order, sorted_by = self.sort(leading, positions * needs_order, count)
        return Query(" ".join(filter(None, [text, order, *limits])), sorted_by)

    # ---- queries ----

    @production
    def select_list(self, kinds, scope):
        """Returns the expressions, and the positions of those that have no set."""
        targets, plain = [], []
        for i, kind in enumerate(kinds):
            sets_before = scope.level.sets
            targets.append(canonical(kind, self.expression(kind, scope, self.depth)))
            plain += [str(i + 1)] * (scope.level.sets == sets_before)
        return targets, plain

    @production
    def select(self, kinds, around, clauses, is_single):
        body, scope = [], around
        if "FROM" in clauses:
            text, scope = self.from_clause(around)
            body.append(text)
        if "WHERE" in clauses:
            body.append(self.clause("WHERE", condition=self.condition(scope)))

        if "GROUP" in clauses:
            text, scope = self.group_by(scope)
            body.append(text)
        elif "HAVING" in clauses:
            scope = around.but(rows=scope)
        groups_by_set = bool(scope.level and scope.level.sets)
        if "HAVING" in clauses and not groups_by_set:
            body.append(self.clause("HAVING", condition=self.condition(scope)))

        level = Level([] if "WINDOW" in clauses else None, sets=int(groups_by_set))
        scope = scope.but(level=level, takes_windows=self.chance(25) and not groups_by_set)
        targets, plain = self.select_list(kinds, scope.but(takes_sets=self.chance(35)))
        distinct = self.pick([""] * 4 + ["all columns", "on"])
        limits, needs_order = self.limits(clauses, is_single)

        # Ties are broken by all columns, or by the rows that they come from. The latter leaves the sets out of ORDER BY.
        positions = [str(i + 1) for i in range(len(kinds))]
        by_rows = distinct != "all columns" and not groups_by_set and not (level.sets and needs_order) and self.chance(60)
        candidates = plain if by_rows else positions
        keys = [] if distinct == "all columns" else self.some(scope, [1, 2])
        leading = [self.pick(candidates + keys) for _ in range(self.pick([1, 1, 2]))] if "ORDER" in clauses or limits or distinct == "on" else []
        by_rows &= scope.is_unique or not level.has_ordered_window
        is_total = needs_order or distinct == "on"
        order, sorted_by = self.sort(leading, (scope.identity if by_rows else positions) * is_total, len(kinds))
        if is_total and not level.sets:
            sorted_by = tuple(range(len(kinds)))

        head = self.clause("SELECT", DISTINCT=bool(distinct), expression=distinct == "on" and ", ".join(dict.fromkeys(leading)))
        listed = [self.clause("*", expression=text, output_name=name) for text, name in zip(targets, names(len(kinds)))]
        for i, definition in enumerate(level.named or ()):
            text = self.clause("WINDOW", window_name=f"w{i + 1}", window_definition=definition or " ")
            body.append(text.replace("WINDOW", ",", 1) if i else text)
        if "FOR" in clauses:
            limits.append(self.clause("FOR", table_name=self.chance(30) and f"t{self.aliases}"))
        return Query(" ".join(filter(None, [head, ", ".join(listed), *body, order, *limits])), sorted_by)

    @production
    def values(self, kinds, around):
        rows = [[canonical(kind, self.expression(kind, around, self.depth - 1)) for kind in kinds] for _ in range(self.pick([1, 2, 4]))]
        return "VALUES " + ", ".join(f"({', '.join(row)})" for row in rows)

    @production
    def recursion(self, name, kinds, around):
        """The first column counts the rounds."""
        alias = self.alias()
        first = self.nested(self.query, kinds[1:], around).text
        scope = scope_of(alias, kinds).but(outer=around.outer)
        later = ", ".join(canonical(kind, self.expression(kind, scope, 1)) for kind in kinds[1:])
        return (f"select 0::int4, * from ({first}) {self.alias()} union {self.pick(['all', ''])} "
                f"select {alias}.c1 + 1, {later} from {name} {alias} where {alias}.c1 < 2")  # fmt: skip

    @production
    def with_clause(self, around):
        """Returns the clause, and the scope in which its name is known."""
        name, is_recursive, given = self.alias("q"), self.chance(25), {}
        kinds = ["int4"] * is_recursive + self.kinds()
        text = self.recursion(name, kinds, around) if is_recursive else self.nested(self.query, kinds, around).text
        columns = [", ".join(names(len(kinds))), "c1"]
        if is_recursive and self.chance(10):
            given = self.pick([SEARCH, CYCLE])

        given = {"SEARCH": False, "CYCLE": False, **given}
        query = spell(self.synopsis.with_query, self, with_query_name=name, column_name=columns, select=text, **given)
        return self.clause("WITH", RECURSIVE=is_recursive, with_query=query), around.but(common_tables=(*around.common_tables, (name, kinds)))

    @production
    def query(self, kinds, around, is_single=False):
        """is_single: it gives at most one row."""
        clauses = {name for name in self.synopsis.clauses if self.chance(CLAUSES[name])}
        head = ""
        if "WITH" in clauses and self.nesting > 0:
            head, around = self.with_clause(around)

        if "UNION" in clauses and self.nesting > 0:
            left, right = (self.nested(self.query, kinds, around).text for _ in range(2))
            query = self.sorted_result(f"({left}) {self.clause('UNION', select=f'({right})')}", len(kinds), clauses, is_single)
        elif "TABLE" in clauses and self.nesting > 0 and not head:
            name = self.alias("q")
            head = f"with {name} as ({self.nested(self.query, kinds, around).text})"
            query = self.sorted_result(self.clause("TABLE", table_name=name, ONLY=False), len(kinds), clauses, is_single)
        elif self.chance(6):
            query = self.sorted_result(self.values(kinds, around), len(kinds), clauses, is_single)
        else:
            query = self.select(kinds, around, clauses, is_single)
        return query._replace(text=f"{head} {query.text}".strip())

    def statement(self):
        self.nesting, self.depth = self.pick([(0, 1), (0, 3), (1, 0), (1, 1), (1, 1), (1, 2), (2, 0), (2, 1), (2, 1), (3, 0)])
        if not self.nesting or not self.chance(40):
            return self.query(self.kinds(), Scope())

        # The engine rewrites a correlated query as a whole, so that each of its clauses is another one there.
        text, outer = self.table(self.synopsis.from_items["table_name"], Scope(), Scope())
        inner = self.nested(self.query, self.kinds(), outer.inside()).text
        return Query(f"select {', '.join(outer.identity)}, side.* from {text} {self.pick(['', 'left '])}join lateral ({inner}) side on true")
