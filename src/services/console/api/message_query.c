#include "services/console/api/message_query.h"

#include "base/base64.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/local_zone.h"
#include "base/time/parse.h"
#include "services/console/api/period.h"
#include "services/rest/v3/v3.h"

enum { LIMIT = 50, LIMIT_MAX = 1000000, KEY_MAX = 1 << 20 };

/* ---- positions ---- */

bool message_query_parse_position(struct web_request *q, struct kstr text, struct search_position *out) {
    if (text.len < 0) return true;

    int32_t n = 1;
    for (int32_t i = 0; i < text.len; i++) n += text.s[i] == '.';
    int64_t *offsets = arena_calloc(&q->admin.arena, (size_t)n, sizeof *offsets);

    for (int32_t i = 0, at = 0; i < n; i++) {
        struct kstr digits = {text.s + at, 0};
        while (at + digits.len < text.len && digits.s[digits.len] != '.') digits.len++;
        at += digits.len + 1;

        if (!offsets || number_parse(digits, 0, INT64_MAX, &offsets[i])) {
            web_refuse(q, 400, 0, "before and after must have an offset for each partition, like 120.0.87");
            return false;
        }
    }
    *out = (struct search_position){offsets, n};
    return true;
}

void message_query_add_position(struct json *j, const char *name, const struct message_query *query,
                                const struct search *search, enum span_edge edge) {
    struct strbuf *out = json_begin_value(j, name);

    strbuf_adds(out, "\"");
    for (int32_t i = 0; i < query->topic->partitions_n; i++) {
        struct search_span span = search_span(search, i);
        const int64_t edges[] = {[EDGE_FROM] = span.from, [EDGE_TO] = span.to, [EDGE_END] = span.end};
        if (i) strbuf_adds(out, ".");
        strbuf_add_int(out, edges[edge]);
    }
    strbuf_adds(out, "\"");
}

/* ---- filtering ---- */

static void put_decoded(struct message_query *query, const struct record *r, bool is_key,
                        const uint8_t **bytes, int32_t *len) {
    struct decoded decoded;
    message_decode(&query->decoders, r, is_key, &decoded);
    if (decoded.json.len < 0) return;

    *bytes = (const uint8_t *)decoded.json.s;
    *len = decoded.json.len;
}

static size_t size_of_tree(const uint8_t *bytes, int32_t len) {
    return bytes ? budget_estimate((struct kstr){(const char *)bytes, len}) : 0;
}

static bool fits(void *ctx, int32_t partition, const struct record *r) {
    struct message_query *query = ctx;

    /* The conditions on bytes come first, so that fewer records are decoded. */
    struct filter on_text = query->options.filter, on_bytes = FILTER_NONE;
    on_bytes.key = on_text.key;
    on_bytes.header = on_text.header;
    on_text.key = on_text.header = KSTR_NULL;
    if (!filter_fits(&on_bytes, partition, r)) return false;
    if (!filter_is_set(&on_text)) return true;

    struct record readable = *r;
    if (on_text.text.len > 0 || on_text.where) put_decoded(query, r, true, &readable.key, &readable.key_len);
    put_decoded(query, r, false, &readable.value, &readable.value_len);

    size_t bytes = 0;
    if (on_text.where)
        bytes =
            size_of_tree(readable.key, readable.key_len) + size_of_tree(readable.value, readable.value_len);
    int err = web_afford(query->q, bytes);
    query->is_crowded |= err == OE_NOMEM;
    if (err) return false;

    bool is_wanted = filter_fits(&on_text, partition, &readable);
    web_give_back(query->q, bytes);
    return is_wanted;
}

/* ---- parameters ---- */

/* These return false when an error answer is set. */

static bool read_numbers(struct message_query *query) {
    const struct target *t = &query->q->target;
    int64_t partition;

    if (target_number(t, "partition", 0, INT32_MAX, -1, &partition) ||
        target_number(t, "limit", 1, LIMIT_MAX, LIMIT, &query->options.limit)) {
        web_refuse(query->q, 400, 0, "partition and limit must be whole numbers; limit is at most %d",
                   LIMIT_MAX);
        return false;
    }
    query->options.partition = (int32_t)partition;

    if (!target_number(t, "now", 0, INT64_MAX, clock_wall_ms(), &query->now_ms)) return true;
    web_refuse(query->q, 400, 0, "now must be a time in milliseconds");
    return false;
}

