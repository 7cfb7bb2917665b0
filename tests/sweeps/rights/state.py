"""All that the administrator can see of the cluster, as far as it stays the same while the neighbours work."""

from sweeps.rights.marks import WRITTEN
from sweeps.rights.users import GUEST

TOPIC, BROKER, GROUP = 2, 4, 32  # types of resources that have a configuration
SET_BY_A_USER = (1, 2, 3, 8)  # sources of a configuration's value
CLUSTER = ("cluster", "kafka-cluster")
# Groups that ottla uses only now and then, so that no list shows them.
DORMANT_GROUPS = ("schema-registry", "ottla-balance")


class State:
    """facts: {(kind, name, aspect): value}, where kind and name say whose rights cover it. offsets: the commits, which may only grow."""

    def __init__(self, world):
        self.admin, self.facts, self.offsets = world.admin, {}, {}
        self.topics = {topic["name"]: topic for topic in self.admin.call("Metadata", 12, topics=None)["topics"]}
        self.groups = sorted({*(group["groupId"] for group in self.admin.succeed("ListGroups", 4)["groups"]), *DORMANT_GROUPS})
        self.transactional_ids = sorted(one["transactionalId"] for one in self.admin.succeed("ListTransactions", 0)["transactionStates"])

        self.read_topics()
        self.read_groups()
        self.read_configs()
        self.read_cluster()
        self.read_services(world)

    def names(self, kind):
        return {"topic": sorted(self.topics), "group": self.groups, "transactional-id": self.transactional_ids, "cluster": [CLUSTER[1]]}[kind]

    def of_cluster(self, aspect):
        return self.facts[(*CLUSTER, aspect)]

    def read_topics(self):
        for name, topic in self.topics.items():
            self.facts["topic", name, "its id and partitions"] = topic["topicId"], len(topic["partitions"])
            if name != "__consumer_offsets":  # it has the guest's commits to groups of its own
                self.facts["topic", name, "the guest's records"] = self.admin.read(name, len(topic["partitions"])).count(WRITTEN.encode())

        wanted = [{"name": name, "partitions": [{"partitionIndex": 0, "timestamp": -2}]} for name in self.topics]
        for topic in self.admin.call("ListOffsets", 7, replicaId=-1, topics=wanted)["topics"]:
            self.facts["topic", topic["name"], "its start"] = max(topic["partitions"][0]["offset"], 0)

    def read_groups(self):
        for group in self.admin.call("DescribeGroups", 5, groups=self.groups)["groups"]:
            self.facts["group", group["groupId"], "the guest's members"] = sum(GUEST in member["clientId"] for member in group["members"])

        for group in self.admin.succeed("OffsetFetch", 8, groups=[{"groupId": name, "topics": None} for name in self.groups])["groups"]:
            commits = {(topic["name"], one["partitionIndex"]): one for topic in group["topics"] for one in topic["partitions"]}
            self.facts["group", group["groupId"], "the guest's commits"] = sum(one["metadata"] == WRITTEN for one in commits.values())
            self.offsets |= {(group["groupId"], *place): one["committedOffset"] for place, one in commits.items()}

    def read_configs(self):
        resources = [(BROKER, "1"), (BROKER, ""), *((TOPIC, name) for name in self.topics), *((GROUP, name) for name in self.groups)]
        wanted = [{"resourceType": kind, "resourceName": name, "configurationKeys": None} for kind, name in resources]
        for result in self.admin.call("DescribeConfigs", 4, resources=wanted)["results"]:
            name = result["resourceName"]
            owner = {TOPIC: ("topic", name), GROUP: ("group", name), BROKER: CLUSTER}[result["resourceType"]]
            values = {one["name"]: one["value"] for one in result["configs"] if one["configSource"] in SET_BY_A_USER}
            self.facts[(*owner, f"the configuration {name}")] = values

    def read_cluster(self):
        ask = self.admin.succeed
        anything = {"resourceTypeFilter": 1, "patternTypeFilter": 1, "operation": 1, "permissionType": 1}
        resources = ask("DescribeAcls", 3, resourceNameFilter=None, principalFilter=None, hostFilter=None, **anything)["resources"]
        tokens = ask("DescribeDelegationToken", 3, owners=None)["tokens"]
        acls = [(acl["principal"], one["resourceName"], *acl.values()) for one in resources for acl in one["acls"]]

        facts = {
            "the ACLs": sorted(acl for acl in acls if acl[0] != f"User:{GUEST}"),  # a link may still be copying the guest's
            "the users": sorted(one["user"] for one in ask("DescribeUserScramCredentials", 0, users=None)["results"]),
            "the quotas": ask("DescribeClientQuotas", 1)["entries"],
            "the tokens": sorted(token["tokenId"] for token in tokens if token["principalName"] != GUEST),
            "the links": {link["name"]: link["state"] for link in ask("DescribeLinks", 0)["links"]},
        }
        self.facts |= {(*CLUSTER, aspect): value for aspect, value in facts.items()}

    def read_services(self, world):
        def get(path):
            return world.web.must("GET", path)

        connectors = get("/connectors?expand=info&expand=status")
        subjects = get("/subjects")
        queries = world.sql.query("SELECT name, owner, text, state = 'paused' FROM ottla.queries ORDER BY name").rows
        facts = {
            "the connectors": {name: one["info"]["config"] for name, one in connectors.items()},
            "the halted connectors": sorted(name for name, one in connectors.items() if one["status"]["connector"]["state"] == "PAUSED"),
            "the queries": {name: rest for name, *rest in queries},
            "the views": world.sql.query("SELECT * FROM pg_views WHERE schemaname = 'reports'").rows,
            "the registry's settings": (get("/config"), get("/mode")),
        }
        self.facts |= {(*CLUSTER, aspect): value for aspect, value in facts.items()}

        self.subjects = [name for name in subjects if name.endswith("-value")]
        for name in self.subjects:
            self.facts["topic", name.removesuffix("-value"), "its schemas"] = get(f"/subjects/{name}/versions")
        self.silences = [silence["id"] for silence in get("/api/alerts")["silences"]]
        self.facts["topic", "__ottla_alerts", "the rules and silences"] = get("/api/alerts/rules"), self.silences

    def changes_since(self, earlier):
        """(kind, name, aspect, before, after) of each. What the services have created meanwhile is no change."""
        for key, before in earlier.facts.items():
            if self.facts.get(key) != before:
                yield *key, before, self.facts.get(key)
        for (group, topic, partition), before in earlier.offsets.items():
            after = self.offsets.get((group, topic, partition), -1)
            if after < before:
                yield "group", group, f"its offset of {topic}-{partition}", before, after
