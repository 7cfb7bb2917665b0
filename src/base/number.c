#include "base/number.h"

#include "base/err.h"

int number_parse(struct kstr text, int64_t min, int64_t max, int64_t *v) {
    bool negative = text.len > 0 && text.s[0] == '-';
    if (text.len <= negative) return OE_MALFORMED;

    /* The digits are summed as a negative number, because INT64_MIN has no positive counterpart. */
    int64_t x = 0;
    for (int32_t i = negative; i < text.len; i++) {
        int digit = text.s[i] - '0';
        if (digit < 0 || digit > 9) return OE_MALFORMED;
        if (__builtin_mul_overflow(x, 10, &x) || __builtin_sub_overflow(x, digit, &x)) return OE_MALFORMED;
    }
    if (!negative && __builtin_sub_overflow(0, x, &x)) return OE_MALFORMED;

    if (x < min || x > max) return OE_MALFORMED;
    *v = x;
    return 0;
}
