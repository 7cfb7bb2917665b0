/* AddPartitionsToTxn: of one transaction, from a client (up to version 3); of many, from brokers, which may
 * also only ask (from version 4). A partition that does not exist fails its whole transaction.
 * KafkaApis.handleAddPartitionsToTxnRequest. */
#include "kafka/config/topic_name.h"
#include "node/server/handlers/handlers.h"

#include "api/add_partitions_to_txn.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/txn/shard.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/network/security/rights.h"
#include "node/server/partitions/asked_partition.h"

enum { FIRST_VERSION_WITH_FENCED = 2, FIRST_VERSION_OF_BROKERS = 4, TRANSACTIONS_MAX = 100000 };

/* One transaction of the request. */
struct txn_asked {
    struct txn_add add;
    struct txn_partitions partitions, denied; /* owned */
    const struct add_partitions_to_txn_request_add_partitions_to_txn_topic *topics;
    int32_t topics_n;
    int16_t error; /* fails the whole transaction, without further checks */
    bool refused;  /* some do not exist, or are denied: the coordinator is not asked */
    int32_t op;    /* its index in the call's ops; −1: none */
};

struct add {
    struct txn_asked *txns;
    int32_t n, ops;
    struct add_partitions_to_txn_response out;
};

static bool exists(const struct image *i, struct kstr topic, int32_t partition) {
    const struct topic *t = image_topic_by_name(i, topic.s ? topic.s : "", (size_t)topic.len);
    return t && topic_partition(t, partition);
}

/* Brokers add what clients were allowed to. */
static bool may_write(struct request *r, const struct asked_partition *first,
                      const struct asked_partition *end) {
    struct kstr topic = first->topic;
    int32_t n = 1;
    if (r->version >= FIRST_VERSION_OF_BROKERS) return true;
    while (first + n < end && asked_same_topic(first, first + n)) n++;
    return !topic_name_is_internal(topic.s, (size_t)topic.len) &&
           !rights_on_topic(r, ACL_WRITE, NULL, topic, n);
}

/* In their order, so that each finds its place after the others. False: no memory. */
static bool collect_partitions(struct request *r, struct txn_asked *t) {
    const struct image *image = request_image(r);
    size_t n = 0, total = 0;
    bool may = true;
    for (int32_t i = 0; i < t->topics_n; i++) total += (size_t)t->topics[i].partitions_n;
    struct asked_partition *asked = request_array(r, total, sizeof *asked);
    if (!asked) return false;
    for (int32_t i = 0; i < t->topics_n; i++)
        for (int32_t k = 0; k < t->topics[i].partitions_n; k++)
            asked[n++] =
                (struct asked_partition){.topic = t->topics[i].name, .partition = t->topics[i].partitions[k]};
    asked_sort(asked, n);
    for (size_t i = 0; i < n; i++) {
        if (!i || !asked_same_topic(&asked[i - 1], &asked[i])) may = may_write(r, &asked[i], asked + n);
        if (!may) txn_partitions_add(&t->denied, asked[i].topic, asked[i].partition);
        t->refused |= !may || !exists(image, asked[i].topic, asked[i].partition);
        txn_partitions_add(&t->partitions, asked[i].topic, asked[i].partition);
    }
    t->add.partitions = &t->partitions;
    return true;
}

static int16_t error_of(struct request *r, const struct txn_asked *t, const struct txn_added *a,
                        struct kstr topic, int32_t partition) {
    if (t->error) return t->error;
    if (txn_partitions_has(&t->denied, topic, partition)) return KERR_TOPIC_AUTHORIZATION_FAILED;
    if (t->refused)
        return exists(request_image(r), topic, partition) ? KERR_OPERATION_NOT_ATTEMPTED
                                                          : KERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (!a) return KERR_UNKNOWN_SERVER_ERROR;
    if (r->version < FIRST_VERSION_WITH_FENCED && a->error == KERR_PRODUCER_FENCED)
        return KERR_INVALID_PRODUCER_EPOCH;
    if (!a->error && txn_partitions_has(&a->missing, topic, partition)) return KERR_TRANSACTION_ABORTABLE;
    return a->error;
}

/* What the coordinator was asked for is answered as it was asked for; what was refused or verified, each
 * partition once (AddPartitionsToTxnRequest.errorResponseForTransaction, AddPartitionsToTxnResponse). */
static struct add_partitions_to_txn_response_add_partitions_to_txn_topic_result *results(
    struct request *r, const struct txn_asked *t, const struct txn_added *a, int32_t *n) {
    bool once = t->refused || t->add.verify_only;
    const struct txn_partitions *p = &t->partitions;
    *n = once ? p->n : t->topics_n;
    struct add_partitions_to_txn_response_add_partitions_to_txn_topic_result *all =
        request_array(r, (size_t)*n + 1, sizeof *all);
    for (int32_t i = 0; all && i < *n; i++) {
        struct kstr name = once ? p->at[i].name : t->topics[i].name;
        const int32_t *partitions = once ? p->at[i].partitions.at : t->topics[i].partitions;
        int32_t count = once ? p->at[i].partitions.n : t->topics[i].partitions_n;
        char *copy = arena_strndup(&r->arena, name.s, (size_t)name.len);
        all[i].results_by_partition =
            request_array(r, (size_t)count + 1, sizeof *all[i].results_by_partition);
        if (!copy || !all[i].results_by_partition) return NULL;
        all[i].name = (struct kstr){copy, name.len};
        all[i].results_by_partition_n = count;
        for (int32_t k = 0; k < count; k++) {
            all[i].results_by_partition[k].partition_index = partitions[k];
            all[i].results_by_partition[k].partition_error_code = error_of(r, t, a, name, partitions[k]);
        }
    }
    return all;
}

