"""Where one trouble of a group brings others about, the first is told as the cause, and nobody else is blamed."""

import json
from typing import Any

from incidents.members_slow_cases import join_as
from incidents.progress_slow_cases import fetch, node_with_topic
from lib.broker import free_port
from lib.case import case, check, equal, main, wait_for
from lib.incidents import TIMEOUT, Scene, again_and_again
from lib.why import Classic, create, fill, why

slow_case = case(needs=(), seconds=300)


def await_findings(scene: Scene, *rules: str) -> dict[str, Any]:
    def look() -> dict[str, Any] | None:
        found = {f["cause"]: f for f in json.loads(scene.ottla("cluster", "health", "--json", status=None))}
        return found if found.keys() >= set(rules) else None

    return dict(wait_for(look, f"health to name {rules}", TIMEOUT))


@slow_case
def evicted_members_keep_committing() -> None:
    with node_with_topic() as (scene, c):
        fill(c, "t", 5)
        for _turn in range(4):
            member = Classic(scene, "g", "t", "reader").join()
            member.commit({0: 1})
            scene.wait(20)
            member.leave("consumer poll timeout has expired.")

        with again_and_again(lambda: member.commit({0: 2})):
            found = await_findings(scene, "MembersRefused", "GroupCrashing")
            said = why(scene, "group", "g")
        equal(found["MembersRefused"]["effect_of"], found["GroupCrashing"]["id"], "the cause of the refusals")
        check("cluster" not in said["why"] and "max.poll.records" in said["mend"], said)


@slow_case
def two_consumers_fence_each_other() -> None:
    with node_with_topic() as (scene, _):
        first = join_as(scene, "g", "pod-0")
        for _turn in range(4):
            scene.wait(10)
            join_as(scene, "g", "pod-0")
        first.c.call("Heartbeat", 3, groupId="g", memberId=first.id, generationId=first.generation, groupInstanceId="pod-0")

        said = scene.expect("g", "rebalancing", "GroupInstanceConflict")
        check("max.poll" not in json.dumps(said) and "group.instance.id" in said["mend"], said)


@slow_case
def the_only_reader_of_a_topic_cannot_join() -> None:
    with node_with_topic() as (scene, c):
        create(c, "other")
        member = Classic(scene, "g", "t", "refunder").join()
        member.commit({0: 0})
        member.leave()
        Classic(scene, "g", "other", "reader").join()
        fill(c, "t", 5)
        scene.wait(50)
        scene.expect("g", "unsubscribed")

        member.id = ""
        member.fields["protocols"][0]["name"] = "sticky"
        member.begin_join().c.receive()
        said = scene.expect("g", "unsubscribed", "GroupGone", "has stopped reading t")
        check("cluster" not in said["why"] and "partition.assignment.strategy" in said["mend"], said)


@slow_case
def a_periodic_job_loses_records_before_each_run() -> None:
    with node_with_topic() as (scene, c):
        scene.ottla("config", "set", "topic", "t", "retention.ms=9000000")
        for start in range(0, 200, 10):
            fill(c, "t", 10)
            c.call("DeleteRecords", 2, topics=[{"name": "t", "partitions": [{"partitionIndex": 0, "offset": start + 7}]}], timeoutMs=20000)
            scene.wait(11)
            member = Classic(scene, "g", "t", "job").join()
            member.commit({0: start})
            fetch(member, start)
            scene.wait(4)
            member.commit({0: start + 10})
            member.leave()
            if not start:
                scene.expect("g", "lost", "GroupLostRecords", "retention.ms of topic t was set")

        fill(c, "t", 5)
        scene.expect("g", "lost", "GroupLostRecords", "has lost 140 records")


@slow_case
def the_target_of_a_query_is_deleted() -> None:
    settings = {"ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{free_port()}", "ottla.alerts.enable": "false", "auto.create.topics.enable": "false"}
    with Scene(settings=settings) as scene:
        scene.ottla("topic", "create", "orders", "prices", "-p", "1")
        scene.ottla("produce", "orders", stdin=b'{"items":1}\n')
        scene.ottla("sql", "CREATE CONTINUOUS QUERY pricing AS INSERT INTO prices SELECT items FROM orders")
        scene.ottla("produce", "orders", stdin=b'{"items":3}\n')
        scene.ottla("consume", "prices", "--from", "0", "--count", "1")
        scene.ottla("topic", "delete", "prices")
        scene.ottla("produce", "orders", stdin=b'{"items":2}\n')

        found = await_findings(scene, "QueryFailing", "GroupRebalancing")
        query, group = found["QueryFailing"], found["GroupRebalancing"]
        check("needs topic prices" in query["problem"] and "continuous query pricing" in group["summary"], found)
        equal(group["effect_of"], query["effect_of"] or query["id"], "the cause of the rebalances")


if __name__ == "__main__":
    main()
