"""The product's own lists: dynamic settings with their extreme values, kinds of quotas, and the operations of ACLs."""

import pathlib
import re

from lib.case import ROOT

LARGEST = {"SHORT": 2**15 - 1, "INT": 2**31 - 1, "LONG": 2**63 - 1, "DOUBLE": 1e300}
# The largest value of these would use up the machine that all cases share.
COSTLY = re.compile(r"threads|fetchers|pool\.size|buffer\.size|(index|segment).*bytes")

# For keys whose type and check suggest no value. The first pattern that matches counts.
VALUES = {
    r".*\.strategy": ["RecordNameStrategy"],
    r".*\.throttled\.replicas": ["*"],
    r"share\.auto\.offset\.reset": ["latest", "by_duration:PT1S"],
    r"max\.connections\.per\.ip\.overrides": ["127.0.0.1:10000,127.0.0.2:0", "127.0.0.1:10000,127.0.0.2:1"],
    r"max\.connections|max\.connection\.creation\.rate": [100],  # less would lock out the controllers, so it could not be undone
    r"errors\.deadletterqueue\.topic\.name.*": ["dlq.missing", "other"],
    r"ottla\.share\.backoff\.ms": ["0", "1000,2000"],
    r".*streams\.(assignor\.name|rack\.aware\.assignment\.tags)": ["sticky", "zone"],
    r"config\.providers|ottla\.leader\.racks": [""],  # these clusters have no racks
}


def source(path):
    return pathlib.Path(ROOT, path).read_text(encoding="utf-8")


def extremes(key, kind, check):
    """Small values come twice, because they do more harm."""
    for pattern, values in VALUES.items():
        if re.fullmatch(pattern, key):
            return values
    if kind == "BOOLEAN":
        return ["true", "false"]
    if ":" in check:
        return check.partition(":")[2].split(",")
    if ".." in check:
        return check.split("..")
    if kind not in LARGEST:
        raise KeyError(f"VALUES in lists.py needs a row for {key}")

    least = int(check[2:]) if check.startswith(">=") else 0
    small = [least, max(least, 0) + 1]
    return small if COSTLY.search(key) else [*small, *small, LARGEST[kind]]


def dynamic_settings(*files):
    """{key: values to try}. Keys that can be set only for a single broker are left out: they configure listeners."""
    text = "".join(source(f"spec/configs/{file}") for file in files)
    rows = re.findall(r"^([a-z]\S+) ([A-Z]+) (\S+) \w+ (?:dynamic|cluster)(\S*) ?(\S*)$", text, re.M)
    return {key: [value for value in extremes(key, kind, check) if str(value) != default]
            for key, kind, default, flags, check in rows if "ignored" not in flags and not key.endswith("*")}  # fmt: skip


SETTINGS = {"topic": dynamic_settings("topic"), "group": dynamic_settings("group"), "broker": dynamic_settings("broker", "ottla")}

# {kind: whether it belongs to an address}
QUOTAS = {kind: flag == "true" for kind, flag in re.findall(r'\{"(\w+)", (true|false),', source("src/node/cluster/controller/quotas.c"))}

OPERATIONS = [
    name.lower().replace("_", "-")
    for name in re.findall(r"\w+", re.search(r"operations\[\] = \{(.*?)\}", source("src/kafka/wire/acl.c"), re.S)[1])
    if name not in ("UNKNOWN", "ANY")
]
