"""For tests that expect a healthy cluster. How full this machine's disk is must not decide them."""

import re

from lib.case import check

LOW_DISK = re.compile(r"^warning .*\[DiskLow\]\n(?: +[$→] .*\n)?", re.M)


def without_low_disk(said: str) -> str:
    return LOW_DISK.sub("", said)


def check_healthy(said: str, what: str = "health", verdict: str = "healthy\n") -> None:
    """said: the output of `ottla cluster health` or `ottla doctor`. It must be the verdict, or have no finding but DiskLow."""
    only_low_disk = LOW_DISK.search(said) and without_low_disk(said) in ("", "nodes and replicas are ready, but:\n")
    check(said == verdict or only_low_disk, f"{what}: the cluster is not healthy: {said}")
