#include "services/sql/tables/plain_json.h"

#include "base/json/value.h"
#include "base/number.h"
#include "services/sql/tables/cell.h"

enum { TEXT_MAX = 256 << 20 };

/* Frees the buffer. */
static int replace_text(struct strbuf *made, struct kstr *text, struct arena *arena) {
    const char *copy = strbuf_ok(made) ? sql_copy_padded(arena, strbuf_str(made), made->len) : NULL;
    if (copy) *text = (struct kstr){copy, (int32_t)made->len};
    strbuf_free(made);
    return copy ? 0 : OE_LIMIT;
}

/* ---- almost JSON ---- */

/* 0: no such word begins here. */
static int measure_non_finite(const char *at) {
    if (!strncmp(at, "NaN", 3)) return 3;

    int sign = *at == '-';
    return strncmp(at + sign, "Infinity", 8) ? 0 : sign + 8;
}

int sql_json_repair(struct kstr *text, struct arena *arena) {
    const char *uncopied = text->s, *end = text->s + text->len;
    if (!memcmp(uncopied, "\xEF\xBB\xBF", 3)) uncopied += 3;
    if (uncopied[strspn(uncopied, " \t\r\n")] != '{') return OE_NOTFOUND;

    struct strbuf out;
    strbuf_init(&out, TEXT_MAX);
    bool is_in_string = false;
    for (const char *at = uncopied; at < end; at++) {
        int word = is_in_string ? 0 : measure_non_finite(at);
        if (word) {
            strbuf_add(&out, uncopied, (size_t)(at - uncopied));
            strbuf_addf(&out, "\"%.*s\"", word, at);
            uncopied = at + word;
            at = uncopied - 1;
        } else if (*at == '"') {
            is_in_string = !is_in_string;
        } else if (*at == '\\') {
            at++;
        }
    }
    if (uncopied == text->s) return OE_NOTFOUND;

    strbuf_add(&out, uncopied, (size_t)(end - uncopied));
    return replace_text(&out, text, arena);
}

/* ---- the logical types of an envelope ---- */

#define CONNECT "org.apache.kafka.connect.data."
#define DEBEZIUM "io.debezium."

/* Times that are written as a count of days, or of 10^-scale seconds. */
static const struct counted_time {
    const char *name;
    uint32_t type;
    int scale;
} counted_times[] = {
    {CONNECT "Date", SQL_DATE, 0},
    {CONNECT "Time", SQL_TIME, 3},
    {CONNECT "Timestamp", SQL_TIMESTAMPTZ, 3},
    {DEBEZIUM "time.Date", SQL_DATE, 0},
    {DEBEZIUM "time.Time", SQL_TIME, 3},
    {DEBEZIUM "time.MicroTime", SQL_TIME, 6},
    {DEBEZIUM "time.NanoTime", SQL_TIME, 9},
    {DEBEZIUM "time.Timestamp", SQL_TIMESTAMP, 3},
    {DEBEZIUM "time.MicroTimestamp", SQL_TIMESTAMP, 6},
    {DEBEZIUM "time.NanoTimestamp", SQL_TIMESTAMP, 9},
};

/* false: the value is no such time, and nothing is written. */
static bool add_time(struct json *out, const struct counted_time *time, const struct jvalue *value) {
    int64_t count, nanos = 0;
    if (!jvalue_integer(value, INT64_MIN, INT64_MAX, &count)) return false;
    if (time->scale == 9) {
        nanos = floor_mod(count, 1000);
        count = floor_div(count, 1000);
    }
    if (!sql_time_of_count(time->type, time->scale == 9 ? 6 : time->scale, &count)) return false;

    struct strbuf *text = json_begin_value(out, NULL);
    strbuf_adds(text, "\"");
    size_t start = text->len;
    uint32_t printed = time->type == SQL_TIMESTAMPTZ ? SQL_TIMESTAMP : time->type;
    sql_value_write(printed, SQL_FORMAT_TEXT, &(struct sql_value){.integer = count}, &(struct sql_context){0},
                    text);
    if (!strbuf_ok(text)) return true;

    /* PostgreSQL's form has a blank where ISO 8601 has a T, and no nanoseconds. */
    char *blank = memchr(text->s + start, ' ', text->len - start);
    if (blank && printed == SQL_TIMESTAMP) *blank = 'T';
    if (nanos) {
        const char *point = memchr(text->s + start, '.', text->len - start);
        if (point) text->len = (size_t)(point - text->s);
        strbuf_addf(text, ".%06d%03d", (int)floor_mod(count, SQL_SECOND_US), (int)nanos);
    }
    strbuf_adds(text, time->type == SQL_TIMESTAMPTZ ? "Z\"" : "\"");
    return true;
}

/* false: the value is no decimal in Base64, and nothing is written. */
static bool add_decimal(struct json *out, const struct jvalue *base64, const struct jvalue *scale,
                        struct arena *arena) {
    int64_t places;
    if (!jvalue_is(scale, J_STRING) && !jvalue_is(scale, J_NUMBER)) return false;
    if (number_parse((struct kstr){scale->text, (int32_t)scale->len}, INT32_MIN, INT32_MAX, &places))
        return false;

    struct sql_value number;
    struct sql_error error;
    if (sql_cell_read_decimal(jvalue_kstr(base64), (int32_t)places, arena, &number, &error)) return false;
    strbuf_add(json_begin_value(out, NULL), number.text.s, (size_t)number.text.len);
    return true;
}

