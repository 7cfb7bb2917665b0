#include "services/health/rules/label.h"

#include <inttypes.h>

#include "base/siphash.h"
#include "services/health/rules/alert.h"

#define CUT_MARK "...#"

enum { KEPT = 100, HASH_DIGITS = 16 };

const char *label_of_name(struct arena *arena, struct kstr name) {
    size_t len = strnlen(name.s, (size_t)name.len);
    const char *label;

    if (len == (size_t)name.len && len <= LABEL_MAX) {
        label = arena_strndup(arena, name.s, len);
    } else {
        uint64_t hash[2];
        siphash128(&(struct siphash_key){{0, 0}}, name.s, (size_t)name.len, hash);
        if (len > KEPT) len = KEPT;
        while (len && (name.s[len] & 0xc0) == 0x80) len--; /* not within a character */
        label = arena_printf(arena, "%.*s" CUT_MARK "%016" PRIx64, (int)len, name.s, hash[0]);
    }
    return label ? label : "";
}

bool label_is_shortened(const char *label) {
    size_t len = label ? strlen(label) : 0, tail = strlen(CUT_MARK) + HASH_DIGITS;
    return len >= tail && !strncmp(label + len - tail, CUT_MARK, strlen(CUT_MARK));
}
