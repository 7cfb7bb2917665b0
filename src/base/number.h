/* Whole numbers in text. Pure. */
#ifndef OTTLA_BASE_NUMBER_H
#define OTTLA_BASE_NUMBER_H

#include <stdint.h>

#include "base/kstr.h"

/* Reads decimal digits with an optional "-", and nothing else. 0, or OE_MALFORMED if the text is not a number
 * in [min, max]; then *v is unchanged. */
int number_parse(struct kstr text, int64_t min, int64_t max, int64_t *v);

#endif
