/* Fields become a JSON object first, in the form that data/formats calls JSON_PLAIN. A schema encodes
 * that. */
#include "services/sql/tables/encoder.h"

#include "base/io/clock.h"
#include "client/schemas/schema_codec.h"
#include "kafka/record/murmur2.h"
#include "services/sql/tables/bytes.h"
#include "services/sql/tables/cell.h"
#include "services/sql/tables/decoder.h"
#include "services/sql/tables/plain_json.h"

enum { RECORD_MAX = 64 << 20 }; /* bytes */

/* Floats get all their digits, and times are in UTC, whatever the session has set. */
static const struct sql_context exact = {.extra_float_digits = 1};

struct encoding {
    const struct sql_table *table;
    const struct sql_layout *layout;
    const struct sql_inserted_row *row;
    const struct sql_value **given; /* by column; NULL: the row does not name it, or has DEFAULT */
    int given_n;
    bool widens_column; /* a value does not fit the type that was guessed */
    struct arena *arena;
    struct json json;
    struct strbuf text, bytes; /* for the moment */
    struct sql_error *error;
};

static bool is_field(const struct encoding *e, int column) {
    return column < e->layout->fields_n || column >= e->layout->fields_n + SQL_OWN_COLUMNS;
}

/* NULL also if it is given as NULL. */
static const struct sql_value *own_value(const struct encoding *e, enum sql_own_column own) {
    const struct sql_value *value = e->given[e->layout->fields_n + own];
    return value && !value->is_null ? value : NULL;
}

static bool has_format(const struct encoding *e, enum schema_type type) {
    return e->layout->value.schema && e->layout->value.schema->type == type;
}

static int fail_too_large(const struct encoding *e) {
    return sql_fail(e->error, "54000", "a row for topic \"%s\" is too large", e->table->topic->name);
}

/* A record without the schema that its topic has would stop every consumer. */
static int fail_unknown_schema(const struct encoding *e) {
    *e->error = *e->layout->registry_error;
    return OE_INVALID;
}

/* Valid until the next call. */
static struct kstr print_value(struct encoding *e, uint32_t type, const struct sql_value *value) {
    strbuf_reset(&e->text);
    sql_value_write(type, SQL_FORMAT_TEXT, value, &exact, &e->text);
    if (!strbuf_ok(&e->text)) e->json.out.failed = true;
    return (struct kstr){strbuf_str(&e->text), (int32_t)e->text.len};
}

static void add_json(struct encoding *e, struct kstr json) {
    strbuf_add(json_begin_value(&e->json, NULL), json.s, (size_t)json.len);
}

/* ---- one field; false: the topic's format cannot hold the value ---- */

static bool add_number(struct encoding *e, uint32_t type, const struct sql_value *value) {
    struct kstr text = print_value(e, type, value);
    bool is_float = type == SQL_FLOAT4 || type == SQL_FLOAT8;

    if (strpbrk(text.s, "IN")) { /* Infinity, NaN */
        json_str(&e->json, NULL, text);
        if (!e->layout->value.schema) return true; /* as to_json writes it */
        return is_float && (has_format(e, SCHEMA_AVRO) || has_format(e, SCHEMA_PROTOBUF));
    }

    /* So that a sample finds a float there, and no integer. */
    add_json(e, text);
    if (is_float && !strpbrk(text.s, ".e")) strbuf_adds(&e->json.out, ".0");
    return true;
}

/* confluent.type.Decimal has the digits as a big-endian two's complement integer. */
static bool add_decimal_message(struct encoding *e, struct kstr text) {
    enum { DIGITS_MAX = 1000, BYTES_MAX = 418 };
    uint8_t integer[BYTES_MAX] = {0};
    bool is_negative = *text.s == '-';
    int digits = 0, scale = 0;

    for (int32_t i = is_negative; i < text.len; i++) {
        if (text.s[i] == '.') {
            scale = text.len - i - 1;
            continue;
        }
        unsigned carry = (unsigned)(text.s[i] - '0');
        if (digits || carry) digits++;
        if (carry > 9 || digits > DIGITS_MAX || scale > DIGITS_MAX) return false;
        for (int k = BYTES_MAX; k--; carry >>= 8) integer[k] = (uint8_t)(carry += integer[k] * 10U);
    }

    unsigned carry = 1;
    for (int k = BYTES_MAX - 1; is_negative && k >= 0; k--, carry >>= 8)
        integer[k] = (uint8_t)(carry += (uint8_t)~integer[k]);
    size_t first = 0;
    while (first + 1 < BYTES_MAX && integer[first] == (integer[first + 1] & 0x80 ? 0xFF : 0)) first++;

    json_open(&e->json, '{');
    json_base64(&e->json, "value", integer + first, BYTES_MAX - first);
    json_int(&e->json, "precision", digits ?: 1);
    json_int(&e->json, "scale", scale);
    json_close(&e->json, '}');
    return true;
}

