"""How long each test takes. A file of times has a line for each test: wall time and processor time in seconds, and the name.
The processor time leaves out the brokers and JVMs that tests share."""

import os
import typing

from lib.case import ROOT

RECORDED = os.path.join(ROOT, "tests", "times")


class Time(typing.NamedTuple):
    wall: float
    cpu: float


def read(path):
    if not os.path.exists(path):
        return {}
    with open(path, encoding="utf-8") as f:
        rows = [line.rstrip("\n").split("\t") for line in f]
    return {name: Time(float(wall), float(cpu)) for wall, cpu, name in rows}


def update(path, measured):
    times = read(path) | measured
    with open(path, "w", encoding="utf-8") as f:
        f.writelines(f"{t.wall:.1f}\t{t.cpu:.1f}\t{name}\n" for name, t in sorted(times.items()))
