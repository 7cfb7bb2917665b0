/* Roots, powers and logarithms of numerics. The scale of a result is the one that PostgreSQL 15 chooses, from
 * an estimate of its size. The value is calculated with GUARD more digits, and then rounded. */
#include <math.h>

#include "services/sql/values/big.h"

enum { GUARD = 12 };
enum { EXP_ARGUMENT_MAX = 6000 }; /* beyond it, PostgreSQL's result overflows or is 0 */

static struct big one(struct calculation *c) { return big_of(c, 1, 0); }

/* Drops all but the first digits. */
static struct big keep_digits(struct calculation *c, struct big a, int digits) {
    int scale = digits - 1 - big_exponent(a);
    return scale < a.scale ? big_round(c, a, scale, SQL_ROUND_TO_ZERO) : a;
}

static int finish_rounded(struct calculation *c, struct big result, int scale, struct arena *arena,
                          struct kstr *out, struct sql_error *error) {
    return calculation_finish(c, big_round(c, result, scale, SQL_ROUND_HALF_AWAY), arena, out, error);
}

static int abandon_overflow(struct calculation *c, struct sql_error *error) {
    calculation_abandon(c);
    return fail_numeric_overflow(error);
}

/* ---- square roots ---- */

/* Rounded down. Newton's method descends to it from a root with half as many digits. */
static struct big floor_root(struct calculation *c, struct big a, int scale) {
    if (!a.n) return (struct big){.scale = scale};

    int whole = (big_exponent(a) >> 1) + 1, digits = whole + scale;
    struct big root = big_of(c, 1, -whole), half = big_of(c, 5, 1);
    if (digits > 2) {
        int coarse = scale - digits / 2;
        root = big_add(c, floor_root(c, a, coarse), big_of(c, 1, coarse));
    }

    root = big_round(c, root, scale, SQL_ROUND_TO_ZERO);
    while (root.n) {
        struct big sum = big_add(c, root, big_divide(c, a, root, scale, SQL_ROUND_TO_ZERO));
        struct big next = big_round(c, big_multiply(c, sum, half), scale, SQL_ROUND_TO_ZERO);
        if (big_compare(c, next, root) >= 0) break;
        root = next;
    }
    return root;
}

int sql_numeric_sqrt(struct kstr number, struct arena *arena, struct kstr *out, struct sql_error *error) {
    if (sql_numeric_is_negative(number))
        return sql_fail(error, "2201F", "cannot take square root of a negative number");
    if (!sql_numeric_is_finite(number)) return give_numeric(number, out);

    struct calculation c;
    calculation_begin(&c);
    struct big a = big_parse(&c, number);
    int scale = inexact_scale(2 * big_weight(a) + 1, a.scale, 0);
    return finish_rounded(&c, floor_root(&c, a, scale + 1), scale, arena, out, error);
}

int sql_numeric_sqrt_same_scale(struct kstr number, struct arena *arena, struct kstr *out,
                                struct sql_error *error) {
    struct calculation c;
    calculation_begin(&c);
    struct big a = big_parse(&c, number);
    return finish_rounded(&c, floor_root(&c, a, a.scale + 1), a.scale, arena, out, error);
}

/* ---- e^x and ln x ---- */

/* With so many significant digits. x is halved until Taylor's series is short, and the sum is squared as
 * often. Each squaring doubles the error. */
static struct big exponential(struct calculation *c, struct big x, int digits) {
    int halvings = 0;
    for (; x.n && big_exponent(x) > -3; halvings++) x = big_multiply(c, x, big_of(c, 5, 1));
    digits = (digits > 0 ? digits : 0) + halvings / 3 + 5;
    x = keep_digits(c, x, digits);

    struct big term = one(c), sum = term;
    for (int i = 1; term.n; i++) {
        term = big_divide(c, big_multiply(c, term, x), big_of(c, i, 0), digits, SQL_ROUND_TO_ZERO);
        sum = big_add(c, sum, term);
    }

    for (; halvings > 0; halvings--) sum = keep_digits(c, big_multiply(c, sum, sum), digits);
    return sum;
}

/* The natural logarithm of a positive x, with an error below 10^-scale. A float gives the first digits, y.
 * The rest is the logarithm of r = x ÷ e^y, which is so near 1 that 2 × (z + z³/3 + …) with z = (r - 1) ÷ (r
 * + 1) is short. */
static struct big logarithm(struct calculation *c, struct big x, int scale) {
    if (!x.n) return x;
    scale = (scale > 0 ? scale : 0) + 5;

    struct big first = big_of(c, llround(big_log10(x) * M_LN10 * 1e12), 12);
    struct big ratio = big_multiply(c, keep_digits(c, x, scale), exponential(c, big_negate(first), scale));
    struct big z =
        big_divide(c, big_subtract(c, ratio, one(c)), big_add(c, ratio, one(c)), scale, SQL_ROUND_TO_ZERO);
    struct big square = big_round(c, big_multiply(c, z, z), scale, SQL_ROUND_TO_ZERO);

