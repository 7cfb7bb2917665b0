"""ottla takes the connectors of a real Kafka Connect cluster over, and gives them back."""

import os
import sys
import tempfile

from lib.broker import Broker
from lib.case import ROOT, case, check, equal, main, wait_for
from lib.connect import TIMEOUT, STRING, STRINGS, ConnectWeb, route

sys.path.insert(0, os.path.join(ROOT, "tests", "apps"))
from connect import Worker, append_lines, lines_of, sink, source  # noqa: E402  pylint: disable=wrong-import-position

GROUP = "shared"
SETTINGS = {
    "ottla.connect.group.id": GROUP,
    **{f"ottla.connect.{kind}.storage.topic": f"{GROUP}-{kind}" for kind in ("config", "offset", "status")},
    "ottla.connect.key.converter": STRING,
    "ottla.connect.value.converter": STRING,
}
HEARTBEATS = {"connector_class": "org.apache.kafka.connect.mirror.MirrorHeartbeatConnector", "source_cluster_alias": "a"}


class Lines:
    """A file that a source reads, and the one into which a sink copies its topic."""

    def __init__(self, folder):
        self.read, self.written, self.all = os.path.join(folder, "in.txt"), os.path.join(folder, "out.txt"), []
        self.add("first")

    def add(self, word):
        lines = [f"{word} {i}" for i in range(100)]
        append_lines(self.read, lines)
        self.all += lines

    def wait_copied(self, copy=None):
        copy = copy or self.written
        wait_for(lambda: lines_of(copy)[-1:] == self.all[-1:], f"the last line in {copy}", TIMEOUT, 0.2)
        equal(lines_of(copy), self.all, copy)


def follow_connect(web, lines):
    """While a worker runs, ottla shows what that reports, and does nothing."""
    equal(web.expect(200, "GET", "/connectors"), ["beats", "in", "out"], "the connectors")
    equal(web.status("beats")["connector"]["state"], "RUNNING", "a foreign connector that Connect runs")
    check("Workers of Kafka Connect are running" in web.expect(409, "PUT", route("in", "/pause"))["message"], "a change")
    lines.add("beside")
    lines.wait_copied()


def run_connectors(web, lines, second_copy):
    lines.add("between")
    for name in ("in", "out"):
        wait_for(lambda name=name: web.wait_running(name)[0]["worker_id"] in web.web.address, f"ottla to run {name}", TIMEOUT)
    lines.add("ottla")
    lines.wait_copied()

    status = web.status("beats")["connector"]
    check(status["state"] == "FAILED" and "MirrorHeartbeatConnector is not built into ottla" in status["trace"], status)
    config = {"connector.class": "FileStreamSinkConnector", "topics": "lines", **STRINGS}
    web.create("second", {**config, "file": second_copy})
    web.create("paused", {**config, "file": second_copy + ".never"}, initial_state="PAUSED")
    lines.wait_copied(second_copy)


@case(seconds=600, needs=["java"])
def take_over_and_hand_back():
    with tempfile.TemporaryDirectory() as temporary, Broker("ottla").start() as broker:
        folder = os.path.realpath(temporary)
        files = os.path.join(folder, "files")
        os.mkdir(files)
        lines, second_copy = Lines(files), os.path.join(files, "second.txt")

        with Worker(folder, broker.bootstrap, GROUP) as worker:
            source(worker.ready(), "in", lines.read, "lines")
            sink(worker, "out", "lines", lines.written)
            worker.connect("beats", **HEARTBEATS, target_cluster_bootstrap_servers=broker.bootstrap, heartbeats_topic_replication_factor=1)
            lines.wait_copied()

            with ConnectWeb(broker.bootstrap, {**SETTINGS, "ottla.connect.allowed.paths": files}) as web:

                def foreign_records():
                    records = [r for kind in ("config", "offset", "status") for r in web.records(f"{GROUP}-{kind}") if "beats" in r["key"]]
                    return sorted(records, key=lambda r: (r["topic"], r["partition"], r["offset"]))

                follow_connect(web, lines)
                worker.stop()
                before = foreign_records()
                run_connectors(web, lines, second_copy)
                equal(foreign_records(), before, "the records of the foreign connector")

        lines.add("between again")
        with Worker(folder, broker.bootstrap, GROUP) as worker:
            for name in ("in", "out", "second", "beats"):
                wait_for(lambda name=name: worker.where(name) == worker.id, f"Connect to run {name}", 180, 0.3)
            lines.add("back")
            lines.wait_copied()
            lines.wait_copied(second_copy)
            wait_for(lambda: worker.ask("GET", "/connectors/paused/status")["connector"]["state"] == "PAUSED", "the pause to hold", TIMEOUT)


main()
