/* Casts between all types, and sort keys.
 *
 * A cast is the first of these that applies: nothing, where the engine keeps both types alike; an expression
 * of the engine, for widening numbers; a row of time/ or json/; code of this file between numbers, OIDs and
 * texts; the cast of each item; writing the value as text and reading that. The code learns both types from
 * its call. */
#include <float.h>
#include <math.h>
#include <stdlib.h>

#include "services/sql/functions/numbers.h"
#include "services/sql/values/scalar.h"

enum { BUFFER_MAX = 1 << 30 };

/* ---- which casts there are ---- */

/* Numbers widen by themselves along this order. 0: it is none. */
static int number_rank(uint32_t type) {
    static const uint32_t order[] = {SQL_INT2, SQL_INT4, SQL_INT8, SQL_NUMERIC, SQL_FLOAT4, SQL_FLOAT8};
    for (int i = 0; i < (int)(sizeof order / sizeof *order); i++)
        if (order[i] == type) return i + 1;
    return 0;
}

static bool is_integer(uint32_t type) { return type == SQL_INT2 || type == SQL_INT4 || type == SQL_INT8; }
static bool is_float(uint32_t type) { return type == SQL_FLOAT4 || type == SQL_FLOAT8; }
static bool is_oid(uint32_t type) { return type == SQL_OID || sql_type_names_object(type); }
static bool is_long_string(uint32_t type) {
    return type == SQL_TEXT || type == SQL_VARCHAR || type == SQL_BPCHAR;
}
static bool is_string(uint32_t type) { return is_long_string(type) || type == SQL_NAME; }

/* 0: it is no array. */
static uint32_t element_of(uint32_t type) {
    const struct sql_type_info *info = sql_type_by_oid(type);
    return info ? info->element : 0;
}

static bool casts_items(uint32_t from, uint32_t to) {
    return element_of(from) && element_of(to) && to != SQL_INT2VECTOR && to != SQL_OIDVECTOR;
}

/* Those of pg_cast that follow no rule of sql_cast_kind. */
static const struct {
    uint32_t from, to;
    enum sql_cast_kind kind;
} listed_casts[] = {
    {SQL_INT4, SQL_BOOL, SQL_CAST_EXPLICIT},
    {SQL_BOOL, SQL_INT4, SQL_CAST_EXPLICIT},
    {SQL_INT4, SQL_CHAR, SQL_CAST_EXPLICIT},
    {SQL_CHAR, SQL_INT4, SQL_CAST_EXPLICIT},
    {SQL_CHAR, SQL_TEXT, SQL_CAST_IMPLICIT},
    {SQL_NAME, SQL_TEXT, SQL_CAST_IMPLICIT},
    {SQL_NODE_TREE, SQL_TEXT, SQL_CAST_IMPLICIT},
    {SQL_TEXT, SQL_REGCLASS, SQL_CAST_IMPLICIT},
    {SQL_VARCHAR, SQL_REGCLASS, SQL_CAST_IMPLICIT},
    {SQL_DATE, SQL_TIMESTAMP, SQL_CAST_IMPLICIT},
    {SQL_DATE, SQL_TIMESTAMPTZ, SQL_CAST_IMPLICIT},
    {SQL_TIME, SQL_INTERVAL, SQL_CAST_IMPLICIT},
    {SQL_TIMESTAMP, SQL_DATE, SQL_CAST_ASSIGNMENT},
    {SQL_TIMESTAMP, SQL_TIME, SQL_CAST_ASSIGNMENT},
    {SQL_TIMESTAMP, SQL_TIMESTAMPTZ, SQL_CAST_IMPLICIT},
    {SQL_TIMESTAMPTZ, SQL_DATE, SQL_CAST_ASSIGNMENT},
    {SQL_TIMESTAMPTZ, SQL_TIME, SQL_CAST_ASSIGNMENT},
    {SQL_TIMESTAMPTZ, SQL_TIMESTAMP, SQL_CAST_ASSIGNMENT},
    {SQL_INTERVAL, SQL_TIME, SQL_CAST_ASSIGNMENT},
    {SQL_JSON, SQL_JSONB, SQL_CAST_ASSIGNMENT},
    {SQL_JSONB, SQL_JSON, SQL_CAST_ASSIGNMENT},
    {SQL_JSONB, SQL_BOOL, SQL_CAST_EXPLICIT},
};

enum sql_cast_kind sql_cast_kind(uint32_t from, uint32_t to) {
    if (from == to || from == SQL_UNKNOWN) return SQL_CAST_IMPLICIT;
    if (number_rank(from) && number_rank(to))
        return number_rank(from) < number_rank(to) ? SQL_CAST_IMPLICIT : SQL_CAST_ASSIGNMENT;

