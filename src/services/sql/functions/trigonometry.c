/* Trigonometric and hyperbolic functions.
 *
 * Those in degrees are exact where school has taught the result: sind(30) is 0.5, and tand(45) is 1. For
 * that, an angle is folded into the first quadrant, and the result is scaled by the library's own at 30, 45
 * or 60 degrees. */
#include <math.h>

#include "services/sql/functions/numbers.h"

/* The compiler must not calculate the scales itself: its last bit may differ from the library's. */
static double at_run_time(double x) {
    volatile double copy = x;
    return copy;
}

static double radians_of(double degrees) { return at_run_time(degrees) * (M_PI / 180); }

/* x is from 0 to 30 degrees. */
static double small_sine(double x) { return sin(radians_of(x)) / sin(radians_of(30)) / 2; }
/* x is from 0 to 60 degrees. */
static double small_cosine(double x) { return 1 - (1 - cos(radians_of(x))) / (1 - cos(radians_of(60))) / 2; }

/* An angle in the first quadrant, with the signs that the whole angle gives its sine and cosine. */
struct folded {
    double angle;
    int sine_sign, cosine_sign;
};

static struct folded fold(double degrees) {
    double rest = fmod(degrees, 360);
    struct folded folded = {rest < 0 ? -rest : rest, rest < 0 ? -1 : 1, 1};

    if (folded.angle > 180) {
        folded.angle = 360 - folded.angle;
        folded.sine_sign = -folded.sine_sign;
    }
    if (folded.angle > 90) {
        folded.angle = 180 - folded.angle;
        folded.cosine_sign = -1;
    }
    return folded;
}

static double sine_of_degrees(double x) {
    struct folded f = fold(x);
    return f.sine_sign * (f.angle <= 30 ? small_sine(f.angle) : small_cosine(90 - f.angle));
}

static double cosine_of_degrees(double x) {
    struct folded f = fold(x);
    return f.cosine_sign * (f.angle <= 60 ? small_cosine(f.angle) : small_sine(90 - f.angle));
}

/* Adding 0 takes the sign from a zero. */
static double tangent_of_degrees(double x) {
    return sine_of_degrees(x) / cosine_of_degrees(x) / (sine_of_degrees(45) / cosine_of_degrees(45)) + 0.0;
}

static double cotangent_of_degrees(double x) {
    return cosine_of_degrees(x) / sine_of_degrees(x) / (cosine_of_degrees(45) / sine_of_degrees(45)) + 0.0;
}

/* x is from 0 to 0.5. */
static double small_arcsine(double x) { return asin(x) / asin(at_run_time(0.5)) * 30; }
/* x is from 0.5 to 1. */
static double large_arccosine(double x) { return acos(x) / acos(at_run_time(0.5)) * 60; }

static double arcsine_in_degrees(double x) {
    double size = fabs(x);
    return copysign(size <= 0.5 ? small_arcsine(size) : 90 - large_arccosine(size), x);
}

static double arccosine_in_degrees(double x) {
    return x > 0.5 ? large_arccosine(x) : 90 - arcsine_in_degrees(x);
}

static double degrees_of_arctangent(double radians) { return radians / atan(at_run_time(1)) * 45; }

/* Defines code of one argument x, which must not be outside. NaN never is. */
#define REAL_FUNCTION(name, expression, is_outside)                                                          \
    static int name(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {    \
        double x = arguments[0].real;                                                                        \
        if (is_outside) return sql_fail(call->error, "22003", "input is out of range");                      \
        result->real = isnan(x) ? NAN : (expression);                                                        \
        return 0;                                                                                            \
    }

REAL_FUNCTION(call_sin, sin(x), isinf(x))
REAL_FUNCTION(call_cos, cos(x), isinf(x))
REAL_FUNCTION(call_tan, tan(x), isinf(x))
REAL_FUNCTION(call_cot, 1 / tan(x), isinf(x))
REAL_FUNCTION(call_asin, asin(x), fabs(x) > 1)
REAL_FUNCTION(call_acos, acos(x), fabs(x) > 1)
REAL_FUNCTION(call_atan, atan(x), false)
REAL_FUNCTION(call_atan2, atan2(x, arguments[1].real), false)
REAL_FUNCTION(call_sind, sine_of_degrees(x), isinf(x))
REAL_FUNCTION(call_cosd, cosine_of_degrees(x), isinf(x))
REAL_FUNCTION(call_tand, tangent_of_degrees(x), isinf(x))
REAL_FUNCTION(call_cotd, cotangent_of_degrees(x), isinf(x))
REAL_FUNCTION(call_asind, arcsine_in_degrees(x), fabs(x) > 1)
REAL_FUNCTION(call_acosd, arccosine_in_degrees(x), fabs(x) > 1)
REAL_FUNCTION(call_atand, degrees_of_arctangent(atan(x)), false)
REAL_FUNCTION(call_atan2d, degrees_of_arctangent(atan2(x, arguments[1].real)), false)
REAL_FUNCTION(call_sinh, sinh(x), false)
REAL_FUNCTION(call_cosh, cosh(x), false)
REAL_FUNCTION(call_tanh, tanh(x), false)
REAL_FUNCTION(call_asinh, asinh(x), false)
REAL_FUNCTION(call_acosh, acosh(x), x < 1)
REAL_FUNCTION(call_atanh, atanh(x), fabs(x) > 1)

#define ROW(name)                                                                                            \
    { #name, {SQL_FLOAT8 }, SQL_FLOAT8, call_##name }

static const struct sql_function rows[] = {
    ROW(sin),
    ROW(cos),
    ROW(tan),
    ROW(cot),
    ROW(asin),
    ROW(acos),
    ROW(atan),
    ROW(sind),
    ROW(cosd),
    ROW(tand),
    ROW(cotd),
    ROW(asind),
    ROW(acosd),
    ROW(atand),
    ROW(sinh),
    ROW(cosh),
    ROW(tanh),
    ROW(asinh),
    ROW(acosh),
    ROW(atanh),
    {"atan2", {SQL_FLOAT8, SQL_FLOAT8}, SQL_FLOAT8, call_atan2},
    {"atan2d", {SQL_FLOAT8, SQL_FLOAT8}, SQL_FLOAT8, call_atan2d},
};

const struct sql_function_list sql_trigonometric_functions = SQL_FUNCTION_LIST(rows);
