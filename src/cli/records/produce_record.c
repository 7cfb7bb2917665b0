/* Parses the lines that `ottla produce` reads. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/io/local_zone.h"
#include "base/json/value.h"
#include "base/time/parse.h"
#include "cli/records/produce.h"
#include "cli/values.h"

#define TREE_MAX ((size_t)PRODUCE_LINE_MAX * 64) /* bytes; more than any line needs */

void produce_record_init(struct produce_record *r) {
    memset(r, 0, sizeof *r);
    strbuf_init(&r->bytes, PRODUCE_LINE_MAX);
    arena_init(&r->tree, TREE_MAX);
    produce_record_reset(r);
}

void produce_record_reset(struct produce_record *r) {
    r->key = r->value = NULL;
    r->key_len = r->value_len = 0;
    r->partition = -1;
    r->timestamp = 0;
    r->headers_n = 0;
    r->object = NULL;
    r->key_schema = r->value_schema = (struct produce_schema){0};
    strbuf_reset(&r->bytes);
    arena_reset(&r->tree);
}

void produce_record_free(struct produce_record *r) {
    produce_record_reset(r);
    strbuf_free(&r->bytes);
}

void produce_split(struct produce_record *r, const char *line, size_t n, const char *delimiter,
                   size_t delimiter_len) {
    const char *at = delimiter_len ? memmem(line, n, delimiter, delimiter_len) : NULL;
    r->key = at ? line : NULL;
    r->key_len = at ? (size_t)(at - line) : 0;
    r->value = at ? at + delimiter_len : line;
    r->value_len = n - (at ? r->key_len + delimiter_len : 0);
}

/* ---- JSON ---- */

static const struct jvalue *parse_line(const char *text, size_t n, struct arena *arena, char *why) {
    return jvalue_load(text, n, (struct jvalue_rules){.unique_names = true}, arena, why);
}

/* Takes the bytes of a string, or none for null. base64: decodes it into r->bytes. *at gets the offset there
 * rather than a pointer, because the buffer may still move. */
static int decode_string(struct produce_record *r, const struct jvalue *v, bool base64, const void **bytes,
                         size_t *n, long *at) {
    *at = -1;
    if (v->kind == J_NULL) return 0;
    if (v->kind != J_STRING) return OE_MALFORMED;
    if (!base64) {
        *bytes = v->text;
        *n = v->len;
        return 0;
    }

    *at = (long)r->bytes.len;
    if (base64_decode(v->text, v->len, &r->bytes)) return OE_MALFORMED;
    *n = r->bytes.len - (size_t)*at;
    return 0;
}

/* Empty, which is no number, for a value of another kind. */
static struct kstr digits_of(const struct jvalue *v) {
    return v->kind == J_NUMBER ? kstr_of(v->text) : KSTR("");
}

/* ---- the form of /api/topics/T/messages ---- */

/* Is it {"text":…} or {"base64":…}, with no other members than that API adds? */
static bool is_wrapped(const struct jvalue *v) {
    static const char others[][12] = {"size", "schema", "decoded", "undecoded"};
    if (!jvalue_is(jvalue_get(v, "text"), J_STRING) && !jvalue_is(jvalue_get(v, "base64"), J_STRING))
        return false;

    size_t known = 1;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) known += jvalue_get(v, others[i]) != NULL;
    return v->len == known;
}

/* A value of the user's may look wrapped, so the record must show its origin in another way: only that API
 * has the offset as a string, and headers as objects. */
static bool is_of_api(const struct jvalue *record) {
    return jvalue_is(jvalue_get(record, "offset"), J_STRING) ||
           jvalue_is(jvalue_item(jvalue_get(record, "headers"), 0), J_OBJECT);
}

/* OE_LIMIT: it is only the beginning. */
static int take_wrapped(struct produce_record *r, const struct jvalue *v, const void **bytes, size_t *n,
                        long *at) {
    if (jvalue_real(jvalue_get(v, "size")) > 0) return OE_LIMIT;

    bool is_text = jvalue_is(jvalue_get(v, "text"), J_STRING);
    return decode_string(r, jvalue_get(v, is_text ? "text" : "base64"), !is_text, bytes, n, at);
}

/* ---- the members of a record ---- */

static int take_header(struct produce_record *r, const struct jvalue *name, const struct jvalue *v) {
    if (r->headers_n == PRODUCE_HEADERS_MAX) return OE_MALFORMED;

    struct produce_header *h = &r->headers[r->headers_n++];
    *h = (struct produce_header){.name = name->text, .name_len = name->len};
    if (is_wrapped(v)) return take_wrapped(r, v, &h->value, &h->value_len, &h->at);
    return decode_string(r, v, false, &h->value, &h->value_len, &h->at);
}

