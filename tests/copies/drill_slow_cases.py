"""ottla backup drill: what it reads back, what it refuses, and that it leaves nothing behind."""

import contextlib
import os
import pathlib
import signal
import stat
import subprocess
import threading

from lib import s3, tiering
from lib.backups import SECURED, SMALL, Backup, Cluster, cluster, folder_backup
from lib.broker import ottla_binary
from lib.case import case, case_folder, check, equal, main, run, running, unique, wait_for
from lib.connect import TIMEOUT, STRINGS, ConnectNode
from lib.disks import Disk
from lib.http_mock import HttpMock, response


def scratch():
    folder = pathlib.Path(case_folder(), unique("scratch"))
    folder.mkdir()
    return folder


def drill(backup, *words):
    """It must leave its folder empty, and the store as it was."""

    def state():
        return [(path, path.stat().st_mtime_ns, path.stat().st_size) for path in [backup.folder, *backup.files("**/*")]]

    folder, before = scratch(), state()
    report = backup.run("drill", "--dir", folder, *words)
    equal((list(folder.iterdir()), state()), ([], before), "what the drill has left")
    return report


def fails(backup, text, *words, status=1):
    folder = scratch()
    backup.fails(text, "drill", "--dir", folder, *words, status=status)
    equal(list(folder.iterdir()), [], "what the drill has left")


@case(300, needs=())
def everything_is_read_back_whatever_the_point_forbids():
    with cluster(2, socket_request_max_bytes=1 << 28, **SECURED) as source, folder_backup() as backup:
        source.create("orders", 3, 2, min_insync_replicas=2, retention_ms=60000)
        source.create("large", max_message_bytes=30 << 20)
        source.create("empty")
        source.produce("orders", b"deleted", b"expired", now=1000, codec="gzip")
        source.delete_records("orders", 1)
        first = backup.create(source)

        source.transact("committed", "orders", b"yes", True)
        source.transact("aborted", "orders", b"no", False)
        source.transact("open", "orders", b"maybe", None)
        run([ottla_binary(), "produce", "large", "-X", "message.max.bytes=30000000", "-b", source.bootstrap], stdin=b"x" * (12 << 20))
        source.commit("billing", "orders", 2, "note")
        schema = pathlib.Path(case_folder(), "schema.avsc")
        schema.write_text('{"type": "string"}')
        source.ottla("schema", "register", "orders-value", str(schema))
        source.ottla("acl", "add", "*", "all", "topic", "*", "--deny")
        source.ottla("quota", "set", "--ip", "127.0.0.1", "connection_creation_rate=100000")
        source.ottla("quota", "set", "--default-user", "--client-id", "stranger", "producer_byte_rate=1")
        second = backup.create(source)

        report = drill(backup)
        counts = ("ok", "point", "topics", "partitions", "records", "abort_markers", "commits", "schemas", "acls", "quotas")
        schema_records = len(source.values("_schemas"))
        equal([report[key] for key in counts], [True, second["point"], 4, 6, 3 + schema_records, 1, 1, 1, 1, 2], "the report")
        check(0 < report["restore_seconds"] <= report["seconds"], report)
        check(any("older than its retention.ms" in warning for warning in report["warnings"]), report)

        equal(drill(backup, "--point", first["time_ms"])["records"], 1, "the records of the first point")
        chosen = drill(backup, "--topics", "large|empty", "--without", "acls")
        equal([chosen[key] for key in ("topics", "records", "commits", "acls")], [2, 1, 0, 0], "a part of the point")
        equal(drill(backup, "--until", first["time_ms"])["records"], 1, "the records until a time")

        said = run([ottla_binary(), "backup", "drill", backup.url], env={**backup.env, "TMPDIR": str(scratch())})
        check("Restored and read back restore point" in said and "The drill passed in" in said, said)


@case(300, needs=())
def the_quotas_of_the_point_do_not_hold_it_up():
    """At one byte a second, reading the records would take weeks."""
    with cluster() as source, folder_backup() as backup:
        source.create("orders")
        for _ in range(12):
            source.produce("orders", bytes(500_000))
        source.ottla("quota", "set", "--user", "ANONYMOUS", "consumer_byte_rate=100000000000", "producer_byte_rate=100000000000")
        source.ottla("quota", "set", "--default-user", "consumer_byte_rate=1", "producer_byte_rate=1")
        backup.create(source, "--without", "groups")
        equal(drill(backup)["records"], 12, "the records")
        backup.said("was made with --without")


@case(300, needs=())
def a_tiered_topic_is_read_back_from_the_node_s_own_disk():
    with tiering.tiered(**SMALL) as nodes, folder_backup() as backup:
        partition = tiering.Partition(nodes)
        partition.write(30)
        wait_for(lambda: tiering.objects(nodes.store), "a segment in the store", 60)
        backup.create(Cluster(nodes[1].bootstrap))
        equal(drill(backup)["records"], 30, "the records")


@case(300, needs=())
def damage_and_wrong_input_fail_it():
    with cluster() as source, folder_backup() as backup:
        fails(backup, "backup")
        check(not backup.folder.exists(), "the drill has made a store")
        source.create("orders")
        source.produce("orders", b"one")
        backup.create(source)

        fails(backup, "whole names", "--topics", "order")
        fails(backup, "not a regular expression", "--topics", "(", status=2)
        fails(backup, "cannot be used together", "--until", "1h", "--point", "1h", status=2)
        fails(Backup("nothing://backup"), "the URL of an object store", status=2)
        backup.fails("choose another one with --dir", "drill", "--dir", os.path.join(case_folder(), "none"))
        backup.fails("is part of the backup", "drill", "--dir", backup.folder / "points", status=2)

        log = backup.files()[0]
        log.write_bytes(log.read_bytes()[:-2] + b"X\0")
        fails(backup, log.name)
        report = backup.finish(backup.start("drill", "--dir", scratch()), 1)
        check(report["ok"] is False and log.name in report["error"], report)


