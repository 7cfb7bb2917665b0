/* A producer that counts in transactions. Each transaction writes the next number to both partitions of a
 * topic, and commits the number after it as the offset of a group. If a transaction is aborted, the next one
 * uses the same number. An operation without an answer is not repeated: the producer is initialized again,
 * which ends the open transaction, and asks the group for the next number. So every number is committed once
 * (H10, sim/auditor.c), even though sometimes a second producer with the same transactional id appears, and
 * each fences the other.
 *
 * With transaction version 1 a producer names the partitions of a transaction; with version 2 they are added
 * by the records sent there, and the end brings another epoch (KIP-890). Each start chooses one at random. */
#include "api/add_offsets_to_txn.h"
#include "api/add_partitions_to_txn.h"
#include "api/end_txn.h"
#include "api/init_producer_id.h"
#include "api/produce.h"
#include "api/txn_offset_commit.h"
#include "base/assert.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "sim/client.h"

enum {
    ANSWER_MS = 6000,
    PAUSE_MS = 300,
    RARE_MS = 15000,
    LINGER_MS = 2000,
    MAX_ATTEMPTS = 20,
    LIMIT = 1 << 20
};
#define ID "the-transactor"
#define GROUP TRANSACTORS_GROUP

struct transactor {
    struct sim_client *c;
    /* the transaction and the group coordinator, as indexes of members; -1: unknown */
    int coordinator, group;
    int64_t id; /* -1: it must initialize again */
    int16_t epoch;
    int32_t sequence; /* the same in all partitions */
    int32_t number;
    bool adds;                                /* transaction version 1 */
    int64_t offsets[TRANSACTIONS_PARTITIONS]; /* where its last records were written */
};

/* The connection to a coordinator. A request that fails makes the caller forget which node that is. */
static struct client_connection *find(struct transactor *t, int *coordinator, const char *key) {
    if (*coordinator < 0) *coordinator = sim_client_coordinator(t->c, key, coordinator == &t->coordinator);
    return *coordinator < 0 ? NULL : sim_client_connect(t->c, *coordinator);
}

static int16_t call_coordinator(struct transactor *t, int16_t key, int16_t at_most, const void *request,
                                void *response, struct arena *a) {
    struct client_connection *k = find(t, &t->coordinator, ID);
    if (k && !sim_client_call(t->c, k, key, at_most, request, response, a, ANSWER_MS)) return KERR_NONE;
    t->coordinator = -1;
    return SIM_NO_ANSWER;
}

/* ---- the beginning ---- */

static bool initialize(struct transactor *t, struct arena *a) {
    struct init_producer_id_request request;
    struct init_producer_id_response response;
    init_producer_id_request_init(&request);
    request.transactional_id = KSTR(ID);
    request.transaction_timeout_ms = 20000;
    int16_t code = call_coordinator(t, API_INIT_PRODUCER_ID, 4, &request, &response, a);
    if (code || sim_client_code(t->c, API_INIT_PRODUCER_ID, response.error_code)) {
        t->coordinator = -1;
        return false;
    }
    t->id = response.producer_id;
    t->epoch = response.producer_epoch;
    t->sequence = 0;
    t->adds = sim_client_below(t->c, 2);
    return true;
}

/* Every earlier transaction has ended, so the group's coordinator now knows all that it has committed. A
 * deposed coordinator answers with old knowledge, until it hears of that. */
static bool ask_group(struct transactor *t) {
    struct client_history *h = &t->c->cluster->history;
    int64_t offset, counted = h->counted;
    struct client_connection *k = find(t, &t->group, GROUP);
    bool aware = t->group >= 0 && cluster_is_aware(t->c->site, t->group, "__consumer_offsets");
    int16_t code = sim_client_committed(t->c, k, GROUP, 0, &offset, ANSWER_MS);
    if (sim_client_code(t->c, API_OFFSET_FETCH, code) || !aware) {
        t->group = -1;
        return false;
    }
    t->number = offset < 0 ? 0 : (int32_t)offset;
    if (t->c->roams && t->number < t->c->cluster->linked->count_from)
        t->number = t->c->cluster->linked->count_from;
    if (t->number < counted)
        client_history_broken(h, "H10: group " GROUP " is at %d, and a transaction has committed %lld",
                              t->number, (long long)counted);
    if (t->number > h->counted) h->counted = t->number;
    LOG_INFO("sim", "counts on from %d, epoch %d, version %d", t->number, t->epoch, t->adds ? 1 : 2);
    return true;
}

/* ---- the steps of a transaction ---- */