/* As Avro counts. Milliseconds are rounded, as for a timestamp(3). */
static bool add_counted_time(struct encoding *e, uint32_t type, int scale, int64_t value) {
    int64_t infinity = type == SQL_DATE ? SQL_DATE_INFINITY : SQL_TIMESTAMP_INFINITY;
    if (value >= infinity || value <= -infinity) return false;

    if (scale == 9 && __builtin_mul_overflow(value, 1000, &value)) return false;
    if (scale == 3) value = value / 1000 + value % 1000 / 500;
    json_int(&e->json, NULL, value);
    return true;
}

static bool add_time(struct encoding *e, uint32_t type, const struct schema_field *field,
                     const struct sql_value *value) {
    if (has_format(e, SCHEMA_AVRO)) return add_counted_time(e, type, field->scale, value->integer);

    /* RFC 3339 has only the years 1 to 9999. */
    struct kstr text = print_value(e, type, value);
    if (text.len < 10 || text.s[4] != '-' || strstr(text.s, "BC")) return false;

    struct strbuf *out = json_begin_value(&e->json, NULL);
    if (field->kind == OUTLINE_DATE_MESSAGE)
        strbuf_addf(out, "{\"year\":%ld,\"month\":%ld,\"day\":%ld}", strtol(text.s, NULL, 10),
                    strtol(text.s + 5, NULL, 10), strtol(text.s + 8, NULL, 10));
    else if (type == SQL_DATE)
        strbuf_addf(out, "\"%s\"", text.s);
    else
        strbuf_addf(out, "\"%.10sT%.*s%s\"", text.s, (int)strcspn(text.s + 11, "+"), text.s + 11,
                    type == SQL_TIMESTAMPTZ ? "Z" : "");
    return true;
}

/* A month has no fixed length. */
static bool add_duration(struct encoding *e, struct sql_interval interval) {
    int64_t us;
    if (interval.months || __builtin_mul_overflow(interval.days, SQL_DAY_US, &us) ||
        __builtin_add_overflow(us, interval.us, &us))
        return false;

    strbuf_addf(json_begin_value(&e->json, NULL), "\"%s%lld.%06llds\"", us < 0 ? "-" : "",
                llabs(us / 1000000), llabs(us % 1000000));
    return true;
}

static bool add_value(struct encoding *e, uint32_t type, const struct schema_field *field,
                      const struct sql_value *value) {
    if (value->is_null) {
        json_nil(&e->json, NULL);
        return true;
    }

    switch (field->kind) {
    case OUTLINE_DECIMAL_MESSAGE: return add_decimal_message(e, value->text);
    case OUTLINE_DURATION: return add_duration(e, value->interval);
    case OUTLINE_TIME: return add_time(e, type, field, value);
    case OUTLINE_BASE64_BYTES:
        json_base64(&e->json, NULL, value->text.s, (size_t)value->text.len);
        return true;
    case OUTLINE_LATIN1_BYTES:
        json_quote(json_begin_value(&e->json, NULL), value->text.s, (size_t)value->text.len, ESCAPES_LATIN1);
        return true;
    default: break;
    }

    const struct sql_type_info *info = sql_type_by_oid(type);
    switch (type) {
    case SQL_BOOL: json_bool(&e->json, NULL, value->boolean); return true;
    case SQL_INT2:
    case SQL_INT4:
    case SQL_INT8: json_int(&e->json, NULL, value->integer); return true;
    case SQL_FLOAT4:
    case SQL_FLOAT8:
    case SQL_NUMERIC: return add_number(e, type, value);
    case SQL_DATE:
    case SQL_TIMESTAMP:
    case SQL_TIMESTAMPTZ: return add_time(e, type, field, value);
    case SQL_JSON:
    case SQL_JSONB: add_json(e, value->text); return true;
    default: break;
    }

    if (info->storage != SQL_STORE_ARRAY) {
        json_str(&e->json, NULL, print_value(e, type, value));
        return true;
    }

    bool fits = true;
    json_open(&e->json, '[');
    for (int32_t i = 0; i < value->array.n && fits; i++)
        fits = add_value(e, info->element, field, &value->array.items[i]);
    json_close(&e->json, ']');
    return fits;
}

