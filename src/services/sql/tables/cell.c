#include "services/sql/tables/cell.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/json/decimal.h"
#include "base/number.h"
#include "services/sql/tables/bytes.h"
#include "services/sql/values/json/json.h"

enum {
    MISFIT = OE_MALFORMED,
    SAFE_DIGITS = 18,      /* fit an int64_t */
    DOUBLE_DIGITS = 17,    /* no double needs more */
    LAST_DAY = 2145042905, /* PostgreSQL's */
    DECIMAL_SCALE_MAX = 1000,
};

#define EXACT_INTEGER_MAX (INT64_C(1) << 53) /* in a double */

static struct kstr text_of(const struct sql_token *token) { return (struct kstr){token->text, token->len}; }
static struct kstr within_quotes(const struct sql_token *token) {
    return (struct kstr){token->text + 1, token->len - 2};
}

/* By the type's input function. A text that it refuses does not fit. */
static int read_as_input(uint32_t type, struct kstr text, struct arena *arena, struct sql_value *out,
                         struct sql_error *error) {
    static const struct sql_context utc;
    int err = sql_value_read(sql_type_of(type), SQL_FORMAT_TEXT, text, &utc, arena, out, error);
    return err && !strncmp(error->state, "22", 2) ? MISFIT : err;
}

/* ---- numbers ---- */

static bool read_integer(const struct sql_token *token, int64_t *out) {
    if (token->kind == SQL_TOKEN_INTEGER && token->len <= SAFE_DIGITS) {
        bool is_negative = *token->text == '-';
        int64_t value = 0;
        for (int32_t i = is_negative; i < token->len; i++) value = value * 10 + (token->text[i] - '0');
        *out = is_negative ? -value : value;
        return true;
    }
    if (token->kind == SQL_TOKEN_INTEGER) return !number_parse(text_of(token), INT64_MIN, INT64_MAX, out);
    if (token->kind != SQL_TOKEN_REAL) return false;

    /* 2.0 and 1e3 */
    struct decimal decimal =
        decimal_of(&(struct jvalue){J_NUMBER, (uint32_t)token->len, .text = token->text});
    double value = strtod(token->text, NULL);
    if (!decimal_is_integer(&decimal) || fabs(value) >= (double)EXACT_INTEGER_MAX) return false;
    *out = (int64_t)value;
    return true;
}

/* If the digits and the power of ten are both exact as doubles, one division rounds correctly. */
static bool read_short_fraction(const struct sql_token *token, double *out) {
    static const double powers[] = {1,   1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,
                                    1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17};
    if (token->len > SAFE_DIGITS) return false;

    bool is_negative = *token->text == '-';
    int64_t digits = 0;
    int32_t decimals = 0;
    for (int32_t i = is_negative; i < token->len; i++) {
        char c = token->text[i];
        if (c > '9') return false; /* an exponent */
        if (c == '.')
            decimals = token->len - i - 1;
        else
            digits = digits * 10 + (c - '0');
    }
    if (digits > EXACT_INTEGER_MAX / 2) return false; /* beyond it, two decimals may share one double */

    *out = (double)digits / powers[decimals];
    if (is_negative) *out = -*out;
    return true;
}

static bool is_zero(const struct sql_token *number) {
    return !decimal_of(&(struct jvalue){J_NUMBER, (uint32_t)number->len, .text = number->text}).sign;
}

/* Is the double right to the number's last digit? So it is for every number that was printed from a double,
 * but not for 99999999999999.99. */
static bool keeps_digits(const struct sql_token *number, double value) {
    struct decimal decimal =
        decimal_of(&(struct jvalue){J_NUMBER, (uint32_t)number->len, .text = number->text});
    if (decimal.count <= DBL_DIG) return true;
    if (decimal.count > DOUBLE_DIGITS) return false;

    int64_t digits = 0;
    const char *at = decimal.digits;
    for (int32_t i = 0; i < decimal.count; i++) {
        at += *at == '.';
        digits = digits * 10 + (*at++ - '0');
    }

    /* Half a unit of the last digit, and a little for the rounding of this calculation. */
    long double scaled = fabs(value) * __builtin_powil(10, (int)(decimal.count - decimal.exponent));
    return fabsl(scaled - (long double)digits) < 0.52L;
}

