/* See text.h. Nearly all strings are ASCII, and cost only the test in is_ascii. */
#include "kafka/wire/text.h"

#include <stdlib.h>

#include "base/charset.h"
#include "base/java/jstring.h"
#include "base/mem.h"

static const char replacement[] = "\xef\xbf\xbd"; /* U+FFFD */

static inline bool is_ascii(const char *s, size_t n) {
    uint64_t all = 0, word;

    if (n < sizeof word) {
        for (size_t at = 0; at < n; at++) all |= (uint8_t)s[at];
    } else {
        /* The last word overlaps the others, so that no single bytes remain. */
        memcpy(&all, s + n - sizeof word, sizeof word);
        for (size_t at = 0; at + sizeof word < n; at += sizeof word) {
            memcpy(&word, s + at, sizeof word);
            all |= word;
        }
    }
    return !(all & UINT64_C(0x8080808080808080));
}

static inline bool is_valid(struct kstr s) {
    return s.len <= 0 || is_ascii(s.s, (size_t)s.len) || charset_is_utf8(s.s, (size_t)s.len);
}

size_t text_repair(struct kstr s, char *to, size_t room) {
    size_t n = s.len > 0 ? (size_t)s.len : 0, len = 0;

    for (size_t at = 0, used; at < n; at += used) {
        bool is_malformed = jstring_decode(s.s + at, n - at, &used) < 0;
        size_t size = is_malformed ? sizeof replacement - 1 : used;
        if (size > room - len) break;

        if (to) memcpy(to + len, is_malformed ? replacement : s.s + at, size);
        len += size;
    }
    return len;
}

bool text_may_be_repaired(struct kstr s) {
    return s.len > 0 && memmem(s.s, (size_t)s.len, replacement, sizeof replacement - 1);
}

/* most: the bytes that are kept of the repaired string. */
static __attribute__((cold)) struct kstr repair(struct reader *r, struct arena *a, struct kstr s,
                                                size_t most) {
    size_t len = text_repair(s, NULL, most);
    if (len > INT16_MAX) {
        reader_fail(r, OE_INVALID);
        return (struct kstr){0};
    }

    char *text = read_array(r, a, (int32_t)len, 1);
    if (!text) return (struct kstr){0};
    return (struct kstr){text, (int32_t)text_repair(s, text, len)};
}

struct kstr read_text(struct reader *r, struct arena *a, bool flexible, bool nullable) {
    struct kstr s = read_string(r, flexible, nullable);
    return is_valid(s) ? s : repair(r, a, s, SIZE_MAX);
}

struct kstr read_text_shortened(struct reader *r, struct arena *a, bool flexible, bool nullable) {
    struct kstr s = read_string(r, flexible, nullable);
    return is_valid(s) ? s : repair(r, a, s, INT16_MAX);
}

void write_text_shortened(struct writer *w, struct kstr s, bool flexible, bool nullable) {
    if (s.len <= INT16_MAX && is_valid(s)) {
        write_string(w, s, flexible, nullable);
        return;
    }

    char *text = xmalloc(INT16_MAX);
    write_string(w, (struct kstr){text, (int32_t)text_repair(s, text, INT16_MAX)}, flexible, nullable);
    free(text);
}
