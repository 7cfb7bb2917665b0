#include "cli/records/consume_print.h"

#include "base/charset.h"
#include "base/json/json.h"
#include "base/kstr.h"
#include "cli/records/produce.h"
#include "cli/text.h"

/* The members that describe a key, or a value. */
struct part_names {
    const char *text, *base64, *schema_id, *message;
};

static const struct part_names key_names = {"key", "keyBase64", "keySchemaId", "keyMessage"};
static const struct part_names value_names = {"value", "valueBase64", "valueSchemaId", "valueMessage"};

static struct record_part part_of(const struct consumed *c, bool is_key) {
    const struct record *r = &c->record;
    return (struct record_part){
        c->topic,   is_key,      is_key ? r->key : r->value, (size_t)(is_key ? r->key_len : r->value_len),
        c->headers, c->headers_n};
}

/* The bytes follow their decoded form, for `ottla produce`: in another cluster the id means nothing, or
 * another schema. */
static void add_json_part(struct json *j, const struct consumed *c, bool is_key) {
    const struct part_names *names = is_key ? &key_names : &value_names;
    struct record_part part = part_of(c, is_key);
    const struct decoded_part *d = c->schemas ? record_schemas_decode(c->schemas, &part) : NULL;

    if (d && produce_can_parse(d->json.s, (size_t)d->json.len)) {
        json_raw(j, names->text, d->json.s);
        if (d->id) json_int(j, names->schema_id, d->id);
        if (d->message.len) json_str(j, names->message, (struct kstr){d->message.s, (int32_t)d->message.len});
        json_base64(j, names->base64, part.bytes, part.len);
    } else if (!part.bytes) {
        json_nil(j, names->text);
    } else if (charset_is_utf8(part.bytes, part.len)) {
        json_str(j, names->text, (struct kstr){(const char *)part.bytes, (int32_t)part.len});
    } else {
        json_base64(j, names->base64, part.bytes, part.len);
    }
}

struct kbytes consume_readable(const struct consumed *c, bool is_key) {
    struct record_part part = part_of(c, is_key);
    const struct decoded_part *d = c->schemas ? record_schemas_decode(c->schemas, &part) : NULL;
    if (d) return (struct kbytes){(const uint8_t *)d->json.s, d->json.len};
    return (struct kbytes){part.bytes, (int32_t)part.len};
}

static void add_bare_part(struct strbuf *out, const struct consumed *c, bool is_key) {
    struct kbytes part = consume_readable(c, is_key);
    strbuf_add(out, part.p, (size_t)part.len);
}

static void add_header_value(struct json *j, const void *value, size_t n) {
    if (!value) {
        json_nil(j, NULL);
    } else if (charset_is_utf8(value, n)) {
        json_str(j, NULL, (struct kstr){value, (int32_t)n});
    } else {
        json_open(j, '{');
        json_base64(j, "base64", value, n);
        json_close(j, '}');
    }
}

static struct kstr name_of(const struct record_header *h) { return (struct kstr){h->key, h->key_len}; }

/* Does a header name occur twice? Then a JSON object cannot hold them all. */
static bool names_repeat(const struct record_header *h, size_t n) {
    for (size_t i = 1; i < n; i++)
        for (size_t k = 0; k < i; k++)
            if (kstr_equal(name_of(&h[i]), name_of(&h[k]))) return true;
    return false;
}

/* {"name":value,…}, or [["name",value],…] if a name occurs twice. */
static void add_headers(struct json *j, const struct record_header *h, size_t n) {
    bool pairs = names_repeat(h, n);
    json_open_member(j, "headers", pairs ? '[' : '{');
    for (size_t i = 0; i < n; i++) {
        if (pairs) {
            json_open(j, '[');
            json_str(j, NULL, name_of(&h[i]));
        } else {
            json_key_bytes(j, h[i].key, (size_t)h[i].key_len);
        }
        add_header_value(j, h[i].value, (size_t)h[i].value_len);
        if (pairs) json_close(j, ']');
    }
    json_close(j, pairs ? ']' : '}');
}

void consume_print_json(struct strbuf *out, const struct consumed *c) {
    struct json j = {*out};
    json_open(&j, '{');
    json_text(&j, "topic", c->topic);
    json_int(&j, "partition", c->partition);
    json_int(&j, "offset", c->record.offset);
    json_int(&j, "timestamp", c->record.timestamp);
    if (c->append_time) json_text(&j, "timestampType", "LogAppendTime");
    add_json_part(&j, c, true);
    add_json_part(&j, c, false);
    add_headers(&j, c->headers, c->headers_n);
    json_close(&j, '}');
    *out = j.out;
}

void consume_print(struct strbuf *out, const rd_kafka_message_t *m, enum consume_format format,
                   const char *delimiter, size_t delimiter_len, struct record_schemas *schemas) {
    rd_kafka_timestamp_type_t type;
    struct record r = {
        m->offset,      rdk()->message_timestamp(m, &type), m->key, m->payload, (int32_t)m->key_len,
        (int32_t)m->len};
    struct message_headers headers = {0};
    if (format == CONSUME_JSON || schemas) headers = message_headers_of(m);
    struct consumed c = {rdk()->topic_name(m->rkt),
                         m->partition,
                         r,
                         headers.at,
                         (size_t)headers.n,
                         type == RD_KAFKA_TIMESTAMP_LOG_APPEND_TIME,
                         schemas};

    if (format == CONSUME_JSON) {
        consume_print_json(out, &c);
    } else {
        if (format == CONSUME_KEY_VALUE) {
            add_bare_part(out, &c, true);
            strbuf_add(out, delimiter, delimiter_len);
        }
        add_bare_part(out, &c, false);
    }
    strbuf_adds(out, "\n");
    vec_free(&headers);
}
