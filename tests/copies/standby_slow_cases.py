#!/usr/bin/env python3
"""A link carries connectors, continuous queries, alerts and share groups, and a standby runs none of them."""

import contextlib
import json
import os
import pathlib
import sys
from unittest import mock

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(sys.path[0], "cluster"))
import released
from lib import wire
from lib.broker import ottla_binary
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectWeb
from lib.links import clusters
from lib.nodes import BOTH
from link_acls import grant, link_as_alice, secured
from link_cli import as_json, call, command, comes_to_have, create, link, read, states, write
from sites import RENAMED, RESUME, SECRET, Hook, add_services, add_source, check_paused, check_resumed, silenced_rules, sites

ALL = {"connector/in", "connector/out", "connector/idle", "query/copier", "share/orders/workers"}


def warnings_of(site, *words):
    return " ".join(as_json(site, "link", *words)["warnings"])


def stored(site):
    """{kind/name: service}, as the link keeps them."""
    services = [json.loads(value) for value in site.values("__ottla_services") if value.startswith("{")]
    return {f"{service['kind']}/{service['name']}": service for service in services}


def comes_to_store(site, names):
    def has_all():
        found = stored(site)
        return names <= found.keys() and not any(service.get("lost_position") for service in found.values())

    wait_for(has_all, f"the link to store {names}", TIMEOUT, 0.3)


@contextlib.contextmanager
def released_program():
    released.build("68f5cccf")
    libraries = os.environ.get("OTTLA_SQL_LIBRARIES") or os.path.join(os.path.dirname(ottla_binary()), "sql")
    with mock.patch.dict(os.environ, OTTLA=released.program("68f5cccf"), OTTLA_SQL_LIBRARIES=libraries):
        yield


@case(needs=(), seconds=600)
def a_standby_runs_only_its_own_until_it_is_resumed():
    with sites({}, {}) as (source, standby, hook):
        add_services(source, hook)
        link(source, standby, "--topics", ".*")
        write(source, "orders", "second")
        comes_to_have(standby, "orders", "first", "second")

        standby.api.create("audit", hook.sink(**{"http.api.url": f"{hook.url}/audit"}))
        command(standby, "alert", "silence", "LinkPaused")
        wait_for(lambda: source.committed("connect-out") == standby.committed("connect-audit") == 2, "both sinks", TIMEOUT)
        equal((hook.calls("second"), standby.connectors()), (2, ["audit"]), "the calls of both, and the standby's connectors")

        def has_the_newest_positions():
            found = stored(standby)
            return ALL <= found.keys() and [found[name].get("commits", [[0] * 3])[0][2] for name in ("query/copier", "connector/out")] == [2, 2]

        wait_for(has_the_newest_positions, "the positions", TIMEOUT, 0.3)
        comes_to_store(standby, ALL)
        source.kill()
        check("would arrive paused: 3 connectors" in warnings_of(standby, "failover", "dr", "--dry-run"), "the dry run")
        check(RESUME in command(standby, "link", "failover", "dr", "--yes").stderr, "failover does not name the command")

        standby.api.delete("audit")
        wait_for(lambda: not standby.has_members("connect-audit"), "the standby's sink to end", TIMEOUT)
        standby.append_lines("two")
        check_paused(standby, hook, "third")
        equal(standby.share_start(), {"orders": 1}, "the share group")

        check_resumed(standby.resume())
        hook.comes_to_get("third")
        standby.comes_to_have("copies", "first", "second", "third")
        standby.comes_to_have("lines", "one", "two")
        equal((hook.calls("second"), sorted(silenced_rules(standby))), (2, ["BackupOld", "LinkPaused"]), "the calls, and the silences")


