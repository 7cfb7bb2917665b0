#!/usr/bin/env python3
"""Backups of connectors, continuous queries, alerts and share groups, and `ottla cluster resume`."""

import json
import os
import pathlib
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.broker import free_port, ottla_binary
from lib.case import case, case_folder, check, equal, main, run, wait_for
from lib.connect import TIMEOUT
from lib.nodes import BOTH, Nodes
from link_acls import PASSWORDS, grant, secured
from link_cli import command, create, read, write
from link_verbs_slow_cases import Transaction
from sites import RENAMED, RESUME, SECRET, SMALL, Hook, add_services, add_source, check_paused, check_resumed, silenced_rules, sites


def says(got, *words):
    said = got.stdout + got.stderr
    check(all(each in said for each in words), f"{words} are not all in {said!r}")


def all_bytes(folder):
    return b"".join(path.read_bytes() for path in pathlib.Path(folder).rglob("*") if path.is_file())


@case(needs=(), seconds=600)
def services_arrive_paused_and_go_on_where_they_were():
    store = case_folder()
    with Hook() as slack, sites({"ottla.alerts.slack.webhooks": f"{slack.url}/{SECRET}"}, {}) as (source, target, hook):
        add_services(source, hook)
        run([ottla_binary(), "user", "add", "carol", "-b", source.bootstrap], stdin=SECRET.encode())
        says(command(source, "backup", "create", "--to", store), "carol", "ottla.alerts.slack.webhooks")
        check(SECRET.encode() not in all_bytes(store), "the backup has a secret")
        source.stop()

        says(command(target, "backup", "restore", "--from", store, "--dry-run"), "3 connectors, 1 continuous query")
        equal(target.connectors(), [], "the connectors after a dry run")
        restored = command(target, "backup", "restore", "--from", store)
        says(restored, RESUME, "carol", "ottla.alerts.slack.webhooks")
        check("again" not in restored.stderr, f"idle services are said to repeat records: {restored.stderr}")

        target.append_lines("two")
        check_paused(target, hook, "second")
        equal((target.share_start(), silenced_rules(target)), ({"orders": 1}, []), "the share group, and the silences")
        equal(target.resume("--dry-run")["out"], "would resume", "the dry run")

        check_resumed(target.resume())
        hook.comes_to_get("second")
        target.comes_to_have("copies", "first", "second")
        target.comes_to_have("lines", "one", "two")
        equal((hook.calls("first"), hook.calls("second")), (1, 1), "the webhook's calls")
        equal(silenced_rules(target), ["BackupOld"], "the silences")
        check("7m" in command(target, "alert", "rules").stdout.replace(" min", "m"), "the changed rule is missing")
        equal(target.resume(), {"idle": "stays paused"}, "a second resume")


@case(needs=(), seconds=600)
def secrets_stay_out_also_under_other_names_and_the_target_keeps_its_own():
    store = case_folder()
    with sites(RENAMED, {}) as (source, target, hook):
        create(source, "orders", "first")
        source.api.create("keyed", hook.sink(**{"auth.type": "BEARER", "bearer.token": SECRET}))
        source.api.create("twin", hook.sink())
        wait_for(lambda: source.committed("connect-keyed") == source.committed("connect-twin") == 1, "the sinks' commits", TIMEOUT)
        says(command(source, "backup", "create", "--to", store), "'keyed'", "bearer.token")
        check(SECRET.encode() not in all_bytes(store), "the backup has the token")
        source.stop()

        create(target, "own")
        target.api.create("twin", hook.sink("own"))
        target.api.wait_running("twin")
        says(command(target, "backup", "restore", "--from", store), "'keyed' lacks its secrets: bearer.token", "'twin' is left out")
        write(target, "own", "mine")
        hook.comes_to_get("mine")

        equal(target.resume(status=1), {"keyed": "blocked"}, "without the secret")
        target.api.change("keyed", {"bearer.token": "new"})
        equal(target.resume(), {"keyed": "resumed"}, "with it")
        write(target, "orders", "second")
        hook.comes_to_get("second")
        equal((hook.calls("first"), hook.requests[-1].headers["Authorization"]), (2, "Bearer new"), "the two sinks' calls, and the login")

        target.api.delete("twin")
        wait_for(lambda: not target.has_members("connect-twin"), "the target's sink to end", TIMEOUT)
        equal(target.resume(), {"twin": "resumed"}, "when the name is free")


