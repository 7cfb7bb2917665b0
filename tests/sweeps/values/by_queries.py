"""Generated queries (selects/), and conditions on ISO times. PostgreSQL has the same rows, and the right answers.

A case draws some of PostgreSQL's routines, and tries each by itself. Those that ottla has are the vocabulary of the case's statements."""

import collections
import datetime
import re

from sql import sample
from sweeps.values.selects.catalog import read_routines
from sweeps.values.selects.choices import shrink
from sweeps.values.selects.judge import REFUSED, SAME, STOPPED, UNJUDGED, Verdict, ask, is_complete, judge
from sweeps.values.selects.samples import TYPES, canonical
from sweeps.values.selects.statements import Query, Statements
from sweeps.values.selects.synopsis import Synopsis

STATEMENTS = 200
ROUTINES = {"function": 70, "operator": 40, "cast": 15, "aggregate": 45, "ordered-set": 4, "window": 15, "set": 100}  # at most, in a case
TRIES, EXAMPLES, EXAMPLE_ROWS = 30, 6, 12  # for one routine
SHRUNK, SHRINKING_TRIES = 3, 250

# Progress: the least that ottla must answer, of the routines that are drawn and of the statements that PostgreSQL answers.
KNOWN_SHARE, ANSWERED_SHARE, JUDGED_SHARE = 0.5, 0.8, 0.5

# {column} is text in the topic. PostgreSQL is asked with a cast.
TIME_QUERIES = [
    "select id from orders where {column} between '{early}' and '{late}' order by 1",
    "select count(*) from orders where {column} <= timestamptz '{late}' and quantity > 1",
    "select date_trunc('week', {column}) w, count(*) from orders where {column} > '{early}' group by 1 order by 1",
    "select id, extract(hour from {column}), to_char({column}, 'DD HH24') from orders where {column} < _timestamp order by 1 limit 9",
]


class Servers:
    """ottla and PostgreSQL, with the same rows."""

    def __init__(self, world):
        world.start()
        sample.produce(world)
        sample.load(world.postgres)
        self.world, self.ours, self.theirs = world, world.session(), world.postgres
        self.routines = read_routines(self.theirs, world.dice.stream("types"))
        self.theirs.rows("analyze; set statement_timeout = '500 ms'; set temp_file_limit = '32 MB'")  # a few joins have millions of rows
        self.set_up()

    def set_up(self):
        self.ours.rows("set statement_timeout = '20 s'")

    def compare(self, query, for_postgres=None):
        wanted = ask(self.theirs, for_postgres or query.text)
        found = ask(self.ours, query.text) if is_complete(wanted) else None
        if found and not found.status:  # its process has crashed
            self.ours = self.world.session()
            self.set_up()
        return judge(found, wanted, query.sorted_by)

    def report(self, verdict, text):
        self.world.trial.find(verdict.outcome, text, verdict.detail)


# ---- one routine at a time ----


def select_calls(routine, examples):
    """One call for each example. Samples that vary get a column, so that not all calls have constants only."""
    if routine.kind == "aggregate":
        examples = [list(map(canonical, routine.arguments, example)) for example in examples]
    calls = [routine.call([text.replace("#", "n") for text in example]) for example in examples]
    if routine.result == "record" and not routine.columns:
        return " union all ".join(f"select r.* from (values (3)) v (n), {call} r (a text, b jsonb)" for call in calls)

    form = "({}).*" if len(routine.columns) > 1 else "{} over ()" if routine.kind == "window" else "{}"
    return f"select {', '.join(map(form.format, calls))} from (values (3)) v (n) group by n"


def draw_examples(servers, routine, rng):
    """Returns the ordinary arguments that PostgreSQL takes, the extreme ones that it takes, and those that it does not."""
    ordinary, extreme, failing = [], [], []
    for attempt in range(TRIES):
        example = [rng.choice(TYPES[kind].samples) for kind in routine.arguments]
        is_extreme = attempt % 3 == 2 and bool(example) and routine.kind != "set"
        if is_extreme:
            kind = routine.arguments[place := rng.randrange(len(example))]
            example[place] = rng.choice([*TYPES[kind].extremes, "null" if kind == "jsonpath" else f"null::{kind}"])

        answer = ask(servers.theirs, select_calls(routine, [example]))
        if answer.error:
            failing += [example] * answer.state.startswith("22")
            routine.is_total &= is_extreme
        elif len(answer.raw_rows) <= EXAMPLE_ROWS and len(str(answer.raw_rows)) < 2000:
            (extreme if is_extreme else ordinary).append(example)
        if len(ordinary) == EXAMPLES:
            break
    return ordinary, extreme, failing


