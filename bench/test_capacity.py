#!/usr/bin/env python3
"""The clients of bench/capacity deliver each record through its disturbances, and notice a record that is not theirs. A rate is judged
by the records of all its rounds.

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
from capacity_rounds import holds, is_lost, pooled_percentile, summarize  # noqa: E402
from lib.case import check, equal  # noqa: E402
from three_nodes import TOPIC, Result  # noqa: E402

OPTIONS = argparse.Namespace(build=Path(sys.argv[1]).resolve().parent.parent, dir=None, disk_gib=1, backlog_gib=0.01, linger_ms=5,
                             batch_bytes=16384, keys=True, override=[], before=None, heap="1g", producers=4, members=2, memory_mib=None,
                             delay_ms=1, slow_disk=False)  # fmt: skip


def made_round(late: int, fell_behind: bool = False) -> Result:
    """Of its 1,000 records, `late` take 400 ms and the others 5."""
    return {"rate": 1000, "records": 1000, "seconds": 1, "brokers_cpu_s": 0.1, "stolen_s": 0.5, "fell_behind": fell_behind,
            "consumed_ms": {"99": 400 if late >= 10 else 5}, "consumed_histogram": [[5, 1000 - late], [400, late]]}  # fmt: skip


good = [made_round(0)] * 4
point = summarize([*good, made_round(60)])
equal((point["p99_ms"], point["p99_range_ms"], holds(point, 100)), (400, [5, 400], False), "a rate with one very bad round of five")
check(holds(summarize([*good, made_round(40)]), 20), "a rate with 0.8 % of late records does not hold")
check(not holds(summarize([*good, made_round(0, fell_behind=True)]), 100), "a rate holds although a round was given up")
equal([is_lost([made_round(late)], 5) for late in (40, 60)], [False, True], "whether four more rounds are in vain")

with running_load("ottla", 6, OPTIONS) as load:
    figures = load.ask("flood 3000")
    equal(figures["records"], 3000, "the records of a flood")
    check(0 < figures["consumed_ms"]["50"] <= figures["consumed_ms"]["100"], f"the latencies: {figures}")
    equal(sum(count for _, count in figures["consumed_histogram"]), 2 * 3000, "the deliveries in the histogram")
    check(abs(pooled_percentile([figures], 90) / figures["consumed_ms"]["90"] - 1) < 0.01, f"the histogram has another percentile: {figures}")

    figures = load.measure_during(500, lambda: load.restart_all() | load.replace_disk())
    check(figures["records"] > 0, f"no record was due during the restarts: {figures}")
    equal(load.ask("skew 100")["records"], 100, "the records after the restarts")

    load.run_load("produce", TOPIC, 6, "-a", "-1", "-m", "0.01", "-b", "1000")
    equal(load.clients.wait(120), 1, "the clients' exit status after another producer has written")
