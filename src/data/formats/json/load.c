/* Turns a schema's JSON into nodes, by a table of keywords. A keyword with a value of the wrong kind is an
 * error; one that the draft does not know is ignored, and so is `format`. Without `$schema` the draft is 7,
 * as in Confluent's registry. */
#include <stdarg.h>
#include <stdio.h>

#include "base/err.h"
#include "data/formats/format.h"
#include "data/formats/json/loader.h"

enum { PATTERN_BYTES_MAX = 16 << 20, LOAD_STEPS = 100 * 1000 * 1000 };

/* One keyword of one node. */
struct use {
    struct node *node;
    const struct jvalue *value;
    struct jplace place;
    int slot;
};

bool loader_refuse(struct loader *l, int error, const struct jplace *place, const char *format, ...) {
    if (l->error) return false;
    char what[sizeof l->why->text], where[JPLACE_TEXT];
    va_list args;
    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    l->error = place ? schema_refuse(l->why, error, "#%s: %s", jplace_text(place, where), what)
                     : schema_refuse(l->why, error, "%s", what);
    return false;
}

void *loader_alloc(struct loader *l, size_t count, size_t size) {
    void *p = arena_calloc(&l->document->arena, count, size);
    if (!p) loader_refuse(l, OE_LIMIT, NULL, "the schema has too many parts");
    return p;
}

int draft_named(const struct jvalue *uri) {
    static const char names[][16] = {"draft-04/", "draft-06/", "draft-07/", "draft/2019-09/",
                                     "draft/2020-12/"};
    for (int draft = DRAFT_4; uri && uri->kind == J_STRING && draft <= DRAFT_2020; draft++) {
        char name[64];
        size_t n = (size_t)snprintf(name, sizeof name, "://json-schema.org/%sschema", names[draft]);
        if (memmem(uri->text, uri->len, name, n)) return draft;
    }
    return -1;
}

/* A registry before ours may have accepted the keyword, by ignoring it. */
static bool expect(struct loader *l, const struct use *u, bool ok, const char *what) {
    return ok || (!l->stored && loader_refuse(l, OE_MALFORMED, &u->place, "must be %s", what));
}

static bool is_boolean(const struct jvalue *v) { return v->kind == J_TRUE || v->kind == J_FALSE; }

static bool is_strings(const struct jvalue *v) {
    for (uint32_t i = 0; v->kind == J_ARRAY && i < v->len; i++)
        if (v->items[i].kind != J_STRING) return false;
    return v->kind == J_ARRAY;
}

/* A sorted copy of the array, without repetitions. */
static struct jvalue *set_of(struct loader *l, const struct jvalue *array) {
    struct jvalue *set = loader_alloc(l, array->len + 1, sizeof *set);
    if (!set) return NULL;
    struct jvalue *items = memcpy(set + 1, array->items, array->len * sizeof *set);
    jvalue_sort(items, array->len, &l->steps);
    *set = (struct jvalue){J_ARRAY, 0, .items = items};
    for (uint32_t i = 0; i < array->len && l->steps >= 0; i++)
        if (!i || jvalue_compare(&items[set->len - 1], &items[i], &l->steps)) items[set->len++] = items[i];
    l->document->weight += set->len;
    return set;
}

static const struct pattern *pattern_of(struct loader *l, const struct jvalue *text,
                                        const struct jplace *place) {
    struct document *d = l->document;
    struct pattern *p = hashmap_get(&d->patterns, text->text, text->len);
    if (p) return p;
    char why[REGEX_WHY];
    p = loader_alloc(l, 1, sizeof *p);
    if (!p) return NULL;
    if (pattern_compile(text, p, why)) {
        loader_refuse(l, OE_MALFORMED, place, "invalid regular expression: %s", why);
        return NULL;
    }
    hashmap_put(&d->patterns, text->text, text->len, p);
    d->pattern_bytes += pattern_size(p);
    d->weight += text->len;
    if (d->pattern_bytes > PATTERN_BYTES_MAX) loader_refuse(l, OE_LIMIT, place, "too many large patterns");
    return p;
}

/* ---- keywords with values ---- */

