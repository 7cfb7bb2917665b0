/* A producer for one partition. A few batches are in flight. When the connection breaks, or a response asks
 * for a retry, all of them are sent again in order, as often as necessary. The first successful response is
 * the acknowledgement.
 *
 * Idempotent producers have one batch in flight, or several. After a restart a node may know only the last
 * batch of each producer (a snapshot of the reference holds no more). A producer with several in flight may
 * then get OUT_OF_ORDER_SEQUENCE_NUMBER. It continues with another producer id, as the Java client does with
 * another epoch. Batches in flight may then be in the log twice, once under each id. In a cluster, a node
 * that was cut off and still believes that it leads may send this error, too; the next leader will not. */
#include <stdlib.h>

#include "api/produce.h"
#include "base/assert.h"
#include "base/crc32c.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/client.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "sim/client.h"

enum {
    WINDOW = 4,
    RECORDS_MOST = 8,
    ANSWER_MS = 6000,
    PAUSE_MS = 200,
    IDLE_MS = 40,
    REFUSALS = 30,
    LIMIT = 1 << 20
};

struct flight {
    uint32_t first;
    int count;
    struct batch_builder builder; /* owns the batch's memory */
    uint8_t *bytes;
    size_t n;
    bool sent;
    int starts; /* how often nodes had started when the batch was first sent */
};

struct producer {
    struct sim_client *c;
    int32_t partition, next_sequence;
    int64_t id;
    int64_t first_written; /* its first acknowledged record with this id; -1: none */
    int16_t at_most;
    struct flight flights[WINDOW];
    int n, window;
    bool lost_order;
    bool has_left_requests; /* with this id, on a connection that it has closed without their answers */
    int refusals;           /* "out of order" responses in a row */
};

static bool idempotent(const struct producer *p) { return p->c->number % 2; }

static int starts(const struct producer *p) {
    int n = 0;
    for (int i = 0; i < p->c->cluster->members_n; i++) n += p->c->cluster->members[i].starts;
    return n;
}

static void sign(uint8_t *b, size_t n, int64_t id, int32_t sequence) {
    put_i64(b + 43, id);
    put_i32(b + 53, sequence);
    put_u32(b + BATCH_AT_CRC, crc32c(0, b + BATCH_AT_ATTRIBUTES, n - BATCH_AT_ATTRIBUTES));
}

static void make_batch(struct producer *p) {
    struct client_history *h = &p->c->cluster->history;
    struct flight *f = &p->flights[p->n++];
    struct batch_options o = BATCH_OPTIONS_NONE;
    uint8_t value[HISTORY_VALUE_MAX];
    *f = (struct flight){.first = (uint32_t)h->records.n,
                         .starts = starts(p),
                         .count = 1 + (int)sim_client_below(p->c, RECORDS_MOST)};
    if (idempotent(p)) {
        o.producer_id = p->id;
        o.producer_epoch = 0;
        o.base_sequence = p->next_sequence;
    }
    batch_builder_init(&f->builder, &o, LIMIT);
    for (int i = 0; i < f->count; i++) {
        uint32_t number = client_history_send(h, p->partition, p->id);
        size_t n = client_history_value(h, number, value);
        int err = batch_builder_add(&f->builder, clock_wall_ms(), NULL, 0, value, n);
        ASSERT(!err);
    }
    int err = batch_builder_finish(&f->builder, NULL, &f->bytes, &f->n);
    ASSERT(!err);
    p->next_sequence += f->count;
}

static int send_batch(struct producer *p, struct client_connection *k, struct flight *f) {
    struct produce_request_partition_produce_data part;
    struct produce_request_topic_produce_data topic;
    struct produce_request request;
    int version = client_version(k, API_PRODUCE, p->at_most);
    if (version < 0) return version;
    produce_request_partition_produce_data_init(&part);
    part.index = p->partition;
    part.records = (struct krecords){.p = f->bytes, .len = (int32_t)f->n};
    produce_request_topic_produce_data_init(&topic);
    topic.name = KSTR(CLUSTER_TOPIC);
    topic.partition_data = &part;
    topic.partition_data_n = 1;
    produce_request_init(&request);
    request.acks = -1;
    request.timeout_ms = ANSWER_MS;
    request.topic_data = &topic;
    request.topic_data_n = 1;
    for (int i = 0; i < f->count; i++) p->c->cluster->history.records.at[f->first + (uint32_t)i].times++;
    f->sent = true;
    return client_send(k, API_PRODUCE, (int16_t)version, &request, clock_mono_ms() + ANSWER_MS);
}

static void pop(struct producer *p) {
    batch_builder_free(&p->flights[0].builder);
    p->n--;
    for (int i = 0; i < p->n; i++) p->flights[i] = p->flights[i + 1];
}

/* The batches are out of order, though none is missing: sends all in flight again with a new producer id. */
static bool be_another(struct producer *p) {
    struct client_history *h = &p->c->cluster->history;
    if (!sim_client_producer_id(p->c, &p->id)) return false;
    p->has_left_requests = false;
    p->first_written = -1;
    p->next_sequence = 0;
    for (int i = 0; i < p->n; i++) {
        struct flight *f = &p->flights[i];
        for (int k = 0; k < f->count; k++) client_history_send_as(h, f->first + (uint32_t)k, p->id);
        sign(f->bytes, f->n, p->id, p->next_sequence);
        p->next_sequence += f->count;
    }
    return true;
}

