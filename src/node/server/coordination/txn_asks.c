/* AddPartitionsToTxn to the transaction coordinator on another broker. From version 4 on a request holds many
 * transactions, and says for each whether its partitions must join it or are only checked. Source:
 * AddPartitionsToTxnManager. */
#include "api/add_partitions_to_txn.h"
#include "base/arena.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "kafka/wire/api.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/txn/shard.h"
#include "node/server/coordination/coord_asked.h"

enum { FIRST_VERSION_OF_BROKERS = 4 };

#define ASKED struct add_partitions_to_txn_request_add_partitions_to_txn_transaction
#define ASKED_TOPIC struct add_partitions_to_txn_request_add_partitions_to_txn_topic
#define TXN_RESULT struct add_partitions_to_txn_response_add_partitions_to_txn_result
#define TOPIC_RESULT struct add_partitions_to_txn_response_add_partitions_to_txn_topic_result

static bool fill(const struct txn_add *in, ASKED *t, struct arena *a) {
    const struct txn_partitions *p = in->partitions;
    *t = (ASKED){.transactional_id = in->id,
                 .producer_id = in->producer_id,
                 .producer_epoch = in->epoch,
                 .verify_only = in->verify_only,
                 .topics = arena_calloc(a, (size_t)p->n, sizeof *t->topics)};
    for (; t->topics && t->topics_n < p->n; t->topics_n++) {
        const struct txn_topic *from = &p->at[t->topics_n];
        t->topics[t->topics_n] =
            (ASKED_TOPIC){from->name, from->partitions.at, from->partitions.n}; /* borrowed */
    }
    return t->topics;
}

static const void *build(struct gather_list *waiting, struct gather_list *taken, struct arena *a) {
    size_t n = coord_asked_take(waiting, taken, false);
    struct add_partitions_to_txn_request *q = arena_alloc(a, sizeof *q);
    if (!q) return NULL;
    add_partitions_to_txn_request_init(q);
    q->transactions = arena_calloc(a, n, sizeof *q->transactions);
    if (!q->transactions) return NULL;
    for (struct gathered *g = taken->first; g; g = g->next)
        if (!fill(coord_asked_of(g)->op->request, &q->transactions[q->transactions_n++], a)) return NULL;
    return q;
}

/* ---- the answer ---- */

/* Partitions that are not in the transaction are named; any other error is that of all. */
static bool take_topic(const TOPIC_RESULT *t, struct txn_added *out, struct arena *a) {
    size_t n = (size_t)t->results_by_partition_n;
    struct txn_topic *m = &out->missing.at[out->missing.n];
    char *name = arena_strndup(a, t->name.s, (size_t)t->name.len);
    *m =
        (struct txn_topic){.name = {name, t->name.len}, .partitions.at = arena_calloc(a, n, sizeof(int32_t))};
    if (!name || !m->partitions.at) return false;
    for (size_t i = 0; i < n; i++) {
        int16_t error = t->results_by_partition[i].partition_error_code;
        if (error == KERR_TRANSACTION_ABORTABLE)
            m->partitions.at[m->partitions.n++] = t->results_by_partition[i].partition_index;
        else if (error && (!out->error || out->error == KERR_OPERATION_NOT_ATTEMPTED))
            out->error = error; /* that of the partition for whose sake the others were not attempted */
    }
    out->missing.n += m->partitions.n > 0;
    return true;
}

static struct txn_added *response(const struct coord_asked *x, int16_t error) {
    struct txn_added *out = arena_calloc(x->op->arena, 1, sizeof *out);
    if (out) out->error = error;
    return out;
}

static struct txn_added *read_txn_result(const struct coord_asked *x, const TXN_RESULT *r) {
    struct txn_added *out = response(x, KERR_NONE);
    if (!out) return NULL;
    out->missing.at = arena_calloc(x->op->arena, (size_t)r->topic_results_n, sizeof *out->missing.at);
    bool ok = out->missing.at;
    for (int32_t i = 0; ok && i < r->topic_results_n; i++)
        ok = take_topic(&r->topic_results[i], out, x->op->arena);
    return ok ? out : NULL;
}

static int16_t error_of(int err, const struct add_partitions_to_txn_response *r) {
    if (err == OE_UNSUPPORTED)
        return KERR_NONE; /* a coordinator that cannot verify: the records are taken as they are */
    if (err) return err == OE_NOTFOUND ? KERR_COORDINATOR_NOT_AVAILABLE : KERR_NETWORK_EXCEPTION;
    if (r->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED) return KERR_INVALID_TXN_STATE;
    return r->error_code;
}

static void answered(struct gathered *taken, int err, const void *in) {
    const struct add_partitions_to_txn_response *r = in;
    struct hashmap reported;
    int16_t error = error_of(err, r);
    hashmap_init(&reported, 0); /* as many as were asked for */
    for (int32_t i = 0; !err && !error && i < r->results_by_transaction_n; i++) {
        TXN_RESULT *t = &r->results_by_transaction[i];
        hashmap_put(&reported, t->transactional_id.s, (size_t)t->transactional_id.len, t);
    }
    for (struct gathered *g = taken, *next; g; g = next) {
        struct coord_asked *x = coord_asked_of(g);
        const TXN_RESULT *t = hashmap_get(&reported, x->key.s, (size_t)x->key.len);
        next = g->next;

        const struct txn_added *out;
        coord_lock_arena(x->op);
        if (err || error)
            out = response(x, error);
        else
            out = t ? read_txn_result(x, t) : response(x, KERR_UNKNOWN_SERVER_ERROR);
        coord_unlock_arena(x->op);
        coord_asked_done(x, out);
    }
    hashmap_free(&reported);
}

const struct gather_kind ask_txn_add = {.key = API_ADD_PARTITIONS_TO_TXN,
                                        .at_least = FIRST_VERSION_OF_BROKERS,
                                        .build = build,
                                        .answered = answered};
