/* Functions that take values of any type, or none: their order, buckets, counts of nulls, and new uuids. */
#include <math.h>
#include <openssl/rand.h>

#include "services/sql/functions/numbers.h"

/* ---- order ---- */

static int compare_integers(int64_t a, int64_t b) { return (a > b) - (a < b); }

static int compare_reals(double a, double b) {
    if (isnan(a) || isnan(b)) return !!isnan(a) - !!isnan(b);
    return (a > b) - (a < b);
}

static int compare_keys(struct sql_call *call, uint32_t type, const struct sql_value *a,
                        const struct sql_value *b, int *order) {
    struct strbuf keys;
    strbuf_init(&keys, INT32_MAX);
    int err = sql_value_sort_key(type, a, call->arena, &keys, call->error);
    int32_t first = (int32_t)keys.len;
    if (!err) err = sql_value_sort_key(type, b, call->arena, &keys, call->error);

    const char *bytes = strbuf_str(&keys);
    *order =
        kstr_compare((struct kstr){bytes, first}, (struct kstr){bytes + first, (int32_t)keys.len - first});
    strbuf_free(&keys);
    return err;
}

int sql_compare_values(struct sql_call *call, uint32_t type, const struct sql_value *a,
                       const struct sql_value *b, int *order) {
    if (type == SQL_NUMERIC) {
        *order = sql_numeric_compare(a->text, b->text);
        return 0;
    }
    if (sql_type_needs_sort_key(type)) return compare_keys(call, type, a, b, order);

    switch (sql_type_by_oid(type)->storage) {
    case SQL_STORE_BOOL: *order = a->boolean - b->boolean; break;
    case SQL_STORE_FLOAT4:
    case SQL_STORE_FLOAT8: *order = compare_reals(a->real, b->real); break;
    case SQL_STORE_TEXT:
    case SQL_STORE_BYTES: *order = kstr_compare(a->text, b->text); break;
    case SQL_STORE_UUID: *order = memcmp(a->uuid, b->uuid, sizeof a->uuid); break;
    case SQL_STORE_ARRAY:
        return sql_fail(call->error, "0A000", "%s is not supported for arrays", call->function->name);
    default: *order = compare_integers(a->integer, b->integer);
    }
    return 0;
}

/* ---- width_bucket ---- */

static int fail_bucket(struct sql_call *call, const char *message) {
    return sql_fail(call->error, "2201G", "%s", message);
}

/* The arguments are x, the two bounds and the count. *bucket: -1 if x lies between the bounds. */
static int find_outer_bucket(struct sql_call *call, const struct sql_value *arguments, int64_t *bucket) {
    uint32_t type = call->types[0];
    bool has_nan = false, has_infinite_bound = false;
    for (int i = 0; i < 3; i++) {
        const struct sql_value *value = &arguments[i];
        has_nan |= type == SQL_NUMERIC ? sql_numeric_is_nan(value->text) : !!isnan(value->real);
        if (i)
            has_infinite_bound |=
                type == SQL_NUMERIC ? sql_numeric_is_infinite(value->text) : !!isinf(value->real);
    }

    if (arguments[3].integer <= 0) return fail_bucket(call, "count must be greater than zero");
    if (has_nan) return fail_bucket(call, "operand, lower bound, and upper bound cannot be NaN");
    if (has_infinite_bound) return fail_bucket(call, "lower and upper bounds must be finite");

    int direction, to_first, to_last;
    if (sql_compare_values(call, type, &arguments[2], &arguments[1], &direction) ||
        sql_compare_values(call, type, &arguments[0], &arguments[1], &to_first) ||
        sql_compare_values(call, type, &arguments[0], &arguments[2], &to_last))
        return OE_INVALID;
    if (!direction) return fail_bucket(call, "lower bound cannot equal upper bound");

    int sign = direction < 0 ? -1 : 1;
    *bucket = -1;
    if (to_first * sign < 0) *bucket = 0;
    if (to_last * sign >= 0) *bucket = arguments[3].integer + 1;
    return 0;
}

