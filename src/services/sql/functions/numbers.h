/* What the functions of numbers, the casts and the aggregates share. Pure; any thread. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_NUMBERS_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_NUMBERS_H

#include "services/sql/functions/lists.h"
#include "services/sql/values/numeric.h"
#include "services/sql/values/time/calendar.h"

enum { SQL_FLOAT8_ARRAY = 1022, SQL_INTERVAL_ARRAY = 1187, SQL_NUMERIC_ARRAY = 1231 };

/* The most rows of one generate_series. The engine holds them all at once. */
#define SQL_SERIES_MAX 10000000

static inline int sql_fail_division(struct sql_call *call) {
    return sql_fail(call->error, "22012", "division by zero");
}

/* For the call's type of result. */
static inline int sql_fail_range(struct sql_call *call) {
    return sql_fail(call->error, "22003", "%s out of range", sql_type_label(call->result.oid));
}

static inline int sql_fail_overflow(struct sql_call *call) {
    return sql_fail(call->error, "22003", "value out of range: overflow");
}

/* Sets a result of the call's type, int2, int4 or int8, or fails if it does not fit. */
int sql_give_integer(struct sql_call *call, sql_int128 integer, struct sql_value *result);

/* Which results that have no digits are right, and so are no overflow or underflow. */
enum { SQL_MAY_BE_INFINITE = 1, SQL_MAY_BE_ZERO = 2 };

/* Sets a result of the call's type, float4 or float8. */
int sql_give_real(struct sql_call *call, double real, unsigned may_be, struct sql_value *result);

/* *order: below, at or above 0, as PostgreSQL sorts two values that are not null. Refuses arrays. */
int sql_compare_values(struct sql_call *call, uint32_t type, const struct sql_value *a,
                       const struct sql_value *b, int *order);

#endif
