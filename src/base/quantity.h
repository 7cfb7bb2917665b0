/* Numbers with units, such as "1.5 h" or "1d12h". Pure. */
#ifndef OTTLA_BASE_QUANTITY_H
#define OTTLA_BASE_QUANTITY_H

#include <stdint.h>

#include "base/kstr.h"

struct quantity_unit {
    const char *names; /* separated by spaces; those in lower case match in any case */
    int64_t factor;    /* 0: the unit is known, but refused */
};

/* Adds up the terms, each a number and a unit. The first matching entry of `units` counts; a {0} ends them.
 * 0, OE_MALFORMED, OE_RANGE if the sum is too large, or OE_UNSUPPORTED for a refused unit. After an error
 * *sum is unchanged. */
int quantity_parse(struct kstr text, const struct quantity_unit *units, int64_t *sum);

#endif
