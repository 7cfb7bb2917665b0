/* The transactions that partitions know of, from DescribeProducers: active producers, and open transactions.
 * A transaction hangs if no coordinator knows that it is open in this partition, so that it will never end
 * (TransactionsCommand.FindHangingTransactionsCommand, AbortTransactionCommand). */
#include <stdio.h>

#include "api/write_txn_markers.h"
#include "base/io/clock.h"
#include "cli/manage/txn.h"
#include "cli/output.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

enum { MINUTE_MS = 60000, STANDARD_MINUTES = 15 };

static bool add_found(struct admin *a, struct txn_finding *f, const struct txn_found *x) {
    if (f->open_only && (x->p.current_txn_start_offset < 0 || x->p.last_timestamp >= f->before_ms))
        return true;
    if (f->n == f->cap) {
        struct txn_found *more = arena_calloc(&a->arena, (size_t)(f->cap ? 2 * f->cap : 64), sizeof *more);
        if (!more) return false;
        if (f->n) memcpy(more, f->v, (size_t)f->n * sizeof *more);
        f->v = more;
        f->cap = f->cap ? 2 * f->cap : 64;
    }
    f->v[f->n++] = *x;
    return true;
}

static int ask_partition(struct admin *a, struct txn_finding *f, struct kstr topic,
                         const struct metadata_response_metadata_response_partition *m) {
    int32_t index = m->partition_index;
    struct describe_producers_request_topic_request t = {
        .name = topic, .partition_indexes = &index, .partition_indexes_n = 1};
    struct describe_producers_request q = {.topics = &t, .topics_n = 1};
    struct describe_producers_response r;
    const char *name = arena_printf(&a->arena, "%.*s-%d", topic.len, topic.s, index);
    int32_t node = f->replica < 0 ? m->leader_id : f->replica;
    if (node < 0) return cli_fail("%s: no leader", name);
    int status = admin_done(a, admin_send_node(a, node, 0, API_DESCRIBE_PRODUCERS, &q, &r));
    if (status) return status;
    if (r.topics_n != 1 || r.topics[0].partitions_n != 1)
        return cli_fail("%s: the answer is about something else", name);
    const struct describe_producers_response_partition_response *p = &r.topics[0].partitions[0];
    if (p->error_code) return admin_refused(name, p->error_code, p->error_message);
    for (int32_t i = 0; i < p->active_producers_n; i++)
        if (!add_found(a, f, &(struct txn_found){topic, index, node, p->active_producers[i]}))
            return cli_fail("too many producers");
    return 0;
}

static bool has_replica(const struct metadata_response_metadata_response_partition *p, int32_t node) {
    for (int32_t i = 0; i < p->replica_nodes_n; i++)
        if (p->replica_nodes[i] == node) return true;
    return node < 0;
}

int txn_ask_producers(struct admin *a, struct txn_finding *f, const char *name, int64_t partition) {
    char *topic = (char *)(uintptr_t)name;
    struct metadata_response m;
    bool any = false;
    int status = admin_metadata(a, topic ? &topic : NULL, topic ? 1 : 0, &m);
    for (int32_t t = 0; !status && t < m.topics_n; t++) {
        if (m.topics[t].error_code)
            return admin_refused(topic ? topic : "topic", m.topics[t].error_code, KSTR_NULL);
        for (int32_t i = 0; !status && i < m.topics[t].partitions_n; i++) {
            if (partition >= 0 && m.topics[t].partitions[i].partition_index != partition) continue;
            if (!has_replica(&m.topics[t].partitions[i], f->replica)) continue;
            any = true;
            status = ask_partition(a, f, m.topics[t].name, &m.topics[t].partitions[i]);
        }
    }
    if (!status && !any && partition >= 0)
        return cli_fail("%s has no partition %lld", topic, (long long)partition);
    return status;
}

static void print(struct cli *c, const struct txn_finding *f) {
    static const char *const headings[] = {"TOPIC",          "-PARTITION",         "-PRODUCER", "-EPOCH",
                                           "-LAST SEQUENCE", "-COORDINATOR EPOCH", "-OPEN FROM"};

    struct listing l;
    listing_init(&l, headings, 7);
    for (int32_t i = 0; i < f->n; i++) {
        const struct txn_found *x = &f->v[i];
        listing_begin_row(&l);
        listing_str(&l, "topic", x->topic);
        listing_int(&l, "partition", x->partition);
        listing_int(&l, "producer", x->p.producer_id);
        listing_int(&l, "epoch", x->p.producer_epoch);
        listing_int(&l, "last_sequence", x->p.last_sequence);
        json_int(&l.json, "last_timestamp", x->p.last_timestamp);
        listing_int(&l, "coordinator_epoch", x->p.coordinator_epoch);
        json_int(&l.json, "start_offset", x->p.current_txn_start_offset);
        table_add_known(&l.table, x->p.current_txn_start_offset);
    }
    listing_print(&l, c->json);
}

int txn_producers(struct cli *c) {
    struct admin a;
    struct txn_finding f = {.replica = -1};
    int64_t partition = cli_number(c, "partition", 0, INT32_MAX, -1);
    int status = c->failed ? c->failed : 0, begun = admin_begin(c, &a);
    if (!status) status = begun;
    if (!status) status = txn_ask_producers(&a, &f, c->args[0], partition);
    if (!status) print(c, &f);
    admin_end(&a);
    return status;
}

/* ---- hanging ---- */

