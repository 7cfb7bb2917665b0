/* Functions and operators on arrays, which have one dimension and begin at 1. Only int2vector and oidvector
 * begin at 0.
 *
 * Items are compared by their keys: bytes that are equal if the items are. */
#include <inttypes.h>
#include <math.h>

#include "base/sort.h"
#include "services/sql/functions/lists.h"
#include "services/sql/functions/numbers.h"
#include "services/sql/functions/text/text.h"
#include "services/sql/values/numeric.h"

static int32_t length_of(const struct sql_value *array) { return array->is_null ? 0 : array->array.n; }

static uint32_t item_type(const struct sql_call *call) { return sql_type_by_oid(call->types[0])->element; }

static int64_t first_subscript(const struct sql_call *call) {
    return call->types[0] != SQL_INT2VECTOR && call->types[0] != SQL_OIDVECTOR;
}

static struct sql_value *allocate_items(struct sql_call *call, int64_t n, struct sql_value *result) {
    enum { ITEMS_MAX = (1 << 27) - 1 };
    if (n < 0 || n > ITEMS_MAX) {
        sql_fail(call->error, "54000", "array size exceeds the maximum allowed (%d)", ITEMS_MAX);
        return NULL;
    }

    struct sql_value *items = arena_alloc(call->arena, (size_t)n * sizeof *items);
    if (!items) sql_fail_memory(call->error);
    *result = (struct sql_value){.array = {items, (int32_t)n}};
    return items;
}

/* ---- dimensions; an empty array has none ---- */

static bool has_dimension(const struct sql_call *call, const struct sql_value *arguments) {
    return arguments[0].array.n && (call->arguments_n == 1 || arguments[1].integer == 1);
}

static int array_length(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = (struct sql_value){.integer = arguments[0].array.n, .is_null = !has_dimension(call, arguments)};
    return 0;
}

static int array_lower(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result =
        (struct sql_value){.integer = first_subscript(call), .is_null = !has_dimension(call, arguments)};
    return 0;
}

static int array_upper(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->integer = first_subscript(call) + arguments[0].array.n - 1;
    result->is_null = !has_dimension(call, arguments);
    return 0;
}

static int array_ndims(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = (struct sql_value){.integer = 1, .is_null = !has_dimension(call, arguments)};
    return 0;
}

static int array_dims(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->is_null = !has_dimension(call, arguments);
    if (result->is_null) return 0;

    int64_t lower = first_subscript(call), upper = lower + arguments[0].array.n - 1;
    result->text = kstr_of(arena_printf(call->arena, "[%" PRId64 ":%" PRId64 "]", lower, upper));
    return result->text.s ? 0 : sql_fail_memory(call->error);
}

static int generate_subscripts(struct sql_call *call, const struct sql_value *arguments,
                               struct sql_value *result) {
    int32_t n = has_dimension(call, arguments) ? arguments[0].array.n : 0;
    bool is_reversed = call->arguments_n == 3 && arguments[2].boolean;
    struct sql_value *items = allocate_items(call, n, result);
    if (!items) return OE_INVALID;

    for (int32_t i = 0; i < n; i++)
        items[is_reversed ? n - 1 - i : i] = (struct sql_value){.integer = first_subscript(call) + i};
    return 0;
}

/* ---- joining and cutting ---- */

static int join(struct sql_call *call, const struct sql_value *first, const struct sql_value *second,
                struct sql_value *result) {
    struct sql_value *items = allocate_items(call, (int64_t)length_of(first) + length_of(second), result);
    if (!items) return OE_INVALID;

    for (int32_t i = 0; i < length_of(first); i++) *items++ = first->array.items[i];
    for (int32_t i = 0; i < length_of(second); i++) *items++ = second->array.items[i];
    result->is_null = first->is_null && second->is_null;
    return 0;
}

static int array_cat(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return join(call, &arguments[0], &arguments[1], result);
}

static int array_append(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return join(call, &arguments[0], &(struct sql_value){.array = {&arguments[1], 1}}, result);
}

