/* extract, which gives an exact numeric, and date_part, which gives a float8. The floats are computed in
 * PostgreSQL's order, because their last digits depend on it. */
#include <math.h>
#include <stdlib.h>

#include "services/sql/functions/time/shared.h"

static bool wants_float(const struct sql_call *call) { return call->function->result == SQL_FLOAT8; }

/* ---- results ---- */

/* whole and fraction have the same sign; the fraction has `scale` digits. */
static int give_numeric(struct sql_call *call, int64_t whole, int64_t fraction, int scale,
                        struct sql_value *result) {
    enum { SIZE = 32 };
    char *text = arena_alloc(call->arena, SIZE);
    if (!text) return sql_fail_memory(call->error);

    char *at = text + SIZE;
    uint64_t rest = (uint64_t)llabs(fraction);
    for (int i = 0; i < scale; i++, rest /= 10) *--at = (char)('0' + rest % 10);
    if (scale) *--at = '.';

    rest = (uint64_t)llabs(whole);
    do *--at = (char)('0' + rest % 10);
    while (rest /= 10);
    if (whole < 0 || fraction < 0) *--at = '-';

    result->text = (struct kstr){at, (int32_t)(text + SIZE - at)};
    return 0;
}

static int give_integer(struct sql_call *call, int64_t number, struct sql_value *result) {
    if (!wants_float(call)) return give_numeric(call, number, 0, 0, result);

    result->real = (double)number;
    return 0;
}

static int give_seconds(struct sql_call *call, int64_t us, struct sql_value *result) {
    if (!wants_float(call)) return give_numeric(call, us / SQL_SECOND_US, us % SQL_SECOND_US, 6, result);

    result->real = (double)us / 1e6;
    return 0;
}

/* The fraction has as many digits as numeric's division gives for µs by the µs of a day: 16 that count, in
 * groups of four. */
static int give_julian(struct sql_call *call, int64_t day, int64_t us, struct sql_value *result) {
    if (wants_float(call)) {
        int64_t seconds = us / SQL_SECOND_US;
        result->real = (double)day + ((double)seconds + (double)(us % SQL_SECOND_US) / 1e6) / SQL_DAY_SECONDS;
        return 0;
    }
    if (day < 0) return sql_fail_time_range(call->error, "timestamp");

    int scale = 24;
    int64_t leading = us;
    for (; leading >= 10000; leading /= 10000) scale -= 4;
    if (leading <= 864) scale += 4;

    char digits[32] = "";
    for (int i = 0; i < scale; i++, us %= SQL_DAY_US) {
        us *= 10;
        digits[i] = (char)('0' + us / SQL_DAY_US);
    }
    for (int i = scale - 1; us * 2 >= SQL_DAY_US && i >= 0 && ++digits[i] > '9'; i--) digits[i] = '0';

    result->text = kstr_of(arena_printf(call->arena, "%lld.%s", (long long)day, digits));
    return result->text.s ? 0 : sql_fail_memory(call->error);
}

/* ---- fields ---- */

static bool is_of_clock(enum sql_unit unit) { return unit >= SQL_UNIT_MICROSECOND && unit <= SQL_UNIT_HOUR; }

static bool is_of_zone(enum sql_unit unit) { return unit >= SQL_UNIT_ZONE && unit <= SQL_UNIT_ZONE_MINUTE; }

static int extract_from_clock(struct sql_call *call, enum sql_unit unit, int64_t time,
                              struct sql_value *result) {
    struct sql_clock clock = sql_clock_of(time);
    int64_t us = time % SQL_MINUTE_US;

    if (unit == SQL_UNIT_HOUR) return give_integer(call, clock.hour, result);
    if (unit == SQL_UNIT_MINUTE) return give_integer(call, clock.minute, result);
    if (unit == SQL_UNIT_MICROSECOND) return give_integer(call, us, result);
    if (!wants_float(call) && unit == SQL_UNIT_SECOND) return give_seconds(call, us, result);
    if (!wants_float(call)) return give_numeric(call, us / 1000, us % 1000, 3, result);

    result->real =
        unit == SQL_UNIT_SECOND ? clock.second + clock.us / 1e6 : clock.second * 1e3 + clock.us / 1e3;
    return 0;
}