/* ---- the value ---- */

/* Gives the JSON that has been written from `start` on. It is valid until more is written. false: it is too
 * large or too deep. */
static bool read_back(struct encoding *e, size_t start, struct sql_token *out) {
    static const char padding[SQL_PADDING];
    struct strbuf *json = &e->json.out;
    strbuf_add(json, padding, sizeof padding);
    if (!strbuf_ok(json)) return false;

    json->len -= sizeof padding;
    return sql_token_read(json->s + start, json->len - start, out);
}

/* The next statement must see the wider column, without waiting for the next sample. */
static void check_guess(struct encoding *e, int index, size_t start) {
    const struct sql_column *column = &e->layout->columns[index];
    bool may_widen = column->is_untyped || column->type.oid == SQL_INT8 || column->type.oid == SQL_FLOAT8;

    struct sql_token token;
    if (column->is_guessed && may_widen && read_back(e, start, &token))
        e->widens_column |= sql_guess_is_too_narrow(column->is_untyped ? 0 : column->type.oid, &token);
}

/* The column's type does not show that Avro's field has only milliseconds. */
static void check_milliseconds(const struct encoding *e, int index) {
    const struct schema_field *field = &e->layout->fields[index];
    const struct sql_value *value = e->given[index];
    bool has_milliseconds =
        field->kind >= OUTLINE_TIME && field->kind <= OUTLINE_LOCAL_TIMESTAMP && field->scale == 3;
    if (!has_milliseconds || !value || value->is_null || value->integer % 1000 == 0) return;

    struct sql_error report;
    sql_fail(&report, "01000",
             "times for column \"%s\" of topic \"%s\" were rounded to milliseconds, the unit of its schema",
             e->layout->columns[index].name, e->table->topic->name);
    sql_warnings_add(e->table->warnings, &report);
}

/* A record without the envelope would stop the connectors that read the topic. */
static int fail_within_envelope(const struct encoding *e, const struct sql_column *column) {
    sql_fail(e->error, "0A000",
             "cannot insert into column \"%s\": the records of topic \"%s\" have Kafka Connect's envelope",
             column->name, e->table->topic->name);
    return sql_add_hint(e->error, "Insert the columns schema and payload, or _value.");
}

static int add_field(struct encoding *e, int index) {
    const struct sql_column *column = &e->table->relation.columns[index];
    const struct schema_field added = {kstr_of(column->name), .takes_null = true};
    const struct schema_field *field = index < e->layout->fields_n ? &e->layout->fields[index] : &added;
    const struct sql_value null = SQL_NULL, *value = e->given[index];

    /* Avro has all fields in each record. For the other schemas, NULL is a field that is left out. */
    if (has_format(e, SCHEMA_AVRO)) {
        if (!value && field->absent) return 0;
        if (!value) value = &null;
        if (value->is_null && !field->takes_null)
            return sql_fail(e->error, "23502",
                            "null value in column \"%s\" of relation \"%s\" violates not-null constraint",
                            column->name, e->table->topic->name);
    }
    if (!value || (value->is_null && e->layout->value.schema && !field->takes_null)) return 0;

    bool is_known = index < e->layout->fields_n;
    if (is_known && e->layout->has_only_envelopes && !sql_is_envelope_member(field->name))
        return value->is_null ? 0 : fail_within_envelope(e, column);

    json_key_bytes(&e->json, field->name.s, (size_t)field->name.len);
    size_t start = e->json.out.len;
    if (!add_value(e, column->type.oid, field, value))
        return sql_fail(e->error, "22003", "column \"%s\" of topic \"%s\" cannot hold the value %.100s",
                        column->name, e->table->topic->name, print_value(e, column->type.oid, value).s);

    if (is_known) {
        check_guess(e, index, start);
        check_milliseconds(e, index);
    }
    return 0;
}

static int keep_bytes(const struct encoding *e, const struct strbuf *bytes, struct kstr *out) {
    *out = (struct kstr){sql_copy_padded(e->arena, strbuf_str(bytes), bytes->len), (int32_t)bytes->len};
    return strbuf_ok(bytes) && out->s ? 0 : fail_too_large(e);
}

