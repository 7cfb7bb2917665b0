"""Backups in the hands of an operator: typing errors, defaults that nobody has set, and jobs that ran once too often."""

import json
import pathlib
import subprocess

from lib.backups import AUTHORIZER, cluster, folder_backup
from lib.broker import ottla_binary
from lib.case import case, case_folder, check, equal, main, run, wait_for
from link_cli import TARGET_ID, command, create
from sites import sites

UNMATCHED = "warning: 'usrs' in --topics matches no topic at the source yet"


def fill(source):
    for topic in "orders", "payments", "users":
        source.create(topic)
        source.produce(topic, b"one", b"two", b"three")


def register(target, subject):
    schema = pathlib.Path(case_folder(), "schema.avsc")
    schema.write_text('{"type": "string"}')
    target.ottla("schema", "register", subject, str(schema))


def partition_of(target, topic):
    return target.insist("Metadata", 9, topics=[{"name": topic}])["topics"][0]["partitions"][0]


@case(300, needs=())
def every_listed_topic_is_taken_or_named():
    both = ("--topics", "orders", "--topics", "payments")
    with cluster() as source, cluster() as target, cluster(cluster_id=TARGET_ID) as standby, folder_backup() as backup:
        fill(source)
        backup.create(source, "--topics", "(orders|none)|paymnts|pay[|m].*|_schemas")
        equal(backup.warnings, "ottla: warning: 'paymnts' in --topics matches no topic of this restore point; did you mean 'payments'?\n",
              "the warnings")
        equal(backup.create(source, *both)["topics"], 2, "the saved topics")

        backup.restore(target, *both, "--topics", "users")
        backup.said("'users' in --topics matches no topic")
        equal(target.topics(), ["orders", "payments"], "the restored topics")

        words = ["cluster", "compare", "-b", source.bootstrap, "--with", target.bootstrap, "--json", *both, "--topics", "usrs"]
        compared = subprocess.run([ottla_binary(), *words], capture_output=True, text=True, timeout=120, check=True)
        equal(json.loads(compared.stdout)["found_equal"]["topics"], 2, "the compared topics")
        check("'usrs' in --topics matches no topic of either cluster; did you mean 'users'?" in compared.stderr, compared)
        for alone in (command(source, "cluster", "compare", "--with", target.bootstrap, "--topics", "ordres", status=1),
                      command(standby, "link", "create", "typo", "--from", source.bootstrap, "--topics", "ordres")):
            check("did you mean 'orders'?" in alone.stderr, alone)

        linked = command(standby, "link", "create", "dr", "--from", source.bootstrap, *both, "--topics", "usrs")
        equal([line for line in linked.stderr.splitlines() if "matches" in line], [UNMATCHED], "the link's warning")
        check("did you mean 'users'?" in linked.stderr, linked)
        wait_for(lambda: standby.topics() == ["orders", "payments"], "both mirrors")


@case(300, needs=())
def a_deleted_topic_is_found_although_the_backup_has_run_since():
    with cluster() as source, folder_backup() as backup:
        fill(source)
        backup.create(source)
        good = backup.create(source)["point"]
        advice = f"`--point {good}` has their old records: 'orders'"

        source.delete("orders")
        backup.create(source)
        backup.fails(advice, "restore", "-b", source.bootstrap, "--topics", "orders")

        source.create("orders")  # as a client would
        backup.create(source)
        backup.restore(source, "--topics", "orders|users", "--prefix", "empty.")
        backup.said(advice + "\n")
        equal(backup.warnings.count("\n"), 1, "the warnings")

        rows = run([ottla_binary(), "backup", "list", backup.url]).splitlines()[1:]
        equal(["after the deletion of topic 'orders'" in row for row in rows], [False, False, True, False], "the notes")
        backup.restore(source, "--topics", "orders", "--prefix", "old.", "--point", good)
        equal(source.values("old.orders"), [b"one", b"two", b"three"], "the records")


@case(300, needs=())
def what_a_point_lacks_is_named():
    with cluster() as source, cluster() as target, folder_backup() as backup, folder_backup() as partial:
        fill(source)
        source.create("__mine")
        source.ottla("config", "set", "group", "billing", "consumer.session.timeout.ms=50000")
        backup.create(source)
        backup.said("the topic '__mine' is not saved")
        backup.said("set it again after a restore: 'billing'")

        point = partial.create(source, "--topics", "orders", "--without", "groups", "--without", "acls")["point"]
        equal(partial.warnings, "", "the warnings about what was not asked for")
        for words in (), ("--point", point):
            partial.restore(target, "--dry-run", "--without", "acls", *words)
            partial.said("was made with --topics 'orders'")
            partial.said("was made with --without groups")
            check("acls" not in partial.warnings, partial.warnings)


