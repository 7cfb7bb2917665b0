/* Recognizes the ISO 8601 times that JSON holds in strings. Pure. */
#ifndef OTTLA_SERVICES_SQL_VALUES_TIME_ISO_TEXT_H
#define OTTLA_SERVICES_SQL_VALUES_TIME_ISO_TEXT_H

#include "base/kstr.h"

enum { SQL_ISO_DATE_BYTES = 10 };

/* Is it YYYY-MM-DD, alone or followed by a "T" or a blank and more? It may still be no valid time. */
static inline bool sql_looks_like_iso_time(struct kstr text) {
    if (text.len < SQL_ISO_DATE_BYTES) return false;

    for (int i = 0; i < SQL_ISO_DATE_BYTES; i++) {
        bool fits = i == 4 || i == 7 ? text.s[i] == '-' : text.s[i] >= '0' && text.s[i] <= '9';
        if (!fits) return false;
    }
    return text.len == SQL_ISO_DATE_BYTES || text.s[SQL_ISO_DATE_BYTES] == 'T' ||
           text.s[SQL_ISO_DATE_BYTES] == ' ';
}

#endif
