/* A logical type of the schema, or a header of ottla's source, says what a value means. Otherwise the
 * column's type says it, and the value is read as Debezium encodes that type: a number for a date counts
 * days, and a string for bytea is base64. Any other string is taken to be PostgreSQL's own text.
 *
 * Nothing is guessed: "1234" for a numeric column can be digits or base64, and is refused unless the settings
 * or the record tell which. */
#include "services/connect/connectors/postgres/sink/text.h"

#include <ctype.h>
#include <math.h>
#include <strings.h>

#include "base/base64.h"
#include "base/json/value.h"
#include "base/number.h"
#include "base/time/calendar.h"
#include "services/connect/data/avro_bytes.h"
#include "services/connect/data/decimal.h"
#include "services/connect/data/json.h"
#include "services/connect/data/value.h"
#include "services/sql/values/time/local.h"

/* From here on a timestamp is infinite. Java's driver and Debezium have their own numbers near the ends. */
#define TIMESTAMP_INFINITY INT64_C(9223372036825200000)
#define YEAR_10000_MS INT64_C(253402300800000)

enum {
    DAY_SECONDS = 86400,
    DATE_INFINITY = 2146000000, /* days; PostgreSQL's last date is 2145042905 */
    BYTES_MAX = 1 << 30,
};

static int refuse(const struct pgsink_printer *printer, const char *why) {
    return connect_fail(printer->error, OE_MALFORMED, "%s", why);
}

static void add_text(struct strbuf *out, struct kstr text) {
    if (text.len > 0) strbuf_add(out, text.s, (size_t)text.len);
}

static bool consists_of(struct kstr text, const char *characters) {
    for (int32_t i = 0; i < text.len; i++)
        if (!text.s[i] || !strchr(characters, text.s[i])) return false;
    return true;
}

/* Puts what was appended since `begin` into double quotes, as arrays and hstore want their parts. */
static void quote_since(struct strbuf *out, size_t begin) {
    size_t extra = 2;
    for (size_t i = begin; i < out->len; i++) extra += out->s[i] == '"' || out->s[i] == '\\';
    if (!strbuf_reserve(out, extra)) return;

    size_t from = out->len, to = out->len + extra;
    out->len = to;
    out->s[to] = 0;
    out->s[--to] = '"';
    while (from > begin) {
        char c = out->s[--from];
        out->s[--to] = c;
        if (c == '"' || c == '\\') out->s[--to] = '\\';
    }
    out->s[begin] = '"';
}

/* ---- dates and times ---- */

/* With zeros in front, up to the width. */
static void add_digits(struct strbuf *out, uint64_t number, int width) {
    char digits[24];
    size_t at = sizeof digits;
    for (; number || width > 0; number /= 10, width--) digits[--at] = (char)('0' + number % 10);
    strbuf_add(out, digits + at, sizeof digits - at);
}

static int64_t units_per_second(int decimals) {
    int64_t units = 1;
    while (decimals-- > 0) units *= 10;
    return units;
}

/* A time of day or a duration, as hours, minutes and seconds. */
static void add_clock(struct strbuf *out, int64_t count, int decimals) {
    uint64_t units = (uint64_t)units_per_second(decimals);
    uint64_t size = count < 0 ? 0 - (uint64_t)count : (uint64_t)count, seconds = size / units;

    if (count < 0) strbuf_adds(out, "-");
    add_digits(out, seconds / 3600, 2);
    strbuf_adds(out, ":");
    add_digits(out, seconds / 60 % 60, 2);
    strbuf_adds(out, ":");
    add_digits(out, seconds % 60, 2);
    strbuf_adds(out, ".");
    add_digits(out, size % units, decimals);
}

/* Returns the era, which belongs at the end of the whole text. */
static const char *add_year(struct strbuf *out, int64_t year) {
    add_digits(out, (uint64_t)(year > 0 ? year : 1 - year), 4);
    return year > 0 ? "" : " BC";
}

static const char *add_day(struct strbuf *out, int64_t days) {
    struct date date = calendar_date_of(days);
    const char *era = add_year(out, date.year);
    strbuf_adds(out, "-");
    add_digits(out, (uint64_t)date.month, 2);
    strbuf_adds(out, "-");
    add_digits(out, (uint64_t)date.day, 2);
    return era;
}

