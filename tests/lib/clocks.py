"""Processes whose wall clock is wrong."""

import os
import pathlib

from lib.case import case_folder, run

MINUTE, HOUR, YEAR = 60, 3600, 365 * 86400
# Signatures tolerate five minutes, and brokers take timestamps that are up to an hour ahead.
ERRORS = [sign * seconds for seconds in (7 * MINUTE, 8 * HOUR, YEAR) for sign in (1, -1)]


def wrong_clock(seconds_ahead: int) -> dict[str, str]:
    """The variables that give a process such a clock."""
    library = os.path.join(case_folder(), "wrong_clock.so")
    if not os.path.exists(library):
        run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("wrong_clock.c")])
    return {"LD_PRELOAD": library, "WRONG_CLOCK_SECONDS": str(seconds_ahead)}
