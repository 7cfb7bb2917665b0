"""Clusters with every mixture of nodes, with CLUSTER_MINUTES (5) of trouble in total. See `run` beside this
file."""

import math
import os
import subprocess
import sys

from lib.case import ROOT, SKIPPED, Failure, Skip, case, main

sys.path.insert(0, os.path.join(ROOT, "tools"))
import revision  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))
MIXTURES = ("ottla", "one-kafka", "two-kafka", "ottla-controllers", "kafka-controllers")
MINUTES = float(os.environ.get("CLUSTER_MINUTES") or 5) / len(MIXTURES)
LIVES = max(1, math.ceil(MINUTES / 5))  # of which each starts a cluster, and waits until all is well again


def mixture(name, *options):
    seed = os.environ.get("SEED") or str(revision.commit_seed())
    command = [sys.executable, os.path.join(HERE, "run"), name, "--minutes", str(MINUTES), "--seed", seed, *options]
    last = "no reason given"
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env={**os.environ, "TEST_PYTHON": sys.executable}
    ) as process:
        for last in process.stdout:
            print(last, end="", flush=True)  # at once: it is there, too, if this comes to no end
    if process.returncode == SKIPPED:
        raise Skip(last.strip())
    if process.returncode:
        raise Failure(f"status {process.returncode}")


for each in MIXTURES:

    def life(name=each):
        mixture(name)

    life.__name__ = each
    case(seconds=900 * LIVES + 60 * MINUTES, needs=("python",), alone=True)(life)


@case(seconds=900 * LIVES + 60 * MINUTES, needs=("python",), alone=True)
def overlapping_faults():
    mixture("four-brokers", "--overlap", "--java")


if __name__ == "__main__":
    main()
