"""HttpSink, against servers on loopback."""

import base64
import json
import os
import pathlib
import re
import tempfile
import threading

from lib.case import case, check, equal, main, wait_for
from lib.certificates import Authority
from lib.connect import TIMEOUT, PLAIN_JSON, STRINGS, ConnectNode, route
from lib.http_mock import HttpMock, response, server_context

DEAD_LETTERS = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": 1}


def sink(topic, url, more=None):
    return {"connector.class": "HttpSink", "topics": topic, "http.api.url": url, **PLAIN_JSON, **(more or {})}


def committed(node, name):
    return sum(o["offset"]["kafka_offset"] for o in node.offsets(name))


def wait_committed(node, name, offset):
    wait_for(lambda: committed(node, name) == offset, f"{name} to commit the offset {offset}", TIMEOUT, 0.2)


def sent(mock, prefix):
    return [r for r in mock.requests if r.target.startswith(prefix)]


def offsets_in_key(request):
    """The Idempotency-Key without its tag, which is random."""
    found = re.fullmatch(r"(.*)\+[0-9a-f]{16}", request.headers["Idempotency-Key"])
    check(found, f"no tag in {request.headers['Idempotency-Key']}")
    return found[1]


@case(seconds=240, needs=())
def requests():
    with ConnectNode({"log.retention.ms": -1}) as node, HttpMock(lambda _: response(204)) as mock:
        records = [{"key": '"a/b ü"', "value": '{"n":\n1.50}', "headers": {"h": "v"}, "timestamp": 1700000000000},
                   {"key": "7", "value": '"two"', "timestamp": 1700000000001}, {"key": "7", "value": None, "timestamp": 1700000000002}]  # fmt: skip
        node.produce("t", map(json.dumps, records), "-f", "json")
        sinks = {
            "one": sink("t", mock.url + "/one/${topic}/${key}?x=1", {"request.method": "put", "auth.type": "BASIC", "connection.user": "u",
                                                                     "connection.password": "p:w", "headers": "X-A: 1:2|x-b:b"}),
            "array": sink("t", mock.url + "/array", {"batch.max.size": 2, "auth.type": "BEARER", "bearer.token": "t0k"}),
            "lines": sink("t", mock.url + "/lines", {"batch.max.size": 9, "batch.json.as.array": False, "behavior.on.null.values": "ignore",
                                                     "format.output.fields": "value,key,offset,headers,timestamp,topic,partition"}),
            "text": sink("t", mock.url + "/text", {"request.body.format": "string", "headers": "content-type: text/csv", **STRINGS,
                                                   "batch.max.size": 9, "batch.max.bytes": 12}),
        }  # fmt: skip
        for name, config in sinks.items():
            node.create(name, config)
        for name in sinks:
            wait_committed(node, name, 3)

        one = sent(mock, "/one")
        equal([(r.method, r.target, r.body, offsets_in_key(r)) for r in one],
              [("PUT", "/one/t/a%2Fb%20%C3%BC?x=1", b'{"n":1.50}', "t+0+0-0"), ("PUT", "/one/t/7?x=1", b'"two"', "t+0+1-1"),
               ("PUT", "/one/t/7?x=1", b"null", "t+0+2-2")], "a request for each record")  # fmt: skip
        equal([one[0].headers[h] for h in ("Authorization", "X-A", "X-B", "Content-Type")],
              ["Basic " + base64.b64encode(b"u:p:w").decode(), "1:2", "b", "application/json"], "its headers")  # fmt: skip
        equal(len({r.connection for r in one}), 1, "connections")

        equal([(r.body, offsets_in_key(r), r.headers["Authorization"]) for r in sent(mock, "/array")],
              [(b'[{"n":1.50},"two"]', "t+0+0-1", "Bearer t0k"), (b"[null]", "t+0+2-2", "Bearer t0k")], "arrays")  # fmt: skip
        equal([(r.body.decode(), r.headers["Content-Type"]) for r in sent(mock, "/lines")],
              [('{"topic":"t","partition":0,"offset":0,"timestamp":"2023-11-14T22:13:20.000Z","key":"a/b ü","value":{"n":1.50},'
                '"headers":[{"key":"h","value":"v"}]}\n'
                '{"topic":"t","partition":0,"offset":1,"timestamp":"2023-11-14T22:13:20.001Z","key":7,"value":"two","headers":[]}\n',
                "application/x-ndjson")], "envelopes")  # fmt: skip
        equal([(r.body, r.headers.get_all("Content-Type")) for r in sent(mock, "/text")],
              [(b'{"n":\n1.50}\n', ["text/csv"]), (b'"two"\nnull\n', ["text/csv"])], "text, in batches of 12 bytes")  # fmt: skip

        shown = json.dumps(node.expect(200, "GET", "/connectors?expand=info"))
        check(not any(secret in shown for secret in ("p:w", "t0k", "1:2")), f"secrets in {shown}")


