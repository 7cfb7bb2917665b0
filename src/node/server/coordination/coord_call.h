/* How a handler asks a coordinator: the operations travel inside the handler's request and come back on its
 * loop. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_COORD_CALL_H
#define OTTLA_NODE_SERVER_COORDINATION_COORD_CALL_H

#include <stdint.h>

#include "kafka/wire/acl.h"
#include "node/coordinator/group/shard.h"
#include "node/coordinator/runtime/coord.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/network/request.h"

/* n operations, which are all done before the request continues. In the request's arena, as r->state. */
struct coord_call {
    struct request *request;
    void (*finish)(struct request *r);
    void *context; /* the handler's own */
    enum coordinator_kind kind;
    int32_t n, left; /* left: changed only by the ops' `done`, which never run at the same time */
    struct coord_op ops[];
};

/* Makes room for n operations; set api and request of each, then send. NULL: no memory (request_fail). */
struct coord_call *coord_call_begin(struct request *r, enum coordinator_kind kind, int32_t n);
/* The sender needs this right to the group of operation i. Without it the operation will not be sent, and its
 * response is the error. */
bool coord_call_may(struct coord_call *c, int32_t i, enum acl_operation op);
/* Network loop; n > 0. finish runs on the request's loop; an operation's response may be NULL (no memory). */
void coord_call_send(struct coord_call *c, void (*finish)(struct request *r));
/* Like coord_call_send, but the coordinator may be another broker: for questions of this node itself
 * (node/server/coordination/coord_asks.h). */
void coord_call_ask(struct coord_call *c, void (*finish)(struct request *r));
/* One operation; `context` becomes that of the call. finish gets its response with coord_call_response. */
void coord_call_one(struct request *r, enum coordinator_kind kind, int api, const void *in, void *context,
                    void (*finish)(struct request *r));
/* The only operation's response, writable. NULL: no memory, request_fail was called. */
void *coord_call_response(struct request *r);

/* The request of a member, which needs READ on the group. finish NULL: its response becomes the answer. */
void group_call_member(struct request *r, enum group_api api, const void *in,
                       void (*finish)(struct request *r));

#endif
