"""Requests of REST v2 to a web process (lib/web.py)."""

import itertools
from urllib.parse import quote

from lib.case import equal, wait_for

V2 = "application/vnd.kafka.v2+json"
# Of a broker whose groups form at once, and accept short sessions.
QUICK = {"group.initial.rebalance.delay.ms": "0", "group.min.session.timeout.ms": "1000"}


def media(form):
    return f"application/vnd.kafka.{form}.v2+json"


def ask(web, path, method="GET", body=None, form=None):
    kind = media(form) if form else V2
    return web.ask(path, method, body, {"Content-Type": kind, "Accept": kind})


def code(answer):
    """The status of an answer, or its error code if it has one."""
    status, body = answer
    return body["error_code"] if status >= 400 else status


def produce(web, topic, values, form="json", partitions=1, **more):
    """The values go to the partitions in turn."""
    records = [{"value": value, "partition": i % partitions} for i, value in enumerate(values)]
    status, answer = ask(web, f"/topics/{topic}", "POST", {"records": records, **more}, form)
    equal((status, {offset["error"] for offset in answer.get("offsets", [])} or answer), (200, {None}), "produce")
    return answer


class Consumer:
    """An instance, whose requests go to the web processes in turn. options: with _ for the dots."""

    def __init__(self, webs, group, form="json", **options):
        webs = webs if isinstance(webs, list) else [webs]
        self.webs, self.form = itertools.cycle(webs), form
        body = {"format": form, "auto.offset.reset": "earliest", **{name.replace("_", "."): v for name, v in options.items()}}
        status, answer = ask(next(self.webs), f"/consumers/{quote(group, safe='')}", "POST", body)
        equal(status, 200, f"create: {answer}")
        self.path = answer["base_uri"].removeprefix(webs[0].address)

    def ask(self, path="", method="GET", body=None):
        return ask(next(self.webs), self.path + path, method, body, self.form)

    def do(self, path, body):
        equal(code(self.ask(path, "POST", body)), 200 if path == "/offsets" else 204, path)
        return self

    def subscribe(self, *topics):
        return self.do("/subscription", {"topics": topics})

    def assign(self, topic, *partitions):
        return self.do("/assignments", places(topic, *partitions))

    def partitions(self):
        return [p["partition"] for p in self.ask("/assignments")[1]["partitions"]]

    def poll(self, query="timeout=100"):
        status, records = self.ask(f"/records?{query}")
        equal(status, 200, f"records: {records!r:.300}")
        return records

    def read(self, n, query="timeout=500"):
        """Polls until it has at least n records."""
        records = []
        wait_for(lambda: records.extend(self.poll(query)) or len(records) >= n, f"{n} records", 90)
        return records

    def values(self, n):
        return sorted(record["value"] for record in self.read(n))

    def committed(self, topic, *partitions):
        return [offset["offset"] for offset in self.ask("/offsets", "GET", places(topic, *partitions))[1]["offsets"]]

    def delete(self):
        equal(code(self.ask(method="DELETE")), 204, "delete")


def places(topic, *partitions):
    return {"partitions": [{"topic": topic, "partition": p} for p in partitions]}
