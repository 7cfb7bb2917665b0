/* The forms of a numeric, and what its text shows without a calculation.
 *
 * The binary form has 16-bit numbers: the count of digits, the weight, the sign, the scale, and the digits.
 * These are of base 10,000; the first is worth 10,000^weight, and neither it nor the last is 0. */
#include "services/sql/values/numeric.h"

#include <float.h>
#include <math.h>
#include <stdio.h>

#include "base/bytes.h"
#include "services/sql/values/big.h"
#include "services/sql/values/scalar.h"

enum {
    SIGN_POSITIVE = 0,
    SIGN_NEGATIVE = 0x4000,
    SIGN_NAN = 0xc000,
    SIGN_INFINITY = 0xd000,
    SIGN_NEGATIVE_INFINITY = 0xf000,
};

/* A finite number in a text. The digits may have zeros at both ends, and a point after `whole` of them. */
struct digits {
    const char *s;
    int32_t whole, fraction;
    int32_t shift; /* the number is multiplied by 10^shift */
    bool is_negative;
};

static struct digits digits_of(struct kstr number) {
    bool is_negative = sql_numeric_is_negative(number);
    int32_t scale = sql_numeric_scale(number);
    return (struct digits){number.s + is_negative, number.len - is_negative - scale - (scale > 0), scale, 0,
                           is_negative};
}

/* The digit that is worth 10^power. */
static int digit_at(const struct digits *d, int32_t power) {
    power -= d->shift;
    if (power >= d->whole || power < -d->fraction) return 0;
    return d->s[d->whole - power - (power >= 0)] - '0';
}

/* The powers of the first and the last digit that is not 0. false: the number is zero. */
static bool find_significant(const struct digits *d, int32_t *first, int32_t *last) {
    *first = d->shift + d->whole - 1;
    *last = d->shift - d->fraction;
    while (*first >= *last && !digit_at(d, *first)) --*first;
    while (*first > *last && !digit_at(d, *last)) ++*last;
    return *first >= *last;
}

/* Digits beyond the scale are dropped. */
static int print_digits(const struct digits *d, int32_t scale, struct arena *arena, struct kstr *out,
                        struct sql_error *error) {
    int32_t first, last;
    bool is_zero = !find_significant(d, &first, &last) || first < -scale;
    if (is_zero || first < 0) first = 0;
    if (first >= SQL_NUMERIC_DIGITS_MAX || scale > SQL_NUMERIC_SCALE_MAX) return fail_numeric_overflow(error);

    char *text = arena_alloc(arena, (size_t)first + (size_t)scale + 3), *at = text;
    if (!text) return sql_fail_memory(error);

    if (d->is_negative && !is_zero) *at++ = '-';
    for (int32_t power = first; power >= -scale; power--) {
        if (power == -1) *at++ = '.';
        *at++ = (char)('0' + digit_at(d, power));
    }
    return give_numeric((struct kstr){text, (int32_t)(at - text)}, out);
}

/* ---- text ---- */

static int32_t skip_digits(const char **at, const char *end) {
    const char *begin = *at;
    while (*at < end && sql_is_digit(**at)) ++*at;
    return (int32_t)(*at - begin);
}

/* Returns whether it was a minus. */
static bool skip_sign(const char **at, const char *end) {
    if (*at == end || (**at != '-' && **at != '+')) return false;
    return *(*at)++ == '-';
}

int sql_numeric_read(struct kstr text, struct arena *arena, struct kstr *out, struct sql_error *error) {
    struct kstr number = sql_strip_spaces(text);
    if (number.len == 0) return sql_fail_syntax(error, SQL_NUMERIC, text);
    if (sql_is_word(number, "nan")) return give_numeric(KSTR("NaN"), out);

    const char *at = number.s, *end = at + number.len;
    struct digits d = {.is_negative = skip_sign(&at, end)};
    struct kstr rest = {at, (int32_t)(end - at)};
    if (sql_is_word(rest, "infinity") || sql_is_word(rest, "inf")) return give_infinity(-d.is_negative, out);

    d.s = at;
    d.whole = skip_digits(&at, end);
    if (at < end && *at == '.') {
        at++;
        d.fraction = skip_digits(&at, end);
    }
    if (d.whole + d.fraction == 0) return sql_fail_syntax(error, SQL_NUMERIC, text);

    if (at < end && (*at | 0x20) == 'e') {
        at++;
        while (at < end && sql_is_space(*at)) at++;
        bool is_negative = skip_sign(&at, end);
        if (at == end || !sql_is_digit(*at)) return sql_fail_syntax(error, SQL_NUMERIC, text);

        int64_t exponent = 0;
        for (; at < end && sql_is_digit(*at); at++) {
            exponent = exponent * 10 + (*at - '0');
            if (exponent >= INT32_MAX / 2) return fail_numeric_overflow(error);
        }
        d.shift = (int32_t)(is_negative ? -exponent : exponent);
    }
    if (at != end) return sql_fail_syntax(error, SQL_NUMERIC, text);
    return print_digits(&d, d.fraction > d.shift ? d.fraction - d.shift : 0, arena, out, error);
}

