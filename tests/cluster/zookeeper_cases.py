"""A real cluster of Apache Kafka 3.9 migrates from ZooKeeper. ottla refuses it in every phase, and takes it over at the end."""

import contextlib
import glob
import os
import shutil
import subprocess

from takeover import TIMEOUT, SMALL, diagnose, insist, install, problems, refused_start, refused_untouched

from lib import bound, wire
from lib.broker import free_port, ottla_binary, reference
from lib.case import case, case_folder, check, equal, main, run, wait_for
from lib.disks import await_produce, create, values

RELEASE = "3.9.1"
MIGRATING = ("migrating from ZooKeeper", "finish the migration")


class Server:
    """A folder with server.properties, data/ and server.log, and the program that runs on it."""

    def __init__(self, folder):
        self.folder, self.data, self.process = folder, os.path.join(folder, "data"), None
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"

    def configure(self, settings):
        return reference.write_properties(self.folder, {"log.dirs": self.data, **SMALL, **settings})

    def launch(self, command):
        with open(os.path.join(self.folder, "server.log"), "ab") as log:
            self.process = bound.popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start(self, kind, settings):
        path = self.configure(settings)
        self.launch([ottla_binary(), "server", path] if kind == "ottla" else reference.java("kafka.Kafka", path, version=RELEASE))
        insist(self.address, "ApiVersions", 0)

    def stop(self):
        check(reference.stop(self.process, TIMEOUT), f"{self.folder} did not stop")

    def close(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def metadata_files(self, pattern):
        return sorted(glob.glob(os.path.join(self.data, "__cluster_metadata-0", pattern)))

    def dump(self, pattern="*.log"):
        """The records of the newest such file, without blanks."""
        return run([ottla_binary(), "log", "dump", self.metadata_files(pattern)[-1]], status=None).replace(" ", "")


class Migration:
    def __init__(self, stack):
        folder = case_folder()
        self.keeper, self.broker, self.controller, self.newcomer = (
            stack.enter_context(contextlib.closing(Server(os.path.join(folder, name)))) for name in ("zookeeper", "broker", "controller", "new")
        )
        self.cluster_id = None

        self.zookeeper = {"zookeeper.connect": self.keeper.address, "zookeeper.connection.timeout.ms": TIMEOUT * 1000}
        self.migrating = {**self.zookeeper, "zookeeper.metadata.migration.enable": "true"}
        self.quorum = {
            "controller.quorum.voters": f"100@{self.controller.address}",
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "inter.broker.listener.name": "PLAINTEXT",
        }
        self.old_broker = {"broker.id": 1, "listeners": f"PLAINTEXT://{self.broker.address}", **self.zookeeper}
        self.new_broker = self.role("broker", 1, self.broker)
        self.new_controller = self.role("controller", 100, self.controller)

    def role(self, role, number, server):
        listener = "PLAINTEXT" if role == "broker" else "CONTROLLER"
        return {"process.roles": role, "node.id": number, "listeners": f"{listener}://{server.address}", **self.quorum}

    def check_report(self, mode, way):
        wait_for(lambda: insist(self.broker.address, "Metadata", 9, topics=[])["brokers"], "the broker", TIMEOUT)
        report = diagnose(self.broker.address)
        equal((report["mode"], report["way"], report["ready"]), (mode, way, way == "node-by-node"), f"{report}")
        return report

    def format_newcomer(self, settings):
        shutil.rmtree(self.newcomer.data, ignore_errors=True)
        path = self.newcomer.configure(settings)
        run([ottla_binary(), "storage", "format", "-c", path, f"--cluster-id={self.cluster_id}", "--no-initial-controllers"])
        return path

    def check_nobody_joins(self):
        observer = {"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": self.controller.address}
        refused_start(self.format_newcomer(self.role("controller", 7, self.newcomer) | observer), *MIGRATING)
        refused_start(self.format_newcomer(self.role("broker", 7, self.newcomer)), *MIGRATING)

        log = self.controller.dump()
        check(f'"port":{self.controller.port}' in log, f"the controller's own registration is not in {log[:3000]}")
        check(f'"port":{self.newcomer.port}' not in log, "the refused node has registered")

    # ---- the phases ----

    def run_with_zookeeper(self):
        settings = {"dataDir": self.keeper.data, "clientPortAddress": "127.0.0.1", "clientPort": self.keeper.port, "admin.enableServer": "false"}
        path = reference.write_properties(self.keeper.folder, settings)
        self.keeper.launch(reference.java("org.apache.zookeeper.server.ZooKeeperServerMain", path, version=RELEASE))
        self.broker.start("kafka", self.old_broker)
        self.check_report("zookeeper", "link")
        with wire.Connection(self.broker.address, seconds=TIMEOUT) as c:
            self.cluster_id = c.call("Metadata", 9, topics=[])["clusterId"]
            create(c, "t")
            await_produce(c, "t", b"zookeeper")

        self.broker.stop()
        refused_untouched(self.broker.configure(self.old_broker), self.broker.data, "does not use ZooKeeper", "migrate to KRaft")
        refused_untouched(self.broker.configure(self.new_broker), self.broker.data, "ZooKeeper mode", "migrate to KRaft")

    def add_controller(self):
        path = self.controller.configure(self.new_controller | self.migrating)
        run(reference.tool("storage", "format", "-c", path, f"--cluster-id={self.cluster_id}", version=RELEASE), seconds=TIMEOUT)
        refused_untouched(path, self.controller.data, "finish the migration")

        self.controller.start("kafka", self.new_controller | self.migrating)
        wait_for(lambda: f'"port":{self.controller.port}' in self.controller.dump(), "the controller's registration", TIMEOUT, 0.5)
        self.check_nobody_joins()

    def copy_metadata(self):
        settings = self.old_broker | self.quorum | self.migrating
        refused_untouched(self.broker.configure(settings), self.broker.data, *MIGRATING)
        self.broker.start("kafka", settings)
        wait_for(lambda: '"zkMigrationState":1' in self.broker.dump(), "the metadata to be copied", TIMEOUT, 0.5)
        self.check_report("migrating", "link")

        self.broker.stop()
        refused_untouched(self.broker.configure(self.new_broker), self.broker.data, *MIGRATING)

    def switch_broker(self):
        """Only the controller still knows of ZooKeeper."""
        self.broker.start("kafka", self.new_broker)
        self.check_report("migrating", "link")
        self.check_nobody_joins()

        self.controller.stop()
        refused_untouched(self.controller.configure(self.new_controller), self.controller.data, *MIGRATING)
        check("migration from ZooKeeper" in problems(self.check_report("kraft", "unknown"), "Unchecked"), "the doubt is not named")

    def finish(self):
        self.controller.start("kafka", self.new_controller)
        wait_for(lambda: '"zkMigrationState":3' in self.broker.dump(), "the end of the migration", TIMEOUT, 0.5)
        equal(self.check_report("kraft", "node-by-node")["nodes_checked"], 2, "the nodes that were checked")

    def join(self):
        """The broker that was refused is let in. It offers only requests that it can forward to this controller."""
        self.newcomer.start("ottla", self.role("broker", 7, self.newcomer))
        offered = {api["apiKey"]: api["maxVersion"] for api in insist(self.newcomer.address, "ApiVersions", 0)["apiKeys"]}
        for api, version in (("AlterPartitionReassignments", 0), ("UpdateFeatures", 1)):
            equal(offered[wire.api_named(api).key], version, f"the last version of {api}")
            insist(self.newcomer.address, api, version)
        self.newcomer.stop()

    def take_over_and_go_back(self):
        """Settings that are left over from the migration stop neither program."""
        written = [b"zookeeper"]
        for kind in ("ottla", "kafka"):
            self.broker.stop()
            self.controller.stop()
            before = self.controller.metadata_files("*.checkpoint")
            self.controller.start(kind, self.new_controller | self.migrating | {"metadata.log.max.record.bytes.between.snapshots": 500})
            self.broker.start(kind, self.new_broker)

            written.append(kind.encode())
            with wire.Connection(self.broker.address, seconds=TIMEOUT) as c:
                await_produce(c, "t", written[-1])
                equal(values(c, "t"), written, f"the records with {kind}")
            wait_for(lambda before=before: self.controller.metadata_files("*.checkpoint") != before, "a snapshot", TIMEOUT)


@case(seconds=1200, needs=(), alone=True)
def every_phase_of_a_migration():
    install(RELEASE)
    with contextlib.ExitStack() as stack:
        m = Migration(stack)
        for phase in (m.run_with_zookeeper, m.add_controller, m.copy_metadata, m.switch_broker, m.finish, m.join, m.take_over_and_go_back):
            print(phase.__name__, flush=True)
            phase()


if __name__ == "__main__":
    main()
