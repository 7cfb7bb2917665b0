/* The Gregorian calendar, extended backwards as in ISO 8601. Pure.
 *
 * Days count from 1970-01-01. Years are astronomical: 0 is 1 BC, and -1 is 2 BC. */
#ifndef OTTLA_BASE_TIME_CALENDAR_H
#define OTTLA_BASE_TIME_CALENDAR_H

#include <stdbool.h>
#include <stdint.h>

enum { CALENDAR_DAY_SECONDS = 86400, CALENDAR_DAY_MS = 86400000 };

struct date {
    int year, month, day; /* month and day from 1 */
};

/* ISO 8601's week: it begins on Monday, and belongs to the year that has its Thursday. */
struct iso_week {
    int year, week;
};

/* Division that rounds towards the past, as times before 1970 need it. divisor > 0. */
static inline int64_t floor_div(int64_t n, int64_t divisor) { return n / divisor - (n % divisor < 0); }
static inline int64_t floor_mod(int64_t n, int64_t divisor) {
    return n % divisor + (n % divisor < 0 ? divisor : 0);
}

/* Does this day exist? Takes any numbers. */
bool calendar_has(struct date date);
/* A day beyond the month's end counts on into the next months, so check input with calendar_has first. */
int64_t calendar_days_of(struct date date);
/* The year must fit into an int. It does for every day that 64 bits of milliseconds can reach. */
struct date calendar_date_of(int64_t days);

/* month: from 1 to 12. */
int calendar_month_length(int year, int month);
/* From 1. */
int calendar_day_of_year(struct date date);

/* 0 is Sunday. */
static inline int calendar_weekday(int64_t days) { return (int)floor_mod(days + 4, 7); }
static inline int64_t calendar_monday_of(int64_t days) { return days - floor_mod(days + 3, 7); }
struct iso_week calendar_week_of(int64_t days);
/* The week's Monday. */
int64_t calendar_days_of_week(struct iso_week week);

/* In English, from January and from Sunday. */
extern const char *const calendar_month_names[12], *const calendar_weekday_names[7];

/* ---- local time ---- */

/* A time zone: how many seconds its clocks are ahead of UTC, at that many seconds since 1970. */
typedef int zone_offset_fn(int64_t seconds);

/* The moments, in seconds since 1970, at which a zone's clocks show one time. */
struct local_moments {
    int n;               /* usually 1; 0 if the clocks skip that time, and 2 if they go back over it */
    int64_t first, last; /* if n is 0, both are the moment that it would be had the clocks not changed */
};

/* local: what the clocks show, counted as if it were UTC. */
struct local_moments calendar_find_local(int64_t local, zone_offset_fn *zone_offset);

#endif
