"""The rights on connectors, which files and hosts they may reach, and secrets that never come back. Every file, server and address
here is the test's own."""

import base64
import json
import os
import pathlib
import select
import socket
import tempfile

from lib import s3
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, STRINGS, Connect, ConnectNode, ConnectWeb, route
from lib.http_mock import HttpMock, response
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, Web, allow

MASK = "[hidden]"
PROVIDERS = "ottla.connect.config.providers"


def file_source(path, **more):
    return {"connector.class": "FileStreamSource", "file": str(path), "topic": "lines", **STRINGS, **more}


def file_sink(path, **more):
    return {"connector.class": "FileStreamSink", "file": str(path), "topics": "lines", **STRINGS, **more}


def http_sink(url, more=None):
    return {"connector.class": "HttpSink", "http.api.url": url, "topics": "lines", **STRINGS, **(more or {})}


def refused(connect, config, key, words, status=400):
    """Neither validation nor creation lets it pass."""
    if status == 400:
        check(words in str(connect.problems(config).get(key)), lambda: f"{config}: {connect.problems(config)}")
    else:
        path = f"/connector-plugins/{config['connector.class']}/config/validate"
        check(words in connect.expect(status, "PUT", path, {"name": "refused", **config})["message"], f"validating {config}")
    message = connect.expect(status, "POST", "/connectors", {"name": "refused", "config": config})["message"]
    check(words in message, f"{config}: {message}")


@case(seconds=300, needs=())
def rights():
    """bob gets one right after another."""
    with (tempfile.TemporaryDirectory() as files, Guarded(**AUTHORIZER).start() as broker,
          ConnectWeb(broker.bootstrap, {"ottla.connect.allowed.paths": files}) as admin):  # fmt: skip
        admin.create("kept", file_sink(f"{files}/kept"), initial_state="STOPPED")
        own = {"ottla.connect.allowed.paths": files, "ottla.schemas.client.bootstrap.servers": broker.bootstrap,
               "ottla.schemas.client.security.protocol": "PLAINTEXT"}  # fmt: skip
        with Web(broker.guarded, *SCRAM, *(word for pair in own.items() for word in ("-X", "=".join(pair)))) as web:
            web.login = "Basic " + base64.b64encode(b"bob:b").decode()
            grant_one_by_one(admin, Connect(web, broker.bootstrap), files)


