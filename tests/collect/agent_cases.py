"""The agent with its cluster and its state folder: commits whose result is not known, losses on either side, options, logins, and what
it says of itself."""

import contextlib
import json
import os
import pty
import select
import shutil
import subprocess
import urllib.request

from lib import bound
from lib.broker import Broker, free_port, ottla_binary
from lib.case import ROOT, Skip, case, check, equal, main, run
from lib.certificates import Secured
from lib.collect import TIMEOUT, SMALL, Host, numbered
from lib.proxy import Proxy
from lib.sasl import Guarded


@case(seconds=300, needs=())
def a_commit_without_an_answer():
    """It may have happened or not. The agent finds out, and so does the next one."""
    with Broker("ottla", extra=SMALL) as broker:
        proxy = Proxy(broker)
        with Host(broker.start()) as host:
            host.address, lines = proxy.address, [b"first"]
            host.write("a.log", lines)
            host.start("a.log")
            host.expect({"a.log": lines})

            for loses, is_killed in [("answer", False), ("request", False), ("answer", True), ("request", True)]:
                host.wait(lambda: host.status()["logs"][0]["behind_bytes"] == 0 and not host.status()["problem"], "the agent to be idle")
                proxy.loses = loses
                host.write("a.log", new := numbered(f"{loses} {is_killed}", 1, 3))
                host.wait(lambda: host.status()["problem"], "the agent to say that it waits")
                equal(host.status()["waiting"], 3, "records that wait")
                host.reader.read()
                if loses == "request":
                    equal(host.values(), {"a.log": lines}, "what is committed meanwhile")

                if is_killed:
                    host.kill()
                    host.start("a.log")
                host.write("a.log", [b"next"])
                proxy.is_down = False
                lines += [*new, b"next"]
                host.expect({"a.log": lines})
            host.stop()
            host.expect({"a.log": lines})


def committed_state(host):
    with open(os.path.join(host.state, "committed"), encoding="ascii") as mark:
        return os.path.join(host.state, f"state.{int(mark.read().split()[0]) % 2}")


def damage(path):
    with open(path, "r+b") as file:
        file.seek(100)
        file.write(b"\0damage")


@case(seconds=300, needs=())
def losses_of_state():
    """Nothing is skipped, and the agent says when lines may be repeated."""
    with Host(settings={"auto.create.topics.enable": "false"}) as host:
        lines = []

        def send(line, again=()):
            host.write("a.log", [line])
            said = host.once("a.log")
            lines.extend([*again, line])
            host.expect({"a.log": lines})
            return said

        check("has no state yet" in (said := send(b"one")) and "WARN" not in said, said)
        equal(send(b"two"), "", "what a later start says")
        shutil.copytree(host.state, host.state + "-backup")

        host.ottla("group", "delete", host.status()["id"])  # as if its offsets had expired
        check("has no offset" in send(b"three"), "it says that the group is gone")

        damage(committed_state(host))
        check("last batch is sent again" in send(b"four", again=[b"three"]), "it says what it repeats")
        other = committed_state(host)
        damage(other[:-1] + str(1 - int(other[-1])))
        os.remove(os.path.join(host.state, "committed"))
        equal(send(b"five"), "", "what it says of a torn write")

        os.rename(host.state, host.state + "-good")
        os.rename(host.state + "-backup", host.state)
        check("an old backup" in host.once("a.log", status=1), "it refuses a state that is not the cluster's")
        for name in ("state.0", "state.1"):
            damage(os.path.join(host.state, name))
        check("is damaged. Remove that folder" in host.once("a.log", status=1), "it refuses a damaged state")
        shutil.rmtree(host.state)
        check("has no state yet" in send(b"six", again=[b"one", b"two", b"three", b"four", b"five"]), "it says that it starts over")

        # A running agent waits for its topic, and does not send again what was deleted with it.
        host.start("a.log")
        host.write("a.log", [b"seven"])
        host.expect({"a.log": [*lines, b"seven"]})
        check("another agent is using" in host.once("a.log", status=1), "the folder is locked")
        host.ottla("topic", "delete", host.topic, "--force")
        host.write("a.log", [b"eight"])
        host.wait_until_said(f"there is no topic {host.topic}")
        host.create_topic()
        host.expect({"a.log": [b"eight"]})

        # A second agent on a copy of the folder, as on a cloned machine, takes over; the first does not fight back.
        host.wait(lambda: not host.status()["problem"], "the agent to be idle")
        shutil.copytree(host.state, host.state + "-clone")
        host.write("b.log", [b"by the clone"])
        host.once("b.log", "--state", host.state + "-clone")
        host.write("a.log", [b"nine"])
        equal(host.agent.wait(TIMEOUT), 1, "the status of the first agent")
        check("another agent commits as" in host.said(), host.said())
        host.expect({"a.log": [b"eight"], "b.log": [b"by the clone"]})


