#include "base/java/jstring.h"

#include "base/assert.h"

static bool continues(uint8_t b) { return (b & 0xc0) == 0x80; }

/* How many of the n bytes at s Java's decoder takes for one U+FFFD; len: what the first one promises, 0 for
 * one that begins nothing. */
static size_t malformed(const uint8_t *s, size_t n, size_t len) {
    if (len < 3 || s[0] > 0xf4) return 1;
    bool wrong = n > 1 && (!continues(s[1]) || (s[0] == 0xe0 && s[1] < 0xa0) ||
                           (s[0] == 0xf0 && s[1] < 0x90) || (s[0] == 0xf4 && s[1] > 0x8f));
    if (wrong) return 1;
    if (n > 2 && !continues(s[2])) return 2;
    return n < 3 ? n : 3;
}

/* One code point of the n > 0 bytes at s; its length goes to *used. *ok false: U+FFFD in place of invalid
 * bytes. */
static uint32_t code_point(const uint8_t *s, size_t n, size_t *used, bool *ok) {
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    size_t len = s[0] < 0x80                   ? 1
                 : s[0] >= 0xc2 && s[0] < 0xe0 ? 2
                 : (s[0] & 0xf0) == 0xe0       ? 3
                 : (s[0] & 0xf8) == 0xf0       ? 4
                                               : 0;
    uint32_t c = len == 1 ? s[0] : s[0] & (0xffu >> (len + 1));
    *ok = len > 0 && len <= n;
    for (size_t i = 1; i < len && *ok; i++) {
        *ok = continues(s[i]);
        c = c << 6 | (s[i] & 0x3f);
    }
    if (*ok) *ok = c >= least[len] && c <= 0x10ffff && (c < 0xd800 || c >= 0xe000);
    *used = *ok ? len : malformed(s, n, len);
    return *ok ? c : 0xfffd;
}

int32_t jstring_decode(const char *s, size_t n, size_t *used) {
    bool ok;
    uint32_t c = code_point((const uint8_t *)s, n, used, &ok);
    return ok ? (int32_t)c : -1;
}

int64_t jstring_length(const char *s, size_t n) {
    int64_t units = 0;
    bool ok;
    for (size_t at = 0, used; at < n; at += used)
        units += 1 + (code_point((const uint8_t *)s + at, n - at, &used, &ok) > 0xffff);
    return units;
}

void jstring_add(struct strbuf *b, const void *text, size_t n) {
    const uint8_t *s = text;
    bool ok;
    for (size_t at = 0, used; at < n; at += used) {
        code_point(s + at, n - at, &used, &ok);
        strbuf_add(b, ok ? (const char *)s + at : "\xef\xbf\xbd", ok ? used : 3);
    }
}

int32_t jstring_hash(const char *s, size_t n) {
    uint32_t h = 0;
    bool ok;
    for (size_t at = 0, used; at < n; at += used) {
        uint32_t c = code_point((const uint8_t *)s + at, n - at, &used, &ok);
        if (c > 0xffff) {
            h = 31 * h + (0xd7c0 + (c >> 10));
            c = 0xdc00 + (c & 0x3ff);
        }
        h = 31 * h + c;
    }
    return (int32_t)h;
}

int32_t jstring_partition(const char *s, size_t n, int32_t count) {
    ASSERT(count > 0);
    int32_t h = jstring_hash(s, n);
    return (h == INT32_MIN ? 0 : h < 0 ? -h : h) % count;
}