/* Encodes what e->json has. */
static int encode_json(struct encoding *e, const struct sql_subject *subject, struct kstr *out) {
    if (!subject->schema) return keep_bytes(e, &e->json.out, out);
    if (!strbuf_ok(&e->json.out)) return fail_too_large(e);

    struct schema_data data = {&subject->message, (const uint8_t *)strbuf_str(&e->json.out), e->json.out.len,
                               .plain = true};
    struct schema_problem why = {""};
    strbuf_reset(&e->bytes);
    if (!schema_codec_encode(subject->schema, subject->id, &data, &e->bytes, &why))
        return keep_bytes(e, &e->bytes, out);

    sql_fail(e->error, "23514", "new row for relation \"%s\" violates its schema", e->table->topic->name);
    return sql_add_detail(e->error, "%s", why.text);
}

static void begin_json(struct encoding *e) {
    strbuf_reset(&e->json.out);
    e->json.comma = false;
}

static int encode_fields(struct encoding *e, struct kstr *out) {
    const struct sql_layout *layout = e->layout;
    if (layout->registry_error && !layout->value.schema && !layout->has_plain_values)
        return fail_unknown_schema(e);

    begin_json(e);
    json_open(&e->json, '{');
    for (int i = 0; i < e->table->relation.columns_n; i++)
        if (is_field(e, i) && add_field(e, i)) return OE_INVALID;
    json_close(&e->json, '}');
    return encode_json(e, &e->layout->value, out);
}

/* The reverse of how a key or a value is shown. */
static int encode_text(struct encoding *e, const struct sql_subject *subject, struct kstr text,
                       struct kstr *out) {
    struct kstr bytes;
    if (!sql_bytes_of_text(text, e->arena, &bytes)) return fail_too_large(e);

    bool is_hidden = subject == &e->layout->key ? e->layout->hides_key_schema : e->layout->hides_value_schema;
    if (is_hidden && bytes.len == text.len) return fail_unknown_schema(e);

    begin_json(e);
    bool is_raw = !subject->schema || bytes.len != text.len;
    if (!is_raw && subject->is_string)
        json_str(&e->json, NULL, text);
    else
        add_json(e, bytes);
    return is_raw ? keep_bytes(e, &e->json.out, out) : encode_json(e, subject, out);
}

static bool are_equal(struct encoding *e, uint32_t type, const struct sql_value *a,
                      const struct sql_value *b) {
    if (a->is_null || b->is_null) return a->is_null == b->is_null;

    /* 1.5 and 1.50 have one sort key. */
    strbuf_reset(&e->bytes);
    strbuf_reset(&e->text);
    if (sql_type_needs_sort_key(type)) {
        if (sql_value_sort_key(type, a, e->arena, &e->bytes, e->error) ||
            sql_value_sort_key(type, b, e->arena, &e->text, e->error))
            return false;
    } else {
        sql_value_write(type, SQL_FORMAT_TEXT, a, &exact, &e->bytes);
        sql_value_write(type, SQL_FORMAT_TEXT, b, &exact, &e->text);
    }
    return e->bytes.len == e->text.len && !memcmp(strbuf_str(&e->bytes), strbuf_str(&e->text), e->text.len);
}

/* A value for a guessed column has a type of its own. Gives the type that would be guessed from this value
 * alone, and the value as it would be read back. */
static int guess_from_value(struct encoding *e, int index, struct sql_column *column,
                            struct sql_value *value) {
    static const uint32_t types[] = {
        [SQL_TOKEN_NULL] = SQL_JSONB,      [SQL_TOKEN_FALSE] = SQL_BOOL,  [SQL_TOKEN_TRUE] = SQL_BOOL,
        [SQL_TOKEN_INTEGER] = SQL_NUMERIC, [SQL_TOKEN_REAL] = SQL_FLOAT8, [SQL_TOKEN_STRING] = SQL_TEXT,
        [SQL_TOKEN_NESTED] = SQL_JSONB,
    };
    struct sql_token token;
    begin_json(e);
    if (!add_value(e, e->table->relation.columns[index].type.oid, &e->layout->fields[index], value) ||
        !read_back(e, 0, &token))
        return sql_fail(e->error, "22003", "the value for column \"%s\" cannot be written as JSON",
                        column->name);
    token.text = sql_copy_padded(e->arena, token.text, (size_t)token.len);
    if (!token.text) return fail_too_large(e);

    uint32_t type = types[token.kind];
    column->type.oid = sql_guess_is_too_narrow(type, &token) ? SQL_NUMERIC : type;
    int err = sql_cell_read(&token, &(struct sql_cell_form){column->type.oid}, e->arena, value, e->error);
    return err == OE_MALFORMED ? fail_too_large(e) : err;
}

