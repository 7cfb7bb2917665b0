/* date_trunc, date_bin and hop. Queries call them for each row that they group, so the usual units need
 * no calendar, and divide by constants. */
#include "services/sql/functions/time/shared.h"

static bool is_truncatable(enum sql_unit unit) {
    return unit != SQL_UNIT_NONE && unit <= SQL_UNIT_MILLENNIUM;
}

static int fail_unit(struct sql_call *call, struct kstr name, enum sql_unit unit) {
    return sql_fail_unit(call, name, unit != SQL_UNIT_NONE && unit < SQL_UNIT_DOW, call->function->result);
}

/* What lies below a unit of at most an hour, with the sign of `us`. */
static int64_t remainder_below(int64_t us, enum sql_unit unit) {
    switch (unit) {
    case SQL_UNIT_MILLISECOND: return us % 1000;
    case SQL_UNIT_SECOND: return us % SQL_SECOND_US;
    case SQL_UNIT_MINUTE: return us % SQL_MINUTE_US;
    case SQL_UNIT_HOUR: return us % SQL_HOUR_US;
    default: return 0;
    }
}

/* Centuries and millennia begin with a year 1, decades with a year 0. */
static int64_t first_day_of(int64_t days, enum sql_unit unit) {
    if (unit == SQL_UNIT_DAY) return days;
    if (unit == SQL_UNIT_WEEK) return calendar_monday_of(days);

    struct date date = calendar_date_of(days), first = {date.year, 1, 1};
    switch (unit) {
    case SQL_UNIT_MONTH: return days - date.day + 1;
    case SQL_UNIT_QUARTER: first.month = date.month - (date.month - 1) % 3; break;
    case SQL_UNIT_DECADE: first.year -= (int)floor_mod(date.year, 10); break;
    case SQL_UNIT_CENTURY: first.year -= (int)floor_mod(date.year - 1, 100); break;
    case SQL_UNIT_MILLENNIUM: first.year -= (int)floor_mod(date.year - 1, 1000); break;
    default: break;
    }
    return calendar_days_of(first);
}

static int truncate_timestamp(struct sql_call *call, const struct sql_value *arguments,
                              struct sql_value *result) {
    int64_t us = result->integer = arguments[1].integer;
    if (!sql_timestamp_is_finite(us)) return 0;

    struct sql_zone_spec zone = sql_zone_of_type(call, call->function->result);
    if (call->arguments_n == 3) {
        if (sql_zone_spec_find(arguments[2].text, &zone, call->error)) return OE_INVALID;
        zone.abbreviation = NULL; /* here it stands for its whole zone */
    }
    enum sql_unit unit = sql_unit_of_call(call, arguments[0].text);
    if (!is_truncatable(unit)) return fail_unit(call, arguments[0].text, unit);

    /* Within a day the offset stays, so an hour that a change repeats makes two groups. */
    int64_t local = sql_to_local(zone, us);
    if (unit < SQL_UNIT_DAY) {
        result->integer -= remainder_below(floor_mod(local, SQL_HOUR_US), unit);
        return 0;
    }

    int64_t first = first_day_of(floor_div(local, SQL_DAY_US), unit);
    return sql_timestamp_of(zone, first, 0, &result->integer) ? 0
                                                              : sql_fail_time_range(call->error, "timestamp");
}

static int truncate_interval(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    static const int months[] = {
        [SQL_UNIT_MONTH] = 1,    [SQL_UNIT_QUARTER] = 3,    [SQL_UNIT_YEAR] = 12,
        [SQL_UNIT_DECADE] = 120, [SQL_UNIT_CENTURY] = 1200, [SQL_UNIT_MILLENNIUM] = 12000,
    };
    struct sql_interval interval = arguments[1].interval;
    enum sql_unit unit = sql_unit_of_call(call, arguments[0].text);
    if (!is_truncatable(unit) || unit == SQL_UNIT_WEEK) return fail_unit(call, arguments[0].text, unit);

    if (unit < SQL_UNIT_DAY)
        interval.us -= remainder_below(interval.us, unit);
    else if (unit == SQL_UNIT_DAY)
        interval.us = 0;
    else
        interval = (struct sql_interval){.months = interval.months - interval.months % months[unit]};
    result->interval = interval;
    return 0;
}

