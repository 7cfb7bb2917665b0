/* A sum of numerics. It is kept in 128 bits for as long as it fits; what does not is added to a text. */
#include "services/sql/values/numeric.h"

#include <stdlib.h>

enum { SCRATCH_MAX = 4 * (SQL_NUMERIC_DIGITS_MAX + SQL_NUMERIC_SCALE_MAX) + (1 << 20) };

static bool widen(sql_int128 *value, int digits) {
    for (; digits > 0 && *value; digits--)
        if (__builtin_mul_overflow(*value, 10, value)) return false;
    return true;
}

/* false: it does not fit, and the sum is as before. */
static bool add_small(struct sql_numeric_sum *sum, sql_int128 value, int scale) {
    sql_int128 total = sum->small;
    if (!widen(&total, scale - sum->scale) || !widen(&value, sum->scale - scale)) return false;
    if (__builtin_add_overflow(total, value, &total)) return false;

    sum->small = total;
    if (scale > sum->scale) sum->scale = scale;
    return true;
}

/* The sum of the finite numbers. */
static int add_parts(const struct sql_numeric_sum *sum, struct arena *arena, struct kstr *out,
                     struct sql_error *error) {
    if (sql_numeric_from_int128(sum->small, sum->scale, arena, out, error)) return OE_INVALID;
    return sum->large ? sql_numeric_add(*out, kstr_of(sum->large), arena, out, error) : 0;
}

/* Also moves the small part into the text, so that it has room again. */
static int add_large(struct sql_numeric_sum *sum, struct kstr number, struct arena *scratch,
                     struct sql_error *error) {
    struct kstr total;
    if (add_parts(sum, scratch, &total, error) || sql_numeric_add(total, number, scratch, &total, error))
        return OE_INVALID;

    char *large = strndup(total.s, (size_t)total.len);
    if (!large) return sql_fail_memory(error);
    free(sum->large);
    sum->large = large;
    sum->small = 0;
    sum->scale = 0;
    return 0;
}

int sql_numeric_sum_add(struct sql_numeric_sum *sum, struct kstr number, struct sql_error *error) {
    sum->has_values = true;
    if (!sql_numeric_is_finite(number)) {
        sum->has_nan |= sql_numeric_is_nan(number);
        sum->has_infinity |= number.s[0] == 'I';
        sum->has_negative_infinity |= sql_numeric_is_negative(number);
        return 0;
    }

    int scale = sql_numeric_scale(number);
    sql_int128 value;
    if (sql_numeric_to_int128(number, scale, &value) && add_small(sum, value, scale)) return 0;

    uint64_t memory[128];
    struct arena scratch;
    arena_init_with(&scratch, memory, sizeof memory, SCRATCH_MAX);
    int err = add_large(sum, number, &scratch, error);
    arena_free(&scratch);
    return err;
}

int sql_numeric_sum_combine(struct sql_numeric_sum *sum, const struct sql_numeric_sum *other,
                            struct sql_error *error) {
    sum->has_values |= other->has_values;
    sum->has_nan |= other->has_nan;
    sum->has_infinity |= other->has_infinity;
    sum->has_negative_infinity |= other->has_negative_infinity;
    if (!other->large && add_small(sum, other->small, other->scale)) return 0;

    uint64_t memory[128];
    struct arena scratch;
    arena_init_with(&scratch, memory, sizeof memory, SCRATCH_MAX);
    struct kstr number;
    int err = add_parts(other, &scratch, &number, error);
    if (!err) err = add_large(sum, number, &scratch, error);
    arena_free(&scratch);
    return err;
}

int sql_numeric_sum_result(const struct sql_numeric_sum *sum, struct arena *arena, struct kstr *out,
                           struct sql_error *error) {
    if (sum->has_nan || (sum->has_infinity && sum->has_negative_infinity))
        *out = KSTR("NaN");
    else if (sum->has_infinity)
        *out = KSTR("Infinity");
    else if (sum->has_negative_infinity)
        *out = KSTR("-Infinity");
    else
        return add_parts(sum, arena, out, error);
    return 0;
}

void sql_numeric_sum_free(struct sql_numeric_sum *sum) {
    free(sum->large);
    *sum = (struct sql_numeric_sum){0};
}
