/* The objects and properties of a JSON Schema, with the paths that Confluent gives them. Those follow the
 * model of its validator, in which each schema is of one kind:
 *
 *   object, object.PROPERTY, object.definitions.NAME, array, not, conditional.if (then, else)
 *   allof.N, anyof.N, oneof.N    N counts the branches in the order of key_of, not as they are written
 *
 * A schema with keywords of several kinds is an allof of these parts, and one with several types an anyof. A
 * `$ref` is not followed. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/sort.h"
#include "data/formats/tagger.h"

/* In the order in which branches are counted. */
enum kind {
    ARRAY,
    BOOLEAN,
    ALL_OF,
    ANY_OF,
    TYPES,
    ONE_OF,
    CONDITIONAL,
    CONSTANT,
    EMPTY,
    ENUMERATION,
    NOT,
    NOTHING,
    NUMBER,
    OBJECT,
    REFERENCE,
    STRING,
    KINDS
};

enum { KEY_MAX = 512 }; /* bytes by which branches are sorted */

/* Each between blanks: the types that are of a kind, and the keywords that show it. */
static const struct {
    const char *types, *keywords;
} signs[KINDS] = {
    [ARRAY] = {" array ", " items additionalItems minItems maxItems uniqueItems contains "},
    [BOOLEAN] = {" boolean "},
    [ALL_OF] = {NULL, " allOf "},
    [ANY_OF] = {NULL, " anyOf "},
    [ONE_OF] = {NULL, " oneOf "},
    [CONDITIONAL] = {NULL, " if then else "},
    [CONSTANT] = {NULL, " const "},
    [ENUMERATION] = {NULL, " enum "},
    [NOT] = {NULL, " not "},
    [NOTHING] = {" null "},
    [NUMBER] = {" number integer ", " minimum maximum exclusiveMinimum exclusiveMaximum multipleOf "},
    [OBJECT] = {" object ", " properties required minProperties maxProperties dependencies patternProperties "
                            "additionalProperties propertyNames "},
    [REFERENCE] = {NULL, " $ref "},
    [STRING] = {" string ", " minLength maxLength pattern format "},
};

/* A bit for its kind, or 0. A blank or a NUL in the word must not make it look like one of the signs. */
static unsigned kind_of(const struct jvalue *v, bool is_type) {
    const char *word = tagger_scalar_text(v);
    char wanted[32];
    if (!word || v->len >= sizeof wanted - 2 || strcspn(word, " ") < v->len) return 0;

    snprintf(wanted, sizeof wanted, " %s ", word);
    for (int k = 0; k < KINDS; k++)
        if (strstr((is_type ? signs[k].types : signs[k].keywords) ?: "", wanted)) return 1u << k;
    return 0;
}

static unsigned types_of(const struct jvalue *schema) {
    const struct jvalue *type = jvalue_get(schema, "type");
    unsigned kinds = kind_of(type, true);
    for (uint32_t i = 0; i < jvalue_count(type); i++) kinds |= kind_of(&type->items[i], true);
    return kinds;
}

static unsigned parts_of(const struct jvalue *schema) {
    const struct jvalue *type = jvalue_get(schema, "type");
    unsigned parts = 0, types = types_of(schema);
    const struct jmember *m;
    for (size_t i = 0; (m = jvalue_member_at(schema, i)); i++) parts |= kind_of(&m->name, false);

    parts = jvalue_is(type, J_ARRAY) ? (parts & ~types) | 1u << TYPES : parts | types;
    return parts ? parts : 1u << EMPTY;
}

static bool are_several(unsigned kinds) { return kinds & (kinds - 1); }

/* ---- the order of branches ---- */

struct branch {
    const struct jvalue *schema;
    const char *key;
};

/* Their number, and then they themselves, sorted. */
static void add_names(struct tagger *t, const struct jvalue *list, struct strbuf *key) {
    uint32_t n = jvalue_is(list, J_OBJECT) ? list->len : jvalue_count(list);
    const char **names = tagger_new(t, n * sizeof *names);
    if (!names) return;

    for (uint32_t i = 0; i < n; i++)
        names[i] =
            tagger_scalar_text(list->kind == J_OBJECT ? &list->members[i].name : &list->items[i]) ?: "";
    sort_values(names, n);

    strbuf_addf(key, "%08x", n);
    for (uint32_t i = 0; i < n; i++) strbuf_addf(key, "%.100s\1", names[i]);
}

static void key_of(struct tagger *t, const struct jvalue *schema, struct strbuf *key) {
    static const char notes[][12] = {"title", "description", "default"};
    unsigned parts = parts_of(schema);
    int kind = are_several(parts) ? ALL_OF : __builtin_ctz(parts);
    strbuf_addf(key, "%c", 'a' + (kind >= ALL_OF && kind <= ONE_OF ? ALL_OF : kind));
    for (int i = 0; i < 3; i++)
        strbuf_addf(key, "%.100s\1", tagger_scalar_text(jvalue_get(schema, notes[i])) ?: "");
    strbuf_addf(key, "%c", 'a' + (kind == TYPES ? ANY_OF : kind));
    if (kind == OBJECT) add_names(t, jvalue_get(schema, "properties"), key);
    if (kind == OBJECT) add_names(t, jvalue_get(schema, "required"), key);
    const struct jvalue *items = kind == ARRAY ? jvalue_get(schema, "items") : NULL;
    if (items && strbuf_ok(key)) key_of(t, items, key);
}

