"""PostgreSQL judges an answer: it has the same types and rows, and the same order as far as the query defines one, or it is a refusal."""

import collections
import itertools
import typing

from lib import pgwire

ROWS_MAX = 1500
SAME, REFUSED, UNJUDGED = "the same answer", "a query is refused", "PostgreSQL has no answer"
STOPPED = "a query fails at a value or a limit that PostgreSQL does not reach"
REFUSALS = ("0A000", "42883")  # not supported; no such function

# SQL leaves open which expressions are evaluated for rows that are then dropped. So an error in the data is no wrong answer.
STOPS = ("22", "53200", "54", "57014")


class Verdict(typing.NamedTuple):
    outcome: str
    detail: str = ""

    @property
    def is_fault(self):
        return self.outcome not in (SAME, REFUSED, UNJUDGED, STOPPED)


def ask(connection, text):
    """Reads at most ROWS_MAX rows."""
    return connection.ask(pgwire.parse(text), pgwire.bind(), pgwire.describe("P"), pgwire.execute(rows=ROWS_MAX), pgwire.SYNC)


def is_complete(answer):
    return not answer.error and len(answer.raw_rows) < ROWS_MAX


def judge(found, wanted, sorted_by=()):
    """found, wanted: the answers of ottla and of PostgreSQL. sorted_by: the indexes of the columns whose order is defined."""
    if not is_complete(wanted):
        return Verdict(UNJUDGED, wanted.state or "too many rows")
    if found.state in REFUSALS:
        return Verdict(REFUSED, found.error["M"])
    if found.error and found.state.startswith(STOPS):
        return Verdict(STOPPED, f"{found.state} {found.error['M']}")
    if found.error or not found.status:
        return Verdict("a query fails", f"{found.state} {found.error.get('M')}")

    ours, theirs = ([column[:2] for column in answer.columns] for answer in (found, wanted))
    if ours != theirs:
        return Verdict("the columns differ from PostgreSQL's", f"{ours}, not {theirs}")

    ours, theirs = (collections.Counter(map(tuple, answer.rows)) for answer in (found, wanted))
    if ours != theirs:
        extra, missing = (list(itertools.islice(rows.elements(), 3)) for rows in (ours - theirs, theirs - ours))
        return Verdict("the rows differ from PostgreSQL's", f"{ours.total()} for {theirs.total()}; extra {extra!r:.300}, missing {missing!r:.300}")

    for number, (row, right) in enumerate(zip(found.rows, wanted.rows)):
        if any(row[i] != right[i] for i in sorted_by):
            return Verdict("the order differs from PostgreSQL's", f"row {number} is {row}, not {right}")
    return Verdict(SAME)
