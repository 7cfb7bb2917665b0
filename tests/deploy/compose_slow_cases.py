"""The services of the compose file, as Docker Compose reads them, and the image's defaults. The case's own network is the host."""
import json
import os
import shutil
import subprocess
import urllib.request
from pathlib import Path

import programs
from engine import TIMEOUT, Container, Engine, running_engine
from lib import bound
from lib.case import ROOT, case, check, equal, main, run, wait_for
from programs import Json

FROM_HOST = "localhost:19092,localhost:29092,localhost:39092"
DATA = "/var/lib/kafka/data"


class Service(Container):
    def __init__(self, engine: Engine, name: str, spec: Json):
        mounts = {path: engine.volume() for path in ("/tmp", "/opt/kafka/config")}  # for the container's writable layer
        mounts |= {each["target"]: engine.volume(each["source"]) for each in spec.get("volumes", [])}
        super().__init__(engine, spec["hostname"], spec.get("environment", {}), mounts, (name,))
        self.start(*(spec["command"] or ["/etc/kafka/docker/run"]))

        self.health_check = spec["healthcheck"]["test"][1:]
        equal([port["host_ip"] for port in spec["ports"]], ["127.0.0.1", "::1"], f"the addresses at which {name} is published")
        port = spec["ports"][0]
        forward = ["busybox", "nc", self.host.address, str(port["target"])]
        self.proxy = bound.popen(["busybox", "nc", "-ll", "-p", port["published"], "-e", *forward])

    def is_healthy(self) -> bool:
        self.check_running()
        return subprocess.run(self.command(*self.health_check), check=False, capture_output=True, timeout=TIMEOUT).returncode == 0

    def down(self) -> None:
        self.proxy.kill()
        self.proxy.wait()
        equal(self.stop(), 0, f"the exit status of {self.hostname}")
        self.remove()


def up(engine: Engine, specs: Json) -> list[Service]:
    """First the services that depend on none."""
    services: list[Service] = []
    for depends in (False, True):
        services += [Service(engine, name, spec) for name, spec in specs.items() if ("depends_on" in spec) == depends]
        wait_for(lambda: all(each.is_healthy() for each in services), "healthy services", TIMEOUT, pause=0.5)
    return services


@case(seconds=400, needs=())
def serves_the_host_and_containers() -> None:
    """The records survive `down` and `up`."""
    specs = json.loads(run([programs.compose(), "-f", f"{ROOT}/packaging/compose/compose.yaml", "config", "--format", "json"]))["services"]
    for spec in specs.values():
        spec.get("environment", {})["CLUSTER_ID"] = "shop"  # Kafka takes any text; the chart's cases have random ids

    with running_engine() as engine:
        services = up(engine, specs)
        run([os.environ["OTTLA"], "topic", "create", "orders", "-p", "3", "-b", FROM_HOST])
        for partition in "012":
            run([os.environ["OTTLA"], "produce", "orders", "-p", partition, "-b", FROM_HOST], stdin=partition.encode())
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        check("orders" in json.load(without_proxy.open("http://localhost:8080/topics")), "the console, from the host")

        for service in reversed(services):
            service.down()
        up(engine, specs)
        client = Container(engine, "client", {}, {})
        equal(sorted(client.exec("ottla", "consume", "orders", "-e", "-b", "ottla-2:9092").split()), ["0", "1", "2"], "records")
        equal(json.loads(client.exec("wget", "-qO-", "http://console:8080/subjects")), [], "the registry, from a container")