static bool writes_to(const struct describe_transactions_response_transaction_state *s,
                      const struct txn_found *x) {
    if (s->producer_id != x->p.producer_id) return false;
    for (int32_t t = 0; t < s->topics_n; t++)
        for (int32_t i = 0; kstr_equal(s->topics[t].topic, x->topic) && i < s->topics[t].partitions_n; i++)
            if (s->topics[t].partitions[i] == x->partition) return true;
    return false;
}

/* Does the producer's coordinator know that its transaction is open in this partition? */
static int is_known(struct admin *a, const struct txn_found *x, bool *known) {
    struct list_transactions_response_transaction_state *v;
    struct list_transactions_request q;
    int64_t producer = x->p.producer_id;
    int32_t n, *nodes;
    *known = false;
    list_transactions_request_init(&q);
    q.producer_id_filters = &producer;
    q.producer_id_filters_n = 1;
    int status = txn_ask_list(a, &q, &v, &nodes, &n);
    for (int32_t i = 0; !status && i < n; i++) {
        struct describe_transactions_response_transaction_state *s = NULL;
        status = txn_ask(a, admin_cstr(a, v[i].transactional_id), &s);
        *known |= !status && !s->error_code && writes_to(s, x);
    }
    return status;
}

int txn_keep_hanging(struct admin *a, struct txn_finding *f) {
    int32_t kept = 0;
    int status = 0;
    for (int32_t i = 0; !status && i < f->n; i++) {
        bool known;
        status = is_known(a, &f->v[i], &known);
        if (!status && !known) f->v[kept++] = f->v[i];
    }
    f->n = kept;
    return status;
}

int txn_find_hanging(struct cli *c) {
    struct admin a;
    int64_t minutes = cli_number(c, "older-than", 0, INT32_MAX, STANDARD_MINUTES);
    struct txn_finding f = {
        .replica = -1, .open_only = true, .before_ms = clock_wall_ms() - minutes * MINUTE_MS};
    int status = admin_begin(c, &a);
    if (c->failed) status = c->failed;
    if (!status) status = txn_ask_producers(&a, &f, cli_get(c, "topic"), -1);
    if (!status) status = txn_keep_hanging(&a, &f);
    if (!status) print(c, &f);
    admin_end(&a);
    return status;
}

/* ---- abort ---- */

int txn_send_abort(struct admin *a, const struct txn_found *x) {
    int32_t index = x->partition;
    struct write_txn_markers_request_writable_txn_marker_topic t = {
        .name = x->topic, .partition_indexes = &index, .partition_indexes_n = 1};
    struct write_txn_markers_request_writable_txn_marker m = {
        .producer_id = x->p.producer_id,
        .producer_epoch = (int16_t)x->p.producer_epoch,
        .coordinator_epoch = x->p.coordinator_epoch < 0 ? 0 : x->p.coordinator_epoch,
        .topics = &t,
        .topics_n = 1,
    };
    struct write_txn_markers_request q = {.markers = &m, .markers_n = 1};
    struct write_txn_markers_response r;
    int status = admin_done(a, admin_send_node(a, x->node, 0, API_WRITE_TXN_MARKERS, &q, &r));
    if (status) return status;
    if (r.markers_n != 1 || r.markers[0].topics_n != 1 || r.markers[0].topics[0].partitions_n != 1)
        return cli_fail("the answer is about something else");
    int16_t code = r.markers[0].topics[0].partitions[0].error_code;
    return code ? admin_refused("txn abort", code, KSTR_NULL) : 0;
}

static void show_aborted(const struct cli *c, int64_t partition, int64_t producer) {
    struct json j;
    if (!c->json) {
        printf("%s-%lld: the transaction of producer %lld is aborted\n", c->args[0], (long long)partition,
               (long long)producer);
        return;
    }
    json_init(&j);
    json_open(&j, '{');
    json_text(&j, "topic", c->args[0]);
    json_int(&j, "partition", partition);
    json_int(&j, "producer", producer);
    json_bool(&j, "aborted", true);
    json_close(&j, '}');
    json_print(&j);
}

int txn_abort(struct cli *c) {
    struct admin a;
    struct txn_finding f = {.replica = -1, .open_only = true, .before_ms = INT64_MAX};
    int64_t partition = cli_number(c, "partition", 0, INT32_MAX, -1);
    int64_t start = cli_number(c, "start-offset", 0, INT64_MAX, -1);
    if (c->failed) return c->failed;
    if (partition < 0 || start < 0)
        return cli_wrong_usage("give --partition and --start-offset to identify the transaction");
    const struct txn_found *x = NULL;
    int status = admin_begin(c, &a);
    if (!status) status = txn_ask_producers(&a, &f, c->args[0], partition);
    for (int32_t i = 0; !status && i < f.n; i++)
        if (f.v[i].p.current_txn_start_offset == start) x = &f.v[i];
    if (!status && !x)
        status = cli_fail("%s-%lld has no transaction that is open from offset %lld", c->args[0],
                          (long long)partition, (long long)start);
    if (!status) status = txn_send_abort(&a, x);
    if (!status) show_aborted(c, partition, x->p.producer_id);
    admin_end(&a);
    return status;
}

const struct cli_option txn_producers_options[] = {
    {'p', "partition", "N", "only this partition"},
    {0},
};
const struct cli_option txn_hanging_options[] = {
    {'t', "topic", "TOPIC", "only in this topic", NULL, HINT_TOPIC},
    {0, "older-than", "MINUTES", "minutes without a write (15: transaction.max.timeout.ms)"},
    {0},
};
const struct cli_option txn_abort_options[] = {
    {'p', "partition", "N", "the partition"},
    {0, "start-offset", "OFFSET", "the transaction's first offset"},
    {0},
};
