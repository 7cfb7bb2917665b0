/* Recognizes the ISO 8601 times that JSON holds in strings. Pure. */
#ifndef OTTLA_SERVICES_SQL_VALUES_TIME_ISO_TEXT_H
#define OTTLA_SERVICES_SQL_VALUES_TIME_ISO_TEXT_H

#include "base/kstr.h"

enum { SQL_ISO_DATE_BYTES = 10 };

/* Is it YYYY-MM-DD, alone or followed by a "T" or a blank, and a digit? It may still be no valid time. */
static inline bool sql_looks_like_iso_time(struct kstr text) {
    if (text.len < SQL_ISO_DATE_BYTES) return false;

    for (int i = 0; i < SQL_ISO_DATE_BYTES; i++) {
        bool fits = i == 4 || i == 7 ? text.s[i] == '-' : text.s[i] >= '0' && text.s[i] <= '9';
        if (!fits) return false;
    }
    if (text.len < SQL_ISO_DATE_BYTES + 2) return text.len == SQL_ISO_DATE_BYTES;

    const char *rest = text.s + SQL_ISO_DATE_BYTES;
    return (rest[0] == 'T' || rest[0] == ' ') && rest[1] >= '0' && rest[1] <= '9';
}

#endif
