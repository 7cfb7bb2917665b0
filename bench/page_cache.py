"""Puts the page cache into the state that it has on a broker that has run for days."""

import os
from pathlib import Path


def fill_page_cache(folder: str) -> None:
    """Reads the holes of a file in this folder, so that each new page must displace another. The file takes no disk space."""
    memory = dict(line.split()[:2] for line in Path("/proc/meminfo").read_text().splitlines())
    with open(Path(folder, "holes"), "ab+") as file, open(os.devnull, "wb") as nowhere:
        at = file.tell()
        end = at + int(memory["MemFree:"]) * 1024
        file.truncate(end)
        while at < end:
            at += os.sendfile(nowhere.fileno(), file.fileno(), at, end - at)
