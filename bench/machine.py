"""Says what a benchmark ran on."""

import os
import re
import tempfile
from pathlib import Path

from lib.case import run


def describe_machine(folder: str | None) -> str:
    """folder: where the nodes keep their data; None for the temporary folder."""
    processors = Path("/proc/cpuinfo").read_text()
    model = re.search(r"^model name\s*: (.*)$", processors, re.MULTILINE)
    name = re.sub(r"\((R|TM)\)", "", model[1]) if model else os.uname().machine
    kind = "virtual cores" if re.search(r"\bhypervisor\b", processors) else "cores"

    gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    file_system = run(["findmnt", "--noheadings", "--output", "FSTYPE", "--target", folder or tempfile.gettempdir()]).split()[-1]
    return f"{len(os.sched_getaffinity(0))} {kind} ({name}), {gib:.0f} GiB, Linux {os.uname().release.partition('-')[0]}, {file_system}"
