/* The aggregates of statistics: variance, regression, percentiles and mode.
 *
 * The variance of integers and numerics is exact, from their count, their sum and the sum of their squares.
 * That of floats is the engine's, whose last digits depend on the order of the rows, as PostgreSQL's do. */
#include <math.h>

#include "services/sql/functions/numbers.h"

/* ---- variance ---- */

/* Only "stddev" and "variance" end in neither _pop nor _samp; they mean the sample's. */
static bool is_of_sample(const struct sql_call *call) { return !strstr(call->function->name, "_pop"); }
static bool is_deviation(const struct sql_call *call) { return strstr(call->function->name, "stddev"); }

/* The arguments are the count n, the sum and the sum of the squares. The variance is (n × squares - sum²) ÷
 * (n × (n - 1)), or ÷ n². */
static int finish_exact_variance(struct sql_call *call, const struct sql_value *arguments,
                                 struct sql_value *result) {
    int64_t n = arguments[0].integer, freedom = n - is_of_sample(call);
    result->is_null = freedom <= 0;
    if (result->is_null) return 0;

    struct arena *arena = call->arena;
    struct kstr count, divisor, square, spread;
    if (sql_numeric_from_int128(n, 0, arena, &count, call->error) ||
        sql_numeric_from_int128((sql_int128)n * freedom, 0, arena, &divisor, call->error) ||
        sql_numeric_multiply(arguments[1].text, arguments[1].text, arena, &square, call->error) ||
        sql_numeric_multiply(count, arguments[2].text, arena, &spread, call->error) ||
        sql_numeric_subtract(spread, square, arena, &spread, call->error))
        return OE_INVALID;

    if (!sql_numeric_is_finite(spread) || sql_numeric_sign(spread) <= 0) {
        result->text = sql_numeric_is_finite(spread) ? KSTR("0") : KSTR("NaN");
        return 0;
    }
    if (sql_numeric_divide(spread, divisor, arena, &result->text, call->error)) return OE_INVALID;
    return is_deviation(call) ? sql_numeric_sqrt_same_scale(result->text, arena, &result->text, call->error)
                              : 0;
}

static int add_with_square(struct sql_call *call, struct kstr number, struct sql_numeric_sum sums[2]) {
    uint64_t memory[32];
    struct arena scratch;
    arena_init_with(&scratch, memory, sizeof memory, 1 << 20);

    struct kstr square = {0};
    int err = sql_call_check_cancel(call);
    if (!err) err = sql_numeric_sum_add(&sums[0], number, call->error);
    if (!err) err = sql_numeric_multiply(number, number, &scratch, &square, call->error);
    if (!err) err = sql_numeric_sum_add(&sums[1], square, call->error);
    arena_free(&scratch);
    return err;
}

/* The argument is the list of all values, since the engine cannot square a numeric. */
static int finish_numeric_variance(struct sql_call *call, const struct sql_value *arguments,
                                   struct sql_value *result) {
    struct sql_numeric_sum sums[2] = {{0}};
    struct sql_value totals[3] = {{.integer = 0}};
    int err = 0;

    for (int32_t i = 0; !err && i < arguments[0].array.n; i++) {
        const struct sql_value *item = &arguments[0].array.items[i];
        if (item->is_null) continue;
        totals[0].integer++;
        err = add_with_square(call, item->text, sums);
    }
    for (int i = 0; i < 2; i++) {
        if (!err) err = sql_numeric_sum_result(&sums[i], call->arena, &totals[i + 1].text, call->error);
        sql_numeric_sum_free(&sums[i]);
    }
    return err ? err : finish_exact_variance(call, totals, result);
}

/* The arguments are the engine's variance, and whether all values were finite. */
static int finish_real_variance(struct sql_call *call, const struct sql_value *arguments,
                                struct sql_value *result) {
    double variance = arguments[1].boolean ? arguments[0].real : NAN;
    if (arguments[1].boolean && !isfinite(variance)) return sql_fail_overflow(call);

    result->real = is_deviation(call) ? sqrt(variance) : variance;
    return 0;
}

/* ---- percentiles and mode: the compiler has the engine sort each list ---- */

/* Moves the values that are not null together. NULL: there is no memory. */
static const struct sql_value *drop_nulls(struct sql_call *call, const struct sql_value *array, int32_t *n) {
    struct sql_value *items = arena_calloc(call->arena, (size_t)array->array.n + 1, sizeof *items);

    *n = 0;
    for (int32_t i = 0; items && i < array->array.n; i++)
        if (!array->array.items[i].is_null) items[(*n)++] = array->array.items[i];
    return items;
}

