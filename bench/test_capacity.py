#!/usr/bin/env python3
"""The clients of bench/capacity deliver each record through its disturbances, and notice a record that is not theirs.

    bench/test_capacity.py TRAFFIC LOAD OTTLA
"""
import argparse
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests"))
sys.dont_write_bytecode = True
os.environ["OTTLA"] = os.path.abspath(sys.argv[3])
from capacity_load import running_load  # noqa: E402
from lib.case import check, equal  # noqa: E402
from three_nodes import TOPIC  # noqa: E402

OPTIONS = argparse.Namespace(build=Path(sys.argv[1]).resolve().parent.parent, dir=None, disk_gib=1, backlog_gib=0.01, linger_ms=5,
                             batch_bytes=16384, keys=True, override=[], before=None, heap="1g", producers=4, members=2, memory_mib=None,
                             delay_ms=1)  # fmt: skip

with running_load("ottla", 6, OPTIONS) as load:
    figures = load.ask("flood 3000")
    equal(figures["records"], 3000, "the records of a flood")
    check(0 < figures["consumed_ms"]["50"] <= figures["consumed_ms"]["100"], f"the latencies: {figures}")

    figures = load.measure_during(500, lambda: load.restart_all() | load.replace_disk())
    check(figures["records"] > 0, f"no record was due during the restarts: {figures}")
    equal(load.ask("skew 100")["records"], 100, "the records after the restarts")

    load.run_load("produce", TOPIC, 6, "-a", "-1", "-m", "0.01", "-b", "1000")
    equal(load.clients.wait(120), 1, "the clients' exit status after another producer has written")