static int real_bucket(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t bucket = 0;
    if (find_outer_bucket(call, arguments, &bucket)) return OE_INVALID;
    if (bucket >= 0) return sql_give_integer(call, bucket, result);

    double x = arguments[0].real, first = arguments[1].real, last = arguments[2].real;
    double place = (double)arguments[3].integer * (x - first) / (last - first) + 1;
    return isfinite(place) ? sql_give_integer(call, (int64_t)place, result) : sql_fail_overflow(call);
}

static int numeric_bucket(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    int64_t bucket = 0;
    if (find_outer_bucket(call, arguments, &bucket)) return OE_INVALID;
    if (bucket >= 0) return sql_give_integer(call, bucket, result);

    /* As in PostgreSQL 15 the division rounds, so a value just below a bound may count as at it. */
    struct arena *arena = call->arena;
    struct kstr count, place, width;
    if (sql_numeric_from_int128(arguments[3].integer, 0, arena, &count, call->error) ||
        sql_numeric_subtract(arguments[0].text, arguments[1].text, arena, &place, call->error) ||
        sql_numeric_subtract(arguments[2].text, arguments[1].text, arena, &width, call->error) ||
        sql_numeric_multiply(place, count, arena, &place, call->error) ||
        sql_numeric_divide(place, width, arena, &place, call->error) ||
        sql_numeric_round(place, 0, SQL_ROUND_FLOOR, arena, &place, call->error))
        return OE_INVALID;

    sql_int128 before;
    return sql_numeric_to_int128(place, 0, &before) ? sql_give_integer(call, before + 1, result)
                                                    : sql_fail_range(call);
}

static int threshold_bucket(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    const struct sql_value *thresholds = arguments[1].array.items;
    int32_t low = 0, high = arguments[1].array.n;
    for (int32_t i = 0; i < high; i++)
        if (thresholds[i].is_null)
            return sql_fail(call->error, "22004", "thresholds array must not contain NULLs");

    while (low < high) {
        int32_t middle = low + (high - low) / 2;
        int order = 0;
        if (sql_compare_values(call, call->types[0], &arguments[0], &thresholds[middle], &order))
            return OE_INVALID;

        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    result->integer = low;
    return 0;
}

/* ---- others ---- */

static int count_nulls(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->integer = 0;
    for (int i = 0; i < call->arguments_n; i++) result->integer += arguments[i].is_null;
    return 0;
}

static int count_values(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    count_nulls(call, arguments, result);
    result->integer = call->arguments_n - result->integer;
    return 0;
}

/* Version 4. The engine's own generator can be predicted. */
static int random_uuid(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (RAND_bytes(result->uuid, sizeof result->uuid) != 1)
        return sql_fail(call->error, "XX000", "could not generate random values");

    result->uuid[6] = (result->uuid[6] & 0x0f) | 0x40;
    result->uuid[8] = (result->uuid[8] & 0x3f) | 0x80;
    return 0;
}

static const struct sql_function rows[] = {
    {"width_bucket", {SQL_FLOAT8, SQL_FLOAT8, SQL_FLOAT8, SQL_INT4}, SQL_INT4, real_bucket},
    {"width_bucket", {SQL_NUMERIC, SQL_NUMERIC, SQL_NUMERIC, SQL_INT4}, SQL_INT4, numeric_bucket},
    {"width_bucket", {SQL_ANYELEMENT, SQL_ANYARRAY}, SQL_INT4, threshold_bucket},
    {"num_nulls", {SQL_ANY, SQL_ANY}, SQL_INT4, count_nulls, .flags = SQL_TAKES_NULL | SQL_VARIADIC},
    {"num_nonnulls", {SQL_ANY, SQL_ANY}, SQL_INT4, count_values, .flags = SQL_TAKES_NULL | SQL_VARIADIC},
    {"gen_random_uuid", {0}, SQL_UUID, random_uuid, .flags = SQL_VOLATILE},
};

const struct sql_function_list sql_general_functions = SQL_FUNCTION_LIST(rows);