@case(300, needs=())
def a_lost_right_costs_the_services_no_backup():
    with cluster(allow_everyone_if_no_acl_found="true", **AUTHORIZER) as source, folder_backup() as backup:
        fill(source)
        source.ottla("acl", "add", "ANONYMOUS", "all", "topic", "__ottla_*")
        source.ottla("alert", "set", "NodeDown", "for=2m")
        backup.create(source)

        deny = {"resourceType": 2, "resourceName": "__ottla_alerts", "resourcePatternType": 3, "principal": "User:ANONYMOUS",
                "host": "*", "operation": 3, "permissionType": 2}  # fmt: skip
        source.insist("CreateAcls", 2, creations=[deny])
        wait_for(lambda: backup.create(source) and "are not copied" in backup.warnings, "a point without the services")

        equal(backup.run("prune", "--keep", 1)["kept_last_backups"], 1, "the points that no rule keeps")
        backup.said("the last backup of the services")


@case(300, needs=())
def schemas_are_safe_whatever_the_target_s_defaults_and_the_options():
    with cluster() as source, cluster(3) as target, folder_backup() as backup:
        fill(source)
        register(source, "orders-value")
        backup.create(source)
        backup.restore(target, "--dry-run", "--replicas", 1)
        equal(backup.warnings, "", "the warnings")

        backup.restore(target, "--config", "cleanup.policy=delete")
        backup.said("only one replica")
        equal([len(partition_of(target, topic)["replicaNodes"]) for topic in ("_schemas", "orders")], [3, 1], "the replicas")
        equal(target.config("_schemas", "cleanup.policy"), "compact", "the policy")
        register(target, "users-value")


@case(300, needs=())
def a_partition_without_a_leader_fails_the_run_with_advice():
    with cluster(2) as source, folder_backup() as backup:
        source.create("orders", 2)
        source.nodes[2].kill()
        wait_for(lambda: len(source.nodes[1].brokers()) == 1, "the broker to be fenced", 60)
        backup.fails("it has no leader. Start the brokers", "create", "-b", source.bootstrap, "--timeout-ms", 3000)


def save_without_broker(source, backup):
    """Broker 2 has the only replica of some partitions. Returns the row of the new point, and what the run said."""
    source.nodes[2].process.terminate()
    source.nodes[2].ended()
    wait_for(lambda: len(source.nodes[1].brokers()) == 1, "the broker to be fenced", 60)
    backup.fails("the restore point was created, but lacks", "create", "-b", source.bootstrap, "--timeout-ms", 5000)
    said = backup.warnings
    return backup.run("list")[-1], said


def create_on(source, topic, *brokers):
    """With one partition on each of them, and a record in the first."""
    assignments = [{"partitionIndex": index, "brokerIds": [broker]} for index, broker in enumerate(brokers)]
    asked = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": assignments}
    source.insist("CreateTopics", 7, topics=[asked], timeoutMs=30000)
    source.produce(topic, b"one")


@case(300, needs=())
def an_offline_partition_costs_only_its_topic():
    with cluster(2) as source, cluster() as target, folder_backup() as backup:
        create_on(source, "orders", 1, 2)
        create_on(source, "users", 1)
        complete = backup.create(source)["point"]
        create_on(source, "new", 2)
        source.produce("users", b"two")

        partial, said = save_without_broker(source, backup)
        check("not saved: 'new' partition 0, 'orders' partition 1\n" in said and "no longer exists" not in said, said)
        equal((partial["topics"], partial["offline_topics"]), (1, 2), "the saved and the offline topics")
        backup.run("prune", "--keep", 1)
        backup.said("the last backup of topic 'orders'")

        backup.fails(f"`--point {complete}`", "restore", "-b", target.bootstrap)
        backup.fails("lacks topics that were offline", "restore", "-b", target.bootstrap, "--topics", "users|new")
        backup.fails("lacks topics that were offline", "restore", "-b", target.bootstrap, "--topics", "users|new", "--until", partial["time_ms"] - 1)
        backup.restore(target, "--topics", "users", "--dry-run")
        backup.restore(target, "--point", partial["point"])
        backup.said("in other topics: 'new', 'orders'")
        backup.restore(target, "--point", complete, "--topics", "orders")
        equal([target.values(topic) for topic in target.topics()], [[b"one"], [b"one", b"two"]], "the records")

        source.nodes[2].start()
        source.offset("new")
        backup.create(source)
        backup.run("prune", "--keep", 1)
        equal([(row["topics"], row["offline_topics"]) for row in backup.run("list")], [(3, 0)], "the points")
        backup.run("verify")


