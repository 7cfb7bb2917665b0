"""What the tests of older releases share: requests that are repeated, the doctor's report, and a start that is refused."""

import json
import pathlib
import subprocess

from lib import wire
from lib.broker import Broker, ottla_binary, reference
from lib.case import Failure, Skip, check, equal, wait_for

TIMEOUT = 180  # seconds
SMALL = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "log.cleaner.dedupe.buffer.size": 2 << 20}


def install(release):
    try:
        reference.install(release)
    except reference.Unavailable as e:
        raise Skip(str(e)) from None


def kafka_3(release, settings):
    """A single node that has not started yet, without the settings for Kafka 4 that other tests' brokers have."""
    install(release)
    broker = Broker("kafka", version=release)
    values = reference.properties(broker.folder, broker.port, broker.controller_port, SMALL | settings)
    reference.write_properties(broker.folder, {key: value for key, value in values.items() if not key.startswith("share.")})
    return broker


def insist(address, api, version, /, **fields):
    """Asks until the answer has no error."""
    last = None

    def attempt():
        nonlocal last
        try:
            with wire.Connection(address, seconds=TIMEOUT) as c:
                last = c.call(api, version, **fields)
        except (OSError, wire.Closed) as e:
            last = e
            return None
        return wire.errors_in(last) <= {0} and last

    try:
        return wait_for(attempt, f"{api} to succeed", TIMEOUT, 0.2)
    except Failure as e:
        raise Failure(f"{e}: {last}") from None


def diagnose(bootstrap):
    """The report of `ottla doctor --migration`."""
    got = subprocess.run([ottla_binary(), "doctor", "--migration", "--json", "-b", bootstrap], capture_output=True, text=True, check=False)
    check(got.stdout, got.stderr)
    report = json.loads(got.stdout)
    equal((got.returncode, got.stderr), (0 if report["ready"] else 1, ""), f"the status with {report}")
    return report


def problems(report, cause):
    return "\n".join(finding["problem"] for finding in report["findings"] if finding["cause"] == cause)


def refused_start(properties, *words):
    """ottla does not run with this file. It says these words, and offers a link."""
    got = subprocess.run([ottla_binary(), "server", properties], capture_output=True, text=True, check=False, timeout=TIMEOUT)
    equal(got.returncode, 1, f"the status after {got.stderr}")
    for word in (*words, "ottla link create"):
        check(word in got.stderr, f"{word!r} is not in {got.stderr}")


def refused_untouched(properties, data, *words):
    """The same, and the directory stays as it is. `ottla storage info` agrees."""

    def files():
        return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in [pathlib.Path(data), *pathlib.Path(data).rglob("*")]}

    before = files()
    refused_start(properties, *words)
    got = subprocess.run([ottla_binary(), "storage", "info", "-c", properties], capture_output=True, text=True, check=False)
    check(got.returncode == 1 and all(word in got.stdout + got.stderr for word in words), f"storage info: {got}")
    equal(files(), before, "the directory after the refusal")
