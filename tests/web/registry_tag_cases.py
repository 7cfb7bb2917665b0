"""The tags of records and fields in the schema registry."""

import base64
import json

from lib.case import case, check, equal, main
from lib.subjects import avro, compact, reference, registry

RULE = {"name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT", "tags": ["PII"], "disabled": False}


def field(path, *tags):
    return {"schemaEntity": {"entityPath": path, "entityType": "sr_field"}, "tags": list(tags)}


def record(path, *tags):
    return {"schemaEntity": {"entityPath": path, "entityType": "sr_record"}, "tags": list(tags)}


def found(r, subject, query="findTags=*"):
    return r.get(f"/subjects/{subject}/versions/latest?{query}").get("schemaTags")


def text(r, subject, query=""):
    return r.get(f"/subjects/{subject}/versions/latest{query}")["schema"]


@case(needs=())
def tags_make_new_versions():
    inner = json.loads(avro("Item", "card"))
    order = compact({**json.loads(avro("Order", items={"type": "array", "items": ["null", inner]})), "namespace": "shop"})
    tags = [record("shop.Order", "A"), field("shop.Item.card", "PII", "B")]
    with registry() as (r, _):
        equal([r.register("s", order), found(r, "s")], [1, None], "no tags")
        plain = text(r, "s")
        r.expect(
            ("POST /subjects/s/versions/1/tags", {"tagsToAdd": [tags[0], field("Item.card", "PII"), field("Item.card", "B", "PII")]}, {"version": 2}),
            ("GET /schemas/ids/2?findTags=*", {"schemaTags": tags, "metadata": {"properties": {"confluent:version": "2"}}}),
            ("GET /subjects/s/versions/2?findTags=x&findTags=B", {"schemaTags": tags[1:]}),
            ("GET /subjects/s/versions/2", {"schemaTags": None}),
            ("POST /subjects/s/versions/2/tags", {"newVersion": 2}, 42201),
            ("POST /subjects/s/versions/9/tags", {}, 40402),
            *(("POST /subjects/s/versions/2/tags", {"tagsToAdd": [wrong]}, 42201)
              for wrong in (field("Item.x"), record("Item.card"), field("x.Item.card"))),
            *(("POST /subjects/s/versions/2/tags", {"tagsToAdd": wrong}, 400) for wrong in ({}, [1], [field("Item.card", 1)])),
            ("POST /subjects/s/versions/2/tags", {"ruleSet": {}, "rulesToRemove": []}, 42210),
            ("POST /subjects/s/versions/2/tags", {"rulesToMerge": {"domainRules": [RULE, RULE]}}, 42210),
            ("POST /subjects/s/versions/2/tags", {"newVersion": 3, "rulesToMerge": {"domainRules": [RULE, {**RULE, "name": "b"}]}}, {"version": 3}),
            ("POST /subjects/s/versions/latest/tags", {"rulesToRemove": ["b"], "tagsToRemove": tags}, {"version": 4}),
            ("GET /subjects/s/versions/4", {"schema": plain, "ruleSet": {"domainRules": [RULE]}}),
            ("POST /subjects/t/versions", {"schema": order, "schemaTagsToAdd": tags, "schemaTagsToRemove": tags[:1]}, {"version": 1}),
            *[("POST /subjects/t/versions", {"schema": order, "propagateSchemaTags": True}, {"version": 1})] * 2,
            ("POST /subjects/t/versions", {"schema": order.replace("card", "other"), "propagateSchemaTags": True}, 42201),
            ("POST /subjects/t/versions", {"schema": order.replace('"int"', '"long"'), "propagateSchemaTags": True}, {"version": 2}),
            ("POST /subjects/u/versions", {"schema": avro("U", o="shop.Order"), "references": [reference("shop.Order", "t")]}, {"version": 1}),
        )  # fmt: skip
        equal([found(r, "t"), found(r, "u")], [tags[1:]] * 2, "propagated, and in a reference")
        r.expect(("POST /subjects/:.eu:far/versions", {"schema": order}, {}),
                 ("POST /subjects/far/versions/1/tags", {"tagsToAdd": tags}, {"version": 2}))
        equal([found(r, ":.eu:far"), r.get("/subjects?subjectPrefix=far")], [tags, []], "a subject that is found in another context")
        for _ in range(100):  # so many that the HTTP thread answers
            equal(r.get("/schemas/ids/2?findTags=A")["schemaTags"], tags[:1], "by id")


@case(needs=())
def paths_in_json_schema_and_protobuf():
    def thing(*names, **more):
        return {"type": "object", "properties": {name: {"type": "string"} for name in names}, **more}

    schema = compact({"type": "object", "definitions": {"a.b": thing("c")}, "properties": {
        "list": {"type": "array", "items": thing("x")},
        "either": {"oneOf": [thing("p", "q"), thing("z"), {"type": "null"}]},
        "maybe": thing("m", type=["object", "null"]),
        "mixed": thing("k", **{"if": thing("k"), "then": thing("t")}),
        "price": {"minimum": 0}}}).replace(":0}", ":0.10000000000000000000001}")  # fmt: skip
    tags = [record("object", "A"), field("object.list", "B"), record("object.list.array.object", "C"), field("object.either.oneof.1.object.z", "D"),
            field("object.maybe.anyof.1.object.m", "E"), field("object.mixed.allof.0.conditional.then.object.t", "F"),
            field("object.mixed.allof.1.object.k", "G"), field("object.definitions.a.b.object.c", "H")]  # fmt: skip
    proto = """syntax = "proto3"; package shop; message Order { map<string, int32> m = 1; message Item { oneof pay { string card = 1; }
               string name = 2 [deprecated = true, (confluent.field_meta).doc = "d", (confluent.field_meta).tags = "old"]; } }"""
    with registry() as (r, _):
        equal([r.register("j", schema, schemaType="JSON", schemaTagsToAdd=tags), found(r, "j")], [1, tags], "JSON Schema")
        r.ask("POST", "/subjects/j/versions/1/tags", {"tagsToRemove": tags})
        equal(text(r, "j"), schema, "without them again")

        equal([r.register("p", proto, schemaType="PROTOBUF"), found(r, "p")], [3, [field("Order.Item.name", "old")]], "Protobuf")
        equal(r.register("p", proto, schemaType="PROTOBUF", propagateSchemaTags=True), 3, "the tags that it has")
        tags = [record(".Order", "A"), field("Order.m", "B"), field("Order.Item.pay.card", "secret"), field("Order.Item.name", "new")]
        r.expect(("POST /subjects/p/versions/1/tags", {"tagsToAdd": tags}, {"version": 2}))
        tags = [record("Order", "A"), tags[1], field("Order.Item.card", "secret"), field("Order.Item.name", "old", "new")]
        equal(sorted(found(r, "p"), key=lambda x: x["tags"][0].lower()), [tags[0], tags[1], tags[3], tags[2]], "its tags")
        check(b"\x1a\x06secret" in base64.b64decode(text(r, "p", "?format=serialized")), "the descriptor has them without an import")
        r.ask("POST", "/subjects/p/versions/2/tags", {"tagsToRemove": tags})
        check("tags" not in text(r, "p") and 'doc: "d"' in text(r, "p") and "deprecated" in text(r, "p"), text(r, "p"))

        odd = compact({"allOf\0": 1, "if then": 1, **thing("a")})
        equal(r.register("odd", odd, schemaType="JSON", schemaTagsToAdd=[field("object.a", "A")]), 6, "names that are almost keywords")


if __name__ == "__main__":
    main()
