"""A new producer's second batch never overtakes its refused first one (R-310)."""

from lib.case import case, equal, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import batch

UNKNOWN_TOPIC, TOO_LARGE, NOT_ENOUGH_REPLICAS, INVALID_RECORD = 3, 10, 19, 87


def put(node, sequence, values=(b"x", b"y"), producer=7, **wrong):
    """Returns the error code and the offset."""
    records = batch(values, producerId=producer, producerEpoch=0, baseSequence=sequence, **wrong)
    data = [{"name": "t", "partitionData": [{"index": 0, "records": records}]}]
    answer = node.ask("Produce", 9, acks=-1, timeoutMs=30000, topicData=data)["responses"][0]["partitionResponses"][0]
    return answer["errorCode"], answer["baseOffset"]


def create_topic(nodes):
    """Returns when another producer could write to it, at offset 0."""
    equal(nodes.create(nodes[1], "t", 1, 1), 0, "the creation")
    wait_for(lambda: put(nodes[1], 0, [b"x"], producer=1)[0] == 0, "a leader")


def check_order(node):
    equal([put(node, sequence)[0] for sequence in (2, 4)], [NOT_ENOUGH_REPLICAS] * 2, "the batches behind the refused one")
    equal([put(node, sequence) for sequence in (0, 2, 4)], [(0, 1), (0, 3), (0, 5)], "all of them again")


@case(needs=())
def the_topic_did_not_exist_yet():
    with Nodes(BOTH) as nodes:
        equal(put(nodes[1], 0)[0], UNKNOWN_TOPIC, "the first batch")
        create_topic(nodes)
        check_order(nodes[1])


@case(needs=())
def the_first_batch_was_too_large():
    with Nodes(BOTH, message_max_bytes=1000) as nodes:
        create_topic(nodes)
        equal(put(nodes[1], 0, [bytes(600)] * 2)[0], TOO_LARGE, "the first batch")
        check_order(nodes[1])


@case(needs=())
def a_producer_that_the_log_has_forgotten_goes_on():
    """Its earlier batch was refused here, and written by another leader, or it was never to be sent again."""
    with Nodes(BOTH) as nodes:
        equal(put(nodes[1], 100)[0], UNKNOWN_TOPIC, "an earlier batch")
        create_topic(nodes)
        equal([put(nodes[1], 102) for _ in range(2)], [(NOT_ENOUGH_REPLICAS, -1), (0, 1)], "the next one, and its retry")

        equal(put(nodes[1], 0, producer=8, lastOffsetDelta=5)[0], INVALID_RECORD, "a batch that is refused for good")
        equal(put(nodes[1], 2, producer=8), (0, 3), "the one behind it")


if __name__ == "__main__":
    main()
