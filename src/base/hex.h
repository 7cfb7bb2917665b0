/* Hexadecimal digits, which are read in either case and written in lower case. Pure. */
#ifndef OTTLA_BASE_HEX_H
#define OTTLA_BASE_HEX_H

#include "base/strbuf.h"

/* -1: it is no such digit. */
static inline int hex_value(char c) {
    if (c >= '0' && c <= '9') return c - '0';
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'f' ? (c | 0x20) - 'a' + 10 : -1;
}

/* The number that n digits spell, at most seven. -1 at the first other character, such as a string's NUL. */
static inline int32_t hex_read(const char *digits, int n) {
    int32_t number = 0;
    for (int i = 0; i < n; i++) {
        int digit = hex_value(digits[i]);
        if (digit < 0) return -1;
        number = number << 4 | digit;
    }
    return number;
}

/* Writes 2 × n digits, without a NUL. Returns their end. */
static inline char *hex_write(char *to, const void *bytes, size_t n) {
    for (const uint8_t *byte = bytes; n; n--, byte++) {
        *to++ = "0123456789abcdef"[*byte >> 4];
        *to++ = "0123456789abcdef"[*byte & 15];
    }
    return to;
}

static inline void hex_add(struct strbuf *out, const void *bytes, size_t n) {
    char *to = strbuf_reserve(out, 2 * n);
    if (!to) return;

    *hex_write(to, bytes, n) = 0;
    out->len += 2 * n;
}

#endif
