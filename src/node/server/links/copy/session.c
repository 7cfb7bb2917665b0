/* One broker of a source: a connection, and on it a fetch session (KIP-227) for the partitions that it leads.
 * A request names only the partitions whose offset has changed. When a partition leaves, which is rare, a new
 * session begins.
 *
 * 1. Nothing is asked before the broker has shown the link's cluster id on this connection.
 * 2. A connection is never made again behind the members' backs. When it ends they all leave, and check the
 *    source before they copy again: it may have restarted with less than it had.
 * 3. The channel is destroyed only by the timer, never in one of its own callbacks.
 *
 * With one request in flight, a record that just misses an answer waits for a whole round trip. So while few
 * records come over a long line, a small fetch is sent every few milliseconds. Those in flight together
 * begin at the same offsets, and what comes twice is dropped. Under more load that would waste the line, so
 * one large fetch is in flight. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/list_offsets.h"
#include "api/offset_for_leader_epoch.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "node/server/links/copy/copying.h"

enum {
    WAIT_MS = 500,
    RESPONSE_BYTES_MIN = 256 << 10,
    RESPONSE_BYTES_FIRST = 2 << 20,
    RESPONSE_BYTES_MAX = 32 << 20,
    RESPONSE_MS = 1000,
    PARTITION_BYTES = 8 << 20,
    NEAR_PARTITION_BYTES = 1 << 20, /* on a short line: what is appended is still in the processor's cache */
    THROTTLED_BYTES_MIN = 4 << 10,
    ANSWER_MEMORY = 256 << 20,
    CHECK_PACE_MS = 250,

    TRICKLE_BYTES = 16 << 10, /* the largest answer that is worth getting several times */
    TRICKLE_MS = 500,
    TRICKLE_REST_MS = 2000, /* after a larger answer, which may have come several times */
    TRICKLE_EVERY_MS = 10,
    TRICKLE_FETCHES = 16,

    CONSUMER = -1,
    EARLIEST = -2,
    FETCH_WITH_EPOCHS = 9, /* Kafka 2.1 */
    FETCH_BY_NAME = 12,    /* the last such version */
};

struct request {
    struct channel_call call;
    struct session *session;
    int64_t number, sent_ms;
    struct arena arena;
    union {
        struct metadata_request greeting;
        struct fetch_request fetch;
        struct list_offsets_request starts;
        struct offset_for_leader_epoch_request epochs;
    };
};

static void send_next(struct session *s);

static struct loop *loop_of(const struct session *s) { return s->upstream->copier->loop; }

void session_wake(struct session *s) { loop_timer_set(loop_of(s), &s->timer, 0); }

void session_break(struct session *s, const char *why) {
    if (!s->channel || s->broken) return;
    s->broken = true;
    snprintf(s->why, sizeof s->why, "%s", why);
    session_wake(s);
}

/* ---- members ---- */

static bool is_fetched(enum copy_state state) { return state == COPY_COMPARES || state == COPY_FETCHES; }

void session_changed(struct copy *c) {
    struct session *s = c->session;
    ASSERT(is_fetched(c->state));
    if (c->changed_at >= 0) return;

    c->changed_at = s->changed.n;
    vec_push(&s->changed, c);
}

static void forget_change(struct session *s, struct copy *c) {
    if (c->changed_at < 0) return;
    s->changed.at[s->changed.n - 1]->changed_at = c->changed_at;
    vec_swap_remove(&s->changed, c->changed_at);
    c->changed_at = -1;
}

static void remove_member(struct copy *c, bool stays_fetched) {
    struct session *s = c->session;
    s->asking_n -= c->state == COPY_ASKS;
    s->fetching_n -= is_fetched(c->state);

    /* Answers in flight will not count for it, and a session reports a new log start only once. */
    if (is_fetched(c->state) && (!stays_fetched || s->fetches_n)) s->outdated = true;
    if (c->state == COPY_CATCHES_UP) catch_up_release(s->upstream);

    forget_change(s, c);
    s->members.at[s->members.n - 1]->member_at = c->member_at;
    vec_swap_remove(&s->members, c->member_at);
    session_wake(s);
}