/* Calls the code of an operator that takes an interval and the type `right`. */
static int call_interval_operator(struct sql_call *call, const char *name, struct sql_value a, uint32_t right,
                                  struct sql_value b, struct sql_value *result) {
    for (int i = 0; i < sql_interval_functions.n; i++) {
        const struct sql_function *row = &sql_interval_functions.rows[i];
        if (strcmp(row->name, name) || row->arguments[0] != SQL_INTERVAL || row->arguments[1] != right)
            continue;

        struct sql_call part = {row, row->arguments, 2,           sql_type_of(SQL_INTERVAL),
                                0,   call->context,  call->arena, call->error};
        return row->code(&part, (struct sql_value[]){a, b}, result);
    }
    return sql_fail(call->error, "XX000", "intervals have no operator %s", name);
}

/* The arguments are the values below and above a position, and that position, counted from 0. */
static int finish_percentile(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    struct sql_value below = arguments[0], above = arguments[1];
    double share = arguments[2].real - floor(arguments[2].real);
    *result = below;
    if (share == 0) return 0;

    if (call->function->arguments[1] == SQL_FLOAT8) {
        result->real = below.real + share * (above.real - below.real);
        return 0;
    }
    if (call_interval_operator(call, "-", above, SQL_INTERVAL, below, result) ||
        call_interval_operator(call, "*", *result, SQL_FLOAT8, (struct sql_value){.real = share}, result))
        return OE_INVALID;
    return call_interval_operator(call, "+", *result, SQL_INTERVAL, below, result);
}

/* The arguments are the sorted values, and an array of fractions. */
static int finish_percentiles(struct sql_call *call, const struct sql_value *arguments,
                              struct sql_value *result) {
    bool is_continuous = strstr(call->function->name, "_cont");
    int32_t n, count = arguments[1].array.n;
    const struct sql_value *sorted = drop_nulls(call, &arguments[0], &n);
    struct sql_value *items = arena_calloc(call->arena, (size_t)count + 1, sizeof *items);
    if (!sorted || !items) return sql_fail_memory(call->error);

    for (int32_t i = 0; n > 0 && i < count; i++) {
        items[i].is_null = arguments[1].array.items[i].is_null;
        if (items[i].is_null) continue;

        double fraction = arguments[1].array.items[i].real, place = fraction * (n - 1);
        if (!(fraction >= 0 && fraction <= 1))
            return sql_fail(call->error, "22003", "percentile value %g is not between 0 and 1", fraction);

        if (is_continuous) {
            struct sql_value around[] = {
                sorted[(int32_t)place], sorted[(int32_t)ceil(place)], {.real = place}};
            if (finish_percentile(call, around, &items[i])) return OE_INVALID;
        } else {
            items[i] = sorted[(int32_t)fmax(ceil(fraction * n), 1) - 1];
        }
    }

    *result = (struct sql_value){.array = {items, count}, .is_null = n == 0};
    return 0;
}

/* The argument is the sorted values. The result is the first value of their longest run. */
static int finish_mode(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    const struct sql_value *items = arguments[0].array.items, *first = NULL;
    int32_t length = 0, longest = 0;
    *result = SQL_NULL;

    for (int32_t i = 0; i < arguments[0].array.n; i++) {
        if (items[i].is_null) continue;

        int order = 1;
        if (first && sql_compare_values(call, call->result.oid, first, &items[i], &order)) return OE_INVALID;
        if (order) {
            first = &items[i];
            length = 0;
        }
        if (++length > longest) {
            longest = length;
            *result = *first;
        }
    }
    return 0;
}

#define F8 SQL_FLOAT8
#define ORDERED (SQL_AGGREGATE | SQL_ORDERED_SET)

/* The square of an int8 fits into 128 bits, but a sum of them does not. */
#define SUMS(squares) "count{$1}; CAST(sum{$1} AS VARCHAR); " squares
#define SMALL_SUMS SUMS("CAST(sum{CAST($1 AS BIGINT) * $1} AS VARCHAR)")
#define LARGE_SUMS SUMS("ottla_numeric_sum{CAST(CAST($1 AS HUGEINT) * $1 AS VARCHAR)}")

/* The second term makes these NaN if a row is not finite. So they are infinite only after an overflow. */
#define NO_OVERFLOW(sum)                                                                                     \
    "(CASE WHEN isinf(" sum ") THEN error('22003: value out of range: overflow') ELSE " sum " END)"
#define SXX NO_OVERFLOW("regr_sxx{$1, $2} + 0 * regr_avgx{$1, $2}")
#define SYY NO_OVERFLOW("regr_syy{$1, $2} + 0 * regr_avgy{$1, $2}")
#define SXY "regr_sxy{$1, $2}"

/* A single percentile stays in the engine, which holds many more values than our code can. */
#define FRACTION                                                                                             \
    "(CASE WHEN $1 < 0 OR $1 > 1 THEN error('22003: percentile value ' || CAST($1 AS VARCHAR)"               \
    " || ' is not between 0 and 1') ELSE $1 END)"
