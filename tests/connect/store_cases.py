"""The three topics in which connectors are kept. Their records must be those of Kafka Connect 4.3.1.

RECORD=1 runs a real worker, and writes its records to store_records.json."""

import contextlib
import copy
import itertools
import json
import os
import pathlib
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

from lib import messages
from lib.broker import Broker, ottla_binary
from lib.case import ROOT, case, check, equal, main, run, wait_for
from lib.dead_port import dead
from lib.connect import JSON, TIMEOUT, STRINGS, Connect, ConnectNode, ConnectWeb, route

RECORDS = pathlib.Path(__file__).with_name("store_records.json")
SOURCE = "org.apache.kafka.connect.file.FileStreamSourceConnector"
SINK = "org.apache.kafka.connect.file.FileStreamSinkConnector"
TOPICS = {kind: f"story-{kind}" for kind in ("config", "offset", "status")}
SETTINGS = {"ottla.connect.group.id": "story", **{f"ottla.connect.{kind}.storage.topic": name for kind, name in TOPICS.items()}}
ODD_NAME = 'in "é" \U0001f600'
# What only Connect's workers tell each other.
AMONG_WORKERS = ("session-key", "tasks-fencing-")


class Story:
    """A source and a sink from their creation to their deletion, and what that leaves in the topics."""

    def __init__(self, connect, files):
        self.connect, self.files, self.kept = connect, files, {}

    def pairs(self, topic):
        return [[text and text.replace(self.files, "FILES") for text in (r["key"], r["value"])] for r in self.connect.records(topic)]

    def wait_state(self, name, state):
        wait_for(lambda: self.connect.ask("GET", route(name, "/status"))[1].get("connector", {}).get("state") == state, state, TIMEOUT)
        if state != "STOPPED":
            self.connect.wait_tasks(name, state)

    def statuses(self):
        """The newest of each key, in the order of their members. What differs between two runs is left as its type."""

        def general(value):
            varying = ("worker_id", "generation", "version", "discoverTimestamp")
            return [[k, general(v) if isinstance(v, dict) else type(v).__name__ if k in varying else v] for k, v in value.items()]

        return {key: general(json.loads(value)) for key, value in sorted(dict(self.pairs(TOPICS["status"])).items()) if value}

    def run_both(self):
        source, sink = os.path.join(self.files, "in.txt"), os.path.join(self.files, "out.txt")
        pathlib.Path(source).write_text("1\n2\n", encoding="ascii")
        self.connect.web.create("lines")
        self.connect.create(ODD_NAME, {"connector.class": SOURCE, "file": source, "topic": "lines", **STRINGS})
        self.wait_state(ODD_NAME, "RUNNING")
        self.connect.wait_records("lines", 2)

        errors = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead",
                  "errors.deadletterqueue.topic.replication.factor": "1", "errors.deadletterqueue.context.headers.enable": "true"}  # fmt: skip
        config = {"connector.class": SINK, "file": sink, "topics": "lines", **STRINGS, **errors}
        self.connect.create("out", {**config, "value.converter": JSON, "value.converter.schemas.enable": "false"})
        self.wait_state("out", "RUNNING")
        self.connect.produce("lines", ["{broken"], "--key", "k", "-H", "own=header")
        wait_for(lambda: len(self.statuses()) == 6, "the statuses of both, their tasks and their topics", TIMEOUT, 0.3)
        self.kept["statuses while running"] = self.statuses()

        [letter] = self.connect.wait_records("dead", 1)
        broken = self.connect.records("lines")[2]  # its offset is higher if the source had to abort a transaction
        equal(letter["timestamp"], broken["timestamp"], "the dead letter's timestamp")
        equal(letter["headers"]["__connect.errors.offset"], str(broken["offset"]), "the offset in the dead letter")
        varying = ("__connect.errors.offset", "__connect.errors.exception.message", "__connect.errors.exception.stacktrace")
        headers = [[name, bool(value) if name in varying else value] for name, value in letter["headers"].items()]
        self.kept["dead letter"] = [letter["key"], letter["value"], headers]

    def manage_source(self):
        self.connect.pause(ODD_NAME)
        self.wait_state(ODD_NAME, "PAUSED")
        self.connect.resume(ODD_NAME)
        self.wait_state(ODD_NAME, "RUNNING")
        self.connect.expect(202, "POST", route(ODD_NAME, "/restart?includeTasks=true&onlyFailed=true"))
        self.connect.stop(ODD_NAME)
        self.wait_state(ODD_NAME, "STOPPED")
        self.connect.expect(200, "DELETE", route(ODD_NAME, "/offsets"))

    def play(self):
        self.run_both()
        self.manage_source()
        self.connect.delete(ODD_NAME)
        self.connect.delete("out")
        wait_for(lambda: not self.statuses(), "the statuses to be deleted", TIMEOUT, 0.3)

        # Connect writes the keys of a task in the order of a Java HashMap, and ottla adds a member to a file's offset, which
        # may change while the position stays.
        configs = [pair for pair in self.pairs(TOPICS["config"]) if not pair[0].startswith(AMONG_WORKERS)]
        self.kept["configs"] = [[key, json.loads(value) if value and key.startswith("task-") else value] for key, value in configs]
        positions = [[key, value and json.loads(value)["position"]] for key, value in self.pairs(TOPICS["offset"])]
        self.kept["offsets"] = [position for position, _ in itertools.groupby(positions)]
        return self.kept


