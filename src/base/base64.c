#include "base/base64.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/err.h"

enum { DIGITS = 64 };

static const char usual[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
static const char of_urls[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static void encode(const char *digits, bool pads, const void *bytes, size_t n, struct strbuf *b) {
    const uint8_t *p = bytes;
    for (size_t i = 0; i < n; i += 3) {
        size_t left = n - i;
        uint32_t v =
            (uint32_t)p[i] << 16 | (left > 1 ? (uint32_t)p[i + 1] << 8 : 0) | (left > 2 ? p[i + 2] : 0);
        char four[4] = {digits[v >> 18], digits[v >> 12 & 63], left > 1 ? digits[v >> 6 & 63] : '=',
                        left > 2 ? digits[v & 63] : '='};
        strbuf_add(b, four, pads || left > 2 ? sizeof four : left + 1);
    }
}

void base64_add(struct strbuf *b, const void *bytes, size_t n) { encode(usual, true, bytes, n, b); }

void base64_add_url(struct strbuf *b, const void *bytes, size_t n) { encode(of_urls, false, bytes, n, b); }

/* Digits without padding: of the last four, two stand for one byte and three for two. */
static int decode(const char *digits, const char *text, size_t n, struct strbuf *b) {
    if (n % 4 == 1) return OE_MALFORMED;
    for (size_t i = 0; i < n; i += 4) {
        size_t here = n - i < 4 ? n - i : 4;
        uint32_t v = 0;
        for (size_t k = 0; k < 4; k++) {
            const char *at = k < here ? memchr(digits, text[i + k], DIGITS) : digits;
            if (!at) return OE_MALFORMED;
            v = v << 6 | (uint32_t)(at - digits);
        }
        char three[3] = {(char)(v >> 16), (char)(v >> 8), (char)v};
        strbuf_add(b, three, here - 1);
    }
    return 0;
}

static size_t without_padding(const char *text, size_t n) {
    if (n % 4) return n;
    for (int i = 0; i < 2 && n && text[n - 1] == '='; i++) n--;
    return n;
}

int base64_decode(const char *text, size_t n, struct strbuf *b) {
    return n % 4 ? OE_MALFORMED : decode(usual, text, without_padding(text, n), b);
}

int base64_decode_url(const char *text, size_t n, struct strbuf *b) {
    return decode(of_urls, text, without_padding(text, n), b);
}
