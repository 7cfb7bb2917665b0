/* The ends of partitions as readers see them, wherever the partitions are led: read here, or asked of their
 * leaders with ListOffsets. Source: NetworkPartitionMetadataClient. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_PARTITION_ENDS_H
#define OTTLA_NODE_SERVER_COORDINATION_PARTITION_ENDS_H

#include <stdint.h>

#include "base/kstr.h"
#include "base/uuid.h"

struct replica;
struct request;

struct partition_end {
    struct kstr topic; /* must live as long as the request */
    struct uuid id;
    int32_t partition;
    /* a Kafka error code, once found; LEADER_NOT_AVAILABLE: the partition has no leader, or the topic does
     * not exist */
    int16_t error;
    int64_t offset; /* the high watermark */
    /* private */
    int32_t leader;
    struct replica *replica; /* a reference, until it is read; NULL: it is not read here */
};

/* Network loop. `ends` live in the request's memory and may name a partition more than once. finish runs
 * later, on the request's loop. */
void partition_ends_find(struct request *r, struct partition_end *ends, int32_t n,
                         void (*finish)(struct request *r));

#endif
