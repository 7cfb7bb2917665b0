"""All that clients can see of a cluster, read with Kafka's requests. services.py looks after connectors, queries and alerts."""

import dataclasses

from lib import records
from sweeps.copies.batches import CONTROL, TRANSACTIONAL, records_in, schemas_in
from sweeps.copies.sites import Stuck, wait_for

SCHEMAS = "_schemas"
NOT_DUMPED = ("__", "service-", "dlq.service-")  # how the names of internal topics, and of the services' topics, begin
COMMIT, SHARE_POSITION, ACL, QUOTA, USER = "commit", "share position", "ACL", "quota", "user"
ACL_FIELDS = ("resourceType", "resourceName", "patternType", "host", "operation", "permissionType")


class StartMoved(Exception):
    """A log's start has passed the offset that was being read."""


@dataclasses.dataclass
class SeenLog:
    """stable: the last stable offset. reach: the end, without the markers at the very end, which a copy may have added.
    hidden: the offsets of records whose transactions are aborted or open."""

    start: int
    stable: int
    end: int
    reach: int
    records: dict = dataclasses.field(default_factory=dict)
    hidden: set = dataclasses.field(default_factory=set)

    def visible(self):
        return {offset: record for offset, record in self.records.items() if offset not in self.hidden}


@dataclasses.dataclass
class SeenTopic:
    id: str
    settings: dict
    logs: list
    positions: dict = dataclasses.field(default_factory=dict)


@dataclasses.dataclass
class Dump:
    """The keys of `facts` and of a topic's `positions` are as in past.py."""

    topics: dict = dataclasses.field(default_factory=dict)
    facts: dict = dataclasses.field(default_factory=dict)

    def schemas(self):
        return schemas_in(self.topics[SCHEMAS].logs[0].visible().values()) if SCHEMAS in self.topics else {}


def fetch(site, place, offset, isolation):
    """The whole batches, and the aborted transactions. An answer may be empty while the node reads from its store."""

    def answered():
        asked = [{"topic": place[0], "partitions": [{"partition": place[1], "fetchOffset": offset, "partitionMaxBytes": 4 << 20}]}]
        answer = site.insist("Fetch", 12, replicaId=-1, isolationLevel=isolation, topics=asked)["responses"][0]["partitions"][0]
        batches = list(records.headers_of(answer["records"] or b""))
        return batches and (batches, answer["abortedTransactions"] or [])

    return wait_for(answered, f"records at offset {offset} of {place} at {site.name}")


def read_log(site, place, start, stable, end):
    """As a consumer with read_committed up to the stable offset. Beyond it, the markers tell what is committed."""
    log, offset, undecided = SeenLog(start, stable, end, start), start, {}
    while offset < end:
        is_stable = offset < stable
        batches, aborted = fetch(site, place, offset, int(is_stable))
        aborting = set()
        for header, raw in batches:
            producer, offset = header["producerId"], header["baseOffset"] + header["lastOffsetDelta"] + 1
            aborting |= {one["producerId"] for one in aborted if one["firstOffset"] < offset}
            aborted = [one for one in aborted if one["firstOffset"] >= offset]
            found = {at: record for at, record in records_in(header, raw) if at >= start}

            if header["attributes"] & CONTROL:
                kinds = [record.key[3] for _, record in records_in(header, raw)]  # none, once the cleaner has emptied it
                if kinds == [0]:
                    aborting.discard(producer)
                ended = undecided.pop(producer, set())
                log.hidden -= ended if kinds == [1] else set()
                continue

            log.records.update(found)
            log.reach = offset
            if header["attributes"] & TRANSACTIONAL and (producer in aborting or not is_stable):
                log.hidden.update(found)
                if not is_stable:
                    undecided.setdefault(producer, set()).update(found)
    return log


def read_topics(site):
    """A mirror's start may move while it is read."""
    while True:
        try:
            return try_to_read_topics(site)
        except StartMoved:
            continue


def try_to_read_topics(site):
    listed = {name: topic for name, topic in site.topics().items() if not name.startswith(NOT_DUMPED)}
    if not listed:
        return {}
    places = [(name, index) for name, topic in listed.items() for index in range(len(topic["partitions"]))]
    starts, stables, ends = site.offsets(places, -2), site.offsets(places, isolation=1), site.offsets(places)
    topics = {name: SeenTopic(listed[name]["topicId"], settings, []) for name, settings in site.topic_settings(listed).items()}
    for place in places:
        try:
            topics[place[0]].logs.append(read_log(site, place, starts[place], stables[place], ends[place]))
        except Stuck:
            if site.offsets([place], -2)[place] > starts[place]:
                raise StartMoved from None
            raise
    return topics


def read_commits(site, group, is_stable=False):
    """{(topic, partition): (offset, metadata)}"""
    topics = site.insist("OffsetFetch", 7, groupId=group, topics=None, requireStable=is_stable)["topics"]
    return {(topic["name"], one["partitionIndex"]): (one["committedOffset"], one["metadata"]) for topic in topics for one in topic["partitions"]}


def read_share_positions(site, group):
    topics = site.insist("DescribeShareGroupOffsets", 0, groups=[{"groupId": group, "topics": None}])["groups"][0]["topics"]
    return {(topic["topicName"], one["partitionIndex"]): (max(one["startOffset"], one.get("begunAt", -1)), "")
            for topic in topics for one in topic["partitions"]}


def read_positions(site, topics):
    for group in site.insist("ListGroups", 5)["groups"]:
        kind, read = (SHARE_POSITION, read_share_positions) if group["groupType"].lower() == "share" else (COMMIT, read_commits)
        for (topic, index), value in read(site, group["groupId"]).items():
            if topic in topics and value[0] >= 0:
                topics[topic].positions[kind, group["groupId"], index] = value


def read_facts(site):
    facts = {}
    anything = {"resourceTypeFilter": 1, "resourceNameFilter": None, "patternTypeFilter": 1, "principalFilter": None, "hostFilter": None}
    for resource in site.insist("DescribeAcls", 3, ["SECURITY_DISABLED"], operation=1, permissionType=1, **anything)["resources"]:
        for acl in resource["acls"]:
            if acl["principal"].startswith("User:"):
                key, rule = (ACL, acl["principal"].removeprefix("User:")), tuple({**resource, **acl}[field] for field in ACL_FIELDS)
                facts[key] = facts.get(key, frozenset()) | {rule}
    for entry in site.insist("DescribeClientQuotas", 1, components=[])["entries"]:
        facts[QUOTA, entry["entity"][0]["entityName"]] = {one["key"]: one["value"] for one in entry["values"]}
    for result in site.insist("DescribeUserScramCredentials", 0, users=None)["results"]:
        facts[USER, result["user"]] = True
    return facts


def dump(site):
    topics = read_topics(site)
    read_positions(site, topics)
    return Dump(topics, read_facts(site))
