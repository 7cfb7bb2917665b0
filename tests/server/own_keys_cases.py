"""Each key that begins with ottla. takes effect or is refused, wherever it is set. Only a start warns instead, of a key with which earlier
releases worked. The keys come from the product's table."""

import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any, NamedTuple

from lib import wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import ROOT, case, check, equal, main, run, running, wait_for
from lib.crowd import basic
from lib.dead_port import dead
from lib.sasl import Guarded
from lib.web import NodeWeb

BROKER, INVALID_CONFIG, INVALID_REQUEST = 4, 40, 42
SET, APPEND = 0, 2
ANY_PORT = "HTTP://127.0.0.1:0"


class Key(NamedTuple):
    name: str
    kind: str
    flags: list[str]
    value: str  # one that it takes
    has_choices: bool


def read_keys(table: str) -> Iterator[Key]:
    for line in pathlib.Path(ROOT, "spec", "configs", table).read_text(encoding="utf-8").splitlines():
        if not line.startswith("ottla."):
            continue
        name, kind, *rest = line.split()
        flags = rest[rest.index("medium") + 1].split(",")
        rule = rest[-1]
        value = "true" if kind == "BOOLEAN" else rule[3:].split(",")[0] if rule.startswith("in:") else "x"
        if kind in ("INT", "LONG"):
            value = rule.split("..")[-1].lstrip(">=")
        name = name.replace(".client.*", ".client.sasl.username").replace(".ssl.*", ".ssl.protocol").replace("*", "x")
        yield Key(name, kind, flags, value, rule.startswith("in:"))


OF_THE_CLUSTER = ("ottla.leader.racks", "ottla.maintenance.x")  # they count only for all brokers: cli/leaders_slow_cases.py
KEYS = [key for key in read_keys("ottla") if key.name not in OF_THE_CLUSTER]
MISSPELT = ["ottla.res.read.only", "ottla.web.listener", "Ottla.rest.read.only", "listener.name.plaintext.ottla.repair.enable"]
MISSPELT_IN_CONSOLE = ["ottla.rest.readonly", "ottla.alerts.webhook", "ottla.connect.group"]
UNREAD_BY_CLIENTS = ["ottla.schemas.client.sasl.user", "ottla.alerts.ssl.truststore.locaton", "ottla.connect.client.request.timeout.ms",
                     "ottla.connect.client.sasl.enabled.mechanisms", "ottla.alerts.ssl.client.auth",
                     "ottla.alerts.client.sasl.oauthbearer.typo"]  # fmt: skip
OF_TOPICS = [key.name for key in read_keys("topic") if key.name not in OF_THE_CLUSTER]


def alter(c: wire.Connection, api: str, resource: str, name: str, value: str | None, operation: int = SET) -> int:
    config: dict[str, Any] = {"name": name, "value": value}
    if api == "IncrementalAlterConfigs":
        config["configOperation"] = operation
    return c.call(api, 1, resources=[{"resourceType": BROKER, "resourceName": resource, "configs": [config]}])["responses"][0]["errorCode"]


def refusal_of(name: str) -> int:
    return INVALID_CONFIG if name == "ottla.link" or name.startswith("ottla.link.") else INVALID_REQUEST


@case(needs=())
def at_run_time() -> None:
    wrong = [(key.name, key.value) for key in KEYS if "read-only" in key.flags]
    wrong += [(name, "true") for name in MISSPELT + MISSPELT_IN_CONSOLE + UNREAD_BY_CLIENTS + OF_TOPICS]
    changing = [key for key in KEYS if "read-only" not in key.flags]
    wrong += [(key.name, "perhaps") for key in changing]
    check(len(wrong) > 90 and changing, "the table was not read")

    with Broker("ottla").start() as broker:
        for address in (broker.bootstrap, f"127.0.0.1:{broker.controller_port}"):
            with wire.Connection(address) as c:
                for api, resource in ((api, resource) for api in ("IncrementalAlterConfigs", "AlterConfigs") for resource in ("1", "")):
                    taken = [name for name, value in wrong if alter(c, api, resource, name, value) != refusal_of(name)]
                    equal(taken, [], f"keys that {api} takes at {address}, for the broker {resource!r}")
                for api, resource in (("AlterConfigs", "1"), ("IncrementalAlterConfigs", "")):
                    equal([alter(c, api, resource, key.name, key.value) for key in changing], [0] * len(changing), "keys that can change")
                equal({alter(c, "IncrementalAlterConfigs", "1", name, "1") for name in OF_THE_CLUSTER}, {INVALID_REQUEST}, "keys of the cluster")
                check(alter(c, "IncrementalAlterConfigs", "1", "ottla.alerts.programs", "/bin/true", APPEND), "an appended value")
                equal(alter(c, "IncrementalAlterConfigs", "1", "my.plugin.key", "x"), 0, "a key that is not ottla's")

        said = refusal("config", "set", "broker", "1", "ottla.rest.read.only=true", "-b", broker.bootstrap)
        check("change the node's server.properties" in said, said)


