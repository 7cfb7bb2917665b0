#include "base/charset.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/utf8.h"

enum { HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATES_END = 0xe000, UNICODE_MAX = 0x10ffff };

const char *charset_name(enum charset c) {
    static const char names[][16] = {"UTF-8", "UTF-16LE", "UTF-16BE", "UTF-32LE", "UTF-32BE", "windows-1252"};
    return names[c];
}

/* ---- telling them apart ---- */

size_t charset_utf8_mark(const void *bytes, size_t n) {
    return n >= 3 && !memcmp(bytes, "\xef\xbb\xbf", 3) ? 3 : 0;
}

/* Are three quarters of the first code units printable ASCII, and none NUL? low: the index of a unit's low
 * byte. */
static bool resembles_utf16(const uint8_t *p, size_t n, int low) {
    size_t units = (n < CHARSET_SAMPLE ? n : CHARSET_SAMPLE) / 2, plain = 0;

    for (size_t i = 0; i < units; i++) {
        unsigned unit = p[2 * i + low] | (unsigned)p[2 * i + !low] << 8;
        if (!unit) return false;
        plain += (unit >= ' ' && unit < 0x7f) || unit == '\t' || unit == '\r' || unit == '\n';
    }
    return units >= 3 && 4 * plain >= 3 * units && (n >= CHARSET_SAMPLE || n % 2 == 0);
}

enum charset charset_detect(const void *bytes, size_t n, size_t *mark) {
    /* UTF-32LE comes before UTF-16LE, whose mark it begins with. */
    static const struct {
        char bytes[5];
        uint8_t n;
        enum charset charset;
    } marks[] = {{"\xef\xbb\xbf", 3, CHARSET_UTF8},
                 {"\xff\xfe\0\0", 4, CHARSET_UTF32LE},
                 {"\0\0\xfe\xff", 4, CHARSET_UTF32BE},
                 {"\xff\xfe", 2, CHARSET_UTF16LE},
                 {"\xfe\xff", 2, CHARSET_UTF16BE}};

    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        *mark = marks[i].n;
        if (n >= *mark && !memcmp(bytes, marks[i].bytes, *mark)) return marks[i].charset;
    }

    *mark = 0;
    if (resembles_utf16(bytes, n, 0)) return CHARSET_UTF16LE;
    return resembles_utf16(bytes, n, 1) ? CHARSET_UTF16BE : CHARSET_UTF8;
}

/* How many bytes of ASCII the text begins with. */
static size_t ascii_length(const uint8_t *p, size_t n) {
    size_t at = 0;

    for (uint64_t word; at + sizeof word <= n; at += sizeof word) {
        memcpy(&word, p + at, sizeof word);
        if (word & UINT64_C(0x8080808080808080)) break;
    }
    while (at < n && p[at] < 0x80) at++;
    return at;
}

bool charset_is_ascii(const void *bytes, size_t n) { return ascii_length(bytes, n) == n; }

bool charset_is_utf8(const void *bytes, size_t n) {
    const uint8_t *p = bytes;

    for (size_t at = 0, length; at < n; at += length) {
        length = p[at] < 0x80 ? ascii_length(p + at, n - at) : utf8_sequence(p + at, n - at);
        if (!length) return false;
    }
    return true;
}

/* ---- converting ---- */

/* These read one character into *code, and return its length; 0: it is incomplete or invalid. */

static size_t read_cp1252(const uint8_t *p, uint32_t *code) {
    /* The five bytes that it leaves undefined stand for themselves, as in Windows and browsers. */
    static const uint16_t from_0x80[32] = {0x20ac, 0x0081, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021,
                                           0x02c6, 0x2030, 0x0160, 0x2039, 0x0152, 0x008d, 0x017d, 0x008f,
                                           0x0090, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
                                           0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x009d, 0x017e, 0x0178};
    *code = *p >= 0x80 && *p < 0xa0 ? from_0x80[*p - 0x80] : *p;
    return 1;
}

static uint32_t unit_at(const uint8_t *p, size_t size, bool is_big_endian) {
    uint32_t unit = 0;
    for (size_t i = 0; i < size; i++) unit = unit << 8 | p[is_big_endian ? i : size - 1 - i];
    return unit;
}

static size_t read_utf16(const uint8_t *p, size_t left, bool is_big_endian, uint32_t *code) {
    if (left < 2) return 0;
    *code = unit_at(p, 2, is_big_endian);
    if (*code < HIGH_SURROGATE || *code >= SURROGATES_END) return 2;
    if (*code >= LOW_SURROGATE || left < 4) return 0;

    uint32_t low = unit_at(p + 2, 2, is_big_endian);
    if (low < LOW_SURROGATE || low >= SURROGATES_END) return 0;
    *code = 0x10000 + ((*code - HIGH_SURROGATE) << 10) + (low - LOW_SURROGATE);
    return 4;
}

static size_t read_utf32(const uint8_t *p, size_t left, bool is_big_endian, uint32_t *code) {
    if (left < 4) return 0;
    *code = unit_at(p, 4, is_big_endian);
    return *code > UNICODE_MAX || (*code >= HIGH_SURROGATE && *code < SURROGATES_END) ? 0 : 4;
}

static size_t read_character(enum charset from, const uint8_t *p, size_t left, uint32_t *code) {
    if (from == CHARSET_CP1252) return read_cp1252(p, code);
    if (from == CHARSET_UTF16LE || from == CHARSET_UTF16BE)
        return read_utf16(p, left, from == CHARSET_UTF16BE, code);
    return read_utf32(p, left, from == CHARSET_UTF32BE, code);
}

size_t charset_convert(enum charset from, const void *bytes, size_t n, struct strbuf *to) {
    if (from == CHARSET_UTF8) {
        strbuf_add(to, bytes, n);
        return n;
    }

    /* No byte becomes more than three. Reserving all at once also leaves no copies of a secret behind. */
    if (!strbuf_reserve(to, 3 * n)) return 0;
    size_t at = 0, length;
    uint32_t code;
    for (; at < n && (length = read_character(from, (const uint8_t *)bytes + at, n - at, &code));
         at += length)
        to->len += utf8_put(code, to->s + to->len);
    to->s[to->len] = 0;
    return at;
}

void charset_normalize(char **text, size_t *n) {
    size_t mark;
    enum charset from = charset_detect(*text, *n, &mark);

    if (from == CHARSET_UTF8) {
        *n -= mark;
        memmove(*text, *text + mark, *n);
        memset(*text + *n, 0, mark);
        return;
    }

    struct strbuf converted;
    strbuf_init(&converted, 3 * *n + 1);
    if (charset_convert(from, *text + mark, *n - mark, &converted) == *n - mark && strbuf_ok(&converted)) {
        explicit_bzero(*text, *n);
        free(*text);
        *n = converted.len;
        *text = strbuf_detach(&converted);
        return;
    }
    if (converted.s) explicit_bzero(converted.s, converted.len);
    strbuf_free(&converted);
}
