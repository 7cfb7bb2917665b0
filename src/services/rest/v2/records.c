/* GET …/records: a long poll. The request goes round as client/consumer/fetcher.h says, and pauses on the
 * fetcher's sockets in between.
 *
 * Records move `taken`; the positions themselves move when the answer has been sent (positions_settle). From
 * its first record until then the request keeps the instance, so no commit or rebalance comes in between. */
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "client/fetch/divergence.h"
#include "client/fetch/fetch.h"
#include "kafka/wire/kerr.h"
#include "services/rest/routes.h"
#include "services/rest/v2/v2.h"
#include "services/rest/v2/visit.h"

enum {
    WRONG_FORMAT = 40601,
    ANSWER_MAX = 8 << 20,
    FETCH_WAIT_MS = 500,
    GRACE_MS = 1000, /* for leaders that were asked to answer at once */
    PAUSE_MS = 25,
    GLANCE_MS = 100, /* how soon a request that has records notices that the instance is wanted */
    SOURCES_MAX = 256,
};

struct poll {
    struct web_request *q;
    struct instance *in;
    int64_t until_ms, first_ms; /* the latter: when it got its first record */
    int64_t max_bytes, bytes;   /* these count the bytes of keys and values */
    int32_t records;
    bool is_reading;
    int code; /* why it cannot continue: an enum serde_code */
    struct schema_problem why;
    struct fetcher_poll fetch; /* its error is the other reason */
    struct decoding decoding;
    char length[FORWARD_LENGTH];
    int fds[SOURCES_MAX];
};

/* ---- records ---- */

static void open_record(struct poll *p, const struct position *at) {
    struct json *j = &p->q->json;
    json_open(j, '{');
    json_str(j, "topic", at->topic);
}

static void close_record(struct poll *p, const struct position *at, int64_t offset, const char *problem) {
    struct json *j = &p->q->json;
    json_int(j, "partition", at->partition);
    json_int(j, "offset", offset);
    if (problem) json_int(j, "error_code", SERDE_BAD_DATA);
    if (problem) json_text(j, "error", problem);
    json_close(j, '}');
    if (!p->records++) p->first_ms = clock_mono_ms();
}

/* What will never decode is given in base64, and *problem says so. */
static void add_data(struct poll *p, struct kstr topic, const struct record *r, bool is_key,
                     const char **problem) {
    struct json *j = &p->q->json;
    const char *name = is_key ? "key" : "value";
    if ((is_key ? r->key_len : r->value_len) < 0 || p->code) {
        json_nil(j, name);
        return;
    }
    json_key(j, name);
    j->comma = true;
    p->code = web_decode(&p->decoding, p->in->o.format, topic, r, is_key, &j->out, &p->why);
    if (p->code != SERDE_BAD_DATA) return;
    *problem = arena_printf(&p->q->admin.arena, "%s%sthe %s is in base64, because %s",
                            *problem ? *problem : "", *problem ? "; " : "", name, p->why.text);
    p->code = web_decode(&p->decoding, FORMAT_BINARY, topic, r, is_key, &j->out, &p->why);
}

/* The first record is given whatever its size, or the consumer would never get past it. */
static bool add_record(struct fetcher_poll *fetch, const struct position *at, const struct record *r) {
    struct poll *p = container_of(fetch, struct poll, fetch);
    struct json *j = &p->q->json;
    size_t before = j->out.len;
    bool had_comma = j->comma;

    int64_t size = (int64_t)(r->key_len > 0 ? r->key_len : 0) + (r->value_len > 0 ? r->value_len : 0);
    bool has_room = p->bytes + size <= p->max_bytes && before <= ANSWER_MAX;
    if (p->records && (!has_room || clock_mono_ms() > p->until_ms + GRACE_MS)) return false;

    const char *problem = NULL;
    open_record(p, at);
    add_data(p, at->topic, r, true, &problem);
    add_data(p, at->topic, r, false, &problem);
    if (p->code) {
        j->out.len = before;
        j->comma = had_comma;
        return false;
    }

    close_record(p, at, r->offset, problem);
    p->bytes += size;
    return true;
}

