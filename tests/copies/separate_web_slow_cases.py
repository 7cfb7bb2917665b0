#!/usr/bin/env python3
"""Copies of connectors whose topics have been renamed, mostly by a separate `ottla web`."""

import json
import os
import pathlib
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib import sasl
from lib.backups import folder_backup
from lib.broker import ottla_binary
from lib.case import case, case_folder, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, ConnectWeb
from lib.grants import SMALL, basic_of, grant, ottla
from lib.web import AUTHORIZER, SCRAM
from link_cli import call, command, comes_to_have, create, link, states, write
from sites import RENAMED, SECRET, Hook, sites

STORE = "__ottla_services"


def workers(site):
    return ConnectWeb(site.bootstrap, {**RENAMED, "ottla.connect.group.id": "separate"})


def add_sink(site, web, hook):
    """`out` has a secret, and has delivered the one record of `orders`."""
    web.create("out", hook.sink(**{"auth.type": "BEARER", "bearer.token": SECRET}))
    wait_for(lambda: site.committed("connect-out") == 1, "the sink's commit", TIMEOUT)


def forget_names(site):
    """As if the workers or the copy had no grant on the store."""
    call(site, "DeleteTopics", 4, topicNames=[STORE], timeoutMs=30000)
    wait_for(lambda: STORE not in {topic["name"] for topic in call(site, "Metadata", 9, topics=None)["topics"]}, "the store to go")


def has_secret(folder, secret=SECRET):
    return any(secret.encode() in path.read_bytes() for path in pathlib.Path(folder).rglob("*") if path.is_file())


def first_state(web):
    """The first one that a worker of this cluster reports for `out`."""
    wait_for(lambda: web.status("out")["connector"]["state"] != "UNASSIGNED", "a worker to take the sink", TIMEOUT, 0.2)
    return web.status("out")["connector"]["state"]


def check_waits_for_secret_and_resume(site, web, hook):
    write(site, "orders", "second")
    equal((first_state(web), site.resume(status=1), hook.calls("second")), ("PAUSED", {"out": "blocked"}, 0), "the sink that has arrived")

    web.change("out", {"bearer.token": "new"})
    equal(site.resume(), {"out": "resumed"}, "with its secret")
    hook.comes_to_get("second")
    equal(hook.calls("first"), 1, "the calls for the record that the source has delivered")


@case(needs=(), seconds=300)
def a_backup_has_them_without_secrets():
    store = case_folder()
    with sites({}, {}) as (source, target, hook):
        create(source, "orders", "first")
        with workers(source) as web:
            add_sink(source, web, hook)
        command(source, "backup", "create", "--to", store)
        check(not has_secret(store), "the backup has the token")

        said = command(target, "backup", "restore", "--from", store).stderr
        check("the topics connect-config, connect-offset and connect-status" in said, f"the restore does not name the topics: {said}")
        with workers(target) as web:
            check_waits_for_secret_and_resume(target, web, hook)

        source.api.create("built-in", hook.sink())
        said = command(source, "backup", "create", "--to", store).stderr
        check("'connect-config' is not saved" in said, f"a second set of workers is not named: {said}")
        check(not has_secret(store), "the backup has the token of the second set")


@case(needs=(), seconds=300)
def a_running_link_carries_them_and_mirrors_none_of_their_topics():
    with sites({}, {}) as (source, standby, hook), workers(source) as old, workers(standby) as new:
        link(source, standby, orders=["first"])
        add_sink(source, old, hook)
        create(source, "later", "record")
        comes_to_have(standby, "later", "record")
        equal(sorted(states(standby)), ["later", "orders"], "the mirrors")

        command(standby, "link", "reverse", "dr", "--yes")
        wait_for(lambda: old.status("out")["connector"]["state"] == "STOPPED", "the old source's sink to stop", TIMEOUT)
        check_waits_for_secret_and_resume(standby, new, hook)
        equal(sorted(states(source)), ["later", "orders"], "the mirrors of the reversed link")


