"""`pip install git+URL` of this repository into an environment of its own, and there pytest with a real client: the main job, the log of a
server under a failed test, time that moves, a server for each worker, and what is left after kill -9. Its types are checked, too."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap

import hardening
from lib.case import ROOT, case, check, equal, main, run, running, wait_for
from shared import COMPILE_SECONDS

TESTS = """
    import subprocess
    import urllib.request

    import pytest
    from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
    from kafka.admin import NewTopic


    def topics(kafka):
        consumer = KafkaConsumer(bootstrap_servers=kafka.bootstrap)
        names = consumer.topics()
        consumer.close()
        return names


    def send(kafka, topic, *values):
        producer = KafkaProducer(bootstrap_servers=kafka.bootstrap)
        for value in values:
            producer.send(topic, value).get(10)
        producer.close()


    def create(kafka, name, copies=1, **configs):
        admin = KafkaAdminClient(bootstrap_servers=kafka.bootstrap)
        settings = {key.replace("_", "."): str(value) for key, value in configs.items()}
        admin.create_topics([NewTopic(name, num_partitions=1, replication_factor=copies, topic_configs=settings)])
        admin.close()


    def read(kafka, topic, count, group=None):
        consumer = KafkaConsumer(
            topic, bootstrap_servers=kafka.bootstrap, group_id=group, auto_offset_reset="earliest", consumer_timeout_ms=10000
        )
        got = []
        while len(got) < count:
            got.append(next(consumer).value)
        return consumer, got


    @pytest.mark.parametrize("turn", [1, 2])
    def test_main_job(kafka, turn):
        assert topics(kafka) == set()  # also after the test before
        create(kafka, "orders")
        send(kafka, "orders", b"one", b"two")
        subprocess.run(["ottla", "produce", "-b", kafka.bootstrap, "orders"], input=b"three", check=True)
        consumer, got = read(kafka, "orders", 3, "shop")
        consumer.close()
        assert got == [b"one", b"two", b"three"]


    def test_retention(kafka):
        create(kafka, "hour", retention_ms=3600000)
        send(kafka, "hour", b"old")
        kafka.advance(3601)
        send(kafka, "hour", b"new")
        consumer, got = read(kafka, "hour", 1)
        consumer.close()
        assert got == [b"new"]


    def test_session(kafka):
        create(kafka, "t")
        send(kafka, "t", b"x")
        consumer, _ = read(kafka, "t", 1, "silent")
        kafka.advance(46)  # its session is over after 45 seconds
        other, got = read(kafka, "t", 1, "silent")
        assert got == [b"x"]
        other.close()
        consumer.close()


    def test_registry(kafka):
        with urllib.request.urlopen(kafka.registry() + "/subjects") as answer:
            assert answer.read() == b"[]"


    @pytest.mark.parametrize("node", [1, 2, 3])
    def test_auto_created_topic(kafka_cluster, node):
        send(kafka_cluster, "auto", b"x")
        kafka_cluster.kill_node(node)
        send(kafka_cluster, "auto", b"y")


    def test_cluster(kafka_cluster):
        create(kafka_cluster, "t", copies=3)
        kafka_cluster.kill_node(1)
        send(kafka_cluster, "t", b"x")
        consumer, got = read(kafka_cluster, "t", 1, "g")
        consumer.close()
        assert got == [b"x"]
"""

FAILS = """
    def test_fails(kafka):
        assert kafka is None
"""

WORKERS = """
    import pathlib
    import pytest

    @pytest.mark.parametrize("turn", range(4))
    def test_worker(kafka, turn, worker_id):
        (pathlib.Path(__file__).parent / f"{worker_id}-{kafka.pid}").touch()
"""

KILLED = """
    import signal
    import ottla

    kafka = ottla.Server()
    print(kafka.pid, kafka.data, flush=True)
    signal.pause()
