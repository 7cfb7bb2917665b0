"""The schema registry's associations: which subjects a topic uses."""

import json

from lib.broker import Broker, free_port
from lib.case import case, equal, main, wait_for
from lib.sasl import Guarded
from lib.subjects import Registry, avro, basic, read_topic, reference, registry, write_topic
from lib.web import AUTHORIZER, Web, allow

ONE, TWO = avro("R", "a"), avro("R", "a", "b")


def link(subject=None, kind="value", schema=None, **more):
    return {"subject": subject, "associationType": kind, "schema": schema and {"schema": schema}, **more}


def topic(name, *links, **more):
    return {"resourceName": name, "resourceNamespace": "eu", "resourceId": f"id-{name}", "associations": list(links), **more}


def subjects(r, path):
    return [a["subject"] for a in r.get("/associations/" + path)]


def outcomes(r, path, *requests):
    results = r.ask("POST", "/associations:" + path, {"requests": requests})["results"]
    return [x["error"]["error_code"] if "error" in x else [a["subject"] for a in x["result"]["associations"]] for x in results]


@case(needs=())
def a_topic_finds_its_subjects():
    with registry() as (r, _):
        equal([r.register("shared", ONE), r.register("alone", ONE)], [1, 1], "ids")
        both = topic("a.b", link(kind="key", schema='"string"'), link("own", schema=TWO))
        equal([r.ask("POST", "/associations?dryRun=true", both)["associations"], r.get("/subjects")], [[], ["alone", "shared"]], "a dry run")
        for _ in range(2):
            equal([(a["subject"], a["lifecycle"], a["schema"]["id"]) for a in r.ask("POST", "/associations", both)["associations"]],
                  [(":.eu:a.b-key", "STRONG", 1), ("own", "STRONG", 2)], "with schemas")
        r.expect(
            ("POST /associations", topic("x", link("shared")), {"resourceType": "topic"}),
            ("PUT /associations/resources/id-y", topic("y", link("shared"), resourceId=None, resourceNamespace="us"), {"resourceId": "id-y"}),
            ("POST /associations?dryRun=true", {**both, "resourceId": None}, {"associations": []}),
            ("POST /associations", topic("x", link("alone")), 40903),
            ("POST /associations", topic("a.b", link("own", schema=ONE)), 40903),
            ("POST /associations", topic("z", link("shared", lifecycle="STRONG")), 40904),
            ("POST /associations", topic("z", link("own")), 40905),
            ("POST /associations", topic("z", link("new", "key", ONE), link("none")), 40907),
            ("GET /subjects/new/versions", 40401),
            ("POST /associations", topic("z", link("alone", schema='"int"')), 40901),
            ("POST /associations", topic("z", link(":.eu:")), 42208),
            *(("POST /associations", wrong, 42212) for wrong in (
                topic("z"), topic("z", link()), topic("z", 1), topic("z:", link("alone")), topic("z", link("alone", "header")),
                topic("z", link("alone"), link("shared")), topic("z", link("alone", frozen=True)), topic("z", link("alone", lifecycle="x")),
                topic("z", link("alone"), resourceId=None), topic("z", link("alone", "key"), resourceId="id-x"),
                topic("z", link("alone"), resourceType="table"), topic("z", link("alone\0")))),
            ("PUT /associations/resources/id-x", topic("x", link("alone")), 42212),
            ("GET /associations/resources/id-x?lifecycle=weak", 42212),
            ("GET /schemas?lifecycle=weak", 42212),
            ("PUT /associations/resources/other", topic("x", link("shared")), 42212),
        )  # fmt: skip
        for path, wanted in {"resources/-/a.b": [":.eu:a.b-key", "own"], "resources/eu/a.b?associationType=value": ["own"],
                             "resources/us/a.b": [], "resources/us/-": ["shared"], "resources/-/-?lifecycle=WEAK&offset=1": ["shared"],
                             "resources/id-x": ["shared"], "subjects/shared": ["shared"] * 2,
                             "resources/id-x?resourceType=table": []}.items():  # fmt: skip
            equal(subjects(r, path), wanted, path)
        equal([[(s["subject"], len(s.get("associations", ()))) for s in r.get(f"/schemas?lifecycle={which}")] for which in ("WEAK", "NONE")],
              [[("shared", 2)], [("alone", 0)]], "schemas by their associations")
        before, = r.get("/associations/resources/id-a.b?associationType=value")
        r.expect(("PUT /associations/resources/id-a.b", topic("a.b", link(frozen=True)), 42212),
                 ("PUT /associations/resources/id-a.b", topic("a.b", link(lifecycle="WEAK")), {}))
        equal([{**a, "updateTs": 0} for a in r.get("/associations/subjects/own")], [{**before, "lifecycle": "WEAK", "updateTs": 0}], "a change")
        equal(outcomes(r, "batchMutate", topic("z", link("alone", opType="CREATE")), topic("w", link(":.eu:a.b-key", opType="UPSERT")),
                       topic("z", link(opType="DELETE"), link("alone", "key", opType="CREATE", lifecycle="STRONG")), topic("w", link("alone"))),
              [["alone"], 40905, ["alone"], 42212], "a batch of changes")
        equal(outcomes(r, "batchGet", {"resourceId": "id-z", "associationTypes": ["key"]}, {"resourceName": "w", "resourceNamespace": "-"}, {}),
              [["alone"], [], 42212], "a batch of questions")
        found = r.ask("POST", "/associations:batchGet?includeSchemas=true", {"requests": [{"resourceId": "id-x"}]})
        equal(found["results"][0]["result"]["associations"][0]["schema"]["schema"], ONE, "with its schema")
        r.expect(("POST /associations", topic("x", link("shared"), resourceId="again"), {}))
        equal([a["resourceId"] for a in r.get("/associations/resources/eu/x")], ["again"], "a topic that has come back")


