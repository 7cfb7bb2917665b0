/* A mixed field has mostly numbers, and some strings. Its column is a number, in which the strings are NULL.
 *
 * If a statement uses such a field as text, its compilation restarts, and the scans then give text. Each
 * mention of the column converts that back to a number, except where text is wanted. */
#ifndef OTTLA_SERVICES_SQL_COMPILER_MIXED_H
#define OTTLA_SERVICES_SQL_COMPILER_MIXED_H

#include "services/sql/compiler/tree.h"

/* The relation to scan in the place of this one; mostly the same. */
const struct sql_relation *mixed_relation(const struct compiler *c, const struct sql_relation *relation);
bool mixed_is_field(const struct compiler *c, const struct expr *e);

/* The next four return `e` if they do not apply. */

/* The number in a column that is read as text. */
struct expr *mixed_number(struct compiler *c, struct expr *e);
/* The reverse, for a place that takes any type. */
struct expr *mixed_column(struct expr *e);
/* The text of a mixed field, for a place where a number would be an error. May restart. */
struct expr *mixed_require_text(struct compiler *c, struct expr *e);
/* The same where a number would be printed, as by a cast. */
struct expr *mixed_prefer_text(struct compiler *c, struct expr *e);

/* For values that are compared or get a common type: if one is text, the mixed fields among them become text
 * in their places. is_equality: a parameter without a type counts as text too. May restart. */
void mixed_match(struct compiler *c, struct exprs values, bool is_equality);
/* Sorts such columns by their numbers, and then by their strings. */
struct sort_keys mixed_order(struct compiler *c, struct sort_keys keys);
/* After printing: tells the scans whether the plan makes numbers, so that they warn of the strings. */
void mixed_finish_plan(struct compiler *c);

#endif