def grant_one_by_one(admin, bob, files):
    def grant(operation, name, until, **more):
        equal(admin.web.v3("acls", "POST", {**allow("User:bob", operation, name), **more})[0], 201, f"{operation} on {name}")
        wait_for(until, f"{operation} on {name} to take effect", TIMEOUT)

    def validates(config):
        return bob.ask("PUT", f"/connector-plugins/{config['connector.class']}/config/validate", {"name": "v", **config})[0] == 200

    sink, source = file_sink(f"{files}/out"), file_source(f"{files}/in")

    # The lists come from OpenAPI, so that a new route cannot be forgotten.
    documented = admin.web.ask("/openapi.json")[1]["paths"]
    routes = [(method.upper(), path.format(connector="kept", task=0, plugin="FileStreamSink"))
              for path, methods in documented.items() if path.startswith("/connector") for method in methods]  # fmt: skip
    reads = [r for r in routes if r[0] == "GET" and r[1].startswith("/connectors")]
    changes = [r for r in routes if r[0] != "GET"]
    equal((len(reads), len(changes)), (8, 13), "routes that read, and that change")

    for method, path in reads + changes:
        bob.expect(403, method, path, None if method == "GET" else sink)
    bob.expect(200, "GET", "/connector-plugins")

    grant("DESCRIBE", "kafka-cluster", lambda: bob.ask("GET", "/connectors") == (200, ["kept"]), resource_type="CLUSTER")
    for method, path in reads:
        bob.expect(404 if "/tasks/" in path else 200, method, path)
    for method, path in changes:
        check("ALTER" in bob.expect(403, method, path, sink)["message"], f"{method} {path}")

    grant("ALTER", "kafka-cluster", lambda: bob.ask("PUT", route("kept", "/stop"))[0] == 204, resource_type="CLUSTER")
    refused(bob, sink, None, "READ on the topic lines", 403)
    bob.expect(403, "PATCH", route("kept", "/config"), {"file": f"{files}/mine"})

    grant("READ", "lines", lambda: validates(sink))
    refused(bob, {**sink, "topics": "lines,other"}, None, "READ on the topic other", 403)
    refused(bob, {**sink, "errors.deadletterqueue.topic.name": "dead"}, None, "WRITE on the topic dead", 403)
    with HttpMock() as mock:
        hook = {"connector.class": "HttpSinkConnector", "topics": "lines", "http.api.url": mock.url}
        check(validates(hook), "without a reporter")
        refused(bob, {**hook, "reporter.bootstrap.servers": bob.bootstrap}, None, "WRITE on the topic refused-success", 403)
        refused(bob, {**hook, "reporter.error.topic.name": "of-${connector}"}, None, "WRITE on the topic of-refused", 403)
    refused(bob, source, None, "WRITE on the topic lines", 403)

    def by_pattern(pattern):
        return {**sink, "topics": "", "topics.regex": pattern}

    refused(bob, by_pattern("lines.*"), None, "all topics that begin with lines", 403)
    grant("READ", "shop-", lambda: validates(by_pattern("shop-.*")), pattern_type="PREFIXED")
    for pattern in ("shop-?.*", "shop-.*|lines", "sho.*", ".*", r"shop-\Q\E?.*"):
        refused(bob, by_pattern(pattern), None, "READ on all topics", 403)

    # CREATE is needed as long as the topic may have to be created.
    grant("WRITE", "lines", lambda: "CREATE" in bob.ask("PUT", route("bobs", "/config"), source)[1]["message"])
    refused(bob, source, None, "CREATE on the topic lines", 403)
    refused(bob, {**sink, "topics": "shop-a", "errors.deadletterqueue.topic.name": "lines"}, None, "CREATE on the topic lines", 403)
    admin.web.create("lines")
    wait_for(lambda: validates(source), "a source of a topic that exists", TIMEOUT)

    later = {"connector.class": "Scheduler", "topic": "lines", "input.topic": "due"}
    refused(bob, {**later, "topic": "other"}, None, "WRITE on the topic other", 403)
    for right, topic in ("READ", "due"), ("CREATE", "due"), *((r, t) for t in ("due.state", "due.dlq") for r in ("WRITE", "CREATE")):
        refused(bob, later, None, words := f"{right} on the topic {topic}", 403)
        grant(right, topic, lambda words=words: words not in str(bob.ask("PUT", "/connector-plugins/Scheduler/config/validate", later)))
    check(validates(later), "a scheduler, without WRITE on its input")

    routed = {**source, "transforms": "r", "transforms.r.type": "RegexRouter", "transforms.r.regex": "(.*)"}
    refused(bob, {**routed, "transforms.r.replacement": "other"}, None, "WRITE on the topic other", 403)
    refused(bob, {**routed, "transforms.r.replacement": "x-$1"}, None, "WRITE on all topics that begin with x-", 403)
    for pattern in (".*?", "l|lines", "l?(lines)?"):  # these leave the name's end after the replacement
        refused(bob, {**routed, "transforms.r.regex": pattern, "transforms.r.replacement": "lines"}, None, "topics that begin with lines", 403)
    check(validates({**routed, "transforms.r.regex": "li(.*)", "transforms.r.replacement": "lines"}), "a router to one topic")

    # Rows can choose their topic.
    unwrap = {**source, "transforms": "t", "transforms.t.type": "ExtractNewRecordState"}
    outbox = {**source, "transforms": "t", "transforms.t.type": "EventRouter"}
    check(validates(unwrap), "without route.by.field")
    refused(bob, {**unwrap, "transforms.t.route.by.field": "kind"}, None, "WRITE on all topics", 403)
    refused(bob, outbox, None, "WRITE on all topics that begin with outbox.event.", 403)
    grant("WRITE", "outbox.", lambda: "CREATE on all" in bob.ask("PUT", route("bobs", "/config"), outbox)[1]["message"], pattern_type="PREFIXED")
    grant("CREATE", "outbox.", lambda: validates(outbox), pattern_type="PREFIXED")
    refused(bob, {**outbox, "transforms.t.route.topic.regex": "x(?<routedByValue>.*)"}, None, "WRITE on all topics", 403)

    with socket.create_server(("127.0.0.1", 0)) as server:
        changes = {"connector.class": "PostgresConnector", "database.hostname": "127.0.0.1", "database.port": server.getsockname()[1],
                   "database.user": "u", "database.dbname": "d", "topic.prefix": "lines"}  # fmt: skip
        refused(bob, changes, None, "WRITE on all topics that begin with lines.", 403)
        equal(select.select([server], [], [], 0)[0], [], "connections of a user without the rights")
        bob.expect(200, "PUT", "/connector-plugins/PostgresConnector/config/validate?target=false", {**changes, "topic.prefix": "outbox"})

    # A prefix does not cover what is denied within it.
    grant("READ", "shop-cards", lambda: not validates(by_pattern("shop-.*")), permission="DENY")
    refused(bob, by_pattern("shop-.*"), None, "READ on the topic shop-cards", 403)
    check(validates(by_pattern("shop-orders.*")), "a pattern beside the denied topic")
    admin.web.create("outbox.event.new")
    grant("CREATE", "outbox.event.new", lambda: not validates(outbox), permission="DENY", pattern_type="PREFIXED")
    grant("CREATE", "kafka-cluster", lambda: validates(outbox), resource_type="CLUSTER")
    grant("ALL", "outbox.event.pay", lambda: not validates(outbox), permission="DENY", pattern_type="PREFIXED")

    bob.create("bobs", sink, initial_state="STOPPED")
    equal(admin.ask("GET", "/connectors"), (200, ["bobs", "kept"]), "connectors")


