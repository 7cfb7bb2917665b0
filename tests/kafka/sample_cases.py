"""CI's share of Apache Kafka's own tests: each commit runs another sample. `make test-kafka` runs them all."""

import os
import subprocess
import sys

from lib.case import ROOT, SKIPPED, Skip, case, case_folder, check, main

sys.path.insert(0, os.path.join(ROOT, "tools"))
import revision  # noqa: E402

METHODS = 30
# The classes for which exceptions.txt is known to be complete.
CLASSES = ["kafka.api.AuthorizerIntegrationTest", "kafka.api.IncrementalAllocationProducerSendTest"]


# Kafka's tests have deadlines of their own, so they get the machine to themselves.
@case(seconds=1800, needs=(), alone=True)
def of_this_commit():
    command = [f"{ROOT}/tests/kafka/run", "--sample", str(METHODS), "--seed", str(revision.commit_seed()), "-j", "3", *CLASSES]
    got = subprocess.run([*command, "--out", case_folder()], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False)
    if got.returncode == SKIPPED:
        raise Skip(got.stdout.strip())

    print(got.stdout)
    check(got.returncode == 0, f"a case has failed. To run them again: {' '.join(command)}")


if __name__ == "__main__":
    main()
