/* The cheap conditions come first; `where` may have to parse JSON. */
#include "client/scan/filter.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/utf8.h"

enum { FOLDED_AT_ONCE = 4096 };

static bool equals(const void *bytes, int32_t n, struct kstr text) {
    return bytes && n == text.len && (!n || !memcmp(bytes, text.s, (size_t)n));
}

/* The small form of a Latin, Greek or Cyrillic letter. Both forms have two bytes in UTF-8. */
static unsigned small_letter(unsigned c) {
    static const struct {
        uint16_t first, last, step, distance;
    } capitals[] = {
        {0xc0, 0xd6, 1, 32},   {0xd8, 0xde, 1, 32},   {0x100, 0x12e, 2, 1},  {0x132, 0x136, 2, 1},
        {0x139, 0x147, 2, 1},  {0x14a, 0x176, 2, 1},  {0x179, 0x17d, 2, 1},  {0x218, 0x21a, 2, 1},
        {0x386, 0x386, 1, 38}, {0x388, 0x38a, 1, 37}, {0x38c, 0x38c, 1, 64}, {0x38e, 0x38f, 1, 63},
        {0x391, 0x3ab, 1, 32}, {0x3c2, 0x3c2, 1, 1},  {0x400, 0x40f, 1, 80}, {0x410, 0x42f, 1, 32},
        {0x490, 0x4be, 2, 1},
    };
    for (size_t i = 0; i < sizeof capitals / sizeof *capitals && c >= capitals[i].first; i++)
        if (c <= capitals[i].last && (c - capitals[i].first) % capitals[i].step == 0)
            return c + capitals[i].distance;
    return c;
}

/* Copies n bytes, with small letters for capitals. Bytes that are not UTF-8 stay as they are. */
static void fold_case(const unsigned char *from, size_t n, char *to) {
    for (size_t i = 0; i < n; i++) {
        unsigned char byte = from[i];
        if (byte >= 0xc0 && utf8_sequence(from + i, n - i) == 2) {
            utf8_put(small_letter(utf8_get(from + i, 2)), to + i);
            i++;
        } else {
            to[i] = (char)(byte >= 'A' && byte <= 'Z' ? byte + 'a' - 'A' : byte);
        }
    }
}

/* A record may be large, so it is folded in windows. They overlap by the length of the text. */
static bool contains_ignoring_case(const unsigned char *bytes, size_t n, struct kstr text) {
    size_t len = (size_t)text.len, stride = len + FOLDED_AT_ONCE, window_max = stride + len;
    char *wanted = xmalloc(len + window_max), *window = wanted + len;
    fold_case((const unsigned char *)text.s, len, wanted);

    bool is_found = false;
    for (size_t at = 0; !is_found && at + len <= n; at += stride) {
        size_t size = n - at < window_max ? n - at : window_max;
        fold_case(bytes + at, size, window);
        is_found = memmem(window, size, wanted, len);
    }
    free(wanted);
    return is_found;
}

static bool contains(const struct filter *f, const void *bytes, int32_t n, struct kstr text) {
    if (!bytes || n < text.len) return false;
    if (f->ignores_case) return contains_ignoring_case(bytes, (size_t)n, text);
    return memmem(bytes, (size_t)n, text.s, (size_t)text.len);
}

static bool has_header(const struct record *r, struct kstr wanted) {
    const char *sign = memchr(wanted.s, '=', (size_t)wanted.len);
    struct kstr name = {wanted.s, sign ? (int32_t)(sign - wanted.s) : wanted.len};
    const uint8_t *at = r->headers;
    struct record_header h;
    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        if (equals(h.key, h.key_len, name) &&
            (!sign || equals(h.value, h.value_len, (struct kstr){sign + 1, wanted.len - name.len - 1})))
            return true;
    return false;
}

static bool has_text(const struct filter *f, const struct record *r) {
    struct kstr text = f->text;
    const uint8_t *at = r->headers;
    struct record_header h;
    if (contains(f, r->key, r->key_len, text) || contains(f, r->value, r->value_len, text)) return true;
    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        if (contains(f, h.key, h.key_len, text) || contains(f, h.value, h.value_len, text)) return true;
    return false;
}

bool filter_is_set(const struct filter *f) {
    return f->key.len >= 0 || f->value.len > 0 || f->header.len > 0 || f->text.len > 0 || f->where;
}

bool filter_fits(const struct filter *f, int32_t partition, const struct record *r) {
    return (f->key.len < 0 || equals(r->key, r->key_len, f->key)) &&
           (f->header.len <= 0 || has_header(r, f->header)) &&
           (f->value.len <= 0 || contains(f, r->value, r->value_len, f->value)) &&
           (f->text.len <= 0 || has_text(f, r)) && (!f->where || where_holds(f->where, partition, r));
}
