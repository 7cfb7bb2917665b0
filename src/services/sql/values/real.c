/* The texts of float4 and float8.
 *
 * A float stands for all numbers that are nearer to it than to its neighbours. Its text is the number with
 * the fewest digits in that interval, and of several such the nearest. PostgreSQL leaves out the interval's
 * ends, so that no reader has to break a tie: 1e23 is written 9.999999999999999e+22. */
#include "services/sql/values/scalar.h"

#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

__extension__ typedef unsigned __int128 uint128;

int sql_real_read(uint32_t type, struct kstr text, struct arena *arena, double *out,
                  struct sql_error *error) {
    struct kstr number = sql_strip_spaces(text);
    if (number.len == 0) return sql_fail_syntax(error, type, text);

    char *copy = arena_strndup(arena, number.s, (size_t)number.len), *end;
    if (!copy) return sql_fail_memory(error);

    errno = 0;
    *out = type == SQL_FLOAT4 ? strtof(copy, &end) : strtod(copy, &end);
    if (errno == ERANGE && (*out == 0 || isinf(*out)))
        return sql_fail(error, "22003", "\"%s\" is out of range for type %s", copy, sql_type_label(type));
    return end == copy + number.len ? 0 : sql_fail_syntax(error, type, text);
}

/* ---- the shortest digits ---- */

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
static uint64_t shortest_digits(uint32_t type, double value, int *exponent) {
    int bits = type == SQL_FLOAT4 ? FLT_MANT_DIG : DBL_MANT_DIG;
    int lowest = (type == SQL_FLOAT4 ? FLT_MIN_EXP : DBL_MIN_EXP) - bits;
    int binary = ilogb(value) + 1 - bits;
    if (binary < lowest) binary = lowest;
    uint64_t mantissa = (uint64_t)ldexp(value, -binary);

    /* Counted in quarters of the last bit, since the neighbour below a power of two is only half as far. The
     * power of ten makes a quarter 10 to 100 units, so at least one digit is dropped below. */
    bool is_lopsided = mantissa == (uint64_t)1 << (bits - 1) && binary > lowest;
    binary -= 2;
    int decimal = 1 - (int)floor(binary * 0.30102999566398120);
    bool is_exact;
    uint64_t below = scale_exactly(4 * mantissa - 2 + is_lopsided, binary, decimal, &is_exact);
    uint64_t highest = scale_exactly(4 * mantissa + 2, binary, decimal, &is_exact);
    highest -= is_exact;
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

static void write_shortest(uint32_t type, double value, int plain_digits_max, struct strbuf *out) {
    static const char zeros[] = "000000000000000";
    char room[20], *end = room + sizeof room, *digits = end;
    int exponent;
    for (uint64_t rest = shortest_digits(type, value, &exponent); rest; rest /= 10)
        *--digits = (char)('0' + rest % 10);
    int n = (int)(end - digits), whole = n + exponent;

    if (whole > plain_digits_max || whole < -3) {
        strbuf_addf(out, "%.1s%s%.*se%+03d", digits, n > 1 ? "." : "", n - 1, digits + 1, whole - 1);
    } else if (whole <= 0) {
        strbuf_adds(out, "0.");
        strbuf_add(out, zeros, (size_t)-whole);
        strbuf_add(out, digits, (size_t)n);
    } else if (whole >= n) {
        strbuf_add(out, digits, (size_t)n);
        strbuf_add(out, zeros, (size_t)(whole - n));
    } else {
        strbuf_add(out, digits, (size_t)whole);
        strbuf_adds(out, ".");
        strbuf_add(out, digits + whole, (size_t)(n - whole));
    }
}

void sql_real_write(uint32_t type, double value, int extra_digits, struct strbuf *out) {
    int digits = type == SQL_FLOAT4 ? FLT_DIG : DBL_DIG;
    if (isnan(value)) {
        strbuf_adds(out, "NaN");
        return;
    }

    if (signbit(value)) strbuf_adds(out, "-");
    value = type == SQL_FLOAT4 ? fabsf((float)value) : fabs(value);
    if (isinf(value))
        strbuf_adds(out, "Infinity");
    else if (value == 0)
        strbuf_adds(out, "0");
    else if (extra_digits > 0)
        write_shortest(type, value, digits, out);
    else
        strbuf_addf(out, "%.*g", digits + extra_digits > 1 ? digits + extra_digits : 1, value);
}