static void add_damage(struct fetcher_poll *fetch, const struct position *at, int64_t offset,
                       int64_t last_offset) {
    struct poll *p = container_of(fetch, struct poll, fetch);
    const char *problem = arena_printf(&p->q->admin.arena, ADMIN_DAMAGED ", and was left out",
                                       admin_cstr(&p->q->admin, at->topic), at->partition, (long long)offset);

    open_record(p, at);
    json_nil(&p->q->json, "key");
    json_nil(&p->q->json, "value");
    close_record(p, at, last_offset, problem);
}

/* ---- the request ---- */

static void go_round(struct web_request *q);

static const struct position *without_offset(const struct instance *in) {
    for (int32_t i = 0; i < in->consumer.positions.n; i++)
        if (in->consumer.positions.v[i].offset == OFFSET_NONE) return &in->consumer.positions.v[i];
    return NULL;
}

static void refuse_without_offset(struct web_request *q, const struct position *stuck) {
    if (stuck->cut.verdict == POSITION_SAME) {
        web_refuse(q, 409, V2_ILLEGAL_STATE,
                   "Illegal state: %s-%d has no valid offset, and auto.offset.reset is none", stuck->topic.s,
                   stuck->partition);
        return;
    }

    char text[DIVERGENCE_TEXT_MAX];
    web_refuse(q, 409, V2_ILLEGAL_STATE,
               "Illegal state: %s. Seek with POST positions, or create the instance with "
               "auto.offset.reset=earliest",
               divergence_describe(text, stuck->topic, stuck->partition, stuck->cut_read_to, &stuck->cut));
}

/* Records that it has are given first; the next request meets the problem again. */
static void finish(struct poll *p, struct visit *v) {
    struct web_request *q = p->q;
    const struct position *stuck = v->is_taken ? without_offset(p->in) : NULL;
    json_close(&q->json, ']');
    if (p->records) {
        if (q->forwarded_by) forward_await_receipt(q, p->length);
        return;
    }
    if (p->code)
        web_refuse(q, registry_status(p->code), p->code, "the next record cannot be read: %s", p->why.text);
    else if (p->fetch.error)
        web_refuse_kafka(q, p->in->group, p->fetch.error, KSTR_NULL);
    else if (stuck)
        refuse_without_offset(q, stuck);
    visit_put(v);
    if (p->is_reading) instance_end_reading(p->in);
    p->is_reading = false;
}

static void pause_on_sources(struct poll *p, struct visit *v, int64_t ms) {
    int n = fetcher_sockets(&p->in->consumer.fetcher, p->fds, SOURCES_MAX);
    if (!p->records) visit_put(v);
    web_pause(p->q, go_round, &(struct wait){ms, p->fds, n});
}

/* There is nothing to read now. */
static void idle(struct poll *p, struct visit *v) {
    int64_t left = p->until_ms - clock_mono_ms();
    if (left <= 0 || p->records || p->fetch.error) {
        finish(p, v);
        return;
    }
    visit_put(v);
    web_pause(p->q, go_round, &(struct wait){left < PAUSE_MS ? left : PAUSE_MS});
}

/* Returns whether an answer is expected at once. */
static bool send_fetches(struct poll *p, int64_t left_ms, bool has_enough) {
    int64_t room = (p->max_bytes < ANSWER_MAX ? p->max_bytes : ANSWER_MAX) - p->bytes;
    int64_t wait_ms = left_ms < FETCH_WAIT_MS ? left_ms : FETCH_WAIT_MS;
    if (room < 1) room = 1;
    if (has_enough || left_ms <= 0) wait_ms = 0;
    return fetcher_send(&p->fetch, (int32_t)room, left_ms > 0 || !p->records, (int32_t)wait_ms);
}

