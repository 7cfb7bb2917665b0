/* Takes things from the front of a text. A function that returns false has taken nothing. Pure. */
#ifndef OTTLA_SERVICES_COLLECT_SYSLOG_SCAN_H
#define OTTLA_SERVICES_COLLECT_SYSLOG_SCAN_H

#include "base/kstr.h"

static inline bool scan_is_digit(char c) { return c >= '0' && c <= '9'; }
static inline bool scan_is_visible(char c) { return c > ' ' && c <= '~'; }
static inline bool scan_is_at(struct kstr text, char c) { return text.len > 0 && text.s[0] == c; }
/* Does a word end here? */
static inline bool scan_is_at_gap(struct kstr text) { return text.len == 0 || text.s[0] == ' '; }

static inline struct kstr scan_take(struct kstr *text, int32_t n) {
    struct kstr taken = {text->s, n};

    text->s += n;
    text->len -= n;
    return taken;
}

static inline bool scan_char(struct kstr *text, char c) {
    if (!scan_is_at(*text, c)) return false;
    scan_take(text, 1);
    return true;
}

static inline bool scan_literal(struct kstr *text, struct kstr literal) {
    if (text->len < literal.len || memcmp(text->s, literal.s, (size_t)literal.len) != 0) return false;
    scan_take(text, literal.len);
    return true;
}

static inline bool scan_blanks(struct kstr *text) {
    int32_t n = 0;

    while (n < text->len && text->s[n] == ' ') n++;
    return scan_take(text, n).len > 0;
}

/* At least `least` digits, and up to `most` of them, which is at most 9. */
static inline bool scan_number(struct kstr *text, int least, int most, int *number) {
    int n = 0, value = 0;

    while (n < text->len && n < most && scan_is_digit(text->s[n])) value = value * 10 + (text->s[n++] - '0');
    if (n < least) return false;
    scan_take(text, n);
    *number = value;
    return true;
}

/* The characters that `belongs` accepts; perhaps none. */
static inline struct kstr scan_while(struct kstr *text, bool (*belongs)(char c)) {
    int32_t n = 0;

    while (n < text->len && belongs(text->s[n])) n++;
    return scan_take(text, n);
}

#endif
