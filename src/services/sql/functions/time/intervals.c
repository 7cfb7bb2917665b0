/* Arithmetic of intervals, and their aggregates. Months, days and µs are kept apart, since a month has no
 * fixed number of days, and a day no fixed number of hours. */
#include <math.h>

#include "services/sql/functions/time/shared.h"

static int fail_range(struct sql_call *call) { return sql_fail_time_range(call->error, "interval"); }

/* From fields that may be too large. */
static int make_result(struct sql_call *call, int64_t months, int64_t days, int64_t us,
                       struct sql_value *result) {
    if (months != (int32_t)months || days != (int32_t)days) return fail_range(call);

    result->interval = (struct sql_interval){(int32_t)months, (int32_t)days, us};
    return 0;
}

static int add(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_interval a = arguments[0].interval, b = arguments[1].interval;
    int64_t us;

    if (__builtin_add_overflow(a.us, b.us, &us)) return fail_range(call);
    return make_result(call, (int64_t)a.months + b.months, (int64_t)a.days + b.days, us, result);
}

static int subtract(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_interval a = arguments[0].interval, b = arguments[1].interval;
    int64_t us;

    if (__builtin_sub_overflow(a.us, b.us, &us)) return fail_range(call);
    return make_result(call, (int64_t)a.months - b.months, (int64_t)a.days - b.days, us, result);
}

static int negate(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    const struct sql_value operands[2] = {{.interval = {0}}, arguments[0]};
    return subtract(call, operands, result);
}

/* ---- products ---- */

static double round_to_millionths(double x) { return rint(x * 1e6) / 1e6; }

/* The fraction of the months goes to the days, and that of the days to the time. Nothing goes upwards, except
 * when the two fractions together make a whole day. */
static int spread_fractions(struct sql_call *call, double months, double days, double us,
                            struct sql_value *result) {
    if (!(fabs(months) < 0x1p32 && fabs(days) < 0x1p32)) return fail_range(call);

    double days_of_months = round_to_millionths((months - trunc(months)) * SQL_MONTH_DAYS);
    double seconds =
        round_to_millionths((days - trunc(days) + days_of_months - trunc(days_of_months)) * SQL_DAY_SECONDS);
    double days_of_seconds = trunc(seconds / SQL_DAY_SECONDS);

    us = rint(us + (seconds - days_of_seconds * SQL_DAY_SECONDS) * 1e6);
    if (!(us >= (double)INT64_MIN && us < -(double)INT64_MIN)) return fail_range(call);
    return make_result(call, (int64_t)months,
                       (int64_t)days + (int64_t)days_of_months + (int64_t)days_of_seconds, (int64_t)us,
                       result);
}

static int multiply(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int first = call->function->arguments[0] == SQL_INTERVAL ? 0 : 1;
    struct sql_interval interval = arguments[first].interval;
    double factor = arguments[1 - first].real;

    return spread_fractions(call, interval.months * factor, interval.days * factor,
                            (double)interval.us * factor, result);
}

static int divide(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_interval interval = arguments[0].interval;
    double divisor = arguments[1].real;

    if (divisor == 0) return sql_fail(call->error, "22012", "division by zero");
    return spread_fractions(call, interval.months / divisor, interval.days / divisor,
                            (double)interval.us / divisor, result);
}

/* ---- justify ---- */

/* Moves whole units from `small` to `large`. */
static void carry(int64_t *large, int64_t *small, int64_t unit) {
    *large += *small / unit;
    *small %= unit;
}

/* Gives `small` the sign of `large`. rest: what is smaller still, and has the say if `small` is 0. */
static void align_signs(int64_t *large, int64_t *small, int64_t rest, int64_t unit) {
    int64_t below = *small ? *small : rest;
    int step = (*large > 0 && below < 0) - (*large < 0 && below > 0);

    *large -= step;
    *small += step * unit;
}

static int justify_hours(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t days = arguments[0].interval.days, us = arguments[0].interval.us;

    carry(&days, &us, SQL_DAY_US);
    align_signs(&days, &us, 0, SQL_DAY_US);
    return make_result(call, arguments[0].interval.months, days, us, result);
}

static int justify_days(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t months = arguments[0].interval.months, days = arguments[0].interval.days;

    carry(&months, &days, SQL_MONTH_DAYS);
    align_signs(&months, &days, 0, SQL_MONTH_DAYS);
    return make_result(call, months, days, arguments[0].interval.us, result);
}

static int justify_interval(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    struct sql_interval interval = arguments[0].interval;
    int64_t months = interval.months, days = interval.days, us = interval.us;

    carry(&days, &us, SQL_DAY_US);
    carry(&months, &days, SQL_MONTH_DAYS);
    align_signs(&months, &days, us, SQL_MONTH_DAYS);
    align_signs(&days, &us, 0, SQL_DAY_US);
    return make_result(call, months, days, us, result);
}

/* ---- aggregates ---- */

/* The engine cannot add intervals up, so it adds their three fields. It gives that sum, which is null if a
 * field overflows, and the count. */
#define SUM_AND_COUNT                                                                                        \
    "(to_months(TRY_CAST(sum{datepart('year', $1) * 12 + datepart('month', $1)} AS INTEGER)) + "             \
    "to_days(TRY_CAST(sum{datepart('day', $1)} AS INTEGER)) + "                                              \
    "to_microseconds(TRY_CAST(sum{datepart('hour', $1) * 3600000000 + datepart('minute', $1) * 60000000 + "  \
    "datepart('microseconds', $1)} AS BIGINT)));count{$1}"

static int finish_sum(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = arguments[0];
    return result->is_null && arguments[1].integer > 0 ? fail_range(call) : 0;
}

static int finish_average(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    if (arguments[0].is_null) return finish_sum(call, arguments, result);

    const struct sql_value operands[2] = {arguments[0], {.real = (double)arguments[1].integer}};
    return divide(call, operands, result);
}

enum { BY_FIELDS = SQL_AGGREGATE | SQL_TAKES_NULL | SQL_NO_DISTINCT };

static const struct sql_function rows[] = {
    {"+", {SQL_INTERVAL, SQL_INTERVAL}, SQL_INTERVAL, add},
    {"-", {SQL_INTERVAL, SQL_INTERVAL}, SQL_INTERVAL, subtract},
    {"-", {SQL_INTERVAL}, SQL_INTERVAL, negate},
    {"*", {SQL_INTERVAL, SQL_FLOAT8}, SQL_INTERVAL, multiply},
    {"*", {SQL_FLOAT8, SQL_INTERVAL}, SQL_INTERVAL, multiply},
    {"/", {SQL_INTERVAL, SQL_FLOAT8}, SQL_INTERVAL, divide},
    {"justify_hours", {SQL_INTERVAL}, SQL_INTERVAL, justify_hours},
    {"justify_days", {SQL_INTERVAL}, SQL_INTERVAL, justify_days},
    {"justify_interval", {SQL_INTERVAL}, SQL_INTERVAL, justify_interval},
    {"sum", {SQL_INTERVAL}, SQL_INTERVAL, finish_sum, SUM_AND_COUNT, BY_FIELDS, {SQL_INTERVAL, SQL_INT8}},
    {"avg", {SQL_INTERVAL}, SQL_INTERVAL, finish_average, SUM_AND_COUNT, BY_FIELDS, {SQL_INTERVAL, SQL_INT8}},
};

const struct sql_function_list sql_interval_functions = SQL_FUNCTION_LIST(rows);
