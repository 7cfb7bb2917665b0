"""Runs tests side by side, and reports their results."""

import collections
import resource
import shutil
import subprocess
import sys
import tempfile
import threading
import time

from lib import open_failures
from lib.case import FAILURE_HEADING, SKIPPED
from runner import lists, tiers, times
from runner.catalog import Test
from runner.fixtures import TAIL, Fixtures, SanitizerReports, Unavailable
from runner.processes import Processes, Processors

LONGEST = 12  # programs whose times are shown at the end
FAILURE_LINES = 400  # shown of a test's own report, which has logs and stacks
PAUSE = 0.1  # seconds over which the processors' load is judged
GRACE = 150  # seconds after the end of a share, at which the tests that still run are cut off
SHOW_LAST_LINE = ("nodes/commit", "sweeps/commit")  # it names their seeds


def failure_first(lines):
    """What is shown of a failed test's output: its own report of the failure, and then the last lines before that."""
    before, _, failure = "".join(lines).partition(FAILURE_HEADING)
    tail = "".join(before.splitlines(keepends=True)[-TAIL:])
    report = "".join(failure.splitlines(keepends=True)[:FAILURE_LINES])
    return f"{report}--- output before the failure\n{tail}" if report and tail else report + tail


def untracked_files(folder):
    """The files that git neither tracks nor ignores. There are none outside a git checkout."""
    if not folder or not shutil.which("git"):
        return set()
    command = ["git", "-C", folder, "ls-files", "--others", "--exclude-standard"]
    return set(subprocess.run(command, capture_output=True, text=True, errors="replace", check=False).stdout.splitlines())