static void take_type(struct loader *l, const struct use *u) {
    static const struct {
        char name[8];
        uint8_t types;
    } known[] = {{"null", T_NULL},     {"boolean", T_BOOLEAN}, {"integer", T_INTEGER}, {"number", T_NUMBER},
                 {"string", T_STRING}, {"array", T_ARRAY},     {"object", T_OBJECT}};
    const struct jvalue *v = u->value;
    bool list = v->kind == J_ARRAY;
    if (!expect(l, u, list ? v->len && is_strings(v) : v->kind == J_STRING,
                "a type's name or a list of them"))
        return;
    u->node->types = 0;
    for (uint32_t i = 0; i < (list ? v->len : 1); i++) {
        const struct jvalue *name = list ? &v->items[i] : v;
        uint8_t types = 0;
        for (size_t k = 0; k < sizeof known / sizeof *known; k++)
            if (name->len == strlen(known[k].name) && !memcmp(name->text, known[k].name, name->len))
                types = known[k].types;
        if (!types)
            loader_refuse(l, OE_MALFORMED, &u->place,
                          "unknown type '%.*s'; use object, array, string, number, integer, boolean or null",
                          JVALUE_SHOWN(name));
        u->node->types |= types;
    }
}

static void take_const(struct loader *l, const struct use *u) {
    u->node->values = set_of(l, &(struct jvalue){J_ARRAY, 1, .items = u->value});
    u->node->is_const = true;
}

/* Comes after `const`. */
static void take_enum(struct loader *l, const struct use *u) {
    if (!expect(l, u, u->value->kind == J_ARRAY, "an array")) return;
    struct node *n = u->node;
    struct jvalue *set = set_of(l, u->value);
    if (set && n->values) {
        set->len = jvalue_is_among(n->values->items, set, &l->steps);
        set->items = n->values->items;
    }
    n->values = set;
    n->is_const = false;
}

static void take_required(struct loader *l, const struct use *u) {
    /* Draft 3's `"required": true` on a simple property is common, and Confluent's registry ignores it. */
    const struct jvalue *type = jvalue_get(u->node->source, "type");
    if (is_boolean(u->value) && type && type->kind == J_STRING &&
        (type->len != 6 || memcmp(type->text, "object", 6) != 0))
        return;
    if (expect(l, u, is_strings(u->value), "an array of names")) u->node->required = set_of(l, u->value);
}

static void take_count(struct loader *l, const struct use *u) {
    struct decimal d = u->value->kind == J_NUMBER ? decimal_of(u->value) : (struct decimal){.sign = -1};
    if (expect(l, u, d.sign >= 0 && decimal_is_integer(&d), "an integer that is not negative"))
        u->node->counts[u->slot] = decimal_count(&d);
}

static void take_bound(struct loader *l, const struct use *u) {
    struct node *n = u->node;
    int slot = u->slot;
    if (n->resource->draft == DRAFT_4 && slot != MULTIPLE_OF) { /* exclusive… is a flag on the other bound */
        if (slot >= EXCLUSIVE_MINIMUM) {
            expect(l, u, is_boolean(u->value), "true or false in draft 4");
            return;
        }
        const struct jvalue *flag = jvalue_get(n->source, bound_keyword(slot + EXCLUSIVE_MINIMUM));
        if (flag && flag->kind == J_TRUE) slot += EXCLUSIVE_MINIMUM;
    }
    if (!expect(l, u, u->value->kind == J_NUMBER, "a number")) return;
    struct decimal d = decimal_of(u->value);
    bool divides = d.sign > 0 && d.count <= DIVISOR_DIGITS_MAX;
    if (!expect(l, u, slot != MULTIPLE_OF || divides, "above 0, with at most 37 digits")) return;
    if (!n->bounds) n->bounds = loader_alloc(l, BOUNDS, sizeof *n->bounds);
    if (n->bounds) n->bounds[slot] = (struct number){d, u->value};
}

static void take_unique(struct loader *l, const struct use *u) {
    expect(l, u, is_boolean(u->value), "true or false");
    u->node->unique_items = u->value->kind == J_TRUE;
}

static void take_pattern(struct loader *l, const struct use *u) {
    if (expect(l, u, u->value->kind == J_STRING, "a string"))
        u->node->pattern = pattern_of(l, u->value, &u->place);
}

static void take_text(struct loader *l, const struct use *u) {
    expect(l, u, u->value->kind == J_STRING || u->value->kind == J_NULL, "a string");
}

