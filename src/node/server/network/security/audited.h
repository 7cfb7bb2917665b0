/* How requests get into the audit log (observe/audit/audit_log.h). Changes of the metadata need none of this
 * but the actor: control/control.c notes them. Loop thread. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_AUDITED_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_AUDITED_H

#include "node/server/network/request.h"
#include "node/server/observe/audit/state.h"

struct init_producer_id_request;
struct write_txn_markers_request;

/* The client, also of a forwarded request; or the visitor for whom a service acts (kafka/wire/origin.h). It
 * lives as long as the request, even if the client goes. */
struct actor request_actor(struct request *r);
/* changes_begin with that actor. */
struct changes *request_changes(struct request *r, enum audit_file file);

/* For a handler of an API that audited.c knows: what the response confirms will be noted. `in` is the decoded
 * request. */
void request_audit(struct request *r, const void *in);
/* The same, but only if an operator has sent the request, and not a coordinator or a producer. */
void request_audit_markers(struct request *r, const struct write_txn_markers_request *in);
void request_audit_fence(struct request *r, const struct init_producer_id_request *in);
/* request.c calls it when such a request has its response. */
void request_audit_response(struct request *r);

/* ---- Produce into ottla's own topics, and into Kafka's internal ones ---- */

struct audited_write {
    struct changes *changes;
    uint64_t once; /* not 0: only the first write with this hash is recorded */
};

/* Is a write into this topic recorded? If so, sets *id as struct state_write has it. For any other topic it
 * costs a few comparisons. */
bool request_audits_topic(struct request *r, struct kstr topic, enum state_topic_id *id);
/* While the request's bytes are still there. The write must be ended. */
struct audited_write audited_write_begin(struct request *r, const struct state_write *write);
void audited_write_end(struct request *r, struct audited_write write, enum changes_outcome outcome);

#endif