/* Otherwise a changed field would be dropped in silence. columns: n given fields. */
static int check_agreement(struct encoding *e, const struct record *record, const int *columns, int n) {
    struct sql_layout layout = *e->layout;
    struct sql_table table = *e->table;
    table.layout = &layout;
    layout.columns = arena_memdup(e->arena, layout.columns, (size_t)layout.fields_n * sizeof *layout.columns);

    struct sql_rows read = {arena_calloc(e->arena, (size_t)n, sizeof(struct sql_value *)), 0, e->arena};
    struct sql_value *stored = arena_calloc(e->arena, (size_t)n, sizeof *stored);
    struct sql_value *given = arena_calloc(e->arena, (size_t)n, sizeof *given);
    if (!layout.columns || !read.columns || !stored || !given) return fail_too_large(e);
    for (int i = 0; i < n; i++) {
        struct sql_column *column = &layout.columns[columns[i]];
        read.columns[i] = &stored[i];
        given[i] = *e->given[columns[i]];
        if (column->is_guessed && !given[i].is_null && guess_from_value(e, columns[i], column, &given[i]))
            return OE_INVALID;
    }

    struct sql_decoder *decoder = sql_decoder_create(&table, columns, n);
    int err = decoder ? sql_decoder_add_row(decoder, record, -1, &read, e->error) : sql_fail_memory(e->error);
    sql_decoder_destroy(decoder);

    for (int i = 0; i < n && !err; i++) {
        const struct sql_column *column = &layout.columns[columns[i]];
        if (are_equal(e, column->type.oid, &stored[i], &given[i])) continue;
        sql_fail(e->error, "22000", "column \"%s\" disagrees with _value", column->name);
        err = sql_add_hint(e->error, "Insert either the fields or _value.");
    }
    return err;
}

static int encode_value(struct encoding *e, struct sql_encoded_row *out) {
    int *fields = arena_calloc(e->arena, (size_t)e->row->n, sizeof *fields); /* those that are given */
    if (!fields) return fail_too_large(e);
    int named_n = 0, fields_n = 0, filled_n = 0;
    for (int i = 0; i < e->row->n; i++) {
        int column = e->row->columns[i];
        if (!is_field(e, column < 0 ? ~column : column)) continue;
        named_n++;
        if (column < 0) continue;

        out->is_free_form |= column >= e->layout->fields_n;
        fields[fields_n++] = column;
        filled_n += !e->row->values[i].is_null;
    }

    const struct sql_value *whole = own_value(e, SQL_OWN_VALUE);
    bool names_whole = e->given[e->layout->fields_n + SQL_OWN_VALUE] != NULL;
    if (whole && out->is_free_form)
        return sql_fail(e->error, "22000",
                        "a row cannot have both _value and fields that are not columns yet");

    struct kstr value = KSTR_NULL;
    int err = 0;
    if (whole)
        err = encode_text(e, &e->layout->value, whole->text, &value);
    else if (names_whole ? filled_n : named_n)
        err = encode_fields(e, &value);

    out->record.value = (const uint8_t *)value.s;
    out->record.value_len = value.len;
    out->is_free_form |= whole != NULL || e->widens_column;

    /* Without a list of columns, NULL is how COPY leaves the fields out. */
    bool has_only_whole = !fields_n || (!filled_n && e->given_n == e->table->relation.columns_n);
    return err || !whole || has_only_whole ? err : check_agreement(e, &out->record, fields, fields_n);
}

/* ---- the rest of the record ---- */

/* As a record has a header's name and value. */
static bool add_sized(struct encoding *e, const struct jvalue *string) {
    struct kstr bytes = jvalue_kstr(string);
    if (bytes.len > 0 && !sql_bytes_of_text(bytes, e->arena, &bytes)) return false;

    uint8_t size[VARLONG_MAX];
    strbuf_add(&e->bytes, size, (size_t)put_varlong(size, bytes.len));
    if (bytes.len > 0) strbuf_add(&e->bytes, bytes.s, (size_t)bytes.len);
    return true;
}