@case(needs=())
def deletion_and_the_records():
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web, Web(broker.bootstrap) as second:
            r, other = Registry(web.address), Registry(second.address)
            r.ask("POST", "/associations", topic("t", link("s", schema=ONE, frozen=True)))
            made, = other.get("/associations/subjects/s")
            resource = '"tenant":"default","resourceName":"t","resourceNamespace":"eu",'
            rest = '"resourceType":"topic","associationType":"value","subject":"s",'
            key = '{"keytype":"ASSOC",' + resource + rest + '"magic":0}'
            value = '{"guid":' + json.dumps(made["guid"]) + "," + resource + '"resourceId":"id-t",' + rest + '"lifecycle":"STRONG","frozen":true}'
            equal(read_topic(broker.bootstrap)[-1], (key, value), "the record")
            r.expect(
                ("DELETE /subjects/s", 40904),
                ("DELETE /subjects/s/versions/1", 40907),
                ("DELETE /associations/resources/id-t", 40908),
                ("PUT /associations/resources/id-t", topic("t", link(lifecycle="WEAK")), 40908),
                ("POST /subjects/user/versions", {"schema": avro("U", r="R"), "references": [reference("R", "s")]}, {"id": 2}),
                ("DELETE /associations/resources/id-t?cascadeLifecycle=true", 42206),
                ("DELETE /subjects/user", [1]),
                ("DELETE /subjects/user?permanent=true", [1]),
                ("PUT /associations/resources/id-t", topic("t", link(frozen=False)), 42212),
                ("DELETE /associations/resources/id-t?cascadeLifecycle=true&dryRun=true", None),
            )
            equal(other.get("/associations/subjects/s"), [made], "unchanged")
            r.expect(
                ("PUT /mode", {"mode": "READONLY"}, {}),
                ("DELETE /associations/resources/id-t", 42205),
                ("POST /associations", topic("u", link("u", schema=ONE)), 42205),
                ("PUT /mode", {"mode": "READWRITE"}, {}),
                ("DELETE /associations/resources/id-t?cascadeLifecycle=true", None),
                ("DELETE /associations/resources/id-t", 40410),
                ("GET /subjects?deleted=true", []),
                ("POST /contexts/c/associations", topic("u", link("u", schema=ONE, lifecycle="WEAK")), {"resourceName": "u"}),
                ("DELETE /associations/resources/id-u?cascadeLifecycle=true", None),
                ("GET /subjects", [":.c:u"]),
            )
            equal(dict(read_topic(broker.bootstrap))[key], None, "the tombstone")
            write_topic(broker.bootstrap, [(key.replace('"eu"', f'"{n}"'), value.replace("id-t", str(n))) for n in range(1000)])
            equal([r.ask("POST", "/associations", topic(name, link(":.c:u"))) == 40902 for name in "tv"], [True, False], "too many of one name")


