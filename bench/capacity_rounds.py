"""How bench/capacity judges a rate: by the records of all its rounds together, so that no bad round drops out."""

import collections
import itertools
import os

from three_nodes import Result

LIMITS_MS = 20, 100
PERCENT = 99


def pooled_percentile(rounds: list[Result], percent: float) -> float:
    counts: collections.Counter[float] = collections.Counter()
    for one in rounds:
        for ms, count in one["consumed_histogram"]:
            counts[ms] += count

    values, below = sorted(counts), counts.total() * percent / 100
    return next(ms for ms, seen in zip(values, itertools.accumulate(counts[ms] for ms in values)) if seen > below)


def is_lost(rounds: list[Result], planned: int) -> bool:
    """Would the rate miss every limit, even if the rest of its planned rounds were perfect?"""
    buckets = [bucket for one in rounds for bucket in one["consumed_histogram"]]
    late, deliveries = sum(count for ms, count in buckets if ms >= LIMITS_MS[-1]), sum(count for _, count in buckets)
    return any(one["fell_behind"] for one in rounds) or late * 100 > deliveries / len(rounds) * planned * (100 - PERCENT)


def summarize(rounds: list[Result]) -> Result:
    """The rounds are kept without their histograms."""
    p99s = [one["consumed_ms"]["99"] for one in rounds]
    return {
        "rate": rounds[0]["rate"],
        "p99_ms": pooled_percentile(rounds, PERCENT),
        "p99_range_ms": [min(p99s), max(p99s)],
        "fell_behind": any(one["fell_behind"] for one in rounds),
        "cpu_us": sum(one["brokers_cpu_s"] for one in rounds) * 1e6 / sum(one["records"] for one in rounds),
        "stolen_share": sum(one["stolen_s"] for one in rounds) / sum(one["seconds"] for one in rounds) / (os.cpu_count() or 1),
        "rounds": [{key: value for key, value in one.items() if key != "consumed_histogram"} for one in rounds],
    }


def holds(point: Result, limit_ms: float) -> bool:
    return point["p99_ms"] < limit_ms and not point["fell_behind"]


def highest_point(points: list[Result], limit_ms: float) -> Result | None:
    return max((point for point in points if holds(point, limit_ms)), key=lambda point: point["rate"], default=None)
