"""Elections that ask the replicas (R-160 to R-167), in clusters of real nodes. A power cut is played by kill -9, and by
removing the shared memory from which a node would learn that its machine has kept running."""

import json
import os
import pathlib
import shutil
import signal
import subprocess

from lib import wire
from lib.broker import ottla_binary
from lib.broker_rights import AUTHORIZER, keep_only_broker_rights
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import batch, headers_of, records_of

TIMEOUT = 90
LOST = 2  # enum summary_state
VALUES = [b"value %d" % n for n in range(30)]
FAST = {"broker_session_timeout_ms": 6000, "broker_heartbeat_interval_ms": 200}
FLUSHED = {"log_flush_interval_messages": 1, "min_insync_replicas": 2, **FAST}


def create(nodes, replicas, **configs):
    """The topic t, with one partition."""
    placed = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": list(replicas)}],
              "configs": [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]}
    first = nodes[replicas[0]]
    equal(wire.errors_in(first.ask("CreateTopics", 7, topics=[placed], timeoutMs=10000)), {0}, "the creation")
    nodes.in_sync(first, "t", len(replicas))


def leader_of(node):
    """As that node knows it; None if there is none."""
    partitions = node.partitions("t")
    return partitions[0]["leaderId"] if partitions and partitions[0]["leaderId"] >= 0 else None


