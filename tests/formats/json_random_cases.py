"""Random JSON Schemas and data, judged by the Python package jsonschema. SEEDS=5000 tries more."""

import copy
import json
import os
import random
import sys

from formats.driver import Driver, Refused
from lib.case import case, check, main

SEEDS = int(os.environ.get("SEEDS", "400"))
DRAFTS = {
    4: "http://json-schema.org/draft-04/schema#",
    6: "http://json-schema.org/draft-06/schema#",
    7: "http://json-schema.org/draft-07/schema#",
    2019: "https://json-schema.org/draft/2019-09/schema",
    2020: "https://json-schema.org/draft/2020-12/schema",
}
# Few of each, so that schemas and data meet often. The fractions are exact in Python's floats.
NAMES = ["a", "b", "ab", "c"]
NUMBERS = [-1, 0, 1, 2, 3, 6, 0.5, 1.5, 2**70]
STRINGS = ["", "a", "ab", "bc", "abc", "é\0😀"]
PATTERNS = ["^a", "b", "^[a-c]{2}$"]
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]


def some(r, among, least=1):
    return r.sample(among, r.randint(least, 3))


def value(r, depth=2):
    kind = r.randrange(7 if depth else 4)
    if kind < 4:
        return r.choice([[None, True, False], NUMBERS, NUMBERS, STRINGS][kind])
    if kind == 4:
        return [value(r, depth - 1) for _ in range(r.randrange(4))]
    return {name: value(r, depth - 1) for name in some(r, NAMES, 0)}


class Maker:
    """sound: without what the deviations in src/data/formats/json/compare.h are about."""

    def __init__(self, seed, sound):
        self.r, self.sound = random.Random(seed), sound
        self.draft = self.r.choice(list(DRAFTS))

    def keywords(self, depth, inside):
        """inside: below a property or an item, where a reference to the top makes no circle."""
        r, draft = self.r, self.draft

        def part():
            return self.schema(depth - 1, True)

        def same():
            return self.schema(depth - 1, inside)

        def several(make):
            return [make() for _ in range(r.randint(1, 3))]

        def rest():
            return r.choice([False, False, True, part()])

        def counts(what):
            return {r.choice(["min", "max"]) + what: r.randrange(4)}

        def bound():
            side, number = r.choice(["Minimum", "Maximum"]), r.choice(NUMBERS)
            if draft == 4:
                return {side.lower(): number, "exclusive" + side: r.random() < 0.5}
            return {r.choice([side.lower(), "exclusive" + side]): number}

        def one_of():
            if not self.sound:
                return {"oneOf": several(same)}
            return {"oneOf": [{"type": t, "allOf": [same()]} for t in some(r, TYPES[3:])]}

        simple = [
            lambda: {"type": r.choice(TYPES)},
            lambda: {"type": some(r, TYPES)},
            lambda: {"enum": [value(r, 1) for _ in range(r.randint(1, 4))]},
            lambda: {"const": value(r, 1)},
            lambda: {"multipleOf": r.choice([1, 2, 0.5])},
            lambda: {"pattern": r.choice(PATTERNS)},
            lambda: {"uniqueItems": r.random() < 0.8},
            lambda: {"required": some(r, NAMES)[:2]},
            lambda: {"dependentRequired" if draft > 7 else "dependencies": {r.choice(NAMES): some(r, NAMES)}},
            lambda: counts(r.choice(["Length", "Items", "Properties"])),
            lambda: {"$ref": "#"} if inside else {},
            bound,
        ]
        compound = [
            lambda: {"properties": {name: part() for name in some(r, NAMES)}},
            lambda: {"properties": {name: part() for name in some(r, NAMES)}, "additionalProperties": rest()},
            lambda: {"patternProperties": {p: part() for p in some(r, PATTERNS)}},
            lambda: {"additionalProperties": rest()},
            lambda: {"propertyNames": part()},
            lambda: {"dependentSchemas" if draft > 7 else "dependencies": {r.choice(NAMES): same()}},
            lambda: {"items": part()},
            lambda: {"prefixItems": several(part), "items": rest()} if draft == 2020 else {"items": several(part), "additionalItems": rest()},
            lambda: {"contains": part(), **(counts("Contains") if r.random() < 0.5 else {})},
            lambda: {r.choice(["allOf", "anyOf"]): several(same)},
            lambda: {"not": {"oneOf": several(same)} if r.random() < 0.2 else same()},
            lambda: {"if": same(), "then": same(), "else": same()},
            # The package has faults in the unevaluated keywords of 2019-09.
            lambda: {r.choice(["unevaluatedItems", "unevaluatedProperties"]): rest()} if draft == 2020 else {},
            one_of,
        ]  # fmt: skip
        return r.choice(compound if depth > 0 and r.random() < 0.7 else simple)()

    def schema(self, depth, inside):
        made = {}
        for _ in range(self.r.randint(1, 3) if depth > 0 else 1):
            made.update(self.keywords(depth, inside))
        return self.tidy(made)

    def tidy(self, made):
        if not isinstance(made.get("items"), list):
            made.pop("additionalItems", None)
        if self.sound and made.keys() & {"anyOf", "oneOf", "if", "dependentSchemas", "contains", "allOf", "$ref"}:
            made.pop("unevaluatedItems", None)
            made.pop("unevaluatedProperties", None)
        return made

    def document(self):
        return {"$schema": DRAFTS[self.draft], **self.schema(2, False)}

    def changed(self, document):
        """A copy in which one subschema has lost or gained a keyword."""
        at = other = copy.deepcopy(document)
        while self.r.random() < 0.6 and (below := subschemas(at)):
            at = self.r.choice(below)
        if (own := sorted(at.keys() - {"$schema"})) and self.r.random() < 0.4 and "allOf" not in at:
            del at[self.r.choice(own)]
        else:
            new = self.keywords(1, False)
            at.update({} if "type" in new and "allOf" in at else new)  # that type keeps a oneOf's branches apart
        self.tidy(at)
        return other


