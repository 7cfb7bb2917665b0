"""Directories that released versions of ottla have written must open completely, both after a clean stop and after kill -9.

released/COMMIT-HOW.tar.gz is a node's folder, with @DIR@ and @PORT@ in its server.properties; the .json beside it is what
that version itself answered from it. `tests/server/released_cases.py --record OTTLA` writes the .json of those that have none,
with the program that wrote the folder."""

import glob
import hashlib
import json
import os
import re
import subprocess
import sys
import tarfile
import tempfile

from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main

# The directories grow old, and nothing in them may expire.
FOR_EVER = "\nlog.initial.task.delay.ms=2000000000\noffsets.retention.minutes=2000000000\n"
FOLDER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "released")


def ask(port, *words):
    command = [ottla_binary(), *words, "-b", f"127.0.0.1:{port}"]
    got = subprocess.run(command, check=False, capture_output=True, text=True, timeout=60)
    check(got.returncode == 0, lambda: f"{' '.join(words)}: {got.stderr}")
    return got.stdout


def records(port, topic, isolation):
    """The number of records and a hash of all of them, whatever the order of partitions."""
    lines = ask(port, "consume", topic, "-e", "-f", "json", "--isolation", isolation).splitlines()
    whole = "\n".join(sorted(json.dumps(json.loads(line), sort_keys=True) for line in lines))
    return [len(lines), hashlib.sha256(whole.encode()).hexdigest()]


def state_of_format_2(port):
    """What came with that format: the registry, alerts and key indexes. Also users and their rights."""

    def as_json(*words):
        return json.loads(ask(port, *words, "--json"))

    return {
        "schemas": {subject: ask(port, "schema", "get", subject) for subject in as_json("schema", "list")},
        "rights": [as_json("user", "list"), as_json("acl", "list"), as_json("quota", "describe")],
        "rules": {r["rule"]: r["settings"] for r in as_json("alert", "rules") if r["settings"] != r["defaults"]},
        "silences": as_json("alert", "silences"),
        "found": [json.loads(line)["offset"] for line in ask(port, "find", "keyed", "--key", "k0", "--history", "--json").splitlines()],
    }


def state(node):
    port = node.port
    topics = [line.split()[0] for line in ask(port, "topic", "list").splitlines() if line.strip()]
    topics = [t for t in topics if not t.startswith(("__", "TOPIC", "NAME"))]
    return {
        "records": {t: records(port, t, "read_committed") for t in topics},
        "uncommitted": {t: records(port, t, "read_uncommitted") for t in topics},
        "configs": {t: json.loads(ask(port, "config", "describe", "topic", t, "--json")) for t in topics},
        "groups": json.loads(ask(port, "group", "describe", "--json")),
        **(state_of_format_2(port) if "keyed" in topics else {}),
        **({"audit": ask(port, "audit", "--since", "2020-01-01", "--json").splitlines()} if node.has_audit_log else {}),
    }


class Released(Broker):
    """Starts a node on the files of an archive."""

    def __init__(self, archive):
        folder = tempfile.mkdtemp(prefix="ottla-released-")
        with tarfile.open(archive) as tar:
            tar.extractall(folder)
        with open(os.path.join(folder, "server.properties"), encoding="ascii") as f:
            text = f.read()
        super().__init__("ottla", folder)
        self.has_audit_log = os.path.exists(os.path.join(self.data, ".ottla-audit"))  # came with format 3
        self.temporary, self.formatted_by = True, "ottla"
        text = re.sub(r":\d+", f":{self.controller_port}", text).replace("@DIR@", folder).replace("@PORT@", str(self.port))
        with open(self.properties, "w", encoding="ascii") as f:
            f.write(text + FOR_EVER)


def opens_whole(how):
    archives = glob.glob(os.path.join(FOLDER, f"*-{how}.tar.gz"))
    check(archives, f"there is no directory of a version that was {how}")
    for archive in archives:
        with open(archive.replace(".tar.gz", ".json"), encoding="utf-8") as f:
            wanted = json.load(f)
        with Released(archive) as node:
            node.start()
            equal(state(node), wanted, f"what {os.path.basename(archive)} holds")
            node.kill()
            node.start()
            equal(state(node), wanted, "the same after it was opened and killed")


@case(needs=())
def a_directory_that_was_stopped():
    opens_whole("stopped")


@case(needs=())
def a_directory_that_was_killed():
    opens_whole("killed")


def record(program):
    """The program's responses from its own directories, read with the current commands."""
    for archive in glob.glob(os.path.join(FOLDER, "*.tar.gz")):
        target = archive.replace(".tar.gz", ".json")
        if os.path.exists(target):
            continue
        with Released(archive) as node:
            today = ottla_binary()
            os.environ["OTTLA"] = program
            node.start()
            os.environ["OTTLA"] = today
            with open(target, "w", encoding="utf-8") as f:
                json.dump(state(node), f, indent=1, sort_keys=True)
                f.write("\n")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--record"]:
        record(sys.argv[2])
    else:
        main()
