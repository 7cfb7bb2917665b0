/* The general aggregates, and the window functions. The engine counts and adds; where PostgreSQL's result has
 * another type or an error, code of our own finishes it. Sums of integers are the engine's 128-bit ones,
 * whose text is that of a numeric. */
#include <math.h>

#include "services/sql/functions/numbers.h"

/* The arguments are a sum and a count. */
static int finish_exact_average(struct sql_call *call, const struct sql_value *arguments,
                                struct sql_value *result) {
    struct kstr count;
    if (sql_numeric_from_int128(arguments[1].integer, 0, call->arena, &count, call->error)) return OE_INVALID;
    return sql_numeric_divide(arguments[0].text, count, call->arena, &result->text, call->error);
}

/* The arguments are a sum, and whether all its terms were finite. */
static int finish_real_sum(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    if (!arguments[1].boolean)
        return sql_give_real(call, arguments[0].real, SQL_MAY_BE_INFINITE | SQL_MAY_BE_ZERO, result);
    if (isnan(arguments[0].real)) return sql_fail_overflow(call); /* in two threads, in both directions */
    return sql_give_real(call, arguments[0].real, SQL_MAY_BE_ZERO, result);
}

/* The arguments are those of finish_real_sum, and a count. */
static int finish_real_average(struct sql_call *call, const struct sql_value *arguments,
                               struct sql_value *result) {
    if (finish_real_sum(call, arguments, result)) return OE_INVALID;

    result->real /= (double)arguments[2].integer;
    return 0;
}

#define INTEGER_SUM "CAST(sum{$1} AS VARCHAR)"
#define REAL_SUM "sum{$1}; bool_and{isfinite($1)}"

// clang-format off
#define AGGREGATE(name, T, R, engine) {name, {T}, R, NULL, engine, SQL_AGGREGATE}
#define EXTREMES(T) AGGREGATE("min", T, T, "min{$1}"), AGGREGATE("max", T, T, "max{$1}")
#define BITS(T)                                                                                              \
    AGGREGATE("bit_and", T, T, "bit_and{$1}"),                                                               \
    AGGREGATE("bit_or", T, T, "bit_or{$1}"),                                                                 \
    AGGREGATE("bit_xor", T, T, "bit_xor{$1}")
#define EXACT_AVERAGE(T, sum)                                                                                \
    {"avg", {T}, SQL_NUMERIC, finish_exact_average, sum "; count{$1}", SQL_AGGREGATE, {SQL_NUMERIC, SQL_INT8}}
#define REAL_ROWS(T)                                                                                         \
    {"sum", {T}, T, finish_real_sum, REAL_SUM, SQL_AGGREGATE, {SQL_FLOAT8, SQL_BOOL}},                       \
    {"avg", {T}, SQL_FLOAT8, finish_real_average, REAL_SUM "; count{$1}", SQL_AGGREGATE,                     \
     {SQL_FLOAT8, SQL_BOOL, SQL_INT8}}
#define NEIGHBOURS(name)                                                                                     \
    {name, {SQL_ANYELEMENT}, SQL_ANYELEMENT, NULL, name "{$1}", SQL_WINDOW},                                 \
    {name, {SQL_ANYELEMENT, SQL_INT4}, SQL_ANYELEMENT, NULL, name "{$1, $2}", SQL_WINDOW},                   \
    {name, {SQL_ANYELEMENT, SQL_INT4, SQL_ANYELEMENT}, SQL_ANYELEMENT, NULL, name "{$1, $2, $3}", SQL_WINDOW}