@case(seconds=240, needs=())
def a_server_that_is_away():
    """Each fault is waited out with the same request, and none makes a dead letter."""
    is_back, is_over = threading.Event(), threading.Event()
    faults = [lambda: response(429, Retry_After=2), lambda: b"", lambda: is_over.wait() and b"", lambda: response(408)]

    def answer(_):
        if not is_back.is_set():
            return response(503, b"private words", Connection="close")
        return faults.pop(0)() if faults else response(200, Connection="close")

    with ConnectNode() as node, HttpMock(answer, closes=True) as mock:
        node.produce("t", [1, 2])
        node.create("out", sink("t", mock.url + "/secret-path", {"http.request.timeout.ms": 3000, **DEAD_LETTERS}))
        trace = node.wait_trace("out", "503")["trace"]
        check("private" not in trace and "secret" not in trace, trace)
        equal(committed(node, "out"), 0, "the offset while it waits")

        first = len(mock.requests)
        is_back.set()
        check("secret" not in node.wait_trace("out", "does not answer")["trace"], "the URL is shown")
        wait_committed(node, "out", 2)
        is_over.set()

        got = [(r.body, offsets_in_key(r)) for r in mock.requests]
        equal(got, [(b"1", "t+0+0-0")] * (len(got) - 1) + [(b"2", "t+0+1-1")], "the requests")
        times = [r.time for r in mock.requests]
        check(len(got) >= first + 5 and times[-5] - times[-6] >= 2, f"Retry-After was not obeyed: {times}")
        equal(node.records("dead"), [], "dead letters")
        wait_for(lambda: "trace" not in node.status("out")["tasks"][0], "the cause to go", TIMEOUT)


@case(seconds=240, needs=())
def refusals():
    taken = {"/tolerant": [], "/strict": []}

    def answer(request):
        if request.target not in taken:
            return response(int(request.target[1:]), Location="/tolerant")
        numbers = json.loads(request.body)
        if {3, 6} & set(numbers):
            return response(422, b"private words")
        taken[request.target] += numbers
        return response(200)

    with ConnectNode() as node, HttpMock(answer) as mock:
        node.produce("t", range(8))
        node.create("tolerant", sink("t", mock.url + "/tolerant", {"batch.max.size": 8, **DEAD_LETTERS}))
        node.create("strict", sink("t", mock.url + "/strict", {"batch.max.size": 8}))
        for status in (302, 401, 404):
            node.create(f"s{status}", sink("t", f"{mock.url}/{status}", DEAD_LETTERS))

        wait_committed(node, "tolerant", 8)
        trace = node.wait_failed("strict")
        check("422" in trace and "offset 3" in trace and "private" not in trace, trace)
        equal(committed(node, "strict"), 3, "where the failed task stands")
        for status in (302, 401, 404):
            check(f"answers {status}" in node.wait_failed(f"s{status}"), f"the cause of {status}")

        equal(taken, {"/tolerant": [0, 1, 2, 4, 5, 7], "/strict": [0, 1, 2]}, "what the server has taken")
        equal([str(r["value"]) for r in node.records("dead")], ["3", "6"], "dead letters")


