"""The chart's pods at work, in the model of kubernetes.py."""
import base64
import contextlib
import http.client
import json
import shutil
import signal
import socket
import ssl
import threading
from collections.abc import Iterator
from pathlib import Path

from engine import TIMEOUT, Container, running_engine
from kubernetes import SERVICE, HookFailed, Pod, Release, new_release
from lib.case import Failure, case, check, equal, main, wait_for
from lib.certificates import Authority
from programs import Json

BOOTSTRAP = f"{SERVICE}:9092"
NO_CONSOLE = {"enabled": False}


def ottla(release: Release, *words: str, stdin: str = "") -> str:
    """As by `kubectl exec`."""
    pod = next(iter(release.brokers.values()))
    return pod.exec("ottla", *words, "-b", pod.variables["OTTLA_BOOTSTRAP"], stdin=stdin)


def describe(release: Release) -> Json:
    return json.loads(ottla(release, "cluster", "describe", "--json"))


def partitions(release: Release) -> list[Json]:
    return json.loads(ottla(release, "topic", "describe", "orders", "--json"))[0]["partitions"]


def check_whole(release: Release) -> None:
    """Three voters, and three replicas in sync."""
    quorum = json.loads(ottla(release, "cluster", "quorum", "--json"))
    equal(sorted(each["node"] for each in quorum["nodes"] if each["role"] != "observer"), [0, 1, 2], "voters")
    equal({len(each["isr"]) for each in partitions(release)}, {3}, "replicas in sync")


def refusal(release: Release, **values: object) -> str:
    try:
        release.upgrade(**values)
    except HookFailed as failure:
        return str(failure)
    raise Failure(f"the upgrade to {values} went through")


def lose_with_volume(pod: Pod) -> None:
    pod.stop(signal.SIGKILL)
    pod.remove()
    shutil.rmtree(pod.mounts["/var/lib/kafka/data"])


def wait_for_line(pod: Container, text: str) -> None:
    wait_for(lambda: text in pod.log.read_text(), f"{pod.hostname} says {text}", TIMEOUT)


@contextlib.contextmanager
def load(release: Release) -> Iterator[None]:
    """Another pod writes numbers to `orders` meanwhile. In the end each must be there once."""
    ottla(release, "topic", "create", "orders", "-p", "6")
    client = Container(release.engine, "producer", {}, {})
    producer = client.start("ottla", "produce", "orders", "--idempotent", "-k", ":", "-b", BOOTSTRAP, "--timeout-ms", f"{TIMEOUT}000")
    done = threading.Event()
    sent: list[int] = []

    def feed() -> None:
        assert producer.stdin
        with producer.stdin as pipe:
            while not done.wait(0.02):
                pipe.write(b"%d:%d\n" % (len(sent), len(sent)))
                pipe.flush()
                sent.append(len(sent))

    threading.Thread(target=feed, daemon=True).start()
    try:
        wait_for(lambda: all(each["end"] > 0 for each in partitions(release)), "the first records", TIMEOUT, pause=0.5)
        yield
    finally:
        done.set()
    equal(producer.wait(TIMEOUT), 0, "the producer's exit status")
    equal(sorted(map(int, client.exec("ottla", "consume", "orders", "-e", "-b", BOOTSTRAP).split())), sent, "records")


@case(seconds=400, needs=())
def restarts_lose_nothing() -> None:
    """A rolling restart, then all pods at once."""
    with new_release() as release:
        release.upgrade(racks="zone")
        equal({each["id"]: each["rack"] for each in describe(release)["brokers"]}, {0: "a", 1: "b", 2: "c"}, "racks")

        with load(release):
            before = set(release.brokers.values())
            release.upgrade(config={"log.retention.hours": 72})
            check(before.isdisjoint(release.brokers.values()), "a pod still has the old settings")
            check_whole(release)

            release.delete_brokers(0, 1, 2)
            alone = release.create_broker(1)
            wait_for(lambda: alone.passes("livenessProbe"), "a pod without a quorum is alive", TIMEOUT)
            check(not alone.passes("readinessProbe"), "a pod without a quorum is ready")
            release.delete_brokers(1)
            release.reconcile_brokers()
        check_whole(release)

        console = release.deployments["kafka-console"]
        check("orders" in console.exec("wget", "-qO-", "http://127.0.0.1:8080/topics"), "the console has lost the cluster")
        release.brokers[0].exec("wget", "-qO-", f"http://{console.host.address}:8080/", status=1)


