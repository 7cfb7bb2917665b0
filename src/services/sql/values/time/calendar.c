#include "services/sql/values/time/calendar.h"

/* The conversions count years from March, so that a leap day is a year's last. The calendar repeats after 400
 * years, and from March on the lengths of months repeat after five, which have 153 days. */
enum { CYCLE_DAYS = 146097, MARCH_0_TO_1970 = 719468 };

const char *const sql_month_names[12] = {"January",   "February", "March",    "April",
                                         "May",       "June",     "July",     "August",
                                         "September", "October",  "November", "December"};
const char *const sql_weekday_names[7] = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                          "Thursday", "Friday", "Saturday"};

int64_t sql_days_of(struct sql_date date) {
    int64_t year = (int64_t)date.year - (date.month <= 2);
    int month = date.month <= 2 ? date.month + 9 : date.month - 3;
    int64_t leap_days = sql_floor_div(year, 4) - sql_floor_div(year, 100) + sql_floor_div(year, 400);

    return year * 365 + leap_days + (153 * month + 2) / 5 + date.day - 1 - MARCH_0_TO_1970;
}

struct sql_date sql_date_of(int64_t days) {
    /* In quarters of days, centuries are equally long, and so are the years of a century. */
    int64_t quarters = 4 * (days + MARCH_0_TO_1970) + 3;
    int64_t century = sql_floor_div(quarters, CYCLE_DAYS);
    unsigned of_century = (unsigned)(quarters - century * CYCLE_DAYS) | 3;
    unsigned of_year = of_century % 1461 / 4;
    unsigned month = (5 * of_year + 2) / 153;

    return (struct sql_date){
        .year = (int)(century * 100 + of_century / 1461 + (month >= 10)),
        .month = (int)(month >= 10 ? month - 9 : month + 3),
        .day = (int)(of_year - (153 * month + 2) / 5 + 1),
    };
}

int sql_month_length(int year, int month) {
    static const uint8_t lengths[12] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);

    return lengths[month - 1] + (month == 2 && is_leap);
}

int sql_day_of_year(struct sql_date date) {
    return (int)(sql_days_of(date) - sql_days_of((struct sql_date){date.year, 1, 0}));
}

struct sql_week sql_week_of(int64_t days) {
    struct sql_date thursday = sql_date_of(sql_monday_of(days) + 3);
    return (struct sql_week){thursday.year, (sql_day_of_year(thursday) + 6) / 7};
}

int64_t sql_days_of_week(struct sql_week week) {
    return sql_monday_of(sql_days_of((struct sql_date){week.year, 1, 4})) + ((int64_t)week.week - 1) * 7;
}

bool sql_time_of(struct sql_clock clock, int64_t *us) {
    if (clock.hour < 0 || clock.hour > 24 || clock.minute < 0 || clock.minute > 59) return false;
    if (clock.second < 0 || clock.second > 60 || clock.us < 0 || clock.us > SQL_SECOND_US) return false;

    *us = clock.hour * SQL_HOUR_US + clock.minute * SQL_MINUTE_US + clock.second * SQL_SECOND_US + clock.us;
    return *us <= SQL_DAY_US;
}

int sql_fail_time_range(struct sql_error *error, const char *type) {
    return sql_fail(error, "22008", "%s out of range", type);
}

/* ---- modifiers ---- */

/* Halves go away from zero. false: the result does not fit. */
static bool round_to_precision(int64_t *us, int precision) {
    static const int64_t steps[6] = {1000000, 100000, 10000, 1000, 100, 10};
    if (precision >= 6) return true;

    int64_t step = steps[precision], moved;
    if (__builtin_add_overflow(*us, *us < 0 ? -step / 2 : step / 2, &moved)) return false;
    *us = moved - moved % step;
    return true;
}

/* Only what is smaller than the last field goes: HOUR TO MINUTE keeps days too. */
static void drop_fields(struct sql_interval *interval, int fields) {
    if (fields & SQL_KEEPS_SECOND) return;

    if (fields & SQL_KEEPS_MINUTE)
        interval->us -= interval->us % SQL_MINUTE_US;
    else if (fields & SQL_KEEPS_HOUR)
        interval->us -= interval->us % SQL_HOUR_US;
    else if (fields & SQL_KEEPS_DAY)
        interval->us = 0;
    else if (fields & SQL_KEEPS_MONTH)
        *interval = (struct sql_interval){.months = interval->months};
    else
        *interval = (struct sql_interval){.months = interval->months / 12 * 12};
}

int sql_time_apply_modifier(struct sql_type type, struct sql_value *value, struct sql_error *error) {
    if (type.modifier < 0 || type.oid == SQL_DATE) return 0;

    if (type.oid == SQL_INTERVAL) {
        drop_fields(&value->interval, sql_interval_fields(type.modifier));
        bool fits = round_to_precision(&value->interval.us, type.modifier & 0xffff);
        return fits ? 0 : sql_fail_time_range(error, "interval");
    }
    if (!sql_timestamp_is_finite(value->integer)) return 0;

    /* PostgreSQL's zero is the year 2000, so halves before it are rounded down. */
    int64_t zero = type.oid == SQL_TIME ? 0 : SQL_DAYS_TO_2000 * SQL_DAY_US;
    int64_t us = value->integer - zero;
    if (!round_to_precision(&us, type.modifier)) return sql_fail_time_range(error, "timestamp");
    value->integer = us + zero;
    return 0;
}
