"""ottla doctor --bundle: what it has, what it must never have, and what it says that it lacks."""
import json
import os
import pathlib
import subprocess
import tempfile

from canned import Canned
from lib.broker import free_port
from lib.case import case, check, equal, main
from lib.dead_port import dead
from lib.nodes import Nodes
from lib.sasl import MODULE, Guarded
from mistyped_slow_cases import SECURED, command

MARK = "hushhush"


def doctor(path, *args):
    return subprocess.run([os.environ["OTTLA"], "doctor", "--bundle", path, *args], capture_output=True, text=True, timeout=120,
                          check=False, env={**os.environ, "OTTLA_PASSWORD": "b"})


def bundle_of(*args):
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder, "bundle.json")
        got = doctor(path, *args)
        check(path.exists(), f"{got}")
        equal(path.stat().st_mode & 0o777, 0o600, "the mode")
        text = path.read_text(encoding="utf-8")

    check(MARK not in text, f"a secret: {text[max(0, text.find(MARK) - 200):][:400]}")
    bundle = json.loads(text)
    check(all(line in got.stderr for line in bundle["missing"]), got.stderr)
    return bundle, got.returncode


@case(needs=())
def no_secret_and_no_record():
    settings = {f"{MARK}-on-its-own-line": "", "plugin.password": MARK, "ssl.key.password": MARK, "num.partitions": 2,
                "ottla.http.listeners": f"HTTP://127.0.0.1:{free_port()}",
                "sasl.oauthbearer.token.endpoint.url": f"http://me:{MARK}@{dead().address}/",
                "listener.name.guarded.plain.sasl.jaas.config": f'{MODULE} required user_alice="{MARK}" user_bob="b";'}
    with Guarded(**SECURED, **settings).start() as broker:
        command(broker, "topic create orders -c cleanup.policy=compact")
        command(broker, f"produce orders --key {MARK} -H {MARK}={MARK} -X client.id={MARK}", MARK)
        command(broker, f"produce orders -X client.id={MARK}", MARK, status=1)
        command(broker, f"config set broker default plugin.token={MARK}")
        command(broker, f"config set topic orders segment.ms={MARK}", status=1)
        equal(bundle_of("-b", broker.guarded, "--login", MARK)[1], 1, "the status after a password was typed as the user")

        bundle, _ = bundle_of("-b", broker.bootstrap)
        (node,) = bundle["nodes"]
        equal((bundle["missing"], node["version"]), ([], bundle["command"]["version"]), "gaps, and the version")
        values = {row["name"]: row["value"] for row in node["settings"]}
        equal((values["num.partitions"], values["sasl.oauthbearer.token.endpoint.url"]), ("2", "(left out)"), "settings")
        equal([t["settings"][0]["value"] for t in bundle["topics"] if t["name"] == "orders"], ["compact"], "the topic's setting")
        check(any("WARN config: … is not a known configuration" in line for line in node["log"]), f"{node['log']}")
        check(any('request="Produce"' in line for line in node["metrics"]), "metrics")
        check(any(event.get("topic") == "orders" for event in bundle["events"]), f"{bundle['events']}")
        check("orders" not in json.dumps(node), "the right on the cluster alone shows a topic's name")

        bundle, _ = bundle_of("-b", broker.guarded, "--login", "bob")
        check("orders" not in json.dumps(bundle) and "log" not in bundle["nodes"][0], f"{bundle}")
        check("not collected: version, log and metrics of node 1 (CLUSTER_AUTHORIZATION_FAILED)" in bundle["missing"], f"{bundle}")


@case(needs=())
def every_node_that_answers():
    with Nodes("controller", "broker", "broker") as nodes:
        nodes.complete()
        nodes[3].kill()
        bundle, _ = bundle_of("-b", nodes[2].bootstrap)
        equal(sorted(node["id"] for node in bundle["nodes"] if node.get("log") and node["metrics"]), [1, 2], f"{bundle['missing']}")
        broker = " ".join(next(node["metrics"] for node in bundle["nodes"] if node["id"] == 2))
        equal([name for name in ("_offlinepartitionscount", "_failedpartitionscount") if name not in broker], [], "metrics that the broker lacks")
        check(any("all details of node 3" in line for line in bundle["missing"]), f"{bundle['missing']}")
        check(any(finding["node"] == 3 for finding in bundle["findings"]), f"{bundle['findings']}")


@case(needs=())
def without_ottla():
    bundle, status = bundle_of("-b", dead().address, "--timeout-ms", "500")
    check(status == 1 and bundle["command"]["libraries"] and "no broker responds" in bundle["missing"][-1], f"{bundle}")

    with Canned() as other:
        bundle, _ = bundle_of("-b", other.bootstrap)
    check(any("Apache Kafka" in line for line in bundle["missing"]), f"{bundle}")


@case(needs=())
def overwrites_nothing():
    with tempfile.TemporaryDirectory() as folder:
        mine, link, target = (pathlib.Path(folder, name) for name in ("mine", "link", "target"))
        mine.write_bytes(b"mine")
        link.symlink_to(target)
        for path in (mine, link):
            got = doctor(path, "-b", dead().address)
            check(got.returncode == 1 and "already exists" in got.stderr, f"{got}")
        equal((mine.read_bytes(), target.exists()), (b"mine", False), "the files")


if __name__ == "__main__":
    main()