static int encode_headers(struct encoding *e, struct kstr jsonb, struct record *record) {
    struct jvalue object;
    if (jvalue_parse(jsonb.s, (size_t)jsonb.len, e->arena, &object, NULL)) return fail_too_large(e);

    bool is_valid = object.kind == J_OBJECT;
    strbuf_reset(&e->bytes);
    for (uint32_t i = 0; is_valid && i < object.len; i++) {
        const struct jmember *member = jvalue_member_at(&object, i);
        is_valid = member->value.kind == J_STRING || member->value.kind == J_NULL;
        if (!add_sized(e, &member->name) || !add_sized(e, &member->value)) return fail_too_large(e);
    }
    if (!is_valid) return sql_fail(e->error, "22023", "_headers must be an object of strings");

    struct kstr headers;
    if (keep_bytes(e, &e->bytes, &headers)) return OE_INVALID;
    record->headers = (const uint8_t *)headers.s;
    record->headers_len = (size_t)headers.len;
    record->header_count = (int32_t)object.len;
    return 0;
}

static int choose_time(const struct encoding *e, struct record *record) {
    const struct sql_value *time = own_value(e, SQL_OWN_TIMESTAMP);
    if (!time) {
        record->timestamp = clock_wall_ms();
        return 0;
    }

    record->timestamp = time->integer / 1000;
    if (time->integer != SQL_TIMESTAMP_INFINITY && record->timestamp >= NO_TIMESTAMP) return 0;
    return sql_fail(e->error, "22008",
                    "_timestamp out of range: a record's time is finite, and not before 1970");
}

static int choose_partition(const struct encoding *e, struct sql_encoded_row *out) {
    const struct sql_value *given = own_value(e, SQL_OWN_PARTITION);
    const struct sql_topic *topic = e->table->topic;
    int64_t partition = given ? given->integer : 0;
    if (partition < 0 || partition >= topic->partitions_n)
        return sql_fail(e->error, "22003", "topic \"%s\" has no partition %lld", topic->name,
                        (long long)partition);

    out->partition = given ? (int32_t)partition : -1;
    if (!given && out->record.key)
        out->partition = murmur2_partition(out->record.key, (size_t)out->record.key_len, topic->partitions_n);
    return 0;
}

static int encode_record(struct encoding *e, struct sql_encoded_row *out) {
    if (own_value(e, SQL_OWN_OFFSET) && e->given_n < e->table->relation.columns_n) {
        sql_fail(e->error, "428C9", "cannot insert a non-DEFAULT value into column \"_offset\"");
        return sql_add_detail(e->error, "The broker gives each record its offset.");
    }

    const struct sql_value *key = own_value(e, SQL_OWN_KEY), *headers = own_value(e, SQL_OWN_HEADERS);
    struct kstr bytes = KSTR_NULL;
    if (key && encode_text(e, &e->layout->key, key->text, &bytes)) return OE_INVALID;
    out->record.key = (const uint8_t *)bytes.s;
    out->record.key_len = bytes.len;

    if (headers && encode_headers(e, headers->text, &out->record)) return OE_INVALID;
    if (choose_time(e, &out->record) || choose_partition(e, out)) return OE_INVALID;
    return encode_value(e, out);
}

int sql_encode_row(const struct sql_table *table, const struct sql_inserted_row *row, struct arena *arena,
                   struct sql_encoded_row *out, struct sql_error *error) {
    struct encoding e = {table, table->layout, row, .arena = arena, .error = error};
    e.given = arena_calloc(arena, (size_t)table->relation.columns_n, sizeof(struct sql_value *));
    if (!e.given) return sql_fail_memory(error);
    for (int i = 0; i < row->n; i++) {
        if (row->columns[i] < 0) continue;
        e.given[row->columns[i]] = &row->values[i];
        e.given_n++;
    }

    strbuf_init(&e.json.out, RECORD_MAX);
    strbuf_init(&e.text, RECORD_MAX);
    strbuf_init(&e.bytes, RECORD_MAX);
    *out = (struct sql_encoded_row){.record.offset = -1};
    int err = encode_record(&e, out);
    strbuf_free(&e.json.out);
    strbuf_free(&e.text);
    strbuf_free(&e.bytes);
    return err;
}