@case(seconds=300, needs=())
def paths():
    with tempfile.TemporaryDirectory() as folder:
        top = pathlib.Path(folder).resolve()
        allowed, outside, logs = top / "allowed", top / "allowed-not", top / "allowed" / "node"
        for made in (logs, outside):
            made.mkdir(parents=True)
        (outside / "private").write_text("private\n")
        (allowed / "to-file").symlink_to(outside / "private")
        (allowed / "to-folder").symlink_to(outside)
        (allowed / "to-nothing").symlink_to(outside / "new")
        (allowed / "to-logs").symlink_to(logs / "data")

        with Broker("ottla", folder=str(logs)).start() as broker:
            with ConnectWeb(broker.bootstrap) as connect:
                refused(connect, file_source(allowed / "a"), "file", "connectors may use no files until ottla.connect.allowed.paths")
            with ConnectWeb(broker.bootstrap, {"ottla.connect.allowed.paths": allowed}) as connect:
                configure_paths(connect, allowed, outside)
                swap_paths(connect, allowed, outside)


def configure_paths(connect, allowed, outside):
    for path in (outside / "private", outside / "new", f"{allowed}/../allowed-not/private", f"{allowed}/none/../../allowed-not/private",
                 allowed / "to-file", allowed / "to-folder" / "new", allowed / "to-nothing", "allowed/relative"):  # fmt: skip
        for config in (file_source(path), file_sink(path)):
            refused(connect, config, "file", "ottla.connect.allowed.paths")
    for path in ("node/data/meta.properties", "node/data/new", "node/data/new-0/00000000000000000000.log", "to-logs/new"):
        refused(connect, file_sink(allowed / path), "file", "in a log directory")
    for path in (allowed / "new", f"{allowed}//./new", f"{outside}/../allowed/new"):
        equal(connect.problems(file_source(path)), {}, f"problems of {path}")
    refused(connect, file_source(allowed / "new", topic="a b"), "topic", "A topic's name")
    equal(connect.ask("GET", "/connectors"), (200, []), "connectors")