def refusal(*words: str) -> str:
    """What a command says that must fail before it serves."""
    got = subprocess.run([ottla_binary(), *words], input="", capture_output=True, text=True, timeout=30, check=False)
    check(got.returncode in (1, 2) and not got.stdout, f"{words}: status {got.returncode}, {got.stdout}{got.stderr}")
    return got.stderr


def check_refused(setting: str, by: str) -> None:
    """From a file and from the command line. by: some of the words node, web, web-option and test."""
    with tempfile.TemporaryDirectory() as folder:
        file = os.path.join(folder, "settings")
        pathlib.Path(file).write_text(f"{setting}\n", encoding="utf-8")
        rest = (f"log.dirs={folder}/data", f"listeners=PLAINTEXT://127.0.0.1:{free_port()}", f"ottla.web.listeners={ANY_PORT}")
        node = [word for each in rest for word in ("--override", each)]
        web = ["web", "-b", dead().address, "--listen", ANY_PORT]
        commands = {"node": [["server", *node, "--override", setting], ["server", file, *node]], "test": [["server", "--test", file]],
                    "web": [[*web, "-X", setting], [*web, "--config-file", file]], "web-option": [[*web, "-X", setting]]}  # fmt: skip

        name = setting.split("=")[0]
        for command in (command for word in by.split() for command in commands[word]):
            check(name.lower() in refusal(*command).lower(), f"{command} does not name {name}")


@case(needs=())
def at_the_start() -> None:
    """Samples. own_keys_slow_cases.py has the whole table."""
    check_refused("ottla.rest.readonly=true", "node web test")
    check_refused("ottla.audit.max.bytes=0", "node web-option test")
    check_refused("ottla.value.validation=id", "web-option test")
    check_refused("ottla.connect.client.linger.ms=5", "test")


def check_that_it_starts(settings: dict[str, Any], named: list[str]) -> None:
    """With a console, its registry must work."""
    with Broker("ottla", extra=settings).start() as broker:
        if listener := settings.get("ottla.web.listeners"):
            console = NodeWeb(listener.lower())
            wait_for(lambda: console.ask("/subjects")[0] == 200, "the registry")
        for name in named:
            broker.wait_for_log(name)


def harmless_settings() -> Iterator[tuple[dict[str, Any], list[str]]]:
    """Those of nodes that worked with earlier releases, and the keys among them that need a warning."""
    wrong = dict.fromkeys([*MISSPELT, *UNREAD_BY_CLIENTS, *OF_TOPICS, *OF_THE_CLUSTER, "ottla.sql.thread", "ottla.link"], "perhaps")
    yield {**wrong, "ottla.web.listeners": f"HTTP://127.0.0.1:{free_port()}"}, list(wrong)
    wrong = dict.fromkeys([*MISSPELT_IN_CONSOLE, "ottla.rest.read.only", "ottla.alerts.interval.ms"], "perhaps")
    yield wrong, list(wrong)


@case(needs=())
def a_harmless_key_stops_no_start() -> None:
    for settings, named in harmless_settings():
        check_that_it_starts(settings, named)

    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
        print("ottla.audit.max.bytes=65536", file=file, flush=True)
        wrong = ("--config-file", file.name, "-Xottla.connect.client.linger.ms=5")
        command = [ottla_binary(), "web", "-b", dead().address, "--listen", ANY_PORT, *wrong]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as web:
            address = web.stdout.readline()
            web.terminate()
            said = web.stderr.read()
    check(address.startswith("http://") and "max.bytes: a setting of nodes" in said and "linger.ms has no effect" in said, said)


