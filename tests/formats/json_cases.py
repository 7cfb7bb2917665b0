"""JSON Schema by examples: texts, references, what data is told, conflicts, and hostile input."""

import json

from formats.driver import Driver, refusal
from lib.case import case, check, equal, main

DRAFT_4 = {"$schema": "http://json-schema.org/draft-04/schema#"}
DRAFT_2019 = {"$schema": "https://json-schema.org/draft/2019-09/schema"}
DRAFT_2020 = {"$schema": "https://json-schema.org/draft/2020-12/schema"}
STRING, INTEGER, NUMBER, NULL = ({"type": t} for t in ("string", "integer", "number", "null"))


def opened(**properties):
    return {"type": "object", "properties": properties}


def closed(**properties):
    return {**opened(**properties), "additionalProperties": False}


def says(refused, words, error="MALFORMED"):
    check(words in refused.why and refused.error == error, f"expected {error} with {words!r}, got {refused}")


@case(needs=())
def texts_keep_numbers_and_order():
    with Driver() as d:
        s = d.parse("JSON", '{ "title": "\\u00e9\\/\\u001f\\n\\ud800", "maximum": 18446744073709551616.50,\n "enum": [1E2, {"b": 1, "a": -0.0}] }')
        equal(s.print(), '{"title":"é/\\u001F\\n\\uD800","maximum":18446744073709551616.50,"enum":[1E2,{"b":1,"a":-0.0}]}', "the canonical text")
        equal(s.print("normalized"), '{"enum":[1E2,{"a":-0.0,"b":1}],"maximum":18446744073709551616.50,"title":"é/\\u001F\\n\\uD800"}', "normalized")
        equal(d.parse("JSON", '{"a":1,"title":"Order","a":2}').print(), '{"a":2,"title":"Order"}', "a name twice")
        equal([d.parse("JSON", t).name() for t in ('{"title":"Order"}', "true")], ["Order", None], "names")
        data = '{"z": 123456789012345678901234567890, "a": ["\\u0000", 0.10]}'
        equal(d.parse("JSON", "{}").decode(data), data.replace(" ", ""), "decoded")
        equal(d.parse("JSON", "{}").encode(data), data.replace(" ", "").encode(), "encoded")
        says(refusal(d.parse("JSON", STRING).encode, "1"), "must be of type string")


@case(needs=())
def meaning_ignores_spelling_but_not_references():
    with Driver() as d:

        def meaning(text, other=None):
            return d.parse("JSON", text, other and {"a": d.parse("JSON", other)}).print("meaning")

        equal(meaning('{"minimum":100,"title":"a"}'), meaning('{"title":"\\u0061", "minimum":1.0e2}'), "meanings")
        check(meaning('{"minimum":9007199254740992}') != meaning('{"minimum":9007199254740993}'), "digits were lost")
        equal(meaning('{"$ref":"a"}', STRING), meaning('{ "$ref": "a" }', STRING), "meanings")
        check(meaning('{"$ref":"a"}', STRING) != meaning('{"$ref":"a"}', INTEGER), "the reference does not count")


@case(needs=())
def invalid_schemas_are_refused_with_their_place():
    with Driver() as d:
        for schema, words in [
            ("", "ends too early"),
            ('{"a":1,}', "line 1, column 7"),
            ('{\n"a":01}', "line 2, column 6"),
            ("{} {}", "more text"),
            (b'{"title":"\xff"}', "UTF-8"),
            ("[]", "must be an object, true or false"),
            (opened(a={"type": "text"}), "#/properties/a/type: unknown type 'text'"),
            ({"required": "a"}, "#/required: must be an array of names"),
            ({"minLength": -1}, "#/minLength"),
            ({"multipleOf": 0}, "above 0"),
            ({"exclusiveMinimum": True}, "must be a number"),
            ({**DRAFT_4, "exclusiveMinimum": 1}, "true or false in draft 4"),
            ({**DRAFT_2020, "items": [STRING]}, "prefixItems"),
            ({"anyOf": []}, "not empty"),
            ({"allOf": [{}, 1]}, "#/allOf/1"),
            ({"pattern": "("}, "invalid regular expression"),
            ({"$ref": "#/definitions/a"}, "leads nowhere"),
            ({"$ref": "other.json"}, "is unknown"),
            ({"$ref": "https://example.invalid/a.json"}, "never fetched"),
            ({"$ref": "#"}, "circle"),
            ({**DRAFT_2019, "$defs": {"a": {"anyOf": [NULL, {"$ref": "#/$defs/b"}]}, "b": {"not": {"$ref": "#/$defs/a"}}}}, "circle"),
        ]:
            says(refusal(d.parse, "JSON", schema), words)
        taken_over = d.parse("JSON", {"required": "a", "multipleOf": 0, "maximum": 1}, stored=True)
        taken_over.check("{}")
        says(refusal(taken_over.check, "2"), "maximum")