@case(needs=(), seconds=600)
def services_move_with_a_reverse_and_come_back():
    with sites({}, {}) as (first, second, hook):
        add_services(first, hook)
        create(first, "keys")
        first.api.create("keyed", hook.sink("keys", **{"auth.type": "BEARER", "bearer.token": SECRET}))
        first.api.create("doomed", hook.sink("keys", **{"http.api.url": f"{hook.url}/doomed"}))
        check("without its secrets: bearer.token" in warnings_of(second, "create", "dr", "--from", first.bootstrap), "create")

        check(RESUME in warnings_of(second, "reverse", "dr", "--yes"), "reverse does not name the command")
        check(SECRET not in str([second.values(topic) for topic in ("__ottla_services", "__ottla_connect_configs")]), "the token was copied")
        second.api.delete("doomed")
        check_paused(second, hook, "second")
        comes_to_have(first, "orders", "first", "second")
        equal(first.resume(status=1)["out"], "blocked", "resuming on the standby")

        results = second.resume(status=1)
        equal(results.pop("keyed"), "blocked", "a connector without its secret")
        check_resumed(results)
        second.append_lines("two")
        second.comes_to_have("lines", "one", "two")
        second.comes_to_have("copies", "first", "second")
        hook.comes_to_get("second")
        second.api.change("out", {"tasks.max": "2"})

        check("'doomed' stays paused" in warnings_of(first, "reverse", "dr", "--yes"), "a connector that was deleted meanwhile")
        first.append_lines("three")
        check_paused(first, hook, "third")
        results = first.resume()
        equal((results.pop("keyed"), results.pop("doomed")), ("resumed", "stays paused"), "what only this cluster has")
        check_resumed(results)

        write(first, "keys", "unlocked")
        for word in "third", "unlocked":
            hook.comes_to_get(word)
        first.comes_to_have("lines", "one", "two", "three")
        first.comes_to_have("copies", "first", "second", "third")
        equal([hook.calls(word) for word in ("first", "second", "third", "unlocked")], [1] * 4, "the webhook's calls")
        equal(first.api.expect(200, "GET", "/connectors/out/config")["tasks.max"], "2", "a setting that was changed meanwhile")
        check(any(request.headers["Authorization"] == f"Bearer {SECRET}" for request in hook.requests), "the token was not kept")


@case(needs=(), seconds=600)
def a_position_waits_for_its_records():
    with sites({}, {}) as (source, standby, _):
        add_source(source)
        link(source, standby)
        comes_to_store(standby, {"connector/in"})
        command(standby, "link", "alter", "dr", "--throttle", "1")

        lines = [f"line {number} {'x' * 20000}" for number in range(40)]
        for count, line in enumerate(lines[:-1:13]):
            source.append_lines(*lines[13 * count : 13 * count + 13])
            wait_for(lambda line=line: line in source.values("lines"), "the source's lines", TIMEOUT, 0.3)
        source.comes_to_have("lines", "one", *lines[:-1])

        # Two changes of the alerts show that the link has read the newest position, and has had a round to store it.
        for minutes in 7, 8:
            command(source, "alert", "set", "LinkBehind", f"for={minutes}m")
            wait_for(lambda m=minutes: stored(standby).get("alert/rule/LinkBehind/for", {}).get("text") == f"{m}m", "a round", TIMEOUT, 0.3)
        source.kill()
        command(standby, "link", "failover", "dr", "--yes")
        check(len(standby.values("lines")) < len(lines), "the link has not lagged")

        standby.append_lines(lines[-1])
        equal(standby.resume()["in"], "resumed", "the source connector")
        wait_for(lambda: lines[-1] in standby.values("lines"), "the last line", TIMEOUT, 0.3)
        equal(set(standby.values("lines")), {"one", *lines}, "the lines")


@case(needs=(), seconds=600)
def a_chain_and_a_backup_of_a_standby_carry_them_too():
    store = case_folder()
    with sites({}, {}, {}) as (source, middle, last, hook):
        add_services(source, hook)
        link(source, middle)
        link(middle, last)
        comes_to_store(last, ALL)
        source.stop()

        command(middle, "backup", "create", "--to", store)
        point = json.loads(next(pathlib.Path(store, "points").glob("*.json")).read_text())
        check(ALL <= {f"{service['kind']}/{service['name']}" for service in point["services"]}, point["services"])

        check(RESUME in warnings_of(last, "promote", "dr"), "promote does not name the command")
        check_paused(last, hook, "second")
        check_resumed(last.resume())
        last.comes_to_have("copies", "first", "second")
        hook.comes_to_get("second")
        equal((hook.calls("first"), middle.connectors()), (1, []), "the calls, and the connectors in the middle")


