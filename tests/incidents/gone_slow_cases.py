"""A consumer dies, or is refused once and does not ask again. No symptom lasts, so only the records that wait can tell."""

from incidents.progress_slow_cases import ACCEPT, Clocked, ShareMember, fetch, findings_of_groups, node_with_topic
from lib import wire
from lib.case import case, check, equal, main, wait_for
from lib.web import AUTHORIZER
from lib.why import Classic, ask_for_leaders, create, fill, why

OFFSET_OUT_OF_RANGE, TOPIC_AUTHORIZATION_FAILED = 1, 29
OPEN_UNLESS_DENIED = {**AUTHORIZER, "super.users": "User:admin", "allow.everyone.if.no.acl.found": "true"}
CONSUMERS_HOST = "127.0.0.9"
slow_case = case(needs=(), seconds=300)


def start_reading(scene: Clocked, group: str) -> Classic:
    member = Classic(scene, group, "t", group)
    member.c = wire.Connection(scene.bootstrap, client_id=group, seconds=60, source=CONSUMERS_HOST)
    equal(member.join().commit({0: 1}), set(), "the errors of a commit")
    return member


@slow_case
def a_consumer_is_denied_its_topic() -> None:
    with node_with_topic(settings=OPEN_UNLESS_DENIED) as (scene, c):
        create(c, "other")
        fill(c, "t", 1)
        exits, rejoins, finished, moved_on = (start_reading(scene, group) for group in ("exits", "rejoins", "finished", "moved-on"))
        scene.wait(5)
        scene.ottla("acl", "add", "*", "all", "topic", "t", "--host", "127.0.0.1")

        def be_denied(member: Classic) -> None:
            wait_for(lambda: TOPIC_AUTHORIZATION_FAILED in wire.errors_in(ask_for_leaders(member.c, "t")), "the denial")

        for member in (exits, rejoins):
            be_denied(member)
        for member in (exits, finished):
            member.leave()
        for member in (rejoins, moved_on):
            other = Classic(scene, member.group, "other", member.group)
            member.fields, member.assignment = other.fields, other.assignment
            member.join()

        # The topic is quiet for a while, and then another client with a former member's id is denied.
        scene.wait(100)
        scene.expect("exits", "none")
        be_denied(finished)
        fill(c, "t", 5)
        scene.wait(50)

        for group, cause in (("exits", "gone"), ("rejoins", "unsubscribed")):
            said = scene.expect(group, cause, "GroupGone", "the ACLs do not allow")
            check("ottla acl why" in said["mend"], said)
        scene.expect("finished", "gone")
        scene.expect("moved-on", "unsubscribed")


@slow_case
def a_consumer_exits_after_one_error() -> None:
    with node_with_topic() as (scene, c):
        fill(c, "t", 9)
        exits, recovers, rebalanced = members = [start_reading(scene, group) for group in ("exits", "recovers", "rebalanced")]
        scene.wait(5)
        for member in (exits, recovers):
            check(OFFSET_OUT_OF_RANGE in wire.errors_in(fetch(member, 1000)), "the fetch is refused")
        rebalanced.generation += 1
        check(rebalanced.commit({0: 2}), "the commit is refused")

        scene.wait(10)
        recovers.commit({0: 2})
        for member in members:
            member.leave()
        scene.wait(50)

        scene.expect("exits", "gone", "GroupGone", "OFFSET_OUT_OF_RANGE")
        scene.expect("recovers", "gone")
        scene.expect("rebalanced", "gone")

        # A later run that ends in order is not missed.
        start_reading(scene, "exits").leave()
        scene.wait(50)
        scene.expect("exits", "gone")


@slow_case
def a_share_consumer_is_killed() -> None:
    """Its records have waited since it died, not since its session ended."""
    with node_with_topic(settings={"group.share.session.timeout.ms": 600_000}) as (scene, c):
        fill(c, "t", 3)
        with wire.Connection(scene.bootstrap) as own:
            member = ShareMember(scene, own)
            member.acquire()
            member.acknowledge(0, [ACCEPT] * 3)

        scene.wait(300)
        fill(c, "t", 2)
        scene.wait(301)
        wait_for(lambda: why(scene, "group", "g")["state"] == "Empty", "the session to end")

        found = findings_of_groups(scene)
        equal([f["cause"] for f in found], ["GroupGone"], "the findings")
        check("lag: 2 records" in found[0]["problem"], found)


if __name__ == "__main__":
    main()
