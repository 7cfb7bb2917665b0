"""Links between two clusters of one node each: what the driver copies, and the verbs."""

from lib import wire
from lib.backups import AUTHORIZER
from lib.broker import free_port
from lib.case import case, check, equal, main, wait_for
from lib.links import POLICY_VIOLATION, clusters

ERA = 1 << 20
UNKNOWN_TOPIC, INVALID_REQUEST, NOT_FOUND, DUPLICATE, BAD_EXPRESSION = 3, 42, 91, 92, 128
ALL, DESCRIBE_CONFIGS, DENY, ALLOW = 2, 10, 2, 3  # of ACLs


def refused(answer, code, words):
    equal(answer["errorCode"], code, f"the error with {answer['errorMessage']!r}")
    check(words in answer["errorMessage"], f"{words!r} is not in {answer['errorMessage']!r}")


def producer_id(cluster):
    def given():
        answer = cluster.ask("InitProducerId", 4, transactionalId=None, transactionTimeoutMs=1000)
        return not answer["errorCode"] and answer

    return wait_for(given, "a producer id")["producerId"]


@case(needs=())
def a_link_copies_and_fails_over():
    with clusters() as (a, b):
        a.create_topic("t", 2, retention_ms=123456789, segment_ms=7654321, min_insync_replicas=1)
        a.create_topic("both")
        a.create_topic("__hidden")
        b.create_topic("both")
        a.produce("t", [b"a", b"b", b"c"])
        a.commit("g", "t", 2, epoch=0, metadata="m")
        a.commit("g", "both", 1)
        equal(b.ask("DescribeLinks", 0)["links"], [], "the links before the first")

        b.do("create", source=a.bootstrap, properties=[{"name": "ssl.key.password", "value": "hunter2"}])
        b.await_synced()
        link = b.link()
        equal((link["state"], link["source"], link["sourceClusterId"], link["error"]), ("running", a.bootstrap, a.id, None), "link")
        equal({n: (t["state"], t["lagRecords"]) for n, t in link["topics"].items()}, {"t": ("following", 0), "both": ("left alone", -1)}, "topics")
        check("hunter2" not in repr(link) and not b.broker.says("hunter2"), "a secret is shown")
        equal(b.batches("t"), a.batches("t"), "the mirror's bytes")
        equal(b.commits("g"), {("t", 0): (2, 0, "m")}, "commits")
        equal([b.configs("t")[key] for key in ("retention.ms", "segment.ms")], ["123456789", "7654321"], "configurations")
        equal(b.try_produce("t", [b"x"])["errorCode"], POLICY_VIOLATION, "producing to a mirror")

        a.create_topic("_schemas", cleanup_policy="compact")
        a.ask("CreatePartitions", 3, topics=[{"name": "t", "count": 3, "assignments": None}], timeoutMs=10000)
        a.produce("t", [b"d"], 2, producerId=5000, producerEpoch=0, baseSequence=0)
        a.configure("t", retention_ms=None, segment_ms=None, max_message_bytes=5000000)
        a.commit("g", "t", 1, epoch=700, metadata="back")
        a.commit("far", "t", 99, epoch=0)
        a.commit("wild", "t", 1, epoch=5 * ERA)
        b.await_synced()
        equal((b.values("t", 2), b.configs("_schemas")["cleanup.policy"]), ([b"d"], "compact"), "what is new")
        keys = ("retention.ms", "segment.ms", "max.message.bytes")
        equal([b.configs("t")[key] for key in keys], [a.configs("t")[key] for key in keys], "changed configurations")
        equal([b.commits(g)["t", 0] for g in ("g", "far", "wild")], [(1, 700, "back"), (3, 0, ""), (1, -1, "")], "commits")
        check(700 <= b.broker.partitions("t")[0]["leaderEpoch"] < ERA, "the mirror's epoch is below a commit's")

        a.broker.kill()
        wait_for(lambda: b.link()["error"] and b.link()["topics"]["t"]["lagRecords"] == -1, "the source to be missed")
        check(b.verb("promote")["errorCode"], "a promotion without the source succeeds")
        preview = b.do("failover", validateOnly=True)["topics"]
        equal([(t["name"], t["lostRecords"]) for t in preview], [("_schemas", -1), ("t", -1)], "the preview")
        equal(b.link()["state"], "running", "the link after all that")

        b.do("failover")
        equal(b.produce("t", [b"own"]), 3, "the first offset after the failover")
        equal((b.link()["state"], b.broker.partitions("t")[0]["leaderEpoch"]), ("ended", ERA), "the end")
        check(producer_id(b) > 5000, "a new producer may get a mirrored id")
        b.do("failover")
        refused(b.verb("resume"), POLICY_VIOLATION, "has ended")
        b.do("delete")
        equal((b.link(), b.values("t")), (None, [b"a", b"b", b"c", b"own"]), "what is left")


