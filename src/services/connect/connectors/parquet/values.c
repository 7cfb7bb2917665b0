#include "services/connect/connectors/parquet/values.h"

#include <stdlib.h>

#include "base/charset.h"
#include "base/number.h"
#include "base/sort.h"
#include "base/time/calendar.h"
#include "services/connect/connectors/parquet/process.h"
#include "services/sql/tables/members.h"

enum { MICROSECOND_DIGITS = 6, DOUBLE_DIGITS = 15 };

/* ---- types ---- */

int32_t parquet_precision_of(const struct connect_schema *schema) {
    int64_t precision = PARQUET_DECIMAL_DIGITS;
    number_parse(kstr_of(connect_schema_parameter(schema, "connect.decimal.precision") ?: ""), 0, INT32_MAX,
                 &precision);
    return (int32_t)precision;
}

static bool fits_decimal(const struct connect_schema *schema) {
    return parquet_precision_of(schema) <= PARQUET_DECIMAL_DIGITS && schema->scale >= 0 &&
           schema->scale <= PARQUET_DECIMAL_DIGITS;
}

enum parquet_kind parquet_kind_of(const struct connect_schema *schema) {
    if (!schema || schema->logical == CONNECT_AS_DEBEZIUM_DECIMAL) return PARQUET_TEXT;
    if (schema->logical == CONNECT_AS_DECIMAL) return fits_decimal(schema) ? PARQUET_DECIMAL : PARQUET_TEXT;
    if (schema->logical && !connect_type_is_integer(schema->type)) return PARQUET_TEXT;
    if (schema->logical && schema->scale <= MICROSECOND_DIGITS)
        return PARQUET_TIME; /* nanoseconds stay numbers */

    switch (schema->type) {
    case CONNECT_BYTES: return PARQUET_BYTES;
    case CONNECT_ARRAY: return PARQUET_LIST;
    case CONNECT_MAP: return schema->keys->type == CONNECT_STRING ? PARQUET_MAP : PARQUET_PAIRS;
    case CONNECT_STRUCT: return schema->fields_n ? PARQUET_STRUCT : PARQUET_TEXT;
    default: return PARQUET_PLAIN;
    }
}

enum connect_type parquet_token_type(const struct sql_token *token) {
    switch (token->kind) {
    case SQL_TOKEN_NULL: return CONNECT_NULL;
    case SQL_TOKEN_FALSE:
    case SQL_TOKEN_TRUE: return CONNECT_BOOLEAN;
    case SQL_TOKEN_STRING:
        return token->is_irregular && sql_token_loses_characters(token) ? CONNECT_JSON : CONNECT_STRING;
    case SQL_TOKEN_INTEGER: return token->len <= DOUBLE_DIGITS ? CONNECT_INT64 : CONNECT_JSON;
    case SQL_TOKEN_REAL:
        for (int32_t i = 0; i < token->len; i++)
            if (i > DOUBLE_DIGITS || token->text[i] == 'e' || token->text[i] == 'E') return CONNECT_JSON;
        return CONNECT_FLOAT64;
    default: return CONNECT_JSON;
    }
}

/* ---- checks ---- */

bool parquet_is_utf8(struct kstr text) { return text.len <= 0 || charset_is_utf8(text.s, (size_t)text.len); }

bool parquet_is_name(struct kstr name) {
    return name.len > 0 && name.len <= PARQUET_NAME_MAX && !memchr(name.s, 0, (size_t)name.len) &&
           parquet_is_utf8(name);
}

int parquet_check_map_keys(const struct connect_value *map, struct connect_error *error) {
    size_t n = (size_t)map->n / 2;
    struct kstr *keys = malloc((n + 1) * sizeof *keys);
    if (!keys) return connect_fail_size(error);

    bool is_valid = true;
    for (size_t i = 0; is_valid && i < n; i++) {
        keys[i] = map->items[2 * i].text;
        is_valid = map->items[2 * i].type == CONNECT_STRING && parquet_is_utf8(keys[i]);
    }
    if (is_valid) sort_values(keys, n);
    for (size_t i = 1; is_valid && i < n; i++) is_valid = !kstr_equal(keys[i - 1], keys[i]);
    free(keys);

    if (is_valid) return 0;
    return connect_fail(error, OE_MALFORMED,
                        "For Parquet, a map's keys must be UTF-8, not null, and differ.");
}

int parquet_check_timestamp(const struct connect_record *record, struct connect_error *error) {
    if (record->timestamp / CALENDAR_DAY_MS <= PARQUET_LAST_DAY) return 0;
    return connect_fail(error, OE_MALFORMED,
                        "For Parquet, a record's timestamp must be before the year 10000.");
}

/* ---- text for DuckDB ---- */

/* Do these eight bytes need no escape? */
static bool are_plain(const char *bytes) {
    typedef int8_t block __attribute__((vector_size(8)));
    block b;
    memcpy(&b, bytes, sizeof b);
    return !(uint64_t)((b < ' ') | (b == 0x7f) | (b == '"') | (b == '\\'));
}

void parquet_write_bytes(struct kstr bytes, struct strbuf *out) {
    static const char digits[] = "0123456789ABCDEF";
    size_t n = bytes.len > 0 ? (size_t)bytes.len : 0;
    char *to = strbuf_reserve(out, 5 * n + 1);
    if (!to) return;

    *to++ = '"';
    size_t i = 0;
    for (; n - i >= 8 && are_plain(bytes.s + i); i += 8) to = mempcpy(to, bytes.s + i, 8);

    for (; i < n; i++) {
        uint8_t byte = (uint8_t)bytes.s[i];
        if (byte >= ' ' && byte < 0x7f && byte != '"' && byte != '\\') {
            *to++ = (char)byte;
            continue;
        }
        const char escape[] = {'\\', '\\', 'x', digits[byte >> 4], digits[byte & 15]};
        to = mempcpy(to, escape, sizeof escape);
    }
    out->len = (size_t)(to - out->s);
    strbuf_adds(out, "\"");
}

void parquet_write_reader(const char *path, size_t line_max, const struct strbuf *columns,
                          struct strbuf *out) {
    strbuf_adds(out, "read_json(");
    parquet_quote(path, '\'', out);
    strbuf_addf(out,
                ", format = 'newline_delimited', records = true, auto_detect = false, "
                "hive_partitioning = false, maximum_object_size = %zu, columns = {%s})",
                line_max, strbuf_str(columns));
    out->failed |= columns->failed;
}
