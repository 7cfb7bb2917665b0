"""The names of /metrics against the MBeans of a running reference: what spec/metrics says that Apache Kafka has, it has;
what it has besides stands in spec/metrics-absent, with a reason."""

import fnmatch
import os
import re
import subprocess
import sys
import tempfile
import threading
import urllib.request

from exchange import Peer
from lib import records
from lib.broker import Broker, free_port, reference
from lib.case import ROOT, case, check, equal, main, wait_for
from share import ack, filled, group_coordinator, member_of

sys.path.insert(0, os.path.join(ROOT, "gen"))
import metrics  # noqa: E402  pylint: disable=wrong-import-position

# The reference has these only with a plug-in for tiered storage.
TIERED = r"name=(Remote(Copy|Delete|Fetch|Log)|BuildRemoteLog|(Local)?RetentionSizeInPercent)"
JMX = (
    "-Dcom.sun.management.jmxremote.port={} -Dcom.sun.management.jmxremote.authenticate=false "
    "-Dcom.sun.management.jmxremote.ssl=false -Dcom.sun.management.jmxremote.host=127.0.0.1 -Djava.rmi.server.hostname=127.0.0.1"
)
WINDOWED = r"-(avg|max|min|p50|p95|p99|p999|rate|total|count|sum)$"  # what a sensor makes of one thing
USAGES = {"Produce": "byte-rate", "Fetch": "byte-rate", "Request": "request-time"}
LATE = {
    "kafka.server:type=ShareGroupMetrics,name=DeadLetterQueueRecordCount",  # not before the first dead letter
    "kafka.server:type=share-coordinator-metrics/last-pruned-offset",  # not before the state topic is first pruned
    "kafka.server:type=FetcherLagMetrics,name=ConsumerLag",  # of followers, which need a second node
    *(f"kafka.server:type={kind}/{figure}" for kind, usage in USAGES.items() for figure in (usage, "throttle-time")),  # of clients with a quota
}
VALUES = {"Value", "Count"}  # of Yammer's: a gauge's, or one of many that a meter or histogram has


def beans(port):
    """DOMAIN:type=TYPE,name=NAME or DOMAIN:type=TYPE/ATTRIBUTE of all metrics of the broker, without labels."""
    url = f"service:jmx:rmi:///jndi/rmi://127.0.0.1:{port}/jmxrmi"
    command = reference.java("org.apache.kafka.tools.JmxTool", "--jmx-url", url, "--one-time", "true", "--report-format", "properties")
    text = subprocess.run(command, check=True, capture_output=True, timeout=90, stdin=subprocess.DEVNULL).stdout.decode()
    found = set()
    for line in text.splitlines():
        # the values of labels may hold anything, the names of attributes do not
        match = re.match(r"(kafka\.[\w.]+):(.*?):([\w-]+)=", line)
        if not match or "type=" not in match[2]:
            continue
        domain, rest, attribute = match.groups()
        kind = re.search(r"(?:^|,)type=([^,]+)", rest)[1]
        name = re.search(r"(?:^|,)name=([^,]+)", rest)
        if name:
            if attribute in VALUES:
                found.add(f"{domain}:type={kind},name={name[1]}")
        else:
            found.add(f"{domain}:type={kind}/{attribute}")
    return found


def work(peer):
    """Uses a little of everything, because some metrics exist only after their first use."""
    topic = peer.create(peer.name("plain"))
    peer.produce(topic, records.batch([b"x"] * 10))
    for offset in (0, 10):  # the second one waits to its end
        part = {"partition": 0, "currentLeaderEpoch": -1, "fetchOffset": offset, "logStartOffset": -1, "partitionMaxBytes": 1000}
        peer.must(
            "Fetch", 11, replicaId=-1, maxWaitMs=300, minBytes=1, maxBytes=1000, isolationLevel=0, sessionId=0, sessionEpoch=0,
            topics=[{"topic": topic, "partitions": [part]}], forgottenTopicsData=[], rackId="",
        )  # fmt: skip
    group_coordinator(peer, peer.name("g"))
    commit = {"partitionIndex": 0, "committedOffset": 3, "committedLeaderEpoch": -1, "committedMetadata": ""}
    peer.must(
        "OffsetCommit", 8, groupId=peer.name("g"), generationIdOrMemberEpoch=-1, memberId="", groupInstanceId=None,
        topics=[{"name": topic, "partitions": [commit]}],
    )  # fmt: skip
    wait_for(lambda: peer.must("FindCoordinator", 1, key=peer.name("x"), keyType=1)["errorCode"] == 0, "a transaction coordinator")
    group, _, topic_id = filled(peer)
    member = member_of(peer, group, topic_id)
    member.first_records()
    member.acknowledge({0: [ack(0, 4, 1), ack(5, 9, 2), ack(10, 14, 3)]})


def has(found, mbean):
    """Does the reference have this metric? Attributes of one MBean are one family here."""
    if "/" not in mbean:
        return mbean in found
    return mbean in found or any(re.sub(WINDOWED, "", f) == mbean for f in found)


AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}


def text_of(port):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=20) as answer:
        return answer.read().decode()


def scraped(port):
    """Names of the families."""
    return set(re.findall(r"^# TYPE (\S+) ", text_of(port), re.M))


