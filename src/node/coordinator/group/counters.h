/* What the group coordinator counts for /metrics, summed over the shards of one thread. That thread
 * adds, any thread reads. Source: GroupCoordinatorMetrics. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_COUNTERS_H
#define OTTLA_NODE_COORDINATOR_GROUP_COUNTERS_H

#include "base/metrics/counter.h"

enum group_count {
    GROUP_COUNT_COMMITTED, /* offsets */
    GROUP_COUNT_EXPIRED,   /* likewise */
    GROUP_COUNT_DELETED,   /* likewise, by OffsetDelete */
    GROUP_COUNT_CLASSIC,   /* rebalances that came to their end */
    GROUP_COUNT_CONSUMER,  /* group epochs begun because of a heartbeat or a topic */
    GROUP_COUNT_SHARE,     /* likewise */
    GROUP_COUNT_STREAMS,   /* likewise */
    GROUP_COUNTS,
};

struct group_counters {
    struct counter of[GROUP_COUNTS];
};

#endif
