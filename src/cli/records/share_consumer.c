#include "cli/records/share_consumer.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/metadata.h"
#include "api/share_acknowledge.h"
#include "api/share_fetch.h"
#include "api/share_group_heartbeat.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/random.h"
#include "client/fetch/fetch.h"
#include "kafka/wire/kerr.h"

#define FETCH_TOPIC struct share_fetch_request_fetch_topic
#define FETCHED struct share_fetch_response_partition_data
#define ACK_TOPIC struct share_acknowledge_request_acknowledge_topic
#define ACK_PARTITION struct share_acknowledge_request_acknowledge_partition
#define ACK_BATCH struct share_acknowledge_request_acknowledgement_batch

enum {
    MEMORY_MAX = 1 << 30,
    WAIT_MS = 500,
    BEAT_MS = 1000, /* until the coordinator has set the interval */
    PAUSE_MS = 100,
    RECORDS = 500,
    BYTES = 50 << 20,
    PLAIN_MAX = 1 << 30,
    FINAL = -1,
};

/* Offsets that were acquired together. */
struct share_held {
    int32_t partition;
    int64_t first, last;
    int8_t *decisions; /* one for each offset */
    int16_t error;
};

/* A leader of some partitions, and the session with it. */
struct share_node {
    int32_t id, epoch; /* epoch 0: no session yet */
    int32_t *partitions, partitions_n;
};

static int fail(struct share_consumer *c, int err, const char *what) {
    snprintf(c->why, sizeof c->why, "%s", what);
    return err;
}

static int call(struct share_consumer *c, const struct client_call *call) {
    int err = client_do(c->client, call);
    return err ? fail(c, err, client_why(c->client)) : 0;
}

static int call_node(struct share_consumer *c, int32_t node, int16_t key, const void *request,
                     void *response) {
    return call(c, &(struct client_call){.key = key,
                                         .target = CLIENT_NODE,
                                         .node = node,
                                         .request = request,
                                         .response = response,
                                         .arena = &c->calls});
}

void share_open(struct share_consumer *c, struct client *client, const char *group, const char *topic) {
    struct random random;
    *c = (struct share_consumer){
        .client = client, .group = group, .topic = topic, .max_records = RECORDS, .max_bytes = BYTES};
    arena_init(&c->arena, MEMORY_MAX);
    arena_init(&c->calls, MEMORY_MAX);
    random_seed(&random, clock_entropy());
    struct uuid id = uuid_random(&random);
    uuid_format(&id, c->member);
}

/* ---- the leaders ---- */

static void free_nodes(struct share_consumer *c) {
    for (int i = 0; i < c->nodes_n; i++) free(c->nodes[i].partitions);
    free(c->nodes);
    c->nodes = NULL;
    c->nodes_n = 0;
}

static struct share_node *node_of(struct share_consumer *c, int32_t id) {
    for (int i = 0; i < c->nodes_n; i++)
        if (c->nodes[i].id == id) return &c->nodes[i];
    struct share_node *n = &c->nodes[c->nodes_n++];
    *n = (struct share_node){.id = id, .partitions = xcalloc((size_t)c->partitions_n, sizeof *n->partitions)};
    return n;
}

static int ask_topic(struct share_consumer *c, struct metadata_response *m) {
    struct metadata_request q;
    struct metadata_request_metadata_request_topic t;
    metadata_request_init(&q);
    metadata_request_metadata_request_topic_init(&t);
    t.name = kstr_of(c->topic);
    q.topics = &t;
    q.topics_n = 1;
    q.allow_auto_topic_creation = false;
    return call(c,
                &(struct client_call){.key = API_METADATA, .request = &q, .response = m, .arena = &c->calls});
}

/* Finds the leaders of the assigned partitions, and starts new sessions. Partitions without a leader wait for
 * the next time. */
