"""The schema registry's routes: answers and codes, rights, and limits. Its topic has registry_store_cases.py."""

import concurrent.futures
import contextlib
import hashlib
import json
import re
import resource
import socket
import struct
import tempfile
import time
import uuid
from urllib.parse import quote

from lib import identity
from lib.broker import Broker, free_port
from lib.case import case, check, equal, frozen, main, wait_for
from lib.sasl import Guarded
from lib.subjects import TYPE, Registry, avro, basic, compact, create_topic, reference, registry, version_record, write_topic
from lib.web import AUTHORIZER, SCRAM, Web, allow

ONE, TWO, THREE = avro("R", "a"), avro("R", "a", "b"), avro("R", "a", "b", "c")
BREAKS = avro("R", "a", needed="int")
RULE = {"name": "positive", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": "message.a > 0", "disabled": False}


def guid(*parts):
    return str(uuid.UUID(bytes=hashlib.md5(b"".join(p if isinstance(p, bytes) else p.encode() for p in parts)).digest()))


def body(schema, **more):
    return {"schema": schema, **more}


@case(needs=())
def subjects_versions_and_ids():
    with registry() as (r, _):
        equal(r.ask("POST", "/subjects/s/versions", body(json.dumps(json.loads(ONE), indent=2))),
              {"id": 1, "version": 1, "guid": guid(ONE)}, "no text")
        equal([r.register("s", TWO), r.register("s", ONE), r.register("t", TWO), r.register("a/b +%ü:", '{"type":"int"}')], [2, 1, 2, 3], "ids")
        full = {"subject": "s", "version": 2, "id": 2, "guid": guid(TWO), "schemaType": "AVRO", "schema": TWO, "deleted": False}
        equal(list(r.get("/subjects/s/versions/2")), ["subject", "version", "id", "guid", "schemaType", "schema", "ts", "deleted"], "members")
        r.expect(
            ("GET /subjects", ["a/b +%ü:", "s", "t"]),
            ("GET //subjects/?offset=1&limit=1", ["s"]),
            ("GET /subjects?subjectPrefix=t", ["t"]),
            ("GET /subjects?limit=x", 400),
            ("GET /subjects/a%2Fb%20+%25%C3%BC:/versions/1/schema", "int"),
            ("GET /subjects/s/versions", [1, 2]),
            *((f"GET /subjects/s/versions/{v}", full) for v in ("2", "latest", "-1")),
            *((f"GET /subjects/s/versions/{v}", 42202) for v in ("0", "-2", "x", "2147483648")),
            ("GET /subjects/s/versions/3", 40402),
            ("GET /subjects/none/versions", 40401),
            ("GET /subjects/none/versions/latest", 40401),
            ("POST /subjects/s", body(TWO, unknown=1), full),
            ("POST /subjects/s", body(THREE), 40403),
            ("POST /subjects/none", body(ONE), 40401),
            ("POST /subjects/s", body("{"), 42201),
            ("GET /schemas/ids/1?fetchMaxId=true", {"schema": ONE, "schemaType": "AVRO", "maxId": 3}),
            ("GET /schemas/ids/1/schema", json.loads(ONE)),
            ("GET /schemas/ids/2/subjects", ["s", "t"]),
            ("GET /schemas/ids/2/versions", [{"subject": "s", "version": 2}, {"subject": "t", "version": 1}]),
            *((f"GET /schemas/ids/9{part}", 40403) for part in ("", "/schema", "/subjects", "/versions")),
            ("GET /schemas/ids/x", 404),
            (f"GET /schemas/guids/{guid(TWO)}", {"schema": TWO, "subject": None}),
            (f"GET /schemas/guids/{guid(TWO)}/ids", [{"context": ".", "id": 2}]),
            (f"GET /schemas/guids/{guid(THREE)}", 40403),
            ("GET /schemas/guids/x/ids", []),
            ("GET /schemas/types", ["JSON", "PROTOBUF", "AVRO"]),
            *(("POST /subjects/s/versions", wrong, 42201)
              for wrong in ({"schema": "{"}, {"schema": 7}, body(ONE, schemaType="XML"), body(THREE, version=9))),
            *(("POST /subjects/s/versions", wrong, 400) for wrong in (b"{", b"[]", body({}), body(ONE, references=1), body(ONE, metadata=[]))),
            ("POST /subjects/s/versions", b"", 422),
            ("POST /subjects/new/versions", {}, 42201),
            *((f"POST /subjects/{name}/versions", body(ONE), 42208) for name in ("a%0Ab", "__GLOBAL", "%FF", ":.__GLOBAL:a", "x" * 5000)),
            ("PUT /subjects", {}, 405),
        )  # fmt: skip
        equal([(s["subject"], s["version"]) for s in r.get("/schemas?offset=1")], [("s", 1), ("s", 2), ("t", 1)], "all")
        equal([s["id"] for s in r.get("/schemas?latestOnly=true&subjectPrefix=s")], [2], "the latest")
        equal(r.get("/v1/metadata/id")["scope"]["clusters"]["kafka-cluster"], r.get("/")["kafka_cluster_id"], "the cluster")
        check(r.get("/v1/metadata/version")["version"], "a release")

        plain = "application/vnd.schemaregistry+json"
        for accept, wanted in (("*/*", TYPE), ("application/json, */*", "application/json"), (f"{TYPE};q=0.2, {plain}; q=0.9", plain),
                               ("text/html, *; q=.2", TYPE), ("text/html", None), ("application/json;q=0", None)):  # fmt: skip
            response = r.send("GET", "/subjects", headers={"Accept": accept})[0]
            equal((response.status, response.getheader("Content-Type")), (200, wanted) if wanted else (406, TYPE), accept)
        for encoding in ("utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"):
            r.expect(("PUT /config/e", '{"alias":"ü€😀"}'.encode(encoding), {"alias": "ü€😀"}))
        for sent, status in ((plain, 200), ("application/JSON; charset=utf-8", 200), ("application/octet-stream", 200), ("text/plain", 415)):
            equal(r.send("POST", "/subjects/s", body(ONE), {"Content-Type": sent})[0].status, status, sent)


@case(needs=())
def deletion_and_references():
    with registry() as (r, _):
        equal([r.register("s", text) for text in (ONE, TWO, THREE)], [1, 2, 3], "ids")
        r.expect(
            ("DELETE /subjects/s/versions/3?permanent=true", 40407),
            ("DELETE /subjects/s/versions/latest", 3),
            ("DELETE /subjects/s/versions/3", 40406),
            ("DELETE /subjects/s/versions/4", 40402),
            ("GET /subjects/s/versions/latest?deleted=true", {"version": 2}),
            ("GET /subjects/s/versions/3", 40402),
            ("GET /subjects/s/versions/3?deleted=true", {"id": 3, "deleted": True}),
            ("GET /schemas/ids/3", {"schema": THREE}),
            ("GET /schemas/ids/3/versions", []),
            ("GET /subjects/s/versions?deleted=true", [1, 2, 3]),
            ("GET /subjects/s/versions?deletedOnly=true", [3]),
            ("GET /subjects/s/versions?deletedAsNegative=true", [1, 2, -3]),
            ("POST /subjects/s", body(THREE), 40403),
            ("POST /subjects/s?deleted=true", body(THREE), {"version": 3}),
            ("POST /subjects/s/versions", body(THREE), {"id": 3, "version": 4}),
            ("GET /subjects/s/versions?deleted=true", [1, 2, 4]),
            ("PUT /config/s", {"compatibility": "NONE"}, {}),
            ("DELETE /subjects/s?permanent=true", 40405),
            ("DELETE /subjects/s", [1, 2, 4]),
            ("DELETE /subjects/s", 40404),
            ("GET /subjects", []),
            ("GET /subjects?deletedOnly=true", ["s"]),
            ("GET /subjects/s/versions", 40401),
            ("DELETE /subjects/s?permanent=true", [1, 2, 4]),
            ("DELETE /subjects/s", 40401),
            ("GET /schemas/ids/1", 40403),
            ("GET /config/s", 40408),
            ("POST /subjects/s/versions", body(ONE), {"id": 4, "version": 1}),
        )

        equal(r.register("L0", avro("L0", "a")), 5, "the lowest level")
        for n in range(1, 7):
            below = f"L{n - 1}"
            equal(r.register(f"L{n}", avro(f"L{n}", x=below), references=[reference(below, version=-1)]), 5 + n, f"level {n}")
        resolved = r.get("/schemas/ids/11?format=resolved")["schema"]
        equal(re.findall(r'"name":"(L\d)"', resolved), [f"L{n}" for n in range(6, -1, -1)], "the records in the resolved text")
        uses = body(avro("U", x="L6"), references=[reference("L6")])
        r.expect(
            ("GET /schemas/ids/11", {"references": [reference("L5")], "guid": guid(avro("L6", x="L5"), "L5L5", struct.pack(">i", 1))}),
            ("POST /subjects/L6", body(resolved), {"id": 11}),
            ("POST /subjects/L6/versions", body(resolved), {"id": 11}),
            ("POST /subjects/u/versions", body(avro("U", x="L6")), 42201),
            ("POST /subjects/u/versions", {**uses, "references": [reference("L6", version=2)]}, 42201),
            ("POST /subjects/u/versions", {**uses, "references": [{"name": "L6"}]}, 42201),
            ("GET /subjects/L5/versions/1/referencedby", [11]),
            ("DELETE /subjects/L5", 42206),
            ("DELETE /subjects/L5/versions/1", 42206),
            ("DELETE /subjects/L6", [1]),
            ("POST /subjects/u/versions", uses, 42201),
            ("GET /subjects/L5/versions/1/referencedby", []),
            ("GET /subjects/L5/versions/1/referencedby?deleted=true", [11]),
            ("DELETE /subjects/L5", [1]),
            ("DELETE /subjects/L5?permanent=true", 42206),
            ("GET /schemas/ids/11?format=resolved", {"schema": resolved}),
        )


@case(needs=())
def an_imported_protobuf_file_may_lack_an_import():
    """Confluent's registry accepts it, so it is among those that come from there."""
    text = 'syntax = "proto3";\n\nimport "%s";\n\nmessage M {\n  %s b = 1;\n}\n'
    base = {"schemaType": "PROTOBUF", "references": [reference("base.proto", "base")]}
    with registry() as (r, _):
        equal(r.register("base", 'syntax = "proto3"; message Base {}', schemaType="PROTOBUF"), 1, "the id")
        check(r.register("s", text % ("other.proto", "Base"), **base) == 42201 and "other.proto" in r.own.message, "a new one")
        r.expect(
            ("PUT /mode/s", {"mode": "IMPORT"}, {}),
            ("POST /subjects/s/versions", body(text % ("other.proto", "Base"), id=7, **base), {"id": 7}),
            ("PUT /mode/s", {"mode": "READWRITE"}, {}),
            ("GET /schemas/ids/7?findTags=*", {"schema": text % ("other.proto", "Base")}),
            ("POST /subjects/s/versions", body(text % ("base.proto", "int32"), **base), 40901),
            ("POST /subjects/s/versions", body(text % ("base.proto", "Base"), **base), {"version": 2}),
        )
        above = body(text % ("other.proto", "int32"), schemaType="PROTOBUF", references=[reference("s.proto", "s")])
        r.expect(("POST /subjects/above/versions", above, 42201))


@case(needs=())
def a_protobuf_file_ignores_the_types_that_it_does_not_import():
    def proto(text, **references):
        return body(f'syntax = "proto3"; {text}', schemaType="PROTOBUF", references=[reference(*pair) for pair in references.items()])

    with registry() as (r, _):
        r.expect(
            ("POST /subjects/inner/versions", proto("package a.b; message T { string s = 1; }"), {"id": 1}),
            ("POST /subjects/outer/versions", proto("package a; message T { int32 n = 1; }"), {"id": 2}),
            ("POST /subjects/between/versions", proto('import "inner";', inner="inner"), {"id": 3}),
        )
        for name, head, more in (("unused", "", {"inner": "inner"}), ("indirect", 'import "between";', {"between": "between"})):
            r.expect((f"POST /subjects/clash-{name}/versions", proto(f"package a.b; {head} message T {{}}", **more), {"version": 1}))
            check(isinstance(r.get(f"/subjects/clash-{name}/versions/1?format=serialized"), dict), f"{name}: a name that both have")
            for version, written in enumerate(("T t = 1;", ".a.T t = 1; int32 n = 2;"), 1):
                text = f'package a.b; import "outer"; {head} message M {{ {written} }}'
                r.expect((f"POST /subjects/{name}/versions", proto(text, outer="outer", **more), {"version": version}))


@case(needs=())
def levels_and_configurations():
    """Version 1 has a as a string, and version 2 has no a: a new a of another type conflicts only with version 1."""
    with registry() as (r, _):
        old, new = avro("R", a="string"), avro("R", "a")
        equal([r.register("s", old), r.register("s", avro("R"))], [1, 2], "ids")
        equal(r.register("s", BREAKS), 40901, "a required field")
        for word in ("READER_FIELD_MISSING_DEFAULT_VALUE", "needed", "oldSchemaVersion: 2", "compatibility: 'BACKWARD'"):
            check(word in r.own.message, r.own.message)
        yes, no = {"is_compatible": True}, {"is_compatible": False}
        r.expect(
            ("POST /compatibility/subjects/s/versions", body(new), {**yes, "messages": None}),
            ("POST /compatibility/subjects/s/versions/latest?verbose=true", body(new), {**yes, "messages": []}),
            ("POST /compatibility/subjects/s/versions/1", body(new), no),
            ("POST /compatibility/subjects/s/versions", body('{"type":"object"}', schemaType="JSON"), no),
            ("POST /compatibility/subjects/s/versions/3", body(new), 40402),
            ("POST /compatibility/subjects/none/versions", body(new), yes),
            ("POST /compatibility/subjects/none/versions/latest", body(new), yes),
            ("POST /compatibility/subjects/none/versions/1", body(new), 40402),
            ("POST /compatibility/subjects/s/versions/1", body("{"), 42201),
            ("POST /compatibility/subjects/s/versions/1?verbose=true", body("{"), no),
            ("GET /config", {"compatibilityLevel": "BACKWARD"}),
            ("PUT /config", {"compatibility": "sideways"}, 42203),
            ("PUT /config", {"compatibility": "backward_Transitive"}, {"compatibility": "BACKWARD_TRANSITIVE"}),
            ("POST /subjects/s/versions", body(new), 40901),
            ("GET /config/s", 40408),
            ("DELETE /config/s", 40401),
            ("GET /config/s?defaultToGlobal=true", {"compatibilityLevel": "BACKWARD_TRANSITIVE"}),
            ("PUT /config/s", {"normalize": True}, {"normalize": True, "compatibility": None}),
            ("POST /subjects/s/versions", body(new), 40901),
            ("DELETE /config", {"compatibilityLevel": "BACKWARD_TRANSITIVE"}),
        )
        # what each level says to a required field, and to the field that conflicts with version 1
        for level, verdicts in (("NONE", "yy"), ("BACKWARD", "ny"), ("BACKWARD_TRANSITIVE", "nn"), ("FORWARD", "yy"),
                                ("FORWARD_TRANSITIVE", "nn"), ("FULL", "ny"), ("FULL_TRANSITIVE", "nn")):  # fmt: skip
            r.expect(("PUT /config/s", {"compatibility": level}, {"compatibility": level, "normalize": True}))
            said = [r.ask("POST", "/compatibility/subjects/s/versions", body(text))["is_compatible"] for text in (BREAKS, new)]
            equal("".join("ny"[ok] for ok in said), verdicts, level)

        ordered, reversed_ = (compact({"type": "fixed", "name": "F", "size": 1, **more}) for more in ({"x": 1, "y": 2}, {"y": 2, "x": 1}))
        equal(r.register("n", reversed_, "?normalize=true"), r.register("m", ordered, "?normalize=true"), "normalized")
        r.expect(
            ("PUT /config/other", {"alias": "s"}, {"alias": "s"}),
            ("GET /subjects/other/versions/1", {"subject": "s"}),
            ("GET /schemas/ids/1?subject=other", {"subject": "s"}),
        )
        equal([(s["subject"], s["aliases"]) for s in r.get("/schemas?aliases=true&subjectPrefix=oth&latestOnly=true")], [("s", ["other"])], "aliases")
        r.expect(("PUT /config/other", {"alias": None}, {"alias": None}), ("GET /subjects/other/versions", 40401))


@case(needs=())
def metadata_and_rules():
    with registry() as (r, _):
        sent = {"properties": {"owner": "shop", "major": 1}, "tags": {"R.a": ["PII", "A"]}, "sensitive": [], "other": 1}
        kept = {"tags": {"R.a": ["A", "PII"]}, "properties": {"major": "1", "owner": "shop"}}
        rules = {"domainRules": [RULE]}
        digest = guid(ONE, "\1R.aAPIImajor1ownershop", "\1positiveCONDITIONWRITECELmessage.a > 0")

        def major(n):
            return {"properties": {"major": str(n)}}

        def reserved(names):
            return {"properties": {"confluent:reserved": names}}

        r.expect(
            ("POST /subjects/s/versions", body(ONE, metadata=sent, ruleSet=rules), {"id": 1, "guid": digest}),
            ("GET /schemas/ids/1", {"metadata": kept, "ruleSet": rules}),
            ("POST /subjects/t/versions", body(ONE), {"id": 2}),
            ("POST /subjects/s/versions", body(ONE), {"id": 1}),
            ("POST /subjects/s", body(ONE), {"id": 1}),
            ("POST /subjects/s/versions", body(TWO), {"id": 3}),
            ("GET /subjects/s/versions/2", {"metadata": kept, "ruleSet": rules}),
            ("POST /subjects/s/versions", {"metadata": major(2)}, {"id": 4, "version": 3}),
            ("GET /subjects/s/versions/3", {"schema": TWO, "metadata": major(2), "ruleSet": rules}),
            ("GET /subjects/s/metadata?key=major&value=1&key=owner&value=shop", {"version": 2}),
            ("GET /subjects/s/metadata?key=major&value=3", 40403),
            ("GET /subjects/none/metadata?key=major&value=1", 40401),
            ("PUT /config/s", {"compatibilityGroup": "major"}, {}),
            ("POST /subjects/s/versions", body(BREAKS, metadata=major(1)), 40901),
            ("POST /subjects/s/versions", body(BREAKS, metadata=major(3)), {"version": 4}),
            ("PUT /config/d", {"defaultMetadata": {"properties": {"a": "d", "b": "d"}}, "overrideMetadata": {"properties": {"c": "o"}},
                               "defaultRuleSet": rules}, {"defaultRuleSet": rules}),
            *[("POST /subjects/d/versions", body(ONE, metadata={"properties": {"b": "own", "c": "own"}}), {"version": 1})] * 2,
            ("GET /subjects/d/versions/1", {"metadata": {"properties": {"a": "d", "b": "own", "c": "o"}}, "ruleSet": rules}),
            ("POST /subjects/v/versions", body(ONE, version=1), {"version": 1}),
            ("POST /subjects/v/versions", body(TWO), {"version": 2}),
            ("POST /subjects/v", body(TWO), {"metadata": {"properties": {"confluent:version": "2"}}}),
            ("PUT /config/f", {"validateFields": True}, {}),
            ("POST /subjects/f/versions", body(ONE, metadata=reserved("b, z")), {"version": 1}),
            ("POST /subjects/f/versions", body(TWO), 40901),
            ("POST /subjects/f/versions", body(ONE, metadata=reserved("b")), 40901),
            *(("POST /subjects/w/versions", body(ONE, ruleSet=wrong), 42210)
              for wrong in ({"domainRules": [RULE, RULE]}, {"migrationRules": [RULE]}, {"domainRules": [{"name": "no type"}]})),
        )  # fmt: skip
        equal([s["subject"] for s in r.get("/schemas?ruleType=CEL&latestOnly=true")], ["d", "s"], "subjects with such a rule")


@case(needs=())
def modes_and_contexts():
    flawed = compact({"type": "record", "name": "R", "fields": [{"name": "a", "type": "int", "default": "none"}]})
    with registry() as (r, _):
        r.expect(
            ("POST /subjects/s/versions", body(ONE), {"id": 1}),
            ("GET /mode", {"mode": "READWRITE"}),
            ("GET /mode/s", 40409),
            ("DELETE /mode/s", 40401),
            ("PUT /mode", {"mode": "sleep"}, 42204),
            ("PUT /mode", {"mode": "FORWARD"}, 42204),
            ("POST /subjects/s/versions", body(TWO, id=7), 42205),
            ("PUT /mode", {"mode": "READONLY"}, {"mode": "READONLY"}),
            ("GET /mode/s?defaultToGlobal=true", {"mode": "READONLY"}),
            ("POST /subjects/s/versions", body(ONE), {"id": 1}),
            ("POST /subjects/s/versions", body(TWO), 42205),
            ("DELETE /subjects/s", 42205),
            ("PUT /config/s", {"compatibility": "NONE"}, 42205),
            ("PUT /mode/s", {"mode": "READWRITE"}, {}),
            ("POST /subjects/s/versions", body(TWO), {"id": 2}),
            ("PUT /mode", {"mode": "READONLY_OVERRIDE"}, {}),
            ("POST /subjects/s/versions", body(THREE), 42205),
            ("DELETE /mode?recursive=true", {"mode": "READONLY_OVERRIDE"}),
            ("GET /mode/s", 40409),
            ("PUT /mode", {"mode": "IMPORT"}, 42205),
            ("PUT /mode/s?force=true", {"mode": "IMPORT"}, {}),
            ("POST /subjects/s/versions", body(BREAKS), 42205),
            ("POST /subjects/s/versions", body(BREAKS, id=1, version=9), 42205),
            *[("POST /subjects/s/versions", body(BREAKS, id=100, version=9), {"id": 100, "version": 9})] * 2,
            ("POST /subjects/s/versions", body(ONE, id=50, version=5), {"id": 50, "version": 5}),
            ("POST /subjects/s/versions", body(flawed, id=60, version=6), {"id": 60}),
            ("POST /subjects/s", body(f" {flawed}"), {"id": 60}),
            ("POST /subjects/new/versions", body(flawed), 42201),
            ("GET /subjects/s/versions", [1, 2, 5, 6, 9]),
            ("DELETE /mode/s", {"mode": "IMPORT"}),
            ("POST /subjects/t/versions", body(THREE), {"id": 101}),
            ("DELETE /subjects/t", [1]),
            ("PUT /mode/t", {"mode": "IMPORT"}, {}),
            ("GET /schemas/ids/101", 40403),

            ("POST /subjects/:.eu:x/versions", body(TWO), {"id": 1}),
            ("POST /contexts/.eu/subjects/u/versions", body(avro("U", x="R"), references=[reference("R", "x")]), {"id": 2}),
            ("GET /contexts", [".", ".eu"]),
            ("GET /contexts?contextPrefix=.e", [".eu"]),
            ("GET /subjects", [":.eu:u", ":.eu:x", "s"]),
            ("GET /subjects?subjectPrefix=", ["s"]),
            ("GET /subjects?subjectPrefix=:*:x", [":.eu:x"]),
            ("GET /contexts/eu/subjects", [":.eu:u", ":.eu:x"]),
            ("GET /contexts/./subjects/:.:s/versions/1", {"subject": "s"}),
            ("GET /contexts/a:b/subjects", 400),
            ("POST /subjects/:.::.:s/versions", body(TWO), {"id": 2, "version": 2}),
            ("GET /schemas/ids/1", {"schema": ONE}),
            ("GET /contexts/.eu/schemas/ids/1", {"schema": TWO}),
            ("GET /schemas/ids/1?subject=x", {"schema": TWO}),
            ("GET /schemas/ids/1?subject=none", {"schema": ONE}),
            ("GET /schemas/ids/1?subject=:.eu:u", 40403),
            ("GET /subjects/x/versions/1", {"subject": ":.eu:x"}),
            ("POST /subjects/x", body(TWO), {"subject": ":.eu:x"}),
            ("GET /subjects/:.eu:u/versions/1?referenceFormat=qualified", {"references": [reference("R", ":.eu:x")]}),
            (f"GET /schemas/guids/{guid(TWO)}/ids", [{"context": ".", "id": 2}, {"context": ".eu", "id": 1}]),
            ("PUT /config/:.__GLOBAL:", {"compatibility": "FULL"}, {}),
            ("GET /config/:.eu:x?defaultToGlobal=true", {"compatibilityLevel": "FULL"}),
            ("PUT /contexts/.eu/config", {"compatibility": "NONE"}, {}),
            ("GET /config/:.eu:x?defaultToGlobal=true", {"compatibilityLevel": "NONE"}),
            ("GET /config/s?defaultToGlobal=true", {"compatibilityLevel": "FULL"}),
            ("DELETE /contexts/.eu", 42211),
            *((f"DELETE /contexts/.eu/subjects/{s}?permanent={p}", [1]) for s in "ux" for p in ("false", "true")),
            ("DELETE /contexts/.eu", None),
            ("GET /contexts", ["."]),
            ("POST /subjects/:.eu:x/versions", body(ONE), {"id": 3}),
        )  # fmt: skip


@case(seconds=120, needs=())
def the_rights_of_a_subject_are_those_of_its_topic():
    """The web process is the node's own, so it has the node's login. Nobody has a right on _schemas, and no other topic exists."""
    port = free_port()
    mechanisms = {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
                  "listener.name.guarded.oauthbearer.sasl.jaas.config":
                  'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="node";'}  # fmt: skip
    with Guarded(**AUTHORIZER, **mechanisms, **{"ottla.web.listeners": f"HTTP://127.0.0.1:{port}"}).start() as broker, Web(broker.bootstrap) as web:
        address = f"http://127.0.0.1:{port}"
        admin, alice, bob = Registry(web.address), Registry(address, basic("alice", "secret")), Registry(address, basic("bob", "b"))
        order = body(avro("Order", to="Address"), references=[reference("Address")])
        equal([admin.register("Address", avro("Address", "zip")), admin.register("pay-value", avro("Pay", "confidential"))], [1, 2], "ids")
        equal(admin.register("orders-value", **order), 3, "the id")
        equal(web.v3("acls", "POST", allow("User:alice", "READ", "orders"))[0], 201, "an ACL")
        broker.wait_for_log("console and REST on")
        wait_for(lambda: alice.get("/subjects") == ["orders-value"], "alice's subjects")

        names = {"subject": "pay-value", "version": "1", "id": "2", "guid": guid(avro("Pay", "confidential")), "context": ".c"}
        free = {"/subjects": [], "/schemas": [], "/contexts": ["."], "/config": {"compatibilityLevel": "BACKWARD"}, "/mode": {"mode": "READWRITE"}}
        tried = 0
        for route, methods in web.ask("/openapi.json")[1]["paths"].items():
            for method in (m.upper() for m, about in methods.items() if about["operationId"].startswith("sr_") and "/associations" not in route):
                path = re.sub(r"\{(\w+)\}", lambda m: names[m[1]], route)
                got = bob.ask(method, path, {"schema": ONE, "compatibility": "NONE", "mode": "READONLY"} if method in ("POST", "PUT") else None)
                tried += 1
                if route != "/schemas/types" and not route.startswith("/v1/"):
                    equal(got, free[route] if method == "GET" and route in free else 40301, f"bob: {method} {route}")
        equal(tried, 37, "routes")
        equal(bob.get("/subjects/none/versions/1"), 40301, "a subject that does not exist")

        alice.expect(
            ("GET /schemas/ids/3", {"schema": order["schema"]}),
            ("GET /subjects/Address/versions/1", {"id": 1}),
            ("GET /schemas/ids/1", {"subject": "Address"}),
            ("GET /schemas/ids/2", 40301),
            ("POST /subjects/orders-key/versions", body(ONE), 40301),
        )
        for operation in ("WRITE", "ALTER_CONFIGS"):
            equal(web.v3("acls", "POST", allow("User:alice", operation, "orders"))[0], 201, "an ACL")
        wait_for(lambda: alice.register("orders-key", ONE) == 4 and alice.ask("PUT", "/config/orders-key", {}) == {}, "the new rights")
        equal(admin.register("pay-key", ONE), 4, "the same schema")
        equal([admin.register(name, TWO) for name in ("pay-Two", ":.us:orders-Two")], [5, 1], "one schema in two contexts")
        equal([alice.get(f"/schemas/guids/{guid(TWO)}")["schema"], bob.get(f"/schemas/guids/{guid(TWO)}")], [TWO, 40301], "by guid")
        alice.expect(
            ("GET /schemas/ids/4", {"subject": "orders-key"}),
            ("GET /schemas/ids/4/subjects", ["orders-key"]),
            ("POST /subjects/:.eu:orders-com.acme.Order/versions", body(ONE), {"id": 1}),
            ("POST /subjects/orders-archive/versions", body(ONE), 40301),
            ("POST /subjects/orders-Spy/versions", body(avro("Spy", x="Pay"), references=[reference("Pay", "pay-value")]), 40301),
            ("POST /subjects/orders-Spy/versions", body(avro("Spy", x="Pay"), references=[reference("Pay", "pay-value", 2)]), 40301),
            *(("PUT /config/orders-Spy", {"alias": hidden}, 40301) for hidden in ("pay-value", ":.us:pay-value", "pay-later")),
            ("PUT /config/orders-Other", {"alias": "orders-key"}, {}),
            ("PUT /mode/orders-New", {"mode": "IMPORT"}, 40301),
            ("DELETE /subjects/orders-key", 40301),
        )
        admin.expect(("PUT /config/orders-Spy", {"alias": "pay-value"}, {}))
        alice.expect(("GET /subjects/orders-Spy/versions/1", 40301))
        for _ in range(100):  # so many that the HTTP thread answers, from what it remembers
            equal((alice.get("/schemas/ids/3")["version"], bob.get("/schemas/ids/3"), Registry(address).get("/schemas/ids/3")),
                  (1, 40301, 40101), "id 3")

        def token(user, seconds):
            claims = {"sub": user, "iat": int(time.time()) - 7200, "exp": int(time.time()) + seconds}
            return f"Bearer {identity.text({'alg': 'none'})}.{identity.text(claims)}."

        equal(Registry(address, token("alice", 3600)).get("/schemas/ids/3")["subject"], "orders-value", "with a token")
        equal([Registry(address, t).get("/schemas/ids/3") for t in (token("bob", 3600), token("alice", -3600), "Bearer a b")],
              [40301, 40101, 40101], "tokens")

        with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
            print(token("alice", 3600).split()[1], file=file, flush=True)
            own = ("-X", "sasl.mechanism=OAUTHBEARER", "-X", f"sasl.oauthbearer.token.endpoint.url=file:{file.name}")
            with Web(broker.guarded, *SCRAM[:2], *own) as other:
                equal([other.ask("/v3/clusters", headers={"Authorization": login})[0] for login in (basic("any", "thing"), token("bob", 3600))],
                      [401, 200], "at a web process that has a token of its own")
        with Web(broker.guarded, *SCRAM) as other:
            without = Registry(other.address, alice.login)
            check(without.get("/subjects") == 50001 and "ottla.schemas.client.sasl.username" in without.own.message, "a web process without a login")
        with Web(broker.guarded, *SCRAM, "-X", "ottla.schemas.client.sasl.username=bob", "-X", "ottla.schemas.client.sasl.password=b") as other:
            weak = Registry(other.address, alice.login)
            check(weak.get("/subjects") == 50001 and "Read, Write and Create" in weak.own.message, "a login without rights")
            equal(web.v3("acls", "POST", allow("User:bob", "READ", "_schemas"))[0], 201, "an ACL")
            wait_for(lambda: weak.get("/schemas/ids/3/subjects") == ["orders-value"], "the web process's new right")


@case(seconds=120, needs=())
def few_changes_wait_for_the_cluster_and_their_rights_are_checked_again():
    port = free_port()
    web_settings = {"ottla.web.listeners": f"HTTP://127.0.0.1:{port}", "ottla.rest.schemas.timeout.ms": "3600000"}
    with Guarded(**AUTHORIZER, **web_settings).start() as broker, Web(broker.bootstrap) as web:
        alice = Registry(f"http://127.0.0.1:{port}", basic("alice", "secret"))
        equal(web.v3("acls", "POST", allow("User:alice", "WRITE", "orders"))[0], 201, "an ACL")
        broker.wait_for_log("console and REST on")
        wait_for(lambda: alice.register("orders-value", ONE) == 1, "the right")
        equal(web.v3("acls?resource_type=TOPIC&pattern_type=ANY&operation=ANY&permission=ANY", "DELETE")[0], 200, "no ACL")
        wait_for(lambda: not web.v3("acls")[1]["data"], "the end of the right")
        with concurrent.futures.ThreadPoolExecutor(40) as pool:
            with frozen(broker.process):
                changes = [pool.submit(alice.register, "orders-value", TWO) for _ in range(40)]
                wait_for(lambda: sum(change.done() for change in changes) >= 23, "refusals", 50)  # one reads, and 16 wait
                equal(alice.register("orders-value", ONE), 1, "a known schema")
            equal(sorted(change.result() for change in changes), [40301] * 17 + [50002] * 23, "the answers")


@case(seconds=120, needs=())
def limits_under_a_cap_on_memory_and_time():
    with registry() as (r, web):
        resource.prlimit(web.process.pid, resource.RLIMIT_DATA, (1 << 30, 1 << 30))
        resource.prlimit(web.process.pid, resource.RLIMIT_CPU, (60, 60))
        create_topic(web.bootstrap)  # with the default limit of 1 MiB for a batch
        ring = [version_record(f"ring{n}", 1, n + 1, avro(f"N{n}", x=f"N{(n + 1) % 3}"),
                               references=[reference(f"N{(n + 1) % 3}", f"ring{(n + 1) % 3}")])
                for n in range(3)]  # fmt: skip
        chain = [version_record(f"C{n}", 1, 100 + n, avro(f"C{n}"), references=[reference(f"C{n - 1}")] if n else []) for n in range(2000)]
        # each of 40 levels refers to both schemas of the level below: 2^40 paths
        net = [version_record(f"{side}{n}", 1, 5000 + 2 * n + (side == "B"), avro(f"{side}{n}"),
                              references=[reference(f"{s}{n - 1}") for s in "AB" if n])
               for n in range(40) for side in "AB"]  # fmt: skip
        write_topic(web.bootstrap, ring + chain + net)
        equal(r.get("/schemas/ids/1")["references"], [reference("N1", "ring1")], "a schema in a circle, as it is stored")
        for refused, word in ((lambda: r.get("/schemas/ids/1?format=resolved"), "circle"),
                              (lambda: r.register("s", ONE, references=[reference("N0", "ring0")]), "circle"),
                              (lambda: r.register("s", ONE, references=[reference("C1999")]), "levels deep"),
                              (lambda: r.register("s", ONE, references=[reference("C0")] * 1001), "limit"),
                              (lambda: r.register("s", '{"type":"array","items":' * 100000 + '"int"' + "}" * 100000), ""),
                              (lambda: r.register("s", f'{{"$ref":"{web.address}/openapi.json"}}', schemaType="JSON"), ""),
                              (lambda: r.register("s", 'syntax = "proto3"; import "gone.proto"; message M { Gone g = 1; }',
                                                  schemaType="PROTOBUF"), "")):  # fmt: skip
            check(refused() == 42201 and word in r.own.message, lambda: r.own.message)
        equal(r.register("top", ONE, references=[reference("A39"), reference("B39")]), 5080, "many paths")
        r.expect(
            ("PUT /mode/C0?force=true", {"mode": "IMPORT"}, {}),
            *(("POST /subjects/C0/versions", body(ONE, id=9, version=1, references=[reference(name)]), 42201) for name in ("C0", "C5")),
            ("POST /subjects/s/versions", body(" " * (8 << 20) + ONE), 42209),
            ("POST /subjects/s/versions", b'{"x":[' + b"[]," * (6 << 20) + b"0]}", 42209),
            ("POST /subjects/s/versions", b'{"x":' + b"[" * 90000, 400),
            ("POST /subjects/s/versions", b" " * (30 << 20), 42209),
            ("POST /subjects/s/versions", body(ONE, metadata={"properties": {"a": "x" * (1 << 20)}}), 42209),
            ("PUT /config", {"defaultMetadata": {"tags": {"a": list(range(120000))}}}, 42209),
        )
        noise = compact({"type": "fixed", "name": "F", "doc": "".join(hashlib.md5(b"%d" % n).hexdigest() for n in range(100000)), "size": 1})
        check(r.register("noise", noise) == 42209 and "max.message.bytes" in r.own.message, "more than the topic takes")
        wide = avro("Wide", *(f"column_{n}" for n in range(25000)))
        equal((len(wide) > 1 << 20, r.register("wide", wide), r.get("/schemas/ids/5081")["schema"] == wide), (True, 5081, True), "a wide record")
        check(web.memory("VmHWM") < 400 << 20, "memory")
    with registry() as (r, _):
        equal((r.register("noise", noise), r.get("/schemas/ids/1")["schema"] == noise), (1, True), "3 MB in a topic that the web process has made")


@case(needs=())
def a_body_that_never_ends():
    """It has its answer while it is still being sent, and then loses its connection."""
    with Broker("ottla") as broker, Web(broker.start().bootstrap, "-X", "ottla.rest.idle.timeout.ms=500") as web:
        for size, pause, status in ((1 << 20, 0, 413), (1, 0.05, 408)):
            with socket.create_connection(("127.0.0.1", int(web.address.rsplit(":", 1)[1])), 30) as s:
                s.sendall(b"POST /subjects/s/versions HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n")
                with contextlib.suppress(ConnectionError):
                    while True:
                        s.sendall(b"%x\r\n%s\r\n" % (size, b" " * size))
                        time.sleep(pause)
                equal(json.loads(s.recv(1000).split(b"\r\n\r\n")[1])["error_code"], status, "the answer")
        equal(Registry(web.address).register("s", ONE), 1, "the next request")


@case(seconds=180, needs=())
def fifty_thousand_subjects():
    """Half of them share one id, as the keys of many topics do."""
    with registry() as (r, web):
        create_topic(web.bootstrap)
        fields = [f"field_{n}" for n in range(12)]
        pairs = [version_record(f"t{n}-value", 1, n + 2, avro(f"R{n}", *fields)) for n in range(25000)]
        write_topic(web.bootstrap, pairs + [version_record(f"t{n}-key", 1, 1, '"string"') for n in range(25000)])
        wait_for(lambda: r.get("/schemas/ids/25001") != 50002, "the whole topic", 120)
        names = r.get("/subjects")
        check(len(names) == 50000 and names == sorted(names), "all subjects in order")
        equal(len(r.get("/schemas/ids/1/subjects")), 25000, "the subjects of an id")

        def work(n):
            subject = quote(f"t{n}-value")
            return r.register(f"new{n}-key", '"string"'), r.ask("POST", f"/subjects/{subject}/versions",
                                                                body(avro(f"R{n}", *fields, "more")))["version"]

        before = web.processor_ticks()
        r.get("/subjects?limit=1")
        listing = web.processor_ticks() - before
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            equal(set(pool.map(work, range(100))), {(1, 2)}, "an old id and a new version")
        check(web.processor_ticks() - before < 50 * max(listing, 2), "200 changes cost as much as 50 passes over all subjects")
        check(web.memory("VmHWM") < 200 << 20, "memory")


if __name__ == "__main__":
    main()
