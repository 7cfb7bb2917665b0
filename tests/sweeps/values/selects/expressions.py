"""Expressions of a wanted type whose value SQL defines: it depends neither on the order of rows nor on which of two equal values is taken."""

import collections
import dataclasses
import re

from sweeps.values.selects.choices import Choices, production
from sweeps.values.selects.samples import COLUMN_TYPES, ELEMENTS, TYPES, canonical
from sweeps.values.selects.synopsis import spell

INTEGERS = ("int8", "int4", "int2")
PEER_RANKS = ("rank", "dense_rank", "percent_rank", "cume_dist")
RANGE_OFFSETS = {"int8": "2", "numeric": "1.5", "float8": "2.5", "timestamptz": "interval '1 hour'", "date": "interval '2 days'"}

# The syntax that is in no catalog. <R> has the result's type, <T> any one type, and <E> that of the items of the array <A>.
ANY_TYPE = ["coalesce(<R>, <R>)", "nullif(<R>, <R>)", "greatest(<R>, <R>)", "least(<R>, <R>)", "case when <bool> then <R> end",
            "case when <bool> then <R> else <R> end", "case <T> when <T> then <R> else <R> end"]  # fmt: skip
SYNTAX = {
    "bool": ["(<T> = <T>)", "(<T> < <T>)", "(<T> is null)", "(<T> is distinct from <T>)", "(not <bool>)", "(<bool> and <bool>)",
             "(<bool> or <bool>)", "(<bool> is not true)", "(<T> in (<T>, <T>))", "(<T> not in (<T>, <T>))", "(<T> between <T> and <T>)",
             "(<E> = any ((<A>)::<type>))", "(<E> > all ((<A>)::<type>))", "((<T>, <text>) <= (<T>, <text>))"],
    "int8": ["(<_int8>)[<int4>]"],
    "text": ["(<_text>)[<int4>]"],
    "_int8": ["array[<int8>, <int8>]", "(<_int8>)[<int4>:]"],
    "_text": ["array[<text>]"],
}  # fmt: skip


@dataclasses.dataclass
class Level:
    """What the expressions of one select list have used. named: the definitions for its WINDOW clause; None: it has none."""

    named: list = None
    sets: int = 0
    has_ordered_window: bool = False


@dataclasses.dataclass(frozen=True)
class Scope:
    """What an expression may use. columns, outer: pairs of a type and a text. identity: expressions in which two rows differ unless
    nothing can tell them apart; is_unique: there are no such twins. rows: the scope of an aggregate's arguments, if there may be one."""

    columns: tuple = ()
    outer: tuple = ()
    identity: tuple = ()
    is_unique: bool = True
    common_tables: tuple = ()
    rows: "Scope" = None
    level: Level = None
    takes_windows: bool = False
    takes_sets: bool = False

    def but(self, **changes):
        return dataclasses.replace(self, **changes)

    def plain_columns(self):
        return tuple(column for column in self.columns if re.fullmatch(r"[\w.]+", column[1]))

    def inside(self):
        """The scope in which a subquery begins."""
        return Scope(outer=self.plain_columns() + self.outer, common_tables=self.common_tables)


