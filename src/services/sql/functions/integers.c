/* The operators and functions of int2, int4 and int8. There are none for mixed widths: the compiler widens
 * the narrower argument, which gives the same type and value. */
#include "services/sql/functions/numbers.h"

int sql_give_integer(struct sql_call *call, sql_int128 integer, struct sql_value *result) {
    int64_t largest = INT64_MAX;
    if (call->result.oid == SQL_INT2) largest = INT16_MAX;
    if (call->result.oid == SQL_INT4) largest = INT32_MAX;
    if (integer > largest || integer < -largest - 1) return sql_fail_range(call);

    result->integer = (int64_t)integer;
    return 0;
}

/* The engine fails on the smallest integer % -1. */
static int modulo(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t divisor = arguments[1].integer;
    if (!divisor) return sql_fail_division(call);

    result->integer = divisor == -1 ? 0 : arguments[0].integer % divisor;
    return 0;
}

/* PostgreSQL leaves a shift to the processor, which takes its count modulo 32 or 64. */
static int shift_count(const struct sql_call *call, const struct sql_value *count) {
    return (int)(count->integer & (call->result.oid == SQL_INT8 ? 63 : 31));
}

static int shift_left(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    uint64_t bits = (uint64_t)arguments[0].integer << shift_count(call, &arguments[1]);

    switch (call->result.oid) {
    case SQL_INT2: result->integer = (int16_t)bits; break;
    case SQL_INT4: result->integer = (int32_t)bits; break;
    default: result->integer = (int64_t)bits;
    }
    return 0;
}

static int shift_right(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->integer = arguments[0].integer >> shift_count(call, &arguments[1]);
    return 0;
}

static uint64_t magnitude_of(int64_t integer) { return integer < 0 ? -(uint64_t)integer : (uint64_t)integer; }

static uint64_t greatest_divisor(uint64_t a, uint64_t b) {
    while (b) {
        uint64_t rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

static int gcd(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    uint64_t a = magnitude_of(arguments[0].integer), b = magnitude_of(arguments[1].integer);
    return sql_give_integer(call, greatest_divisor(a, b), result);
}

static int lcm(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    uint64_t a = magnitude_of(arguments[0].integer), b = magnitude_of(arguments[1].integer);
    return sql_give_integer(call, a && b ? (sql_int128)(a / greatest_divisor(a, b)) * b : 0, result);
}

#define QUOTE(number) #number
#define TEXT_OF(number) QUOTE(number)
#define SERIES_MAX TEXT_OF(SQL_SERIES_MAX)

/* The engine makes a list of BIGINTs, in a third of the memory that our values would take. The checks are
 * inside its call: it folds a call with constants even in a branch that is never taken. */
// clang-format off
#define SERIES(step)                                                                                         \
    "generate_series(CAST($1 AS BIGINT), CAST(CASE"                                                          \
    " WHEN " step " = 0 AND ($1 <= $2) IS NOT NULL THEN error('22023: step size cannot equal zero')"         \
    " WHEN (CAST($2 AS HUGEINT) - $1) // nullif(" step ", 0) >= " SERIES_MAX                                 \
    " THEN error('54000: generate_series cannot make more than " SERIES_MAX " rows')"                        \
    " ELSE $2 END AS BIGINT), CAST(" step " AS BIGINT))"

#define INTEGER_ROWS(T)                                                                                      \
    {"+", {T, T}, T, .engine = "($1 + $2)"},                                                                 \
    {"-", {T, T}, T, .engine = "($1 - $2)"},                                                                 \
    {"*", {T, T}, T, .engine = "($1 * $2)"},                                                                 \
    {"/", {T, T}, T, .engine = "($1 // $2)"},                                                                \
    {"%", {T, T}, T, modulo},                                                                                \
    {"mod", {T, T}, T, modulo},                                                                              \
    {"+", {T}, T, .engine = "($1)"},                                                                         \
    {"-", {T}, T, .engine = "(- $1)"},                                                                       \
    {"@", {T}, T, .engine = "abs($1)"},                                                                      \
    {"abs", {T}, T, .engine = "abs($1)"},                                                                    \
    {"&", {T, T}, T, .engine = "($1 & $2)"},                                                                 \
    {"|", {T, T}, T, .engine = "($1 | $2)"},                                                                 \
    {"#", {T, T}, T, .engine = "xor($1, $2)"},                                                               \
    {"~", {T}, T, .engine = "(~ $1)"},                                                                       \
    {"<<", {T, SQL_INT4}, T, shift_left},                                                                    \
    {">>", {T, SQL_INT4}, T, shift_right}
// clang-format on

static const struct sql_function rows[] = {
    INTEGER_ROWS(SQL_INT2),
    INTEGER_ROWS(SQL_INT4),
    INTEGER_ROWS(SQL_INT8),
    {"gcd", {SQL_INT4, SQL_INT4}, SQL_INT4, gcd},
    {"gcd", {SQL_INT8, SQL_INT8}, SQL_INT8, gcd},
    {"lcm", {SQL_INT4, SQL_INT4}, SQL_INT4, lcm},
    {"lcm", {SQL_INT8, SQL_INT8}, SQL_INT8, lcm},
    {"generate_series",
     {SQL_INT4, SQL_INT4},
     SQL_INT4,
     NULL,
     "CAST(" SERIES("1") " AS INTEGER[])",
     SQL_RETURNS_SET},
    {"generate_series",
     {SQL_INT4, SQL_INT4, SQL_INT4},
     SQL_INT4,
     NULL,
     "CAST(" SERIES("$3") " AS INTEGER[])",
     SQL_RETURNS_SET},
    {"generate_series", {SQL_INT8, SQL_INT8}, SQL_INT8, NULL, SERIES("1"), SQL_RETURNS_SET},
    {"generate_series", {SQL_INT8, SQL_INT8, SQL_INT8}, SQL_INT8, NULL, SERIES("$3"), SQL_RETURNS_SET},
};

const struct sql_function_list sql_integer_functions = SQL_FUNCTION_LIST(rows);
