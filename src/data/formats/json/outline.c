/* The properties of a JSON Schema, for data/formats/outline.h: its own, and those that it has through $ref
 * and allOf. */
#include "data/formats/outline.h"

#include "base/err.h"
#include "data/formats/json/model.h"

/* limits the visits to nodes, because a node may be reachable in very many ways */
enum { VISITS_MAX = 1000 };

struct gathering {
    struct schema_outline *out;
    int most, visits;
};

/* Generators write "a string or null" as a choice. Returns the only branch that is not null, if there is
 * one. */
static const struct node *without_null(const struct node *n) {
    const struct entries *choice = &n->many[n->many[ONE_OF].n ? ONE_OF : ANY_OF];
    const struct node *other = n;
    int others = 0;

    for (uint32_t i = 0; i < choice->n; i++) {
        if (!(choice->at[i].node->admits & ~T_NULL)) continue;
        other = choice->at[i].node;
        others++;
    }
    return others == 1 ? node_target(other) : n;
}

/* Kafka Connect notes the widths of its numbers. */
static enum outline_kind kind_of(const struct node *n) {
    const struct jvalue *source = without_null(node_target(n))->source;
    struct kstr format = jvalue_kstr(jvalue_get(source, "format"));
    struct kstr width = jvalue_kstr(jvalue_get(source, "connect.type"));

    switch (n->admits & ~T_NULL) {
    case T_BOOLEAN: return OUTLINE_BOOLEAN;
    case T_INTEGER:
        if (kstr_is(width, "int8") || kstr_is(width, "int16")) return OUTLINE_INT16;
        return kstr_is(width, "int32") ? OUTLINE_INT32 : OUTLINE_INT64;
    case T_FRACTION:
    case T_NUMBER: return kstr_is(width, "float32") ? OUTLINE_FLOAT : OUTLINE_DOUBLE;
    case T_STRING:
        if (kstr_is(format, "date")) return OUTLINE_DATE;
        if (kstr_is(format, "date-time")) return OUTLINE_TIMESTAMP;
        if (kstr_is(format, "uuid")) return OUTLINE_UUID;
        return kstr_is(width, "bytes") ? OUTLINE_BASE64_BYTES : OUTLINE_STRING;
    default: return OUTLINE_NESTED;
    }
}

static void add_property(struct gathering *g, const struct jvalue *name, const struct node *n) {
    struct schema_outline *out = g->out;
    for (int i = 0; i < out->fields_n; i++)
        if (kstr_equal(out->fields[i].name, jvalue_kstr(name))) return;

    out->fields[out->fields_n++] = (struct schema_field){
        .name = jvalue_kstr(name), .kind = kind_of(n), .takes_null = n->admits & T_NULL};
}

static void gather(struct gathering *g, const struct node *n) {
    if (g->visits++ >= VISITS_MAX) return;

    if (n->one[REF] && !n->dynamic_anchor) gather(g, n->one[REF]);
    for (uint32_t i = 0; i < n->many[ALL_OF].n; i++) gather(g, n->many[ALL_OF].at[i].node);

    const struct jvalue *properties = jvalue_get(n->source, "properties");
    for (int i = 0; i < g->most && g->out->fields_n < g->most; i++) {
        const struct jmember *member = jvalue_member_at(properties, (size_t)i);
        if (!member) break;

        const struct node *property = entries_find(&n->many[PROPERTIES], &member->name);
        if (property) add_property(g, &member->name, property);
    }
}

int json_schema_outline(const struct schema *s, int most, struct arena *arena, struct schema_outline *out) {
    const struct node *root = ((const struct document *)s)->root;
    out->is_string = (root->admits & ~T_NULL) == T_STRING;
    out->fields = arena_calloc(arena, (size_t)most, sizeof *out->fields);
    if (!out->fields) return OE_LIMIT;

    gather(&(struct gathering){out, most}, root);
    return 0;
}
