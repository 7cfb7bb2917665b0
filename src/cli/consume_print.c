#include "cli/consume_print.h"

#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/mem.h"
#include "cli/text.h"
#include "wire/types.h"

static void add_bytes(struct strbuf *out, const char *name, const void *bytes, size_t n) {
    if (!bytes) {
        strbuf_addf(out, "\"%s\":null", name);
    } else if (utf8_is_valid(bytes, n)) {
        strbuf_addf(out, "\"%s\":", name);
        strbuf_add_json(out, bytes, n);
    } else {
        strbuf_addf(out, "\"%sBase64\":\"", name);
        base64_add(out, bytes, n);
        strbuf_adds(out, "\"");
    }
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
    add_bytes(out, "key", r->key, (size_t)r->key_len);
    strbuf_adds(out, ",");
    add_bytes(out, "value", r->value, (size_t)r->value_len);
    add_headers(out, c->headers, c->headers_n);
    strbuf_adds(out, "}");
}

static void add_json(struct strbuf *out, const rd_kafka_message_t *m) {
    rd_kafka_timestamp_type_t type;
    rd_kafka_headers_t *all = NULL;
    struct record_header *h = NULL;
    const char *name;
    const void *value;
    size_t n = 0, cap = 0, len;
    struct record r = {
        m->offset,      rdk()->message_timestamp(m, &type), m->key, m->payload, (int32_t)m->key_len,
        (int32_t)m->len};
    rdk()->message_headers(m, &all);
    for (; all && !rdk()->header_get_all(all, n, &name, &value, &len); n++) {
        if (n == cap) h = xrealloc(h, (cap = 2 * cap + 8) * sizeof *h);
        h[n] = (struct record_header){name, value, (int32_t)strlen(name), (int32_t)len};
    }
    consume_print_json(out, &(struct consumed){rdk()->topic_name(m->rkt), m->partition, r, h, n,
                                               type == RD_KAFKA_TIMESTAMP_LOG_APPEND_TIME});
    free(h);
}

void consume_print(struct strbuf *out, const rd_kafka_message_t *m, enum consume_format format,
                   const char *delimiter, size_t delimiter_len) {
    if (format == CONSUME_JSON) {
        add_json(out, m);
    } else {
        if (format == CONSUME_KEY_VALUE) {
            strbuf_add(out, m->key, m->key_len);
            strbuf_add(out, delimiter, delimiter_len);
        }
        strbuf_add(out, m->payload, m->len);
    }
    strbuf_adds(out, "\n");
}
