"""Starting a node again: the advice fits how it was installed, and a start as root does no harm."""

import json
import os
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Any

from lib import bound
from lib.broker import free_port, ottla_binary
from lib.case import Skip, case, check, equal, main, run, wait_for
from lib.collect import Host
from lib.nodes import BOTH, Node, Nodes
from lib.web import AUTHORIZER, Web, allow

TIMEOUT = 120  # seconds
SERVICE_USER = 65534


def need_root() -> None:
    if os.geteuid():
        raise Skip("it needs root")


def folder_of_service(*names: str, mode: int = 0o750) -> Path:
    folder = Path(*names)
    folder.mkdir()
    folder.chmod(mode)
    os.chown(folder, SERVICE_USER, SERVICE_USER)
    return folder


def link_of_service(link: Path, target: Path) -> None:
    link.symlink_to(target)
    os.lchown(link, SERVICE_USER, SERVICE_USER)


def start_through(node: Node, *words: str) -> None:
    """words: what runs the program."""
    with open(node.log, "ab") as log:
        node.process = bound.popen([*words, "server", node.properties], stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def advice_for_node_2(*launcher: str) -> tuple[dict[str, Any], str]:
    """The finding, and the path of the node's settings. Node 1 is started through the launcher."""
    nodes = Nodes(BOTH, "broker", later=1)
    start_through(nodes[1], *launcher, ottla_binary())
    with nodes:
        nodes[2].process.terminate()
        nodes[2].ended()

        def node_down() -> list[dict[str, Any]]:
            said = run([ottla_binary(), "cluster", "health", "--json", "-b", nodes[1].bootstrap], status=None)
            return [f for f in json.loads(said or "[]") if f["cause"] == "NodeDown" and "like that of broker 1" in f["mend"]]

        return wait_for(node_down, "advice for node 2", TIMEOUT, 0.5)[0], os.path.realpath(nodes[2].properties)


@case(seconds=300, needs=())
def advice_by_hand_and_under_systemd() -> None:
    finding, path = advice_for_node_2("env", "SYSTEMD_EXEC_PID=1")  # inherited from some service
    equal(finding["command"], f"ottla server {path}", "by hand")

    finding, _ = advice_for_node_2("sh", "-c", 'SYSTEMD_EXEC_PID=$$ exec "$@"', "sh")
    check({"systemctl", "restart"} <= set(finding["command"].split()) and "node 2" in finding["advice"], finding)


@case(seconds=300, needs=())
def the_path_is_quoted_and_needs_describe() -> None:
    guarded = [f"GUARDED://127.0.0.1:{free_port()}" for _ in range(2)]
    nodes = Nodes(BOTH, "broker", users=["SCRAM-SHA-256=[name=bob,password=b]"], **AUTHORIZER, super_users="User:ANONYMOUS")
    for node, listener in zip(nodes.all, guarded, strict=True):
        node.properties = shutil.copy(node.properties, f"{node.folder}/it's  # $odd; name")
        listeners = f"PLAINTEXT://{node.bootstrap},{listener}" + (f",CONTROLLER://{node.controller}" if node.id == 1 else "")
        with open(node.properties, "a", encoding="utf-8") as file:
            file.write(f"listeners={listeners}\nadvertised.listeners={listeners}\nsasl.enabled.mechanisms=SCRAM-SHA-256\n")
            file.write("listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,GUARDED:SASL_PLAINTEXT\n")

    def as_bob(*words: str) -> str:
        login = ["--login", "bob", "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-256"]
        return run(["env", "OTTLA_PASSWORD=b", ottla_binary(), *words, "--json", "-b", guarded[0].split("/")[-1], *login], status=None)

    with nodes, Web(nodes[1].bootstrap) as web:
        nodes[2].process.terminate()
        nodes[2].ended()
        wait_for(lambda: "$odd" in str(web.ask("/api/alerts")[1]), "the alert with the path", TIMEOUT, 0.5)
        for words in ("cluster", "health"), ("alert", "list"):
            said = as_bob(*words)
            check("NodeDown" in said and "$odd" not in said, said)

        rule = {**allow("User:bob", "DESCRIBE", "kafka-cluster"), "resource_type": "CLUSTER"}
        equal(web.v3("acls", "POST", rule)[0], 201, "a grant")
        found = wait_for(lambda: [f for f in json.loads(as_bob("cluster", "health")) if "$odd" in str(f)], "the path", TIMEOUT, 0.5)
        equal(shlex.split(found[0]["command"]), ["ottla", "server", os.path.realpath(nodes[2].properties)], "the command")


@case(seconds=300, needs=())
def advice_in_containers() -> None:
    if os.geteuid():
        raise Skip("only root can make a node process 1")
    container = ["unshare", "--pid", "--uts", "--mount-proc", "--kill-child", "sh", "-c", 'busybox hostname shop-1 && exec env "$@"', "sh"]

    finding, _ = advice_for_node_2(*container, "-u", "KUBERNETES_SERVICE_HOST")
    check("docker restart" in finding["advice"], finding)

    finding, _ = advice_for_node_2(*container, "KUBERNETES_SERVICE_HOST=unused")
    equal(finding["command"], "kubectl describe pod shop-2", "in Kubernetes")


@case(seconds=300, needs=())
def root_formats_and_runs_the_node_of_a_service() -> None:
    need_root()
    nodes = Nodes(BOTH)
    node, data = nodes[1], folder_of_service(nodes[1].folder, "state")
    node.format({"log.dirs": f"{data}/"})

    with nodes:
        run([ottla_binary(), "produce", "orders", "-b", node.bootstrap], stdin=b"by root\n")
        node.kill()
        equal([path for path in data.rglob("*") if path.stat().st_uid != SERVICE_USER], [], "the files of root")

        os.chmod(nodes.folder, 0o755)
        program = shutil.copy(ottla_binary(), nodes.folder)  # the build may be closed to that user
        start_through(node, "setpriv", f"--reuid={SERVICE_USER}", f"--regid={SERVICE_USER}", "--clear-groups", "--pdeathsig=keep", program)
        nodes.complete()
        equal(run([ottla_binary(), "consume", "orders", "-e", "-b", node.bootstrap]), "by root\n", "the records")

        # A container that has run as root for long has files of both users.
        node.kill()
        run(["chown", "-R", "0:0", data / "orders-0", data / ".lock"])
        node.start()
        nodes.complete()
        run([ottla_binary(), "produce", "orders", "-b", node.bootstrap], stdin=b"again\n")


@case(seconds=300, needs=())
def root_deletes_through_a_link_only_what_the_owner_may() -> None:
    """Two partitions are links to other disks, and one of those is root's."""
    need_root()
    nodes = Nodes(BOTH)
    node, data = nodes[1], folder_of_service(nodes[1].folder, "state") / "new" / "data"
    node.format({"log.dirs": str(data), "log.segment.delete.delay.ms": 0})
    for folder in nodes.folder, node.folder:
        os.chmod(folder, 0o755)

    with nodes:
        run([ottla_binary(), "produce", "orders", "-b", node.bootstrap], stdin=b"one\n")
        node.kill()
        equal({path.stat().st_uid for path in (data.parent, *data.rglob("*"))}, {SERVICE_USER}, "the owners")
        link_of_service(data / "orders-0", (data / "orders-0").rename(Path(node.folder, "disk")))

        node.start()
        nodes.complete()
        run([ottla_binary(), "produce", "orders", "-b", node.bootstrap], stdin=b"two\n")
        equal(run([ottla_binary(), "consume", "orders", "-e", "-b", node.bootstrap]), "one\ntwo\n", "the records")
        node.kill()

        kept, deleted = Path(node.folder, "private", "kept"), data / f"old-0.{'0' * 32}-delete"
        kept.parent.mkdir()
        kept.touch()
        link_of_service(deleted, kept.parent)
        node.start()
        wait_for(lambda: not deleted.is_symlink() or "Permission denied" in Path(node.log).read_text(), "the deletion", TIMEOUT)
        check(kept.exists(), "root's file is gone")
        node.kill()


@case(seconds=300, needs=())
def root_collects_with_the_state_of_a_service() -> None:
    need_root()
    with Host() as host:
        state = folder_of_service(host.state)
        host.write("app.log", [b"only root reads this"])
        os.chmod(host.path("app.log"), 0o600)
        host.once("app.log")
        equal([record.value for record in host.records()], [b"only root reads this"], "the records")
        equal({path.stat().st_uid for path in state.iterdir()}, {SERVICE_USER}, "the owners")

        private = Path(host.folder, "private")
        private.write_text("root's")
        (state / "committed").unlink()
        link_of_service(state / "committed", private)
        host.write("app.log", [b"more"])
        check("Permission denied" in host.once("app.log", status=1), "the reason is missing")
        equal(private.read_text(), "root's", "the target of the link")


@case(seconds=300, needs=())
def root_lends_the_owner_no_right() -> None:
    """In each round, a file of the state leads to one that only root and its groups may write."""
    need_root()
    roots_group = 4321
    rounds = [("a hard link", Path.hardlink_to, 0, SERVICE_USER),
              ("a supplementary group", link_of_service, roots_group, SERVICE_USER),
              ("the group of the lock", link_of_service, 0, SERVICE_USER),
              ("a renamed link of root's", Path.symlink_to, 0, SERVICE_USER),
              ("a lock of root's", link_of_service, 0, 0)]  # fmt: skip

    with Host() as host:
        os.chmod(host.folder, 0o755)
        state, private = folder_of_service(host.state), Path(host.folder, "private")
        host.write("app.log", [b"first"])
        host.once("app.log")
        content = (state / "committed").read_bytes()
        private.write_bytes(content)
        private.chmod(0o660)

        for what, make_link, group, owner_of_lock in rounds:
            os.chown(private, 0, group)
            os.chown(state / "lock", owner_of_lock, 0)
            (state / "committed").unlink()
            make_link(state / "committed", private)
            host.write("app.log", [what.encode()])

            command = host.command("--once", host.path("app.log"))
            said = subprocess.run(command, extra_groups=[roots_group], capture_output=True, text=True, timeout=TIMEOUT, check=False).stderr
            check("only with that user's rights" in said, f"{what}: {said}")
            equal(private.read_bytes(), content, f"the target of {what}")

        # The owner's own hard links work, as after `cp -al`.
        os.chown(private, SERVICE_USER, SERVICE_USER)
        (state / "committed").unlink()
        (state / "committed").hardlink_to(private)
        host.once("app.log")
        equal(len(host.records()), 1 + len(rounds), "the records")


@case(seconds=300, needs=())
def the_folder_itself_is_a_link_of_the_owner() -> None:
    need_root()
    with Host() as host:
        os.chmod(host.folder, 0o755)
        private = Path(host.folder, "private")
        private.mkdir()
        private.chmod(0o755)
        link_of_service(Path(host.state), private)
        host.write("app.log", [b"first"])
        check("Permission denied" in host.once("app.log", status=1), "the reason is missing")
        equal((list(private.iterdir()), private.stat().st_mode & 0o777), ([], 0o755), "root's folder")

        os.chown(private, SERVICE_USER, SERVICE_USER)
        host.once("app.log")


@case(seconds=300, needs=())
def a_snapshot_of_roots_files() -> None:
    """An earlier release left files of root's in a user's volume."""
    need_root()
    with Host() as host:
        state = folder_of_service(host.state)
        host.write("app.log", [b"first"])
        host.once("app.log")
        for file in state.iterdir():
            os.chown(file, 0, 0)
        run(["cp", "-al", host.state, host.path("snapshot")])
        is_protected = Path("/proc/sys/fs/protected_hardlinks").read_text(encoding="ascii").strip() == "1"
        host.once("app.log", status=0 if is_protected else 1)

        # The lock makes it the user's data, so root's links are refused.
        os.chown(state / "lock", SERVICE_USER, SERVICE_USER)
        run(["cp", "-al", host.state, host.path("another")])
        host.write("app.log", [b"second"])
        said = host.once("app.log", status=1)
        check(f"` on {state}/ " in said, said)
        run([*said.split("`")[1].split(), host.state])
        host.once("app.log")
        equal(len(host.records()), 2, "the records")


@case(seconds=300, needs=())
def root_without_capabilities_keeps_its_files() -> None:
    """As in a container that has dropped them, with a bind mount that is open to all."""
    need_root()
    with Host() as host:
        folder_of_service(host.state, mode=0o777)
        for line in b"one", b"two":
            host.write("app.log", [line])
            run(["setpriv", "--bounding-set=-all,+setuid,+setgid", "--inh-caps=-all", *host.command("--once", host.path("app.log"))])
        equal([record.value for record in host.records()], [b"one", b"two"], "the records")


if __name__ == "__main__":
    main()