@case(needs=(), seconds=300)
def the_first_worker_on_topics_that_were_copied_whole_pauses_them():
    store = case_folder()
    with sites({}, {}, {}) as (source, target, upgraded, hook):
        create(source, "orders", "first")
        with workers(source) as web:
            add_sink(source, web, hook)
        forget_names(source)
        command(source, "backup", "create", "--to", store, "--topics", "|".join([".*", *RENAMED.values()]))

        command(target, "backup", "restore", "--from", store)
        write(target, "orders", "second")
        with workers(target) as web:
            equal((first_state(web), hook.calls("second")), ("PAUSED", 0), "the restored sink")
            equal(target.resume(), {"out": "resumed"}, "what waited")
            hook.comes_to_get("second")

        # Here, a worker of an earlier release has run the sink since the restore, and has written a status.
        command(upgraded, "backup", "restore", "--from", store)
        status = b'{"state":"UNASSIGNED"}\n'
        run([ottla_binary(), "produce", "connect-status", "--key", "status-connector-out", "-b", upgraded.bootstrap], stdin=status)
        with workers(upgraded) as web:
            equal(first_state(web), "RUNNING", "the sink after the upgrade")


@case(needs=(), seconds=300)
def without_the_note_their_marks_keep_the_topics_out_of_copies():
    store = case_folder()
    with sites({}, {}) as (source, standby, hook):
        create(source, "orders", "first")
        command(source, "topic", "create", "connect-config", "-c", "cleanup.policy=compact")  # so this one is marked afterwards
        with workers(source) as web:
            add_sink(source, web, hook)
        forget_names(source)

        saved = command(source, "backup", "create", "--to", store).stderr
        linked = command(standby, "link", "create", "dr", "--from", source.bootstrap).stderr
        comes_to_have(standby, "orders", "first")
        wait_for(lambda: "connect-config" in command(standby, "link", "describe", "dr").stdout, "the link to name the topic", TIMEOUT)
        previewed = command(standby, "link", "failover", "dr", "--dry-run").stderr
        promoted = command(standby, "link", "promote", "dr").stderr
        for said in saved, linked, previewed, promoted:
            check(all(f"'{topic}'" in said for topic in RENAMED.values()), f"not all topics are named: {said}")
        equal((has_secret(store), "connect-" in command(standby, "topic", "list").stdout), (False, False), "the token and the mirrors")


@case(needs=(), seconds=300)
def without_note_or_mark_its_records_keep_the_config_topic_out_of_copies():
    store, handed_back = case_folder(), case_folder()
    with sites({}, {}) as (source, standby, hook):
        create(source, "orders", "first")
        command(source, "topic", "create", "connect-config", "jobs", "empty", "-c", "cleanup.policy=compact,delete")
        for topic in "connect-config", "jobs":
            ottla(source, "produce", topic, "--key", "task-1", stdin="deleted\n")
        partitions = [{"partitionIndex": 0, "offset": 1}]
        call(source, "DeleteRecords", 2, topics=[{"name": "connect-config", "partitions": partitions}], timeoutMs=30000)
        command(source, "config", "set", "topic", "connect-config", "cleanup.policy=compact")
        ottla(source, "produce", "connect-config", "--key", "session-key", stdin=json.dumps({"key": os.urandom(100000).hex()}))  # a whole fetch

        with workers(source) as web:
            add_sink(source, web, hook)
        forget_names(source)
        command(source, "config", "set", "topic", "connect-config", "segment.jitter.ms=0")

        saved = command(source, "backup", "create", "--to", store).stderr
        linked = command(standby, "link", "create", "dr", "--from", source.bootstrap).stderr
        comes_to_have(standby, "orders", "first")
        mirrors = sorted(topic["name"] for topic in call(standby, "Metadata", 9, topics=None)["topics"] if topic["name"][0] != "_")
        equal((has_secret(store), mirrors), (False, ["empty", "jobs", "orders"]), "the token and the mirrors")
        for said in saved, linked, command(standby, "link", "promote", "dr").stderr:
            check("'connect-config'" in said and "'jobs' is not" not in said, f"other topics are named: {said}")

        ottla(source, "produce", "connect-config", "--key", "session-key", stdin='{"key":"AAAA"}')
        command(source, "backup", "create", "--to", handed_back)
        check(has_secret(handed_back), "the backup lacks the topic that Kafka Connect uses again")


