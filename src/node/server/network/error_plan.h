/* Where the error codes are in the struct of a response. The shape that is generated for each message says
 * it; a plan keeps only the ways that lead to a code, so that following it is quick. Any thread. */
#ifndef OTTLA_NODE_SERVER_NETWORK_ERROR_PLAN_H
#define OTTLA_NODE_SERVER_NETWORK_ERROR_PLAN_H

#include <stdint.h>
#include <string.h>

#include "kafka/wire/message.h"

enum { PLAN_CODES = 2, PLAN_BRANCHES = 4 };

/* Where a struct has error codes: its own, and the members that hold more. */
struct error_plan {
    const struct shape *shape;
    int codes_n, branches_n;
    uint16_t codes[PLAN_CODES]; /* offsets */
    struct {
        const struct field *field;
        struct error_plan *plan;
    } branches[PLAN_BRANCHES];
};

/* NULL: there are no errors in it. all_names: also partitionErrorCode and acknowledgeErrorCode. */
struct error_plan *error_plan_new(const struct shape *s, bool all_names);
void error_plan_free(struct error_plan *p); /* NULL is allowed */

/* The structs of a branch in x: the first, or NULL; *n: how many follow each other. */
static inline const char *error_plan_items(const struct field *f, const char *x, int32_t *n) {
    const char *at = x + f->offset;
    *n = 1;
    if (f->array) memcpy(n, x + f->count, sizeof *n);
    if (f->array || f->pointer) memcpy(&at, x + f->offset, sizeof at);
    return at;
}

#endif
