/* The answer to a ShareFetch: what the member has acquired, the outcome of its acknowledgements, and where to
 * go for partitions that this node does not lead. Source: KafkaApis.handleShareFetchRequest,
 * ShareSessionContext.updateAndGenerateResponseData. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_REPLY_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_REPLY_H

#include <stdbool.h>

#include "base/kstr.h"

struct request;
struct share_acks;
struct share_context;
struct share_fetch_response;
struct share_take;

struct share_reply {
    struct request *request;
    struct kstr group, member;
    const struct share_context *session;
    struct share_take *take; /* the answer takes over the files of its slices */
    const struct share_acks *acks;
};

/* Network loop. The session remembers the answer. false: it is too large for the request's memory, and holds
 * nothing. */
bool share_reply_fill(const struct share_reply *r, struct share_fetch_response *out);

#endif
