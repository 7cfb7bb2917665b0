"""The services of the compose file, as Docker Compose reads them, and the image's defaults. The case's own network is the host."""
import json
import os
import subprocess
import urllib.request

import programs
from engine import PATIENCE, Container, Engine, running_engine
from lib import bound
from lib.case import ROOT, case, check, equal, main, run, wait_for
from programs import Json

FROM_HOST = "localhost:19092,localhost:29092,localhost:39092"


class Service(Container):
    def __init__(self, engine: Engine, name: str, spec: Json):
        mounts = {path: engine.volume() for path in ("/tmp", "/opt/kafka/config")}  # for the container's writable layer
        mounts |= {each["target"]: engine.volume(each["source"]) for each in spec.get("volumes", [])}
        super().__init__(engine, spec["hostname"], spec.get("environment", {}), mounts, (name,))
        self.start(*(spec["command"] or ["/etc/kafka/docker/run"]))

        self.health_check = spec["healthcheck"]["test"][1:]
        (port,) = spec["ports"]
        forward = ["busybox", "nc", self.host.address, str(port["target"])]
        self.proxy = bound.popen(["busybox", "nc", "-ll", "-p", port["published"], "-e", *forward])

    def is_healthy(self) -> bool:
        self.check_running()
        return subprocess.run(self.command(*self.health_check), check=False, capture_output=True, timeout=PATIENCE).returncode == 0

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
        wait_for(lambda: all(each.is_healthy() for each in services), "healthy services", PATIENCE, pause=0.5)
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
            equal(setting("log.dirs", **variables), old, "with a volume that cannot be written")
            equal(setting("log.dirs", volume, "/tmp", **variables), old, "with a mount at /tmp")
            os.mkdir(f"{engine.root}{old}")
            equal(setting("log.dirs", volume, old, **variables), old, "with a mount at the old path")
        equal(setting("log.dirs", volume, KAFKA_LOG_DIR="/srv"), None, "beside log.dir")

        equal(setting("ottla.http.listeners"), "HTTP://0.0.0.0:9644", "of an open node")
        for closed in ({"KAFKA_LISTENERS": "SASL_SSL://:9092"}, {"KAFKA_LISTENERS": "PLAINTEXT://localhost:9092"},
                       {"KAFKA_LISTENERS": "SSL://:9092,CONTROLLER://:9093"}, {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:SSL"},
                       {"KAFKA_AUTHORIZER_CLASS_NAME": "any"}):  # fmt: skip
            equal(setting("ottla.http.listeners", **closed), "HTTP://127.0.0.1:9644", f"with {closed}")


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

        os.chown(volume, 0, 0)  # as Docker creates the folder of a bind mount
        volume.chmod(0o755)
        check("cannot write to the volume" in run(command), "no warning of a volume that belongs to root")
        (volume / "kafka-logs").mkdir()
        (config / "server.properties").write_text("node.id=1\n")
        check("has no log.dirs" in run(command), "no warning of data that is left behind")


if __name__ == "__main__":
    main()
