/* Client quotas along the way of a request. Its usage is recorded. A client above its limit gets its answer
 * at once, together with the time for which it should be silent, and is not read from for that time (KIP-124,
 * 219, 599). Reference: KafkaApis, RequestHandlerHelper.
 *
 * The bytes of a Produce count when it begins, those of a Fetch when its answer is built. The time that a
 * request takes on the loop counts for all requests except those with acks=0 and those between brokers. A
 * Fetch above its limit is answered without records, and its bytes are not charged.
 *
 * Loop thread, unless stated otherwise. Nothing here is called while no quota is set (throttle_on). */
#ifndef OTTLA_NODE_SERVER_NETWORK_THROTTLE_H
#define OTTLA_NODE_SERVER_NETWORK_THROTTLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/quota/quotas.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

struct connection;
struct image;
struct net;
struct request;
struct throttle; /* a connection's state; NULL until a quota is set */

/* One bit for each enum quota_type; almost always 0. Any thread. */
static inline uint32_t throttle_on(const struct node *n) { return quotas_set(&n->network->quotas); }

/* Before and after the handler of a request. bytes: of its frame. */
void throttle_begin(struct request *r, size_t bytes);
void throttle_handled(struct request *r);
/* The request is done: its time counts. r->throttle_ms becomes the longest delay that any of its quotas asks
 * for, is written into the answer, and the connection is silenced. */
void throttle_finish(struct request *r);
/* Writes the request's throttle_ms into its answer, unless that already has a longer one. */
void throttle_tell(struct request *r);
/* Have quotas changed since the connection's last request? */
bool throttle_is_outdated(const struct connection *c);
/* Time of the loop that belongs to no single request of the connection: writing, sending. throttle_clock: the
 * time now, or 0 when it is not needed. */
int64_t throttle_clock(const struct connection *c);
void throttle_spent(struct connection *c, int64_t since);

/* Fetch: the most that may be read at once; and whether an answer of this many bytes must be sent without
 * records. */
int32_t throttle_fetch_most(struct request *r);
bool throttle_fetch(struct request *r, size_t bytes);
/* ShareFetch: an answer of this many bytes is sent as it is, because its records already belong to the
 * member. (The reference leaves them out, and no member gets them until their locks end.) */
void throttle_share_fetch(struct request *r, size_t bytes);

/* A connection closes. NULL: does nothing. */
void throttle_free(struct net *n, struct throttle *t);

/* ---- changes of topics ---- */

/* The quota of one command. */
struct change_quota {
    struct meter *meter; /* NULL: no limit */
    bool strict;
    int32_t throttle_ms;
};
/* strict_since: the first version in which a change above the limit is refused. Older versions make the
 * client wait. */
void change_quota_begin(struct change_quota *q, struct request *r, int16_t strict_since);
/* As controller_context.mutate. Control thread. */
bool change_quota_take(void *q, int32_t partitions);
/* The command has run. Control thread. */
void change_quota_free(struct change_quota *q);
/* Loop thread, before request_finish: notifies the client and makes it wait. */
void change_quota_end(const struct change_quota *q, struct request *r);

/* ---- the node ---- */

void throttle_init(struct node *n);
/* Control thread (or before it runs): puts the image's limits in force. */
void throttle_load(struct node *n, const struct image *image);

#endif