    for (size_t i = 0; i < sizeof listed_casts / sizeof *listed_casts; i++)
        if (listed_casts[i].from == from && listed_casts[i].to == to) return listed_casts[i].kind;
    if (from == SQL_JSONB && number_rank(to)) return SQL_CAST_EXPLICIT;

    if (is_oid(to) && (is_integer(from) || from == SQL_OID)) return SQL_CAST_IMPLICIT;
    if (is_oid(from) && to == SQL_OID) return SQL_CAST_IMPLICIT;
    if (is_oid(from) && (to == SQL_INT4 || to == SQL_INT8)) return SQL_CAST_ASSIGNMENT;

    if (is_long_string(from) && is_string(to)) return SQL_CAST_IMPLICIT;
    if (is_string(to) || (is_long_string(from) && to == SQL_CHAR)) return SQL_CAST_ASSIGNMENT;
    if (is_string(from)) return SQL_CAST_EXPLICIT;
    return casts_items(from, to) ? sql_cast_kind(element_of(from), element_of(to)) : SQL_CAST_NONE;
}

/* ---- between numbers ---- */

static int integer_to_integer(struct sql_call *call, const struct sql_value *arguments,
                              struct sql_value *result) {
    int64_t integer = arguments[0].integer;
    uint32_t from = call->types[0], to = call->result.oid;

    /* An int4 and an OID are the same 32 bits. */
    if (is_oid(from) && to == SQL_INT4) integer = (int32_t)integer;
    if (!is_oid(to)) return sql_give_integer(call, integer, result);

    result->integer = (uint32_t)integer;
    if (from == SQL_INT8 && result->integer != integer)
        return sql_fail(call->error, "22003", "OID out of range");
    return 0;
}

static int integer_to_float(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    int64_t integer = arguments[0].integer;
    result->real = call->result.oid == SQL_FLOAT4 ? (float)integer : (double)integer;
    return 0;
}

static int float_to_integer(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    double whole = rint(arguments[0].real);
    return whole >= (double)INT64_MIN && whole < -(double)INT64_MIN
               ? sql_give_integer(call, (int64_t)whole, result)
               : sql_fail_range(call);
}

static int float_to_float(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    double x = arguments[0].real;
    return sql_give_real(call, x, (isinf(x) ? SQL_MAY_BE_INFINITE : 0) | (x == 0 ? SQL_MAY_BE_ZERO : 0),
                         result);
}

static int numeric_to_integer(struct sql_call *call, const struct sql_value *arguments,
                              struct sql_value *result) {
    struct kstr number = arguments[0].text;
    if (!sql_numeric_is_finite(number))
        return sql_fail(call->error, "0A000", "cannot convert %s to %s",
                        sql_numeric_is_nan(number) ? "NaN" : "infinity", sql_type_label(call->result.oid));

    sql_int128 whole;
    return sql_numeric_to_int128(number, 0, &whole) ? sql_give_integer(call, whole, result)
                                                    : sql_fail_range(call);
}

static int number_to_numeric(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    uint32_t from = call->types[0];
    struct kstr number = {0};
    int err = 0;

    if (from == SQL_NUMERIC)
        number = arguments[0].text;
    else if (is_integer(from))
        err = sql_numeric_from_int128(arguments[0].integer, 0, call->arena, &number, call->error);
    else
        err = sql_numeric_from_real(arguments[0].real, from == SQL_FLOAT4 ? FLT_DIG : DBL_DIG, call->arena,
                                    &number, call->error);
    return err ? err
               : sql_numeric_fit(number, call->result.modifier, call->arena, &result->text, call->error);
}

/* Between int4 and bool or "char". */
static int small_integer(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (call->result.oid == SQL_BOOL) {
        result->boolean = arguments[0].integer != 0;
    } else if (call->types[0] == SQL_BOOL) {
        result->integer = arguments[0].boolean;
    } else if (call->types[0] == SQL_CHAR) {
        int byte = sql_char_byte(arguments[0].text);
        result->integer = byte > INT8_MAX ? byte - 256 : byte;
    } else {
        if (arguments[0].integer < INT8_MIN || arguments[0].integer > INT8_MAX) return sql_fail_range(call);
        return sql_char_from_byte((uint8_t)arguments[0].integer, call->arena, &result->text, call->error);
    }
    return 0;
}

/* ---- by text ---- */

static void free_buffer(void *buffer) {
    strbuf_free(buffer);
    free(buffer);
}

/* An empty buffer that the call keeps, so that a row costs no allocation. NULL: there is no memory. */
static struct strbuf *kept_buffer(struct sql_call *call) {
    if (!call->kept) {
        call->kept = malloc(sizeof(struct strbuf));
        if (!call->kept) return NULL;
        call->free_kept = free_buffer;
        strbuf_init(call->kept, BUFFER_MAX);
    }
    strbuf_reset(call->kept);
    return call->kept;
}