static void start_over(struct producer *p, struct client_connection *k) {
    LOG_INFO("sim", "again from record %u on: %s", p->flights[0].first,
             client_connection_is_open(k) ? "the answer" : k->why);
    p->has_left_requests |= !client_connection_is_open(k) || k->pending_n;
    client_connection_close(k);
    for (int i = 0; i < p->n; i++) p->flights[i].sent = false;
    sim_client_forget(p->c, p->partition);
    sim_client_pause(p->c, PAUSE_MS);
}

/* The manual promises nothing about the answers of a leader that was replaced, and does not know it. */
static bool has_asked_former_leader(const struct producer *p) {
    const struct partition *now = cluster_partition(p->c->site, CLUSTER_TOPIC, p->partition);
    return now && now->leader_epoch > p->c->epochs[p->partition];
}

/* A request of a closed connection may arrive seconds later. If its records are only in the store by then, a
 * linked cluster cannot tell it from another producer's, and the manual has it end the epoch. That
 * excuses the refusal of the next batch, but not that of one which a reader has found in the log. */
static bool may_be_contested(const struct producer *p) {
    const struct cluster *cluster = p->c->cluster;
    bool is_unread = cluster->history.records.at[p->flights[0].first].seen < 0;
    return idempotent(p) && is_unread && p->has_left_requests && cluster->linked && cluster->tiered.store;
}

/* Handles the response for the first batch in flight. false: send it again. */
static bool handle_response(struct producer *p, int16_t code, int64_t offset) {
    struct client_history *h = &p->c->cluster->history;
    const struct flight *f = &p->flights[0];
    sim_client_code(p->c, API_PRODUCE, code);
    if (code) LOG_INFO("sim", "record %u: %s", f->first, kerr_name(code));
    if (client_retriable(code)) return false;
    if (code == KERR_POLICY_VIOLATION && p->c->roams) return false; /* the roles change, or just have */
    if (code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER && h->replicated)
        if (has_asked_former_leader(p) || p->refusals++ < REFUSALS) return false;
    if (code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER && idempotent(p) && p->window > 1 &&
        f->starts != starts(p)) {
        p->lost_order = true;
        return false;
    }
    if (code == KERR_UNKNOWN_PRODUCER_ID && may_be_contested(p)) {
        p->lost_order = true;
        return false;
    }
    if (code) {
        client_history_broken(h, "H8: %s: partition %d answers %s to what it must take", p->c->name,
                              p->partition, kerr_name(code));
        return false;
    }
    p->refusals = 0;
    if (p->first_written < 0) p->first_written = f->first;
    LOG_INFO("sim", "record %u, sequence %d: acknowledged at offset %lld of partition %d", f->first,
             get_i32(f->bytes + 53), (long long)offset, p->partition);
    for (int i = 0; i < f->count; i++) client_history_acknowledged(h, f->first + (uint32_t)i, offset + i);
    return true;
}

static bool receive(struct producer *p, struct client_connection *k) {
    struct produce_response response;
    struct arena a;
    arena_init(&a, LIMIT);
    bool ok = !client_receive(k, &response, &a, clock_mono_ms() + ANSWER_MS);
    if (ok && response.responses_n == 1 && response.responses[0].partition_responses_n == 1) {
        const struct produce_response_partition_produce_response *r =
            response.responses[0].partition_responses;
        ok = handle_response(p, r->error_code, r->base_offset);
    } else
        ok = false;
    arena_free(&a);
    if (ok) pop(p);
    return ok;
}

static void turn(struct producer *p) {
    struct sim_client *c = p->c;
    struct client_connection *k = sim_client_leader(c, p->partition);
    bool ok = true;
    if (!k) return;
    if (p->lost_order) {
        p->lost_order = !be_another(p);
        return;
    }
    while (p->n < p->window && !c->cluster->finishing && (!p->n || sim_client_below(c, 2))) make_batch(p);
    if (!k->pending_n)
        for (int i = 0; i < p->n; i++) p->flights[i].sent = false;
    for (int i = 0; i < p->n && ok; i++)
        if (!p->flights[i].sent) ok = !send_batch(p, k, &p->flights[i]);
    if (ok && p->n) ok = receive(p, k);
    if (!ok) start_over(p, k);
    if (ok && sim_client_below(c, 2)) sim_client_pause(c, IDLE_MS);
}

/* Is one of its own records still there? Only then does a new cluster know that the id is taken. Otherwise it
 * may have given that id to somebody else by now. */
static bool is_known(const struct producer *p) {
    const struct client_history *h = &p->c->cluster->history;
    return p->first_written >= 0 && h->records.at[p->first_written].acknowledged >= 0;
}

/* Batches in flight may be in the log or not, which has forgotten them: they are given up. */
static void move_on(struct producer *p) {
    struct sim_client *c = p->c;
    while (p->n) pop(p);
    p->lost_order = false;
    p->refusals = 0;
    if (!idempotent(p) || (c->cluster->linked->new_era && is_known(p) && sim_client_below(c, 2))) return;

    while (!sim_client_producer_id(c, &p->id)) continue;
    p->has_left_requests = false;
    p->first_written = -1;
    p->next_sequence = 0;
}

void sim_producer(struct sim_client *c) {
    struct producer p = {.c = c,
                         .partition = c->number / 2 % c->cluster->partitions,
                         .id = -1,
                         .first_written = -1,
                         .window = c->number % 4 == 1 ? 1 : WINDOW,
                         .at_most = (int16_t)(3 + sim_client_below(c, 10))};
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);
    while (idempotent(&p) && !sim_client_producer_id(c, &p.id)) {}
    while (p.n || !c->cluster->finishing) {
        turn(&p);
        if (sim_client_rest(c, 0)) move_on(&p);
    }
}