@case(needs=())
def a_link_does_not_end_in_silence_about_topics_that_it_has_not_copied():
    def refusal_to_describe(topic):
        rule = {"resourceType": 2, "resourceName": topic, "resourcePatternType": 3, "host": "*", "principal": "User:*"}
        return [{**rule, "operation": ALL, "permissionType": ALLOW}, {**rule, "operation": DESCRIBE_CONFIGS, "permissionType": DENY}]

    with clusters(**AUTHORIZER, allow_everyone_if_no_acl_found="true") as (a, b):
        for topic in ("t", "both", "secret1", "secret2"):
            a.create_topic(topic)
        b.create_topic("both")
        rules = refusal_to_describe("secret1") + refusal_to_describe("secret2")
        equal(wire.errors_in(a.ask("CreateAcls", 2, creations=rules)), {0}, "creating ACLs")
        b.do("create", source=a.bootstrap)
        b.await_state("t", "following")

        # A dry run gives the source only a moment to answer.
        warning = "3 topics of the source, such as 'both', have no mirror, so none of their records is here."
        wait_for(lambda: warning in b.do("failover", validateOnly=True)["warnings"], "the warning of a dry run", 60)
        refused(b.verb("promote", timeoutMs=80000), POLICY_VIOLATION, "has no mirror: the source does not return its configuration")
        equal(b.try_produce("t", [b"x"])["errorCode"], POLICY_VIOLATION, "producing after that")

        b.do("alter", topicPattern="t|both")
        warnings = b.do("promote", timeoutMs=80000)["warnings"]
        equal(warnings, ["'both' was not copied: this cluster has a topic of this name. Both are writable."], "the promotion's warnings")


@case(needs=())
def verbs_refuse_what_they_cannot_do():
    with clusters() as (a, b):
        for topic in ("t1", "t2", "t3", "other"):
            a.create_topic(topic)
        refused(b.verb("create"), INVALID_REQUEST, "HOST:PORT")
        refused(b.verb("create", source="nonsense"), INVALID_REQUEST, "is not an address")
        refused(b.verb("create", "no/name", source=a.bootstrap), INVALID_REQUEST, "name")
        refused(b.verb("create", source=b.bootstrap), INVALID_REQUEST, "own id")
        refused(b.verb("create", source=a.bootstrap, topicPattern="("), BAD_EXPRESSION, "for topics")
        refused(b.verb("create", source=f"127.0.0.1:{free_port()}"), 8, "cannot be reached")
        refused(b.verb("create", source=a.bootstrap, sourceClusterId="x"), 104, a.id)
        refused(b.verb("pause"), NOT_FOUND, "no link")
        equal(len(b.do("create", source=a.bootstrap, validateOnly=True)["topics"]), 4, "what would be copied")
        equal(b.ask("DescribeLinks", 0, name="dr")["errorCode"], NOT_FOUND, "the link after all that")

        b.do("create", source=a.bootstrap, topicPattern="t.", groupPattern="g")
        refused(b.verb("create", source=a.bootstrap), DUPLICATE, "already")
        b.await_state("t3", "following")
        refused(b.verb("failover", topics=["other"]), UNKNOWN_TOPIC, "not a mirror")
        refused(b.verb("pause", topics=["t1"]), INVALID_REQUEST, "whole link")
        refused(b.verb("alter", source=b.bootstrap), INVALID_REQUEST, "own id")

        refused(b.verb("alter", source=a.bootstrap, sourceClusterId="x"), 104, a.id)

        b.pause()
        a.produce("t1", [b"late"])
        a.commit("g", "t1", 1)
        a.commit("g2", "t1", 1)
        b.broker.kill()
        b[1].start()
        b.complete()
        equal((b.link()["state"], b.offset("t1")), ("paused", 0), "after a restart")
        equal(b.try_produce("t1", [b"x"])["errorCode"], POLICY_VIOLATION, "producing to a paused mirror")
        refused(b.verb("promote"), POLICY_VIOLATION, "paused")
        b.do("failover", topics=["t3"])
        b.produce("t3", [b"own"])

        b.do("resume")
        b.do("promote", topics=["t1"])
        equal((b.values("t1"), b.committed("g", "t1"), b.commits("g2")), ([b"late"], 1, {}), "what was promoted")
        states = {name: t["state"] for name, t in b.link()["topics"].items()}
        equal((b.link()["state"], states), ("running", {"t1": "ended", "t2": "following", "t3": "ended"}), "states")

        b.do("alter", topicPattern="other", throttle=1 << 20)
        b.await_state("other", "following")
        answer = b.verb("delete")
        equal((answer["needsForce"], [t["name"] for t in answer["topics"]]), (True, ["other", "t2"]), "deleting without force")
        b.do("delete", force=True)
        b.produce("t2", [b"own"])


