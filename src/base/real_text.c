/* A float stands for all numbers that are nearer to it than to its neighbours. Its text is the number with
 * the fewest digits in that interval, and of several such the nearest. The interval's ends belong to it if
 * its last bit is 0, because readers break a tie that way. All arithmetic is exact. */
#include "base/real_text.h"

#include <float.h>
#include <math.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

__extension__ typedef unsigned __int128 uint128;

/* ---- the digits ---- */

/* An integer of up to 2^55 × 5^326, the least significant word first. */
struct wide {
    uint64_t words[16];
    int n;
};

static void wide_multiply(struct wide *wide, uint64_t factor) {
    uint64_t carry = 0;
    for (int i = 0; i < wide->n; i++) {
        uint128 product = (uint128)wide->words[i] * factor + carry;
        wide->words[i] = (uint64_t)product;
        carry = (uint64_t)(product >> 64);
    }
    if (carry) wide->words[wide->n++] = carry;
}

/* Returns the remainder. */
static uint64_t wide_divide(struct wide *wide, uint64_t divisor) {
    uint64_t remainder = 0;
    for (int i = wide->n - 1; i >= 0; i--) {
        uint128 dividend = (uint128)remainder << 64 | wide->words[i];
        wide->words[i] = (uint64_t)(dividend / divisor);
        remainder = (uint64_t)dividend - wide->words[i] * divisor;
    }
    if (wide->n > 1 && !wide->words[wide->n - 1]) wide->n--;
    return remainder;
}

/* Takes as much of 2^*twos × 5^*fives as a word holds; negative exponents stay. */
static uint64_t take_factor(int *twos, int *fives) {
    uint64_t factor = 1;
    for (; *fives > 0 && factor <= UINT64_MAX / 5; --*fives) factor *= 5;

    int shift = __builtin_clzll(factor);
    if (shift > *twos) shift = *twos > 0 ? *twos : 0;
    *twos -= shift;
    return factor << shift;
}

/* mantissa × 2^binary × 10^decimal, rounded down. The caller has seen to it that this fits. */
static uint64_t scale_exactly(uint64_t mantissa, int binary, int decimal, bool *is_exact) {
    struct wide wide = {{mantissa}, 1};
    int twos = binary + decimal, fives = decimal;
    while (twos > 0 || fives > 0) wide_multiply(&wide, take_factor(&twos, &fives));

    *is_exact = true;
    twos = -twos;
    fives = -fives;
    while (twos > 0 || fives > 0)
        if (wide_divide(&wide, take_factor(&twos, &fives))) *is_exact = false;
    return wide.words[0];
}

/* Returns the digits of a positive float as an integer, which times 10^*exponent is its value. */
static uint64_t shortest_digits(double value, unsigned flags, int *exponent) {
    int bits = flags & REAL_FLOAT ? FLT_MANT_DIG : DBL_MANT_DIG;
    int lowest = (flags & REAL_FLOAT ? FLT_MIN_EXP : DBL_MIN_EXP) - bits;
    int binary = ilogb(value) + 1 - bits;
    if (binary < lowest) binary = lowest;
    uint64_t mantissa = (uint64_t)ldexp(value, -binary);

    /* Counted in quarters of the last bit, since the neighbour below a power of two is only half as far. The
     * power of ten makes a quarter 10 to 100 units, so at least one digit is dropped below. */
    bool is_lopsided = mantissa == (uint64_t)1 << (bits - 1) && binary > lowest;
    bool has_ends = mantissa % 2 == 0 && !(flags & REAL_POSTGRES);
    binary -= 2;
    int decimal = 1 - (int)floor(binary * 0.30102999566398120);

    /* The candidates are the integers above `below`, up to `highest`. */
    bool is_exact;
    uint64_t below = scale_exactly(4 * mantissa - 2 + is_lopsided, binary, decimal, &is_exact);
    below -= is_exact && has_ends;
    uint64_t highest = scale_exactly(4 * mantissa + 2, binary, decimal, &is_exact);
    highest -= is_exact && !has_ends;
    uint64_t digits = scale_exactly(4 * mantissa, binary, decimal, &is_exact);

    unsigned dropped = 0;
    for (; highest / 10 > below / 10; decimal--) {
        is_exact = is_exact && !dropped;
        dropped = digits % 10;
        digits /= 10;
        highest /= 10;
        below /= 10;
    }

    bool rounds_up = dropped > 5 || (dropped == 5 && (!is_exact || digits % 2));
    *exponent = -decimal;
    return digits + (rounds_up || digits == below);
}