/* Bins have a fixed length, so the zone plays no part. */
static int date_bin(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_interval stride = arguments[0].interval;
    int64_t us = result->integer = arguments[1].integer, origin = arguments[2].integer;

    if (!sql_timestamp_is_finite(us)) return 0;
    if (!sql_timestamp_is_finite(origin)) return sql_fail(call->error, "22008", "origin out of range");
    if (stride.months)
        return sql_fail(call->error, "0A000",
                        "timestamps cannot be binned into intervals containing months or years");

    int64_t length, distance;
    if (__builtin_mul_overflow(stride.days, SQL_DAY_US, &length) ||
        __builtin_add_overflow(length, stride.us, &length))
        return sql_fail_time_range(call->error, "interval");
    if (length <= 0) return sql_fail(call->error, "22008", "stride must be greater than zero");
    if (__builtin_sub_overflow(us, origin, &distance)) return sql_fail_time_range(call->error, "interval");

    if (__builtin_sub_overflow(us, floor_mod(distance, length), &result->integer) ||
        !sql_timestamp_in_range(result->integer))
        return sql_fail_time_range(call->error, "timestamp");
    return 0;
}

static int measure_span(struct sql_call *call, struct sql_interval span, int64_t *us) {
    if (span.months)
        return sql_fail(call->error, "0A000", "the size and slide of hop cannot have months or years");
    if (__builtin_mul_overflow(span.days, SQL_DAY_US, us) || __builtin_add_overflow(*us, span.us, us))
        return sql_fail_time_range(call->error, "interval");
    return 0;
}

/* Our own: the starts of all windows of one size that have a time. One begins at each multiple of the slide
 * since 1970. */
static int hop(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    enum { WINDOWS_MAX = 1500 }; /* a day by the minute fits */
    int64_t us = arguments[0].integer, size = 0, slide = 0;
    if (measure_span(call, arguments[1].interval, &size) || measure_span(call, arguments[2].interval, &slide))
        return OE_INVALID;
    if (slide <= 0 || slide > size)
        return sql_fail(call->error, "22023",
                        "the slide of hop must be greater than zero, and at most its size");
    if ((size - 1) / slide >= WINDOWS_MAX)
        return sql_fail(call->error, "54000", "the size of hop can be at most %d times its slide",
                        WINDOWS_MAX);

    int64_t first = us, n = 1;
    if (sql_timestamp_is_finite(us)) {
        int64_t since_last = floor_mod(us, slide);
        n = (size - since_last - 1) / slide + 1;
        if (__builtin_sub_overflow(us, since_last + (n - 1) * slide, &first) ||
            !sql_timestamp_in_range(first))
            return sql_fail_time_range(call->error, "timestamp");
    }

    struct sql_value *starts = arena_calloc(call->arena, (size_t)n, sizeof *starts);
    if (!starts) return sql_fail_memory(call->error);
    for (int64_t i = 0; i < n; i++) starts[i].integer = first + i * slide;
    result->array.items = starts;
    result->array.n = (int32_t)n;
    return 0;
}

static const struct sql_function rows[] = {
    {"hop", {SQL_TIMESTAMP, SQL_INTERVAL, SQL_INTERVAL}, SQL_TIMESTAMP, hop, .flags = SQL_RETURNS_SET},
    {"hop", {SQL_TIMESTAMPTZ, SQL_INTERVAL, SQL_INTERVAL}, SQL_TIMESTAMPTZ, hop, .flags = SQL_RETURNS_SET},
    {"date_trunc", {SQL_TEXT, SQL_TIMESTAMP}, SQL_TIMESTAMP, truncate_timestamp},
    {"date_trunc", {SQL_TEXT, SQL_TIMESTAMPTZ}, SQL_TIMESTAMPTZ, truncate_timestamp},
    {"date_trunc", {SQL_TEXT, SQL_TIMESTAMPTZ, SQL_TEXT}, SQL_TIMESTAMPTZ, truncate_timestamp},
    {"date_trunc", {SQL_TEXT, SQL_INTERVAL}, SQL_INTERVAL, truncate_interval},
    {"date_bin", {SQL_INTERVAL, SQL_TIMESTAMP, SQL_TIMESTAMP}, SQL_TIMESTAMP, date_bin},
    {"date_bin", {SQL_INTERVAL, SQL_TIMESTAMPTZ, SQL_TIMESTAMPTZ}, SQL_TIMESTAMPTZ, date_bin},
};

const struct sql_function_list sql_time_truncate_functions = SQL_FUNCTION_LIST(rows);
