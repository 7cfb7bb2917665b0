"""Random topic settings. The keys, with their types and ranges, come from spec/configs/topic."""

import pathlib
import re

from lib.case import ROOT
from sweeps.copies.sites import DAY

TABLE = re.findall(r"^([a-z]\S+) ([A-Z]+) \S+ \w+ \S+ ?(\S*)$", pathlib.Path(ROOT, "spec", "configs", "topic").read_text(encoding="utf-8"), re.M)

# What makes a topic of each kind. No random setting changes these keys.
KINDS = {
    "plain": {},
    "compacted": {"cleanup.policy": "compact"},
    "trimmed-compacted": {"cleanup.policy": "compact,delete"},
    "typed": {},
    "tiered": {"remote.storage.enable": "true", "local.retention.bytes": 1},
    "bulky": {"segment.bytes": 1 << 20},
}
NOT_RANDOM = {key for settings in KINDS.values() for key in settings}
NOT_RANDOM |= {"remote.log.copy.disable", "ottla.remote.storage.recover", "ottla.leader.racks"}
ONLY_TYPED = re.compile(r".*\.(validation|strategy)|ottla\.invalid\.records")
NOT_BULKY = {"internal.segment.bytes", "max.message.bytes", "preallocate"}

# For keys at which not any value of the type will do.
VALUES = {
    "compression.gzip.level": [1, 9],
    "compression.zstd.level": [-5, 1, 4],
    "internal.segment.bytes": [2048, 8192],
    "local.retention.ms": [-2, DAY],
    "min.compaction.lag.ms": [0, 1],
    "min.insync.replicas": [1],
    "remote.copy.lag.bytes": [-1, 0, 1],
    "remote.copy.lag.ms": [0, 1],
    "segment.index.bytes": [1024, 65536],
    "segment.jitter.ms": [0, 1],
}

# These suit a cluster's machines and not a topic's data, so a copy need not have them. It must have all others.
OF_REPLICAS = r"unclean\..*|.*\.throttled\.replicas|min\.insync\.replicas"
OF_DISKS = r"(remote|local|flush|index|file|internal)\..*|segment\.index\.bytes|preallocate"
LOCAL = re.compile(f"{OF_REPLICAS}|{OF_DISKS}")


def random_value(key, kind, allowed, random):
    if key in VALUES:
        return random.choice(VALUES[key])
    if allowed.startswith("in:"):
        return random.choice(allowed[3:].split(","))
    if allowed == "throttled-replicas":
        return "*"
    if key.endswith(".strategy"):
        return "TopicNameStrategy"
    if kind == "BOOLEAN":
        return random.choice(["true", "true", "false"])
    if kind == "DOUBLE":
        return random.choice([0.0, 0.02])
    if ".." in allowed:
        return random.randint(*map(int, allowed.split("..")))
    if kind in ("INT", "LONG"):  # so large that nothing expires or is refused
        return random.randint(2, 20) * (DAY if key.endswith(".ms") else 4 << 20)
    raise KeyError(f"VALUES in settings.py needs a row for {key}")


def random_settings(topic_kind, random, count):
    def fits(key):
        return key not in NOT_RANDOM and (topic_kind == "typed" or not ONLY_TYPED.fullmatch(key)) and (topic_kind != "bulky" or key not in NOT_BULKY)

    chosen = {row[0]: random_value(*row, random) for row in random.sample([row for row in TABLE if fits(row[0])], count)}
    if chosen.get("preallocate") == "true":  # or each segment would take a gigabyte
        chosen["internal.segment.bytes"] = 8192
    return chosen
