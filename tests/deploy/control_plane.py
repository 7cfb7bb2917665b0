"""Kubernetes' own API server, controllers and scheduler, with etcd.

Cluster sets them up and talks to them, wherever they run. ControlPlane runs them on the loopback of a private network namespace, where no
container runs. guest_cluster.py runs them beside a kubelet."""
import abc
import contextlib
import http.client
import json
import secrets
import ssl
import subprocess
import tempfile
import threading
from pathlib import Path

from cluster import net
from lib import bound, conda
from lib.case import Failure, Skip, check, wait_for
from lib.certificates import Authority
from programs import CHART, NAMESPACE, RELEASE, Json, helm

VERSION = "1.34.3"
PORT, NODES, TIMEOUT = 6443, 6, 180
EVENTS = 20  # the last ones are shown after a failure
ETCD = "http://127.0.0.1:2379"
SERVICES = "10.96.0.0/24"
AUTHORITY, KEY_STORE = "authority.pem", "server.pem"
CORE, APPS = f"/api/v1/namespaces/{NAMESPACE}", f"/apis/apps/v1/namespaces/{NAMESPACE}"
CONTROLLERS = ("statefulset,deployment,replicaset,job,disruption,garbagecollector,serviceaccount,clusterrole-aggregation,"
               "persistentvolume-binder,pvc-protection,endpointslice")  # fmt: skip


def control_programs() -> dict[str, str]:
    """Their paths, by their names."""
    folder = conda.programs_of("kubernetes-server", VERSION)
    paths = {name: f"{folder}/{name}" for name in ("kube-apiserver", "kube-controller-manager", "kube-scheduler")}
    return paths | {"etcd": conda.programs_of("etcd", "3.4.16") + "/etcd", "helm": helm()}


