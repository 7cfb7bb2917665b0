/* What loading, validating and comparing all need to know about nodes. */
#include "data/formats/json/model.h"

#include <stdio.h>

#include "base/search.h"

unsigned type_of(const struct jvalue *v) {
    static const uint8_t types[] = {T_NULL, T_BOOLEAN, T_BOOLEAN, T_FRACTION, T_STRING, T_ARRAY, T_OBJECT};
    if (v->kind != J_NUMBER) return types[v->kind];
    struct decimal d = decimal_of(v);
    return decimal_is_integer(&d) ? T_INTEGER : T_FRACTION;
}

const char *types_text(unsigned types, char text[TYPES_TEXT]) {
    static const char names[][8] = {"null", "boolean", "integer", "number", "string", "array", "object"};
    if (types == T_ANY || !types) return types ? "any type" : "nothing";
    if (types & T_FRACTION) types &= ~(unsigned)T_INTEGER;
    for (int bit = 6, n = 0; bit >= 0; bit--)
        if (types >> bit & 1)
            n += snprintf(text + n, (size_t)(TYPES_TEXT - n), "%s%s", n ? " or " : "", names[bit]);
    return text;
}

const char *count_keyword(enum count c) {
    static const char names[COUNTS][16] = {"minLength",     "maxLength",     "minItems",    "maxItems",
                                           "minProperties", "maxProperties", "minContains", "maxContains"};
    return names[c];
}

const char *bound_keyword(enum bound b) {
    static const char names[BOUNDS][20] = {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum",
                                           "multipleOf"};
    return names[b];
}

uint32_t count_default(enum count c) { return c % 2 ? UINT32_MAX : c == MIN_CONTAINS; }

bool bound_holds(enum bound b, const struct decimal *limit, const struct decimal *number) {
    if (b == MULTIPLE_OF) return decimal_is_multiple(number, limit);
    int inside = b % 2 ? decimal_compare(limit, number) : decimal_compare(number, limit);
    return b >= EXCLUSIVE_MINIMUM ? inside > 0 : inside >= 0;
}

const struct node *entries_find(const struct entries *e, const struct jvalue *name) {
    int64_t found = binary_search(i, (int64_t)e->n, jvalue_order(e->at[i].name, name));
    return found < 0 ? NULL : e->at[found].node;
}

const struct jvalue *node_dependencies(const struct node *n) {
    if (!n->depends) return NULL;
    const struct jvalue *newer =
        n->resource->draft >= DRAFT_2019 ? jvalue_get(n->source, "dependentRequired") : NULL;
    /* A stored schema may have a value of the wrong kind there. */
    return newer && newer->kind == J_OBJECT ? newer : jvalue_get(n->source, "dependencies");
}

const struct node *node_target(const struct node *n) {
    while (n->one[REF] && !n->dynamic_anchor && n->only_refers) n = n->one[REF];
    return n;
}
