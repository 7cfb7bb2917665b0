/* What the heartbeats of the newer group protocols check first: whether this node serves the protocol
 * (group.coordinator.rebalance.protocols and the finalized feature), and the rights to topics. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_GROUP_PROTOCOLS_H
#define OTTLA_NODE_SERVER_COORDINATION_GROUP_PROTOCOLS_H

#include <string.h>

#include "kafka/config/config.h"
#include "kafka/features/version.h"
#include "node/cluster/image/image.h"
#include "node/server/network/request.h"
#include "node/server/network/security/access.h"

static inline bool group_protocol_enabled(struct request *r, const char *protocol, const char *feature) {
    struct config_list list = config_list(r->node->config, CFG_GROUP_COORDINATOR_REBALANCE_PROTOCOLS);
    if (image_feature(request_image(r), feature) < 1) return false;
    for (size_t i = 0; i < (size_t)list.n; i++)
        if (!strcmp(list.items[i], protocol)) return true;
    return false;
}

/* May the client see all topics to which a member subscribes? */
static inline bool member_sees(struct request *r, const struct kstr *topics, int32_t n) {
    bool all = true;
    if (!access_on(r->node)) return true;
    for (int32_t i = 0; i < n; i++) all &= access_allowed(r, ACL_DESCRIBE, ACL_TOPIC, topics[i]);
    return all;
}

#endif
