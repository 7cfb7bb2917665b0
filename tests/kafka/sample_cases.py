"""CI's share of Apache Kafka's own tests: each commit runs another sample. `make test-kafka` runs them all."""

import os
import random
import subprocess
import sys

from jars import OF_STREAMS

from lib.case import ROOT, SKIPPED, Skip, case, case_folder, check, main

sys.path.insert(0, os.path.join(ROOT, "tools"))
import revision  # noqa: E402

METHODS = 30


def run_suite(*arguments):
    got = subprocess.run([f"{ROOT}/tests/kafka/run", *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False)
    if got.returncode == SKIPPED:
        raise Skip(got.stdout.strip())
    return got


# Kafka's tests have deadlines of their own, so they get the machine to themselves.
@case(seconds=1800, needs=(), alone=True)
def of_this_commit():
    methods = [name for name in run_suite("--list").stdout.split() if not name.startswith(OF_STREAMS)]
    chosen = random.Random(revision.commit_seed()).sample(methods, METHODS)

    got = run_suite("-j", "3", "--out", case_folder(), *chosen)
    print(got.stdout)
    check(got.returncode == 0, "a case has failed: give tests/kafka/run its name to run it again")


if __name__ == "__main__":
    main()