@case(needs=(), seconds=300)
def a_topic_that_the_workers_cannot_mark_gets_no_new_secret():
    store = case_folder()
    login = {f"ottla.connect.client.sasl.{key}": "tasks" for key in ("username", "password")}
    with sasl.Guarded(**{**AUTHORIZER, **SMALL, "super.users": "User:ANONYMOUS;User:alice"}) as broker, Hook() as hook:
        ottla(broker.start(), "topic", "create", *RENAMED.values(), "-c", "cleanup.policy=compact")
        ottla(broker, "produce", "orders", stdin="first\n")
        grant(broker, "tasks", "read,write topic connect-*", "all group connect-*", "read topic orders")
        old = {"name": "old", **hook.sink(**{"auth.type": "BEARER", "bearer.token": "stored by an earlier release"})}
        ottla(broker, "produce", "connect-config", "--key", "connector-old", stdin=json.dumps({"properties": old}))

        with ConnectWeb(broker.guarded, {**RENAMED, **login, "ottla.connect.group.id": "connect-cluster"}, SCRAM) as web:
            web.web.login = basic_of("alice")
            hook.comes_to_get("first")
            wait_for(lambda: "{}" in ottla(broker, "consume", "connect-config", "-e").split(), "the workers' stamp", TIMEOUT)
            ottla(broker, "backup", "create", "--to", store)
            check(not has_secret(store, old["bearer.token"]), "the backup has the old token")

            web.change("old", {"tasks.max": "2"})
            web.create("open", hook.sink())

            said = web.expect(400, "PATCH", "/connectors/old/config", {"bearer.token": SECRET})["message"]
            check("bearer.token" in said and "DescribeConfigs" in said, said)
            grant(broker, "tasks", "describe-configs topic connect-config")
            said = web.expect(400, "PUT", "/connectors/new/config", {**old, "name": "new", "bearer.token": SECRET})["message"]
            check(SECRET not in said + ottla(broker, "consume", "connect-config", "-e"), "the token is stored or shown")

            ottla(broker, *said.split("run: ottla ")[1].split())
            wait_for(lambda: web.ask("PATCH", "/connectors/old/config", {"bearer.token": SECRET})[0] == 200, "the change", TIMEOUT)


@case(needs=(), seconds=300)
def a_marked_topic_is_not_taken_for_deleted():
    with sites({}, {}) as (source, target, hook), folder_backup() as carried, folder_backup() as whole:
        create(source, "orders", "first")
        with workers(source) as web:
            add_sink(source, web, hook)
        carried.create(source)
        forget_names(source)
        whole.create(source, "--topics", "|".join([".*", *RENAMED.values()]))

        for backup, kept in (whole, "3 topics"), (carried, "the services"):
            backup.create(source)
            check("no longer exists" not in backup.warnings, backup.warnings)
            backup.run("prune", "--keep", 1)
            backup.said(f"the last backup of {kept}")

        whole.restore(target)
        whole.said("the connectors in them: 'connect-config'")


@case(needs=(), seconds=300)
def a_link_does_not_mirror_topics_that_the_nodes_have_renamed():
    with sites(RENAMED, RENAMED) as (source, standby, hook):
        create(source, "orders", "first")
        add_sink(source, source.api, hook)
        link(source, standby, later=["record"])
        equal((sorted(states(standby)), standby.connectors()), (["later", "orders"], []), "the standby's mirrors and connectors")

        said = command(standby, "link", "reverse", "dr", "--yes").stderr
        check("connect-config" not in said, said)
        source.comes_to_state("out", "STOPPED")
        check_waits_for_secret_and_resume(standby, standby.api, hook)


@case(needs=(), seconds=300)
def copies_warn_of_marked_topics_that_the_user_has_listed():
    store, listed = case_folder(), ("--topics", "|".join([".*", *RENAMED.values()]))
    with sites({}, {}, {}) as (source, target, standby, hook):
        create(source, "orders", "first")
        with workers(source) as web:
            add_sink(source, web, hook)
        forget_names(source)

        for site, *words in ((source, "backup", "create", "--to", store, *listed), (target, "backup", "restore", "--from", store),
                             (standby, "link", "create", "dr", "--from", source.bootstrap, *listed), (standby, "link", "promote", "dr")):
            said = command(site, *words).stderr
            check(all(f"'{topic}' holds the state of connectors. Whoever may read" in said for topic in RENAMED.values()), said)


if __name__ == "__main__":
    main()
