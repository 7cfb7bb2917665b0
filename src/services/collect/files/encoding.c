#include "services/collect/files/encoding.h"

#include "base/assert.h"

static bool is_big_endian(enum charset charset) {
    return charset == CHARSET_UTF16BE || charset == CHARSET_UTF32BE;
}

/* Java writes UTF-32 without a byte order mark. high: the index of a unit's upper half. */
static bool resembles_utf32(const char *bytes, size_t n, size_t high) {
    for (size_t at = 0; at + 4 <= n && at < CHARSET_SAMPLE; at += 4)
        if (encoding_count_nuls(bytes + at + high, 2) < 2 || encoding_count_nuls(bytes + at, 4) == 4)
            return false;
    return n >= 8;
}

enum charset encoding_detect(const char *bytes, size_t n) {
    size_t mark;
    if (resembles_utf32(bytes, n, 0)) return CHARSET_UTF32BE;
    return resembles_utf32(bytes, n, 2) ? CHARSET_UTF32LE : charset_detect(bytes, n, &mark);
}

size_t encoding_unit(enum charset charset) {
    if (charset == CHARSET_UTF8) return 1;
    return charset == CHARSET_UTF16LE || charset == CHARSET_UTF16BE ? 2 : 4;
}

const char *encoding_find(enum charset charset, const char *bytes, size_t n, char character) {
    if (charset == CHARSET_UTF8) return memchr(bytes, character, n);

    size_t unit = encoding_unit(charset), low = is_big_endian(charset) ? unit - 1 : 0;
    char wanted[4] = {0};
    wanted[low] = character;
    for (size_t at = 0; at + unit <= n; at += unit)
        if (bytes[at + low] == character && !memcmp(bytes + at, wanted, unit)) return bytes + at;
    return NULL;
}

size_t encoding_cut(enum charset charset, const char *bytes, size_t n) {
    size_t unit = encoding_unit(charset);
    ASSERT(unit > 1 && n >= 2 * unit);
    n -= n % unit;

    bool ends_with_high_surrogate = unit == 2 && (bytes[n - 1 - is_big_endian(charset)] & 0xfc) == 0xd8;
    return ends_with_high_surrogate ? n - unit : n;
}

struct kstr encoding_convert(enum charset charset, struct kstr line, struct strbuf *buffer) {
    strbuf_reset(buffer);
    for (size_t at = 0, n = (size_t)line.len; at < n; at += encoding_unit(charset)) {
        at += charset_convert(charset, line.s + at, n - at, buffer);
        if (at < n) strbuf_adds(buffer, "\xef\xbf\xbd");
    }

    ASSERT(strbuf_ok(buffer));
    return (struct kstr){strbuf_str(buffer), (int32_t)buffer->len};
}

size_t encoding_count_nuls(const char *bytes, size_t n) {
    size_t count = 0;
    while (count < n && !bytes[count]) count++;
    return count;
}