class RealConnect(Connect):
    """Asks a real worker, and `ottla web` only about topics. A worker refuses changes during a rebalance, and knows no
    status before the first one is written."""

    def __init__(self, worker, beside):
        super().__init__(beside.web, beside.bootstrap)
        self.api = copy.copy(beside.web)
        self.api.address = f"http://{worker.id}"

    def ask(self, method, path, body=None):
        def settled():
            answer = self.api.ask(path, method, body, {"Content-Type": "application/json"})
            return answer[0] not in (404, 409) and answer

        return wait_for(settled, f"{method} {path}", TIMEOUT, 0.3)


def record():
    sys.path.insert(0, os.path.join(ROOT, "tests", "apps"))
    from connect import Worker  # pylint: disable=import-outside-toplevel

    with tempfile.TemporaryDirectory() as files, Broker("ottla").start() as broker, Worker(files, broker.bootstrap, "story") as worker:
        with ConnectWeb(broker.bootstrap) as beside:
            kept = Story(RealConnect(worker.ready(), beside), os.path.realpath(files)).play()
    parts = [f"{json.dumps(name)}: {json.dumps(value, sort_keys=True)}" for name, value in kept.items()]
    RECORDS.write_text("{\n" + ",\n".join(parts) + "\n}\n", encoding="ascii")


@case(seconds=400, needs=())
def records_are_those_of_connect():
    if os.environ.get("RECORD"):
        record()
        return

    with ConnectNode(SETTINGS) as node:
        compare_with_connect(Story(node, node.files).play())


def compare_with_connect(kept):
    # Connect leaves the tasks' records of a deleted connector behind, with their passwords.
    equal({key: value for key, value in dict(kept["configs"]).items() if value is not None}, {}, "what the deletions have left")
    kept["configs"] = [[key, value] for key, value in kept["configs"] if value is not None or key.startswith(("connector-", "target-state-"))]

    for name, theirs in json.loads(RECORDS.read_text(encoding="ascii")).items():
        for our_item, their_item in zip(kept[name], theirs):
            equal(our_item, their_item, name)
        equal(kept[name], theirs, name)


