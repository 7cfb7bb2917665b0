"""The container image, unpacked and run without an engine: as a user of its own, in a network of its own, with the variables, files
and commands that people and Testcontainers' modules give to apache/kafka and to Confluent's images. Each case waits for what that
module waits for, and then does the main job from outside."""
import contextlib
import filecmp
import glob
import itertools
import json
import os
import re
import signal
import ssl
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator

from lib import bound, sasl
from lib.case import case, check, equal, main, run, wait_for
from shared import PACKAGING, alone, check_licences, job, older, own_network, release, sql_command, sql_job, why_no_network

USER = 1000
HOST = "c0ffee"  # the container's name
CLUSTER = "4L6g3nShT-eMCtK--X86sw"
ONE = {"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1", "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1", "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
       "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0", "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
       "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER"}  # fmt: skip
WITH_CONTROLLER = {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT", "KAFKA_NODE_ID": "1",
                   "KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
                   "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094"}  # fmt: skip
RUNNING = r"Transitioning from RECOVERY to RUNNING"


def image() -> str:
    """The image's tar, made again if something in it is."""
    program, path = release(), os.path.join(os.environ["BUILD"], "ottla-image.tar")
    sources = glob.glob(os.path.join(PACKAGING, "image", "**"), recursive=True)
    with alone("image"):
        if older(path, program, *sources):
            run([os.path.join(PACKAGING, "image", "build"), program, os.environ["BUILD"]])
    return path


class Container:
    """The unpacked image, and its command when it runs."""

    def __init__(self, folder: str):
        self.root, self.log = os.path.join(folder, "root"), os.path.join(folder, "log")
        with tarfile.open(image()) as tar:
            self.manifest = json.loads(self.member(tar, "manifest.json"))[0]
            self.config = json.loads(self.member(tar, self.manifest["Config"]))["config"]
            layer = self.member(tar, self.manifest["Layers"][0])
        os.mkdir(self.root)
        run(["tar", "-C", self.root, "-xp", "--numeric-owner"], stdin=layer)
        for name in ("proc", "dev"):  # an engine makes them
            os.mkdir(os.path.join(self.root, name))
        self.write("/etc/hosts", f"127.0.0.1 localhost {HOST}\n")
        self.process: subprocess.Popen[bytes] | None = None
        self.volumes: list[str] = []  # folders of the root that are mounted on themselves

    def write(self, path: str, text: str, mode: int = 0o644) -> None:
        """Like `docker cp`: as root, and under another name first, as it is looked for."""
        path = self.root + path
        with open(path + "~", "w", encoding="utf-8") as f:
            f.write(text)
        os.chmod(path + "~", mode)
        os.rename(path + "~", path)

    def member(self, tar: tarfile.TarFile, name: str) -> bytes:
        file = tar.extractfile(name)
        assert file
        return file.read()

    def command(self, words: list[str], variables: dict[str, str], *options: str) -> list[str]:
        values = dict(v.split("=", 1) for v in self.config["Env"]) | variables
        options = (*(word for volume in self.volumes for word in ("--bind", self.root + volume, volume)), *options)
        return ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "bwrap", "--bind", self.root, "/", "--proc", "/proc",
                "--dev", "/dev", "--unshare-pid", "--unshare-uts", "--unshare-user", "--hostname", HOST, "--chdir", self.config["WorkingDir"],
                "--clearenv", *(w for k, v in values.items() for w in ("--setenv", k, v)), "--die-with-parent", *options, "--", *words]  # fmt: skip

    def start(self, words: list[str] | None = None, **variables: str) -> None:
        with open(self.log, "wb") as log:
            command = self.command(words or self.config["Cmd"], variables, "--as-pid-1")
            self.process = bound.popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def text(self) -> str:
        with open(self.log, encoding="utf-8", errors="replace") as f:
            return f.read()

    def says(self, pattern: str) -> None:
        assert self.process
        process = self.process
        wait_for(lambda: re.search(pattern, self.text()) or process.poll() is not None, f"{pattern} in\n{self.text()}", 30)
        check(re.search(pattern, self.text()), lambda: f"no {pattern} in\n{self.text()}")

    def first(self) -> int:
        """The process that is number 1 inside."""
        assert self.process
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children", encoding="ascii") as f:
            return int(f.read().split()[0])

    def inside(self, *words: str, status: int = 0) -> str:
        return run(self.command(list(words), {}), status=status)

    def end(self) -> None:
        if self.process and self.process.poll() is None:
            os.kill(self.first(), signal.SIGKILL)
            self.process.wait(20)


