"""ottla cluster balance on real nodes, as docs/reference/operate/balance.md describes it."""

import contextlib
import glob
import json
import os
import subprocess
import tempfile
import threading
from collections import Counter
from collections.abc import Iterator
from typing import IO, Any

from lib import bound
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes

# The disk of the machine may be nearly full. The timeout is also how long a killed balancer keeps its lock.
BALANCE = ("cluster", "balance", "--max-disk", "99", "--timeout-ms", "15000")
CRAWL = ("--throttle", "1k")  # a step stays unfinished until the case lets it end
RATES = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
TOPIC, BROKER = 2, 4


class Balancer:
    """One that runs in the background."""

    def __init__(self, process: subprocess.Popen[bytes], output: IO[bytes]) -> None:
        self.process, self.output = process, output

    def said(self) -> str:
        return os.pread(self.output.fileno(), 1 << 20, 0).decode()

    def wait_for(self, text: str) -> None:
        wait_for(lambda: text in self.said(), f"the balancer to say {text!r}", 90)

    def ends_with(self, status: int) -> None:
        equal(self.process.wait(120), status, "the balancer's status")


class Cluster(Nodes):
    """Node 1 is the controller, and the others are brokers only."""

    def __init__(self, size: int, **settings: Any) -> None:
        super().__init__(
            BOTH,
            *["broker"] * (size - 1),
            offsets_topic_num_partitions=1,
            offsets_topic_replication_factor=min(size, 3),
            group_initial_rebalance_delay_ms=0,
            **settings,
        )
        self.entry = self[self.kafka or 1]

    def ottla(self, *args: str, **options: Any) -> str:
        return run([ottla_binary(), *args, "-b", self.entry.bootstrap], seconds=150, **options)

    def json(self, *args: str) -> Any:
        return json.loads(self.ottla(*args, "--json"))

    @contextlib.contextmanager
    def balancer(self, *args: str) -> Iterator[Balancer]:
        with tempfile.TemporaryFile() as output:
            command = [ottla_binary(), *BALANCE, *args, "-b", self.entry.bootstrap]
            balancer = Balancer(bound.popen(command, stdout=output, stderr=output), output)
            try:
                yield balancer
            finally:
                balancer.process.kill()
                balancer.process.wait()
                print(balancer.said())

    def fill(self, topic: str, assignment: str, megabytes: int, timestamp: int | None = None) -> None:
        """Creates the topic, with that much in each partition."""
        self.ottla("topic", "create", topic, "--assignment", assignment)
        record = {"value": "x" * 10000, **({"timestamp": timestamp} if timestamp else {})}
        lines = (json.dumps(record) + "\n").encode() * 100 * megabytes
        if timestamp:
            self.ottla("config", "set", "topic", topic, "retention.ms=-1")
        for partition in range(assignment.count(",") + 1):
            self.ottla("produce", topic, "-p", str(partition), "-f", "json", stdin=lines)

    def replicas(self, topic: str) -> Counter[int]:
        return Counter(broker for p in self.entry.partitions(topic) for broker in p["replicaNodes"])

    def moving(self) -> Any:
        return self.json("reassign", "list")

    def throttles(self) -> dict[str, str]:
        """Those of all brokers, and of the topic orders."""
        resources = [
            {"resourceType": kind, "resourceName": name, "configurationKeys": None}
            for kind, name in ((BROKER, ""), (TOPIC, "orders"))
        ]
        results = self.entry.ask("DescribeConfigs", 4, resources=resources)["results"]
        own = {c["name"]: c["value"] for r in results for c in r["configs"] if c["configSource"] in (1, 3)}
        return {key: value for key, value in own.items() if "throttled" in key or "alter.log.dirs" in key}

    def wait_for_moves(self) -> None:
        wait_for(self.moving, "replicas to move", 60, pause=0.3)

    def is_left_clean(self, throttles: dict[str, str] | None = None) -> None:
        equal(self.moving(), [], "reassignments")
        wait_for(lambda: self.throttles() == (throttles or {}), "the balancer's throttles to go")


@contextlib.contextmanager
def producing(cluster: Cluster, topic: str) -> Iterator[list[str]]:
    """Writes numbers meanwhile; all in the list are acknowledged at the end."""
    written: list[str] = []
    done = threading.Event()
    command = [ottla_binary(), "produce", topic, "--idempotent", "-b", cluster.entry.bootstrap]
    producer = bound.popen(command, stdin=subprocess.PIPE, bufsize=0)

    def write() -> None:
        while not done.wait(0.02):
            written.append(str(len(written)))
            producer.stdin.write(f"{written[-1]}\n".encode())

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield written
    finally:
        done.set()
        writer.join()
        producer.stdin.close()
    equal(producer.wait(60), 0, "the producer's status")


