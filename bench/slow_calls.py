"""Makes a folder slow for one node, through the library bench/slow_calls.c."""

import collections
import ctypes
import mmap
import os
import re
import tempfile
import time
from pathlib import Path

from lib.case import check

ENTRIES = 1 << 16


class Entry(ctypes.Structure):
    _fields_ = [("thread", ctypes.c_char * 16), ("call", ctypes.c_char * 16)]


class State(ctypes.Structure):
    _fields_ = [("delay_ns", ctypes.c_int64), ("stall_end_ns", ctypes.c_int64), ("delayed", ctypes.c_int64), ("entries", Entry * ENTRIES)]


class SlowFolder:
    """It is quick until `set_delay` or `stall`. prefix: the words to put before the node's command. The caller removes `scratch`."""

    def __init__(self, folder: str, build: Path, scratch: str) -> None:
        library = build.resolve() / "bench" / "slow_calls.so"
        check(library.exists(), f"{library} is missing: run `make build`")
        with tempfile.NamedTemporaryFile(prefix="slow-calls-", dir=scratch, delete=False) as file:
            file.write(bytes(ctypes.sizeof(State)))
            file.flush()
            self.state = State.from_buffer(mmap.mmap(file.fileno(), 0))

        self.prefix = ["env", f"LD_PRELOAD={library}", f"SLOW_CALLS_FOLDER={os.path.realpath(folder)}", f"SLOW_CALLS_STATE={file.name}"]
        self.taken = 0

    def set_delay(self, ms: float) -> None:
        self.state.delay_ns = round(ms * 1e6)

    def stall(self, seconds: float) -> None:
        """No call returns for so long, from now on."""
        self.state.stall_end_ns = time.monotonic_ns() + round(seconds * 1e9)

    def take_calls(self) -> collections.Counter[tuple[str, str]]:
        """Counts the calls that have waited since the last time, at most ENTRIES of them, by the kind of thread and the function."""
        first, self.taken = self.taken, self.state.delayed
        entries = (self.state.entries[number % ENTRIES] for number in range(max(first, self.taken - ENTRIES), self.taken))
        return collections.Counter((re.sub(r"[-#\d ]+$", "", entry.thread.decode()), entry.call.decode()) for entry in entries if entry.call)
