/* GET /api/topics/T/messages: the records of a topic, a line of JSON each, as they are found
 * (client/scan/search.h). Lines with "progress" say in between how far the search is, and the last one, with
 * "end", why it is over.
 *
 *   from=end           the newest first (the default), =start, =OFFSET (with partition=), or =TIME
 *   live=true          goes on with what is written
 *   partition=N        only of this one
 *   key=, key_base64=  records with this key
 *   value=, find=      with this text in the value; in key, value or a header
 *   header=, where=    see client/scan/filter.h
 *   newest=true        only the newest record that fits
 *   limit=N            so many at most
 *
 * A key or value that names a schema also has "schema" and "decoded" (JSON as a text), or "undecoded" with
 * the reason. value=, find= and where= see the decoded text; key= compares the bytes, as the key index does.
 *
 * The next step begins when the reader has taken the last one, so a reader that goes ends its search. */
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/admin/times.h"
#include "client/scan/search.h"
#include "kafka/wire/kerr.h"
#include "services/console/routes.h"
#include "services/rest/decoding.h"
#include "services/rest/v3/v3.h"

enum {
    LIMIT = 50,
    LIMIT_MAX = 1000000,
    TEXT_MAX = 1 << 20, /* of a key or value that is shown; larger ones are cut */
    DECODED_MAX = 4 << 20,
    SIGN_OF_LIFE_MS = 5000,
};

struct messages {
    struct search *search;
    struct search_options options;
    struct decoding decoding;
    struct strbuf key; /* of key_base64 */
    bool is_crowded;   /* the budget has no room now for a record that `where` has to parse */
    int64_t said_ms;   /* when the reader was told something last */
};

/* ---- a line ---- */

static void add_message(struct json *j, const struct decoded *d) {
    struct strbuf name;
    strbuf_init(&name, TEXT_MAX);
    if (schema_name(d->schema.parsed, &d->message, &name) && strbuf_ok(&name))
        json_text(j, "message", strbuf_str(&name));
    strbuf_free(&name);
}

static void add_decoded(struct json *j, const struct decoded *d) {
    if (d->schema.subject) {
        json_open_member(j, "schema", '{');
        json_int(j, "id", d->schema.id);
        json_text(j, "subject", d->schema.subject);
        json_int(j, "version", d->schema.version);
        if (d->json.len >= 0 && d->schema.parsed->type == SCHEMA_PROTOBUF) add_message(j, d);
        json_close(j, '}');
    }
    if (d->json.len >= 0)
        json_str(j, "decoded", d->json);
    else if (d->why.text[0])
        json_text(j, "undecoded", d->why.text);
}

/* {"text":…} or {"base64":…}, with "size" when it was cut; null. decoded: NULL for a header. */
static void add_bytes(struct json *j, const char *name, const uint8_t *bytes, int32_t n,
                      const struct decoded *decoded) {
    struct strbuf b;
    int32_t shown = n < TEXT_MAX ? n : TEXT_MAX;
    if (n < 0) {
        json_nil(j, name);
        return;
    }
    json_open_member(j, name, '{');
    if (charset_is_utf8(bytes, (size_t)n)) {
        while (shown < n && (bytes[shown] & 0xc0) == 0x80) shown--;
        json_str(j, "text", (struct kstr){(const char *)bytes, shown});
    } else {
        strbuf_init(&b, 2 * TEXT_MAX);
        base64_add(&b, bytes, (size_t)shown);
        json_str(j, "base64", (struct kstr){strbuf_str(&b), (int32_t)b.len});
        strbuf_free(&b);
    }
    if (shown < n) json_int(j, "size", n);
    if (decoded) add_decoded(j, decoded);
    json_close(j, '}');
}

static void add_offset(struct json *j, const char *name, int64_t v) {
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)v); /* JavaScript's numbers end at 2^53 */
    json_text(j, name, text);
}

static void end_line(struct json *j) {
    json_close(j, '}');
    strbuf_adds(&j->out, "\n");
    j->comma = false;
}