def write(nodes, via, values):
    """One batch for each value. Returns the offset of the last one."""

    def acknowledged(value):
        leader = leader_of(via)
        data = [{"name": "t", "partitionData": [{"index": 0, "records": batch([value])}]}]
        answer = leader and nodes[leader].ask("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)
        return answer and wire.errors_in(answer) == {0} and answer["responses"][0]["partitionResponses"][0]

    return [wait_for(lambda v=value: acknowledged(v), "a write", TIMEOUT) for value in values][-1]["baseOffset"]


def read(nodes, via):
    """The values that the leader serves, after one more write has shown that it has settled; without that one."""
    end = write(nodes, via, [b"probe"])

    def fetch(offset):
        leader = leader_of(via)
        asked = [{"topic": "t", "partitions": [{"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]
        answer = leader and nodes[leader].ask("Fetch", 12, replicaId=-1, topics=asked)
        return list(headers_of((answer and answer["responses"] and answer["responses"][0]["partitions"][0]["records"]) or b""))

    values, offset = [], 0
    while offset <= end:
        for fields, raw in wait_for(lambda at=offset: fetch(at), f"the records from offset {offset} on", TIMEOUT):
            values += [value for _, _, value, _ in records_of(raw) if value != b"probe"]
            offset = fields["baseOffset"] + fields["lastOffsetDelta"] + 1
    return values


def stop(node):
    node.signal(signal.SIGTERM)
    equal(node.ended(), 0, f"the status of node {node.id}")


def cut_power(*nodes):
    for node in nodes:
        node.freeze()  # so that none outlives another
    for node in nodes:
        node.kill()
        os.unlink(f"/dev/shm/ottla-{pathlib.Path(node.data, '.ottla-boot').read_text(encoding='ascii').split()[1]}")


def wait_for_flush_notes(*nodes):
    wait_for(lambda: all(pathlib.Path(node.data, ".ottla-flushed").exists() for node in nodes), "the notes that writes are flushed")


def boot_in_order(nodes, *numbers):
    """The last one starts when the others have registered, but before the controller would miss it."""
    for number in numbers[:-1]:
        nodes[number].start()
    for number in numbers[:-1]:
        wait_for(lambda n=number: n in (nodes[n].brokers() or ()), f"broker {number} to serve", TIMEOUT)
    nodes[numbers[-1]].start()
    nodes.complete(TIMEOUT)


def ottla(node, *words, status=0):
    return run([ottla_binary(), *words, "-b", node.bootstrap], status=status)


# ---- a power cut of all machines ----


def last_to_boot_has_lost(damage, **options):
    with Nodes(BOTH, BOTH, BOTH, **{**FLUSHED, "broker_session_timeout_ms": 60000}, **options) as nodes:
        create(nodes, (1, 2, 3))
        write(nodes, nodes[1], VALUES[:-1])
        stop(nodes[3])  # so that its journal cannot rebuild the whole log
        nodes[3].start()
        nodes.complete(TIMEOUT)
        nodes.in_sync(nodes[1], "t", 3)
        write(nodes, nodes[1], VALUES[-1:])
        cut_power(*nodes.all)
        damage(nodes[3])

        boot_in_order(nodes, 1, 2, 3)
        equal(read(nodes, nodes[1]), VALUES, "the records")
        nodes.in_sync(nodes[1], "t", 3)


def remove_folder(node):
    shutil.rmtree(pathlib.Path(node.data, "t-0"))


def flip_bit_in_last_record(node):
    """In the journal, which alone had it on disk. The node takes that for a write that the power cut has torn."""
    segment = next(pathlib.Path(node.data, "t-0").glob("*.log"))
    last = list(headers_of(segment.read_bytes()))[-1][1]
    os.truncate(segment, segment.stat().st_size - len(last))

    journal, = [path for path in pathlib.Path(node.data).glob(".ottla-journal-*") if VALUES[-1] in path.read_bytes()]
    with open(journal, "r+b") as f:
        f.seek(journal.read_bytes().index(VALUES[-1]))
        f.write(bytes([VALUES[-1][0] ^ 1]))


@case(seconds=240, needs=())
def the_last_to_boot_has_lost_a_folder():
    last_to_boot_has_lost(remove_folder)


@case(seconds=240, needs=())
def the_last_to_boot_has_lost_the_end_of_its_journal():
    last_to_boot_has_lost(flip_bit_in_last_record)


@case(seconds=240, needs=())
def the_same_in_a_cluster_without_eligible_replicas():
    last_to_boot_has_lost(flip_bit_in_last_record, release="3.9")


@case(seconds=240, needs=())
def one_machine_stays_down():
    with Nodes(BOTH, BOTH, BOTH, **FLUSHED) as nodes:
        create(nodes, (3, 1, 2))
        write(nodes, nodes[1], VALUES)
        wait_for_flush_notes(*nodes.all)
        cut_power(*nodes.all)

        nodes[1].start()
        nodes[2].start()
        equal(read(nodes, nodes[1]), VALUES, "the records")


@case(seconds=240, needs=())
def reports_need_no_more_than_a_brokers_rights():
    with Nodes("broker", "broker", "broker", "controller", **FLUSHED, **AUTHORIZER) as nodes:
        keep_only_broker_rights(nodes[1])
        create(nodes, (3, 1, 2))
        write(nodes, nodes[1], VALUES)
        wait_for_flush_notes(nodes[1], nodes[2])
        cut_power(*nodes.all)

        for id in 4, 1, 2:
            nodes[id].start()
        equal(read(nodes, nodes[1]), VALUES, "the records")


@case(seconds=240, needs=())
def a_new_controller_hears_from_the_replicas_again():
    """Brokers 4 and 5 have reported to the first controller, which waits for broker 6."""
    with Nodes("controller", "controller", "controller", "broker", "broker", "broker", min_insync_replicas=3, **FAST) as nodes:
        create(nodes, (4, 5, 6))
        write(nodes, nodes[4], VALUES)
        cut_power(nodes[4], nodes[5], nodes[6])
        remove_folder(nodes[6])
        nodes[4].start()
        nodes[5].start()
        nodes.complete(TIMEOUT)

        quorum = [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]
        stop(nodes[nodes[4].ask("DescribeQuorum", 0, topics=quorum)["topics"][0]["partitions"][0]["leaderId"]])
        nodes[6].start()
        equal(read(nodes, nodes[4]), VALUES, "the records")


# ---- unclean elections ----


def only_the_leader_has_all(nodes):
    """Broker 2 is empty, broker 3 has 20 records, and broker 4, which had all, is down. The first two are stopped."""
    create(nodes, (4, 2, 3), min_insync_replicas=1)
    stop(nodes[2])
    write(nodes, nodes[4], VALUES[:20])
    stop(nodes[3])
    write(nodes, nodes[4], VALUES[20:])
    stop(nodes[4])


@case(seconds=240, needs=())
def a_topic_that_allows_unclean_elections_gets_the_best_replica():
    with Nodes(BOTH, "broker", "broker", "broker", **FAST) as nodes:
        only_the_leader_has_all(nodes)
        boot_in_order(nodes, 2, 3)
        ottla(nodes[1], "topic", "alter", "t", "-c", "unclean.leader.election.enable=true")
        equal(read(nodes, nodes[1]), VALUES[:20], "the records")


@case(seconds=240, needs=())
def so_does_a_client_that_asks_for_one():
    with Nodes(BOTH, "broker", "broker", "broker", **FAST) as nodes:
        only_the_leader_has_all(nodes)
        boot_in_order(nodes, 2, 3)
        answer = nodes[1].ask("ElectLeaders", 2, electionType=1, topicPartitions=[{"topic": "t", "partitions": [0]}], timeoutMs=10000)
        equal(wire.errors_in(answer), {0}, "the election")
        equal(read(nodes, nodes[1]), VALUES[:20], "the records")


@case(seconds=240, needs=())
def the_command_shows_the_replicas_takes_the_best_and_tells_the_loss():
    with Nodes(BOTH, "broker", "broker", "broker", **FAST) as nodes:
        only_the_leader_has_all(nodes)
        boot_in_order(nodes, 2, 3)

        said = ottla(nodes[1], "cluster", "elect", "--unclean", "--dry-run", "t:0")
        rows = [line.split()[:5] for line in said.splitlines()[2:5]]
        equal(rows, [["4", "down", "yes", "-", "-"], ["2", "intact", "no", "0", "0"], ["3", "intact", "no", "0", "20"]], said)
        check("broker 3 would lead" in said and "lost: whatever broker 4 has from offset 20 on" in said, said)
        equal(leader_of(nodes[1]), None, "the leader after a dry run")

        told = json.loads(ottla(nodes[1], "cluster", "elect", "--unclean", "t:0", "--json"))
        partition, = told["partitions"]
        equal((told["elected"], partition["leader"], partition["accepted_loss"]), (1, 3, False), "the outcome")
        held = [(r["broker"], r["end"], r["unknown_loss"]) for r in partition["replicas"]]
        equal(held, [(4, None, True), (2, 0, False), (3, 20, False)], "the replicas")
        equal(read(nodes, nodes[1]), VALUES[:20], "the records")
        equal(json.loads(ottla(nodes[1], "cluster", "elect", "--unclean", "t:0", "--json")), {"elected": 0, "partitions": []}, "once more")


def replicas_of(node):
    return node.partitions("t")[0]["replicaNodes"]


@case(seconds=300, needs=("java",))
def the_command_gets_the_best_replica_from_a_controller_of_apache_kafka():
    with Nodes(BOTH, "broker", "broker", "broker", kafka=1, broker_heartbeat_interval_ms=500) as nodes:
        only_the_leader_has_all(nodes)
        boot_in_order(nodes, 2, 3)

        said = ottla(nodes[1], "cluster", "elect", "--unclean", "t:0")
        check("broker 3 leads" in said, said)
        equal(read(nodes, nodes[3]), VALUES[:20], "the records")
        wait_for(lambda: replicas_of(nodes[3]) == [4, 2, 3], "the replicas to have their order again")


@case(seconds=300, needs=("java",))
def the_command_compares_a_replica_on_apache_kafka_by_its_offsets():
    with Nodes(BOTH, "broker", "broker", "broker", kafka=3, **FAST) as nodes:
        create(nodes, (4, 2, 3), min_insync_replicas=1)
        stop(nodes[2])
        write(nodes, nodes[4], VALUES)
        nodes[3].freeze()
        wait_for(lambda: nodes[1].partitions("t")[0]["isrNodes"] == [4], "broker 3 to be fenced", TIMEOUT)
        stop(nodes[4])
        nodes[3].signal(signal.SIGCONT)
        nodes[2].start()
        nodes.complete(TIMEOUT)

        said = ottla(nodes[1], "cluster", "elect", "--unclean", "t:0")
        check("broker 3 leads, and new records begin at offset 30" in said and "compared by offsets only" in said, said)
        equal(read(nodes, nodes[1]), VALUES, "the records")


# ---- lost logs ----


def health(node):
    """Its exit status, and what it says."""
    command = [ottla_binary(), "cluster", "health", "-b", node.bootstrap]
    got = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    return got.returncode, got.stdout


def wait_for_report_of_loss(node):
    def is_reported():
        status, said = health(node)
        check(status != 0, f"health is content: {said}")
        return "records of t:0 are lost" in said and "ottla cluster elect --unclean t:0" in said

    wait_for(is_reported, "health to report the loss", TIMEOUT)
    wait_for(lambda: not leader_of(node), "the partition to have no leader", TIMEOUT)


def restart_without_folder(nodes, order, losers):
    for number in order:
        stop(nodes[number])
    for number in losers:
        remove_folder(nodes[number])
    for number in order:
        nodes[number].start()
    nodes.complete(TIMEOUT)


@case(seconds=240, needs=())
def a_single_node_keeps_a_lost_partition_offline_until_the_loss_is_accepted():
    with Nodes(BOTH) as nodes:
        create(nodes, (1,))
        write(nodes, nodes[1], VALUES)
        restart_without_folder(nodes, (1,), (1,))
        wait_for_report_of_loss(nodes[1])
        restart_without_folder(nodes, (1,), ())
        wait_for_report_of_loss(nodes[1])

        said = ottla(nodes[1], "cluster", "elect", "--unclean", "t:0")
        check("lost: offsets 0 to 29" in said and "1 leader elected" in said, said)
        equal(write(nodes, nodes[1], [b"new"]), len(VALUES), "the offset of the next record")
        wait_for(lambda: health(nodes[1])[0] == 0, "health to be content", TIMEOUT)
        check("loss.accept" in ottla(nodes[1], "audit", "t"), "the audit log does not have it")


@case(seconds=240, needs=())
def a_folder_that_is_put_back_is_served_again():
    with Nodes(BOTH) as nodes:
        create(nodes, (1,))
        write(nodes, nodes[1], VALUES)
        folder, saved = pathlib.Path(nodes[1].data, "t-0"), pathlib.Path(nodes.folder, "saved")
        stop(nodes[1])
        folder.rename(saved)
        nodes[1].start()
        nodes.complete(TIMEOUT)
        wait_for_report_of_loss(nodes[1])

        stop(nodes[1])
        shutil.rmtree(folder, ignore_errors=True)
        saved.rename(folder)
        nodes[1].start()
        nodes.complete(TIMEOUT)
        equal(read(nodes, nodes[1]), VALUES, "the records")


@case(seconds=240, needs=())
def three_nodes_that_have_all_lost_a_folder_need_the_same_command():
    with Nodes("controller", "broker", "broker", "broker", **FLUSHED) as nodes:
        create(nodes, (2, 3, 4))
        write(nodes, nodes[2], VALUES)
        restart_without_folder(nodes, (2, 3, 4), (2, 3, 4))
        wait_for_report_of_loss(nodes[2])

        told = json.loads(ottla(nodes[2], "cluster", "elect", "--unclean", "t:0", "--json"))
        partition, = told["partitions"]
        equal((told["elected"], partition["accepted_loss"]), (1, True), "the outcome")
        equal([(r["state"], r["lost"]) for r in partition["replicas"]], [("lost", {"first": 0, "last": 29})] * 3, "the replicas")
        equal(write(nodes, nodes[2], [b"new"]), len(VALUES), "the offset of the next record")
        nodes.in_sync(nodes[2], "t", 3)


@case(seconds=240, needs=())
def the_only_eligible_replica_is_replaced_unaided_if_nothing_is_lost():
    with Nodes("controller", "broker", "broker", "broker", **FAST) as nodes:
        create(nodes, (2, 3, 4), min_insync_replicas=1)
        write(nodes, nodes[2], VALUES)
        restart_without_folder(nodes, (2, 3, 4), (4,))
        equal(read(nodes, nodes[2]), VALUES, "the records")
        nodes.in_sync(nodes[2], "t", 3)


@case(seconds=240, needs=())
def the_command_ends_a_repair_that_waits_for_a_broker_that_is_down():
    with Nodes("controller", "broker", "broker", **FAST) as nodes:
        create(nodes, (2, 3), min_insync_replicas=1)
        write(nodes, nodes[2], VALUES)
        stop(nodes[3])
        nodes[2].kill()
        segment = next(pathlib.Path(nodes[2].data, "t-0").glob("*.log"))
        with open(segment, "r+b") as f:
            f.seek(segment.read_bytes().index(VALUES[-1]))
            f.write(b"V")
        nodes[2].start()
        wait_for(lambda: nodes[2].says_since_start("gives up the leadership") and not leader_of(nodes[2]), "the hand-over", TIMEOUT)

        said = ottla(nodes[2], "cluster", "elect", "--unclean", "t:0")
        check("lost: the damaged records of broker 2" in said and "1 leader elected" in said, said)
        equal(read(nodes, nodes[2]), VALUES[:-1], "the records")


@case(seconds=240, needs=())
def accepting_a_loss_needs_the_right_to_alter_the_cluster():
    with Nodes(BOTH, **AUTHORIZER) as nodes:
        create(nodes, (1,))
        write(nodes, nodes[1], VALUES)
        keep_only_broker_rights(nodes[1])
        restart_without_folder(nodes, (1,), (1,))
        wait_for_report_of_loss(nodes[1])

        ottla(nodes[1], "cluster", "elect", "--unclean", "t:0", status=1)
        equal(nodes[1].ask("InspectReplica", 0, topic="t")["state"], LOST, "the state of the log")


if __name__ == "__main__":
    main()
