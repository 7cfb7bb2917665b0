/* Conditions in the Common Expression Language, as far as docs/reference/data/validation.md lists it. They
 * come from strangers: their size is bounded, and so is the work of one evaluation. What lies outside the
 * subset does not compile. Pure. A compiled condition never changes: any number of threads may use it at
 * once. */
#ifndef OTTLA_DATA_CEL_CEL_H
#define OTTLA_DATA_CEL_CEL_H

#include "data/formats/schema.h"

struct cel;
struct field_set;
struct jvalue;

enum {
    CEL_TEXT_MAX = 16 << 10, /* bytes */
    CEL_STEPS = 4 << 20,     /* for all conditions on one message; a step takes some nanoseconds */
};

/* "CONDITION", or "GUARD ; CONDITION" for one that applies only where the guard holds. *patterns: how many
 * regular expressions may still be compiled; it is counted down. NULL: *why says what is not understood. */
struct cel *cel_compile(const char *text, size_t len, int *patterns, struct schema_problem *why);
void cel_free(struct cel *c); /* c may be NULL */
/* Roughly the bytes of memory that it takes. */
size_t cel_size(const struct cel *c);
/* Adds the fields of the message that it may read. The set borrows their names from c. */
void cel_add_fields(const struct cel *c, struct field_set *fields);

enum cel_outcome { CEL_HOLDS, CEL_FAILS, CEL_ERROR };

/* *steps: how many may still be taken; it is counted down. *why is set with CEL_ERROR. */
enum cel_outcome cel_evaluate(const struct cel *c, const struct jvalue *message, int64_t *steps,
                              struct schema_problem *why);

#endif