    struct big sum = first, power = big_add(c, z, z);
    for (int i = 1; power.n; i += 2) {
        sum = big_add(c, sum, big_divide(c, power, big_of(c, i, 0), scale, SQL_ROUND_TO_ZERO));
        power = big_round(c, big_multiply(c, power, square), scale, SQL_ROUND_TO_ZERO);
    }
    return sum;
}

/* PostgreSQL's estimate of the power of ten of ln x. */
static int logarithm_exponent(struct calculation *c, struct big x) {
    struct big distance = big_abs(big_subtract(c, x, one(c)));
    if (!x.n || !distance.n) return 0;
    if (big_compare(c, distance, big_of(c, 1, 1)) <= 0) return big_exponent(distance);

    int lowest = 4 * (big_weight(x) - 1);
    return (int)log10(fabs(log((double)big_digits(x, lowest, 8)) + lowest * M_LN10));
}

/* Finishes with e^x, or its negative, to the scale. */
static int finish_exponential(struct calculation *c, struct big x, bool is_negative, int scale,
                              struct arena *arena, struct kstr *out, struct sql_error *error) {
    double estimate = big_to_double(x);
    if (estimate >= EXP_ARGUMENT_MAX) return abandon_overflow(c, error);

    struct big result = {0};
    if (estimate > -EXP_ARGUMENT_MAX) result = exponential(c, x, (int)(estimate * M_LOG10E) + scale + GUARD);
    return finish_rounded(c, is_negative ? big_negate(result) : result, scale, arena, out, error);
}

/* The power of ten of e^x, for choosing a scale. */
static int exponential_exponent(double x) {
    return (int)(fmax(-EXP_ARGUMENT_MAX, fmin(x, EXP_ARGUMENT_MAX)) * 0.434294481903252);
}

int sql_numeric_exp(struct kstr number, struct arena *arena, struct kstr *out, struct sql_error *error) {
    if (!sql_numeric_is_finite(number))
        return give_numeric(sql_numeric_is_negative(number) ? KSTR("0") : number, out);

    struct calculation c;
    calculation_begin(&c);
    struct big x = big_parse(&c, number);
    int scale = inexact_scale(exponential_exponent(big_to_double(x)), x.scale, 0);
    return finish_exponential(&c, x, false, scale, arena, out, error);
}

static int check_logarithm(int sign, struct sql_error *error) {
    if (sign > 0) return 0;
    return sql_fail(error, "2201E", "cannot take logarithm of %s", sign ? "a negative number" : "zero");
}

int sql_numeric_ln(struct kstr number, struct arena *arena, struct kstr *out, struct sql_error *error) {
    if (check_logarithm(sql_numeric_sign(number), error)) return OE_INVALID;
    if (!sql_numeric_is_finite(number)) return give_numeric(number, out);

    struct calculation c;
    calculation_begin(&c);
    struct big x = big_parse(&c, number);
    int scale = inexact_scale(logarithm_exponent(&c, x), x.scale, 0);
    return finish_rounded(&c, logarithm(&c, x, scale + GUARD), scale, arena, out, error);
}

int sql_numeric_log(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                    struct sql_error *error) {
    if (sql_numeric_is_nan(a) || sql_numeric_is_nan(b)) return give_numeric(KSTR("NaN"), out);
    if (check_logarithm(sql_numeric_sign(a), error) || check_logarithm(sql_numeric_sign(b), error))
        return OE_INVALID;
    if (sql_numeric_is_infinite(a))
        return give_numeric(sql_numeric_is_infinite(b) ? KSTR("NaN") : KSTR("0"), out);
    if (sql_numeric_is_infinite(b)) return give_numeric(b, out);
    if (!sql_numeric_compare(a, KSTR("1"))) return sql_fail(error, "22012", "division by zero");

    struct calculation c;
    calculation_begin(&c);
    struct big base = big_parse(&c, a), x = big_parse(&c, b);
    int base_exponent = logarithm_exponent(&c, base), x_exponent = logarithm_exponent(&c, x);
    int scale = inexact_scale(x_exponent - base_exponent, base.scale, x.scale);

    int digits = scale + x_exponent - base_exponent + GUARD;
    if (digits < GUARD) digits = GUARD;
    struct big quotient = big_divide(&c, logarithm(&c, x, digits - x_exponent),
                                     logarithm(&c, base, digits - base_exponent), scale, SQL_ROUND_HALF_AWAY);
    return calculation_finish(&c, quotient, arena, out, error);
}

/* ---- powers ---- */

static bool is_integer(struct kstr number) { return sql_numeric_scale(sql_numeric_trim(number)) == 0; }

