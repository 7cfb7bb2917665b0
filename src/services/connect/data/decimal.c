/* Both directions work on the magnitude in limbs of 32 bits, the lowest first, and nine digits at a time. The
 * limbs of an ordinary number are on the stack. */
#include "services/connect/data/decimal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/number.h"

enum { LIMBS_ON_STACK = 16, BILLION = 1000000000, BYTES_MAX = CONNECT_DECIMAL_DIGITS_MAX / 12 * 5 };
/* Else a few bytes, such as 1e100000, would cost as much as the longest number. */
enum { ADDED_ZEROS_MAX = 2000 };

static void negate(uint32_t *limbs, size_t n) {
    bool carry = true;

    for (size_t i = 0; i < n; i++) {
        limbs[i] = ~limbs[i] + carry;
        carry = carry && !limbs[i];
    }
}

/* ---- reading ---- */

struct written_number {
    bool is_negative;
    const char *digits; /* perhaps with a point among them */
    int64_t count, scale;
};

static bool scan_number(struct kstr text, struct written_number *number) {
    if (text.len <= 0) return false;

    const char *at = text.s, *end = at + text.len;
    *number = (struct written_number){.is_negative = *at == '-'};
    at += *at == '-' || *at == '+';
    number->digits = at;

    for (bool is_fraction = false; at < end && *at != 'e' && *at != 'E'; at++) {
        if (*at == '.' && !is_fraction) {
            is_fraction = true;
            continue;
        }
        if (*at < '0' || *at > '9') return false;
        number->count++;
        number->scale += is_fraction;
    }
    if (!number->count || at == end) return number->count > 0;

    int64_t exponent;
    at++;
    if (end - at > 1 && at[0] == '+' && at[1] != '-') at++;
    if (number_parse((struct kstr){at, (int32_t)(end - at)}, -INT32_MAX, INT32_MAX, &exponent)) return false;
    number->scale -= exponent;
    return true;
}

/* Returns the new number of limbs. */
static size_t multiply_add(uint32_t *limbs, size_t n, uint32_t factor, uint32_t addend) {
    uint64_t carry = addend;

    for (size_t i = 0; i < n; i++) {
        carry += (uint64_t)limbs[i] * factor;
        limbs[i] = (uint32_t)carry;
        carry >>= 32;
    }
    if (carry) limbs[n++] = (uint32_t)carry;
    return n;
}

/* There is room for one more limb, which takes the sign. */
static int store_limbs(uint32_t *limbs, size_t n, bool is_negative, struct arena *arena, struct kstr *out) {
    limbs[n++] = 0;
    if (is_negative) negate(limbs, n);

    size_t len = 4 * n;
    uint8_t *bytes = arena_alloc(arena, len);
    if (!bytes) return OE_LIMIT;
    for (size_t i = 0; i < len; i++) bytes[len - 1 - i] = (uint8_t)(limbs[i / 4] >> (8 * (i % 4)));

    for (; len > 1 && bytes[0] == (bytes[1] & 0x80 ? 0xff : 0); len--) bytes++;
    *out = (struct kstr){(const char *)bytes, (int32_t)len};
    return 0;
}

static int make_unscaled(const struct written_number *number, int64_t scale, struct arena *arena,
                         struct kstr *out) {
    int64_t wanted = number->count + scale - number->scale; /* digits: zeros are added, or dropped */
    if (number->count > CONNECT_DECIMAL_DIGITS_MAX || wanted > CONNECT_DECIMAL_DIGITS_MAX) return OE_LIMIT;
    if (wanted - number->count > ADDED_ZEROS_MAX) return OE_LIMIT;

    uint32_t on_stack[LIMBS_ON_STACK], *limbs = on_stack;
    if (wanted / 9 + 2 > LIMBS_ON_STACK) limbs = arena_alloc(arena, (size_t)(wanted / 9 + 2) * sizeof *limbs);
    if (!limbs) return OE_LIMIT;

    size_t n = 0;
    uint32_t group = 0, factor = 1;
    const char *at = number->digits;
    for (int64_t i = 0; i < wanted || i < number->count; i++) {
        uint32_t digit = 0;
        if (i < number->count) {
            at += *at == '.';
            digit = (uint32_t)(*at++ - '0');
        }
        if (i >= wanted) {
            if (digit) return OE_RANGE;
            continue;
        }

        group = group * 10 + digit;
        factor *= 10;
        if (factor == BILLION || i == wanted - 1) {
            n = multiply_add(limbs, n, factor, group);
            group = 0;
            factor = 1;
        }
    }
    return store_limbs(limbs, n, number->is_negative, arena, out);
}