static int copy_buffer(struct sql_call *call, const struct strbuf *buffer, struct kstr *out) {
    out->s = strbuf_ok(buffer) ? arena_strndup(call->arena, strbuf_str(buffer), buffer->len) : NULL;
    out->len = (int32_t)buffer->len;
    return out->s ? 0 : sql_fail_memory(call->error);
}

/* The text that a cast sees: that of the type's output, with two exceptions for the string types. */
static int text_for_cast(struct sql_call *call, const struct sql_value *value, struct kstr *out) {
    uint32_t from = call->types[0], to = call->result.oid;

    if (from == SQL_BOOL && is_long_string(to)) {
        *out = value->boolean ? KSTR("true") : KSTR("false");
    } else if (from == SQL_BPCHAR && to != SQL_BPCHAR && is_string(to)) {
        *out = sql_bpchar_trim(value->text);
    } else if (is_string(from) || from == SQL_NUMERIC) {
        *out = value->text;
    } else {
        struct strbuf *buffer = kept_buffer(call);
        if (!buffer) return sql_fail_memory(call->error);
        sql_value_write(from, SQL_FORMAT_TEXT, value, call->context, buffer);
        return copy_buffer(call, buffer, out);
    }
    return 0;
}

static int by_text(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text;
    if (text_for_cast(call, arguments, &text)) return OE_INVALID;
    return sql_value_read(call->result, SQL_FORMAT_TEXT, text, call->context, call->arena, result,
                          call->error);
}

static int to_cut_string(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (text_for_cast(call, arguments, &result->text)) return OE_INVALID;
    return sql_text_fit(call->result, true, call->arena, &result->text, call->error);
}

/* ---- casts that are composed of others ---- */

static const struct sql_function *find_code(struct sql_type from, struct sql_type to, bool is_explicit);

/* Runs a row as a part of the call, for other types. */
static int call_part(struct sql_call *call, const struct sql_function *row, uint32_t from, struct sql_type to,
                     const struct sql_value *value, struct sql_value *result) {
    *result = *value;
    if (!row || value->is_null) return 0;
    if (!row->code)
        return sql_fail(call->error, "0A000", "this cast from %s to %s is not supported",
                        sql_type_label(from), sql_type_label(to.oid));

    struct sql_call part = *call;
    part.function = row;
    part.types = &from;
    part.result = to;
    int err = row->code(&part, value, result);

    call->kept = part.kept;
    call->free_kept = part.free_kept;
    return err;
}

/* First to the type, and then to its modifier. */
static int in_two_steps(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_type from = sql_type_of(call->types[0]), plain = sql_type_of(call->result.oid);
    struct sql_value between;
    if (call_part(call, find_code(from, plain, true), from.oid, plain, arguments, &between))
        return OE_INVALID;
    return call_part(call, find_code(plain, call->result, true), plain.oid, call->result, &between, result);
}

static int cast_items(struct sql_call *call, bool is_explicit, const struct sql_value *array,
                      struct sql_value *result) {
    uint32_t from = element_of(call->types[0]);
    struct sql_type to = {element_of(call->result.oid), call->result.modifier};
    const struct sql_function *row = find_code(sql_type_of(from), to, is_explicit);

    struct sql_value *items = arena_calloc(call->arena, (size_t)array->array.n + 1, sizeof *items);
    if (!items) return sql_fail_memory(call->error);
    for (int32_t i = 0; i < array->array.n; i++)
        if (call_part(call, row, from, to, &array->array.items[i], &items[i])) return OE_INVALID;

    result->array.items = items;
    result->array.n = array->array.n;
    return 0;
}

static int assign_items(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return cast_items(call, false, arguments, result);
}

static int cut_items(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return cast_items(call, true, arguments, result);
}

/* ---- choosing ---- */

#define CODE_ROW(code)                                                                                       \
    { "cast", {SQL_ANY}, SQL_ANY, code }
#define ENGINE_ROW(type)                                                                                     \
    { "cast", {SQL_ANY}, SQL_ANY, .engine = "CAST($1 AS " type ")" }

