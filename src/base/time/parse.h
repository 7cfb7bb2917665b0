/* Points in time as people type and paste them: the one parser for the commands, the console and REST.
 * Kafka's tools, SQL and the record formats have notations of their own. Pure.
 *
 * Both parsers set *ms to milliseconds since 1970, and return NULL. Or they return a static text that says
 * what is wrong and what to type, and leave *ms unchanged. A day that does not exist is refused, and so is
 * a local time that the clocks skip. */
#ifndef OTTLA_BASE_TIME_PARSE_H
#define OTTLA_BASE_TIME_PARSE_H

#include <stdint.h>

#include "base/time/calendar.h"

/*   2026-01-31, 2026-01-31T12:00, 2026-01-31 12:00:00,123   in the zone `local`; a date is its first moment
 *   the same with Z, UTC, GMT, +01, +0100 or +01:00         also after a space
 *
 * local: usually local_zone_offset. With NULL the text must name its zone. */
const char *time_parse_date(const char *text, zone_offset_fn *local, int64_t *ms);

/* Also:
 *
 *   2h, 1d12h, "90 minutes ago"   that long before now_ms, which is not negative (base/time/duration.h)
 *   1769860800000                 milliseconds since 1970 */
const char *time_parse(const char *text, int64_t now_ms, zone_offset_fn *local, int64_t *ms);

/* Does time_parse take it, as an age? */
bool time_is_age(const char *text);

/* Is this a local time that the clocks show twice? The parsers take one of the two, so warn of it. */
bool time_occurs_twice(const char *text, zone_offset_fn *local);

/* Where a search for records begins. A time before 1970 becomes 0, because ListOffsets takes negative numbers
 * for other questions. */
static inline int64_t time_from_1970(int64_t ms) { return ms < 0 ? 0 : ms; }

#endif
