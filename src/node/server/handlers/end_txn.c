/* EndTxn: commits or aborts. From version 5 on the client uses transaction version 2, and the answer has the
 * epoch of its next transaction. KafkaApis.handleEndTxnRequest. */
#include "node/server/handlers/handlers.h"

#include "api/end_txn.h"
#include "node/coordinator/txn/shard.h"
#include "node/server/control/producer_ids.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/network/connection.h"
#include "node/server/network/quirks.h"
#include "node/server/node.h"
#include "node/server/partitions/own_append.h"

enum { FIRST_VERSION_WITH_FENCED = 2, FIRST_VERSION_THAT_BUMPS = 5 };

static void answer(struct request *r, const struct txn_ended *e) {
    struct end_txn_response *out = request_alloc(r, sizeof *out);
    end_txn_response_init(out);
    out->error_code = e->error;
    out->producer_id = e->producer_id;
    out->producer_epoch = e->epoch;
    if (r->version < FIRST_VERSION_WITH_FENCED && e->error == KERR_PRODUCER_FENCED)
        out->error_code = KERR_INVALID_PRODUCER_EPOCH;
    request_finish(r, out);
}

static void answer_from_coordinator(struct request *r) { answer(r, coord_call_response(r)); }

static void on_flushed(void *request, int64_t next, int err) { /* any thread */
    struct request *r = request;
    struct txn_ended *e = coord_call_response(r);
    if (err) e->error = KERR_NOT_COORDINATOR;
    request_resume(r, answer_from_coordinator);
}

static void finish(struct request *r) {
    const struct coord_call *call = r->state;
    const struct txn_end *asked = call->ops[0].request;
    struct txn_ended *e = coord_call_response(r);
    if (!e) return;
    if (r->conn) e->error = quirk_transaction_ended(r->conn, asked->producer_id, asked->commit, e->error);
    if (!e->is_durable) {
        answer(r, e);
        return;
    }

    const struct coordinators *all = r->node->coordinators;
    own_await_disk(r->node, coordinators_topic(all, COORDINATOR_TXN),
                   coord_partition_of(coordinators_get(all, COORDINATOR_TXN), asked->id), on_flushed, r);
}

static void call_coordinator(struct request *r) {
    coord_call_one(r, COORDINATOR_TXN, TXN_API_END, r->state, NULL, finish);
}

void handle_end_txn(struct request *r, const struct end_txn_request *in) {
    if (r->conn) quirk_transaction_ends(r->conn);
    if (in->transactional_id.len <= 0) {
        answer(r, &(struct txn_ended){.error = KERR_INVALID_REQUEST, .epoch = -1, .producer_id = -1});
        return;
    }
    struct txn_end *e = request_alloc(r, sizeof *e);
    *e = (struct txn_end){.id = in->transactional_id,
                          .producer_id = in->producer_id,
                          .epoch = in->producer_epoch,
                          .client_version = r->version >= FIRST_VERSION_THAT_BUMPS ? 2 : 0,
                          .commit = in->committed};
    r->state = e;
    if (in->producer_epoch >= INT16_MAX - 1)
        producer_ids_ensure(r, call_coordinator); /* the epoch is used up: the coordinator needs a new id */
    else
        call_coordinator(r);
}
