/* Rounding, and the four operations, of numerics. Each function settles NaN and the infinities first. Sums
 * and products of up to 18 digits are computed in machine words, and all else by big.h. */
#include "services/sql/values/big.h"
#include "services/sql/values/type.h"

static bool has_nan(struct kstr a, struct kstr b) { return sql_numeric_is_nan(a) || sql_numeric_is_nan(b); }

static int fail_division(struct sql_error *error) { return sql_fail(error, "22012", "division by zero"); }

/* ---- small numbers ---- */

struct small {
    int64_t value; /* times 10^-scale */
    int scale;
};

static bool read_small(struct kstr number, struct small *out) {
    if (number.len > 18 || !sql_numeric_is_finite(number)) return false;

    *out = (struct small){0};
    for (int32_t i = sql_numeric_is_negative(number); i < number.len; i++) {
        if (number.s[i] == '.')
            out->scale = number.len - i - 1;
        else
            out->value = out->value * 10 + (number.s[i] - '0');
    }
    if (sql_numeric_is_negative(number)) out->value = -out->value;
    return true;
}

static sql_int128 widen_small(struct small number, int scale) {
    sql_int128 value = number.value;
    for (; scale > number.scale; scale--) value *= 10;
    return value;
}

/* ---- rounding ---- */

int sql_numeric_round(struct kstr number, int scale, enum sql_rounding rounding, struct arena *arena,
                      struct kstr *out, struct sql_error *error) {
    if (!sql_numeric_is_finite(number) || sql_numeric_scale(number) == scale)
        return give_numeric(number, out);
    if (scale > SQL_NUMERIC_SCALE_MAX) scale = SQL_NUMERIC_SCALE_MAX;
    if (scale < -SQL_NUMERIC_DIGITS_MAX - 1) scale = -SQL_NUMERIC_DIGITS_MAX - 1;

    struct calculation c;
    calculation_begin(&c);
    return calculation_finish(&c, big_round(&c, big_parse(&c, number), scale, rounding), arena, out, error);
}

/* Is the magnitude of a finite number below 10^power? */
static bool is_below_power(struct kstr number, int power) {
    int32_t first = 0, scale = sql_numeric_scale(number), point = number.len - scale - (scale > 0);
    while (first < number.len && number.s[first] <= '0') first++;
    return first == number.len || point - first + (first > point) <= power;
}

int sql_numeric_fit(struct kstr number, int32_t modifier, struct arena *arena, struct kstr *out,
                    struct sql_error *error) {
    if (modifier < SQL_MODIFIER_BASE || sql_numeric_is_nan(number)) return give_numeric(number, out);

    int precision = sql_modifier_precision(modifier), scale = sql_modifier_scale(modifier);
    if (sql_numeric_round(number, scale, SQL_ROUND_HALF_AWAY, arena, out, error)) return OE_INVALID;
    if (sql_numeric_is_finite(*out) && is_below_power(*out, precision - scale)) return 0;

    sql_fail(error, "22003", "numeric field overflow");
    if (sql_numeric_is_infinite(number))
        return sql_add_detail(error, "A field with precision %d, scale %d cannot hold an infinite value.",
                              precision, scale);
    return sql_add_detail(
        error, "A field with precision %d, scale %d must round to an absolute value less than %s%d.",
        precision, scale, precision == scale ? "" : "10^", precision == scale ? 1 : precision - scale);
}

/* ---- sums and products ---- */

int sql_numeric_negate(struct kstr number, struct arena *arena, struct kstr *out, struct sql_error *error) {
    if (sql_numeric_is_negative(number))
        return give_numeric((struct kstr){number.s + 1, number.len - 1}, out);
    if (sql_numeric_is_nan(number) || !sql_numeric_sign(number)) return give_numeric(number, out);

    char *text = arena_alloc(arena, (size_t)number.len + 1);
    if (!text) return sql_fail_memory(error);
    text[0] = '-';
    memcpy(text + 1, number.s, (size_t)number.len);
    return give_numeric((struct kstr){text, number.len + 1}, out);
}

/* a + sign × b */
static int add_signed(struct kstr a, int sign, struct kstr b, struct arena *arena, struct kstr *out,
                      struct sql_error *error) {
    struct small x, y;
    if (read_small(a, &x) && read_small(b, &y)) {
        int scale = x.scale > y.scale ? x.scale : y.scale;
        return sql_numeric_from_int128(widen_small(x, scale) + sign * widen_small(y, scale), scale, arena,
                                       out, error);
    }

    if (has_nan(a, b)) return give_numeric(KSTR("NaN"), out);
    if (sql_numeric_is_infinite(b)) {
        sign *= sql_numeric_sign(b);
        bool is_opposed = sql_numeric_is_infinite(a) && sql_numeric_sign(a) != sign;
        return is_opposed ? give_numeric(KSTR("NaN"), out) : give_infinity(sign, out);
    }
    if (sql_numeric_is_infinite(a)) return give_numeric(a, out);

    struct calculation c;
    calculation_begin(&c);
    struct big sum = (sign > 0 ? big_add : big_subtract)(&c, big_parse(&c, a), big_parse(&c, b));
    return calculation_finish(&c, sum, arena, out, error);
}

