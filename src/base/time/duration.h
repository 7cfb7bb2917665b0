/* Durations as people type them. Pure. */
#ifndef OTTLA_BASE_TIME_DURATION_H
#define OTTLA_BASE_TIME_DURATION_H

#include <stdint.h>

#include "base/kstr.h"

/* Reads numbers with the units ms, s, m or min, h, d and w, also spelled out, as fractions and in a row:
 * "1.5h", "3 days", "1d12h". Only "0" needs no unit. A day has 24 hours.
 *
 * Returns NULL, or a static text that says what is wrong and what to type; then *ms is unchanged. */
const char *duration_parse(struct kstr text, int64_t *ms);

/* What duration_parse returns for a text that does not even look like a duration. */
extern const char duration_unreadable[];

/* In the largest unit up to days that is exact: "90s", "14d". ms >= 0. Returns text. */
enum { DURATION_EXACT_TEXT = 24 };
char *duration_exact(int64_t ms, char text[DURATION_EXACT_TEXT]);

#endif
