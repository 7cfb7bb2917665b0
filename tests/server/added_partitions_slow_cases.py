"""A group that reads a topic begins a partition that is added to it at its start, and other groups do not."""

import subprocess

from lib import wire
from lib.broker import ottla_binary, reference
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes, NodeWithClock
from lib.why import Classic, Modern, commit, coordinated, fill

QUICK = {"group_initial_rebalance_delay_ms": 0, "offsets_topic_num_partitions": 1, "offsets_topic_replication_factor": 1,
         "share_coordinator_state_topic_num_partitions": 1, "share_coordinator_state_topic_replication_factor": 1,
         "share_coordinator_state_topic_min_isr": 1, "group_consumer_min_heartbeat_interval_ms": 200,
         "group_consumer_heartbeat_interval_ms": 200}
DAY_MS = 86_400_000


def ottla(node, *words, stdin=None):
    return run([ottla_binary(), *words, "-b", node.bootstrap], stdin=stdin)


def await_partitions(node, count):
    wait_for(lambda: len(node.partitions("t") or ()) == count, f"node {node.id} to know {count} partitions")


def grow(node, count, *options):
    ottla(node, "topic", "alter", "t", "-p", count, *options)
    await_partitions(node, count)


def starts(node, group, count):
    """What the group's consumers are told for the first partitions of t. -1 leaves it to auto.offset.reset."""
    with wire.Connection(node.bootstrap) as c:
        coordinated(c, group)
        answer = c.call("OffsetFetch", 7, groupId=group, topics=[{"name": "t", "partitionIndexes": list(range(count))}])
    return [partition["committedOffset"] for partition in answer["topics"][0]["partitions"]]


def listed(node, group):
    topics = node.ask("OffsetFetch", 7, groupId=group, topics=None)["topics"]
    return {partition["partitionIndex"]: partition["committedOffset"] for topic in topics for partition in topic["partitions"]}


def commit_without_member(node, group, offsets):
    with wire.Connection(node.bootstrap) as c:
        coordinated(c, group)
        commit(c, group, "t", offsets)


def delete_offsets(node, group, *partitions):
    topics = [{"name": "t", "partitions": [{"partitionIndex": partition} for partition in partitions]}]
    equal(wire.errors_in(node.ask("OffsetDelete", 0, groupId=group, topics=topics)), {0}, "the errors of OffsetDelete")


def stopped_group(node, group, offsets):
    member = Classic(node, group, "t", group, (0, 1)).join()
    member.commit(offsets)
    member.leave()


def join_streams(node, group):
    topology = {"epoch": 0, "subtopologies": [{"subtopologyId": "0", "sourceTopics": ["t"]}]}
    state = {"memberEpoch": 0, "topology": topology, "rebalanceTimeoutMs": 300_000, "processId": "p"}

    def has_tasks():
        answer = node.ask("StreamsGroupHeartbeat", 0, groupId=group, memberId="m", activeTasks=[], standbyTasks=[], warmupTasks=[], **state)
        equal(answer["errorCode"], 0, f"the error of {answer}")
        state.clear()
        state["memberEpoch"] = answer["memberEpoch"]
        return answer["activeTasks"]

    wait_for(has_tasks, "the tasks of the streams group", 60)


def populate(node):
    """Creates groups while t has two partitions. Returns what each is told for three."""
    stopped_group(node, "stopped", {0: 5})
    Classic(node, "running", "t", "running", (0, 1)).join().commit({1: 7})
    Classic(node, "classic-without-commits", "t", "c", (0, 1)).join()
    wait_for(Modern(node, "consumer-without-commits", "t", "m").beat, "an assignment")
    join_streams(node, "streams-without-commits")
    commit_without_member(node, "assigns-all", {0: 1, 1: 2})
    commit_without_member(node, "assigns-some", {0: 1})
    stopped_group(node, "deleted", {0: 5, 1: 5})
    delete_offsets(node, "deleted", 0, 1)

    return {"stopped": [5, -1, 0], "running": [-1, 7, 0], "classic-without-commits": [-1, -1, 0], "consumer-without-commits": [-1, -1, 0],
            "streams-without-commits": [-1, -1, 0], "assigns-all": [1, 2, 0], "assigns-some": [1, -1, -1], "deleted": [-1, -1, -1],
            "unknown": [-1, -1, -1]}


@case(needs=())
def only_groups_that_read_the_topic_begin_at_the_start():
    with Nodes(BOTH, **QUICK) as nodes:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 2)
        wanted = populate(node)
        grow(node, 3)
        equal({group: starts(node, group, 3) for group in wanted}, wanted, "the starts")
        equal((listed(node, "stopped"), listed(node, "assigns-all")), ({0: 5, 2: 0}, {0: 1, 1: 2}), "the offsets that count for the lag")

        new = Classic(node, "new", "t", "new", (0, 1, 2)).join()
        new.commit({0: 9})
        equal(starts(node, "new", 4), [9, -1, -1, -1], "the starts of a new group")

        # Its leader has heard of a partition before the coordinator has.
        Classic(node, "ahead", "t", "ahead", (0, 1, 2, 3)).join()
        equal(starts(node, "ahead", 5), [-1, -1, -1, 0, -1], "the starts of a group that is ahead")


