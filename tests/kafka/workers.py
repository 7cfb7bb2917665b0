"""JVMs that run the tests. Each has a network with nothing but loopback, since Kafka's tests use fixed ports and made-up hosts."""

import collections
import os
import shutil
import subprocess
import tempfile
import threading

from cluster import net
from lib import bound

METHODS_PER_JOB = 12  # large classes are shared among the workers
JOB_SECONDS = 3600  # JUnit ends a case after ten minutes, so only a JVM that hangs needs this
PREPARE = 'ip link set lo up && mount -t tmpfs none /dev/shm && mount -t tmpfs none "$0" && cd "$0" && "$@"; exit'

Job = collections.namedtuple("Job", "release test_class methods")
Result = collections.namedtuple("Result", "verdict seconds name remarks message")


def split_into_jobs(release, names):
    by_class = collections.defaultdict(list)
    for name in names:
        test_class, method = name.split("#")
        by_class[test_class].append(method)
    return [
        Job(release, test_class, methods[first : first + METHODS_PER_JOB])
        for test_class, methods in by_class.items()
        for first in range(0, len(methods), METHODS_PER_JOB)
    ]


class Jvm:
    """adapter/Runner.java. Its processes and its temporary files end with it."""

    def __init__(self, release, server, folder, log):
        self.release, self.temporary = release, tempfile.mkdtemp(prefix="ottla-suite-")
        isolated = [*net.unshare(), "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-c", PREPARE, self.temporary]
        self.process = bound.popen(
            [*isolated, *release.runner(server, self.temporary, f"{folder}/cases")],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True, errors="replace",
            env={**os.environ, "AWS_EC2_METADATA_DISABLED": "true"},
        )
        self.is_usable = True

    def run(self, job):
        """The job's results. Each of its methods has at least one, also if the JVM ends or the class cannot begin."""
        watchdog = threading.Timer(JOB_SECONDS, self.process.kill)
        watchdog.daemon = True
        watchdog.start()
        print(job.test_class, *job.methods, file=self.process.stdin, flush=True)

        results = []
        while (line := self.process.stdout.readline()) not in ("next\n", "spent\n", ""):
            fields = line.rstrip("\n").split("\t")
            if len(fields) == len(Result._fields):  # the JVM itself may print here too
                results.append(Result(*fields))
        watchdog.cancel()
        self.is_usable = line == "next\n"

        # A result of the whole class stands for the methods that did not run because of it.
        seen = {result.name.partition(":")[0] for result in results}
        missing = [name for method in job.methods if (name := f"{job.test_class}#{method}") not in seen]
        of_class = next((result for result in results if result.name == job.test_class), None)
        if of_class and missing:
            results.remove(of_class)
        cause = of_class or Result("FAILED", "0", "", "", "it has no result: see the JVM's log")
        if not line and not missing:
            missing = [job.test_class]
        return results + [cause._replace(name=name) for name in missing]

    def end(self):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.temporary, ignore_errors=True)


def work(jobs, server, folder, number, report):
    """Takes jobs from the deque `jobs` until it is empty, and calls report(results) after each."""
    jvm = None
    with open(f"{folder}/jvm{number}.log", "a", encoding="utf-8") as log:
        while True:
            try:
                job = jobs.popleft()
            except IndexError:
                break
            if jvm and not (jvm.is_usable and jvm.release is job.release):
                jvm.end()
                jvm = None
            jvm = jvm or Jvm(job.release, server, folder, log)
            report(jvm.run(job))
    if jvm:
        jvm.end()