def write_at_once(three_webs, configs_topic):
    """One creation of a name succeeds, and no change of a key is lost."""
    config = {"connector.class": "HttpSink", "http.api.url": f"http://{dead().address}/", "topics": "t", **STRINGS}
    keys = [f"consumer.override.{key}" for key in ("fetch.max.bytes", "fetch.min.bytes", "fetch.max.wait.ms", "request.timeout.ms",
                                                   "session.timeout.ms", "max.poll.records")]  # fmt: skip
    webs, names = three_webs * 2, [f"race-{i}" for i in range(5)]
    with ThreadPoolExecutor(6) as pool:
        for name in names:
            body = {"name": name, "config": config, "initial_state": "STOPPED"}
            answers = pool.map(lambda web, body=body: web.ask("POST", "/connectors", body)[0], webs)
            equal(sorted(answers), [201] + [409] * 5, f"six equal creations of {name}")

            list(pool.map(lambda web, key, name=name: web.change(name, {key: "7"}), webs, keys))
            for web in three_webs:
                stored = web.expect(200, "GET", route(name, "/config"))
                equal([stored.get(key) for key in keys], ["7"] * 6, f"six changes of {name}")

    written = [r for r in webs[0].records(configs_topic) if r["key"].startswith("connector-race")]
    equal(len(written), len(names) * 7, "the records of the changes that have succeeded")


@case(seconds=300, needs=())
def many_writers_at_once():
    with ConnectNode() as node, ConnectWeb(node.bootstrap) as second, ConnectWeb(node.bootstrap) as third:
        write_at_once([node, second, third], "__ottla_connect_configs")


@case(seconds=600, needs=["java"])
def on_apache_kafka():
    with tempfile.TemporaryDirectory() as temporary, Broker("kafka").start() as broker, contextlib.ExitStack() as stack:
        files = os.path.realpath(temporary)
        webs = [stack.enter_context(ConnectWeb(broker.bootstrap, {**SETTINGS, "ottla.connect.allowed.paths": files})) for _ in range(3)]
        compare_with_connect(Story(webs[0], files).play())
        write_at_once(webs, TOPICS["config"])


def live_keys(node: ConnectNode, kind: str) -> set[str]:
    return {key for key, value in {r["key"]: r["value"] for r in node.records(TOPICS[kind])}.items() if value is not None}


def create_file_source(node: ConnectNode, name: str) -> None:
    pathlib.Path(node.path(name)).write_text("line\n", encoding="ascii")
    node.create(name, {"connector.class": SOURCE, "file": node.path(name), "topic": name, **STRINGS})
    node.wait_records(name, 1)


@case(seconds=300, needs=())
def a_deleted_source_leaves_nothing() -> None:
    with ConnectNode(SETTINGS) as node:
        for name in ("a", "a-0"):
            create_file_source(node, name)
        node.expect(202, "POST", route("a", "/restart?includeTasks=true"))
        node.produce(TOPICS["config"], ['task-former-0|{"properties":{}}', 'commit-former|{"tasks":1}'], "-k", "|")

        node.delete("a")
        equal(live_keys(node, "config"), {"connector-a-0", "task-a-0-0", "commit-a-0"}, "the configurations")

        reset = [ottla_binary(), "connector", "offsets", "a", "--reset", "--web", node.address, "-b", node.bootstrap]
        equal(run(reset), "deleted the offsets that a had left\n", "the reset")
        equal([json.loads(key)[0] for key in live_keys(node, "offset")], ["a-0"], "the offsets")
        node.expect(404, "DELETE", route("a", "/offsets"))


@case(seconds=300, needs=())
def statuses_do_not_outlive_their_subjects() -> None:
    with ConnectNode(SETTINGS) as node:
        create_file_source(node, "a")
        node.web.create("idle")
        kept = {"status-topic-idle:connector-a", "status-warnings-0-a"}
        left_over = {"status-topic-deleted:connector-a", "status-topic-idle:connector-former", "status-warnings-0-former"}
        messages.write(node, TOPICS["status"], [(key.encode(), b"{}", []) for key in kept | left_over])  # with an old timestamp

        node.broker.stop()
        node.start()
        wait_for(lambda: not live_keys(node, "status") & left_over, "the tombstones", TIMEOUT, 0.3)
        equal(live_keys(node, "status") & kept, kept, "the others")


