#!/usr/bin/env python3
"""What a link cannot copy, and must name: schemas that --topics leaves out, and records that the old source has deleted."""

import contextlib
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.broker import Broker, free_port
from lib.case import case, check, equal, main, wait_for
from lib.why import Classic
from link_cli import as_json, call, comes_to_have, command, create, link, new_target, running, states
from sweeps.copies.gate import Gate

NO_SCHEMAS = "the source's schemas are not copied"


def warnings_of(broker, *words):
    return " ".join(as_json(broker, "link", *words)["warnings"])


@case(needs=(), seconds=180)
def schemas_that_the_pattern_leaves_out_are_named():
    with running(Broker("ottla"), new_target()) as (source, target):
        create(source, "orders", "a")
        make = ("create", "dr", "--from", source.bootstrap, "--topics")
        check(NO_SCHEMAS not in warnings_of(target, *make, "orders", "--dry-run"), "a source without schemas")
        create(source, "_schemas")
        check(NO_SCHEMAS not in warnings_of(target, *make, "orders|_schemas", "--dry-run"), "a pattern that has them")
        check(NO_SCHEMAS in warnings_of(target, *make, "orders"), "create")

        wait_for(lambda: states(target) == {"orders": "following", "_schemas": "left alone"}, "describe to list them", 60)
        check(NO_SCHEMAS in warnings_of(target, "promote", "dr", "--dry-run"), "promote")
        source.kill()
        check(NO_SCHEMAS in warnings_of(target, "failover", "dr"), "failover")


@case(needs=(), seconds=180)
def reverse_names_the_records_that_the_old_source_has_deleted():
    with running(Broker("ottla"), new_target()) as (source, target):
        link(source, target, trimmed=["a", "b", "c"], emptied=["a", "b"], whole=["a"])
        command(target, "link", "promote", "dr")
        deletions = [{"name": name, "partitions": [{"offset": 2}]} for name in ("trimmed", "emptied")]
        call(source, "DeleteRecords", 2, topics=deletions, timeoutMs=30000)

        lines = command(target, "link", "reverse", "dr", "--yes").stdout.splitlines()
        equal([line.split(":")[0].strip() for line in lines if "has deleted the oldest 2 record(s)" in line], ["trimmed"], f"{lines}")
        wait_for(lambda: command(source, "consume", "emptied", "-e").stdout.split() == ["a", "b"], "an empty log to be copied again", 60)


def commits_of(broker, group):
    answer = call(broker, "OffsetFetch", 7, groupId=group, topics=None)
    return [partition["committedOffset"] for topic in answer["topics"] for partition in topic["partitions"]]


def read_up_to(broker, group, offset):
    member = Classic(broker, group, "orders", "reader").join()
    member.commit({0: offset})
    member.leave()


@case(needs=(), seconds=180)
def a_mirror_that_starts_over_drops_the_commits_of_the_deleted_topic():
    with running(Broker("ottla"), new_target()) as (source, target):
        link(source, target, orders=["a", "b", "c"])
        for broker, group in (source, "gone"), (source, "back"), (target, "former"), (target, "local"):
            read_up_to(broker, group, 3)
            wait_for(lambda group=group: commits_of(target, group) == [3], f"the commit of {group}", 60)

        call(source, "DeleteTopics", 3, topicNames=["orders"], timeoutMs=30000)
        wait_for(lambda: states(target) == {"orders": "stopped"}, "the mirror to stop", 60)
        create(source, "orders", "x", "y")
        read_up_to(source, "back", 1)
        equal(commits_of(target, "gone"), [3], "a commit for the stopped mirror")

        Classic(target, "local", "orders", "reader").join()
        said = command(target, "link", "resume", "dr", "--topic", "orders", "--yes").stdout
        check("the old topic's commits go too" in said, said)
        comes_to_have(target, "orders", "x", "y")
        wait_for(lambda: commits_of(target, "back") == [1], "the commit for the new topic", 60)
        equal([commits_of(target, group) for group in ("gone", "former", "local")], [[], [], [0]], "the commits for the old topic")


@case(needs=(), seconds=180)
def a_setting_that_is_refused_takes_no_other_with_it():
    behind = f"127.0.0.1:{free_port()}"
    with contextlib.closing(Gate(behind)) as gate:
        source = Broker("ottla")
        with open(source.properties, "a", encoding="utf-8") as out:
            out.write(f"listeners=PLAINTEXT://{source.bootstrap},GATED://{behind},CONTROLLER://127.0.0.1:{source.controller_port}\n"
                      f"advertised.listeners=PLAINTEXT://{source.bootstrap},GATED://{gate.address}\n"
                      "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,GATED:PLAINTEXT,CONTROLLER:PLAINTEXT\n")  # fmt: skip
        gate.pretended = {"orders": {"segment.bytes": "16384"}}

        with running(source, new_target()) as (_, target):
            command(source, "topic", "create", "orders", "-c", "ottla.value.validation=id")
            command(target, "link", "create", "dr", "--from", gate.address)
            wait_for(lambda: states(target) == {"orders": "following"}, "the mirror", 60)
            asked = [{"resourceType": 2, "resourceName": "orders", "configurationKeys": None}]
            settings = {one["name"]: one["value"] for one in call(target, "DescribeConfigs", 4, resources=asked)["results"][0]["configs"]}
            equal((settings.get("ottla.value.validation"), settings["segment.bytes"]), ("id", str(1 << 30)), "the mirror's settings")


main()