static bool read_real(const struct sql_token *token, const struct sql_cell_form *form, double *out) {
    bool is_single = form->type == SQL_FLOAT4 || form->written == OUTLINE_FLOAT;
    bool has_schema = form->written != OUTLINE_NESTED;

    if (token->kind == SQL_TOKEN_STRING) {
        if (!has_schema || !sql_token_is_non_finite(token)) return false;
        *out = strtod(token->text + 1, NULL);
        return true;
    }
    if (!sql_token_is_number(token)) return false;
    if (!is_single && read_short_fraction(token, out)) return true;

    /* Without a schema, nothing says that an integer may be rounded: it may be an id. */
    int64_t integer;
    if (token->kind == SQL_TOKEN_INTEGER && !has_schema) {
        if (!read_integer(token, &integer)) return false;
        *out = (double)integer;
        return integer >= -EXACT_INTEGER_MAX && integer <= EXACT_INTEGER_MAX;
    }

    *out = is_single ? strtof(token->text, NULL) : strtod(token->text, NULL);
    return isfinite(*out) && (*out != 0 || is_zero(token)) && (has_schema || keeps_digits(token, *out));
}

/* ---- texts and bytes ---- */

/* A string's characters, or any other value as JSON. false: the arena is full. */
static bool read_text(const struct sql_token *token, bool as_json, struct arena *arena, struct kstr *out) {
    bool is_string = token->kind == SQL_TOKEN_STRING && !as_json;
    if (!token->is_irregular) {
        *out = is_string ? within_quotes(token) : text_of(token);
        return true;
    }

    char *text = token->len < INT32_MAX / 3 ? arena_alloc(arena, 3 * (size_t)token->len) : NULL;
    if (!text) return false;
    size_t len = is_string ? sql_token_unescape(token, text) : sql_token_clean(token, text);
    *out = (struct kstr){text, (int32_t)len};
    return true;
}

static int decode_base64(struct kstr text, struct arena *arena, struct kstr *out, struct sql_error *error) {
    struct strbuf bytes;
    strbuf_init(&bytes, (size_t)text.len);
    int err = base64_decode(text.s, (size_t)text.len, &bytes) ? MISFIT : 0;

    *out = (struct kstr){arena_memdup(arena, bytes.s, bytes.len), (int32_t)bytes.len};
    if (!err && (!strbuf_ok(&bytes) || !out->s)) err = sql_fail_memory(error);
    strbuf_free(&bytes);
    return err;
}

static int decode_latin1(struct kstr text, struct arena *arena, struct kstr *out, struct sql_error *error) {
    char *bytes = arena_alloc(arena, (size_t)text.len);
    if (!bytes) return sql_fail_memory(error);

    int32_t n = 0;
    for (const uint8_t *p = (const uint8_t *)text.s, *end = p + text.len; p < end; p += *p < 0x80 ? 1 : 2) {
        if (*p > 0xC3) return MISFIT;
        bytes[n++] = (char)(*p < 0x80 ? *p : *p << 6 | (p[1] & 0x3F));
    }
    *out = (struct kstr){bytes, n};
    return 0;
}

static bool is_bytes(enum outline_kind kind) {
    return kind == OUTLINE_LATIN1_BYTES || kind == OUTLINE_BASE64_BYTES;
}

static int read_bytes(const struct sql_token *token, enum outline_kind written, struct arena *arena,
                      struct kstr *out, struct sql_error *error) {
    if (token->kind != SQL_TOKEN_STRING) return MISFIT;

    /* The general reader, because here a NUL stays what it is. */
    struct jvalue string;
    int err = jvalue_parse(token->text, (size_t)token->len, arena, &string, NULL);
    if (err) return err == OE_MALFORMED ? MISFIT : sql_fail_memory(error);

    *out = jvalue_kstr(&string);
    if (written == OUTLINE_BASE64_BYTES) return decode_base64(*out, arena, out, error);
    return written == OUTLINE_LATIN1_BYTES ? decode_latin1(*out, arena, out, error) : 0;
}

