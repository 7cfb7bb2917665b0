"""For benchmarks whose variants take turns, so that each round gives one figure of each."""

import math
import statistics


def show_pairs(what: str, figures: dict[str, list[float]]) -> None:
    """Each variant's median, and its ratio to the first: the geometric mean over the rounds, with its standard error."""
    print(what)
    first = next(iter(figures.values()))
    for name, values in figures.items():
        logs = [math.log(value / base) for value, base in zip(values, first, strict=True)]
        error = statistics.stdev(logs) / len(logs) ** 0.5
        print(f"  {name:24}{statistics.median(values):12.2f}  {math.exp(statistics.mean(logs)):6.3f} ± {error:.3f}", flush=True)