def swap_paths(connect, allowed, outside):
    """The path leads out only after it has been accepted."""
    connect.produce("lines", ["one"])
    connect.create("in", file_source(allowed / "in", topic="stolen"), initial_state="STOPPED")
    connect.create("out", file_sink(allowed / "later" / "new"), initial_state="STOPPED")
    (allowed / "in").symlink_to(outside / "private")
    (allowed / "later").symlink_to(outside)

    for name in ("in", "out"):
        connect.resume(name)
        connect.wait_trace(name, "ottla.connect.allowed.paths")

    # Or only while its task runs.
    connect.create("running", file_sink(allowed / "running"))
    wait_for(lambda: (allowed / "running").exists() and (allowed / "running").read_text() == "one\n", "the first line", TIMEOUT)
    (allowed / "link").symlink_to(outside / "private")
    (allowed / "link").replace(allowed / "running")
    connect.produce("lines", ["two"])
    connect.wait_failed("running")

    equal((outside / "private").read_text(), "private\n", "the file outside")
    equal(connect.records("stolen"), [], "records from outside")
    equal(os.listdir(outside), ["private"], "files outside")


@case(seconds=300, needs=())
def hosts():
    with Broker("ottla").start() as broker, HttpMock(lambda _: response(200)) as mock, socket.create_server(("127.0.0.2", 0)) as other:
        other_url = f"http://127.0.0.2:{other.getsockname()[1]}/"
        with ConnectWeb(broker.bootstrap) as connect:
            connect.create("other", http_sink(other_url), initial_state="STOPPED")

        with ConnectWeb(broker.bootstrap, {"ottla.connect.allowed.hosts": f"127.0.0.1:{mock.port}"}) as connect, HttpMock() as unlisted:
            refused(connect, http_sink(other_url), "http.api.url", "ottla.connect.allowed.hosts")
            refused(connect, http_sink(unlisted.url), "http.api.url", f"port {unlisted.port}, is not allowed")
            database = {"connector.class": "JdbcSinkConnector", "topics": "lines", "connection.username": "u",
                        "connection.url": f"jdbc:postgresql://127.0.0.2:{other.getsockname()[1]}/d"}  # fmt: skip
            refused(connect, database, "connection.url", "ottla.connect.allowed.hosts")

            # The list has become shorter since this one was accepted.
            connect.produce("lines", ["one"])
            connect.resume("other")
            check("ottla.connect.allowed.hosts" in connect.wait_failed("other"), "its trace")

            connect.create("listed", http_sink(mock.url))
            wait_for(lambda: mock.requests, "a request to the allowed host", TIMEOUT)
            equal((select.select([other], [], [], 0)[0], unlisted.requests), ([], []), "connections to hosts that are not allowed")


