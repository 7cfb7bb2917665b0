#!/usr/bin/env python3
"""The ACLs of links and restores while things change on either side, and beside an earlier release."""

import os
import random
import re
import shlex
import signal
import sys
from unittest import mock

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(sys.path[0], "cluster"))
import released
from lib import backups, sasl
from lib.backups import folder_backup
from lib.case import case, check, equal, main, wait_for
from lib.links import Cluster
from lib.nodes import BOTH
from lib.web import AUTHORIZER
from link_acls import (
    EVERYTHING,
    NOTHING,
    OPEN,
    READS,
    SMALL,
    comes_to,
    commit,
    described,
    grant,
    guarded_target,
    link_as_alice,
    may_commit,
    may_create,
    may_use_id,
    on_topic,
    secured,
    skipped,
    use_id,
)
from link_cli import as_json, call, comes_to_have, command, create, link, read, refused, running, states

BEFORE_NARROWING = "68f5cccf"


def as_released():
    """Nodes and commands that start within it are of that release."""
    released.build(BEFORE_NARROWING)
    return mock.patch.dict(os.environ, OTTLA=released.program(BEFORE_NARROWING))


def random_rule(chance):
    resource = chance.choice(("*", "a*", "ab*", "b*", "a", "ab", "abc", "b", "ba"))
    operation = chance.choice(("all", "read", "write", "delete", "describe", "alter-configs"))
    return f"{chance.choice(('alice', 'bob', '*'))} {operation} topic {resource}{' --deny' * (chance.random() < 0.25)}"