static const struct {
    struct sql_function integer_to_integer, integer_to_float, float_to_integer, float_to_float;
    struct sql_function numeric_to_integer, number_to_numeric, small_integer;
    struct sql_function by_text, to_cut_string, in_two_steps, assign_items, cut_items;
    struct sql_function to_integer, to_bigint, to_double, to_varchar;
} rows = {
    CODE_ROW(integer_to_integer), CODE_ROW(integer_to_float),
    CODE_ROW(float_to_integer),   CODE_ROW(float_to_float),
    CODE_ROW(numeric_to_integer), CODE_ROW(number_to_numeric),
    CODE_ROW(small_integer),      CODE_ROW(by_text),
    CODE_ROW(to_cut_string),      CODE_ROW(in_two_steps),
    CODE_ROW(assign_items),       CODE_ROW(cut_items),
    ENGINE_ROW("INTEGER"),        ENGINE_ROW("BIGINT"),
    ENGINE_ROW("DOUBLE"),         ENGINE_ROW("VARCHAR"),
};

static bool keeps_value(struct sql_type from, struct sql_type to) {
    if (from.oid == to.oid) return to.modifier < 0 || to.modifier == from.modifier;
    if (casts_items(from.oid, to.oid))
        return keeps_value(sql_type_of(element_of(from.oid)),
                           (struct sql_type){element_of(to.oid), to.modifier});
    if (is_oid(from.oid)) return is_oid(to.oid) || to.oid == SQL_INT8;

    bool is_kept_as_text = sql_type_by_oid(from.oid)->storage == SQL_STORE_TEXT && from.oid != SQL_BPCHAR;
    return is_kept_as_text && is_long_string(to.oid) && to.modifier < 0;
}

static const struct sql_function *find_listed(const struct sql_function_list *list, uint32_t from,
                                              uint32_t to) {
    for (int i = 0; i < list->n; i++)
        if (list->rows[i].arguments[0] == from && list->rows[i].result == to) return &list->rows[i];
    return NULL;
}

static const struct sql_function *find_between_numbers(uint32_t from, uint32_t to) {
    if (to == SQL_NUMERIC) return &rows.number_to_numeric;
    if (from == SQL_NUMERIC) return is_float(to) ? &rows.by_text : &rows.numeric_to_integer;
    if (is_float(from)) return is_float(to) ? &rows.float_to_float : &rows.float_to_integer;
    return is_float(to) ? &rows.integer_to_float : &rows.integer_to_integer;
}

/* As sql_cast_function, without this file's expressions of the engine. */
static const struct sql_function *find_code(struct sql_type from, struct sql_type to, bool is_explicit) {
    if (keeps_value(from, to)) return NULL;

    const struct sql_function *listed = find_listed(&sql_time_casts, from.oid, to.oid);
    if (!listed) listed = find_listed(&sql_json_casts, from.oid, to.oid);
    if (listed) return from.oid != to.oid && to.modifier >= 0 ? &rows.in_two_steps : listed;

    if ((number_rank(from.oid) || is_oid(from.oid)) && (number_rank(to.oid) || is_oid(to.oid)))
        return find_between_numbers(from.oid, to.oid);
    if ((from.oid == SQL_INT4 && (to.oid == SQL_BOOL || to.oid == SQL_CHAR)) ||
        (to.oid == SQL_INT4 && (from.oid == SQL_BOOL || from.oid == SQL_CHAR)))
        return &rows.small_integer;

    if (casts_items(from.oid, to.oid)) return is_explicit ? &rows.cut_items : &rows.assign_items;

    /* Only in a literal do an interval's fields say what a bare number is. In a text, '1' is a second. */
    bool is_to_interval = to.oid == SQL_INTERVAL || to.oid == SQL_INTERVAL_ARRAY;
    if (is_string(from.oid) && is_to_interval && to.modifier >= 0) return &rows.in_two_steps;
    return is_explicit && is_string(to.oid) ? &rows.to_cut_string : &rows.by_text;
}

const struct sql_function *sql_cast_function(struct sql_type from, struct sql_type to, bool is_explicit) {
    bool is_printed = (to.oid == SQL_NUMERIC || is_long_string(to.oid)) && to.modifier < 0;

    if (is_integer(from.oid) && is_printed) return &rows.to_varchar;
    if ((from.oid == SQL_INT2 || from.oid == SQL_BOOL) && to.oid == SQL_INT4) return &rows.to_integer;
    if ((from.oid == SQL_INT2 || from.oid == SQL_INT4) && to.oid == SQL_INT8) return &rows.to_bigint;
    if ((is_integer(from.oid) || from.oid == SQL_FLOAT4) && to.oid == SQL_FLOAT8) return &rows.to_double;
    return find_code(from, to, is_explicit);
}

/* ---- sort keys ---- */

static int make_sort_key(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct strbuf *buffer = kept_buffer(call);
    if (!buffer) return sql_fail_memory(call->error);

    if (sql_value_sort_key(call->types[0], arguments, call->arena, buffer, call->error)) return OE_INVALID;
    return copy_buffer(call, buffer, &result->text);
}

const struct sql_function sql_sort_key_function = {"sort_key", {SQL_ANY}, SQL_BYTEA, make_sort_key};
