#include "services/sql/values/big.h"

#include <math.h>

enum { LIMB_DIGITS = 9, LIMB = 1000000000 };
/* The largest exact product or quotient takes half of these steps, which are a second or two. */
enum { MEMORY_MAX = 64 << 20, STEPS_MAX = 150000000 };

static const uint32_t tens[LIMB_DIGITS] = {1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000};

/* ---- calculations ---- */

void calculation_begin(struct calculation *c) {
    arena_init_with(&c->arena, c->first_memory, sizeof c->first_memory, MEMORY_MAX);
    c->steps_left = STEPS_MAX;
    c->has_failed = false;
}

void calculation_abandon(struct calculation *c) { arena_free(&c->arena); }

/* n limbs of zeros, for work of so many steps. NULL: the calculation has failed. */
static uint32_t *new_limbs(struct calculation *c, int32_t n, int64_t steps) {
    size_t size = (size_t)n * sizeof(uint32_t);
    c->steps_left -= steps;
    uint32_t *limbs = c->has_failed || c->steps_left < 0 ? NULL : arena_alloc(&c->arena, size);

    c->has_failed = !limbs;
    return limbs ? memset(limbs, 0, size) : NULL;
}

/* limbs: NULL gives zero. */
static struct big make(const uint32_t *limbs, int32_t n, int32_t scale, bool is_negative) {
    if (!limbs) return (struct big){0};

    while (n > 0 && !limbs[n - 1]) n--;
    return (struct big){limbs, n, scale, is_negative && n > 0};
}

static uint32_t limb_at(struct big a, int32_t index) { return index < a.n ? a.limbs[index] : 0; }

static int print(struct big a, struct arena *arena, struct kstr *out, struct sql_error *error) {
    int whole = a.n ? big_exponent(a) + 1 : 1;
    if (whole > SQL_NUMERIC_DIGITS_MAX) return fail_numeric_overflow(error);
    if (whole < 1) whole = 1;

    int32_t len = a.is_negative + whole + (a.scale > 0) + a.scale;
    char *text = arena_alloc(arena, (size_t)len);
    if (!text) return sql_fail_memory(error);

    char *at = text + len;
    uint32_t limb = 0;
    for (int i = 0; i < whole + a.scale; i++, limb /= 10) {
        if (i % LIMB_DIGITS == 0) limb = limb_at(a, i / LIMB_DIGITS);
        *--at = (char)('0' + limb % 10);
        if (i + 1 == a.scale) *--at = '.';
    }
    if (a.is_negative) *--at = '-';
    return give_numeric((struct kstr){text, len}, out);
}

int calculation_finish(struct calculation *c, struct big result, struct arena *arena, struct kstr *out,
                       struct sql_error *error) {
    if (result.scale < 0) result = big_round(c, result, 0, SQL_ROUND_TO_ZERO);
    if (result.scale > SQL_NUMERIC_SCALE_MAX)
        result = big_round(c, result, SQL_NUMERIC_SCALE_MAX, SQL_ROUND_HALF_AWAY);

    int err = c->has_failed
                  ? sql_fail(error, "54000", "the numbers have too many digits for this calculation")
                  : print(result, arena, out, error);
    calculation_abandon(c);
    return err;
}

/* ---- digits ---- */

struct big big_parse(struct calculation *c, struct kstr number) {
    int32_t n = number.len / LIMB_DIGITS + 1, scale = 0, count = 0;
    uint32_t *limbs = new_limbs(c, n, n);
    bool is_negative = sql_numeric_is_negative(number);

    for (int32_t at = number.len - 1; limbs && at >= is_negative; at--) {
        if (number.s[at] == '.') {
            scale = count;
            continue;
        }
        limbs[count / LIMB_DIGITS] += (uint32_t)(number.s[at] - '0') * tens[count % LIMB_DIGITS];
        count++;
    }
    return make(limbs, n, scale, is_negative);
}

struct big big_of(struct calculation *c, int64_t value, int scale) {
    uint32_t *limbs = new_limbs(c, 3, 3);
    uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
    for (int i = 0; limbs && rest; i++, rest /= LIMB) limbs[i] = (uint32_t)(rest % LIMB);
    return make(limbs, 3, scale, value < 0);
}

