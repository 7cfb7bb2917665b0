"""A leader loses its controller and is replaced, but goes on answering. Each reader knows only that broker's address."""

import contextlib
import json
import subprocess

from lib import pgwire
from lib.backups import Cluster, folder_backup
from lib.broker import ottla_binary
from lib.cable import nodes_with_cable
from lib.case import case, check, equal, main, wait_for
from lib.receiver import alert
from lib.sql import Sql
from lib.subjects import Registry
from lib.web import Web

COMPACTED = [{"name": "cleanup.policy", "value": "compact"}]
NO_ALERTS = ("-X", "ottla.alerts.enable=false")
PAST = 1_700_000_000_000
UNCONFIRMED = "no other replica confirms that broker 2 still leads t-0"


def create_on_broker_2(nodes, topic, configs=()):
    asked = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "configs": list(configs),
             "assignments": [{"partitionIndex": 0, "brokerIds": [2, 3, 4]}]}  # fmt: skip
    equal(nodes[2].ask("CreateTopics", 7, topics=[asked], timeoutMs=10000)["topics"][0]["errorCode"], 0, topic)
    for node in nodes.all[1:]:
        nodes.in_sync(node, topic, 3)


@contextlib.contextmanager
def cluster_with_topic():
    nodes, cable = nodes_with_cable(session_ms=4000)
    with nodes:
        create_on_broker_2(nodes, "t", [{"name": "retention.ms", "value": "-1"}])
        Cluster(nodes[2].bootstrap).produce("t", b"before", now=PAST)
        yield nodes, cable


def replace_broker_2(nodes, cable):
    """Returns the cluster as the others have it."""
    cable.is_cut = True
    wait_for(lambda: all(nodes[n].brokers() == {3, 4} and nodes[n].partitions("t")[0]["leaderId"] in (3, 4) for n in (3, 4)), "a new leader", 90)
    check(nodes[2].leads("t", [0]), "the old leader has given up")

    cluster = Cluster(nodes[3].bootstrap)
    cluster.produce("t", b"after", now=PAST)
    return cluster


def find(node):
    command = [ottla_binary(), "find", "t", "--value", "e", "--json", "-b", node.bootstrap]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)


def register(registry, subject, schema):
    wait_for(lambda: registry.register(subject, schema) not in (50001, 50002), "the registry to take a schema", 90)


def saved_records(backup):
    return [value for value in ("before", "after", "elsewhere") if any(value.encode() in file.read_bytes() for file in backup.files())]


@case(seconds=300, needs=())
def every_reader_finds_the_new_leader():
    with cluster_with_topic() as (nodes, cable), folder_backup() as backup:
        old = nodes[2]
        create_on_broker_2(nodes, "_schemas", COMPACTED)
        create_on_broker_2(nodes, "__ottla_alerts", COMPACTED)

        with Sql(old.bootstrap, *NO_ALERTS) as web, web.connect() as session, Web(nodes[3].bootstrap, *NO_ALERTS) as other:
            equal(session.rows("select _value from t"), [["before"]], "the session's first answer")
            cluster = replace_broker_2(nodes, cable)
            register(Registry(other.address), "after", '"int"')
            alert(cluster.bootstrap, "silence", "all", "--reason", "after")
            cluster.create("new", replicas=2)
            cluster.produce("new", b"elsewhere")

            backup.create(old)
            with web.connect() as new_session:
                seen = {
                    "backup": saved_records(backup) == ["before", "after", "elsewhere"],
                    "find": [json.loads(line)["value"] for line in find(old).stdout.splitlines()] == ["after", "before"],
                    "console": [line["value"]["text"] for line in web.messages("t") if "value" in line] == ["after", "before"],
                    "sql": new_session.rows("select _value from t order by _offset") == [["before"], ["after"]],
                    "sql, in an older session": session.rows("select count(*) from t") == [["2"]],
                    "schemas": Cluster(old.bootstrap).ottla("schema", "list").split() == ["after"],
                    "alerts": "after" in alert(old.bootstrap, "silences"),
                }
            equal([reader for reader, has_seen in seen.items() if not has_seen], [], "the readers that miss what the new leader has")


@case(seconds=300, needs=())
def a_leader_that_nobody_confirms_is_read_with_a_warning():
    with cluster_with_topic() as (nodes, cable), folder_backup() as backup, Sql(nodes[2].bootstrap, *NO_ALERTS) as web:
        old = nodes[2]
        replace_broker_2(nodes, cable)
        nodes[3].kill()
        nodes[4].kill()

        backup.fails(UNCONFIRMED, "create", "-b", old.bootstrap, "--without", "groups", "--timeout-ms", 5000)
        equal((len(backup.run("list")), saved_records(backup)), (1, ["before"]), "the points, and what they hold")

        found = find(old)
        equal((found.returncode, len(found.stdout.splitlines()), UNCONFIRMED in found.stderr), (1, 1, True), f"find, with {found.stderr!r}")
        check(UNCONFIRMED in web.messages("t")[-1].get("unconfirmed", ""), "the console's search does not warn")

        with web.connect() as session:
            answer = session.query("select _value from t")
            equal((answer.rows, [UNCONFIRMED in notice["M"] for notice in answer.notices]), ([["before"]], [True]), "rows and warnings")

            # A window closes only once, so it waits until the other brokers are back.
            windows = "subscribe with (start = 'earliest') select date_trunc('hour', _timestamp), count(*) from t group by 1"
            session.socket.sendall(pgwire.message("Q", pgwire.text(windows)))
            while session.receive()[0] not in ("T", "E", ""):
                pass
            nodes[3].start()
            nodes[4].start()
            while (message := session.receive())[0] == "N":
                pass
            equal(pgwire.values_of(message[1])[1] if message[0] == "D" else message, b"2", "the records in the window")


if __name__ == "__main__":
    main()
