/* Sums and differences of dates, times and timestamps; age, OVERLAPS, and series of timestamps. */
#include "services/sql/functions/time/shared.h"

/* A series is generated all at once, and takes 24 bytes a row. */
enum { SERIES_MAX = 2 * 1000 * 1000 };

/* Sums are defined in both orders. Gives the index of the operand of that type. */
static int index_of(const struct sql_call *call, uint32_t type) {
    return call->function->arguments[0] != type;
}

static bool is_subtraction(const struct sql_call *call) { return call->function->name[0] == '-'; }

/* ---- dates and times ---- */

static int date_and_days(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int date = index_of(call, SQL_DATE);
    int64_t days = arguments[1 - date].integer;

    result->integer = arguments[date].integer;
    if (!sql_date_is_finite(result->integer)) return 0;
    result->integer += is_subtraction(call) ? -days : days;
    return sql_date_in_range(result->integer) ? 0 : sql_fail_time_range(call->error, "date");
}

static int subtract_dates(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    if (!sql_date_is_finite(arguments[0].integer) || !sql_date_is_finite(arguments[1].integer))
        return sql_fail(call->error, "22008", "cannot subtract infinite dates");

    result->integer = arguments[0].integer - arguments[1].integer;
    return 0;
}

static int date_and_time(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int date = index_of(call, SQL_DATE);
    struct sql_interval time = {.us = arguments[1 - date].integer};
    struct sql_zone_spec none = {0};

    int err = sql_date_to_timestamp(arguments[date].integer, none, &result->integer, call->error);
    return err ? err : sql_timestamp_add(&result->integer, time, none, call->error);
}

static int time_and_interval(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    int time = index_of(call, SQL_TIME);
    int64_t us = arguments[1 - time].interval.us % SQL_DAY_US;

    result->integer = floor_mod(arguments[time].integer + (is_subtraction(call) ? -us : us), SQL_DAY_US);
    return 0;
}

static int subtract_times(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    result->interval = (struct sql_interval){.us = arguments[0].integer - arguments[1].integer};
    return 0;
}

/* ---- timestamps ---- */

/* A date counts as its midnight. */
static int timestamp_and_interval(struct sql_call *call, const struct sql_value *arguments,
                                  struct sql_value *result) {
    int point = 1 - index_of(call, SQL_INTERVAL);
    uint32_t type = call->function->arguments[point];
    struct sql_zone_spec zone = sql_zone_of_type(call, type);
    struct sql_interval interval = arguments[1 - point].interval;

    if (is_subtraction(call)) {
        if (interval.months == INT32_MIN || interval.days == INT32_MIN || interval.us == INT64_MIN)
            return sql_fail_time_range(call->error, "timestamp");
        interval = (struct sql_interval){-interval.months, -interval.days, -interval.us};
    }

    result->integer = arguments[point].integer;
    if (type == SQL_DATE && sql_date_to_timestamp(result->integer, zone, &result->integer, call->error))
        return OE_INVALID;
    return sql_timestamp_add(&result->integer, interval, zone, call->error);
}

static int subtract_timestamps(struct sql_call *call, const struct sql_value *arguments,
                               struct sql_value *result) {
    if (!sql_timestamp_is_finite(arguments[0].integer) || !sql_timestamp_is_finite(arguments[1].integer))
        return sql_fail(call->error, "22008", "cannot subtract infinite timestamps");

    int64_t us;
    if (__builtin_sub_overflow(arguments[0].integer, arguments[1].integer, &us))
        return sql_fail_time_range(call->error, "interval");
    result->interval = (struct sql_interval){.days = (int32_t)(us / SQL_DAY_US), .us = us % SQL_DAY_US};
    return 0;
}

/* Subtracts the local fields, and borrows days from the month of the earlier time. With one argument, the
 * first is today's midnight. */
