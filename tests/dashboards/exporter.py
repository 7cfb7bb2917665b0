"""A stand-in for kafka_exporter, which no registry here has. It asks a cluster what that program asks, and gives the answers the same
names: a series is missing if its request fails, and one that comes from Metadata alone is always there."""

from lib import wire

LATEST, EARLIEST = -1, -2


def offset_of(nodes, topic, partition, which):
    """None: the partition has no leader."""
    if partition["leaderId"] < 0:
        return None
    asked = [{"name": topic, "partitions": [{"partitionIndex": partition["partitionIndex"], "timestamp": which}]}]
    return nodes[partition["leaderId"]].ask("ListOffsets", 5, replicaId=-1, topics=asked)["topics"][0]["partitions"][0]["offset"]


def topic_samples(nodes, topic, ends):
    yield "topic_partitions", {"topic": topic["name"]}, len(topic["partitions"])
    for p in topic["partitions"]:
        end = ends[topic["name"], p["partitionIndex"]] = offset_of(nodes, topic["name"], p, LATEST)
        values = {
            "leader": p["leaderId"] if p["leaderId"] >= 0 else None,
            "current_offset": end,
            "oldest_offset": offset_of(nodes, topic["name"], p, EARLIEST),
            "replicas": len(p["replicaNodes"]),
            "in_sync_replica": len(p["isrNodes"]),
            "leader_is_preferred": int(p["leaderId"] == p["replicaNodes"][0]),
            "under_replicated_partition": int(len(p["isrNodes"]) < len(p["replicaNodes"])),
        }
        for name, value in values.items():
            yield f"topic_partition_{name}", {"topic": topic["name"], "partition": p["partitionIndex"]}, value


def group_samples(node, group, ends):
    yield "consumergroup_members", {"consumergroup": group}, len(node.ask("DescribeGroups", 4, groups=[group])["groups"][0]["members"])
    for topic in node.ask("OffsetFetch", 7, groupId=group, topics=None)["topics"]:
        labels = {"consumergroup": group, "topic": topic["name"]}
        offsets = {p["partitionIndex"]: p["committedOffset"] for p in topic["partitions"]}
        lags = {p: ends[topic["name"], p] - offset for p, offset in offsets.items() if ends[topic["name"], p] is not None}
        for name, values in (("current_offset", offsets), ("lag", lags)):
            yield f"consumergroup_{name}_sum", labels, sum(values.values())
            for partition, value in values.items():
                yield f"consumergroup_{name}", labels | {"partition": partition}, value


def samples(nodes, brokers):
    metadata = brokers[0].ask("Metadata", 9, topics=None, allowAutoTopicCreation=False)
    yield "brokers", {}, len(metadata["brokers"])
    for broker in metadata["brokers"]:
        yield "broker_info", {"id": broker["nodeId"], "address": f"{broker['host']}:{broker['port']}"}, 1

    ends = {}
    for topic in metadata["topics"]:
        yield from topic_samples(nodes, topic, ends)
    for node in brokers:
        listed = node.ask("ListGroups", 3)
        assert wire.errors_in(listed) == {0}, listed
        for group in listed["groups"]:
            yield from group_samples(node, group["groupId"], ends)


def page(nodes, brokers):
    """The text of /metrics. brokers: the nodes that run."""
    lines = []
    for name, labels, value in samples(nodes, brokers):
        if value is not None:
            said = ",".join(f'{key}="{text}"' for key, text in labels.items())
            lines.append(f"kafka_{name}{{{said}}} {value}\n")
    return "".join(sorted(lines))
