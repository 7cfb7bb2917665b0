"""Delayed records and the settings of share groups, in restores and failovers."""

import contextlib
import os
import re
import struct

from backup_services_slow_cases import as_user
from lib.broker import Broker
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectWeb
from lib.queues import DLQ, Queue, Worker
from lib.scheduler import HOUR, INPUT, LETTERS, SCHEDULER, STATE, TARGET, Application, now_ms, wait_figures
from link_acls import grant, secured
from link_cli import call, comes_to_have, command, create, new_target, running
from sites import sites
from transacting import gated_source, rewrite_answers, slow_down

story = case(seconds=300, needs=["python"])


@story
def a_restored_scheduler_goes_on():
    with sites({}, {}) as (source, target, _):
        store, app = os.path.join(case_folder(), "store"), Application(source.bootstrap)
        source.api.create("later", SCHEDULER)
        source.api.wait_running("later")
        app.send(b"cancelled", id="a", after=HOUR)
        app.send(b"waits", after=HOUR)
        app.write(b"delivered", after=0)
        app.expect(b"delivered")
        source.api.pause("later")
        source.api.wait_tasks("later", "PAUSED")
        app.write(b"unread", after=0)

        command(source, "backup", "create", "--to", store)
        said = command(target, "backup", "restore", "--from", store).stderr
        check("on-new-topic" not in said, said)
        app = Application(target.bootstrap)
        app.write(None, cancel="a")
        wait_figures(target.api, waiting=2, lag=2)

        target.api.resume("later")
        equal(target.api.wait_trace("later", "set on-new-topic=continue")["state"], "FAILED", "the task")
        command(target, "connector", "update", "later", "on-new-topic=continue")
        wait_figures(target.api, waiting=1, lag=0)
        app.expect(b"delivered", b"unread")


@story
def a_restore_does_not_refill_topics_that_were_emptied():
    with sites({}, {}) as (source, target, _):
        store, app = os.path.join(case_folder(), "store"), Application(source.bootstrap)
        source.api.create("later", {**SCHEDULER, "on-new-topic": "continue"})
        source.api.wait_running("later")
        app.send(b"no time")
        app.write(b"delivered", after=0)
        app.expect(b"no time", topic=LETTERS)
        app.expect(b"delivered")

        source.api.pause("later")
        source.api.wait_tasks("later", "PAUSED")
        for topic in TARGET, LETTERS:
            app.ottla("topic", "delete", topic)
        source.api.resume("later")
        app.write(b"waits", after=HOUR)
        wait_figures(source.api, waiting=1, lag=0)

        command(source, "backup", "create", "--to", store)
        command(target, "backup", "restore", "--from", store)
        target.api.resume("later")
        app = Application(target.bootstrap)
        app.send(b"a new letter")
        app.write(b"new", after=0)
        app.expect(b"new")
        app.expect(b"a new letter", topic=LETTERS)