static int read_text_cell(const struct sql_token *token, enum outline_kind written, struct arena *arena,
                          struct kstr *out, struct sql_error *error) {
    if (!is_bytes(written)) return read_text(token, false, arena, out) ? 0 : sql_fail_memory(error);

    int err = read_bytes(token, written, arena, out, error);
    if (!err && !sql_text_of_bytes(*out, arena, out)) err = sql_fail_memory(error);
    return err;
}

/* ---- Protobuf's messages for decimals and dates ---- */

static int32_t integer_member(const struct jvalue *object, const char *name) {
    int64_t value = 0;
    jvalue_integer(jvalue_get(object, name), INT32_MIN, INT32_MAX, &value);
    return (int32_t)value;
}

/* Writes a big-endian two's complement integer in front of `end`, which has room for four characters a byte.
 * It uses up the bytes. Returns the first character. */
static char *print_big_integer(uint8_t *bytes, int32_t n, char *end) {
    bool is_negative = n && bytes[0] & 0x80;
    unsigned carry = 1;
    for (int32_t i = n; is_negative && i--; carry >>= 8) bytes[i] = (uint8_t)(carry += (uint8_t)~bytes[i]);

    int32_t first = 0;
    do {
        unsigned rest = 0;
        for (int32_t i = first; i < n; i++) {
            rest = rest << 8 | bytes[i];
            bytes[i] = (uint8_t)(rest / 10);
            rest %= 10;
        }
        *--end = (char)('0' + rest);
        while (first < n && !bytes[first]) first++;
    } while (first < n);

    if (is_negative) *--end = '-';
    return end;
}

int sql_cell_read_decimal(struct kstr base64, int32_t scale, struct arena *arena, struct sql_value *out,
                          struct sql_error *error) {
    enum { BYTES_MAX = 416 }; /* for 1000 digits */
    struct kstr bytes;
    int err = base64.len < 0 ? MISFIT : decode_base64(base64, arena, &bytes, error);
    if (err) return err;
    if (bytes.len > BYTES_MAX || scale > DECIMAL_SCALE_MAX || scale < -DECIMAL_SCALE_MAX) return MISFIT;

    uint8_t integer[BYTES_MAX];
    char digits[4 * BYTES_MAX] = "";
    memcpy(integer, bytes.s, (size_t)bytes.len);
    const char *text = arena_printf(
        arena, "%se%d", print_big_integer(integer, bytes.len, &digits[sizeof digits - 1]), -scale);
    return text ? read_as_input(SQL_NUMERIC, kstr_of(text), arena, out, error) : sql_fail_memory(error);
}

static int read_message(const struct sql_token *token, const struct sql_cell_form *form, struct arena *arena,
                        struct sql_value *out, struct sql_error *error) {
    struct jvalue message;
    if (jvalue_parse(token->text, (size_t)token->len, arena, &message, NULL)) return MISFIT;
    if (form->type == SQL_NUMERIC && form->written == OUTLINE_DECIMAL_MESSAGE)
        return sql_cell_read_decimal(jvalue_kstr(jvalue_get(&message, "value")),
                                     integer_member(&message, "scale"), arena, out, error);
    if (form->type != SQL_DATE || form->written != OUTLINE_DATE_MESSAGE) return MISFIT;

    /* A zero stands for a part that is not known, as the year of a birthday. */
    int year = integer_member(&message, "year"), month = integer_member(&message, "month");
    int day = integer_member(&message, "day");
    out->is_null = !year || !month || !day;
    if (out->is_null) return 0;

    char text[40];
    snprintf(text, sizeof text, "%04d-%02d-%02d", year, month, day);
    return read_as_input(SQL_DATE, kstr_of(text), arena, out, error);
}

/* ---- times ---- */

bool sql_time_of_count(uint32_t type, int scale, int64_t *count) {
    if (type == SQL_DATE) return *count >= SQL_FIRST_DAY && *count <= LAST_DAY;

    if (scale == 9) *count = (int64_t)roundl((long double)*count / 1000);
    if (scale == 3 && __builtin_mul_overflow(*count, 1000, count)) return false;
    if (type == SQL_TIME) return *count >= 0 && *count <= SQL_DAY_US;
    return sql_timestamp_in_range(*count);
}

