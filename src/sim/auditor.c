/* H10: reads what the transactors commit, from the first number to the last: 0, 1, 2, … in each partition,
 * each once. Like every client, it uses the response's list of aborted transactions to skip their records.
 *
 * In a cluster, it sometimes deletes the records that it has read. So replicas begin at various offsets, and
 * nothing else may disappear. On a single node it deletes nothing, because after a power cut it may have to
 * read them again.
 *
 * With tiered storage, a victim or a link it often goes back to a mark that it has left, so that it reads
 * from the store, from harmed files, or from the former mirror. Then it deletes only below that mark. */
#include "api/delete_records.h"
#include "api/fetch.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/record/record.h"
#include "kafka/wire/kerr.h"
#include "sim/client.h"
#include "sim/committed.h"

enum { ANSWER_MS = 6000, PAUSE_MS = 300, LIMIT = 64 << 20, END_MS = 180000 };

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
    int32_t reading; /* the partition whose answer is being counted */
};

static int32_t next_kept(const struct auditor *a, int32_t number) {
    return a->c->roams ? linked_next_kept(a->c->cluster->linked, number) : number;
}

static void count(void *auditor, const uint8_t *batch, size_t n) {
    struct auditor *a = auditor;
    int32_t partition = a->reading;
    if (a->c->roams && !batch_is_transactional(batch)) return; /* a probe */

    struct record_iter it;
    struct record r;
    int32_t *due = &a->due[partition];
    int err = record_iter_start(&it, NULL, batch, n, LIMIT);
    while (!err && record_iter_next(&it, &r) > 0) {
        int32_t number = r.value_len == 4 ? get_i32(r.value) : -1;
        if (number > *due && number <= next_kept(a, *due)) *due = number;
        if (number != *due)
            client_history_broken(&a->c->cluster->history,
                                  "H10: offset %lld of " CLUSTER_TRANSACTIONS "-%d has number %d, due is %d",
                                  (long long)r.offset, partition, number, *due);
        ++*due;
    }
    record_iter_end(&it);
}

/* A single node has lost power, and perhaps records that were read but never acknowledged. */
static bool lost_power(const struct auditor *a) {
    const struct client_history *h = &a->c->cluster->history;
    return !h->replicated && h->cuts != a->cuts;
}

static void read_some(struct auditor *a, int32_t partition, struct arena *memory) {
    int member;
    struct client_connection *k = sim_client_replica(a->c, partition, true, &member);
    if (!k) return;

    const struct fetch_response_partition_data *r =
        sim_client_fetch_committed(a->c, k, partition, a->offset[partition], memory);
    a->reading = partition;
    if (!r)
        sim_client_forget(a->c, partition);
    else if (!lost_power(a))
        a->offset[partition] = committed_each(r, a->offset[partition], count, a);
}

static bool goes_back(const struct auditor *a) {
    return a->c->cluster->tiered.store || a->c->cluster->victim || a->c->roams;
}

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
    bool were_in_sync = cluster_in_sync(a->c->site);
    watch_deletion(&a->c->site->watch, partition, part.offset);
    if (a->c->roams) watch_deletion(&a->c->cluster->linked->standby->watch, partition, part.offset);
    if (!k || sim_client_call(a->c, k, API_DELETE_RECORDS, -1, &request, &response, memory, ANSWER_MS) ||
        response.topics_n != 1 || response.topics[0].partitions_n != 1)
        return;
    int16_t code = sim_client_code(a->c, API_DELETE_RECORDS, response.topics[0].partitions[0].error_code);

    /* The answer does not wait for a replica that is down, although that may be elected next. */
    if (!code && were_in_sync && cluster_in_sync(a->c->site))
        watch_deleted(&a->c->site->watch, partition, part.offset);
    LOG_INFO("sim", "deletes " CLUSTER_TRANSACTIONS "-%d up to %lld: %s", partition, (long long)part.offset,
             kerr_name(code));
}

static bool has_all(const struct auditor *a) {
    const struct client_history *h = &a->c->cluster->history;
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
            client_history_broken(&c->cluster->history,
                                  "H10: %d transactions are committed, and %d and %d numbers are there",
                                  c->cluster->history.counted, a.due[0], a.due[1]);
    }
}
