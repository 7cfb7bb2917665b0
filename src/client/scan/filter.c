/* The cheap conditions come first; `where` may have to parse JSON. */
#include "client/scan/filter.h"

#include <string.h>

static bool equals(const void *bytes, int32_t n, struct kstr text) {
    return bytes && n == text.len && (!n || !memcmp(bytes, text.s, (size_t)n));
}

static bool contains(const void *bytes, int32_t n, struct kstr text) {
    return bytes && n >= text.len && memmem(bytes, (size_t)n, text.s, (size_t)text.len);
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

static bool has_text(const struct record *r, struct kstr text) {
    const uint8_t *at = r->headers;
    struct record_header h;
    if (contains(r->key, r->key_len, text) || contains(r->value, r->value_len, text)) return true;
    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        if (contains(h.key, h.key_len, text) || contains(h.value, h.value_len, text)) return true;
    return false;
}

bool filter_is_set(const struct filter *f) {
    return f->key.len >= 0 || f->value.len > 0 || f->header.len > 0 || f->text.len > 0 || f->where;
}

bool filter_fits(const struct filter *f, int32_t partition, const struct record *r) {
    return (f->key.len < 0 || equals(r->key, r->key_len, f->key)) &&
           (f->header.len <= 0 || has_header(r, f->header)) &&
           (f->value.len <= 0 || contains(r->value, r->value_len, f->value)) &&
           (f->text.len <= 0 || has_text(r, f->text)) && (!f->where || where_holds(f->where, partition, r));
}