static int by_key(const void *a, const void *b) {
    const struct branch *x = a, *y = b;
    int order = strcmp(x->key, y->key);
    return order ? order : x->schema < y->schema ? -1 : 1; /* both are items of one array */
}

/* ---- the walk ---- */

static void walk(struct tagger *t, const struct jvalue *schema, bool is_field);

static void walk_at(struct tagger *t, const char *step, const struct jvalue *schema) {
    if (!schema) return;
    size_t before = tagger_enter(t, step);
    walk(t, schema, false);
    tagger_leave(t, before);
}

static size_t enter_branch(struct tagger *t, const char *keyword, uint32_t index) {
    size_t before = tagger_enter(t, keyword);
    strbuf_addf(&t->path, ".%u", index);
    return before;
}

static void walk_branches(struct tagger *t, const char *step, const struct jvalue *list) {
    struct branch *all = list->kind == J_ARRAY ? tagger_new(t, (list->len + 1) * sizeof *all) : NULL;
    struct strbuf key;
    uint32_t n = 0;
    if (!all) return;
    strbuf_init(&key, KEY_MAX);
    for (const struct jvalue *x = list->items; n < list->len; x++) {
        strbuf_reset(&key);
        key_of(t, x, &key);
        char *copy = tagger_new(t, key.len + 1);
        all[n++] = (struct branch){x, copy ? memcpy(copy, strbuf_str(&key), key.len) : ""};
    }
    strbuf_free(&key);
    qsort(all, n, sizeof *all, by_key);
    for (uint32_t i = 0; i < n; i++) {
        size_t before = enter_branch(t, step, i);
        walk(t, all[i].schema, false);
        tagger_leave(t, before);
    }
}

static void walk_object(struct tagger *t, const struct jvalue *schema, bool is_field) {
    tagger_enter(t, "object");
    tagger_visit_object(t, is_field ? TAGGER_ALIAS : TAGGER_RECORD, schema);

    const struct jvalue *properties = jvalue_get(schema, "properties");
    const struct jmember *property;
    for (size_t i = 0; (property = jvalue_member_at(properties, i)); i++) {
        size_t before = tagger_enter(t, property->name.text);
        tagger_visit_object(t, TAGGER_FIELD, &property->value);
        walk(t, &property->value, true);
        tagger_leave(t, before);
    }
}

static void walk_parts(struct tagger *t, const struct jvalue *schema, unsigned kinds, const char *step,
                       bool is_field);

/* May leave the path longer. */
static void walk_part(struct tagger *t, const struct jvalue *schema, enum kind kind, bool is_field) {
    static const char conditions[][5] = {"if", "then", "else"};
    switch (kind) {
    case OBJECT: walk_object(t, schema, is_field); break;
    case ARRAY: walk_at(t, "array", jvalue_get(schema, "items")); break;
    case NOT: walk_at(t, "not", jvalue_get(schema, "not")); break;
    case ALL_OF: walk_branches(t, "allof", jvalue_get(schema, "allOf")); break;
    case ANY_OF: walk_branches(t, "anyof", jvalue_get(schema, "anyOf")); break;
    case ONE_OF: walk_branches(t, "oneof", jvalue_get(schema, "oneOf")); break;
    case TYPES: walk_parts(t, schema, types_of(schema), "anyof", is_field); break;
    case CONDITIONAL:
        tagger_enter(t, "conditional");
        for (int i = 0; i < 3; i++) walk_at(t, conditions[i], jvalue_get(schema, conditions[i]));
        break;
    default: break;
    }
}

/* step NULL: the only kind has no step of its own. */
static void walk_parts(struct tagger *t, const struct jvalue *schema, unsigned kinds, const char *step,
                       bool is_field) {
    size_t before = t->path.len;
    for (uint32_t i = 0; kinds; kinds &= kinds - 1, i++) {
        if (step) enter_branch(t, step, i);
        walk_part(t, schema, (enum kind)__builtin_ctz(kinds), is_field);
        tagger_leave(t, before);
    }
}

static void walk(struct tagger *t, const struct jvalue *schema, bool is_field) {
    static const char keywords[][12] = {"definitions", "$defs"};
    if (schema->kind != J_OBJECT || !strbuf_ok(&t->path)) return;
    unsigned parts = parts_of(schema);
    walk_parts(t, schema, parts, are_several(parts) ? "allof" : NULL, is_field);
    for (int i = 0; i < 2; i++) {
        size_t before = tagger_enter(t, "object");
        tagger_enter(t, keywords[i]);
        const struct jvalue *definitions = jvalue_get(schema, keywords[i]);
        const struct jmember *m;
        for (size_t k = 0; (m = jvalue_member_at(definitions, k)); k++) walk_at(t, m->name.text, &m->value);
        tagger_leave(t, before);
    }
}

void json_walk_tags(struct tagger *t, const struct jvalue *schema) { walk(t, schema, false); }
