/* A point in time as ottla prints it. Pure. */
#ifndef OTTLA_BASE_TIME_DATE_H
#define OTTLA_BASE_TIME_DATE_H

#include <stdint.h>

/* "2026-01-31T12:00:00.123Z", from milliseconds since 1970. Returns text. */
enum { DATE_TEXT = 40 };
char *date_utc(int64_t ms, char text[DATE_TEXT]);

#endif
