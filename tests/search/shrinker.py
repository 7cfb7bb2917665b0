"""Looks for a shorter script that fails in the same way.

Most failures need only the last few steps, so it tries those first, and moves them to the start of the run, where they are cheap to play.
Then it leaves out ever smaller parts, as in delta debugging."""

import concurrent.futures
import dataclasses
import math
import os
import sys
import time
from collections.abc import Iterator

from search import simulator

FIRST_STEP_AT = 3  # seconds; by then the cluster has its topics
TRIES_LEAST, TRIES_MOST = 6, 48  # schedules for each shorter script
SAMPLE_FAILURES, SAMPLE_MOST = 5, 200  # to measure how often the result fails
MISSED = 0.01  # the chance that the result's schedules all pass, while the fault is there


@dataclasses.dataclass(frozen=True)
class Script:
    options: tuple[str, ...]  # but for the two below
    seconds: int
    schedules: int
    steps: tuple[tuple[float, str], ...]  # the time, and the rest of the line

    @staticmethod
    def parse(text: str) -> "Script":
        lines = [words for line in text.splitlines() if (words := line.partition("#")[0].split())]
        if not lines or lines[0][0] != "options":
            raise ValueError("a script begins with `options`")
        numbers = dict(word.split("=") for word in lines[0] if word.startswith(("seconds=", "schedules=")))
        others = tuple(word for word in lines[0][1:] if word.partition("=")[0] not in numbers)
        steps = tuple((float(words[0]), " ".join(words[1:])) for words in lines[1:])
        return Script(others, int(numbers.get("seconds", 60)), int(numbers.get("schedules", 1)), steps)

    def text(self) -> str:
        lines = [f"options {' '.join(self.options)} seconds={self.seconds} schedules={self.schedules}"]
        return "\n".join(lines + [f"{at:.3f} {rest}" for at, rest in self.steps]) + "\n"

    def with_steps(self, steps: tuple[tuple[float, str], ...]) -> "Script":
        return dataclasses.replace(self, steps=steps)

    def earlier(self, by: int) -> "Script":
        return dataclasses.replace(self, seconds=max(1, self.seconds - by), steps=tuple((at - by, rest) for at, rest in self.steps))

    def lead_time(self) -> int:
        return max(0, int(self.steps[0][0]) - FIRST_STEP_AT) if self.steps else 0


def shorter_ends(script: Script) -> Iterator[Script]:
    """Its last 0, 1, 2, 4 … steps."""
    count = 0
    while count < len(script.steps):
        end = script.with_steps(script.steps[len(script.steps) - count :])
        yield end.earlier(end.lead_time())
        count = max(1, 2 * count)


def shorter_times(script: Script) -> Iterator[Script]:
    last = math.ceil(script.steps[-1][0]) if script.steps else FIRST_STEP_AT
    for after in (1, 5, 15):
        if last + after < script.seconds:
            yield dataclasses.replace(script, seconds=last + after)


class Shrinker:
    def __init__(self, program: str, folder: str, jobs: int, script: Script, schedule: int, outcome: simulator.Outcome):
        """`script` fails under `schedule` with this outcome."""
        self.program, self.path, self.jobs = program, os.path.join(folder, "tried"), jobs
        self.best, self.schedule, self.outcome = script, schedule, outcome
        self.kind, self.steps_at_first = simulator.kind_of(outcome.symptom), len(script.steps)
        self.tries, self.end = TRIES_LEAST, math.inf

    def failures(self, script: Script, schedules: range) -> Iterator[tuple[int, simulator.Outcome | None]]:
        """Yields each schedule with its outcome, if that is the failure in question."""
        with open(self.path, "w", encoding="utf-8") as file:
            file.write(script.text())

        def play(schedule: int) -> simulator.Outcome:
            return simulator.play(self.program, ["--script", self.path, "--seed", str(schedule)])

        with concurrent.futures.ThreadPoolExecutor(self.jobs) as pool:
            for at in range(0, len(schedules), self.jobs):
                some = schedules[at : at + self.jobs]
                for schedule, outcome in zip(some, list(pool.map(play, some)), strict=True):
                    yield schedule, outcome if simulator.kind_of(outcome.symptom) == self.kind else None

    def take_if_failing(self, script: Script) -> bool:
        if time.monotonic() > self.end:
            return False

        for schedule, outcome in self.failures(script, range(self.tries)):
            if outcome:
                self.best, self.schedule, self.outcome = script, schedule, outcome
                print(f"{len(script.steps)} steps in {script.seconds} s fail under schedule {schedule}", file=sys.stderr, flush=True)
                return True
            if time.monotonic() > self.end:
                break
        return False

    def leave_out_parts(self) -> None:
        size = len(self.best.steps)
        while size > 1:
            size, at = (size + 1) // 2, 0
            while at < len(self.best.steps):
                if not self.take_if_failing(self.best.with_steps(self.best.steps[:at] + self.best.steps[at + size :])):
                    at += size

    def shrink(self, minutes: float) -> None:
        """A failure that needs a rare timing withstands the first rounds, so each has twice the schedules."""
        self.end = time.monotonic() + 60 * minutes
        if self.outcome.failed_at is not None and self.outcome.failed_at < self.best.seconds:
            self.best = dataclasses.replace(self.best, seconds=math.ceil(1.1 * self.outcome.failed_at))  # clocks differ
            self.best = self.best.with_steps(tuple(step for step in self.best.steps if step[0] <= self.best.seconds))

        while self.tries <= TRIES_MOST and time.monotonic() < self.end:
            any(map(self.take_if_failing, shorter_ends(self.best)))
            self.leave_out_parts()
            if self.best.lead_time():
                self.take_if_failing(self.best.earlier(self.best.lead_time()))
            any(map(self.take_if_failing, shorter_times(self.best)))
            if self.schedule < self.tries / 4 and len(self.best.steps) < self.steps_at_first:
                break
            self.tries *= 2

    def result(self, commit: str) -> str:
        """The schedules that it counts are new ones, because the one that was found has been selected for failing."""
        played = failed = 0
        for _, outcome in self.failures(self.best, range(TRIES_MOST, TRIES_MOST + SAMPLE_MOST)):
            played, failed = played + 1, failed + bool(outcome)
            if failed >= SAMPLE_FAILURES:
                break

        lines = [f"# {self.outcome.symptom}", f"# On {commit}, schedule {self.schedule} fails, as do {failed} of {played} others."]
        needed = math.ceil(math.log(MISSED) / math.log(1 - failed / (played + 1))) if failed else 1
        if not failed:
            lines.append("# That is too seldom for a test: after the next change of the code, this script will pass by chance.")
        return "\n".join(lines) + "\n" + dataclasses.replace(self.best, schedules=max(needed, self.schedule + 1)).text()
