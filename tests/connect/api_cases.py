"""One day of requests to Kafka Connect's API, good and bad. The answers must be those of Connect 4.3.1, but for DIFFERENT.

RECORD=1 asks a real worker, and writes its answers to api_answers.json."""

import json
import os
import pathlib
import sys
import tempfile
import urllib.error
import urllib.request

from lib.broker import Broker
from lib.case import ROOT, case, check, equal, main, shorten, wait_for
from lib.connect import JSON, TIMEOUT, STRING, ConnectNode

ANSWERS = pathlib.Path(__file__).with_name("api_answers.json")
SOURCE = "org.apache.kafka.connect.file.FileStreamSourceConnector"
SINK = "org.apache.kafka.connect.file.FileStreamSinkConnector"
ROUTER = "org.apache.kafka.connect.transforms.RegexRouter"
TOMBSTONE = "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone"

# What ottla answers instead, by the step's name: the status, and words of the answer.
DIFFERENT = {
    # Bad input is the client's fault.
    "no such connector": (400, "run a Kafka Connect cluster"),
    "no class to validate": (400, "set connector.class"),
    "not JSON": (400, "the body is not JSON"),
    "no config": (400, "The body must look like"),
    "a list as a value": (400, "A list is a string with commas"),
    "a wrong initial state": (400, "RUNNING, PAUSED or STOPPED"),
    "a mistyped member": (400, "initialState"),
    # Connect ignores this key.
    "a mistyped key": (200, "Unknown configuration task.max. Did you mean tasks.max?"),
    # Connect accepts these, and its task fails.
    "a predicate that is not listed": (200, "It must be listed in predicates"),
    # Guards.
    "another cluster": (200, "may not change its clients' addresses"),
    "a file elsewhere": (200, "ottla.connect.allowed.paths"),
    # Connect still shows the trace of the failure that is over.
    "restart the failed task": (202, '"state":"RESTARTING"'),
    # What ottla lacks.
    "transactions by the clock": (200, "ottla supports only the value poll"),
    "loggers": (404, "error_code"),
}

# The keys whose type, need or default differ.
DIFFERENT_KEYS = {
    "file": "there is no standard input or output",
    "errors.deadletterqueue.topic.replication.factor": "the cluster's default, so that it works on one node",
    "connector.plugin.version": "Ignored",
    "topic.creation.enable": "a worker's key that many connectors have",
}


def states(connector, *tasks):
    return lambda answer: (answer.get("connector", {}).get("state"), *(t["state"] for t in answer.get("tasks", []))) == (connector, *tasks)


# ---- what is compared of an answer ----


def whole(answer):
    return answer


def usual(answer):
    """An error's message is free."""
    return {**answer, "message": "…"} if isinstance(answer, dict) and "error_code" in answer else answer


def members(answer):
    return sorted(answer)


def changed(answer):
    """Connect makes the tasks after it has answered."""
    return {**usual(answer), "tasks": "…"} if "tasks" in answer else usual(answer)


def positions(answer):
    """Ours also have what identifies the file."""
    return [(o["partition"], o["offset"]["position"]) for o in answer["offsets"]]


def messages(answer):
    """Of a validation."""
    values = [c["value"] for c in answer.get("configs", [])]
    return {"count": answer["error_count"], "errors": {v["name"]: v["errors"] for v in values if v["errors"]}} if values else usual(answer)


def wrong_keys(answer):
    return sorted(messages(answer)["errors"]) if "configs" in answer else usual(answer)


def form(answer):
    """Of a validation: its shape, and some values."""
    named = {c["value"]["name"]: c for c in answer["configs"]}
    shown = ("file", "topics", "tasks.max", "errors.tolerance", "transforms.r.regex", "transforms.r.negate", "predicates.p.type")
    return {"members": sorted(answer), "name": answer["name"], "errors": answer["error_count"],
            "definition": sorted(named["topics"]["definition"]), "value": sorted(named["topics"]["value"]),
            "values": {name: (named[name]["value"]["value"], named[name]["definition"]["type"]) for name in shown},
            "groups": [g for g in ("Common", "Transforms", "Error Handling", "Transforms: r", "Predicates: p") if g in answer["groups"]]}  # fmt: skip


