/* Points in time as people type and paste them, for the commands, the console and REST. Reads no clock. */
#ifndef OTTLA_CLIENT_TEXT_TIMES_H
#define OTTLA_CLIENT_TEXT_TIMES_H

#include <stdint.h>

/* Sets *ms, in milliseconds since 1970, from one of these:
 *
 *   2026-01-31, 2026-01-31T12:00, 2026-01-31 12:00:00,123   local time
 *   the same with Z, UTC, +01, +0100 or +01:00               also after a space
 *   2h, 1d12h, "90 minutes ago"                              that long before now_ms (client/text/units.h)
 *   1769860800000                                            milliseconds
 *
 * 0, or OE_MALFORMED: also for a day that does not exist, and for a year of fewer than four digits. */
int times_parse(const char *text, int64_t now_ms, int64_t *ms);

/* The same for "the first record since". A time before 1970 becomes 0, because ListOffsets takes negative
 * numbers for other questions. */
int times_parse_since(const char *text, int64_t now_ms, int64_t *ms);

#endif