@case(seconds=240, needs=())
def a_fourth_node_gets_its_share() -> None:
    """Two continuous balancers run, and a producer writes. No record is lost, and nothing moves twice."""
    with Cluster(4, later=4) as cluster:
        cluster.fill("orders", ",".join(["1:2:3,2:3:1,3:1:2"] * 4), 2)
        continuous = ("--continuous", "--interval", "1s", "--json")
        with (
            producing(cluster, "orders") as written,
            cluster.balancer(*continuous) as one,
            cluster.balancer(*continuous) as two,
        ):
            wait_for(lambda: '"moved":0' in one.said() + two.said(), "a run with nothing to do", 60)
            cluster[4].start()

            def copied() -> list[int]:
                lines = (one.said() + two.said()).splitlines()
                return [size for line in lines if line.startswith("{") and (size := json.loads(line)["bytes"])]

            wait_for(copied, "a run that copies", 90)
            for balancer in (one, two):
                balancer.process.terminate()
                balancer.ends_with(0)
            equal([size // 2_000_000 for size in copied()], [cluster.replicas("orders")[4]], "replicas copied")

        shares = cluster.json("cluster", "leaders")
        equal(sorted(s["replicas"] for s in shares), [9, 10, 10, 10], "replicas, with the groups' partition")
        equal(sorted(s["leads"] for s in shares), [3, 3, 3, 4], "leaders")
        equal(cluster.json(*BALANCE, "--dry-run")["moves"], [], "further moves")
        cluster.is_left_clean()

        records = cluster.ottla("consume", "orders", "-e").split()
        equal(sorted((r for r in records if r.isdigit()), key=int), written, "records written meanwhile")
        equal(len(records), 2400 + len(written), "all records")


@case(seconds=240, needs=())
def hot_partitions_are_spread() -> None:
    """Sizes and counts are even, but one broker has all the recent records."""
    with Cluster(2) as cluster:
        cluster.fill("archive", "2,2,2,2", 12, timestamp=1)
        cluster.fill("orders", "1,1,1,1", 12)

        brokers = cluster.json(*BALANCE, "--dry-run", "--window", "2m")["brokers"]
        equal([b["before"]["bytesPerSecond"] // 100_000 for b in brokers], [4, 0], "traffic before")
        equal([b["after"]["bytesPerSecond"] // 100_000 for b in brokers], [2, 2], "traffic after")
        equal(cluster.replicas("orders"), {1: 4}, "after a dry run")

        cluster.ottla(*BALANCE, "--window", "2m")
        equal([cluster.replicas("orders"), cluster.replicas("archive")], [{1: 2, 2: 2}] * 2, "replicas")


def fill_four_disks(kafka: int | None) -> None:
    """All data is on one disk of broker 2. The operator's throttle stays as it is."""
    with tempfile.TemporaryDirectory() as folder:
        with Cluster(2, kafka=kafka, log_dirs=(f"{folder}/a,{folder}/b", f"{folder}/c,{folder}/d")) as cluster:

            def counts() -> list[int]:
                return [len(glob.glob(f"{folder}/{disk}/orders-?")) for disk in "abcd"]

            def changing_disks() -> list[str]:
                return glob.glob(f"{folder}/*/*-future")

            def is_cordoned() -> bool:
                return any(d["isCordoned"] for d in cluster[2].ask("DescribeLogDirs", 5, topics=[])["results"])

            cluster.ottla("config", "set", "broker", "2", f"cordoned.log.dirs={folder}/d")
            wait_for(is_cordoned, "the cordon")
            cluster.fill("orders", "2,2,2,2,2,2,2,2", 5)
            cluster.ottla("config", "unset", "broker", "2", "cordoned.log.dirs")
            cluster.ottla("config", "set", "topic", "orders", "leader.replication.throttled.replicas=0:2,1:2")
            equal(counts(), [0, 0, 8, 0], "logs before")

            with cluster.balancer(*CRAWL) as balancer:
                # At this rate a step has only one move, which may be of either kind.
                wait_for(lambda: cluster.moving() or changing_disks(), "a move to a broker or a directory", 60, pause=0.3)
                balancer.process.terminate()
                balancer.ends_with(1)
            cluster.is_left_clean({"leader.replication.throttled.replicas": "0:2,1:2"})
            wait_for(lambda: not changing_disks(), "moves between directories to be cancelled")

            print(cluster.ottla(*BALANCE))
            wait_for(lambda: counts() == [2, 2, 2, 2], "two logs on each disk")
            cluster.is_left_clean({"leader.replication.throttled.replicas": "0:2,1:2"})
            equal(len(cluster.ottla("consume", "orders", "-e").split()), 4000, "records")


@case(seconds=240, needs=())
def two_disks() -> None:
    """A first run is interrupted, and the second evens out brokers and directories at once."""
    fill_four_disks(None)


@case(seconds=300, needs=("java",))
def two_disks_of_apache_kafka() -> None:
    """The same where the full broker, which also answers the balancer, is Apache Kafka."""
    fill_four_disks(2)


@case(seconds=300, needs=())
def the_balancer_is_killed_and_then_a_node() -> None:
    """The next balancer takes the step over, cancels it when its target dies, and goes on once that is back."""
    with Cluster(4) as cluster:
        cluster.fill("orders", "1:2,2:3,3:1,1:2,2:3,3:1", 5)
        with cluster.balancer(*CRAWL):
            cluster.wait_for_moves()
            cluster.ottla(*BALANCE, "--wait", "0", status=1)
        equal(len(cluster.throttles()), 5, "throttles of the killed one")
        cluster.ottla("topic", "create", "audit", "--assignment", "1:4")

        with cluster.balancer() as balancer:
            balancer.wait_for("begun earlier")
            cluster[4].kill()
            balancer.wait_for("cancelling this step")
            balancer.wait_for("waiting: broker 4 is down")
            cluster.is_left_clean()

            cluster[4].start()
            balancer.ends_with(0)
        equal(cluster.replicas("orders"), {1: 3, 2: 3, 3: 3, 4: 3}, "replicas")
        equal(len(cluster.ottla("consume", "orders", "-e").split()), 3000, "records")
        cluster.is_left_clean()


@case(seconds=240, needs=())
def the_operator_comes_first() -> None:
    """It waits for the operator's reassignment, keeps its throttles, and does not undo a decommission."""
    with Cluster(4) as cluster:
        cluster.fill("orders", "1,1,1,1", 5)
        excluding = cluster.json(*BALANCE, "--dry-run", "--exclude-brokers", "2,3")
        equal([move["to"] for move in excluding["moves"]], [[4], [4]], "targets without brokers 2 and 3")

        cluster.ottla("config", "set", "broker", "default", *(f"{key}=1000" for key in RATES))
        cluster.ottla("config", "set", "topic", "orders", "follower.replication.throttled.replicas=*")
        cluster.ottla("reassign", "apply", "orders:0=4")
        cluster.ottla(*BALANCE, "--dry-run", status=1)

        with cluster.balancer("--continuous", "--interval", "1s") as balancer:
            balancer.wait_for("waiting: another reassignment")
            equal(len(cluster.moving()), 1, "reassignments")
            cluster.ottla("config", "set", "broker", "default", *(f"{key}=90000000" for key in RATES))
            balancer.wait_for("copied")
            equal(cluster.replicas("orders"), {1: 1, 2: 1, 3: 1, 4: 1}, "replicas")
            cluster.is_left_clean({**dict.fromkeys(RATES, "90000000"), "follower.replication.throttled.replicas": "*"})

            cluster.ottla("cluster", "decommission", "4")
            cluster.ottla(*BALANCE)
            equal(sorted(cluster.replicas("orders")), [1, 2, 3], "brokers with replicas")
            equal(cluster.replicas("orders").total(), 4, "replicas")


@case(seconds=240, needs=())
def moves_by_hand_restore_the_throttles() -> None:
    """reassign and decommission are throttled from the start, and put back what the operator had set."""
    with Cluster(2) as cluster:
        cluster.fill("orders", "1,1", 5)
        cluster.ottla("reassign", "apply", *CRAWL, "orders:1=2")
        lists = {"leader.replication.throttled.replicas": "1:1", "follower.replication.throttled.replicas": "1:2"}
        wait_for(lambda: cluster.throttles() == {**dict.fromkeys(RATES, "1024"), **lists}, "the move's throttles")
        equal(len(cluster.moving()), 1, "reassignments")
        cluster.ottla("reassign", "cancel", "orders:1")
        cluster.ottla("reassign", "throttle", "off")

        own = {RATES[0]: "90000000", "follower.replication.throttled.replicas": "*"}
        cluster.ottla("config", "set", "broker", "default", f"{RATES[0]}=90000000")
        cluster.ottla("config", "set", "topic", "orders", "follower.replication.throttled.replicas=*")
        cluster.is_left_clean(own)

        cluster.ottla("reassign", "apply", *CRAWL, "orders:0=9", "missing:0=1", status=1)
        cluster.is_left_clean(own)
        cluster.ottla("reassign", "apply", "--throttle", "50m", "--watch", "orders:0=2")
        cluster.is_left_clean(own)
        cluster.ottla("cluster", "decommission", "2", "--throttle", "50m")
        cluster.is_left_clean(own)


def racks_of(cluster: Cluster, topic: str) -> list[set[int]]:
    return [{broker % 3 for broker in p["replicaNodes"]} for p in cluster.entry.partitions(topic)]


@case(seconds=600, needs=())
def a_dozen_nodes_lose_brokers_and_a_rack() -> None:
    """Three racks of four brokers. A producer writes throughout, and the balancer is killed in between."""
    racks = tuple(f"rack{number % 3}" for number in range(1, 13))
    replacing = ("--continuous", "--interval", "1s", "--replace-dead-after", "3s")
    with Cluster(12, broker_rack=racks, min_insync_replicas=2) as cluster:
        cluster.fill("orders", ",".join(["1:4:7", "2:5:8", "3:6:9", "10:11:12", "4:5:6", "7:8:9"] * 3), 3)

        def await_in_sync() -> None:
            wait_for(lambda: not cluster.moving() and all(len(p["isrNodes"]) == 3 for p in cluster.entry.partitions("orders")), "ISRs", 90)

        def await_replaced(number: int) -> None:
            wait_for(lambda: not cluster.replicas("orders")[number], f"broker {number} to be replaced", 120, pause=0.3)

        with producing(cluster, "orders") as written:
            cluster.ottla(*BALANCE)
            equal(racks_of(cluster, "orders"), [{0, 1, 2}] * 18, "the racks of each partition")
            await_in_sync()

            # Two brokers, and then their whole rack: nothing is rebuilt.
            placed = cluster.replicas("orders")
            with cluster.balancer(*replacing) as balancer:
                for number in 2, 5, 8, 11:
                    cluster[number].kill()
                    if number > 2:
                        balancer.wait_for("several brokers are down")
                for number in 2, 5, 8, 11:
                    cluster[number].start()
                await_in_sync()
                equal((cluster.replicas("orders"), "is dead" in balancer.said()), (placed, False), "the replicas, and whether one was dead")

            cluster[6].kill()
            with cluster.balancer(*replacing, *CRAWL) as balancer:
                balancer.wait_for("broker 6 is dead: rebuilding")
                cluster.wait_for_moves()
                check(cluster.throttles(), "the copies are not throttled")
            cluster.ottla("config", "set", "broker", "default", *(f"{key}=00100000000" for key in RATES))

            with cluster.balancer(*replacing) as balancer:
                await_replaced(6)
                await_in_sync()
                cluster[8].kill()  # the first dead broker has no replicas, so it does not count any more
                await_replaced(8)
                await_in_sync()
                balancer.process.terminate()
                balancer.ends_with(0)

        cluster.is_left_clean()
        equal(racks_of(cluster, "orders"), [{0, 1, 2}] * 18, "the racks of each partition")
        records = cluster.ottla("consume", "orders", "-e").split()
        equal(sorted((r for r in records if r.isdigit()), key=int), written, "records written meanwhile")
        equal(len(records), 5400 + len(written), "all records")


@case(seconds=240, needs=())
def a_dead_broker_is_not_always_replaced() -> None:
    replacing = ("--continuous", "--interval", "1s", "--replace-dead-after", "1s")
    with Cluster(5, broker_rack=tuple("aaaab")) as cluster:
        cluster.fill("orders", "5:4", 1)
        cluster.fill("lonely", "4", 1)
        cluster[5].kill()
        with cluster.balancer(*replacing) as balancer:
            balancer.wait_for("no broker of its rack is known to run")
            balancer.process.terminate()
            balancer.ends_with(0)

        cluster[5].start()
        cluster.ottla("cluster", "health", "--wait", "60")
        cluster.ottla("cluster", "maintenance", "start", "4", "--force")
        cluster[4].kill()
        with cluster.balancer(*replacing) as balancer:
            balancer.wait_for("broker 4 is")
            equal(cluster.replicas("orders")[4], 1, "the replicas of a broker in maintenance")
            cluster.ottla("cluster", "maintenance", "stop", "4")
            balancer.wait_for("1 replica of broker 4 cannot be rebuilt")
            wait_for(lambda: not cluster.replicas("orders")[4], "the other replica to be rebuilt", 90)


@case(needs=())
def wrong_options() -> None:
    """Each is refused as wrong usage, and a cluster without topics has nothing to move."""
    with Cluster(1) as cluster:
        for wrong in (
            "--dry-run --continuous",
            "--interval 5m",
            "--replace-dead-after 1h",
            "--continuous --interval 3600",
            "--window soon",
            "--throttle 0",
            "--tolerance 0",
            "--max-disk 100",
            "--exclude-brokers one",
        ):
            cluster.ottla("cluster", "balance", *wrong.split(), status=2)
        with cluster.balancer("--dry-run", "--exclude-brokers", "1,7") as balancer:
            balancer.wait_for("names 7, which is not a running broker")
        check("nothing to move" in cluster.ottla(*BALANCE, "--dry-run"), "the preview")
        equal(cluster.json(*BALANCE), {"moved": 0, "bytes": 0, "even": True}, "the result")


if __name__ == "__main__":
    main()
