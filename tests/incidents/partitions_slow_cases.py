"""Incidents of partitions, replicas and disks. lib/incidents.py has the frame."""

import glob
import json
import os
from typing import Any

from cli.scrub_cases import flip_bit, write_batches
from lib.case import case, check, equal, main, wait_for
from lib.incidents import TIMEOUT, Finding, Scene, again_and_again, incident
from lib.nodes import BOTH, Nodes
from web.alert_rules_cases import commit, write


def brokers(count: int, **settings: Any) -> Scene:
    """Only the first one votes, so that any others may fail."""
    return Scene(Nodes(BOTH, *["broker"] * (count - 1), **settings), rules={"SingleVoter": {"enabled": "false"}})


def last_resort(finding: Finding) -> str:
    """The commands at the end of the advice, for when its node cannot be started."""
    check(": ottla " in finding["advice"], f"there is no last resort: {finding}")
    return "ottla " + finding["advice"].partition(": ottla ")[2]


@incident("PartitionOffline")
def the_only_replica_is_offline() -> None:
    """First its node comes back, and then it is lost for good."""
    with Scene(3) as scene:
        scene.ottla("topic", "create", "lonely", "--assignment", "3")
        scene.ottla("produce", "lonely", stdin=b"old\n")

        scene.nodes[3].kill()
        finding = scene.all_name("PartitionOffline", why=("topic", "lonely"), saying="its only replica", topic="lonely")
        equal(finding["effect_of"], scene.all_name("NodeDown", why=("topic", "lonely"), node=3)["id"], "its cause")
        check("decommission" not in str(scene.testimony()), "advice that two brokers cannot follow")
        scene.follow(finding)
        scene.all_clear("SingleReplica")
        equal(scene.ottla("consume", "lonely", "-e"), "old\n", "its records")

        scene.nodes[3].kill()
        scene.shell(last_resort(scene.all_name("PartitionOffline", saying="its only replica", topic="lonely")))
        scene.all_name("UncleanElection", topic="lonely")
        scene.await_window("UncleanElection")
        scene.all_clear("SingleReplica", "NodeDown", "UnderReplicated", "ControllerLagging")
        scene.ottla("produce", "lonely", stdin=b"new\n")
        equal(scene.ottla("consume", "lonely", "-e"), "new\n", "its records, after they were given up")


@incident("PartitionOffline", "UncleanElection")
def the_last_replica_in_sync_is_lost() -> None:
    """Only a web process can count the lost records, and nobody says "healthy" while its alert fires."""
    with brokers(3) as scene:
        scene.ottla("topic", "create", "pair", "--assignment", "2:3")
        scene.stop(3)
        scene.ottla("produce", "pair", stdin=b"x\n" * 7)
        for threshold, status in ((100, "firing"), (0, "resolved")):  # after these surveys, the web process has seen the records
            scene.ottla("alert", "set", "DiskLow", f"threshold={threshold}")
            scene.receiver.becomes(status, "DiskLow", node=1)

        scene.nodes[2].kill()
        finding = scene.all_name("PartitionOffline", why=("node", "2"), saying="waits for broker 2", topic="pair")
        check("elect" not in finding["mend"], f"an election without a candidate: {finding}")

        scene.nodes[3].start()
        scene.nodes.complete(TIMEOUT)
        scene.shell(last_resort(scene.all_name("PartitionOffline", topic="pair")))
        scene.follow(scene.all_name("NodeDown", node=2))

        # Broker 2 reports the records as lost if it had saved its high watermark before the kill.
        scene.nodes.in_sync(scene.nodes[1], "pair", 2)
        for file in glob.glob(f"{scene.nodes[2].data}/.ottla-dropped-*"):
            os.remove(file)
        scene.all_clear("UncleanElection")

        scene.follow(scene.all_name("UncleanElection", why=("topic", "pair"), topic="pair"))
        check("healthy" not in scene.ottla("cluster", "health", status=1), "it is called healthy")
        said = scene.ottla("cluster", "health", "--wait", "60")
        check(said.startswith("nodes and replicas are ready") and "UncleanElection" in said, said)
        scene.await_window("UncleanElection")