static int16_t add_partitions(struct transactor *t, int32_t partition, struct arena *a) {
    int32_t partitions[TRANSACTIONS_PARTITIONS] = {0, 1};
    struct add_partitions_to_txn_request_add_partitions_to_txn_topic topic;
    struct add_partitions_to_txn_request request;
    struct add_partitions_to_txn_response response;
    add_partitions_to_txn_request_add_partitions_to_txn_topic_init(&topic);
    topic.name = KSTR(CLUSTER_TRANSACTIONS);
    topic.partitions = partitions;
    topic.partitions_n = TRANSACTIONS_PARTITIONS;
    add_partitions_to_txn_request_init(&request);
    request.v3_and_below_transactional_id = KSTR(ID);
    request.v3_and_below_producer_id = t->id;
    request.v3_and_below_producer_epoch = t->epoch;
    request.v3_and_below_topics = &topic;
    request.v3_and_below_topics_n = 1;
    int16_t code = call_coordinator(t, API_ADD_PARTITIONS_TO_TXN, 3, &request, &response, a);
    if (code || response.results_by_topic_v3_and_below_n != 1) return SIM_NO_ANSWER;
    const struct add_partitions_to_txn_response_add_partitions_to_txn_topic_result *r =
        response.results_by_topic_v3_and_below;
    for (int32_t i = 0; i < r->results_by_partition_n && !code; i++)
        code = r->results_by_partition[i].partition_error_code;
    return code;
}

static int16_t produce(struct transactor *t, int32_t partition, struct arena *a) {
    struct client_connection *k = sim_client_leader(t->c, partition);
    struct produce_request_partition_produce_data part;
    struct produce_request_topic_produce_data topic;
    struct produce_request request;
    struct produce_response response;
    struct batch_builder b;
    struct batch_options o = BATCH_OPTIONS_NONE;
    uint8_t value[4], *bytes;
    size_t n;
    if (!k) return SIM_NO_ANSWER;
    put_i32(value, t->number);
    o.transactional = true;
    o.producer_id = t->id;
    o.producer_epoch = t->epoch;
    o.base_sequence = t->sequence;
    batch_builder_init(&b, &o, 4096);
    int err = batch_builder_add(&b, clock_wall_ms(), NULL, 0, value, sizeof value);
    if (!err) err = batch_builder_finish(&b, NULL, &bytes, &n);
    ASSERT(!err);
    produce_request_partition_produce_data_init(&part);
    part.index = partition;
    part.records = (struct krecords){.p = bytes, .len = (int32_t)n};
    produce_request_topic_produce_data_init(&topic);
    topic.name = KSTR(CLUSTER_TRANSACTIONS);
    topic.partition_data = &part;
    topic.partition_data_n = 1;
    produce_request_init(&request);
    request.transactional_id = KSTR(ID);
    request.acks = -1;
    request.timeout_ms = ANSWER_MS;
    request.topic_data = &topic;
    request.topic_data_n = 1;
    err = sim_client_call(t->c, k, API_PRODUCE, t->adds ? 11 : 12, &request, &response, a, ANSWER_MS);
    batch_builder_free(&b);
    if (err || response.responses_n != 1 || response.responses[0].partition_responses_n != 1)
        return SIM_NO_ANSWER;
    const struct produce_response_partition_produce_response *p = response.responses[0].partition_responses;
    LOG_INFO("sim", "number %d, epoch %d: %s at offset %lld of " CLUSTER_TRANSACTIONS "-%d", t->number,
             t->epoch, kerr_name(p->error_code), (long long)p->base_offset, partition);
    t->offsets[partition] = p->base_offset;
    return p->error_code;
}

static int16_t add_group(struct transactor *t, int32_t partition, struct arena *a) {
    struct add_offsets_to_txn_request request = {.transactional_id = KSTR(ID),
                                                 .producer_id = t->id,
                                                 .producer_epoch = t->epoch,
                                                 .group_id = KSTR(GROUP)};
    struct add_offsets_to_txn_response response;
    int16_t code = call_coordinator(t, API_ADD_OFFSETS_TO_TXN, 3, &request, &response, a);
    return code ? code : response.error_code;
}

static int16_t commit_offset(struct transactor *t, int32_t partition, struct arena *a) {
    struct txn_offset_commit_request_txn_offset_commit_request_partition part;
    struct txn_offset_commit_request_txn_offset_commit_request_topic topic;
    struct txn_offset_commit_request request;
    struct txn_offset_commit_response response;
    struct client_connection *k = find(t, &t->group, GROUP);
    txn_offset_commit_request_txn_offset_commit_request_partition_init(&part);
    part.partition_index = partition;
    part.committed_offset = t->number + 1;
    part.committed_metadata = KSTR("");
    txn_offset_commit_request_txn_offset_commit_request_topic_init(&topic);
    topic.name = KSTR(CLUSTER_TOPIC);
    topic.partitions = &part;
    topic.partitions_n = 1;
    txn_offset_commit_request_init(&request);
    request.transactional_id = KSTR(ID);
    request.group_id = KSTR(GROUP);
    request.producer_id = t->id;
    request.producer_epoch = t->epoch;
    request.topics = &topic;
    request.topics_n = 1;
    if (!k ||
        sim_client_call(t->c, k, API_TXN_OFFSET_COMMIT, t->adds ? 4 : 5, &request, &response, a, ANSWER_MS) ||
        response.topics_n != 1 || response.topics[0].partitions_n != 1)
        return SIM_NO_ANSWER;
    return response.topics[0].partitions[0].error_code;
}

