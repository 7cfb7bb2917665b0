/* Sends the quorum's requests: each peer has a channel of its own, which returns the answer, or the fact that
 * there is none. Control thread. Source: KafkaNetworkChannel. */
#ifndef OTTLA_NODE_SERVER_CONTROL_QUORUM_H
#define OTTLA_NODE_SERVER_CONTROL_QUORUM_H

#include "node/cluster/raft/convert.h"

struct loop;
struct quorum;
struct channel_traffic;
struct client_security;
struct workers;

struct quorum_options {
    struct loop *loop;
    struct workers *workers;
    struct client_security *security; /* client/channel.h */
    struct channel_traffic *traffic;  /* likewise */
    struct raft_names names;          /* borrowed */
    int request_timeout_ms;           /* controller.quorum.request.timeout.ms */
    /* The answer to that ticket. If there is none, top_error is BROKER_NOT_AVAILABLE, REQUEST_TIMED_OUT,
     * UNSUPPORTED_VERSION or UNKNOWN_SERVER_ERROR. Never called from within quorum_send. */
    void (*answered)(void *ctx, uint64_t ticket, const struct raft_response *p);
    void *ctx;
};

struct quorum *quorum_create(const struct quorum_options *o);
/* No answers are delivered any more. */
void quorum_destroy(struct quorum *q); /* NULL is allowed */
/* There is exactly one answer to each. */
void quorum_send(struct quorum *q, uint64_t ticket, const struct raft_peer *peer,
                 const struct raft_request *request);

#endif