def try_routine(servers, routine, rng):
    """Sets its examples, which stay empty if ottla lacks it. A single call is certain to be evaluated, so it fails on both or on neither."""
    routine.is_total = True
    ordinary, extreme, failing = draw_examples(servers, routine, rng)
    if not ordinary:
        return

    verdict = servers.compare(Query(select_calls(routine, ordinary + extreme)))
    routine.examples = ordinary * (verdict.outcome == SAME)
    if verdict.outcome == REFUSED and verdict.detail.endswith("does not exist"):
        return

    for example in (ordinary + extreme) * (verdict.outcome != SAME):
        verdict = servers.compare(Query(text := select_calls(routine, [example])))
        if verdict.is_fault or (verdict.outcome == STOPPED and verdict.detail.startswith("22") and example in ordinary):
            servers.report(verdict, text)
        elif verdict.outcome == SAME and example in ordinary:
            routine.examples.append(example)

    for example in failing[-2:]:
        if not (found := ask(servers.ours, text := select_calls(routine, [example]))).error:
            servers.report(Verdict("a call that fails in PostgreSQL has an answer", f"{found.rows!r:.200}"), text)


def draw_vocabulary(servers):
    rng, by_kind = servers.world.dice.stream("routines"), collections.defaultdict(list)
    for routine in servers.routines:
        by_kind[routine.kind].append(routine)

    drawn = [routine for kind, listed in by_kind.items() for routine in rng.sample(listed, min(ROUTINES[kind], len(listed)))]
    for routine in drawn:
        try_routine(servers, routine, rng)

    known = [routine for routine in drawn if routine.examples]
    servers.world.trial.step(f"ottla has {len(known)} of {len(drawn)} routines, drawn from {sum(map(len, by_kind.values()))}")
    if len(known) < KNOWN_SHARE * len(drawn):
        servers.world.trial.find("no progress", "routines", f"only {len(known)} of {len(drawn)} were answered")
    return known


# ---- whole statements ----


def try_statement(servers, generate, may_shrink):
    query, _ = generate(())
    verdict = servers.compare(query)
    if verdict.is_fault and may_shrink:
        query = shrink(generate, lambda smaller: servers.compare(smaller).outcome == verdict.outcome, SHRINKING_TRIES)
        servers.report(verdict._replace(detail=servers.compare(query).detail), query.text)
    elif verdict.is_fault:
        servers.report(verdict, query.text)
    elif verdict.outcome in (REFUSED, STOPPED):
        servers.world.trial.apart.add(f"{verdict.outcome}: {re.sub(r'[:].*', '', verdict.detail):.80}")
    return verdict.outcome


def try_statements(servers, synopsis, routines):
    trial, outcomes = servers.world.trial, collections.Counter()
    for number in range(STATEMENTS):

        def generate(simplified, seed=f"{trial.dice.seed} {number}"):
            generator = Statements(synopsis, routines, seed, simplified)
            return generator.statement(), generator.made

        outcomes[try_statement(servers, generate, len(trial.findings) < SHRUNK)] += 1

    trial.step(", ".join(f"{outcome}: {count}" for outcome, count in outcomes.most_common()))
    judged = STATEMENTS - outcomes[UNJUDGED]
    if judged < JUDGED_SHARE * STATEMENTS or judged - outcomes[REFUSED] - outcomes[STOPPED] < ANSWERED_SHARE * judged:
        trial.find("no progress", "statements", str(dict(outcomes)))


def try_times(servers):
    rng = servers.world.dice.stream("times")
    for form in TIME_QUERIES:
        early, late = sorted(datetime.datetime(2024, 1, 1) + datetime.timedelta(hours=rng.randrange(2000)) for _ in range(2))
        ours, theirs = (form.format(column=column, early=early, late=late) for column in ("placed", "placed::timestamptz"))
        if (verdict := servers.compare(Query(ours, (0,)), theirs)).outcome not in (SAME, UNJUDGED):
            servers.report(verdict, ours)


def queries(world):
    servers = Servers(world)
    try_statements(servers, Synopsis(world.prepared.postgres_port), draw_vocabulary(servers))
    try_times(servers)
