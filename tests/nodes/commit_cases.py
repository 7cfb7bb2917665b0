"""Seeds of the simulator that follow from the commit's hash, so that each commit plays lives that no other has played."""

import os
import sys

from lib import open_failures
from lib.broker import ottla_binary
from lib.case import ROOT, case, check, main
from search import simulator

sys.path.insert(0, os.path.join(ROOT, "tools"))
import revision  # noqa: E402


def play(seeds, *options):
    first = revision.commit_seed()
    outcomes = {seed: simulator.play(ottla_binary(), [*options, "--seed", str(seed)]) for seed in range(first, first + seeds)}
    lines = [open_failures.line(" ".join(["ottla sim", *options, f"--seed {seed}"]), o.symptom) for seed, o in outcomes.items() if o.symptom]
    check(not lines, "\n".join(open_failures.HEADING + line for line in lines))
    print("played: ottla sim", *options, "--seed", first, "--seeds", seeds)


@case(seconds=600, needs=())
def single_nodes():
    play(50, "--nodes", "1")


@case(seconds=600, needs=())
def clusters():
    play(25)


@case(seconds=600, needs=())
def damaged_files():
    play(10, "--files")


@case(seconds=600, needs=())
def restored_disks():
    play(20, "--restores")


@case(seconds=600, needs=())
def slow_brokers():
    play(4, "--slow")


@case(seconds=600, needs=())
def tiering():
    play(8, "--tiering")


@case(seconds=600, needs=())
def tiering_on_single_nodes():
    play(15, "--tiering", "--nodes", "1")


@case(seconds=600, needs=())
def links():
    play(5, "--links")
    play(2, "--links", "--tiering")


main()
