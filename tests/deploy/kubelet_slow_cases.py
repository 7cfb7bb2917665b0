"""The chart under a real kubelet, in one boot of the guest. kcat writes during every step, and the host judges what is read afterwards."""
import collections
import contextlib
import json
import re
import shlex
import sys
import time
from collections.abc import Iterator

from control_plane import CORE
from guest_cluster import GuestCluster
from lib.case import case, check, equal, main, wait_for
from programs import NAMESPACE, RELEASE, Json

BOOTSTRAP = f"{RELEASE}.{NAMESPACE}.svc.cluster.local:9092"
KCAT = f"kcat -b {BOOTSTRAP} -t orders -E -m 600"
BALANCER, ALLOWED, STRANGER = "198.51.100.1", "203.0.113.1", "203.0.113.129"  # more addresses of the guest itself

# The node has one processor. The probes and the grace periods are the chart's own. The console comes later, which saves time.
SMALL = {"requests": {"cpu": "50m", "memory": "128Mi"}}
VALUES = json.dumps({"antiAffinity": "preferred", "resources": SMALL,
                     "console": {"enabled": False, "service": True, "resources": SMALL | {"limits": {"memory": "256Mi"}}},
                     "external": {"domain": "example.org", "sourceRanges": [f"{ALLOWED}/32"]}})  # fmt: skip

# Writes records with the keys $1-0, $1-1 and so on, until it is told to stop. They are as long as kcat's buffer for its input.
PRODUCER = f"""
rm -f /run/stop /run/status
for ((i = 0; ; i++)); do
    printf '%s:%01024d\\n' "$1-$i" 0
    echo $((i + 1)) > /run/sent
    [ ! -e /run/stop ] || break
    sleep 0.5
done | {KCAT} -P -K : -vv -X enable.idempotence=true -X message.timeout.ms=0 2> /run/reports
echo $? > /run/status
"""


class Orders:
    """The topic, and the keys of the records that were acknowledged."""

    def __init__(self, cluster: GuestCluster):
        self.guest = cluster.guest
        self.acknowledged: list[str] = []

    def count_deliveries(self) -> int:
        return int(self.guest.do("grep -c 'Message delivered' /run/reports || true"))

    def wait_for_deliveries(self) -> None:
        self.guest.wait_until(f"[ $(grep -c 'Message delivered' /run/reports) -gt {self.count_deliveries() + 5} ]")

    @contextlib.contextmanager
    def under_load(self, step: str) -> Iterator[None]:
        """One producer writes from before the step until after it. Then all records of all steps must be there."""
        start = time.monotonic()
        self.guest.do(f": > /run/reports; echo {shlex.quote(PRODUCER)} > /run/producer; systemd-run -q bash /run/producer {step}")
        self.wait_for_deliveries()
        yield
        self.wait_for_deliveries()
        self.guest.do("touch /run/stop")
        self.guest.wait_until("[ -s /run/status ]")

        status, sent = map(int, self.guest.do("cat /run/status /run/sent").split())
        equal((status, self.count_deliveries()), (0, sent), f"{step}: the producer's exit status and its acknowledged records")
        self.acknowledged += [f"{step}-{i}" for i in range(sent)]
        equal(self.differences(), {}, f"{step}: records that were not read exactly once")
        print(f"{step}: {sent} records, {time.monotonic() - start:.0f} s", file=sys.stderr)

    def read_keys(self, options: str = "") -> list[str]:
        return self.guest.do(f"{KCAT} -C -e -q -f '%k\\n' {options} 2> /dev/null").split()

    def differences(self) -> dict[str, int]:
        """By key: -1 for a record that is lost, and a positive number for surplus ones."""
        counts = collections.Counter(self.read_keys())
        counts.subtract(self.acknowledged)
        return {key: count for key, count in counts.items() if count}


def ottla(cluster: GuestCluster, *words: str) -> str:
    return cluster.kubectl("exec", "kafka-0", "--", "ottla", *words)


def describe(cluster: GuestCluster) -> Json:
    return json.loads(ottla(cluster, "cluster", "describe", "--json"))


def brokers_with_replicas(cluster: GuestCluster) -> set[int]:
    partitions = json.loads(ottla(cluster, "topic", "describe", "orders", "--json"))[0]["partitions"]
    return {broker for partition in partitions for broker in partition["replicas"]}


def broker_pods(cluster: GuestCluster) -> dict[str, str]:
    """The name of each, by its uid. Fails if the kubelet has had to restart a container of any pod."""
    pods = cluster.get(f"{CORE}/pods")["items"]
    restarted = [each for pod in pods for each in pod["status"].get("containerStatuses", []) if each["restartCount"]]
    check(not restarted, f"containers were restarted: {restarted}")
    return {pod["metadata"]["uid"]: pod["metadata"]["name"] for pod in pods if pod["spec"]["containers"][0]["name"] == "ottla"}