static int find_leaders(struct share_consumer *c) {
    struct metadata_response m;
    free_nodes(c);
    if (!c->partitions_n) return 0;
    int err = ask_topic(c, &m);
    if (err) return err;
    if (m.topics_n != 1 || m.topics[0].error_code) return 0;
    c->topic_id = m.topics[0].topic_id;
    c->nodes = xcalloc((size_t)c->partitions_n, sizeof *c->nodes);
    for (int32_t i = 0; i < c->partitions_n; i++)
        for (int32_t k = 0; k < m.topics[0].partitions_n; k++) {
            const struct metadata_response_metadata_response_partition *p = &m.topics[0].partitions[k];
            if (p->partition_index != c->partitions[i] || p->leader_id < 0) continue;
            struct share_node *n = node_of(c, p->leader_id);
            n->partitions[n->partitions_n++] = p->partition_index;
        }
    return 0;
}

/* ---- the group ---- */

static int16_t beat_code(const void *a) {
    return ((const struct share_group_heartbeat_response *)a)->error_code;
}

static int beat(struct share_consumer *c, int32_t epoch, struct share_group_heartbeat_response *a) {
    struct share_group_heartbeat_request q;
    struct kstr topic = kstr_of(c->topic);
    share_group_heartbeat_request_init(&q);
    q.group_id = kstr_of(c->group);
    q.member_id = kstr_of(c->member);
    q.member_epoch = epoch;
    q.subscribed_topic_names = &topic;
    q.subscribed_topic_names_n = epoch ? -1 : 1;
    return call(c, &(struct client_call){.key = API_SHARE_GROUP_HEARTBEAT,
                                         .target = CLIENT_GROUP,
                                         .name = c->group,
                                         .request = &q,
                                         .response = a,
                                         .arena = &c->calls,
                                         .error = beat_code});
}

static int close_sessions(struct share_consumer *c);

static int keep_assignment(struct share_consumer *c,
                           const struct share_group_heartbeat_response_assignment *a) {
    int32_t n = 0;
    for (int32_t t = 0; t < a->topic_partitions_n; t++) n += a->topic_partitions[t].partitions_n;
    int err = close_sessions(c);
    if (err) return err;
    free(c->partitions);
    c->partitions = xcalloc((size_t)n + 1, sizeof *c->partitions);
    c->partitions_n = 0;
    for (int32_t t = 0; t < a->topic_partitions_n; t++)
        for (int32_t i = 0; i < a->topic_partitions[t].partitions_n; i++)
            c->partitions[c->partitions_n++] = a->topic_partitions[t].partitions[i];
    return find_leaders(c);
}

static int beat_when_due(struct share_consumer *c) {
    struct share_group_heartbeat_response a;
    int64_t now = clock_mono_ms();
    if (c->epoch && now < c->beat_ms) return 0;
    int err = beat(c, c->epoch, &a);
    if (err) return err;
    if (a.error_code == KERR_UNKNOWN_MEMBER_ID || a.error_code == KERR_FENCED_MEMBER_EPOCH) {
        c->epoch = 0;
        return beat_when_due(c);
    }
    if (a.error_code) {
        snprintf(c->why, sizeof c->why, "%s", kerr_message(a.error_code));
        return OE_INVALID;
    }
    c->epoch = a.member_epoch;
    c->beat_ms = now + (a.heartbeat_interval_ms > 0 ? a.heartbeat_interval_ms : BEAT_MS);
    return a.assignment ? keep_assignment(c, a.assignment) : 0;
}

/* ---- reading ---- */

static void *copy(struct share_consumer *c, const void *bytes, size_t n) {
    return bytes ? arena_memdup(&c->arena, n ? bytes : "", n ? n : 1) : NULL;
}

static struct share_held *held_at(struct share_consumer *c, int from, int64_t offset) {
    for (int i = from; i < c->held.n; i++)
        if (c->held.at[i].first <= offset && offset <= c->held.at[i].last) return &c->held.at[i];
    return NULL;
}