@case(seconds=300, needs=())
def foreign_records_are_left_alone():
    """A cluster without connectors gets no topic and no group. A connector that another program writes is noticed."""
    with ConnectNode(SETTINGS) as node:

        def tool(*words):
            return run([ottla_binary(), *words, "-b", node.bootstrap])

        def write(kind, *pairs):
            node.produce(TOPICS[kind], [f"{key}|{value}" for key, value in pairs], "-k", "|")

        equal(node.expect(200, "GET", "/connectors?expand=status"), {}, "the connectors")
        node.expect(404, "PUT", route("none", "/pause"))
        check("story" not in tool("topic", "list") + tool("group", "list"), "a topic or a group has been made")

        for topic in TOPICS.values():
            node.web.create(topic, configs=[{"name": "cleanup.policy", "value": "compact"}])
        foreign = {"connector.class": "com.example.QueueSource", "name": "queue"}
        write("config", ("connector-queue", json.dumps({"properties": foreign})), ("commit-queue", '{"tasks":1}'),
              ("session-key", '{"key":"AAAA"}'), ("connector-broken", "{"))  # fmt: skip
        write("offset", ('["queue",{"name":"q"}]', '{"id":7}'))
        write("status", ("status-task-queue-0", '{"state":"RUNNING","trace":null,"worker_id":"10.0.0.1:8083","generation":9}'))
        before = {kind: node.records(topic) for kind, topic in TOPICS.items()}

        status = node.status("queue")
        equal((status["connector"]["state"], status["tasks"]), ("FAILED", []), "the foreign connector")
        check("com.example.QueueSource is not built into ottla" in status["connector"]["trace"], status)
        equal(node.status("broken")["connector"]["state"], "FAILED", "a record that is no JSON")
        equal(node.offsets("queue"), [{"partition": {"name": "q"}, "offset": {"id": 7}}], "its offsets")
        for method, rest in (("PUT", "/pause"), ("PUT", "/stop"), ("POST", "/restart"), ("DELETE", "/offsets")):
            node.expect(409, method, route("queue", rest))
        check("story" not in tool("group", "list"), "it has joined the group with nothing to run")

        pathlib.Path(node.path("a")).write_text("old\nnew\n", encoding="ascii")
        own = {"connector.class": SOURCE, "name": "file", "file": node.path("a"), "topic": "lines", **STRINGS}
        write("offset", (f'["file",{{"filename":"{node.path("a")}"}}]', '{"position":4}'))
        write("config", ("connector-file", json.dumps({"properties": own})))
        equal([r["value"] for r in node.wait_records("lines", 1)], ["new"], "the lines after the offset")
        node.wait_running("file")

        for kind, topic in TOPICS.items():
            now = [r for r in node.records(topic) if "file" not in r["key"]]
            equal(now, before[kind], f"the other records of {topic}")


@case(seconds=200, needs=())
def wrong_settings_and_topics():
    config = {"connector.class": "HttpSink", "http.api.url": f"http://{dead().address}/", "topics": "t"}
    with ConnectNode({"ottla.connect.group.id": "a b"}) as node:
        check("group.id: expected up to 249 letters" in node.expect(503, "GET", "/connectors")["message"], "a node's wrong setting")
        run([ottla_binary(), "web", "-b", node.bootstrap, "--listen", "HTTP://127.0.0.1:0", "-X", "ottla.connect.run.tasks=no"], status=1)

        node.web.create(TOPICS["offset"])
        with ConnectWeb(node.bootstrap, SETTINGS) as web:
            answer = web.expect(503, "PUT", route("a", "/config"), config)
            check("story-offset has cleanup.policy=delete" in answer["message"], answer)


main()