static bool read_counted_time(const struct sql_token *token, const struct sql_cell_form *form, int64_t *out) {
    return form->counts_time && read_integer(token, out) && sql_time_of_count(form->type, form->scale, out);
}

bool sql_cell_has_nanoseconds(const struct sql_token *token, const struct sql_cell_form *form) {
    int64_t count;
    if (token->kind != SQL_TOKEN_STRING)
        return form->scale == 9 && read_integer(token, &count) && count % 1000;

    const char *point = memchr(token->text, '.', (size_t)token->len);
    for (int i = 1; point && point[i] >= '0' && point[i] <= '9'; i++)
        if (i > 6 && point[i] != '0') return true;
    return false;
}

static int read_time(const struct sql_token *token, const struct sql_cell_form *form, struct arena *arena,
                     struct sql_value *out, struct sql_error *error) {
    if (token->kind == SQL_TOKEN_NESTED) return read_message(token, form, arena, out, error);
    if (token->kind != SQL_TOKEN_STRING) return read_counted_time(token, form, &out->integer) ? 0 : MISFIT;

    /* The input function would also take words, such as "today". */
    struct kstr text;
    if (!read_text(token, false, arena, &text)) return sql_fail_memory(error);
    if (!text.len || *text.s < '0' || *text.s > '9') return MISFIT;
    return read_as_input(form->type, text, arena, out, error);
}

/* ---- any type ---- */

static int read_rare_cell(const struct sql_token *token, const struct sql_cell_form *form,
                          struct arena *arena, struct sql_value *out, struct sql_error *error) {
    struct kstr text;
    switch (form->type) {
    case SQL_JSONB:
        if (!read_text(token, true, arena, &text)) return sql_fail_memory(error);
        return sql_value_read(sql_type_of(SQL_JSONB), SQL_FORMAT_TEXT, text, &(struct sql_context){0}, arena,
                              out, error);
    case SQL_BYTEA: return read_bytes(token, form->written, arena, &out->text, error);
    case SQL_NUMERIC:
        if (sql_token_is_number(token)) return read_as_input(SQL_NUMERIC, text_of(token), arena, out, error);
        if (token->kind == SQL_TOKEN_NESTED) return read_message(token, form, arena, out, error);
        if (form->written != OUTLINE_UINT64) return MISFIT;
        break;
    case SQL_UUID:
    case SQL_INTERVAL: break;
    default: return read_time(token, form, arena, out, error);
    }

    if (token->kind != SQL_TOKEN_STRING) return MISFIT;
    if (!read_text(token, false, arena, &text)) return sql_fail_memory(error);
    return read_as_input(form->type, text, arena, out, error);
}

int sql_cell_read(const struct sql_token *token, const struct sql_cell_form *form, struct arena *arena,
                  struct sql_value *out, struct sql_error *error) {
    out->is_null = token->kind == SQL_TOKEN_NULL;
    if (out->is_null) return 0;

    bool fits;
    switch (form->type) {
    case SQL_TEXT:
        if (form->is_guessed && token->kind != SQL_TOKEN_STRING) return MISFIT;
        return read_text_cell(token, form->written, arena, &out->text, error);
    case SQL_INT8: fits = read_integer(token, &out->integer); break;
    case SQL_INT4: fits = read_integer(token, &out->integer) && out->integer == (int32_t)out->integer; break;
    case SQL_INT2: fits = read_integer(token, &out->integer) && out->integer == (int16_t)out->integer; break;
    case SQL_FLOAT4:
    case SQL_FLOAT8: fits = read_real(token, form, &out->real); break;
    case SQL_BOOL:
        out->boolean = token->kind == SQL_TOKEN_TRUE;
        fits = out->boolean || token->kind == SQL_TOKEN_FALSE;
        break;
    default: return read_rare_cell(token, form, arena, out, error);
    }
    return fits ? 0 : MISFIT;
}

/* ---- declared columns ---- */