static int print_date(const struct pgsink_printer *printer, int64_t days) {
    if (days < INT32_MIN || days > INT32_MAX) return refuse(printer, "a number for a date must count days");

    if (days >= DATE_INFINITY || days <= -DATE_INFINITY)
        strbuf_adds(printer->out, days > 0 ? "infinity" : "-infinity");
    else
        strbuf_adds(printer->out, add_day(printer->out, days));
    return 0;
}

static void add_timestamp(struct strbuf *out, int64_t count, int decimals) {
    if (count >= TIMESTAMP_INFINITY || count <= -TIMESTAMP_INFINITY) {
        strbuf_adds(out, count > 0 ? "infinity" : "-infinity");
        return;
    }

    int64_t day = DAY_SECONDS * units_per_second(decimals);
    const char *era = add_day(out, floor_div(count, day));
    strbuf_adds(out, " ");
    add_clock(out, floor_mod(count, day), decimals);
    strbuf_adds(out, era);
}

/* ISO 8601 has a sign before years outside 0 to 9999, and a year 0. PostgreSQL reads neither. */
static void add_iso_time(struct strbuf *out, struct kstr text) {
    const char *dash = text.len > 1 ? memchr(text.s + 1, '-', (size_t)text.len - 1) : NULL;
    int plus = dash && text.s[0] == '+';
    int64_t year;
    if (!dash || dash - text.s < 4 ||
        number_parse((struct kstr){text.s + plus, (int32_t)(dash - text.s) - plus}, INT32_MIN, INT32_MAX,
                     &year)) {
        add_text(out, text);
        return;
    }

    const char *era = add_year(out, year);
    strbuf_add(out, dash, (size_t)(text.s + text.len - dash));
    strbuf_adds(out, era);
}

/* What does a number without a logical type count? Debezium chooses by the column's precision. It sends no
 * numbers for timestamptz, so those are Kafka's milliseconds. */
static int plain_decimals(const struct pgsink_printer *printer) {
    const struct pgsink_type *type = &printer->type;
    if (type->kind == PGSINK_INTERVAL) return 6;

    bool is_coarse = type->modifier >= 0 && type->modifier <= 3;
    return is_coarse || type->kind == PGSINK_TIMESTAMPTZ || printer->encoding->has_times_in_ms ? 3 : 6;
}

static bool is_temporal(enum pgsink_kind kind) {
    return kind == PGSINK_DATE || kind == PGSINK_TIME || kind == PGSINK_TIMESTAMP ||
           kind == PGSINK_TIMESTAMPTZ || kind == PGSINK_INTERVAL;
}

/* Such a column gets a time as the number that the record has. */
static bool holds_numbers(const struct pgsink_printer *printer) {
    return printer->type.kind == PGSINK_INTEGER || printer->type.kind == PGSINK_NUMERIC;
}

/* For db.timezone. Only an instant is converted: Debezium's and Avro's local timestamps are local already. */
static int64_t to_column_zone(const struct pgsink_printer *printer, const struct pgsink_logical *logical,
                              int64_t count) {
    static const int64_t seconds_max = 200000000000; /* some 6,000 years; beyond it lie the infinities */
    if (!printer->encoding->zone || printer->type.kind != PGSINK_TIMESTAMP || !logical) return count;
    if (logical->kind != PGSINK_TIMESTAMPTZ && strcmp(logical->name, CONNECT_TIMESTAMP) != 0) return count;

    int64_t units = units_per_second(logical->decimals), seconds = floor_div(count, units);
    if (seconds > seconds_max || seconds < -seconds_max) return count;

    struct sql_zone_spec zone = {printer->encoding->zone};
    int64_t offset_s = sql_to_local(zone, seconds * 1000000) / 1000000 - seconds, local;
    return __builtin_add_overflow(count, offset_s * units, &local) ? count : local;
}

