/* DescribeTransactions: each id at its coordinator. KafkaApis.handleDescribeTransactionsRequest. */
#include "node/server/handlers/handlers.h"

#include "api/describe_transactions.h"
#include "node/coordinator/txn/shard.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/network/security/access.h"

static void hide_topics(struct request *r, struct describe_transactions_response_transaction_state *s) {
    int32_t n = s->topics_n;
    s->topics_n = 0;
    for (int32_t i = 0; i < n; i++)
        if (access_allowed_found(r, ACL_DESCRIBE, ACL_TOPIC, s->topics[i].topic))
            s->topics[s->topics_n++] = s->topics[i];
}

static void finish(struct request *r) {
    struct coord_call *call = r->state;
    struct describe_transactions_response *out = call->context;
    for (int32_t i = 0; i < call->n; i++) {
        struct describe_transactions_response_transaction_state *s = (void *)(uintptr_t)call->ops[i].response;
        if (!s) {
            request_fail(r, "out of memory");
            return;
        }
        if (access_on(r->node) && r->conn) hide_topics(r, s); /* if its client has gone, nobody reads it */
        out->transaction_states[out->transaction_states_n++] = *s;
    }
    request_finish(r, out);
}

void handle_describe_transactions(struct request *r, const struct describe_transactions_request *in) {
    struct describe_transactions_response *out = request_alloc(r, sizeof *out);
    describe_transactions_response_init(out);
    if (in->transactional_ids_n <= 0) {
        request_finish(r, out);
        return;
    }
    out->transaction_states =
        request_array(r, (size_t)in->transactional_ids_n, sizeof *out->transaction_states);
    struct coord_call *call =
        out->transaction_states ? coord_call_begin(r, COORDINATOR_TXN, in->transactional_ids_n) : NULL;
    if (!call) {
        request_fail(r, "out of memory");
        return;
    }
    call->context = out;
    for (int32_t i = 0; i < call->n; i++) {
        call->ops[i].api = TXN_API_DESCRIBE;
        call->ops[i].request = &in->transactional_ids[i];
    }
    coord_call_send(call, finish);
}
