"""A voter with a damaged metadata log, among real nodes: no topic vanishes. tests/unit/node/cluster/log/test_kraft_damage.c
goes through every file."""

import pathlib
import shutil
import signal

from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import batch

IN_EPOCH, IN_RECORDS = 15, 70  # bytes of a batch; the checksum covers only the second
TOPIC_ALREADY_EXISTS = 36
TOPICS = ["early", "late"]


def folder_of(node):
    return pathlib.Path(node.data, "__cluster_metadata-0")


def lose_folder(node):
    shutil.rmtree(folder_of(node))


def change_last_batch(node, byte, change):
    (path,) = folder_of(node).glob("*.log")
    data, last, end = bytearray(path.read_bytes()), 0, 0
    while end < len(data):
        last, end = end, end + 12 + int.from_bytes(data[end + 8 : end + 12], "big")
    data[last + byte] = change(data[last + byte])
    path.write_bytes(data)


def lower_last_epoch(node):
    """Clears the highest bit that is set, so that any other log seems newer."""
    change_last_batch(node, IN_EPOCH, lambda epoch: epoch ^ (1 << (epoch.bit_length() - 1)))


def raise_last_epoch(node):
    change_last_batch(node, IN_EPOCH, lambda epoch: epoch ^ 64)


def cut_power(node):
    """The marks by which a start knows that the machine has run on are in memory."""
    node.kill()
    marks = pathlib.Path(node.data, ".ottla-boot").read_text(encoding="ascii").split()[1]
    pathlib.Path(f"/dev/shm/ottla-{marks}").unlink(missing_ok=True)


def create(nodes, topic, at):
    wait_for(lambda: nodes.create(at[0], topic, 1, len(at)) in (0, 36), f"the creation of {topic}")
    for node in at:
        wait_for(lambda n=node: n.partitions(topic), f"node {node.id} to know {topic}")


def no_old_log_wins(damage, victim, **options):
    """Only nodes 1 and 2 have the late topic. Node 1 comes back last."""
    with Nodes(BOTH, BOTH, BOTH, broker_session_timeout_ms=3000, broker_heartbeat_interval_ms=200, **options) as nodes:
        if nodes.joins:
            wait_for(lambda: len(voters(nodes[1])) == 3, "three voters")
        create(nodes, "early", nodes.all)
        cut_power(nodes[3])
        create(nodes, "late", nodes.all[:2])
        nodes[1].freeze()  # so that it does not see the other one end
        cut_power(nodes[2])
        cut_power(nodes[1])

        damage(nodes[victim])
        nodes[2].start()
        nodes[3].start()
        wait_for(lambda: nodes[victim].says_since_start("still does not vote") or nodes[2].brokers(), "an election, or none", 90)
        check(not nodes[2].brokers(), f"a leader was elected, and node 3 knows of the late topic: {nodes[3].partitions('late')}")

        nodes[1].start()
        nodes.complete(90)
        wait_for(lambda: nodes[victim].says_since_start("votes again"), "the damaged node to have caught up")
        nodes[1].kill()
        create(nodes, "after", nodes.all[1:])
        for node in nodes.all[1:]:
            equal([topic for topic in TOPICS if node.partitions(topic)], TOPICS, f"the topics of node {node.id}")
        for node in nodes.all:
            equal(list(pathlib.Path(node.data).glob("*-stray")), [], f"what node {node.id} has put aside")


def voters(node):
    answer = node.ask("DescribeQuorum", 1, topics=[{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}])
    return answer["topics"][0]["partitions"][0]["currentVoters"] if answer and answer["topics"] else []


@case(seconds=240, needs=())
def a_voter_without_its_folder_elects_no_old_log():
    no_old_log_wins(lose_folder, 2)


@case(seconds=240, needs=())
def a_dynamic_voter_without_its_folder_elects_no_old_log():
    no_old_log_wins(lose_folder, 2, joins=True)


@case(seconds=240, needs=())
def the_founder_of_a_quorum_fetches_its_emptied_log_again():
    """It still has the snapshot that formatting wrote, so its directory looks like that of a new cluster."""
    with Nodes(BOTH, BOTH, BOTH, joins=True) as nodes:
        wait_for(lambda: len(voters(nodes[1])) == 3, "three voters")
        create(nodes, "early", nodes.all)
        run([ottla_binary(), "produce", "early", "-b", nodes[1].bootstrap], stdin=b"a record\n")
        wait_for(lambda: list(pathlib.Path(nodes[1].data).glob("early-*")), "a partition beside the metadata")
        nodes[1].kill()
        for segment in folder_of(nodes[1]).glob("*.log"):
            segment.write_bytes(b"")

        nodes[1].start()
        wait_for(lambda: nodes[1].says_since_start("votes again"), "the damaged node to have caught up", 90)


@case(seconds=240, needs=())
def a_voter_whose_last_epoch_is_too_low_elects_no_old_log():
    no_old_log_wins(lower_last_epoch, 2)


@case(seconds=240, needs=())
def an_old_log_whose_last_epoch_is_too_high_does_not_win():
    no_old_log_wins(raise_last_epoch, 3)


