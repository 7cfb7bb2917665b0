/* Text and bytes that are borrowed from a buffer, with their length. {0} is the empty value, len -1 is
 * null. */
#ifndef OTTLA_BASE_KSTR_H
#define OTTLA_BASE_KSTR_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* UTF-8 as it came, not ended by a NUL. */
struct kstr {
    const char *s;
    int32_t len;
};

struct kbytes {
    const uint8_t *p;
    int32_t len;
};

#define KSTR_NULL ((struct kstr){.len = -1})
#define KBYTES_NULL ((struct kbytes){.len = -1})
/* A kstr of a string literal. */
#define KSTR(literal) ((struct kstr){"" literal, (int32_t)sizeof(literal) - 1})

/* s: NUL-ended, shorter than 2 GiB; NULL gives null. */
static inline struct kstr kstr_of(const char *s) {
    return s ? (struct kstr){s, (int32_t)strlen(s)} : KSTR_NULL;
}
static inline bool kstr_equal(struct kstr a, struct kstr b) {
    return a.len == b.len && (a.len <= 0 || !memcmp(a.s, b.s, (size_t)a.len));
}
/* By their bytes, then the shorter one first: null, empty, "a", "aa", "b". */
static inline int kstr_compare(struct kstr a, struct kstr b) {
    int32_t shorter = a.len < b.len ? a.len : b.len;
    int order = shorter > 0 ? memcmp(a.s, b.s, (size_t)shorter) : 0;
    return order ? order : (a.len > b.len) - (a.len < b.len);
}
/* The same as a NUL-ended string. */
static inline bool kstr_is(struct kstr a, const char *s) { return kstr_equal(a, kstr_of(s)); }

#endif