/* Keeps one record if it lies in an acquired range; otherwise another member has it. */
static int keep_record(struct share_consumer *c, const struct record *r, const uint8_t *batch, int from,
                       const FETCHED *p) {
    struct share_held *h = held_at(c, from, r->offset);
    if (!h) return 0;

    vec_reserve(&c->records, 1);
    struct share_record *to = &c->records.at[c->records.n++];
    *to = (struct share_record){.record = *r,
                                .partition = p->partition_index,
                                .deliveries = p->acquired_records[h - (c->held.at + from)].delivery_count,
                                .decision = &h->decisions[r->offset - h->first]};
    to->time_type = batch_attrs(batch) & BATCH_LOG_APPEND_TIME ? "LogAppendTime" : "CreateTime";
    to->record.key = copy(c, r->key, (size_t)(r->key ? r->key_len : 0));
    to->record.value = copy(c, r->value, (size_t)(r->value ? r->value_len : 0));
    to->record.headers = copy(c, r->headers, r->headers_len);
    *to->decision = SHARE_UNDECIDED;
    bool whole =
        (to->record.key || !r->key) && (to->record.value || !r->value) && (to->record.headers || !r->headers);
    return whole ? 0 : fail(c, OE_NOMEM, "too many records at once");
}

static int keep_batch(struct share_consumer *c, const uint8_t *batch, size_t n, int from, const FETCHED *p) {
    struct record_iter it;
    struct record r;
    if (batch_magic(batch) < 2 || batch_is_control(batch)) return 0;
    int got = record_iter_start(&it, NULL, batch, n, PLAIN_MAX);
    while (!got && (got = record_iter_next(&it, &r)) == 1) got = keep_record(c, &r, batch, from, p);
    record_iter_end(&it);
    return got < 0 ? fail(c, got, "a batch of records cannot be read") : 0;
}

static int fail_damaged(struct share_consumer *c, int32_t partition, int64_t offset) {
    snprintf(c->why, sizeof c->why, ADMIN_DAMAGED, c->topic, partition, (long long)offset);
    return OE_CORRUPT;
}

static int keep_partition(struct share_consumer *c, const FETCHED *p) {
    int from = c->held.n, err = 0;
    if (p->error_code) {
        c->beat_ms = 0; /* heartbeat at once, and find the leader again */
        return find_leaders(c);
    }
    for (int32_t i = 0; i < p->acquired_records_n; i++) {
        const struct share_fetch_response_acquired_records *a = &p->acquired_records[i];
        if (a->last_offset < a->first_offset || a->last_offset - a->first_offset > MEMORY_MAX)
            return fail(c, OE_MALFORMED, "an invalid range of acquired records");
        vec_push(&c->held, (struct share_held){p->partition_index, a->first_offset, a->last_offset});
        struct share_held *h = &c->held.at[c->held.n - 1];
        h->decisions = arena_calloc(&c->arena, (size_t)(a->last_offset - a->first_offset) + 1, 1);
        if (!h->decisions) return fail(c, OE_NOMEM, "too many records at once");
    }
    int64_t next = p->acquired_records_n > 0 ? p->acquired_records[0].first_offset : 0;
    for (int32_t at = 0; !err && p->records.len - at >= BATCH_PREFIX;) {
        int64_t size = batch_peek(p->records.p + at, (size_t)(p->records.len - at));
        if (size > p->records.len - at) break;
        if (size < 0 || batch_check(p->records.p + at, (size_t)size))
            return fail_damaged(c, p->partition_index, next);
        next = batch_last_offset(p->records.p + at) + 1;
        err = keep_batch(c, p->records.p + at, (size_t)size, from, p);
        at += (int32_t)size;
    }
    return err;
}

/* Sends one fetch to a leader. This begins or continues its session; after an error the next fetch starts a
 * new one. */