@case(needs=(), seconds=600)
def state_topics_with_other_names_arrive_paused():
    with sites(RENAMED, RENAMED) as (source, standby, hook):
        add_services(source, hook)
        link(source, standby, "--topics", "|".join([".*", *RENAMED.values()]))
        wait_for(lambda: standby.connectors() == ["idle", "in", "out"], "the mirror of the configurations", TIMEOUT)
        command(standby, "link", "alter", "dr", "--topics", ".*")  # as if an earlier release had made the mirrors
        standby.api.wait_trace("out", "is a mirror")

        check(RESUME in warnings_of(standby, "reverse", "dr", "--yes"), "reverse does not name the command")
        source.api.wait_trace("out", "is a mirror")
        for group in "connect-out", "ottla-connect":
            wait_for(lambda g=group: not source.has_members(g), f"{group} to be empty at the old source", TIMEOUT)
        check_paused(standby, hook, "second")
        check_resumed(standby.resume())
        hook.comes_to_get("second")
        equal((hook.calls("first"), hook.calls("second")), (1, 1), "the webhook's calls")


@case(needs=(), seconds=2400)
def mirrors_that_the_last_release_has_made_of_state_topics_arrive_paused():
    with contextlib.ExitStack() as stack:
        with released_program():
            source, standby, hook = stack.enter_context(sites({}, {}))
            add_services(source, hook)
            link(source, standby, "--topics", ".*")
            wait_for(lambda: read(standby, "__ottla_queries") and read(standby, "__ottla_connect_configs"), "the mirrors", TIMEOUT)
            standby.stop()

        standby.start()
        standby.api.wait_trace("out", "is a mirror")
        write(source, "orders", "second")
        source.comes_to_have("copies", "first", "second")
        wait_for(lambda: source.committed("connect-out") == 2, "the source's sink", TIMEOUT)
        equal(states(standby)["__ottla_connect_configs"], "following", "the old mirror")

        wait_for(lambda: "no continuous query runs" in standby.log_tail(1000), "the queries to be left alone", TIMEOUT)
        wait_for(lambda: read(standby, "__ottla_alerts"), "the mirror of the alerts", TIMEOUT)
        equal((standby.has_members("connect-out"), silenced_rules(standby), hook.calls("second")), (False, [], 1), "the standby's work")
        for verb in "promote", "failover":
            said = warnings_of(standby, verb, "dr", "--dry-run")
            check("'__ottla_connect_configs', the source's connectors wait here" in said and "alerts apply here" in said, said)

        check(RESUME in warnings_of(standby, "promote", "dr"), "promote does not name the command")
        source.stop()
        check_paused(standby, hook, "third")
        check_resumed(standby.resume())
        standby.comes_to_have("copies", "first", "second", "third")
        hook.comes_to_get("third")
        equal((hook.calls("second"), hook.calls("third")), (1, 1), "the webhook's calls")


@case(needs=(), seconds=600)
def they_are_carried_between_clusters_of_three_when_the_driver_dies():
    three, quick = (BOTH,) * 3, {"broker_session_timeout_ms": 3000, "broker_heartbeat_interval_ms": 300, "group_initial_rebalance_delay_ms": 0}
    with clusters(source=three, target=three, **quick) as (source, standby), Hook() as hook:
        source.create_topic("orders", 3)
        for partition in range(3):
            source.produce("orders", [b"first"], partition)
        with ConnectWeb(source.bootstrap) as api:
            api.create("out", hook.sink())
            wait_for(lambda: [source.committed("connect-out", "orders", p) for p in range(3)] == [1] * 3, "the sink's commits", TIMEOUT)

        # Only the sink's position brings its commits.
        command(standby, "link", "create", "dr", "--from", source.bootstrap, "--groups", "workers")
        standby.await_synced()

        def has_stored(words):
            return words in command(standby, "consume", "__ottla_services", "-e", status=None).stdout

        wait_for(lambda: has_stored('"name":"out"'), "the link to store the sink", TIMEOUT, 0.3)
        driver = standby[standby.link()["driver"]]
        driver.kill()
        standby.complete()
        command(source, "share", "reset", "workers", "--topic", "orders", "--to", "latest", "--execute")
        wait_for(lambda: has_stored("orders/workers"), "the next driver to store the share group", TIMEOUT, 0.3)
        driver.start()
        standby.complete()

        check(RESUME in warnings_of(standby, "promote", "dr"), "promote does not name the command")
        equal([p["start"] for p in as_json(standby, "share", "describe", "workers")[0]["partitions"]], [1] * 3, "the share group")
        equal([row["result"] for row in as_json(standby, "cluster", "resume")], ["resumed"], "the sink")
        with ConnectWeb(standby.bootstrap):
            standby.produce("orders", [b"second"])
            hook.comes_to_get("second")
        equal(hook.calls("first"), 3, "the webhook's calls")


