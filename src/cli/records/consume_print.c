#include "cli/records/consume_print.h"

#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/kstr.h"
#include "base/mem.h"
#include "cli/records/produce.h"
#include "cli/text.h"

static void add_base64(struct strbuf *out, const char *name, const void *bytes, size_t n) {
    strbuf_addf(out, "\"%sBase64\":\"", name);
    base64_add(out, bytes, n);
    strbuf_adds(out, "\"");
}

static void add_bytes(struct strbuf *out, const char *name, const void *bytes, size_t n) {
    if (!bytes) {
        strbuf_addf(out, "\"%s\":null", name);
    } else if (utf8_is_valid(bytes, n)) {
        strbuf_addf(out, "\"%s\":", name);
        strbuf_add_json(out, bytes, n);
    } else {
        add_base64(out, name, bytes, n);
    }
}

static struct record_part part_of(const struct consumed *c, bool is_key) {
    const struct record *r = &c->record;
    return (struct record_part){
        c->topic,   is_key,      is_key ? r->key : r->value, (size_t)(is_key ? r->key_len : r->value_len),
        c->headers, c->headers_n};
}

/* The bytes follow their decoded form, for `ottla produce`: in another cluster the id means nothing, or
 * another schema. */
static void add_json_part(struct strbuf *out, const struct consumed *c, bool is_key) {
    const char *name = is_key ? "key" : "value";
    struct record_part part = part_of(c, is_key);
    const struct decoded_part *d = c->schemas ? record_schemas_decode(c->schemas, &part) : NULL;
    if (!d || !produce_can_parse(d->json.s, d->json.len)) {
        add_bytes(out, name, part.bytes, part.len);
        return;
    }
    strbuf_addf(out, "\"%s\":%s", name, strbuf_str(&d->json));
    if (d->id) strbuf_addf(out, ",\"%sSchemaId\":%d", name, d->id);
    if (d->message.len) {
        strbuf_addf(out, ",\"%sMessage\":", name);
        strbuf_add_json(out, d->message.s, d->message.len);
    }
    strbuf_adds(out, ",");
    add_base64(out, name, part.bytes, part.len);
}

struct kbytes consume_readable(const struct consumed *c, bool is_key) {
    struct record_part part = part_of(c, is_key);
    const struct decoded_part *d = c->schemas ? record_schemas_decode(c->schemas, &part) : NULL;
    return (struct kbytes){d ? (const void *)d->json.s : part.bytes, (int32_t)(d ? d->json.len : part.len)};
}

static void add_bare_part(struct strbuf *out, const struct consumed *c, bool is_key) {
    struct kbytes part = consume_readable(c, is_key);
    strbuf_add(out, part.p, (size_t)part.len);
}

static void add_header_value(struct strbuf *out, const void *value, size_t n) {
    if (!value) {
        strbuf_adds(out, "null");
    } else if (utf8_is_valid(value, n)) {
        strbuf_add_json(out, value, n);
    } else {
        strbuf_adds(out, "{\"base64\":\"");
        base64_add(out, value, n);
        strbuf_adds(out, "\"}");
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
static void add_headers(struct strbuf *out, const struct record_header *h, size_t n) {
    bool pairs = names_repeat(h, n);
    strbuf_adds(out, pairs ? ",\"headers\":[" : ",\"headers\":{");
    for (size_t i = 0; i < n; i++) {
        if (i) strbuf_adds(out, ",");
        if (pairs) strbuf_adds(out, "[");
        strbuf_add_json(out, h[i].key, (size_t)h[i].key_len);
        strbuf_adds(out, pairs ? "," : ":");
        add_header_value(out, h[i].value, (size_t)h[i].value_len);
        if (pairs) strbuf_adds(out, "]");
    }
    strbuf_adds(out, pairs ? "]" : "}");
}

void consume_print_json(struct strbuf *out, const struct consumed *c) {
    const struct record *r = &c->record;
    strbuf_adds(out, "{\"topic\":");
    strbuf_add_json(out, c->topic, strlen(c->topic));
    strbuf_addf(out, ",\"partition\":%d,\"offset\":%lld,\"timestamp\":%lld,", c->partition,
                (long long)r->offset, (long long)r->timestamp);
    if (c->append_time) strbuf_adds(out, "\"timestampType\":\"LogAppendTime\",");
    add_json_part(out, c, true);
    strbuf_adds(out, ",");
    add_json_part(out, c, false);
    add_headers(out, c->headers, c->headers_n);
    strbuf_adds(out, "}");
}

void consume_print(struct strbuf *out, const rd_kafka_message_t *m, enum consume_format format,
                   const char *delimiter, size_t delimiter_len, struct record_schemas *schemas) {
    rd_kafka_timestamp_type_t type;
    rd_kafka_headers_t *all = NULL;
    struct record_header *h = NULL;
    const char *name;
    const void *value;
    size_t n = 0, cap = 0, len;
    struct record r = {
        m->offset,      rdk()->message_timestamp(m, &type), m->key, m->payload, (int32_t)m->key_len,
        (int32_t)m->len};
    if (format == CONSUME_JSON || schemas) rdk()->message_headers(m, &all);
    for (; all && !rdk()->header_get_all(all, n, &name, &value, &len); n++) {
        if (n == cap) h = xrealloc(h, (cap = 2 * cap + 8) * sizeof *h);
        h[n] = (struct record_header){name, value, (int32_t)strlen(name), (int32_t)len};
    }
    struct consumed c = {rdk()->topic_name(m->rkt),
                         m->partition,
                         r,
                         h,
                         n,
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
    free(h);
}