@case(seconds=400, needs=())
def a_pod_that_is_behind_holds_up_restarts() -> None:
    """It serves clients, but is not ready, and the others are ready, but do not stop."""
    with new_release() as release:
        release.upgrade(console=NO_CONSOLE)
        ottla(release, "topic", "create", "orders", "-c", "follower.replication.throttled.replicas=*")
        ottla(release, "config", "set", "broker", "default", "follower.replication.throttled.rate=1")
        release.delete_brokers(2)
        ottla(release, "produce", "orders", stdin=("x" * 9999 + "\n") * 1000)

        behind = release.create_broker(2)
        wait_for_line(behind, "Kafka Server started")
        release.brokers[0].exec("/etc/kafka/kubernetes/before-stop", "2", status=1)
        behind.exec("/etc/kafka/docker/health")
        equal([release.brokers[number].passes("readinessProbe") for number in range(3)], [True, True, False], "ready")

        ottla(release, "config", "unset", "broker", "default", "follower.replication.throttled.rate")
        release.delete_brokers(0)
        check(2 in partitions(release)[0]["isr"], "pod 0 has stopped before pod 2 was in sync")


@case(seconds=400, needs=())
def an_empty_volume_founds_no_second_cluster() -> None:
    """The worst case: the founder loses its volume while all others are down."""
    with new_release() as release:
        release.upgrade(console=NO_CONSOLE)
        cluster = describe(release)["cluster"]
        ottla(release, "topic", "create", "orders", "-p", "3")
        ottla(release, "produce", "orders", stdin="kept\n")
        release.delete_brokers(0, 1, 2)

        shutil.rmtree(release.claim("data", "kafka-0"))
        empty = release.create_broker(0)
        wait_for_line(empty, f"from: kafka-1.{SERVICE} kafka-2")

        data = release.claim("data", "kafka-1") / "kafka-logs"
        data.chmod(0)
        wait_for_line(release.create_broker(1), "may not read it")  # and so does not call itself empty
        release.brokers.pop(1).remove()
        data.chmod(0o755)

        equal(list(empty.mounts["/var/lib/kafka/data"].iterdir()), [], "its volume")
        equal(empty.stop(), 143, "the exit status of a pod that is deleted while it waits")
        release.brokers.pop(0).remove()

        release.reconcile_brokers()
        equal(describe(release)["cluster"], cluster, "the cluster's id")
        check_whole(release)

        lose_with_volume(release.brokers.pop(1))  # now the quorum needs pod 0
        release.reconcile_brokers()
        check_whole(release)
        equal(ottla(release, "consume", "orders", "-e"), "kept\n", "records")


@case(seconds=600, needs=())
def scaling_keeps_replicas_and_quorum() -> None:
    with new_release() as release:
        release.upgrade(console=NO_CONSOLE)
        first = dict(release.brokers)

        def holders() -> set[int]:
            return {broker for each in partitions(release) for broker in each["isr"]}

        with load(release):
            release.upgrade(replicas=5)
            ottla(release, "reassign", "apply", "--watch", *ottla(release, "reassign", "propose").split())
            equal(holders(), {0, 1, 2, 3, 4}, "brokers with replicas")

            ottla(release, "topic", "create", "wide", "-r", "5")
            check("not enough brokers" in refusal(release, replicas=3), "a topic of five replicas is not the reason")
            check("cordoned" not in ottla(release, "config", "describe", "broker", "4"), "the refusal has left broker 4 cordoned")
            check("controllers=3" in refusal(release, controllers=5), "the controllers are not the reason")
            ottla(release, "topic", "delete", "wide")

            release.upgrade(replicas=3)
            equal(sorted(each["id"] for each in describe(release)["brokers"]), [0, 1, 2], "registered brokers")
            equal(release.brokers, first, "pods that were never restarted")
            check_whole(release)

            release.upgrade(replicas=4, balance={"enabled": True})
            wait_for(lambda: 3 in holders(), "the pod that is back with its old volume gets replicas", TIMEOUT, pause=1)


@case(seconds=400, needs=())
def an_upgrade_drains_a_pod_that_kubectl_has_added() -> None:
    """Helm sets the number of pods back. That pod has the only replica, and a rack that looks like JSON."""
    with new_release() as release:
        release.zones = ['{"id":7,"fenced":true}']
        release.upgrade(console=NO_CONSOLE, racks="zone")
        release.create_broker(3).wait_until_ready()
        ottla(release, "topic", "create", "orders", "-p", "4", "-r", "1")
        (number,) = (str(i) for i, each in enumerate(partitions(release)) if each["isr"] == [3])
        ottla(release, "produce", "orders", "-p", number, stdin="kept\n")

        release.upgrade()
        equal(sorted(each["id"] for each in describe(release)["brokers"]), [0, 1, 2], "registered brokers")
        equal(ottla(release, "consume", "orders", "-e"), "kept\n", "records")


