"""Other people's programs that read the chart and the compose file. The first use installs them, which needs the network."""
import fcntl
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from lib.case import ROOT, Skip, check, run

Json = dict[str, Any]
CHART = f"{ROOT}/packaging/helm/ottla"
CACHE = Path.home() / ".cache/ottla"
RELEASE, NAMESPACE = "kafka", "shop"
KUBE_VERSION = "--kube-version=1.25.0"  # the oldest that the chart allows; Helm's default depends on how it was built


def install_once(folder: Path, *commands: list[str], seconds: int = 300) -> None:
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w", encoding="ascii") as lock:  # tests run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (folder / "installed").exists():
            return
        shutil.rmtree(folder, ignore_errors=True)
        for command in commands:
            run(command, seconds=seconds)
        (folder / "installed").touch()


def from_conda_forge(package: str, version: str) -> str:
    """Returns the folder of its programs."""
    if not shutil.which("micromamba"):
        raise Skip(f"install micromamba, which gets {package} {version} from conda-forge (packaging/helm/README.md)")

    folder = CACHE / f"{package}-{version}"
    install_once(folder, ["micromamba", "create", "-qy", "-p", str(folder), "-c", "conda-forge", f"{package}={version}"])
    return f"{folder}/bin"


def helm() -> str:
    return os.environ.get("HELM") or from_conda_forge("kubernetes-helm", "4.2.0") + "/helm"


def compose() -> str:
    return os.environ.get("DOCKER_COMPOSE") or from_conda_forge("docker-compose", "5.5.1") + "/docker-compose"


def python() -> str:
    """One that has PyYAML and Kubernetes' schemas."""
    folder = CACHE / "kubernetes-validate-1.37.0"
    install_once(folder, [sys.executable, "-m", "venv", str(folder)], [f"{folder}/bin/pip", "install", "-q", "kubernetes-validate==1.37.0"])
    return f"{folder}/bin/python"


def template(values: Json, release: str = RELEASE) -> subprocess.CompletedProcess[str]:
    """`helm template`, which asks no cluster."""
    command = [helm(), "template", release, CHART, KUBE_VERSION, "--namespace", NAMESPACE, "--values", "-"]
    text = json.dumps({"image": {"repository": "ottla"}} | values)
    return subprocess.run(command, input=text, env=os.environ | {"KUBECONFIG": os.devnull}, capture_output=True, text=True, check=False)


def render(values: Json) -> dict[str, Json]:
    """The chart's objects by KIND/NAME."""
    rendered = template(values)
    check(rendered.returncode == 0, rendered.stderr)
    to_json = "import json, sys, yaml; json.dump(list(yaml.safe_load_all(sys.stdin)), sys.stdout)"
    objects = json.loads(run([python(), "-c", to_json], stdin=rendered.stdout.encode()))
    return {f"{each['kind']}/{each['metadata']['name']}": each for each in objects if each}
