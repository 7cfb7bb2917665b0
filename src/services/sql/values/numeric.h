/* PostgreSQL's numeric. A value is its text as PostgreSQL prints it: "-12.50", "0.0", "NaN", "Infinity" or
 * "-Infinity". It has no exponent, no leading zeros and no negative zero, and its scale is the number of
 * digits after the point. Only the functions that read take any other text.
 *
 * Results lie in the arena, or borrow from the arguments, or are constants. One with more than 131,072 digits
 * before the point is the error 22003. Pure; any thread. */
#ifndef OTTLA_SERVICES_SQL_VALUES_NUMERIC_H
#define OTTLA_SERVICES_SQL_VALUES_NUMERIC_H

#include "base/arena.h"
#include "base/kstr.h"
#include "base/strbuf.h"
#include "services/sql/values/error.h"

/* Arenas and the engine align their memory to 8 bytes only. */
__extension__ typedef __int128 sql_int128 __attribute__((aligned(8)));

enum { SQL_NUMERIC_DIGITS_MAX = 131072, SQL_NUMERIC_SCALE_MAX = 16383 };

enum sql_rounding { SQL_ROUND_HALF_AWAY, SQL_ROUND_TO_ZERO, SQL_ROUND_FLOOR, SQL_ROUND_CEILING };

static inline bool sql_numeric_is_nan(struct kstr number) { return number.s[0] == 'N'; }
static inline bool sql_numeric_is_infinite(struct kstr number) { return number.s[number.len - 1] == 'y'; }
static inline bool sql_numeric_is_finite(struct kstr number) { return number.s[number.len - 1] <= '9'; }
static inline bool sql_numeric_is_negative(struct kstr number) { return number.s[0] == '-'; }

/* ---- forms (numeric.c) ---- */

/* Takes what PostgreSQL does, which includes all numbers of JSON: " +1.5e3 ", "inf". */
int sql_numeric_read(struct kstr text, struct arena *arena, struct kstr *out, struct sql_error *error);
int sql_numeric_read_binary(struct kstr bytes, struct arena *arena, struct kstr *out,
                            struct sql_error *error);
void sql_numeric_write_binary(struct kstr number, struct strbuf *out);
/* Appends bytes that are ordered as the numbers are. No key is the beginning of another. */
void sql_numeric_sort_key(struct kstr number, struct strbuf *out);

/* Below, at or above 0. NaN equals itself, and is above all others. */
int sql_numeric_compare(struct kstr a, struct kstr b);
/* -1, 0 or 1; NaN has 1. */
int sql_numeric_sign(struct kstr number);
int sql_numeric_scale(struct kstr number);
/* Without the zeros at the end of its fraction. */
struct kstr sql_numeric_trim(struct kstr number);

/* value × 10^-scale, with that scale; scale: 0 to SQL_NUMERIC_SCALE_MAX. */
int sql_numeric_from_int128(sql_int128 value, int scale, struct arena *arena, struct kstr *out,
                            struct sql_error *error);
/* number × 10^scale, rounded half away from zero; scale >= 0. false: it is not finite, or does not fit. */
bool sql_numeric_to_int128(struct kstr number, int scale, sql_int128 *out);
/* With so many significant digits, at most 17. PostgreSQL's casts keep 15 of a float8, and 6 of a float4. */
int sql_numeric_from_real(double value, int digits, struct arena *arena, struct kstr *out,
                          struct sql_error *error);

/* ---- arithmetic, with PostgreSQL's scales and errors (numeric_arithmetic.c) ---- */

typedef int sql_numeric_unary(struct kstr number, struct arena *arena, struct kstr *out,
                              struct sql_error *error);
typedef int sql_numeric_binary(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                               struct sql_error *error);

/* To exactly that scale; a negative one rounds to tens, hundreds and so on. What is not finite stays. */
int sql_numeric_round(struct kstr number, int scale, enum sql_rounding rounding, struct arena *arena,
                      struct kstr *out, struct sql_error *error);
/* Applies the modifier of numeric(p, s), or -1. */
int sql_numeric_fit(struct kstr number, int32_t modifier, struct arena *arena, struct kstr *out,
                    struct sql_error *error);

sql_numeric_unary sql_numeric_negate;
sql_numeric_binary sql_numeric_add, sql_numeric_subtract, sql_numeric_multiply, sql_numeric_divide;
/* The quotient is cut to a whole number, and the remainder has the sign of a. */
sql_numeric_binary sql_numeric_quotient, sql_numeric_remainder;
sql_numeric_binary sql_numeric_gcd, sql_numeric_lcm;

/* ---- roots, powers and logarithms (numeric_powers.c) ---- */

sql_numeric_unary sql_numeric_sqrt, sql_numeric_exp, sql_numeric_ln;
/* a is the base. */
sql_numeric_binary sql_numeric_log, sql_numeric_power;
/* The square root of a finite number that is not negative, with the same scale as that number. */
sql_numeric_unary sql_numeric_sqrt_same_scale;

/* ---- sums (numeric_sum.c) ---- */

/* All zeros is the sum of nothing. It may be moved by copying its bytes. One thread at a time. */
struct sql_numeric_sum {
    sql_int128 small; /* times 10^-scale */
    char *large;      /* a numeric with a NUL, of what `small` could not take; owned; may be NULL */
    int32_t scale;
    bool has_values;
    bool has_nan, has_infinity, has_negative_infinity;
};

int sql_numeric_sum_add(struct sql_numeric_sum *sum, struct kstr number, struct sql_error *error);
/* `other` stays as it is. */
int sql_numeric_sum_combine(struct sql_numeric_sum *sum, const struct sql_numeric_sum *other,
                            struct sql_error *error);
/* The sum of nothing is "0" here: SQL's is NULL, which `has_values` indicates. */
int sql_numeric_sum_result(const struct sql_numeric_sum *sum, struct arena *arena, struct kstr *out,
                           struct sql_error *error);
void sql_numeric_sum_free(struct sql_numeric_sum *sum);

#endif
