/* The beginning and the end of a borrowed text. Pure. */
#ifndef OTTLA_BASE_PREFIX_H
#define OTTLA_BASE_PREFIX_H

#include "base/kstr.h"

static inline bool kstr_begins_with(struct kstr text, const char *prefix) {
    size_t len = strlen(prefix);
    return text.len >= (int32_t)len && (!len || !memcmp(text.s, prefix, len));
}

/* What follows the prefix; null if the text begins otherwise. */
static inline struct kstr kstr_after(struct kstr text, const char *prefix) {
    int32_t len = (int32_t)strlen(prefix);
    return kstr_begins_with(text, prefix) ? (struct kstr){text.s + len, text.len - len} : KSTR_NULL;
}

/* Takes the prefix off the text. false: the text begins otherwise, and is unchanged. */
static inline bool kstr_skip(struct kstr *text, const char *prefix) {
    if (!kstr_begins_with(*text, prefix)) return false;
    *text = kstr_after(*text, prefix);
    return true;
}

static inline bool kstr_ends_with(struct kstr text, const char *suffix) {
    size_t len = strlen(suffix);
    return text.len >= (int32_t)len && (!len || !memcmp(text.s + text.len - len, suffix, len));
}

static inline bool str_begins_with(const char *text, const char *prefix) {
    return !strncmp(text, prefix, strlen(prefix));
}

static inline bool str_ends_with(const char *text, const char *suffix) {
    return kstr_ends_with(kstr_of(text), suffix);
}

#endif
