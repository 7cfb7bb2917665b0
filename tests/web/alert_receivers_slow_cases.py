"""Slack, PagerDuty, the test alert, and the history of alerts."""

import base64
import http.server
import json
import subprocess
import threading
from typing import Any

from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.receiver import Receiver, alert, options
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, NodeWeb, Web

FULL_DISK = ("set", "DiskLow", "threshold=100", "for=0s")
EMPTY_DISK = ("set", "DiskLow", "threshold=0")
KEY, HOOK = "0123456789abcdef" * 2, "/services/T1/B2/s3cr3t"
Json = dict[str, Any]


def slack_takes(body: Json) -> bool:
    return bool(body["text"]) and len(body["blocks"]) <= 50 and all(0 < len(b["text"]["text"]) <= 3000 for b in body["blocks"])


def pagerduty_takes(body: Json) -> bool:
    if body["routing_key"] != KEY or not 0 < len(body["dedup_key"]) <= 255:
        return False
    if body["event_action"] != "trigger":
        return body["event_action"] == "resolve"
    payload = body["payload"]
    return 0 < len(payload["summary"]) <= 1024 and payload["source"] and payload["severity"] in ("critical", "error", "warning", "info")


class Handler(http.server.BaseHTTPRequestHandler):
    server: "Services"

    def do_POST(self) -> None:  # pylint: disable=invalid-name
        text = self.rfile.read(int(self.headers["Content-Length"]))
        body, is_slack = json.loads(text), self.path == HOOK
        is_taken = self.server.is_up and (slack_takes if is_slack else pagerduty_takes)(body)
        if is_taken:
            (self.server.messages if is_slack else self.server.events).append(body)
        self.send_response((200 if is_slack else 202) if is_taken else 400)
        self.end_headers()
        self.wfile.write(b"ok" if is_taken else self.path.encode() + text)

    def log_message(self, *_: Any) -> None:
        pass