/* slot: whether it is dynamic */
static void take_reference(struct loader *l, const struct use *u) {
    if (!expect(l, u, u->value->kind == J_STRING, "a string")) return;
    if (u->slot &&
        !expect(l, u, !jvalue_get(u->node->source, "$ref"), "in an allOf, since $ref is beside it"))
        return;
    struct pending_ref *pending = loader_alloc(l, 1, sizeof *pending);
    if (!pending) return;
    *pending = (struct pending_ref){l->pending_refs, u->node, u->value, u->slot};
    l->pending_refs = pending;
}

/* ---- keywords with schemas ---- */

static void take_single(struct loader *l, const struct use *u) {
    u->node->one[u->slot] = loader_node(l, u->value, u->node->resource, &u->place);
}

static void take_list(struct loader *l, const struct use *u) {
    const struct jvalue *v = u->value;
    if (!expect(l, u, v->kind == J_ARRAY && (v->len || u->slot == PREFIX), "an array of schemas, not empty"))
        return;
    struct entries *e = &u->node->many[u->slot];
    e->at = loader_alloc(l, v->len, sizeof *e->at);
    for (; !l->error && e->n < v->len; e->n++) {
        struct jplace place = {&u->place, .index = (int32_t)e->n};
        e->at[e->n].node = loader_node(l, &v->items[e->n], u->node->resource, &place);
    }
}

/* slot: GROUPS for definitions, which apply to nothing by themselves */
static void take_map(struct loader *l, const struct use *u) {
    if (!expect(l, u, u->value->kind == J_OBJECT, "an object")) return;
    struct entries e = {loader_alloc(l, u->value->len, sizeof *e.at), 0};
    for (uint32_t i = 0; !l->error && i < u->value->len; i++) {
        const struct jmember *m = &u->value->members[i];
        struct jplace place = {&u->place, .name = &m->name};
        if (u->slot == DEPENDENT && m->value.kind == J_ARRAY) continue;
        e.at[e.n++] = (struct entry){loader_node(l, &m->value, u->node->resource, &place), &m->name,
                                     u->slot == PATTERNS ? pattern_of(l, &m->name, &place) : NULL};
    }
    if (u->slot < GROUPS && e.n) u->node->many[u->slot] = e;
}

/* Does the value, or one within it, give itself an address or an anchor? */
static bool has_identifier(const struct jvalue *v, enum draft draft) {
    const char *names[] = {draft == DRAFT_4 ? "id" : "$id", "$anchor", "$dynamicAnchor"};
    for (size_t i = 0; v->kind == J_OBJECT && i < sizeof names / sizeof *names; i++) {
        const struct jvalue *name = jvalue_get(v, names[i]);
        if (name && name->kind == J_STRING) return true;
    }

    for (uint32_t i = 0; (v->kind == J_OBJECT || v->kind == J_ARRAY) && i < v->len; i++)
        if (has_identifier(v->kind == J_OBJECT ? &v->members[i].value : &v->items[i], draft)) return true;
    return false;
}

/* slot: whether it is `$defs`, which took the place of `definitions` in 2019-09. The one that the draft does
 * not know may hold anything, but people use it for schemas all the same. A pointer loads what it leads to,
 * so only those that a $ref may name in another way are loaded here. */
static void take_definitions(struct loader *l, const struct use *u) {
    enum draft draft = u->node->resource->draft;
    if ((draft >= DRAFT_2019) == u->slot) {
        take_map(l, &(struct use){u->node, u->value, u->place, GROUPS});
        return;
    }

    for (uint32_t i = 0; u->value->kind == J_OBJECT && !l->error && i < u->value->len; i++) {
        const struct jmember *m = &u->value->members[i];
        if (m->value.kind == J_OBJECT && has_identifier(&m->value, draft))
            loader_node(l, &m->value, u->node->resource, &(struct jplace){&u->place, .name = &m->name});
    }
}

/* slot: whether schemas may stand beside lists of names, as in `dependencies` */
static void take_dependencies(struct loader *l, const struct use *u) {
    if (!expect(l, u, u->value->kind == J_OBJECT, "an object")) return;
    for (uint32_t i = 0; i < u->value->len; i++) {
        const struct jvalue *v = &u->value->members[i].value;
        if (u->slot && v->kind != J_ARRAY) continue;
        if (!is_strings(v)) loader_refuse(l, OE_MALFORMED, &u->place, "must have arrays of names");
        u->node->depends = true;
        l->document->weight += v->len;
    }
    if (u->slot) take_map(l, &(struct use){u->node, u->value, u->place, DEPENDENT});
}