def keys(answer):
    return {k["name"]: (k["type"], k["required"], k["default_value"]) for k in answer if k["name"] not in DIFFERENT_KEYS}


def classes(answer):
    """Each has others too."""
    return sorted((p["class"], p["type"], sorted(p)) for p in answer if p["class"] in (SOURCE, SINK, ROUTER, TOMBSTONE, JSON, STRING))


class Day:
    """Asks, and keeps what is compared: {step: [status, Location, answer]}."""

    def __init__(self, address, files, bootstrap):
        self.address, self.files, self.bootstrap = address, files, bootstrap
        self.kept, self.texts = {}, {}
        self.source = {"connector.class": "FileStreamSource", "file": f"{files}/in.txt", "topic": "lines"}
        self.sink = {"connector.class": SINK, "file": f"{files}/out.txt", "topics": "lines"}

    def send(self, request, body):
        method, path = request.split(" ")
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        asked = urllib.request.Request(self.address + path, data, {"Content-Type": "application/json"}, method=method)
        try:
            answer = urllib.request.urlopen(asked, timeout=TIMEOUT)  # pylint: disable=consider-using-with
        except urllib.error.HTTPError as e:
            answer = e
        with answer:
            text = answer.read().decode().replace(self.files, "FILES")
            return answer.status, answer.headers.get("Location", "").replace(self.address, ""), text

    def ask(self, step, request, body=None, keep=usual, until=None):
        def hide(members_of):
            return {name: "…" if name in ("worker_id", "version", "trace") else value for name, value in members_of.items()}

        def answered():
            status, location, text = self.send(request, body)
            answer = json.loads(text, object_hook=hide) if text else None
            if status == 409 and "already exists" not in text:  # a real worker is in a rebalance
                return None
            return (not until or (status == 200 and until(answer))) and (status, location, answer, text)

        check(step not in self.kept, f"two steps are called {step}")
        status, location, answer, self.texts[step] = wait_for(answered, step, TIMEOUT, 0.1)
        self.kept[step] = json.loads(json.dumps([status, location, None if answer is None else keep(answer)]))

    def validate(self, step, config, keep=messages):
        self.ask(step, f"PUT /connector-plugins/{config['connector.class']}/config/validate", {"name": "v", **config}, keep)

    def nothing_yet(self):
        self.ask("root", "GET /", keep=members)
        self.ask("health", "GET /health")
        self.ask("no connectors", "GET /connectors")
        self.ask("no connectors, expanded", "GET /connectors/?expand=status")
        self.ask("loggers", "GET /admin/loggers", keep=bool)
        for request in ("GET ", "DELETE ", "GET /config", "GET /status", "GET /tasks", "GET /tasks/0/status", "PUT /pause", "PUT /resume",
                        "PUT /stop", "POST /restart", "POST /restart?includeTasks=true", "POST /tasks/0/restart", "GET /offsets",
                        "DELETE /offsets", "GET /topics", "PUT /topics/reset"):  # fmt: skip
            self.ask(f"unknown: {request}", request.replace(" ", " /connectors/none"))
        self.ask("unknown: PATCH /config", "PATCH /connectors/none/config", {"topic": "t"})

    def plugins(self):
        self.ask("connectors' classes", "GET /connector-plugins", keep=classes)
        self.ask("all classes", "GET /connector-plugins?connectorsOnly=false", keep=classes)
        for name in ("FileStreamSource", SINK, "RegexRouter"):
            self.ask(f"keys of {name}", f"GET /connector-plugins/{name}/config", keep=keys)
        self.ask("keys of no class", "GET /connector-plugins/Nothing/config", keep=whole)

    def validation(self):
        source, sink = self.source, self.sink
        routed = {**sink, "transforms": "r", "transforms.r.type": ROUTER, "transforms.r.regex": "(.*)", "transforms.r.replacement": "x$1"}
        guarded = {**routed, "transforms.r.predicate": "p", "predicates": "p", "predicates.p.type": TOMBSTONE}

        self.validate("a form", guarded, form)
        self.validate("a right source", {**source, "exactly.once.support": "requested", "transaction.boundary": "poll"})
        self.validate("right overrides", {**sink, "consumer.override.auto.offset.reset": "latest"})
        self.validate("no topic", {"connector.class": SOURCE, "file": source["file"]}, wrong_keys)
        self.validate("no topics", {"connector.class": SINK, "file": sink["file"]})
        self.validate("topics twice", {**sink, "topics.regex": "l.*"})
        self.validate("a wrong pattern", {**sink, "topics": "", "topics.regex": "("}, wrong_keys)
        self.validate("dead letters in a circle", {**sink, "errors.deadletterqueue.topic.name": "lines"}, wrong_keys)
        self.validate("no tasks", {**sink, "tasks.max": 0})
        self.validate("a wrong choice", {**sink, "errors.tolerance": "some"})
        self.validate("wrong types", {**sink, "tasks.max": "many", "errors.log.enable": "yes"}, wrong_keys)
        self.validate("null", {**sink, "errors.log.enable": None})
        self.validate("no such converter", {**sink, "value.converter": "org.example.Converter"}, wrong_keys)
        self.validate("no such transformation", {**sink, "transforms": "r", "transforms.r.type": "org.example.Router"}, wrong_keys)
        self.validate("no type", {**sink, "transforms": "r"}, wrong_keys)
        self.validate("a transformation's key is missing", {k: v for k, v in routed.items() if not k.endswith("replacement")})
        self.validate("an alias twice", {**routed, "transforms": "r,r"}, wrong_keys)
        self.validate("a predicate that is not listed", {**routed, "transforms.r.predicate": "p"})
        self.validate("a mistyped key", {**sink, "task.max": "2"})
        self.validate("a key of no listed transformation", {**sink, "transforms.r.type": ROUTER})
        self.validate("a converter's key without the converter", {**sink, "value.converter.schemas.enable": "false"})
        self.validate("another cluster", {**source, "producer.override.bootstrap.servers": self.bootstrap})
        self.validate("a file elsewhere", {**source, "file": f"{self.files}-not/in.txt"})
        self.validate("transactions by the clock", {**source, "transaction.boundary": "interval"})
        self.validate("no such connector", {"connector.class": "org.example.Connector"})
        self.ask("two classes", "PUT /connector-plugins/FileStreamSink/config/validate", source, whole)
        self.ask("no class to validate", "PUT /connector-plugins/FileStreamSink/config/validate", {"name": "v"})

    def bad_creations(self):
        for step, body in {
            "not JSON": b'{"name": ',
            "no config": {"name": "a"},
            "no name": {"config": self.source},
            "a blank name": {"name": "  ", "config": self.source},
            "a control character": {"name": "a\tb", "config": self.source},
            "no class": {"name": "a", "config": {"topic": "t"}},
            "a foreign class": {"name": "a", "config": {"connector.class": "org.example.Connector"}},
            "a list as a value": {"name": "a", "config": {**self.sink, "topics": ["a", "b"]}},
            "a wrong initial state": {"name": "a", "config": self.source, "initial_state": "ASLEEP"},
            "a mistyped member": {"name": "a", "config": {**self.source, "tasks.max": 0}, "initialState": "PAUSED"},
        }.items():
            self.ask(step, "POST /connectors", body)
        self.ask("two names", "POST /connectors", {"name": "a", "config": {**self.source, "name": "b"}}, whole)
        self.ask("a wrong key", "POST /connectors", {"name": "a", "config": {**self.source, "tasks.max": 0}}, whole)
        self.ask("still no connectors", "GET /connectors")

    def a_source(self):
        at = "/connectors/in"
        config = {**self.source, "tasks.max": 1, "errors.log.enable": True}
        self.ask("create", "POST /connectors", {"name": " in ", "config": config}, changed)
        self.ask("running", f"GET {at}/status", until=states("RUNNING", "RUNNING"))
        self.ask("create again", "POST /connectors", {"name": "in", "config": config}, whole)
        for rest in ("", "/config", "/tasks", "/tasks/0/status", "/tasks/1/status", "/tasks/x/status", "/tasks-config"):
            self.ask(f"read {rest}", f"GET {at}{rest}")
        self.ask("expanded", "GET /connectors?expand=status&expand=info&expand=other")
        self.ask("its offsets", f"GET {at}/offsets", keep=positions, until=lambda a: [p for _, p in positions(a)] == [8])
        self.ask("its topics", f"GET {at}/topics", until=lambda a: a["in"]["topics"])
        self.ask("reset its topics", f"PUT {at}/topics/reset")

        self.ask("pause", f"PUT {at}/pause")
        self.ask("paused", f"GET {at}/status", until=states("PAUSED", "PAUSED"))
        self.ask("resume", f"PUT {at}/resume")
        self.ask("resumed", f"GET {at}/status", until=states("RUNNING", "RUNNING"))
        self.ask("restart what has failed", f"POST {at}/restart?includeTasks=true&onlyFailed=true")
        self.ask("restart with tasks", f"POST {at}/restart?includeTasks=true")
        self.ask("restarted", f"GET {at}/status", until=states("RUNNING", "RUNNING"))
        self.ask("restart", f"POST {at}/restart")
        self.ask("restart a task", f"POST {at}/tasks/0/restart")
        self.ask("restart no task", f"POST {at}/tasks/1/restart")

        self.ask("patch", f"PATCH {at}/config", {"errors.log.enable": None, "errors.tolerance": "all"},
                 lambda answer: {name: part for name, part in changed(answer).items() if name != "warnings"})  # fmt: skip
        self.ask("a wrong patch", f"PATCH {at}/config", {"topic": None})
        self.ask("another name", f"PUT {at}/config", {**self.source, "name": "other"}, whole)
        self.ask("patched", f"GET {at}/config")
        self.ask("replace", f"PUT {at}/config", self.source, changed)

    def a_sources_offsets(self):
        at = "/connectors/in"
        partition = {"filename": self.source["file"]}
        self.ask("alter while it runs", f"PATCH {at}/offsets", {"offsets": [{"partition": partition, "offset": {"position": 4}}]})
        self.ask("reset while it runs", f"DELETE {at}/offsets")
        self.ask("stop", f"PUT {at}/stop")
        self.ask("stopped", f"GET {at}/status", until=states("STOPPED"))
        self.ask("without tasks", f"GET {at}", until=lambda a: not a["tasks"])
        self.ask("no offsets to alter", f"PATCH {at}/offsets", {"offsets": []}, whole)
        self.ask("alter", f"PATCH {at}/offsets", {"offsets": [{"partition": partition, "offset": {"position": 4}}]})
        self.ask("altered", f"GET {at}/offsets")
        self.ask("reset", f"DELETE {at}/offsets")
        self.ask("none are left", f"GET {at}/offsets")

    def a_sink(self):
        at = "/connectors/out%20%C3%A4"
        partition = {"kafka_topic": "lines", "kafka_partition": 0}
        self.ask("create by PUT", f"PUT {at}/config", {**self.sink, "tasks.max": "2"}, changed)
        self.ask("two tasks", f"GET {at}/status", until=states("RUNNING", "RUNNING", "RUNNING"))
        self.ask("a sink's offsets", f"GET {at}/offsets", keep=lambda a: [(o["partition"], sorted(o["offset"])) for o in a["offsets"]],
                 until=lambda a: a["offsets"])  # fmt: skip
        self.ask("both names", "GET /connectors", keep=members)
        self.ask("stop the sink", f"PUT {at}/stop")
        self.ask("the sink is stopped", f"GET {at}/status", until=states("STOPPED"))
        self.ask("a wrong offset", f"PATCH {at}/offsets", {"offsets": [{"partition": {"kafka_topic": "lines"}, "offset": {"kafka_offset": 1}}]})
        self.ask("alter a sink's", f"PATCH {at}/offsets", {"offsets": [{"partition": partition, "offset": {"kafka_offset": 1}}]}, members)
        self.ask("a sink's are altered", f"GET {at}/offsets")
        self.ask("delete the sink", f"DELETE {at}")
        self.ask("it is gone", f"GET {at}")

    def a_failure(self):
        at = "/connectors/strict"
        config = {**self.sink, "value.converter": JSON, "value.converter.schemas.enable": "false"}
        self.ask("create it stopped", "POST /connectors", {"name": "strict", "config": config, "initial_state": "stopped"})
        self.ask("it begins stopped", f"GET {at}/status", until=states("STOPPED"))
        self.ask("start it", f"PUT {at}/resume")
        self.ask("lines are no JSON", f"GET {at}/status", until=states("RUNNING", "FAILED"))
        self.ask("restart the failed task", f"POST {at}/restart?includeTasks=true&onlyFailed=true")
        self.ask("delete the failed one", f"DELETE {at}")
        self.ask("delete the source", "DELETE /connectors/in")
        self.ask("no connectors again", "GET /connectors")

    def play(self):
        pathlib.Path(self.source["file"]).write_text("one\ntwo\n", encoding="ascii")
        for part in (self.nothing_yet, self.plugins, self.validation, self.bad_creations, self.a_source, self.a_sources_offsets, self.a_sink,
                     self.a_failure):  # fmt: skip
            part()
        return self


