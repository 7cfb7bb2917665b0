"""REST v3's produce as a stream: each record is answered while the request goes on."""

import contextlib
import json
import os
import resource
import socket
import ssl
import subprocess
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor

from lib import bound, certificates
from lib.broker import Broker
from lib.case import case, check, equal, frozen, main, wait_for
from lib.rest import Consumer, ask, media
from lib.sasl import Guarded
from lib.web import SCRAM, Web


def record(text):
    return json.dumps({"value": {"type": "STRING", "data": text}}).encode()


class Stream:
    """A chunked POST on a socket of its own."""

    def __init__(self, web, topic="t", headers="", cluster=None):
        self.socket = socket.create_connection(("127.0.0.1", int(web.address.rsplit(":", 1)[1])), timeout=60)
        if web.address.startswith("https"):
            self.socket = ssl._create_unverified_context().wrap_socket(self.socket)  # pylint: disable=protected-access
        self.file = self.socket.makefile("rb")
        self.head = (f"POST /v3/clusters/{cluster or web.id}/topics/{topic}/records HTTP/1.1\r\nHost: localhost\r\n"
                     f"Transfer-Encoding: chunked\r\n{headers}\r\n").encode()  # fmt: skip
        self.socket.sendall(self.head)
        self.lines = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def send(self, *chunks):
        """b"" ends the body."""
        self.socket.sendall(b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in chunks))

    def status(self):
        status = int(self.file.readline().split()[1])
        headers = dict(line.decode().strip().lower().split(": ", 1) for line in iter(self.file.readline, b"\r\n"))
        self.lines = self.split(int(headers["content-length"]) if "content-length" in headers else None)
        return status

    def split(self, length):
        if length is not None:
            yield from map(json.loads, self.file.read(length).splitlines())
            return
        while size := int(self.file.readline(), 16):
            yield from map(json.loads, self.file.read(size + 2)[:-2].splitlines())
        self.file.readline()

    def codes(self):
        """Of the lines up to the end of the answer."""
        return [line["error_code"] for line in self.lines]


@contextlib.contextmanager
def a_web(*options, **more):
    with Broker("ottla") as broker, Web(broker.start().bootstrap, *options, **more) as web:
        web.create("t")
        yield web


def converse(web):
    with Stream(web) as stream:
        for offset in range(20):
            stream.send(record(str(offset)))
            if not offset:
                equal(stream.status(), 200, "status")
            equal(next(stream.lines)["offset"], offset, "offset")
        stream.send(b'{"value":{"type":"BINARY","data":"?"}}')
        equal(next(stream.lines)["error_code"], 400, "a wrong record")
        tricky = '}{"\\ \u00e9'
        for byte in record(tricky):
            stream.send(bytes([byte]))
        equal(next(stream.lines)["offset"], 20, "a record in single bytes")
        stream.send(b"\n", record("a") + record("b")[:9])
        equal(next(stream.lines)["offset"], 21, "the record before half a one")
        stream.send(record("b")[9:], b"")
        equal(stream.codes(), [200], "the rest")
    equal(web.messages("t", **{"from": 20, "partition": 0})[0]["value"], {"text": tricky}, "what has arrived")


@case(needs=())
def each_record_is_answered_before_the_next():
    with a_web() as web:
        converse(web)
        with Stream(web) as stream:
            equal(stream.status(), 200, "the header, for a client that waits for it")
            stream.send(record("x"))
            equal(next(stream.lines)["error_code"], 200, "code")
            equal(web.v3("topics/t", "DELETE")[0], 204, "delete")
            wait_for(lambda: web.v3("topics/t")[0] == 404, "the end of the topic")
            stream.send(record("x") * 2)
            equal([next(stream.lines)["error_code"] for _ in range(2)], [40403] * 2, "each record has its line")
            web.create("t")
            stream.send(record("x"), b"[1]", record("y"))
            equal(stream.codes(), [200, 400], "what is no record ends the answer")
        still_open = Stream(web)
        still_open.send(record("x"))
        equal(still_open.status(), 200, "a stream that the web process's end interrupts")
    with still_open:
        pass


@case(needs=())
def over_https():
    with tempfile.TemporaryDirectory() as folder:
        with a_web("--certificate", certificates.Authority(folder).sign("/CN=one"), listen="HTTPS://127.0.0.1:0") as web:
            converse(web)


@case(needs=())
def with_curl():
    """It sends Expect: 100-continue, and with `-T .` it reads while its input is idle."""
    with a_web() as web:
        command = ["curl", "-sN", "-X", "POST", "-T", ".", f"{web.address}/v3/clusters/{web.id}/topics/t/records"]
        with bound.popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0) as curl:
            for offset in range(3):
                curl.stdin.write(record("x"))
                equal(json.loads(curl.stdout.readline())["offset"], offset, "offset")
        equal(curl.returncode, 0, "curl's status")