@case(needs=(), seconds=300)
def random_rules_come_and_go():
    chance, mirrors, own = random.Random(7), ("a", "ab", "ba"), ("abc", "b")

    def answers(broker, topics):
        return {(user, topic): on_topic(broker, user, topic) for user in ("alice", "bob") for topic in topics}

    with secured() as (source, target):
        for topic in own:
            create(target, topic)
        grant(target, "bob read topic abc")
        link(source, target, "--acls", **dict.fromkeys(mirrors, ""))
        before, rules = answers(target, own), set()

        for _ in range(8):
            for rule in chance.sample(sorted(rules), len(rules) // 2):
                command(source, "acl", "remove", *rule.split(), "--yes", status=None)
                rules.remove(rule)
            added = {random_rule(chance) for _ in range(5)}
            grant(source, *sorted(added))
            rules |= added

            comes_to(lambda: answers(target, mirrors) == answers(source, mirrors), True, f"the mirrors to follow {rules}")
            equal(answers(target, own), before, f"the target's own topics under {rules}")


@case(needs=(), seconds=180)
def a_prefix_gives_way_to_a_group_of_the_target():
    """Also while the link is paused. A second link is the target's own to the first."""
    with secured() as (source, target):
        grant(source, "alice read topic t", "alice read group app-*", "bob read topic u", "bob read group app-u")
        create(target, "own")
        link(source, target, "--topics", "t", "--groups", "app-[^u].*|app-u.+", "--acls", t="a")
        commit(source, "app-1", "t")
        command(target, "link", "alter", "dr", "--groups", "app-.*|x")
        comes_to(lambda: may_commit(target, "alice", "app-new"), True, "a group under the prefix")

        wait_for(lambda: "app-1" in command(target, "group", "list").stdout, "the commit to be copied", 60)
        command(target, "link", "pause", "dr")
        commit(target, "app-own", "own")
        comes_to(lambda: may_commit(target, "alice", "app-own"), False, "the target's group")
        check(may_commit(target, "alice", "app-1"), "the link's group has lost its rule")

        create(source, "u", "a")
        commit(source, "app-2", "u")
        command(target, "link", "resume", "dr")
        command(target, "link", "create", "second", "--from", source.bootstrap, "--topics", "u", "--acls")
        comes_to(lambda: on_topic(target, "bob", "u"), READS, "the second link's rule")
        command(target, "link", "delete", "second", "--yes")
        equal((on_topic(target, "alice", "t"), on_topic(target, "bob", "u")), (READS, READS), "the rules of both")


@case(needs=(), seconds=180)
def a_failover_has_the_same_rules_without_the_source():
    with secured() as (source, target):
        grant(source, "alice all topic app-*", "alice write topic app-closed --deny", "alice write transactional-id *", "alice read group *")
        use_id(source, "app-5f3a-1")
        use_id(source, "fixed")
        create(source, "app-in")
        commit(source, "app", "app-in")
        link(source, target, "--acls")
        comes_to(lambda: (may_use_id(target, "alice", "app-5f3a-1"), may_commit(target, "alice", "app")), (True, True), "her names")
        check(not may_create(target, "alice", "app-new"), "she may create topics beside the mirrors")
        check(not may_use_id(target, "alice", "app-0b77-1"), "she has a prefix before her application moves")
        described(target)

        source.kill()
        wait_for(lambda: as_json(target, "link", "describe", "dr")["error"], "the link to miss its source", 60)
        failed_over = as_json(target, "link", "failover", "dr")
        equal(skipped(failed_over), {"alice write transactional-id '*'": True, "alice read group '*'": True}, "what is named")

        comes_to(lambda: may_create(target, "alice", "app-new"), True, "a new topic of the application")
        create(target, "app-closed")
        equal(on_topic(target, "alice", "app-closed"), EVERYTHING - {"write"}, "a topic with a Deny")
        equal([may_use_id(target, "alice", name) for name in ("fixed", "app-0b77-1", "other")], [True, True, False], "transactional ids")
        check(may_commit(target, "alice", "app"), "her group is refused")


@case(needs=(), seconds=180)
def a_topic_that_has_moved_keeps_its_rules():
    with secured() as (source, target):
        grant(source, "alice read topic *", "alice read group *")
        create(source, "moved")
        commit(source, "g", "moved")
        link(source, target, "--acls", stays="a")
        command(target, "link", "promote", "dr", "--topic", "moved")

        command(source, "group", "delete", "g")
        command(source, "acl", "remove", "alice", "read", "topic", "*")
        grant(source, "bob read topic *")
        comes_to(lambda: [on_topic(target, user, "stays") for user in ("alice", "bob")], [NOTHING, READS], "the mirror")
        equal([on_topic(target, user, "moved") for user in ("alice", "bob")], [READS, NOTHING], "the topic that has moved")
        check(may_commit(target, "alice", "g"), "its group has lost its rule")


@case(needs=(), seconds=180)
def what_has_no_rule_is_open_only_if_it_is_on_both_sides():
    for at_source, at_target, wanted, says in (({}, OPEN, NOTHING, "This cluster sets allow.everyone"),
                                               (OPEN, {}, NOTHING, "Everybody may use such a topic there"),
                                               (OPEN, OPEN, EVERYTHING, "")):  # fmt: skip
        with secured(at_source, at_target) as (source, target):
            grant(source, "alice read topic named")
            link(source, target, "--acls", unnamed="a", named="a")
            equal([on_topic(target, "bob", topic) for topic in ("unnamed", "named")], [wanted, NOTHING], f"{at_source} to {at_target}")

            source.kill()
            described(target)
            warnings = as_json(target, "link", "failover", "dr")["warnings"]
            warnings = " ".join(one for one in warnings if "reuse the offsets" not in one and "still runs" not in one)
            check(says in warnings and bool(says) == bool(warnings), f"{at_source} to {at_target}: {warnings!r}")
            equal(on_topic(target, "bob", "unnamed"), wanted, "after a failover")


@case(needs=(), seconds=180)
def a_deny_is_there_before_its_mirror():
    with secured() as (source, target):
        grant(source, "bob read topic hr-* --deny")
        grant(target, "bob read topic *")
        link(source, target, "--acls", **{"hr-pay": "a"})
        check("`bob read topic '*'`" in " ".join(described(target)["acl_warnings"]), "the target's own rule is not named")

        target.stop()
        with open(os.path.join(target.data, "__cluster_metadata-0", f"{0:020}.log"), "rb") as log:
            after_first_mention = log.read().split(b"hr-pay")[1]
        check(b"User:bob" in after_first_mention[:20], "the topic is in the metadata log before its Deny")


@case(needs=(), seconds=180)
def a_mirror_waits_for_its_denies():
    with secured() as (source, target):
        grant(source, "alice read,describe-configs topic *", "alice describe group *", "bob read topic hr-* --deny")
        grant(target, "bob read topic *")
        create(source, "hr-pay", "a")
        link_as_alice(source, target, "--acls")

        comes_to(lambda: states(target), {"hr-pay": "left alone"}, "the topic")
        check("needs Describe on its cluster" in as_json(target, "link", "describe", "dr")["error"], "the cause is not named")
        refused(target, "link", "promote", "dr", says="needs Describe on its cluster")
        equal(read(target, "hr-pay"), None, "the mirror")

        grant(source, "alice describe cluster")
        comes_to_have(target, "hr-pay", "a")
        equal(on_topic(target, "bob", "hr-pay"), {"describe"}, "his rights")


@case(needs=(), seconds=180)
def the_sources_prefixes_do_not_shut_out_the_targets_applications():
    with secured() as (source, target):
        grant(source, "alice all topic shared", "alice read group a*", "alice write transactional-id a*", "bob all group * --deny")
        grant(target, "bob read group *")
        create(source, "shared")
        commit(source, "a1", "shared")
        link(source, target, "--topics", "shared", "--acls")

        comes_to(lambda: [may_commit(target, user, "a1") for user in ("alice", "bob")], [True, False], "the link's group")
        equal([may_commit(target, user, "a-new") for user in ("alice", "bob")], [False, True], "a new group of the target")
        check(not may_use_id(target, "alice", "a-new"), "she has a new transactional id of the target")

        equal(skipped(as_json(target, "link", "promote", "dr")).get("alice read group 'a*'"), True, "her prefix is narrowed")
        comes_to(lambda: may_use_id(target, "alice", "a-new"), True, "a new id of her application")
        check(may_commit(target, "bob", "a-new"), "his new group is refused")


def advice(warnings, verb):
    """The arguments of each `ottla acl VERB` that ends a warning."""
    return {warning.partition(f"ottla acl {verb} ")[2] for warning in warnings} - {""}


def rules_of(broker):
    return set(re.sub(" +", " ", command(broker, "acl", "list").stdout).splitlines())


def commits_of(broker, group):
    topics = call(broker, "OffsetFetch", 7, groupId=group, topics=None)["topics"]
    return [partition["committedOffset"] for topic in topics for partition in topic["partitions"]]


def commit_in_transaction(broker, group, topic):
    insist = backups.Cluster(broker.bootstrap).insist
    insist("FindCoordinator", 3, key=group, keyType=1)
    producer = insist("InitProducerId", 2, transactionalId=group, transactionTimeoutMs=600000)
    who = {"transactionalId": group, "producerId": producer["producerId"], "producerEpoch": producer["producerEpoch"]}

    insist("AddOffsetsToTxn", 3, groupId=group, **who)
    insist("TxnOffsetCommit", 3, groupId=group, topics=[{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": 0}]}], **who)
    insist("EndTxn", 3, committed=True, **who)
    wait_for(lambda: commits_of(broker, group) == [0], "the transaction's commit", 60)


@case(needs=(), seconds=180)
def a_reversal_keeps_the_commits_of_a_group_that_the_link_cannot_read():
    with secured() as (source, target):
        create(source, "t", "a")
        commit(source, "hidden", "t")
        commit_in_transaction(source, "hidden-processor", "t")
        for broker in source, target:
            grant(broker, "alice all topic *", "alice all cluster", "alice all group app")
        link_as_alice(source, target)
        comes_to_have(target, "t", "a")
        command(target, "link", "failover", "dr", "--yes")

        said = command(target, "link", "reverse", "dr", "--yes").stderr
        for group in ("hidden-processor", "hidden"):
            equal(commits_of(source, group), [0], f"the commits of {group}")
            check(f"may not read the group '{group}'" in said, said)


@case(needs=(), seconds=300)
def what_the_standby_has_revoked_stays_revoked_after_a_fail_back():
    """alice loses her rights before the old source follows, and bob while it does. carol keeps hers."""

    def rules_for(user):
        return {f"{user} read topic t", f"{user} write topic t", f"{user} read group {user}", f"{user} write transactional-id {user}"}

    def rights_of(user):
        return bool(on_topic(source, user, "t")), may_commit(source, user, user), may_use_id(source, user, user)

    with secured() as (source, target):
        create(source, "t", "a")
        for user in ("alice", "bob", "carol"):
            grant(source, *rules_for(user))
            commit(source, user, "t")
            use_id(source, user)
        before = rules_of(source)
        link(source, target, "--acls")
        comes_to_have(target, "t", "a")
        comes_to(lambda: before - rules_of(target), set(), "the ACLs that are not copied")
        command(target, "link", "failover", "dr", "--yes")
        command(target, "acl", "remove", "alice")

        equal(advice(as_json(target, "link", "reverse", "dr", "--dry-run")["warnings"], "add"), rules_for("alice"), "what a dry run names")
        equal(rules_of(source), before, "the ACLs after a dry run")
        warnings = as_json(target, "link", "reverse", "dr", "--yes")["warnings"]
        equal((advice(warnings, "add"), advice(warnings, "remove")), (rules_for("alice"), set()), "what is revoked, and what is left")
        equal((rights_of("alice"), rights_of("bob")), ((False,) * 3, (True,) * 3), "their rights at the old source")

        source.kill()
        source.start()
        command(target, "acl", "remove", "bob")
        command(source, "link", "reverse", "dr", "--yes")
        equal(rights_of("bob"), (False,) * 3, "his rights after the fail-back")
        equal(rules_of(source), {rule for rule in before if not rule.startswith(("alice", "bob"))}, "the ACLs after the fail-back")


@case(needs=(), seconds=180)
def a_fail_back_names_the_revoked_acls_that_it_must_not_remove():
    left = {"alice read topic 't*'", "bob read group g", "operator read topic t", "node write topic t", "eve read topic t --deny"}
    with secured() as (source, target):
        grant(source, *left, "bob read topic t", "bob read topic t-local", "operator alter cluster", "node cluster-action cluster")
        grant(source, "carol read topic *", "carol read topic t", "carol read group *")
        create(source, "t-local")
        link(source, target, "--acls", "--topics", "t", t="a")
        commit(source, "g", "t")
        command(target, "link", "promote", "dr")
        for user in ("alice", "bob", "operator", "node", "eve"):
            command(target, "acl", "remove", user)

        before = rules_of(source)
        warnings = as_json(target, "link", "reverse", "dr", "--yes")["warnings"]
        equal(advice(warnings, "remove"), {f"{rule} -b {source.bootstrap}" for rule in left}, "what the reversal names")
        equal(before - rules_of(source), {"bob yes READ TOPIC t *"}, "what it has removed")
        equal(advice(described(source)["acl_warnings"], "remove"), left, "what describe names")
        for option in ("--dry-run", "--yes"):
            equal(advice(as_json(source, "link", "reverse", "dr", option)["warnings"], "remove"), left, f"what the fail-back names with {option}")
        equal([on_topic(source, user, "t-local") for user in ("alice", "bob")], [READS] * 2, "their rights outside the link")

        for rule in left:
            command(source, "acl", "remove", *shlex.split(rule))
        comes_to(lambda: (on_topic(source, "alice", "t"), may_commit(source, "bob", "g")), (NOTHING, False), "their rights after the advice")


@case(needs=(), seconds=180)
def a_link_that_comes_back_revokes_what_it_has_copied():
    with secured() as (source, target):
        grant(source, "alice read topic t", "bob read topic *", "bob read group app-*")
        create(source, "t", "a")
        commit(source, "app-1", "t")
        link(source, target, "--acls")
        comes_to_have(target, "t", "a")
        command(target, "link", "reverse", "dr", "--yes")
        command(source, "link", "reverse", "dr", "--yes")

        equal(on_topic(target, "alice", "t"), READS, "her rights")
        command(source, "acl", "remove", "alice")
        comes_to(lambda: on_topic(target, "alice", "t"), NOTHING, "her rights to be revoked")

        def his_rights():
            return [(on_topic(broker, "bob", "t"), may_commit(broker, "bob", "app-1")) for broker in (source, target)]

        comes_to(his_rights, [(READS, True)] * 2, "his rights")
        command(source, "acl", "remove", "bob", "read", "topic", "*")
        command(source, "acl", "remove", "bob", "read", "group", "app-*")
        comes_to(his_rights, [(NOTHING, False)] * 2, "his wildcard and prefix to be revoked")


@case(needs=(), seconds=180)
def every_broker_tells_its_groups():
    settings = {key.replace(".", "_"): value for key, value in AUTHORIZER.items()}
    with Cluster(**settings) as source, Cluster(BOTH, "broker", "broker", **settings) as target:
        source.create_topic("t")
        target.create_topic("own")
        grant(source, "alice read group *")
        for number in range(6):
            source.commit(f"g{number}", "t", 0)
            target.commit(f"g{number}", "own", 0)
        source.commit("only-there", "t", 0)

        target.do("create", source=source.bootstrap, acls=1)
        target.await_synced()
        target.do("promote")
        listed = command(target, "acl", "list").stdout
        check("only-there" in listed and not any(f"g{number}" in listed for number in range(6)), listed)


@case(needs=(), seconds=300)
def a_broker_that_was_away_is_named_and_asked_again():
    settings = {key.replace(".", "_"): value for key, value in AUTHORIZER.items()}
    unfenced = {"offsets_topic_replication_factor": 1, "broker_session_timeout_ms": 600000}
    with Cluster(**settings) as source, Cluster("controller", "broker", "broker", **settings, **unfenced) as target:
        source.create_topic("t")
        target.create_topic("own")
        grant(source, "alice read group app-*")
        target.do("create", source=source.bootstrap, acls=1, groupPattern="app-.*")
        wait_for(lambda: "app-*" in command(target, "acl", "list").stdout, "the prefix", 60)

        other = target[5 - target.link()["driver"]]
        group = next(name for name in (f"app-{number}" for number in range(100)) if target.coordinator(name) is other)

        def says(words):
            wait_for(lambda: words in (target.link()["error"] or ""), f"the link to say {words!r}", 90)

        target.absent.add(other.id)
        other.signal(signal.SIGTERM)
        other.ended()
        says("of __consumer_offsets has no leader")
        other.start()
        target.await_synced()

        other.freeze()
        says("a broker is loading them, or does not answer")
        target.do("pause")
        other.signal(signal.SIGCONT)
        target.absent.clear()
        target.commit(group, "own", 0)
        wait_for(lambda: "app-*" not in command(target, "acl", "list").stdout, "the paused link to give up its prefix", 90)


# ---- Apache Kafka ----


@case(needs=("java",), seconds=600)
def applications_move_from_apache_kafka_with_their_acls():
    topics, groups, ids = ("orders", "hr-pay", "app-changelog", "unnamed"), ("billing", "app", "other"), ("app-5f3a-1", "pay", "other")

    def rights(broker):
        return {user: ([on_topic(broker, user, name) for name in topics], [may_commit(broker, user, name) for name in groups],
                       [may_use_id(broker, user, name) for name in ids]) for user in ("alice", "bob")}  # fmt: skip

    with running(sasl.Guarded("kafka", **AUTHORIZER, **SMALL), guarded_target()) as (source, target):
        for topic in topics:
            create(source, topic, "a")
        commit(source, "billing", "orders")
        commit(source, "app", "orders")
        use_id(source, "app-5f3a-1")
        create(target, "own")
        grant(source, "alice read,describe-configs topic *", "alice describe group *", "alice describe cluster", "alice write topic orders",
              "alice write transactional-id pay", "bob read topic *", "bob all topic hr-* --deny", "bob all topic app-*",
              "bob read group app*", "bob read group billing", "bob write transactional-id app-*")  # fmt: skip
        comes_to(lambda: may_use_id(source, "bob", "app-5f3a-1"), True, "the last rule to hold")
        there = rights(source)
        equal(there["bob"], ([READS, NOTHING, EVERYTHING, READS], [True, True, False], [True, False, False]), "his rights at the source")

        link_as_alice(source, target, "--acls")
        comes_to(lambda: states(target), dict.fromkeys(topics, "following"), "the mirrors")
        named = skipped(as_json(target, "link", "promote", "dr"))
        equal((named["bob read topic '*'"], named["alice describe cluster"]), (True, False), "what is named")

        comes_to(lambda: rights(target), there, "the rights after the promotion")
        equal([read(target, topic) for topic in topics], [["a"]] * len(topics), "the records")
        check(may_create(target, "bob", "app-new") and may_commit(target, "bob", "app-new") and may_use_id(target, "bob", "app-0b77-1"),
              "his application cannot use a new name")  # fmt: skip
        equal([on_topic(target, user, "own") for user in ("alice", "bob")], [NOTHING] * 2, "the target's own topic")


# ---- an earlier release ----


@case(needs=(), seconds=1800)
def an_open_standby_stays_open_beside_a_source_that_does_not_tell():
    with as_released():
        source, target = sasl.Guarded(**AUTHORIZER, **SMALL, **OPEN), guarded_target(**OPEN)
    with source, target:
        with as_released():
            source.start()
            target.start()
            link(source, target, "--acls", old="a")
            commit(source, "reader", "old")

        def rights():
            return on_topic(target, "bob", "old"), may_commit(target, "bob", "reader"), on_topic(target, "bob", "new")

        target.stop()
        target.start()
        create(source, "new", "a")
        comes_to_have(target, "new", "a")
        comes_to(lambda: "ottla acl remove Link:dr" in " ".join(described(target)["acl_warnings"]), True, "the advice")
        check("such as 'old'" in " ".join(described(target)["acl_warnings"]), "the open mirror is not named")
        equal(rights(), (EVERYTHING, True, NOTHING), "his rights")

        command(target, "acl", "remove", "Link:dr")
        comes_to(lambda: "Everybody may use 2 mirror(s)" in " ".join(described(target)["acl_warnings"]), True, "the driver to see that")
        command(target, "link", "promote", "dr")
        equal(rights(), (EVERYTHING, True, EVERYTHING), "his rights after the advice")


@case(needs=(), seconds=1800)
def wildcards_of_an_earlier_release_are_narrowed():
    """Even without the source. Those of a link that has ended are the cluster's own by now, and are only named."""
    with as_released():
        source, target = sasl.Guarded(**AUTHORIZER, **SMALL), guarded_target()
    with source, target:
        with as_released():
            source.start()
            target.start()
            grant(source, "bob describe topic *")
            link(source, target, "--topics", "old", "--acls", old="a")
            command(target, "link", "promote", "dr")

            command(source, "acl", "remove", "bob")
            grant(source, "alice all topic *", "alice all group *")
            create(source, "shared", "a")
            create(target, "own")
            commit(source, "reader", "shared")
            commit(target, "local", "own")
            command(target, "link", "create", "live", "--from", source.bootstrap, "--topics", "shared", "--acls")
            comes_to_have(target, "shared", "a")
            wait_for(lambda: "reader" in command(target, "group", "list").stdout, "the commit to be copied", 60)
            comes_to(lambda: (on_topic(target, "alice", "own"), may_commit(target, "alice", "local")), (EVERYTHING, True), "the fault")

        source.kill()
        target.stop()
        target.start()
        comes_to(lambda: (on_topic(target, "alice", "own"), may_commit(target, "alice", "local")), (NOTHING, False), "the target's own")
        equal((on_topic(target, "alice", "shared"), may_commit(target, "alice", "reader")), (EVERYTHING, True), "the link's")

        equal(on_topic(target, "bob", "own"), {"describe"}, "the rule of the ended link")
        said = command(target, "link", "describe", "dr").stdout
        check("bob describe topic '*'" in said, said)


@case(needs=(), seconds=1800)
def an_older_broker_is_upgraded_first():
    settings = {key.replace(".", "_"): value for key, value in AUTHORIZER.items()}
    with Cluster() as source, Cluster(BOTH, "broker", later=2, release="4.3", **settings) as target:
        with as_released():
            target[2].start()
        target.complete()

        make = ("link", "create", "dr", "--from", source.bootstrap)
        refused(target, *make, "--acls", says="Broker 2 runs Apache Kafka or an older ottla")
        refused(target, *make, "--source-login", "u", "--source-password", "${env:X}", says="cannot resolve references")
        command(target, *make)


# ---- restores ----


@case(needs=(), seconds=180)
def a_restore_leaves_the_targets_own_topics_alone():
    with secured() as (source, target), folder_backup() as backup:
        grant(source, "alice all topic *", "alice read topic hr-* --deny", "alice read group *", "alice alter cluster")
        for topic in "orders", "hr-pay":
            create(source, topic, "a")
        commit(source, "reader", "orders")
        create(target, "own")
        commit(target, "local", "own")
        backup.create(source)

        equal(backup.restore(target, "--dry-run", "--all-acls")["acls"], 4, "the ACLs with --all-acls")
        equal(backup.restore(target)["skipped_acls_count"], 4, "the ACLs that are named")
        backup.said("`alice alter cluster` is not restored")
        comes_to(lambda: on_topic(target, "alice", "orders"), EVERYTHING, "a restored topic")
        equal([on_topic(target, "alice", topic) for topic in ("hr-pay", "own")], [EVERYTHING - {"read"}, NOTHING], "the others")
        equal([may_commit(target, "alice", group) for group in ("reader", "local")], [True, False], "the groups")

        # Beside the original, her wildcard covers the copy.
        backup.restore(source, "--topics", "hr-pay", "--prefix", "copy-")
        comes_to(lambda: on_topic(source, "alice", "copy-hr-pay"), EVERYTHING - {"read"}, "a renamed topic")


@case(needs=(), seconds=180)
def a_restore_names_the_topics_that_it_leaves_open():
    with secured(target=OPEN) as (source, target), folder_backup() as backup:
        grant(source, "alice read topic named")
        for topic in "named", "unnamed":
            create(source, topic, "a")
        backup.create(source)
        backup.restore(target, "--dry-run")
        backup.said("everybody may use the restored topics that have no ACL, such as 'unnamed'")


if __name__ == "__main__":
    main()