static bool add_logical_value(struct json *out, const struct jvalue *schema, const struct jvalue *value,
                              struct arena *arena) {
    struct kstr name = jvalue_kstr(jvalue_get(schema, "name"));
    if (name.len < 0) return false;

    if (kstr_is(name, CONNECT "Decimal"))
        return add_decimal(out, value, jvalue_get(jvalue_get(schema, "parameters"), "scale"), arena);
    if (kstr_is(name, DEBEZIUM "data.VariableScaleDecimal"))
        return add_decimal(out, jvalue_get(value, "value"), jvalue_get(value, "scale"), arena);
    for (size_t i = 0; i < sizeof counted_times / sizeof *counted_times; i++)
        if (kstr_is(name, counted_times[i].name)) return add_time(out, &counted_times[i], value);
    return false;
}

/* ---- envelopes ---- */

/* The schema of a struct's field, or of a map's values; NULL: there is none. The search begins at `place`,
 * because Connect writes the fields in the order of their schemas. */
static const struct jvalue *find_member_schema(const struct jvalue *schema, struct kstr name, size_t place) {
    const struct jvalue *fields = jvalue_get(schema, "fields");
    for (size_t i = 0, n = jvalue_count(fields); i < n; i++) {
        const struct jvalue *field = jvalue_item(fields, (place + i) % n);
        if (kstr_equal(jvalue_kstr(jvalue_get(field, "field")), name)) return field;
    }
    return jvalue_get(schema, "values");
}

/* The parser bounds the depth. schema may be NULL. */
static void add_value(struct json *out, const struct jvalue *schema, const struct jvalue *value,
                      struct arena *arena) {
    if (add_logical_value(out, schema, value, arena)) return;

    if (value->kind == J_ARRAY) {
        json_open(out, '[');
        for (uint32_t i = 0; i < value->len; i++)
            add_value(out, jvalue_get(schema, "items"), &value->items[i], arena);
        json_close(out, ']');
    } else if (value->kind == J_OBJECT) {
        const struct jmember *member;
        json_open(out, '{');
        for (size_t i = 0; (member = jvalue_member_at(value, i)); i++) {
            json_key_bytes(out, member->name.text, member->name.len);
            add_value(out, find_member_schema(schema, jvalue_kstr(&member->name), i), &member->value, arena);
        }
        json_close(out, '}');
    } else {
        json_value(out, NULL, value);
    }
}

struct envelope {
    struct sql_token schema, payload;
    bool has_other_members;
    struct jvalue types; /* the schema as a tree, if it has logical types */
    size_t fields_n;
    struct json out;
    struct arena scratch;
};

static void find_envelope_member(void *context, struct kstr name, const struct sql_token *value) {
    struct envelope *envelope = context;
    if (kstr_is(name, "schema"))
        envelope->schema = *value;
    else if (kstr_is(name, "payload"))
        envelope->payload = *value;
    else
        envelope->has_other_members = true;
}

static void add_payload_member(void *context, struct kstr name, const struct sql_token *token) {
    struct envelope *envelope = context;
    const struct jvalue *schema = find_member_schema(&envelope->types, name, envelope->fields_n++);
    if (sql_is_envelope_member(name)) name = kstr_is(name, "schema") ? KSTR("schema_") : KSTR("payload_");
    json_key_bytes(&envelope->out, name.s, (size_t)name.len);

    struct jvalue value;
    if (schema && !jvalue_parse(token->text, (size_t)token->len, &envelope->scratch, &value, NULL))
        add_value(&envelope->out, schema, &value, &envelope->scratch);
    else
        strbuf_add(json_begin_value(&envelope->out, NULL), token->text, (size_t)token->len);
}

static bool mentions(const struct sql_token *token, const char *word) {
    return memmem(token->text, (size_t)token->len, word, strlen(word)) != NULL;
}

int sql_envelope_unwrap(struct kstr *text, struct arena *arena) {
    struct envelope envelope = {0};
    const struct sql_token *schema = &envelope.schema, *payload = &envelope.payload;
    if (!sql_members_each(text->s, (size_t)text->len, find_envelope_member, &envelope)) return OE_NOTFOUND;
    if (envelope.has_other_members || !schema->text || !payload->text || *payload->text != '{')
        return OE_NOTFOUND;
    if (schema->kind != SQL_TOKEN_NULL && *schema->text != '{') return OE_NOTFOUND;

    arena_init(&envelope.scratch, TEXT_MAX);
    bool has_logical_types = mentions(schema, CONNECT) || mentions(schema, DEBEZIUM);
    if (has_logical_types &&
        jvalue_parse(schema->text, (size_t)schema->len, &envelope.scratch, &envelope.types, NULL))
        envelope.types = (struct jvalue){J_NULL};

    /* The payload's members continue the outer object. */
    const char *closing = memrchr(text->s, '}', (size_t)text->len);
    strbuf_init(&envelope.out.out, TEXT_MAX);
    strbuf_add(&envelope.out.out, text->s, (size_t)(closing - text->s));
    envelope.out.comma = true;
    sql_members_each(payload->text, (size_t)payload->len, add_payload_member, &envelope);
    strbuf_adds(&envelope.out.out, "}");

    arena_free(&envelope.scratch);
    return replace_text(&envelope.out.out, text, arena);
}