class Expressions(Choices):
    """A subclass makes the subqueries."""

    def __init__(self, synopsis, routines, seed, simplified=()):
        super().__init__(seed, simplified)
        self.synopsis, self.routines = synopsis, collections.defaultdict(list)
        for routine in routines:
            kind = {"operator": "function", "cast": "function", "ordered-set": "aggregate"}.get(routine.kind, routine.kind)
            self.routines[kind, routine.result].append(routine)
            self.routines[kind].append(routine)

    def subquery(self, kind, scope):
        raise NotImplementedError

    def clause(self, name, **given):
        return spell(self.synopsis.clauses[name], self, **given)

    # ---- leaves ----

    @production
    def sample(self, template, scope):
        numbers = [text for kind, text in scope.columns + scope.outer if kind in INTEGERS]
        return template.replace("#", f"({self.pick(numbers)} % 7)::int4" if numbers else f"({self.pick([1, 0, 3, -2])})")

    @production
    def leaf(self, kind, scope):
        own, outer = ([text for its_kind, text in columns if its_kind == kind] for columns in (scope.columns, scope.outer))
        if own + outer and not self.chance(20):
            return self.pick(outer if outer and (not own or self.chance(35)) else own)
        if kind != "jsonpath" and self.chance(5):
            return f"null::{kind}"
        samples = TYPES[kind].samples
        return self.sample(self.pick(samples) if self.chance(50) else samples[0], scope)

    # ---- calls ----

    @production
    def argument(self, routine, kind, example, scope, depth):
        """A routine that can fail mostly gets what it is known to take."""
        if not routine.is_total and not self.chance(10 if kind == "text" else 35):
            return self.sample(example, scope)
        if routine.name == "generate_series":
            return self.sample(example, scope)

        text = self.expression(kind, scope, depth - 1)
        may_be_size = kind in INTEGERS and routine.result not in (*INTEGERS, "bool")
        return f"({text} % 20)::{kind}" if may_be_size else text

    def arguments(self, routine, scope, depth):
        """Beside a set there are only constants that are not null. For a null, PostgreSQL's planner drops the call with its set."""
        examples, level, made = self.pick(routine.examples), scope.level or Level(), []
        for kind, example in zip(routine.arguments, examples):
            sets_before = level.sets
            made.append((self.argument(routine, kind, example, scope, depth), level.sets > sets_before))

        has_any_set = any(has_set for _, has_set in made)
        return [self.sample(example, Scope()) if has_any_set and not has_set else text for example, (text, has_set) in zip(examples, made)]

    @production
    def function(self, kind, scope, depth):
        routine = self.pick(self.routines["function", kind])
        return routine.call(self.arguments(routine, scope, depth))

    def sets_of(self, kind):
        """Each with what selects its column of this type."""
        fields = [(one, f"({{}}).{name}") for one in self.routines["set", "record"] for name, its_kind in one.columns if its_kind == kind]
        return [(routine, "{}") for routine in self.routines["set", kind] if len(routine.columns) < 2] + fields

    @production
    def set_function(self, kind, scope, depth):
        routine, form = self.pick(self.sets_of(kind))
        scope.level.sets += 1
        return form.format(routine.call(self.arguments(routine, scope, depth)))

    @production
    def syntax(self, kind, scope, depth):
        element = self.pick(ELEMENTS)
        kinds = {"R": kind, "T": self.pick(COLUMN_TYPES), "E": element, "A": f"_{element}"}
        forms = SYNTAX.get(kind, []) * 2 + (ANY_TYPE if kind != "json" else ANY_TYPE[-3:])
        form = self.pick(forms).replace("<type>", kinds["A"])
        inner = scope.but(takes_sets=False)
        return re.sub(r"<(\w+)>", lambda found: self.expression(kinds.get(found[1], found[1]), inner, depth - 1), form)

    # ---- aggregates and windows ----

    @production
    def sort_key(self, text):
        operator = self.pick([None] * 8 + ["<", ">"])
        return self.clause("ORDER", expression=text, operator=operator).removeprefix("ORDER BY ")

    def order_by(self, keys):
        return " ORDER BY " + ", ".join(map(self.sort_key, keys)) if keys else ""

    def some(self, scope, counts, depth=0):
        return [self.expression(self.pick(COLUMN_TYPES), scope, depth) for _ in range(self.pick(counts))]

    def is_inexact(self, routine):
        return routine.kind == "aggregate" and routine.result in ("float4", "float8") and routine.name not in ("min", "max")

    def aggregated(self, routine, scope, depth):
        """The arguments. Sums of floats depend on their order, unless they are small quarters."""
        if self.is_inexact(routine):
            return [self.sample(TYPES[kind].samples[0], scope) for kind in routine.arguments]

        direct = [self.sample(example, Scope()) for example in self.pick(routine.examples)[: routine.direct]]
        return direct + [canonical(*pair) for pair in zip(routine.arguments, self.arguments(routine, scope, depth))][routine.direct :]

    def finish(self, routine, call, scope, over=""):
        """The last digits of a variance still depend on the order. The odd summand keeps it away from where rounding is close."""
        if self.chance(20):
            call += f" filter (where {self.expression('bool', scope, 1)})"
        return f"round(({call}{over} + 0.000123457)::numeric, 2)::{routine.result}" if self.is_inexact(routine) else call + over

    @production
    def aggregate(self, kind, scope, depth):
        """An aggregate of outer columns alone belongs to the outer query, which seldom allows one."""
        routine, rows = self.pick(self.routines["aggregate", kind]), scope.rows if self.chance(15) else scope.rows.but(outer=())
        arguments = self.aggregated(routine, rows, depth)
        if routine.kind == "ordered-set":
            return self.finish(routine, routine.call(arguments, after=self.pick(["", " desc"])), rows)

        is_distinct = bool(arguments) and self.chance(20)
        keys = arguments if is_distinct else [*self.some(rows, [0, 1]), *rows.identity]
        order = self.order_by(keys) if routine.name.endswith("_agg") else ""
        return self.finish(routine, routine.call(arguments, "distinct " * is_distinct, order), rows)

    @production
    def frame(self, unit, offset):
        bounds = ["unbounded preceding", f"{offset} preceding", "current row", f"{offset} following", "unbounded following"]
        usable = [0, 1, 2, 3, 4] if offset else [0, 2, 4]
        start = self.pick(usable[:-1])
        end = self.pick([bound for bound in usable[1:] if bound >= start])
        exclusion = self.pick(["", "", "", " exclude current row", " exclude group", " exclude ties"])
        return f" {unit} between {bounds[start]} and {bounds[end]}{exclusion}"

    @production
    def over(self, scope, is_ordered):
        """is_ordered: the window sorts all rows. Any other has a frame in which peers see the same."""
        partition, keys, frame = ", ".join(self.some(scope, [0, 1, 1, 2])), self.some(scope, [0, 1, 1, 2]), ""
        keys += scope.identity if is_ordered else ()
        unit = self.pick(["", "range", "groups" if keys else "", "rows" if is_ordered else "offset"])
        if unit == "offset":
            kind = self.pick(list(RANGE_OFFSETS))
            keys, frame = [self.leaf(kind, scope)], self.frame("range", RANGE_OFFSETS[kind])
        elif unit:
            frame = self.frame(unit, unit != "range" and self.pick(["1", "0", "2"]))

        parts, named = [partition and f"partition by {partition}", self.order_by(keys) + frame], scope.level.named
        if named is None:
            return f" over ({''.join(parts)})"
        is_extended = self.chance(50)
        named.append(parts[0] if is_extended else "".join(parts))
        return f" over (w{len(named)}{parts[1]})" if is_extended else f" over w{len(named)}"

    @production
    def window(self, kind, scope, depth):
        """Twins may take their places in any order. That does not show in one window that sorts all rows, but it would in two."""
        may_order = scope.is_unique or not scope.level.has_ordered_window
        routine = self.pick(self.windows_of(kind))
        needs_order = routine.name.endswith("_agg") or (routine.kind == "window" and routine.name not in PEER_RANKS)
        if needs_order and not may_order:
            return self.leaf(kind, scope)

        is_ordered = needs_order or (may_order and self.chance(30))
        scope.level.has_ordered_window |= is_ordered
        inner = scope.but(takes_windows=False, takes_sets=False)
        call, over = routine.call(self.aggregated(routine, inner, depth)), self.over(inner, is_ordered)
        return call + over if routine.kind == "window" else self.finish(routine, call, inner, over)

    def windows_of(self, kind):
        return self.routines["window", kind] * 3 + [routine for routine in self.routines["aggregate", kind] if routine.kind == "aggregate"]

    # ---- any expression ----

    @production
    def expression(self, kind, scope, depth):
        ways = ["leaf"] * 3
        if depth > 0 and kind != "jsonpath":
            ways += ["syntax"] * (6 if kind == "bool" else 2) + ["function"] * 4 * bool(self.routines["function", kind])
            ways += ["subquery"] * (kind != "json") * (3 if kind == "bool" else 1)
        if depth >= 0:
            ways += ["aggregate"] * 6 * bool(scope.rows and self.routines["aggregate", kind])
            ways += ["window"] * 5 * bool(scope.takes_windows and self.windows_of(kind))
            ways += ["set_function"] * 6 * bool(scope.takes_sets and self.sets_of(kind))

        way = self.pick(ways)
        if way in ("leaf", "subquery"):
            return getattr(self, way)(kind, scope)
        return getattr(self, way)(kind, scope, depth)