@case(seconds=120, needs=())
def an_association_is_a_setting_of_its_topic():
    port = free_port()
    with Guarded(**AUTHORIZER, **{"ottla.web.listeners": f"HTTP://127.0.0.1:{port}"}).start() as broker, Web(broker.bootstrap) as web:
        admin, alice = Registry(web.address), Registry(f"http://127.0.0.1:{port}", basic("alice", "secret"))
        for name in ("pay", "orders"):
            admin.ask("POST", "/associations", topic(name, link(f"{name}-value", schema=ONE)))
        admin.expect(("POST /associations", topic("seen", link("secret", schema=TWO)), {}), ("POST /subjects/seen/versions", {"schema": ONE}, {}))
        for operation, name in (("ALTER_CONFIGS", "orders"), ("WRITE", "orders"), ("WRITE", "fed"), ("READ", "seen")):
            equal(web.v3("acls", "POST", allow("User:alice", operation, name))[0], 201, "an ACL")
        broker.wait_for_log("console and REST on")
        wait_for(lambda: subjects(alice, "resources/-/-") == ["orders-value", "secret"], "alice's associations")
        spy = {**link("orders-key", "key"), "schema": {"schema": avro("Spy", r="R"), "references": [reference("R", "pay-value")]}}
        alice.expect(
            ("GET /associations/resources/id-pay", []),
            ("GET /associations/subjects/pay-value", 40301),
            ("DELETE /associations/resources/id-pay", 40410),
            ("DELETE /associations/resources/id-seen", 40301),
            ("POST /associations", topic("seen", link("orders-key", "key", ONE)), 40301),
            ("POST /associations", topic("orders", link("pay-value", "key")), 40301),
            ("POST /associations", topic("orders", link("seen", "key", TWO)), 40301),
            ("POST /associations", topic("orders", link("seen", "key", lifecycle="STRONG")), 40301),
            ("POST /associations", topic("orders", spy), 40301),
            ("POST /associations", topic("orders", link("fed", "key", ONE, frozen=True)), 40301),
            ("POST /associations?dryRun=true", topic("orders", link("fed", "key", ONE)), {}),
            ("POST /associations?dryRun=true", topic("orders", link(None, "key", ONE, frozen=True)), {}),
            ("PUT /associations/resources/id-pay", topic("orders", link(), resourceId=None), 42212),
            ("POST /associations", topic("orders", link("seen", "key")), {}),
            ("DELETE /associations/resources/id-orders?cascadeLifecycle=true", 40301),
            ("DELETE /associations/resources/id-orders?cascadeLifecycle=true&associationType=key", None),
        )
        admin.expect(("POST /associations", topic("pay", link("seen", "key")), {}))
        equal([(s["subject"], len(s.get("associations", ()))) for s in alice.get("/schemas?lifecycle=STRONG&lifecycle=NONE")],
              [("orders-value", 1), ("seen", 0)], "schemas by the associations that she sees")
        equal(outcomes(alice, "batchMutate", topic("orders", link(opType="DELETE"), resourceId="id-pay")), [42212], "another topic's id")
        equal(outcomes(alice, "batchGet?includeSchemas=true", *({"resourceId": f"id-{name}"} for name in ("pay", "seen", "orders"))),
              [[], 40301, ["orders-value"]], "schemas")


if __name__ == "__main__":
    main()