static int take_headers(struct produce_record *r, const struct jvalue *headers) {
    if (headers->kind != J_OBJECT && headers->kind != J_ARRAY) return OE_MALFORMED;

    int err = 0;
    const struct jmember *m;
    for (size_t i = 0; !err && (m = jvalue_member_at(headers, i)); i++)
        err = take_header(r, &m->name, &m->value);

    for (size_t i = 0; i < jvalue_count(headers); i++) {
        const struct jvalue *v = &headers->items[i];
        bool is_pair = jvalue_count(v) == 2;
        const struct jvalue *key = is_pair ? &v->items[0] : jvalue_get(v, "name");
        const struct jvalue *value = is_pair ? &v->items[1] : jvalue_get(v, "value");
        if (!jvalue_is(key, J_STRING) || !value) return OE_MALFORMED;
        if (!err) err = take_header(r, key, value);
    }
    return err;
}

int produce_parse_number(struct kstr text, int64_t min, int64_t max, int64_t *v) {
    char digits[32];
    if ((size_t)text.len >= sizeof digits) return OE_RANGE;
    snprintf(digits, sizeof digits, "%.*s", (int)text.len, text.s);

    char *point = strchr(digits, '.');
    if (point && point[1] && !point[1 + strspn(point + 1, "0")]) *point = 0;
    return cli_parse_number(digits, min, max, v);
}

const char *produce_parse_time(const char *text, int64_t *ms) {
    if (!produce_parse_number(kstr_of(text), 0, INT64_MAX, ms)) return NULL;
    return time_parse_date(text, local_zone_offset, ms);
}

/* A record's key or value while its line is parsed. */
struct side {
    const void **bytes;
    size_t *len;
    struct produce_schema *schema;
    long at, typed_at; /* where `bytes` and the schema's `json` are in the buffer; -1: not in there */
    bool is_given;
};

enum { KEY, VALUE };

static void sides_begin(struct produce_record *r, struct side sides[2]) {
    sides[KEY] = (struct side){&r->key, &r->key_len, &r->key_schema, -1, -1};
    sides[VALUE] = (struct side){&r->value, &r->value_len, &r->value_schema, -1, -1};
}

static void point_into_buffer(struct produce_record *r, const struct side sides[2]) {
    const char *buffer = strbuf_str(&r->bytes);

    for (const struct side *s = sides; s < sides + 2; s++) {
        if (s->at >= 0) *s->bytes = buffer + s->at;
        if (s->typed_at >= 0) s->schema->json.s = buffer + s->typed_at;
    }
    for (int i = 0; i < r->headers_n; i++)
        if (r->headers[i].at >= 0) r->headers[i].value = buffer + r->headers[i].at;
}

/* The member "key" or "value". What is neither a string nor null is sent as it was typed. */
static int take_data(struct produce_record *r, struct side *s, struct kstr line, const struct jvalue *top,
                     const struct jmember *m) {
    s->is_given = true;
    if (is_wrapped(&m->value) && is_of_api(top)) {
        s->schema->is_bytes = true;
        return take_wrapped(r, &m->value, s->bytes, s->len, &s->at);
    }

    s->typed_at = (long)r->bytes.len;
    jvalue_print_source(line, m->offset, &r->bytes);
    s->schema->json.len = (int32_t)((long)r->bytes.len - s->typed_at);

    if (s->schema->is_bytes) return 0; /* bytes count for more than their decoded form */
    if (m->value.kind == J_STRING || m->value.kind == J_NULL)
        return decode_string(r, &m->value, false, s->bytes, s->len, &s->at);
    s->at = s->typed_at;
    *s->len = (size_t)s->schema->json.len;
    return 0;
}

/* A member whose name is "key" or "value" and this suffix. */
static int take_suffixed(struct produce_record *r, struct side *s, const char *suffix,
                         const struct jvalue *v) {
    if (!strcmp(suffix, "Base64")) {
        s->is_given = s->schema->is_bytes = true;
        return decode_string(r, v, true, s->bytes, s->len, &s->at);
    }
    if (!strcmp(suffix, "Message")) s->schema->message = jvalue_kstr(v).s;
    if (strcmp(suffix, "SchemaId") != 0 || v->kind == J_NULL) return 0;

    int64_t id;
    if (produce_parse_number(digits_of(v), 1, INT32_MAX, &id)) return OE_MALFORMED;
    s->schema->id = (int32_t)id;
    return 0;
}

