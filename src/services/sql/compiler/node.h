/* Reads the tree that libpg_query writes. A node is an object with one member, which is named after its kind
 * and holds its fields. A field that is zero, false or empty is left out. Pure; all of these take NULL. */
#ifndef OTTLA_SERVICES_SQL_COMPILER_NODE_H
#define OTTLA_SERVICES_SQL_COMPILER_NODE_H

#include "base/json/value.h"

static inline const char *node_kind(const struct jvalue *node) {
    return jvalue_is(node, J_OBJECT) && node->len ? node->members[0].name.text : "";
}

static inline const struct jvalue *node_fields(const struct jvalue *node) {
    return jvalue_is(node, J_OBJECT) && node->len ? &node->members[0].value : NULL;
}

/* NULL: there is none. */
static inline const char *node_text(const struct jvalue *fields, const char *name) {
    return jvalue_text(jvalue_get(fields, name));
}

static inline bool node_text_is(const struct jvalue *fields, const char *name, const char *wanted) {
    return kstr_is(jvalue_kstr(jvalue_get(fields, name)), wanted);
}

static inline bool node_flag(const struct jvalue *fields, const char *name) {
    return jvalue_is(jvalue_get(fields, name), J_TRUE);
}

static inline int32_t node_integer(const struct jvalue *fields, const char *name) {
    int64_t number = 0;
    return jvalue_integer(jvalue_get(fields, name), INT32_MIN, INT32_MAX, &number) ? (int32_t)number : 0;
}

static inline int32_t node_location(const struct jvalue *fields) { return node_integer(fields, "location"); }

static inline int node_count(const struct jvalue *list) { return (int)jvalue_count(list); }

static inline const struct jvalue *node_at(const struct jvalue *list, int i) {
    return i < 0 ? NULL : jvalue_item(list, (size_t)i);
}

/* The items of a node of the kind List. */
static inline const struct jvalue *node_items(const struct jvalue *node) {
    return jvalue_get(jvalue_get(node, "List"), "items");
}

/* Returns the text of item i in a list of String nodes. "": that item is no String. */
static inline const char *node_name_at(const struct jvalue *list, int i) {
    const char *name = node_text(jvalue_get(node_at(list, i), "String"), "sval");
    return name ? name : "";
}

static inline const char *node_last_name(const struct jvalue *list) {
    return node_name_at(list, node_count(list) - 1);
}

static inline bool node_ends_with_star(const struct jvalue *list) {
    return jvalue_get(node_at(list, node_count(list) - 1), "A_Star") != NULL;
}

#endif
