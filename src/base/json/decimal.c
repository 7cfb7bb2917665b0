#include "base/json/decimal.h"

__extension__ typedef unsigned __int128 wide;

struct decimal decimal_of(const struct jvalue *number) {
    const char *p = number->text, *end = p + number->len;
    struct decimal d = {.sign = *p == '-' ? -1 : 1};
    int32_t seen = 0;
    bool fraction = false;
    for (p += *p == '-'; p < end && *p != 'e' && *p != 'E'; p++) {
        if (*p == '.') {
            fraction = true;
        } else if (!d.digits && *p == '0') {
            d.exponent -= fraction;
        } else {
            if (!d.digits) d.digits = p;
            seen++;
            if (*p != '0') d.count = seen;
            d.exponent += !fraction;
        }
    }
    if (!d.digits) return (struct decimal){0};
    if (p == end) return d;
    bool negative = *++p == '-';
    int64_t exponent = 0;
    for (p += *p == '-' || *p == '+'; p < end; p++) exponent = exponent * 10 + *p - '0';
    d.exponent += negative ? -exponent : exponent;
    return d;
}

static unsigned next_digit(const char **p) {
    if (**p == '.') ++*p;
    return (unsigned)(*(*p)++ - '0');
}

int decimal_compare(const struct decimal *a, const struct decimal *b) {
    if (a->sign != b->sign) return a->sign < b->sign ? -1 : 1;
    if (a->exponent != b->exponent) return a->exponent < b->exponent ? -a->sign : a->sign;
    const char *p = a->digits, *q = b->digits;
    for (int32_t i = 0; i < a->count && i < b->count; i++) {
        unsigned x = next_digit(&p), y = next_digit(&q);
        if (x != y) return x < y ? -a->sign : a->sign;
    }
    return ((a->count > b->count) - (a->count < b->count)) * a->sign;
}

bool decimal_is_multiple(const struct decimal *d, const struct decimal *divisor) {
    /* Zeros at the end supply factors of 2 and 5, and a divisor has fewer than 128 of either. */
    enum { ZEROS_THAT_MATTER = 128 };
    if (!d->sign) return true;
    int64_t zeros = (d->exponent - d->count) - (divisor->exponent - divisor->count);
    wide by = 0, rest = 0;
    const char *p = divisor->digits;
    for (int32_t i = 0; i < divisor->count; i++) by = by * 10 + next_digit(&p);
    if (zeros < 0 || !by) return false;
    p = d->digits;
    for (int32_t i = 0; i < d->count; i++) rest = (rest * 10 + next_digit(&p)) % by;
    for (int64_t i = 0; rest && i < zeros && i < ZEROS_THAT_MATTER; i++) rest = rest * 10 % by;
    return !rest;
}

uint32_t decimal_count(const struct decimal *d) {
    const char *p = d->digits;
    uint64_t n = 0;
    for (int64_t i = 0; i < d->exponent && n < UINT32_MAX; i++)
        n = n * 10 + (i < d->count ? next_digit(&p) : 0);
    return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

void decimal_print(struct decimal d, struct strbuf *out) {
    strbuf_adds(out, d.sign < 0 ? "-" : d.sign ? "" : "0");
    for (int32_t i = 0; i < d.count; i++) {
        char digit = (char)('0' + next_digit(&d.digits));
        strbuf_add(out, &digit, 1);
    }
    if (d.exponent != d.count) strbuf_addf(out, "e%lld", (long long)(d.exponent - d.count));
}
