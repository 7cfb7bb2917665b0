#include "services/collect/journald/cursor.h"

#include <stdlib.h>

#include "base/kstr.h"

/* Null: it has none. */
static struct kstr find_field(const char *cursor, char letter) {
    while (*cursor) {
        int32_t len = (int32_t)strcspn(cursor, ";");
        if (len > 2 && cursor[0] == letter && cursor[1] == '=') return (struct kstr){cursor + 2, len - 2};
        cursor += cursor[len] ? len + 1 : len;
    }
    return KSTR_NULL;
}

static bool have_in_common(const char *a, const char *b, const char *letters) {
    for (; *letters; letters++) {
        struct kstr field = find_field(a, *letters);
        if (field.len < 0 || !kstr_equal(field, find_field(b, *letters))) return false;
    }
    return true;
}

bool cursor_is_same_entry(const char *a, const char *b) {
    return !strcmp(a, b) || have_in_common(a, b, "bmtx");
}

bool cursor_is_same_time(const char *a, const char *b) { return have_in_common(a, b, "t"); }

bool cursor_is_same_journal(const char *a, const char *b) {
    return have_in_common(a, b, "s") || have_in_common(a, b, "b");
}

int64_t cursor_count_between(const char *earlier, const char *later) {
    struct kstr from = find_field(earlier, 'i'), to = find_field(later, 'i');
    if (!have_in_common(earlier, later, "s") || from.len < 0 || to.len < 0) return 0;

    uint64_t distance = strtoull(to.s, NULL, 16) - strtoull(from.s, NULL, 16);
    return distance > 1 && distance <= INT32_MAX ? (int64_t)distance - 1 : 0;
}
