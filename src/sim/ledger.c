/* F4 (sim/episodes.h): writes a compacted topic in transactions, of which some abort, and reads whole
 * replicas of it in between. Each key is written a few times within a second or so, and then never again. So
 * a replica that has missed a tombstone or a marker does not get another. A value is the number of its
 * transaction. */
#include "api/end_txn.h"
#include "api/fetch.h"
#include "api/init_producer_id.h"
#include "api/produce.h"
#include "base/assert.h"
#include "base/io/clock.h"
#include "kafka/record/record.h"
#include "kafka/wire/kerr.h"
#include "sim/client.h"
#include "sim/committed.h"
#include "sim/episodes.h"

enum {
    KEYS_IN_USE = 6,
    RECORDS_MOST = 4,
    PAUSE_MS = 200,
    ANSWER_MS = 6000,
    MAX_ATTEMPTS = 20,
    END_MS = 60000,
    LIMIT = 1 << 20,
    NO_VALUE = 0,
    IN_DOUBT = -1
};
#define ID "the-ledger"

struct key_state {
    int64_t offset; /* where the key's last committed record is */
    int32_t value;  /* or NO_VALUE, or IN_DOUBT */
};

struct key_states {
    VEC_OF(struct key_state);
};

struct ledger {
    struct sim_client *c;
    struct key_states keys[HISTORY_PARTITIONS];
    int64_t newest[HISTORY_PARTITIONS]; /* where the last transaction begins; all before it have ended */
    int32_t first_key, number;
    int coordinator; /* index of the member; -1: unknown */
    int64_t id;      /* -1: it must initialize again */
    int16_t epoch;
};

static struct key_state *slot(struct key_states *states, int32_t key) {
    while (states->n <= key) vec_push(states, (struct key_state){0});
    return &states->at[key];
}

/* ---- writing ---- */

static bool call_coordinator(struct ledger *l, int16_t key, const void *request, void *response,
                             struct arena *a) {
    if (l->coordinator < 0) l->coordinator = sim_client_coordinator(l->c, ID, true);
    struct client_connection *k = l->coordinator < 0 ? NULL : sim_client_connect(l->c, l->coordinator);
    return k && !sim_client_call(l->c, k, key, 5, request, response, a, ANSWER_MS);
}

/* Also ends a transaction that has been left open. */
static bool initialize(struct ledger *l, struct arena *a) {
    struct init_producer_id_request request;
    struct init_producer_id_response response;
    init_producer_id_request_init(&request);
    request.transactional_id = KSTR(ID);
    request.transaction_timeout_ms = 20000;
    if (!call_coordinator(l, API_INIT_PRODUCER_ID, &request, &response, a) || response.error_code)
        return false;

    l->id = response.producer_id;
    l->epoch = response.producer_epoch;
    return true;
}

static bool end_transaction(struct ledger *l, bool commit, struct arena *a) {
    struct end_txn_request request = {
        .transactional_id = KSTR(ID), .producer_id = l->id, .producer_epoch = l->epoch, .committed = commit};
    struct end_txn_response response;
    if (!call_coordinator(l, API_END_TXN, &request, &response, a) || response.error_code) return false;

    l->id = response.producer_id;
    l->epoch = response.producer_epoch;
    return true;
}

struct write {
    int32_t partition, n;
    int32_t keys[RECORDS_MOST], values[RECORDS_MOST];
    int64_t offset;
};