/* Years, centuries and millennia have no 0: before the first comes -1. */
static int64_t count_from_one(int year, int span) {
    int64_t index = floor_div(year - 1, span);
    return index + (index >= 0);
}

static int64_t field_of_day(enum sql_unit unit, int64_t days) {
    struct date date = calendar_date_of(days);

    switch (unit) {
    case SQL_UNIT_DAY: return date.day;
    case SQL_UNIT_WEEK: return calendar_week_of(days).week;
    case SQL_UNIT_MONTH: return date.month;
    case SQL_UNIT_QUARTER: return (date.month + 2) / 3;
    case SQL_UNIT_YEAR: return count_from_one(date.year, 1);
    case SQL_UNIT_DECADE: return floor_div(date.year, 10);
    case SQL_UNIT_CENTURY: return count_from_one(date.year, 100);
    case SQL_UNIT_MILLENNIUM: return count_from_one(date.year, 1000);
    case SQL_UNIT_DOW: return calendar_weekday(days);
    case SQL_UNIT_ISODOW: return days - calendar_monday_of(days) + 1;
    case SQL_UNIT_DOY: return calendar_day_of_year(date);
    case SQL_UNIT_ISOYEAR: return count_from_one(calendar_week_of(days).year, 1);
    case SQL_UNIT_JULIAN: return days + SQL_JULIAN_1970;
    default: return days * SQL_DAY_SECONDS;
    }
}

/* A field that grows with time is infinite too; one that goes round is null. */
static void extract_from_infinity(const struct sql_call *call, enum sql_unit unit, int64_t sign,
                                  struct sql_value *result) {
    bool grows = (unit >= SQL_UNIT_YEAR && unit <= SQL_UNIT_MILLENNIUM) || unit >= SQL_UNIT_ISOYEAR;

    if (!grows)
        *result = SQL_NULL;
    else if (wants_float(call))
        result->real = sign > 0 ? INFINITY : -INFINITY;
    else
        result->text = sign > 0 ? KSTR("Infinity") : KSTR("-Infinity");
}

/* ---- by type ---- */

static int fail_unit(struct sql_call *call, struct kstr name, enum sql_unit unit) {
    return sql_fail_unit(call, name, unit != SQL_UNIT_NONE, call->function->arguments[1]);
}

static int extract_from_local(struct sql_call *call, struct kstr name, int64_t us, struct sql_value *result) {
    uint32_t type = call->function->arguments[1];
    enum sql_unit unit = sql_unit_of_call(call, name);

    if (unit == SQL_UNIT_NONE) return fail_unit(call, name, unit);
    if (!sql_timestamp_is_finite(us)) {
        extract_from_infinity(call, unit, us, result);
        return 0;
    }
    if (unit == SQL_UNIT_EPOCH) return give_seconds(call, us, result);

    int64_t local = sql_to_local(sql_zone_of_type(call, type), us);
    int64_t days = floor_div(local, SQL_DAY_US), time = floor_mod(local, SQL_DAY_US);
    if (is_of_clock(unit)) return extract_from_clock(call, unit, time, result);
    if (unit == SQL_UNIT_JULIAN) return give_julian(call, days + SQL_JULIAN_1970, time, result);
    if (!is_of_zone(unit)) return give_integer(call, field_of_day(unit, days), result);

    if (type != SQL_TIMESTAMPTZ) return fail_unit(call, name, unit);
    if (unit == SQL_UNIT_ZONE) return give_integer(call, (local - us) / SQL_SECOND_US, result);
    return extract_from_clock(call, unit == SQL_UNIT_ZONE_HOUR ? SQL_UNIT_HOUR : SQL_UNIT_MINUTE, local - us,
                              result);
}

static int from_timestamp(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    return extract_from_local(call, arguments[0].text, arguments[1].integer, result);
}

/* Unlike extract, date_part gives a date the fields of a clock. */
static int from_midnight(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t us = 0;
    int err = sql_date_to_timestamp(arguments[1].integer, (struct sql_zone_spec){0}, &us, call->error);
    return err ? err : extract_from_local(call, arguments[0].text, us, result);
}

