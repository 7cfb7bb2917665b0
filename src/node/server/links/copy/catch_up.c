/* Fills a long line for one partition that is far behind. A session cannot: the next offset is known only
 * when an answer has come, and Apache Kafka by default keeps only 100 KiB in flight on a connection.
 *
 * So several connections each fetch one chunk of the log. Their offsets are guessed from the size of the
 * records so far, such that each chunk reaches a little into the next. Chunks are appended in order:
 *
 * - A chunk begins below the mirror's end when its turn comes, and that part is compared. This proves for
 *   each connection that it reads the same log as the session.
 * - If a chunk ends before the next begins, its connection fetches the rest first.
 *
 * A link does this for one partition at a time, which bounds the memory. The others continue in their
 * sessions. After any trouble the partition returns to its session, which deals with it. */
#include <stdlib.h>

#include "base/container_of.h"
#include "base/mem.h"
#include "node/server/links/copy/copying.h"

enum {
    LANES = 8,
    CHUNK_BYTES = 4 << 20,
    SAMPLE_BYTES = 64 << 10,      /* a smaller answer says too little about the size of records */
    REST_AFTER_TROUBLE_MS = 5000, /* a source may limit the number of connections */
    ANSWER_MEMORY = 1 << 20,
    FETCH_WITH_EPOCHS = 9,
    FETCH_BY_NAME = 12,
    TOPIC_NAME_BYTES = 256,
};

struct lane {
    struct catch_up *owner;
    struct channel *channel;
    struct channel_call greeting_call, call;
    struct metadata_request greeting;
    struct fetch_request fetch;
    struct fetch_request_fetch_topic topic;
    struct fetch_request_fetch_partition partition;

    bool arrived;
    struct fetch_response_partition_data answer;
    uint8_t *kept; /* the records and the history of an answer that has to wait for its turn */
};

struct catch_up {
    struct upstream *upstream;
    struct copy *copy; /* NULL: none; the timer closes the lanes */
    bool open;
    struct timer timer;
    int64_t not_before_ms;
    char topic[TOPIC_NAME_BYTES]; /* requests may outlive the copy */

    struct lane lanes[LANES]; /* a ring, in the order of offsets */
    int first, busy_n;
    double bytes_per_offset;
    int64_t next_offset; /* where the next chunk begins */
};

static struct lane *lane_at(struct catch_up *k, int place) { return &k->lanes[(k->first + place) % LANES]; }

/* ---- ending ---- */

static void close_lanes(struct timer *timer) {
    struct catch_up *k = container_of(timer, struct catch_up, timer);
    ASSERT(!k->copy);

    for (int i = 0; i < LANES; i++) {
        channel_destroy(k->lanes[i].channel);
        free(k->lanes[i].kept);
        k->lanes[i] = (struct lane){0};
    }
    k->open = false;
}

void catch_up_release(struct upstream *u) {
    u->catch_up->copy = NULL;
    loop_timer_set(u->copier->loop, &u->catch_up->timer, 0);
}

void catch_up_destroy(struct catch_up *k) {
    if (!k) return;
    loop_timer_cancel(k->upstream->copier->loop, &k->timer);
    close_lanes(&k->timer);
    free(k);
}

static void give_up(struct catch_up *k) {
    if (!k->copy) return;
    k->not_before_ms = loop_now(k->upstream->copier->loop) + REST_AFTER_TROUBLE_MS;
    copy_follow(k->copy);
}

/* ---- asking ---- */

static void on_chunk(struct channel_call *call, int err, struct reader *body);

static void on_lost(void *catch_up) { give_up(catch_up); }

static void on_greeted(struct channel_call *call, int err, struct reader *body) {
    struct lane *lane = container_of(call, struct lane, greeting_call);
    struct catch_up *k = lane->owner;
    char why[COPY_PROBLEM_MAX];
    if (k->copy && !upstream_is_greeted(k->upstream, lane->channel, call, err, body, why)) give_up(k);
}

static void fetch_chunk(struct catch_up *k, struct lane *lane, int64_t offset, int32_t bytes) {
    const struct copy *c = k->copy;
    if (!lane->channel) {
        lane->owner = k;
        lane->channel = upstream_connect(k->upstream, &c->session->address, on_lost, k);
        upstream_greet(k->upstream, lane->channel, &lane->greeting_call, &lane->greeting, on_greeted);
    }

    fetch_request_fetch_partition_init(&lane->partition);
    lane->partition.partition = c->index;
    lane->partition.current_leader_epoch = c->leader_epoch;
    lane->partition.fetch_offset = offset;
    lane->partition.partition_max_bytes = bytes;
    lane->partition.wants_history = HISTORY_IF_NEW;

    fetch_request_fetch_topic_init(&lane->topic);
    lane->topic.topic = kstr_of(k->topic);
    lane->topic.topic_id = c->topic->source_id;
    lane->topic.partitions = &lane->partition;
    lane->topic.partitions_n = 1;

    fetch_request_init(&lane->fetch);
    lane->fetch.max_wait_ms = SOURCE_TIMEOUT_MS / 4; /* tiered records may take a while */
    lane->fetch.min_bytes = 1;
    lane->fetch.max_bytes = bytes;
    lane->fetch.topics = &lane->topic;
    lane->fetch.topics_n = 1;

    lane->arrived = false;
    lane->call = (struct channel_call){.key = API_FETCH,
                                       .at_most = uuid_is_zero(&c->topic->source_id) ? FETCH_BY_NAME : -1,
                                       .at_least = FETCH_WITH_EPOCHS,
                                       .request = &lane->fetch,
                                       .deadline_ms = loop_now(copy_loop(c)) + SOURCE_TIMEOUT_MS,
                                       .done = on_chunk};
    channel_send(lane->channel, &lane->call);
}