static int print_integer(const struct pgsink_printer *printer, const struct pgsink_logical *logical,
                         int64_t number) {
    if (!logical && is_temporal(printer->type.kind)) logical = printer->unit.time;
    if (holds_numbers(printer)) logical = NULL;
    enum pgsink_kind kind = logical ? logical->kind : printer->type.kind;
    int decimals = logical ? logical->decimals : plain_decimals(printer);

    /* A flat record may be a change event too, which has what its source's column had. */
    bool has_two_units = kind == PGSINK_TIME || kind == PGSINK_TIMESTAMP || kind == PGSINK_TIMESTAMPTZ;
    if (!logical && has_two_units && !printer->encoding->has_times_in_ms) *printer->has_assumed_unit = true;

    /* Such a number is from a timestamp in microseconds, perhaps from before the column got its zone. */
    bool is_after_9999 = number >= YEAR_10000_MS && number < TIMESTAMP_INFINITY;
    if (!logical && kind == PGSINK_TIMESTAMPTZ && printer->is_envelope && is_after_9999)
        return refuse(printer, "a number for timestamptz counts milliseconds, and this one seems to count "
                               "microseconds. Give the column the type timestamp");

    if (kind == PGSINK_DATE) return print_date(printer, number);
    if (kind == PGSINK_TIME || kind == PGSINK_INTERVAL)
        add_clock(printer->out, number, decimals);
    else if (kind == PGSINK_TIMESTAMP || kind == PGSINK_TIMESTAMPTZ)
        add_timestamp(printer->out, to_column_zone(printer, logical, number), decimals);
    else
        strbuf_add_int(printer->out, number);
    return 0;
}

/* Kafka's Time or Timestamp with extra_nanos, in µs. PostgreSQL has no finer unit. */
static int print_finer_time(const struct pgsink_printer *printer, const struct pgsink_logical *logical,
                            const struct connect_value *value) {
    int64_t micros;
    if (__builtin_mul_overflow(value->integer, 1000, &micros) ||
        __builtin_add_overflow(micros, value->extra_nanos / 1000, &micros))
        return refuse(printer, "the time is out of PostgreSQL's range");

    struct pgsink_logical finer = *logical;
    finer.decimals = 6;
    return print_integer(printer, &finer, micros);
}

/* ---- bytes and bits ---- */

static void add_bytea(struct strbuf *out, struct kstr bytes) {
    strbuf_adds(out, "\\x");
    char *to = strbuf_reserve(out, 2 * (size_t)bytes.len);
    if (!to) return;

    for (int32_t i = 0; i < bytes.len; i++) {
        *to++ = "0123456789abcdef"[(uint8_t)bytes.s[i] >> 4];
        *to++ = "0123456789abcdef"[bytes.s[i] & 15];
    }
    *to = 0;
    out->len += 2 * (size_t)bytes.len;
}

/* Takes both alphabets. The bytes are in the scratch arena. */
static int decode_base64(const struct pgsink_printer *printer, struct kstr text, struct kstr *bytes) {
    struct strbuf decoded;
    strbuf_init(&decoded, BYTES_MAX);
    int rc = base64_decode(text.s, (size_t)text.len, &decoded);
    if (rc) {
        strbuf_reset(&decoded);
        rc = base64_decode_url(text.s, (size_t)text.len, &decoded);
    }

    *bytes = (struct kstr){arena_strndup(printer->scratch, strbuf_str(&decoded), decoded.len),
                           (int32_t)decoded.len};
    bool has_room = bytes->s && strbuf_ok(&decoded);
    strbuf_free(&decoded);
    if (!has_room) return connect_fail_size(printer->error);
    return rc ? refuse(printer, "the string is not base64") : 0;
}

static int print_bytea_string(const struct pgsink_printer *printer, struct kstr text) {
    bool has_prefix = text.len >= 2 && !memcmp(text.s, "\\x", 2);
    if (has_prefix || printer->encoding->has_hex_bytes) {
        if (!has_prefix) strbuf_adds(printer->out, "\\x");
        add_text(printer->out, text);
        return 0;
    }

    struct kstr bytes;
    int rc = decode_base64(printer, text, &bytes);
    if (!rc) add_bytea(printer->out, bytes);
    return rc;
}

/* The lowest byte comes first, and zeros at the top are left out. So a varying length cannot be recovered:
 * such a string begins with its highest 1. */
static void add_bits(const struct pgsink_printer *printer, struct kstr bytes) {
    int64_t size = (int64_t)bytes.len * 8, width = size;
    while (width > 0 && !((uint8_t)bytes.s[(width - 1) / 8] >> (width - 1) % 8 & 1)) width--;
    if (printer->type.kind == PGSINK_BIT && printer->type.modifier > width) width = printer->type.modifier;

    for (int64_t i = width - 1; i >= 0 && strbuf_ok(printer->out); i--)
        strbuf_adds(printer->out, i < size && (uint8_t)bytes.s[i / 8] >> i % 8 & 1 ? "1" : "0");
}