static int fetch(struct share_consumer *c, struct share_node *n, int64_t wait_ms) {
    struct share_fetch_request q;
    struct share_fetch_response a;
    FETCH_TOPIC t = {.topic_id = c->topic_id, .partitions_n = n->partitions_n};
    share_fetch_request_init(&q);
    q.group_id = kstr_of(c->group);
    q.member_id = kstr_of(c->member);
    q.share_session_epoch = n->epoch;
    q.max_wait_ms = (int32_t)wait_ms;
    q.min_bytes = 1;
    q.max_bytes = c->max_bytes;
    q.max_records = q.batch_size = c->max_records;
    t.partitions = arena_calloc(&c->calls, (size_t)n->partitions_n + 1, sizeof *t.partitions);
    if (!t.partitions) return fail(c, OE_NOMEM, "too many partitions");
    for (int32_t i = 0; i < n->partitions_n; i++) t.partitions[i].partition_index = n->partitions[i];
    q.topics = &t;
    q.topics_n = n->epoch ? 0 : 1;
    int err = call_node(c, n->id, API_SHARE_FETCH, &q, &a);
    if (err) return err;
    n->epoch = a.error_code ? 0 : n->epoch == INT32_MAX ? 1 : n->epoch + 1;
    if (a.error_code && !client_retriable(a.error_code) && a.error_code != KERR_SHARE_SESSION_NOT_FOUND &&
        a.error_code != KERR_INVALID_SHARE_SESSION_EPOCH)
        return fail(c, OE_INVALID, kerr_message(a.error_code));
    if (a.error_code) clock_sleep_ms(PAUSE_MS);
    for (int32_t k = 0; !err && !a.error_code && k < a.responses_n; k++)
        for (int32_t i = 0; !err && i < a.responses[k].partitions_n; i++)
            err = keep_partition(c, &a.responses[k].partitions[i]);
    return err;
}

int share_poll(struct share_consumer *c, int64_t timeout_ms) {
    int64_t deadline = clock_mono_ms() + timeout_ms, left = timeout_ms;
    int err = 0;
    arena_reset(&c->arena);
    c->records.n = c->held.n = 0;
    do {
        arena_reset(&c->calls);
        if ((err = beat_when_due(c))) return err;
        if (!c->nodes_n) {
            if (c->partitions_n && (err = find_leaders(c))) return err;
            if (!c->nodes_n) clock_sleep_ms(PAUSE_MS);
            if (!c->partitions_n) c->beat_ms = 0; /* the next heartbeat may bring the assignment */
        }
        for (int i = 0; i < c->nodes_n && !err; i++)
            err = fetch(c, &c->nodes[i], left > WAIT_MS ? WAIT_MS : left > 0 ? left : 0);
        left = deadline - clock_mono_ms();
    } while (!err && !c->records.n && left > 0);
    /* The arrays no longer move, so pointers into them are safe. */
    for (int i = 0; i < c->records.n; i++)
        for (int k = 0; k < c->held.n; k++)
            if (c->held.at[k].partition == c->records.at[i].partition &&
                c->held.at[k].first <= c->records.at[i].record.offset &&
                c->records.at[i].record.offset <= c->held.at[k].last)
                c->records.at[i].error = &c->held.at[k].error;
    return err ? err : c->records.n;
}

/* ---- acknowledging ---- */

/* The next run of offsets in h that have a decision; false: there is none after *at. */
static bool next_run(const struct share_held *h, int64_t *at, ACK_BATCH *b) {
    int64_t i = *at, n = h->last - h->first + 1;
    while (i < n && h->decisions[i] < 0) i++;
    int64_t first = i;
    while (i < n && h->decisions[i] >= 0) i++;
    *at = i;
    *b = (ACK_BATCH){h->first + first, h->first + i - 1, h->decisions + first, (int32_t)(i - first)};
    return i > first;
}

