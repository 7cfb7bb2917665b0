/* The patterns of Java's SimpleDateFormat, in UTC and in American English. Three things differ, where Java
 * gives a wrong time without a word:
 *
 *   - A part beyond its range, such as the 30th of February, is an error. It does not count on.
 *   - After a point or a comma, S is a fraction: .5 is 500 ms, and .123456 is 123 ms.
 *   - The calendar is Gregorian before 1582, too, as in ISO 8601. */
#ifndef OTTLA_SERVICES_CONNECT_TRANSFORMS_DATE_FORMAT_H
#define OTTLA_SERVICES_CONNECT_TRANSFORMS_DATE_FORMAT_H

#include "base/arena.h"
#include "base/kstr.h"
#include "base/strbuf.h"

struct date_format {
    const struct date_part *parts;
    int parts_n;
    bool can_parse;        /* it has none of Y, w, W and F, which count weeks */
    int64_t earliest_year; /* the first of the hundred years that a two-digit year can stand for */
};

/* *out is in the arena. Returns NULL, or a sentence that says what is wrong. */
const char *date_format_compile(const char *pattern, struct arena *arena, struct date_format *out);
/* The same for a pattern of Joda-Time, in which Y is the year, x and w are ISO 8601's week, and e is the
 * weekday. It serves only for printing, and has no letter for a zone. */
const char *date_format_compile_joda(const char *pattern, struct arena *arena, struct date_format *out);
/* Does it print words, such as the name of a month? */
bool date_format_has_words(const struct date_format *format);
/* ms: since 1970. */
void date_format_print(const struct date_format *format, int64_t ms, struct strbuf *out);
/* The same for a time that is 0 to 999,999 ns later. A fraction with more than three S shows them. */
void date_format_print_exact(const struct date_format *format, int64_t ms, int32_t extra_nanos,
                             struct strbuf *out);
/* As in Java, text after the pattern's end is ignored. false: it does not fit. */
bool date_format_parse(const struct date_format *format, struct kstr text, int64_t *ms);

#endif
