"""HttpSinkConnector, which has the keys of Confluent's HTTP sink, against servers on loopback."""

import base64
import json
import tempfile
import threading
from pathlib import Path

from lib.case import case, check, equal, main, wait_for
from lib.certificates import Authority
from lib.connect import JSON, TIMEOUT, STRINGS, ConnectNode, route
from lib.http_mock import HttpMock, response, server_context
from lib.sinks import wait_committed

PARSED = {"value.converter": JSON, "value.converter.schemas.enable": False}
AS_JSON = {**PARSED, "request.body.format": "json"}


def sink(url, more=None):
    return {"connector.class": "io.confluent.connect.http.HttpSinkConnector", "topics": "t", "http.api.url": url, "retry.backoff.ms": 0,
            **STRINGS, **(more or {})}  # fmt: skip


def sent(mock, prefix):
    return [request for request in mock.requests if request.target.startswith(prefix)]


def node_that_allows(*mocks):
    return ConnectNode({"ottla.connect.allowed.hosts": ",".join(f"127.0.0.1:{mock.port}" for mock in mocks)})


def basic(login):
    return "Basic " + base64.b64encode(login).decode()


@case(seconds=300, needs=())
def requests():
    with ConnectNode() as node, HttpMock(lambda _: response(204)) as mock:
        headers = {"Trace": "7", "X-Key": "forged", "Content-Length": "1", "Split": "a\r\nb: c", "Idempotency-Key": "k",
                   "x-http-method-override": "DELETE"}  # fmt: skip
        records = [{"key": "$1", "value": '{"n": 1}'}, {"key": "b", "value": '{"n": 2}'}, {"key": "b", "value": None},
                   {"key": "b", "value": '{"n": 3}', "headers": headers}]  # fmt: skip
        node.produce("t", map(json.dumps, records), "-f", "json")

        batch, each = {"batch.max.size": 9}, ['{"n": 1}', '{"n": 2}', '{"n": 3}']
        sinks = {
            "default": ({"headers": "X-Key: own", "auth.type": "BASIC", "connection.user": "u", "connection.password": "p"}, each),
            "java": (PARSED, ["{n=1}", "{n=2}", "{n=3}"]),
            "quoted": ({"request.body.format": "json"}, [json.dumps([text]) for text in each]),
            "array": (AS_JSON, ['[{"n":1}]', '[{"n":2}]', '[{"n":3}]']),
            "field/${n}": ({**AS_JSON, "batch.json.as.array": False}, ['{"n":1}', '{"n":2}', '{"n":3}']),
            "wrapped": ({**AS_JSON, **batch, "batch.prefix": '{"a":', "batch.suffix": "}"}, ['{"a":[{"n":1},{"n":2}]}', '{"a":[{"n":3}]}']),
            "regex": ({**batch, "batch.separator": "\n", "regex.patterns": r"\D+~(\d)", "regex.replacements": "~${topic}:${key}=$1"},
                      ["t:$1=1\nt:b=2", "t:b=3"]),
            "keyed": ({**batch, "batch.key.pattern": "${key}"}, each),
            "delete/${key}": ({"behavior.on.null.values": "delete", "request.method": "put"}, [*each[:2], "", each[2]]),
        }  # fmt: skip
        for path, (more, bodies) in sinks.items():
            name = path.partition("/")[0]
            node.create(name, sink(f"{mock.url}/{path}", more))
            wait_committed(node, name, 4)
            equal([request.body.decode() for request in sent(mock, f"/{name}")], bodies, name)

        equal([request.target for request in sent(mock, "/field")], ["/field/1", "/field/2", "/field/3"], "a field in the URL")
        equal([request.method for request in sent(mock, "/delete/b")], ["PUT", "DELETE", "PUT"], "a tombstone")
        node.wait_trace("java", "request.body.format=json")
        node.wait_trace("quoted", "in quotes")
        last = sent(mock, "/default")[-1].headers
        equal([last.get_all(name) for name in (*headers, "Authorization")],
              [["7"], ["own"], ["8"], None, ["k"], None, [basic(b"u:p")]], "headers")  # fmt: skip
        equal(node.web.v3("topics/default-success")[0], 404, "no reporter without its keys")


