/* The offsets show where records are held back. The leader reports which producer holds them, and the
 * coordinators report its transactional id. */
#include "client/diagnosis/held_back.h"

#include "base/io/clock.h"
#include "client/admin/offsets.h"
#include "client/admin/send.h"
#include "client/admin/transactions.h"
#include "client/text/words.h"

enum { TIMEOUT_MS = 2000 };

/* ---- asking ---- */

/* Returns the leader of h->partition; -1: nothing is held back. */
static int32_t ask_offsets(struct admin *a, int32_t partition, struct held_back *h) {
    struct metadata_response meta;
    int all, n = 0;
    if (admin_metadata(a, (char *const[]){(char *)h->topic.s}, 1, &meta)) return -1;
    struct offset_at *ends = offsets_of_topics(a, &meta, OFFSET_LATEST, &all);
    for (int i = 0; ends && i < all; i++)
        if (partition < 0 || ends[i].partition == partition) ends[n++] = ends[i];

    /* The ends come first, or records that arrive in between would seem to be held back. */
    if (!n || offsets_try(a, ends, n)) return -1;
    struct offset_at *stable = arena_memdup(&a->arena, ends, (size_t)n * sizeof *ends);
    for (int i = 0; stable && i < n; i++)
        if (ends[i].error) stable[i].leader = -1;
    if (!stable || offsets_ask(a, stable, n, true)) return -1;

    int32_t leader = -1;
    int64_t most = 0;
    for (int i = 0; i < n; i++) {
        if (stable[i].error || stable[i].offset < 0 || stable[i].offset >= ends[i].offset) continue;
        int64_t records = ends[i].offset - stable[i].offset;
        h->records += records;
        h->partitions++;
        if (records <= most) continue;

        most = records;
        leader = stable[i].leader;
        h->partition = stable[i].partition;
        h->offset = stable[i].offset;
    }
    return leader;
}

static void ask_producer(struct admin *a, int32_t leader, struct held_back *h) {
    struct describe_producers_request_topic_request topic = {
        .name = h->topic, .partition_indexes = &h->partition, .partition_indexes_n = 1};
    struct describe_producers_request q = {.topics = &topic, .topics_n = 1};
    struct describe_producers_response r;
    if (admin_send_node(a, leader, TIMEOUT_MS, API_DESCRIBE_PRODUCERS, &q, &r)) return;
    if (r.topics_n != 1 || r.topics[0].partitions_n != 1) return;

    /* It begins before the stable offset if retention has deleted its first records. */
    const struct describe_producers_response_partition_response *p = r.topics[0].partitions;
    for (int32_t i = 0; i < p->active_producers_n; i++) {
        int64_t start = p->active_producers[i].current_txn_start_offset;
        if (start >= 0 && start <= h->offset) h->producer_id = p->active_producers[i].producer_id;
    }
}

static void ask_coordinator(struct admin *a, int32_t node, struct held_back *h) {
    struct list_transactions_request list;
    struct list_transactions_response listed;
    list_transactions_request_init(&list);
    list.producer_id_filters = &h->producer_id;
    list.producer_id_filters_n = 1;
    if (admin_send_node(a, node, TIMEOUT_MS, API_LIST_TRANSACTIONS, &list, &listed)) return;
    if (listed.transaction_states_n != 1) return;

    struct describe_transactions_request q = {
        .transactional_ids = &listed.transaction_states->transactional_id, .transactional_ids_n = 1};
    struct describe_transactions_response r;
    if (admin_send_node(a, node, TIMEOUT_MS, API_DESCRIBE_TRANSACTIONS, &q, &r)) return;
    const struct txn_found place = {h->topic, h->partition, .p.producer_id = h->producer_id};
    if (r.transaction_states_n != 1 || !txn_writes_to(r.transaction_states, &place)) return;

    int64_t now = clock_wall_ms(), start_ms = r.transaction_states->transaction_start_time_ms;
    h->id = r.transaction_states->transactional_id;
    h->open_ms = start_ms >= 0 && start_ms < now ? now - start_ms : 0;
    h->timeout_ms = r.transaction_states->transaction_timeout_ms;
}

const struct held_back *held_back_ask(struct admin *a, const char *topic, int32_t partition) {
    struct held_back h = {
        .topic = kstr_of(admin_cstr(a, kstr_of(topic))), .producer_id = -1, .id = KSTR_NULL};

    /* This only adds to an answer, and must not turn it into a failure. */
    void (*fail)(struct admin *, const char *) = a->fail;
    a->fail = admin_ignore_failure;
    int32_t leader = ask_offsets(a, partition, &h);
    a->fail = fail;
    if (leader < 0) return NULL;

    const int32_t *nodes;
    int nodes_n;
    ask_producer(a, leader, &h);
    if (h.producer_id >= 0 && !admin_try_nodes(a, &nodes, &nodes_n))
        for (int i = 0; i < nodes_n && h.id.len < 0; i++) ask_coordinator(a, nodes[i], &h);
    return arena_memdup(&a->arena, &h, sizeof h);
}

/* ---- words ---- */

static const char *or_nothing(const char *text) { return text ? text : ""; }

static const char *name_transaction(struct admin *a, const struct held_back *h) {
    char time[DURATION_TEXT];
    if (h->producer_id < 0) return "an open transaction";
    if (h->id.len < 0)
        return arena_printf(&a->arena, "an open transaction of producer %lld", (long long)h->producer_id);
    return arena_printf(&a->arena, "transaction '%s' (producer %lld, open for %s)", admin_cstr(a, h->id),
                        (long long)h->producer_id, format_duration(time, h->open_ms));
}

const char *held_back_sentence(struct admin *a, const struct held_back *h) {
    char records[COUNT_TEXT];
    const char *transaction = or_nothing(name_transaction(a, h));
    format_count(records, h->records, "record");

    if (h->partitions == 1)
        return or_nothing(arena_printf(&a->arena, "%s holds back %s of %s:%d, from offset %lld on",
                                       transaction, records, h->topic.s, h->partition, (long long)h->offset));
    return or_nothing(arena_printf(
        &a->arena, "%s in %d partitions are held back, the most in %s:%d from offset %lld on, by %s", records,
        h->partitions, h->topic.s, h->partition, (long long)h->offset, transaction));
}

const char *held_back_fix(struct admin *a, const struct held_back *h) {
    char time[DURATION_TEXT];
    if (h->id.len < 0)
        return or_nothing(
            arena_printf(&a->arena,
                         "consumers with read_committed wait until it ends; `ottla txn find-hanging --topic "
                         "%s --older-than 0` lists it if no coordinator will end it",
                         format_shell_word(&a->arena, h->topic)));
    return or_nothing(
        arena_printf(&a->arena,
                     "consumers with read_committed wait until it ends, or times out after %s; if its "
                     "producer is permanently gone, discard its records with `ottla txn terminate %s`",
                     format_duration(time, h->timeout_ms), format_shell_word(&a->arena, h->id)));
}
