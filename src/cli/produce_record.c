/* Parses the lines that `ottla produce` reads. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/err.h"
#include "cli/produce.h"
#include "cli/values.h"
#include "wire/json_typed.h"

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
 * (wire/json_typed.h). */
enum { LINE_FLAGS = JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL };

/* Takes the bytes of a field: those of a string, null, or any other value as typed. base64: decodes a
 * field with that suffix. *at gets an offset in r->bytes rather than a pointer, because the buffer may
 * still move. */
static int take(struct produce_record *r, json_t *v, struct kstr typed, bool base64, const void **bytes,
                size_t *n, long *at) {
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

static int take_header(struct produce_record *r, const char *name, size_t name_len, json_t *v) {
    json_t *base64 = json_is_object(v) && json_object_size(v) == 1 ? json_object_get(v, "base64") : NULL;
    if (r->headers_n == PRODUCE_HEADERS_MAX || (!base64 && !json_is_string(v) && !json_is_null(v)))
        return OE_MALFORMED;
    struct produce_header *h = &r->headers[r->headers_n++];
    *h = (struct produce_header){.name = name, .name_len = name_len};
    return take(r, base64 ? base64 : v, KSTR_NULL, base64 != NULL, &h->value, &h->value_len, &h->at);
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
    if (!json_is_array(headers)) return OE_MALFORMED;
    json_array_foreach(headers, i, v) {
        json_t *key = json_array_get(v, 0), *value = json_array_get(v, 1);
        if (!json_is_string(key) || !value || json_array_size(v) != 2) return OE_MALFORMED;
        if (!err) err = take_header(r, json_string_value(key), json_string_length(key), value);
    }
    return err;
}

static int take_number(struct kstr typed, int64_t min, int64_t max, int64_t *v) {
    char text[24];
    snprintf(text, sizeof text, "%.*s", (int)typed.len, typed.s);
    return (size_t)typed.len < sizeof text ? cli_parse_number(text, min, max, v) : OE_RANGE;
}

/* Where decoded bytes are in the buffer, until the whole line is parsed; -1: not in there. */
struct places {
    long key, value;
    bool has_value;
};

/* suffix: of the member's name, after "key" or "value". */
static int take_schema(struct produce_schema *s, const char *suffix, const json_t *v, struct kstr typed) {
    int64_t id;
    if (!*suffix) s->json = typed;
    if (!strcmp(suffix, "Base64")) s->is_bytes = true;
    if (!strcmp(suffix, "Message")) s->message = json_string_value(v);
    if (strcmp(suffix, "SchemaId") != 0 || json_is_null(v)) return 0;
    if (take_number(typed, 1, INT32_MAX, &id)) return OE_MALFORMED;
    s->id = (int32_t)id;
    return 0;
}

static int take_field(struct produce_record *r, const char *name, json_t *v, struct kstr typed,
                      struct places *at) {
    int64_t partition;
    if (!strncmp(name, "key", 3) && take_schema(&r->key_schema, name + 3, v, typed)) return OE_MALFORMED;
    if (!strncmp(name, "value", 5) && take_schema(&r->value_schema, name + 5, v, typed)) return OE_MALFORMED;
    /* Bytes count for more than their decoded form. */
    if (!strcmp(name, "key") && r->key_schema.is_bytes) return 0;
    if (!strcmp(name, "value") && r->value_schema.is_bytes) return 0;
    if (!strcmp(name, "key") || !strcmp(name, "keyBase64"))
        return take(r, v, typed, name[3] != 0, &r->key, &r->key_len, &at->key);
    if (!strcmp(name, "value") || !strcmp(name, "valueBase64")) {
        at->has_value = true;
        return take(r, v, typed, name[5] != 0, &r->value, &r->value_len, &at->value);
    }
    if (!strcmp(name, "headers")) return take_headers(r, v);
    if (!strcmp(name, "timestamp")) return take_number(typed, INT64_MIN, INT64_MAX, &r->timestamp);
    if (strcmp(name, "partition") != 0) return 0;
    if (take_number(typed, -1, INT32_MAX, &partition)) return OE_MALFORMED;
    r->partition = (int32_t)partition;
    return 0;
}

bool produce_can_parse(const char *json, size_t n) {
    json_t *v = json_loadb(json, n, LINE_FLAGS | JSON_DECODE_ANY, NULL);
    bool can = v != NULL;
    json_decref(v);
    return can;
}

int produce_parse_json(struct produce_record *r, const char *line, size_t n, char why[200]) {
    json_error_t error;
    const char *name, *member = memchr(line, '{', n);
    json_t *v, *top = json_loadb(line, n, LINE_FLAGS, &error);
    struct places at = {-1, -1, false};
    r->json = top;
    if (!top || !json_is_object(top)) {
        snprintf(why, 200, "%s", top ? "it must be an object: {\"key\": …, \"value\": …}" : error.text);
        return OE_MALFORMED;
    }
    member++;
    json_object_foreach(top, name, v) { /* in the order of the line */
        if (!take_field(r, name, v, json_typed_next(&member), &at)) continue;
        snprintf(why, 200, "\"%s\" has the wrong type", name);
        return OE_MALFORMED;
    }
    if (!at.has_value) {
        snprintf(why, 200, "it has no \"value\" and no \"valueBase64\"; \"value\": null makes a tombstone");
        return OE_MALFORMED;
    }
    if (at.key >= 0) r->key = strbuf_str(&r->bytes) + at.key;
    if (at.value >= 0) r->value = strbuf_str(&r->bytes) + at.value;
    for (int i = 0; i < r->headers_n; i++)
        if (r->headers[i].at >= 0) r->headers[i].value = strbuf_str(&r->bytes) + r->headers[i].at;
    return 0;
}
