/* What statements need beyond compiler/node.h to read and build libpg_query's tree. Pure. */
#ifndef OTTLA_SERVICES_SQL_SESSION_TREE_H
#define OTTLA_SERVICES_SQL_SESSION_TREE_H

#include "services/sql/compiler/compiler.h"
#include "services/sql/compiler/node.h"

/* ---- reading; `members` may be NULL ---- */

static inline int64_t tree_integer(const struct jvalue *members, const char *name) {
    int64_t value = 0;
    return jvalue_integer(jvalue_get(members, name), INT64_MIN, INT64_MAX, &value) ? value : 0;
}

static inline int32_t tree_location(const struct jvalue *members) {
    return (int32_t)tree_integer(members, "location");
}

/* The text of a String node; NULL: it is another. */
const char *sql_tree_string(const struct jvalue *node);
/* The argument of a DefElem, as text. NULL: it has none, or a list. */
const char *sql_tree_option_text(const struct jvalue *option);
/* The same as a Boolean, which is true without an argument. */
int sql_tree_option_flag(const struct jvalue *option, bool *out, struct sql_error *error);

/* ---- building, in an arena; each gives NULL if that is full, or if it is given NULL as a value ---- */

/* `members`, which may be NULL, with one more. */
const struct jvalue *sql_tree_with(const struct jvalue *members, const char *name, const struct jvalue *value,
                                   struct arena *arena);
/* An array that borrows the items. */
const struct jvalue *sql_tree_array(const struct jvalue *items, uint32_t n, struct arena *arena);
/* The members of a SelectStmt that has nothing but these expressions. */
const struct jvalue *sql_tree_select(const struct jvalue *expressions, uint32_t n, struct arena *arena);
/* A node of JSON text. */
const struct jvalue *sql_tree_parse(const char *json, struct arena *arena);

#endif