@case(needs=())
def references_by_pointer_anchor_id_and_name():
    with Driver() as d:
        money = d.parse("JSON", {"$id": "urn:money", "parts": {"amount": {"$ref": "#/parts/n"}, "n": INTEGER}, **INTEGER})
        price = d.parse("JSON", {"$ref": "money.json"}, {"money.json": money})
        for schema in [
            {"$ref": "#/definitions/a~1b%20c", "definitions": {"a/b c": INTEGER}},
            {"allOf": [{"$ref": "#n"}], "definitions": {"a": {"$id": "#n", **INTEGER}}},
            {**DRAFT_4, "allOf": [{"$ref": "#n"}], "definitions": {"a": {"id": "#n", **INTEGER}}},
            {**DRAFT_2020, "$ref": "#n", "$defs": {"a": {"$anchor": "n", **INTEGER}}},
            {"$id": "http://a/b/c.json", "allOf": [{"$ref": "../n"}], "definitions": {"a": {"$id": "/n", **INTEGER}}},
            {"$ref": "./price.json"},
            {"$id": "http://a/b/c.json", "allOf": [{"$ref": "price.json#"}]},
            {"$ref": "urn:money#/parts/amount"},
            {"$ref": "price.json", "maximum": 0},  # before 2019-09, what stands beside $ref is ignored
        ]:
            s = d.parse("JSON", schema, {"price.json": price})
            s.check("1")
            says(refusal(s.check, '"1"'), "must be of type integer")
        for draft, anchor, ref in [(DRAFT_2019, {"$recursiveAnchor": True}, {"$recursiveRef": "#"}),
                                   (DRAFT_2020, {"$dynamicAnchor": "n"}, {"$dynamicRef": "#n"})]:  # fmt: skip
            tree = d.parse("JSON", {**draft, **anchor, **opened(next=ref)})
            strict = d.parse("JSON", {**draft, **anchor, "$ref": "tree", "unevaluatedProperties": False}, {"tree": tree})
            tree.check('{"next":{"nxet":{}}}')
            says(refusal(strict.check, '{"next":{"nxet":{}}}'), "/next/nxet is not allowed")


@case(needs=())
def data_is_checked_exactly_and_told_where():
    with Driver() as d:
        for schema, good, bad, words in [
            ({"maximum": 2**64}, str(2**64), str(2**64 + 1), "is 18446744073709551617, but maximum is"),
            ({"multipleOf": 0.01}, "19.99", "19.991", "multipleOf is 0.01"),
            ({"multipleOf": 7}, "7e400", "1e400", "multipleOf"),
            (INTEGER, "1.20e1", "1.21e1", "the value is of type number"),
            ({"maxLength": 2}, '"\\u0000\\ud83d\\ude00"', '"\\u0000ab"', "has 3 characters, but maxLength is 2"),
            ({"const": "a\0b"}, '"a\\u0000b"', '"a\\u0000c"', "const"),
            ({"pattern": "^[\\w-.]+\\u00e9\\p{Letter}$"}, '"a-.éß"', '"a-.éß\\n"', "does not match the pattern"),
            ({"uniqueItems": True}, '[1,"1",[1],true]', '[{"a":1,"b":2},{"b":2.0,"a":1}]', "twice"),
            (opened(a=INTEGER), '{"a":1,"b":{"a":"x"}}', '{"a":"x","a":1}', "column 15: the object that ends here has the name 'a' twice"),
            ({}, '[{"a":1},{"a":1}]', '[{"a":1,"\\u0061":1}]', "'a' twice"),
            ({}, "{}", "{" + "".join(f'"k{n}":0,' for n in range(200000)) + '"k7":0}', "'k7' twice"),
            ({"minProperties": 2}, '{"a":1,"b":1}', '{"a":1}', "has 1 properties"),
            (opened(a={"items": {"anyOf": [NULL, {**closed(), "required": ["b"]}]}}), '{"a":[null]}', '{"a":[null,{}]}',
             "/a/1 lacks the required property 'b'"),
            ({"oneOf": [NUMBER, INTEGER]}, "0.5", "1", "fits more than one of the 2 schemas"),
            ({"format": "email"}, '"no address"', "nul", "invalid JSON"),
        ]:  # fmt: skip
            s = d.parse("JSON", schema)
            s.check(good)
            says(refusal(s.check, bad), words)


