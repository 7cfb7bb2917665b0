/* H10: reads what the transactors commit, from the first number to the last: 0, 1, 2, … in each partition,
 * each once. Like every client, it uses the response's list of aborted transactions to skip their records.
 *
 * In a cluster, it sometimes deletes the records that it has read. So replicas begin at various offsets, and
 * nothing else may disappear. On a single node it deletes nothing, because after a power cut it may have to
 * read them again.
 *
 * With tiered storage or a link it often goes back to a mark that it has left, so that it reads from the
 * store, or from the cluster that was the mirror. Then it deletes only below that mark. */
#include "api/delete_records.h"
#include "api/fetch.h"
#include "base/assert.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/record/record.h"
#include "kafka/wire/kerr.h"
#include "sim/client.h"

enum { ANSWER_MS = 6000, PAUSE_MS = 300, LIMIT = 64 << 20, END_MS = 180000, ABORTED_MAX = 64 };

struct mark {
    int64_t offset;
    int32_t due;
};

struct auditor {
    struct sim_client *c;
    int cuts;                                /* power cuts before it read the first record */
    int64_t offset[TRANSACTIONS_PARTITIONS]; /* the next one to read */
    int32_t due[TRANSACTIONS_PARTITIONS];    /* the number that must come next */
    struct mark marks[TRANSACTIONS_PARTITIONS];
};

static bool is_aborted(const struct fetch_response_partition_data *r, int64_t producer, int64_t offset,
                       const bool ended[]) {
    for (int32_t i = 0; i < r->aborted_transactions_n; i++)
        if (r->aborted_transactions[i].producer_id == producer &&
            r->aborted_transactions[i].first_offset <= offset && !ended[i])
            return true;
    return false;
}

/* The abort marker of a producer ends the oldest of its aborted transactions. */
static void end_abort(const struct fetch_response_partition_data *r, int64_t producer, int64_t offset,
                      bool ended[]) {
    for (int32_t i = 0; i < r->aborted_transactions_n; i++)
        if (r->aborted_transactions[i].producer_id == producer && !ended[i] &&
            r->aborted_transactions[i].first_offset <= offset) {
            ended[i] = true;
            return;
        }
}

static int32_t next_kept(const struct auditor *a, int32_t number) {
    return a->c->roams ? linked_next_kept(a->c->cluster->linked, number) : number;
}

static void count(struct auditor *a, int32_t partition, const uint8_t *batch, size_t n) {
    struct record_iter it;
    struct record r;
    int32_t *due = &a->due[partition];
    int err = record_iter_start(&it, NULL, batch, n, LIMIT);
    while (!err && record_iter_next(&it, &r) > 0) {
        int32_t number = r.value_len == 4 ? get_i32(r.value) : -1;
        if (number > *due && number <= next_kept(a, *due)) *due = number;
        if (number != *due)
            history_broken(&a->c->cluster->history,
                           "H10: offset %lld of " CLUSTER_TRANSACTIONS "-%d has number %d, due is %d",
                           (long long)r.offset, partition, number, *due);
        ++*due;
    }
    record_iter_end(&it);
}

static void audit_records(struct auditor *a, int32_t partition,
                          const struct fetch_response_partition_data *r) {
    bool ended[ABORTED_MAX] = {0};
    const uint8_t *p = r->records.p;
    ASSERT(r->aborted_transactions_n <= ABORTED_MAX);
    for (int64_t n = r->records.len, size;
         n >= BATCH_HEADER && (size = batch_peek(p, (size_t)n)) > 0 && size <= n; p += size, n -= size) {
        int64_t last = batch_last_offset(p), producer = batch_producer_id(p);
        if (last < a->offset[partition]) continue;
        bool aborted = is_aborted(r, producer, last, ended);
        if (batch_is_control(p) && aborted) end_abort(r, producer, last, ended);
        bool is_probe = a->c->roams && !batch_is_transactional(p);
        if (!batch_is_control(p) && !aborted && !is_probe) count(a, partition, p, (size_t)size);
        a->offset[partition] = last + 1;
    }
}

/* A single node has lost power, and perhaps records that were read but never acknowledged. */
static bool lost_power(const struct auditor *a) {
    const struct history *h = &a->c->cluster->history;
    return !h->replicated && h->cuts != a->cuts;
}

