"""Seeds of the simulator that follow from the commit's hash, so that each commit plays lives that no other has played."""

import os
import sys

from lib.broker import ottla_binary
from lib.case import ROOT, Skip, case, main, run

sys.path.insert(0, os.path.join(ROOT, "tools"))
import revision  # noqa: E402


def play(seeds, *options):
    commit = revision.commit_hash()
    if not commit:
        raise Skip("this is no git repository")
    words = ["sim", *options, "--seed", str(int(commit[:7], 16)), "--seeds", str(seeds), "--seconds", "60"]
    run([ottla_binary(), *words, "--quiet"], seconds=600)
    print("played: ottla", *words)


@case(seconds=600, needs=())
def single_nodes():
    play(50, "--nodes", "1")


@case(seconds=600, needs=())
def clusters():
    play(25)


main()