static void format_record(void *ctx, struct strbuf *to, int32_t partition, const struct record *r) {
    struct messages *m = ctx;
    struct json line = {.out = *to}, *j = &line;
    struct decoded decoded;
    const uint8_t *at = r->headers;
    int32_t left = r->header_count;
    struct record_header h;
    json_open(j, '{');
    json_int(j, "partition", partition);
    add_offset(j, "offset", r->offset);
    json_int(j, "timestamp", r->timestamp);
    schema_codec_decode_record(&m->decoding.codec, m->decoding.q->args[0], r, true, &decoded);
    add_bytes(j, "key", r->key, r->key ? r->key_len : -1, &decoded);
    schema_codec_decode_record(&m->decoding.codec, m->decoding.q->args[0], r, false, &decoded);
    add_bytes(j, "value", r->value, r->value ? r->value_len : -1, &decoded);
    json_open_member(j, "headers", '[');
    while (record_next_header(&at, r->headers + r->headers_len, &left, &h)) {
        json_open(j, '{');
        json_str(j, "name", (struct kstr){h.key, h.key_len});
        add_bytes(j, "value", h.value, h.value ? h.value_len : -1, NULL);
        json_close(j, '}');
    }
    json_close(j, ']');
    end_line(j);
    *to = line.out;
}

static void put_decoded(struct messages *m, const struct record *r, bool is_key, const uint8_t **bytes,
                        int32_t *len) {
    struct decoded decoded;
    schema_codec_decode_record(&m->decoding.codec, m->decoding.q->args[0], r, is_key, &decoded);
    if (decoded.json.len < 0) return;
    *bytes = (const uint8_t *)decoded.json.s;
    *len = decoded.json.len;
}

static size_t size_of_tree(const uint8_t *bytes, int32_t len) {
    return bytes ? budget_estimate((struct kstr){(const char *)bytes, len}) : 0;
}

/* The conditions on bytes come first, so that fewer records are decoded. */
static bool fits(void *ctx, int32_t partition, const struct record *r) {
    struct messages *m = ctx;
    struct filter on_text = m->options.filter, on_bytes = FILTER_NONE;
    on_bytes.key = on_text.key;
    on_bytes.header = on_text.header;
    on_text.key = on_text.header = KSTR_NULL;
    if (!filter_fits(&on_bytes, partition, r)) return false;
    if (!filter_is_set(&on_text)) return true;
    struct record readable = *r;
    if (on_text.text.len > 0 || on_text.where) put_decoded(m, r, true, &readable.key, &readable.key_len);
    put_decoded(m, r, false, &readable.value, &readable.value_len);
    size_t bytes = !on_text.where ? 0
                                  : size_of_tree(readable.key, readable.key_len) +
                                        size_of_tree(readable.value, readable.value_len);
    int err = web_afford(m->decoding.q, bytes);
    m->is_crowded |= err == OE_NOMEM;
    if (err) return false;
    bool is_wanted = filter_fits(&on_text, partition, &readable);
    web_give_back(m->decoding.q, bytes);
    return is_wanted;
}

/* How a search by key gets on. */
static void add_index(struct json *j, const struct messages *m, const struct search_report *r) {
    if (m->options.filter.key.len >= 0)
        json_text(j, "index", r->not_offered ? "none" : r->scanned ? "incomplete" : "used");
}

/* The first damaged batch. A live search has no end, so its progress tells, too. */
static void add_damage(struct json *j, const struct search_report *r) {
    if (!r->unreadable) return;
    json_open_member(j, "damaged_at", '{');
    json_int(j, "partition", r->damaged_partition);
    add_offset(j, "offset", r->damaged_offset);
    json_close(j, '}');
}

static void add_progress(struct json *j, const struct messages *m) {
    struct search_report r = search_report(m->search);
    json_open(j, '{');
    json_open_member(j, "progress", '{');
    json_int(j, "seen", r.seen);
    json_int(j, "left", r.left);
    add_index(j, m, &r);
    add_damage(j, &r);
    json_close(j, '}');
    end_line(j);
}

static void add_end(struct json *j, const struct messages *m, enum search_state state) {
    struct search_report r = search_report(m->search);
    struct search_losses losses;
    int at = 0;
    int32_t missing = search_next_missing(m->search, &at);
    json_open(j, '{');
    json_text(j, "end",
              m->is_crowded           ? budget_why(OE_NOMEM)
              : state == SEARCH_ALL   ? "all"
              : state == SEARCH_LIMIT ? "limit"
                                      : kerr_message(r.error));
    json_int(j, "seen", r.seen);
    add_index(j, m, &r);
    if (r.unreadable) json_bool(j, "damaged", true);
    add_damage(j, &r);
    if (missing >= 0) {
        json_open_member(j, "missing", '[');
        for (; missing >= 0; missing = search_next_missing(m->search, &at)) json_int(j, NULL, missing);
        json_close(j, ']');
    }
    if (state == SEARCH_ALL && !m->is_crowded && search_losses(m->search, &losses)) {
        json_bool(j, "compaction", losses.compaction);
        json_bool(j, "retention", losses.retention);
        json_text(j, "note", losses.sentence);
    }
    end_line(j);
}