@case(needs=(), seconds=600)
def no_position_is_ahead_of_the_restored_records():
    store = case_folder()
    with sites({}, {}) as (source, target, hook):
        create(source, "orders", "first", "second")
        command(source, "share", "reset", "workers", "--topic", "orders", "--to", "latest", "--execute")
        add_source(source)
        between = int(time.time() * 1000)
        source.append_lines("two")
        source.comes_to_have("lines", "one", "two")
        source.api.create("out", hook.sink())
        command(source, "backup", "create", "--to", store)
        source.stop()

        said = command(target, "backup", "restore", "--from", store, "--topics", "orders", "--prefix", "old.")
        says(said, "'in' is left out: its topic 'lines'", "'out' is left out: its topic 'orders'")
        equal((target.connectors(), target.share_start()), ([], {"old.orders": 2}), "the connectors and the share group")

        says(command(target, "backup", "restore", "--from", store, "--until", between, "--topics", "lines"), "'in' has no position")
        equal((target.values("lines"), target.api.offsets("in")), (["one"], []), "the records and the position")
        equal(target.resume(), {"in": "stays paused"}, "a connector without a position")


@case(needs=(), seconds=600)
def a_position_whose_marker_may_be_late_is_named():
    store = case_folder()
    with sites({}, {}) as (source, target, _):
        add_source(source)
        Transaction(source, "slow").write("lines", b"open")
        says(command(source, "backup", "create", "--to", store), "stayed open in the output of 'in'")
        says(command(target, "backup", "restore", "--from", store), "stayed open in the output of 'in'")


