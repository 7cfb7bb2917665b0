"""Backups and links name what their user cannot see, although no list of topics or commits shows that it is missing."""

import re

from lib.backups import AUTHORIZER, cluster, folder_backup
from lib.case import case, check, equal, main, wait_for
from link_acls import grant, link_as_alice, on_topic, secured
from link_cli import as_json, comes_to_have, command, create, states

BACKUP_RIGHTS = ("ANONYMOUS all topic *", "ANONYMOUS all topic __ottla_*", "ANONYMOUS all group *", "ANONYMOUS all cluster")


def hidden_from(backup, source, *words):
    backup.create(source, *words)
    return re.findall(r"'([^']+)'", "".join(line for line in backup.warnings.splitlines() if "an ACL hides these" in line))


def add_acls(source, *rules):
    for rule in rules:
        source.ottla("acl", "add", *rule.split())


@case(seconds=120, needs=())
def a_backup_names_the_topics_that_an_acl_hides():
    with cluster(**AUTHORIZER, allow_everyone_if_no_acl_found="true") as source, folder_backup() as backup:
        for topic in "orders", "payroll", "hr.eu", "theirs":
            source.create(topic)
        equal(hidden_from(backup, source), [], "without ACLs")

        # Until there is a rule for *, any rule on a topic shuts the other users out.
        add_acls(source, "bob read topic theirs")
        wait_for(lambda: "theirs" not in source.topics(), "the ACL")
        equal(hidden_from(backup, source), ["theirs"], "with another user's rule")

        add_acls(source, *BACKUP_RIGHTS, "bob all topic absent --deny", "ANONYMOUS describe topic payroll --deny", "ANONYMOUS all topic hr.* --deny")
        wait_for(lambda: source.topics() == ["orders", "theirs"], "the ACLs")
        for topics, hidden in {".*": ["hr.*", "payroll"], "ord.*|theirs": [], "orders|.*eu": ["hr.*"], "(?!hr).*": ["payroll"]}.items():
            equal(hidden_from(backup, source, "--topics", topics), hidden, f"with --topics {topics}")
        for topics in "(orders|theirs)", "^orders$", "[o]rders", "(?i)ORDERS", "orders|h":
            equal(hidden_from(backup, source, "--topics", topics), [], f"with --topics {topics}")
        for topics in "(orders|hr.eu)", "^orders$|[h]r.+", "orders|h|hr.eu", "(?!hr.us)(o|h).*":
            equal(hidden_from(backup, source, "--topics", topics), ["hr.*"], f"with --topics {topics}")
        equal(hidden_from(backup, source), ["hr.*", "payroll"], "with Denies")

        # With so many suspects, it asks for all in one request, as it does at Apache Kafka.
        source.ask("CreateAcls", 2, creations=[
            {"resourceType": 2, "resourceName": f"x{i}", "resourcePatternType": 3, "principal": "User:bob", "host": "*", "operation": 2,
             "permissionType": 2} for i in range(70)])  # fmt: skip
        wait_for(lambda: "x69" in str(source.ottla("acl", "list")), "the ACLs")
        equal(hidden_from(backup, source), ["hr.*", "payroll"], "with many Denies of another user")

        add_acls(source, "ANONYMOUS describe cluster --deny")
        few = (*(f"--without={part}" for part in ("groups", "acls", "quotas", "services")), "--topics")
        wait_for(lambda: backup.create(source, *few, "o.*") and "cannot check whether an ACL hides" in backup.warnings, "the warning")
        backup.create(source, *few, "orders|theirs")
        check("cannot check" not in backup.warnings, backup.warnings)


@case(seconds=120, needs=())
def a_backup_names_the_rights_that_its_transactions_need():
    with cluster(**AUTHORIZER, allow_everyone_if_no_acl_found="true") as source, folder_backup() as backup:
        source.create("orders")
        source.transact("writer", "orders", b"open", None)
        backup.create(source)
        equal(backup.warnings, "", "the warnings of a user with all rights")

        add_acls(source, "alice all transactional-id writer")
        wait_for(lambda: not source.ask("ListTransactions", 0)["transactionStates"], "the ACL")
        backup.create(source)
        backup.said("a restore of this point may lack a part of one. Allow this user to describe the transactional id '*'")

        add_acls(source, "alice describe transactional-id *", "ANONYMOUS describe transactional-id writer")
        wait_for(lambda: source.ask("ListTransactions", 0)["transactionStates"], "the ACLs")
        backup.create(source)
        equal(backup.warnings, "", "the warnings of a user who is granted the id by name")


@case(seconds=180, needs=())
def a_link_names_what_its_user_cannot_see():
    with secured() as (source, target):
        for topic in "orders", "payroll":
            create(source, topic, "a")
        grant(source, "alice describe group *", "alice read,describe-configs topic orders")
        said = link_as_alice(source, target, "--dry-run")
        check("may not read '__consumer_offsets'" in said and "cannot check whether an ACL hides" in said, said)

        grant(source, "alice read,describe-configs topic *", "alice describe cluster", "alice describe topic payroll --deny",
              "bob all topic hr-* --deny")  # fmt: skip
        wait_for(lambda: not on_topic(source, "alice", "payroll") and on_topic(source, "alice", "other"), "the ACLs")
        check("hides" not in (said := link_as_alice(source, target, "--topics", "o.*")) and "__consumer_offsets" not in said, said)
        check("hides 'payroll'" in (said := " ".join(as_json(target, "link", "alter", "dr", "--topics", "[a-z].*")["warnings"])), said)
        check("hides 'payroll'" in (said := command(target, "link", "promote", "dr", "--dry-run").stderr), said)

        # The driver notices a later Deny, also on a name that it has checked. So a failover can name it without the source.
        comes_to_have(target, "orders", "a")
        wait_for(lambda: "payroll" in states(target), "the driver's first check", 60)
        grant(source, "alice all topic hr-* --deny")
        wait_for(lambda: states(target) == {"orders": "following", "payroll": "left alone", "hr-*": "left alone"}, "the driver", 120, 0.5)
        check("hr-" not in (said := command(source, "why", "client", "ottla-link", status=None).stdout), said)
        source.kill()
        check("'hr-*' has no mirror" in (said := command(target, "link", "failover", "dr").stderr), said)


if __name__ == "__main__":
    main()