static void take_items(struct loader *l, const struct use *u) {
    if (u->value->kind != J_ARRAY)
        take_single(l, u);
    else if (expect(l, u, u->node->resource->draft < DRAFT_2020, "a schema; a list belongs in prefixItems"))
        take_list(l, &(struct use){u->node, u->value, u->place, PREFIX});
}

static void take_additional_items(struct loader *l, const struct use *u) {
    const struct jvalue *items = jvalue_get(u->node->source, "items");
    struct node *rest = loader_node(l, u->value, u->node->resource, &u->place);
    if (items && items->kind == J_ARRAY) u->node->one[ITEMS] = rest;
}

enum role { NOTES, RESTRICTS, REFERS };

/* X(name, first draft, last draft, role, function, slot), sorted by name. */
#define KEYWORDS(X)                                                                                          \
    X("$defs", 4, 2020, NOTES, definitions, true)                                                            \
    X("$dynamicRef", 2020, 2020, REFERS, reference, true)                                                    \
    X("$recursiveRef", 2019, 2019, REFERS, reference, true)                                                  \
    X("$ref", 4, 2020, REFERS, reference, false)                                                             \
    X("$schema", 4, 2020, NOTES, text, 0)                                                                    \
    X("additionalItems", 4, 2019, RESTRICTS, additional_items, 0)                                            \
    X("additionalProperties", 4, 2020, RESTRICTS, single, ADDITIONAL)                                        \
    X("allOf", 4, 2020, RESTRICTS, list, ALL_OF)                                                             \
    X("anyOf", 4, 2020, RESTRICTS, list, ANY_OF)                                                             \
    X("const", 6, 2020, RESTRICTS, const, 0)                                                                 \
    X("contains", 6, 2020, RESTRICTS, single, CONTAINS)                                                      \
    X("definitions", 4, 2020, NOTES, definitions, false)                                                     \
    X("dependencies", 4, 2020, RESTRICTS, dependencies, true)                                                \
    X("dependentRequired", 2019, 2020, RESTRICTS, dependencies, false)                                       \
    X("dependentSchemas", 2019, 2020, RESTRICTS, map, DEPENDENT)                                             \
    X("description", 4, 2020, NOTES, text, 0)                                                                \
    X("else", 7, 2020, RESTRICTS, single, ELSE)                                                              \
    X("enum", 4, 2020, RESTRICTS, enum, 0)                                                                   \
    X("exclusiveMaximum", 4, 2020, RESTRICTS, bound, EXCLUSIVE_MAXIMUM)                                      \
    X("exclusiveMinimum", 4, 2020, RESTRICTS, bound, EXCLUSIVE_MINIMUM)                                      \
    X("format", 4, 2020, NOTES, text, 0)                                                                     \
    X("if", 7, 2020, RESTRICTS, single, IF)                                                                  \
    X("items", 4, 2020, RESTRICTS, items, ITEMS)                                                             \
    X("maxContains", 2019, 2020, RESTRICTS, count, MAX_CONTAINS)                                             \
    X("maxItems", 4, 2020, RESTRICTS, count, MAX_ITEMS)                                                      \
    X("maxLength", 4, 2020, RESTRICTS, count, MAX_LENGTH)                                                    \
    X("maxProperties", 4, 2020, RESTRICTS, count, MAX_PROPERTIES)                                            \
    X("maximum", 4, 2020, RESTRICTS, bound, MAXIMUM)                                                         \
    X("minContains", 2019, 2020, RESTRICTS, count, MIN_CONTAINS)                                             \
    X("minItems", 4, 2020, RESTRICTS, count, MIN_ITEMS)                                                      \
    X("minLength", 4, 2020, RESTRICTS, count, MIN_LENGTH)                                                    \
    X("minProperties", 4, 2020, RESTRICTS, count, MIN_PROPERTIES)                                            \
    X("minimum", 4, 2020, RESTRICTS, bound, MINIMUM)                                                         \
    X("multipleOf", 4, 2020, RESTRICTS, bound, MULTIPLE_OF)                                                  \
    X("not", 4, 2020, RESTRICTS, single, NOT)                                                                \
    X("oneOf", 4, 2020, RESTRICTS, list, ONE_OF)                                                             \
    X("pattern", 4, 2020, RESTRICTS, pattern, 0)                                                             \
    X("patternProperties", 4, 2020, RESTRICTS, map, PATTERNS)                                                \
    X("prefixItems", 2020, 2020, RESTRICTS, list, PREFIX)                                                    \
    X("properties", 4, 2020, RESTRICTS, map, PROPERTIES)                                                     \
    X("propertyNames", 6, 2020, RESTRICTS, single, PROPERTY_NAMES)                                           \
    X("required", 4, 2020, RESTRICTS, required, 0)                                                           \
    X("then", 7, 2020, RESTRICTS, single, THEN)                                                              \
    X("title", 4, 2020, NOTES, text, 0)                                                                      \
    X("type", 4, 2020, RESTRICTS, type, 0)                                                                   \
    X("unevaluatedItems", 2019, 2020, RESTRICTS, single, UNEVALUATED_ITEMS)                                  \
    X("unevaluatedProperties", 2019, 2020, RESTRICTS, single, UNEVALUATED_PROPERTIES)                        \
    X("uniqueItems", 4, 2020, RESTRICTS, unique, 0)

