#include "base/strbuf.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/utf8.h"

void strbuf_init(struct strbuf *b, size_t limit) { *b = (struct strbuf){.limit = limit}; }

void strbuf_free(struct strbuf *b) {
    free(b->s);
    b->s = NULL;
    b->len = b->cap = 0;
}

void strbuf_reset(struct strbuf *b) {
    b->len = 0;
    b->failed = false;
    if (b->s) b->s[0] = 0;
}

void *strbuf_reserve(struct strbuf *b, size_t n) {
    if (b->failed) return NULL;
    if (n > b->limit || b->len > b->limit - n) {
        b->failed = true;
        return NULL;
    }
    size_t need = b->len + n + 1;
    if (need > b->cap) {
        size_t cap = b->cap ? b->cap * 2 : 64;
        if (cap < need) cap = need;
        char *s = realloc(b->s, cap);
        if (!s) {
            b->failed = true;
            return NULL;
        }
        b->s = s;
        b->cap = cap;
    }
    return b->s + b->len;
}

void strbuf_add(struct strbuf *b, const void *bytes, size_t n) {
    char *p = strbuf_reserve(b, n);
    if (!p) return;
    if (n) memcpy(p, bytes, n);
    b->len += n;
    b->s[b->len] = 0;
}

void strbuf_adds(struct strbuf *b, const char *s) { strbuf_add(b, s, strlen(s)); }

void strbuf_addf(struct strbuf *b, const char *format, ...) {
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    int n = vsnprintf(NULL, 0, format, args);
    va_end(args);
    char *p = n < 0 ? NULL : strbuf_reserve(b, (size_t)n);
    if (p) {
        vsnprintf(p, (size_t)n + 1, format, again);
        b->len += (size_t)n;
    }
    va_end(again);
}

void strbuf_add_int(struct strbuf *b, int64_t v) {
    char digits[20], *end = digits + sizeof digits, *at = end;
    uint64_t left = v < 0 ? -(uint64_t)v : (uint64_t)v;
    do *--at = (char)('0' + left % 10);
    while (left /= 10);
    if (v < 0) *--at = '-';
    strbuf_add(b, at, (size_t)(end - at));
}

static inline bool are_printable(const uint8_t *eight) {
    const uint64_t each = UINT64_MAX / 0xff;
    uint64_t word;
    memcpy(&word, eight, sizeof word);
    return !((word | (word - 0x20 * each) | (word + each)) & 0x80 * each);
}

/* Without a branch, because every fifth byte of a schema is a quote. */
static inline uint8_t *put_escaped(uint8_t *to, uint8_t c) {
    static const uint8_t escaped[256] = {['"'] = 1, ['\\'] = 1};
    *to = '\\';
    to += escaped[c];
    *to = c;
    return to + 1;
}

size_t strbuf_add_printable(struct strbuf *b, const char *s, size_t n) {
    enum { STEP = 1024 };
    const uint8_t *p = (const uint8_t *)s;
    size_t i = 0, stop;
    do {
        uint8_t piece[2 * STEP], *to = piece;
        for (stop = n - i < STEP ? n : i + STEP; stop - i >= 8 && are_printable(p + i); i += 8)
#pragma GCC unroll 8
            for (size_t k = 0; k < 8; k++) to = put_escaped(to, p[i + k]);
        while (i < stop && p[i] >= 0x20 && p[i] < 0x7f) to = put_escaped(to, p[i++]);
        strbuf_add(b, piece, (size_t)(to - piece));
    } while (i == stop && i < n);
    return i;
}

size_t strbuf_add_unicode(struct strbuf *b, const char *s, size_t n, size_t longest) {
    const uint8_t *p = (const uint8_t *)s;
    size_t i = 0, seq;
    while (i < n && p[i] >= 0x80 && (seq = utf8_sequence(p + i, n - i)) && seq <= longest) i += seq;
    strbuf_add(b, s, i);
    return i;
}

void strbuf_add_json(struct strbuf *b, const char *s, size_t n) {
    strbuf_add(b, "\"", 1);
    for (size_t i = 0, taken; i < n; i += taken ? taken : 1) {
        uint8_t c = (uint8_t)s[i];
        taken = c < 0x80 ? strbuf_add_printable(b, s + i, n - i) : strbuf_add_unicode(b, s + i, n - i, 4);
        if (!taken && c == '\n')
            strbuf_add(b, "\\n", 2);
        else if (!taken)
            strbuf_addf(b, "\\u%04x", c);
    }
    strbuf_add(b, "\"", 1);
}

char *strbuf_detach(struct strbuf *b) {
    if (b->failed) return NULL;
    if (!b->s) strbuf_add(b, "", 0);
    char *s = b->s;
    b->s = NULL;
    b->len = b->cap = 0;
    return s;
}