static int array_prepend(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return join(call, &(struct sql_value){.array = {&arguments[0], 1}}, &arguments[1], result);
}

static int trim_array(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t removed = arguments[1].integer;
    if (removed < 0 || removed > arguments[0].array.n)
        return sql_fail(call->error, "2202E", "number of elements to trim must be between 0 and %d",
                        arguments[0].array.n);

    *result = arguments[0];
    result->array.n -= (int32_t)removed;
    return 0;
}

/* The arguments are an item, the length of each dimension, and optionally the first index of each. */
static int array_fill(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    for (int i = 1; i < call->arguments_n; i++) {
        if (arguments[i].is_null)
            return sql_fail(call->error, "22004", "dimension array or low bound array cannot be null");
        if (arguments[i].array.n > 1)
            return sql_fail(call->error, "0A000", "arrays of more than one dimension are not supported");
        if (arguments[i].array.n && arguments[i].array.items[0].is_null)
            return sql_fail(call->error, "22004", "dimension values cannot be null");
        if (arguments[i].array.n != arguments[1].array.n)
            return sql_fail(call->error, "2202E", "wrong number of array subscripts");
    }

    int64_t n = arguments[1].array.n ? arguments[1].array.items[0].integer : 0;
    if (n > 0 && call->arguments_n == 3 && arguments[2].array.items[0].integer != 1)
        return sql_fail(call->error, "0A000", "arrays with bounds of their own are not supported");

    struct sql_value *items = allocate_items(call, n, result);
    if (!items) return OE_INVALID;
    for (int64_t i = 0; i < n; i++) items[i] = arguments[0];
    return 0;
}

static int array_to_string(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    result->is_null = arguments[0].is_null || arguments[1].is_null;
    if (result->is_null) return 0;

    bool shows_null = call->arguments_n == 3 && !arguments[2].is_null;
    uint32_t type = item_type(call);
    struct strbuf out = sql_string_begin(call);

    for (int32_t i = 0, shown = 0; i < arguments[0].array.n && strbuf_ok(&out); i++) {
        const struct sql_value *item = &arguments[0].array.items[i];
        if (item->is_null && !shows_null) continue;

        if (shown++) sql_string_add(&out, arguments[1].text);
        if (item->is_null)
            sql_string_add(&out, arguments[2].text);
        else
            sql_value_write(type, SQL_FORMAT_TEXT, item, call->context, &out);
    }
    return sql_string_end(call, &out, 0, result);
}

/* ---- searching ---- */

/* All NaNs are one value, and so are both zeros. */
static int make_real_key(struct sql_call *call, double real, struct kstr *key) {
    if (isnan(real)) real = NAN;
    if (real == 0) real = 0;

    *key = (struct kstr){arena_memdup(call->arena, &real, sizeof real), sizeof real};
    return key->s ? 0 : sql_fail_memory(call->error);
}

/* Null for a null item. The key may borrow from the item. */
static int make_key(struct sql_call *call, const struct sql_type_info *type, const struct sql_value *item,
                    struct kstr *key) {
    *key = KSTR_NULL;
    if (item->is_null) return 0;

    if (sql_type_needs_sort_key(type->oid)) {
        struct strbuf out = sql_string_begin(call);
        struct sql_value copy = {0};
        int err = sql_value_sort_key(type->oid, item, call->arena, &out, call->error);
        err = sql_string_end(call, &out, err, &copy);
        *key = copy.text;
        return err;
    }

    switch (type->storage) {
    case SQL_STORE_FLOAT4:
    case SQL_STORE_FLOAT8: return make_real_key(call, item->real, key);
    case SQL_STORE_TEXT:
    case SQL_STORE_BYTES: *key = item->text; return 0;
    case SQL_STORE_BOOL: *key = item->boolean ? KSTR("t") : KSTR("f"); return 0;
    case SQL_STORE_UUID: *key = (struct kstr){(const char *)item->uuid, sizeof item->uuid}; return 0;
    case SQL_STORE_ARRAY:
        return sql_fail(call->error, "0A000", "searching arrays of %s is not supported",
                        sql_type_label(type->oid));
    default: *key = (struct kstr){(const char *)&item->integer, sizeof item->integer}; return 0;
    }
}