@case(needs=())
def the_partition_is_added_while_there_is_no_coordinator():
    with Nodes(BOTH, "broker", **QUICK, broker_session_timeout_ms=2000, broker_heartbeat_interval_ms=300) as nodes:
        coordinator = nodes[2]
        ottla(nodes[1], "topic", "create", "__consumer_offsets", "--assignment", "2", "-c", "cleanup.policy=compact")
        ottla(nodes[1], "topic", "create", "t", "--assignment", "1,1")
        await_partitions(coordinator, 2)
        wanted = populate(coordinator)

        coordinator.kill()
        grow(nodes[1], 3, "--assignment", "1")
        coordinator.start()
        nodes.complete()
        equal({group: starts(coordinator, group, 3) for group in wanted}, wanted, "the starts")


@case(needs=())
def a_commit_in_between_does_not_hide_the_partition():
    with Nodes(BOTH, **QUICK) as nodes:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 2)
        member = Classic(node, "g", "t", "g", (0, 1)).join()
        silent = Classic(node, "silent", "t", "silent", (0, 1)).join()
        grow(node, 3)
        member.commit({0: 5})
        grow(node, 4)
        member.commit({0: 6})
        member.leave()

        silent.leave()
        equal(starts(node, "silent", 4), [-1] * 4, "the starts of a group that has left without a commit")

        node.kill()
        node.start()
        nodes.complete()
        equal(starts(node, "g", 4), [6, -1, 0, 0], "the starts")


@case(needs=())
def a_group_that_never_commits_begins_at_the_start_once():
    with Nodes(BOTH, **QUICK) as nodes:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 1)
        classic = Classic(node, "classic", "t", "c", (0,)).join()
        modern = Modern(node, "modern", "t", "m")
        wait_for(modern.beat, "an assignment")
        grow(node, 2)
        equal(starts(node, "classic", 2), [-1, 0], "what a monitor is told before the assignment")

        classic.assignment = Classic(node, "classic", "t", "unused", (0, 1)).assignment
        classic.join()
        wait_for(lambda: len(modern.beat()) == 2, "the added partition", 60)
        for group in ("classic", "modern") * 2:
            equal(starts(node, group, 2), [-1, 0], f"the starts of {group} in the first assignment")

        classic.join()
        Modern(node, "modern", "t", "second")
        for group in ("classic", "modern"):
            equal(starts(node, group, 2), [-1, -1], f"the starts of {group} after a rebalance")


@case(needs=())
def commits_without_the_number_of_partitions_get_it_when_the_topic_grows():
    """Like those of an earlier version or a link, these commits lack the tagged field."""

    def records_of_groups():
        topics = [{"name": "__consumer_offsets", "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]
        return node.ask("ListOffsets", 1, replicaId=-1, topics=topics)["topics"][0]["partitions"][0]["offset"]

    with Nodes(BOTH, **QUICK) as nodes:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 2)
        commit_without_member(node, "g", {0: 5})
        Classic(node, "g", "t", "g", (0, 1)).join().leave()

        before = records_of_groups()
        grow(node, 3)
        wait_for(lambda: records_of_groups() > before, "the offset to be written again")
        node.kill()
        node.start()
        nodes.complete()
        equal(starts(node, "g", 3), [5, -1, 0], "the starts after a restart")


@case(needs=())
def a_reset_of_all_topics_includes_the_added_partition():
    with Nodes(BOTH, **QUICK) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 1)
        commit_without_member(node, "g", {0: 0})
        grow(node, 2)
        fill(c, "t", 50, 1)
        ottla(node, "group", "reset", "g", "--all-topics", "--to", "latest", "-x")
        equal(starts(node, "g", 2), [0, 50], "the starts")


@case(needs=())
def a_deleted_offset_stays_deleted():
    with Nodes(BOTH, **QUICK) as nodes:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 2)
        stopped_group(node, "g", {0: 5})
        grow(node, 6)
        commit_without_member(node, "g", {3: 8})
        delete_offsets(node, "g", 3, 4)
        equal(starts(node, "g", 6), [5, -1, 0, -1, -1, 0], "the starts")

        node.kill()
        node.start()
        nodes.complete()
        equal(starts(node, "g", 6), [5, -1, 0, -1, -1, 0], "the starts after a restart")


@case(needs=())
def an_expired_offset_stays_expired():
    with NodeWithClock({"offsets.retention.check.interval.ms": 100}) as nodes:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 2)
        commit_without_member(node, "g", {0: 1, 1: 1})
        grow(node, 4)
        commit_without_member(node, "g", {2: 8})

        nodes.advance(5 * DAY_MS)
        commit_without_member(node, "g", {0: 2})
        nodes.advance(5 * DAY_MS)
        wait_for(lambda: starts(node, "g", 4)[1] == -1, "the older offsets to expire")
        equal(starts(node, "g", 4), [2, -1, -1, 0], "the starts")

        nodes.advance(5 * DAY_MS)
        wait_for(lambda: starts(node, "g", 4) == [-1] * 4, "all offsets to expire")


