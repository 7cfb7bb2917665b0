"""What the tests of packages have in common: the release that they install, a network of their own, and the main job."""
import contextlib
import fcntl
import glob
import json
import os
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator

from lib import pgwire
from lib.case import ROOT, SKIPPED, check, equal, run, wait_for

PACKAGING = os.path.join(ROOT, "packaging")
COMPILE_SECONDS = 3600  # for the whole program, on a slow core that other tests share
INSIDE = "OTTLA_PACKAGES_NETWORK"
# Over the records of job(). It needs the parser, the engine, the system's time zones and its locale C.UTF-8.
QUERY = """SELECT count(*), upper('é'), timestamptz '2026-07-01 12:00Z' AT TIME ZONE 'Europe/Oslo'
           FROM orders WHERE _value LIKE 't%'"""
ANSWER = ["2", "É", "2026-07-01 14:00:00"]


def older(path: str, *sources: str) -> bool:
    return not os.path.exists(path) or any(os.path.getmtime(s) > os.path.getmtime(path) for s in sources)


@contextlib.contextmanager
def alone(what: str) -> Iterator[None]:
    """Other cases wait that would make the same file."""
    with open(os.path.join(os.environ["BUILD"], f"{what}.lock"), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def release(machine: str = os.uname().machine) -> str:
    """The program of `make release`, made again if the build or what makes it is newer. It needs no profile, which takes minutes
    here, and has a case of its own."""
    program = os.path.join(os.environ["BUILD"], "release", f"ottla-{machine}")
    tool = os.path.join(ROOT, "tools", "release")
    with alone(f"release-{machine}"):
        if older(program, os.environ["OTTLA"], tool, os.path.join(ROOT, "tools", "sql-libraries"),
                 *glob.glob(os.path.join(ROOT, "tools", "releasing", "*.*"))):
            gently = ["nice"] if machine != os.uname().machine else []  # it compiles everything, beside other tests
            run([*gently, tool, "--build", os.environ["BUILD"], "--machine", machine, "--without-profile"], seconds=COMPILE_SECONDS)
    return program


def job(port: int) -> None:
    """Create, produce, consume, group: from outside."""

    def ottla(*args: str, stdin: bytes | None = None) -> str:
        return run([os.environ["OTTLA"], *args], stdin=stdin, env={"OTTLA_BOOTSTRAP": f"localhost:{port}"})

    ottla("topic", "create", "orders", "-p", "2")
    ottla("produce", "orders", stdin=b"one\ntwo\nthree\n")
    equal(sorted(ottla("consume", "orders", "-g", "readers", "-e").split()), ["one", "three", "two"], "records")
    equal(json.loads(ottla("group", "describe", "readers", "--json"))[0]["group"], "readers", "group")


def sql_job(port: int) -> None:
    """After job(), at a SQL listener."""

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait_for(listens, "the SQL listener")
    with pgwire.Connection(port) as connection:
        equal(connection.greeting.error, {}, "the error of the greeting")
        equal(connection.rows(QUERY), [ANSWER], "the answer")


def sql_command(ottla: list[str], bootstrap: str) -> None:
    """The same by `ottla sql`. ottla: the words that run the program."""
    equal(run([*ottla, "sql", "-b", bootstrap, "--format", "csv", QUERY]).splitlines()[1:], [",".join(ANSWER)], "the answer of `ottla sql`")


def check_licences(folder: str) -> None:
    """Of the libraries of SQL in this folder."""
    for name, holder in (("libduckdb", "DuckDB Foundation"), ("libpg_query", "PostgreSQL Global Development Group")):
        with open(os.path.join(folder, f"{name}.license"), encoding="utf-8") as f:
            check(holder in f.read(), f"the licence of {name} does not name {holder}")


def why_no_network(*more: list[str]) -> str | None:
    """Why these commands, or a network of one's own, do not work here; None: they do."""
    for words in (["unshare", "--net", "ip", "link"], *more):
        try:
            got = subprocess.run(words, capture_output=True, text=True, check=False)
        except FileNotFoundError:
            return f"{words[0]} is not installed"
        if got.returncode:
            return f"{' '.join(words)}: {got.stderr.strip()}"
    return None


def own_network(why_not: Callable[[], str | None]) -> None:
    """Begins the program again in a network without other hosts, whose ports are all free; or skips the case."""
    if not os.environ.get(INSIDE):
        reason = why_not()
        if reason:
            print(reason)
            sys.exit(SKIPPED)
        release()  # the first one fetches DuckDB's notices
        os.environ[INSIDE] = "1"
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv])
    run(["ip", "link", "set", "lo", "up"])
