#!/usr/bin/env python3
"""replay.py OTTLA: a seed gives the same run each time (the line that it prints has a hash of everything that happened),
whatever the environment and the memory layout are. Other seeds give other runs, and disks that lie are noticed."""
import os
import re
import subprocess
import sys

ottla = sys.argv[1]
RUNS = [["--nodes", nodes, "--seed", str(seed), "--seconds", "20"] for nodes in "13" for seed in range(1, 6)]
RUNS += [["--nodes", "1", "--seed", "3", "--seconds", "10", "--clusters", "3"], ["--nodes", "5", "--seed", "3", "--seconds", "10"]]
RUNS += [[world, "--nodes", "3", "--seed", "1", "--seconds", "8"] for world in ("--tiering", "--links", "--files")]


def run(args, **environment):
    done = subprocess.run([ottla, "sim", *args], capture_output=True, text=True, env=dict(os.environ, **environment), check=False)
    return done.returncode, done.stdout


hashes = set()
for args in RUNS:
    lines = {run(args), run(args, PADDING="x" * 5000), run([*args, "--trace"], MALLOC_PERTURB_="85")}
    if len(lines) > 1:
        sys.exit(f"ottla sim {' '.join(args)} is not the same each time:\n" + "".join(line for _, line in lines))
    status, line = lines.pop()
    if status:
        sys.exit(line)
    hashes.add(re.search(r"hash (\w+)", line)[1])
if len(hashes) != len(RUNS):
    sys.exit(f"{len(RUNS)} runs have only {len(hashes)} hashes")
status, out = run(["--nodes", "1", "--seeds", "20", "--seconds", "20", "--lie"])
if not status or out.count("BROKEN") < 10:
    sys.exit("disks that lie are hardly found out:\n" + out)
print(f"{len(RUNS)} runs, each the same three times; {out.count('BROKEN')} of 20 lies found")
