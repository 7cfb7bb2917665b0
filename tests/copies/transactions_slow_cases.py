"""Transactions over several partitions, with offsets in them, in restores and after failovers."""

import hashlib
import itertools
import json
import re
import struct
import threading
import time
import types

from link_cli import as_json, command
from transacting import (CONTROL, FETCH, PARTITIONS, Transactor, busy_processors, committed_numbers, gated_source, rewrite_answers, skew_clock,
                         slow_down, transactions_in)  # fmt: skip

from lib import backups, records, wire
from lib.backups import folder_backup, now_ms
from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.grants import previous_release
from lib.links import Cluster
from lib.mirrors import Side, follows_again, history_of, side_of
from lib.nodes import BOTH

VERSIONS = (1, 2)
DESCRIBE_GROUPS, LIST_GROUPS, DESCRIBE_CONFIGS, LIST_TRANSACTIONS = 15, 16, 32, 66
COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR, TOPIC_AUTHORIZATION_FAILED = 15, 16, 29


def through_gate(source):
    return types.SimpleNamespace(bootstrap=source.gate.address)


def check_whole(target, name, prefix="", partitions=PARTITIONS):
    """Returns how many transactions there are."""
    counts = transactions_in(target, name, prefix, partitions)
    equal(counts, counts[:1] * partitions, f"the transactions of {name} in the partitions of {prefix}out")
    return counts[0]


def check_whole_with_offsets(target, name, prefix="", partitions=PARTITIONS):
    count = check_whole(target, name, prefix, partitions)
    equal(target.committed(name, prefix + "in") or 0, count, f"the commit of {name} for {prefix}in")
    return count


# ---- restores ----


@case(300)
def commits_between_two_leaders_answers_tear_no_point():
    """Each backup is interrupted at another request for offsets, of which half the answer is then older than the rest."""
    with gated_source() as source, Cluster() as target, folder_backup() as backup:
        producers = [Transactor(source, version) for version in VERSIONS]

        def commit_and_go_on():
            for producer in producers:
                producer.commit()
                producer.transact()
                producer.begin()

        for producer in producers:
            producer.begin()
        for skipped in range(7):
            before = [producer.number - 1 for producer in producers]
            with source.gate.interrupting("ListOffsets", skipped, commit_and_go_on):
                backup.create(through_gate(source))
            backup.restore(target, "--prefix", f"r{skipped}-", *["--single-pass"] * (skipped % 2))

            for producer, least in zip(producers, before):
                check(check_whole_with_offsets(target, producer.name, f"r{skipped}-") >= least, "a transaction from before the backup is missing")


@case(300)
def a_point_that_finds_no_quiet_moment_gets_markers():
    """A transaction is committed within each answer about offsets."""
    for version in VERSIONS:
        with gated_source() as source, Cluster() as target, folder_backup() as backup:
            producer = Transactor(source, version)
            producer.begin()

            def commit_and_go_on(producer=producer):
                producer.commit()
                producer.begin()

            source.gate.take_action = lambda api, action=commit_and_go_on: action if api == "ListOffsets" else None
            backup.create(through_gate(source))
            equal(source.gate.error, None, "the producer's error")
            check("commit_markers" in backup.files("points/*")[0].read_text(), "the point has no markers")

            backup.restore(target)
            count = check_whole_with_offsets(target, producer.name)

            # The next point has the real markers, which are not written twice.
            until = now_ms()
            producer.commit()
            backup.create(source)
            backup.restore(target, "--until", until, "--prefix", "later-")
            check(count < check_whole(target, producer.name, "later-") <= producer.number, "--until has too little, or too much")


