"""Helm installs, upgrades and removes the chart on Kubernetes' own control plane. What runs in the pods is in pods_slow_cases.py
and kubelet_slow_cases.py."""
import json

from chart_slow_cases import EVERYTHING
from control_plane import APPS, CORE, TIMEOUT, ControlPlane
from lib.case import case, check, equal, main, wait_for
from manual.pages import block
from programs import CHART, RELEASE


def brokers_started(cluster: ControlPlane) -> list[int]:
    """Since the last call."""
    names, cluster.started = cluster.started, []
    return [int(number) for name in names if (number := name.removeprefix("kafka-")).isdigit()]


def evict(cluster: ControlPlane, pod: str) -> int:
    """As `kubectl drain` does. Returns the HTTP status."""
    return cluster.ask("POST", f"{CORE}/pods/{pod}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})[0]


@case(seconds=900, needs=())
def every_variant_is_admitted() -> None:
    with ControlPlane() as cluster:
        status, text = cluster.ask("POST", f"{CORE}/pods", {"metadata": {"name": "a"}, "spec": {"containers": [{"name": "a", "image": "a"}]}})
        check(status == 403 and "restricted" in text, f"the profile is not enforced: {text}")

        cluster.add_volumes(4)
        cluster.install(block("guides/deploy/kubernetes.md", "secretName:"))
        cluster.install("{replicas: 1, controllers: 1, podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}}", "single")

        longest_name = "a" * 47
        cluster.add_volumes(5, "fast")
        cluster.create(f"{CORE}/serviceaccounts", "kafka")
        cluster.create("/apis/scheduling.k8s.io/v1/priorityclasses", "high", value=1)
        cluster.install(json.dumps(EVERYTHING), longest_name)
        password = cluster.get(f"{CORE}/secrets/{longest_name}-console-password")["data"]
        cluster.helm("upgrade", longest_name, CHART, "--reuse-values")  # also for the hooks
        equal(cluster.get(f"{CORE}/secrets/{longest_name}-console-password")["data"], password, "the console's password after an upgrade")


@case(seconds=900, needs=())
def from_installation_to_removal() -> None:
    with ControlPlane() as cluster:
        cluster.add_volumes(5)
        cluster.install("{racks: zone, storage: {size: 1.5Gi}}")  # which Kubernetes stores as 1536Mi
        nodes = [cluster.get(f"{CORE}/pods/kafka-{i}")["spec"]["nodeName"] for i in brokers_started(cluster)]
        zones = {cluster.get(f"/api/v1/nodes/{node}")["metadata"]["labels"]["topology.kubernetes.io/zone"] for node in nodes}
        equal(len(zones), 3, "the brokers' zones")

        cluster.upgrade("replicas=4")
        equal(brokers_started(cluster), [3], "started by scaling")
        cluster.upgrade("image.tag=new,racks=node,podLabels.team=a,console.service=true,balance.enabled=true")
        equal(brokers_started(cluster), [3, 2, 1, 0], "started by a new image")
        cluster.helm("rollback", RELEASE)
        equal(brokers_started(cluster), [3, 2, 1, 0], "started by the rollback")

        for change in "storage.size=40Gi", "storage.className=fast":
            cluster.upgrade(f"replicas=3,{change}", refusal="edit the claims")
        equal(cluster.started, [], "hooks that have drained a broker for a refused upgrade")

        cluster.ask("PATCH", f"{APPS}/statefulsets/kafka/scale", {"spec": {"replicas": 5}}, manager="kubectl")
        wait_for(lambda: "kafka-4" in cluster.started, "the pod that kubectl has added", TIMEOUT)
        cluster.upgrade("replicas=3", "--force-conflicts")
        wait_for(lambda: not {"kafka-3", "kafka-4"} & set(cluster.names(f"{CORE}/pods")), "two pods to go", TIMEOUT, 0.5)

        cluster.held.add("kafka-0")
        wait_for(lambda: evict(cluster, "kafka-0") == 201, "an eviction", TIMEOUT, 0.5)
        equal(evict(cluster, "kafka-1"), 429, "a second eviction")

        cluster.helm("uninstall", RELEASE)
        wait_for(lambda: not cluster.names(f"{CORE}/pods"), "all pods to go", TIMEOUT, 0.5)
        claims = [claim["metadata"] for claim in cluster.get(f"{CORE}/persistentvolumeclaims")["items"]]
        equal([claim["name"] for claim in claims if "deletionTimestamp" not in claim], [f"data-kafka-{i}" for i in range(5)], "claims")


@case(seconds=900, needs=())
def a_controller_returns_to_the_zone_that_has_none() -> None:
    """The volumes here belong to no zone, so each pod is placed like one that has lost its own."""
    with ControlPlane() as cluster:

        def zones() -> list[str]:
            pods = [cluster.ask("GET", f"{CORE}/pods/kafka-{i}") for i in range(4)]
            nodes = [json.loads(text)["spec"].get("nodeName") for status, text in pods if status == 200 and "deletionTimestamp" not in text]
            labels = [cluster.get(f"/api/v1/nodes/{node}")["metadata"]["labels"] for node in nodes if node]
            return [each["topology.kubernetes.io/zone"] for each in labels] if len(labels) == 4 else []

        cluster.add_volumes(4)
        cluster.install("{racks: zone, replicas: 4}")
        before = wait_for(zones, "four pods", TIMEOUT)
        equal(len(set(before[:3])), 3, "the controllers' zones")

        # Without this one, each zone has one broker.
        neighbour = before.index(before[3])
        for _ in range(6):
            cluster.ask("DELETE", f"{CORE}/pods/kafka-{neighbour}")
            equal(wait_for(zones, "the new pod", TIMEOUT), before, "the zones")


if __name__ == "__main__":
    main()