static const struct sql_function rows[] = {
    AGGREGATE("count", SQL_ANY, SQL_INT8, "count{$1}"),
    AGGREGATE("sum", SQL_INT2, SQL_INT8, "CAST(sum{$1} AS BIGINT)"),
    AGGREGATE("sum", SQL_INT4, SQL_INT8, "CAST(sum{$1} AS BIGINT)"),
    AGGREGATE("sum", SQL_INT8, SQL_NUMERIC, INTEGER_SUM),
    AGGREGATE("sum", SQL_NUMERIC, SQL_NUMERIC, "ottla_numeric_sum{$1}"),
    EXACT_AVERAGE(SQL_INT2, INTEGER_SUM),
    EXACT_AVERAGE(SQL_INT4, INTEGER_SUM),
    EXACT_AVERAGE(SQL_INT8, INTEGER_SUM),
    EXACT_AVERAGE(SQL_NUMERIC, "ottla_numeric_sum{$1}"),
    REAL_ROWS(SQL_FLOAT4),
    REAL_ROWS(SQL_FLOAT8),

    /* For the types that need a sort key, the compiler prints these itself. */
    EXTREMES(SQL_INT2), EXTREMES(SQL_INT4), EXTREMES(SQL_INT8), EXTREMES(SQL_OID),
    EXTREMES(SQL_FLOAT4), EXTREMES(SQL_FLOAT8), EXTREMES(SQL_NUMERIC),
    EXTREMES(SQL_TEXT), EXTREMES(SQL_BPCHAR), EXTREMES(SQL_ANYARRAY),
    EXTREMES(SQL_DATE), EXTREMES(SQL_TIME), EXTREMES(SQL_TIMESTAMP), EXTREMES(SQL_TIMESTAMPTZ),
    EXTREMES(SQL_INTERVAL),

    AGGREGATE("bool_and", SQL_BOOL, SQL_BOOL, "bool_and{$1}"),
    AGGREGATE("every", SQL_BOOL, SQL_BOOL, "bool_and{$1}"),
    AGGREGATE("bool_or", SQL_BOOL, SQL_BOOL, "bool_or{$1}"),
    BITS(SQL_INT2), BITS(SQL_INT4), BITS(SQL_INT8),

    AGGREGATE("array_agg", SQL_ANYNONARRAY, SQL_ANYARRAY, "list{$1}"),
    AGGREGATE("array_agg", SQL_ANYARRAY, SQL_ANYARRAY,
              "CASE WHEN count{$1} < 0 THEN min{$1}"
              " ELSE error('0A000: arrays of more than one dimension are not supported') END"),
    {"string_agg", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, NULL, "string_agg{$1, coalesce($2, '')}", SQL_AGGREGATE},
    {"string_agg", {SQL_BYTEA, SQL_BYTEA}, SQL_BYTEA, NULL,
     "unhex(string_agg{hex($1), coalesce(hex($2), '')})", SQL_AGGREGATE},

    {"row_number", {0}, SQL_INT8, NULL, "row_number{}", SQL_WINDOW},
    {"rank", {0}, SQL_INT8, NULL, "rank{}", SQL_WINDOW},
    {"dense_rank", {0}, SQL_INT8, NULL, "dense_rank{}", SQL_WINDOW},
    {"percent_rank", {0}, SQL_FLOAT8, NULL, "percent_rank{}", SQL_WINDOW},
    {"cume_dist", {0}, SQL_FLOAT8, NULL, "cume_dist{}", SQL_WINDOW},
    {"ntile", {SQL_INT4}, SQL_INT4, NULL,
     "CAST(ntile{CASE WHEN $1 <= 0 THEN error('22014: argument of ntile must be greater than zero')"
     " ELSE $1 END} AS INTEGER)", SQL_WINDOW},
    NEIGHBOURS("lag"),
    NEIGHBOURS("lead"),
    {"first_value", {SQL_ANYELEMENT}, SQL_ANYELEMENT, NULL, "first_value{$1}", SQL_WINDOW},
    {"last_value", {SQL_ANYELEMENT}, SQL_ANYELEMENT, NULL, "last_value{$1}", SQL_WINDOW},
    {"nth_value", {SQL_ANYELEMENT, SQL_INT4}, SQL_ANYELEMENT, NULL,
     "nth_value{$1, CASE WHEN $2 <= 0 THEN error('22016: argument of nth_value must be greater than zero')"
     " ELSE $2 END}", SQL_WINDOW},
};
// clang-format on

const struct sql_function_list sql_aggregate_functions = SQL_FUNCTION_LIST(rows);