class Run:
    """Runs the tests in their order: those that must run alone come last.

    progress: records each result, or is None. With args.share, a test that does not end in time is left out. Otherwise a test
    that has not ended within args.minutes fails. checkout: the folder in which the tests must leave no file, or None."""

    def __init__(self, tests, args, progress, checkout=None):
        self.tests, self.args, self.progress, self.processes = tests, args, progress, Processes()
        self.checkout = checkout
        self.fixtures, self.reports = Fixtures(args, self.processes), SanitizerReports()
        self.print_lock = threading.Lock()
        self.passed, self.failed, self.skipped, self.left_out = 0, [], {}, []
        self.replays = {}  # by failed test: the lines for tests/open-failures that it has printed itself
        self.begin, self.times = time.monotonic(), {}
        self.end = self.begin + (args.minutes * 60 if args.share is None else args.share * 60 + GRACE)
        self.seconds_alone = sum(tiers.expected_seconds(test) for test in tests if test.alone)
        self.is_interrupted = False

    def record(self, result, test, seconds, text=""):
        if result == "skip" and self.args.strict_skips and not lists.is_allowed_skip(test, text):
            result, text = "FAIL", f"skipped, which tests/lists/allowed-skips does not allow: {text}"

        with self.print_lock:
            if self.is_interrupted:
                return  # the test was killed, and has no result
            if result == "ok":
                self.passed += 1
            elif result == "FAIL":
                self.failed.append(test.name)
                self.replays[test.name] = open_failures.printed_in(text)
            else:
                self.skipped.setdefault(text, []).append(test.name)
            if self.progress:
                self.progress.append(result, [test.name])

            print(f"{result:4}  {test.name} ({seconds:.1f} s)" + (f": {text}" if text and result != "FAIL" else ""))
            if result == "FAIL":
                print("      " + text.rstrip().replace("\n", "\n      "))
            sys.stdout.flush()

    def admit(self, test):
        """Returns whether there is time to start the test. If not, it counts as left out or as failed."""
        now = time.monotonic()
        needed = tiers.expected_seconds(test) + (0 if test.alone else self.seconds_alone)
        if self.args.share is not None and now + needed > self.end - GRACE:
            self.left_out.append(test.name)
            return False
        if now > self.end:
            self.record("FAIL", test, 0, f"not run: the {self.args.minutes:g} minutes of the whole run are over")
            return False
        return True

    def run_test(self, test):
        start = time.monotonic()
        try:
            variables = {}
            for name in test.needs:
                variables.update(self.fixtures.get(name))
        except Unavailable as e:
            self.record("skip", test, 0, str(e))
            return
        except Exception as e:  # pylint: disable=broad-except
            self.record("FAIL", test, time.monotonic() - start, f"what it needs could not be made: {e}")
            return

        start, marks = time.monotonic(), self.fixtures.marks()
        limit = min(test.seconds, max(1, self.end - start))
        with tempfile.TemporaryFile("w+", encoding="utf-8", errors="replace") as output:
            if test.is_case:
                ended = self.processes.run_in_fork(test, limit, output, variables)
            else:
                ended = self.processes.run(test.command, limit, output, test.env | variables, test.cwd)
            seconds = time.monotonic() - start
            output.seek(0)
            lines = output.readlines()

        died = self.fixtures.died(test.needs)
        if ended.status == 0 and not died:
            self.times[test.name] = times.Time(seconds, ended.cpu)
            self.record("ok", test, seconds, lines[-1].strip() if lines and test.is_among(SHOW_LAST_LINE) else "")
        elif ended.status == SKIPPED and not died:
            self.record("skip", test, seconds, (lines or ["no reason given"])[-1].strip())
        elif ended.status is None and not died and self.args.share is not None and limit < test.seconds:
            self.left_out.append(test.name)
            print(f"cut   {test.name} ({seconds:.1f} s): the time for the share is over", flush=True)
        else:
            why = died or (f"no end after {limit:.0f} s" if ended.status is None else f"status {ended.status}")
            parts = [why, failure_first(lines), ended.stacks_and_logs, *self.fixtures.logs(test.needs, marks)]
            self.record("FAIL", test, seconds, "\n".join(filter(None, parts)))

    def has_room(self, tests):
        """May these run together? Up to args.waiting tests that mostly wait do not count against args.jobs."""
        uncounted = min(sum(map(tiers.mostly_waits, tests)), self.args.waiting)
        return len(tests) - uncounted <= self.args.jobs

    def side_by_side(self, tests):
        """One test runs for each processor. Many tests mostly wait, so more are added while processors are idle."""
        processors, queue = Processors(), collections.deque(tests)
        running, ended = set(), threading.Condition()

        def run_on_thread(test):
            try:
                self.run_test(test)
            except Exception as e:  # or the test would vanish from the count
                self.record("FAIL", test, 0, f"the runner has failed: {e!r}")
                if not self.is_interrupted:  # an interruption also kills the warm processes
                    raise
            finally:
                with ended:
                    running.remove(test)
                    ended.notify()

        with ended:
            judged = time.monotonic()
            while queue or running:
                wanted = processors.count
                if time.monotonic() - judged >= PAUSE:
                    judged = time.monotonic()
                    wanted = max(wanted, len(running) + (processors.idle() > 0.4))

                while queue and len(running) < wanted and self.has_room([*running, queue[0]]):
                    if self.admit(test := queue.popleft()):
                        running.add(test)
                        threading.Thread(target=run_on_thread, args=(test,), daemon=True).start()
                ended.wait(PAUSE)

    def stop_brokers(self):
        """Stopping the broker that all tests have used is a test, too."""
        for name, broker in self.fixtures.brokers.items():
            if broker.alive():
                start = time.monotonic()
                clean = broker.stop()
                if name == "broker":
                    why = "" if clean else f"status {broker.process.returncode}\n{broker.log_tail()}"
                    self.record("ok" if clean else "FAIL", Test("clients/broker-stop", [], 30), time.monotonic() - start, why)
                    if self.progress and not clean:  # any of the broker's tests may be the cause
                        self.progress.forget(test for test in self.tests if name in test.needs)
            if not self.args.keep:
                broker.close()

    def check_checkout(self, untracked_before):
        """Tests keep their files in temporary folders, or in the build folder."""
        if left := sorted(untracked_files(self.checkout) - untracked_before):
            why = "these files have appeared in the checkout during the run, and git does not ignore them:"
            self.record("FAIL", Test("runner/files-left", [], 0), 0, "\n".join([why, *left[:TAIL]]))

    def run_all(self):
        untracked = untracked_files(self.checkout)
        try:
            self.side_by_side(test for test in self.tests if not test.alone)
            for test in self.tests:
                if test.alone and self.admit(test):
                    self.run_test(test)
            self.stop_brokers()
            self.check_checkout(untracked)
            if self.reports.used:
                texts = self.reports.texts()
                self.record("FAIL" if texts else "ok", Test("sanitizers/reports", [], 0), 0, "\n".join(texts))
                if self.progress and texts:
                    self.progress.forget(self.tests)
        except KeyboardInterrupt:
            self.is_interrupted = True
        finally:
            self.processes.end_all()
            for broker in self.fixtures.brokers.values():
                broker.kill()

    def print_summary(self):
        programs = collections.Counter()
        for name, took in self.times.items():
            programs["/".join(name.split("/")[:2])] += took.cpu
        longest = ", ".join(f"{name} {seconds:.0f} s" for name, seconds in programs.most_common(LONGEST))
        used = resource.getrusage(resource.RUSAGE_CHILDREN)
        print(f"{(time.monotonic() - self.begin) / 60:.1f} minutes, {(used.ru_utime + used.ru_stime) / 60:.1f} of a processor; most: {longest}")

        for name in self.failed:
            print(f"failed: {name}")
        commit = open_failures.commit() if self.failed else None
        for name in self.failed:
            for line in self.replays[name] or [open_failures.line(f"tests/run {name}", "keep this line if it has failed by chance", commit)]:
                print(open_failures.HEADING + line)
        for reason, names in self.skipped.items():
            print(f"skipped {len(names)}: {reason} ({', '.join(names)})")
        print(f"{sum(len(n) for n in self.skipped.values())} skipped")
        print(f"{self.passed} passed, {len(self.failed)} failed")