static void read_some(struct auditor *a, int32_t partition, struct arena *memory) {
    int member;
    struct client_connection *k = sim_client_replica(a->c, partition, true, &member);
    if (!k) return;

    const struct fetch_response_partition_data *r =
        sim_client_fetch_committed(a->c, k, partition, a->offset[partition], memory);
    if (!r)
        sim_client_forget(a->c, partition);
    else if (!lost_power(a))
        audit_records(a, partition, r);
}

static bool goes_back(const struct auditor *a) { return a->c->cluster->tiered.store || a->c->roams; }

static void go_back(struct auditor *a, int32_t partition) {
    a->offset[partition] = a->marks[partition].offset;
    a->due[partition] = a->marks[partition].due;
}

static void move_on(struct auditor *a) {
    const struct linked *l = a->c->cluster->linked;
    for (int32_t p = 0; p < TRANSACTIONS_PARTITIONS; p++) {
        int64_t cut = l->cuts.at[WATCH_TRANSACTIONS][p];
        if (a->marks[p].offset > cut) a->marks[p] = (struct mark){cut, l->count_from};
        go_back(a, p);
    }
}

static void use_mark(struct auditor *a, int32_t partition) {
    uint64_t what = sim_client_below(a->c, 60);
    if (!what) a->marks[partition] = (struct mark){a->offset[partition], a->due[partition]};
    if (what > 50 && !a->c->cluster->finishing) go_back(a, partition);
}

static void delete_some(struct auditor *a, int32_t partition, struct arena *memory) {
    struct client_connection *k = sim_client_leader(a->c, partition);
    int64_t most = goes_back(a) ? a->marks[partition].offset : a->offset[partition];
    struct delete_records_request_delete_records_partition part = {
        .partition_index = partition, .offset = (int64_t)sim_client_below(a->c, (uint64_t)most + 1)};
    struct delete_records_request_delete_records_topic topic = {
        .name = KSTR(CLUSTER_TRANSACTIONS), .partitions = &part, .partitions_n = 1};
    struct delete_records_request request = {.topics = &topic, .topics_n = 1, .timeout_ms = ANSWER_MS / 2};
    struct delete_records_response response;
    watch_deletion(&a->c->site->watch, partition, part.offset);
    if (a->c->roams) watch_deletion(&a->c->cluster->linked->standby->watch, partition, part.offset);
    if (!k || sim_client_call(a->c, k, API_DELETE_RECORDS, -1, &request, &response, memory, ANSWER_MS) ||
        response.topics_n != 1 || response.topics[0].partitions_n != 1)
        return;
    int16_t code = sim_client_code(a->c, API_DELETE_RECORDS, response.topics[0].partitions[0].error_code);
    LOG_INFO("sim", "deletes " CLUSTER_TRANSACTIONS "-%d up to %lld: %s", partition, (long long)part.offset,
             kerr_name(code));
}

static bool has_all(const struct auditor *a) {
    const struct history *h = &a->c->cluster->history;
    for (int32_t p = 0; p < TRANSACTIONS_PARTITIONS; p++)
        if (!h->counted_all || next_kept(a, a->due[p]) < h->counted) return false;
    return true;
}

void sim_auditor(struct sim_client *c) {
    struct auditor a = {.c = c};
    int64_t until = INT64_MAX;
    c->topic = CLUSTER_TRANSACTIONS;
    while (!has_all(&a)) {
        struct arena memory;
        if (lost_power(&a)) a = (struct auditor){.c = c, .cuts = c->cluster->history.cuts};
        arena_init(&memory, LIMIT);
        int32_t partition = (int32_t)sim_client_below(c, TRANSACTIONS_PARTITIONS);
        if (c->cluster->history.replicated && !sim_client_below(c, 20))
            delete_some(&a, partition, &memory);
        else
            read_some(&a, partition, &memory);
        arena_free(&memory);
        if (goes_back(&a)) use_mark(&a, partition);
        if (sim_client_rest(c, c->cluster->finishing ? PAUSE_MS / 10 : PAUSE_MS)) move_on(&a);
        if (c->cluster->finishing && until == INT64_MAX) until = clock_mono_ms() + END_MS;
        if (clock_mono_ms() > until)
            history_broken(&c->cluster->history,
                           "H10: %d transactions are committed, and %d and %d numbers are there",
                           c->cluster->history.counted, a.due[0], a.due[1]);
    }
}
