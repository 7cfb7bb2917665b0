/* Notes resets of offsets in the audit log. Kafka has no request for a reset: it is an OffsetCommit from a
 * client that is no member of the group, just like the commit of a consumer that uses assign(). For each
 * partition of such a request, the first row that fits decides:
 *
 *   the offset stays as it is                                              no entry
 *   it goes back                                                           an entry
 *   the client id is that of a tool for administration                     an entry
 *   it has a leader epoch, and the group has never had members             no entry
 *   it follows this connection's own commit of the last ten minutes        no entry
 *   anything else                                                          an entry
 *
 * Loop thread. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_RESETS_H
#define OTTLA_NODE_SERVER_COORDINATION_RESETS_H

#include "api/offset_commit.h"
#include "node/server/coordination/coord_call.h"

static inline bool commit_may_be_reset(const struct offset_commit_request *in) {
    return in->generation_id_or_member_epoch < 0;
}

/* Before such a commit goes to the coordinator: asks for the offsets that it replaces. false: no memory. */
bool resets_prepare(struct request *r, struct coord_op *commit);
/* When it has come back with a response. */
void resets_audit(struct request *r, const struct coord_op *commit);

#endif
