/* Writes values as JSON. This is most of the work of a source connector, so field names come rendered from
 * the pool, and the small appends go straight into the buffer's spare room. */
#include "services/connect/data/json.h"

#include <math.h>

#include "base/base64.h"
#include "base/json/value.h"
#include "data/formats/avro/json.h"
#include "services/connect/data/avro_bytes.h"
#include "services/connect/data/decimal.h"
#include "services/connect/data/time_text.h"

struct json_writer {
    struct strbuf *out; /* lacks its NUL until the end */
    unsigned style;
    struct connect_error *error;
};

static inline char *reserve(struct strbuf *out, size_t n) {
    return out->cap - out->len > n ? out->s + out->len : strbuf_reserve(out, n);
}

static inline void put(struct strbuf *out, const char *bytes, size_t n) {
    char *to = reserve(out, n);
    if (!to) return;

    memcpy(to, bytes, n);
    out->len += n;
}

/* ---- numbers and strings ---- */

static void put_integer(struct strbuf *out, int64_t integer) {
    enum { LONGEST = 24 };
    char digits[2 * LONGEST] = "", *end = digits + LONGEST, *at = end;
    uint64_t left = integer < 0 ? -(uint64_t)integer : (uint64_t)integer;

    for (; left >= 100; left /= 100) {
        unsigned pair = (unsigned)(left % 100);
        *--at = (char)('0' + pair % 10);
        *--at = (char)('0' + pair / 10);
    }
    *--at = (char)('0' + left % 10);
    if (left >= 10) *--at = (char)('0' + left / 10);
    if (integer < 0) *--at = '-';

    /* A copy of a fixed size needs no call. */
    if (out->cap - out->len > LONGEST) {
        memcpy(out->s + out->len, at, LONGEST);
        out->len += (size_t)(end - at);
    } else {
        put(out, at, (size_t)(end - at));
    }
}

/* A shortcut past base/real_text.h, with the same result. Most reals were typed with a few decimals. A
 * division of two exact numbers is rounded as a parser rounds, so it shows whether those decimals give the
 * real again. */
static bool write_short_real(double real, bool is_float32, struct strbuf *out) {
    double size = fabs(real), most = is_float32 ? 1e7 : 1e15;
    if (!(size >= 1e-3 && size < 1e7)) return false;

    for (int64_t unit = 1; size * (double)unit < most; unit *= 10) {
        int64_t digits = (int64_t)(size * (double)unit + 0.5);
        double again = (double)digits / (double)unit;
        if (is_float32 ? (float)again != (float)size : again != size) continue;

        if (real < 0) strbuf_add(out, "-", 1);
        strbuf_add_int(out, digits / unit);

        /* A leading 1 keeps the fraction's zeros, and then makes way for the point. */
        size_t point = out->len;
        strbuf_add_int(out, unit == 1 ? 10 : unit + digits % unit);
        if (strbuf_ok(out)) out->s[point] = '.';
        return true;
    }
    return false;
}

void connect_json_write_real(double real, bool is_float32, struct strbuf *out) {
    if (real == 0)
        strbuf_adds(out, signbit(real) ? "-0.0" : "0.0");
    else if (!write_short_real(real, is_float32, out))
        avro_print_real(real, is_float32 ? REAL_FLOAT : REAL_DOUBLE, out);
}

/* Is each of the eight bytes printable ASCII, and neither a quote nor a backslash? */
static inline bool need_no_escape(uint64_t word) {
    const uint64_t each = UINT64_MAX / 0xff;
    uint64_t quotes = word ^ ('"' * each), backslashes = word ^ ('\\' * each);

    return !((word | (word - ' ' * each) | (quotes - each) | (backslashes - each)) & 0x80 * each);
}

static void put_string(const struct json_writer *writer, struct kstr text) {
    struct strbuf *out = writer->out;
    size_t n = text.len > 0 ? (size_t)text.len : 0, i = 0;
    char *to = reserve(out, n + 2);
    if (!to) return;

    *to++ = '"';
    for (uint64_t word; n - i >= sizeof word; i += sizeof word) {
        memcpy(&word, text.s + i, sizeof word);
        if (!need_no_escape(word)) break;
        memcpy(to + i, &word, sizeof word);
    }
    for (; i < n; i++) {
        uint8_t c = (uint8_t)text.s[i];
        if (c < ' ' || c >= 0x80 || c == '"' || c == '\\') break;
        to[i] = (char)c;
    }

    if (i == n) {
        to[n] = '"';
        out->len += n + 2;
        return;
    }

    /* Keys must have JsonConverter's very bytes, or they would go to other partitions. */
    json_quote(out, text.s, n,
               writer->style & CONNECT_JSON_READABLE ? ESCAPES_JACKSON : ESCAPES_JACKSON_BYTES);
}