/* ---- the answer ---- */

static bool more(struct web_request *q) {
    struct messages *m = q->state;
    enum search_state state = search_step(m->search, &q->json.out);
    if (state > SEARCH_WAITS || m->is_crowded) {
        if (state != SEARCH_FAILED) add_end(&q->json, m, state);
        return false;
    }
    int64_t now = clock_mono_ms();
    q->pauses = state == SEARCH_WAITS;
    q->holds = search_report(m->search).held;
    if (!q->pauses || now - m->said_ms > SIGN_OF_LIFE_MS) add_progress(&q->json, m);
    if (q->json.out.len) m->said_ms = now;
    return true;
}

static void done(struct web_request *q) {
    struct messages *m = q->state;
    search_end(m->search);
    where_free(m->options.filter.where);
    schema_codec_free(&m->decoding.codec);
    strbuf_free(&m->key);
    free(m);
}

/* These return false when an error answer is set. */

static bool read_place(struct web_request *q, struct search_options *o) {
    struct kstr from = target_value(&q->target, "from");
    int64_t partition;
    if (target_number(&q->target, "partition", 0, INT32_MAX, -1, &partition) ||
        target_number(&q->target, "limit", 1, LIMIT_MAX, LIMIT, &o->limit)) {
        web_refuse(q, 400, 0, "partition and limit must be whole numbers; limit is at most %d", LIMIT_MAX);
        return false;
    }
    o->partition = (int32_t)partition;
    o->live = kstr_is(target_value(&q->target, "live"), "true");
    o->newest = kstr_is(target_value(&q->target, "newest"), "true");
    o->from = from.len < 0 || kstr_is(from, "end")        ? SEARCH_END
              : kstr_is(from, "start")                    ? SEARCH_START
              : !number_parse(from, 0, INT64_MAX, &o->at) ? SEARCH_OFFSET
                                                          : SEARCH_TIME;
    if (o->from == SEARCH_TIME && times_parse_since(from.s, clock_wall_ms(), &o->at))
        web_refuse(q, 400, 0, "from=%s: write start, end, an offset, or a time like 2026-01-31T12:00:00Z",
                   from.s);
    else if (o->newest && (o->live || o->from != SEARCH_END))
        web_refuse(q, 400, 0, "newest=true searches from the end: leave out from and live");
    return q->status == 200;
}

static bool read_filter(struct web_request *q, struct filter *f, struct strbuf *key) {
    const struct target *t = &q->target;
    struct kstr base64 = target_value(t, "key_base64"), where = target_value(t, "where");
    char why[WHERE_WHY];
    *f = (struct filter){target_value(t, "key"), target_value(t, "value"), target_value(t, "header"),
                         target_value(t, "find")};
    if (base64.len >= 0 && (f->key.len >= 0 || base64_decode(base64.s, (size_t)base64.len, key)))
        web_refuse(q, 400, 0, "key_base64 must be base64, and takes the place of key");
    else if (where.len > 0 && !(f->where = where_parse(where.s, clock_wall_ms(), why)))
        web_refuse(q, 400, 0, "where: %s", why);
    else if (base64.len >= 0)
        f->key = (struct kstr){strbuf_str(key), (int32_t)key->len};
    return q->status == 200;
}

static bool has_partition(struct web_request *q, const struct metadata_response *r, int32_t partition) {
    if (r->topics[0].partitions_n > (partition < 0 ? 0 : partition)) return true;
    web_refuse(q, 404, 40402, "there is no such partition");
    return false;
}

void api_messages(struct web_request *q) {
    struct messages *m = q->state = xcalloc(1, sizeof *m);
    struct search_options *o = &m->options;
    struct metadata_response r;
    q->done = done;
    o->format = format_record;
    o->fits = fits;
    o->ctx = m;
    decoding_init(&m->decoding, q, (struct decoding_options){JSON_PLAIN, DECODED_MAX, .gives_up = true});
    strbuf_init(&m->key, TEXT_MAX);
    if (!read_place(q, o) || !read_filter(q, &o->filter, &m->key) || !v3_metadata(q, q->args[0], &r) ||
        !has_partition(q, &r, o->partition) || !(m->search = search_begin(&q->admin, r.topics, o)))
        return;
    q->type = "application/x-ndjson";
    q->more = more;
}
