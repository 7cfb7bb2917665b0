"""What all sweeps share: seeds, the time budget, several cases at once, the report, and the command that replays a case.

A sweep is a module sweeps/NAME/sweep.py with two functions:

    prepare(folder)             a context manager that runs once. Its value is given to every case, so pickle must take it.
    run_case(prepared, trial)   runs in a worker process, one case after another. It reports through the Trial.

Two cases run for each processor, which suits cases that wait for half of their time. The module may set another number as JOBS."""

import collections
import concurrent.futures
import ctypes
import glob
import importlib
import itertools
import multiprocessing
import os
import shlex
import shutil
import signal
import tempfile
import time
import traceback
import typing

from lib import open_failures
from sweeps.dice import Dice, Impossible

NAMES = sorted(os.path.dirname(path) for path in glob.glob("*/sweep.py", root_dir=os.path.dirname(os.path.abspath(__file__))))
PR_SET_PDEATHSIG = 1
MOST_SHOWN = 6  # findings of one case that have the same symptom


class Finding(typing.NamedTuple):
    """symptom: a few words that are the same for all findings of its kind; the report counts them."""

    symptom: str
    subject: str
    detail: str


class Trial:
    """One case: its choices, an empty folder, and what came of it."""

    def __init__(self, dice, folder):
        self.dice, self.folder, self.began = dice, folder, time.monotonic()
        self.steps, self.findings = [], []
        self.apart = set()  # outcomes that are no failures, but are counted
        self.is_possible = True

    def step(self, text):
        self.steps.append(f"{time.monotonic() - self.began:5.1f} s  {text}")

    def find(self, symptom, subject, detail):
        self.findings.append(Finding(symptom, subject, detail))


def end_with_parent():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def roomy_memory():
    """Cases cost a third less on a file system in memory. None: there is none with enough room."""
    return "/dev/shm" if os.path.isdir("/dev/shm") and shutil.disk_usage("/dev/shm").free > 4 << 30 else None


def run_trial(name, prepared, dice, folder, keep):
    """In a worker. The folder of a case that fails is moved into `keep`."""
    os.mkdir(folder)
    trial = Trial(dice, folder)
    try:
        importlib.import_module(f"sweeps.{name}.sweep").run_case(prepared, trial)
    except Impossible:
        trial.is_possible = False
    except Exception:  # pylint: disable=broad-except
        trial.find("the sweep itself fails", name, traceback.format_exc())

    if keep and trial.findings:
        target = os.path.join(keep, str(dice.seed))
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(folder, target)
    shutil.rmtree(folder)
    return trial


class Report:
    """Prints each case that fails when it ends, and the counts at the end."""

    def __init__(self, name, fixed, verbose):
        self.name, self.fixed, self.verbose = name, fixed, verbose
        self.passed, self.failed, self.impossible = 0, 0, 0
        self.symptoms, self.apart = collections.defaultdict(list), collections.Counter()

    def replay_command(self, seed):
        settings = [word for name, value in self.fixed.items() for word in ("--set", f"{name}={value}")]
        return shlex.join(["tests/sweeps/run", self.name, "--seed", str(seed), "--cases", "1", *settings])

    def add(self, trial):
        if not trial.is_possible:
            self.impossible += 1
            return

        self.apart.update(trial.apart)
        for symptom in {finding.symptom for finding in trial.findings}:
            self.symptoms[symptom].append(trial.dice.seed)
        if trial.findings:
            self.failed += 1
        else:
            self.passed += 1
        if trial.findings or self.verbose:
            self.show(trial)

    def show(self, trial):
        choices = " ".join(f"{name}={value}" for name, value in trial.dice.made.items())
        lines = [f"{'FAIL' if trial.findings else 'ok'} seed {trial.dice.seed}: {choices}", *trial.steps]
        for symptom in dict.fromkeys(finding.symptom for finding in trial.findings):
            alike = [finding for finding in trial.findings if finding.symptom == symptom]
            lines += [f"! {symptom}: {finding.subject}: {finding.detail}" for finding in alike[:MOST_SHOWN]]
            if len(alike) > MOST_SHOWN:
                lines.append(f"! and {len(alike) - MOST_SHOWN} more")
        print(*lines, f"replay: {self.replay_command(trial.dice.seed)}", sep="\n    ", flush=True)
        if trial.findings:
            symptom = f"{self.name}: {trial.findings[0].symptom}"
            print(open_failures.HEADING + open_failures.line(self.replay_command(trial.dice.seed), symptom), flush=True)

    def finish(self, first_seed):
        """Returns whether the sweep has passed. One that has judged no case has not."""
        for symptom, seeds in sorted(self.symptoms.items(), key=lambda item: -len(item[1])):
            print(f"{len(seeds):5}  {symptom} (seeds {' '.join(map(str, seeds[:5]))})")
        for outcome, count in self.apart.most_common():
            print(f"{count:5}  counted apart: {outcome}")
        if self.impossible:
            print(f"{self.impossible:5}  seeds cannot be played, or do not offer the choices of --set")
        print(f"{self.name}: {self.passed} cases passed, {self.failed} failed; seeds from {first_seed}", flush=True)
        return self.passed > 0 and not self.failed


def sweep(name, seed, minutes, cases=None, jobs=None, fixed=None, keep=None, verbose=False, parent=None):
    """Runs the seeds from `seed` on. It begins no case after `minutes`, and at most `cases`. Returns whether all have passed.
    parent: the folder in which the cases have their files."""
    module = importlib.import_module(f"sweeps.{name}.sweep")
    fixed, jobs = fixed or {}, jobs or getattr(module, "JOBS", 2 * os.cpu_count())
    seeds = itertools.islice(itertools.count(seed), cases)
    report = Report(name, fixed, verbose)
    print(f"{name}: seeds from {seed}", flush=True)

    with (
        tempfile.TemporaryDirectory(prefix="sweep-ottla-", dir=parent or roomy_memory()) as folder,
        module.prepare(folder) as prepared,
        concurrent.futures.ProcessPoolExecutor(jobs, multiprocessing.get_context("spawn"), end_with_parent) as pool,
    ):
        end, running = time.monotonic() + minutes * 60, set()
        while True:
            free = jobs - len(running) if time.monotonic() < end else 0
            for one in itertools.islice(seeds, free):
                running.add(pool.submit(run_trial, name, prepared, Dice(one, fixed), os.path.join(folder, str(one)), keep))
            if not running:
                return report.finish(seed)

            done, running = concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED)
            for future in done:
                report.add(future.result())