"""


class Environment:
    """A virtual environment outside of the checkout."""

    def __init__(self, folder: str):
        self.folder, self.python = folder, os.path.join(folder, "venv", "bin", "python")
        # Neither what tests/run has set nor the checkout may help.
        self.env = {key: value for key, value in os.environ.items() if key not in ("OTTLA", "PYTHONPATH", "TEST_PYTHON")}
        self.env["PATH"] = os.path.join(folder, "venv", "bin") + os.pathsep + self.env["PATH"]
        run([sys.executable, "-m", "venv", os.path.join(folder, "venv")], seconds=120)

    def install(self, *what: str) -> None:
        self.do("-m", "pip", "install", "--quiet", "--disable-pip-version-check", *what, seconds=COMPILE_SECONDS)

    def do(self, *words: str, seconds: int = 120, status: int = 0) -> str:
        got = subprocess.run(
            [self.python, *words],
            cwd=self.folder,
            env=self.env,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=seconds,
            check=False,
        )
        equal(got.returncode, status, f"{' '.join(words)}\n{got.stdout[-6000:]}\n")
        return got.stdout

    def write(self, name: str, text: str) -> str:
        with open(os.path.join(self.folder, name), "w", encoding="utf-8") as f:
            f.write(textwrap.dedent(text))
        return name


def client() -> str:
    """The exact version that all tests use."""
    with open(os.path.join(ROOT, "tests", "clients", "requirements.txt"), encoding="ascii") as f:
        return re.search(r"^kafka-python==.*$", f.read(), re.M).group()


def copy_repository(folder: str) -> str:
    """A new repository with the files of HEAD. pip clones with --filter, and from a shallow checkout git 2.39 then forks without end."""
    copy = os.path.join(folder, "repository")
    run(["git", "clone", "-q", "--depth", "1", f"file://{ROOT}", copy], seconds=120)
    shutil.rmtree(os.path.join(copy, ".git"))

    git = ["git", "-C", copy, "-c", "user.name=test", "-c", "user.email=test@localhost"]
    for command in (["init", "-q"], ["add", "--force", "."], ["commit", "-q", "--no-gpg-sign", "-m", "HEAD"]):
        run([*git, *command], seconds=120)
    return copy


def same_flags_as_the_build() -> list[str]:
    """Options of pip. ccache has the objects of the build folder only for the same flags, and -Werror is the one that may differ."""
    options = json.loads(run(["meson", "introspect", "--buildoptions", os.environ["BUILD"]]))
    has_werror = any(option["name"] == "werror" and option["value"] for option in options)
    return ["--config-settings=setup-args=-Dwerror=true"] if has_werror else []


def leaves_nothing(e: Environment) -> None:
    """kill -9 of the process that has started a server."""
    with subprocess.Popen([e.python, e.write("killed.py", KILLED)], cwd=e.folder, env=e.env, stdout=subprocess.PIPE, text=True) as parent:
        assert parent.stdout
        pid, data = parent.stdout.readline().split()
        check(os.path.exists(data), "its data is there")
        parent.send_signal(signal.SIGKILL)
    wait_for(lambda: not os.path.exists(data), "the end of its data", 10)
    wait_for(lambda: not running(pid), "the end of its process", 10)


@case(needs=(), seconds=COMPILE_SECONDS + 300)
def installs_and_tests() -> None:
    with tempfile.TemporaryDirectory(prefix="ottla-python-") as folder:
        e = Environment(folder)
        e.install(*same_flags_as_the_build(), f"git+file://{copy_repository(folder)}", "pytest", "pytest-xdist", "mypy", client())
        e.do("-m", "mypy", "--strict", "-p", "ottla")
        program = os.path.join(folder, "venv", "bin", "ottla")
        check("ottla" in run([program, "--version"], env=e.env), "the command")
        check("GNU LESSER GENERAL PUBLIC LICENSE" in run([program, "--licenses"], env=e.env), "its licence notices")
        hardening.check_linked(program)
        e.do("-m", "pytest", "-q", e.write("test_all.py", TESTS))
        report = e.do("-m", "pytest", "-q", e.write("test_fails.py", FAILS), status=1)
        check("log of ottla" in report and "Kafka Server started" in report, report)
        e.do("-m", "pytest", "-q", "-n", "2", e.write("test_workers.py", WORKERS))
        names = [name for name in os.listdir(folder) if name.startswith("gw")]
        equal(sorted(name.split("-")[0] for name in names), ["gw0", "gw1"], f"a server for each worker: {names}")
        leaves_nothing(e)


@case(needs=(), seconds=300)
def names_missing_packages() -> None:
    """On a machine where pkg-config finds no library, and dpkg lacks two packages of the build and one of the unit tests."""
    with tempfile.TemporaryDirectory(prefix="ottla-python-") as folder:
        e = Environment(folder)
        e.write("venv/bin/dpkg-query", '#!/bin/sh\n/usr/bin/dpkg-query "$@" | grep -Ev "^lib(lz4|re2|cmocka)-dev "\n')
        os.chmod(os.path.join(folder, "venv", "bin", "dpkg-query"), 0o755)
        e.env["PKG_CONFIG_LIBDIR"] = folder

        said = e.do("-m", "pip", "install", "--disable-pip-version-check", ROOT, seconds=240, status=1)
        check("apt-get install -y liblz4-dev libre2-dev\n" in said, said[-3000:])


if __name__ == "__main__":
    main()