@contextlib.contextmanager
def container() -> Iterator[Container]:
    with tempfile.TemporaryDirectory(prefix="ottla-image-") as folder:
        os.chmod(folder, 0o755)
        one = Container(folder)
        try:
            yield one
        finally:
            one.end()


def testcontainers(port: int, script: str, begin: str, then: str, waits: str, entry: list[str], **variables: str) -> None:
    """A module starts a shell that waits for a script; it writes the script when it knows the port that clients reach."""
    with container() as one:
        one.start([*entry, f"while [ ! -f {script} ]; do sleep 0.1; done; {begin}{script}"], **variables)
        one.write(script, then, 0o777)
        one.says(waits)
        job(port)


def advertised(port: int, broker: int, host: str = HOST) -> str:
    return f"export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:{port},BROKER://{host}:{broker}\n"


@case(needs=())
def testcontainers_java() -> None:
    """org.testcontainers.kafka.KafkaContainer 2.0.3."""
    listeners = "PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094"
    testcontainers(9092, "/tmp/testcontainers_start.sh", "", "#!/bin/bash\n" + advertised(9092, 9093) + "/etc/kafka/docker/run \n", RUNNING,
                   ["sh", "-c"], CLUSTER_ID=CLUSTER, KAFKA_LISTENERS=listeners, **ONE, **WITH_CONTROLLER)  # fmt: skip


