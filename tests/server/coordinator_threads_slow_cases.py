"""group.coordinator.threads: groups are served by several threads, and clients see one coordinator."""

import re
import signal
from pathlib import Path

from lib import wire
from lib.broker import free_port
from lib.case import case, equal, main, wait_for
from lib.disks import PATIENCE, create, metric
from lib.nodes import BOTH, Node, Nodes

GROUPS = {f"group-{i}": i for i in range(400)}  # and their offsets
METADATA = "x" * 4000


def commit(c: wire.Connection, group: str) -> bool:
    topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": GROUPS[group], "committedMetadata": METADATA}]}]
    answer = c.call("OffsetCommit", 8, groupId=group, generationIdOrMemberEpoch=-1, memberId="", topics=topics)
    return not answer["topics"][0]["partitions"][0]["errorCode"]


def offsets(node: Node) -> dict[str, int]:
    """Asks for all groups in one request."""
    answer = node.ask("OffsetFetch", 8, groups=[{"groupId": group, "topics": None} for group in GROUPS])
    return {g["groupId"]: t["partitions"][0]["committedOffset"] for g in answer["groups"] for t in g["topics"]}


def listed(node: Node) -> list[str]:
    return sorted(g["groupId"] for g in node.ask("ListGroups", 4)["groups"])


def count_writing_threads(node: Node) -> int:
    """Coordinator threads that have written at least ten commits."""
    threads = [t for t in Path(f"/proc/{node.process.pid}/task").iterdir() if name_of(t).startswith("coordinator")]
    return sum(int(re.findall(r"wchar: (\d+)", (t / "io").read_text())[0]) > 10 * len(METADATA) for t in threads)


def name_of(thread: Path) -> str:
    try:
        return (thread / "comm").read_text()
    except OSError:  # it has ended
        return ""


@case(seconds=200, needs=())
def groups_are_divided_among_threads() -> None:
    http = free_port()
    with Nodes(BOTH, group_coordinator_threads=4, offsets_topic_replication_factor=1, ottla_http_listeners=f"HTTP://127.0.0.1:{http}") as nodes:
        node = nodes[1]
        with wire.Connection(node.bootstrap) as c:
            create(c, "t")
            wait_for(lambda: not c.call("FindCoordinator", 3, key="any")["errorCode"], "a coordinator", PATIENCE)
            for group in GROUPS:
                wait_for(lambda group=group: commit(c, group), f"a commit of {group}", PATIENCE)

        equal(count_writing_threads(node), 4, "threads that have written commits")
        equal(metric(http, "kafka_server_group_coordinator_metrics_num_partitions"), 50, "partitions in the metrics")
        equal(listed(node), sorted(GROUPS), "the list of groups")
        for _ in range(10):
            equal(offsets(node), GROUPS, "the offsets")

        node.signal(signal.SIGTERM)
        equal(node.ended(), 0, "the exit status")
        with open(node.properties, "a", encoding="utf-8") as f:
            f.write("\ngroup.coordinator.threads=3\n")
        node.start()
        nodes.complete()
        wait_for(lambda: offsets(node) == GROUPS, "the offsets to be loaded by three threads", PATIENCE)

        deleted, kept = sorted(GROUPS)[::2], sorted(GROUPS)[1::2]
        equal({r["errorCode"] for r in node.ask("DeleteGroups", 2, groupsNames=deleted)["results"]}, {0}, "errors of the deletion")
        equal(listed(node), kept, "the groups that are left")

        node.ask("DeleteTopics", 5, topicNames=["t"], timeoutMs=10000)
        wait_for(lambda: not offsets(node), "every thread to forget the topic", PATIENCE)


if __name__ == "__main__":
    main()