int connect_decimal_parse(struct kstr text, struct arena *arena, struct kstr *unscaled, int32_t *scale) {
    struct written_number number;
    if (!scan_number(text, &number)) return OE_MALFORMED;
    if (number.scale > INT32_MAX) return OE_LIMIT;

    *scale = (int32_t)number.scale;
    return make_unscaled(&number, number.scale, arena, unscaled);
}

int connect_decimal_parse_scaled(struct kstr text, int32_t scale, struct arena *arena,
                                 struct kstr *unscaled) {
    struct written_number number;
    return scan_number(text, &number) ? make_unscaled(&number, scale, arena, unscaled) : OE_MALFORMED;
}

/* ---- printing ---- */

/* Writes the magnitude's digits so that they end at `end`, and returns the first. */
static char *write_digits(struct kstr unscaled, bool is_negative, uint32_t *limbs, size_t n, char *end) {
    size_t len = unscaled.len > 0 ? (size_t)unscaled.len : 0;

    memset(limbs, 0, n * sizeof *limbs);
    for (size_t i = 0; i < 4 * n; i++) {
        uint32_t byte = is_negative ? 0xff : 0;
        if (i < len) byte = (uint8_t)unscaled.s[len - 1 - i];
        limbs[i / 4] |= byte << (8 * (i % 4));
    }
    if (is_negative) negate(limbs, n);

    char *at = end;
    do {
        uint64_t rest = 0;
        for (size_t i = n; i-- > 0;) {
            rest = rest << 32 | limbs[i];
            limbs[i] = (uint32_t)(rest / BILLION);
            rest %= BILLION;
        }
        while (n && !limbs[n - 1]) n--;
        for (int i = 0; i < 9; i++, rest /= 10) *--at = (char)('0' + rest % 10);
    } while (n);

    while (at < end - 1 && *at == '0') at++;
    return at;
}

static void add_zeros(struct strbuf *out, int64_t n) {
    for (; n > 0; n--) strbuf_add(out, "0", 1);
}

static int place_point(const char *digits, int64_t count, int64_t scale, bool as_java, struct strbuf *out) {
    int64_t whole = count - scale;

    if (as_java && (scale < 0 || whole - 1 < -6)) {
        strbuf_add(out, digits, 1);
        if (count > 1) strbuf_add(out, ".", 1);
        strbuf_add(out, digits + 1, (size_t)count - 1);
        strbuf_addf(out, "E%+" PRId64, whole - 1);
    } else if (llabs(scale) > CONNECT_DECIMAL_DIGITS_MAX) {
        return OE_LIMIT;
    } else if (scale <= 0) {
        strbuf_add(out, digits, (size_t)count);
        if (*digits != '0') add_zeros(out, -scale);
    } else if (whole > 0) {
        strbuf_add(out, digits, (size_t)whole);
        strbuf_add(out, ".", 1);
        strbuf_add(out, digits + whole, (size_t)scale);
    } else {
        strbuf_add(out, "0.", 2);
        add_zeros(out, -whole);
        strbuf_add(out, digits, (size_t)count);
    }
    return strbuf_ok(out) ? 0 : OE_LIMIT;
}

static int print_decimal(struct kstr unscaled, int32_t scale, bool as_java, struct strbuf *out) {
    if (unscaled.len > BYTES_MAX) return OE_LIMIT;

    /* A limb has fewer than ten digits, and the last group may have eight zeros in front. */
    size_t n = (size_t)(unscaled.len > 0 ? unscaled.len : 0) / 4 + 1, room = n + (10 * n + 12) / 4 + 1;
    uint32_t on_stack[4 * LIMBS_ON_STACK], *on_heap = NULL, *limbs = on_stack;
    if (room > sizeof on_stack / sizeof *on_stack) limbs = on_heap = malloc(room * sizeof *limbs);
    if (!limbs) return OE_LIMIT;

    bool is_negative = unscaled.len > 0 && unscaled.s[0] & 0x80;
    char *end = (char *)(limbs + room);
    const char *digits = write_digits(unscaled, is_negative, limbs, n, end);

    if (is_negative) strbuf_add(out, "-", 1);
    int err = place_point(digits, end - digits, scale, as_java, out);
    free(on_heap);
    return err;
}

int connect_decimal_print(struct kstr unscaled, int32_t scale, struct strbuf *out) {
    return print_decimal(unscaled, scale, false, out);
}

int connect_decimal_print_java(struct kstr unscaled, int32_t scale, struct strbuf *out) {
    return print_decimal(unscaled, scale, true, out);
}
