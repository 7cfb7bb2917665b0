"""This release beside the previous one: the commands of each against the nodes of the other, and a rolling upgrade, and back, under load
with every service running. migration_cases.py does the same for transactions, with a checker of what each client saw."""

import contextlib
import re
import tempfile
import time
import urllib.request

from lib import tiering, wire
from lib.broker import free_port
from lib.case import case, case_folder, check, equal, main, run
from lib.links import Cluster
from rolling_connectors import FileSource, HttpSink, IcebergSink, ObjectSink, PostgresSink, PostgresSource, Scheduler
from rolling_sites import Sites, programs, starting_with
from rolling_work import Chores, Collector, ConsumerGroup, ContinuousQuery, Flow, IncomingLink, OutgoingLink, Replication, ShareGroup, TieredStorage

REFUSALS = ("an API that is not served", "a version that is not served", "a request that does not decode", "in an Envelope cannot be decoded")


def check_understood(*clusters: Cluster) -> None:
    for node in (node for cluster in clusters for node in cluster.all):
        for text in REFUSALS:
            check(not node.says(text), f"the log of node {node.id} has '{text}'")


def own_requests_answered(node_program: str, command_program: str) -> set[str]:
    """Runs commands against a node that has no web process. A command does without a request that it is not offered, so only the
    node's metrics show that one was sent."""
    http, folder = f"127.0.0.1:{free_port()}", tempfile.mkdtemp(dir=case_folder())
    with starting_with(node_program), Cluster(ottla_http_listeners=f"HTTP://{http}", **tiering.settings(f"file://{folder}/store")) as cluster:
        cluster.create_topic("plain")
        cluster.create_topic("tiered", remote_storage_enable="true")
        cluster.produce("plain", [(b"key", b"value", ())])
        for command in (
            "find plain --key key",
            "topic describe tiered",
            "why topic plain",
            "audit",
            "cluster clients",
            "log scrub",
            "link list",
            f"backup create --to {folder}/backup --topics plain",
            f"backup restore --from {folder}/backup --prefix restored.",
        ):
            run([command_program, *command.split(), "-b", cluster.bootstrap])

        check_understood(cluster)
        with urllib.request.urlopen(f"http://{http}/metrics", timeout=60) as answer:
            return set(re.findall(r'request="(\w+)"', answer.read().decode())) & set(wire.OWN)


@case(seconds=1800, needs=())
def commands_ask_the_nodes_of_either_release() -> None:
    wanted = {"LocateKey", "DescribeTiers", "DescribeCauses", "DescribeAudit", "DescribeClients", "ScrubLogs", "DescribeLinks", "AlterMirrors",
              "FeedMirror"}  # fmt: skip
    old, new = programs()
    equal(wanted - own_requests_answered(old, new), set(), "what new commands have not asked an old node")
    equal(wanted - own_requests_answered(new, old), set(), "what old commands have not asked a new node")


def start_flows(sites: Sites) -> list[Flow]:
    replication = Replication(sites)
    readers = ConsumerGroup, ShareGroup, ContinuousQuery, OutgoingLink, HttpSink, ObjectSink, IcebergSink, PostgresSink
    others = FileSource, PostgresSource, Scheduler, Collector, IncomingLink, TieredStorage
    return [replication, *(kind(sites, replication.feeder) for kind in readers), *(kind(sites) for kind in others)]


@case(seconds=3600, needs=("python",), alone=True)
def every_service_works_through_an_upgrade_and_back() -> None:
    with contextlib.ExitStack() as stack:
        sites = Sites(stack)
        flows = start_flows(sites)
        chores = Chores(sites, flows[0].feeder)

        def work(state: str) -> None:
            began = time.monotonic()
            for flow in flows:
                flow.catch_up()
            chores.do_all()
            print(f"{state}: everything works ({time.monotonic() - began:.0f} s)", flush=True)

        work("the previous release")

        # The other cluster changes halfway, so that each link has every pair of releases at its ends.
        first, second, third, fourth = sites.main.all
        order = (second, first, sites.far[1], fourth, third)
        for name, program in ("upgraded", sites.new_program), ("back", sites.old_program):
            for node in order:
                sites.restart(node, program)
                work(f"node {node.id} of {'main' if node.cluster is sites.main else 'far'} is {name}")

        for feeder in {flow.feeder for flow in flows}:
            feeder.finish()
        print(*(flow.judge() for flow in flows), sep="\n")
        chores.judge()
        check_understood(sites.main, sites.far)


if __name__ == "__main__":
    main()