static int from_date(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    enum sql_unit unit = sql_unit_of_call(call, arguments[0].text);
    int64_t days = arguments[1].integer;

    if (unit == SQL_UNIT_NONE || is_of_clock(unit) || is_of_zone(unit))
        return fail_unit(call, arguments[0].text, unit);
    if (sql_date_is_finite(days)) return give_integer(call, field_of_day(unit, days), result);
    extract_from_infinity(call, unit, days, result);
    return 0;
}

static int from_time(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    enum sql_unit unit = sql_unit_of_call(call, arguments[0].text);

    if (unit == SQL_UNIT_EPOCH) return give_seconds(call, arguments[1].integer, result);
    if (!is_of_clock(unit)) return fail_unit(call, arguments[0].text, unit);
    return extract_from_clock(call, unit, arguments[1].integer, result);
}

/* A year counts as 365.25 days. */
static int give_length(struct sql_call *call, struct sql_interval interval, struct sql_value *result) {
    int64_t of_years = interval.months / 12 * INT64_C(31557600);
    int64_t of_months = (int64_t)(interval.months % 12) * SQL_MONTH_DAYS * SQL_DAY_SECONDS;
    int64_t of_days = (int64_t)interval.days * SQL_DAY_SECONDS;

    if (wants_float(call)) {
        result->real = (double)interval.us / 1e6 + (double)of_years + (double)of_months + (double)of_days;
        return 0;
    }

    int64_t seconds = of_years + of_months + of_days + interval.us / SQL_SECOND_US;
    int64_t us = interval.us % SQL_SECOND_US;
    int borrowed = (seconds > 0 && us < 0) - (seconds < 0 && us > 0);
    return give_numeric(call, seconds - borrowed, us + borrowed * SQL_SECOND_US, 6, result);
}

static int from_interval(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    enum sql_unit unit = sql_unit_of_call(call, arguments[0].text);
    struct sql_interval interval = arguments[1].interval;

    if (is_of_clock(unit)) return extract_from_clock(call, unit, interval.us, result);
    switch (unit) {
    case SQL_UNIT_DAY: return give_integer(call, interval.days, result);
    case SQL_UNIT_MONTH: return give_integer(call, interval.months % 12, result);
    case SQL_UNIT_QUARTER: return give_integer(call, interval.months % 12 / 3 + 1, result);
    case SQL_UNIT_YEAR: return give_integer(call, interval.months / 12, result);
    case SQL_UNIT_DECADE: return give_integer(call, interval.months / 120, result);
    case SQL_UNIT_CENTURY: return give_integer(call, interval.months / 1200, result);
    case SQL_UNIT_MILLENNIUM: return give_integer(call, interval.months / 12000, result);
    case SQL_UNIT_EPOCH: return give_length(call, interval, result);
    default: return fail_unit(call, arguments[0].text, unit);
    }
}

static const struct sql_function rows[] = {
    {"extract", {SQL_TEXT, SQL_DATE}, SQL_NUMERIC, from_date},
    {"extract", {SQL_TEXT, SQL_TIME}, SQL_NUMERIC, from_time},
    {"extract", {SQL_TEXT, SQL_TIMESTAMP}, SQL_NUMERIC, from_timestamp},
    {"extract", {SQL_TEXT, SQL_TIMESTAMPTZ}, SQL_NUMERIC, from_timestamp},
    {"extract", {SQL_TEXT, SQL_INTERVAL}, SQL_NUMERIC, from_interval},
    {"date_part", {SQL_TEXT, SQL_DATE}, SQL_FLOAT8, from_midnight},
    {"date_part", {SQL_TEXT, SQL_TIME}, SQL_FLOAT8, from_time},
    {"date_part", {SQL_TEXT, SQL_TIMESTAMP}, SQL_FLOAT8, from_timestamp},
    {"date_part", {SQL_TEXT, SQL_TIMESTAMPTZ}, SQL_FLOAT8, from_timestamp},
    {"date_part", {SQL_TEXT, SQL_INTERVAL}, SQL_FLOAT8, from_interval},
};

const struct sql_function_list sql_time_extract_functions = SQL_FUNCTION_LIST(rows);