@case(needs=())
def a_stopped_share_group_begins_at_the_start():
    def beat(epoch, **fields):
        return node.ask("ShareGroupHeartbeat", 1, groupId="g", memberId="m", memberEpoch=epoch, **fields)

    def start_offsets():
        beat(0, subscribedTopicNames=["t"])
        answer = node.ask("DescribeShareGroupOffsets", 0, groups=[{"groupId": "g", "topics": None}])
        return {p["partitionIndex"]: p["startOffset"] for topic in answer["groups"][0]["topics"] for p in topic["partitions"]}

    with Nodes(BOTH, **QUICK) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 1)
        coordinated(c, "g")
        wait_for(lambda: start_offsets() == {0: -1}, "the first partition to be left to share.auto.offset.reset", 60)
        beat(-1)

        grow(node, 2)
        fill(c, "t", 50, 1)
        wait_for(lambda: start_offsets() == {0: -1, 1: 0}, "the added partition to begin at 0", 60)


@case(needs=())
def ottla_consume_reads_what_came_while_it_was_stopped():
    with Nodes(BOTH, **QUICK) as nodes:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 1)
        ottla(node, "produce", "t", stdin=b"old\n")
        equal(ottla(node, "consume", "t", "-g", "g", "-e", "-X", "auto.offset.reset=earliest"), "old\n", "the first run")

        grow(node, 2)
        ottla(node, "produce", "t", "-p", 1, stdin=b"new\n")
        equal(ottla(node, "consume", "t", "-g", "g", "-e", "-X", "auto.offset.reset=latest"), "new\n", "the second run")


@case(needs=("python",))
def running_consumers_of_librdkafka_miss_nothing():
    """They have consumed nothing, so they have no commits. They do not poll while the records are written."""
    from confluent_kafka import Consumer  # pylint: disable=import-outside-toplevel

    with Nodes(BOTH, **QUICK) as nodes, wire.Connection(nodes[1].bootstrap) as c:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 1)
        fill(c, "t", 3)

        consumers = [Consumer({"bootstrap.servers": node.bootstrap, "group.id": protocol, "group.protocol": protocol, "auto.offset.reset": "latest",
                               "topic.metadata.refresh.interval.ms": 200}) for protocol in ("classic", "consumer")]
        for consumer in consumers:
            consumer.subscribe(["t"], on_assign=lambda *_: None)
            wait_for(lambda consumer=consumer: not consumer.poll(0.05) and consumer.assignment(), "an assignment", 60)

        grow(node, 2)
        fill(c, "t", 50, 1)
        for consumer in consumers:
            read = []
            wait_for(lambda consumer=consumer, read=read: read.extend(consumer.consume(50, 0.05)) or len(read) >= 50, "50 records", 40)
            equal([(record.partition(), record.offset()) for record in read], [(1, offset) for offset in range(50)], "the records")
            consumer.close()


@case(seconds=400, needs=("java",))
def stopped_consumers_of_java_miss_nothing():
    def consume(protocol, *options):
        words = ("--bootstrap-server", node.bootstrap, "--topic", "t", "--group", protocol, "--command-property", f"group.protocol={protocol}",
                 "--max-messages", "1", "--timeout-ms", "60000", *options)
        return run(reference.tool("console-consumer", *words), seconds=200).split()

    with Nodes(BOTH, **QUICK) as nodes:
        node = nodes[1]
        ottla(node, "topic", "create", "t", "-p", 1)
        ottla(node, "produce", "t", stdin=b"old-record\n")
        for protocol in ("classic", "consumer"):
            check("old-record" in consume(protocol, "--from-beginning"), f"the first run with {protocol}")

        grow(node, 2)
        ottla(node, "produce", "t", "-p", 1, stdin=b"new-record\n")
        for protocol in ("classic", "consumer"):
            check("new-record" in consume(protocol), f"the second run with {protocol} has skipped the record")


@case(needs=())
def topic_alter_warns_of_keys():
    def alter(topic, *options, count="2"):
        command = [ottla_binary(), "topic", "alter", topic, "-p", count, "-b", nodes[1].bootstrap, *options]
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False).stderr

    with Nodes(BOTH) as nodes:
        ottla(nodes[1], "topic", "create", "t", "-p", 1)
        ottla(nodes[1], "topic", "create", "table", "-p", 1, "-c", "cleanup.policy=compact")
        said = alter("t")
        check("new records before its old ones" in said and "compacted" not in said, said)
        check("is compacted" in (said := alter("table")), said)
        check("is compacted" not in (said := alter("table", count="1")), said)
        check("new records before its old ones" in (said := alter("t", "--json", count="3")), said)


if __name__ == "__main__":
    main()
