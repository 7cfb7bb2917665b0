"""Jobs with random group names have left many empty groups behind. Requests are counted at a proxy."""

import collections
import contextlib
import json
import re
import struct
from collections.abc import Iterator
from typing import Any

from lib import wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.proxy import Proxy
from lib.receiver import Receiver, alert, options
from lib.sql import Sql
from lib.web import Web
from lib.why import LONG_SESSIONS, Classic, Modern, commit, coordinated, create, fill

SETTINGS = {**LONG_SESSIONS, "offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1}
OFFSET_FETCH, LIST_GROUPS = 9, 16


class Cluster:
    """The topic `orders` has ten records. Each job has committed the third."""

    def __init__(self, broker: Broker, proxy: Proxy, c: wire.Connection, jobs: int) -> None:
        self.broker, self.proxy, self.c = broker, proxy, c
        self.requests: list[bytes] = []
        proxy.inspect = self.requests.append
        create(c, "orders")
        fill(c, "orders", 10)
        coordinated(c, "job-0")

        self.commit_jobs(jobs, ["orders"])

    def commit_jobs(self, jobs: int, names: list[str]) -> None:
        topics = [{"name": name, "partitions": [{"partitionIndex": 0, "committedOffset": 3}]} for name in names]
        for first in range(0, jobs, 100):
            for job in range(first, first + 100):
                self.c.send("OffsetCommit", 2, groupId=f"job-{job}", topics=topics)
            for _ in range(100):
                self.c.receive()

    def ottla(self, *words: str) -> Any:
        return json.loads(run([ottla_binary(), *words, "--json", "-b", self.proxy.address]))

    def check_few_requests(self, what: str, most: int = 60) -> None:
        """Since the last call."""
        check(len(self.requests) <= most, f"{what} took {collections.Counter(key_of(r) for r in self.requests)}")
        self.requests.clear()


def key_of(request: bytes) -> int:
    return struct.unpack_from(">h", request, 4)[0]


@contextlib.contextmanager
def cluster_with(jobs: int, stall_threshold_ms: int = 600_000) -> Iterator[Cluster]:
    with Broker("ottla", extra={**SETTINGS, "ottla.group.patience.ms": stall_threshold_ms}) as broker:
        proxy = Proxy(broker)
        with wire.Connection(broker.start().bootstrap) as c:
            yield Cluster(broker, proxy, c, jobs)


@case(needs=())
def commands_ask_in_batches() -> None:
    with cluster_with(600) as cluster:
        Classic(cluster.broker, "old", "orders", "client").join().commit({0: 4})
        Modern(cluster.broker, "new", "orders", "client")
        starts = [{"topicName": "orders", "partitions": [{"partitionIndex": 0, "startOffset": 2}]}]
        wait_for(lambda: wire.errors_in(cluster.c.call("AlterShareGroupOffsets", 0, groupId="queue", topics=starts)) <= {0}, "a share group")

        described = {group["group"]: group for group in cluster.ottla("group", "describe")}
        cluster.check_few_requests("group describe")
        equal(len(described), 602, "the described groups")
        some = ["job-599", "new", "old"]
        equal([described[name] for name in some], cluster.ottla("group", "describe", *some), "in a batch and alone")

        cluster.requests.clear()
        explained = {group["name"]: (group["members"], group["lag"], group["cause"]) for group in cluster.ottla("why", "group")}
        cluster.check_few_requests("why group")
        equal(len(explained), 603, "the explained groups")
        equal([explained[name] for name in ("job-599", "old", "queue")], [(0, 7, "gone"), (1, 6, "none"), (0, 8, "gone")], "the verdicts")

        cluster.ottla("cluster", "compare", "--with", cluster.broker.bootstrap)
        check(sum(key_of(r) == OFFSET_FETCH for r in cluster.requests) <= 4, "compare asks for the offsets of each group")


@case(needs=())
def a_group_that_the_batch_misses_is_asked_alone() -> None:
    with cluster_with(100) as cluster:
        cluster.proxy.rewrite = lambda r: r.replace(b"job-77", b"job-xx") if key_of(r) == OFFSET_FETCH and b"job-78" in r else r
        committed = [group["partitions"][0]["committed"] for group in cluster.ottla("group", "describe")]
        equal(committed, [3] * 100, "the offsets")
        equal(sum(key_of(r) == OFFSET_FETCH for r in cluster.requests), 2, "the requests for offsets")


@case(needs=())
def web_services_ask_in_batches() -> None:
    with cluster_with(600) as cluster, Sql(cluster.proxy.address, "-X", "ottla.alerts.enable=false") as web:
        Classic(cluster.broker, "zz-live", "orders", "client").join().commit({0: 4})
        web.ask("/api/groups/zz-live")
        cluster.requests.clear()

        lags = web.ask("/api/lag")[1]
        cluster.check_few_requests("the overview")
        equal((len(lags["groups"]), lags["left"]), (601, 0), "the groups")
        equal([(g["name"], g["lag"]) for g in lags["groups"][:2]], [("zz-live", 6), ("job-0", 7)], "groups with members come first")

        listed = web.v3("consumer-groups")[1]["data"]
        cluster.check_few_requests("the REST API")
        equal(listed[-1], web.v3("consumer-groups/zz-live")[1], "in a batch and alone")

        with web.connect() as sql:
            equal(sql.rows("select count(*), sum(members), sum(lag) from ottla.groups where lag > 0"), [["601", "1", "4206"]], "SQL")
        cluster.check_few_requests("SQL")


@case(needs=())
def dormant_groups_take_turns() -> None:
    """Also: an alert about such a group fires in its turn, stays between turns, and ends."""
    with cluster_with(4200, stall_threshold_ms=100) as cluster, Receiver() as receiver:
        to = cluster.broker.bootstrap
        Classic(cluster.broker, "zz-live", "orders", "client").join().commit({0: 4})
        commit(cluster.c, "job-4100", "orders", {0: 50})
        alert(to, "set", "GroupAhead", "for=0s")

        def last_surveys() -> list[bytes]:
            """The requests of four whole surveys, in which every group has had its turn."""
            cluster.requests.clear()
            wait_for(lambda: sum(key_of(r) == LIST_GROUPS for r in list(cluster.requests)) > 4, "five surveys")
            requests = list(cluster.requests)
            starts = [i for i, r in enumerate(requests) if key_of(r) == LIST_GROUPS]
            return [b"".join(requests[first:end]) for first, end in zip(starts[:4], starts[1:])]

        with Web(cluster.proxy.address, *options(alertmanagers=receiver.url, interval_ms=10)):
            receiver.fires("GroupAhead", group="job-4100")
            surveys = last_surveys()
            equal([(b"zz-live" in s, b"job-4100" in s) for s in surveys], [(True, True)] * 4, "the active groups in each survey")
            equal(sum(b"job-4101" in s for s in surveys), 1, "the surveys that judge a dormant group")
            equal({a["status"] for a in receiver.posted if a["labels"]["alertname"] == "GroupAhead"}, {"firing"}, "the alert")

            commit(cluster.c, "job-4100", "orders", {0: 10})
            receiver.clears("GroupAhead", group="job-4100")


@case(needs=())
def health_judges_dormant_groups_too() -> None:
    with cluster_with(2100, stall_threshold_ms=100) as cluster:
        create(cluster.c, "returns")
        fill(cluster.c, "returns", 10)
        commit(cluster.c, "job-2000", "returns", {0: 1})
        cluster.c.call("DeleteRecords", 2, topics=[{"name": "returns", "partitions": [{"partitionIndex": 0, "offset": 8}]}], timeoutMs=20000)

        def health() -> str:
            said = run([ottla_binary(), "cluster", "health", "-b", cluster.broker.bootstrap])
            return said if "group job-2000 has lost 7 records of returns" in said else ""

        check("could not be checked" not in wait_for(health, "the loss"), "some groups are unknown")


@case(needs=())
def health_says_how_many_dormant_groups_it_has_left_out() -> None:
    """Each has lost records of ten topics, which is more than it has memory for."""
    with cluster_with(0, stall_threshold_ms=100) as cluster:
        topics = [f"t{n}" for n in range(10)]
        for topic in topics:
            create(cluster.c, topic)
            fill(cluster.c, topic, 10)
        cluster.commit_jobs(2100, topics)
        cluster.c.call("DeleteRecords", 2, topics=[{"name": t, "partitions": [{"partitionIndex": 0, "offset": 8}]} for t in topics], timeoutMs=20000)

        def health() -> str:
            said = run([ottla_binary(), "cluster", "health", "-b", cluster.broker.bootstrap])
            return said if re.search(r"consumer groups could not be checked: there was no time for \d+ of them", said) else ""

        check("GroupLostRecords holds for" in wait_for(health, "the groups that are left out"), "the others are not counted")


if __name__ == "__main__":
    main()
