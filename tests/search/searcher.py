"""Plays new seeds of the simulator and the sweeps on a frozen copy, and keeps what fails."""

import argparse
import collections
import concurrent.futures
import os
import random
import re
import subprocess
import sys
import time
import typing

from lib import open_failures
from search import modes, simulator
from search.tally import Tally

SWEEP_SEEDS = 100_000  # that one turn of a sweep may use
SWEEP_TURN_MINUTES = 2


class Result(typing.NamedTuple):
    command: str
    seeds: int
    seconds: float
    failures: list[tuple[str, str]]  # the command that replays each, and its symptom


def play_seed(tree: str, options: str, seed: int) -> Result:
    outcome = simulator.play(os.path.join(tree, "build", "ottla"), [*options.split(), "--seed", str(seed)])
    command = f"ottla sim {options}".strip()
    return Result(command, 1, outcome.cpu_seconds, [(f"{command} --seed {seed}", outcome.symptom)] if outcome.symptom else [])


def play_sweep(tree: str, name: str, seed: int) -> Result:
    """The output of a turn that fails stays beside the tree, because real processes do not replay exactly."""
    command, began = f"tests/sweeps/run {name}", time.monotonic()
    kept = os.path.join(os.path.dirname(tree), f"{name}-{seed}")
    words = [*command.split(), "--seed", str(seed), "--minutes", str(SWEEP_TURN_MINUTES), "--keep", kept]
    done = subprocess.run([sys.executable, *words], cwd=tree, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
                          env=os.environ | {"OTTLA": os.path.join(tree, "build", "ottla")}, check=False)  # fmt: skip
    if done.returncode < 0:
        raise InterruptedError(f"{command} was ended by signal {-done.returncode}")

    counts = re.search(r"(\d+) cases passed, (\d+) failed", done.stdout)
    failures = [tuple(line.split("  ", 1)[1].split("  # ", 1)) for line in open_failures.printed_in(done.stdout)]
    if done.returncode and not failures:
        failures = [(f"{command} --seed {seed}", f"the sweep cannot run: {done.stdout.strip().rpartition(chr(10))[2]}")]
    if failures:
        with open(f"{kept}.log", "w", encoding="utf-8") as log:
            log.write(done.stdout)
    cases = int(counts[1]) + int(counts[2]) if counts else 1
    return Result(command, cases, time.monotonic() - began, [(replay, symptom) for replay, symptom in failures])


class Search:
    """args: those of tests/search/run."""

    def __init__(self, folder: str, commit: str, args: argparse.Namespace):
        self.tree, self.saved_at, self.commit, self.args = os.path.join(folder, "tree"), os.path.join(folder, "tally.json"), commit, args
        self.tally = Tally.load(self.saved_at)
        self.running: collections.Counter[str] = collections.Counter()  # by command

        sweeps = sorted(n for n in os.listdir(f"{self.tree}/tests/sweeps") if os.path.exists(f"{self.tree}/tests/sweeps/{n}/sweep.py"))
        self.sweeps = [name for name in sweeps if re.search(args.only, f"tests/sweeps/run {name}")]
        self.modes = {options: share for options, share in modes.SIMULATOR.items() if re.search(args.only, f"ottla sim {options}".strip())}
        if not self.sweeps and not self.modes:
            sys.exit(f"--only {args.only} matches no command: tests/search/modes.py and tests/sweeps have them")

    def running_like(self, prefix: str) -> int:
        return sum(count for command, count in self.running.items() if command.startswith(prefix))

    def next_mode(self) -> str | None:
        """The options that are furthest behind their share. None: enough seeds have begun."""

        def begun(options: str) -> int:
            command = f"ottla sim {options}".strip()
            return self.tally.count(command).seeds + self.running[command]

        if not self.modes or self.tally.total("ottla").seeds + self.running_like("ottla") >= self.args.seeds:
            return None
        return min(self.modes, key=lambda options: (begun(options) + 0.5) / self.modes[options])

    def next_sweep(self, is_alone: bool) -> str | None:
        """One sweep runs at a time, because it runs several cases at once. is_alone: the simulator has nothing left to do."""
        seconds = self.tally.total("tests").seconds
        has_turn = is_alone or seconds < self.tally.total("ottla").seconds / 3 - 60 * SWEEP_TURN_MINUTES
        if not self.sweeps or not has_turn or self.running_like("tests") or seconds >= 60 * self.args.sweep_minutes:
            return None
        return min(self.sweeps, key=lambda name: self.tally.count(f"tests/sweeps/run {name}").seconds)

    def begin_next(self, pool: concurrent.futures.Executor) -> concurrent.futures.Future[Result] | None:
        options, seed = self.next_mode(), self.tally.next_seed
        if name := self.next_sweep(is_alone=options is None):
            self.tally.next_seed += SWEEP_SEEDS
            self.running[f"tests/sweeps/run {name}"] += 1
            return pool.submit(play_sweep, self.tree, name, seed)
        if options is None:
            return None

        # The remainders of a seed choose among kinds of clusters, so a mode must not always get the same ones.
        self.tally.next_seed += random.randint(1, 7)
        self.running[f"ottla sim {options}".strip()] += 1
        return pool.submit(play_seed, self.tree, options, seed)

    def note_failure(self, replay: str, symptom: str) -> None:
        """The first of each kind goes into the list, unless no commit has the code that has failed."""
        line = open_failures.line(replay, symptom, self.commit)
        alike = self.tally.groups.setdefault(simulator.kind_of(symptom), [])
        alike.append(line)
        if len(alike) > 1:
            return

        print(open_failures.HEADING + line, flush=True)
        if not self.commit.endswith("+"):
            open_failures.add(line, self.args.list)

    def note(self, result: Result) -> None:
        count = self.tally.count(result.command)
        count.seeds += result.seeds
        count.failures += len(result.failures)
        count.seconds += result.seconds
        self.running[result.command] -= 1
        self.tally.in_a_row = 0 if result.failures else self.tally.in_a_row + result.command.startswith("ottla")

        for replay, symptom in result.failures:
            self.note_failure(replay, symptom)
        self.tally.save(self.saved_at)

    def run(self) -> None:
        """What runs when the search is interrupted does not count."""
        end = time.monotonic() + 60 * self.args.minutes
        running: set[concurrent.futures.Future[Result]] = set()
        with concurrent.futures.ThreadPoolExecutor(self.args.jobs) as pool:
            while True:
                while len(running) < self.args.jobs and time.monotonic() < end and (future := self.begin_next(pool)):
                    running.add(future)
                if not running:
                    return

                done, running = concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED)
                for future in done:
                    self.note(future.result())
