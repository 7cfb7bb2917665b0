"""Which tests there are: those that Meson knows, and the cases of the programs in the folders of tests/."""

import collections
import concurrent.futures
import glob
import json
import os
import subprocess
import sys

from lib.case import ROOT
from runner import lists

TESTS = os.path.join(ROOT, "tests")
GROUPS = (
    "formats", "server", "web", "sql", "connect", "collect", "copies", "clients", "compat", "cli",
    "manual", "incidents", "dashboards", "deploy", "packages", "nodes", "apps", "kafka", "cluster", "sweeps", "sanitizers", "runner",
    "search", "gate", "soak",
)
PROGRAM_ENV = {"PYTHONPATH": TESTS}
PROGRAMS_PER_WORKER = 20  # fewer are listed in less time than another worker needs to start
SLOWER = float(os.environ.get("SLOWER", 1))  # times the limits of Meson's tests: a sanitizer's programs are slow


class Test:
    """name: group/program/case. command runs it. needs: names of fixtures.
    is_case: the command is `python PROGRAM CASE`, so a fork of a warm process can run it."""

    def __init__(self, name, command, seconds, needs=(), alone=False, env=None, cwd=ROOT, is_case=False):
        self.name, self.command, self.seconds, self.needs = name, command, seconds, needs
        self.alone, self.env, self.cwd, self.is_case = alone, env or {}, cwd, is_case

    def is_among(self, patterns):
        """A pattern is a group, a program or a whole name."""
        return any((self.name + "/").startswith(p.rstrip("/") + "/") for p in patterns)


def meson_tests(build):
    """The tests of Meson, by their first suite."""
    if not os.path.exists(os.path.join(build, "build.ninja")):
        return
    found = subprocess.run(
        ["meson", "introspect", "--tests", build], capture_output=True, text=True, check=True
    )
    for test in json.loads(found.stdout):
        suite = test["suite"][0].split(":")[-1] if test["suite"] else "other"
        yield Test(
            f"{suite}/{test['name']}",
            test["cmd"],
            (test["timeout"] or 600) * SLOWER,
            env=test["env"],
            cwd=test["workdir"] or build,
            alone=not test["is_parallel"],
        )


def programs(group):
    """{name: path} of the programs with cases in a folder."""
    folder = os.path.join(TESTS, group)
    paths = sorted(glob.glob(f"{folder}/*/cases.py") + glob.glob(f"{folder}/*_cases.py"))
    return {os.path.relpath(p, TESTS).removesuffix("/cases.py").removesuffix("_cases.py"): p for p in paths}


def read_listings(paths):
    """{path: what the program prints for --list, or None if it fails}"""
    listed = subprocess.run([sys.executable, "-m", "runner.listing", *paths], capture_output=True, text=True, check=False,
                            env=os.environ | PROGRAM_ENV, cwd=TESTS)
    if listed.returncode:
        sys.exit(f"cannot list the tests:\n{listed.stderr}")
    return dict(zip(paths, map(json.loads, listed.stdout.splitlines()), strict=True))


def cases_of(wanted):
    """The tests of some programs, which are given as {name: path}."""
    paths = list(wanted.values())
    workers = min(len(os.sched_getaffinity(0)), 1 + len(paths) // PROGRAMS_PER_WORKER)
    with concurrent.futures.ThreadPoolExecutor(workers) as pool:
        listings = collections.ChainMap(*pool.map(read_listings, [paths[n::workers] for n in range(workers) if paths]))

    for program, path in wanted.items():
        if listings[path] is None:
            yield Test(program, [sys.executable, path, "--list"], 60, env=PROGRAM_ENV)  # fails, and shows why
            continue
        for c in map(json.loads, listings[path].splitlines()):
            command = [sys.executable, path, c["name"]]
            yield Test(f"{program}/{c['name']}", command, c["seconds"], c["needs"], c["alone"], PROGRAM_ENV, is_case=True)


def with_postgres_18(tests):
    """The tests of tests/lists/postgres18 once more, as a group of their own."""
    names = lists.read_names("postgres18")
    return [Test(f"postgres18/{t.name}", t.command, t.seconds, t.needs, t.alone, t.env | {"POSTGRES": "18"}, t.cwd, t.is_case)
            for t in tests if t.is_among(names)]


def find_tests(build, patterns):
    """The tests that match a pattern; all, if there is none. Exits if a pattern matches no test."""
    prefixes = [p.removeprefix("postgres18/") for p in patterns] + (lists.read_names("postgres18") if "postgres18" in patterns else [])
    wanted = {name: path for group in GROUPS for name, path in programs(group).items()
              if not patterns or any(f"{name}/".startswith(f"{p}/") or p.startswith(f"{name}/") for p in prefixes)}
    found = [*meson_tests(build), *cases_of(wanted)]
    found += with_postgres_18(found)

    for pattern in patterns:
        if not any(test.is_among([pattern]) for test in found):
            unlisted = [test.name for test in found if pattern.startswith(f"{test.name}/")]
            sys.exit(f"there is no test {pattern}: see `tests/run {unlisted[0] if unlisted else '--all --list'}`")
    return [test for test in found if not patterns or test.is_among(patterns)]
