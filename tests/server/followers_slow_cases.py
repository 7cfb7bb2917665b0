"""A follower that is in sync, and finds a loss or has a backlog in other partitions."""

import shutil
import signal

from lib import wire
from lib.case import case, check, equal, main, wait_for
from lib.records import batch
from followers_cases import REBUILDS, await_isr, await_leader, cluster, create, keys, stop, write


@case(needs=(), seconds=120)
def a_follower_leaves_the_isr_before_it_is_rebuilt():
    with cluster() as nodes:
        create(nodes, [1, 2, 3], {})
        write(nodes[1], [(b"kept", b"1")])

        nodes[4].signal(signal.SIGSTOP)  # the ISR cannot change without the controller
        try:
            shutil.rmtree(f"{nodes[3].data}/t-0")
            wait_for(lambda: nodes[3].says("the rebuild waits") or nodes[3].says(REBUILDS), "the loss to be noticed", 60)
            check(not nodes[3].says(REBUILDS), "a member of the ISR has emptied its log")
        finally:
            nodes[4].signal(signal.SIGCONT)

        wait_for(lambda: nodes[3].says("t-0 is complete again"), "the rebuild", 60)
        await_isr(nodes[1], [1, 2, 3])
        stop(nodes[2])
        stop(nodes[1])
        await_leader(nodes[3])
        equal(keys(nodes[3]), {b"kept"}, "the keys that the rebuilt replica serves")


@case(needs=(), seconds=120)
def a_backlog_leaves_room_for_partitions_in_sync():
    """The test fetches as broker 2, and never advances. Its backlog is larger than a response."""
    partitions, response_bytes = range(12), 10 << 20
    with cluster(broker_session_timeout_ms=120000, replica_lag_time_max_ms=120000) as nodes:
        create(nodes, [1, 2], {})
        backlog = {"name": "backlog", "numPartitions": -1, "replicationFactor": -1}
        backlog["assignments"] = [{"partitionIndex": index, "brokerIds": [1]} for index in partitions]
        equal(wire.errors_in(nodes[1].ask("CreateTopics", 7, topics=[backlog], timeoutMs=10000)), {0}, "the creation")
        wait_for(lambda: nodes[1].leads("backlog", list(partitions)), "the backlog's leader", 60)
        for index in partitions:
            data = [{"name": "backlog", "partitionData": [{"index": index, "records": batch([bytes(1_000_000)])}]}]
            equal(wire.errors_in(nodes[1].ask("Produce", 9, acks=1, timeoutMs=10000, topicData=data)), {0}, "produce")

        nodes[2].signal(signal.SIGSTOP)
        try:
            added = [{"name": "backlog", "partitions": [{"partitionIndex": index, "replicas": [1, 2]} for index in partitions]}]
            equal(wire.errors_in(nodes[1].ask("AlterPartitionReassignments", 0, topics=added)), {0}, "the reassignment")
            wait_for(lambda: all(2 in one["replicaNodes"] for one in nodes[1].partitions("backlog")), "the new replicas", 60)
            write(nodes[1], [(b"awaited", b"1")], acks=1)

            ids = {topic["name"]: topic["topicId"] for topic in nodes[1].ask("Metadata", 12, topics=None)["topics"]}
            asked = [{"partition": index, "fetchOffset": 0, "partitionMaxBytes": 1 << 20} for index in partitions]
            topics = [{"topicId": ids["backlog"], "partitions": asked}, {"topicId": ids["t"], "partitions": asked[:1]}]
            session = {"sessionId": 0, "sessionEpoch": 0}

            def is_limited():
                answer = leader.call("Fetch", 16, replicaState={"replicaId": 2, "replicaEpoch": -1}, maxWaitMs=500, minBytes=1,
                                     maxBytes=response_bytes, topics=topics, **session)  # fmt: skip
                session.update(sessionId=answer["sessionId"], sessionEpoch=session["sessionEpoch"] + 1)
                size = dict.fromkeys(ids.values(), 0)
                for topic in answer["responses"]:
                    size[topic["topicId"]] += sum(len(one["records"] or b"") for one in topic["partitions"])
                return size[ids["t"]] and 0 < size[ids["backlog"]] <= response_bytes * 7 / 8

            with wire.Connection(nodes[1].bootstrap) as leader:
                wait_for(is_limited, "a response with the awaited record, and with little of the backlog", 30)
        finally:
            nodes[2].signal(signal.SIGCONT)


if __name__ == "__main__":
    main()
