/* GET …/records: a long poll. The instance has a connection to each leader, with at most one fetch out. The
 * request goes round, and pauses on those sockets in between:
 *
 *   look up what is not known -> read the answers that have come -> send new fetches -> answer, or pause
 *
 * A leader is first asked to answer at once, and only then to wait for records. So the answer has what all
 * leaders had, and is sent as soon as there is something. A fetch that is still out at the end serves the
 * next request. Nothing is read ahead: what does not fit into the answer is fetched again.
 *
 * Records move `taken`; the positions themselves move when the answer has been sent (positions_settle). From
 * its first record until then the request keeps the instance, so no commit or rebalance comes in between. */
#include <stdlib.h>

#include "api/fetch.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/admin/fetch.h"
#include "kafka/wire/kerr.h"
#include "services/rest/routes.h"
#include "services/rest/v2/v2.h"
#include "services/rest/v2/visit.h"

enum {
    WRONG_FORMAT = 40601,
    BY_NAME = 12, /* the last version of Fetch with the names of topics */
    ANSWER_MAX = 8 << 20,
    PARTITION_BYTES = 1 << 20,
    FETCH_WAIT_MS = 500,
    GRACE_MS = 1000, /* for leaders that were asked to answer at once */
    RETRY_MS = 200,
    PAUSE_MS = 25,
    GLANCE_MS = 100, /* how soon a request that has records notices that the instance is wanted */
    SOURCES_MAX = 256,
};

struct poll {
    struct web_request *q;
    struct instance *in;
    int64_t until_ms, first_ms; /* the latter: when it got its first record */
    int64_t look_up_ms;         /* not before */
    int64_t max_bytes, bytes;   /* of keys and values */
    int32_t records;
    bool is_reading, is_full;
    int code; /* why it cannot go on: an enum serde_code */
    struct schema_problem why;
    int16_t error; /* or Kafka's code */
    struct decoding decoding;
    char length[FORWARD_LENGTH];
    int fds[SOURCES_MAX];

    /* the partition whose records are being added */
    struct position *position;
    struct admin_fetch fetch;
};

/* ---- records ---- */

static void open_record(struct poll *p) {
    struct json *j = &p->q->json;
    json_open(j, '{');
    json_str(j, "topic", p->position->topic);
}

static void close_record(struct poll *p, int64_t offset, const char *problem) {
    struct json *j = &p->q->json;
    json_int(j, "partition", p->position->partition);
    json_int(j, "offset", offset);
    if (problem) json_int(j, "error_code", SERDE_BAD_DATA);
    if (problem) json_text(j, "error", problem);
    json_close(j, '}');
    if (!p->records++) p->first_ms = clock_mono_ms();
}

