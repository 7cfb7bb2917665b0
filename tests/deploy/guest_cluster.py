"""A whole Kubernetes cluster with one node, inside the guest: the control plane, containerd, the kubelet, kube-proxy and CoreDNS.

Each server is a unit of systemd. No registry can be reached, so the images are made here and imported."""
import hashlib
import io
import json
import shlex
import tarfile
import tempfile
from pathlib import Path

from control_plane import AUTHORITY, KEY_STORE, PORT, SERVICES, VERSION, Cluster, control_programs
from engine import unpack_image
from guest import SHARED, TIMEOUT, running_guest
from lib import conda
from lib.case import check, run, wait_for
from programs import CHART, Json

NODE, NODE_ADDRESS = "guest", "192.0.2.1"  # the address is that of a device that leads nowhere
PODS, DNS_SERVICE = "10.244.0.0/24", "10.96.0.10"
WORK = "/srv/cluster"  # the working directory of all servers and clients
VOLUMES = "/srv/volumes"
SHOW_LOGS = "journalctl -n 20; tail -n 15 /var/log/pods/*/*/*.log"

CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:latest"
cni = {bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d"}
containerd.runtimes.runc = {runtime_type = "io.containerd.runc.v2", options = {SystemdCgroup = true}}
"""

# The addresses are given out in turn, so a pod that is replaced gets a new one.
NETWORK = {"cniVersion": "1.0.0", "name": "pods", "plugins": [
    {"type": "bridge", "bridge": "pods", "isDefaultGateway": True, "ipam": {"type": "host-local", "subnet": PODS}}]}  # fmt: skip

# Only the guest can reach the kubelet, so it asks for no login.
KUBELET = {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "systemd",
           "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
           "tlsCertFile": KEY_STORE, "tlsPrivateKeyFile": KEY_STORE, "clusterDNS": [DNS_SERVICE], "clusterDomain": "cluster.local",
           "resolvConf": "", "nodeStatusUpdateFrequency": "60s", "nodeLeaseDurationSeconds": 600}  # fmt: skip

# Answers are cached for 30 s, as in the clusters of kubeadm. The chart's readiness probe allows for that.
COREFILE = f""". {{
    bind {NODE_ADDRESS}
    errors
    kubernetes cluster.local in-addr.arpa {{
        kubeconfig admin.config test
        ttl 30
    }}
    cache 30
}}
"""


def node_programs() -> dict[str, str]:
    folder = conda.programs_of("kubernetes-node", VERSION)
    return {"kubelet": f"{folder}/kubelet", "kube-proxy": f"{folder}/kube-proxy", "coredns": conda.programs_of("coredns", "1.8.4") + "/coredns",
            "kubectl": conda.programs_of("kubernetes-client", VERSION) + "/kubectl"}  # fmt: skip


def write_image(path: Path, name: str, root: Path, content: str, settings: Json) -> None:
    """As `docker save` does. Its one layer has the file or folder `content` of `root`."""
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as tar:
        tar.add(root / content, content)

    config = {"architecture": "amd64", "os": "linux", "config": settings,
              "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer.getvalue()).hexdigest()}"]}}  # fmt: skip
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]
    files = {"layer.tar": layer.getvalue(), "config.json": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()}
    with tarfile.open(path, "w") as tar:
        for member, data in files.items():
            entry = tarfile.TarInfo(member)
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))


def write_images(folder: Path) -> None:
    """The image of engine.py, which needs no release build, and the one that holds a pod's namespaces."""
    with tempfile.TemporaryDirectory() as name:
        root = unpack_image(Path(name), with_sql=False)
        run(["strip", "--strip-debug", root / "usr/bin/ottla"])
        with tarfile.open(f"{name}/ottla-image.tar") as image:
            image.extractall(f"{name}/unpacked", filter="data")
        manifest = json.loads(Path(name, "unpacked/manifest.json").read_text())[0]
        settings = json.loads(Path(name, "unpacked", manifest["Config"]).read_text())["config"]

        write_image(folder / "ottla.tar", manifest["RepoTags"][0], root, ".", settings)
        write_image(folder / "pause.tar", "pause:latest", root, "bin/busybox", {"Entrypoint": ["/bin/busybox", "sleep", "inf"]})


class GuestCluster(Cluster):
    chart, seconds = f"{SHARED}/chart", TIMEOUT // 2

    def boot(self) -> None:
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kubernetes-")))
        self.units: list[str] = []
        self.make_logins()
        write_images(self.folder)
        settings = {"containerd.toml": CONTAINERD, "pods.conflist": json.dumps(NETWORK), "kubelet.json": json.dumps(KUBELET), "Corefile": COREFILE}
        for name, text in settings.items():
            (self.folder / name).write_text(text)

        files = control_programs() | node_programs() | {"chart": CHART, "work": str(self.folder)}
        self.guest = self.enter_context(running_guest(files, SHOW_LOGS))
        self.guest.do(f"mkdir -p {WORK}; ln -s {SHARED}/work/* {WORK}")

    def set_up(self) -> None:
        self.boot()
        self.start_runtime()
        self.start_servers()
        self.add_namespace()
        self.push(self.print_state_on_failure)
        self.start_node()
        self.start_dns()

    def start_runtime(self) -> None:
        self.guest.do(f"""modprobe -a overlay br_netfilter; echo 1 > /proc/sys/net/ipv4/ip_forward
            ip link add nowhere type bridge; ip link set nowhere up
            ip address add {NODE_ADDRESS}/24 dev nowhere; ip route add {SERVICES} dev nowhere
            install -D {WORK}/pods.conflist /etc/cni/net.d/pods.conflist
            install -D {WORK}/containerd.toml /etc/containerd/config.toml; systemctl start containerd""")
        for image in ("pause", "ottla"):
            self.guest.do(f"ctr --namespace k8s.io images import {WORK}/{image}.tar")

    def start_node(self) -> None:
        self.start("kubelet", "--kubeconfig=admin.config", "--config=kubelet.json", f"--node-ip={NODE_ADDRESS}", "--housekeeping-interval=60s")
        wait_for(lambda: self.is_ready() and self.names("/api/v1/nodes"), "the kubelet", self.seconds, 2)
        self.start("kube-proxy", "--kubeconfig=admin.config", f"--cluster-cidr={PODS}", "--conntrack-max-per-core=0", "--iptables-sync-period=10m")

    def start_dns(self) -> None:
        """CoreDNS runs on the node. Pods and the guest's own programs reach it through a service, and so through kube-proxy's rules."""
        self.start("coredns")
        ports = [{"name": protocol.lower(), "protocol": protocol, "port": 53} for protocol in ("UDP", "TCP")]
        self.create("/api/v1/namespaces/kube-system/services", "dns", spec={"clusterIP": DNS_SERVICE, "ports": ports})
        self.create("/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices", "dns", {"kubernetes.io/service-name": "dns"},
                    addressType="IPv4", ports=ports, endpoints=[{"addresses": [NODE_ADDRESS]}])  # fmt: skip
        self.guest.do(f"echo nameserver {DNS_SERVICE} > /etc/resolv.conf")
        wait_for(lambda: self.is_ready() and self.guest.attempt("getent ahostsv4 dns.kube-system.svc.cluster.local")[0] == 0, "DNS", self.seconds, 2)

    def add_volumes(self, count: int) -> None:
        """Folders that only root may enter, so a pod can use one only after the kubelet has applied fsGroup."""
        on_node = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}]}]}
        for i in range(count):
            self.guest.do(f"install -d -m 700 {VOLUMES}/{i}")
            self.create("/api/v1/persistentvolumes", f"volume-{i}", spec={"capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"],
                        "local": {"path": f"{VOLUMES}/{i}"}, "nodeAffinity": {"required": on_node}})  # fmt: skip

    def start(self, program: str, *options: str) -> None:
        """Memory is plentiful and the processor is not, so Go collects its garbage less often."""
        self.guest.do(f"systemd-run -q -u {program} -E GOGC=400 --working-directory={WORK} {SHARED}/{program} {shlex.join(options)}")
        self.units.append(program)

    def is_ready(self) -> bool:
        ended = self.guest.do(f"for unit in {' '.join(self.units)}; do systemctl -q is-active $unit || journalctl -n 20 -u $unit; done")
        check(not ended, f"a server has ended:\n{ended}")
        return self.ask("GET", "/readyz")[0] == 200

    def ask(self, method: str, path: str, body: Json | None = None, manager: str = "test") -> tuple[int, str]:
        """The status is 0 if there is no answer."""
        words = ["curl", "-s", "--request", method, f"https://127.0.0.1:{PORT}{path}?pretty=false", "--cacert", f"{WORK}/{AUTHORITY}"]
        words += ["--write-out", "\\n%{http_code}", *(["--data-raw", json.dumps(body)] if body else [])]
        for name, value in self.headers(method, manager).items():
            words += ["--header", f"{name}: {value}"]
        text, _, status = self.guest.attempt(shlex.join(words))[1].rpartition("\n")
        return int(status), text

    def run_helm(self, words: list[str], stdin: str) -> tuple[int, str]:
        return self.guest.attempt(f"cd {WORK}; GOGC=400 {SHARED}/helm {shlex.join(words)} > /dev/null <<< {shlex.quote(stdin)}")

    def kubectl(self, *words: str) -> str:
        """With the same rights as Helm."""
        return self.guest.do(f"GOGC=400 {SHARED}/kubectl {shlex.join(['--kubeconfig', f'{WORK}/team.config', *words])}")