@story
def a_failover_finds_the_state_ahead_of_the_input():
    """New records then take offsets that the state counts as read. A fast clock keeps their timestamps from giving them away."""
    with gated_source() as source, ConnectWeb(source.bootstrap) as worker, sites({}, {}) as (_, target, _):
        old, new = Application(source.bootstrap), Application(target.bootstrap)
        worker.create("later", {**SCHEDULER, "on-new-topic": "continue"})
        worker.wait_running("later")
        old.producer.produce(INPUT, b"copied", timestamp=now_ms() + HOUR // 2, headers={"ottla.deliver.at": str(now_ms())})
        old.expect(b"copied")
        command(target, "link", "create", "dr", "--from", source.gate.address)
        new.expect(b"copied", topic=INPUT)
        wait_for(lambda: b"Scheduler" in b"".join(one.value() or b"" for one in new.read("__ottla_services")), "the connector's copy", TIMEOUT)

        slow_down(source, INPUT)
        old.send(b"waits", after=HOUR)
        old.write(b"only in the state", after=0)
        new.expect(b"copied", b"only in the state")
        new.wait(len(old.read(STATE)), STATE)
        command(target, "link", "failover", "dr", "--yes")

        for value in b"1", b"2", b"3":
            new.write(value, after=0)
        target.api.resume("later")
        new.expect(b"copied", b"only in the state", b"1", b"2", b"3")
        target.api.wait_trace("later", "truncated at offset 1")
        wait_figures(target.api, waiting=1, lag=0)


@contextlib.contextmanager
def linked_scheduler(partitions=1):
    """Both clusters, and an application of each. One delivery has been copied."""
    with gated_source() as source, ConnectWeb(source.bootstrap) as worker, sites({}, {}) as (_, target, _):
        old, new = Application(source.bootstrap), Application(target.bootstrap)
        source.create_topic(TARGET, partitions)
        worker.create("later", {**SCHEDULER, "on-new-topic": "continue"})
        worker.wait_running("later")
        old.write(b"copied", after=0)
        old.expect(b"copied")
        command(target, "link", "create", "dr", "--from", source.gate.address)
        new.expect(b"copied")
        wait_until_copied(old, new, INPUT, STATE)
        wait_for(lambda: b"Scheduler" in b"".join(one.value() or b"" for one in new.read("__ottla_services")), "the connector's copy", TIMEOUT)
        yield source, target, old, new


def wait_until_copied(old, new, *topics):
    for topic in topics:
        last = old.read(topic, "read_uncommitted")[-1].offset()
        wait_for(lambda topic=topic, last=last: any(one.offset() >= last for one in new.read(topic)), f"the copy of {topic}", TIMEOUT, 0.2)


@story
def a_failover_finds_the_state_ahead_of_the_target():
    """Partition 0 ends early, and other records then take its offsets. Partition 1 lacks a marker. Partition 2 is whole."""
    with linked_scheduler(3) as (source, target, old, new):
        target_id = source.ask("Metadata", 12, topics=[{"name": TARGET}])["topics"][0]["topicId"]

        def end_before_marker(body):
            for one in (p for t in body["responses"] if t["topicId"] == target_id for p in t["partitions"] if p["partitionIndex"] == 1):
                records, end = one["records"] or b"", 0
                while end < len(records) and not records[end + 22] & 0x20:
                    end += 12 + struct.unpack_from(">i", records, end + 8)[0]
                one["records"] = records[:end]

        wanted = [b"copied"]
        rewrite_answers(source, "Fetch", 1, end_before_marker)
        for topic in TARGET, LETTERS:
            slow_down(source, topic)
        old.write(b"passes the fetch that was waiting", topic="in")
        new.wait(101, "in")

        for _ in range(3):
            for key in range(12):
                wanted.append(b"%d" % len(wanted))
                old.send(wanted[-1], b"%d" % key, id=key, after=0)
            old.wait(len(wanted))
        old.send(b"waits under an id that was used", id=0, after=HOUR)
        old.write(b"no time")
        old.expect(b"no time", topic=LETTERS)
        wait_until_copied(old, new, INPUT, STATE)
        command(target, "link", "failover", "dr", "--yes")

        check(len(new.read()) < len(new.read(TARGET, "read_uncommitted")) < len(wanted), "the failover has not torn the deliveries")
        missing = len(wanted) - len(new.read()) + 1
        for _ in range(8):
            wanted.append(b"another producer's")
            new.producer.produce(TARGET, wanted[-1], partition=0)
        new.flush()
        target.api.resume("later")
        new.expect(b"no time", topic=LETTERS)
        check("twice" not in (said := target.api.wait_trace("later", f"({missing}), so they are sent again")["trace"]), said)
        wait_figures(target.api, waiting=1, lag=0, dead_letters=1)

        target.api.change("later", {"on-new-topic": "restart"})  # a second new input must not repeat them
        new.ottla("topic", "delete", INPUT)
        wait_for(lambda: INPUT in new.ottla("topic", "list").split(), "a new input", TIMEOUT, 0.3)
        Application(target.bootstrap).write(b"last", after=0)
        equal(sorted(one.value() for one in new.wait(len(wanted) + 1)), sorted([*wanted, b"last"]), "the records")


@story
def a_target_that_is_replaced_after_a_failover_is_named():
    with linked_scheduler() as (_, target, _, new):
        command(target, "link", "failover", "dr", "--yes")
        new.ottla("topic", "delete", TARGET)
        create(target, TARGET)
        command(target, "cluster", "resume")
        target.api.wait_trace("later", f"The topic {TARGET} is new, and no copy")
        Application(target.bootstrap).expect(b"copied")


@story
def a_fail_back_cuts_off_a_delivery():
    """The scheduler never runs at the standby, so it finds its topics with their old ids."""
    with linked_scheduler() as (source, target, old, new):
        slow_down(source, TARGET)
        old.write(b"cut off", after=0)
        old.expect(b"copied", b"cut off")
        wait_until_copied(old, new, INPUT, STATE)
        command(target, "link", "failover", "dr", "--yes")

        source.gate.slow.clear()
        sent = old.read()[1].headers()
        command(target, "link", "reverse", "dr", "--yes")
        wait_for(lambda: len(old.read()) == 1, "the old target to be cut back", TIMEOUT, 0.3)
        command(source, "link", "reverse", "dr", "--yes")
        command(source, "cluster", "resume")
        back = Application(source.bootstrap)
        back.write(b"new", after=0)
        equal(back.expect(b"copied", b"cut off", b"new")[1].headers(), sent, "the headers of the repeated delivery")


@story
def a_failover_finds_the_target_ahead_of_the_state():
    """The copy of the state has the first record as waiting, and has not taken in the second."""
    with linked_scheduler() as (source, target, old, new):
        old.write(b"waiting", id="a", after=HOUR)
        old.write(b"taken in", at=(due := now_ms() + 8000))
        wait_for(lambda: b"taken in" in [one.value() for one in old.read(STATE)], "the record to be taken in", TIMEOUT)
        wait_until_copied(old, new, STATE)
        slow_down(source, STATE)
        old.write(b"not taken in", at=due)
        new.expect(b"copied", b"taken in", b"not taken in")
        wait_until_copied(old, new, INPUT)
        command(target, "link", "failover", "dr", "--yes")

        target.api.resume("later")
        target.api.wait_trace("later", ") are not sent again")
        new.write(b"last", id="a", after=0)
        new.expect(b"copied", b"taken in", b"not taken in", b"last")
        wait_figures(target.api, waiting=0, lag=0)


@story
def a_failover_finds_the_letters_ahead_of_the_state():
    """In the copy of the state, the first letter is sent, the second one waits, and the third has not been made."""
    with linked_scheduler() as (source, target, old, new):
        old.write(b"sent")
        new.expect(b"sent", topic=LETTERS)
        old.ottla("config", "set", "topic", LETTERS, "max.message.bytes=100")
        old.write(b"waits")
        wait_for(lambda: b"waits" in [one.value() for one in new.read(STATE)], "the copy of the waiting letter", TIMEOUT, 0.2)
        slow_down(source, STATE)
        old.write(b"passes the fetch that was waiting", topic="in")
        new.wait(101, "in")

        old.ottla("config", "set", "topic", LETTERS, "max.message.bytes=9000")
        old.write(b"not made")
        new.expect(b"sent", b"waits", b"not made", topic=LETTERS)
        wait_until_copied(old, new, INPUT)
        command(target, "link", "failover", "dr", "--yes")

        new.ottla("config", "set", "topic", LETTERS, "max.message.bytes=9000")
        target.api.resume("later")
        new.write(b"last")
        new.expect(b"sent", b"waits", b"not made", b"last", topic=LETTERS)
        target.api.wait_trace("later", "Its last dead letters (2) are not sent again")
        wait_figures(target.api, waiting=0, lag=0, dead_letters=4)
        equal(done_keys(new), set(), "the notes that are left in the state")


def done_keys(app):
    return {key for key, value in {one.key(): one.value() for one in app.read(STATE)}.items() if key.startswith(b"done:") and value is not None}


@story
def another_scheduler_of_the_target_is_not_taken_for_the_same():
    """Both inputs have the same record at the same offset, and only the other scheduler has delivered it."""
    with sites({}, {}) as (source, target, _):
        store, app, stamp = os.path.join(case_folder(), "store"), Application(source.bootstrap), now_ms()
        for name, more in ("later", {}), ("other", {"input.topic": "other"}):
            source.api.create(name, {**SCHEDULER, "delay.ms": "0", **more})
            source.api.wait_running(name)
        wait_for(lambda: any("ends" in dict(one.headers() or ()) for one in app.read(STATE)), "the target's ends to be noted", TIMEOUT, 0.2)
        source.api.pause("later")
        source.api.wait_tasks("later", "PAUSED")
        for topic in INPUT, "other":
            app.producer.produce(topic, b"same", timestamp=stamp)
        app.write(b"only there", topic="other")
        app.expect(b"same", b"only there")

        command(source, "backup", "create", "--to", store)
        command(target, "backup", "restore", "--from", store)
        command(target, "cluster", "resume")
        target.api.change("later", {"on-new-topic": "continue"})
        target.api.resume("later")
        app = Application(target.bootstrap)
        app.write(b"last")
        wait_for(lambda: b"last" in [one.value() for one in app.read()], "the last record", TIMEOUT, 0.2)
        app.expect(b"same", b"only there", b"same", b"last")
        equal((done_keys(app), target.api.status("later")["tasks"][0].get("trace")), (set(), None), "the notes in the state, and the warnings")


@story
def cluster_resume_is_all_that_a_promotion_or_a_restore_needs():
    with sites({}, {}, {}) as (source, restored, standby, _):
        store, app = os.path.join(case_folder(), "store"), Application(source.bootstrap)
        source.api.create("later", SCHEDULER)
        source.api.wait_running("later")
        app.send(b"waits", id="a", after=HOUR)
        app.write(b"delivered", after=0)
        app.expect(b"delivered")
        command(source, "backup", "create", "--to", store)
        command(standby, "link", "create", "dr", "--from", source.bootstrap)
        Application(standby.bootstrap).expect(b"delivered")

        for target, words in (restored, ("backup", "restore", "--from", store)), (standby, ("link", "promote", "dr")):
            command(target, *words)
            command(target, "cluster", "resume")
            app = Application(target.bootstrap)
            app.write(b"moved", id="a", after=0)
            app.expect(b"delivered", b"moved")
            wait_figures(target.api, waiting=0, lag=0)


@story
def a_missing_delivery_that_was_compacted_is_reported():
    with linked_scheduler() as (source, target, old, new):
        slow_down(source, TARGET)
        old.write(b"lost", after=0)
        old.expect(b"copied", b"lost")
        wait_until_copied(old, new, INPUT, STATE)
        command(target, "link", "failover", "dr", "--yes")

        def is_compacted():
            new.write(None, b"rolls the segment", topic=STATE)
            return b"lost" not in [one.value() for one in new.read(STATE)]

        new.ottla("config", "set", "topic", STATE, "segment.ms=1", "min.cleanable.dirty.ratio=0", "min.compaction.lag.ms=0")
        wait_for(is_compacted, "the cleaner", TIMEOUT, 1)
        target.api.resume("later")
        target.api.wait_trace("later", "The copy lacks deliveries or dead letters that compaction has removed")
        wait_figures(target.api, skipped=1)


def set_up_group(site, group, topic, *settings):
    command(site, "share", "reset", group, "--topic", topic, "--to", "latest", "--execute")
    command(site, "config", "set", "group", group, *settings)


def comes_to_have_settings(site, group, *wanted):
    def settings():
        [found] = call(site, "DescribeConfigs", 4, resources=[{"resourceType": 32, "resourceName": group, "configurationKeys": None}])["results"]
        return {f"{one['name']}={one['value']}" for one in found["configs"] if one["configSource"] == 8}

    wait_for(lambda: settings() == set(wanted), f"{group} to have {wanted}", TIMEOUT)


@case(seconds=300, needs=())
def share_groups_keep_their_settings():
    """`theirs` is also the name of a group with which the target reads a topic of its own."""
    committed, earliest, latest = "share.isolation.level=read_committed", "share.auto.offset.reset=earliest", "share.auto.offset.reset=latest"
    with sites({}, {}, {}) as (source, restored, standby, _):
        store = os.path.join(case_folder(), "store")
        create(source, "orders", "a")
        for group in "workers", "theirs":
            set_up_group(source, group, "orders", committed, earliest)
        command(source, "config", "set", "group", "unused", earliest)
        said = command(source, "backup", "create", "--to", store).stderr
        check("'unused'" in said and "'workers'" not in said, said)
        command(standby, "link", "create", "dr", "--from", source.bootstrap)
        comes_to_have(standby, "orders", "a")

        for target, words in (restored, ("backup", "restore", "--from", store)), (standby, ("link", "promote", "dr")):
            create(target, "own")
            set_up_group(target, "theirs", "own", earliest)
            command(target, "config", "set", "group", "workers", latest)
            said = command(target, *words).stderr
            comes_to_have_settings(target, "workers", committed, latest)
            comes_to_have_settings(target, "theirs", earliest)
            equal(sorted(re.findall(r"`ottla config set group (.*?)`", said.replace("'", ""))), [f"theirs {committed}", f"workers {earliest}"], said)


@case(seconds=300, needs=())
def hidden_settings_are_named_with_their_grant():
    with secured() as (source, _):
        create(source, "orders", "a")
        set_up_group(source, "workers", "orders", "share.auto.offset.reset=earliest")
        grant(source, "alice read,describe-configs topic *", "alice describe group *", "alice describe,describe-configs cluster")
        advice = "ottla acl add alice describe-configs group '*'"
        check(advice in (said := as_user(source, "alice", "backup", "create", "--to", case_folder()).stderr), said)

        grant(source, "alice describe-configs group *")
        check("workers" not in (said := as_user(source, "alice", "backup", "create", "--to", case_folder()).stderr), said)


@case(seconds=300, needs=())
def dead_letters_arrive_with_a_warning_and_are_not_diverted():
    """The targets cannot write letters yet, and somebody has chosen another topic for them there."""
    with sites({}, {}, {}) as (source, restored, standby, _):
        store = os.path.join(case_folder(), "store")
        create(source, "orders", "a")
        set_up_group(source, "workers", "orders", f"{DLQ}topic.name=dlq.orders", f"{DLQ}copy.record.enable=true")
        command(source, "backup", "create", "--to", store)
        command(standby, "link", "create", "dr", "--from", source.bootstrap)
        comes_to_have(standby, "orders", "a")
        check("share.version" not in (said := command(restored, "backup", "restore", "--from", store, "--dry-run").stderr), said)

        for target, words in (restored, ("backup", "restore", "--from", store)), (standby, ("link", "promote", "dr")):
            command(target, "feature", "downgrade", "share.version=1")
            command(target, "config", "set", "group", "workers", f"{DLQ}topic.name=dlq.mine")
            said = command(target, *words).stderr
            check("`ottla feature upgrade share.version=2`" in said and "go to another topic here" in said, said)
            check("they may get their last records twice" in said, said)
            comes_to_have_settings(target, "workers", f"{DLQ}topic.name=dlq.mine")


@case(seconds=300, needs=())
def a_group_that_has_acknowledged_nothing_keeps_its_waiting_jobs():
    with running(Broker("ottla"), new_target(), new_target()) as (source, restored, standby):
        store, queue = os.path.join(case_folder(), "store"), Queue(source.bootstrap, {"share.auto.offset.reset": "latest"})
        queue.reset(-1)
        queue.produce("jobs", [b"too early"])
        with Worker(queue) as worker:
            first = wait_for(lambda: queue.produce("jobs", [b"job"]) and worker.poll(), "the group to begin", 60)[0][0]
            equal(queue.lag(), -1, "the lag without a start offset")

            command(source, "backup", "create", "--to", store)
            command(restored, "backup", "restore", "--from", store)
            command(standby, "link", "create", "dr", "--from", source.bootstrap)
            command(standby, "link", "promote", "dr")

        for target in restored, standby:
            group = call(target, "DescribeShareGroupOffsets", 0, groups=[{"groupId": "workers", "topics": None}])["groups"][0]
            equal([p["startOffset"] for topic in group["topics"] for p in topic["partitions"]], [first], "where the copy starts")


@case(seconds=300, needs=())
def copying_records_into_letters_takes_the_right_to_read_them():
    with secured() as (broker, _):
        def change(setting, status=0):
            said = as_user(broker, "alice", "config", "set", "group", "workers", DLQ + setting, status=status).stderr
            check(not status or "Read on all topics" in said, said)
            equal("will see failed records" in said, "enable" in setting and "true" in setting.lower(), f"the warning for {setting}")

        grant(broker, "alice all group workers", "alice all topic dlq.*", "bob read topic __ottla_*")
        change("copy.record.enable= TRUE", status=1)
        change("topic.name=dlq.a")
        grant(broker, "alice read topic *")
        change("copy.record.enable=true")

        grant(broker, "alice read topic future-* --deny")
        change("topic.name=dlq.b", status=1)
        change("topic.name=dlq.a")
        change("topic.name=")
        change("topic.name=dlq.a", status=1)
        grant(broker, "alice alter cluster")
        change("topic.name=dlq.b")


if __name__ == "__main__":
    main()