@case(seconds=300, needs=())
def a_full_disk_under_the_state():
    with Host() as host:
        os.makedirs(host.state)
        command = ["mount", "-t", "tmpfs", "-o", "size=256k", "ottla-test", host.state]
        if subprocess.run(command, capture_output=True, check=False).returncode or not os.path.ismount(host.state):
            raise Skip("mounting a disk is not allowed here")
        try:
            wanted = {"0.log": [b"first"]}
            host.write("0.log", [b"first"])
            host.start("*.log")
            host.expect(wanted)

            filler = os.path.join(host.state, "filler")
            with open(filler, "wb", buffering=0) as file, contextlib.suppress(OSError):
                for _ in range(256):
                    file.write(bytes(4096))
            later = {f"{n}.log": [b"the state grows"] for n in range(1, 100)}
            for name, lines in later.items():
                host.write(name, lines)
            host.wait_until_said("the disk is full")

            host.kill()
            check("the disk is full" in host.once("*.log", "--timeout-ms", 1500, status=1), "--once gives up")
            host.start("*.log")
            os.remove(filler)
            host.expect(wanted | later)
            host.stop()
            host.expect(wanted | later)
        finally:
            host.kill()
            subprocess.run(["umount", "--lazy", host.state], check=True)


@case(seconds=200, needs=())
def options():
    """Wrong ones are named before anything starts. The sample file of settings works."""
    with Host() as host:
        settings = os.path.join(host.folder, "collect.properties")

        def refused(*words, file="", status=2):
            with open(settings, "w", encoding="utf-8") as out:
                out.write(file)
            got = subprocess.run([ottla_binary(), "collect", "-b", host.address, "--state", host.state, "--config-file", settings, *words],
                                 capture_output=True, timeout=TIMEOUT, check=False, text=True)
            equal((got.returncode, len(got.stderr.splitlines())), (status, 1), f"status and lines of {words}, which said {got.stderr!r}")
            return got.stderr

        for words, file, text in [
            (["a"], "", "--topic is missing"),
            (["-t", "a b", "a"], "", "letters, digits"),
            (["-t", "t", "--offsets-topic", "", "a"], "", "letters, digits"),
            (["-t", "t"], "", "nothing to collect"),
            (["-t", "t", "-"], "", "ottla produce"),
            (["-t", "t", "--multiline", "(", "a"], "", "missing closing )"),
            (["-t", "t", "--format", "xml", "a"], "", "lines cri docker"),
            (["-t", "t", "--metrics", "9469", "a"], "", "HOST:PORT"),
            (["-t", "t", "--host", "a\nb", "a"], "", "--host"),
            (["-t", "t", "--json", "a"], "", "--status"),
            (["a"], "collect.topik=t", "did you mean collect.topic?"),
            (["-t", "t", "a"], "collect.once=yes", "true false"),
        ]:
            check(text in (said := refused(*words, file=file)), said)
        check(not os.path.exists(host.state), "a refused command has made the state folder")
        check("no agent has run" in refused("--status", status=1), "--status without an agent")

        host.write("a.log", [b"a"])
        host.write("b.txt", [b"b"])
        with open(os.path.join(ROOT, "packaging", "collect.properties"), encoding="utf-8") as sample, open(settings, "w", encoding="utf-8") as out:
            out.write(sample.read() + f"collect.topic={host.topic}\ncollect.files=*.log, *.txt\ncollect.once=true\ncollect.host=h\n")
        run([ottla_binary(), "collect", "-b", host.address, "--state", host.state, "--config-file", settings], cwd=host.logs)
        host.expect({"a.log": [b"a"], "b.txt": [b"b"]})
        equal({r.headers["host"] for r in host.records()}, {b"h"}, "hosts")

        check("needs another folder" in refused("-t", "other", "a", status=1), "the state is one topic's")
        check("matches only folders" in host.once("."), "a folder as a pattern")
        host.broker.kill()
        check(host.address in host.once("*.log", "--timeout-ms", 200, status=1), "--once gives up")