static bool is_odd(struct kstr number) {
    struct kstr whole = sql_numeric_trim(number);
    return sql_numeric_is_finite(number) && is_integer(number) && (whole.s[whole.len - 1] - '0') % 2;
}

/* By squaring. */
static int finish_whole_power(struct calculation *c, struct big base, int64_t exponent, struct arena *arena,
                              struct kstr *out, struct sql_error *error) {
    int scale = inexact_scale(0, base.scale, 0);
    double size = base.n ? big_log10(base) * (double)exponent : 0;
    if (size >= SQL_NUMERIC_DIGITS_MAX) return abandon_overflow(c, error);
    if (size < -scale - 2) return finish_rounded(c, (struct big){0}, scale, arena, out, error);

    /* The error grows with the exponent, which has up to 10 digits. */
    int digits = (int)size + scale + GUARD + 10;
    struct big result = one(c);
    for (int64_t bits = exponent < 0 ? -exponent : exponent; bits; bits /= 2) {
        if (bits % 2) result = keep_digits(c, big_multiply(c, result, base), digits);
        if (bits > 1) base = keep_digits(c, big_multiply(c, base, base), digits);
    }

    if (exponent < 0) result = big_divide(c, one(c), result, scale, SQL_ROUND_HALF_AWAY);
    return finish_rounded(c, result, scale, arena, out, error);
}

/* As e^(exponent × ln base). base: positive. */
static int finish_any_power(struct calculation *c, struct big base, struct big exponent, bool is_negative,
                            struct arena *arena, struct kstr *out, struct sql_error *error) {
    /* PostgreSQL chooses the scale by a product with about eight digits. Where the result is near a power of
     * ten, their rounding decides. */
    int ln_exponent = logarithm_exponent(c, base), rough = 8 - ln_exponent;
    struct big rough_ln = big_round(c, logarithm(c, base, rough + GUARD), rough, SQL_ROUND_HALF_AWAY);
    double estimate =
        big_to_double(big_round(c, big_multiply(c, rough_ln, exponent), rough, SQL_ROUND_HALF_AWAY));

    if (estimate > EXP_ARGUMENT_MAX + 20) return abandon_overflow(c, error);
    if (estimate < -EXP_ARGUMENT_MAX - 20)
        return finish_rounded(c, (struct big){0}, INEXACT_SCALE_MAX, arena, out, error);

    int size = exponential_exponent(estimate), scale = inexact_scale(size, base.scale, exponent.scale);
    int digits = (size + scale > 0 ? size + scale : 0) + GUARD;
    struct big product = big_multiply(c, logarithm(c, base, digits - ln_exponent + 4), exponent);
    return finish_exponential(c, product, is_negative, scale, arena, out, error);
}

/* One of them is infinite, and neither is NaN. The rules are those of C's pow. */
static int give_infinite_power(struct kstr a, struct kstr b, struct kstr *out) {
    bool is_negative = sql_numeric_is_negative(a);
    int size = sql_numeric_compare((struct kstr){a.s + is_negative, a.len - is_negative}, KSTR("1"));

    if (!size || !sql_numeric_sign(b)) return give_numeric(KSTR("1"), out);
    if ((size > 0) == sql_numeric_is_negative(b)) return give_numeric(KSTR("0"), out);
    return give_infinity(is_negative && is_odd(b) ? -1 : 1, out);
}

int sql_numeric_power(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                      struct sql_error *error) {
    if (sql_numeric_is_nan(a) || sql_numeric_is_nan(b)) {
        bool is_one = !sql_numeric_sign(b) || !sql_numeric_compare(a, KSTR("1"));
        return give_numeric(is_one ? KSTR("1") : KSTR("NaN"), out);
    }
    if (!sql_numeric_sign(a) && sql_numeric_is_negative(b))
        return sql_fail(error, "2201F", "zero raised to a negative power is undefined");
    if (sql_numeric_is_negative(a) && !is_integer(b))
        return sql_fail(error, "2201F",
                        "a negative number raised to a non-integer power yields a complex result");
    if (sql_numeric_is_infinite(a) || sql_numeric_is_infinite(b)) return give_infinite_power(a, b, out);

    struct calculation c;
    calculation_begin(&c);
    struct big base = big_parse(&c, a);
    sql_int128 whole;
    if (is_integer(b) && sql_numeric_to_int128(b, 0, &whole) && whole >= INT32_MIN && whole <= INT32_MAX)
        return finish_whole_power(&c, base, (int64_t)whole, arena, out, error);
    if (!base.n) return finish_rounded(&c, base, INEXACT_DIGITS, arena, out, error);
    return finish_any_power(&c, big_abs(base), big_parse(&c, b), base.is_negative && is_odd(b), arena, out,
                            error);
}
