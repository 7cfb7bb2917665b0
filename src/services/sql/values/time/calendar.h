/* The units and ranges of the types of time, on the calendar of base/time/calendar.h. Pure.
 *
 * Days and µs count from 1970-01-01. */
#ifndef OTTLA_SERVICES_SQL_VALUES_TIME_CALENDAR_H
#define OTTLA_SERVICES_SQL_VALUES_TIME_CALENDAR_H

#include "base/time/calendar.h"
#include "services/sql/values/value.h"

#define SQL_SECOND_US INT64_C(1000000)
#define SQL_MINUTE_US (60 * SQL_SECOND_US)
#define SQL_HOUR_US (60 * SQL_MINUTE_US)
#define SQL_DAY_US (24 * SQL_HOUR_US)

enum {
    SQL_DAY_SECONDS = 86400,
    SQL_MONTH_DAYS = 30,       /* where an interval's months must become days */
    SQL_JULIAN_1970 = 2440588, /* the Julian day of 1970-01-01 */
    SQL_DAYS_TO_2000 = 10957,  /* PostgreSQL counts from there */

    SQL_FIRST_DAY = -SQL_JULIAN_1970, /* 4714-11-24 BC */
    SQL_LAST_DAY = 2145042905,        /* 5874897-12-31 */
    /* 294246-12-31. PostgreSQL's timestamps continue for 30 years more, since it counts from 2000. */
    SQL_LAST_TIMESTAMP_DAY = 106751981,
};

/* What a clock shows; of an interval, all have its sign. */
struct sql_clock {
    int64_t hour;
    int minute, second, us;
};

static inline struct sql_clock sql_clock_of(int64_t us) {
    return (struct sql_clock){us / SQL_HOUR_US, (int)(us / SQL_MINUTE_US % 60),
                              (int)(us / SQL_SECOND_US % 60), (int)(us % SQL_SECOND_US)};
}
/* The µs since midnight. false: the clock shows no time from 00:00:00 to 24:00:00. A second may be 60. */
bool sql_time_of(struct sql_clock clock, int64_t *us);

/* ---- ranges ---- */

static inline bool sql_date_is_finite(int64_t days) {
    return days != SQL_DATE_INFINITY && days != -SQL_DATE_INFINITY;
}
static inline bool sql_timestamp_is_finite(int64_t us) {
    return us != SQL_TIMESTAMP_INFINITY && us != -SQL_TIMESTAMP_INFINITY;
}
static inline bool sql_date_in_range(int64_t days) { return days >= SQL_FIRST_DAY && days <= SQL_LAST_DAY; }
static inline bool sql_timestamp_in_range(int64_t us) {
    return us >= SQL_FIRST_DAY * SQL_DAY_US && us < (SQL_LAST_TIMESTAMP_DAY + 1) * SQL_DAY_US;
}
/* 22008 for a value of this type. */
int sql_fail_time_range(struct sql_error *error, const char *type);

/* ---- modifiers ---- */

/* An interval's modifier has the fields that it keeps in its upper half, and its precision in the lower. */
enum {
    SQL_KEEPS_MONTH = 1 << 1,
    SQL_KEEPS_YEAR = 1 << 2,
    SQL_KEEPS_DAY = 1 << 3,
    SQL_KEEPS_HOUR = 1 << 10,
    SQL_KEEPS_MINUTE = 1 << 11,
    SQL_KEEPS_SECOND = 1 << 12,
    SQL_KEEPS_ALL = 0x7fff,
};

static inline int sql_interval_fields(int32_t modifier) {
    return modifier < 0 ? SQL_KEEPS_ALL : modifier >> 16 & SQL_KEEPS_ALL;
}
/* Rounds a time, timestamp or interval to the type's precision, and drops the fields that it does not
 * keep. */
int sql_time_apply_modifier(struct sql_type type, struct sql_value *value, struct sql_error *error);

#endif
