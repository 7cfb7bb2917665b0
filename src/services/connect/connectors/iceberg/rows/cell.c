#include "services/connect/connectors/iceberg/rows/cell.h"

#include <float.h>
#include <math.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/json/decimal.h"
#include "base/time/parse.h"
#include "services/connect/connectors/iceberg/rows/evolution.h"
#include "services/connect/connectors/parquet/values.h"
#include "services/connect/data/avro_bytes.h"
#include "services/connect/data/decimal.h"
#include "services/connect/data/json.h"
#include "services/connect/data/time_text.h"

enum { UUID_TEXT = 36, TIME_TEXT_MAX = 48 };

static enum connect_logical logical_of(const struct connect_data *data) {
    return data->schema ? data->schema->logical : CONNECT_AS_IT_IS;
}

/* ---- numbers ---- */

/* A double holds some larger integers too, but readers would print those with other digits. */
static bool double_holds(int64_t integer) {
    const int64_t most = INT64_C(1) << 53;
    return integer >= -most && integer <= most;
}

static bool write_real(const struct iceberg_field *field, double real, struct strbuf *out) {
    if (field->type == ICEBERG_FLOAT && isfinite(real) && (fabs(real) > FLT_MAX || (float)real != real))
        return false;
    connect_json_write_real(real, false, out);
    return true;
}

static bool write_integer(struct iceberg_field *field, int64_t integer, struct strbuf *out) {
    if (field->type == ICEBERG_FLOAT || field->type == ICEBERG_DOUBLE)
        return double_holds(integer) && write_real(field, (double)integer, out);

    field->may_become_double &= double_holds(integer);
    strbuf_add_int(out, integer);
    return field->type == ICEBERG_LONG || connect_integer_fits(CONNECT_INT32, integer);
}

static bool write_binary_number(struct iceberg_field *field, const struct connect_value *value,
                                struct strbuf *out) {
    if (connect_type_is_integer(value->type)) return write_integer(field, value->integer, out);
    if (!connect_type_is_real(value->type)) return false;

    double real = value->type == CONNECT_FLOAT32 ? (double)(float)value->real : value->real;
    if (field->may_become_double) field->type = ICEBERG_DOUBLE;
    if (field->type == ICEBERG_FLOAT || field->type == ICEBERG_DOUBLE) return write_real(field, real, out);

    /* Beyond 2^53, a double's integer may not be the one that was written. */
    bool is_integer = fabs(real) <= 0x1p53 && real == trunc(real) && !(real == 0 && signbit(real));
    return is_integer && write_integer(field, (int64_t)real, out);
}

/* Spells the number without an exponent, and with exactly the field's scale. */
static bool write_decimal(const struct iceberg_field *field, struct decimal number, struct strbuf *out) {
    if (!number.sign) number.exponent = 0;
    if (number.exponent > field->precision - field->scale || number.count - number.exponent > field->scale)
        return false;

    char text[PARQUET_DECIMAL_DIGITS + sizeof "\"-0.\""], *to = text;
    *to++ = '"';
    if (number.sign < 0) *to++ = '-';
    for (int64_t place = number.exponent > 0 ? number.exponent : 1; place > -field->scale; place--) {
        if (!place) *to++ = '.';
        if (place > number.exponent || place <= number.exponent - number.count) {
            *to++ = '0';
            continue;
        }
        number.digits += *number.digits == '.';
        *to++ = *number.digits++;
    }
    *to++ = '"';
    strbuf_add(out, text, (size_t)(to - text));
    return true;
}

/* Converts to or from a decimal by printing the number. */
static bool write_by_digits(struct iceberg_field *field, const struct connect_data *data, struct strbuf *text,
                            struct strbuf *out) {
    struct connect_error ignored;
    if (connect_json_write(data, CONNECT_JSON_READABLE, text, &ignored) || !strspn(text->s, "-0123456789"))
        return false;

    const struct jvalue number = {J_NUMBER, (uint32_t)text->len, .text = text->s};
    if (field->type == ICEBERG_DECIMAL) return write_decimal(field, decimal_of(&number), out);

    struct connect_value value;
    return !connect_json_read_tree(&number, NULL, &value, &ignored) &&
           write_binary_number(field, &value, out);
}

static bool write_number(struct iceberg_field *field, const struct connect_data *data, struct strbuf *text,
                         struct strbuf *out) {
    /* Among the time types, only those in nanoseconds are stored as numbers. */
    if (logical_of(data) && connect_type_is_integer(data->value.type))
        return iceberg_type_of(data->schema) == ICEBERG_LONG && field->type == ICEBERG_LONG &&
               write_integer(field, data->value.integer, out);

    if (logical_of(data) || field->type == ICEBERG_DECIMAL) return write_by_digits(field, data, text, out);
    return write_binary_number(field, &data->value, out);
}

/* ---- the others ---- */

/* Debezium's times in ISO 8601, all of which name their zone. */
static bool parse_time(struct kstr text, struct connect_time *out) {
    char copy[TIME_TEXT_MAX];
    if (snprintf(copy, sizeof copy, "%.*s", text.len, text.s) != text.len || text.len >= TIME_TEXT_MAX ||
        time_parse_date(copy, NULL, &out->ms))
        return false;

    const char *fraction = strchr(copy, '.') ?: ".";
    size_t digits = strspn(++fraction, "0123456789");
    out->extra_nanos = 0;
    for (size_t i = 3; i < 9; i++)
        out->extra_nanos = 10 * out->extra_nanos + (i < digits ? fraction[i] - '0' : 0);
    return digits <= 9;
}