class Services(http.server.ThreadingHTTPServer):
    """Stands in for Slack and PagerDuty, with their limits. A refusal repeats the request, secrets included."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.is_up = True
        self.messages: list[Json] = []
        self.events: list[Json] = []
        url = f"http://127.0.0.1:{self.server_port}"
        self.settings = {"slack_webhooks": url + HOOK, "pagerduty_keys": KEY, "pagerduty_url": f"{url}/v2/enqueue"}
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_: Any) -> None:
        self.shutdown()
        self.server_close()

    def keys(self, action: str) -> list[str]:
        return sorted(e["dedup_key"] for e in list(self.events) if e["event_action"] == action)

    def texts(self, kind: str) -> str:
        return "\n".join(b["text"]["text"] for m in list(self.messages) for b in m["blocks"] if b["text"]["type"] == kind)


@case(seconds=180, needs=())
def slack_and_pagerduty() -> None:
    """Twenty alerts are too many for one message of either."""
    with Broker("ottla") as broker, Services() as services:
        with open(broker.properties, "a", encoding="utf-8") as f:
            f.write("log.dirs=" + ",".join(f"{broker.folder}/<!channel>&{i}" for i in range(20)) + "\n")
        broker.format()
        alert(broker.start().bootstrap, *FULL_DISK)

        with Web(broker.bootstrap, *options(**services.settings, cluster_name="<" * 1500)):
            wait_for(lambda: len(services.events) == 20 == services.texts("mrkdwn").count("DiskLow>* fires"), "the alerts", 60)
        with Web(broker.bootstrap, *options(**services.settings)):
            alert(broker.bootstrap, *EMPTY_DISK)
            wait_for(lambda: len(services.events) == 40 and services.texts("mrkdwn").count("is resolved") == 20, "their ends", 60)

        equal(services.keys("resolve"), sorted(set(services.keys("trigger"))), "the keys that another process has resolved")
        plain = services.texts("plain_text") + "".join(m["text"] for m in services.messages)
        check("&lt;" in plain and "<" not in plain and "channel" not in services.texts("mrkdwn"), "a name is not escaped")


@case(seconds=120, needs=())
def a_warning_pages_nobody() -> None:
    with Broker("ottla").start() as broker, Services() as services:
        alert(broker.bootstrap, *FULL_DISK)
        with Web(broker.bootstrap, *options(**services.settings, pagerduty_severity="critical")):
            wait_for(lambda: services.messages, "the message", 60)
            alert(broker.bootstrap, *EMPTY_DISK)
            wait_for(lambda: services.keys("resolve"), "the end", 60)
            equal(services.keys("trigger"), [], "what was triggered")


@case(seconds=120, needs=())
def the_test_command() -> None:
    address = f"127.0.0.1:{free_port()}"
    with Services() as services, Receiver() as receiver:
        receivers = {**services.settings, "webhooks": receiver.url, "alertmanagers": receiver.url}
        extra = {f"ottla.alerts.{key.replace('_', '.')}": value for key, value in receivers.items()}
        with Broker("ottla", extra={**extra, "ottla.web.listeners": f"HTTP://{address}"}).start() as broker:
            web = NodeWeb(f"http://{address}")
            equal(alert(broker.bootstrap, "test", "--severity", "critical").count("accepted"), 4, "receivers that took it")
            equal(receiver.hooked("TestAlert", severity="critical"), ["firing", "resolved"], "what the webhook got")
            equal([a["status"] for a in receiver.posted], ["firing", "resolved"], "what Alertmanager got")
            equal([e["event_action"] for e in services.events], ["trigger", "resolve"], "what PagerDuty got")

            services.is_up = False
            said = alert(broker.bootstrap, "test", "--json", status=1)
            failed = {r["kind"]: r["failure"] for r in json.loads(said) if not r["accepted"]}
            equal(failed, dict.fromkeys(("slack", "pagerduty"), "it answers with status 400"), "the failures")
            said += run(["cat", broker.log]) + str(web.ask("/api/alerts")) + str(web.v3("brokers/1/configs"))
            check(KEY not in said and "s3cr3t" not in said, said)

            with Web(broker.bootstrap) as mute:
                alert(broker.bootstrap, "test", "--web", mute.address, status=1)


@case(needs=())
def wrong_settings() -> None:
    nowhere = f"127.0.0.1:{free_port()}"
    for key, value in (("pagerduty_keys", "s3cr3t"), ("slack_webhooks", "s3cr3t"), ("pagerduty_url", "s3cr3t"), ("pagerduty_severity", "high")):
        settings = options(**{"pagerduty_keys": KEY, "pagerduty_url": f"http://{nowhere}", key: value})
        command = [ottla_binary(), "web", "-b", nowhere, "--listen", "HTTP://127.0.0.1:0", *settings]
        done = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
        check(done.returncode and key.replace("_", ".") in done.stderr and "s3cr3t" not in done.stderr, done.stderr)


def ends(answer: Json) -> list[bool]:
    return [a["until"] is not None for a in answer["alerts"] if a["rule"] == "DiskLow"]


@case(seconds=180, needs=())
def history_outlives_web_processes() -> None:
    with Broker("ottla").start() as broker:
        to = broker.bootstrap

        def becomes(wanted: list[bool], *webs: Web) -> None:
            wait_for(lambda: all(ends(w.ask("/api/alerts/history")[1]) == wanted for w in webs), f"the history {wanted}", 60)
            wait_for(lambda: ends(json.loads(alert(to, "history", "--json"))) == wanted, "the same in the topic", 60)

        alert(to, "history", status=1)
        with Web(to, *options()) as one, Web(to, *options()) as other:
            alert(to, *FULL_DISK)
            becomes([False], one, other)
            alert(to, *EMPTY_DISK)
            becomes([True], one, other)
            alert(to, *FULL_DISK)
            becomes([False, True], one, other)

        with Web(to, *options()) as web:
            wait_for(lambda: web.ask("/api/alerts")[1]["alerts"], "the alert to go on", 60)
            becomes([False, True], web)
        alert(to, *EMPTY_DISK)
        with Web(to, *options()) as web:
            becomes([True, True], web)
            newer, older = web.ask("/api/alerts/history")[1]["alerts"]
            equal(web.ask(f"/api/alerts/history?from={older['until'] + 1}")[1]["alerts"], [newer], "from a time on")
            equal(web.ask(f"/api/alerts/history?to={newer['since'] - 1}")[1]["alerts"], [older], "up to a time")
            equal(alert(to, "history", "--web", web.address, "--since", "1h").count("DiskLow"), 2, "lines of the command")


@case(seconds=180, needs=())
def history_is_bounded() -> None:
    with Broker("ottla").start() as broker, Web(broker.bootstrap, *options()) as web:
        to = ["__ottla_alerts", "-b", broker.bootstrap]
        alert(broker.bootstrap, *FULL_DISK)
        (first,) = wait_for(lambda: web.ask("/api/alerts/history")[1]["alerts"], "the alert", 60)
        old = [{"key": f"history/{first['id']}/{t}", "value": json.dumps({**first, "since": t, "ends": t + 1, "mend": "forged"})}
               for t in range(10, 50020, 10)]
        run([ottla_binary(), "produce", *to, "-f", "json"], stdin="\n".join(map(json.dumps, old)).encode())

        def deleted() -> set[str]:
            lines = run([ottla_binary(), "consume", *to, "-e", "-f", "json", "--from", "5000"]).splitlines()
            return {r["key"] for r in map(json.loads, lines) if r["value"] is None}

        wait_for(lambda: deleted() == {old[0]["key"], old[1]["key"]}, "tombstones for the oldest", 60)
        kept = web.ask("/api/alerts/history")[1]["alerts"]
        equal((len(kept), kept[0], kept[-1]["since"]), (5000, first, 30), "what is kept")
        check(kept[-1]["mend"] != "forged", "a command was taken from the topic")


@case(seconds=120, needs=())
def a_user_without_rights() -> None:
    with Guarded(**{**AUTHORIZER, "super.users": "User:ANONYMOUS;User:alice"}).start() as broker, Receiver() as receiver:
        alert(broker.bootstrap, *FULL_DISK)
        with Web(broker.guarded, *SCRAM, *options(webhooks=receiver.url, client_bootstrap_servers=broker.bootstrap)) as web:
            web.login = "Basic " + base64.b64encode(b"alice:secret").decode()
            wait_for(lambda: ends(web.ask("/api/alerts/history")[1]), "the alert", 60)

            web.login = "Basic " + base64.b64encode(b"bob:b").decode()
            equal(web.ask("/api/alerts/history")[1]["alerts"], [], "bob's history")
            equal((web.ask("/api/alerts/test", "POST", {})[0], receiver.hooked("TestAlert")), (403, []), "bob's test")
            equal(web.ask("/api/audit")[0], 403, "bob's audit log")


@case(seconds=180, needs=("browser",))
def in_the_console() -> None:
    with Broker("ottla").start() as broker, Services() as services, Web(broker.bootstrap, *options(**services.settings)) as web:
        web.create_many(110)
        run([ottla_binary(), "config", "set", "group", "<img src=x>", "consumer.session.timeout.ms=50000", "-b", broker.bootstrap])
        alert(broker.bootstrap, *FULL_DISK)
        web.browse("audit", "trail", refuse=lambda: setattr(services, "is_up", False))


if __name__ == "__main__":
    main()