static int take_field(struct produce_record *r, struct side sides[2], const char *name,
                      const struct jvalue *v) {
    if (!strncmp(name, "key", 3)) return take_suffixed(r, &sides[KEY], name + 3, v);
    if (!strncmp(name, "value", 5)) return take_suffixed(r, &sides[VALUE], name + 5, v);
    if (v->kind == J_NULL) return 0;
    if (!strcmp(name, "headers")) return take_headers(r, v);
    if (!strcmp(name, "cut")) return v->kind == J_TRUE ? OE_LIMIT : 0;

    /* What was CSV before has its numbers in quotes. */
    const char *text = jvalue_kstr(v).s;
    if (!strcmp(name, "timestamp") && text) return produce_parse_time(text, &r->timestamp) ? OE_MALFORMED : 0;
    if (!strcmp(name, "timestamp"))
        return produce_parse_number(digits_of(v), INT64_MIN, INT64_MAX, &r->timestamp);
    if (strcmp(name, "partition") != 0) return 0;

    int64_t partition;
    if (produce_parse_number(text ? kstr_of(text) : digits_of(v), -1, INT32_MAX, &partition))
        return OE_MALFORMED;
    r->partition = (int32_t)partition;
    return 0;
}

bool produce_can_parse(const char *json, size_t n) {
    struct arena arena;
    arena_init(&arena, TREE_MAX);
    bool can = parse_line(json, n, &arena, NULL) != NULL;
    arena_free(&arena);
    return can;
}

/* Tools of Windows write "Key" and "Value". */
static const char *usual_name(const struct jvalue *record, const char *name) {
    static const char names[][12] = {"key", "value", "headers", "partition", "timestamp"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!strcasecmp(name, names[i]) && !jvalue_get(record, names[i])) return names[i];
    return name;
}

static int reject_record(char why[PRODUCE_WHY], const char *text) {
    snprintf(why, PRODUCE_WHY, "%.*s", PRODUCE_WHY - 1, text);
    return OE_MALFORMED;
}

int produce_parse_json(struct produce_record *r, const char *line, size_t n, char why[PRODUCE_WHY]) {
    if (line[strspn(line, " \t\r\n")] != '{')
        return reject_record(why, "expected a JSON object: {\"key\": …, \"value\": …}; for CSV, use -f csv");

    char malformed[JVALUE_WHY];
    const struct jvalue *top = r->object = parse_line(line, n, &r->tree, malformed);
    if (!top) return reject_record(why, malformed);

    struct side sides[2];
    sides_begin(r, sides);
    for (size_t i = 0; i < top->len; i++) {
        const struct jmember *m = jvalue_member_at(top, i);
        const char *name = usual_name(top, m->name.text);
        bool is_key = !strcmp(name, "key"), is_value = !strcmp(name, "value");

        int err = is_key || is_value
                      ? take_data(r, &sides[is_key ? KEY : VALUE], (struct kstr){line, (int32_t)n}, top, m)
                      : take_field(r, sides, name, &m->value);
        if (err == OE_LIMIT) return reject_record(why, PRODUCE_CUT);
        if (!err) continue;

        const char *time = strcmp(name, "timestamp") ? NULL : jvalue_kstr(&m->value).s;
        if (time)
            snprintf(why, PRODUCE_WHY, "the time is unclear: %s", produce_parse_time(time, &r->timestamp));
        else
            snprintf(why, PRODUCE_WHY, "\"%s\" has the wrong type", m->name.text);
        return OE_MALFORMED;
    }

    if (!sides[VALUE].is_given) {
        bool is_report = jvalue_is(jvalue_get(top, "progress"), J_OBJECT) ||
                         (jvalue_get(top, "end") && jvalue_get(top, "seen"));
        if (is_report) return PRODUCE_NO_RECORD;
        return reject_record(why, "the object has neither \"value\" nor \"valueBase64\"; use \"value\": null "
                                  "for a tombstone, or `--as objects` to send it whole");
    }
    point_into_buffer(r, sides);
    return 0;
}

/* ---- CSV ---- */

static int decode_cell(struct produce_record *r, const void *text, size_t *n, long *at) {
    *at = (long)r->bytes.len;
    int err = base64_decode(text, *n, &r->bytes);
    *n = r->bytes.len - (size_t)*at;
    return err;
}

int produce_decode_cells(struct produce_record *r, const char *headers, char why[PRODUCE_WHY]) {
    struct side sides[2];
    sides_begin(r, sides);
    if ((r->key_schema.is_bytes && decode_cell(r, r->key, &r->key_len, &sides[KEY].at)) ||
        (r->value_schema.is_bytes && decode_cell(r, r->value, &r->value_len, &sides[VALUE].at)))
        return reject_record(why, "a cell is not base64, although the column 'encoding' says so");

    if (*headers) {
        const struct jvalue *parsed = parse_line(headers, strlen(headers), &r->tree, NULL);
        int err = parsed ? take_headers(r, parsed) : OE_MALFORMED;
        if (err)
            return reject_record(why, err == OE_LIMIT ? PRODUCE_CUT
                                                      : "the headers must be JSON: {\"name\": \"value\"}");
    }
    point_into_buffer(r, sides);
    return 0;
}
