/* Exact arithmetic on numbers as JSON writes them, however many digits they have: 0.3 is a multiple of 0.1.
 * Each call takes time in proportion to the digits. Pure. */
#ifndef OTTLA_BASE_JSON_DECIMAL_H
#define OTTLA_BASE_JSON_DECIMAL_H

#include "base/json/value.h"

enum { DIVISOR_DIGITS_MAX = 37 };

/* sign × 0.digits × 10^exponent. The digits are borrowed, begin and end with one that is not 0, and may have
 * a point among them. */
struct decimal {
    const char *digits;
    int64_t exponent;
    int32_t count, sign; /* both 0 for zero */
};

struct decimal decimal_of(const struct jvalue *number);
int decimal_compare(const struct decimal *a, const struct decimal *b);
/* The divisor is positive and has at most DIVISOR_DIGITS_MAX digits. */
bool decimal_is_multiple(const struct decimal *d, const struct decimal *divisor);
/* The value of d, which must be a non-negative integer; UINT32_MAX if it is larger than that. */
uint32_t decimal_count(const struct decimal *d);
void decimal_print(struct decimal d, struct strbuf *out);

static inline bool decimal_is_integer(const struct decimal *d) { return d->exponent >= d->count; }

#endif