@case(300)
def a_wrong_clock_spoils_no_point_with_a_quiet_moment():
    """Transactions pause for two rounds of three requests for offsets. One leader's later markers look older than the other's earlier ones."""
    with gated_source() as source, Cluster() as target, folder_backup() as backup:
        producer = Transactor(source, 1)
        producer.transact()
        skew_clock(source, 1, -60000)

        for quiet_from in range(5, 8):
            asked = itertools.count()

            def take_action(api, asked=asked, quiet=range(quiet_from, quiet_from + 6)):
                if api != "ListOffsets":
                    return None
                return (lambda: source.produce("in", [b"input"])) if next(asked) in quiet else producer.transact

            source.gate.take_action = take_action
            backup.create(through_gate(source))
            equal((source.gate.error, backup.warnings), (None, ""), "the producer's error, and the warnings")
            backup.restore(target, "--prefix", f"r{quiet_from}-")
            check_whole_with_offsets(target, producer.name, f"r{quiet_from}-")


@case(300)
def a_wrong_clock_is_named_where_it_matters():
    with gated_source() as source, Cluster() as target, Cluster() as standby, folder_backup() as backup:
        old, new = producers = [Transactor(source, version) for version in VERSIONS]
        skew_clock(source, 1, 60000)

        def transact():
            for producer in producers:
                producer.transact()

        def check_named(said):
            check("clocks" in said and re.search(rf"producer {old.id}\b", said), f"the clocks are not named: {said}")
            check(not any("clocks" in line and re.search(rf"producer {new.id}\b", line) for line in said.splitlines()), f"epochs are exact: {said}")

        backup.create(through_gate(source))
        transact()
        until = now_ms()
        source.gate.take_action = lambda api: transact if api == "ListOffsets" else None
        backup.create(through_gate(source))
        source.gate.take_action = lambda _: None
        check_named(backup.warnings)

        backup.restore(target, "--until", until, "--without", "groups")
        check_named(backup.warnings)

        link(source, standby)
        for partition in range(PARTITIONS):
            standby.await_end("out", source.offset("out", partition), partition)
        check_named(command(standby, "link", "failover", "dr").stderr)


@case(300)
def later_offsets_are_restored_only_on_request():
    with gated_source() as source, Cluster() as target, folder_backup() as backup:
        producer = Transactor(source, 1)
        producer.transact()
        until = now_ms()
        wait_for(lambda: now_ms() > until + 1, "a later time")
        producer.transact()
        backup.create(source)

        backup.fails(f"output is missing: '{producer.name}'", "restore", "-b", target.bootstrap, "--until", until)
        backup.restore(target, "--until", until, "--without", "groups")
        equal((check_whole(target, producer.name), target.committed(producer.name, "in")), (1, None), "transactions and commit")
        backup.restore(target, "--until", until, "--inexact", "--prefix", "inexact-")
        equal(target.committed(producer.name, "inexact-in"), 2, "the commit")


