/* Takes a borrowed text apart, and removes what surrounds it. The results point into the text. Pure. */
#ifndef OTTLA_BASE_SPLIT_H
#define OTTLA_BASE_SPLIT_H

#include "base/kstr.h"

/* Takes the text before the first separator, or all of it, off *rest. The separator is dropped. */
static inline struct kstr kstr_take_until(struct kstr *rest, char separator) {
    const char *found = rest->len > 0 ? memchr(rest->s, separator, (size_t)rest->len) : NULL;
    struct kstr part = {rest->s, found ? (int32_t)(found - rest->s) : rest->len};
    int32_t used = part.len + (found != NULL);

    *rest = rest->len > 0 ? (struct kstr){rest->s + used, rest->len - used} : KSTR("");
    return part;
}

/* Without blanks and control characters at both ends, as by Java's String.trim. */
static inline struct kstr kstr_trim(struct kstr text) {
    for (; text.len > 0 && (unsigned char)text.s[0] <= ' '; text.len--) text.s++;
    while (text.len > 0 && (unsigned char)text.s[text.len - 1] <= ' ') text.len--;
    return text;
}

/* Without these characters at both ends. */
static inline struct kstr kstr_strip(struct kstr text, const char *characters) {
    /* strchr would find a NUL in any string. */
    for (; text.len > 0 && text.s[0] && strchr(characters, text.s[0]); text.len--) text.s++;
    while (text.len > 0 && text.s[text.len - 1] && strchr(characters, text.s[text.len - 1])) text.len--;
    return text;
}

/* The same for a C string, whose end is overwritten. */
static inline char *str_strip(char *text, const char *characters) {
    text += strspn(text, characters);
    for (size_t len = strlen(text); len && strchr(characters, text[len - 1]);) text[--len] = 0;
    return text;
}

#endif
