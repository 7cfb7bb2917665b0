"""For each planted bug, the seed that has last found it. `RECORD=1 tests/run nodes/planted` writes them into planted-seeds.json.

A seed only saves time. A change of the node or the simulator may make it play another history, and the search then continues."""

import fcntl
import json
import os

PATH = os.path.join(os.path.dirname(os.path.abspath(__file__)), "planted-seeds.json")


def recorded(path=PATH):
    """{name of a bug: seed}"""
    with open(path, encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        return json.load(file)


def record(name, seed, known, path=PATH):
    """Also drops the seeds of bugs that are not among `known`. Several cases may call it at once."""
    with open(path, "r+", encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        seeds = {bug: each for bug, each in json.load(file).items() if bug in known} | {name: seed}
        file.seek(0)
        file.truncate()
        print(json.dumps(seeds, indent=2, sort_keys=True), file=file)


def in_order(first, count):
    """The seeds 1 to count, beginning at `first` and wrapping around."""
    return sorted(range(1, count + 1), key=lambda seed: seed < first)