/* *keys gets one for each of the n items, which have the type of those of the first argument. */
static int make_keys(struct sql_call *call, const struct sql_value *items, int32_t n, struct kstr **keys) {
    const struct sql_type_info *type = sql_type_by_oid(item_type(call));
    *keys = arena_alloc(call->arena, (size_t)n * sizeof **keys);
    if (!*keys) {
        sql_fail_memory(call->error);
        return OE_INVALID;
    }

    int err = 0;
    if (type->oid == SQL_JSON)
        err = sql_fail(call->error, "42883", "could not identify an equality operator for type json");
    for (int32_t i = 0; i < n && !err; i++) err = make_key(call, type, &items[i], &(*keys)[i]);
    return err;
}

/* The positions, from 1, of the items of the first argument that are not distinct from the second. */
static int find_positions(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_items *positions) {
    struct kstr *keys, *wanted;
    int err = make_keys(call, arguments[0].array.items, arguments[0].array.n, &keys);
    if (!err) err = make_keys(call, &arguments[1], 1, &wanted);

    for (int32_t i = 0; i < arguments[0].array.n && !err; i++)
        if (kstr_equal(keys[i], *wanted))
            err = sql_items_add(call, positions, (struct sql_value){.integer = i + 1});
    return err;
}

static int array_position(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    *result = SQL_NULL;
    if (!length_of(&arguments[0])) return 0;
    if (call->arguments_n == 3 && arguments[2].is_null)
        return sql_fail(call->error, "22004", "initial position must not be null");

    struct sql_items positions = {0};
    int err = find_positions(call, arguments, &positions);
    for (int32_t i = 0; i < positions.n && result->is_null; i++) {
        int64_t subscript = positions.at[i].integer - 1 + first_subscript(call);
        if (call->arguments_n == 2 || subscript >= arguments[2].integer)
            *result = (struct sql_value){.integer = subscript};
    }
    return err;
}

static int array_positions(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    *result = SQL_NULL;
    if (arguments[0].is_null) return 0;

    struct sql_items positions = {0};
    int err = find_positions(call, arguments, &positions);
    for (int32_t i = 0; i < positions.n; i++) positions.at[i].integer += first_subscript(call) - 1;
    *result = sql_items_value(positions);
    return err;
}

/* array_replace, and array_remove, which has no third argument. */
static int replace_items(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = SQL_NULL;
    if (arguments[0].is_null) return 0;

    struct sql_items positions = {0};
    int err = find_positions(call, arguments, &positions);
    struct sql_value *items = err ? NULL : allocate_items(call, arguments[0].array.n, result);
    if (!items) return OE_INVALID;

    int32_t kept = 0;
    for (int32_t i = 0, found = 0; i < arguments[0].array.n; i++) {
        bool is_found = found < positions.n && positions.at[found].integer == i + 1;
        found += is_found;
        if (!is_found)
            items[kept++] = arguments[0].array.items[i];
        else if (call->arguments_n == 3)
            items[kept++] = arguments[2];
    }
    result->array.n = kept;
    return 0;
}

/* How many of the wanted items the array has. It has no null one. */
static int count_common(struct sql_call *call, const struct sql_value *array, const struct sql_value *wanted,
                        int32_t *count) {
    struct kstr *keys, *wanted_keys;
    *count = 0;
    int err = make_keys(call, array->array.items, array->array.n, &keys);
    if (!err) err = make_keys(call, wanted->array.items, wanted->array.n, &wanted_keys);
    if (err) return err;

    sort_values(keys, array->array.n);
    for (int32_t i = 0; i < wanted->array.n; i++)
        if (wanted_keys[i].len >= 0 && sorted_find_value(keys, array->array.n, wanted_keys[i])) ++*count;
    return 0;
}