@case(needs=())
def testcontainers_java_confluent() -> None:
    """org.testcontainers.kafka.ConfluentKafkaContainer 2.0.3, with a second listener."""
    listeners = "TC-0://kafka:19092,PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094"
    protocols = WITH_CONTROLLER["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] + ",TC-0:PLAINTEXT"
    then = "#!/bin/bash\n" + advertised(9092, 9093).replace("\n", ",TC-0://kafka:19092\n") + "/etc/confluent/docker/run \n"
    variables = WITH_CONTROLLER | {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": protocols, "KAFKA_LISTENERS": listeners.replace("kafka:", "localhost:")}
    testcontainers(9092, "/tmp/testcontainers_start.sh", "", then, RUNNING, ["sh", "-c"], CLUSTER_ID=CLUSTER, **ONE, **variables)


ZOOKEEPER = """echo 'clientPort=2181' > zookeeper.properties
echo 'dataDir=/var/lib/zookeeper/data' >> zookeeper.properties
echo 'dataLogDir=/var/lib/zookeeper/log' >> zookeeper.properties
zookeeper-server-start zookeeper.properties &
"""
OLD = {"KAFKA_BROKER_ID": "1", "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092",
       "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT"}  # fmt: skip
NEW = OLD | WITH_CONTROLLER | {"CLUSTER_ID": CLUSTER, "KAFKA_LISTENERS": OLD["KAFKA_LISTENERS"] + ",CONTROLLER://0.0.0.0:9094"}
FORMAT = "sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure\n" \
         "echo 'kafka-storage format --ignore-formatted -t {} -c /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure\n"  # fmt: skip


@case(needs=())
def testcontainers_python() -> None:
    """testcontainers 4.15.0, KafkaContainer().with_kraft()."""
    then = "#!/bin/bash\n" + FORMAT.format(CLUSTER) + advertised(9093, 9092, "$(hostname -i)")
    then += ". /etc/confluent/docker/bash-config\n/etc/confluent/docker/configure\n/etc/confluent/docker/launch"
    testcontainers(9093, "/tc-start.sh", "sh ", then, r"Kafka Server started", ["sh", "-c"], **ONE, **NEW)


@case(needs=())
def testcontainers_python_zookeeper() -> None:
    """testcontainers 4.15.0, KafkaContainer(): for a Kafka that had a ZooKeeper."""
    then = "#!/bin/bash\n" + ZOOKEEPER + "export KAFKA_ZOOKEEPER_CONNECT='localhost:2181'\n" + advertised(9093, 9092, "$(hostname -i)")
    then += ". /etc/confluent/docker/bash-config\n/etc/confluent/docker/configure\n/etc/confluent/docker/launch"
    testcontainers(9093, "/tc-start.sh", "sh ", then, r"\[KafkaServer id=\d+\] started", ["sh", "-c"], **ONE, **OLD)


@case(needs=())
def testcontainers_go() -> None:
    """testcontainers-go/modules/kafka 0.40.0."""
    then = "#!/bin/bash\nsource /etc/confluent/docker/bash-config\n" + advertised(9093, 9092) + "echo Starting Kafka KRaft mode\n"
    then += FORMAT.format('"$(kafka-storage random-uuid)"') + "echo '' > /etc/confluent/docker/ensure\n"
    then += "/etc/confluent/docker/configure\n/etc/confluent/docker/launch"
    variables = {k: v for k, v in NEW.items() if k != "CLUSTER_ID"} | {"KAFKA_REST_BOOTSTRAP_SERVERS": NEW["KAFKA_LISTENERS"]}
    testcontainers(9093, "/usr/sbin/testcontainers_start.sh", "bash ", then, RUNNING, ["sh", "-c"], **ONE, **variables)


def node(then: str, **variables: str) -> None:
    """It waits until the shell speaks, and in the end until something listens, which it finds out in three ways at once."""
    with container() as one:
        script = "/tmp/testcontainers_start.sh"
        one.start(["sh", "-c", f"echo 'Waiting for script...'; while [ ! -f {script} ]; do sleep 0.1; done; {script}"], **ONE, **variables)
        one.says("Waiting for script")
        one.write(script, "#!/bin/bash\n" + advertised(9093, 9092) + then + "/etc/confluent/docker/run \n", 0o777)
        one.says("Kafka Server started")
        tables = one.inside("/bin/sh", "-c", "cat /proc/net/tcp* | awk '{print $2}' | grep -i ':0*2385'")
        check(tables, "the port is in /proc/net/tcp")
        job(9093)


@case(needs=())
def testcontainers_node() -> None:
    """@testcontainers/kafka 12.2.0, new KafkaContainer("ottla:8.0.0")."""
    node("", KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE="false", **NEW)


@case(needs=())
def testcontainers_node_zookeeper() -> None:
    """@testcontainers/kafka 12.2.0 with a tag below 8: for a Kafka that had a ZooKeeper."""
    node("echo '' > /etc/confluent/docker/ensure \n" + ZOOKEEPER, KAFKA_ZOOKEEPER_CONNECT="localhost:2181", **OLD)


def healthy(one: Container) -> bool:
    test = one.config["Healthcheck"]["Test"]
    equal(test[0], "CMD", "kind of health check")
    return subprocess.run(one.command(test[1:], {}), check=False, capture_output=True).returncode == 0


@case(needs=())
def without_settings() -> None:
    """Without a variable, as a user: a node that stands alone, is healthy, has Kafka's tools, and stops cleanly as process 1."""
    with container() as one:
        check(not healthy(one), "healthy before it runs")
        one.start()
        one.says(RUNNING)
        wait_for(lambda: healthy(one), "healthy")
        job(9092)
        listed = one.inside("/opt/kafka/bin/kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--list").split()
        check("orders" in listed, f"topics {listed}")
        equal(one.inside("bash", "-c", 'echo "$0 $1" && id -u', "a", "b c").split("\n")[:2], ["a b c", str(USER)], "bash")
        os.kill(one.first(), signal.SIGTERM)
        assert one.process
        equal(one.process.wait(20), 0, "status")
        check("server: stopped" in one.text(), one.text)
        check(os.path.getsize(image()) < 125e6, "the image is larger than 125 MB")


@case(needs=())
def sql() -> None:
    """At a listener that a variable opens, and by the command inside."""
    with container() as one:
        check_licences(f"{one.root}/usr/lib/ottla")
        one.start(None, KAFKA_OTTLA_SQL_LISTENERS="PLAINTEXT://127.0.0.1:5432", KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS="0")
        one.says(RUNNING)
        job(9092)
        sql_job(5432)
        sql_command(one.command(["ottla"], {}), "localhost:9092")


@case(needs=())
def libpq_can_be_loaded() -> None:
    """The image's own dynamic linker finds all that it needs."""
    with container() as one:
        linker, library = (glob.glob(f"{one.root}/**/{name}", recursive=True)[0].removeprefix(one.root) for name in ("ld-linux*", "libpq.so.5"))
        found = one.inside(linker, "--list", library)
        check("libssl" in found and "not found" not in found, found)


@case(needs=())
def variables_and_files() -> None:
    """What counts, and how names are written: the mounted file, then variables; passwords come from files."""
    with container() as one:
        one.write("/etc/kafka/secrets/word", "secret\n")
        one.write("/mnt/shared/config/server.properties", "node.id=7\nnum.partitions=2")
        settings = "/etc/kafka/docker/settings"
        got = run(one.command([settings], {"KAFKA_NUM_PARTITIONS": "5", "KAFKA_A___B__C_D": "x=y z", "KAFKA_HEAP_OPTS": "-Xmx1G",
                                           "KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM": "", "KAFKA_SSL_KEYSTORE_FILENAME": "k.jks",
                                           "KAFKA_SSL_KEYSTORE_CREDENTIALS": "word",
                                           "KAFKA_ADVERTISED_LISTENERS": "SSL://h1:9093,B://h2:9094"})).split("\n")  # fmt: skip
        equal(got[:2], ["node.id=7", "num.partitions=2"], "the file comes first")
        wanted = {"num.partitions=5", "a-b_c.d=x=y z", "ssl.endpoint.identification.algorithm=", "ssl.keystore.location=/etc/kafka/secrets/k.jks",
                  "ssl.keystore.password=secret", "listeners=SSL://0.0.0.0:9093,B://0.0.0.0:9094", "advertised.listeners=SSL://h1:9093,B://h2:9094",
                  "ottla.http.listeners=HTTP://localhost:9644"}  # fmt: skip
        equal(set(got[2:]) - {""}, wanted, "what variables say")
        one.inside("/etc/kafka/docker/run", "KAFKA_SSL_KEY_CREDENTIALS=missing", "KAFKA_ADVERTISED_LISTENERS=SSL://h:9093", status=1)


@case(needs=())
def the_files_that_people_edit() -> None:
    """Scripts change the default file, or format and start with the distribution's. Volumes are mounted where its data is."""
    default = "/etc/kafka/docker/server.properties"

    def log_dirs(one: Container) -> str:
        return re.findall(r"^log\.dirs=(.*)", one.inside("/etc/kafka/docker/settings"), re.M)[-1]

    with container() as one:
        equal(log_dirs(one), "/var/lib/kafka/data/kafka-logs", "the data")
        one.inside("kafka-storage.sh", "format", "--standalone", "-t", CLUSTER, "-c", "/opt/kafka/config/server.properties")
        equal(log_dirs(one), "/tmp/kraft-combined-logs", "the data that a script has formatted")
        one.inside("mkdir", "/tmp/kafka-logs")
        equal(log_dirs(one), "/tmp/kafka-logs", "the data beside a volume")
        one.start(["sh", "-c", f"sed -i 's/:9092/:19092/' {default} && exec /etc/kafka/docker/run"])
        one.says(RUNNING)
        check("localhost:19092" in one.inside("ottla", "cluster", "describe", "-b", "localhost:19092"), "the edited address is not advertised")


@case(needs=())
def secrets() -> None:
    """One file may hold all passwords. Without a listener called SSL, the files only fill gaps, as apache/kafka does not read them."""
    with container() as one:
        one.write("/etc/kafka/secrets/word", "\ufeffsecret\r\n")
        one.write("/etc/kafka/secrets/empty", "")

        def passwords(**variables: str) -> dict[str, str]:
            lines = run(one.command(["/etc/kafka/docker/settings"], variables)).split("\n")
            return dict(line.removeprefix("ssl.").split(".password=") for line in lines if ".password=" in line)

        equal(passwords(KAFKA_ADVERTISED_LISTENERS="SSL://h:9093", KAFKA_SSL_CLIENT_AUTH="required", KAFKA_SSL_KEY_CREDENTIALS="word",
                        KAFKA_SSL_KEYSTORE_CREDENTIALS="word", KAFKA_SSL_KEYSTORE_PASSWORD="loses", KAFKA_SSL_TRUSTSTORE_CREDENTIALS="empty"),
              {"key": "secret", "keystore": "secret", "truststore": ""}, "with a listener called SSL")  # fmt: skip
        equal(passwords(KAFKA_ADVERTISED_LISTENERS="OUTSIDE://h:9093", KAFKA_SSL_KEY_CREDENTIALS="word", KAFKA_SSL_KEYSTORE_CREDENTIALS="word",
                        KAFKA_SSL_KEYSTORE_PASSWORD="wins", KAFKA_SSL_TRUSTSTORE_CREDENTIALS="missing"),
              {"key": "secret", "keystore": "wins"}, "without one")  # fmt: skip


@case(needs=())
def only_advertised_listeners() -> None:
    """The variables of compose files, and the port at which a client then arrives."""
    two = "PLAINTEXT://localhost:29093,PLAINTEXT_HOST://localhost:9092"
    named = {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,OUTSIDE:PLAINTEXT", "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER"}
    for advertises, more, port in [(two, {}, 9092), ("BROKER://localhost:9093,OUTSIDE://localhost:9094\n", named, 9094),
                                   ("PLAINTEXT://localhost:19092", {}, 19092), ("PLAINTEXT://localhost:19092", {"KAFKA_LISTENERS": ""}, 9092),
                                   ("PLAINTEXT://localhost:9092,BROKER://localhost:9093", ONE | WITH_CONTROLLER, 9092)]:  # fmt: skip
        with container() as one:
            one.start(None, KAFKA_ADVERTISED_LISTENERS=advertises, **{"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0", **more})
            one.says(r"started \(kafka\.server\.KafkaRaftServer\)")
            job(port)


@case(needs=())
def a_value_of_several_lines() -> None:
    """A JAAS configuration as a block of YAML, with and without backslashes, under a variable's name that no shell can have."""
    module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    for line_end in (" \\\n  ", "\n  ", " \\\r\n"):
        jaas = line_end.join([module, 'username="alice"', 'password="a"', 'user_alice="a";\n'])
        with container() as one:
            one.start(None, KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://localhost:9092,OUT-1://localhost:9094", KAFKA_SASL_ENABLED_MECHANISMS="PLAIN",
                      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="PLAINTEXT:PLAINTEXT,OUT-1:SASL_PLAINTEXT",
                      **{"KAFKA_LISTENER_NAME_OUT-1_PLAIN_SASL_JAAS_CONFIG": jaas})  # fmt: skip
            one.says(RUNNING)
            with sasl.Connection("127.0.0.1:9094", "PLAIN", "alice", "a") as connection:
                equal(len(connection.call("Metadata", 1, topics=[])["brokers"]), 1, "brokers that alice sees")


def leave_data(one: Container, folder: str) -> None:
    """A stopped node with the id 1, whose cluster has the topic `kept`."""
    for path in itertools.accumulate(folder.split("/")[1:], os.path.join, initial=one.root):
        if not os.path.exists(path):
            os.mkdir(path)
            os.chown(path, USER, USER)
    one.start(None, KAFKA_LOG_DIRS=folder, CLUSTER_ID=CLUSTER)
    one.says(RUNNING)
    one.inside("ottla", "topic", "create", "kept", "-b", "localhost:9092")
    one.end()


def topics(one: Container) -> list[str]:
    one.says(RUNNING)
    return one.inside("kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--list").split()


@case(needs=())
def the_data_of_confluents_image() -> None:
    volume = "/var/lib/kafka/data"
    with container() as one:
        leave_data(one, volume)
        one.start(None, KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://localhost:9092", CLUSTER_ID=CLUSTER)
        equal(topics(one), ["kept"], "the topics")
        one.end()

        # An earlier version has formatted a cluster beside it, which may be in use by now.
        leave_data(one, f"{volume}/kafka-logs")
        one.start()
        one.says(f"warning: the node uses {volume}/kafka-logs, but {volume} has data, too")


@case(needs=())
def the_data_of_other_images_is_not_overlooked() -> None:
    """wurstmeister's, Debezium's, Strimzi's, and confluent-local's."""
    for folder in ("/kafka/kafka-logs-c0ffee", "/kafka/data/1", "/var/lib/kafka/data/kafka-log0", "/tmp/kraft-combined-logs"):
        with container() as one:
            leave_data(one, folder)
            one.start(None, KAFKA_NUM_PARTITIONS="1")
            one.says(f"error: .* set KAFKA_LOG_DIRS={folder}\\.")
            assert one.process
            equal((one.process.wait(20), os.path.exists(f"{one.root}/var/lib/kafka/data/kafka-logs")), (1, False), "status, and a new cluster")


BITNAMI = {"KAFKA_CFG_NODE_ID": "1", "KAFKA_CFG_PROCESS_ROLES": "controller,broker", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093",
           "KAFKA_CFG_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094", "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
           "KAFKA_CFG_ADVERTISED_LISTENERS": "PLAINTEXT://:9092,EXTERNAL://localhost:9094", "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
           "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,EXTERNAL:PLAINTEXT",
           "KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS": "0", "KAFKA_ENABLE_KRAFT": "yes", "ALLOW_PLAINTEXT_LISTENER": "yes"}  # fmt: skip


@case(needs=())
def a_compose_file_for_bitnamis_image() -> None:
    with container() as one:
        one.volumes = ["/bitnami"]
        leave_data(one, "/bitnami/kafka/data")
        one.start(None, **BITNAMI)
        equal(topics(one), ["kept"], "the topics")
        job(9094)
        one.inside("/opt/bitnami/kafka/bin/kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--list")


@case(needs=())
def a_stray_variable_of_bitnami_changes_only_its_setting() -> None:
    with container() as one:
        command = one.command(["/etc/kafka/docker/settings"], {"KAFKA_PROCESS_ROLES": "broker", "KAFKA_CFG_NUM_PARTITIONS": "3"})
        settings = run(command)
        check("num.partitions=3" in settings and "replication.factor" not in settings, settings)

        leave_data(one, "/var/lib/kafka/data/kafka-logs")
        run(one.command(["/etc/kafka/docker/settings"], {"KAFKA_CFG_LOG_DIRS": "/tmp/elsewhere"}), status=1)
        run(one.command(["/etc/kafka/docker/settings"], {"KAFKA_CFG_LOG_DIRS": "/tmp/elsewhere", "KAFKA_LOG_DIRS": "/tmp/elsewhere"}))


@case(needs=())
def bitnamis_logins() -> None:
    protocols = "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT,EXTERNAL:SASL_PLAINTEXT"
    with container() as one:
        one.volumes = ["/bitnami/kafka"]
        one.write("/etc/kafka/secrets/passwords", "a,b\n")
        one.start(None, **BITNAMI | {"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": protocols}, KAFKA_KRAFT_CLUSTER_ID=CLUSTER,
                  KAFKA_CLIENT_USERS="alice,bob", KAFKA_CLIENT_PASSWORDS_FILE="/etc/kafka/secrets/passwords",
                  KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL="PLAIN", KAFKA_CONTROLLER_USER="controller", KAFKA_CONTROLLER_PASSWORD="c",
                  KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL="PLAIN", KAFKA_INTER_BROKER_USER="broker",
                  KAFKA_INTER_BROKER_PASSWORD="d")  # fmt: skip
        one.says(RUNNING)
        for mechanism, user, password in (("PLAIN", "alice", "a"), ("SCRAM-SHA-256", "bob", "b"), ("SCRAM-SHA-512", "alice", "a")):
            with sasl.Connection("127.0.0.1:9094", mechanism, user, password) as connection:
                equal(connection.call("Metadata", 4, topics=[])["clusterId"], CLUSTER, f"the cluster that {user} sees")
        check(os.path.exists(f"{one.root}/bitnami/kafka/data/meta.properties"), "the data is not in the volume")


@case(needs=())
def bitnamis_certificates_and_file() -> None:
    certificates = "/opt/bitnami/kafka/config/certs"
    tls = BITNAMI | {"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,EXTERNAL:SSL"}
    with container() as one:

        def settings(**variables: str) -> dict[str, str]:
            return dict(line.split("=", 1) for line in run(one.command(["/etc/kafka/docker/settings"], variables)).splitlines() if line)

        got = settings(**tls, KAFKA_CERTIFICATE_PASSWORD="secret", KAFKA_TLS_EXTERNAL_CLIENT_AUTH="requested")
        wanted = {"ssl.keystore.location": f"{certificates}/kafka.keystore.jks", "ssl.truststore.location": f"{certificates}/kafka.truststore.jks",
                  "ssl.key.password": "secret", "ssl.keystore.password": "secret", "ssl.truststore.password": "secret",
                  "ssl.client.auth": "required", "listener.name.external.ssl.client.auth": "requested"}  # fmt: skip
        equal({name: value for name, value in got.items() if re.search("ssl|tls|certificate", name)}, wanted, "the settings for TLS")

        os.makedirs(folder := one.root + certificates)
        run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
             "-keyout", f"{folder}/kafka.keystore.key", "-out", f"{folder}/kafka.keystore.pem"])  # fmt: skip
        os.link(f"{folder}/kafka.keystore.pem", f"{folder}/kafka.truststore.pem")
        os.chmod(f"{folder}/kafka.keystore.key", 0o644)
        one.start(None, **tls, KAFKA_TLS_TYPE="PEM", KAFKA_TLS_CLIENT_AUTH="none")
        one.says(RUNNING)
        check(ssl.get_server_certificate(("127.0.0.1", 9094), ca_certs=f"{folder}/kafka.truststore.pem"), "no certificate")

        one.write("/opt/bitnami/kafka/config/server.properties", "authorizer.class.name=any\n")
        equal(settings().get("authorizer.class.name"), "any", "a setting of the mounted file")


@case(needs=())
def public_authorities_are_trusted() -> None:
    with container() as one:
        trusted = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        trusted.load_verify_locations(cadata=one.inside("cat", "/etc/ssl/certs/ca-certificates.crt"))
        check("ISRG Root X1" in str(trusted.get_ca_certs()), "the authority of Let's Encrypt is missing")


@case(needs=())
def same_bytes() -> None:
    """One commit, one image."""
    with tempfile.TemporaryDirectory() as folder:
        files = [os.path.join(folder, name, "ottla-image.tar") for name in ("one", "two")]
        for file in files:
            run([os.path.join(PACKAGING, "image", "build"), release(), os.path.dirname(file)])
        check(filecmp.cmp(*files, shallow=False), "two images differ")


def why_not() -> str | None:
    """Why the image cannot run here; None: it can."""
    if os.geteuid():
        return "the image is unpacked as root"
    return why_no_network(["setpriv", f"--reuid={USER}", "--clear-groups", "bwrap", "--ro-bind", "/", "/", "true"])


if __name__ == "__main__":
    if sys.argv[1:] != ["--list"]:
        own_network(why_not)
    main()
