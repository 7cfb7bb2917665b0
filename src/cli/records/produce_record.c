/* Parses the lines that `ottla produce` reads. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/json/json_typed.h"
#include "cli/records/produce.h"
#include "cli/values.h"
#include "client/admin/times.h"

void produce_record_init(struct produce_record *r) {
    memset(r, 0, sizeof *r);
    strbuf_init(&r->bytes, PRODUCE_LINE_MAX);
    produce_record_reset(r);
}

void produce_record_reset(struct produce_record *r) {
    r->key = r->value = NULL;
    r->key_len = r->value_len = 0;
    r->partition = -1;
    r->timestamp = 0;
    r->headers_n = 0;
    r->key_schema = r->value_schema = (struct produce_schema){0};
    strbuf_reset(&r->bytes);
    json_decref(r->json);
    r->json = NULL;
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

/* jansson checks the line and decodes its strings. All other values are sent as they were typed
 * (base/json/json_typed.h). */
enum { LINE_FLAGS = JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL };

/* Takes the bytes of a field: those of a string, null, or any other value as typed. base64: decodes a
 * field with that suffix. *at gets an offset in r->bytes rather than a pointer, because the buffer may
 * still move. */
static int decode_field(struct produce_record *r, json_t *v, struct kstr typed, bool base64,
                        const void **bytes, size_t *n, long *at) {
    *at = -1;
    if (json_is_null(v)) return 0;
    if (json_is_string(v) && !base64) {
        *bytes = json_string_value(v);
        *n = json_string_length(v);
        return 0;
    }
    *at = (long)r->bytes.len;
    if (!base64)
        json_typed_add(&r->bytes, typed);
    else if (!json_is_string(v) || base64_decode(json_string_value(v), json_string_length(v), &r->bytes))
        return OE_MALFORMED;
    *n = r->bytes.len - (size_t)*at;
    return 0;
}

/* ---- the form of /api/topics/T/messages ---- */

/* Is it {"text":…} or {"base64":…}, with no other members than that API adds? */
static bool is_wrapped(const json_t *v) {
    static const char others[][12] = {"size", "schema", "decoded", "undecoded"};
    if (!json_is_string(json_object_get(v, "text")) && !json_is_string(json_object_get(v, "base64")))
        return false;

    size_t known = 1;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        known += json_object_get(v, others[i]) != NULL;
    return json_object_size(v) == known;
}

/* A value of the user's may look wrapped, so the record must show its origin in another way: only that API
 * has the offset as a string, and headers as objects. */
static bool is_of_api(const json_t *record) {
    return json_is_string(json_object_get(record, "offset")) ||
           json_is_object(json_array_get(json_object_get(record, "headers"), 0));
}

/* OE_LIMIT: it is only the beginning. */
static int take_wrapped(struct produce_record *r, json_t *v, const void **bytes, size_t *n, long *at) {
    json_t *base64 = json_object_get(v, "base64"), *text = json_object_get(v, "text");
    if (json_number_value(json_object_get(v, "size")) > 0) return OE_LIMIT;
    return decode_field(r, json_is_string(text) ? text : base64, KSTR_NULL, !json_is_string(text), bytes, n,
                        at);
}

/* ---- the members of a record ---- */

static int take_header(struct produce_record *r, const char *name, size_t name_len, json_t *v) {
    if (r->headers_n == PRODUCE_HEADERS_MAX || (!is_wrapped(v) && !json_is_string(v) && !json_is_null(v)))
        return OE_MALFORMED;

    struct produce_header *h = &r->headers[r->headers_n++];
    *h = (struct produce_header){.name = name, .name_len = name_len};
    if (is_wrapped(v)) return take_wrapped(r, v, &h->value, &h->value_len, &h->at);
    return decode_field(r, v, KSTR_NULL, false, &h->value, &h->value_len, &h->at);
}