@case(seconds=120, needs=())
def an_unknown_answer_stops_scaling_down() -> None:
    with running_engine() as engine:
        stand_in = engine.volume() / "ottla"
        variables = {"PATH": "/mnt:/bin", "REPLICAS": "3", "OLD_REPLICAS": "4"}
        hook = Container(engine, "hook", variables, {"/mnt": stand_in.parent})
        for answer, status in (('{"brokers":[{"id":2,"fenced":false}]}', 0), ('{"brokers":[{"id":2}]}', 1), ("3 active", 1), ("", 1)):
            stand_in.write_text(f"#!/bin/sh\necho '{answer}'\n")
            stand_in.chmod(0o755)
            hook.exec("/etc/kafka/kubernetes/before-upgrade", status=status)


def issue_certificate(release: Release, authority: Authority) -> None:
    for secret, subject, names in (("kafka-tls", "/CN=ottla-node", (f"DNS:{SERVICE}", f"DNS:*.{SERVICE}", "DNS:*.kafka.example.org")),
                                   ("console-tls", "/CN=console", ("DNS:kafka-console",))):  # fmt: skip
        store = Path(authority.sign(subject, names))
        files = {"tls.crt": store.with_suffix(".crt"), "tls.key": store.with_suffix(".key"), "ca.crt": Path(authority.certificate)}
        release.put_secret(secret, {name: path.read_bytes() for name, path in files.items()})


@case(seconds=400, needs=())
def tls_and_logins() -> None:
    with new_release() as release:
        authority = Authority(str(release.engine.volume()))
        issue_certificate(release, authority)
        release.upgrade(replicas=4, tls={"secretName": "kafka-tls"}, auth={"enabled": True}, external={"domain": "kafka.example.org"},
                        console={"service": True, "tlsSecretName": "console-tls"})  # fmt: skip
        for user in ("admin", "alice"):
            ottla(release, "user", "add", user, "-m", "SCRAM-SHA-512", stdin="secret\n")
        ottla(release, "topic", "create", "orders", "-p", "4")
        ottla(release, "produce", "orders", stdin="one\n")

        # The hooks connect with the certificate, too.
        release.upgrade(replicas=3)
        check_whole(release)
        check("tls=true" in refusal(release, auth={}, tls={}, external={}), "TLS is not the reason")

        client = Container(release.engine, "client", {"OTTLA_PASSWORD": "secret"}, {"/mnt": release.secrets["kafka-tls"]})
        consume = ("ottla", "consume", "orders", "-e", "--ca", "/mnt/ca.crt", "-b")
        for address in (BOOTSTRAP, "kafka-0.kafka.example.org:9095"):
            equal(client.exec(*consume, address, "--login", "admin"), "one\n", f"records from {address}")
        client.exec(*consume, BOOTSTRAP, "--login", "alice", status=1)
        client.exec(*consume, f"{SERVICE}:9094", status=1)

        def connect(pod: Pod, port: int) -> ssl.SSLSocket:
            return authority.client().wrap_socket(socket.create_connection((pod.host.address, port), TIMEOUT), server_hostname=pod.names[0])

        def status_of(path: str, login: bytes) -> int:
            connection = http.client.HTTPConnection("kafka-console", 8080)
            with connect(release.deployments["kafka-console"], 8080) as connection.sock:
                connection.request("GET", path, headers={"Authorization": "Basic " + base64.b64encode(login).decode()})
                return connection.getresponse().status

        equal(status_of("/topics", b"admin:wrong"), 401, "the console with a wrong password")
        for path in ("/topics", "/subjects", "/connectors", "/api/alerts"):
            wait_for(lambda: status_of(path, b"admin:secret") == 200, f"the console's {path}", TIMEOUT, pause=1)

        console = release.deployments["kafka-console"]
        equal(console.exec("ls", "/etc/kafka/secrets", "/mnt/shared/config").split()[1::2], ["ca.crt", "console.properties"], "its files")
        console.exec("ottla", "consume", "orders", "-e", "--ca", "/etc/kafka/secrets/ca.crt", "-X", "sasl.mechanism=SCRAM-SHA-512", "-b", BOOTSTRAP,
                     "--login", "kafka-console", "--login-file", "/mnt/password/password", status=1)  # fmt: skip

        def serial_number(pod: Pod, port: int) -> object:
            with connect(pod, port) as connection:
                return (connection.getpeercert() or {})["serialNumber"]

        before = [(pod, port, serial_number(pod, port)) for pod, port in ((release.brokers[0], 9092), (console, 8080))]
        issue_certificate(release, authority)
        for pod, port, old in before:
            wait_for(lambda: serial_number(pod, port) != old, f"the renewed certificate on {pod.hostname}", TIMEOUT, pause=0.5)