/* Gives each free lane a chunk, as long as the source has that much. */
static void fill_lanes(struct catch_up *k) {
    double offsets = CHUNK_BYTES * 15.0 / 16 / k->bytes_per_offset; /* a gap in the log can make it huge */
    int64_t stride = offsets < INT32_MAX ? (int64_t)offsets + 1 : INT32_MAX;
    if (!k->busy_n) k->next_offset = k->copy->end - 1;

    while (k->busy_n < LANES && k->copy->source_end - k->next_offset > stride / 2 + 1) {
        fetch_chunk(k, lane_at(k, k->busy_n++), k->next_offset, CHUNK_BYTES);
        k->next_offset += stride;
    }
    if (!k->busy_n) copy_follow(k->copy);
}

/* ---- appending ---- */

/* Appends the first chunk, and finds its lane new work. */
static void take_first(struct catch_up *k) {
    struct lane *lane = lane_at(k, 0);
    struct copy *c = k->copy;
    int64_t offset = lane->partition.fetch_offset, old_end = c->end;
    ASSERT(offset <= old_end);

    bool taken = (offset == old_end || copy_agrees(c, &lane->answer)) && copy_append(c, &lane->answer);
    free(lane->kept);
    lane->kept = NULL;
    if (!taken) return;

    if (c->end > old_end && lane->answer.records.len >= SAMPLE_BYTES)
        k->bytes_per_offset = (double)lane->answer.records.len / (double)(c->end - offset);

    /* The chunk after it must begin below the mirror's end. */
    int64_t gap = (k->busy_n > 1 ? lane_at(k, 1)->partition.fetch_offset : k->next_offset) - c->end + 1;
    bool stuck = c->end == old_end && offset == old_end;
    if (stuck) {
        give_up(k);
    } else if (gap > 0 && c->end < c->source_end) {
        double bytes = 1.25 * (double)gap * k->bytes_per_offset + SAMPLE_BYTES;
        fetch_chunk(k, lane, c->end, bytes < CHUNK_BYTES ? (int32_t)bytes : CHUNK_BYTES);
    } else if (gap > 0) {
        copy_follow(c); /* it has all */
    } else {
        lane->arrived = false;
        k->first = (k->first + 1) % LANES;
        k->busy_n--;
        fill_lanes(k);
    }
}

static bool read_chunk(struct lane *lane, struct reader *body) {
    struct fetch_response r;
    struct arena a;
    arena_init(&a, ANSWER_MEMORY);

    bool ok = !fetch_response_decode(&r, body, lane->call.version, &a) && !r.error_code &&
              r.throttle_time_ms <= 0 && r.responses_n == 1 && r.responses[0].partitions_n == 1;
    if (ok) lane->answer = r.responses[0].partitions[0];
    arena_free(&a);
    return ok && !lane->answer.error_code && lane->answer.records.len > 0;
}

static void keep_answer(struct lane *lane) {
    struct krecords *records = &lane->answer.records;
    struct kbytes *history = &lane->answer.history;
    size_t history_len = history->len > 0 ? (size_t)history->len : 0;

    lane->kept = xmalloc((size_t)records->len + history_len);
    records->p = memcpy(lane->kept, records->p, (size_t)records->len);
    if (history_len) history->p = memcpy(lane->kept + records->len, history->p, history_len);
}

static void on_chunk(struct channel_call *call, int err, struct reader *body) {
    struct lane *lane = container_of(call, struct lane, call);
    struct catch_up *k = lane->owner;
    if (!k->copy) return;
    if (err || !read_chunk(lane, body) || k->upstream->link.throttle > 0) {
        give_up(k);
        return;
    }

    lane->arrived = true;
    if (lane != lane_at(k, 0)) keep_answer(lane);
    while (k->copy && lane_at(k, 0)->arrived) take_first(k);
}

void catch_up_consider(struct copy *c, int64_t bytes, int64_t offsets) {
    struct upstream *u = c->topic->upstream;
    if (bytes < SAMPLE_BYTES || offsets <= 0 || u->link.throttle > 0) return;

    double bytes_per_offset = (double)bytes / (double)offsets;
    bool far_behind = (double)(c->source_end - c->end) * bytes_per_offset > 2.0 * CHUNK_BYTES;
    if (!far_behind || c->session->round_trip_ms < LONG_LINE_MS) return;

    if (!u->catch_up) {
        u->catch_up = xcalloc(1, sizeof *u->catch_up);
        u->catch_up->upstream = u;
        u->catch_up->timer.on_due = close_lanes;
    }
    struct catch_up *k = u->catch_up;
    if (k->open || loop_now(copy_loop(c)) < k->not_before_ms || strlen(c->topic->name) >= sizeof k->topic)
        return;

    session_place(c->session, c, COPY_CATCHES_UP);
    memcpy(k->topic, c->topic->name, strlen(c->topic->name) + 1);
    k->copy = c;
    k->open = true;
    k->first = k->busy_n = 0;
    k->bytes_per_offset = bytes_per_offset;
    fill_lanes(k);
}