static int16_t produce(struct ledger *l, struct write *w, struct arena *a) {
    struct client_connection *k = sim_client_leader(l->c, w->partition);
    struct batch_options options = BATCH_OPTIONS_NONE;
    options.transactional = true;
    options.producer_id = l->id;
    options.producer_epoch = l->epoch;
    options.base_sequence = 0;

    struct batch_builder builder;
    uint8_t key[4], value[4], *bytes;
    size_t size;
    int err = 0;
    batch_builder_init(&builder, &options, LIMIT);
    for (int32_t i = 0; i < w->n && !err; i++) {
        bool deletes = w->values[i] == NO_VALUE;
        put_i32(key, w->keys[i]);
        put_i32(value, w->values[i]);
        err = batch_builder_add(&builder, clock_wall_ms(), key, sizeof key, deletes ? NULL : value,
                                deletes ? 0 : sizeof value);
    }
    if (!err) err = batch_builder_finish(&builder, NULL, &bytes, &size);
    ASSERT(!err);

    struct produce_request_partition_produce_data part = {.index = w->partition,
                                                          .records = {.p = bytes, .len = (int32_t)size}};
    struct produce_request_topic_produce_data topic = {
        .name = KSTR(CLUSTER_TABLE), .partition_data = &part, .partition_data_n = 1};
    struct produce_request request = {.transactional_id = KSTR(ID),
                                      .acks = -1,
                                      .timeout_ms = ANSWER_MS,
                                      .topic_data = &topic,
                                      .topic_data_n = 1};
    struct produce_response response;
    bool answered = k && !sim_client_call(l->c, k, API_PRODUCE, 12, &request, &response, a, ANSWER_MS);
    batch_builder_free(&builder);
    if (!answered || response.responses_n != 1) return SIM_NO_ANSWER;

    w->offset = response.responses[0].partition_responses[0].base_offset;
    return sim_client_code(l->c, API_PRODUCE, response.responses[0].partition_responses[0].error_code);
}

/* One transaction, with one batch. False: it may be open. */
static bool transact(struct ledger *l, struct arena *a) {
    struct sim_client *c = l->c;
    struct write w = {.partition = (int32_t)sim_client_below(c, (uint64_t)c->cluster->partitions),
                      .n = 1 + (int32_t)sim_client_below(c, RECORDS_MOST)};
    l->number++;
    l->first_key += (int32_t)sim_client_below(c, 2);
    for (int32_t i = 0; i < w.n; i++) {
        w.keys[i] = l->first_key + (int32_t)sim_client_below(c, KEYS_IN_USE);
        w.values[i] = sim_client_below(c, 3) ? l->number : NO_VALUE;
    }

    /* CONCURRENT_TRANSACTIONS means that the previous one is still being completed. */
    int16_t code = produce(l, &w, a);
    for (int i = 0; i < MAX_ATTEMPTS && code == KERR_CONCURRENT_TRANSACTIONS; i++) {
        sim_client_pause(c, PAUSE_MS / 10);
        code = produce(l, &w, a);
    }
    if (code) return false;
    l->newest[w.partition] = w.offset;

    /* So that a node that ends often has records whose marker it lacks. */
    sim_client_pause(c, PAUSE_MS);
    bool commits = sim_client_below(c, 3), ended = end_transaction(l, commits, a);
    for (int32_t i = 0; commits && i < w.n; i++)
        *slot(&l->keys[w.partition], w.keys[i]) =
            (struct key_state){w.offset + i, ended ? w.values[i] : IN_DOUBT};
    return ended;
}

static void write_some(struct ledger *l) {
    struct arena a;
    arena_init(&a, LIMIT);
    bool fine = l->id < 0 ? initialize(l, &a) : transact(l, &a);
    arena_free(&a);
    if (fine) return;

    for (int32_t p = 0; p < l->c->cluster->partitions; p++) sim_client_forget(l->c, p);
    l->coordinator = -1;
    l->id = -1;
    sim_client_pause(l->c, PAUSE_MS);
}

/* ---- reading ---- */

struct scan {
    struct key_states keys;
    int64_t offset;                      /* the next one to read */
    int64_t last_stable, high_watermark; /* taken from the first answer */
};

static void note_batch(void *scan, const uint8_t *batch, size_t size) {
    struct scan *s = scan;
    struct record_iter it;
    struct record r;
    int err = record_iter_start(&it, NULL, batch, size, LIMIT);
    while (!err && record_iter_next(&it, &r) > 0)
        *slot(&s->keys, get_i32(r.key)) = (struct key_state){r.offset, r.value ? get_i32(r.value) : NO_VALUE};
    record_iter_end(&it);
}

/* False: the replica cannot be read up to its last stable offset now. */
static bool read_replica(struct sim_client *c, int member, int32_t partition, struct scan *s) {
    for (int64_t before = -1; !s->offset || s->offset < s->last_stable;) {
        if (s->offset == before) return false;
        before = s->offset;

        struct arena a;
        arena_init(&a, LIMIT);
        const struct fetch_response_partition_data *r =
            sim_client_fetch_committed(c, sim_client_connect(c, member), partition, s->offset, &a);
        if (r && !s->offset) {
            s->last_stable = r->last_stable_offset;
            s->high_watermark = r->high_watermark;
        }
        if (r) s->offset = committed_each(r, s->offset, note_batch, s);
        arena_free(&a);
        if (r && !s->last_stable) break;
    }
    return true;
}

