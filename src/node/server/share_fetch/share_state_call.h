/* How the handlers of the five share-state APIs ask the share coordinator: one request for each share
 * partition, and the responses in the same order. Source: ShareCoordinatorService. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_STATE_CALL_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_STATE_CALL_H

#include "node/coordinator/share/state.h"
#include "node/server/coordination/coord_call.h"

/* Makes room for n share partitions of a group. Fill each with share_state_call_at(), then send. NULL: no
 * memory; request_fail was called. */
struct coord_call *share_state_call_begin(struct request *r, enum share_state_api api, int32_t n);
struct share_state_request *share_state_call_at(struct coord_call *c, int32_t i);
/* Like share_state_call_send, but reaches the coordinator on any broker, and tries again for a while if it is
 * not available (its topic is being created, its partition loads or moves), as the reference's persister does
 * for its own requests. */
bool share_state_call_send_with_retries(struct coord_call *c, void (*finish)(struct request *r));
/* Sets the key of each; false: no memory, request_fail was called. */
bool share_state_call_send(struct coord_call *c, void (*finish)(struct request *r));
/* In finish: the i-th response. NULL: no memory, call request_fail. */
const struct share_state_response *share_state_call_response(const struct coord_call *c, int32_t i);
/* What an answer says about a share partition. */
struct share_state_answer {
    const struct share_state_request *asked;
    const struct share_state_response *got;
    bool new_topic; /* its topic differs from that of the previous one */
};
/* In finish: all of them, ordered by topic and partition; if a share partition was requested twice, the later
 * one. NULL: no memory, call request_fail. */
const struct share_state_answer *share_state_call_answers(const struct coord_call *c, int32_t *n);

#endif