@incident("UnderReplicated")
def a_broker_of_four_is_lost_for_good() -> None:
    with brokers(4) as scene:
        scene.ottla("topic", "create", "orders", "--assignment", "4:1:2,2:4:3")
        scene.nodes[4].kill()
        said = scene.shell(last_resort(scene.all_name("UnderReplicated", why=("topic", "orders"), node=4)))

        # Switching an alert off does not make a restart safe.
        scene.ottla("alert", "set", "NodeDown", "enabled=false")
        scene.ottla("cluster", "health", "--wait", "1", status=1)

        scene.shell(said[said.rindex("ottla cluster"):])
        scene.all_clear()


@incident("ThrottleLeftOn", "SingleReplica", "NoSpareReplica")
def settings_that_would_hurt_later() -> None:
    with Scene(3) as scene:
        scene.ottla("topic", "create", "alone", "-p", "2", "-r", "1")
        scene.ottla("topic", "create", "strict", "-r", "2", "-c", "min.insync.replicas=2")
        scene.ottla("config", "set", "broker", "default", "leader.replication.throttled.rate=1000000")

        throttle = scene.all_name("ThrottleLeftOn")
        equal(throttle["action"]["kind"], "throttle-off", "the console's button")
        scene.follow(throttle)
        scene.follow(scene.all_name("SingleReplica", why=("topic", "alone"), saying="alone"))
        scene.follow(scene.all_name("NoSpareReplica", why=("topic", "strict"), saying="strict"))
        scene.await_all(lambda findings: {f["cause"] for f in findings} <= {"LeadersUnbalanced"}, "all three to end")


@incident("LeadersUnbalanced")
def a_restarted_broker_leads_nothing() -> None:
    with brokers(2, auto_leader_rebalance_enable="false") as scene:
        scene.ottla("topic", "create", "orders", "--assignment", "2:1")
        scene.stop(2)
        scene.follow(scene.all_name("NodeDown", node=2))
        scene.ottla("cluster", "health", "--wait", "60")

        scene.follow(scene.all_name("LeadersUnbalanced", why=("node", "2"), node=2))
        scene.await_all(lambda findings: not findings, "the leaders to be back")


@incident("IsrFlapping")
def a_follower_keeps_falling_behind() -> None:
    """It waits for more bytes than ever come, and for longer than its leader allows."""
    slow = {"replica_lag_time_max_ms": (1000, 30000), "replica_fetch_wait_max_ms": (100, 3000), "replica_fetch_min_bytes": 1 << 20}
    with brokers(2, **slow) as scene:
        scene.ottla("topic", "create", "orders", "--assignment", "1:2")
        with again_and_again(lambda: write(scene.nodes[1].bootstrap, "orders")):
            said = scene.follow(scene.all_name("IsrFlapping", why=("node", "2"), node=2))
            check("replica.lag.time.max.ms" in said, said)

            scene.restart(2, "replica.fetch.min.bytes=1", "replica.fetch.wait.max.ms=100")
            scene.ottla("cluster", "health", "--wait", "60")
            scene.await_window("IsrFlapping")


@incident("InvalidRecords")
def a_producer_sends_invalid_records() -> None:
    with Scene() as scene:
        scene.ottla("topic", "create", "orders", "-c", "ottla.value.validation=id")
        scene.ottla("produce", "orders", "-X", "client.id=checkout", stdin=b"plain text\n", status=1)

        said = scene.follow(scene.all_name("InvalidRecords", why=("topic", "orders"), saying="checkout", topic="orders"))
        check("INVALID_RECORD" in said and "ottla-cli" not in said, said)
        scene.await_window("InvalidRecords")


@incident("TopicSilent")
def the_producers_of_a_busy_topic_are_refused() -> None:
    with Scene(rules={"TopicSilent": {"window": "1s", "threshold": "1"}}) as scene:
        scene.ottla("topic", "create", "orders", "-p", "1")
        accepted: list[bool] = []

        with again_and_again(lambda: accepted.append(write(scene.bootstrap, "orders"))):
            wait_for(lambda: sum(accepted) > 120, "the topic to be busy for several windows", TIMEOUT)
            scene.ottla("config", "set", "topic", "orders", "max.message.bytes=1")
            said = scene.follow(scene.all_name("TopicSilent", why=("topic", "orders"), topic="orders"))
            check("MESSAGE_TOO_LARGE" in said, said)

            scene.ottla("config", "unset", "topic", "orders", "max.message.bytes")
            scene.await_end("TopicSilent")


