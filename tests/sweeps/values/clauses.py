"""The generator of tests/sql, with the clauses that analysts combine, and with conditions that narrow what a scan reads."""

from sql.generate_queries import CONSTANTS, ORDERED, TYPES, Generator

NARROWING = {"_offset": ["< 9", ">= 12", "between 3 and 20", "in (0, 5, 30)"], "_partition": ["= 1", "<> 0", "in (0, 2)"],
             "_key": ["= 'c7'", "in ('c1', 'c14')", "is null"], "_timestamp": [">= '2024-03-31 01:00+00'", "< '2024-03-30 12:20+00'"]}  # fmt: skip
GROUPINGS = ["rollup ({0}, {1})", "cube ({0}, {1})", "grouping sets (({0}), ({1}), ())", "{0}, rollup ({1})", "{0}, {1}"]


class ClauseGenerator(Generator):
    """Each query has three columns. Whatever picks among rows sorts by all three, so that it has one answer."""

    def condition(self, scope, depth):
        usual = super().condition(scope, depth)
        narrowing = [f"{column} {test}" for _, column in scope for test in NARROWING.get(column.partition(".")[2], ())]
        if not narrowing or self.chance(0.6):
            return usual
        return self.pick([self.pick(narrowing), f"({self.pick(narrowing)} {self.pick(['and', 'or'])} {self.pick([usual, *narrowing])})"])

    def order(self, *columns):
        return ", ".join(column + self.pick(["", " desc", " nulls first"]) for column in columns)

    def derived(self, kinds, depth):
        """A subquery for FROM, and its scope."""
        alias = self.alias()
        return f"({self.query(kinds, depth - 1)}) {alias} (a, b, c)", [(kind, f"{alias}.{name}") for kind, name in zip(kinds, "abc")]

    def common_table(self, kinds, depth):
        name, join = self.alias(), self.pick(["join", "left join", "full join"])
        return (f"with {name} (a, b, c) as {self.pick(['', 'materialized '])}({self.query(kinds, depth - 1)}) "
                f"select a, x.b, y.c from {name} x {join} (select distinct a, c from {name} where b is not null) y using (a)")  # fmt: skip

    def first_rows(self, kinds, depth):
        source, _ = self.derived(kinds, depth)
        numbered = f"select *, row_number() over (partition by a order by b, c) n from {source}"
        return self.pick([f"select * from (select distinct on (a) * from {source} order by {self.order(*'abc')}) first",
                          f"select * from (select * from {source} order by {self.order(*'cab')} limit 7 offset 1) first",
                          f"select * from (select * from {source} order by {self.order('b')} fetch first 2 rows with ties) first",
                          f"select a, b, c from ({numbered}) first where n <= 2"])  # fmt: skip

    def neighbours(self, kinds, depth):
        source, _ = self.derived(kinds, depth)
        call = self.pick(["lag(c)", "lead(c, 2)", "first_value(c)", "last_value(c)", "nth_value(c, 2)"])
        frame = self.pick(["", " rows between 2 preceding and 1 following", " rows unbounded preceding exclude current row"])
        window = f"partition by a order by {self.order(*'bc')}{frame}"
        return f"select {self.pick(['', 'distinct '])}a, b, {call} over w from {source} window w as ({window})"

    def subtotals(self, kinds, depth):
        source, scope = self.derived(kinds, depth)
        third = self.aggregate(kinds[2], scope) or self.pick(CONSTANTS[kinds[2]])
        if kinds[2] in ORDERED and self.chance(0.4):
            third = f"max({third}) over (partition by {self.pick(['a', 'grouping(a, b)'])} order by count(*))"
        elif kinds[2] != "array" and self.chance(0.4):
            third = self.pick(["(array_agg(c order by c desc))[1]", "percentile_disc(0.5) within group (order by c)"])

        having = self.pick(["", "", " having count(*) > 1", " having grouping(a) = 0 or b is not null"])
        return f"select {self.pick(['', 'distinct '])}a, b, {third} from {source} group by {self.pick(GROUPINGS).format('a', 'b')}{having}"

    def correlated(self, kinds, depth):
        (source, outer), (table, inner) = self.derived(kinds, depth), self.table()
        value = (self.chance(0.5) and self.aggregate(kinds[2], inner)) or self.expression(kinds[2], inner + outer, 1)
        subquery = f"select {value} from {table} where {self.expression('bool', inner + outer, 1)} order by {self.order('1')} limit"
        return self.pick([f"select a, b, ({subquery} 1) from {source}", f"select a, b, d from {source}, lateral ({subquery} 2) side (d)",
                          f"select a, b, d from {source} left join lateral ({subquery} 2) side (d) on true"])  # fmt: skip

    def query(self, kinds, depth):
        if depth <= 0 or self.chance(0.4):
            return super().query(kinds, depth)
        return self.pick([self.common_table, self.first_rows, self.neighbours, self.subtotals, self.correlated])(kinds, depth)

    def statement(self):
        self.aliases = 0
        return f"{self.query([self.pick(TYPES) for _ in range(3)], 2)} order by {self.order(*'123')} limit 200"