def tree(leaf):
    return {"$ref": "#/$defs/t", "$defs": {"t": closed(a={"$ref": "#/$defs/t"}, z=leaf)}}


@case(needs=())
def conflicts_have_confluents_names_and_paths():
    needs_a = {"required": ["a"]}
    with Driver() as d:
        for old, new, expected in [
            (opened(), opened(a=STRING), "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a"),
            (opened(), {**opened(a=STRING), **needs_a}, "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a"),
            (opened(a=STRING), opened(), ""),
            (closed(), closed(a=STRING), ""),
            (closed(a=STRING), closed(), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a"),
            (closed(), {**closed(a=STRING), **needs_a}, "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL #/properties/a"),
            (closed(a=STRING), {**closed(a=STRING), **needs_a}, "REQUIRED_ATTRIBUTE_ADDED #/required/a"),
            (opened(), closed(), "ADDITIONAL_PROPERTIES_REMOVED #/additionalProperties"),
            ({"additionalProperties": STRING}, {"properties": {"a": STRING}, "additionalProperties": STRING}, ""),
            ({"properties": {"a": STRING}, "additionalProperties": STRING}, {"additionalProperties": STRING}, ""),
            (opened(a=NUMBER), opened(a=INTEGER), "TYPE_NARROWED #/properties/a"),
            (STRING, INTEGER, "TYPE_CHANGED #/"),
            (STRING, {**STRING, "format": "date", "title": "Day"}, ""),
            ({"maxLength": 5}, {"maxLength": 4}, "MAX_LENGTH_DECREASED #/maxLength"),
            ({}, {"exclusiveMinimum": 0}, "EXCLUSIVE_MINIMUM_ADDED #/exclusiveMinimum"),
            ({**DRAFT_4, "minimum": 0, "exclusiveMinimum": True}, {"exclusiveMinimum": 0}, ""),
            ({"maximum": 2**64 + 1}, {"maximum": 2**64}, "MAXIMUM_DECREASED #/maximum"),
            ({"multipleOf": 0.1}, {"multipleOf": 0.3}, "MULTIPLE_OF_EXPANDED #/multipleOf"),
            ({"enum": ["a", "b"]}, {"enum": ["a"]}, "ENUM_ARRAY_NARROWED #/enum"),
            ({"enum": ["a", "b"]}, STRING, ""),
            ({"type": ["string", "null"]}, {"oneOf": [NULL, STRING]}, ""),
            ({"oneOf": [NULL, STRING, INTEGER]}, {"oneOf": [STRING, NULL]}, "SUM_TYPE_NARROWED #/"),
            ({"items": [STRING]}, {"items": [STRING, STRING]}, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL #/items/1"),
            ({"items": [STRING]}, {**DRAFT_2020, "prefixItems": [STRING], "items": False}, "ADDITIONAL_ITEMS_REMOVED #/additionalItems"),
            ({"not": INTEGER}, {"not": NUMBER}, "NOT_TYPE_EXTENDED #/not"),
            ({"dependencies": {"a": ["b"]}}, {**DRAFT_2019, "dependentRequired": {"a": ["b", "c"]}}, "DEPENDENCY_ARRAY_EXTENDED #/dependencies/a"),
            (tree(INTEGER), tree(NUMBER), ""),
            (tree(NUMBER), tree(INTEGER), "TYPE_NARROWED #/properties/z"),
            # What Confluent's registry overlooks.
            (opened(), {**opened(), **needs_a}, "REQUIRED_ATTRIBUTE_ADDED #/required/a"),
            ({"patternProperties": {"^a": NUMBER}}, {"patternProperties": {"^a": INTEGER}}, "TYPE_NARROWED #/patternProperties/^a"),
            ({"if": STRING, "then": {}}, {"if": STRING, "then": {"minLength": 1}}, "MIN_LENGTH_ADDED #/then/minLength"),
            # The four deviations.
            (closed(), {**closed(a={**STRING, "default": ""}), **needs_a}, ""),
            ({"oneOf": [opened(a=STRING)]}, {"oneOf": [opened(a=STRING), opened(b=STRING)]}, ""),
            ({**STRING, "connect.type": "bytes"}, {**NUMBER, "connect.type": "bytes"}, ""),
            (closed(a=STRING), {**DRAFT_2020, "anyOf": [{}, opened(a=NULL)], "unevaluatedProperties": False}, ""),
        ]:  # fmt: skip
            found = d.parse("JSON", new).conflicts(d.parse("JSON", old))
            equal(", ".join(f"{c.rule} {c.path}" for c in found), expected, f"from {old} to {new}")
        reader, writer = d.parse("JSON", closed()), d.parse("JSON", closed(total=NUMBER))
        equal(reader.conflicts(writer, reader_is_new=False)[0].text,
              "The old schema has a closed content model and lacks the property 'total' of the new schema", "the sentence")  # fmt: skip


@case(needs=())
def what_was_proven_under_a_false_assumption_is_forgotten():
    """While a is compared, b passes because a is assumed to. Then a fails, and b is asked about by itself."""

    def schema(leaf, more):
        a, b = ({"$ref": f"#/$defs/{name}"} for name in "ab")
        return {**closed(p={"anyOf": [a, *more]}, q=b), "$defs": {"a": closed(b=b, z=leaf), "b": closed(a=a)}}

    with Driver() as d:
        found = d.parse("JSON", schema(INTEGER, [opened()])).conflicts(d.parse("JSON", schema(NUMBER, [])))
        equal([c.path for c in found], ["#/properties/q/properties/a/properties/z"], "paths")


def doubling(keyword, leaf, levels=60):
    defs = {str(i): {keyword: [{"$ref": f"#/$defs/{i + 1}"}] * 2} for i in range(levels)}
    return {"$ref": "#/$defs/0", "$defs": {**defs, str(levels): leaf}}


def nested(levels, leaf):
    for _ in range(levels):
        leaf = closed(a=leaf)
    return leaf


@case(needs=())
def hostile_schemas_and_data_end_within_caps():
    with Driver(memory=1 << 30, seconds=50) as d:
        says(refusal(d.parse, "JSON", "[" * 100000), "nested too deeply", "LIMIT")
        says(refusal(d.parse, "JSON", nested(220, {})), "more than 200 deep", "LIMIT")
        says(refusal(d.parse, "JSON", doubling("allOf", {}, 5000)), "more than 200 deep", "LIMIT")
        says(refusal(d.parse, "JSON", '{"anyOf":[' + "{}," * 2000000 + "{}]}"), "", "LIMIT")
        for schema, data in [
            (doubling("allOf", STRING), '"a"'),
            (doubling("anyOf", {"maxLength": 0}), '"a"'),
            ({"not": doubling("oneOf", STRING), "$defs": doubling("oneOf", STRING)["$defs"]}, '"a"'),
            ({"pattern": "^(a+)+$"}, json.dumps("a" * 60 + "b")),
            ({"pattern": "a*[bc]"}, json.dumps("a" * 200000)),
            ({"pattern": "a{30000}[bc]"}, json.dumps("a" * 200000)),
            ({"allOf": [{"items": {"$ref": "#"}}] * 2}, "[" * 400 + "]" * 400),
            ({**DRAFT_2020, "$dynamicAnchor": "a", "$dynamicRef": "#a"}, "1"),
        ]:
            says(refusal(d.parse("JSON", schema).check, data), "too many steps", "LIMIT")
        for keyword in ("allOf", "anyOf"):
            narrow, wide = d.parse("JSON", doubling(keyword, INTEGER, 40)), d.parse("JSON", doubling(keyword, NUMBER, 40))
            check(narrow.conflicts(wide), "an integer reads a number")


@case(needs=())
def large_schemas_and_data_are_not_quadratic():
    with Driver(memory=1 << 30, seconds=50) as d:
        names = [f"name{i}" for i in range(30000)]
        d.parse("JSON", {"items": {"enum": names}, "uniqueItems": True}).check(json.dumps(names))
        old, new = (d.parse("JSON", {**closed(**dict.fromkeys(names, t)), "required": names}) for t in (INTEGER, NUMBER))
        old.check(json.dumps(dict.fromkeys(names, 1)))
        equal((len(new.conflicts(old)), len(old.conflicts(new))), (0, 100), "how many conflicts")
        events = [closed(kind={"const": name}) for name in names[:2000]]
        old, new = (d.parse("JSON", {"oneOf": some}) for some in (events[1:], events))
        new.check('{"kind":"name1999"}')
        equal(new.conflicts(old), [], "one more alternative")
        d.parse("JSON", {"pattern": "^(?:[a-z]|-)*$"}).check(json.dumps("a-" * 10000))
        d.parse("JSON", {"pattern": f"^({'|'.join(names[:1500])})$"}).check('"name1499"')
        d.parse("JSON", {"anyOf": [NULL, {"items": {"$ref": "#"}}]}).check("[" * 200 + "]" * 200)
        equal(d.parse("JSON", nested(100, NUMBER)).conflicts(d.parse("JSON", nested(100, INTEGER))), [], "deep conflicts")


@case(needs=())
def comparing_is_not_quadratic():
    with Driver(memory=1 << 30, seconds=50) as d:
        many = d.parse("JSON", {"allOf": [*({"maxLength": 9 + i} for i in range(50000)), {"maxLength": 0}]})
        check(many.conflicts(d.parse("JSON", {"type": "string", "enum": [*range(500000), "a"]})), "values of a type that the writer lacks")
        empty = d.parse("JSON", {"allOf": [{}] * 300000, "maxLength": 0})
        check(empty.conflicts(d.parse("JSON", {"allOf": [{"maxLength": 9}] * 20000})), "two long lists")


def entities(count, neighbours, refer, last=NUMBER, **more):
    """Types that each have a property for the next ones, in a circle. The last has an amount."""
    types = {f"T{i}": closed(**{f"p{k}": refer({"$ref": f"#/$defs/T{(i + k) % count}"}) for k in range(1, neighbours + 1)}) for i in range(count)}
    types[f"T{count - 1}"]["properties"]["amount"] = last
    return {"$ref": "#/$defs/T0", "$defs": types, **DRAFT_2020, **more}


@case(needs=())
def types_that_refer_to_each_other():
    """As Pydantic writes optional fields. A long way round is no reason to give up, and hides no conflict."""
    ways = [lambda ref: {"anyOf": [ref, NULL]}, lambda ref: {"oneOf": [NULL, ref], "default": None}, lambda ref: ref,
            lambda ref: {"anyOf": [{"type": "array", "items": ref}, NULL]}]
    with Driver() as d:
        for number, refer in enumerate(ways):
            for count, neighbours in ((14, 13), (60, 59), (1000, 2)):
                what = f"{count} types in way {number}"
                old = d.parse("JSON", entities(count, neighbours, refer))
                equal(d.parse("JSON", entities(count, neighbours, refer, title="New")).conflicts(old), [], what)
                narrow = d.parse("JSON", entities(count, neighbours, refer, INTEGER))
                equal(old.conflicts(narrow), [], what)
                rules = {c.rule for c in narrow.conflicts(old)}
                check(rules and "SCHEMA_TOO_COMPLEX" not in rules, f"{what}: {rules}")


@case(needs=())
def definitions_under_another_drafts_name():
    """That keyword is unknown, so it may hold anything; what a $ref finds there is a schema."""
    with Driver() as d:
        for draft, name in (({}, "$defs"), (DRAFT_4, "$defs"), (DRAFT_2020, "definitions")):
            others = {"description": "words", "list": [1], "unused": {"type": "text", "$ref": "#/nowhere"}}
            d.parse("JSON", {**draft, name: "words"})
            by_pointer = d.parse("JSON", {**draft, name: {**others, "a": STRING}, "items": {"$ref": f"#/{name}/a"}})
            by_id = d.parse("JSON", {**draft, name: {**others, "a": {**STRING, "id": "a.json", "$id": "a.json"}}, "items": {"$ref": "a.json"}})
            for schema in (by_pointer, by_id):
                says(refusal(schema.check, "[1]"), "must be of type string")
            says(refusal(d.parse, "JSON", {**draft, name: others, "$ref": f"#/{name}/description"}), "must be an object")
        for draft, name in (({}, "definitions"), (DRAFT_2020, "$defs")):
            says(refusal(d.parse, "JSON", {**draft, name: {"description": "words"}}), "must be an object")


@case(needs=())
def a_stored_keyword_of_the_wrong_kind_is_ignored():
    with Driver() as d:
        lax = d.parse("JSON", {**DRAFT_2019, "dependencies": {"a": ["b"]}, "dependentRequired": "x" * 1000000}, stored=True)
        equal([c.rule for c in lax.conflicts(d.parse("JSON", {}))], ["DEPENDENCY_ARRAY_ADDED"], "conflicts")
        says(refusal(lax.check, '{"a":1}'), "needs the property 'b'")


main()
