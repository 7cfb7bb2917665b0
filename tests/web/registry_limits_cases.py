"""Schemas and requests that would take all memory or time, in each format, on a web process that has little of either. Long chains of
references and large bodies are in registry_cases.py."""

import contextlib
import json
import resource
import select
import socket

from lib.broker import Broker
from lib.case import case, check, equal, main
from lib.subjects import Registry, create_topic, reference, version_record, write_topic
from lib.web import Web

INVALID, TOO_LARGE = 42201, 42209
PROTO = 'syntax = "proto3"; '


@contextlib.contextmanager
def capped(*options):
    """The web process must outlive the story, and still register."""
    with Broker("ottla") as broker, Web(broker.start().bootstrap, *options) as web:
        resource.prlimit(web.process.pid, resource.RLIMIT_DATA, (1 << 30, 1 << 30))
        resource.prlimit(web.process.pid, resource.RLIMIT_CPU, (30, 30))
        yield web
        check(Registry(web.address).register("afterwards", '"int"') < INVALID, "the next request")
        check(web.memory("VmHWM") < 300 << 20, "memory")


def refused(web, code, words, kind, schema, **more):
    r = Registry(web.address)
    equal(r.register("s", schema, schemaType=kind, **more), code, f"{kind} {schema[:60]}")
    check(words in r.own.message and len(r.own.message) < 2000, r.own.message[:2000])


@case(needs=())
def too_large_or_too_deep():
    with capped() as web:
        for kind, before, inmost, after in (("AVRO", '{"type":"array","items":', '"int"', "}"), ("JSON", '{"items":', "{}", "}"),
                                            ("PROTOBUF", "message M {", "", "}")):  # fmt: skip
            check(Registry(web.address).register(kind, before * 190 + inmost + after * 190, schemaType=kind) < INVALID, kind)
            for depth in (210, 200000):
                refused(web, INVALID, "deep", kind, before * depth + inmost + after * depth)
            refused(web, TOO_LARGE, "", kind, before + " " * (8 << 20) + inmost + after)
        refused(web, INVALID, "deep", "PROTOBUF", "option (o) = " + "{a:" * 200000 + "1" + "}" * 200000 + ";")
        refused(web, INVALID, "", "JSON", json.dumps({"pattern": "(" * 200000 + ")" * 200000}))


@case(needs=())
def more_versions_than_the_cache_holds():
    """Only the first registration parses them all. Processor time shows it, whatever else the machine does."""
    def schema(version):
        return json.dumps({"title": f"v{version}", "properties": {f"p{i}": {} for i in range(3000)}})

    with capped() as web:
        create_topic(web.bootstrap)
        for first in range(1, 121, 10):
            write_topic(web.bootstrap, [version_record("s", v, v, schema(v), schemaType="JSON") for v in range(first, first + 10)])
        r = Registry(web.address)
        r.ask("GET", "/subjects")
        ticks = [web.processor_ticks()]
        for version in (121, 122):
            equal(r.register("s", schema(version), schemaType="JSON"), version, "a new version")
            ticks.append(web.processor_ticks())
        check(3 * (ticks[2] - ticks[1]) < ticks[1] - ticks[0], f"ticks of the processor: {ticks}")
        equal(r.register("s", json.dumps(json.loads(schema(1)), sort_keys=True), schemaType="JSON"), 1, "the first, spelled otherwise")


@case(needs=())
def references_in_circles():
    with capped() as web:
        create_topic(web.bootstrap)
        for first, kind, text in ((1, "JSON", '{{"$ref":"{}"}}'), (3, "PROTOBUF", 'import "{}";')):
            one, two = f"{kind}1", f"{kind}2"
            write_topic(web.bootstrap, [version_record(own, 1, first + n, text.format(other), schemaType=kind, references=[reference(other)])
                                         for n, (own, other) in enumerate(((one, two), (two, one)))])  # fmt: skip
            refused(web, INVALID, "circle", kind, text.format(one), references=[reference(one)])
            refused(web, INVALID, "", kind, text.format("s"), references=[reference("s")])
        loop = {"$ref": "#/definitions/a", "definitions": {"a": {"$ref": "#/definitions/b"}, "b": {"allOf": [{"$ref": "#/definitions/a"}]}}}
        refused(web, INVALID, "", "JSON", json.dumps(loop))


@case(needs=())
def nothing_is_fetched():
    with capped() as web, socket.create_server(("127.0.0.1", 0)) as bait:
        address = f"http://127.0.0.1:{bait.getsockname()[1]}"
        refused(web, INVALID, f"{address}/a.json", "JSON", json.dumps({"$ref": f"{address}/a.json"}))
        refused(web, INVALID, "b.json", "JSON", json.dumps({"$id": f"{address}/a.json", "items": {"$ref": "b.json"}}))
        for name in ("gone.proto", f"{address}/gone.proto"):
            refused(web, INVALID, name, "PROTOBUF", f'{PROTO}import "{name}"; message M {{ Gone g = 1; }}')
        equal(select.select([bait], [], [], 0)[0], [], "connections to the address")


@case(needs=())
def bodies_that_never_end():
    """One floods, and one stops short of its length."""
    with capped("-X", "ottla.rest.idle.timeout.ms=500") as web:
        for header, piece, status in ((b"Transfer-Encoding: chunked", b"100000\r\n%s\r\n" % (b"[" * 0x100000), 413),
                                      (b"Content-Length: 1000000000000", b"[" * 0x100000, 413), (b"Content-Length: 100", b"", None)):  # fmt: skip
            with socket.create_connection(("127.0.0.1", int(web.address.rsplit(":", 1)[1])), 30) as s:
                s.sendall(b"POST /subjects/s/versions HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n" % header)
                with contextlib.suppress(ConnectionError):
                    while piece:
                        s.sendall(piece)
                answer = s.recv(1000)
                equal(int(answer.split()[1]) if answer else None, status, f"the answer {answer!r} to {header!r}")


if __name__ == "__main__":
    main()