int big_exponent(struct big a) {
    if (!a.n) return -a.scale - 1;

    int first = 1;
    while (first < LIMB_DIGITS && a.limbs[a.n - 1] >= tens[first]) first++;
    return (a.n - 1) * LIMB_DIGITS + first - 1 - a.scale;
}

int64_t big_digits(struct big a, int lowest, int count) {
    int64_t digits = 0;
    for (int i = lowest + a.scale + count - 1; i >= lowest + a.scale; i--)
        digits = digits * 10 + (i < 0 ? 0 : limb_at(a, i / LIMB_DIGITS) / tens[i % LIMB_DIGITS] % 10);
    return digits;
}

/* From 1 to 10. */
static double mantissa_of(struct big a) { return (double)big_digits(a, big_exponent(a) - 17, 18) / 1e17; }

double big_to_double(struct big a) {
    if (!a.n) return 0;
    return (a.is_negative ? -1 : 1) * mantissa_of(a) * pow(10, big_exponent(a));
}

double big_log10(struct big a) { return log10(mantissa_of(a)) + big_exponent(a); }

/* ---- limbs ---- */

/* to[0..n] = from[0..n) × factor */
static void multiply_limbs(uint32_t *to, const uint32_t *from, int32_t n, uint32_t factor) {
    uint64_t carry = 0;
    for (int32_t i = 0; i < n; i++) {
        carry += (uint64_t)from[i] * factor;
        to[i] = (uint32_t)(carry % LIMB);
        carry /= LIMB;
    }
    to[n] = (uint32_t)carry;
}

/* to[0..n) = from[0..n) ÷ divisor */
static void divide_limbs(uint32_t *to, const uint32_t *from, int32_t n, uint32_t divisor) {
    uint64_t rest = 0;
    for (int32_t i = n - 1; i >= 0; i--) {
        rest = rest * LIMB + from[i];
        to[i] = (uint32_t)(rest / divisor);
        rest %= divisor;
    }
}

/* to[0..n] += from[0..n) × factor, where the factor may be negative. Returns what is carried out of to[n]. */
static int64_t add_multiple(uint32_t *to, const uint32_t *from, int32_t n, int64_t factor) {
    int64_t carry = 0;
    for (int32_t i = 0; i <= n; i++) {
        /* LIMB² keeps the sum positive, so that the division rounds down. */
        uint64_t sum = (uint64_t)((int64_t)LIMB * LIMB + carry + to[i] + (i < n ? from[i] * factor : 0));
        to[i] = (uint32_t)(sum % LIMB);
        carry = (int64_t)(sum / LIMB) - LIMB;
    }
    return carry;
}

/* Adds zeros, or drops digits. */
static struct big rescale(struct calculation *c, struct big a, int scale) {
    if (scale == a.scale) return a;

    int32_t digits = scale > a.scale ? scale - a.scale : a.scale - scale, moved = digits / LIMB_DIGITS;
    int32_t n = scale > a.scale ? a.n + moved + 1 : a.n - moved;
    if (!a.n || n <= 0) return (struct big){.scale = scale};

    uint32_t *limbs = new_limbs(c, n, n), factor = tens[digits % LIMB_DIGITS];
    if (limbs && scale > a.scale) multiply_limbs(limbs + moved, a.limbs, a.n, factor);
    if (limbs && scale < a.scale) divide_limbs(limbs, a.limbs + moved, n, factor);
    return make(limbs, n, scale, a.is_negative);
}

/* Compares the integers, ignoring sign and scale. */
static int compare_limbs(struct big a, struct big b) {
    if (a.n != b.n) return a.n < b.n ? -1 : 1;

    for (int32_t i = a.n - 1; i >= 0; i--)
        if (a.limbs[i] != b.limbs[i]) return a.limbs[i] < b.limbs[i] ? -1 : 1;
    return 0;
}

/* ---- arithmetic ---- */

struct big big_add(struct calculation *c, struct big a, struct big b) {
    int scale = a.scale > b.scale ? a.scale : b.scale;
    a = rescale(c, a, scale);
    b = rescale(c, b, scale);
    bool is_ordered = compare_limbs(a, b) >= 0;
    struct big larger = is_ordered ? a : b, smaller = is_ordered ? b : a;