void session_place(struct session *s, struct copy *c, enum copy_state state) {
    ASSERT(!s == (state == COPY_IDLE || state == COPY_WAITS));
    if (c->session) remove_member(c, c->session == s && is_fetched(state));
    c->session = s;
    c->state = state;
    if (!s) return;

    c->member_at = s->members.n;
    vec_push(&s->members, c);
    c->first_request = s->requests + 1;
    c->tail = (struct tail){.offset = -1};
    s->asking_n += state == COPY_ASKS;
    s->fetching_n += is_fetched(state);
    if (is_fetched(state)) session_changed(c);
    if (is_fetched(state) && s->by_id && uuid_is_zero(&c->topic->source_id)) s->outdated = true;
    session_wake(s);
}

/* The member that an answer is about, if it has not changed its state since the request. */
static struct copy *answered_member(const struct request *r, struct kstr topic, const struct uuid *id,
                                    int32_t index) {
    struct copy *c = upstream_copy(r->session->upstream, topic, id, index);
    return c && c->session == r->session && c->first_request <= r->number ? c : NULL;
}

/* ---- requests ---- */

static struct request *new_request(struct session *s, int64_t number) {
    struct request *r = xcalloc(1, sizeof *r);
    r->session = s;
    r->number = number;
    r->sent_ms = loop_now(loop_of(s));
    arena_init(&r->arena, SIZE_MAX / 2);
    if (!s->fetches_n && !s->questions_n) s->answered_ms = r->sent_ms; /* silence counts from here */
    return r;
}

static void *request_array(struct request *r, int n, size_t size) {
    void *array = arena_calloc(&r->arena, (size_t)n + 1, size);
    ASSERT(array);
    return array;
}

/* The topic may be gone before the request is encoded. */
static struct kstr request_name(struct request *r, const struct copied_topic *t) {
    return kstr_of(arena_strndup(&r->arena, t->name, strlen(t->name)));
}

static void send_request(struct request *r, struct channel_call call) {
    r->call = call;
    r->call.deadline_ms = r->sent_ms + WAIT_MS + SOURCE_TIMEOUT_MS;
    channel_send(r->session->channel, &r->call);
}

/* Notes that the call has ended. True: it has an answer that counts. */
static bool has_answer(struct request *r, int err) {
    struct session *s = r->session;
    char why[COPY_PROBLEM_MAX];
    if (s->broken) return false;

    if (err) {
        snprintf(why, sizeof why, "the source cannot be reached: %.280s", channel_why(s->channel));
        session_break(s, err == OE_UNSUPPORTED ? "the source is older than Apache Kafka 2.1" : why);
        return false;
    }

    s->answered_ms = loop_now(loop_of(s));
    if (s->answered_ms - r->sent_ms < s->round_trip_ms) s->round_trip_ms = s->answered_ms - r->sent_ms;
    arena_free(&r->arena);
    arena_init(&r->arena, ANSWER_MEMORY);
    return true;
}

static void end_request(struct request *r) {
    struct session *s = r->session;
    arena_free(&r->arena);
    free(r);
    if (!s->broken) send_next(s);
}

static bool is_decoded(struct session *s, int err) {
    if (err) session_break(s, "the source sends an answer that cannot be read");
    return !err;
}

/* ---- the two questions of COPY_ASKS ---- */

static void end_question(struct request *r) {
    struct session *s = r->session;
    if (--s->questions_n == 0 && !s->broken) {
        /* Each answer reorders the members, and one that stops its topic removes others. */
        VEC(struct copy *) asked = {0};
        vec_each (c, &s->members)
            if ((*c)->state == COPY_ASKS && (*c)->first_request <= r->number) vec_push(&asked, *c);
        vec_each (c, &asked)
            if ((*c)->state == COPY_ASKS) copy_answered(*c);
        vec_free(&asked);
    }
    end_request(r);
}