static int print_bits_string(const struct pgsink_printer *printer, struct kstr text) {
    bool may_be_digits =
        printer->type.kind == PGSINK_BIT ? text.len == printer->type.modifier : !printer->is_envelope;
    if (may_be_digits && consists_of(text, "01")) {
        add_text(printer->out, text);
        return 0;
    }

    struct kstr bytes;
    int rc = decode_base64(printer, text, &bytes);
    if (!rc) add_bits(printer, bytes);
    return rc;
}

/* ---- numbers ---- */

static void add_real(const struct pgsink_printer *printer, const struct connect_value *value) {
    double real = value->real;
    if (isnan(real))
        strbuf_adds(printer->out, "NaN");
    else if (isinf(real))
        strbuf_adds(printer->out, real > 0 ? "Infinity" : "-Infinity");
    else
        connect_json_write_real(real, value->type == CONNECT_FLOAT32, printer->out);
}

/* A float, or JSON's digits. 5.0 must mean what 5 means, but PostgreSQL would read it as seconds. */
static int print_fraction(const struct pgsink_printer *printer, const struct connect_value *value) {
    enum pgsink_kind kind = printer->type.kind;
    bool is_real = connect_type_is_real(value->type);
    bool is_integral = is_real && fabs(value->real) <= 0x1p53 && value->real == (double)(int64_t)value->real;

    if (is_integral && (kind == PGSINK_INTEGER || is_temporal(kind)))
        return print_integer(printer, NULL, (int64_t)value->real);
    if (is_temporal(kind)) return refuse(printer, "a number for a date or a time must be an integer");

    if (is_real)
        add_real(printer, value);
    else
        add_text(printer->out, value->text);
    return 0;
}

static int print_decimal(const struct pgsink_printer *printer, struct kstr unscaled, int32_t scale) {
    if (connect_decimal_print(unscaled, scale, printer->out))
        return refuse(printer, "the decimal is too long");
    return 0;
}

static int print_base64_decimal(const struct pgsink_printer *printer, struct kstr text, int32_t scale) {
    struct kstr unscaled;
    int rc = decode_base64(printer, text, &unscaled);
    return rc ? rc : print_decimal(printer, unscaled, scale);
}

/* Debezium's {scale, value}. */
static int print_variable_decimal(const struct pgsink_printer *printer, const struct connect_data *data) {
    struct connect_data scale, unscaled;
    if (!connect_data_member(data, KSTR("scale"), &scale) || !connect_type_is_integer(scale.value.type) ||
        scale.value.integer != (int32_t)scale.value.integer ||
        !connect_data_member(data, KSTR("value"), &unscaled) ||
        (unscaled.value.type != CONNECT_BYTES && unscaled.value.type != CONNECT_STRING))
        return refuse(printer, "an object for a number must have the fields scale and value");

    if (unscaled.value.type == CONNECT_STRING)
        return print_base64_decimal(printer, unscaled.value.text, (int32_t)scale.value.integer);
    return print_decimal(printer, unscaled.value.text, (int32_t)scale.value.integer);
}

/* PostgreSQL's word for a string that names no finite number, or NULL. */
static const char *special_number(struct kstr text) {
    static const char *const words[][2] = {
        {"NaN", "NaN"},
        {"Infinity", "Infinity"},
        {"-Infinity", "-Infinity"},
        {"POSITIVE_INFINITY", "Infinity"},
        {"NEGATIVE_INFINITY", "-Infinity"},
    };
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if ((size_t)text.len == strlen(words[i][0]) && !strncasecmp(text.s, words[i][0], (size_t)text.len))
            return words[i][1];
    return NULL;
}

/* Has it the length and the characters of base64 with padding? */
static bool may_be_base64(struct kstr text) {
    for (int32_t i = 0; i < text.len; i++)
        if (!isalnum((unsigned char)text.s[i]) && !consists_of((struct kstr){text.s + i, 1}, "+/="))
            return false;
    return text.len > 0 && text.len % 4 == 0;
}