static void judge(struct ledger *l, const char *who, int32_t partition, struct scan *s) {
    struct client_history *h = &l->c->cluster->history;
    if (s->high_watermark > l->newest[partition] && s->last_stable < l->newest[partition])
        client_history_broken(
            h, "F4: " CLUSTER_TABLE "-%d on %s is stable up to %lld; transactions have ended up to %lld",
            partition, who, (long long)s->last_stable, (long long)l->newest[partition]);

    for (int32_t key = 0; key < l->first_key + KEYS_IN_USE; key++) {
        struct key_state is = *slot(&s->keys, key), due = *slot(&l->keys[partition], key);
        if (due.value == IN_DOUBT || due.offset >= s->offset || is.value == due.value) continue;
        client_history_broken(
            h, "F4: key %d of " CLUSTER_TABLE "-%d on %s has value %d at offset %lld; due is %d at %lld", key,
            partition, who, is.value, (long long)is.offset, due.value, (long long)due.offset);
    }
}

/* A reader that takes longer than delete.retention.ms may miss a tombstone, and so may one whose replica is
 * rebuilt meanwhile. False: there is no verdict, or not for all records. */
static bool check_replica(struct ledger *l, int member, int32_t partition) {
    struct cluster *cluster = l->c->cluster;
    const struct member *m = &cluster->members[member];
    int64_t until = clock_mono_ms() + EPISODES_DELETE_RETENTION_MS / 4;
    int starts = m->starts;
    if (!cluster_has_in_isr(cluster, CLUSTER_TABLE, partition, member)) return false;

    struct scan s = {0};
    bool counts = read_replica(l->c, member, partition, &s) && clock_mono_ms() < until &&
                  m->starts == starts && cluster_has_in_isr(cluster, CLUSTER_TABLE, partition, member);
    if (counts) judge(l, m->name, partition, &s);
    cluster->history.scans += counts;
    vec_free(&s.keys);
    return counts && s.last_stable == s.high_watermark && s.offset >= l->newest[partition];
}

static void check_some_replica(struct ledger *l) {
    const struct cluster *cluster = l->c->cluster;
    int member = (int)sim_client_below(l->c, (uint64_t)cluster->brokers_n);
    if (cluster->victim->id <= cluster->brokers_n && sim_client_below(l->c, 3))
        member = cluster->victim->id - 1;
    check_replica(l, member, (int32_t)sim_client_below(l->c, (uint64_t)cluster->partitions));
}

static void check_all_replicas(struct ledger *l) {
    struct cluster *cluster = l->c->cluster;
    int64_t until = clock_mono_ms() + END_MS;
    for (int32_t p = 0; p < cluster->partitions; p++)
        for (int m = 0; m < cluster->brokers_n; m++)
            while (cluster_has_in_isr(cluster, CLUSTER_TABLE, p, m) && !check_replica(l, m, p)) {
                sim_client_pause(l->c, PAUSE_MS);
                if (clock_mono_ms() > until)
                    client_history_broken(&cluster->history,
                                          "F4: " CLUSTER_TABLE "-%d cannot be read to its end on %s", p,
                                          cluster->members[m].name);
            }
}

void sim_ledger(struct sim_client *c) {
    static const char *const configs[] = {"cleanup.policy=compact", "segment.ms=500", NULL};
    struct ledger l = {.c = c, .coordinator = -1, .id = -1};
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);
    sim_client_create(c, CLUSTER_TABLE, c->cluster->partitions, configs);
    c->topic = CLUSTER_TABLE;

    while (!c->cluster->finishing) {
        write_some(&l);
        if (!sim_client_below(c, 2)) check_some_replica(&l);
    }

    for (l.id = -1; l.id < 0;) write_some(&l);
    check_all_replicas(&l);
    for (int p = 0; p < HISTORY_PARTITIONS; p++) vec_free(&l.keys[p]);
}
