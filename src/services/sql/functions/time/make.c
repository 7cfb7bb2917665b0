/* Dates, times and intervals from numbers. */
#include <ctype.h>
#include <math.h>

#include "services/sql/functions/time/shared.h"

/* From year, month and day. A negative year is BC, and there is no year 0. */
static int days_of_arguments(struct sql_call *call, const struct sql_value *arguments, int64_t *days) {
    struct date date = {(int)arguments[0].integer, (int)arguments[1].integer, (int)arguments[2].integer};
    bool has_year = date.year != 0;

    if (date.year < 0) date.year++;
    if (!has_year || date.month < 1 || date.month > 12 || date.day < 1 ||
        date.day > calendar_month_length(date.year, date.month))
        return sql_fail(call->error, "22008", "date field value out of range: %d-%02d-%02d",
                        (int)arguments[0].integer, date.month, date.day);

    *days = calendar_days_of(date);
    return sql_date_in_range(*days) ? 0 : sql_fail_time_range(call->error, "date");
}

/* From hour, minute and second. */
static int time_of_arguments(struct sql_call *call, const struct sql_value *arguments, int64_t *us) {
    struct sql_clock clock = {arguments[0].integer, (int)arguments[1].integer};
    double second_us = rint(arguments[2].real * 1e6);

    if (second_us >= 0 && second_us <= 60e6) {
        clock.second = (int)second_us / 1000000;
        clock.us = (int)second_us % 1000000;
        if (sql_time_of(clock, us)) return 0;
    }
    return sql_fail(call->error, "22008", "time field value out of range: %d:%02d:%02g", (int)clock.hour,
                    clock.minute, arguments[2].real);
}

/* Unlike AT TIME ZONE, which would take it for a POSIX rule, this counts "+02" eastwards. */
static int zone_of_argument(struct sql_call *call, struct kstr name, struct sql_zone_spec *zone) {
    char text[32] = "";
    if (name.len > 0 && name.len < (int32_t)sizeof text) memcpy(text, name.s, (size_t)name.len);

    if (isdigit((unsigned char)text[0])) {
        sql_fail(call->error, "22023", "invalid input syntax for type numeric time zone: \"%s\"", text);
        return sql_add_hint(call->error, "Numeric time zones must have \"-\" or \"+\" as first character.");
    }

    *zone = (struct sql_zone_spec){0};
    enum sql_input_fault fault = sql_parse_offset(text, &zone->offset);
    if (fault == SQL_INPUT_OFFSET)
        return sql_fail(call->error, "22023", "numeric time zone \"%s\" out of range", text);
    return fault ? sql_zone_spec_find(name, zone, call->error) : 0;
}

static int make_date(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return days_of_arguments(call, arguments, &result->integer);
}

static int make_time(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return time_of_arguments(call, arguments, &result->integer);
}

static int make_timestamp(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    struct sql_zone_spec zone = sql_zone_of_type(call, call->function->result);
    int64_t days = 0, us = 0;

    if (days_of_arguments(call, arguments, &days) || time_of_arguments(call, arguments + 3, &us))
        return OE_INVALID;
    if (call->arguments_n == 7 && zone_of_argument(call, arguments[6].text, &zone)) return OE_INVALID;
    return sql_timestamp_of(zone, days, us, &result->integer) ? 0
                                                              : sql_fail_time_range(call->error, "timestamp");
}

/* Arguments that are left out are 0. */
static int make_interval(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    enum { YEARS, MONTHS, WEEKS, DAYS, HOURS, MINUTES, SECONDS };
    int64_t counts[SECONDS] = {0};
    for (int i = 0; i < call->arguments_n && i < SECONDS; i++) counts[i] = arguments[i].integer;
    double second_us = call->arguments_n > SECONDS ? rint(arguments[SECONDS].real * 1e6) : 0;

    struct sql_interval *interval = &result->interval;
    int64_t clock_us = counts[HOURS] * SQL_HOUR_US + counts[MINUTES] * SQL_MINUTE_US;
    if (!(fabs(second_us) < 0x1p63) || __builtin_add_overflow(clock_us, (int64_t)second_us, &interval->us) ||
        __builtin_add_overflow(counts[YEARS] * 12, counts[MONTHS], &interval->months) ||
        __builtin_add_overflow(counts[WEEKS] * 7, counts[DAYS], &interval->days))
        return sql_fail_time_range(call->error, "interval");
    return 0;
}

static int from_epoch(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    double seconds = arguments[0].real;
    if (isnan(seconds)) return sql_fail(call->error, "22008", "timestamp cannot be NaN");
    if (isinf(seconds)) {
        result->integer = seconds > 0 ? SQL_TIMESTAMP_INFINITY : -SQL_TIMESTAMP_INFINITY;
        return 0;
    }

    /* PostgreSQL rounds after it has moved the zero to the year 2000, which can change the last digit. */
    double us = rint((seconds - SQL_DAYS_TO_2000 * SQL_DAY_SECONDS) * 1e6);
    if (!(fabs(us) < 0x1p63) ||
        __builtin_add_overflow((int64_t)us, SQL_DAYS_TO_2000 * SQL_DAY_US, &result->integer) ||
        !sql_timestamp_in_range(result->integer))
        return sql_fail(call->error, "22008", "timestamp out of range: \"%g\"", seconds);
    return 0;
}

#define THREE_INTEGERS SQL_INT4, SQL_INT4, SQL_INT4
#define CLOCK SQL_INT4, SQL_INT4, SQL_FLOAT8

static const struct sql_function rows[] = {
    {"make_date", {THREE_INTEGERS}, SQL_DATE, make_date},
    {"make_time", {CLOCK}, SQL_TIME, make_time},
    {"make_timestamp", {THREE_INTEGERS, CLOCK}, SQL_TIMESTAMP, make_timestamp},
    {"make_timestamptz", {THREE_INTEGERS, CLOCK}, SQL_TIMESTAMPTZ, make_timestamp},
    {"make_timestamptz", {THREE_INTEGERS, CLOCK, SQL_TEXT}, SQL_TIMESTAMPTZ, make_timestamp},
    {"make_interval", {0}, SQL_INTERVAL, make_interval},
    {"make_interval", {SQL_INT4}, SQL_INTERVAL, make_interval},
    {"make_interval", {SQL_INT4, SQL_INT4}, SQL_INTERVAL, make_interval},
    {"make_interval", {THREE_INTEGERS}, SQL_INTERVAL, make_interval},
    {"make_interval", {THREE_INTEGERS, SQL_INT4}, SQL_INTERVAL, make_interval},
    {"make_interval", {THREE_INTEGERS, SQL_INT4, SQL_INT4}, SQL_INTERVAL, make_interval},
    {"make_interval", {THREE_INTEGERS, THREE_INTEGERS}, SQL_INTERVAL, make_interval},
    {"make_interval", {THREE_INTEGERS, SQL_INT4, CLOCK}, SQL_INTERVAL, make_interval},
    {"to_timestamp", {SQL_FLOAT8}, SQL_TIMESTAMPTZ, from_epoch},
};

const struct sql_function_list sql_time_make_functions = SQL_FUNCTION_LIST(rows);
