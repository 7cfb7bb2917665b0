/* The operators and functions of float4 and float8, except for trigonometry.
 *
 * Arithmetic is our own code, since the engine overflows to infinity and underflows to zero where PostgreSQL
 * fails. A float4 is calculated as a float8 and then rounded, which for these operations gives the same. */
#include <math.h>

#include "services/sql/functions/numbers.h"

int sql_give_real(struct sql_call *call, double real, unsigned may_be, struct sql_value *result) {
    result->real = call->result.oid == SQL_FLOAT4 ? (float)real : real;

    if (isinf(result->real) && !(may_be & SQL_MAY_BE_INFINITE)) return sql_fail_overflow(call);
    if (result->real == 0 && !(may_be & SQL_MAY_BE_ZERO))
        return sql_fail(call->error, "22003", "value out of range: underflow");
    return 0;
}

static unsigned infinite_if(bool condition) { return condition ? SQL_MAY_BE_INFINITE : 0; }
static unsigned zero_if(bool condition) { return condition ? SQL_MAY_BE_ZERO : 0; }

/* For a function that keeps infinity and zero. */
static unsigned like(double x) { return infinite_if(isinf(x)) | zero_if(x == 0); }

/* ---- operators ---- */

static int add(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    double a = arguments[0].real, b = arguments[1].real;
    return sql_give_real(call, a + b, like(a) | like(b) | SQL_MAY_BE_ZERO, result);
}

static int subtract(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    double a = arguments[0].real, b = arguments[1].real;
    return sql_give_real(call, a - b, like(a) | like(b) | SQL_MAY_BE_ZERO, result);
}

static int multiply(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    double a = arguments[0].real, b = arguments[1].real;
    return sql_give_real(call, a * b, like(a) | like(b), result);
}

static int divide(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    double a = arguments[0].real, b = arguments[1].real;
    if (b == 0 && !isnan(a)) return sql_fail_division(call);
    return sql_give_real(call, a / b, like(a) | zero_if(isinf(b)), result);
}

static int negate(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->real = -arguments[0].real;
    return 0;
}

static int power(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    double a = arguments[0].real, b = arguments[1].real;
    if (a == 0 && b < 0)
        return sql_fail(call->error, "2201F", "zero raised to a negative power is undefined");
    if (a < 0 && !isnan(b) && floor(b) != b)
        return sql_fail(call->error, "2201F",
                        "a negative number raised to a non-integer power yields a complex result");

    unsigned may_be = isinf(a) || isinf(b) ? SQL_MAY_BE_INFINITE | SQL_MAY_BE_ZERO : zero_if(a == 0);
    return sql_give_real(call, pow(a, b), may_be, result);
}

/* ---- functions ---- */

/* Defines code of one argument x that cannot fail in another way than by its result. */
#define REAL_FUNCTION(name, expression, may_be)                                                              \
    static int name(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {    \
        double x = arguments[0].real;                                                                        \
        return sql_give_real(call, expression, may_be, result);                                              \
    }

REAL_FUNCTION(round_to_even, rint(x), like(x) | SQL_MAY_BE_ZERO)
REAL_FUNCTION(round_to_zero, trunc(x), like(x) | SQL_MAY_BE_ZERO)
REAL_FUNCTION(round_up, ceil(x), like(x) | SQL_MAY_BE_ZERO)
REAL_FUNCTION(round_down, floor(x), like(x) | SQL_MAY_BE_ZERO)
REAL_FUNCTION(absolute, fabs(x), like(x))
REAL_FUNCTION(sign, (x > 0) - (x < 0), SQL_MAY_BE_ZERO)
REAL_FUNCTION(cube_root, cbrt(x), like(x))
REAL_FUNCTION(exponential, exp(x), infinite_if(isinf(x)) | zero_if(isinf(x)))
REAL_FUNCTION(to_degrees, x / (M_PI / 180), like(x))
REAL_FUNCTION(to_radians, (M_PI / 180) * x, like(x))

static int square_root(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (arguments[0].real < 0)
        return sql_fail(call->error, "2201F", "cannot take square root of a negative number");

    result->real = sqrt(arguments[0].real);
    return 0;
}

static int give_logarithm(struct sql_call *call, double (*logarithm)(double), double x,
                          struct sql_value *result) {
    if (x <= 0)
        return sql_fail(call->error, "2201E", "cannot take logarithm of %s",
                        x == 0 ? "zero" : "a negative number");

    result->real = logarithm(x);
    return 0;
}

static int natural_logarithm(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    return give_logarithm(call, log, arguments[0].real, result);
}

static int decimal_logarithm(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    return give_logarithm(call, log10, arguments[0].real, result);
}

static int pi(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->real = M_PI;
    return 0;
}

#define F4 SQL_FLOAT4
#define F8 SQL_FLOAT8

// clang-format off
#define ARITHMETIC_ROWS(A, B, R)                                                                             \
    {"+", {A, B}, R, add}, {"-", {A, B}, R, subtract}, {"*", {A, B}, R, multiply}, {"/", {A, B}, R, divide}
#define SIGN_ROWS(T)                                                                                         \
    {"+", {T}, T, .engine = "($1)"}, {"-", {T}, T, negate}, {"@", {T}, T, absolute}, {"abs", {T}, T, absolute}
// clang-format on

static const struct sql_function rows[] = {
    /* The mixed rows make a float4 with an integer or a numeric a float8. */
    ARITHMETIC_ROWS(F4, F4, F4),
    ARITHMETIC_ROWS(F4, F8, F8),
    ARITHMETIC_ROWS(F8, F4, F8),
    ARITHMETIC_ROWS(F8, F8, F8),
    SIGN_ROWS(F4),
    SIGN_ROWS(F8),
    {"^", {F8, F8}, F8, power},
    {"pow", {F8, F8}, F8, power},
    {"power", {F8, F8}, F8, power},
    {"round", {F8}, F8, round_to_even},
    {"trunc", {F8}, F8, round_to_zero},
    {"ceil", {F8}, F8, round_up},
    {"ceiling", {F8}, F8, round_up},
    {"floor", {F8}, F8, round_down},
    {"sign", {F8}, F8, sign},
    {"|/", {F8}, F8, square_root},
    {"sqrt", {F8}, F8, square_root},
    {"||/", {F8}, F8, cube_root},
    {"cbrt", {F8}, F8, cube_root},
    {"exp", {F8}, F8, exponential},
    {"ln", {F8}, F8, natural_logarithm},
    {"log", {F8}, F8, decimal_logarithm},
    {"log10", {F8}, F8, decimal_logarithm},
    {"degrees", {F8}, F8, to_degrees},
    {"radians", {F8}, F8, to_radians},
    {"pi", {0}, F8, pi},
    {"random", {0}, F8, .engine = "random()", .flags = SQL_VOLATILE},
};

const struct sql_function_list sql_float_functions = SQL_FUNCTION_LIST(rows);