/* ---- the binary form ---- */

int sql_numeric_read_binary(struct kstr bytes, struct arena *arena, struct kstr *out,
                            struct sql_error *error) {
    if (bytes.len < 8) return sql_check_size(bytes, 8, error);
    int32_t n = get_u16(bytes.s), weight = get_i16(bytes.s + 2);
    int32_t sign = get_u16(bytes.s + 4), scale = get_u16(bytes.s + 6);
    if (sql_check_size(bytes, 8 + 2 * n, error)) return OE_INVALID;

    if (sign == SIGN_NAN) return give_numeric(KSTR("NaN"), out);
    if (sign == SIGN_INFINITY) return give_infinity(1, out);
    if (sign == SIGN_NEGATIVE_INFINITY) return give_infinity(-1, out);
    if (sign != SIGN_POSITIVE && sign != SIGN_NEGATIVE)
        return sql_fail(error, "22P03", "invalid sign in external \"numeric\" value");
    if (scale > SQL_NUMERIC_SCALE_MAX)
        return sql_fail(error, "22P03", "invalid scale in external \"numeric\" value");

    char *text = arena_alloc(arena, 4 * (size_t)n + 1);
    if (!text) return sql_fail_memory(error);
    for (int32_t i = 0; i < n; i++) {
        unsigned digit = get_u16(bytes.s + 8 + 2 * i);
        if (digit > 9999) return sql_fail(error, "22P03", "invalid digit in external \"numeric\" value");
        for (int place = 3; place >= 0; place--, digit /= 10) text[4 * i + place] = (char)('0' + digit % 10);
    }

    struct digits d = {text, 4 * n, 0, 4 * (weight + 1 - n), sign == SIGN_NEGATIVE};
    return print_digits(&d, scale, arena, out, error);
}

static void write_u16(int number, struct strbuf *out) {
    char bytes[2];
    put_u16(bytes, (uint16_t)number);
    strbuf_add(out, bytes, sizeof bytes);
}

static void write_header(int n, int weight, int sign, int scale, struct strbuf *out) {
    write_u16(n, out);
    write_u16(weight, out);
    write_u16(sign, out);
    write_u16(scale, out);
}

void sql_numeric_write_binary(struct kstr number, struct strbuf *out) {
    if (sql_numeric_is_nan(number)) {
        write_header(0, 0, SIGN_NAN, 0, out);
        return;
    }
    if (sql_numeric_is_infinite(number)) {
        /* PostgreSQL takes a bit of the sign for a scale of 32. */
        write_header(0, 0, sql_numeric_is_negative(number) ? SIGN_NEGATIVE_INFINITY : SIGN_INFINITY, 32, out);
        return;
    }

    struct digits d = digits_of(number);
    int32_t first, last;
    if (!find_significant(&d, &first, &last)) {
        write_header(0, 0, SIGN_POSITIVE, d.fraction, out);
        return;
    }

    int32_t weight = first >> 2, last_weight = last >> 2;
    write_header(weight - last_weight + 1, weight, d.is_negative ? SIGN_NEGATIVE : SIGN_POSITIVE, d.fraction,
                 out);
    for (; weight >= last_weight; weight--) {
        int digit = 0;
        for (int place = 3; place >= 0; place--) digit = digit * 10 + digit_at(&d, 4 * weight + place);
        write_u16(digit, out);
    }
}

/* ---- order ---- */

/* -Infinity is -2, Infinity 2 and NaN 3; others have their sign. */
static int rank_of(struct kstr number) {
    if (sql_numeric_is_nan(number)) return 3;
    return sql_numeric_sign(number) * (sql_numeric_is_infinite(number) ? 2 : 1);
}

/* The rank; for a number with digits also the power of the first in three bytes, a byte for each two digits,
 * and a 0. After the rank, a negative number has all bits inverted. */
