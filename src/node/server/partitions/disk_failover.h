/* Decides when a replica makes way for those of other brokers, because its disk hangs or is full (R-255,
 * assignments.c then tells the controller that its directory is lost, until the answer changes. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_DISK_FAILOVER_H
#define OTTLA_NODE_SERVER_PARTITIONS_DISK_FAILOVER_H

#include <stdbool.h>

struct node;
struct partition;
struct replica;

/* p: the replica's partition in the newest metadata. has_made_way: that says that its directory is lost.
 * Control thread; does not wait for a disk. */
bool disk_failover_is_needed(const struct node *n, struct replica *r, const struct partition *p,
                             bool has_made_way);

#endif