static int age(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_zone_spec zone = sql_zone_of_type(call, call->function->arguments[0]);
    int64_t to = arguments[0].integer, from = arguments[call->arguments_n - 1].integer;

    if (call->arguments_n == 1) {
        int64_t now = sql_to_local(sql_session_zone(call->context), call->context->transaction_us);
        to = sql_to_utc(zone, now - floor_mod(now, SQL_DAY_US));
    }
    /* PostgreSQL 15 takes infinity for the greatest number, and gives an age of 292,000 years. */
    if (!sql_timestamp_is_finite(to) || !sql_timestamp_is_finite(from))
        return sql_fail(call->error, "0A000", "the age of an infinite timestamp is not supported");

    int sign = to < from ? -1 : 1;
    int64_t late = sql_to_local(zone, sign > 0 ? to : from), early = sql_to_local(zone, sign > 0 ? from : to);
    struct date last = calendar_date_of(floor_div(late, SQL_DAY_US));
    struct date first = calendar_date_of(floor_div(early, SQL_DAY_US));

    int64_t us = floor_mod(late, SQL_DAY_US) - floor_mod(early, SQL_DAY_US);
    int days = last.day - first.day - (us < 0);
    int months = (last.year - first.year) * 12 + last.month - first.month;
    for (; days < 0; months--) days += calendar_month_length(first.year, first.month);

    result->interval = (struct sql_interval){sign * months, sign * days, sign * floor_mod(us, SQL_DAY_US)};
    return 0;
}

static int is_finite(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    uint32_t type = call->function->arguments[0];

    if (type == SQL_DATE)
        result->boolean = sql_date_is_finite(arguments[0].integer);
    else
        result->boolean = type == SQL_INTERVAL || sql_timestamp_is_finite(arguments[0].integer);
    return 0;
}

/* ---- OVERLAPS ---- */

struct span {
    struct sql_value begin, end; /* if only one is null, it is the end */
};

/* Builds a span from the two arguments from `first` on: two ends in any order, or one and a length. */
static int make_span(struct sql_call *call, const struct sql_value *arguments, int first, struct span *span) {
    const uint32_t *types = call->function->arguments + first;
    struct sql_value a = arguments[first], b = arguments[first + 1];

    if (types[1] == SQL_INTERVAL && !b.is_null) {
        struct sql_interval length = b.interval;

        b = a;
        if (!a.is_null && types[0] == SQL_TIME)
            b.integer = floor_mod(a.integer + length.us % SQL_DAY_US, SQL_DAY_US);
        else if (!a.is_null &&
                 sql_timestamp_add(&b.integer, length, sql_zone_of_type(call, types[0]), call->error))
            return OE_INVALID;
    }

    bool is_reversed = a.is_null || (!b.is_null && a.integer > b.integer);
    *span = is_reversed ? (struct span){b, a} : (struct span){a, b};
    return 0;
}

static int overlaps(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct span a, b;
    if (make_span(call, arguments, 0, &a) || make_span(call, arguments, 2, &b)) return OE_INVALID;

    *result = SQL_NULL;
    if (a.begin.is_null || b.begin.is_null) return 0;

    /* An end that is null may also lie before its beginning. So only an overlap can be sure without it. */
    bool are_ends_known = !a.end.is_null && !b.end.is_null;
    const struct span *early = a.begin.integer < b.begin.integer ? &a : &b, *late = early == &a ? &b : &a;
    if (a.begin.integer == b.begin.integer)
        *result = (struct sql_value){.boolean = true, .is_null = !are_ends_known};
    else if (!early->end.is_null && late->begin.integer < early->end.integer)
        *result = (struct sql_value){.boolean = true};
    else if (are_ends_known)
        *result = (struct sql_value){.boolean = false};
    return 0;
}

/* ---- series ---- */

/* items NULL: only counts them. Each step begins where the last has ended, so after 31 January and 29
 * February comes 29 March. */
static int walk_series(struct sql_call *call, const struct sql_value *arguments, struct sql_value *items,
                       int32_t *n) {
    struct sql_zone_spec zone = sql_zone_of_type(call, call->function->result);
    struct sql_interval step = arguments[2].interval;
    int64_t last = arguments[1].integer;

    int64_t days = (int64_t)step.months * SQL_MONTH_DAYS + step.days + floor_div(step.us, SQL_DAY_US);
    if (days == 0 && step.us % SQL_DAY_US == 0)
        return sql_fail(call->error, "22023", "step size cannot equal zero");

    *n = 0;
    for (int64_t at = arguments[0].integer; days >= 0 ? at <= last : at >= last; ++*n) {
        if (*n == SERIES_MAX)
            return sql_fail(call->error, "54000", "a series of timestamps can have at most %d rows",
                            SERIES_MAX);
        if (items) items[*n] = (struct sql_value){.integer = at};
        if (sql_timestamp_add(&at, step, zone, call->error)) return OE_INVALID;
    }
    return 0;
}

static int generate_series(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    int32_t n = 0;
    if (walk_series(call, arguments, NULL, &n)) return OE_INVALID;

    struct sql_value *items = arena_calloc(call->arena, (size_t)n + 1, sizeof *items);
    if (!items) return sql_fail_memory(call->error);
    result->array.items = items;
    return walk_series(call, arguments, items, &result->array.n);
}

