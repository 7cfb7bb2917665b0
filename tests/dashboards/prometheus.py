"""A real Prometheus on loopback. It scrapes ottla's nodes, and a server that shows Apache Kafka's pages of the current step."""

import contextlib
import http.server
import json
import pathlib
import subprocess
import threading
import time
import urllib.parse
import urllib.request

from lib import bound, conda
from lib.broker import free_port
from lib.case import case_folder, check, wait_for

VERSION = "2.34.0"
SECONDS = 120
INSTANCES = {"strimzi": ["1", "2", "3", "4", "exporter"], "confluent": ["1", "2", "3", "4", "exporter"], "reporter": ["1", "2", "3", "4"],
             "exporter": ["exporter"]}  # fmt: skip

# What the guide tells a team to add to its job for ottla's nodes, by the naming that it had.
OTTLA_JOBS = {
    "strimzi": {"params": {"repeats": ["false"]}},
    "confluent": {"params": {"repeats": ["false"], "quantiles": ["true"]}},
    "reporter": {"params": {"repeats": ["false"]}},
    "exporter": {"metric_relabel_configs": [
        {"source_labels": ["__name__"], "regex": "kafka_(topic|consumergroup)_.*", "target_label": "instance", "replacement": "exporter"},
    ]},
}  # fmt: skip


class Pages(http.server.BaseHTTPRequestHandler):
    """Serves /NAMING/INSTANCE. A node that is down has no page."""

    def do_GET(self):  # pylint: disable=invalid-name
        _, naming, instance = self.path.split("/")
        page = self.server.pages.get("exporter" if instance == "exporter" else naming, {}).get(instance)
        with contextlib.suppress(OSError):  # Prometheus gives up after a second
            self.send_response(503 if page is None else 200)
            self.end_headers()
            self.wfile.write((page or "").encode())

    def log_message(self, *_):
        pass


def configuration(kafka_port, ottla_ports):
    jobs = []
    for naming, instances in INSTANCES.items():
        kafka = [{"targets": [f"127.0.0.1:{kafka_port}"], "labels": {"instance": i, "__metrics_path__": f"/{naming}/{i}"}} for i in instances]
        ottla = [{"targets": [f"127.0.0.1:{port}"], "labels": {"instance": str(i)}} for i, port in enumerate(ottla_ports, 1)]
        jobs.append({"job_name": f"kafka-{naming}", "static_configs": kafka})
        jobs.append({"job_name": f"ottla-{naming}", "static_configs": ottla, **OTTLA_JOBS[naming]})
    return {"global": {"scrape_interval": "1s"}, "scrape_configs": jobs}


class Server(contextlib.ExitStack):
    """A Prometheus with these settings."""

    def __init__(self, settings):
        super().__init__()
        program = f"{conda.programs_of('prometheus', VERSION)}/prometheus"
        folder, self.address = pathlib.Path(case_folder()), f"127.0.0.1:{free_port()}"
        (folder / "prometheus.yml").write_text(json.dumps(settings), "utf-8")
        words = [f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/tsdb", f"--web.listen-address={self.address}"]
        process = self.enter_context(bound.popen([program, *words, "--log.level=error"], stdin=subprocess.DEVNULL))
        self.callback(process.kill)
        wait_for(self.is_ready, "Prometheus to start", SECONDS)

    def is_ready(self):
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{self.address}/-/ready", timeout=SECONDS):
            return True
        return False

    def ask(self, query, at):
        """{labels: value} at a time in seconds since 1970. labels: sorted pairs, without the job and the name."""
        form = urllib.parse.urlencode({"query": query, "time": f"{at:.3f}"}).encode()
        with urllib.request.urlopen(f"http://{self.address}/api/v1/query", form, timeout=SECONDS) as answer:
            rows = json.load(answer)["data"]["result"]
        found = {tuple(sorted((k, v) for k, v in r["metric"].items() if k not in ("job", "__name__"))): float(r["value"][1]) for r in rows}
        check(len(found) == len(rows), f"{query} has the same labels twice")
        return found


class Prometheus(Server):
    """It scrapes ottla's nodes, and the pages that a case puts into kafka.pages."""

    def __init__(self, ottla_ports):
        self.kafka = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Pages)
        self.kafka.pages = {}
        self.kafka.socket.listen(64)
        threading.Thread(target=self.kafka.serve_forever, daemon=True).start()

        settings = configuration(self.kafka.server_port, ottla_ports)
        self.targets = sum(len(job["static_configs"]) for job in settings["scrape_configs"])
        super().__init__(settings)
        self.enter_context(self.kafka)
        self.callback(self.kafka.shutdown)

    def await_scrapes(self, running):
        """Waits until every target was scraped anew, with success if it runs. Returns a time for which that holds.
        running: the instances of the nodes that run."""
        since = time.time()
        wanted = {(("instance", i),): float(i in running or i == "exporter") for i in INSTANCES["strimzi"]}

        def all_scraped():
            now = time.time()
            is_new = self.ask(f"count(timestamp(up) > {since})", now) == {(): self.targets}
            return is_new and self.ask("avg by (instance) (up)", now) == wanted and now

        return wait_for(all_scraped, "a scrape of every target", SECONDS, pause=0.25)