def record():
    sys.path.insert(0, os.path.join(ROOT, "tests", "apps"))
    from connect import Worker  # pylint: disable=import-outside-toplevel

    with tempfile.TemporaryDirectory() as files, Broker("ottla").start() as broker, Worker(files, broker.bootstrap, "day") as worker:
        day = Day(f"http://{worker.ready().id}", files, broker.bootstrap).play()
    lines = [f"{json.dumps(step)}: {json.dumps(kept, sort_keys=True)}" for step, kept in day.kept.items()]
    ANSWERS.write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="ascii")


@case(seconds=600, needs=())
def a_day_of_requests():
    if os.environ.get("RECORD"):
        record()
        return

    with ConnectNode({"ottla.connect.key.converter": STRING, "ottla.connect.value.converter": STRING}) as node:
        day = Day(node.address, node.files, node.bootstrap).play()
    recorded = json.loads(ANSWERS.read_text(encoding="ascii"))
    equal(list(day.kept), list(recorded), "the steps")

    wrong = []
    for step, ours in day.kept.items():
        if step in DIFFERENT:
            status, words = DIFFERENT[step]
            if ours == recorded[step] or ours[0] != status or words not in day.texts[step]:
                wrong.append(f"{step}: {shorten(ours)}, but meant to differ from {shorten(recorded[step])} by {status} {words!r}")
        elif ours != recorded[step]:
            wrong.append(f"{step}:\n   ottla   {shorten(ours, 3000)}\n   Connect {shorten(recorded[step], 3000)}")
    check(not wrong, "\n".join(wrong))