class Samples:
    """The current values."""

    def __init__(self, port):
        self.of = dict(re.findall(r"^([^# ][^{ ]*(?:{.*})?) (\S+)$", text_of(port), re.M))

    def value(self, name, **labels):
        said = ",".join(f'{k}="{v}"' for k, v in labels.items())
        found = self.of.get(f"kafka_server_{name}{{{said}}}" if said else f"kafka_server_{name}")
        return None if found is None else float(found)


@case(seconds=240, needs=["java"])
def names():
    ours = [f for f in metrics.families(os.path.join(ROOT, "spec", "metrics")) if not f["id"].startswith(("COLLECT_", "WEB_"))]
    absent = metrics.absent(os.path.join(ROOT, "spec", "metrics-absent"))
    jmx, http = free_port(), free_port()
    with tempfile.TemporaryDirectory(prefix="ottla-store-") as store:
        tiered = {"remote.log.storage.system.enable": "true", "ottla.remote.storage.url": f"file://{store}"}
        with Broker("ottla", extra={"ottla.http.listeners": f"HTTP://127.0.0.1:{http}", **tiered, **AUTHORIZER}) as broker:
            work(Peer("ottla", broker.start().bootstrap, "metrics"))
            shown = wait_for(lambda: scraped(http), "the HTTP listener")
    listed = {name for f in ours for name in (f["name"], *f["aliases"]) if not name.startswith("ottla_link_")}  # it has no link
    equal(shown ^ listed, set(), "families that are either shown or in spec/metrics, but not both")

    with Broker("kafka", extra=AUTHORIZER) as broker:
        os.environ["JAVA_TOOL_OPTIONS"] = JMX.format(jmx)
        try:
            broker.start()
        finally:
            del os.environ["JAVA_TOOL_OPTIONS"]
        peer = Peer("kafka", broker.bootstrap, "metrics")  # the metrics of a share partition last as long as its sessions
        work(peer)
        found = beans(jmx)
    check(len(found) > 200, f"only {len(found)} MBeans")
    families = {f["mbean"] for f in ours if f["mbean"].startswith("kafka.")}
    missing = [m for m in families if not has(found, m) and m not in LATE and not re.search(TIERED, m)]
    check(not missing, "the reference has none of these:\n" + "\n".join(sorted(missing)))
    rest = {f for f in found if f not in families and re.sub(WINDOWED, "", f) not in families}
    unsaid = [f for f in rest if not any(fnmatch.fnmatchcase(f, pattern) for pattern in absent)]
    check(not unsaid, "neither in spec/metrics nor in spec/metrics-absent:\n" + "\n".join(sorted(unsaid)))
    unused = [p for p in absent if not fnmatch.filter(found, p)]
    check(not unused, "in spec/metrics-absent and nowhere else:\n" + "\n".join(sorted(unused)))
    print(f"{len(families)} families, {len(found)} MBeans, {len(rest)} of them not served")


@case(seconds=60)
def share_groups():
    """What a member of a share group fetches, holds, acknowledges, leaves, and waits for."""
    http = free_port()
    with Broker("ottla", extra={"ottla.http.listeners": f"HTTP://127.0.0.1:{http}"}) as broker:
        peer = Peer("ottla", broker.start().bootstrap, "metrics")
        group, topic, topic_id = filled(peer)
        where = {"group": group, "topic": topic, "partition": "0"}
        member = member_of(peer, group, topic_id)
        member.first_records()
        now = Samples(http)
        equal(now.value("sharepartitionmetrics_inflightmessagecount", **where), 15, "in flight")
        equal(now.value("sharesessioncache_sharesessionscount"), 1, "sessions")
        equal(now.value("sharegroupmetrics_partitionloadtimems_count"), 1, "loads")
        member.acknowledge({0: [ack(0, 4, 1), ack(5, 9, 2), ack(10, 10, 3)]})
        now = Samples(http)
        for kind, n in (("Accept", 1), ("Release", 1), ("Reject", 1), ("Renew", 0)):
            equal(now.value("sharegroupmetrics_recordacknowledgements_total", ackType=kind), n, kind)
        equal(now.value("brokertopicmetrics_totalshareacknowledgementrequests_total"), 1, "acknowledgements")
        check(now.value("share_coordinator_metrics_write_total") >= 1, "writes of states")
        waiting = lambda: Samples(http).value(  # noqa: E731
            "delayedoperationpurgatory_numdelayedoperations", delayedOperation="ShareFetch"
        )
        equal(waiting(), 0, "nobody waits")
        thread = threading.Thread(target=lambda: (member.first_again(), member.fetch(wait=3000)))
        thread.start()
        wait_for(lambda: waiting() == 1, "a share fetch that waits")
        thread.join()
        equal(waiting(), 0, "after its time")
        equal(Samples(http).value("delayedsharefetchmetrics_expires_total") >= 1, True, "its time")
        member.connection.close()
        ended = lambda: Samples(http).value("sharesessioncache_sharesessionevictions_total")  # noqa: E731
        wait_for(ended, "the end of the session")
        wait_for(lambda: Samples(http).value("sharepartitionmetrics_inflightmessagecount", **where) is None, "nobody to read it")


if __name__ == "__main__":
    main()
