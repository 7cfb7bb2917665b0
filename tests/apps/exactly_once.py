"""A topic with lines "KEY NUMBER", and the output of a job, "KEY NUMBER SUM", compared with the same
computation in memory."""

import collections
import json
import os

from lib.broker import ottla_binary
from lib.case import bootstrap, check, equal, run

KEYS, PARTITIONS = 10, 2
OPENED = ("java.lang", "java.util", "java.time")  # packages that Flink's serializers look into


def flink(folder, *args):
    """The command of a Flink job that tests/clients/setup has made in this folder."""
    opened = [f"--add-opens=java.base/{name}=ALL-UNNAMED" for name in OPENED]
    path = os.pathsep.join([os.path.join(folder, "libs", "*"), os.path.join(folder, "classes")])
    return ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", *opened, "-cp", path, "Application", *args]


def ottla(*args, stdin=None):
    return run([ottla_binary(), *args, "-b", bootstrap()], stdin=stdin)


def values(topic, isolation):
    printed = ottla("consume", topic, "-e", "-f", "json", "--isolation", isolation)
    return [json.loads(line)["value"] for line in printed.splitlines()]


def fill(read, written, count):
    """Makes the topics and fills the first. A key is in one partition, so that its sums are what they are in memory. Gives
    these."""
    sums, wanted, lines = collections.Counter(), [], collections.defaultdict(str)
    for topic in (read, written):
        ottla("topic", "create", topic, "-p", str(PARTITIONS))
    for number in range(count):
        key = number % KEYS
        sums[key] += number
        wanted.append(f"{key} {number} {sums[key]}")
        lines[key % PARTITIONS] += f"{key} {number}\n"
    for partition, text in lines.items():
        ottla("produce", read, "-p", str(partition), stdin=text.encode())
    return wanted


def check_written(topic, wanted):
    """Every result must be there exactly once, although some were aborted before."""
    equal(sorted(values(topic, "read_committed")), sorted(wanted), "what was written")
    aborted = len(values(topic, "read_uncommitted")) - len(wanted)
    check(aborted > 0, "nothing was written and aborted: the failure came too early to show anything")
    print(f"{aborted} records of aborted transactions")
