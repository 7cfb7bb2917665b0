"""Troubles that look like more common ones, and need other words and other advice."""

from contextlib import suppress
from typing import Any

from incidents.consequences_slow_cases import await_findings
from incidents.groups_slow_cases import begin_transaction
from incidents.progress_slow_cases import fetch, join_with, node_with_topic
from incidents.symptoms_slow_cases import await_finding, clients, findings_of
from lib import sasl, wire
from lib.case import case, check, equal, main, wait_for
from lib.incidents import TIMEOUT, again_and_again
from lib.nodes import BOTH, Nodes
from lib.why import HOUR_MS, Classic, ask_for_leaders, commit, create, fill

slow_case = case(needs=(), seconds=300)


@slow_case
def a_subscriber_takes_the_group_id_of_a_job() -> None:
    with node_with_topic() as (scene, c):
        create(c, "other")
        fill(c, "t", 5)
        commit(c, "g", "t", {0: 1})
        Classic(scene, "g", "other", "subscriber").join()
        scene.wait(50)

        with again_and_again(lambda: commit(c, "g", "t", {0: 2})):
            found = await_findings(scene, "MembersRefused")["MembersRefused"]
            said = scene.expect("g", "unsubscribed")
        equal(found["severity"], "error", "the severity")
        check("a subscriber has the same group id" in found["problem"] and "removed" not in str(found), found)
        check("assign()" in said["mend"] and "delete" not in said["mend"] and "removed" not in str(said), said)
        check("stopped reading" not in scene.ottla("cluster", "health", status=None), "the job is said to have stopped")


@slow_case
def a_consumer_fetches_behind_an_open_transaction() -> None:
    with node_with_topic() as (scene, c):
        member = join_with(scene, "librdkafka", "g")
        member.commit({0: 0})
        begin_transaction(c, "pay-1")
        for turn in range(8):
            fill(c, "t", 1)
            fetch(member, turn)
            scene.wait(8)

        for said in (scene.ottla("why", "group", "g"), scene.ottla("cluster", "health", status=None)):
            check("a transaction is still open there" in said and "it hangs" not in said, said)


@slow_case
def a_denied_transactional_id_is_named_to_those_who_may_see_it() -> None:
    transactional_id, write, describe, deny, allow = 5, 4, 8, 2, 3
    nodes = Nodes(BOTH, authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", allow_everyone_if_no_acl_found="true")
    acl = {"resourceType": transactional_id, "resourceName": "pay-1", "resourcePatternType": 3, "host": "*", "principal": "User:ANONYMOUS"}

    with nodes, wire.Connection(to := nodes[1].bootstrap) as c:
        c.call("CreateAcls", 3, creations=[{**acl, "operation": write, "permissionType": deny}])
        with clients(to, payments=lambda p: p.call("InitProducerId", 4, transactionalId="pay-1", transactionTimeoutMs=60000)):
            found = str(await_finding(to, "RequestsRefused"))
            check("pay-1" not in found and "you need Describe on it" in found, found)

            c.call("CreateAcls", 3, creations=[{**acl, "operation": describe, "permissionType": allow}])
            wait_for(lambda: "transactional id pay-1" in str(findings_of(to)), "the id to be named", TIMEOUT, 0.5)


@slow_case
def a_coordinator_does_not_know_a_transactional_id() -> None:
    with node_with_topic() as (scene, c):
        wait_for(lambda: not c.call("FindCoordinator", 3, keyType=1, key="pay-1")["errorCode"], "a coordinator")
        with again_and_again(lambda: c.call("EndTxn", 3, transactionalId="pay-1", producerId=7, committed=True)):
            found = await_finding(scene.bootstrap, "RequestsRefused")
        check("may have expired" in str(found), found)


@slow_case
def a_mechanism_is_not_enabled() -> None:
    with sasl.Guarded().start() as broker:

        def shake_hands() -> None:
            with suppress(wire.Closed), wire.Connection(broker.guarded, client_id="checkout") as c:
                c.call("SaslHandshake", 1, mechanism="GSSAPI")

        with again_and_again(shake_hands):
            found = await_finding(broker.bootstrap, "NewClientsRefused")
        check("unknown" not in found["problem"] and "is not enabled" in str(found) and "password" not in str(found), found)


@slow_case
def old_and_new_clients_miss_the_same_topic() -> None:
    settings: dict[str, Any] = {"auto.create.topics.enable": "false"}
    with Nodes(BOTH, **settings) as nodes, wire.Connection(to := nodes[1].bootstrap, "billing") as c:
        create(c, "t")
        fill(c, "t", 1)
        c.call("DeleteTopics", 5, topicNames=["t"], timeoutMs=HOUR_MS)

        def names_both() -> str:
            problem = str(await_finding(to, "MetadataRefused")["problem"])
            return problem if "billing" in problem and "checkout" in problem else ""

        with again_and_again(lambda: ask_for_leaders(c, "t")), clients(to, checkout=lambda new: ask_for_leaders(new, "t")):
            problem = wait_for(names_both, "both clients", TIMEOUT, 0.5)
        equal(problem.count("the topic was deleted"), 1, problem)


if __name__ == "__main__":
    main()