static void on_starts(struct channel_call *call, int err, struct reader *body) {
    struct request *r = container_of(call, struct request, call);
    struct list_offsets_response answer;
    bool ok = has_answer(r, err) &&
              is_decoded(r->session, list_offsets_response_decode(&answer, body, call->version, &r->arena));

    for (int32_t t = 0; ok && t < answer.topics_n; t++)
        for (int32_t i = 0; i < answer.topics[t].partitions_n; i++) {
            const struct list_offsets_response_list_offsets_partition_response *p =
                &answer.topics[t].partitions[i];
            struct copy *c = answered_member(r, answer.topics[t].name, NULL, p->partition_index);
            if (!c || c->state != COPY_ASKS) continue;

            c->ask_error = p->error_code;
            c->source_start = p->error_code ? -1 : p->offset;
        }
    end_question(r);
}

static void on_epochs(struct channel_call *call, int err, struct reader *body) {
    struct request *r = container_of(call, struct request, call);
    struct offset_for_leader_epoch_response answer;
    bool ok = has_answer(r, err) && is_decoded(r->session, offset_for_leader_epoch_response_decode(
                                                               &answer, body, call->version, &r->arena));

    for (int32_t t = 0; ok && t < answer.topics_n; t++)
        for (int32_t i = 0; i < answer.topics[t].partitions_n; i++) {
            const struct offset_for_leader_epoch_response_epoch_end_offset *p =
                &answer.topics[t].partitions[i];
            struct copy *c = answered_member(r, answer.topics[t].topic, NULL, p->partition);

            /* Before Kafka 2.3 only brokers had the right to ask. Then the comparison alone decides. */
            if (!c || c->state != COPY_ASKS || p->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED) continue;
            if (p->error_code) c->ask_error = p->error_code;
            if (p->error_code || p->end_offset < 0) continue;

            c->source_epoch = p->leader_epoch;
            c->source_epoch_end = p->end_offset;
        }
    end_question(r);
}

static void add_questions(struct request *starts, struct request *epochs, struct copied_topic *t) {
    struct list_offsets_request_list_offsets_topic *start = NULL;
    struct offset_for_leader_epoch_request_offset_for_leader_topic *epoch = NULL;

    vec_each (slot, &t->copies) {
        const struct copy *c = *slot;
        if (!c || c->session != starts->session || c->state != COPY_ASKS) continue;

        if (!start) {
            start = &starts->starts.topics[starts->starts.topics_n++];
            start->name = request_name(starts, t);
            start->partitions = request_array(starts, t->led_n, sizeof *start->partitions);
        }
        start->partitions[start->partitions_n++] = (struct list_offsets_request_list_offsets_partition){
            .partition_index = c->index, .current_leader_epoch = c->leader_epoch, .timestamp = EARLIEST};

        if (c->last_epoch < 0) continue;
        if (!epoch) {
            epoch = &epochs->epochs.topics[epochs->epochs.topics_n++];
            epoch->topic = request_name(epochs, t);
            epoch->partitions = request_array(epochs, t->led_n, sizeof *epoch->partitions);
        }
        epoch->partitions[epoch->partitions_n++] =
            (struct offset_for_leader_epoch_request_offset_for_leader_partition){
                .partition = c->index,
                .current_leader_epoch = c->leader_epoch,
                .leader_epoch = c->last_epoch};
    }
}

static void send_questions(struct session *s) {
    int64_t number = ++s->requests;
    struct request *starts = new_request(s, number), *epochs = new_request(s, number);

    list_offsets_request_init(&starts->starts);
    starts->starts.replica_id = CONSUMER;
    starts->starts.timeout_ms = SOURCE_TIMEOUT_MS;
    starts->starts.topics = request_array(starts, s->asking_n, sizeof *starts->starts.topics);
    offset_for_leader_epoch_request_init(&epochs->epochs);
    epochs->epochs.replica_id = CONSUMER;
    epochs->epochs.topics = request_array(epochs, s->asking_n, sizeof *epochs->epochs.topics);
    hashmap_each (struct copied_topic, t, &s->upstream->by_name) add_questions(starts, epochs, t);

    s->questions_n = 2;
    send_request(starts,
                 (struct channel_call){
                     .key = API_LIST_OFFSETS, .at_most = -1, .request = &starts->starts, .done = on_starts});
    send_request(epochs, (struct channel_call){.key = API_OFFSET_FOR_LEADER_EPOCH,
                                               .at_most = -1,
                                               .request = &epochs->epochs,
                                               .done = on_epochs});
}

