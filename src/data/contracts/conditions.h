/* The conditions in a schema's rule set (Confluent's data contracts) that a record must meet when it is
 * written: the domain rules of kind CONDITION and mode WRITE or WRITEREAD, unless they are disabled or their
 * onFailure is NONE. Pure. Compiled rules never change: any number of threads may use them at once. */
#ifndef OTTLA_DATA_CONTRACTS_CONDITIONS_H
#define OTTLA_DATA_CONTRACTS_CONDITIONS_H

#include "data/formats/schema.h"

struct conditions;

enum { CONDITIONS_MESSAGE_MAX = 8 << 20 }; /* bytes of a message as JSON */

/* rule_set: JSON, or NULL. *out is NULL if there are no conditions. OE_MALFORMED: one is not understood. */
int conditions_compile(const char *rule_set, struct conditions **out, struct schema_problem *why);
void conditions_free(struct conditions *r);         /* r may be NULL */
size_t conditions_size(const struct conditions *r); /* roughly its bytes of memory; r may be NULL */

/* message: JSON. 0, or OE_MALFORMED with the first rule that does not hold or takes too many steps. briefly:
 * with a small part of the steps, for a network loop. */
int conditions_check(const struct conditions *r, const char *message, size_t len, bool briefly,
                     struct schema_problem *why);

#endif
