/* The operators and functions of numeric. values/numeric.h calculates. */
#include "services/sql/functions/numbers.h"

/* Long numbers take long, and the engine looks for a cancellation only between its chunks of rows. */
#define UNARY(name)                                                                                          \
    static int call_##name(struct sql_call *call, const struct sql_value *arguments,                         \
                           struct sql_value *result) {                                                       \
        if (sql_call_check_cancel(call)) return OE_INVALID;                                                  \
        return sql_numeric_##name(arguments[0].text, call->arena, &result->text, call->error);               \
    }

#define BINARY(name)                                                                                         \
    static int call_##name(struct sql_call *call, const struct sql_value *arguments,                         \
                           struct sql_value *result) {                                                       \
        if (sql_call_check_cancel(call)) return OE_INVALID;                                                  \
        return sql_numeric_##name(arguments[0].text, arguments[1].text, call->arena, &result->text,          \
                                  call->error);                                                              \
    }

/* To a whole number, or to the scale in a second argument. */
#define ROUNDING(name, rounding)                                                                             \
    static int call_##name(struct sql_call *call, const struct sql_value *arguments,                         \
                           struct sql_value *result) {                                                       \
        int scale = call->arguments_n > 1 ? (int)arguments[1].integer : 0;                                   \
        return sql_numeric_round(arguments[0].text, scale, rounding, call->arena, &result->text,             \
                                 call->error);                                                               \
    }

UNARY(negate)
UNARY(sqrt)
UNARY(exp)
UNARY(ln)
BINARY(add)
BINARY(subtract)
BINARY(multiply)
BINARY(divide)
BINARY(quotient)
BINARY(remainder)
BINARY(gcd)
BINARY(lcm)
BINARY(log)
BINARY(power)
ROUNDING(round, SQL_ROUND_HALF_AWAY)
ROUNDING(trunc, SQL_ROUND_TO_ZERO)
ROUNDING(floor, SQL_ROUND_FLOOR)
ROUNDING(ceil, SQL_ROUND_CEILING)

static int call_log10(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return call_log(call, (struct sql_value[]){{.text = KSTR("10")}, arguments[0]}, result);
}

static int call_sign(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    static const char *const signs[] = {"-1", "0", "1"};
    struct kstr number = arguments[0].text;
    result->text = sql_numeric_is_nan(number) ? number : kstr_of(signs[sql_numeric_sign(number) + 1]);
    return 0;
}

static int call_scale(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->integer = sql_numeric_scale(arguments[0].text);
    result->is_null = !sql_numeric_is_finite(arguments[0].text);
    return 0;
}

static int call_min_scale(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    return call_scale(call, &(struct sql_value){.text = sql_numeric_trim(arguments[0].text)}, result);
}

static int call_trim_scale(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    result->text = sql_numeric_trim(arguments[0].text);
    return 0;
}

/* low × … × high. Halving the range keeps all but a few products short. */
static int multiply_range(struct sql_call *call, int64_t low, int64_t high, struct kstr *out) {
    if (low >= high) return sql_numeric_from_int128(low, 0, call->arena, out, call->error);

    struct kstr left, right;
    int64_t middle = (low + high) / 2;
    if (multiply_range(call, low, middle, &left) || multiply_range(call, middle + 1, high, &right))
        return OE_INVALID;
    return sql_numeric_multiply(left, right, call->arena, out, call->error);
}

static int call_factorial(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    enum { LARGEST = 32177 }; /* the next has more than SQL_NUMERIC_DIGITS_MAX digits */
    int64_t n = arguments[0].integer;

    if (n < 0) return sql_fail(call->error, "22003", "factorial of a negative number is undefined");
    if (n > LARGEST) return sql_fail(call->error, "22003", "value overflows numeric format");
    if (sql_call_check_cancel(call)) return OE_INVALID;
    return multiply_range(call, 1, n, &result->text);
}

