"""A stand-in for Alertmanager and for a webhook, and what the cases about alerts have in common."""

import datetime
import http.server
import json
import threading
import time

from lib.broker import ottla_binary
from lib.case import check, run, wait_for

QUICK = {"interval.ms": 40, "start.delay.ms": 0}


def options(**settings):
    """For `ottla web`: quick alerts, and more of their settings, with _ for a dot."""
    values = {**QUICK, **{key.replace("_", "."): value for key, value in settings.items()}}
    return [word for key, value in values.items() for word in ("-X", f"ottla.alerts.{key}={value}")]


def alert(bootstrap, *words, status=0):
    return run([ottla_binary(), "alert", *words, "-b", bootstrap], status=status)


def replicate(nodes):
    """Without a delay at the start, the web processes may create their topic before all three nodes are there."""
    to = ["-b", nodes[1].bootstrap]
    (partition,) = wait_for(lambda: nodes[1].partitions("__ottla_alerts"), "the topic")
    if len(partition["replicaNodes"]) < 3:
        plan = run([ottla_binary(), "reassign", "propose", "-r", "3", "__ottla_alerts", *to])
        run([ottla_binary(), "reassign", "apply", *plan.split(), *to])
    nodes.in_sync(nodes[1], "__ottla_alerts", 3)


def seconds(text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def fits(one, rule, labels):
    return one["labels"]["alertname"] == rule and all(one["labels"].get(k) == str(v) for k, v in labels.items())


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):  # pylint: disable=invalid-name
        receiver = self.server.receiver
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status = receiver.status if self.headers["Content-Type"] == "application/json" else 415
        receiver.requests.append((self.path, self.headers["Authorization"], status))
        if status == 200:
            receiver.take(self.path, body)
        self.send_response(status)
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Receiver:
    """POST /api/v2/alerts is Alertmanager's, any other path a webhook's. status: what it answers. context: for HTTPS."""

    def __init__(self, context=None):
        self.status, self.requests = 200, []
        self.posted, self.messages = [], []  # Alertmanager's alerts, each with a status added; the webhook's bodies
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.receiver = self
        if context:
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"http{'s' if context else ''}://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.server.shutdown()
        self.server.server_close()
        if kind:
            print("the webhook got:", *((a["status"], a["labels"]) for m in self.messages for a in m["alerts"]), sep="\n  ")
            print("Alertmanager got:", *{(a["status"], a["annotations"]["summary"]): 0 for a in self.posted}, sep="\n  ")

    def take(self, path, body):
        if path != "/api/v2/alerts":
            self.messages.append(body)
            return
        for one in body:
            assert set(one) == {"labels", "annotations", "startsAt", "endsAt", "generatorURL"}, one
            assert seconds(one["startsAt"]) < seconds(one["endsAt"]), one
            self.posted.append({**one, "status": "firing" if seconds(one["endsAt"]) > time.time() + 1 else "resolved"})

    def has(self, rule):
        """Has Alertmanager ever heard of the rule?"""
        return any(fits(a, rule, {}) for a in list(self.posted))

    def hooked(self, rule, **labels):
        """The status of each such alert that the webhook has got."""
        return [a["status"] for m in list(self.messages) for a in m["alerts"] if fits(a, rule, labels)]

    def becomes(self, status, rule, meanwhile=lambda: None, **labels):
        """Waits until that is the last word that Alertmanager has of the alert. Returns its annotations."""

        def last():
            meanwhile()
            mine = [a for a in list(self.posted) if fits(a, rule, labels)]
            return mine and mine[-1]["status"] == status and mine[-1]["annotations"]

        texts = wait_for(last, f"{rule} {labels} to be {status}", 60, 0.02)
        check(all(texts[name] for name in ("summary", "description", "mend")), f"a text is empty: {texts}")
        return texts

    def fires(self, rule, **labels):
        return self.becomes("firing", rule, **labels)

    def clears(self, rule, **labels):
        return self.becomes("resolved", rule, **labels)