static int16_t end(struct transactor *t, bool commit, struct arena *a) {
    struct end_txn_request request = {
        .transactional_id = KSTR(ID), .producer_id = t->id, .producer_epoch = t->epoch, .committed = commit};
    struct end_txn_response response;
    int16_t code = call_coordinator(t, API_END_TXN, t->adds ? 4 : 5, &request, &response, a);
    if (!code) code = sim_client_code(t->c, API_END_TXN, response.error_code);
    LOG_INFO("sim", "number %d, epoch %d: %s: %s", t->number, t->epoch, commit ? "commit" : "abort",
             code < 0 ? "no answer" : kerr_name(code));
    if (code) return code;
    t->sequence++;
    if (t->adds) return KERR_NONE;
    t->id = response.producer_id;
    t->epoch = response.producer_epoch;
    t->sequence = 0;
    return KERR_NONE;
}

static const struct {
    int16_t key;
    int16_t (*take)(struct transactor *t, int32_t partition, struct arena *a);
    int32_t partition;
    bool adds; /* with version 1 only */
} steps[] = {{API_ADD_PARTITIONS_TO_TXN, add_partitions, 0, true},
             {API_PRODUCE, produce, 0, false},
             {API_PRODUCE, produce, 1, false},
             {API_ADD_OFFSETS_TO_TXN, add_group, 0, true},
             {API_TXN_OFFSET_COMMIT, commit_offset, 0, false}};

/* ---- its life ---- */

/* CONCURRENT_TRANSACTIONS means that the previous transaction is still being completed. */
static int16_t take_step(struct transactor *t, size_t i, struct arena *a) {
    int16_t code = KERR_CONCURRENT_TRANSACTIONS;
    if (steps[i].adds && !t->adds) return KERR_NONE;
    for (int k = 0; k < MAX_ATTEMPTS && code == KERR_CONCURRENT_TRANSACTIONS; k++) {
        if (k) sim_client_pause(t->c, PAUSE_MS / 10);
        code = sim_client_code(t->c, steps[i].key, steps[i].take(t, steps[i].partition, a));
    }
    return code;
}

/* KERR_NONE when the transaction has ended as intended, otherwise the error. */
static int16_t transact(struct transactor *t, struct arena *a) {
    struct client_history *h = &t->c->cluster->history;
    int16_t code = KERR_NONE;
    for (size_t i = 0; i < sizeof steps / sizeof *steps && !code; i++) code = take_step(t, i, a);
    if (code) return code;

    /* So that the end of a link often finds a transaction open. */
    if (t->c->roams && !sim_client_below(t->c, 8)) sim_client_pause(t->c, LINGER_MS);

    struct linked_transaction done = {t->number + 1, t->id, {t->offsets[0], t->offsets[1]}};
    bool commit = sim_client_below(t->c, 4) != 0;
    if (commit && t->c->roams) linked_before_commit(t->c->cluster->linked);
    code = end(t, commit, a);
    if (code || !commit) return code;

    if (t->c->roams)
        linked_note_commit(t->c->cluster->linked, &done, t->coordinator,
                           t->c->leaders[t->number % TRANSACTIONS_PARTITIONS]);
    h->transactions++;
    if (++t->number > h->counted) h->counted = t->number;
    return KERR_NONE;
}

static void turn(struct transactor *t) {
    struct arena a;
    arena_init(&a, LIMIT);
    int16_t code = KERR_NONE;
    if (t->id >= 0)
        code = transact(t, &a);
    else if (!initialize(t, &a) || !ask_group(t))
        code = SIM_NO_ANSWER;
    arena_free(&a);
    if (!code) return;
    LOG_INFO("sim", "number %d: %s", t->number, code < 0 ? "no answer" : kerr_name(code));
    for (int32_t p = 0; p < TRANSACTIONS_PARTITIONS; p++) sim_client_forget(t->c, p);
    t->coordinator = t->group = -1;
    t->id = -1;
}

void sim_transactor(struct sim_client *c) {
    static const char *const tiered[] = {"remote.storage.enable=true", "local.retention.ms=500", NULL};
    struct transactor t = {.c = c, .coordinator = -1, .group = -1, .id = -1};
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);
    sim_client_create(c, CLUSTER_TRANSACTIONS, TRANSACTIONS_PARTITIONS,
                      c->cluster->tiered.store ? tiered : NULL);
    c->topic = CLUSTER_TRANSACTIONS;
    while (!c->cluster->finishing) {
        turn(&t);
        if (sim_client_rest(c, c->number && t.id < 0 ? RARE_MS : PAUSE_MS))
            t = (struct transactor){.c = c, .coordinator = -1, .group = -1, .id = -1};
    }
    if (c->number) return;
    t.id = -1;
    while (t.id < 0) turn(&t); /* ends a transaction that may be open */
    c->cluster->history.counted_all = true;
}
