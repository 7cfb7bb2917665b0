"""What the programs with Python's drivers share. ../drivers_cases.py has the tables, and explains the arguments."""

import concurrent.futures
import contextlib
import datetime
import decimal
import sys
import uuid

ADDRESS = f"postgresql://ottla@127.0.0.1:{sys.argv[1]}/ottla"
ENDLESS = "select pg_sleep(1000)"
NOON = datetime.datetime(2024, 2, 29, 12, 0, 0, 250000, datetime.timezone.utc)
# A row of the table typed.
ROW = {"flag": True, "small": -5, "large": 2**63 - 1, "single": 0.5, "wide": -2.5, "word": "é'%", "raw": b"\0\xff",
       "price": decimal.Decimal("-12.50"), "id": uuid.UUID("123e4567-e89b-12d3-a456-426614174000"), "born": NOON.date(),
       "clock": datetime.time(1, 0, 0, 1), "seen": NOON, "wall": NOON.replace(tzinfo=None), "list": ["a"]}  # fmt: skip
FIELDS = ", ".join(ROW)
# Of types that no topic has.
OTHER_VALUES = [datetime.timedelta(days=1, microseconds=5), [1, None, 3], ["a b", '"'], [NOON], decimal.Decimal("1e-30"), 10**30, None]


def equal(got, wanted):
    assert got == wanted, f"got {got!r}, wanted {wanted!r}"


@contextlib.contextmanager
def fails(kind):
    """Gives a list, which has the error afterwards."""
    errors = []
    try:
        yield errors
    except kind as error:
        errors.append(error)
    assert errors, f"no {kind.__name__}"


def run_and_cancel(run, cancel):
    """Cancels again and again, since a request that comes before the statement does nothing."""
    with concurrent.futures.ThreadPoolExecutor() as threads:
        running = threads.submit(run, ENDLESS)
        while not concurrent.futures.wait([running], 0.2).done:
            cancel()
        running.result()
