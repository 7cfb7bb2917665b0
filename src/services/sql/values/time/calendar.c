#include "services/sql/values/time/calendar.h"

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
