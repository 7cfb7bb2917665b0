"""Runs `ottla sim` once, and says what has failed in a way that is the same for equal failures."""

import os
import re
import subprocess
import typing


class Outcome(typing.NamedTuple):
    symptom: str  # "": every promise was kept
    failed_at: float | None  # simulated seconds; None: it has passed, or crashed
    cpu_seconds: float


def kind_of(symptom: str) -> str:
    """The symptom without its numbers, ids and names of clients' topics. The number of a promise, as in H12, stays."""
    text = re.sub(r"\b(records|transactions|table|__\w+)-\d+", "PARTITION", symptom)
    text = re.sub(r"(?=[\w-]*[A-Z])[\w-]{22,}", "ID", text)
    return re.sub(r"(?<![A-Z\d])\d+", "N", text)


def symptom_in(output: str) -> tuple[str, float | None]:
    """Of the output of one seed. A crash is known by its last words."""
    if broken := re.search(r"BROKEN: (.*) after ([\d.]+) s: \d+ records", output):
        return broken[1], float(broken[2])
    lines = [re.sub(r"^seed \d+: BROKEN: ", "", line) for line in output.splitlines()]
    return "; ".join(lines[-3:]), None


def play(program: str, options: list[str]) -> Outcome:
    with subprocess.Popen([program, "sim", *options, "--quiet"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace") as process:  # fmt: skip
        assert process.stdout
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)

    if process.returncode < 0:
        raise InterruptedError(f"ottla sim was ended by signal {-process.returncode}")
    if process.returncode and "BROKEN" not in output:
        raise ValueError(output.strip() or f"ottla sim has failed with status {process.returncode}")
    symptom, failed_at = symptom_in(output) if process.returncode else ("", None)
    return Outcome(symptom, failed_at, usage.ru_utime + usage.ru_stime)