static int convert_array(const struct sql_token *token, struct sql_type element, struct arena *arena,
                         struct sql_value *out, bool *is_rounded, struct sql_error *error) {
    if (*token->text != '[') return MISFIT;
    int32_t n = sql_json_count(text_of(token));
    struct sql_value *items = arena_calloc(arena, (size_t)n + 1, sizeof *items);
    if (!items) return sql_fail_memory(error);

    for (struct sql_json_walk walk = sql_json_walk(text_of(token)); sql_json_next(&walk);) {
        struct sql_token item;
        const char *text = sql_copy_padded(arena, walk.value.s, (size_t)walk.value.len);
        if (!text) return sql_fail_memory(error);
        if (!sql_token_read(text, (size_t)walk.value.len, &item)) return MISFIT;

        int err = sql_cell_convert(&item, element, arena, &items[walk.index], is_rounded, error);
        if (err) return err;
    }
    *out = (struct sql_value){.array = {items, n}};
    return 0;
}

/* A text is read as the next wider type, since PostgreSQL would drop the offset of a timestamp, and the time
 * of a date, without a word. */
static int convert_time(const struct sql_token *token, struct sql_type type, struct arena *arena,
                        struct sql_value *out, bool *is_rounded, struct sql_error *error) {
    bool is_date_text = type.oid == SQL_DATE && token->kind == SQL_TOKEN_STRING;
    struct sql_cell_form form = {type.oid, .counts_time = true, .scale = 3};
    if (type.oid == SQL_TIMESTAMP) form.type = SQL_TIMESTAMPTZ;
    if (is_date_text) form.type = SQL_TIMESTAMP;
    int err = read_time(token, &form, arena, out, error);
    if (err) return err;

    int64_t exact = out->integer;
    if (is_date_text) {
        out->integer = floor_div(exact, SQL_DAY_US);
        *is_rounded |= exact % SQL_DAY_US != 0;
        return 0;
    }
    if (type.modifier >= 0 && sql_time_apply_modifier(type, out, error)) return MISFIT;
    *is_rounded |= out->integer != exact;
    return 0;
}

static bool are_same_number(struct kstr a, struct kstr b) {
    if (kstr_equal(a, b)) return true;

    struct decimal first = decimal_of(&(struct jvalue){J_NUMBER, (uint32_t)a.len, .text = a.s});
    struct decimal second = decimal_of(&(struct jvalue){J_NUMBER, (uint32_t)b.len, .text = b.s});
    return !decimal_compare(&first, &second);
}

static int convert_by_text(const struct sql_token *token, struct sql_type type, struct arena *arena,
                           struct sql_value *out, bool *is_rounded, struct sql_error *error) {
    struct kstr text;
    if (!read_text(token, type.oid == SQL_JSON || type.oid == SQL_JSONB, arena, &text))
        return sql_fail_memory(error);
    int err = read_as_input(type.oid, text, arena, out, error);
    if (err || type.modifier < 0) return err;

    struct sql_value exact = *out;
    if (sql_value_read(type, SQL_FORMAT_TEXT, text, &(struct sql_context){0}, arena, out, error))
        return MISFIT;
    *is_rounded |= type.oid == SQL_NUMERIC && !are_same_number(exact.text, out->text);
    return 0;
}

int sql_cell_convert(const struct sql_token *token, struct sql_type type, struct arena *arena,
                     struct sql_value *out, bool *is_rounded, struct sql_error *error) {
    out->is_null = token->kind == SQL_TOKEN_NULL;
    if (out->is_null) return 0;

    switch (type.oid) {
    case SQL_DATE:
    case SQL_TIME:
    case SQL_TIMESTAMP:
    case SQL_TIMESTAMPTZ: return convert_time(token, type, arena, out, is_rounded, error);
    case SQL_BOOL:
    case SQL_INT2:
    case SQL_INT4:
    case SQL_INT8:
    case SQL_FLOAT8:
    case SQL_TEXT:
        if (!sql_cell_read(token, &(struct sql_cell_form){type.oid}, arena, out, error)) return 0;
        break;
    default: break;
    }

    const struct sql_type_info *info = sql_type_by_oid(type.oid);
    if (info->storage == SQL_STORE_ARRAY)
        return convert_array(token, (struct sql_type){info->element, type.modifier}, arena, out, is_rounded,
                             error);
    if (sql_type_names_object(type.oid)) return MISFIT; /* reading one needs the catalog */
    return convert_by_text(token, type, arena, out, is_rounded, error);
}