#define OVERLAPS(a, b, c, d)                                                                                 \
    { "overlaps", {a, b, c, d}, SQL_BOOL, overlaps, .flags = SQL_TAKES_NULL }
#define ALL_OVERLAPS(type)                                                                                   \
    OVERLAPS(type, type, type, type), OVERLAPS(type, SQL_INTERVAL, type, SQL_INTERVAL),                      \
        OVERLAPS(type, type, type, SQL_INTERVAL), OVERLAPS(type, SQL_INTERVAL, type, type)
#define SERIES(type)                                                                                         \
    { "generate_series", {type, type, SQL_INTERVAL}, type, generate_series, .flags = SQL_RETURNS_SET }

static const struct sql_function rows[] = {
    {"+", {SQL_DATE, SQL_INT4}, SQL_DATE, date_and_days},
    {"+", {SQL_INT4, SQL_DATE}, SQL_DATE, date_and_days},
    {"-", {SQL_DATE, SQL_INT4}, SQL_DATE, date_and_days},
    {"-", {SQL_DATE, SQL_DATE}, SQL_INT4, subtract_dates},
    {"+", {SQL_DATE, SQL_TIME}, SQL_TIMESTAMP, date_and_time},
    {"+", {SQL_TIME, SQL_DATE}, SQL_TIMESTAMP, date_and_time},
    {"+", {SQL_DATE, SQL_INTERVAL}, SQL_TIMESTAMP, timestamp_and_interval},
    {"+", {SQL_INTERVAL, SQL_DATE}, SQL_TIMESTAMP, timestamp_and_interval},
    {"-", {SQL_DATE, SQL_INTERVAL}, SQL_TIMESTAMP, timestamp_and_interval},

    {"+", {SQL_TIME, SQL_INTERVAL}, SQL_TIME, time_and_interval},
    {"+", {SQL_INTERVAL, SQL_TIME}, SQL_TIME, time_and_interval},
    {"-", {SQL_TIME, SQL_INTERVAL}, SQL_TIME, time_and_interval},
    {"-", {SQL_TIME, SQL_TIME}, SQL_INTERVAL, subtract_times},

    {"+", {SQL_TIMESTAMP, SQL_INTERVAL}, SQL_TIMESTAMP, timestamp_and_interval},
    {"+", {SQL_INTERVAL, SQL_TIMESTAMP}, SQL_TIMESTAMP, timestamp_and_interval},
    {"-", {SQL_TIMESTAMP, SQL_INTERVAL}, SQL_TIMESTAMP, timestamp_and_interval},
    {"-", {SQL_TIMESTAMP, SQL_TIMESTAMP}, SQL_INTERVAL, subtract_timestamps},
    {"+", {SQL_TIMESTAMPTZ, SQL_INTERVAL}, SQL_TIMESTAMPTZ, timestamp_and_interval},
    {"+", {SQL_INTERVAL, SQL_TIMESTAMPTZ}, SQL_TIMESTAMPTZ, timestamp_and_interval},
    {"-", {SQL_TIMESTAMPTZ, SQL_INTERVAL}, SQL_TIMESTAMPTZ, timestamp_and_interval},
    {"-", {SQL_TIMESTAMPTZ, SQL_TIMESTAMPTZ}, SQL_INTERVAL, subtract_timestamps},

    {"age", {SQL_TIMESTAMP}, SQL_INTERVAL, age},
    {"age", {SQL_TIMESTAMPTZ}, SQL_INTERVAL, age},
    {"age", {SQL_TIMESTAMP, SQL_TIMESTAMP}, SQL_INTERVAL, age},
    {"age", {SQL_TIMESTAMPTZ, SQL_TIMESTAMPTZ}, SQL_INTERVAL, age},
    {"isfinite", {SQL_DATE}, SQL_BOOL, is_finite},
    {"isfinite", {SQL_TIMESTAMP}, SQL_BOOL, is_finite},
    {"isfinite", {SQL_TIMESTAMPTZ}, SQL_BOOL, is_finite},
    {"isfinite", {SQL_INTERVAL}, SQL_BOOL, is_finite},
    ALL_OVERLAPS(SQL_TIME),
    ALL_OVERLAPS(SQL_TIMESTAMP),
    ALL_OVERLAPS(SQL_TIMESTAMPTZ),
    SERIES(SQL_TIMESTAMP),
    SERIES(SQL_TIMESTAMPTZ),
};

const struct sql_function_list sql_time_arithmetic_functions = SQL_FUNCTION_LIST(rows);