@case(needs=())
def browsers_programs_and_foreign_pages():
    """GET / is the console for a browser only, and a page of another site can change nothing."""
    java = "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"
    with ConnectNode() as node:
        for accept in ("*/*", "application/json", "application/json, text/html", java):
            check("kafka_cluster_id" in node.web.ask("/", headers={"Accept": accept})[1], f"GET / for {accept}")
        page = node.web.ask("/", headers={"Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"})[1]
        check("<html" in page, "a browser gets no console")

        config = {"connector.class": SINK, "file": node.path("out"), "topics": "t"}
        foreign = {"Origin": "http://localhost:1", "Content-Type": "text/plain"}
        equal(node.web.ask("/connectors", "POST", {"name": "a", "config": config}, foreign)[0], 403, "a foreign page's POST")
        equal(node.web.ask("/connectors", headers=foreign)[0], 403, "a foreign page's GET")
        equal(node.ask("GET", "/connectors"), (200, []), "connectors")

        # Each example of OpenAPI is a body that its route understands.
        paths = node.web.ask("/openapi.json")[1]["paths"]
        example = paths["/connectors"]["post"]["requestBody"]["content"]["application/json"]["example"]
        example["config"]["file"] = node.path("in")
        node.expect(201, "POST", "/connectors", example)
        patch = paths["/connectors/{connector}/config"]["patch"]["requestBody"]["content"]["application/json"]["example"]
        equal(node.change(example["name"], patch)["config"]["topic"], patch["topic"], "the patched topic")


if __name__ == "__main__":
    main()