/* ---- the notations ---- */

/* A magnitude as d.ddd × 10^exponent. */
struct digits {
    char text[DBL_DECIMAL_DIG];
    int n, exponent;
};

static struct digits digits_of(double value, unsigned flags) {
    ASSERT(isfinite(value));
    if (value == 0) return (struct digits){"0", 1, 0};

    struct digits digits = {0};
    uint64_t number = shortest_digits(fabs(value), flags, &digits.exponent);
    for (uint64_t rest = number; rest; rest /= 10) digits.n++;
    ASSERT(digits.n <= DBL_DECIMAL_DIG);

    for (int i = digits.n; i-- > 0; number /= 10) digits.text[i] = (char)('0' + number % 10);
    digits.exponent += digits.n - 1;
    return digits;
}

/* Writes the sign and the digits, the first of which is worth 10^exponent. Zeros fill the gap between them
 * and the point; a whole number has no point. Returns the end, where the NUL is. */
static char *put_digits(char *out, double value, const struct digits *digits, int exponent) {
    int first = exponent < 0 ? exponent : 0, last = exponent >= digits->n ? exponent : digits->n - 1;
    if (signbit(value)) *out++ = '-';

    for (int i = first; i <= last; i++) {
        *out++ = i >= 0 && i < digits->n ? digits->text[i] : '0';
        if (i == exponent && i < last) *out++ = '.';
    }
    *out = 0;
    return out;
}

char *real_text_c(double value, unsigned flags, char text[REAL_TEXT]) {
    struct digits digits = digits_of(value, flags);
    int precision = flags & REAL_FLOAT ? FLT_DIG : DBL_DIG;
    if (digits.n > precision && !(flags & REAL_POSTGRES)) precision = digits.n;
    if (flags & REAL_TERSE) precision = digits.n;

    bool is_plain = digits.exponent >= -4 && digits.exponent < precision;
    char *end = put_digits(text, value, &digits, is_plain ? digits.exponent : 0);
    if (!is_plain) snprintf(end, (size_t)(text + REAL_TEXT - end), "e%+03d", digits.exponent);
    return text;
}

/* Java always prints a second digit, and so prints the right one: the smallest double is 4.9E-324, not
 * 5.0E-324. Only subnormal values are so imprecise that it can differ from 0. */
static struct digits two_digits_of(double value) {
    char text[REAL_TEXT];
    snprintf(text, sizeof text, "%.1e", fabs(value));
    return (struct digits){{text[0], text[2]}, 2, (int)strtol(text + 4, NULL, 10)};
}

char *real_text_java(double value, unsigned flags, char text[REAL_TEXT]) {
    if (!isfinite(value)) {
        snprintf(text, REAL_TEXT, "%s%s", value < 0 ? "-" : "", isnan(value) ? "NaN" : "Infinity");
        return text;
    }

    struct digits digits = digits_of(value, flags);
    bool is_subnormal = value != 0 && fabs(value) < (flags & REAL_FLOAT ? FLT_MIN : DBL_MIN);
    if (is_subnormal && digits.n == 1) digits = two_digits_of(value);

    bool is_plain = digits.exponent >= -3 && digits.exponent < 7;
    if (flags & REAL_SPELLED) is_plain = digits.exponent >= -7 && digits.exponent < 21;

    char *end = put_digits(text, value, &digits, is_plain ? digits.exponent : 0);
    if (!strchr(text, '.')) end = (char *)memcpy(end, ".0", sizeof ".0") + 2;
    if (!is_plain) snprintf(end, (size_t)(text + REAL_TEXT - end), "E%d", digits.exponent);
    return text;
}
