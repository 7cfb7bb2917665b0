"""What a running process has used."""

import contextlib
import os


def read_name_and_time(folder: str) -> tuple[str, float]:
    with open(f"{folder}/stat", encoding="ascii", errors="replace") as f:
        head, tail = f.read().rsplit(")", 1)
    words = tail.split()
    return head.split("(", 1)[1], (int(words[11]) + int(words[12])) / os.sysconf("SC_CLK_TCK")


def processor_time(pid: int) -> float:
    """Seconds, in the process and in the kernel."""
    return read_name_and_time(f"/proc/{pid}")[1]


def thread_times(pid: int) -> dict[int, tuple[str, float]]:
    """The name and the processor time of each thread, by its id."""
    threads = {}
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has just ended
            threads[int(thread)] = read_name_and_time(f"/proc/{pid}/task/{thread}")
    return threads


def thread_run_times(pid: int) -> dict[tuple[int, str], float]:
    """Seconds by thread id and name. These are exact, whereas thread_times counts ticks of the clock."""
    threads = {}
    for thread, (name, _) in thread_times(pid).items():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{pid}/task/{thread}/schedstat", encoding="ascii") as f:
            threads[thread, name] = int(f.read().split()[0]) / 1e9
    return threads