@case(300, needs=())
def the_user_s_own_folders_stay():
    folder = scratch()
    backup = Backup(f"file://{folder}/ottla-drill-backup")
    with cluster() as source:
        source.create("orders")
        backup.create(source)

    (folder / "ottla-drill-reports").mkdir()
    (folder / "ottla-drill-ephemeral-Ab12Cd").mkdir()  # as after a power cut
    backup.run("drill", "--dir", folder)
    equal(sorted(os.listdir(folder)), ["ottla-drill-backup", "ottla-drill-reports"], "the folders")


@case(300, needs=())
def a_disk_with_too_little_room_is_refused():
    with cluster() as source, folder_backup() as backup, Disk(66, tmpfs=True) as disk:
        for topic, count in ("large", 8), ("small", 1):
            source.create(topic)
            for _ in range(count):
                source.produce(topic, bytes(500_000))
        backup.create(source)

        backup.fails("choose another folder with --dir", "drill", "--dir", disk.at)
        equal(os.listdir(disk.at), [], "what the drill has left")
        equal(backup.run("drill", "--dir", disk.at, "--topics", "small")["records"], 1, "the records")


def children_of(process):
    """{name: id}"""
    pids = [pid for path in pathlib.Path(f"/proc/{process.pid}/task").glob("*/children") for pid in path.read_text().split()]
    return {pathlib.Path(f"/proc/{pid}/comm").read_text().strip(): int(pid) for pid in pids}


def listening_addresses(pid):
    sockets = set()
    for path in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # it has been closed meanwhile
            sockets.add(os.readlink(path))

    rows = [line.split() for table in ("tcp", "tcp6") for line in pathlib.Path(f"/proc/{pid}/net/{table}").read_text().splitlines()[1:]]
    return [row[1].split(":") for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets]


@contextlib.contextmanager
def stalled_drill(backup, mock):
    """A drill whose node serves, and that waits for an answer of its store. Gives it, its children and its folder."""
    reached, released, folder = threading.Event(), threading.Event(), scratch()

    def stall(work):
        reached.set()
        released.wait()
        return work()

    mock.faults_of["get"] = [stall]
    process = backup.start("drill", "--dir", folder)
    try:
        check(reached.wait(120), "the drill has not read the store")
        wait_for(lambda: set(children_of(process)) == {"ottla-drill", "ottla-tidy"}, "its two children", 60)
        yield process, children_of(process), folder
    finally:
        released.set()
        process.kill()
        process.communicate()


@case(300, needs=())
def nobody_else_gets_in_and_nothing_outlives_it():
    mock = s3.S3Mock()
    backup = Backup(f"s3://{s3.BUCKET}/backups", mock.env)
    with cluster() as source:
        source.create("orders")
        source.produce("orders", b"secret")
        backup.create(source)

    with stalled_drill(backup, mock) as (process, children, folder):
        [own] = folder.iterdir()
        equal(stat.S_IMODE(own.stat().st_mode), 0o700, "the mode of its folder")
        [(host, port)] = listening_addresses(children["ottla-drill"])
        equal((host, listening_addresses(process.pid)), ("0100007F", []), "where it listens")

        stranger = [ottla_binary(), "topic", "list", "-b", f"127.0.0.1:{int(port, 16)}", "--timeout-ms", "1000"]
        said = subprocess.run(stranger, capture_output=True, text=True, timeout=60, check=False)
        check(said.returncode == 1 and "requires a login" in said.stderr, said)

    for number in signal.SIGINT, signal.SIGTERM, signal.SIGKILL:
        with stalled_drill(backup, mock) as (process, children, folder):
            process.send_signal(number)
            equal(process.wait(120), -number, "the status")

            def is_gone(started=children, place=folder):
                return not any(map(running, started.values())) and not list(place.iterdir())

            check(number == signal.SIGKILL or is_gone(), f"the command has ended before its node, at {number}")
            wait_for(is_gone, "the node and its folder to go", 60)

    equal(backup.run("drill", "--dir", scratch())["records"], 1, "the records from S3")


@case(300, needs=())
def services_come_back_and_none_runs():
    with ConnectNode() as node, HttpMock(lambda _: response(503)) as hook, folder_backup() as backup:
        source = Cluster(node.bootstrap)
        for topic in "orders", "copies":
            source.create(topic)
        node.create("out", {"connector.class": "HttpSink", "http.api.url": hook.url, "topics": "orders", **STRINGS})
        source.ottla("sql", "CREATE CONTINUOUS QUERY copier AS INSERT INTO copies (_value) SELECT _value FROM orders")
        source.ottla("alert", "set", "DiskLow", "for=7m")
        source.ottla("share", "reset", "workers", "--topic", "orders", "--to", "earliest", "--execute")

        source.produce("orders", b"once")
        wait_for(lambda: hook.requests, "the sink's first try", TIMEOUT)
        backup.create(source)
        node.delete("out")
        wait_for(lambda: not source.insist("DescribeGroups", 5, groups=["connect-out"])["groups"][0]["members"], "the sink to stop", TIMEOUT)

        # The webhook refuses every record, so a restored sink that ran would send this one again.
        tries = len(hook.requests)
        report = drill(backup)
        equal([report[key] for key in ("connectors", "queries", "alerts", "share_positions")], [1, 1, 1, 1], "the services")
        equal(len(hook.requests), tries, "the webhook's calls")


if __name__ == "__main__":
    main()