static int print_numeric_string(const struct pgsink_printer *printer, const struct connect_data *data) {
    const struct pgsink_type *type = &printer->type;
    struct kstr text = data->value.text;
    const char *special = special_number(text);

    /* A schema would have called base64 a decimal. And without a scale, base64 means nothing. */
    enum pgsink_decimals decimals = data->schema ? PGSINK_DECIMALS_TEXT : printer->encoding->decimals;
    bool has_scale = type->modifier >= 0;
    bool is_text = decimals == PGSINK_DECIMALS_TEXT || (decimals == PGSINK_DECIMALS_UNKNOWN && !has_scale);
    if (special || is_text || !may_be_base64(text)) {
        add_text(printer->out, special ? kstr_of(special) : text);
        return 0;
    }
    if (!has_scale) return refuse(printer, "base64 needs a column with the source's scale, numeric(P,S)");

    int32_t scale = type->kind == PGSINK_MONEY ? type->modifier : pgsink_numeric_scale(type->modifier);

    /* Debezium's digits have a point if there is a scale. A flat record may be anybody's, and a word in it
     * must not turn into a number. */
    if (decimals == PGSINK_DECIMALS_UNKNOWN) {
        bool may_be_digits = scale <= 0 && consists_of(text, "0123456789");
        bool is_sure = printer->is_envelope ? !may_be_digits : text.s[text.len - 1] == '=';
        if (!is_sure)
            return refuse(printer, "the string may be base64 or not: set decimal.handling.mode to precise if "
                                   "it is, or else to string");
    }

    *printer->has_assumed_unit = true;
    return print_base64_decimal(printer, text, scale);
}

/* ---- objects ---- */

static int print_json(const struct pgsink_printer *printer, const struct connect_data *data) {
    return connect_json_write(data, CONNECT_JSON_READABLE, printer->out, printer->error);
}

/* Debezium sends JSON as a string. In a flat record without a schema, a string may also be just that. */
static int print_json_string(const struct pgsink_printer *printer, const struct connect_data *data) {
    struct kstr text = data->value.text;
    struct jvalue parsed;
    if (!data->schema && !printer->is_envelope &&
        jvalue_parse(text.s, (size_t)text.len, printer->scratch, &parsed, NULL) == OE_MALFORMED)
        return print_json(printer, data);

    add_text(printer->out, text);
    return 0;
}

static int print_item(const struct pgsink_printer *printer, const struct connect_data *data);

/* An item of an array, or a key or a value of hstore. */
static int print_quoted(const struct pgsink_printer *printer, const struct connect_data *data) {
    if (data->value.type == CONNECT_NULL) {
        strbuf_adds(printer->out, "NULL");
        return 0;
    }

    size_t begin = printer->out->len;
    int rc = print_item(printer, data);
    quote_since(printer->out, begin);
    return rc;
}

static int print_hstore(const struct pgsink_printer *printer, const struct connect_data *map) {
    struct pgsink_printer parts = *printer;
    parts.type.kind = PGSINK_OTHER;

    int rc = 0;
    for (int32_t i = 0; !rc && i < map->value.n; i += 2) {
        struct connect_data key = connect_data_item(map, i), value = connect_data_item(map, i + 1);
        if (key.value.type == CONNECT_NULL) return refuse(printer, "a key of hstore cannot be null");

        if (i) strbuf_adds(printer->out, ",");
        rc = print_quoted(&parts, &key);
        strbuf_adds(printer->out, "=>");
        if (!rc) rc = print_quoted(&parts, &value);
    }
    return rc;
}

static int print_hstore_string(const struct pgsink_printer *printer, struct kstr text) {
    if (!text.len || text.s[0] != '{') {
        add_text(printer->out, text);
        return 0;
    }

    struct connect_data map = {0};
    int rc = connect_json_read(text, printer->scratch, &map.value, printer->error);
    return rc ? rc : print_hstore(printer, &map);
}

static int print_point(const struct pgsink_printer *printer, const struct connect_data *data) {
    struct connect_data x, y;
    if (!connect_data_member(data, KSTR("x"), &x) || !connect_data_member(data, KSTR("y"), &y))
        return refuse(printer, "an object for a point must have the fields x and y");

    strbuf_adds(printer->out, "(");
    int rc = print_item(printer, &x);
    strbuf_adds(printer->out, ",");
    if (!rc) rc = print_item(printer, &y);
    strbuf_adds(printer->out, ")");
    return rc;
}

/* ---- any value ---- */

static int print_string(const struct pgsink_printer *printer, const struct connect_data *data) {
    struct kstr text = data->value.text;
    bool is_for_number = printer->type.kind >= PGSINK_INTEGER && printer->type.kind <= PGSINK_MONEY;
    bool is_text = data->schema || printer->encoding->decimals == PGSINK_DECIMALS_TEXT;
    if (printer->unit.has_scale && is_for_number && !is_text && may_be_base64(text) && !special_number(text))
        return print_base64_decimal(printer, text, printer->unit.scale);

    switch (printer->type.kind) {
    case PGSINK_NUMERIC:
    case PGSINK_MONEY: return print_numeric_string(printer, data);
    case PGSINK_BYTEA: return print_bytea_string(printer, text);
    case PGSINK_BIT:
    case PGSINK_VARBIT: return print_bits_string(printer, text);
    case PGSINK_JSON: return print_json_string(printer, data);
    case PGSINK_HSTORE: return print_hstore_string(printer, text);
    case PGSINK_DATE:
    case PGSINK_TIMESTAMP:
    case PGSINK_TIMESTAMPTZ: add_iso_time(printer->out, text); return 0;
    default: add_text(printer->out, text); return 0;
    }
}