@incident("LogDirectoryFailed")
def a_log_directory_fails() -> None:
    nodes = Nodes(BOTH)
    disks = [os.path.join(nodes[1].folder, name) for name in ("one", "two")]
    nodes[1].format({"log.dirs": ",".join(disks), "metadata.log.dir": os.path.join(nodes[1].folder, "metadata")})

    with Scene(nodes) as scene:
        scene.ottla("topic", "create", "orders", "-p", "1")
        scene.ottla("produce", "orders", stdin=b"x\n")
        disk = next(disk for disk in disks if os.path.exists(f"{disk}/orders-0"))
        os.rename(disk, f"{disk}-away")

        finding = scene.all_name("LogDirectoryFailed", why=("topic", "orders"), directory=disk)
        equal(scene.all_name("PartitionOffline", topic="orders")["effect_of"], finding["id"], "the cause of the outage")

        os.rename(f"{disk}-away", disk)
        scene.follow(finding)
        scene.all_clear()
        equal(scene.ottla("consume", "orders", "-e"), "x\n", "its records")


@incident("RecordsDamaged", "RecordsLost", "ReplicaUnregistered")
def damaged_records_wait_for_a_broker_that_is_gone() -> None:
    with brokers(3) as scene:
        scene.ottla("reassign", "apply", "--watch", "__ottla_alerts:0=1,2")
        scene.ottla("topic", "create", "t", "--assignment", "1:3")
        scene.nodes.in_sync(scene.nodes[1], "t", 2)
        write_batches(scene.nodes[1].bootstrap, 3)
        scene.stop(3)
        flip_bit(scene.nodes[1].data, b"<15>")
        scene.ottla("log", "scrub", "--no-wait", status=None)

        damaged = scene.all_name("RecordsDamaged", why=("topic", "t"), offsets="10-19")
        scene.shell(damaged["advice"].split("`")[1].replace("ID", "3"))

        lost = scene.all_name("RecordsLost", why=("topic", "t"), offsets="10-19")
        os.remove(lost["advice"].rpartition(": ")[2])
        scene.follow(scene.all_name("ReplicaUnregistered", why=("topic", "t"), topic="t"))
        scene.all_clear()


@case(seconds=300, needs=())
def more_topics_are_offline_than_a_rule_names() -> None:
    with brokers(2) as scene:
        names = {f"t{i}" for i in range(105)}
        scene.ottla("topic", "create", *names, "--assignment", "2")
        scene.nodes[2].kill()

        def offline(*words: str) -> set[str | None]:
            said = json.loads(scene.ottla(*words, "--json", status=None))
            return {f["labels"].get("topic") for f in (said["findings"] if "why" in words else said) if f["cause"] == "PartitionOffline"}

        wait_for(lambda: None in offline("cluster", "health"), "the finding that counts the rest", TIMEOUT)
        unnamed = min(names - offline("cluster", "health"))
        equal(offline("why", "topic", unnamed), {unnamed}, "what `why` says of one of the rest")
        check(len(scene.ottla("cluster", "health", status=1).splitlines()) < 40, "the effects are not folded")


@case(seconds=300, needs=())
def a_lagging_group_does_not_hold_up_a_restart() -> None:
    """Its name looks like the end of a command, and stays a name in the advice and in the console's button."""
    group = "it's  # $(mine)"
    with Scene(rules={"GroupBehind": {"all": "true", "threshold": "1"}}) as scene:
        scene.ottla("topic", "create", "orders", "-p", "1")
        wait_for(lambda: write(scene.bootstrap, "orders", 5), "records", TIMEOUT)
        commit(scene.bootstrap, group, "orders", 1)

        finding = scene.all_name("GroupBehind", why=("group", group), group=group)
        equal((finding["action"]["kind"], finding["action"]["arguments"]), ("open-group", [group]), "the button")
        check(scene.shell(finding["command"]).startswith(f"{group}: "), "the command is about another group")
        check("healthy" not in scene.ottla("cluster", "health") + scene.ottla("cluster", "health", "--wait", "60"), "it is called healthy")


if __name__ == "__main__":
    main()
