"""What an operator has done on purpose wakes nobody, until it lasts too long (lib/incidents.py)."""

import json
import signal
import time
from typing import Any

from lib import wire
from lib.broker import free_port
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.incidents import TIMEOUT, Scene, again_and_again, incident
from lib.nodes import BOTH, Nodes
from lib.records import batch
from lib.web import NodeWeb
from lib.why import produce, why

REQUEST_TIMED_OUT = 7


def alerts_of(scene: Scene, prefix: str) -> list[tuple[str, str]]:
    """The rule and the state of each."""
    return [(a["rule"], a["state"]) for a in scene.web.ask("/api/alerts")[1]["alerts"] if a["rule"].startswith(prefix)]


@incident("GroupPaused")
def a_sink_and_a_query_are_paused() -> None:
    listener = f"127.0.0.1:{free_port()}"
    settings: dict[str, Any] = {"ottla.web.listeners": f"HTTP://{listener}", "ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{free_port()}",
                                "ottla.alerts.enable": "false", "ottla.connect.allowed.paths": case_folder(), "ottla.group.patience.ms": 2000}
    eager = {"GroupBehind": {"threshold": 1}, "GroupStuck": {"window": "2s"}, "GroupGone": {"threshold": 0}}
    with Scene(settings=settings, rules=eager) as scene:
        NodeWeb(f"http://{listener}")
        scene.ottla("topic", "create", "orders", "copies", "-p", "1")
        scene.ottla("produce", "orders", stdin=b'{"items":1}\n')
        scene.ottla("connector", "create", "to file", "connector.class=FileStreamSink", "topics=orders", f"file={case_folder()}/orders",
                    "value.converter=StringConverter")  # fmt: skip
        scene.ottla("sql", 'CREATE CONTINUOUS QUERY "Copier" AS INSERT INTO copies SELECT items FROM orders')
        scene.ottla("produce", "orders", stdin=b'{"items":2}\n')
        scene.ottla("consume", "copies", "--from", "0", "--count", "1", "--isolation", "read_committed")

        scene.ottla("connector", "pause", "to file")
        scene.ottla("sql", 'ALTER CONTINUOUS QUERY "Copier" PAUSE')
        with again_and_again(lambda: scene.ottla("produce", "orders", stdin=b'{"items":3}\n')):
            wait_for(lambda: alerts_of(scene, "Group") == [("GroupPaused", "pending")] * 2, "two alerts that wait", TIMEOUT)
        for witness, findings in scene.testimony().items():
            of_groups = [(f["cause"], f["severity"]) for f in findings if f["cause"].startswith("Group")]
            equal(of_groups, [] if witness == "alerts" else [("GroupPaused", "advice")] * 2, f"what {witness} says")
        check("(pending: it may be intended)" in scene.ottla("alert", "list"), "alert list shows them as if they had fired")
        check("paused" in why(scene, "group", "connect-to file")["why"], "why group blames the sink")

        scene.ottla("alert", "set", "GroupPaused", "threshold=1")
        paused = [scene.all_name("GroupPaused", saying=f"{name} is paused") for name in ("connector to file", "continuous query Copier")]
        equal([finding["severity"] for finding in paused], ["warning"] * 2, "the severities after too long a pause")
        for finding in paused:
            scene.follow(finding)
        scene.await_end("GroupPaused")


@case(seconds=300, needs=())
def only_an_orderly_stop_is_given_time() -> None:
    """Broker 2 is stopped before broker 3 is killed, so its alert would come first."""
    with Scene(Nodes(BOTH, "broker", "broker"), at_once=False) as scene:
        scene.ottla("topic", "create", "orders", "--assignment", "2:1,3:1")
        scene.nodes.in_sync(scene.nodes[1], "orders", 2)
        scene.stop(2)
        wait_for(lambda: alerts_of(scene, "NodeDown") == [("NodeDown", "pending")], "the stop to be seen", TIMEOUT)

        listed = {a["rule"]: a for a in json.loads(scene.ottla("alert", "list", "--json"))["alerts"]}["NodeDown"]
        equal((listed["fires_after_ms"], "in good order" in listed["cause"]), (60000, True), f"the delay and the cause in {listed}")
        check("(pending until it has lasted " in scene.ottla("alert", "list"), "alert list shows it as if it had fired")

        scene.nodes[3].kill()
        scene.receiver.fires("NodeDown", node=3)
        equal(sorted(alerts_of(scene, "NodeDown")), [("NodeDown", "firing"), ("NodeDown", "pending")], "the alerts of both")
        scene.all_name("NodeDown", node=2)


@case(seconds=300, needs=())
def a_job_ends_after_a_write_that_was_retried() -> None:
    """Both producers write steadily until a write fails. Only that of `retried` tries again."""
    with Scene(Nodes(BOTH, "broker")) as scene, wire.Connection(scene.nodes[1].bootstrap) as c:
        scene.ottla("topic", "create", "retried", "--assignment", "1:2")
        scene.ottla("topic", "create", "abandoned", "--assignment", "1", "-c", "max.message.bytes=1000")
        scene.nodes.in_sync(scene.nodes[1], "retried", 2)
        for _ in range(65):
            for topic in ("retried", "abandoned"):
                produce(c, topic, [b"x"], acks=-1)
            time.sleep(0.2)

        scene.nodes[2].signal(signal.SIGSTOP)
        data = [{"name": "retried", "partitionData": [{"index": 0, "records": batch([b"x"])}]}]
        equal(wire.errors_in(c.call("Produce", 9, acks=-1, timeoutMs=300, topicData=data)) - {0}, {REQUEST_TIMED_OUT}, "the error")
        scene.nodes[2].signal(signal.SIGCONT)
        equal(produce(c, "retried", [b"x"], acks=-1), 0, "the error of the retry")
        check(produce(c, "abandoned", [b"x" * 2000]), "the large record is refused")

        scene.all_name("WritesStopped", topic="abandoned")
        for witness, findings in scene.testimony().items():
            equal([f["labels"] for f in findings if f["cause"] == "WritesStopped"], [{"topic": "abandoned"}], f"what {witness} says")


if __name__ == "__main__":
    main()