/* ---- logical types ---- */

static bool write_debezium_decimal(const struct connect_value *value, struct strbuf *out) {
    return value->n == 2 && connect_type_is_integer(value->items[0].type) &&
           value->items[1].type == CONNECT_BYTES &&
           !connect_decimal_print(value->items[1].text, (int32_t)value->items[0].integer, out);
}

/* false: it is to be written as its plain type. */
static bool write_logical(const struct json_writer *writer, const struct connect_schema *schema,
                          const struct connect_value *value) {
    struct strbuf *out = writer->out;
    size_t start = out->len;
    bool is_written = false;

    if (!(writer->style & CONNECT_JSON_READABLE)) {
        if (schema->logical == CONNECT_AS_DECIMAL)
            is_written = !connect_decimal_print_java(value->text, schema->scale, out);
    } else if (schema->logical == CONNECT_AS_DECIMAL) {
        is_written = !connect_decimal_print(value->text, schema->scale, out);
    } else if (schema->logical == CONNECT_AS_DEBEZIUM_DECIMAL) {
        is_written = write_debezium_decimal(value, out);
    } else if (schema->logical == CONNECT_AS_JSON) {
        is_written = connect_json_is_free(&(struct connect_data){schema, *value});
        if (is_written) jvalue_print_source(value->text, 0, out);
    } else if (schema->logical == CONNECT_AS_AVRO_DECIMAL) {
        is_written = connect_avro_bytes_print(schema, value->text, out);
    } else {
        put(out, "\"", 1);
        if (schema->type == CONNECT_BYTES)
            is_written = connect_avro_bytes_print(schema, value->text, out);
        else
            is_written = connect_time_print_exact(&(struct connect_data){schema, *value}, out);
        put(out, "\"", 1);
    }

    if (!is_written) out->len = start;
    return is_written;
}

/* ---- values ---- */

static int write_value(const struct json_writer *writer, const struct connect_schema *schema,
                       const struct connect_value *value);

static int write_struct(const struct json_writer *writer, const struct connect_schema *schema,
                        const struct connect_value *value) {
    if (!schema || schema->fields_n != value->n)
        return connect_fail(writer->error, OE_MALFORMED, "A struct does not have the fields of its schema.");

    struct strbuf *out = writer->out;
    size_t start = out->len;
    for (int32_t i = 0; i < value->n; i++) {
        const struct connect_field *field = &schema->fields[i];
        put(out, field->label.s, (size_t)field->label.len);

        int err = write_value(writer, field->schema, &value->items[i]);
        if (err)
            return connect_fail(writer->error, err, "Field '%s': %s", field->name, writer->error->message);
    }

    /* The brace takes the place of the first label's comma. */
    if (out->len > start)
        out->s[start] = '{';
    else
        put(out, "{", 1);
    put(out, "}", 1);
    return 0;
}

static bool is_object(const struct json_writer *writer, const struct connect_schema *schema,
                      const struct connect_value *map) {
    if (schema && schema->keys->is_optional && writer->style & CONNECT_JSON_ENTRIES) return false;
    if (schema) return schema->keys->type == CONNECT_STRING;

    for (int32_t i = 0; i < map->n; i += 2)
        if (map->items[i].type != CONNECT_STRING) return false;
    return true;
}

static int write_object(const struct json_writer *writer, const struct connect_schema *schema,
                        const struct connect_value *map) {
    int err = 0;

    put(writer->out, "{", 1);
    for (int32_t i = 0; i + 1 < map->n && !err; i += 2) {
        const struct connect_value *key = &map->items[i];

        if (i) put(writer->out, ",", 1);
        put_string(writer, key->type == CONNECT_STRING ? key->text : KSTR("null"));
        put(writer->out, ":", 1);
        err = write_value(writer, schema ? schema->items : NULL, key + 1);
    }
    put(writer->out, "}", 1);
    return err;
}