@case(needs=(), seconds=600)
def a_stopped_mirror_keeps_its_share_positions():
    """The positions go with the source's topic. Each deletion is a race between the driver and the task that stores them."""
    names = [f"t{number}" for number in range(6)]
    with sites({}, {}) as (source, standby, _):
        link(source, standby, **{name: ["first"] for name in names})
        for name in names:
            command(source, "share", "reset", "workers", "--topic", name, "--to", "latest", "--execute")
        comes_to_store(standby, {f"share/{name}/workers" for name in names})

        for name in names:
            call(source, "DeleteTopics", 5, topicNames=[name], timeoutMs=30000)
            create(source, name)
            wait_for(lambda name=name: states(standby)[name] == "stopped", "the mirror to stop", TIMEOUT, 0.2)
        command(standby, "link", "failover", "dr", "--yes")
        equal(standby.share_start(), dict.fromkeys(names, 1), "the share group")


@case(needs=(), seconds=300)
def a_share_group_goes_back_with_a_truncated_mirror():
    """The link does not copy this group, so its position is the old source's own."""
    with sites({}, {}) as (first, second, _):
        link(first, second, "--groups", "app-.*", orders=["copied"])
        check("no users or quotas" in command(second, "link", "failover", "dr", "--yes").stdout, "a failover without a store")
        write(first, "orders", "stranded", "stranded")
        command(first, "share", "reset", "workers", "--topic", "orders", "--to", "latest", "--execute")

        command(second, "link", "reverse", "dr", "--yes")
        write(second, "orders", "a", "b", "c")
        command(first, "link", "reverse", "dr", "--yes")
        equal((first.values("orders"), first.share_start()), (["copied", "a", "b", "c"], {"orders": 1}), "the records, and the share group")


@case(needs=(), seconds=300)
def a_reversal_drops_the_share_positions_that_only_the_old_source_had():
    with sites({}, {}) as (first, second, _):
        link(first, second, orders=["copied"], other=["copied"])
        command(first, "share", "reset", "workers", "--topic", "other", "--to", "earliest", "--execute")
        command(second, "link", "promote", "dr")
        for topic in ("orders", "other"):
            command(first, "share", "reset", "workers", "--topic", topic, "--to", "latest", "--execute")

        said = command(second, "link", "reverse", "dr", "--yes").stderr
        check("'workers' in 'orders' are deleted" in said and "'other'" not in said, said)
        command(first, "link", "reverse", "dr", "--yes")
        equal(first.share_start(), {"other": 0}, "the positions after the fail-back")


@case(needs=(), seconds=300)
def the_store_is_checked_like_other_state_topics():
    with sites({}, {}) as (source, standby, _):
        command(source, "alert", "set", "LinkBehind", "for=7m")
        command(standby, "topic", "create", "__ottla_services", "-p", 1, "-c", "cleanup.policy=delete")
        link(source, standby)
        advice = "config set topic __ottla_services cleanup.policy=compact"
        wait_for(lambda: advice in command(standby, "link", "describe", "dr", status=None).stdout, "the link to report it", TIMEOUT, 1)
        equal(read(standby, "__ottla_services"), [], "what is stored under retention")

        command(standby, *advice.split())
        comes_to_store(standby, {"alert/rule/LinkBehind/for"})
        check("has been given flush.messages=1" in standby.log_tail(1000), "the store of a single node is not flushed")