@case(needs=())
def a_key_that_no_client_reads_leaves_the_registry_its_login() -> None:
    listener = f"HTTP://127.0.0.1:{free_port()}"
    with Guarded(**{"ottla.web.listeners": listener, "ottla.schemas.client.client.id": "registry"}).start():
        console = NodeWeb(listener.lower(), basic("alice", "secret"))
        wait_for(lambda: console.ask("/subjects")[0] == 200, "the registry")


@case(needs=())
def sql_alone_reads_keys_of_the_console() -> None:
    settings = {"ottla.sql.listeners": "PLAINTEXT://127.0.0.1:0", "ottla.rest.open.to.all": "true", "ottla.alerts.cluster.name": "c"}
    with Broker("ottla", extra=settings).start() as broker:
        broker.wait_for_log("ottla.alerts.cluster.name has no effect without")
        broker.stop()
        check("open.to.all has no effect" not in broker.log_tail(1000), "a false warning")


@case(needs=())
def a_node_names_the_keys_of_features_that_are_off() -> None:
    idle = {"ottla.rest.read.only": "true", "ottla.connect.group.id": "g", "ottla.authorizer.log": "/dev/null", "ottla.remote.storage.url": "s3://b"}
    with Broker("ottla", extra=idle).start() as broker:
        for name in idle:
            broker.wait_for_log(f"{name} has no effect without")

    command = [ottla_binary(), "server", "--test", "--override", "ottla.rest.read.only=true"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as server:
        check(any("ottla.rest.read.only has no effect without" in line for line in server.stderr), "the test server does not warn")


@case(needs=())
def a_web_process_that_cannot_start_gives_its_reason() -> None:
    with Broker("ottla", extra={"ottla.web.listeners": ANY_PORT, "ottla.alerts.pagerduty.keys": "short"}).start() as broker:
        broker.wait_for_log("It could not start: ottla.alerts.pagerduty.keys")
        command = [ottla_binary(), "cluster", "health", "-b", broker.bootstrap]

        def report() -> str:
            return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout

        wait_for(lambda: "(ottla.alerts.pagerduty.keys: " in report(), "the reason in the cluster's health")


@contextlib.contextmanager
def test_server(*settings: str) -> Iterator[tuple[subprocess.Popen[str], dict[str, Any]]]:
    command = [ottla_binary(), "server", "--test", *(word for setting in settings for word in ("--override", setting))]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        yield server, json.loads(server.stdout.readline())


def is_read_only(address: str) -> bool:
    return NodeWeb(address.rstrip("/")).ask("/api/session")[1]["read_only"]


@case(needs=())
def the_test_server_has_a_web_process() -> None:
    with test_server(f"ottla.web.listeners={ANY_PORT}", "ottla.sql.listeners=PLAINTEXT://127.0.0.1:0", "ottla.rest.read.only=true") as (server, said):
        check(is_read_only(said["web"]) and said["sql"].startswith("postgresql://127.0.0.1:"), said)
        children = [int(pid) for path in pathlib.Path(f"/proc/{server.pid}/task").glob("*/children") for pid in path.read_text().split()]

        print("registry", file=server.stdin, flush=True)
        check(is_read_only(json.loads(server.stdout.readline())["registry"]), "the registry lacks the node's settings")
    wait_for(lambda: not any(map(running, children)), "the end of its processes")

    check("failed to start" in refusal("server", "--test", "--override", "ottla.web.listeners=FTP://127.0.0.1:0"), "a wrong listener")
    check("remove ottla.web.listeners" in refusal("server", "--test", "--nodes", "2", "--override", f"ottla.web.listeners={ANY_PORT}"), "a cluster")


@case(needs=())
def web_listens_where_its_key_says() -> None:
    port = free_port()
    command = [ottla_binary(), "web", "-b", dead().address, "-X", f"ottla.web.listeners=HTTP://127.0.0.1:{port}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as web:
        address = web.stdout.readline()
        web.terminate()
    equal(address, f"http://127.0.0.1:{port}/\n", "its address")


@case(needs=())
def sql_takes_the_key_that_it_reads() -> None:
    with Broker("ottla").start() as broker:
        check("42" in run([ottla_binary(), "sql", "select 6 * 7", "-b", broker.bootstrap, "-X", "ottla.sql.continuous.username=r"]), "no answer")


if __name__ == "__main__":
    main()