@case(seconds=180, needs=())
def refusals():
    """A client that asks first is refused before it sends; another may finish its body."""
    expect = "Expect: 100-continue\r\n"
    with Guarded().start() as broker, Web(broker.bootstrap) as web, Web(broker.guarded, *SCRAM) as guarded:
        web.create("t")
        for way, topic, status in ((web, "none", 404), (guarded, "t", 401)):
            with Stream(way, topic, expect, web.id) as stream:
                equal(stream.status(), status, "instead of 100 Continue")
            with Stream(way, topic, "", web.id) as stream:
                stream.send(*[record("x" * 100000)] * 100, b"")
                equal((stream.status(), len(stream.codes())), (status, 1), "after a large body")
        for body in (b" ", b"{", b"7", b'{"a":}', b'{"a":"\n'):
            with Stream(web, headers=expect) as stream:
                equal(stream.status(), 100, "status")
                stream.send(body, b"")
                equal((stream.status(), stream.codes()), (400, [400]), f"{body}")
        with Stream(web, headers=expect) as stream:
            equal(stream.status(), 100, "status")
            stream.send(b'{"value":{"data":"', *[b"x" * (1 << 20)] * 65)
            equal((stream.status(), stream.codes()), (413, [413]), "a record without an end")
        equal(web.messages("t")[:-1], [], "records")


@case(seconds=240, needs=())
def a_long_stream_takes_little_memory():
    """More than any other body may have."""
    with a_web() as web, Stream(web) as stream:
        sender = threading.Thread(target=lambda: [stream.send(record("x" * 10000) * 100 if i < 70 else b"") for i in range(71)])
        sender.start()
        equal(stream.status(), 200, "status")
        equal([line["offset"] for line in stream.lines], list(range(7000)), "offsets")
        sender.join()
        check(web.memory("VmHWM") < 50 << 20, f"the web process has taken {web.memory('VmHWM') >> 20} MiB")


@case(needs=())
def idle_streams_take_no_threads():
    with a_web() as web, contextlib.ExitStack() as stack:
        for offset in range(200):
            stream = stack.enter_context(Stream(web))
            stream.send(record("x"))
            equal((stream.status(), next(stream.lines)["offset"]), (200, offset), "answer")
        threads = len(os.listdir(f"/proc/{web.process.pid}/task"))
        check(threads < 50, f"{threads} threads")
        stack.close()
        wait_for(lambda: len(os.listdir(f"/proc/{web.process.pid}/fd")) < 50, "the end of their sockets")


@case(seconds=120, needs=())
def clients_that_keep_the_web_process_waiting():
    with a_web("-X", "ottla.rest.idle.timeout.ms=3000") as web:
        with Stream(web) as stream:
            stream.send(record("x") + b'{"value":')
            equal((stream.status(), stream.codes()), (200, [200, 408]), "a record that never ends")
        with Stream(web) as stream, contextlib.suppress(ConnectionError):
            wrong = b'{"key":1}' * 10000  # each has an answer, and the broker no work
            for _ in range(2000):
                stream.send(wrong)
            check(False, "a client that never reads can send without end")
        check(web.memory("VmHWM") < 200 << 20, f"the web process has taken {web.memory('VmHWM') >> 20} MiB")


def objects(n):
    return b"[" + b"{}," * n + b"{}]"


@case(seconds=120, needs=())
def json_of_very_many_values_under_a_cap_on_memory():
    """Parsed, these 15 MB would take more than the web process may have."""
    many, v2 = objects(5_000_000), {"Content-Type": media("json")}
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        resource.prlimit(web.process.pid, resource.RLIMIT_DATA, (1 << 30, 1 << 30))
        web.create("t", configs=[{"name": "max.message.bytes", "value": "20000000"}])
        for path in ("/topics/t", f"/v3/clusters/{web.id}/topics/t/records:batch", "/api/moves"):
            equal(web.ask(path, "POST", b'{"records":%s}' % many, v2)[0], 413, path)
        with Stream(web) as stream:
            stream.send(b'{"value":{"type":"JSON","data":%s}}' % many, record('{"a":1}'), b"")
            equal((stream.status(), [line["error_code"] for line in stream.lines]), (200, [413, 200]), "a stream goes on")
        equal(web.v3("topics/t/records", "POST", record(many.decode()))[1]["error_code"], 200, "the same as a text")
        equal([r.get("error_code") for r in Consumer(web, "g").assign("t", 0).read(2)], [None, 42203], "a consumer of JSON")
        equal([line.get("offset") or line["end"] for line in web.messages("t", where="value.a = 1")], ["0", "all"], "a condition")
        check(web.memory("VmHWM") < 400 << 20, f"{web.memory('VmHWM') >> 20} MiB")


@case(seconds=120, needs=())
def large_requests_share_a_budget():
    """A request keeps its parsed body while the broker stands still."""
    body = b'{"records":[{"value":%s}]}' % objects(1_600_000)
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web, ThreadPoolExecutor(4) as pool:
        resource.prlimit(web.process.pid, resource.RLIMIT_DATA, (3 << 29, 3 << 29))
        web.create("t")
        with frozen(broker.process):
            asked = [pool.submit(ask, web, "/topics/t", "POST", body, "json") for _ in range(4)]
            wait_for(lambda: sum(one.done() for one in asked) >= 3, "refusals")
            equal(ask(web, "/topics/t", "POST", {"x": 1}, "json")[0], 422, "a small body is still parsed")
        equal(sorted(one.result()[0] for one in asked), [200, 503, 503, 503], "at once")
        equal(web.ask("/api/moves", "POST", body)[0], 400, "a route that keeps its body to the end")
        wait_for(lambda: ask(web, "/topics/t", "POST", body, "json")[0] == 200, "the budget to be free again")


if __name__ == "__main__":
    main()