/* What will never decode is given in base64, and *problem says so. */
static void add_data(struct poll *p, const struct record *r, bool is_key, const char **problem) {
    struct json *j = &p->q->json;
    struct kstr topic = p->position->topic;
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
static void add_record(void *ctx, const struct record *r) {
    struct poll *p = ctx;
    struct json *j = &p->q->json;
    const char *problem = NULL;
    size_t before = j->out.len;
    bool had_comma = j->comma;
    int64_t size = (int64_t)(r->key_len > 0 ? r->key_len : 0) + (r->value_len > 0 ? r->value_len : 0);
    p->is_full = p->records && (p->bytes + size > p->max_bytes || before > ANSWER_MAX ||
                                clock_mono_ms() > p->until_ms + GRACE_MS);
    if (!p->is_full) {
        open_record(p);
        add_data(p, r, true, &problem);
        add_data(p, r, false, &problem);
    }
    if (p->is_full || p->code) {
        j->out.len = before;
        j->comma = had_comma;
        p->is_full = true;
        p->fetch.to = r->offset;
        return;
    }
    close_record(p, r->offset, problem);
    p->bytes += size;
}

/* Returns whether the partition has more. */
static bool read_partition(struct poll *p, struct position *at,
                           const struct fetch_response_partition_data *data) {
    if (data->error_code == KERR_OFFSET_OUT_OF_RANGE) {
        if (at->taken == at->offset) at->offset = at->taken = p->in->o.reset; /* else in the next request */
        return at->taken < 0;
    }
    if (data->error_code) {
        at->leader = -1;
        p->look_up_ms = clock_mono_ms() + RETRY_MS;
        if (!client_retriable(data->error_code)) p->error = data->error_code;
        return false;
    }
    p->position = at;
    p->fetch = (struct admin_fetch){
        .from = at->taken, .to = INT64_MAX, .each = add_record, .ctx = p, .passes_holes = true};
    admin_fetch_read(&p->fetch, data);
    int64_t next = p->fetch.next < p->fetch.to ? p->fetch.next : p->fetch.to;
    if (p->fetch.unreadable && !p->is_full) {
        open_record(p);
        json_nil(&p->q->json, "key");
        json_nil(&p->q->json, "value");
        close_record(p, next - 1,
                     arena_printf(&p->q->admin.arena, ADMIN_DAMAGED ", and was left out",
                                  admin_cstr(&p->q->admin, at->topic), at->partition,
                                  (long long)p->fetch.damaged_offset));
    }
    if (next <= at->taken) return false;
    at->taken = next;
    return next < (p->in->o.read_committed ? data->last_stable_offset : data->high_watermark);
}

/* ---- leaders ---- */

static void lose(struct poll *p, struct source *s) {
    struct positions *all = &p->in->positions;
    uplink_close(&s->link);
    s->is_awaited = false;
    s->address.port = 0;
    for (int32_t i = 0; i < all->n; i++)
        if (all->v[i].leader == s->node) all->v[i].leader = -1;
    if (s->is_fresh)
        p->look_up_ms = clock_mono_ms() + RETRY_MS; /* else the broker has closed an idle connection */
}

static void receive(struct poll *p, struct source *s) {
    struct positions *all = &p->in->positions;
    struct fetch_response r;
    struct arena memory;
    bool has_more = !s->is_fresh;
    arena_init(&memory, p->q->admin.arena.limit);
    if (!uplink_receive(&s->link, &r, &memory) || r.error_code) {
        lose(p, s);
        r.responses_n = 0;
    }
    for (int32_t t = 0; t < r.responses_n; t++)
        for (int32_t i = 0; i < r.responses[t].partitions_n && !p->is_full; i++) {
            const struct fetch_response_partition_data *data = &r.responses[t].partitions[i];
            struct position *at = positions_find(all->v, all->n, r.responses[t].topic, data->partition_index);
            if (at && at->leader == s->node && at->taken >= 0) has_more |= read_partition(p, at, data);
        }
    s->is_awaited = false;
    s->is_dry = !has_more;
    arena_free(&memory);
}

/* It begins with another partition each time, so that a busy one does not starve the others. */
static bool fill_fetch(struct poll *p, const struct source *s, struct fetch_request *request) {
    const struct positions *all = &p->in->positions;
    struct arena *a = &p->q->admin.arena;
    struct fetch_request_fetch_partition *to = arena_calloc(a, (size_t)all->n + 1, sizeof *to);
    struct fetch_request_fetch_topic *topic = NULL;
    int64_t room = (p->max_bytes < ANSWER_MAX ? p->max_bytes : ANSWER_MAX) - p->bytes;
    fetch_request_init(request);
    request->topics = arena_calloc(a, (size_t)all->n + 1, sizeof *request->topics);
    request->min_bytes = 1;
    request->max_bytes = room < 1 ? 1 : (int32_t)room;
    request->isolation_level = p->in->o.read_committed;
    for (int32_t i = 0; to && request->topics && i < all->n; i++) {
        const struct position *at = &all->v[(p->in->turn + (uint32_t)i) % (uint32_t)all->n];
        if (at->leader != s->node || at->taken < 0) continue;
        if (!topic || topic->topic.s != at->topic.s) {
            topic = &request->topics[request->topics_n++];
            *topic = (struct fetch_request_fetch_topic){.topic = at->topic, .partitions = to};
        }
        fetch_request_fetch_partition_init(to);
        to->partition = at->partition;
        to->fetch_offset = at->taken;
        to++->partition_max_bytes = PARTITION_BYTES;
        topic->partitions_n++;
    }
    return topic != NULL;
}

static void send_fetch(struct poll *p, struct source *s, int64_t wait_ms) {
    struct fetch_request request;
    if (!fill_fetch(p, s, &request)) return;
    request.max_wait_ms = (int32_t)wait_ms;
    s->epoch = p->in->positions.epoch;
    s->is_fresh = true;
    s->is_awaited = !wait_ms;
    if ((!uplink_is_open(&s->link) &&
         !uplink_open(&s->link, p->in->login, p->in->name, kstr_of(s->address.host), s->address.port)) ||
        !uplink_send(&s->link, API_FETCH, BY_NAME, &request, wait_ms))
        lose(p, s);
}

static struct source *source_of(struct instance *in, int32_t node) {
    struct source *s = in->sources;
    while (s && s->node != node) s = s->next;
    return s;
}

static bool is_lost(struct instance *in, const struct position *at) {
    const struct source *s = source_of(in, at->leader);
    return !s || !s->address.port;
}

static void note_addresses(struct instance *in, const struct metadata_response *r) {
    for (int32_t i = 0; i < in->positions.n; i++) {
        const struct position *at = &in->positions.v[i];
        for (int32_t k = 0; k < r->brokers_n && is_lost(in, at); k++) {
            struct kstr host = r->brokers[k].host;
            struct source *s = source_of(in, at->leader);
            if (r->brokers[k].node_id != at->leader || host.len <= 0 || host.len >= CLIENT_HOST_MAX) continue;
            if (!s) {
                s = xcalloc(1, sizeof *s);
                *s = (struct source){.next = in->sources, .node = at->leader};
                in->sources = s;
            }
            s->address = (struct client_address){.port = r->brokers[k].port};
            memcpy(s->address.host, host.s, (size_t)host.len);
        }
    }
}

/* Returns whether all leaders and offsets are known. */
static bool look_up(struct poll *p) {
    struct instance *in = p->in;
    struct positions *all = &in->positions;
    struct metadata_response r;
    bool lacks_leader = false, lacks_offset = false;
    for (int32_t i = 0; i < all->n; i++) {
        if (is_lost(in, &all->v[i])) all->v[i].leader = -1;
        lacks_leader |= all->v[i].leader < 0;
        lacks_offset |= all->v[i].offset < 0;
    }
    if (!lacks_leader && !lacks_offset) return true;
    if (p->records || clock_mono_ms() < p->look_up_ms) return false;
    int16_t code = lacks_leader ? positions_ask_leaders(&p->q->admin, all->v, all->n, &r) : 0;
    if (lacks_leader && !code) note_addresses(in, &r);
    if (lacks_offset && !code) code = positions_resolve(all, &p->q->admin, in->group, in->o.reset);
    if (code && !client_retriable(code)) p->error = code;
    for (struct source *s = in->sources; s; s = s->next) s->is_dry = false;
    p->look_up_ms = clock_mono_ms() + RETRY_MS;
    return false;
}

/* ---- the request ---- */

static void go_round(struct web_request *q);

static const struct position *without_offset(const struct instance *in) {
    for (int32_t i = 0; i < in->positions.n; i++)
        if (in->positions.v[i].offset == OFFSET_NONE) return &in->positions.v[i];
    return NULL;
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
    else if (p->error)
        web_refuse_kafka(q, p->in->group, p->error, KSTR_NULL);
    else if (stuck)
        web_refuse(q, 409, V2_ILLEGAL_STATE,
                   "Illegal state: %s-%d has no valid offset, and auto.offset.reset is none", stuck->topic.s,
                   stuck->partition);
    visit_put(v);
    if (p->is_reading) instance_end_reading(p->in);
    p->is_reading = false;
}

static void pause_on_sources(struct poll *p, struct visit *v, int64_t ms) {
    int n = 0;
    for (const struct source *s = p->in->sources; s && n < SOURCES_MAX; s = s->next)
        if (uplink_is_busy(&s->link)) p->fds[n++] = s->link.connection.stream.fd;
    if (!p->records) visit_put(v);
    web_pause(p->q, go_round, &(struct wait){ms, p->fds, n});
}

/* There is nothing to read now. */
static void idle(struct poll *p, struct visit *v) {
    int64_t left = p->until_ms - clock_mono_ms();
    if (left <= 0 || p->records || p->error) {
        finish(p, v);
        return;
    }
    visit_put(v);
    web_pause(p->q, go_round, &(struct wait){left < PAUSE_MS ? left : PAUSE_MS});
}

static void read_sources(struct poll *p, struct visit *v) {
    struct instance *in = p->in;
    bool is_known = look_up(p), awaits = false;
    for (struct source *s = in->sources; s && !p->is_full; s = s->next) {
        if (uplink_is_busy(&s->link) && s->epoch != in->positions.epoch) {
            uplink_close(&s->link);
            s->is_awaited = s->is_dry = false;
        }
        if (uplink_is_busy(&s->link) && uplink_is_due(&s->link)) receive(p, s);
    }
    if (!p->records) positions_settle(&in->positions, true); /* past markers and aborted records */
    int64_t now = clock_mono_ms(), left = p->until_ms - now;
    bool has_enough = p->records && p->bytes >= in->o.min_bytes;
    bool must_end = p->is_full || p->error || left < -GRACE_MS ||
                    (has_enough && now > p->first_ms + GRACE_MS) || (p->records && instance_is_wanted(in)) ||
                    (!is_known && !p->records && without_offset(in));
    for (struct source *s = in->sources; s && !must_end; s = s->next) {
        bool may_wait = !has_enough && left > 0;
        if (!uplink_is_busy(&s->link) && (s->is_dry ? may_wait : left > 0 || !p->records))
            send_fetch(p, s, !s->is_dry ? 0 : left < FETCH_WAIT_MS ? left : FETCH_WAIT_MS);
        awaits |= s->is_awaited;
    }
    if (must_end || (!awaits && (has_enough || left <= 0))) {
        finish(p, v);
        return;
    }
    int64_t most = p->records || !is_known ? GLANCE_MS : FETCH_WAIT_MS;
    pause_on_sources(p, v, left > 0 && left < most ? left : most);
}

/* The sources take turns at being first, like the partitions. */
static void begin_reading(struct instance *in) {
    struct source *first = in->sources, **end = &in->sources;
    in->turn++;
    for (; *end; end = &(*end)->next) (*end)->is_fresh = (*end)->is_awaited = (*end)->is_dry = false;
    if (!first || !first->next) return;
    in->sources = first->next;
    *end = first;
    first->next = NULL;
}

static void go_round(struct web_request *q) {
    struct visit *v = q->state;
    struct poll *p = v->state;
    struct instance *in = p->in;
    if (!p->is_reading && (p->is_reading = instance_begin_reading(in))) begin_reading(in);
    int err = p->is_reading ? visit_take(q) : OE_AGAIN;
    if (err == OE_AGAIN) idle(p, v);
    if (err) return;
    if (in->reads == READS_NOTHING) {
        web_refuse(q, 409, V2_ILLEGAL_STATE,
                   "Illegal state: Consumer is not subscribed to any topics or assigned any partitions");
        return;
    }
    p->error = in->error;
    if (!in->may_read || p->error) {
        idle(p, v);
        return;
    }
    if (!p->records && clock_mono_ms() >= in->commit_at_ms) instance_auto_commit(in, &q->admin);
    read_sources(p, v);
}

static void end(struct web_request *q, struct visit *v) {
    struct poll *p = v->state;
    if (v->is_taken && p->records)
        positions_settle(&p->in->positions,
                         q->status == 200 && (q->forwarded_by ? forward_has_receipt(q) : q->is_delivered));
    if (p->is_reading) instance_end_reading(p->in);
    decoding_free(&p->decoding);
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
    decoding_init(&p->decoding, q, (struct decoding_options){JSON_STANDARD, WEB_DATA_MAX});
    v->done = end;
    q->type = v2_media_type(o->format);
    json_open(&q->json, '[');
    go_round(q);
}
