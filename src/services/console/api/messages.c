/* GET /api/topics/T/messages: the records of a topic, a line of JSON each, as they are found
 * (client/scan/search.h). Lines with "progress" say in between how far the search is, and the last one, with
 * "end", why it is over.
 *
 * message_query.h has the parameters. A key or value that a decoder has read also has "decoded" (JSON as a
 * text) and perhaps "schema", or else "undecoded" with the reason.
 *
 * The next step begins when the reader has taken the last one, so a reader that goes ends its search. */
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/diagnosis/held_back.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"
#include "services/console/api/dead_letter.h"
#include "services/console/api/message_query.h"
#include "services/console/routes.h"

enum {
    TEXT_MAX = 1 << 20, /* the most bytes of a key or value that are shown; larger ones are cut */
    REASON_MAX = 1000,
    SIGN_OF_LIFE_MS = 5000,
};

struct messages {
    struct search *search;
    struct message_query query;
    const char *held_back; /* a sentence on the records behind open transactions; NULL: there are none */
    int64_t said_ms;       /* when the reader was last sent something */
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

static void add_dead_letter(struct json *j, const struct record *r, int32_t leader_epoch) {
    struct dead_letter letter;
    if (!dead_letter_read(r, &letter)) return;
    /* A forged header must not make the console offer to write to an internal topic. */
    if (internal_topic_holds(letter.topic.s, letter.topic.len)) return;

    if (letter.reason.len > REASON_MAX) letter.reason.len = REASON_MAX;
    json_open_member(j, "dead_letter", '{');
    json_str(j, "topic", letter.topic);
    json_str(j, "reason", letter.reason);
    json_bool(j, "returned", letter.has_returned);
    if (letter.lacks_content) json_bool(j, "no_content", true);
    json_int(j, "leader_epoch", leader_epoch);

    const uint8_t *at = r->headers;
    struct record_header h;
    json_open_member(j, "added_headers", '[');
    for (int32_t i = 0, left = r->header_count;
         record_next_header(&at, r->headers + r->headers_len, &left, &h); i++)
        if (dead_letter_owns_header(&letter, &h)) json_int(j, NULL, i);
    json_close(j, ']');
    json_close(j, '}');
}

static void format_record(void *ctx, struct strbuf *to, int32_t partition, const struct record *r) {
    struct message_query *query = ctx;
    struct json line = {.out = *to}, *j = &line;
    struct decoded decoded;
    const uint8_t *at = r->headers;
    int32_t left = r->header_count;
    struct record_header h;
    json_open(j, '{');
    json_int(j, "partition", partition);
    add_offset(j, "offset", r->offset);
    json_int(j, "timestamp", r->timestamp);
    message_decode(&query->decoders, r, true, &decoded);
    add_bytes(j, "key", r->key, r->key ? r->key_len : -1, &decoded);
    message_decode(&query->decoders, r, false, &decoded);
    add_bytes(j, "value", r->value, r->value ? r->value_len : -1, &decoded);
    json_open_member(j, "headers", '[');
    while (record_next_header(&at, r->headers + r->headers_len, &left, &h)) {
        json_open(j, '{');
        json_str(j, "name", (struct kstr){h.key, h.key_len});
        add_bytes(j, "value", h.value, h.value ? h.value_len : -1, NULL);
        json_close(j, '}');
    }
    json_close(j, ']');
    add_dead_letter(j, r, query->leader_epoch);
    end_line(j);
    *to = line.out;
}

/* How a search by key gets on. */
static void add_index(struct json *j, const struct messages *m, const struct search_report *r) {
    if (m->query.options.filter.key.len >= 0)
        json_text(j, "index", r->not_offered ? "none" : r->scanned ? "incomplete" : "used");
}

/* The first damaged batch. A live search has no end, so its progress reports it too. */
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

/* Where the pages next to this one begin. */
static void add_page(struct json *j, const struct messages *m) {
    bool has_older = false, has_newer = false;
    for (int32_t i = 0; i < m->query.topic->partitions_n; i++) {
        struct search_span span = search_span(m->search, i);
        has_older |= span.first < span.from;
        has_newer |= span.to < span.end;
    }

    json_open_member(j, "page", '{');
    message_query_add_position(j, "start", &m->query, m->search, EDGE_FROM);
    message_query_add_position(j, "end", &m->query, m->search, EDGE_TO);
    json_bool(j, "older", has_older);
    json_bool(j, "newer", has_newer);
    json_int(j, "now", m->query.now_ms);
    json_close(j, '}');
}

static void add_end(struct json *j, const struct messages *m, enum search_state state) {
    struct search_report r = search_report(m->search);
    struct search_losses losses;
    int at = 0;
    int32_t missing = search_next_missing(m->search, &at);
    json_open(j, '{');
    json_text(j, "end",
              m->query.is_crowded     ? budget_why(OE_NOMEM)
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
    if (r.unconfirmed) json_text(j, "unconfirmed", r.unconfirmed);
    if (m->held_back) json_text(j, "held_back", m->held_back);
    if (m->query.options.resumable && !m->query.is_crowded) add_page(j, m);
    if (state == SEARCH_ALL && !m->query.is_crowded && search_losses(m->search, &losses)) {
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
    if (state > SEARCH_WAITS || m->query.is_crowded) {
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
    message_query_free(&m->query);
    free(m);
}

void api_messages(struct web_request *q) {
    struct messages *m = q->state = xcalloc(1, sizeof *m);
    q->done = done;
    if (!message_query_read(&m->query, q)) return;

    /* Before the search, because a transaction that ends meanwhile may still have been left out. */
    const struct held_back *held =
        m->query.options.live ? NULL : held_back_ask(&q->admin, q->args[0].s, m->query.options.partition);
    if (held)
        m->held_back =
            arena_printf(&q->admin.arena, "Not searched: %s.", held_back_sentence(&q->admin, held));

    m->query.options.format = format_record;
    m->search = search_begin(&q->admin, m->query.topic, &m->query.options);
    if (!m->search) return;

    q->type = "application/x-ndjson";
    q->more = more;
}