def subschemas(schema):
    found = []
    for keyword, v in schema.items():
        if keyword in ("properties", "patternProperties", "dependentSchemas"):
            found += v.values()
        elif keyword not in ("enum", "const", "dependencies", "dependentRequired"):
            found += v if isinstance(v, list) else [v]
    return [s for s in found if isinstance(s, dict)]


def judge(schema):
    import jsonschema  # noqa: PLC0415 (the listing of cases runs without it)

    return jsonschema.validators.validator_for(schema)(schema).is_valid


def fits(schema, data):
    try:
        schema.check(json.dumps(data))
    except Refused as e:
        check(e.error == "MALFORMED", str(e))
        return False
    return True


@case(needs=("python",), seconds=300)
def validation_agrees_with_the_library():
    verdicts = []
    with Driver() as d:
        for seed in range(SEEDS):
            maker = Maker(seed, sound=False)
            schema = maker.document()
            ours, theirs = d.parse("JSON", schema), judge(schema)
            for data in [value(maker.r) for _ in range(15)]:
                verdicts.append(theirs(data))
                check(fits(ours, data) == verdicts[-1], f"seed {seed}: {data} fits {schema}: {verdicts[-1]}")
            ours.release()
    check(0.2 < sum(verdicts) / len(verdicts) < 0.8, "nearly all data has the same verdict")


@case(needs=("python",), seconds=300)
def a_compatible_reader_accepts_the_writers_data():
    compatible = tried = 0
    with Driver() as d:
        for seed in range(SEEDS):
            maker = Maker(seed, sound=True)
            first = maker.document()
            second = maker.changed(first)
            ours = [d.parse("JSON", s) for s in (first, second)]
            reads = [not ours[0].conflicts(ours[1]), not ours[1].conflicts(ours[0])]
            compatible += sum(reads)
            judges = judge(first), judge(second)
            for data in [value(maker.r) for _ in range(60 * any(reads))]:
                fit = [j(data) for j in judges]
                for reader in (0, 1):
                    tried += reads[reader] and fit[1 - reader]
                    check(fit[reader] or not (reads[reader] and fit[1 - reader]),
                          f"seed {seed}: {(first, second)[reader]} is said to read {(second, first)[reader]}, but refuses {data}")  # fmt: skip
    check(0.4 * SEEDS < compatible < 1.6 * SEEDS and tried > 10 * SEEDS, f"{compatible} compatible, {tried} values tried")


if os.environ.get("TEST_PYTHON", sys.executable) != sys.executable:
    os.execv(os.environ["TEST_PYTHON"], [os.environ["TEST_PYTHON"], *sys.argv])
main()