def as_user(broker, user, *words, status=0):
    login = ("--login", user, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-256")
    guarded = type("Guarded", (), {"bootstrap": broker.guarded})
    return command(guarded, *words, *login, status=status, env={"OTTLA_PASSWORD": PASSWORDS[user]})


def add_user(broker, user):
    for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
        run([ottla_binary(), "user", "add", user, "--mechanism", mechanism, "-b", broker.bootstrap], stdin=PASSWORDS[user].encode())


def running_queries():
    """The settings of a node that runs queries with their owners' tokens."""
    return {"delegation.token.secret.key": "for tests", "ottla.web.listeners": f"HTTP://127.0.0.1:{free_port()}",
            "ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{free_port()}", "ottla.sql.continuous.username": "bob",
            "ottla.sql.continuous.password": PASSWORDS["bob"],
            "group.initial.rebalance.delay.ms": 0}  # fmt: skip


@case(needs=(), seconds=600)
def it_takes_named_grants_and_lends_no_rights():
    store, limited = case_folder(), case_folder()
    with secured(running_queries(), running_queries()) as (source, target):
        for topic in "hers", "out", "secret":
            create(source, topic)
        write(source, "secret", "hidden")
        grant(source, "bob read,write topic __ottla_*", "alice read topic hers", "alice write topic out", "alice read topic _schemas",
              "alice create,read,write topic __ottla_queries", "alice read group ottla-sql-*",
              "alice write transactional-id ottla-sql-*")  # fmt: skip
        as_user(source, "alice", "sql", "-X", "ottla.sql.continuous.username=bob",
                "CREATE CONTINUOUS QUERY mine AS INSERT INTO out (_value) SELECT _value FROM hers")  # fmt: skip

        # She can write a definition that names another owner. No worker is left to notice that before the backup.
        record = json.loads(read(source, "__ottla_queries")[0])
        body = {**json.loads(record["body"]), "id": "f" * 16, "name": "forged", "owner": "ANONYMOUS", "has_password": False}
        line = json.dumps({"key": f"query/{body['id']}", "value": json.dumps({**record, "body": json.dumps(body), "paused": False})})
        source.stop()
        with open(source.properties, "a", encoding="utf-8") as settings:
            settings.write("ottla.sql.continuous.max=0\n")
        source.start()
        run([ottla_binary(), "produce", "__ottla_queries", "-f", "json", "-b", source.bootstrap], stdin=line.encode())
        command(source, "backup", "create", "--to", store)
        point = next(pathlib.Path(store, "points").glob("*.json"))
        equal({s["name"]: s.get("signed", False) for s in json.loads(point.read_text())["services"] if s["kind"] == "query"},
              {"mine": True, "forged": False}, "the signatures")  # fmt: skip

        grant(source, "alice read,describe-configs topic *", "alice describe,describe-configs cluster", "alice describe group *")
        says(as_user(source, "alice", "backup", "create", "--to", limited), "ottla acl add alice read topic '__ottla_*'")
        grant(source, "alice read topic __ottla_*")
        check("'__ottla_*'" not in as_user(source, "alice", "backup", "create", "--to", limited).stderr, "with the grant")

        add_user(target, "bob")
        grant(target, "bob alter,alter-configs cluster", "bob all topic hers", "bob all topic out", "bob all group *")
        says(as_user(target, "bob", "backup", "restore", "--from", store, "--topics", "hers|out", "--dry-run"),
             "'mine' is left out", "cannot wait here", "ottla acl add bob read,write,create topic '__ottla_*'")  # fmt: skip
        says(as_user(target, "bob", "backup", "restore", "--from", store, "--topics", "hers|out"), "'mine' is left out", "cannot wait here")
        command(target, "topic", "delete", "hers", "out")
        for rule in "bob alter,alter-configs cluster", "bob all topic hers", "bob all topic out", "bob all group *":
            command(target, "acl", "remove", *rule.split())

        command(target, "backup", "restore", "--from", store)
        says(as_user(target, "bob", "cluster", "resume", status=1), "ottla acl add bob describe topic hers")
        grant(target, "bob describe cluster", "bob describe topic *")
        says(as_user(target, "bob", "cluster", "resume", status=1), "ottla user add alice")
        add_user(target, "alice")
        says(as_user(target, "bob", "cluster", "resume", status=1), "ottla acl add bob create-tokens user User:alice")
        grant(target, "bob create-tokens user User:alice")
        results = {row["name"]: row for row in json.loads(as_user(target, "bob", "cluster", "resume", "--json", status=1).stdout)}
        equal((results["mine"]["result"], "--trust-query forged" in results["forged"]["reason"]), ("resumed", True), results)
        notes = command(target, "consume", "__ottla_services", "-e", "-f", "json").stdout.splitlines()
        latest = {note["key"]: note["value"] for note in map(json.loads, notes) if note["key"].startswith("(signed)/")}
        equal(list(latest.values()), [None], "the note of a signature that has been used")
        write(target, "hers", "new")
        wait_for(lambda: "new" in command(target, "consume", "out", "-e").stdout, "her query", TIMEOUT, 0.3)

        grant(target, "alice write topic out --deny")
        write(target, "hers", "denied")
        wait_for(lambda: "42501" in command(target, "sql", "SELECT error FROM ottla.queries").stdout, "her query to be denied", TIMEOUT, 0.3)


@case(needs=(), seconds=300)
def a_share_group_without_its_coordinator_is_named():
    with Nodes(BOTH, "broker", **SMALL) as nodes:
        for topic, node in ("__consumer_offsets", 1), ("orders", 1), ("__share_group_state", 2):
            asked = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": [{"partitionIndex": 0, "brokerIds": [node]}]}
            nodes[1].ask("CreateTopics", 5, topics=[asked], timeoutMs=30000)
            nodes.in_sync(nodes[1], topic, 1)
        write(nodes[1], "orders", "first")
        command(nodes[1], "share", "reset", "workers", "--topic", "orders", "--to", "latest", "--execute")

        nodes[2].process.terminate()
        nodes[2].ended()
        nodes.complete()
        says(command(nodes[1], "backup", "create", "--to", os.path.join(case_folder(), "store"), status=1), "the share group 'workers'")


@case(needs=(), seconds=300)
def services_are_saved_while_groups_have_no_coordinator():
    """The share groups cannot be listed then, but they are left out with the other groups."""
    with Nodes(BOTH, "broker", **SMALL) as nodes:
        for topic, node in ("__consumer_offsets", 2), ("orders", 1), ("__share_group_state", 1):
            asked = {"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": [{"partitionIndex": 0, "brokerIds": [node]}]}
            nodes[1].ask("CreateTopics", 5, topics=[asked], timeoutMs=30000)
            nodes.in_sync(nodes[1], topic, 1)
        write(nodes[1], "orders", "first")

        nodes[2].process.terminate()
        nodes[2].ended()
        nodes.complete()
        done = command(nodes[1], "backup", "create", "--to", os.path.join(case_folder(), "store"), "--timeout-ms", "3000", status=1)
        says(done, "and so the offsets of all groups")
        check("has no connectors" not in done.stderr, f"the services are missing: {done.stderr}")


if __name__ == "__main__":
    main()
