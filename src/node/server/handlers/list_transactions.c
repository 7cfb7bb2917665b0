/* ListTransactions: of all partitions of __transaction_state here. KafkaApis.handleListTransactionsRequest,
 * TransactionStateManager.listTransactionStates. */
#include "node/server/handlers/handlers.h"

#include "api/list_transactions.h"
#include "base/java/re2j.h"
#include "base/log.h"
#include "base/re2.h"
#include "node/coordinator/txn/shard.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/network/security/access.h"

struct list {
    struct txn_list asked;
    struct re2_pattern *pattern; /* NULL: none */
    const char *error;           /* why the pattern is refused */
};

/* Smaller than a subscription, because the coordinator's own thread matches it. */
static const struct re2j_use for_ids = {
    .longest = INT16_MAX,
    .most_elements = 20000,
    .too_large = "it has more than 20000 elements when its counts are multiplied out",
};

static bool matches(void *arg, struct kstr id) { /* coordinator's thread */
    return re2_matches(((const struct list *)arg)->pattern, id.s, (size_t)id.len);
}

static void hide(struct request *r, struct list_transactions_response *out) {
    int32_t n = out->transaction_states_n;
    out->transaction_states_n = 0;
    for (int32_t i = 0; i < n; i++)
        if (access_allowed_found(r, ACL_DESCRIBE, ACL_TRANSACTIONAL_ID,
                                 out->transaction_states[i].transactional_id))
            out->transaction_states[out->transaction_states_n++] = out->transaction_states[i];
}

static void finish(struct request *r) {
    struct list *l = ((struct coord_call *)r->state)->context;
    struct list_transactions_response *out = coord_call_response(r);
    re2_free(l->pattern);
    if (out && access_on(r->node) && r->conn) hide(r, out); /* if its client has gone, nobody reads it */
    if (out) request_finish(r, out);
}

static void ask_coordinators(struct request *r) {
    struct list *l = r->state;
    struct coord_call *call = coord_call_begin(r, COORDINATOR_TXN, 1);
    if (!call) {
        re2_free(l->pattern);
        request_fail(r, "out of memory");
        return;
    }
    call->context = l;
    call->ops[0].api = TXN_API_LIST;
    call->ops[0].request = &l->asked;
    coord_call_send(call, finish);
}

static void compile_pattern(struct request *r) { /* a job, because a large pattern takes long */
    struct list *l = r->state;
    const struct list_transactions_request *in = r->in;
    l->pattern = re2j_compile(in->transactional_id_pattern, &for_ids, &l->error);
}

static void on_compiled(struct request *r) {
    struct list *l = r->state;
    if (!l->pattern) { /* the response has no field for the reason */
        LOG_LIMITED(LOG_INFO, "txn", "ListTransactions from %s: the pattern is refused: %s", request_host(r),
                    l->error);
        request_reject(r, KERR_INVALID_REGULAR_EXPRESSION, NULL);
        return;
    }

    l->asked.matches = matches;
    l->asked.arg = l;
    ask_coordinators(r);
}

void handle_list_transactions(struct request *r, const struct list_transactions_request *in) {
    struct list *l = r->state = request_alloc(r, sizeof *l);
    l->asked.request = in;
    if (in->transactional_id_pattern.len > 0)
        request_run_job(r, NULL, compile_pattern, on_compiled);
    else
        ask_coordinators(r);
}
