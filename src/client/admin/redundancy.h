/* Finds topics that would not survive the loss of one broker, even with all their replicas in sync. */
#ifndef OTTLA_CLIENT_ADMIN_REDUNDANCY_H
#define OTTLA_CLIENT_ADMIN_REDUNDANCY_H

#include "client/admin/admin.h"

/* What happens to a topic's least replicated partition when a broker that holds it stops. */
enum redundancy_gap {
    REDUNDANCY_ONE_REPLICA, /* it goes offline, and is lost with that broker's disk */
    REDUNDANCY_NO_SPARE,    /* it falls below min.insync.replicas, and refuses writes with acks=all */
    REDUNDANCY_GAPS
};

typedef void redundancy_found(void *arg, enum redundancy_gap gap, struct kstr topic);

/* Calls `found` at most once for each topic of `meta`; the name is borrowed from it. A topic whose
 * configuration cannot be read is judged by its replicas alone. Blocks. */
void redundancy_check(struct admin *a, const struct metadata_response *meta, redundancy_found *found,
                      void *arg);

#endif
