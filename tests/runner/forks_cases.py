"""A case runs in a fork of a warm process, and must not be able to tell."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile

from lib.case import case, case_folder, check, equal, main, run, running, wait_for
from runner.catalog import PROGRAM_ENV, Test
from runner.processes import Processes

PROGRAM = """
import json, os, pathlib, random, signal, subprocess, sys, threading, time
from lib import postgres

def describes_itself():
    status = pathlib.Path("/proc/self/status").read_text().splitlines()
    print(json.dumps({
        "name": [__name__, __file__, sys.argv, os.path.dirname(__file__) in sys.path, sys.executable],
        "folder": os.getcwd(),
        "leads": [os.getsid(0) == os.getpid(), os.getpgid(0) == os.getpid()],
        "descriptors": sorted(os.listdir("/proc/self/fd")),
        "input": sys.stdin.read(),
        "status": [line for line in status if line.startswith(("Threads", "Umask", "SigBlk", "SigIgn"))],
        "handlers": [str(signal.getsignal(number)) for number in (signal.SIGINT, signal.SIGTERM, signal.SIGCHLD)],
        "variables": [os.environ.get("FIXTURE"), postgres.VERSION],
    }), file=sys.stderr)

def draws():
    print(random.random())

def exits():
    sys.exit(77)

def raises():
    raise KeyError("key")

def is_killed():
    os.kill(os.getpid(), signal.SIGTERM)

def has_a_busy_child():
    subprocess.run([sys.executable, "-Sc", "import time\\nwhile time.process_time() < 0.2: pass"])

def leaves_a_child():
    print(subprocess.Popen(["sleep", "600"]).pid)

def hangs():
    print(os.getpid(), flush=True)
    threading.Event().wait()

globals()[sys.argv[1]]()
"""

RUNNER = """
import sys
from runner.catalog import PROGRAM_ENV, Test
from runner.processes import Processes

Processes().run_in_fork(Test("", [sys.executable, sys.argv[1], "hangs"], 600, env=PROGRAM_ENV), 600, sys.stdout, {})
"""


def program():
    path = pathlib.Path(case_folder(), "sample.py")
    path.write_text(PROGRAM, encoding="utf-8")
    return str(path)


@contextlib.contextmanager
def forks():
    """Gives a function that runs a function of PROGRAM, and returns how it has Ended and what it has printed."""
    processes, path = Processes(), program()

    def play(name, env=None, variables=None, is_fork=True):
        test = Test(name, [sys.executable, path, name], 60, env=PROGRAM_ENV | (env or {}))
        with tempfile.TemporaryFile("w+", encoding="utf-8") as output:
            if is_fork:
                ended = processes.run_in_fork(test, test.seconds, output, variables or {})
            else:
                ended = processes.run(test.command, test.seconds, output, test.env | (variables or {}))
            output.seek(0)
            return ended, output.read()

    try:
        yield play
    finally:
        processes.end_all()


@case(needs=())
def a_fork_is_like_a_new_process():
    with forks() as play:
        for env, variables in (({}, {"FIXTURE": "one"}), ({}, {}), ({"POSTGRES": "18"}, {})):
            fork, new = (json.loads(play("describes_itself", env, variables, is_fork)[1]) for is_fork in (True, False))
            for key in new:
                equal(fork[key], new[key], key)
        check(play("draws")[1] != play("draws")[1], "two forks draw the same random number")


@case(needs=())
def the_runner_learns_how_a_fork_has_ended():
    with forks() as play:
        equal([play(name)[0].status for name in ("draws", "exits", "raises", "is_killed")], [0, 77, 1, -signal.SIGTERM], "the statuses")
        check(play("has_a_busy_child")[0].cpu >= 0.2, "the child's processor time is not counted")

        child = int(play("leaves_a_child")[1])
        wait_for(lambda: not running(child), "the end of what the case has left behind")


@case(needs=())
def a_fork_runs_in_the_python_of_its_fixture():
    folder = os.path.join(case_folder(), "venv")
    run([sys.executable, "-m", "venv", "--without-pip", folder])
    with forks() as play:
        described = json.loads(play("describes_itself", variables={"TEST_PYTHON": f"{folder}/bin/python"})[1])
    equal(described["name"][-1], f"{folder}/bin/python", "the interpreter")


@case(needs=())
def a_fork_ends_when_the_runner_is_killed():
    with subprocess.Popen([sys.executable, "-c", RUNNER, program()], stdout=subprocess.PIPE, env=os.environ | PROGRAM_ENV) as runner:
        try:
            fork = int(runner.stdout.readline())
        finally:
            runner.kill()
    wait_for(lambda: not running(fork), "the end of the fork")


main()
