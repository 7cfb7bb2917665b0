/* Shared by convert_request.c and convert_response.c. */
#ifndef OTTLA_NODE_CLUSTER_RAFT_CONVERT_INTERNAL_H
#define OTTLA_NODE_CLUSTER_RAFT_CONVERT_INTERNAL_H

#include "base/uuid.h"
#include "node/cluster/raft/convert.h"

#define RAFT_TOPIC KSTR("__cluster_metadata")
static const struct uuid raft_topic_id = {.b = {[15] = 1}}; /* Uuid.METADATA_TOPIC_ID */

/* Is it about exactly our topic and our partition? x: a message whose topics have names. */
#define IS_OURS(x)                                                                                           \
    ((x)->topics_n == 1 && kstr_equal((x)->topics[0].topic_name, RAFT_TOPIC) &&                              \
     (x)->topics[0].partitions_n == 1 && (x)->topics[0].partitions[0].partition_index == 0)

/* The versions in which a message changed. */
enum {
    FETCH_TOPIC_IDS = 13,
    FETCH_REPLICA_STATE = 15,
    FETCH_ENDPOINTS = 17, /* from this version on the quorum fills them in */
    ENDPOINTS = 1,        /* the same for Vote, BeginQuorumEpoch, EndQuorumEpoch and FetchSnapshot */
};

/* name must have fewer than VOTER_NAME_MAX characters. */
static inline void raft_copy_name(char to[VOTER_NAME_MAX], struct kstr name) {
    if (name.len > 0) memcpy(to, name.s, (size_t)name.len);
    to[name.len > 0 ? name.len : 0] = 0;
}

#endif
