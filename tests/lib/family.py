"""The processes that a node or a web process has started, and the metrics that tell of them."""

import contextlib
import glob
import os
import pathlib
import re
import signal
import urllib.request
from collections.abc import Iterator

from lib.case import processor_seconds, running


def children(pid: int) -> list[int]:
    found = []
    for thread in map(pathlib.Path, glob.glob(f"/proc/{pid}/task/*")):  # Path.glob raises if the process ends meanwhile
        with contextlib.suppress(OSError):  # the thread has ended
            found += map(int, (thread / "children").read_text(encoding="ascii").split())
    return [child for child in found if running(child)]


def family(pid: int) -> list[int]:
    """The process and all its descendants."""
    return [pid, *(member for child in children(pid) for member in family(child))]


@contextlib.contextmanager
def frozen_family(pid: int) -> Iterator[None]:
    """The process and its descendants stand still meanwhile, as on a host that is frozen."""
    members = family(pid)

    def signal_all(number: int) -> None:
        for member in members:
            with contextlib.suppress(ProcessLookupError):
                os.kill(member, number)

    signal_all(signal.SIGSTOP)
    try:
        yield
    finally:
        signal_all(signal.SIGCONT)


def memory(pid: int, name: str = "RssAnon") -> int:
    """In bytes, by a line of /proc/PID/status; 0 if it has ended."""
    with contextlib.suppress(OSError):
        found = re.search(rf"^{name}:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text(encoding="utf-8"), re.MULTILINE)
        return int(found[1]) << 10 if found else 0
    return 0


def family_seconds(pid: int) -> float:
    """Processor time of the process and its descendants, also of those that have ended."""
    seconds = 0.0
    for member in family(pid):
        with contextlib.suppress(OSError):
            fields = pathlib.Path(f"/proc/{member}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()
            seconds += processor_seconds(member) + (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
    return seconds


def web_metrics(address: str) -> dict[str, float]:
    """The samples that begin with ottla_web_, by the rest of their names and the values of their labels: "errors_total rest client"."""
    with urllib.request.urlopen(f"{address}/metrics", timeout=60) as answer:
        samples = re.findall(r"^ottla_web_(\w+)(\S*) (\S+)$", answer.read().decode(), re.MULTILINE)
    return {" ".join([name, *re.findall(r'"(.*?)"', labels)]): float(value) for name, labels, value in samples}