@case(seconds=400, needs=())
def the_consoles_user_takes_over_from_the_nodes_key() -> None:
    """In earlier releases the console has created its topics, and run connectors, as a super user."""
    with new_release() as release:
        issue_certificate(release, Authority(str(release.engine.volume())))
        release.upgrade(replicas=1, controllers=1, tls={"secretName": "kafka-tls"}, auth={"enabled": True}, console=NO_CONSOLE)
        ottla(release, "user", "add", "admin", "-m", "SCRAM-SHA-512", stdin="secret\n")
        ottla(release, "topic", "create", "orders")
        ottla(release, "produce", "orders", stdin="one\n")

        broker, settings = release.brokers[0], {"ottla.connect.allowed.paths": "/tmp", "ottla.connect.host.name": "console"}
        earlier = Container(release.engine, "earlier", broker.variables, broker.mounts | {"/tmp": release.engine.volume()})
        earlier.start("ottla", "web", "--listen=HTTP://127.0.0.1:8080", *(f"-X{key}={value}" for key, value in settings.items()))
        wait_for_line(earlier, "http://127.0.0.1:8080")
        earlier.exec("ottla", "connector", "create", "out", "connector.class=FileStreamSink", "topics=orders", "file=/tmp/copy",
                     "value.converter=StringConverter", "--web", "http://127.0.0.1:8080")  # fmt: skip
        equal(earlier.stop(), 0, "the exit status of the earlier console")

        release.upgrade(console={"config": settings})
        console = release.deployments["kafka-console"]
        ottla(release, "produce", "orders", stdin="two\n")
        copy = console.mounts["/tmp"] / "copy"
        wait_for(lambda: copy.exists() and "two" in copy.read_text(), "the connector to go on", TIMEOUT)

        header = "Authorization: Basic " + base64.b64encode(b"admin:secret").decode()
        request = ("wget", "-qO-", "--header", header, "--header", "Content-Type: application/json", "--post-data")
        console.exec(*request, '{"schema": "\\"int\\""}', "http://127.0.0.1:8080/subjects/orders-value/versions")
        check("Denied" not in broker.log.read_text(), "the console lacks a right")


@case(seconds=400, needs=())
def only_an_owner_of_queries_runs_one() -> None:
    with new_release(with_sql=True) as release:
        issue_certificate(release, Authority(str(release.engine.volume())))
        release.upgrade(replicas=1, controllers=1, tls={"secretName": "kafka-tls"}, auth={"enabled": True}, console={"queryOwners": ["alice"]},
                        env=[{"name": "KAFKA_DELEGATION_TOKEN_SECRET_KEY", "value": "not random in a test"}])  # fmt: skip
        for topic in ("orders", "copies"):
            ottla(release, "topic", "create", topic)
        for user in ("alice", "bob"):
            ottla(release, "user", "add", user, "-m", "SCRAM-SHA-512", stdin="secret\n")
            ottla(release, "acl", "add", user, "read,write", "topic", "*")
        ottla(release, "produce", "orders", stdin='{"n": 7}\n')

        def is_created_by(user: str) -> bool:
            sql = f"create continuous query of_{user} with (start = 'earliest') as insert into copies select n from orders"
            login = "Authorization: Basic " + base64.b64encode(f"{user}:secret".encode()).decode()
            request = ("wget", "-qO-", "--header", login, "--header", "Content-Type: application/json", "--post-data", json.dumps({"sql": sql}))
            answer = release.deployments["kafka-console"].exec("sh", "-c", '"$@" 2>&1 || true', "ask", *request, "http://127.0.0.1:8080/api/sql")
            print(answer)
            return "CREATE CONTINUOUS QUERY" in answer

        wait_for(lambda: is_created_by("alice"), "her query to be created", TIMEOUT, pause=1)
        wait_for(lambda: "7" in ottla(release, "consume", "copies", "-e"), "its output", TIMEOUT, pause=1)
        check(not is_created_by("bob"), "a user who is no owner has created one")


@case(seconds=200, needs=())
def a_single_node() -> None:
    with new_release() as release:
        release.upgrade(replicas=1, controllers=1, racks="zone", console={"service": True})
        ottla(release, "topic", "create", "orders")
        ottla(release, "produce", "orders", stdin="one\n")
        equal(ottla(release, "consume", "orders", "-e", "-g", "readers"), "one\n", "records")
        check("orders" in release.brokers[0].exec("wget", "-qO-", "http://kafka-console:8080/topics"), "the console's topics")

        release.delete_brokers(0)
        release.zones = [""]
        wait_for_line(release.create_broker(0), "has no label topology.kubernetes.io/zone")


if __name__ == "__main__":
    main()