@case(seconds=120, needs=())
def defaults_of_the_image() -> None:
    """Data goes to the volume unless it is in /tmp already, and the health port is as open as the node."""
    with running_engine() as engine:

        def setting(name: str, *mounts: str, **variables: str) -> str | None:
            container = Container(engine, "node", variables, {path: engine.volume() for path in mounts})
            lines = container.exec("/etc/kafka/docker/settings").splitlines()
            return dict(line.split("=", 1) for line in lines if "=" in line).get(name)

        volume = "/var/lib/kafka/data"
        for variables, old in (({}, "/tmp/kraft-combined-logs"), ({"KAFKA_NODE_ID": "2"}, "/tmp/kafka-logs")):
            equal(setting("log.dirs", volume, **variables), f"{volume}/kafka-logs", "by default")
            equal(setting("log.dirs", volume, "/tmp", **variables), old, "with a mount at /tmp")
            os.mkdir(f"{engine.root}{old}")
            equal(setting("log.dirs", volume, old, **variables), old, "with a mount at the old path")
        equal(setting("log.dirs", volume, KAFKA_LOG_DIR="/srv"), None, "beside log.dir")

        equal(setting("ottla.http.listeners"), "HTTP://0.0.0.0:9644", "of an open node")
        for closed in ({"KAFKA_LISTENERS": "SASL_SSL://:9092"}, {"KAFKA_LISTENERS": "PLAINTEXT://localhost:9092"},
                       {"KAFKA_LISTENERS": "SSL://:9092,CONTROLLER://:9093"}, {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:SSL"},
                       {"KAFKA_AUTHORIZER_CLASS_NAME": "any"}):  # fmt: skip
            equal(setting("ottla.http.listeners", **closed), "HTTP://localhost:9644", f"with {closed}")


@case(seconds=120, needs=())
def data_reaches_the_volume_or_the_log_says_why() -> None:
    with running_engine() as engine:
        volume, config = engine.volume(), engine.volume()
        node = Container(engine, "node", {}, {"/var/lib/kafka/data": volume, "/mnt/shared/config": config})
        command = node.command("sh", "-c", "/etc/kafka/docker/settings 2>&1")
        in_volume = "\nlog.dirs=/var/lib/kafka/data/kafka-logs\n"

        end = command.index("--clearenv")
        check(in_volume in run([*command[:end], "--tmpfs", "/tmp", *command[end:]]), "the data goes to a tmpfs")
        (config / "server.properties").write_text(node.exec("cat", "/etc/kafka/docker/server.properties"))
        check(in_volume in run(command), "a copy of the default file misses the volume")

        (volume / "kafka-logs").mkdir()
        (config / "server.properties").write_text("node.id=1\n")
        check("has no log.dirs" in run(command), "no warning of data that is left behind")


@case(seconds=200, needs=())
def any_user_and_a_read_only_root() -> None:
    """Only the volume can be written, and it has the mode that an engine copies from the image."""
    with running_engine() as engine:
        peers = {"OTTLA_PEERS": "node", "KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_NODE_ID": "1",
                 "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
                 "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "node:9093"}  # fmt: skip
        for variables in ({}, peers):
            volume, memory = engine.volume(), engine.volume()
            shutil.copymode(f"{engine.root}{DATA}", volume)
            memory.chmod(0o1777)
            node = Container(engine, "node", variables, {DATA: volume, "/dev/shm": memory}, ("node",))
            node.user = 1234
            node.start("/etc/kafka/docker/run")
            wait_until_healthy(node)
            equal((volume / "kafka-logs/meta.properties").stat().st_uid, 1234, "the owner of the data")
            check("warning: the data" not in node.log.read_text(), "a warning although the data is in the volume")
            equal(node.stop(), 0, "the exit status")
            node.remove()


PORT_CHECKS = ["nc -z localhost 9092", "nc -zv node 9092 2>&1 | grep -q succeeded", "nc -z -w 2 localhost 9092 || exit 1",
               "nc localhost 9092 -vzw2", "timeout 20 nc -z localhost 9092", "nc -w 5 localhost 9092 </dev/null",
               "bash -c '</dev/tcp/localhost/9092'", "timeout 20 bash -c 'exec 3<>/dev/tcp/localhost/9092'",
               "echo >/dev/tcp/127.0.0.1/9092", "/usr/bin/env bash -c ': >/dev/tcp/node/9092'", "netstat -ltn | grep -q :9092"]  # fmt: skip
TOOL_CHECKS = ["/opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092 | grep -q 'id: 1'",
               "kafka-topics.sh --bootstrap-server localhost:9092 --list &>/dev/null", "kafka-topics --bootstrap-server=node:9092 --list",
               "kafka-cluster.sh cluster-id --bootstrap-server localhost:9092 | grep -q 'Cluster ID'",
               "kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status | grep -q LeaderId"]  # fmt: skip


@case(seconds=300, needs=())
def health_checks_for_other_images() -> None:
    """As CMD-SHELL runs them. The container has a network of its own, where nothing listens before the node does."""
    with running_engine() as engine:
        for library in "libbz2.so.1", "liblzma.so.5":
            check(list(engine.root.glob(f"lib/*/{library}")), f"`ottla collect` needs {library}")

        node = Container(engine, "node", {}, {path: engine.volume() for path in (DATA, "/tmp", "/opt/kafka/config")}, ("node",))
        for line in PORT_CHECKS:
            node.exec("/bin/sh", "-c", line, status=1)

        node.start("/etc/kafka/docker/run")
        wait_until_healthy(node)
        node.exec("nc", "-z", "localhost", "9092")
        for line in PORT_CHECKS + TOOL_CHECKS:
            node.exec("/bin/sh", "-c", line)


def wait_until_healthy(node: Container) -> None:
    def is_healthy() -> bool:
        node.check_running()
        return subprocess.run(node.command("/etc/kafka/docker/health"), check=False, timeout=TIMEOUT).returncode == 0

    wait_for(is_healthy, "a healthy node", TIMEOUT, pause=0.3)


@case(seconds=120, needs=())
def unsafe_places_are_explained() -> None:
    with running_engine() as engine:

        def refusal(mounts: dict[str, Path], **variables: str) -> str:
            return Container(engine, "node", variables, mounts).exec("sh", "-c", "/etc/kafka/docker/run 2>&1", status=1)

        of_root = engine.volume()
        os.chown(of_root, 0, 0)  # as Docker creates the folder of a bind mount
        of_root.chmod(0o755)
        check("chown -R 1000:1000" in refusal({DATA: of_root}), "no advice for a volume that belongs to root")
        check("/srv/data is on a read-only file system" in refusal({}, KAFKA_LOG_DIRS="/srv/data"), "no advice for a read-only folder")
        (of_root / "server.properties").write_text("num.partitions=2\n")
        check("/mnt/shared/config" in refusal({"/opt/kafka/config": of_root}), "settings at the wrong place are ignored")

        script = "/etc/kafka/docker/settings > /dev/shm/settings && /etc/kafka/docker/check-data /dev/shm/settings 2>&1"
        command = Container(engine, "node", {"KAFKA_LOG_DIRS": "/opt/kafka/logs/my data,/dev/shm/data"}, {}).command("sh", "-c", script)
        command[command.index("--ro-bind")] = "--bind"
        said = run(command)
        check("/my data is not in a volume" in said and "/dev/shm/data is in memory" in said, f"warnings of data that is lost: {said}")


if __name__ == "__main__":
    main()