/* ---- fetches ---- */

static bool is_throttled(const struct session *s) { return s->upstream->link.throttle > 0; }

static bool trickles(const struct session *s) {
    bool long_line = s->round_trip_ms >= LONG_LINE_MS && s->round_trip_ms < INT64_MAX;
    return long_line && loop_now(loop_of(s)) < s->trickles_until_ms && !is_throttled(s);
}

static int32_t trickle_interval_ms(const struct session *s) {
    int64_t spread = s->round_trip_ms / (TRICKLE_FETCHES - 2);
    return spread > TRICKLE_EVERY_MS ? (int32_t)spread : TRICKLE_EVERY_MS;
}

/* Other partitions wait for the end of a large answer, so on a thin line it must be smaller. */
static void adapt_to_answer(const struct request *r, int64_t bytes) {
    struct session *s = r->session;
    int64_t now = loop_now(loop_of(s));

    if (bytes > TRICKLE_BYTES) {
        s->trickles_until_ms = 0;
        s->trickles_from_ms = now + TRICKLE_REST_MS;
    } else if (bytes && now >= s->trickles_from_ms) {
        s->trickles_until_ms = now + TRICKLE_MS;
    }

    if (bytes < s->response_bytes / 2) return;
    int64_t fitting = bytes * (RESPONSE_MS + 4 * s->round_trip_ms) / (now - r->sent_ms + 1);
    if (fitting < RESPONSE_BYTES_MIN) fitting = RESPONSE_BYTES_MIN;
    s->response_bytes = fitting < RESPONSE_BYTES_MAX ? (int32_t)fitting : RESPONSE_BYTES_MAX;
}

static void take_partitions(struct request *r, const struct fetch_response *answer) {
    struct session *s = r->session;
    int64_t bytes = 0, now = loop_now(loop_of(s));

    for (int32_t t = 0; t < answer->responses_n; t++)
        for (int32_t i = 0; i < answer->responses[t].partitions_n; i++) {
            const struct fetch_response_fetchable_topic_response *topic = &answer->responses[t];
            const struct fetch_response_partition_data *p = &topic->partitions[i];
            struct copy *c = answered_member(r, topic->topic, &topic->topic_id, p->partition_index);
            if (p->records.len > 0) bytes += p->records.len;
            if (c && is_fetched(c->state)) copy_take(c, p);
        }

    adapt_to_answer(r, bytes);
    if (is_throttled(s)) pace_take(&s->upstream->pace, bytes, now);
}

/* The line, or this whole process, may have stood still without an end of the connection. */
static void note_lateness(const struct request *r) {
    int64_t took_ms = loop_now(loop_of(r->session)) - r->sent_ms;
    if (took_ms <= SILENT_MS) return;
    vec_each (c, &r->session->members) tombstones_note_absence(*c, took_ms);
}

static void take_answer(struct request *r, const struct fetch_response *answer, bool named_all) {
    struct session *s = r->session;
    int64_t now = loop_now(loop_of(s));

    if (answer->error_code) {
        char why[COPY_PROBLEM_MAX];
        snprintf(why, sizeof why, "the source refuses to be read: %s", kerr_name(answer->error_code));
        if (named_all) session_break(s, why);
        if (answer->error_code == KERR_FETCH_SESSION_ID_NOT_FOUND) s->id = 0;
        s->outdated = true;
        return;
    }

    if (named_all || !answer->session_id) {
        s->id = answer->session_id;
        s->epoch = s->id ? 1 : 0; /* without an id the broker keeps no session */
    }

    /* A late answer may have been put together before the absence, or after it. */
    note_lateness(r);
    take_partitions(r, answer);
    note_lateness(r);

    /* An answer that a quota has emptied says nothing about the partitions. */
    if (answer->throttle_time_ms > 0)
        s->not_before_ms = now + answer->throttle_time_ms;
    else
        atomic_store_explicit(&s->heard_ms, loop_wall(loop_of(s)), memory_order_relaxed);
}