/* Adds everything that was decided in one partition. */
static int fill_partition(struct share_consumer *c, int32_t partition, ACK_PARTITION *p) {
    ACK_BATCH b;
    for (int pass = 0; pass < 2; pass++) {
        p->acknowledgement_batches_n = 0;
        for (int i = 0; i < c->held.n; i++)
            for (int64_t at = 0; c->held.at[i].partition == partition && next_run(&c->held.at[i], &at, &b);) {
                if (pass) p->acknowledgement_batches[p->acknowledgement_batches_n] = b;
                p->acknowledgement_batches_n++;
            }
        if (!pass && !(p->acknowledgement_batches =
                           arena_calloc(&c->calls, (size_t)p->acknowledgement_batches_n + 1, sizeof b)))
            return fail(c, OE_NOMEM, "too many records");
    }
    p->partition_index = partition;
    return 0;
}

static void settle(struct share_consumer *c, int32_t partition, int16_t error) {
    for (int i = 0; i < c->held.n; i++) {
        struct share_held *h = &c->held.at[i];
        if (h->partition != partition) continue;
        h->error = error;
        for (int64_t k = 0; k <= h->last - h->first; k++)
            if (h->decisions[k] >= 0) h->decisions[k] = SHARE_SETTLED;
    }
}

/* Sends the acknowledgements to one leader. Epoch FINAL ends the session. */
static int acknowledge(struct share_consumer *c, struct share_node *n, int32_t epoch) {
    struct share_acknowledge_request q;
    struct share_acknowledge_response a;
    ACK_TOPIC t = {.topic_id = c->topic_id};
    t.partitions = arena_calloc(&c->calls, (size_t)n->partitions_n + 1, sizeof *t.partitions);
    if (!t.partitions) return fail(c, OE_NOMEM, "too many partitions");
    for (int32_t i = 0; i < n->partitions_n; i++) {
        int err = fill_partition(c, n->partitions[i], &t.partitions[t.partitions_n]);
        if (err) return err;
        if (t.partitions[t.partitions_n].acknowledgement_batches_n) t.partitions_n++;
    }
    if (!t.partitions_n && epoch != FINAL) return 0;
    share_acknowledge_request_init(&q);
    q.group_id = kstr_of(c->group);
    q.member_id = kstr_of(c->member);
    q.share_session_epoch = epoch;
    q.topics = &t;
    q.topics_n = t.partitions_n ? 1 : 0;
    int err = call_node(c, n->id, API_SHARE_ACKNOWLEDGE, &q, &a);
    if (err) return err;
    n->epoch = a.error_code ? 0 : n->epoch == INT32_MAX ? 1 : n->epoch + 1;
    for (int32_t i = 0; i < t.partitions_n; i++) settle(c, t.partitions[i].partition_index, a.error_code);
    for (int32_t k = 0; k < a.responses_n; k++)
        for (int32_t i = 0; i < a.responses[k].partitions_n; i++)
            if (a.responses[k].partitions[i].error_code)
                settle(c, a.responses[k].partitions[i].partition_index,
                       a.responses[k].partitions[i].error_code);
    return 0;
}

int share_commit(struct share_consumer *c) {
    int err = 0;
    arena_reset(&c->calls);
    for (int i = 0; i < c->nodes_n && !err; i++)
        if (c->nodes[i].epoch > 0) err = acknowledge(c, &c->nodes[i], c->nodes[i].epoch);
    return err;
}

static int close_sessions(struct share_consumer *c) {
    int err = 0;
    for (int i = 0; i < c->nodes_n && !err; i++)
        if (c->nodes[i].epoch > 0) err = acknowledge(c, &c->nodes[i], FINAL);
    return err;
}

void share_close(struct share_consumer *c) {
    struct share_group_heartbeat_response a;
    arena_reset(&c->calls);
    close_sessions(c);
    if (c->epoch) beat(c, FINAL, &a);
    free_nodes(c);
    free(c->partitions);
    vec_free(&c->records);
    vec_free(&c->held);
    arena_free(&c->calls);
    arena_free(&c->arena);
}
