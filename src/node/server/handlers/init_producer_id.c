/* InitProducerId: an idempotent producer gets a new producer id with epoch 0; for a transactional one the
 * transaction coordinator answers. KafkaApis.handleInitProducerIdRequest. */
#include "node/server/handlers/handlers.h"

#include "api/init_producer_id.h"
#include "node/coordinator/txn/shard.h"
#include "node/server/control/producer_ids.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/audited.h"

enum { FIRST_VERSION_WITH_FENCED = 4 };

static void answer(struct request *r, int16_t error, int64_t id) {
    struct init_producer_id_response *out = request_alloc(r, sizeof *out);
    init_producer_id_response_init(out);
    out->error_code = error;
    out->producer_id = id;
    out->producer_epoch = error ? -1 : 0;
    request_finish(r, out);
}

static void answer_with_id(struct request *r, int64_t id) {
    answer(r, id < 0 ? KERR_COORDINATOR_LOAD_IN_PROGRESS : KERR_NONE, id);
}

static void finish(struct request *r) {
    struct init_producer_id_response *out = coord_call_response(r);
    if (!out) return;
    if (r->version < FIRST_VERSION_WITH_FENCED && out->error_code == KERR_PRODUCER_FENCED)
        out->error_code = KERR_INVALID_PRODUCER_EPOCH;
    request_finish(r, out);
}

static void call_coordinator(struct request *r) {
    coord_call_one(r, COORDINATOR_TXN, TXN_API_INIT, r->state, NULL, finish);
}

/* 0, or the error. A client that may write to any topic may do so idempotently. */
static int16_t check_rights(struct request *r, const struct init_producer_id_request *in) {
    struct kstr id = in->transactional_id;
    if (id.len < 0)
        return access_any(r, ACL_WRITE, ACL_TOPIC) ||
                       access_allowed_needed(r, ACL_IDEMPOTENT_WRITE, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME))
                   ? KERR_NONE
                   : KERR_CLUSTER_AUTHORIZATION_FAILED;
    bool allowed = access_allowed(r, ACL_WRITE, ACL_TRANSACTIONAL_ID, id) &&
                   (!in->enable2_pc || access_allowed(r, ACL_TWO_PHASE_COMMIT, ACL_TRANSACTIONAL_ID, id));
    return allowed ? KERR_NONE : KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

void handle_init_producer_id(struct request *r, const struct init_producer_id_request *in) {
    int16_t denied = check_rights(r, in);
    if (denied) {
        answer(r, denied, -1);
    } else if ((in->producer_id == -1) != (in->producer_epoch == -1)) {
        answer(r, KERR_INVALID_REQUEST, -1);
    } else if (in->transactional_id.len == 0) {
        answer(r, KERR_INVALID_REQUEST, -1);
    } else if (in->transactional_id.len < 0) {
        producer_ids_next(r, answer_with_id);
    } else {
        request_audit_fence(r, in);
        r->state = (void *)(uintptr_t)in;
        producer_ids_ensure(r, call_coordinator); /* the coordinator may need one */
    }
}
