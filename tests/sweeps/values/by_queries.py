"""Generated queries that combine clauses, and conditions on ISO times. PostgreSQL has the same rows, and the right answers."""

import datetime
import itertools

from sql import sample
from sweeps.values.clauses import ClauseGenerator

QUERIES = 40
NOT_SUPPORTED = "0A000"
# {column} is text in the topic. PostgreSQL is asked with a cast.
TIME_QUERIES = [
    "select id from orders where {column} between '{early}' and '{late}' order by 1",
    "select count(*) from orders where {column} <= timestamptz '{late}' and quantity > 1",
    "select date_trunc('week', {column}), count(*) from orders where {column} > '{early}' group by 1 order by 1",
    "select id, extract(hour from {column}), to_char({column}, 'DD HH24') from orders where {column} < _timestamp order by 1 limit 9",
]


def compare(world, connection, ours, theirs):
    """Returns whether both have answered."""
    wanted = world.postgres.query(theirs)
    if wanted.error:
        world.trial.apart.add(f"PostgreSQL fails with {wanted.state}")
        return False

    found = connection.query(ours)
    if found.state == NOT_SUPPORTED:
        world.trial.apart.add(f"a query is refused: {found.error['M']}")
    elif found.error or not found.status:
        world.trial.find("a query fails", ours, f"{found.state} {found.error.get('M')}")
    elif found.rows != wanted.rows:
        got, right = next(pair for pair in itertools.zip_longest(found.rows, wanted.rows) if pair[0] != pair[1])
        world.trial.find("an answer differs from PostgreSQL's", ours, f"the row {got}, not {right}")
    return not found.error


def queries(world):
    world.start()
    sample.produce(world)
    sample.load(world.postgres)
    world.postgres.rows("analyze; set statement_timeout = '2 s'")  # a few joins have millions of rows

    connection, generator = world.session(), ClauseGenerator(world.dice.seed)
    statements = [generator.statement() for _ in range(QUERIES)]
    if (answered := sum(compare(world, connection, statement, statement) for statement in statements)) < QUERIES // 2:
        world.trial.find("no progress", "queries", f"only {answered} of {QUERIES} were answered")

    rng = world.dice.stream("times")
    for form in TIME_QUERIES:
        early, late = sorted(datetime.datetime(2024, 1, 1) + datetime.timedelta(hours=rng.randrange(2000)) for _ in range(2))
        compare(world, connection, *(form.format(column=column, early=early, late=late) for column in ("placed", "placed::timestamptz")))