class Cluster(contextlib.ExitStack, abc.ABC):
    """The namespace enforces the restricted Pod Security profile. Helm has only the role `edit` in it."""

    folder: Path
    chart: str  # where Helm finds it
    seconds: int  # the longest wait

    @abc.abstractmethod
    def start(self, program: str, *options: str) -> None:
        """Starts a server, in a folder that has the files of make_logins()."""

    @abc.abstractmethod
    def is_ready(self) -> bool:
        """Does the API server answer? Fails if a server has ended."""

    @abc.abstractmethod
    def ask(self, method: str, path: str, body: Json | None = None, manager: str = "test") -> tuple[int, str]:
        """As the cluster's administrator. manager: who then owns the fields that are written."""

    @abc.abstractmethod
    def run_helm(self, words: list[str], stdin: str) -> tuple[int, str]:
        """Returns its exit status and its standard error."""

    # ---- setting up ----

    def make_logins(self) -> None:
        """Writes files into `folder`. They name each other by relative paths, so a copy works too."""
        authority = Authority(str(self.folder))
        authority.sign("/CN=kubernetes", to=str(self.folder / KEY_STORE))
        self.tokens = {"admin": secrets.token_hex(), "team": secrets.token_hex()}
        (self.folder / "tokens").write_text("{admin},admin,1,system:masters\n{team},team,2\n".format(**self.tokens))

        server = {"server": f"https://127.0.0.1:{PORT}", "certificate-authority": AUTHORITY}
        for user, token in self.tokens.items():
            (self.folder / f"{user}.config").write_text(json.dumps({
                "clusters": [{"name": "test", "cluster": server}], "users": [{"name": user, "user": {"token": token}}],
                "contexts": [{"name": "test", "context": {"cluster": "test", "user": user, "namespace": NAMESPACE}}],
                "current-context": "test"}))  # fmt: skip

    def start_servers(self) -> None:
        self.start("etcd", f"--listen-client-urls={ETCD}", f"--advertise-client-urls={ETCD}", "--listen-peer-urls=http://127.0.0.1:2380",
                   "--unsafe-no-fsync")  # fmt: skip
        self.start("kube-apiserver", f"--etcd-servers={ETCD}", "--bind-address=127.0.0.1", f"--secure-port={PORT}",
                   "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", f"--service-cluster-ip-range={SERVICES}",
                   f"--tls-cert-file={KEY_STORE}", f"--tls-private-key-file={KEY_STORE}", "--token-auth-file=tokens",
                   f"--service-account-key-file={KEY_STORE}", f"--service-account-signing-key-file={KEY_STORE}",
                   "--service-account-issuer=test", "--authorization-mode=RBAC", "--disable-admission-plugins=TaintNodesByCondition")  # fmt: skip
        wait_for(self.is_ready, "the API server", self.seconds, 0.5)

        options = ("--kubeconfig=admin.config", "--leader-elect=false", "--secure-port=0")
        self.start("kube-controller-manager", *options, f"--controllers={CONTROLLERS}", "--flex-volume-plugin-dir=plugins")

        # When a claim is bound, the scheduler may retry its pod before its own cache of claims knows that. No further event comes, so the
        # pod waits until the scheduler retries all that have waited too long. It looks for those every 30 s; by default that means 5 minutes.
        self.start("kube-scheduler", *options, "--pod-max-in-unschedulable-pods-duration=1s")

    def add_namespace(self) -> None:
        rbac = "/apis/rbac.authorization.k8s.io/v1"
        self.create("/api/v1/namespaces", NAMESPACE, {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")})
        self.create(f"{rbac}/namespaces/{NAMESPACE}/rolebindings", "team", roleRef={"kind": "ClusterRole", "name": "edit"},
                    subjects=[{"kind": "User", "name": "team"}])  # fmt: skip
        wait_for(lambda: self.is_ready() and self.get(f"{rbac}/clusterroles/edit")["rules"] and self.names(f"{CORE}/serviceaccounts"),
                 "the controllers", self.seconds, 0.5)  # fmt: skip

    # ---- after a failure ----

    def print_state_on_failure(self, failure: type[BaseException] | None, *_: object) -> None:
        if not failure:
            return

        # The events come first, because a long output is cut at its beginning.
        with contextlib.suppress(OSError, Failure):
            for event in sorted(self.get(f"{CORE}/events")["items"], key=lambda each: int(each["metadata"]["resourceVersion"]))[-EVENTS:]:
                about = event["involvedObject"]
                print(event["metadata"]["creationTimestamp"], f"{about['kind']}/{about['name']} {event['reason']}: {event['message']}")

            for path in (f"{CORE}/persistentvolumeclaims", f"{APPS}/statefulsets", f"{CORE}/pods"):
                for item in self.get(path)["items"]:
                    place = item["spec"].get("nodeName") or item["spec"].get("volumeName") or "-"
                    print(f"{path.rpartition('/')[2]}/{item['metadata']['name']} {place} {json.dumps(item['status'])}", flush=True)

    # ---- clients ----

    def headers(self, method: str, manager: str) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.tokens['admin']}", "User-Agent": manager,
                "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}  # fmt: skip

    def get(self, path: str) -> Json:
        status, text = self.ask("GET", path)
        check(status == 200, text)
        return dict(json.loads(text))

    def names(self, path: str) -> list[str]:
        return [item["metadata"]["name"] for item in self.get(path)["items"]]

    def create(self, path: str, name: str, labels: Json | None = None, **fields: object) -> None:
        status, text = self.ask("POST", path, {"metadata": {"name": name, "labels": labels}, **fields})
        check(status == 201, text)

    def helm(self, *words: str, values: str = "", refusal: str = "") -> None:
        """Must succeed without a warning, or else fail with the words of `refusal`."""
        status, said = self.run_helm([*words, "--kubeconfig=team.config", "--wait", f"--timeout={self.seconds}s"], values)
        as_wanted = (status and refusal in said) if refusal else not (status or said)
        check(as_wanted, f"helm {' '.join(words)} {values}: status {status}, wanted {refusal!r}:\n{said}")

    def install(self, values: str, release: str = RELEASE) -> None:
        """values: YAML or JSON."""
        self.helm("install", release, self.chart, "--set=image.repository=ottla", "--values=-", values=values)

    def upgrade(self, changes: str, *options: str, refusal: str = "") -> None:
        self.helm("upgrade", RELEASE, self.chart, "--reuse-values", "--set", changes, *options, refusal=refusal)


class ControlPlane(Cluster):
    """In place of kubelets, a thread reports each scheduled pod as ready, or as succeeded if it belongs to a job."""

    chart, seconds = CHART, TIMEOUT

    def __enter__(self) -> "ControlPlane":
        self.programs = control_programs()
        self.processes: list[subprocess.Popen[bytes]] = []
        try:
            net.enter()
        except net.Unavailable as e:
            raise Skip(f"unavailable: {e}") from None
        net.batch("link set lo up")

        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)
            self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kubernetes-")))
            self.make_logins()
            self.start_servers()
            self.add_namespace()
            self.add_nodes()
            self.start_kubelets()
            self.push(self.print_state_on_failure)
            on_failure.pop_all()
        return self

    def start(self, program: str, *options: str) -> None:
        with open(self.folder / "log", "ab") as log:
            process = bound.popen([self.programs[program], *options], cwd=self.folder, env={}, stdout=log, stderr=log)
        self.callback(process.wait)
        self.callback(process.kill)
        self.processes.append(process)

    def is_ready(self) -> bool:
        check(all(process.poll() is None for process in self.processes), lambda: (self.folder / "log").read_text()[-3000:])
        with contextlib.suppress(OSError):
            return self.ask("GET", "/readyz")[0] == 200
        return False

    def ask(self, method: str, path: str, body: Json | None = None, manager: str = "test") -> tuple[int, str]:
        tls = ssl.create_default_context(cafile=self.folder / AUTHORITY)
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", PORT, context=tls, timeout=TIMEOUT)) as connection:
            connection.request(method, path, json.dumps(body) if body else None, self.headers(method, manager))
            answer = connection.getresponse()
            return answer.status, answer.read().decode()

    def run_helm(self, words: list[str], stdin: str) -> tuple[int, str]:
        got = subprocess.run([self.programs["helm"], *words], input=stdin, cwd=self.folder, env={"HOME": str(self.folder)},
                             capture_output=True, text=True, check=False)  # fmt: skip
        return got.returncode, got.stderr

    def add_nodes(self) -> None:
        for i in range(NODES):
            labels = {"kubernetes.io/hostname": f"node-{i}", "topology.kubernetes.io/zone": f"zone-{i % 3}", "disk": "ssd"}
            self.create("/api/v1/nodes", f"node-{i}", labels, status={"capacity": {"cpu": "8", "memory": "32Gi", "pods": "100"}})

    def add_volumes(self, count: int, storage_class: str = "") -> None:
        for _ in range(count):
            name = secrets.token_hex(8)
            self.create("/api/v1/persistentvolumes", name, spec={"capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"],
                        "storageClassName": storage_class, "csi": {"driver": "none", "volumeHandle": name}})  # fmt: skip

    # ---- in place of kubelets ----

    def start_kubelets(self) -> None:
        self.started: list[str] = []  # the names of pods, in order
        self.held: set[str] = set()  # pods that do not start for now
        done = threading.Event()

        def watch_pods() -> None:
            while not done.wait(0.3):
                for pod in self.get(f"{CORE}/pods")["items"]:
                    self.report(pod)

        thread = threading.Thread(target=watch_pods)
        thread.start()
        self.callback(thread.join)
        self.callback(done.set)

    def report(self, pod: Json) -> None:
        name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        if "deletionTimestamp" in pod["metadata"]:
            self.ask("DELETE", f"{CORE}/pods/{name}", {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
        elif "nodeName" in pod["spec"] and pod["status"]["phase"] == "Pending" and name not in self.held:
            ready = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
            status = {"phase": "Succeeded"} if pod["spec"]["restartPolicy"] == "Never" else ready
            self.started.append(name)
            self.ask("PATCH", f"{CORE}/pods/{name}/status", {"status": status})