@case(seconds=300, needs=())
def errors_and_reports():
    secret = "a long key of the API"

    def answer(request):
        return response(int(request.body), b'"said" ' + request.headers.get("X-Key", "nothing").encode())

    def reports(topic):
        return [(record["headers"], record["value"]) for record in node.records(topic)]

    with HttpMock(answer) as mock, node_that_allows(mock) as node:
        node.produce("t", [200, 400, 503, 201])
        node.create("fail", sink(f"{mock.url}/fail", {"max.retries": 2, "reporter.bootstrap.servers": node.bootstrap}))
        check("offset 1 of t" in node.wait_failed("fail"), "the record that failed")
        equal([int(r.body) for r in sent(mock, "/fail")], [200, 400, 400, 400], "attempts")
        equal(node.offsets("fail")[0]["offset"], {"kafka_offset": 1}, "the offset")
        (origin, result), (failure, sentence) = reports("fail-success") + reports("fail-error")
        equal((origin["input_record_topic"], origin["input_record_offset"], result), ("t", "0", json.dumps('"said" nothing')), "a result")
        equal((failure["status_code"], failure["payload"], "code: 400" in sentence), ("400", "400", True), "an error")

        skipping = {"max.retries": 1, "retry.on.status.codes": "429,500-", "behavior.on.error": "log", "headers": f"Accept: */*|X-Key: {secret}",
                    "reporter.error.topic.name": "errors", "reporter.error.topic.value.format": "string",
                    "report.errors.as": "http_response"}  # fmt: skip
        node.create("log", sink(f"{mock.url}/log", skipping))
        wait_committed(node, "log", 4)
        equal([int(r.body) for r in sent(mock, "/log")], [200, 400, 503, 503, 201], "attempts")
        equal([(headers["input_record_offset"], value) for headers, value in reports("errors")], [(n, '"said" [hidden]') for n in "12"], "errors")
        wait_for(lambda: "skips the offsets 2 to 2" in node.broker.log_tail(1000), "the log", TIMEOUT)

        moved = {**node.expect(200, "GET", route("log", "/config")), "reporter.error.topic.name": "mine"}
        check("Give the secret" in node.expect(400, "PUT", route("log", "/config"), moved)["message"], "reports that go elsewhere")


@case(seconds=240, needs=())
def responses_are_hidden_by_default():
    with ConnectNode() as node, HttpMock(lambda request: response(int(request.body), b"private")) as mock:
        node.produce("t", [200, 400])
        node.create("out", sink(mock.url, {"max.retries": 0, "behavior.on.error": "log", "reporter.bootstrap.servers": node.bootstrap}))
        wait_committed(node, "out", 2)
        result, failure = node.records("out-success") + node.records("out-error")
        equal((result["value"], failure["headers"]["status_code"]), ('"[hidden]"', "400"), "the reports")
        check("private" not in str(failure), f"an error shows the response: {failure}")
        node.wait_trace("out", "ottla.connect.allowed.hosts")


@case(seconds=300, needs=())
def proxies():
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(folder)
        with (HttpMock(lambda _: response(200), server_context(authority.sign("/CN=server"))) as secure, HttpMock() as plain,
              HttpMock(lambda _: response(200), tunnels_to=secure.port) as proxy, HttpMock() as unlisted,
              node_that_allows(secure, plain, proxy) as node):  # fmt: skip
            node.produce("t", "a")
            through = {"http.proxy.host": "localhost", "http.proxy.port": proxy.port, "http.proxy.user": "u", "http.proxy.password": "p@"}
            trust = {"https.ssl.truststore.certificates": Path(authority.certificate).read_text()}
            for name, config in {"plain": sink(f"{plain.url}/a", through), "secure": sink(secure.url, through | trust)}.items():
                node.create(name, config)
                wait_committed(node, name, 1)
            equal(proxy.targets, [f"{plain.url}/a", f"127.0.0.1:{secure.port}"], "requests to the proxy")
            equal([r.headers["Proxy-Authorization"] for r in proxy.requests + secure.requests], [basic(b"u:p@")] * 2 + [None], "its login")

            node.create("untrusted", sink(secure.url, {**through, "max.retries": 0}))
            check("certificate" in node.wait_failed("untrusted"), "the tunnel's status 200 is no delivery")

            for more, words in (({"http.proxy.port": unlisted.port}, "allowed.hosts"), ({"http.api.url": unlisted.url}, "allowed.hosts"),
                                ({"http.proxy.host": proxy.url}, "http.proxy.port")):  # fmt: skip
                check(words in str(node.problems(sink(plain.url, through | more))), f"{more} is accepted")
            moved = {**node.expect(200, "GET", route("plain", "/config")), "http.proxy.port": plain.port}
            check("Give the secret" in node.expect(400, "PUT", route("plain", "/config"), moved)["message"], "another proxy")
            equal(plain.requests + unlisted.requests, [], "requests that bypass the proxy")


@case(seconds=240, needs=())
def a_stop_skips_no_record():
    released = threading.Event()
    with ConnectNode() as node, HttpMock(lambda _: released.wait() and response(200)) as mock:
        node.produce("t", ["a"])
        node.create("out", sink(mock.url, {"max.retries": 0, "behavior.on.error": "ignore", "http.request.timeout.ms": 3600000}))
        wait_for(lambda: mock.requests, "the request", TIMEOUT)
        node.restart("out")
        wait_for(lambda: len(mock.requests) >= 2, "the same request again", TIMEOUT)
        released.set()
        wait_committed(node, "out", 1)


