/* Exact decimal numbers of any size, with which numeric calculates.
 *
 * Numbers never change, and lie in the memory of their calculation. A calculation that runs out of memory or
 * of steps continues with zeros, and reports that at its end: so formulas need no checks, but their loops
 * must end on zeros. Pure; a calculation belongs to one thread. */
#ifndef OTTLA_SERVICES_SQL_VALUES_BIG_H
#define OTTLA_SERVICES_SQL_VALUES_BIG_H

#include "services/sql/values/numeric.h"

/* An integer times 10^-scale. {0} is zero. */
struct big {
    const uint32_t *limbs; /* nine digits each, the least significant first; the last is not 0 */
    int32_t n;
    int32_t scale; /* may be negative */
    bool is_negative;
};

struct calculation {
    struct arena arena;
    int64_t steps_left; /* products of two limbs */
    bool has_failed;
    uint64_t first_memory[256];
};

void calculation_begin(struct calculation *c);
/* Ends the calculation, with its result as a numeric in the arena. 54000: it took too much. */
int calculation_finish(struct calculation *c, struct big result, struct arena *arena, struct kstr *out,
                       struct sql_error *error);
/* Ends it without a result. */
void calculation_abandon(struct calculation *c);

/* number: a finite numeric. */
struct big big_parse(struct calculation *c, struct kstr number);
/* value × 10^-scale */
struct big big_of(struct calculation *c, int64_t value, int scale);

/* The power of ten of the first digit: 2 for 123, -1 for 0.5; for zero, that of the place below its last. */
int big_exponent(struct big a);
/* The digits from 10^(lowest + count - 1) down to 10^lowest, without the sign. count: at most 18. */
int64_t big_digits(struct big a, int lowest, int count);
/* These two are estimates. The logarithm is that of the magnitude, which must not be 0. */
double big_to_double(struct big a);
double big_log10(struct big a);

int big_compare(struct calculation *c, struct big a, struct big b);
struct big big_add(struct calculation *c, struct big a, struct big b);
struct big big_subtract(struct calculation *c, struct big a, struct big b);
struct big big_multiply(struct calculation *c, struct big a, struct big b);
/* rounding: half away from zero, or to zero. A divisor of 0 fails the calculation. */
struct big big_divide(struct calculation *c, struct big a, struct big b, int scale,
                      enum sql_rounding rounding);
struct big big_round(struct calculation *c, struct big a, int scale, enum sql_rounding rounding);

/* The power of 10,000 of the first of PostgreSQL's digits, by which it chooses the scales of results. */
static inline int big_weight(struct big a) { return a.n ? big_exponent(a) >> 2 : 0; }

static inline struct big big_negate(struct big a) {
    a.is_negative = a.n && !a.is_negative;
    return a;
}

static inline struct big big_abs(struct big a) {
    a.is_negative = false;
    return a;
}

/* ---- shared by the files of numeric ---- */

/* For a result that is not exact, PostgreSQL keeps 16 digits from 10^exponent down, and at least as many
 * after the point as an argument has, but never more than 1000 there. */
enum { INEXACT_DIGITS = 16, INEXACT_SCALE_MAX = 1000 };

static inline int inexact_scale(int exponent, int scale_a, int scale_b) {
    int scale = INEXACT_DIGITS - exponent;
    if (scale < scale_a) scale = scale_a;
    if (scale < scale_b) scale = scale_b;
    return scale < INEXACT_SCALE_MAX ? scale : INEXACT_SCALE_MAX;
}

static inline int give_numeric(struct kstr number, struct kstr *out) {
    *out = number;
    return 0;
}

static inline int give_infinity(int sign, struct kstr *out) {
    return give_numeric(sign < 0 ? KSTR("-Infinity") : KSTR("Infinity"), out);
}

static inline int fail_numeric_overflow(struct sql_error *error) {
    return sql_fail(error, "22003", "value overflows numeric format");
}

#endif
