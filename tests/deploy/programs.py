"""Other people's programs that read the chart and the compose file. The first use installs them, which needs the network."""
import fcntl
import json
import os
import re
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
OLDEST_GO = (1, 26, 3)  # for both programs
BUILD_SECONDS = 0 if shutil.which("micromamba") else 1800  # added to the limit of each case that may have to build one


def install_once(folder: Path, *commands: list[str]) -> None:
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w", encoding="ascii") as lock:  # tests run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (folder / "installed").exists():
            return
        shutil.rmtree(folder, ignore_errors=True)
        for command in commands:
            run(command, seconds=300 + BUILD_SECONDS)
        (folder / "installed").touch()


def go_version() -> tuple[int, ...]:
    """Empty without Go."""
    text = run(["go", "env", "GOVERSION"]) if shutil.which("go") else ""
    return tuple(map(int, re.findall(r"\d+", text)[:3]))


def install(program: str, version: str, conda_package: str, go_package: str) -> str:
    """From conda-forge; without micromamba from its source, which takes minutes. HELM or DOCKER_COMPOSE may name another one."""
    variable = program.upper().replace("-", "_")
    if chosen := os.environ.get(variable):
        return chosen

    folder = CACHE / f"{conda_package}-{version}"
    if shutil.which("micromamba"):
        install_once(folder, ["micromamba", "create", "-qy", "-p", str(folder), "-c", "conda-forge", f"{conda_package}={version}"])
    elif go_version() >= OLDEST_GO:
        # In a module of its own, because `go install` refuses Compose's go.mod for its `exclude`.
        go = ["go", "-C", str(folder)]
        install_once(folder, ["mkdir", str(folder)], [*go, "mod", "init", "tool"], [*go, "get", f"{go_package}@v{version}"],
                     [*go, "build", "-buildvcs=false", "-o", f"bin/{program}", go_package])  # fmt: skip
    else:
        raise Skip(f"installing {program} needs micromamba or Go {'.'.join(map(str, OLDEST_GO))}; or name your own in {variable}")
    return f"{folder}/bin/{program}"


def helm() -> str:
    return install("helm", "4.2.0", "kubernetes-helm", "helm.sh/helm/v4/cmd/helm")


def compose() -> str:
    return install("docker-compose", "5.5.1", "docker-compose", "github.com/docker/compose/v5/cmd")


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
