/* Times as people write them. */
#ifndef OTTLA_BASE_IO_DATE_H
#define OTTLA_BASE_IO_DATE_H

#include <stdint.h>

/* "2026-01-31" or "2026-01-31T12:00:00[.123]", in local time unless Z or +01:00 follows; "1h" ago (s, m, h,
 * d); or ms since 1970, which *ms gets. 0, or OE_MALFORMED. */
int date_parse(const char *text, int64_t now_ms, int64_t *ms);

/* "2026-01-31T12:00:00.123Z". Returns text. */
enum { DATE_TEXT = 40 };
char *date_utc(int64_t ms, char text[DATE_TEXT]);

#endif
