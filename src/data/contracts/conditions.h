/* The conditions in a schema's rule set (Confluent's data contracts) that a record must meet when it is
 * written: the domain rules of kind CONDITION and mode WRITE or WRITEREAD, unless they are disabled or their
 * onFailure is NONE. Pure. Compiled rules never change: any number of threads may use them at once. */
#ifndef OTTLA_DATA_CONTRACTS_CONDITIONS_H
#define OTTLA_DATA_CONTRACTS_CONDITIONS_H

#include "data/formats/fields.h"

struct conditions;

enum {
    CONDITIONS_MEMORY_MAX = (64 << 20) + FIELDS_TEXT_MAX
}; /* bytes, for the tree of a message and its text */

/* rule_set: JSON, or NULL. *out is NULL if there are no conditions. OE_MALFORMED: one is not understood. */
int conditions_compile(const char *rule_set, struct conditions **out, struct schema_problem *why);
void conditions_free(struct conditions *r);         /* r may be NULL */
size_t conditions_size(const struct conditions *r); /* roughly its bytes of memory; r may be NULL */
/* The fields that they read; the set lives with r. */
const struct field_set *conditions_fields(const struct conditions *r);

/* message: from schema_read_fields. 0, or OE_MALFORMED with the first rule that does not hold or takes too
 * many steps. briefly: with a small part of the steps, for a network loop. */
int conditions_check(const struct conditions *r, const struct jvalue *message, bool briefly,
                     struct schema_problem *why);

#endif