@case(seconds=200, needs=())
def logins_and_rights():
    with Secured() as broker, Host(broker.start()) as host:
        host.address = broker.secure
        host.write("a.log", [b"by TLS"])
        host.once("a.log", "--ca", broker.authority.certificate)
        host.expect({"a.log": [b"by TLS"]})

    rights = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    with Guarded(**rights, **SMALL) as broker, Host(broker.start()) as host:
        host.address = broker.guarded
        host.write("a.log", [b"as alice"])
        login = ["a.log", "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN", "-X", "sasl.username=alice", "-X"]
        check("password" in (said := host.once(*login, "sasl.password=wrong", status=1)), said)
        check("needs Write on topic" in (said := host.once(*login, "sasl.password=secret", status=1)), said)

        host.ottla("topic", "create", "offsets", "-p", 1)
        host.ottla("acl", "add", "alice", "read", "topic", "offsets")
        host.ottla("acl", "add", "alice", "write", "topic", host.topic)
        host.ottla("acl", "add", "alice", "read", "group", "ottla-collect-*")
        host.ottla("acl", "add", "alice", "write", "transactional-id", "ottla-collect-*")
        host.write("password", [b"secret"])
        login = ["a.log", "--login", "alice", "--login-file", "password"]
        check("(--offsets-topic)" in (said := host.once(*login, "--timeout-ms", 1000, status=1)), said)
        said = host.once(*login, "--offsets-topic", "offsets")
        check("cannot check whether" in said and "can read the logs" not in said, said)
        host.expect({"a.log": [b"as alice"]})

        # The option may be added to an agent that has committed without it.
        host.ottla("acl", "add", "alice", "read,describe-configs", "topic", host.topic)
        host.ottla("config", "set", "topic", host.topic, "cleanup.policy=compact")
        shutil.rmtree(host.state)
        said = host.once(*login)
        check("can read the logs of all others" in said and "is compacted: it will keep only" in said and "cannot check" not in said, said)
        host.ottla("config", "set", "topic", host.topic, "cleanup.policy=delete")
        for line in (b"one", b"two"):
            host.write("a.log", [line])
            equal(host.once(*login, "--offsets-topic", "offsets"), "", "what it says")
        host.expect({"a.log": [b"as alice", b"as alice", b"one", b"two"]})


@case(seconds=300, needs=())
def status_and_metrics():
    """The agent waits for a cluster that is away at its start, and says how far behind it is meanwhile."""
    with Host() as host:
        port = free_port()

        def metrics():
            with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=TIMEOUT) as answer:
                return dict(line.rsplit(" ", 1) for line in answer.read().decode().splitlines() if not line.startswith("#"))
            return {}

        def shows(**wanted):
            names = {"behind": 'behind_bytes{input="files",name="a.log"}', "sent": "sent_records_total", "delivering": "delivering",
                     "lost": 'lost_total{input="files",name="a.log"}'}
            wanted = {f"ottla_collect_{names[name]}": str(value) for name, value in wanted.items()}
            host.wait(lambda: wanted.items() <= metrics().items(), f"the metrics {wanted}")

        host.broker.kill()
        host.write("a.log", [b"123456789"])
        terminal, its_end = pty.openpty()
        host.agent = bound.popen(host.command("a.log", "--metrics", f"127.0.0.1:{port}"), stdout=its_end, stderr=its_end, cwd=host.logs)
        shows(delivering=0, behind=10)
        table = run(host.command("--status"), status=1)
        check("It is waiting: " in table and table.splitlines()[-1].split() == ["files", "a.log", "0", "10", "B", "0"], table)

        # What is truncated before it could be read is counted.
        host.write("a.log", [b"new"], "wb")
        shows(behind=4)
        host.broker.start()
        shows(delivering=1, behind=0, sent=1, lost=10)
        status = json.loads(run(host.command("--status", "--json")))
        equal((status["running"], status["logs"]),
              (True, [{"input": "files", "name": "a.log", "records": 1, "behind_bytes": 0, "lost": 10, "problem": None}]), "the status")

        host.stop()
        check("is not running" in run(host.command("--status"), status=1), "the status of an agent that has ended")
        shown = b""
        while select.select([terminal], [], [], 0)[0]:
            shown += os.read(terminal, 1 << 16)
        check(b"following 1 log: 1 record sent, 0 B behind" in shown and b"10 bytes are lost" in shown, shown)
        host.expect({"a.log": [b"new"]})


main()