class ShareMember:
    """Reads `orders` in one share session."""

    ACCEPT = 1

    def __init__(self, site, connection, group):
        self.connection, self.ids, self.epoch = connection, {"groupId": group, "memberId": "m" * 22}, 0
        self.topic_id = call(site, "Metadata", 12, topics=[{"name": "orders"}])["topics"][0]["topicId"]
        command(site, "share", "reset", group, "--topic", "orders", "--to", "earliest", "--execute")
        equal(call(site, "ShareGroupHeartbeat", 1, **self.ids, memberEpoch=0, subscribedTopicNames=["orders"])["errorCode"], 0, "joining")

    def fetch(self, accepting=()):
        """The offsets that it acquires."""
        batches = [{"firstOffset": offset, "lastOffset": offset, "acknowledgeTypes": [self.ACCEPT]} for offset in accepting]
        topics = [{"topicId": self.topic_id, "partitions": [{"partitionIndex": 0, "acknowledgementBatches": batches}]}]
        limits = {"maxWaitMs": 100, "minBytes": 1, "maxBytes": 1 << 20, "maxRecords": 100, "batchSize": 100}
        answer = self.connection.call("ShareFetch", 1, **self.ids, shareSessionEpoch=self.epoch, topics=topics, **limits)
        self.epoch += 1

        parts = [part for topic in answer["responses"] for part in topic["partitions"]]
        check(not answer["errorCode"] and not any(part["acknowledgeErrorCode"] for part in parts), f"the fetch has failed: {answer}")
        return [offset for part in parts for run in part["acquiredRecords"] for offset in range(run["firstOffset"], run["lastOffset"] + 1)]

    def fetch_through(self, last):
        got = set()
        wait_for(lambda: got.update(self.fetch()) or last in got, f"the offset {last}", TIMEOUT)
        return got


@case(needs=(), seconds=300)
def share_groups_with_members_skip_nothing_after_a_truncation():
    with sites({}, {}) as (first, second, _), wire.Connection(first.bootstrap) as one, wire.Connection(first.bootstrap) as other:
        link(first, second, orders=["copied"])
        command(second, "link", "failover", "dr", "--yes")
        write(first, "orders", "stranded", "stranded")

        # One group starts beyond the cut. The other starts before it, but has accepted what follows.
        ahead, behind = ShareMember(first, one, "ahead"), ShareMember(first, other, "behind")
        for member, offsets in (ahead, (0, 1, 2)), (behind, (1, 2)):
            member.fetch_through(2)
            for offset in offsets:
                member.fetch(accepting=[offset])

        command(second, "link", "reverse", "dr", "--yes")
        write(second, "orders", "a", "b", "c")
        equal((ahead.fetch_through(3), behind.fetch_through(3)), ({1, 2, 3}, {0, 1, 2, 3}), "the offsets that the members get")

        refused = command(first, "share", "reset", "ahead", "--topic", "orders", "--to", "earliest", "--execute", status=1)
        check("members" in refused.stderr, f"a group with members can be reset while its mirror follows: {refused.stderr}")


@case(needs=(), seconds=300)
def a_link_names_the_grant_and_costs_nothing_without_services():
    with secured() as (source, target):
        grant(source, "alice read,describe-configs topic *", "alice describe group *", "alice describe cluster")
        create(source, "orders", "first")
        said = link_as_alice(source, target)
        check("ottla acl add alice read topic '__ottla_*'" in said and "users cannot be copied: alice, bob" in said, said)
        check("does not copy quotas" in said, said)
        comes_to_have(target, "orders", "first")
        check("'__ottla_*'" in warnings_of(target, "promote", "dr", "--dry-run"), "promote does not name the grant")

        def threads_without_refill():
            with contextlib.suppress(OSError):  # a thread has just ended
                names = [path.read_text() for path in pathlib.Path(f"/proc/{target.process.pid}/task").glob("*/comm")]
                return "link-refill\n" not in names and names
            return None

        threads = wait_for(threads_without_refill, "the search for refills to end")
        topics = [topic["name"] for topic in call(target, "Metadata", 9, topics=None)["topics"]]
        equal((threads.count("link-driver\n"), "__ottla_services" in topics), (1, False), "the link's threads, and whether it has a store")

        grant(source, "alice read topic __ottla_*")
        command(source, "alert", "set", "LinkBehind", "for=7m")
        said = warnings_of(target, "promote", "dr")
        check("acl add" not in said and "1 alert rule" in said, said)


@case(needs=(), seconds=300)
def a_failover_says_that_it_knows_no_users():
    with secured() as (source, target):
        grant(source, "alice read,describe-configs topic *")
        create(source, "orders", "first")
        check("does not copy quotas or logins" in link_as_alice(source, target), "a user who may list neither")
        comes_to_have(target, "orders", "first")
        source.kill()
        for options in ["--dry-run"], []:
            check("does not copy logins, quotas" in warnings_of(target, "failover", "dr", *options), f"a failover with {options}")


if __name__ == "__main__":
    main()