@case(seconds=300, needs=())
def topics_of_the_state():
    names = {"config": "own-configs", "offset": "own-offsets", "status": "own-status"}
    with ConnectNode({f"ottla.connect.{kind}.storage.topic": name for kind, name in names.items()}) as node:
        source, sink = file_source(node.path("in")), file_sink(node.path("out"))
        for topic in ("own-configs", "__ottla_connect_configs"):
            refused(node, {**sink, "topics": f"lines, {topic}"}, "topics", f"No connector may read {topic}")
        for topic in names.values():
            refused(node, {**source, "topic": topic}, "topic", "No connector may write")
            refused(node, {**sink, "errors.deadletterqueue.topic.name": topic}, "errors.deadletterqueue.topic.name", "No connector may write")

        pathlib.Path(node.path("in")).write_text("stray\n", encoding="ascii")
        router = {"transforms": "r", "transforms.r.type": "RegexRouter", "transforms.r.regex": "(.*)", "transforms.r.replacement": "own-$1"}
        for topic in names.values():
            node.create(topic, {**source, **router, "topic": topic.removeprefix("own-")})
        for topic in names.values():
            check(f"No connector may write to {topic}" in node.wait_failed(topic), f"a router to {topic}")

        node.produce("own-lines", ["one"])
        node.create("all", {**sink, "topics": "", "topics.regex": "own-(configs|lines)"})
        offsets = wait_for(lambda: [o for o in node.offsets("all") if o["partition"]["kafka_topic"] == "own-lines"], "a commit", TIMEOUT)
        equal(node.offsets("all"), offsets, "the offsets of a pattern")
        equal(pathlib.Path(node.path("out")).read_text(encoding="utf-8"), "one\n", "what it has read")


class Listener(Connect):
    """Keeps every answer."""

    def __init__(self, node):
        super().__init__(node.web, node.bootstrap)
        self.heard = []

    def ask(self, method, path, body=None):
        answer = super().ask(method, path, body)
        self.heard.append(json.dumps(answer))
        return answer

    def read_all(self, name):
        for rest in ("", "/config", "/status", "/tasks", "/tasks/0/status", "/offsets", "/topics"):
            self.ask("GET", route(name, rest))
        self.expect(200, "GET", "/connectors?expand=info&expand=status&expand=progress")


@case(seconds=300, needs=())
def secrets():
    """Each has "s3cr3t" in it. They reach the target, and nobody else."""
    with tempfile.TemporaryDirectory() as folder, HttpMock(lambda _: response(200)) as mock, HttpMock(lambda _: response(200)) as second:
        vault = pathlib.Path(folder, "vault")
        vault.mkdir()
        (vault / "all.properties").write_text("token=s3cr3t-of-a-file\nnumber=s3cr3t-no-number\ntable=a.b.c.s3cr3t\n")
        (vault / "whole").write_text("s3cr3t-of-a-folder\n")
        pathlib.Path(folder, "private.properties").write_text("token=s3cr3t-outside\n")
        (vault / "link").symlink_to(f"{folder}/private.properties")
        os.environ.update(CONNECT_TOKEN="s3cr3t-of-a-variable", PRIVATE_TOKEN="s3cr3t-not-listed")
        providers = {PROVIDERS: "file,dir,env",
                     f"{PROVIDERS}.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
                     f"{PROVIDERS}.file.param.allowed.paths": vault,
                     f"{PROVIDERS}.dir.class": "DirectoryConfigProvider", f"{PROVIDERS}.dir.param.allowed.paths": vault,
                     f"{PROVIDERS}.env.class": "EnvVarConfigProvider", f"{PROVIDERS}.env.param.allowlist.pattern": "CONNECT_.*"}  # fmt: skip

        with ConnectNode(providers) as node:
            connect = Listener(node)
            keep_a_password(connect, mock, second)
            use_variables(connect, mock, vault)
            refuse_variables(connect, mock, vault)
            keep_variables_from_name_servers(connect, mock, vault)
            node.broker.stop()
            told = [text for text in (*connect.heard, node.broker.log_tail(100000)) if "s3cr3t" in text]
            equal(told, [], "answers and logs with a secret")


def next_login(connect, mock, header="Authorization"):
    """Sends a record, and returns the header with which it arrives."""
    word = f"record-{len(mock.requests)}"
    connect.produce("lines", [word])
    return wait_for(lambda: [r for r in mock.requests if word.encode() in r.body], "the record to arrive", TIMEOUT)[0].headers[header]


