"""What a search has played and found so far. It is saved after each result, so that the search can continue."""

import dataclasses
import json
import os
import random


@dataclasses.dataclass
class Count:
    seeds: int = 0
    failures: int = 0
    seconds: float = 0  # of a processor for the simulator; on the clock for a sweep


@dataclasses.dataclass
class Tally:
    next_seed: int = dataclasses.field(default_factory=lambda: random.SystemRandom().randrange(10**9, 10**12))
    modes: dict[str, Count] = dataclasses.field(default_factory=dict)  # by command
    groups: dict[str, list[str]] = dataclasses.field(default_factory=dict)  # by kind of failure: its lines for tests/open-failures
    in_a_row: int = 0  # seeds of the simulator since the last failure

    @staticmethod
    def load(path: str) -> "Tally":
        if not os.path.exists(path):
            return Tally()
        with open(path, encoding="utf-8") as file:
            saved = json.load(file)
        return Tally(**saved | {"modes": {command: Count(**count) for command, count in saved["modes"].items()}})

    def save(self, path: str) -> None:
        with open(f"{path}.new", "w", encoding="utf-8") as file:
            json.dump(dataclasses.asdict(self), file, indent=1)
        os.replace(f"{path}.new", path)

    def count(self, command: str) -> Count:
        return self.modes.setdefault(command, Count())

    def total(self, prefix: str) -> Count:
        counts = [count for command, count in self.modes.items() if command.startswith(prefix)]
        return Count(sum(c.seeds for c in counts), sum(c.failures for c in counts), sum(c.seconds for c in counts))

    def report(self) -> str:
        rows = [f"{'seeds':>7} {'failed':>6} {'s each':>7}"]
        rows += [f"{c.seeds:7} {c.failures:6} {c.seconds / c.seeds:7.2f}  {command}" for command, c in sorted(self.modes.items()) if c.seeds]
        for lines in sorted(self.groups.values(), key=len, reverse=True):
            rows += ["", f"{len(lines)} like this:", *(f"    {line}" for line in lines[:3])]

        simulator, sweeps = self.total("ottla"), self.total("tests")
        rows += ["", f"simulator: {simulator.seeds} seeds, {simulator.failures} failed, the last {self.in_a_row} without a failure"]
        rows += [f"sweeps: {sweeps.seeds} cases in {sweeps.seconds / 60:.0f} minutes, {sweeps.failures} failed"]
        return "\n".join(rows)
