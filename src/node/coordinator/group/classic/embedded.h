/* The consumer protocol that is embedded in the classic one: the metadata that consumers put into JoinGroup,
 * and the assignment in SyncGroup. Private to group/. Source: ConsumerProtocol of the clients. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_CLASSIC_EMBEDDED_H
#define OTTLA_NODE_COORDINATOR_GROUP_CLASSIC_EMBEDDED_H

#include "node/coordinator/group/assigned.h"
#include "records/consumer_protocol.h"

struct group_shard;

/* Lists in the arena, strings in the bytes. false: malformed, or no memory. */
bool embedded_subscription(struct arena *a, struct kbytes bytes, struct consumer_protocol_subscription *out);
bool embedded_assignment(struct arena *a, struct kbytes bytes, struct consumer_protocol_assignment *out);
/* Encodes an assignment in the subscription's version, without deleted topics. In the arena; null: the
 * subscription is malformed, or no memory. */
struct kbytes embedded_encode(const struct group_shard *s, struct arena *a, const struct assigned *assigned,
                              struct kbytes subscription);

#endif