@case(seconds=400, needs=("java",))
def a_voter_that_has_forgotten_everything_elects_apache_kafka():
    """Of two voters, neither can lead without the other."""
    with Nodes(BOTH, BOTH, kafka=2) as nodes:
        create(nodes, "early", nodes.all)
        cut_power(nodes[1])
        lose_folder(nodes[1])
        pathlib.Path(nodes[1].data, ".ottla-quorum").unlink()

        nodes[1].start()
        wait_for(lambda: nodes[1].says_since_start("has lost the record of its epoch"), "the loss to be found")
        wait_for(lambda: nodes[1].says_since_start("votes again"), "the damaged node to have caught up", 180)
        wait_for(lambda: nodes[1].partitions("early"), "the topic", 120)


@case(seconds=120, needs=())
def a_voter_gets_its_identity_and_its_vote_back():
    with Nodes(BOTH, BOTH, BOTH, joins=True) as nodes:
        wait_for(lambda: len(voters(nodes[1])) == 3, "three voters")
        nodes[2].kill()
        for path in (pathlib.Path(nodes[2].data, "meta.properties"), folder_of(nodes[2]) / "quorum-state"):
            path.write_bytes(b"")

        nodes[2].start()
        wait_for(lambda: not nodes[2].alive() or nodes[2].brokers(), "the start")
        check(nodes[2].alive(), "it has ended")
        nodes[1].kill()
        create(nodes, "after", nodes.all[1:])


@case(seconds=120, needs=())
def the_only_voter_gives_up_metadata_only_when_told():
    with Nodes(BOTH) as nodes:
        (node,) = nodes.all
        create(nodes, "early", nodes.all)
        create(nodes, "late", nodes.all)
        node.kill()
        change_last_batch(node, IN_RECORDS, lambda byte: byte ^ 1)

        consent = pathlib.Path(node.data, "accept-metadata-loss")
        node.start()
        wait_for(lambda: not node.alive() or node.brokers(), "the start")
        equal(node.process.poll(), 1, "the status")
        check(node.says_since_start(f"touch {consent}"), "it does not say what to do")

        consent.touch()
        node.start()
        wait_for(lambda: node.partitions("early"), "the topic before the damage")
        check(not consent.exists(), "the consent would cover another loss")


@case(seconds=120, needs=())
def a_node_whose_files_were_deleted_can_be_formatted_again():
    """`rm -r *` leaves those whose names begin with a dot."""
    with Nodes(BOTH) as nodes:
        (node,) = nodes.all
        for end in (signal.SIGTERM, signal.SIGKILL):
            create(nodes, "early", nodes.all)
            node.signal(end)
            node.ended()
            for path in pathlib.Path(node.data).glob("[!.]*"):
                shutil.rmtree(path) if path.is_dir() else path.unlink()

            node.format({})
            node.start()
            wait_for(lambda: not node.alive() or node.brokers(), "the start")
            check(node.alive(), "it misses the former node's metadata")


@case(seconds=180, needs=())
def a_broker_deletes_nothing_for_a_controller_that_has_lost_everything():
    """The new controller's log overtakes the broker's. When it has no tag left to compare, the broker gets a snapshot without its topic."""
    often = {"metadata_log_max_record_bytes_between_snapshots": 500, "metadata_max_retention_bytes": 1}
    with Nodes("controller", "broker", "broker", later=3, **often) as nodes:
        controller, broker, newcomer = nodes.all
        create(nodes, "early", [broker])
        topic = {"name": "early", "partitionData": [{"index": 0, "records": batch([b"precious"])}]}

        def written():
            answer = broker.ask("Produce", 9, acks=-1, timeoutMs=5000, topicData=[topic])
            return answer and not answer["responses"][0]["partitionResponses"][0]["errorCode"]

        wait_for(written, "a record")
        broker.freeze()
        controller.kill()
        shutil.rmtree(controller.data)
        controller.format({key.replace("_", "."): value for key, value in often.items()})
        controller.start()
        newcomer.start()
        wait_for(newcomer.brokers, "the new cluster")
        for i in range(30):
            equal(nodes.create(newcomer, f"other-{i}", 5, 1), 0, "the creation")

        broker.signal(signal.SIGCONT)
        data = pathlib.Path(broker.data)
        wait_for(lambda: broker.says("leads without metadata that was committed"), "a refusal", 90)
        check((data / "early-0").exists(), "the log stays while the broker refuses")

        broker.freeze()
        controller.kill()
        controller.start()
        for i in range(30, 60):
            wait_for(lambda i=i: nodes.create(newcomer, f"other-{i}", 5, 1) in (0, TOPIC_ALREADY_EXISTS), "the creation")
        broker.signal(signal.SIGCONT)
        wait_for(lambda: not (data / "early-0").exists(), "the broker to have the new metadata", 90)
        kept = [path.read_bytes() for path in data.glob("early-0.*-stray/*.log")]
        check(any(b"precious" in content for content in kept), f"the log is not kept: {list(data.glob('early-0*'))}")


main()
