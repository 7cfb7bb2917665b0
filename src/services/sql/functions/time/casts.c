/* Casts between the types of time, and AT TIME ZONE, which is such a cast in another zone. */
#include "services/sql/functions/time/shared.h"

/* From a timestamptz to a timestamp, or back. */
static int change_zone(struct sql_call *call, int64_t us, struct sql_zone_spec zone,
                       struct sql_value *result) {
    result->integer = us;
    if (!sql_timestamp_is_finite(us)) return 0;

    if (sql_timestamp_in_range(us))
        result->integer =
            call->function->result == SQL_TIMESTAMP ? sql_to_local(zone, us) : sql_to_utc(zone, us);
    return sql_timestamp_in_range(result->integer) ? 0 : sql_fail_time_range(call->error, "timestamp");
}

/* ---- casts ---- */

static int apply_modifier(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    *result = arguments[0];
    return sql_time_apply_modifier(call->result, result, call->error);
}

static int date_to_timestamp(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    struct sql_zone_spec zone = sql_zone_of_type(call, call->function->result);
    return sql_date_to_timestamp(arguments[0].integer, zone, &result->integer, call->error);
}

static int timestamp_to_timestamp(struct sql_call *call, const struct sql_value *arguments,
                                  struct sql_value *result) {
    int err = change_zone(call, arguments[0].integer, sql_session_zone(call->context), result);
    return err ? err : sql_time_apply_modifier(call->result, result, call->error);
}

static int timestamp_to_date(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    int64_t us = arguments[0].integer;
    struct sql_zone_spec zone = sql_zone_of_type(call, call->function->arguments[0]);

    if (sql_timestamp_is_finite(us))
        result->integer = floor_div(sql_to_local(zone, us), SQL_DAY_US);
    else
        result->integer = us > 0 ? SQL_DATE_INFINITY : -SQL_DATE_INFINITY;
    return 0;
}

static int timestamp_to_time(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    if (!sql_timestamp_is_finite(arguments[0].integer)) {
        *result = SQL_NULL;
        return 0;
    }

    struct sql_zone_spec zone = sql_zone_of_type(call, call->function->arguments[0]);
    result->integer = floor_mod(sql_to_local(zone, arguments[0].integer), SQL_DAY_US);
    return sql_time_apply_modifier(call->result, result, call->error);
}

static int time_to_interval(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    result->interval = (struct sql_interval){.us = arguments[0].integer};
    return sql_time_apply_modifier(call->result, result, call->error);
}

static int interval_to_time(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    result->integer = floor_mod(arguments[0].interval.us, SQL_DAY_US);
    return sql_time_apply_modifier(call->result, result, call->error);
}

static const struct sql_function casts[] = {
    {"date", {SQL_TIMESTAMP}, SQL_DATE, timestamp_to_date},
    {"date", {SQL_TIMESTAMPTZ}, SQL_DATE, timestamp_to_date},
    {"time", {SQL_TIME}, SQL_TIME, apply_modifier},
    {"time", {SQL_TIMESTAMP}, SQL_TIME, timestamp_to_time},
    {"time", {SQL_TIMESTAMPTZ}, SQL_TIME, timestamp_to_time},
    {"time", {SQL_INTERVAL}, SQL_TIME, interval_to_time},
    {"timestamp", {SQL_DATE}, SQL_TIMESTAMP, date_to_timestamp},
    {"timestamp", {SQL_TIMESTAMP}, SQL_TIMESTAMP, apply_modifier},
    {"timestamp", {SQL_TIMESTAMPTZ}, SQL_TIMESTAMP, timestamp_to_timestamp},
    {"timestamptz", {SQL_DATE}, SQL_TIMESTAMPTZ, date_to_timestamp},
    {"timestamptz", {SQL_TIMESTAMP}, SQL_TIMESTAMPTZ, timestamp_to_timestamp},
    {"timestamptz", {SQL_TIMESTAMPTZ}, SQL_TIMESTAMPTZ, apply_modifier},
    {"interval", {SQL_TIME}, SQL_INTERVAL, time_to_interval},
    {"interval", {SQL_INTERVAL}, SQL_INTERVAL, apply_modifier},
};

const struct sql_function_list sql_time_casts = SQL_FUNCTION_LIST(casts);

/* ---- AT TIME ZONE ---- */

static int at_named_zone(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_zone_spec zone = {0};

    if (sql_timestamp_is_finite(arguments[1].integer) &&
        sql_zone_spec_find(arguments[0].text, &zone, call->error))
        return OE_INVALID;
    return change_zone(call, arguments[1].integer, zone, result);
}

static int at_offset(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_interval offset = arguments[0].interval;
    result->integer = arguments[1].integer;
    if (!sql_timestamp_is_finite(result->integer)) return 0;

    if (offset.months || offset.days)
        return sql_fail(call->error, "22023", "interval time zone must not include months or days");
    offset.us -= offset.us % SQL_SECOND_US;
    if (call->function->result == SQL_TIMESTAMPTZ) offset.us = -offset.us;
    return sql_timestamp_add(&result->integer, offset, (struct sql_zone_spec){0}, call->error);
}

static const struct sql_function rows[] = {
    {"timezone", {SQL_TEXT, SQL_TIMESTAMPTZ}, SQL_TIMESTAMP, at_named_zone},
    {"timezone", {SQL_TEXT, SQL_TIMESTAMP}, SQL_TIMESTAMPTZ, at_named_zone},
    {"timezone", {SQL_INTERVAL, SQL_TIMESTAMPTZ}, SQL_TIMESTAMP, at_offset},
    {"timezone", {SQL_INTERVAL, SQL_TIMESTAMP}, SQL_TIMESTAMPTZ, at_offset},
    {"date", {SQL_TIMESTAMP}, SQL_DATE, timestamp_to_date},
    {"date", {SQL_TIMESTAMPTZ}, SQL_DATE, timestamp_to_date},
};

const struct sql_function_list sql_time_zone_functions = SQL_FUNCTION_LIST(rows);