def back_up_under_load(source, partitions):
    names = ["first", "second"]
    filler = backups.Cluster(source.bootstrap)
    filler.create("out", partitions)
    filler.create("in")
    filler.produce("in", *[b""] * 20000)

    with Cluster() as target, folder_backup() as backup:
        with busy_processors(source.bootstrap, names, partitions) as counts:
            points = [(dict(counts), backup.create(source)["time_ms"]) for _ in range(6)]

        for number, (before, time_ms) in enumerate(points):
            backup.restore(target, "--point", time_ms, "--prefix", f"p{number}-")
            for name in names:
                check(check_whole_with_offsets(target, name, f"p{number}-", partitions) >= before[name], "an earlier transaction is missing")

        # At the time of a marker, the others of its transaction are closest.
        batches = records.headers_of(b"".join(filler.log("out")[2]))
        markers = [header["maxTimestamp"] for header, _ in batches if header["attributes"] & CONTROL]
        markers = [ms for ms in markers if points[0][1] < ms < points[-1][1]]
        for number, until in enumerate(markers[:: len(markers) // 6 + 1]):
            backup.restore(target, "--until", until, "--prefix", f"u{number}-", "--topics", "out")
            for name in names:
                check(check_whole(target, name, f"u{number}-", partitions) >= points[0][0][name], "an earlier transaction is missing")


@case(600, needs=("python",))
def librdkafkas_transactions_are_whole_in_each_restore():
    with Cluster(BOTH, "broker") as source:
        back_up_under_load(source, 4)


@case(900, needs=("java", "python"))
def the_same_from_apache_kafka():
    with Broker("kafka") as source:
        source.start()
        back_up_under_load(source, 4)


@case(300)
def until_between_two_markers_completes_the_transaction():
    for version in VERSIONS:
        with gated_source() as source, Cluster() as target, folder_backup() as backup:
            producer = Transactor(source, version)
            producer.transact()
            backup.create(source)

            producer.transact()
            producer.begin()
            producer.mark(0)
            until = now_ms()
            wait_for(lambda until=until: now_ms() > until + 1, "a later time")
            source.produce("out", [b"mistake 1"], 1)
            producer.commit()
            backup.create(source)

            backup.restore(target, "--until", until)
            backup.said(f"writes their records again; `--point` restores both as of one moment: '{producer.name}'")
            check(b"mistake 1" not in target.values("out", 1), "a record after that time is restored")

            # Version 1 cannot tell a marker that is more than a second late from that of the next transaction.
            late_ms = list(records.headers_of(source.batches("out", 1)))[-1][0]["maxTimestamp"] - until
            if version == 2 or late_ms < 500 or "only delayed" not in backup.warnings:
                equal(check_whole(target, producer.name), 3, "the transactions")


@case(120)
def until_names_a_group_that_was_deleted_before_the_next_point():
    with gated_source() as source, Cluster() as target, folder_backup() as backup:
        producer = Transactor(source, 2)
        producer.transact()
        backup.create(source)

        producer.transact()
        until = now_ms()
        wait_for(lambda: now_ms() > until + 1, "a later time")
        wait_for(lambda: wire.errors_in(source.ask("DeleteGroups", 1, groupsNames=[producer.name])) == {0}, "the group's deletion")
        backup.create(source)

        backup.restore(target, "--until", until)
        backup.said(f"writes their records again; `--point` restores both as of one moment: '{producer.name}'")


@case(600)
def a_torn_point_of_the_last_release_is_repaired_or_named():
    for version in VERSIONS:
        with gated_source() as source, Cluster() as target, folder_backup() as backup:
            producer = Transactor(source, version)
            for _ in range(4):
                producer.transact()
            with previous_release():
                backup.create(source)
                producer.begin()
                with source.gate.interrupting("ListOffsets", 0, lambda producer=producer: producer.mark(0)):
                    point_ms = backup.create(through_gate(source))["time_ms"]

            backup.restore(target)
            marker_ms = list(records.headers_of(source.batches("out", 0)))[-1][0]["maxTimestamp"]
            if version == 1 and point_ms - marker_ms > 1000:
                backup.said(f"producer {producer.id} is aborted in 'out' partition 1 at offsets 8 to 8")
            elif check_whole(target, producer.name) == 4:
                backup.said("these offsets are left out: 9 to 9 of 'out' partition 0")

                # As if the cleaner had used those offsets.
                path = backup.files("points/*")[-1]
                text = path.read_text().replace('"end":10,', '"end":10,"exact_from":10,')
                path.write_text(text[:11] + hashlib.sha256(text[75:].encode()).hexdigest() + text[75:])
                backup.restore(target, "--topics", "out", "--prefix", "new.", "--without", "groups", "--dry-run")
                backup.said("9 to 9 of 'out' partition 0 (it is compacted, so it may then lack keys)")


@case(300)
def the_last_release_restores_an_atomic_point():
    with gated_source() as source, Cluster() as target, folder_backup() as backup:
        producer = Transactor(source, 1)
        producer.transact()
        backup.create(source)
        point = json.loads(backup.files("points/*")[0].read_text())
        check(point["atomic"], "the point does not say that it is atomic")
        with previous_release():
            backup.restore(target)
        equal(check_whole_with_offsets(target, producer.name), 1, "the transactions")


# ---- failovers ----


def link(source, target, *words):
    command(target, "link", "create", "dr", "--from", source.gate.address, *words)
    target.await_state("out", "following")


def await_rounds(target):
    """Until the driver has had the time to copy the commits that it may copy."""
    time.sleep(4)
    check(target.link()["driver"] >= 0, "the link has no driver")


def torn_partitions(outcome, producer):
    found = [one["partitions"] for one in outcome.get("torn_transactions", []) if one["producer_id"] == producer.id]
    return {(p["partition"], p["state"]): (p["first"], p["last"]) for p in sum(found, []) if p["topic"] == "out"}


@case(300)
def a_failover_completes_or_lists_what_lacks_a_marker():
    with gated_source() as source, Cluster() as target:
        old, new = producers = [Transactor(source, version) for version in VERSIONS]
        link(source, target)
        for producer in producers:
            producer.transact()
            target.await_commit(producer.name, "in", 1)
        for producer in producers:
            producer.begin()

        target.await_end("out", 6, 1)
        slow_down(source, "out", 1)
        for producer in producers:
            producer.commit()
        target.await_end("out", 8, 0)
        await_rounds(target)
        source.gate.is_cut = True

        preview = command(target, "link", "failover", "dr", "--dry-run").stdout
        check(f"producer {old.id}\n    out, partition 1: aborted at offsets 4 to 4\n" in preview, preview)
        equal(target.offset("out", 1), 6, "the end after a dry run")
        outcome = as_json(target, "link", "failover", "dr")

        # Only version 2 proves that the open records belong to the committed transaction.
        equal(transactions_in(target, new.name), [2, 2], "the transactions of version 2")
        equal(transactions_in(target, old.name), [2, 1], "the transactions of version 1")
        listed = torn_partitions(outcome, old)
        equal((listed[1, "aborted"], listed[0, "committed"][1]), (("4", "4"), "4"), "what is listed")
        check((1, "behind") in torn_partitions(outcome, new), f"nothing says that it may lack records: {outcome}")
        for producer in producers:
            equal(target.committed(producer.name, "in"), 1, "a commit whose transaction has not arrived")
            check(any(f"group '{producer.name}'" in line for line in outcome["warnings"]), f"the group is not named: {outcome}")

        # A reader that has read offset 6 at the source must not find the same history here.
        theirs, own = (history_of(side_of(nodes), "out", 1)[1] for nodes in (source, target))
        equal([offset for offset, _ in own], [0, 6, 7], "where the epochs begin")
        check(own[0] == theirs[0] and own[1][1] not in (0, own[0][1]), f"the marker has no tag of its own: {own}")

        target[1].kill()
        target[1].start()
        target.complete()
        equal(as_json(target, "link", "describe", "dr")["torn_transactions"], outcome["torn_transactions"], "the list, later")
        check(f"producer {old.id}\n" in command(target, "link", "describe", "dr").stdout, "describe does not list it")

        # The old source has other batches where the marker was appended.
        source.gate.is_cut, source.gate.slow = False, set()
        command(target, "link", "reverse", "dr", "--yes")
        for partition in range(PARTITIONS):
            wait_for(lambda p=partition: source.batches("out", p) == target.batches("out", p), "the old source to follow", 60)
        for producer in producers:
            equal(source.committed(producer.name, "in"), 1, "the commit at the old source")


def fail_over_with_own_marker(source, target, commit=Transactor.commit):
    """At offset 1 of out-1, the target then has the commit marker that it has written itself, and the source has a record."""
    producer = Transactor(source, 2)
    link(source, target)
    producer.begin()
    target.await_end("out", 1, 1)
    slow_down(source, "out", 1)
    source.produce("out", [(b"stranded", b"x", ())], 1)
    commit(producer)
    target.await_end("out", 2, 0)

    source.gate.is_cut = True
    command(target, "link", "failover", "dr")
    equal(transactions_in(target, producer.name), [1, 1], "the transaction")
    source.gate.is_cut, source.gate.slow = False, set()


def delete_records(cluster, below):
    asked = [{"name": "out", "partitions": [{"partitionIndex": 1, "offset": below}]}]
    equal(wire.errors_in(cluster.ask("DeleteRecords", 2, topics=asked, timeoutMs=30000)), {0}, "deleting records")


def open_transactions(cluster, node):
    answer = cluster.ask("DescribeProducers", 0, node, topics=[{"name": "out", "partitionIndexes": [1]}])
    equal(wire.errors_in(answer), {0}, f"describing the producers of node {node.id}")
    return [producer for producer in answer["topics"][0]["partitions"][0]["activeProducers"] if producer["currentTxnStartOffset"] >= 0]


def check_reversal(source, target):
    command(target, "link", "reverse", "dr", "--yes")
    end = target.produce("out", [(b"last", b"x", ())], 1) + 1
    follows_again(Side(source.bootstrap), "out")
    source.await_end("out", end, 1)
    check(b"stranded" not in source.batches("out", 1), "the old source keeps a record that the new one lacks")

    asked = [{"name": "out", "partitions": [{"partitionIndex": 1, "timestamp": -1}]}]
    stable = source.ask("ListOffsets", 5, replicaId=-1, isolationLevel=1, topics=asked)["topics"][0]["partitions"][0]["offset"]
    equal(stable, end, "the last stable offset at the old source")


@case(300)
def a_reversal_counts_the_record_in_the_place_of_a_failovers_marker():
    with gated_source() as source, Cluster() as target:
        fail_over_with_own_marker(source, target, commit=lambda producer: producer.mark(0))
        answer = target.verb("reverse")
        equal((answer["needsForce"], {t["name"]: t["cutRecords"] for t in answer["topics"]}), (True, {"in": 0, "out": 1}), "the preview")
        check_reversal(source, target)


@case(300)
def a_reversal_needs_no_marker_that_was_compacted_away():
    with gated_source() as source, Cluster(log_cleaner_backoff_ms=100) as target:
        fail_over_with_own_marker(source, target)
        for cluster in source, target:
            cluster.configure("out", cleanup_policy="compact", segment_ms=50, min_cleanable_dirty_ratio="0", delete_retention_ms=1)

        def has_lost_marker():
            target.produce("out", [(b"filler", b"x", ())], 1)
            return not any(header["attributes"] & CONTROL for header, _ in records.headers_of(target.batches("out", 1)))

        wait_for(has_lost_marker, "the cleaner to remove the marker", 90, pause=0.1)
        check_reversal(source, target)


@case(300)
def a_reversal_needs_no_marker_that_was_deleted():
    with gated_source() as source, Cluster() as target:
        fail_over_with_own_marker(source, target)
        delete_records(target, 2)
        check_reversal(source, target)


@case(300)
def a_reversal_ends_a_deleted_transaction_on_every_replica():
    """The old source has deleted nothing, the transaction's record, or its whole log. Its follower must forget the transaction, too."""
    for start in 0, 1, 2:
        with gated_source(has_follower=True) as source, Cluster() as target:
            fail_over_with_own_marker(source, target, commit=lambda producer: producer.mark(0))
            delete_records(source, start)
            delete_records(target, 2)
            check_reversal(source, target)
            for node in source.all:
                equal(open_transactions(source, node), [], f"open transactions of node {node.id} with start {start}")


def fail_over_and_stop_follower(source, target, start=0):
    """The new source has deleted its marker, and the old source's follower stops with the transaction open."""
    fail_over_with_own_marker(source, target, commit=lambda producer: producer.mark(0))
    delete_records(source, start)
    delete_records(target, 2)
    check(open_transactions(source, source[2]), "the follower has no open transaction")
    source[2].process.terminate()
    source[2].ended()
    source.in_sync(source[1], "out", 1)


@case(300)
def a_follower_that_misses_a_whole_rewind_forgets_its_transaction():
    for start, has_ended in (0, False), (1, False), (0, True):
        with gated_source(has_follower=True) as source, Cluster() as target:
            fail_over_and_stop_follower(source, target, start)
            check_reversal(source, target)
            if has_ended:
                command(source, "link", "failover", "dr")

            source[2].start()
            source.in_sync(source[1], "out", 2)
            equal(open_transactions(source, source[2]), [], f"the follower's open transactions ({start=}, {has_ended=})")


@case(300)
def a_failover_during_a_rewind_keeps_the_offsets():
    """The rewind cannot end, because too few replicas are in sync."""
    with gated_source(has_follower=True) as source, Cluster() as target:
        source.configure("out", min_insync_replicas=2)
        fail_over_and_stop_follower(source, target)
        command(target, "link", "reverse", "dr", "--yes")
        wait_for(lambda: not open_transactions(source, source[1]), "the leader to forget the transaction", 60)
        source.await_state("out", "rewinding")

        command(source, "link", "failover", "dr")
        source.configure("out", min_insync_replicas=1)
        equal(source.produce("out", [b"next"], 1), 2, "the first offset after the failover")


@case(300)
def a_failover_names_the_producer_of_offsets_that_it_has_never_seen():
    with gated_source() as source, Cluster() as target:
        link(source, target)
        source.commit("reader", "in", 7)
        target.await_commit("reader", "in", 7)
        rewrite_answers(source, "ListGroups", LIST_GROUPS, lambda body: body.update(errorCode=COORDINATOR_NOT_AVAILABLE, groups=[]))
        producer = Transactor(source, 1)
        producer.transact()
        for partition in range(PARTITIONS):
            wait_for(lambda p=partition: source.batches("out", p) == target.batches("out", p), "the transaction to arrive", 60)

        await_rounds(target)  # so that the transaction is no longer among the last batches
        source.gate.is_cut = True
        said = command(target, "link", "failover", "dr").stderr
        equal(target.committed(producer.name, "in"), None, "the commit")
        check(f"repeat that work: id {producer.id}." in said, said)


def unload_coordinators(source, requests):
    """The source looks as if its metadata were ahead of its coordinators, until it has refused so many DescribeGroups."""
    left = [requests]

    def refuse(body):
        if left[0]:
            left[0] -= 1
            for group in body["groups"]:
                group["errorCode"] = NOT_COORDINATOR

    rewrite_answers(source, "DescribeGroups", DESCRIBE_GROUPS, refuse)
    rewrite_answers(source, "ListGroups", LIST_GROUPS, lambda body: left[0] and body.update(groups=[]))
    return left


@case(300)
def copies_wait_for_groups_that_no_broker_lists():
    with gated_source() as source, Cluster() as target, Cluster() as restored, folder_backup() as backup:
        left = unload_coordinators(source, 10)
        source.commit("reader", "in", 7)
        link(source, target)
        target.do("promote")
        equal(target.committed("reader", "in"), 7, "the commit after a promotion")

        left[0] = 10
        backup.create(through_gate(source))
        backup.restore(restored)
        equal(restored.committed("reader", "in"), 7, "the commit after a restore")


@case(300)
def commits_wait_for_their_transactions_and_go_with_them():
    with gated_source() as source, Cluster() as target:
        producer = Transactor(source, 1)
        link(source, target)
        for partition in range(PARTITIONS):
            slow_down(source, "out", partition)
        producer.transact()

        # This group has another coordinator partition, so it does not wait.
        source.commit("reader", "in", 7)
        target.await_commit("reader", "in", 7)
        await_rounds(target)
        equal(target.committed(producer.name, "in"), None, "a commit without its records")

        source.gate.is_cut = True
        said = command(target, "link", "failover", "dr").stderr
        check(f"group '{producer.name}' lacks its newest offsets" in said and "'reader'" not in said, said)
        source.produce("in", [b"stranded"] * 10)
        source.commit("reader", "in", 105)
        successor = Transactor(target, 2)
        successor.transact()

        source.gate.is_cut = False
        said = command(target, "link", "reverse", "dr", "--yes").stderr
        check(f"'{producer.name}' had 1 commit" in said, f"the deleted commit is not named: {said}")
        equal(committed_numbers(source.batches("out"), producer.name), [], "the transactions at the old source")
        equal(source.committed(producer.name, "in"), None, "the commit of a transaction that was cut")
        source.await_commit("reader", "in", 7)
        source.await_commit(successor.name, "in", 1)


@case(300)
def a_reversal_drops_the_commits_that_only_the_old_source_had():
    with gated_source() as source, Cluster() as target:
        source.commit("app-known", "in", 7)
        target.do("create", source=source.bootstrap, groupPattern="app-.*")
        target.await_commit("app-known", "in", 7)
        target.do("promote")
        for group in ("app-known", "app-stranded"):
            source.commit(group, "in", 50)
        cut = source.offset("in")
        source.produce("in", [b"stranded"] * 10)
        source.commit("local", "in", cut + 5)  # the link does not copy this group, so it only goes back to the cut

        for active in (target, source):
            said = command(active, "link", "reverse", "dr", "--yes").stderr
            equal("'app-stranded' had 1 commit" in said, active is target, said)
            equal([source.committed(group, "in") for group in ("app-known", "app-stranded", "local")], [7, None, cut], "the old source's commits")
        wait_for(lambda: target[1].says_since_start("app-stranded has lost its commit of offset 50 in in-0"), "the deleted offset in the log")

        # A run that finds the topics reversed already cannot tell a stranded commit from that of a mirror's reader.
        target.commit("app-reader", "in", 3)
        said = command(source, "link", "reverse", "dr", "--yes").stderr
        check("'app-reader' keeps a commit" in said, said)
        equal(target.committed("app-reader", "in"), 3, "the commit of the mirror's reader")


@case(300)
def a_commit_that_is_deleted_right_after_a_reversal_goes_on_both_sides():
    with gated_source() as source, Cluster() as target:
        source.commit("app", "in", 7)
        target.do("create", source=source.bootstrap)
        target.await_commit("app", "in", 7)
        target.do("promote")
        source.commit("app", "in", 3)

        command(target, "link", "reverse", "dr", "--yes")
        target.ask("OffsetDelete", 0, groupId="app", topics=[{"name": "in", "partitions": [{"partitionIndex": 0}]}])
        wait_for(lambda: source.committed("app", "in") is None, "the old source's commit to go", 60)


def pretend_committing(source, producer, is_committing):
    def add(body):
        if is_committing():
            body["transactionStates"] = [{"transactionalId": producer.name, "producerId": producer.id, "transactionState": "PrepareCommit"}]

    rewrite_answers(source, "ListTransactions", LIST_TRANSACTIONS, add)


@case(300)
def a_producer_that_is_often_committing_holds_commits_for_few_rounds():
    with gated_source() as source, Cluster() as target:
        producer, rounds, asked_in = Transactor(source, 1), [], []
        rewrite_answers(source, "ListGroups", LIST_GROUPS, rounds.append)
        pretend_committing(source, producer, lambda: asked_in.append(len(rounds)) or len(asked_in) < 8)
        link(source, target)

        producer.transact()
        target.await_commit(producer.name, "in", 1)
        check(len(asked_in) >= 8, "the commit has not waited for the markers")
        check(len(set(asked_in)) <= 4, f"the coordinator was asked in the rounds {asked_in}")


@case(300)
def a_topic_that_gets_no_mirror_holds_no_commits():
    def refuse(body):
        for result in body["results"]:
            if result["resourceName"] == "secret":
                result.update(errorCode=TOPIC_AUTHORIZATION_FAILED, configs=[])

    with gated_source() as source, Cluster() as target:
        producer = Transactor(source, 1)
        link(source, target)
        rewrite_answers(source, "DescribeConfigs", DESCRIBE_CONFIGS, refuse)
        source.create_topic("secret")

        producer.transact()
        target.await_commit(producer.name, "in", 1)
        check("topic 'secret' has no mirror" in command(target, "link", "failover", "dr").stderr, "the topic is not named")


@case(300)
def a_link_without_mirrors_left_is_in_sync():
    with gated_source() as source, Cluster() as target:
        producer, asked, has_ended = Transactor(source, 1), threading.Event(), threading.Event()
        pretend_committing(source, producer, lambda: asked.set() or not has_ended.is_set())
        link(source, target)
        producer.transact()
        check(asked.wait(120), "no commit waits")

        command(target, "link", "failover", "dr", "--topic", "in", "--topic", "out")
        has_ended.set()
        target.await_synced()


@case(300)
def a_failover_of_a_complete_copy_lists_nothing():
    with gated_source() as source, Cluster() as target:
        producers = [Transactor(source, version) for version in VERSIONS]
        link(source, target)
        for producer in producers:
            producer.transact()
            wait_for(lambda began=now_ms(): now_ms() > began + 1, "a later time")
            producer.begin()
        target.await_synced()
        await_rounds(target)

        outcome = as_json(target, "link", "failover", "dr")
        warnings = [one for one in outcome["warnings"] if "still runs" not in one]
        equal((outcome.get("torn_transactions"), warnings), (None, []), "the list and the warnings")
        for producer in producers:
            equal(check_whole_with_offsets(target, producer.name), 1, "the transactions")


@case(600, needs=("python",))
def a_failover_under_load_lists_what_it_tears():
    names = ["first", "second"]
    with Cluster(BOTH, "broker") as source, Cluster(BOTH, "broker") as target:
        source.create_topic("out", 4, 1)
        source.create_topic("in")
        source.produce("in", [b""] * 20000)
        command(target, "link", "create", "dr", "--from", source.bootstrap)
        with busy_processors(source.bootstrap, names, 4):
            for name in names:
                wait_for(lambda name=name: target.committed(name, "in"), "a commit to be copied", 120)
            outcome = as_json(target, "link", "failover", "dr")

        ids = {state["transactionalId"]: state["producerId"] for node in source.all for state in node.ask("ListTransactions", 0)["transactionStates"]}
        listed = {one["producer_id"] for one in outcome.get("torn_transactions", [])}
        for name in names:
            counts, commit = transactions_in(target, name, partitions=4), target.committed(name, "in")
            check(len(set(counts)) == 1 or ids[name] in listed, f"{name} has {counts} transactions, and is not listed: {outcome}")
            check(commit <= min(counts), f"{name} has the commit {commit}, but {counts} transactions")
            check(commit == max(counts) or any(f"group '{name}'" in line for line in outcome["warnings"]), f"{name} is not named: {outcome}")


@case(300)
def a_failover_names_missing_schemas_and_topics():
    def register(number):
        key = {"keytype": "SCHEMA", "subject": "in-value", "version": number, "magic": 1}
        value = {"subject": "in-value", "version": number, "id": number, "schema": '"string"', "deleted": False}
        source.produce("_schemas", [(json.dumps(key).encode(), json.dumps(value).encode(), ())])
        source.produce("in", [struct.pack(">bi", 0, number) + b"\x02x"] * 2)

    with gated_source() as source, Cluster() as target:
        for cluster in source, target:
            cluster.create_topic("taken")
        source.create_topic("_schemas", cleanup_policy="compact")
        link(source, target)
        register(1)
        target.await_synced()

        slow_down(source, "_schemas")
        register(2)
        target.await_end("in", 104)
        source.gate.is_cut = True

        said = command(target, "link", "failover", "dr").stderr
        check("partition 0 of 'in', from offset 102 to 103, have schemas that had not arrived, such as id 2" in said, said)
        check("topic 'taken' has no mirror" in said, said)


@case(300)
def a_promotion_waits_for_the_log_starts():
    with gated_source() as source, Cluster() as target:
        link(source, target)
        target.await_synced()

        def holding_fetches(request, node, answer=source.gate.answer):
            response = answer(request, node)
            if struct.unpack_from(">h", request)[0] == FETCH:
                holding.set()
                released.wait(120)
            return response

        holding, released = threading.Event(), threading.Event()
        source.gate.answer = holding_fetches
        check(holding.wait(120), "no fetch has come")
        source.ask("DeleteRecords", 2, topics=[{"name": "in", "partitions": [{"partitionIndex": 0, "offset": 40}]}], timeoutMs=30000)

        answer = target.verb("promote", timeoutMs=3000)
        check(answer["errorCode"], "it is promoted with records that the source has deleted")
        released.set()
        target.do("promote")
        equal(target.offset("in", timestamp=-2), 40, "the start")


if __name__ == "__main__":
    main()