static void on_fetched(struct channel_call *call, int err, struct reader *body) {
    struct request *r = container_of(call, struct request, call);
    struct fetch_response answer;
    r->session->fetches_n--;

    if (has_answer(r, err) &&
        is_decoded(r->session, fetch_response_decode(&answer, body, call->version, &r->arena)))
        take_answer(r, &answer, r->fetch.session_epoch == 0);
    end_request(r);
}

static void set_limits(const struct session *s, struct fetch_request *fetch) {
    fetch->min_bytes = 1;
    fetch->max_wait_ms = WAIT_MS;
    fetch->max_bytes = s->response_bytes;

    if (trickles(s)) {
        /* The broker answers in order, so each must be over before the next arrives. */
        fetch->max_wait_ms = trickle_interval_ms(s) - 2;
        fetch->max_bytes = 2 * TRICKLE_BYTES;
    } else if (is_throttled(s)) {
        int64_t share = atomic_load(&s->upstream->pace.rate) / 4;
        if (share < s->response_bytes)
            fetch->max_bytes = share > THROTTLED_BYTES_MIN ? (int32_t)share : THROTTLED_BYTES_MIN;
    }
}

static void add_partition(struct request *r, const struct copy *c, const struct copy *previous,
                          struct fetch_request_fetch_partition *p) {
    struct fetch_request *fetch = &r->fetch;
    if (!previous || previous->topic != c->topic) {
        struct fetch_request_fetch_topic *topic = &fetch->topics[fetch->topics_n++];
        fetch_request_fetch_topic_init(topic);
        topic->topic = request_name(r, c->topic);
        topic->topic_id = c->topic->source_id;
        topic->partitions = p;
    }
    fetch->topics[fetch->topics_n - 1].partitions_n++;

    fetch_request_fetch_partition_init(p);
    p->partition = c->index;
    p->current_leader_epoch = c->leader_epoch;
    p->fetch_offset = c->offset;
    p->partition_max_bytes = r->session->round_trip_ms < 2 ? NEAR_PARTITION_BYTES : PARTITION_BYTES;
    p->wants_history = HISTORY_IF_NEW;

    /* A source that cannot place an epoch would say that the offset is out of range. */
    if (c->state == COPY_FETCHES && c->source_epoch >= 0 && c->start < c->end) {
        p->last_fetched_epoch = c->last_epoch;
        p->last_fetched_tag = (int64_t)c->last_tag;
    }
}

/* The next request names every member, and ends the session that the broker may still have. */
static void begin_session(struct session *s) {
    s->epoch = 0;
    s->outdated = false;
    s->by_id = true;
    s->turn++;

    vec_each (c, &s->members) {
        if (!is_fetched((*c)->state)) continue;
        session_changed(*c);
        if (uuid_is_zero(&(*c)->topic->source_id)) s->by_id = false;
    }
}

static void send_fetch(struct session *s) {
    struct request *r = new_request(s, ++s->requests);
    struct fetch_request *fetch = &r->fetch;
    fetch_request_init(fetch);
    set_limits(s, fetch);
    fetch->session_id = s->id;
    fetch->session_epoch = s->epoch;
    if (s->epoch) s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;

    /* The first partitions may fill the answer, so the members take turns at being first. */
    int n = s->changed.n;
    struct fetch_request_fetch_partition *partitions = request_array(r, n, sizeof *partitions);
    fetch->topics = request_array(r, n, sizeof *fetch->topics);
    const struct copy *previous = NULL;
    for (int i = 0; i < n; i++) {
        struct copy *c = s->changed.at[(s->turn + (unsigned)i) % (unsigned)n];
        add_partition(r, c, previous, &partitions[i]);
        c->changed_at = -1;
        previous = c;

        /* Its first answer makes it current, and must not wait for records. */
        if (c->first_request > s->last_fetch) fetch->max_wait_ms = 0;
    }
    s->changed.n = 0;

    s->fetches_n++;
    s->last_fetch = r->number;
    s->sent_ms = r->sent_ms;
    send_request(r, (struct channel_call){.key = API_FETCH,
                                          .at_most = s->by_id ? -1 : FETCH_BY_NAME,
                                          .at_least = FETCH_WITH_EPOCHS,
                                          .request = fetch,
                                          .done = on_fetched});
}