static bool fill(struct request *r, struct add *x, const struct coord_call *call) {
    bool old = r->version < FIRST_VERSION_OF_BROKERS;
    x->out.results_by_transaction = request_array(r, (size_t)x->n + 1, sizeof *x->out.results_by_transaction);
    if (!x->out.results_by_transaction) return false;
    for (int32_t i = 0; i < x->n; i++) {
        struct txn_asked *t = &x->txns[i];
        int32_t n;
        struct add_partitions_to_txn_response_add_partitions_to_txn_topic_result *topics =
            results(r, t, t->op >= 0 ? call->ops[t->op].response : NULL, &n);
        if (!topics) return false;
        if (old) {
            x->out.results_by_topic_v3_and_below = topics;
            x->out.results_by_topic_v3_and_below_n = n;
            continue;
        }
        struct add_partitions_to_txn_response_add_partitions_to_txn_result *o =
            &x->out.results_by_transaction[x->out.results_by_transaction_n++];
        o->transactional_id = t->add.id;
        o->topic_results = topics;
        o->topic_results_n = n;
    }
    if (old) x->out.results_by_transaction_n = 0;
    return true;
}

static void answer(struct request *r, struct add *x, const struct coord_call *call, bool ok) {
    ok = ok && fill(r, x, call);
    for (int32_t i = 0; i < x->n; i++) {
        txn_partitions_free(&x->txns[i].partitions);
        txn_partitions_free(&x->txns[i].denied);
    }
    if (ok)
        request_finish(r, &x->out);
    else
        request_fail(r, "out of memory");
}

static void finish(struct request *r) {
    struct coord_call *call = r->state;
    answer(r, call->context, call, true);
}

static void send(struct request *r, struct add *x) {
    bool ok = true;
    for (int32_t i = 0; ok && i < x->n; i++) {
        struct txn_asked *t = &x->txns[i];
        ok = t->error || collect_partitions(r, t);
        t->op = t->error || t->refused ? -1 : x->ops++;
    }
    struct coord_call *call = ok && x->ops ? coord_call_begin(r, COORDINATOR_TXN, x->ops) : NULL;
    if (!call) {
        answer(r, x, NULL, ok && !x->ops); /* every one is refused, or there is no memory */
        return;
    }
    call->context = x;
    for (int32_t i = 0; i < x->n; i++)
        if (x->txns[i].op >= 0) {
            call->ops[x->txns[i].op].api = TXN_API_ADD;
            call->ops[x->txns[i].op].request = &x->txns[i].add;
        }
    coord_call_send(call, finish);
}

static bool take_client(struct request *r, struct add *x, const struct add_partitions_to_txn_request *in) {
    x->txns = request_array(r, 1, sizeof *x->txns);
    if (!x->txns) return false;
    x->n = 1;
    bool may = access_allowed(r, ACL_WRITE, ACL_TRANSACTIONAL_ID, in->v3_and_below_transactional_id);
    x->txns[0] = (struct txn_asked){
        .add = {.id = in->v3_and_below_transactional_id,
                .producer_id = in->v3_and_below_producer_id,
                .epoch = in->v3_and_below_producer_epoch},
        .error = may ? KERR_NONE : KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        .topics = in->v3_and_below_topics,
        .topics_n = in->v3_and_below_topics_n,
    };
    return true;
}

static bool take_brokers(struct request *r, struct add *x, const struct add_partitions_to_txn_request *in) {
    x->txns = request_array(r, (size_t)in->transactions_n + 1, sizeof *x->txns);
    if (!x->txns) return false;
    x->n = in->transactions_n;
    for (int32_t i = 0; i < x->n; i++) {
        const struct add_partitions_to_txn_request_add_partitions_to_txn_transaction *t =
            &in->transactions[i];
        x->txns[i] = (struct txn_asked){
            .add = {.id = t->transactional_id,
                    .producer_id = t->producer_id,
                    .epoch = t->producer_epoch,
                    .client_version = 2,
                    .verify_only = t->verify_only},
            .topics = t->topics,
            .topics_n = t->topics_n,
        };
    }
    return true;
}

void handle_add_partitions_to_txn(struct request *r, const struct add_partitions_to_txn_request *in) {
    struct add *x = request_alloc(r, sizeof *x);
    bool old = r->version < FIRST_VERSION_OF_BROKERS;
    add_partitions_to_txn_response_init(&x->out);
    if (!old && in->transactions_n > TRANSACTIONS_MAX) {
        request_fail(r, "too many transactions");
        return;
    }
    if (!old && !access_cluster(r, ACL_CLUSTER_ACTION)) {
        x->out.error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;
        request_finish(r, &x->out);
    } else if (!(old ? take_client(r, x, in) : take_brokers(r, x, in)))
        request_fail(r, "out of memory");
    else if (!x->n)
        request_finish(r, &x->out);
    else
        send(r, x);
}