static int write_map(const struct json_writer *writer, const struct connect_schema *schema,
                     const struct connect_value *map) {
    if (is_object(writer, schema, map)) return write_object(writer, schema, map);

    struct strbuf *out = writer->out;
    bool as_entries = writer->style & CONNECT_JSON_ENTRIES;
    int err = 0;

    put(out, "[", 1);
    for (int32_t i = 0; i + 1 < map->n && !err; i += 2) {
        if (i) put(out, ",", 1);
        strbuf_adds(out, as_entries ? "{\"key\":" : "[");
        err = write_value(writer, schema ? schema->keys : NULL, &map->items[i]);
        strbuf_adds(out, as_entries ? ",\"value\":" : ",");
        if (!err) err = write_value(writer, schema ? schema->items : NULL, &map->items[i + 1]);
        put(out, as_entries ? "}" : "]", 1);
    }
    put(out, "]", 1);
    return err;
}

static int write_array(const struct json_writer *writer, const struct connect_schema *schema,
                       const struct connect_value *array) {
    int err = 0;

    put(writer->out, "[", 1);
    for (int32_t i = 0; i < array->n && !err; i++) {
        if (i) put(writer->out, ",", 1);
        err = write_value(writer, schema ? schema->items : NULL, &array->items[i]);
    }
    put(writer->out, "]", 1);
    return err;
}

static int write_null(const struct json_writer *writer, const struct connect_schema *schema) {
    if (schema && schema->default_value && schema->default_value->type != CONNECT_NULL &&
        writer->style & CONNECT_JSON_DEFAULTS)
        return write_value(writer, schema, schema->default_value);
    if (schema && !schema->is_optional && writer->style & CONNECT_JSON_STRICT)
        return connect_fail(writer->error, OE_MALFORMED,
                            "The value is null, and its schema is not optional.");

    put(writer->out, "null", 4);
    return 0;
}

static void write_json_text(struct kstr text, struct strbuf *out) {
    if (memchr(text.s, '\n', (size_t)text.len) || memchr(text.s, '\r', (size_t)text.len))
        jvalue_print_source(text, 0, out);
    else
        put(out, text.s, (size_t)text.len);
}

/* Integers of different widths are written alike, and so are reals. */
static bool fits_schema(const struct connect_schema *schema, enum connect_type type) {
    if (type == CONNECT_NUMBER) return schema->type == CONNECT_FLOAT64;
    return schema->type == type || (connect_type_is_integer(schema->type) && connect_type_is_integer(type)) ||
           (connect_type_is_real(schema->type) && connect_type_is_real(type));
}

static int write_value(const struct json_writer *writer, const struct connect_schema *schema,
                       const struct connect_value *value) {
    struct strbuf *out = writer->out;

    if (value->type == CONNECT_NULL) return write_null(writer, schema);
    if (schema && !fits_schema(schema, value->type))
        return connect_fail(writer->error, OE_MALFORMED, "The value is %s, but its schema says %s.",
                            connect_type_name(value->type), connect_type_name(schema->type));
    if (writer->style & (CONNECT_JSON_READABLE | CONNECT_JSON_NUMERIC_DECIMALS) && schema &&
        schema->logical && write_logical(writer, schema, value))
        return 0;

    switch (value->type) {
    case CONNECT_STRUCT: return write_struct(writer, schema, value);
    case CONNECT_MAP: return write_map(writer, schema, value);
    case CONNECT_ARRAY: return write_array(writer, schema, value);
    case CONNECT_STRING: put_string(writer, value->text); break;
    case CONNECT_BOOLEAN: put(out, value->boolean ? "true" : "false", value->boolean ? 4 : 5); break;
    case CONNECT_FLOAT32:
    case CONNECT_FLOAT64: connect_json_write_real(value->real, value->type == CONNECT_FLOAT32, out); break;
    case CONNECT_NUMBER: put(out, value->text.s, (size_t)value->text.len); break;
    case CONNECT_JSON: write_json_text(value->text, out); break;
    case CONNECT_BYTES:
        put(out, "\"", 1);
        if (value->text.len > 0) base64_add(out, value->text.s, (size_t)value->text.len);
        put(out, "\"", 1);
        break;
    default: put_integer(out, value->integer);
    }
    return 0;
}

int connect_json_write(const struct connect_data *data, unsigned style, struct strbuf *out,
                       struct connect_error *error) {
    const struct json_writer writer = {out, style, error};
    int err = write_value(&writer, data->schema, &data->value);

    /* The spare room may reach beyond the limit. */
    if (out->len > out->limit) out->failed = true;
    if (out->s) out->s[out->len] = '\0';
    return err || strbuf_ok(out) ? err : connect_fail_size(error);
}