static const struct keyword {
    char name[22];
    uint8_t first, last, role, slot;
    void (*take)(struct loader *l, const struct use *u);
} keywords[] = {
#define ROW(name, first, last, role, take, slot) {name, DRAFT_##first, DRAFT_##last, role, slot, take_##take},
    KEYWORDS(ROW)
#undef ROW
};

/* The members and the table are in the same order. */
static void take_keywords(struct loader *l, struct node *n, const struct jplace *place) {
    const struct keyword *k = keywords, *end = k + sizeof keywords / sizeof *keywords;
    enum draft draft = n->resource->draft;
    bool ref_alone = draft <= DRAFT_7 && jvalue_get(n->source, "$ref"), refers = false;
    int restrictions = 0;
    for (uint32_t i = 0; i < n->source->len && k < end && !l->error;) {
        const struct jmember *m = &n->source->members[i];
        struct jvalue name = jvalue_string(k->name);
        int order = jvalue_order(&m->name, &name);
        if (!order && draft >= k->first && draft <= k->last && !(ref_alone && k->role == RESTRICTS)) {
            k->take(l, &(struct use){n, &m->value, {place, .name = &m->name}, k->slot});
            restrictions += k->role == RESTRICTS;
            refers |= k->role == REFERS;
        }
        i += order <= 0;
        k += order >= 0;
    }
    if (!n->one[IF]) n->one[THEN] = n->one[ELSE] = NULL;
    n->only_refers = refers && !restrictions;
    n->only_chooses = !refers && restrictions == 1 && (n->many[ANY_OF].n || n->many[ONE_OF].n);
    n->restricts = refers || restrictions;
}

struct node *loader_node(struct loader *l, const struct jvalue *json, struct resource *in,
                         const struct jplace *place) {
    struct document *d = l->document;
    struct node *n = hashmap_get(&d->nodes, &json, sizeof(const struct jvalue *));
    if (n) return n;
    if (json->kind != J_OBJECT && !is_boolean(json))
        loader_refuse(l, OE_MALFORMED, place, "a schema must be an object, true or false");
    if (l->depth >= SCHEMA_DEPTH_MAX)
        loader_refuse(l, OE_LIMIT, place, "schemas are nested more than %d deep", SCHEMA_DEPTH_MAX);
    if (l->steps < 0) loader_refuse(l, OE_LIMIT, NULL, "the schema is too complex");
    n = l->error ? NULL : loader_alloc(l, 1, sizeof *n);
    if (!n) return NULL;
    n->source = json;
    n->restricts = json->kind == J_FALSE;
    n->types = json->kind == J_FALSE ? 0 : T_ANY;
    for (int c = 0; c < COUNTS; c++) n->counts[c] = count_default(c);
    hashmap_put(&d->nodes, &n->source, sizeof(const struct jvalue *), n);
    d->weight++;
    l->depth++;
    if (loader_identify(l, n, in, place) && json->kind == J_OBJECT) take_keywords(l, n, place);
    l->depth--;
    return l->error ? NULL : n;
}

int document_load(struct document *d, bool stored, struct schema_problem *why) {
    struct loader l = {d, .steps = LOAD_STEPS, .stored = stored, .why = why};
    d->root = loader_node(&l, &d->json, NULL, NULL);
    if (d->root) loader_resolve_refs(&l);
    if (l.steps < 0) loader_refuse(&l, OE_LIMIT, NULL, "the schema is too complex");
    return l.error;
}
