"""A cluster keeps its feature levels until its operator raises them, whatever its new nodes were formatted with."""

import json
import shutil

from lib.broker import reference
from lib.case import case, check, equal, main, wait_for
from lib.grants import ottla
from lib.nodes import BOTH, Nodes
from lib.tiering import stop

TIMEOUT = 120


def levels(node):
    found = {f["feature"]: f["finalized"] for f in json.loads(ottla(node, "feature", "describe", "--json"))}
    return found["metadata.version"], found["share.version"]


def voters(node):
    asked = [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]
    answer = node.ask("DescribeQuorum", 1, topics=asked) or {"topics": []}
    return {voter["replicaId"] for topic in answer["topics"] for voter in topic["partitions"][0]["currentVoters"]}


@case(seconds=900, needs=("java",))
def a_node_with_the_default_format_joins_a_4_3_cluster():
    nodes = Nodes(BOTH, BOTH, joins=True, kafka=1, kafka_version=reference.PREVIOUS, controller_quorum_auto_join_enable=("false", "true"))
    old, new = nodes.all
    shutil.rmtree(old.data)
    reference.format_storage(old.folder, "--standalone", version=reference.PREVIOUS)

    with nodes:
        wait_for(lambda: voters(new) == {1, 2}, "the new voter", TIMEOUT)
        equal(levels(new), (30, 1), "beside Apache Kafka")
        check("remove-voter 1" in ottla(new, "cluster", "unregister-controller", "1", status=1), "a voter is unregistered")

        # ottla leads, and refuses what the old node cannot read.
        ottla(new, "cluster", "remove-voter", "1")
        wait_for(lambda: voters(new) == {2}, "the new leader", TIMEOUT)
        for upgrade in ("-r", "4.4"), ("share.version=2",):
            check("only supports" in ottla(new, "feature", "upgrade", *upgrade, status=1), upgrade)
        check("4.4-IV2" in ottla(new, "cluster", "unregister-controller", "1", status=1), "the level that is needed")

        # The way back stays open, although the directory was formatted for 4.4.
        reference.stop(old.process)
        stop(new)
        for nodes.kafka in 2, None:
            new.start()
            nodes.complete(TIMEOUT)
            equal(levels(new), (30, 1), "after a restart")
            reference.stop(new.process)

        for node in nodes.all:
            node.start()
        nodes.complete(TIMEOUT)
        wait_for(lambda: "is at level 2" in ottla(new, "feature", "upgrade", "share.version=2", status=None), "the upgrade", TIMEOUT)
        wait_for(lambda: levels(new) == (30, 2), "share.version alone", TIMEOUT)
        ottla(new, "feature", "upgrade", "-r", "4.4")

        # Apache Kafka 4.4 reads the record.
        stop(old)
        equal(json.loads(ottla(new, "cluster", "unregister-controller", "1", "--json")), {"unregistered": 1}, "the output")
        wait_for(lambda: "controller.unregister" in ottla(new, "audit", status=1), "the audit log, without node 1", TIMEOUT)
        new.kill()
        nodes.kafka, nodes.kafka_version = 2, reference.VERSION
        new.start()
        nodes.complete(TIMEOUT)
        equal(levels(new), (33, 2), "in the end")
        check("not currently registered" in ottla(new, "cluster", "unregister-controller", "1", status=1), "it is still registered")


if __name__ == "__main__":
    main()
