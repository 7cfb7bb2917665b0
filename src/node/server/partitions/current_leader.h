/* The current leader of a partition, for answers that say that this node does not lead it (KIP-951). The
 * client goes there at once, without asking for metadata first. Network loop. KafkaApis.getCurrentLeader. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_CURRENT_LEADER_H
#define OTTLA_NODE_SERVER_PARTITIONS_CURRENT_LEADER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/uuid.h"
#include "kafka/wire/kerr.h"

struct request;

/* leader -1: not known. By id if that is not NULL. */
void current_leader(struct request *r, const struct uuid *id, struct kstr topic, int32_t partition,
                    int32_t *leader, int32_t *epoch);

/* Does an answer with this error name the leader? */
static inline bool error_names_leader(int16_t error) {
    return error == KERR_NOT_LEADER_OR_FOLLOWER || error == KERR_FENCED_LEADER_EPOCH;
}

/* The address of a node for clients of the listener that the request used; the strings live as long as the
 * request. */
struct leader_node {
    int32_t id, port;
    struct kstr host, rack;
};
/* The nodes that an answer names, each once. Zero it before the first use. */
struct leader_nodes {
    struct leader_node *v;
    int32_t n, cap;
};
void leader_nodes_add(struct request *r, struct leader_nodes *l, int32_t id);

#endif