static int check_series(struct sql_call *call, const struct kstr numbers[3]) {
    static const char *const names[] = {"start value", "stop value", "step size"};

    for (int i = 0; i < 3; i++)
        if (!sql_numeric_is_finite(numbers[i]))
            return sql_fail(call->error, "22023", "%s cannot be %s", names[i],
                            sql_numeric_is_nan(numbers[i]) ? "NaN" : "infinity");
    return sql_numeric_sign(numbers[2]) ? 0 : sql_fail(call->error, "22023", "step size cannot equal zero");
}

static int count_series(struct sql_call *call, struct kstr start, struct kstr stop, struct kstr step,
                        int32_t *count) {
    *count = 0;
    if (sql_numeric_compare(start, stop) * sql_numeric_sign(step) > 0) return 0;

    struct kstr steps;
    if (sql_numeric_subtract(stop, start, call->arena, &steps, call->error) ||
        sql_numeric_quotient(steps, step, call->arena, &steps, call->error))
        return OE_INVALID;

    sql_int128 whole;
    if (!sql_numeric_to_int128(steps, 0, &whole) || whole >= SQL_SERIES_MAX)
        return sql_fail(call->error, "54000", "generate_series cannot make more than %d rows",
                        SQL_SERIES_MAX);
    *count = (int32_t)whole + 1;
    return 0;
}

static int call_series(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr start = arguments[0].text, stop = arguments[1].text;
    struct kstr step = call->arguments_n > 2 ? arguments[2].text : KSTR("1");
    int32_t count;
    if (check_series(call, (struct kstr[]){start, stop, step}) ||
        count_series(call, start, stop, step, &count))
        return OE_INVALID;

    struct sql_value *items = arena_calloc(call->arena, (size_t)count + 1, sizeof *items);
    if (!items) return sql_fail_memory(call->error);
    items[0].text = start;
    for (int32_t i = 1; i < count; i++)
        if (call_add(call, (struct sql_value[]){items[i - 1], {.text = step}}, &items[i])) return OE_INVALID;

    result->array.items = items;
    result->array.n = count;
    return 0;
}

#define N SQL_NUMERIC

static const struct sql_function rows[] = {
    {"+", {N, N}, N, call_add},
    {"-", {N, N}, N, call_subtract},
    {"*", {N, N}, N, call_multiply},
    {"/", {N, N}, N, call_divide},
    {"%", {N, N}, N, call_remainder},
    {"^", {N, N}, N, call_power},
    {"+", {N}, N, .engine = "($1)"},
    {"-", {N}, N, call_negate},
    {"@", {N}, N, .engine = "ltrim($1, '-')"},
    {"abs", {N}, N, .engine = "ltrim($1, '-')"},
    {"sign", {N}, N, call_sign},
    {"mod", {N, N}, N, call_remainder},
    {"div", {N, N}, N, call_quotient},
    {"gcd", {N, N}, N, call_gcd},
    {"lcm", {N, N}, N, call_lcm},
    {"round", {N}, N, call_round},
    {"round", {N, SQL_INT4}, N, call_round},
    {"trunc", {N}, N, call_trunc},
    {"trunc", {N, SQL_INT4}, N, call_trunc},
    {"floor", {N}, N, call_floor},
    {"ceil", {N}, N, call_ceil},
    {"ceiling", {N}, N, call_ceil},
    {"scale", {N}, SQL_INT4, call_scale},
    {"min_scale", {N}, SQL_INT4, call_min_scale},
    {"trim_scale", {N}, N, call_trim_scale},
    {"sqrt", {N}, N, call_sqrt},
    {"exp", {N}, N, call_exp},
    {"ln", {N}, N, call_ln},
    {"log", {N}, N, call_log10},
    {"log10", {N}, N, call_log10},
    {"log", {N, N}, N, call_log},
    {"pow", {N, N}, N, call_power},
    {"power", {N, N}, N, call_power},
    {"factorial", {SQL_INT8}, N, call_factorial},
    {"generate_series", {N, N}, N, call_series, .flags = SQL_RETURNS_SET},
    {"generate_series", {N, N, N}, N, call_series, .flags = SQL_RETURNS_SET},
};

const struct sql_function_list sql_numeric_functions = SQL_FUNCTION_LIST(rows);
