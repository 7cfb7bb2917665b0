"""The generator of SELECTs in the sweep `values`: it reaches all of the grammar, and its judge can fail."""

import re

from lib import pgwire
from lib.case import case, equal, main
from lib.postgres import postgres
from sweeps.dice import Dice
from sweeps.values.selects.catalog import read_routines
from sweeps.values.selects.judge import REFUSED, SAME, UNJUDGED, ask, judge
from sweeps.values.selects.samples import TYPES
from sweeps.values.selects.statements import Statements
from sweeps.values.selects.synopsis import Synopsis


@case(needs=(), seconds=300)
def each_keyword_of_the_synopsis_is_generated():
    with postgres(fsync="off") as port, pgwire.Connection(port) as connection:
        synopsis, routines = Synopsis(port), read_routines(connection, Dice(1).stream("types"))
    for routine in routines:
        routine.examples = [[TYPES[kind].samples[0] for kind in routine.arguments]]

    missing = synopsis.keywords()
    for seed in range(4000):
        missing -= set(re.findall("[A-Z]+", Statements(synopsis, routines, seed).statement().text))
        if not missing:
            break
    equal(missing, set(), "the keywords that no statement has")


@case(needs=())
def the_judge_compares_only_what_is_defined():
    with postgres(fsync="off") as port, pgwire.Connection(port) as connection:

        def outcome(found, wanted="values (1, 'a'), (1, 'b'), (2, 'c')", sorted_by=(0,)):
            return judge(ask(connection, found), ask(connection, wanted), sorted_by).outcome

        equal(outcome("values (1, 'b'), (1, 'a'), (2, 'c')"), SAME, "ties in another order")
        equal(outcome("values (2, 'c'), (1, 'a'), (1, 'b')", sorted_by=()), SAME, "unsorted rows")
        equal(outcome("values (2, 'c'), (1, 'a'), (1, 'b')"), "the order differs from PostgreSQL's", "sorted rows")
        equal(outcome("values (1, 'a'), (1, 'b'), (2, 'c'), (2, 'c')"), "the rows differ from PostgreSQL's", "a row twice")
        equal(outcome("values (1::int8, 'a'), (1, 'b'), (2, 'c')"), "the columns differ from PostgreSQL's", "another type")
        equal(outcome("select missing"), "a query fails", "an error")
        equal(outcome("select missing()"), REFUSED, "a function that is lacking")
        equal(outcome("select 1", "select 1 / 0"), UNJUDGED, "PostgreSQL fails")


if __name__ == "__main__":
    main()