@case(needs=())
def reversing_and_failing_back():
    with clusters() as (a, b):
        a.create_topic("t")
        a.produce("t", [b"1"])
        b.do("create", source=a.bootstrap)
        equal(producer_id(b), 0, "the first id of the target's block")
        a.produce("t", [b"2"], producerId=1, producerEpoch=0, baseSequence=0)
        a.commit("g", "t", 2)

        b.do("reverse")
        check(producer_id(b) >= 1000, "the target goes on with a block that has the id of a producer of the source")
        equal((b.values("t"), b.committed("g", "t"), b.link()["state"]), ([b"1", b"2"], 2, "ended"), "the new source")
        equal(a.try_produce("t", [b"x"])["errorCode"], POLICY_VIOLATION, "producing to the old source")
        b.produce("t", [b"3"])
        a.await_end("t", 3)

        # Both sides go on after a failover, and a group reads what only the old source has.
        a.do("failover")
        a.produce("t", [b"4", b"5", b"6", b"7"])
        b.produce("t", [b"lost", b"lost"])
        b.commit("only-here", "t", 5)
        answer = a.verb("reverse")
        equal((answer["needsForce"], answer["topics"][0]["cutRecords"]), (True, 2), f"the preview: {answer}")
        b.produce("t", [b"lost"])

        equal(a.do("reverse", force=True)["topics"][0]["cutRecords"], 3, "the records that were cut")
        b.await_end("t", 7)
        equal(b.batches("t"), a.batches("t"), "the logs")
        equal(b.committed("only-here", "t"), None, "a commit that only the old source had")


def join(cluster, group):
    """Returns the fields by which the member commits."""
    node = cluster.coordinator(group)
    protocols = [{"name": "p", "metadata": b""}]
    joined = cluster.ask("JoinGroup", 3, node, groupId=group, sessionTimeoutMs=300000, rebalanceTimeoutMs=1000, protocolType="x", protocols=protocols)
    synced = cluster.ask("SyncGroup", 2, node, groupId=group, generationId=joined["generationId"], memberId=joined["memberId"])
    equal(wire.errors_in(synced), {0}, "joining")
    return {"memberId": joined["memberId"], "generationIdOrMemberEpoch": joined["generationId"]}


@case(needs=())
def groups_that_have_moved_keep_their_commits():
    with clusters() as (a, b):
        a.create_topic("t")
        a.produce("t", [b"x"] * 10)
        b.do("create", source=a.bootstrap)
        b.await_end("t", 10)
        members = {group: join(b, group) for group in ("stays", "leaves")}
        for group in members:
            a.commit(group, "t", 3)
        b.await_synced()
        equal([b.commits(group) for group in members], [{}, {}], "groups with members")

        for group, member in members.items():
            b.commit(group, "t", 8, **member)
        b.ask("LeaveGroup", 2, groupId="leaves", memberId=members["leaves"]["memberId"])
        a.commit("stays", "t", 9)
        b.await_synced()
        warnings = b.do("promote")["warnings"]
        equal([b.committed(group, "t") for group in members], [8, 8], "their commits")
        check(any("'stays'" in w for w in warnings), f"the warnings: {warnings}")

        late = [{"groupId": "leaves", "commits": [{"offset": 1}]}]
        equal(b.ask("MirrorCommits", 0, link="dr", linkId=b.link()["linkId"], groups=late)["errorCode"], POLICY_VIOLATION, "a late driver")


if __name__ == "__main__":
    main()