@case(seconds=240, needs=())
def oauth_and_client_certificates():
    def issue(_):
        return response(200, json.dumps({"token": f"t{len(issuer.requests)}"}).encode())

    def answer(request):
        return response(401 if (request.body, request.headers["Authorization"]) == (b"c", "Bearer t1") else 200)

    with ConnectNode() as node, HttpMock(issue) as issuer, tempfile.TemporaryDirectory() as outside:
        authority = Authority(node.files)
        with HttpMock(answer, server_context(authority.sign("/CN=server"), authority)) as mock:
            node.produce("t", "abc")
            tls = {f"https.{key}": value for key, value in authority.settings(authority.sign("/CN=client")).items()}
            config = sink(mock.url, {**tls, "auth.type": "OAUTH2", "oauth2.token.url": issuer.url, "oauth2.client.id": "id", "max.retries": 0,
                                     "oauth2.client.secret": "s&", "oauth2.token.property": "token"})  # fmt: skip
            node.create("header", config)
            wait_committed(node, "header", 3)
            equal([r.headers["Authorization"] for r in mock.requests], ["Bearer t1"] * 3 + ["Bearer t2"], "a token that is revoked")

            node.create("form", {**config, "oauth2.client.auth.mode": "url", "oauth2.client.scope": ""})
            wait_committed(node, "form", 3)
            equal([(r.headers["Authorization"], r.body) for r in issuer.requests[1:]],
                  [(basic(b"id:s%26"), b"grant_type=client_credentials&scope=any"),
                   (None, b"grant_type=client_credentials&client_id=id&client_secret=s%26")], "requests for tokens")  # fmt: skip

            stolen = {**config, "https.ssl.keystore.location": Authority(outside).sign("/CN=node")}
            check("allowed.paths" in str(node.problems(stolen)), "a key outside the allowed paths")


@case(seconds=240, needs=())
def a_token_server_decodes_the_login_or_does_not():
    encoded, plain = basic(b"urn%3Aapp:a%2Bb%2F%25%20c"), basic(b"urn:app:a+b/% c")

    def issue(request):
        is_right = request.headers["Authorization"] == {"/decodes": encoded, "/plain": plain}.get(request.target)
        return response(200, b'{"access_token": "t", "expires_in": 0}') if is_right else response(401)

    with ConnectNode() as node, HttpMock(issue) as issuer, HttpMock(lambda _: response(200)) as mock:
        node.produce("t", "ab")

        def logins(name, await_end):
            node.create(name, sink(mock.url, {"auth.type": "OAUTH2", "oauth2.token.url": f"{issuer.url}/{name}", "oauth2.client.id": "urn:app",
                                              "oauth2.client.secret": "a+b/% c"}))  # fmt: skip
            await_end(name)
            return [r.headers["Authorization"] for r in issuer.requests if r.target == f"/{name}"]

        equal(logins("decodes", lambda name: wait_committed(node, name, 2)), [encoded, encoded], "the logins for two tokens")
        equal(logins("plain", lambda name: wait_committed(node, name, 2)), [encoded, plain, plain], "those at a server that does not decode")
        equal(logins("neither", node.wait_failed), [encoded, plain], "those with a wrong secret")


@case(seconds=240, needs=())
def what_is_refused():
    with HttpMock() as mock, HttpMock() as unlisted, node_that_allows(mock) as node:
        config = sink(mock.url, {"regex.patterns": "a", "auth.type": "OAUTH2", "oauth2.token.url": mock.url, "oauth2.client.id": "id"})
        for key, value, words in (
            ("reporter.result.topic.name", "t", "the connector reads"), ("reporter.error.topic.name", "__consumer_offsets", "cluster's state"),
            ("reporter.error.topic.name", "${other}", "valid name"), ("retry.on.status.codes", "5xx", "ranges"), ("regex.patterns", "(", "regex"),
            ("regex.replacements", "$2", "replacement"), ("regex.replacements", "a~b", "each pattern"), ("http.proxy.host", "127.0.0.1", "proxy"),
            ("http.api.url", mock.url + "/${key", "brace"), ("oauth2.token.url", unlisted.url, "allowed.hosts"), ("oauth2.jwt.enabled", True, "JWT"),
            ("http.api.url", mock.url + "/${}", "needs a name"),
        ):  # fmt: skip
            problems = node.problems({**config, key: value})
            check(list(problems) == [key] and words in problems[key][0], f"{key}={value}: {problems}")

        equal(list(node.problems(sink(mock.url, {**AS_JSON, "batch.prefix": "["}))), ["batch.suffix"], "an array that stays open")
        own = {"connector.class": "HttpSink", "topics": "t", "http.api.url": mock.url, "batch.prefix": "["}
        check("HttpSinkConnector" in node.problems(own)["batch.prefix"][0], "a key of the other class")


if __name__ == "__main__":
    main()
