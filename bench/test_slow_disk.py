#!/usr/bin/env python3
"""bench/slow-disk runs, and its library delays the calls in one folder and no others. No verdict on the node counts here.

    bench/test_slow_disk.py OTTLA
"""
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "tests"))
sys.dont_write_bytecode = True
from lib.case import check, equal, run  # noqa: E402
from slow_calls import SlowFolder  # noqa: E402

OTTLA = Path(sys.argv[1]).resolve()


def only_its_folder_is_slow() -> None:
    with tempfile.TemporaryDirectory() as made:
        folder = os.path.realpath(made)
        disk = SlowFolder(f"{folder}/slow", OTTLA.parent, folder)
        for name, delay_ms, wanted in ("slow", 0, set()), ("slower", 1, set()), ("slow", 1, {"open", "write"}):
            os.makedirs(f"{folder}/{name}", exist_ok=True)
            disk.set_delay(delay_ms)
            run([*disk.prefix, "dd", "if=/dev/zero", "count=1", f"of={folder}/{name}/file"])
            equal({call.removesuffix("64") for _, call in disk.take_calls()}, wanted, f"the calls that waited {delay_ms} ms in {name}")


def a_case_reaches_a_verdict() -> None:
    command = [HERE / "slow-disk", "--build", OTTLA.parent, "--case", "4-producers-2ms", "--seconds", "0.2"]
    done = subprocess.run(command, env={**os.environ, "OTTLA": str(OTTLA)}, capture_output=True, text=True, timeout=280, check=False)
    check(done.returncode in (0, 1) and "of 1 cases hold" in done.stdout, f"exit status {done.returncode}: {done.stdout}{done.stderr}")


only_its_folder_is_slow()
if not re.search(rb"__[at]san_init", OTTLA.read_bytes()):  # a sanitizer must come before any preloaded library
    a_case_reaches_a_verdict()