static int print_bytes(const struct pgsink_printer *printer, const struct connect_data *data) {
    const struct pgsink_logical *logical = pgsink_logical_of(data->schema);
    if (logical && logical->kind == PGSINK_NUMERIC)
        return print_decimal(printer, data->value.text,
                             pgsink_number_parameter(data->schema, "scale", INT32_MIN, 0));

    if (printer->type.kind != PGSINK_BYTEA &&
        connect_avro_bytes_print(data->schema, data->value.text, printer->out))
        return 0;

    if (printer->type.kind == PGSINK_BIT || printer->type.kind == PGSINK_VARBIT)
        add_bits(printer, data->value.text);
    else
        add_bytea(printer->out, data->value.text);
    return 0;
}

static int print_object(const struct pgsink_printer *printer, const struct connect_data *data) {
    const struct pgsink_logical *logical = pgsink_logical_of(data->schema);
    enum pgsink_kind kind = logical ? logical->kind : printer->type.kind;

    if (kind == PGSINK_NUMERIC) return print_variable_decimal(printer, data);
    if (kind == PGSINK_POINT) return print_point(printer, data);
    if (kind == PGSINK_HSTORE && data->value.type == CONNECT_MAP) return print_hstore(printer, data);
    return print_json(printer, data);
}

static int print_item(const struct pgsink_printer *printer, const struct connect_data *data) {
    const struct connect_value *value = &data->value;
    enum pgsink_kind kind = printer->type.kind;
    if (value->type == CONNECT_STRING) return print_string(printer, data);
    if (kind == PGSINK_JSON) return print_json(printer, data);
    if (value->extra_nanos && connect_schema_is_time(data->schema) && !holds_numbers(printer))
        return print_finer_time(printer, pgsink_logical_of(data->schema), value);
    if (connect_type_is_integer(value->type))
        return print_integer(printer, pgsink_logical_of(data->schema), value->integer);

    switch (value->type) {
    case CONNECT_FLOAT32:
    case CONNECT_FLOAT64:
    case CONNECT_NUMBER: return print_fraction(printer, value);
    case CONNECT_BYTES: return print_bytes(printer, data);
    case CONNECT_MAP:
    case CONNECT_STRUCT: return print_object(printer, data);
    case CONNECT_BOOLEAN:
        if (kind != PGSINK_BIT && kind != PGSINK_VARBIT) break;
        strbuf_adds(printer->out, value->boolean ? "1" : "0");
        return 0;
    default: break;
    }
    return print_json(printer, data);
}

/* An array within it is a further dimension, unless the items are JSON. */
static int print_array(const struct pgsink_printer *printer, const struct connect_data *array) {
    int rc = 0;
    strbuf_adds(printer->out, "{");
    for (int32_t i = 0; !rc && i < array->value.n; i++) {
        struct connect_data item = connect_data_item(array, i);
        if (i) strbuf_add(printer->out, &printer->type.delimiter, 1);
        if (item.value.type == CONNECT_ARRAY && printer->type.kind != PGSINK_JSON)
            rc = print_array(printer, &item);
        else
            rc = print_quoted(printer, &item);
    }
    strbuf_adds(printer->out, "}");
    return rc;
}

int pgsink_print(const struct pgsink_printer *printer, const struct connect_data *data) {
    struct strbuf *out = printer->out;
    size_t begin = out->len;

    int rc = 0;
    if (printer->type.is_array && data->value.type == CONNECT_ARRAY)
        rc = print_array(printer, data);
    else if (printer->type.is_array && data->value.type == CONNECT_STRING)
        add_text(out, data->value.text);
    else
        rc = print_item(printer, data);
    if (rc) return rc;

    if (!strbuf_ok(out)) return connect_fail_size(printer->error);
    if (memchr(strbuf_str(out) + begin, 0, out->len - begin))
        return refuse(printer, "PostgreSQL cannot store a NUL character in a text");
    return 0;
}