void sql_numeric_sort_key(struct kstr number, struct strbuf *out) {
    int rank = rank_of(number);
    strbuf_add(out, &(uint8_t){(uint8_t)(rank + 3)}, 1);
    if (rank != 1 && rank != -1) return;

    struct digits d = digits_of(number);
    int32_t first, last;
    find_significant(&d, &first, &last);
    size_t size = 3 + (size_t)(first - last) / 2 + 2;
    uint8_t *key = strbuf_reserve(out, size);
    if (!key) return;

    uint8_t *at = key, invert = d.is_negative ? 0xff : 0;
    for (int shift = 16; shift >= 0; shift -= 8) *at++ = (uint8_t)((first + (1 << 23)) >> shift) ^ invert;
    for (int32_t power = first; power >= last; power -= 2)
        *at++ = (uint8_t)(digit_at(&d, power) * 10 + digit_at(&d, power - 1) + 1) ^ invert;
    *at++ = invert;
    *at = 0;
    out->len += size;
}

int sql_numeric_compare(struct kstr a, struct kstr b) {
    int rank = rank_of(a), order = rank - rank_of(b);
    if (order || (rank != 1 && rank != -1)) return order;

    order = digits_of(a).whole - digits_of(b).whole;
    return rank * (order ? order : kstr_compare(sql_numeric_trim(a), sql_numeric_trim(b)));
}

int sql_numeric_sign(struct kstr number) {
    if (sql_numeric_is_negative(number)) return -1;

    for (int32_t i = 0; i < number.len; i++)
        if (number.s[i] > '0') return 1;
    return 0;
}

int sql_numeric_scale(struct kstr number) {
    const char *point = memchr(number.s, '.', (size_t)number.len);
    return point ? (int)(number.s + number.len - point - 1) : 0;
}

struct kstr sql_numeric_trim(struct kstr number) {
    if (!sql_numeric_scale(number)) return number;

    while (number.s[number.len - 1] == '0') number.len--;
    if (number.s[number.len - 1] == '.') number.len--;
    return number;
}

/* ---- other numbers ---- */

int sql_numeric_from_int128(sql_int128 value, int scale, struct arena *arena, struct kstr *out,
                            struct sql_error *error) {
    enum { DIGITS_MAX = 39 };
    size_t size = (size_t)(scale > DIGITS_MAX ? scale : DIGITS_MAX) + 3;
    char *text = arena_alloc(arena, size);
    if (!text) return sql_fail_memory(error);

    __extension__ unsigned __int128 rest = value < 0 ? -(unsigned __int128)value : (unsigned __int128)value;
    char *at = text + size;
    for (int count = 1; rest || count <= scale + 1; count++) {
        /* A division of 128 bits is a slow call. */
        __extension__ unsigned __int128 tenth = rest >> 64 ? rest / 10 : (uint64_t)rest / 10;
        *--at = (char)('0' + (int)(rest - tenth * 10));
        if (count == scale) *--at = '.';
        rest = tenth;
    }
    if (value < 0) *--at = '-';
    return give_numeric((struct kstr){at, (int32_t)(text + size - at)}, out);
}

bool sql_numeric_to_int128(struct kstr number, int scale, sql_int128 *out) {
    if (!sql_numeric_is_finite(number)) return false;

    struct digits d = digits_of(number);
    int sign = d.is_negative ? -1 : 1;
    sql_int128 value = 0;
    for (int32_t power = d.whole - 1; power >= -scale; power--) {
        if (__builtin_mul_overflow(value, 10, &value)) return false;
        if (__builtin_add_overflow(value, sign * digit_at(&d, power), &value)) return false;
    }
    return !__builtin_add_overflow(value, digit_at(&d, -scale - 1) >= 5 ? sign : 0, out);
}

int sql_numeric_from_real(double value, int digits, struct arena *arena, struct kstr *out,
                          struct sql_error *error) {
    if (isnan(value)) return give_numeric(KSTR("NaN"), out);

    /* Most floats of records were short decimals. One that comes back from its few digits needs no more. */
    double factor = 1;
    for (int scale = 0; digits == DBL_DIG && scale <= 6 && fabs(value) * factor < 1e15; scale++) {
        int64_t scaled = (int64_t)(value * factor + (value < 0 ? -0.5 : 0.5));
        if ((double)scaled / factor == value)
            return sql_numeric_from_int128(scaled, scale, arena, out, error);
        factor *= 10;
    }

    char text[32];
    snprintf(text, sizeof text, "%.*g", digits, value);
    return sql_numeric_read(kstr_of(text), arena, out, error);
}