static int contains(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int32_t count;
    int err = count_common(call, &arguments[0], &arguments[1], &count);
    result->boolean = count == arguments[1].array.n;
    return err;
}

static int is_contained(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return contains(call, (struct sql_value[]){arguments[1], arguments[0]}, result);
}

static int overlaps(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int32_t count;
    int err = count_common(call, &arguments[0], &arguments[1], &count);
    result->boolean = count > 0;
    return err;
}

#define ARRAY SQL_ANYARRAY
#define ITEM SQL_ANYELEMENT

static const struct sql_function rows[] = {
    {"cardinality", {ARRAY}, SQL_INT4, .engine = "CAST(len($1) AS INTEGER)"},
    {"array_length", {ARRAY, SQL_INT4}, SQL_INT4, array_length},
    {"array_lower", {ARRAY, SQL_INT4}, SQL_INT4, array_lower},
    {"array_upper", {ARRAY, SQL_INT4}, SQL_INT4, array_upper},
    {"array_ndims", {ARRAY}, SQL_INT4, array_ndims},
    {"array_dims", {ARRAY}, SQL_TEXT, array_dims},
    {"generate_subscripts", {ARRAY, SQL_INT4}, SQL_INT4, generate_subscripts, .flags = SQL_RETURNS_SET},
    {"generate_subscripts",
     {ARRAY, SQL_INT4, SQL_BOOL},
     SQL_INT4,
     generate_subscripts,
     .flags = SQL_RETURNS_SET},

    {"||", {ARRAY, ARRAY}, ARRAY, array_cat, .flags = SQL_TAKES_NULL},
    {"||", {ARRAY, ITEM}, ARRAY, array_append, .flags = SQL_TAKES_NULL},
    {"||", {ITEM, ARRAY}, ARRAY, array_prepend, .flags = SQL_TAKES_NULL},
    {"array_cat", {ARRAY, ARRAY}, ARRAY, array_cat, .flags = SQL_TAKES_NULL},
    {"array_append", {ARRAY, ITEM}, ARRAY, array_append, .flags = SQL_TAKES_NULL},
    {"array_prepend", {ITEM, ARRAY}, ARRAY, array_prepend, .flags = SQL_TAKES_NULL},
    {"array_fill", {ITEM, SQL_INT4_ARRAY}, ARRAY, array_fill, .flags = SQL_TAKES_NULL},
    {"array_fill", {ITEM, SQL_INT4_ARRAY, SQL_INT4_ARRAY}, ARRAY, array_fill, .flags = SQL_TAKES_NULL},
    {"trim_array", {ARRAY, SQL_INT4}, ARRAY, trim_array},
    {"array_to_string", {ARRAY, SQL_TEXT}, SQL_TEXT, array_to_string},
    {"array_to_string", {ARRAY, SQL_TEXT, SQL_TEXT}, SQL_TEXT, array_to_string, .flags = SQL_TAKES_NULL},

    {"array_position", {ARRAY, ITEM}, SQL_INT4, array_position, .flags = SQL_TAKES_NULL},
    {"array_position", {ARRAY, ITEM, SQL_INT4}, SQL_INT4, array_position, .flags = SQL_TAKES_NULL},
    {"array_positions", {ARRAY, ITEM}, SQL_INT4_ARRAY, array_positions, .flags = SQL_TAKES_NULL},
    {"array_remove", {ARRAY, ITEM}, ARRAY, replace_items, .flags = SQL_TAKES_NULL},
    {"array_replace", {ARRAY, ITEM, ITEM}, ARRAY, replace_items, .flags = SQL_TAKES_NULL},
    {"@>", {ARRAY, ARRAY}, SQL_BOOL, contains},
    {"<@", {ARRAY, ARRAY}, SQL_BOOL, is_contained},
    {"&&", {ARRAY, ARRAY}, SQL_BOOL, overlaps},
};

const struct sql_function_list sql_array_functions = SQL_FUNCTION_LIST(rows);
