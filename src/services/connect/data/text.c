#include "services/connect/data/text.h"

#include <math.h>

#include "base/json/value.h"
#include "base/base64.h"
#include "base/number.h"
#include "base/time/calendar.h"
#include "services/connect/data/avro_bytes.h"
#include "services/connect/data/decimal.h"
#include "services/connect/data/json.h"
#include "services/connect/data/time_text.h"

/* ---- writing ---- */

static void write_real(const struct connect_value *value, struct strbuf *out) {
    if (isnan(value->real))
        strbuf_adds(out, "NaN");
    else if (isinf(value->real))
        strbuf_adds(out, value->real < 0 ? "-Infinity" : "Infinity");
    else
        connect_json_write_real(value->real, value->type == CONNECT_FLOAT32, out);
}

/* Debezium's times stay numbers, as they do in Kafka Connect. */
static bool is_shown_as_time(const struct connect_schema *schema) {
    return connect_schema_is_time(schema) || connect_schema_avro_type(schema);
}

static void write_integer(const struct connect_data *data, struct strbuf *out) {
    const struct connect_schema *schema = data->schema;
    int64_t integer = data->value.integer;

    if (!is_shown_as_time(schema) || !connect_time_print_exact(data, out)) {
        strbuf_add_int(out, integer);
        return;
    }

    if (schema->logical == CONNECT_AS_TIME) strbuf_add(out, "Z", 1);

    /* Java shows midnight as its date. */
    bool is_in_ms = schema->scale == 3 && !data->value.extra_nanos;
    if (schema->logical == CONNECT_AS_TIMESTAMP && is_in_ms && integer > 0 &&
        integer % CALENDAR_DAY_MS == 0 && strbuf_ok(out)) {
        out->len -= strlen("T00:00:00.000Z");
        out->s[out->len] = '\0';
    }
}

static void write_string(struct kstr text, bool is_quoted, struct strbuf *out) {
    if (!is_quoted) {
        strbuf_add(out, text.s, (size_t)text.len);
        return;
    }

    strbuf_add(out, "\"", 1);
    for (int32_t i = 0; i < text.len; i++) {
        if (text.s[i] == '"' || text.s[i] == '\\') strbuf_add(out, "\\", 1);
        strbuf_add(out, &text.s[i], 1);
    }
    strbuf_add(out, "\"", 1);
}

static void write_bytes(const struct connect_data *data, bool is_quoted, struct strbuf *out) {
    if (data->schema && data->schema->logical == CONNECT_AS_DECIMAL) {
        if (connect_decimal_print_java(data->value.text, data->schema->scale, out)) out->failed = true;
        return;
    }

    if (is_quoted) strbuf_add(out, "\"", 1);
    if (!connect_avro_bytes_print(data->schema, data->value.text, out))
        base64_add(out, data->value.text.s, (size_t)data->value.text.len);
    if (is_quoted) strbuf_add(out, "\"", 1);
}

static void write_data(const struct connect_data *data, bool as_java, bool is_quoted, struct strbuf *out);

static void write_struct(const struct connect_data *data, bool as_java, struct strbuf *out) {
    bool is_first = true;

    strbuf_adds(out, as_java ? "Struct{" : "{");
    for (int32_t i = 0; i < data->value.n; i++) {
        struct connect_data field = connect_data_item(data, i);
        if (as_java && field.value.type == CONNECT_NULL) continue;

        if (!is_first) strbuf_add(out, ",", 1);
        is_first = false;
        write_string(kstr_of(data->schema->fields[i].name), !as_java, out);
        strbuf_add(out, as_java ? "=" : ":", 1);
        write_data(&field, as_java, !as_java, out);
    }
    strbuf_add(out, "}", 1);
}

static void write_collection(const struct connect_data *data, bool as_java, struct strbuf *out) {
    bool is_map = data->value.type == CONNECT_MAP;

    strbuf_add(out, is_map ? "{" : "[", 1);
    for (int32_t i = 0; i < data->value.n && strbuf_ok(out); i++) {
        struct connect_data item = connect_data_item(data, i);

        if (is_map && i % 2)
            strbuf_add(out, as_java ? "=" : ":", 1);
        else if (i)
            strbuf_adds(out, as_java ? ", " : ",");
        write_data(&item, as_java, !as_java, out);
    }
    strbuf_add(out, is_map ? "}" : "]", 1);
}

static void write_data(const struct connect_data *data, bool as_java, bool is_quoted, struct strbuf *out) {
    const struct connect_value *value = &data->value;

    switch (value->type) {
    case CONNECT_NULL: strbuf_adds(out, "null"); break;
    case CONNECT_BOOLEAN: strbuf_adds(out, value->boolean ? "true" : "false"); break;
    case CONNECT_FLOAT32:
    case CONNECT_FLOAT64: write_real(value, out); break;
    case CONNECT_STRING: write_string(value->text, is_quoted, out); break;
    case CONNECT_NUMBER:
    case CONNECT_JSON: write_string(value->text, false, out); break;
    case CONNECT_BYTES: write_bytes(data, is_quoted, out); break;
    case CONNECT_STRUCT: write_struct(data, as_java, out); break;
    case CONNECT_ARRAY:
    case CONNECT_MAP: write_collection(data, as_java, out); break;
    default: write_integer(data, out);
    }
}