static bool read_period(struct message_query *query) {
    struct search_options *o = &query->options;
    int64_t until_ms = INT64_MAX;
    if (!web_query_time(query->q, "since", query->now_ms, &o->since_ms) ||
        !web_query_time(query->q, "until", query->now_ms, &until_ms))
        return false;

    if (until_ms < o->since_ms) {
        web_refuse(query->q, 400, 0, "until is earlier than since: swap them");
        return false;
    }
    if (until_ms < INT64_MAX) o->end_ms = until_ms + 1;
    return true;
}

static bool read_start(struct message_query *query) {
    struct search_options *o = &query->options;
    struct kstr from = target_value(&query->q->target, "from");

    if (from.len < 0 || kstr_is(from, "end"))
        o->from = SEARCH_END;
    else if (kstr_is(from, "start"))
        o->from = SEARCH_START;
    else if (!number_parse(from, 0, INT64_MAX, &o->at))
        o->from = SEARCH_OFFSET;
    else
        o->from = SEARCH_TIME;
    if (o->from != SEARCH_TIME) return true;

    const char *wrong = time_parse(from.s, query->now_ms, local_zone_offset, &o->at);
    if (wrong)
        web_refuse(query->q, 400, 0, "from=%s is not start, end, an offset or a time: %s", from.s, wrong);
    o->at = time_from_1970(o->at);
    return !wrong;
}

static bool read_mode(struct web_request *q, struct search_options *o) {
    const struct target *t = &q->target;
    if (!message_query_parse_position(q, target_value(t, "after"), &o->after) ||
        !message_query_parse_position(q, target_value(t, "before"), &o->before))
        return false;

    o->live = kstr_is(target_value(t, "live"), "true");
    o->newest = kstr_is(target_value(t, "newest"), "true");
    o->resumable = o->ordered =
        o->after.offsets || o->before.offsets || kstr_is(target_value(t, "paged"), "true");
    if (o->after.offsets) o->from = SEARCH_START;

    if (o->newest && (o->live || o->from != SEARCH_END))
        web_refuse(q, 400, 0, "newest=true searches from the end: leave out from and live");
    else if (o->live && (o->resumable || o->end_ms))
        web_refuse(q, 400, 0,
                   "a live search has no end and no pages: leave out until, paged, before and after");
    return q->status == 200;
}

static bool read_filter(struct message_query *query) {
    struct web_request *q = query->q;
    const struct target *t = &q->target;
    struct filter *f = &query->options.filter;
    struct kstr base64 = target_value(t, "key_base64"), where = target_value(t, "where");
    char why[WHERE_WHY];

    *f = (struct filter){target_value(t, "key"), target_value(t, "value"), target_value(t, "header"),
                         target_value(t, "find"),
                         .ignores_case = kstr_is(target_value(t, "ignore_case"), "true")};
    if (base64.len >= 0 && (f->key.len >= 0 || base64_decode(base64.s, (size_t)base64.len, &query->key)))
        web_refuse(q, 400, 0, "key_base64 must be base64, and takes the place of key");
    else if (where.len > 0 && !(f->where = where_parse(where.s, query->now_ms, why)))
        web_refuse(q, 400, 0, "where: %s", why);
    else if (base64.len >= 0)
        f->key = (struct kstr){strbuf_str(&query->key), (int32_t)query->key.len};
    return q->status == 200;
}

static bool find_topic(struct message_query *query) {
    struct metadata_response metadata;
    if (!v3_metadata(query->q, query->q->args[0], &metadata)) return false;

    query->topic = metadata.topics;
    if (query->topic->partitions_n > 0 && query->topic->partitions_n > query->options.partition) return true;
    web_refuse(query->q, 404, 40402, "there is no such partition");
    return false;
}

bool message_query_read(struct message_query *query, struct web_request *q) {
    *query = (struct message_query){
        .q = q, .options = {.fits = fits, .ctx = query, .leader_epoch = &query->leader_epoch}};
    strbuf_init(&query->key, KEY_MAX);

    return message_decoders_init(&query->decoders, q) && read_numbers(query) && read_period(query) &&
           read_start(query) && read_mode(q, &query->options) && read_filter(query) && find_topic(query);
}

void message_query_free(struct message_query *query) {
    where_free(query->options.filter.where);
    message_decoders_free(&query->decoders);
    strbuf_free(&query->key);
}