@contextlib.contextmanager
def starting(cluster: GuestCluster, *numbers: int) -> Iterator[None]:
    """These brokers get new pods meanwhile, and no other one does."""
    before = broker_pods(cluster)
    yield
    new = sorted(name for uid, name in broker_pods(cluster).items() if uid not in before)
    equal(new, [f"kafka-{i}" for i in numbers], "the new pods")


# ---- the steps ----


def install(cluster: GuestCluster) -> None:
    cluster.add_volumes(4)
    with starting(cluster, 0, 1, 2):
        cluster.install(VALUES)
    ottla(cluster, "topic", "create", "orders", "-p", "6")


def delete_a_pod(cluster: GuestCluster) -> None:
    with starting(cluster, 1):
        cluster.kubectl("delete", "pod", "kafka-1")
        cluster.kubectl("wait", "pod/kafka-1", "--for=create", "--timeout=10m")
        cluster.kubectl("wait", "pod/kafka-1", "--for=condition=Ready", "--timeout=10m")


def change_a_setting(cluster: GuestCluster) -> None:
    with starting(cluster, 0, 1, 2):
        cluster.upgrade("config.log.retention.hours=72")
    settings = ottla(cluster, "config", "describe", "broker", "0", "--all")
    check(re.search(r"log\.retention\.hours\W+72\b", settings), f"the new setting is not in force: {settings}")


def scale_up(cluster: GuestCluster) -> None:
    with starting(cluster, 3):
        cluster.upgrade("replicas=4,console.enabled=true")
    ottla(cluster, "cluster", "balance")
    equal(brokers_with_replicas(cluster), {0, 1, 2, 3}, "the brokers with replicas")
    check_console(cluster)


def scale_down(cluster: GuestCluster) -> None:
    with starting(cluster):
        cluster.upgrade("replicas=3")
    equal(brokers_with_replicas(cluster), {0, 1, 2}, "the brokers with replicas")
    equal(sorted(broker["id"] for broker in describe(cluster)["brokers"]), [0, 1, 2], "the registered brokers")


def install_again(cluster: GuestCluster) -> None:
    with starting(cluster, 0, 1, 2):
        cluster.helm("uninstall", RELEASE)
        wait_for(lambda: not cluster.names(f"{CORE}/pods"), "all pods to go", cluster.seconds, 2)
        cluster.install(VALUES)
    ottla(cluster, "cluster", "health")


def check_console(cluster: GuestCluster) -> None:
    page = cluster.guest.do(f"curl -fsS http://{RELEASE}-console.{NAMESPACE}.svc.cluster.local:8080/topics")
    check("orders" in page, f"the console does not list the topic: {page}")
    equal(cluster.kubectl("exec", "deployment/kafka-console", "--", "cat", "/sys/fs/cgroup/memory.max"), f"{256 << 20}\n", "its memory limit")


def check_source_ranges(cluster: GuestCluster) -> None:
    """The test gives the service its address, as a load balancer's controller would. kube-proxy then enforces the ranges."""
    service = f"{CORE}/services/kafka-0-external"
    equal([port.get("nodePort") for port in cluster.get(service)["spec"]["ports"]], [None], "the node ports")
    cluster.ask("PATCH", f"{service}/status", {"status": {"loadBalancer": {"ingress": [{"ip": BALANCER}]}}})
    cluster.guest.do(f"ip address add {ALLOWED} dev nowhere; ip address add {STRANGER} dev nowhere")

    def route_from(source: str) -> str:
        return f"ip route replace {BALANCER} dev nowhere src {source}"

    connect = f"timeout 5 bash -c 'exec 3<> /dev/tcp/{BALANCER}/9095'"
    cluster.guest.wait_until(f"{route_from(ALLOWED)}; {connect}")
    cluster.guest.do(route_from(STRANGER))
    check(cluster.guest.attempt(connect)[0], "an address outside the ranges can connect")


def check_that_a_loss_is_noticed(cluster: GuestCluster, orders: Orders) -> None:
    first = orders.read_keys("-p 0 -c 1")[0]
    offsets = json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": 1}]})
    delete = f"/opt/kafka/bin/kafka-delete-records.sh --bootstrap-server {BOOTSTRAP} --offset-json-file /tmp/offsets"
    cluster.kubectl("exec", "kafka-0", "--", "sh", "-c", f"echo '{offsets}' > /tmp/offsets; {delete}")
    equal(orders.differences(), {first: -1}, "the differences after one record was deleted")


@case(seconds=6000, needs=())
def from_installation_to_installation() -> None:
    with GuestCluster() as cluster:
        cluster.set_up()
        install(cluster)
        orders = Orders(cluster)
        for step in (delete_a_pod, change_a_setting, scale_up, scale_down, install_again):
            with orders.under_load(step.__name__):
                step(cluster)

        check_source_ranges(cluster)
        check_that_a_loss_is_noticed(cluster, orders)


if __name__ == "__main__":
    main()