/* When the next fetch may be sent; INT64_MAX: not before an answer has come. */
static int64_t next_fetch_ms(const struct session *s, int64_t now) {
    if (s->fetches_n) {
        bool may_overlap = trickles(s) && s->epoch && !s->outdated && s->fetches_n < TRICKLE_FETCHES;
        if (!may_overlap) return INT64_MAX;
    }

    int64_t at = s->fetches_n ? s->sent_ms + trickle_interval_ms(s) : now;
    int64_t paced_ms = pace_wait_ms(&s->upstream->pace, now);
    if (paced_ms) at = now + (paced_ms < CHECK_PACE_MS ? paced_ms : CHECK_PACE_MS); /* the rate may change */
    return at > s->not_before_ms ? at : s->not_before_ms;
}

static void send_next(struct session *s) {
    if (!s->greeted || s->questions_n) return;
    if (s->asking_n) {
        send_questions(s);
        return;
    }

    near_inquire(s); /* first, or it would wait for the fetch's answer */
    if (!s->fetching_n) {
        if (s->away.n && s->inquiry_ms != INT64_MAX) loop_timer_set(loop_of(s), &s->timer, s->inquiry_ms);
        return;
    }

    int64_t now = loop_now(loop_of(s));
    if (next_fetch_ms(s, now) <= now) {
        if (s->outdated || !s->epoch) begin_session(s);
        send_fetch(s);
    }
    tail_probe(s);

    int64_t at = next_fetch_ms(s, now);
    if (at != INT64_MAX) loop_timer_set(loop_of(s), &s->timer, at);
}

/* ---- the connection ---- */

static void on_greeted(struct channel_call *call, int err, struct reader *body) {
    struct request *r = container_of(call, struct request, call);
    struct session *s = r->session;
    char why[COPY_PROBLEM_MAX];

    if (!s->broken) {
        s->greeted = upstream_is_greeted(s->upstream, s->channel, call, err, body, why);
        if (!s->greeted) session_break(s, why);
    }
    end_request(r);
}

static void on_lost(void *session) { session_break(session, "the connection to the source has ended"); }

static void open_session(struct session *s) {
    struct request *r = new_request(s, 0);
    s->channel = upstream_connect(s->upstream, &s->address, on_lost, s);
    s->round_trip_ms = INT64_MAX;
    s->response_bytes = RESPONSE_BYTES_FIRST;
    upstream_greet(s->upstream, s->channel, &r->call, &r->greeting, on_greeted);
}

static void close_session(struct session *s) {
    s->broken = true; /* for the calls that end now */
    channel_destroy(s->channel);
    ASSERT(!s->fetches_n && !s->questions_n);
    while (s->members.n) copy_retry(s->members.at[s->members.n - 1], "%s", s->why);
    while (s->away.n) copy_retry(s->away.at[s->away.n - 1], "%s", s->why);

    s->channel = NULL;
    s->broken = s->greeted = false;
    s->epoch = 0; /* the id stays, so that the next request ends the broker's session */
    loop_timer_cancel(loop_of(s), &s->timer);
}

static void on_due(struct timer *timer) {
    struct session *s = container_of(timer, struct session, timer);
    if (s->broken || s->members.n + s->away.n == 0)
        close_session(s);
    else if (!s->channel)
        open_session(s);
    else
        send_next(s);
}

struct session *session_create(struct upstream *u, int32_t broker) {
    struct session *s = xcalloc(1, sizeof *s);
    s->upstream = u;
    s->broker = broker;
    s->timer.on_due = on_due;
    return s;
}

void session_destroy(struct session *s) {
    ASSERT(!s->members.n && !s->away.n);
    close_session(s);
    vec_free(&s->members);
    vec_free(&s->changed);
    vec_free(&s->away);
    free(s);
}