    uint32_t *limbs = new_limbs(c, larger.n + 1, larger.n);
    int32_t carry = 0, sign = a.is_negative == b.is_negative ? 1 : -1;
    for (int32_t i = 0; limbs && i <= larger.n; i++) {
        int32_t sum = (int32_t)limb_at(larger, i) + sign * (int32_t)limb_at(smaller, i) + carry;
        carry = (sum >= LIMB) - (sum < 0);
        limbs[i] = (uint32_t)(sum - carry * LIMB);
    }
    return make(limbs, larger.n + 1, scale, larger.is_negative);
}

struct big big_subtract(struct calculation *c, struct big a, struct big b) {
    return big_add(c, a, big_negate(b));
}

int big_compare(struct calculation *c, struct big a, struct big b) {
    struct big difference = big_subtract(c, a, b);
    return difference.is_negative ? -1 : difference.n > 0;
}

struct big big_multiply(struct calculation *c, struct big a, struct big b) {
    uint32_t *limbs = new_limbs(c, a.n + b.n + 1, (int64_t)a.n * b.n);
    for (int32_t i = 0; limbs && i < b.n; i++)
        if (b.limbs[i]) add_multiple(limbs + i, a.limbs, a.n, b.limbs[i]);
    return make(limbs, a.n + b.n, a.scale + b.scale, a.is_negative != b.is_negative);
}

struct big big_round(struct calculation *c, struct big a, int scale, enum sql_rounding rounding) {
    struct big cut = rescale(c, a, scale);
    if (scale >= a.scale || rounding == SQL_ROUND_TO_ZERO) return cut;

    bool goes_away;
    if (rounding == SQL_ROUND_HALF_AWAY)
        goes_away = big_digits(a, -scale - 1, 1) >= 5;
    else
        goes_away = a.is_negative == (rounding == SQL_ROUND_FLOOR) && big_compare(c, a, cut) != 0;
    return goes_away ? big_add(c, cut, big_of(c, a.is_negative ? -1 : 1, scale)) : cut;
}

/* Long division of integers with a.n >= b.n (Knuth's algorithm D). Both are first multiplied so that the
 * divisor's first limb is large: then a guess from the first limbs is at most 2 too high. */
static void divide_long(struct calculation *c, uint32_t *quotient, struct big a, struct big b) {
    uint32_t *rest = new_limbs(c, a.n + 1, a.n), *divisor = new_limbs(c, b.n + 1, b.n);
    if (!rest || !divisor) return;

    uint32_t factor = LIMB / (b.limbs[b.n - 1] + 1);
    multiply_limbs(rest, a.limbs, a.n, factor);
    multiply_limbs(divisor, b.limbs, b.n, factor);

    for (int32_t i = a.n - b.n; i >= 0; i--) {
        int64_t guess = ((int64_t)rest[i + b.n] * LIMB + rest[i + b.n - 1]) / divisor[b.n - 1];
        if (guess >= LIMB) guess = LIMB - 1;

        for (int64_t debt = add_multiple(rest + i, divisor, b.n, -guess); debt < 0; guess--)
            debt += add_multiple(rest + i, divisor, b.n, 1);
        quotient[i] = (uint32_t)guess;
    }
}

struct big big_divide(struct calculation *c, struct big a, struct big b, int scale,
                      enum sql_rounding rounding) {
    int cut_scale = scale + (rounding == SQL_ROUND_HALF_AWAY);
    if (!b.n) c->has_failed = true;

    a = rescale(c, a, cut_scale + b.scale);
    if (!b.n || a.n < b.n) return (struct big){.scale = scale};

    int32_t n = a.n - b.n + 1;
    uint32_t *quotient = new_limbs(c, n, (int64_t)n * b.n);
    if (quotient && b.n == 1) divide_limbs(quotient, a.limbs, n, b.limbs[0]);
    if (quotient && b.n > 1) divide_long(c, quotient, a, b);
    return big_round(c, make(quotient, n, cut_scale, a.is_negative != b.is_negative), scale, rounding);
}