def keep_a_password(connect, mock, second):
    config = http_sink(mock.url, {"auth.type": "BEARER", "bearer.token": "s3cr3t-typed"})
    equal(connect.create("a", config)["config"]["bearer.token"], MASK, "the token in the answer")
    equal(next_login(connect, mock), "Bearer s3cr3t-typed", "the login")
    connect.read_all("a")

    # What was read can be sent back.
    shown = connect.expect(200, "GET", route("a", "/config"))
    equal(connect.problems(shown), {}, "problems of what was read")
    connect.stop("a")
    connect.wait_tasks("a", "STOPPED", 0)
    connect.expect(200, "PUT", route("a", "/config"), {**shown, "batch.max.size": "2"})
    connect.change("a", {"batch.max.size": None})
    connect.resume("a")
    equal(next_login(connect, mock), "Bearer s3cr3t-typed", "the login after two changes")

    # But it does not follow the connector elsewhere, or go to another one.
    moved = {**shown, "http.api.url": second.url}
    for method, path, body in (("PUT", route("a", "/config"), moved), ("PATCH", route("a", "/config"), {"http.api.url": second.url}),
                               ("PUT", route("b", "/config"), {**shown, "name": "b"})):  # fmt: skip
        check("bearer.token: Give the secret itself" in connect.expect(400, method, path, body)["message"], f"{method} {path}")
    equal(list(connect.problems(moved)), ["bearer.token"], "problems of another target")
    equal(second.requests, [], "requests to the other target")

    # Nor does it come back from a key that is refused.
    for more in ({"bearer.tokn": "s3cr3t-mistyped"}, {"consumer.override.sasl.jaas.config": 'x required password="s3cr3t";'},
                 {"http.api.url": mock.url.replace("//", "//user:s3cr3t@")}):  # fmt: skip
        equal(list(connect.problems({**config, **more})), list(more), "wrong keys")
        connect.expect(400, "PUT", route("b", "/config"), {**config, **more})

    # Nor does validation tell which characters it has.
    connect.change("a", {"headers": "X-Key: s3cr3t-typed"})
    shown = connect.expect(200, "GET", route("a", "/config"))
    equal(connect.problems({**shown, "header.separator": "3t-"}), connect.problems({**shown, "header.separator": "3t+"}), "two guesses")
    connect.delete("a")


def use_variables(connect, mock, vault):
    headers = f"X-All: ${{file:{vault}/all.properties:token}} ${{env:CONNECT_TOKEN}}"
    config = http_sink(mock.url, {"auth.type": "BEARER", "bearer.token": f"${{dir:{vault}:whole}}", "headers": headers})
    shown = connect.create("v", config)["config"]
    equal((shown["bearer.token"], shown["headers"]), (config["bearer.token"], MASK), "a variable alone, and with other text")
    equal(next_login(connect, mock), "Bearer s3cr3t-of-a-folder", "the login")
    equal(mock.requests[-1].headers["X-All"], "s3cr3t-of-a-file s3cr3t-of-a-variable", "the header")
    connect.read_all("v")

    # A task reads them anew.
    (vault / "whole").unlink()
    connect.restart("v")
    check(config["bearer.token"] in connect.wait_failed("v"), "the trace names the variable")
    connect.read_all("v")

    # A message that would quote the value has the variable instead.
    number = f"${{file:{vault}/all.properties:number}}"
    refused(connect, http_sink(mock.url, {"batch.max.size": number}), "batch.max.size", f"Invalid value {number}")
    url = f"jdbc:postgresql://127.0.0.1:{mock.port}/d?{number}=1"
    database = {"connector.class": "JdbcSinkConnector", "topics": "lines", "connection.username": "u", "connection.url": url}
    refused(connect, database, "connection.url", f"parameter {number} is not supported")

    # One that would quote only its beginning is not shown.
    folder = {"connector.class": "ObjectSink", "topics": "lines", "directory": "x" * 490 + number}
    refused(connect, folder, "directory", "The cause is not shown")

    # The API has not seen this value.
    (vault / "bucket").write_text("lake")
    bucket = {**folder, **s3.settings(mock.url), "directory": "", "s3.bucket.name": f"${{dir:{vault}:bucket}}"}
    connect.create("emptied", bucket, initial_state="STOPPED")
    (vault / "bucket").write_text("")
    connect.resume("emptied")
    check("Give either directory" in connect.wait_failed("emptied"), "the check at a task's start")


