/* Compares a borrowed text with a word, or with a list of words. A null text equals none of them. Pure. */
#ifndef OTTLA_BASE_MATCH_H
#define OTTLA_BASE_MATCH_H

#include <strings.h>

#include "base/kstr.h"

static inline bool kstr_is_ignoring_case(struct kstr text, const char *word) {
    return (size_t)text.len == strlen(word) && (!text.len || !strncasecmp(text.s, word, (size_t)text.len));
}

/* Would C see a shorter text? */
static inline bool kstr_has_nul(struct kstr text) {
    return text.len > 0 && memchr(text.s, 0, (size_t)text.len);
}

/* The index of the text among names that end with NULL, or -1. */
static inline int names_find(const char *const *names, struct kstr text) {
    for (int i = 0; names[i]; i++)
        if (kstr_is(text, names[i])) return i;
    return -1;
}

static inline bool names_have(const char *const *names, struct kstr text) {
    return names_find(names, text) >= 0;
}

/* words: with any number of blanks between and around them. */
static inline bool words_have(const char *words, struct kstr text) {
    for (const char *at = words; *(at += strspn(at, " ")); at += strcspn(at, " "))
        if (kstr_equal(text, (struct kstr){at, (int32_t)strcspn(at, " ")})) return true;
    return false;
}

/* Is the item, of `len` bytes, in a list with commas? Blanks count, and a last comma begins no item. */
static inline bool comma_list_has(const char *list, const char *item, size_t len) {
    while (*list) {
        size_t n = strcspn(list, ",");
        if (n == len && !memcmp(list, item, len)) return true;
        list += n + (list[n] == ',');
    }
    return false;
}

#endif