static void read_sources(struct poll *p, struct visit *v) {
    struct instance *in = p->in;
    bool is_known = fetcher_look_up(&p->fetch, !p->records);
    fetcher_receive(&p->fetch);
    if (!p->records) positions_settle(&in->consumer.positions, true); /* past markers and aborted records */

    int64_t now = clock_mono_ms(), left = p->until_ms - now;
    bool has_enough = p->records && p->bytes >= in->o.min_bytes;
    bool must_end = p->fetch.is_full || p->fetch.error || left < -GRACE_MS ||
                    (has_enough && now > p->first_ms + GRACE_MS) || (p->records && instance_is_wanted(in)) ||
                    (!is_known && !p->records && without_offset(in));
    bool awaits = !must_end && send_fetches(p, left, has_enough);
    if (must_end || (!awaits && (has_enough || left <= 0))) {
        finish(p, v);
        return;
    }

    int64_t most = p->records || !is_known ? GLANCE_MS : FETCH_WAIT_MS;
    pause_on_sources(p, v, left > 0 && left < most ? left : most);
}

static void go_round(struct web_request *q) {
    struct visit *v = q->state;
    struct poll *p = v->state;
    struct instance *in = p->in;
    if (!p->is_reading && (p->is_reading = instance_begin_reading(in)))
        consumer_begin_poll(&in->consumer, &p->fetch);
    int err = p->is_reading ? visit_take(q) : OE_AGAIN;
    if (err == OE_AGAIN) idle(p, v);
    if (err) return;
    if (in->reads == READS_NOTHING) {
        web_refuse(q, 409, V2_ILLEGAL_STATE,
                   "Illegal state: Consumer is not subscribed to any topics or assigned any partitions");
        return;
    }
    p->fetch.error = in->consumer.error;
    if (!in->consumer.may_read || p->fetch.error) {
        idle(p, v);
        return;
    }
    if (!p->records && clock_mono_ms() >= in->commit_at_ms) instance_auto_commit(in, &q->admin);
    read_sources(p, v);
}

static void end(struct web_request *q, struct visit *v) {
    struct poll *p = v->state;
    if (v->is_taken && p->records)
        positions_settle(&p->in->consumer.positions,
                         q->status == 200 && (q->forwarded_by ? forward_has_receipt(q) : q->is_delivered));
    if (p->is_reading) instance_end_reading(p->in);
    schema_codec_free(&p->decoding.codec);
}

void v2_records(struct web_request *q) {
    struct visit *v = visit_begin(q);
    int64_t timeout, max_bytes;
    if (!v) return;
    const struct instance_options *o = &v->instance->o;
    if (target_number(&q->target, "timeout", -INT64_MAX, INT64_MAX, 0, &timeout) ||
        target_number(&q->target, "max_bytes", -INT64_MAX, INT64_MAX, 0, &max_bytes)) {
        web_refuse(q, 400, 0, "timeout and max_bytes must be whole numbers");
        return;
    }
    if (!v2_accepts(q, o->format)) {
        web_refuse(q, 406, WRONG_FORMAT, "this consumer instance has another format; send Accept: %s",
                   v2_media_type(o->format));
        return;
    }
    if (timeout <= 0) timeout = o->timeout_ms;
    struct poll *p = v->state = arena_calloc(&q->admin.arena, 1, sizeof *p);
    p->q = q;
    p->in = v->instance;
    p->until_ms = v->began_ms + (timeout < POLL_MAX_MS ? timeout : POLL_MAX_MS);
    p->max_bytes = max_bytes > 0 ? max_bytes : INT64_MAX;
    p->fetch = (struct fetcher_poll){.admin = &q->admin,
                                     .login = &p->in->login,
                                     .client_id = p->in->name,
                                     .reset = o->reset,
                                     .is_reset_default = o->is_reset_default,
                                     .read_committed = o->read_committed,
                                     .add_record = add_record,
                                     .add_damage = add_damage};
    decoding_init(&p->decoding, q, (struct decoding_options){JSON_STANDARD, WEB_DATA_MAX});
    v->done = end;
    q->type = v2_media_type(o->format);
    json_open(&q->json, '[');
    go_round(q);
}