int sql_numeric_add(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                    struct sql_error *error) {
    return add_signed(a, 1, b, arena, out, error);
}

int sql_numeric_subtract(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                         struct sql_error *error) {
    return add_signed(a, -1, b, arena, out, error);
}

int sql_numeric_multiply(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                         struct sql_error *error) {
    struct small x, y;
    if (read_small(a, &x) && read_small(b, &y))
        return sql_numeric_from_int128((sql_int128)x.value * y.value, x.scale + y.scale, arena, out, error);

    if (!sql_numeric_is_finite(a) || !sql_numeric_is_finite(b)) {
        int sign = sql_numeric_sign(a) * sql_numeric_sign(b);
        return has_nan(a, b) || !sign ? give_numeric(KSTR("NaN"), out) : give_infinity(sign, out);
    }

    struct calculation c;
    calculation_begin(&c);
    return calculation_finish(&c, big_multiply(&c, big_parse(&c, a), big_parse(&c, b)), arena, out, error);
}

/* ---- quotients ---- */

/* PostgreSQL guesses the size of a quotient from the first digits, which are of base 10,000. */
static int quotient_scale(struct big a, struct big b) {
    int weight = big_weight(a) - big_weight(b);
    if (big_digits(a, 4 * big_weight(a), 4) <= big_digits(b, 4 * big_weight(b), 4)) weight--;
    return inexact_scale(4 * weight, a.scale, b.scale);
}

static int divide(struct kstr a, struct kstr b, bool is_integer, struct arena *arena, struct kstr *out,
                  struct sql_error *error) {
    if (has_nan(a, b)) return give_numeric(KSTR("NaN"), out);
    if (!sql_numeric_sign(b)) return fail_division(error);
    if (sql_numeric_is_infinite(b))
        return give_numeric(sql_numeric_is_infinite(a) ? KSTR("NaN") : KSTR("0"), out);
    if (sql_numeric_is_infinite(a)) return give_infinity(sql_numeric_sign(a) * sql_numeric_sign(b), out);

    struct calculation c;
    calculation_begin(&c);
    struct big x = big_parse(&c, a), y = big_parse(&c, b);
    struct big quotient = is_integer ? big_divide(&c, x, y, 0, SQL_ROUND_TO_ZERO)
                                     : big_divide(&c, x, y, quotient_scale(x, y), SQL_ROUND_HALF_AWAY);
    return calculation_finish(&c, quotient, arena, out, error);
}

int sql_numeric_divide(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                       struct sql_error *error) {
    return divide(a, b, false, arena, out, error);
}

int sql_numeric_quotient(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                         struct sql_error *error) {
    return divide(a, b, true, arena, out, error);
}

static struct big remainder_of(struct calculation *c, struct big a, struct big b) {
    return big_subtract(c, a, big_multiply(c, b, big_divide(c, a, b, 0, SQL_ROUND_TO_ZERO)));
}

int sql_numeric_remainder(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                          struct sql_error *error) {
    if (has_nan(a, b)) return give_numeric(KSTR("NaN"), out);
    if (!sql_numeric_sign(b)) return fail_division(error);
    if (sql_numeric_is_infinite(a)) return give_numeric(KSTR("NaN"), out);
    if (sql_numeric_is_infinite(b)) return give_numeric(a, out);

    struct calculation c;
    calculation_begin(&c);
    return calculation_finish(&c, remainder_of(&c, big_parse(&c, a), big_parse(&c, b)), arena, out, error);
}

static int common_factor(struct kstr a, struct kstr b, bool wants_multiple, struct arena *arena,
                         struct kstr *out, struct sql_error *error) {
    if (!sql_numeric_is_finite(a) || !sql_numeric_is_finite(b)) return give_numeric(KSTR("NaN"), out);

    struct calculation c;
    calculation_begin(&c);
    struct big x = big_parse(&c, a), y = big_parse(&c, b), result = x;
    for (struct big next = y; next.n;) {
        struct big rest = remainder_of(&c, result, next);
        result = next;
        next = rest;
    }

    if (wants_multiple && result.n)
        result = big_multiply(&c, big_divide(&c, x, result, 0, SQL_ROUND_TO_ZERO), y);
    result = big_round(&c, big_abs(result), x.scale > y.scale ? x.scale : y.scale, SQL_ROUND_TO_ZERO);
    return calculation_finish(&c, result, arena, out, error);
}

int sql_numeric_gcd(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                    struct sql_error *error) {
    return common_factor(a, b, false, arena, out, error);
}

int sql_numeric_lcm(struct kstr a, struct kstr b, struct arena *arena, struct kstr *out,
                    struct sql_error *error) {
    return common_factor(a, b, true, arena, out, error);
}