void connect_text_write(const struct connect_data *data, enum connect_text_style style, struct strbuf *out) {
    write_data(data, style == CONNECT_TEXT_JAVA, false, out);
}

/* ---- reading: a guess need not be right, since it is written again and compared ---- */

static bool gives_text(const struct connect_data *guess, struct kstr text, struct strbuf *scratch) {
    strbuf_reset(scratch);
    connect_text_write(guess, CONNECT_TEXT_HEADER, scratch);
    return strbuf_ok(scratch) && kstr_equal(text, (struct kstr){scratch->s, (int32_t)scratch->len});
}

static int64_t digits_at(const char *text, int32_t n) {
    int64_t number = 0;

    number_parse((struct kstr){text, n}, 0, 9999, &number);
    return number;
}

static int64_t guess_days(const char *date) {
    int month = (int)digits_at(date + 5, 2);
    return calendar_days_of((struct date){(int)digits_at(date, 4), month % 13, (int)digits_at(date + 8, 2)});
}

static int64_t guess_ms(const char *time) {
    return ((digits_at(time, 2) * 60 + digits_at(time + 3, 2)) * 60 + digits_at(time + 6, 2)) * 1000 +
           digits_at(time + 9, 3);
}

static bool guess_time(struct kstr text, struct connect_schemas *pool, struct connect_data *out) {
    enum { DATE_LEN = 10, TIME_LEN = 13, TIMESTAMP_LEN = DATE_LEN + 1 + TIME_LEN };

    if (text.len == DATE_LEN && text.s[4] == '-') {
        out->schema = connect_schema_logical(pool, CONNECT_AS_DATE, 0);
        out->value = connect_integer(CONNECT_INT32, guess_days(text.s));
    } else if (text.len == TIME_LEN && text.s[2] == ':') {
        out->schema = connect_schema_logical(pool, CONNECT_AS_TIME, 0);
        out->value = connect_integer(CONNECT_INT32, guess_ms(text.s));
    } else if (text.len == TIMESTAMP_LEN && text.s[DATE_LEN] == 'T') {
        out->schema = connect_schema_logical(pool, CONNECT_AS_TIMESTAMP, 0);
        out->value = connect_integer(CONNECT_INT64,
                                     guess_days(text.s) * CALENDAR_DAY_MS + guess_ms(text.s + DATE_LEN + 1));
    } else {
        return false;
    }
    return true;
}

static void guess_number(struct kstr text, struct strbuf *scratch, struct connect_data *out) {
    enum connect_type type = CONNECT_INT8;
    int64_t integer;

    if (!number_parse(text, INT64_MIN, INT64_MAX, &integer)) {
        while (!connect_integer_fits(type, integer)) type++;
        *out = (struct connect_data){connect_schema_plain(type, false), connect_integer(type, integer)};
        return;
    }

    double real = connect_json_read_real(text);
    *out = (struct connect_data){connect_schema_plain(CONNECT_FLOAT32, false),
                                 {CONNECT_FLOAT32, .real = (float)real}};
    if (!gives_text(out, text, scratch))
        *out = (struct connect_data){connect_schema_plain(CONNECT_FLOAT64, false),
                                     {CONNECT_FLOAT64, .real = real}};
}

static bool guess_type(struct kstr text, struct connect_schemas *pool, struct arena *arena,
                       struct strbuf *scratch, struct connect_data *out) {
    enum { NUMBER_LEN_MAX = 25 };
    struct connect_error ignored;
    char first = text.s[0];

    if (kstr_is(text, "true") || kstr_is(text, "false")) {
        out->schema = connect_schema_plain(CONNECT_BOOLEAN, false);
        out->value = (struct connect_value){CONNECT_BOOLEAN, .boolean = first == 't'};
        return true;
    }

    out->schema = NULL;
    if (first == '[' || first == '{') {
        struct jvalue json;
        bool has_twins = false; /* then only the string has all its values */
        return !connect_json_parse(text, arena, &json, NULL, &has_twins) && !has_twins &&
               !connect_json_read_tree(&json, arena, &out->value, &ignored);
    }
    if (text.len > NUMBER_LEN_MAX || (first != '-' && (first < '0' || first > '9'))) return false;

    if (!guess_time(text, pool, out)) guess_number(text, scratch, out);
    return true;
}

void connect_text_read(struct kstr text, struct connect_schemas *pool, struct arena *arena,
                       struct strbuf *scratch, struct connect_data *out) {
    if (text.len > 0 && guess_type(text, pool, arena, scratch, out) && gives_text(out, text, scratch)) return;

    *out = (struct connect_data){connect_schema_plain(CONNECT_STRING, false), connect_string(text)};
}