static int take_headers(struct produce_record *r, json_t *headers) {
    const char *name;
    json_t *v;
    size_t i;
    int err = 0;
    if (json_is_object(headers)) {
        json_object_foreach(headers, name, v) {
            if (!err) err = take_header(r, name, strlen(name), v);
        }
        return err;
    }
    if (!json_is_array(headers)) return json_is_null(headers) ? 0 : OE_MALFORMED;
    json_array_foreach(headers, i, v) {
        bool is_pair = json_array_size(v) == 2;
        json_t *key = is_pair ? json_array_get(v, 0) : json_object_get(v, "name");
        json_t *value = is_pair ? json_array_get(v, 1) : json_object_get(v, "value");
        if (!json_is_string(key) || !value) return OE_MALFORMED;
        if (!err) err = take_header(r, json_string_value(key), json_string_length(key), value);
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

int produce_parse_time(const char *text, int64_t *ms) {
    if (!produce_parse_number(kstr_of(text), 0, INT64_MAX, ms)) return 0;

    /* times_parse also takes "5m" for a time ago. */
    bool is_date = strspn(text, "0123456789") == 4 && text[4] == '-';
    return is_date ? times_parse(text, 0, ms) : OE_MALFORMED;
}

/* Where decoded bytes are in the buffer, until the whole line is parsed; -1: not in there. */
struct places {
    long key, value;
    bool has_value;
};

static void point_into_buffer(struct produce_record *r, const struct places *at) {
    if (at->key >= 0) r->key = strbuf_str(&r->bytes) + at->key;
    if (at->value >= 0) r->value = strbuf_str(&r->bytes) + at->value;
    for (int i = 0; i < r->headers_n; i++)
        if (r->headers[i].at >= 0) r->headers[i].value = strbuf_str(&r->bytes) + r->headers[i].at;
}

/* suffix: of the member's name, after "key" or "value". */
static int take_schema(struct produce_schema *s, const char *suffix, const json_t *v, struct kstr typed) {
    int64_t id;
    if (!*suffix) s->json = typed;
    if (!strcmp(suffix, "Base64")) s->is_bytes = true;
    if (!strcmp(suffix, "Message")) s->message = json_string_value(v);
    if (strcmp(suffix, "SchemaId") != 0 || json_is_null(v)) return 0;
    if (produce_parse_number(typed, 1, INT32_MAX, &id)) return OE_MALFORMED;
    s->id = (int32_t)id;
    return 0;
}

static int take_field(struct produce_record *r, const char *name, json_t *v, struct kstr typed,
                      struct places *at) {
    int64_t partition;
    bool is_key = !strcmp(name, "key");
    if ((is_key || !strcmp(name, "value")) && is_wrapped(v) && is_of_api(r->json)) {
        at->has_value |= !is_key;
        (is_key ? &r->key_schema : &r->value_schema)->is_bytes = true;
        return is_key ? take_wrapped(r, v, &r->key, &r->key_len, &at->key)
                      : take_wrapped(r, v, &r->value, &r->value_len, &at->value);
    }

    if (!strncmp(name, "key", 3) && take_schema(&r->key_schema, name + 3, v, typed)) return OE_MALFORMED;
    if (!strncmp(name, "value", 5) && take_schema(&r->value_schema, name + 5, v, typed)) return OE_MALFORMED;
    /* Bytes count for more than their decoded form. */
    if (!strcmp(name, "key") && r->key_schema.is_bytes) return 0;
    if (!strcmp(name, "value") && r->value_schema.is_bytes) return 0;
    if (!strcmp(name, "key") || !strcmp(name, "keyBase64"))
        return decode_field(r, v, typed, name[3] != 0, &r->key, &r->key_len, &at->key);
    if (!strcmp(name, "value") || !strcmp(name, "valueBase64")) {
        at->has_value = true;
        return decode_field(r, v, typed, name[5] != 0, &r->value, &r->value_len, &at->value);
    }
    if (!strcmp(name, "headers")) return take_headers(r, v);
    if (!strcmp(name, "cut")) return json_is_true(v) ? OE_LIMIT : 0;
    if (json_is_null(v)) return 0;

    /* What was CSV before has its numbers in quotes. */
    const char *text = json_string_value(v);
    if (!strcmp(name, "timestamp"))
        return text ? produce_parse_time(text, &r->timestamp)
                    : produce_parse_number(typed, INT64_MIN, INT64_MAX, &r->timestamp);
    if (strcmp(name, "partition") != 0) return 0;
    if (produce_parse_number(text ? kstr_of(text) : typed, -1, INT32_MAX, &partition)) return OE_MALFORMED;
    r->partition = (int32_t)partition;
    return 0;
}

bool produce_can_parse(const char *json, size_t n) {
    json_t *v = json_loadb(json, n, LINE_FLAGS | JSON_DECODE_ANY, NULL);
    bool can = v != NULL;
    json_decref(v);
    return can;
}

/* Tools of Windows write "Key" and "Value". */
static const char *usual_name(const json_t *record, const char *name) {
    static const char names[][12] = {"key", "value", "headers", "partition", "timestamp"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!strcasecmp(name, names[i]) && !json_object_get(record, names[i])) return names[i];
    return name;
}

static int reject_record(char why[PRODUCE_WHY], const char *text) {
    snprintf(why, PRODUCE_WHY, "%s", text);
    return OE_MALFORMED;
}

int produce_parse_json(struct produce_record *r, const char *line, size_t n, char why[PRODUCE_WHY]) {
    json_error_t error;
    const char *name, *member = line + strspn(line, " \t\r\n");
    if (*member != '{')
        return reject_record(why, "it must be an object: {\"key\": …, \"value\": …}; for CSV, use -f csv");
    json_t *v, *top = r->json = json_loadb(line, n, LINE_FLAGS, &error);
    if (!top) return reject_record(why, error.text);

    struct places at = {-1, -1, false};
    member++;
    json_object_foreach(top, name, v) { /* in the order of the line */
        int err = take_field(r, usual_name(top, name), v, json_typed_next(&member), &at);
        if (err == OE_LIMIT) return reject_record(why, PRODUCE_CUT);
        if (!err) continue;
        snprintf(why, PRODUCE_WHY, "\"%s\" has the wrong type", name);
        return OE_MALFORMED;
    }

    if (!at.has_value) {
        bool is_report = json_is_object(json_object_get(top, "progress")) ||
                         (json_object_get(top, "end") && json_object_get(top, "seen"));
        return is_report
                   ? PRODUCE_NO_RECORD
                   : reject_record(
                         why,
                         "it has no \"value\" and no \"valueBase64\"; \"value\": null makes a tombstone");
    }
    point_into_buffer(r, &at);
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
    struct places at = {-1, -1, true};
    if ((r->key_schema.is_bytes && decode_cell(r, r->key, &r->key_len, &at.key)) ||
        (r->value_schema.is_bytes && decode_cell(r, r->value, &r->value_len, &at.value)))
        return reject_record(why, "a cell is not base64, although the column 'encoding' says so");

    if (*headers) {
        r->json = json_loads(headers, LINE_FLAGS, NULL);
        int err = r->json ? take_headers(r, r->json) : OE_MALFORMED;
        if (err)
            return reject_record(why, err == OE_LIMIT ? PRODUCE_CUT
                                                      : "the headers must be JSON: {\"name\": \"value\"}");
    }
    point_into_buffer(r, &at);
    return 0;
}