def refuse_variables(connect, mock, vault):
    for variable, words in ((f"${{file:{vault}/../private.properties:token}}", "param.allowed.paths"),
                            (f"${{file:{vault}/link:token}}", "param.allowed.paths"),
                            (f"${{dir:{vault}:link}}", "param.allowed.paths"),
                            (f"${{dir:{vault}:../private.properties}}", "param.allowed.paths"),
                            (f"${{file:{vault}/all.properties:none}}", "lacks that key"),
                            ("${env:PRIVATE_TOKEN}", "param.allowlist.pattern"),
                            ("${vault:a:b}", "is not listed")):  # fmt: skip
        refused(connect, http_sink(mock.url, {"auth.type": "BEARER", "bearer.token": variable}), "bearer.token", words)

    insert = {"transforms": "i", "transforms.i.type": "InsertHeader", "transforms.i.header": "h"}
    for key, more in (("topics", {}), ("errors.deadletterqueue.topic.name", {}), ("transforms.i.value.literal", insert)):
        refused(connect, http_sink(mock.url, {**more, key: "${env:CONNECT_TOKEN}"}), key, "cannot be used here")


def keep_variables_from_name_servers(connect, mock, vault):
    """To the guard 127.1 is a name. The system resolves it to loopback, and asks nobody."""
    host, words = f"${{dir:{vault}:host}}", "is resolved only if"
    url = f"http://{host}:{mock.port}/"
    (vault / "host").write_text("127.0.0.1")
    connect.create("moved", http_sink(url), initial_state="STOPPED")

    (vault / "host").write_text("127.1")
    sink = {"connector.class": "JdbcSinkConnector", "topics": "lines", "connection.username": "u"}
    source = {"connector.class": "PostgresConnector", "database.port": str(mock.port), "database.user": "u", "database.dbname": "d",
              "topic.prefix": "p"}  # fmt: skip
    refused(connect, {**sink, "connection.url": f"jdbc:postgresql://{host}:{mock.port}/d"}, "connection.url", words)
    refused(connect, {**source, "database.hostname": host}, "database.hostname", words)

    # libcurl would make an address of that one.
    (vault / "host").write_text("LOCALHOST")
    refused(connect, http_sink(url), "http.api.url", words)
    bucket = {"connector.class": "ObjectSink", "topics": "lines", **s3.settings(url), "s3.bucket.name": "lake"}
    refused(connect, bucket, "store.url", words)
    equal(connect.problems(http_sink(f"http://LOCALHOST:{mock.port}/{host}")), {}, "a variable after the host")

    connect.resume("moved")
    connect.wait_trace("moved", words)


@case(needs=())
def wrong_settings_of_the_server():
    """`ottla web` does not start with them."""
    with Broker("ottla").start() as broker:
        for settings, words in (({"ottla.connect.allowed.paths": "logs"}, "'logs' is not an absolute path"),
                                ({"ottla.connect.allowed.hosts": "127.0.0.1/33"}, "is not an address"),
                                ({PROVIDERS: "env", f"{PROVIDERS}.env.class": "EnvVarConfigProvider"}, "allowlist.pattern must be set")):  # fmt: skip
            options = " ".join(f"-X {key}={value}" for key, value in settings.items())
            said = run(["sh", "-c", f'"$0" web -b {broker.bootstrap} --listen HTTP://127.0.0.1:0 {options} 2>&1', ottla_binary()], status=1)
            check(words in said, f"{settings}: {said}")


if __name__ == "__main__":
    main()
