"""Kubernetes' own API server, controllers and scheduler, with etcd, on the loopback of a private network namespace.

No container runs. In place of kubelets, a thread reports each scheduled pod as ready, or as succeeded if it belongs to a job."""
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

PORT, NODES, TIMEOUT = 6443, 6, 180
EVENTS = 20  # the last ones are shown after a failure
ETCD = "http://127.0.0.1:2379"
CORE, APPS = f"/api/v1/namespaces/{NAMESPACE}", f"/apis/apps/v1/namespaces/{NAMESPACE}"
CONTROLLERS = ("statefulset,deployment,replicaset,job,disruption,garbagecollector,serviceaccount,clusterrole-aggregation,"
               "persistentvolume-binder,pvc-protection")  # fmt: skip


class ControlPlane(contextlib.ExitStack):
    """The namespace enforces the restricted Pod Security profile. Helm has only the role `edit` in it."""

    def __enter__(self) -> "ControlPlane":
        self.programs = conda.programs_of("kubernetes-server", "1.34.3")
        self.etcd = conda.programs_of("etcd", "3.4.16") + "/etcd"
        self.helm_program = helm()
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

    # ---- setting up ----

    def make_logins(self) -> None:
        authority = Authority(str(self.folder))
        self.store = authority.sign("/CN=kubernetes")
        self.tls = ssl.create_default_context(cafile=authority.certificate)
        self.tokens = {"admin": secrets.token_hex(), "team": secrets.token_hex()}
        (self.folder / "tokens").write_text("{admin},admin,1,system:masters\n{team},team,2\n".format(**self.tokens))

        server = {"server": f"https://127.0.0.1:{PORT}", "certificate-authority": authority.certificate}
        for user, token in self.tokens.items():
            (self.folder / f"{user}.config").write_text(json.dumps({
                "clusters": [{"name": "test", "cluster": server}], "users": [{"name": user, "user": {"token": token}}],
                "contexts": [{"name": "test", "context": {"cluster": "test", "user": user, "namespace": NAMESPACE}}],
                "current-context": "test"}))  # fmt: skip

    def start(self, program: str, *options: str) -> None:
        with open(self.folder / "log", "ab") as log:
            process = bound.popen([program, *options], cwd=self.folder, env={}, stdout=log, stderr=log)
        self.callback(process.wait)
        self.callback(process.kill)
        self.processes.append(process)

    def is_ready(self) -> bool:
        check(all(process.poll() is None for process in self.processes), lambda: (self.folder / "log").read_text()[-3000:])
        with contextlib.suppress(OSError):
            return self.ask("GET", "/readyz")[0] == 200
        return False

    def start_servers(self) -> None:
        self.processes: list[subprocess.Popen[bytes]] = []
        self.start(self.etcd, f"--listen-client-urls={ETCD}", f"--advertise-client-urls={ETCD}", "--listen-peer-urls=http://127.0.0.1:2380",
                   "--unsafe-no-fsync")  # fmt: skip
        self.start(f"{self.programs}/kube-apiserver", f"--etcd-servers={ETCD}", "--bind-address=127.0.0.1", f"--secure-port={PORT}",
                   "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24",
                   f"--tls-cert-file={self.store}", f"--tls-private-key-file={self.store}", "--token-auth-file=tokens",
                   f"--service-account-key-file={self.store}", f"--service-account-signing-key-file={self.store}",
                   "--service-account-issuer=test", "--authorization-mode=RBAC", "--disable-admission-plugins=TaintNodesByCondition")  # fmt: skip
        wait_for(self.is_ready, "the API server", TIMEOUT, 0.5)

        options = ("--kubeconfig=admin.config", "--leader-elect=false", "--secure-port=0")
        self.start(f"{self.programs}/kube-controller-manager", *options, f"--controllers={CONTROLLERS}", "--flex-volume-plugin-dir=plugins")

        # When a claim is bound, the scheduler may retry its pod before its own cache of claims knows that. No further event comes, so the
        # pod waits until the scheduler retries all that have waited too long. It looks for those every 30 s; by default that means 5 minutes.
        self.start(f"{self.programs}/kube-scheduler", *options, "--pod-max-in-unschedulable-pods-duration=1s")

    def add_namespace(self) -> None:
        rbac = "/apis/rbac.authorization.k8s.io/v1"
        self.create("/api/v1/namespaces", NAMESPACE, {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")})
        self.create(f"{rbac}/namespaces/{NAMESPACE}/rolebindings", "team", roleRef={"kind": "ClusterRole", "name": "edit"},
                    subjects=[{"kind": "User", "name": "team"}])  # fmt: skip
        wait_for(lambda: self.is_ready() and self.get(f"{rbac}/clusterroles/edit")["rules"] and self.names(f"{CORE}/serviceaccounts"),
                 "the controllers", TIMEOUT, 0.5)  # fmt: skip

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

    def ask(self, method: str, path: str, body: Json | None = None, manager: str = "test") -> tuple[int, str]:
        """As the cluster's administrator. manager: who then owns the fields that are written."""
        headers = {"Authorization": f"Bearer {self.tokens['admin']}", "User-Agent": manager,
                   "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}  # fmt: skip
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", PORT, context=self.tls, timeout=TIMEOUT)) as connection:
            connection.request(method, path, json.dumps(body) if body else None, headers)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()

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
        command = [self.helm_program, *words, "--kubeconfig=team.config", "--wait", f"--timeout={TIMEOUT}s"]
        got = subprocess.run(command, input=values, cwd=self.folder, env={"HOME": str(self.folder)}, capture_output=True, text=True, check=False)
        as_wanted = (got.returncode and refusal in got.stderr) if refusal else not (got.returncode or got.stderr)
        check(as_wanted, f"helm {' '.join(words)} {values}: status {got.returncode}, wanted {refusal!r}:\n{got.stderr}")

    def install(self, values: str, release: str = RELEASE) -> None:
        """values: YAML or JSON."""
        self.helm("install", release, CHART, "--set=image.repository=ottla", "--values=-", values=values)

    def upgrade(self, changes: str, *options: str, refusal: str = "") -> None:
        self.helm("upgrade", RELEASE, CHART, "--reuse-values", "--set", changes, *options, refusal=refusal)
