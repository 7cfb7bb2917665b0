"""The processes of a run, and the processors that they share."""

import os
import select
import signal
import subprocess
import threading
import typing

from lib import bound, diagnostics
from lib.case import ROOT


class Ended(typing.NamedTuple):
    status: int | None  # None: the time was over
    cpu: float = 0.0  # seconds of processor time that the command and the children that it waited for have used
    stacks_and_logs: str = ""  # if the time was over


def wait_and_measure(process, seconds, output):
    handle = os.pidfd_open(process.pid)
    try:
        has_ended = select.select([handle], [], [], seconds)[0]
    finally:
        os.close(handle)
    if not has_ended:
        return Ended(None, stacks_and_logs=diagnostics.examine_hung_test(process.pid, output.fileno()))

    try:
        _, status, used = os.wait4(process.pid, 0)
    except ChildProcessError:
        return Ended(-signal.SIGKILL)  # the run is interrupted, and end_all has reaped it
    process.returncode = os.waitstatus_to_exitcode(status)
    return Ended(process.returncode, used.ru_utime + used.ru_stime)


class Processes:
    """Every process group that this run has started, so that none outlives it."""

    def __init__(self):
        self.lock, self.running = threading.Lock(), set()

    def run(self, command, seconds, output, env, cwd=ROOT):
        """Runs the command for at most that long, and returns how it has Ended. output: the file that it prints into."""
        process = bound.popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            cwd=cwd,
            env={**os.environ, **env},
            start_new_session=True,
        )
        with self.lock:
            self.running.add(process)
        try:
            return wait_and_measure(process, seconds, output)
        finally:
            self.end(process)
            with self.lock:
                self.running.discard(process)

    @staticmethod
    def end(process):
        """Ends the whole process group, including processes that an ended test has left behind."""
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        process.wait()

    def end_all(self):
        with self.lock:
            for process in list(self.running):
                self.end(process)


class Processors:
    """The processors that this process may use."""

    def __init__(self):
        self.names = {f"cpu{n}" for n in os.sched_getaffinity(0)}
        self.count = len(self.names)
        self.last = self.ticks()

    def ticks(self):
        """How long they have been idle, and how long they have been up."""
        with open("/proc/stat", encoding="ascii") as f:
            rows = [[int(n) for n in row[1:9]] for row in map(str.split, f) if row[0] in self.names]
        return sum(row[3] + row[4] for row in rows), sum(map(sum, rows))

    def idle(self):
        """How many of them were idle, on average, since the last call."""
        (idle_before, up_before), (idle, up) = self.last, self.ticks()
        self.last = idle, up
        return self.count * (idle - idle_before) / max(1, up - up_before)
