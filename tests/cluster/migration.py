"""Moves a running cluster from Apache Kafka, or from a released ottla, to this one on the same directories, and back, node by node and
under load, with the commands that docs/guides/deploy/from-kafka.md and docs/guides/operate/upgrades.md give."""

import os
import subprocess
import time

from lib.broker import ottla_binary
from lib.case import Failure, equal, wait_for

RELEASES = ("3.6.2", "3.9.1", "4.3.1", "4.4.0")
TIMEOUT = 120  # seconds until the cluster is healthy with a node that has started
# The reference's own: nobody is given up because many JVMs start on a small machine. librdkafka closes its connection, and fails what
# else is on its way there, when a member's heartbeat has no answer for as long as the interval of heartbeats is
SETTINGS = {
    "replica.lag.time.max.ms": 30000,
    "broker.session.timeout.ms": 9000,
    "broker.heartbeat.interval.ms": 2000,
    "group.consumer.session.timeout.ms": 45000,
    "group.consumer.heartbeat.interval.ms": 5000,
}
# No client may see an error here, so no transaction may time out while JVMs start on a busy machine.
TRANSACTION_TIMEOUT_MS = TIMEOUT * 1000


def ottla(cluster, *words, host=None):
    """Runs a command that must succeed, here or on a node's host."""
    command = host.inside(ottla_binary(), *words) if host else [ottla_binary(), *words]
    environment = {**os.environ, "OTTLA_BOOTSTRAP": cluster.bootstrap}
    got = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
    if got.returncode:
        raise Failure(f"ottla {' '.join(words)}: status {got.returncode}: {got.stdout}{got.stderr}")


def replace(cluster, node, kind, say):
    """Continues the node with another program, on the same server.properties and directories."""
    begin = time.monotonic()
    ottla(cluster, "storage", "info", "-c", os.path.join(node.folder, "server.properties"), host=node.host)
    if not node.stop():
        raise Failure(f"{node} did not stop cleanly")
    stopped, node.kind = time.monotonic(), kind
    node.start()
    wait_for(node.answers, f"{node} to answer", TIMEOUT)
    ottla(cluster, "cluster", "health", "--wait", str(TIMEOUT))
    say(f"{node}: the one before stopped in {stopped - begin:.1f} s, all is well {time.monotonic() - stopped:.1f} s later")


def feature_levels(cluster):
    answer = wait_for(lambda: cluster.ask("ApiVersions", 3, clientSoftwareName="test", clientSoftwareVersion="1"), "the features", TIMEOUT)
    return {feature["name"]: feature["maxVersionLevel"] for feature in answer["finalizedFeatures"] if feature["maxVersionLevel"]}


def there_and_back(cluster, say):
    ottla(cluster, "cluster", "health", "--wait", str(TIMEOUT))
    original, levels = cluster.nodes[0].kind, feature_levels(cluster)
    if original == "kafka":
        ottla(cluster, "doctor", "--migration")

    for kind in ("ottla", original):
        for node in cluster.nodes:
            replace(cluster, node, kind, say)
        ottla(cluster, "cluster", "elect")
        equal(feature_levels(cluster), levels, f"the feature levels with {kind} on every node")