@case(seconds=240, needs=())
def bulk_is_repeated_by_item():
    """vectordotdev/vector #11359: _bulk says 200, and 429 for single documents."""
    documents, statuses = {}, {1: [429, 503], 2: [400], 3: [429]}

    def answer(request):
        lines = [json.loads(line) for line in request.body.splitlines()]
        items = []
        for action, document in zip(lines[::2], lines[1::2], strict=True):
            name, faults = action["create"]["_id"], statuses.get(document["n"])
            status = faults.pop(0) if faults else 409 if name in documents else 201
            if status == 201:
                documents[name] = document["n"]
            items.append({"create": {"status": status}})
        is_lost = len(mock.requests) == 2
        return response(502) if is_lost else response(200, json.dumps({"errors": True, "items": items}).encode())

    with ConnectNode() as node, HttpMock(answer) as mock:
        node.produce("t", [json.dumps({"n": n}) for n in range(5)])
        node.create("out", sink("t", mock.url + "/${topic}/_bulk", {"request.body.format": "bulk", "batch.max.size": 9, **DEAD_LETTERS}))
        wait_committed(node, "out", 5)

        asked = [[json.loads(line)["n"] for line in r.body.splitlines()[1::2]] for r in mock.requests]
        equal(asked, [[0, 1, 2, 3, 4], [1, 3], [1, 3]], "the documents of each request")
        equal(sorted(documents.values()), [0, 1, 3, 4], "the index")
        equal([r["offset"] for r in node.records("dead")], [0], "dead letters")


@case(seconds=240, needs=())
def a_stop_ends_the_request_and_keeps_the_progress():
    is_over = threading.Event()

    def answer(request):
        if request.body == b"5":
            is_over.wait()
        return response(200)

    with ConnectNode() as node, HttpMock(answer) as mock:
        node.produce("t", range(8))
        node.create("out", sink("t", mock.url, {"http.request.timeout.ms": 3600000}))
        wait_for(lambda: len(mock.requests) == 6, "the request that hangs", TIMEOUT)
        node.stop("out")
        wait_committed(node, "out", 5)

        is_over.set()
        node.resume("out")
        wait_committed(node, "out", 8)
        equal([int(r.body) for r in mock.requests], [0, 1, 2, 3, 4, 5, 5, 6, 7], "the requests")


@case(seconds=240, needs=())
def guards_and_tls():
    """Only one port of loopback is allowed. A proxy in the environment would get round that."""
    with HttpMock(lambda _: response(200)) as other, tempfile.TemporaryDirectory() as folder:
        authority = Authority(folder)
        os.environ.update({name: other.url for name in ("http_proxy", "https_proxy", "all_proxy")}, no_proxy="127.0.0.1")
        context = server_context(authority.sign("/CN=server", hosts=["DNS:localhost"]))
        with HttpMock(lambda _: response(200), context) as mock, ConnectNode({"ottla.connect.allowed.hosts": f"127.0.0.1:{mock.port}"}) as node:
            trust = {"ssl.truststore.certificates": pathlib.Path(authority.certificate).read_text(encoding="ascii")}
            good = sink("t", f"https://localhost:{mock.port}/good", {**trust, "headers": "X-Key: k"})

            for key, value, words in (
                ("http.api.url", other.url, "allowed.hosts"),
                ("http.api.url", "file:///tmp/x", "Give a URL"),
                ("http.api.url", f"https://u:p@localhost:{mock.port}/", "connection.user"),
                ("http.api.url", "https://${key}/", "Only the path"),
                ("http.api.url", mock.url + "/${value}", "only variables"),
                ("headers", "X-A: a\r\nX-B: b", "number 1"),
                ("headers", "host: elsewhere", "Host cannot"),
                ("auth.type", "BEARER", "bearer.token"),
                ("ssl.truststore.certificates", "none", ""),
                ("format.output.fields", ",", "at least one"),
            ):
                problems = node.problems({**good, key: value})
                check(list(problems) == [key] and words in problems[key][0], f"{key}={value!r}: {problems}")

            node.produce("t", [1])
            node.create("good", good)
            node.create("untrusted", sink("t", f"https://localhost:{mock.port}/untrusted"))
            node.create("misnamed", sink("t", f"{mock.url}/misnamed", trust))
            wait_committed(node, "good", 1)
            for name in ("untrusted", "misnamed"):
                node.wait_trace(name, "certificate is not accepted")
            node.expect(400, "PATCH", route("good", "/config"), {"http.api.url": mock.url})  # the secret must be given again

            equal((mock.targets, other.targets), (["/good"], []), "the requests")


if __name__ == "__main__":
    main()