@case(300, needs=())
def an_offline_coordinator_costs_only_the_groups():
    with cluster(2) as source, cluster() as target, folder_backup() as backup:
        create_on(source, "users", 1)
        source.commit("app", "users", 1)
        backup.create(source)
        source.produce("users", b"two")

        _, said = save_without_broker(source, backup)
        check("'__consumer_offsets' partition" in said and "the offsets of all groups" in said, said)
        backup.run("prune", "--keep", 1)
        backup.said("the last backup of the groups")

        backup.fails("lacks topics that were offline", "restore", "-b", target.bootstrap)
        backup.restore(target, "--without", "groups")
        equal(target.values("users"), [b"one", b"two"], "the records")


@case(300, needs=())
def the_target_keeps_its_own_quotas():
    with cluster() as source, cluster() as target, folder_backup() as backup:
        fill(source)
        source.ottla("quota", "set", "--user", "alice", "producer_byte_rate=1111", "consumer_byte_rate=2222")
        target.ottla("quota", "set", "--user", "alice", "producer_byte_rate=3333")
        backup.create(source)

        equal(backup.restore(target)["quotas"], 1, "the restored quotas")
        backup.said("keeps its own producer_byte_rate=3333 for user 'alice'; the backup has 1111")
        equal([row.split()[-1] for row in target.ottla("quota", "describe").splitlines()[1:]], ["2222", "3333"], "the quotas")


@case(300, needs=())
def the_advice_of_verify_leads_to_an_intact_backup():
    with cluster() as source, folder_backup() as backup:
        fill(source)
        backup.create(source)
        backup.files()[0].unlink()
        backup.fails("the next `ottla backup create` saves", "verify")

        for _ in range(2):
            backup.create(source)
        backup.fails("`ottla backup prune --keep 2`", "verify")
        backup.run("prune", "--keep", 2)
        equal(backup.run("verify")["points"], 2, "the intact points")


@case(300, needs=())
def words_that_cannot_be_meant_are_noticed():
    with cluster() as source, folder_backup() as backup:
        (backup.folder / "photos").mkdir(parents=True)
        backup.run("list")
        backup.said("there is no restore point")

        backup.fails("is in the future", "prune", "--older-than", "2206-01-31", status=2)
        backup.fails("two names", "restore", "-b", source.bootstrap, "--rename", "a=b", "--rename", "a=c", status=2)


@case(300, needs=())
def a_store_in_a_log_directory_and_a_renamed_validated_topic_are_warned_of():
    with sites({}) as (site, _):
        create(site, "plain", "one")
        command(site, "topic", "create", "checked", "--config", "ottla.value.validation=id")
        store = f"{site.data}/backups/nightly"
        first, second = (command(site, "backup", "create", "--to", store) for _ in range(2))
        check("inside the log directory" in first.stderr, "the store's place goes unnoticed")
        equal(["does not encrypt" in got.stdout for got in (first, second)], [True, False], "which runs say that backups are not encrypted")

        said = command(site, "backup", "restore", "--from", store, "--prefix", "old.", "--without", "schemas").stderr
        check("has created the new ones: 'old.checked'\n" in said, said)


@case(300, needs=())
def resuming_a_standby_names_the_missing_step():
    with sites({}, {}) as (source, standby, hook):
        create(source, "orders")
        source.api.create("out", hook.sink())
        command(standby, "link", "create", "dr", "--from", source.bootstrap)
        wait_for(lambda: "ottla link promote" in command(standby, "cluster", "resume").stderr, "the advice", 120, 0.3)

        command(standby, "link", "failover", "dr", "--yes")
        equal(command(standby, "cluster", "resume").stderr, "", "the warnings after the failover")


@case(seconds=120, needs=())
def records_that_expire_between_two_runs_are_named():
    with cluster() as source, folder_backup() as backup:
        fill(source)
        backup.create(source)
        source.produce("orders", b"four", b"five", b"six")
        source.delete_records("orders", 5)
        backup.create(source)
        backup.said("topic 'orders', partition 0: offsets 3 to 4 were deleted before a backup saved them")


if __name__ == "__main__":
    main()