static enum iceberg_fit write_time(const struct iceberg_field *field, const struct connect_data *data,
                                   struct strbuf *out) {
    static const struct connect_schema printed[] = {
        [ICEBERG_DATE] = {CONNECT_INT64, .logical = CONNECT_AS_DATE},
        [ICEBERG_TIME] = {CONNECT_INT64, .logical = CONNECT_AS_TIME, .scale = 3},
        [ICEBERG_TIMESTAMP] = {CONNECT_INT64, .logical = CONNECT_AS_DEBEZIUM_TIMESTAMP, .scale = 3},
        [ICEBERG_TIMESTAMPTZ] = {CONNECT_INT64, .logical = CONNECT_AS_TIMESTAMP, .scale = 3}};

    struct connect_time time;
    if (iceberg_time_type_of(data->schema) != field->type) return ICEBERG_MISFIT;
    if (data->value.type == CONNECT_STRING ? !parse_time(data->value.text, &time)
                                           : !connect_time_of(data, &time))
        return ICEBERG_MISFIT;

    int64_t day = floor_div(time.ms, CALENDAR_DAY_MS), micros = time.extra_nanos / 1000;
    if (day < PARQUET_FIRST_DAY || day > PARQUET_LAST_DAY || (field->type == ICEBERG_TIME && day))
        return ICEBERG_MISFIT;

    if (iceberg_field_is_column(field) && field->type >= ICEBERG_TIMESTAMP) {
        strbuf_add_int(out, time.ms * 1000 + micros);
    } else {
        const struct connect_value value = {CONNECT_INT64, (int32_t)micros * 1000,
                                            .integer = field->type == ICEBERG_DATE ? day : time.ms};
        strbuf_adds(out, "\"");
        connect_time_print_exact(&(struct connect_data){&printed[field->type], value}, out);
        strbuf_adds(out, "\"");
    }
    return time.extra_nanos % 1000 ? ICEBERG_CUT : ICEBERG_FITS;
}

static bool is_uuid(struct kstr text) {
    for (int32_t i = 0; i < text.len; i++) {
        char c = text.s[i];
        bool is_hex = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
        if (i == 8 || i == 13 || i == 18 || i == 23 ? c != '-' : !is_hex) return false;
    }
    return text.len == UUID_TEXT;
}

static bool write_string(const struct iceberg_field *field, const struct connect_data *data,
                         struct strbuf *text, struct strbuf *out) {
    struct kstr string;
    if (data->value.type == CONNECT_STRING)
        string = data->value.text;
    else if (data->value.type == CONNECT_BYTES
                 ? connect_avro_bytes_print(data->schema, data->value.text, text)
                 : connect_time_print_exact(data, text))
        string = kstr_of(strbuf_str(text));
    else
        return false;

    if (field->type == ICEBERG_UUID ? !is_uuid(string) : !parquet_is_utf8(string)) return false;
    json_quote(out, string.s, string.len > 0 ? (size_t)string.len : 0, ESCAPES_DEFAULT);
    return true;
}

static bool write_json(const struct connect_data *data, struct strbuf *text, struct strbuf *out) {
    struct connect_error ignored;
    if (data->value.type == CONNECT_JSON)
        jvalue_print_source(data->value.text, 0, text);
    else if (connect_json_write(data, CONNECT_JSON_READABLE, text, &ignored))
        return false;

    json_quote(out, text->s, text->len, ESCAPES_DEFAULT);
    return true;
}

static bool write_bytes(const struct iceberg_field *field, const struct connect_data *data,
                        struct strbuf *out) {
    if (data->value.type != CONNECT_BYTES || logical_of(data)) return false;

    struct kstr bytes = data->value.text;
    if (iceberg_field_is_column(field)) {
        strbuf_add(out, "\"", 1);
        if (bytes.len > 0) base64_add(out, bytes.s, (size_t)bytes.len);
        strbuf_add(out, "\"", 1);
    } else {
        parquet_write_bytes(bytes, out);
    }
    return true;
}

/* text: an empty buffer for any use. */
static bool write_cell(struct iceberg_field *field, const struct connect_data *data, struct strbuf *text,
                       struct strbuf *out) {
    switch (field->type) {
    case ICEBERG_BOOLEAN:
        if (data->value.type != CONNECT_BOOLEAN) return false;
        strbuf_adds(out, data->value.boolean ? "true" : "false");
        return true;
    case ICEBERG_STRING:
    case ICEBERG_UUID: return write_string(field, data, text, out);
    case ICEBERG_JSON: return write_json(data, text, out);
    case ICEBERG_BINARY: return write_bytes(field, data, out);
    default: return write_number(field, data, text, out);
    }
}

enum iceberg_fit iceberg_cell_write(struct iceberg_field *field, const struct connect_data *data,
                                    struct strbuf *out) {
    ASSERT(!iceberg_type_is_nested(field->type));
    if (field->type >= ICEBERG_DATE && field->type <= ICEBERG_TIMESTAMPTZ)
        return write_time(field, data, out);

    struct strbuf text = {.limit = CONNECT_TEXT_MAX};
    bool fits = write_cell(field, data, &text, out);

    out->failed |= text.failed;
    strbuf_free(&text);
    return fits ? ICEBERG_FITS : ICEBERG_MISFIT;
}
