"""What a running process has used."""

import os


def processor_time(pid: int) -> float:
    """Seconds, in the process and in the kernel."""
    with open(f"/proc/{pid}/stat", encoding="ascii") as f:
        words = f.read().rsplit(")", 1)[1].split()
    return (int(words[11]) + int(words[12])) / os.sysconf("SC_CLK_TCK")