#define PLACE "(" FRACTION " * (count{$2} - 1))"
#define VALUE_AT(place)                                                                                      \
    "list_extract(list_filter(list{$2}, lambda v: v IS NOT NULL), CAST(" place " AS BIGINT))"

// clang-format off
#define EXACT_VARIANCE(name, T, sums)                                                                        \
    {name, {T}, SQL_NUMERIC, finish_exact_variance, sums, SQL_AGGREGATE, {SQL_INT8, SQL_NUMERIC, SQL_NUMERIC}}
#define REAL_VARIANCE(name, T, variance)                                                                     \
    {name, {T}, F8, finish_real_variance, variance "{$1}; bool_and{isfinite($1)}", SQL_AGGREGATE,            \
     {F8, SQL_BOOL}}
#define VARIANCE(name, variance)                                                                             \
    EXACT_VARIANCE(name, SQL_INT2, SMALL_SUMS),                                                              \
    EXACT_VARIANCE(name, SQL_INT4, SMALL_SUMS),                                                              \
    EXACT_VARIANCE(name, SQL_INT8, LARGE_SUMS),                                                              \
    {name, {SQL_NUMERIC}, SQL_NUMERIC, finish_numeric_variance, "list{$1}", SQL_AGGREGATE,                   \
     {SQL_NUMERIC_ARRAY}},                                                                                   \
    REAL_VARIANCE(name, SQL_FLOAT4, variance),                                                               \
    REAL_VARIANCE(name, F8, variance)
#define CONTINUOUS(T, ARRAY)                                                                                 \
    {"percentile_cont", {F8, T}, T, finish_percentile,                                                       \
     VALUE_AT("floor(" PLACE ") + 1") "; " VALUE_AT("ceil(" PLACE ") + 1") "; " PLACE, ORDERED, {T, T, F8}}, \
    {"percentile_cont", {SQL_FLOAT8_ARRAY, T}, ARRAY, finish_percentiles, "list{$2}; $1", ORDERED,           \
     {ARRAY, SQL_FLOAT8_ARRAY}}
#define REGRESSION(name, engine) {name, {F8, F8}, F8, NULL, engine, SQL_AGGREGATE}

static const struct sql_function rows[] = {
    VARIANCE("variance", "var_samp"),
    VARIANCE("var_samp", "var_samp"),
    VARIANCE("var_pop", "var_pop"),
    VARIANCE("stddev", "var_samp"),
    VARIANCE("stddev_samp", "var_samp"),
    VARIANCE("stddev_pop", "var_pop"),

    {"regr_count", {F8, F8}, SQL_INT8, NULL, "CAST(regr_count{$1, $2} AS BIGINT)", SQL_AGGREGATE},
    REGRESSION("regr_avgx", "regr_avgx{$1, $2}"),
    REGRESSION("regr_avgy", "regr_avgy{$1, $2}"),
    REGRESSION("regr_sxx", SXX),
    REGRESSION("regr_syy", SYY),
    REGRESSION("regr_sxy", SXY),
    REGRESSION("covar_pop", "covar_pop{$1, $2}"),
    REGRESSION("covar_samp", "covar_samp{$1, $2}"),
    REGRESSION("corr", "(" SXY " / sqrt(nullif(" SXX ", 0) * nullif(" SYY ", 0)))"),
    REGRESSION("regr_slope", "(" SXY " / nullif(" SXX ", 0))"),
    REGRESSION("regr_intercept", "(regr_avgy{$1, $2} - regr_avgx{$1, $2} * " SXY " / nullif(" SXX ", 0))"),
    REGRESSION("regr_r2", "CASE WHEN " SXX " = 0 THEN NULL WHEN " SYY " = 0 THEN 1"
                          " ELSE " SXY " * " SXY " / (" SXX " * " SYY ") END"),

    CONTINUOUS(F8, SQL_FLOAT8_ARRAY),
    CONTINUOUS(SQL_INTERVAL, SQL_INTERVAL_ARRAY),
    {"percentile_disc", {F8, SQL_ANYELEMENT}, SQL_ANYELEMENT, NULL,
     VALUE_AT("ceil(" FRACTION " * count{$2}) + CAST($1 = 0 AS INTEGER)"), ORDERED},
    {"percentile_disc", {SQL_FLOAT8_ARRAY, SQL_ANYELEMENT}, SQL_ANYARRAY, finish_percentiles, "list{$2}; $1",
     ORDERED, {SQL_ANYARRAY, SQL_FLOAT8_ARRAY}},
    {"mode", {SQL_ANYELEMENT}, SQL_ANYELEMENT, finish_mode, "list{$1}", ORDERED, {SQL_ANYARRAY}},
};
// clang-format on

const struct sql_function_list sql_statistical_functions = SQL_FUNCTION_LIST(rows);
